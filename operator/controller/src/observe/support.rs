//! Compares the cluster-wide support objects with their desired state.

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::{Resource, ResourceExt};
use moncluster_plan::{Action, SupportFact, SupportKind, SupportState};
use serde::Serialize;
use serde_json::json;
use zeroize::Zeroizing;

use crate::build::{self, BuildContext};
use crate::error::Error;
use crate::keyring;
use crate::worker::Worker;

impl Worker {
    /// Returns the state of each support object that should exist.
    pub(super) async fn support(&mut self, scene: &BuildContext<'_>) -> Result<Vec<SupportFact>, Error> {
        let mut facts = Vec::new();
        let mut put = |kind, state| facts.push(SupportFact { kind, state, refused: false });
        let names = scene.cluster.names();
        let now = self.context.clock.now();
        let (keyring, admin_key) = self.keyring(scene).await?;
        put(SupportKind::MonKeyring, keyring);
        let token = self.own_secret(&names.token()).await?;
        put(
            SupportKind::Token,
            match token.map(|secret| build::token_of(&secret)) {
                None => SupportState::Missing,
                Some(None) => SupportState::Differs,
                Some(Some(_)) => SupportState::Current,
            },
        );
        let tls = self.own_secret(&names.tls()).await?;
        put(
            SupportKind::Tls,
            match tls.map(|secret| build::read_certificates(&secret)) {
                None => SupportState::Missing,
                Some(Some(known)) if now < known.renew_at && now < known.renew_ca_at => SupportState::Current,
                Some(_) => SupportState::Differs,
            },
        );
        let present = self.own_secret(&names.read_token()).await?;
        let wanted = self.read_token_secret(scene).await?;
        put(
            SupportKind::ReadToken,
            wanted.map_or(SupportState::Waiting, |it| self.compare_with_desired(&it, present.as_ref())),
        );
        let watches = &self.context.watches;
        let here = self.namespace();
        let config = watches.config_maps.get(here, &names.mon_config());
        put(SupportKind::MonConfig, self.compare_with_desired(&build::mon_config(scene), config.as_deref()));
        let policy = watches.policies.get(here, &names.network_policy());
        put(
            SupportKind::NetworkPolicy,
            self.compare_with_desired(&build::network_policy(scene, self.admin_ports()), policy.as_deref()),
        );
        self.egress_states(scene).into_iter().for_each(|(kind, state)| put(kind, state));
        let budget = watches.budgets.get(here, &names.budget());
        let owned = |budget: &PodDisruptionBudget| build::owned_by_cluster(&budget.metadata, self.name());
        match self.disruption_budget(scene) {
            Some(wanted) => {
                put(SupportKind::DisruptionBudget, self.compare_with_desired(&wanted, budget.as_deref()))
            }
            None if budget.as_deref().is_some_and(owned) => {
                put(SupportKind::DisruptionBudget, SupportState::Unwanted);
            }
            None => {}
        }
        let service = watches.services.get(here, &names.client_service());
        put(
            SupportKind::ClientService,
            self.compare_with_desired(&build::client_service(scene), service.as_deref()),
        );
        put(
            SupportKind::ClientConfig,
            match build::client_config(scene) {
                None => SupportState::Waiting,
                Some(wanted) => {
                    let present = watches.config_maps.get(here, &names.client_config());
                    self.compare_with_desired(&wanted, present.as_deref())
                }
            },
        );
        if let Some(key) = admin_key {
            let state = match (scene.fsid, self.own_secret(&names.client_keyring()).await?) {
                (None, _) => SupportState::Waiting,
                (Some(_), None) => SupportState::Missing,
                (Some(_), Some(present)) => {
                    let key = self.admin_key(Some(&present), key);
                    self.compare_with_desired(&build::client_keyring(scene, &key), Some(&present))
                }
            };
            facts.push(SupportFact { kind: SupportKind::ClientKeyring, state, refused: false });
        }
        for fact in &mut facts {
            fact.refused = self.state.refusals.is_recent(&Action::ApplySupport { kind: fact.kind });
        }
        Ok(facts)
    }

    /// An egress policy blocks all other egress of its pods, so it exists only on request.
    fn egress_states(&self, context: &BuildContext<'_>) -> Vec<(SupportKind, SupportState)> {
        let (watches, spec) = (&self.context.watches, context.cluster.spec());
        let find =
            |name: &str| watches.policies.get(self.namespace(), name).filter(|it| self.owns(&it.metadata));
        let storages = watches.storages.filter(|it| {
            it.metadata.namespace == context.object.metadata.namespace && it.spec.cluster == self.name()
        });
        let of_storage = storages.iter().map(|it| it.spec.network.policies).max();
        let is_implied = of_storage.unwrap_or_else(|| find(&self.names().egress_policy("mon")).is_some());
        let has_s3 = spec.backup.as_ref().is_some_and(|it| it.s3.is_some());
        let states = build::egress_policies(context, self.admin_ports()).map(|(kind, policy)| {
            // The policy for S3 is wide, and must not override an administrator's own without being asked for.
            let is_wide = kind == SupportKind::BackupEgress && has_s3;
            let present = find(&policy.name_any());
            match spec.network.policies.unwrap_or(is_implied && !is_wide) {
                true => Some((kind, self.compare_with_desired(&policy, present.as_deref()))),
                false => present.map(|_| (kind, SupportState::Unwanted)),
            }
        });
        states.into_iter().flatten().collect()
    }

    /// Returns the key for the client Secret: the cluster's current key. Until that is read, the Secret keeps its
    /// key, because the initial key may have been rotated.
    pub(crate) fn admin_key(&self, secret: Option<&Secret>, initial: Zeroizing<String>) -> Zeroizing<String> {
        let known = self.state.admin_key.key.clone();
        known.or_else(|| build::client_key_of(secret?)).unwrap_or(initial)
    }

    /// Returns the state of the keyring Secret, and the key of client.admin in it.
    pub(crate) async fn keyring(
        &mut self,
        scene: &BuildContext<'_>,
    ) -> Result<(SupportState, Option<Zeroizing<String>>), Error> {
        let given = scene.cluster.spec().auth.keyring_secret_ref.as_ref().map(|secret| secret.name.clone());
        let name = given.clone().unwrap_or_else(|| scene.cluster.names().mon_keyring());
        let secret = self.secret(&name).await?;
        let keyring = secret.as_ref().and_then(build::keyring_of);
        let is_owned = given.is_none();
        let prunable = |secret: &Secret| is_owned && build::can_be_pruned(&secret.metadata, self.name());
        let state = match (&keyring, &secret, given.is_some()) {
            (Some(_), Some(secret), false) if self.keyring_after_rotation(secret).is_some() => {
                SupportState::Differs
            }
            (Some(_), Some(secret), _) if prunable(secret) => SupportState::Prunable,
            (Some(_), ..) => SupportState::Current,
            (None, None, false) => SupportState::Missing,
            (None, None, true) => SupportState::Unusable(format!(
                "Secret {name} does not exist: create it, with a keyring under 'keyring'"
            )),
            (None, Some(_), _) => {
                SupportState::Unusable(format!("Secret {name} has no key of mon. under 'keyring': add it"))
            }
        };
        // A user-provided keyring leaves client.admin out on purpose. The operator's own lacks it after a repair.
        let of_cluster = self.state.admin_key.key.clone().filter(|_| is_owned);
        Ok((state, keyring.as_ref().and_then(|keyring| keyring::parse_admin_key(keyring)).or(of_cluster)))
    }

    /// Compares a live object with the desired one.
    pub(crate) fn compare_with_desired<K>(&self, wanted: &impl Serialize, present: Option<&K>) -> SupportState
    where
        K: Resource<DynamicType = ()> + Serialize,
    {
        let Some(object) = present else { return SupportState::Missing };
        let wanted = &json!(wanted);
        let Ok(mut present) = serde_json::to_value(object) else { return SupportState::Differs };
        // Objects from a list lack these fields.
        for field in ["apiVersion", "kind"] {
            if let Some(value) = wanted.get(field) {
                present[field] = value.clone();
            }
        }
        match build::differs(&self.manifest_for(wanted, object.meta()), &present)
            && !self.state.applied.is_result(wanted, object.meta())
        {
            true => SupportState::Differs,
            false => SupportState::Current,
        }
    }
}

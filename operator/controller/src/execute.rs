//! Executes the planned action under its preconditions.
//!
//! Every action is idempotent. A deletion rereads the object first and passes its UID and resourceVersion to the
//! API server, so only the observed object can be deleted.

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret, Service};
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams, Preconditions, PropagationPolicy};
use kube::{Resource, ResourceExt};
use moncluster_api::{MemberName, MonCluster, addrvec, label};
use moncluster_plan::{Action, Role, SupportKind, Target};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fmt::Debug;
use tokio::time::Instant;

use crate::build::{self, BuildContext};
use crate::error::{Error, api_error, is_status};
use crate::monitors::Request;
use crate::object_cache::ObjectCache;
use crate::observe::FENCES_KEY;
use crate::tls::Certificates;
use crate::worker::Worker;

/// A namespaced Kubernetes resource.
pub(crate) trait Object:
    Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + DeserializeOwned + Serialize + Debug
{
}

impl<K> Object for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + DeserializeOwned
        + Serialize
        + Debug
{
}

impl Worker {
    /// Executes an action.
    ///
    /// # Errors
    /// Fails if the action was not executed, or if its outcome is unknown.
    pub(crate) async fn execute(&mut self, scene: &BuildContext<'_>, action: &Action) -> Result<(), Error> {
        if let Action::DeleteStatefulSet { member, .. }
        | Action::EvictPod { member, .. }
        | Action::DeletePod { member, .. } = action
        {
            self.confirm_claim(&self.names().claim(member)).await?;
        }
        match action {
            Action::AddFinalizer => self.set_finalizer(scene.object, true).await,
            Action::RemoveFinalizer => self.set_finalizer(scene.object, false).await,
            Action::ApplySupport { kind } => self.apply_support(scene, *kind).await,
            Action::DeleteSupport { kind } => self.delete_support(scene, *kind).await,
            Action::ApplyService { member, ip, expose, fenced } => {
                let service = build::service(scene, member, ip.as_deref(), *expose, *fenced);
                self.apply_service(member, &service, ip.is_some()).await
            }
            Action::DeleteService { member, target } => {
                let cache = self.context.watches.services.clone();
                self.delete_if_unchanged(&cache, &self.names().member(member), target).await
            }
            Action::CreateClaim { member, class, fsid, address, expose } => {
                let claim = build::claim(scene, member, class.as_deref(), fsid, address, *expose);
                self.create_claim(member, &claim).await
            }
            Action::ProtectClaim { member, target } => {
                self.patch_claim(member, target, build::no_prune_patch()).await
            }
            Action::ResizeClaim { member, target, bytes } => {
                let change = json!({"spec": {"resources": {"requests": {"storage": bytes.to_string()}}}});
                self.patch_claim(member, target, change).await
            }
            Action::RetireClaim { member, target, until } => {
                let change = json!({"metadata": {"annotations": {label::RETIRED_UNTIL: until}}});
                self.patch_claim(member, target, change).await
            }
            Action::ReaddressClaim { member, target, address, expose } => {
                let now = json!({ label::ADDRESS: address, label::EXPOSE: expose });
                self.patch_claim(member, target, json!({"metadata": {"annotations": now}})).await
            }
            Action::DeleteClaim { member, target } => {
                let cache = self.context.watches.claims.clone();
                self.delete_if_unchanged(&cache, &self.names().claim(member), target).await
            }
            Action::ApplyStatefulSet { member, role, fsid, address } => {
                self.apply_stateful_set(scene, member, *role, fsid, address).await
            }
            Action::ShrinkMonmap { member, keep, moved, revision, fsid, address } => {
                let set =
                    build::shrink_monmap_stateful_set(scene, member, (keep, moved), revision, fsid, address);
                self.apply_member(scene, member, Role::Voter, fsid, address, &set).await
            }
            Action::DeleteStatefulSet { member, target } => {
                let cache = self.context.watches.stateful_sets.clone();
                self.delete_if_unchanged(&cache, &self.names().member(member), target).await
            }
            Action::EvictPod { member, target } => self.evict_pod(&self.names().pod(member), target).await,
            Action::DeletePod { member, target } => {
                let cache = self.context.watches.pods.clone();
                self.delete_if_unchanged(&cache, &self.names().pod(member), target).await
            }
            Action::CheckStore { member, target } => self.check_store(member, target).await,
            Action::Monitor(call) => {
                self.call_monitor(scene, &call.via, &Request::change(call)).await.map(drop)
            }
            Action::SetMsgr1 { via, member, address, enabled } => {
                let command =
                    json!({"prefix": "mon set-addrs", "name": member, "addrs": addrvec(address, *enabled)});
                self.call_monitor(scene, via, &Request::command(&command, "")).await.map(drop)
            }
            Action::SetFence { via, address, enabled, .. } => {
                let command = match enabled {
                    true => json!({"prefix": "node fence", "ip": address, "yes_i_really_mean_it": true}),
                    false => json!({"prefix": "node unfence", "ip": address}),
                };
                self.change_fences(scene, via, &command).await
            }
            Action::RecordFences { via, fences } => {
                let command =
                    json!({"prefix": "config-key set", "key": FENCES_KEY, "val": json!(fences).to_string()});
                self.change_fences(scene, via, &command).await
            }
            Action::RotateAdminKey { via } => self.rotate_admin_key(scene, via).await,
            Action::CreateBackupPod { pod, task } => self.create_backup_pod(scene, pod, task).await,
            Action::DeleteBackupPod { pod, target } => {
                self.delete_if_unchanged(&self.context.watches.pods, pod, target).await
            }
        }
    }

    async fn set_finalizer(&self, object: &MonCluster, wanted: bool) -> Result<(), Error> {
        let mut finalizers = object.metadata.finalizers.clone().unwrap_or_default();
        finalizers.retain(|it| it != label::FINALIZER && (wanted || it != label::VOLUMES_FINALIZER));
        if wanted {
            finalizers.push(label::FINALIZER.into());
        }
        let change = json!({"metadata": {
            "finalizers": finalizers,
            "resourceVersion": object.metadata.resource_version,
        }});
        let what = format!("cannot change the finalizers of MonCluster {}", self.name());
        let params = PatchParams { field_manager: Some(label::FIELD_OWNER.into()), ..PatchParams::default() };
        let result = self.api::<MonCluster>().patch(self.name(), &params, &Patch::Merge(change)).await;
        match result {
            Ok(_) => Ok(()),
            Err(error) if is_status(&error, 404) && !wanted => Ok(()),
            Err(error) => Err(api_error(what)(error)),
        }
    }

    async fn apply_support(&mut self, scene: &BuildContext<'_>, kind: SupportKind) -> Result<(), Error> {
        let watches = self.context.watches.clone();
        let now = self.context.clock.now();
        match kind {
            SupportKind::MonKeyring => self.ensure_keyring(scene, now).await,
            SupportKind::Token => {
                let present = self.live_secret(&scene.cluster.names().token()).await?;
                match present.filter(|present| self.owns(&present.metadata)) {
                    Some(present) if build::token_of(&present).is_some() => Ok(()),
                    present => self.put_secret(&build::token(scene), present).await,
                }
            }
            SupportKind::Tls => {
                let present = self.live_secret(&scene.cluster.names().tls()).await?;
                let present = present.filter(|present| self.owns(&present.metadata));
                let known = present.as_ref().and_then(build::read_certificates);
                let names = build::tls_names(self.name(), self.namespace());
                match Certificates::renew(known.as_ref(), &names, now)? {
                    None => Ok(()),
                    Some(certificates) => self.put_secret(&build::tls(scene, &certificates), present).await,
                }
            }
            SupportKind::ReadToken => {
                let wanted = self.read_token_secret(scene).await?;
                let wanted = wanted.ok_or_else(|| Error::Unknown("the monitors' token".into()))?;
                let present = self.live_secret(&scene.cluster.names().read_token()).await?;
                self.put_secret(&wanted, present).await
            }
            SupportKind::MonConfig => self.apply(&watches.config_maps, &build::mon_config(scene)).await,
            SupportKind::NetworkPolicy => {
                self.apply(&watches.policies, &build::network_policy(scene, self.admin_ports())).await
            }
            SupportKind::MonEgress | SupportKind::BackupEgress | SupportKind::CliEgress => {
                for (_, policy) in
                    build::egress_policies(scene, self.admin_ports()).iter().filter(|it| it.0 == kind)
                {
                    self.apply(&watches.policies, policy).await?;
                }
                Ok(())
            }
            SupportKind::DisruptionBudget => match self.disruption_budget(scene) {
                Some(budget) => self.apply(&watches.budgets, &budget).await,
                None => Ok(()),
            },
            SupportKind::ClientService => self.apply(&watches.services, &build::client_service(scene)).await,
            SupportKind::ClientConfig => match build::client_config(scene) {
                Some(config) => self.apply(&watches.config_maps, &config).await,
                None => Err(Error::Unknown("the list of voters".into())),
            },
            SupportKind::ClientKeyring => {
                let (_, key) = self.keyring(scene).await?;
                let key = key.ok_or_else(|| Error::Unknown("the key of client.admin".into()))?;
                let present = self.live_secret(&scene.cluster.names().client_keyring()).await?;
                let key = self.admin_key(present.as_ref(), key);
                self.put_secret(&build::client_keyring(scene, &key), present).await
            }
        }
    }

    async fn delete_support(&mut self, scene: &BuildContext<'_>, kind: SupportKind) -> Result<(), Error> {
        let names = scene.cluster.names();
        let watches = self.context.watches.clone();
        match kind {
            SupportKind::MonKeyring => self.delete_secret(&names.mon_keyring()).await,
            SupportKind::Token => self.delete_secret(&names.token()).await,
            SupportKind::ReadToken => self.delete_secret(&names.read_token()).await,
            SupportKind::Tls => self.delete_secret(&names.tls()).await,
            SupportKind::ClientKeyring => self.delete_secret(&names.client_keyring()).await,
            SupportKind::MonConfig => self.delete_if_owned(&watches.config_maps, &names.mon_config()).await,
            SupportKind::ClientConfig => {
                self.delete_if_owned(&watches.config_maps, &names.client_config()).await
            }
            SupportKind::NetworkPolicy => {
                self.delete_if_owned(&watches.policies, &names.network_policy()).await
            }
            SupportKind::MonEgress | SupportKind::BackupEgress | SupportKind::CliEgress => {
                for (_, policy) in
                    build::egress_policies(scene, self.admin_ports()).iter().filter(|it| it.0 == kind)
                {
                    self.delete_if_owned(&watches.policies, &policy.name_any()).await?;
                }
                Ok(())
            }
            SupportKind::DisruptionBudget => self.delete_if_owned(&watches.budgets, &names.budget()).await,
            SupportKind::ClientService => {
                self.delete_if_owned(&watches.services, &names.client_service()).await
            }
        }
    }

    async fn apply_service(
        &mut self,
        member: &MemberName,
        service: &Service,
        has_ip: bool,
    ) -> Result<(), Error> {
        let cache = self.context.watches.services.clone();
        let is_new = cache.get(self.namespace(), &self.names().member(member)).is_none();
        match self.apply(&cache, service).await {
            Ok(()) => {
                self.state.rejected_addresses.remove(member);
                Ok(())
            }
            // Another Service has taken the address, or the address is outside the Service IP range.
            Err(Error::Api { source, .. }) if is_new && has_ip && is_status(&source, 422) => {
                self.state.rejected_addresses.insert(member.clone(), Instant::now());
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    async fn apply_stateful_set(
        &mut self,
        scene: &BuildContext<'_>,
        member: &MemberName,
        role: Role,
        fsid: &str,
        address: &str,
    ) -> Result<(), Error> {
        if role == Role::Learner && scene.voters.is_empty() {
            return Err(Error::Unknown("the list of voters".into()));
        }
        let set = build::stateful_set(scene, member, role, fsid, address);
        self.apply_member(scene, member, role, fsid, address, &set).await
    }

    /// Applies the member's ConfigMap and then its StatefulSet: a pod must not start without its configuration.
    async fn apply_member(
        &mut self,
        scene: &BuildContext<'_>,
        member: &MemberName,
        role: Role,
        fsid: &str,
        address: &str,
        set: &Value,
    ) -> Result<(), Error> {
        let watches = self.context.watches.clone();
        let claim = watches.claims.get(self.namespace(), &self.names().claim(member));
        let claim_uid = claim.and_then(|claim| claim.uid());
        let config = build::member_config(scene, member, role, fsid, address, claim_uid.as_deref());
        self.apply(&watches.config_maps, &config).await?;
        self.apply(&watches.stateful_sets, set).await
    }

    /// Creates a member's PVC. A foreign PVC of the same name holds other data, perhaps kept on purpose, so the
    /// member gets another name.
    async fn create_claim(
        &mut self,
        member: &MemberName,
        claim: &PersistentVolumeClaim,
    ) -> Result<(), Error> {
        let cache = self.context.watches.claims.clone();
        match self.create(&cache, claim).await {
            Err(Error::NameTaken(_)) => {
                self.state.claims_taken.insert(member.clone());
                Ok(())
            }
            done => done,
        }
    }

    async fn patch_claim(
        &self,
        member: &MemberName,
        target: &Target,
        mut change: Value,
    ) -> Result<(), Error> {
        let name = self.names().claim(member);
        change["metadata"]["uid"] = target.uid.as_str().into();
        change["metadata"]["resourceVersion"] = target.resource_version.as_str().into();
        let api = self.api::<PersistentVolumeClaim>();
        match api.patch(&name, &PatchParams::default(), &Patch::Merge(change)).await {
            Ok(claim) => {
                self.context.watches.claims.record_write(claim);
                Ok(())
            }
            Err(error) => {
                if is_status(&error, 409) {
                    self.refresh_cached(&self.context.watches.claims, &name).await?;
                }
                Err(api_error(format!("cannot patch PVC {name}"))(error))
            }
        }
    }

    pub(crate) async fn evict_pod(&self, name: &str, target: &Target) -> Result<(), Error> {
        let cache = &self.context.watches.pods;
        let Some(pod) = self.get_if_unchanged(cache, name, target).await? else { return Ok(()) };
        // kube's `evict` misspells `deleteOptions`, so the API server would ignore the preconditions.
        let eviction = json!({
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": name},
            "deleteOptions": {"preconditions": preconditions_for(&pod)},
        });
        self.api::<Pod>()
            .create_subresource::<_, Value>("eviction", name, &PostParams::default(), &eviction)
            .await
            .map_err(api_error(format!("cannot evict pod {name}")))?;
        self.refresh_cached(cache, name).await
    }

    pub(crate) async fn delete_secret(&mut self, name: &str) -> Result<(), Error> {
        self.state.secrets.remove(name);
        let Some(present) = self.live_secret(name).await? else { return Ok(()) };
        if !build::owned_by_cluster(&present.metadata, self.name()) {
            return Ok(());
        }
        self.delete(&self.api::<Secret>(), &present).await.map(drop)
    }

    async fn delete_if_owned<K: Object>(&self, cache: &ObjectCache<K>, name: &str) -> Result<(), Error> {
        let live = self.api::<K>().get_opt(name).await;
        let live = live.map_err(api_error(format!("cannot read {} {name}", K::kind(&()))))?;
        match live {
            Some(live) if build::owned_by_cluster(live.meta(), self.name()) => {
                let target = Target {
                    uid: live.uid().unwrap_or_default(),
                    resource_version: live.resource_version().unwrap_or_default(),
                };
                self.delete_if_unchanged(cache, name, &target).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Deletes an object if it has not changed since the decision.
    pub(crate) async fn delete_if_unchanged<K: Object>(
        &self,
        cache: &ObjectCache<K>,
        name: &str,
        target: &Target,
    ) -> Result<(), Error> {
        let Some(live) = self.get_if_unchanged(cache, name, target).await? else { return Ok(()) };
        match self.delete(&self.api::<K>(), &live).await? {
            Some(left) => cache.record_write(left),
            None => cache.record_deletion(&target.uid),
        }
        Ok(())
    }

    /// Returns the live object if it matches `target`, or `None` if it no longer exists.
    async fn get_if_unchanged<K: Object>(
        &self,
        cache: &ObjectCache<K>,
        name: &str,
        target: &Target,
    ) -> Result<Option<K>, Error> {
        let what = format!("{} {name}", K::kind(&()));
        let live = self.api::<K>().get_opt(name).await.map_err(api_error(format!("cannot read {what}")))?;
        let Some(live) = live else {
            cache.record_deletion(&target.uid);
            return Ok(None);
        };
        if live.uid().as_ref() != Some(&target.uid) {
            cache.record_deletion(&target.uid);
            cache.record_write(live);
            return Err(Error::Stale(what));
        }
        let is_unchanged = target.resource_version.is_empty()
            || live.resource_version().as_ref() == Some(&target.resource_version);
        if !is_unchanged || !build::owned_by_cluster(live.meta(), self.name()) {
            cache.record_write(live);
            return Err(Error::Stale(what));
        }
        Ok(Some(live))
    }

    /// Deletes an object. Returns it if the deletion is still pending.
    async fn delete<K: Object>(&self, api: &Api<K>, live: &K) -> Result<Option<K>, Error> {
        let name = live.name_any();
        let params = DeleteParams {
            preconditions: Some(preconditions_for(live)),
            propagation_policy: Some(PropagationPolicy::Background),
            ..DeleteParams::default()
        };
        match api.delete(&name, &params).await {
            Ok(either) => Ok(either.left().filter(|left| left.meta().deletion_timestamp.is_some())),
            Err(error) if is_status(&error, 404) => Ok(None),
            Err(error) => Err(api_error(format!("cannot delete {} {name}", K::kind(&())))(error)),
        }
    }

    /// Refreshes an outdated cache entry from the API server.
    async fn refresh_cached<K: Object>(&self, cache: &ObjectCache<K>, name: &str) -> Result<(), Error> {
        let live = self.api::<K>().get_opt(name).await;
        let live = live.map_err(api_error(format!("cannot read {} {name}", K::kind(&()))))?;
        if let Some(live) = live {
            cache.record_write(live);
        } else if let Some(known) = cache.get(self.namespace(), name).and_then(|known| known.uid()) {
            cache.record_deletion(&known);
        }
        Ok(())
    }
}

fn preconditions_for<K: Resource>(object: &K) -> Preconditions {
    let meta = object.meta();
    Preconditions { uid: meta.uid.clone(), resource_version: meta.resource_version.clone() }
}

//! Secrets whose content follows other state: the key of `mon.`, and the read-only token.

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::build::{self, BuildContext};
use crate::error::{Error, api_error};
use crate::keyring;
use crate::worker::Worker;

impl Worker {
    /// Generates the cluster's keys unless they exist, and stores a rotated key of `mon.`.
    pub(crate) async fn ensure_keyring(
        &mut self,
        scene: &BuildContext<'_>,
        now: jiff::Timestamp,
    ) -> Result<(), Error> {
        let name = scene.cluster.names().mon_keyring();
        let Some(present) = self.live_secret(&name).await? else {
            return self.create_secret(&build::mon_keyring(scene, now)).await;
        };
        let prunable = build::can_be_pruned(&present.metadata, self.name());
        let mut change = if prunable { build::no_prune_patch() } else { Value::Null };
        if let Some(keyring) = self.keyring_after_rotation(&present) {
            change["data"] = json!({"keyring": k8s_openapi::ByteString(keyring.as_bytes().to_vec())});
        }
        if !change.is_null() {
            change["metadata"]["resourceVersion"] = json!(present.metadata.resource_version);
            let changed =
                self.api::<Secret>().patch(&name, &PatchParams::default(), &Patch::Merge(change)).await;
            changed.map_err(api_error(format!("cannot change Secret {name}")))?;
        }
        self.state.secrets.remove(&name);
        Ok(())
    }

    /// Returns the keyring that the operator's Secret should have, if the quorum has just reported another key.
    pub(crate) fn keyring_after_rotation(&self, secret: &Secret) -> Option<Zeroizing<String>> {
        let key = self.state.mon_key.as_ref().filter(|_| self.owns(&secret.metadata))?;
        keyring::with_mon_key(&build::keyring_of(secret)?, key)
    }

    /// Returns the Secret with the read-only token, or `None` until the admin token and the CA exist.
    pub(crate) async fn read_token_secret(
        &mut self,
        scene: &BuildContext<'_>,
    ) -> Result<Option<Secret>, Error> {
        let credentials = self.credentials().await?;
        Ok(credentials.map(|it| build::read_token(scene, &it.token, &it.authorities)))
    }
}

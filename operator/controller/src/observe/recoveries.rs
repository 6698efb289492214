//! Reads the cluster's MonRecoveries and writes their status.

use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use moncluster_api::{MonRecovery, MonRecoveryStatus};
use moncluster_plan::RecoveryFact;
use serde_json::json;

use crate::error::{Error, api_error, is_status};
use crate::worker::Worker;

impl Worker {
    /// Returns this cluster's MonRecoveries, oldest first.
    pub(super) fn recoveries(&self) -> Vec<RecoveryFact> {
        let is_for_cluster = |one: &MonRecovery| {
            one.namespace().as_deref() == Some(self.namespace()) && one.spec.cluster == self.name()
        };
        let mut found = self.context.watches.recoveries.filter(is_for_cluster);
        found.retain(|one| one.metadata.deletion_timestamp.is_none());
        found.sort_by_key(|one| (one.creation_timestamp().map(|time| time.0), one.name_any()));
        let fact = |one: &MonRecovery| RecoveryFact {
            name: one.name_any(),
            uid: one.uid().unwrap_or_default(),
            lost: one.spec.lost.clone(),
            new_addresses: one.spec.new_addresses,
            backup: one.spec.backup.clone(),
            status: one.status.clone().unwrap_or_default(),
        };
        found.iter().map(|one| fact(one)).collect()
    }

    /// Writes the status of a MonRecovery. One that was deleted is ignored.
    pub(crate) async fn write_recovery_status(
        &self,
        name: &str,
        status: &MonRecoveryStatus,
    ) -> Result<(), Error> {
        let change = Patch::Merge(json!({ "status": status }));
        match self.api::<MonRecovery>().patch_status(name, &PatchParams::default(), &change).await {
            Ok(updated) => {
                self.context.watches.recoveries.record_write(updated);
                Ok(())
            }
            Err(error) if is_status(&error, 404) => Ok(()),
            Err(error) => Err(api_error(format!("cannot write the status of MonRecovery {name}"))(error)),
        }
    }
}

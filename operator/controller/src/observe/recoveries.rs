//! Reads the cluster's MonRecoveries and writes their status.

use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use moncluster_api::{MonClusterStatus, MonRecovery, MonRecoveryStatus, OperationKind};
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

    /// Reads the MonRecovery of the running recovery from the API server if the cache lacks it. Startup does not wait
    /// for that watch, and the planner aborts a recovery whose MonRecovery is gone.
    pub(super) async fn confirm_running_recovery(&self, status: &MonClusterStatus) -> Result<(), Error> {
        let Some(running) = status.operation.as_ref().filter(|it| it.kind == OperationKind::Recover) else {
            return Ok(());
        };
        let cache = &self.context.watches.recoveries;
        let is_running = |one: &MonRecovery| one.metadata.uid.as_ref() == Some(&running.id);
        if cache.filter(is_running).is_empty()
            && let Some(live) =
                self.list_live().await?.into_iter().filter_map(|it| it.0.ok()).find(is_running)
        {
            cache.record_write(live);
        }
        Ok(())
    }

    /// While a recovery assigns new addresses, removes the deleted Services from the cache. The watch may lag, and the
    /// address of such a Service would be written into the monmaps.
    pub(super) async fn confirm_services_for_recovery(&self) -> Result<(), Error> {
        if !self.recoveries().iter().any(|it| it.new_addresses && !it.status.phase.is_final()) {
            return Ok(());
        }
        let cache = &self.context.watches.services;
        for cached in cache.filter(|service| self.owns(&service.metadata)) {
            let name = cached.name_any();
            let live = self.api::<Service>().get_opt(&name).await;
            let live = live.map_err(api_error(format!("cannot read Service {name}")))?;
            if live.as_ref().is_none_or(|live| live.uid() != cached.uid()) {
                cache.record_deletion(&cached.uid().unwrap_or_default());
            }
        }
        Ok(())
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

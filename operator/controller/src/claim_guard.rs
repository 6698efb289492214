//! A precondition of stopping a pod: its PVC was not deleted since the observation. The watch may lag, and a Terminating
//! PVC is destroyed with its pod.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;

use crate::error::Error;
use crate::worker::Worker;

impl Worker {
    /// Records which PVCs are not Terminating. An observation starts with this.
    pub(crate) fn record_intact_claims(&mut self) {
        let intact = self.context.watches.claims.filter(|it| self.owns(&it.metadata) && !is_deleted(it));
        self.state.intact_claims = intact.iter().map(|it| it.name_any()).collect();
    }

    /// Fails if the PVC was observed intact, and is Terminating on the API server.
    pub(crate) async fn confirm_claim(&self, name: &str) -> Result<(), Error> {
        if self.state.intact_claims.contains(name)
            && let Some(live) = self.get_live(name).await?.filter(is_deleted)
        {
            self.context.watches.claims.record_write(live);
            return Err(Error::Stale(format!("PVC {name}")));
        }
        Ok(())
    }
}

fn is_deleted(claim: &PersistentVolumeClaim) -> bool {
    claim.metadata.deletion_timestamp.is_some()
}

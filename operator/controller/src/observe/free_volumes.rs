//! Finds the nodes on which a new member can get a volume. Most storage classes provision one on any node. A class
//! without a provisioner has only its existing volumes, often one per node, and a replaced member's PVC may still
//! hold it.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::api::Api;
use moncluster_api::{ValidatedCluster, parse_quantity};
use moncluster_plan::NodeFact;
use tokio::time::{Duration, Instant};

use super::node::nodes_of_volume;
use crate::error::{Error, api_error};
use crate::worker::Worker;

/// Cache lifetime of a StorageClass.
const CLASS_CACHE_TTL: Duration = Duration::from_secs(300);
/// Cache lifetime of a missing StorageClass, which may be created at any moment.
const MISSING_CLASS_CACHE_TTL: Duration = Duration::from_secs(10);
const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";

impl Worker {
    /// Marks the nodes that have no free volume.
    pub(super) async fn mark_nodes_without_volume(
        &mut self,
        cluster: &ValidatedCluster,
        class: Option<String>,
        nodes: &mut BTreeMap<String, NodeFact>,
    ) -> Result<(), Error> {
        let Some(name) = class else { return Ok(()) };
        // A class that does not exist has no provisioner, but PersistentVolumes may still name it.
        let is_static = name.is_empty()
            || self.storage_class(&name).await?.is_none_or(|class| class.provisioner == NO_PROVISIONER);
        if !is_static {
            return Ok(());
        }
        let known = self.context.watches.nodes.filter(|_| true);
        let free =
            self.context.watches.volumes.filter(|volume| is_free(volume, &name, cluster.storage_bytes()));
        for (name, node) in nodes {
            node.no_volume = !free.iter().any(|volume| is_on(volume, name, &known));
        }
        Ok(())
    }

    pub(super) async fn storage_class(&mut self, name: &str) -> Result<Option<StorageClass>, Error> {
        if let Some((at, known)) = self.state.classes.get(name)
            && at.elapsed() < if known.is_some() { CLASS_CACHE_TTL } else { MISSING_CLASS_CACHE_TTL }
        {
            return Ok(known.clone());
        }
        let api: Api<StorageClass> = Api::all(self.context.client.clone());
        let found =
            api.get_opt(name).await.map_err(api_error(format!("cannot read storage class {name}")))?;
        self.state.classes.insert(name.to_owned(), (Instant::now(), found.clone()));
        Ok(found)
    }
}

pub(super) fn is_free(volume: &PersistentVolume, class: &str, wanted: u64) -> bool {
    let phase = volume.status.as_ref().and_then(|status| status.phase.as_deref());
    let spec = volume.spec.as_ref();
    let size = spec.and_then(|spec| parse_quantity(&spec.capacity.as_ref()?.get("storage")?.0)).unwrap_or(0);
    phase == Some("Available")
        && spec.is_some_and(|spec| {
            spec.claim_ref.is_none() && spec.storage_class_name.as_deref().unwrap_or_default() == class
        })
        && size >= wanted
}

fn is_on(volume: &PersistentVolume, node: &str, nodes: &[Arc<Node>]) -> bool {
    nodes_of_volume(volume, nodes).is_none_or(|names| names.iter().any(|name| name == node))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn volume_is_free_if_a_new_member_can_bind_it() {
        let volume = |phase: &str, class: &str, size: &str, claim: bool| -> PersistentVolume {
            serde_json::from_value(json!({
                "spec": {
                    "storageClassName": class, "capacity": {"storage": size},
                    "claimRef": claim.then(|| json!({"name": "a"})),
                },
                "status": {"phase": phase},
            }))
            .unwrap()
        };
        let is_free = |volume: PersistentVolume| is_free(&volume, "local", 10 << 30);
        assert!(is_free(volume("Available", "local", "10Gi", false)));
        assert!(!is_free(volume("Released", "local", "10Gi", true)));
        assert!(!is_free(volume("Available", "other", "10Gi", false)));
        assert!(!is_free(volume("Available", "local", "9Gi", false)));
        assert!(!is_free(volume("Available", "local", "10Gi", true)));
    }
}

//! Object metadata: labels, annotations and owner references.

use kube::Resource;
use moncluster_api::{MemberName, label};
use serde_json::{Map, Value, json};

use super::BuildContext;

/// Builds `metadata`: name, labels and, if the object is `owned` by the MonCluster, an owner reference.
pub(super) fn metadata(
    scene: &BuildContext<'_>,
    name: &str,
    member: Option<&MemberName>,
    owned: bool,
) -> Value {
    let mut metadata = json!({
        "name": name,
        "namespace": scene.cluster.namespace(),
        "labels": labels(scene, member),
    });
    if owned {
        metadata["ownerReferences"] = json!([owner(scene)]);
    } else {
        metadata["annotations"] = json!({ ARGOCD_SYNC_OPTIONS: NO_PRUNE });
    }
    metadata
}

/// GitOps tools prune objects that have no owner and are in no repository. This annotation prevents that.
const ARGOCD_SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
const NO_PRUNE: &str = "Prune=false,Delete=false";

/// Argo CD treats an object with this label as part of the named application, and prunes it. Older operators set it
/// to the MonCluster's name, which may also be the application's name.
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";

/// Returns whether an object has the label, set by an older operator, that makes GitOps tools prune it.
pub fn can_be_pruned(object: &kube::api::ObjectMeta, cluster: &str) -> bool {
    let value = object.labels.as_ref().and_then(|labels| labels.get(INSTANCE_LABEL));
    owned_by_cluster(object, cluster) && value.is_some_and(|value| value == cluster)
}

/// Returns a merge patch that protects an object from pruning.
pub fn no_prune_patch() -> Value {
    json!({"metadata": {"labels": {INSTANCE_LABEL: null}, "annotations": {ARGOCD_SYNC_OPTIONS: NO_PRUNE}}})
}

/// Returns the labels of every object that the operator manages.
pub(super) fn labels(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Map<String, Value> {
    let mut labels = Map::new();
    let mut put = |key: &str, value: &str| labels.insert(key.into(), value.into());
    put("app.kubernetes.io/name", "moncluster");
    put("app.kubernetes.io/component", "monitor");
    put("app.kubernetes.io/managed-by", label::FIELD_OWNER);
    put(label::CLUSTER, scene.cluster.name());
    if let Some(member) = member {
        put(label::MEMBER, member.as_str());
    }
    labels
}

/// Returns the label selector for a cluster's pods.
pub fn selector(cluster: &str) -> String {
    format!("{}={cluster},app.kubernetes.io/component=monitor", label::CLUSTER)
}

/// Returns the `matchLabels` for the pods of a cluster or of one member.
pub(super) fn match_labels(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Value {
    let mut labels =
        json!({ label::CLUSTER: scene.cluster.name(), "app.kubernetes.io/component": "monitor" });
    if let Some(member) = member {
        labels[label::MEMBER] = member.as_str().into();
    }
    labels
}

fn owner(scene: &BuildContext<'_>) -> Value {
    let uid = scene.object.metadata.uid.clone().unwrap_or_default();
    json!({
        "apiVersion": moncluster_api::MonCluster::api_version(&()),
        "kind": moncluster_api::MonCluster::kind(&()),
        "name": scene.cluster.name(),
        "uid": uid,
        "controller": true,
        "blockOwnerDeletion": true,
    })
}

/// Returns whether an object has this cluster's label.
pub fn owned_by_cluster(object: &kube::api::ObjectMeta, cluster: &str) -> bool {
    let value = object.labels.as_ref().and_then(|labels| labels.get(label::CLUSTER));
    value.is_some_and(|value| value == cluster)
}

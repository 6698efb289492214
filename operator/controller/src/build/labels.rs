//! Object metadata: labels, annotations and owner references.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta, OwnerReference};
use kube::Resource;
use moncluster_api::{MemberName, label};
use serde_json::{Value, json};

use super::BuildContext;

pub(super) type Labels = BTreeMap<String, String>;
pub(super) const COMPONENT: &str = "app.kubernetes.io/component";

/// Builds `metadata`: name, labels and, if the object is `owned` by the MonCluster, an owner reference.
pub(super) fn metadata(
    scene: &BuildContext<'_>,
    name: &str,
    member: Option<&MemberName>,
    owned: bool,
) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.into()),
        namespace: Some(scene.cluster.namespace().into()),
        labels: Some(labels(scene, member)),
        owner_references: owned.then(|| vec![owner(scene)]),
        annotations: (!owned).then(|| map([(ARGOCD_SYNC_OPTIONS, NO_PRUNE)])),
        ..ObjectMeta::default()
    }
}

/// Builds labels, annotations or the data of a ConfigMap.
pub(super) fn map<const N: usize>(entries: [(&str, &str); N]) -> Labels {
    entries.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}

/// GitOps tools prune objects that have no owner and are in no repository. This annotation prevents that.
const ARGOCD_SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
const NO_PRUNE: &str = "Prune=false,Delete=false";

/// Argo CD treats an object with this label as part of the named application, and prunes it. Older operators set it
/// to the MonCluster's name, which may also be the application's name.
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";

/// Returns whether an object has the label, set by an older operator, that makes GitOps tools prune it.
pub fn can_be_pruned(object: &ObjectMeta, cluster: &str) -> bool {
    let value = object.labels.as_ref().and_then(|labels| labels.get(INSTANCE_LABEL));
    owned_by_cluster(object, cluster) && value.is_some_and(|value| value == cluster)
}

/// Returns a merge patch that protects an object from pruning.
pub fn no_prune_patch() -> Value {
    json!({"metadata": {"labels": {INSTANCE_LABEL: null}, "annotations": {ARGOCD_SYNC_OPTIONS: NO_PRUNE}}})
}

/// Returns the labels of every object that the operator manages.
pub(super) fn labels(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Labels {
    let mut labels = match_labels(scene, member);
    labels.extend(map([
        ("app.kubernetes.io/name", "moncluster"),
        ("app.kubernetes.io/managed-by", label::FIELD_OWNER),
    ]));
    labels
}

/// Returns the label selector for a cluster's pods.
pub fn selector(cluster: &str) -> String {
    format!("{}={cluster},app.kubernetes.io/component=monitor", label::CLUSTER)
}

/// Returns the `matchLabels` for the pods of a cluster or of one member.
pub(super) fn match_labels(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Labels {
    let mut labels = map([(label::CLUSTER, scene.cluster.name()), (COMPONENT, "monitor")]);
    labels.extend(member.map(|member| (label::MEMBER.into(), member.to_string())));
    labels
}

/// Returns the selector of the objects that have all of these labels.
pub(super) fn matching(labels: Labels) -> LabelSelector {
    LabelSelector { match_labels: Some(labels), match_expressions: None }
}

fn owner(scene: &BuildContext<'_>) -> OwnerReference {
    OwnerReference {
        api_version: moncluster_api::MonCluster::api_version(&()).into(),
        kind: moncluster_api::MonCluster::kind(&()).into(),
        name: scene.cluster.name().into(),
        uid: scene.object.metadata.uid.clone().unwrap_or_default(),
        controller: Some(true),
        block_owner_deletion: Some(true),
    }
}

/// Returns whether an object has this cluster's label.
pub fn owned_by_cluster(object: &ObjectMeta, cluster: &str) -> bool {
    let value = object.labels.as_ref().and_then(|labels| labels.get(label::CLUSTER));
    value.is_some_and(|value| value == cluster)
}

//! Node facts: whether a monitor can be scheduled on a node, and which nodes a volume is bound to.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{
    CSIPersistentVolumeSource, Node, NodeSelectorRequirement, NodeSelectorTerm, NodeStatus, PersistentVolume,
    PersistentVolumeSpec, Taint, Toleration,
};
use kube::api::Api;
use moncluster_api::{PlacementSpec, ValidatedCluster};
use moncluster_plan::{NodeFact, PodFact};

use super::pod_range;
use crate::build;
use crate::error::{Error, api_error};
use crate::worker::Worker;
use moncluster_api::MemberName;

pub(crate) const HOSTNAME: &str = "kubernetes.io/hostname";
/// The attribute of a ceph-csi volume that names its Ceph cluster.
pub(crate) const CLUSTER_ID: &str = "clusterID";
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";
/// Taints that autoscalers set, instead of cordoning, on a node that they are about to drain.
const AUTOSCALER_TAINTS: [&str; 3] =
    ["ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted", "karpenter.sh/disruption"];
/// Taints that reflect a node's state, which other fields of the fact already cover.
const NODE_STATE_TAINTS: [&str; 4] = [
    "node.kubernetes.io/unschedulable",
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
    OUT_OF_SERVICE,
];

impl Worker {
    /// Returns all nodes. A member's node that is missing from the cache is read from the API server, because its
    /// absence triggers a replacement.
    pub(super) async fn nodes(
        &self,
        cluster: &ValidatedCluster,
        pods: &BTreeMap<MemberName, PodFact>,
    ) -> Result<BTreeMap<String, NodeFact>, Error> {
        for node in pods.values().filter_map(|pod| pod.node.as_ref()) {
            if self.context.watches.nodes.get("", node).is_none() {
                let api: Api<Node> = Api::all(self.context.client.clone());
                let found = api.get_opt(node).await.map_err(api_error(format!("cannot read node {node}")))?;
                if let Some(found) = found {
                    self.context.watches.nodes.record_write(found);
                }
            }
        }
        let placement = PlacementSpec {
            node_selector: build::node_selector(cluster, &self.context.defaults),
            ..cluster.spec().placement.clone()
        };
        let all = self.context.watches.nodes.filter(|_| true);
        let is_member = |uid: &String| pods.values().any(|it| it.uid == *uid);
        let members = self.context.watches.pods.filter(|it| it.metadata.uid.as_ref().is_some_and(is_member));
        let has_ranges = pod_range::are_in_use(&all, &members);
        let facts = all.iter().filter_map(|node| {
            let mut fact = fact(node, &placement);
            if has_ranges {
                fact.addresses.extend(pod_range::node_addresses(node));
            }
            Some((node.metadata.name.clone()?, fact))
        });
        Ok(facts.collect())
    }

    /// Returns whether the primary pod IP is IPv6.
    pub(crate) fn are_pods_on_ipv6(&self) -> bool {
        self.context.watches.nodes.filter(|_| true).iter().any(|node| is_on_ipv6(node))
    }
}

/// Returns whether a node's first address is IPv6. The kubelet lists pod IPs in the same order.
fn is_on_ipv6(node: &Node) -> bool {
    let mut addresses = node.status.iter().flat_map(|status| status.addresses.iter().flatten());
    let first = addresses.find(|address| address.type_ == "InternalIP");
    first.is_some_and(|first| first.address.contains(':'))
}

/// Returns whether a field that the operator reads has changed. Most node updates are kubelet heartbeats, which
/// arrive constantly in a large cluster.
pub(crate) fn has_relevant_change(before: &Node, now: &Node) -> bool {
    fn read(node: &Node) -> impl PartialEq {
        let (meta, spec) = (&node.metadata, node.spec.as_ref());
        let place = spec.map(|spec| (&spec.taints, spec.unschedulable));
        (&meta.uid, &meta.labels, meta.deletion_timestamp.is_some(), place, is_ready(node))
    }
    read(before) != read(now)
}

/// Strips the fields that the operator does not read. All nodes are cached, and their image lists are most of their
/// size.
pub(crate) fn strip_node(node: &mut Node) {
    node.metadata.annotations = None;
    if let Some(status) = &mut node.status {
        *status = NodeStatus {
            addresses: status.addresses.take(),
            conditions: status.conditions.take(),
            ..NodeStatus::default()
        };
    }
}

/// Strips the unused fields of a PersistentVolume. There may be as many volumes as pods.
pub(crate) fn strip_volume(volume: &mut PersistentVolume) {
    volume.metadata.annotations = None;
    if let Some(spec) = &mut volume.spec {
        let cluster_id = spec.csi.take().and_then(|it| it.volume_attributes?.remove_entry(CLUSTER_ID));
        *spec = PersistentVolumeSpec {
            capacity: spec.capacity.take(),
            claim_ref: spec.claim_ref.take(),
            node_affinity: spec.node_affinity.take(),
            storage_class_name: spec.storage_class_name.take(),
            persistent_volume_reclaim_policy: spec.persistent_volume_reclaim_policy.take(),
            volume_mode: spec.volume_mode.take(),
            local: spec.local.take(),
            host_path: spec.host_path.take(),
            csi: cluster_id.map(|entry| CSIPersistentVolumeSource {
                volume_attributes: Some([entry].into()),
                ..CSIPersistentVolumeSource::default()
            }),
            ..PersistentVolumeSpec::default()
        };
    }
}

fn is_ready(node: &Node) -> bool {
    let conditions = node.status.as_ref().and_then(|status| status.conditions.as_ref());
    let ready = conditions.and_then(|all| all.iter().find(|condition| condition.type_ == "Ready"));
    ready.is_some_and(|condition| condition.status == "True")
}

pub(crate) fn fact(node: &Node, placement: &PlacementSpec) -> NodeFact {
    let spec = node.spec.as_ref();
    let taints = spec.and_then(|spec| spec.taints.as_deref()).unwrap_or_default();
    let addresses = node.status.iter().flat_map(|status| status.addresses.iter().flatten());
    let addresses = addresses.filter(|it| matches!(it.type_.as_str(), "InternalIP" | "ExternalIP"));
    NodeFact {
        ready: is_ready(node),
        created: node.metadata.creation_timestamp.as_ref().map(|time| time.0.into()),
        cordoned: spec.and_then(|spec| spec.unschedulable).unwrap_or(false)
            || taints.iter().any(|taint| AUTOSCALER_TAINTS.contains(&taint.key.as_str())),
        out_of_service: taints.iter().any(|taint| taint.key == OUT_OF_SERVICE),
        addresses: addresses.filter_map(|it| Some(it.address.parse::<IpAddr>().ok()?.to_string())).collect(),
        deleting: node.metadata.deletion_timestamp.is_some(),
        fits: satisfies_placement(node, taints, placement),
        topology: labels(node).get(&placement.topology_key).cloned(),
        no_volume: false,
    }
}

fn satisfies_placement(node: &Node, taints: &[Taint], placement: &PlacementSpec) -> bool {
    let labels = labels(node);
    let selected = placement.node_selector.iter().all(|(key, value)| labels.get(key) == Some(value));
    let has_untolerated_taint = taints.iter().any(|taint| {
        let hard = taint.effect == "NoSchedule" || taint.effect == "NoExecute";
        hard && !NODE_STATE_TAINTS.contains(&taint.key.as_str())
            && !placement.tolerations.iter().any(|it| tolerates(it, taint))
    });
    let required = placement
        .affinity
        .as_ref()
        .and_then(|affinity| affinity.node_affinity.as_ref())
        .and_then(|affinity| affinity.required_during_scheduling_ignored_during_execution.as_ref());
    let matches_affinity =
        required.is_none_or(|required| required.node_selector_terms.iter().any(|term| matches(term, node)));
    selected && !has_untolerated_taint && matches_affinity
}

fn labels(node: &Node) -> BTreeMap<String, String> {
    node.metadata.labels.clone().unwrap_or_default()
}

fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let any_effect =
        toleration.effect.as_ref().is_none_or(|effect| effect.is_empty() || *effect == taint.effect);
    let key = toleration.key.as_deref().unwrap_or_default();
    let fits = match toleration.operator.as_deref() {
        Some("Exists") => key.is_empty() || key == taint.key,
        _ => {
            key == taint.key
                && toleration.value.as_deref().unwrap_or_default()
                    == taint.value.as_deref().unwrap_or_default()
        }
    };
    any_effect && fits
}

fn matches(term: &NodeSelectorTerm, node: &Node) -> bool {
    let labels = labels(node);
    let of_label = |requirement: &NodeSelectorRequirement| {
        satisfies_requirement(requirement, labels.get(&requirement.key))
    };
    let name = node.metadata.name.as_ref();
    let of_field = |requirement: &NodeSelectorRequirement| {
        satisfies_requirement(requirement, name.filter(|_| requirement.key == "metadata.name"))
    };
    let expressions = term.match_expressions.as_deref().unwrap_or_default();
    let fields = term.match_fields.as_deref().unwrap_or_default();
    // A term without any requirement matches nothing.
    (!expressions.is_empty() || !fields.is_empty())
        && expressions.iter().all(of_label)
        && fields.iter().all(of_field)
}

fn satisfies_requirement(requirement: &NodeSelectorRequirement, value: Option<&String>) -> bool {
    let values = requirement.values.as_deref().unwrap_or_default();
    let number = |text: &String| text.parse::<i64>().ok();
    match requirement.operator.as_str() {
        "In" => value.is_some_and(|value| values.contains(value)),
        "NotIn" => value.is_none_or(|value| !values.contains(value)),
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => value.and_then(number) > values.first().and_then(number) && value.is_some(),
        "Lt" => value
            .and_then(number)
            .is_some_and(|value| values.first().and_then(number).is_some_and(|it| value < it)),
        _ => false,
    }
}

/// Returns the nodes that a volume is bound to, whether or not they exist, or `None` if it can attach to any node.
pub(crate) fn nodes_of_volume(volume: &PersistentVolume, nodes: &[Arc<Node>]) -> Option<Vec<String>> {
    let terms = &volume.spec.as_ref()?.node_affinity.as_ref()?.required.as_ref()?.node_selector_terms;
    let mut names: BTreeSet<String> = BTreeSet::new();
    let mut by_host = false;
    for requirement in terms.iter().flat_map(|term| term.match_expressions.iter().flatten()) {
        if requirement.key == HOSTNAME && requirement.operator == "In" {
            by_host = true;
            for host in requirement.values.iter().flatten() {
                // A node's name is its hostname, unless its hostname label differs.
                let named = nodes.iter().find(|node| labels(node).get(HOSTNAME) == Some(host));
                names.insert(
                    named.and_then(|node| node.metadata.name.clone()).unwrap_or_else(|| host.clone()),
                );
            }
        }
    }
    if !by_host {
        let fitting = nodes.iter().filter(|node| terms.iter().any(|term| matches(term, node)));
        names.extend(fitting.filter_map(|node| node.metadata.name.clone()));
        if names.len() == nodes.len() {
            return None;
        }
    }
    Some(names.into_iter().collect())
}

/// Returns whether a volume can move between nodes. The matching nodes do not tell, because a zone may have only one.
/// Drivers of local volumes select a node by a key such as `topology.topolvm.io/node` or `openebs.io/nodename`.
pub(crate) fn is_portable(volume: &PersistentVolume) -> bool {
    let required = volume.spec.as_ref().and_then(|spec| spec.node_affinity.as_ref()?.required.as_ref());
    let names_one_node = |it: &NodeSelectorRequirement| {
        let name = it.key.rsplit('/').next().unwrap_or_default().to_lowercase();
        let is_identity =
            ["hostname", "host", "node", "nodename", "nodeid", "metadata.name"].contains(&name.as_str());
        is_identity && it.operator == "In" && it.values.as_ref().is_some_and(|values| values.len() == 1)
    };
    match required.map(|it| &it.node_selector_terms[..]) {
        Some([term]) => {
            !term.match_expressions.iter().chain(&term.match_fields).flatten().any(names_one_node)
        }
        Some(_) | None => true,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn node(name: &str, labels: Value, taints: Value) -> Node {
        let node = json!({"metadata": {"name": name, "labels": labels}, "spec": {"taints": taints}});
        serde_json::from_value(node).unwrap()
    }

    fn check(placement: Value, labels: Value, taints: Value) -> bool {
        let placement: PlacementSpec = serde_json::from_value(placement).unwrap();
        fact(&node("n", labels, taints), &placement).fits
    }

    #[test]
    fn placement_constraints_are_evaluated() {
        assert!(check(json!({}), json!({}), json!([])));
        assert!(!check(json!({"nodeSelector": {"a": "b"}}), json!({}), json!([])));
        assert!(check(json!({"nodeSelector": {"a": "b"}}), json!({"a": "b"}), json!([])));
        let taint = json!([{"key": "k", "value": "v", "effect": "NoSchedule"}]);
        assert!(!check(json!({}), json!({}), taint.clone()));
        assert!(check(json!({"tolerations": [{"key": "k", "value": "v"}]}), json!({}), taint.clone()));
        assert!(check(json!({"tolerations": [{"operator": "Exists"}]}), json!({}), taint));
        let going = json!([{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}]);
        assert!(fact(&node("n", json!({}), going), &PlacementSpec::default()).cordoned);
        let unreachable = json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]);
        assert!(check(json!({}), json!({}), unreachable));
        let affinity = json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{"matchExpressions": [{"key": "z", "operator": "In", "values": ["1", "2"]}]}],
        }}}});
        assert!(check(affinity.clone(), json!({"z": "2"}), json!([])));
        assert!(!check(affinity, json!({"z": "3"}), json!([])));
    }

    #[test]
    fn first_address_determines_ip_family() {
        let node = |addresses: [&str; 2]| -> Node {
            let addresses = addresses.map(|address| json!({"type": "InternalIP", "address": address}));
            serde_json::from_value(json!({"metadata": {"name": "n"}, "status": {"addresses": addresses}}))
                .unwrap()
        };
        assert!(is_on_ipv6(&node(["fd00::1", "10.0.0.1"])));
        assert!(!is_on_ipv6(&node(["10.0.0.1", "fd00::1"])));
        assert!(!is_on_ipv6(&Node::default()));
    }

    #[test]
    fn images_of_nodes_are_not_kept() {
        let image = json!({"names": ["registry.example/something@sha256:0"], "sizeBytes": 1});
        let whole = json!({
            "metadata": {"name": "n", "annotations": {"csi": "x"}},
            "spec": {"unschedulable": true},
            "status": {
                "images": vec![image; 50],
                "conditions": [{"type": "Ready", "status": "True"}],
                "addresses": [{"type": "InternalIP", "address": "fd00::1"}],
            },
        });
        let whole: Node = serde_json::from_value(whole).unwrap();
        let mut node = whole.clone();
        strip_node(&mut node);
        assert!(serde_json::to_string(&node).unwrap().len() < 300);
        assert!(!has_relevant_change(&whole, &node) && is_on_ipv6(&node), "the fields in use are kept");
    }

    #[test]
    fn kubelet_heartbeat_is_not_a_relevant_change() {
        let seen = |ready: &str, at: &str| -> Node {
            let condition = json!({"type": "Ready", "status": ready, "lastHeartbeatTime": at});
            let meta = json!({"name": "n", "resourceVersion": at});
            serde_json::from_value(json!({"metadata": meta, "status": {"conditions": [condition]}})).unwrap()
        };
        let before = seen("True", "2026-01-01T00:00:00Z");
        assert!(!has_relevant_change(&before, &seen("True", "2026-01-01T00:00:10Z")));
        assert!(has_relevant_change(&before, &seen("Unknown", "2026-01-01T00:00:00Z")));
        let taint = json!([{"key": "k", "effect": "NoSchedule"}]);
        assert!(has_relevant_change(&node("n", json!({}), json!([])), &node("n", json!({}), taint)));
        assert!(has_relevant_change(
            &node("n", json!({}), json!([])),
            &node("n", json!({"zone": "b"}), json!([]))
        ));
    }

    #[test]
    fn volume_affinity_resolves_to_nodes() {
        let volume = |key: &str, value: &str| -> PersistentVolume {
            serde_json::from_value(json!({"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [
                {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]},
            ]}}}}))
            .unwrap()
        };
        let nodes = [
            Arc::new(node("one", json!({HOSTNAME: "host1", "zone": "x"}), json!([]))),
            Arc::new(node("two", json!({HOSTNAME: "host2", "zone": "y"}), json!([]))),
        ];
        assert_eq!(nodes_of_volume(&volume(HOSTNAME, "host2"), &nodes), Some(vec!["two".into()]));
        assert_eq!(nodes_of_volume(&volume(HOSTNAME, "gone"), &nodes), Some(vec!["gone".into()]));
        assert_eq!(nodes_of_volume(&volume("zone", "x"), &nodes), Some(vec!["one".into()]));
        assert_eq!(nodes_of_volume(&PersistentVolume::default(), &nodes), None);
        assert!(
            is_portable(&PersistentVolume::default())
                && is_portable(&volume("topology.ebs.csi.aws.com/zone", "x"))
        );
        assert!(
            !is_portable(&volume(HOSTNAME, "host1"))
                && !is_portable(&volume("topology.topolvm.io/node", "one"))
        );
    }
}

//! The PodDisruptionBudget and the NetworkPolicy.

use std::collections::BTreeSet;

use moncluster_api::{MSGR1_PORT, MemberName, PdbMode, label};
use serde_json::{Value, json};

use super::{BuildContext, labels};

/// Builds the PodDisruptionBudget, or returns `None` if the spec disables it. It protects the quorum even while the
/// operator is down.
///
/// `dead_but_ready` pods are subtracted: Kubernetes counts them as available and would allow evicting a second
/// member.
///
/// `leftovers` are removed members whose pod is stuck on a dead node. Such a pod has no StatefulSet any more, and
/// Kubernetes allows no disruption while a PDB selects a pod whose controller it cannot find. They are excluded
/// through the selector. Removing a label from the pod would not work: a pod that no PDB selects does not trigger a
/// recount.
pub fn disruption_budget(
    scene: &BuildContext<'_>,
    leftovers: &BTreeSet<MemberName>,
    dead_but_ready: u32,
) -> Option<Value> {
    let disruption = scene.cluster.disruption();
    if disruption.pdb == PdbMode::Disabled {
        return None;
    }
    // There are at most nine members.
    let voters = u32::try_from(scene.voters.len()).unwrap_or(u32::MAX);
    // External members have no pods, so Kubernetes cannot count those that are down.
    let (mut wanted, mut external_down) = (scene.cluster.replicas(), 0);
    let status = scene.object.status.as_ref();
    for name in scene.cluster.spec().external_members.iter().filter(|name| scene.voters.contains_key(name)) {
        if status.is_none_or(|status| status.member(name).is_none()) {
            wanted += 1;
            external_down += u32::from(status.is_none_or(|status| !status.quorum.in_quorum.contains(name)));
        }
    }
    let budget = moncluster_api::disruption_budget(voters, wanted, disruption.max_unavailable);
    let mut selector = json!({"matchLabels": labels::match_labels(scene, None)});
    if !leftovers.is_empty() {
        selector["matchExpressions"] =
            json!([{"key": label::MEMBER, "operator": "NotIn", "values": leftovers}]);
    }
    Some(json!({
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": labels::metadata(scene, &scene.cluster.names().budget(), None, true),
        "spec": {
            "maxUnavailable": budget.saturating_sub(dead_but_ready + external_down),
            // A member that is out may be evicted while the others hold the quorum. During a brief loss of quorum
            // all members are out, and concurrent drains must not evict them all.
            "unhealthyPodEvictionPolicy": "IfHealthyBudget",
            "selector": selector,
        },
    }))
}

/// Builds the NetworkPolicy. The Ceph ports are open to all, because cephx protects them. The HTTP endpoint is open
/// to the operator, members, backup pods and Prometheus; kubelets are always allowed. `admin_ports` are the ports that pods
/// still listen on.
pub fn network_policy(scene: &BuildContext<'_>, mut admin_ports: BTreeSet<u16>) -> Value {
    admin_ports.insert(scene.cluster.spec().admin.port);
    let admin_ports: Vec<_> =
        admin_ports.iter().map(|port| json!({"port": port, "protocol": "TCP"})).collect();
    let ceph_ports =
        [Some(scene.cluster.network().msgr2_port), scene.opens_msgr1(None).then_some(MSGR1_PORT)];
    let ceph_ports: Vec<_> =
        ceph_ports.iter().flatten().map(|port| json!({"port": port, "protocol": "TCP"})).collect();
    let from_pods = |key: &str, value: &str| json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {key: value}}});
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": labels::metadata(scene, &scene.cluster.names().network_policy(), None, true),
        "spec": {
            "podSelector": {"matchLabels": labels::match_labels(scene, None)},
            "policyTypes": ["Ingress"],
            "ingress": [
                {"ports": ceph_ports},
                {
                    "ports": admin_ports,
                    "from": [
                        {"podSelector": {"matchLabels": labels::match_labels(scene, None)}},
                        {"podSelector": {"matchLabels": {
                            label::CLUSTER: scene.cluster.name(),
                            "app.kubernetes.io/component": super::BACKUP_COMPONENT,
                        }}},
                        from_pods("app.kubernetes.io/component", "operator"),
                        from_pods("app.kubernetes.io/name", "prometheus"),
                    ],
                },
            ],
        },
    })
}

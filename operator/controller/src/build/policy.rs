//! The PodDisruptionBudget and the NetworkPolicies.

use std::collections::BTreeSet;

use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyEgressRule, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort,
    NetworkPolicySpec,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use moncluster_api::OutageCause::{Drained, NodeDeleted, NodeUnreachable, OutOfService, Partitioned};
use moncluster_api::{MSGR1_PORT, MemberName, MonClusterStatus, OperationKind, PdbMode, label};
use moncluster_plan::SupportKind;

use super::BuildContext;
use super::labels::{self, COMPONENT, map, matching};

/// Builds the PodDisruptionBudget, or returns `None` if the spec disables it. It protects the quorum even while the
/// operator is down.
///
/// It has `minAvailable`, because Kubernetes would subtract `maxUnavailable` from the pods that exist. The number
/// already fits the next monmap once a new member has started, because the operator may stop right after that change.
/// `ready` are the members whose pods Kubernetes counts as available, and `answering` those that answered a probe.
pub fn disruption_budget(
    scene: &BuildContext<'_>,
    ready: &BTreeSet<MemberName>,
    answering: &BTreeSet<MemberName>,
) -> Option<PodDisruptionBudget> {
    let disruption = scene.cluster.disruption();
    if disruption.pdb == PdbMode::Disabled {
        return None;
    }
    let new = MonClusterStatus::default();
    let status = scene.object.status.as_ref().unwrap_or(&new);
    let has_started = |name: &MemberName| {
        answering.contains(name) || status.member(name).is_some_and(|it| it.last_seen_time.is_some())
    };
    let operation = status.operation.as_ref();
    let is_adding = operation.is_some_and(|it| {
        it.kind == OperationKind::Add && has_started(&it.target) && !scene.voters.contains_key(&it.target)
    });
    let outgoing =
        operation.filter(|it| it.replacement.as_ref().is_some_and(has_started)).map(|it| &it.target);

    // Voters outside of Kubernetes have no pods. All counts are those of monitors, so the casts cannot overflow.
    let podless =
        || scene.voters.keys().filter(|name| status.member(name).is_none() && !ready.contains(*name));
    let external = podless().filter(|name| scene.cluster.spec().external_members.contains(name)).count();
    let wanted = scene.cluster.replicas() + external as u32;
    let required =
        |size: u32| size - moncluster_api::disruption_budget(size, wanted, disruption.max_unavailable);
    let size = scene.voters.len() as u32;
    let required = required(size).max(required(size + u32::from(is_adding)));
    let elsewhere = podless().filter(|name| status.quorum.in_quorum.contains(name)).count();

    // A pod stays Ready for seconds after its member was removed, and for a minute on a dead node.
    let has_no_vote = |name: &&MemberName| {
        let cause = status.member(name).and_then(|it| it.out_cause);
        let is_dead =
            matches!(cause, Some(Drained | NodeDeleted | NodeUnreachable | OutOfService | Partitioned));
        is_dead || outgoing == Some(*name) || !scene.voters.contains_key(*name)
    };
    let available = (required as usize).saturating_sub(elsewhere) + ready.iter().filter(has_no_vote).count();
    Some(PodDisruptionBudget {
        metadata: labels::metadata(scene, &scene.cluster.names().budget(), None, true),
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: None,
            min_available: Some(IntOrString::Int(available as i32)),
            // A member that is out may be evicted while the others hold the quorum. During a brief loss of quorum
            // all members are out, and concurrent drains must not evict them all.
            unhealthy_pod_eviction_policy: Some("IfHealthyBudget".into()),
            selector: Some(matching(labels::match_labels(scene, None))),
        }),
        status: None,
    })
}

/// Builds the NetworkPolicy. The Ceph ports are open to all, because cephx protects them. The HTTP endpoint is open
/// to the operator, members, backup pods and Prometheus; kubelets are always allowed. `admin_ports` are the ports that pods
/// still listen on.
pub fn network_policy(scene: &BuildContext<'_>, mut admin_ports: BTreeSet<u16>) -> NetworkPolicy {
    admin_ports.insert(scene.cluster.spec().admin.port);
    let ceph_ports =
        [Some(scene.cluster.network().msgr2_port), scene.opens_msgr1(None).then_some(MSGR1_PORT)];
    let local =
        |labels| NetworkPolicyPeer { pod_selector: Some(matching(labels)), ..NetworkPolicyPeer::default() };
    let anywhere =
        |labels| NetworkPolicyPeer { namespace_selector: Some(LabelSelector::default()), ..local(labels) };
    let admins = vec![
        local(labels::match_labels(scene, None)),
        local(map([(label::CLUSTER, scene.cluster.name()), (COMPONENT, super::BACKUP_COMPONENT)])),
        anywhere(map([(COMPONENT, "operator")])),
        anywhere(map([("app.kubernetes.io/name", "prometheus")])),
    ];
    NetworkPolicy {
        metadata: labels::metadata(scene, &scene.cluster.names().network_policy(), None, true),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(matching(labels::match_labels(scene, None))),
            policy_types: Some(vec!["Ingress".into()]),
            ingress: Some(vec![
                NetworkPolicyIngressRule {
                    ports: Some(ceph_ports.into_iter().flatten().map(tcp).collect()),
                    from: None,
                },
                NetworkPolicyIngressRule {
                    ports: Some(admin_ports.into_iter().map(tcp).collect()),
                    from: Some(admins),
                },
            ]),
            egress: None,
        }),
    }
}

/// Builds the policies that let the cluster's pods work under a default-deny policy. None depends on a quorum.
pub fn egress_policies(
    context: &BuildContext<'_>,
    mut admin_ports: BTreeSet<u16>,
) -> [(SupportKind, NetworkPolicy); 3] {
    let cluster = context.cluster;
    admin_ports.insert(cluster.spec().admin.port);
    let monitors = labels::match_labels(context, None);
    let anywhere = |ports| NetworkPolicyEgressRule { ports: Some(ports), to: None };
    // An external member may have another port.
    let of_voters = context.voters.values().filter_map(|address| address.rsplit(':').next()?.parse().ok());
    let mon_ports: BTreeSet<_> = of_voters.chain([cluster.network().msgr2_port, MSGR1_PORT]).collect();
    // Ceph's defaults of `ms_bind_port_min` and `ms_bind_port_max`.
    let daemons = NetworkPolicyPort { end_port: Some(7568), ..tcp(6800) };
    let ceph = anywhere(mon_ports.into_iter().map(tcp).chain([daemons]).collect());
    let http = NetworkPolicyEgressRule {
        ports: Some(admin_ports.into_iter().map(tcp).collect()),
        to: Some(vec![NetworkPolicyPeer {
            pod_selector: Some(matching(monitors.clone())),
            ..NetworkPolicyPeer::default()
        }]),
    };
    // OpenShift's DNS pods listen on 5353.
    let dns =
        [53, 5353].map(|port| [tcp(port), NetworkPolicyPort { protocol: Some("UDP".into()), ..tcp(port) }]);
    let mut of_backups = vec![http.clone(), anywhere(dns.concat())];
    if cluster.spec().backup.as_ref().is_some_and(|it| it.s3.is_some()) {
        // The endpoint and the source of its credentials are in a Secret that the operator does not read.
        of_backups.push(anywhere(vec![NetworkPolicyPort { port: None, ..tcp(0) }]));
    }
    let backups = map([(label::CLUSTER, cluster.name()), (COMPONENT, super::BACKUP_COMPONENT)]);
    let build = |name, pods, rules| NetworkPolicy {
        metadata: labels::metadata(context, &cluster.names().egress_policy(name), None, true),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(matching(pods)),
            policy_types: Some(vec!["Egress".into()]),
            ingress: None,
            egress: Some(rules),
        }),
    };
    [
        (SupportKind::MonEgress, build("mon", monitors, vec![ceph.clone(), http])),
        (SupportKind::BackupEgress, build("backup", backups, of_backups)),
        (SupportKind::CliEgress, build("cli", map([(label::CLI, cluster.name())]), vec![ceph])),
    ]
}

fn tcp(port: u16) -> NetworkPolicyPort {
    NetworkPolicyPort {
        port: Some(IntOrString::Int(port.into())),
        protocol: Some("TCP".into()),
        end_port: None,
    }
}

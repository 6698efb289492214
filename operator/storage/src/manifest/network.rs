//! The NetworkPolicies. cephx protects Ceph's ports, so they are open to and from any address.

use k8s_openapi::api::networking::v1::{
    NetworkPolicy, NetworkPolicyEgressRule, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort,
    NetworkPolicySpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use moncluster_api::{MSGR1_PORT, label};
use serde_json::{Value, json};

use super::{COMPONENT, Manifests, map, requirement};

/// Port of the managers' Prometheus module.
pub(super) const METRICS_PORT: u16 = 9283;
/// Ceph's `ms_bind_port_min` and `ms_bind_port_max`.
const DAEMON_PORTS: [(&str, u16); 2] = [("ms_bind_port_min", 6800), ("ms_bind_port_max", 7568)];

impl Manifests<'_> {
    /// Builds the policies of the daemons and monitors, and of the plugin's pods. The MonCluster has its own, but
    /// does not know the daemons' ports.
    pub(crate) fn network_policies(self, monitor_ports: &[u16]) -> [Value; 2] {
        let spec = &self.storage.spec;
        let [first, last] = DAEMON_PORTS
            .map(|(name, usual)| spec.config.get(name).and_then(|it| it.parse().ok()).unwrap_or(usual));
        let tcp = |port: u16| NetworkPolicyPort {
            protocol: Some("TCP".into()),
            port: Some(IntOrString::Int(port.into())),
            end_port: None,
        };
        let matching =
            |key, value| LabelSelector { match_labels: Some(map([(key, value)])), match_expressions: None };
        let daemons = NetworkPolicyPort { end_port: Some(last.into()), ..tcp(first) };
        let all_ports = monitor_ports.iter().copied().chain([MSGR1_PORT]).map(tcp).chain([daemons.clone()]);
        let of_cli = NetworkPolicySpec {
            pod_selector: Some(matching(label::CLI, &spec.cluster)),
            policy_types: Some(vec!["Egress".into()]),
            ingress: None,
            egress: Some(vec![NetworkPolicyEgressRule { ports: Some(all_ports.collect()), to: None }]),
        };
        let prometheus = NetworkPolicyPeer {
            namespace_selector: Some(LabelSelector::default()),
            pod_selector: Some(matching("app.kubernetes.io/name", "prometheus")),
            ip_block: None,
        };
        let of_daemons = NetworkPolicySpec {
            pod_selector: Some(LabelSelector {
                match_expressions: Some(vec![requirement(COMPONENT, "NotIn", vec!["backup".into()])]),
                ..matching(label::CLUSTER, &spec.cluster)
            }),
            policy_types: Some(vec!["Ingress".into(), "Egress".into()]),
            ingress: Some(vec![
                NetworkPolicyIngressRule { ports: Some(vec![daemons]), from: None },
                NetworkPolicyIngressRule {
                    ports: Some(vec![tcp(METRICS_PORT)]),
                    from: Some(vec![prometheus]),
                },
            ]),
            egress: of_cli.egress.clone(),
        };
        let [daemons, cli] = self.names.network_policies();
        [(daemons, of_daemons), (cli, of_cli)].map(|(name, spec)| {
            json!(NetworkPolicy { metadata: self.metadata(&name, self.labels("network")), spec: Some(spec) })
        })
    }
}

//! The NetworkPolicies. cephx protects Ceph's ports, so they are open to and from any address.

use moncluster_api::{MSGR1_PORT, label};
use serde_json::{Value, json};

use super::{COMPONENT, Manifests};

/// Port of the managers' Prometheus module.
pub(super) const METRICS_PORT: u16 = 9283;
/// Ceph's `ms_bind_port_min` and `ms_bind_port_max`.
const DAEMON_PORTS: [(&str, u16); 2] = [("ms_bind_port_min", 6800), ("ms_bind_port_max", 7568)];

impl Manifests<'_> {
    /// Builds the policies of the daemons and monitors, and of the plugin's pods. Backup pods are left out, because
    /// they need their own target.
    pub(crate) fn network_policies(self, monitor_ports: &[u16]) -> [Value; 2] {
        let spec = &self.storage.spec;
        let [first, last] = DAEMON_PORTS
            .map(|(name, usual)| spec.config.get(name).and_then(|it| it.parse().ok()).unwrap_or(usual));
        let daemons = json!({"protocol": "TCP", "port": first, "endPort": last});
        let monitors =
            monitor_ports.iter().chain(&[MSGR1_PORT]).map(|port| json!({"protocol": "TCP", "port": port}));
        let egress = json!([{"ports": monitors.chain([daemons.clone()]).collect::<Vec<_>>()}]);
        let prometheus = json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {"app.kubernetes.io/name": "prometheus"}}});
        let of_daemons = json!({
            "podSelector": {
                "matchLabels": {label::CLUSTER: spec.cluster},
                "matchExpressions": [{"key": COMPONENT, "operator": "NotIn", "values": ["backup"]}],
            },
            "policyTypes": ["Ingress", "Egress"],
            "ingress": [{"ports": [daemons]}, {"ports": [{"protocol": "TCP", "port": METRICS_PORT}], "from": [prometheus]}],
            "egress": egress,
        });
        let of_cli = json!({"podSelector": {"matchLabels": {label::CLI: spec.cluster}}, "policyTypes": ["Egress"], "egress": egress});
        let [daemons, cli] = self.names.network_policies();
        [(daemons, of_daemons), (cli, of_cli)].map(|(name, spec)| {
            let metadata = self.metadata(&name, &self.labels("network"));
            json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec})
        })
    }
}

//! The affinity of the daemons' pods.

use moncluster_api::label;
use serde_json::{Value, json};

use super::pod::push;
use super::{COMPONENT, Manifests, hash};
use crate::Daemon;

const HOSTNAME: &str = "kubernetes.io/hostname";
/// Node labels across whose values the daemons of one kind are spread.
const SPREAD_KEYS: [&str; 3] = [HOSTNAME, "topology.rook.io/rack", "topology.kubernetes.io/zone"];
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// The constraints that make the nodes of an OSD's pod agree with its CRUSH location.
#[derive(Debug, Clone, Default)]
pub(crate) struct Spread {
    /// The value of [`label::CRUSH_HOST`], once the OSD is in the CRUSH hierarchy.
    pub(crate) host: Option<String>,
    /// Whether the pod must not share a node with OSDs of other CRUSH hosts.
    pub(crate) is_apart: bool,
    /// A node label, and the values of which the node must have one.
    pub(crate) domain: Option<(&'static str, Vec<String>)>,
    /// The only node that the pod may use.
    pub(crate) only_node: Option<String>,
    /// The nodes that the pod must not use.
    pub(crate) avoided_nodes: Vec<String>,
}

impl Spread {
    /// Returns the value of [`label::SPREAD`], which is empty without constraints.
    pub(crate) fn revision(&self) -> String {
        let Self { host, is_apart, domain, only_node, avoided_nodes } = self;
        host.as_ref()
            .map(|host| hash(&json!([host, is_apart, domain, only_node, avoided_nodes])))
            .unwrap_or_default()
    }

    fn node_selector_term(&self) -> Option<Value> {
        let name = |operator: &str, node: &String| json!({"key": "metadata.name", "operator": operator, "values": [node]});
        let avoided = self.avoided_nodes.iter().map(|node| name("NotIn", node));
        let fields: Vec<_> = self.only_node.iter().map(|node| name("In", node)).chain(avoided).collect();
        match &self.domain {
            Some((key, values)) => {
                Some(json!({"matchExpressions": [{"key": key, "operator": "In", "values": values}]}))
            }
            None => (!fields.is_empty()).then(|| json!({"matchFields": fields})),
        }
    }
}

impl Manifests<'_> {
    pub(super) fn affinity(self, daemon: Daemon, spread: &Spread, leaving: &[Daemon]) -> Value {
        let term = |key: &str, expressions: &Value| {
            let labels = json!({label::STORAGE: self.names.storage, COMPONENT: daemon.kind.as_str()});
            json!({"topologyKey": key, "labelSelector": {"matchLabels": labels, "matchExpressions": expressions}})
        };
        let weighted = |weight: u32, key: &str, expressions: &Value| json!({"weight": weight, "podAffinityTerm": term(key, expressions)});
        let mut affinity = json!({"podAntiAffinity": {PREFERRED: []}});
        if let Some(host) = spread.host.as_ref().filter(|_| spread.is_apart) {
            let own = json!([{"key": label::CRUSH_HOST, "operator": "In", "values": [host]}]);
            let others = json!([
                {"key": label::CRUSH_HOST, "operator": "Exists"},
                {"key": label::CRUSH_HOST, "operator": "NotIn", "values": [host]},
            ]);
            affinity["podAntiAffinity"][REQUIRED] = json!([term(HOSTNAME, &others)]);
            // A CRUSH host that is spread over two nodes may leave none for another.
            affinity["podAffinity"] = json!({PREFERRED: [weighted(100, HOSTNAME, &own)]});
            for key in &SPREAD_KEYS[1..] {
                push(&mut affinity["podAntiAffinity"][PREFERRED], weighted(1, key, &others));
            }
        } else {
            let ignored: Vec<_> = leaving.iter().chain([&daemon]).map(|it| it.instance()).collect();
            let others = json!([{"key": label::INSTANCE, "operator": "NotIn", "values": ignored}]);
            affinity["podAntiAffinity"][PREFERRED] =
                json!(SPREAD_KEYS.map(|key| weighted(100, key, &others)));
        }
        if let Some(term) = spread.node_selector_term() {
            affinity["nodeAffinity"] = json!({REQUIRED: {"nodeSelectorTerms": [term]}});
        }
        affinity
    }
}

//! Namespaces with a default-deny NetworkPolicy.

use anyhow::Result;
use moncluster_wait as wait;
use serde_json::{Value, json};

use crate::scenario::backup;
use crate::storage::{CLIENT_LABEL, Storage};
use crate::world::{MON_NAMESPACE, TIMEOUT, World};

/// Restarted monitors lose their quorum without egress. `network.policies` brings it back, and allows a backup.
pub(crate) fn monitors_alone(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let namespace = Storage::new(&world.kube, MON_NAMESPACE);
        deny_by_default(&namespace)?;
        let result = (|| {
            cluster.run(&["delete", "pods", "-l", "moncluster.io/member"])?;
            wait::until("three running monitors without a quorum", TIMEOUT, || {
                let candidates = cluster.status()?["recovery"]["candidates"].to_string();
                Ok((candidates.matches(r#""reachable":true"#).count() == 3).then_some(()))
            })?;
            cluster.patch(json!({"network": {"policies": true}}))?;
            cluster.wait_idle(3, TIMEOUT)?;
            backup::back_up(cluster)?;
            backup::clean_up(cluster)
        })();
        allow_by_default(&namespace).and(result)
    })
}

/// Denies all traffic in the namespace, except the egress of the tests' clients.
pub(super) fn deny_by_default(storage: &Storage) -> Result<()> {
    let policy = |name: &str, spec: Value| json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}, "spec": spec});
    let clients = json!({"podSelector": {"matchLabels": {CLIENT_LABEL: ""}}, "egress": [{}]});
    let deny = json!({"podSelector": {}, "policyTypes": ["Ingress", "Egress"]});
    storage.apply(&[&policy("clients", clients), &policy("deny", deny)]).map(drop)
}

pub(super) fn allow_by_default(storage: &Storage) -> Result<()> {
    storage.cluster.run(&["delete", "networkpolicy", "deny", "clients", "--ignore-not-found"]).map(drop)
}

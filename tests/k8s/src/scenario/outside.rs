//! Clients outside the Kubernetes cluster.

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::install::ceph_cli_from;
use crate::cluster::Cluster;
use crate::kube;
use crate::world::{MON_NAMESPACE, TIMEOUT, World};

/// A running cluster gets load balancers. Its members are replaced while clients write, and the `ceph` CLI works
/// from a machine outside the cluster, with the addresses that the members themselves use.
pub(super) fn load_balancers(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let outside = world.lab()?.outside()?;
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "open");
    world.delete_cluster(&cluster)?;
    cluster.apply(json!({"replicas": 3}))?;
    cluster.wait_idle(3, TIMEOUT)?;
    let load = world.load(&cluster)?;
    cluster.patch(json!({"network": {"expose": {"type": "LoadBalancer"}}}))?;
    wait::until("three members with load balancers", TIMEOUT * 2, || {
        assign_load_balancer_ip(&cluster)?;
        let status = cluster.status()?;
        let hosts =
            status["endpoints"]["monHost"].as_str().unwrap_or_default().matches("v2:10.99.0.").count();
        Ok((hosts == 3 && status["operation"].is_null() && cluster.is_full(3)?).then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    world.finish(load)?;

    let output = ceph_cli_from(world, &cluster, &outside, &["-s"])?;
    ensure!(output.contains("mon: 3 daemons, quorum"), "ceph -s says:\n{output}");
    ceph_cli_from(world, &cluster, &outside, &["config-key", "set", "greeting", "hello"])?;
    let found = ceph_cli_from(world, &cluster, &outside, &["config-key", "get", "greeting"])?;
    ensure!(found.trim() == "hello", "ceph config-key get says {found}");
    // Contact each monitor: after the first connection, clients use the addresses of the monmap.
    for member in cluster.members()? {
        ceph_cli_from(world, &cluster, &outside, &["tell", &format!("mon.{}", member.name), "version"])?;
    }
    world.delete_cluster(&cluster)
}

/// Acts as the load balancer controller: assigns an address to the next pending Service.
pub(super) fn assign_load_balancer_ip(cluster: &Cluster) -> Result<()> {
    let output = kube::ok(cluster.kubectl().args(["get", "services", "-o", "json"]))?;
    let all: Value = serde_json::from_str(&output)?;
    let wants = |service: &&Value| service["spec"]["type"] == "LoadBalancer";
    let balanced: Vec<_> = all["items"].as_array().into_iter().flatten().filter(wants).collect();
    let given = |service: &Value| service["status"]["loadBalancer"]["ingress"][0]["ip"].clone();
    if let Some(service) = balanced.iter().find(|service| given(service).is_null()) {
        let mut free = (1..=250).map(|last| format!("10.99.0.{last}"));
        let ip = free
            .find(|ip| balanced.iter().all(|other| given(other) != **ip))
            .context("no address is free")?;
        let ip = service["spec"]["loadBalancerIP"].as_str().map_or(ip, str::to_owned);
        let status = json!({"status": {"loadBalancer": {"ingress": [{ "ip": ip }]}}}).to_string();
        let name = service["metadata"]["name"].as_str().unwrap_or_default();
        let patch = ["patch", "service", name, "--subresource=status", "--type=merge", "-p", &status];
        kube::ok(cluster.kubectl().args(patch))?;
    }
    Ok(())
}

/// Tests Services of each IP family, on nodes whose pods have either family first.
pub(super) fn both_families(world: &World) -> Result<()> {
    ["IPv4", "IPv6"].into_iter().try_for_each(|family| {
        world.with_own_cluster(json!({"replicas": 5, "network": {"ipFamily": family}}), |cluster| {
            let pods = cluster.run(&["get", "pods", "-o", "jsonpath={.items[*].status.podIP}"])?;
            ensure!(pods.contains(':') && pods.contains('.'), "the pods have one family first: {pods}");
            let monitors = cluster.target()?.monitors;
            ensure!(
                monitors.iter().all(|addr| addr.is_ipv6() == (family == "IPv6")),
                "{family}: {monitors:?}"
            );
            world.finish_short(world.load(cluster)?)
        })
    })
}

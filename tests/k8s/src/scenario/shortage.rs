//! Too few volumes, too little quota, too little memory.

use std::fs;
use std::io::Read;

use anyhow::{Context, Result, ensure};
use mon_client::Client;
use moncluster_wait as wait;
use serde_json::json;

use super::neighbours::put;
use super::node::{disk_of, wait_replaced, wipe};
use crate::cluster::{Cluster, Member, condition};
use crate::lab;
use crate::world::{TIMEOUT, World};

/// Returns the nodes without a member.
pub(super) fn spare_nodes(world: &World, cluster: &Cluster) -> Result<Vec<String>> {
    let (members, nodes) = (cluster.members()?, world.lab()?.nodes().context("the lab is down")?);
    Ok((1..=nodes)
        .map(lab::node_name)
        .filter(|node| members.iter().all(|member| member.node != *node))
        .collect())
}

/// Runs `run` while the only available PV is on `node`.
fn with_one_volume(
    world: &World,
    cluster: &Cluster,
    node: &str,
    run: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let free = cluster.run(&[
        "get",
        "pv",
        "-o",
        r#"jsonpath={.items[?(@.status.phase=="Available")].metadata.name}"#,
    ])?;
    let mut free: Vec<_> = free.split_whitespace().collect();
    free.remove(free.iter().position(|name| name.starts_with(node)).context("no free volume")?);
    cluster.run(&[&["delete", "pv"], free.as_slice()].concat())?;
    run().and(world.lab()?.restore_disks())
}

/// Two stores are damaged in turn, with one spare PV. The first member's PV is released and reused for the second.
pub(super) fn one_spare_volume(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3}), |cluster| {
        let load = world.load(cluster)?;
        with_one_volume(world, cluster, &spare_nodes(world, cluster)?[0], || {
            for victim in &cluster.members()?[..2] {
                damage(world, cluster, victim)?;
                wait_replaced(cluster, victim, TIMEOUT)?;
                cluster.run(&["wait", "--for=delete", "pvc", &victim.pvc, "--timeout=120s"])?;
                wait::until("its volume to be free", TIMEOUT, || {
                    world.lab()?.recycle_disks()?;
                    Ok(cluster.run(&["get", "pv"])?.contains("Available").then_some(()))
                })?;
            }
            Ok(())
        })?;
        world.finish(load)
    })
}

/// Overwrites the SST files of a member's store, and kills its container.
fn damage(world: &World, cluster: &Cluster, victim: &Member) -> Result<()> {
    let mut find = std::process::Command::new("find");
    let tables = crate::kube::ok(find.arg(disk_of(world, cluster, victim)?).args(["-name", "*.sst"]))?;
    ensure!(!tables.is_empty(), "the store has no SST file");
    tables.lines().try_for_each(|table| fs::write(table, "no table"))?;
    world.kill_container(&cluster.pod(&victim.pod)?.context("the member has no pod")?)
}

/// The only available PV is on a node that already has a member. The status reports the lack of a volume.
pub(super) fn volumes_on_one_node(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 1}), |cluster| {
        with_one_volume(world, cluster, &cluster.member("a")?.node, || {
            cluster.scale(3)?;
            let message = cluster.wait_status("the lack of a volume to be reported", TIMEOUT, |status| {
                let mut messages =
                    status["conditions"].as_array()?.iter().filter_map(|it| it["message"].as_str());
                messages.find(|text| text.contains("volume")).map(str::to_owned)
            })?;
            println!("    {message}");
            Ok(())
        })?;
        cluster.wait_idle(3, TIMEOUT)
    })
}

/// A quota blocks the third pod, and the status reports that. Pods request resources, so that they are not evicted
/// first.
pub(super) fn quota(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 1}), |cluster| {
        let pod = cluster.pod(&cluster.member("a")?.pod)?.unwrap_or_default();
        ensure!(pod["status"]["qosClass"] == "Burstable", "the pod is {}", pod["status"]["qosClass"]);
        put(cluster, "ResourceQuota", "two", json!({"spec": {"hard": {"pods": "2"}}}))?;
        cluster.scale(3)?;
        let reported = cluster.wait_status("the quota to be reported", TIMEOUT, |status| {
            condition(status, "ObjectsApplied")["message"].as_str()?.contains("exceeded quota").then_some(())
        });
        cluster.run(&["delete", "resourcequota", "two"])?;
        reported.and_then(|()| cluster.wait_idle(3, TIMEOUT))
    })
}

/// A new member syncs a store that is larger than its memory limit, and no monitor is OOM-killed.
pub(super) fn memory(world: &World) -> Result<()> {
    const KEYS: usize = 5_000;
    let memory = json!({"memory": "256Mi"});
    world.with_own_cluster(
        json!({"replicas": 3, "resources": {"requests": memory, "limits": memory}}),
        |cluster| {
            tokio::runtime::Runtime::new()?.block_on(async {
                let (client, mut random) =
                    (Client::open(cluster.target()?).await?, fs::File::open("/dev/urandom")?);
                for key in 0..KEYS {
                    let mut value = vec![0; 60_000];
                    random.read_exact(&mut value)?;
                    let set = json!({"prefix": "config-key set", "key": format!("large/{key}")});
                    let reply = client.command(set.to_string(), value.into()).await?;
                    ensure!(reply.code == 0, "{}", reply.message);
                }
                Ok(())
            })?;
            let victim = cluster.peon()?;
            wipe(world, cluster, &victim)?;
            wait_replaced(cluster, &victim, TIMEOUT)?;
            cluster.members()?.iter().try_for_each(|member| {
                let container =
                    cluster.pod(&member.pod)?.unwrap_or_default()["status"]["containerStatuses"][0].take();
                ensure!(
                    container["restartCount"] == 0,
                    "mon.{} has exited: {}",
                    member.name,
                    container["lastState"]
                );
                Ok(())
            })
        },
    )
}

//! Two of three nodes die. There is no quorum, and only the administrator may decide how to recover.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::install::ceph_cli;
use crate::cluster::{Cluster, Member, condition};
use crate::kube;
use crate::lab;
use crate::world::{MON_NAMESPACE, TIMEOUT, World};

/// The operator changes nothing, the status names the problem and the recovery candidates, and the return of one
/// node restores the quorum.
pub(super) fn two_of_three(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let mut load = world.load(&cluster)?;
    let members = cluster.members()?;
    let victims = two_away_from_the_operator(world, &members)?;
    let epoch = cluster.status()?["quorum"]["monmapEpoch"].clone();
    let claims = cluster.kubectl().args(["get", "pvc", "-o", "name"]).output()?.stdout;
    for victim in &victims {
        world.lab()?.kill_node(lab::node_number(&victim.node)?)?;
    }
    // As far as the operator can see, two unreachable nodes may have a quorum among themselves. A node whose Node
    // object is deleted is known to be down.
    kube::ok(world.kube.kubectl().args(["delete", "node", &victims[1].node]))?;
    let status = cluster.wait_status("the loss to be reported", TIMEOUT + TIMEOUT, |status| {
        let available = condition(status, "Available");
        (status["quorum"]["state"] == "Lost" && available["reason"] == "QuorumLost").then(|| status.clone())
    })?;
    let message = condition(&status, "Available")["message"].as_str().unwrap_or_default().to_owned();
    println!("    {message}");
    let left = members.iter().find(|member| victims.iter().all(|victim| victim.name != member.name));
    let left = left.context("no member is left")?;
    let candidates = status["recovery"]["candidates"].as_array().cloned().unwrap_or_default();
    let survivor = candidates.iter().find(|candidate| candidate["name"] == left.name.as_str());
    let survivor =
        survivor.with_context(|| format!("mon.{} is no candidate: {}", left.name, status["recovery"]))?;
    ensure!(survivor["reachable"] == true, "the survivor is reported as unreachable: {survivor}");
    ensure!(
        survivor["lastCommitted"].as_u64() > Some(0),
        "the survivor's last committed version is not reported: {survivor}"
    );
    // For a while, the operator must do nothing.
    let start = Instant::now();
    wait::until("some time without a change", TIMEOUT, || {
        let now = cluster.status()?;
        ensure!(
            now["operation"].is_null(),
            "an operation was started without a quorum: {}",
            now["operation"]
        );
        Ok((start.elapsed() > Duration::from_secs(20)).then_some(()))
    })?;
    let now = cluster.kubectl().args(["get", "pvc", "-o", "name"]).output()?.stdout;
    ensure!(now == claims, "volumes were created or deleted without a quorum");
    ensure!(cluster.status()?["quorum"]["monmapEpoch"] == epoch, "the monmap changed without a quorum");

    world.lab()?.restart_node(lab::node_number(&victims[0].node)?)?;
    let mark = load.now();
    let took = load.wait_for_write(mark, TIMEOUT).map_err(|error| cluster.with_diagnostics(&error))?;
    println!("    node back -> writes: {:.1} s", took.as_secs_f64());
    world.restore_nodes()?;
    cluster.wait_full(3, TIMEOUT + TIMEOUT)?;
    world.finish(load)
}

/// The nodes never return, and the administrator confirms that with one `kubectl apply`. The third member continues
/// with its data, and the cluster soon has three again.
pub(super) fn two_for_good(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let has_ceph_cli = world.ceph_root.join("usr/bin/ceph").exists();
    if has_ceph_cli {
        ceph_cli(world, &cluster, &["config-key", "set", "survives", "yes"])?;
    }
    let load = world.load(&cluster)?;
    world.finish_short(load)?;
    let members = cluster.members()?;
    let victims = two_away_from_the_operator(world, &members)?;
    let names: Vec<_> = victims.iter().map(|victim| victim.name.clone()).collect();
    let lost = |cluster: &Cluster, name: &str| {
        let recovery = json!({
            "apiVersion": "moncluster.io/v1alpha1", "kind": "MonRecovery", "metadata": {"name": name},
            "spec": {"cluster": cluster.name, "lost": names},
        });
        kube::run_with_input(cluster.kubectl().args(["apply", "-f", "-"]), recovery.to_string().as_bytes())
    };
    kube::ok(cluster.kubectl().args(["delete", "monrecoveries", "--all"]))?;
    // With a quorum there is nothing to confirm.
    lost(&cluster, "too-early")?;
    wait_phase(world, &cluster, "too-early", "Failed")?;
    for victim in &victims {
        world.lab()?.kill_node(lab::node_number(&victim.node)?)?;
    }
    cluster.wait_status("the loss of the quorum to be reported", TIMEOUT, |status| {
        (status["quorum"]["state"] == "Unknown" || status["quorum"]["state"] == "Lost").then_some(())
    })?;
    let start = Instant::now();
    lost(&cluster, "for-good")?;
    wait_phase(world, &cluster, "for-good", "Succeeded")?;
    world.timings.time("a majority given up -> quorum", start.elapsed(), Duration::from_secs(60));
    cluster.wait_full(3, TIMEOUT * 2)?;
    world.timings.time("a majority given up -> three again", start.elapsed(), Duration::from_secs(120));
    let after: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    let left = members.iter().find(|member| !names.contains(&member.name)).context("no member is left")?;
    ensure!(
        after.contains(&left.name) && !after.iter().any(|name| names.contains(name)),
        "members {after:?}"
    );
    if has_ceph_cli {
        ensure!(ceph_cli(world, &cluster, &["config-key", "get", "survives"])?.trim() == "yes");
    }
    let load = world.load(&cluster)?;
    // The nodes return with their old data, and no lost member restarts there.
    world.restore_nodes()?;
    wait::until("the pods of the lost members to be gone", TIMEOUT, || {
        let gone = |victim: &Member| Ok::<_, anyhow::Error>(cluster.pod(&victim.pod)?.is_none());
        Ok((gone(&victims[0])? && gone(&victims[1])?).then_some(()))
    })?;
    cluster.wait_full(3, TIMEOUT)?;
    world.finish(load)
}

/// A retained cluster is recreated where its members cannot get their old addresses, here because other Services
/// have them. Once the administrator confirms, the members continue at new addresses, with their data.
pub(super) fn the_addresses(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "moved");
    world.delete_cluster(&cluster)?;
    cluster.apply(json!({"replicas": 3}))?;
    cluster.wait_idle(3, TIMEOUT)?;
    ceph_cli(world, &cluster, &["config-key", "set", "kept", "yes"])?;
    let names: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    kube::ok(cluster.kubectl().args(["delete", "moncluster", &cluster.name, "--timeout=120s"]))?;
    for name in &names {
        let service = format!("{}-mon-{name}", cluster.name);
        let ip = kube::ok(cluster.kubectl().args([
            "get",
            "service",
            &service,
            "-o",
            "jsonpath={.spec.clusterIP}",
        ]))?;
        kube::ok(cluster.kubectl().args(["delete", "service", &service]))?;
        let taken = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": format!("taken-{name}")},
            "spec": {"clusterIP": ip, "ports": [{"port": 80}]},
        });
        kube::run_with_input(cluster.kubectl().args(["create", "-f", "-"]), taken.to_string().as_bytes())?;
    }
    cluster.apply(json!({"replicas": 3}))?;
    cluster.wait_status("the lost addresses to be reported", TIMEOUT, |status| {
        status["recovery"]["advice"].as_str()?.contains("--new-addresses").then_some(())
    })?;
    // kubectl takes no flags before a plugin's name.
    let recover =
        ["moncluster", "recover", "-n", MON_NAMESPACE, "-c", &cluster.name, "--new-addresses", "--wait"];
    println!("    {}", kube::ok(world.kube.kubectl().args(recover))?.trim().replace('\n', "\n    "));
    cluster.wait_full(3, TIMEOUT)?;
    let after: Vec<_> = cluster.members()?.into_iter().map(|member| member.name).collect();
    ensure!(names == after, "other members: {names:?} -> {after:?}");
    ensure!(ceph_cli(world, &cluster, &["config-key", "get", "kept"])?.trim() == "yes", "the data is lost");
    for name in &names {
        kube::ok(cluster.kubectl().args(["delete", "service", &format!("taken-{name}")]))?;
    }
    world.delete_cluster(&cluster)
}

/// Waits until a MonRecovery reaches `phase`. Fails if it ends in the other final phase.
fn wait_phase(world: &World, cluster: &Cluster, name: &str, phase: &str) -> Result<()> {
    let path = format!("/apis/moncluster.io/v1alpha1/namespaces/{}/monrecoveries/{name}", cluster.namespace);
    let mut printed = Value::Null;
    wait::until(&format!("the MonRecovery to be {phase}"), TIMEOUT, || {
        let status = world.kube.get(&path)?["status"].clone();
        if status != printed {
            println!("    {name}: {} {}", status["phase"], status["message"]);
            printed = status.clone();
        }
        let ended = ["Succeeded", "Failed"].iter().any(|end| status["phase"] == *end);
        ensure!(!ended || status["phase"] == phase, "the MonRecovery ended in another phase: {status}");
        Ok(ended.then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))
}

/// Returns two members that are not on the active operator's node. The operator must survive to report the loss.
fn two_away_from_the_operator(world: &World, members: &[Member]) -> Result<Vec<Member>> {
    let operator = lab::node_name(world.operator_node()?);
    let victims: Vec<_> = members.iter().filter(|member| member.node != operator).take(2).cloned().collect();
    ensure!(victims.len() == 2, "fewer than two members are away from the operator");
    Ok(victims)
}

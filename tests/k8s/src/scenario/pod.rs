//! Pod and container failures on healthy nodes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::Value;

use crate::cluster::{Cluster, Member};
use crate::world::{TIMEOUT, World};

/// Diagnostics are printed if a pod takes longer than this to return.
const SLOW: Duration = Duration::from_secs(10);

/// A peon's pod is deleted; the same member comes back.
pub(super) fn peon_deleted(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let peon = cluster.peon()?;
    let (mark, start) = (load.now(), Instant::now());
    delete_and_wait(&cluster, &peon)?;
    world.timings.time("peon pod deleted -> Full", start.elapsed(), Duration::from_secs(10));
    world.timings.time("peon pod deleted: longest write gap", load.longest_gap(mark), Duration::from_secs(1));
    check_not_replaced(&cluster, &peon)?;
    world.finish(load)
}

/// The leader's pod is deleted. The leader steps down, and the member comes back.
pub(super) fn leader_deleted(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let leader = cluster.leading_member()?;
    let (mark, start) = (load.now(), Instant::now());
    delete_and_wait(&cluster, &leader)?;
    world.timings.time("leader pod deleted -> Full", start.elapsed(), Duration::from_secs(15));
    world.timings.time(
        "leader pod deleted: longest write gap",
        load.longest_gap(mark),
        Duration::from_secs(1),
    );
    check_not_replaced(&cluster, &leader)?;
    world.finish(load)
}

/// The leader's container gets SIGKILL. Another member leads within a second, and the kubelet restarts the
/// container.
pub(super) fn container_killed(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let leader = cluster.leading_member()?;
    let mark = load.now();
    kill_and_wait(world, &cluster, &leader)?;
    world.timings.time(
        "leader container killed -> writes again",
        load.longest_gap(mark),
        Duration::from_secs(1),
    );
    check_not_replaced(&cluster, &leader)?;
    world.finish(load)
}

/// Deletes a member's pod and waits until its replacement pod is in quorum.
pub(super) fn delete_and_wait(cluster: &Cluster, member: &Member) -> Result<()> {
    let start = Instant::now();
    let uid = |pod: Option<Value>| pod.map(|pod| pod["metadata"]["uid"].clone());
    let before = uid(cluster.pod(&member.pod)?);
    cluster.delete_pod(&member.pod)?;
    wait::until("the new pod to be ready", TIMEOUT, || {
        let Some(pod) = cluster.pod(&member.pod)? else { return Ok(None) };
        let conditions = pod["status"]["conditions"].as_array();
        let ready = conditions.into_iter().flatten().any(|c| c["type"] == "Ready" && c["status"] == "True");
        Ok((ready && uid(Some(pod)) != before).then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    let ready = start.elapsed().as_secs_f64();
    cluster.wait_full(3, TIMEOUT)?;
    if start.elapsed() > SLOW {
        println!("    its pod was ready after {ready:.1} s; {}", cluster.diagnostics());
    }
    Ok(())
}

/// Kills the leader's container and waits until it is in quorum again.
pub(super) fn kill_and_wait(world: &World, cluster: &Cluster, leader: &Member) -> Result<()> {
    let pod = cluster.pod(&leader.pod)?.context("the leader has no pod")?;
    let epoch = |status: &Value| status["quorum"]["electionEpoch"].as_u64();
    let before = epoch(&cluster.status()?);
    let restarts = |pod: &Value| pod["status"]["containerStatuses"][0]["restartCount"].as_u64();
    world.kill_container(&pod)?;
    // An interim leader may lead too briefly to appear in the status, so check the election epoch instead.
    wait::until("the container to run again", TIMEOUT, || {
        let now = cluster.pod(&leader.pod)?.unwrap_or_default();
        Ok((restarts(&now) > restarts(&pod)).then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    cluster.wait_status("another election", TIMEOUT, |status| (epoch(status) > before).then_some(()))?;
    cluster.wait_full(3, TIMEOUT).map(drop)
}

/// Checks that the member was not replaced.
pub(super) fn check_not_replaced(cluster: &Cluster, member: &Member) -> Result<()> {
    let after = cluster.member(&member.name)?;
    ensure!(after.pvc == member.pvc, "mon.{} has another volume now", member.name);
    let status = cluster.status()?;
    let first = &status["history"][0]["type"];
    ensure!(first != "Replace", "a pod's death led to a replacement: {}", status["history"]);
    Ok(())
}

//! Scaling up and down.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::cluster::Cluster;
use crate::world::{MON_NAMESPACE, TIMEOUT, World};

/// Scales 3 -> 5 -> 3, with at least one member more than a majority in quorum at all times.
pub(super) fn three_five_three(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let mark = load.now();
    cluster.scale(5)?;
    world.timings.time("scale 3 -> 5", never_at_risk(&cluster, 5)?, Duration::from_secs(60));
    cluster.scale(3)?;
    world.timings.time("scale 5 -> 3", never_at_risk(&cluster, 3)?, Duration::from_secs(30));
    world.timings.time(
        "scale 3 -> 5 -> 3: longest write gap",
        load.longest_gap(mark),
        Duration::from_secs(1),
    );
    world.finish(load)
}

/// Scales 1 -> 3 -> 5 -> 3.
pub(super) fn from_one(world: &World) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "grown");
    world.delete_cluster(&cluster)?;
    cluster.apply(json!({"replicas": 1, "deletionPolicy": "Delete"}))?;
    let result = grow_and_delete(world, &cluster);
    // Later scenarios count the namespace's Services and free volumes.
    world.delete_cluster(&cluster)?;
    result
}

fn grow_and_delete(world: &World, cluster: &Cluster) -> Result<()> {
    cluster.wait_full(1, TIMEOUT)?;
    let load = world.load(cluster)?;
    for size in [3, 5, 3] {
        cluster.scale(size)?;
        cluster.wait_full(size, TIMEOUT)?;
    }
    let refused = cluster.scale(1).err().context("scaling down to one was accepted without allowSingle")?;
    ensure!(format!("{refused:#}").contains("allowSingle"), "{refused:#}");
    world.finish(load)?;
    cluster.run(&["delete", "moncluster", "grown", "--timeout=90s"]).map(drop)
}

/// Scales 5 -> 3 -> 5 with retained PVCs. The new members get new names, and none of the old stores.
pub(super) fn beside_kept_claims(world: &World) -> Result<()> {
    let spec = json!({"replicas": 5, "storage": {"retention": {"whenScaledDown": "Retain"}}});
    world.with_own_cluster(spec, |cluster| {
        let load = world.load(cluster)?;
        for size in [3, 5] {
            cluster.scale(size)?;
            cluster.wait_full(size, TIMEOUT)?;
        }
        let (names, claims) = (cluster.names()?, cluster.run(&["get", "pvc", "-o", "name"])?);
        ensure!(names[3..] == ["f", "g"] && claims.lines().count() == 7, "{names:?} on {claims}");
        world.finish(load)
    })
}

/// Waits for the new size. Fails if at any time the quorum could not tolerate a failure.
fn never_at_risk(cluster: &Cluster, size: usize) -> Result<Duration> {
    let start = std::time::Instant::now();
    moncluster_wait::until(&format!("{size} members"), TIMEOUT, || {
        let status = cluster.status()?;
        let state = status["quorum"]["state"].as_str().unwrap_or_default();
        ensure!(
            !["AtRisk", "Lost"].contains(&state),
            "the quorum was {state} on the way: {}",
            status["quorum"]
        );
        Ok(cluster.is_full(size)?.then_some(()))
    })
    .map_err(|error| cluster.with_diagnostics(&error))?;
    Ok(start.elapsed())
}

//! The operator's resource usage, and behaviour without an operator.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;

use crate::world::{TIMEOUT, World};

/// Measures the memory and CPU time of the idle active operator, and checks that it starts no child processes.
pub(super) fn footprint(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let pods = world.operators()?;
    let process = world.container_process(pods.first().context("no operator runs")?)?.as_raw_nonzero();
    let ticks = || -> Result<u64> {
        let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
        let fields: Vec<u64> = stat
            .rsplit_once(") ")
            .map_or("", |(_, rest)| rest)
            .split(' ')
            .skip(11)
            .take(2)
            .filter_map(|f| f.parse().ok())
            .collect();
        Ok(fields.iter().sum())
    };
    let (before, start) = (ticks()?, Instant::now());
    wait::until("30 idle seconds", TIMEOUT, || Ok((start.elapsed().as_secs() >= 30).then_some(())))?;
    // A tick is a hundredth of a second on all known Linux systems.
    let share = (ticks()? - before) as f64 / start.elapsed().as_secs_f64();
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.trim().strip_suffix(" kB"));
    let resident: f64 = resident.context("no VmRSS")?.trim().parse()?;
    world.timings.number("operator: resident memory", resident / 1024.0, 40.0, "MB");
    world.timings.number("operator: share of a core when idle", share, 1.0, "%");
    let children = fs::read_to_string(format!("/proc/{process}/task/{process}/children")).unwrap_or_default();
    ensure!(children.trim().is_empty(), "the operator runs other programs: {children}");
    cluster.wait_full(3, TIMEOUT).map(drop)
}

/// A pod that is deleted while no operator runs still comes back.
pub(super) fn down_for_a_healing(world: &World) -> Result<()> {
    let cluster = world.baseline()?;
    let load = world.load(&cluster)?;
    let peon = cluster.peon()?;
    let before = cluster.pod(&peon.pod)?.context("the peon has no pod")?["metadata"]["uid"].clone();
    world.without_operator(|| {
        let (mark, start) = (load.now(), Instant::now());
        cluster.delete_pod(&peon.pod)?;
        wait::until("the pod to be in quorum again", TIMEOUT, || {
            let Some(pod) = cluster.pod(&peon.pod)? else { return Ok(None) };
            let conditions = pod["status"]["conditions"].as_array();
            let ready =
                conditions.into_iter().flatten().any(|c| c["type"] == "Ready" && c["status"] == "True");
            Ok((ready && pod["metadata"]["uid"] != before).then_some(()))
        })?;
        world.timings.time(
            "peon pod deleted, no operator -> in quorum",
            start.elapsed(),
            Duration::from_secs(10),
        );
        ensure!(load.longest_gap(mark) < Duration::from_secs(5), "writes stopped");
        Ok(())
    })?;
    cluster.wait_full(3, TIMEOUT)?;
    world.finish(load)
}

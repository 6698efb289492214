//! The price of short read leases: saturated BlueStore OSDs, in clusters that run at the same time.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mon_interop::process::Process;
use moncluster_wait as wait;
use serde_json::json;

use crate::admin::items;
use crate::cluster::{Cluster, Kind, Plan, new_process};
use crate::daemons::{ERASURE, REPLICATED};

/// The values of `mon_host_failure_timeout`.
const TIMEOUTS: [u8; 3] = [0, 5, 2];
/// With two pools of three shards, each of the four OSDs has about 100 PGs.
const PGS: u32 = 64;
/// `mgr_stats_period` of the thrash.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);

struct Lane {
    cluster: Cluster,
    load: Process,
    /// The number of samples, and of those with a laggy PG.
    samples: (u32, u32),
}

pub(in crate::thrash) fn run(plan: Plan<'_>, duration: Duration) -> Result<()> {
    let mut lanes = TIMEOUTS.iter().map(|timeout| create(plan, *timeout)).collect::<Result<Vec<_>>>()?;
    for Lane { cluster, load, .. } in &mut lanes {
        let saturate = cluster.python(&["saturate", &duration.as_secs().to_string(), REPLICATED, ERASURE])?;
        cluster.network.namespace(cluster.client_slot()).start(load, saturate)?;
    }
    while lanes.iter().any(|lane| lane.load.pid().is_some()) {
        wait::hold(SAMPLE_INTERVAL);
        for Lane { cluster, load, samples } in &mut lanes {
            cluster.check_processes(&[])?;
            ensure!(
                load.exit_status()?.is_none_or(|it| it.success()),
                "a client has failed: see log/load.out"
            );
            let states = cluster.admin.json("status")?["pgmap"]["pgs_by_state"].to_string();
            *samples = (samples.0 + 1, samples.1 + u32::from(states.contains("laggy")));
        }
    }
    let mut all_verdicts = 0;
    for (timeout, Lane { cluster, samples: (samples, laggy), .. }) in TIMEOUTS.iter().zip(&lanes) {
        let (verdicts, map) = (cluster.verdicts()?, cluster.admin.json("osd dump")?);
        let failed = items(&map["osds"]).filter(|osd| osd["down_at"] != 0).count();
        println!(
            "    mon_host_failure_timeout = {timeout}: {verdicts} verdicts, {failed} OSDs marked down, a laggy PG in {laggy} of \
             {samples} samples"
        );
        let output = fs::read_to_string(cluster.folder.join("log/load.out"))?;
        let figures: BTreeMap<String, [f64; 2]> =
            serde_json::from_str(output.lines().last().context("no figures")?)?;
        figures.iter().for_each(|(name, [rate, p99])| {
            println!("        {name:<18} {rate:>6.1} per s, p99 {p99:>6.0} ms")
        });
        all_verdicts += verdicts;
    }
    ensure!(all_verdicts == 0, "a host was failed under load");
    Ok(())
}

fn create(plan: Plan<'_>, timeout: u8) -> Result<Lane> {
    let folder = plan.folder.join(timeout.to_string());
    let settings = format!("mon_host_failure_timeout = {timeout}");
    let mut cluster =
        Cluster::create(Plan { folder: &folder, ..plan }, 4 + timeout, Kind::Moncluster, &settings)?;
    cluster.add_active_daemons([0, 1, 2, cluster.osd_slot(0)])?;
    for pool in [REPLICATED, ERASURE] {
        cluster
            .admin
            .run(&json!({"prefix": "osd pool set", "pool": pool, "var": "pg_num", "val": PGS.to_string()}))?;
    }
    cluster.wait_for("the PGs to split", |cluster| {
        let map = cluster.admin.json("osd dump")?;
        ensure!(
            items(&map["pools"]).filter(|pool| pool["pg_placement_num"] == PGS).count() == 2,
            "{}",
            map["pools"]
        );
        Ok(())
    })?;
    cluster.wait_until_clean()?;
    Ok(Lane { load: new_process(&cluster.folder, "load".into()), cluster, samples: (0, 0) })
}

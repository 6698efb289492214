//! Live mode: each cluster has Ceph's OSDs, a manager and an MDS.

use anyhow::{Context, Result};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::side::Side;
use super::step::Step;
use crate::daemons::{self, DAEMON_TIMEOUT};

pub(super) const OSDS: usize = 3;

/// The MDSMap flag that `fs fail` sets.
const NOT_JOINABLE: u64 = 1;

/// Returns the live settings: daemons report often, and the manager changes nothing by itself but `pg_num` and
/// `pgp_num`.
pub(super) fn settings(release: u8) -> Result<String> {
    let own = "osd pool default size = 2\nosd heartbeat interval = 1\nosd mon report interval = 1\n\
        osd beacon report interval = 5\nosd fast shutdown = false\nosd op queue = wpq\nosd crush initial weight = 1\n\
        osd heartbeat grace = 60\nmgr stats period = 1\nmgr tick period = 1\nmon tick interval = 1\nmds tick interval = 1\n\
        mgr initial modules = iostat\nmon warn on pool no app = false\nmds standby count wanted = 0\n\
        enable availability tracking = true\n\
        mds beacon grace = 3600\nmon osd report timeout = 3600\nmon session timeout = 3600\n";
    // On either monitor, a starting MDS of 16 may take a dentry for corrupt because it has not loaded the snapshot table
    // yet (Ceph's issue 64058).
    let workaround = if release == 16 { "mds go bad corrupt dentry = false\n" } else { "" };
    // A service daemon may register again while it shuts down (`MgrClient::ms_handle_reset`), and then stays for this grace.
    let graces = format!("mgr service beacon grace = 20\nmon mgr beacon grace = {}\n", mgr_beacon_grace_s()?);
    Ok(format!("{}{own}{graces}{workaround}", daemons::SETTINGS))
}

/// Returns an hour, so that a frozen manager stays active, or less on a machine that has just booted. ceph-mon subtracts
/// the grace from its unsigned monotonic clock (`MgrMonitor::tick`), and drops every manager if that wraps around.
fn mgr_beacon_grace_s() -> Result<u64> {
    let text = std::fs::read_to_string("/proc/uptime")?;
    let uptime: u64 = text.split('.').next().unwrap_or_default().parse().context("invalid /proc/uptime")?;
    Ok(uptime.min(3600))
}

/// Starts the daemons of both clusters, and creates the pool `p0` and a file system.
pub(super) fn deploy(mut sides: [&mut Side; 2], release: u8) -> Result<()> {
    for side in &mut sides {
        for (name, value) in
            [("mgr/balancer/active", "false"), ("mgr/devicehealth/enable_monitoring", "false")]
        {
            side.command(
                json!({"prefix": "config set", "who": "mgr", "name": name, "value": value, "force": true}),
            )?;
        }
        for pool in ["p0", "meta", "data"] {
            side.command(json!({"prefix": "osd pool create", "pool": pool}))?;
        }
        side.command(json!({"prefix": "fs new", "fs_name": "f0", "metadata": "meta", "data": "data"}))?;
        if release == 16 {
            // The manager would create this only if an OSD map reaches it before it has read its options.
            let pool = "device_health_metrics";
            side.command(json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1}))?;
            side.command(
                json!({"prefix": "osd pool application enable", "pool": pool, "app": "mgr_devicehealth"}),
            )?;
        }
        side.daemons.new_manager(&side.cluster, "x")?;
        // One at a time, so that both CRUSH maps list them in the same order.
        for id in 0..OSDS {
            side.daemons.new_osd(&side.cluster, id)?;
            wait::until("an OSD to boot", DAEMON_TIMEOUT, || {
                Ok(daemons::up(id as u64 + 1)(&status(side)?).then_some(()))
            })?;
        }
        side.daemons.new_mds(&side.cluster, "m")?;
    }
    // The manager creates a pool of its own once there are enough OSDs.
    for side in sides {
        wait::until("the manager's pool", DAEMON_TIMEOUT, || {
            Ok((status(side)?["pgmap"]["num_pools"] == 4).then_some(()))
        })?;
    }
    Ok(())
}

fn status(side: &mut Side) -> Result<Value> {
    Ok(serde_json::from_str(&side.command(json!({"prefix": "status", "format": "json"}))?)?)
}

/// Returns what a cluster is still busy with, as of its last observation, or `None` if it is idle.
pub(super) fn activity(side: &mut Side) -> Result<Option<String>> {
    let status = status(side)?;
    let map = side.state.of("osd dump");
    let list = |name: &str| map[name].as_array().into_iter().flatten();
    let is_changing = |osd: &&Value| {
        let (is_up, flags) = (osd["up"] == 1, format!("{} {}", map["flags_set"], osd["state"]));
        is_up != side.daemons.is_running(&format!("osd.{}", osd["osd"])) && (is_up || !flags.contains("noup"))
    };
    if let Some(osd) = list("osds").find(is_changing) {
        return Ok(Some(format!("osd.{} has up = {}", osd["osd"], osd["up"])));
    }
    let is_resizing = |pool: &&Value| {
        pool["pg_num"] != pool["pg_num_target"] || pool["pg_placement_num"] != pool["pg_placement_num_target"]
    };
    if let Some(pool) = list("pools").find(is_resizing) {
        return Ok(Some(format!("pool {} has not reached its pg_num", pool["pool_name"])));
    }
    let states = &status["pgmap"]["pgs_by_state"];
    let is_quiet = |state: &&Value| {
        let name = state["state_name"].as_str().unwrap_or_default();
        name.starts_with("active")
            && !["recover", "backfill", "snaptrim"].iter().any(|busy| name.contains(busy))
    };
    let quiet: u64 =
        states.as_array().into_iter().flatten().filter(is_quiet).filter_map(|s| s["count"].as_u64()).sum();
    if quiet != list("pools").filter_map(|pool| pool["pg_num"].as_u64()).sum::<u64>() {
        return Ok(Some(format!("PGs: {states}")));
    }
    if let Some(activity) = filesystem_activity(side.state.of("fs dump")) {
        return Ok(Some(activity));
    }
    let reply = side.run(&Step::call("unrecovered_pg", Vec::new()))?;
    serde_json::from_str(&reply.output).context(reply.message)
}

/// Returns the first file system that has an MDS in transition, or that should have one and has none.
fn filesystem_activity(fs_map: &Value) -> Option<String> {
    let mut maps = fs_map["filesystems"].as_array()?.iter().map(|fs| &fs["mdsmap"]);
    maps.find_map(|map| {
        let states: Vec<&Value> = map["info"].as_object()?.values().map(|mds| &mds["state"]).collect();
        let is_offline = map["max_mds"] == 0 || map["flags"].as_u64()? & NOT_JOINABLE != 0;
        let is_steady = states.iter().all(|state| *state == "up:active" || *state == "up:standby-replay");
        (!is_steady || (states.is_empty() && !is_offline))
            .then(|| format!("{} has MDS states {}", map["fs_name"], json!(states)))
    })
}

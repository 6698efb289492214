//! Ceph's managers and their modules against moncluster.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::{MONCLUSTER_TRIO, plan};
use crate::cluster::{Cluster, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, is_clean, wait_for};
use crate::port;
use crate::runner::{World, note};

const ALL: [&str; 3] = ["a", "b", "c"];

/// The autoscaler and the balancer change a pool, and a standby takes over from a manager that is fenced.
pub(crate) fn scale_and_balance(world: &World) -> Result<()> {
    let plan = Plan { settings: SETTINGS, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    configure(
        &cluster,
        &[
            ("target_max_misplaced_ratio", "1"),
            ("mgr/pg_autoscaler/sleep_interval", "2"),
            ("mgr/balancer/sleep_interval", "2"),
            ("mgr/balancer/upmap_max_deviation", "1"),
        ],
    )?;
    let mut daemons = Daemons::start_mgr_and_osds(&cluster)?;
    daemons.new_manager(&cluster, "y")?;
    cluster.ceph(&["osd", "pool", "create", "data", "4", "--size", "2", "--autoscale-mode", "on"])?.ok()?;
    wait_for_map(&cluster, "the autoscaler to create 32 PGs", |map| {
        map["pools"].as_array().into_iter().flatten().any(|pool| pool["pg_placement_num"] == 32)
    })?;
    // With two replicas on three OSDs, CRUSH gives a large OSD less than its share.
    for (osd, weight) in [("osd.0", "2"), ("osd.1", "1"), ("osd.2", "1")] {
        cluster.ceph(&["osd", "crush", "reweight", osd, weight])?.ok()?;
    }
    wait_for_map(&cluster, "the balancer to move PGs", |map| map["pg_upmap_items"][0].is_object())?;

    wait_for(&cluster, "a standby", |status| status["mgrmap"]["num_standbys"] == 1)?;
    let before = cluster.ceph(&["mgr", "dump"])?.json()?;
    cluster.ceph(&["mgr", "fail"])?.ok()?;
    cluster
        .ceph(&["osd", "blocklist", "ls"])?
        .prints(before["active_addr"].as_str().context("no address")?)?;
    wait_for(&cluster, "the next manager to see clean PGs", is_clean)?;
    let after = cluster.ceph(&["mgr", "dump"])?.json()?;
    ensure!(after["active_name"] != before["active_name"], "the standby did not take over");
    Ok(())
}

/// A manager receives the monitors' commands and reports, and exports them to Prometheus. It does not restart when
/// the leader dies, nor for `MANAGER_MINUTES` after that.
pub(crate) fn stay_active(world: &World) -> Result<()> {
    let minutes = std::env::var("MANAGER_MINUTES").map_or(Ok(0), |text| text.parse());
    let minutes = minutes.context("MANAGER_MINUTES is not a number")?;
    let plan = Plan { settings: SETTINGS, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let port = port::free();
    configure(
        &cluster,
        &[
            ("mgr/prometheus/server_addr", "127.0.0.1"),
            ("mgr/prometheus/server_port", &port.to_string()),
            ("mgr/prometheus/cache", "false"),
            ("mgr/prometheus/exclude_perf_counters", "false"),
        ],
    )?;
    cluster.ceph(&["mgr", "module", "enable", "prometheus", "--force"])?.ok()?;
    let mut daemons = Daemons::default();
    daemons.new_manager(&cluster, "x")?;
    daemons.new_osd(&cluster, 0)?;
    shows_quorum(port, None)?;
    serves_through_monitors(&cluster)?;
    let first = active_gid(&cluster)?;

    let leader = cluster.wait_for_quorum(&ALL)?;
    cluster.stop(&leader, Signal::KILL)?;
    shows_quorum(port, Some(&leader))?;
    cluster.start(&leader)?;
    let begun = Instant::now();
    loop {
        shows_quorum(port, None)?;
        ensure!(active_gid(&cluster)? == first, "the manager restarted after {:?}", begun.elapsed());
        if begun.elapsed() >= Duration::from_mins(minutes) {
            note(format!("the same manager for {minutes} more minutes"));
            return Ok(());
        }
        // Real time must pass here, so that tickets and rotating keys expire.
        wait::hold(Duration::from_mins(1));
    }
}

/// `rados_mon_command` reaches built-in commands and modules, and the manager knows each monitor's options.
fn serves_through_monitors(cluster: &Cluster) -> Result<()> {
    let mut commands = vec![json!({"prefix": "osd pool stats"}), json!({"prefix": "crash ls"})];
    commands.extend(ALL.map(|name| json!({"prefix": "config show", "who": format!("mon.{name}")})));
    wait::until("the manager's replies to mon_command", DAEMON_TIMEOUT, || {
        let replies = cluster.rados(&commands)?;
        let has_options = replies[2..].iter().all(|(_, _, output)| output.contains("mon_data"));
        Ok((has_options && replies.iter().all(|(code, ..)| *code == 0)).then_some(()))
    })
}

/// Sets manager options with `--force`, because module options are unknown until a manager has reported them.
fn configure(cluster: &Cluster, options: &[(&str, &str)]) -> Result<()> {
    for (name, value) in options {
        cluster.ceph(&["config", "set", "mgr", name, value, "--force"])?.ok()?;
    }
    Ok(())
}

fn wait_for_map(cluster: &Cluster, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
    wait::until(what, DAEMON_TIMEOUT, || {
        Ok(holds(&cluster.ceph(&["osd", "dump", "-f", "json"])?.json()?).then_some(()))
    })
}

/// Returns the GID of the active manager, which changes when it restarts.
fn active_gid(cluster: &Cluster) -> Result<u64> {
    let map = cluster.ceph(&["mgr", "dump"])?.json()?;
    map["active_gid"].as_u64().filter(|gid| *gid > 0).context("no manager is active")
}

fn shows_quorum(port: u16, without: Option<&str>) -> Result<()> {
    wait::until("the quorum in the manager's metrics", DAEMON_TIMEOUT, || {
        let request = ureq::get(format!("http://127.0.0.1:{port}/metrics")).config();
        let request = request.proxy(None).timeout_global(Some(DAEMON_TIMEOUT / 4)).build();
        let Ok(mut answer) = request.call() else { return Ok(None) };
        let metrics = answer.body_mut().read_to_string()?;
        let shows = |name: &str| {
            let is_in = u8::from(without != Some(name));
            let about = format!("ceph_mon_metadata{{ceph_daemon=\"mon.{name}\"");
            metrics.contains(&format!("ceph_mon_quorum_status{{ceph_daemon=\"mon.{name}\"}} {is_in}.0"))
                && metrics.lines().any(|line| line.starts_with(&about) && line.contains("ceph version"))
                && (is_in == 0
                    || metrics.contains(&format!("ceph_mon_num_sessions{{ceph_daemon=\"mon.{name}\"}}")))
        };
        Ok(ALL.into_iter().all(shows).then_some(()))
    })
}

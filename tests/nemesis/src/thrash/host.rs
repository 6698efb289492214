//! The benchmark of a host failure: the host of the leader, an OSD, the active MDS and the active manager dies without
//! a sound. The clients were connected to its monitor.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use super::clients::Clients;
use super::cluster::{Cluster, Plan, Program, RECOVERY_TIMEOUT};
use super::daemon_fault::{active_manager, active_mds};
use super::probe::{lock, longest_gap};
use crate::member::PORT;

/// ceph-mon with timeouts of about 5 s. It fails daemons that pause for as long.
const TUNED: &str = "osd_heartbeat_grace=5 osd_heartbeat_interval=1 osd_mon_report_interval=1 mon_lease=2 \
    mon_election_timeout=2 mon_tick_interval=1 mon_client_ping_interval=1 mon_client_ping_timeout=3 \
    mon_client_hunt_interval=1 mon_client_hunt_interval_max_multiple=2 mds_beacon_interval=1 mds_beacon_grace=5 \
    mds_beacon_mon_down_grace=0 mon_mgr_beacon_grace=6 mgr_tick_period=1 objecter_timeout=2 objecter_tick_interval=1";
const SETUPS: [(&str, Program, &str); 5] = [
    ("mon_host_failure_timeout = 2", Program::Moncluster, "mon_host_failure_timeout=2"),
    ("mon_host_failure_timeout = 5", Program::Moncluster, "mon_host_failure_timeout=5"),
    ("moncluster", Program::Moncluster, ""),
    ("ceph-mon, tuned", Program::CephMon, TUNED),
    ("ceph-mon", Program::CephMon, ""),
];
/// The time for all sessions to have sent a keepalive, and for all hosts to be probed.
const WARM_UP: Duration = Duration::from_secs(12);
/// Stands in for `mon_osd_down_out_interval`.
const OUT_AFTER: Duration = Duration::from_secs(45);

pub(super) fn run(plan: Plan<'_>, runs: u8) -> Result<()> {
    ensure!(!plan.stretch, "the host part has no stretch mode");
    println!("    seconds, median (longest) of {runs} runs");
    println!("    {:<30} {:>13} {:>13} {:>13} {:>13}", "", "RADOS", "CephFS", "manager", "mark-out");
    let mut numbers = 4..;
    for (name, program, settings) in SETUPS {
        let mut figures = Vec::new();
        for number in numbers.by_ref().take(runs.into()) {
            let folder = plan.folder.join(number.to_string());
            let cluster = Cluster::create(
                Plan { folder: &folder, ..plan },
                number,
                program,
                &settings.replace(' ', "\n"),
            )?;
            figures.push(measure(cluster).context(name)?);
        }
        let cells = [0, 1, 2, 3].map(|column| {
            let mut times: Vec<f32> = figures.iter().map(|run| run[column].as_secs_f32()).collect();
            times.sort_by(f32::total_cmp);
            format!("{:>13}", format!("{:.1} ({:.1})", times[times.len() / 2], times[times.len() - 1]))
        });
        println!("    {name:<30} {}", cells.join(" "));
    }
    Ok(())
}

/// Returns the stalls of RADOS and CephFS, the time until a standby manager takes over, and the stall at mark-out.
fn measure(mut cluster: Cluster) -> Result<[Duration; 4]> {
    let victim = cluster.wait_for_quorum()?;
    let survivor = (victim + 1) % cluster.monitors.len();
    cluster.add_daemons_at([0, 1, 2, cluster.osd_slot(0)], [victim, survivor])?;
    if active_manager(&cluster)? != "mgr.x" {
        cluster.admin.run(&json!({"prefix": "mgr fail", "who": "y"}))?;
    }
    if active_mds(&cluster)? != "mds.x" {
        cluster.admin.run(&json!({"prefix": "mds fail", "role_or_gid": "y"}))?;
    }
    cluster.wait_for_daemons()?;
    // The file ends with the clients' section. They learn of the other monitors from this one.
    let path = cluster.folder.join("ceph.conf");
    let conf = fs::read_to_string(&path)?;
    fs::write(&path, format!("{conf}mon host override = v2:{}:{PORT}\n", cluster.network.address(victim)))?;
    let mut clients = Clients::start(&cluster)?;
    wait_for_io(&mut clients)?;
    // The client that checks the files at the end must find a monitor that runs.
    fs::write(&path, conf)?;
    wait::hold(WARM_UP);
    ensure!(cluster.wait_for_quorum()? == victim, "the leader has changed");

    let start = Instant::now();
    cluster
        .network
        .block((0..=cluster.client_slot()).filter(|to| *to != victim).map(|to| (victim, to)).collect())?;
    cluster.monitors[victim].process.stop(Signal::KILL)?;
    for daemon in cluster.daemons.iter_mut().filter(|daemon| daemon.slot == victim) {
        daemon.process.stop(Signal::KILL)?;
    }
    let has_failed_over =
        || Ok(active_manager(&cluster).is_ok_and(|name| name == "mgr.y").then(|| start.elapsed()));
    let manager = wait::until("the manager's failover", RECOVERY_TIMEOUT, has_failed_over)?;
    wait_for_io(&mut clients)?;
    let [rados, cephfs] = [&clients.rados, &clients.cephfs].map(|times| longest_gap(&lock(times), start));

    wait::hold(OUT_AFTER);
    let start = Instant::now();
    cluster.admin.run(&json!({"prefix": "osd out", "ids": [victim.to_string()]}))?;
    // The second pass over the objects is certain to follow the new map.
    wait_for_io(&mut clients)?;
    wait_for_io(&mut clients)?;
    let mark_out = longest_gap(&lock(&clients.rados), start);
    clients.finish()?;
    // Only one cluster's OSDs take disk space at a time.
    for daemon in std::mem::take(&mut cluster.daemons) {
        let data = cluster.folder.join(&daemon.process.name);
        drop(daemon);
        fs::remove_dir_all(data)?;
    }
    Ok([rados, cephfs, manager, mark_out])
}

fn wait_for_io(clients: &mut Clients) -> Result<()> {
    let start = Instant::now();
    wait::until("RADOS and CephFS writes", RECOVERY_TIMEOUT, || {
        Ok(clients.have_written_since(start)?.then_some(()))
    })
}

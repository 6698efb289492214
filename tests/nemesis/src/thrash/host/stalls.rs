//! The benchmark of a host failure: the host of the leader, an OSD, the active MDS and the active manager dies without
//! a sound. The clients were connected to its monitor, and another one fills the surviving OSDs' client throttles.

use std::fs;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use super::kernel::Kernel;
use super::{LEASES_SHORT_AFTER, wait_for_io};
use crate::cluster::{Cluster, Kind, Plan, RECOVERY_TIMEOUT};
use crate::daemons::REPLICATED;
use crate::member::PORT;
use crate::thrash::clients::Clients;
use crate::thrash::daemon_fault::active_manager;
use crate::thrash::probe::{lock, longest_gap};
use crate::thrash::recorder::Recorder;

/// ceph-mon with timeouts of about 5 s. It fails daemons that pause for as long.
pub(super) const TUNED: &str = "osd_heartbeat_grace=5 osd_heartbeat_interval=1 osd_mon_report_interval=1 mon_lease=2 \
    mon_election_timeout=2 mon_tick_interval=1 mon_client_ping_interval=1 mon_client_ping_timeout=3 \
    mon_client_hunt_interval=1 mon_client_hunt_interval_max_multiple=2 mds_beacon_interval=1 mds_beacon_grace=5 \
    mds_beacon_mon_down_grace=0 mon_mgr_beacon_grace=6 mgr_tick_period=1 objecter_timeout=2 objecter_tick_interval=1";
const SETUPS: [(&str, Kind, &str); 5] = [
    ("mon_host_failure_timeout = 2", Kind::Moncluster, "mon_host_failure_timeout=2"),
    ("mon_host_failure_timeout = 5", Kind::Moncluster, "mon_host_failure_timeout=5"),
    ("moncluster", Kind::Moncluster, ""),
    ("ceph-mon, tuned", Kind::CephMon, TUNED),
    ("ceph-mon", Kind::CephMon, ""),
];
/// The timeouts of the first setups, in seconds.
const TIMEOUTS: [f32; 2] = [2.0, 5.0];
/// The index of moncluster without a timeout.
const DEFAULT_SETUP: usize = TIMEOUTS.len();
/// How many seconds longer than the timeout RADOS may stall.
const RADOS_MARGIN: f32 = 2.0;
const COLUMNS: [&str; 6] = ["RADOS", "CephFS", "manager", "kernel RBD", "kernel CephFS", "mark-out"];
/// The time for all sessions to have sent a keepalive, and for all hosts to be probed.
pub(super) const WARM_UP: Duration = Duration::from_secs(12);
/// No other cluster is created, or loses a host, for this long after a host has died.
const UNDISTURBED: Duration = Duration::from_secs(8);
/// Stands in for `mon_osd_down_out_interval`.
const OUT_AFTER: Duration = Duration::from_secs(45);

type Figures = [Duration; COLUMNS.len()];

/// The configurations run side by side, because their clusters mostly wait. They take turns at what needs the CPUs.
pub(in crate::thrash) fn run(plan: Plan<'_>, runs: u8) -> Result<()> {
    let cpus = &Mutex::new(());
    let results = std::thread::scope(|scope| {
        let threads = SETUPS.into_iter().zip(0..).map(|((name, program, settings), index)| {
            let run = move |number: u8| {
                let folder = plan.folder.join(number.to_string());
                let figures = measure(
                    Plan { folder: &folder, ..plan },
                    number,
                    program,
                    &settings.replace(' ', "\n"),
                    cpus,
                );
                figures
                    .with_context(|| format!("{name}, cluster {number}"))
                    .inspect(|it| println!("    {name}: {it:.1?}"))
            };
            scope.spawn(move || (0..runs).map(|nth| run(4 + index * runs + nth)).collect::<Result<Vec<_>>>())
        });
        let threads: Vec<_> = threads.collect();
        threads
            .into_iter()
            .map(|it| it.join().map_err(|_| anyhow!("a run has panicked"))?)
            .collect::<Result<Vec<_>>>()
    })?;
    println!("    seconds, median (longest) of {runs} runs");
    println!("    {:<30} {}", "", COLUMNS.map(|name| format!("{name:>14}")).concat());
    for ((name, ..), runs) in SETUPS.iter().zip(&results) {
        let cells = (0..COLUMNS.len()).map(|column| {
            let times = sorted_seconds(runs, column);
            format!("{:>14}", format!("{:.1} ({:.1})", times[times.len() / 2], times[times.len() - 1]))
        });
        println!("    {name:<30} {}", cells.collect::<String>());
    }
    (0..DEFAULT_SETUP).try_for_each(|setup| {
        check_gain(TIMEOUTS[setup], &results[setup], &results[DEFAULT_SETUP]).context(SETUPS[setup].0)
    })
}

fn sorted_seconds(runs: &[Figures], column: usize) -> Vec<f32> {
    let mut times: Vec<f32> = runs.iter().map(|run| run[column].as_secs_f32()).collect();
    times.sort_by(f32::total_cmp);
    times
}

/// Checks that each median stall is under half of the default's, and that of RADOS at most [`RADOS_MARGIN`] over the
/// timeout. The mark-out does not depend on the timeout.
fn check_gain(timeout: f32, with_timeout: &[Figures], default: &[Figures]) -> Result<()> {
    for (column, name) in COLUMNS.iter().enumerate().filter(|(_, name)| **name != "mark-out") {
        let [stall, default] =
            [with_timeout, default].map(|runs| sorted_seconds(runs, column)[runs.len() / 2]);
        ensure!(
            stall < default / 2.0,
            "{name} stalled for {stall:.1} s, and {default:.1} s without the option"
        );
        let limit = timeout + RADOS_MARGIN;
        ensure!(
            *name != "RADOS" || stall <= limit,
            "{name} stalled for {stall:.1} s; the limit is {limit} s"
        );
    }
    Ok(())
}

fn measure(plan: Plan<'_>, number: u8, program: Kind, settings: &str, cpus: &Mutex<()>) -> Result<Figures> {
    let take_turn = || cpus.lock().unwrap_or_else(PoisonError::into_inner);
    let turn = take_turn();
    let mut cluster = Cluster::create(plan, number, program, settings)?;
    let (created, victim) = (Instant::now(), cluster.wait_for_quorum()?);
    let (mut clients, mut kernel) = populate(&mut cluster, victim)?;
    wait::hold(WARM_UP.max(LEASES_SHORT_AFTER.saturating_sub(created.elapsed())));
    ensure!(cluster.wait_for_quorum()? == victim, "the leader has changed");
    let flood = Recorder::start(&cluster, cluster.client_slot(), &["flood", REPLICATED])?;
    kernel.start_writes()?;

    let start = Instant::now();
    cluster
        .network
        .block((0..=cluster.client_slot()).filter(|to| *to != victim).map(|to| (victim, to)).collect())?;
    cluster.monitors[victim].process.stop(Signal::KILL)?;
    for daemon in cluster.daemons.iter_mut().filter(|daemon| daemon.slot == victim) {
        daemon.process.stop(Signal::KILL)?;
    }
    flood.burst()?;
    let manager = std::thread::scope(|scope| {
        let has_failed_over =
            || Ok(active_manager(&cluster).is_ok_and(|name| name == "mgr.y").then(|| start.elapsed()));
        let manager =
            scope.spawn(move || wait::until("the manager's failover", RECOVERY_TIMEOUT, has_failed_over));
        wait::hold(UNDISTURBED);
        drop(turn);
        manager.join().map_err(|_| anyhow!("the wait for the manager has panicked"))?
    })?;
    wait_for_io(&mut clients)?;
    let [rados, cephfs] = [&clients.rados, &clients.cephfs].map(|times| longest_gap(&lock(times), start));
    flood.finish()?;
    let resumed = Instant::now();
    let [kernel_rbd, kernel_cephfs] = kernel.longest_gaps()?;

    wait::hold(OUT_AFTER.saturating_sub(resumed.elapsed()));
    let start = Instant::now();
    cluster.admin.run(&json!({"prefix": "osd out", "ids": ["0"]}))?;
    // The second pass over the objects is certain to follow the new map.
    wait_for_io(&mut clients)?;
    wait_for_io(&mut clients)?;
    let mark_out = longest_gap(&lock(&clients.rados), start);
    clients.finish()?;
    for daemon in std::mem::take(&mut cluster.daemons) {
        let data = cluster.folder.join(&daemon.process.name);
        drop(daemon);
        fs::remove_dir_all(data)?;
    }
    Ok([rados, cephfs, manager, kernel_rbd, kernel_cephfs, mark_out])
}

/// Starts the daemons and clients. osd.0 and the active daemons are on the victim.
fn populate(cluster: &mut Cluster, victim: usize) -> Result<(Clients, Kernel)> {
    let [survivor, other] = [1, 2].map(|offset| (victim + offset) % cluster.monitors.len());
    cluster.add_active_daemons([victim, survivor, other, cluster.osd_slot(0)])?;
    Kernel::add_file_system(cluster, victim)?;
    cluster.wait_for_status(2, 0)?;
    ["mgr.y", "mds.y", "mds.z"].iter().try_for_each(|name| cluster.add_manager_or_mds(name, survivor))?;
    let kernel = Kernel::attach(cluster, victim)?;
    cluster.wait_for_status(2, 2)?;
    cluster.wait_for("a standby manager", |cluster| {
        ensure!(cluster.admin.json("mgr stat")?["num_standby"] == 1, "there is none");
        Ok(())
    })?;
    cluster.wait_until_clean()?;
    // The file ends with the clients' section. They learn of the other monitors from this one.
    let path = cluster.folder.join("ceph.conf");
    let conf = fs::read_to_string(&path)?;
    fs::write(&path, format!("{conf}mon host override = v2:{}:{PORT}\n", cluster.network.address(victim)))?;
    let mut clients = Clients::start(cluster)?;
    wait_for_io(&mut clients)?;
    // The client that checks the files at the end must find a monitor that runs.
    fs::write(&path, conf)?;
    Ok((clients, kernel))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timeout_must_halve_the_stall_of_every_client() {
        let run = |seconds: [u64; 6]| [seconds.map(Duration::from_secs)];
        let default = run([27, 32, 32, 27, 30, 0]);
        check_gain(5.0, &run([6, 7, 7, 6, 12, 0]), &default).unwrap();
        let error = check_gain(2.0, &run([3, 3, 3, 3, 16, 0]), &default).unwrap_err();
        assert!(error.to_string().starts_with("kernel CephFS stalled for 16.0 s"), "{error}");
    }

    #[test]
    fn rados_must_resume_within_two_seconds_after_the_timeout() {
        let run = |rados: u64| [[rados, 9, 9, 9, 9, 0].map(Duration::from_secs)];
        let default = [[Duration::from_secs(30); 6]];
        for ((.., settings), timeout) in SETUPS.into_iter().zip(TIMEOUTS) {
            assert_eq!(settings, format!("mon_host_failure_timeout={timeout}"));
            check_gain(timeout, &run(timeout as u64 + 2), &default).unwrap();
            let error = check_gain(timeout, &run(timeout as u64 + 3), &default).unwrap_err();
            assert!(error.to_string().ends_with(&format!("the limit is {} s", timeout + 2.0)), "{error}");
        }
    }
}

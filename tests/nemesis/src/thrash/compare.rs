//! The comparison: the same faults in a moncluster quorum and in a ceph-mon quorum, at the same time and with
//! the default election, lease and beacon timeouts.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;

use super::cluster::{Cluster, Plan, Program};
use super::daemon_fault::DaemonFault;
use super::monitor_fault::MonitorFault;
use super::round::{Gaps, Lab, Round};
use super::verify;

/// The minimum duration of a monitor fault. It is longer than ceph-mon's lease timeout and election together.
const DURATION: Duration = Duration::from_secs(18);
/// The pause between two writes through one monitor. Shorter stalls are not resolved.
const PROBE_INTERVAL: Duration = Duration::from_millis(300);
/// A longer stall of the monitors' writes counts as slower. A probe's reconnect can take this long.
const MONITOR_TOLERANCE: Duration = Duration::from_secs(1);
/// A longer stall of I/O counts as slower. With either program, a client that has missed an OSD map can wait
/// this long before it asks for one (`objecter_timeout` and `objecter_tick_interval`).
const IO_TOLERANCE: Duration = Duration::from_secs(15);
/// The same if the victim falls silent. Daemons pick a monitor at random, and stay with it for this long
/// (`mon_client_ping_timeout` and `mon_client_ping_interval`).
const SILENT_IO_TOLERANCE: Duration = Duration::from_secs(40);

pub(super) fn run(plan: Plan<'_>, faults: &[MonitorFault], seed: u64) -> Result<()> {
    let rounds = rounds(faults);
    ensure!(
        !rounds.is_empty(),
        "force-sync and strategy are not compared: add another fault, or --part mixed"
    );
    let mut labs = both([(2, Program::Moncluster), (3, Program::CephMon)], |(number, program)| {
        let folder = plan.folder.join(program.to_string());
        Lab::start(Cluster::create(Plan { folder: &folder, ..plan }, number, program, "")?, PROBE_INTERVAL)
    })?;
    println!("    longest stall in seconds, moncluster / ceph-mon");
    println!("    {:<32} {:>13} {:>13} {:>13}", "fault", "monitors", "RADOS", "CephFS");
    let mut slower = Vec::new();
    for round in rounds {
        let [moncluster, ceph_mon] = both(labs.each_mut(), |lab| {
            lab.cluster.wait_until_clean()?;
            Ok(lab.run(round, &mut ChaCha12Rng::seed_from_u64(seed), Cluster::start)?.1)
        })
        .with_context(|| round.to_string())?;
        let cell = |gap: fn(&Gaps) -> Duration| {
            format!("{:>5.1} / {:>5.1}", gap(&moncluster).as_secs_f32(), gap(&ceph_mon).as_secs_f32())
        };
        let cells = [cell(|gaps| gaps.monitors), cell(|gaps| gaps.rados), cell(|gaps| gaps.cephfs)];
        let is_silent = matches!(round.monitor, Some(MonitorFault::Pause | MonitorFault::Isolate));
        let io_tolerance = if is_silent { SILENT_IO_TOLERANCE } else { IO_TOLERANCE };
        let is_slower = moncluster.monitors > ceph_mon.monitors + MONITOR_TOLERANCE
            || moncluster.rados > ceph_mon.rados + io_tolerance
            || moncluster.cephfs > ceph_mon.cephfs + io_tolerance;
        println!("    {round:<32} {}{}", cells.join(" "), if is_slower { "  SLOWER" } else { "" });
        slower.extend(is_slower.then(|| round.to_string()));
    }
    both(labs.each_mut(), |lab| {
        lab.clients.finish()?;
        verify::check_keys(lab)?;
        verify::check_logs(&lab.cluster)
    })?;
    ensure!(slower.is_empty(), "moncluster was slower than ceph-mon: {}", slower.join("; "));
    Ok(())
}

/// Returns each fault at the leader, some also at a peon, and the faults of daemons that stall I/O.
fn rounds(faults: &[MonitorFault]) -> Vec<Round> {
    use MonitorFault::{Deaf, DiskHung, ForceSync, Kill, Mute, PowerCut, Strategy};
    let mut rounds = Vec::new();
    for fault in faults.iter().copied().filter(|fault| !matches!(fault, ForceSync | Strategy)) {
        let duration = if fault == PowerCut { Duration::ZERO } else { DURATION };
        let round = Round { monitor: Some(fault), offset: 0, daemon: None, duration };
        rounds.push(round);
        if matches!(fault, Kill | DiskHung | Deaf | Mute) {
            rounds.push(Round { offset: 1, ..round });
        }
        if fault == Kill {
            for daemon in [DaemonFault::OsdKill, DaemonFault::MdsKill].map(Some) {
                let both = Round { daemon, duration: Duration::ZERO, ..round };
                // After a monitor's failure, ceph-mon waits longer for an MDS.
                rounds.insert(0, Round { monitor: None, ..both });
                rounds.push(both);
            }
        }
    }
    rounds
}

/// Does the same work for the moncluster cluster and the ceph-mon cluster at once.
fn both<I: Send, O: Send>(inputs: [I; 2], work: impl Fn(I) -> Result<O> + Sync) -> Result<[O; 2]> {
    let [moncluster, ceph_mon] = thread::scope(|scope| {
        let threads = inputs.map(|input| scope.spawn(|| work(input)));
        threads.map(|thread| thread.join().unwrap_or_else(|_| Err(anyhow!("a thread of the test panicked"))))
    });
    Ok([moncluster.context("with moncluster")?, ceph_mon.context("with ceph-mon")?])
}

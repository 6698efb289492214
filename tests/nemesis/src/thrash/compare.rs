//! The comparison: the same faults in a moncluster quorum and in a ceph-mon quorum, at the same time and with
//! the default election, lease and beacon timeouts. In both, the daemons and clients are connected to the victim.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;

use super::attach::attach;
use super::daemon_fault::DaemonFault;
use super::round::{Gaps, Lab, Round};
use super::verify;
use crate::cluster::{Cluster, Kind, Plan};
use crate::fault::Class;

/// The minimum duration of a monitor fault. It is longer than ceph-mon's lease timeout and election together.
const DURATION: Duration = Duration::from_secs(18);
/// The pause between two writes through one monitor. Shorter stalls are not resolved.
const PROBE_INTERVAL: Duration = Duration::from_millis(300);
/// A longer stall of the monitors' writes counts as slower. A probe's reconnect can take this long.
const MONITOR_TOLERANCE: Duration = Duration::from_secs(1);
/// A longer stall of I/O counts as slower. Clients and monitors tick every 5 s, and not in step in the two clusters.
const IO_TOLERANCE: Duration = Duration::from_secs(6);

pub(super) fn run(plan: Plan<'_>, faults: &[Class], seed: u64) -> Result<()> {
    let rounds = rounds(faults);
    ensure!(
        !rounds.is_empty(),
        "force-sync and strategy are not compared: add another fault, or --part mixed"
    );
    let mut labs = both([(2, Kind::Moncluster), (3, Kind::CephMon)], |(number, program)| {
        let folder = plan.folder.join(program.to_string());
        Lab::start(Cluster::create(Plan { folder: &folder, ..plan }, number, program, "")?, PROBE_INTERVAL)
    })?;
    println!("    longest stall in seconds, moncluster / ceph-mon");
    println!("    {:<32} {:>13} {:>13} {:>13}", "fault", "monitors", "RADOS", "CephFS");
    let mut slower = Vec::new();
    for round in rounds {
        let [moncluster, ceph_mon] = both(labs.each_mut(), |lab| {
            lab.cluster.wait_until_clean()?;
            let victim = (lab.cluster.wait_for_quorum()? + round.offset) % lab.cluster.monitors.len();
            attach(lab, victim)?;
            Ok(lab.run(round, &mut ChaCha12Rng::seed_from_u64(seed), Cluster::start)?.1)
        })
        .with_context(|| round.to_string())?;
        let cell = |gap: fn(&Gaps) -> Duration| {
            format!("{:>5.1} / {:>5.1}", gap(&moncluster).as_secs_f32(), gap(&ceph_mon).as_secs_f32())
        };
        let cells = [cell(|gaps| gaps.monitors), cell(|gaps| gaps.rados), cell(|gaps| gaps.cephfs)];
        let is_slower = moncluster.monitors > ceph_mon.monitors + MONITOR_TOLERANCE
            || moncluster.rados > ceph_mon.rados + IO_TOLERANCE
            || moncluster.cephfs > ceph_mon.cephfs + IO_TOLERANCE;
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
fn rounds(faults: &[Class]) -> Vec<Round> {
    use Class::{Deaf, DiskHung, ForceSync, Kill, Mute, PowerCut, Strategy};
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

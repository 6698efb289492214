//! The mixed part: random faults on an aged cluster, whose monitors switch between moncluster and ceph-mon.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use mon_interop::ceph_root::CephRoot;
use moncluster_wait as wait;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;
use serde_json::json;

use super::churn::{self, Churn};
use super::clients::Checkers;
use super::crowd::Crowd;
use super::daemon_fault::DaemonFault;
use super::gateways::Group;
use super::round::{Lab, Round};
use super::{Arguments, verify};
use crate::cluster::{Cluster, Kind, Plan};
use crate::fault::Class;

/// Thresholds and lifetimes so short that every periodic task runs many times, and timeouts that shorten the rounds.
const SETTINGS: &str = "\
    mon min osdmap epochs = 25\n\
    mon max log epochs = 50\n\
    mon max mdsmap epochs = 20\n\
    mon max mgrmap epochs = 5\n\
    paxos min = 10\n\
    paxos trim min = 10\n\
    paxos service trim min = 5\n\
    mon osdmap full prune min = 15\n\
    mon osdmap full prune interval = 2\n\
    mon osdmap full prune txsize = 2\n\
    mon sync max payload size = 32768\n\
    auth mon ticket ttl = 180\n\
    auth service ticket ttl = 90\n\
    osd beacon report interval = 10\n\
    osd min pg log entries = 20\n\
    osd max pg log entries = 40\n\
    osd pg log trim min = 5\n\
    osd debug verify cached snaps = true\n\
    mon osd down out interval = 30\n\
    osd heartbeat grace = 12\n\
    osd heartbeat interval = 3\n\
    mon mgr beacon grace = 15\n\
    mon client ping interval = 3\n\
    mon client ping timeout = 10\n";

const PROBE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn run(
    plan: Plan<'_>,
    checker_root: &CephRoot,
    faults: &[Class],
    arguments: &Arguments,
    seed: u64,
) -> Result<()> {
    let mut rng = ChaCha12Rng::seed_from_u64(seed);
    let creator = if rng.random() { Kind::Moncluster } else { Kind::CephMon };
    let mut cluster = Cluster::create(plan, 1, creator, SETTINGS)?;
    // ceph-mon would take minutes for this.
    cluster.restart_as(vec![Kind::Moncluster; cluster.monitors.len()])?;
    churn::age(&cluster.admin)?;
    let mut programs: Vec<_> =
        [Kind::Moncluster, Kind::CephMon].into_iter().cycle().take(cluster.monitors.len()).collect();
    programs.shuffle(&mut rng);
    cluster.restart_as(programs)?;
    let mut lab =
        Lab::start(cluster, PROBE_INTERVAL).with_context(|| format!("on a store that {creator} created"))?;
    println!("    the cluster serves, on a store that {creator} created");

    let mut checkers = Checkers::start(&lab.cluster, checker_root)?;
    let mut churn = Churn::new(&lab.cluster, ChaCha12Rng::seed_from_u64(rng.random()));
    let done = AtomicBool::new(false);
    let repeat = |step: &mut dyn FnMut() -> Result<()>| {
        while !done.load(Ordering::Relaxed) {
            step().inspect_err(|_| done.store(true, Ordering::Relaxed))?;
        }
        Ok(())
    };
    let (rounds, switches) = thread::scope(|scope| {
        let threads = [
            scope.spawn(|| repeat(&mut || checkers.run_briefly())),
            scope.spawn(|| repeat(&mut || churn.step())),
        ];
        let counts = run_rounds(&mut lab, faults, arguments, &done, &mut rng);
        done.store(true, Ordering::Relaxed);
        for thread in threads {
            thread.join().unwrap_or_else(|_| Err(anyhow!("a thread of the test panicked")))?;
        }
        counts
    })?;
    // They must get over the last fault too.
    let operations = checkers.operations(&lab.cluster)?;
    lab.cluster.wait_for("ceph_test_rados to continue", |cluster| {
        checkers.run_briefly()?;
        ensure!(checkers.operations(cluster)? > operations + 10, "it is at operation {operations}");
        Ok(())
    })?;
    drop(checkers);
    let epochs = verify::verify(lab)?;
    println!(
        "    {rounds} rounds, {switches} switches of program, {operations} operations of each ceph_test_rados, \
         {} commands, {} OSD map epochs",
        churn.accepted(),
        epochs - churn::AGED_EPOCHS
    );
    Ok(())
}

/// Returns the numbers of rounds and of switches between the programs.
fn run_rounds(
    lab: &mut Lab,
    faults: &[Class],
    arguments: &Arguments,
    aborted: &AtomicBool,
    rng: &mut ChaCha12Rng,
) -> Result<(usize, usize)> {
    let start = Instant::now();
    let mut daemon_faults: Vec<_> = DaemonFault::ALL.into_iter().map(Some).collect();
    daemon_faults.extend([None; 3]);
    let (mut monitor_deck, mut daemon_deck) = (Vec::new(), Vec::new());
    let mut switcher = Switcher { rng: ChaCha12Rng::seed_from_u64(rng.random()), switches: 0 };
    let mut gateways = Group::start(&lab.cluster)?;
    let mut rounds = 0;
    while arguments
        .rounds
        .map_or_else(|| start.elapsed().as_secs() < arguments.seconds, |count| rounds < count)
        && !aborted.load(Ordering::Relaxed)
    {
        rounds += 1;
        let monitor = draw(&mut monitor_deck, faults, rng);
        let hits_a_site = monitor.is_some_and(Class::hits_a_site);
        // A site must not fail while the other lacks an OSD or is still recovering.
        let daemon = draw(&mut daemon_deck, &daemon_faults, rng).flatten().filter(|_| !hits_a_site);
        if hits_a_site {
            lab.cluster.wait_until_clean()?;
        } else if daemon.is_some_and(DaemonFault::hits_an_osd) {
            lab.cluster.wait_until_recovered()?;
        }
        gateways.iter_mut().try_for_each(|group| group.shake(&lab.cluster, rng))?;
        let _crowds = start_crowds(&mut lab.cluster, rounds)?;
        // A ceph-mon leader crashes if it commits a monmap during a scrub (`Monitor::scrub`).
        if !hits_a_site && monitor != Some(Class::Strategy) {
            lab.cluster.wait_for_quorum()?;
            // An earlier scrub may still run. The fault interrupts some.
            lab.cluster.admin.attempt(&json!({"prefix": "mon scrub"}), &Bytes::new());
            wait::hold(Duration::from_millis(rng.random_range(0..2000)));
        }
        let offset = if rng.random() { 0 } else { rng.random_range(1..lab.cluster.monitors.len()) };
        let round = Round { monitor, offset, daemon, duration: Duration::from_secs(rng.random_range(0..12)) };
        let programs: Vec<_> = lab.cluster.indexes().map(|index| lab.cluster.describe(index)).collect();
        let context = || format!("round {rounds}, {round}, with {}", programs.join(", "));
        let (victims, gaps) = lab
            .run(round, rng, |cluster, index| switcher.start(cluster, index, 0.5))
            .with_context(context)?;
        println!(
            "    {:>4} s, round {rounds:>2}: {round:<38} stalls: monitors {:>4.1} s, RADOS {:>4.1} s, CephFS {:>4.1} s; {victims}",
            start.elapsed().as_secs(),
            gaps.monitors.as_secs_f32(),
            gaps.rados.as_secs_f32(),
            gaps.cephfs.as_secs_f32(),
        );
        if rng.random() {
            let index = rng.random_range(lab.cluster.indexes());
            let signal = if rng.random() { Signal::KILL } else { Signal::TERM };
            lab.cluster.monitors[index].process.stop(signal)?;
            switcher.start(&mut lab.cluster, index, 1.0)?;
        }
    }
    if let Some(group) = &mut gateways {
        group.verify(&lab.cluster)?;
        println!("    the NVMe-oF gateways serve their ANA groups, after {} restarts", group.restarts);
    }
    Ok((rounds, switcher.switches))
}

/// Every round has clients that have stopped reading, one of them with a backlog of replies, and a greedy reader.
fn start_crowds(cluster: &mut Cluster, round: usize) -> Result<[Crowd; 2]> {
    cluster.wait_for_quorum()?;
    let start = |sizes| {
        Crowd::start(cluster, cluster.client_slot(), &format!("--greedy=reads --monitor={round} {sizes}"))
    };
    let dead = start("--clients=100 --in-flight=50")?;
    let greedy = start("--clients=0 --in-flight=20")?;
    dead.freeze()?;
    Ok([dead, greedy])
}

/// Draws from a shuffled deck, so that every card comes before one repeats.
fn draw<T: Copy>(deck: &mut Vec<T>, cards: &[T], rng: &mut ChaCha12Rng) -> Option<T> {
    if deck.is_empty() {
        deck.extend(cards);
        deck.shuffle(rng);
    }
    deck.pop()
}

/// Starts monitors, at random with the other program.
struct Switcher {
    rng: ChaCha12Rng,
    switches: usize,
}

impl Switcher {
    fn start(&mut self, cluster: &mut Cluster, index: usize, probability: f64) -> Result<()> {
        let moncluster = cluster.kinds().iter().filter(|program| **program == Kind::Moncluster).count();
        let other = match cluster.monitors[index].kind {
            Kind::CephMon => Some(Kind::Moncluster),
            // A quorum without moncluster tests nothing.
            Kind::Moncluster => (moncluster > 1).then_some(Kind::CephMon),
        };
        if self.rng.random_bool(probability)
            && let Some(other) = other
        {
            cluster.monitors[index].kind = other;
            self.switches += 1;
        }
        cluster.start(index)
    }
}

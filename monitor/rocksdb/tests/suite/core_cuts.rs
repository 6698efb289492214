//! Power cut tests of the core on a real store. Three complete monitors write to real stores. At every write index
//! each loses power, its store is reopened and the core is started on it.
//!
//! ```text
//!  three monitors, their leaders killed, power cut, synced in full    cluster.rs, machine.rs
//!        | after each write to a disk: its files, and the promises that depend on them
//!        v
//!  the files as they are, and torn in the next write                  cut.rs
//!        | the store is opened again and the core started on it
//!        v
//!  no promise is broken                                               promises.rs
//! ```
//! In addition, after every few acknowledged writes all three lose power at once, restart on their synced data,
//! form a quorum and must return every acknowledged write. The `faults` test shows that a power cut can leave
//! RocksDB in no other state.

mod cluster;
mod cut;
mod files;
mod machine;
mod promises;

use std::sync::Mutex;
use std::sync::mpsc::sync_channel;

use cluster::Cluster;
use cut::{Cut, Verdict};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::folder;

/// Number of rounds. In each, a process is killed or loses power during a write.
const ROUNDS: u64 = 12;
/// All machines lose power each time this many writes have been acknowledged.
const BLACKOUT_EVERY: usize = 4;
const WORKERS: usize = 2;

#[test]
fn core_keeps_its_promises_at_every_power_cut() {
    let scratch = folder::scratch("mon-core-cuts-");
    let verdict = Verdict::default();
    let (cuts, waiting) = sync_channel::<Cut>(32);
    let waiting = Mutex::new(waiting);
    let play = std::thread::scope(|scope| {
        for worker in 0..WORKERS {
            let (waiting, verdict) = (&waiting, &verdict);
            let place = scratch.path().join(format!("cut-{worker}"));
            scope.spawn(move || cut::check_all(waiting, &place, verdict));
        }
        run_workload(Cluster::new(&scratch.path().join("play"), 3, Some(cuts)))
    });
    let (cuts, failures) = verdict.into_parts();
    assert!(failures.is_empty(), "after a cut:\n{}", failures.join("\n"));
    println!("core crash points: {cuts} cuts of {} writes to disks; {play:?}", play.writes);
    assert!(play.writes > 500 && cuts > play.writes, "too few power cuts were tested");
    assert!(
        play.full_syncs > 0 && play.led_by > 1 && play.acknowledged > 80 && play.blackouts > 10,
        "the workload did not cover the intended cases"
    );
}

/// Statistics of the workload.
#[derive(Debug)]
struct WorkloadStats {
    writes: usize,
    acknowledged: usize,
    blackouts: usize,
    full_syncs: usize,
    led_by: usize,
}

fn run_workload(mut cluster: Cluster) -> WorkloadStats {
    let mut rng = ChaCha8Rng::seed_from_u64(4);
    let mut blackouts = 0;
    let mut leaders = std::collections::BTreeSet::new();
    (0..3).for_each(|node| cluster.start(node));
    for round in 0..ROUNDS {
        leaders.extend(cluster.settle());
        for _ in 0..rng.random_range(3..8) {
            cluster.write();
            if cluster.acknowledged().is_multiple_of(BLACKOUT_EVERY) {
                blackouts += 1;
                cluster.check_blackout_on_copy(blackouts);
            }
        }
        // Stop the leader or a peon at a random step of a proposal.
        cluster.write_without_waiting();
        cluster.steps(rng.random_range(0..30));
        let leader = cluster.leader().unwrap_or(0);
        match round % 4 {
            0 => cluster.kill(leader, false),
            1 => cluster.kill(leader, true),
            2 => cluster.kill((leader + 1) % 3, true),
            _ => (0..3).for_each(|node| cluster.kill(node, true)),
        }
        if round % 4 != 3 {
            leaders.extend(cluster.settle());
            // Enough writes that the stopped monitor sometimes needs a full sync.
            for _ in 0..if round % 3 == 0 { 12 } else { 2 } {
                cluster.write();
            }
        }
        (0..3).for_each(|node| cluster.start(node));
    }
    cluster.settle();
    let play = WorkloadStats {
        writes: cluster.writes(),
        acknowledged: cluster.acknowledged(),
        blackouts,
        full_syncs: cluster.full_syncs(),
        led_by: leaders.len(),
    };
    cluster.finish();
    play
}

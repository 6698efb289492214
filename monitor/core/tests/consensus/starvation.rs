//! Monitors on overloaded hosts, which get the CPU only now and then.

use std::time::Duration;

use rand::RngExt;

use crate::cluster::{Cluster, ms, seeds};

/// Pauses each node in `starved` for up to `pause_max_ms` after every 50 ms that it runs, while a client writes.
/// Returns the number of elections, and the longest time without an acknowledged write.
fn starve(c: &mut Cluster, starved: &[usize], pause_max_ms: u64, duration: Duration) -> (u32, Duration) {
    let epoch = |c: &Cluster| c.nodes.iter().map(|node| node.consensus().epoch().0).max().unwrap();
    let (first_epoch, end) = (epoch(c), c.time + duration);
    let mut switch_at = vec![c.time; c.nodes.len()];
    let (mut acked, mut acked_at, mut longest) = (c.oracle.acked_count(), c.time, Duration::ZERO);
    while c.time < end {
        for &node in starved {
            if c.time < switch_at[node] {
                continue;
            } else if c.nodes[node].paused {
                c.resume(node);
                switch_at[node] = c.time + ms(50);
            } else {
                c.pause(node);
                switch_at[node] = c.time + ms(c.rng.random_range(0..=pause_max_ms));
            }
        }
        c.try_write();
        c.run(ms(25));
        longest = longest.max(c.time - acked_at);
        if c.oracle.acked_count() > acked {
            (acked, acked_at) = (c.oracle.acked_count(), c.time);
        }
    }
    ((epoch(c) - first_epoch) / 2, longest)
}

/// Three clusters with saturated OSDs shared two cores. Every term ended by a timeout, and `status` got no reply for
/// two minutes (thrash).
#[test]
fn a_quorum_of_starved_monitors_becomes_stable() {
    for (seed, pause_max_ms) in seeds(2).flat_map(|seed| [(seed, 1500), (seed, 4000)]) {
        let mut c = Cluster::up(seed, 3);
        starve(&mut c, &[0, 1, 2], pause_max_ms, ms(60_000));
        let (elections, stall) = starve(&mut c, &[0, 1, 2], pause_max_ms, ms(90_000));
        assert_eq!(elections, 0, "seed {seed}, pauses of {pause_max_ms} ms");
        // A write waits for the leader, a peon, and the leader again.
        assert!(stall < ms(3 * pause_max_ms), "seed {seed}, pauses of {pause_max_ms} ms: {stall:?}");
        let warnings = c.nodes[0].warnings.iter().filter(|text| text.contains("repeatedly late"));
        assert_eq!(warnings.count(), 2, "one for each peer");
        c.heal_and_check();
    }
}

/// The election waits for the starved peon, which takes the silent leader for stalled. ceph-mon needs 15 s.
#[test]
fn a_starved_peon_delays_a_failover_by_at_most_one_election_timeout_of_ceph_mon() {
    for seed in seeds(2) {
        let mut c = Cluster::up(seed, 5);
        starve(&mut c, &[4], 4000, ms(30_000));
        c.heal_and_check();
        assert!(c.nodes.iter().all(|node| !node.consensus().stall_slack(c.time).is_zero()), "seed {seed}");
        c.isolate(c.leader().unwrap());
        c.write_with_retry(ms(6500));
    }
}

#[test]
fn failover_is_fast_after_a_single_pause_and_a_minute_after_starvation() {
    for seed in seeds(2) {
        let mut c = Cluster::up(seed, 3);
        starve(&mut c, &[0, 1, 2], 2500, ms(30_000));
        c.heal_and_check();
        c.run(ms(61_000));
        (0..3).for_each(|node| c.pause(node));
        c.run(ms(3000));
        c.heal_and_check();
        c.run(ms(6000));
        c.pause(c.leader().unwrap());
        c.write_with_retry(ms(1200));
    }
}

//! Regression tests for forced syncs and for stores left incomplete by a sync.

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_types::kv::KvRead;

use super::{SLOW, is_wiped, mark_half_synced, propose_map};
use crate::cluster::{Cluster, ms, seeds};

#[test]
fn a_forced_sync_on_all_members_does_not_deadlock() {
    for seed in seeds(4) {
        for count in [1, 2, 3, 5] {
            let mut c = Cluster::up(seed, count);
            for _ in 0..20 {
                c.write();
            }
            (0..count).for_each(|node| c.execute(node, ConsensusCommand::SyncForce));
            c.run(ms(50));
            (0..count).for_each(|node| c.kill(node));
            (0..count).for_each(|node| c.start(node));
            c.run_until("a full quorum", ms(15_000), |c| c.quorum_size() == count);
            c.heal_and_check();
            for node in 0..count {
                let order = c.nodes[node].store.read("mon_sync", "force_sync").unwrap();
                assert_eq!(order, None, "seed {seed}: the forced sync is done or cancelled");
            }
        }
    }
}

/// Creates three members. c is down and the others remove a from the monmap, so only a and b have the newest
/// values.
fn two_have_all_and_one_is_removed(seed: u64) -> Cluster {
    let mut c = Cluster::up(seed, 3);
    c.kill(2);
    for _ in 0..20 {
        c.write_with_retry(ms(1000));
    }
    propose_map(&mut c, 2, &[1, 2]);
    c.run_until("the map at b", ms(1000), |c| {
        c.nodes[1].store.read_u64("monmap", "last_committed").unwrap() == Some(2)
    });
    c
}

/// Regression: the remaining member had a forced sync, wiped its store to copy the removed member's, and was
/// interrupted. The removed member exited, as it should, and the newest values were lost (simulator, seed 30894).
#[test]
fn a_complete_store_is_not_wiped_to_sync_from_a_removed_member() {
    for seed in seeds(4) {
        let mut c = two_have_all_and_one_is_removed(seed);
        c.execute(1, ConsensusCommand::SyncForce);
        c.run(ms(50));
        c.kill(1);
        c.start(1);
        c.run(ms(3000));
        assert_eq!(c.nodes[1].store.read("mon_sync", "in_sync").unwrap(), None, "seed {seed}");
        c.kill(0);
        c.start(2);
        c.run_until("b and c", ms(10_000), |c| c.quorum_size() == 2);
        c.oracle.check_nothing_lost(1, &c.nodes[1].store);
    }
}

/// Regression: two members had the newest values. One was half synced. The other was removed and restarted with a
/// forced sync. It no longer served syncs, and exited as soon as the wiped member had the monmap.
#[test]
fn a_removed_member_with_a_forced_sync_still_serves_syncs() {
    for seed in seeds(4) {
        let mut c = two_have_all_and_one_is_removed(seed);
        c.execute(0, ConsensusCommand::SyncForce);
        c.run(ms(50));
        c.kill(1);
        mark_half_synced(&mut c, 1);
        c.start(1);
        c.run_until("b half synced", ms(5000), |c| is_wiped(c, 1));
        c.kill(0);
        c.kill(1);
        c.start(0);
        c.start(1);
        c.start(2);
        c.run_until("b and c", ms(10_000), |c| c.quorum_size() == 2);
        c.oracle.check_nothing_lost(1, &c.nodes[1].store);
    }
}

#[test]
fn a_forced_sync_takes_nothing_from_a_peer_that_has_less() {
    for seed in seeds(4) {
        let mut c = Cluster::up(seed, 3);
        c.kill(1);
        for _ in 0..20 {
            c.write_with_retry(ms(1000));
        }
        c.run(ms(50));
        c.execute(2, ConsensusCommand::SyncForce);
        c.run(ms(50));
        c.kill(0);
        c.kill(2);
        c.start(1);
        c.start(2);
        // c cancels the forced sync, because the quorum needs it and b is behind.
        c.run_until("b and c", ms(10_000), |c| c.quorum_size() == 2);
        c.heal_and_check();
    }
}

#[test]
fn a_half_synced_member_accepts_a_provider_that_lost_its_last_commit() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 2);
        for _ in 0..10 {
            c.write();
        }
        c.run(ms(20));
        c.execute(1, ConsensusCommand::SyncForce);
        c.run(ms(20));
        c.kill(1);
        c.start(1);
        c.run_until("the wipe", ms(3000), |c| {
            c.nodes[1].store.read("mon_sync", "in_sync").unwrap().is_some()
        });
        c.nodes[0].crash(0);
        c.nodes[1].crash(0);
        c.start(0);
        c.start(1);
        c.run_until("a quorum of two", ms(10_000), |c| c.quorum_size() == 2);
        c.heal_and_check();
    }
}

/// Creates a single member and a synced non-member. Forces a sync on the `forced` nodes, then stops both.
fn one_and_a_follower(seed: u64, forced: &[usize]) -> Cluster {
    let mut c = Cluster::new(seed, 2, 1, &Config::default());
    c.start(0);
    c.run_until("a quorum of one", ms(3000), |c| c.quorum_size() == 1);
    for _ in 0..15 {
        c.write();
    }
    c.start(1);
    let has_all =
        |c: &Cluster| c.nodes[1].consensus().last_committed() == c.nodes[0].consensus().last_committed();
    c.run_until("b to have all", ms(5000), has_all);
    for node in forced {
        c.execute(*node, ConsensusCommand::SyncForce);
    }
    c.run(ms(50));
    c.kill(0);
    c.kill(1);
    c
}

/// Regression: the only member cancelled its forced sync, but started syncing from a non-member before that was on
/// disk.
#[test]
fn the_only_member_cancels_its_forced_sync() {
    for seed in seeds(4) {
        let mut c = one_and_a_follower(seed, &[0]);
        c.nodes[0].sync_us = SLOW;
        c.start(1);
        c.run(ms(20));
        c.start(0);
        c.run_until("a quorum of one", ms(10_000), |c| {
            assert_ne!(c.nodes[0].consensus().role(), Role::Synchronizing, "seed {seed}");
            c.quorum_size() == 1
        });
    }
}

/// Regression: the only member was half synced, and the non-member with all the data had a forced sync from that
/// member.
#[test]
fn a_follower_with_a_forced_sync_provides_the_only_copy() {
    for seed in seeds(4) {
        let mut c = one_and_a_follower(seed, &[0, 1]);
        mark_half_synced(&mut c, 0);
        c.start(0);
        c.start(1);
        c.run_until("a quorum of one", ms(10_000), |c| c.quorum_size() == 1);
        c.heal_and_check();
    }
}

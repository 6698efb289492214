//! Diverged histories: members restored from a backup lack the later commits, and reuse their versions for other
//! values.

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_store::MemoryStore;
use mon_types::kv::{KvRead, Transaction};

use super::sync::{three_of_which_c_is_behind, trimming};
use super::{SLOW, propose_map};
use crate::cluster::{Cluster, ms, seeds};
use crate::oracle::Oracle;

/// The choices for which of three members keeps the data that the backup lacks.
const EACH: [usize; 3] = [0, 1, 2];

pub(super) fn others(of: usize, count: usize) -> Vec<usize> {
    (0..count).filter(|node| *node != of).collect()
}

pub(super) fn writes(c: &mut Cluster, count: usize) {
    for _ in 0..count {
        c.write_with_retry(ms(10_000));
    }
}

pub(super) fn has(store: &impl KvRead, key: &str) -> bool {
    store.read("kv", key).unwrap().is_some()
}

pub(super) fn mark(c: &mut Cluster, key: &str) {
    let mut write = Transaction::new();
    write.put("kv", key, "x");
    c.commit(write);
    c.run(ms(600));
}

/// Creates a stopped cluster whose `restored` members were restored from a backup. `lost` values were committed
/// after it.
fn restore_backup(seed: u64, count: usize, restored: &[usize], lost: usize) -> Cluster {
    restore_backup_in(Cluster::up(seed, count), restored, lost)
}

fn restore_backup_in(mut c: Cluster, restored: &[usize], lost: usize) -> Cluster {
    let count = c.nodes.len();
    writes(&mut c, 10);
    c.run(ms(600));
    let backup: Vec<MemoryStore> = c.nodes.iter().map(|node| node.store.clone()).collect();
    mark(&mut c, "lost");
    writes(&mut c, lost);
    c.run(ms(600));
    (0..count).for_each(|node| c.kill(node));
    for node in restored {
        c.nodes[*node].store = backup[*node].clone();
        c.nodes[*node].committed = 0;
    }
    // Acknowledged writes that are not in the backup are lost, and their versions are reused.
    c.oracle = Oracle::default();
    c
}

/// Creates a cluster in which all members but `newer` were restored and have committed new values.
fn diverged_cluster(seed: u64, newer: usize, lost: usize, since: usize) -> Cluster {
    let restored = others(newer, 3);
    let mut c = restore_backup(seed, 3, &restored, lost);
    restored.iter().for_each(|node| c.start(*node));
    c.run_until("a quorum of two", ms(10_000), |c| c.quorum_size() == 2);
    mark(&mut c, "since");
    writes(&mut c, since);
    c
}

fn all_agree_with_the_quorum(c: &mut Cluster, newer: usize) {
    c.heal_and_check();
    for node in &c.nodes {
        assert!(
            node.is_running() && has(&node.store, "since") && !has(&node.store, "lost"),
            "{}",
            c.describe()
        );
    }
    let kept = c.nodes[newer].kept_copy.as_ref().unwrap();
    assert!(has(kept, "lost") && !has(kept, "since"));
    assert!(c.nodes[newer].warnings.iter().any(|text| text.contains("gives up its own history")));
    assert!(others(newer, 3).iter().all(|node| c.nodes[*node].kept_copy.is_none()));
}

/// Regression: the restored members applied the newer member's values on top of their own, and failed permanently.
#[test]
fn a_member_that_diverged_from_the_quorum_does_a_full_sync() {
    for (seed, newer) in seeds(1).flat_map(|seed| EACH.map(|newer| (seed, newer))) {
        for (lost, since) in [(0, 0), (3, 0), (5, 5), (30, 2), (2, 30)] {
            let mut c = diverged_cluster(seed, newer, lost, since);
            c.start(newer);
            all_agree_with_the_quorum(&mut c, newer);
        }
    }
}

#[test]
fn a_majority_that_agrees_goes_on_in_whatever_order_they_start() {
    let orders = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
    for (seed, newer) in seeds(1).flat_map(|seed| EACH.map(|newer| (seed, newer))) {
        for (order, pause) in orders.iter().flat_map(|order| [0, 30].map(|pause| (order, pause))) {
            let mut c = diverged_cluster(seed, newer, 3, 1);
            others(newer, 3).iter().for_each(|node| c.kill(*node));
            for node in order {
                c.start(*node);
                c.run(ms(pause));
            }
            all_agree_with_the_quorum(&mut c, newer);
        }
    }
}

#[test]
fn discarding_a_diverged_history_survives_crashes() {
    for step in 0..24 {
        let newer = (step % 3) as usize;
        let mut c = diverged_cluster(step, newer, 4, 2);
        c.nodes[newer].sync_us = SLOW.filter(|_| step % 2 == 0);
        c.start(newer);
        c.run(std::time::Duration::from_micros(step * 2200));
        c.crash(newer);
        if step % 4 == 0 {
            c.run(ms(20));
            let provider = others(newer, 3)[0];
            c.kill(provider);
            c.run(ms(20));
            c.start(provider);
        }
        c.start(newer);
        c.nodes[newer].sync_us = None;
        all_agree_with_the_quorum(&mut c, newer);
    }
}

/// Nothing was written since the restore, so no history has to be discarded.
#[test]
fn commits_missing_from_a_backup_are_recovered_from_a_peer() {
    for (seed, newer) in seeds(4).flat_map(|seed| EACH.map(|newer| (seed, newer))) {
        for count in [2, 3] {
            let newer = newer % count;
            let mut c = restore_backup(seed, count, &others(newer, count), 4);
            (0..count).for_each(|node| c.start(node));
            c.heal_and_check();
            assert!(c.nodes.iter().all(|node| has(&node.store, "lost") && node.kept_copy.is_none()));
        }
    }
}

/// The backup is older than every value that the others retain, so there is nothing to compare.
#[test]
fn a_peer_far_ahead_is_copied_and_the_replaced_store_is_kept() {
    for newer in EACH {
        let restored = others(newer, 3);
        let mut whole = three_of_which_c_is_behind(1, &trimming(), 0);
        whole.start(2);
        whole.run_until("a quorum of three", ms(9000), |c| c.quorum_size() == 3);
        let mut c = restore_backup_in(whole, &restored, 40);
        restored.iter().for_each(|node| c.start(*node));
        c.run_until("a quorum of two", ms(10_000), |c| c.quorum_size() == 2);
        mark(&mut c, "since");
        c.oracle = Oracle::default();
        c.start(newer);
        c.heal_and_check();
        assert!(c.nodes.iter().all(|node| has(&node.store, "lost") && !has(&node.store, "since")));
        let kept = restored.iter().filter_map(|node| c.nodes[*node].kept_copy.as_ref());
        assert!(kept.into_iter().any(|kept| has(kept, "since") && !has(kept, "lost")));
    }
}

#[test]
fn a_single_monitor_goes_on_from_its_backup() {
    let mut c = restore_backup(1, 1, &[0], 4);
    c.start(0);
    mark(&mut c, "since");
    c.heal_and_check();
    assert!(has(&c.nodes[0].store, "since") && !has(&c.nodes[0].store, "lost"));
}

/// A monmap committed after the backup has a higher epoch than the quorum's, but is discarded anyway.
#[test]
fn the_monmap_of_a_discarded_history_is_discarded_too() {
    for (seed, newer) in seeds(3).flat_map(|seed| EACH.map(|newer| (seed, newer))) {
        let mut c = Cluster::up(seed, 3);
        c.run(ms(600));
        let backup: Vec<MemoryStore> = c.nodes.iter().map(|node| node.store.clone()).collect();
        propose_map(&mut c, 2, &[0, 1, 2]);
        mark(&mut c, "lost");
        (0..3).for_each(|node| c.kill(node));
        others(newer, 3).iter().for_each(|node| c.nodes[*node].store = backup[*node].clone());
        c.oracle = Oracle::default();
        others(newer, 3).iter().for_each(|node| c.start(*node));
        c.run_until("a quorum of two", ms(10_000), |c| c.quorum_size() == 2);
        mark(&mut c, "since");
        writes(&mut c, 3);
        c.start(newer);
        all_agree_with_the_quorum(&mut c, newer);
        assert!(c.nodes.iter().all(|node| node.consensus().monmap().epoch.0 == 1), "{}", c.describe());
    }
}

/// With two against two, neither history wins, so nothing is written until the administrator decides.
#[test]
fn without_a_majority_that_agrees_the_administrator_decides() {
    let mut c = Cluster::up(5, 4);
    writes(&mut c, 5);
    c.run(ms(600));
    let backup = c.nodes[0].store.clone();
    mark(&mut c, "lost");
    (0..4).for_each(|node| c.kill(node));
    // a, b and d are restored. d then loses its later commits and gets a copy of c's newer store.
    for node in [0, 1, 3] {
        c.nodes[node].store = backup.clone();
        c.oracle = Oracle::default();
        c.start(node);
    }
    c.run_until("a quorum of three", ms(10_000), |c| c.quorum_size() == 3);
    mark(&mut c, "since");
    (0..4).for_each(|node| c.kill(node));
    c.nodes[3].store = c.nodes[2].store.clone();
    (0..4).for_each(|node| c.start(node));
    c.run(ms(10_000));
    assert_eq!(c.leader(), None, "{}", c.describe());
    assert!(c.nodes.iter().all(|node| node.store.read("mon_sync", "in_sync").unwrap().is_none()));
    assert!(c.nodes[0].warnings.iter().any(|text| text.contains("sync_force")));
    c.execute(3, ConsensusCommand::SyncForce);
    c.run(ms(50));
    c.kill(3);
    c.start(3);
    c.heal_and_check();
    // d must not copy the history that it is discarding back from c.
    assert!(c.nodes.iter().all(|node| has(&node.store, "since") && !has(&node.store, "lost")));
    assert_eq!(c.quorum_size(), 4);
}

/// A learner's history can diverge too.
#[test]
fn a_diverged_learner_does_a_full_sync() {
    let mut c = Cluster::new(3, 4, 3, &Config::default());
    c.nodes[3].config.learner = true;
    (0..3).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    let mut write = Transaction::new();
    crate::cluster::put_learner(&mut write, 3);
    c.commit(write);
    c.start(3);
    c.run_until("the learner", ms(10_000), |c| c.nodes[3].consensus().role() == Role::Learner);
    c.run(ms(600));
    let backup: Vec<MemoryStore> = c.nodes.iter().map(|node| node.store.clone()).collect();
    mark(&mut c, "lost");
    writes(&mut c, 5);
    c.run(ms(600));
    (0..4).for_each(|node| c.kill(node));
    EACH.iter().for_each(|node| c.nodes[*node].store = backup[*node].clone());
    c.oracle = Oracle::default();
    EACH.iter().for_each(|node| c.start(*node));
    mark(&mut c, "since");
    writes(&mut c, 2);
    c.start(3);
    c.run_until("the learner", ms(10_000), |c| c.nodes[3].consensus().role() == Role::Learner);
    c.run(ms(1000));
    assert!(has(&c.nodes[3].store, "since") && !has(&c.nodes[3].store, "lost"));
}

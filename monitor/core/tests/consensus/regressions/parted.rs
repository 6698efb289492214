//! Members that come back from a backup go on without what was committed since, and give its numbers to other values.

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_store::MemoryStore;
use mon_types::kv::{KvRead, Transaction};

use super::sync::{three_of_which_c_is_behind, trimming};
use super::{SLOW, propose_map};
use crate::cluster::{Cluster, ms, seeds};
use crate::oracle::Oracle;

/// Which of three comes back with what the backup lacks.
const EACH: [usize; 3] = [0, 1, 2];

fn others(of: usize, count: usize) -> Vec<usize> {
    (0..count).filter(|node| *node != of).collect()
}

fn writes(c: &mut Cluster, count: usize) {
    for _ in 0..count {
        c.write_through(ms(10_000));
    }
}

fn has(store: &impl KvRead, key: &str) -> bool {
    store.read("kv", key).unwrap().is_some()
}

fn mark(c: &mut Cluster, key: &str) {
    let mut write = Transaction::new();
    write.put("kv", key, "x");
    c.commit(write);
    c.run(ms(600));
}

/// A cluster whose members `restored` were put back to a backup; nobody runs. `lost` values were committed since.
fn put_back(seed: u64, count: usize, restored: &[usize], lost: usize) -> Cluster {
    put_back_with(Cluster::up(seed, count), restored, lost)
}

fn put_back_with(mut c: Cluster, restored: &[usize], lost: usize) -> Cluster {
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
    // What was acknowledged and is not in the backup is lost, with its versions.
    c.oracle = Oracle::default();
    c
}

/// All but one were put back, and went on by themselves.
fn parted(seed: u64, newer: usize, lost: usize, since: usize) -> Cluster {
    let restored = others(newer, 3);
    let mut c = put_back(seed, 3, &restored, lost);
    restored.iter().for_each(|node| c.start(*node));
    c.run_until("a quorum of two", ms(10_000), |c| c.quorum_size() == 2);
    mark(&mut c, "since");
    writes(&mut c, since);
    c
}

fn all_agree_with_the_quorum(c: &mut Cluster, newer: usize) {
    c.settle_down();
    for node in &c.nodes {
        assert!(node.runs() && has(&node.store, "since") && !has(&node.store, "lost"), "{}", c.describe());
    }
    let kept = c.nodes[newer].kept_copy.as_ref().unwrap();
    assert!(has(kept, "lost") && !has(kept, "since"));
    assert!(c.nodes[newer].warnings.iter().any(|text| text.contains("gives up its own history")));
    assert!(others(newer, 3).iter().all(|node| c.nodes[*node].kept_copy.is_none()));
}

/// The restored ones took up the newer one's values after their own, and ended for good.
#[test]
fn who_has_parted_from_the_quorum_copies_everything() {
    for (seed, newer) in seeds(1).flat_map(|seed| EACH.map(|newer| (seed, newer))) {
        for (lost, since) in [(0, 0), (3, 0), (5, 5), (30, 2), (2, 30)] {
            let mut c = parted(seed, newer, lost, since);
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
            let mut c = parted(seed, newer, 3, 1);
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
fn whoever_dies_while_history_is_given_up() {
    for step in 0..24 {
        let newer = (step % 3) as usize;
        let mut c = parted(step, newer, 4, 2);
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

/// Nobody has written anything since the backup was put back, so nothing has to be given up.
#[test]
fn what_a_backup_lacks_comes_back_with_whoever_has_it() {
    for (seed, newer) in seeds(4).flat_map(|seed| EACH.map(|newer| (seed, newer))) {
        for count in [2, 3] {
            let newer = newer % count;
            let mut c = put_back(seed, count, &others(newer, count), 4);
            (0..count).for_each(|node| c.start(node));
            c.settle_down();
            assert!(c.nodes.iter().all(|node| has(&node.store, "lost") && node.kept_copy.is_none()));
        }
    }
}

/// The backup is older than every value that the others keep: there is nothing to compare.
#[test]
fn who_has_far_more_is_copied_from_and_what_that_replaces_is_kept() {
    for newer in EACH {
        let restored = others(newer, 3);
        let mut whole = three_of_which_c_is_behind(1, &trimming(), 0);
        whole.start(2);
        whole.run_until("a quorum of three", ms(9000), |c| c.quorum_size() == 3);
        let mut c = put_back_with(whole, &restored, 40);
        restored.iter().for_each(|node| c.start(*node));
        c.run_until("a quorum of two", ms(10_000), |c| c.quorum_size() == 2);
        mark(&mut c, "since");
        c.oracle = Oracle::default();
        c.start(newer);
        c.settle_down();
        assert!(c.nodes.iter().all(|node| has(&node.store, "lost") && !has(&node.store, "since")));
        let kept = restored.iter().filter_map(|node| c.nodes[*node].kept_copy.as_ref());
        assert!(kept.into_iter().any(|kept| has(kept, "since") && !has(kept, "lost")));
    }
}

#[test]
fn a_single_monitor_goes_on_from_its_backup() {
    let mut c = put_back(1, 1, &[0], 4);
    c.start(0);
    mark(&mut c, "since");
    c.settle_down();
    assert!(has(&c.nodes[0].store, "since") && !has(&c.nodes[0].store, "lost"));
}

/// A map that was made since the backup has a higher epoch than the quorum's, and is void all the same.
#[test]
fn the_monmap_of_a_history_that_is_given_up_is_given_up_too() {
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

/// Two and two: nobody can tell who is right, so nobody writes until the administrator has said so.
#[test]
fn without_a_majority_that_agrees_the_administrator_decides() {
    let mut c = Cluster::up(5, 4);
    writes(&mut c, 5);
    c.run(ms(600));
    let backup = c.nodes[0].store.clone();
    mark(&mut c, "lost");
    (0..4).for_each(|node| c.kill(node));
    // a, b and d were put back; d then lost what it did since, and got the newer store of c.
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
    c.order(3, ConsensusCommand::SyncForce);
    c.run(ms(50));
    c.kill(3);
    c.start(3);
    c.settle_down();
    // It was not to copy what it had from c.
    assert!(c.nodes.iter().all(|node| has(&node.store, "since") && !has(&node.store, "lost")));
    assert_eq!(c.quorum_size(), 4);
}

/// A learner has a past, too.
#[test]
fn a_learner_that_has_parted_copies_everything() {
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

//! An acknowledged write is on a majority of disks, and waits for no more than that.

use mon_types::kv::KvRead;

use crate::cluster::{Cluster, ms};

const SLOW: Option<(u64, u64)> = Some((200_000, 200_000));

/// Proposes a write and returns whether it is acknowledged within 50 ms. The `slow` disks take 200 ms to fsync.
fn is_acked_quickly(slow: &[usize], dead: &[usize]) -> bool {
    let mut c = Cluster::up(1, 3);
    for node in dead {
        c.kill(*node);
    }
    c.run(ms(100));
    for node in slow {
        c.nodes[*node].sync_us = SLOW;
    }
    let before = c.oracle.acked_count();
    c.propose_at(0).unwrap();
    c.run(ms(50));
    let quick = c.oracle.acked_count() > before;
    c.run(ms(1000));
    assert!(c.oracle.acked_count() > before);
    for node in slow {
        c.nodes[*node].sync_us = None;
    }
    c.heal_and_check();
    quick
}

#[test]
fn a_majority_of_disks_decides() {
    assert!(is_acked_quickly(&[], &[]));
    assert!(is_acked_quickly(&[2], &[]), "one slow peon delays nothing");
    assert!(!is_acked_quickly(&[1, 2], &[]), "an acceptance counts only once it is on disk");
    assert!(!is_acked_quickly(&[0], &[2]), "the leader's own too");
    assert!(!is_acked_quickly(&[1], &[2]));
}

#[test]
fn the_commit_record_is_not_waited_for() {
    let mut c = Cluster::up(2, 3);
    c.write();
    assert!(c.nodes[0].store.unsynced_batches() > 0, "the record is there, and not synced");
    c.nodes[0].crash(0);
    c.start(0);
    c.heal_and_check();
}

/// A ceph-mon that is alone does not look for an accepted value.
#[test]
fn a_monitor_that_is_alone_syncs_the_commit_record() {
    let mut c = Cluster::up(2, 1);
    c.write();
    let committed = c.nodes[0].consensus().last_committed();
    c.nodes[0].crash(0);
    assert_eq!(c.nodes[0].store.read_version("paxos", "last_committed"), Ok(committed));
}

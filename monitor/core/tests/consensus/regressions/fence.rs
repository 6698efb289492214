//! After a restore or a forced monmap change, a monitor with the old store never overwrites the new quorum.

use std::time::Duration;

use mon_core::effect::{Effect, Halt};
use mon_core::event::Event;
use mon_store::{KvStore, MemoryStore};
use mon_types::encode::Encode;
use mon_types::id::{Epoch, Rank, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{ElectionOp, MMonElection, MMonProbe, Message, ProbeOp};

use super::divergence::{has, mark, others, writes};
use super::propose_map;
use super::sync::{three_of_which_c_is_behind, trimming};
use crate::cluster::{Cluster, monmap, ms, put_map};
use crate::node::addrs;
use crate::oracle::Oracle;

/// Returns a running cluster that has trimmed every value of its backup and has a newer monmap, and that backup.
fn far_ahead_of_backup(seed: u64) -> (Cluster, MemoryStore) {
    let mut c = three_of_which_c_is_behind(seed, &trimming(), 0);
    c.start(2);
    c.run_until("a quorum of three", ms(9000), |c| c.quorum_size() == 3);
    c.run(ms(600));
    let backup = c.nodes[0].store.clone();
    propose_map(&mut c, 7, &[0, 1, 2]);
    mark(&mut c, "lost");
    writes(&mut c, 40);
    c.run(ms(600));
    (c, backup)
}

fn restore(c: &mut Cluster, node: usize, backup: &MemoryStore, mut write: Transaction) {
    mon_core::request_fence(&mut write);
    c.nodes[node].store = backup.clone();
    c.nodes[node].store.apply(&[write], true).unwrap();
    c.nodes[node].committed = 0;
    c.oracle = Oracle::default();
    c.start(node);
}

fn is_fenced(c: &Cluster) -> bool {
    c.leader().is_some_and(|leader| c.nodes[leader].consensus().first_committed().0 > 1 << 32)
}

/// The crash falls on every step between the first election and the restart of the log.
#[test]
fn an_old_member_copies_the_restored_store_and_keeps_its_own() {
    for step in 0..48 {
        let (mut c, backup) = far_ahead_of_backup(step % 4);
        let old = (step % 3) as usize;
        let restored = others(old, 3);
        (0..3).for_each(|node| c.kill(node));
        restored.iter().for_each(|node| restore(&mut c, *node, &backup, Transaction::new()));
        c.run(Duration::from_micros(step * 500));
        let crashed = restored[(step % 2) as usize];
        c.crash(crashed);
        c.start(crashed);
        c.run_until("the fence", ms(10_000), is_fenced);
        mark(&mut c, "since");
        if step % 5 == 0 {
            restored.iter().for_each(|node| c.kill(*node));
        }
        c.start(old);
        c.heal_and_check();
        assert!(c.nodes.iter().all(|node| has(&node.store, "since") && !has(&node.store, "lost")));
        assert!(has(c.nodes[old].kept_copy.as_ref().unwrap(), "lost"));
    }
}

#[test]
fn a_dropped_member_exits_although_its_monmap_was_newer() {
    for survivors in [&[0][..], &[0, 1]] {
        let (mut c, backup) = far_ahead_of_backup(1);
        (0..3).for_each(|node| c.kill(node));
        c.start(2);
        for node in survivors {
            let mut shrink = Transaction::new();
            put_map(&mut shrink, &monmap(2, survivors));
            restore(&mut c, *node, &backup, shrink);
            c.run(ms(3000));
        }
        c.run_until("the exit", ms(30_000), |c| c.nodes[2].halted == Some(Halt::Removed));
        c.run_until("the fence", ms(10_000), is_fenced);
        assert!(survivors.iter().all(|node| !has(&c.nodes[*node].store, "lost")));
    }
}

#[test]
fn one_restored_member_yields_to_a_running_quorum() {
    let (mut c, backup) = far_ahead_of_backup(2);
    c.kill(0);
    restore(&mut c, 0, &backup, Transaction::new());
    c.heal_and_check();
    assert!(!is_fenced(&c) && c.nodes.iter().all(|node| has(&node.store, "lost")));
    assert_eq!(c.nodes[0].store.read("moncluster", "fence"), Ok(None));
}

#[test]
fn a_member_that_is_restored_late_joins_the_restored_quorum() {
    let (mut c, backup) = far_ahead_of_backup(3);
    (0..3).for_each(|node| c.kill(node));
    [1, 2].into_iter().for_each(|node| restore(&mut c, node, &backup, Transaction::new()));
    c.run_until("the fence", ms(10_000), is_fenced);
    mark(&mut c, "since");
    restore(&mut c, 0, &backup, Transaction::new());
    c.heal_and_check();
    assert!(c.nodes.iter().all(|node| has(&node.store, "since")));
}

/// It took the missing key of the fence for version 0, which is the end of its empty log.
#[test]
fn an_empty_store_with_a_fenced_monmap_sets_no_fence() {
    let mut c = Cluster::new(0, 3, 3, &trimming());
    c.start(0);
    c.call(0, |consensus, cx| consensus.set_monmap(cx, &monmap(63_000_000, &[0, 1, 2]), &Default::default()));
    c.run(ms(100));
    assert_eq!(c.nodes[0].consensus().last_committed().0, 0);
}

#[test]
fn dropped_members_that_find_each_other_first_are_reported_as_a_second_quorum() {
    let (mut c, backup) = far_ahead_of_backup(1);
    (0..3).for_each(|node| c.kill(node));
    let mut shrink = Transaction::new();
    put_map(&mut shrink, &monmap(2, &[0]));
    c.nodes[0].is_unchecked = true;
    restore(&mut c, 0, &backup, shrink);
    c.run_until("the fence", ms(10_000), is_fenced);
    c.isolate(0);
    (1..3).for_each(|node| c.start(node));
    c.run_until("their quorum", ms(5000), |c| c.nodes[1].consensus().view().is_some());
    c.run(ms(8000));
    c.heal();
    c.run(ms(15_000));
    assert!(c.nodes.iter().all(|node| node.is_running() && node.consensus().second_quorum().count() > 0));
}

/// As the leader it would issue the epochs that the OSDs already have.
#[test]
fn a_ceph_mon_joins_only_after_the_pause() {
    for is_ceph_mon in [false, true] {
        let (mut c, backup) = far_ahead_of_backup(0);
        let set_paused = |c: &mut Cluster, is_paused| {
            for node in 1..3 {
                c.call(node, |consensus, cx| Ok(consensus.set_paused(cx, is_paused)?));
            }
        };
        (0..3).for_each(|node| c.kill(node));
        (1..3).for_each(|node| restore(&mut c, node, &backup, Transaction::new()));
        set_paused(&mut c, true);
        c.run_until("the fence", ms(10_000), is_fenced);
        c.nodes[0].config.ceph_mon_rule = is_ceph_mon;
        c.start(0);
        c.run(ms(20_000));
        assert_eq!(c.quorum_size(), if is_ceph_mon { 2 } else { 3 });
        set_paused(&mut c, false);
        c.run_until("a quorum of three", ms(8000), |c| c.quorum_size() == 3);
    }
}

/// It would lead, or a fence would stay due. Its store is from just before the backup, so it needs no sync.
#[test]
fn a_ceph_mon_gets_no_vote_from_a_store_that_has_no_fence_yet() {
    let (mut c, _) = far_ahead_of_backup(0);
    (0..3).for_each(|node| c.kill(node));
    for node in 1..3 {
        let own = c.nodes[node].store.clone();
        restore(&mut c, node, &own, Transaction::new());
        c.kill(node);
    }
    c.nodes[0].config.ceph_mon_rule = true;
    [0, 1].into_iter().for_each(|node| c.start(node));
    c.run(ms(30_000));
    assert!(c.nodes[1].consensus().view().is_none());
    c.start(2);
    c.run_until("the fence", ms(20_000), is_fenced);
}

/// As after a shrink that was undone by injecting the old monmap. A member that is paused stays out.
#[test]
fn a_request_does_not_disturb_a_quorum_of_ceph_mons() {
    for is_paused in [false, true] {
        let (mut c, _) = far_ahead_of_backup(0);
        (0..3).for_each(|node| c.kill(node));
        for node in 1..3 {
            c.nodes[node].config.ceph_mon_rule = true;
            c.start(node);
        }
        c.run_until("their quorum", ms(20_000), |c| c.quorum_size() == 2);
        let own = c.nodes[0].store.clone();
        restore(&mut c, 0, &own, Transaction::new());
        c.call(0, |consensus, cx| Ok(consensus.set_paused(cx, is_paused)?));
        c.run(ms(15_000));
        let epoch = c.nodes[1].consensus().epoch();
        c.run(ms(15_000));
        assert_eq!((c.quorum_size(), c.nodes[1].consensus().epoch()), (if is_paused { 2 } else { 3 }, epoch));
        assert!(!is_fenced(&c));
    }
}

#[test]
fn a_request_that_the_leader_lacks_does_not_fire_later() {
    let (mut c, _) = far_ahead_of_backup(0);
    let peon = others(c.leader().unwrap(), 3)[0];
    c.kill(peon);
    let own = c.nodes[peon].store.clone();
    restore(&mut c, peon, &own, Transaction::new());
    c.run(ms(10_000));
    assert_eq!((c.quorum_size(), is_fenced(&c)), (3, false));
    assert_eq!(c.nodes[peon].store.read("moncluster", "fence"), Ok(None));
}

#[test]
fn a_lost_majority_that_returns_together_and_reaches_the_survivor_exits() {
    for (seed, gap_ms) in [(0, 0), (1, 1), (2, 1000), (3, 3000)] {
        let (mut c, backup) = far_ahead_of_backup(seed);
        (0..3).for_each(|node| c.kill(node));
        c.run(ms(5000));
        let mut shrink = Transaction::new();
        put_map(&mut shrink, &monmap(2, &[0]));
        c.nodes[0].is_unchecked = true;
        restore(&mut c, 0, &backup, shrink);
        c.run_until("the fence", ms(10_000), is_fenced);
        c.start(1);
        c.run(ms(gap_ms));
        c.start(2);
        c.run_until("their exits", ms(15_000), |c| {
            c.nodes[1..].iter().all(|it| it.halted == Some(Halt::Removed))
        });
        assert!(c.nodes[1..].iter().all(|node| has(&node.store, "lost")));
    }
}

/// They have committed nothing since, and have never met it.
#[test]
fn an_idle_quorum_that_restarts_beside_a_shrunk_member_goes_on() {
    let (mut c, backup) = far_ahead_of_backup(0);
    c.kill(0);
    c.run(ms(10_000));
    c.isolate(0);
    let mut shrink = Transaction::new();
    put_map(&mut shrink, &monmap(2, &[0]));
    c.nodes[0].is_unchecked = true;
    restore(&mut c, 0, &backup, shrink);
    c.run(ms(10_000));
    (1..3).for_each(|node| c.crash(node));
    c.heal();
    for node in 1..3 {
        c.start(node);
        c.run(ms(10_000));
    }
    assert!(c.nodes.iter().all(|node| node.is_running() && node.consensus().view().is_some()));
}

/// A ceph-mon adopts the monmap of an election message or a probe reply, and then exits or wipes its store. When a peer
/// returns, it first delivers what it has queued since before its election.
#[test]
fn a_recovered_monitor_shows_its_monmap_only_to_a_ceph_mon_that_cannot_have_served_since() {
    for (has_quorum, lead) in [(true, 0), (false, 1), (false, 0)] {
        let (mut c, backup) = far_ahead_of_backup(0);
        (0..3).for_each(|node| c.kill(node));
        (0..2).for_each(|node| restore(&mut c, node, &backup, Transaction::new()));
        c.run_until("the fence", ms(10_000), is_fenced);
        c.run(ms(1000));
        c.kill(0);
        c.run(ms(3000));
        let (old, base) = (monmap(7, &[0, 1, 2]), backup.read_version("paxos", "last_committed").unwrap());
        let probe = MMonProbe { has_ever_joined: true, ..MMonProbe::new(old.fsid, ProbeOp::Probe, "c") };
        let reply = MMonProbe {
            op: ProbeOp::Reply,
            monmap: old.to_bytes(),
            paxos_last_version: Version(base.0 + lead * 20),
            quorum: if has_quorum { [Rank(0), Rank(2)].into() } else { [].into() },
            ..probe.clone()
        };
        let proposal = MMonElection {
            monmap: old.to_bytes(),
            ..MMonElection::new(old.fsid, ElectionOp::Propose, Epoch(9))
        };
        let mut gets_monmap = |message: Message| {
            c.run(ms(1000));
            let event = Event::PeerMessage { peer: addrs(2), message: Box::new(message.with_tid(0)) };
            c.nodes[1].handle(c.time, event, &mut c.oracle).iter().any(|effect| {
                matches!(effect, Effect::Send { message, .. }
                    if matches!(message.message, Message::Election(_) | Message::Probe(MMonProbe { op: ProbeOp::Reply, .. })))
            })
        };
        assert!(!gets_monmap(probe.into()) && !gets_monmap(proposal.into()));
        assert_eq!((0..60).any(|_| gets_monmap(reply.clone().into())), !has_quorum && lead == 0);
    }
}

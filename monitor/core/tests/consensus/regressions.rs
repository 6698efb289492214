//! Minimal regression tests for bugs found by the simulator (docs/internals/testing.md).

mod divergence;
mod elections;
mod fence;
mod forced_sync;
mod leaving;
mod ranks;
mod rivals;
mod scores;
mod sync;

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::effect::{Effect, Halt};
use mon_core::event::Event;
use mon_core::quorum::ConsensusCommand;
use mon_store::KvStore;
use mon_types::addr::AddrVec;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Rank, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{MMonProbe, Message, ProbeOp};

use crate::cluster::{Cluster, monmap, ms, put_map, seeds};
use crate::node::{addrs, fsid};

const SLOW: Option<(u64, u64)> = Some((50_000, 50_000));

fn propose_map(c: &mut Cluster, epoch: u32, members: &[usize]) {
    let leader = c.leader().unwrap();
    let mut write = Transaction::new();
    put_map(&mut write, &monmap(epoch, members));
    c.serial += 1;
    let serial = c.serial;
    write.put("kv", format!("w{serial}"), "x");
    let time = c.time;
    let effects = c.nodes[leader].propose(time, serial, write, &mut c.oracle).unwrap();
    c.apply_effects(leader, effects);
}

/// Marks the store as after an interrupted sync, so that it needs a full sync from any provider.
fn mark_half_synced(c: &mut Cluster, node: usize) {
    let mut write = Transaction::new();
    write.put_u64("mon_sync", "in_sync", 1);
    c.nodes[node].store.apply(&[write], true).unwrap();
}

/// Whether a full sync has wiped the store.
fn is_wiped(c: &Cluster, node: usize) -> bool {
    c.nodes[node].store.read("paxos", "last_committed").unwrap().is_none()
}

/// Creates a and b, where b has accepted a monmap with `members` and only a knows that it is committed.
fn monmap_committed_only_on_a(seed: u64, members: &[usize]) -> Cluster {
    let mut c = Cluster::new(seed, 3, 2, &Config::default());
    c.start(0);
    c.start(1);
    c.run_until("a quorum of two", ms(3000), |c| c.quorum_size() == 2);
    c.write();
    c.run(ms(100));
    assert_eq!(c.leader(), Some(0));
    // b accepts at once, a some time after it.
    c.nodes[0].sync_us = SLOW;
    propose_map(&mut c, 2, members);
    c.run(ms(20));
    c.isolate(0);
    c.run(ms(100));
    assert_eq!(c.nodes[0].store.read_u64("monmap", "last_committed").unwrap(), Some(2), "a has committed it");
    assert_eq!(c.nodes[1].store.read_u64("monmap", "last_committed").unwrap(), Some(1), "b does not know");
    c
}

#[test]
fn survivor_of_two_continues_when_the_removed_member_never_returns() {
    for seed in seeds(4) {
        let mut c = monmap_committed_only_on_a(seed, &[1]);
        c.crash(0);
        c.heal();
        c.run_until("b alone", ms(6000), |c| c.leader() == Some(1) && c.quorum_size() == 1);
        c.write_with_retry(ms(1000));
        c.oracle.check_nothing_lost(1, &c.nodes[1].store);
    }
}

#[test]
fn survivor_of_two_continues_after_a_restart() {
    let mut c = monmap_committed_only_on_a(7, &[1]);
    c.crash(0);
    c.crash(1);
    c.heal();
    c.start(1);
    // b cannot know that a was not a ceph-mon, which could still serve reads under its lease.
    c.run_until("b alone", ms(17_000), |c| c.leader() == Some(1));
    c.write_with_retry(ms(1000));
}

/// Found by the simulator (seed 38062141).
#[test]
fn survivor_of_two_continues_despite_a_forced_sync() {
    let mut c = monmap_committed_only_on_a(7, &[1]);
    c.crash(0);
    c.execute(1, ConsensusCommand::SyncForce);
    c.run(ms(100));
    c.crash(1);
    c.heal();
    c.start(1);
    c.run_until("b alone", ms(17_000), |c| c.leader() == Some(1));
    assert!(c.nodes[1].warnings.iter().any(|text| text.starts_with("cancelling the forced store sync")));
    c.write_with_retry(ms(1000));
    c.oracle.check_nothing_lost(1, &c.nodes[1].store);
}

#[test]
fn survivor_of_two_continues_when_the_replaced_member_never_returns() {
    for seed in seeds(4) {
        let mut c = monmap_committed_only_on_a(seed, &[1, 2]);
        c.crash(0);
        c.heal();
        c.start(2);
        c.run_until("b with c", ms(10_000), |c| c.leader() == Some(1) && c.quorum_size() == 2);
        c.write_with_retry(ms(1000));
        c.oracle.check_nothing_lost(1, &c.nodes[1].store);
    }
}

#[test]
fn a_removed_leader_stays_until_the_others_have_the_map() {
    for seed in seeds(4) {
        let mut c = monmap_committed_only_on_a(seed, &[1]);
        assert!(c.nodes[0].is_running(), "no peer has the new monmap yet");
        c.heal();
        c.run_until("b alone", ms(1500), |c| c.leader() == Some(1));
        c.run_until("a to exit", ms(1000), |c| c.nodes[0].halted == Some(Halt::Removed));
    }
}

/// Regression: a remaining member reported a monmap and values that were not yet durable. The removed member exited
/// while a power loss could still erase them everywhere (seed 274).
#[test]
fn a_removed_member_is_sent_only_durable_state() {
    let mut c = Cluster::up(3, 2);
    c.write();
    c.run(ms(100));
    assert!(c.nodes[1].store.unsynced_batches() > 0, "b has the value, but has not fsynced it");
    let mut question = MMonProbe::new(fsid(), ProbeOp::Probe, "c".to_owned());
    question.has_ever_joined = true;
    let event = Event::PeerMessage { peer: addrs(2), message: question.into() };
    let time = c.time;
    let at_once = c.nodes[1].handle(time, event, &mut c.oracle);
    let answers = at_once.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count();
    assert_eq!(answers, 0, "the answer waits for the disk");
    c.apply_effects(1, at_once);
    c.run(ms(100));
    assert_eq!(c.nodes[1].store.unsynced_batches(), 0);
}

/// Regression: a ping crashed a ceph-mon that had the new monmap slightly earlier than the removed monitor.
#[test]
fn a_monitor_that_accepted_its_removal_pings_no_ceph_mon() {
    // With `ceph_mon_rule`, a monitor does not identify itself as moncluster.
    let config = Config { ceph_mon_rule: true, ..Config::default() };
    let mut c = Cluster::new(3, 3, 3, &config);
    (0..3).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    c.write();
    c.run(ms(100));
    // The last node accepts at once, and receives the commit more than one ping interval later.
    for node in [0, 1] {
        c.nodes[node].sync_us = Some((2_500_000, 2_500_000));
    }
    propose_map(&mut c, 2, &[0, 1]);
    c.run(ms(100));
    let before = [1, 2].map(|node| c.nodes[node].pings);
    c.run(ms(1500));
    assert!(c.nodes[2].halted.is_none() && c.nodes[2].consensus().monmap().size() == 3, "not decided yet");
    assert!(c.nodes[1].pings > before[0], "b pings on");
    assert_eq!(c.nodes[2].pings, before[1]);
}

/// Regression: ceph-mon 18 crashed on a ping from a rank that the new monmap did not have.
#[test]
fn a_removed_monitor_sends_no_pings() {
    let mut c = monmap_committed_only_on_a(3, &[1]);
    let (a, b) = (c.nodes[0].pings, c.nodes[1].pings);
    c.run(ms(3000));
    assert!(c.nodes[0].is_running(), "it is still trying to send the new monmap");
    assert!(c.nodes[1].pings > b, "b pings on");
    assert_eq!(c.nodes[0].pings, a);
}

#[test]
fn a_restarted_removed_monitor_sends_the_monmap_and_exits() {
    for seed in seeds(4) {
        let mut c = monmap_committed_only_on_a(seed, &[1]);
        c.kill(0);
        c.kill(1);
        c.heal();
        c.start(0);
        c.start(1);
        c.run_until("b alone", ms(1500), |c| c.leader() == Some(1));
        c.run_until("a to exit", ms(1000), |c| c.nodes[0].halted == Some(Halt::Removed));
        // It does not wait forever if no peer is up.
        c.kill(1);
        c.start(0);
        c.run(ms(6000));
        assert_eq!(c.nodes[0].halted, Some(Halt::Removed));
    }
}

#[test]
fn a_committed_map_outlives_a_power_cut() {
    let mut c = Cluster::up(3, 2);
    c.run(ms(50));
    propose_map(&mut c, 2, &[1]);
    c.run_until("a to exit", ms(2000), |c| c.nodes[0].halted == Some(Halt::Removed));
    c.nodes[1].crash(0);
    c.start(1);
    assert_eq!(c.nodes[1].store.read_u64("monmap", "last_committed").unwrap(), Some(2));
    c.run_until("b alone", ms(1000), |c| c.leader() == Some(1));
}

/// Regression: a member that was removed, wiped and added again replayed the old monmaps in batches. It restarted
/// at one in which it was the only member, treated that as current, and chose values alone (seed 3500).
#[test]
fn a_monitor_catching_up_does_not_treat_an_old_monmap_as_current() {
    let mut c = Cluster::new(1, 3, 3, &Config::default());
    c.isolate(2);
    c.start(2);
    let mut shown = MMonProbe::new(fsid(), ProbeOp::Reply, "a".to_owned());
    (shown.paxos_first_version, shown.paxos_last_version, shown.has_ever_joined) =
        (Version(1), Version(3), true);
    shown.monmap = monmap(7, &[0, 2]).to_bytes();
    c.feed(2, Event::PeerMessage { peer: addrs(0), message: shown.into() });
    c.run(ms(50));
    let mut past = Transaction::new();
    put_map(&mut past, &monmap(1, &[2]));
    c.nodes[2].store.apply(&[past], true).unwrap();
    c.crash(2);
    c.run(ms(10));
    c.start(2);
    c.run(ms(3000));
    let consensus = c.nodes[2].consensus();
    assert_eq!((consensus.monmap().epoch, consensus.role()), (MapEpoch(7), Role::Probing));
}

/// ceph-mon aborts on a ping from an address that its monmap lacks.
#[test]
fn a_joining_monitor_pings_no_ceph_mon_until_it_is_a_member() {
    let mut c = Cluster::new(1, 4, 3, &Config { ceph_mon_rule: true, ..Config::default() });
    (0..3).for_each(|node| c.start(node));
    crate::ceph_mon_rule::wait_for_stable_quorum(&mut c);
    c.start(3);
    c.run(ms(5000));
    assert_eq!(c.nodes[3].pings, 0);

    let mut write = Transaction::new();
    put_map(&mut write, &monmap(2, &[0, 1, 2, 3]));
    c.commit(write);
    c.run_until("a ping of the new member", ms(20_000), |c| c.nodes[3].pings > 0);
}

/// The first quorum commits an absent member of `mon_initial_members` with a blank address.
#[test]
fn a_monitor_listed_without_an_address_requests_to_join() {
    let mut c = Cluster::new(1, 3, 3, &Config::default());
    c.isolate(2);
    c.start(2);
    let mut map = monmap(1, &[0, 1, 2]);
    map.mons.get_mut("c").unwrap().addrs = AddrVec::msgr2("0.0.0.0:0".parse().unwrap());
    let mut reply = MMonProbe::new(fsid(), ProbeOp::Reply, "a".to_owned());
    (reply.monmap, reply.has_ever_joined) = (map.to_bytes(), true);
    (reply.quorum, reply.leader) = ([Rank(0), Rank(1)].into(), Some(Rank(0)));
    // The first reply only brings the monmap.
    c.feed(2, Event::PeerMessage { peer: addrs(0), message: reply.clone().into() });
    c.run(ms(50));
    assert!(c.nodes[2].warnings.is_empty(), "{:?}", c.nodes[2].warnings);

    let (time, event) = (c.time, Event::PeerMessage { peer: addrs(0), message: reply.into() });
    let effects = c.nodes[2].handle(time, event, &mut c.oracle);
    let is_join = |effect: &Effect| match effect {
        Effect::Send { to, message, .. } => *to == addrs(0) && matches!(message.message, Message::Join(_)),
        _ => false,
    };
    assert!(effects.iter().any(is_join), "{effects:?}");
    assert_eq!(c.nodes[2].consensus().role(), Role::Probing);
}

//! What the simulator (docs/internals/testing.md) found, each as the shortest story that shows it.

mod elections;
mod forced_sync;
mod leaving;
mod parted;
mod ranks;
mod scores;
mod sync;

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::effect::{Effect, Halt};
use mon_core::event::Event;
use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{MMonProbe, ProbeOp};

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
    c.carry_out(leader, effects);
}

/// As after a sync that was cut short: the store must be filled anew, by whomever.
fn mark_half_synced(c: &mut Cluster, node: usize) {
    let mut write = Transaction::new();
    write.put_u64("mon_sync", "in_sync", 1);
    c.nodes[node].store.apply(&[write], true).unwrap();
}

/// Whether a copy has begun to take the place of what was there.
fn is_emptied(c: &Cluster, node: usize) -> bool {
    c.nodes[node].store.read("paxos", "last_committed").unwrap().is_none()
}

/// a and b, of which b has accepted that `members` follow them, and a alone knows that this is committed.
fn known_to_a_alone(seed: u64, members: &[usize]) -> Cluster {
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
fn of_two_the_one_that_stays_goes_on_when_the_other_is_gone_for_good() {
    for seed in seeds(4) {
        let mut c = known_to_a_alone(seed, &[1]);
        c.crash(0);
        c.heal();
        c.run_until("b alone", ms(6000), |c| c.leader() == Some(1) && c.quorum_size() == 1);
        c.write_through(ms(1000));
        c.oracle.nothing_lost(1, &c.nodes[1].store);
    }
}

#[test]
fn of_two_the_one_that_stays_goes_on_after_a_restart_too() {
    let mut c = known_to_a_alone(7, &[1]);
    c.crash(0);
    c.crash(1);
    c.heal();
    c.start(1);
    // It cannot know that a was no stock monitor, which could still read under its lease.
    c.run_until("b alone", ms(17_000), |c| c.leader() == Some(1));
    c.write_through(ms(1000));
}

#[test]
fn of_two_one_can_be_replaced_and_gone_for_good() {
    for seed in seeds(4) {
        let mut c = known_to_a_alone(seed, &[1, 2]);
        c.crash(0);
        c.heal();
        c.start(2);
        c.run_until("b with c", ms(10_000), |c| c.leader() == Some(1) && c.quorum_size() == 2);
        c.write_through(ms(1000));
        c.oracle.nothing_lost(1, &c.nodes[1].store);
    }
}

#[test]
fn a_removed_leader_stays_until_the_others_have_the_map() {
    for seed in seeds(4) {
        let mut c = known_to_a_alone(seed, &[1]);
        assert!(c.nodes[0].runs(), "it has told nobody yet");
        c.heal();
        c.run_until("b alone", ms(1500), |c| c.leader() == Some(1));
        c.run_until("the end of a", ms(1000), |c| c.nodes[0].halted == Some(Halt::Removed));
    }
}

/// A remaining member showed the map and the values that it had yet to write, and the removed member went when a power cut could
/// still take them from all (seed 274).
#[test]
fn a_removed_member_is_shown_what_outlives_a_power_cut() {
    let mut c = Cluster::up(3, 2);
    c.write();
    c.run(ms(100));
    assert!(c.nodes[1].store.unsynced_batches() > 0, "b has the value, and not for sure");
    let mut question = MMonProbe::new(fsid(), ProbeOp::Probe, "c".to_owned());
    question.has_ever_joined = true;
    let event = Event::PeerMessage { peer: addrs(2), message: question.into() };
    let time = c.time;
    let at_once = c.nodes[1].handle(time, event, &mut c.oracle);
    let answers = at_once.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count();
    assert_eq!(answers, 0, "the answer waits for the disk");
    c.carry_out(1, at_once);
    c.run(ms(100));
    assert_eq!(c.nodes[1].store.unsynced_batches(), 0);
}

/// The same, when the others had the new map a moment earlier than the one that it removed.
#[test]
fn who_accepts_its_removal_pings_no_stock_monitor() {
    // A monitor that keeps to the stock rule does not show that it is ours.
    let config = Config { stock_rule: true, ..Config::default() };
    let mut c = Cluster::new(3, 3, 3, &config);
    (0..3).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    c.write();
    c.run(ms(100));
    // The last one accepts at once, and hears of the decision after more than one interval between pings.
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

/// A stock monitor of 18 ended when it was pinged under a rank that the new map did not have.
#[test]
fn a_removed_monitor_pings_nobody() {
    let mut c = known_to_a_alone(3, &[1]);
    let (a, b) = (c.nodes[0].pings, c.nodes[1].pings);
    c.run(ms(3000));
    assert!(c.nodes[0].runs(), "it still looks for somebody to tell");
    assert!(c.nodes[1].pings > b, "b pings on");
    assert_eq!(c.nodes[0].pings, a);
}

#[test]
fn a_removed_monitor_that_is_started_again_shows_the_map_and_stops() {
    for seed in seeds(4) {
        let mut c = known_to_a_alone(seed, &[1]);
        c.kill(0);
        c.kill(1);
        c.heal();
        c.start(0);
        c.start(1);
        c.run_until("b alone", ms(1500), |c| c.leader() == Some(1));
        c.run_until("the end of a", ms(1000), |c| c.nodes[0].halted == Some(Halt::Removed));
        // With nobody there it does not wait for ever.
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
    c.run_until("the end of a", ms(2000), |c| c.nodes[0].halted == Some(Halt::Removed));
    c.nodes[1].crash(0);
    c.start(1);
    assert_eq!(c.nodes[1].store.read_u64("monmap", "last_committed").unwrap(), Some(2));
    c.run_until("b alone", ms(1000), |c| c.leader() == Some(1));
}

/// A member that was removed, wiped and added again went through the maps of its past part by part. Started anew in one in
/// which it had been the only member, it took that for the present and chose values alone (seed 3500).
#[test]
fn who_catches_up_does_not_take_a_map_of_the_past_for_the_present() {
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

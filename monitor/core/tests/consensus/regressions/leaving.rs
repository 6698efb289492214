//! When a removed member stops.

use mon_core::effect::Halt;
use mon_core::event::Event;
use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::message::{MMonProbe, ProbeOp};

use super::propose_map;
use crate::cluster::{Cluster, monmap, ms, put_map, seeds};
use crate::node::{addrs, fsid, name};

/// Each question of a removed member was answered after a synced write of its own. With disks that take as long as it
/// takes to ask again, they piled up before the only answers that mattered.
#[test]
fn slow_disks_do_not_keep_who_was_removed() {
    for seed in seeds(10) {
        let mut c = Cluster::up(seed, 3);
        c.run(ms(100));
        c.weather.sync_us = (400_000, 400_000);
        let removed = c.leader().unwrap();
        let stay: Vec<usize> = (0..3).filter(|node| *node != removed).collect();
        propose_map(&mut c, 2, &stay);
        c.run_until("the end of the removed leader", ms(3500), |c| {
            c.nodes[removed].halted == Some(Halt::Removed)
        });
    }
}

/// However many ask, and however often, one write is under way for them, and each is answered.
#[test]
fn all_who_leave_are_shown_the_map_by_one_write() {
    let mut c = Cluster::up(5, 3);
    c.run(ms(100));
    c.weather.sync_us = (400_000, 400_000);
    let before = c.nodes[1].disk.len();
    for _ in 0..20 {
        for gone in [3, 4] {
            let mut question = MMonProbe::new(fsid(), ProbeOp::Probe, name(gone));
            question.has_ever_joined = true;
            c.feed(1, Event::PeerMessage { peer: addrs(gone), message: question.into() });
        }
    }
    assert_eq!(c.nodes[1].disk.len(), before + 1);
    c.run(ms(410));
    assert_eq!(c.nodes[1].disk.len(), 1, "for those who asked since");
    c.run(ms(400));
    assert_eq!(c.nodes[1].disk.len(), 0);
}

/// What a member shows that has a map and all values.
fn answer(of: usize, epoch: u32, members: &[usize]) -> Event {
    let mut shown = MMonProbe::new(fsid(), ProbeOp::Reply, name(of));
    (shown.paxos_first_version, shown.paxos_last_version, shown.has_ever_joined) =
        (Version(1), Version(3), true);
    shown.monmap = monmap(epoch, members).to_bytes();
    Event::PeerMessage { peer: addrs(of), message: shown.into() }
}

/// A member with the map that removed us need not have the next one, which may be on the disk of the one alone that showed it.
#[test]
fn who_had_an_earlier_map_is_asked_again() {
    let mut c = Cluster::new(1, 5, 5, &mon_core::config::Config::default());
    let mut past = Transaction::new();
    put_map(&mut past, &monmap(2, &[1, 2, 3, 4]));
    past.put_u64("monitor", "joined", 1);
    c.nodes[0].store.apply(&[past], true).unwrap();
    c.start(0);
    c.feed(0, answer(1, 2, &[1, 2, 3, 4]));
    c.feed(0, answer(2, 2, &[1, 2, 3, 4]));
    assert!(c.nodes[0].runs(), "two of four are no majority");
    c.feed(0, answer(3, 3, &[1, 2, 3]));
    c.feed(0, answer(3, 3, &[1, 2, 3]));
    assert!(c.nodes[0].runs(), "one of three has the map of now");
    c.feed(0, answer(1, 3, &[1, 2, 3]));
    assert_eq!(c.nodes[0].halted, Some(Halt::Removed));
}

//! Regression tests for when a removed member exits.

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

/// Regression: each probe of a removed member was answered after its own fsync. With an fsync latency near the
/// probe interval, the writes piled up ahead of the replies that mattered.
#[test]
fn slow_disks_do_not_delay_the_exit_of_a_removed_member() {
    for seed in seeds(10) {
        let mut c = Cluster::up(seed, 3);
        c.run(ms(100));
        c.latencies.sync_us = (400_000, 400_000);
        let removed = c.leader().unwrap();
        let stay: Vec<usize> = (0..3).filter(|node| *node != removed).collect();
        propose_map(&mut c, 2, &stay);
        c.run_until("the removed leader to exit", ms(3500), |c| {
            c.nodes[removed].halted == Some(Halt::Removed)
        });
    }
}

/// One write at a time covers any number of probes, and each prober gets a reply.
#[test]
fn one_fsync_covers_the_replies_to_all_removed_members() {
    let mut c = Cluster::up(5, 3);
    c.run(ms(100));
    c.latencies.sync_us = (400_000, 400_000);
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
    assert_eq!(c.nodes[1].disk.len(), 1, "one more write for the later probes");
    c.run(ms(400));
    assert_eq!(c.nodes[1].disk.len(), 0);
}

/// Builds the probe reply of a member that has the given monmap and all values.
fn probe_reply(of: usize, epoch: u32, members: &[usize]) -> Event {
    let mut shown = MMonProbe::new(fsid(), ProbeOp::Reply, name(of));
    (shown.paxos_first_version, shown.paxos_last_version, shown.has_ever_joined) =
        (Version(1), Version(3), true);
    shown.monmap = monmap(epoch, members).to_bytes();
    Event::PeerMessage { peer: addrs(of), message: shown.into() }
}

/// A member with the monmap that removed this monitor may lack the next one, which may exist only on the disk of
/// its sender.
#[test]
fn a_newer_monmap_resets_the_informed_members() {
    let mut c = Cluster::new(1, 5, 5, &mon_core::config::Config::default());
    let mut past = Transaction::new();
    put_map(&mut past, &monmap(2, &[1, 2, 3, 4]));
    past.put_u64("monitor", "joined", 1);
    c.nodes[0].store.apply(&[past], true).unwrap();
    c.start(0);
    c.feed(0, probe_reply(1, 2, &[1, 2, 3, 4]));
    c.feed(0, probe_reply(2, 2, &[1, 2, 3, 4]));
    assert!(c.nodes[0].is_running(), "two of four are no majority");
    c.feed(0, probe_reply(3, 3, &[1, 2, 3]));
    c.feed(0, probe_reply(3, 3, &[1, 2, 3]));
    assert!(c.nodes[0].is_running(), "one of three has the current monmap");
    c.feed(0, probe_reply(1, 3, &[1, 2, 3]));
    assert_eq!(c.nodes[0].halted, Some(Halt::Removed));
}

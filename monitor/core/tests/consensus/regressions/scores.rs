//! Elections by connectivity scores.

use std::collections::BTreeMap;

use mon_core::consensus::Role;
use mon_core::effect::Effect;
use mon_core::event::Event;
use mon_store::KvStore;
use mon_types::connection_tracker::{ConnectionReport, ConnectionTracker};
use mon_types::encode::Encode;
use mon_types::kv::Transaction;
use mon_types::message::{ElectionOp, MMonElection, Message};
use mon_types::monmap::ElectionStrategy;

use super::elections::{feed_proposal, next_election};
use crate::cluster::{Cluster, monmap, ms, put_map, seeds};
use crate::node::{addrs, fsid};

/// Builds a tracker in which every other member reports the score `scores[i]` for rank `i`.
fn tracker(me: i32, scores: &[f64]) -> ConnectionTracker {
    let report = |rank: i32| {
        let others = || (0_i32..).zip(scores).filter(move |(other, _)| *other != rank);
        let current = others().map(|(other, _)| (other, true)).collect();
        let history: BTreeMap<i32, f64> = others().map(|(other, score)| (other, *score)).collect();
        ConnectionReport { rank, current, history, epoch: u32::MAX, epoch_version: 1 }
    };
    let reports = (0_i32..).zip(scores).map(|(rank, _)| (rank, report(rank))).collect();
    ConnectionTracker { rank: me, epoch: 1, version: 1, half_life_s: 43_200.0, reports }
}

/// Regression: moncluster monitors compared each other by rounded scores, but compared a ceph-mon exactly. So a
/// beat c by rank, c narrowly beat the ceph-mon d, d beat a, and no leader was elected (simulator, seed 31465). A
/// monitor that had just started knew of no ceph-mon, and compared differently from the rest (seed 51635).
#[test]
fn all_monitors_compare_scores_exactly_when_a_ceph_mon_takes_part() {
    let cases = [
        (false, "1 1 99 1", ElectionOp::Propose),
        (true, "1 1 99 1", ElectionOp::Ack),
        // The candidate knows of a ceph-mon.
        (false, "1 1 99 0", ElectionOp::Ack),
    ];
    for (has_ceph_mon, mark, reply) in cases {
        for seed in seeds(4) {
            let mut c = Cluster::with_connectivity(seed, 4, &[]);
            c.nodes[3].config.ceph_mon_rule = has_ceph_mon;
            (0..4).for_each(|node| c.start(node));
            c.run_until("all four", ms(20_000), |c| c.quorum_size() == 4);
            // Wait until every monitor has been pinged.
            c.run(ms(3000));
            let leader = c.leader().unwrap();
            let other = if leader == 2 { 1 } else { 2 };
            let mut scores = [0.999_96; 4];
            (scores[leader], scores[other]) = (0.999_95, 0.999_97);
            let mut m = MMonElection::new(fsid(), ElectionOp::Propose, next_election(&c, leader));
            m.monmap = c.nodes[leader].consensus().monmap().to_bytes();
            m.strategy = ElectionStrategy::Connectivity as u8;
            m.scoring = tracker(other as i32, &scores).to_bytes();
            m.metadata.insert("moncluster".into(), mark.into());
            let event = Event::PeerMessage { peer: addrs(other), message: m.into() };
            let time = c.time;
            let mut effects = c.nodes[leader].handle(time, event, &mut c.oracle);
            let write = effects.iter().filter_map(|effect| match effect {
                Effect::Persist { id, .. } => Some(*id),
                _ => None,
            });
            // The reply waits for the epoch to be on disk.
            if let Some(id) = write.max() {
                effects.extend(c.nodes[leader].handle(time, Event::Persisted(id), &mut c.oracle));
            }
            let sent = effects.iter().find_map(|effect| match effect {
                Effect::Send { to, message, .. } if *to == addrs(other) => match &message.message {
                    Message::Election(m) => Some(m.op),
                    _ => None,
                },
                _ => None,
            });
            assert_eq!(sent, Some(reply), "seed {seed}");
        }
    }
}

/// Regression: monitors that had missed the same number of pings had equal scores, apart from the recovery in the last
/// second. So the order of the candidates depended on the age of each report, and elections failed for 30 s (thrash).
#[test]
fn monitors_that_missed_the_same_pings_agree_on_the_leader_of_a_mixed_quorum() {
    for seed in seeds(4) {
        let mut c = Cluster::with_connectivity(seed, 5, &[]);
        c.nodes[4].config.ceph_mon_rule = true;
        (0..5).for_each(|node| c.isolate(node));
        for node in 0..5 {
            c.start(node);
            c.run(ms(150));
        }
        // Each monitor misses one ping of every peer.
        c.run(ms(1000));
        (0..5).for_each(|one| (0..one).for_each(|other| c.restore_link(one, other)));
        c.run(ms(30_000));
        // Each new monmap causes an election.
        for round in 0..10 {
            let leader = c.nodes[c.leader().unwrap()].consensus();
            let (before, mut map) = (leader.epoch(), leader.monmap().clone());
            map.epoch = map.epoch.next();
            let mut write = Transaction::new();
            put_map(&mut write, &map);
            c.commit(write);
            c.run_until(&format!("the next quorum (seed {seed}, round {round})"), ms(2000), |c| {
                c.quorum_size() == 5 && c.nodes[0].consensus().epoch() > before
            });
            c.run(ms(1100));
        }
    }
}

/// Regression: the peers had stored a newer report of a monitor than it had itself, and kept that one. The elections
/// failed on different scores, and the backoff kept members out for 15 s (simulator).
#[test]
fn monitors_that_stored_their_scores_at_different_times_elect_at_once() {
    for (seed, has_old_report) in seeds(8).flat_map(|seed| [(seed, false), (seed, true)]) {
        let mut c = Cluster::with_connectivity(seed, 5, &[]);
        for (rank, node) in (0..).zip(&c.nodes) {
            let mut stored = ConnectionTracker { epoch: 0, ..tracker(rank, &[1.0; 5]) };
            stored.reports.values_mut().for_each(|report| report.epoch = 0);
            stored.reports.remove(&rank);
            stored.reports.extend(
                has_old_report.then(|| (rank, ConnectionReport { rank, ..ConnectionReport::default() })),
            );
            let mut write = Transaction::new();
            write.put("monitor", "connectivity_scores", stored.to_bytes());
            node.store.apply(&[write], true).unwrap();
        }
        (0..5).for_each(|node| c.start(node));
        c.run_until(&format!("all five (seed {seed})"), ms(2000), |c| c.quorum_size() == 5);
    }
}

/// A ceph-mon that has restarted updates its scores only for the peers that ping it or take part in its election.
#[test]
fn a_peon_pings_a_ceph_mon_whose_proposal_it_ignores() {
    let mut c = Cluster::with_connectivity(1, 3, &[]);
    (0..2).for_each(|node| c.start(node));
    c.run(ms(10_000));
    let peon = 1 - c.leader().unwrap();
    let mut m = MMonElection::new(fsid(), ElectionOp::Propose, next_election(&c, peon));
    m.monmap = c.nodes[peon].consensus().monmap().to_bytes();
    m.strategy = ElectionStrategy::Connectivity as u8;
    c.feed(peon, Event::PeerConnected { peer: addrs(2), features: u64::MAX });
    c.feed(peon, Event::PeerMessage { peer: addrs(2), message: m.into() });
    assert_eq!(c.nodes[peon].consensus().role(), Role::Peon);

    let time = c.time + c.nodes[peon].config.ping_interval;
    let effects = c.nodes[peon].handle(time, Event::Deadline, &mut c.oracle);
    assert!(effects.iter().any(|effect| matches!(effect,
        Effect::Send { to, message, .. } if *to == addrs(2) && matches!(message.message, Message::MonPing(_)))));
}

/// In a netsplit between the sites, the tiebreaker still receives the proposals of both.
#[test]
fn the_tiebreaker_ignores_proposals_from_a_site_that_is_marked_down() {
    let mut c = Cluster::up(1, 3);
    c.kill(0);
    c.write_with_retry(ms(5000));
    let mut map = monmap(2, &[0, 1, 2]);
    (map.strategy, map.stretch_mode) = (ElectionStrategy::Connectivity, true);
    map.tiebreaker = "c".into();
    map.stretch_marked_down.insert("a".into());
    let mut write = Transaction::new();
    put_map(&mut write, &map);
    c.commit(write);
    c.run(ms(10_000));
    let state = |c: &Cluster| (c.nodes[2].consensus().role(), c.nodes[2].consensus().epoch());
    let before = state(&c);
    assert_eq!(before.0, Role::Peon, "{}", c.describe());

    let epoch = next_election(&c, 2);
    feed_proposal(&mut c, 2, 0, epoch, &map, "1 1 99 1");
    assert_eq!(state(&c), before);

    // The monitor rejoins through the leader.
    c.start(0);
    c.run_until("a quorum of three", ms(20_000), |c| c.quorum_size() == 3);
}

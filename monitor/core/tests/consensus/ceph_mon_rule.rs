//! The rule for quorums with a ceph-mon (leases, and every member accepts), tested with moncluster emulating
//! ceph-mon.

use std::ops::Range;
use std::time::Duration;

use mon_core::config::Config;
use mon_core::effect::Effect;
use mon_core::event::Event;
use mon_store::KvStore;
use mon_types::encode::{Decode, Encode};
use mon_types::id::{Epoch, Pn, Rank};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{
    ElectionOp, MMonElection, MMonPaxos, MMonProbe, MMonSync, Message, PaxosOp, ProbeOp, SyncOp,
};
use mon_types::monmap::MonMap;
use rand::RngExt;

use crate::cluster::{Cluster, Latencies, monmap, ms, put_map, seeds};
use crate::node::{addrs, identity};

fn config() -> Config {
    Config { ceph_mon_rule: true, ..Config::default() }
}

fn up(seed: u64) -> Cluster {
    up_with(seed, 3)
}

fn up_with(seed: u64, size: usize) -> Cluster {
    let mut c = Cluster::new(seed, size, size, &config());
    for node in 0..size {
        c.start(node);
    }
    wait_for_stable_quorum(&mut c);
    c
}

/// Waits for a stable quorum. The first value is a monmap, which triggers another election under the ceph-mon rule.
pub(crate) fn wait_for_stable_quorum(c: &mut Cluster) {
    for _ in 0..2 {
        c.run_until("a quorum", ms(20_000), |c| {
            c.quorum_size() == c.nodes.iter().filter(|node| node.is_running()).count()
        });
        c.write();
        c.run(ms(1000));
    }
}

/// Regression: the first version in a probe made a ceph-mon sync during an election, and abort.
#[test]
fn a_probe_that_may_reach_a_ceph_mon_has_no_first_version() {
    let mut c = up(1);
    c.kill(1);
    c.nodes[1].boot([1; 32]);
    let time = c.time;
    let features = identity(0).features.0;
    let effects = [Event::Started, Event::PeerConnected { peer: addrs(0), features }]
        .map(|event| c.nodes[1].handle(time, event, &mut c.oracle));
    let probes = effects.iter().flatten().filter_map(|effect| match effect {
        Effect::Send { message, .. } => match &message.message {
            Message::Probe(probe) => Some((probe.paxos_first_version, probe.paxos_last_version)),
            _ => None,
        },
        _ => None,
    });
    let probes: Vec<_> = probes.collect();
    assert!(!probes.is_empty());
    assert!(probes.iter().all(|(first, last)| first.0 == 0 && last.0 > 0), "{probes:?}");
}

/// Regression: a probe reply made an electing ceph-mon sync with its election timer running, and abort.
#[test]
fn an_electing_ceph_mon_gets_a_newer_monmap_in_an_election_message() {
    let mut c = Cluster::up(1, 3);
    let (old, mut write) = (monmap(1, &[0, 1, 2]), Transaction::new());
    put_map(&mut write, &monmap(2, &[0, 1, 2]));
    c.commit(write);
    wait_for_stable_quorum(&mut c);
    for (node, op) in [(0, ElectionOp::Propose), (1, ElectionOp::Propose), (0, ElectionOp::Ack)] {
        let m = MMonElection { monmap: old.to_bytes(), ..MMonElection::new(old.fsid, op, Epoch(99)) };
        let (time, event) = (c.time, Event::PeerMessage { peer: addrs(2), message: Box::new(m.into()) });
        let effects = c.nodes[node].handle(time, event, &mut c.oracle);
        let sent = effects.iter().filter_map(|effect| match effect {
            Effect::Send { message, .. } => Some(&message.message),
            _ => None,
        });
        let [Message::Election(reply)] = sent.collect::<Vec<_>>()[..] else { panic!("{effects:?}") };
        assert_eq!((reply.op, reply.epoch), (ElectionOp::Ack, Epoch(0)));
        assert!(MonMap::from_bytes(&reply.monmap).unwrap().epoch > old.epoch);
    }
    assert_eq!(c.quorum_size(), 3);
}

#[test]
fn values_commit_and_leased_reads_are_current() {
    let mut c = up(1);
    for _ in 0..200 {
        c.try_write();
        for node in 0..3 {
            c.read_at(node);
        }
        c.run(ms(20));
    }
    c.run(ms(5000));
    assert!(c.oracle.reads_answered > 500, "{}", c.oracle.reads_answered);
}

/// Proposes each value as soon as the previous one is committed, for longer than a lease lasts.
fn check_reads_under_back_to_back_writes(node: usize) {
    let mut c = up(1);
    c.latencies = Latencies { delay_us: (500, 501), sync_us: (50_000, 60_000) };
    let end = c.time + 2 * config().lease;
    while c.time < end {
        let answered = c.oracle.reads_answered;
        c.try_write().unwrap();
        c.run(ms(1));
        c.read_at(node);
        c.run_until("the commit", ms(1000), |c| c.leader().is_some());
        c.try_write().unwrap();
        c.run_until("the next commit", ms(1000), |c| c.leader().is_some());
        assert_eq!(c.oracle.reads_answered, answered + 1, "at {:?}", c.time);
    }
}

/// Regression: the leader ignored the lease acks that arrived during its next proposal. It then acked no MDS beacon.
#[test]
fn the_leader_reads_under_back_to_back_writes() {
    check_reads_under_back_to_back_writes(0);
}

/// Regression: the next BEGIN revoked each lease before the peon had applied the commit.
#[test]
fn a_peon_reads_under_back_to_back_writes() {
    check_reads_under_back_to_back_writes(1);
}

#[test]
fn a_quorum_with_one_ceph_mon_uses_the_ceph_mon_rule() {
    for seed in seeds(4) {
        let mut c = Cluster::new(seed, 3, 3, &Config::default());
        c.nodes[seed as usize % 3].config.ceph_mon_rule = true;
        for node in 0..3 {
            c.start(node);
        }
        c.run_until("a quorum", ms(20_000), |c| c.quorum_size() == 3);
        assert!(!c.nodes[0].consensus().view().unwrap().all_moncluster);
        for _ in 0..50 {
            c.write_with_retry(ms(1000));
            c.read_at(1);
        }
        c.kill(2);
        c.write_with_retry(ms(20_000));
        c.start(2);
        c.run_until("a quorum of three", ms(20_000), |c| c.quorum_size() == 3);
        c.kill(0);
        c.write_with_retry(ms(20_000));
        c.heal_and_check();
    }
}

/// Proposes at `writer` and reads at `reader` until a write is acked. Returns how long after `since` that was.
fn stall(c: &mut Cluster, since: Duration, writer: usize, reader: usize) -> Duration {
    let before = c.oracle.acked_count();
    while c.oracle.acked_count() == before {
        assert!(c.time < since + ms(60_000), "{}", c.describe());
        c.propose_at(writer);
        c.read_at(reader);
        c.run(ms(10));
    }
    c.time - since
}

/// The time in which ceph-mon replaces a silent leader: the lease timeout and the election timeout.
const LEADER_REPLACED: Range<Duration> = Duration::from_secs(15)..Duration::from_millis(15_500);

/// A ceph-mon leader renews its own lease, and serves reads under it, until it misses its peons' acks.
#[test]
fn successors_of_a_leader_that_is_cut_off_commit_nothing_while_it_may_read() {
    for closes_connections in [false, true] {
        let mut c = up(3);
        // The commit is followed by a lease, which is the last one that is acked.
        let leased = c.time;
        c.write();
        c.run(ms(50));
        c.isolate(0);
        for node in (1..3).filter(|_| closes_connections) {
            c.feed(node, Event::PeerDown { peer: addrs(0), refused: false });
        }
        let stall = stall(&mut c, leased, 1, 0);
        assert!(LEADER_REPLACED.contains(&stall), "{stall:?}");
    }
}

/// Regression: the first step of a takeover stalled writes for 19 s, and a restart of ceph-mon for 7 s.
#[test]
fn a_restarted_leader_waits_for_a_dead_member_as_long_as_ceph_mon() {
    let mut c = up_with(3, 5);
    c.isolate(4);
    c.run(ms(30_000));
    c.kill(0);
    c.start(0);
    let started = c.time;
    let stall = stall(&mut c, started, 0, 4);
    assert!((ms(5000)..ms(5500)).contains(&stall), "{stall:?}");
}

/// Regression: after failed elections writes stalled for another 18 s, where ceph-mon's election takes 5 s.
#[test]
fn skipped_epochs_and_reelections_do_not_prolong_the_wait_for_old_leases() {
    // Node 2 restarts after failed elections, during phase 1, or during the wait.
    for restart_after in [None, Some(ms(0)), Some(ms(100))] {
        let mut c = up(3);
        let epoch = |c: &Cluster| c.nodes[1].consensus().view().map(|view| view.epoch.0);
        let first = epoch(&c).unwrap();
        c.write();
        c.run(ms(50));
        c.isolate(0);
        match restart_after {
            None => {
                c.cut(1, 2);
                c.run(ms(11_000));
            }
            Some(time) => {
                c.run_until("a new quorum", ms(13_000), |c| epoch(c) > Some(first));
                c.run(time);
            }
        }
        c.kill(2);
        if restart_after.is_none() {
            let mut write = Transaction::new();
            write.put_u64("monitor", "election_epoch", u64::from(first) + 5);
            c.nodes[2].store.apply(&[write], true).unwrap();
        }
        c.restore_link(1, 2);
        c.start(2);
        let restarted = c.time;
        let stall = stall(&mut c, restarted, 1, 0);
        assert!(stall < ms(6000), "{restart_after:?}: {stall:?}");
        assert!(epoch(&c) > Some(first + 2), "{restart_after:?}: {}", c.describe());
    }
}

/// Changes the monmap of five monitors, `after` node 4 was cut off. Returns how long writes then stall.
fn stall_after_monmap_change(members: &[usize], after: Duration) -> Duration {
    let mut c = Cluster::new(3, 6, 5, &config());
    (0..5).for_each(|node| c.start(node));
    wait_for_stable_quorum(&mut c);
    c.run(ms(20_000));
    if !after.is_zero() {
        c.isolate(4);
        c.run(after);
    }
    let mut write = Transaction::new();
    put_map(&mut write, &monmap(2, members));
    c.commit(write);
    c.isolate(4);
    let changed = c.time;
    c.run(ms(50));
    stall(&mut c, changed, 0, 4)
}

/// Regression: writes stalled for 18 s instead of ceph-mon's 5 s (simulator, `wire` seed 303592972).
#[test]
fn a_monmap_change_beside_an_absent_member_costs_one_election_timeout() {
    // A member whose rank changes reconnects. It may miss the election, and calls another after its timeout.
    for (members, stall_max_ms) in [
        (&[0, 1, 2, 3, 4, 5][..], 5500),
        (&[0, 1, 2, 4], 5500),
        (&[0, 1, 2, 5, 4], 5500),
        (&[0, 2, 1, 3, 4], 13_000),
    ] {
        for after in [ms(0), ms(30_000)] {
            let stall = stall_after_monmap_change(members, after);
            assert!((config().lease..ms(stall_max_ms)).contains(&stall), "{members:?}: {stall:?}");
        }
    }
}

#[test]
fn a_leader_that_missed_a_quorum_waits_for_its_leases() {
    let mut c = up(3);
    c.isolate(0);
    c.run(ms(40_000));
    assert_eq!(c.quorum_size(), 2);
    c.isolate(1);
    c.restore_link(0, 2);
    let cut = c.time;
    assert!(stall(&mut c, cut, 0, 1) >= config().lease);
}

#[test]
fn successors_wait_for_a_peon_that_is_cut_off_with_the_leader() {
    let mut c = up_with(3, 5);
    let leased = c.time;
    c.write();
    c.run(ms(50));
    [0, 1].into_iter().for_each(|old| (2..5).for_each(|other| c.cut(old, other)));
    assert!(LEADER_REPLACED.contains(&stall(&mut c, leased, 2, 1)));
    // The oracle rejects a stale read.
    c.read_at(1);
    c.run(ms(100));
}

/// ceph-mon takes 15 s: the accept timeout and the election timeout.
#[test]
fn a_silent_peon_stalls_writes_no_longer_than_with_ceph_mon() {
    let mut c = up(3);
    c.isolate(2);
    let cut = c.time;
    assert!(stall(&mut c, cut, 0, 2) < LEADER_REPLACED.end);
    c.heal_and_check();
}

#[test]
fn a_leader_that_loses_a_member_during_its_wait_grants_no_leases_after_it() {
    let mut c = up_with(3, 5);
    [3, 4].into_iter().for_each(|node| c.isolate(node));
    c.kill(0);
    c.start(0);
    let leads = |c: &Cluster| c.nodes[0].consensus().view().is_some_and(|view| view.is_leader);
    c.run_until("a quorum of three", ms(20_000), leads);
    c.run(ms(100));
    // Node 2 changes sides, and nodes 0 and 1 stay together.
    [0, 1].into_iter().for_each(|node| c.cut(node, 2));
    [(2, 3), (2, 4), (3, 4)].into_iter().for_each(|(one, other)| c.restore_link(one, other));
    let before = c.oracle.acked_count();
    for _ in 0..6000 {
        (2..5).for_each(|node| _ = c.propose_at(node));
        c.read_at(1);
        c.run(ms(10));
    }
    assert!(c.oracle.acked_count() > before);
}

/// An election every 8 s once prevented all commits (simulator, `monitor` seed 1246).
#[test]
fn frequent_elections_do_not_prolong_the_wait_for_old_leases() {
    let mut c = up(3);
    c.isolate(2);
    let (cut, before) = (c.time, c.oracle.acked_count());
    while c.oracle.acked_count() == before {
        assert!(c.time < cut + ms(60_000), "{}", c.describe());
        c.run(ms(1000));
        c.kill(1);
        c.start(1);
        c.run(ms(7000));
        c.propose_at(0);
        c.read_at(2);
        c.run(ms(100));
    }
    c.heal_and_check();
}

/// A leader that has exited serves no reads, so its successors continue at once.
#[test]
fn successors_of_an_exited_leader_do_not_wait_for_its_lease() {
    for seed in seeds(4) {
        let mut c = up(80 + seed);
        let dead = (0..3).find(|node| c.nodes[*node].consensus().view().is_some_and(|view| view.is_leader));
        c.kill(dead.unwrap());
        let died = c.time;
        c.write_with_retry(ms(20_000));
        assert!(c.time < died + ms(2000), "{:?}", c.time - died);
    }
}

/// A closed connection suggests that a process has exited and serves no reads. But the peer may still be in a
/// quorum with a third monitor (simulator, seed 22012).
#[test]
fn a_peer_may_hold_a_lease_although_its_connection_closed() {
    for seed in seeds(2) {
        let mut c = up(40 + seed);
        c.oracle.ceph_mon_votes = true;
        c.cut(0, 1);
        for (node, peer) in [(0, 1), (1, 0)] {
            c.feed(node, Event::PeerDown { peer: addrs(peer), refused: false });
        }
        for _ in 0..2000 {
            for node in 0..3 {
                c.propose_at(node);
                c.read_at(node);
            }
            c.run(ms(10));
        }
        c.heal();
        c.heal_and_check();
    }
}

/// The remaining members are all moncluster and use the majority rule, but the partitioned one still has its lease.
#[test]
fn a_moncluster_only_quorum_waits_for_the_lease_of_a_partitioned_ceph_mon() {
    for seed in seeds(6) {
        let mut c = Cluster::new(60 + seed, 3, 3, &Config::default());
        let ceph_mon = seed as usize % 3;
        c.nodes[ceph_mon].config.ceph_mon_rule = true;
        c.oracle.ceph_mon_votes = true;
        for node in 0..3 {
            c.start(node);
        }
        wait_for_stable_quorum(&mut c);
        c.isolate(ceph_mon);
        let others = (0..3).filter(|node| *node != ceph_mon);
        if seed >= 3 {
            // The lease marker survives a restart.
            others.clone().for_each(|node| c.kill(node));
            others.clone().for_each(|node| c.start(node));
        }
        for _ in 0..3000 {
            for node in others.clone() {
                c.propose_at(node);
            }
            c.read_at(ceph_mon);
            c.run(ms(10));
        }
        c.heal();
        c.heal_and_check();
    }
}

#[test]
fn whatever_fails_nothing_acknowledged_is_lost() {
    for seed in seeds(8) {
        let mut c = up(5000 + seed);
        for _ in 0..80 {
            let node = c.rng.random_range(0..3);
            match c.rng.random_range(0..20u32) {
                0 if c.nodes[node].is_running() => c.crash(node),
                1 if c.nodes[node].is_running() => c.kill(node),
                0..=4 if !c.nodes[node].is_running() => c.start(node),
                5 => c.isolate(node),
                6..=8 => c.heal(),
                _ => {
                    c.propose_at(node);
                    c.read_at(node);
                }
            }
            let pause = c.rng.random_range(0..400);
            c.run(ms(pause));
            c.try_write();
        }
        c.heal_and_check();
    }
}

/// ceph-mon sends COLLECT once. It overtook the held victory and was dropped, which stalled the quorum for 10 s (thrash).
#[test]
fn a_collect_waits_with_the_victory_for_the_comparison_of_histories() {
    let mut c = up(1);
    c.run(ms(100));
    c.isolate(2);
    let peon = c.nodes[2].consensus();
    let (map, epoch, last) = (peon.monmap().clone(), peon.epoch().next(), peon.last_committed());
    let election = |op, epoch| MMonElection {
        monmap: map.to_bytes(),
        strategy: map.strategy as u8,
        quorum: (0..3).map(Rank).collect(),
        ..MMonElection::new(map.fsid, op, epoch)
    };
    let mut reply = MMonProbe::new(map.fsid, ProbeOp::Reply, "a");
    (reply.monmap, reply.paxos_last_version) = (map.to_bytes(), last);
    let mut collect = MMonPaxos::new(epoch.next(), PaxosOp::Collect);
    (collect.pn, collect.last_committed) = (Pn(9900), last);
    let messages: [Message; 5] = [
        election(ElectionOp::Propose, epoch).into(),
        reply.into(),
        election(ElectionOp::Victory, epoch.next()).into(),
        collect.into(),
        MMonSync::new(SyncOp::NoCookie, 0).into(),
    ];
    let has_promised = messages.map(|message| {
        c.feed(2, Event::PeerMessage { peer: addrs(0), message: Box::new(message.with_tid(0)) });
        c.run(ms(20));
        c.nodes[2].store.read_u64("paxos", "accepted_pn").unwrap() == Some(9900)
    });
    assert_eq!(has_promised, [false, false, false, false, true]);
}

//! Adding, removing and replacing members, and learners.

use mon_core::config::Config;
use mon_core::consensus::{Consensus, Role};
use mon_core::effect::Halt;
use mon_core::event::Event;
use mon_store::{KvStore, MemoryStore};
use mon_types::encode::Encode;
use mon_types::id::{Epoch, Rank, Version};
use mon_types::kv::Transaction;
use mon_types::message::{ElectionOp, MMonElection, MMonProbe, Message, ProbeOp};
use mon_types::monmap::{MonInfo, MonMap};

use crate::cluster::{Cluster, monmap, ms, put_learner, put_map, seeds};
use crate::node::{Node, addrs, fsid, identity, name};

fn change(c: &mut Cluster, epoch: u32, members: &[usize]) {
    let mut write = Transaction::new();
    put_map(&mut write, &monmap(epoch, members));
    c.commit(write);
}

/// Creates three members and a fourth monitor outside the monmap.
fn three_and_one(seed: u64, learner: bool) -> Cluster {
    three_and_one_of(seed, learner, &Config::default())
}

fn three_and_one_of(seed: u64, learner: bool, config: &Config) -> Cluster {
    let mut c = Cluster::new(seed, 4, 3, config);
    for node in 0..3 {
        c.start(node);
    }
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    c.write();
    c.nodes[3].config.learner = learner;
    c.start(3);
    c
}

/// Creates three members and a learner that follows them.
pub(crate) fn three_and_a_learner(seed: u64) -> Cluster {
    with_a_learner(three_and_one(seed, true))
}

fn with_a_learner(mut c: Cluster) -> Cluster {
    let mut write = Transaction::new();
    put_learner(&mut write, 3);
    c.commit(write);
    c.run_until("the learner to follow", ms(5000), |c| c.nodes[3].consensus().role() == Role::Learner);
    c
}

#[test]
fn a_member_joins_and_leaves() {
    for seed in seeds(5) {
        let mut c = three_and_one(seed, false);
        for _ in 0..30 {
            c.write();
        }
        c.run(ms(1500));
        assert_eq!(c.nodes[3].consensus().role(), Role::Probing);
        change(&mut c, 2, &[0, 1, 2, 3]);
        c.run_until("a quorum of four", ms(5000), |c| c.quorum_size() == 4);
        c.write();
        change(&mut c, 3, &[0, 2, 3]);
        c.run_until("a quorum of three", ms(5000), |c| c.quorum_size() == 3);
        c.run(ms(2000));
        assert_eq!(c.nodes[1].halted, Some(Halt::Removed));
        c.heal_and_check();
    }
}

/// Found by the nemesis: quorum members kept dialing a replaced monitor once a second, forever.
#[test]
fn a_dead_peer_outside_the_monmap_is_not_dialed() {
    let keeps = |c: &Cluster, gone: usize| {
        (0..c.nodes.len())
            .filter(|node| c.nodes[*node].is_running())
            .any(|n| c.nodes[n].peers.contains(&addrs(gone)))
    };
    for seed in seeds(5) {
        // A non-member probes and then exits.
        let mut c = three_and_one(seed, false);
        c.run_until("the non-member to be a peer", ms(3000), |c| keeps(c, 3));
        c.kill(3);
        c.run_until("the peer to be dropped", ms(3000), |c| !keeps(c, 3));
        // A removed member probes before it exits.
        change(&mut c, 2, &[0, 1]);
        c.run_until("c to exit", ms(5000), |c| c.nodes[2].halted == Some(Halt::Removed));
        c.run_until("the peer to be dropped", ms(5000), |c| c.quorum_size() == 2 && !keeps(c, 2));
        c.run(ms(3000));
        assert!(!keeps(&c, 2) && !keeps(&c, 3), "seed {seed}");
        // Peers outside the monmap are useful only while there is no quorum.
        c.kill(1);
        c.run(ms(2000));
        c.start(1);
        c.run_until("a quorum of two", ms(5000), |c| c.quorum_size() == 2);
        assert!(!keeps(&c, 2) && !keeps(&c, 3), "seed {seed}");
    }
}

#[test]
fn a_monitor_of_another_cluster_is_rejected_and_logged_once() {
    let mut c = Cluster::up(1, 3);
    let foreign = "99999999-2222-3333-4444-555555555555".parse().unwrap();
    let (before, losses) = (c.messages, c.nodes[0].quorum_losses);
    for _ in 0..5 {
        let mut probe = MMonProbe::new(foreign, ProbeOp::Probe, "x");
        probe.mon_release = 20;
        c.feed(0, Event::PeerMessage { peer: addrs(7), message: probe.into() });
        let election = MMonElection::new(foreign, ElectionOp::Propose, Epoch(99));
        c.feed(0, Event::PeerMessage { peer: addrs(7), message: election.into() });
    }
    let warnings = &c.nodes[0].warnings;
    assert!(warnings.len() == 1 && warnings[0].contains("99999999"), "{warnings:?}");
    assert_eq!(
        (c.messages, c.nodes[0].quorum_losses),
        (before, losses),
        "it gets no answer and changes nothing"
    );
    assert!(!c.nodes[0].peers.contains(&addrs(7)));
}

#[test]
fn the_leader_can_be_removed() {
    for seed in seeds(5) {
        let mut c = Cluster::up(seed, 3);
        change(&mut c, 2, &[1, 2]);
        c.run_until("the other two", ms(5000), |c| c.quorum_size() == 2);
        c.run(ms(1000));
        assert_eq!(c.nodes[0].halted, Some(Halt::Removed));
        c.heal_and_check();
    }
}

/// Regression: a monitor that forwarded its own removal exited before the leader's reply arrived. The client
/// retried elsewhere and got an error that the monitor did not exist.
#[test]
fn a_removed_monitor_exits_after_its_pending_replies() {
    for seed in seeds(5) {
        for (owed, at_most) in [(true, ms(6000)), (false, ms(2000))] {
            let mut c = Cluster::up(seed, 3);
            c.call(2, |consensus, _| consensus.set_replies_pending(true));
            change(&mut c, 2, &[0, 1]);
            c.run_until("the other two", ms(5000), |c| c.quorum_size() == 2);
            c.run(ms(1000));
            assert_eq!(c.nodes[2].halted, None, "seed {seed}");
            if !owed {
                c.call(2, |consensus, _| consensus.set_replies_pending(false));
            }
            c.run_until("its exit", at_most, |c| c.nodes[2].halted == Some(Halt::Removed));
        }
    }
}

/// ceph-mon aborts on a ping from an address that its monmap lacks.
#[test]
fn a_learner_does_not_ping_a_leader_that_returns_as_a_ceph_mon() {
    let mut c = three_and_a_learner(1);
    c.run_until("a ping of the learner", ms(5000), |c| c.nodes[3].pings > 0);
    (0..3).for_each(|node| c.kill(node));
    c.run(ms(100));
    let before = c.nodes[3].pings;
    for node in 0..3 {
        c.nodes[node].config.ceph_mon_rule = true;
        c.start(node);
    }
    c.run(ms(5000));
    assert_eq!(c.nodes[3].pings, before);
}

#[test]
fn a_learner_rarely_asks_a_ceph_mon_leader_and_follows_again_after_a_takeover() {
    let restart_members = |c: &mut Cluster, as_ceph_mon| {
        (0..3).for_each(|node| c.kill(node));
        c.run(ms(100));
        for node in 0..3 {
            c.nodes[node].config.ceph_mon_rule = as_ceph_mon;
            c.start(node);
        }
    };
    let mut c = three_and_a_learner(1);
    restart_members(&mut c, true);
    c.run(ms(20_000));
    let asked: u64 = c.nodes.iter().map(|node| node.rejected_follows).sum();
    assert!((1..=20).contains(&asked), "{asked} requests in 20 s");
    assert!(c.renewed.contains(&(3, c.leader().unwrap())), "the session would resend the request");
    restart_members(&mut c, false);
    c.run_until("the learner to follow", ms(10_000), |c| c.nodes[3].consensus().role() == Role::Learner);
}

/// Found on Kubernetes: a promoted learner closed its sessions to reopen them under its rank. The leader considered
/// it dead and elected without it, and it took seconds and another election to admit it.
#[test]
fn a_promoted_learner_is_in_the_next_quorum() {
    for seed in seeds(20) {
        let mut c = three_and_a_learner(seed);
        let before = c.nodes[0].consensus().epoch();
        change(&mut c, 2, &[0, 1, 2, 3]);
        let elected =
            |c: &Cluster| c.leader().is_some_and(|leader| c.nodes[leader].consensus().epoch() > before);
        c.run_until("the next quorum", ms(5000), elected);
        assert_eq!(c.quorum_size(), 4, "seed {seed}");
        c.heal_and_check();
    }
}

#[test]
fn a_learner_follows_without_a_vote_and_then_replaces_a_voter() {
    for seed in seeds(5) {
        let mut c = three_and_a_learner(seed);
        for _ in 0..30 {
            c.write();
            c.run(ms(2));
        }
        c.run_until("the learner to have caught up", ms(5000), |c| {
            c.nodes[3].consensus().role() == Role::Learner && c.nodes[3].committed == c.nodes[0].committed
        });
        assert_eq!(c.quorum_size(), 3);
        c.read_at(3);
        c.run(ms(50));
        assert!(c.oracle.reads_answered >= 1);
        // The learner survives a change of leader.
        c.kill(0);
        c.write_with_retry(ms(2000));
        c.run_until("the learner to follow the next leader", ms(5000), |c| {
            c.nodes[3].consensus().role() == Role::Learner && c.nodes[3].committed == c.nodes[1].committed
        });
        c.start(0);
        c.run_until("all back", ms(5000), |c| c.quorum_size() == 3);
        change(&mut c, 2, &[0, 1, 3]);
        c.run_until("the new three", ms(5000), |c| c.quorum_size() == 3);
        c.run(ms(2000));
        assert_eq!(c.nodes[2].halted, Some(Halt::Removed));
        c.heal_and_check();
    }
}

/// Found by the nemesis: a monitor that had started as a learner and was later replaced while running became a
/// learner again, and synced forever.
#[test]
fn a_voter_that_was_started_as_a_learner_is_removed_like_any_other() {
    for (seed, restarted) in seeds(5).flat_map(|seed| [(seed, false), (seed, true)]) {
        let mut c = three_and_a_learner(seed);
        let mut write = Transaction::new();
        put_map(&mut write, &monmap(2, &[0, 1, 3]));
        write.erase("kv", format!("learner/{}", name(3)));
        c.commit(write);
        c.run_until("the new three", ms(5000), |c| {
            c.quorum_size() == 3 && c.nodes[3].consensus().rank().is_some()
        });
        c.write();
        if restarted {
            c.kill(3);
        }
        change(&mut c, 3, &[0, 1]);
        if restarted {
            c.start(3);
        }
        c.run_until("its exit", ms(10_000), |c| c.nodes[3].halted == Some(Halt::Removed));
        c.run_until("the other two", ms(5000), |c| c.quorum_size() == 2);
    }
}

/// Regression: a voter learned of its removal while its store still listed it as a learner, and kept probing (monitor,
/// seed 73495489).
#[test]
fn a_removed_voter_exits_once_its_store_no_longer_lists_it_as_a_learner() {
    for seed in seeds(3) {
        let mut c = three_and_a_learner(seed);
        change(&mut c, 2, &[0, 1, 2, 3]);
        c.run_until("its vote", ms(5000), |c| c.quorum_size() == 4);
        change(&mut c, 3, &[0, 1, 2]);
        c.run_until("it to follow again", ms(5000), |c| {
            c.quorum_size() == 3 && c.nodes[3].consensus().role() == Role::Learner
        });
        let mut write = Transaction::new();
        write.erase("kv", format!("learner/{}", name(3)));
        c.commit(write);
        c.run_until("its exit", ms(10_000), |c| c.nodes[3].halted == Some(Halt::Removed));
    }
}

/// Sends node 3 a probe reply from a quorum that is `ahead` versions ahead of it.
fn probe_reply(c: &mut Cluster, ahead: u64) {
    let node = c.nodes[3].consensus();
    let mut reply = MMonProbe::new(fsid(), ProbeOp::Reply, name(1));
    reply.monmap = node.monmap().to_bytes();
    reply.has_ever_joined = true;
    reply.quorum = [0, 1, 2].map(Rank).into();
    reply.leader = Some(Rank(0));
    reply.paxos_first_version = Version(1);
    reply.paxos_last_version = Version(node.last_committed().0 + ahead);
    let message = Message::from(reply).with_tid(0);
    c.feed(3, Event::PeerMessage { peer: addrs(1), message: message.into() });
}

/// Regression: a learner got only one batch per heartbeat, because it has no promise whose ack it could repeat
/// (monitor, seed 25).
#[test]
fn a_lagging_learner_requests_batches_without_delay() {
    for seed in seeds(4) {
        let config = Config { share_bytes_max: 16, paxos_max_join_drift: 100, ..Config::default() };
        let mut c = with_a_learner(three_and_one_of(seed, true, &config));
        c.kill(3);
        // The next leader has another pn.
        c.kill(0);
        for _ in 0..40 {
            c.write_with_retry(ms(10_000));
        }
        c.start(0);
        c.run_until("all three", ms(5000), |c| c.quorum_size() == 3);
        c.start(3);
        c.run_until("the learner to follow", ms(5000), |c| c.nodes[3].consensus().role() == Role::Learner);
        c.run_until("it to have caught up", ms(1500), |c| c.nodes[3].committed >= c.nodes[0].committed);
    }
}

/// Found by the nemesis: under constant writes every sync ended a few versions behind and triggered another, so the
/// learner never followed.
#[test]
fn a_learner_that_lacks_little_follows_and_does_not_sync_again() {
    let mut c = three_and_one(1, true);
    let mut write = Transaction::new();
    put_learner(&mut write, 3);
    c.commit(write);
    c.run_until("the learner to follow", ms(5000), |c| c.nodes[3].consensus().role() == Role::Learner);
    for (ahead, then) in [(3, Role::Probing), (30, Role::Synchronizing)] {
        (0..3).for_each(|node| c.kill(node));
        c.run_until("the learner to probe", ms(5000), |c| c.nodes[3].consensus().role() == Role::Probing);
        probe_reply(&mut c, ahead);
        assert_eq!(c.nodes[3].consensus().role(), then, "{ahead} values behind");
        (0..3).for_each(|node| c.start(node));
        c.run_until("the learner to follow", ms(10_000), |c| c.nodes[3].consensus().role() == Role::Learner);
    }
}

#[test]
fn a_replacement_is_never_committed_where_the_new_majority_could_miss_it() {
    // b is partitioned. a and c alone must not replace c with d: b and d would be a majority without the commit.
    let mut c = three_and_one(5, true);
    c.run(ms(1500));
    c.isolate(1);
    let mut write = Transaction::new();
    put_map(&mut write, &monmap(2, &[0, 1, 3]));
    let leader = c.leader().unwrap();
    let before = c.oracle.acked_count();
    let (time, serial) = (c.time, 1_000_000);
    write.put("kv", format!("w{serial}"), "x");
    let effects = c.nodes[leader].propose(time, serial, write, &mut c.oracle).unwrap();
    c.apply_effects(leader, effects);
    c.run(ms(10_000));
    assert_eq!(c.oracle.acked_count(), before);
    c.heal();
    c.run_until("the replacement", ms(10_000), |c| c.nodes[2].halted == Some(Halt::Removed));
    c.heal_and_check();
}

#[test]
fn a_monitor_moved_to_another_address_logs_what_to_do() {
    let mut c = Cluster::up(21, 3);
    let mut map = monmap(2, &[0, 1, 2]);
    map.set_addrs(&name(2), &"v2:10.0.9.9:3300/0".parse().unwrap()).unwrap();
    let mut write = Transaction::new();
    put_map(&mut write, &map);
    c.commit(write);
    let warned =
        |c: &Cluster, node: usize| c.nodes[node].warnings.iter().any(|text| text.contains("start it again"));
    c.run_until("the warning", ms(5000), |c| warned(c, 2));
    assert!(!warned(&c, 0) && !warned(&c, 1));
    c.write_with_retry(ms(10_000));
}

#[test]
fn a_cluster_grows_from_one() {
    let mut c = Cluster::new(9, 3, 1, &Default::default());
    c.start(0);
    c.run_until("one", ms(1000), |c| c.quorum_size() == 1);
    c.write();
    c.start(1);
    change(&mut c, 2, &[0, 1]);
    c.run_until("two", ms(5000), |c| c.quorum_size() == 2);
    c.start(2);
    change(&mut c, 3, &[0, 1, 2]);
    c.run_until("three", ms(5000), |c| c.quorum_size() == 3);
    c.heal_and_check();
}

/// Regression: a renamed host was set up again with the cluster's monmap, which listed its address under the old
/// name. It led an empty cluster with the same fsid.
#[test]
fn a_new_monitor_does_not_take_the_place_of_another() {
    let start = |map: &MonMap, joined: bool| {
        let node = Node::new(0, Config::default(), map);
        let mut write = Transaction::new();
        if joined {
            write.put_u64("monitor", "joined", 1);
        }
        node.store.apply(&[write], true).unwrap();
        Consensus::new(identity(0), Config::default(), [0; 32], &node.store).map(|consensus| consensus.rank())
    };
    let known_as = |name: &str| {
        let mut map = monmap(3, &[1]);
        map.add(MonInfo::new(name, addrs(0))).unwrap();
        map
    };
    let refused = start(&known_as("old"), false).unwrap_err();
    assert!(matches!(&refused, Halt::AddressOfAnother { holder, .. } if holder == "old"), "{refused}");
    assert!(refused.to_string().contains("ceph mon rm old"), "{refused}");
    assert!(start(&known_as("old"), true).unwrap().is_some(), "its peers know it by its address");
    assert!(start(&known_as("noname-a"), false).unwrap().is_some(), "a placeholder name");
    assert!(start(&known_as(&name(0)), false).unwrap().is_some());
    assert!(start(&monmap(3, &[1]), false).unwrap().is_none(), "it will request to join");

    // The same map, learned from a peer.
    let mut c = Cluster::new(1, 2, 2, &Config::default());
    c.nodes[0].store = MemoryStore::new();
    c.start(0);
    let mut shown = MMonProbe::new(fsid(), ProbeOp::Reply, "b".to_owned());
    shown.has_ever_joined = true;
    shown.monmap = known_as("old").to_bytes();
    c.feed(0, Event::PeerMessage { peer: addrs(1), message: shown.into() });
    assert!(matches!(c.nodes[0].halted, Some(Halt::AddressOfAnother { .. })), "{}", c.describe());
}

//! Regression tests for elections, promises and leadership.

use std::time::Duration;

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::event::Event;
use mon_core::quorum::ConsensusCommand;
use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::id::{Epoch, Rank};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{ElectionOp, MMonElection, StepDown};
use mon_types::monmap::MonMap;

use super::monmap_committed_only_on_a;
use super::sync::{three_of_which_c_is_behind, three_of_which_c_is_far_behind, trimming};
use crate::cluster::{Cluster, monmap, ms, seeds};
use crate::node::{addrs, fsid};

/// Returns the first election epoch that a node has not seen.
pub(super) fn next_election(c: &Cluster, node: usize) -> Epoch {
    let epoch = c.nodes[node].consensus().epoch();
    if epoch.is_electing() { epoch.next().next() } else { epoch.next() }
}

/// Feeds a moncluster proposal to `node`. `mark` is the encoded peer info, with the sender's log range.
pub(super) fn feed_proposal(
    c: &mut Cluster,
    node: usize,
    from: usize,
    epoch: Epoch,
    map: &MonMap,
    mark: &str,
) {
    let mut m = MMonElection::new(fsid(), ElectionOp::Propose, epoch);
    m.monmap = map.to_bytes();
    m.strategy = map.strategy as u8;
    m.metadata.insert("moncluster".into(), mark.into());
    c.feed(node, Event::PeerMessage { peer: addrs(from), message: m.into() });
}

/// Regression: a peon without the newest monmap acked the successor with the previous one. The successor rejected
/// the ack and sent its monmap, but the peon never acked again, so the successor waited for its full timeout.
#[test]
fn an_ack_rejected_for_an_old_monmap_is_resent() {
    for seed in seeds(30) {
        let mut c = Cluster::up(seed, 3);
        c.execute(0, ConsensusCommand::StepDown);
        let gap = c.write_with_retry(ms(1000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
    }
}

#[test]
fn a_late_promise_can_bring_the_commit_of_what_is_proposed_again() {
    for seed in seeds(6) {
        // c catches up one value at a time; it lacks few enough to join without a sync.
        let config = Config { share_bytes_max: 16, ..Config::default() };
        let mut c = three_of_which_c_is_behind(seed, &config, 8);
        // a loses the record of its last commit, which b has; and b's promise comes after that of c.
        c.nodes[0].crash(0);
        c.run(ms(1));
        c.nodes[1].sync_us = Some((150_000, 150_000));
        c.nodes[2].sync_us = Some((30_000, 30_000));
        c.start(0);
        c.start(2);
        let (a, b) = (c.nodes[0].store.read_u64("paxos", "last_committed").unwrap(), c.nodes[1].committed);
        assert_eq!(a.map(|last| last + 1), Some(b), "b has the record of one more");
        let state = |c: &Cluster, node: usize| c.nodes[node].consensus().paxos_state().to_owned();
        c.run_until("a proposes it again", ms(10_000), |c| {
            c.nodes[0].consensus().role() == Role::Leader && state(c, 0) == "updating-previous"
        });
        let epoch = c.nodes[0].consensus().epoch();
        c.run_until("a may propose", ms(4000), |c| c.leader() == Some(0));
        assert_eq!(c.nodes[0].consensus().epoch(), epoch, "seed {seed}: it took another election");
        c.nodes[1].sync_us = None;
        c.nodes[2].sync_us = None;
        c.heal_and_check();
    }
}

#[test]
fn a_vote_binds_to_a_monitor_and_not_to_its_rank() {
    let mut c = Cluster::up(1, 4);
    c.run(ms(500));
    c.isolate(3);
    c.run_until("d probes", ms(9000), |c| c.nodes[3].consensus().role() == Role::Probing);
    let epoch = next_election(&c, 3);
    // b proposes with a monmap in which it has rank 1. Then c does, with a monmap without b in which c has rank 1.
    feed_proposal(&mut c, 3, 1, epoch, &monmap(1, &[0, 1, 2, 3]), "1 1 99 0");
    assert_eq!((c.nodes[3].consensus().role(), c.nodes[3].consensus().epoch()), (Role::Electing, epoch));
    feed_proposal(&mut c, 3, 2, epoch, &monmap(2, &[0, 2, 3]), "1 1 99 0");
    assert!(c.nodes[3].consensus().epoch() > epoch, "two candidates have the vote of d in {epoch}");
}

#[test]
fn an_election_started_by_a_stale_proposal_of_a_lagging_peer_ends() {
    let mut c = three_of_which_c_is_far_behind(1, &trimming());
    c.start(2);
    c.run_until("a quorum of three", ms(9000), |c| c.quorum_size() == 3);
    c.execute(0, ConsensusCommand::QuorumExit);
    c.execute(0, ConsensusCommand::QuorumEnter);
    c.isolate(0);
    c.run_until("a probes", ms(9000), |c| c.nodes[0].consensus().role() == Role::Probing);
    // b proposed in the next epoch when its log was nearly empty, and a partition delayed the proposal.
    let (map, epoch) = (c.nodes[0].consensus().monmap().clone(), next_election(&c, 0));
    feed_proposal(&mut c, 0, 1, epoch, &map, "1 1 4 0");
    c.run(ms(5000));
    assert_eq!(c.nodes[0].consensus().role(), Role::Probing, "it looks for others again");
    c.heal_and_check();
}

#[test]
fn a_fresh_monitor_has_the_epoch_on_disk_before_it_acknowledges_a_candidate() {
    let mut c = Cluster::new(1, 2, 2, &Config::default());
    c.nodes[1].sync_us = Some((200_000, 200_000));
    c.start(0);
    c.start(1);
    c.run_until("a leader", ms(3000), |c| c.nodes[0].consensus().role() == Role::Leader);
    let stored = c.nodes[1].store.read_u64("monitor", "election_epoch").unwrap();
    assert_eq!(stored, Some(1), "b's vote in epoch 1 survives a restart");
}

#[test]
fn two_that_probe_do_not_keep_each_other_busy() {
    let mut c = Cluster::up(1, 2);
    c.execute(0, ConsensusCommand::QuorumExit);
    c.execute(1, ConsensusCommand::QuorumExit);
    c.run(ms(1000));
    let before = c.messages;
    c.run(ms(10_000));
    let per_second = (c.messages - before) / 10;
    // Each probes the other twice a second and is probed back, and each pings once.
    assert!(per_second <= 24, "{per_second} messages a second");
}

#[test]
fn quorum_enter_does_not_disturb_members_in_quorum() {
    let mut c = Cluster::up(1, 3);
    let losses: Vec<u64> = c.nodes.iter().map(|node| node.quorum_losses).collect();
    (0..3).for_each(|node| c.execute(node, ConsensusCommand::QuorumEnter));
    c.run(ms(1000));
    assert_eq!(c.nodes.iter().map(|node| node.quorum_losses).collect::<Vec<_>>(), losses);
}

#[test]
fn quorum_exit_shrinks_the_quorum_without_a_timeout() {
    for node in 0..3 {
        let mut c = Cluster::up(1, 3);
        c.execute(node, ConsensusCommand::QuorumExit);
        c.run_until("a quorum of two", ms(100), |c| c.quorum_size() == 2);
    }
}

#[test]
fn quorum_exit_of_a_leader_hands_over_first() {
    for seed in seeds(6) {
        let mut c = Cluster::up(seed, 3);
        c.execute(0, ConsensusCommand::QuorumExit);
        let gap = c.write_with_retry(ms(1000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        c.run(ms(3000));
        assert_eq!((c.nodes[0].consensus().role(), c.leader()), (Role::Probing, Some(1)));
        c.execute(0, ConsensusCommand::QuorumEnter);
        c.heal_and_check();
    }
}

/// b promised a high number to a leader that never took office. a and c finish phase 1 without it. Then c fails,
/// and b must be able to accept.
#[test]
fn a_rejection_of_the_proposal_number_is_handled_after_phase_one() {
    for seed in seeds(16) {
        let mut c = Cluster::new(seed, 3, 3, &Config::default());
        let mut promise = Transaction::new();
        promise.put_u64("paxos", "accepted_pn", 90_001);
        c.nodes[1].store.apply(&[promise], true).unwrap();
        // If b were in the first election, a would need its promise.
        c.start(0);
        c.start(2);
        c.run_until("a quorum of two", ms(5000), |c| c.quorum_size() == 2);
        // With fast disks, b's rejection and c's promise arrive in either order.
        c.nodes[0].sync_us = Some((1, 2));
        c.nodes[2].sync_us = Some((1, 2));
        c.start(1);
        c.run_until("a quorum of three", ms(5000), |c| c.quorum_size() == 3);
        c.write_with_retry(ms(2000));
        c.run(ms(500));
        let leader = c.leader().unwrap();
        let gone = if leader == 2 { 0 } else { 2 };
        c.isolate(gone);
        c.run(ms(4000));
        c.write_with_retry(ms(1000));
    }
}

/// Regression: a lone leader waited for a lease ack that no peon could send, and called an election every ten
/// seconds.
#[test]
fn a_lone_leader_under_the_ceph_mon_rule_stays_leader() {
    let config = Config { ceph_mon_rule: true, ..Config::default() };
    let mut c = Cluster::new(1, 1, 1, &config);
    c.start(0);
    c.run_until("a quorum of one", ms(3000), |c| c.quorum_size() == 1);
    c.write();
    let epoch = c.nodes[0].consensus().epoch();
    c.run(ms(25_000));
    assert_eq!((c.leader(), c.nodes[0].consensus().epoch()), (Some(0), epoch));
}

/// Regression: a peon kept expecting the successor named in an old term, and left its leader for it (monitor, seed
/// 37).
#[test]
fn a_successor_named_in_an_old_term_is_forgotten() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 4);
        c.run(ms(500));
        // Only c is notified that d is the successor of a, so no handover happens.
        let named = StepDown { epoch: c.nodes[2].consensus().epoch(), successor: Rank(3) };
        c.feed(2, Event::PeerMessage { peer: addrs(0), message: named.into() });
        c.kill(1);
        c.write_with_retry(ms(3000));
        c.start(1);
        c.run_until("all four", ms(5000), |c| c.quorum_size() == 4);
        let epoch = c.nodes[0].consensus().epoch();
        c.cut(3, 0);
        c.run(ms(6000));
        assert_eq!((c.leader(), c.nodes[2].consensus().epoch()), (Some(0), epoch), "seed {seed}");
        c.heal();
        c.heal_and_check();
    }
}

/// Regression: a monitor won the epoch in which it had voted for a member since removed from its monmap (seed
/// 1444).
#[test]
fn a_monitor_does_not_win_alone_in_an_epoch_it_voted_in() {
    let mut c = monmap_committed_only_on_a(1, &[1]);
    c.crash(0);
    let epoch = next_election(&c, 1);
    feed_proposal(&mut c, 1, 0, epoch, &monmap(1, &[0, 1]), "1 1 99 0");
    assert_eq!((c.nodes[1].consensus().role(), c.nodes[1].consensus().epoch()), (Role::Electing, epoch));
    c.run_until("b alone", ms(9000), |c| c.leader() == Some(1) && c.quorum_size() == 1);
    assert!(c.nodes[1].consensus().epoch() > epoch.next());
}

/// Regression: in one start out of a hundred, the third monitor waited two seconds for the victory of a candidate
/// that it had acked and that had since deferred to a better one.
#[test]
fn all_that_start_together_are_in_the_quorum_at_once() {
    for seed in [46, 349, 398].into_iter().chain(500..520) {
        let mut c = Cluster::up(seed, 3);
        c.run(ms(6000));
        (0..3).for_each(|node| c.kill(node));
        let order = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
        for node in order[seed as usize % order.len()] {
            c.start(node);
            c.run(Duration::from_micros((seed * 7919) % 30_000));
        }
        c.run_until("all three", ms(500), |c| c.quorum_size() == 3);
    }
}

/// The epoch of the proposal that [`feed_ceph_mon_proposal`] sends.
const CEPH_MON_EPOCH: Epoch = Epoch(101);

/// Creates three monitors, of which b and c are down and a is a ceph-mon that only answers probes. A proposal of its
/// own would hide the loss of another.
fn only_a_ceph_mon_runs() -> Cluster {
    let mut c = Cluster::new(1, 3, 3, &Config::default());
    c.nodes[0].config.ceph_mon_rule = true;
    (0..3).for_each(|node| c.start(node));
    crate::ceph_mon_rule::wait_for_stable_quorum(&mut c);
    c.execute(0, ConsensusCommand::QuorumExit);
    [1, 2].into_iter().for_each(|node| c.kill(node));
    c
}

/// Feeds a proposal of the ceph-mon a to b.
fn feed_ceph_mon_proposal(c: &mut Cluster, map: &MonMap) {
    let mut m = MMonElection::new(fsid(), ElectionOp::Propose, CEPH_MON_EPOCH);
    m.monmap = map.to_bytes();
    m.strategy = map.strategy as u8;
    c.feed(1, Event::PeerMessage { peer: addrs(0), message: m.into() });
}

/// Times since b's start at which a proposal arrives: before the probe reply, or during the comparison of histories
/// that follows it.
fn proposal_delays() -> impl Iterator<Item = Duration> {
    (0..5000).step_by(250).map(Duration::from_micros)
}

fn wait_for_ceph_mon_epoch(c: &mut Cluster) {
    c.run_until("the proposal's epoch", ms(1000), |c| c.nodes[1].consensus().epoch() >= CEPH_MON_EPOCH);
}

/// Regression: a peon whose lease had timed out dropped the proposal that overtook the probe reply. ceph-mon repeats
/// it only after its election timeout, so writes resumed after 20 s instead of 15 s.
#[test]
fn a_proposal_of_a_ceph_mon_is_kept_until_it_has_answered_the_probe() {
    for delay in proposal_delays() {
        let mut c = only_a_ceph_mon_runs();
        c.start(1);
        c.run(delay);
        let map = c.nodes[1].consensus().monmap().clone();
        feed_ceph_mon_proposal(&mut c, &map);
        wait_for_ceph_mon_epoch(&mut c);
    }
}

/// Regression: after a monmap change, two peons answered each other's probes before their ceph-mon leader did. They
/// called an election and never handled its proposal, so it waited 5 s and then left a monitor out.
#[test]
fn a_kept_proposal_of_a_ceph_mon_is_handled_after_an_election_has_started() {
    for delay in proposal_delays() {
        let mut c = only_a_ceph_mon_runs();
        c.start(1);
        c.run(delay);
        c.pause(0);
        let map = c.nodes[1].consensus().monmap().clone();
        feed_ceph_mon_proposal(&mut c, &map);
        c.start(2);
        c.run_until("an election", ms(1000), |c| c.nodes[1].consensus().role() == Role::Electing);
        c.resume(0);
        wait_for_ceph_mon_epoch(&mut c);
    }
}

#[test]
fn a_proposal_of_a_ceph_mon_is_kept_if_it_brings_a_newer_monmap() {
    let mut c = only_a_ceph_mon_runs();
    c.start(1);
    let mut map = c.nodes[1].consensus().monmap().clone();
    map.epoch = map.epoch.next();
    feed_ceph_mon_proposal(&mut c, &map);
    wait_for_ceph_mon_epoch(&mut c);
}

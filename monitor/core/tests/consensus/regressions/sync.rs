//! Regression tests for lagging members and store syncs.

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::effect::Halt;
use mon_core::event::Event;
use mon_types::encode::Encode;
use mon_types::id::{Epoch, Version};
use mon_types::kv::KvRead;
use mon_types::message::{MMonProbe, MMonSync, Message, ProbeOp, SyncOp};

use super::elections::feed_proposal;
use super::{SLOW, is_wiped, mark_half_synced, monmap_committed_only_on_a};
use crate::cluster::{Cluster, monmap, ms, seeds};
use crate::node::{addrs, fsid};

/// Returns a config that trims early, so that a member that was down needs a full sync.
pub(super) fn trimming() -> Config {
    Config { paxos_min: 10, paxos_trim_min: 5, paxos_trim_max: 20, ..Config::default() }
}

pub(super) fn three_of_which_c_is_far_behind(seed: u64, config: &Config) -> Cluster {
    three_of_which_c_is_behind(seed, config, 40)
}

pub(super) fn three_of_which_c_is_behind(seed: u64, config: &Config, values: u32) -> Cluster {
    let mut c = Cluster::new(seed, 3, 3, config);
    (0..3).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    c.write();
    c.run(ms(50));
    c.kill(2);
    for _ in 0..values {
        c.write_with_retry(ms(1000));
    }
    c.run(ms(50));
    c
}

fn last(c: &Cluster, node: usize) -> Option<u64> {
    c.nodes[node].store.read_u64("paxos", "last_committed").unwrap()
}

#[test]
fn a_store_is_wiped_only_for_a_provider_that_delivers() {
    let mut c = three_of_which_c_is_far_behind(2, &trimming());
    c.start(2);
    c.run_until("the sync", ms(2000), |c| c.nodes[2].consensus().role() == Role::Synchronizing);
    c.isolate(2);
    c.run(ms(1000));
    assert_eq!(c.nodes[2].store.read("mon_sync", "in_sync").unwrap(), None);
    assert!(last(&c, 2) > Some(0));
    c.heal();
    c.heal_and_check();
}

#[test]
fn a_sync_survives_the_providers_death_during_its_last_write() {
    let mut ended = 0;
    for step in 0..40 {
        let mut c = three_of_which_c_is_far_behind(step, &trimming());
        c.nodes[2].sync_us = SLOW;
        c.start(2);
        c.run_until("the wipe", ms(2000), |c| {
            c.nodes[2].store.read("mon_sync", "in_sync").unwrap().is_some()
        });
        c.run(ms(step * 3));
        ended += u64::from(c.nodes[2].store.read("mon_sync", "in_sync").unwrap().is_none());
        // Either may be the provider.
        c.kill(0);
        c.kill(1);
        // Start a peer from which c could sync again, if it relied on its stale in-memory state.
        c.start((step % 2) as usize);
        let mut became_whole = false;
        for slice in 0..130 {
            c.run(ms(10));
            let is_whole = c.nodes[2].store.read("mon_sync", "in_sync").unwrap().is_none();
            assert!(is_whole || !became_whole, "step {step}: a complete copy was discarded");
            became_whole |= is_whole;
            if slice == 30 {
                c.nodes[2].sync_us = None;
            }
        }
        c.heal_and_check();
        assert!(last(&c, 2) > Some(40), "step {step}: {:?}", last(&c, 2));
    }
    assert!(0 < ended && ended < 40, "the end mark was written in {ended} of 40 before the provider died");
}

/// Found by hand: a member that returned after the log was trimmed past it broke the quorum, which then waited for
/// its vote while it synced.
#[test]
fn a_member_that_must_sync_first_does_not_disturb_the_quorum() {
    for (seed, late) in seeds(5).flat_map(|seed| [(seed, 2), (seed, 1), (seed, 0)]) {
        let mut c = Cluster::new(seed, 3, 3, &trimming());
        (0..3).for_each(|node| c.start(node));
        c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
        c.write();
        c.kill(late);
        for _ in 0..40 {
            c.write_with_retry(ms(10_000));
        }
        c.run(ms(5000));
        let others: Vec<usize> = (0..3).filter(|node| *node != late).collect();
        let state = |c: &Cluster| {
            let of = |node: &usize| (c.nodes[*node].consensus().epoch(), c.nodes[*node].quorum_losses);
            others.iter().map(of).collect::<Vec<_>>()
        };
        let before = state(&c);
        c.nodes[late].sync_us = SLOW;
        c.start(late);
        // Sent when the others elected a leader without it, and delivered only now.
        let (map, epoch) = (c.nodes[others[0]].consensus().monmap().clone(), before[0].0);
        feed_proposal(&mut c, late, others[0], Epoch(epoch.0 - 1), &map, "1 1 5 0");
        c.run_until("it to sync", ms(10_000), |c| c.nodes[late].consensus().role() == Role::Synchronizing);
        c.run_until("it to have synced", ms(10_000), |c| {
            c.nodes[late].consensus().role() != Role::Synchronizing || state(c) != before
        });
        assert_eq!(state(&c), before, "seed {seed}, node {late}");
        c.run_until("all three", ms(10_000), |c| c.quorum_size() == 3);
    }
}

/// Regression: a peon got one batch per two heartbeats, and with large values never caught up (seed 2700).
#[test]
fn a_lagging_peon_requests_batches_without_delay() {
    for seed in seeds(4) {
        let config = Config { share_bytes_max: 16, paxos_max_join_drift: 100, ..Config::default() };
        let mut c = three_of_which_c_is_behind(seed, &config, 40);
        c.start(2);
        c.run_until("all three", ms(10_000), |c| c.quorum_size() == 3);
        c.run_until("c to have caught up", ms(1_500), |c| c.nodes[2].committed >= c.nodes[0].committed);
    }
}

/// Regression: a probe from another non-member dropped the session with the provider, and the sync ran into its
/// timeout (seed 1858).
#[test]
fn the_session_with_a_provider_outside_of_the_map_is_kept() {
    let mut c = three_of_which_c_is_behind(1, &Config::default(), 1);
    c.isolate(2);
    c.start(2);
    let (learner, stranger) = (addrs(7), addrs(8));
    let probe = |op, name: &str, last| {
        let mut m = MMonProbe::new(fsid(), op, name.to_owned());
        (m.paxos_first_version, m.paxos_last_version, m.has_ever_joined) =
            (Version(400), Version(last), true);
        m.monmap = monmap(1, &[0, 1, 2]).to_bytes();
        m
    };
    c.feed(2, Event::PeerConnected { peer: learner.clone(), features: u64::MAX });
    c.feed(2, Event::PeerMessage { peer: learner.clone(), message: probe(ProbeOp::Reply, "h", 900).into() });
    assert_eq!(c.nodes[2].consensus().role(), Role::Synchronizing);
    c.feed(2, Event::PeerMessage { peer: stranger.clone(), message: probe(ProbeOp::Probe, "i", 0).into() });
    assert!(c.nodes[2].peers.contains(&stranger));
    assert!(c.nodes[2].peers.contains(&learner), "the sync's provider");
}

/// Regression: a removed member exited after five seconds, although both remaining members had wiped their stores
/// to copy it (seed 4328).
#[test]
fn a_removed_member_stays_while_it_serves_a_sync() {
    for serves in [false, true] {
        let mut c = monmap_committed_only_on_a(1, &[1]);
        if serves {
            let request = MMonSync::new(SyncOp::CookieFull, 0);
            c.feed(0, Event::PeerMessage { peer: addrs(1), message: request.into() });
        }
        c.run(ms(8000));
        assert_eq!(c.nodes[0].is_running(), serves);
        // A requester that does not return times out.
        c.run(Config::default().sync_timeout * 2);
        assert_eq!(c.nodes[0].halted, Some(Halt::Removed));
    }
}

/// Regression: a monitor had caught up through commits, which are not fsynced, and served a peer that wiped its own
/// store. Then all lost power, and the commits were lost (monitor, seed 967).
#[test]
fn a_provider_fsyncs_its_store_before_serving_it() {
    for seed in seeds(8) {
        let mut c = Cluster::new(seed, 4, 3, &Config::default());
        (0..3).for_each(|node| c.start(node));
        c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
        // d is not in the monmap. After its second start it writes only commits.
        for _ in 0..2 {
            c.kill(3);
            for _ in 0..8 {
                c.write_with_retry(ms(1000));
            }
            c.start(3);
            c.run_until("d to have all", ms(5000), |c| last(c, 3) == last(c, 0));
        }
        c.isolate(1);
        c.isolate(2);
        c.kill(0);
        mark_half_synced(&mut c, 0);
        let has = last(&c, 3);
        c.start(0);
        c.run_until("a to wipe its store", ms(10_000), |c| is_wiped(c, 0));
        c.nodes[3].crash(0);
        assert_eq!(last(&c, 3), has, "seed {seed}");
    }
}

/// Regression: the request for the next chunk was queued behind the write of the last. Meanwhile the provider
/// restarted and reused the cookie. The stale request consumed the first chunk of the new copy, which then lacked
/// it (seed 800).
#[test]
fn a_request_of_an_abandoned_sync_consumes_no_chunk_of_the_next() {
    let keys = |c: &Cluster, node: usize| {
        let all = c.nodes[node].store.dump().into_iter();
        all.filter(|(prefix, _, _)| prefix == "kv").collect::<Vec<_>>()
    };
    for step in 0..30 {
        // d is not in the monmap and never votes, so its epoch, which is part of the cookie, does not change.
        let mut c = Cluster::new(step, 4, 3, &Config { sync_payload_keys_max: 1, ..Config::default() });
        (0..3).for_each(|node| c.start(node));
        c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
        for _ in 0..8 {
            c.write_with_retry(ms(1000));
        }
        c.start(3);
        c.run_until("d to have all", ms(5000), |c| last(c, 3) == last(c, 0));
        c.isolate(1);
        c.isolate(2);
        c.kill(0);
        mark_half_synced(&mut c, 0);
        (c.nodes[0].sync_us, c.nodes[3].sync_us) = (SLOW, SLOW);
        c.start(0);
        c.run_until("the copy", ms(10_000), |c| c.nodes[0].consensus().role() == Role::Synchronizing);
        c.run(ms(step * 5));
        c.kill(3);
        c.start(3);
        c.run_until("a to finish its sync", ms(10_000), |c| {
            let marked = |key| c.nodes[0].store.read("mon_sync", key).unwrap().is_some();
            !marked("in_sync") && !marked("force_sync")
        });
        assert_eq!(keys(&c, 0), keys(&c, 3), "step {step}");
    }
}

/// Regression: at 500 values a second, each sync of a ceph-mon with a slow disk ended too far behind for it to join.
#[test]
fn values_are_paced_only_while_a_ceph_mon_tries_to_join() {
    let mut c = Cluster::up(1, 3);
    let leader = c.leader().unwrap();
    let peon = (leader + 1) % 3;
    let is_paced = |c: &Cluster| c.nodes[leader].consensus().value_interval().is_some();
    let probe_as_ceph_mon = |c: &mut Cluster, node: usize| {
        let probe = MMonProbe { has_ever_joined: true, ..MMonProbe::new(fsid(), ProbeOp::Probe, "x") };
        c.feed(
            leader,
            Event::PeerMessage { peer: addrs(node), message: Message::from(probe).with_tid(0).into() },
        );
    };
    c.kill(peon);
    c.run(ms(3000));
    probe_as_ceph_mon(&mut c, 7);
    assert!(!is_paced(&c), "it is not in the monmap");
    for attempt in 1..=12 {
        probe_as_ceph_mon(&mut c, peon);
        assert_eq!(c.nodes[leader].consensus().value_interval(), Some(ms(100 * attempt.min(10))));
    }
    c.feed(leader, Event::PeerDown { peer: addrs(peon), refused: true });
    assert!(!is_paced(&c), "it has exited");
    c.start(peon);
    c.run_until("moncluster to join", ms(20_000), |c| {
        assert!(!is_paced(c));
        c.quorum_size() == 3
    });
    probe_as_ceph_mon(&mut c, peon);
    c.execute(leader, mon_core::quorum::ConsensusCommand::StepDown);
    c.run_until("its election message", ms(20_000), |c| !is_paced(c));
}

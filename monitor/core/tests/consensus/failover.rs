//! Failover times, in virtual time, and safety during failures.

use mon_core::config::Config;
use mon_core::consensus::Role;
use mon_core::quorum::ConsensusCommand;
use mon_types::id::Rank;

use crate::cluster::{Cluster, ms, seeds};

#[test]
fn one_monitor_serves_alone_and_recovers_its_uncommitted_value() {
    for seed in seeds(6) {
        let mut c = Cluster::up(seed, 1);
        for _ in 0..20 {
            c.write();
            c.read_at(0);
        }
        // In the middle of a write.
        c.try_write();
        c.crash(0);
        c.start(0);
        c.heal_and_check();
    }
}

#[test]
fn a_value_is_in_flight_at_its_leader_until_a_majority_has_it() {
    let mut c = Cluster::up(1, 3);
    let in_flight = |c: &Cluster| [0, 1, 2].map(|node| c.nodes[node].consensus().in_flight());
    let last = c.nodes[0].consensus().last_committed();
    c.run_until("the leader may propose", ms(1000), |c| c.leader() == Some(0));
    assert_eq!(in_flight(&c), [None; 3]);
    c.try_write().unwrap();
    assert_eq!(in_flight(&c), [Some(last.next()), None, None]);
    c.run_until("it is chosen", ms(1000), |c| c.nodes[0].consensus().last_committed() > last);
    assert_eq!(in_flight(&c), [None; 3]);
    // Once the leader loses its quorum, it no longer reports a value in flight.
    c.run_until("the leader may propose", ms(1000), |c| c.leader() == Some(0));
    c.pause(1);
    c.pause(2);
    c.try_write().unwrap();
    assert_eq!(in_flight(&c)[0], Some(last.next().next()));
    c.run_until("it does not lead any more", ms(10_000), |c| c.nodes[0].consensus().role() != Role::Leader);
    assert_eq!(in_flight(&c)[0], None);
}

/// Regression: the leader's timecheck ping overtook its victory, which waits for the disk. The next ping came five
/// minutes later.
#[test]
fn clocks_are_compared_as_soon_as_there_is_a_quorum() {
    let mut c = Cluster::up(1, 3);
    c.run_until("a finished round", ms(1000), |c| {
        let report = c.nodes[0].consensus().clock_report();
        report.round == 2 && report.latencies.len() == 3
    });
    let report = c.nodes[0].consensus().clock_report().clone();
    assert!([1, 2].iter().all(|rank| report.latencies[&Rank(*rank)] > 0.0), "{report:?}");
}

#[test]
fn a_clock_round_ends_without_a_peon_that_died() {
    let mut c = Cluster::new(1, 3, 3, &Config { timecheck_interval: ms(10_000), ..Config::default() });
    (0..3).for_each(|node| c.start(node));
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 3);
    c.write();
    c.run(ms(2000));
    let leader = c.leader().unwrap();
    let round = |c: &Cluster| c.nodes[leader].consensus().clock_report().round;
    c.run_until("the second round", ms(10_000), |c| round(c) == 3);
    c.kill((leader + 1) % 3);
    c.run_until("the end of the round", ms(3000), |c| round(c) == 4);
    assert_eq!(c.nodes[leader].consensus().clock_report().skews.len(), 2);
}

#[test]
fn three_form_a_quorum_within_a_second() {
    for seed in seeds(8) {
        let mut c = Cluster::new(seed, 3, 3, &Default::default());
        for node in 0..3 {
            c.start(node);
            c.run(ms(20));
        }
        c.run_until("a quorum of three", ms(1000), |c| c.quorum_size() == 3);
        assert_eq!(c.leader(), Some(0));
        c.write();
        assert!(c.oracle.elections <= 6, "seed {seed}: {} elections", c.oracle.elections);
    }
}

#[test]
fn a_killed_leader_is_replaced_in_milliseconds() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.kill(0);
        let gap = c.write_with_retry(ms(3000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        c.start(0);
        c.run_until("the old leader back", ms(3000), |c| c.quorum_size() == 3);
        assert_eq!(c.leader(), Some(1), "seed {seed}: a returning member does not take over");
        c.heal_and_check();
    }
}

#[test]
fn the_leader_stays_when_any_member_returns() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 5);
        c.kill(0);
        c.write_with_retry(ms(3000));
        for node in [0, 3, 0, 2, 4, 0] {
            let epoch = c.nodes[1].consensus().epoch();
            if c.nodes[node].is_running() {
                c.kill(node);
                c.write_with_retry(ms(3000));
            }
            c.start(node);
            c.run_until("it is back", ms(3000), |c| c.quorum_size() == 5);
            assert_eq!(c.leader(), Some(1), "seed {seed}: mon {node} came back");
            let elections = (c.nodes[1].consensus().epoch().0 - epoch.0) / 2;
            assert!(elections <= 2, "seed {seed}: {elections} elections for one member");
        }
        c.heal_and_check();
    }
}

#[test]
fn a_returning_member_barely_delays_writes() {
    for seed in seeds(8) {
        for node in [0, 2] {
            let mut c = Cluster::up(seed, 3);
            c.kill(node);
            c.write_with_retry(ms(3000));
            // Long enough for the election backoff to reset.
            c.run(ms(10_000));
            c.start(node);
            let (start, mut longest) = (c.time, ms(0));
            while c.quorum_size() < 3 {
                longest = longest.max(c.write_with_retry(ms(3000)));
                assert!(c.time < start + ms(3000), "seed {seed}: {node} is not back: {}", c.describe());
            }
            assert!(longest < ms(100), "seed {seed}: {node} came back, and a write took {longest:?}");
            c.heal_and_check();
        }
    }
}

#[test]
fn a_paused_leader_times_out_and_serves_no_stale_reads() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.pause(0);
        let gap = c.write_with_retry(ms(5000));
        assert!(gap < ms(2000), "seed {seed}: {gap:?}");
        for _ in 0..5 {
            c.write_with_retry(ms(1000));
        }
        c.resume(0);
        // The oracle checks every read that is answered against what was acknowledged before.
        for _ in 0..50 {
            c.read_at(0);
            c.try_write();
            c.run(ms(1));
        }
        c.run_until("the paused leader in again", ms(5000), |c| c.quorum_size() == 3);
        c.heal_and_check();
    }
}

/// Regression: one peon timed out the leader and called an election before the other's timer expired. The other
/// then waited another second for the silent leader's vote.
#[test]
fn an_election_called_by_another_peon_does_not_wait_for_the_silent_leader() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.pause(0);
        c.run(ms(1200));
        // Its timer comes late.
        c.pause(1);
        c.run_until("c to call an election", ms(1000), |c| c.nodes[2].consensus().role() == Role::Electing);
        c.run(ms(5));
        c.resume(1);
        c.run_until("b with c", ms(300), |c| c.leader() == Some(1) && c.quorum_size() == 2);
    }
}

#[test]
fn a_dead_or_paused_peon_does_not_stall_writes() {
    for seed in seeds(8) {
        for pause in [false, true] {
            let mut c = Cluster::up(seed, 3);
            let losses = c.nodes[0].quorum_losses;
            if pause {
                c.pause(2)
            } else {
                c.kill(2)
            }
            for _ in 0..40 {
                let gap = c.write_with_retry(ms(1000));
                assert!(gap < ms(50), "seed {seed} pause {pause}: {gap:?}");
                c.run(ms(100));
            }
            assert_eq!(c.nodes[0].quorum_losses, losses, "the quorum never ended");
            assert_eq!(c.quorum_size(), 2, "the quorum shrank");
            if pause {
                c.resume(2)
            } else {
                c.start(2)
            }
            c.run_until("the peon back", ms(5000), |c| c.quorum_size() == 3);
            c.heal_and_check();
        }
    }
}

#[test]
fn a_leader_without_a_majority_stops_leading() {
    let mut c = Cluster::up(7, 3);
    c.isolate(0);
    c.run(ms(5000));
    assert_eq!(c.nodes[0].consensus().role(), Role::Probing);
    assert_eq!(c.leader(), Some(1));
    c.write_with_retry(ms(1000));
    c.heal();
    c.run_until("all together", ms(5000), |c| c.quorum_size() == 3);
    c.heal_and_check();
}

#[test]
fn a_leader_cut_off_from_one_peon_is_not_disturbed() {
    for seed in seeds(5) {
        let mut c = Cluster::up(seed, 3);
        c.cut(0, 2);
        let losses = c.nodes[0].quorum_losses;
        for _ in 0..100 {
            c.write_with_retry(ms(2500));
            c.run(ms(100));
        }
        let elections = c.nodes[0].quorum_losses - losses;
        assert!(elections <= 6, "seed {seed}: {elections} elections in 10 s");
        c.heal_and_check();
    }
}

#[test]
fn no_storm_while_members_flap() {
    for seed in seeds(4) {
        let mut c = Cluster::up(seed, 3);
        let before = c.oracle.elections;
        for _ in 0..100 {
            c.connect(1, 2);
            c.connect(0, 1);
            c.run(ms(100));
        }
        let elections = c.oracle.elections - before;
        assert!(elections <= 20, "seed {seed}: {elections} elections in 10 s");
        c.heal_and_check();
    }
}

#[test]
fn stepping_down_leaves_no_gap() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        for _ in 0..10 {
            c.write();
        }
        c.try_write();
        let effects = {
            let (time, node) = (c.time, &mut c.nodes[0]);
            node.call(time, &mut c.oracle, |consensus, cx| consensus.execute(cx, ConsensusCommand::StepDown))
        };
        c.apply_effects(0, effects);
        c.run_until("another leader", ms(100), |c| c.leader() == Some(1));
        let gap = c.write_with_retry(ms(1000));
        assert!(gap < ms(50), "seed {seed}: {gap:?}");
        assert_eq!(c.nodes[0].consensus().role(), Role::Peon);
        c.heal_and_check();
    }
}

#[test]
fn the_remaining_members_take_over_when_the_successor_dies() {
    for (seed, after) in seeds(8).flat_map(|seed| [0, 50, 500, 2000].map(|after| (seed, after))) {
        let mut c = Cluster::up(seed, 3);
        c.write();
        c.execute(0, ConsensusCommand::StepDown);
        c.run_until("another leader", ms(100), |c| c.leader() == Some(1));
        c.run(ms(after));
        c.kill(1);
        let gap = c.write_with_retry(ms(8000));
        assert!(gap < ms(500), "seed {seed}, {after} ms after the hand-over: {gap:?}");
        c.heal_and_check();
    }
}

/// Regression: a peon received the successor's proposal before the leader's announcement, and ignored it. Writes
/// stalled until the successor proposed again, over a second later. Some Kubernetes drains had such gaps.
#[test]
fn the_successors_proposal_may_arrive_before_the_step_down() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.run(ms(500));
        c.cut(0, 2);
        c.execute(0, ConsensusCommand::StepDown);
        c.run(ms(30));
        c.restore_link(0, 2);
        let gap = c.write_with_retry(ms(1000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        assert_eq!(c.leader(), Some(1), "seed {seed}");
        c.heal_and_check();
    }
}

#[test]
fn termination_hands_over_first() {
    use mon_core::effect::Halt;
    use mon_core::event::Event;
    for seed in seeds(5) {
        let mut c = Cluster::up(seed, 3);
        c.feed(0, Event::Terminate);
        let gap = c.write_with_retry(ms(1000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        c.run(ms(2000));
        assert_eq!(c.nodes[0].halted, Some(Halt::Terminated));
        assert_eq!(c.quorum_size(), 2);
    }
}

#[test]
fn an_idle_cluster_commits_nothing_and_sends_few_messages() {
    let mut c = Cluster::up(3, 3);
    c.run(ms(5000));
    let (last, messages) = (c.nodes[0].committed, c.messages);
    c.run(ms(60_000));
    assert_eq!(c.nodes[0].committed, last);
    let per_second = (c.messages - messages) / 60;
    // Heartbeats and acks for two peons, and pings and replies among three monitors.
    assert!(per_second <= 40, "{per_second} messages a second");
}

#[test]
fn reads_are_answered_everywhere() {
    let mut c = Cluster::up(11, 3);
    for _ in 0..50 {
        c.try_write();
        for node in 0..3 {
            c.read_at(node);
        }
        c.run(ms(2));
    }
    c.run(ms(100));
    assert_eq!(c.oracle.reads_answered, 150);
}

/// As with `ceph tell mon.X injectargs`: a shortened interval takes effect early, and the cluster keeps running.
#[test]
fn intervals_change_at_runtime() {
    let mut c = Cluster::up(77, 3);
    let config = Config { scrub_interval: ms(30_000), leader_timeout: ms(5000), ..Config::default() };
    for node in 0..3 {
        c.call(node, |consensus, cx| {
            consensus.set_config(cx, &config);
            Ok(())
        });
    }
    c.run_until("the leader may propose", ms(1000), |c| c.leader().is_some());
    let leader = c.leader().unwrap();
    c.run_until("a scrub", ms(31_000), |c| !c.nodes[leader].scrubs.is_empty());
    c.isolate(leader);
    let cut_off = c.time;
    c.run_until("another leader", ms(20_000), |c| c.leader().is_some_and(|other| other != leader));
    assert!(c.time > cut_off + ms(4000), "{:?}", c.time - cut_off);
}

#[test]
fn packed_results_require_support_from_the_whole_monmap() {
    let all_read_packed =
        |c: &Cluster| c.nodes[c.leader().unwrap()].consensus().view().unwrap().all_read_packed;
    let mut c = Cluster::up(1, 3);
    assert!(all_read_packed(&c));
    let first = c.leader().unwrap();
    c.kill(first);
    c.run(ms(3000));
    assert!(!all_read_packed(&c), "it may come back as an earlier version");
    c.start(first);
    c.run(ms(3000));
    assert!(all_read_packed(&c));
}

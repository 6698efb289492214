//! How long failures are felt, in virtual time, and what they must never do.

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
        c.settle_down();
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
    // Its quorum is gone, and so is its word on what was offered.
    c.run_until("the leader may propose", ms(1000), |c| c.leader() == Some(0));
    c.pause(1);
    c.pause(2);
    c.try_write().unwrap();
    assert_eq!(in_flight(&c)[0], Some(last.next().next()));
    c.run_until("it does not lead any more", ms(10_000), |c| c.nodes[0].consensus().role() != Role::Leader);
    assert_eq!(in_flight(&c)[0], None);
}

/// The leader's question overtook its victory, which waits for the disk; the next came after five minutes.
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
        let gap = c.write_through(ms(3000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        c.start(0);
        c.run_until("the old leader back", ms(3000), |c| c.quorum_size() == 3);
        assert_eq!(c.leader(), Some(1), "seed {seed}: who comes back does not take over");
        c.settle_down();
    }
}

#[test]
fn whoever_comes_back_the_leader_stays() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 5);
        c.kill(0);
        c.write_through(ms(3000));
        for node in [0, 3, 0, 2, 4, 0] {
            let epoch = c.nodes[1].consensus().epoch();
            if c.nodes[node].runs() {
                c.kill(node);
                c.write_through(ms(3000));
            }
            c.start(node);
            c.run_until("it is back", ms(3000), |c| c.quorum_size() == 5);
            assert_eq!(c.leader(), Some(1), "seed {seed}: mon {node} came back");
            let elections = (c.nodes[1].consensus().epoch().0 - epoch.0) / 2;
            assert!(elections <= 2, "seed {seed}: {elections} elections for one member");
        }
        c.settle_down();
    }
}

#[test]
fn a_member_that_comes_back_is_hardly_felt() {
    for seed in seeds(8) {
        for node in [0, 2] {
            let mut c = Cluster::up(seed, 3);
            c.kill(node);
            c.write_through(ms(3000));
            // Long enough for the pauses between elections to start over.
            c.run(ms(10_000));
            c.start(node);
            let (start, mut longest) = (c.time, ms(0));
            while c.quorum_size() < 3 {
                longest = longest.max(c.write_through(ms(3000)));
                assert!(c.time < start + ms(3000), "seed {seed}: {node} is not back: {}", c.describe());
            }
            assert!(longest < ms(100), "seed {seed}: {node} came back, and a write took {longest:?}");
            c.settle_down();
        }
    }
}

#[test]
fn a_paused_leader_is_replaced_within_the_silence_and_serves_nothing_stale() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.pause(0);
        let gap = c.write_through(ms(5000));
        assert!(gap < ms(2000), "seed {seed}: {gap:?}");
        for _ in 0..5 {
            c.write_through(ms(1000));
        }
        c.resume(0);
        // The oracle checks every read that is answered against what was acknowledged before.
        for _ in 0..50 {
            c.read_at(0);
            c.try_write();
            c.run(ms(1));
        }
        c.run_until("the paused leader in again", ms(5000), |c| c.quorum_size() == 3);
        c.settle_down();
    }
}

/// One peon found the leader silent and called the election before the other's timer ran out: that waited a second more for
/// the silent leader's vote.
#[test]
fn who_hears_of_a_silent_leader_by_an_election_does_not_wait_for_it() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.pause(0);
        c.run(ms(1200));
        // Its timer comes late.
        c.pause(1);
        c.run_until("c to stand", ms(1000), |c| c.nodes[2].consensus().role() == Role::Electing);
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
            let losses = c.nodes[0].losses;
            if pause {
                c.pause(2)
            } else {
                c.kill(2)
            }
            for _ in 0..40 {
                let gap = c.write_through(ms(1000));
                assert!(gap < ms(50), "seed {seed} pause {pause}: {gap:?}");
                c.run(ms(100));
            }
            assert_eq!(c.nodes[0].losses, losses, "the quorum never ended");
            assert_eq!(c.quorum_size(), 2, "the quorum shrank");
            if pause {
                c.resume(2)
            } else {
                c.start(2)
            }
            c.run_until("the peon back", ms(5000), |c| c.quorum_size() == 3);
            c.settle_down();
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
    c.write_through(ms(1000));
    c.heal();
    c.run_until("all together", ms(5000), |c| c.quorum_size() == 3);
    c.settle_down();
}

#[test]
fn a_leader_cut_off_from_one_peon_is_not_disturbed() {
    for seed in seeds(5) {
        let mut c = Cluster::up(seed, 3);
        c.cut(0, 2);
        let losses = c.nodes[0].losses;
        for _ in 0..100 {
            c.write_through(ms(2500));
            c.run(ms(100));
        }
        let elections = c.nodes[0].losses - losses;
        assert!(elections <= 6, "seed {seed}: {elections} elections in 10 s");
        c.settle_down();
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
        c.settle_down();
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
        c.carry_out(0, effects);
        c.run_until("another leader", ms(100), |c| c.leader() == Some(1));
        let gap = c.write_through(ms(1000));
        assert!(gap < ms(50), "seed {seed}: {gap:?}");
        assert_eq!(c.nodes[0].consensus().role(), Role::Peon);
        c.settle_down();
    }
}

#[test]
fn a_successor_that_dies_is_followed_by_whoever_is_left() {
    for (seed, after) in seeds(8).flat_map(|seed| [0, 50, 500, 2000].map(|after| (seed, after))) {
        let mut c = Cluster::up(seed, 3);
        c.write();
        c.order(0, ConsensusCommand::StepDown);
        c.run_until("another leader", ms(100), |c| c.leader() == Some(1));
        c.run(ms(after));
        c.kill(1);
        let gap = c.write_through(ms(8000));
        assert!(gap < ms(500), "seed {seed}, {after} ms after the hand-over: {gap:?}");
        c.settle_down();
    }
}

/// A peon heard the successor before its leader, and took it for one that had lost the leader alone: nothing was written
/// until the successor stood again, more than a second later. Some drains on Kubernetes had such gaps.
#[test]
fn a_successor_may_be_heard_before_the_leader() {
    for seed in seeds(8) {
        let mut c = Cluster::up(seed, 3);
        c.run(ms(500));
        c.cut(0, 2);
        c.order(0, ConsensusCommand::StepDown);
        c.run(ms(30));
        c.mend(0, 2);
        let gap = c.write_through(ms(1000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        assert_eq!(c.leader(), Some(1), "seed {seed}");
        c.settle_down();
    }
}

#[test]
fn termination_hands_over_first() {
    use mon_core::effect::Halt;
    use mon_core::event::Event;
    for seed in seeds(5) {
        let mut c = Cluster::up(seed, 3);
        c.feed(0, Event::Terminate);
        let gap = c.write_through(ms(1000));
        assert!(gap < ms(100), "seed {seed}: {gap:?}");
        c.run(ms(2000));
        assert_eq!(c.nodes[0].halted, Some(Halt::Terminated));
        assert_eq!(c.quorum_size(), 2);
    }
}

#[test]
fn an_idle_cluster_commits_nothing_and_says_little() {
    let mut c = Cluster::up(3, 3);
    c.run(ms(5000));
    let (last, messages) = (c.nodes[0].committed, c.messages);
    c.run(ms(60_000));
    assert_eq!(c.nodes[0].committed, last);
    let per_second = (c.messages - messages) / 60;
    // Heartbeats with answers to two peons, pings with answers between three.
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

/// `ceph tell mon.X injectargs`: what was set for long ends sooner, and the cluster goes on.
#[test]
fn intervals_change_while_a_quorum_stands() {
    let mut c = Cluster::up(77, 3);
    let config = Config { scrub_interval: ms(30_000), leader_silence_max: ms(5000), ..Config::default() };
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
fn a_leader_counts_on_packed_results_being_read_only_if_the_whole_monmap_has_said_so() {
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

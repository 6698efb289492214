//! Partial netsplits that last, under the `connectivity` strategy.

use mon_core::quorum::ConsensusCommand;

use crate::cluster::{Cluster, ms, seeds};

/// Starts a cluster that node 0 leads. With five members the last one may not lead, like a tiebreaker.
fn up(seed: u64, size: usize) -> Cluster {
    let mut c = Cluster::with_connectivity(seed, size, if size == 5 { &[4] } else { &[] });
    (0..size).for_each(|node| c.start(node));
    c.run_until("all members", ms(20_000), |c| c.quorum_size() == size);
    c.write();
    c.run(ms(10_000 + seed * 137));
    assert_eq!(c.leader(), Some(0));
    c
}

/// Checks that the quorum keeps its epoch and size for a minute, and takes writes.
fn assert_stable(c: &mut Cluster, size: usize) {
    c.write_with_retry(ms(1000));
    let epoch = |c: &Cluster| c.leader().map(|leader| c.nodes[leader].consensus().epoch());
    let before = epoch(c);
    c.run(ms(60_000));
    assert_eq!((epoch(c), c.quorum_size()), (before, size), "{}", c.describe());
}

/// ceph-mon takes 10 to 20 s.
#[test]
fn the_member_that_reaches_most_monitors_takes_over() {
    type Links = &'static [(usize, usize)];
    let cases: [(usize, Links, usize); 5] = [
        (3, &[(0, 1)], 3),
        // The leader's host loses the other site; its site loses the tiebreaker; three zones.
        (5, &[(0, 2), (0, 3)], 5),
        (5, &[(0, 4), (1, 4)], 5),
        (7, &[(0, 2), (0, 3), (1, 2), (1, 3)], 7),
        // Only a monitor outside of the quorum is better.
        (5, &[(0, 2), (0, 3), (1, 3), (1, 4)], 4),
    ];
    for (seed, (size, links, quorum)) in seeds(4).flat_map(|seed| cases.map(|case| (seed, case))) {
        let mut c = up(seed, size);
        links.iter().for_each(|(one, other)| c.cut(*one, *other));
        let what = format!("another leader, with {links:?} cut (seed {seed})");
        c.run_until(&what, ms(10_000), |c| c.leader() != Some(0) && c.quorum_size() == quorum);
        assert_stable(&mut c, quorum);
        c.heal_and_check();
    }
}

#[test]
fn the_leader_stays_if_no_other_may_have_a_larger_quorum() {
    // Only the tiebreaker reaches both sites.
    let mut c = up(1, 5);
    let before = c.nodes[0].consensus().epoch();
    [(0, 2), (0, 3), (1, 2), (1, 3)].into_iter().for_each(|(one, other)| c.cut(one, other));
    c.run(ms(20_000));
    assert_stable(&mut c, 3);
    assert_eq!((c.leader(), c.nodes[0].consensus().epoch()), (Some(0), before));
}

#[test]
fn a_monitor_that_missed_an_election_still_gets_a_leader_that_it_reaches() {
    for seed in seeds(4) {
        let mut c = up(seed, 5);
        c.isolate(2);
        for _ in 0..3 {
            c.kill(3);
            c.run(ms(6000));
            c.start(3);
            c.run(ms(6000));
        }
        let leader = c.leader().unwrap();
        (0..5).filter(|node| ![2, leader].contains(node)).for_each(|node| c.restore_link(2, node));
        c.run_until("all members", ms(15_000), |c| c.quorum_size() == 5);
        assert_stable(&mut c, 5);
    }
}

#[test]
fn a_monitor_that_starts_without_a_link_to_the_leader_gets_another_leader() {
    for (seed, size) in seeds(2).flat_map(|seed| [(seed, 3), (seed, 5)]) {
        let mut c = up(seed, size);
        c.kill(2);
        c.run(ms(300));
        c.cut(0, 2);
        c.start(2);
        c.run_until("all members", ms(10_000), |c| c.quorum_size() == size);
        assert_stable(&mut c, size);
    }
}

/// A leader asks for this when its clock has jumped.
#[test]
fn an_optional_step_down_costs_no_member() {
    // With three members only the leader reaches all others. With five, one more member that may lead does.
    for (seed, (size, stays)) in seeds(4).flat_map(|seed| [(seed, (3, true)), (seed, (5, false))]) {
        let mut c = up(seed, size);
        c.cut(1, 2);
        c.run(ms(10_000));
        c.execute(0, ConsensusCommand::StepDownIfReplaceable);
        c.run(ms(1000));
        assert_eq!((c.leader() == Some(0), c.quorum_size()), (stays, size), "{}", c.describe());
        assert_stable(&mut c, size);
    }
}

//! The lag that the leader reports for its members. `mon replace` and the operator wait for a learner's.

use crate::cluster::{Cluster, ms, seeds};
use crate::membership::three_and_a_learner;

/// The most versions that a learner may lack when it is promoted.
const PROMOTION_LAG_MAX: u64 = 10;

fn learner_lag(c: &Cluster, leader: usize) -> u64 {
    let leader = c.nodes[leader].consensus();
    let (_, has) = leader.following_learners().next().unwrap();
    leader.last_committed().0 - has.0
}

#[test]
fn a_learner_lags_under_constant_writes_only_while_it_is_paused() {
    for seed in seeds(3) {
        let mut c = three_and_a_learner(seed);
        let leader = c.leader().unwrap();
        for _ in 0..300 {
            c.write();
            let lag = learner_lag(&c, leader);
            assert!(lag <= PROMOTION_LAG_MAX, "seed {seed}: lag {lag}");
        }
        c.pause(3);
        (0..20).for_each(|_| c.write());
        assert!(learner_lag(&c, leader) >= 20, "seed {seed}");
        c.resume(3);
        c.run_until("the learner to catch up", ms(500), |c| learner_lag(c, leader) == 0);
        c.heal_and_check();
    }
}

#[test]
fn commits_since_the_last_heartbeat_are_not_a_peons_lag() {
    for seed in seeds(3) {
        let mut c = Cluster::up(seed, 3);
        c.run_until("a leader", ms(5000), |c| c.leader().is_some());
        let leader = c.leader().unwrap();
        for _ in 0..1000 {
            c.write();
            let lags = c.nodes[leader].consensus().peon_lags();
            assert!(lags.len() == 3 && lags.values().all(|lag| *lag <= 2), "seed {seed}: {lags:?}");
        }
    }
}

#[test]
fn a_peon_that_missed_commits_lags_until_it_has_caught_up() {
    for seed in seeds(3) {
        let mut c = Cluster::up(seed, 3);
        c.run_until("a leader", ms(5000), |c| c.leader().is_some());
        let leader = c.leader().unwrap();
        let peon = (leader + 1) % 3;
        let lag = |c: &Cluster| c.nodes[leader].consensus().peon_lags().into_values().max().unwrap();
        c.write();
        c.pause(peon);
        (0..20).for_each(|_| c.write());
        c.nodes[peon].inbox.clear();
        c.resume(peon);
        c.run_until("the peon to report its lag", ms(500), |c| lag(c) >= 20);
        c.run_until("the peon to catch up", ms(2000), |c| lag(c) == 0);
        c.heal_and_check();
    }
}

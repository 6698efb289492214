//! A value is sent to a peon only once, unless the peon may lack it.

use mon_core::config::Config;

use crate::ceph_mon_rule::wait_for_stable_quorum;
use crate::cluster::{Cluster, ms};

/// Writes ten values, and returns the number of commits with and without a value.
fn commits(c: &mut Cluster) -> [u64; 2] {
    c.commits = [0; 2];
    (0..10).for_each(|_| c.write());
    c.run(ms(10));
    let last = c.nodes[0].consensus().last_committed();
    assert!(
        c.nodes.iter().all(|node| node.consensus().last_committed() == last),
        "no member had to catch up"
    );
    c.commits
}

fn warm(config: &Config, is_older: bool) -> Cluster {
    let mut c = Cluster::new(1, 3, 3, config);
    c.emulates_first_release = is_older;
    (0..3).for_each(|node| c.start(node));
    wait_for_stable_quorum(&mut c);
    c
}

#[test]
fn peons_that_have_accepted_get_a_commit_without_the_value() {
    assert_eq!(commits(&mut warm(&Config::default(), false)), [0, 20]);
}

#[test]
fn ceph_mon_and_older_moncluster_peons_get_the_value() {
    assert_eq!(commits(&mut warm(&Config { ceph_mon_rule: true, ..Config::default() }, false)), [20, 0]);
    assert_eq!(commits(&mut warm(&Config::default(), true)), [20, 0]);
}

#[test]
fn a_peon_that_has_missed_a_value_catches_up_while_values_follow_without_pause() {
    let mut c = warm(&Config::default(), false);
    c.drop_next_begin_to = Some(2);
    let lag =
        |c: &Cluster| c.nodes[0].consensus().last_committed().0 - c.nodes[2].consensus().last_committed().0;
    let mut most = [0; 2];
    for step in 0..20_000 {
        c.propose_at(0);
        c.run(ms(1) / 10);
        let of_part = &mut most[usize::from(step > 10_000)];
        *of_part = lag(&c).max(*of_part);
    }
    assert!(most[0] > 20 && most[1] < 5, "{most:?}");
}

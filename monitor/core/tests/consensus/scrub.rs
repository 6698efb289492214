//! Scrub tests: the stores of a quorum are compared, also during writes and failures.

use mon_core::config::Config;
use mon_core::quorum::ConsensusCommand;
use mon_store::KvStore;
use mon_types::id::Rank;
use mon_types::kv::Transaction;

use crate::cluster::{Cluster, ms};

fn scrub(c: &mut Cluster) -> usize {
    let leader = c.leader().unwrap();
    c.call(leader, |consensus, cx| consensus.execute(cx, ConsensusCommand::Scrub));
    leader
}

fn fill(c: &mut Cluster, values: usize) {
    for _ in 0..values {
        c.write();
    }
    c.run(ms(100));
}

#[test]
fn equal_stores_are_found_equal_to_the_last_key() {
    for ceph_mon_rule in [false, true] {
        let mut c = Cluster::new(1, 3, 3, &Config { ceph_mon_rule, scrub_keys_max: 7, ..Config::default() });
        (0..3).for_each(|node| c.start(node));
        c.run_until("a quorum", ms(20_000), |c| c.quorum_size() == 3);
        fill(&mut c, 40);
        let leader = scrub(&mut c);
        c.run_until("a result", ms(2000), |c| !c.nodes[leader].scrubs.is_empty());
        let report = &c.nodes[leader].scrubs[0];
        assert_eq!(report.members, [0, 1, 2].map(Rank).into());
        assert_eq!(report.differences, []);
        assert!(report.keys["kv"] >= 40, "{report:?}");
    }
}

/// A ceph-mon peon knows only the number of keys in the request.
#[test]
fn chunks_of_large_values_have_fewer_keys_at_every_member() {
    let mut c = Cluster::up(6, 3);
    let (mut maps, map) = (Transaction::new(), bytes::Bytes::from(vec![7; 3 << 20]));
    (0..10).for_each(|epoch| maps.put("osdmap", format!("full_{epoch}"), map.clone()));
    c.nodes.iter().for_each(|node| node.store.apply(std::slice::from_ref(&maps), true).unwrap());
    let other = (0..3).find(|node| Some(*node) != c.leader()).unwrap();
    let mut damage = Transaction::new();
    damage.put("osdmap", "full_5", "rotten");
    c.nodes[other].store.apply(&[damage], true).unwrap();
    let leader = scrub(&mut c);
    c.run_until("a result", ms(2000), |c| !c.nodes[leader].scrubs.is_empty());
    let report = &c.nodes[leader].scrubs[0];
    assert_eq!((report.keys["osdmap"], report.differences.len()), (10, 1));
    assert_eq!(report.differences[0].member_result.prefix_keys, [("osdmap".to_owned(), 2)].into());
}

#[test]
fn writes_and_a_scrub_do_not_block_each_other() {
    let mut c = Cluster::up(2, 3);
    fill(&mut c, 300);
    let leader = scrub(&mut c);
    let (begun, before) = (c.time, c.oracle.acked_count());
    while c.nodes[leader].scrubs.is_empty() {
        assert!(c.time < begun + ms(60_000), "{}", c.describe());
        c.try_write();
        c.run(ms(1));
    }
    assert_eq!(c.nodes[leader].scrubs[0].differences, []);
    assert!(c.oracle.acked_count() > before);
}

#[test]
fn a_difference_is_reported_with_its_member_and_prefix() {
    let mut c = Cluster::up(3, 3);
    fill(&mut c, 5);
    let other = (0..3).find(|node| Some(*node) != c.leader()).unwrap();
    let mut damage = Transaction::new();
    damage.put("mgrstat", "rotten", "bit");
    c.nodes[other].store.apply(&[damage], true).unwrap();
    let leader = scrub(&mut c);
    c.run_until("a result", ms(2000), |c| !c.nodes[leader].scrubs.is_empty());
    let differences = &c.nodes[leader].scrubs[0].differences;
    assert_eq!(differences.len(), 1, "{differences:?}");
    let found = &differences[0];
    assert_eq!((found.leader, found.member), (Rank(leader as u32), Rank(other as u32)));
    assert!(found.leader_result.prefix_keys.is_empty(), "{found:?}");
    assert_eq!(found.member_result.prefix_keys, [("mgrstat".to_owned(), 1)].into());
}

#[test]
fn a_member_that_dies_is_waited_for_no_longer_than_it_is_a_member() {
    let mut c = Cluster::up(4, 3);
    fill(&mut c, 5);
    let other = (0..3).find(|node| Some(*node) != c.leader()).unwrap();
    c.kill(other);
    let leader = scrub(&mut c);
    c.run_until("a result", ms(20_000), |c| !c.nodes[leader].scrubs.is_empty());
    assert_eq!(c.nodes[leader].scrubs[0].members.len(), 2);
}

#[test]
fn leaders_scrub_periodically() {
    let config = Config { scrub_interval: ms(60_000), ..Config::default() };
    let mut c = Cluster::new(5, 1, 1, &config);
    c.start(0);
    c.run_until("a quorum", ms(3000), |c| c.quorum_size() == 1);
    c.run(ms(59_000));
    assert_eq!(c.nodes[0].scrubs, []);
    c.run(ms(120_000));
    assert_eq!(c.nodes[0].scrubs.len(), 2);
}

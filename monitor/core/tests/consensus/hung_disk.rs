//! Disks that do not return from a write or a read.

use std::time::Duration;

use mon_core::config::Config;

use crate::cluster::{Cluster, Latencies, ms, seeds};

/// Makes every further sync of a node take this long.
fn set_sync_time(c: &mut Cluster, node: usize, time: Duration) {
    let micros = time.as_micros() as u64;
    c.nodes[node].sync_us = Some((micros, micros));
}

fn is_hung(c: &Cluster, node: usize) -> bool {
    c.nodes[node].consensus().is_disk_hung()
}

fn epoch(c: &Cluster) -> u32 {
    c.nodes[c.leader().unwrap()].consensus().epoch().0
}

#[test]
fn writes_resume_without_a_hung_leader_and_it_returns_with_its_disk() {
    // In a young quorum the heartbeat timeouts grow with the leader's sync time.
    for (seed, age) in seeds(3).flat_map(|seed| [(seed, 100), (seed, 40_000)]) {
        let size = if seed == 0 { 5 } else { 3 };
        let mut c = Cluster::up(seed, size);
        c.run(ms(age));
        let hung = c.leader().unwrap();
        set_sync_time(&mut c, hung, ms(90_000));
        c.write_with_retry(ms(5500));
        assert!(is_hung(&c, hung) && c.nodes[hung].consensus().view().is_none());
        c.nodes[hung].sync_us = None;
        let before = epoch(&c);
        c.run(ms(80_000));
        assert_eq!((epoch(&c), c.quorum_size()), (before, size - 1));
        c.run_until("all members", ms(8000), |c| c.quorum_size() == size);
        c.heal_and_check();
    }
}

#[test]
fn a_hung_peon_leaves_without_an_election() {
    let mut c = Cluster::up(1, 3);
    c.run(ms(100));
    let (hung, before) = ((c.leader().unwrap() + 1) % 3, epoch(&c));
    set_sync_time(&mut c, hung, ms(60_000));
    c.write_with_retry(ms(100));
    c.run_until("a smaller quorum", ms(5100), |c| c.quorum_size() == 2);
    assert!(is_hung(&c, hung) && c.nodes[hung].consensus().view().is_none());
    assert_eq!(epoch(&c), before);
}

#[test]
fn a_disk_on_which_every_sync_is_overdue_causes_no_elections() {
    let mut c = Cluster::up(1, 3);
    c.run(ms(100));
    let hung = c.leader().unwrap();
    set_sync_time(&mut c, hung, ms(6000));
    c.write_with_retry(ms(5500));
    let before = epoch(&c);
    for _ in 0..60 {
        c.run(ms(1000));
        c.write_with_retry(ms(100));
    }
    assert_eq!((epoch(&c), c.quorum_size()), (before, 2));
}

#[test]
fn a_single_monitor_returns_from_a_stall_although_its_disk_stays_slow() {
    let mut c = Cluster::up(1, 1);
    c.run(ms(100));
    set_sync_time(&mut c, 0, ms(17_000));
    c.try_write();
    c.run_until("the verdict", ms(16_500), |c| is_hung(c, 0));
    set_sync_time(&mut c, 0, ms(5500));
    c.run_until("its return", ms(60_000), |c| !is_hung(c, 0));
}

#[test]
fn a_quorum_waits_while_all_disks_stall() {
    let mut c = Cluster::up(1, 3);
    c.run(ms(40_000));
    let before = epoch(&c);
    (0..3).for_each(|node| set_sync_time(&mut c, node, ms(12_000)));
    c.try_write();
    c.run(ms(100));
    (0..3).for_each(|node| c.nodes[node].sync_us = None);
    c.write_with_retry(ms(12_100));
    assert_eq!((epoch(&c), c.quorum_size()), (before, 3));
}

#[test]
fn a_member_that_the_quorum_needs_leaves_later() {
    for size in [1, 2] {
        let mut c = Cluster::up(1, size);
        c.run(ms(100));
        let hung = c.leader().unwrap();
        set_sync_time(&mut c, hung, ms(30_000));
        c.try_write();
        let took = c.run_until("the leader to leave", ms(16_000), |c| is_hung(c, hung));
        assert!(took >= ms(15_000), "{took:?}");
        c.nodes[hung].sync_us = None;
        c.heal_and_check();
    }
}

#[test]
fn slow_members_replace_a_hung_leader() {
    let mut c = Cluster::up(1, 3);
    c.run(ms(100));
    c.latencies = Latencies { sync_us: (1_900_000, 2_000_000), ..Latencies::default() };
    c.write_with_retry(ms(3000));
    let hung = c.leader().unwrap();
    set_sync_time(&mut c, hung, ms(600_000));
    c.write_with_retry(ms(30_000));
    assert!(is_hung(&c, hung));
}

#[test]
fn a_member_stays_out_while_its_reads_hang() {
    let mut c = Cluster::up(1, 3);
    c.run(ms(100));
    let hung = c.leader().unwrap();
    c.call(hung, |consensus, cx| consensus.set_reads_hung(cx, true));
    c.write_with_retry(ms(100));
    c.run(ms(60_000));
    assert_eq!(c.quorum_size(), 2);
    c.call(hung, |consensus, cx| consensus.set_reads_hung(cx, false));
    c.run_until("all members", ms(3000), |c| c.quorum_size() == 3);
}

/// ceph-mon takes 13 to 18 s to replace a ceph-mon whose disk is hung.
#[test]
fn a_mixed_quorum_replaces_a_hung_member() {
    for (hung, ceph_mon, limit) in [(0, 2, 7000), (1, 2, 7000), (0, 1, 18_000)] {
        let mut c = Cluster::new(1, 3, 3, &Config::default());
        c.nodes[ceph_mon].config.ceph_mon_rule = true;
        c.oracle.ceph_mon_votes = true;
        (0..3).for_each(|node| c.start(node));
        crate::ceph_mon_rule::wait_for_stable_quorum(&mut c);
        c.run(ms(30_000));
        set_sync_time(&mut c, hung, ms(600_000));
        let took = c.write_with_retry(ms(40_000));
        assert!(took < ms(limit), "{took:?} with a hung disk at {hung}, and a ceph-mon at {ceph_mon}");
    }
}

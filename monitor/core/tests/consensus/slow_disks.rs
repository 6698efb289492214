//! Slow disks, full disks and distant sites.

use mon_core::config::Config;

use crate::cluster::{Cluster, Latencies, ms, seeds};

const SLOW_DISKS: Latencies = Latencies { delay_us: (50, 400), sync_us: (1_900_000, 2_000_000) };
const DISTANT: Latencies = Latencies { delay_us: (50_000, 55_000), sync_us: (200, 2000) };
const VERY_DISTANT: Latencies = Latencies { delay_us: (700_000, 750_000), sync_us: (200, 2000) };

fn epoch(cluster: &Cluster) -> u32 {
    cluster.nodes[cluster.leader().unwrap()].consensus.as_ref().unwrap().epoch().0
}

/// Creates three members with nothing in flight.
fn idle(seed: u64) -> Cluster {
    let mut cluster = Cluster::up(seed, 3);
    cluster.run(ms(100));
    cluster
}

/// Checks that the quorum forms in at most two elections after `epoch_before`, takes writes, and stays stable.
fn assert_quorum_forms(cluster: &mut Cluster, size: usize, epoch_before: u32) {
    cluster.run_until("a quorum", ms(60_000), |c| c.quorum_size() == size && c.leader().is_some());
    cluster.write_with_retry(ms(30_000));
    let formed = epoch(cluster);
    // An election takes two epochs.
    assert!(formed <= epoch_before + 4, "{epoch_before} became {formed}: {}", cluster.describe());
    cluster.run(ms(40_000));
    cluster.write_with_retry(ms(10_000));
    assert_eq!((epoch(cluster), cluster.quorum_size()), (formed, size));
}

#[test]
fn a_quorum_forms_and_stays_with_slow_disks_and_between_distant_sites() {
    for (seed, latencies) in seeds(2).flat_map(|seed| [(seed, SLOW_DISKS), (seed, DISTANT)]) {
        let count = if seed % 3 == 0 { 5 } else { 3 };
        let mut cluster = Cluster::new(seed, count, count, &Config::default());
        cluster.latencies = latencies;
        (0..count).for_each(|node| cluster.start(node));
        assert_quorum_forms(&mut cluster, count, 0);
        let leader = cluster.leader().unwrap();
        for victim in [(leader + 1) % count, leader] {
            let before = epoch(&cluster);
            cluster.kill(victim);
            assert_quorum_forms(&mut cluster, count - 1, before);
            let before = epoch(&cluster);
            cluster.start(victim);
            assert_quorum_forms(&mut cluster, count, before);
        }
    }
}

#[test]
fn one_election_admits_a_peon_when_the_disks_of_an_old_quorum_have_become_slow() {
    for seed in seeds(2) {
        let mut cluster = Cluster::up(seed, 5);
        cluster.run(ms(40_000));
        let (leader, before) = (cluster.leader().unwrap(), epoch(&cluster));
        cluster.kill((leader + 1) % 5);
        cluster.run(ms(1000));
        cluster.latencies = SLOW_DISKS;
        cluster.start((leader + 1) % 5);
        assert_quorum_forms(&mut cluster, 5, before);
        assert_eq!((cluster.leader(), epoch(&cluster)), (Some(leader), before + 2));
    }
}

/// A peon's restart cost up to nine elections, and 53 s with slow disks (simulator).
#[test]
fn with_connectivity_one_election_admits_a_peon_and_one_replaces_the_leader() {
    for (seed, latencies) in seeds(3).flat_map(|seed| [(seed, SLOW_DISKS), (seed, DISTANT)]) {
        let count = 3 + seed as usize % 3;
        let mut cluster = Cluster::with_connectivity(seed, count, &[]);
        cluster.latencies = latencies;
        (0..count).for_each(|node| cluster.start(node));
        assert_quorum_forms(&mut cluster, count, 0);
        let leader = cluster.leader().unwrap();
        for away in [ms(300), ms(20_000)] {
            let before = epoch(&cluster);
            cluster.kill((leader + 1) % count);
            cluster.run(away);
            cluster.start((leader + 1) % count);
            assert_quorum_forms(&mut cluster, count, before);
            assert_eq!((cluster.leader(), epoch(&cluster)), (Some(leader), before + 2), "seed {seed}");
        }
        let before = epoch(&cluster);
        cluster.kill(leader);
        assert_quorum_forms(&mut cluster, count - 1, before);
        assert_eq!(epoch(&cluster), before + 2, "seed {seed}");
    }
}

#[test]
fn a_leader_whose_disk_hangs_in_its_own_election_is_replaced() {
    let mut cluster = Cluster::up(1, 5);
    cluster.run(ms(40_000));
    let leader = cluster.leader().unwrap();
    cluster.kill((leader + 1) % 5);
    cluster.run(ms(1000));
    cluster.nodes[leader].sync_us = Some((600_000_000, 600_000_000));
    cluster.start((leader + 1) % 5);
    cluster.run_until("another leader", ms(12_000), |c| c.leader().is_some_and(|new| new != leader));
}

#[test]
fn timeouts_follow_a_round_trip_time_above_the_election_timeout() {
    for seed in seeds(2) {
        let mut cluster = idle(seed);
        cluster.latencies = VERY_DISTANT;
        cluster.run(ms(30_000));
        let (leader, before) = (cluster.leader().unwrap(), epoch(&cluster));
        cluster.kill(leader);
        assert_quorum_forms(&mut cluster, 2, before);
        let before = epoch(&cluster);
        cluster.start(leader);
        assert_quorum_forms(&mut cluster, 3, before);
    }
}

#[test]
fn a_leader_with_a_slow_disk_hands_over_once() {
    for seed in seeds(2) {
        let mut cluster = idle(seed);
        let slow = cluster.leader().unwrap();
        let is_reported_slow =
            |c: &Cluster| c.nodes[slow].consensus.as_ref().unwrap().slow_sync(c.time).is_some();
        cluster.nodes[slow].sync_us = Some((1_000_000, 1_000_000));
        cluster.write_with_retry(ms(5000));
        cluster.run_until("another leader", ms(40_000), |c| c.leader().is_some_and(|leader| leader != slow));
        assert!(is_reported_slow(&cluster));
        let before = epoch(&cluster);
        assert_quorum_forms(&mut cluster, 3, before);
        assert_ne!(cluster.leader(), Some(slow));
        cluster.nodes[slow].sync_us = None;
        cluster.run_until("a new measurement without writes", ms(15_000), |c| !is_reported_slow(c));
    }
}

#[test]
fn a_leader_with_a_full_disk_hands_over_to_a_member_with_room() {
    let fill = |cluster: &mut Cluster, node| {
        cluster.call(node, |consensus, cx| consensus.set_disk_full(cx, true));
        cluster.run(ms(1500));
    };
    for seed in seeds(2) {
        let mut cluster = idle(seed);
        assert_eq!(cluster.leader(), Some(0));
        fill(&mut cluster, 1);
        fill(&mut cluster, 0);
        assert_eq!((cluster.leader(), cluster.quorum_size()), (Some(2), 3));
        let before = epoch(&cluster);
        fill(&mut cluster, 2);
        cluster.run(ms(60_000));
        assert_eq!(epoch(&cluster), before, "no member has free space");
    }
}

#[test]
fn an_election_does_not_wait_for_a_disk_that_hangs() {
    let mut cluster = Cluster::up(1, 5);
    cluster.nodes[4].sync_us = Some((600_000_000, 600_000_000));
    cluster.write();
    cluster.run(ms(8000));
    cluster.kill(0);
    cluster.write_with_retry(ms(3000));
}

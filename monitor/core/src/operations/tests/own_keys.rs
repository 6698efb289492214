//! The keys that ceph-mon does not sync become equal on all members again.

use mon_store::{KvStore, MemoryStore};
use mon_types::encode::Encode;
use mon_types::id::Rank;
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::ScrubResult;
use mon_types::metadata::LastMetadata;
use serde_json::json;

use super::failover::set;
use super::harness::World;
use crate::quorum::{Difference, ScrubReport};

/// Returns a leader with revisions for several ranges, and a peer that lacks them and has an outdated key.
fn diverged() -> (World, MemoryStore) {
    let mut world = World::new();
    let session = world.open_session(1, "client.app", "allow *");
    for number in 0..120 {
        world.run_as(
            session,
            &json!({"prefix": "config-key set", "key": format!("{number:04000}"), "val": "x"}),
        );
    }
    let (peer, mut sync) = (world.store.clone(), Transaction::new());
    sync.erase_range("moncluster", "", "~");
    sync.erase("monitor_store", "last_metadata");
    sync.put("moncluster", "rev/removed", "outdated");
    peer.apply(&[sync], true).unwrap();
    world.commits = false;
    (world, peer)
}

/// Commits at most `values_max` values on both stores, and returns their number.
fn replicate(world: &mut World, peer: &MemoryStore, values_max: usize) -> usize {
    let before = world.values;
    world.settle();
    while let Some(value) = world.in_flight.clone().filter(|_| world.values - before < values_max) {
        peer.apply(&[value], true).unwrap();
        world.commit();
        world.settle();
    }
    world.values - before
}

fn assert_equal(world: &World, peer: &MemoryStore) {
    for prefix in ["moncluster", "monitor_store"] {
        assert!(world.store.scan(prefix, "", usize::MAX) == peer.scan(prefix, "", usize::MAX), "{prefix}");
    }
    let revisions = peer.scan("moncluster", "rev/0", usize::MAX).unwrap();
    assert!(revisions.len() >= 120);
}

#[test]
fn a_leader_copies_its_keys_beside_a_ceph_mon() {
    let (mut world, peer) = diverged();
    world.view.all_moncluster = false;
    world.form_quorum();
    assert!(replicate(&mut world, &peer, 100) > 2, "in several values");
    assert_equal(&world, &peer);
}

#[test]
fn a_copy_follows_a_ceph_mon_leader_survives_an_election_and_is_not_repeated() {
    let (mut world, peer) = diverged();
    let mut election = Transaction::new();
    election.put("monitor_store", "last_metadata", LastMetadata([(0, Default::default())].into()).to_bytes());
    world.store.apply(&[election], true).unwrap();
    world.form_quorum();
    replicate(&mut world, &peer, 1);
    world.in_flight = None;
    world.lose_quorum();
    world.form_quorum();
    world.send(&set("during the copy"), &[]);
    replicate(&mut world, &peer, 100);
    assert_equal(&world, &peer);

    for host in ["host2", "host2"] {
        world.view.metadata.get_mut(&Rank(1)).unwrap().insert("hostname".into(), host.into());
        world.form_quorum();
        assert!(replicate(&mut world, &peer, 100) <= 1);
    }
}

#[test]
fn a_scrub_mismatch_is_repaired() {
    let (mut world, peer) = diverged();
    let leader_result = ScrubResult { prefix_keys: [("moncluster".into(), 1)].into(), ..Default::default() };
    let found =
        Difference { leader: Rank(0), member: Rank(1), leader_result, member_result: Default::default() };
    world.with(|services, cx| {
        services.scrubbed(cx, &ScrubReport { differences: vec![found], ..Default::default() })
    });
    replicate(&mut world, &peer, 100);
    assert_equal(&world, &peer);
}

/// A lost value must not look committed when the next leader copies an old counter back.
#[test]
fn proposal_numbers_exceed_the_paxos_version() {
    let (mut world, mut sync) = (World::new(), Transaction::new());
    sync.erase("moncluster", "proposal/a");
    sync.put_u64("paxos", "last_committed", 500);
    world.store.apply(&[sync], true).unwrap();
    world.run(&set("1"));
    assert!(world.store.read_u64("moncluster", "proposal/a").unwrap() > Some(500));
}

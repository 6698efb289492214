//! Pool snapshots, self-managed snapshots and those of CephFS.

use std::sync::Arc;

use mon_osdmap::PoolId;
use mon_osdmap::pool::{Pool, PoolFlags};
use mon_types::encode::{Decode, Encode};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{MMonMgrReport, MPoolOp, MRemoveSnaps, Message};
use mon_types::pgmap::PgMapDigest;
use mon_types::release::{Release, ReleaseNumber};
use serde_json::json;

use super::harness::{World, fsid};
use super::manager::report;
use super::pool_guards::start_manager;
use super::stretch::run_all;

const CREATE_SNAP: u32 = 0x11;
const DELETE_SNAP: u32 = 0x12;
const CREATE_UNMANAGED_SNAP: u32 = 0x21;
const DELETE_UNMANAGED_SNAP: u32 = 0x22;

/// Pool 1 is plain, 2 has the cache tier 3, and 4 and 5 belong to a file system.
fn with_pools() -> World {
    let mut world = World::new();
    let pools = ["plain", "base", "cache", "meta", "data"];
    run_all(&mut world, &pools.map(|pool| json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1})));
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd tier add", "pool": "base", "tierpool": "cache"}),
            json!({"prefix": "fs new", "fs_name": "fs", "metadata": "meta", "data": "data"}),
        ],
    );
    world
}

fn pool(world: &World, id: i64) -> &Pool {
    world.services.osdmap().pool(PoolId(id)).unwrap()
}

fn queued(world: &World, id: i64) -> Vec<(u64, u64)> {
    let queue = world.services.osdmap().removed_snaps_queue.get(&PoolId(id));
    queue.into_iter().flat_map(|snaps| snaps.iter()).collect()
}

fn pool_op(world: &mut World, pool: u32, op: u32, snapid: u64) -> i32 {
    let session = world.open_session(1, "client.admin", "allow *");
    world.client_send(
        session,
        1,
        MPoolOp { fsid: fsid(), pool, op, snapid, name: "s".into(), ..Default::default() },
    );
    match world.take_replies(session).pop().map(|envelope| envelope.message) {
        Some(Message::PoolOpReply(reply)) => reply.code,
        other => panic!("no reply: {other:?}"),
    }
}

/// Sends `MRemoveSnaps`, and returns whether it was acknowledged.
fn remove_snaps(world: &mut World, caps: &str, snaps: &[(i32, &[u64])]) -> bool {
    let session = world.open_session(2, "mds.a", caps);
    let snaps = snaps.iter().map(|(pool, ids)| (*pool, ids.to_vec())).collect();
    let request = MRemoveSnaps { snaps, ..Default::default() };
    world.client_send(session, 0, request.clone());
    world.take_replies(session).iter().any(|envelope| envelope.message == request.clone().into())
}

#[test]
fn deleted_cephfs_snapshots_are_queued_for_trimming_once() {
    let mut world = with_pools();
    let request: &[(i32, &[u64])] = &[(5, &[2, 3, 7, u64::MAX]), (99, &[2])];
    assert!(!remove_snaps(&mut world, "allow r", request));
    assert_eq!(queued(&world, 5), []);
    assert!(remove_snaps(&mut world, "allow profile mds", request));
    assert_eq!((queued(&world, 5), pool(&world, 5).snap_seq), (vec![(2, 2), (7, 1)], 7));
    assert!(pool(&world, 5).flags.contains(PoolFlags::SELFMANAGED_SNAPS));

    let epoch = world.services.osdmap().epoch;
    assert!(remove_snaps(&mut world, "allow profile mds", request));
    assert_eq!(world.services.osdmap().epoch, epoch);
}

#[test]
fn a_purged_snapshot_is_not_queued_again() {
    let mut world = with_pools();
    let mut purged = Transaction::new();
    purged.put("osd_snap", "purged_snap_5_0000000000000004", ((3_u64, 5_u64), 1_u32).to_bytes());
    mon_store::KvStore::apply(&world.store, &[purged], true).unwrap();
    assert!(remove_snaps(&mut world, "allow profile mds", &[(4, &[3]), (5, &[2, 3, 4, 5])]));
    assert_eq!((queued(&world, 4), queued(&world, 5)), (vec![(3, 1)], vec![(2, 1), (5, 1)]));
}

#[test]
fn a_cache_tier_follows_its_base_pool() {
    let mut world = with_pools();
    run_all(&mut world, &[json!({"prefix": "osd pool application enable", "pool": "base", "app": "rbd"})]);
    assert_eq!(pool_op(&mut world, 2, CREATE_SNAP, 0), 0);
    let (base, cache) = (pool(&world, 2), pool(&world, 3));
    assert_eq!((cache.snap_seq, &cache.snaps), (1, &base.snaps));
    assert!(cache.flags.contains(PoolFlags::POOL_SNAPS));
    assert_eq!(cache.application_metadata.len(), 1);
    assert_eq!(pool_op(&mut world, 2, DELETE_SNAP, 0), 0);
    assert_eq!((queued(&world, 3), pool(&world, 3).snaps.len()), (vec![(1, 1)], 0));

    assert_eq!(pool_op(&mut world, 3, CREATE_SNAP, 0), -22);
    assert_eq!(world.run(&json!({"prefix": "osd pool mksnap", "pool": "cache", "snap": "s"})).code, -22);
}

#[test]
fn only_the_mds_creates_snapshots_in_cephfs_pools() {
    let mut world = with_pools();
    for (pool, op) in [(4, CREATE_SNAP), (5, CREATE_SNAP), (5, CREATE_UNMANAGED_SNAP)] {
        assert_eq!(pool_op(&mut world, pool, op, 0), -95);
    }
}

#[test]
fn a_resent_operation_succeeds_and_an_unknown_snapshot_does_not() {
    let mut world = with_pools();
    for op in [CREATE_SNAP, CREATE_SNAP, DELETE_SNAP, DELETE_SNAP] {
        assert_eq!(pool_op(&mut world, 1, op, 0), 0);
    }
    assert_eq!(pool_op(&mut world, 2, DELETE_UNMANAGED_SNAP, 2), -95);
    assert_eq!(pool_op(&mut world, 2, CREATE_UNMANAGED_SNAP, 0), 0);
    assert_eq!([9, 2, 2].map(|snap| pool_op(&mut world, 2, DELETE_UNMANAGED_SNAP, snap)), [-2, 0, 0]);
}

#[test]
fn force_remove_snap_spares_snapshots_that_exist_or_are_to_come() {
    let mut world = with_pools();
    let force = |world: &mut World, upper: u64| {
        let command =
            json!({"prefix": "osd pool force-remove-snap", "pool": "plain", "upper_snapid_bound": upper});
        world.run(&command).code
    };
    assert_eq!(force(&mut world, 2), -22);
    assert_eq!(pool_op(&mut world, 1, CREATE_SNAP, 0), 0);
    assert_eq!((force(&mut world, 2), queued(&world, 1)), (-16, vec![]));
    assert_eq!(pool_op(&mut world, 1, DELETE_SNAP, 0), 0);
    assert_eq!([force(&mut world, 100), force(&mut world, 2)], [0, 0]);
}

#[test]
fn adjacent_purged_snapshots_share_one_key() {
    let mut world = with_pools();
    let manager = start_manager(&mut world);
    let mut purge = |snaps: &[u64]| -> Vec<(String, (u64, u64))> {
        assert!(remove_snaps(&mut world, "allow profile mds", &[(5, snaps)]));
        let mut digest = PgMapDigest::from_bytes(&report(11).digest).unwrap();
        digest.purged_snaps = vec![(5, queued(&world, 5))];
        world.client_send(manager, 0, MMonMgrReport { digest: digest.to_bytes(), ..report(11) });
        world.advance_secs(5);
        assert_eq!(queued(&world, 5), []);
        let keys = world.store.scan("osd_snap", "purged_snap_", 10).unwrap().into_iter();
        keys.map(|(key, value)| (key, Decode::from_bytes(&value[..16]).unwrap())).collect()
    };
    let run = |first: u64, end: u64| (format!("purged_snap_5_{:016x}", end - 1), (first, end));
    assert_eq!(purge(&[3, 7, 20]), [run(3, 4), run(7, 8), run(20, 21)]);
    assert_eq!(purge(&[2, 8, 9]), [run(2, 4), run(7, 10), run(20, 21)]);
    // Two new runs touch the same stored one.
    assert_eq!(purge(&[4, 5, 6, 10]), [run(2, 11), run(20, 21)]);
}

#[test]
fn pools_list_their_removed_snapshots_while_nautilus_osds_are_allowed() {
    for (release, expected) in [(14, vec![(1, 2), (4, 1), (9, 1)]), (15, vec![])] {
        let mut world = World::of_release(Release::Pacific);
        run_all(&mut world, &[json!({"prefix": "osd pool create", "pool": "rbd", "pg_num": 1})]);
        Arc::make_mut(&mut world.services.state.maps.osd).map.require_osd_release = ReleaseNumber(release);
        for (op, snap) in [(CREATE_UNMANAGED_SNAP, 0), (CREATE_UNMANAGED_SNAP, 0), (DELETE_UNMANAGED_SNAP, 2)]
        {
            assert_eq!(pool_op(&mut world, 1, op, snap), 0);
        }
        assert!(remove_snaps(&mut world, "allow profile mds", &[(1, &[9])]));
        assert_eq!(pool(&world, 1).removed_snaps.iter().collect::<Vec<_>>(), expected);
    }
}

//! Tests of the quirks of applying an incremental that all daemons share, and of the pending view of the next map.
#![expect(clippy::unwrap_used, reason = "a test's helper may fail the test")]

use std::sync::Arc;

use mon_osdmap::blocklist::BlocklistKey;
use mon_osdmap::osd::{FixedWeight, Osd, OsdState, OsdXinfo};
use mon_osdmap::pool::Pool;
use mon_osdmap::{ApplyError, Incremental, OsdId, OsdMap, Pending, PgId, PoolId, SnapSet};
use mon_types::addr::AddrVec;
use mon_types::id::{Fsid, MapEpoch};
use mon_types::time::UTime;
use proptest::prelude::*;

const UP: OsdState = OsdState::UP;
const EXISTS: OsdState = OsdState::EXISTS;

fn next(map: &OsdMap, edit: impl FnOnce(&mut Incremental)) -> OsdMap {
    let mut inc = Incremental::after(map);
    inc.modified = UTime { sec: 1_800_000_000 + map.epoch.0, nsec: 0 };
    edit(&mut inc);
    map.apply(&inc).unwrap()
}

/// Builds a map with three OSDs that are up and in.
fn cluster() -> OsdMap {
    next(&OsdMap::default(), |inc| {
        inc.new_max_osd = Some(3);
        for id in (0..3).map(OsdId) {
            let addrs = |port| AddrVec::msgr2(([10, 0, 0, id.0 as u8], port).into());
            inc.new_weight.insert(id, FixedWeight::ONE);
            inc.new_up_client.insert(id, addrs(1));
            inc.new_up_cluster.insert(id, addrs(2));
            inc.new_hb_back_up.insert(id, addrs(3));
            inc.new_hb_front_up.insert(id, addrs(4));
        }
    })
}

#[test]
fn weight_is_applied_before_state_bits_toggle() {
    let empty = next(&OsdMap::default(), |inc| inc.new_max_osd = Some(1));
    // As `osd new` writes it: the weight creates the OSD and clears NEW, which is then toggled on.
    let new = next(&empty, |inc| {
        inc.new_weight.insert(OsdId(0), FixedWeight::ONE);
        inc.new_state.insert(OsdId(0), OsdState::NEW);
    });
    assert_eq!(new.state(OsdId(0)), EXISTS.with(OsdState::NEW));
}

#[test]
fn empty_state_change_toggles_up() {
    let down = next(&cluster(), |inc| {
        inc.new_state.insert(OsdId(1), OsdState::default());
    });
    let osd = down.osd(OsdId(1)).unwrap();
    assert_eq!((osd.state, osd.info.down_at), (EXISTS, down.epoch));
    assert_eq!(osd.xinfo.down_stamp, down.modified);
}

#[test]
fn a_removed_osd_leaves_its_weight_and_a_list_of_affinities() {
    let map = cluster();
    assert!(!map.has_primary_affinity);
    let removed = next(&map, |inc| {
        inc.new_state.insert(OsdId(1), EXISTS.with(UP));
    });
    let left = Osd { weight: FixedWeight::ONE, ..Osd::default() };
    assert_eq!(removed.osd(OsdId(1)), Some(&left));
    assert!(removed.has_primary_affinity && !removed.exists(OsdId(1)) && !removed.is_in(OsdId(1)));
}

#[test]
fn existing_blocklist_entry_keeps_its_expiry() {
    let addr = BlocklistKey("any:10.0.0.9:0/7".parse().unwrap());
    let at = |sec| UTime { sec, nsec: 0 };
    let block = |map: &OsdMap, sec| {
        next(map, |inc| {
            inc.new_blocklist.insert(addr, at(sec));
        })
    };
    let twice = block(&block(&cluster(), 100), 200);
    assert_eq!(twice.blocklisted_until(&addr.0), Some(at(100)));
    let free = next(&twice, |inc| inc.old_blocklist.push(addr.0));
    assert_eq!(free.blocklisted_until(&addr.0), None);
}

#[test]
fn removed_snapshots_wait_until_they_are_purged() {
    let pool = PoolId(1);
    let snaps = |runs: &[(u64, u64)]| [(pool, runs.iter().copied().collect::<SnapSet>())].into();
    let removed = next(&cluster(), |inc| inc.new_removed_snaps = snaps(&[(1, 3), (7, 1)]));
    let purged = next(&removed, |inc| inc.new_purged_snaps = snaps(&[(2, 1), (7, 1)]));
    assert_eq!(purged.removed_snaps_queue.get(&pool).unwrap().to_string(), "[1~1,3~1]");
    assert!(purged.new_removed_snaps.is_empty() && !removed.new_removed_snaps.is_empty());
    let done = next(&purged, |inc| inc.new_purged_snaps = snaps(&[(0, 9)]));
    assert!(done.removed_snaps_queue.is_empty());
}

#[test]
fn invalid_incrementals_are_rejected() {
    let map = cluster();
    let rejected = |edit: fn(&mut Incremental)| {
        let mut inc = Incremental::after(&map);
        edit(&mut inc);
        map.apply(&inc).unwrap_err()
    };
    assert_eq!(
        rejected(|inc| {
            inc.new_up_thru.insert(OsdId(3), MapEpoch(1));
        }),
        ApplyError::NoSuchOsd(OsdId(3))
    );
    assert_eq!(
        rejected(|inc| {
            inc.new_weight.insert(OsdId(-1), FixedWeight::ZERO);
        }),
        ApplyError::NoSuchOsd(OsdId(-1))
    );
    assert_eq!(
        rejected(|inc| inc.new_max_osd = Some(i32::MAX as u32)),
        ApplyError::TooManyOsds(i32::MAX as u32)
    );
    assert!(matches!(rejected(|inc| inc.crush = b"junk"[..].into()), ApplyError::Crush(_)));
    assert!(matches!(rejected(|inc| inc.fullmap = b"junk"[..].into()), ApplyError::FullMap(_)));
}

#[test]
fn a_change_of_one_osd_leaves_the_rest_in_place() {
    let map = next(&cluster(), |inc| {
        inc.new_max_osd = Some(10_000);
        inc.new_pg_temp = (0..10_000).map(|seed| (PgId::new(PoolId(1), seed), vec![OsdId(1)])).collect();
        inc.new_pools.insert(PoolId(1), Pool::default());
    });
    let after = next(&map, |inc| {
        inc.new_state.insert(OsdId(1), UP);
    });
    assert_eq!(after.osds.shared_with(&map.osds), (156, 157));
    let (same, all) = after.pg_temp.shared_with(&map.pg_temp);
    assert_eq!(same, all);
    assert!(Arc::ptr_eq(after.pool(PoolId(1)).unwrap(), map.pool(PoolId(1)).unwrap()));
    assert!(Arc::ptr_eq(&after.crush, &map.crush));
}

#[test]
fn pools_are_found_by_their_pending_names() {
    let map = next(&cluster(), |inc| {
        for (id, name) in [(1, "a"), (2, "b")] {
            inc.new_pools.insert(PoolId(id), Pool::default());
            inc.new_pool_names.insert(PoolId(id), name.into());
        }
    });
    let mut inc = Incremental::after(&map);
    let mut pending = Pending::new(&map, &mut inc);
    pending.pool_mut(PoolId(1)).unwrap().size = 3;
    pending.next.new_pool_names.insert(PoolId(1), "c".into());
    pending.next.old_pools.insert(PoolId(2));
    let names = ["a", "b", "c"].map(|name| pending.pool_named(name));
    assert_eq!(names, [None, None, Some(PoolId(1))]);
    assert_eq!((pending.pool(PoolId(1)).unwrap().size, pending.pool(PoolId(2))), (3, None));
    assert_eq!(pending.pools().map(|(id, _)| id).collect::<Vec<_>>(), [PoolId(1)]);
    let outcome = pending.resulting_map().unwrap();
    assert_eq!(names, ["a", "b", "c"].map(|name| outcome.pool_named(name)));
}

/// The OSD is created by its weight alone, and marked out in the same round.
#[test]
fn new_osd_exists_whatever_weight_it_is_given() {
    let map = next(&cluster(), |inc| inc.new_max_osd = Some(8));
    let id = OsdId(7);
    for weights in [
        &[FixedWeight::ZERO][..],
        &[FixedWeight::ZERO, FixedWeight::ONE],
        &[FixedWeight::ZERO, FixedWeight::ONE, FixedWeight::ZERO],
    ] {
        let mut inc = Incremental::after(&map);
        let mut pending = Pending::new(&map, &mut inc);
        assert!(!pending.exists(id));
        pending.next.new_weight.insert(id, FixedWeight::ONE);
        pending.change_state(id, OsdState::NEW, OsdState::default());
        weights.iter().for_each(|weight| pending.set_weight(id, *weight));
        let outcome = pending.resulting_map().unwrap();
        let osd = outcome.osd(id).unwrap();
        assert!(osd.exists() && osd.state.contains(OsdState::NEW), "{weights:?}: {:?}", osd.state);
        assert_eq!(Some(&osd.weight), weights.last());
    }
}

#[test]
fn empty_state_entry_still_marks_down_after_another_change() {
    let (map, id) = (cluster(), OsdId(0));
    let mut inc = Incremental::after(&map);
    inc.new_state.insert(id, OsdState::default());
    let mut pending = Pending::new(&map, &mut inc);
    assert!(pending.change_state(id, OsdState::NEW, OsdState::default()));
    assert_eq!(pending.osd(id).unwrap().state, EXISTS.with(OsdState::NEW));
}

/// Generates arbitrary changes that a round may make to an OSD.
fn steps() -> impl Strategy<Value = Vec<(i32, u8, u32)>> {
    prop::collection::vec((0i32..4, 0u8..9, any::<u32>()), 0..12)
}

fn write(inc: &mut Incremental, id: OsdId, kind: u8, value: u32) {
    match kind {
        0 => {
            inc.new_state.insert(id, OsdState(value & 0x1fff));
        }
        1 => {
            inc.new_weight.insert(id, FixedWeight(value & 0x10000));
        }
        2 => {
            inc.new_up_client.insert(id, AddrVec::msgr2(([10, 0, 0, 1], value as u16).into()));
        }
        3 => {
            inc.new_primary_affinity.insert(id, FixedWeight(value & 0x1ffff));
        }
        4 => {
            inc.new_up_thru.insert(id, MapEpoch(value));
        }
        5 => {
            inc.new_uuid.insert(id, Fsid::default());
        }
        6 => {
            inc.new_lost.insert(id, MapEpoch(value));
        }
        7 => {
            inc.new_xinfo.insert(id, OsdXinfo { laggy_interval: value, ..OsdXinfo::default() });
        }
        _ => inc.new_max_osd = Some(4),
    }
}

proptest! {
    #[test]
    fn pending_view_matches_the_applied_map(rounds in prop::collection::vec(steps(), 1..4), set in 0u32..0x2000, clear in 0u32..0x2000) {
        let mut map = next(&cluster(), |inc| inc.new_max_osd = Some(4));
        for steps in rounds {
            let mut inc = Incremental::after(&map);
            steps.into_iter().for_each(|(id, kind, value)| write(&mut inc, OsdId(id), kind, value));
            let mut pending = Pending::new(&map, &mut inc);
            // The requested state is the resulting state, unless the OSD is being removed, is booting, or gets a
            // weight, which also affects `AUTOOUT` and `NEW`.
            let (set, clear) = (OsdState(set).without(EXISTS), OsdState(clear).without(EXISTS));
            let id = OsdId(0);
            let wanted = pending.osd(id).unwrap().state.with(set).without(clear);
            let has_other_change = pending.next.new_up_client.contains_key(&id) || pending.next.new_weight.contains_key(&id);
            if pending.change_state(id, set, clear) && !has_other_change {
                prop_assert_eq!(pending.osd(id).unwrap().state, wanted);
            }
            let outcome = pending.resulting_map().unwrap();
            for id in (0..4).map(OsdId) {
                prop_assert_eq!(pending.osd(id), outcome.osd(id).cloned());
                prop_assert_eq!(pending.is_up(id), outcome.is_up(id));
            }
            map = outcome;
        }
    }
}

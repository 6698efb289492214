use mon_osdmap::crush::{CrushMap, Location};
use mon_osdmap::osd::{FixedWeight, Osd, OsdState};
use mon_osdmap::pool::{PeeringCrush, PoolFlags};
use mon_types::release::ReleaseNumber;

use super::*;

const POOL: PoolId = PoolId(1);
const SHARD_BYTES: u64 = 100;

/// Returns a map with one OSD per host, and a pool of 64 PGs with three replicas.
fn map(osds: i32) -> OsdMap {
    let (mut map, mut crush) = (OsdMap::default(), CrushMap::of_new_cluster(1, [1, 10]).unwrap());
    let up = Osd { state: OsdState::EXISTS.with(OsdState::UP), weight: FixedWeight::ONE, ..Osd::default() };
    map.osds.resize(osds as usize, &up);
    for id in 0..osds {
        let place = Location([("host".into(), format!("h{id}")), ("root".into(), "default".into())].into());
        crush.set_item(id, FixedWeight::ONE.0, &format!("osd.{id}"), &place).unwrap();
    }
    map.crush = crush.into();
    (map.nearfull_ratio, map.backfillfull_ratio, map.full_ratio) = (0.85, 0.9, 0.95);
    map.pools
        .insert(POOL, Pool { size: 3, min_size: 2, flags: PoolFlags::HASHPSPOOL, ..Pool::default() }.into());
    with_pool(&map, |pool| {
        (pool.pg_num, pool.pgp_num, pool.pg_num_target, pool.pgp_num_target) = (64, 64, 64, 64)
    })
}

fn with_pool(map: &OsdMap, change: impl FnOnce(&mut Pool)) -> OsdMap {
    let mut map = map.clone();
    change(Arc::make_mut(map.pools.get_mut(&POOL).unwrap()));
    map
}

fn with_osds(map: &OsdMap, ids: &[usize], change: fn(&mut Osd)) -> OsdMap {
    let mut map = map.clone();
    ids.iter().for_each(|id| change(map.osds.get_mut(*id).unwrap()));
    map
}

/// Each OSD has room for 70 replicas.
fn impact(before: &OsdMap, after: &OsdMap) -> Impact {
    let mut facts = Facts::new(Release::Tentacle);
    facts.pool_bytes = Some([(POOL, 64 * 3 * SHARD_BYTES)].into());
    for osd in before.placement().place_pool(POOL).into_iter().flat_map(|pg| pg.acting) {
        facts.osds.entry(osd).or_insert(OsdUsage { total: 7000.0, used: 0.0 }).used += SHARD_BYTES as f64;
    }
    for (kind, release) in [("client", 10), ("mds", 19)] {
        let features = Features::of_client_release(ReleaseNumber(release), Release::Tentacle);
        facts.peers.push(PeerGroup { kind: kind.into(), features, count: 2 });
    }
    Impact::between(before, after, &facts)
}

fn pgs_on(map: &OsdMap, osds: &[i32]) -> usize {
    map.placement().place_pool(POOL).iter().filter(|pg| osds.iter().all(|osd| pg.up.contains(osd))).count()
}

#[test]
fn an_osd_that_is_marked_out_fills_the_others() {
    let before = map(4);
    let impact = impact(&before, &with_osds(&before, &[0], |osd| osd.weight = FixedWeight::ZERO));
    let moved = pgs_on(&before, &[0]);
    assert_eq!(
        (impact.pgs, impact.pgs_moved, impact.bytes_moved),
        (64, moved, Some(moved as u64 * SHARD_BYTES))
    );
    let osds: Vec<_> = impact.osds.iter().map(|osd| ((osd.after * 70.0).round(), osd.state)).collect();
    assert_eq!(osds, [(64.0, Some("backfillfull")); 3].into_iter().chain([(0.0, None)]).collect::<Vec<_>>());
    assert!(
        impact.undersized.is_empty() && impact.inactive.is_empty() && impact.clients_locked_out.is_empty()
    );
}

#[test]
fn osds_that_go_down_move_nothing_and_make_pgs_undersized_or_inactive() {
    let before = map(5);
    let one_down = with_osds(&before, &[0], |osd| osd.state = OsdState::EXISTS);
    let first = impact(&before, &one_down);
    assert_eq!(
        (first.pgs_moved, first.undersized.len(), first.inactive.len()),
        (0, pgs_on(&before, &[0]), 0)
    );
    let two_down = with_osds(&one_down, &[1], |osd| osd.state = OsdState::EXISTS);
    let second = impact(&one_down, &two_down);
    assert_eq!(
        (second.undersized.len(), second.inactive.len()),
        (pgs_on(&before, &[1]), pgs_on(&before, &[0, 1]))
    );
    // Their replacements have no data yet.
    let third = impact(&before, &with_osds(&two_down, &[0, 1], |osd| osd.weight = FixedWeight::ZERO));
    assert_eq!((third.undersized.len(), third.inactive.len()), (0, pgs_on(&before, &[0, 1])));
}

#[test]
fn data_that_is_still_on_its_old_osds_does_not_move_back() {
    let original = map(4);
    let mut wrong = with_osds(&original, &[0], |osd| osd.weight = FixedWeight::ZERO);
    for (seed, pg) in (0..).zip(original.placement().place_pool(POOL)) {
        wrong.pg_temp.insert(PgId::new(POOL, seed), pg.up.into_iter().map(OsdId).collect());
    }
    let impact = impact(&wrong, &original);
    assert_eq!((impact.remapped.len(), impact.bytes_moved), (pgs_on(&original, &[0]), Some(0)));
}

#[test]
fn a_new_pg_num_counts_as_reached() {
    let before = map(8);
    let impact =
        impact(&before, &with_pool(&before, |pool| (pool.pg_num_target, pool.pgp_num_target) = (128, 128)));
    // Only the new PGs move, and a few of them not far.
    assert!(impact.pgs == 128 && (56..=64).contains(&impact.pgs_moved), "{impact:?}");
    assert!(impact.bytes_moved < Some(64 * 3 * SHARD_BYTES / 2), "{impact:?}");
}

#[test]
fn a_deleted_pool_frees_its_bytes() {
    let (before, mut after) = (map(4), map(4));
    after.pools.remove(&POOL);
    let impact = impact(&before, &after);
    assert_eq!(
        (impact.pgs, impact.bytes_deleted, impact.osds[0].after),
        (0, Some(64 * 3 * SHARD_BYTES), 0.0)
    );
}

#[test]
fn an_upmap_locks_old_clients_out() {
    let (plain, mut upmapped) = (map(4), map(4));
    upmapped.pg_upmap_items.insert(PgId::new(POOL, 0), [(OsdId(0), OsdId(1))].into());
    let added = impact(&plain, &upmapped);
    let clients: Vec<_> =
        added.clients_locked_out.iter().map(|it| (&*it.kind, &*it.release, &*it.reason)).collect();
    assert_eq!(clients, [("client", "jewel", "the map needs features of luminous")]);
    let removed = impact(&upmapped, &plain);
    assert_eq!((added.upmaps_dropped, removed.upmaps_dropped, removed.clients_locked_out.len()), (0, 1, 0));
}

#[test]
fn drained_osds_serve_until_they_stop() {
    let original = map(3);
    let mut drained = with_osds(&original, &[0, 1], |osd| osd.weight = FixedWeight::ZERO);
    assert_eq!(impact(&original, &drained).inactive.len(), 0);
    (0..64).for_each(|seed| _ = drained.pg_temp.insert(PgId::new(POOL, seed), [2, 0, 1].map(OsdId).into()));
    assert_eq!(
        impact(&drained, &with_osds(&drained, &[0, 1], |osd| osd.state = OsdState::EXISTS)).inactive.len(),
        64
    );
}

#[test]
fn a_pg_is_inactive_on_an_osd_with_too_many_or_in_too_few_sites() {
    let (before, facts) = (map(4), Facts { osd_pgs_max: 63, ..Facts::new(Release::Tentacle) });
    let after = with_osds(&before, &[0], |osd| osd.weight = FixedWeight::ZERO);
    assert_eq!(Impact::between(&before, &after, &facts).inactive.len(), pgs_on(&before, &[0]));
    for (bucket_count, inactive) in [(3, 0), (4, 64)] {
        let sites =
            PeeringCrush { bucket_count, bucket_target: 4, bucket_barrier: 1, mandatory_member: NONE };
        assert_eq!(
            impact(&before, &with_pool(&before, |pool| pool.peering_crush = Some(sites))).inactive.len(),
            inactive
        );
    }
}

#[test]
fn old_replicas_supply_a_missing_site_only_to_an_incomplete_up_set() {
    let sites = PeeringCrush { bucket_count: 3, bucket_target: 3, bucket_barrier: 1, mandatory_member: NONE };
    let before = with_pool(&map(3), |pool| pool.peering_crush = Some(sites));
    assert_eq!(impact(&before, &with_pool(&before, |pool| pool.size = 2)).inactive.len(), 64);
    assert_eq!(
        impact(&before, &with_osds(&before, &[0], |osd| osd.weight = FixedWeight::ZERO)).inactive.len(),
        0
    );
}

#[test]
fn a_new_osd_counts_as_up_and_a_smaller_size_is_harm() {
    let grown = impact(&map(4), &with_osds(&map(5), &[4], |osd| osd.state = OsdState::EXISTS));
    assert!(grown.pgs_moved >= pgs_on(&map(5), &[4]) && grown.harm().is_none(), "{grown:?}");
    assert_eq!(impact(&map(4), &with_pool(&map(4), |pool| pool.size = 2)).less_redundant.len(), 64);
}

#[test]
fn usage_without_replicas_is_multiplied() {
    assert_eq!([100, 250].map(|used| raw_bytes(&map(4), POOL, 100, used)), [Some(300), Some(250)]);
}

#[test]
fn stopping_the_source_of_a_backfill_costs_a_replica() {
    let original = map(4);
    let mut draining = with_osds(&original, &[0], |osd| osd.weight = FixedWeight::ZERO);
    for (seed, pg) in (0..).zip(original.placement().place_pool(POOL)) {
        draining.pg_temp.insert(PgId::new(POOL, seed), pg.up.into_iter().map(OsdId).collect());
    }
    let stopped = impact(&draining, &with_osds(&draining, &[0], |osd| osd.state = OsdState::EXISTS));
    assert_eq!(stopped.less_redundant.len(), pgs_on(&original, &[0]));
}

#[test]
fn a_move_beside_a_down_osd_costs_no_replica() {
    let degraded = with_osds(&map(8), &[0], |osd| osd.state = OsdState::EXISTS);
    let moved = impact(&degraded, &with_osds(&degraded, &[1], |osd| osd.weight = FixedWeight::ZERO));
    assert!(moved.pgs_moved > 0 && moved.harm().is_none(), "{moved:?}");
}

#[test]
fn a_lower_full_ratio_stops_io_and_a_full_osd_alone_is_no_harm_of_a_change() {
    let (before, mut after) = (map(4), map(4));
    after.full_ratio = 0.5;
    assert!(impact(&before, &after).harm().is_none(), "an OSD is not full below the other two ratios");
    (after.nearfull_ratio, after.backfillfull_ratio) = (0.5, 0.5);
    assert!(
        impact(&before, &after).harm().unwrap().ends_with("would be full")
            && impact(&after, &after).harm().is_none()
    );
}

#[test]
fn an_osd_has_its_old_and_its_new_pgs_during_a_backfill() {
    let before = map(8);
    let reshuffled = with_pool(&before, |pool| pool.flags = PoolFlags::default());
    let osd_pgs_max =
        (0..8).flat_map(|osd| [&before, &reshuffled].map(|map| pgs_on(map, &[osd]))).max().unwrap() as u32;
    let facts = Facts { osd_pgs_max, ..Facts::new(Release::Tentacle) };
    assert!(!Impact::between(&before, &reshuffled, &facts).inactive.is_empty());
}

#[test]
fn pgs_without_osds_fill_no_osd_when_they_return() {
    let (original, unmapped) = (map(4), with_pool(&map(4), |pool| pool.crush_rule = 9));
    let back = impact(&unmapped, &original);
    assert_eq!(
        (back.touched.values().filter(|osds| osds.is_none()).count(), back.bytes_moved, back.harm()),
        (64, Some(0), None)
    );
    let (step, last) = (impact(&original, &unmapped), impact(&original, &original));
    assert_eq!(
        (step.harm_beyond(&last), step.harm_beyond(&step)),
        (Some("64 PGs are inactive".into()), None)
    );
}

#[test]
fn an_osd_that_returns_has_no_known_size_and_may_bring_the_full_flag() {
    let (out, back) = (with_osds(&map(4), &[0], |osd| osd.weight = FixedWeight::ZERO), map(4));
    let returned = impact(&out, &back);
    assert_eq!((&returned.osds_without_size[..], returned.touched.len()), (&[0][..], pgs_on(&back, &[0])));
    assert_eq!(returned.harm(), None);
    let full = with_pool(&back, |pool| pool.flags = pool.flags.with(PoolFlags::FULL));
    assert!(impact(&out, &full).harm().unwrap().ends_with("would be full"));
}

#[test]
fn a_spread_that_all_pgs_have_counts_although_the_rule_does_not_name_its_type() {
    let mut before = with_pool(&map(4), |pool| pool.size = 2);
    for id in 0..4 {
        let place =
            Location([("room".into(), format!("r{}", id / 2)), ("root".into(), "default".into())].into());
        let crush = Arc::make_mut(&mut before.crush);
        crush.move_bucket(crush.item_named(&format!("h{id}")).unwrap(), &place).unwrap();
    }
    let after = before.clone();
    (0..64).for_each(|seed| _ = before.pg_upmap.insert(PgId::new(POOL, seed), [0, 2].map(OsdId).into()));
    assert_eq!(
        impact(&before, &after).less_redundant.len(),
        pgs_on(&after, &[0, 1]) + pgs_on(&after, &[2, 3])
    );
    let [before, mut after] =
        [before, after].map(|map| with_pool(&map, |pool| (pool.pg_num, pool.pgp_num) = (1, 1)));
    after.pg_upmap.insert(PgId::new(POOL, 0), [0, 1].map(OsdId).into());
    assert_eq!(impact(&before, &after).harm(), None, "one PG spans two rooms by chance");
}

/// Returns the impact of moving all shards of an erasure-coded pool to the next of its three OSDs, which have this share in use.
fn rotate_shards(used: [f64; 3]) -> Impact {
    let mut maps = [(); 2].map(|()| with_pool(&map(3), |pool| pool.kind = PoolType::Erasure));
    for (map, osds) in maps.iter_mut().zip([[0, 1, 2], [1, 2, 0]]) {
        (0..64).for_each(|seed| _ = map.pg_upmap.insert(PgId::new(POOL, seed), osds.map(OsdId).into()));
    }
    let mut facts = Facts::new(Release::Tentacle);
    facts.pool_bytes = Some([(POOL, 3 * 40)].into());
    facts.osds = (0..).zip(used.map(|used| OsdUsage { total: 100.0, used })).collect();
    Impact::between(&maps[0], &maps[1], &facts)
}

#[test]
fn shards_that_change_places_need_room_for_both() {
    let (roomy, tight) = (rotate_shards([50.0; 3]), rotate_shards([50.0, 72.0, 60.0]));
    assert_eq!((roomy.harm(), roomy.unchecked_space(), tight.harm()), (None, None, None));
    let doubt = tight.unchecked_space().unwrap();
    assert!(doubt.contains("osd.1 ") && doubt.ends_with("112%"), "{doubt}");
}

#[test]
fn draining_a_full_osd_is_no_harm_although_it_gets_other_pgs() {
    let mut crowded = map(4);
    (0..64).for_each(|seed| {
        let osds = if seed > 0 { [0, 1, 2] } else { [1, 2, 3] };
        crowded.pg_upmap.insert(PgId::new(POOL, seed), osds.map(OsdId).into());
    });
    let undone = impact(&crowded, &map(4));
    assert!(undone.harm().is_none() && undone.unchecked_space().is_some(), "{undone:?}");
}

#[test]
fn an_osd_that_stops_may_have_objects_of_any_pg() {
    let drained = with_osds(&map(4), &[0], |osd| osd.weight = FixedWeight::ZERO);
    let stopped = impact(&drained, &with_osds(&drained, &[0], |osd| osd.state = OsdState::EXISTS));
    assert_eq!((stopped.remapped.len(), stopped.touched.len()), (0, 64));
}

#[test]
fn a_large_pg_moves_its_own_bytes() {
    let (mut before, mut after, large) = (map(4), map(4), PgId::new(POOL, 5));
    before.pg_upmap.insert(large, [0, 1, 2].map(OsdId).into());
    after.pg_upmap.insert(large, [0, 1, 3].map(OsdId).into());
    let mut facts = Facts::new(Release::Tentacle);
    facts.pool_bytes = Some([(POOL, 3 * 1000)].into());
    facts.pg_sizes =
        (0..64).map(|seed| (PgId::new(POOL, seed), if seed == 5 { 937.0 } else { 1.0 })).collect();
    assert_eq!(Impact::between(&before, &after, &facts).bytes_moved, Some(937));
}

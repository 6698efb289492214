//! `pg_temp`: which OSD may change a PG's acting set, and how it is stored.

use mon_osdmap::placement::PgMapping;
use mon_osdmap::{OsdId, PgId, PoolId};
use mon_types::message::MOSDPGTemp;
use serde_json::json;

use super::harness::World;
use super::prime_pg_temp::with_data;
use super::stretch::run_all;

fn place(world: &World, pg: PgId) -> PgMapping {
    world.services.osdmap().placement().place(pg).unwrap()
}

fn request(world: &mut World, by: i32, pg: PgId, acting: &[i32]) {
    let session = world.open_session(300, &format!("osd.{by}"), "allow profile osd");
    let pg_temp = [(pg, acting.iter().copied().map(OsdId).collect())].into();
    let map_epoch = world.services.osdmap().epoch;
    world.client_send(session, 0, MOSDPGTemp { map_epoch, pg_temp, ..Default::default() });
}

#[test]
fn only_the_primary_sets_pg_temp() {
    let (mut world, pg) = (with_data(), PgId::new(PoolId(1), 0));
    let acting = place(&world, pg).acting;
    let wanted = [acting[1], acting[0]];
    request(&mut world, acting[1], pg, &wanted);
    assert_eq!(place(&world, pg).acting, acting);
    request(&mut world, acting[0], pg, &wanted);
    assert_eq!(place(&world, pg).acting, wanted);
}

#[test]
fn repeer_keeps_the_primary_and_leaves_nothing_behind() {
    let (mut world, pg) = (with_data(), PgId::new(PoolId(1), 0));
    let acting = place(&world, pg).acting;
    run_all(&mut world, &[json!({"prefix": "pg repeer", "pgid": "1.0"})]);
    assert_eq!(place(&world, pg).acting, acting[..1]);
    request(&mut world, acting[0], pg, &[]);
    let map = world.services.osdmap();
    assert!(map.pg_temp.is_empty() && map.primary_temp.is_empty());
}

/// Creates a 2+1 pool, and returns its only PG.
fn with_erasure_pool() -> (World, PgId) {
    let mut world = with_data();
    let profile = ["plugin=isa", "k=2", "m=1", "crush-failure-domain=osd"];
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd erasure-code-profile set", "name": "e", "profile": profile}),
            json!({
                "prefix": "osd pool create", "pool": "e", "pg_num": 1, "pool_type": "erasure", "erasure_code_profile": "e",
            }),
        ],
    );
    (world, PgId::new(PoolId(2), 0))
}

fn optimize(world: &mut World) {
    run_all(
        world,
        &[json!({"prefix": "osd pool set", "pool": "e", "var": "allow_ec_optimizations", "val": "true"})],
    );
}

#[test]
fn shards_keep_their_osds_with_ec_optimizations() {
    let (mut world, pg) = with_erasure_pool();
    let up = place(&world, pg).up;
    let spare = (0..4).find(|osd| !up.contains(osd)).unwrap();
    request(&mut world, up[0], pg, &[up[0], spare, up[2]]);
    optimize(&mut world);
    assert_eq!(place(&world, pg).acting, [up[0], spare, up[2]]);
    request(&mut world, up[0], pg, &[up[0], up[1], spare]);
    assert_eq!(place(&world, pg).acting, [up[0], up[1], spare]);
}

/// Data shard 1 does not see every write. With shard 0 down it is the up primary, and hands over to the parity shard.
#[test]
fn a_pg_temp_that_only_changes_the_primary_is_kept() {
    let (mut world, pg) = with_erasure_pool();
    optimize(&mut world);
    let up = place(&world, pg).up;
    run_all(&mut world, &[json!({"prefix": "osd down", "ids": [up[0].to_string()]})]);
    let degraded = [OsdId::NONE.0, up[1], up[2]];
    request(&mut world, up[1], pg, &degraded);
    let placed = place(&world, pg);
    assert_eq!((placed.acting, placed.acting_primary), (degraded.to_vec(), Some(up[2])));
}

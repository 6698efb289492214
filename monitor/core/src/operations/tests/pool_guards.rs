//! Guards on pools that depend on statistics, on OSDs or on maps that commands cannot produce, and those that ceph-mon
//! lacks.

use std::sync::Arc;

use mon_osdmap::{PgId, PoolId};
use mon_types::encode::{Decode, Encode};
use mon_types::message::{MMgrBeacon, MMonMgrReport, MPoolOp};
use mon_types::pgmap::{ObjectSum, PgMapDigest, PoolStats};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, fsid};
use super::manager::{available, report};
use super::stretch::two_sites;
use crate::event::SessionId;

const EBUSY: i32 = -16;
const EINVAL: i32 = -22;
const ENOTEMPTY: i32 = -39;

pub(super) fn with_pools(release: Release, names: &[&str]) -> World {
    let mut world = World::with_options(release, &[("mon_allow_pool_delete", "true")]);
    for name in names {
        world.text(&json!({"prefix": "osd pool create", "pool": name, "pg_num": 4}));
    }
    world
}

pub(super) fn start_manager(world: &mut World) -> SessionId {
    let manager = world.open_session(1, "mgr.x", "allow profile mgr");
    world.client_send(manager, 0, MMgrBeacon { available: false, ..available("x", 11) });
    world.client_send(manager, 0, available("x", 11));
    manager
}

/// Sends a manager's report with the statistics of one pool.
pub(super) fn report_usage(world: &mut World, manager: SessionId, pool: i32, sum: ObjectSum) {
    let mut digest = PgMapDigest::from_bytes(&report(11).digest).unwrap();
    let mut usage = PoolStats::default();
    usage.stats.sum = sum;
    digest.pools = vec![(pool, usage)];
    world.client_send(manager, 0, MMonMgrReport { digest: digest.to_bytes(), ..report(11) });
}

fn set_profile(world: &mut World, settings: &[&str]) -> i32 {
    let command = json!({
        "prefix": "osd erasure-code-profile set", "name": "p", "profile": settings, "force": true,
        "yes_i_really_mean_it": true,
    });
    world.run(&command).code
}

fn create_coded(world: &mut World) -> i32 {
    let command = json!({
        "prefix": "osd pool create", "pool": "e", "pg_num": 1, "pool_type": "erasure", "erasure_code_profile": "p",
    });
    world.run(&command).code
}

fn health_check(world: &mut World, code: &str) -> Value {
    world.advance_secs(5);
    world.json(json!({"prefix": "health", "detail": "detail"}))["checks"][code].take()
}

#[test]
fn a_metadata_pool_with_objects_needs_force() {
    let mut world = with_pools(Release::Pacific, &["meta", "data"]);
    let manager = start_manager(&mut world);
    report_usage(&mut world, manager, 1, ObjectSum { objects: 22, ..ObjectSum::default() });
    let mut command = json!({
        "prefix": "fs new", "fs_name": "fs", "metadata": "meta", "data": "data", "allow_dangerous_metadata_overlay": true,
    });
    let reply = world.run(&command);
    assert_eq!(reply.code, EINVAL);
    assert_eq!(reply.message, "pool 'meta' already contains some objects. Use an empty pool instead.");
    command["force"] = json!(true);
    world.text(&command);
}

#[test]
fn a_pool_with_objects_becomes_a_tier_only_by_force_and_keeps_serving_dirty_ones() {
    let mut world = with_pools(Release::Reef, &["base", "hot"]);
    let manager = start_manager(&mut world);
    report_usage(&mut world, manager, 2, ObjectSum { objects: 1, dirty: 1, ..ObjectSum::default() });
    let add = |force: Value| json!({"prefix": "osd tier add", "pool": "base", "tierpool": "hot", "force_nonempty": force});
    let add_cache = json!({"prefix": "osd tier add-cache", "pool": "base", "tierpool": "hot", "size": 1});
    assert_eq!(world.run(&add_cache).code, ENOTEMPTY);
    assert_eq!(world.run(&add(json!(""))).code, ENOTEMPTY);
    world.text(&add(json!("--force-nonempty")));
    let mode = |mode| json!({"prefix": "osd tier cache-mode", "pool": "hot", "mode": mode, "yes_i_really_mean_it": true});
    let codes =
        ["writeback", "readproxy", "none", "proxy", "readonly"].map(|name| world.run(&mode(name)).code);
    assert_eq!(codes, [0, 0, EBUSY, 0, EBUSY]);
    report_usage(&mut world, manager, 2, ObjectSum { objects: 1, ..ObjectSum::default() });
    world.text(&mode("none"));
}

#[test]
fn a_pool_cannot_be_its_own_tier() {
    let mut world = with_pools(Release::Reef, &["a"]);
    assert_eq!(world.run(&json!({"prefix": "osd tier add", "pool": "a", "tierpool": "a"})).code, EINVAL);
}

#[test]
fn a_pool_that_ceph_mon_made_its_own_tier_can_be_repaired() {
    let (mut world, id) = (with_pools(Release::Reef, &["a"]), PoolId(1));
    let pools = &mut Arc::make_mut(&mut world.services.state.maps.osd).map.pools;
    let pool = Arc::make_mut(pools.get_mut(&id).unwrap());
    (pool.tiers, pool.tier_of) = ([id].into(), id);
    world.text(&json!({"prefix": "osd tier set-overlay", "pool": "a", "overlaypool": "a"}));
    assert_eq!(world.services.osdmap().pool(id).unwrap().read_tier, id);
    world.text(&json!({"prefix": "osd tier rm-overlay", "pool": "a"}));
    world.text(&json!({"prefix": "osd tier rm", "pool": "a", "tierpool": "a"}));
    let pool = world.services.osdmap().pool(id).unwrap();
    assert_eq!((pool.tiers.len(), pool.tier_of, pool.read_tier), (0, PoolId::NONE, PoolId::NONE));
}

#[test]
fn quotas_are_printed_with_usage() {
    let mut world = with_pools(Release::Reef, &["p"]);
    let get = json!({"prefix": "osd pool get-quota", "pool": "p"});
    let manager = start_manager(&mut world);
    assert_eq!(world.text(&get), "quotas for pool 'p':\n  max objects: N/A\n  max bytes  : N/A\n");
    for (field, val) in [("max_objects", "10K"), ("max_bytes", "10K")] {
        world.text(&json!({"prefix": "osd pool set-quota", "pool": "p", "field": field, "val": val}));
    }
    report_usage(&mut world, manager, 1, ObjectSum { objects: 1, bytes: 2, ..ObjectSum::default() });
    assert_eq!(
        world.text(&get),
        "quotas for pool 'p':\n  max objects: 10k objects  (current num objects: 1 objects)\n  \
         max bytes  : 10 KiB  (current num bytes: 2 bytes)\n"
    );
    let expected = json!({
        "pool_name": "p", "pool_id": 1, "quota_max_objects": 10_000, "current_num_objects": 1,
        "quota_max_bytes": 10_240, "current_num_bytes": 2,
    });
    assert_eq!(world.json(get), expected);
}

#[test]
fn fake_deletion_renames_a_pool_that_librados_deletes() {
    let mut world = with_pools(Release::Reef, &["p"]);
    world.text(
        &json!({"prefix": "config set", "who": "mon", "name": "mon_fake_pool_delete", "value": "true"}),
    );
    let client = world.open_session(1, "client.admin", "allow *");
    world.client_send(client, 1, MPoolOp { fsid: fsid(), pool: 1, op: 2, ..MPoolOp::default() });
    assert_eq!(world.text(&json!({"prefix": "osd pool ls"})), "p.1.DELETED\n");
}

#[test]
fn pool_names_and_profiles_have_limits() {
    let (longest, too_long) = ("n".repeat(4096), "n".repeat(4097));
    let mut world = with_pools(Release::Reef, &[&longest]);
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": too_long})).code, EINVAL);
    for name in [too_long.as_str(), ""] {
        let rename = json!({"prefix": "osd pool rename", "srcpool": longest, "destpool": name});
        assert_eq!(world.run(&rename).code, EINVAL);
    }
    assert_eq!(set_profile(&mut world, &[&"n".repeat(64 << 10)]), EINVAL);
}

/// ceph-mon accepts these, and it or the OSDs crash on them.
#[test]
fn profiles_that_crash_daemons_cannot_create_a_pool() {
    let profiles: [&[&str]; 9] = [
        &["technique=liberation", "k=3", "m=3", "w=11"],
        &["technique=cauchy_good", "packetsize=0"],
        &["technique=cauchy_orig", "k=7", "m=3", "w=3"],
        &["k=100", "m=29"],
        &["k=8", "stripe_unit=1G"],
        &["stripe_unit=0"],
        &["plugin=clay", "k=100", "m=2"],
        &["plugin=lrc", "k=2147483647", "m=2147483647", "l=2"],
        &["plugin=lrc", "mapping=DDD__", r#"layers=[["DDc__",""],["DDD_c",""]]"#],
    ];
    for settings in profiles {
        let mut world = with_pools(Release::Reef, &[]);
        assert!(set_profile(&mut world, settings) < 0 || create_coded(&mut world) == EINVAL, "{settings:?}");
    }
}

#[test]
fn a_pool_that_contradicts_its_profile_is_a_health_error() {
    const CODE: &str = "POOL_ERASURE_CODE_MISMATCH";
    let mut world = with_pools(Release::Reef, &[]);
    assert_eq!((set_profile(&mut world, &["k=2", "m=2"]), create_coded(&mut world)), (0, 0));
    for (settings, problem) in [
        ("plugin=clay", "pool 'e' has size 4, but profile 'p' has 6 chunks"),
        ("technique=cauchy_good", "pool 'e' has stripe_width 8192, which does not fit"),
    ] {
        assert_eq!(set_profile(&mut world, &[settings]), 0);
        let check = health_check(&mut world, CODE);
        assert_eq!(check["severity"], "HEALTH_ERR");
        assert!(check["detail"][0]["message"].as_str().unwrap().starts_with(problem), "{check}");
    }
    assert_eq!(set_profile(&mut world, &["k=2", "m=2"]), 0);
    assert_eq!(health_check(&mut world, CODE), Value::Null);
}

#[test]
fn enabling_ec_optimizations_keeps_temporary_mappings() {
    let mut world = two_sites();
    assert_eq!((set_profile(&mut world, &["k=3", "m=1"]), create_coded(&mut world)), (0, 0));
    let place =
        |world: &World| world.services.state.maps.osd.map.placement().place(PgId::new(PoolId(2), 0)).unwrap();
    let mut temporary: Vec<i32> = (0..4).collect();
    if temporary == place(&world).up {
        temporary.reverse();
    }
    world.text(&json!({"prefix": "osd pg-temp", "pgid": "2.0", "id": temporary}));
    assert_eq!(place(&world).acting, temporary);
    world.text(
        &json!({"prefix": "osd pool set", "pool": "e", "var": "allow_ec_optimizations", "val": "true"}),
    );
    assert_eq!(place(&world).acting, temporary);
}

#[test]
fn non_power_of_two_pg_num_is_a_warning() {
    const CODE: &str = "POOL_PG_NUM_NOT_POWER_OF_TWO";
    let mut world = with_pools(Release::Reef, &["p"]);
    assert_eq!(health_check(&mut world, CODE), Value::Null);
    world.text(&json!({"prefix": "osd pool set", "pool": "p", "var": "pg_num", "val": "12"}));
    let check = health_check(&mut world, CODE);
    assert_eq!(check["summary"]["message"], "1 pool(s) have non-power-of-two pg_num");
    assert_eq!(check["detail"][0]["message"], "pool 'p' pg_num 12 is not a power of two");
    let option = "mon_warn_on_pool_pg_num_not_power_of_two";
    world.text(&json!({"prefix": "config set", "who": "mon", "name": option, "value": "false"}));
    assert_eq!(health_check(&mut world, CODE), Value::Null);
}

//! The creation, renaming and deletion of pools, and their quotas.

use mon_osdmap::PoolId;
use mon_types::message::{MPoolOp, Message};
use mon_types::pgmap::ObjectSum;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::batched_writes::run_batch;
use super::harness::{World, fsid};
use super::health_checks::{logged, set};
use super::pool_guards::{report_usage, start_manager, with_pools};
use super::stretch::run_all;

fn remove(pool: &str) -> Value {
    json!({"prefix": "osd pool rm", "pool": pool, "pool2": pool, "yes_i_really_really_mean_it": true})
}

fn rename(from: &str, to: &str) -> Value {
    json!({"prefix": "osd pool rename", "srcpool": from, "destpool": to})
}

fn create_through_librados(world: &mut World, name: &str, crush_rule: i16) -> i32 {
    let session = world.open_session(1, "client.admin", "allow *");
    let request = MPoolOp { fsid: fsid(), op: 1, name: name.into(), crush_rule, ..Default::default() };
    world.client_send(session, 1, request);
    match world.take_replies(session).pop().map(|envelope| envelope.message) {
        Some(Message::PoolOpReply(reply)) => reply.code,
        other => panic!("no reply: {other:?}"),
    }
}

#[test]
fn one_epoch_does_not_both_free_and_assign_a_name() {
    let create = json!({"prefix": "osd pool create", "pool": "b", "pg_num": 1});
    for (batch, owner) in [
        ([remove("b"), create], 3),
        ([remove("b"), rename("a", "b")], 1),
        ([rename("b", "c"), rename("a", "b")], 1),
    ] {
        let mut world = with_pools(Release::Tentacle, &["a", "b"]);
        let before = world.services.osdmap().epoch.0;
        assert_eq!(run_batch(&mut world, &batch), [0, 0]);
        let map = world.services.osdmap();
        assert_eq!((map.epoch.0, map.pool_named("b")), (before + 2, Some(PoolId(owner))), "{batch:?}");
    }
}

#[test]
fn librados_cannot_create_a_pool_with_an_unknown_rule() {
    let mut world = World::new();
    assert_eq!(create_through_librados(&mut world, "a", 7), -2);
    assert_eq!(create_through_librados(&mut world, "b", 0), 0);
    assert_eq!(create_through_librados(&mut world, "c", -1), 0);
}

#[test]
fn crimson_default_applies_to_librados() {
    let mut world = World::new();
    set(&mut world, "osd_pool_default_crimson", "true");
    assert_eq!(create_through_librados(&mut world, "a", -1), -22);
}

#[test]
fn each_reached_quota_is_logged_with_its_limit() {
    let mut world = with_pools(Release::Reef, &["p"]);
    let manager = start_manager(&mut world);
    for (field, val) in [("max_objects", "10K"), ("max_bytes", "10K")] {
        world.text(&json!({"prefix": "osd pool set-quota", "pool": "p", "field": field, "val": val}));
    }
    report_usage(
        &mut world,
        manager,
        1,
        ObjectSum { objects: 10_000, bytes: 10_240, ..ObjectSum::default() },
    );
    world.advance_secs(5);
    report_usage(&mut world, manager, 1, ObjectSum::default());
    world.advance_secs(5);
    let lines = [
        "pool 'p' is full (reached quota's max_bytes: 10 KiB)",
        "pool 'p' is full (reached quota's max_objects: 10000)",
        "pool 'p' no longer out of quota; removing NO_QUOTA flag",
    ];
    assert_eq!(logged(&mut world, "pool 'p'"), lines);
}

#[test]
fn ec_optimizations_cannot_be_set_either_way_before_the_osds_are_upgraded() {
    let mut world = World::new();
    run_all(&mut world, &[json!({"prefix": "osd pool create", "pool": "ec", "pool_type": "erasure"})]);
    std::sync::Arc::make_mut(&mut world.services.state.maps.osd).map.require_osd_release =
        Release::Squid.number();
    for val in ["true", "false"] {
        let command =
            json!({"prefix": "osd pool set", "pool": "ec", "var": "allow_ec_optimizations", "val": val});
        assert_eq!(world.run(&command).code, -22, "{val}");
    }
}

/// Old releases stored the name of a replicated pool's rule as its erasure-code profile.
#[test]
fn deleting_a_replicated_pool_with_a_profile_keeps_its_rule() {
    let mut world = with_pools(Release::Tentacle, &["old"]);
    let map = &mut std::sync::Arc::make_mut(&mut world.services.state.maps.osd).map;
    let mut pool = (**map.pool(PoolId(1)).unwrap()).clone();
    pool.erasure_code_profile = "replicated_rule".into();
    map.pools.insert(PoolId(1), pool.into());
    run_all(&mut world, &[remove("old")]);
    assert!(world.services.osdmap().crush.rule_named("replicated_rule").is_some());
}

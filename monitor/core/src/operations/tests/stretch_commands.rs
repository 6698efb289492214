//! The commands of stretch mode, and pool commands while it is enabled.

use std::sync::Arc;

use mon_osdmap::OsdId;
use mon_osdmap::pool::Pool;
use mon_types::features::Features;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::World;
use super::health_checks::{check, set};
use super::manager::report;
use super::pool_guards::start_manager;
use super::stretch::{
    boot_message, enable, mode, run_all, set_location, stretched, two_sites_in, with_members,
};
use crate::event::SessionId;

/// Creates a cluster that meets all conditions for stretch mode.
fn prepared(release: Release) -> World {
    let mut world = two_sites_in(World::of_release(release));
    let connectivity = json!({"prefix": "mon set election_strategy", "strategy": "connectivity"});
    run_all(
        &mut world,
        &[connectivity, set_location("a", "dc1"), set_location("b", "dc2"), set_location("c", "dc3")],
    );
    world
}

fn lose_site(world: &mut World) {
    with_members(world, &[0, 2]);
    run_all(world, &[json!({"prefix": "osd down", "ids": ["2", "3"]})]);
    world.advance_secs(5);
    assert_eq!(mode_flags(world), (1, 0));
}

fn mode_flags(world: &World) -> (u32, u32) {
    let mode = world.services.osdmap().stretch;
    (mode.degraded, mode.recovering)
}

fn confirmed(prefix: &str) -> Value {
    json!({"prefix": prefix, "yes_i_really_mean_it": true})
}

fn pool<'a>(world: &'a World, name: &str) -> &'a Pool {
    let map = world.services.osdmap();
    map.pool(map.pool_named(name).unwrap()).unwrap()
}

fn set_pool(var: &str, val: &str) -> Value {
    json!({"prefix": "osd pool set", "pool": "data", "var": var, "val": val})
}

fn remove_pool(world: &mut World) {
    set(world, "mon_allow_pool_delete", "true");
    let remove = json!({"prefix": "osd pool rm", "pool": "data", "pool2": "data", "yes_i_really_really_mean_it": true});
    run_all(world, &[remove]);
}

/// Creates a cluster without pools that has just begun to recover a site. Also returns the manager's session.
fn recovering_without_pools() -> (World, SessionId) {
    let mut world = stretched();
    remove_pool(&mut world);
    lose_site(&mut world);
    with_members(&mut world, &[0, 1, 2]);
    let manager = start_manager(&mut world);
    run_all(&mut world, &[confirmed("osd force_recovery_stretch_mode")]);
    (world, manager)
}

#[test]
fn pools_with_the_stretch_rule_may_have_any_size() {
    let mut world = prepared(Release::Tentacle);
    run_all(&mut world, &[set_pool("size", "4")]);
    assert_eq!(world.run(&enable("c", "nosuch")).code, -2);
    assert_eq!(world.run(&enable("c", "spread")).code, -22);
    run_all(&mut world, &[set_pool("crush_rule", "spread"), enable("c", "spread")]);
}

#[test]
fn configured_min_size_is_the_default_before_and_after_stretch_mode() {
    let mut world = prepared(Release::Tentacle);
    set(&mut world, "osd_pool_default_min_size", "1");
    assert_eq!(world.run(&enable("c", "spread")).code, -22);
    run_all(
        &mut world,
        &[set_pool("min_size", "1"), enable("c", "spread"), confirmed("mon disable_stretch_mode")],
    );
    assert_eq!((pool(&world, "data").size, pool(&world, "data").min_size), (3, 1));
}

#[test]
fn sites_may_differ_in_weight_as_far_as_the_release_allows() {
    for (release, delta, weight, code) in [
        (Release::Reef, None, 1.1, -22),
        (Release::Tentacle, None, 1.1, 0),
        (Release::Tentacle, None, 1.21, -22),
        (Release::Tentacle, Some("0.5"), 1.9, 0),
    ] {
        let mut world = prepared(release);
        if let Some(delta) = delta {
            set(&mut world, "mon_stretch_max_bucket_weight_delta", delta);
        }
        run_all(&mut world, &[json!({"prefix": "osd crush reweight", "name": "osd.0", "weight": weight})]);
        assert_eq!(world.run(&enable("c", "spread")).code, code, "{release} {delta:?} {weight}");
    }
}

#[test]
fn running_osds_must_support_stretch_mode() {
    let mut world = prepared(Release::Reef);
    run_all(&mut world, &[json!({"prefix": "osd down", "ids": ["0"]})]);
    let session = world.open_session(300, "osd.0", "allow profile osd");
    let mut boot = boot_message(&world, 0);
    boot.osd_features = Features::all(Release::Reef).0 & !(1 << 32);
    world.client_send(session, 1, boot);
    assert!(world.services.osdmap().is_up(OsdId(0)));
    assert_eq!(world.run(&enable("c", "spread")).code, -95);
}

#[test]
fn an_osd_boots_in_stretch_mode_only_if_it_supports_that() {
    let mut world = stretched();
    run_all(&mut world, &[json!({"prefix": "osd down", "ids": ["0"]})]);
    let session = world.open_session(300, "osd.0", "allow profile osd");
    for (missing, is_up) in [(1_u64 << 32, false), (0, true)] {
        let mut boot = boot_message(&world, 0);
        boot.osd_features = Features::all(Release::Tentacle).0 & !missing;
        world.client_send(session, 1, boot);
        assert_eq!(world.services.osdmap().is_up(OsdId(0)), is_up);
    }
}

#[test]
fn healthy_mode_can_be_forced_only_during_recovery() {
    let mut world = stretched();
    lose_site(&mut world);
    with_members(&mut world, &[0, 1, 2]);
    run_all(&mut world, &[confirmed("osd force_healthy_stretch_mode")]);
    assert_eq!(mode_flags(&world), (1, 0));
    run_all(&mut world, &[confirmed("osd force_recovery_stretch_mode")]);
    assert_eq!(world.run(&confirmed("mon disable_stretch_mode")).code, -16);
    run_all(&mut world, &[confirmed("osd force_healthy_stretch_mode")]);
    assert_eq!(mode_flags(&world), (0, 0));
}

#[test]
fn a_cluster_without_pools_finishes_recovery() {
    let (mut world, manager) = recovering_without_pools();
    world.advance_secs(5);
    world.advance_secs(16);
    world.client_send(manager, 2, report(11));
    world.advance_secs(5);
    assert_eq!(mode_flags(&world), (0, 0));
}

#[test]
fn an_election_does_not_restart_the_minimum_wait_of_a_recovery() {
    let (mut world, manager) = recovering_without_pools();
    world.advance_secs(10);
    with_members(&mut world, &[0, 1, 2]);
    world.client_send(manager, 2, report(11));
    assert_eq!(mode_flags(&world), (1, 1));
    world.advance_secs(5);
    assert_eq!(mode_flags(&world), (0, 0));
}

#[test]
fn disabling_checks_the_rule_and_allows_all_leaders() {
    let mut world = stretched();
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd crush rule create-erasure", "name": "ec"}),
            json!({"prefix": "mon add disallowed_leader", "name": "b"}),
        ],
    );
    for rule in ["nosuch", "ec"] {
        let disable =
            json!({"prefix": "mon disable_stretch_mode", "crush_rule": rule, "yes_i_really_mean_it": true});
        assert_eq!(world.run(&disable).code, -22, "{rule}");
    }
    // Only a rule that the command names must be a new one.
    run_all(&mut world, &[set_pool("crush_rule", "replicated_rule"), confirmed("mon disable_stretch_mode")]);
    assert!(world.services.monmap().disallowed_leaders.is_empty());
    assert_eq!(pool(&world, "data").last_force_op_resend.0, 0);
}

#[test]
fn a_new_tiebreaker_must_be_in_a_third_site() {
    let mut world = stretched();
    let add = json!({"prefix": "mon add", "name": "d", "addr": "10.0.0.4", "location": ["rack=r"]});
    let choose = json!({"prefix": "mon set_new_tiebreaker", "name": "d", "yes_i_really_mean_it": true});
    for change in [add, set_location("d", "dc2")] {
        run_all(&mut world, &[change]);
        assert_eq!(world.run(&choose).code, -22);
    }
    run_all(&mut world, &[set_location("d", "dc3"), choose]);
    let map = world.services.monmap();
    assert_eq!((map.tiebreaker.as_str(), &map.disallowed_leaders), ("d", &["c".into(), "d".into()].into()));
}

/// Found by the differential tester.
#[test]
fn naming_the_tiebreaker_again_makes_it_a_disallowed_leader_again() {
    let mut world = stretched();
    run_all(&mut world, &[json!({"prefix": "mon rm disallowed_leader", "name": "c"})]);
    assert!(world.services.monmap().disallowed_leaders.is_empty());
    run_all(&mut world, &[json!({"prefix": "mon set_new_tiebreaker", "name": "c"})]);
    assert_eq!(world.services.monmap().disallowed_leaders, ["c".into()].into());
}

/// Found by the differential tester.
#[test]
fn naming_the_tiebreaker_again_checks_its_location() {
    let mut world = stretched();
    let no_site = json!({"prefix": "mon set_location", "name": "c", "args": ["rack=r"]});
    for (change, code) in [(set_location("c", "dc2"), -22), (no_site, -22), (set_location("c", "dc3"), 0)] {
        run_all(&mut world, &[change]);
        let epoch = world.services.monmap().epoch;
        assert_eq!(world.run(&json!({"prefix": "mon set_new_tiebreaker", "name": "c"})).code, code);
        assert_eq!(world.services.monmap().epoch, epoch);
    }
}

#[test]
fn new_pools_get_the_first_of_the_most_used_rules() {
    let create = |name: &str| json!({"prefix": "osd pool create", "pool": name, "pg_num": 1});
    let mut world = stretched();
    let other = json!({"prefix": "osd pool create", "pool": "other", "pg_num": 1, "rule": "replicated_rule"});
    run_all(&mut world, &[other, create("new")]);
    assert_eq!(pool(&world, "new").crush_rule, 0);

    let mut world = stretched();
    remove_pool(&mut world);
    assert_eq!(world.run(&create("new")).code, -2, "the default rule may put all replicas in one site");
}

#[test]
fn stretch_settings_of_a_pool_can_change_in_stretch_mode() {
    let mut world = stretched();
    lose_site(&mut world);
    let before = mode(&world);
    let change = json!({
        "prefix": "osd pool stretch set", "pool": "data", "peering_crush_bucket_count": 1,
        "peering_crush_bucket_target": 3, "peering_crush_bucket_barrier": "datacenter", "crush_rule": "spread",
        "size": 4, "min_size": 1, "yes_i_really_mean_it": true,
    });
    run_all(&mut world, &[change]);
    assert_eq!(mode(&world), before, "the surviving site stays mandatory");
    with_members(&mut world, &[0, 1, 2]);
    run_all(
        &mut world,
        &["osd force_recovery_stretch_mode", "osd force_healthy_stretch_mode"].map(confirmed),
    );
    assert_eq!(pool(&world, "data").peering_crush.unwrap().bucket_target, 3);

    let unset = json!({"prefix": "osd pool stretch unset", "pool": "data", "crush_rule": "spread", "size": 2, "min_size": 1});
    run_all(&mut world, &[unset, confirmed("mon disable_stretch_mode")]);
    assert_eq!((pool(&world, "data").size, pool(&world, "data").crush_rule), (3, 0));
}

#[test]
fn a_monitor_without_a_location_is_reported_in_stretch_mode() {
    let (mut world, code) = (stretched(), "MON_LOCATION_NOT_SET");
    assert_eq!(check(&mut World::new(), code), [""; 0]);
    assert_eq!(check(&mut world, code), [""; 0]);
    let monmap = &mut Arc::make_mut(&mut world.services.state.maps.monmap).map;
    monmap.mons.get_mut("b").unwrap().crush_location.clear();
    let lines = check(&mut world, code);
    assert!(lines[0].starts_with("1 monitor(s) have no location set"), "{lines:?}");
    assert_eq!(lines[1..], ["mon b has no location set while in stretch mode"]);
}

#[test]
fn a_monitor_location_that_is_no_bucket_is_reported_after_release_18() {
    let code = "NONEXISTENT_MON_CRUSH_LOC_STRETCH_MODE";
    let lines = ["1 monitor(s) have nonexistent CRUSH location", "CRUSH location dc9 does not exist"];
    for (release, expected) in [(Release::Reef, &lines[..0]), (Release::Tentacle, &lines[..])] {
        let mut world = prepared(release);
        run_all(&mut world, &[enable("c", "spread")]);
        assert_eq!(check(&mut world, code), [""; 0], "the tiebreaker needs no bucket");
        let monmap = &mut Arc::make_mut(&mut world.services.state.maps.monmap).map;
        monmap.mons.get_mut("b").unwrap().crush_location.insert("datacenter".into(), "dc9".into());
        assert_eq!(check(&mut world, code), expected, "{release:?}");
    }
}

#[test]
fn the_warning_of_degraded_stretch_mode_can_be_disabled() {
    let (mut world, code) = (stretched(), "DEGRADED_STRETCH_MODE");
    lose_site(&mut world);
    assert_eq!(
        check(&mut world, code),
        ["We are missing stretch mode buckets, only requiring 1 of 2 buckets to peer"]
    );
    set(&mut world, "mon_warn_on_degraded_stretch_mode", "false");
    assert_eq!(check(&mut world, code), [""; 0]);
}

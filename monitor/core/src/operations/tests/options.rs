//! Options at this monitor: precedence, notices, defaults after a takeover, and options that shape a new cluster.

use mon_options::opt;
use mon_store::KvStore;
use mon_types::kv::{KvRead, Transaction};
use mon_types::release::Release;
use serde_json::json;

use super::harness::World;
use crate::config::Config;

/// Sets an option, and returns the message of the reply.
fn set(world: &mut World, who: &str, name: &str, value: &str) -> String {
    let reply = world.run(&json!({"prefix": "config set", "who": who, "name": name, "value": value}));
    assert_eq!(reply.code, 0, "{name}: {}", reply.message);
    reply.message
}

#[test]
fn the_database_is_above_default_flags_and_below_local_values() {
    let mut world = World::new();
    let mut config = Config::default();
    config.services.option_defaults.insert("mon_log_max".into(), "7".into());
    // A local value wins even if it equals the default.
    config.services.options.insert("mon_data_avail_warn".into(), "30".into());
    world.with(|services, cx| services.set_config(cx, &config));
    assert_eq!(world.services.state.settings.log_entries_max, 7);
    set(&mut world, "mon", "mon_log_max", "8");
    set(&mut world, "mon", "mon_data_avail_warn", "9");
    let settings = &world.services.state.settings;
    assert_eq!((settings.log_entries_max, settings.disk_warn_percent), (8, 30));
}

#[test]
fn the_reply_says_when_an_option_does_not_take_effect() {
    let mut world = World::new();
    for (who, name, value, expected) in [
        ("mon", "mon_memory_target", "1G", "mon_memory_target has no effect"),
        ("global", "mon_memory_target", "1G", "mon_memory_target has no effect"),
        ("mon.a", "debug_rocksdb", "5", "debug_rocksdb has no effect"),
        ("mon", "mon_threads", "2", "mon_threads takes effect when a monitor restarts"),
        ("mon", "paxos_min", "0", "moncluster monitors ignore this value of paxos_min: must be at least 1"),
        ("global", "debug_rocksdb", "5", ""),
        ("osd", "mon_memory_target", "1G", ""),
        ("mon", "mon_pg_warn_min_per_osd", "5", ""),
        ("mon", "mon_allow_pool_delete", "true", ""),
    ] {
        assert_eq!(
            set(&mut world, who, name, value).split(" on moncluster").next(),
            Some(expected),
            "{who} {name}"
        );
    }
}

#[test]
fn database_accepts_moncluster_options_unless_they_are_local() {
    let mut world = World::new();
    set(&mut world, "mon", "mon_heartbeat_interval", "200ms");
    let stored = crate::stored_options(&world.store, "a", Release::Tentacle).unwrap();
    assert_eq!(stored.values["mon_heartbeat_interval"], "0.200000");
    assert_eq!(stored, world.services.state.stored);
    for (name, value) in
        [("mon_http_listen", "0.0.0.0:1"), ("mon_release", "reef"), ("mon_heartbeat_interval", "0")]
    {
        assert_eq!(
            world.run(&json!({"prefix": "config set", "who": "mon", "name": name, "value": value})).code,
            -22
        );
    }
}

#[test]
fn a_cluster_of_ceph_mon_keeps_allowing_insecure_reclaim() {
    let allows = |world: &World| world.restarted().unwrap().state.settings.allow_insecure_reclaim;
    let mut world = World::new();
    assert!(!allows(&world), "a new cluster");

    let mut as_ceph_mon_wrote_it = Transaction::new();
    for (key, _) in world.store.scan("moncluster", "", 1000).unwrap() {
        as_ceph_mon_wrote_it.erase("moncluster", key);
    }
    world.store.apply(&[as_ceph_mon_wrote_it], true).unwrap();
    assert!(allows(&world));

    world.services = world.restarted().unwrap();
    world.form_quorum();
    set(&mut world, "osd", "osd_max_backfills", "2");
    assert!(!world.store.scan("moncluster", "", 1).unwrap().is_empty());
    assert!(allows(&world), "after moncluster has led the cluster");
    set(&mut world, "mon", opt::AUTH_ALLOW_INSECURE_GLOBAL_ID_RECLAIM.name(), "false");
    assert!(!allows(&world));
}

#[test]
fn options_shape_a_new_cluster() {
    let options = [
        ("mgr_initial_modules", "iostat prometheus"),
        ("mon_osd_initial_require_min_compat_client", "mimic"),
    ];
    let mut world = World::with_options(Release::Reef, &options);
    assert_eq!(world.json(json!({"prefix": "mgr dump"}))["modules"], json!(["iostat", "prometheus"]));
    assert_eq!(world.json(json!({"prefix": "osd dump"}))["require_min_compat_client"], "mimic");
}

#[test]
fn only_mon_caps_are_validated_without_mon_auth_validate_all_caps() {
    let mut world = World::new();
    let add = |world: &mut World, service| {
        world
            .run(&json!({"prefix": "auth add", "entity": "client.x", "caps": [service, "allow anything"]}))
            .code
    };
    assert_eq!(add(&mut world, "osd"), -22);
    set(&mut world, "mon", "mon_auth_validate_all_caps", "false");
    assert_eq!([add(&mut world, "mon"), add(&mut world, "osd")], [-22, 0]);
}

#[test]
fn lease_factors_that_ceph_mon_rejects_are_logged() {
    let mut world = World::new();
    let lease = Config::default().lease;
    let bad =
        Config { lease_renew_interval: lease.mul_f64(1.1), lease_ack_timeout: lease, ..Config::default() };
    for config in [Config::default(), bad] {
        world.with(|services, cx| services.set_config(cx, &config));
    }
    world.advance_secs(10);
    let text = world.text(&json!({"prefix": "log last"}));
    assert_eq!(text.matches("[ERR] mon_lease").count(), 2, "{text}");
    assert!(text.contains("mon_lease_renew_interval_factor (1.1) must be less than 1.0\n"), "{text}");
    assert!(text.contains("mon_lease_ack_timeout_factor (1) must be greater than 1.0\n"), "{text}");
}

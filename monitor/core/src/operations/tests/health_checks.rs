//! Health checks of the monitors, mutes, and their lines in the cluster log.

use std::sync::Arc;

use mon_types::connection_tracker::{ConnectionReport, ConnectionTracker};
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::id::Rank;
use mon_types::message::{MMgrBeacon, MMonHealthChecks, Message};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::failover::become_peon;
use super::harness::{World, addrs, fsid};
use crate::event::{DiskUse, LocalCheck};

pub(super) fn run(world: &mut World, command: Value) {
    let reply = world.run(&command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
}

pub(super) fn set(world: &mut World, name: &str, value: &str) {
    run(world, json!({"prefix": "config set", "who": "mon", "name": name, "value": value}));
}

/// Returns the summary and the details of a check after the next tick; empty if it is not raised.
pub(super) fn check(world: &mut World, code: &str) -> Vec<String> {
    world.advance_secs(5);
    let check = &world.json(json!({"prefix": "health", "detail": "detail"}))["checks"][code];
    let lines = [&check["summary"]].into_iter().chain(check["detail"].as_array().into_iter().flatten());
    lines.filter_map(|line| line["message"].as_str()).map(String::from).collect()
}

pub(super) fn logged(world: &mut World, part: &str) -> Vec<String> {
    let entries = world.json(json!({"prefix": "log last", "num": 1000}));
    let messages = entries.as_array().unwrap().iter().filter_map(|entry| entry["message"].as_str());
    messages.filter(|line| line.starts_with(part)).map(String::from).collect()
}

#[test]
fn a_deleted_store_is_an_error() {
    let mut world = World::new();
    assert!(check(&mut world, "MON_STORE_DELETED").is_empty());
    let disk = DiskUse { bytes_total: 100, bytes_available: 80, bytes_store: 0 };
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    assert_eq!(check(&mut world, "MON_STORE_DELETED")[0], "mon a is running on a deleted store");
}

#[test]
fn options_raise_and_silence_the_checks_of_a_monitor() {
    let mut world = World::new();
    let disk = DiskUse { bytes_total: 100 << 30, bytes_available: 80 << 30, bytes_store: 16 << 30 };
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    let lines = ["mon a is using a lot of disk space", "mon.a is 16 GiB >= mon_data_size_warn (15 GiB)"];
    assert_eq!(check(&mut world, "MON_DISK_BIG"), lines);
    set(&mut world, "mon_osd_down_out_interval", "0");
    set(&mut world, "auth_allow_insecure_global_id_reclaim", "true");
    for (code, option, value) in [
        ("MON_DISK_BIG", "mon_data_size_warn", "20G"),
        ("OSD_NO_DOWN_OUT_INTERVAL", "mon_warn_on_osd_down_out_interval_zero", "false"),
        (
            "AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED",
            "mon_warn_on_insecure_global_id_reclaim_allowed",
            "false",
        ),
    ] {
        assert_eq!(check(&mut world, code).len(), 2, "{code}");
        set(&mut world, option, value);
        assert_eq!(check(&mut world, code), [""; 0]);
    }
}

#[test]
fn a_peon_repeats_its_checks_until_they_are_committed() {
    let mut world = World::new();
    become_peon(&mut world);
    let reports_at_tick = |world: &mut World| {
        world.effects.clear();
        world.advance_secs(5);
        world.sent_to(&addrs(3301)).iter().any(|message| matches!(message, Message::HealthChecks(_)))
    };
    assert!(!reports_at_tick(&mut world));
    let disk = DiskUse { bytes_total: 100 << 30, bytes_available: 20 << 30, bytes_store: 1 };
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    assert!(reports_at_tick(&mut world));
}

#[test]
fn a_check_of_the_daemon_is_shown_until_it_is_cleared_and_reaches_the_leader() {
    let mut world = World::new();
    let summary = "mon%plurals% %names% %hasorhave% a fault";
    let raised = LocalCheck { severity: Severity::Error, summary, detail: "the cause".into() };
    world.with(|services, cx| services.set_local_check(cx, "MON_FAULT", Some(raised.clone())));
    assert_eq!(check(&mut world, "MON_FAULT"), ["mon a has a fault", "mon.a: the cause"]);
    world.with(|services, cx| services.set_local_check(cx, "MON_FAULT", None));
    assert_eq!(check(&mut world, "MON_FAULT"), [""; 0]);

    become_peon(&mut world);
    world.with(|services, cx| services.set_local_check(cx, "MON_FAULT", Some(raised)));
    let reports = |message: &Message| match message {
        Message::HealthChecks(report) => report.health_checks.0.contains_key("MON_FAULT"),
        _ => false,
    };
    assert!(world.sent_to(&addrs(3301)).iter().any(reports));
}

#[test]
fn daemons_of_an_older_version_are_named_after_the_delay() {
    let mut world = World::new();
    set(&mut world, "mon_warn_older_version_delay", "10");
    set(&mut world, "mon_mgr_beacon_grace", "1000");
    let start = |world: &mut World, gid: u64, version: &str| {
        let session = world.open_session(gid, &format!("mgr.{gid}"), "profile mgr");
        let metadata = [("ceph_version_short".to_owned(), version.to_owned())].into();
        world.client_send(
            session,
            0,
            MMgrBeacon { fsid: fsid(), gid, name: gid.to_string(), metadata, ..Default::default() },
        );
    };
    let after =
        |world: &mut World, ticks| (0..ticks).map(|_| check(world, "DAEMON_OLD_VERSION")).last().unwrap();
    start(&mut world, 1, "20.2.10");
    assert_eq!(after(&mut world, 6), [""; 0], "the patch level of these monitors does not count");
    start(&mut world, 2, "20.2.9");
    assert_eq!(after(&mut world, 1), [""; 0]);
    let lines = [
        "There is a daemon running an older version of ceph",
        "mgr.2 is running an older version of ceph: 20.2.9",
    ];
    assert_eq!(after(&mut world, 5), lines);
    set(&mut world, "mon_warn_on_older_version", "false");
    assert_eq!(after(&mut world, 1), [""; 0]);
}

#[test]
fn a_netsplit_is_reported_after_its_grace_period() {
    let mut world = World::new();
    run(&mut world, json!({"prefix": "mon set election_strategy", "strategy": "connectivity"}));
    let cut = |rank: i32, other: i32| {
        (rank, ConnectionReport { rank, current: [(0, true), (other, false)].into(), ..Default::default() })
    };
    let scores = ConnectionTracker { reports: [cut(1, 2), cut(2, 1)].into(), ..Default::default() };
    world.services.state.live.health.links.update(&scores);
    let after = |world: &mut World, ticks| (0..ticks).map(|_| check(world, "MON_NETSPLIT")).last().unwrap();
    assert_eq!(after(&mut world, 1), [""; 0]);
    assert_eq!(
        after(&mut world, 2),
        ["1 network partition detected", "Netsplit detected between mon.b and mon.c"]
    );
    for (name, site) in [("b", "datacenter=x"), ("c", "datacenter=y")] {
        run(&mut world, json!({"prefix": "mon set_location", "name": name, "args": [site]}));
    }
    assert_eq!(after(&mut world, 3)[1], "Netsplit detected between x and y");
    world.services.state.live.health.links.update(&ConnectionTracker::default());
    assert_eq!(after(&mut world, 1), [""; 0]);
}

fn flag(world: &mut World, verb: &str, key: &str) {
    run(world, json!({"prefix": format!("osd {verb}"), "key": key}));
}

#[test]
fn the_end_of_a_mute_is_logged_and_muted_checks_are_not() {
    let mut world = World::new();
    flag(&mut world, "set", "noout");
    world.advance_secs(5);
    run(&mut world, json!({"prefix": "health mute", "code": "OSDMAP_FLAGS"}));
    flag(&mut world, "set", "noin");
    world.advance_secs(5);
    let ended = ["Health alert mute OSDMAP_FLAGS cleared (count increased from 5 to 10)"];
    assert_eq!(logged(&mut world, "Health alert"), ended);
    run(&mut world, json!({"prefix": "health mute", "code": "OSDMAP_FLAGS", "sticky": true}));
    let before = logged(&mut world, "Health check");
    flag(&mut world, "set", "noup");
    world.advance_secs(10);
    assert_eq!(logged(&mut world, "Health check"), before);
    assert_eq!(world.run(&json!({"prefix": "health mute", "code": "OSDMAP_FLAGS", "ttl": "0"})).code, -22);
}

#[test]
fn updates_of_a_check_are_logged_once_per_period() {
    let mut world = World::new();
    set(&mut world, "mon_health_log_update_period", "60");
    for key in ["noout", "noin", "noup"] {
        flag(&mut world, "set", key);
        world.advance_secs(5);
    }
    assert_eq!(logged(&mut world, "Health check update"), [""; 0]);
    world.advance_secs(60);
    let update = ["Health check update: noup,noout,noin flag(s) set (OSDMAP_FLAGS)"];
    assert_eq!(logged(&mut world, "Health check update"), update);
    set(&mut world, "mon_health_to_clog", "false");
    for key in ["noout", "noin", "noup"] {
        flag(&mut world, "unset", key);
    }
    world.advance_secs(60);
    assert_eq!(logged(&mut world, "Health check cleared: OSDMAP_FLAGS"), [""; 0]);
}

/// The summary is that of ceph-mon 20.2.4.
#[test]
fn emergency_ciphers_are_a_warning() {
    let mut world = World::new();
    let mut settings = world.services.state.settings.clone();
    settings.emergency_allowed_ciphers.push(mon_types::crypto_key::CryptoKind::Aes);
    world.services.state.set_settings(settings);
    let lines =
        ["Monitors are configured to use emergency allowed ciphers", "mon.a accepts keys of type aes"];
    assert_eq!(check(&mut world, "AUTH_EMERGENCY_CIPHERS_SET"), lines);
}

#[test]
fn cleared_osd_flags_have_their_own_log_line() {
    let mut world = World::new();
    run(&mut world, json!({"prefix": "osd create"}));
    for (prefix, lines) in [("osd add-noout", 0), ("osd rm-noout", 1)] {
        run(&mut world, json!({"prefix": prefix, "ids": ["0"]}));
        world.advance_secs(5);
        assert_eq!(logged(&mut world, "OSD flags cleared").len(), lines);
    }
}

#[test]
fn time_sync_status_explains_a_skew() {
    let mut world = World::new();
    let skews = &mut world.services.state.live.health.skews;
    (skews.allowed, skews.skews) = (0.05, [(Rank(0), -0.25)].into());
    let status = world.json(json!({"prefix": "time-sync-status"}));
    assert_eq!(status["time_skew_status"]["a"]["details"], "clock skew 0.250000s > max 0.05s");
}

#[test]
fn a_muted_clock_skew_survives_an_election() {
    let mut world = World::new();
    let measure = |world: &mut World, round: u64, skew: f64| {
        let skews = &mut world.services.state.live.health.skews;
        (skews.round, skews.allowed, skews.skews) = (round, 0.05, [(Rank(1), skew)].into());
    };
    let mutes =
        |world: &mut World| world.json(json!({"prefix": "health"}))["mutes"].as_array().unwrap().len();
    measure(&mut world, 2, 0.25);
    assert_eq!(check(&mut world, "MON_CLOCK_SKEW").len(), 2);
    run(&mut world, json!({"prefix": "health mute", "code": "MON_CLOCK_SKEW"}));
    world.lose_quorum();
    measure(&mut world, 0, 0.0);
    world.form_quorum();
    assert_eq!((check(&mut world, "MON_CLOCK_SKEW").len(), mutes(&mut world)), (2, 1));
    measure(&mut world, 2, 0.0);
    assert_eq!((check(&mut world, "MON_CLOCK_SKEW").len(), mutes(&mut world)), (0, 0));
}

#[test]
fn beside_a_ceph_mon_changed_osd_checks_come_with_an_epoch() {
    for (all_moncluster, epochs) in [(true, 1), (false, 2)] {
        let mut world = World::new();
        world.lose_quorum();
        world.view.all_moncluster = all_moncluster;
        world.form_quorum();
        world.advance_secs(10);
        let before = world.services.osdmap().epoch.0;
        flag(&mut world, "set", "noout");
        assert_eq!(check(&mut world, "OSDMAP_FLAGS")[0], "noout flag(s) set");
        world.advance_secs(10);
        assert_eq!(world.services.osdmap().epoch.0 - before, epochs);
    }
}

/// Sends the check `TEST` from the peon at this port. Its summary names the monitors that have it.
fn report(world: &mut World, port: u16, severity: Severity) {
    let mut health_checks = HealthCheckMap::default();
    health_checks.add("TEST", severity, "%names%");
    world.peer_send(&addrs(port), MMonHealthChecks { health_checks, ..Default::default() });
}

/// A manager module raises such a check with the severity `info`.
#[test]
fn a_check_of_severity_ok_does_not_log_a_recovery() {
    let mut world = World::of_release(Release::Reef);
    let before = logged(&mut world, "Cluster is now healthy").len();
    report(&mut world, 3301, Severity::Ok);
    assert_eq!(check(&mut world, "TEST"), ["b"]);
    assert_eq!(logged(&mut world, "Cluster is now healthy").len(), before);
    world.peer_send(&addrs(3301), MMonHealthChecks::default());
    assert_eq!(logged(&mut world, "Cluster is now healthy").len(), before + 1);
}

#[test]
fn the_detail_of_a_disk_warning_follows_the_disk() {
    let mut world = World::new();
    for percent in [29, 6] {
        let disk = DiskUse { bytes_total: 100, bytes_available: percent, bytes_store: 1 };
        world.with(|services, cx| services.set_disk_usage(cx, disk));
        assert_eq!(check(&mut world, "MON_DISK_LOW")[1], format!("mon.a has {percent}% avail"));
    }
}

/// Forms a new quorum of these ranks.
fn elect(world: &mut World, ranks: &[u32]) {
    world.lose_quorum();
    world.view.members = ranks.iter().copied().map(Rank).collect();
    world.form_quorum();
}

#[test]
fn a_muted_check_of_a_peon_survives_a_change_of_its_rank() {
    let mut world = World::new();
    report(&mut world, 3302, Severity::Warning);
    run(&mut world, json!({"prefix": "health mute", "code": "TEST"}));
    run(&mut world, json!({"prefix": "mon rm", "name": "b"}));
    elect(&mut world, &[0, 1]);
    report(&mut world, 3302, Severity::Warning);
    assert_eq!(check(&mut world, "TEST"), ["c"]);
    assert_eq!(logged(&mut world, "Health alert mute"), [""; 0]);
}

#[test]
fn a_muted_check_survives_the_restart_of_a_monitor() {
    let mut world = World::new();
    for port in [3301, 3302] {
        report(&mut world, port, Severity::Warning);
    }
    run(&mut world, json!({"prefix": "health mute", "code": "TEST"}));
    elect(&mut world, &[0, 1]);
    assert_eq!(check(&mut world, "TEST"), ["b,c"]);
    elect(&mut world, &[0, 1, 2]);
    report(&mut world, 3302, Severity::Warning);
    assert_eq!(logged(&mut world, "Health alert mute"), [""; 0]);
    elect(&mut world, &[0, 1]);
    world.advance_secs(10);
    assert_eq!(check(&mut world, "TEST"), ["b"], "the monitor stays away");
}

#[test]
fn mgr_down_stays_an_error_after_a_restart() {
    let mut world = World::new();
    let severity =
        |world: &mut World| world.json(json!({"prefix": "health"}))["checks"]["MGR_DOWN"]["severity"].clone();
    run(&mut world, json!({"prefix": "osd new", "uuid": "00000000-0000-4000-8000-000000000001"}));
    let x = world.open_session(1, "mgr.x", "allow profile mgr");
    let mut beacon = super::manager::available("x", 11);
    beacon.available = false;
    world.client_send(x, 0, beacon);
    for _ in 0..2 {
        world.run(&json!({"prefix": "mgr fail"}));
        (0..13).for_each(|_| world.advance_secs(5));
    }
    assert_eq!(severity(&mut world), "HEALTH_ERR");
    world.services = world.restarted().unwrap();
    world.form_quorum();
    world.advance_secs(5);
    assert_eq!(severity(&mut world), "HEALTH_ERR");
}

#[test]
fn a_monitor_without_a_msgr2_address_is_reported() {
    let (mut world, code) = (World::new(), "MON_MSGR2_NOT_ENABLED");
    assert_eq!(check(&mut world, code), [""; 0]);
    let monmap = &mut Arc::make_mut(&mut world.services.state.maps.monmap).map;
    monmap.mons.get_mut("c").unwrap().addrs = "v1:127.0.0.1:6789/0".parse().unwrap();
    assert_eq!(
        check(&mut world, code),
        ["1 monitors have not enabled msgr2", "mon.c is not bound to a msgr2 port, only v1:127.0.0.1:6789/0"]
    );
    set(&mut world, "mon_warn_on_msgr2_not_enabled", "false");
    assert_eq!(check(&mut world, code), [""; 0]);
}

//! Caps, keys, health and status, compared with the source of Ceph 18.2.7 and 20.2.4.

use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::id::{Rank, Version};
use mon_types::kv::Transaction;
use mon_types::message::{MCommand, MMonHealthChecks, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::failover::{become_peon, forwards};
use super::harness::{World, addrs, command_message, fsid};
use super::health_checks::{check, run, set};
use crate::event::{DiskUse, IdOrigin};

const KEY: &str = "AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==";

fn import(world: &mut World, entity: &str, caps: &str) {
    let keyring = format!("[{entity}]\nkey = {KEY}\ncaps {caps}\n");
    assert_eq!(world.run_with_input(&json!({"prefix": "auth import"}), keyring.as_bytes()).code, 0);
}

fn create_fs(world: &mut World, name: &str) {
    let [metadata, data] = ["meta", "data"].map(|kind| format!("{name}.{kind}"));
    for pool in [&metadata, &data] {
        run(world, json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1}));
    }
    run(world, json!({"prefix": "fs new", "fs_name": name, "metadata": metadata, "data": data}));
}

#[test]
fn a_ceph_mon_leader_gets_the_osd_id_as_the_source() {
    for (all_moncluster, source) in [(false, "osd.3"), (true, "osd.4101")] {
        let mut world = World::new();
        world.lose_quorum();
        (world.view.is_leader, world.view.all_moncluster) = (false, all_moncluster);
        (world.view.leader, world.view.leader_addrs) = (Rank(1), addrs(3301));
        world.form_quorum();
        let session = world.open_session(1, "osd.3", "profile osd");
        world.client_send(session, 1, command_message(&json!({"prefix": "osd set", "key": "noout"})));
        assert_eq!(forwards(&mut world)[0].message.source.to_string(), source);
    }
}

/// ceph-mon stores a service's checks with that service's value, without a new health version.
#[test]
fn a_peon_loads_the_health_checks_of_every_ceph_mon_commit() {
    let mut world = World::new();
    world.view.all_moncluster = false;
    become_peon(&mut world);
    for code in ["OSD_DOWN", "OSD_FULL"] {
        let (mut checks, mut bytes, mut value) = (HealthCheckMap::default(), Vec::new(), Transaction::new());
        checks.add(code, Severity::Warning, "summary");
        checks.encode(&mut bytes);
        value.put("health", "osdmap", bytes);
        world.in_flight = Some(value);
        world.commit();
        assert!(world.json(json!({"prefix": "health"}))["checks"][code].is_object(), "{code}");
    }
}

#[test]
fn constraints_and_networks_allow_what_they_do_in_ceph() {
    let mut world = World::new();
    let twice = "allow command 'config-key exists' with key=a key=b";
    for (id, (caps, key, is_allowed)) in (1..).zip([
        (twice, "a", true),
        (twice, "b", false),
        ("allow * network 127.0.0.1/33", "a", true),
        ("allow * network 127.0.0.2/33", "a", false),
        ("allow * network [127.0.0.1]/8", "a", false),
    ]) {
        let session = world.open_session(id, "client.x", caps);
        let reply = world.run_as(session, &json!({"prefix": "config-key exists", "key": key}));
        assert_eq!(reply.code != -13, is_allowed, "{caps}: {key}");
    }
}

#[test]
fn a_manager_may_read_heap_and_memory_pools_after_release_16() {
    for (release, prefix, is_allowed) in [
        (Release::Pacific, "heap", false),
        (Release::Pacific, "dump_mempools", false),
        (Release::Reef, "heap", true),
        (Release::Tentacle, "dump_mempools", true),
        (Release::Tentacle, "sessions", false),
    ] {
        let mut world = World::of_release(release);
        let session = world.open_session(1, "mgr.x", "profile mgr");
        let cmd = vec![json!({"prefix": prefix}).to_string()];
        world.client_send(session, 1, MCommand { fsid: fsid(), cmd, ..Default::default() });
        let is_denied = world
            .take_replies(session)
            .iter()
            .any(|reply| matches!(&reply.message, Message::CommandReply(reply) if reply.code == -13));
        assert_eq!(is_denied, !is_allowed, "{release:?} {prefix}");
    }
}

#[test]
fn from_release_20_on_a_map_needs_only_the_caps_of_its_service() {
    for (release, count) in [(Release::Reef, 0), (Release::Tentacle, 2)] {
        let mut world = World::of_release(release);
        let session = world.open_session(1, "client.x", "allow service osd r, allow service mds r");
        let item = SubscribeItem { start: Version(0), flags: 0 };
        let what = ["osdmap", "fsmap", "mgrmap"].map(|name| (name.to_owned(), item)).into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        assert_eq!(world.take_replies(session).len(), count);
    }
}

#[test]
fn status_omits_file_systems_that_the_caps_hide() {
    let mut world = World::new();
    create_fs(&mut world, "a");
    create_fs(&mut world, "b");
    run(&mut world, json!({"prefix": "fs set", "fs_name": "b", "var": "max_mds", "val": "3"}));
    for (id, name, max) in [(1, "a", 1), (2, "b", 3)] {
        let session = world.open_session(id, "client.x", &format!("allow r fsname={name}"));
        let reply = world.run_as(session, &json!({"prefix": "status", "format": "json"}));
        assert_eq!(serde_json::from_slice::<Value>(&reply.output).unwrap()["fsmap"]["max"], max);
    }
}

#[test]
fn fs_authorize_accepts_the_flags_of_the_release() {
    for (release, fs, access, osd) in [
        (Release::Pacific, "a", "*", None),
        (Release::Reef, "a", "*", Some("allow r tag cephfs data=a")),
        (Release::Tentacle, "a", "*", Some("allow rw tag cephfs data=a")),
        (Release::Reef, "a", "all", None),
        (Release::Tentacle, "a", "rwf", None),
        (Release::Reef, "all", "rwps", Some("allow rw tag cephfs data=all")),
    ] {
        let mut world = World::of_release(release);
        create_fs(&mut world, "a");
        let reply = world.run(&json!({
            "prefix": "fs authorize", "filesystem": fs, "entity": "client.x", "caps": ["/", access], "format": "json",
        }));
        let shown: Value = serde_json::from_slice(&reply.output).unwrap_or_default();
        assert_eq!(shown[0]["caps"]["osd"].as_str(), osd, "{release:?} {access}");
    }
}

#[test]
fn osd_new_does_not_replace_the_caps_of_an_entity() {
    let mut world = World::new();
    import(&mut world, "osd.0", "mon = \"allow r\"");
    let secrets = json!({"cephx_secret": KEY}).to_string();
    let new = json!({"prefix": "osd new", "uuid": fsid().to_string()});
    assert_eq!(world.run_with_input(&new, secrets.as_bytes()).code, -22);
}

#[test]
fn auth_ls_omits_pending_keys() {
    let mut world = World::new();
    run(&mut world, json!({"prefix": "auth get-or-create-pending", "entity": "client.admin"}));
    for format in ["plain", "json"] {
        assert!(!world.text(&json!({"prefix": "auth ls", "format": format})).contains("pending"));
        assert!(
            world.text(&json!({"prefix": "auth export", "entity": "", "format": format})).contains("pending")
        );
    }
}

#[test]
fn caps_of_other_daemons_are_reported_only_if_they_are_validated() {
    let mut world = World::new();
    import(&mut world, "client.a", "osd = \"nonsense\"");
    import(&mut world, "client.b", "mon = \"nonsense\"");
    assert_eq!(check(&mut world, "AUTH_BAD_CAPS").len(), 3);
    set(&mut world, "mon_auth_validate_all_caps", "false");
    let lines = check(&mut world, "AUTH_BAD_CAPS");
    assert!(
        lines.len() == 2 && lines[0].starts_with("1 auth") && lines[1].starts_with("client.b"),
        "{lines:?}"
    );
}

#[test]
fn health_names_every_mute() {
    let mut world = World::new();
    run(&mut world, json!({"prefix": "health mute", "code": "A", "sticky": true}));
    for (code, ttl) in [("B", "200d"), ("C", "800d")] {
        run(&mut world, json!({"prefix": "health mute", "code": code, "sticky": true, "ttl": ttl}));
    }
    assert!(world.text(&json!({"prefix": "health"})).ends_with("(muted: A B(6M) C(2y))\n"));
}

#[test]
fn the_insecure_reclaim_check_follows_the_clients_and_the_option() {
    let (mut world, code) = (World::new(), "AUTH_INSECURE_GLOBAL_ID_RECLAIM");
    set(&mut world, "auth_allow_insecure_global_id_reclaim", "true");
    world.id_origin = IdOrigin::ReclaimedInsecurely;
    for id in 1..=2 {
        world.open_session(id, &format!("client.{id}"), "allow r");
        assert_eq!(check(&mut world, code).len() as u64, 1 + id);
    }
    set(&mut world, "auth_allow_insecure_global_id_reclaim", "false");
    assert_eq!(check(&mut world, code), [""; 0]);
}

#[test]
fn a_critical_disk_is_reported_without_the_warning_threshold() {
    let mut world = World::new();
    set(&mut world, "mon_data_avail_warn", "0");
    let disk = DiskUse { bytes_total: 100 << 30, bytes_available: 4 << 30, bytes_store: 1 };
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    assert_eq!(check(&mut world, "MON_DISK_CRIT").len(), 2);
}

#[test]
fn monitors_in_a_summary_are_sorted_by_name() {
    let mut world = World::new();
    run(&mut world, json!({"prefix": "mon set-rank", "name": "c", "rank": 1}));
    let mut health_checks = HealthCheckMap::default();
    health_checks.add("MON_DISK_LOW", Severity::Warning, "%names%");
    for port in [3301, 3302] {
        world.peer_send(
            &addrs(port),
            MMonHealthChecks { health_checks: health_checks.clone(), ..Default::default() },
        );
    }
    assert_eq!(check(&mut world, "MON_DISK_LOW"), ["b,c"]);
}

#[test]
fn config_key_dump_prints_only_ascii() {
    let mut world = World::new();
    for (key, val) in [("x/0", "ä"), ("x/1", "a\rb"), ("x/2", "a\tb\n")] {
        run(&mut world, json!({"prefix": "config-key set", "key": key, "val": val}));
    }
    let blob = |length: usize| format!("<<< binary blob of length {length} >>>");
    let dump = world.json(json!({"prefix": "config-key dump", "key": "x/"}));
    assert_eq!(dump, json!({"x/0": blob(2), "x/1": blob(3), "x/2": "a\tb\n"}));
}

#[test]
fn config_get_trims_the_entity_at_release_20() {
    let get = json!({"prefix": "config get", "who": " osd.1 ", "key": "osd_max_backfills"});
    assert_eq!(World::new().run(&get).code, 0);
    assert_eq!(World::of_release(Release::Reef).run(&get).code, -22);
}

#[test]
fn log_takes_a_level() {
    let mut world = World::new();
    let log = |level: &str| json!({"prefix": "log", "logtext": [level], "level": level});
    for (level, tag) in [("warn", "WRN"), ("WARNING", "WRN"), ("err", "ERR")] {
        run(&mut world, log(level));
        assert!(world.text(&json!({"prefix": "log last"})).contains(&format!("[{tag}] {level}")));
    }
    assert_eq!(world.run(&log("fatal")).code, -22);
}

#[test]
fn a_new_cluster_gets_an_admin_key_if_its_keyring_has_none() {
    let mut world = World::before_the_first_value();
    world.lose_quorum();
    (world.in_flight, world.commits) = (None, true);
    let mut empty = Transaction::new();
    empty.erase("mkfs", "keyring");
    world.store.apply(&[empty], true).unwrap();
    world.form_quorum();
    let admin = world.json(json!({"prefix": "auth get", "entity": "client.admin"}));
    assert_eq!(
        admin[0]["caps"],
        json!({"mds": "allow *", "mgr": "allow *", "mon": "allow *", "osd": "allow *"})
    );
}

#[test]
fn status_shows_stretch_mode() {
    let status = json!({"prefix": "status"});
    assert!(super::stretch::stretched().text(&status).contains("\n    stretch_mode: ENABLED\n    health:"));
    assert!(!World::new().text(&status).contains("stretch_mode"));
}

#[test]
fn fs_authorize_warns_of_a_misspelt_root_squash() {
    let mut world = World::new();
    let caps = ["/", "rw", "rootsquash"];
    let command = json!({"prefix": "fs authorize", "filesystem": "*", "entity": "client.x", "caps": caps});
    for _ in 0..2 {
        let reply = world.run(&command);
        assert_eq!(reply.code, 0);
        assert!(reply.message.contains("warning: ignored 'rootsquash'"), "{}", reply.message);
    }
}

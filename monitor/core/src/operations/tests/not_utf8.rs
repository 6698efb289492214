//! Names that are not UTF-8. ceph-mon accepts and stores any bytes.

use mon_osdmap::OsdMap;
use mon_osdmap::crush::CrushMap;
use mon_types::encode::{Decode, Encode};
use mon_types::fsmap::{FsMap, RemoteFs};
use mon_types::kv::KvRead;
use mon_types::log::LogEntry;
use mon_types::message::{MLog, MPoolOp, Message};
use serde_json::json;

use super::harness::{World, fsid};
use super::log_and_health::entry;
use super::stretch::run_all;
use crate::effect::CommandReply;
use crate::service::{fs, osd};

const LATIN1: &[u8] = b"caf\xe9";
const ESCAPED: &str = "caf\u{10ffe9}";

/// Commits a CRUSH map without the checks of `osd setcrushmap`, as ceph-mon does.
pub(super) fn store_crush(world: &mut World, crush: &CrushMap) {
    let bytes = crush.to_bytes(world.services.osdmap().encode_features());
    world.with(|services, cx| {
        let round = &mut services.state.round(cx);
        round.next_osdmap().next.crush = bytes.into();
        osd::request_epoch(round);
    });
    commit_round(world);
}

fn commit_round(world: &mut World) {
    run_all(world, &[json!({"prefix": "log", "logtext": ["commit"]})]);
}

/// Creates a cluster with such names in the places where ceph-mon may have stored them.
fn with_names() -> World {
    let mut world = World::new();
    let mut crush = CrushMap::clone(&world.services.osdmap().crush);
    crush.create_class(ESCAPED);
    store_crush(&mut world, &crush);
    let caps = ["mon", "allow r", "osd", &format!("allow r pool=\"{ESCAPED}\"")];
    run_all(
        &mut world,
        &[
            json!({"prefix": "config-key set", "key": ESCAPED, "val": ESCAPED}),
            json!({"prefix": "auth get-or-create", "entity": format!("client.{ESCAPED}"), "caps": caps}),
            json!({"prefix": "osd erasure-code-profile set", "name": "p", "profile": ["note=x"]}),
            json!({"prefix": "osd pool create", "pool": "meta", "pg_num": 1}),
            json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1}),
            json!({"prefix": "fs new", "fs_name": "fs", "metadata": "meta", "data": "data"}),
            json!({"prefix": "fs mirror enable", "fs_name": "fs"}),
        ],
    );
    world.with(|services, cx| {
        let round = &mut services.state.round(cx);
        let mut profile = round.next_osdmap().erasure_code_profile("p").unwrap().clone();
        profile.insert("note".into(), ESCAPED.into());
        round.next_osdmap().next.new_erasure_code_profiles.insert("p".into(), profile);
        osd::request_epoch(round);
        let peer =
            RemoteFs { client_name: "client.a".into(), cluster_name: "b".into(), fs_name: ESCAPED.into() };
        fs::edit(round).filesystems.values_mut().next().unwrap().mirror.peers.insert("u".into(), peer);
    });
    commit_round(&mut world);
    world
}

pub(super) fn set_crush_map(world: &mut World, crush: &CrushMap) -> CommandReply {
    let bytes = crush.to_bytes(world.services.osdmap().encode_features());
    world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &bytes)
}

#[track_caller]
fn assert_not_utf8(reply: &CommandReply) {
    assert!(reply.code == -22 && reply.message.contains("is not valid UTF-8"), "{reply:?}");
}

fn count_latin1(bytes: &[u8]) -> usize {
    bytes.windows(LATIN1.len()).filter(|word| *word == LATIN1).count()
}

#[test]
fn a_store_with_such_names_opens_and_encodes_to_the_same_bytes() {
    let world = with_names();
    let last = |prefix| world.store.read_version(prefix, "last_committed").unwrap();
    let read = |prefix, key: &str| world.store.read(prefix, key).unwrap().unwrap();
    assert_eq!(read("mon_config_key", ESCAPED), LATIN1);
    let deltas = world.store.scan("kv", "", usize::MAX).unwrap();
    assert!(deltas.iter().any(|(_, delta)| count_latin1(delta) == 2));
    let osdmap = read("osdmap", &format!("full_{}", last("osdmap")));
    assert_eq!(count_latin1(&osdmap), 2);
    assert_eq!(OsdMap::from_bytes(&osdmap).unwrap().to_bytes(), osdmap);
    let fsmap = read("mdsmap", &last("mdsmap").to_string());
    assert_eq!(count_latin1(&fsmap), 1);
    assert_eq!(FsMap::from_bytes(&fsmap).unwrap().to_bytes(), fsmap);

    let restarted = world.restarted().unwrap();
    assert_eq!(restarted.osdmap().to_bytes(), osdmap);
    let entities = restarted.state.maps.auth.keys.secrets.to_bytes();
    assert_eq!(count_latin1(&entities), 2);
    assert_eq!(entities, world.keys().secrets.to_bytes());
}

#[test]
fn an_exported_entity_is_imported_unchanged() {
    let mut world = with_names();
    let export = json!({"prefix": "auth get", "entity": format!("client.{ESCAPED}")});
    let keyring = world.text(&export);
    assert_eq!(keyring.matches(ESCAPED).count(), 2, "{keyring}");
    for input in [keyring.as_bytes(), &mon_types::text::to_bytes(&keyring)] {
        run_all(&mut world, &[json!({"prefix": "auth rm", "entity": format!("client.{ESCAPED}")})]);
        assert_eq!(world.run_with_input(&json!({"prefix": "auth import"}), input).code, 0);
        assert_eq!(world.text(&export), keyring);
    }
}

#[test]
fn config_keys_are_listed_in_byte_order_and_removed_by_the_listed_name() {
    let mut world = World::new();
    let keys = ["k\u{10ff80}", "ké", "k\u{10ffe9}", "k😀"];
    run_all(&mut world, &keys.map(|key| json!({"prefix": "config-key set", "key": key, "val": "v"})));
    // The bytes of the second key.
    run_all(&mut world, &[json!({"prefix": "config-key set", "key": "k\u{10ffc3}\u{10ffa9}", "val": "v"})]);
    for (at, key) in keys.into_iter().enumerate() {
        let listed = world.json(json!({"prefix": "config-key page", "key": "k"}));
        assert_eq!(listed["keys"], json!(&keys[at..]));
        run_all(&mut world, &[json!({"prefix": "config-key rm", "key": key})]);
    }
}

/// ceph-mon accepts them, and the manager crashes on the map.
#[test]
fn new_pool_and_snapshot_names_must_be_utf8() {
    let mut world = World::new();
    run_all(&mut world, &[json!({"prefix": "osd pool create", "pool": "café", "pg_num": 1})]);
    let before = world.services.osdmap().epoch;
    let session = world.open_session(1, "client.admin", "allow *");
    // Create a pool, and a snapshot.
    for (tid, op) in [(1, 0x01), (2, 0x11)] {
        let request =
            MPoolOp { fsid: fsid(), op, pool: 1, name: ESCAPED.into(), crush_rule: -1, ..Default::default() };
        world.client_send(session, tid, request);
        let codes = world.take_replies(session).into_iter().filter_map(|reply| match reply.message {
            Message::PoolOpReply(reply) => Some(reply.code),
            _ => None,
        });
        assert_eq!(codes.collect::<Vec<_>>(), [-22], "operation {op}");
    }
    for command in [
        json!({"prefix": "osd pool create", "pool": ESCAPED}),
        json!({"prefix": "osd pool rename", "srcpool": "café", "destpool": ESCAPED}),
        json!({"prefix": "osd pool mksnap", "pool": "café", "snap": ESCAPED}),
    ] {
        assert!(world.run(&command).message.contains("is not valid UTF-8"), "{command}");
    }
    assert_eq!(world.services.osdmap().epoch, before);
}

#[test]
fn other_new_strings_in_maps_must_be_utf8() {
    let mut world = with_names();
    run_all(&mut world, &[json!({"prefix": "osd create"})]);
    let before = world.services.osdmap().epoch;
    let new = "new\u{10ffe9}";
    for command in [
        json!({"prefix": "osd erasure-code-profile set", "name": new}),
        json!({"prefix": "osd erasure-code-profile set", "name": "q", "profile": [format!("note={new}")]}),
        json!({"prefix": "osd erasure-code-profile set", "name": "q", "profile": [format!("{new}=x")]}),
        json!({"prefix": "osd crush class create", "class": new}),
        json!({"prefix": "osd crush class rename", "srcname": ESCAPED, "dstname": new}),
        json!({"prefix": "osd crush set-device-class", "class": new, "ids": ["0"]}),
        json!({"prefix": "osd crush rule create-replicated", "name": new, "root": "default", "type": "host"}),
        json!({"prefix": "osd crush rule create-erasure", "name": new}),
        json!({"prefix": "osd pool application enable", "pool": "data", "app": new, "yes_i_really_mean_it": true}),
        json!({"prefix": "osd pool application set", "pool": "data", "app": "cephfs", "key": new, "value": "v"}),
        json!({"prefix": "osd pool application set", "pool": "data", "app": "cephfs", "key": "k", "value": new}),
        json!({"prefix": "fs new", "fs_name": new, "metadata": "meta", "data": "data"}),
        json!({"prefix": "fs rename", "fs_name": "fs", "new_fs_name": new}),
        json!({"prefix": "fs set", "fs_name": "fs", "var": "balancer", "val": new}),
        json!({"prefix": "fs compat", "fs_name": "fs", "subop": "add_compat", "feature": 40, "feature_str": new}),
        json!({"prefix": "fs mirror peer_add", "fs_name": "fs", "uuid": new,
            "remote_cluster_spec": "client.a@b", "remote_fs_name": "fs"}),
        json!({"prefix": "mgr module enable", "module": new, "force": true}),
        json!({"prefix": "mon add", "name": new, "addr": "127.0.0.1:3303"}),
    ] {
        assert_not_utf8(&world.run(&command));
    }
    let osd_new = json!({"prefix": "osd new", "uuid": "00000005-0000-4000-8000-000000000001"});
    let input = json!({"crush_device_class": new}).to_string();
    assert_not_utf8(&world.run_with_input(&osd_new, input.as_bytes()));
    for place in 0..4 {
        let mut crush = CrushMap::clone(&world.services.osdmap().crush);
        let all = [&mut crush.types, &mut crush.names, &mut crush.rule_names, &mut crush.class_names];
        *all[place].values_mut().next().unwrap() = new.into();
        assert_not_utf8(&set_crush_map(&mut world, &crush));
    }
    assert_eq!(world.services.osdmap().epoch, before);
}

#[test]
fn stored_strings_can_be_used_renamed_and_removed() {
    let mut world = with_names();
    let crush = world.run(&json!({"prefix": "osd getcrushmap"})).output;
    assert_eq!(count_latin1(&crush), 1);
    assert_eq!(world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &crush).code, 0);
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd create"}),
            // This adds a shadow whose name contains the class.
            json!({"prefix": "osd crush set-device-class", "class": ESCAPED, "ids": ["0"]}),
            json!({"prefix": "osd crush class rename", "srcname": ESCAPED, "dstname": "ssd"}),
            json!({"prefix": "osd erasure-code-profile set", "name": "p", "force": true,
                "yes_i_really_mean_it": true, "profile": [format!("note={ESCAPED}"), "k=3"]}),
            json!({"prefix": "osd erasure-code-profile rm", "name": "p"}),
            json!({"prefix": "fs mirror peer_remove", "fs_name": "fs", "uuid": "u"}),
        ],
    );
    assert_eq!(count_latin1(&world.services.osdmap().to_bytes()), 0);
}

#[test]
fn a_daemons_log_message_becomes_utf8() {
    let mut world = World::new();
    let session = world.open_session(1, "client.x", "allow *");
    let entries = vec![LogEntry { message: ESCAPED.into(), ..entry(1, "cephadm") }];
    world.client_send(session, 1, MLog { fsid: fsid(), entries, ..MLog::default() });
    let text = world.text(&json!({"prefix": "log last", "channel": "cephadm"}));
    assert!(text.ends_with("caf\u{fffd}\n"), "{text}");
}

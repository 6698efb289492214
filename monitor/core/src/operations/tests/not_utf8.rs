//! Names that are not UTF-8. ceph-mon accepts and stores any bytes.

use mon_osdmap::OsdMap;
use mon_osdmap::crush::CrushMap;
use mon_types::encode::{Decode, Encode};
use mon_types::fsmap::FsMap;
use mon_types::kv::KvRead;
use mon_types::log::LogEntry;
use mon_types::message::{MLog, MPoolOp, Message};
use serde_json::json;

use super::harness::{World, fsid};
use super::log_and_health::entry;
use super::stretch::run_all;

const LATIN1: &[u8] = b"caf\xe9";
const ESCAPED: &str = "caf\u{10ffe9}";

fn with_names() -> World {
    let mut world = World::new();
    let map = world.services.osdmap();
    let mut crush = CrushMap::clone(&map.crush);
    crush.create_class(ESCAPED);
    let crush = crush.to_bytes(map.encode_features());
    assert_eq!(world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &crush).code, 0);
    let caps = ["mon", "allow r", "osd", &format!("allow r pool=\"{ESCAPED}\"")];
    run_all(
        &mut world,
        &[
            json!({"prefix": "config-key set", "key": ESCAPED, "val": ESCAPED}),
            json!({"prefix": "auth get-or-create", "entity": format!("client.{ESCAPED}"), "caps": caps}),
            json!({"prefix": "osd erasure-code-profile set", "name": "p", "profile": [format!("note={ESCAPED}")]}),
            json!({"prefix": "osd pool create", "pool": "meta", "pg_num": 1}),
            json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1}),
            json!({"prefix": "fs new", "fs_name": "fs", "metadata": "meta", "data": "data"}),
            json!({"prefix": "fs mirror enable", "fs_name": "fs"}),
            json!({"prefix": "fs mirror peer_add", "fs_name": "fs", "uuid": "u",
                "remote_cluster_spec": "client.a@b", "remote_fs_name": ESCAPED}),
        ],
    );
    world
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
        assert!(world.run(&command).message.ends_with("name is not valid UTF-8"), "{command}");
    }
    assert_eq!(world.services.osdmap().epoch, before);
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

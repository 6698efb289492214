//! Stored values with which ceph-mon keeps running, and which therefore must not stop moncluster.

use std::collections::BTreeMap;

use mon_store::KvStore;
use mon_types::auth::EntityAuth;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Version};
use mon_types::key_server::{AuthChange, AuthFull, AuthIncremental, KeyServerChange};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{MMonGetOSDMap, MMonGetPurgedSnaps, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::json;

use super::harness::World;
use crate::effect::{Effect, Effects, Level};

fn write(world: &World, edit: impl FnOnce(&mut Transaction)) {
    let mut value = Transaction::new();
    edit(&mut value);
    world.store.apply(&[value], true).unwrap();
}

fn count_warnings<'a>(effects: impl IntoIterator<Item = &'a Effect>, words: &str) -> usize {
    let has_words =
        |effect: &&Effect| matches!(effect, Effect::Log(Level::Warn, text) if text.contains(words));
    effects.into_iter().filter(has_words).count()
}

/// Restarts the monitor, and returns the number of its warnings with `words`.
fn restart(world: &mut World, words: &str) -> usize {
    let mut out = Effects::default();
    world.services = world.restarted_with(&mut out).unwrap();
    world.form_quorum();
    count_warnings(&out.drain().collect::<Vec<_>>(), words)
}

/// Gives `client.marker` in an encoded value the type 0.
fn without_name(bytes: &[u8]) -> Vec<u8> {
    let (mut bytes, name) = (bytes.to_vec(), (8_u32, "marker").to_bytes());
    let at = bytes.windows(name.len()).position(|part| *part == *name).unwrap();
    bytes[at] = 0;
    bytes
}

/// ceph-mon 18 stores such a key for `ceph fs authorize '*' '' / rw`.
#[test]
fn a_key_without_an_entity_name_is_dropped() {
    for is_full in [false, true] {
        let mut world = World::new();
        let (before, last) = (world.keys().clone(), world.services.versions()["auth"]);
        let add =
            KeyServerChange::Add { name: "client.marker".parse().unwrap(), auth: EntityAuth::default() };
        let mut full = AuthFull { max_global_id: 1 << 20, keys: before.clone() };
        full.keys.apply(&add);
        write(&world, |value| {
            if is_full {
                value.put("auth", format!("full_{last}"), without_name(&full.to_bytes()));
                value.put_u64("auth", "full_latest", last.0);
            } else {
                let changes = AuthIncremental(vec![AuthChange::Keys(add)]);
                value.put_version("auth", last.next(), without_name(&changes.to_bytes()));
                value.put_u64("auth", "last_committed", last.next().0);
            }
        });
        assert_eq!(restart(&mut world, "without an entity name"), 1);
        assert_eq!(world.keys().secrets, before.secrets);
    }
}

#[test]
fn health_that_is_empty_or_does_not_decode_is_replaced() {
    for key in ["quorum", "leader", "mutes", "mgrstat"] {
        for (stored, warnings) in [(vec![], 0), (vec![1], 1)] {
            let mut world = World::new();
            write(&world, |value| value.put("health", key, stored));
            assert_eq!(restart(&mut world, "ignoring health/"), warnings, "{key}");
            assert_eq!(world.run(&json!({"prefix": "health"})).code, 0);
        }
    }
}

#[test]
fn corrupt_osd_metadata_fails_only_its_command() {
    // This release reads the metadata for a health check.
    let mut world = World::of_release(Release::Reef);
    write(&world, |value| value.put("osd_metadata", "0", vec![9]));
    assert_eq!(world.run(&json!({"prefix": "osd create"})).code, 0);
    for prefix in ["osd metadata", "node ls", "report"] {
        assert_eq!(world.run(&json!({"prefix": prefix})).code, 0, "{prefix}");
    }
    assert_eq!(world.run(&json!({"prefix": "osd metadata", "id": 0})).code, -5);
}

#[test]
fn corrupt_manager_metadata_fails_only_its_command() {
    let (mut world, ..) = super::manager::two_managers();
    write(&world, |value| value.put("mgr_metadata", "y", vec![9]));
    assert_eq!(world.run(&json!({"prefix": "mgr versions"})).code, 0);
    assert_eq!(world.run(&json!({"prefix": "mgr metadata", "who": "y"})).code, -5);
}

#[test]
fn purged_snaps_that_do_not_decode_are_sent_empty() {
    let mut world = World::new();
    write(&world, |value| value.put("osd_snap", "purged_epoch_00000001", vec![9]));
    let osd = world.open_session(1, "osd.1", "allow profile osd");
    world.client_send(
        osd,
        1,
        MMonGetPurgedSnaps { start: MapEpoch(1), last: MapEpoch(9), ..Default::default() },
    );
    assert_eq!(count_warnings(&world.effects, "purged snapshots of epoch 1"), 1);
    assert!(matches!(world.take_replies(osd)[0].message, Message::GetPurgedSnapsReply(_)));
}

/// Returns a cluster with five OSD map epochs that lacks `keys`, as after `ceph-monstore-tool rebuild`.
fn rebuilt_without(keys: &[&str]) -> World {
    let mut world = World::new();
    while world.services.osdmap().epoch < MapEpoch(5) {
        world.create_epoch();
    }
    write(&world, |value| keys.iter().for_each(|key| value.erase("osdmap", *key)));
    restart(&mut world, "");
    world
}

#[test]
fn an_epoch_without_an_incremental_is_sent_in_full() {
    let mut world = rebuilt_without(&["3"]);
    let osd = world.open_session(1, "osd.0", "allow *");
    let what = BTreeMap::from([("osdmap".to_owned(), SubscribeItem { start: Version(2), flags: 1 })]);
    let requests: [Message; 2] = [
        MMonSubscribe { what, hostname: "h".into() }.into(),
        MMonGetOSDMap { inc_first: 2, inc_last: 5, ..MMonGetOSDMap::default() }.into(),
    ];
    for request in requests {
        world.client_send(osd, 0, request);
        let sent = world.take_replies(osd).into_iter().find_map(|envelope| match envelope.message {
            Message::OsdMap(sent) => Some(sent),
            _ => None,
        });
        let sent = sent.unwrap();
        assert_eq!(sent.maps, [(3, world.store.read("osdmap", "full_3").unwrap().unwrap())].into());
        assert_eq!(sent.incremental_maps.into_keys().collect::<Vec<_>>(), [2, 4, 5]);
    }
}

#[test]
fn an_epoch_before_the_oldest_rebuilt_map_does_not_exist() {
    let mut world = rebuilt_without(&["1", "full_1", "2", "full_2"]);
    let codes = [1, 2, 3].map(|epoch| world.run(&json!({"prefix": "osd dump", "epoch": epoch})).code);
    assert_eq!(codes, [-2, -2, 0]);
}

#[test]
fn a_corrupt_map_still_stops_the_monitor() {
    for (prefix, start) in [("osdmap", "full_"), ("monmap", ""), ("mdsmap", ""), ("mgr", "")] {
        let world = World::new();
        let last = world.store.read_version(prefix, "last_committed").unwrap();
        write(&world, |value| value.put(prefix, format!("{start}{last}"), vec![9]));
        assert!(world.restarted().is_err(), "{prefix}");
    }
}

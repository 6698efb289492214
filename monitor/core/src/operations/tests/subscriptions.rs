//! Updates that subscribers receive.

use std::collections::BTreeMap;

use mon_types::id::Version;
use mon_types::message::{MAuth, MKVData, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::json;

use super::harness::{World, addrs};
use super::osd_ids::{boot, with_osds};
use crate::event::SessionId;

fn subscribe(names: &[(&str, u64, u8)]) -> MMonSubscribe {
    let item = |start, flags| SubscribeItem { start: Version(start), flags };
    let what = names.iter().map(|(name, start, flags)| ((*name).to_owned(), item(*start, *flags)));
    MMonSubscribe { what: what.collect(), hostname: "h".into() }
}

fn names(world: &mut World, session: SessionId) -> Vec<&'static str> {
    world.take_replies(session).iter().map(|envelope| envelope.message.name()).collect()
}

#[test]
fn a_client_gets_what_the_cli_needs_to_start() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    world.client_send(session, 0, mon_types::message::MMonGetMap::default());
    world.client_send(
        session,
        0,
        subscribe(&[("config", 0, 0), ("monmap", 0, 0), ("mgrmap", 0, 0), ("osdmap", 0, 0)]),
    );
    assert_eq!(names(&mut world, session), ["MonMap", "Config", "MgrMap", "MonMap", "OsdMap"]);
    world.run(&json!({"prefix": "mon add", "name": "d", "addr": "127.0.0.1:3303"}));
    assert_eq!(names(&mut world, session), ["MonMap"]);
    let once = world.open_session(2, "client.admin", "allow *");
    world.client_send(once, 0, subscribe(&[("monmap", 0, SubscribeItem::ONETIME)]));
    assert_eq!(names(&mut world, once), ["MonMap"]);
    world.run(&json!({"prefix": "mon rm", "name": "d"}));
    assert_eq!(names(&mut world, once), [""; 0]);
}

fn data(world: &mut World, session: SessionId) -> Vec<MKVData> {
    let replies = world.take_replies(session);
    replies
        .into_iter()
        .map(|envelope| match envelope.message {
            Message::KvData(data) => data,
            other => panic!("unexpected {other:?}"),
        })
        .collect()
}

#[test]
fn key_subscribers_get_everything_first_and_changes_then() {
    let mut world = World::new();
    world.run(&json!({"prefix": "config-key set", "key": "a/1", "val": "x"}));
    world.run(&json!({"prefix": "config-key set", "key": "b/1", "val": "x"}));
    let session = world.open_session(1, "mgr.x", "allow *");
    world.client_send(session, 0, subscribe(&[("kv:a/", 0, 0)]));
    let [full] = data(&mut world, session).try_into().unwrap();
    assert!(!full.incremental);
    assert_eq!(full.data, BTreeMap::from([("a/1".to_owned(), Some("x".into()))]));
    world.run(&json!({"prefix": "config-key set", "key": "b/2", "val": "y"}));
    assert_eq!(data(&mut world, session), []);
    world.run(&json!({"prefix": "config-key rm", "key": "a/1"}));
    let [change] = data(&mut world, session).try_into().unwrap();
    assert!(change.incremental);
    assert_eq!(change.data, BTreeMap::from([("a/1".to_owned(), None)]));
}

#[test]
fn keys_are_sent_only_to_subscribers_with_caps() {
    let mut world = World::new();
    world.run(&json!({"prefix": "config-key set", "key": "mgr/secret", "val": "x"}));
    let reader = world.open_session(1, "client.reader", "allow r");
    world.client_send(reader, 0, subscribe(&[("kv:mgr/", 0, 0), ("log-info", 0, 0)]));
    assert!(!names(&mut world, reader).contains(&"KvData"));
    let writer = world.open_session(2, "client.kv", "allow service config-key r");
    world.client_send(writer, 0, subscribe(&[("kv:mgr/", 0, 0)]));
    assert_eq!(data(&mut world, writer).len(), 1);
}

#[test]
fn a_subscription_to_keys_needs_the_caps_that_the_release_checks() {
    let releases = [Release::Pacific, Release::Reef, Release::Squid, Release::Tentacle];
    for (caps, expected) in [
        ("profile mgr", [true; 4]),
        ("allow r", [false; 4]),
        ("allow command \"config-key get\"", [false; 4]),
        ("allow r, allow command \"config-key get\"", [true, true, false, false]),
        ("allow service config-key r", [false, false, false, true]),
    ] {
        let is_served = releases.map(|release| {
            let mut world = World::of_release(release);
            world.run(&json!({"prefix": "config-key set", "key": "mgr/secret", "val": "x"}));
            let session = world.open_session(1, "mgr.x", caps);
            world.client_send(session, 0, subscribe(&[("kv:mgr/", 0, 0)]));
            names(&mut world, session).contains(&"KvData")
        });
        assert_eq!(is_served, expected, "{caps}");
    }
}

/// Found by the simulator: caps for one key let a client subscribe to every key with that prefix.
#[test]
fn caps_for_one_key_do_not_expose_keys_with_that_prefix() {
    let mut world = World::of_release(Release::Reef);
    world.run(&json!({"prefix": "config-key set", "key": "r", "val": "x"}));
    world.run(&json!({"prefix": "config-key set", "key": "r/secret", "val": "x"}));
    let session = world.open_session(1, "client.one", "allow r, allow command \"config-key get\" with key=r");
    world.client_send(session, 0, subscribe(&[("kv:r", 0, 0)]));
    world.run(&json!({"prefix": "config-key set", "key": "r/secret", "val": "y"}));
    let shown = data(&mut world, session);
    assert_eq!(shown.len(), 1, "{shown:?}");
    assert_eq!(shown[0].data, BTreeMap::from([("r".to_owned(), Some("x".into()))]));
}

/// Found by the simulator: subscribers were served from a partially synced store.
#[test]
fn store_content_is_not_sent_without_a_quorum() {
    let mut world = World::new();
    world.run(&json!({"prefix": "config-key set", "key": "a", "val": "x"}));
    world.lose_quorum();
    let session = world.open_session(1, "client.admin", "allow *");
    world.client_send(session, 0, subscribe(&[("kv:", 0, 0), ("log-info", 0, 0), ("monmap", 0, 0)]));
    assert_eq!(names(&mut world, session), ["MonMap"]);
    world.form_quorum();
    assert!(names(&mut world, session).contains(&"KvData"));
}

/// An OSD sent its first command without an fsid, and exited when a ceph-mon leader rejected it (thrash).
#[test]
fn a_daemon_gets_a_monmap_before_its_rotating_keys() {
    let mut world = World::new();
    let session = world.open_session(1, "osd.0", "allow profile osd");
    for message in [Message::from(subscribe(&[("monmap", 0, 0)])), MAuth::default().into()] {
        world.with(|services, cx| services.client_message(cx, session, message.with_tid(0), None).unwrap());
    }
    assert_eq!(names(&mut world, session), ["MonMap", "AuthReply"]);
    world.settle();
    world.client_send(session, 0, MAuth::default());
    assert_eq!(
        names(&mut world, session),
        ["MonMap", "AuthReply"],
        "the confirmed monmap, and no further one"
    );
}

#[test]
fn the_log_is_followed() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    world.client_send(session, 0, subscribe(&[("log-info", 0, 0)]));
    world.take_replies(session);
    world.run(&json!({"prefix": "log", "logtext": ["hello"]}));
    let log = match world.take_replies(session).pop().map(|envelope| envelope.message) {
        Some(Message::Log(log)) => log,
        other => panic!("unexpected {other:?}"),
    };
    assert!(log.entries.iter().any(|entry| entry.message == "hello"));
}

#[test]
fn peers_that_only_pass_through_are_not_sessions() {
    let mut world = World::new();
    world.effects.clear();
    world.with(|services, cx| services.client_closed(cx, SessionId(99)));
    assert_eq!(world.sent_to(&addrs(3301)), []);
}

#[test]
fn later_log_subscription_replaces_the_earlier() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    world.run(&json!({"prefix": "log", "logtext": ["first"]}));
    let mut received_after = |names: &[(&str, u64, u8)], line: &str| {
        world.client_send(session, 0, subscribe(names));
        world.take_replies(session);
        world.run(&json!({"prefix": "log", "logtext": [line]}));
        let received =
            world.take_replies(session).into_iter().filter_map(|envelope| match envelope.message {
                Message::Log(log) => Some(log.entries.iter().filter(|entry| entry.message == line).count()),
                _ => None,
            });
        received.collect::<Vec<_>>()
    };
    assert_eq!(received_after(&[("log-info", 0, 0)], "second"), [1]);
    assert_eq!(received_after(&[("log-debug", 0, 0)], "third"), [1]);
    assert_eq!(received_after(&[("log-info", 0, 0), ("log-debug", 0, 0)], "fourth"), [1], "both at once");
    assert_eq!(received_after(&[("log-error", 0, 0)], "fifth"), [0; 0]);
    assert_eq!(received_after(&[("log-nonsense", 0, 0), ("monmap", 0, 0)], "sixth"), [0; 0]);
}

/// OSDs share maps with each other. A pool without writes got no new PGs, because no OSD had received the map.
#[test]
fn each_new_map_is_pushed_to_one_up_osd() {
    let mut world = with_osds();
    let sessions = [0, 1].map(|id| boot(&mut world, id));
    world.open_session(7, "client.x", "allow *");
    for session in sessions {
        world.take_replies(session);
    }
    for (word, key) in [("osd set", "noout"), ("osd unset", "noout")] {
        assert_eq!(world.run(&json!({"prefix": word, "key": key})).code, 0);
        let epoch = world.services.versions()["osdmap"].0 as u32;
        let sent = sessions.iter().flat_map(|session| world.take_replies(*session));
        let maps = sent.filter_map(|envelope| match envelope.message {
            Message::OsdMap(maps) => Some(maps.incremental_maps.into_keys().collect::<Vec<_>>()),
            _ => None,
        });
        assert_eq!(maps.collect::<Vec<_>>(), [[epoch]], "{word}");
    }
}

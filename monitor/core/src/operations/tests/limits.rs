//! Size limits for what commands and messages store.

use mon_osdmap::crush::CrushMap;
use mon_types::log::LogEntry;
use mon_types::message::{MCommand, MLog, MMonCommand, MPoolOp, Message};
use mon_types::release::Release;
use serde_json::json;

use super::harness::{World, fsid};
use super::log_and_health::entry;
use super::not_utf8::{set_crush_map, store_crush};
use super::pool_guards::with_pools;
use crate::effect::CommandReply;

const EINVAL: i32 = -22;
const EFBIG: i32 = -27;

#[track_caller]
fn assert_too_long(reply: &CommandReply) {
    assert_eq!(reply.code, EINVAL);
    assert!(reply.message.contains("the limit is") && reply.message.len() < 200, "{}", reply.message);
}

#[test]
fn long_names_are_rejected() {
    let mut world = with_pools(Release::Reef, &["p", "q"]);
    let (longest, long) = ("n".repeat(4096), "n".repeat(4097));
    let location = [format!("host={long}")];
    world.text(&json!({"prefix": "osd crush add-bucket", "name": longest, "type": "host"}));
    for command in [
        json!({"prefix": "osd crush add-bucket", "name": long, "type": "host"}),
        json!({"prefix": "osd crush rename-bucket", "srcname": longest, "dstname": long}),
        json!({"prefix": "osd crush create-or-move", "id": 0, "weight": 1.0, "args": location}),
        json!({"prefix": "osd crush class create", "class": long}),
        json!({"prefix": "osd pool create", "pool": long}),
        json!({"prefix": "osd pool rename", "srcpool": "p", "destpool": long}),
        json!({"prefix": "auth get-or-create", "entity": format!("client.{long}")}),
        json!({"prefix": "osd pool mksnap", "pool": "p", "snap": long}),
        json!({"prefix": "fs new", "fs_name": long, "metadata": "p", "data": "q"}),
        json!({"prefix": "config-key set", "key": long, "val": "v"}),
        json!({"prefix": "config set", "who": format!("osd.{long}"), "name": "debug_osd", "value": "1"}),
        json!({"prefix": "health mute", "code": long, "sticky": true}),
        json!({"prefix": "mon rm", "name": "z", "operation_id": long}),
        json!({"prefix": "mon set_location", "name": "a", "args": location}),
    ] {
        assert_too_long(&world.run(&command));
    }
    assert_eq!(world.run(&json!({"prefix": "config-key rm", "key": long})).code, 0);
}

#[test]
fn setcrushmap_rejects_only_new_long_names() {
    let mut world = World::new();
    let (longest, long) = ("n".repeat(4096), "n".repeat(4097));
    // The name of the root's shadow exceeds the limit.
    world.text(&json!({"prefix": "osd create"}));
    world.text(&json!({"prefix": "osd crush set-device-class", "class": longest, "ids": ["0"]}));
    let base = CrushMap::clone(&world.services.osdmap().crush);
    for place in 0..4 {
        let mut crush = base.clone();
        let all = [&mut crush.types, &mut crush.names, &mut crush.rule_names, &mut crush.class_names];
        all[place].values_mut().next_back().unwrap().clone_from(&long);
        assert_too_long(&set_crush_map(&mut world, &crush));
        store_crush(&mut world, &crush);
        assert_eq!(set_crush_map(&mut world, &crush).code, 0);
        assert_eq!(set_crush_map(&mut world, &base).code, 0);
    }
}

#[test]
fn librados_cannot_create_a_snapshot_with_a_long_name() {
    let mut world = with_pools(Release::Reef, &["p"]);
    let session = world.open_session(1, "client.admin", "allow *");
    for (length, code) in [(4097, EINVAL), (4096, 0)] {
        let name = "n".repeat(length);
        world.client_send(
            session,
            1,
            MPoolOp { fsid: fsid(), pool: 1, op: 0x11, name, ..Default::default() },
        );
        let reply = world.take_replies(session).pop().map(|envelope| envelope.message);
        assert!(matches!(reply, Some(Message::PoolOpReply(reply)) if reply.code == code), "{length}");
    }
}

#[test]
fn osd_new_rejects_a_long_class_or_key() {
    let mut world = World::new();
    let new = json!({"prefix": "osd new", "uuid": "00000005-0000-4000-8000-000000000001"});
    for input in
        [json!({"crush_device_class": "n".repeat(4097)}), json!({"dmcrypt_key": "n".repeat(64 << 10)})]
    {
        assert_too_long(&world.run_with_input(&new, input.to_string().as_bytes()));
    }
}

#[test]
fn large_config_values_are_rejected() {
    let mut world = World::new();
    let large = "v".repeat((1 << 20) + 1);
    let set = json!({"prefix": "config set", "who": "osd", "name": "osd_class_dir", "value": large});
    assert_too_long(&world.run(&set));
    let assimilate = json!({"prefix": "config assimilate-conf"});
    for conf in [
        format!("[osd]\nosd_class_dir = {large}\n"),
        format!("[osd.{}]\nosd_class_dir = a\n", "n".repeat(4097)),
        "\n".repeat(9 << 20),
    ] {
        assert_too_long(&world.run_with_input(&assimilate, conf.as_bytes()));
    }
}

#[test]
fn a_huge_command_is_rejected_unparsed() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    // The parser would answer EINVAL.
    let cmd = vec!["x".repeat(5 << 20); 2];
    world.client_send(session, 1, MMonCommand { fsid: fsid(), cmd: cmd.clone(), ..Default::default() });
    let reply = world.take_replies(session).pop().map(|envelope| envelope.message);
    assert!(matches!(reply, Some(Message::MonCommandAck(ack)) if ack.code == EFBIG && ack.cmd.is_empty()));
    world.client_send(session, 2, MCommand { cmd, ..Default::default() });
    let reply = world.take_replies(session).pop().map(|envelope| envelope.message);
    assert!(matches!(reply, Some(Message::CommandReply(reply)) if reply.code == EFBIG));
}

#[test]
fn the_largest_values_fit_into_a_command_as_json_escapes() {
    let mut world = World::new();
    let value = "\u{1}".repeat(1 << 20);
    world.text(&json!({"prefix": "config set", "who": "osd", "name": "osd_class_dir", "value": value}));
    let size = "2097152";
    world.text(&json!({"prefix": "config set", "who": "mon", "name": "mon_config_key_max_entry_size", "value": size}));
    world.text(&json!({"prefix": "config-key set", "key": "k", "val": value.repeat(2)}));
}

#[test]
fn an_error_does_not_quote_a_huge_argument() {
    let mut world = World::new();
    let huge = "é".repeat(100_000);
    for (command, reason) in [
        (json!({"prefix": huge}), "see 'ceph --help'"),
        (json!({"prefix": "osd erasure-code-profile get", "name": huge}), "unknown erasure code profile"),
    ] {
        let message = world.run(&command).message;
        assert!(message.len() < 1100 && message.contains(reason), "{} bytes", message.len());
    }
}

#[test]
fn imported_caps_are_limited_across_services() {
    let mut keyring = "[client.b]\nkey = AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==\n".to_owned();
    keyring.extend((0..6).map(|number| format!("caps s{number} = {}\n", "x".repeat(200_000))));
    assert_too_long(&World::new().run_with_input(&json!({"prefix": "auth import"}), keyring.as_bytes()));
}

#[test]
fn entries_of_surplus_channels_go_to_the_cluster_channel() {
    for release in [Release::Pacific, Release::Tentacle] {
        let mut world = World::of_release(release);
        let session = world.open_session(1, "client.x", "allow *");
        let many = (1..=260).map(|number| entry(number, &format!("c{number}"))).collect();
        let later = vec![entry(301, "c1"), entry(302, "cephadm"), entry(303, "new")];
        for entries in [many, later.clone(), later] {
            world.client_send(session, 1, MLog { fsid: fsid(), entries, ..MLog::default() });
        }
        let log = world.json(json!({"prefix": "log last", "num": 1000, "channel": "*"}));
        let channels_of = |number: u32| -> Vec<_> {
            let message = format!("entry {number}");
            let found = log.as_array().unwrap().iter().filter(|entry| entry["message"] == message);
            found.map(|entry| entry["channel"].clone()).collect()
        };
        for (number, channel) in
            [(250, "c250"), (260, "cluster"), (301, "c1"), (302, "cephadm"), (303, "cluster")]
        {
            assert_eq!(channels_of(number), [channel], "entry {number}");
        }
    }
}

#[test]
fn a_long_entry_is_truncated_and_still_deduplicated() {
    let mut world = World::new();
    let session = world.open_session(1, "client.x", "allow *");
    let long = LogEntry {
        name: format!("client.{}", "n".repeat(100_000)).parse().unwrap(),
        message: "m".repeat(100_000),
        ..entry(1, &"c".repeat(100_000))
    };
    for _ in 0..2 {
        world.client_send(session, 1, MLog { fsid: fsid(), entries: vec![long.clone()], ..MLog::default() });
    }
    let text = world.text(&json!({"prefix": "log last", "num": 1000, "channel": "*"}));
    assert_eq!(text.matches("(truncated from 100000 bytes)").count(), 1);
    assert!(text.len() < 80_000, "{} bytes", text.len());
}

#[test]
fn too_many_log_entries_in_a_message_are_dropped_with_a_warning() {
    let mut world = World::new();
    let session = world.open_session(1, "client.x", "allow *");
    let entries = (1..=10_002).map(|number| entry(number, "cluster")).collect();
    world.client_send(session, 1, MLog { fsid: fsid(), entries, ..MLog::default() });
    let text = world.text(&json!({"prefix": "log last", "num": 5}));
    assert!(text.contains("entry 10000") && !text.contains("entry 10001"), "{text}");
    assert!(text.contains("dropped 2 log entries of client.x"), "{text}");
}

#[test]
fn log_entries_dropped_after_duplicates_cause_a_warning_and_are_acknowledged() {
    let mut world = World::new();
    let session = world.open_session(1, "client.x", "allow *");
    let mut entries = vec![entry(1, "cluster")];
    world.client_send(session, 1, MLog { fsid: fsid(), entries: entries.clone(), ..MLog::default() });
    entries.resize(10_000, entry(1, "cluster"));
    entries.push(entry(2, "cluster"));
    world.client_send(session, 2, MLog { fsid: fsid(), entries, ..MLog::default() });
    let reply = world.take_replies(session).pop().unwrap().message;
    assert!(matches!(&reply, Message::LogAck(ack) if ack.last.0 == 2), "{reply:?}");
    let text = world.text(&json!({"prefix": "log last", "num": 5}));
    assert!(text.contains("dropped 1 log entries of client.x"), "{text}");
}

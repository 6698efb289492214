//! Commands of the key/value service, and read-only commands.

use mon_types::kv::KvRead;
use mon_types::release::Release;
use serde_json::json;

use super::harness::{World, command_message, fsid};

#[test]
fn long_lists_of_keys_come_in_pages() {
    let mut world = World::new();
    for key in ["a", "b/1", "b/2", "b/3", "c"] {
        assert_eq!(world.run(&json!({"prefix": "config-key set", "key": key, "val": "x"})).code, 0);
    }
    let mut page = |key: &str, after: &str, limit: u64| {
        world.json(json!({"prefix": "config-key page", "key": key, "after": after, "limit": limit}))
    };
    assert_eq!(page("b/", "", 2), json!({"keys": ["b/1", "b/2"], "more": true}));
    assert_eq!(page("b/", "b/2", 2), json!({"keys": ["b/3"], "more": false}));
    assert_eq!(page("b/", "a", 3), json!({"keys": ["b/1", "b/2", "b/3"], "more": false}));
    assert_eq!(page("b/", "c", 3), json!({"keys": [], "more": false}));
    assert_eq!(page("", "b/3", 9), json!({"keys": ["c"], "more": false}));
}

#[test]
fn config_keys_are_set_read_listed_and_removed() {
    let mut world = World::new();
    let reply = world.run(&json!({"prefix": "config-key set", "key": "a/b", "val": "v1"}));
    assert_eq!((reply.code, reply.message.as_str()), (0, "set a/b"));
    world.run_with_input(&json!({"prefix": "config-key put", "key": "bin"}), b"\x00\xff");
    assert_eq!(world.text(&json!({"prefix": "config-key get", "key": "a/b"})), "v1");
    assert_eq!(world.json(json!({"prefix": "config-key ls"})), json!(["a/b", "bin"]));
    let dump = world.json(json!({"prefix": "config-key dump"}));
    assert_eq!(dump, json!({"a/b": "v1", "bin": "<<< binary blob of length 2 >>>"}));
    assert_eq!(world.json(json!({"prefix": "config-key dump", "key": "a/"})), json!({"a/b": "v1"}));
    let reply = world.run(&json!({"prefix": "config-key exists", "key": "a/b"}));
    assert_eq!(reply.message, "key 'a/b' exists");
    assert_eq!(world.run(&json!({"prefix": "config-key rm", "key": "a/b"})).message, "key deleted");
    assert_eq!(world.run(&json!({"prefix": "config-key get", "key": "a/b"})).code, -2);
    assert_eq!(world.run(&json!({"prefix": "config-key exists", "key": "a/b"})).code, -2);
    let big = world.run_with_input(&json!({"prefix": "config-key set", "key": "big"}), &[b'x'; 65_537]);
    assert_eq!(big.code, -27);
}

#[test]
fn noop_commands_commit_nothing() {
    let mut world = World::new();
    world.advance_secs(10);
    let before = world.values;
    world.run(&json!({"prefix": "config-key rm", "key": "nope"}));
    world.run(&json!({"prefix": "auth rm", "entity": "client.nope"}));
    world.text(&json!({"prefix": "status"}));
    for _ in 0..20 {
        world.advance_secs(5);
    }
    assert_eq!(world.values, before, "an idle cluster commits nothing");
}

#[test]
fn writes_during_a_proposal_are_batched_into_the_next() {
    let mut world = World::new();
    world.commits = false;
    let set = |key: u32| json!({"prefix": "config-key set", "key": key.to_string(), "val": "x"});
    let first = world.send(&set(0), b"");
    world.settle();
    let rest: Vec<_> = (1..50).map(|key| world.send(&set(key), b"")).collect();
    world.settle();
    assert_eq!(world.reply_to(first), None, "no answer before the commit");
    let before = world.values;
    world.commit();
    assert!(world.reply_to(first).is_some());
    world.settle();
    world.commit();
    assert!(rest.into_iter().all(|request| world.reply_to(request).is_some()));
    assert_eq!(world.values, before + 2);
}

#[test]
fn operations_of_a_round_see_those_before_them() {
    let mut world = World::new();
    world.commits = false;
    let blocker = world.send(&json!({"prefix": "config-key set", "key": "x", "val": "0"}), b"");
    world.settle();
    let cas =
        |expected| json!({"prefix": "config-key cas", "key": "k", "expected_version": expected, "val": "v"});
    let won = world.send(&cas(0), b"");
    let lost = world.send(&cas(0), b"");
    world.commits = true;
    world.commit();
    world.settle();
    assert_eq!(world.reply_to(blocker).unwrap().code, 0);
    assert_eq!(world.reply_to(won).unwrap().code, 0);
    assert_eq!(world.reply_to(lost).unwrap().code, -125);
}

/// Found by the simulator: a later write of the same round got the revision that was returned to a
/// compare-and-swap, so the next compare-and-swap overwrote it unnoticed.
#[test]
fn cas_returns_the_revision_of_its_own_value() {
    let mut world = World::new();
    world.commits = false;
    world.send(&json!({"prefix": "config-key set", "key": "x", "val": "0"}), b"");
    world.settle();
    let swap = json!({"prefix": "config-key cas", "key": "k", "expected_version": 0, "val": "1"});
    let swap = world.send(&swap, b"");
    world.send(&json!({"prefix": "config-key set", "key": "k", "val": "2"}), b"");
    world.commits = true;
    world.commit();
    world.settle();
    let returned: serde_json::Value = serde_json::from_slice(&world.reply_to(swap).unwrap().output).unwrap();
    let stat = world.json(json!({"prefix": "config-key stat", "key": "k"}));
    assert_eq!(stat["text"], "2");
    assert_ne!(stat["revision"], returned["revision"]);
}

#[test]
fn compare_and_swap_checks_the_revision_and_detects_foreign_writes() {
    let mut world = World::new();
    let set = world.json(json!({"prefix": "config-key cas", "key": "k", "expected_version": 0, "val": "1"}));
    let revision = set["revision"].clone();
    let stat = world.json(json!({"prefix": "config-key stat", "key": "k"}));
    assert_eq!((&stat["revision"], &stat["text"]), (&revision, &json!("1")));
    // A ceph-mon leader sets the key without a revision.
    let mut foreign = mon_types::kv::Transaction::new();
    foreign.put("mon_config_key", "k", &b"2"[..]);
    mon_store::KvStore::apply(&world.store, &[foreign], true).unwrap();
    let swap = json!({"prefix": "config-key cas", "key": "k", "expected_version": revision, "val": "3"});
    assert_eq!(world.run(&swap).code, -125);
    let stat = world.json(json!({"prefix": "config-key stat", "key": "k"}));
    assert_ne!(stat["revision"], revision);
    let swap =
        json!({"prefix": "config-key cas", "key": "k", "expected_version": stat["revision"], "val": "3"});
    assert_eq!(world.run(&swap).code, 0);
    let removed = world.json(json!({"prefix": "config-key cas", "key": "k", "expected_version":
            world.services.versions()["kv"].0}));
    assert_eq!(removed["revision"], 0);
    assert_eq!(world.store.read("moncluster", "rev/k").unwrap(), None);
}

#[test]
fn status_format_matches_ceph_mon() {
    let mut world = World::new();
    let keys =
        |value: &serde_json::Value| -> Vec<String> { value.as_object().unwrap().keys().cloned().collect() };
    let status = world.json(json!({"prefix": "status"}));
    let ceph_mon_keys = [
        "fsid",
        "health",
        "election_epoch",
        "quorum",
        "quorum_names",
        "quorum_age",
        "monmap",
        "osdmap",
        "pgmap",
        "fsmap",
        "mgrmap",
        "servicemap",
        "progress_events",
    ];
    assert_eq!(keys(&status), ceph_mon_keys);
    assert_eq!(status["quorum_names"], json!(["a", "b", "c"]));
    let text = world.text(&json!({"prefix": "status"}));
    assert!(text.contains("    mon: 3 daemons, quorum a,b,c (age 0s) [leader: a]\n"), "{text}");
    let quorum = world.json(json!({"prefix": "quorum_status"}));
    assert_eq!(quorum["quorum_leader_name"], "a");
    let dump = world.json(json!({"prefix": "mon dump"}));
    assert!(dump.get("auth_epoch").is_some() && dump["mons"][0].get("time_added").is_some());
    let versions = world.json(json!({"prefix": "versions"}));
    assert_eq!(keys(&versions), ["mon", "overall"]);
    assert_eq!(world.text(&json!({"prefix": "fsid"})), format!("{}\n", fsid()));
    let nodes = world.json(json!({"prefix": "node ls"}));
    assert_eq!(nodes["mon"]["host1"], json!(["a", "b", "c"]));
    let features = world.json(json!({"prefix": "features"}));
    assert_eq!(features["mon"][0]["num"], 3);
}

#[test]
fn output_format_follows_the_advertised_release() {
    let mut world = World::of_release(Release::Pacific);
    let dump = world.json(json!({"prefix": "mon dump"}));
    assert!(dump.get("disallowed_leaders: ").is_some() && dump.get("auth_epoch").is_none());
    assert_eq!(dump["mons"][0]["crush_location"], "{}");
    let text = world.text(&json!({"prefix": "status"}));
    assert!(!text.contains("leader:"), "{text}");
    let reply = world.run(&json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes"}));
    assert_eq!(reply.code, -22);
}

#[test]
fn caps_are_checked_for_every_command() {
    let mut world = World::new();
    let reader = world.open_session(1, "client.reader", "allow r");
    let nobody = world.open_session(2, "client.nobody", "allow command fsid");
    let get = json!({"prefix": "config-key get", "key": "x"});
    assert_eq!(world.run_as(reader, &get).code, -13);
    assert_eq!(world.run_as(reader, &json!({"prefix": "mon dump"})).code, 0);
    assert_eq!(world.run_as(reader, &json!({"prefix": "mon rm", "name": "c"})).code, -13);
    assert_eq!(world.run_as(nobody, &json!({"prefix": "status"})).code, -13);
    assert_eq!(world.run_as(nobody, &json!({"prefix": "fsid"})).code, 0);
}

#[test]
fn invalid_commands_are_rejected_immediately() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    assert_eq!(world.run_as(session, &json!({"prefix": "bogus"})).code, -22);
    assert_eq!(world.run_as(session, &json!({"prefix": "osd pool create", "pool": ""})).code, -22);
    let reply = world.run_as(session, &json!({"prefix": "tell", "target": "mon.a", "args": ["version"]}));
    let text = "'tell' is not supported: the ceph command does this itself";
    assert_eq!((reply.code, reply.message.as_str()), (-95, text));
    assert_eq!(world.run_as(session, &json!({"prefix": "config-key get"})).code, -2, "as in ceph-mon");
    assert_eq!(world.run_as(session, &json!({"prefix": "config-key set"})).code, -22);
    let mut foreign = command_message(&json!({"prefix": "fsid"}));
    foreign.fsid = "99999999-2222-3333-4444-555555555555".parse().unwrap();
    world.client_send(session, 5, foreign);
    let replies = format!("{:?}", world.take_replies(session));
    assert!(replies.contains("wrong fsid"), "{replies}");
    let descriptions = world.run_as(session, &json!({"prefix": "get_command_descriptions"}));
    let all: serde_json::Value = serde_json::from_slice(&descriptions.output).unwrap();
    assert!(all.as_object().unwrap().len() > 200);
}

#[test]
fn a_reply_that_no_session_can_buffer_becomes_an_error() {
    let mut world = World::new();
    for key in ["k/a", "k/b"] {
        let set = json!({"prefix": "config-key set", "key": key});
        assert_eq!(world.run_with_input(&set, &vec![b'x'; 40_000]).code, 0);
    }
    world.services.state.settings.operations_bytes_max = 64 << 10;
    let client = world.open_session(1, "client.admin", "allow *");
    let dump = |key: &str| json!({"prefix": "config-key dump", "key": key});
    assert_eq!(world.run_as(client, &dump("k/a")).code, 0);
    let reply = world.run_as(client, &dump("k/"));
    assert_eq!((reply.code, reply.output.len()), (-27, 0));
    assert!(reply.message.contains("mon_client_bytes_max"), "{}", reply.message);
    assert_eq!(world.run(&dump("k/")).code, 0, "HTTP and the admin socket do not use the buffers");
}

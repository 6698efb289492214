//! Caps of commands, messages and subscriptions, compared with ceph-mon.

use mon_types::id::Version;
use mon_types::message::{
    MCommand, MGetPoolStats, MMonGetVersion, MMonSubscribe, MPoolOp, MStatfs, Message, SubscribeItem,
};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, fsid};
use crate::command::table::{Flags, Table};
use crate::event::SessionId;

const EACCES: i32 = -13;
const EINVAL: i32 = -22;
const EPERM: i32 = -1;

fn is_tell_denied(world: &mut World, session: SessionId, command: &Value) -> bool {
    world.client_send(
        session,
        9,
        MCommand { fsid: fsid(), cmd: vec![command.to_string()], ..Default::default() },
    );
    let reply = world.take_replies(session).pop().map(|envelope| envelope.message);
    matches!(reply, Some(Message::CommandReply(reply)) if reply.code == EACCES)
}

/// Returns whether docs/reference/differences.md lists the difference.
fn is_known_difference(release: Release, command: &Value, caps: &str, is_denied: bool) -> bool {
    let prefix = command["prefix"].as_str().unwrap();
    let desc = Table::for_release(release).find(prefix);
    match prefix {
        // ceph-mon checks the caps of the first command whose name starts with these words: `osd info`, `fs compat show`.
        "osd in" => is_denied,
        "fs compat" => is_denied || caps == "allow service fs rw",
        // ceph-mon reports an obsolete command before it checks the caps.
        _ => is_denied && desc.is_some_and(|desc| desc.flags.contains(Flags::OBSOLETE)),
    }
}

/// Sends every command of a recording under every cap, and compares which are denied.
fn compare(release: Release, recording: &str) {
    let mut world = World::of_release(release);
    let caps: Vec<_> = recording.lines().filter_map(|line| line.strip_prefix("caps ")).collect();
    let sessions: Vec<_> =
        (1..).zip(&caps).map(|(id, caps)| world.open_session(id, "client.x", caps)).collect();
    let mut differences = Vec::new();
    for line in recording.lines().filter(|line| line.starts_with("mon ") || line.starts_with("tell ")) {
        let [kind, verdicts, command] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let command: Value = serde_json::from_str(command).unwrap();
        assert_eq!(verdicts.len(), caps.len());
        for ((verdict, session), caps) in verdicts.chars().zip(&sessions).zip(&caps) {
            let is_denied = match kind {
                "tell" => is_tell_denied(&mut world, *session, &command),
                _ => world.run_as(*session, &command).message.starts_with("access denied"),
            };
            world.effects.clear();
            if is_denied != (verdict == '-') && !is_known_difference(release, &command, caps, is_denied) {
                differences.push(format!("{kind} {command} with '{caps}': denied is {is_denied}"));
            }
        }
    }
    assert_eq!(differences, Vec::<String>::new());
}

#[test]
fn commands_are_denied_as_by_ceph_mon_16() {
    compare(Release::Pacific, include_str!("../../../testdata/caps-16.txt"));
}

#[test]
fn commands_are_denied_as_by_ceph_mon_18() {
    compare(Release::Reef, include_str!("../../../testdata/caps-18.txt"));
}

#[test]
fn commands_are_denied_as_by_ceph_mon_20() {
    compare(Release::Tentacle, include_str!("../../../testdata/caps-20.txt"));
}

#[test]
fn denied_commands_are_audited_without_secrets() {
    let mut world = World::of_release(Release::Reef);
    let session = world.open_session(1, "client.x", "profile rbd");
    for command in [
        json!({"prefix": "auth get", "entity": "client.admin", "other": "secret"}),
        json!({"prefix": "config-key put", "key": "k", "val": "secret"}),
        json!({"prefix": "auth get"}),
        json!({"prefix": "fs ls"}),
    ] {
        assert_eq!(world.run_as(session, &command).code, EACCES, "{command}");
    }
    assert!(is_tell_denied(
        &mut world,
        session,
        &json!({"prefix": "injectargs", "injected_args": ["secret"]})
    ));
    world.advance_secs(5);
    let log = world.text(&json!({"prefix": "log last", "level": "debug", "channel": "audit"}));
    let lines: Vec<_> = log.lines().map(|line| line.split_once(" : audit ").unwrap().1).collect();
    let expected = [
        ("INF", r#"{"prefix": "auth get", "entity": "client.admin"}"#),
        ("INF", r#"{"prefix": "config-key put", "key": "k"}"#),
        ("INF", r#"{"prefix": "auth get"}"#),
        ("DBG", r#"{"prefix": "fs ls"}"#),
        ("INF", r#"{"prefix": "injectargs"}"#),
    ];
    let from = "from='client.4101 v2:127.0.0.1:0/0' entity='client.x'";
    assert_eq!(
        lines,
        expected.map(|(level, command)| format!("[{level}] {from} cmd=[{command}]:  access denied"))
    );
}

fn is_answered(world: &mut World, caps: &str, message: impl Into<Message>) -> bool {
    let session = world.open_session(1, "client.x", caps);
    world.client_send(session, 1, message);
    world.with(|services, cx| services.client_closed(cx, session));
    !world.take_replies(session).is_empty()
}

#[test]
fn subscriptions_need_mon_r_except_for_the_monmap_and_config() {
    let mut world = World::of_release(Release::Reef);
    world.run(&json!({"prefix": "log", "logtext": ["hello"]}));
    for (caps, expected) in [
        ("allow r", "monmap config osdmap fsmap mgrmap mgrdigest log-info"),
        ("profile rbd", "monmap config osdmap mgrmap mgrdigest log-info"),
        ("profile crash", "monmap config mgrmap mgrdigest log-info"),
        ("allow service osd r, allow service mds r, allow service log r", "monmap config"),
    ] {
        let names = ["monmap", "config", "osdmap", "fsmap", "mgrmap", "mgrdigest", "log-info"];
        let answered = names.into_iter().filter(|name| {
            let what = [((*name).to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
            is_answered(&mut world, caps, MMonSubscribe { what, hostname: String::new() })
        });
        assert_eq!(answered.collect::<Vec<_>>().join(" "), expected, "{caps}");
    }
}

#[test]
fn statistics_need_pg_r_and_map_versions_mon_r() {
    let mut world = World::new();
    for (caps, statistics, versions) in
        [("profile rbd", true, true), ("profile crash", false, true), ("allow service pg r", true, false)]
    {
        assert_eq!(is_answered(&mut world, caps, MStatfs { fsid: fsid(), ..Default::default() }), statistics);
        assert_eq!(
            is_answered(&mut world, caps, MGetPoolStats { fsid: fsid(), ..Default::default() }),
            statistics
        );
        assert_eq!(
            is_answered(&mut world, caps, MMonGetVersion { handle: 1, what: "osdmap".into() }),
            versions
        );
    }
}

#[test]
fn self_managed_snapshots_need_caps_for_their_pool() {
    const CREATE_UNMANAGED_SNAP: u32 = 0x21;
    let mut world = World::new();
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "vms", "pg_num": 1})).code, 0);
    let command = "allow command \"osd pool op unmanaged-snap\"";
    for (id, (mon, osd, allowed)) in (1..).zip([
        ("allow r".to_owned(), "profile rbd pool vms", true),
        ("allow r".to_owned(), "profile rbd pool own", false),
        ("allow r".to_owned(), "allow rw namespace=x", true),
        ("allow r".to_owned(), "allow rw tag rbd *=*", false),
        (format!("{command} with poolname=vms"), "allow r", true),
        (format!("{command} with poolname=own"), "allow r", false),
    ]) {
        let entity = format!("client.{id}");
        world.run(&json!({"prefix": "auth add", "entity": entity, "caps": ["mon", mon, "osd", osd]}));
        let session = world.open_session(id, &entity, &mon);
        world.client_send(
            session,
            1,
            MPoolOp { fsid: fsid(), pool: 1, op: CREATE_UNMANAGED_SNAP, ..Default::default() },
        );
        let reply = world.take_replies(session).into_iter().find_map(|envelope| match envelope.message {
            Message::PoolOpReply(reply) => Some(reply.code),
            _ => None,
        });
        assert_eq!(reply, Some(if allowed { 0 } else { EPERM }), "{mon}; {osd}");
    }
}

#[test]
fn oversized_input_is_rejected() {
    let mut world = World::new();
    let caps = |grants: usize| vec!["allow r pool=a"; grants].join(", ");
    let add =
        |entity: &str, caps: &str| json!({"prefix": "auth add", "entity": entity, "caps": ["osd", caps]});
    assert_eq!(world.run(&add("client.a", &caps(10_000))).code, 0);
    let key = "AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==";
    let keyring = format!("[client.b]\nkey = {key}\ncaps osd = \"{}\"\n", caps(20_000));
    let import = json!({"prefix": "auth import"});
    for reply in [
        world.run(&add("client.b", &caps(20_000))),
        world.run(&add(&format!("client.{}", "b".repeat(2000)), "allow r")),
        world.run_with_input(&import, keyring.as_bytes()),
        world.run_with_input(&import, &vec![b'\n'; 9 << 20]),
        world.run(&json!({"prefix": "log", "logtext": ["x".repeat(70_000)]})),
    ] {
        assert_eq!(reply.code, EINVAL, "{}", reply.message);
        assert!(reply.message.contains("the limit is") && reply.message.len() < 200, "{}", reply.message);
    }
}

#[test]
fn destroying_an_osd_removes_its_private_keys() {
    let mut world = World::new();
    world.run(&json!({"prefix": "osd create"}));
    for key in ["daemon-private/osd.0/a", "daemon-private/osd.0/b", "daemon-private/osd.01/a"] {
        world.run(&json!({"prefix": "config-key set", "key": key, "val": "v"}));
    }
    assert_eq!(
        world.run(&json!({"prefix": "osd destroy-actual", "id": 0, "yes_i_really_mean_it": true})).code,
        0
    );
    let keys = world.json(json!({"prefix": "config-key dump", "key": "daemon-private/"}));
    assert_eq!(keys, json!({"daemon-private/osd.01/a": "v"}));
}

#[test]
fn a_service_named_twice_does_not_evade_a_constraint() {
    let (own, all) = ("allow profile mgr", "allow *");
    let named = |prefix: &str| format!("allow command \"{prefix}\" with caps_mon=\"{own}\"");
    for release in [Release::Reef, Release::Tentacle] {
        for (prefix, caps) in [
            ("auth get-or-create", "allow profile bootstrap-mgr".to_owned()),
            ("auth get-or-create-key", named("auth get-or-create-key")),
            ("auth add", named("auth add")),
            ("auth caps", named("auth caps")),
        ] {
            let mut world = World::of_release(release);
            if prefix == "auth caps" {
                world.run(&json!({"prefix": "auth add", "entity": "mgr.x"}));
            }
            let session = world.open_session(1, "client.x", &caps);
            for (first, last, code) in [(all, own, EACCES), (own, all, EACCES), (own, own, 0)] {
                let command =
                    json!({"prefix": prefix, "entity": "mgr.x", "caps": ["mon", first, "mon", last]});
                assert_eq!(world.run_as(session, &command).code, code, "{release:?} {command}");
            }
        }
    }
}

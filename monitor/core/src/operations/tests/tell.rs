//! Commands to one monitor: over the admin socket and with `ceph tell`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use mon_types::id::{Rank, Version};
use mon_types::message::{MCommand, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, addrs, fsid};
use crate::command::socket;
use crate::config::HistoryLimits;
use crate::effect::{CommandReply, Effect, ReplyTarget};
use crate::event::{AdminCommand, RequestId, SessionId};
use crate::quorum::ConsensusCommand;
use crate::status::SyncStatus;

/// Sends a command as `ceph tell` does, and returns the immediate reply, if any.
fn tell(world: &mut World, session: SessionId, command: &Value) -> Option<CommandReply> {
    let message = MCommand { fsid: fsid(), cmd: vec![command.to_string()], ..Default::default() };
    world.client_send(session, 9, message);
    world.take_replies(session).pop().map(|envelope| match envelope.message {
        Message::CommandReply(reply) => {
            CommandReply { code: reply.code, message: reply.message, output: reply.output }
        }
        other => panic!("{command}: {other:?}"),
    })
}

fn json_of(reply: Option<CommandReply>) -> Value {
    let reply = reply.expect("a reply");
    assert_eq!(reply.code, 0, "{}", reply.message);
    serde_json::from_slice(&reply.output).unwrap()
}

fn socket(world: &mut World, words: &str) -> CommandReply {
    let request = RequestId(99);
    let command = AdminCommand::Socket { prefix: words.into(), arguments: BTreeMap::new() };
    world.with(|services, cx| services.admin(cx, request, command).unwrap());
    world.reply_to(request).unwrap_or_else(|| panic!("no reply to {words}"))
}

/// Regression test: `config show` was allowed where `fsid` was denied.
#[test]
fn full_caps_for_another_network_do_not_apply() {
    let mut world = World::new();
    let confined = world.open_session(1, "client.x", "allow * network 10.0.0.0/8");
    let reader = world.open_session(2, "client.y", "allow rw");
    let other = world.open_session(3, "client.z", "allow rwx");
    for prefix in ["config show", "perf dump", "log flush", "sessions", "mon_status"] {
        let command = json!({ "prefix": prefix });
        assert_eq!(tell(&mut world, confined, &command).map(|reply| reply.code), Some(-13), "{prefix}");
    }
    let denied = tell(&mut world, reader, &json!({"prefix": "config show"}));
    assert_eq!(denied.map(|reply| reply.code), Some(-13));
    let help = tell(&mut world, other, &json!({"prefix": "help"}));
    assert_eq!(help.map(|reply| reply.code), Some(0), "rwx is enough, as in ceph-mon");
}

#[test]
fn every_command_is_answered_by_the_monitor_or_passed_to_the_process() {
    let mut world = World::new();
    let admin = world.open_session(1, "client.admin", "allow *");
    let offered = json_of(tell(&mut world, admin, &json!({"prefix": "get_command_descriptions"})));
    let help = json_of(tell(&mut world, admin, &json!({"prefix": "help"})));
    assert_eq!(offered.as_object().unwrap().len(), help.as_object().unwrap().len());
    for words in help.as_object().unwrap().keys() {
        world.effects.clear();
        let answer = tell(&mut world, admin, &json!({"prefix": words, "yes_i_really_mean_it": true}));
        let passed = world.effects.iter().any(|effect| {
            let asker = ReplyTarget::Client { session: admin, tid: 9 };
            matches!(effect, Effect::ProcessCommand { reply_target: who, command, .. }
                if *who == asker && command == words)
        });
        let about_process = socket::process_commands().any(|word| word == words);
        assert_eq!((answer.is_some(), passed), (!about_process, about_process), "{words}");
        let is_rejected = answer.is_some_and(|reply| reply.code == -95 || reply.message.contains("unknown"));
        let is_unsupported = socket::find(words).unwrap().handled_by == socket::HandledBy::Unsupported;
        assert_eq!(is_rejected, is_unsupported, "{words}");
    }
}

#[test]
fn arguments_reach_the_process() {
    let mut world = World::new();
    let admin = world.open_session(1, "client.admin", "allow *");
    world.effects.clear();
    tell(&mut world, admin, &json!({"prefix": "config get", "var": "mon_lease"}));
    let Some(Effect::ProcessCommand { command, arguments, .. }) = world.effects.pop() else { panic!() };
    assert_eq!((command, &arguments["var"]), ("config get", &json!("mon_lease")));
}

#[test]
fn an_output_file_is_rejected_where_ceph_would_write_it() {
    for (release, path, code) in
        [(Release::Tentacle, ":tmp:", -95), (Release::Tentacle, "", 0), (Release::Reef, ":tmp:", 0)]
    {
        let mut world = World::of_release(release);
        let admin = world.open_session(1, "client.admin", "allow *");
        let command = json!({"prefix": "version", "format": "json", "output-file": path});
        assert_eq!(tell(&mut world, admin, &command).unwrap().code, code, "{release:?} {path}");
    }
}

#[test]
fn tell_requires_caps() {
    let mut world = World::new();
    let reader = world.open_session(1, "client.reader", "allow r");
    for words in ["config show", "quorum exit", "perf dump", "no such thing", "version", "sessions"] {
        let reply = tell(&mut world, reader, &json!({"prefix": words})).unwrap();
        assert_eq!(reply.code, -13, "{words}: {}", reply.message);
    }
    let admin = world.open_session(2, "client.admin", "allow *");
    for (words, code) in [("no such thing", -22), ("heap", -95), ("config-key ls", -22)] {
        let reply = tell(&mut world, admin, &json!({"prefix": words, "heapcmd": "stats"})).unwrap();
        assert_eq!(reply.code, code, "{words}: {}", reply.message);
    }
}

fn operations(world: &mut World, words: &str, list: &str) -> Vec<Value> {
    let reply = socket(world, words);
    let mut shown: Value = serde_json::from_slice(&reply.output).unwrap();
    serde_json::from_value(shown[list].take()).unwrap()
}

/// Returns the keys of an object, sorted.
fn keys(value: &Value) -> Vec<String> {
    let mut keys: Vec<_> = value.as_object().unwrap().keys().cloned().collect();
    keys.sort();
    keys
}

#[test]
fn ops_and_history_show_pending_and_completed_operations() {
    let mut world = World::new();
    world.services.state.settings.history =
        HistoryLimits { size: 3, slow_size: 2, ..HistoryLimits::default() };
    let set = |key: &str| json!({"prefix": "config-key set", "key": key, "val": "secret"});
    world.commits = false;
    world.send(&set("slow"), b"");
    world.settle();
    world.now.mono += Duration::from_secs(12);
    world.now.wall.sec += 12;
    let waiting = operations(&mut world, "ops", "ops");
    assert_eq!((waiting.len(), &waiting[0]["age"], &waiting[0]["duration"]), (1, &json!(12.0), &json!(12.0)));
    world.commit();
    world.commits = true;
    world.settle();
    assert_eq!(operations(&mut world, "dump_ops_in_flight", "ops"), Vec::<Value>::new());
    world.now.mono += Duration::from_secs(3);
    for number in 0..5 {
        world.send(&set(&format!("k{number}")), b"");
        world.now.mono += Duration::from_millis(10 * (number + 1));
        world.settle();
    }
    let kept = operations(&mut world, "dump_historic_ops", "ops");
    let descriptions: Vec<_> = kept.iter().map(|one| one["description"].as_str().unwrap()).collect();
    let describe = |key: &str| format!(r#"mon_command({{"prefix": "config-key set", "key": "{key}"}} v 0)"#);
    assert_eq!(
        descriptions,
        [describe("slow"), describe("k3"), describe("k4")],
        "the longest, in order of arrival"
    );
    assert!(!kept.iter().any(|one| one.to_string().contains("secret")));
    let slow = &kept[0];
    assert_eq!((&slow["duration"], &slow["initiated_at"]), (&json!(12.0), &json!("2000000.000005")));
    // The fields that ceph-mon 20 shows.
    assert_eq!(keys(slow), ["age", "continuous", "description", "duration", "initiated_at", "type_data"]);
    assert_eq!(keys(&slow["type_data"]), ["events", "info"]);
    assert_eq!(keys(&slow["type_data"]["events"][0]), ["duration", "event", "time"]);
    assert_eq!(keys(&slow["type_data"]["info"]), ["forwarded_to_leader", "seq", "source", "src_is_mon"]);
    let by_duration = operations(&mut world, "dump_historic_ops_by_duration", "ops");
    assert_eq!(
        by_duration.iter().map(|one| &one["description"]).collect::<Vec<_>>(),
        [&json!(describe("slow")), &json!(describe("k4")), &json!(describe("k3"))]
    );
    assert_eq!(operations(&mut world, "dump_historic_slow_ops", "Ops").len(), 1);
    world.now.mono += Duration::from_secs(600);
    assert!(operations(&mut world, "dump_historic_ops", "ops").is_empty());
    assert!(operations(&mut world, "dump_historic_slow_ops", "Ops").is_empty());
}

#[test]
fn mon_status_lists_monitors_outside_the_quorum() {
    let mut world = World::new();
    let outside = |world: &mut World| -> Value {
        let reply = socket(world, "mon_status");
        serde_json::from_slice::<Value>(&reply.output).unwrap()["outside_quorum"].clone()
    };
    assert_eq!(outside(&mut world), json!([]));
    world.lose_quorum();
    // The members that probing would find.
    world.services.bootstrap.outside_quorum = BTreeSet::from(["a".to_owned(), "c".to_owned()]);
    assert_eq!(outside(&mut world), json!(["a", "c"]));
}

#[test]
fn connection_scores_have_cephs_shape() {
    let mut world = World::new();
    let tracker = &mut world.services.connection_scores;
    tracker.half_life_s = 43_200.0;
    let report = tracker.reports.entry(0).or_default();
    report.history.insert(1, 0.5);
    report.current.insert(1, true);
    let reply = socket(&mut world, "connection scores dump");
    let shown: Value = serde_json::from_slice(&reply.output).unwrap();
    assert_eq!((&shown["rank"], &shown["half_life"]), (&json!(0), &json!(43_200.0)));
    let peer = json!([{"peer_rank": 1, "peer_score": 0.5, "peer_alive": true}]);
    assert_eq!(shown["reports"][0]["peer_scores"], peer);
    assert_eq!(socket(&mut world, "connection scores reset").code, 0);

    // Ceph 16 prints objects with the same key for all entries.
    let mut old = World::of_release(Release::Pacific);
    old.services.connection_scores.clone_from(&world.services.connection_scores);
    let text = String::from_utf8(socket(&mut old, "connection scores dump").output.to_vec()).unwrap();
    assert!(text.contains("\"reports\": {\n        \"report\": {\n            \"rank\": 0,"), "{text}");
    assert!(text.contains("\"peer_scores\": {\n                \"peer\": {\n"), "{text}");
    assert_eq!(world.services.take_consensus_commands(), [ConsensusCommand::ResetConnectionScores]);
}

#[test]
fn a_monitor_that_the_quorum_needs_leaves_it_only_by_force() {
    let mut world = World::new();
    world.view.members = [Rank(0), Rank(1)].into();
    world.form_quorum();
    let reply = socket(&mut world, "quorum exit");
    assert_eq!((reply.code, reply.message.contains("'quorum enter'")), (-1, true), "{}", reply.message);
    assert!(world.services.take_consensus_commands().is_empty());
    let admin = world.open_session(1, "client.admin", "allow *");
    tell(&mut world, admin, &json!({"prefix": "quorum exit", "yes_i_really_mean_it": true}));
    assert_eq!(world.services.take_consensus_commands(), [ConsensusCommand::QuorumExit]);
}

#[test]
fn socket_and_tell_commands_are_audited() {
    let mut world = World::new();
    let admin = world.open_session(1, "client.admin", "allow *");
    tell(&mut world, admin, &json!({"prefix": "mon_status"}));
    tell(&mut world, admin, &json!({"prefix": "quorum enter"}));
    tell(&mut world, admin, &json!({"prefix": "config set", "var": "debug_mon", "val": ["secret"]}));
    socket(&mut world, "quorum exit");
    world.advance_secs(10);
    let text = world.text(&json!({"prefix": "log last", "num": 20, "channel": "audit"}));
    for line in [
        "entity='client.admin' cmd='quorum enter': dispatch",
        "entity='client.admin' cmd='config set': dispatch",
        "from='admin socket' entity='admin socket' cmd='quorum exit': dispatch",
    ] {
        assert_eq!(text.matches(line).count(), 1, "{line}: {text}");
    }
    assert!(!text.contains("mon_status") && !text.contains("secret"), "{text}");
}

#[test]
fn mon_status_has_the_units_and_sections_of_ceph_mon() {
    let mut world = World::new();
    let status = |world: &mut World| json_of(Some(socket(world, "mon_status")));
    world.services.started = Some(world.now.mono);
    world.now.mono += Duration::from_secs(3);
    assert_eq!((&status(&mut world)["uptime"], status(&mut world).get("sync")), (&json!(3000), None));

    let sync = SyncStatus { provider: addrs(3301).to_string(), ..SyncStatus::default() };
    Arc::make_mut(&mut world.services.published).sync = Some(sync);
    world.services.bootstrap.sync_session = (7, Version(90));
    world.services.bootstrap.extra_probe_peers.insert(addrs(3309));
    let shown = status(&mut world);
    let sync = json!({"sync_provider": addrs(3301).to_string(), "sync_cookie": 7, "sync_start_version": 90});
    assert_eq!((&shown["sync"], &shown["sync_provider"]), (&sync, &json!([])));
    assert_eq!(shown["extra_probe_peers"][0]["addrvec"][0]["addr"], "127.0.0.1:3309");
}

#[test]
fn sync_force_accepts_the_flag_of_every_release() {
    let mut world = World::new();
    let admin = world.open_session(1, "client.admin", "allow *");
    assert_eq!(tell(&mut world, admin, &json!({"prefix": "sync_force", "validate": "x"})).unwrap().code, -1);
    for (name, value) in
        [("validate", json!("--yes-i-really-mean-it")), ("yes_i_really_mean_it", json!(true))]
    {
        let reply = json_of(tell(&mut world, admin, &json!({"prefix": "sync_force", name: value})));
        assert_eq!(reply, json!({"ret": 0, "msg": "forcing store sync the next time the monitor starts"}));
    }
}

#[test]
fn connection_scores_show_the_configured_persist_interval() {
    let mut world = World::with_options(Release::Reef, &[("mon_con_tracker_persist_interval", "25")]);
    assert_eq!(json_of(Some(socket(&mut world, "connection scores dump")))["persist_interval"], 25);
}

#[test]
fn sessions_show_the_last_osd_map_sent() {
    let mut world = World::new();
    let client = world.open_session(1, "client.admin", "allow *");
    let what = [("osdmap".to_owned(), SubscribeItem { start: Version(1), flags: 0 })].into();
    world.client_send(client, 0, MMonSubscribe { what, hostname: String::new() });
    let epoch = world.services.osdmap().epoch.0;
    assert_eq!(json_of(Some(socket(&mut world, "sessions")))[0]["osd_epoch"], epoch);
}

#[test]
fn queries_are_audited_at_level_debug_but_probes_are_not() {
    let mut world = World::new();
    let admin = world.open_session(1, "client.admin", "allow *");
    tell(&mut world, admin, &json!({"prefix": "sessions"}));
    socket(&mut world, "mon_status");
    world.advance_secs(10);
    let text = world.text(&json!({"prefix": "log last", "num": 20, "level": "debug", "channel": "audit"}));
    let line = text.lines().find(|line| line.ends_with("cmd='sessions' args=[]: dispatch"));
    assert!(line.is_some_and(|line| line.contains("[DBG]")) && !text.contains("mon_status"), "{text}");
}

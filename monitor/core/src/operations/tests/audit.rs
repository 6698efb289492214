//! Commands and their senders in the audit log.

use mon_types::id::{Rank, Version};
use mon_types::message::{MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::json;

use super::harness::{World, addrs};
use crate::effect::{Effect, Level};

#[test]
fn noop_writes_are_audited_and_reads_are_not() {
    let mut world = World::of_release(Release::Reef);
    let session = world.open_session(1, "client.x", "allow *");
    assert_eq!(world.run_as(session, &json!({"prefix": "mon rm", "name": "nobody"})).code, 0);
    world.run_as(session, &json!({"prefix": "health"}));
    world.run_as(session, &json!({"prefix": "config-key set", "key": "k", "val": "secret"}));
    let audit = world.text(&json!({"prefix": "log last", "channel": "audit"}));
    let lines: Vec<_> = audit.lines().map(|line| line.split_once("from=").unwrap().1).collect();
    let from = "'client.4101 v2:127.0.0.1:0/0' entity='client.x'";
    let expected = [
        format!(r#"{from} cmd=[{{"prefix": "mon rm", "name": "nobody"}}]: dispatch"#),
        format!(r#"{from} cmd='[{{"prefix": "config-key set", "key": "k"}}]': finished"#),
    ];
    assert_eq!(lines, expected);
}

fn audit_lines(world: &mut World, part: &str) -> usize {
    let text = world.text(&json!({"prefix": "log last", "num": 1000, "channel": "audit"}));
    text.lines().filter(|line| line.contains(part) && line.contains("dispatch")).count()
}

#[test]
fn reads_of_secrets_are_audited_without_a_commit_for_each() {
    let mut world = World::new();
    let set = json!({"prefix": "config-key set", "key": "k", "val": "v"});
    assert_eq!(world.run(&set).code, 0);
    world.advance_secs(10);
    let admin = world.open_session(1, "client.admin", "allow *");
    let before = world.values;
    let reads = [
        json!({"prefix": "auth get", "entity": "client.admin"}),
        json!({"prefix": "auth print-key", "entity": "client.admin"}),
        json!({"prefix": "auth get-key", "entity": "client.admin"}),
        json!({"prefix": "auth export"}),
        json!({"prefix": "auth ls"}),
        json!({"prefix": "config-key get", "key": "k"}),
        json!({"prefix": "config-key dump"}),
        json!({"prefix": "auth get-or-create", "entity": "client.admin"}),
    ];
    for _ in 0..3 {
        for read in &reads[..7] {
            assert_eq!(world.run_as(admin, read).code, 0, "{read}");
        }
        // Over a session its result would be cached, because it might have created a key.
        assert_eq!(world.run(&reads[7]).code, 0);
        assert_eq!(world.run_as(admin, &json!({"prefix": "config-key ls"})).code, 0);
    }
    world.advance_secs(10);
    assert_eq!(world.values, before);
    world.advance_secs(60);
    assert_eq!(world.values, before + 1);
    for read in &reads {
        let name = format!("entity='client.admin' cmd={{\"prefix\": {}", read["prefix"]);
        assert_eq!(audit_lines(&mut world, &name), 1, "{name}");
    }
    assert_eq!(audit_lines(&mut world, "config-key ls"), 0);
    world.advance_secs(120);
    assert_eq!(world.values, before + 1);
}

#[test]
fn audited_reads_are_flushed_when_many_are_pending() {
    let mut world = World::new();
    world.advance_secs(10);
    let before = world.values;
    for number in 0..600 {
        assert_eq!(world.run(&json!({"prefix": "config-key get", "key": format!("k{number}")})).code, -2);
    }
    assert_eq!(world.values, before + 2);
}

#[test]
fn peon_reports_reads_of_secrets_to_the_leader() {
    let mut world = World::new();
    world.view.is_leader = false;
    (world.view.leader, world.view.leader_addrs) = (Rank(1), addrs(3301));
    world.form_quorum();
    let reported = |world: &mut World| -> Vec<String> {
        let sent = world.sent_to(&addrs(3301)).into_iter();
        let logs = sent.filter_map(|message| if let Message::Log(log) = message { Some(log) } else { None });
        logs.flat_map(|log| log.entries).map(|entry| entry.message).collect()
    };
    world.advance_secs(10);
    world.run(&json!({"prefix": "auth get", "entity": "client.admin"}));
    reported(&mut world);
    world.advance_secs(10);
    assert!(!reported(&mut world).iter().any(|line| line.contains("auth get")));
    world.advance_secs(60);
    assert!(reported(&mut world).iter().any(|line| line.contains("auth get")));

    // More reads within one tick than a monitor keeps.
    let mut lines = Vec::new();
    for number in 0..20 * 256 {
        world.run(&json!({"prefix": "config-key get", "key": format!("k{number}")}));
        lines.extend(reported(&mut world));
        let is_logged =
            |effect| matches!(effect, Effect::Log(Level::Info, text) if text.contains("config-key get"));
        assert!(world.effects.drain(..).any(is_logged));
    }
    assert_eq!(lines.iter().filter(|line| line.contains("config-key get")).count(), 20 * 256);
}

#[test]
fn a_change_is_audited_whole_and_a_long_argument_hides_no_other() {
    for namespaces in [25, 2500] {
        let mut world = World::new();
        world.run(&json!({"prefix": "auth add", "entity": "client.x"}));
        let grants = vec!["profile rbd pool=volumes namespace=project"; namespaces].join(", ");
        let command =
            json!({"caps": ["osd", grants, "mon", "allow *"], "entity": "client.x", "prefix": "auth caps"});
        let reader = world.open_session(1, "client.r", "allow r");
        assert_eq!((world.run_as(reader, &command).code, world.run(&command).code), (-13, 0));
        let audit = world.text(&json!({"prefix": "log last", "channel": "audit"}));
        assert_eq!(audit.matches(r#""entity": "client.x", "prefix": "auth caps""#).count(), 3);
        let finished = audit.lines().last().unwrap();
        assert!(finished.contains(&format!(r#""{grants}", "mon", "allow *"]"#)));
        assert!(audit.len() - finished.len() < 12 << 10);
    }
}

#[test]
fn a_subscription_to_config_keys_is_audited() {
    let mut world = World::new();
    let session = world.open_session(1, "client.x", "allow *");
    let what = [("kv:dm-crypt/".to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
    world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
    world.advance_secs(60);
    assert_eq!(audit_lines(&mut world, r#"{"prefix": "config-key watch", "key": "dm-crypt/"}"#), 1);
}

#[test]
fn a_command_can_be_followed_in_the_debug_log() {
    let mut world = World::new();
    let set = json!({"prefix": "config-key set", "key": "k", "val": "secret"});
    let lines = |world: &mut World| -> Vec<String> {
        let log =
            |effect: Effect| if let Effect::Log(Level::Debug, text) = effect { Some(text) } else { None };
        world.effects.drain(..).filter_map(log).filter(|text| text.starts_with("command ")).collect()
    };
    let admin = world.open_session(1, "client.admin", "allow *");
    world.run_as(admin, &set);
    assert_eq!(lines(&mut world), Vec::<String>::new());
    world.services.state.settings.trace_commands = true;
    world.run_as(admin, &set);
    let trace = lines(&mut world);
    assert!(trace[0].ends_with(r#"): {"prefix": "config-key set", "key": "k"}"#), "{trace:?}");
    assert!(trace[1].ends_with("answered with 0 after 0 ms"), "{trace:?}");
    world.run_as(admin, &json!({"prefix": "no such thing", "val": "secret"}));
    let trace = lines(&mut world);
    assert!(trace[0].ends_with("): no such thing") && trace[1].contains("answered with -22"), "{trace:?}");

    world.view.is_leader = false;
    (world.view.leader, world.view.leader_addrs) = (Rank(1), addrs(3301));
    world.form_quorum();
    world.client_send(admin, 9, super::harness::command_message(&set));
    let trace = lines(&mut world);
    assert!(
        trace[1].contains("command 9 of client.admin (client.4101 ")
            && trace[1].contains("forwarded to the leader")
    );
}

#[test]
fn reads_of_secrets_are_committed_before_a_shutdown() {
    let mut world = World::new();
    world.run(&json!({"prefix": "auth export"}));
    assert!(world.with(|services, cx| services.delay_shutdown(cx)));
    world.settle();
    assert_eq!(audit_lines(&mut world, "auth export"), 1);
}

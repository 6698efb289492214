//! The cluster log and health.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::entity::EntityInstanceName;
use mon_types::id::Rank;
use mon_types::kv::KvRead;
use mon_types::log::{LogEntry, Priority};
use mon_types::message::{MLog, Message, ScrubResult};
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::json;

use super::harness::{World, addrs, fsid};
use crate::effect::{CommandReply, Effect};
use crate::event::{DiskUse, IdOrigin};
use crate::quorum::{ConsensusCommand, Difference, ScrubReport};

pub(super) fn entry(number: u32, channel: &str) -> LogEntry {
    LogEntry {
        name: "client.x".parse().unwrap(),
        rank: EntityInstanceName { kind: 8, number: 5 },
        addrs: addrs(0),
        stamp: UTime { sec: 1_000_000 + number, nsec: 0 },
        seq: number.into(),
        priority: Priority::INFO,
        message: format!("entry {number}"),
        channel: channel.into(),
        tail: Default::default(),
    }
}

#[test]
fn log_lines_are_in_order_in_every_release_format() {
    for release in [Release::Pacific, Release::Reef, Release::Tentacle] {
        let mut world = World::of_release(release);
        for i in 0..130 {
            let text = format!("line {i}");
            assert_eq!(world.run(&json!({"prefix": "log", "logtext": [text, "of text"]})).code, 0);
        }
        let last = world.text(&json!({"prefix": "log last", "num": 3}));
        let lines: Vec<_> = last.lines().collect();
        assert_eq!(lines.len(), 3, "{release}: {last}");
        assert!(lines[2].ends_with("client.admin (client.?) 0 : cluster [INF] line 129 of text"), "{last}");
        let json = world.json(json!({"prefix": "log last", "num": 2, "channel": "cluster"}));
        assert_eq!(json[1]["message"], "line 129 of text");
        // A restarted process reads the same state.
        let fresh = world.restarted().unwrap();
        assert_eq!(fresh.versions()["logm"], world.services.versions()["logm"]);
        let audit = world.text(&json!({"prefix": "log last", "num": 5, "channel": "audit"}));
        let command = r#"{"prefix": "log", "logtext": ["line 129", "of text"]}"#;
        let dispatch = match release {
            Release::Tentacle => format!("cmd={command} : dispatch\n"),
            _ => format!("cmd=[{command}]: dispatch\n"),
        };
        assert!(audit.contains(&dispatch), "{audit}");
        assert!(audit.ends_with(&format!("cmd='[{command}]': finished\n")), "{audit}");
    }
}

/// Found by the simulator: after a clock had jumped back, the newest entry was missing.
#[test]
fn log_last_has_the_newest_entries_of_a_channel_whatever_their_stamps() {
    for release in [Release::Pacific, Release::Tentacle] {
        let mut world = World::of_release(release);
        let session = world.open_session(1, "client.x", "allow *");
        for number in [3, 2, 1] {
            let entries = vec![entry(number, "cephadm")];
            world.client_send(session, 1, MLog { fsid: fsid(), entries, ..MLog::default() });
        }
        let last = world.json(json!({"prefix": "log last", "num": 2, "channel": "cephadm"}));
        assert_eq!([&last[0]["message"], &last[1]["message"]], ["entry 2", "entry 1"], "{release}");
    }
}

/// Found by the simulator: a restart forgot the entries before the newest full value, so a resent one was written
/// again.
#[test]
fn resent_entry_is_deduplicated_after_a_restart_at_any_version() {
    for release in [Release::Pacific, Release::Tentacle] {
        let mut world = World::of_release(release);
        for number in 1..=120 {
            let log = MLog { fsid: fsid(), entries: vec![entry(number, "cluster")], ..MLog::default() };
            let session = world.open_session(2 * u64::from(number), "client.x", "allow *");
            world.client_send(session, 1, log.clone());
            let version = world.store.read_u64("logm", "last_committed").unwrap();
            world.services = world.restarted().unwrap();
            world.form_quorum();
            let session = world.open_session(2 * u64::from(number) + 1, "client.x", "allow *");
            world.effects.clear();
            world.client_send(session, 1, log);
            assert_eq!(world.take_replies(session).len(), 1, "entry {number} is acknowledged");
            let text = world.text(&json!({"prefix": "log last", "num": 1000}));
            let line = format!("entry {number}");
            let times = text.lines().filter(|shown| shown.ends_with(&line)).count();
            assert_eq!(times, 1, "{release}: {line} at {version:?}");
        }
    }
}

#[test]
fn large_multi_channel_versions_are_counted_and_deduplicated() {
    let mut world = World::new();
    let session = world.open_session(1, "client.x", "allow *");
    let entry = |number: u32| entry(number, if number.is_multiple_of(3) { "cephadm" } else { "cluster" });
    // The last batch repeats the newest hundred entries, which span three versions.
    for numbers in [0..150, 150..300, 300..330, 330..360, 260..360] {
        world.client_send(
            session,
            1,
            MLog { fsid: fsid(), entries: numbers.map(entry).collect(), ..MLog::default() },
        );
    }
    for (channel, count, last) in [("cephadm", 120, "entry 357\n"), ("cluster", 240, "entry 359\n")] {
        let text = world.text(&json!({"prefix": "log last", "num": 1000, "channel": channel}));
        assert_eq!((text.matches("[INF] entry").count(), text.contains(last)), (count, true), "{text}");
    }
}

#[test]
fn secrets_stay_out_of_the_audit_log() {
    let mut world = World::new();
    world.run(&json!({"prefix": "config-key set", "key": "k", "val": "hush"}));
    world.run(&json!({"prefix": "config-key set", "key": "k2", "val": "hush"}));
    let audit = world.text(&json!({"prefix": "log last", "channel": "audit"}));
    assert!(audit.contains("config-key set") && !audit.contains("hush"), "{audit}");
}

#[test]
fn the_log_is_offered_to_the_log_file() {
    let mut world = World::new();
    world.effects.clear();
    world.run(&json!({"prefix": "log", "logtext": ["hello"]}));
    let logged = world.effects.iter().any(|effect| match effect {
        Effect::ClusterLog(entries) => entries.iter().any(|entry| entry.message == b"hello"),
        _ => false,
    });
    assert!(logged);
}

#[test]
fn mon_down_is_raised_muted_and_cleared() {
    let mut world = World::of_release(Release::Reef);
    assert_eq!(world.text(&json!({"prefix": "health"})), "HEALTH_OK\n");
    world.lose_quorum();
    world.view.members = BTreeSet::from([Rank(0), Rank(1)]);
    world.form_quorum();
    let text = world.text(&json!({"prefix": "health", "detail": "detail"}));
    assert!(text.starts_with("HEALTH_WARN 1/3 mons down, quorum a,b\n[WRN] MON_DOWN: "), "{text}");
    assert!(text.contains("    mon.c (rank 2) addr v2:127.0.0.1:3302/0 is down (out of quorum)\n"), "{text}");
    let muted = world.run(&json!({"prefix": "health mute", "code": "MON_DOWN", "ttl": "1h"}));
    assert_eq!(muted.code, 0);
    assert_eq!(world.text(&json!({"prefix": "health"})), "HEALTH_OK (muted: MON_DOWN(60m))\n");
    let json = world.json(json!({"prefix": "health"}));
    assert_eq!(
        (&json["checks"]["MON_DOWN"]["muted"], &json["mutes"][0]["sticky"]),
        (&json!(true), &json!(false))
    );
    world.advance_secs(3700);
    assert!(world.text(&json!({"prefix": "health"})).starts_with("HEALTH_WARN"));
    world.lose_quorum();
    world.view.members.insert(Rank(2));
    world.form_quorum();
    assert_eq!(world.text(&json!({"prefix": "health"})), "HEALTH_OK\n");
    let log = world.text(&json!({"prefix": "log last"}));
    assert!(log.contains("[WRN] Health check failed: 1/3 mons down, quorum a,b (MON_DOWN)"), "{log}");
    assert!(log.contains("Cluster is now healthy"), "{log}");
    assert_eq!(world.run(&json!({"prefix": "health mute", "code": "NOPE"})).code, -2);
}

#[test]
fn a_nearly_full_disk_raises_a_health_check_and_stops_no_write() {
    let mut world = World::of_release(Release::Reef);
    let mut disk = DiskUse { bytes_total: 1000, bytes_available: 200, bytes_store: 10 };
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    world.settle();
    let text = world.text(&json!({"prefix": "health", "detail": "detail"}));
    assert!(
        text.contains("MON_DISK_LOW: mon a is low on available space\n    mon.a has 20% avail"),
        "{text}"
    );
    disk.bytes_available = 40;
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    world.settle();
    assert!(world.text(&json!({"prefix": "health"})).starts_with("HEALTH_ERR"));
    assert_eq!(world.run(&json!({"prefix": "config-key set", "key": "k", "val": "x"})).code, 0);
}

#[test]
fn insecure_global_id_reclaim_is_reported() {
    let mut world = World::of_release(Release::Reef);
    super::health_checks::set(&mut world, "auth_allow_insecure_global_id_reclaim", "true");
    world.id_origin = IdOrigin::ReclaimedInsecurely;
    world.open_session(1, "client.old", "allow r");
    world.with(|services, cx| services.set_disk_usage(cx, DiskUse::default()));
    world.settle();
    let text = world.text(&json!({"prefix": "health", "detail": "detail"}));
    let expected =
        "AUTH_INSECURE_GLOBAL_ID_RECLAIM: client is using insecure global_id reclaim\n    client.old at ";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn entries_have_keys_of_their_own_from_quincy_on() {
    let mut world = World::new();
    world.run(&json!({"prefix": "log", "logtext": ["hello"]}));
    let keys = world.store.scan("logm", "cluster/", 10).unwrap();
    assert!(keys.iter().any(|(key, _)| key == "cluster/00000000"), "{keys:?}");
}

/// Measured with ceph-mon 20.2.4, whose policy and keys were changed one by one.
#[test]
fn insecure_key_types_are_reported_since_tentacle() {
    let mut world = World::of_release(Release::Reef);
    assert_eq!(world.text(&json!({"prefix": "health"})), "HEALTH_OK\n");

    let mut world = World::new();
    let codes = |world: &mut World| -> Vec<(String, String, i64)> {
        let health = world.json(json!({"prefix": "health", "detail": "detail"}));
        let checks = health["checks"].as_object().unwrap();
        let gist = |(code, check): (&String, &serde_json::Value)| {
            let severity = check["severity"].as_str().unwrap().to_owned();
            (code.clone(), severity, check["summary"]["count"].as_i64().unwrap())
        };
        checks.iter().map(gist).collect()
    };
    let expected = |all: &[(&str, &str, i64)]| -> Vec<(String, String, i64)> {
        all.iter().map(|(code, severity, count)| ((*code).into(), (*severity).into(), *count)).collect()
    };
    // The default policy allows both types and creates keys that every client supports: admin and six bootstrap
    // keys.
    let compatible = [
        ("AUTH_INSECURE_CLIENT_KEY_TYPE", "HEALTH_WARN", 7),
        ("AUTH_INSECURE_KEYS_ALLOWED", "HEALTH_WARN", 1),
        ("AUTH_INSECURE_KEYS_CREATABLE", "HEALTH_WARN", 1),
    ];
    assert_eq!(codes(&mut world), expected(&compatible));
    world.run(&json!({"prefix": "auth add", "entity": "osd.0"}));
    assert_eq!(codes(&mut world)[3], ("AUTH_INSECURE_SERVICE_KEY_TYPE".into(), "HEALTH_ERR".into(), 1));
    let text = world.text(&json!({"prefix": "health", "detail": "detail"}));
    assert!(text.starts_with("HEALTH_ERR "), "{text}");
    assert!(text.contains("\n    entity osd.0 using insecure key type: aes\n"), "{text}");
    assert!(text.contains("\n    insecure cipher aes allowed for auth\n"), "{text}");

    world.run(&json!({"prefix": "auth rm", "entity": "osd.0"}));
    let set = json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes"});
    assert_eq!(world.run(&set).code, 0);
    world.run(&json!({"prefix": "auth wipe-rotating-service-keys"}));
    let names: Vec<String> = codes(&mut world).into_iter().map(|(code, ..)| code).collect();
    let more = ["AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE", "AUTH_INSECURE_SERVICE_TICKETS"];
    assert!(more.iter().all(|code| names.iter().any(|name| name == code)), "{names:?}");
}

pub(super) fn log(world: &mut World) -> Vec<String> {
    let log = world.text(&json!({"prefix": "log last", "num": 1000}));
    log.lines().filter_map(|line| Some(line.split_once(" : cluster ")?.1.to_owned())).collect()
}

/// Calls an election and forms the quorum again. `world.view` determines the leader.
pub(super) fn election(world: &mut World) {
    world.with(|services, cx| services.election_called(cx));
    world.lose_quorum();
    world.form_quorum();
}

#[test]
fn elections_are_in_the_log_with_the_next_change_or_soon() {
    let mut world = World::new();
    let first = log(&mut world);
    let leader = "[INF] mon.a is new leader, mons a,b,c in quorum (ranks 0,1,2)";
    assert!(first.contains(&leader.to_owned()), "{first:?}");
    // Three elections in a row cause no commit each, but one for all of them.
    let before = world.values;
    world.view.members = BTreeSet::from([Rank(0), Rank(2)]);
    (0..3).for_each(|_| election(&mut world));
    world.advance_secs(5);
    let lines = log(&mut world);
    let count = |lines: &[String], text: &str| lines.iter().filter(|line| line.ends_with(text)).count();
    assert_eq!(count(&lines, "mon.a calling monitor election"), 3);
    assert_eq!(count(&lines, "mon.a is new leader, mons a,c in quorum (ranks 0,2)"), 3);
    assert!(
        world.values <= before + 2,
        "{} values: health and the batched log entries",
        world.values - before
    );
    let before = world.values;
    election(&mut world);
    assert_eq!(world.values, before, "nothing is committed before it is due");
    world.advance_secs(5);
    assert_eq!((world.values, count(&log(&mut world), "calling monitor election")), (before + 1, 4));
    (0..20).for_each(|_| world.advance_secs(5));
    assert_eq!(world.values, before + 1, "an idle cluster commits nothing");
    // The entry is committed with the next value.
    election(&mut world);
    world.run(&json!({"prefix": "config-key set", "key": "k", "val": "v"}));
    world.advance_secs(5);
    assert_eq!((world.values, count(&log(&mut world), "calling monitor election")), (before + 2, 5));
}

#[test]
fn peon_resends_its_election_entries_until_they_are_committed() {
    let mut world = World::new();
    world.view.is_leader = false;
    world.view.leader = Rank(1);
    world.view.leader_addrs = addrs(3301);
    (0..30).for_each(|_| election(&mut world));
    world.effects.clear();
    let reported = |world: &mut World| -> Vec<LogEntry> {
        world.advance_secs(5);
        let sent = world.sent_to(&addrs(3301)).into_iter().filter_map(|message| match message {
            Message::Log(log) => Some(log.entries),
            _ => None,
        });
        sent.flatten().collect()
    };
    let entries = reported(&mut world);
    assert_eq!(entries.len(), 16, "the latest of many");
    assert!(entries.iter().all(|entry| entry.message == "mon.a calling monitor election"));
    assert_eq!(reported(&mut world), entries, "the first message may be lost");

    // The leader commits them once, however often they arrive.
    let mut leader = World::new();
    for _ in 0..2 {
        let news = MLog { fsid: fsid(), entries: entries.clone(), ..MLog::default() };
        leader.peer_send(&addrs(3300), news);
    }
    let lines = log(&mut leader);
    assert_eq!(lines.iter().filter(|line| line.ends_with("calling monitor election")).count(), 16);

    // Committed entries are not resent.
    let value = mon_types::log::LogIncremental::Keyed { entries, pruned_to: Default::default() };
    let mut commit = mon_types::kv::Transaction::new();
    let next = world.services.versions()["logm"].next();
    commit.put_version("logm", next, mon_types::encode::Encode::to_bytes(&value));
    commit.put_u64("logm", "last_committed", next.0);
    mon_store::KvStore::apply(&world.store, &[commit], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    assert_eq!(reported(&mut world), []);
}

/// Measured with ceph-mon 16.2.15 and such a keyring.
#[test]
fn unparsable_caps_are_a_health_error() {
    for release in [Release::Pacific, Release::Reef] {
        let mut world = World::of_release(release);
        let mut auth = mon_types::auth::EntityAuth::new(
            mon_types::crypto_key::CryptoKey::aes(UTime::default(), [5; 16]),
            release,
        );
        auth.set_caps("mon", "allow bogus");
        auth.set_caps("osd", "allow rwx auid 123");
        // Commands reject such caps; they can only come from an existing store or a ceph-mon leader.
        let name: mon_types::entity::EntityName = "client.bad".parse().unwrap();
        let change = mon_types::key_server::KeyServerChange::Add { name, auth };
        let value =
            mon_types::key_server::AuthIncremental(vec![mon_types::key_server::AuthChange::Keys(change)]);
        let next = world.services.versions()["auth"].next();
        let mut commit = mon_types::kv::Transaction::new();
        commit.put_version("auth", next, mon_types::encode::Encode::to_bytes(&value));
        commit.put_u64("auth", "last_committed", next.0);
        mon_store::KvStore::apply(&world.store, &[commit], true).unwrap();
        world.with(|services, cx| services.refresh(cx).unwrap());
        world.settle();
        let text = world.text(&json!({"prefix": "health", "detail": "detail"}));
        assert!(text.starts_with("HEALTH_ERR 1 auth entities have invalid capabilities\n"), "{text}");
        let detail = "client.bad mon capability parse failed, stopped at 'allow bogus' of 'allow bogus'";
        assert!(text.contains(detail), "{text}");
        world.advance_secs(5);
        let before = world.values;
        (0..5).for_each(|_| world.advance_secs(5));
        assert_eq!(world.values, before);
        assert_eq!(world.run(&json!({"prefix": "health mute", "code": "AUTH_BAD_CAPS"})).code, 0);
        assert!(world.text(&json!({"prefix": "health"})).starts_with("HEALTH_OK (muted: AUTH_BAD_CAPS)"));
        world.run(&json!({"prefix": "auth rm", "entity": "client.bad"}));
        assert_eq!(world.text(&json!({"prefix": "health"})), "HEALTH_OK\n");
    }
}

#[test]
fn a_second_scrub_is_rejected_and_logged() {
    let mut world = World::new();
    world.services.set_scrubbing(true);
    assert_eq!(world.run(&json!({"prefix": "mon scrub"})).code, -16);
    assert!(world.services.take_consensus_commands().is_empty());
    world.advance_secs(10);
    let text = world.text(&json!({"prefix": "log last"}));
    assert!(text.contains("cluster [INF] scrub already in progress\n"), "{text}");
}

#[test]
fn scrub_results_are_logged_on_an_idle_cluster() {
    let mut world = World::new();
    let reply = world.run(&json!({"prefix": "mon scrub"}));
    assert_eq!(reply, CommandReply::default());
    assert_eq!(world.services.take_consensus_commands(), [ConsensusCommand::Scrub]);
    let members = BTreeSet::from([0, 1, 2].map(Rank));
    let keys = BTreeMap::from([("auth".to_owned(), 7), ("kv".to_owned(), 4)]);
    let mut report = ScrubReport { members, keys, differences: Vec::new() };
    world.with(|services, cx| services.scrubbed(cx, &report));
    world.advance_secs(10);
    let last = json!({"prefix": "log last", "num": 3, "level": "debug"});
    let text = world.text(&last);
    assert!(text.ends_with("cluster [DBG] scrub ok on 0,1,2: ScrubResult(keys {auth=7,kv=4})\n"), "{text}");

    let result =
        |sum| ScrubResult { prefix_keys: [("kv".into(), 4)].into(), prefix_crc: [("kv".into(), sum)].into() };
    report.differences.push(Difference {
        leader: Rank(0),
        member: Rank(2),
        leader_result: result(1),
        member_result: result(2),
    });
    world.with(|services, cx| services.scrubbed(cx, &report));
    world.advance_secs(10);
    let text = world.text(&last);
    let ends = [
        "scrub mismatch",
        " mon.0 ScrubResult(keys {kv=4} crc {kv=1})",
        " mon.2 ScrubResult(keys {kv=4} crc {kv=2})",
    ];
    for (line, end) in text.lines().zip(ends) {
        assert!(line.ends_with(&format!("cluster [ERR] {end}")), "{text}");
    }
}

#[test]
fn health_reports_monitors_without_authentication() {
    let mut world = World::new();
    let detail = json!({"prefix": "health", "detail": "detail"});
    assert!(!world.text(&detail).contains("AUTH_NOT_REQUIRED"));
    world.services.state.settings.allow_none = true;
    world.services.state.settings.allow_keyless_daemons = true;
    world.advance_secs(10);
    let text = world.text(&detail);
    let summary = "[WRN] AUTH_NOT_REQUIRED: mon a is open to everybody, without authentication\n";
    assert!(
        text.starts_with("HEALTH_") && !text.starts_with("HEALTH_OK") && text.contains(summary),
        "{text}"
    );
    assert!(text.contains("    mon.a has auth_service_required = none: "), "{text}");
    assert!(text.contains("    mon.a has auth_cluster_required = none: "), "{text}");
    world.run(&json!({"prefix": "config set", "who": "mon", "name": "mon_warn_on_auth_not_required", "value": "false"}));
    world.advance_secs(10);
    assert!(!world.text(&detail).contains("AUTH_NOT_REQUIRED"));
}

#[test]
fn health_reports_a_monitor_that_needs_a_restart_for_its_new_address() {
    let mut world = World::new();
    let mut moved_to = |addrs: &str| {
        assert_eq!(world.run(&json!({"prefix": "mon set-addrs", "name": "a", "addrs": addrs})).code, 0);
        world.advance_secs(10);
        world.text(&json!({"prefix": "health", "detail": "detail"}))
    };
    let text = moved_to("v2:127.0.0.1:3310");
    assert!(text.contains("MON_MOVED: mon a is not where the monmap says"), "{text}");
    assert!(
        text.contains("mon.a listens at v2:127.0.0.1:3300/0, and the monmap has v2:127.0.0.1:3310/0"),
        "{text}"
    );
    let text = moved_to("[v2:127.0.0.1:3300,v1:127.0.0.1:6789]");
    assert!(!text.contains("MON_MOVED"), "{text}");
}

#[test]
fn a_burst_of_tell_commands_displaces_no_entry() {
    let mut world = World::new();
    election(&mut world);
    for _ in 0..40 {
        world.with(|services, cx| {
            crate::service::log::report_tell_command(&mut services.state.local_context(cx), "told".into());
        });
    }
    world.advance_secs(5);
    let audit = world.text(&json!({"prefix": "log last", "num": 1000, "channel": "audit"}));
    assert_eq!(audit.matches("[INF] told").count(), 40);
    assert!(log(&mut world).iter().any(|line| line.ends_with("calling monitor election")));
}

#[test]
fn a_former_leader_sends_its_deferred_entries_to_the_new_one() {
    let mut world = World::new();
    world.with(|services, cx| {
        let round = &mut services.state.round(cx);
        crate::service::log::write_lazily(round, Priority::WARN, "cluster", "deferred".into());
    });
    let view = &mut world.view;
    (view.is_leader, view.leader, view.leader_addrs) = (false, Rank(1), addrs(3301));
    election(&mut world);
    world.advance_secs(5);
    assert!(world.sent_to(&addrs(3301)).iter().any(|message| {
        matches!(message, Message::Log(log) if log.entries.iter().any(|entry| entry.message == "deferred"))
    }));
}

//! The config database: its subscribers, and its interaction with config keys and the monitor's settings.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::id::Version;
use mon_types::kv::KvRead;
use mon_types::message::{MGetConfig, MMonSubscribe, Message, SubscribeItem};
use serde_json::{Value, json};

use super::harness::World;
use crate::config::Config;
use crate::effect::Effect;
use crate::event::SessionId;

fn set(who: &str, name: &str, value: &str) -> Value {
    json!({"prefix": "config set", "who": who, "name": name, "value": value})
}

fn subscribe(world: &mut World, session: SessionId, name: &str, start: u64, flags: u8) {
    let what = BTreeMap::from([(name.to_owned(), SubscribeItem { start: Version(start), flags })]);
    world.client_send(session, 0, MMonSubscribe { what, hostname: "h".into() });
}

/// Returns the settings in each config message that a session was sent.
fn sent_configs(world: &mut World, session: SessionId) -> Vec<BTreeMap<String, String>> {
    let settings = |message| match message {
        Message::Config(config) => Some(config.config),
        _ => None,
    };
    world.take_replies(session).into_iter().filter_map(|envelope| settings(envelope.message)).collect()
}

fn one(name: &str, value: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(name.to_owned(), value.to_owned())])
}

fn version(world: &World) -> u64 {
    world.store.read_version("config", "last_committed").unwrap().0
}

fn run(world: &mut World, command: &Value) {
    let reply = world.run(command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
}

/// Batches commands behind a value that is in flight. Returns their result codes and the number of values that they
/// needed.
fn run_batch(world: &mut World, commands: &[Value]) -> (Vec<i32>, usize) {
    world.commits = false;
    world.send(&json!({"prefix": "config-key set", "key": "first", "val": "0"}), b"");
    world.settle();
    let requests: Vec<_> = commands.iter().map(|command| world.send(command, b"")).collect();
    world.commits = true;
    world.commit();
    let before = world.values;
    world.settle();
    let codes = requests.into_iter().map(|request| world.reply_to(request).unwrap().code).collect();
    (codes, world.values - before)
}

#[test]
fn subscribers_receive_their_own_settings() {
    let mut world = World::new();
    let osd = world.open_session(1, "osd.3", "allow profile osd");
    let client = world.open_session(2, "client.a", "allow r");
    subscribe(&mut world, osd, "config", 0, 0);
    subscribe(&mut world, client, "config", 0, 0);
    assert_eq!(sent_configs(&mut world, osd), [BTreeMap::new()]);
    assert_eq!(sent_configs(&mut world, client), [BTreeMap::new()]);
    run(&mut world, &set("osd", "osd_max_backfills", "3"));
    assert_eq!(sent_configs(&mut world, osd), [one("osd_max_backfills", "3")]);
    assert_eq!(sent_configs(&mut world, client), []);
    run(&mut world, &set("osd.3", "osd_max_backfills", "4"));
    assert_eq!(sent_configs(&mut world, osd), [one("osd_max_backfills", "4")]);
    run(&mut world, &json!({"prefix": "config rm", "who": "osd.3", "name": "osd_max_backfills"}));
    assert_eq!(sent_configs(&mut world, osd), [one("osd_max_backfills", "3")]);
}

#[test]
fn config_rm_without_a_name_succeeds_and_removes_nothing() {
    let mut world = World::new();
    run(&mut world, &set("mgr", "debug_ms", "1"));
    let before = version(&world);
    run(&mut world, &json!({"prefix": "config rm", "who": "mgr", "key": "debug_ms"}));
    assert_eq!(version(&world), before);
}

#[test]
fn up_to_date_subscriber_waits_for_a_change() {
    let mut world = World::new();
    run(&mut world, &set("global", "debug_ms", "1"));
    let ahead = world.open_session(1, "client.a", "allow r");
    let far = version(&world) + 7;
    subscribe(&mut world, ahead, "config", far, 0);
    let once = world.open_session(2, "client.b", "allow r");
    subscribe(&mut world, once, "config", 0, SubscribeItem::ONETIME);
    assert_eq!(sent_configs(&mut world, ahead), []);
    assert_eq!(sent_configs(&mut world, once), [one("debug_ms", "1/1")]);
    // A repeated one-time subscription gets nothing new, and still ends.
    subscribe(&mut world, once, "config", 0, SubscribeItem::ONETIME);
    run(&mut world, &set("global", "debug_ms", "2"));
    assert_eq!(sent_configs(&mut world, ahead), [one("debug_ms", "2/2")]);
    assert_eq!(sent_configs(&mut world, once), []);
}

#[test]
fn settings_of_other_entities_can_be_requested() {
    let mut world = World::new();
    run(&mut world, &set("osd/class:ssd", "osd_max_backfills", "3"));
    let session = world.open_session(1, "client.a", "allow r");
    let (name, host) = ("osd.0".parse().unwrap(), String::new());
    world.client_send(session, 0, MGetConfig { name, host, device_class: "ssd".into() });
    assert_eq!(sent_configs(&mut world, session), [one("osd_max_backfills", "3")]);
}

#[test]
fn managers_follow_settings_as_config_keys() {
    let mut world = World::new();
    let manager = world.open_session(1, "mgr.x", "allow profile mgr");
    subscribe(&mut world, manager, "kv:config/", 0, 0);
    world.take_replies(manager);
    run(&mut world, &set("mgr", "debug_mgr", "5"));
    match world.take_replies(manager).pop().map(|envelope| envelope.message) {
        Some(Message::KvData(data)) => {
            let change = ("config/mgr/debug_mgr".to_owned(), Some("5/5".into()));
            assert!(data.incremental);
            assert_eq!(data.data, BTreeMap::from([change]));
        }
        other => panic!("unexpected {other:?}"),
    }
}

/// `config-key` can write to the config database. The change is visible immediately, and is sent to subscribers
/// with the next version.
#[test]
fn manually_set_config_keys_take_effect() {
    let mut world = World::new();
    let session = world.open_session(1, "mon.a", "allow r");
    subscribe(&mut world, session, "config", 0, 0);
    sent_configs(&mut world, session);
    let before = version(&world);
    run(&mut world, &json!({"prefix": "config-key set", "key": "config/mon/mon_lease", "val": "8"}));
    assert_eq!(world.text(&json!({"prefix": "config get", "who": "mon.a", "key": "mon_lease"})), "8\n");
    assert_eq!((version(&world), sent_configs(&mut world, session)), (before, vec![]));
    run(&mut world, &set("osd", "debug_ms", "1"));
    assert_eq!(sent_configs(&mut world, session), [one("mon_lease", "8")]);
}

#[test]
fn invalid_entries_are_removed_and_logged() {
    let mut world = World::new();
    run(&mut world, &json!({"prefix": "config-key set", "key": "config/bogus/debug_ms", "val": "1"}));
    let before = version(&world);
    world.advance_secs(5);
    assert_eq!(world.store.read("mon_config_key", "config/bogus/debug_ms").unwrap(), None);
    assert_eq!(version(&world), before + 1);
    let log = world.text(&json!({"prefix": "config log", "num": 1}));
    assert!(log.ends_with("- bogus/debug_ms = 1\n"), "{log}");
    let values = world.values;
    world.advance_secs(5);
    assert_eq!((version(&world), world.values), (before + 1, values));
}

#[test]
fn changes_of_one_value_are_one_version_and_see_each_other() {
    let mut world = World::new();
    let before = version(&world);
    let remove = json!({"prefix": "config rm", "who": "global", "name": "debug_ms"});
    let both = [set("global", "debug_ms", "1"), set("osd", "debug_osd", "2"), remove];
    assert_eq!(run_batch(&mut world, &both), (vec![0; 3], 1));
    assert_eq!(version(&world), before + 1);
    assert_eq!(world.json(json!({"prefix": "config dump"})).as_array().unwrap().len(), 1);
}

#[test]
fn a_reset_has_a_version_of_its_own() {
    let mut world = World::new();
    run(&mut world, &set("global", "debug_ms", "1"));
    let before = version(&world);
    run(&mut world, &set("global", "debug_ms", "2"));
    let reset = json!({"prefix": "config reset", "num": before});
    let (codes, values) =
        run_batch(&mut world, &[set("osd", "debug_osd", "3"), reset, set("osd", "debug_osd", "4")]);
    assert_eq!((codes, values), (vec![0; 3], 3));
    let dump = world.json(json!({"prefix": "config dump"}));
    let shown: Vec<_> = dump.as_array().unwrap().iter().map(|entry| &entry["value"]).collect();
    assert_eq!(shown, ["1/1", "4/4"]);
}

#[test]
fn config_set_sees_config_keys_of_the_same_batch() {
    let mut world = World::new();
    run(&mut world, &set("mon", "mon_lease", "6"));
    let by_hand =
        |value: &str| json!({"prefix": "config-key set", "key": "config/mon/mon_lease", "val": value});
    let lease = json!({"prefix": "config get", "who": "mon", "key": "mon_lease"});
    // `config set` repeats the committed value, which the same batch has just changed.
    let (codes, _) = run_batch(&mut world, &[by_hand("7"), set("mon", "mon_lease", "6")]);
    assert_eq!((codes, world.text(&lease).as_str()), (vec![0; 2], "6.000000\n"));
    let (codes, _) = run_batch(&mut world, &[set("mon", "mon_lease", "8"), by_hand("9")]);
    assert_eq!((codes, world.text(&lease).as_str()), (vec![0; 2], "9\n"));
}

/// Stores created before the config database existed have no version of it.
#[test]
fn first_change_creates_version_two() {
    let mut world = World::new();
    assert_eq!(version(&world), 1);
    assert_eq!(world.text(&json!({"prefix": "config log"})), "--- 1 --- 0.000000 ---\n");
    run(&mut world, &set("global", "debug_ms", "1"));
    assert_eq!(version(&world), 2);
    assert_eq!(world.store.read_version("config", "first_committed").unwrap(), Version(1));
}

#[test]
fn invalid_connection_mode_requires_force() {
    let mut world = World::new();
    let mut junk = set("mon", "ms_mon_service_mode", "zz1");
    let reply = world.run(&junk);
    assert_eq!(reply.code, -22);
    assert!(reply.message.contains("force"), "{}", reply.message);
    junk["force"] = json!(true);
    run(&mut world, &junk);
}

#[test]
fn monitors_apply_their_own_settings() {
    let mut world = World::new();
    let reclaim = set("mon", "auth_allow_insecure_global_id_reclaim", "true");
    run(&mut world, &set("mon.a", "mon_config_key_max_entry_size", "4"));
    world.effects.clear();
    run(&mut world, &reclaim);
    let published = world.effects.iter().rev().find_map(|effect| match effect {
        Effect::PublishAuth(view) => Some(view.allow_insecure_reclaim),
        _ => None,
    });
    assert_eq!(published, Some(true));
    let long = json!({"prefix": "config-key set", "key": "k", "val": "12345"});
    assert_eq!(world.run(&long).code, -27);
    run(&mut world, &json!({"prefix": "config rm", "who": "mon.a", "name": "mon_config_key_max_entry_size"}));
    run(&mut world, &long);
    assert!(world.restarted().unwrap().state.settings.allow_insecure_reclaim);
}

#[test]
fn settings_change_while_the_monitor_runs() {
    let mut world = World::new();
    let set = |text: &str| json!({"prefix": "config-key set", "key": "k", "val": text});
    assert_eq!(world.run(&set("four")).code, 0);
    let mut config = Config::default();
    config.services.mon_key = world.services.state.settings.mon_key.clone();
    config.services.kv_value_bytes_max = 3;
    config.services.ticket_ttl.service = Duration::from_secs(77);
    world.effects.clear();
    world.with(|services, cx| services.set_config(cx, &config));
    assert_eq!(world.run(&set("four")).code, -27);
    let published = world.effects.iter().find_map(|effect| match effect {
        Effect::PublishAuth(view) => Some(view.ttl.service),
        _ => None,
    });
    assert_eq!(published, Some(Duration::from_secs(77)));
}

/// Clients read the database before they log in, so such a setting could not be reverted.
#[test]
fn no_command_can_store_a_setting_that_blocks_all_logins() {
    let mut world = World::new();
    let key = "config/global/auth_client_required";
    for command in [
        json!({"prefix": "config set", "who": "global", "name": "auth_client_required", "value": "none"}),
        json!({"prefix": "config-key set", "key": key, "val": "none"}),
        json!({"prefix": "config-key put", "key": key, "val": "none"}),
        json!({"prefix": "config-key cas", "key": key, "expected_version": 0, "val": "none"}),
    ] {
        let reply = world.run(&command);
        assert_eq!(reply.code, -22, "{command}: {}", reply.message);
        assert!(reply.message.contains("would keep everybody from connecting"), "{}", reply.message);
    }
    assert_eq!(world.run(&json!({"prefix": "config-key set", "key": key, "val": "cephx"})).code, 0);
}

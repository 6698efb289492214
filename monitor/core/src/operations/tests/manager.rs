//! Manager beacons, timeouts and failover, and the active manager's reports.

use bytes::Bytes;
use mon_store::KvStore;
use mon_types::command_desc::{CommandDesc, ManagerCommands};
use mon_types::encode::Encode;
use mon_types::health::Severity;
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::{
    Envelope, MMgrBeacon, MMonMgrReport, MMonSubscribe, Message, RawMessage, SubscribeItem,
};
use mon_types::mgrmap::MgrMap;
use mon_types::mgrstat::MgrStat;
use serde_json::{Value, json};

use super::harness::{World, addrs, fsid};
use crate::event::SessionId;

macro_rules! captured {
    ($name:literal) => {
        Bytes::from_static(include_bytes!(concat!("../../../../types/testdata/messages/20/", $name)))
    };
}

/// Returns a beacon captured from a standby manager of Ceph 20.
fn beacon(name: &str, gid: u64) -> MMgrBeacon {
    let raw = RawMessage {
        kind: 0x703,
        version: 11,
        compat: 8,
        front: captured!("t1795_osd.front"),
        ..Default::default()
    };
    match Envelope::decode(&raw).unwrap().message {
        Message::MgrBeacon(beacon) => MMgrBeacon { name: name.into(), gid, fsid: fsid(), ..beacon },
        other => panic!("unexpected {other:?}"),
    }
}

/// Returns the beacon of an active manager that has finished starting.
pub(super) fn available(name: &str, gid: u64) -> MMgrBeacon {
    let command = CommandDesc {
        signature: "balancer status".into(),
        help: "Show balancer status".into(),
        module: "mgr".into(),
        permissions: "r".into(),
        ..CommandDesc::default()
    };
    MMgrBeacon {
        available: true,
        server_addrs: addrs(6800),
        command_descs: ManagerCommands(vec![command]),
        clients: vec![("rbd_support".into(), addrs(0))],
        ..beacon(name, gid)
    }
}

/// Returns a report captured from a manager of Ceph 20 while three OSDs ran.
pub(super) fn report(gid: u64) -> MMonMgrReport {
    let (front, data) = (captured!("t1798_osd.front"), captured!("t1798_osd.data"));
    let raw = RawMessage { kind: 0x706, version: 3, compat: 1, front, data, ..Default::default() };
    match Envelope::decode(&raw).unwrap().message {
        Message::MonMgrReport(report) => MMonMgrReport { gid, ..report },
        other => panic!("unexpected {other:?}"),
    }
}

fn manager(world: &mut World, number: u64, name: &str) -> SessionId {
    world.open_session(number, &format!("mgr.{name}"), "allow profile mgr")
}

fn map(world: &World) -> &MgrMap {
    &world.services.state.maps.mgr.map
}

/// Creates a cluster with the active manager x (gid 11) and the standby y (gid 12).
pub(super) fn two_managers() -> (World, SessionId, SessionId) {
    let mut world = World::new();
    let (x, y) = (manager(&mut world, 1, "x"), manager(&mut world, 2, "y"));
    world.client_send(x, 0, beacon("x", 11));
    world.client_send(x, 0, available("x", 11));
    world.client_send(y, 0, beacon("y", 12));
    (world, x, y)
}

#[test]
fn the_first_manager_becomes_active_and_the_next_stands_by() {
    let (mut world, x, _) = two_managers();
    let now = map(&world);
    assert_eq!((now.active_name.as_str(), now.active_gid, now.available), ("x", 11, true));
    assert_eq!(now.standbys[&12].name, "y");
    assert_eq!(world.take_replies(x), [], "beacons are never answered");
    let values = world.values;
    world.client_send(x, 0, available("x", 11));
    assert_eq!(world.values, values, "an unchanged beacon commits nothing");
    assert_eq!(world.json(json!({"prefix": "mgr stat"}))["num_standby"], 1);
    assert_eq!(world.json(json!({"prefix": "mgr metadata", "who": "y"}))["name"], "y");
    assert_eq!(world.json(json!({"prefix": "versions"}))["mgr"].as_object().unwrap().len(), 1);
    assert!(
        world.text(&json!({"prefix": "status"})).contains("\n    mgr: x(active, since 0s), standbys: y\n")
    );
    assert!(world.store.read_u64("mgr", "ever_had_active_mgr").unwrap() == Some(1));
}

#[test]
fn metadata_that_ceph_mon_has_stored_twice_in_one_value_is_read() {
    let (mut world, ..) = two_managers();
    let command = json!({"prefix": "mgr metadata", "who": "y"});
    let (before, stored) = (world.json(command.clone()), world.store.read("mgr_metadata", "y").unwrap());
    let mut write = Transaction::new();
    write.put("mgr_metadata", "y", stored.unwrap().repeat(2));
    world.store.apply(&[write], true).unwrap();
    assert_eq!(world.json(command), before);
}

#[test]
fn unauthorized_or_invalid_beacons_and_reports_are_ignored() {
    let mut world = World::new();
    let client = world.open_session(1, "client.x", "allow r");
    world.client_send(client, 0, beacon("x", 11));
    let x = manager(&mut world, 2, "x");
    world.client_send(x, 0, MMgrBeacon { fsid: Default::default(), ..beacon("x", 11) });
    assert_eq!(map(&world).active_gid, 0);
    world.client_send(x, 0, beacon("x", 11));
    world.client_send(client, 0, report(11));
    world.client_send(x, 0, report(12));
    assert_eq!(world.services.state.maps.mgrstat.versions.last.0, 1, "only the active manager reports");
    let broken = MMonMgrReport { digest: report(11).digest.slice(..99), ..report(11) };
    world.client_send(x, 0, broken);
    assert_eq!(world.services.state.maps.mgrstat.versions.last.0, 1, "an undecodable report is not stored");
}

#[test]
fn a_silent_manager_is_replaced() {
    let (mut world, _, y) = two_managers();
    for _ in 0..6 {
        world.client_send(y, 0, beacon("y", 12));
        world.advance_secs(5);
        assert_eq!(map(&world).active_name, "x");
    }
    world.client_send(y, 0, beacon("y", 12));
    world.advance_secs(5);
    let now = map(&world);
    assert_eq!((now.active_name.as_str(), now.available, now.standbys.len()), ("y", false, 0));
    assert!(now.active_addrs.is_blank() && now.clients.is_empty());
    assert_eq!(world.store.read("mgr_metadata", "x").unwrap(), None);
    assert!(world.store.read("mgr_metadata", "y").unwrap().is_some());
    // No standby is left to take over.
    for _ in 0..8 {
        world.advance_secs(5);
    }
    assert_eq!((map(&world).active_gid, map(&world).active_name.as_str()), (0, ""));
}

#[test]
fn a_promoted_standby_gets_the_whole_grace() {
    let (mut world, ..) = two_managers();
    (0..5).for_each(|_| world.advance_secs(5));
    assert_eq!(world.run(&json!({"prefix": "mgr fail"})).code, 0);
    (0..5).for_each(|_| world.advance_secs(5));
    assert_eq!(map(&world).active_name, "y");
}

/// A newly elected leader has received no beacons yet, however long there was no leader.
#[test]
fn a_new_leader_waits_for_the_whole_grace() {
    let (mut world, ..) = two_managers();
    world.lose_quorum();
    world.advance_secs(100);
    world.form_quorum();
    let x = manager(&mut world, 3, "x");
    for _ in 0..5 {
        world.advance_secs(5);
        assert_eq!(map(&world).active_name, "x");
    }
    world.client_send(x, 0, available("x", 11));
    for _ in 0..6 {
        world.advance_secs(5);
        assert_eq!(map(&world).active_name, "x", "its beacon counts");
    }
}

/// After a stall of the leader itself, missing beacons do not indicate a manager failure.
#[test]
fn leader_stall_does_not_fail_the_manager() {
    let (mut world, ..) = two_managers();
    world.advance_secs(5);
    world.advance_secs(60);
    assert_eq!(map(&world).active_name, "x");
}

#[test]
fn restarted_manager_replaces_its_old_instance() {
    let (mut world, x, _) = two_managers();
    world.client_send(x, 0, beacon("x", 21));
    let now = map(&world);
    assert_eq!((now.active_gid, now.available), (21, false), "the old instance was dropped from the map");
    assert!(now.active_addrs.is_blank() && now.standbys.contains_key(&12));
}

#[test]
fn mgr_fail_and_mgr_set_down() {
    let (mut world, x, _) = two_managers();
    let fail = json!({"prefix": "mgr fail"});
    assert_eq!(world.run(&fail).message, "");
    assert_eq!((map(&world).active_name.as_str(), map(&world).standbys.len()), ("y", 0));
    assert_eq!(super::health_checks::logged(&mut world, "Activating manager daemon y").len(), 1);
    world.client_send(x, 0, beacon("x", 31));
    assert_eq!(world.run(&json!({"prefix": "mgr fail", "who": "31"})).message, "");
    assert_eq!((map(&world).active_name.as_str(), map(&world).standbys.len()), ("y", 0), "a number is a gid");
    assert_eq!(world.run(&json!({"prefix": "mgr set", "var": "down", "val": "true"})).code, 0);
    world.client_send(x, 0, beacon("x", 31));
    world.advance_secs(5);
    assert_eq!((map(&world).active_gid, map(&world).standbys.len()), (0, 1), "no manager becomes active");
    assert_eq!(world.run(&json!({"prefix": "mgr set", "var": "down", "val": "false"})).code, 0);
    assert_eq!(map(&world).active_name, "x");
    assert_eq!(world.run(&json!({"prefix": "mgr set", "var": "down", "val": "maybe"})).code, -22);
}

#[test]
fn mgr_down_is_raised_once_there_are_osds() {
    let mut world = World::new();
    world.advance_secs(5);
    assert_eq!(world.json(json!({"prefix": "health"}))["checks"]["MGR_DOWN"], Value::Null);
    let osd = json!({"prefix": "osd new", "uuid": "00000000-0000-4000-8000-000000000001"});
    assert_eq!(world.run(&osd).code, 0);
    world.advance_secs(5);
    let checks = |world: &mut World| world.json(json!({"prefix": "health"}))["checks"]["MGR_DOWN"].clone();
    let wanted = json!({"message": "no active mgr", "count": 0});
    let found = checks(&mut world);
    assert_eq!((&found["severity"], &found["summary"]), (&json!("HEALTH_WARN"), &wanted));
    (0..13).for_each(|_| world.advance_secs(5));
    assert_eq!(checks(&mut world)["severity"], "HEALTH_WARN");
    let x = manager(&mut world, 1, "x");
    world.client_send(x, 0, beacon("x", 11));
    assert_eq!(checks(&mut world), Value::Null, "it clears before the next tick");
    // Only a map that is created after the grace period makes it an error.
    for severity in ["HEALTH_WARN", "HEALTH_ERR"] {
        world.run(&json!({"prefix": "mgr fail"}));
        (0..13).for_each(|_| world.advance_secs(5));
        assert_eq!(checks(&mut world)["severity"], severity);
    }
}

#[test]
fn the_report_is_stored_and_shown() {
    let (mut world, x, _) = two_managers();
    let sent = report(11);
    world.client_send(x, 0, sent.clone());
    let version = world.services.state.maps.mgrstat.versions.last;
    let stored = world.store.read("mgrstat", &version.0.to_string()).unwrap().unwrap();
    assert!(stored.starts_with(&sent.digest), "the digest is stored unmodified");
    let stat: MgrStat = mon_types::encode::Decode::from_bytes(&stored).unwrap();
    assert_eq!(
        (stat.progress_events, stat.pool_availability.0),
        (sent.progress_events, Bytes::from_static(&[0; 4]))
    );
    let health = world.json(json!({"prefix": "health", "detail": "detail"}));
    for (code, check) in &sent.health_checks.0 {
        assert_eq!(health["checks"][code]["summary"]["message"], check.summary.as_str());
    }
    assert!(sent.health_checks.0.len() > 5);
    let status = world.json(json!({"prefix": "status"}));
    let states = status["pgmap"]["pgs_by_state"].as_array().unwrap();
    let sum: i64 = states.iter().map(|state| state["count"].as_i64().unwrap()).sum();
    assert_eq!(
        (status["pgmap"]["num_pgs"].as_i64(), status["pgmap"]["bytes_total"].as_i64()),
        (Some(sum), Some(3 << 30))
    );
    let text = world.text(&json!({"prefix": "status"}));
    assert!(text.contains(" active+clean\n") && text.contains(" / 3 GiB avail\n"), "{text}");
    assert_eq!(world.json(json!({"prefix": "df"}))["stats"]["total_bytes"], 3i64 << 30);
    // A new leader has the health checks before the manager reports them again.
    world.lose_quorum();
    world.form_quorum();
    world.advance_secs(5);
    assert_eq!(world.json(json!({"prefix": "health", "detail": "detail"}))["checks"], health["checks"]);
}

fn subscribe(name: &str) -> MMonSubscribe {
    let item = SubscribeItem { start: Default::default(), flags: 0 };
    MMonSubscribe { what: [(name.to_owned(), item)].into(), hostname: "h".into() }
}

#[test]
fn subscribers_follow_the_maps() {
    let (mut world, x, _) = two_managers();
    let client = world.open_session(9, "client.a", "allow r");
    world.client_send(client, 0, subscribe("mgrmap"));
    world.client_send(client, 0, subscribe("servicemap"));
    let names = |world: &mut World| {
        world.take_replies(client).iter().map(|reply| reply.message.name()).collect::<Vec<_>>()
    };
    assert_eq!(names(&mut world), ["MgrMap", "ServiceMap"]);
    world.client_send(x, 0, report(11));
    let service_map = mon_types::service_map::ServiceMap { epoch: 99, ..Default::default() };
    world.client_send(x, 0, MMonMgrReport { service_map: service_map.to_bytes(), ..report(11) });
    world.run(&json!({"prefix": "mgr fail"}));
    let received = names(&mut world);
    assert!(received.contains(&"ServiceMap") && received.last() == Some(&"MgrMap"), "{received:?}");
}

#[test]
fn active_manager_receives_digests() {
    let (mut world, x, _) = two_managers();
    world.client_send(x, 0, subscribe("mgrdigest"));
    let take_digests = |world: &mut World| {
        let digests = world.take_replies(x).into_iter().filter_map(|reply| match reply.message {
            Message::MgrDigest(digest) => Some(digest),
            _ => None,
        });
        digests.collect::<Vec<_>>()
    };
    let first = take_digests(&mut world);
    let status: Value = serde_json::from_slice(&first[0].mon_status).unwrap();
    let health: Value = serde_json::from_slice(&first[0].health).unwrap();
    assert_eq!((first.len(), &status["name"], &status["state"]), (1, &json!("a"), &json!("probing")));
    assert_eq!(health["checks"]["PG_AVAILABILITY"], Value::Null);
    world.advance_secs(5);
    assert!(!take_digests(&mut world).is_empty(), "a digest is sent every few seconds");
    world.client_send(x, 0, report(11));
    let last = take_digests(&mut world).pop().expect("a health change sends a digest immediately");
    let health: Value = serde_json::from_slice(&last.health).unwrap();
    assert!(health["checks"]["PG_AVAILABILITY"]["detail"].is_array(), "{health}");
}

#[test]
fn module_options_and_commands_are_registered() {
    let mut world = World::new();
    let set = json!({"prefix": "config set", "who": "mgr", "name": "mgr/balancer/active", "value": "false"});
    assert_eq!(world.run(&set).code, -22, "no manager has reported its modules");
    let x = manager(&mut world, 1, "x");
    world.client_send(x, 0, beacon("x", 11));
    world.client_send(x, 0, available("x", 11));
    assert_eq!(world.run(&set).code, 0);
    let descriptions = world.run_as(x, &json!({"prefix": "get_command_descriptions"}));
    let descriptions: Value = serde_json::from_slice(&descriptions.output).unwrap();
    assert_eq!(descriptions["cmd000"]["sig"], json!(["balancer", "status"]));
    assert_eq!(
        (&descriptions["cmd000"]["flags"], &descriptions["cmd000"]["module"]),
        (&json!(8), &json!("mgr"))
    );
    let all = descriptions.as_object().unwrap();
    assert!(all.values().filter(|known| known["flags"] == 8).count() == 1 && all.len() > 250);
    for command in ["balancer status", "pg stat"] {
        let request = world.send(&json!({ "prefix": command }), &[]);
        world.settle();
        assert_eq!(world.reply_to(request), None, "{command} waits for the manager");
    }
    let enable = json!({"prefix": "mgr module enable", "module": "alerts"});
    let mut lacking = available("x", 11);
    let alerts = lacking.available_modules.iter_mut().find(|module| module.name == "alerts").unwrap();
    (alerts.can_run, alerts.error) = (false, "no mail".into());
    world.client_send(x, 0, lacking);
    let reply = world.run(&enable);
    assert!(reply.code == -2 && reply.message.contains("manager daemon: no mail (pass --force"), "{reply:?}");
    world.client_send(x, 0, available("x", 11));
    assert_eq!((world.run(&enable).code, map(&world).modules.contains("alerts")), (0, true));
}

/// Found with ceph-mgr: it was active in the leader's map, switched to a peon that was one commit behind, and
/// exited.
#[test]
fn a_manager_gets_its_first_map_after_a_confirmed_read() {
    let (mut world, ..) = two_managers();
    let sessions = [manager(&mut world, 31, "x"), world.open_session(32, "client.admin", "allow *")];
    for session in sessions {
        let what = [("mgrmap".to_owned(), SubscribeItem::default())].into();
        let subscribe = MMonSubscribe { what, hostname: String::new() }.into();
        world.with(|services, cx| services.client_message(cx, session, subscribe, None).unwrap());
    }
    let maps = |world: &mut World| {
        sessions.map(|id| {
            world.take_replies(id).iter().filter(|it| matches!(it.message, Message::MgrMap(_))).count()
        })
    };
    assert_eq!(maps(&mut world), [0, 0]);
    world.settle();
    assert_eq!(maps(&mut world), [1, 1]);
}

#[test]
fn a_dropped_manager_that_claims_to_be_active_is_restarted() {
    use mon_types::encode::Decode;
    let (mut world, x, _) = two_managers();
    for name in ["y", "x"] {
        assert_eq!(world.run(&json!({"prefix": "mgr fail", "who": name})).code, 0);
    }
    world.client_send(x, 0, available("x", 11));
    assert_eq!((map(&world).active_gid, map(&world).standbys.len()), (0, 0));
    let Some(Message::MgrMap(sent)) = world.take_replies(x).pop().map(|envelope| envelope.message) else {
        panic!()
    };
    assert_eq!(MgrMap::from_bytes(&sent.map.0).map(|map| (map.epoch.0, map.active_gid)), Ok((u32::MAX, 0)));
}

#[test]
fn a_starting_manager_sees_that_it_was_failed() {
    use mon_types::encode::Decode;
    let mut world = World::new();
    let x = manager(&mut world, 1, "x");
    world.client_send(x, 0, beacon("x", 11));
    world.client_send(x, 0, subscribe("mgrmap"));
    world.take_replies(x);
    // The command and the beacon wait for the same value.
    world.send(&json!({"prefix": "mgr fail"}), &[]);
    world.client_send(x, 0, beacon("x", 11));
    let Message::MgrMap(sent) = world.take_replies(x).remove(0).message else { panic!() };
    assert_eq!(MgrMap::from_bytes(&sent.map.0).map(|map| map.active_gid), Ok(0));
}

#[test]
fn a_beacon_without_client_names_is_decoded() {
    let sent = MMgrBeacon { clients: vec![(String::new(), addrs(0))], ..available("x", 11) };
    let raw = Message::from(sent.clone()).with_tid(0).to_raw();
    let raw = RawMessage { version: 10, front: raw.front.slice(..raw.front.len() - 8), ..raw };
    assert_eq!(Envelope::decode(&raw).unwrap().message, sent.into());
}

#[test]
fn a_force_disabled_module_needs_a_manager_that_has_it() {
    let mut world = World::new();
    world
        .run(&json!({"prefix": "mgr module force disable", "module": "crash", "yes_i_really_mean_it": true}));
    assert!(world.text(&json!({"prefix": "mgr module ls"})).contains("off (always on but force-disabled)"));
    assert_eq!(world.run(&json!({"prefix": "mgr module enable", "module": "crash"})).code, -2);
    for module in ["crash", "orchestrator_cli"] {
        assert_eq!(
            world.run(&json!({"prefix": "mgr module enable", "module": module, "force": true})).code,
            0
        );
        world.advance_secs(5);
        assert!(!map(&world).modules.contains(module));
    }
    assert_eq!(map(&world).force_disabled, Some([].into()));
}

#[test]
fn a_module_option_is_limited_only_if_it_has_both_limits() {
    let (mut world, ..) = two_managers();
    for (option, code) in [("upmap_max_deviation", 0), ("crush_compat_max_iterations", -22)] {
        let name = format!("mgr/balancer/{option}");
        let set = json!({"prefix": "config set", "who": "mgr", "name": name, "value": "0"});
        assert_eq!(world.run(&set).code, code, "{option}");
    }
}

#[test]
fn beacons_overtake_a_backlog_of_commands() {
    let (mut world, x, y) = two_managers();
    world.services.state.settings.value_operations_max = 3;
    world.commits = false;
    for number in 0..100 {
        world.send(&json!({"prefix": "config-key set", "key": "k", "val": number.to_string()}), &[]);
    }
    for _ in 0..20 {
        world.client_send(x, 0, available("x", 11));
        world.client_send(y, 0, beacon("y", 12));
        world.commit();
        world.advance_secs(4);
        assert_eq!((map(&world).active_gid, map(&world).standbys.len()), (11, 1));
    }
}

#[test]
fn a_new_leader_keeps_the_checks_that_paxos_recovers() {
    let (mut world, x, _) = two_managers();
    let mut slow = report(11);
    slow.health_checks.add("SLOW_OPS", Severity::Warning, "1 slow ops");
    world.commits = false;
    world.client_send(x, 0, slow);
    // The election ends before this monitor has the last values.
    let mut recovered = Vec::new();
    let behind = world.store.clone();
    while let Some(value) = world.in_flight.clone() {
        recovered.push(value);
        world.commit();
        world.settle();
    }
    world.lose_quorum();
    world.store = behind;
    world.services = world.restarted().unwrap();
    let view = world.view.clone();
    world.with(|services, cx| services.quorum_formed(cx, &view).unwrap());
    world.store.apply(&recovered, true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    world.commits = true;
    world.advance_secs(5);
    assert!(world.json(json!({"prefix": "health"}))["checks"]["SLOW_OPS"].is_object());
}

#[test]
fn the_report_of_an_older_manager_has_no_gid() {
    let (mut world, x, _) = two_managers();
    let (front, data) = (captured!("t1798_osd.front"), captured!("t1798_osd.data"));
    let front = front.slice(..front.len() - size_of::<u64>());
    let raw = RawMessage { kind: 0x706, version: 2, compat: 1, front, data, ..Default::default() };
    world.client_send(x, 0, Envelope::decode(&raw).unwrap().message);
    assert_eq!(world.services.state.maps.mgrstat.versions.last.0, 2);
}

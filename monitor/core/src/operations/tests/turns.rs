//! No backlog is handled in one turn. Each call of `World::with` is a turn.

use std::collections::BTreeSet;

use mon_osdmap::{OsdId, PgId, PoolId};
use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::health::Severity;
use mon_types::id::Version;
use mon_types::kv::{KvRead, Op, Page, PageLimit, StoreError, Transaction};
use mon_types::message::{
    MCommand, MKVData, MLog, MMonMgrReport, MMonSubscribe, MOSDBeacon, MOSDPGTemp, MRemoveSnaps, Message,
    RawMessage, SubscribeItem,
};
use serde_json::{Value, json};

use super::failover::{become_peon, forwards};
use super::harness::{World, addrs, command_message, fsid};
use super::log_and_health::entry;
use super::stretch::{boot_message, two_sites};
use crate::budget::{MeteredStore, TURN_WORK};
use crate::cx::Cx;
use crate::effect::Effect;
use crate::event::SessionId;
use crate::intake;
use crate::quorum::ReadId;

/// Delivers a message, and runs no further turn.
fn receive(world: &mut World, session: SessionId, message: impl Into<Message>) {
    let envelope = message.into().with_tid(0);
    world.with(|services, cx| services.client_message(cx, session, envelope, None).unwrap());
}

fn propose(world: &mut World) -> Vec<Op> {
    world.in_flight = world.with(|services, cx| services.take_proposal(cx).unwrap());
    world.in_flight.iter().flat_map(|value| value.ops().to_vec()).collect()
}

fn confirm_reads(world: &mut World) {
    world.services.read_requested(ReadId(1 << 30));
    world.with(|services, cx| services.read_ready(cx, ReadId(1 << 30)).unwrap());
}

fn admin(world: &mut World, id: u64) -> SessionId {
    world.open_session(id, "client.admin", "allow *")
}

fn subscription(name: &str, start: u64) -> MMonSubscribe {
    let what = [(name.to_owned(), SubscribeItem { start: Version(start), flags: 0 })].into();
    MMonSubscribe { what, hostname: String::new() }
}

fn log(numbers: std::ops::Range<u32>) -> MLog {
    MLog {
        fsid: fsid(),
        entries: numbers.map(|number| entry(number, "cluster")).collect(),
        ..MLog::default()
    }
}

fn set_key(key: &str, value: &str) -> Value {
    json!({"prefix": "config-key set", "key": key, "val": value})
}

fn is_due_at_once(world: &World) -> bool {
    world.services.resume_at.is_some() && world.services.next_deadline() <= Some(world.now.mono)
}

#[test]
fn a_value_takes_a_bounded_number_of_log_entries_and_later_writes() {
    let mut world = World::new();
    let session = admin(&mut world, 1);
    for first in [0, 0, 1000, 2000, 3000, 4000, 5000, 6000, 7000] {
        receive(&mut world, session, log(first..first + 1000));
    }
    let write = world.send(&set_key("k", "v"), b"");
    assert!(propose(&mut world).len() < 2100);
    world.commit();
    assert!(world.reply_to(write).is_some());
    world.settle();
    assert_eq!(world.take_replies(session).len(), 9);
    let text = world.text(&json!({"prefix": "log last", "num": 10_000}));
    assert_eq!(text.matches("] entry ").count(), 8000);
}

#[test]
fn writes_that_change_nothing_are_prepared_over_several_turns() {
    let mut world = two_sites();
    let osd = world.open_session(1, "osd.0", "allow profile osd");
    (0..10_000).for_each(|_| receive(&mut world, osd, MOSDBeacon::default()));
    assert_eq!(propose(&mut world), []);
    assert!(world.services.queue.len() > 7000 && is_due_at_once(&world));
    world.settle();
    assert!(world.services.queue.is_empty() && !is_due_at_once(&world));
}

#[test]
fn few_commands_copy_a_pending_manager_map() {
    let mut world = World::new();
    world.send(&json!({"prefix": "mgr set", "var": "down", "val": "true"}), b"");
    (0..100).for_each(|_| _ = world.send(&json!({"prefix": "config-key rm", "key": "k"}), b""));
    propose(&mut world);
    assert_eq!(world.services.queue.len(), 96);
}

#[test]
fn confirmed_reads_are_served_in_order_over_several_turns_and_an_election() {
    let mut world = World::new();
    let requests: Vec<_> = (0..1000).map(|_| world.send(&json!({"prefix": "osd stat"}), b"")).collect();
    confirm_reads(&mut world);
    assert!(world.reply_to(requests[0]).is_some() && world.reply_to(requests[200]).is_none());
    assert!(is_due_at_once(&world));
    world.lose_quorum();
    world.form_quorum();
    let replies = world.effects.iter().filter_map(|effect| match effect {
        Effect::AdminReply { request, .. } => Some(*request),
        _ => None,
    });
    assert_eq!(replies.collect::<Vec<_>>(), requests[1..]);
}

#[test]
fn a_backlog_is_forwarded_in_order_over_several_turns() {
    let mut world = World::new();
    become_peon(&mut world);
    let (session, value) = (admin(&mut world, 1), "v".repeat(60_000));
    let set = |number: usize| command_message(&set_key(&format!("k{number:03}"), &value));
    (0..100).for_each(|number| receive(&mut world, session, set(number)));
    world.lose_quorum();
    (100..200).for_each(|number| receive(&mut world, session, set(number)));
    forwards(&mut world);
    let view = world.view.clone();
    world.with(|services, cx| services.quorum_formed(cx, &view).unwrap());
    let mut sent = forwards(&mut world);
    assert!(sent.len() < 80 && is_due_at_once(&world), "{}", sent.len());
    receive(&mut world, session, set(200));
    world.settle();
    sent.extend(forwards(&mut world));
    let sent = sent.into_iter().map(|forward| forward.message.envelope().unwrap().message);
    assert!(sent.filter(|sent| matches!(sent, Message::MonCommand(_))).eq((0..=200).map(|n| set(n).into())));
}

#[test]
fn a_backlog_is_resent_in_order_over_several_turns_when_the_leader_reconnects() {
    let mut world = World::new();
    become_peon(&mut world);
    let (session, value) = (admin(&mut world, 1), "v".repeat(60_000));
    (0..100).for_each(|_| receive(&mut world, session, command_message(&set_key("k", &value))));
    let first = forwards(&mut world);
    world.with(|services, cx| services.peer_connected(cx, &addrs(3301)));
    let mut resent = forwards(&mut world);
    assert!(resent.len() < 80 && is_due_at_once(&world), "{}", resent.len());
    world.settle();
    resent.extend(forwards(&mut world));
    assert!(resent == first);
}

#[test]
fn many_subscribers_are_updated_over_several_turns_and_before_their_replies() {
    let mut world = World::new();
    let next = world.services.versions()["kv"].0 + 1;
    let sessions: Vec<_> = (1..=200).map(|id| admin(&mut world, id)).collect();
    sessions.iter().for_each(|session| world.client_send(*session, 0, subscription("kv:", next)));
    receive(&mut world, sessions[199], command_message(&set_key("k", &"v".repeat(60_000))));
    propose(&mut world);
    world.commit();
    assert!(world.effects.iter().filter(|effect| matches!(effect, Effect::Reply { .. })).count() < 30);
    receive(&mut world, sessions[198], mon_types::message::MPing::default());
    let names = |world: &mut World, at: usize| -> Vec<_> {
        world.take_replies(sessions[at]).iter().map(|reply| reply.message.name()).collect()
    };
    assert_eq!(names(&mut world, 199), ["KvData", "MonCommandAck"]);
    assert_eq!(names(&mut world, 198), ["KvData", "Ping"]);
    world.settle();
    assert!((0..198).all(|at| names(&mut world, at) == ["KvData"]));
}

#[test]
fn a_backlog_of_log_entries_is_sent_in_pieces() {
    let mut world = World::new();
    let (session, first) = (admin(&mut world, 1), world.services.versions()["logm"].0 + 1);
    (0..12).for_each(|part| world.client_send(session, 0, log(1000 * part..1000 * (part + 1))));
    for (name, flags, count) in [("log-info", 0, 12_000), ("log-info", 1, 12_000), ("log-error", 0, 0)] {
        let (reader, mut subscription) = (admin(&mut world, 2), subscription(name, first));
        subscription.what.values_mut().for_each(|item| item.flags = flags);
        world.client_send(reader, 0, subscription);
        let mut numbers = Vec::new();
        for reply in world.take_replies(reader) {
            let Message::Log(log) = reply.message else { panic!("{reply:?}") };
            assert!((1..5000).contains(&log.entries.len()));
            numbers.extend(log.entries.iter().filter(|it| it.message.starts_with("entry")).map(|it| it.seq));
        }
        assert!(numbers.into_iter().eq(0..count));
    }
}

/// Returns a cluster with 12 MB in the config keys `k000` to `k199`.
fn with_large_keys() -> World {
    let mut world = World::new();
    for number in 0..200 {
        assert_eq!(world.run(&set_key(&format!("k{number:03}"), &"v".repeat(60_000))).code, 0);
    }
    world
}

/// Runs one turn, and returns the work of its store reads.
fn store_work(
    world: &mut World,
    turn: impl FnOnce(&mut crate::operations::Operations, &mut Cx<'_>),
) -> usize {
    world.with(|services, cx| {
        let store = MeteredStore::new(cx.store);
        turn(services, &mut Cx { now: cx.now, store: &store, out: cx.out });
        store.work()
    })
}

#[test]
fn large_reads_of_the_store_run_in_jobs_and_survive_an_election() {
    let mut world = with_large_keys();
    let session = admin(&mut world, 1);
    world.client_send(session, 0, log(0..10_000));
    for (command, expected) in [
        (json!({"prefix": "config-key dump"}), "\"k199\""),
        (json!({"prefix": "config-key ls", "format": "xml"}), ">k199<"),
        (json!({"prefix": "log last", "num": 10_000}), "entry 9999"),
    ] {
        let request = world.send(&command, b"");
        world.services.read_requested(ReadId(1 << 30));
        let work = store_work(&mut world, |services, cx| services.read_ready(cx, ReadId(1 << 30)).unwrap());
        assert!(work < TURN_WORK * 3 / 2 && world.reply_to(request).is_none(), "{command}: {work}");
        assert!(world.effects.iter().any(|it| matches!(it, Effect::Compute(job) if job.after.is_some())));
        world.lose_quorum();
        world.run_job(Some(&mon_store::MemoryStore::new()));
        world.form_quorum();
        assert!(String::from_utf8_lossy(&world.reply_to(request).unwrap().output).contains(expected));
    }
}

/// A store that applies a write after its first scan.
struct Advancing(mon_store::MemoryStore, std::cell::Cell<Option<Transaction>>);

impl KvRead for Advancing {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<bytes::Bytes>, StoreError> {
        self.0.read(prefix, key)
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        let page = self.0.scan_page(prefix, start, limit);
        self.0.apply(self.1.take().as_slice(), true).and(page)
    }
}

#[test]
fn a_subscriber_gets_all_keys_of_one_version_while_they_change() {
    let mut world = with_large_keys();
    let session = admin(&mut world, 1);
    world.computes = false;
    world.client_send(session, 0, subscription("kv:k", 0));
    world.send(&json!({"prefix": "config-key rm", "key": "k000"}), b"");
    world.send(&set_key("k199", "new"), b"");
    propose(&mut world);
    let store = Advancing(world.store.clone(), world.in_flight.clone().into());
    world.commit();
    assert_eq!(world.take_replies(session), []);
    let Some(Effect::Compute(job)) = world.effects.iter().find(|it| matches!(it, Effect::Compute(_))) else {
        panic!("no job")
    };
    let result = job.run(&store);
    world.run(&set_key("k001", "later"));
    world.with(|services, cx| services.computed(cx, result).unwrap());
    world.settle();
    let updates = world.take_replies(session).into_iter().map(|reply| match reply.message {
        Message::KvData(MKVData { incremental, data, .. }) => (incremental, data.len()),
        other => panic!("{}", other.name()),
    });
    assert_eq!(updates.collect::<Vec<_>>(), [(false, 199), (true, 1)]);
}

/// The manager starts its modules on the first digest, and overwrites its cache with each update.
#[test]
fn a_manager_gets_its_config_keys_before_a_digest_and_before_a_reply() {
    let mut world = with_large_keys();
    let (session, mut subscribe) = (admin(&mut world, 1), subscription("kv:k", 0));
    subscribe.what.extend(subscription("mgrdigest", 0).what);
    world.computes = false;
    world.client_send(session, 0, subscribe);
    world.advance_secs(10);
    world.client_send(session, 1, command_message(&set_key("k000", "new")));
    assert_eq!(world.take_replies(session).len(), 0);
    world.computes = true;
    world.settle();
    let names: Vec<_> = world.take_replies(session).iter().map(|reply| reply.message.name()).collect();
    assert_eq!(names, ["KvData", "MgrDigest", "MonCommandAck"]);
}

#[test]
fn a_long_config_history_is_undone_over_several_turns() {
    let mut world = World::new();
    let set = |name, value: &str| json!({"prefix": "config set", "who": "osd", "name": name, "value": value});
    assert_eq!(world.run(&set("crush_location_hook", "first")).code, 0);
    let version = world.services.versions()["config"].0;
    for number in 0..100 {
        assert_eq!(world.run(&set("crush_location_hook", &format!("{number:>060000}"))).code, 0);
    }
    assert_eq!(world.run(&set("osd_max_backfills", "7")).code, 0);
    let request = world.send(&json!({"prefix": "config reset", "num": version}), b"");
    let work = store_work(&mut world, |services, cx| assert!(services.take_proposal(cx).unwrap().is_none()));
    assert!(work < TURN_WORK && is_due_at_once(&world), "{work}");
    world.settle();
    assert_eq!(world.reply_to(request).unwrap().code, 0);
    let dump = world.json(json!({"prefix": "config dump"}));
    assert!(dump.as_array().unwrap().iter().map(|row| &row["value"]).eq([&json!("first")]), "{dump}");
}

#[test]
fn the_status_with_many_gateways_is_built_by_a_job() {
    let mut world = World::new();
    let (session, stat) = (admin(&mut world, 1), &world.services.state.maps.mgrstat.stat);
    let mut map = stat.service_map.clone();
    let gateways = (0..1000).map(|id| (id.to_string(), Default::default()));
    map.services.entry("rgw".into()).or_default().daemons.extend(gateways);
    let (digest, service_map) = (stat.digest.to_bytes(), map.to_bytes());
    world.client_send(session, 0, MMonMgrReport { digest, service_map, ..Default::default() });
    world.computes = false;
    assert!(world.text(&json!({"prefix": "status"})).contains("1000 daemons active"));
    let request = world.send(&json!({"prefix": "status", "format": "json"}), b"");
    world.settle();
    assert!(world.reply_to(request).is_none());
    world.run_job(None);
    let status: Value = serde_json::from_slice(&world.reply_to(request).unwrap().output).unwrap();
    assert!(status["servicemap"]["services"]["rgw"]["daemons"]["999"].is_object());
}

#[test]
fn a_large_keyring_is_imported_over_several_values_and_an_election() {
    let mut world = World::new();
    let key = world.text(&json!({"prefix": "auth get-key", "entity": "client.admin"}));
    let entity =
        |name: &str, caps: &str| format!("[client.{name}]\nkey = {key}\ncaps mon = \"allow {caps}\"\n");
    let mut keyring: String = (0..5000).map(|number| entity(&format!("n{number}"), "r")).collect();
    keyring += &entity("admin", "r");
    let (import, before) = (json!({"prefix": "auth import"}), world.keys().secrets.size());
    assert_eq!(world.run_with_input(&import, keyring.as_bytes()).code, -1, "no administrator is left");
    assert_eq!(world.keys().secrets.size(), before);
    keyring += &entity("successor", "*");
    let request = world.send(&import, keyring.as_bytes());
    propose(&mut world);
    world.commit();
    assert_eq!(world.keys().secrets.size(), before + 2000);
    assert!(world.keys().secrets.contains_key(&"client.successor".parse().unwrap()));
    propose(&mut world);
    world.in_flight = None;
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(world.reply_to(request).unwrap().code, 0);
    assert_eq!(world.keys().secrets.size(), before + 5001);
}

#[test]
fn a_large_keyring_is_parsed_over_several_turns() {
    let mut world = World::new();
    let key = world.text(&json!({"prefix": "auth get-key", "entity": "client.admin"}));
    let comment = "#".repeat(600_000);
    let entity = |number| format!("[client.n{number}]\nkey = {key}\ncaps mon = \"allow r\"\n{comment}\n");
    let (keyring, before) = ((0..5).map(entity).collect::<String>(), world.keys().secrets.size());
    let import = json!({"prefix": "auth import"});
    let reply = world.run_with_input(&import, format!("{keyring}junk").as_bytes());
    assert!(reply.message.contains("line 21"), "{}", reply.message);
    let request = world.send(&import, keyring.as_bytes());
    assert!(propose(&mut world).is_empty() && is_due_at_once(&world));
    world.settle();
    assert_eq!((world.reply_to(request).unwrap().code, world.keys().secrets.size()), (0, before + 5));
}

#[test]
fn a_backlog_of_versions_is_trimmed_over_several_values() {
    let mut world = World::new();
    let mut backlog = Transaction::new();
    for (service, last) in [("logm", 5000), ("mgr", 5000)] {
        let newest = world.store.read(service, &world.services.versions()[service].to_string());
        let newest = newest.unwrap().unwrap();
        (1..=last).for_each(|version| backlog.put_version(service, Version(version), newest.clone()));
        backlog.put_u64(service, "last_committed", last);
    }
    world.store.apply(&[backlog], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    let first = |world: &World, service| world.store.read_u64(service, "first_committed").unwrap().unwrap();
    let mut steps = BTreeSet::new();
    for number in 0..12 {
        let before = ["logm", "mgr"].map(|service| (service, first(&world, service)));
        let down = (number % 2 == 0).to_string();
        world.send(&json!({"prefix": "mgr set", "var": "down", "val": down}), b"");
        propose(&mut world);
        world.commit();
        steps.extend(before.map(|(service, before)| first(&world, service) - before));
    }
    assert_eq!(steps.last(), Some(&500));
    assert!(first(&world, "logm") > 4000 && first(&world, "mgr") > 4000);
}

#[test]
fn silent_osds_are_marked_down_over_several_epochs() {
    let mut world = World::new();
    assert_eq!(world.run(&json!({"prefix": "osd setmaxosd", "newmax": 1500})).code, 0);
    for id in 0..1500 {
        let (session, mut boot) =
            (world.open_session(id, &format!("osd.{id}"), "allow *"), boot_message(&world, 0));
        (boot.superblock.whoami, boot.superblock.osd) = (OsdId(id as i32), Default::default());
        receive(&mut world, session, boot);
    }
    world.settle();
    let before = world.services.osdmap().epoch.0;
    world.advance_secs(2000);
    assert_eq!(world.services.state.maps.osd.counts(), (1500, 449));
    assert_eq!(world.services.osdmap().epoch.0, before + 2);
}

#[test]
fn removed_snapshots_need_no_store_read_each() {
    let mut world = two_sites();
    let session = admin(&mut world, 1);
    let request = MRemoveSnaps { snaps: [(1, (2..5000).collect())].into(), ..MRemoveSnaps::default() };
    receive(&mut world, session, request);
    let work = store_work(&mut world, |services, cx| assert!(services.take_proposal(cx).unwrap().is_some()));
    assert!(work < 100_000, "{work}");
}

#[test]
fn surplus_health_checks_of_the_manager_are_dropped_with_a_warning() {
    let mut world = World::new();
    let session = admin(&mut world, 1);
    let digest = world.services.state.maps.mgrstat.stat.digest.to_bytes();
    let mut report = MMonMgrReport { digest, ..Default::default() };
    (0..1005).for_each(|number| _ = report.health_checks.add(&format!("C{number}"), Severity::Warning, ""));
    world.client_send(session, 0, report);
    assert_eq!(world.services.state.maps.health.of_service("mgrstat").unwrap().0.len(), 1000);
    assert!(world.text(&json!({"prefix": "log last", "num": 2000})).contains("dropped 5 health checks"));
}

#[test]
fn many_sessions_are_listed_by_a_job_and_many_operations_in_part() {
    let mut world = World::new();
    let sessions: Vec<_> = (1..=2001).map(|id| admin(&mut world, id)).collect();
    sessions[1..].iter().for_each(|id| receive(&mut world, *id, command_message(&set_key("k", "v"))));
    world.send(&set_key("k", "v"), b"");
    let tell = |prefix| MCommand { cmd: vec![json!({"prefix": prefix}).to_string()], ..MCommand::default() };
    let outputs = |world: &mut World| -> Vec<Value> {
        let replies = world.take_replies(sessions[0]).into_iter().map(|reply| match reply.message {
            Message::CommandReply(reply) => serde_json::from_slice(&reply.output).unwrap(),
            other => panic!("{other:?}"),
        });
        replies.collect()
    };
    ["sessions", "sessions", "ops"].into_iter().for_each(|it| receive(&mut world, sessions[0], tell(it)));
    let [ops] = &outputs(&mut world)[..] else { panic!("only `ops` is answered at once") };
    assert_eq!((&ops["num_ops"], ops["ops"].as_array().unwrap().len()), (&json!(2001), 2000));
    world.settle();
    assert!(outputs(&mut world).iter().map(|all| all.as_array().unwrap().len()).eq([2001, 2001]));
}

#[test]
fn too_many_values_or_options_are_rejected() {
    let mut world = World::new();
    assert_eq!(world.run(&json!({"prefix": "osd down", "ids": vec!["0"; 50_001]})).code, -27);
    assert_eq!(world.run(&set_key("k", &"\",".repeat(30_000))).code, 0);
    let conf: String = (0..10_001).map(|id| format!("[osd.{id}]\ndebug_osd = 1\n")).collect();
    assert_eq!(world.run_with_input(&json!({"prefix": "config assimilate-conf"}), conf.as_bytes()).code, -22);
}

#[test]
fn long_lists_are_split_and_other_huge_messages_are_rejected() {
    let parts = |message: Message| -> Vec<_> {
        let parts = intake::split(message.with_tid(7)).into_iter().map(|part| match part.message {
            Message::Log(log) => log.entries.len(),
            Message::OsdPgTemp(request) => request.pg_temp.len(),
            other => panic!("{other:?}"),
        });
        parts.collect()
    };
    assert_eq!((parts(log(0..2001).into()), parts(log(0..0).into())), (vec![1000, 1000, 1], vec![0]));
    let mut long = log(0..20);
    long.entries.iter_mut().for_each(|entry| entry.message = "m".repeat(64 << 10));
    assert_eq!(parts(long.into()), [16, 4]);
    let pg_temp = (0..1500).map(|seed| (PgId::new(PoolId(1), seed), vec![OsdId(0)])).collect();
    assert_eq!(parts(MOSDPGTemp { pg_temp, ..MOSDPGTemp::default() }.into()), [1000, 500]);

    let huge = |message: Message| RawMessage { front: vec![0; 3 << 20].into(), ..message.to_raw() };
    assert!(intake::check_size(&huge(log(0..0).into())).is_ok());
    assert!(intake::check_size(&huge(subscription("", 0).into())).is_err());
}

//! Full copies of the auth database, the log's summary and the OSD map, as a ceph-mon in the quorum needs them.

use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::id::Version;
use mon_types::kv::{KvRead, Op, Transaction};
use mon_types::message::Message;
use serde_json::json;

use super::failover::become_peon;
use super::harness::World;

fn number(world: &World, service: &str, key: &str) -> u64 {
    world.store.read_version(service, key).unwrap().0
}

fn age_of_full(world: &World, service: &str) -> u64 {
    number(world, service, "last_committed") - number(world, service, "full_latest")
}

fn add_keys(world: &mut World, name: &str, count: usize) {
    for number in 0..count {
        assert_eq!(
            world.run(&json!({"prefix": "auth add", "entity": format!("client.{name}{number}")})).code,
            0
        );
    }
}

/// Commits a value and keeps it in the Paxos log.
fn commit(world: &mut World, value: Transaction) {
    let (mut log, version) = (Transaction::new(), Version(number(world, "paxos", "last_committed") + 1));
    log.put_version("paxos", version, value.to_bytes());
    log.put_u64("paxos", "last_committed", version.0);
    world.store.apply(&[log, value], true).unwrap();
    world.with(|services, cx| {
        services.refresh(cx).unwrap();
        services.committed(cx);
    });
}

/// Returns a cluster whose last 60 versions of `service` came without a full copy or a trim, as from an earlier
/// moncluster. The Paxos log reaches back to the last full copy.
fn with_old_full(service: &str) -> World {
    let mut world = World::new();
    world.commits = false;
    for count in 0..120 {
        world.send(&json!({"prefix": "auth add", "entity": format!("client.old{count}")}), &[]);
        world.settle();
        let mut value = Transaction::new();
        for op in world.in_flight.take().unwrap().ops() {
            let is_dropped = match op {
                Op::Put { prefix, key, .. } => prefix == service && key.starts_with('f'),
                Op::Erase { prefix, .. } => prefix == service,
                Op::EraseRange { .. } | Op::Compact { .. } => false,
            };
            if count < 60 || !is_dropped {
                value.push(op.clone());
            }
        }
        commit(&mut world, value);
    }
    world.commits = true;
    world
}

fn trim_as_ceph_mon(world: &mut World, service: &str) {
    let (mut value, to) = (Transaction::new(), number(world, service, "last_committed") - 20);
    for version in number(world, service, "first_committed")..to {
        value.erase(service, version.to_string());
        value.erase(service, format!("full_{version}"));
    }
    value.put_u64(service, "first_committed", to);
    commit(world, value);
}

fn trim_paxos_log(world: &World) {
    let mut value = Transaction::new();
    value.put_u64("paxos", "first_committed", number(world, "paxos", "last_committed"));
    world.store.apply(&[value], true).unwrap();
}

fn restart(world: &mut World) {
    world.services = world.restarted().unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
}

#[test]
fn full_copies_are_never_older_than_what_ceph_mon_keeps() {
    let mut world = World::new();
    add_keys(&mut world, "many", 110);
    for (drift, log_epochs) in [(10, 500), (2, 7), (0, 1)] {
        for (name, value) in [("paxos_max_join_drift", drift), ("mon_max_log_epochs", log_epochs)] {
            world.run(
                &json!({"prefix": "config set", "who": "mon", "name": name, "value": value.to_string()}),
            );
        }
        for count in 0..55 {
            add_keys(&mut world, &format!("{drift}-{count}-"), 1);
            assert!(age_of_full(&world, "auth") <= (2 * drift).max(1));
            assert!(age_of_full(&world, "logm") <= log_epochs);
        }
    }
    world.advance_secs(5);
    let values = world.values;
    world.advance_secs(5);
    assert_eq!(world.values, values, "an idle cluster commits nothing");
    assert!(number(&world, "auth", "last_committed") - number(&world, "auth", "first_committed") < 30);
    assert_eq!(world.restarted().unwrap().state.maps.auth.keys, *world.keys());
}

#[test]
fn a_leader_replaces_an_old_full_copy_at_once() {
    let mut world = with_old_full("auth");
    restart(&mut world);
    world.form_quorum();
    assert!(age_of_full(&world, "auth") <= 2);
}

#[test]
fn a_peon_causes_versions_until_the_leader_writes_a_full_copy() {
    let requests = |world: &mut World| {
        become_peon(world);
        world.effects.clear();
        world.advance_secs(5);
        let sent = world.sent_to(&world.view.leader_addrs.clone());
        sent.iter().filter(|message| matches!(message, Message::MonGlobalId(_))).count()
    };
    assert_eq!(requests(&mut with_old_full("auth")), requests(&mut with_old_full("none")) + 1);
}

#[test]
fn a_running_leader_replaces_trimmed_full_copies() {
    for service in ["auth", "logm"] {
        let mut world = with_old_full(service);
        trim_as_ceph_mon(&mut world, service);
        trim_paxos_log(&world);
        world.advance_secs(5);
        assert!(age_of_full(&world, service) <= 2, "{service}");
        assert_eq!(world.restarted().unwrap().state.maps.auth.keys, *world.keys());
    }
}

#[test]
fn trimmed_keys_are_recovered_from_the_paxos_log_or_reported() {
    let mut world = with_old_full("auth");
    trim_as_ceph_mon(&mut world, "auth");
    assert_eq!(world.restarted().unwrap().state.maps.auth.keys, *world.keys());
    let restored = world.store.clone();
    restored.apply(&[crate::restore::complete(&restored, Transaction::new()).unwrap()], true).unwrap();
    assert_eq!(restored.read_version("auth", "full_latest").unwrap().0, world.keys().version);

    trim_paxos_log(&world);
    let error = world.restarted().unwrap_err().to_string();
    assert!(error.contains("do not stop or recreate") && !error.contains("sync"), "{error}");
}

#[test]
fn a_trimmed_log_summary_is_rebuilt_at_the_start() {
    let mut world = with_old_full("logm");
    let last = json!({"prefix": "log last", "num": 1000, "channel": "audit", "level": "debug"});
    let before = world.text(&last);
    trim_as_ceph_mon(&mut world, "logm");
    trim_paxos_log(&world);
    restart(&mut world);
    world.form_quorum();
    add_keys(&mut world, "new", 1);
    let after = world.text(&last);
    assert!(before.contains("client.old0") && after.starts_with(&before) && after.contains("client.new0"));
    assert!(age_of_full(&world, "logm") <= 3);
}

#[test]
fn the_newest_full_osdmap_is_recorded_locally_and_in_no_value() {
    let mut world = World::new();
    world.commits = false;
    world.send(&json!({"prefix": "osd set", "key": "noout"}), &[]);
    world.settle();
    let value = world.in_flight.take().unwrap();
    let is_local =
        |op: &Op| matches!(op, Op::Put { prefix, key, .. } if prefix == "osdmap" && key == "full_latest");
    assert!(!value.ops().iter().any(is_local));

    // A ceph-mon stopped between its commit and its local write.
    world.store.apply(&[value], true).unwrap();
    assert_eq!(age_of_full(&world, "osdmap"), 1);
    restart(&mut world);
    assert_eq!(age_of_full(&world, "osdmap"), 0);
}

/// Returns a write that replaces the newest full OSD map.
fn replace_osdmap(world: &World, map: Vec<u8>) -> Transaction {
    let mut write = Transaction::new();
    write.put("osdmap", format!("full_{}", number(world, "osdmap", "last_committed")), map);
    write
}

#[test]
fn a_stored_osdmap_that_encodes_differently_ends_no_leader() {
    let mut world = World::new();
    let map = world.services.osdmap();
    let mut bytes = map.to_bytes_for(map.encode_features());
    // Another compat version of the client part, which decoding does not keep.
    bytes[6 + 1] = 0;
    let covered = bytes.len() - 4;
    let crc = mon_types::checksum::ceph_crc32c(u32::MAX, &bytes[..covered]);
    bytes[covered..].copy_from_slice(&crc.to_le_bytes());
    world.store.apply(&[replace_osdmap(&world, bytes)], true).unwrap();
    restart(&mut world);
    world.form_quorum();
    assert_eq!(world.run(&json!({"prefix": "osd set", "key": "noout"})).code, 0);
    assert!(world.text(&json!({"prefix": "log last"})).contains("has another checksum"));
}

#[test]
fn beside_a_ceph_mon_the_stored_osdmap_wins_over_the_incremental() {
    let mut world = World::new();
    world.view.all_moncluster = false;
    world.form_quorum();
    let mut of_ceph_mon = world.services.osdmap().clone();
    world.commits = false;
    world.send(&json!({"prefix": "osd set", "key": "noout"}), &[]);
    world.settle();
    world.store.apply(&[world.in_flight.take().unwrap()], true).unwrap();
    of_ceph_mon.epoch = of_ceph_mon.epoch.next();
    let stored = of_ceph_mon.to_bytes_for(of_ceph_mon.encode_features());
    let write = replace_osdmap(&world, stored.clone());
    commit(&mut world, write);
    assert!(world.services.osdmap().matches_stored(&stored));
}

/// `ceph-monstore-tool rewrite-crush` leaves a Paxos value with a good full map and an empty incremental.
#[test]
fn an_epoch_from_rewrite_crush_is_loaded_in_full() {
    let mut world = World::new();
    let mut good = world.services.osdmap().clone();
    assert_eq!(world.run(&json!({"prefix": "osd crush add-bucket", "name": "bad", "type": "rack"})).code, 0);
    good.epoch = world.services.osdmap().epoch.next();
    let (epoch, encode_features) = (good.epoch, good.encode_features());
    let inc = mon_osdmap::Incremental { fsid: good.fsid, epoch, encode_features, ..Default::default() };
    let mut write = Transaction::new();
    write.put("osdmap", format!("full_{epoch}"), good.to_bytes_for(encode_features));
    write.put("osdmap", epoch.to_string(), inc.to_bytes());
    write.put_u64("osdmap", "last_committed", epoch.0.into());
    commit(&mut world, write);
    assert_eq!(world.run(&json!({"prefix": "osd set", "key": "noout"})).code, 0);
    assert!(!world.text(&json!({"prefix": "osd tree"})).contains("bad"));
}

#[test]
fn a_job_encodes_the_full_copy_of_many_keys_for_the_same_value() {
    let mut world = World::new();
    world.services.state.settings.osdmap_inline_entries_max = 0;
    while age_of_full(&world, "auth") < 20 {
        let name = format!("at{}-", number(&world, "auth", "last_committed"));
        add_keys(&mut world, &name, 1);
    }
    let (last, keys) = (number(&world, "auth", "last_committed"), world.keys().secrets.size());
    world.computes = false;
    world.send(&json!({"prefix": "auth add", "entity": "client.last"}), &[]);
    world.settle();
    assert_eq!(number(&world, "auth", "last_committed"), last, "the value waits for the job");
    world.computes = true;
    world.settle();
    assert_eq!([number(&world, "auth", "full_latest"), age_of_full(&world, "auth")], [last, 1]);
    restart(&mut world);
    assert_eq!(world.keys().secrets.size(), keys + 1);
}

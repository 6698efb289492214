//! A monitor that was restored from a backup, beside OSDs that have newer maps.

use bytes::Bytes;
use mon_osdmap::osd::OsdState;
use mon_osdmap::{OsdId, PgId, PoolId};
use mon_store::KvStore;
use mon_types::encode::Encode;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::message::osd::Superblock;
use mon_types::message::{MOSDBeacon, MOSDBoot, MOSDPGCreated, PaxosServiceMessage};
use mon_types::metadata::LastMetadata;
use mon_types::monmap::MonMap;
use serde_json::{Value, json};

use super::harness::{World, command_message, fsid};
use super::prime_pg_temp::with_data;
use super::stretch::run_all;
use crate::effect::Effect;
use crate::event::{RequestId, SessionId};

const EPERM: i32 = -1;
const EBUSY: i32 = -16;
const EINVAL: i32 = -22;
const EEXIST: i32 = -17;

fn epoch(world: &World) -> u32 {
    world.services.osdmap().epoch.0
}

pub(super) fn restore(mut world: World) -> World {
    let write = crate::restore::complete(&world.store, Transaction::new()).unwrap();
    world.store.apply(&[write], true).unwrap();
    world.services = world.restarted().unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    world.form_quorum();
    world
}

/// Commits what a fence with this epoch does, as after `mon shrink-monmap`.
pub(super) fn fence(mut world: World, epoch: u32) -> World {
    let mut write =
        world.with(|_, cx| crate::restore::finish(cx.store, MapEpoch(epoch), cx.now.wall).unwrap());
    let monmap = MonMap { epoch: MapEpoch(epoch), ..world.services.monmap().clone() };
    write.put("monmap", epoch.to_string(), monmap.to_bytes());
    write.put_u64("monmap", "first_committed", epoch.into());
    write.put_u64("monmap", "last_committed", epoch.into());
    world.store.apply(&[write], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    world.lose_quorum();
    world.form_quorum();
    world
}

pub(super) const FENCE: u32 = 63_000_000;

/// Returns a cluster that continued after the backup, and the restored one. Equal worlds have equal histories.
fn lost_and_restored() -> (World, World) {
    let mut lost = with_data();
    run_all(&mut lost, &[json!({"prefix": "osd pool create", "pool": "later", "pg_num": 2})]);
    let session = lost.open_session(201, "osd.0", "allow profile osd");
    for seed in 0..2 {
        lost.client_send(session, 1, MOSDPGCreated { pg: PgId::new(PoolId(2), seed), ..Default::default() });
    }
    run_all(&mut lost, &[json!({"prefix": "osd set", "key": "noout"})]);
    (lost, restore(with_data()))
}

pub(super) fn report(world: &mut World, osd: i32, newest: u32) -> SessionId {
    let session = world.open_session(400 + osd as u64, &format!("osd.{osd}"), "allow profile osd");
    let superblock = Superblock {
        cluster: fsid(),
        whoami: OsdId(osd),
        newest_map: MapEpoch(newest),
        ..Superblock::default()
    };
    world.client_send(session, 0, MOSDBoot { superblock, ..MOSDBoot::default() });
    session
}

fn stored(world: &World, key: impl ToString) -> Bytes {
    world.store.read("osdmap", &key.to_string()).unwrap().unwrap()
}

fn import(world: &mut World, input: &[u8], full: bool) -> i32 {
    world.run_with_input(&json!({"prefix": "osd restore import", "full": full}), input).code
}

fn check(world: &mut World) -> Value {
    world.json(json!({"prefix": "health", "detail": "detail"}))["checks"]["OSDMAP_RESTORE_PAUSED"].clone()
}

#[test]
fn no_epoch_is_issued_until_the_maps_of_all_osds_are_imported() {
    let (lost, mut world) = lost_and_restored();
    let (backup, newest) = (epoch(&world), epoch(&lost));
    assert_eq!(
        check(&mut world)["detail"][3]["message"],
        "osd.3 has not reported its epoch: start or restart it"
    );
    for osd in 0..3 {
        report(&mut world, osd, backup);
    }
    let session = report(&mut world, 3, newest);
    report(&mut world, 3, backup);
    assert_eq!(world.run(&json!({"prefix": "osd set", "key": "nodown"})).code, EBUSY);
    run_all(&mut world, &[json!({"prefix": "config-key set", "key": "k", "val": "v"})]);
    // Long enough for silent OSDs to be marked down and out.
    (0..400).for_each(|_| world.advance_secs(5));
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(epoch(&world), backup);
    let summary = format!("OSD map is paused at epoch {backup} after a restore; OSDs have epoch {newest}");
    assert_eq!(check(&mut world)["summary"]["message"], summary);

    world.with(|services, cx| services.client_closed(cx, session));
    let session = report(&mut world, 3, newest);
    world.effects.clear();
    for epoch in backup..=newest {
        assert_eq!(import(&mut world, &stored(&lost, epoch), false), 0);
        assert_eq!(stored(&world, format!("full_{epoch}")), stored(&lost, format!("full_{epoch}")));
    }
    assert_eq!(check(&mut world), Value::Null);
    assert!(
        world.effects.iter().any(|it| matches!(it, Effect::CloseSession { session: id } if *id == session))
    );
    run_all(&mut world, &[json!({"prefix": "osd set", "key": "nodown"})]);
    let creating = |world: &World| world.store.read("osd_pg_creating", "creating").unwrap().unwrap().len();
    assert_eq!(creating(&world), creating(&lost), "PGs that exist are not created again");
}

#[test]
fn a_full_map_bridges_epochs_that_the_osds_have_trimmed() {
    let (lost, mut world) = lost_and_restored();
    let newest = epoch(&lost);
    assert_eq!(import(&mut world, &stored(&lost, newest), false), EINVAL);
    let full = stored(&lost, format!("full_{}", newest - 1));
    assert_eq!(import(&mut world, &full, true), EPERM);
    assert_eq!(world.store.read_u64("osdmap", "first_committed"), Ok(Some(1)));
    let confirmed = json!({"prefix": "osd restore import", "full": true, "yes_i_really_mean_it": true});
    assert_eq!(world.run_with_input(&confirmed, &full).code, 0);
    assert_eq!(import(&mut world, &stored(&lost, newest), false), 0);
    assert_eq!(world.services.osdmap(), lost.services.osdmap());
    assert_eq!(world.store.read_u64("osdmap", "first_committed"), Ok(Some((newest - 1).into())));
    for osd in 0..4 {
        report(&mut world, osd, newest);
    }
    run_all(&mut world, &[json!({"prefix": "osd set", "key": "nodown"})]);
    assert_eq!(epoch(&world), newest + 1);
}

#[test]
fn damaged_and_foreign_maps_are_rejected() {
    let (lost, mut world) = lost_and_restored();
    let mut other = with_data();
    let next = epoch(&world) + 1;
    run_all(
        &mut other,
        &[json!({"prefix": "osd set", "key": "noin"}), json!({"prefix": "osd set", "key": "noup"})],
    );
    let inc = stored(&lost, next);
    assert_eq!(import(&mut world, &inc[..inc.len() - 1], false), EINVAL);
    assert_eq!(import(&mut world, &inc, true), EINVAL);
    assert_eq!(import(&mut world, &inc, false), 0);
    assert_eq!(import(&mut world, &stored(&other, next), false), EEXIST);
    assert_eq!(import(&mut world, &stored(&other, next + 1), false), EINVAL);
    assert_eq!(import(&mut with_data(), &inc, false), EPERM, "not paused");
}

#[test]
fn resuming_without_an_osd_needs_its_id_and_keeps_it_down() {
    let mut world = restore(with_data());
    let backup = epoch(&world);
    for osd in 0..3 {
        report(&mut world, osd, backup);
    }
    let mut resume = |ids: &[i32], sure: bool| {
        world.run(&json!({"prefix": "osd restore resume", "ids": ids, "yes_i_really_mean_it": sure})).code
    };
    assert_eq!([resume(&[2, 3], true), resume(&[3, 99], true), resume(&[-1, 3], true)], [EINVAL; 3]);
    assert_eq!([resume(&[2], true), resume(&[3], false), resume(&[3], true)], [EBUSY, EPERM, 0]);
    let state = world.services.osdmap().state(OsdId(3));
    assert!(state.contains(OsdState::NOUP) && !state.contains(OsdState::UP));
    assert_eq!(check(&mut world), Value::Null);
}

#[test]
fn a_backup_without_osds_waits_for_the_administrator() {
    let mut world = restore(World::new());
    world.advance_secs(5);
    assert_eq!(check(&mut world)["severity"], "HEALTH_ERR");
    run_all(&mut world, &[json!({"prefix": "osd restore resume", "yes_i_really_mean_it": true})]);
    assert_eq!(check(&mut world), Value::Null);
    assert!(world.json(json!({"prefix": "fs dump"}))["epoch"].as_u64() > Some(1_000_000));
}

fn beacon(world: &mut World, osd: u64, epoch: u32) {
    let session = world.open_session(500 + osd, &format!("osd.{osd}"), "allow profile osd");
    let paxos = PaxosServiceMessage::at(Version(epoch.into()));
    world.client_send(session, 0, MOSDBeacon { paxos, ..MOSDBeacon::default() });
}

fn is_paused_after(world: &mut World, secs: u64) -> bool {
    (0..secs / 5).for_each(|_| world.advance_secs(5));
    world.run(&json!({"prefix": "osd set", "key": "nodown"})).code == EBUSY
}

#[test]
fn a_later_recovery_issues_higher_ids_whichever_store_it_starts_from() {
    let next_ids = |mut world: World| {
        world.effects.clear();
        world.with(|services, cx| services.request_global_id(cx, RequestId(1)));
        world.settle();
        let id =
            world.effects.iter().find_map(|it| if let Effect::GlobalId { id, .. } = it { *id } else { None });
        let mut epoch = |dump| world.json(json!({"prefix": dump}))["epoch"].as_u64().unwrap();
        (id.unwrap().0, epoch("fs dump"), epoch("mgr dump"))
    };
    let recovered = || fence(restore(with_data()), FENCE);
    let ids = [
        with_data(),
        recovered(),
        fence(restore(with_data()), FENCE + 20),
        fence(restore(recovered()), FENCE + 40),
        fence(restore(recovered()), FENCE + 60),
        fence(with_data(), FENCE + 80),
    ]
    .map(next_ids);
    assert!(
        ids.is_sorted_by(|old, new| old.0 + 1_000_000 < new.0 && old.1 + 30 < new.1 && old.2 + 30 < new.2),
        "{ids:?}"
    );
}

#[test]
fn a_current_survivor_continues_without_the_administrator() {
    assert!(!is_paused_after(&mut fence(World::new(), FENCE), 0), "there are no OSDs");
    for (running, restarted, wait) in [(4, 0, 0), (0, 4, 0), (3, 0, 30), (0, 3, 30)] {
        let mut world = fence(with_data(), FENCE);
        let newest = epoch(&world);
        assert!(is_paused_after(&mut world, 100) && check(&mut world).is_null());
        (0..running).for_each(|osd| beacon(&mut world, osd, newest));
        (0..restarted).for_each(|osd| _ = report(&mut world, osd, newest));
        assert_eq!([0, wait].map(|secs| is_paused_after(&mut world, secs)), [wait > 0, false]);
    }
}

#[test]
fn a_stale_survivor_pauses_until_the_newer_maps_are_imported() {
    let (lost, mut world) = (lost_and_restored().0, fence(with_data(), FENCE));
    let (stale, newest) = (epoch(&world), epoch(&lost));
    report(&mut world, 0, stale);
    assert!(is_paused_after(&mut world, 600), "this OSD was down together with the survivor");
    beacon(&mut world, 1, stale);
    assert!(is_paused_after(&mut world, 600), "this OSD was cut off together with the survivor");
    beacon(&mut world, 2, newest);
    assert!(is_paused_after(&mut world, 600) && check(&mut world)["severity"] == "HEALTH_ERR");
    (stale..=newest).for_each(|epoch| assert_eq!(import(&mut world, &stored(&lost, epoch), false), 0));
    assert!(is_paused_after(&mut world, 600), "osd.3 may have still newer maps");
    assert!(world.text(&json!({"prefix": "osd restore status"})).contains("`ceph osd restore resume 3`"));
    report(&mut world, 3, newest);
    assert!(!is_paused_after(&mut world, 0));
}

#[test]
fn a_long_pause_marks_no_osd_down() {
    let mut world = fence(with_data(), FENCE);
    let newest = epoch(&world);
    assert!(is_paused_after(&mut world, 2000));
    (0..4).for_each(|osd| beacon(&mut world, osd, newest));
    assert!(!is_paused_after(&mut world, 0));
    run_all(&mut world, &[json!({"prefix": "osd unset", "key": "nodown"})]);
    world.advance_secs(5);
    assert!((0..4).all(|osd| world.services.osdmap().is_up(OsdId(osd))));
}

#[test]
fn health_names_the_osds_that_may_have_newer_service_keys() {
    for (down_secs, named) in [(3000, 0), (11_000, 4)] {
        let mut world = with_data();
        world.lose_quorum();
        world.advance_secs(down_secs);
        let mut world = fence(world, FENCE);
        let newest = epoch(&world);
        (0..4).for_each(|osd| beacon(&mut world, osd, newest));
        run_all(&mut world, &[json!({"prefix": "osd set", "key": "nodown"})]);
        world.advance_secs(5);
        let detail = |world: &mut World| {
            let checks = world.json(json!({"prefix": "health", "detail": "detail"}))["checks"].take();
            checks["AUTH_SERVICE_KEYS_STALE"]["detail"].as_array().map_or(0, Vec::len)
        };
        assert_eq!(detail(&mut world), named);
        (0..10).for_each(|_| world.advance_secs(361));
        assert_eq!(detail(&mut world), 0);
        assert_eq!(world.store.read("moncluster", "stale_service_keys"), Ok(None));
    }
}

/// Versions 0.2.0 and 0.3.0 set no mark.
#[test]
fn a_request_on_which_a_quorum_has_served_is_dropped() {
    let drops = |world: &World| crate::restore::drop_leftovers(&world.store).unwrap();
    let apply = |world: &World, write| world.store.apply(&[write], true).unwrap();
    assert!(drops(&with_data()).is_none());

    let restored = with_data();
    apply(&restored, crate::restore::complete(&restored.store, Transaction::new()).unwrap());
    assert!(drops(&restored).is_none(), "the restore is the last value");
    let restored_at = restored.store.read_version("paxos", "last_committed").unwrap();
    let booted = restored.services.osdmap().existing().map(|(_, osd)| osd.info.up_from.0).max().unwrap();
    for (first_epoch, is_dropped) in [(None, false), (Some(booted + 1), false), (Some(booted), true)] {
        let (mut value, mut write) = (Transaction::new(), Transaction::new());
        first_epoch.iter().for_each(|epoch| value.put_u64("osdmap", "last_committed", (*epoch).into()));
        write.put_version("paxos", restored_at.next(), value.to_bytes());
        write.put_u64("paxos", "last_committed", restored_at.next().0);
        apply(&restored, write);
        assert_eq!(drops(&restored).is_some(), is_dropped, "{first_epoch:?}");
    }
    apply(&restored, drops(&restored).unwrap());
    assert_eq!(
        restored.store.scan("moncluster", "", 9).unwrap(),
        with_data().store.scan("moncluster", "", 9).unwrap()
    );

    let shrunk = with_data();
    for (ranks, is_marked, is_dropped) in [(9, false, false), (1, false, true), (1, true, false)] {
        let mut write = Transaction::new();
        crate::request_fence(&mut write);
        let metadata = LastMetadata((0..ranks).map(|rank| (rank, Default::default())).collect());
        write.put("monitor_store", "last_metadata", metadata.to_bytes());
        if is_marked {
            crate::restore::mark(&shrunk.store, Default::default(), &mut write).unwrap();
        }
        apply(&shrunk, write);
        assert_eq!(drops(&shrunk).is_some(), is_dropped);
    }
    apply(&shrunk, crate::restore::abandon(&shrunk.store).unwrap().unwrap());
    assert_eq!(crate::restore::is_marked(&shrunk.store), Ok(false));
    assert!(crate::restore::abandon(&shrunk.store).unwrap().is_none());
}

#[test]
fn the_pause_lasts_while_a_second_quorum_serves() {
    let mut world = fence(with_data(), FENCE);
    world.services.state.live.health.second_quorum.push(super::harness::addrs(3309));
    let newest = epoch(&world);
    (0..4).for_each(|osd| beacon(&mut world, osd, newest));
    assert!(is_paused_after(&mut world, 100));
}

#[test]
fn a_silent_osd_that_can_have_served_alone_keeps_the_pause() {
    for (min_size, is_paused) in [("2", false), ("1", true)] {
        let mut world = with_data();
        run_all(
            &mut world,
            &[json!({"prefix": "osd pool set", "pool": "data", "var": "min_size", "val": min_size})],
        );
        let mut world = fence(world, FENCE);
        let (newest, osds) = (epoch(&world), world.services.osdmap().existing().count());
        (1..osds as u64).for_each(|osd| beacon(&mut world, osd, newest));
        assert_eq!(is_paused_after(&mut world, 60), is_paused);
    }
}

/// Regression (drill): it exited before it had reported its epoch.
#[test]
fn an_osd_that_the_paused_map_lacks_or_has_elsewhere_can_start() {
    let mut world = restore(with_data());
    let before = epoch(&world);
    let locate =
        |id| json!({"prefix": "osd crush create-or-move", "id": id, "weight": 1.0, "args": ["host=new"]});
    for id in [0, 9] {
        let session = world.open_session(500 + id, &format!("osd.{id}"), "allow profile osd");
        assert_eq!(world.run_as(session, &locate(id)).code, 0);
    }
    assert_eq!((world.run(&locate(0)).code, epoch(&world)), (EBUSY, before));
}

/// An MDS ignores the error of `osd blocklist add`, and passes the client's caps on.
#[test]
fn daemons_and_lock_breakers_get_no_error_during_the_pause_and_resend_afterwards() {
    let mut world = restore(with_data());
    let evict = json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": "10.0.0.9:0/7"});
    let create = json!({"prefix": "osd pool create", "pool": "metrics", "pg_num": 1});
    let senders = [
        (1, "mds.a", "allow profile mds", &evict),
        (2, "client.rbd", "profile rbd", &evict),
        (3, "mgr.x", "allow profile mgr", &create),
    ];
    for (id, entity, caps, command) in senders {
        let session = world.open_session(id, entity, caps);
        world.client_send(session, 1, command_message(command));
        assert_eq!(world.take_replies(session), [], "{entity}");
    }
    assert_eq!(world.run(&evict).code, EBUSY);
    let paused_at = epoch(&world);
    for osd in 0..4 {
        report(&mut world, osd, paused_at);
    }
    for (id, entity, caps, command) in senders {
        let is_closed = |it: &Effect| matches!(it, Effect::CloseSession { session } if session.0 == id);
        assert!(world.effects.iter().any(is_closed), "{entity}");
        let session = world.open_session(id, entity, caps);
        assert_eq!(world.run_as(session, command).code, 0, "{entity}");
    }
    assert_eq!(world.services.osdmap().blocklist.len(), 1);
}

//! OSDs that fill up, stay down, are replaced or fall behind, and the effects on pools and map trimming.

use mon_osdmap::osd::OsdState;
use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, PgId, PoolId};
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::KvRead;
use mon_types::message::{
    MMonSubscribe, MOSDBeacon, MOSDFull, Message, PaxosServiceMessage, RawMessage, SubscribeItem,
};
use serde_json::{Value, json};

use super::harness::{World, addrs};
use super::prime_pg_temp::with_data;
use super::stretch::{boot, run_all};
use crate::effect::{Effect, Level};

fn set(world: &mut World, name: &str, value: &str) {
    run_all(world, &[json!({"prefix": "config set", "who": "mon", "name": name, "value": value})]);
}

fn mark(world: &mut World, how: &str, ids: &[&str]) {
    run_all(world, &[json!({"prefix": format!("osd {how}"), "ids": ids})]);
}

fn send_as_osd(world: &mut World, osd: i32, message: impl Into<Message>) {
    let session = world.open_session(300, &format!("osd.{osd}"), "allow profile osd");
    world.client_send(session, 0, message);
}

fn osds_in(world: &World) -> Vec<i32> {
    (0..4).filter(|osd| world.services.osdmap().is_in(OsdId(*osd))).collect()
}

fn is_full(world: &World) -> bool {
    world.services.osdmap().pool(PoolId(1)).unwrap().flags.contains(PoolFlags::FULL)
}

#[test]
fn a_full_osd_blocks_its_pools_only_while_it_is_up_and_in() {
    for how in ["down", "out"] {
        let mut world = with_data();
        send_as_osd(&mut world, 3, MOSDFull { state: OsdState::FULL.0, ..Default::default() });
        assert!(is_full(&world));
        mark(&mut world, how, &["3"]);
        assert!(!is_full(&world), "{how}");
        assert_eq!(world.json(json!({"prefix": "health"}))["checks"]["OSD_FULL"], Value::Null);
    }
}

#[test]
fn a_restarted_osd_corrects_its_fullness_before_it_boots() {
    let mut world = with_data();
    let is_nearfull = |world: &World| world.services.osdmap().state(OsdId(3)).contains(OsdState::NEARFULL);
    send_as_osd(&mut world, 3, MOSDFull { state: OsdState::NEARFULL.0, ..Default::default() });
    mark(&mut world, "down", &["3"]);
    send_as_osd(&mut world, 3, MOSDFull::default());
    assert!(is_nearfull(&world), "the process that was marked down is ignored");

    let session = world.open_session(301, "osd.3", "allow profile osd");
    let requester = &mut world.services.state.sessions.find_mut(session).unwrap().requester;
    std::sync::Arc::make_mut(requester).addrs = addrs(6801);
    world.client_send(session, 0, MOSDFull::default());
    assert!(!is_nearfull(&world));
}

#[test]
fn an_election_does_not_restart_the_down_out_timer() {
    let mut world = with_data();
    mark(&mut world, "down", &["3"]);
    world.advance_secs(590);
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(osds_in(&world), [0, 1, 2, 3]);
    world.advance_secs(20);
    assert_eq!(osds_in(&world), [0, 1, 2]);
}

/// The tree has hosts directly below data centers, and no racks.
#[test]
fn lost_site_stays_in_and_osds_that_stay_down_get_the_full_interval() {
    let mut world = with_data();
    set(&mut world, "mon_osd_report_timeout", "100000");
    mark(&mut world, "down", &["2", "3"]);
    world.advance_secs(700);
    world.advance_secs(590);
    boot(&mut world, 2);
    world.advance_secs(590);
    assert_eq!(osds_in(&world), [0, 1, 2, 3]);
    world.advance_secs(20);
    assert_eq!(osds_in(&world), [0, 1, 2]);
}

#[test]
fn a_replaced_disk_is_marked_in_when_it_boots() {
    let mut world = with_data();
    mark(&mut world, "out", &["3"]);
    mark(&mut world, "down", &["3"]);
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd destroy-actual", "id": 3, "yes_i_really_mean_it": true}),
            json!({"prefix": "osd new", "uuid": "00000003-0000-4000-8000-000000000003", "id": 3}),
        ],
    );
    boot(&mut world, 3);
    assert_eq!(osds_in(&world), [0, 1, 2, 3]);
}

fn create_epochs(world: &mut World, count: usize) {
    (0..count).for_each(|_| world.create_epoch());
}

/// Reports that these PGs of pool 1 are clean now.
fn beacon(world: &mut World, osd: i32, pgs: std::ops::Range<u32>) -> MapEpoch {
    let epoch = world.services.osdmap().epoch;
    let pgs = pgs.map(|seed| PgId::new(PoolId(1), seed)).collect();
    let paxos = PaxosServiceMessage::at(Version(epoch.0.into()));
    send_as_osd(world, osd, MOSDBeacon { paxos, pgs, min_last_epoch_clean: epoch, ..Default::default() });
    epoch
}

fn trimming() -> World {
    let mut world = with_data();
    set(&mut world, "mon_min_osdmap_epochs", "2");
    set(&mut world, "paxos_service_trim_min", "1");
    world
}

fn oldest_after_more_epochs(world: &mut World) -> MapEpoch {
    create_epochs(world, 5);
    MapEpoch(world.store.read_u64("osdmap", "first_committed").unwrap().unwrap() as u32)
}

#[test]
fn maps_are_kept_for_a_pg_that_is_no_longer_reported() {
    let mut world = trimming();
    // Eight reports, but only of four PGs.
    beacon(&mut world, 0, 0..4);
    beacon(&mut world, 1, 0..4);
    assert_eq!(oldest_after_more_epochs(&mut world), MapEpoch(1));

    let last_clean = beacon(&mut world, 3, 4..8);
    mark(&mut world, "down", &["3"]);
    mark(&mut world, "out", &["3"]);
    beacon(&mut world, 0, 0..4);
    beacon(&mut world, 1, 0..4);
    assert_eq!(oldest_after_more_epochs(&mut world), last_clean);
}

#[test]
fn an_empty_osd_that_is_down_does_not_stop_trimming() {
    let mut world = trimming();
    beacon(&mut world, 3, 0..0);
    mark(&mut world, "down", &["3"]);
    let last_clean = beacon(&mut world, 0, 0..8);
    assert_eq!(oldest_after_more_epochs(&mut world), last_clean);
}

#[test]
fn a_one_time_subscription_gets_one_message_of_maps() {
    let mut world = World::new();
    create_epochs(&mut world, 100);
    let osd = world.open_session(1, "osd.0", "allow profile osd");
    let what = [("osdmap".to_owned(), SubscribeItem { start: Version(2), flags: 1 })].into();
    world.client_send(osd, 0, MMonSubscribe { what, hostname: String::new() });
    let [envelope] = world.take_replies(osd).try_into().unwrap();
    let Message::OsdMap(maps) = envelope.message else { panic!("{envelope:?}") };
    assert!(maps.incremental_maps.into_keys().eq(2..42));
}

#[test]
fn an_unknown_message_type_is_counted_and_warned_of_once() {
    let mut world = World::new();
    world.effects.clear();
    for kind in [0x7001, 0x7001, 0x7002] {
        send_as_osd(&mut world, 0, Message::Unknown(RawMessage { kind, ..Default::default() }));
    }
    let warnings = world.effects.iter().filter(|effect| matches!(effect, Effect::Log(Level::Warn, _)));
    assert_eq!((warnings.count(), world.services.counters["unhandled_messages"]), (2, 3));
}

#[test]
fn group_flags_are_listed_in_alphabetical_order() {
    let mut world = with_data();
    run_all(
        &mut world,
        &[json!({"prefix": "osd set-group", "flags": "noup,noin,nodown,noout", "who": ["default"]})],
    );
    let dumped = world.json(json!({"prefix": "osd dump"}));
    assert_eq!(dumped["crush_node_flags"]["default"], json!(["nodown", "noin", "noout", "noup"]));
    let health = world.json(json!({"prefix": "health", "detail": "detail"}));
    let line = &health["checks"]["OSD_FLAGS"]["detail"][0]["message"];
    assert_eq!(line, "root default has flags nodown,noin,noout,noup");
}

//! What running OSDs see of the monitors: PG creation, boot, the down-out timer and map trimming.

use std::sync::Arc;

use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, PgId, PoolId};
use mon_types::features::Features;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::KvRead;
use mon_types::message::{
    MMonSubscribe, MOSDBeacon, MOSDBoot, MOSDPGCreate2, Message, PaxosServiceMessage, SubscribeItem,
};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, addrs, fsid};
use super::health_checks::{check, logged, run, set};
use super::osd_ids::with_osds;
use super::prime_pg_temp::with_data;
use super::stretch::{run_all, two_sites};
use crate::event::{DiskUse, SessionId};

const UUID: &str = "7d5b1b1e-5f0e-4c55-8d2c-0c2f5a1f3e99";

/// Returns the boot message of an OSD that has the newest map.
pub(super) fn boot_message(world: &World, id: i32) -> MOSDBoot {
    let map = world.services.osdmap();
    let mut boot = MOSDBoot {
        paxos: PaxosServiceMessage::at(Version(map.epoch.0.into())),
        osd_features: Features::all(Release::Tentacle).0,
        ..Default::default()
    };
    boot.superblock.cluster = fsid();
    boot.superblock.whoami = OsdId(id);
    boot.superblock.osd = map.osd(OsdId(id)).unwrap().fsid;
    boot
}

pub(super) fn send_as(world: &mut World, id: i32, message: impl Into<Message>) -> SessionId {
    let session = world.open_session(300 + id as u64, &format!("osd.{id}"), "allow profile osd");
    world.client_send(session, 0, message);
    session
}

fn acting(world: &World, pool: i64) -> Vec<i32> {
    world.services.osdmap().placement().place(PgId::new(PoolId(pool), 0)).unwrap().acting
}

/// Subscribes the primary of a pool's first PG to its creations from the newest epoch on.
fn subscribe_to_creations(world: &mut World, pool: i64) -> SessionId {
    let start = Version(world.services.osdmap().epoch.0.into());
    let what = [("osd_pg_creates".to_owned(), SubscribeItem { start, flags: 0 })].into();
    let primary = acting(world, pool)[0];
    send_as(world, primary, MMonSubscribe { what, hostname: String::new() })
}

fn creations(world: &mut World, session: SessionId) -> Vec<MOSDPGCreate2> {
    let all = world.take_replies(session).into_iter().filter_map(|envelope| match envelope.message {
        Message::OsdPgCreate2(message) => Some(message),
        _ => None,
    });
    all.collect()
}

#[test]
fn an_osd_that_dropped_a_pg_creation_gets_it_again() {
    let mut world = two_sites();
    world.create_epoch();
    let osd = subscribe_to_creations(&mut world, 1);
    assert_eq!(creations(&mut world, osd).len(), 1);
    world.create_epoch();
    assert_eq!(creations(&mut world, osd).len(), 1);
}

fn with_erasure_coded_pool() -> World {
    let mut world = with_data();
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd erasure-code-profile set", "name": "e", "profile": ["k=2", "m=2"]}),
            json!({"prefix": "osd pool create", "pool": "e", "pg_num": 1, "pool_type": "erasure", "erasure_code_profile": "e"}),
        ],
    );
    world
}

fn optimize(world: &mut World) {
    run(
        world,
        json!({"prefix": "osd pool set", "pool": "e", "var": "allow_ec_optimizations", "val": "true"}),
    );
}

#[test]
fn ec_optimizations_start_an_interval_of_a_creating_pg() {
    let mut world = with_erasure_coded_pool();
    let osd = subscribe_to_creations(&mut world, 2);
    let before = creations(&mut world, osd).pop().unwrap();
    optimize(&mut world);
    assert_ne!(creations(&mut world, osd).pop().unwrap().pg_extra, before.pg_extra);
}

#[test]
fn pg_temp_of_an_optimized_pool_has_an_entry_for_each_shard() {
    let mut world = with_erasure_coded_pool();
    optimize(&mut world);
    run(&mut world, json!({"prefix": "osd pg-temp", "pgid": "2.0", "id": [0, 1, 2]}));
    assert_eq!(
        world.json(json!({"prefix": "osd dump"}))["pg_temp"][0]["osds"],
        json!([0, 1, 2, OsdId::NONE.0])
    );
}

#[test]
fn osd_map_names_a_missing_shard() {
    let mut world = with_erasure_coded_pool();
    run(&mut world, json!({"prefix": "osd down", "ids": ["3"]}));
    assert!(world.text(&json!({"prefix": "osd map", "pool": "e", "object": "o"})).contains("NONE"));
}

#[test]
fn a_pg_that_is_merged_away_is_not_created() {
    let mut world = with_data();
    run(&mut world, json!({"prefix": "osd force-create-pg", "pgid": "1.7", "yes_i_really_mean_it": true}));
    let pools = &mut Arc::make_mut(&mut world.services.state.maps.osd).map.pools;
    let pool = Arc::make_mut(pools.get_mut(&PoolId(1)).unwrap());
    (pool.pg_num, pool.pg_num_pending, pool.pgp_num) = (7, 7, 7);
    world.create_epoch();
    assert!(!world.services.osdmap().pool(PoolId(1)).unwrap().flags.contains(PoolFlags::CREATING));
}

#[test]
fn pg_temp_that_an_upmap_cleanup_makes_redundant_is_removed() {
    let mut world = with_data();
    let raw = acting(&world, 1);
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd pg-upmap", "pgid": "1.0", "id": [raw[2], raw[1], raw[0]]}),
            json!({"prefix": "osd pg-temp", "pgid": "1.0", "id": raw}),
            json!({"prefix": "osd pg-upmap", "pgid": "1.0", "id": raw[..2]}),
        ],
    );
    let map = world.services.osdmap();
    assert!(map.pg_upmap.is_empty() && map.pg_temp.is_empty());
}

#[test]
fn the_down_out_interval_starts_when_a_group_leaves_maintenance() {
    for who in ["osd.3", "h3", "ssd"] {
        let mut world = with_data();
        set(&mut world, "mon_osd_report_timeout", "100000");
        run_all(
            &mut world,
            &[
                json!({"prefix": "osd crush set-device-class", "class": "ssd", "ids": ["3"]}),
                json!({"prefix": "osd set-group", "flags": "noout", "who": [who]}),
                json!({"prefix": "osd down", "ids": ["3"]}),
            ],
        );
        world.advance_secs(3_600);
        run(&mut world, json!({"prefix": "osd unset-group", "flags": "noout", "who": [who]}));
        world.advance_secs(590);
        assert!(world.services.osdmap().is_in(OsdId(3)), "{who}");
        world.advance_secs(20);
        assert!(!world.services.osdmap().is_in(OsdId(3)), "{who}");
    }
}

/// Removes osd.1, with another command in the same round.
fn run_after_a_removal(command: &Value) -> World {
    let mut world = with_osds();
    let requests =
        [json!({"prefix": "osd rm", "ids": ["1"]}), command.clone()].map(|it| world.send(&it, &[]));
    world.settle();
    assert_eq!(requests.map(|request| world.reply_to(request).unwrap().code), [0, 0], "{command}");
    world
}

#[test]
fn an_id_is_reused_only_after_its_removal_is_committed() {
    for command in [
        json!({"prefix": "osd new", "uuid": UUID}),
        json!({"prefix": "osd new", "uuid": UUID, "id": 1}),
        json!({"prefix": "osd create", "uuid": UUID}),
    ] {
        let world = run_after_a_removal(&command);
        let osd = world.services.osdmap().osd(OsdId(1)).unwrap();
        assert!(osd.exists() && osd.fsid.to_string() == UUID, "{command}");
    }
}

#[test]
fn max_osd_is_lowered_only_after_a_removal_is_committed() {
    let world = run_after_a_removal(&json!({"prefix": "osd setmaxosd", "newmax": 1}));
    assert_eq!(world.services.osdmap().max_osd(), 1);
}

#[test]
fn a_boot_message_from_before_the_last_boot_is_ignored() {
    let mut world = with_osds();
    let old = boot_message(&world, 0);
    send_as(&mut world, 0, MOSDBoot { cluster: addrs(6801), ..old.clone() });
    run(&mut world, json!({"prefix": "osd down", "ids": ["0"]}));
    send_as(&mut world, 0, old);
    assert!(!world.services.osdmap().is_up(OsdId(0)));
}

#[test]
fn a_boot_message_from_before_the_last_boot_does_not_mark_the_osd_down() {
    let mut world = with_osds();
    let old = boot_message(&world, 0);
    send_as(&mut world, 0, MOSDBoot { cluster: addrs(6801), ..old.clone() });
    send_as(&mut world, 0, old);
    assert!(world.services.osdmap().is_up(OsdId(0)));
}

#[test]
fn an_osd_without_an_ip_address_cannot_boot() {
    let mut world = with_osds();
    let session = world.open_session_at("osd.0", "allow profile osd", "v2:0.0.0.0:6800/1");
    world.client_send(session, 0, boot_message(&world, 0));
    assert!(!world.services.osdmap().is_up(OsdId(0)));
}

#[test]
fn an_ipv6_osd_boots_with_a_blank_ipv4_address() {
    let mut world = with_osds();
    let session = world.open_session_at("osd.0", "allow profile osd", "[v2:[::1]:6800/1,v2:0.0.0.0:6802/1]");
    world.client_send(session, 0, boot_message(&world, 0));
    assert!(world.services.osdmap().is_up(OsdId(0)));
}

#[test]
fn a_crimson_osd_cannot_boot_without_allow_crimson() {
    let mut world = with_osds();
    let mut boot = boot_message(&world, 0);
    boot.metadata.insert("osd_type".into(), "crimson".into());
    send_as(&mut world, 0, boot);
    assert!(!world.services.osdmap().is_up(OsdId(0)));
    let boot = boot_message(&world, 0);
    send_as(&mut world, 0, boot);
    assert!(world.services.osdmap().is_up(OsdId(0)));
}

#[test]
fn an_osd_that_boots_under_an_unused_id_is_marked_in() {
    let mut world = with_osds();
    run(&mut world, json!({"prefix": "osd setmaxosd", "newmax": 3}));
    let boot = boot_message(&world, 2);
    send_as(&mut world, 2, boot);
    assert!(world.services.osdmap().is_in(OsdId(2)));
}

#[test]
fn changes_in_the_round_that_marks_an_osd_down_keep_its_down_stamp() {
    let mut world = with_data();
    let down = json!({"prefix": "osd down", "ids": ["3"]});
    run(&mut world, down.clone());
    let boot = boot_message(&world, 3);
    send_as(&mut world, 3, boot);
    world.send(&down, &[]);
    run(&mut world, json!({"prefix": "osd out", "ids": ["3"]}));
    assert!(!world.services.osdmap().osd(OsdId(3)).unwrap().xinfo.down_stamp.is_zero());
}

fn beacon(world: &mut World, osd: i32, pg_count: u32) -> MapEpoch {
    let epoch = world.services.osdmap().epoch;
    let pgs = (0..pg_count).map(|seed| PgId::new(PoolId(1), seed)).collect();
    let paxos = PaxosServiceMessage::at(Version(epoch.0.into()));
    send_as(world, osd, MOSDBeacon { paxos, pgs, min_last_epoch_clean: epoch, ..Default::default() });
    epoch
}

#[test]
fn maps_are_kept_for_a_lagging_osd_after_an_election() {
    let mut world = with_data();
    set(&mut world, "mon_min_osdmap_epochs", "2");
    set(&mut world, "paxos_service_trim_min", "1");
    let has = beacon(&mut world, 3, 0);
    (0..5).for_each(|_| world.create_epoch());
    beacon(&mut world, 0, 8);
    world.lose_quorum();
    world.advance_secs(1_000);
    world.form_quorum();
    world.create_epoch();
    world.advance_secs(5);
    assert_eq!(world.store.read_u64("osdmap", "first_committed").unwrap(), Some(has.0.into()));
    assert!(world.services.osdmap().is_up(OsdId(3)), "the beacon timeout has restarted");
    world.advance_secs(1_000);
    assert_eq!(
        logged(&mut world, "osd.0 marked down"),
        ["osd.0 marked down after no beacon for 1005.000000 seconds"]
    );
}

#[test]
fn node_ls_omits_destroyed_osds() {
    let mut world = with_osds();
    for id in 0..2 {
        let mut boot = boot_message(&world, id);
        boot.metadata.insert("hostname".into(), "h".into());
        send_as(&mut world, id, boot);
    }
    run(&mut world, json!({"prefix": "osd down", "ids": ["1"]}));
    run(&mut world, json!({"prefix": "osd destroy-actual", "id": 1, "yes_i_really_mean_it": true}));
    assert_eq!(world.json(json!({"prefix": "node ls", "type": "osd"})), json!({"h": [0]}));
}

#[test]
fn a_running_osd_without_metadata_has_an_unknown_version() {
    let mut world = with_data();
    let mut erase = mon_types::kv::Transaction::new();
    erase.erase("osd_metadata", "0");
    mon_store::KvStore::apply(&world.store, &[erase], true).unwrap();
    assert_eq!(world.json(json!({"prefix": "osd versions"})), json!({"unknown": 4}));
}

#[test]
fn flags_of_a_bucket_that_a_new_crush_map_lacks_raise_no_warning() {
    let mut world = with_data();
    let crush = world.run(&json!({"prefix": "osd getcrushmap"})).output;
    run(&mut world, json!({"prefix": "osd crush add-bucket", "name": "spare", "type": "host"}));
    run(&mut world, json!({"prefix": "osd set-group", "flags": "noout", "who": ["spare"]}));
    assert_eq!(world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &crush).code, 0);
    assert_eq!(check(&mut world, "OSD_FLAGS"), [""; 0]);
}

#[test]
fn the_highest_bucket_type_has_no_location_whatever_its_name() {
    let mut world = with_data();
    let mut crush = (*world.services.osdmap().crush).clone();
    *crush.types.values_mut().next_back().unwrap() = "site".into();
    let input = crush.to_bytes(Features::all(Release::Tentacle));
    assert_eq!(world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &input).code, 0);
    run(&mut world, json!({"prefix": "osd down", "ids": ["all"]}));
    assert_eq!(check(&mut world, "OSD_SITE_DOWN")[1], "site default (4 osds) is down");
}

#[test]
fn daemons_are_served_while_the_disk_of_the_leader_is_nearly_full() {
    let mut world = two_sites();
    run(&mut world, json!({"prefix": "osd down", "ids": ["3"]}));
    let disk = DiskUse { bytes_total: 1000, bytes_available: 40, bytes_store: 10 };
    world.with(|services, cx| services.set_disk_usage(cx, disk));
    world.settle();
    let osd = world.open_session(1, "osd.3", "allow profile osd");
    let place = ["host=h3", "root=default"];
    for command in [
        json!({"prefix": "osd crush set-device-class", "class": "ssd", "ids": ["3"]}),
        json!({"prefix": "osd crush create-or-move", "id": 3, "weight": 1.0, "args": place}),
    ] {
        assert_eq!(world.run_as(osd, &command).code, 0, "{command}");
    }
    // An MDS ignores the result of this command, and passes the client's caps on.
    let mds = world.open_session(2, "mds.a", "allow profile mds");
    let evict = json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": "10.0.0.9:0/7"});
    assert_eq!(world.run_as(mds, &evict).code, 0);
    assert_eq!(world.services.osdmap().blocklist.len(), 1);
    let boot = boot_message(&world, 3);
    world.client_send(osd, 0, boot);
    assert!(world.services.osdmap().is_up(OsdId(3)));
}

/// An OSD that booted over msgr1 reconnects with both addresses after `ceph mon enable-msgr2`.
#[test]
fn an_osd_is_recognized_by_its_msgr1_address() {
    let mut world = two_sites();
    run(&mut world, json!({"prefix": "osd down", "ids": ["3"]}));
    let session = world.open_session_at("osd.3", "allow profile osd", "v1:10.0.0.3:6801/9");
    let boot = boot_message(&world, 3);
    world.client_send(session, 0, boot);
    for (addrs, is_same) in [
        ("[v2:10.0.0.3:6800/8,v1:10.0.0.3:6801/8]", false),
        ("[v2:10.0.0.3:6800/9,v1:10.0.0.3:6801/9]", true),
    ] {
        let session = world.open_session_at("osd.3", "allow profile osd", addrs);
        let want = world.services.osdmap().epoch;
        let paxos = PaxosServiceMessage::at(Version(want.0.into()));
        world.client_send(session, 0, mon_types::message::MOSDAlive { paxos, want });
        world.advance_secs(1);
        assert_eq!(world.services.osdmap().osd(OsdId(3)).unwrap().info.up_thru == want, is_same, "{addrs}");
    }
}

/// An OSD exits if this command fails.
#[test]
fn a_starting_osd_may_name_any_weight_once_it_is_in_crush() {
    let mut world = two_sites();
    let place = ["host=h9", "root=default"];
    run(
        &mut world,
        json!({"prefix": "osd crush create-or-move", "id": 3, "weight": 40_000.0, "args": place}),
    );
    assert_eq!(world.services.osdmap().crush.weight_of(3), Some(0x10000));
}

#[test]
fn the_blocklist_takes_every_form_of_address() {
    let mut world = two_sites();
    for (range, addr, listed) in [
        ("", "10.0.0.1", "10.0.0.1:0/0 "),
        ("", "v1:10.0.0.1/5", "10.0.0.1:0/5 "),
        ("", "[fd00::1]", "[fd00::1]:0/0 "),
        ("", "fd00::1/5", "[fd00::1]:0/5 "),
        ("", "[fd00::1]:6800/7", "[fd00::1]:6800/7 "),
        ("range", "[fd00::]/64", "cidr:[fd00::]:0/64 "),
        ("range", "10.1.0.0:0/16", "cidr:10.1.0.0:0/16 "),
    ] {
        let mut command = json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": addr});
        if !range.is_empty() {
            command["range"] = range.into();
        }
        run(&mut world, command);
        assert!(world.text(&json!({"prefix": "osd blocklist ls"})).contains(listed), "{addr}");
    }
}

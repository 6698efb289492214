//! Stretch mode: its preconditions, the loss of a site, and the recovery to healthy mode.

use std::collections::BTreeSet;

use mon_osdmap::OsdId;
use mon_osdmap::map::StretchMode;
use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::id::{Rank, Version};
use mon_types::kv::Transaction;
use mon_types::message::osd::Superblock;
use mon_types::message::{MMgrBeacon, MMonJoin, MMonMgrReport, MOSDBoot, PaxosServiceMessage};
use mon_types::pgmap::PgMapDigest;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::failover::{become_peon, forwards};
use super::harness::{World, addrs, fsid};
use super::health_checks::{check, logged};
use super::manager::{available, report};
use crate::effect::Effect;
use crate::event::SessionId;

pub(super) fn uuid(osd: i32) -> String {
    format!("0000000{osd}-0000-4000-8000-00000000000{osd}")
}

pub(super) fn boot_message(world: &World, osd: i32) -> MOSDBoot {
    let version = world.services.versions()["osdmap"];
    let superblock = Superblock {
        cluster: fsid(),
        whoami: OsdId(osd),
        osd: uuid(osd).parse().unwrap(),
        ..Superblock::default()
    };
    MOSDBoot {
        paxos: PaxosServiceMessage { version, ..Default::default() },
        superblock,
        osd_features: Features::all(Release::Tentacle).0,
        ..MOSDBoot::default()
    }
}

pub(super) fn boot(world: &mut World, osd: i32) {
    let session = world.open_session(100 + osd as u64, &format!("osd.{osd}"), "allow profile osd");
    let boot = boot_message(world, osd);
    world.client_send(session, 1, boot);
    assert!(world.services.state.maps.osd.map.is_up(OsdId(osd)), "osd.{osd}");
}

/// Boots an OSD through the monitor of the other site.
fn boot_elsewhere(world: &mut World, osd: i32) {
    let mut peon = World::new();
    become_peon(&mut peon);
    let session = peon.open_session(1, &format!("osd.{osd}"), "allow profile osd");
    peon.client_send(session, 1, boot_message(world, osd));
    let [forward] = forwards(&mut peon).try_into().unwrap();
    world.peer_send(&addrs(3301), forward);
    assert!(world.services.state.maps.osd.map.is_up(OsdId(osd)), "osd.{osd}");
}

pub(super) fn run_all(world: &mut World, commands: &[Value]) {
    for command in commands {
        let reply = world.run(command);
        assert_eq!(reply.code, 0, "{command}: {}", reply.message);
    }
}

/// Creates four OSDs in two sites with a monitor each; the third monitor is elsewhere.
pub(super) fn two_sites() -> World {
    two_sites_in(World::new())
}

pub(super) fn two_sites_in(mut world: World) -> World {
    for osd in 0..4 {
        let place = [format!("host=h{osd}"), format!("datacenter=dc{}", 1 + osd / 2), "root=default".into()];
        run_all(
            &mut world,
            &[
                json!({"prefix": "osd new", "uuid": uuid(osd), "id": osd}),
                json!({"prefix": "osd crush add", "id": osd, "weight": 1.0, "args": place}),
            ],
        );
        boot(&mut world, osd);
    }
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd crush rule create-replicated", "name": "spread", "root": "default", "type": "host"}),
            json!({"prefix": "osd pool create", "pool": "data", "pg_num": 8}),
        ],
    );
    world
}

pub(super) fn enable(tiebreaker: &str, rule: &str) -> Value {
    json!({
        "prefix": "mon enable_stretch_mode", "tiebreaker_mon": tiebreaker, "new_crush_rule": rule,
        "dividing_bucket": "datacenter",
    })
}

pub(super) fn set_location(mon: &str, site: &str) -> Value {
    json!({"prefix": "mon set_location", "name": mon, "args": [format!("datacenter={site}")]})
}

pub(super) fn stretched() -> World {
    let mut world = two_sites();
    run_all(
        &mut world,
        &[
            json!({"prefix": "mon set election_strategy", "strategy": "connectivity"}),
            set_location("a", "dc1"),
            set_location("b", "dc2"),
            set_location("c", "dc3"),
            enable("c", "spread"),
        ],
    );
    world
}

/// Returns the stretch mode and, of the first pool: size, min_size, the number of sites that its PGs need to peer,
/// and the mandatory site.
pub(super) fn mode(world: &World) -> (StretchMode, (u8, u8, u32, i32)) {
    let map = &world.services.state.maps.osd.map;
    let (_, pool) = map.pools.iter().next().unwrap();
    let peering = pool.peering_crush.unwrap();
    (map.stretch, (pool.size, pool.min_size, peering.bucket_count, peering.mandatory_member))
}

pub(super) fn with_members(world: &mut World, ranks: &[u32]) {
    world.view.members = ranks.iter().map(|rank| Rank(*rank)).collect::<BTreeSet<_>>();
    world.form_quorum();
    world.advance_secs(5);
}

#[test]
fn enabling_stretch_mode_checks_its_preconditions() {
    let mut world = two_sites();
    let mut assert_rejected = |change: Option<Value>, command: Value, code: i32, text: &str| {
        change.iter().for_each(|change| run_all(&mut world, std::slice::from_ref(change)));
        let reply = world.run(&command);
        assert_eq!((reply.code, reply.message.as_str()), (code, text));
        assert!(!world.services.state.maps.osd.map.stretch.enabled);
        assert!(!world.services.state.maps.monmap.map.stretch_mode);
    };
    let connectivity = json!({"prefix": "mon set election_strategy", "strategy": "connectivity"});
    let text = "Monitors must use the connectivity strategy to enable stretch mode";
    assert_rejected(None, enable("c", "spread"), -22, text);
    let text = "Could not find location entry for datacenter on monitor a";
    assert_rejected(Some(connectivity), enable("c", "spread"), -22, text);
    assert_rejected(Some(set_location("a", "dc1")), enable("c", "nosuch"), -2, "unrecognized crush rule -2");
    assert_rejected(
        Some(set_location("b", "dc2")),
        enable("nomon", "spread"),
        -2,
        "mon nomondoes not seem to exist",
    );
    let text = "The named tiebreaker monitor c is in the same CRUSH bucket dc2 as other monitors";
    assert_rejected(Some(set_location("c", "dc2")), enable("c", "spread"), -22, text);
    run_all(&mut world, &[set_location("c", "dc3"), enable("c", "spread")]);
    let again = world.run(&enable("c", "spread"));
    assert_eq!((again.code, again.message.as_str()), (-22, "stretch mode is already engaged"));
}

#[test]
fn a_site_whose_monitors_were_removed_by_a_shrink_counts_as_lost() {
    let mut world = stretched();
    let mut monmap = world.services.monmap().clone();
    ["b", "c"].into_iter().for_each(|lost| _ = monmap.remove(lost));
    monmap.epoch = monmap.epoch.next();
    let mut write = Transaction::new();
    write.put("monmap", monmap.epoch.to_string(), monmap.to_bytes());
    write.put_u64("monmap", "last_committed", monmap.epoch.0.into());
    mon_store::KvStore::apply(&world.store, &[write], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
    with_members(&mut world, &[0]);
    assert_eq!(mode(&world).0.degraded, 0, "its OSDs are up");
    run_all(&mut world, &[json!({"prefix": "osd down", "ids": ["2", "3"]})]);
    world.advance_secs(5);
    let left = world.services.osdmap().crush.item_named("dc1").unwrap();
    assert_eq!(mode(&world).1, (4, 1, 1, left));
}

#[test]
fn cluster_stays_degraded_until_a_lost_site_has_recovered() {
    let mut world = stretched();
    let healthy = StretchMode { enabled: true, bucket_count: 2, degraded: 0, recovering: 0, bucket: 8 };
    assert_eq!(mode(&world), (healthy, (4, 2, 2, OsdId::NONE.0)));
    let monmap = |world: &World| world.services.state.maps.monmap.map.clone();
    assert_eq!(
        (monmap(&world).tiebreaker, monmap(&world).disallowed_leaders),
        ("c".into(), ["c".into()].into())
    );

    // A site counts as lost only if both its OSDs and its monitors are down.
    with_members(&mut world, &[0, 2]);
    assert_eq!(mode(&world).0, healthy);
    run_all(&mut world, &[json!({"prefix": "osd down", "ids": ["2", "3"]})]);
    world.advance_secs(5);
    let left = world.services.state.maps.osd.map.crush.item_named("dc1").unwrap();
    let degraded = StretchMode { degraded: 1, ..healthy };
    assert_eq!(mode(&world), (degraded, (4, 1, 1, left)));
    assert!(monmap(&world).is_barred("b") && !monmap(&world).is_barred("a"));
    let health = world.text(&json!({"prefix": "health"}));
    let text = "We are missing stretch mode buckets, only requiring 1 of 2 buckets to peer";
    assert!(health.contains(text), "{health}");
    // New pools are also served by the surviving site.
    run_all(&mut world, &[json!({"prefix": "osd pool create", "pool": "new", "pg_num": 1})]);
    let map = &world.services.state.maps.osd.map;
    let new = map.pool(map.pool_named("new").unwrap()).unwrap();
    assert_eq!((new.size, new.min_size, new.peering_crush.unwrap().mandatory_member), (4, 1, left));

    with_members(&mut world, &[0, 1, 2]);
    assert_eq!(mode(&world).0, degraded, "the site's monitor is back, but not its OSDs");
    boot_elsewhere(&mut world, 2);
    boot_elsewhere(&mut world, 3);
    world.advance_secs(5);
    let recovering = StretchMode { recovering: 1, ..degraded };
    assert_eq!(mode(&world), (recovering, (4, 1, 1, left)));

    let clean =
        PgMapDigest { num_pg: 9, num_pg_active: 9, unavailable: Some(Vec::new()), ..Default::default() };
    let manager = world.open_session(90, "mgr.x", "allow profile mgr");
    world.client_send(manager, 0, MMgrBeacon { available: false, ..available("x", 11) });
    world.client_send(manager, 1, available("x", 11));
    world.advance_secs(5);
    world.advance_secs(16);
    assert_eq!(mode(&world).0, recovering, "the manager has not reported clean PGs");
    world.client_send(manager, 2, MMonMgrReport { digest: clean.to_bytes(), ..report(11) });
    world.advance_secs(1);
    assert_eq!(mode(&world), (healthy, (4, 2, 2, OsdId::NONE.0)));
    assert!(!monmap(&world).is_barred("b") && world.services.versions()["mgrstat"] > Version(1));
}

#[test]
fn osds_must_connect_to_monitors_of_their_site() {
    let mut world = stretched();
    world.advance_secs(5);
    let here = world.open_session(200, "osd.1", "allow profile osd");
    let elsewhere = world.open_session(201, "osd.2", "allow profile osd");
    let closed = |world: &World, wanted| {
        let is_it =
            |effect: &Effect| matches!(effect, Effect::CloseSession { session } if *session == wanted);
        world.effects.iter().any(is_it)
    };
    assert!(!closed(&world, here) && closed(&world, elsewhere));
    // osd.0 and osd.2 connected before stretch mode was enabled.
    assert!(!closed(&world, SessionId(100)) && closed(&world, SessionId(102)));
}

#[test]
fn renaming_the_sites_disconnects_no_osd() {
    let mut world = stretched();
    world.effects.clear();
    let rename =
        |from: &str, to: &str| json!({"prefix": "osd crush rename-bucket", "srcname": from, "dstname": to});
    run_all(&mut world, &[rename("dc1", "east"), rename("dc2", "west")]);
    world.open_session(200, "osd.1", "allow profile osd");
    world.open_session(201, "osd.2", "allow profile osd");
    // An established session is not checked again.
    run_all(&mut world, &[rename("east", "dc2"), rename("west", "dc1")]);
    world.advance_secs(5);
    assert!(!world.effects.iter().any(|effect| matches!(effect, Effect::CloseSession { .. })));
}

#[test]
fn stretch_mode_can_be_disabled() {
    let mut world = stretched();
    let disable = |rule: &str| json!({"prefix": "mon disable_stretch_mode", "crush_rule": rule, "yes_i_really_mean_it": true});
    assert_eq!(world.run(&disable("spread")).code, -22, "pools already use this rule");
    run_all(&mut world, &[disable("replicated_rule")]);
    let (osdmap, monmap) = (&world.services.state.maps.osd.map, &world.services.state.maps.monmap.map);
    assert_eq!(osdmap.stretch, StretchMode::default());
    assert!(
        osdmap.pools.iter().all(|(_, pool)| (pool.size, pool.min_size, pool.peering_crush) == (3, 2, None))
    );
    assert!(!monmap.stretch_mode && monmap.tiebreaker.is_empty() && monmap.disallowed_leaders.is_empty());
}

#[test]
fn health_warns_of_uneven_sites_and_of_a_third_one() {
    let mut world = stretched();
    let mut after = |command: Value| {
        run_all(&mut world, &[command]);
        world.advance_secs(5);
        let health = world.json(json!({"prefix": "health"}));
        let checks =
            health["checks"].as_object().unwrap().iter().filter(|(code, _)| code.contains("STRETCH"));
        checks.map(|(_, check)| check["summary"]["message"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let reweight = |weight: f64| json!({"prefix": "osd crush reweight", "name": "osd.0", "weight": weight});
    assert_eq!(after(reweight(1.1)), [""; 0]);
    assert_eq!(after(reweight(1.5)), ["Stretch mode buckets differ in weight by more than 10%"]);
    let third = json!({"prefix": "osd crush add-bucket", "name": "dc9", "type": "datacenter"});
    assert_eq!(after(third), ["Stretch mode buckets != 2"]);
}

#[test]
fn a_monitor_without_a_location_is_rejected_in_the_cluster_log() {
    let mut world = stretched();
    let join = MMonJoin { fsid: fsid(), name: "x".into(), addrs: addrs(3309), ..Default::default() };
    world.peer_send(&addrs(3309), join);
    assert!(!world.services.monmap().mons.contains_key("x"));
    assert_eq!(logged(&mut world, "x attempted to join").len(), 1);
}

#[test]
fn sites_are_counted_from_the_roots() {
    for (prefix, name, place) in
        [("osd crush move", "default", "host=h9"), ("osd crush link", "dc1", "root=other")]
    {
        let (mut world, code) = (stretched(), "INCORRECT_NUM_BUCKETS_STRETCH_MODE");
        assert_eq!(check(&mut world, code), [""; 0]);
        run_all(&mut world, &[json!({"prefix": prefix, "name": name, "args": [place]})]);
        assert_eq!(check(&mut world, code), ["Stretch mode buckets != 2"], "{prefix}");
    }
}

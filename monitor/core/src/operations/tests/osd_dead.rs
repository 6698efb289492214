//! What follows when an OSD is marked down without proof of its death: maps for clients, and later `dead_epoch`.

use mon_osdmap::OsdId;
use mon_types::encode::Encode;
use mon_types::id::Version;
use mon_types::message::{MMgrBeacon, MMonMgrReport, MMonSubscribe, Message, SubscribeItem};
use mon_types::pgmap::{PgCount, PgMapDigest};
use serde_json::json;

use super::harness::World;
use super::health_checks::{logged, run};
use super::manager::{available, report};
use super::stretch::{boot, two_sites};
use crate::event::{IdOrigin, SessionId};

const ACTIVE: u64 = 1 << 1;

fn mark_down(world: &mut World, osd: i32) {
    run(world, json!({"prefix": "osd down", "ids": [osd.to_string()]}));
}

fn is_dead(world: &World, osd: i32) -> bool {
    let osd = world.services.osdmap().osd(OsdId(osd)).unwrap();
    osd.xinfo.dead_epoch > osd.info.up_from
}

/// Lets 40 s pass. The manager reports eight active PGs and new statistics of all OSDs, as changed by `change`.
fn report_for_a_while(world: &mut World, change: impl Fn(&mut PgMapDigest)) {
    let manager = world.open_session(90, "mgr.x", "allow profile mgr");
    world.client_send(manager, 0, MMgrBeacon { available: false, ..available("x", 11) });
    for _ in 0..8 {
        let mut digest = PgMapDigest { num_pg: 8, unavailable: Some(Vec::new()), ..Default::default() };
        digest.num_pg_by_state.push((ACTIVE, 8));
        digest.osd_last_seq = vec![world.now.mono.as_secs(); 4];
        change(&mut digest);
        world.client_send(manager, 0, available("x", 11));
        world.client_send(manager, 0, MMonMgrReport { digest: digest.to_bytes(), ..report(11) });
        world.advance_secs(5);
    }
}

#[test]
fn an_osd_is_dead_only_when_all_pgs_are_known_to_serve_without_it() {
    let one_pg_is =
        |state: u64| move |it: &mut PgMapDigest| it.num_pg_by_state = vec![(ACTIVE, 7), (state, 1)];
    type Doubt<'a> = &'a dyn Fn(&mut PgMapDigest);
    let doubts: [(&str, Doubt<'_>); 6] = [
        ("a PG waits for a lease, however long", &one_pg_is(ACTIVE | 1 << 34)),
        ("a PG is stale", &one_pg_is(ACTIVE | 1 << 17)),
        ("a PG is down", &one_pg_is(1 << 4)),
        ("a PG is missing", &|it| (it.num_pg, it.num_pg_by_state) = (7, vec![(ACTIVE, 7)])),
        ("a PG has the OSD", &|it| it.num_pg_by_osd.push((3, PgCount { acting: 1, ..Default::default() }))),
        ("an OSD does not report", &|it| it.osd_last_seq[1] = 5),
    ];
    for (doubt, change) in doubts {
        let mut world = two_sites();
        mark_down(&mut world, 3);
        report_for_a_while(&mut world, change);
        assert!(!is_dead(&world, 3), "{doubt}");
        world.form_quorum();
        report_for_a_while(&mut world, |_| {});
        assert!(is_dead(&world, 3) && !is_dead(&world, 2), "{doubt}");
        assert_eq!(logged(&mut world, "Marking osd.3 dead").len(), 1);
        boot(&mut world, 3);
        assert!(!is_dead(&world, 3));
    }
}

#[test]
fn an_osd_is_not_dead_while_the_map_leaves_a_pg_without_enough_osds() {
    let mut world = two_sites();
    (1..4).for_each(|osd| mark_down(&mut world, osd));
    report_for_a_while(&mut world, |_| {});
    assert!(!is_dead(&world, 3));
}

#[test]
fn a_digest_from_before_the_failure_proves_nothing() {
    let mut world = two_sites();
    report_for_a_while(&mut world, |_| {});
    mark_down(&mut world, 3);
    (0..20).for_each(|_| world.advance_secs(5));
    assert!(!is_dead(&world, 3));
}

/// Opens a session that subscribes to `topics`, and returns it with the epochs that it was sent.
fn client(world: &mut World, id: u64, caps: &str, topics: &str) -> (SessionId, Vec<u32>) {
    let session = world.open_session(id, "client.a", caps);
    let flags = if topics == "osdmap" { SubscribeItem::ONETIME } else { 0 };
    let what =
        topics.split(' ').map(|it| (it.to_owned(), SubscribeItem { start: Version(0), flags })).collect();
    world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
    (session, incrementals(world, session))
}

fn incrementals(world: &mut World, session: SessionId) -> Vec<u32> {
    let maps = world.take_replies(session).into_iter().filter_map(|envelope| match envelope.message {
        Message::OsdMap(maps) => Some(maps.incremental_maps.into_keys()),
        _ => None,
    });
    maps.flatten().collect()
}

#[test]
fn the_map_of_a_failure_reaches_clients_that_have_asked_and_no_idle_one() {
    let mut world = two_sites();
    let [(waiting, _), (idle, _)] = [1, 2].map(|id| client(&mut world, id, "allow r", "osdmap"));
    let start = Version(world.services.osdmap().epoch.next().0.into());
    let what = [("osdmap".into(), SubscribeItem { start, flags: SubscribeItem::ONETIME })].into();
    world.client_send(waiting, 0, MMonSubscribe { what, hostname: String::new() });
    run(&mut world, json!({"prefix": "osd set", "key": "noscrub"}));
    assert_eq!(incrementals(&mut world, waiting).len(), 1, "another change has answered its request");
    mark_down(&mut world, 3);
    assert_eq!(incrementals(&mut world, waiting), [world.services.osdmap().epoch.0]);
    world.advance_secs(30);
    mark_down(&mut world, 2);
    assert_eq!([waiting, idle].map(|session| incrementals(&mut world, session).len()), [0, 0]);
}

#[test]
fn the_map_of_a_silent_failure_reaches_clients_that_did_not_ask() {
    const LIBRADOS: &str = "config mgrmap monmap";
    let mut world = two_sites();
    run(
        &mut world,
        json!({"prefix": "config set", "who": "mon", "name": "mon_host_failure_timeout", "value": "5"}),
    );
    world.advance_secs(5);
    let (user, _) = client(&mut world, 1, "allow r", "osdmap");
    let (without_maps, _) = client(&mut world, 2, "allow r", LIBRADOS);
    run(&mut world, json!({"prefix": "osd down", "ids": ["2"], "definitely_dead": true}));
    assert_eq!(
        incrementals(&mut world, user),
        [0; 0],
        "a client that waits for it has lost its connection, and asks"
    );
    mark_down(&mut world, 3);
    let failure = world.services.osdmap().epoch.0;
    assert_eq!(incrementals(&mut world, user), [failure]);
    run(&mut world, json!({"prefix": "osd set", "key": "noscrub"}));
    assert_eq!(incrementals(&mut world, user), [0; 0]);
    assert_eq!(incrementals(&mut world, without_maps), [0; 0]);

    assert_eq!(client(&mut world, 3, "allow r", LIBRADOS).1, [0; 0], "a new client asks");
    world.id_origin = IdOrigin::Reclaimed;
    assert_eq!(client(&mut world, 4, "allow r", LIBRADOS).1, [failure, failure + 1]);
    assert_eq!(client(&mut world, 5, "allow command status", LIBRADOS).1, [0; 0]);
    assert_eq!(client(&mut world, 7, "allow r", "config monmap").1, [0; 0], "a program that starts");
    world.advance_secs(60);
    assert_eq!(client(&mut world, 6, "allow r", LIBRADOS).1, [0; 0]);
}

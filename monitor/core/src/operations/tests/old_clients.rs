//! Clients over msgr1, and clients with the features of older releases.

use mon_cephx::server::IdOrigin;
use mon_types::command_desc::CommandDesc;
use mon_types::encode::Encode;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::id::{GlobalId, Version};
use mon_types::kv::Transaction;
use mon_types::message::{MMonGetMap, MMonGetOSDMap, MMonSubscribe, Message, SubscribeItem};
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::World;
use crate::command::table::{Form, Table};
use crate::event::{ClientInfo, SessionId};

const LINUX_5_10: Features = Features(0x2f01_8fb8_6aa4_2ada);

fn open(world: &mut World, id: u64, addr: &str, features: Features) -> SessionId {
    let client = ClientInfo {
        entity: "client.admin".parse().unwrap(),
        con_type: EntityType::Client,
        global_id: GlobalId(4100 + id),
        id_origin: IdOrigin::New,
        caps: "allow *".parse().unwrap(),
        addrs: addr.parse().unwrap(),
        socket: Some(([10, 0, 0, 9], 4000).into()),
        features: features.0,
        used_pending_key: None,
        challenge: 0,
    };
    world.with(|services, cx| services.client_opened(cx, SessionId(id), client));
    SessionId(id)
}

/// Returns the encoding versions of the monmaps that a session has received.
fn monmap_versions(world: &mut World, session: SessionId) -> Vec<u8> {
    let version = |message| match message {
        Message::MonMap(sent) => sent.monmap[0],
        other => panic!("{other:?}"),
    };
    world.take_replies(session).into_iter().map(|envelope| version(envelope.message)).collect()
}

#[test]
fn a_msgr1_client_gets_the_monmap_at_login_and_always_in_its_encoding() {
    let mut world = World::of_release(Release::Reef);
    let old = open(&mut world, 1, "v1:10.0.0.9:0/77", LINUX_5_10);
    let new = open(&mut world, 2, "any:10.0.0.9:0/78", Features::all(Release::Reef));
    assert_eq!([old, new].map(|session| monmap_versions(&mut world, session)), [vec![1], vec![]]);
    for (session, version) in [(old, 1), (new, 9)] {
        let what = [("monmap".to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        world.client_send(session, 0, MMonGetMap {});
        assert_eq!(monmap_versions(&mut world, session), [version; 2]);
        assert_eq!(world.run_as(session, &json!({"prefix": "mon getmap"})).output[0], version);
    }
    assert_eq!(world.run(&json!({"prefix": "mon getmap"})).output[0], 9);
    assert_eq!(world.services.state.sessions.count_msgr1(), 1);
    world.with(|services, cx| services.client_closed(cx, old));
    assert_eq!(world.services.state.sessions.count_msgr1(), 0);
}

#[test]
fn only_subscriptions_that_need_renewal_are_acknowledged() {
    let mut world = World::of_release(Release::Reef);
    let cases: [(u64, u8, &[&str]); 3] = [
        (1 << 57, 0, &["MonMap", "SubscribeAck"]),
        (1 << 57, SubscribeItem::ONETIME, &["MonMap"]),
        (1 << 39, 0, &["MonMap"]),
    ];
    for (id, (missing, flags, expected)) in (1..).zip(cases) {
        let features = Features::all(Release::Reef).without(Features(missing));
        let session = open(&mut world, id, "any:10.0.0.9:0/78", features);
        let what = [("monmap".to_owned(), SubscribeItem { start: Version(0), flags })].into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        let names: Vec<_> = world.take_replies(session).iter().map(|reply| reply.message.name()).collect();
        assert_eq!(names, expected, "case {id}");
    }
}

#[test]
fn commands_are_described_in_the_form_of_the_client() {
    let signature = "orch ps name=dry_run,type=CephBool,req=false,positional=false".into();
    let managers = [CommandDesc { signature, ..CommandDesc::default() }];
    let luminous = Features(0x3ffd_dff8_eea4_fffb);
    for (client, expected) in [
        (luminous, json!({"name": "dry_run", "req": "false", "strings": "--dry-run", "type": "CephChoices"})),
        (Features::all(Release::Pacific), json!({"name": "dry_run", "req": "false", "type": "CephBool"})),
        (
            Features::all(Release::Reef),
            json!({"name": "dry_run", "positional": false, "req": false, "type": "CephBool"}),
        ),
    ] {
        let form = Form::of(Release::Reef, client);
        let all = Table::for_release(Release::Reef).all_descriptions_json(form, |_| String::new(), &managers);
        assert_eq!(serde_json::from_str::<Value>(&all).unwrap()["cmd000"]["sig"][2], expected, "{form:?}");
    }
}

#[test]
fn an_unpatched_client_must_reconnect_after_it_has_the_monmap() {
    for (expose, origin, is_served) in [
        ("true", IdOrigin::NewToLegacy, false),
        ("false", IdOrigin::NewToLegacy, true),
        ("true", IdOrigin::ReclaimedInsecurely, true),
    ] {
        let mut world =
            World::with_options(Release::Reef, &[("auth_expose_insecure_global_id_reclaim", expose)]);
        world.id_origin = origin;
        let session = world.open_session(1, "client.old", "allow r");
        world.client_send(session, 0, MMonGetMap::default());
        assert_eq!(monmap_versions(&mut world, session).len(), 1);
        let what = [("monmap".to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        assert_eq!(world.services.state.sessions.find(session).is_some(), is_served, "{expose} {origin:?}");
    }
}

#[test]
fn an_osdmap_from_before_luminous_is_sent_as_stored_and_fails_only_its_dump() {
    let mut world = World::of_release(Release::Reef);
    for _ in 0..2 {
        world.create_epoch();
    }
    // The outer envelope, around an empty client part of version 3.
    let jewel = (((8_u8, 7_u8), 6_u32), ((3_u8, 1_u8), 0_u32)).to_bytes();
    let mut old = Transaction::new();
    old.put("osdmap", "1", jewel.clone());
    old.put("osdmap", "full_1", jewel.clone());
    mon_store::KvStore::apply(&world.store, &[old], true).unwrap();
    for prefix in ["osd dump", "osd getcrushmap"] {
        assert_eq!(world.run(&json!({"prefix": prefix, "epoch": 1})).code, -5, "{prefix}");
    }
    let session = open(&mut world, 1, "any:10.0.0.9:0/77", LINUX_5_10);
    let request =
        MMonGetOSDMap { full_first: 1, full_last: 1, inc_first: 1, inc_last: 1, ..MMonGetOSDMap::default() };
    world.client_send(session, 0, request);
    let sent = world.take_replies(session).into_iter().find_map(|envelope| match envelope.message {
        Message::OsdMap(sent) => Some((sent.maps[&1].clone(), sent.incremental_maps[&1].clone())),
        _ => None,
    });
    assert_eq!(sent, Some((jewel.clone(), jewel)));
}

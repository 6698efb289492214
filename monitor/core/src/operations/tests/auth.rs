//! Entities, keys, rotating secrets and global IDs.

use mon_cephx::client::ClientHandshake;
use mon_cephx::server::{Context, METHOD_CEPHX, ServerHandshake, Step};
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::{GlobalId, Rank};
use mon_types::keyring::Keyring;
use mon_types::message::{MAuth, MMonUsedPendingKeys, Message};
use mon_types::release::Release;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use serde_json::json;

use super::harness::{World, addrs};
use crate::effect::Effect;
use crate::event::RequestId;

#[test]
fn a_new_cluster_has_its_keys_and_secrets() {
    let mut world = World::new();
    let all = world.json(json!({"prefix": "auth ls"}));
    let names: Vec<_> =
        all["auth_dump"].as_array().unwrap().iter().map(|e| e["entity"].as_str().unwrap()).collect();
    assert_eq!(names.len(), 7, "{names:?}");
    assert!(names.contains(&"client.admin") && names.contains(&"client.bootstrap-osd"));
    let view = world
        .effects
        .iter()
        .rev()
        .find_map(|effect| match effect {
            Effect::PublishAuth(view) => Some(view.clone()),
            _ => None,
        })
        .unwrap();
    assert!(view.ready);
    assert_eq!(view.rotating.len(), 5);
    assert!(view.rotating[&EntityType::Auth].secrets.len() == 3);
}

#[test]
fn entity_lifecycle_through_all_commands() {
    let mut world = World::new();
    let caps = json!(["mon", "allow r", "osd", "allow rw pool=x"]);
    let reply = world.run(&json!({"prefix": "auth add", "entity": "client.x", "caps": caps}));
    assert_eq!((reply.code, reply.message.as_str()), (0, "added key for client.x"));
    let text = world.text(&json!({"prefix": "auth get", "entity": "client.x"}));
    let keyring: Keyring = text.parse().unwrap();
    assert_eq!(keyring.entities.len(), 1);
    assert!(text.ends_with("\tcaps mon = \"allow r\"\n\tcaps osd = \"allow rw pool=x\"\n"), "{text}");
    let key = world.text(&json!({"prefix": "auth get-key", "entity": "client.x"}));
    let again = json!({"prefix": "auth get-or-create", "entity": "client.x", "caps": caps});
    assert_eq!(world.text(&again), format!("[client.x]\n\tkey = {key}\n"));
    let other = json!({"prefix": "auth get-or-create", "entity": "client.x", "caps": ["mon", "allow rw"]});
    assert_eq!(world.run(&other).code, -22);
    let replaced =
        world.run(&json!({"prefix": "auth caps", "entity": "client.x", "caps": ["mon", "allow *"]}));
    assert_eq!((replaced.code, replaced.message.as_str()), (0, "updated caps for client.x"));
    let exported = world.text(&json!({"prefix": "auth export", "entity": "client.x"}));
    assert_eq!(world.run(&json!({"prefix": "auth rm", "entity": "client.x"})).code, 0);
    assert_eq!(world.run(&json!({"prefix": "auth get", "entity": "client.x"})).code, -2);
    assert_eq!(world.run_with_input(&json!({"prefix": "auth import"}), exported.as_bytes()).code, 0);
    assert_eq!(world.text(&json!({"prefix": "auth get-key", "entity": "client.x"})), key);
    for bad in ["allow bogus", ""] {
        let command = json!({"prefix": "auth caps", "entity": "client.x", "caps": ["osd", bad]});
        assert_eq!(world.run(&command).code, -22, "{bad}");
    }
    assert_eq!(world.run(&json!({"prefix": "auth rm", "entity": "mon."})).code, -22);
    let mon = world.text(&json!({"prefix": "auth get", "entity": "mon."}));
    assert!(mon.starts_with("[mon.]\n\tkey = AQ"), "{mon}");
}

#[test]
fn an_empty_list_removes_all_caps() {
    let mut world = World::new();
    world.run(&json!({"prefix": "auth add", "entity": "client.x", "caps": ["mon", "allow r"]}));
    assert_eq!(world.run(&json!({"prefix": "auth caps", "entity": "client.x"})).code, -22);
    assert_eq!(world.run(&json!({"prefix": "auth caps", "entity": "client.x", "caps": []})).code, 0);
    let text = world.text(&json!({"prefix": "auth get", "entity": "client.x"}));
    assert!(!text.contains("caps mon"), "{text}");
}

#[test]
fn pending_keys_become_keys() {
    let mut world = World::new();
    world.run(&json!({"prefix": "auth add", "entity": "client.x"}));
    let pending = world.json(json!({"prefix": "auth get-or-create-pending", "entity": "client.x"}));
    let next = pending[0]["pending_key"].clone();
    assert_ne!(next, pending[0]["key"]);
    assert_eq!(world.json(json!({"prefix": "auth get-or-create-pending", "entity": "client.x"})), pending);
    world.run(&json!({"prefix": "auth commit-pending", "entity": "client.x"}));
    let now = world.json(json!({"prefix": "auth get", "entity": "client.x"}));
    assert_eq!((now[0]["key"].clone(), now[0].get("pending_key")), (next, None));
    let reply = world.run(&json!({"prefix": "auth commit-pending", "entity": "client.x"}));
    assert_eq!((reply.code, reply.message.as_str()), (0, "no pending key"));
    let rotated = world.json(json!({"prefix": "auth rotate", "entity": "client.x"}));
    assert_ne!(rotated[0]["key"], now[0]["key"]);
}

#[test]
fn key_types_follow_the_policy() {
    let mut world = World::new();
    let create = |kind: &str, entity: &str| json!({"prefix": "auth get-or-create-key", "entity": entity, "key_type": kind});
    assert!(world.text(&create("aes256k", "client.new")).starts_with("Ag"));
    assert!(world.text(&create("aes", "client.old")).starts_with("AQ"));
    assert_eq!(world.run(&create("foo", "client.no")).code, -22);
}

#[test]
fn secrets_rotate_and_can_be_wiped() {
    let mut world = World::new();
    let ids = |world: &World| -> Vec<u64> {
        world.keys().rotating[&EntityType::Osd].secrets.keys().copied().collect()
    };
    assert_eq!(ids(&world), [1, 2, 3]);
    world.advance_secs(2 * 3600);
    assert_eq!(ids(&world), [2, 3, 4]);
    let reply = world.run(&json!({"prefix": "auth wipe-rotating-service-keys"}));
    assert_eq!(reply.code, 0);
    assert_eq!(ids(&world), [5, 6, 7]);
    let dump = world.json(json!({"prefix": "mon dump"}));
    assert_eq!(dump["auth_epoch"], world.services.versions()["auth"].0);
}

#[test]
fn global_ids_are_allocated_immediately_and_blocks_reserved_ahead() {
    let mut world = World::new();
    let mut given = Vec::new();
    for request in 1..=4000 {
        let request = RequestId(request);
        world.with(|services, cx| services.request_global_id(cx, request));
        world.settle();
    }
    for effect in std::mem::take(&mut world.effects) {
        if let Effect::GlobalId { id, .. } = effect {
            given.push(id.unwrap().0);
        }
    }
    assert_eq!(given.len(), 4000);
    assert!(given.windows(2).all(|pair| pair[0] < pair[1]) && given.iter().all(|id| id % 3 == 0));
}

#[test]
fn many_versions_are_trimmed_and_load_again() {
    let mut world = World::new();
    for i in 0..120 {
        let entity = format!("client.{i}");
        assert_eq!(world.run(&json!({"prefix": "auth add", "entity": entity})).code, 0);
    }
    let before = world.keys().clone();
    let fresh = world.restarted().unwrap();
    assert_eq!(fresh.state.maps.auth.keys.secrets, before.secrets);
    assert_eq!(fresh.state.maps.auth.keys.rotating, before.rotating);
    let first = mon_types::kv::KvRead::read_u64(&world.store, "auth", "first_committed").unwrap();
    assert!(first.unwrap() > 50, "{first:?}");
}

#[test]
fn pacific_members_read_what_is_written() {
    let mut world = World::of_release(Release::Pacific);
    world.run(&json!({"prefix": "auth add", "entity": "client.x"}));
    let keys = world.keys();
    assert!(keys.secrets.values().all(|auth: &EntityAuth| auth.pending_key.is_none()));
    let text = world.run(&json!({"prefix": "auth get", "entity": "client.x"}));
    assert_eq!(text.message, "exported keyring for client.x");
}

/// Creates a pending key for `client.x`, and returns it.
fn with_pending_key(world: &mut World) -> CryptoKey {
    world.run(&json!({"prefix": "auth add", "entity": "client.x"}));
    let pending = world.json(json!({"prefix": "auth get-or-create-pending", "entity": "client.x"}));
    pending[0]["pending_key"].as_str().unwrap().parse().unwrap()
}

/// Returns the key of `client.x`, and whether another is pending.
fn keys_of_x(world: &mut World) -> (CryptoKey, bool) {
    let now = world.json(json!({"prefix": "auth get", "entity": "client.x"}));
    let key: CryptoKey = now[0]["key"].as_str().unwrap().parse().unwrap();
    (key, now[0].get("pending_key").is_some())
}

#[test]
fn a_pending_key_becomes_the_key_when_it_is_first_used() {
    let mut world = World::new();
    let pending = with_pending_key(&mut world);
    world.open_session(1, "client.x", "allow r");
    world.settle();
    assert!(keys_of_x(&mut world).1, "the current key was used");
    world.used_pending_key = Some(pending.clone());
    world.open_session(2, "client.x", "allow r");
    world.settle();
    assert_eq!(keys_of_x(&mut world), (pending, false));
    // By then the next block of global IDs is reserved too.
    world.advance_secs(6);
    let version = world.services.versions()["auth"];
    world.advance_secs(60);
    assert_eq!(world.services.versions()["auth"], version, "the key is committed only once");
}

/// `ceph tell osd.0 rotate-key` replaces a daemon's key while its session stays open.
#[test]
fn a_session_renews_its_ticket_with_the_pending_key_and_ends_with_a_revoked_one() {
    let mut world = World::new();
    let pending = with_pending_key(&mut world);
    world.run(&json!({"prefix": "auth caps", "entity": "client.x", "caps": ["mon", "allow r"]}));
    let (old, _) = keys_of_x(&mut world);
    let published = world.effects.iter().rev().find_map(|effect| match effect {
        Effect::PublishAuth(view) => Some(view.clone()),
        _ => None,
    });
    let view = published.unwrap();
    let (mut rng, mut server_rng) = (ChaCha20Rng::from_seed([1; 32]), ChaCha20Rng::from_seed([2; 32]));
    let mut context = Context {
        view: &view,
        wall: world.now.wall,
        secure: false,
        methods: Default::default(),
        rng: &mut server_rng,
    };
    let (name, id) = (EntityName::new(EntityType::Client, "x"), GlobalId(4101));
    let (mut server, client) = (ServerHandshake::new(), ClientHandshake::new(name.clone(), old.clone()));
    let Step::More(challenge) = server.request(&mut context, METHOD_CEPHX, &client.request()) else {
        panic!("no challenge")
    };
    let proof = client.respond_to_challenge(&challenge, &mut rng).unwrap();
    assert!(matches!(server.more(&mut context, &proof), Step::NeedGlobalId));
    let Step::Done(done) = server.global_id(&mut context, Some(id)) else { panic!("rejected") };
    let tickets = client.finish(id, &done.payload).unwrap();

    world.challenge = done.challenge;
    let session = world.open_session(1, "client.x", "allow r");
    for (key, is_pending) in [(old.clone(), true), (pending.clone(), false)] {
        let client = ClientHandshake::reclaim(name.clone(), key.clone(), &tickets);
        let auth_payload = client.respond_to_challenge(&challenge, &mut rng).unwrap();
        world.client_send(session, 0, MAuth { protocol: METHOD_CEPHX, auth_payload, ..Default::default() });
        let reply = world.take_replies(session).pop().map(|envelope| envelope.message);
        let Some(Message::AuthReply(reply)) = reply else { panic!("no reply") };
        client.finish(id, &reply.result_bl).unwrap();
        assert_eq!(keys_of_x(&mut world), (key, is_pending));
    }
    for (key, is_removed) in [(old, false), (pending, true)] {
        if is_removed {
            world.open_session(1, "client.x", "allow r");
            world.run(&json!({"prefix": "auth rm", "entity": "client.x"}));
        }
        let client = ClientHandshake::reclaim(name.clone(), key, &tickets);
        let auth_payload = client.respond_to_challenge(&challenge, &mut rng).unwrap();
        world.effects.clear();
        world.client_send(session, 0, MAuth { protocol: METHOD_CEPHX, auth_payload, ..Default::default() });
        assert!(world.effects.iter().any(|effect| matches!(effect, Effect::CloseSession { .. })));
    }
}

/// After an error reply the client would stay with this monitor.
#[test]
fn a_renewal_without_a_quorum_sends_the_client_to_another_monitor() {
    let mut world = World::new();
    world.lose_quorum();
    world.advance_secs(7);
    let session = world.open_session(1, "client.admin", "allow *");
    world.client_send(session, 0, MAuth { protocol: METHOD_CEPHX, ..Default::default() });
    assert_eq!(world.take_replies(session), []);
    assert!(world.services.state.sessions.find(session).is_none());
}

#[test]
fn peon_reports_a_used_pending_key_until_it_is_committed() {
    let mut world = World::new();
    let pending = with_pending_key(&mut world);
    let reported = |world: &mut World| -> Vec<MMonUsedPendingKeys> {
        let sent = world.sent_to(&addrs(3301)).into_iter();
        sent.filter_map(|message| match message {
            Message::UsedPendingKeys(reported) => Some(reported),
            _ => None,
        })
        .collect()
    };
    let leader = world.view.clone();
    world.view.is_leader = false;
    world.view.leader = Rank(1);
    world.view.leader_addrs = addrs(3301);
    world.form_quorum();
    world.used_pending_key = Some(pending.clone());
    world.open_session(2, "client.x", "allow r");
    let first = reported(&mut world);
    assert_eq!(first.len(), 1);
    assert_eq!(first[0].keys.values().collect::<Vec<_>>(), [&pending]);
    world.advance_secs(6);
    assert_eq!(reported(&mut world), first, "the leader may have died");

    // The same world now acts as the leader that receives the report.
    world.services.state.live.auth = Default::default();
    world.view = leader;
    world.form_quorum();
    assert!(keys_of_x(&mut world).1);
    world.peer_send(&addrs(3302), first[0].clone());
    assert_eq!(keys_of_x(&mut world), (pending, false));
    // A late report from another monitor: the key is already the current one.
    let version = world.services.versions()["auth"];
    world.peer_send(&addrs(3301), first[0].clone());
    assert_eq!(world.services.versions()["auth"], version);
}

#[test]
fn cleared_pending_key_is_not_committed_when_used() {
    let mut world = World::new();
    let old = with_pending_key(&mut world);
    let (present, _) = keys_of_x(&mut world);
    world.run(&json!({"prefix": "auth clear-pending", "entity": "client.x"}));
    world.run(&json!({"prefix": "auth get-or-create-pending", "entity": "client.x"}));
    world.used_pending_key = Some(old);
    world.open_session(2, "client.x", "allow r");
    world.settle();
    assert_eq!(keys_of_x(&mut world), (present, true));
}

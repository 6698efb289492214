//! Client and server handshake tests: all key type combinations, global ID reclaim, rejections and malformed input.

use std::collections::BTreeSet;

use mon_types::auth::EntityAuth;
use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::encode::{Decode, Encode};
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use proptest::prelude::*;

use crate::authorizer::{Authorizer, unauthenticated_request};
use crate::client::{ClientHandshake, rotating_secrets};
use crate::methods::{AuthMethods, RequiredMethods};
use crate::protocol::{Authenticate, CONNECTION_SECRET_BYTES, GET_AUTH_SESSION_KEY};
use crate::rejection::Rejection;
use crate::server::{AuthView, Authenticated, IdOrigin, METHOD_CEPHX, METHOD_NONE, Step};
use crate::testing::{
    KINDS, NOW, Server, admin, any_bytes, at, done, hex, key, log_in, more, osd, rejected, rng, send_proof,
    view, with_entity,
};
use crate::ticket::Ticket;

fn kind_of_blob(view: &AuthView, ticket: &Ticket) -> CryptoKind {
    view.rotating[&ticket.service].find(ticket.blob.secret_id).unwrap().key.kind()
}

#[test]
fn every_mixture_of_principal_and_service_key_types_logs_in() {
    for principal in KINDS {
        for service in KINDS {
            let view = view(principal, service);
            let (server, client) = log_in(&view, &admin(), &key(principal, 1));
            assert_eq!(server.entity, admin());
            assert_eq!(server.global_id, GlobalId(4101));
            assert_eq!(server.caps, "allow rw");
            assert_eq!(server.origin, IdOrigin::New);
            assert_eq!(server.session_key.as_ref(), Some(&client.auth.session_key));
            assert_eq!(server.connection_secret, client.connection_secret);
            assert_eq!(client.connection_secret.len(), CONNECTION_SECRET_BYTES);

            let services: Vec<_> = client.tickets.iter().map(|ticket| ticket.service).collect();
            assert_eq!(services, [EntityType::Mon, EntityType::Osd, EntityType::Mgr]);
            for ticket in client.tickets.iter().chain([&client.auth]) {
                // A daemon's session key has the older of the two types, which both ends know.
                let is_older = ticket.service != EntityType::Auth && service == CryptoKind::Aes;
                assert_eq!(ticket.session_key.kind(), if is_older { service } else { principal });
                assert_eq!(kind_of_blob(&view, ticket), service, "blobs follow the rotating secret");
            }
        }
    }
}

#[test]
fn a_service_finds_owner_caps_and_session_key_in_its_ticket() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes256k);
    let (_, client) = log_in(&view, &admin(), &key(CryptoKind::Aes, 1));
    let ticket = client.tickets.iter().find(|ticket| ticket.service == EntityType::Osd).unwrap();
    let secret = view.rotating[&EntityType::Osd].find(ticket.blob.secret_id).unwrap();
    let info = ticket.blob.decrypt(&secret.key).unwrap();
    assert_eq!(info.ticket.name, admin());
    assert_eq!(info.ticket.global_id, GlobalId(4101));
    assert_eq!(String::from_bytes(&info.ticket.caps.caps).as_deref(), Ok("allow class-read"));
    assert_eq!(info.ticket.expires.sec, NOW + 3600);
    assert_eq!(info.session_key, ticket.session_key);
}

#[test]
fn in_crc_mode_there_is_no_connection_secret() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let mut server = Server::new(&view);
    server.secure = false;
    let client = ClientHandshake::new(admin(), key(CryptoKind::Aes, 1));
    assert!(matches!(send_proof(&mut server, &client), Step::NeedGlobalId));
    let authenticated = done(server.global_id(7));
    assert!(authenticated.connection_secret.is_empty());
    assert!(client.finish(GlobalId(7), &authenticated.payload).unwrap().connection_secret.is_empty());
}

#[test]
fn the_mon_key_logs_in_as_a_client_too() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let (server, _) = log_in(&view, &EntityName::mon(), &key(CryptoKind::Aes, 3));
    assert!(!server.is_monitor);
    assert_eq!(server.caps, "allow rw");
    let bare = AuthView { mon: EntityAuth { key: key(CryptoKind::Aes, 3), ..EntityAuth::default() }, ..view };
    assert_eq!(log_in(&bare, &EntityName::mon(), &key(CryptoKind::Aes, 3)).0.caps, "allow *");
}

#[test]
fn wrong_keys_unknown_entities_and_empty_caps_are_rejected() {
    for kind in KINDS {
        let view = view(kind, kind);
        let refusal_of = |view: &AuthView, name: &EntityName, fill| {
            let client = ClientHandshake::new(name.clone(), key(kind, fill));
            let mut server = Server::new(view);
            let refusal = match send_proof(&mut server, &client) {
                Step::NeedGlobalId => rejected(server.global_id(9)),
                step => rejected(step),
            };
            assert_eq!(server.claimant(), Some(name), "the log can name the rejected entity");
            refusal
        };
        assert_eq!(refusal_of(&view, &admin(), 9), Rejection::WrongKey);
        let nobody = EntityName::new(EntityType::Client, "nobody");
        assert_eq!(refusal_of(&view, &nobody, 1), Rejection::UnknownEntity);
        let powerless = with_entity(&view, admin(), |auth| auth.set_caps("mon", ""));
        assert_eq!(refusal_of(&powerless, &admin(), 1), Rejection::NoCaps);
        let invalid = with_entity(&view, admin(), |auth| auth.set_caps("mon", "allow nothing"));
        assert_eq!(refusal_of(&invalid, &admin(), 1), Rejection::BadCaps);
        let other = if kind == CryptoKind::Aes { CryptoKind::Aes256k } else { CryptoKind::Aes };
        let strict = AuthView { allowed_ciphers: BTreeSet::from([other]), ..view };
        assert_eq!(refusal_of(&strict, &admin(), 1), Rejection::Cipher(kind));
        for refusal in
            [Rejection::WrongKey, Rejection::UnknownEntity, Rejection::NoCaps, Rejection::Cipher(kind)]
        {
            assert_eq!(refusal.code(), -13);
        }
    }
}

#[test]
fn before_the_first_quorum_only_monitors_authenticate() {
    let view = AuthView { ready: false, ..view(CryptoKind::Aes, CryptoKind::Aes) };
    let client = ClientHandshake::new(admin(), key(CryptoKind::Aes, 1));
    let refusal = rejected(Server::new(&view).request(METHOD_CEPHX, &client.request()));
    assert_eq!((refusal.clone(), refusal.code()), (Rejection::NotReady, -16));
    assert!(monitor_log_in(&view, &view.mon.key).is_ok());
}

#[test]
fn a_pending_key_is_accepted_beside_the_present_one() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let view = with_entity(&view, admin(), |auth| auth.pending_key = Some(key(CryptoKind::Aes256k, 8)));
    assert_eq!(log_in(&view, &admin(), &key(CryptoKind::Aes, 1)).0.used_pending_key, None);
    let (server, client) = log_in(&view, &admin(), &key(CryptoKind::Aes256k, 8));
    assert_eq!(server.used_pending_key, Some(key(CryptoKind::Aes256k, 8)));
    assert_eq!(client.auth.session_key.kind(), CryptoKind::Aes256k);
}

#[test]
fn auth_none_is_accepted_only_if_configured() {
    let strict = view(CryptoKind::Aes, CryptoKind::Aes);
    let payload = ClientHandshake::new(admin(), CryptoKey::default()).request();
    let refusal = rejected(Server::new(&strict).request(METHOD_NONE, &payload));
    assert_eq!((refusal.clone(), refusal.code()), (Rejection::Method(METHOD_NONE), -95));

    let mut server = Server::new(&strict);
    server.methods.service = AuthMethods::BOTH;
    assert!(matches!(server.request(METHOD_NONE, &payload), Step::NeedGlobalId));
    let authenticated = done(server.global_id(5));
    assert_eq!((authenticated.session_key, authenticated.caps.as_str()), (None, "allow *"));
    assert!(authenticated.payload.is_empty());
}

#[test]
fn daemons_and_clients_may_use_only_the_methods_of_their_own_option() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let all = [AuthMethods::CEPHX, AuthMethods::NONE, AuthMethods::BOTH];
    for (cluster, service) in all.into_iter().flat_map(|cluster| all.map(|service| (cluster, service))) {
        let peers = ["osd.0", "mds.a", "mgr.x", "mon."].map(|name| (name, cluster));
        for (name, listed) in peers.into_iter().chain([("client.admin", service)]) {
            let request = ClientHandshake::new(name.parse().unwrap(), CryptoKey::default()).request();
            for (method, is_allowed) in [(METHOD_CEPHX, listed.cephx), (METHOD_NONE, listed.none)] {
                let mut server = Server::new(&view);
                server.methods = RequiredMethods { cluster, service };
                match server.request(method, &request) {
                    Step::Rejected(why) => assert_eq!((why, is_allowed), (Rejection::Method(method), false)),
                    step => {
                        assert!(is_allowed, "{name} with {method} under {cluster:?}, {service:?}: {step:?}")
                    }
                }
            }
        }
    }
}

#[test]
fn unauthenticated_monitors_are_accepted_only_if_configured() {
    // Clients may connect without authentication here, but that does not let a peer pose as a monitor.
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let payload = unauthenticated_request(&"mon.a".parse().unwrap());
    // The payload that mon.a of Ceph 16.2.15 sends.
    assert_eq!(payload[..], *b"\x01\x01\0\0\0\x01\0\0\0a\0\0\0\0\0\0\0\0");
    let mut server = Server::new(&view);
    server.methods.service = AuthMethods::NONE;
    assert_eq!(rejected(server.request(METHOD_NONE, &payload)), Rejection::Method(METHOD_NONE));
    server.methods.cluster = AuthMethods::NONE;
    let authenticated = done(server.request(METHOD_NONE, &payload));
    assert!(authenticated.is_monitor && authenticated.session_key.is_none());
    assert_eq!((authenticated.global_id, authenticated.payload.len()), (GlobalId(0), 0));
    let payload = unauthenticated_request(&admin());
    assert_eq!(rejected(server.request(METHOD_NONE, &payload)), Rejection::UnknownEntity);
}

#[test]
fn a_global_id_is_reclaimed_with_its_ticket() {
    for kind in KINDS {
        let view = view(kind, CryptoKind::Aes256k);
        let (_, first) = log_in(&view, &admin(), &key(kind, 1));
        let client = ClientHandshake::reclaim(admin(), key(kind, 1), &first);
        let again = done(send_proof(&mut Server::with_other_seed(&view), &client));
        assert_eq!((again.global_id, again.origin), (GlobalId(4101), IdOrigin::Reclaimed));
        let second = client.finish(again.global_id, &again.payload).unwrap();
        assert_ne!(second.auth.session_key, first.auth.session_key);
        // A peer with the entity's key but without the old session key cannot decrypt the new blob.
        let stranger = ClientHandshake::new(admin(), key(kind, 1));
        assert!(stranger.finish(again.global_id, &again.payload).is_err());
    }
}

/// Responds to the challenge with a request modified by `change`, and returns the server's next step.
fn send_modified_request(view: &AuthView, id: u64, change: impl FnOnce(&mut Authenticate)) -> Step {
    let mut server = Server::new(view);
    let mut request = vec![10];
    admin().encode(&mut request);
    GlobalId(id).encode(&mut request);
    let challenge = more(server.request(METHOD_CEPHX, &request));
    let honest = ClientHandshake::new(admin(), key(CryptoKind::Aes, 1))
        .respond_to_challenge(&challenge, &mut rng())
        .unwrap();
    let mut authenticate = Authenticate::from_bytes(&honest[2..]).unwrap();
    change(&mut authenticate);
    let mut payload = GET_AUTH_SESSION_KEY.to_bytes().to_vec();
    authenticate.encode(&mut payload);
    server.more(&payload)
}

/// The cases of CVE-2021-20288: which client may reclaim a global ID, and with which ticket.
#[test]
fn a_global_id_is_not_reclaimed_without_its_ticket() {
    let secure = view(CryptoKind::Aes, CryptoKind::Aes);
    let lenient = AuthView { allow_insecure_reclaim: true, ..secure.clone() };
    let (_, own) = log_in(&secure, &admin(), &key(CryptoKind::Aes, 1));
    let (_, other) = log_in(&secure, &osd(), &key(CryptoKind::Aes, 2));
    let show = |ticket: &Ticket| {
        let blob = ticket.blob.clone();
        move |request: &mut Authenticate| request.old_ticket = blob
    };

    assert_eq!(rejected(send_modified_request(&secure, 4101, |_| {})), Rejection::TicketMissing);
    assert_eq!(rejected(send_modified_request(&secure, 4102, show(&own.auth))), Rejection::TicketBad);
    assert_eq!(rejected(send_modified_request(&secure, 4101, show(&other.auth))), Rejection::TicketBad);
    assert_eq!(rejected(send_modified_request(&secure, 4101, show(&own.tickets[0]))), Rejection::TicketBad);
    let superfluous = rejected(send_modified_request(&secure, 0, show(&own.auth)));
    assert_eq!((superfluous.clone(), superfluous.code()), (Rejection::SuperfluousTicket, -22));

    // The setting helps legacy clients only, and legacy clients need the setting.
    assert_eq!(rejected(send_modified_request(&lenient, 4101, |_| {})), Rejection::TicketMissing);
    let legacy = |request: &mut Authenticate| request.is_legacy = true;
    assert_eq!(rejected(send_modified_request(&secure, 4101, legacy)), Rejection::TicketMissing);
    let taken = done(send_modified_request(&lenient, 4101, legacy));
    assert_eq!((taken.global_id, taken.origin), (GlobalId(4101), IdOrigin::ReclaimedInsecurely));
}

fn monitor_log_in(view: &AuthView, mon_key: &CryptoKey) -> Result<(Authenticated, Authorizer), Rejection> {
    let mut server = Server::new(view);
    let mut random = rng();
    let client = Authorizer::for_monitor(mon_key, view.ttl.auth, at(1), &mut random).unwrap();
    let challenge = match server.request(METHOD_CEPHX, &client.request(&mut random).unwrap()) {
        Step::More(challenge) => challenge,
        step => return Err(rejected(step)),
    };
    match server.more(&client.respond_to_challenge(&challenge, &mut random).unwrap()) {
        Step::Done(authenticated) => Ok((*authenticated, client)),
        step => Err(rejected(step)),
    }
}

#[test]
fn monitors_authenticate_each_other_despite_clock_skew() {
    for kind in KINDS {
        let view = view(kind, CryptoKind::Aes);
        let (server, client) = monitor_log_in(&view, &key(kind, 3)).unwrap();
        assert!(server.is_monitor);
        assert_eq!((server.entity, server.global_id), (EntityName::mon(), GlobalId(0)));
        assert_eq!(server.session_key.as_ref(), Some(client.session_key()));
        assert_eq!(client.session_key().kind(), kind);
        assert_eq!(client.verify(&server.payload).unwrap(), server.connection_secret);
        assert!(monitor_log_in(&view, &key(kind, 4)).is_err());
    }
}

#[test]
fn an_authorizer_cannot_be_replayed_on_another_connection() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let mut random = rng();
    let client = Authorizer::for_monitor(&view.mon.key, view.ttl.auth, at(1), &mut random).unwrap();
    let request = client.request(&mut random).unwrap();
    let mut first = Server::new(&view);
    let answer =
        client.respond_to_challenge(&more(first.request(METHOD_CEPHX, &request)), &mut random).unwrap();
    assert!(matches!(first.more(&answer), Step::Done(_)));

    let mut second = Server::with_other_seed(&view);
    more(second.request(METHOD_CEPHX, &request));
    assert_eq!(rejected(second.more(&answer)), Rejection::WrongKey);
    let mut skipping = Server::new(&view);
    assert_eq!(rejected(skipping.more(&answer)), Rejection::UnexpectedFrame);
}

#[test]
fn a_clients_mon_ticket_does_not_make_it_a_monitor() {
    let view = view(CryptoKind::Aes, CryptoKind::Aes);
    let (_, client) = log_in(&view, &admin(), &key(CryptoKind::Aes, 1));
    let ticket = client.tickets.iter().find(|ticket| ticket.service == EntityType::Mon).unwrap().clone();
    let mut random = rng();
    let authorizer = Authorizer::new(ticket, client.global_id, &mut random);
    let step = Server::new(&view).request(METHOD_CEPHX, &authorizer.request(&mut random).unwrap());
    assert_eq!(rejected(step).code(), -13);
}

#[test]
fn debug_output_holds_no_key_bytes() {
    let view = view(CryptoKind::Aes256k, CryptoKind::Aes);
    let (server, client) = log_in(&view, &admin(), &key(CryptoKind::Aes256k, 1));
    let handshake = ClientHandshake::reclaim(admin(), key(CryptoKind::Aes256k, 1), &client);
    let (_, authorizer) = monitor_log_in(&view, &view.mon.key).unwrap();
    let text = format!("{view:?} {server:?} {client:?} {handshake:?} {authorizer:?} {:?}", client.auth);
    let secrets =
        view.rotating.values().flat_map(|secrets| secrets.secrets.values().map(|secret| &secret.key));
    let keys = secrets.chain([&view.mon.key, &client.auth.session_key, authorizer.session_key()]);
    for secret in keys.map(CryptoKey::secret).chain([server.connection_secret.as_slice()]) {
        let list: Vec<_> = secret[..8].iter().map(u8::to_string).collect();
        assert!(!text.contains(&list.join(", ")) && !text.contains(&hex(&secret[..8])));
    }
}

proptest! {
    #[test]
    fn hostile_payloads_are_rejected(mode in prop_oneof![Just(1u8), Just(10), any::<u8>()], tail in any_bytes(), next in any_bytes()) {
        let view = view(CryptoKind::Aes, CryptoKind::Aes256k);
        let mut server = Server::new(&view);
        let mut payload = vec![mode];
        payload.extend(tail);
        if let Step::More(_) = server.request(METHOD_CEPHX, &payload) {
            prop_assert!(matches!(server.more(&next), Step::Rejected(_)));
        }
        prop_assert!(matches!(server.more(&next), Step::Rejected(_)));
    }

    #[test]
    fn a_changed_byte_in_the_proof_is_rejected_or_harmless(at_byte in 0usize..60, flip in 1u8..) {
        let view = view(CryptoKind::Aes256k, CryptoKind::Aes256k);
        let mut server = Server::new(&view);
        let client = ClientHandshake::new(admin(), key(CryptoKind::Aes256k, 1));
        let challenge = more(server.request(METHOD_CEPHX, &client.request()));
        let mut proof = client.respond_to_challenge(&challenge, &mut rng()).unwrap().to_vec();
        let at_byte = at_byte % proof.len();
        proof[at_byte] ^= flip;
        // Bytes 0 to 18 are request, version, challenge and proof; the version alone may change unnoticed.
        match server.more(&proof) {
            Step::NeedGlobalId => prop_assert!(at_byte == 2 || at_byte >= 19, "byte {at_byte}"),
            Step::Rejected(_) => {}
            other => prop_assert!(false, "{other:?}"),
        }
    }

    #[test]
    fn client_rejects_hostile_replies(challenge in any_bytes(), payload in any_bytes()) {
        let client = ClientHandshake::new(admin(), key(CryptoKind::Aes, 1));
        let _ = client.respond_to_challenge(&challenge, &mut rng());
        prop_assert!(client.finish(GlobalId(1), &payload).is_err());
        prop_assert!(rotating_secrets(&payload, &key(CryptoKind::Aes, 1)).is_err());
    }
}

//! Tests of in-session requests, sent by this crate's client.

use std::time::Duration;

use mon_types::crypto_key::CryptoKind;
use mon_types::encode::Encode;
use mon_types::entity::EntityType;
use mon_types::id::GlobalId;
use proptest::prelude::*;

use crate::client::{ClientHandshake, rotating_secrets, rotating_secrets_request};
use crate::rejection::Rejection;
use crate::session::{Principal, handle_request};
use crate::testing::{KINDS, NOW, admin, any_bytes, at, key, log_in, osd, rng, view};

#[test]
fn more_service_tickets_are_issued_inside_the_session() {
    for kind in KINDS {
        let view = view(kind, CryptoKind::Aes256k);
        let (_, client) = log_in(&view, &admin(), &key(kind, 1));
        let principal = Principal { entity: &admin(), global_id: client.global_id };
        let request = client.service_tickets_request(EntityType::Mds as u32, &mut rng()).unwrap();
        let reply = handle_request(&view, principal, &request, at(NOW), &mut rng()).unwrap();
        let tickets = client.service_tickets(&reply).unwrap();
        assert_eq!(tickets.iter().map(|ticket| ticket.service).collect::<Vec<_>>(), [EntityType::Mds]);
        assert_eq!(tickets[0].session_key.kind(), kind);

        let late = handle_request(&view, principal, &request, at(NOW + 72 * 3600 + 1), &mut rng());
        assert_eq!(late, Err(Rejection::TicketExpired));
        let other = Principal { entity: &osd(), global_id: client.global_id };
        assert_eq!(handle_request(&view, other, &request, at(NOW), &mut rng()), Err(Rejection::TicketBad));
    }
}

#[test]
fn session_keys_for_daemons_are_aes_while_the_service_cipher_is() {
    let view = view(CryptoKind::Aes256k, CryptoKind::Aes);
    let (_, client) = log_in(&view, &admin(), &key(CryptoKind::Aes256k, 1));
    assert_eq!(client.auth.session_key.kind(), CryptoKind::Aes256k);
    let kinds: Vec<_> = client.tickets.iter().map(|ticket| ticket.session_key.kind()).collect();
    assert_eq!(kinds, [CryptoKind::Aes; 3]);
}

#[test]
fn a_removed_entity_gets_no_more_tickets() {
    let mut view = view(CryptoKind::Aes, CryptoKind::Aes);
    let (_, client) = log_in(&view, &admin(), &key(CryptoKind::Aes, 1));
    view.entities.remove_mut(&admin());
    let principal = Principal { entity: &admin(), global_id: client.global_id };
    let request = client.service_tickets_request(EntityType::Osd as u32, &mut rng()).unwrap();
    assert_eq!(
        handle_request(&view, principal, &request, at(NOW), &mut rng()),
        Err(Rejection::UnknownEntity)
    );
}

/// Raising `auth_service_ticket_ttl` does not change the expiry of the existing secrets.
#[test]
fn a_ticket_does_not_outlive_its_rotating_secret() {
    let mut view = view(CryptoKind::Aes256k, CryptoKind::Aes256k);
    let before = Duration::from_secs(3600);
    assert_eq!(view.ttl.service, before);
    view.ttl.service = Duration::from_secs(1_000_000);
    let (_, client) = log_in(&view, &admin(), &key(CryptoKind::Aes256k, 1));
    assert!(!client.tickets.is_empty());
    for ticket in &client.tickets {
        let (_, current) = view.rotating[&ticket.service].current(at(NOW)).unwrap();
        assert_eq!(ticket.validity, current.expires.to_duration() - current.key.created().to_duration());
        assert_eq!(ticket.validity, before * 2);
    }
    assert_eq!(client.auth.validity, view.ttl.auth);
}

#[test]
fn an_auth_ticket_is_renewed_inside_the_session() {
    let view = view(CryptoKind::Aes256k, CryptoKind::Aes256k);
    let key = key(CryptoKind::Aes256k, 1);
    let (_, first) = log_in(&view, &admin(), &key);
    let client = ClientHandshake::reclaim(admin(), key, &first);
    let request = client.respond_to_challenge(&[1, 5, 0, 0, 0, 0, 0, 0, 0], &mut rng()).unwrap();
    let principal = Principal { entity: &admin(), global_id: first.global_id };
    let reply = handle_request(&view, principal, &request, at(NOW), &mut rng()).unwrap();
    let renewed = client.finish(first.global_id, &reply).unwrap();
    assert_ne!(renewed.auth.session_key, first.auth.session_key);
    assert_eq!(renewed.tickets.len(), 3);
    let stranger = Principal { entity: &admin(), global_id: GlobalId(1) };
    assert_eq!(handle_request(&view, stranger, &request, at(NOW), &mut rng()), Err(Rejection::TicketBad));
}

#[test]
fn a_daemon_gets_its_services_secrets_and_a_client_none() {
    for kind in KINDS {
        let view = view(kind, CryptoKind::Aes);
        let ask = |entity| {
            let principal = Principal { entity: &entity, global_id: GlobalId(4101) };
            handle_request(&view, principal, &rotating_secrets_request(), at(NOW), &mut rng())
        };
        let reply = ask(osd()).unwrap();
        assert_eq!(rotating_secrets(&reply, &key(kind, 2)).as_ref(), Ok(&view.rotating[&EntityType::Osd]));
        assert!(rotating_secrets(&reply, &key(kind, 1)).is_err());
        assert_eq!(ask(admin()), Err(Rejection::NoServiceSecret));
    }
}

proptest! {
    #[test]
    fn hostile_session_requests_are_rejected(kind in prop_oneof![Just(0x100u16), Just(0x200), any::<u16>()], tail in any_bytes()) {
        let view = view(CryptoKind::Aes, CryptoKind::Aes256k);
        let mut payload = kind.to_bytes().to_vec();
        payload.extend(tail);
        let entity = admin();
        let principal = Principal { entity: &entity, global_id: GlobalId(4101) };
        prop_assert!(handle_request(&view, principal, &payload, at(NOW), &mut rng()).is_err());
    }
}

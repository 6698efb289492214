//! Ticket issuing.

use std::time::Duration;

use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::encode::Encode;
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use rand_core::CryptoRng;

use crate::protocol::{GET_AUTH_SESSION_KEY, ResponseHeader};
use crate::rejection::Rejection;
use crate::rotating::{SERVICES, generate_key};
use crate::server::AuthView;
use crate::ticket::{AuthTicket, Ticket, TicketBlob, TicketCaps, TicketInfo, encode_reply};

/// The entity that a ticket is issued to, and the time of issue.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Owner<'a> {
    pub(crate) entity: &'a EntityName,
    pub(crate) global_id: GlobalId,
    pub(crate) wall: UTime,
}

/// Appends a response header and a new AUTH ticket, whose session key is encrypted with the owner's `key`. Returns
/// that session key. `old_session_key` encrypts the blob when a ticket is renewed.
pub(crate) fn encode_auth_ticket(
    out: &mut Vec<u8>,
    view: &AuthView,
    owner: Owner<'_>,
    key: &CryptoKey,
    old_session_key: Option<&CryptoKey>,
    rng: &mut dyn CryptoRng,
) -> Result<CryptoKey, Rejection> {
    ResponseHeader { request: GET_AUTH_SESSION_KEY, status: 0 }.encode(out);
    let ticket = issue_ticket(view, owner, EntityType::Auth, key, rng)?;
    let session_key = ticket.session_key.clone();
    encode_reply(out, &[ticket], key, old_session_key, rng)?;
    Ok(session_key)
}

/// Appends tickets, encrypted with the AUTH session key, for those of `services` that have rotating secrets. An
/// empty set appends nothing. Returns the number of tickets.
pub(crate) fn encode_service_tickets(
    out: &mut Vec<u8>,
    view: &AuthView,
    owner: Owner<'_>,
    services: u32,
    session_key: &CryptoKey,
    rng: &mut dyn CryptoRng,
) -> Result<usize, Rejection> {
    let mut tickets = Vec::new();
    for service in SERVICES {
        if service == EntityType::Auth || services & service as u32 == 0 {
            continue;
        }
        match issue_ticket(view, owner, service, session_key, rng) {
            Ok(ticket) => tickets.push(ticket),
            Err(Rejection::NoServiceSecret) => {}
            Err(refusal) => return Err(refusal),
        }
    }
    if !tickets.is_empty() {
        encode_reply(out, &tickets, session_key, None, rng)?;
    }
    Ok(tickets.len())
}

/// Issues one ticket. Its session key has the type of `like`: the owner's own key, or the AUTH session key, which
/// has that type. The blob has the type of the service's current secret. While that is `aes`, so is the session key
/// for a daemon, which may know no other type (`KeyServer::_build_session_auth_info`).
pub(crate) fn issue_ticket(
    view: &AuthView,
    owner: Owner<'_>,
    service: EntityType,
    like: &CryptoKey,
    rng: &mut dyn CryptoRng,
) -> Result<Ticket, Rejection> {
    issue_with_caps(view, owner, (service, caps(view, owner.entity, service)), like, rng)
}

/// Issues a ticket with other caps than the owner's.
pub(crate) fn issue_with_caps(
    view: &AuthView,
    owner: Owner<'_>,
    (service, caps): (EntityType, TicketCaps),
    like: &CryptoKey,
    rng: &mut dyn CryptoRng,
) -> Result<Ticket, Rejection> {
    let secrets = view.rotating.get(&service).ok_or(Rejection::NoServiceSecret)?;
    let (secret_id, secret) = secrets.current(owner.wall).ok_or(Rejection::NoServiceSecret)?;
    // Services drop a secret when the next one expires. If the TTL was just raised, that is sooner than one TTL
    // from now.
    let known_until = secrets.secrets.last_key_value().map_or(owner.wall, |(_, newest)| newest.expires);
    let known_for = known_until.to_duration().saturating_sub(owner.wall.to_duration());
    // Daemons of Ceph 20.2.5 reject a ticket that lasts longer than its secret spans. This is derived from Ceph's source.
    let span_secs = secret.expires.to_duration().saturating_sub(secret.key.created().to_duration()).as_secs();
    let span = if span_secs > 0 { Duration::from_secs(span_secs) } else { Duration::MAX };
    let validity = view.ttl_of(service).min(known_for).min(span);
    let is_limited = service != EntityType::Auth && secret.key.kind() == CryptoKind::Aes;
    let kind = if is_limited { CryptoKind::Aes } else { like.kind() };
    let session_key = generate_key(kind, owner.wall, rng);
    let info = TicketInfo {
        ticket: AuthTicket {
            name: owner.entity.clone(),
            global_id: owner.global_id,
            created: owner.wall,
            expires: expiry(owner.wall, validity),
            caps,
        },
        session_key: session_key.clone(),
    };
    let blob = TicketBlob::encrypt(&info, secret_id, &secret.key, rng)?;
    Ok(Ticket { service, session_key, validity, blob })
}

/// AUTH tickets carry no caps.
fn caps(view: &AuthView, entity: &EntityName, service: EntityType) -> TicketCaps {
    let auth = view.entity(entity).filter(|_| service != EntityType::Auth);
    let caps = auth.and_then(|auth| auth.caps.get(service.as_str())).cloned().unwrap_or_default();
    TicketCaps { allow_all: false, caps }
}

fn expiry(wall: UTime, validity: Duration) -> UTime {
    UTime::from_duration(wall.to_duration().saturating_add(validity))
}

//! `MAuth` inside a session: new tickets, a renewed AUTH ticket, rotating secrets for daemons.
//!
//! ```text
//! 0x0100 | Authenticate                              -> as in the handshake, without connection secret
//! 0x0200 | authorizer for AUTH | u8 1, u32 services  -> 0x0200, 0 | service_ticket_reply
//! 0x0400                                             -> 0x0400, 0 | encrypted RotatingSecrets
//! ```

use bytes::Bytes;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, Encode, Reader};
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use rand_core::CryptoRng;

use crate::authorizer::decrypt_authorizer;
use crate::grant::{Owner, encode_auth_ticket, encode_service_tickets};
use crate::proof::{self, Challenges};
use crate::protocol::{
    Authenticate, GET_AUTH_SESSION_KEY, GET_PRINCIPAL_SESSION_KEY, GET_ROTATING_KEY, ResponseHeader,
    ServiceTicketRequest,
};
use crate::rejection::Rejection;
use crate::seal::{Usage, encrypt_prefixed};
use crate::server::{AuthView, reclaim};

/// The session's entity, as the handshake established.
#[derive(Debug, Clone, Copy)]
pub struct Principal<'a> {
    pub entity: &'a EntityName,
    /// The session's global ID.
    pub global_id: GlobalId,
}

/// Handles the payload of a `MAuth`. Returns the payload of the `MAuthReply` with result 0.
///
/// # Errors
/// A [`Rejection`], whose code is the reply's result; its payload is then empty.
pub fn handle_request(
    view: &AuthView,
    principal: Principal<'_>,
    payload: &[u8],
    wall: UTime,
    rng: &mut dyn CryptoRng,
) -> Result<Bytes, Rejection> {
    if !view.ready {
        return Err(Rejection::NotReady);
    }
    let owner = Owner { entity: principal.entity, global_id: principal.global_id, wall };
    let mut input = Reader::new(payload);
    match u16::decode(&mut input)? {
        GET_AUTH_SESSION_KEY => {
            let request = Authenticate::decode(&mut input)?;
            let auth = view.entity(owner.entity).ok_or(Rejection::UnknownEntity)?;
            renew(view, owner, &request, &auth.key, rng)
        }
        GET_PRINCIPAL_SESSION_KEY => service_tickets(view, owner, &mut input, rng),
        GET_ROTATING_KEY => rotating_secrets(view, owner, rng),
        other => Err(Rejection::UnknownRequest(other)),
    }
}

/// Renews the AUTH ticket of a daemon that has switched to its pending key inside the session (`rotate-key`).
/// `challenge` is the server's challenge in the handshake. Returns the payload of the reply and the pending key, or
/// `None` if the request is for [`handle_request`].
pub fn renew_with_pending_key(
    view: &AuthView,
    principal: Principal<'_>,
    challenge: u64,
    payload: &[u8],
    wall: UTime,
    rng: &mut dyn CryptoRng,
) -> Option<(Bytes, CryptoKey)> {
    let key = view.entity(principal.entity)?.pending()?;
    let mut input = Reader::new(payload);
    if !view.ready || u16::decode(&mut input).ok()? != GET_AUTH_SESSION_KEY {
        return None;
    }
    let request = Authenticate::decode(&mut input).ok()?;
    let challenges = Challenges { server: challenge, client: request.challenge };
    if !proof::verify(key, challenges, request.proof).ok()? {
        return None;
    }
    let owner = Owner { entity: principal.entity, global_id: principal.global_id, wall };
    Some((renew(view, owner, &request, key, rng).ok()?, key.clone()))
}

/// Checks that a request to renew the AUTH ticket proves the entity's current key. Other requests pass.
///
/// # Errors
/// The key was removed or replaced after the handshake with this `challenge`, or the request is malformed.
pub fn check_current_key(
    view: &AuthView,
    principal: Principal<'_>,
    challenge: u64,
    payload: &[u8],
) -> Result<(), Rejection> {
    let mut input = Reader::new(payload);
    if !view.ready || u16::decode(&mut input)? != GET_AUTH_SESSION_KEY {
        return Ok(());
    }
    let request = Authenticate::decode(&mut input)?;
    let key = &view.entity(principal.entity).ok_or(Rejection::UnknownEntity)?.key;
    let challenges = Challenges { server: challenge, client: request.challenge };
    proof::verify(key, challenges, request.proof)?.then_some(()).ok_or(Rejection::WrongKey)
}

/// Renews the AUTH ticket. Decrypting the reply requires the entity's `key`.
fn renew(
    view: &AuthView,
    owner: Owner<'_>,
    request: &Authenticate,
    key: &CryptoKey,
    rng: &mut dyn CryptoRng,
) -> Result<Bytes, Rejection> {
    if !view.allowed_ciphers.contains(&key.kind()) {
        return Err(Rejection::Cipher(key.kind()));
    }
    let old_session_key = match reclaim(view, owner.entity, owner.global_id, request) {
        Err(_) if request.is_legacy && view.allow_insecure_reclaim => None,
        reclaimed => Some(reclaimed?),
    };
    let mut out = Vec::new();
    let session_key = encode_auth_ticket(&mut out, view, owner, key, old_session_key.as_ref(), rng)?;
    if request.other_keys != 0 {
        Bytes::new().encode(&mut out);
        let mut extra = Vec::new();
        encode_service_tickets(&mut extra, view, owner, request.other_keys, &session_key, rng)?;
        extra.as_slice().encode(&mut out);
    }
    Ok(out.into())
}

fn service_tickets(
    view: &AuthView,
    owner: Owner<'_>,
    input: &mut Reader<'_>,
    rng: &mut dyn CryptoRng,
) -> Result<Bytes, Rejection> {
    let secrets = view.rotating.get(&EntityType::Auth);
    let received =
        decrypt_authorizer(input, EntityType::Auth, |id| secrets?.find(id).map(|secret| &secret.key))?;
    let ticket = &received.info.ticket;
    if ticket.name != *owner.entity || ticket.global_id != owner.global_id {
        return Err(Rejection::TicketBad);
    }
    if ticket.is_expired(owner.wall) {
        return Err(Rejection::TicketExpired);
    }
    view.entity(owner.entity).ok_or(Rejection::UnknownEntity)?;
    let ServiceTicketRequest { keys } = ServiceTicketRequest::decode(input)?;
    let mut out = Vec::new();
    ResponseHeader { request: GET_PRINCIPAL_SESSION_KEY, status: 0 }.encode(&mut out);
    match encode_service_tickets(&mut out, view, owner, keys, &received.info.session_key, rng)? {
        0 => Err(Rejection::NoServiceSecret),
        _ => Ok(out.into()),
    }
}

fn rotating_secrets(view: &AuthView, owner: Owner<'_>, rng: &mut dyn CryptoRng) -> Result<Bytes, Rejection> {
    let auth = view.entity(owner.entity).ok_or(Rejection::UnknownEntity)?;
    let secrets = view.rotating.get(&owner.entity.kind).ok_or(Rejection::NoServiceSecret)?;
    let mut out = Vec::new();
    ResponseHeader { request: GET_ROTATING_KEY, status: 0 }.encode(&mut out);
    encrypt_prefixed(&mut out, &auth.key, Usage::RotatingSecrets, secrets, rng)?;
    Ok(out.into())
}

//! Authorizers, which present a ticket to a service. Monitors authenticate each other this way, with a ticket that
//! each issues to itself and encrypts with the `mon.` key.
//!
//! ```text
//! Authorizer:         u8 1 | u64 global_id | u32 service | TicketBlob | encrypted Authorize
//! Authorize:          u8 2 | u64 nonce | u8 have_challenge | u64 challenge + 1
//! AuthorizeChallenge: u8 1 | u64 challenge                      (encrypted, without a length)
//! AuthorizeReply:     u8 2 | u64 nonce + 1 | string connection_secret
//!
//! AUTH_REQUEST       authorizer without challenge  -->
//!                                       <--  AUTH_REPLY_MORE   challenge
//! AUTH_REQUEST_MORE  authorizer with challenge + 1 -->
//!                                       <--  AUTH_DONE         reply
//! ```

use std::time::Duration;

use bytes::Bytes;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use rand_core::CryptoRng;
use zeroize::Zeroizing;

use crate::grant::{self, Owner};
use crate::protocol::AUTH_MODE_AUTHORIZER;
use crate::rejection::Rejection;
use crate::rotating::generate_key;
use crate::seal::{SealError, Usage, decrypt, decrypt_prefixed, encrypt, encrypt_prefixed};
use crate::ticket::{AuthTicket, SECRET_ID_MON, Ticket, TicketBlob, TicketCaps, TicketInfo};
use crate::view::AuthView;

/// Returns the `AUTH_REQUEST` payload of a monitor that uses `METHOD_NONE`: `u8 1 | EntityName | u64 0`.
#[must_use]
pub fn unauthenticated_request(monitor: &EntityName) -> Bytes {
    let mut out = Vec::new();
    AUTH_MODE_AUTHORIZER.encode(&mut out);
    monitor.encode(&mut out);
    GlobalId(0).encode(&mut out);
    out.into()
}

/// The client side of an authorizer exchange.
#[derive(Debug)]
pub struct Authorizer {
    ticket: Ticket,
    global_id: GlobalId,
    nonce: u64,
}

impl Authorizer {
    /// Creates an authorizer for a connection to a service or, with the AUTH ticket, for in-session requests to a
    /// monitor.
    pub fn new(ticket: Ticket, global_id: GlobalId, rng: &mut dyn CryptoRng) -> Self {
        Self { ticket, global_id, nonce: rng.next_u64() }
    }

    /// Creates an authorizer for a connection to another monitor.
    ///
    /// # Errors
    /// [`SealError::UnusableKey`] when the `mon.` key is missing or invalid.
    pub fn for_monitor(
        mon_key: &CryptoKey,
        ttl: Duration,
        wall: UTime,
        rng: &mut dyn CryptoRng,
    ) -> Result<Self, SealError> {
        let session_key = generate_key(mon_key.kind(), wall, rng);
        let ticket = AuthTicket {
            name: EntityName::mon(),
            global_id: GlobalId(0),
            created: wall,
            expires: UTime::from_duration(wall.to_duration() + ttl),
            caps: TicketCaps::default(),
        };
        let info = TicketInfo { ticket, session_key: session_key.clone() };
        let blob = TicketBlob::encrypt(&info, SECRET_ID_MON, mon_key, rng)?;
        let ticket = Ticket { service: EntityType::Mon, session_key, validity: ttl, blob };
        Ok(Self::new(ticket, GlobalId(0), rng))
    }

    /// Creates an authorizer for a monitor's connection to a manager: a ticket for `mon.`, encrypted with the
    /// managers' rotating secret.
    ///
    /// # Errors
    /// When the auth database has no such secret.
    pub fn for_manager(view: &AuthView, wall: UTime, rng: &mut dyn CryptoRng) -> Result<Self, Rejection> {
        // A manager can use a session key of the type that its own secret has.
        let secret = view.rotating.get(&EntityType::Mgr).and_then(|secrets| secrets.current(wall));
        let (_, secret) = secret.ok_or(Rejection::NoServiceSecret)?;
        let owner = Owner { entity: &EntityName::mon(), global_id: GlobalId(0), wall };
        Ok(Self::new(grant::issue_ticket(view, owner, EntityType::Mgr, &secret.key, rng)?, GlobalId(0), rng))
    }

    /// Creates an authorizer for a monitor's connection to an OSD, with these OSD caps.
    ///
    /// # Errors
    /// When the auth database has no rotating secret of the OSDs.
    pub fn for_osd(
        view: &AuthView,
        caps: &str,
        wall: UTime,
        rng: &mut dyn CryptoRng,
    ) -> Result<Self, Rejection> {
        let secret = view.rotating.get(&EntityType::Osd).and_then(|secrets| secrets.current(wall));
        let (_, secret) = secret.ok_or(Rejection::NoServiceSecret)?;
        let owner = Owner { entity: &EntityName::mon(), global_id: GlobalId(0), wall };
        let caps = TicketCaps { allow_all: false, caps: String::from(caps).to_bytes() };
        Ok(Self::new(
            grant::issue_with_caps(view, owner, (EntityType::Osd, caps), &secret.key, rng)?,
            GlobalId(0),
            rng,
        ))
    }

    /// Returns the payload of `AUTH_REQUEST`.
    ///
    /// # Errors
    /// [`SealError::UnusableKey`].
    pub fn request(&self, rng: &mut dyn CryptoRng) -> Result<Bytes, SealError> {
        self.with_challenge(None, rng)
    }

    /// Returns the payload of `AUTH_REQUEST_MORE`, given that of `AUTH_REPLY_MORE`.
    ///
    /// # Errors
    /// When the challenge cannot be decrypted with the session key.
    pub fn respond_to_challenge(
        &self,
        challenge: &[u8],
        rng: &mut dyn CryptoRng,
    ) -> Result<Bytes, SealError> {
        let Challenge { challenge } =
            decrypt(&self.ticket.session_key, Usage::AuthorizeChallenge, challenge)?;
        self.with_challenge(Some(challenge), rng)
    }

    /// Verifies the payload of `AUTH_DONE`. Returns the connection secret, which is empty in crc mode.
    ///
    /// # Errors
    /// When the service did not know the session key.
    pub fn verify(&self, reply: &[u8]) -> Result<Zeroizing<Vec<u8>>, SealError> {
        let reply: Reply =
            decrypt_prefixed(&self.ticket.session_key, Usage::AuthorizeReply, &mut Reader::new(reply))?;
        if reply.nonce_plus_one != self.nonce.wrapping_add(1) {
            return Err(SealError::Damaged);
        }
        Ok(reply.connection_secret)
    }

    /// Returns the key with which both sides sign the handshake.
    #[must_use]
    pub fn session_key(&self) -> &CryptoKey {
        &self.ticket.session_key
    }

    fn with_challenge(&self, challenge: Option<u64>, rng: &mut dyn CryptoRng) -> Result<Bytes, SealError> {
        let mut out = Vec::new();
        AUTH_MODE_AUTHORIZER.encode(&mut out);
        self.global_id.encode(&mut out);
        self.ticket.service.encode(&mut out);
        self.ticket.blob.encode(&mut out);
        let authorize = Authorize {
            nonce: self.nonce,
            have_challenge: challenge.is_some(),
            challenge_plus_one: challenge.map_or(0, |challenge| challenge.wrapping_add(1)),
        };
        encrypt_prefixed(&mut out, &self.ticket.session_key, Usage::Authorize, &authorize, rng)?;
        Ok(out.into())
    }
}

/// An authorizer as received by the service, with its ticket decrypted.
#[derive(Debug)]
pub(crate) struct ReceivedAuthorizer {
    pub(crate) info: TicketInfo,
    pub(crate) nonce: u64,
    /// The client's response to the challenge: the challenge plus one.
    pub(crate) challenge_plus_one: Option<u64>,
}

/// Decodes and decrypts an authorizer for `service`. `secret` looks up the key of the ticket by its secret ID.
pub(crate) fn decrypt_authorizer<'k>(
    input: &mut Reader<'_>,
    service: EntityType,
    secret: impl FnOnce(u64) -> Option<&'k CryptoKey>,
) -> Result<ReceivedAuthorizer, SealError> {
    input.version_byte("authorizer", AUTH_MODE_AUTHORIZER)?;
    let global_id = GlobalId::decode(input)?;
    let for_service = EntityType::decode(input)?;
    let blob = TicketBlob::decode(input)?;
    if for_service != service {
        return Err(DecodeError::Invalid { what: "authorizer service", value: for_service as u64 }.into());
    }
    let info = blob.decrypt(secret(blob.secret_id).ok_or(SealError::Damaged)?)?;
    if info.ticket.global_id != global_id {
        return Err(DecodeError::Invalid { what: "authorizer global id", value: global_id.0 }.into());
    }
    let authorize: Authorize = decrypt_prefixed(&info.session_key, Usage::Authorize, input)?;
    let challenge_plus_one = authorize.have_challenge.then_some(authorize.challenge_plus_one);
    Ok(ReceivedAuthorizer { info, nonce: authorize.nonce, challenge_plus_one })
}

impl ReceivedAuthorizer {
    /// Returns the payload that sends `challenge` to the client.
    pub(crate) fn challenge(&self, challenge: u64, rng: &mut dyn CryptoRng) -> Result<Bytes, SealError> {
        let challenge = Challenge { challenge };
        Ok(encrypt(&self.info.session_key, Usage::AuthorizeChallenge, &challenge, rng)?.into())
    }

    /// Returns the payload that completes the handshake.
    pub(crate) fn reply(&self, secret: &[u8], rng: &mut dyn CryptoRng) -> Result<Bytes, SealError> {
        let reply = Reply {
            nonce_plus_one: self.nonce.wrapping_add(1),
            connection_secret: Zeroizing::new(secret.to_vec()),
        };
        let mut out = Vec::new();
        encrypt_prefixed(&mut out, &self.info.session_key, Usage::AuthorizeReply, &reply, rng)?;
        Ok(out.into())
    }
}

#[derive(Debug)]
struct Authorize {
    nonce: u64,
    have_challenge: bool,
    challenge_plus_one: u64,
}

#[derive(Debug, Encode, Decode)]
#[denc(byte = 1)]
struct Challenge {
    challenge: u64,
}

struct Reply {
    nonce_plus_one: u64,
    connection_secret: Zeroizing<Vec<u8>>,
}

const VERSION: u8 = 2;

impl Encode for Authorize {
    fn encode(&self, out: &mut Vec<u8>) {
        VERSION.encode(out);
        self.nonce.encode(out);
        self.have_challenge.encode(out);
        self.challenge_plus_one.encode(out);
    }
}

impl Decode for Authorize {
    /// Version 1, from before challenges were added, ends after the nonce.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = input.version_byte("CephXAuthorize", VERSION)?;
        let nonce = u64::decode(input)?;
        let (have_challenge, challenge_plus_one) =
            if version >= 2 { Decode::decode(input)? } else { (false, 0) };
        Ok(Self { nonce, have_challenge, challenge_plus_one })
    }
}

impl Encode for Reply {
    fn encode(&self, out: &mut Vec<u8>) {
        VERSION.encode(out);
        self.nonce_plus_one.encode(out);
        self.connection_secret.as_slice().encode(out);
    }
}

impl Decode for Reply {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = input.version_byte("CephXAuthorizeReply", VERSION)?;
        let nonce_plus_one = u64::decode(input)?;
        let secret = if version >= 2 { input.slice()? } else { &[] };
        Ok(Self { nonce_plus_one, connection_secret: Zeroizing::new(secret.to_vec()) })
    }
}

//! Tickets, which the monitor issues and a client presents to a service.
//!
//! ```text
//! service_ticket_reply: u8 1 | u32 n | n * { u32 service | u8 1 | encrypted ServiceTicket
//!                                          | u8 0, bl TicketBlob   or   u8 1, encrypted bl TicketBlob }
//! ServiceTicket: u8 1 | CryptoKey session_key | utime validity
//! TicketBlob:    u8 1 | u64 secret_id | bl encrypted TicketInfo        (opaque to the client)
//! TicketInfo:    u8 1 | AuthTicket | CryptoKey session_key
//! AuthTicket:    u8 2 | EntityName | u64 global_id | u64 auid | utime created | utime expires
//!                     | AuthCapsInfo | u32 flags
//! ```
//! The client decrypts the `ServiceTicket` and the service decrypts the `TicketInfo`. Both contain the same session
//! key.

use std::time::Duration;

use bytes::Bytes;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, DecodeError, Encode, Reader};
use mon_types::entity::{EntityName, EntityType};
use mon_types::id::GlobalId;
use mon_types::time::UTime;
use rand_core::CryptoRng;

use crate::seal::{SealError, Usage, decrypt, decrypt_prefixed, encrypt, encrypt_prefixed};

/// A ticket with its session key, as its owner holds it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ticket {
    /// The target service; `Auth` for the ticket that obtains other tickets.
    pub service: EntityType,
    /// The key shared by the owner and the service.
    pub session_key: CryptoKey,
    /// The lifetime, counted from the time of issue.
    pub validity: Duration,
    /// The part that the owner presents to the service.
    pub blob: TicketBlob,
}

/// A ticket on the wire, encrypted for the service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct TicketBlob {
    /// The ID of the rotating secret that decrypts the ticket; [`SECRET_ID_MON`] for the `mon.` key.
    pub secret_id: u64,
    /// The encrypted [`TicketInfo`].
    pub encrypted: Bytes,
}

/// The secret ID of the tickets that monitors issue for each other.
pub const SECRET_ID_MON: u64 = u64::MAX;

/// The content of a ticket, as decrypted by the service.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct TicketInfo {
    /// The ticket's holder, lifetime and caps.
    pub ticket: AuthTicket,
    /// The key shared by the owner and the service.
    pub session_key: CryptoKey,
}

/// A ticket's holder, lifetime and caps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthTicket {
    /// The owner.
    pub name: EntityName,
    /// The owner's global ID; 0 between monitors.
    pub global_id: GlobalId,
    /// The time of issue, by the issuing monitor's wall clock.
    pub created: UTime,
    /// The expiry time, by the issuing monitor's wall clock.
    pub expires: UTime,
    /// The owner's caps for the service.
    pub caps: TicketCaps,
}

/// `AuthCapsInfo`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct TicketCaps {
    /// Whether everything is allowed, regardless of `caps` (`AUTH_NONE`).
    pub allow_all: bool,
    /// The caps: an encoded string, or empty.
    pub caps: Bytes,
}

impl AuthTicket {
    /// Returns whether the ticket has expired at `wall`.
    #[must_use]
    pub fn is_expired(&self, wall: UTime) -> bool {
        self.expires < wall
    }
}

impl TicketBlob {
    /// Encrypts a ticket for its service.
    ///
    /// # Errors
    /// [`SealError::UnusableKey`].
    pub fn encrypt(
        info: &TicketInfo,
        secret_id: u64,
        secret: &CryptoKey,
        rng: &mut dyn CryptoRng,
    ) -> Result<Self, SealError> {
        Ok(Self { secret_id, encrypted: encrypt(secret, Usage::TicketInfo, info, rng)?.into() })
    }

    /// Decrypts a ticket with the secret that `secret_id` identifies.
    ///
    /// # Errors
    /// Any of [`SealError`].
    pub fn decrypt(&self, secret: &CryptoKey) -> Result<TicketInfo, SealError> {
        decrypt(secret, Usage::TicketInfo, &self.encrypted)
    }
}

/// Appends a `service_ticket_reply`. Session keys are encrypted with `key`, and blobs with `blob_key` if it is set
/// (the old session key, when a ticket is renewed).
pub(crate) fn encode_reply(
    out: &mut Vec<u8>,
    tickets: &[Ticket],
    key: &CryptoKey,
    blob_key: Option<&CryptoKey>,
    rng: &mut dyn CryptoRng,
) -> Result<(), SealError> {
    REPLY_VERSION.encode(out);
    (tickets.len() as u32).encode(out);
    for ticket in tickets {
        ticket.service.encode(out);
        REPLY_VERSION.encode(out);
        let service_ticket = ServiceTicket {
            session_key: ticket.session_key.clone(),
            validity: UTime::from_duration(ticket.validity),
        };
        encrypt_prefixed(out, key, Usage::ServiceTicket, &service_ticket, rng)?;
        let blob = ticket.blob.to_bytes();
        blob_key.is_some().encode(out);
        match blob_key {
            None => blob.encode(out),
            Some(old) => encrypt_prefixed(out, old, Usage::TicketBlob, &blob, rng)?,
        }
    }
    Ok(())
}

/// Reads a `service_ticket_reply`; the inverse of [`encode_reply`].
pub(crate) fn decode_reply(
    input: &mut Reader<'_>,
    key: &CryptoKey,
    blob_key: Option<&CryptoKey>,
) -> Result<Vec<Ticket>, SealError> {
    input.version_byte("service ticket reply", REPLY_VERSION)?;
    let count = input.count(TICKET_SIZE_MIN)?;
    let mut tickets = Vec::new();
    for _ in 0..count {
        let service = EntityType::decode(input)?;
        input.version_byte("service ticket", REPLY_VERSION)?;
        let ServiceTicket { session_key, validity } = decrypt_prefixed(key, Usage::ServiceTicket, input)?;
        let blob = if bool::decode(input)? {
            decrypt_prefixed::<Bytes>(blob_key.ok_or(SealError::Damaged)?, Usage::TicketBlob, input)?
        } else {
            Bytes::decode(input)?
        };
        let blob = TicketBlob::from_bytes(&blob)?;
        tickets.push(Ticket { service, session_key, validity: validity.to_duration(), blob });
    }
    Ok(tickets)
}

const REPLY_VERSION: u8 = 1;
/// Service, version, two lengths and the flag between them.
const TICKET_SIZE_MIN: usize = 4 + 1 + 4 + 1 + 4;

#[derive(Debug, Encode, Decode)]
#[denc(byte = 1)]
struct ServiceTicket {
    session_key: CryptoKey,
    validity: UTime,
}

const AUTH_TICKET_VERSION: u8 = 2;
/// The user ID of an abandoned feature; Ceph 20.2.4 rejects tickets with any other value.
const AUID: u64 = u64::MAX;
const NO_FLAGS: u32 = 0;

impl Encode for AuthTicket {
    fn encode(&self, out: &mut Vec<u8>) {
        AUTH_TICKET_VERSION.encode(out);
        self.name.encode(out);
        self.global_id.encode(out);
        AUID.encode(out);
        self.created.encode(out);
        self.expires.encode(out);
        self.caps.encode(out);
        NO_FLAGS.encode(out);
    }
}

impl Decode for AuthTicket {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = input.version_byte("AuthTicket", AUTH_TICKET_VERSION)?;
        let name = EntityName::decode(input)?;
        let global_id = GlobalId::decode(input)?;
        if version >= 2 {
            u64::decode(input)?;
        }
        let (created, expires) = Decode::decode(input)?;
        let caps = TicketCaps::decode(input)?;
        u32::decode(input)?;
        Ok(Self { name, global_id, created, expires, caps })
    }
    const SIZE_MIN: usize = 50;
}

//! Reasons for rejecting a handshake or an in-session request.

use mon_types::crypto_key::CryptoKind;
use mon_types::encode::DecodeError;

use crate::seal::SealError;

/// The reason for rejecting a peer. The text is for the monitor's log; the peer receives only the error code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The cluster has not had a quorum yet.
    #[error("no quorum has formed yet")]
    NotReady,
    /// Quorum is lost and the preallocated global IDs are exhausted.
    #[error("no global id can be allocated now")]
    NoGlobalId,
    /// A method that is unknown or not allowed.
    #[error("authentication method {0} is not supported")]
    Method(u32),
    /// A msgr1 client without `CEPHX_V2`, which ceph-mon rejects by default (`cephx_service_require_version`).
    #[error("the client lacks cephx version 2; upgrade it to Linux 4.19 or Ceph 14, or later")]
    CephxV1,
    /// A payload of neither a client nor a monitor.
    #[error("the request starts in an unknown mode")]
    UnknownMode,
    /// A cephx request that does not exist.
    #[error("unknown cephx request {0:#x}")]
    UnknownRequest(u16),
    /// A frame that is unexpected at this step of the handshake.
    #[error("the peer sent an unexpected handshake frame")]
    UnexpectedFrame,
    /// No such entity.
    #[error("no such entity")]
    UnknownEntity,
    /// The proof does not match the entity's key.
    #[error("the peer does not have the key")]
    WrongKey,
    /// The entity's key is of a type that the cluster no longer allows.
    #[error("keys of type {0} are not allowed; give the entity a new key or widen auth_allowed_ciphers")]
    Cipher(CryptoKind),
    /// The entity has no mon caps.
    #[error("the entity has no mon caps")]
    NoCaps,
    /// The entity's mon caps cannot be parsed.
    #[error("the entity has invalid mon caps; replace them with 'ceph auth caps'")]
    BadCaps,
    /// A request for a new global ID included a ticket.
    #[error("an old ticket came with a request for a new global id")]
    SuperfluousTicket,
    /// A global ID was claimed without its ticket.
    #[error("a global id was claimed without its ticket")]
    TicketMissing,
    /// The ticket was not issued by this cluster, to that entity, or for that global ID.
    #[error("the old ticket does not prove the claim to the global id")]
    TicketBad,
    /// The ticket has expired.
    #[error("the ticket has expired")]
    TicketExpired,
    /// The service has no secret with which to encrypt a ticket.
    #[error("the service has no rotating secrets")]
    NoServiceSecret,
    /// A payload that does not decode.
    #[error("malformed payload: {0}")]
    Malformed(#[from] DecodeError),
    /// Encryption or decryption failed.
    #[error("{0}")]
    Seal(#[from] SealError),
}

const EIO: i32 = 5;
const EACCES: i32 = 13;
const EBUSY: i32 = 16;
const EINVAL: i32 = 22;
const EOPNOTSUPP: i32 = 95;
const EAGAIN: i32 = 11;

impl Rejection {
    /// Returns the result for `AUTH_BAD_METHOD` or `MAuthReply`: the negative errno that ceph-mon uses.
    #[must_use]
    pub fn code(&self) -> i32 {
        -match self {
            Self::NotReady => EBUSY,
            Self::NoGlobalId => EAGAIN,
            Self::Method(_) | Self::CephxV1 => EOPNOTSUPP,
            Self::UnknownMode | Self::UnknownRequest(_) | Self::SuperfluousTicket => EINVAL,
            Self::NoServiceSecret => EIO,
            Self::UnexpectedFrame
            | Self::UnknownEntity
            | Self::WrongKey
            | Self::Cipher(_)
            | Self::NoCaps
            | Self::BadCaps
            | Self::TicketMissing
            | Self::TicketBad
            | Self::TicketExpired
            | Self::Malformed(_)
            | Self::Seal(_) => EACCES,
        }
    }
}

//! msgr1 connection errors.

use mon_types::encode::DecodeError;

/// A violation of msgr1, or a peer that is not served over it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Msgr1Error {
    /// The peer sent the banner of msgr2.
    #[error("peer speaks msgr2 on the msgr1 port; use the monitor's v2 address (port 3300 by default)")]
    Msgr2Banner,
    /// The peer is not a Ceph client.
    #[error("invalid msgr1 banner")]
    Banner,
    /// The peer is a monitor.
    #[error("monitors must connect by msgr2; run `ceph mon enable-msgr2`")]
    Monitor,
    /// The peer requests another version of the monitor client protocol.
    #[error("unsupported monitor client protocol {0}; upgrade the client")]
    Protocol(u32),
    /// The peer lacks required features.
    #[error("features {has:#x} lack {missing:#x}; upgrade the client to Linux 4.19 or Ceph 14, or later")]
    Features {
        /// The peer's features.
        has: u64,
        /// The required features that the peer lacks.
        missing: u64,
    },
    /// Only monitors send an authorizer to a monitor.
    #[error("unexpected authorizer of {0} bytes")]
    Authorizer(u32),
    /// A tag that clients do not send.
    #[error("unknown msgr1 tag {0}")]
    Tag(u8),
    /// The peer sent the tag CLOSE.
    #[error("closed by peer")]
    Closed,
    /// The checksum of this part of a message is wrong.
    #[error("bad checksum of a message's {0}")]
    Checksum(&'static str),
    /// A message between daemons has a wrong signature or none.
    #[error("bad signature of a message; check cephx_sign_messages")]
    Signature,
    /// The footer marks the message as aborted by the sender.
    #[error("aborted message")]
    Aborted,
    /// A header announces more than the limit.
    #[error("message of {bytes} bytes exceeds the limit of {max}")]
    TooLarge {
        /// Front, middle and data together.
        bytes: u64,
        /// The limit.
        max: usize,
    },
    /// A field does not decode.
    #[error(transparent)]
    Malformed(#[from] DecodeError),
}

//! Connection errors.

use std::time::Duration;

use mon_types::encode::DecodeError;

use crate::banner::BannerError;
use crate::crypto::CipherError;
use crate::frame::FrameError;
use crate::tag::Tag;

/// An error that closes a connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConnectionError {
    /// The peer's banner is invalid.
    #[error(transparent)]
    Banner(#[from] BannerError),
    /// A corrupt, oversized or unknown frame.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A frame's body is invalid for its tag.
    #[error("malformed {tag:?} frame: {error}")]
    Malformed {
        /// The frame's tag.
        tag: Tag,
        /// The cause.
        error: DecodeError,
    },
    /// A frame that is not valid in the current state.
    #[error("unexpected {0:?} frame")]
    Unexpected(Tag),
    /// The peer's signature does not match the handshake: the keys differ, or the handshake was tampered with.
    #[error("handshake signature mismatch: the keys differ or the handshake was tampered with")]
    BadSignature,
    /// A cipher error in secure mode.
    #[error(transparent)]
    Cipher(#[from] CipherError),
    /// AUTH_DONE names a mode that does not exist or was not offered.
    #[error("peer chose connection mode {0}, which was not offered")]
    Mode(u32),
    /// The handshake exceeds its size limit.
    #[error("handshake exceeds {0} bytes")]
    HandshakeTooLong(usize),
    /// The handshake timeout expired.
    #[error("handshake not finished in {0:?}")]
    HandshakeTooSlow(Duration),
    /// The idle timeout expired.
    #[error("peer silent for {0:?}")]
    Silent(Duration),
    /// The peer sends frames that need replies, but does not read the replies.
    #[error("peer does not read: more than {0} bytes of replies are queued")]
    NotReading(usize),
    /// More bytes arrived while too many earlier ones were still waiting for the application.
    #[error("peer sent ahead of the handshake")]
    Ahead,
    /// The application made a call that is not valid in the current handshake state.
    #[error("call is not valid in the current handshake state")]
    OutOfTurn,
    /// The driver's socket failed or was closed.
    #[error("connection closed: {0}")]
    Socket(String),
    /// A msgr1 protocol error.
    #[error(transparent)]
    Msgr1(#[from] crate::msgr1::Msgr1Error),
    /// A session error.
    #[error("{0}")]
    Session(#[from] crate::session::SessionError),
}

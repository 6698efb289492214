//! Session errors.

use mon_types::addr::EntityAddr;

use crate::session_frame::SessionFrame;

/// A session protocol error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// A frame that is not valid in the session's state.
    #[error("unexpected session frame: {0}")]
    Unexpected(&'static str),
    /// The peer lacks required features.
    #[error("peer lacks required features {0:#x}")]
    PeerLacks(u64),
    /// The peer requires features that this side lacks.
    #[error("peer requires unsupported features: {0:#x}")]
    WeLack(u64),
    /// The peer's target address is not this monitor's.
    #[error("peer is trying to reach {0}, which is not this monitor's address: check its monmap")]
    NotUs(EntityAddr),
    /// The peer's ident has no usable address.
    #[error("peer advertises no msgr2 address")]
    NoAddress,
    /// A connection attempt that a later one has superseded.
    #[error("stale connection attempt {0}, {1} was seen")]
    Stale(u64, u64),
    /// This side yields to the peer's own connection attempt.
    #[error("peer asked to wait for its own connection")]
    Wait,
    /// Another connection took this one's place.
    #[error("replaced by another connection of the same peer")]
    Replaced,
    /// More is queued for the peer than the limits allow.
    #[error("queue is full: {messages} messages, {bytes} bytes wait for a peer that does not read")]
    QueueFull { messages: usize, bytes: usize },
    /// A message beyond the limits.
    #[error("message of {0} bytes is too large to send")]
    MessageTooLarge(usize),
}

/// Returns a frame's name for [`SessionError::Unexpected`].
pub(super) fn frame_name(frame: &SessionFrame) -> &'static str {
    match frame {
        SessionFrame::ClientIdent(_) => "ClientIdent",
        SessionFrame::ServerIdent(_) => "ServerIdent",
        SessionFrame::MissingFeatures(_) => "MissingFeatures",
        SessionFrame::Reconnect(_) => "Reconnect",
        SessionFrame::Reset { .. } => "Reset",
        SessionFrame::Retry { .. } => "Retry",
        SessionFrame::RetryGlobal { .. } => "RetryGlobal",
        SessionFrame::ReconnectOk { .. } => "ReconnectOk",
        SessionFrame::Wait => "Wait",
        SessionFrame::Message { .. } => "Message",
        SessionFrame::Ack { .. } => "Ack",
    }
}

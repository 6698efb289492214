//! What a session reports to its driver.

use mon_types::message::RawMessage;

use super::OpenedPeer;
use crate::connection::ConnectionError;

/// An event in a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SessionEvent {
    /// The session is established.
    Opened(OpenedPeer),
    /// A message, once and in order.
    Message(RawMessage),
    /// A keepalive arrived.
    Alive,
    /// Peer session: the connection was lost. The session continues on the next one.
    Down(ConnectionError),
    /// Lossy session: the session is closed.
    Closed(ConnectionError),
}

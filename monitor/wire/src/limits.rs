//! Per-peer resource limits and timeouts. They are values rather than constants, so that they can be configured.

use std::time::Duration;

/// Bounds on what a connection or session accepts and keeps. All sizes are bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Largest frame before authentication. The largest legitimate one carries a ticket, about 1 KiB.
    pub handshake_frame_bytes_max: usize,
    /// Most bytes, each way, from the banner to the end of authentication (they are kept for the signature).
    pub handshake_bytes_max: usize,
    /// The handshake timeout, from the first byte to an established session.
    pub handshake_timeout: Duration,
    /// Largest message (front, middle and data together) that is received. Clients send commands, beacons and
    /// CRUSH maps; monitors send Paxos values and store chunks, many in one message.
    pub message_bytes_max: usize,
    /// The most bytes of messages that may be queued for a peer that does not read (or, in a lossless session, does
    /// not acknowledge). A single message may exceed it, because an OSDMap has to get through.
    pub queue_bytes_max: usize,
    /// The most messages that may be queued for such a peer.
    pub queue_messages_max: usize,
    /// The most bytes of control frames, such as keepalive replies, that may wait to be written.
    pub control_bytes_max: usize,
    /// The idle time after which a keepalive is sent. `None` disables keepalives.
    pub keepalive_after: Option<Duration>,
    /// The idle timeout, after which the connection counts as dead. `None` disables it.
    pub idle_timeout: Option<Duration>,
    /// The most messages kept for a monitor that has no established session. The oldest are dropped first, because
    /// old election messages are useless after a long absence.
    pub unopened_messages_max: usize,
    /// The time for which a disconnected lossless session is kept. After that, unacknowledged messages are
    /// discarded and a new session is created.
    pub reconnect_timeout: Duration,
    /// The initial backoff between connection attempts of a lossless session. It doubles with each failure.
    pub backoff_min: Duration,
    /// The maximum backoff between connection attempts.
    pub backoff_max: Duration,

    /// The most connections that have not finished their handshake. Enforced by the listener.
    pub unauthenticated_max: usize,
    /// The most client sessions. Enforced by the listener.
    pub sessions_max: usize,
}

impl Limits {
    /// Returns the defaults for client sessions. Clients send their own keepalives (every 10 s), so none are sent
    /// to them.
    #[must_use]
    pub fn client() -> Self {
        Self {
            handshake_frame_bytes_max: 64 << 10,
            handshake_bytes_max: 256 << 10,
            handshake_timeout: Duration::from_secs(10),
            message_bytes_max: 32 << 20,
            queue_bytes_max: 16 << 20,
            queue_messages_max: 16 << 10,
            control_bytes_max: 256 << 10,
            keepalive_after: None,
            idle_timeout: Some(Duration::from_secs(900)),
            unopened_messages_max: 256,
            reconnect_timeout: Duration::from_secs(30),
            backoff_min: Duration::from_millis(50),
            backoff_max: Duration::from_secs(1),
            unauthenticated_max: 1024,
            sessions_max: 128 << 10,
        }
    }

    /// Returns the defaults for sessions between monitors, which send a keepalive after one idle second.
    #[must_use]
    pub fn peer() -> Self {
        Self {
            keepalive_after: Some(Duration::from_secs(1)),
            idle_timeout: Some(Duration::from_secs(6)),
            message_bytes_max: 512 << 20,
            queue_bytes_max: 256 << 20,
            // A peon forwards all its pending operations at once after an election, and a commit answers as many.
            queue_messages_max: 1 << 20,
            ..Self::client()
        }
    }
}

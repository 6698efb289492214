//! Errors of the client and of a single connection.

use std::net::SocketAddr;
use std::time::Duration;

use mon_types::encode::DecodeError;
use mon_wire::ConnectionError;

/// An error from a client call.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClientError {
    /// The monitors rejected the client. Trying other monitors would not help.
    #[error(transparent)]
    Refused(LinkError),
    /// No monitor accepted the client within the open timeout.
    #[error("no monitor of {monitors:?} answered within {waited:?}; the last one: {last}")]
    Unreachable {
        /// The monitors that were tried.
        monitors: Vec<SocketAddr>,
        /// The timeout that expired.
        waited: Duration,
        /// The error of the last attempt.
        last: Box<LinkError>,
    },
    /// The connection was lost before the reply arrived. Either [`crate::Target::resend`] is off, or the monitors
    /// assigned a new global ID and would treat a resend as a new request.
    #[error("the connection was lost before the reply: the request may or may not have been executed")]
    Lost,
    /// The client was closed before the reply arrived.
    #[error("the client was closed")]
    Closed,
}

/// An error on the connection to one monitor.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LinkError {
    /// A socket error.
    #[error("{monitor}: {error}")]
    Socket {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The OS error.
        error: std::sync::Arc<std::io::Error>,
    },
    /// A protocol error.
    #[error("{monitor}: {error}")]
    Protocol {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The cause.
        error: Box<ConnectionError>,
    },
    /// The monitor rejected the client's authentication.
    #[error(
        "{monitor} refuses {method:?} with error {code} (it allows {allowed:?}); check name and key, and auth_client_required"
    )]
    Refused {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The auth method that the client requested.
        method: mon_wire::auth::AuthMethod,
        /// A negative errno.
        code: i32,
        /// The auth methods that the monitor allows.
        allowed: Vec<mon_wire::auth::AuthMethod>,
    },
    /// The monitor failed to authenticate itself.
    #[error("{monitor}: {error}")]
    Cephx {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The cause.
        error: mon_cephx::client::ClientError,
    },
    /// The monitor belongs to another cluster.
    #[error("{monitor} belongs to cluster {fsid}, not to the configured one; check mon_host")]
    OtherCluster {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The fsid of the monitor's cluster.
        fsid: mon_types::id::Fsid,
    },
    /// A message failed to decode.
    #[error("{monitor}: message of type {kind}: {error}")]
    Message {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The message type.
        kind: u16,
        /// The cause.
        error: DecodeError,
    },
    /// The connect timeout expired.
    #[error("{monitor} did not connect within {waited:?}")]
    Slow {
        /// The monitor's address.
        monitor: SocketAddr,
        /// The timeout that expired.
        waited: Duration,
    },
    /// There is no monitor to try.
    #[error("no monitor is known")]
    NoMonitors,
}

impl LinkError {
    /// Returns whether other monitors would fail the same way, for example because the name or the key is wrong.
    pub(crate) fn is_final(&self) -> bool {
        match self {
            Self::Refused { code, .. } => !matches!(*code, EBUSY | EAGAIN),
            Self::Cephx { .. } | Self::OtherCluster { .. } => true,
            Self::Socket { .. }
            | Self::Protocol { .. }
            | Self::Message { .. }
            | Self::Slow { .. }
            | Self::NoMonitors => false,
        }
    }
}

/// The code that a monitor returns before there is a quorum.
const EBUSY: i32 = -16;
const EAGAIN: i32 = -11;

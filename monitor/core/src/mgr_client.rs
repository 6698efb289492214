//! Events and effects of the monitor's connection to the active manager. `operations/mgr_client.rs` drives it.

use mon_types::addr::AddrVec;
use mon_types::message::Envelope;
use mon_types::message::mgr_client::DaemonHealthMetric;

/// ID of a connection, by which late events of an earlier connection are recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ConnectionId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum MgrEvent {
    /// The connection is authenticated, and accepts messages.
    Connected,
    Message(Box<Envelope>),
    /// The connection failed or was closed. This is its last event.
    Closed,
}

/// An action on the connection to the manager. There is at most one connection; without it, messages are dropped.
#[derive(Debug, Clone, PartialEq)]
pub enum MgrEffect {
    /// Close the connection, and try once to open another.
    Connect {
        connection: ConnectionId,
        addrs: AddrVec,
    },
    Disconnect,
    Send(Box<Envelope>),
    /// Send `MMgrOpen` with the options of the process.
    Open {
        name: String,
    },
    /// Send `MMgrReport` with the perf counters of at least this priority, and the options if they have changed.
    Report {
        name: String,
        priority_min: u32,
        slow_ops: DaemonHealthMetric,
    },
}

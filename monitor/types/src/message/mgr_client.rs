//! Messages between a daemon and the active manager (Ceph's `MgrClient`).
//!
//! ```text
//! daemon   MMgrOpen, MMgrUpdate -->
//!                               <--  MMgrConfigure
//!          MMgrReport           -->  every stats_period seconds
//!          MMgrCommand          -->
//!                               <--  MMgrCommandReply
//! ```

use std::collections::BTreeMap;

use bytes::Bytes;

use super::opaque::Rest;
use super::{MCommand, MCommandReply, Payload};
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::metadata::Metadata;

/// Starts a daemon's reports. A manager that has no metadata of the daemon yet closes the connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMgrOpen {
    /// The daemon's name without its type: `a` for `mon.a`.
    pub daemon_name: String,
    /// The service name. Empty means the connection's entity type.
    pub service_name: String,
    /// Metadata and status, from daemons of the service map only.
    pub service_daemon: Option<(Metadata, Metadata)>,
    /// An encoded [`DaemonConfig`].
    pub config: Bytes,
    /// An encoded map of each option's default.
    pub config_defaults: Bytes,
}

/// Replaces the manager's copy of a daemon's metadata. Managers of 16 cannot decode it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMgrUpdate {
    pub daemon_name: String,
    pub service_name: String,
    /// Metadata and status.
    pub update: Option<(Metadata, Metadata)>,
}

/// The manager's settings for a daemon's reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMgrConfigure {
    /// Seconds between reports; 0 for none.
    pub stats_period: u32,
    /// The lowest priority of perf counters to report.
    pub stats_threshold: u32,
    /// Performance queries, for OSDs and MDSs only.
    pub queries: Rest,
}

/// A periodic report, as a monitor sends it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMgrReport {
    pub daemon_name: String,
    /// Counters that are new on this connection.
    pub declare_types: Vec<PerfCounterType>,
    /// `ENCODE(1,1){ u64 value [| u64 count | u64 count] ... }` for all declared counters, sorted by path.
    pub packed: Bytes,
    /// Paths of counters that are no longer reported.
    pub undeclare_types: Vec<String>,
    pub service_name: String,
    pub daemon_status: Option<Metadata>,
    pub health_metrics: Vec<DaemonHealthMetric>,
    /// An encoded [`DaemonConfig`]; empty if it has not changed.
    pub config: Bytes,
    /// Number of results of OSD performance queries: 0 from a monitor.
    pub osd_query_results: u32,
    pub task_status: Option<Metadata>,
    /// Whether results of other performance queries follow: not from a monitor.
    pub has_query_results: bool,
}

/// The schema of one perf counter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 3, compat = 1)]
pub struct PerfCounterType {
    /// `logger.counter`.
    pub path: String,
    pub description: String,
    /// The column's name in `ceph daemonperf`.
    pub nick: String,
    /// Bits: 1 time, 2 integer, 4 average, 8 monotonic.
    pub kind: u8,
    pub priority: u8,
    /// 0 for bytes, 1 for none.
    pub unit: u8,
}

/// A number that the manager turns into a health check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct DaemonHealthMetric {
    /// [`Self::SLOW_OPS`], the only kind that monitors report.
    pub kind: u8,
    pub count: u32,
    /// The age of the oldest op, in seconds.
    pub seconds: u32,
}

impl DaemonHealthMetric {
    pub const SLOW_OPS: u8 = 0;
}

/// A daemon's options, as `ceph config show` prints them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct DaemonConfig {
    /// The options that are set, with their values by index into [`Self::SOURCES`].
    pub values: BTreeMap<String, BTreeMap<i32, String>>,
    /// Values of the configuration database that the daemon does not apply.
    pub ignored: BTreeMap<String, String>,
}

impl DaemonConfig {
    /// The sources of a value, in increasing precedence.
    pub const SOURCES: [&str; 6] = ["default", "mon", "file", "env", "cmdline", "override"];
}

/// A command for the manager or its modules. The fsid is nil.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MMgrCommand(pub MCommand);

/// The reply to an [`MMgrCommand`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MMgrCommandReply(pub MCommandReply);

/// Implements messages that have the layout of the `tell` messages under another type number.
macro_rules! like_tell {
    ($($outer:ty = $kind:literal;)*) => {$(
        impl Encode for $outer {
            fn encode(&self, out: &mut Vec<u8>) {
                self.0.encode(out);
            }
        }

        impl Decode for $outer {
            fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Decode::decode(input).map(Self)
            }
        }

        impl Payload for $outer {
            const KIND: u16 = $kind;
            fn data(&self) -> Bytes {
                self.0.data()
            }
            fn attach(&mut self, data: &Bytes) {
                self.0.attach(data);
            }
        }
    )*};
}

like_tell! {
    MMgrCommand = 0x709;
    MMgrCommandReply = 0x70a;
}

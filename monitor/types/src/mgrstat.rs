//! The active manager's last report on the cluster, as it is stored.

use std::collections::BTreeMap;

use crate::encode::{Decode, Encode};
use crate::message::opaque::Rest;
use crate::pgmap::PgMapDigest;
use crate::service_map::{ProgressEvent, ServiceMap};
use crate::time::UTime;

/// The value of `mgrstat/N`.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct MgrStat {
    /// The PG and usage statistics.
    pub digest: PgMapDigest,
    /// The services other than Ceph's own daemons.
    pub service_map: ServiceMap,
    /// Long-running operations, by ID.
    pub progress_events: BTreeMap<String, ProgressEvent>,
    /// The encoded [`PoolAvailabilities`], if availability is tracked. Since release 20. Bytes that do not decode
    /// are passed on unchanged.
    pub pool_availability: Rest,
}

/// Availability by pool ID.
pub type PoolAvailabilities = BTreeMap<u64, PoolAvailability>;

/// The availability history of a pool for reads and writes.
///
/// ```text
/// ENCODE(1,1){ string name | utime since | u64 uptime | utime | u64 downtime | utime | u64 failures | u8 is available }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct PoolAvailability {
    /// The pool's name.
    pub pool_name: String,
    /// The time at which tracking started.
    pub started_at: UTime,
    /// The seconds for which the pool was available.
    pub uptime_secs: u64,
    /// The last time that the pool was seen available.
    pub last_uptime: UTime,
    /// The seconds for which the pool was unavailable.
    pub downtime_secs: u64,
    /// The last time that the pool was seen unavailable.
    pub last_downtime: UTime,
    /// The number of times that the pool became unavailable.
    pub failures: u64,
    /// Whether the pool is available now.
    pub is_available: bool,
}

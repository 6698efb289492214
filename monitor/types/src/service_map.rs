//! The service map (gateways, mirrors and other non-core daemons that register with the manager) and progress
//! events, such as recovery.
//!
//! ```text
//! ServiceMap:    ENCODE(1,1){ u32 epoch | utime modified | map<string, Service> }
//! Service:       ENCODE(1,1){ map<string, Daemon> | string summary }
//! Daemon:        ENCODE(2,1){ u64 gid | addr | u32 start_epoch | utime start_stamp | map metadata | map task_status }
//! ProgressEvent: ENCODE(2,1){ string message | f32 progress | u8 add_to_ceph_s }
//! ```

use std::collections::BTreeMap;

use crate::addr::EntityAddr;
use crate::encode::{Decode, Encode};
use crate::metadata::Metadata;
use crate::time::UTime;

/// Services by name, such as `rgw`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct ServiceMap {
    pub epoch: u32,
    /// The time of the last change.
    pub modified: UTime,
    pub services: BTreeMap<String, Service>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Service {
    /// The service's daemons by ID.
    pub daemons: BTreeMap<String, ServiceDaemon>,
    /// The text that `ceph -s` shows instead of a daemon count.
    pub summary: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 2, compat = 1)]
pub struct ServiceDaemon {
    /// The daemon's global ID.
    pub gid: u64,
    /// The daemon's address.
    pub addr: EntityAddr,
    /// The service map epoch in which the daemon registered.
    pub start_epoch: u32,
    /// The time at which the daemon registered.
    pub start_stamp: UTime,
    /// The daemon's metadata.
    pub metadata: Metadata,
    /// The status of each task.
    pub task_status: BTreeMap<String, String>,
}

/// The progress of a long-running operation.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 2, compat = 1)]
pub struct ProgressEvent {
    /// The description, with a progress bar.
    pub message: String,
    /// The completed fraction, from 0 to 1.
    pub progress: f32,
    /// Whether `ceph -s` shows it.
    pub add_to_ceph_s: bool,
}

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
use crate::encode::{Decode, DecodeError, Encode, Reader};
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

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode)]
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
#[derive(Debug, Clone, Default, PartialEq, Encode)]
#[denc(version = 2, compat = 1)]
pub struct ProgressEvent {
    /// The description, with a progress bar.
    pub message: String,
    /// The completed fraction, from 0 to 1.
    pub progress: f32,
    /// Whether `ceph -s` shows it.
    pub add_to_ceph_s: bool,
}

impl Decode for ServiceDaemon {
    /// Version 1 has no task status.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("ServiceDaemon", 2, |version, input| {
            Ok(Self {
                gid: Decode::decode(input)?,
                addr: Decode::decode(input)?,
                start_epoch: Decode::decode(input)?,
                start_stamp: Decode::decode(input)?,
                metadata: Decode::decode(input)?,
                task_status: if version >= 2 { Decode::decode(input)? } else { BTreeMap::new() },
            })
        })
    }
}

impl Decode for ProgressEvent {
    /// In version 1, `ceph -s` shows every event that has a message (`ProgressEvent::decode`).
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("ProgressEvent", 2, |version, input| {
            let (message, progress) = (String::decode(input)?, f32::decode(input)?);
            let add_to_ceph_s = if version >= 2 { Decode::decode(input)? } else { !message.is_empty() };
            Ok(Self { message, progress, add_to_ceph_s })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encode::envelope;

    /// Returns the encoding of version 1, which lacks the last `missing` bytes.
    fn version_1(value: &impl Encode, missing: usize) -> Vec<u8> {
        let (bytes, mut older) = (value.to_bytes(), Vec::new());
        envelope(&mut older, 1, 1, |out| out.extend_from_slice(&bytes[6..bytes.len() - missing]));
        older
    }

    #[test]
    fn an_event_of_version_1_is_shown() {
        let event = ProgressEvent { message: "Rebalancing".into(), progress: 0.5, add_to_ceph_s: true };
        assert_eq!(ProgressEvent::from_bytes(&version_1(&event, 1)), Ok(event));
    }

    #[test]
    fn a_daemon_of_version_1_has_no_tasks() {
        let daemon = ServiceDaemon { gid: 7, ..ServiceDaemon::default() };
        assert_eq!(ServiceDaemon::from_bytes(&version_1(&daemon, 4)), Ok(daemon));
    }
}

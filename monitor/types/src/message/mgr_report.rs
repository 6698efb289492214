//! `MMonMgrReport` and `MMgrDigest`: the reports that the active manager and the monitors exchange every few
//! seconds.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{PaxosServiceMessage, Payload};
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::health::HealthCheckMap;
use crate::service_map::ProgressEvent;

/// The active manager's report on the cluster.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MMonMgrReport {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The manager's health checks.
    pub health_checks: HealthCheckMap,
    /// The encoded `ServiceMap`, or empty if it has not changed.
    pub service_map: Bytes,
    /// Long-running operations, by ID.
    pub progress_events: BTreeMap<String, ProgressEvent>,
    /// The sender's global ID, or 0 in versions before 3.
    pub gid: u64,
    /// The encoded `PGMapDigest`. It travels in the data segment.
    pub digest: Bytes,
}

/// The monitors' status and health, for the active manager.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMgrDigest {
    /// The sender's `mon_status` output, in JSON.
    pub mon_status: Bytes,
    /// The `health detail` output, in JSON.
    pub health: Bytes,
}

impl Encode for MMonMgrReport {
    fn encode(&self, out: &mut Vec<u8>) {
        self.paxos.encode(out);
        self.health_checks.encode(out);
        self.service_map.encode(out);
        self.progress_events.encode(out);
        self.gid.encode(out);
    }
}

impl Decode for MMonMgrReport {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_version(Self::VERSION, input)
    }
}

impl Payload for MMonMgrReport {
    const KIND: u16 = 0x706;
    const VERSION: u16 = 3;
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            paxos: Decode::decode(input)?,
            health_checks: Decode::decode(input)?,
            service_map: Decode::decode(input)?,
            progress_events: if version >= 2 { Decode::decode(input)? } else { BTreeMap::new() },
            gid: if version >= 3 { Decode::decode(input)? } else { 0 },
            digest: Bytes::new(),
        })
    }
    fn data(&self) -> Bytes {
        self.digest.clone()
    }
    fn attach(&mut self, data: &Bytes) {
        self.digest = data.clone();
    }
}

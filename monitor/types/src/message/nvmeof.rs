//! `MNVMeofGwBeacon` and `MNVMeofGwMap`: an NVMe-oF gateway's report, and what it is told to serve.

use std::collections::BTreeMap;

use super::{PaxosServiceMessage, Payload};
use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::id::MapEpoch;
use crate::nvmeof::{AnaGroup, Availability, GroupKey, Subsystem, decode_changes, encode_changes};

/// A gateway's beacon, sent every second.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MNVMeofGwBeacon {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The gateway's ID.
    pub id: String,
    pub group: GroupKey,
    /// All subsystems, or with a sequence number those that have changed.
    pub subsystems: Vec<Subsystem>,
    /// `Created` until the process has its entry of the map.
    pub availability: Availability,
    /// The highest OSD map epoch that the gateway was told to wait for, and has.
    pub osd_epoch: MapEpoch,
    /// The epoch of the last map that it got.
    pub group_epoch: MapEpoch,
    /// Only in version 2.
    pub sequence: Option<u64>,
}

/// The part of the gateway map for one gateway. A gateway exits when its entry disappears, or its epoch falls.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MNVMeofGwMap {
    /// The epoch of the gateway's group.
    pub epoch: MapEpoch,
    pub groups: BTreeMap<GroupKey, Entries>,
}

/// The entries of a group, by gateway ID.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Entries(pub BTreeMap<String, Entry>);

/// What a gateway is told.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Entry {
    /// The ANA group that it owns.
    pub own: AnaGroup,
    /// The epoch of its group.
    pub epoch: MapEpoch,
    /// The ANA states of each subsystem, by NQN.
    pub subsystems: BTreeMap<String, AnaStates>,
    /// Whether the states are in the encoding for gateways without `NVMEOFHA`, which expect 16 of them.
    pub is_legacy: bool,
    pub availability: Availability,
    /// The sequence number that the next beacon must follow.
    pub sequence: u64,
    /// Whether a beacon was out of sequence. The gateway then ignores the states, and reports all subsystems again.
    pub has_gap: bool,
    /// The features of the map.
    pub features: u64,
}

/// The state of each ANA group, by index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct AnaStates(pub Vec<AnaState>);

/// Whether a gateway serves an ANA group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct AnaState {
    /// [`Self::OPTIMIZED`] or [`Self::INACCESSIBLE`].
    pub access: u32,
    /// The OSD map epoch that the gateway needs before it serves.
    pub osd_epoch: MapEpoch,
}

impl AnaState {
    /// The gateway serves the ANA group.
    pub const OPTIMIZED: u32 = 0;
    /// The gateway does not serve the ANA group.
    pub const INACCESSIBLE: u32 = 1;
}

impl Encode for MNVMeofGwBeacon {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.paxos, (&self.id, &self.group)).encode(out);
        (&self.subsystems, self.availability).encode(out);
        (self.osd_epoch, self.group_epoch).encode(out);
        if let Some(sequence) = self.sequence {
            sequence.encode(out);
            encode_changes(&self.subsystems, out);
        }
    }
}

impl Decode for MNVMeofGwBeacon {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_version(Self::VERSION, input)
    }
}

impl Payload for MNVMeofGwBeacon {
    const KIND: u16 = 0x801;
    const VERSION: u16 = 2;
    const COMPAT: u16 = 2;

    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (paxos, (id, group)) = Decode::decode(input)?;
        let (subsystems, availability) = Decode::decode(input)?;
        let (osd_epoch, group_epoch) = Decode::decode(input)?;
        let sequence = (version >= 2).then_some(0);
        let mut beacon =
            Self { paxos, id, group, subsystems, availability, osd_epoch, group_epoch, sequence };
        if version >= 2 && input.remaining() > 0 {
            beacon.sequence = Some(u64::decode(input)?);
            decode_changes(&mut beacon.subsystems, input)?;
        }
        Ok(beacon)
    }

    fn versions(&self) -> (u16, u16) {
        if self.sequence.is_some() { (Self::VERSION, Self::COMPAT) } else { (1, 1) }
    }
}

impl Encode for MNVMeofGwMap {
    fn encode(&self, out: &mut Vec<u8>) {
        (1_i32, self.epoch).encode(out);
        envelope(out, 1, 1, |out| self.groups.encode(out));
    }
}

impl Decode for MNVMeofGwMap {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (version, epoch): (i32, _) = Decode::decode(input)?;
        if version > 1 {
            return Err(DecodeError::Invalid { what: "version of MNVMeofGwMap", value: version as u64 });
        }
        Ok(Self { epoch, groups: input.envelope("NVMe-oF groups", 1, |_, input| Decode::decode(input))? })
    }
}

impl Payload for MNVMeofGwMap {
    const KIND: u16 = 0x800;
}

impl Encode for Entry {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 2, 1, |out| {
            (self.own, self.epoch).encode(out);
            let version = if self.is_legacy { 1 } else { 2 };
            envelope(out, version, version, |out| self.subsystems.encode(out));
            (self.availability, self.sequence).encode(out);
            (self.has_gap, self.features).encode(out);
        });
    }
}

impl Decode for Entry {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("NVMe-oF gateway", 2, |version, input| {
            let (own, epoch) = Decode::decode(input)?;
            let (is_legacy, subsystems) = input
                .envelope("NVMe subsystems", 2, |version, input| Ok((version < 2, Decode::decode(input)?)))?;
            let availability = Availability::decode(input)?;
            let (sequence, (has_gap, features)) =
                if version >= 2 { Decode::decode(input)? } else { Default::default() };
            Ok(Self { own, epoch, subsystems, is_legacy, availability, sequence, has_gap, features })
        })
    }
}

//! Reports from OSDs about themselves and their peers.

use std::collections::BTreeMap;

use crate::addr::AddrVec;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::{Fsid, MapEpoch};
use crate::message::{PaxosServiceMessage, Payload};
use crate::osd::{OsdId, PgId};
use crate::time::UTime;

/// An OSD's request to raise its `up_thru`, the record for PGs that it was up at an epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDAlive {
    /// The Paxos service header, with the sender's newest map epoch.
    pub paxos: PaxosServiceMessage,
    /// The requested `up_thru` epoch.
    pub want: MapEpoch,
}

/// An OSD's periodic beacon.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode)]
pub struct MOSDBeacon {
    /// The Paxos service header, with the sender's newest map epoch.
    pub paxos: PaxosServiceMessage,
    /// The PGs that the OSD is primary for.
    pub pgs: Vec<PgId>,
    /// The minimum `last_epoch_clean` of those PGs.
    pub min_last_epoch_clean: MapEpoch,
    /// The time of the last scrub for leftovers of purged snapshots.
    pub last_purged_snaps_scrub: UTime,
    /// Seconds until the next beacon, or 0 in versions before 3.
    pub interval_secs: i32,
}

impl Decode for MOSDBeacon {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_version(Self::VERSION, input)
    }
}

impl Payload for MOSDBeacon {
    const KIND: u16 = 79;
    const VERSION: u16 = 3;

    /// Version 1 (Nautilus) ends before the time of the scrub, and version 2 (Octopus) before the interval.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            paxos: Decode::decode(input)?,
            pgs: Decode::decode(input)?,
            min_last_epoch_clean: Decode::decode(input)?,
            last_purged_snaps_scrub: if version >= 2 { Decode::decode(input)? } else { UTime::default() },
            interval_secs: if version >= 3 { Decode::decode(input)? } else { 0 },
        })
    }
}

/// The flags of a failure report.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct FailureFlags(pub u8);

impl FailureFlags {
    /// The target does not respond. Without this flag, the message cancels an earlier report.
    pub const FAILED: Self = Self(1);
    /// Nothing listens at the target's address any more, so it is certainly dead.
    pub const IMMEDIATE: Self = Self(2);

    /// Returns whether all bits of `other` are set.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

/// A report that an OSD does not respond to a peer, or the cancellation of such a report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDFailure {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The OSD that does not respond.
    pub target: OsdId,
    /// The target's addresses, as the reporter knows them.
    pub target_addrs: AddrVec,
    /// The reporter's map epoch.
    pub epoch: MapEpoch,
    /// The kind of report.
    pub flags: FailureFlags,
    /// The time for which the target has not responded, in seconds.
    pub failed_for_secs: i32,
}

/// A stopping OSD's request to be marked down, and the acknowledgement that it waits for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode)]
pub struct MOSDMarkMeDown {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The OSD to mark down.
    pub target: OsdId,
    /// The OSD's addresses.
    pub target_addrs: AddrVec,
    /// The OSD's map epoch.
    pub epoch: MapEpoch,
    /// Whether the OSD waits for an acknowledgement.
    pub wants_answer: bool,
    /// Whether the OSD has certainly stopped serving, and can be marked dead too.
    pub is_dead: bool,
}

impl Decode for MOSDMarkMeDown {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Self::decode_version(Self::VERSION, input)
    }
}

impl Payload for MOSDMarkMeDown {
    const KIND: u16 = 74;
    const VERSION: u16 = 4;
    const COMPAT: u16 = 3;

    /// Version 3, from Nautilus to the early point releases of Pacific, ends before `is_dead`.
    fn decode_version(version: u16, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            paxos: Decode::decode(input)?,
            fsid: Decode::decode(input)?,
            target: Decode::decode(input)?,
            target_addrs: Decode::decode(input)?,
            epoch: Decode::decode(input)?,
            wants_answer: Decode::decode(input)?,
            is_dead: version >= 4 && bool::decode(input)?,
        })
    }
}

/// A down OSD's request to be marked dead.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDMarkMeDead {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The OSD to mark dead.
    pub target: OsdId,
    /// The OSD's map epoch.
    pub epoch: MapEpoch,
}

/// An OSD's fullness state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MOSDFull {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The epoch of the map whose full ratios the OSD used.
    pub map_epoch: MapEpoch,
    /// The requested fullness bits of the OSD's state.
    pub state: u32,
}

/// Asks which snapshots were purged in a range of epochs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetPurgedSnaps {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The first epoch.
    pub start: MapEpoch,
    /// The last epoch.
    pub last: MapEpoch,
}

/// The reply to an [`MMonGetPurgedSnaps`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct MMonGetPurgedSnapsReply {
    /// The Paxos service header.
    pub paxos: PaxosServiceMessage,
    /// The first epoch.
    pub start: MapEpoch,
    /// The last epoch in this reply. The OSD continues from there.
    pub last: MapEpoch,
    /// The purged snapshots by epoch and pool, as (first, count) intervals.
    pub purged_snaps: BTreeMap<MapEpoch, BTreeMap<i64, BTreeMap<u64, u64>>>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Envelope, Message, RawMessage};

    /// Decodes a message as an older version, which lacks the last `missing_bytes`.
    fn decode_older(message: &Message, version: u16, missing_bytes: usize) -> Message {
        let raw = message.to_raw();
        let front = raw.front.slice(..raw.front.len() - missing_bytes);
        Envelope::decode(&RawMessage { version, front, ..raw }).unwrap().message
    }

    #[test]
    fn an_older_osd_marks_itself_down_but_not_dead() {
        let request = MOSDMarkMeDown { target: OsdId(3), wants_answer: true, ..Default::default() };
        let request = Message::from(request);
        assert_eq!(decode_older(&request, 3, 1), request);
    }

    #[test]
    fn beacons_of_nautilus_and_octopus_decode() {
        for (version, missing_bytes, sec) in [(1, 12, 0), (2, 4, 9)] {
            let beacon = Message::from(MOSDBeacon {
                min_last_epoch_clean: MapEpoch(7),
                last_purged_snaps_scrub: UTime { sec, nsec: 0 },
                ..Default::default()
            });
            assert_eq!(decode_older(&beacon, version, missing_bytes), beacon);
        }
    }
}

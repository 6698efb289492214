//! `MMonProbe`: discovery of peers and their Paxos versions.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::Payload;
use super::op::wire_enum;
use crate::encode::{Decode, DecodeError, Encode, Reader};
use crate::id::{Fsid, Rank, Version};

wire_enum! {
    /// The operation of a probe message.
    ProbeOp: i32, "probe op" {
        /// The request.
        Probe = 1,
        /// The reply.
        Reply = 2,
        /// The prober lacks features or is too old.
        MissingFeatures = 6,
    }
}

/// A probe or its reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MMonProbe {
    /// The cluster's fsid.
    pub fsid: Fsid,
    /// The operation.
    pub op: ProbeOp,
    /// The sender's name, without `mon.`.
    pub name: String,
    /// The sender's quorum, or empty if it is not in one.
    pub quorum: BTreeSet<Rank>,
    /// The sender's encoded monmap. Empty in a request.
    pub monmap: Bytes,
    /// Whether the sender has ever been in a quorum.
    pub has_ever_joined: bool,
    /// The oldest Paxos version that the sender keeps.
    pub paxos_first_version: Version,
    /// The sender's newest Paxos version.
    pub paxos_last_version: Version,
    /// Features that the sender requires of its peers.
    pub required_features: u64,
    /// The sender's release (16 for pacific); 0 when unknown.
    pub mon_release: u8,
    /// The leader of the sender's quorum.
    pub leader: Option<Rank>,
    /// The CRC-32C of committed values that the sender keeps, by version. A peer with other checksums for the same
    /// versions has a divergent history. Only moncluster sends this, in the data segment, which ceph-mon ignores.
    pub past: BTreeMap<Version, u32>,
}

impl MMonProbe {
    /// Creates a probe with an empty quorum and no versions.
    #[must_use]
    pub fn new(fsid: Fsid, op: ProbeOp, name: impl Into<String>) -> Self {
        Self {
            fsid,
            op,
            name: name.into(),
            quorum: BTreeSet::new(),
            monmap: Bytes::new(),
            has_ever_joined: false,
            paxos_first_version: Version(0),
            paxos_last_version: Version(0),
            required_features: 0,
            mon_release: 0,
            leader: None,
            past: BTreeMap::new(),
        }
    }
}

impl Encode for MMonProbe {
    fn encode(&self, out: &mut Vec<u8>) {
        self.fsid.encode(out);
        self.op.encode(out);
        self.name.encode(out);
        self.quorum.encode(out);
        self.monmap.encode(out);
        self.has_ever_joined.encode(out);
        self.paxos_first_version.encode(out);
        self.paxos_last_version.encode(out);
        self.required_features.encode(out);
        self.mon_release.encode(out);
        self.leader.map_or(NO_LEADER, |rank| rank.0).encode(out);
    }
}

impl Decode for MMonProbe {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            fsid: Decode::decode(input)?,
            op: Decode::decode(input)?,
            name: Decode::decode(input)?,
            quorum: Decode::decode(input)?,
            monmap: Decode::decode(input)?,
            has_ever_joined: Decode::decode(input)?,
            paxos_first_version: Decode::decode(input)?,
            paxos_last_version: Decode::decode(input)?,
            required_features: Decode::decode(input)?,
            mon_release: Decode::decode(input)?,
            leader: Some(Rank(Decode::decode(input)?)).filter(|rank| rank.0 != NO_LEADER),
            past: BTreeMap::new(),
        })
    }
}

impl Payload for MMonProbe {
    const KIND: u16 = 67;
    const VERSION: u16 = 8;
    const COMPAT: u16 = 5;

    fn data(&self) -> Bytes {
        if self.past.is_empty() { Bytes::new() } else { self.past.to_bytes() }
    }

    fn attach(&mut self, data: &Bytes) {
        // Data that does not decode is from a later version, and is ignored.
        self.past = Decode::from_bytes(data).unwrap_or_default();
    }
}

/// The field is an i32 on the wire, where this is -1.
const NO_LEADER: u32 = u32::MAX;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::Message;

    /// The segments that ceph-mon reads are the same with and without checksums, and invalid data is ignored.
    #[test]
    fn history_checksums_do_not_change_segments_that_ceph_mon_reads() {
        let plain = MMonProbe::new(Fsid::default(), ProbeOp::Reply, "a");
        let past = BTreeMap::from([(Version(7), 0xdead_beef), (Version(8), 1)]);
        let with_past = MMonProbe { past, ..plain.clone() };
        let (bare, raw) = (Message::from(plain.clone()).to_raw(), Message::from(with_past.clone()).to_raw());
        assert_eq!((&raw.front, &raw.middle), (&bare.front, &bare.middle));
        assert!(bare.data.is_empty());
        assert_eq!(Message::from_raw(&raw).unwrap(), Message::from(with_past));
        for data in [Bytes::from_static(b"\xff\xff\xff\xff"), raw.data.slice(..raw.data.len() - 1)] {
            let junk = crate::message::RawMessage { data, ..raw.clone() };
            assert_eq!(Message::from_raw(&junk).unwrap(), Message::from(plain.clone()));
        }
    }
}

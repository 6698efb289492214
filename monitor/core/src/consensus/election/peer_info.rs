//! Peer info: an entry in the metadata of election messages by which moncluster monitors recognize each other.
//! ceph-mon carries it along and ignores it.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::id::{Rank, Version};
use mon_types::message::MMonElection;

/// The metadata key.
const KEY: &str = "moncluster";

/// The extra fields that moncluster sends in an election message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PeerInfo {
    /// The sender's log range. A candidate that would have to sync first must not win.
    pub(crate) first: Version,
    pub(crate) last: Version,
    /// In a victory: whether every member is moncluster, so that the majority rule applies. In other messages:
    /// whether the sender knows of no participating ceph-mon, which determines how scores are compared.
    pub(crate) all_moncluster: bool,
    /// In a proposal: the candidate's tie-breaking status.
    pub(crate) status: CandidateStatus,
    /// In an ack: whether the sender knows of leases from earlier quorums.
    pub(crate) leases: bool,
    /// Whether the sender can read packed results (`operations/reply_cache/packed.rs`).
    pub(crate) reads_packed: bool,
}

/// The status that a candidate advertises. All monitors must compare the same values, or two could defer to each
/// other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct CandidateStatus {
    /// Whether the candidate led the previous quorum.
    pub(crate) led: bool,
    /// Whether the candidate has stepped down and abstains for now.
    pub(crate) abstains: bool,
}

/// An election message, with what is known of its sender.
pub(super) struct Received<'a> {
    pub(super) from: Rank,
    pub(super) addrs: &'a AddrVec,
    /// `None` from a ceph-mon.
    pub(super) peer_info: Option<PeerInfo>,
    pub(super) m: MMonElection,
}

impl PeerInfo {
    pub(crate) fn put(self, metadata: &mut BTreeMap<String, String>) {
        let Self {
            first,
            last,
            all_moncluster,
            status: CandidateStatus { led, abstains },
            leases,
            reads_packed,
        } = self;
        let [all_moncluster, led, abstains, leases, packed] =
            [all_moncluster, led, abstains, leases, reads_packed].map(u8::from);
        metadata.insert(
            KEY.into(),
            format!("1 {first} {last} {all_moncluster} {led} {abstains} {leases} {packed}"),
        );
    }

    /// Takes the peer info out, so that it is not stored as if it were metadata.
    pub(crate) fn take(metadata: &mut BTreeMap<String, String>) -> Option<Self> {
        Self::parse(&metadata.remove(KEY)?)
    }

    /// Returns the peer info of a message, or `None` if a ceph-mon sent it.
    pub(crate) fn of(m: &MMonElection) -> Option<Self> {
        Self::parse(m.metadata.get(KEY)?)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ').map(str::parse::<u64>);
        match (words.next()?, words.next()?, words.next()?, words.next()?) {
            (Ok(1), Ok(first), Ok(last), Ok(all)) => Some(Self {
                first: Version(first),
                last: Version(last),
                all_moncluster: all == 1,
                status: CandidateStatus {
                    led: words.next() == Some(Ok(1)),
                    abstains: words.next() == Some(Ok(1)),
                },
                leases: words.next() == Some(Ok(1)),
                reads_packed: words.next() == Some(Ok(1)),
            }),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_and_rejects_invalid_text() {
        let status = CandidateStatus { led: true, abstains: true };
        let peer_info = PeerInfo {
            first: Version(3),
            last: Version(90),
            all_moncluster: true,
            status,
            leases: true,
            reads_packed: true,
        };
        let mut metadata = BTreeMap::from([("hostname".to_owned(), "x".to_owned())]);
        peer_info.put(&mut metadata);
        assert_eq!(PeerInfo::take(&mut metadata), Some(peer_info));
        assert_eq!(metadata.len(), 1);
        // Older encodings, without the fields for previous leader, abstention, leases and packed results.
        for (text, led) in [("1 3 90 1", false), ("1 3 90 1 1", true)] {
            metadata.insert(KEY.to_owned(), text.to_owned());
            let status = CandidateStatus { led, abstains: false };
            assert_eq!(
                PeerInfo::take(&mut metadata),
                Some(PeerInfo { status, leases: false, reads_packed: false, ..peer_info })
            );
        }
        for junk in ["", "1", "1 2 3", "2 1 1 1", "1 a b c", "1 2 -3 0"] {
            let mut metadata = BTreeMap::from([(KEY.to_owned(), junk.to_owned())]);
            assert_eq!(PeerInfo::take(&mut metadata), None, "{junk:?}");
        }
    }
}

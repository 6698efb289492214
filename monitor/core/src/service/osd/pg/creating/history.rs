//! The history and past intervals of a creating PG, which its OSDs need for peering.

use std::collections::BTreeSet;

use mon_osdmap::pool::{EVersion, Pool, PoolType};
use mon_osdmap::{OsdId, OsdMap};
use mon_types::encode::{Decode, DecodeError, Encode, Reader, envelope};
use mon_types::id::MapEpoch;
use mon_types::time::UTime;

/// `pg_history_t`.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 10, compat = 4)]
pub(super) struct History {
    epoch_created: MapEpoch,
    last_epoch_started: MapEpoch,
    last_epoch_clean: MapEpoch,
    last_epoch_split: MapEpoch,
    pub(super) same_interval_since: MapEpoch,
    pub(super) same_up_since: MapEpoch,
    pub(super) same_primary_since: MapEpoch,
    last_scrub: EVersion,
    last_scrub_stamp: UTime,
    last_deep_scrub: EVersion,
    last_deep_scrub_stamp: UTime,
    last_clean_scrub_stamp: UTime,
    last_epoch_marked_full: MapEpoch,
    last_interval_started: MapEpoch,
    last_interval_clean: MapEpoch,
    epoch_pool_created: MapEpoch,
    /// A duration.
    prior_readable_until: UTime,
}

impl History {
    pub(super) fn new(epoch: MapEpoch, stamp: UTime) -> Self {
        Self {
            epoch_created: epoch,
            epoch_pool_created: epoch,
            same_interval_since: epoch,
            same_up_since: epoch,
            same_primary_since: epoch,
            last_scrub_stamp: stamp,
            last_deep_scrub_stamp: stamp,
            last_clean_scrub_stamp: stamp,
            ..Self::default()
        }
    }
}

/// `pg_shard_t`: an OSD and, in an erasure-coded pool, its shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(super) struct PgShard {
    osd: OsdId,
    shard: i8,
}

/// An interval in which a PG had one acting set and may have accepted writes.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
struct CompactInterval {
    first: MapEpoch,
    last: MapEpoch,
    acting: BTreeSet<PgShard>,
}

/// An interval that has ended.
pub(super) struct Interval {
    written: CompactInterval,
    maybe_went_rw: bool,
}

/// `PastIntervals`.
///
/// ```text
/// ENCODE(1, 1){ u8 2 | ENCODE(1, 1){ u32 first, last | set<pg_shard_t> all | list<ENCODE(1, 1){ u32 first, last
///     | set<pg_shard_t> acting }> } }
/// ```
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct PastIntervals {
    first: MapEpoch,
    last: MapEpoch,
    participants: BTreeSet<PgShard>,
    intervals: Vec<CompactInterval>,
}

impl Interval {
    /// Builds the interval that ended with `map`. It can have accepted writes only if the acting set had `min_size`
    /// OSDs and the primary's `up_thru` covered the interval, which OSDs wait for.
    pub(super) fn ended(
        map: &OsdMap,
        pool: &Pool,
        acting: &[OsdId],
        primary: OsdId,
        history: &History,
    ) -> Self {
        let first = history.same_interval_since;
        let is_erasure = pool.kind == PoolType::Erasure;
        let members = acting.iter().enumerate().filter(|(_, osd)| **osd != OsdId::NONE);
        let acting: BTreeSet<PgShard> = members
            .map(|(place, osd)| {
                let shard = if is_erasure { i8::try_from(place).unwrap_or_default() } else { -1 };
                PgShard { osd: *osd, shard }
            })
            .collect();
        let was_known_up =
            map.osd(primary).is_some_and(|osd| osd.info.up_thru >= first && osd.info.up_from <= first);
        let maybe_went_rw = acting.len() >= usize::from(pool.min_size) && was_known_up;
        Self { written: CompactInterval { first, last: map.epoch, acting }, maybe_went_rw }
    }
}

impl PastIntervals {
    pub(super) fn add(&mut self, interval: Interval) {
        let Interval { written, maybe_went_rw } = interval;
        if self.first == MapEpoch(0) {
            self.first = written.first;
        }
        self.last = written.last;
        self.participants.extend(&written.acting);
        if maybe_went_rw {
            // An earlier interval whose acting set contains this one is redundant: querying all of these OSDs also
            // reveals its writes.
            self.intervals.retain(|before| !written.acting.is_subset(&before.acting));
            self.intervals.push(written);
        }
    }
}

/// The only `PastIntervals` encoding that is in use.
const COMPACT: u8 = 2;

impl Encode for PastIntervals {
    fn encode(&self, out: &mut Vec<u8>) {
        envelope(out, 1, 1, |out| {
            out.push(COMPACT);
            envelope(out, 1, 1, |out| {
                self.first.encode(out);
                self.last.encode(out);
                self.participants.encode(out);
                self.intervals.encode(out);
            });
        });
    }
}

impl Decode for PastIntervals {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("PastIntervals", 1, |_, input| {
            match u8::decode(input)? {
                0 => return Ok(Self::default()),
                COMPACT => {}
                other => {
                    return Err(DecodeError::Invalid { what: "kind of PastIntervals", value: other.into() });
                }
            }
            input.envelope("pi_compact_rep", 1, |_, input| {
                Ok(Self {
                    first: Decode::decode(input)?,
                    last: Decode::decode(input)?,
                    participants: Decode::decode(input)?,
                    intervals: Decode::decode(input)?,
                })
            })
        })
    }
    const SIZE_MIN: usize = 7;
}

//! The manager's digest of OSD reports: PG counts by state, and the cluster's usage.
//!
//! ```text
//! PGMapDigest: ENCODE(4 | 5, 1){ i64 num_pg, active, unknown | i64 num_osd | pools: i32 -> pool_stat | pool_stat | osd_stat
//!              | u64 state -> i32 | i32 osd -> PgCount | i64 pool -> i64 | list<u64> osd_last_seq
//!              | i64 pool -> { pool_stat, utime } | i64 pool -> utime | pool_stat delta | utime | map<i32 rule, i64>
//!              | i64 pool -> snapshots | map<string class, osd_stat> | v5: u64 pool -> set<pg> }
//! ```
//! `->` marks a C++ unordered map: its entries come in any order, which is preserved.

use std::collections::BTreeMap;

use crate::encode::{Decode, DecodeError, Encode, Reader, envelope};
use crate::time::UTime;

mod stats;

pub use stats::{
    Histogram, ObjectStats, ObjectSum, OsdStats, PingTimes, PoolStats, StoreLatency, StoreStatfs,
};

/// Entries in the order in which they were written.
pub type Unordered<K, V> = Vec<(K, V)>;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct PgMapDigest {
    /// The number of PGs.
    pub num_pg: i64,
    /// The number of active PGs.
    pub num_pg_active: i64,
    /// The number of PGs that no OSD has reported on.
    pub num_pg_unknown: i64,
    pub num_osd: i64,
    /// Statistics by pool.
    pub pools: Unordered<i32, PoolStats>,
    /// Statistics of all pools.
    pub pg_sum: PoolStats,
    /// Statistics of all OSDs.
    pub osd_sum: OsdStats,
    /// The number of PGs by state bitmask.
    pub num_pg_by_state: Unordered<u64, i32>,
    /// The number of PGs by OSD.
    pub num_pg_by_osd: Unordered<i32, PgCount>,
    /// The number of PGs by pool.
    pub num_pg_by_pool: Unordered<i64, i64>,
    /// The sequence number of each OSD's last report.
    pub osd_last_seq: Vec<u64>,
    /// The recent change in each pool's statistics, and the interval that it covers.
    pub pool_deltas: Unordered<i64, (PoolStats, UTime)>,
    /// The interval of each pool's delta, repeated.
    pub pool_delta_stamps: Unordered<i64, UTime>,
    /// The recent change in the statistics of all pools.
    pub pg_sum_delta: PoolStats,
    /// The interval that `pg_sum_delta` covers.
    pub stamp_delta: UTime,
    /// The available bytes by CRUSH rule, before replication.
    pub avail_space_by_rule: BTreeMap<i32, i64>,
    /// The snapshots that all PGs of a pool have purged, as (first ID, count) intervals.
    pub purged_snaps: Unordered<i64, Vec<(u64, u64)>>,
    /// Statistics of OSDs by device class.
    pub osd_sum_by_class: BTreeMap<String, OsdStats>,
    /// The unavailable PGs by pool. Since release 20.
    pub unavailable: Option<Unordered<u64, Vec<UnavailablePg>>>,
}

/// The PG counts of one OSD.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct PgCount {
    /// PGs whose acting set includes the OSD.
    pub acting: i32,
    /// PGs whose up set includes the OSD, but whose acting set does not yet.
    pub up_not_acting: i32,
    /// PGs that the OSD is primary for.
    pub primary: i32,
}

/// An unavailable PG.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(byte = 1)]
pub struct UnavailablePg {
    pub pool: u64,
    /// The PG's index in the pool.
    pub seed: u32,
    /// Unused, -1.
    pub preferred: i32,
}

impl PgMapDigest {
    /// Returns a pool's statistics.
    #[must_use]
    pub fn pool(&self, id: i64) -> Option<&PoolStats> {
        self.pools.iter().find(|(pool, _)| i64::from(*pool) == id).map(|(_, stats)| stats)
    }
}

const DIGEST_VERSION: u8 = 5;

impl Encode for PgMapDigest {
    fn encode(&self, out: &mut Vec<u8>) {
        let version = if self.unavailable.is_some() { DIGEST_VERSION } else { 4 };
        envelope(out, version, 1, |out| {
            self.num_pg.encode(out);
            self.num_pg_active.encode(out);
            self.num_pg_unknown.encode(out);
            self.num_osd.encode(out);
            self.pools.encode(out);
            self.pg_sum.encode(out);
            self.osd_sum.encode(out);
            self.num_pg_by_state.encode(out);
            self.num_pg_by_osd.encode(out);
            self.num_pg_by_pool.encode(out);
            self.osd_last_seq.encode(out);
            self.pool_deltas.encode(out);
            self.pool_delta_stamps.encode(out);
            self.pg_sum_delta.encode(out);
            self.stamp_delta.encode(out);
            self.avail_space_by_rule.encode(out);
            self.purged_snaps.encode(out);
            self.osd_sum_by_class.encode(out);
            if let Some(unavailable) = &self.unavailable {
                unavailable.encode(out);
            }
        });
    }
}

impl Decode for PgMapDigest {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("PGMapDigest", DIGEST_VERSION, |version, input| {
            if version < 4 {
                return Err(DecodeError::Invalid { what: "PGMapDigest version", value: version.into() });
            }
            Ok(Self {
                num_pg: Decode::decode(input)?,
                num_pg_active: Decode::decode(input)?,
                num_pg_unknown: Decode::decode(input)?,
                num_osd: Decode::decode(input)?,
                pools: Decode::decode(input)?,
                pg_sum: Decode::decode(input)?,
                osd_sum: Decode::decode(input)?,
                num_pg_by_state: Decode::decode(input)?,
                num_pg_by_osd: Decode::decode(input)?,
                num_pg_by_pool: Decode::decode(input)?,
                osd_last_seq: Decode::decode(input)?,
                pool_deltas: Decode::decode(input)?,
                pool_delta_stamps: Decode::decode(input)?,
                pg_sum_delta: Decode::decode(input)?,
                stamp_delta: Decode::decode(input)?,
                avail_space_by_rule: Decode::decode(input)?,
                purged_snaps: Decode::decode(input)?,
                osd_sum_by_class: Decode::decode(input)?,
                unavailable: (version >= 5).then(|| Decode::decode(input)).transpose()?,
            })
        })
    }
}

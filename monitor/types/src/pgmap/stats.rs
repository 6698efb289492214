//! Sums over objects, pools and OSDs.
//!
//! ```text
//! pool_stat_t:      ENCODE(7,5){ object_stats | i64 log_size, ondisk_log_size | i32 up, acting | statfs | u32 num_store_stats }
//! object_stats:     ENCODE(2,2){ object_stat_sum_t | u32 0 }
//! store_statfs_t:   ENCODE(1,1){ u64 total, available, reserved | i64 * 7 }
//! osd_stat_t:       ENCODE(14,2){ see the fields }
//! ```

use std::collections::BTreeMap;

use crate::encode::{Decode, DecodeError, Encode, Reader};

macro_rules! object_sum {
    ($($(#[$doc:meta])* $field:ident: $int:ty,)*) => {
        /// Object counters: `object_stat_sum_t`.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
        #[denc(version = 20, compat = 14)]
        pub struct ObjectSum {
            $($(#[$doc])* pub $field: $int,)*
        }

        impl ObjectSum {
            /// Returns a copy with negative counters clamped to 0. OSDs may report less than before.
            #[must_use]
            pub fn not_negative(&self) -> Self {
                Self { $($field: self.$field.max(0),)* }
            }
        }
    };
}

object_sum! {
    bytes: i64,
    objects: i64,
    /// Clones that snapshots keep.
    clones: i64,
    /// Objects times copies.
    copies: i64,
    /// Objects that a primary lacks.
    missing_on_primary: i64,
    /// Copies that are missing.
    degraded: i64,
    /// Unfound objects.
    unfound: i64,
    /// Reads.
    rd: i64,
    /// Read KiB.
    rd_kb: i64,
    /// Writes.
    wr: i64,
    /// Written KiB.
    wr_kb: i64,
    /// Errors that scrubbing found.
    scrub_errors: i64,
    /// Objects that were recovered.
    recovered: i64,
    bytes_recovered: i64,
    keys_recovered: i64,
    /// Errors that shallow scrubbing found.
    shallow_scrub_errors: i64,
    /// Errors that deep scrubbing found.
    deep_scrub_errors: i64,
    /// Dirty objects in a cache tier.
    dirty: i64,
    /// Whiteouts in a cache tier.
    whiteouts: i64,
    /// Objects with omap data.
    omap: i64,
    /// Hit set archive objects.
    hit_set_archive: i64,
    /// Misplaced copies.
    misplaced: i64,
    /// Bytes of hit set archives.
    bytes_hit_set_archive: i64,
    /// Objects that a cache tier flushed.
    flush: i64,
    /// KiB that a cache tier flushed.
    flush_kb: i64,
    /// Objects that a cache tier evicted.
    evict: i64,
    /// KiB that a cache tier evicted.
    evict_kb: i64,
    /// Objects promoted into a cache tier.
    promote: i64,
    /// PGs in high flush mode.
    flush_mode_high: i32,
    /// PGs in low flush mode.
    flush_mode_low: i32,
    /// PGs in evict mode `some`.
    evict_mode_some: i32,
    /// PGs in evict mode `full`.
    evict_mode_full: i32,
    /// Objects pinned in a cache tier.
    pinned: i64,
    /// Objects that some OSD lacks.
    missing: i64,
    /// Objects with legacy snapsets.
    legacy_snapsets: i64,
    /// Large omap objects.
    large_omap: i64,
    /// Manifest objects, which point to other objects.
    manifest: i64,
    /// Bytes of omap data.
    omap_bytes: i64,
    omap_keys: i64,
    /// Objects that were repaired.
    repaired: i64,
}

/// The object counters, with the obsolete count of per-category sums.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 2, compat = 2)]
pub struct ObjectStats {
    pub sum: ObjectSum,
    /// Unused, 0.
    pub categories: u32,
}

/// The space usage of object stores: `store_statfs_t`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct StoreStatfs {
    /// Total bytes.
    pub total: u64,
    /// Free bytes.
    pub available: u64,
    /// Bytes that the store reserves internally.
    pub internally_reserved: u64,
    /// Bytes allocated for data.
    pub allocated: i64,
    /// Bytes of data.
    pub data_stored: i64,
    /// Bytes of compressed data.
    pub data_compressed: i64,
    /// Bytes allocated for compressed data.
    pub data_compressed_allocated: i64,
    /// Bytes of the compressed data before compression.
    pub data_compressed_original: i64,
    /// Bytes allocated for omap.
    pub omap_allocated: i64,
    /// Bytes of the store's internal metadata.
    pub internal_metadata: i64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 7, compat = 5)]
pub struct PoolStats {
    pub stats: ObjectStats,
    /// PG log entries.
    pub log_size: i64,
    /// PG log entries on disk.
    pub ondisk_log_size: i64,
    /// PG replicas in up sets.
    pub up: i32,
    /// PG replicas in acting sets.
    pub acting: i32,
    /// The pool's usage on stores that report per pool.
    pub store_stats: StoreStatfs,
    /// The number of stores that `store_stats` covers.
    pub num_store_stats: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode)]
#[denc(version = 14, compat = 2)]
pub struct OsdStats {
    /// Total KiB.
    pub kb: i64,
    /// Used KiB.
    pub kb_used: i64,
    /// Free KiB.
    pub kb_avail: i64,
    /// Snapshots that wait to be trimmed.
    pub snap_trim_queue_len: i32,
    /// PGs that are trimming snapshots.
    pub num_snap_trimming: i32,
    /// The heartbeat peers.
    pub hb_peers: Vec<i32>,
    /// Unused, 0.
    pub hb_peers_out: u32,
    /// Ages of operations.
    pub op_queue_age_hist: Histogram,
    /// The object store's latencies.
    pub perf: StoreLatency,
    /// The epoch in which the OSD came up.
    pub up_from: u32,
    /// The report's sequence number.
    pub seq: u64,
    /// The number of PGs.
    pub num_pgs: u32,
    /// KiB of data.
    pub kb_used_data: i64,
    /// KiB of omap.
    pub kb_used_omap: i64,
    /// KiB of the store's metadata.
    pub kb_used_meta: i64,
    /// The space usage.
    pub statfs: StoreStatfs,
    /// Object store alerts, by OSD.
    pub alerts: BTreeMap<i32, BTreeMap<String, String>>,
    /// Copies that were repaired.
    pub num_shards_repaired: i64,
    /// OSDs in this sum.
    pub num_osds: u32,
    /// OSDs that report usage per pool.
    pub num_per_pool_osds: u32,
    /// OSDs that report omap usage per pool.
    pub num_per_pool_omap_osds: u32,
    /// Heartbeat times by peer.
    pub hb_pingtime: BTreeMap<i32, PingTimes>,
}

/// A histogram with power-of-two buckets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Histogram(pub Vec<i32>);

/// The latencies of an object store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct StoreLatency {
    /// The commit latency in milliseconds.
    pub commit: u32,
    /// The apply latency in milliseconds.
    pub apply: u32,
}

/// The time of a peer's last heartbeat, then the average, minimum, maximum and last ping times on both networks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PingTimes(pub [u32; 21]);

impl StoreStatfs {
    /// Returns the used bytes, including internally reserved ones.
    #[must_use]
    pub fn used_raw(&self) -> u64 {
        self.total.saturating_sub(self.available)
    }

    /// Returns the used bytes, excluding internally reserved ones.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.used_raw().saturating_sub(self.internally_reserved)
    }

    /// Returns the used fraction, from 0 to 1, with the same precision as Ceph.
    #[must_use]
    pub fn used_raw_ratio(&self) -> f32 {
        if self.total == 0 { 0.0 } else { self.used_raw() as f32 / self.total as f32 }
    }
}

impl Decode for OsdStats {
    /// Accepts v10 and newer. The point releases of 14 added the last fields one by one.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.envelope("OsdStats", 14, |version, input| {
            if version < 10 {
                return Err(DecodeError::Invalid { what: "osd_stat_t version", value: version.into() });
            }
            Ok(Self {
                kb: Decode::decode(input)?,
                kb_used: Decode::decode(input)?,
                kb_avail: Decode::decode(input)?,
                snap_trim_queue_len: Decode::decode(input)?,
                num_snap_trimming: Decode::decode(input)?,
                hb_peers: Decode::decode(input)?,
                hb_peers_out: Decode::decode(input)?,
                op_queue_age_hist: Decode::decode(input)?,
                perf: Decode::decode(input)?,
                up_from: Decode::decode(input)?,
                seq: Decode::decode(input)?,
                num_pgs: Decode::decode(input)?,
                kb_used_data: Decode::decode(input)?,
                kb_used_omap: Decode::decode(input)?,
                kb_used_meta: Decode::decode(input)?,
                statfs: Decode::decode(input)?,
                alerts: Decode::decode(input)?,
                num_shards_repaired: if version >= 11 { Decode::decode(input)? } else { 0 },
                num_osds: if version >= 12 { Decode::decode(input)? } else { 0 },
                num_per_pool_osds: if version >= 12 { Decode::decode(input)? } else { 0 },
                num_per_pool_omap_osds: if version >= 13 { Decode::decode(input)? } else { 0 },
                hb_pingtime: if version >= 14 { Decode::decode(input)? } else { BTreeMap::new() },
            })
        })
    }
}

impl Encode for PingTimes {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.iter().for_each(|time| time.encode(out));
    }
}

impl Decode for PingTimes {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut times = [0; 21];
        for time in &mut times {
            *time = Decode::decode(input)?;
        }
        Ok(Self(times))
    }
    const SIZE_MIN: usize = 84;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encode::envelope;

    #[test]
    fn older_osd_stats_lack_the_last_fields() {
        let stats = OsdStats { kb: 100, num_pgs: 3, ..OsdStats::default() };
        let bytes = stats.to_bytes();
        for (version, missing) in [(14, 0), (13, 4), (12, 8), (11, 16), (10, 24)] {
            let mut older = Vec::new();
            envelope(&mut older, version, 2, |out| out.extend_from_slice(&bytes[6..bytes.len() - missing]));
            assert_eq!(OsdStats::from_bytes(&older).as_ref(), Ok(&stats));
        }
    }
}

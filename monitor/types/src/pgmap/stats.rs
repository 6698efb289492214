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
        /// What is counted of objects.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
        #[denc(version = 20, compat = 14)]
        pub struct ObjectSum {
            $($(#[$doc])* pub $field: $int,)*
        }

        impl ObjectSum {
            /// The same without what is below 0: OSDs may report less than before.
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
    /// Objects that nobody has found.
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
    /// Objects of a cache that must be written back.
    dirty: i64,
    /// Objects of a cache that stand for none.
    whiteouts: i64,
    /// Objects with keys of their own.
    omap: i64,
    /// Objects that remember what was used.
    hit_set_archive: i64,
    /// Copies in the wrong place.
    misplaced: i64,
    /// Bytes that remember what was used.
    bytes_hit_set_archive: i64,
    /// Objects that a cache wrote back.
    flush: i64,
    /// KiB that a cache wrote back.
    flush_kb: i64,
    /// Objects that a cache dropped.
    evict: i64,
    /// KiB that a cache dropped.
    evict_kb: i64,
    /// Objects that a cache took in.
    promote: i64,
    /// Placement groups that write back fast.
    flush_mode_high: i32,
    /// Placement groups that write back.
    flush_mode_low: i32,
    /// Placement groups that drop objects.
    evict_mode_some: i32,
    /// Placement groups that drop objects because they are full.
    evict_mode_full: i32,
    /// Objects that stay in a cache.
    pinned: i64,
    /// Objects that some OSD lacks.
    missing: i64,
    /// Objects in an old form.
    legacy_snapsets: i64,
    /// Objects with too many keys.
    large_omap: i64,
    /// Objects that point to others.
    manifest: i64,
    /// Bytes of keys.
    omap_bytes: i64,
    omap_keys: i64,
    /// Objects that were repaired.
    repaired: i64,
}

/// The sum, with what is left of sums by category.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 2, compat = 2)]
pub struct ObjectStats {
    pub sum: ObjectSum,
    /// Unused, 0.
    pub categories: u32,
}

/// How full stores are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct StoreStatfs {
    /// Bytes.
    pub total: u64,
    /// Free bytes.
    pub available: u64,
    /// Bytes that the store keeps for itself.
    pub internally_reserved: u64,
    /// Bytes that data takes.
    pub allocated: i64,
    /// Bytes of data.
    pub data_stored: i64,
    /// Bytes of compressed data.
    pub data_compressed: i64,
    /// Bytes that compressed data takes.
    pub data_compressed_allocated: i64,
    /// Bytes that it would take otherwise.
    pub data_compressed_original: i64,
    /// Bytes that keys take.
    pub omap_allocated: i64,
    /// Bytes that the store's own data takes.
    pub internal_metadata: i64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 7, compat = 5)]
pub struct PoolStats {
    pub stats: ObjectStats,
    /// Log entries.
    pub log_size: i64,
    /// Log entries on disk.
    pub ondisk_log_size: i64,
    /// Copies of placement groups that should be.
    pub up: i32,
    /// Copies of placement groups that are.
    pub acting: i32,
    /// What it takes on stores that tell pools apart.
    pub store_stats: StoreStatfs,
    /// How many of these there are.
    pub num_store_stats: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 14, compat = 2)]
pub struct OsdStats {
    /// KiB.
    pub kb: i64,
    /// Used KiB.
    pub kb_used: i64,
    /// Free KiB.
    pub kb_avail: i64,
    /// Snapshots that wait to be trimmed.
    pub snap_trim_queue_len: i32,
    /// Placement groups that trim snapshots.
    pub num_snap_trimming: i32,
    /// The OSDs that it exchanges heartbeats with.
    pub hb_peers: Vec<i32>,
    /// Unused, 0.
    pub hb_peers_out: u32,
    /// Ages of operations.
    pub op_queue_age_hist: Histogram,
    /// How long its store takes.
    pub perf: Milliseconds,
    /// The epoch since which it is up.
    pub up_from: u32,
    /// The number of its report.
    pub seq: u64,
    /// Placement groups.
    pub num_pgs: u32,
    /// KiB of data.
    pub kb_used_data: i64,
    /// KiB of keys.
    pub kb_used_omap: i64,
    /// KiB of the store's own data.
    pub kb_used_meta: i64,
    /// How full it is.
    pub statfs: StoreStatfs,
    /// What stores complain of, by OSD.
    pub alerts: BTreeMap<i32, BTreeMap<String, String>>,
    /// Copies that were repaired.
    pub num_shards_repaired: i64,
    /// OSDs in this sum.
    pub num_osds: u32,
    /// Those whose stores tell pools apart.
    pub num_per_pool_osds: u32,
    /// Those whose stores tell the keys of pools apart.
    pub num_per_pool_omap_osds: u32,
    /// Heartbeat times by peer.
    pub hb_pingtime: BTreeMap<i32, PingTimes>,
}

/// Counts by powers of two.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Histogram(pub Vec<i32>);

/// Latencies of a store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct Milliseconds {
    /// Until it is on disk.
    pub commit: u32,
    /// Until it can be read.
    pub apply: u32,
}

/// When a peer was heard last; averages, least, greatest and last times to it over both networks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PingTimes(pub [u32; 21]);

impl StoreStatfs {
    /// Bytes in use, with what stores keep for themselves.
    #[must_use]
    pub fn used_raw(&self) -> u64 {
        self.total.saturating_sub(self.available)
    }

    /// Bytes in use.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.used_raw().saturating_sub(self.internally_reserved)
    }

    /// Which part is in use, from 0 to 1, as exactly as Ceph has it.
    #[must_use]
    pub fn used_raw_ratio(&self) -> f32 {
        if self.total == 0 { 0.0 } else { self.used_raw() as f32 / self.total as f32 }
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

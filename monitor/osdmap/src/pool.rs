//! A pool: `pg_pool_t`.

mod codec;
mod hit_set;
mod options;

use std::collections::{BTreeMap, BTreeSet};

use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::time::UTime;

pub use self::hit_set::{Bloom, HitSet};
pub use self::options::{OptionValue, PoolOption, PoolOptions};
use crate::bits::bits;
use crate::snaps::SnapSet;
use crate::text::Text;
use mon_types::osd::{PgId, PoolId};

bits! {
    /// The flags of a pool: `pg_pool_t::FLAG_*`.
    PoolFlags(u64) {
        /// PGs of different pools are placed independently.
        HASHPSPOOL = 1, "hashpspool";
        /// The pool is full and rejects writes.
        FULL = 1 << 1, "full";
        /// Erasure-coded objects can be overwritten.
        EC_OVERWRITES = 1 << 2, "ec_overwrites";
        /// The tier may lack clones that are in its base pool.
        INCOMPLETE_CLONES = 1 << 3, "incomplete_clones";
        /// The pool cannot be deleted.
        NODELETE = 1 << 4, "nodelete";
        /// The pool's number of PGs cannot be changed.
        NOPGCHANGE = 1 << 5, "nopgchange";
        /// The pool's size cannot be changed.
        NOSIZECHANGE = 1 << 6, "nosizechange";
        /// Writes are not kept in caches.
        WRITE_FADVISE_DONTNEED = 1 << 7, "write_fadvise_dontneed";
        /// The pool is not scrubbed.
        NOSCRUB = 1 << 8, "noscrub";
        /// The pool is not deep-scrubbed.
        NODEEP_SCRUB = 1 << 9, "nodeep-scrub";
        /// The pool is full because of a quota.
        FULL_QUOTA = 1 << 10, "full_quota";
        /// One of the pool's OSDs is nearfull.
        NEARFULL = 1 << 11, "nearfull";
        /// One of the pool's OSDs is too full for backfill.
        BACKFILLFULL = 1 << 12, "backfillfull";
        /// The pool has self-managed snapshots, created by clients.
        SELFMANAGED_SNAPS = 1 << 13, "selfmanaged_snaps";
        /// The pool has pool snapshots, created by the monitors.
        POOL_SNAPS = 1 << 14, "pool_snaps";
        /// Not all of the pool's PGs have been created.
        CREATING = 1 << 15, "creating";
        /// Clients get errors instead of waiting.
        EIO = 1 << 16, "eio";
        /// The pool is expected to be large, and starts with many PGs.
        BULK = 1 << 17, "bulk";
        /// The pool's PGs are on Crimson OSDs.
        CRIMSON = 1 << 18, "crimson";
        /// The pool is erasure-coded with partial writes.
        EC_OPTIMIZATIONS = 1 << 19, "ec_optimizations";
    }
}

/// The redundancy scheme of a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PoolType {
    /// Replicated.
    #[default]
    Replicated = 1,
    /// Erasure-coded, with data and coding chunks.
    Erasure = 3,
}

/// The PG autoscaler's mode for a pool.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum AutoscaleMode {
    /// The autoscaler does nothing.
    #[default]
    Off = 0,
    /// The autoscaler only warns.
    Warn = 1,
    /// The autoscaler changes `pg_num`.
    On = 2,
    /// The initial value of Ceph's `pg_pool_t`. No command sets it.
    Unknown = 255,
}

/// The mode of a cache tier.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CacheMode {
    /// The pool is not a cache.
    #[default]
    None = 0,
    /// Caches writes and flushes them later.
    Writeback = 1,
    /// Redirects clients to the base pool. No longer supported.
    Forward = 2,
    /// Caches reads, and forwards writes.
    Readonly = 3,
    /// Redirects reads to the base pool. No longer supported.
    Readforward = 4,
    /// Proxies reads to the base pool.
    Readproxy = 5,
    /// Proxies all operations to the base pool.
    Proxy = 6,
}

/// A pool snapshot, created by the monitors.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 2, compat = 2)]
pub struct PoolSnap {
    /// The snapshot ID, which is also its key.
    pub id: u64,
    /// The creation time.
    pub stamp: UTime,
    /// The snapshot name.
    pub name: Text,
}

/// `eversion_t`: a position in a PG log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct EVersion {
    /// The version of the log entry.
    pub version: u64,
    /// The map epoch in which the entry was written.
    pub epoch: MapEpoch,
}

/// The record of a pool's last PG merge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct PgMergeMeta {
    /// The source PG, which was merged away.
    pub source: PgId,
    /// The epoch in which both PGs were ready.
    pub ready_epoch: MapEpoch,
    /// The epoch in which the last interval started.
    pub last_epoch_started: MapEpoch,
    /// The last epoch in which both PGs were clean.
    pub last_epoch_clean: MapEpoch,
    /// The last version in the source's log.
    pub source_version: EVersion,
    /// The last version in the target's log.
    pub target_version: EVersion,
}

/// The requirements for a stretch pool's PGs to peer and serve clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct PeeringCrush {
    /// The minimum number of buckets that must have a replica.
    pub bucket_count: u32,
    /// The number of buckets that replicas span in a healthy cluster.
    pub bucket_target: u32,
    /// The CRUSH type of the buckets.
    pub bucket_barrier: u32,
    /// A bucket that must have a replica, or the value of [`OsdId::NONE`](crate::OsdId::NONE) if any will do.
    pub mandatory_member: i32,
}

/// A pool with all its settings.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the names are those of Ceph's commands and dumps")]
pub struct Pool {
    pub kind: PoolType,
    /// The number of replicas or chunks.
    pub size: u8,
    /// The minimum number of replicas or chunks needed to serve I/O.
    pub min_size: u8,
    pub crush_rule: u8,
    /// The hash of object names. Only 2, rjenkins, is in use.
    pub object_hash: u8,
    pub pg_num: u32,
    /// The number of PGs that are placed independently. The others follow the PG that they were split from.
    pub pgp_num: u32,
    pub pg_num_target: u32,
    pub pgp_num_target: u32,
    /// The next value of `pg_num` during a merge.
    pub pg_num_pending: u32,
    pub last_change: MapEpoch,
    pub snap_seq: u64,
    pub snap_epoch: MapEpoch,
    pub snaps: BTreeMap<u64, PoolSnap>,
    /// Only in maps from before Octopus.
    pub removed_snaps: SnapSet,
    pub auid: u64,
    pub flags: PoolFlags,
    pub quota_max_bytes: u64,
    pub quota_max_objects: u64,
    pub tiers: BTreeSet<PoolId>,
    pub tier_of: PoolId,
    pub cache_mode: CacheMode,
    pub read_tier: PoolId,
    pub write_tier: PoolId,
    pub properties: BTreeMap<Text, Text>,
    pub hit_set: HitSet,
    /// The period of one hit set, in seconds.
    pub hit_set_period: u32,
    pub hit_set_count: u32,
    pub stripe_width: u32,
    pub target_max_bytes: u64,
    pub target_max_objects: u64,
    /// The dirty ratio, in millionths, like the two ratios below.
    pub cache_target_dirty_ratio: u32,
    pub cache_target_dirty_high_ratio: u32,
    pub cache_target_full_ratio: u32,
    /// The minimum age for a flush, in seconds, like the eviction age below.
    pub cache_min_flush_age: u32,
    pub cache_min_evict_age: u32,
    pub erasure_code_profile: Text,
    pub last_force_op_resend: MapEpoch,
    pub last_force_op_resend_prenautilus: MapEpoch,
    pub last_force_op_resend_preluminous: MapEpoch,
    pub min_read_recency_for_promote: u32,
    pub min_write_recency_for_promote: u32,
    pub expected_num_objects: u64,
    pub use_gmt_hitset: bool,
    pub fast_read: bool,
    pub hit_set_grade_decay_rate: u32,
    pub hit_set_search_last_n: u32,
    pub options: PoolOptions,
    pub application_metadata: BTreeMap<Text, BTreeMap<Text, Text>>,
    pub create_time: UTime,
    pub pg_autoscale_mode: AutoscaleMode,
    pub last_pg_merge_meta: PgMergeMeta,
    /// `None` in a pool that never was stretched.
    pub peering_crush: Option<PeeringCrush>,
    /// A bit for each shard that is never primary.
    pub nonprimary_shards: u128,
}

impl Default for Pool {
    /// Returns an unconfigured pool, with Ceph's defaults for the fields that the monitor does not set.
    fn default() -> Self {
        Self {
            kind: PoolType::default(),
            size: 0,
            min_size: 0,
            crush_rule: 0,
            object_hash: 2,
            pg_num: 0,
            pgp_num: 0,
            pg_num_target: 0,
            pgp_num_target: 0,
            pg_num_pending: 0,
            last_change: MapEpoch::default(),
            snap_seq: 0,
            snap_epoch: MapEpoch::default(),
            snaps: BTreeMap::new(),
            removed_snaps: SnapSet::default(),
            auid: 0,
            flags: PoolFlags::default(),
            quota_max_bytes: 0,
            quota_max_objects: 0,
            tiers: BTreeSet::new(),
            tier_of: PoolId::NONE,
            cache_mode: CacheMode::None,
            read_tier: PoolId::NONE,
            write_tier: PoolId::NONE,
            properties: BTreeMap::new(),
            hit_set: HitSet::None,
            hit_set_period: 0,
            hit_set_count: 0,
            stripe_width: 0,
            target_max_bytes: 0,
            target_max_objects: 0,
            cache_target_dirty_ratio: 400_000,
            cache_target_dirty_high_ratio: 600_000,
            cache_target_full_ratio: 800_000,
            cache_min_flush_age: 0,
            cache_min_evict_age: 0,
            erasure_code_profile: Text::default(),
            last_force_op_resend: MapEpoch::default(),
            last_force_op_resend_prenautilus: MapEpoch::default(),
            last_force_op_resend_preluminous: MapEpoch::default(),
            min_read_recency_for_promote: 0,
            min_write_recency_for_promote: 0,
            expected_num_objects: 0,
            use_gmt_hitset: true,
            fast_read: false,
            hit_set_grade_decay_rate: 0,
            hit_set_search_last_n: 0,
            options: PoolOptions::default(),
            application_metadata: BTreeMap::new(),
            create_time: UTime::default(),
            pg_autoscale_mode: AutoscaleMode::default(),
            last_pg_merge_meta: PgMergeMeta::default(),
            peering_crush: None,
            nonprimary_shards: 0,
        }
    }
}

impl Pool {
    /// Whether this is a stretch pool, whose replicas span sites that may fail independently.
    #[must_use]
    pub fn is_stretched(&self) -> bool {
        self.peering_crush.is_some_and(|peering| peering.bucket_count != 0)
    }

    /// Whether the pool is a tier of another, whatever its cache mode.
    #[must_use]
    pub fn is_tier(&self) -> bool {
        self.tier_of != PoolId::NONE
    }
}

//! Cluster-wide OSD map flags.

use crate::bits::bits;

bits! {
    /// Cluster-wide flags: `CEPH_OSDMAP_*`, in output order.
    MapFlags(u32) {
        /// The cluster is nearly full.
        NEARFULL = 1, "nearfull";
        /// The cluster is full, and writes are blocked.
        FULL = 1 << 1, "full";
        /// Client reads are paused.
        PAUSERD = 1 << 2, "pauserd";
        /// Client writes are paused.
        PAUSEWR = 1 << 3, "pausewr";
        /// Recovery is paused. It predates `nobackfill` and `norecover`.
        PAUSEREC = 1 << 4, "pauserec";
        /// OSDs are not marked up.
        NOUP = 1 << 5, "noup";
        /// OSDs are not marked down.
        NODOWN = 1 << 6, "nodown";
        /// OSDs are not marked out.
        NOOUT = 1 << 7, "noout";
        /// OSDs are not marked in.
        NOIN = 1 << 8, "noin";
        /// Backfill is disabled.
        NOBACKFILL = 1 << 9, "nobackfill";
        /// Data is moved only for degraded PGs.
        NOREBALANCE = 1 << 14, "norebalance";
        /// Recovery is disabled.
        NORECOVER = 1 << 10, "norecover";
        /// Scrubbing is disabled.
        NOSCRUB = 1 << 11, "noscrub";
        /// Deep scrubbing is disabled.
        NODEEP_SCRUB = 1 << 12, "nodeep-scrub";
        /// Cache tiers neither flush nor evict.
        NOTIERAGENT = 1 << 13, "notieragent";
        /// Snapshots are not trimmed.
        NOSNAPTRIM = 1 << 21, "nosnaptrim";
        /// Objects sort by reversed hashes.
        SORTBITWISE = 1 << 15, "sortbitwise";
        /// Legacy: requires Jewel OSDs. It predates `require_osd_release`.
        REQUIRE_JEWEL = 1 << 16, "require_jewel_osds";
        /// Legacy: requires Kraken OSDs. It predates `require_osd_release`.
        REQUIRE_KRAKEN = 1 << 17, "require_kraken_osds";
        /// Legacy: requires Luminous OSDs. It predates `require_osd_release`.
        REQUIRE_LUMINOUS = 1 << 18, "require_luminous_osds";
        /// Recovery deletes objects.
        RECOVERY_DELETES = 1 << 19, "recovery_deletes";
        /// Legacy snapshots have been converted.
        PURGED_SNAPDIRS = 1 << 20, "purged_snapdirs";
        /// PG logs have a hard limit.
        PGLOG_HARDLIMIT = 1 << 22, "pglog_hardlimit";
        /// The PG autoscaler is disabled.
        NOAUTOSCALE = 1 << 23, "noautoscale";
    }
}

//! Used and free space of a pool.

use mon_types::columns::Align;
use mon_types::pgmap::{PgMapDigest, PoolStats};
use mon_types::release::Release;
use serde_json::{Map, Value};

use super::pools::Pool;
use crate::command::{format, units};

/// A pool's statistics, and the facts that are needed to interpret them.
pub(super) struct Usage<'a> {
    stats: &'a PoolStats,
    /// Free bytes on its OSDs.
    avail_raw: u64,
    /// Raw bytes per byte of data. Before release 20, it is lower than nominal while replicas are missing.
    rate: f32,
    /// Whether all OSDs report per-pool usage. `per_pool_omap` is the same for omap data.
    per_pool: bool,
    per_pool_omap: bool,
}

impl<'a> Usage<'a> {
    /// Returns a pool's usage, or `None` if the manager has not reported the pool.
    pub(super) fn of(digest: &'a PgMapDigest, pool: &Pool, release: Release) -> Option<Self> {
        let stats = digest.pool(pool.id)?;
        let (sum, osds) = (&stats.stats.sum, &digest.osd_sum);
        let avail = digest.avail_space_by_rule.get(&pool.crush_rule).copied().unwrap_or(0);
        let is_scaled = sum.copies > 0 && release < Release::Tentacle;
        let there =
            if is_scaled { sum.copies.saturating_sub(sum.degraded) as f32 / sum.copies as f32 } else { 1.0 };
        Some(Self {
            stats,
            avail_raw: u64::try_from(avail).unwrap_or(0),
            rate: pool.raw_used_rate * there,
            per_pool: osds.num_osds == osds.num_per_pool_osds,
            per_pool_omap: osds.num_osds == osds.num_per_pool_omap_osds,
        })
    }

    /// Returns the raw bytes used. Falls back to the logical size if OSDs do not report per-pool usage.
    fn used_data(&self) -> u64 {
        if self.per_pool { positive(self.stats.store_stats.allocated) } else { self.stored_by_clients() }
    }

    fn used_omap(&self) -> u64 {
        let stats = self.stats;
        positive(if self.per_pool_omap {
            stats.store_stats.omap_allocated
        } else {
            stats.stats.sum.omap_bytes
        })
    }

    fn used(&self) -> u64 {
        self.used_data() + self.used_omap()
    }

    /// Returns the logical size in bytes, as clients see it.
    fn stored_data(&self) -> u64 {
        if self.per_pool {
            self.raw_to_logical(self.stats.store_stats.data_stored)
        } else {
            self.stored_by_clients()
        }
    }

    fn stored_omap(&self) -> u64 {
        if self.per_pool_omap {
            self.raw_to_logical(self.stats.store_stats.omap_allocated)
        } else {
            positive(self.stats.stats.sum.omap_bytes)
        }
    }

    fn stored(&self) -> u64 {
        self.stored_data() + self.stored_omap()
    }

    fn stored_by_clients(&self) -> u64 {
        let sum = &self.stats.stats.sum;
        positive(sum.bytes) + positive(sum.bytes_hit_set_archive)
    }

    pub(super) fn objects(&self) -> u64 {
        positive(self.stats.stats.sum.objects)
    }

    fn raw_to_logical(&self, raw: i64) -> u64 {
        if self.rate > 0.0 { (positive(raw) as f32 / self.rate) as u64 } else { 0 }
    }

    /// Returns how many bytes clients can still write.
    fn max_avail(&self) -> u64 {
        if self.rate > 0.0 { (self.avail_raw as f32 / self.rate) as u64 } else { 0 }
    }

    /// Returns the used and the available KiB for statfs, which assumes that all replicas exist in every release.
    pub(super) fn statfs_kib(&self, pool: &Pool) -> (u64, u64) {
        let nominal = Self { rate: pool.raw_used_rate, ..*self };
        (positive(self.stats.stats.sum.bytes) >> 10, nominal.max_avail() >> 10)
    }

    fn used_ratio(&self) -> f32 {
        match (self.avail_raw, self.used()) {
            (0, 0) => 0.0,
            (0, _) => 1.0,
            (avail, used) => used as f32 / (used as f32 + avail as f32),
        }
    }

    pub(super) fn json(&self, pool: &Pool, detail: bool) -> Map<String, Value> {
        let (sum, store) = (&self.stats.stats.sum, &self.stats.store_stats);
        let always: [(&str, Value, bool); 20] = [
            ("stored", self.stored().into(), true),
            ("stored_data", self.stored_data().into(), false),
            ("stored_omap", self.stored_omap().into(), false),
            ("objects", sum.objects.into(), true),
            ("kb_used", self.used().div_ceil(1024).into(), true),
            ("bytes_used", self.used().into(), true),
            ("data_bytes_used", self.used_data().into(), false),
            ("omap_bytes_used", self.used_omap().into(), false),
            ("percent_used", format::number(self.used_ratio().into()), true),
            ("max_avail", self.max_avail().into(), true),
            ("quota_objects", pool.quota_objects.into(), false),
            ("quota_bytes", pool.quota_bytes.into(), false),
            ("dirty", if pool.is_tier { sum.dirty } else { 0 }.into(), false),
            ("rd", sum.rd.into(), false),
            ("rd_bytes", sum.rd_kb.saturating_mul(1024).into(), false),
            ("wr", sum.wr.into(), false),
            ("wr_bytes", sum.wr_kb.saturating_mul(1024).into(), false),
            ("compress_bytes_used", store.data_compressed_allocated.into(), false),
            ("compress_under_bytes", store.data_compressed_original.into(), false),
            ("stored_raw", ((self.stored() as f32 * self.rate) as u64).into(), false),
        ];
        let shown = always.into_iter().filter(|(_, _, always)| detail || *always);
        let mut out: Map<_, _> = shown.map(|(key, value, _)| (key.to_owned(), value)).collect();
        if detail {
            out.insert("avail_raw".into(), self.avail_raw.into());
        }
        out
    }

    /// Returns the column headings and their alignment.
    pub(super) fn columns(detail: bool) -> Vec<(&'static str, Align)> {
        let all = [
            ("POOL", true),
            ("ID", true),
            ("PGS", true),
            ("STORED", true),
            ("(DATA)", false),
            ("(OMAP)", false),
            ("OBJECTS", true),
            ("USED", true),
            ("(DATA)", false),
            ("(OMAP)", false),
            ("%USED", true),
            ("MAX AVAIL", true),
            ("QUOTA OBJECTS", false),
            ("QUOTA BYTES", false),
            ("DIRTY", false),
            ("USED COMPR", false),
            ("UNDER COMPR", false),
        ];
        let shown = all.into_iter().filter(|(_, always)| detail || *always);
        shown
            .map(|(heading, _)| (heading, if heading == "POOL" { Align::Left } else { Align::AllRight }))
            .collect()
    }

    /// Returns the cells for [`Usage::columns`].
    pub(super) fn row(&self, pool: &Pool, detail: bool) -> Vec<String> {
        let limit =
            |number: u64, shown: fn(u64) -> String| if number == 0 { "N/A".into() } else { shown(number) };
        let (sum, store) = (&self.stats.stats.sum, &self.stats.store_stats);
        let dirty = if pool.is_tier { units::count(positive(sum.dirty)) } else { "N/A".into() };
        let all = [
            (pool.name.clone(), true),
            (pool.id.to_string(), true),
            (pool.pg_num.to_string(), true),
            (units::bytes(self.stored()), true),
            (units::bytes(self.stored_data()), false),
            (units::bytes(self.stored_omap()), false),
            (units::count(self.objects()), true),
            (units::bytes(self.used()), true),
            (units::bytes(self.used_data()), false),
            (units::bytes(self.used_omap()), false),
            (units::percent(self.used_ratio() * 100.0), true),
            (units::bytes(self.max_avail()), true),
            (limit(pool.quota_objects, units::count), false),
            (limit(pool.quota_bytes, units::bytes), false),
            (dirty, false),
            (units::bytes(positive(store.data_compressed_allocated)), false),
            (units::bytes(positive(store.data_compressed_original)), false),
        ];
        all.into_iter().filter(|(_, always)| detail || *always).map(|(cell, _)| cell).collect()
    }
}

fn positive(number: i64) -> u64 {
    u64::try_from(number).unwrap_or(0)
}

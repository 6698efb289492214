//! The JSON output of `ceph osd dump`. The plain output is in `text`.

mod osd;
mod pool;
mod required;
mod text;

use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Map, Value, json};

use crate::blocklist::{Blocklist, BlocklistKey};
use crate::map::OsdMap;
use crate::osd::OsdState;
use crate::shared::SharedMap;
use crate::snaps::SnapSet;
use mon_types::osd::{OsdId, PgId, PoolId};

impl OsdMap {
    /// Returns the JSON of `osd dump`, as ceph-mon of this release prints it.
    #[must_use]
    pub fn dump(&self, release: Release) -> Value {
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| out.insert(key.into(), value);
        let mut flags_set: Vec<_> = self.flags.names().collect();
        flags_set.sort_unstable();
        put("epoch", self.epoch.0.into());
        put("fsid", self.fsid.to_string().into());
        put("created", format_stamp(self.created).into());
        put("modified", format_stamp(self.modified).into());
        put("last_up_change", format_stamp(self.last_up_change).into());
        put("last_in_change", format_stamp(self.last_in_change).into());
        put("flags", self.flags.to_string().into());
        put("flags_num", self.flags.0.into());
        put("flags_set", flags_set.into());
        put("crush_version", self.crush_version.into());
        put("full_ratio", number(self.full_ratio.into()));
        put("backfillfull_ratio", number(self.backfillfull_ratio.into()));
        put("nearfull_ratio", number(self.nearfull_ratio.into()));
        put("cluster_snapshot", self.cluster_snapshot.to_string().into());
        put("pool_max", self.pool_max.0.into());
        put("max_osd", self.max_osd().into());
        put("require_min_compat_client", self.require_min_compat_client.name().into());
        put("min_compat_client", self.min_compat_client().name().into());
        put("require_osd_release", self.require_osd_release.name().into());
        if release >= Release::Reef {
            put("allow_crimson", self.allow_crimson.into());
        }
        put("pools", self.dump_pools("pool", release));
        put("osds", self.existing().map(|(id, osd)| osd.dump(id)).collect());
        put("osd_xinfo", self.existing().map(|(id, osd)| osd.dump_xinfo(id)).collect());
        put("pg_upmap", by_pg(&self.pg_upmap, "osds", |osds| osd_ids(osds)));
        put(
            "pg_upmap_items",
            by_pg(&self.pg_upmap_items, "mappings", |items| {
                items.iter().map(|(from, to)| json!({ "from": from.0, "to": to.0 })).collect()
            }),
        );
        if release >= Release::Reef {
            put("pg_upmap_primaries", by_pg(&self.pg_upmap_primaries, "primary_osd", |osd| osd.0.into()));
        }
        put("pg_temp", by_pg(&self.pg_temp, "osds", |osds| osd_ids(osds)));
        // Ceph prints these as a flat list, not as objects.
        let flat = |(pg, osd): (&PgId, &OsdId)| [Value::from(pg.to_string()), osd.0.into()];
        put("primary_temp", self.primary_temp.iter().flat_map(flat).collect());
        put("blocklist", blocklist(&self.blocklist));
        put("range_blocklist", blocklist(&self.range_blocklist));
        put("erasure_code_profiles", self.dump_erasure_code_profiles());
        put("removed_snaps_queue", snaps(self.removed_snaps_queue.iter()));
        put("new_removed_snaps", snaps(self.new_removed_snaps.iter()));
        put("new_purged_snaps", snaps(self.new_purged_snaps.iter()));
        put("crush_node_flags", flags(self.crush_node_flags.iter(), &self.crush.names));
        put("device_class_flags", flags(self.device_class_flags.iter(), &self.crush.class_names));
        put(
            "stretch_mode",
            json!({
                "stretch_mode_enabled": self.stretch.enabled,
                "stretch_bucket_count": self.stretch.bucket_count,
                "degraded_stretch_mode": self.stretch.degraded,
                "recovering_stretch_mode": self.stretch.recovering,
                "stretch_mode_bucket": self.stretch.bucket,
            }),
        );
        out.into()
    }

    fn dump_erasure_code_profiles(&self) -> Value {
        let profile = |settings: &crate::map::ErasureCodeProfile| -> Map<String, Value> {
            settings.iter().map(|(key, value)| (key.to_string(), value.to_string().into())).collect()
        };
        let profiles = self.erasure_code_profiles.iter();
        profiles
            .map(|(name, settings)| (name.to_string(), profile(settings).into()))
            .collect::<Map<_, _>>()
            .into()
    }
}

/// Formats a time as `2026-11-22T20:41:57.978655+0000`. Values below ten years are durations or unset, and print as
/// seconds.
pub(crate) fn format_stamp(time: UTime) -> String {
    const TEN_YEARS: u32 = 60 * 60 * 24 * 365 * 10;
    if time.sec < TEN_YEARS {
        return format!("{}.{:06}", time.sec, time.nsec / 1000);
    }
    let text = humantime::format_rfc3339_micros(std::time::UNIX_EPOCH + time.to_duration()).to_string();
    text.replace('Z', "+0000")
}

/// Converts a float to JSON, as an integer if it has no fractional part.
fn number(fraction: f64) -> Value {
    const EXACT: f64 = 9e15;
    if fraction.fract() == 0.0 && fraction.abs() < EXACT { (fraction as i64).into() } else { fraction.into() }
}

fn osd_ids(osds: &[OsdId]) -> Value {
    osds.iter().map(|osd| osd.0).collect()
}

fn by_pg<V: Clone>(entries: &SharedMap<PgId, V>, key: &str, value: impl Fn(&V) -> Value) -> Value {
    entries.iter().map(|(pg, of_pg)| json!({ "pgid": pg.to_string(), key: value(of_pg) })).collect()
}

fn blocklist(entries: &Blocklist) -> Value {
    let entry = |(addr, until): (&BlocklistKey, &UTime)| (addr.0.to_string(), format_stamp(*until).into());
    entries.iter().map(entry).collect::<Map<_, _>>().into()
}

fn snaps<'a>(by_pool: impl Iterator<Item = (&'a PoolId, &'a SnapSet)>) -> Value {
    let run = |(begin, length): (u64, u64)| json!({ "begin": begin, "length": length });
    by_pool
        .map(|(pool, snaps)| json!({ "pool": pool.0, "snaps": snaps.iter().map(run).collect::<Value>() }))
        .collect()
}

fn flags<'a>(
    entries: impl Iterator<Item = (&'a i32, &'a OsdState)>,
    names: &std::collections::BTreeMap<i32, String>,
) -> Value {
    let name = |id: &i32| names.get(id).cloned().unwrap_or_else(|| id.to_string());
    let sorted = |set: &OsdState| Value::from_iter(std::collections::BTreeSet::from_iter(set.names()));
    entries.map(|(id, set)| (name(id), sorted(set))).collect::<Map<_, _>>().into()
}

//! A pool in `osd dump` and `osd pool ls detail`.

use std::collections::BTreeMap;

use mon_types::id::MapEpoch;
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::{format_stamp, number};
use crate::balance::{Basis, OsdLoad, ReadBalance};
use crate::map::OsdMap;
use crate::pool::{
    AutoscaleMode, CacheMode, EVersion, HitSet, OptionValue, PeeringCrush, Pool, PoolFlags, PoolOptions,
};
use mon_types::osd::OsdId;

/// The limit on the grade table. `hit_set_count` is unbounded, but no real cache has this many hit sets.
const GRADES_MAX: u32 = 4096;

impl OsdMap {
    /// Returns all pools with their names. The ID comes first, under `id_key`: `pool` in `osd dump`, `pool_id` in
    /// `osd pool ls detail`.
    #[must_use]
    pub fn dump_pools(&self, id_key: &str, release: Release) -> Value {
        let balances = self.read_balances(release);
        let dumped = self.pools.iter().map(|(id, pool)| {
            let mut out = Map::new();
            out.insert(id_key.into(), id.0.into());
            out.insert("pool_name".into(), self.pool_name_or_empty(*id).into());
            out.extend(pool.dump(release));
            if let Some(balance) = balances.get(id) {
                out.insert("read_balance".into(), balance.dump(release));
            }
            Value::from(out)
        });
        dumped.collect()
    }
}

impl ReadBalance {
    fn dump(&self, release: Release) -> Value {
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
        match self.basis.as_ref().filter(|_| release >= Release::Squid) {
            Some(Basis::Primaries(_)) => put("score_type", "Fair distribution".into()),
            Some(Basis::Operations { .. }) => put("score_type", "OSD size aware".into()),
            None => {}
        }
        put("score_acting", number(self.score_acting.into()));
        put("score_stable", number(self.score_stable.into()));
        match self.basis {
            Some(Basis::Primaries(figures)) => {
                figures.into_iter().for_each(|(key, figure)| put(key, number(figure.into())));
            }
            Some(Basis::Operations { average, busiest, busiest_acting }) => {
                let dump = |OsdLoad { osd, pgs, primaries, load }| json!({"osd": osd, "pgs": pgs, "primaries": primaries, "load": load});
                put("average_osd_load", average.into());
                put("most_loaded_osd", dump(busiest));
                if busiest_acting.osd != busiest.osd {
                    put("most_loaded_acting_osd", dump(busiest_acting));
                }
            }
            None => {}
        }
        if let Some(problem) = &self.problem {
            put("error_message", problem.as_str().into());
        }
        out.into()
    }
}

impl Pool {
    /// Returns the pool's settings, without its ID and name.
    #[must_use]
    pub fn dump(&self, release: Release) -> Map<String, Value> {
        let mut out = Map::new();
        let mut put = |key: &str, value: Value| out.insert(key.into(), value);
        let none = PeeringCrush {
            bucket_count: 0,
            bucket_target: 0,
            bucket_barrier: 0,
            mandatory_member: OsdId::NONE.0,
        };
        let peering = self.peering_crush.unwrap_or(none);
        put("create_time", format_stamp(self.create_time).into());
        put("flags", self.flags.0.into());
        put("flags_names", self.flags.to_string().into());
        put("type", (self.kind as u8).into());
        put("size", self.size.into());
        put("min_size", self.min_size.into());
        put("crush_rule", self.crush_rule.into());
        put("peering_crush_bucket_count", peering.bucket_count.into());
        put("peering_crush_bucket_target", peering.bucket_target.into());
        put("peering_crush_bucket_barrier", peering.bucket_barrier.into());
        put("peering_crush_bucket_mandatory_member", peering.mandatory_member.into());
        if release >= Release::Squid {
            put("is_stretch_pool", self.is_stretched().into());
        }
        put("object_hash", self.object_hash.into());
        put("pg_autoscale_mode", self.pg_autoscale_mode.name().into());
        put("pg_num", self.pg_num.into());
        put("pg_placement_num", self.pgp_num.into());
        put("pg_placement_num_target", self.pgp_num_target.into());
        put("pg_num_target", self.pg_num_target.into());
        put("pg_num_pending", self.pg_num_pending.into());
        let merge = &self.last_pg_merge_meta;
        put(
            "last_pg_merge_meta",
            json!({
                "source_pgid": merge.source.to_string(),
                "ready_epoch": merge.ready_epoch.0,
                "last_epoch_started": merge.last_epoch_started.0,
                "last_epoch_clean": merge.last_epoch_clean.0,
                "source_version": version(merge.source_version),
                "target_version": version(merge.target_version),
            }),
        );
        let text = |epoch: MapEpoch| Value::from(epoch.to_string());
        put("last_change", text(self.last_change));
        put("last_force_op_resend", text(self.last_force_op_resend));
        put("last_force_op_resend_prenautilus", text(self.last_force_op_resend_prenautilus));
        put("last_force_op_resend_preluminous", text(self.last_force_op_resend_preluminous));
        put("auid", self.auid.into());
        let has_pool_snaps = self.flags.contains(PoolFlags::POOL_SNAPS);
        put("snap_mode", if has_pool_snaps { "pool" } else { "selfmanaged" }.into());
        put("snap_seq", self.snap_seq.into());
        put("snap_epoch", self.snap_epoch.0.into());
        let snaps = self.snaps.values();
        put("pool_snaps", snaps
            .map(|snap| json!({ "snapid": snap.id, "stamp": format_stamp(snap.stamp), "name": snap.name.to_string() }))
            .collect());
        put("removed_snaps", self.removed_snaps.to_string().into());
        put("quota_max_bytes", self.quota_max_bytes.into());
        put("quota_max_objects", self.quota_max_objects.into());
        self.dump_tiering(&mut out);
        let mut put = |key: &str, value: Value| out.insert(key.into(), value);
        put("stripe_width", self.stripe_width.into());
        put("expected_num_objects", self.expected_num_objects.into());
        put("fast_read", self.fast_read.into());
        if release >= Release::Tentacle {
            let shards: Vec<_> = (0..u128::BITS)
                .filter(|bit| self.nonprimary_shards >> bit & 1 == 1)
                .map(|bit| bit.to_string())
                .collect();
            put("nonprimary_shards", format!("{{{}}}", shards.join(",")).into());
        }
        put("options", self.options.dump());
        let metadata = self.application_metadata.iter().map(|(application, settings)| {
            let settings = settings.iter().map(|(key, value)| (key.to_string(), value.to_string().into()));
            (application.to_string(), settings.collect::<Map<_, _>>().into())
        });
        put("application_metadata", metadata.collect::<Map<_, _>>().into());
        out
    }

    fn dump_tiering(&self, out: &mut Map<String, Value>) {
        let mut put = |key: &str, value: Value| out.insert(key.into(), value);
        put("tiers", self.tiers.iter().map(|pool| pool.0).collect());
        put("tier_of", self.tier_of.0.into());
        put("read_tier", self.read_tier.0.into());
        put("write_tier", self.write_tier.0.into());
        put("cache_mode", self.cache_mode.name().into());
        put("target_max_bytes", self.target_max_bytes.into());
        put("target_max_objects", self.target_max_objects.into());
        put("cache_target_dirty_ratio_micro", self.cache_target_dirty_ratio.into());
        put("cache_target_dirty_high_ratio_micro", self.cache_target_dirty_high_ratio.into());
        put("cache_target_full_ratio_micro", self.cache_target_full_ratio.into());
        put("cache_min_flush_age", self.cache_min_flush_age.into());
        put("cache_min_evict_age", self.cache_min_evict_age.into());
        put("erasure_code_profile", self.erasure_code_profile.to_string().into());
        put("hit_set_params", self.hit_set.dump());
        put("hit_set_period", self.hit_set_period.into());
        put("hit_set_count", self.hit_set_count.into());
        put("use_gmt_hitset", self.use_gmt_hitset.into());
        put("min_read_recency_for_promote", self.min_read_recency_for_promote.into());
        put("min_write_recency_for_promote", self.min_write_recency_for_promote.into());
        put("hit_set_grade_decay_rate", self.hit_set_grade_decay_rate.into());
        put("hit_set_search_last_n", self.hit_set_search_last_n.into());
        put("grade_table", self.grades().collect());
    }

    /// Returns the grade table: the weight of an access that is one, two, .. hit sets old. Each is lower by the
    /// decay rate, in percent.
    fn grades(&self) -> impl Iterator<Item = u32> {
        let kept = 1.0 - f64::from(self.hit_set_grade_decay_rate) / 100.0;
        let next = move |grade: &u32| Some((f64::from(*grade) * kept) as u32);
        std::iter::successors(Some(1_000_000), next).skip(1).take(self.hit_set_count.min(GRADES_MAX) as usize)
    }
}

fn version(version: EVersion) -> String {
    format!("{}'{}", version.epoch, version.version)
}

impl AutoscaleMode {
    /// Returns the name used in commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Warn => "warn",
            Self::On => "on",
            Self::Unknown => "???",
        }
    }
}

impl CacheMode {
    /// Returns the name used in commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Writeback => "writeback",
            Self::Forward => "forward",
            Self::Readonly => "readonly",
            Self::Readforward => "readforward",
            Self::Readproxy => "readproxy",
            Self::Proxy => "proxy",
        }
    }
}

impl HitSet {
    fn dump(&self) -> Value {
        match self {
            Self::None => json!({ "type": "none" }),
            Self::ExplicitHash => json!({ "type": "explicit_hash" }),
            Self::ExplicitObject => json!({ "type": "explicit_object" }),
            Self::Bloom(bloom) => json!({
                "type": "bloom",
                "false_positive_probability": number(f64::from(bloom.false_positives_micro) / 1e6),
                "target_size": bloom.target_size,
                "seed": bloom.seed,
            }),
        }
    }
}

impl PoolOptions {
    /// Returns the options that have a known name, sorted by name.
    pub(super) fn named(&self) -> BTreeMap<&'static str, &OptionValue> {
        self.0.iter().filter_map(|(key, value)| Some((key.name()?, value))).collect()
    }

    fn dump(&self) -> Value {
        let value = |value: &OptionValue| match value {
            OptionValue::Text(text) => text.to_string().into(),
            OptionValue::Int(whole) => Value::from(*whole),
            OptionValue::Float(fraction) => number(*fraction),
        };
        self.named().into_iter().map(|(name, set)| (name.into(), value(set))).collect::<Map<_, _>>().into()
    }
}

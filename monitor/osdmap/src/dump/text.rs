//! The plain output of `ceph osd dump`.

use std::fmt::Display;

use mon_types::addr::AddrVec;
use mon_types::id::Fsid;
use mon_types::release::Release;

use super::format_stamp;
use crate::blocklist::Blocklist;
use crate::map::OsdMap;
use crate::osd::{FixedWeight, Osd};
use crate::pool::{CacheMode, HitSet, OptionValue, Pool, PoolFlags, PoolType};
use crate::shared::SharedMap;
use mon_types::osd::{OsdId, PoolId};

/// A builder for a line of space-separated words, some of them optional.
#[derive(Default)]
struct Words(String);

impl Words {
    fn put(&mut self, word: impl Display) -> &mut Self {
        if !self.0.is_empty() {
            self.0.push(' ');
        }
        self.0.push_str(&word.to_string());
        self
    }

    fn if_set(&mut self, is_set: bool, name: &str, value: impl Display) -> &mut Self {
        if is_set {
            self.put(name).put(value);
        }
        self
    }
}

impl OsdMap {
    /// Returns the plain output of `osd dump`, as ceph-mon of this release prints it.
    #[must_use]
    pub fn to_text(&self, release: Release) -> String {
        let mut lines = vec![
            format!("epoch {}", self.epoch),
            format!("fsid {}", self.fsid),
            format!("created {}", format_stamp(self.created)),
            format!("modified {}", format_stamp(self.modified)),
            format!("flags {}", self.flags),
            format!("crush_version {}", self.crush_version),
            format!("full_ratio {}", six_digits(self.full_ratio.into())),
            format!("backfillfull_ratio {}", six_digits(self.backfillfull_ratio.into())),
            format!("nearfull_ratio {}", six_digits(self.nearfull_ratio.into())),
            format!("require_min_compat_client {}", self.require_min_compat_client),
            format!("min_compat_client {}", self.min_compat_client()),
            format!("require_osd_release {}", self.require_osd_release),
            format!("stretch_mode_enabled {}", self.stretch.enabled),
        ];
        if self.stretch.enabled {
            lines.push(format!("stretch_bucket_count {}", self.stretch.bucket_count));
            lines.push(format!("degraded_stretch_mode {}", self.stretch.degraded));
            lines.push(format!("recovering_stretch_mode {}", self.stretch.recovering));
            lines.push(format!("stretch_mode_bucket {}", self.stretch.bucket));
        }
        if self.allow_crimson {
            lines.push("allow_crimson=true".into());
        }
        self.pool_lines(release, &mut lines);
        lines.push(format!("max_osd {}", self.max_osd()));
        lines.extend(self.existing().map(|(id, osd)| osd.to_text(id)));
        lines.extend(self.pg_upmap.iter().map(|(pg, osds)| format!("pg_upmap {pg} {}", list(osds))));
        for (pg, items) in self.pg_upmap_items.iter() {
            let flat: Vec<_> = items.iter().flat_map(|(from, to)| [*from, *to]).collect();
            lines.push(format!("pg_upmap_items {pg} {}", list(&flat)));
        }
        primary_lines("pg_upmap_primary", &self.pg_upmap_primaries, &mut lines);
        lines.extend(self.pg_temp.iter().map(|(pg, osds)| format!("pg_temp {pg} {}", list(osds))));
        primary_lines("primary_temp", &self.primary_temp, &mut lines);
        blocklist_lines("blocklist", &self.blocklist, &mut lines);
        blocklist_lines("range blocklist", &self.range_blocklist, &mut lines);
        lines.join("\n") + "\n"
    }

    /// Returns the output of `osd pool ls detail`: only the pool lines.
    #[must_use]
    pub fn pools_to_text(&self, release: Release) -> String {
        let mut lines = Vec::new();
        self.pool_lines(release, &mut lines);
        lines.iter().map(|line| line.to_owned() + "\n").collect()
    }

    fn pool_lines(&self, release: Release, lines: &mut Vec<String>) {
        let balances = self.read_balances(release);
        for (id, pool) in self.pools.iter() {
            let scored = balances.get(id).filter(|balance| balance.basis.is_some());
            let score = scored.map(|balance| format!(" read_balance_score {:.2}", balance.score_acting));
            let (name, score) = (self.pool_name_or_empty(*id), score.unwrap_or_default());
            lines.push(format!("pool {id} '{name}' {}{score}", pool.to_text()));
            if let Some(problem) = balances.get(id).and_then(|balance| balance.problem.as_ref()) {
                lines.push(format!(" {}: {problem}", if scored.is_some() { "Warning" } else { "ERROR" }));
            }
            for snap in pool.snaps.values() {
                lines.push(format!("\tsnap {} '{}' {}", snap.id, snap.name, format_stamp(snap.stamp)));
            }
            if !pool.removed_snaps.is_empty() {
                lines.push(format!("\tremoved_snaps {}", pool.removed_snaps));
            }
            if let Some(queue) = self.removed_snaps_queue.get(id) {
                lines.push(format!("\tremoved_snaps_queue {queue}"));
            }
        }
    }
}

/// Rounds to the six significant digits that are printed.
fn six_digits(fraction: f64) -> f64 {
    format!("{fraction:.5e}").parse().unwrap_or(fraction)
}

fn list(osds: &[OsdId]) -> String {
    let osds: Vec<_> = osds.iter().map(ToString::to_string).collect();
    format!("[{}]", osds.join(","))
}

fn primary_lines(what: &str, entries: &SharedMap<mon_types::osd::PgId, OsdId>, lines: &mut Vec<String>) {
    lines.extend(entries.iter().map(|(pg, osd)| format!("{what} {pg} {osd}")));
}

fn blocklist_lines(what: &str, entries: &Blocklist, lines: &mut Vec<String>) {
    lines.extend(
        entries.iter().map(|(addr, until)| format!("{what} {} expires {}", addr.0, format_stamp(*until))),
    );
}

impl Osd {
    /// Returns the OSD's line in `osd dump`.
    #[must_use]
    pub fn to_text(&self, id: OsdId) -> String {
        let info = &self.info;
        let mut out = Words::default();
        out.put(format_args!(
            "osd.{id} {:4} {:3}",
            if self.is_up() { "up" } else { "down" },
            if self.is_in() { "in" } else { "out" }
        ));
        out.put("weight").put(six_digits(self.weight.to_f64()));
        out.if_set(
            self.primary_affinity != FixedWeight::ONE,
            "primary_affinity",
            six_digits(self.primary_affinity.to_f64()),
        );
        out.put(format_args!("up_from {} up_thru {} down_at {}", info.up_from, info.up_thru, info.down_at));
        out.put(format_args!("last_clean_interval [{},{})", info.last_clean_begin, info.last_clean_end));
        out.if_set(info.lost_at.0 != 0, "lost_at", info.lost_at);
        let addrs = |addrs: &AddrVec| if addrs.0.is_empty() { String::new() } else { addrs.to_string() };
        out.put(addrs(&self.addrs.client)).put(addrs(&self.addrs.cluster));
        out.put(self.state_names().join(","));
        if self.fsid != Fsid::default() {
            out.put(self.fsid);
        }
        out.0
    }
}

impl Pool {
    /// Returns the pool's line in `osd dump`, after its name.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut out = Words::default();
        match self.kind {
            PoolType::Replicated => out.put("replicated"),
            PoolType::Erasure => out.put("erasure profile").put(&self.erasure_code_profile),
        };
        out.put(format_args!("size {} min_size {} crush_rule {}", self.size, self.min_size, self.crush_rule));
        out.put(format_args!("object_hash rjenkins pg_num {} pgp_num {}", self.pg_num, self.pgp_num));
        out.if_set(self.pg_num_target != self.pg_num, "pg_num_target", self.pg_num_target);
        out.if_set(self.pgp_num_target != self.pgp_num, "pgp_num_target", self.pgp_num_target);
        out.if_set(self.pg_num_pending != self.pg_num, "pg_num_pending", self.pg_num_pending);
        out.put("autoscale_mode").put(self.pg_autoscale_mode.name());
        out.put("last_change").put(self.last_change);
        let resend = [
            self.last_force_op_resend,
            self.last_force_op_resend_prenautilus,
            self.last_force_op_resend_preluminous,
        ];
        out.if_set(
            resend.iter().any(|epoch| epoch.0 != 0),
            "lfor",
            resend.map(|epoch| epoch.to_string()).join("/"),
        );
        out.if_set(self.auid != 0, "owner", self.auid);
        out.if_set(self.flags != PoolFlags::default(), "flags", self.flags);
        out.if_set(self.quota_max_bytes != 0, "max_bytes", self.quota_max_bytes);
        out.if_set(self.quota_max_objects != 0, "max_objects", self.quota_max_objects);
        self.tiering_text(&mut out);
        out.put("stripe_width").put(self.stripe_width);
        out.if_set(self.expected_num_objects != 0, "expected_num_objects", self.expected_num_objects);
        out.if_set(self.fast_read, "fast_read", 1);
        for (name, value) in self.options.named() {
            match value {
                OptionValue::Text(text) => out.put(name).put(text),
                OptionValue::Int(number) => out.put(name).put(number),
                OptionValue::Float(number) => out.put(name).put(six_digits(*number)),
            };
        }
        let applications: Vec<_> = self.application_metadata.keys().map(ToString::to_string).collect();
        out.if_set(!applications.is_empty(), "application", applications.join(","));
        out.0
    }

    fn tiering_text(&self, out: &mut Words) {
        let tiers: Vec<_> = self.tiers.iter().map(ToString::to_string).collect();
        out.if_set(!tiers.is_empty(), "tiers", tiers.join(","));
        out.if_set(self.is_tier(), "tier_of", self.tier_of);
        out.if_set(self.read_tier != PoolId::NONE, "read_tier", self.read_tier);
        out.if_set(self.write_tier != PoolId::NONE, "write_tier", self.write_tier);
        out.if_set(self.cache_mode != CacheMode::None, "cache_mode", self.cache_mode.name());
        out.if_set(self.target_max_bytes != 0, "target_bytes", self.target_max_bytes);
        out.if_set(self.target_max_objects != 0, "target_objects", self.target_max_objects);
        if self.hit_set != HitSet::None {
            out.put("hit_set").put(self.hit_set.to_text());
            out.put(format_args!("{}s x{}", self.hit_set_period, self.hit_set_count));
            out.put("decay_rate").put(self.hit_set_grade_decay_rate);
            out.put("search_last_n").put(self.hit_set_search_last_n);
        }
        let (read, write) = (self.min_read_recency_for_promote, self.min_write_recency_for_promote);
        out.if_set(read != 0, "min_read_recency_for_promote", read);
        out.if_set(write != 0, "min_write_recency_for_promote", write);
    }
}

impl HitSet {
    fn to_text(self) -> String {
        match self {
            Self::None => "none".into(),
            Self::ExplicitHash => "explicit_hash".into(),
            Self::ExplicitObject => "explicit_object".into(),
            Self::Bloom(bloom) => format!(
                "bloom{{false_positive_probability: {}, target_size: {}, seed: {}}}",
                f64::from(bloom.false_positives_micro) / 1e6,
                bloom.target_size,
                bloom.seed
            ),
        }
    }
}

//! Client, recovery and cache I/O rates, from the latest delta of the PG statistics.

use mon_types::pgmap::{ObjectSum, PgMapDigest};
use serde_json::{Map, Value};

use crate::command::units;

/// A delta of the statistics, and its duration in seconds.
pub(super) struct Rates {
    sum: ObjectSum,
    seconds: f64,
}

impl Rates {
    /// Takes the delta from a digest. A counter that decreased has a rate of 0.
    pub(super) fn of(digest: &PgMapDigest) -> Self {
        let sum = digest.pg_sum_delta.stats.sum.not_negative();
        Self { sum, seconds: digest.stamp_delta.to_duration().as_secs_f64() }
    }

    /// Returns a rate per second; 0 if no time has passed.
    fn per_second(&self, number: i64) -> u64 {
        if self.seconds > 0.0 { (number as f64 / self.seconds) as u64 } else { 0 }
    }

    fn bytes(&self, kib: i64) -> u64 {
        self.per_second(kib.saturating_mul(1024))
    }

    fn has_recovered(&self) -> bool {
        self.sum.recovered > 0 || self.sum.bytes_recovered > 0 || self.sum.keys_recovered > 0
    }

    fn has_clients(&self) -> bool {
        self.sum.rd > 0 || self.sum.wr > 0
    }

    /// Adds the rate keys of `ceph -s -f json`; only while there is activity.
    pub(super) fn add_to(&self, out: &mut Map<String, Value>) {
        let sum = &self.sum;
        let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
        if self.has_recovered() {
            put("recovering_objects_per_sec", self.per_second(sum.recovered).into());
            put("recovering_bytes_per_sec", self.per_second(sum.bytes_recovered).into());
            put("recovering_keys_per_sec", self.per_second(sum.keys_recovered).into());
            put("num_objects_recovered", sum.recovered.into());
            put("num_bytes_recovered", sum.bytes_recovered.into());
            put("num_keys_recovered", sum.keys_recovered.into());
        }
        if sum.rd > 0 {
            put("read_bytes_sec", self.bytes(sum.rd_kb).into());
        }
        if sum.wr > 0 {
            put("write_bytes_sec", self.bytes(sum.wr_kb).into());
        }
        if self.has_clients() {
            put("read_op_per_sec", self.per_second(sum.rd).into());
            put("write_op_per_sec", self.per_second(sum.wr).into());
        }
        if sum.flush > 0 {
            put("flush_bytes_sec", self.bytes(sum.flush_kb).into());
        }
        if sum.evict > 0 {
            put("evict_bytes_sec", self.bytes(sum.evict_kb).into());
        }
        if sum.promote > 0 {
            put("promote_op_per_sec", self.per_second(sum.promote).into());
        }
        for (key, pgs, _) in self.cache_modes() {
            put(key, pgs.into());
        }
    }

    /// Returns the `io:` lines of `ceph -s`; empty while there is no activity.
    pub(super) fn lines(&self) -> String {
        let named =
            [("client:   ", self.clients()), ("recovery: ", self.recovery()), ("cache:    ", self.cache())];
        let lines = named.into_iter().filter(|(_, text)| !text.is_empty());
        lines.map(|(name, text)| format!("    {name}{text}\n")).collect()
    }

    fn clients(&self) -> String {
        let sum = &self.sum;
        let mut parts = Vec::new();
        if sum.rd > 0 {
            parts.push(format!("{}/s rd", units::bytes(self.bytes(sum.rd_kb))));
        }
        if sum.wr > 0 {
            parts.push(format!("{}/s wr", units::bytes(self.bytes(sum.wr_kb))));
        }
        if self.has_clients() {
            parts.push(format!("{} op/s rd", units::count(self.per_second(sum.rd))));
            parts.push(format!("{} op/s wr", units::count(self.per_second(sum.wr))));
        }
        parts.join(", ")
    }

    fn recovery(&self) -> String {
        if !self.has_recovered() {
            return String::new();
        }
        let sum = &self.sum;
        let mut parts = vec![format!("{}/s", units::bytes(self.per_second(sum.bytes_recovered)))];
        if sum.keys_recovered > 0 {
            parts.push(format!("{} keys/s", units::count(self.per_second(sum.keys_recovered))));
        }
        parts.push(format!("{} objects/s", units::count(self.per_second(sum.recovered))));
        parts.join(", ")
    }

    fn cache(&self) -> String {
        let sum = &self.sum;
        let mut parts = Vec::new();
        if sum.flush > 0 {
            parts.push(format!("{}/s flush", units::bytes(self.bytes(sum.flush_kb))));
        }
        if sum.evict > 0 {
            parts.push(format!("{}/s evict", units::bytes(self.bytes(sum.evict_kb))));
        }
        if sum.promote > 0 {
            parts.push(format!("{} op/s promote", units::count(self.per_second(sum.promote))));
        }
        let modes = self.cache_modes();
        parts.extend(modes.map(|(_, pgs, words)| format!("{} PGs {words}", units::count(pgs))));
        parts.join(", ")
    }

    /// Returns the number of PGs in each cache flush or evict mode.
    fn cache_modes(&self) -> impl Iterator<Item = (&'static str, u64, &'static str)> {
        let sum = &self.sum;
        let all = [
            ("num_flush_mode_low", sum.flush_mode_low, "flushing"),
            ("num_flush_mode_high", sum.flush_mode_high, "flushing (high)"),
            ("num_evict_mode_some", sum.evict_mode_some, "evicting"),
            ("num_evict_mode_full", sum.evict_mode_full, "evicting (full)"),
        ];
        let pgs = |count: i32| u64::try_from(count).ok().filter(|count| *count > 0);
        all.into_iter().filter_map(move |(key, count, words)| Some((key, pgs(count)?, words)))
    }
}

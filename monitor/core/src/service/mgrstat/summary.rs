//! The PG, usage and I/O sections of `ceph -s`, and their totals for the status snapshot.

use mon_types::pgmap::{ObjectSum, PgMapDigest};
use serde_json::{Map, Value, json};

use super::pg_state;
use super::rates::Rates;
use crate::command::{format, units};
use crate::status::PgMapTotals;

/// Builds the `pgmap` object of `ceph -s -f json`.
pub(crate) fn json(digest: &PgMapDigest) -> Value {
    let states = by_state(digest);
    let states =
        states.iter().map(|(count, state)| json!({ "state_name": pg_state::text(*state), "count": count }));
    let (sum, full) = (&digest.pg_sum.stats.sum, &digest.osd_sum.statfs);
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
    put("pgs_by_state", states.collect());
    put("num_pgs", digest.num_pg.into());
    put("num_pools", digest.pools.len().into());
    put("num_objects", sum.objects.into());
    put("data_bytes", sum.bytes.into());
    put("bytes_used", full.used_raw().into());
    put("bytes_avail", full.available.into());
    put("bytes_total", full.total.into());
    for (key, _, part) in inactive_ratios(digest) {
        put(key, format::number(part));
    }
    for Misplaced { key, objects, of } in misplaced(sum) {
        put(&format!("{key}_objects"), objects.into());
        put(&format!("{key}_total"), of.into());
        put(&format!("{key}_ratio"), format::number(objects as f64 / of as f64));
    }
    Rates::of(digest).add_to(&mut out);
    out.into()
}

/// Returns the lines of the `data:` section.
pub(crate) fn data(digest: &PgMapDigest) -> String {
    let (sum, full) = (&digest.pg_sum.stats.sum, &digest.osd_sum.statfs);
    let number = |number: i64| u64::try_from(number).unwrap_or(0);
    let mut pg_lines: Vec<String> =
        inactive_ratios(digest).map(|(_, words, part)| format!("{:.3}% pgs {words}", part * 100.0)).collect();
    pg_lines.extend(misplaced(sum).map(|Misplaced { key, objects, of }| {
        let percent = objects as f64 / of as f64 * 100.0;
        format!("{objects}/{of} objects {key} ({percent:.3}%)")
    }));
    let states = by_state(digest);
    let width = states.iter().map(|(count, _)| count.to_string().len()).max().unwrap_or(1);
    pg_lines
        .extend(states.iter().map(|(count, state)| format!("{count:<width$} {}", pg_state::text(*state))));
    format!(
        "    pools:   {} pools, {} pgs\n    objects: {} objects, {}\n    usage:   {} used, {} / {} avail\n    pgs:     {}\n",
        digest.pools.len(),
        digest.num_pg,
        units::count(number(sum.objects)),
        units::bytes(number(sum.bytes)),
        units::bytes(full.used_raw()),
        units::bytes(full.available),
        units::bytes(full.total),
        pg_lines.join("\n             "),
    )
}

/// Returns the lines of the `io:` section: client, recovery and cache rates.
pub(crate) fn io(digest: &PgMapDigest) -> String {
    Rates::of(digest).lines()
}

/// Counts PGs by state, the largest count first.
fn by_state(digest: &PgMapDigest) -> Vec<(i32, u64)> {
    let mut states: Vec<_> = digest.num_pg_by_state.iter().map(|(state, count)| (*count, *state)).collect();
    states.sort_by(|a, b| b.cmp(a));
    states
}

pub(crate) fn pgs_by_state(digest: &PgMapDigest) -> std::collections::BTreeMap<String, i32> {
    digest.num_pg_by_state.iter().map(|(state, count)| (pg_state::text(*state), *count)).collect()
}

/// Returns the totals of `MgrStatMonitor::update_logger`. The cost grows only with the pools and distinct PG states.
pub(crate) fn totals(digest: &PgMapDigest) -> PgMapTotals {
    let (sum, full) = (&digest.pg_sum.stats.sum, &digest.osd_sum.statfs);
    let number = |number: i64| u64::try_from(number).unwrap_or(0);
    let pgs_with = |bits: u64| {
        let states = digest.num_pg_by_state.iter().filter(|(state, _)| state & bits == bits);
        states.map(|(_, count)| number(i64::from(*count))).sum::<u64>()
    };
    PgMapTotals {
        bytes_total: full.total,
        bytes_used: full.used_raw(),
        bytes_available: full.available,
        pools: digest.pools.len() as u64,
        pgs: digest.num_pg_by_pool.iter().map(|(_, count)| number(*count)).fold(0, u64::saturating_add),
        pgs_active_clean: pgs_with(pg_state::ACTIVE | pg_state::CLEAN),
        pgs_active: pgs_with(pg_state::ACTIVE),
        pgs_peering: pgs_with(pg_state::PEERING),
        objects: number(sum.objects),
        objects_degraded: number(sum.degraded),
        objects_misplaced: number(sum.misplaced),
        objects_unfound: number(sum.unfound),
        bytes_data: number(sum.bytes),
    }
}

/// Returns the ratios of unknown and inactive PGs: JSON key, label, and the ratio as Ceph rounds it.
fn inactive_ratios(digest: &PgMapDigest) -> impl Iterator<Item = (&'static str, &'static str, f64)> {
    let all = digest.num_pg;
    let inactive = all - digest.num_pg_active - digest.num_pg_unknown;
    let parts = [
        ("unknown_pgs_ratio", "unknown", digest.num_pg_unknown),
        ("inactive_pgs_ratio", "not active", inactive),
    ];
    let there = parts.into_iter().filter(move |(_, _, count)| *count > 0 && all > 0);
    there.map(move |(key, words, count)| (key, words, f64::from(count as f32 / all as f32)))
}

/// A count of degraded, misplaced or unfound objects.
struct Misplaced {
    key: &'static str,
    objects: i64,
    /// The total that `objects` is a part of.
    of: i64,
}

fn misplaced(sum: &ObjectSum) -> impl Iterator<Item = Misplaced> {
    let all = [
        Misplaced { key: "degraded", objects: sum.degraded, of: sum.copies },
        Misplaced { key: "misplaced", objects: sum.misplaced, of: sum.copies },
        Misplaced { key: "unfound", objects: sum.unfound, of: sum.objects },
    ];
    all.into_iter().filter(|part| part.objects != 0 && part.of > 0)
}

#[cfg(test)]
mod tests {
    use mon_types::pgmap::{OsdStats, PoolStats, StoreStatfs};
    use mon_types::time::UTime;

    use super::*;

    /// A cluster state for which ceph-mon 20.2.4 printed the expected output.
    fn digest() -> PgMapDigest {
        let mut digest = PgMapDigest {
            num_pg: 47,
            num_pg_active: 28,
            num_pg_unknown: 7,
            pools: (1..=8).map(|id| (id, PoolStats::default())).collect(),
            num_pg_by_state: vec![
                (0, 7),
                (1 | 1 << 16, 2),
                (1 << 23 | 1 << 25, 9),
                (0b110, 27),
                (1 << 16, 1),
                (0b110 | 1 << 18, 1),
            ],
            stamp_delta: UTime { sec: 4, nsec: 3_000_000 },
            ..PgMapDigest::default()
        };
        (digest.pg_sum.stats.sum.objects, digest.pg_sum.stats.sum.bytes) = (30, 25_630_762);
        let statfs = StoreStatfs { total: 3_221_225_472, available: 3_165_009_260, ..StoreStatfs::default() };
        digest.osd_sum = OsdStats { statfs, ..OsdStats::default() };
        (digest.pg_sum_delta.stats.sum.rd, digest.pg_sum_delta.stats.sum.rd_kb) = (10, 5);
        // An OSD's counter decreased.
        digest.pg_sum_delta.stats.sum.wr = -3;
        digest
    }

    #[test]
    fn json_matches_ceph_mon() {
        let wanted = r#"{"pgs_by_state":[{"state_name":"active+clean","count":27},{"state_name":"undersized+peered","count":9},{"state_name":"unknown","count":7},{"state_name":"creating+incomplete","count":2},{"state_name":"active+clean+remapped","count":1},{"state_name":"incomplete","count":1}],"num_pgs":47,"num_pools":8,"num_objects":30,"data_bytes":25630762,"bytes_used":56216212,"bytes_avail":3165009260,"bytes_total":3221225472,"unknown_pgs_ratio":0.14893616735935211,"inactive_pgs_ratio":0.25531914830207825,"read_bytes_sec":1279,"read_op_per_sec":2,"write_op_per_sec":0}"#;
        // ceph-mon prints the same numbers with more digits.
        let wanted: Value = serde_json::from_str(wanted).unwrap();
        assert_eq!(json(&digest()).to_string(), wanted.to_string());
    }

    #[test]
    fn totals_count_every_pg_that_has_a_state() {
        let mut digest = digest();
        // active+degraded, clean+peered, peering, remapped+peering
        let more = [(0b10 | 1 << 10, 4), (0b100 | 1 << 25, 2), (1 << 12, 5), (1 << 12 | 1 << 18, 6)];
        digest.num_pg_by_state.extend(more);
        digest.num_pg_by_pool = vec![(1, 48), (2, 16)];
        let sum = &mut digest.pg_sum.stats.sum;
        (sum.degraded, sum.misplaced, sum.unfound) = (3, 2, 1);
        let wanted = PgMapTotals {
            bytes_total: 3_221_225_472,
            bytes_used: 56_216_212,
            bytes_available: 3_165_009_260,
            pools: 8,
            pgs: 64,
            pgs_active_clean: 28,
            pgs_active: 32,
            pgs_peering: 11,
            objects: 30,
            objects_degraded: 3,
            objects_misplaced: 2,
            objects_unfound: 1,
            bytes_data: 25_630_762,
        };
        assert_eq!(totals(&digest), wanted);
    }

    #[test]
    fn plain_output_has_data_and_io_lines() {
        let mut digest = digest();
        let sum = &mut digest.pg_sum.stats.sum;
        (sum.copies, sum.degraded, sum.unfound) = (57, 3, 1);
        let wanted = "    pools:   8 pools, 47 pgs\n    objects: 30 objects, 24 MiB\n    usage:   54 MiB used, 2.9 GiB / 3 GiB avail\n    \
                      pgs:     14.894% pgs unknown\n             25.532% pgs not active\n             \
                      3/57 objects degraded (5.263%)\n             1/30 objects unfound (3.333%)\n             \
                      27 active+clean\n             9  undersized+peered\n             7  unknown\n             \
                      2  creating+incomplete\n             1  active+clean+remapped\n             1  incomplete\n";
        assert_eq!(data(&digest), wanted);
        assert_eq!(io(&digest), "    client:   1.2 KiB/s rd, 2 op/s rd, 0 op/s wr\n");
        let recovered = &mut digest.pg_sum_delta.stats.sum;
        (recovered.rd, recovered.recovered) = (0, 1);
        assert_eq!(io(&digest), "    recovery: 0 B/s, 0 objects/s\n");
        assert_eq!(io(&PgMapDigest::default()), "");
    }
}

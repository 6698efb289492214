//! How full a change makes each OSD.

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::{OsdId, OsdMap};
use serde::Serialize;

use super::{Facts, OsdUsage};

/// The bytes that PGs add to each OSD or remove from it, and those that are copied or deleted.
#[derive(Default)]
pub(super) struct Traffic {
    pub(super) growth: BTreeMap<i32, f64>,
    /// The bytes that are copied to each OSD.
    pub(super) incoming: BTreeMap<i32, f64>,
    /// The OSDs that the change maps another PG to.
    pub(super) targets: BTreeSet<i32>,
    pub(super) moved: f64,
    pub(super) deleted: f64,
}

/// The used share of an OSD now, and when all PGs are clean after the change.
#[derive(Debug, Serialize)]
pub(crate) struct Fullness {
    pub(crate) id: i32,
    pub(crate) before: f64,
    pub(crate) after: f64,
    /// The worst threshold that it then exceeds, or already now if the change lowers that threshold.
    pub(crate) state: Option<&'static str>,
    /// Whether the change causes that state, or maps more PGs to the OSD.
    #[serde(skip)]
    pub(super) is_affected: bool,
    /// The used share if all new PGs arrive before an old one is deleted. It is set if that fills the OSD, or if the OSD
    /// rejects backfills already. The recovery from a PG's log ignores `backfillfull_ratio`.
    #[serde(skip)]
    pub(super) risky_peak: Option<f64>,
}

/// The states of an OSD, by the number of ratios that it has reached.
const STATES: [&str; 3] = ["nearfull", "backfillfull", "full"];

/// Returns the OSDs that are up and have a known size, the fullest afterwards first.
pub(super) fn fullness(before: &OsdMap, after: &OsdMap, facts: &Facts, traffic: &Traffic) -> Vec<Fullness> {
    let of_osd = |(id, usage): (&i32, &OsdUsage)| {
        let with = |bytes: &BTreeMap<i32, f64>| {
            (usage.used + bytes.get(id).copied().unwrap_or_default()).max(0.0) / usage.total
        };
        let (now, share, peak) = (usage.used / usage.total, with(&traffic.growth), with(&traffic.incoming));
        let (higher, is_target) = (share.max(now), traffic.targets.contains(id));
        let is_limit_lowered = full_level(after, higher) > full_level(before, higher);
        let level = full_level(after, if is_limit_lowered { higher } else { share });
        let is_risky = full_level(after, peak) == STATES.len() || full_level(after, now) >= STATES.len() - 1;
        Fullness {
            id: *id,
            before: now,
            after: share,
            state: STATES.into_iter().take(level).next_back(),
            is_affected: is_target || is_limit_lowered,
            risky_peak: (is_target && is_risky).then_some(peak),
        }
    };
    let mut osds: Vec<_> = facts.osds.iter().filter(|(id, _)| after.is_up(OsdId(**id))).map(of_osd).collect();
    osds.sort_by(|a, b| b.after.total_cmp(&a.after));
    osds
}

/// Returns how many of the ratios nearfull, backfillfull and full a used share reaches. As in an OSD, each counts only
/// above the one before (`OSDService::recalc_full_state`).
fn full_level(map: &OsdMap, share: f64) -> usize {
    [map.nearfull_ratio, map.backfillfull_ratio, map.full_ratio]
        .into_iter()
        .take_while(|ratio| share >= f64::from(*ratio))
        .count()
}

//! The read balance score of a pool: `OSDMap::calc_read_balance_score`.
//!
//! Primaries serve reads. A score of 1 means that all OSDs are primary for equally many PGs, and 2 that one OSD is
//! primary for twice its share.

use std::collections::BTreeMap;

use mon_types::osd::{OsdId, PoolId};
use mon_types::release::Release;

use crate::crush::NONE;
use crate::map::OsdMap;
use crate::placement::Placement;
use crate::pool::{Pool, PoolType};

/// The scores of a replicated pool, with their inputs. All are rounded to hundredths, except where Ceph does not
/// round.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ReadBalance {
    /// The score of the acting primaries.
    pub score_acting: f32,
    /// The score of the up primaries, which applies once no PG is remapped.
    pub score_stable: f32,
    /// The best possible score, given that not every OSD may be primary.
    pub optimal_score: f32,
    /// `score_acting` before division by `optimal_score`.
    pub raw_score_acting: f32,
    /// `score_stable` before division by `optimal_score`.
    pub raw_score_stable: f32,
    /// The primary affinity averaged by CRUSH weight, not rounded.
    pub primary_affinity_weighted: f32,
    /// The average primary affinity.
    pub average_primary_affinity: f32,
    /// The primary affinity averaged by CRUSH weight, rounded.
    pub average_primary_affinity_weighted: f32,
}

/// The number of a pool's PGs for which an OSD is in the up set, the up primary and the acting primary.
#[derive(Default)]
struct Load {
    up_pgs: u32,
    up_primaries: u32,
    acting_primaries: u32,
}

impl OsdMap {
    /// Returns the scores of all pools that have one, as ceph-mon of `release` reports them, from Reef (18) on.
    /// This maps every PG, and there are no scores beyond four million PGs.
    #[must_use]
    pub fn read_balances(&self, release: Release) -> BTreeMap<PoolId, ReadBalance> {
        if release < Release::Reef {
            return BTreeMap::new();
        }
        let replicated = self.pools.iter().filter(|(_, pool)| pool.kind == PoolType::Replicated);
        let placement = self.placement();
        let mut all: BTreeMap<_, _> = replicated
            .filter_map(|(id, pool)| Some((*id, self.read_balance(&placement, *id, pool)?)))
            .collect();
        if release == Release::Reef {
            // Reef sums over a rule's `take` steps, whereas Tentacle (20) averages.
            for (id, balance) in &mut all {
                let rule = self.pool(*id).and_then(|pool| self.crush.rule(pool.crush_rule.into()));
                balance.primary_affinity_weighted *= rule.map_or(1, |rule| rule.take_roots().count()) as f32;
            }
        }
        all
    }

    fn read_balance(&self, placement: &Placement<'_>, id: PoolId, pool: &Pool) -> Option<ReadBalance> {
        let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
        for placed in placement.map_pgs(id, pool.pg_num, |mapper, seed| mapper.place(seed)) {
            for osd in placed.up.iter().filter(|osd| **osd != NONE) {
                loads.entry(*osd).or_default().up_pgs += 1;
            }
            if let Some(osd) = placed.up_primary {
                loads.entry(osd).or_default().up_primaries += 1;
            }
            if let Some(osd) = placed.acting_primary {
                loads.entry(osd).or_default().acting_primaries += 1;
            }
        }
        // An OSD that is only a temporary replacement does not count.
        loads.retain(|_, load| load.up_pgs > 0);
        let (count, affinities) = (loads.len() as f32, self.affinities(pool)?);
        if affinities.weighted < 1.0 / f32::from(pool.size.max(1)) {
            // Too few OSDs may be primary for a meaningful score.
            return None;
        }
        let average = pool.pg_num as f32 / count;
        let raw_score_stable = rounded(loads.values().map(|load| load.up_primaries).max()? as f32 / average);
        let raw_score_acting =
            rounded(loads.values().map(|load| load.acting_primaries).max()? as f32 / average);
        let optimal_score = rounded(count / affinities.eligible_primaries as f32);
        Some(ReadBalance {
            score_acting: rounded(raw_score_acting / optimal_score),
            score_stable: rounded(raw_score_stable / optimal_score),
            optimal_score,
            raw_score_acting,
            raw_score_stable,
            primary_affinity_weighted: affinities.weighted,
            average_primary_affinity: rounded(affinities.average),
            average_primary_affinity_weighted: rounded(affinities.weighted),
        })
    }

    /// Returns the primary affinities of the OSDs under a pool's rule, or `None` if none of them may be primary.
    fn affinities(&self, pool: &Pool) -> Option<Affinities> {
        // Ceph computes in single precision, which is visible in the result.
        let (mut by_osd, mut weighted, mut takes) = (BTreeMap::new(), 0.0_f32, 0_u8);
        for root in self.crush.rule(pool.crush_rule.into())?.take_roots() {
            let weights = self.crush.device_weights(root);
            let total: f64 = weights.values().sum();
            if total <= 0.0 {
                continue;
            }
            takes += 1;
            for (id, weight) in weights {
                let affinity = self.osd(OsdId(id)).map_or(1.0, |osd| osd.primary_affinity.0 as f32 / 65536.0);
                weighted += (weight / total) as f32 * affinity;
                by_osd.insert(id, affinity);
            }
        }
        let leaders = by_osd.values().filter(|affinity| **affinity > 0.0).count();
        (leaders > 0).then(|| Affinities {
            eligible_primaries: leaders,
            average: by_osd.values().sum::<f32>() / by_osd.len() as f32,
            weighted: weighted / f32::from(takes),
        })
    }
}

struct Affinities {
    /// The number of OSDs that may be primary.
    eligible_primaries: usize,
    average: f32,
    weighted: f32,
}

fn rounded(score: f32) -> f32 {
    (score * 100.0 + 0.5).floor() / 100.0
}

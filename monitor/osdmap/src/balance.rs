//! How evenly the reads of a pool are spread over its OSDs: `OSDMap::calc_read_balance_score`.
//!
//! Primaries serve reads. 1 means that each OSD leads as many groups as the others, 2 that one leads twice as many as it
//! should.

use std::collections::BTreeMap;

use mon_types::osd::{OsdId, PoolId};
use mon_types::release::Release;

use crate::crush::NONE;
use crate::map::OsdMap;
use crate::placement::Placement;
use crate::pool::{Pool, PoolType};

/// The score of a replicated pool, with what it comes from. All are rounded to hundredths but where stock does not.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ReadBalance {
    /// How uneven it is now.
    pub score_acting: f32,
    /// How uneven it is once all groups are where they belong.
    pub score_stable: f32,
    /// The best that there can be, as not every OSD may lead.
    pub optimal_score: f32,
    /// The first score before it is compared with the best.
    pub raw_score_acting: f32,
    /// The second.
    pub raw_score_stable: f32,
    /// How readily OSDs lead, by their weight; not rounded.
    pub primary_affinity_weighted: f32,
    /// How readily OSDs lead.
    pub average_primary_affinity: f32,
    /// The same by their weight, rounded.
    pub average_primary_affinity_weighted: f32,
}

/// What an OSD has to do with a pool's groups.
#[derive(Default)]
struct Load {
    members: u32,
    leads: u32,
    leads_now: u32,
}

impl OsdMap {
    /// The scores of all pools that have one, as monitors of a release tell them: from 18 on. This places
    /// every group, and there are none beyond four million groups.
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
            // It adds up what a rule takes one after the other, and 20 takes the mean.
            for (id, balance) in &mut all {
                let rule = self.pool(*id).and_then(|pool| self.crush.rule(pool.crush_rule.into()));
                balance.primary_affinity_weighted *= rule.map_or(1, |rule| rule.taken().count()) as f32;
            }
        }
        all
    }

    fn read_balance(&self, placement: &Placement<'_>, id: PoolId, pool: &Pool) -> Option<ReadBalance> {
        let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
        for placed in placement.each(id, pool.pg_num, |groups, seed| groups.place(seed)) {
            for osd in placed.up.iter().filter(|osd| **osd != NONE) {
                loads.entry(*osd).or_default().members += 1;
            }
            if let Some(osd) = placed.up_primary {
                loads.entry(osd).or_default().leads += 1;
            }
            if let Some(osd) = placed.acting_primary {
                loads.entry(osd).or_default().leads_now += 1;
            }
        }
        // An OSD that stands in for others does not count.
        loads.retain(|_, load| load.members > 0);
        let (count, affinities) = (loads.len() as f32, self.affinities(pool)?);
        if affinities.weighted < 1.0 / f32::from(pool.size.max(1)) {
            // Too few OSDs may lead to say anything.
            return None;
        }
        let average = pool.pg_num as f32 / count;
        let raw_score_stable = rounded(loads.values().map(|load| load.leads).max()? as f32 / average);
        let raw_score_acting = rounded(loads.values().map(|load| load.leads_now).max()? as f32 / average);
        let optimal_score = rounded(count / affinities.leaders as f32);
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

    /// How readily the OSDs under a pool's rule lead. None where there are none that do.
    fn affinities(&self, pool: &Pool) -> Option<Affinities> {
        // Stock works with fewer digits, which shows.
        let (mut by_osd, mut weighted, mut takes) = (BTreeMap::new(), 0.0_f32, 0_u8);
        for root in self.crush.rule(pool.crush_rule.into())?.taken() {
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
            leaders,
            average: by_osd.values().sum::<f32>() / by_osd.len() as f32,
            weighted: weighted / f32::from(takes),
        })
    }
}

struct Affinities {
    /// How many OSDs lead at all.
    leaders: usize,
    average: f32,
    weighted: f32,
}

fn rounded(score: f32) -> f32 {
    (score * 100.0 + 0.5).floor() / 100.0
}

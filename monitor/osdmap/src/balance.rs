//! The read balance score of a pool: `OSDMap::calc_read_balance_score`.
//!
//! Primaries serve reads. A score of 1 means that all OSDs have the same load, and 2 that one OSD has twice its share.
//! Ceph computes in single precision, which is visible in the results.

use std::collections::BTreeMap;

use mon_types::osd::{OsdId, PoolId};
use mon_types::release::Release;

use crate::crush::NONE;
use crate::map::OsdMap;
use crate::placement::PgMapping;
use crate::pool::{OptionValue, Pool, PoolOption, PoolType};

/// The scores of a replicated pool, rounded to hundredths.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ReadBalance {
    /// The score of the acting primaries.
    pub(crate) score_acting: f32,
    /// The score of the up primaries, which applies once no PG is remapped.
    pub(crate) score_stable: f32,
    /// The inputs of the scores, or `None` if the pool cannot be scored.
    pub(crate) basis: Option<Basis>,
    /// The reason why the scores are missing or unreliable.
    pub(crate) problem: Option<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Basis {
    /// The load of an OSD is its number of primaries. The figures have their names in the dump.
    Primaries([(&'static str, f32); 6]),
    /// The pool has a `read_ratio`, so the writes to replicas count too.
    Operations { average: i64, busiest: OsdLoad, busiest_acting: OsdLoad },
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct OsdLoad {
    pub(crate) osd: i32,
    pub(crate) pgs: i64,
    pub(crate) primaries: i64,
    /// The operations that the OSD serves if each PG gets 100.
    pub(crate) load: i64,
}

/// The number of a pool's PGs for which an OSD is in the up set, the up primary and the acting primary.
#[derive(Default, Clone, Copy)]
struct Roles {
    up_pgs: i64,
    up_primaries: i64,
    acting_primaries: i64,
}

impl OsdMap {
    /// Returns the scores of all pools that have one, as ceph-mon of `release` reports them, from Reef (18) on.
    /// This maps every PG, and there are no scores beyond four million PGs.
    pub(crate) fn read_balances(&self, release: Release) -> BTreeMap<PoolId, ReadBalance> {
        if release < Release::Reef {
            return BTreeMap::new();
        }
        let placement = self.placement();
        let score = |id: PoolId, pool: &Pool| {
            let pgs = placement.map_pgs(id, pool.pg_num, |mapper, seed| mapper.place(seed));
            let scorer = Scorer { map: self, id, pool, roles: count_roles(&pgs), pgs };
            let scored = match PoolOption::from_name("read_ratio").and_then(|key| pool.options.0.get(&key)) {
                Some(OptionValue::Int(ratio)) if !scorer.pgs.is_empty() => scorer.by_operations(*ratio),
                _ if scorer.roles.is_empty() => return None,
                _ => scorer.by_primaries(release),
            };
            Some(scored.unwrap_or_else(|why| ReadBalance { problem: Some(why), ..ReadBalance::default() }))
        };
        let replicated = self.pools.iter().filter(|(_, pool)| pool.kind == PoolType::Replicated);
        replicated.filter_map(|(id, pool)| Some((*id, score(*id, pool)?))).collect()
    }
}

fn count_roles(pgs: &[PgMapping]) -> BTreeMap<i32, Roles> {
    let mut roles: BTreeMap<i32, Roles> = BTreeMap::new();
    for placed in pgs.iter().filter(|placed| !placed.up.is_empty()) {
        for osd in placed.up.iter().filter(|osd| **osd != NONE) {
            roles.entry(*osd).or_default().up_pgs += 1;
        }
        if let Some(osd) = placed.up_primary {
            roles.entry(osd).or_default().up_primaries += 1;
        }
        if let Some(osd) = placed.acting_primary {
            roles.entry(osd).or_default().acting_primaries += 1;
        }
    }
    roles
}

struct Scorer<'a> {
    map: &'a OsdMap,
    id: PoolId,
    pool: &'a Pool,
    pgs: Vec<PgMapping>,
    roles: BTreeMap<i32, Roles>,
}

impl Scorer<'_> {
    /// Returns the OSDs in up sets. One that is only a temporary replacement is not among them.
    fn members(&self) -> impl DoubleEndedIterator<Item = (i32, Roles)> {
        self.roles.iter().filter(|(_, roles)| roles.up_pgs > 0).map(|(osd, roles)| (*osd, *roles))
    }

    fn affinity(&self, osd: i32) -> f32 {
        self.map.osd(OsdId(osd)).map_or(1.0, |osd| osd.primary_affinity.0 as f32 / 65536.0)
    }

    fn by_primaries(&self, release: Release) -> Result<ReadBalance, String> {
        let (id, shares) = (self.id, self.map.crush.rule_shares(self.pool.crush_rule.into(), release));
        let osds = || {
            shares.keys().map(|osd| (self.affinity(*osd), self.roles.get(osd).copied().unwrap_or_default()))
        };
        let eligible = || osds().filter(|(affinity, _)| *affinity > 0.0);
        let affinities: f32 = osds().map(|(affinity, _)| affinity).sum();
        let weighted: f32 = shares.iter().map(|(osd, share)| share * self.affinity(*osd)).sum();
        let weighted_average = weighted / shares.values().sum::<f32>();
        self.check_affinities(affinities, weighted_average)?;

        let count = self.members().count() as f32;
        let raw = |most: Option<i64>| most.unwrap_or_default() as f32 / (self.pool.pg_num as f32 / count);
        let is_distorted = osds().any(|(affinity, roles)| affinity == 0.0 && roles.acting_primaries > 0);
        let raw_stable = rounded(raw(osds().map(|(_, roles)| roles.up_primaries).max()));
        let raw_acting = rounded(if is_distorted {
            let scaled = eligible().map(|(affinity, roles)| roles.acting_primaries as f32 / affinity);
            scaled.fold(0.0, f32::max) * (affinities / count)
        } else {
            raw(osds().map(|(_, roles)| roles.acting_primaries).max())
        });
        let optimal = rounded(count / eligible().count() as f32);
        Ok(ReadBalance {
            score_acting: rounded(raw_acting / optimal),
            score_stable: rounded(raw_stable / optimal),
            basis: Some(Basis::Primaries([
                ("optimal_score", optimal),
                ("raw_score_acting", raw_acting),
                ("raw_score_stable", raw_stable),
                ("primary_affinity_weighted", weighted),
                ("average_primary_affinity", rounded(affinities / eligible().count() as f32)),
                ("average_primary_affinity_weighted", rounded(weighted_average)),
            ])),
            problem: is_distorted
                .then(|| format!("pool {id} has an acting primary whose primary affinity is 0")),
        })
    }

    /// Checks that enough OSDs may be primary for a meaningful score.
    fn check_affinities(&self, sum: f32, average: f32) -> Result<(), String> {
        let (id, least) = (self.id, 1.0 / f64::from(self.pool.size));
        if sum == 0.0 || f64::from(average) < least {
            return Err(format!("pool {id} has no score: its average primary affinity is below {least:.2}"));
        }
        match self.pgs.iter().position(|pg| pg.acting.iter().all(|osd| self.affinity(*osd) == 0.0)) {
            Some(seed) => Err(format!("pool {id} has no score: no OSD of PG {id}.{seed:x} may be primary")),
            None => Ok(()),
        }
    }

    fn by_operations(&self, read_percent: i64) -> Result<ReadBalance, String> {
        let (id, writes) = (self.id, 100 - read_percent.clamp(0, 100));
        let (pgs, size) = (i64::from(self.pool.pg_num), i64::from(self.pool.size));
        let load = |pgs: i64, primaries: i64| primaries * 100 + (pgs - primaries) * writes;
        let find_busiest = |primaries: fn(Roles) -> i64| {
            let loads = self.members().map(|(osd, roles)| {
                let (pgs, primaries) = (roles.up_pgs, primaries(roles));
                OsdLoad { osd, pgs, primaries, load: load(pgs, primaries) }
            });
            // The lowest ID among equals.
            loads.rev().max_by_key(|osd| osd.load)
        };
        let is_complete = self.members().map(|(_, roles)| roles.up_pgs).sum::<i64>() == pgs * size;
        let both = find_busiest(|roles| roles.up_primaries).zip(find_busiest(|roles| roles.acting_primaries));
        let Some((busiest, busiest_acting)) = both.filter(|_| is_complete) else {
            return Err(format!("pool {id} has no score: some of its PGs are undersized"));
        };
        let average = load(pgs * size, pgs) / self.members().count() as i64;
        let has_affinities = self.members().any(|(osd, _)| self.affinity(osd) < 1.0);
        Ok(ReadBalance {
            score_acting: rounded(busiest_acting.load as f32 / average as f32),
            score_stable: rounded(busiest.load as f32 / average as f32),
            basis: Some(Basis::Operations { average, busiest, busiest_acting }),
            problem: has_affinities
                .then(|| format!("pool {id} has a read_ratio, so its score ignores primary affinity")),
        })
    }
}

fn rounded(score: f32) -> f32 {
    (score * 100.0 + 0.5).floor() / 100.0
}

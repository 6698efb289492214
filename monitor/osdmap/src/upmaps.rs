//! Groups placed by hand, and by the balancer: where that makes no sense any more, it is taken back.
//!
//! A change of the CRUSH map, of a pool or of an OSD may leave such a group with two copies on one host, or on an OSD that is
//! out. Daemons would obey, so monitors clean up with the change itself, as `OSDMap::clean_pg_upmaps` does.

use std::collections::BTreeMap;

use mon_types::osd::{OsdId, PgId, PoolId};

use crate::crush::Spread;
use crate::incremental::Incremental;
use crate::map::OsdMap;
use crate::osd::{OsdState, Share};
use crate::placement::{Placement, PoolShape};
use crate::pool::Pool;

/// What is to become of a group's exceptions.
#[derive(Default)]
struct Verdict {
    /// Neither list holds.
    is_over: bool,
    /// What is left of the pairs, if some are over.
    items: Option<Vec<(OsdId, OsdId)>>,
}

impl OsdMap {
    /// Takes back, in the incremental that leads from `before` to this map, what it makes pointless or wrong.
    pub fn clean_upmaps(&self, before: &Self, inc: &mut Incremental) {
        if self.pg_upmap.is_empty() && self.pg_upmap_items.is_empty() && self.pg_upmap_primaries.is_empty() {
            return;
        }
        let touched = Touched::by(inc);
        let groups = self.pg_upmap.keys().chain(self.pg_upmap_items.keys());
        let mut groups: Vec<PgId> = groups.filter(|pg| touched.is(**pg, inc)).copied().collect();
        groups.sort_unstable();
        groups.dedup();
        let primaries: Vec<PgId> =
            self.pg_upmap_primaries.keys().filter(|pg| touched.is(**pg, inc)).copied().collect();
        if groups.is_empty() && primaries.is_empty() {
            return;
        }
        let (placement, mut spreads) = (self.placement(), BTreeMap::new());
        for pg in groups {
            let verdict = self.judge(&placement, &mut spreads, before, pg);
            if verdict.is_over {
                if self.pg_upmap.get(&pg).is_some() {
                    inc.new_pg_upmap.remove(&pg);
                    inc.old_pg_upmap.insert(pg);
                }
                if self.pg_upmap_items.get(&pg).is_some() {
                    inc.new_pg_upmap_items.remove(&pg);
                    inc.old_pg_upmap_items.insert(pg);
                }
            } else if let Some(items) = verdict.items {
                inc.new_pg_upmap_items.insert(pg, items);
            }
        }
        for pg in primaries {
            if !self.is_led_by_choice(&placement, before, pg) {
                inc.new_pg_upmap_primary.remove(&pg);
                inc.old_pg_upmap_primary.insert(pg);
            }
        }
    }

    fn judge(
        &self,
        placement: &Placement<'_>,
        spreads: &mut BTreeMap<PoolId, Option<Spread>>,
        before: &Self,
        pg: PgId,
    ) -> Verdict {
        let over = Verdict { is_over: true, items: None };
        let (Some(pool), Some(mut groups)) = (self.pool(pg.pool), placement.pool(pg.pool)) else {
            return over;
        };
        if !self.has_pg(pg) || merges(pool, pg.seed) {
            return over;
        }
        let (by_rule, by_hand) = groups.by_rule_and_hand(pg.seed);
        let spread = spreads
            .entry(pg.pool)
            .or_insert_with(|| self.crush.spread(pool.crush_rule.into(), pool.size.into()));
        let is_out = |osd: i32| self.weight(OsdId(osd)) == Share::NONE;
        let there = by_hand.iter().filter(|osd| **osd != OsdId::NONE.0);
        if !spread.as_ref().is_some_and(|spread| spread.allows(&by_hand))
            || there.into_iter().any(|osd| is_out(*osd))
        {
            return over;
        }
        if let Some(osds) = self.pg_upmap.get(&pg) {
            let had_other_size = before.pool(pg.pool).is_some_and(|before| before.size != pool.size);
            let is_short = osds.len() < pool.size.into();
            let says_nothing = osds.iter().map(|osd| osd.0).eq(by_rule.iter().copied());
            if says_nothing || osds.len() > pool.size.into() || is_short || had_other_size {
                return over;
            }
        }
        let Some(items) = self.pg_upmap_items.get(&pg) else { return Verdict::default() };
        let holds = |(from, to): &&(OsdId, OsdId)| by_rule.contains(&from.0) && !is_out(to.0);
        let left: Vec<_> = items.iter().filter(holds).copied().collect();
        match left.len() {
            0 => over,
            count if count == items.len() => Verdict::default(),
            _ => Verdict { is_over: false, items: Some(left) },
        }
    }

    /// Whether it makes a difference who was chosen to lead a group.
    fn is_led_by_choice(&self, placement: &Placement<'_>, before: &Self, pg: PgId) -> bool {
        let (Some(pool), Some(mut groups)) = (self.pool(pg.pool), placement.pool(pg.pool)) else {
            return false;
        };
        let is_as_before = |before: &Pool| before.size == pool.size && before.pg_num == pool.pg_num;
        let has_changed = before.pool(pg.pool).is_some_and(|before| !is_as_before(before));
        let chosen = self.pg_upmap_primaries.get(&pg).map(|osd| osd.0);
        let (_, members) = groups.by_rule_and_hand(pg.seed);
        let place = members.iter().position(|osd| Some(*osd) == chosen);
        self.has_pg(pg) && !merges(pool, pg.seed) && !has_changed && place.is_some_and(|place| place > 0)
    }
}

/// Whether a group is about to become part of another, or another part of it.
fn merges(pool: &Pool, seed: u32) -> bool {
    (pool.pg_num_pending..pool.pg_num)
        .any(|source| source == seed || PoolShape::fold(source, pool.pg_num_pending) == seed)
}

/// Groups whose placement a change may alter. To look at each group costs microseconds, and there may be a great many.
struct Touched {
    all: bool,
}

impl Touched {
    fn by(inc: &Incremental) -> Self {
        let is_other = |state: &OsdState| state.contains(OsdState::EXISTS);
        Self {
            all: !inc.crush.is_empty()
                || !inc.new_weight.is_empty()
                || inc.new_max_osd.is_some()
                || inc.new_state.values().any(is_other),
        }
    }

    fn is(&self, pg: PgId, inc: &Incremental) -> bool {
        self.all
            || inc.new_pools.contains_key(&pg.pool)
            || inc.old_pools.contains(&pg.pool)
            || inc.new_pg_upmap.contains_key(&pg)
            || inc.new_pg_upmap_items.contains_key(&pg)
            || inc.new_pg_upmap_primary.contains_key(&pg)
    }
}

//! Reverts the placement changes of one epoch in a later map, or all since an epoch.
//!
//! These are the CRUSH map, the OSDs' override weights and primary affinities, the pools' placement settings, and the
//! upmaps, including those that the monitor dropped. Each is restored only if it still has the value that the epoch
//! gave it. Dropped upmaps also replace those that the balancer has set since.

use std::collections::BTreeSet;
use std::sync::Arc;

use mon_types::osd::{OsdId, PgId, PoolId};

use crate::crush::CrushMap;
use crate::incremental::Incremental;
use crate::map::OsdMap;
use crate::osd::OsdState;
use crate::pool::{Pool, PoolFlags};
use crate::shared::SharedMap;

/// The changes that revert an epoch.
#[derive(Debug)]
pub struct Undo {
    /// All changes but that of the CRUSH map, whose encoding depends on the quorum.
    pub inc: Incremental,
    /// The CRUSH map to restore.
    pub crush: Option<CrushMap>,
}

/// Why an epoch cannot be reverted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UndoError {
    /// The epoch changed nothing that is reverted.
    #[error("it changed no CRUSH map, weight, upmap or placement setting of a pool")]
    NoPlacementChange,
    /// The epoch, or a later one, did something that cannot be reverted.
    #[error("{0}")]
    Irreversible(String),
    /// The named setting has changed again.
    #[error("{0} has changed again since")]
    Conflict(String),
}

/// The maps before and after the epoch, and the current one.
struct Maps<'a> {
    before: &'a OsdMap,
    after: &'a OsdMap,
    now: &'a OsdMap,
    /// Whether the epoch changed any setting that was compared so far.
    has_change: bool,
    /// Whether its changes to upmaps follow from another change.
    has_dropped_upmaps: bool,
}

impl OsdMap {
    /// Returns the changes to this map that revert the step from `before` to `after`, or `None` if it is reverted
    /// already.
    ///
    /// # Errors
    /// If that is impossible, or would overwrite a later change.
    pub fn undo(&self, before: &Self, after: &Self) -> Result<Option<Undo>, UndoError> {
        let mut maps = Maps { before, after, now: self, has_change: false, has_dropped_upmaps: false };
        maps.check_reversible()?;
        if let Some(id) =
            before.crush.changed_devices(&after.crush).into_iter().find(|id| !self.has_same_osd(before, *id))
        {
            return irreversible(format!("osd.{id} has been removed or replaced since"));
        }
        let undo = maps.revert(&BTreeSet::new())?;
        if maps.has_change { Ok(undo) } else { Err(UndoError::NoPlacementChange) }
    }

    /// Returns the changes that bring back the placement of an earlier map, and the differences that stay.
    ///
    /// # Errors
    /// If that is impossible.
    pub fn undo_to(&self, earlier: &Self) -> Result<(Option<Undo>, Vec<String>), UndoError> {
        if earlier.stretch != self.stretch {
            return irreversible("the state of stretch mode has changed since");
        }
        // What stays is made to look as if it had been so all along.
        let (mut before, mut stays) = (earlier.clone(), Vec::new());
        let mut kept = earlier.crush.changed_devices(&self.crush);
        kept.retain(|id| !self.has_same_osd(earlier, *id) || earlier.crush.parent(*id).is_none());
        kept.extend((0..earlier.max_osd().max(self.max_osd())).filter(|id| !self.has_same_osd(earlier, *id)));
        stays.extend(kept.iter().map(|id| format!("osd.{id} was added, removed or replaced")));
        for (id, osd) in self.existing() {
            if let Some(old) = id.index().and_then(|index| before.osds.get_mut(index))
                && old.weight != osd.weight
                && old.state.with(osd.state).contains(OsdState::AUTOOUT)
            {
                old.weight = osd.weight;
                stays.push(format!("osd.{id} has failed or returned"));
            }
        }
        for (id, old) in earlier.pools.iter() {
            let name = earlier.pool_name_or_empty(*id);
            match self.pool(*id) {
                None => stays.push(format!("pool '{name}' was deleted")),
                Some(now) if (old.pg_num, old.pg_num_pending) != (now.pg_num, now.pg_num_pending) => {
                    let Pool { crush_rule, size, min_size, flags, peering_crush, .. } = **old;
                    before.pools.insert(
                        *id,
                        Arc::new(Pool {
                            crush_rule,
                            size,
                            min_size,
                            flags,
                            peering_crush,
                            ..Pool::clone(now)
                        }),
                    );
                    stays.push(format!("PGs of pool '{name}' have split or merged"));
                }
                Some(_) => {}
            }
        }
        for (_, pool) in self.pools.iter().filter(|(id, _)| earlier.pool(**id).is_none()) {
            let rule = i32::from(pool.crush_rule);
            let name =
                self.crush.rule_names.get(&rule).filter(|name| before.crush.rule_named(name).is_none());
            if name.is_some() && before.crush.rule(rule).is_none() {
                Arc::make_mut(&mut before.crush).restore_rule(&self.crush, rule);
            }
        }
        let mut maps =
            Maps { before: &before, after: self, now: self, has_change: false, has_dropped_upmaps: false };
        Ok((maps.revert(&kept)?, stays))
    }

    /// Returns whether an ID belongs to the same OSD in both maps, or to none.
    fn has_same_osd(&self, other: &Self, id: i32) -> bool {
        let uuid = |map: &Self| map.osd(OsdId(id)).filter(|osd| osd.exists()).map(|osd| osd.fsid);
        uuid(self) == uuid(other)
    }
}

fn irreversible<T>(why: impl Into<String>) -> Result<T, UndoError> {
    Err(UndoError::Irreversible(why.into()))
}

impl Maps<'_> {
    /// Reverts all but the changes to the OSDs in `kept`.
    fn revert(&mut self, kept: &BTreeSet<i32>) -> Result<Option<Undo>, UndoError> {
        let Self { before, after, now, .. } = *self;
        let mut inc = Incremental::after(now);
        self.has_change = before.crush != after.crush;
        let crush = now.crush.reverted(&before.crush, &after.crush, kept).map_err(UndoError::Conflict)?;
        for (id, _) in after.existing().filter(|(id, _)| !kept.contains(&id.0)) {
            self.revert_osd(id, &mut inc)?;
        }
        for id in after.pools.keys() {
            self.revert_pool(*id, &mut inc)?;
        }
        for (id, pool) in now.pools.iter() {
            // A pool gets back the rule that it had, or a new pool keeps its own.
            let (rule, source) = match inc.new_pools.get(id).filter(|it| it.crush_rule != pool.crush_rule) {
                Some(restored) => (i32::from(restored.crush_rule), before),
                None if before.pool(*id).is_none() => (i32::from(pool.crush_rule), now),
                None => continue,
            };
            if crush.rule(rule).is_some() && !crush.has_same_rule(&source.crush, rule) {
                return irreversible(format!(
                    "pool '{}' would get another CRUSH rule with the ID {rule}",
                    now.pool_name_or_empty(*id)
                ));
            }
        }
        self.has_dropped_upmaps = self.has_change;
        for pg in before.changed_upmaps(after).into_iter().filter(|pg| now.has_pg(*pg) && before.has_pg(*pg))
        {
            self.revert_upmaps(pg, &mut inc)?;
        }
        let is_same = |osd: &OsdId| now.has_same_osd(before, osd.0);
        inc.new_pg_upmap.retain(|_, osds| osds.iter().all(is_same));
        inc.new_pg_upmap_items.retain(|_, pairs| pairs.iter().all(|(_, to)| is_same(to)));
        inc.new_pg_upmap_primary.retain(|_, osd| is_same(osd));
        let crush = Some(crush).filter(|crush| *crush != *now.crush);
        Ok((crush.is_some() || inc != Incremental::after(now)).then_some(Undo { inc, crush }))
    }

    fn check_reversible(&self) -> Result<(), UndoError> {
        let Self { before, after, .. } = *self;
        if let Some(id) = before.pools.keys().find(|id| after.pool(**id).is_none()) {
            return irreversible(format!(
                "it deleted pool '{}' with its data",
                before.pool_name_or_empty(*id)
            ));
        }
        if let Some(id) = after.pools.keys().find(|id| before.pool(**id).is_none()) {
            let name = after.pool_name_or_empty(*id);
            return irreversible(format!("it created pool '{name}', which only `ceph osd pool rm` deletes"));
        }
        let ids = (0..before.max_osd().max(after.max_osd())).map(OsdId);
        if let Some(id) = ids.into_iter().find(|id| before.exists(*id) != after.exists(*id)) {
            return irreversible(format!(
                "it {} osd.{id}",
                if after.exists(id) { "created" } else { "removed" }
            ));
        }
        if before.stretch != after.stretch || after.stretch != self.now.stretch {
            return irreversible("the state of stretch mode has changed in or after it");
        }
        Ok(())
    }

    /// Returns the value that a setting must get back, if the epoch changed it and it is not restored yet.
    fn restored<T: PartialEq>(
        &mut self,
        name: impl FnOnce() -> String,
        get: impl Fn(&OsdMap) -> T,
    ) -> Result<Option<T>, UndoError> {
        let [before, after, now] = [self.before, self.after, self.now].map(get);
        self.has_change |= before != after;
        match (before == after || now == before, now == after) {
            (true, _) => Ok(None),
            (false, true) => Ok(Some(before)),
            (false, false) => Err(UndoError::Conflict(name())),
        }
    }

    fn revert_osd(&mut self, id: OsdId, inc: &mut Incremental) -> Result<(), UndoError> {
        // With the UUID, so that another OSD with the same ID does not get these values.
        let osd = |map: &OsdMap| map.osd(id).filter(|osd| osd.exists()).cloned();
        let weight = |map: &OsdMap| osd(map).map(|osd| (osd.fsid, osd.weight));
        if let Some(Some((_, weight))) = self.restored(|| format!("the weight of osd.{id}"), weight)? {
            inc.new_weight.insert(id, weight);
            // `osd in` returns to this weight.
            if let Some((before, mut now)) = osd(self.before).zip(osd(self.now)) {
                now.xinfo.old_weight = before.xinfo.old_weight;
                inc.new_xinfo.insert(id, now.xinfo);
            }
        }
        let affinity = |map: &OsdMap| osd(map).map(|osd| (osd.fsid, osd.primary_affinity));
        if let Some(Some((_, value))) =
            self.restored(|| format!("the primary affinity of osd.{id}"), affinity)?
        {
            inc.new_primary_affinity.insert(id, value);
        }
        Ok(())
    }

    fn revert_pool(&mut self, id: PoolId, inc: &mut Incremental) -> Result<(), UndoError> {
        let name = self.after.pool_name_or_empty(id);
        let Some((before, after)) = self.before.pool(id).zip(self.after.pool(id)) else { return Ok(()) };
        let counts = |pool: &Pool| (pool.pg_num, pool.pg_num_pending);
        let now = self.now.pool(id);
        let sets_target = before.pg_num_target != after.pg_num_target;
        if counts(before) != counts(after)
            || sets_target && now.is_some_and(|now| counts(now) != counts(after))
        {
            return irreversible(format!(
                "PGs of pool '{name}' have split or merged; set its pg_num instead"
            ));
        }
        if before.peering_crush != after.peering_crush {
            return irreversible(format!("it changed the stretch settings of pool '{name}'"));
        }
        let mut pool = now.map_or_else(Pool::default, |now| Pool::clone(now));
        macro_rules! revert {
            ($($field:ident),*) => {$(
                let get = |map: &OsdMap| map.pool(id).map(|pool| pool.$field);
                if let Some(Some(value)) = self.restored(|| format!("{} of pool '{name}'", stringify!($field)), get)? {
                    pool.$field = value;
                }
            )*};
        }
        revert!(crush_rule, size, min_size, pg_num_target, pgp_num_target, pgp_num);
        let flag = PoolFlags::HASHPSPOOL;
        let has_flag = |map: &OsdMap| map.pool(id).map(|pool| pool.flags.contains(flag));
        if let Some(Some(is_set)) = self.restored(|| format!("hashpspool of pool '{name}'"), has_flag)? {
            pool.flags = if is_set { pool.flags.with(flag) } else { pool.flags.without(flag) };
        }
        if now.is_some_and(|now| **now != pool) {
            inc.new_pools.insert(id, Pool { last_change: inc.epoch, ..pool });
        }
        Ok(())
    }

    fn revert_upmaps(&mut self, pg: PgId, inc: &mut Incremental) -> Result<(), UndoError> {
        match self.restored_upmap(pg, |map| &map.pg_upmap)? {
            Some(Some(osds)) => drop(inc.new_pg_upmap.insert(pg, osds.to_vec())),
            Some(None) => drop(inc.old_pg_upmap.insert(pg)),
            None => {}
        }
        match self.restored_upmap(pg, |map| &map.pg_upmap_items)? {
            Some(Some(items)) => drop(inc.new_pg_upmap_items.insert(pg, items.to_vec())),
            Some(None) => drop(inc.old_pg_upmap_items.insert(pg)),
            None => {}
        }
        match self.restored_upmap(pg, |map| &map.pg_upmap_primaries)? {
            Some(Some(primary)) => drop(inc.new_pg_upmap_primary.insert(pg, primary)),
            Some(None) => drop(inc.old_pg_upmap_primary.insert(pg)),
            None => {}
        }
        Ok(())
    }

    fn restored_upmap<T: Clone + PartialEq>(
        &mut self,
        pg: PgId,
        entries: fn(&OsdMap) -> &SharedMap<PgId, T>,
    ) -> Result<Option<Option<T>>, UndoError> {
        let get = |map: &OsdMap| entries(map).get(&pg).cloned();
        match self.restored(|| format!("the upmap of PG {pg}"), get) {
            // The epoch removed a pair of the entry, and the next one dropped the rest, or the balancer has set a new one.
            Err(_) if self.has_dropped_upmaps || get(self.now).is_none() => Ok(Some(get(self.before))),
            result => result,
        }
    }
}

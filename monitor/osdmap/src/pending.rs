//! A map as it will be once an incremental that is still growing is applied.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use mon_types::addr::EntityAddr;
use mon_types::encode::{Decode, DecodeError};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

use crate::apply::ApplyError;
use crate::blocklist::{Blocked, Blocklist, blocked_until};
use crate::crush::CrushMap;
use crate::incremental::Incremental;
use crate::map::{ErasureCodeProfile, MapFlags, OsdMap};
use crate::osd::{Osd, OsdState, Share};
use crate::pool::Pool;
use crate::text::Text;
use mon_types::osd::{OsdId, PgId, PoolId};

/// A map and the changes that are prepared for the next one. Many requests add to the same incremental, and each has to
/// see what those before it have done; the answers here are those of the map that will come out.
#[derive(Debug)]
pub struct Pending<'a> {
    /// The map as it is.
    pub base: &'a OsdMap,
    /// What makes the next one.
    pub next: &'a mut Incremental,
}

impl<'a> Pending<'a> {
    /// Looks at a map through the changes to it.
    pub fn new(base: &'a OsdMap, next: &'a mut Incremental) -> Self {
        Self { base, next }
    }

    /// The whole next map as far as it is known. It shares the memory of the present one.
    ///
    /// # Errors
    /// As [`OsdMap::apply`].
    pub fn outcome(&self) -> Result<OsdMap, ApplyError> {
        self.base.apply(self.next)
    }

    /// One more than the highest number that an OSD may have.
    #[must_use]
    pub fn max_osd(&self) -> u32 {
        self.next.new_max_osd.unwrap_or(self.base.osds.len() as u32)
    }

    /// What will belong to a number, whether there is such an OSD or not; none from `max_osd` on.
    #[must_use]
    pub fn osd(&self, id: OsdId) -> Option<Osd> {
        id.index().filter(|index| *index < self.max_osd() as usize)?;
        let mut osd = self.base.osd(id).cloned().unwrap_or_default();
        osd.apply(id, self.next);
        Some(osd)
    }

    /// Whether there will be such an OSD.
    #[must_use]
    pub fn exists(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.exists())
    }

    /// Whether it will be up.
    #[must_use]
    pub fn is_up(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.is_up())
    }

    /// Whether data will be placed on it.
    #[must_use]
    pub fn is_in(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.is_in())
    }

    /// How much of its CRUSH weight will count.
    #[must_use]
    pub fn weight(&self, id: OsdId) -> Share {
        self.osd(id).map_or(Share::NONE, |osd| osd.weight)
    }

    /// Sets how much of an OSD's CRUSH weight counts. One that is new in this map exists by its weight, and has to go on
    /// existing without.
    pub fn set_weight(&mut self, id: OsdId, weight: Share) {
        if weight == Share::NONE && self.exists(id) && !self.base.exists(id) {
            let change = self.next.turned_bits(id).unwrap_or_default();
            self.next.new_state.insert(id, change.with(OsdState::EXISTS));
        } else if weight != Share::NONE && !self.base.exists(id) {
            // The weight says so again; said twice it would be removed.
            let change = self.next.turned_bits(id).map(|change| change.without(OsdState::EXISTS));
            match change {
                Some(change) if change.is_empty() => _ = self.next.new_state.remove(&id),
                Some(change) => _ = self.next.new_state.insert(id, change),
                None => {}
            }
        }
        self.next.new_weight.insert(id, weight);
    }

    /// Sets bits of an OSD's state and clears others. Says whether that changes anything: it does not for an OSD that the
    /// same incremental removes, whose number is free again with the map after the next.
    ///
    /// An incremental tells which bits turn over, after a new weight has done its part; this keeps the account.
    pub fn change_state(&mut self, id: OsdId, set: OsdState, clear: OsdState) -> bool {
        let Some(osd) = self.osd(id) else { return false };
        let change = osd.state.0 ^ osd.state.with(set).without(clear).0;
        let before = self.next.turned_bits(id).unwrap_or_default();
        if change == 0 || before.contains(OsdState::EXISTS) && self.base.exists(id) {
            return false;
        }
        match OsdState(before.0 ^ change) {
            none if none.is_empty() => self.next.new_state.remove(&id),
            change => self.next.new_state.insert(id, change),
        };
        true
    }

    /// A pool as it will be.
    #[must_use]
    pub fn pool(&self, id: PoolId) -> Option<&Pool> {
        if self.next.old_pools.contains(&id) {
            return None;
        }
        self.next.new_pools.get(&id).or_else(|| self.base.pool(id).map(|pool| &**pool))
    }

    /// A pool to be changed: it is part of the incremental from then on.
    pub fn pool_mut(&mut self, id: PoolId) -> Option<&mut Pool> {
        if self.next.old_pools.contains(&id) {
            return None;
        }
        match self.next.new_pools.entry(id) {
            Entry::Occupied(pool) => Some(pool.into_mut()),
            Entry::Vacant(place) => Some(place.insert((**self.base.pool(id)?).clone())),
        }
    }

    /// What a pool will be called.
    #[must_use]
    pub fn pool_name(&self, id: PoolId) -> Option<&Text> {
        if self.next.old_pools.contains(&id) {
            return None;
        }
        self.next.new_pool_names.get(&id).or_else(|| self.base.pool_name(id))
    }

    /// The same for people and scripts: nothing at all for one that is gone.
    #[must_use]
    pub fn name_of_pool(&self, id: PoolId) -> String {
        self.pool_name(id).map(Text::to_string).unwrap_or_default()
    }

    /// The pool that will be called so.
    #[must_use]
    pub fn pool_named(&self, name: &str) -> Option<PoolId> {
        let is_named = |id: &PoolId| self.pool_name(*id).is_some_and(|known| *known == *name);
        self.next.new_pool_names.keys().chain(self.base.pool_names.keys()).copied().find(is_named)
    }

    /// All pools that there will be.
    pub fn pools(&self) -> impl Iterator<Item = (PoolId, &Pool)> {
        let stay = self.base.pools.iter().map(|(id, pool)| (*id, &**pool));
        let stay = stay.filter(|(id, _)| !self.next.new_pools.contains_key(id));
        let new = self.next.new_pools.iter().map(|(id, pool)| (*id, pool));
        stay.chain(new).filter(|(id, _)| !self.next.old_pools.contains(id))
    }

    /// The erasure code of this name.
    #[must_use]
    pub fn erasure_code_profile(&self, name: &str) -> Option<&ErasureCodeProfile> {
        let kept = || {
            let profile = self.base.erasure_code_profiles.get(name.as_bytes());
            profile.filter(|_| !self.next.old_erasure_code_profiles.iter().any(|old| *old == *name))
        };
        self.next.new_erasure_code_profiles.get(name.as_bytes()).or_else(kept)
    }

    /// Settings for the whole cluster.
    #[must_use]
    pub fn flags(&self) -> MapFlags {
        self.next.new_flags.unwrap_or(self.base.flags)
    }

    /// Which OSDs will be let in.
    #[must_use]
    pub fn require_osd_release(&self) -> ReleaseNumber {
        self.next.new_require_osd_release.unwrap_or(self.base.require_osd_release)
    }

    /// Which clients will be let in.
    #[must_use]
    pub fn require_min_compat_client(&self) -> ReleaseNumber {
        self.next.new_require_min_compat_client.unwrap_or(self.base.require_min_compat_client)
    }

    /// Where data will be placed.
    ///
    /// # Errors
    /// When the incremental has a CRUSH map that cannot be read.
    pub fn crush(&self) -> Result<Arc<CrushMap>, DecodeError> {
        if self.next.crush.is_empty() {
            return Ok(self.base.crush.clone());
        }
        CrushMap::from_bytes(&self.next.crush).map(Arc::new)
    }

    /// The OSDs that will serve a group for the time being.
    #[must_use]
    pub fn pg_temp(&self, pg: PgId) -> &[OsdId] {
        let now = || self.base.pg_temp.get(&pg).map_or(&[][..], |osds| &osds[..]);
        self.next.new_pg_temp.get(&pg).map_or_else(now, |osds| &osds[..])
    }

    /// Until when the client at this address will be kept out.
    #[must_use]
    pub fn blocklisted_until(&self, addr: &EntityAddr) -> Option<UTime> {
        let with = |list: &Blocklist, new: &BTreeMap<Blocked, UTime>, old: &[EntityAddr]| {
            let mut list = list.clone();
            crate::apply::change_blocklist(&mut list, new, old);
            list
        };
        let inc = &*self.next;
        blocked_until(
            &with(&self.base.blocklist, &inc.new_blocklist, &inc.old_blocklist),
            &with(&self.base.range_blocklist, &inc.new_range_blocklist, &inc.old_range_blocklist),
            addr,
        )
    }
}

//! A view of a map with a pending incremental applied.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use mon_types::addr::EntityAddr;
use mon_types::encode::{Decode, DecodeError};
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

use crate::apply::ApplyError;
use crate::blocklist::{Blocklist, BlocklistKey, blocked_until};
use crate::crush::CrushMap;
use crate::incremental::Incremental;
use crate::map::{ErasureCodeProfile, MapFlags, OsdMap};
use crate::osd::{FixedWeight, Osd, OsdState};
use crate::pool::Pool;
use crate::text::Text;
use mon_types::osd::{OsdId, PgId, PoolId};

/// A map with the pending changes for its next epoch. Many requests add to the same incremental, and each must see
/// the changes of the earlier ones, so all queries here refer to the resulting map.
#[derive(Debug)]
pub struct Pending<'a> {
    /// The committed map.
    pub base: &'a OsdMap,
    /// The pending incremental.
    pub next: &'a mut Incremental,
}

impl<'a> Pending<'a> {
    /// Creates a view of a map through its pending changes.
    pub fn new(base: &'a OsdMap, next: &'a mut Incremental) -> Self {
        Self { base, next }
    }

    /// Builds the full next map from the changes so far. It shares memory with the committed map.
    ///
    /// # Errors
    /// As [`OsdMap::apply`].
    pub fn resulting_map(&self) -> Result<OsdMap, ApplyError> {
        self.base.apply(self.next)
    }

    /// Returns one more than the highest possible OSD ID.
    #[must_use]
    pub fn max_osd(&self) -> u32 {
        self.next.new_max_osd.unwrap_or(self.base.osds.len() as u32)
    }

    /// Returns the pending entry for an ID, whether or not the OSD exists, or `None` from `max_osd` on.
    #[must_use]
    pub fn osd(&self, id: OsdId) -> Option<Osd> {
        id.index().filter(|index| *index < self.max_osd() as usize)?;
        let mut osd = self.base.osd(id).cloned().unwrap_or_default();
        let down_stamp = self.next.new_xinfo.get(&id).unwrap_or(&osd.xinfo).down_stamp;
        osd.apply(id, self.next);
        // The incremental has no time yet.
        osd.xinfo.down_stamp = down_stamp;
        Some(osd)
    }

    /// Whether the incremental removes this OSD. It can then neither use the ID again nor lower `max_osd` to it.
    #[must_use]
    pub fn is_being_removed(&self, id: OsdId) -> bool {
        self.next.toggled_bits(id).is_some_and(|change| change.contains(OsdState::EXISTS)) && !self.exists(id)
    }

    /// Whether the OSD will exist.
    #[must_use]
    pub fn exists(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.exists())
    }

    /// Whether the OSD will be up.
    #[must_use]
    pub fn is_up(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.is_up())
    }

    /// Whether the OSD will be in.
    #[must_use]
    pub fn is_in(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.is_in())
    }

    /// Returns the OSD's pending override weight.
    #[must_use]
    pub fn weight(&self, id: OsdId) -> FixedWeight {
        self.osd(id).map_or(FixedWeight::ZERO, |osd| osd.weight)
    }

    /// Sets an OSD's override weight. An OSD that is new in this epoch exists through its weight, and must still
    /// exist if that becomes zero.
    pub fn set_weight(&mut self, id: OsdId, weight: FixedWeight) {
        if weight == FixedWeight::ZERO && self.exists(id) && !self.base.exists(id) {
            let change = self.next.toggled_bits(id).unwrap_or_default();
            self.next.new_state.insert(id, change.with(OsdState::EXISTS));
        } else if weight != FixedWeight::ZERO && !self.base.exists(id) {
            // The weight sets `EXISTS` again. Toggling it as well would remove the OSD.
            let change = self.next.toggled_bits(id).map(|change| change.without(OsdState::EXISTS));
            match change {
                Some(change) if change.is_empty() => _ = self.next.new_state.remove(&id),
                Some(change) => _ = self.next.new_state.insert(id, change),
                None => {}
            }
        }
        self.next.new_weight.insert(id, weight);
    }

    /// Sets and clears bits of an OSD's state. Returns whether anything changes. Nothing does for an OSD that the
    /// same incremental removes: its ID is free again only in the epoch after the next.
    ///
    /// An incremental stores the bits to toggle, which apply after a new weight has taken effect. This method
    /// computes them.
    pub fn change_state(&mut self, id: OsdId, set: OsdState, clear: OsdState) -> bool {
        let Some(osd) = self.osd(id) else { return false };
        let change = osd.state.0 ^ osd.state.with(set).without(clear).0;
        let before = self.next.toggled_bits(id).unwrap_or_default();
        if change == 0 || before.contains(OsdState::EXISTS) && self.base.exists(id) {
            return false;
        }
        match OsdState(before.0 ^ change) {
            none if none.is_empty() => self.next.new_state.remove(&id),
            change => self.next.new_state.insert(id, change),
        };
        true
    }

    /// Returns a pool with its pending changes.
    #[must_use]
    pub fn pool(&self, id: PoolId) -> Option<&Pool> {
        if self.next.old_pools.contains(&id) {
            return None;
        }
        self.next.new_pools.get(&id).or_else(|| self.base.pool(id).map(|pool| &**pool))
    }

    /// Returns a pool for modification, copying it into the incremental.
    pub fn pool_mut(&mut self, id: PoolId) -> Option<&mut Pool> {
        if self.next.old_pools.contains(&id) {
            return None;
        }
        match self.next.new_pools.entry(id) {
            Entry::Occupied(pool) => Some(pool.into_mut()),
            Entry::Vacant(place) => Some(place.insert((**self.base.pool(id)?).clone())),
        }
    }

    /// Returns a pool's pending name.
    #[must_use]
    pub fn pool_name(&self, id: PoolId) -> Option<&Text> {
        if self.next.old_pools.contains(&id) {
            return None;
        }
        self.next.new_pool_names.get(&id).or_else(|| self.base.pool_name(id))
    }

    /// Returns a pool's pending name for output, or an empty string if the pool does not exist.
    #[must_use]
    pub fn pool_name_or_empty(&self, id: PoolId) -> String {
        self.pool_name(id).map(Text::to_string).unwrap_or_default()
    }

    /// Looks up a pool's ID by its pending name.
    #[must_use]
    pub fn pool_named(&self, name: &str) -> Option<PoolId> {
        let is_named = |id: &PoolId| self.pool_name(*id).is_some_and(|known| *known == *name);
        self.next.new_pool_names.keys().chain(self.base.pool_names.keys()).copied().find(is_named)
    }

    /// Returns all pools of the next map.
    pub fn pools(&self) -> impl Iterator<Item = (PoolId, &Pool)> {
        let stay = self.base.pools.iter().map(|(id, pool)| (*id, &**pool));
        let stay = stay.filter(|(id, _)| !self.next.new_pools.contains_key(id));
        let new = self.next.new_pools.iter().map(|(id, pool)| (*id, pool));
        stay.chain(new).filter(|(id, _)| !self.next.old_pools.contains(id))
    }

    /// Looks up an erasure-code profile by name.
    #[must_use]
    pub fn erasure_code_profile(&self, name: &str) -> Option<&ErasureCodeProfile> {
        let kept = || {
            let profile = self.base.erasure_code_profiles.get(&Text::from(name));
            profile.filter(|_| !self.next.old_erasure_code_profiles.iter().any(|old| *old == *name))
        };
        self.next.new_erasure_code_profiles.get(&Text::from(name)).or_else(kept)
    }

    /// Returns the pending cluster-wide flags.
    #[must_use]
    pub fn flags(&self) -> MapFlags {
        self.next.new_flags.unwrap_or(self.base.flags)
    }

    /// Returns the pending oldest OSD release.
    #[must_use]
    pub fn require_osd_release(&self) -> ReleaseNumber {
        self.next.new_require_osd_release.unwrap_or(self.base.require_osd_release)
    }

    /// Returns the pending oldest client release.
    #[must_use]
    pub fn require_min_compat_client(&self) -> ReleaseNumber {
        self.next.new_require_min_compat_client.unwrap_or(self.base.require_min_compat_client)
    }

    /// Returns the pending CRUSH map.
    ///
    /// # Errors
    /// [`DecodeError`] if the incremental's CRUSH map cannot be decoded.
    pub fn crush(&self) -> Result<Arc<CrushMap>, DecodeError> {
        if self.next.crush.is_empty() {
            return Ok(self.base.crush.clone());
        }
        CrushMap::from_bytes(&self.next.crush).map(Arc::new)
    }

    /// Returns the pending temporary acting set of a PG.
    #[must_use]
    pub fn pg_temp(&self, pg: PgId) -> &[OsdId] {
        let now = || self.base.pg_temp.get(&pg).map_or(&[][..], |osds| &osds[..]);
        self.next.new_pg_temp.get(&pg).map_or_else(now, |osds| &osds[..])
    }

    /// Returns when the blocklisting of a client will expire.
    #[must_use]
    pub fn blocklisted_until(&self, addr: &EntityAddr) -> Option<UTime> {
        let with = |list: &Blocklist, new: &BTreeMap<BlocklistKey, UTime>, old: &[EntityAddr]| {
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

//! Queries on a map, for monitors, clients and tools.

use std::sync::Arc;

use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::time::UTime;

use super::{MapFlags, OsdMap};
use crate::blocklist::blocked_until;
use crate::osd::{FixedWeight, Osd, OsdAddrs, OsdState};
use crate::pool::Pool;
use crate::text::Text;
use mon_types::osd::{OsdId, PgId, PoolId};

impl OsdMap {
    /// Returns one more than the highest possible OSD ID.
    #[must_use]
    pub fn max_osd(&self) -> i32 {
        // Bounded by MAX_OSD_LIMIT.
        self.osds.len() as i32
    }

    /// Returns the entry for an ID, whether or not the OSD exists, or `None` from `max_osd` on.
    #[must_use]
    pub fn osd(&self, id: OsdId) -> Option<&Osd> {
        self.osds.get(id.index()?)
    }

    /// Returns all OSDs that exist.
    pub fn existing(&self) -> impl Iterator<Item = (OsdId, &Osd)> {
        (0..).map(OsdId).zip(self.osds.iter()).filter(|(_, osd)| osd.exists())
    }

    /// Whether the OSD exists.
    #[must_use]
    pub fn exists(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(Osd::exists)
    }

    /// Whether the OSD is up.
    #[must_use]
    pub fn is_up(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(Osd::is_up)
    }

    /// Whether the OSD exists and is down.
    #[must_use]
    pub fn is_down(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(|osd| osd.exists() && !osd.is_up())
    }

    /// Whether the OSD is in, so that data is placed on it.
    #[must_use]
    pub fn is_in(&self, id: OsdId) -> bool {
        self.osd(id).is_some_and(Osd::is_in)
    }

    /// Returns the OSD's override weight, or zero if there is no such OSD.
    #[must_use]
    pub fn weight(&self, id: OsdId) -> FixedWeight {
        self.osd(id).map_or(FixedWeight::ZERO, |osd| osd.weight)
    }

    /// Returns the OSD's own state flags.
    #[must_use]
    pub fn state(&self, id: OsdId) -> OsdState {
        self.osd(id).map(|osd| osd.state).unwrap_or_default()
    }

    /// Returns the OSD's addresses.
    #[must_use]
    pub fn addrs(&self, id: OsdId) -> Option<&OsdAddrs> {
        self.osd(id).filter(|osd| osd.exists()).map(|osd| &*osd.addrs)
    }

    /// Returns the OSD that is up at exactly these public addresses.
    #[must_use]
    pub fn up_osd_at(&self, client: &AddrVec) -> Option<OsdId> {
        self.existing().find(|(_, osd)| osd.is_up() && osd.addrs.client == *client).map(|(id, _)| id)
    }

    /// Looks up a pool by ID.
    #[must_use]
    pub fn pool(&self, id: PoolId) -> Option<&Arc<Pool>> {
        self.pools.get(&id)
    }

    /// Looks up a pool's ID by name.
    #[must_use]
    pub fn pool_named(&self, name: &str) -> Option<PoolId> {
        self.pool_names.iter().find(|(_, known)| **known == *name).map(|(id, _)| *id)
    }

    /// Returns a pool's name.
    #[must_use]
    pub fn pool_name(&self, id: PoolId) -> Option<&Text> {
        self.pool_names.get(&id)
    }

    /// Returns a pool's name for output, or an empty string if the pool does not exist.
    #[must_use]
    pub fn pool_name_or_empty(&self, id: PoolId) -> String {
        self.pool_name(id).map(Text::to_string).unwrap_or_default()
    }

    /// Whether the PG's pool exists and has that many PGs.
    #[must_use]
    pub fn has_pg(&self, pg: PgId) -> bool {
        self.pool(pg.pool).is_some_and(|pool| pg.seed < pool.pg_num)
    }

    /// Returns when the blocklisting of a client expires, or `None` if it is not blocklisted. OSDs reject the
    /// client until a monitor removes the entry.
    #[must_use]
    pub fn blocklisted_until(&self, addr: &EntityAddr) -> Option<UTime> {
        blocked_until(&self.blocklist, &self.range_blocklist, addr)
    }

    /// Whether clients may not write anywhere because the cluster is full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.flags.contains(MapFlags::FULL)
    }
}

//! The pause after a shrink of the monmap. The survivor usually has the newest OSD map, and the lost monitors' hosts
//! often had OSDs. So this pause ends without the silent OSDs, unless one that reports is ahead.
//!
//! ```text
//! moncluster/osdmap_unconfirmed   beside osdmap_paused, until the store is known to be current or behind
//! ```

use mon_osdmap::osd::OsdState;
use mon_osdmap::{OsdId, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::kv::{KvRead, Transaction};
use mon_types::time::UTime;

use super::Pause;
use crate::effect::Halt;
use crate::service::Round;
use crate::service::versions::OWN_PREFIX;

pub(super) const KEY: &str = "osdmap_unconfirmed";

/// How long the other OSDs get to report: a daemon's longest interval between attempts to reach a monitor
/// (`mon_client_hunt_interval` times `mon_client_hunt_interval_max_multiple`).
const GRACE_SECS: u32 = 30;

#[derive(Debug, Clone, Copy, Default, PartialEq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub(in crate::service::osd) struct Unconfirmed {
    /// Since when enough OSDs have reported; zero before.
    enough_since: UTime,
}

/// Returns the OSDs that may have a newer map, as far as `map` knows them.
fn witnesses(map: &OsdMap) -> impl Iterator<Item = OsdId> {
    let booted =
        map.existing().filter(|(_, osd)| osd.info.up_from.0 > 0 && !osd.state.contains(OsdState::DESTROYED));
    booted.map(|(id, _)| id)
}

/// Pauses a map that may be the newest, and returns whether it is paused. Reports from an earlier pause no longer count.
pub(crate) fn pause_until_confirmed(
    store: &dyn KvRead,
    map: &OsdMap,
    value: &mut Transaction,
) -> Result<bool, Halt> {
    let is_behind = super::has_pause(store)? && store.read(OWN_PREFIX, KEY)?.is_none();
    if !is_behind && witnesses(map).next().is_none() {
        return Ok(false);
    }
    super::pause(value);
    if !is_behind {
        value.put(OWN_PREFIX, KEY, Unconfirmed::default().to_bytes());
    }
    Ok(true)
}

/// Returns whether the OSDs have confirmed the map. If they have a newer one, the pause becomes that of a restore.
///
/// It takes a majority of the OSDs: a few may have been down or cut off together with the surviving monitor. It takes all
/// if a single OSD can have served a pool without the others.
pub(super) fn update(round: &Round<'_>, pause: &Pause, has_imported: bool, value: &mut Transaction) -> bool {
    let (Some(state), map, now) = (round.maps.osd.unconfirmed, round.osdmap(), round.now.wall) else {
        return false;
    };
    if has_imported || pause.reported.values().any(|epoch| *epoch > map.epoch) {
        value.erase(OWN_PREFIX, KEY);
        return false;
    }
    let silent = witnesses(map).filter(|id| !pause.reported.contains_key(id)).count();
    let needs_all = map.pools.iter().any(|(_, pool)| pool.min_size <= 1);
    if state.enough_since.is_zero() && !needs_all && silent < pause.reported.len() {
        value.put(OWN_PREFIX, KEY, Unconfirmed { enough_since: now }.to_bytes());
    }
    silent == 0 || !state.enough_since.is_zero() && now.sec.abs_diff(state.enough_since.sec) >= GRACE_SECS
}

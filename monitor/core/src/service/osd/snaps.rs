//! Removed snapshots: their objects go from OSD to OSD, and once the manager knows that none is left, they leave the map.
//!
//! ```text
//! osd_snap/purged_epoch_EPOCH      map<i64 pool, runs>: what that map tells to be gone
//! osd_snap/purged_snap_POOL_LAST   u64 first | u64 one past the last | u32 epoch: the same, by pool
//! ```
//! OSDs that missed maps ask for the former before they start.

use std::collections::BTreeMap;

use mon_osdmap::{Incremental, PoolId, SnapSet};
use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::kv::{StoreError, Transaction};
use mon_types::message::{MMonGetPurgedSnaps, MMonGetPurgedSnapsReply};

use super::pending::announce;
use crate::effect::Halt;
use crate::service::{Round, View};

const PREFIX: &str = "osd_snap";
/// In stock's stores; followed by the epoch.
const BY_EPOCH: &str = "purged_epoch_";
/// The OSD goes on behind what it was told.
const EPOCHS_MAX: usize = 1000;

pub(super) fn purged(view: &View<'_>, asked: &MMonGetPurgedSnaps) -> Result<MMonGetPurgedSnapsReply, Halt> {
    let newest = view.maps.osd.map.epoch;
    let mut last = asked.last.min(newest);
    let mut purged_snaps = BTreeMap::new();
    let from = format!("{BY_EPOCH}{:08x}", asked.start.0);
    let found = view.store.scan(PREFIX, &from, EPOCHS_MAX)?;
    let is_cut = found.len() == EPOCHS_MAX;
    for (key, value) in found {
        let epoch = key.strip_prefix(BY_EPOCH).and_then(|text| u32::from_str_radix(text, 16).ok());
        let Some(epoch) = epoch.map(MapEpoch).filter(|epoch| *epoch <= last) else { break };
        let pools =
            Decode::from_bytes(&value).map_err(|error| StoreError::undecodable(PREFIX, &key, &error))?;
        purged_snaps.insert(epoch, pools);
    }
    if let Some(told) = purged_snaps.keys().next_back().filter(|_| is_cut && purged_snaps.len() == EPOCHS_MAX)
    {
        last = *told;
    }
    Ok(MMonGetPurgedSnapsReply { start: asked.start, last, purged_snaps, ..Default::default() })
}

/// Takes snapshots out of the map that the manager has seen to be gone everywhere.
pub(super) fn retire(round: &mut Round<'_>) {
    let map = round.osdmap();
    let told = round.maps.mgrstat.stat.digest.purged_snaps.iter();
    let gone: Vec<(PoolId, SnapSet)> = told
        .filter_map(|(pool, runs)| {
            let queue = map.removed_snaps_queue.get(&PoolId(*pool))?;
            let mut rest = queue.clone();
            rest.remove_all(&runs.iter().copied().collect());
            let mut gone = queue.clone();
            gone.remove_all(&rest);
            (!gone.is_empty()).then_some((PoolId(*pool), gone))
        })
        .collect();
    if !gone.is_empty() {
        round.next_osdmap().next.new_purged_snaps.extend(gone);
        announce(round);
    }
}

/// Notes what the next map tells to be gone.
pub(super) fn store(inc: &Incremental, value: &mut Transaction) {
    if inc.new_purged_snaps.is_empty() {
        return;
    }
    let epoch = inc.epoch.0;
    value.put(PREFIX, format!("{BY_EPOCH}{epoch:08x}"), inc.new_purged_snaps.to_bytes());
    for (pool, snaps) in &inc.new_purged_snaps {
        for (first, count) in snaps.iter() {
            let end = first + count;
            let mut entry = Vec::new();
            first.encode(&mut entry);
            end.encode(&mut entry);
            epoch.encode(&mut entry);
            value.put(PREFIX, format!("purged_snap_{pool}_{:016x}", end - 1), entry);
        }
    }
}

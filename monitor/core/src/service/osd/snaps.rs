//! Removed snapshots. OSDs trim their clones, and once the manager reports that none is left, they are purged from
//! the map.
//!
//! ```text
//! osd_snap/purged_epoch_EPOCH      map<i64 pool, runs>: the snapshots purged in that epoch
//! osd_snap/purged_snap_POOL_LAST   u64 first | u64 one past the last | u32 epoch: the same, by pool
//! ```
//! OSDs that missed maps request the by-epoch records before they boot.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{Incremental, Pending, PoolId, SnapSet};
use mon_types::caps::Access;
use mon_types::encode::{Decode, Encode, Reader};
use mon_types::id::MapEpoch;
use mon_types::kv::{StoreError, Transaction};
use mon_types::message::{MMonGetPurgedSnaps, MMonGetPurgedSnapsReply, MRemoveSnaps};
use mon_types::release::ReleaseNumber;

use crate::effect::{Effects, Halt, Level};
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, View};

const PREFIX: &str = "osd_snap";
/// The key prefix that ceph-mon uses. The epoch follows it.
const BY_EPOCH: &str = "purged_epoch_";
/// The maximum number of epochs per reply. The OSD continues after the last one that it received.
const EPOCHS_MAX: usize = 1000;
/// IDs from here on are not snapshots: they name the head and the snapdir of an object (`CEPH_MAXSNAP`).
const SNAP_ID_END: u64 = u64::MAX - 2;

/// Queues deleted CephFS snapshots for trimming. The MDS assigns their IDs, and repeats the request until it is
/// acknowledged.
pub(super) fn handle_remove_snaps(
    round: &mut Round<'_>,
    requester: &Requester,
    request: &MRemoveSnaps,
) -> Result<Prepared, Halt> {
    let need = Access::READ | Access::WRITE;
    if !requester.may_run(round.identity.release, "osd", "osd pool rmsnap", &BTreeMap::new(), need) {
        return Ok(Prepared::Unchanged(Answer::Nothing));
    }
    let mut has_changed = false;
    for (id, snaps) in &request.snaps {
        let id = PoolId((*id).into());
        let snaps: BTreeSet<u64> = snaps.iter().copied().filter(|snap| *snap < SNAP_ID_END).collect();
        // The store is read once for each run of purged snapshots, not for each snapshot.
        let mut purged = 0..0;
        for snap in snaps {
            if snap >= purged.end {
                purged = purged_run(&round.view, id, snap)?.unwrap_or(u64::MAX..u64::MAX);
            }
            if purged.contains(&snap) || is_queued(round, id, snap) {
                continue;
            }
            let mut map = round.next_osdmap();
            let (epoch, is_listed) = (map.next.epoch, pools_list_removed_snaps(&map));
            let Some(pool) = map.pool_mut(id) else { break };
            pool.flags = pool.flags.with(PoolFlags::SELFMANAGED_SNAPS);
            pool.snap_seq = pool.snap_seq.max(snap);
            pool.snap_epoch = epoch;
            if is_listed {
                pool.removed_snaps.insert(snap, 1);
            }
            map.next.new_removed_snaps.entry(id).or_default().insert(snap, 1);
            has_changed = true;
        }
    }
    let ack = MRemoveSnaps { snaps: request.snaps.clone(), ..MRemoveSnaps::default() };
    let ack = Answer::Message(Box::new(ack.into()));
    if !has_changed {
        return Ok(Prepared::Unchanged(ack));
    }
    request_epoch(round);
    Ok(Prepared::Changed(ack))
}

/// Whether each pool also lists its removed self-managed snapshots, for OSDs older than Octopus (15).
pub(super) fn pools_list_removed_snaps(map: &Pending<'_>) -> bool {
    map.require_osd_release() < ReleaseNumber(15)
}

/// Whether a snapshot is queued for trimming, as of this round, or purged already.
pub(super) fn is_removed(round: &mut Round<'_>, pool: PoolId, snap: u64) -> Result<bool, Halt> {
    Ok(is_queued(round, pool, snap)
        || purged_run(&round.view, pool, snap)?.is_some_and(|run| run.contains(&snap)))
}

fn is_queued(round: &mut Round<'_>, pool: PoolId, snap: u64) -> bool {
    let map = round.next_osdmap();
    let has = |snaps: Option<&SnapSet>| snaps.is_some_and(|snaps| snaps.contains(snap));
    has(map.next.new_removed_snaps.get(&pool)) || has(map.base.removed_snaps_queue.get(&pool))
}

/// Returns the first run of a pool's purged snapshots that ends after `snap`. A run's key contains its last ID.
pub(super) fn purged_run(view: &View<'_>, pool: PoolId, snap: u64) -> Result<Option<Range<u64>>, Halt> {
    let of_pool = format!("purged_snap_{pool}_");
    let found = view.store.scan(PREFIX, &run_key(pool, snap), 1)?;
    let Some((key, value)) = found.first().filter(|(key, _)| key.starts_with(&of_pool)) else {
        return Ok(None);
    };
    let undecodable = |error| StoreError::undecodable(PREFIX, key, &error);
    let (first, end) = <(u64, u64)>::decode(&mut Reader::new(value)).map_err(undecodable)?;
    Ok(Some(first..end).filter(|run| run.end > snap))
}

/// Copies the snapshots and applications of each base pool that this epoch changes to its tiers. A tier serves its
/// base pool's objects, and would otherwise overwrite them without a clone.
pub(super) fn propagate_to_tiers(next: &mut Pending<'_>) {
    let bases = next.next.new_pools.iter().filter(|(_, pool)| !pool.tiers.is_empty());
    let bases: Vec<_> = bases.map(|(id, pool)| (*id, pool.clone())).collect();
    for (id, base) in bases {
        for tier_id in &base.tiers {
            let Some(tier) = next.pool_mut(*tier_id) else { continue };
            tier.snap_seq = base.snap_seq;
            tier.snap_epoch = base.snap_epoch;
            tier.snaps.clone_from(&base.snaps);
            tier.removed_snaps.clone_from(&base.removed_snaps);
            tier.application_metadata.clone_from(&base.application_metadata);
            for mode in [PoolFlags::SELFMANAGED_SNAPS, PoolFlags::POOL_SNAPS] {
                if base.flags.contains(mode) {
                    tier.flags = tier.flags.with(mode);
                }
            }
            if let Some(removed) = next.next.new_removed_snaps.get(&id).cloned() {
                next.next.new_removed_snaps.entry(*tier_id).or_default().insert_all(&removed);
            }
        }
    }
}

pub(super) fn handle_get_purged_snaps(
    view: &View<'_>,
    request: &MMonGetPurgedSnaps,
) -> Result<MMonGetPurgedSnapsReply, Halt> {
    let newest = view.maps.osd.map.epoch;
    let mut last = request.last.min(newest);
    let mut purged_snaps = BTreeMap::new();
    let from = format!("{BY_EPOCH}{:08x}", request.start.0);
    let found = view.store.scan(PREFIX, &from, EPOCHS_MAX)?;
    let is_cut = found.len() == EPOCHS_MAX;
    for (key, value) in found {
        let epoch = key.strip_prefix(BY_EPOCH).and_then(|text| u32::from_str_radix(text, 16).ok());
        let Some(epoch) = epoch.map(MapEpoch).filter(|epoch| *epoch <= last) else { break };
        // As in ceph-mon, a record that does not decode is sent empty: see `log_lost_purged_snaps`.
        purged_snaps.insert(epoch, Decode::from_stored(&value).unwrap_or_default());
    }
    if let Some(last_sent) =
        purged_snaps.keys().next_back().filter(|_| is_cut && purged_snaps.len() == EPOCHS_MAX)
    {
        last = *last_sent;
    }
    Ok(MMonGetPurgedSnapsReply { start: request.start, last, purged_snaps, ..Default::default() })
}

/// Warns if a reply has an empty record, which no monitor stores.
pub(crate) fn log_lost_purged_snaps(reply: &MMonGetPurgedSnapsReply, out: &mut Effects) {
    if let Some((epoch, _)) = reply.purged_snaps.iter().find(|(_, pools)| pools.is_empty()) {
        let text =
            format!("the purged snapshots of epoch {epoch} do not decode; an OSD may keep their clones");
        out.log(Level::Warn, text);
    }
}

/// Removes snapshots from the map that the manager reports as purged everywhere.
pub(super) fn prune_purged_snaps(round: &mut Round<'_>) {
    let map = round.osdmap();
    let reported = round.maps.mgrstat.stat.digest.purged_snaps.iter();
    let gone: Vec<(PoolId, SnapSet)> = reported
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
        request_epoch(round);
    }
}

/// Records the snapshots that an epoch marks as purged, and the IDs that it skips. Adjacent runs are merged, so
/// that a pool needs one key for each gap instead of one for each snapshot.
pub(super) fn store(
    view: &View<'_>,
    inc: &Incremental,
    skipped: &[(PoolId, u64)],
    value: &mut Transaction,
) -> Result<(), Halt> {
    if !inc.new_purged_snaps.is_empty() {
        value.put(PREFIX, format!("{BY_EPOCH}{:08x}", inc.epoch.0), inc.new_purged_snaps.to_bytes());
    }
    let mut purged = inc.new_purged_snaps.clone();
    for (pool, snap) in skipped {
        purged.entry(*pool).or_default().insert(*snap, 1);
    }
    for (pool, snaps) in purged {
        let mut merged = snaps.clone();
        for (first, count) in snaps.iter() {
            let mut from = first.saturating_sub(1);
            while let Some(run) = purged_run(view, pool, from)?.filter(|run| run.start <= first + count) {
                value.erase(PREFIX, run_key(pool, run.end - 1));
                merged.insert(run.start, run.end.saturating_sub(run.start));
                from = run.end;
            }
        }
        for (first, count) in merged.iter() {
            value.put(
                PREFIX,
                run_key(pool, first + count - 1),
                ((first, first + count), inc.epoch).to_bytes(),
            );
        }
    }
    Ok(())
}

fn run_key(pool: PoolId, last: u64) -> String {
    format!("purged_snap_{pool}_{last:016x}")
}

//! The start and the end of a recovery in a stopped monitor's store. In between, only moncluster may run the store: a
//! ceph-mon would ignore the pause, and issue OSD map epochs and pool IDs a second time.

use mon_osdmap::OsdMap;
use mon_types::encode::Decode;
use mon_types::kv::{KvRead, Op, StoreError, Transaction};
use mon_types::metadata::LastMetadata;
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use crate::consensus::sync::SyncMarks;
use crate::consensus::{feature_set, fence};
use crate::effect::Halt;
use crate::service::versions::{LAST_COMMITTED, Versions, read_optional, read_required};
use crate::service::{fs, osd};

/// Adds the mark to an offline write, if that requests a fence.
///
/// # Errors
/// When the store is damaged.
pub fn mark(store: &dyn KvRead, now: UTime, write: &mut Transaction) -> Result<(), StoreError> {
    if fence::is_requested_by(write) {
        fence::put_request_time(write, now);
        feature_set::set_mark(store, true, write)?;
    }
    Ok(())
}

/// Returns the write that removes the mark, the request of a fence and the pause, or `None` if the store has none of them.
///
/// # Errors
/// When the store is damaged.
pub fn abandon(store: &dyn KvRead) -> Result<Option<Transaction>, StoreError> {
    if !feature_set::is_marked(store)? && !fence::is_requested(store)? && !osd::restore::has_pause(store)? {
        return Ok(None);
    }
    let mut write = Transaction::new();
    feature_set::set_mark(store, false, &mut write)?;
    fence::erase_request(&mut write);
    osd::restore::erase_pause(&mut write);
    fs::restore::erase_hold(&mut write);
    Ok(Some(write))
}

/// Returns the write that removes what versions 0.2.0 and 0.3.0 have left of a recovery. They set no mark, so a ceph-mon
/// may have served since. The request or the pause would then stop a healthy cluster.
///
/// # Errors
/// When the store is damaged.
pub fn drop_leftovers(store: &dyn KvRead) -> Result<Option<Transaction>, Halt> {
    if feature_set::is_marked(store)? || SyncMarks::is_half_synced(store)? {
        return Ok(None);
    }
    let Some(write) = abandon(store)? else { return Ok(None) };
    let monmap: MonMap = read_required(store, "monmap", &Versions::read(store, "monmap")?.last.to_string())?;
    let osdmap = osd::restore::newest_map(store)?;
    let has_served = if fence::is_requested(store)? {
        // The first quorum drops the metadata of the monitors that a shrink has removed.
        let metadata: Option<LastMetadata> = read_optional(store, "monitor_store", "last_metadata")?;
        metadata.is_none_or(|all| all.0.len() <= monmap.size()) && is_restore_overtaken(store, &osdmap)?
    } else {
        // Imported maps are older than the fence.
        fence::is_fenced(monmap.epoch) && osdmap.last_up_change > fence::time_of(&monmap)
    };
    Ok(has_served.then_some(write))
}

/// Whether an OSD has booted since the restore, or the Paxos log has no restore. Until then the pause still protects the
/// OSDs' data, even if a ceph-mon has run.
fn is_restore_overtaken(store: &dyn KvRead, osdmap: &OsdMap) -> Result<bool, Halt> {
    let (log, mut first_epoch) = (Versions::read(store, "paxos")?, None);
    for version in (log.first.0.max(1)..=log.last.0).rev() {
        let value: Transaction = read_required(store, "paxos", &version.to_string())?;
        if fence::is_requested_by(&value) {
            let booted =
                osdmap.existing().filter(|(_, osd)| osd.is_up()).map(|(_, osd)| osd.info.up_from).max();
            return Ok(booted.zip(first_epoch).is_some_and(|(booted, first)| u64::from(booted.0) >= first));
        }
        let epoch = value.ops().iter().find_map(|op| match op {
            Op::Put { prefix, key, value } if prefix == "osdmap" && key == LAST_COMMITTED => {
                u64::from_bytes(value).ok()
            }
            Op::Put { .. } | Op::Erase { .. } | Op::Compact { .. } | Op::EraseRange { .. } => None,
        });
        first_epoch = epoch.or(first_epoch);
    }
    Ok(true)
}

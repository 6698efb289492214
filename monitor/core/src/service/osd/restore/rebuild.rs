//! Rebuilds the OSD maps that a salvaged store has lost.
//!
//! An OSD that was down needs every epoch since. If some are trimmed, it takes its PGs for current, and the other OSDs
//! delete what was written meanwhile. So each lost map is computed from its neighbours, or taken from the OSDs.

use std::ops::RangeInclusive;

use bytes::Bytes;
use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, Encode};
use mon_types::id::{Fsid, Version};
use mon_types::kv::{KvRead, StoreError, Transaction};

use super::import::wrap_full_map;
use crate::effect::Halt;
use crate::service::Service;
use crate::service::osd::Osd;
use crate::service::osd::epoch::load::read_full_map;
use crate::service::osd::epoch::prune::{MANIFEST, Manifest};
use crate::service::versions::{FIRST_COMMITTED, Versions, read_optional};

/// OSD map epochs that were dropped, because the last of them could not be rebuilt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DroppedEpochs {
    pub epochs: RangeInclusive<u64>,
    /// Whether the cluster has OSDs, which may need them.
    pub may_be_needed: bool,
}

/// Gives every epoch its incremental, and every epoch that is not pruned its full map. `collected` has maps from the
/// OSDs of the cluster `fsid`. `apply` must write to `store`.
///
/// # Errors
/// When the store cannot be read or written, or the newest map is lost.
pub fn rebuild_osdmaps(
    store: &dyn KvRead,
    (fsid, collected): (Fsid, Option<&dyn KvRead>),
    apply: impl Fn(Transaction) -> Result<(), StoreError>,
) -> Result<Option<DroppedEpochs>, Halt> {
    let Versions { first, last } = Versions::read(store, Osd::NAME)?;
    let first = first.0.max(1);
    let mut manifest: Manifest = read_optional(store, Osd::NAME, MANIFEST)?.unwrap_or_default();
    let from_osds = |key: &str| collected.map_or(Ok(None), |maps| maps.read(Osd::NAME, key));
    let mut start = first;
    for epoch in first..=last.0 {
        let (key, full_key, mut write) = (epoch.to_string(), format!("full_{epoch}"), Transaction::new());
        let (mut inc, mut full) = (store.read(Osd::NAME, &key)?, store.read(Osd::NAME, &full_key)?);
        let is_pruned = manifest.pinned.last() > Some(&epoch) && !manifest.pinned.contains(&epoch);
        if inc.is_some() && (full.is_some() || is_pruned && epoch > start) {
            continue;
        }
        if inc.is_none() {
            inc = from_osds(&key)?.filter(|it| Incremental::from_bytes(it).is_ok_and(|it| it.fsid == fsid));
        }
        if let (None, Some(inc)) = (&full, &inc) {
            full = compute_full_map(store, inc, epoch > start);
        }
        if full.is_none() {
            full = from_osds(&full_key)?.filter(|it| OsdMap::from_bytes(it).is_ok_and(|it| it.fsid == fsid));
        }
        let inc = inc.or_else(|| Some(wrap_full_map(full.as_ref()?).ok()?.to_bytes()));
        let (Some(inc), Some(full)) = (inc, full) else {
            start = epoch + 1;
            continue;
        };
        write.put(Osd::NAME, key, inc);
        write.put(Osd::NAME, full_key, full);
        manifest.pinned.extend(is_pruned.then_some(epoch));
        apply(write)?;
    }
    if start > last.0 {
        let (what, why) = (format!("{}/{last}", Osd::NAME), "the newest OSD map is lost".into());
        return Err(StoreError::Damaged { what, why }.into());
    }
    let mut write = Transaction::new();
    for epoch in first..start {
        write.erase(Osd::NAME, epoch.to_string());
        write.erase(Osd::NAME, format!("full_{epoch}"));
    }
    write.put_u64(Osd::NAME, FIRST_COMMITTED, start);
    manifest.pinned.retain(|epoch| *epoch > start);
    manifest.pinned.insert(start);
    match manifest.pinned.len() {
        1 => write.erase(Osd::NAME, MANIFEST),
        _ => write.put(Osd::NAME, MANIFEST, manifest.to_bytes()),
    }
    apply(write)?;
    let may_be_needed = read_full_map(store, last)?.existing().next().is_some();
    Ok((start > first).then(|| DroppedEpochs { epochs: first..=start - 1, may_be_needed }))
}

/// Returns the full map that an incremental leads to, if it has the checksum that was issued.
fn compute_full_map(store: &dyn KvRead, inc: &Bytes, has_base: bool) -> Option<Bytes> {
    let inc = Incremental::from_bytes(inc).ok()?;
    let map = match has_base {
        true => read_full_map(store, Version(inc.epoch.0.into()).previous()).ok()?.apply(&inc).ok()?,
        false => OsdMap::from_bytes(&inc.fullmap).ok()?,
    };
    Some(Bytes::from(map.to_bytes_for(inc.encode_features)))
        .filter(|full| OsdMap::full_crc(full) == Some(inc.full_crc))
}

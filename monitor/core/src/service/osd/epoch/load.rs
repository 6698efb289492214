//! Loads the OSD map from the store after a commit or a sync.

use std::sync::Arc;

use bytes::Bytes;
use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, DecodeError};
use mon_types::id::Version;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::time::UTime;

use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Halt, Level};
use crate::service::osd::{Committed, Osd};
use crate::service::versions::{LAST_COMMITTED, Versions, read_optional, read_required_with};
use crate::service::{LocalContext, Service};

/// Loads the newest epoch. With `verifies`, a map built from incrementals is compared with the stored one.
pub(in crate::service::osd) fn refresh(
    map: &mut Arc<Committed>,
    verifies: bool,
    cx: &mut Cx<'_>,
) -> Result<bool, Halt> {
    let versions = Versions::read(cx.store, Osd::NAME)?;
    if versions == map.versions {
        return Ok(false);
    }
    let mut applied = apply_incrementals(map, versions, cx.store)?;
    if verifies
        && let Some(next) = &applied
        && !matches_store(&next.map, cx.store)?
    {
        cx.out.log(
            Level::Warn,
            format!("osdmap {} has another checksum than the stored map; loading that one", versions.last),
        );
        applied = None;
    }
    let next = match applied {
        Some(next) => next,
        None => Committed { map: read_full_map(cx.store, versions.last)?, ..Committed::default() },
    };
    let creating = read_optional(cx.store, CREATING_PREFIX, CREATING_KEY)?;
    let is_lost = bug::is_on(Bug::CreatingGroupsLost) && map.versions.last.0 == 0;
    let creating = creating.filter(|_| !is_lost).unwrap_or_default();
    *map = Arc::new(Committed { versions, creating: Arc::new(creating), ..next });
    Ok(true)
}

/// Corrects `osdmap/full_latest`, which a scrub compares. Each commit sets it (`paxos::log::append_changes`), but a
/// ceph-mon does so in a separate write, and may have stopped in between.
pub(in crate::service::osd) fn correct_full_latest(here: &mut LocalContext<'_>) -> Result<(), Halt> {
    let last = here.store.read_version(Osd::NAME, LAST_COMMITTED)?;
    if last.0 > 0 && here.store.read_version(Osd::NAME, FULL_LATEST)? != last {
        let mut write = Transaction::new();
        write.put_u64(Osd::NAME, FULL_LATEST, last.0);
        here.out.persist(write, false);
    }
    Ok(())
}

/// Returns whether a map encodes to the checksum of its epoch's stored full map.
pub(in crate::service::osd) fn matches_store(map: &OsdMap, store: &dyn KvRead) -> Result<bool, StoreError> {
    Ok(store
        .read(Osd::NAME, &format!("full_{}", map.epoch.0))?
        .is_none_or(|stored| map.matches_stored(&stored)))
}

/// Advances the in-memory map to the newest epoch. Returns `None` if the incrementals are unavailable or do not
/// apply.
fn apply_incrementals(
    from: &Committed,
    versions: Versions,
    store: &dyn KvRead,
) -> Result<Option<Committed>, Halt> {
    let have = Version(from.map.epoch.0.into());
    if have.0 == 0 || have > versions.last || versions.last.0 - have.0 > INCREMENTALS_APPLIED_MAX {
        return Ok(None);
    }
    let (mut map, mut recent) = (from.map.clone(), from.recent.clone());
    let mut changed_upmaps = from.changed_upmaps.clone();
    for version in have.0 + 1..=versions.last.0 {
        let key = version.to_string();
        let Some(step) = store.read(Osd::NAME, &key)? else { return Ok(None) };
        let inc = Incremental::from_bytes(&step)
            .map_err(|error| StoreError::undecodable(Osd::NAME, &key, &error))?;
        if is_rewritten(&inc) {
            return Ok(None);
        }
        recent.push(Version(version), step);
        changed_upmaps = Some(inc.new_pg_upmap_items.keys().copied().collect());
        match map.apply(&inc) {
            Ok(next) => map = next,
            // The in-memory map is from a different history.
            Err(_) => return Ok(None),
        }
    }
    Ok(Some(Committed {
        map,
        recent,
        changed_upmaps,
        encodings: from.encodings.clone(),
        ..Committed::default()
    }))
}

/// Whether `ceph-monstore-tool rewrite-crush` has added this epoch. Its incremental is empty, without even a time,
/// and only the full map has the new CRUSH map.
fn is_rewritten(inc: &Incremental) -> bool {
    inc.modified == UTime::default()
}

/// Loads the full map of an epoch that must decode.
pub(in crate::service::osd) fn read_full_map(store: &dyn KvRead, epoch: Version) -> Result<OsdMap, Halt> {
    read_old_full_map(store, epoch)?
        .map_err(|error| StoreError::undecodable(Osd::NAME, &format!("full_{epoch}"), &error).into())
}

/// Loads the full map of an epoch. The newest is always stored. A pruned one is rebuilt from the nearest earlier
/// full map. The inner error need not mean damage: maps from before Luminous do not decode.
pub(in crate::service::osd) fn read_old_full_map(
    store: &dyn KvRead,
    epoch: Version,
) -> Result<Result<OsdMap, DecodeError>, Halt> {
    let first = store.read_version(Osd::NAME, crate::service::versions::FIRST_COMMITTED)?;
    let mut base = epoch;
    let mut map = loop {
        if let Some(bytes) = store.read(Osd::NAME, &format!("full_{base}"))? {
            match OsdMap::from_bytes(&bytes) {
                Ok(map) => break map,
                Err(error) => return Ok(Err(error)),
            }
        }
        if base <= first {
            let what = format!("{}/full_{epoch}", Osd::NAME);
            return Err(StoreError::Damaged {
                what,
                why: "it is missing, and so are all earlier full maps".into(),
            }
            .into());
        }
        base = base.previous();
    };
    for version in base.0 + 1..=epoch.0 {
        let decode = |bytes: Bytes| Ok(Incremental::from_bytes(&bytes));
        let inc = match read_required_with(store, Osd::NAME, &version.to_string(), decode)? {
            Ok(inc) => inc,
            Err(error) => return Ok(Err(error)),
        };
        let damaged = |error: mon_osdmap::ApplyError| StoreError::Damaged {
            what: format!("{}/{version}", Osd::NAME),
            why: error.to_string(),
        };
        map = map.apply(&inc).map_err(damaged)?;
    }
    Ok(Ok(map))
}

const FULL_LATEST: &str = "full_latest";
pub(in crate::service::osd) const CREATING_PREFIX: &str = "osd_pg_creating";
pub(in crate::service::osd) const CREATING_KEY: &str = "creating";
/// The maximum number of incrementals to apply. Beyond that, reading a full map is faster.
const INCREMENTALS_APPLIED_MAX: u64 = 100;

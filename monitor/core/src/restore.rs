//! Makes a restored, salvaged or shrunk store safe to run.
//!
//! The cluster may have continued after that store's last commit, so OSDs and clients have seen IDs and epochs that the
//! store has not issued yet. All three recoveries request a fence, and [`finish`] is committed with it. A store that is
//! known to be behind also gets [`complete`], before it runs.

mod keys;
mod mark;
mod salvage;

use mon_types::encode::{Decode, Encode};
use mon_types::entity::EntityType;
use mon_types::fsmap::FsMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::mgrmap::MgrMap;
use mon_types::time::UTime;

pub use self::keys::{ReadableKeys, readable_keys};
pub use self::mark::{abandon, drop_leftovers, mark};
pub use self::salvage::{replay_log, trim_to_gaps};
pub use crate::consensus::feature_set::is_marked;
use crate::consensus::{is_fenced, request_fence, sync};
use crate::effect::Halt;
pub use crate::service::osd::restore::{DroppedEpochs, rebuild_osdmaps};
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED, OWN_PREFIX, Versions, read_required};
use crate::service::{Maps, Service, auth, fs, log, nvmeof, osd};
use crate::status::BackupDigest;

/// An OSD acknowledges a write without applying it if its PG log has the same client ID and transaction ID. A
/// client's ID is its global ID, and that of an MDS is its rank and the FSMap epoch in which it got the rank.
///
/// These counts are skipped offline, for a store that is handed to ceph-mon before it has a fence.
const GLOBAL_IDS_SKIPPED: u64 = 1_000_000_000;
const FSMAP_EPOCHS_SKIPPED: u64 = 1_000_000;
/// More FSMap epochs than a cluster creates per second on average. An MDS keeps one in 31 bits, which last until 2056.
const FSMAP_EPOCHS_PER_SECOND: u64 = 2;
const FSMAP_EPOCH_MAX: u64 = 2_000_000_000;

/// Returns the store prefixes that a backup contains: all replicated state, and the identity of the store.
pub fn prefixes() -> impl Iterator<Item = &'static str> {
    sync::PREFIXES.iter().copied().chain(["monitor"])
}

/// Returns the time of the newest entry in the cluster log. The store was in use until then.
pub fn last_activity(store: &dyn KvRead) -> Option<UTime> {
    log::last_entry_time(store)
}

/// Returns the write that completes a restore. `value` has further changes, such as a new monmap.
///
/// All of it becomes the next Paxos value, so that monitors restored from backups of a similar age see that their
/// histories differ. The first quorum then fences off all other stores.
///
/// # Errors
/// When the store is damaged.
pub fn complete(store: &dyn KvRead, mut value: Transaction) -> Result<Transaction, Halt> {
    request_fence(&mut value);
    osd::restore::pause(&mut value);
    // Numbers that come from the clock must not overtake it, or the next restore would repeat them.
    let skips = u64::from(!is_fenced(MapEpoch(Versions::read(store, "monmap")?.last.0 as u32)));
    auth::skip_global_ids(store, |max| max + skips * GLOBAL_IDS_SKIPPED, &mut value)?;
    let osdmap = osd::restore::newest_map(store)?;
    let epoch = Versions::read(store, "mdsmap")?.last.0 + skips * FSMAP_EPOCHS_SKIPPED;
    renew_map(store, ("mdsmap", epoch), &mut value, |map: &mut FsMap, epoch, value| {
        map.epoch = epoch;
        fs::restore::hold(map, &osdmap, value);
    })?;
    value.erase(OWN_PREFIX, crate::service::monmap::KEY_LEARNERS);

    let version = store.read_version("paxos", LAST_COMMITTED)?.next();
    let mut write = Transaction::new();
    // This replaces a value that was accepted but not committed when the backup was taken.
    write.put_version("paxos", version, value.to_bytes());
    write.put_u64("paxos", LAST_COMMITTED, version.0);
    write.erase("paxos", "pending_v");
    write.erase("paxos", "pending_pn");
    // These describe the monitor that took the backup.
    write.erase("monitor", "connectivity_scores");
    write.erase("monitor", "leases_about");
    write.put_u64("monitor", "joined", 1);
    write.append(value);
    Ok(write)
}

/// Returns the changes that the first quorum after any recovery commits with its fence. The fence's `epoch` comes from
/// the clock, so the IDs exceed those of every earlier recovery, whichever store it started from. Pool IDs, snapshot IDs
/// and OSD map epochs cannot be skipped: the OSD map is paused until the OSDs have shown that it is the newest.
///
/// # Errors
/// When the store is damaged.
pub fn finish(store: &dyn KvRead, epoch: MapEpoch, now: UTime) -> Result<Transaction, Halt> {
    let mut value = Transaction::new();
    // A store that `ceph-monstore-tool` has rebuilt lacks some services.
    let has = |service| Versions::read(store, service).map(|versions| versions.last.0 > 0);
    if has("auth")? {
        auth::skip_global_ids(store, |max| max.max(auth::global_ids_before(epoch.0.into())), &mut value)?;
    }
    let map_epoch = (u64::from(epoch.0) * FSMAP_EPOCHS_PER_SECOND).min(FSMAP_EPOCH_MAX);
    if has("mgr")? {
        renew_map(store, ("mgr", map_epoch), &mut value, |map: &mut MgrMap, epoch, _| map.epoch = epoch)?;
    }
    if !has("osdmap")? {
        return Ok(value);
    }
    let osdmap = osd::restore::newest_map(store)?;
    let is_paused = osd::restore::pause_until_confirmed(store, &osdmap, &mut value)?;
    if has("auth")? && auth::have_service_keys_expired(store, now)? {
        osd::restore::warn_of_stale_keys(&osdmap, now, &mut value);
    }
    if has("mdsmap")? {
        let needs_hold = is_paused && !fs::restore::has_hold(store)?;
        renew_map(store, ("mdsmap", map_epoch), &mut value, |map: &mut FsMap, epoch, value| {
            map.epoch = epoch;
            if needs_hold {
                fs::restore::prepare_hold(map, &osdmap, value);
            }
        })?;
    }
    Ok(value)
}

/// Returns the checksum of what a restore needs but cannot take from the OSD map: the file systems with their ranks and
/// pools, the NVMe-oF gateways, and the keys of the OSDs and monitors. `known` is the last result.
pub(crate) fn backup_digest(maps: &Maps, known: BackupDigest) -> BackupDigest {
    let versions =
        [auth::Auth::version(&maps.auth), fs::Fs::version(&maps.fs), nvmeof::Nvmeof::version(&maps.nvmeof)];
    if versions == known.versions {
        return known;
    }
    let mut bytes = Vec::new();
    for fs in maps.fs.map.filesystems.values().map(|fs| &fs.mds_map) {
        let ranks = fs.in_ranks.union(&fs.stopped).count();
        bytes.extend(
            format!("{:?}", (&fs.fs_name, fs.metadata_pool, &fs.data_pools, fs.max_mds, ranks)).bytes(),
        );
    }
    for (key, group) in &maps.nvmeof.map.groups {
        for (id, gateway) in &group.gateways {
            bytes.extend(format!("{:?}", (key, id, gateway.own)).bytes());
        }
    }
    for (name, auth) in maps.auth.keys.secrets.iter() {
        // The digest is public, so it covers the creation time of a key and not the secret.
        if matches!(name.kind, EntityType::Osd | EntityType::Mon) {
            bytes.extend(format!("{name} {:?}", auth.key.created()).bytes());
        }
    }
    BackupDigest { versions, value: crc32c::crc32c(&bytes) }
}

/// Replaces all maps of a service by the newest one, with at least this epoch. `change` enters the epoch in the map.
fn renew_map<Map: Decode + Encode>(
    store: &dyn KvRead,
    (service, epoch_min): (&'static str, u64),
    value: &mut Transaction,
    change: impl FnOnce(&mut Map, MapEpoch, &mut Transaction),
) -> Result<(), Halt> {
    let Versions { first, last } = Versions::read(store, service)?;
    let mut map: Map = read_required(store, service, &last.to_string())?;
    let next = last.next().max(Version(epoch_min));
    change(&mut map, MapEpoch(next.0 as u32), value);
    (first.0..=last.0).for_each(|version| value.erase(service, version.to_string()));
    value.put_version(service, next, map.to_bytes());
    value.put_u64(service, FIRST_COMMITTED, next.0);
    value.put_u64(service, LAST_COMMITTED, next.0);
    Ok(())
}

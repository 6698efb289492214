//! Turns the content of a backup into a store that is safe to run.
//!
//! The cluster continued after the backup, so OSDs have seen IDs and epochs that the backup has not issued yet. The
//! changes here keep them from being issued twice. They depend only on the backup, so all monitors restored from it
//! have the same store.

mod salvage;

use mon_types::encode::Encode;
use mon_types::entity::EntityType;
use mon_types::fsmap::FsMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::time::UTime;

pub use self::salvage::{replay_log, trim_to_gaps};
use crate::consensus::{request_fence, sync};
use crate::effect::Halt;
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED, OWN_PREFIX, Versions, read_required};
use crate::service::{Maps, Service, auth, fs, log, nvmeof, osd};
use crate::status::BackupDigest;

/// An OSD acknowledges a write without applying it if its PG log has the same client ID and transaction ID. A
/// client's ID is its global ID, and that of an MDS is its rank and the FSMap epoch in which it got the rank.
const GLOBAL_IDS_SKIPPED: u64 = 1_000_000_000;
const FSMAP_EPOCHS_SKIPPED: u64 = 1_000_000;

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
    auth::skip_global_ids(store, GLOBAL_IDS_SKIPPED, &mut value)?;
    renew_fsmap(store, &mut value)?;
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
    write.append(value);
    Ok(write)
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

fn renew_fsmap(store: &dyn KvRead, value: &mut Transaction) -> Result<(), Halt> {
    let Versions { first, last } = Versions::read(store, "mdsmap")?;
    let mut map: FsMap = read_required(store, "mdsmap", &last.to_string())?;
    let next = Version(last.0 + FSMAP_EPOCHS_SKIPPED);
    map.epoch = MapEpoch(next.0 as u32);
    let osdmap = osd::restore::newest_map(store)?;
    fs::restore::hold(&mut map, &osdmap, value);
    (first.0..=last.0).for_each(|version| value.erase("mdsmap", version.to_string()));
    value.put_version("mdsmap", next, map.to_bytes());
    value.put_u64("mdsmap", FIRST_COMMITTED, next.0);
    value.put_u64("mdsmap", LAST_COMMITTED, next.0);
    Ok(())
}

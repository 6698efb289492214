//! Turns the content of a backup into a store that is safe to run.
//!
//! The cluster continued after the backup, so OSDs have seen IDs and epochs that the backup has not issued yet. The
//! changes here keep them from being issued twice. They depend only on the backup, so all monitors restored from it
//! have the same store.

use mon_types::encode::Encode;
use mon_types::fsmap::FsMap;
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, Transaction};

use crate::consensus::sync;
use crate::effect::Halt;
use crate::service::versions::{FIRST_COMMITTED, LAST_COMMITTED, OWN_PREFIX, Versions, read_required};
use crate::service::{auth, osd};

/// An OSD acknowledges a write without applying it if its PG log has the same client ID and transaction ID. A
/// client's ID is its global ID, and that of an MDS is its rank and the FSMap epoch in which it got the rank.
const GLOBAL_IDS_SKIPPED: u64 = 1_000_000_000;
const FSMAP_EPOCHS_SKIPPED: u64 = 1_000_000;

/// Returns the store prefixes that a backup contains: all replicated state, and the identity of the store.
pub fn prefixes() -> impl Iterator<Item = &'static str> {
    sync::PREFIXES.iter().copied().chain(["monitor"])
}

/// Returns the write that completes a restore. `value` has further changes, such as a new monmap.
///
/// All of it becomes the next Paxos value. A monitor with a surviving store, or one restored from another backup, then
/// sees that its history differs.
///
/// # Errors
/// When the store is damaged.
pub fn complete(store: &dyn KvRead, mut value: Transaction) -> Result<Transaction, Halt> {
    osd::restore::pause(&mut value);
    auth::skip_global_ids(store, GLOBAL_IDS_SKIPPED, &mut value)?;
    skip_fsmap_epochs(store, &mut value)?;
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

fn skip_fsmap_epochs(store: &dyn KvRead, value: &mut Transaction) -> Result<(), Halt> {
    let Versions { first, last } = Versions::read(store, "mdsmap")?;
    let mut map: FsMap = read_required(store, "mdsmap", &last.to_string())?;
    let next = Version(last.0 + FSMAP_EPOCHS_SKIPPED);
    map.epoch = MapEpoch(next.0 as u32);
    (first.0..=last.0).for_each(|version| value.erase("mdsmap", version.to_string()));
    value.put_version("mdsmap", next, map.to_bytes());
    value.put_u64("mdsmap", FIRST_COMMITTED, next.0);
    value.put_u64("mdsmap", LAST_COMMITTED, next.0);
    Ok(())
}

//! Commands on the data directory of a stopped monitor.

pub mod live_quorum;
pub mod mkfs;
pub mod monmap_store;
pub mod private_copy;
pub mod rehearsal;
pub mod restore;
pub mod salvage;

use std::time::SystemTime;

use mon_store::KvStore;
use mon_types::kv::{StoreError, Transaction};
use mon_types::time::UTime;

/// Applies an offline change. If it starts a recovery, the store also gets the mark that keeps ceph-mon from running it.
///
/// # Errors
/// When the store cannot be read or written.
pub fn apply_change(store: &impl KvStore, mut write: Transaction) -> Result<(), StoreError> {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    mon_core::restore::mark(store, UTime::from_duration(now), &mut write)?;
    store.apply(&[write], true)
}

//! The features that a program must have to open this store. A sync does not copy them, so each monitor writes its own.

use mon_types::compat_set::CompatSet;
use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::monmap::MonMap;

use crate::consensus::Consensus;
use crate::cx::Cx;

const KEY: (&str, &str) = ("monitor", "feature_set");

fn read(store: &dyn KvRead) -> Result<CompatSet, StoreError> {
    let Some(bytes) = store.read(KEY.0, KEY.1)? else { return Ok(CompatSet::default()) };
    CompatSet::from_stored(&bytes).map_err(|error| StoreError::undecodable(KEY.0, KEY.1, &error))
}

/// Whether the store has the mark of a recovery, because of which ceph-mon refuses to start.
///
/// # Errors
/// When the store is damaged.
pub fn is_marked(store: &dyn KvRead) -> Result<bool, StoreError> {
    Ok(read(store)?.is_recovering())
}

/// Sets or removes that mark on a stopped monitor.
pub(crate) fn set_mark(
    store: &dyn KvRead,
    is_marked: bool,
    write: &mut Transaction,
) -> Result<(), StoreError> {
    let mut features = read(store)?;
    features.set_recovering(is_marked);
    write.put(KEY.0, KEY.1, features.to_bytes());
    Ok(())
}

impl Consensus {
    /// Stores the features that the committed monmap requires, and the mark while a recovery lasts.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn store_features(&mut self, cx: &mut Cx<'_>, committed: &MonMap) -> Result<(), StoreError> {
        let wanted = (committed.persistent_features, self.fence.is_recovering());
        if self.stored_features == Some(wanted) || committed.epoch == MapEpoch(0) {
            return Ok(());
        }
        let stored = read(cx.store)?;
        // The view of the store may lack the previous write.
        let was_marked =
            self.stored_features.replace(wanted).map_or_else(|| stored.is_recovering(), |it| it.1);
        let mut features = stored.clone();
        features.merge(&CompatSet::with_features(wanted.0));
        features.set_recovering(wanted.1);
        if features != stored || was_marked != wanted.1 {
            let mut write = Transaction::new();
            write.put(KEY.0, KEY.1, features.to_bytes());
            cx.out.persist(write, was_marked != wanted.1);
        }
        Ok(())
    }
}

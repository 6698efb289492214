//! Store markers that let a sync survive an interruption at any point.
//!
//! ```text
//! mon_sync/in_sync                the store is being filled: worthless until the sync is done
//! mon_sync/force_sync             asked for by the administrator
//! mon_sync/last_committed_floor   what we once had: peers that have less than the value before it are no source
//! mon_sync/floor_value            its value: a peer that accepted it may have lost the record of its commit
//! mon_sync/latest_monmap          the newest known monmap, while the committed one in the store is older or wiped
//! mon_sync/accepted_v, accepted_pn, accepted_value
//!                                 what we had accepted: others may count on it, so it outlives the wipe
//! ```

use bytes::Bytes;
use mon_types::id::{Pn, Version};
use mon_types::kv::{KvRead, StoreError, Transaction};

use crate::bug::{self, Bug};
use crate::consensus::paxos::log::{self, Uncommitted};

pub(super) const PREFIX: &str = "mon_sync";
const IN_SYNC: &str = "in_sync";
const FORCE: &str = "force_sync";
const FLOOR: &str = "last_committed_floor";
const FLOOR_VALUE: &str = "floor_value";
const MONMAP: &str = "latest_monmap";
const ACCEPTED_V: &str = "accepted_v";
const ACCEPTED_PN: &str = "accepted_pn";
const ACCEPTED: &str = "accepted_value";

/// The current sync markers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SyncMarks {
    pub(crate) in_sync: bool,
    pub(crate) forced: bool,
    pub(crate) floor: Version,
    pub(crate) floor_value: Option<Bytes>,
    pub(crate) latest_monmap: Option<Bytes>,
    pub(crate) accepted: Option<Uncommitted>,
}

/// Returns the write that makes a monitor copy the whole store of another at its next start.
#[must_use]
pub fn force_sync() -> Transaction {
    let mut write = Transaction::new();
    write.put_u64(PREFIX, FORCE, 1);
    write
}

impl SyncMarks {
    pub(crate) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(Self {
            in_sync: store.read(PREFIX, IN_SYNC)?.is_some(),
            forced: store.read(PREFIX, FORCE)?.is_some(),
            floor: store.read_version(PREFIX, FLOOR)?,
            floor_value: store.read(PREFIX, FLOOR_VALUE)?,
            latest_monmap: store.read(PREFIX, MONMAP)?,
            accepted: match store.read(PREFIX, ACCEPTED)? {
                Some(value) => Some(Uncommitted {
                    version: store.read_version(PREFIX, ACCEPTED_V)?,
                    pn: Pn(store.read_u64(PREFIX, ACCEPTED_PN)?.unwrap_or(0)),
                    value,
                }),
                None => None,
            },
        })
    }

    /// Whether a full sync left the store incomplete.
    pub(crate) fn is_half_synced(store: &dyn KvRead) -> Result<bool, StoreError> {
        Ok(store.read(PREFIX, IN_SYNC)?.is_some())
    }

    /// Whether a full sync is required before anything else.
    pub(crate) fn must_sync(&self) -> bool {
        (self.in_sync || self.forced) && !bug::is_on(Bug::UnsyncedVotes)
    }

    /// Whether a full sync is in progress, or was interrupted before this start.
    pub(crate) fn is_half_filled(&self) -> bool {
        self.in_sync
    }

    /// Erases the `force_sync` marker.
    pub(super) fn erase_force(write: &mut Transaction) {
        write.erase(PREFIX, FORCE);
    }

    /// Returns the minimum version that a provider must have. `floor_value` covers the one commit beyond it.
    pub(crate) fn provider_version_min(&self) -> Version {
        if self.floor_value.is_some() { self.floor.previous() } else { self.floor }
    }

    /// Discards the local history, so that any provider is acceptable.
    pub(super) fn discard_history(&mut self, write: &mut Transaction) {
        (self.floor, self.floor_value, self.accepted) = (Version(0), None, None);
        for key in [FLOOR, FLOOR_VALUE, ACCEPTED_V, ACCEPTED_PN, ACCEPTED] {
            write.erase(PREFIX, key);
        }
    }

    /// Writes the markers for the start of a full sync.
    pub(super) fn begin(&mut self, write: &mut Transaction, monmap: Bytes, kept: Preserved) {
        let Preserved { last, value, accepted } = kept;
        self.in_sync = true;
        self.latest_monmap = Some(monmap.clone());
        // After an interrupted sync, the state saved by the first attempt still applies.
        if last > self.floor {
            self.floor = last;
            self.floor_value = value;
            match &self.floor_value {
                Some(value) => write.put(PREFIX, FLOOR_VALUE, value.clone()),
                None => write.erase(PREFIX, FLOOR_VALUE),
            }
        }
        if let Some(accepted) = accepted {
            write.put_u64(PREFIX, ACCEPTED_V, accepted.version.0);
            write.put_u64(PREFIX, ACCEPTED_PN, accepted.pn.0);
            write.put(PREFIX, ACCEPTED, accepted.value.clone());
            self.accepted = Some(accepted);
        }
        write.put(PREFIX, MONMAP, monmap);
        write.put_u64(PREFIX, FLOOR, self.floor.0);
        if !bug::is_on(Bug::HalfSyncedUnmarked) {
            write.put_u64(PREFIX, IN_SYNC, 1);
        }
    }

    /// Saves a monmap that is newer than the committed one. Catching up replays old monmaps, and in one of them
    /// this monitor may be the only member. If it restarts at that point, it must not treat that monmap as current.
    pub(crate) fn save_monmap(&mut self, write: &mut Transaction, monmap: Bytes) {
        write.put(PREFIX, MONMAP, monmap.clone());
        self.latest_monmap = Some(monmap);
    }

    /// Erases the saved monmap once the store has caught up with it.
    pub(crate) fn forget_monmap(&mut self, write: &mut Transaction) {
        write.erase(PREFIX, MONMAP);
        self.latest_monmap = None;
    }

    /// Writes the end of a full sync that reached `last`. Commits one more version if its value was saved, and
    /// restores an accepted value that is still undecided.
    pub(super) fn end(&mut self, write: &mut Transaction, mut last: Version) -> Result<(), StoreError> {
        if let Some(value) = self
            .floor_value
            .take()
            .filter(|_| self.floor == last.next() && !bug::is_on(Bug::FloorValueDropped))
        {
            last = self.floor;
            log::put_committed(write, last, value)?;
        }
        let undecided = |accepted: &Uncommitted| accepted.version == last.next();
        if let Some(accepted) = self.accepted.take().filter(undecided)
            && !bug::is_on(Bug::AcceptedLostInSync)
        {
            log::put_accepted(write, &accepted);
        }
        // The copy may predate the newest monmap.
        *self = Self { latest_monmap: self.latest_monmap.take(), ..Self::default() };
        for key in [IN_SYNC, FORCE, FLOOR, FLOOR_VALUE, ACCEPTED_V, ACCEPTED_PN, ACCEPTED] {
            write.erase(PREFIX, key);
        }
        Ok(())
    }
}

/// State that a full sync must preserve from the store it replaces.
#[derive(Debug, Clone, Default)]
pub(super) struct Preserved {
    /// The newest committed value.
    pub(super) last: Version,
    pub(super) value: Option<Bytes>,
    /// The value accepted after it.
    pub(super) accepted: Option<Uncommitted>,
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::encode::Encode;

    use super::*;

    fn accepted(version: u64) -> Uncommitted {
        Uncommitted { version: Version(version), pn: Pn(301), value: Bytes::from_static(b"value") }
    }

    /// A value may be chosen only because of this monitor's accept, so a sync must not lose it, however often it
    /// restarts.
    #[test]
    fn an_accepted_value_outlives_a_sync_until_it_is_decided() {
        for (reached, kept) in [(6, false), (7, true), (8, false), (9, false)] {
            let store = MemoryStore::new();
            let mut write = Transaction::new();
            let old = Preserved { last: Version(7), value: None, accepted: Some(accepted(8)) };
            SyncMarks::default().begin(&mut write, Bytes::new(), old);
            store.apply(&[write], true).unwrap();
            let mut again = SyncMarks::load(&store).unwrap();
            let mut write = Transaction::new();
            again.begin(&mut write, Bytes::new(), Preserved::default());
            store.apply(&[write], true).unwrap();
            let mut marks = SyncMarks::load(&store).unwrap();
            assert_eq!((marks.floor, marks.accepted.as_ref()), (Version(7), Some(&accepted(8))));
            let mut write = Transaction::new();
            marks.end(&mut write, Version(reached)).unwrap();
            store.apply(&[write], true).unwrap();
            assert_eq!(store.read("paxos", "8").unwrap().is_some(), kept, "reached {reached}");
            assert_eq!(store.read_u64("paxos", "pending_pn").unwrap(), kept.then_some(301));
            let left = SyncMarks { latest_monmap: Some(Bytes::new()), ..SyncMarks::default() };
            assert_eq!(SyncMarks::load(&store).unwrap(), left);
        }
    }

    /// The only peer may have lost the record of a commit that this monitor had, and needs its vote to recover the
    /// value.
    #[test]
    fn a_provider_may_lack_the_record_of_the_last_commit() {
        let store = MemoryStore::new();
        let mut value = Transaction::new();
        value.put("kv", "k", "seven");
        let kept = Preserved { last: Version(7), value: Some(value.to_bytes()), accepted: Some(accepted(8)) };
        let mut write = Transaction::new();
        SyncMarks::default().begin(&mut write, Bytes::new(), kept);
        store.apply(&[write], true).unwrap();
        let mut marks = SyncMarks::load(&store).unwrap();
        assert_eq!(marks.provider_version_min(), Version(6));
        let mut write = Transaction::new();
        marks.end(&mut write, Version(6)).unwrap();
        store.apply(&[write], true).unwrap();
        assert_eq!(store.read_u64("paxos", "last_committed").unwrap(), Some(7));
        assert_eq!(store.read("kv", "k").unwrap().as_deref(), Some(&b"seven"[..]));
        assert!(store.read("paxos", "7").unwrap().is_some() && store.read("paxos", "8").unwrap().is_some());
    }
}

//! Whether ceph-mon or moncluster created the cluster. One default depends on it:
//! `auth_allow_insecure_global_id_reclaim` stays true after a takeover, or old clients would be locked out.
//!
//! Every Paxos value that moncluster proposes writes a key under `moncluster/`. A cluster with committed state and no such
//! key was therefore run by ceph-mon alone, and the first value that moncluster proposes records that.

use mon_types::kv::{KvRead, StoreError, Transaction};

use crate::service::versions::{LAST_COMMITTED, OWN_PREFIX};

/// The marker is under a prefix that ceph-mon copies in a store sync.
const PREFIX: &str = "auth";
const MARKER: &str = "moncluster_taken_over";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Nothing is committed yet.
    #[default]
    Unknown,
    Moncluster,
    /// Only ceph-mon has led the cluster so far.
    Ceph,
    /// The store has the marker.
    TakenOver,
}

impl Origin {
    pub(super) fn read(store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(if store.read(PREFIX, MARKER)?.is_some() {
            Self::TakenOver
        } else if !store.scan(OWN_PREFIX, "", 1)?.is_empty() {
            Self::Moncluster
        } else if store.read_version(PREFIX, LAST_COMMITTED)?.0 > 0 {
            Self::Ceph
        } else {
            Self::Unknown
        })
    }

    /// Reads the store again unless the origin is final.
    pub(crate) fn refresh(&mut self, store: &dyn KvRead) -> Result<(), StoreError> {
        if matches!(self, Self::Unknown | Self::Ceph) {
            *self = Self::read(store)?;
        }
        Ok(())
    }

    pub(crate) fn is_taken_over(self) -> bool {
        matches!(self, Self::Ceph | Self::TakenOver)
    }

    /// Adds the marker to the first value that moncluster proposes in a cluster of ceph-mon.
    pub(crate) fn mark(self, value: &mut Transaction) {
        if self == Self::Ceph {
            value.put_u64(PREFIX, MARKER, 1);
        }
    }
}

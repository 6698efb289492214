//! Numbered versions of a service in the store.

use std::fmt::Display;

use bytes::Bytes;
use mon_types::encode::{Decode, DecodeError};
use mon_types::id::Version;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::metadata::Metadata;

use super::request::{Errno, Failure};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// Store prefix for all data that only moncluster has.
pub(crate) const OWN_PREFIX: &str = "moncluster";
pub(crate) const FIRST_COMMITTED: &str = "first_committed";
pub(crate) const LAST_COMMITTED: &str = "last_committed";
/// Maximum number of versions that one value trims: the default of `paxos_service_trim_max`.
pub(crate) const TRIM_MAX: u64 = 500;

/// The versions of a service that the store holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Versions {
    pub(crate) first: Version,
    pub(crate) last: Version,
}

impl Versions {
    pub(crate) fn read(store: &dyn KvRead, prefix: &str) -> Result<Self, StoreError> {
        Ok(Self {
            first: store.read_version(prefix, FIRST_COMMITTED)?,
            last: store.read_version(prefix, LAST_COMMITTED)?,
        })
    }

    /// Writes the counters for the next version into a value. Once there are more than `keep` + `slack` versions,
    /// trims all but the newest `keep`.
    pub(crate) fn advance(self, prefix: &str, value: &mut Transaction, keep: u64, slack: u64) -> Version {
        let next = self.append(prefix, value);
        if self.last.0 > 0 && next.0 - self.first.0 > keep + slack {
            self.trim(prefix, value, next.0 - keep);
        }
        next
    }

    /// Writes the counters for the next version into a value, and trims nothing.
    pub(crate) fn append(self, prefix: &str, value: &mut Transaction) -> Version {
        let next = self.last.next();
        value.put_u64(prefix, LAST_COMMITTED, next.0);
        if self.last.0 == 0 {
            value.put_u64(prefix, FIRST_COMMITTED, next.0);
        }
        next
    }

    /// Erases the versions before `first`, but at most [`TRIM_MAX`].
    pub(crate) fn trim(self, prefix: &str, value: &mut Transaction, first: u64) {
        let first = first.min(self.first.0 + TRIM_MAX);
        for version in self.first.0..first {
            value.erase(prefix, version.to_string());
        }
        value.put_u64(prefix, FIRST_COMMITTED, first);
    }
}

/// Reads and decodes a value that must exist.
pub(crate) fn read_required<T: Decode>(store: &dyn KvRead, prefix: &str, key: &str) -> Result<T, Halt> {
    read_required_with(store, prefix, key, |bytes| T::from_stored(&bytes))
}

/// Reads a value that must exist, and decodes it with `decode`.
pub(crate) fn read_required_with<T>(
    store: &dyn KvRead,
    prefix: &str,
    key: &str,
    decode: impl FnOnce(Bytes) -> Result<T, DecodeError>,
) -> Result<T, Halt> {
    let missing = || StoreError::Damaged { what: format!("{prefix}/{key}"), why: "it is missing".into() };
    let bytes = store.read(prefix, key)?.ok_or_else(missing)?;
    Ok(decode(bytes).map_err(|error| StoreError::undecodable(prefix, key, &error))?)
}

/// Reads and decodes a value; `None` if it does not exist.
pub(crate) fn read_optional<T: Decode>(
    store: &dyn KvRead,
    prefix: &str,
    key: &str,
) -> Result<Option<T>, Halt> {
    let decoded = store.read(prefix, key)?.map(|bytes| T::from_stored(&bytes)).transpose();
    Ok(decoded.map_err(|error| StoreError::undecodable(prefix, key, &error))?)
}

/// Reads a daemon's report on its health, or checks derived from such reports. An empty value is `None`, as in ceph-mon.
/// So is one that does not decode, with a warning: the next report replaces it.
pub(crate) fn read_health<T: Decode>(cx: &mut Cx<'_>, prefix: &str, key: &str) -> Result<Option<T>, Halt> {
    let Some(bytes) = cx.store.read(prefix, key)?.filter(|bytes| !bytes.is_empty()) else { return Ok(None) };
    let warn = |error: &_| cx.out.log(Level::Warn, format!("ignoring {prefix}/{key} in the store: {error}"));
    Ok(T::from_stored(&bytes).inspect_err(warn).ok())
}

/// Reads the metadata of an OSD or a manager. As in ceph-mon, a value that does not decode counts as missing, and only
/// the command that asks for this daemon fails ([`require_metadata`]).
pub(crate) fn read_metadata(store: &dyn KvRead, prefix: &str, key: &str) -> Result<Option<Metadata>, Halt> {
    Ok(store.read(prefix, key)?.and_then(|bytes| Metadata::from_stored(&bytes).ok()))
}

/// Reads the metadata of the daemon `kind.key` for a command.
pub(crate) fn require_metadata(
    store: &dyn KvRead,
    prefix: &str,
    kind: &str,
    key: &str,
) -> Result<Metadata, Failure> {
    let bytes = store.read(prefix, key)?.ok_or_else(|| Failure::refused(Errno::ENOENT, ""))?;
    Metadata::from_stored(&bytes).map_err(|error| {
        Failure::refused(Errno::EIO, format!("{kind}.{key} metadata is corrupt: {error}; restart the daemon"))
    })
}

/// Reads the map of an epoch that a command names; `None` if it does not exist.
pub(crate) fn read_old_map<T: Decode>(
    store: &dyn KvRead,
    prefix: &str,
    epoch: &str,
) -> Result<Option<T>, Failure> {
    let decoded = store.read(prefix, epoch)?.map(|bytes| T::from_stored(&bytes)).transpose();
    decoded.map_err(|error| undecodable_map(epoch, &error))
}

/// Returns the reply to a command that names an epoch whose map does not decode. Only the command fails: a much older
/// release may have stored the map, and no decision of the monitor depends on it.
pub(crate) fn undecodable_map(epoch: impl Display, error: &DecodeError) -> Failure {
    Failure::refused(Errno::EIO, format!("cannot decode the map of epoch {epoch}: {error}"))
}

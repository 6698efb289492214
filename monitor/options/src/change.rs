//! Changes to the config database, and its history.
//!
//! ```text
//! config/<key>               the value                             key: SECTION/MASK/OPTION
//! config-history/<V>/        utime, string description             V: the config version that the change creates
//! config-history/<V>/-<key>  the old value                         absent when there was none
//! config-history/<V>/+<key>  the new value                         absent when it was removed
//! ```
//! All of these are config keys: the key/value service writes them and notifies its subscribers.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Bound;

use bytes::Bytes;
use mon_types::encode::{Decode, Encode, Reader};
use mon_types::id::Version;
use mon_types::text::{from_bytes, to_bytes};
use mon_types::time::UTime;

use crate::database::{Database, PREFIX};

/// The pending changes of the next config version. Operations in one batch see each other's changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pending {
    changes: BTreeMap<String, Option<String>>,
    description: String,
}

/// One version of the database's history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangeSet {
    /// The version that this change created.
    pub version: Version,
    pub stamp: UTime,
    /// The reason for the change; empty for ordinary changes.
    pub description: String,
    /// The old and the new value, by key.
    pub changes: BTreeMap<String, (Option<String>, Option<String>)>,
}

impl Pending {
    /// Whether there is nothing to write.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns the changed keys that start with `prefix`, each with its new value; `None` for a removal.
    pub fn changes<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, Option<&'a str>)> {
        let from = self.changes.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        from.take_while(move |(key, _)| key.starts_with(prefix))
            .map(|(key, value)| (key.as_str(), value.as_deref()))
    }

    /// Returns a key's value, including pending changes.
    #[must_use]
    pub fn value<'a>(&'a self, database: &'a Database, key: &str) -> Option<&'a str> {
        match self.changes.get(key) {
            Some(changed) => changed.as_deref(),
            None => database.stored(key),
        }
    }

    /// Sets or removes a key. Returns whether that changes anything; a no-op is not written.
    pub fn put(&mut self, database: &Database, key: &str, value: Option<String>) -> bool {
        if self.value(database, key) == value.as_deref() {
            return false;
        }
        if database.stored(key) == value.as_deref() {
            self.changes.remove(key);
        } else {
            self.changes.insert(key.into(), value);
        }
        true
    }

    /// Undoes change sets, passed from the newest to the one after version `to`. Returns whether that changes
    /// anything. (If it does not, ceph-mon attaches this reset's description to the next change.)
    pub fn reset(&mut self, database: &Database, undone: &[ChangeSet], to: Version) -> bool {
        let mut changed = false;
        for (key, (before, _)) in undone.iter().flat_map(|set| &set.changes) {
            changed |= self.put(database, key, before.clone());
        }
        if changed {
            self.description = format!("reset to {to}");
        }
        changed
    }

    /// Applies [`Database::repairs`]. Returns whether anything changed.
    pub fn repair(&mut self, database: &Database) -> bool {
        let repairs = database.repairs().iter();
        repairs.fold(false, |changed, (key, value)| self.put(database, key, value.clone()) || changed)
    }

    /// Returns the config keys to write for this version, sorted by key; `None` means erase.
    #[must_use]
    pub fn operations(
        &self,
        database: &Database,
        version: Version,
        now: UTime,
    ) -> BTreeMap<String, Option<Bytes>> {
        let history = history_prefix(version);
        let bytes = |text: &str| Some(Bytes::copy_from_slice(&to_bytes(text)));
        let mut description = now.to_bytes().to_vec();
        self.description.encode(&mut description);
        let mut operations = BTreeMap::from([(history.clone(), Some(description.into()))]);
        for (key, value) in &self.changes {
            if let Some(before) = database.stored(key) {
                operations.insert(format!("{history}-{key}"), bytes(before));
            }
            if let Some(value) = value {
                operations.insert(format!("{history}+{key}"), bytes(value));
            }
            operations.insert(format!("{PREFIX}{key}"), value.as_deref().and_then(bytes));
        }
        operations
    }
}

/// Returns the config-key prefix of a version's history.
#[must_use]
pub fn history_prefix(version: Version) -> String {
    format!("config-history/{version}/")
}

impl ChangeSet {
    /// Reads a change set from the config keys that start with [`history_prefix`], passed with their full names.
    /// Clients can write such keys, so an undecodable timestamp and description are treated as empty.
    #[must_use]
    pub fn read<'a>(version: Version, keys: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> Self {
        let prefix = history_prefix(version);
        let mut set = Self { version, ..Self::default() };
        for (key, value) in keys {
            let text = || Some(from_bytes(value).into_owned());
            let Some(rest) = key.strip_prefix(&prefix) else { continue };
            if rest.is_empty() {
                let mut input = Reader::new(value);
                let head = UTime::decode(&mut input).and_then(|at| Ok((at, String::decode(&mut input)?)));
                (set.stamp, set.description) = head.unwrap_or_default();
            } else if let Some(key) = rest.strip_prefix('-') {
                set.changes.entry(key.into()).or_default().0 = text();
            } else if let Some(key) = rest.strip_prefix('+') {
                set.changes.entry(key.into()).or_default().1 = text();
            }
        }
        set
    }

    /// Formats the change set as `config log` prints it.
    #[must_use]
    pub fn text(&self, time: &str) -> String {
        let mut out = format!("--- {} --- {time} ---", self.version);
        if !self.description.is_empty() {
            out = format!("{out} {} ---", self.description);
        }
        out.push('\n');
        for (key, (before, since)) in &self.changes {
            for (sign, text) in [('-', before), ('+', since)] {
                if let Some(text) = text {
                    // Writing to a string cannot fail.
                    let _ = writeln!(out, "{sign} {key} = {text}");
                }
            }
        }
        out
    }
}

#[cfg(test)]
mod tests;

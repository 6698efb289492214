//! The key/value service, Ceph's `KVMonitor`: config keys, and subscriptions to them.
//!
//! ```text
//! mon_config_key/<key>      the value
//! kv/N                      what version N changed; the last 50 are kept
//! moncluster/rev/<key>      le64 version that set the key | le32 crc32c of the value then
//! ```
//!
//! Only moncluster has revisions; they are used for compare-and-swap. A ceph-mon leader does not update them, which
//! the checksum reveals. The revision of such a key is derived from its content, so that compare-and-swap stays
//! safe.

mod commands;
mod subscribe;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use mon_types::id::Version;
use mon_types::kv::{Key, KvRead, PageLimit, StoreError, Transaction, format_key};
use mon_types::kv_delta::{KvDelta, StoredKvDelta};
use mon_types::text::{from_bytes, to_bytes};

pub(crate) use self::subscribe::needs_all_keys;

use super::command::Command;
use super::topic::Topic;
use super::versions::{OWN_PREFIX, Versions, read_required_with};
use super::{Round, Service};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::effect::{Effect, Halt, KvVersion};

/// Prefix of config keys in the store.
const DATA_PREFIX: &str = "mon_config_key";

pub(crate) struct Kv;

/// The loaded versions. The keys themselves stay in the store.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    versions: Versions,
    loaded: bool,
}

#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    values: BTreeMap<String, Option<Bytes>>,
    /// Keys whose new revision is returned to a client.
    returned_revisions: BTreeSet<String>,
}

impl Service for Kv {
    const NAME: &'static str = "kv";
    const COMMANDS: &'static [&'static [Command]] = &[commands::COMMANDS];
    const TOPICS: &'static [Topic] = &[subscribe::TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = ();

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut (), cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        if versions == map.versions && map.loaded {
            return Ok(false);
        }
        if map.loaded
            && let Some(changes) = changes_since(cx.store, map.versions.last, versions)?
            && !changes.is_empty()
        {
            cx.out.push(Effect::KvChanged(changes));
        }
        *map = Arc::new(Committed { versions, loaded: true });
        Ok(true)
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let mut changes = std::mem::take(&mut round.next.kv.values);
        let versions = round.maps.kv.versions;
        if changes.is_empty() && versions.last.0 > 0 {
            return Ok(());
        }
        if changes.len() > 1 && bug::is_on(Bug::BatchDropsLast) {
            changes.pop_last();
        }
        let version = versions.advance(Self::NAME, value, DELTAS_KEPT, TRIM_MIN);
        // Collect revisions separately: the store writes sorted keys much faster.
        let mut revisions = Transaction::new();
        let mut records = BytesMut::with_capacity(12 * changes.len());
        for (key, change) in &changes {
            match change {
                Some(bytes) => {
                    value.put(DATA_PREFIX, key.as_str(), bytes.clone());
                    records.put_u64_le(version.0);
                    records.put_u32_le(crc32c::crc32c(bytes));
                    revisions.put(OWN_PREFIX, revision_key(key), records.split());
                }
                None => {
                    value.erase(DATA_PREFIX, key.as_str());
                    revisions.erase(OWN_PREFIX, revision_key(key));
                }
            }
        }
        value.append(revisions);
        if bug::is_on(Bug::RemovalNotTold) {
            changes.retain(|_, change| change.is_some());
        }
        value.put_version(Self::NAME, version, mon_types::encode::Encode::to_bytes(&KvDelta(changes)));
        Ok(())
    }
}

pub(crate) fn versions(store: &dyn KvRead) -> Result<Versions, StoreError> {
    Versions::read(store, Kv::NAME)
}

/// Returns the changes after version `seen`, in order; `None` if some of them were trimmed.
pub(crate) fn changes_since(
    store: &dyn KvRead,
    seen: Version,
    versions: Versions,
) -> Result<Option<Vec<KvVersion>>, Halt> {
    if seen.next() < versions.first || seen > versions.last {
        return Ok(None);
    }
    let mut changes = Vec::new();
    for version in seen.0 + 1..=versions.last.0 {
        changes.extend(
            Some(stored_version(store, Version(version))?).filter(|it| it.delta.iter().next().is_some()),
        );
    }
    Ok(Some(changes))
}

fn stored_version(store: &dyn KvRead, version: Version) -> Result<KvVersion, Halt> {
    Ok(KvVersion {
        version,
        delta: read_required_with(store, Kv::NAME, &format_key!("{version}"), StoredKvDelta::new)?,
    })
}

/// Returns this round's changes to keys with `prefix`.
pub(crate) fn pending<'a>(
    round: &'a Round<'_>,
    prefix: &'a str,
) -> impl Iterator<Item = (&'a str, Option<&'a Bytes>)> {
    let from = round.next.kv.values.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
    from.take_while(move |(key, _)| key.starts_with(prefix))
        .map(|(key, value)| (key.as_str(), value.as_ref()))
}

/// Whether this round returns the revision of a key with this prefix to a client. Such a key must not change again in
/// the round.
pub(crate) fn is_revision_returned(round: &Round<'_>, prefix: &str) -> bool {
    let from = (Bound::Included(prefix), Bound::Unbounded);
    round.next.kv.returned_revisions.range::<str, _>(from).next().is_some_and(|key| key.starts_with(prefix))
}

/// Returns a key's value, including this round's changes.
pub(crate) fn value(round: &Round<'_>, key: &str) -> Result<Option<Bytes>, StoreError> {
    match round.next.kv.values.get(key) {
        Some(change) => Ok(change.clone()),
        None => round.store.read(DATA_PREFIX, key),
    }
}

/// Sets a key, or removes it if `value` is `None`.
pub(crate) fn set(round: &mut Round<'_>, key: &str, value: Option<Bytes>) {
    round.next.kv.values.insert(key.into(), value);
}

fn revision_key(key: &str) -> Key {
    Key::const_new("rev/") + key
}

/// Returns the revision of a key with this value; 0 if the key does not exist.
fn revision(store: &dyn KvRead, key: &str, value: Option<&Bytes>) -> Result<u64, StoreError> {
    let Some(value) = value else { return Ok(0) };
    let checksum = crc32c::crc32c(value);
    if let Some(record) = store.read(OWN_PREFIX, &revision_key(key))?
        && let Some((version, rest)) = record.split_first_chunk::<8>()
        && rest == checksum.to_le_bytes()
    {
        return Ok(u64::from_le_bytes(*version));
    }
    Ok(UNTRACKED | u64::from(checksum))
}

/// Visits the keys with `prefix` that sort after `after`, in order.
pub(crate) fn for_each_key(
    store: &dyn KvRead,
    prefix: &str,
    after: &str,
    visit: &mut dyn FnMut(&str, &Bytes) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    let wanted = to_bytes(prefix);
    // The next possible key is the same one followed by a zero byte.
    let mut next = Some(if to_bytes(after) < wanted || after.is_empty() {
        prefix.to_owned()
    } else {
        format!("{after}\0")
    });
    // Many prefixes have only a few keys.
    let mut limit = PageLimit { keys: 4, ..PAGE };
    while let Some(start) = next {
        let page = store.scan_page(DATA_PREFIX, &start, limit)?;
        for (key, value) in &page {
            if !to_bytes(key).starts_with(&wanted) || visit(key, value).is_break() {
                return Ok(());
            }
        }
        next = limit.next_start(&page);
        limit.keys = PAGE.keys.min(4 * limit.keys);
    }
    Ok(())
}

/// Returns the keys with `prefix` in order, with what `keep` takes from each value, and the version that they belong
/// to. In a job the store advances meanwhile, so the changes of each new version are applied to the keys read so far.
fn read_keys<T>(
    store: &dyn KvRead,
    prefix: &str,
    keep: impl Fn(&Bytes) -> T,
) -> Result<(Version, impl Iterator<Item = (String, T)>), Halt> {
    let (mut found, mut seen) = (BTreeMap::new(), versions(store)?.last);
    let (wanted, mut next) = (to_bytes(prefix), Some(prefix.to_owned()));
    while let Some(start) = next {
        let page = store.scan_page(DATA_PREFIX, &start, PAGE)?;
        next = PAGE.next_start(&page).filter(|next| to_bytes(next).starts_with(&wanted));
        let page = page.iter().map(|(key, value)| (to_bytes(key), value));
        let page = page.take_while(|(key, _)| key.starts_with(&wanted));
        found.extend(page.map(|(key, value)| (key.into_owned(), keep(value))));
        let newest = versions(store)?;
        let trimmed = || StoreError::Backend(format!("the config keys of version {seen} are trimmed"));
        for version in changes_since(store, seen, newest)?.ok_or_else(trimmed)? {
            for change in version.changes(prefix) {
                let key = to_bytes(&change.key).into_owned();
                match change.value {
                    Some(value) => found.insert(key, keep(&value)),
                    None => found.remove(&key),
                };
            }
        }
        seen = newest.last;
    }
    Ok((seen, found.into_iter().map(|(key, value)| (from_bytes(&key).into_owned(), value))))
}

/// Added to the checksum to make a revision. It is larger than any version, and exact in a JSON number.
const UNTRACKED: u64 = 1 << 52;
/// Number of versions whose changes are kept for subscribers that reconnect (`KVMonitor`: 50).
const DELTAS_KEPT: u64 = 50;
/// Surplus versions are trimmed in one batch once there are more than this.
const TRIM_MIN: u64 = 25;
/// The most that one scan reads.
const PAGE: PageLimit = PageLimit { keys: 256, bytes: 1 << 20 };

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::encode::Encode;

    use super::*;

    #[test]
    fn a_missing_version_is_damage_and_a_trimmed_one_is_not() {
        let (store, mut write) = (MemoryStore::new(), Transaction::new());
        for version in [5, 7] {
            write.put_version(Kv::NAME, Version(version), KvDelta([("k".into(), None)].into()).to_bytes());
        }
        store.apply(&[write], true).unwrap();
        let versions = Versions { first: Version(5), last: Version(7) };
        let since = |seen| changes_since(&store, Version(seen), versions).map(|all| all.map(|all| all.len()));
        assert!(matches!((since(6), since(3)), (Ok(Some(1)), Ok(None))));
        assert!(matches!(since(4), Err(Halt::StoreDamaged(_))), "watchers would miss a change");
    }
}

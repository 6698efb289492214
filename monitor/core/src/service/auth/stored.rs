//! The versions and full copies of the auth database in the store.
//!
//! A ceph-mon leader trims all but the newest `2 * paxos_max_join_drift` versions, together with their full copies,
//! and does not check that one is left (`AuthMonitor::get_trim_to`). So the newest copy must never be older than that.
//! Earlier versions of moncluster let it age, and their stores may have an old copy or none.

use std::collections::BTreeMap;

use bytes::Bytes;
use mon_options::opt;
use mon_types::encode::{Decode, Encode};
use mon_types::entity::EntityType;
use mon_types::id::Version;
use mon_types::key_server::{
    AuthChange, AuthFull, AuthIncremental, KeyServerChange, KeyServerData, StoredAuthFull,
};
use mon_types::kv::{KvRead, Op, StoreError, Transaction};
use mon_types::time::UTime;

use super::checks::Findings;
use super::{Auth, Committed, stored_release};
use crate::effect::Halt;
use crate::job::Job;
use crate::service::versions::{FIRST_COMMITTED, TRIM_MAX, Versions, read_required};
use crate::service::{Round, Service, View};

/// The encoding of the keys, `format_version` (3 since Nautilus: with bootstrap keys for rbd-mirror).
const FORMAT_VERSION: u64 = 3;
const KEY_FULL_LATEST: &str = "full_latest";
/// The maximum number of versions between full copies (`paxos_stash_full_interval`).
const FULL_INTERVAL_MAX: u64 = 25;
/// Surplus versions are trimmed in one batch once there are more than this.
const TRIM_MIN: u64 = 25;
/// A full copy of this many keys takes about as long as one OSD of an epoch, so the same setting decides on a job.
const KEYS_PER_OSD: usize = 10;

const NAMELESS: &str =
    "dropping a key without an entity name, which ceph-mon has stored; no client can use it";
const RECOVERED: &str =
    "the full copy of the auth database was trimmed; recovered the keys from the Paxos log";

impl Committed {
    /// Advances to the newest of `versions`. Returns the warnings for the log.
    pub(super) fn load(&mut self, store: &dyn KvRead, versions: Versions) -> Result<Vec<&'static str>, Halt> {
        let mut warnings = Vec::new();
        let mut reader = Reader { store, first: versions.first, trimmed: None };
        let full = store.read_version(Auth::NAME, KEY_FULL_LATEST)?;
        let mut from = self.versions.last;
        if from.0 == 0 || from > versions.last || (from.next() < versions.first && from < full) {
            let StoredAuthFull { full: state, had_nameless } = match full.0 {
                0 => StoredAuthFull::default(),
                _ => reader.read(full, &format!("full_{full}"))?,
            };
            warnings.extend(had_nameless.then_some(NAMELESS));
            self.findings = Findings::of(&state.keys);
            self.keys = state.keys;
            self.max_global_id = state.max_global_id;
            from = full;
        }
        for version in from.0 + 1..=versions.last.0 {
            for change in &reader.read::<AuthIncremental>(Version(version), &version.to_string())?.0 {
                match change {
                    AuthChange::MaxGlobalId(id) => self.max_global_id = *id,
                    AuthChange::Keys(KeyServerChange::Nothing { .. }) => warnings.push(NAMELESS),
                    AuthChange::Keys(change) => {
                        self.keys.apply(change);
                        self.findings.apply(change);
                    }
                }
            }
            self.keys.version = version;
        }
        self.full = full;
        self.versions = versions;
        warnings.extend(reader.trimmed.map(|_| RECOVERED));
        Ok(warnings)
    }

    fn put_full(&self, keys: KeyServerData, value: &mut Transaction) {
        let (last, full) = (self.versions.last, AuthFull { max_global_id: self.max_global_id, keys });
        value.put(Auth::NAME, format!("full_{last}"), full.to_bytes());
        value.put_u64(Auth::NAME, KEY_FULL_LATEST, last.0);
    }

    fn put_version(&self, changes: Vec<AuthChange>, value: &mut Transaction) {
        let next = self.versions.append(Auth::NAME, value);
        value.put_version(Auth::NAME, next, AuthIncremental(changes).to_bytes());
    }
}

/// Returns whether the full copy is trimmed, or so old that a ceph-mon leader would trim it.
pub(super) fn is_full_overdue(view: &View<'_>) -> bool {
    let Committed { versions, full, .. } = *view.maps.auth;
    versions.last.0 - full.0 > versions_kept(view) || full.0.max(1) < versions.first.0
}

fn versions_kept(view: &View<'_>) -> u64 {
    view.option(opt::PAXOS_MAX_JOIN_DRIFT).unsigned_abs().saturating_mul(2).max(1)
}

/// Adds the next version to a value, with a full copy or a trim if one is due.
pub(super) fn encode(round: &mut Round<'_>, changes: Vec<AuthChange>, value: &mut Transaction) {
    let view = &round.view;
    let (map, kept) = (&view.maps.auth, versions_kept(view));
    let Versions { first, last } = map.versions;
    if last.0 == 0 {
        value.put_u64(Auth::NAME, "format_version", FORMAT_VERSION);
    } else if last.0 - map.full.0 >= kept.min(FULL_INTERVAL_MAX) || is_full_overdue(view) {
        let (committed, release) = (map.clone(), stored_release(view));
        let full_copy = move || {
            let (mut keys, mut value) = (committed.keys.clone(), Transaction::new());
            keys.convert_to_release(release);
            committed.put_full(keys, &mut value);
            value
        };
        if map.keys.secrets.size() > KEYS_PER_OSD * view.settings.osdmap_inline_entries_max {
            round.next.rest = Some(Job::value_remainder(round.next.rest.take(), move || Ok(full_copy())));
        } else {
            value.append(full_copy());
        }
    }
    // Only versions that a committed full copy covers may be removed.
    let to = map.full.0.min(last.next().0.saturating_sub(kept)).min(first.0 + TRIM_MAX);
    if to > first.0 + TRIM_MIN {
        for version in first.0..to {
            value.erase(Auth::NAME, version.to_string());
            value.erase(Auth::NAME, format!("full_{version}"));
        }
        value.put_u64(Auth::NAME, FIRST_COMMITTED, to);
    }
    map.put_version(changes, value);
}

/// Adds a version to a value that raises the highest reserved global ID, and a full copy.
pub(crate) fn skip_global_ids(
    store: &dyn KvRead,
    raise: impl FnOnce(u64) -> u64,
    value: &mut Transaction,
) -> Result<(), Halt> {
    let mut map = Committed::default();
    map.load(store, Versions::read(store, Auth::NAME)?)?;
    map.put_full(map.keys.clone(), value);
    map.put_version(vec![AuthChange::MaxGlobalId(raise(map.max_global_id))], value);
    Ok(())
}

/// Whether the newest service key of the OSDs in a store has expired, so that running daemons may have others.
pub(crate) fn have_service_keys_expired(store: &dyn KvRead, now: UTime) -> Result<bool, Halt> {
    let mut map = Committed::default();
    map.load(store, Versions::read(store, Auth::NAME)?)?;
    let newest = map.keys.rotating.get(&EntityType::Osd).and_then(|keys| keys.secrets.values().next_back());
    Ok(newest.is_some_and(|secret| secret.expires <= now))
}

/// Reads versions and full copies, also trimmed ones that the Paxos log still has.
struct Reader<'a> {
    store: &'a dyn KvRead,
    first: Version,
    /// What the values in the Paxos log wrote under `auth/`, read on first use.
    trimmed: Option<BTreeMap<String, Bytes>>,
}

impl Reader<'_> {
    fn read<T: Decode>(&mut self, version: Version, key: &str) -> Result<T, Halt> {
        if version >= self.first {
            return read_required(self.store, Auth::NAME, key);
        }
        let trimmed = match &mut self.trimmed {
            Some(trimmed) => trimmed,
            empty @ None => empty.insert(puts_in_paxos_log(self.store)?),
        };
        let bytes = trimmed.get(key).ok_or_else(|| StoreError::AuthDatabaseLost { key: key.into() })?;
        Ok(T::from_stored(bytes).map_err(|error| StoreError::undecodable(Auth::NAME, key, &error))?)
    }
}

fn puts_in_paxos_log(store: &dyn KvRead) -> Result<BTreeMap<String, Bytes>, Halt> {
    let (Versions { first, last }, mut puts) = (Versions::read(store, "paxos")?, BTreeMap::new());
    for version in first.0.max(1)..=last.0 {
        for op in read_required::<Transaction>(store, "paxos", &version.to_string())?.ops() {
            if let Op::Put { prefix, key, value } = op
                && prefix == Auth::NAME
            {
                puts.insert(key.to_string(), value.clone());
            }
        }
    }
    Ok(puts)
}

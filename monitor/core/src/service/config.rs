//! The configuration database, Ceph's `ConfigMonitor`: options for the whole cluster, and their history.
//!
//! ```text
//! mon_config_key/config/SECTION/MASK/OPTION    the value
//! mon_config_key/config-history/N/...          what version N has changed
//! config/last_committed                        N; the service stores nothing else for a version
//! ```
//! The first two are config keys and are written through that service. The crate `mon-options` defines the options,
//! their valid values, and which entities a setting applies to.

mod change;
mod location;
mod origin;
mod query;
mod settings;
mod subscribe;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};

use mon_options::{Code, Database, PREFIX, Pending, Refused, Schema};
use mon_types::id::Version;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::release::Release;

pub(crate) use self::location::{CrushIndex, EntityLocation};
pub(crate) use self::origin::Origin;
pub use self::settings::stored_options;
pub(crate) use self::settings::{own_values, settings};
pub(crate) use self::subscribe::handle_get_config;

use super::command::Command;
use super::handler::Handler;
use super::mgr::options;
use super::request::{Errno, Failure};
use super::topic::Topic;
use super::versions::Versions;
use super::{Round, Service, View, kv};
use crate::cx::Cx;
use crate::effect::Halt;

/// The service.
pub(crate) struct ConfigDb;

/// The committed database.
#[derive(Debug, Default)]
pub(crate) struct Committed {
    versions: Versions,
    /// The config-key version at which `stored` was read; `None` before the first read.
    keys: Option<Version>,
    /// Settings by key, without `config/`.
    stored: Arc<BTreeMap<String, String>>,
    /// Parsed from `stored` when first needed.
    database: OnceLock<Arc<Database>>,
}

/// The pending changes of a round.
#[derive(Debug, Default, Clone)]
pub(crate) struct Changes {
    pending: Pending,
    /// Whether the round has a reset, which needs a version of its own.
    is_reset: bool,
}

/// In-memory state of this monitor.
#[derive(Debug, Default)]
pub(crate) struct Live {
    pub(crate) crush: CrushIndex,
    /// On the leader: a `config reset` that continues in the next turn.
    reset: Option<change::Reset>,
}

impl Committed {
    fn database(&self, release: Release) -> &Database {
        self.database.get_or_init(|| Database::load_shared(self.stored.clone(), &Schema::new(release)).into())
    }

    /// Returns the newest version. An empty database is at version 1.
    fn last(&self) -> Version {
        self.versions.last.max(FIRST)
    }
}

impl Service for ConfigDb {
    const NAME: &'static str = "config";
    const COMMANDS: &'static [&'static [Command]] = &[query::COMMANDS, change::COMMANDS];
    const MESSAGES: &'static [Handler] =
        &[handler!(Query, GetConfig, |read, _, asked| Ok(Some(handle_get_config(read, asked).into())))];
    const TOPICS: &'static [Topic] = &[subscribe::TOPIC];
    type Map = Committed;
    type Next = Changes;
    type Live = Live;

    fn version(map: &Committed) -> Version {
        map.versions.last
    }

    fn refresh(map: &mut Arc<Committed>, _: &mut Live, cx: &mut Cx<'_>) -> Result<bool, Halt> {
        let versions = Versions::read(cx.store, Self::NAME)?;
        let keys = kv::versions(cx.store)?;
        if versions == map.versions && map.keys == Some(keys.last) {
            return Ok(false);
        }
        let changed = stored_since(map, cx.store, keys)?;
        let is_new = versions != map.versions || changed.is_some();
        let (stored, database) = match changed {
            Some(stored) => (stored.into(), OnceLock::new()),
            None => (map.stored.clone(), map.database.clone()),
        };
        *map = Arc::new(Committed { versions, keys: Some(keys.last), stored, database });
        Ok(is_new)
    }

    fn upkeep(round: &mut Round<'_>) -> Result<(), Halt> {
        if !database(&round.view).repairs().is_empty() {
            // If it conflicts with this round, it is done at the next tick.
            change::change(round, "", |pending, database| pending.repair(database));
        }
        Ok(())
    }

    fn encode(round: &mut Round<'_>, value: &mut Transaction) -> Result<(), Halt> {
        let Changes { pending, .. } = std::mem::take(&mut round.next.config);
        let mut versions = round.maps.config.versions;
        if versions.last.0 == 0 {
            // ceph-mon does not serve reads from a service that has no version.
            let first = versions.advance(Self::NAME, value, VERSIONS_KEPT, TRIM_MIN);
            versions = Versions { first, last: first };
        }
        if pending.is_empty() {
            return Ok(());
        }
        let version = versions.advance(Self::NAME, value, VERSIONS_KEPT, TRIM_MIN);
        for (key, change) in pending.operations(database(&round.view), version, round.now.wall) {
            // The settings themselves are in the store already, and `config-key` may have changed them since.
            if !key.starts_with(PREFIX) {
                kv::set(round, &key, change);
            }
        }
        Ok(())
    }
}

/// Returns the updated settings, or `None` if nothing has changed.
fn stored_since(
    map: &Committed,
    store: &dyn KvRead,
    keys: Versions,
) -> Result<Option<BTreeMap<String, String>>, Halt> {
    let changes = match map.keys {
        Some(seen) => kv::changes_since(store, seen, keys)?,
        None => None,
    };
    let Some(changes) = changes else {
        return Ok(Some(read_all(store)?).filter(|stored| *stored != *map.stored));
    };
    let mut stored = None;
    for change in changes.iter().flat_map(|version| version.changes(PREFIX)) {
        let key = &change.key[PREFIX.len()..];
        let stored = stored.get_or_insert_with(|| BTreeMap::clone(&map.stored));
        match change.value {
            Some(value) => stored.insert(key.into(), text(&value)),
            None => stored.remove(key),
        };
    }
    Ok(stored)
}

/// Reads all stored settings, by key.
fn read_all(store: &dyn KvRead) -> Result<BTreeMap<String, String>, StoreError> {
    let mut stored = BTreeMap::new();
    kv::for_each_key(store, PREFIX, "", &mut |key, value| {
        stored.insert(key[PREFIX.len()..].to_owned(), text(value));
        ControlFlow::Continue(())
    })?;
    Ok(stored)
}

fn text(bytes: &[u8]) -> String {
    mon_types::text::from_bytes(bytes).into_owned()
}

/// Returns the committed database.
fn database<'a>(view: &View<'a>) -> &'a Database {
    view.maps.config.database(view.identity.release)
}

/// Returns every value that the administrator has given an option: at this monitor, or in any section of the database.
pub(crate) fn values_anywhere<'a, T: mon_options::Value + 'a>(
    view: &View<'a>,
    key: mon_options::Key<T>,
) -> impl Iterator<Item = T> + use<'a, T> {
    let (name, row, release) = (key.name(), key.row(), view.identity.release);
    let stored = database(view).in_dump_order().filter(move |found| found.setting.name == name);
    let stored =
        stored.filter_map(move |found| T::from_normal(&row.normalize(&found.setting.value, release).ok()?));
    key.find(&view.settings.options).into_iter().chain(stored)
}

impl From<Code> for Errno {
    fn from(code: Code) -> Self {
        match code {
            Code::Invalid => Self::EINVAL,
            Code::OutOfRange => Self::ERANGE,
            Code::NotFound => Self::ENOENT,
        }
    }
}

impl From<Refused> for Failure {
    fn from(Refused { code, message }: Refused) -> Self {
        Self::refused(code.into(), message)
    }
}

const FIRST: Version = Version(1);
/// Versions that are kept besides the newest, as in Ceph.
const VERSIONS_KEPT: u64 = 5;
/// Old versions are trimmed in one batch once there are more than this (`paxos_service_trim_min`: 250).
const TRIM_MIN: u64 = 250;

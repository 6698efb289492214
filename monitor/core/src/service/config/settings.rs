//! This monitor's effective options: the config database overrides local defaults, and local values override both.

use std::collections::BTreeMap;

use mon_options::{Database, Entity, Key, Row, Schema, Stored, Update, Value, opt};
use mon_types::entity::{EntityName, EntityType};
use mon_types::kv::{KvRead, StoreError};
use mon_types::release::Release;

use super::subscribe::with_entity;
use super::{CrushIndex, Origin, read_all};
use crate::config::{Identity, Settings};
use crate::service::{Maps, View};

/// Reads a monitor's options from its store before it starts. Masks with a CRUSH location apply only once it runs.
///
/// # Errors
/// When the store cannot be read.
pub fn stored_options(store: &dyn KvRead, name: &str, release: Release) -> Result<Stored, StoreError> {
    let (name, location, crush_types) = (format!("mon.{name}"), BTreeMap::new(), BTreeMap::new());
    let entity = Entity { name: &name, location: &location, device_class: "", crush_types: &crush_types };
    let values = Database::load(read_all(store)?, &Schema::new(release)).values(&entity);
    Ok(Stored { values, is_taken_over: Origin::read(store)?.is_taken_over() })
}

/// Returns the config database's values for this monitor.
pub(crate) fn own_values(identity: &Identity, maps: &Maps, crush: &CrushIndex) -> BTreeMap<String, String> {
    let name = EntityName::new(EntityType::Mon, &identity.name);
    // CRUSH has short host names.
    let host = identity.metadata.get("hostname").and_then(|name| name.split('.').next());
    let place = crush.locate(&name, host.unwrap_or_default());
    with_entity(maps, &name, &place, |entity| maps.config.database(identity.release).values(entity))
}

/// Merges the daemon's settings with the stored options.
pub(crate) fn settings(local: &Settings, stored: &Stored, release: Release) -> Settings {
    let mut options = BTreeMap::new();
    if stored.is_taken_over {
        options.insert(opt::AUTH_ALLOW_INSECURE_GLOBAL_ID_RECLAIM.name().to_owned(), "true".to_owned());
    }
    options.extend(local.option_defaults.clone());
    // The stored public_network never changes the monitor's address, but OSD_UNREACHABLE uses it: cephadm sets it
    // only in the database.
    let applies = |row: &&Row| row.update == Update::Runtime || row.name == opt::PUBLIC_NETWORK.name();
    // `config set --force` stores any text.
    options.extend(stored.values.iter().filter_map(|(name, text)| {
        let row = mon_options::row(name).filter(applies)?;
        Some((row.name.to_owned(), row.normalize(text, release).ok()?))
    }));
    options.extend(local.options.clone());
    let mut settings = local.clone();
    settings.set_options(options);
    settings
}

impl View<'_> {
    /// Returns this monitor's value of an option.
    pub(crate) fn option<T: Value>(&self, key: Key<T>) -> T {
        key.find(&self.settings.options).unwrap_or_else(|| key.default(self.identity.release))
    }
}

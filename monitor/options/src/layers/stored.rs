//! The config database as a source of options.

use std::collections::BTreeMap;

use super::{Options, canonical_name};
use crate::opt::{self, Support};
use crate::row::{Kind, Update};
use crate::source::{Source, Stored};

impl Options {
    /// Applies the stored options at startup.
    pub fn load_stored(&mut self, stored: Stored) {
        self.replace_stored(stored, &[Update::Runtime, Update::Restart]);
    }

    /// Applies a change of the config database to a running monitor. Returns a notice for each new value that does not
    /// take effect now.
    pub fn update_stored(&mut self, stored: Stored) -> Vec<String> {
        let changed =
            stored.values.iter().filter(|(name, value)| self.stored.values.get(*name) != Some(*value));
        let notices = changed.filter_map(|(name, _)| match opt::support(name) {
            Support::NoEffect(reason) => Some(opt::no_effect_notice(name, reason)),
            Support::Honored(row) if row.update == Update::Restart => {
                Some(format!("{name} changed in the config database: restart this monitor to apply it"))
            }
            Support::Honored(_) | Support::OtherDaemon | Support::Unknown => None,
        });
        let notices = notices.collect();
        self.replace_stored(stored, &[Update::Runtime]);
        notices
    }

    fn replace_stored(&mut self, stored: Stored, applied: &[Update]) {
        let applies = |name: &str| opt::row(name).is_none_or(|row| applied.contains(&row.update));
        self.values.retain(|name, layers| {
            if applies(name) {
                layers.remove(&Source::Database);
            }
            !layers.is_empty()
        });
        for (name, value) in &stored.values {
            if let Some(name) = canonical_name(name).filter(|name| applies(name)) {
                self.values.entry(name).or_default().insert(Source::Database, value.clone());
            }
        }
        let reclaim = opt::AUTH_ALLOW_INSECURE_GLOBAL_ID_RECLAIM;
        match stored.is_taken_over {
            true => self.set_derived(reclaim, "true"),
            false => self.unset(reclaim.name(), &Source::Default),
        }
        self.stored = stored;
    }

    /// Returns the stored options as last applied.
    #[must_use]
    pub fn stored(&self) -> &Stored {
        &self.stored
    }

    /// Returns the values in the config database that this monitor has not applied: invalid ones, and those that
    /// are read only at startup or only from local sources.
    #[must_use]
    pub fn ignored_database(&self) -> BTreeMap<String, String> {
        let is_ignored = |(name, value): &(&String, &String)| {
            canonical_name(name).is_some_and(|name| {
                self.values.get(name).and_then(|layers| layers.get(&Source::Database)) != Some(*value)
            })
        };
        self.stored
            .values
            .iter()
            .filter(is_ignored)
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    /// Returns the normalized values from sources that override the config database.
    #[must_use]
    pub fn above_database(&self) -> BTreeMap<String, String> {
        self.values_from(|source| *source > Source::Database)
    }

    /// Returns the normalized values of `--default-NAME`, which the config database overrides.
    #[must_use]
    pub fn below_database(&self) -> BTreeMap<String, String> {
        self.values_from(|source| *source == Source::DefaultFlag)
    }

    fn values_from(&self, is_wanted: impl Fn(&Source) -> bool) -> BTreeMap<String, String> {
        let rows =
            self.values.keys().filter_map(|name| opt::row(name)).filter(|row| row.kind != Kind::Secret);
        rows.filter_map(|row| {
            let (_, text) = self.layers(row.name).rfind(|(source, _)| is_wanted(source))?;
            Some((row.name.to_owned(), self.expand(&text)))
        })
        .collect()
    }
}

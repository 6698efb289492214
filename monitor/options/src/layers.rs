//! The options of one monitor: the values from every [`Source`], and the value in effect.

mod expand;
mod show;
mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use mon_types::release::Release;

use crate::conf::{Sections, normal_name};
use crate::opt::{self, Support};
use crate::row::{Group, Key, Kind, Row, Value, variable_name};
use crate::source::{Source, Stored};
use crate::spec::OptionSpec;
use crate::table::Table;
use crate::value::{self, BadValue};

/// The monitor that options are read for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MonName {
    /// The name without `mon.`.
    pub id: String,
    /// The cluster name in paths, usually `ceph`.
    pub cluster: String,
}

/// A value that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{option} = '{value}' ({origin}): {why}")]
pub struct InvalidOption {
    pub option: String,
    pub value: String,
    pub origin: String,
    pub why: String,
}

/// The options of one monitor.
#[derive(Clone)]
pub struct Options {
    who: MonName,
    /// For `$host` and `$pid`.
    process: (String, u32),
    /// Values as they were given, also those of Ceph's options that have no row.
    values: BTreeMap<&'static str, BTreeMap<Source, String>>,
    unknown: BTreeSet<String>,
    /// `mon addr` in the `[mon.ID]` sections of ceph.conf, by ID.
    mon_addrs: BTreeMap<String, String>,
    /// Whether the command line is that of `ceph-mon`.
    as_ceph_mon: bool,
    stored: Stored,
}

/// Shown instead of a secret.
const HIDDEN: &str = "(hidden)";

/// Options that no supported release has, and that are common in files for older releases and other daemons.
const TOLERATED: &[&str] = &[
    "mon_addr",
    "no_mon_config",
    "debug_*",
    "osd_*",
    "mds_*",
    "mgr_*",
    "mgr/*",
    "rgw_*",
    "rbd_*",
    "client_*",
    "rocksdb_*",
    "bluestore_*",
    "objecter_*",
];

impl fmt::Debug for Options {
    /// Omits the values, which include secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options").field("who", &self.who).field("set", &self.values.keys()).finish()
    }
}

impl Options {
    /// All options at their defaults.
    #[must_use]
    pub fn new(who: MonName) -> Self {
        Self {
            who,
            process: Default::default(),
            values: BTreeMap::new(),
            unknown: BTreeSet::new(),
            mon_addrs: BTreeMap::new(),
            as_ceph_mon: false,
            stored: Stored::default(),
        }
    }

    /// Sets what `$host` and `$pid` expand to.
    #[must_use]
    pub fn in_process(mut self, host: String, pid: u32) -> Self {
        self.set("host", &host, Source::Default);
        Self { process: (host, pid), ..self }
    }

    /// Marks the command line as that of `ceph-mon`, on which invalid values are not fatal.
    #[must_use]
    pub fn given_to_ceph_mon(self, as_ceph_mon: bool) -> Self {
        Self { as_ceph_mon, ..self }
    }

    #[must_use]
    pub fn who(&self) -> &MonName {
        &self.who
    }

    /// Returns the release whose defaults and value syntax apply: `mon_release`, or the newest.
    #[must_use]
    pub fn release(&self) -> Release {
        let mut layers =
            self.values.get(opt::MON_RELEASE.name()).into_iter().flat_map(BTreeMap::values).rev();
        layers.find_map(|text| text.parse().ok()).unwrap_or(Release::Tentacle)
    }

    /// Records the value of one source, without validating it. Returns false for an unknown option.
    pub fn set(&mut self, name: &str, value: impl Into<String>, source: Source) -> bool {
        let name = normal_name(name);
        if let Some(known) = canonical_name(&name) {
            self.values.entry(known).or_default().insert(source, value.into());
        } else if !TOLERATED.iter().any(|pattern| opt::no_effect::matches(pattern, &name)) {
            self.unknown.insert(name);
            return false;
        }
        true
    }

    /// Removes the value of one source.
    pub fn unset(&mut self, name: &str, source: &Source) {
        let Some(name) = canonical_name(name) else { return };
        if let Some(layers) = self.values.get_mut(name) {
            layers.remove(source);
        }
        self.values.retain(|_, layers| !layers.is_empty());
    }

    /// Removes the value in effect, so that the next source applies. Returns whether there was one.
    pub fn unset_highest(&mut self, name: &str) -> bool {
        let source = self.highest(name).map(|(source, _)| source.clone());
        source.inspect(|source| self.unset(name, source)).is_some()
    }

    /// Sets a default that depends on the store.
    pub fn set_derived<T: Value>(&mut self, key: Key<T>, value: &str) {
        self.set(key.name(), value, Source::Default);
    }

    /// Records the sections of a ceph.conf that apply to this monitor.
    pub fn set_from_ceph_conf(&mut self, conf: &Sections, path: &Path) {
        let sections = ["global".to_owned(), "mon".to_owned(), format!("mon.{}", self.who.id)];
        for (section, name) in (0..).zip(&sections) {
            for entry in conf.get(name).into_iter().flatten() {
                self.set(
                    &entry.key,
                    &entry.value,
                    Source::CephConf { section, path: path.into(), line: entry.line },
                );
            }
        }
        for (section, entries) in conf {
            let addr =
                entries.iter().rfind(|entry| entry.key == "mon_addr").filter(|addr| !addr.value.is_empty());
            if let Some((id, addr)) = section.strip_prefix("mon.").zip(addr) {
                self.mon_addrs.insert(id.into(), addr.value.clone());
            }
        }
    }

    /// Records the `MON_*` environment variables.
    pub fn set_from_environment(&mut self, variable: impl Fn(&str) -> Option<String>) {
        for row in opt::rows() {
            let found = row.names().map(variable_name).find_map(|name| Some((variable(&name)?, name)));
            if let Some((value, name)) = found {
                self.set(row.name, value, Source::Environment(name));
            }
        }
    }

    /// Returns the monitor IDs and addresses from the `[mon.ID]` sections of ceph.conf.
    pub fn mon_addrs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.mon_addrs.iter().map(|(name, addr)| (name.as_str(), addr.as_str()))
    }

    /// Returns the names that were set but are not known options.
    pub fn unknown(&self) -> impl Iterator<Item = &str> {
        self.unknown.iter().map(String::as_str)
    }

    /// Returns a notice for each option that is set and has no effect.
    pub fn without_effect(&self) -> impl Iterator<Item = String> + '_ {
        self.values.keys().filter_map(|name| match opt::support(name) {
            Support::NoEffect(reason) => Some(opt::no_effect_notice(name, reason)),
            Support::Honored(_) | Support::OtherDaemon | Support::Unknown => None,
        })
    }

    /// Validates type and range of every value in effect.
    ///
    /// # Errors
    /// The first invalid value.
    pub fn check(&self) -> Result<(), InvalidOption> {
        for row in self.values.keys().filter_map(|name| opt::row(name)) {
            let Some((_, text)) = self.highest(row.name) else { continue };
            self.normalize(row.name, &self.expand(text)).map_err(|bad| self.invalid_row(row, bad.message))?;
        }
        Ok(())
    }

    /// Drops an invalid value so that the next source applies, if ceph-mon would start with that value too. Returns
    /// whether it did. ceph-mon does not read moncluster's own options in ceph.conf or in the environment, and rejects them as flags.
    pub fn ignore(&mut self, name: &str) -> bool {
        let Some((row, (source, _))) = opt::row(name).zip(self.highest(name)) else { return false };
        // A default would open another store, make a learner vote, or loosen the access to the endpoint or to backups.
        let has_safe_default = ![opt::MON_DATA.name(), opt::MON_LEARNER.name()].contains(&row.name)
            && ![Group::Http, Group::Backup].contains(&row.group);
        let ignore = match source {
            Source::Database => true,
            Source::CephConf { .. } => has_safe_default,
            Source::Environment(_) => has_safe_default && self.as_ceph_mon,
            Source::DefaultFlag | Source::CephArgs => has_safe_default && row.is_cephs,
            Source::CommandLine => has_safe_default && row.is_cephs && self.as_ceph_mon,
            Source::Default | Source::Yaml(_) | Source::Override => false,
        };
        ignore && self.unset_highest(name)
    }

    /// Returns the effective value.
    #[must_use]
    pub fn get<T: Value>(&self, key: Key<T>) -> T {
        self.value(key.name()).and_then(|text| T::from_normal(&text)).unwrap_or_default()
    }

    /// Whether any source sets the option.
    #[must_use]
    pub fn is_set<T: Value>(&self, key: Key<T>) -> bool {
        self.highest(key.name()).is_some_and(|(source, _)| *source != Source::Default)
    }

    /// Returns the source of the value in effect; `None` if no source sets the option.
    #[must_use]
    pub fn source<T: Value>(&self, key: Key<T>) -> Option<&Source> {
        self.highest(key.name()).map(|(source, _)| source)
    }

    /// Whether an option has the same value in effect as in `other`.
    #[must_use]
    pub fn has_same_value(&self, other: &Self, name: &str) -> bool {
        canonical_name(name).is_none_or(|name| self.value(name) == other.value(name))
    }

    /// Returns the effective value; `None` if it is empty.
    #[must_use]
    pub fn text(&self, key: Key<String>) -> Option<String> {
        Some(self.get(key)).filter(|text| !text.is_empty())
    }

    #[must_use]
    pub fn path(&self, key: Key<String>) -> Option<PathBuf> {
        self.text(key).map(PathBuf::from)
    }

    /// Returns an integer option as a narrower or unsigned type.
    ///
    /// # Errors
    /// When the value does not fit.
    pub fn integer<T: TryFrom<i64>>(&self, key: Key<i64>) -> Result<T, InvalidOption> {
        T::try_from(self.get(key)).map_err(|_| self.invalid(key, "out of range"))
    }

    /// Parses a text option.
    ///
    /// # Errors
    /// The error of `parse`, with the option's name and source.
    pub fn parse<T, E: fmt::Display>(
        &self,
        key: Key<String>,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<T, InvalidOption> {
        parse(&self.get(key)).map_err(|why| self.invalid(key, why))
    }

    /// Parses a text option unless it is empty.
    ///
    /// # Errors
    /// As [`Options::parse`].
    pub fn parse_optional<T, E: fmt::Display>(
        &self,
        key: Key<String>,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, InvalidOption> {
        self.text(key).map(|text| parse(&text).map_err(|why| self.invalid(key, why))).transpose()
    }

    /// Builds the error for an invalid effective value.
    pub fn invalid<T: Value>(&self, key: Key<T>, why: impl fmt::Display) -> InvalidOption {
        self.invalid_row(key.row(), why)
    }

    fn invalid_row(&self, row: &Row, why: impl fmt::Display) -> InvalidOption {
        let default = row.default(self.release());
        let (source, value) = self.highest(row.name).unwrap_or((&Source::Default, default.as_str()));
        let value = if row.kind == Kind::Secret { HIDDEN } else { value };
        InvalidOption {
            option: row.name.into(),
            value: value.into(),
            origin: source.to_string(),
            why: why.to_string(),
        }
    }

    /// Validates a value for any known option, and returns it as Ceph prints it.
    ///
    /// # Errors
    /// When the value has the wrong type or is out of range, or the option is unknown.
    pub fn normalize(&self, name: &str, text: &str) -> Result<String, BadValue> {
        let release = self.release();
        match opt::row(name) {
            Some(row) => row.normalize(text, release),
            None => {
                let spec = self.spec(name).ok_or_else(|| format!("unrecognized config option '{name}'"))?;
                value::normalize(&spec, text, release)
            }
        }
    }

    /// Returns the type, limits and default of any known option.
    #[must_use]
    pub fn spec(&self, name: &str) -> Option<OptionSpec<'static>> {
        let release = self.release();
        opt::row(name).map(|row| row.spec(release)).or_else(|| Table::find_in_any(release, name))
    }

    fn highest(&self, name: &str) -> Option<(&Source, &str)> {
        self.values.get(name)?.last_key_value().map(|(source, text)| (source, text.as_str()))
    }

    /// Returns an option's valid values by rising precedence, normalized but not expanded.
    fn layers<'a>(&'a self, name: &'a str) -> impl DoubleEndedIterator<Item = (&'a Source, String)> {
        self.values.get(name).into_iter().flatten().filter_map(move |(source, text)| {
            let normal = self.normalize(name, text).or_else(|_| self.normalize(name, &self.expand(text)));
            Some((source, normal.ok()?))
        })
    }

    /// Returns the effective value of any known option.
    fn value(&self, name: &str) -> Option<String> {
        let text = match self.layers(name).next_back() {
            Some((_, text)) => text,
            None => self.spec(name)?.default_for(false),
        };
        Some(self.expand(&text))
    }
}

/// Returns the name under which an option's values are kept; `None` for an unknown option.
fn canonical_name(name: &str) -> Option<&'static str> {
    opt::row(name).map(|row| row.name).or_else(|| Some(Table::find_in_any(Release::Tentacle, name)?.name))
}

#[cfg(test)]
mod tests;

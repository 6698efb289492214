//! Option values from several sources, the higher over the lower, and reading them as what they should be.
//!
//! ```text
//! lowest   built-in default
//!          --default-NAME=VALUE (command line of ceph-mon)
//!          configuration database, for options that can change at run time
//!          ceph.conf: [global], [mon], [mon.ID]
//!          YAML file
//!          environment: MON_NAME
//! highest  command line
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_core::config::{is_read, normal_value};
use mon_types::release::Release;

use crate::config::ceph_conf::{CephConf, normal_name};
use crate::config::spec::{Group, Kind, Spec};
use crate::config::table::{TABLE, is_without_effect};
use crate::config::values::{parse_bool, parse_duration, parse_integer, parse_number, parse_size};

/// Where a value comes from; later variants go over earlier ones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Default,
    DefaultFlag,
    Database,
    CephConf {
        section: u8,
        path: PathBuf,
        line: usize,
    },
    Yaml(PathBuf),
    Environment(String),
    CommandLine,
    /// Given while the monitor runs.
    Override,
}

/// A value that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{option} = '{value}' ({origin}): {why}")]
pub struct BadValue {
    pub option: String,
    pub value: String,
    pub origin: String,
    pub why: String,
}

/// Our name, as far as it takes to read options.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Who {
    /// The name without `mon.`.
    pub id: String,
    /// The cluster's name in paths, mostly `ceph`.
    pub cluster: String,
}

/// An option as it is in effect.
#[derive(Debug, Clone)]
pub struct Shown {
    pub spec: &'static Spec,
    pub value: String,
    pub default: String,
    /// Ceph's word for where the value comes from, unless it is a default.
    pub source: Option<&'static str>,
}

impl Shown {
    pub fn is_changed(&self) -> bool {
        self.value != self.default
    }
}

/// The options as given, and what was given but is not known.
#[derive(Clone)]
pub struct Options {
    who: Who,
    values: BTreeMap<&'static str, (Source, String)>,
    unknown: BTreeSet<String>,
    /// Ceph's options that services read.
    of_services: BTreeMap<String, (Source, String)>,
    /// What the sections of a ceph.conf say of where monitors are, by name.
    mon_addrs: BTreeMap<String, String>,
    /// Whether the command line is that of `ceph-mon`.
    as_ceph_mon: bool,
}

impl fmt::Debug for Options {
    /// Without values, as there are secrets among them.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options").field("who", &self.who).field("given", &self.values.keys()).finish()
    }
}

impl Options {
    /// Nothing given.
    pub fn new(who: Who) -> Self {
        Self {
            who,
            values: BTreeMap::new(),
            unknown: BTreeSet::new(),
            of_services: BTreeMap::new(),
            mon_addrs: BTreeMap::new(),
            as_ceph_mon: false,
        }
    }

    /// The same with a command line of `ceph-mon`.
    pub fn given_to_ceph_mon(self, as_ceph_mon: bool) -> Self {
        Self { as_ceph_mon, ..self }
    }

    pub fn who(&self) -> &Who {
        &self.who
    }

    /// Gives an option a value, unless a higher source has. Whether the option is known (or known to be of
    /// no importance); if not, it is remembered for a warning.
    pub fn set(&mut self, name: &str, value: impl Into<String>, source: Source) -> bool {
        let name = normal_name(name);
        let Some(spec) = Spec::named(&name) else {
            if is_read(&name) {
                if self.of_services.get(&name).is_none_or(|(holder, _)| *holder <= source) {
                    self.of_services.insert(name, (source, value.into()));
                }
                return true;
            }
            return is_without_effect(&name) || {
                self.unknown.insert(name);
                false
            };
        };
        let free = self.values.get(spec.name).is_none_or(|(holder, _)| *holder <= source);
        if free {
            self.values.insert(spec.name, (source, value.into()));
        }
        true
    }

    /// Takes what a ceph.conf says to this monitor.
    pub fn set_from_ceph_conf(&mut self, conf: &CephConf, path: &Path) {
        let sections = ["global".to_owned(), "mon".to_owned(), format!("mon.{}", self.who.id)];
        for (rank, section) in (0..).zip(&sections) {
            for setting in conf.section(section) {
                let source = Source::CephConf { section: rank, path: path.into(), line: setting.line };
                self.set(&setting.key, setting.value.clone(), source);
            }
        }
        for section in conf.sections() {
            let Some(id) = section.strip_prefix("mon.") else { continue };
            let addr = conf.section(section).iter().rev().find(|setting| setting.key == "mon_addr");
            if let Some(addr) = addr.filter(|addr| !addr.value.is_empty()) {
                self.mon_addrs.insert(id.into(), addr.value.clone());
            }
        }
    }

    /// Names and addresses of monitors that a ceph.conf has in their sections (`[mon.a]` with `mon addr`).
    pub fn mon_addrs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.mon_addrs.iter().map(|(name, addr)| (name.as_str(), addr.as_str()))
    }

    /// Forgets a value that cannot be read, where Ceph's daemons start with the default. Who and where a monitor is
    /// has none that could be right; and what is ours nobody has written for them.
    pub fn ignore(&mut self, name: &str) -> bool {
        let Some(spec) = Spec::named(name) else { return false };
        let is_cephs = match self.values.get(spec.name).map(|(source, _)| source) {
            Some(Source::DefaultFlag | Source::Database | Source::CephConf { .. }) => true,
            Some(Source::CommandLine) => self.as_ceph_mon,
            Some(Source::Default | Source::Yaml(_) | Source::Environment(_) | Source::Override) | None => {
                false
            }
        };
        is_cephs && spec.from_ceph && spec.group != Group::Identity && {
            self.values.remove(spec.name);
            true
        }
    }

    /// Takes the variables of the environment that name options.
    pub fn set_from_environment(&mut self, variable: impl Fn(&str) -> Option<String>) {
        for spec in TABLE {
            let name = spec.env();
            if let Some(value) = variable(&name) {
                self.set(spec.name, value, Source::Environment(name));
            }
        }
    }

    /// What services are to read; a value that is none of an option counts as not given, as in Ceph, and is told.
    pub fn of_services(&self, release: Release, warnings: &mut Vec<String>) -> BTreeMap<String, String> {
        let mut read = BTreeMap::new();
        for (name, (source, text)) in &self.of_services {
            match normal_value(release, name, text) {
                Ok(value) => drop(read.insert(name.clone(), value)),
                Err(why) => {
                    warnings.push(format!("{name} = '{text}' ({source}): {why}; it is ignored, as Ceph does"))
                }
            }
        }
        read
    }

    /// Names that no one here knows, for a warning.
    pub fn unknown(&self) -> impl Iterator<Item = &str> {
        self.unknown.iter().map(String::as_str)
    }

    /// Whether it was given at all.
    pub fn is_given(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// Whether the administrator has given the option a value that is not empty.
    pub fn is_configured(&self, name: &str) -> bool {
        self.raw(name).0 != Source::Default && self.text(name).is_some()
    }

    /// Sets a default that depends on the store.
    pub fn set_derived(&mut self, name: &'static str, value: &str) {
        self.values.insert(name, (Source::Default, value.into()));
    }

    /// The value in text with its metavariables replaced; none when it is empty.
    pub fn text(&self, name: &str) -> Option<String> {
        let text = self.expand(&self.raw(name).1, 0);
        (!text.is_empty()).then_some(text)
    }

    pub fn path(&self, name: &str) -> Option<PathBuf> {
        self.text(name).map(PathBuf::from)
    }

    pub fn boolean(&self, name: &str) -> Result<bool, BadValue> {
        self.parse(name, parse_bool)
    }

    pub fn integer<T: TryFrom<u64> + PartialOrd>(&self, name: &str) -> Result<T, BadValue> {
        self.at_least(name, parse_integer)
    }

    pub fn number(&self, name: &str) -> Result<f64, BadValue> {
        self.at_least(name, parse_number)
    }

    pub fn size(&self, name: &str) -> Result<usize, BadValue> {
        self.at_least(name, parse_size)
    }

    pub fn duration(&self, name: &str) -> Result<Duration, BadValue> {
        self.at_least(name, parse_duration)
    }

    /// As [`Options::parse`], for values of which the table may name the least.
    fn at_least<T: PartialOrd>(
        &self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, &'static str>,
    ) -> Result<T, BadValue> {
        let value = self.parse(name, &parse)?;
        match Spec::named(name).and_then(|spec| spec.least) {
            Some(least) if parse(least).is_ok_and(|least| value < least) => {
                Err(self.bad(name, format!("must be at least {least}")))
            }
            Some(_) | None => Ok(value),
        }
    }

    /// Reads an option by a function whose error says what is wrong.
    pub fn parse<T, E: fmt::Display>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<T, BadValue> {
        let text = self.text(name).unwrap_or_default();
        parse(&text).map_err(|why| self.bad(name, why))
    }

    /// As [`Options::parse`], where an empty value means none.
    pub fn parse_optional<T, E: fmt::Display>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, BadValue> {
        let Some(text) = self.text(name) else { return Ok(None) };
        parse(&text).map(Some).map_err(|why| self.bad(name, why))
    }

    /// The complaint about an option's value.
    pub fn bad(&self, name: &str, why: impl fmt::Display) -> BadValue {
        let (source, value) = self.raw(name);
        let is_secret = Spec::named(name).is_some_and(|spec| spec.kind == Kind::Secret);
        let value = if is_secret { HIDDEN.into() } else { value };
        BadValue { option: name.into(), value, origin: source.to_string(), why: why.to_string() }
    }

    /// All options with their values in effect.
    pub fn in_effect(&self) -> impl Iterator<Item = Shown> + '_ {
        let value = move |spec: &Spec| match (spec.kind, self.text(spec.name)) {
            (Kind::Secret, Some(_)) => HIDDEN.into(),
            (_, text) => text.unwrap_or_default(),
        };
        TABLE.iter().map(move |spec| Shown {
            spec,
            value: value(spec),
            default: self.expand(spec.default, 0),
            source: self.values.get(spec.name).and_then(|(source, _)| source.word()),
        })
    }

    fn raw(&self, name: &str) -> (Source, String) {
        match self.values.get(name) {
            Some((source, value)) => (source.clone(), value.clone()),
            None => (Source::Default, Spec::named(name).map_or("", |spec| spec.default).into()),
        }
    }

    /// Replaces `$name` and `${name}`. What is not known stays as it is, as in Ceph.
    fn expand(&self, text: &str, depth: u8) -> String {
        let mut out = String::new();
        let mut rest = text;
        while let Some(at) = rest.find('$') {
            out.push_str(&rest[..at]);
            let after = &rest[at + 1..];
            let (name, behind) = match after.strip_prefix('{').and_then(|inner| inner.split_once('}')) {
                Some(braced) => braced,
                None => {
                    let end = after.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
                    after.split_at(end.unwrap_or(after.len()))
                }
            };
            match self.metavariable(name, depth) {
                Some(value) => {
                    out.push_str(&value);
                    rest = behind;
                }
                None => {
                    out.push('$');
                    rest = after;
                }
            }
        }
        out.push_str(rest);
        out
    }

    fn metavariable(&self, name: &str, depth: u8) -> Option<String> {
        Some(match name {
            "cluster" => self.who.cluster.clone(),
            "type" => "mon".into(),
            "id" => self.who.id.clone(),
            "name" => format!("mon.{}", self.who.id),
            "host" => short_host_name(),
            "pid" => std::process::id().to_string(),
            // Another option; a circle of them ends here.
            option if depth < 8 && Spec::named(option).is_some() => {
                self.expand(&self.raw(option).1, depth + 1)
            }
            _ => return None,
        })
    }
}

/// Shown in the place of secrets.
const HIDDEN: &str = "(hidden)";

impl Source {
    /// The word for it in `config diff`.
    fn word(&self) -> Option<&'static str> {
        match self {
            Self::Default | Self::DefaultFlag => None,
            Self::Database => Some("mon"),
            Self::CephConf { .. } | Self::Yaml(_) => Some("file"),
            Self::Environment(_) => Some("env"),
            Self::CommandLine => Some("cmdline"),
            Self::Override => Some("override"),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::DefaultFlag => f.write_str("a --default flag"),
            Self::Database => f.write_str("configuration database"),
            Self::CephConf { path, line, .. } => write!(f, "{}, line {line}", path.display()),
            Self::Yaml(path) => write!(f, "{}", path.display()),
            Self::Environment(name) => write!(f, "variable {name}"),
            Self::CommandLine => f.write_str("command line"),
            Self::Override => f.write_str("given at run time"),
        }
    }
}

/// The host's name up to the first dot.
pub fn short_host_name() -> String {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    name.split('.').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
// The fuzz targets include this file by its path.
#[path = "options_test.rs"]
mod tests;

//! A row of the option table, and the typed key that reads its value.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::OnceLock;
use std::time::Duration;

use mon_types::release::Release;

use crate::spec::{Level, OptionFlags, OptionSpec, OptionType};
use crate::table::Table;
use crate::value::{self, BadValue, relaxed};

/// An option that has an effect on the monitor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row {
    /// The name, with underscores.
    pub name: &'static str,
    /// An older name that keeps working.
    pub alias: Option<&'static str>,
    pub kind: Kind,
    pub group: Group,
    pub help: &'static str,
    pub update: Update,
    /// Whether Ceph has the option too.
    pub is_cephs: bool,
    /// Why the default differs from Ceph's.
    pub default_reason: Option<&'static str>,
    /// The default; `None` uses Ceph's default for the release.
    default: Option<&'static str>,
    /// Replaces Ceph's limits.
    min: Option<&'static str>,
}

/// The type of an option's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Bool,
    Integer,
    /// An integer from 0 to 100.
    Percent,
    /// Bytes.
    Size,
    Float,
    /// Seconds.
    Duration,
    Text,
    Path,
    /// Text that is never shown.
    Secret,
}

/// When a new value takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Update {
    /// Immediately.
    Runtime,
    /// At the next start.
    Restart,
    /// At the next start, and never from the config database.
    Local,
}

/// The heading under which an option is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    Identity,
    Process,
    Log,
    Http,
    Backup,
    Security,
    Limits,
    Timing,
    Paxos,
    Health,
    Manager,
    Mds,
    Nvmeof,
    Osd,
    OsdMap,
    Pools,
    CacheTier,
    Stretch,
}

/// A Rust type that option values are read as.
pub trait Value: Sized + Default {
    const KIND: Kind;

    /// Converts a value that [`Row::normalize`] has returned.
    fn from_normal(text: &str) -> Option<Self>;
}

/// Names an option and the type of its value.
#[derive(Debug)]
pub struct Key<T> {
    row: &'static Row,
    value: PhantomData<fn() -> T>,
}

/// Defines the row of one of Ceph's options.
pub(crate) const fn ceph(name: &'static str, help: &'static str) -> Row {
    Row {
        name,
        alias: None,
        kind: Kind::Text,
        group: Group::Identity,
        help,
        update: Update::Runtime,
        is_cephs: true,
        default_reason: None,
        default: None,
        min: None,
    }
}

/// Defines the row of an option that only moncluster has. A numeric default is written without a unit.
pub(crate) const fn own(name: &'static str, default: &'static str, help: &'static str) -> Row {
    Row { is_cephs: false, default: Some(default), ..ceph(name, help) }
}

impl Row {
    pub(crate) const fn typed<T: Value>(self, group: Group) -> Self {
        let kind = if matches!(self.kind, Kind::Text) { T::KIND } else { self.kind };
        Self { kind, group, ..self }
    }

    /// Refines the kind that follows from the key's type.
    pub(crate) const fn of(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    pub(crate) const fn restart(self) -> Self {
        Self { update: Update::Restart, ..self }
    }

    pub(crate) const fn local(self) -> Self {
        Self { update: Update::Local, ..self }
    }

    pub(crate) const fn min(self, min: &'static str) -> Self {
        Self { min: Some(min), ..self }
    }

    pub(crate) const fn alias(self, alias: &'static str) -> Self {
        Self { alias: Some(alias), ..self }
    }

    /// Sets a default that behaves like that of ceph-mon, but is written differently in Ceph's table.
    pub(crate) const fn written(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    /// Sets a default that differs from Ceph's.
    pub(crate) const fn differs(self, default: &'static str, reason: &'static str) -> Self {
        Self { default: Some(default), default_reason: Some(reason), ..self }
    }

    /// Returns the name, then the alias.
    pub fn names(&self) -> impl Iterator<Item = &'static str> + use<> {
        [self.name].into_iter().chain(self.alias)
    }

    /// Returns the type, limits and default in a release. An option that the release lacks is described by another
    /// release.
    #[must_use]
    pub fn spec(&self, release: Release) -> OptionSpec<'static> {
        let cephs = self.is_cephs.then(|| Table::find_in_any(release, self.name)).flatten();
        let mut spec = cephs.unwrap_or_else(|| self.own_spec());
        if let Some(default) = self.default {
            (spec.default, spec.daemon_default) = (default, None);
        }
        if self.kind == Kind::Percent {
            (spec.min, spec.max) = (Some("0"), Some("100"));
        } else if self.min.is_some() {
            (spec.min, spec.max) = (self.min, None);
        }
        spec.desc = self.help;
        spec
    }

    fn own_spec(&self) -> OptionSpec<'static> {
        let kind = match self.kind {
            Kind::Bool => OptionType::Bool,
            Kind::Integer | Kind::Percent => OptionType::Uint,
            Kind::Size => OptionType::Size,
            Kind::Float | Kind::Duration => OptionType::Float,
            Kind::Text | Kind::Path | Kind::Secret => OptionType::Str,
        };
        let flags = match self.update {
            Update::Runtime => OptionFlags::RUNTIME,
            Update::Restart | Update::Local => OptionFlags::STARTUP,
        };
        OptionSpec { flags, services: vec!["mon"], ..OptionSpec::plain(self.name, kind, Level::Advanced) }
    }

    /// Returns the normalized default in a release.
    #[must_use]
    pub fn default(&self, release: Release) -> String {
        self.spec(release).default_for(false)
    }

    /// Validates a value and returns it as Ceph prints it. Ceph's syntax is tried first, then the additional forms such
    /// as `yes` and `500ms`.
    ///
    /// # Errors
    /// When the value has the wrong type or is out of range.
    pub fn normalize(&self, text: &str, release: Release) -> Result<String, BadValue> {
        let mut spec = self.spec(release);
        if matches!(spec.kind, OptionType::Addr | OptionType::AddrVec | OptionType::Uuid) {
            // The daemon validates these: an address may be a host name.
            return Ok(text.into());
        }
        let normal = value::normalize(&spec, text, release).or_else(|bad| {
            let plain = relaxed::rewrite(self.kind, text).ok_or(bad)?;
            if self.kind == Kind::Duration && plain.contains('.') {
                spec.kind = OptionType::Float;
            }
            value::normalize(&spec, &plain, release)
        });
        let normal = normal.map_err(|bad| match self.min {
            Some(min) if bad.message.contains(value::BELOW_MINIMUM) => {
                format!("must be at least {min}").into()
            }
            Some(_) | None => bad,
        })?;
        if spec.kind == OptionType::Float && !normal.parse().is_ok_and(f64::is_finite) {
            return Err(format!("Value '{text}' is not a finite number").into());
        }
        Ok(normal)
    }
}

/// Returns the same as [`Row::default`] without parsing Ceph's table: handlers read options for each message.
fn cached_default(row: &Row, release: Release) -> Option<&'static str> {
    static DEFAULTS: [OnceLock<BTreeMap<&str, String>>; Release::ALL.len()] =
        [const { OnceLock::new() }; Release::ALL.len()];
    let (_, defaults) = Release::ALL.into_iter().zip(&DEFAULTS).find(|(known, _)| *known == release)?;
    let all = || crate::opt::rows().map(|row| (row.name, row.default(release))).collect();
    defaults.get_or_init(all).get(row.name).map(String::as_str)
}

/// Returns an option's environment variable: `MON_` and the name without its prefix `mon_`.
#[must_use]
pub fn variable_name(option: &str) -> String {
    format!("MON_{}", option.strip_prefix("mon_").unwrap_or(option).to_uppercase())
}

/// Returns an option's flag on the command line of `mon`, without the leading dashes.
#[must_use]
pub fn flag_name(option: &str) -> String {
    option.strip_prefix("mon_").unwrap_or(option).replace('_', "-")
}

impl Group {
    #[must_use]
    pub fn heading(self) -> &'static str {
        match self {
            Self::Identity => "Identity",
            Self::Process => "Process",
            Self::Log => "Logging",
            Self::Http => "HTTP endpoint",
            Self::Backup => "Backups",
            Self::Security => "Security",
            Self::Limits => "Limits",
            Self::Timing => "Elections and leases",
            Self::Paxos => "Paxos, sync and scrub",
            Self::Health => "Health checks",
            Self::Manager => "Managers",
            Self::Mds => "MDS",
            Self::Nvmeof => "NVMe-oF gateways",
            Self::Osd => "OSD state",
            Self::OsdMap => "OSD maps and CRUSH",
            Self::Pools => "Pools",
            Self::CacheTier => "Cache tiers",
            Self::Stretch => "Stretch mode",
        }
    }
}

impl<T> Clone for Key<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Key<T> {}

impl<T: Value> Key<T> {
    pub(crate) const fn new(row: &'static Row) -> Self {
        Self { row, value: PhantomData }
    }

    #[must_use]
    pub const fn row(self) -> &'static Row {
        self.row
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        self.row.name
    }

    /// Returns the option's value from a map of normalized values by name, if it is set there.
    #[must_use]
    pub fn find(self, values: &BTreeMap<String, String>) -> Option<T> {
        T::from_normal(values.get(self.row.name)?)
    }

    /// Returns the default in a release.
    #[must_use]
    pub fn default(self, release: Release) -> T {
        // A test parses the defaults of all rows.
        cached_default(self.row, release).and_then(T::from_normal).unwrap_or_default()
    }
}

impl Value for bool {
    const KIND: Kind = Kind::Bool;

    fn from_normal(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}

impl Value for i64 {
    const KIND: Kind = Kind::Integer;

    /// Unsigned values beyond the range saturate.
    fn from_normal(text: &str) -> Option<Self> {
        text.parse().ok().or_else(|| text.parse::<u64>().ok().map(|_| Self::MAX))
    }
}

impl Value for f64 {
    const KIND: Kind = Kind::Float;

    fn from_normal(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}

impl Value for Duration {
    const KIND: Kind = Kind::Duration;

    /// Clamped to between 0 and 136 years, so that deadlines cannot overflow.
    fn from_normal(text: &str) -> Option<Self> {
        Self::try_from_secs_f64(text.parse::<f64>().ok()?.clamp(0.0, u32::MAX.into())).ok()
    }
}

impl Value for String {
    const KIND: Kind = Kind::Text;

    fn from_normal(text: &str) -> Option<Self> {
        Some(text.into())
    }
}

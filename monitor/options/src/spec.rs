//! One option: its type, its default and its limits.

use serde_json::{Number, Value};

use crate::value::float;

/// The value type of an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum OptionType {
    /// An unsigned integer.
    Uint = 0,
    /// A signed integer.
    Int = 1,
    /// A string, optionally restricted to a set of values.
    Str = 2,
    /// A floating-point number.
    Float = 3,
    /// `true` or `false`.
    Bool = 4,
    /// One network address.
    Addr = 5,
    /// Several network addresses.
    AddrVec = 6,
    /// A UUID.
    Uuid = 7,
    /// A number of bytes.
    Size = 8,
    /// A duration in seconds.
    Secs = 9,
    /// A duration in milliseconds.
    Millisecs = 10,
}

/// The intended audience of an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Level {
    /// For all administrators.
    Basic = 0,
    /// For experienced administrators.
    Advanced = 1,
    /// For Ceph's developers.
    Dev = 2,
    /// An option that is in no table but was stored with `--force`.
    Unknown = 3,
}

/// A set of Ceph's `Option::FLAG_*` bits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OptionFlags(pub u32);

/// An option of a release or of a manager module, as a view of the table that holds it.
#[derive(Debug, Clone, PartialEq)]
pub struct OptionSpec<'a> {
    /// The name, with underscores; `mgr/MODULE/OPTION` for those of modules.
    pub name: &'a str,
    /// The value type.
    pub kind: OptionType,
    pub level: Level,
    /// The default, as a plain number or word.
    pub default: &'a str,
    /// The default for daemons, if it differs from that for clients.
    pub daemon_default: Option<&'a str>,
    /// The minimum.
    pub min: Option<&'a str>,
    /// The maximum.
    pub max: Option<&'a str>,
    /// The allowed values; empty if unrestricted.
    pub allowed: Vec<&'a str>,
    /// The option's flags.
    pub flags: OptionFlags,
    /// The daemons that read the option.
    pub services: Vec<&'a str>,
    /// Related options.
    pub see_also: Vec<&'a str>,
    /// Search tags.
    pub tags: Vec<&'a str>,
    /// The short description; may be empty.
    pub desc: &'a str,
    /// The long description; may be empty.
    pub long_desc: &'a str,
}

impl OptionType {
    const ALL: [(Self, &'static str); 11] = [
        (Self::Uint, "uint"),
        (Self::Int, "int"),
        (Self::Str, "str"),
        (Self::Float, "float"),
        (Self::Bool, "bool"),
        (Self::Addr, "addr"),
        (Self::AddrVec, "addrvec"),
        (Self::Uuid, "uuid"),
        (Self::Size, "size"),
        (Self::Secs, "secs"),
        (Self::Millisecs, "millisecs"),
    ];

    /// Returns the type with this number in a manager map.
    #[must_use]
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number)).map(|(kind, _)| *kind)
    }

    /// Returns the type with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known)| *known == name).map(|(kind, _)| *kind)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

impl Level {
    const ALL: [(Self, &'static str); 4] = [
        (Self::Basic, "basic"),
        (Self::Advanced, "advanced"),
        (Self::Dev, "dev"),
        (Self::Unknown, "unknown"),
    ];

    /// Returns the level with this number in a manager map.
    #[must_use]
    pub fn from_number(number: u8) -> Self {
        Self::ALL.get(usize::from(number)).map_or(Self::Unknown, |(level, _)| *level)
    }

    /// Returns the level with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known)| *known == name).map(|(level, _)| *level)
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

impl OptionFlags {
    /// Can be changed at runtime.
    pub const RUNTIME: Self = Self(1);
    /// Cannot be stored in the config database.
    pub const NO_MON_UPDATE: Self = Self(1 << 1);
    /// Read when a daemon starts.
    pub const STARTUP: Self = Self(1 << 2);
    /// Read when a cluster is created.
    pub const CLUSTER_CREATE: Self = Self(1 << 3);
    /// Read when a daemon is created.
    pub const CREATE: Self = Self(1 << 4);
    /// Belongs to a manager module.
    pub const MGR: Self = Self(1 << 5);

    const NAMES: [(Self, &'static str); 5] = [
        (Self::RUNTIME, "runtime"),
        (Self::NO_MON_UPDATE, "no_mon_update"),
        (Self::STARTUP, "startup"),
        (Self::CLUSTER_CREATE, "cluster_create"),
        (Self::CREATE, "create"),
    ];

    /// Whether one of the flags of `others` is set.
    #[must_use]
    pub fn has_any(self, others: Self) -> bool {
        self.0 & others.0 != 0
    }

    #[must_use]
    pub const fn with(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    /// Returns the flag names that `config help` prints.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Self::NAMES.into_iter().filter(move |(flag, _)| self.has_any(*flag)).map(|(_, name)| name)
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::NAMES.into_iter().find(|(_, known)| *known == name).map(|(flag, _)| flag)
    }
}

impl<'a> OptionSpec<'a> {
    /// Returns a placeholder for an unknown option that was stored with `--force`.
    #[must_use]
    pub fn unknown(name: &'a str) -> Self {
        Self::plain(name, OptionType::Str, Level::Unknown)
    }

    pub(crate) fn plain(name: &'a str, kind: OptionType, level: Level) -> Self {
        Self {
            name,
            kind,
            level,
            default: "",
            daemon_default: None,
            min: None,
            max: None,
            allowed: Vec::new(),
            flags: OptionFlags::default(),
            services: Vec::new(),
            see_also: Vec::new(),
            tags: Vec::new(),
            desc: "",
            long_desc: "",
        }
    }

    /// Whether a running daemon applies a change.
    #[must_use]
    pub fn can_update_at_runtime(&self) -> bool {
        let numeric = match self.kind {
            OptionType::Uint
            | OptionType::Int
            | OptionType::Float
            | OptionType::Bool
            | OptionType::Size
            | OptionType::Secs
            | OptionType::Millisecs => true,
            OptionType::Str | OptionType::Addr | OptionType::AddrVec | OptionType::Uuid => false,
        };
        let fixed = OptionFlags::STARTUP.with(OptionFlags::CLUSTER_CREATE).with(OptionFlags::CREATE);
        let read_at_once = numeric && !self.flags.has_any(OptionFlags::MGR);
        (self.flags.has_any(OptionFlags::RUNTIME) || read_at_once) && !self.flags.has_any(fixed)
    }

    /// Whether a monitor applies the option from its own database. It ignores the others even after a restart: they
    /// are fixed by the time it can read its store.
    #[must_use]
    pub fn is_applied_by_monitors(&self) -> bool {
        const WATCHED: [&str; 14] = [
            "auth_client_required",
            "auth_cluster_required",
            "auth_service_required",
            "container_image",
            "crush_location",
            "log_file",
            "log_graylog_host",
            "log_stderr_prefix",
            "ms_client_mode",
            "ms_cluster_mode",
            "ms_mon_client_mode",
            "ms_mon_cluster_mode",
            "ms_mon_service_mode",
            "ms_service_mode",
        ];
        self.can_update_at_runtime() || WATCHED.contains(&self.name)
    }

    /// Whether the option is a subsystem's log level, `N/M`. (Some ordinary options also start with `debug_`, but
    /// have other types.)
    #[must_use]
    pub fn is_log_level(&self) -> bool {
        self.name.starts_with("debug_") && self.kind == OptionType::Str
    }

    /// Returns the default for daemons or for clients, as text.
    #[must_use]
    pub fn default_for(&self, is_client: bool) -> String {
        self.format_value(self.daemon_default.filter(|_| !is_client).unwrap_or(self.default))
    }

    /// Formats a default or a limit as text.
    pub(crate) fn format_value(&self, raw: &str) -> String {
        match self.kind {
            OptionType::Float => float::fixed(raw.parse().unwrap_or(0.0)),
            OptionType::Bool => raw.eq_ignore_ascii_case("true").to_string(),
            OptionType::Int
            | OptionType::Uint
            | OptionType::Size
            | OptionType::Secs
            | OptionType::Millisecs
                if raw.is_empty() =>
            {
                "0".into()
            }
            _ => raw.into(),
        }
    }

    /// Converts a default or a limit to JSON. Only plain numbers and booleans keep their type; sizes and durations
    /// are strings.
    pub(crate) fn json(&self, raw: &str) -> Value {
        let text = self.format_value(raw);
        match self.kind {
            OptionType::Bool => Value::Bool(text == "true"),
            OptionType::Float => {
                Number::from_f64(raw.parse().unwrap_or(0.0)).map_or(Value::String(text), Value::Number)
            }
            OptionType::Int => text.parse::<i64>().map_or(Value::String(text), Value::from),
            OptionType::Uint => text.parse::<u64>().map_or(Value::String(text), Value::from),
            OptionType::Str
            | OptionType::Addr
            | OptionType::AddrVec
            | OptionType::Uuid
            | OptionType::Size
            | OptionType::Secs
            | OptionType::Millisecs => Value::String(text),
        }
    }
}

//! One option: its type, its default and its limits.

use serde_json::{Number, Value};

use crate::value::float;

/// What kind of value an option takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum OptionType {
    /// A number from 0 on.
    Uint = 0,
    /// A number.
    Int = 1,
    /// Text, perhaps one of a few words.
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

/// For whom an option is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Level {
    /// For everybody.
    Basic = 0,
    /// For those who know why.
    Advanced = 1,
    /// For Ceph's developers.
    Dev = 2,
    /// Of an option that is in no table, but was stored by force.
    Unknown = 3,
}

/// What may be done with an option: a set of Ceph's `Option::FLAG_*` bits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OptionFlags(pub u32);

/// An option of a release or of a manager module, as a view of the table that holds it.
#[derive(Debug, Clone, PartialEq)]
pub struct OptionSpec<'a> {
    /// The name, with underscores; `mgr/MODULE/OPTION` for those of modules.
    pub name: &'a str,
    /// What values it takes.
    pub kind: OptionType,
    pub level: Level,
    /// The default, as a number or a word without decoration.
    pub default: &'a str,
    /// The default of all entities but clients, where it is another.
    pub daemon_default: Option<&'a str>,
    /// The least value.
    pub min: Option<&'a str>,
    /// The greatest value.
    pub max: Option<&'a str>,
    /// The only words that are allowed, if there are any.
    pub allowed: Vec<&'a str>,
    /// What may be done with it.
    pub flags: OptionFlags,
    /// The daemons that read it.
    pub services: Vec<&'a str>,
    /// Related options.
    pub see_also: Vec<&'a str>,
    /// Words to find it by.
    pub tags: Vec<&'a str>,
    /// What it does, in a few words; may be empty.
    pub desc: &'a str,
    /// What it does, at length; may be empty.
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

    /// The type with this number in a manager map.
    #[must_use]
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number)).map(|(kind, _)| *kind)
    }

    /// The type with this name.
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

    /// The level with this number in a manager map.
    #[must_use]
    pub fn from_number(number: u8) -> Self {
        Self::ALL.get(usize::from(number)).map_or(Self::Unknown, |(level, _)| *level)
    }

    /// The level with this name.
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
    /// Whoever reads it notices a change.
    pub const RUNTIME: Self = Self(1);
    /// The monitors' database must not hold it.
    pub const NO_MON_UPDATE: Self = Self(1 << 1);
    /// Read when a daemon starts.
    pub const STARTUP: Self = Self(1 << 2);
    /// Read when a cluster is made.
    pub const CLUSTER_CREATE: Self = Self(1 << 3);
    /// Read when a daemon is made.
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

    /// The names of those that people are shown.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Self::NAMES.into_iter().filter(move |(flag, _)| self.has_any(*flag)).map(|(_, name)| name)
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::NAMES.into_iter().find(|(_, known)| *known == name).map(|(flag, _)| flag)
    }
}

impl<'a> OptionSpec<'a> {
    /// What stands for an option that no table knows and that was stored by force.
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

    /// Whether a running daemon takes a change.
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

    /// Whether a monitor takes it from its own database. It ignores the others, after a restart too: by the time that
    /// it can read its store they are fixed.
    #[must_use]
    pub fn is_taken_by_monitors(&self) -> bool {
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

    /// Whether its values are the levels of a subsystem's log, `N/M`. (Some options are called `debug_` and are
    /// ordinary ones: they are of other types.)
    #[must_use]
    pub fn is_log_level(&self) -> bool {
        self.name.starts_with("debug_") && self.kind == OptionType::Str
    }

    /// The default that holds for daemons, or for clients, as text.
    #[must_use]
    pub fn default_for(&self, is_client: bool) -> String {
        self.shown(self.daemon_default.filter(|_| !is_client).unwrap_or(self.default))
    }

    /// A default or a limit as text.
    pub(crate) fn shown(&self, raw: &str) -> String {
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

    /// A default or a limit as JSON. Only plain numbers and truth values are such there; sizes and durations are text.
    pub(crate) fn json(&self, raw: &str) -> Value {
        let text = self.shown(raw);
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

//! Where the value of an option comes from.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

/// The source of a value. Later variants take precedence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// Built in, or derived from the store.
    Default,
    /// `--default-NAME=VALUE`.
    DefaultFlag,
    /// `ceph config set`.
    Database,
    CephConf {
        /// 0 for `[global]`, 1 for `[mon]`, 2 for `[mon.ID]`.
        section: u8,
        path: PathBuf,
        line: usize,
    },
    Yaml(PathBuf),
    /// An environment variable, by name.
    Environment(String),
    /// A flag in `CEPH_ARGS`.
    CephArgs,
    CommandLine,
    /// `ceph tell`, `injectargs` or the admin socket.
    Override,
}

/// The store's contribution to a monitor's options.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Stored {
    /// The values that the config database has for this monitor.
    pub values: BTreeMap<String, String>,
    /// Whether ceph-mon created the cluster, which then keeps Ceph's default for insecure global_id reclaim.
    pub is_taken_over: bool,
}

impl Source {
    /// Returns Ceph's number for the source in reports to the manager, and its name in `config diff`.
    #[must_use]
    pub fn level(&self) -> (i32, &'static str) {
        match self {
            Self::Default | Self::DefaultFlag => (0, "default"),
            Self::Database => (1, "mon"),
            Self::CephConf { .. } | Self::Yaml(_) => (2, "file"),
            Self::Environment(_) | Self::CephArgs => (3, "env"),
            Self::CommandLine => (4, "cmdline"),
            Self::Override => (5, "override"),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::DefaultFlag => f.write_str("a --default flag"),
            Self::Database => f.write_str("config database"),
            Self::CephConf { path, line, .. } => write!(f, "{}, line {line}", path.display()),
            Self::Yaml(path) => write!(f, "{}", path.display()),
            Self::Environment(name) => write!(f, "variable {name}"),
            Self::CephArgs => f.write_str("variable CEPH_ARGS"),
            Self::CommandLine => f.write_str("command line"),
            Self::Override => f.write_str("set at run time"),
        }
    }
}

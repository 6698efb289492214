//! What is said of an option: its name, what a value must look like, and how people give it.

/// What a value must look like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Text,
    /// Never shown.
    Secret,
    Path,
    /// `true`, `false`, `yes`, `no`, `1`, `0`.
    Bool,
    Integer,
    Number,
    /// Bytes, with an optional K, M or G (powers of 1024).
    Size,
    /// Seconds, or a number with a unit: `0.5`, `500ms`, `2m`.
    Duration,
}

/// Under which heading an option is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    Identity,
    Process,
    Log,
    Http,
    Security,
    Limits,
    Timing,
    Paxos,
}

/// One option.
#[derive(Debug, Clone, Copy)]
pub struct Spec {
    /// With underscores.
    pub name: &'static str,
    pub kind: Kind,
    pub group: Group,
    /// Empty: none. May hold metavariables.
    pub default: &'static str,
    pub help: &'static str,
    /// Whether Ceph has it, too.
    pub from_ceph: bool,
    /// The least value that makes sense, where 0 does not.
    pub least: Option<&'static str>,
    /// Whether it can change while the monitor runs.
    pub is_live: bool,
}

impl Spec {
    /// One that Ceph has, too.
    pub(super) const fn new(
        name: &'static str,
        kind: Kind,
        group: Group,
        default: &'static str,
        help: &'static str,
    ) -> Self {
        Self { name, kind, group, default, help, from_ceph: true, least: None, is_live: false }
    }

    /// Ceph does not have it.
    pub(super) const fn ours(self) -> Self {
        Self { from_ceph: false, ..self }
    }

    /// Can change while the monitor runs.
    pub(super) const fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    /// Refuses less than this.
    pub(super) const fn at_least(self, least: &'static str) -> Self {
        Self { least: Some(least), ..self }
    }

    /// What it is, with the least value, and whether it can change.
    pub fn meaning(&self) -> String {
        let least = self.least.map(|least| format!(" (no less than {least})")).unwrap_or_default();
        let live = if self.is_live { "; at run time" } else { "" };
        format!("{}{least}{live}", self.help)
    }

    /// Its environment variable: `MON_` and the name without a `mon_` that it starts with.
    pub fn env(&self) -> String {
        format!("MON_{}", self.short_name().to_uppercase())
    }

    /// Its flag on the command lines of `mon`.
    pub fn flag(&self) -> String {
        self.short_name().replace('_', "-")
    }

    /// Whether the short help shows it.
    pub fn is_common(&self) -> bool {
        match self.group {
            Group::Identity | Group::Http => true,
            Group::Process | Group::Log | Group::Security | Group::Limits | Group::Timing | Group::Paxos => {
                false
            }
        }
    }

    fn short_name(&self) -> &'static str {
        self.name.strip_prefix("mon_").unwrap_or(self.name)
    }
}

impl Group {
    pub fn heading(self) -> &'static str {
        match self {
            Self::Identity => "Identity",
            Self::Process => "Process",
            Self::Log => "Log",
            Self::Http => "HTTP endpoint",
            Self::Security => "Security",
            Self::Limits => "Limits",
            Self::Timing => "Timing",
            Self::Paxos => "Paxos and sync",
        }
    }
}

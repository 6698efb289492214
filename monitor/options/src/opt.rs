//! The options of the monitor: one row and one typed key for each option that has an effect.
//!
//! A row of one of Ceph's options takes type, limits and default from the table of the release ([`Table`]). To add an
//! option, add its row, remove it from `opt/no_effect.rs`, and regenerate docs/reference/options.md (`tests/reference.rs`).

use std::collections::BTreeMap;
use std::sync::LazyLock;

use mon_types::release::Release;

use crate::row::Row;
use crate::table::Table;

/// Declares a key for each row, and a list with all rows of the file.
macro_rules! options {
    ($rows:ident; $([$group:ident] $($key:ident: $type:ty = $row:expr;)*)*) => {
        $($(pub const $key: Key<$type> = Key::new(&$row.typed::<$type>(Group::$group));)*)*

        pub(super) const $rows: &[&Row] = &[$($($key.row(),)*)*];
    };
}

mod daemon;
pub(crate) mod no_effect;
mod osd;
mod quorum;
mod services;

pub use self::daemon::*;
pub use self::osd::*;
pub use self::quorum::*;
pub use self::services::*;

/// The effect of an option on a monitor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Support {
    /// The monitor acts on it.
    Honored(&'static Row),
    /// ceph-mon acts on it, but this monitor does not, for this reason.
    NoEffect(&'static str),
    /// Only other daemons or clients read it.
    OtherDaemon,
    /// No supported release of Ceph has it.
    Unknown,
}

/// Returns all options that have an effect.
pub fn rows() -> impl Iterator<Item = &'static Row> {
    [DAEMON_ROWS, QUORUM_ROWS, SERVICES_ROWS, OSD_ROWS].into_iter().flatten().copied()
}

/// Returns the row with this name or alias.
#[must_use]
pub fn row(name: &str) -> Option<&'static Row> {
    static BY_NAME: LazyLock<BTreeMap<&str, &Row>> =
        LazyLock::new(|| rows().flat_map(|row| row.names().map(move |name| (name, row))).collect());
    BY_NAME.get(name).copied()
}

/// Classifies an option by its name, written with underscores.
#[must_use]
pub fn support(name: &str) -> Support {
    match (row(name), Table::find_in_any(Release::Tentacle, name)) {
        (Some(row), _) => Support::Honored(row),
        (None, Some(_)) => no_effect::reason(name).map_or(Support::OtherDaemon, Support::NoEffect),
        (None, None) => Support::Unknown,
    }
}

/// Returns the options that a release's ceph-mon acts on and moncluster does not, each with the reason.
pub fn without_effect(release: Release) -> impl Iterator<Item = (&'static str, &'static str)> {
    let without_row = Table::of(release).all().map(|spec| spec.name).filter(|name| row(name).is_none());
    without_row.filter_map(|name| Some((name, no_effect::reason(name)?)))
}

/// Returns the notice that replies and the log use for an option without effect.
#[must_use]
pub fn no_effect_notice(name: &str, reason: &str) -> String {
    format!("{name} has no effect on moncluster monitors: {reason}")
}

#[cfg(test)]
mod tests;

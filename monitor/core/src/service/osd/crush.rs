//! The CRUSH map commands. The `mon-osdmap` crate implements the edits; this module parses commands and builds
//! replies.

mod classes;
mod erasure;
mod get_set_map;
mod items;
mod names;
mod query;
mod rules;
mod tunables;
mod weight_sets;

pub(super) use self::classes::COMMANDS as CLASSES;
pub(super) use self::get_set_map::COMMANDS as WHOLE;
pub(super) use self::items::COMMANDS as PLACES;
pub(super) use self::query::COMMANDS as QUERY;
pub(super) use self::rules::COMMANDS as RULES;
pub(super) use self::tunables::COMMANDS as TUNABLES;
pub(super) use self::weight_sets::COMMANDS as WEIGHT_SETS;

pub(super) use self::classes::names_osd_with_class;
pub(super) use self::erasure::add_rule as add_erasure_rule;
pub(super) use self::get_set_map::check_installable;
pub(super) use self::items::is_at_location;
pub(super) use self::names::check_new_names;

use std::sync::Arc;

use bytes::Bytes;
use mon_osdmap::crush::{CrushMap, EditError};
use mon_types::features::Features;
use serde_json::Value;

use crate::command::arguments::Format;
use crate::command::format::json as to_json;
use crate::service::Round;
use crate::service::osd::commands::require_cluster_features;
use crate::service::osd::epoch::pending::set_crush;
use crate::service::request::{Call, Errno, Failure};

/// Formats a value as JSON regardless of the requested format. In plain format, ceph-mon adds a second newline.
fn always_json(call: &Call, value: &Value) -> Bytes {
    let mut output = to_json(call.arguments.format(), value).to_vec();
    if call.arguments.format() == Format::Plain {
        output.push(b'\n');
    }
    output.into()
}

/// Applies an edit to the pending CRUSH map atomically.
fn edit_crush<T>(
    round: &mut Round<'_>,
    change: impl FnOnce(&mut CrushMap) -> Result<T, EditError>,
) -> Result<T, Failure> {
    let mut crush = round.next_crush().clone();
    let result = change(&mut crush)?;
    check_new_names(round, &crush)?;
    set_crush(round, crush);
    Ok(result)
}

/// Rejects a map that clients allowed by `require_min_compat_client`, or running OSDs, would not support.
fn check_client_compat(round: &mut Round<'_>, crush: &CrushMap) -> Result<(), Failure> {
    let allowed = round.next_osdmap().require_min_compat_client();
    let mut map = round.osdmap().clone();
    map.crush = Arc::new(crush.clone());
    let needed = map.min_compat_client();
    if needed <= allowed || allowed.0 == 0 {
        // All supported releases have the other CRUSH features.
        let features = if crush.uses_msr() { Features::CRUSH_MSR } else { Features::default() };
        return match require_cluster_features(round, features) {
            Err(Failure::Refused(_, why)) => {
                Err(Failure::refused(Errno::EINVAL, format!("Could not change CRUSH: {why}")))
            }
            other => other,
        };
    }
    let text =
        format!("new crush map requires client version {needed} but require_min_compat_client is {allowed}");
    Err(Failure::refused(Errno::EINVAL, text))
}

impl From<EditError> for Failure {
    fn from(error: EditError) -> Self {
        Self::refused(Errno::from(&error), error.to_string())
    }
}

impl From<&EditError> for Errno {
    fn from(error: &EditError) -> Self {
        match error {
            EditError::BadName(_)
            | EditError::BadLocation(_)
            | EditError::AlreadyThere(_)
            | EditError::WrongKind(_)
            | EditError::NoAlgorithm
            | EditError::Uniform(_)
            | EditError::BadBucketName(_)
            | EditError::NoBucketType(_)
            | EditError::DeviceType(_)
            | EditError::RenameBad(_)
            | EditError::NoType(_)
            | EditError::NoClass(_)
            | EditError::ClassNotUnderRoot { .. } => Self::EINVAL,
            EditError::Full(_) | EditError::TooManyRules(_) => Self::ENOSPC,
            EditError::NoItem(_)
            | EditError::RenameMissing(_)
            | EditError::NoRule(_)
            | EditError::NoRoot(_)
            | EditError::WeightSetPositions(_) => Self::ENOENT,
            EditError::NameTaken(_)
            | EditError::RenameTaken(_)
            | EditError::RenameDone { .. }
            | EditError::RuleExists(_)
            | EditError::RuleNameTaken(_) => Self::EEXIST,
            EditError::Loop(_) | EditError::TooDeep(_) => Self::ELOOP,
            EditError::NotEmpty(_) => Self::ENOTEMPTY,
            EditError::InUse(_) | EditError::HasClass { .. } | EditError::ClassInUse { .. } => Self::EBUSY,
            EditError::WeightTooLarge => Self::EOVERFLOW,
            EditError::RenameDevice { .. } => Self::ENOTDIR,
        }
    }
}

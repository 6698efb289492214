//! `fs required_client_features`: the features that a file system requires of clients.

use mon_types::release::Release;

use super::{refused, text, writable_fs};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::pending::{done, edit_fs};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[write(
    "fs required_client_features",
    "add or remove a feature that a file system requires of clients",
    change,
)];

const RESERVED: &str = "reserved";

/// Client features by bit, each with the first release that knows its name.
pub(in crate::service::fs) const CLIENT_FEATURES: &[(Release, &str)] = &[
    (Release::Pacific, RESERVED),
    (Release::Pacific, RESERVED),
    (Release::Pacific, RESERVED),
    (Release::Pacific, RESERVED),
    (Release::Pacific, RESERVED),
    (Release::Pacific, "jewel"),
    (Release::Pacific, "kraken"),
    (Release::Pacific, "luminous"),
    (Release::Pacific, "mimic"),
    (Release::Pacific, "reply_encoding"),
    (Release::Pacific, "reclaim_client"),
    (Release::Pacific, "lazy_caps_wanted"),
    (Release::Pacific, "multi_reconnect"),
    (Release::Pacific, "deleg_ino"),
    (Release::Pacific, "metric_collect"),
    (Release::Pacific, "alternate_name"),
    (Release::Pacific, "notify_session_state"),
    (Release::Pacific, "op_getvxattr"),
    (Release::Pacific, "32bits_retry_fwd"),
    (Release::Reef, "new_snaprealm_info"),
    (Release::Reef, "has_owner_uidgid"),
    (Release::Reef, "client_mds_auth_caps"),
    (Release::Squid, "charmap"),
    (Release::Squid, "blockdiff"),
];

/// Returns the name of a feature bit.
pub(in crate::service::fs) fn name_of(bit: usize) -> Option<&'static str> {
    CLIENT_FEATURES.get(bit).map(|(_, name)| *name)
}

fn change(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, _) = writable_fs(round, call, "fs_name")?;
    let value = text(call, "val");
    let known =
        |bit: &usize| CLIENT_FEATURES.get(*bit).is_some_and(|(since, _)| *since <= round.identity.release);
    let bit = match value.parse::<usize>() {
        Ok(bit) if !known(&bit) => {
            return Err(refused(Errno::EINVAL, format!("Invalid feature id: {value}")));
        }
        Ok(bit) => Some(bit),
        Err(_) => {
            CLIENT_FEATURES.iter().position(|(_, name)| *name == value && value != RESERVED).filter(known)
        }
    };
    let bit = bit.ok_or_else(|| refused(Errno::EINVAL, format!("Invalid feature name: {value}")))?;
    let name = name_of(bit).unwrap_or(RESERVED);
    let on = match text(call, "subop") {
        "add" => true,
        "rm" => false,
        other => return Err(refused(Errno::EINVAL, format!("'{other}' is neither add nor rm"))),
    };
    let Some(fs) = edit_fs(round, id) else { return Ok(done(round, "")) };
    let was_on = fs.required_client_features.contains(bit);
    fs.required_client_features.set(bit, on);
    let said = match (was_on, on) {
        (true, true) => format!("feature '{name}' is already set"),
        (false, true) => format!("added feature '{name}' to required_client_features"),
        (true, false) => format!("removed feature '{name}' from required_client_features"),
        (false, false) => format!("feature '{name}' is already unset"),
    };
    Ok(done(round, said))
}

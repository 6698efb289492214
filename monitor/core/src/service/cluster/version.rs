//! Commands whose reply is constant for the lifetime of the process.

use serde_json::{Value, json};

use crate::command::format;
use crate::config::Identity;
use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, constant};
use crate::service::request::{Call, Failure};

pub(super) const COMMANDS: &[Command] = &[
    constant("fsid", "print the cluster's FSID", fsid),
    constant("version", "print this monitor's version", version),
];

fn fsid(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    Ok(single_value_reply(call, "fsid", &read.identity.fsid.to_string()))
}

fn version(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    Ok(single_value_reply(
        call,
        "version",
        read.identity.metadata.get("ceph_version").map_or("", String::as_str),
    ))
}

fn single_value_reply(call: &Call, key: &str, text: &str) -> CommandReply {
    CommandReply::output(format::text_or_json(
        call.arguments.format(),
        || format!("{text}\n"),
        || json!({ key: text }),
    ))
}

/// Returns the version in the admin socket's format.
pub(crate) fn tell_version(identity: &Identity) -> Value {
    let short = identity.metadata.get("ceph_version_short").cloned().unwrap_or_default();
    json!({
        "version": short,
        "release": identity.release.name(),
        "release_type": "stable",
    })
}

/// Returns the git commit: the part of the version string in parentheses.
pub(crate) fn git_version(identity: &Identity) -> String {
    let version = identity.metadata.get("ceph_version").map(String::as_str).unwrap_or_default();
    let inside = version.split_once('(').and_then(|(_, rest)| rest.split_once(')'));
    inside.map(|(commit, _)| commit.to_owned()).unwrap_or_default()
}

//! Commands that change the compat features of a file system, and the defaults for new ones.

use mon_types::compat_set::FeatureSet;

use super::{refused, text, writable_fs};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::fs::pending::{current, done, edit, edit_fs};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::fs) const COMMANDS: &[Command] = &[
    write("fs compat", "add or remove a compat or incompat feature of a file system", change),
    write(
        "mds compat rm_compat",
        "remove a compat feature from the default for new file systems",
        |round, call| remove_default_feature(round, call, "compat"),
    ),
    write(
        "mds compat rm_incompat",
        "remove an incompat feature from the default for new file systems",
        |round, call| remove_default_feature(round, call, "incompat"),
    ),
];

fn feature(call: &Call) -> Result<u64, Failure> {
    let id = call.arguments.int("feature").and_then(|id| u64::try_from(id).ok());
    id.filter(|id| (1..64).contains(id)).ok_or_else(|| refused(Errno::EINVAL, "Invalid feature"))
}

fn change(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (fs, old) = writable_fs(round, call, "fs_name")?;
    let mut compat = old.mds_map.compat.clone();
    let id = feature(call)?;
    if !old.mds_map.up.is_empty() {
        return Err(refused(
            Errno::EBUSY,
            "the file system has active ranks: take it offline first with 'ceph fs fail'",
        ));
    }
    let operation = text(call, "subop");
    let (verb, kind) = operation.split_once('_').unwrap_or_default();
    let set: &mut FeatureSet = match kind {
        "compat" => &mut compat.compat,
        "incompat" => &mut compat.incompat,
        _ => return Err(refused(Errno::EINVAL, format!("invalid compat operation '{operation}'"))),
    };
    let said = match (verb, text(call, "feature_str"), set.name(id).map(str::to_owned)) {
        ("add", "", _) => return Err(refused(Errno::EINVAL, "adding a feature requires a feature string")),
        ("add", name, Some(known)) if known == *name => "feature already exists".to_owned(),
        ("add", _, Some(known)) => {
            let text = format!("feature with differing name `{known}' exists");
            return Err(refused(Errno::EEXIST, text));
        }
        ("add", name, None) => {
            set.insert(id, name);
            format!("added {kind} feature F({id}, \"{name}\")")
        }
        _ if set.remove(id) => format!("removed {kind} feature {id}"),
        _ => format!("already removed {kind} feature {id}"),
    };
    if let Some(fs) = edit_fs(round, fs) {
        fs.compat = compat;
    }
    Ok(done(round, said))
}

fn remove_default_feature(round: &mut Round<'_>, call: &Call, kind: &str) -> Result<Prepared, Failure> {
    let id = feature(call)?;
    let mut compat = current(round).default_compat.clone();
    let text = format!("{kind} feature {id} not present in {compat}");
    let set = if kind == "compat" { &mut compat.compat } else { &mut compat.incompat };
    if !set.remove(id) {
        return Ok(done(round, text));
    }
    edit(round).default_compat = compat;
    Ok(done(round, format!("removing {kind} feature {id}")))
}

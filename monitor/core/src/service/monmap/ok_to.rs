//! `mon ok-to-stop`, `ok-to-rm`, `ok-to-add-offline`: whether a majority would remain.

use std::collections::BTreeSet;

use crate::effect::CommandReply;
use crate::service::Read;
use crate::service::command::{Command, read};
use crate::service::request::{Call, Errno, Failure};

pub(super) const COMMANDS: &[Command] = &[
    read("mon ok-to-stop", "succeed if the monitors can be stopped without losing quorum", stop),
    read("mon ok-to-rm", "succeed if a monitor can be removed without losing quorum", remove),
    read(
        "mon ok-to-add-offline",
        "succeed if a monitor that is not yet running can be added without losing quorum",
        add_offline,
    ),
];

/// Returns the names of the monitors in quorum.
fn quorum_names<'a>(read: &Read<'a>) -> BTreeSet<&'a str> {
    let (view, map) = (read.view, read.view.monmap());
    view.quorum.iter().flat_map(|quorum| &quorum.members).filter_map(|rank| map.name_of(*rank)).collect()
}

fn busy(text: String) -> Result<CommandReply, Failure> {
    Err(Failure::refused(Errno::EBUSY, text))
}

fn add_offline(read: &Read<'_>, _: &Call) -> Result<CommandReply, Failure> {
    if quorum_names(read).len() > read.monmap().size().div_ceil(2) {
        let text = "adding another mon that is not yet online will not break quorum";
        return Ok(CommandReply::done(text));
    }
    busy("too few monitors are in quorum: adding an offline one would break it".into())
}

fn remove(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let (map, name) = (read.monmap(), call.arguments.text("id").unwrap_or_default());
    if !map.mons.contains_key(name) {
        // As in Ceph, removing an unknown monitor is safe.
        return Ok(CommandReply::done(format!("mon.{name} does not exist")));
    }
    let left = quorum_names(read).iter().filter(|one| **one != name).count();
    if map.size() > 1 && left > (map.size() - 1) / 2 {
        return Ok(CommandReply::done(format!("safe to remove mon.{name}")));
    }
    busy(format!("removing mon.{name} would leave no majority in quorum"))
}

fn stop(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let ids = call.arguments.texts("ids");
    let left: Vec<_> = quorum_names(read).into_iter().filter(|one| !ids.contains(one)).collect();
    let (available, stopped) = (left.join(","), ids.join(","));
    if left.len() < read.monmap().majority() {
        return busy(format!(
            "not enough monitors would be available ({available}) after stopping mons [{stopped}]"
        ));
    }
    // As in Ceph, an unknown name is not an error.
    let unknown: Vec<_> = ids.into_iter().filter(|name| !read.monmap().mons.contains_key(*name)).collect();
    Ok(CommandReply::done(match unknown.is_empty() {
        true => format!("quorum should be preserved ({available}) after stopping [{stopped}]"),
        false => format!("invalid mon(s) specified: [{}]", unknown.join(",")),
    }))
}

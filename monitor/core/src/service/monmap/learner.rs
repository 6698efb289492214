//! Learners: monitors that replicate the store but do not vote. Ceph has none.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::monmap::MonInfo;
use serde_json::json;

use super::change::{Change, refused, require_mon, run_change, run_membership_change};
use super::{address, edit as edit_map, member, render};
use crate::bug::{self, Bug};
use crate::command::format;
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::request::{Call, Errno, Failure};
use crate::service::{Read, Round};

pub(super) const COMMANDS: &[Command] = &[
    read("mon learner ls", "list learners and how many Paxos versions each is behind", ls),
    write(
        "mon learner add",
        "add a learner: a monitor that replicates the store but does not vote",
        |round, call| run_change(round, call, add),
    ),
    write("mon learner rm", "remove a learner", |round, call| run_change(round, call, remove)),
    write("mon replace", "atomically replace a voting monitor with a synced learner", |round, call| {
        run_membership_change(round, call, replace)
    }),
];

/// Returns the learners, including this round's changes.
pub(super) fn current<'a>(round: &'a Round<'_>) -> &'a BTreeMap<String, AddrVec> {
    round.next.monmap.learners.as_ref().unwrap_or(&round.view.maps.monmap.learners)
}

pub(super) fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut BTreeMap<String, AddrVec> {
    let committed = &round.view.maps.monmap.learners;
    round.next.monmap.learners.get_or_insert_with(|| committed.clone())
}

fn ls(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    // Only the leader knows its followers. What this monitor knew as an earlier leader is outdated.
    let lacks = |name: &str| read.live.monmap.followers.get(name).filter(|_| read.is_leader());
    let learners = read.maps.monmap.learners.iter().map(
        |(name, addrs)| json!({"name": name, "public_addrs": render::addrvec(addrs), "lacks": lacks(name)}),
    );
    Ok(CommandReply::output(format::json(call.arguments.format(), &learners.collect())))
}

fn add(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let addrs = address::parse_new(call.arguments.text("addr").unwrap_or_default())?;
    let exists = |text: String| Err(Failure::refused(Errno::EEXIST, text));
    if super::current(round).mons.contains_key(name) {
        return exists(format!("mon.{name} is a voter already"));
    }
    if let Some(owner) = member::owner_of(round, &addrs) {
        return exists(format!("mon.{owner} already exists at address {addrs}"));
    }
    let learners = current(round);
    if learners.get(name) == Some(&addrs) {
        return Ok(Change::None(format!("mon.{name} is a learner already")));
    }
    if let Some((other, _)) = learners.iter().find(|(other, at)| *other != name && **at == addrs) {
        return exists(format!("learner mon.{other} is at {addrs} already"));
    }
    let text = format!("adding learner mon.{name} at {addrs}");
    edit(round).insert(name.into(), addrs);
    Ok(Change::Done(text))
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    if !current(round).contains_key(name) {
        return Ok(Change::None(format!("there is no learner mon.{name}")));
    }
    edit(round).remove(name);
    Ok(Change::Done(format!("learner mon.{name} removed")))
}

/// Maximum number of values that a learner may lag when it is promoted. A joining voter may lag as much
/// (`paxos_max_join_drift`).
const LEARNER_LAG_MAX: u64 = 10;

/// Replaces a voter by a learner, at the same rank and in one epoch. There is no moment with more or fewer voters.
fn replace(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let voter = call.arguments.text("voter").unwrap_or_default();
    let name = call.arguments.text("learner").unwrap_or_default();
    let map = super::current(round);
    if !map.mons.contains_key(voter) && map.mons.contains_key(name) {
        return Ok(Change::None(format!("mon.{name} has replaced mon.{voter} already")));
    }
    require_mon(round, voter)?;
    if map.size() == 1 && !bug::is_on(Bug::OnlyVoterReplaced) {
        // A member that knows of the change must be in the new map (docs/internals/paxos.md).
        let text = format!(
            "mon.{voter} is the only monitor, and nobody who has the change would be left: add mon.{name} with 'ceph mon \
             add', wait until both are in quorum, then remove mon.{voter}"
        );
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let Some(addrs) = current(round).get(name).cloned() else {
        let text = format!("there is no learner mon.{name}: add it and let it sync first");
        return Err(Failure::refused(Errno::ENOENT, text));
    };
    match round.live.monmap.followers.get(name) {
        None => {
            let text = format!("mon.{name} does not follow the quorum yet: start it, then try again");
            return Err(Failure::refused(Errno::EBUSY, text));
        }
        Some(lacks) if *lacks > LEARNER_LAG_MAX && !bug::is_on(Bug::ReplacedByLaggard) => {
            let text = format!("mon.{name} lacks {lacks} committed values: let it catch up, then try again");
            return Err(Failure::refused(Errno::EBUSY, text));
        }
        Some(_) => {}
    }
    let wall = round.now.wall;
    let map = edit_map(round);
    let time_added = map.ciphers.is_some().then_some(wall);
    // No voter has the learner's name: `learner add` and `add` prevent that.
    map.rename(voter, name);
    map.disallowed_leaders.remove(voter);
    map.set_addrs(name, &addrs).map_err(refused)?;
    let stretch_mode = map.stretch_mode;
    if let Some(info) = map.mons.get_mut(name) {
        // In stretch mode every monitor needs a location. The new one reports its own if it differs.
        let crush_location = if stretch_mode { info.crush_location.clone() } else { BTreeMap::new() };
        *info = MonInfo { time_added, crush_location, ..MonInfo::new(name, info.addrs.clone()) };
    }
    edit(round).remove(name);
    Ok(Change::Done(format!("mon.{name} replaces mon.{voter}")))
}

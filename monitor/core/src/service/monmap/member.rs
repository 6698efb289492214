//! `mon add` and `mon rm`.

use std::collections::BTreeMap;

use mon_types::addr::AddrVec;
use mon_types::monmap::MonInfo;

use super::change::{Change, refused, run_membership_change};
use super::{address, current, edit, guard, learner};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure};

pub(super) const COMMANDS: &[Command] = &[
    write("mon add", "add a voting monitor at an address", |round, call| {
        run_membership_change(round, call, add)
    }),
    write("mon rm", "remove a monitor", |round, call| run_membership_change(round, call, remove)),
    write("mon remove", "deprecated alias of mon rm", |round, call| {
        run_membership_change(round, call, remove)
    }),
];

/// Parses a CRUSH location: `TYPE=NAME ...`.
pub(super) fn parse_location(pairs: &[&str]) -> Result<BTreeMap<String, String>, Failure> {
    let pair = |text: &&str| text.split_once('=').map(|(kind, name)| (kind.to_owned(), name.to_owned()));
    let bad = || Failure::refused(Errno::EINVAL, "invalid location: expected TYPE=NAME");
    pairs.iter().map(pair).collect::<Option<_>>().ok_or_else(bad)
}

/// Returns the name of the monitor at one of these addresses.
pub(super) fn owner_of(round: &Round<'_>, addrs: &AddrVec) -> Option<String> {
    let map = current(round);
    map.rank_of_addrs(addrs).and_then(|rank| map.name_of(rank)).map(String::from)
}

fn add(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let addrs = address::parse_new(call.arguments.text("addr").unwrap_or_default())?;
    let location = parse_location(&call.arguments.texts("location"))?;
    if name.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "a monitor needs a name"));
    }
    if let Some(info) = current(round).mons.get(name) {
        let text = format!("mon.{name} already exists at address {}", info.addrs);
        let same = info.addrs == addrs;
        return if same { Ok(Change::None(text)) } else { Err(Failure::refused(Errno::EEXIST, text)) };
    }
    if let Some(owner) = owner_of(round, &addrs) {
        let text = format!("mon.{owner} already exists at address {addrs}");
        return Err(Failure::refused(Errno::EEXIST, text));
    }
    let shares = |there: &AddrVec| there.0.iter().any(|addr| addrs.0.contains(addr));
    let mut learners = learner::current(round).iter();
    if let Some((other, _)) = learners.find(|(other, at)| *other != name && shares(at)) {
        // That monitor would never answer under the new name.
        let text = format!("learner mon.{other} is at {addrs} already");
        return Err(Failure::refused(Errno::EEXIST, text));
    }
    if is_needed_and_unseen(round, name) {
        // A mistyped address would break the quorum permanently.
        let how = if location.is_empty() { "" } else { " with --set-crush-location" };
        let text = format!(
            "mon.{name} is not listed yet, as there would be no quorum without it: start it{how}, and it joins by itself"
        );
        return Ok(Change::None(text));
    }
    let wall = round.now.wall;
    let map = edit(round);
    let time_added = map.ciphers.is_some().then_some(wall);
    let text = format!("adding mon.{name} at {addrs}");
    let info = MonInfo { crush_location: location, time_added, ..MonInfo::new(name, addrs) };
    map.add(info).map_err(refused)?;
    if learner::current(round).contains_key(name) {
        learner::edit(round).remove(name);
    }
    Ok(Change::Done(text))
}

/// Whether the majority would depend on a new monitor that is not known to be running. A following learner is known
/// to run; any other running monitor sends a join request.
fn is_needed_and_unseen(round: &Round<'_>, name: &str) -> bool {
    let map = current(round);
    let (up, majority) = (guard::count_up(&round.view, map), map.size().div_ceil(2) + 1);
    let follows = round.live.monmap.followers.contains_key(name);
    round.quorum.is_some() && up + 1 == majority && !follows
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let map = current(round);
    let Some(info) = map.mons.get(name) else {
        return Ok(Change::None(format!("mon.{name} does not exist or has already been removed")));
    };
    if map.size() == 1 {
        let text = format!("error: refusing removal of last monitor mon.{name}");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let text = format!("removing mon.{name} at {}, there will be {} monitors", info.addrs, map.size() - 1);
    edit(round).remove(name);
    Ok(Change::Done(text))
}

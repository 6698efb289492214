//! Monmap settings: ranks, weights, locations, the election strategy and disallowed leaders.

use mon_types::id::Rank;
use mon_types::monmap::ElectionStrategy;

use super::change::{Change, edit_mon, require_mon, run_change};
use super::member::parse_location;
use super::{current, edit};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::request::{Call, Errno, Failure};

pub(super) const COMMANDS: &[Command] = &[
    write("mon set-rank", "set the rank of a monitor", |round, call| run_change(round, call, set_rank)),
    write("mon set-weight", "set the weight with which clients choose a monitor", |round, call| {
        run_change(round, call, set_weight)
    }),
    write("mon set_location", "set the CRUSH location of a monitor", |round, call| {
        run_change(round, call, set_location)
    }),
    write(
        "mon set election_strategy",
        "set the election strategy: classic, disallow or connectivity",
        |round, call| run_change(round, call, set_strategy),
    ),
    write("mon add disallowed_leader", "prevent a monitor from becoming leader", |round, call| {
        run_change(round, call, disallow)
    }),
    write("mon rm disallowed_leader", "allow a monitor to become leader again", |round, call| {
        run_change(round, call, allow)
    }),
];

fn name(call: &Call) -> &str {
    call.arguments.text("name").unwrap_or_default()
}

fn set_rank(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let (name, size) = (name(call), current(round).size());
    let rank = call.arguments.int("rank").and_then(|rank| u32::try_from(rank).ok());
    require_mon(round, name)?;
    let Some(rank) = rank.filter(|rank| (*rank as usize) < size) else {
        // As in Ceph, nothing is changed and nothing printed.
        return Ok(Change::None(format!("there are only {size} ranks, from 0: nothing was changed")));
    };
    if current(round).rank_of(name) == Some(Rank(rank)) {
        return Ok(Change::None(String::new()));
    }
    edit(round).set_rank(name, Rank(rank));
    Ok(Change::Done(String::new()))
}

fn set_weight(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    // The signature limits it to 16 bits.
    let weight = call.arguments.int("weight").and_then(|weight| u16::try_from(weight).ok()).unwrap_or(0);
    edit_mon(round, name(call), |info| info.weight = weight)
}

fn set_location(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let location = parse_location(&call.arguments.texts("args"))?;
    if location.is_empty() {
        return Err(Failure::refused(Errno::EINVAL, "a location needs at least one TYPE=NAME"));
    }
    edit_mon(round, name(call), |info| info.crush_location = location)
}

fn set_strategy(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let word = call.arguments.text("strategy").unwrap_or_default();
    let strategy = match word {
        "classic" => ElectionStrategy::Classic,
        "disallow" => ElectionStrategy::Disallow,
        "connectivity" => ElectionStrategy::Connectivity,
        _ => {
            let text = format!("invalid strategy '{word}': use classic, disallow or connectivity");
            return Err(Failure::refused(Errno::EINVAL, text));
        }
    };
    let map = current(round);
    if map.strategy == strategy {
        return Ok(Change::None(format!("You are already in {word} election strategy")));
    }
    if map.stretch_mode && strategy != ElectionStrategy::Connectivity {
        return Err(Failure::refused(Errno::EINVAL, "stretch mode needs the connectivity strategy"));
    }
    let map = edit(round);
    map.strategy = strategy;
    if strategy != ElectionStrategy::Classic || map.disallowed_leaders.is_empty() {
        return Ok(Change::Done(String::new()));
    }
    // ceph-mon keeps them, and asserts when the classic strategy elects one.
    map.disallowed_leaders.clear();
    Ok(Change::Done("the classic strategy lets any monitor lead: cleared the disallowed leaders".into()))
}

fn is_disallowed(round: &Round<'_>, name: &str) -> Result<bool, Failure> {
    let map = current(round);
    if map.strategy == ElectionStrategy::Classic {
        let text = "the election strategy is classic, which lets any monitor lead: change it first";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    require_mon(round, name)?;
    Ok(map.disallowed_leaders.contains(name))
}

fn disallow(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = name(call);
    if is_disallowed(round, name)? {
        return Ok(Change::None(format!("mon.{name} is already disallowed")));
    }
    let map = current(round);
    if map.disallowed_leaders.len() + 1 >= map.size() {
        return Err(Failure::refused(Errno::EINVAL, "nobody would be left to lead"));
    }
    edit(round).disallowed_leaders.insert(name.into());
    Ok(Change::Done(String::new()))
}

fn allow(round: &mut Round<'_>, call: &Call) -> Result<Change, Failure> {
    let name = name(call);
    if !is_disallowed(round, name)? {
        return Ok(Change::None(format!("mon.{name} is not disallowed")));
    }
    edit(round).disallowed_leaders.remove(name);
    Ok(Change::Done(String::new()))
}

//! Rejects monmap changes that would leave the quorum without a majority, or without a monitor that may lead.
//!
//! No command could undo such a change. Each change is therefore applied, checked as a whole, and rolled back if
//! the current members could not continue. [`MonMap::add`] and [`MonMap::set_addrs`] check the addresses.

use std::collections::BTreeSet;
use std::net::IpAddr;

use mon_types::monmap::{ElectionStrategy, MonInfo, MonMap};

use super::current;
use crate::service::request::{Errno, Failure};
use crate::service::{Round, View};

/// Applies a change, and rolls it back if it or the quorum check fails.
pub(super) fn guarded<T>(
    round: &mut Round<'_>,
    change: impl FnOnce(&mut Round<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let before = (round.next.monmap.map.clone(), round.next.monmap.learners.clone());
    let result = change(round).and_then(|done| {
        check(&round.view, current(round))?;
        Ok(done)
    });
    if result.is_err() {
        (round.next.monmap.map, round.next.monmap.learners) = before;
    }
    result
}

pub(super) fn check(view: &View<'_>, next: &MonMap) -> Result<(), Failure> {
    let before = view.monmap();
    if view.quorum.is_none() {
        return Ok(());
    }
    check_stretch(before, next)?;
    // A new member has shown that it runs, or is not needed (`member.rs`). A member that moves to another host may
    // never start there.
    let is_new =
        |info: &MonInfo| !before.mons.contains_key(&info.name) && before.rank_of_addrs(&info.addrs).is_none();
    let there = next.mons.values().filter(|info| is_new(info) || is_up(view, info));
    let there: BTreeSet<&str> = there.map(|info| info.name.as_str()).collect();
    if there.len() < next.majority() {
        let away: Vec<_> = next.mons.keys().filter(|name| !there.contains(name.as_str())).cloned().collect();
        let text = format!(
            "this would end the quorum: of {} monitors {} could vote, without mon.{}. Start those that are down or remove \
             them, one at a time, and move a monitor only while enough others are up",
            next.size(),
            there.len(),
            away.join(", mon.")
        );
        return Err(Failure::refused(Errno::EBUSY, text));
    }
    let leads = next.strategy == ElectionStrategy::Classic || there.iter().any(|name| !next.is_barred(name));
    if !leads {
        let text = "nobody would be left to lead: see 'ceph mon rm disallowed_leader'";
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    Ok(())
}

/// Counts the members of `map` that are in quorum now and stay reachable.
pub(super) fn count_up(view: &View<'_>, map: &MonMap) -> usize {
    map.mons.values().filter(|info| is_up(view, info)).count()
}

/// Whether quorum would be lost while this running member is unreachable.
pub(super) fn is_needed_for_quorum(view: &View<'_>, map: &MonMap, name: &str) -> bool {
    let others = map.mons.values().filter(|info| info.name != name && is_up(view, info)).count();
    let there = map.mons.get(name).is_some_and(|info| is_up(view, info));
    map.size() > 1 && there && others < map.majority()
}

fn is_up(view: &View<'_>, info: &MonInfo) -> bool {
    let before = view.monmap();
    let mut voters = view.quorum.iter().flat_map(|quorum| &quorum.members);
    voters.any(|rank| before.info_of(*rank).is_some_and(|voter| stays_reachable(voter, info)))
}

/// Rejects removing the tiebreaker or adding a monitor without a location in stretch mode, as Ceph does. The
/// monitors' locations define the sites.
fn check_stretch(before: &MonMap, next: &MonMap) -> Result<(), Failure> {
    let tiebreaker = &next.tiebreaker;
    if !next.stretch_mode {
        return Ok(());
    }
    if before.mons.contains_key(tiebreaker) && !next.mons.contains_key(tiebreaker) {
        let text = format!("mon.{tiebreaker} is the tiebreaker of stretch mode: set a new tiebreaker first");
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let had_none = |name: &str| before.mons.get(name).is_some_and(|info| info.crush_location.is_empty());
    let lost = next.mons.values().find(|info| info.crush_location.is_empty() && !had_none(&info.name));
    match lost {
        Some(MonInfo { name, .. }) => {
            let text = format!("mon.{name} needs a location in stretch mode, such as datacenter=a");
            Err(Failure::refused(Errno::EINVAL, text))
        }
        None => Ok(()),
    }
}

/// Whether a monitor stays reachable, perhaps after a restart: it keeps one of its addresses, or its name and host.
fn stays_reachable(before: &MonInfo, now: &MonInfo) -> bool {
    let hosts = |info: &MonInfo| -> BTreeSet<IpAddr> {
        info.addrs.0.iter().filter_map(|addr| addr.socket).map(|socket| socket.ip()).collect()
    };
    now.addrs.msgr2_socket() == before.addrs.msgr2_socket()
        || (now.name == before.name && !hosts(now).is_disjoint(&hosts(before)))
}

//! Join requests (`MMonJoin`) from new monitors, and from members that the monmap lists by address only.

use std::collections::BTreeMap;

use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::MMonJoin;
use mon_types::monmap::MonInfo;

use super::{LocalState, change, current, edit, guard};
use crate::service::request::{Answer, Errno, Failure, Prepared};
use crate::service::{LocalContext, Round, View, log};

/// Adds a monitor to the map, or changes its entry.
pub(super) fn prepare(round: &mut Round<'_>, message: &MMonJoin) -> Prepared {
    if change::has_pending_membership_change(round) {
        return Prepared::NextRound;
    }
    let why = match guard::guarded(round, |round| apply_join(round, message)) {
        Ok(true) => return Prepared::Changed(Answer::Nothing),
        Ok(false) | Err(Failure::Halt(_)) => return Prepared::Unchanged(Answer::Nothing),
        Err(Failure::Refused(_, why)) => why,
    };
    // The monitor gets no reply, so only the cluster log shows why it stays outside.
    let (map, MMonJoin { name, addrs, crush_loc, .. }) = (current(round), message);
    if map.stretch_mode && crush_loc.is_empty() && !map.mons.contains_key(name) {
        let text = format!(
            "{name} attempted to join from {name} {addrs}; but lacks a crush_location for stretch mode"
        );
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        return Prepared::Changed(Answer::Nothing);
    }
    log::write_lazily(
        round,
        Priority::WARN,
        CHANNEL_CLUSTER,
        format!("mon.{name} at {addrs} cannot join: {why}"),
    );
    Prepared::Unchanged(Answer::Nothing)
}

/// Applies a join request. An existing location is replaced only if `force_loc` is set
/// (`MonmapMonitor::prepare_join`). Returns whether anything changed.
pub(super) fn join(round: &mut Round<'_>, message: &MMonJoin) -> bool {
    guard::guarded(round, |round| apply_join(round, message)).unwrap_or(false)
}

fn apply_join(round: &mut Round<'_>, join: &MMonJoin) -> Result<bool, Failure> {
    let map = current(round);
    if join.fsid != round.identity.fsid || join.name.is_empty() {
        return Ok(false);
    }
    if round.maps.monmap.learners.contains_key(&join.name) {
        return Err(Failure::refused(Errno::EEXIST, "a learner has that name"));
    }
    let addrs =
        join.addrs.of_monitor().map_err(|error| Failure::refused(Errno::EINVAL, error.to_string()))?;
    let moves = |there: &BTreeMap<String, String>| {
        !join.crush_loc.is_empty() && join.crush_loc != *there && (join.force_loc || there.is_empty())
    };
    let known = map.mons.get(&join.name);
    if known.is_some_and(|info| info.addrs == addrs && !moves(&info.crush_location)) {
        return Ok(false);
    }
    // Another monitor had these addresses: it was renamed, or replaced by this one.
    let taken = map.rank_of_addrs(&addrs).and_then(|rank| map.name_of(rank)).map(String::from);
    let replaced = taken.as_ref().and_then(|name| map.mons.get(name));
    let inherited = replaced.map(|info| info.crush_location.clone()).filter(|there| !moves(there));
    let wall = round.now.wall;
    let map = edit(round);
    if let Some(stand_in) = taken.as_deref().filter(|name| is_placeholder_name(name))
        && map.rename(stand_in, &join.name)
    {
        // The monitor was listed by its address only, and keeps its rank.
        if let Some(info) = map.mons.get_mut(&join.name).filter(|info| moves(&info.crush_location)) {
            info.crush_location = join.crush_loc.clone();
        }
        return Ok(true);
    }
    if let Some(name) = taken.filter(|name| *name != join.name) {
        map.remove(&name);
    }
    if map.mons.contains_key(&join.name) {
        map.set_addrs(&join.name, &addrs).map_err(change::refused)?;
        if let Some(info) = map.mons.get_mut(&join.name).filter(|info| moves(&info.crush_location)) {
            info.crush_location = join.crush_loc.clone();
        }
    } else {
        let time_added = map.ciphers.is_some().then_some(wall);
        let crush_location = inherited.unwrap_or_else(|| join.crush_loc.clone());
        let info = MonInfo { time_added, crush_location, ..MonInfo::new(&join.name, addrs) };
        map.add(info).map_err(change::refused)?;
    }
    Ok(true)
}

/// Asks the leader to list this monitor with its name and location, if they are missing. On the leader `upkeep` does
/// it.
pub(super) fn send_join_if_needed(here: &mut LocalContext<'_>) {
    if here.quorum.is_some_and(|quorum| !quorum.is_leader)
        && let Some(claim) = own_join_request(&here.view, &mut here.live.monmap)
        && let Some(quorum) = here.view.quorum
    {
        here.out.send(&quorum.leader_addrs, claim, None);
    }
}

/// Returns the join request of a listed member, if the map lacks its name or the location that it was started with.
pub(super) fn own_join_request(view: &View<'_>, seen: &mut LocalState) -> Option<MMonJoin> {
    let (own, map) = (view.identity, view.monmap());
    let listed = map.rank_of_addrs(&own.addrs).and_then(|rank| map.name_of(rank))?;
    let there = map.mons.get(listed).map(|info| &info.crush_location);
    seen.is_located |= own.crush_location.is_empty() || there == Some(&own.crush_location);
    let is_committed = view.maps.monmap.versions.last.0 > 0;
    (is_committed && (is_placeholder_name(listed) || !seen.is_located)).then(|| own.join_request())
}

/// Whether a name is a placeholder for an unknown one (`noname-a`, from `MonMap::build_initial`).
fn is_placeholder_name(name: &str) -> bool {
    name.starts_with("noname-")
}

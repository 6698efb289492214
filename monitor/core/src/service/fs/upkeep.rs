//! MDS failover on the leader: replaces daemons whose beacons time out, and assigns ranks to standbys.
//!
//! A requested change and its consequence get separate epochs, so that every daemon and client sees both: `mds
//! fail` commits one epoch, and the standby takes over in the next, right after.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_options::opt;
use mon_types::fsmap::{FsFlags, FsId, FsMap, Gid, MdsInfo, MdsMap, MdsRank, MdsState};
use mon_types::log::{CHANNEL_CLUSTER, Priority};

use super::beacon::edit_daemon;
use super::blocklist::fail;
use super::eviction::failover_delay_of;
use super::pending::{current, edit, edit_fs};
use super::ranks;
use super::standby::{find_replacement, find_standby};
use crate::service::gone::is_still_dead;
use crate::service::{LocalContext, Round, log};

/// The leader's beacon tracking.
#[derive(Debug, Default)]
pub(crate) struct Live {
    /// Time of each daemon's last beacon.
    pub(super) last_beacon: BTreeMap<Gid, Duration>,
    /// Daemons whose beacon has shown that they have a map in which they are active.
    pub(super) confirmed_active: BTreeSet<Gid>,
    /// Daemons proven or reported dead, and when.
    dead: BTreeMap<Gid, Duration>,
    /// Daemons on hosts that no monitor reaches.
    unreachable: BTreeSet<Gid>,
    /// With `mon_host_failure_timeout`: daemons on hosts that do not answer the leader.
    suspects: BTreeSet<Gid>,
    /// Time of this leader's first upkeep.
    first_upkeep: Option<Duration>,
    /// Time of the last upkeep.
    last_upkeep: Option<Duration>,
    /// Time at which upkeep was last due, even if it was postponed.
    last_due: Option<Duration>,
}

/// Upkeep waits for a round without map changes, but not longer than this: the map may change continuously.
const UPKEEP_INTERVAL_MAX: Duration = Duration::from_secs(11);

pub(super) fn upkeep(round: &mut Round<'_>) {
    let now = round.now.mono;
    let pause = round.live.fs.last_due.replace(now).map_or(Duration::ZERO, |last| now.saturating_sub(last));
    // After a long pause the leader may have missed beacons too, and restarts their grace period.
    let slack = round.option(opt::MDS_BEACON_GRACE).saturating_sub(round.option(opt::MDS_BEACON_INTERVAL));
    if pause > slack.max(round.settings.tick_interval.saturating_mul(2)) {
        round.live.fs.last_beacon.values_mut().for_each(|heard| *heard = now);
    }
    let postponed = now.saturating_sub(*round.live.fs.last_upkeep.get_or_insert(now));
    if round.next.fs.map.is_some() && postponed <= UPKEEP_INTERVAL_MAX {
        return;
    }
    let live = &mut round.live.fs;
    live.last_upkeep = Some(now);
    live.first_upkeep.get_or_insert(now);
    default_standby_count(round);
    check_beacon_timeouts(round);
    let ids: Vec<FsId> = current(round).filesystems.keys().copied().collect();
    // The order decides which file system gets a scarce standby. Standby-replay comes last, because such an MDS
    // serves only its own rank.
    for step in [enforce_affinity, resize, replace_failed, assign_standby_replays] {
        ids.iter().for_each(|id| step(round, *id));
    }
}

/// On the leader: records that the process with this global ID has exited.
pub(crate) fn proven_dead(here: &mut LocalContext<'_>, gid: Gid) {
    here.live.fs.dead.insert(gid, here.view.now.mono);
    here.request_upkeep();
}

/// Records the daemons whose beacons cannot be late just because their monitor is down.
pub(crate) fn set_unreachable(round: &mut Round<'_>, daemons: BTreeSet<Gid>) {
    round.live.fs.unreachable = daemons;
}

/// Records the daemons that may be cut off together with their clients.
pub(crate) fn set_suspects(round: &mut Round<'_>, daemons: BTreeSet<Gid>) {
    round.live.fs.suspects = daemons;
}

/// Records a daemon whose host has failed, for this round's upkeep, unless it must keep its rank for now.
pub(crate) fn presume_dead(round: &mut Round<'_>, mds: &MdsInfo) {
    let now = round.now.mono;
    let heard = round.live.fs.last_beacon.get(&mds.gid).copied().unwrap_or(now);
    if now.saturating_sub(heard) >= failover_delay_of(&round.view, mds) {
        record_dead(round, mds.gid);
    }
}

/// Records a daemon that this round's upkeep is to replace.
pub(crate) fn record_dead(round: &mut Round<'_>, gid: Gid) {
    round.live.fs.dead.insert(gid, round.view.now.mono);
}

/// Records a daemon that was reported dead, and handles it in this round.
pub(super) fn reported_dead(round: &mut Round<'_>, gid: Gid) {
    record_dead(round, gid);
    check_beacon_timeouts(round);
}

/// Defaults `standby_count_wanted` to 1 once a standby exists. Subscribers do not need this, so the file system's
/// epoch stays.
fn default_standby_count(round: &mut Round<'_>) {
    let map = current(round);
    let is_served = |fs: &MdsMap| fs.holders().any(|info| info.state == MdsState::ACTIVE);
    let has_standby =
        |fs: &MdsMap| !map.standbys.is_empty() || fs.daemons.values().any(|info| !info.state.holds_rank());
    let unasked = map.filesystems.iter().filter(|(_, fs)| {
        fs.mds_map.standby_count_wanted == -1 && is_served(&fs.mds_map) && has_standby(&fs.mds_map)
    });
    for id in unasked.map(|(id, _)| *id).collect::<Vec<_>>() {
        if let Some(fs) = edit(round).filesystems.get_mut(&id) {
            fs.mds_map.standby_count_wanted = 1;
        }
    }
}

fn check_beacon_timeouts(round: &mut Round<'_>) {
    let now = round.now.mono;
    let all: Vec<MdsInfo> = current(round).daemons().cloned().collect();
    let grace = round.option(opt::MDS_BEACON_GRACE);
    // Without any beacon in this time, it is more likely that this monitor is cut off than that all daemons have died.
    let recent = round.option(opt::MDS_BEACON_INTERVAL).max(grace / 2);
    let down_grace = mon_down_grace(round);
    let live = &mut round.live.fs;
    live.last_beacon.retain(|gid, _| all.iter().any(|info| info.gid == *gid));
    live.confirmed_active.retain(|gid| all.iter().any(|info| info.gid == *gid));
    live.dead.retain(|gid, at| {
        all.iter().any(|info| info.gid == *gid) && is_still_dead(*at, live.last_beacon.get(gid))
    });
    // Daemons whose monitor is down must first reconnect to another.
    let since = live.first_upkeep.map_or(Duration::ZERO, |since| now.saturating_sub(since));
    let is_whole = round.view.quorum.is_some_and(|quorum| quorum.members.len() >= round.view.monmap().size());
    let extended = if !is_whole || since < down_grace { grace.max(down_grace) } else { grace };
    // A daemon that has sent this leader no beacon yet gets the full grace period.
    let mut late = |info: &MdsInfo| {
        let delay = || failover_delay_of(&round.view, info);
        let grace =
            if live.unreachable.contains(&info.gid) { delay().clamp(grace, extended) } else { extended };
        let grace = if live.suspects.contains(&info.gid) { grace.max(delay()) } else { grace };
        now.saturating_sub(*live.last_beacon.entry(info.gid).or_insert(now)) >= grace
    };
    let silent: Vec<MdsInfo> =
        all.into_iter().filter(|info| late(info) || live.dead.contains_key(&info.gid)).collect();
    let has_recent_beacon = live.last_beacon.values().any(|heard| now.saturating_sub(*heard) < recent);
    // Mark all of them first, so that none is chosen as the replacement of another.
    let wall = round.now.wall;
    for info in silent.iter().filter(|info| !info.is_laggy()) {
        if let Some(info) = edit_daemon(edit(round), info.gid, wall) {
            info.laggy_since = wall;
        }
    }
    for info in silent.iter().filter(|info| has_recent_beacon && !info.is_frozen()) {
        replace_laggy(round, info);
    }
}

fn mon_down_grace(round: &Round<'_>) -> Duration {
    round.option(opt::MDS_BEACON_MON_DOWN_GRACE)
}

fn replace_laggy(round: &mut Round<'_>, info: &MdsInfo) {
    let name = &info.name;
    let removed = format!("MDS daemon mds.{name} is removed because it is dead or otherwise unavailable.");
    if !info.state.holds_rank() {
        fail(round, info.gid);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, removed);
        return;
    }
    let map = current(round);
    let id = map.roles.get(&info.gid).copied().unwrap_or_default();
    let may_join = map.filesystems.get(&id).is_some_and(|fs| fs.mds_map.is_joinable());
    // Without a replacement, keep the laggy daemon: the network may be at fault.
    let Some(other) = find_replacement(map, id, info.rank).filter(|_| may_join) else {
        return;
    };
    replace(round, id, info, other);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, removed);
}

/// Fails the daemon of a rank, and assigns the rank to `successor` in the same epoch. A rank that was being created
/// beside running ranks is left to [`resize`] in the next epoch: their daemons abort if a rank goes from one
/// creating MDS to another (`MDSRankDispatcher::handle_mds_map`).
fn replace(round: &mut Round<'_>, id: FsId, old: &MdsInfo, successor: Gid) {
    let (name, rank) = (&old.name, old.rank);
    let new = current(round).daemon(successor).map(|info| info.name.as_str()).unwrap_or_default();
    let text = format!("Replacing daemon mds.{name} as rank {rank} with standby daemon mds.{new}");
    log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
    fail(round, old.gid);
    let is_running = |info: &MdsInfo| ![MdsState::CREATING, MdsState::STARTING].contains(&info.state);
    if old.state == MdsState::CREATING
        && current(round).filesystems.get(&id).is_some_and(|fs| fs.mds_map.holders().any(is_running))
    {
        return;
    }
    let now = round.now.wall;
    ranks::promote(edit(round), successor, id, rank, now);
}

/// Whether a file system is neither degraded nor resizing, in both the committed and the pending map.
fn is_stable(round: &Round<'_>, id: FsId) -> bool {
    let calm = |map: &FsMap| {
        map.filesystems.get(&id).is_none_or(|fs| {
            let moves = [MdsState::CREATING, MdsState::STARTING, MdsState::STOPPING];
            !fs.mds_map.is_degraded() && !fs.mds_map.holders().any(|info| moves.contains(&info.state))
        })
    };
    calm(&round.view.maps.fs.map) && calm(current(round))
}

/// Applies `mds_join_fs`: an active or standby-replay MDS yields to a replacement with higher affinity. One at a time.
fn enforce_affinity(round: &mut Round<'_>, id: FsId) {
    let map = current(round);
    let Some(fs) = map.filesystems.get(&id).filter(|fs| fs.mds_map.is_joinable()) else { return };
    if !is_stable(round, id) {
        return;
    }
    let with_replacement = |info: &MdsInfo| {
        let other = match info.state.holds_rank() {
            true => find_replacement(map, id, info.rank),
            false => find_standby(map, id, info.rank),
        };
        let other = map.daemon(other?)?;
        let is_better = other.join_fs == id || (other.join_fs == FsId::NONE && info.join_fs != FsId::NONE);
        Some((info.clone(), other.gid, is_better))
    };
    let low_affinity = fs.mds_map.daemons.values().filter(|info| info.join_fs != id && !info.is_frozen());
    // The search ends at the first daemon without a replacement (`MDSMonitor::check_health`).
    let found = low_affinity.map_while(with_replacement).find(|(.., is_better)| *is_better);
    let Some((info, better, _)) = found else { return };
    let role = if info.state.holds_rank() { "active" } else { "standby-replay" };
    let text =
        format!("Dropping low affinity {role} daemon mds.{} in favor of higher affinity standby.", info.name);
    log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    match info.state.holds_rank() {
        true => replace(round, id, &info, better),
        false => drop(fail(round, info.gid)),
    }
}

/// Adds or stops one rank, until the file system has `max_mds` ranks.
fn resize(round: &mut Round<'_>, id: FsId) {
    let Some(fs) = current(round).filesystems.get(&id).map(|fs| &fs.mds_map) else { return };
    let (count, wanted) = (fs.in_ranks.len(), usize::try_from(fs.max_mds).unwrap_or_default());
    if count == wanted || !is_stable(round, id) {
        return;
    }
    if count < wanted {
        let free = (0..fs.max_mds).map(MdsRank).find(|rank| !fs.in_ranks.contains(rank));
        if let Some(rank) = free.filter(|_| fs.is_joinable())
            && let Some(assignment) = assign(round, id, rank)
        {
            let text = format!("{assignment} (now has {} ranks)", count + 1);
            log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        }
        return;
    }
    let highest = fs.in_ranks.last().and_then(|rank| fs.holder(*rank));
    let Some(info) = highest.filter(|info| info.state == MdsState::ACTIVE) else { return };
    let gid = info.gid;
    // An MDS is sent only the newest map, and respawns if that takes it to `stopping` from any state but `active`
    // (`MDSRankDispatcher::handle_mds_map`). A laggy MDS may never confirm.
    if !round.live.fs.confirmed_active.contains(&gid) && !info.is_laggy() {
        return;
    }
    let now = round.now.wall;
    if let Some(info) = edit_daemon(edit(round), gid, now) {
        info.state = MdsState::STOPPING;
        let text = format!("stopping daemon mds.{}", info.name);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    }
}

fn replace_failed(round: &mut Round<'_>, id: FsId) {
    let Some(fs) = current(round).filesystems.get(&id).map(|fs| &fs.mds_map) else { return };
    if fs.is_joinable() {
        for rank in fs.failed.clone() {
            if let Some(assignment) = assign(round, id, rank) {
                log::write(round, Priority::INFO, CHANNEL_CLUSTER, format!("Standby {assignment}"));
            }
        }
    }
}

/// Assigns standbys to all ranks of a new file system at once.
pub(super) fn assign_first_ranks(round: &mut Round<'_>, id: FsId) {
    let wanted = current(round).filesystems.get(&id).map_or(0, |fs| fs.mds_map.max_mds);
    for rank in (0..wanted).map(MdsRank) {
        let Some(assignment) = assign(round, id, rank) else { return };
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, assignment);
    }
}

/// Assigns a rank to a replacement, if there is one. Returns the text for the cluster log.
fn assign(round: &mut Round<'_>, id: FsId, rank: MdsRank) -> Option<String> {
    let gid = find_replacement(current(round), id, rank)?;
    let now = round.now.wall;
    ranks::promote(edit(round), gid, id, rank, now);
    let map = current(round);
    let name = map.daemon(gid).map(|info| info.name.as_str()).unwrap_or_default();
    let fs = map.filesystems.get(&id).map(|fs| fs.mds_map.fs_name.as_str()).unwrap_or_default();
    Some(format!("daemon mds.{name} assigned to filesystem {fs} as rank {rank}"))
}

/// Turns spare standbys into standby-replay daemons, if the file system allows that.
fn assign_standby_replays(round: &mut Round<'_>, id: FsId) {
    loop {
        let map = current(round);
        let Some(fs) = map.filesystems.get(&id).map(|fs| &fs.mds_map) else { return };
        // A standby-replay MDS must not read a journal that is being moved.
        if !fs.flags.contains(FsFlags::ALLOW_STANDBY_REPLAY) || !fs.is_joinable() || !is_stable(round, id) {
            return;
        }
        let alone = fs.up.keys().find(|rank| fs.follower(**rank).is_none());
        let Some(rank) = alone.copied() else { return };
        let Some(gid) = find_standby(map, id, rank) else { return };
        let now = round.now.wall;
        ranks::assign_standby_replay(edit(round), gid, id, rank, now);
    }
}

/// Removes all standby-replay daemons of a file system.
pub(super) fn drop_standby_replays(round: &mut Round<'_>, id: FsId) {
    let Some(fs) = edit_fs(round, id) else { return };
    let followers = fs.daemons.values().filter(|info| info.state == MdsState::STANDBY_REPLAY);
    for gid in followers.map(|info| info.gid).collect::<Vec<_>>() {
        fail(round, gid);
    }
}

//! MDS beacons: the FSMap changes that they cause, and the replies.
//!
//! A beacon carries the epoch that the MDS has seen: that of its file system, or the one in which it became a
//! standby. Its wanted state is applied only if that epoch is current, so that a stale beacon cannot undo a rank
//! assignment.

use mon_options::opt;
use mon_types::caps::Access;
use mon_types::compat_set::CompatSet;
use mon_types::fsmap::{FsId, FsMap, Gid, MdsInfo, MdsMap, MdsRank, MdsState};
use mon_types::id::{MapEpoch, Version};
use mon_types::log::{CHANNEL_CLUSTER, Priority};
use mon_types::message::{MMDSBeacon, MMDSLoadTargets, MMDSMap, Message, PaxosServiceMessage};
use mon_types::release::Release;
use mon_types::time::UTime;

use super::blocklist::fail;
use super::pending::{current, edit, touch};
use super::{ranks, restore};
use crate::service::request::{Answer, Prepared, Requester};
use crate::service::{Round, View, log};

/// Whether the sender may send this beacon: it needs mds caps, the right FSID and an address with a port.
fn is_allowed(round: &Round<'_>, requester: &Requester, beacon: &MMDSBeacon) -> bool {
    let has_port = requester.addrs.0.iter().any(|addr| addr.socket.is_some_and(|socket| socket.port() != 0));
    requester.may("mds", Access::EXECUTE) && beacon.fsid == round.identity.fsid && has_port
}

pub(super) fn handle_beacon(round: &mut Round<'_>, requester: &Requester, beacon: &MMDSBeacon) -> Prepared {
    let nothing = Prepared::Unchanged(Answer::Nothing);
    if !is_allowed(round, requester, beacon) || round.is_on_fenced_host(requester) {
        return nothing;
    }
    let gid = beacon.gid;
    let committed = &round.view.maps.fs.map;
    let Some(known) = committed.daemon(gid) else {
        return match (beacon.state, current(round).daemon(gid)) {
            (MdsState::BOOT, None) => boot(round, requester, beacon),
            (_, Some(_)) => nothing,
            (_, None) => Prepared::Unchanged(removed_reply(&round.view)),
        };
    };
    // An MDS that exits sends one last beacon, which counts whatever map it has seen.
    let is_exiting = beacon.state == MdsState::DNE;
    let epoch = epoch_of(committed, gid);
    // The MDS has an epoch that a recovery has skipped.
    let is_skipped =
        (u64::from(epoch.0) + 1..round.maps.fs.versions.first.0).contains(&beacon.paxos.version.0);
    if is_skipped && round.maps.monmap.versions.first.0 > 1 {
        restore::hold_all(round);
        return Prepared::Changed(Answer::Nothing);
    }
    let is_outdated = beacon.paxos.version.0 != u64::from(epoch.0) && !is_exiting;
    // An MDS repeats its boot beacon until it has a map that lists it.
    if (beacon.state == MdsState::BOOT && !is_outdated) || (beacon.seq < known.state_seq && !is_exiting) {
        return nothing;
    }
    round.live.fs.last_beacon.insert(gid, round.view.now.mono);
    let ignored = Prepared::Unchanged(beacon_ack(beacon, epoch));
    if is_outdated {
        return ignored;
    }
    if known.state == MdsState::ACTIVE {
        round.live.fs.confirmed_active.insert(gid);
    }
    let join_fs = committed.find_by_name(&beacon.join_fs).map_or(FsId::NONE, |(id, _)| id);
    let said = round.view.maps.fs.health.get(&gid);
    let is_health_unchanged =
        said.map_or(beacon.health.metrics.is_empty(), |said| said.says_the_same(&beacon.health));
    let is_same = known.state == beacon.state && known.join_fs == join_fs && !known.is_laggy();
    if is_same && is_health_unchanged {
        return ignored;
    }
    if known.state == MdsState::REJOIN
        && beacon.state == MdsState::STOPPED
        && is_rank_0_recovering(committed, gid)
    {
        return ignored;
    }
    // Another operation changed its state in this round. The MDS will get the new map and send another beacon.
    if current(round).daemon(gid).is_none_or(|info| info.state != known.state) {
        return Prepared::NextRound;
    }
    if known.compat.incompat.mask() != beacon.compat.incompat.mask() {
        fail(round, gid);
        let text = format!("daemon mds.{} compat changed unexpectedly", known.name);
        log::write(round, Priority::WARN, CHANNEL_CLUSTER, text);
        return Prepared::Changed(removed_reply(&round.view));
    }
    if !is_health_unchanged {
        let earlier = said.iter().flat_map(|said| &said.metrics);
        for old in earlier.filter(|old| beacon.health.metrics.iter().all(|new| new.kind != old.kind)) {
            let text = format!("MDS health message cleared (mds.{}): {}", known.name, old.message);
            log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
        }
        round.next.fs.health.insert(gid, beacon.health.clone());
    }
    apply_beacon(round, known, beacon, join_fs)
}

/// A recovering rank that has no subtree stops, and repeats its beacon until it is removed. Rank 0 notices that only from
/// `up:clientreplay` on (`MDSRankDispatcher::handle_mds_map`). Otherwise its snapshot server would wait for that rank.
fn is_rank_0_recovering(map: &FsMap, gid: Gid) -> bool {
    let first = map.roles.get(&gid).and_then(|id| map.filesystems.get(id)?.mds_map.holder(MdsRank(0)));
    first.is_some_and(|it| it.gid != gid && !matches!(it.state, MdsState::CLIENTREPLAY | MdsState::ACTIVE))
}

/// Applies the state, `join_fs` and laggy status that a beacon reports.
fn apply_beacon(round: &mut Round<'_>, known: &MdsInfo, beacon: &MMDSBeacon, join_fs: FsId) -> Prepared {
    let (gid, now) = (known.gid, round.now.wall);
    let answered = |round: &Round<'_>| Prepared::Changed(beacon_ack(beacon, current(round).epoch));
    match beacon.state {
        MdsState::DNE => {
            fail(round, gid);
            // The MDS briefly waits for this reply before it exits. Older releases wait for a map that no longer
            // lists them.
            match round.identity.release {
                Release::Tentacle => answered(round),
                Release::Pacific | Release::Quincy | Release::Reef | Release::Squid => {
                    Prepared::Changed(removed_reply(&round.view))
                }
            }
        }
        MdsState::DAMAGED if known.state.holds_rank() || known.state == MdsState::STANDBY_REPLAY => {
            mark_damaged(round, known);
            answered(round)
        }
        wanted if wanted != known.state && !is_valid_transition(known.state, wanted) => {
            fail(round, gid);
            Prepared::Changed(removed_reply(&round.view))
        }
        MdsState::STOPPED => {
            let fs = fs_name(current(round), gid);
            let map = current(round);
            let own = map.roles.get(&gid).and_then(|id| map.filesystems.get(id));
            let left = own.map_or(0, |fs| fs.mds_map.in_ranks.len().saturating_sub(1));
            ranks::mark_stopped(edit(round), gid, now);
            round.live.fs.last_beacon.remove(&gid);
            let text = format!(
                "daemon mds.{} finished stopping rank {} in {fs} (now has {left} ranks)",
                known.name, known.rank
            );
            log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
            Prepared::Changed(removed_reply(&round.view))
        }
        wanted => {
            if wanted == MdsState::ACTIVE && known.state != wanted {
                let fs = fs_name(current(round), gid);
                let text = format!("daemon mds.{} is now active in {fs} as rank {}", known.name, known.rank);
                log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
            }
            if let Some(info) = edit_daemon(edit(round), gid, now) {
                info.state_seq = beacon.seq;
                info.state = wanted;
                info.join_fs = join_fs;
                info.laggy_since = UTime::default();
            }
            answered(round)
        }
    }
}

/// The MDS of a rank, or its standby-replay MDS, reports damage. Both leave the map, and the rank stays down.
fn mark_damaged(round: &mut Round<'_>, reporter: &MdsInfo) {
    let (rank, map) = (reporter.rank, current(round));
    let id = map.roles.get(&reporter.gid).copied().unwrap_or_default();
    let daemons = map.filesystems.get(&id).into_iter().flat_map(|fs| fs.mds_map.daemons.values());
    for gid in daemons.filter(|info| info.rank == rank).map(|info| info.gid).collect::<Vec<_>>() {
        fail(round, gid);
    }
    let now = round.now.wall;
    ranks::mark_damaged(edit(round), id, rank, now);
    let text = format!("mds.{} reports that rank {rank} is damaged", reporter.name);
    log::write(round, Priority::ERROR, CHANNEL_CLUSTER, text);
}

/// Whether an MDS state transition is valid.
fn is_valid_transition(from: MdsState, to: MdsState) -> bool {
    let next: &[MdsState] = match from {
        MdsState::CREATING | MdsState::STARTING | MdsState::CLIENTREPLAY => &[MdsState::ACTIVE],
        MdsState::REPLAY => &[MdsState::RESOLVE, MdsState::RECONNECT],
        MdsState::RESOLVE => &[MdsState::RECONNECT],
        MdsState::RECONNECT => &[MdsState::REJOIN],
        MdsState::REJOIN => &[MdsState::CLIENTREPLAY, MdsState::ACTIVE, MdsState::STOPPED],
        MdsState::ACTIVE => &[MdsState::STOPPING],
        MdsState::STOPPING => &[MdsState::STOPPED],
        _ => &[],
    };
    next.contains(&to)
}

/// Adds a booting MDS as a standby. An MDS with the same name is failed, even if its beacons have not timed out
/// yet.
fn boot(round: &mut Round<'_>, requester: &Requester, beacon: &MMDSBeacon) -> Prepared {
    let is_unique = round.option(opt::MDS_ENFORCE_UNIQUE_NAME);
    let namesakes = current(round).daemons().filter(|info| is_unique && info.name == beacon.name);
    for gid in namesakes.map(|info| info.gid).collect::<Vec<_>>() {
        fail(round, gid);
        let text = format!("daemon mds.{} restarted", beacon.name);
        log::write(round, Priority::INFO, CHANNEL_CLUSTER, text);
    }
    let text = format!("mds.? {} up:boot", requester.addrs);
    log::write(round, Priority::DEBUG, CHANNEL_CLUSTER, text);
    let is_old = beacon.compat == CompatSet::default();
    let (gid, map) = (beacon.gid, edit(round));
    let info = MdsInfo {
        gid,
        name: beacon.name.clone(),
        rank: MdsRank::NONE,
        incarnation: 0,
        state: MdsState::STANDBY,
        state_seq: beacon.seq,
        addrs: requester.addrs.clone(),
        laggy_since: UTime::default(),
        export_targets: Default::default(),
        features: beacon.features,
        join_fs: map.find_by_name(&beacon.join_fs).map_or(FsId::NONE, |(id, _)| id),
        flags: 0,
        compat: if is_old { CompatSet::of_old_mds() } else { beacon.compat.clone() },
    };
    let epoch = map.epoch;
    map.standbys.insert(gid, info);
    map.standby_epochs.insert(gid, epoch);
    map.roles.insert(gid, FsId::NONE);
    round.next.fs.metadata.insert(gid, beacon.metadata.clone());
    round.next.fs.health.insert(gid, beacon.health.clone());
    round.live.fs.last_beacon.insert(gid, round.view.now.mono);
    Prepared::Changed(beacon_ack(beacon, epoch))
}

/// Records the ranks to which an MDS exports directories. No reply is sent.
pub(super) fn handle_load_targets(
    round: &mut Round<'_>,
    requester: &Requester,
    told: &MMDSLoadTargets,
) -> Prepared {
    let known = current(round).daemon(told.gid);
    let is_news = known.is_some_and(|info| info.state.holds_rank() && info.export_targets != told.targets);
    if !requester.may("mds", Access::EXECUTE) || !is_news {
        return Prepared::Unchanged(Answer::Nothing);
    }
    let now = round.now.wall;
    if let Some(info) = edit_daemon(edit(round), told.gid, now) {
        info.export_targets.clone_from(&told.targets);
    }
    Prepared::Changed(Answer::Nothing)
}

/// Returns a daemon's entry for editing, and bumps its epoch so that subscribers get the change.
pub(super) fn edit_daemon(map: &mut FsMap, gid: Gid, now: UTime) -> Option<&mut MdsInfo> {
    let (epoch, id) = (map.epoch, map.roles.get(&gid).copied()?);
    match map.standbys.contains_key(&gid) {
        true => {
            map.standby_epochs.insert(gid, epoch);
            map.standbys.get_mut(&gid)
        }
        false => touch(map, id, now)?.mds_map.daemons.get_mut(&gid),
    }
}

/// Returns the epoch that a daemon must have seen: its file system's, or its standby epoch.
fn epoch_of(map: &FsMap, gid: Gid) -> MapEpoch {
    let fs = map.roles.get(&gid).and_then(|id| map.filesystems.get(id));
    let stands_by = || map.standby_epochs.get(&gid).copied().unwrap_or_default();
    fs.map_or_else(stands_by, |fs| fs.mds_map.epoch)
}

fn fs_name(map: &FsMap, gid: Gid) -> String {
    let fs = map.roles.get(&gid).and_then(|id| map.filesystems.get(id));
    fs.map_or_else(String::new, |fs| format!("filesystem {}", fs.mds_map.fs_name))
}

/// Builds the ack: the beacon itself, with the epoch in which it takes effect.
fn beacon_ack(beacon: &MMDSBeacon, epoch: MapEpoch) -> Answer {
    let paxos = PaxosServiceMessage::at(Version(epoch.0.into()));
    let answer =
        MMDSBeacon { paxos, health: Default::default(), metadata: Default::default(), ..beacon.clone() };
    Answer::Message(Box::new(Message::from(answer)))
}

/// Builds the reply for an MDS that is not in the map. The MDS then respawns with a new global ID.
fn removed_reply(view: &View<'_>) -> Answer {
    let map = MdsMap { epoch: MapEpoch(u32::MAX), ..empty_mds_map(view) };
    Answer::Message(Box::new(mds_map_message(
        view,
        &map,
        mon_types::features::Features::all(Release::Tentacle),
    )))
}

/// Returns an MDS map without a file system or daemons. It requires no features: an MDS that lacks one would exit.
pub(super) fn empty_mds_map(view: &View<'_>) -> MdsMap {
    MdsMap { version: MdsMap::version_of(view.identity.release), ..MdsMap::default() }
}

/// Encodes a file system's map for a peer with the features `reader`.
pub(super) fn mds_map_message(
    view: &View<'_>,
    map: &MdsMap,
    reader: mon_types::features::Features,
) -> Message {
    let named = view.identity.release < Release::Reef;
    MMDSMap {
        fsid: view.identity.fsid,
        epoch: map.epoch.0,
        encoded: map.to_bytes_for(reader),
        map_fs_name: if named { map.fs_name.clone() } else { String::new() },
    }
    .into()
}

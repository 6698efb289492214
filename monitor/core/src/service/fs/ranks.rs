//! Daemons get ranks, follow them and lose them: what each of these changes in the map.

use mon_types::fsmap::{FsId, FsMap, Gid, MdsInfo, MdsRank, MdsState};
use mon_types::time::UTime;

use super::pending::touch;
use crate::bug::{self, Bug};

/// A daemon that stands by, or follows a journal, gets a rank. What it does first depends on what became of the rank.
pub(super) fn promote(map: &mut FsMap, gid: Gid, id: FsId, rank: MdsRank, now: UTime) {
    let epoch = map.epoch;
    let Some(mut info) = take(map, gid) else { return };
    let Some(fs) = touch(map, id, now) else { return };
    let fs = &mut fs.mds_map;
    info.state = if fs.stopped.remove(&rank) {
        MdsState::STARTING
    } else if fs.inside.contains(&rank) {
        MdsState::REPLAY
    } else {
        MdsState::CREATING
    };
    if !bug::is_on(Bug::RankStaysFailed) {
        fs.failed.remove(&rank);
    }
    fs.inside.insert(rank);
    fs.up.insert(rank, gid);
    info.rank = rank;
    info.incarnation = epoch.0.try_into().unwrap_or(i32::MAX);
    // A daemon that knows more than the file system asked for so far: see `choose::fits`.
    info.compat.incompat.iter().for_each(|(feature, name)| fs.compat.incompat.insert(feature, name));
    fs.daemons.insert(gid, info);
    map.roles.insert(gid, id);
}

/// A daemon that stands by follows a rank's journal.
pub(super) fn follow(map: &mut FsMap, gid: Gid, id: FsId, rank: MdsRank, now: UTime) {
    let Some(mut info) = take(map, gid) else { return };
    let Some(fs) = touch(map, id, now) else { return };
    info.state = MdsState::STANDBY_REPLAY;
    info.rank = rank;
    info.incarnation = 0;
    fs.mds_map.daemons.insert(gid, info);
    map.roles.insert(gid, id);
}

/// Takes a daemon out of the map. The rank that it held waits for another; one that it was still making is forgotten.
///
/// `blocklisted` is the OSD map's epoch in which it is turned away, if it is: its successor waits for that one.
pub(super) fn drop_daemon(
    map: &mut FsMap,
    gid: Gid,
    blocklisted: Option<u32>,
    now: UTime,
) -> Option<MdsInfo> {
    let id = map.roles.get(&gid).copied().unwrap_or_default();
    let info = take(map, gid)?;
    if let Some(fs) = touch(map, id, now).map(|fs| &mut fs.mds_map) {
        // Stock sets it to 0 where nobody is turned away. A successor elsewhere would then not wait.
        fs.last_failure_osd_epoch = blocklisted.unwrap_or(fs.last_failure_osd_epoch);
        if info.state.holds_rank() {
            fs.up.remove(&info.rank);
            match info.state {
                MdsState::CREATING => drop(fs.inside.remove(&info.rank)),
                _ => drop(fs.failed.insert(info.rank)),
            }
        }
    }
    Some(info)
}

/// Marks a rank without a daemon as damaged: no MDS gets it before `mds repaired`.
pub(super) fn damaged(map: &mut FsMap, id: FsId, rank: MdsRank, now: UTime) {
    if let Some(fs) = touch(map, id, now) {
        fs.mds_map.inside.insert(rank);
        fs.mds_map.failed.remove(&rank);
        fs.mds_map.damaged.insert(rank);
    }
}

/// A daemon left its rank in good order. Whoever followed it has nothing to follow any more.
pub(super) fn stopped(map: &mut FsMap, gid: Gid, now: UTime) {
    let id = map.roles.get(&gid).copied().unwrap_or_default();
    let Some(info) = take(map, gid) else { return };
    let followers: Vec<Gid> = match touch(map, id, now).map(|fs| &mut fs.mds_map) {
        Some(fs) => {
            fs.up.remove(&info.rank);
            fs.inside.remove(&info.rank);
            fs.stopped.insert(info.rank);
            fs.daemons.values().filter(|other| other.rank == info.rank).map(|other| other.gid).collect()
        }
        None => Vec::new(),
    };
    followers.into_iter().for_each(|gid| drop(take(map, gid)));
}

/// Takes what the map says of a daemon out of it, and nothing else.
fn take(map: &mut FsMap, gid: Gid) -> Option<MdsInfo> {
    map.standby_epochs.remove(&gid);
    let id = map.roles.remove(&gid)?;
    let busy = map.filesystems.get_mut(&id).and_then(|fs| fs.mds_map.daemons.remove(&gid));
    busy.or_else(|| map.standbys.remove(&gid))
}

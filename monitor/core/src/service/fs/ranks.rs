//! FSMap changes that assign, follow and release MDS ranks.

use mon_types::fsmap::{FsId, FsMap, Gid, MdsInfo, MdsRank, MdsState};
use mon_types::time::UTime;

use super::pending::touch;
use crate::bug::{self, Bug};

/// Assigns a rank to a standby or standby-replay MDS. Its first state depends on whether the rank is stopped,
/// failed or new.
pub(super) fn promote(map: &mut FsMap, gid: Gid, id: FsId, rank: MdsRank, now: UTime) {
    let epoch = map.epoch;
    let Some(mut info) = remove_entry(map, gid) else { return };
    let Some(fs) = touch(map, id, now) else { return };
    let fs = &mut fs.mds_map;
    info.state = if fs.stopped.remove(&rank) {
        MdsState::STARTING
    } else if fs.in_ranks.contains(&rank) {
        MdsState::REPLAY
    } else {
        MdsState::CREATING
    };
    if !bug::is_on(Bug::RankStaysFailed) {
        fs.failed.remove(&rank);
    }
    fs.in_ranks.insert(rank);
    fs.up.insert(rank, gid);
    info.rank = rank;
    info.incarnation = epoch.0.try_into().unwrap_or(i32::MAX);
    // The daemon may have more features than the file system required so far: see `standby::is_compatible`.
    info.compat.incompat.iter().for_each(|(feature, name)| fs.compat.incompat.insert(feature, name));
    fs.daemons.insert(gid, info);
    map.roles.insert(gid, id);
}

/// Makes a standby the standby-replay MDS of a rank.
pub(super) fn assign_standby_replay(map: &mut FsMap, gid: Gid, id: FsId, rank: MdsRank, now: UTime) {
    let Some(mut info) = remove_entry(map, gid) else { return };
    let Some(fs) = touch(map, id, now) else { return };
    info.state = MdsState::STANDBY_REPLAY;
    info.rank = rank;
    info.incarnation = 0;
    fs.mds_map.daemons.insert(gid, info);
    map.roles.insert(gid, id);
}

/// Removes a daemon from the map. Its rank is marked failed. A rank that was still being created or started returns
/// to its earlier state, because it has no journal to replay.
///
/// `blocklisted` is the OSD map epoch that blocklists the daemon, if any. Its successor waits for that epoch.
pub(super) fn drop_daemon(
    map: &mut FsMap,
    gid: Gid,
    blocklisted: Option<u32>,
    now: UTime,
) -> Option<MdsInfo> {
    let id = map.roles.get(&gid).copied().unwrap_or_default();
    let info = remove_entry(map, gid)?;
    if let Some(fs) = touch(map, id, now).map(|fs| &mut fs.mds_map) {
        // ceph-mon resets this to 0 if no daemon is blocklisted. The successor of another rank would then not wait.
        fs.last_failure_osd_epoch = blocklisted.unwrap_or(fs.last_failure_osd_epoch);
        if info.state.holds_rank() {
            fs.up.remove(&info.rank);
            match info.state {
                MdsState::CREATING => drop(fs.in_ranks.remove(&info.rank)),
                MdsState::STARTING => {
                    fs.in_ranks.remove(&info.rank);
                    fs.stopped.insert(info.rank);
                }
                _ => drop(fs.failed.insert(info.rank)),
            }
        }
    }
    Some(info)
}

/// Marks a rank without a daemon as damaged: no MDS gets it before `mds repaired`.
pub(super) fn mark_damaged(map: &mut FsMap, id: FsId, rank: MdsRank, now: UTime) {
    if let Some(fs) = touch(map, id, now) {
        fs.mds_map.in_ranks.insert(rank);
        fs.mds_map.failed.remove(&rank);
        fs.mds_map.stopped.remove(&rank);
        fs.mds_map.damaged.insert(rank);
    }
}

/// Marks a daemon's rank as cleanly stopped. Removes the daemon and its standby-replay MDS.
pub(super) fn mark_stopped(map: &mut FsMap, gid: Gid, now: UTime) {
    let id = map.roles.get(&gid).copied().unwrap_or_default();
    let Some(info) = remove_entry(map, gid) else { return };
    let followers: Vec<Gid> = match touch(map, id, now).map(|fs| &mut fs.mds_map) {
        Some(fs) => {
            fs.up.remove(&info.rank);
            fs.in_ranks.remove(&info.rank);
            fs.stopped.insert(info.rank);
            fs.daemons.values().filter(|other| other.rank == info.rank).map(|other| other.gid).collect()
        }
        None => Vec::new(),
    };
    followers.into_iter().for_each(|gid| drop(remove_entry(map, gid)));
}

/// Removes a daemon's entries from the map, without changing its rank.
fn remove_entry(map: &mut FsMap, gid: Gid) -> Option<MdsInfo> {
    map.standby_epochs.remove(&gid);
    let id = map.roles.remove(&gid)?;
    let busy = map.filesystems.get_mut(&id).and_then(|fs| fs.mds_map.daemons.remove(&gid));
    busy.or_else(|| map.standbys.remove(&gid))
}

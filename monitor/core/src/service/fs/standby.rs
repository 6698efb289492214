//! Selection of the standby that takes over a rank.

use mon_types::fsmap::{FsFlags, FsId, FsMap, Gid, MdsInfo, MdsMap, MdsRank};

/// Returns the replacement for a rank: its standby-replay MDS, or else a standby.
pub(super) fn find_replacement(map: &FsMap, id: FsId, rank: MdsRank) -> Option<Gid> {
    let fs = &map.filesystems.get(&id)?.mds_map;
    match fs.follower(rank) {
        // The standby-replay MDS is the best replacement. Freezing it also keeps other standbys from taking the
        // rank.
        Some(follower) if follower.is_frozen() => None,
        Some(follower) if !follower.is_laggy() => Some(follower.gid),
        _ => find_standby(map, id, rank),
    }
}

/// Returns a usable standby for a rank. Prefers one whose `mds_join_fs` names the file system, then one without
/// affinity, then one with affinity for another file system.
pub(super) fn find_standby(map: &FsMap, id: FsId, rank: MdsRank) -> Option<Gid> {
    let fs = &map.filesystems.get(&id)?.mds_map;
    let free = || {
        let able = |info: &&MdsInfo| !info.is_laggy() && !info.is_frozen() && is_compatible(fs, rank, info);
        map.standbys.values().filter(able)
    };
    let own = free().find(|info| info.join_fs == id);
    // Take the last one, as ceph-mon does: the oldest standbys stay in reserve.
    let unassigned = || free().filter(|info| info.join_fs == FsId::NONE).last();
    let others = || free().next().filter(|_| !fs.flags.contains(FsFlags::REFUSE_STANDBY_FOR_ANOTHER_FS));
    own.or_else(unassigned).or_else(others).map(|info| info.gid)
}

/// Whether a daemon supports a file system's features, and may add its own if it has more.
fn is_compatible(fs: &MdsMap, rank: MdsRank, info: &MdsInfo) -> bool {
    let supports = info.compat.lacking(&fs.compat).next().is_none();
    let has_more = fs.compat.lacking(&info.compat).next().is_some();
    supports && (!has_more || is_upgradeable(fs, rank))
}

/// Whether a newer daemon may take a rank. It writes data that older ones cannot read, so none of them may remain.
///
/// ceph-mon also adds a newer daemon as the second rank, and then fails its own sanity check. With standby-replay it adds
/// none even if no daemon is left, so a file system from an older backup would stay offline.
fn is_upgradeable(fs: &MdsMap, rank: MdsRank) -> bool {
    let is_offline = fs.up.is_empty();
    let is_only_rank = fs.in_ranks.len() == 1 && fs.in_ranks.contains(&rank);
    let allows_followers = fs.flags.contains(FsFlags::ALLOW_STANDBY_REPLAY);
    fs.in_ranks.is_empty() || fs.daemons.is_empty() || (!allows_followers && (is_offline || is_only_rank))
}

//! Selection of the standby that takes over a rank.

use mon_types::fsmap::{FsFlags, FsId, FsMap, Gid, MdsInfo, MdsMap, MdsRank, MdsState};

/// Returns the replacement for a rank: its standby-replay MDS, or else a standby.
pub(super) fn find_replacement(map: &FsMap, id: FsId, rank: MdsRank) -> Option<Gid> {
    let fs = &map.filesystems.get(&id)?.mds_map;
    match fs.follower(rank) {
        // The standby-replay MDS is the best replacement. Freezing it also keeps other standbys from taking the
        // rank.
        Some(follower) if follower.is_frozen() => None,
        Some(follower) if !follower.is_laggy() => Some(follower.gid),
        _ => find_standby(map, id),
    }
}

/// Returns a usable standby for a file system. Prefers one whose `mds_join_fs` names it, then one without affinity,
/// then one with affinity for another file system.
pub(super) fn find_standby(map: &FsMap, id: FsId) -> Option<Gid> {
    let fs = &map.filesystems.get(&id)?.mds_map;
    let free = || {
        let able = |info: &&MdsInfo| !info.is_laggy() && !info.is_frozen() && is_compatible(fs, info);
        map.standbys.values().filter(able)
    };
    let own = free().find(|info| info.join_fs == id);
    // Take the last one, as ceph-mon does: the oldest standbys stay in reserve.
    let unassigned = || free().filter(|info| info.join_fs == FsId::NONE).last();
    let others = || free().next().filter(|_| !fs.flags.contains(FsFlags::REFUSE_STANDBY_FOR_ANOTHER_FS));
    own.or_else(unassigned).or_else(others).map(|info| info.gid)
}

/// Whether a daemon supports a file system's incompat features. A daemon with additional features may write data
/// that others cannot read, so it is compatible only if it would be the only daemon.
pub(super) fn is_compatible(fs: &MdsMap, info: &MdsInfo) -> bool {
    let (has, needed) = (&info.compat.incompat, &fs.compat.incompat);
    let followed = fs.daemons.values().any(|info| info.state == MdsState::STANDBY_REPLAY);
    let is_alone = fs.in_ranks.is_empty() || (fs.in_ranks.len() == 1 && !followed);
    has.contains(needed) && (is_alone || needed.contains(has))
}

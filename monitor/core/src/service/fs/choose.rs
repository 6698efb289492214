//! The choice of the daemon that takes over a rank.

use mon_types::fsmap::{FsFlags, FsId, FsMap, Gid, MdsInfo, MdsMap, MdsRank, MdsState};

/// The daemon that a rank gets: whoever follows its journal, or else one that stands by.
pub(super) fn substitute(map: &FsMap, id: FsId, rank: MdsRank) -> Option<Gid> {
    let fs = &map.filesystems.get(&id)?.mds_map;
    match fs.follower(rank) {
        // It knows the rank best, and was frozen to keep others away from it, too.
        Some(follower) if follower.is_frozen() => None,
        Some(follower) if !follower.is_laggy() => Some(follower.gid),
        _ => standby(map, id),
    }
}

/// A daemon that stands by and can work for a file system: one that belongs to it, else one that belongs to none, else one
/// that belongs to another.
pub(super) fn standby(map: &FsMap, id: FsId) -> Option<Gid> {
    let fs = &map.filesystems.get(&id)?.mds_map;
    let free = || {
        let able = |info: &&MdsInfo| !info.is_laggy() && !info.is_frozen() && fits(fs, info);
        map.standbys.values().filter(able)
    };
    let own = free().find(|info| info.join_fs == id);
    // The last of them, as in stock: those that have stood by for longest stay in reserve.
    let anybodys = || free().filter(|info| info.join_fs == FsId::NONE).last();
    let others = || free().next().filter(|_| !fs.flags.contains(FsFlags::REFUSE_STANDBY_FOR_ANOTHER_FS));
    own.or_else(anybodys).or_else(others).map(|info| info.gid)
}

/// Whether a daemon understands what a file system needs. One that knows more may write what the others cannot read: it
/// comes only where there are no others.
pub(super) fn fits(fs: &MdsMap, info: &MdsInfo) -> bool {
    let (has, needed) = (&info.compat.incompat, &fs.compat.incompat);
    let followed = fs.daemons.values().any(|info| info.state == MdsState::STANDBY_REPLAY);
    let is_alone = fs.inside.is_empty() || (fs.inside.len() == 1 && !followed);
    has.contains(needed) && (is_alone || needed.contains(has))
}

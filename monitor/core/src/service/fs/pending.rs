//! The next map, as operations of this round see and change it.

use mon_types::fsmap::{Filesystem, FsId, FsMap, MdsMap};
use mon_types::osd::PoolId;
use mon_types::release::Release;
use mon_types::time::UTime;

use crate::bug::{self, Bug};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::request::Prepared;

/// The map as operations of this round see it.
pub(super) fn current<'a>(round: &'a Round<'_>) -> &'a FsMap {
    round.next.fs.map.as_ref().unwrap_or(&round.view.maps.fs.map)
}

/// The next epoch's map, to be changed.
pub(super) fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut FsMap {
    let view = round.view;
    round.next.fs.map.get_or_insert_with(|| {
        let mut map = view.maps.fs.map.clone();
        map.epoch = if bug::is_on(Bug::FsEpochSkipped) { map.epoch.next().next() } else { map.epoch.next() };
        // What an older release wrote lacks it.
        if view.identity.release >= Release::Squid {
            map.btime.get_or_insert_default();
        }
        map
    })
}

/// Marks a file system as changed, so that its daemons and clients hear of it.
pub(super) fn touch(map: &mut FsMap, id: FsId, now: UTime) -> Option<&mut Filesystem> {
    let epoch = map.epoch;
    let fs = map.filesystems.get_mut(&id)?;
    if !bug::is_on(Bug::MdsNotTold) {
        fs.mds_map.epoch = epoch;
    }
    fs.mds_map.modified = now;
    Some(fs)
}

/// The same in the next map.
pub(super) fn edit_fs<'a>(round: &'a mut Round<'_>, id: FsId) -> Option<&'a mut MdsMap> {
    let now = round.now.wall;
    touch(edit(round), id, now).map(|fs| &mut fs.mds_map)
}

/// Stock makes a new epoch for each command that is not refused, changed or not.
pub(super) fn done(round: &mut Round<'_>, text: impl Into<String>) -> Prepared {
    edit(round);
    Prepared::changed(CommandReply::done(text))
}

impl Round<'_> {
    /// Whether a file system has the pool as its metadata pool or as a data pool, changes of this round included.
    pub(crate) fn is_cephfs_pool(&self, pool: PoolId) -> bool {
        let uses = |fs: &MdsMap| fs.metadata_pool == pool || fs.data_pools.contains(&pool);
        current(self).filesystems.values().any(|fs| uses(&fs.mds_map))
    }
}

/// Whether there is a file system of that name.
pub(crate) fn exists(round: &Round<'_>, name: &str) -> bool {
    current(round).named(name).is_some()
}

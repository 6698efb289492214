//! The pending FSMap, which the operations of a round read and change.

use mon_types::fsmap::{Filesystem, FsId, FsMap, MdsMap};
use mon_types::osd::PoolId;
use mon_types::release::Release;
use mon_types::time::UTime;

use crate::bug::{self, Bug};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::request::Prepared;

/// Returns the map, including this round's changes.
pub(super) fn current<'a>(round: &'a Round<'_>) -> &'a FsMap {
    round.next.fs.map.as_ref().unwrap_or(&round.view.maps.fs.map)
}

/// Returns the next epoch's map for editing.
pub(crate) fn edit<'a>(round: &'a mut Round<'_>) -> &'a mut FsMap {
    let view = round.view;
    round.next.fs.map.get_or_insert_with(|| {
        let mut map = view.maps.fs.map.clone();
        map.epoch = if bug::is_on(Bug::FsEpochSkipped) { map.epoch.next().next() } else { map.epoch.next() };
        // Maps written by older releases lack `btime`.
        if view.identity.release >= Release::Squid {
            map.btime.get_or_insert_default();
        }
        // A missing data pool leaves the map with any new epoch (`MDSMonitor::create_pending`).
        for fs in map.filesystems.values_mut() {
            fs.mds_map.data_pools.retain(|pool| view.maps.osd.map.pool(*pool).is_some());
        }
        map
    })
}

/// Bumps a file system's epoch, so that its daemons and clients get the change.
pub(super) fn touch(map: &mut FsMap, id: FsId, now: UTime) -> Option<&mut Filesystem> {
    let epoch = map.epoch;
    let fs = map.filesystems.get_mut(&id)?;
    if !bug::is_on(Bug::MdsNotTold) {
        fs.mds_map.epoch = epoch;
    }
    fs.mds_map.modified = now;
    Some(fs)
}

/// Bumps a file system's epoch in the pending map, and returns its MDS map for editing.
pub(super) fn edit_fs<'a>(round: &'a mut Round<'_>, id: FsId) -> Option<&'a mut MdsMap> {
    let now = round.now.wall;
    touch(edit(round), id, now).map(|fs| &mut fs.mds_map)
}

/// Completes a command. As in ceph-mon, every accepted command creates an epoch, even if it changed nothing.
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
    current(round).find_by_name(name).is_some()
}

//! Filtering of the FSMap by caps, which may restrict a client to some file systems (`mon 'allow r fsname=a'`).

use std::borrow::Cow;

use mon_types::fsmap::{FsId, FsMap};

use crate::service::View;
use crate::service::request::{Errno, Failure, Requester};

/// Returns the committed map, filtered by the requester's caps.
pub(crate) fn visible<'a>(view: &View<'a>, requester: &Requester) -> Cow<'a, FsMap> {
    filtered(&view.maps.fs.map, requester)
}

/// Returns the map without the file systems that the requester may not see, and without their daemons.
pub(super) fn filtered<'a>(map: &'a FsMap, requester: &Requester) -> Cow<'a, FsMap> {
    let Some(names) = requester.caps.confined_to_fs() else { return Cow::Borrowed(map) };
    let mut map = map.clone();
    map.filesystems.retain(|_, fs| names.contains(&fs.mds_map.fs_name.as_str()));
    // As in ceph-mon, standbys stay visible but have no role.
    let shown: Vec<FsId> = map.filesystems.keys().copied().collect();
    map.roles.retain(|_, id| shown.contains(id));
    Cow::Owned(map)
}

/// Rejects a requester whose caps do not allow writing to a file system.
pub(super) fn may_change(requester: &Requester, name: &str) -> Result<(), Failure> {
    match requester.caps.allows_fs_write(&requester.entity, requester.ip(), name) {
        true => Ok(()),
        false => Err(denied(name)),
    }
}

/// Like `may_change`, by FSCID. A standby MDS has no file system, and needs caps that name none.
pub(super) fn may_change_id(requester: &Requester, map: &FsMap, id: FsId) -> Result<(), Failure> {
    may_change(requester, map.filesystems.get(&id).map_or("", |fs| &fs.mds_map.fs_name))
}

/// Rejects a new name for a file system that the requester could not see afterwards.
pub(super) fn may_name(requester: &Requester, name: &str) -> Result<(), Failure> {
    match requester.caps.confined_to_fs() {
        Some(names) if !names.contains(&name) => Err(denied(name)),
        Some(_) | None => Ok(()),
    }
}

fn denied(name: &str) -> Failure {
    Failure::refused(Errno::EPERM, format!("Permission denied: '{name}'"))
}

//! `FSMapUser`: the names of file systems, which is all that clients need to find theirs.

use super::{FsId, FsMap};
use crate::encode::{Decode, Encode};
use crate::id::MapEpoch;

/// The map for clients.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct FsMapUser {
    /// The FSMap epoch.
    pub epoch: MapEpoch,
    /// The file system that clients mount if they name none.
    pub default_fs: FsId,
    /// The file systems.
    pub filesystems: Vec<FsName>,
}

/// A file system's ID and name.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[denc(version = 1, compat = 1)]
pub struct FsName {
    pub id: FsId,
    pub name: String,
}

impl From<&FsMap> for FsMapUser {
    fn from(map: &FsMap) -> Self {
        let name =
            |(id, fs): (&FsId, &super::Filesystem)| FsName { id: *id, name: fs.mds_map.fs_name.clone() };
        Self {
            epoch: map.epoch,
            default_fs: map.default_fs,
            filesystems: map.filesystems.iter().map(name).collect(),
        }
    }
}

//! The initial FSMap, and defaults for what old maps lack.

use std::collections::BTreeMap;

use super::{FsId, FsMap};
use crate::compat_set::{CompatSet, FeatureSet};
use crate::id::MapEpoch;
use crate::release::Release;
use crate::tail::Tail;
use crate::time::UTime;

/// The compat features that an MDS must support.
const FEATURES: [(u64, &str); 11] = [
    (1, "base v0.20"),
    (2, "client writeable ranges"),
    (3, "default file layouts on dirs"),
    (4, "dir inode in separate object"),
    (5, "mds uses versioned encoding"),
    (6, "dirfrag is stored in omap"),
    (8, "no anchor table"),
    (9, "file layout v2"),
    (10, "snaprealm v2"),
    (11, "minor log segments"),
    (12, "quiesce subvolumes"),
];

/// The feature that every decoder of a map treats as required.
pub const INLINE_DATA: (u64, &str) = (7, "mds uses inline data");

impl FsMap {
    /// Creates the initial map of a cluster.
    #[must_use]
    pub fn initial(release: Release, now: UTime) -> Self {
        let is_new = release >= Release::Squid;
        let known = FEATURES.iter().filter(|(number, _)| is_new || *number <= 10);
        let incompat: FeatureSet = known.map(|(number, name)| (*number, (*name).to_owned())).collect();
        Self {
            epoch: MapEpoch(1),
            next_filesystem_id: 1,
            default_fs: FsId::NONE,
            default_compat: CompatSet { incompat, ..CompatSet::default() },
            enable_multiple: true,
            ever_enabled_multiple: true,
            filesystems: BTreeMap::new(),
            roles: BTreeMap::new(),
            standbys: BTreeMap::new(),
            standby_epochs: BTreeMap::new(),
            btime: is_new.then_some(now),
            tail: Tail::default(),
        }
    }

    /// Adds what every decoder assumes: [`INLINE_DATA`] is required, and a daemon without recorded compat features
    /// has those of its file system.
    pub fn add_implied_compat(&mut self) {
        let complete = |compat: &mut CompatSet| compat.incompat.insert(INLINE_DATA.0, INLINE_DATA.1);
        let default = self.default_compat.clone();
        for fs in self.filesystems.values_mut().map(|fs| &mut fs.mds_map) {
            complete(&mut fs.compat);
            let own = fs.compat.clone();
            fs.daemons.values_mut().for_each(|info| info.compat.fill_if_empty(&own));
        }
        for info in self.standbys.values_mut() {
            info.compat.fill_if_empty(&default);
            complete(&mut info.compat);
        }
    }
}

impl CompatSet {
    /// Returns the features of an MDS of 16.2.4 or older, whose boot beacon lists none (`FSMap::insert`).
    #[must_use]
    pub fn of_old_mds() -> Self {
        let known = FEATURES.into_iter().filter(|(number, _)| *number <= 10).chain([INLINE_DATA]);
        Self { incompat: known.map(|(number, name)| (number, name.to_owned())).collect(), ..Self::default() }
    }

    fn fill_if_empty(&mut self, other: &Self) {
        if *self == Self::default() {
            self.clone_from(other);
        }
    }
}

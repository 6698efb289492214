//! The identity of a manager, OSD or MDS.

use moncluster_api::storage::StorageNames;

/// The kinds of daemons, in the order in which Ceph upgrades them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DaemonKind {
    Mgr,
    Osd,
    Mds,
}

impl DaemonKind {
    pub(crate) const ALL: [Self; 3] = [Self::Mgr, Self::Osd, Self::Mds];

    /// Returns Ceph's entity type.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Mgr => "mgr",
            Self::Osd => "osd",
            Self::Mds => "mds",
        }
    }
}

/// A daemon of a CephStorage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Daemon {
    pub kind: DaemonKind,
    /// An OSD's ID, or the index of the letter of a manager or MDS.
    pub index: u32,
}

impl Daemon {
    pub const fn osd(id: u32) -> Self {
        Self { kind: DaemonKind::Osd, index: id }
    }

    /// Parses the value of the label [`moncluster_api::label::INSTANCE`].
    pub fn from_instance(label: &str) -> Option<Self> {
        let (kind, id) = label.split_once('-')?;
        let kind = DaemonKind::ALL.into_iter().find(|known| known.as_str() == kind)?;
        let index = match (kind, id.as_bytes()) {
            (DaemonKind::Osd, _) => id.parse().ok()?,
            (DaemonKind::Mgr | DaemonKind::Mds, [letter @ b'a'..=b'z']) => (letter - b'a').into(),
            (DaemonKind::Mgr | DaemonKind::Mds, _) => return None,
        };
        Some(Self { kind, index })
    }

    /// Returns the value of the label [`moncluster_api::label::INSTANCE`]: `osd-3`, `mgr-a`.
    pub fn instance(self) -> String {
        format!("{}-{}", self.kind.as_str(), self.suffix())
    }

    /// Returns the entity name in Ceph: `osd.3`, `mgr.STORAGE-a`.
    pub fn entity(self, storage: &str) -> String {
        format!("{}.{}", self.kind.as_str(), self.ceph_id(storage))
    }

    /// Returns the name of the daemon's StatefulSet, Secret and PVC.
    pub fn object_name(self, storage: &str) -> String {
        StorageNames { namespace: "", storage }.daemon(self.kind.as_str(), &self.suffix())
    }

    pub(crate) fn ceph_id(self, storage: &str) -> String {
        match self.kind {
            DaemonKind::Osd => self.suffix(),
            DaemonKind::Mgr | DaemonKind::Mds => format!("{storage}-{}", self.suffix()),
        }
    }

    fn suffix(self) -> String {
        match self.kind {
            DaemonKind::Osd => self.index.to_string(),
            DaemonKind::Mgr | DaemonKind::Mds => ('a'..='z').nth(self.index as usize).unwrap_or('z').into(),
        }
    }
}

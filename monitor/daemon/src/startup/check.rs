//! Read-only checks of whether a store may be used. It must belong to a monitor of this cluster, and require no
//! unsupported feature.

use mon_core::mkfs::MAGIC;
use mon_types::compat_set::CompatSet;
use mon_types::encode::Decode;
use mon_types::id::Fsid;
use mon_types::kv::{KvRead, StoreError};
use mon_types::release::{NEWER_RELEASE_ADVICE, Release};

use crate::exit::{Exit, Failed};
use crate::offline::monmap_store;

/// The reason that a store must not be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreCheckError {
    #[error("the store has no monitor in it: mkfs did not finish; run it again")]
    Empty,
    #[error("the store's magic is '{0}', expected '{expected}'; is this a monitor's data directory?", expected = MAGIC.trim())]
    NotAMonitor(String),
    #[error(
        "the store belongs to cluster {found}, but the configured fsid is {wanted}: correct fsid or the data path"
    )]
    WrongFsid { found: Fsid, wanted: Fsid },
    #[error("the store needs features that this version lacks ({}): {NEWER_RELEASE_ADVICE}", .0.join(", "))]
    Features(Vec<String>),
    #[error(
        "the cluster requires {required} or newer, but this monitor presents {shown}: set mon_release to {required}"
    )]
    Release { required: &'static str, shown: Release },
    #[error("the cluster is at release {0}: {NEWER_RELEASE_ADVICE}")]
    NewerRelease(u8),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Checks a store, and returns its fsid.
pub fn check(store: &dyn KvRead, wanted: Option<Fsid>, shown: Release) -> Result<Fsid, StoreCheckError> {
    let magic = store.read("monitor", "magic")?.ok_or(StoreCheckError::Empty)?;
    if magic.trim_ascii() != MAGIC.trim().as_bytes() {
        return Err(StoreCheckError::NotAMonitor(magic.trim_ascii().escape_ascii().to_string()));
    }
    let found = fsid(store)?;
    if let Some(wanted) = wanted.filter(|wanted| *wanted != found) {
        return Err(StoreCheckError::WrongFsid { found, wanted });
    }
    if let Some(bytes) = store.read("monitor", "feature_set")? {
        let needed = CompatSet::from_stored(&bytes)
            .map_err(|error| StoreError::undecodable("monitor", "feature_set", &error))?;
        let supported = CompatSet::supported();
        let lacking: Vec<String> =
            supported.lacking(&needed).map(|(id, name)| format!("{id} {name}")).collect();
        if !lacking.is_empty() {
            return Err(StoreCheckError::Features(lacking));
        }
    }
    if let Some(monmap) = monmap_store::newest(store)?
        && monmap.min_mon_release > shown.number()
    {
        return Err(match Release::from_number(monmap.min_mon_release) {
            Some(required) => StoreCheckError::Release { required: required.name(), shown },
            None => StoreCheckError::NewerRelease(monmap.min_mon_release.0),
        });
    }
    Ok(found)
}

fn fsid(store: &dyn KvRead) -> Result<Fsid, StoreCheckError> {
    let damaged = |why: String| StoreError::Damaged { what: "monitor/cluster_uuid".into(), why };
    let bytes = store.read("monitor", "cluster_uuid")?.ok_or_else(|| damaged("absent".into()))?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(text.trim().parse().map_err(|_| damaged(format!("'{}' is not a valid UUID", text.trim())))?)
}

impl From<StoreCheckError> for Failed {
    fn from(unfit: StoreCheckError) -> Self {
        let exit = match &unfit {
            StoreCheckError::Empty => Exit::StoreMissing,
            StoreCheckError::NotAMonitor(_) => Exit::StoreDamaged,
            StoreCheckError::WrongFsid { .. } => Exit::WrongFsid,
            StoreCheckError::Features(_)
            | StoreCheckError::Release { .. }
            | StoreCheckError::NewerRelease(_) => Exit::FeaturesMissing,
            StoreCheckError::Store(error) => Exit::of_store(error),
        };
        Self::new(exit, unfit)
    }
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::encode::Encode;
    use mon_types::keyring::Keyring;
    use mon_types::kv::Transaction;
    use mon_types::monmap::MonMap;

    use super::*;

    fn fsid_of(byte: u8) -> Fsid {
        Fsid(uuid::Uuid::from_bytes([byte; 16]))
    }

    fn new_store(min_mon_release: Release) -> MemoryStore {
        let store = MemoryStore::new();
        let min_mon_release = min_mon_release.number();
        let monmap = MonMap { fsid: fsid_of(1), min_mon_release, ..MonMap::default() };
        store.apply(&[mon_core::mkfs::mkfs(&monmap, &Keyring::default())], true).unwrap();
        store
    }

    fn put_monitor_key(store: &MemoryStore, key: &str, value: Vec<u8>) {
        let mut transaction = Transaction::new();
        transaction.put("monitor", key, value);
        store.apply(&[transaction], true).unwrap();
    }

    #[test]
    fn fresh_store_passes() {
        let store = new_store(Release::Pacific);
        assert_eq!(check(&store, None, Release::Pacific), Ok(fsid_of(1)));
        assert_eq!(check(&store, Some(fsid_of(1)), Release::Tentacle), Ok(fsid_of(1)));
    }

    #[test]
    fn unusable_stores_are_rejected() {
        let found = fsid_of(1);
        let wanted = fsid_of(2);
        let store = new_store(Release::Reef);
        assert_eq!(
            check(&store, Some(wanted), Release::Reef),
            Err(StoreCheckError::WrongFsid { found, wanted })
        );
        let release = StoreCheckError::Release { required: "reef", shown: Release::Pacific };
        assert_eq!(check(&store, None, Release::Pacific), Err(release));
        assert_eq!(check(&MemoryStore::new(), None, Release::Reef), Err(StoreCheckError::Empty));

        // Two empty sets, then one (the incompat set) with a feature 40: mask, count, id, name.
        let mut newer = CompatSet::default().to_bytes()[..24].to_vec();
        for part in [(1u64 << 40).to_bytes(), 1u32.to_bytes(), 40u64.to_bytes(), "from the future".to_bytes()]
        {
            newer.extend_from_slice(&part);
        }
        put_monitor_key(&store, "feature_set", newer);
        let error = check(&store, None, Release::Tentacle).unwrap_err();
        assert!(
            matches!(&error, StoreCheckError::Features(lacking) if lacking == &["40 from the future"]),
            "{error:?}"
        );

        put_monitor_key(&store, "feature_set", vec![1, 2, 3]);
        let error = check(&store, None, Release::Tentacle).unwrap_err();
        assert!(matches!(error, StoreCheckError::Store(StoreError::Damaged { .. })), "{error:?}");
        put_monitor_key(&store, "cluster_uuid", b"x\n".to_vec());
        let error = check(&store, None, Release::Tentacle).unwrap_err();
        assert!(matches!(error, StoreCheckError::Store(StoreError::Damaged { .. })), "{error:?}");
        put_monitor_key(&store, "magic", b"ceph osd volume v026\n".to_vec());
        assert!(matches!(check(&store, None, Release::Tentacle), Err(StoreCheckError::NotAMonitor(_))));
    }
}

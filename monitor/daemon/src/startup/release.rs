//! The release that a monitor presents, and the file `min_mon_release` in its data directory.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use mon_core::status::Status;
use mon_options::opt;
use mon_osdmap::OsdMap;
use mon_rocksdb::TableFormat;
use mon_types::encode::Decode;
use mon_types::kv::{KvRead, StoreError};
use mon_types::monmap::MonMap;
use mon_types::release::{Release, ReleaseNumber};
use tokio::sync::watch;

use crate::config::Settings;
use crate::exit::{Exit, Failed};
use crate::offline::monmap_store;
use crate::startup::check::StoreCheckError;

/// ceph-mon does not start if this file names a release more than two before its own.
pub(crate) const FILE: &str = "min_mon_release";

/// Returns the release of the cluster whose store this is, or `None` if the store has no history yet.
///
/// That is the monmap's, unless `ceph-monstore-tool rebuild` has dropped the monmap, or one from `monmaptool` was
/// injected. ceph-mon then enters its own release again, which it has noted in the data directory.
pub fn of_cluster(store: &dyn KvRead, data: &Path) -> Result<Option<ReleaseNumber>, StoreError> {
    let listed = monmap_store::newest(store)?.as_ref().and_then(of_monmap);
    let (monmaps, osdmaps) =
        (store.read_version("monmap", "last_committed")?, store.read_version("osdmap", "last_committed")?);
    // A monmap is never trimmed, but its epochs may have gaps.
    let stored =
        store.scan("monmap", "", usize::MAX)?.into_iter().filter(|(key, _)| key.parse::<u32>().is_ok());
    let highest = stored.filter_map(|(_, bytes)| of_monmap(&MonMap::from_bytes(&bytes).ok()?)).max();
    let is_supported = listed >= Some(Release::Pacific.number());
    if (is_supported && monmaps.0 > 0 && listed >= highest) || osdmaps.0 == 0 {
        return Ok(listed);
    }
    let osdmap = store.read("osdmap", &format!("full_{osdmaps}"))?;
    let of_osds = osdmap.and_then(|bytes| OsdMap::from_bytes(&bytes).ok()).map(|map| map.require_osd_release);
    match read_file(data).or(highest) {
        Some(noted) => Ok(Some(noted).max(listed).max(of_osds)),
        // A release can be raised later, but never lowered.
        None => Ok(Some(Release::Pacific.number()).max(listed).max(of_osds)),
    }
}

/// Returns the release in a monmap. A map of epoch 0 comes from mkfs or `monmaptool`, and does not reflect the cluster.
pub fn of_monmap(monmap: &MonMap) -> Option<ReleaseNumber> {
    Some(monmap.min_mon_release).filter(|release| release.0 > 0 && monmap.epoch.0 > 0)
}

/// Returns the settings with the release to present: `mon_release`, else the cluster's, else the newest.
pub fn resolve(settings: &Settings, cluster: Option<ReleaseNumber>) -> Result<Settings, Failed> {
    let release = match (cluster, settings.core.follows_release) {
        (None, _) => settings.release,
        (Some(cluster), _) if cluster > Release::Tentacle.number() => {
            return Err(StoreCheckError::NewerRelease(cluster.0).into());
        }
        (Some(cluster), true) => Release::from_number(cluster).ok_or_else(|| {
            let message = format!(
                "the cluster is at release {} ({cluster}), which this monitor cannot present: upgrade the cluster to \
                 pacific first, or set mon_release",
                cluster.0
            );
            Failed::new(Exit::FeaturesMissing, message)
        })?,
        (Some(cluster), false) if cluster.can_upgrade_to(settings.release.number()) => settings.release,
        (Some(cluster), false) => {
            let message = format!(
                "mon_release is {}, but the cluster is at {cluster} and can be upgraded by at most two releases at a \
                 time: set mon_release to {}, or unset it",
                settings.release,
                ReleaseNumber(cluster.0 + 2)
            );
            return Err(Failed::new(Exit::FeaturesMissing, message));
        }
    };
    let mut options = settings.options.clone();
    if settings.core.follows_release {
        options.set_derived(opt::MON_RELEASE, release.name());
    }
    let mut settings = settings.reload(&options)?;
    settings.core.release_floor = cluster.unwrap_or_default().min(release.number());
    Ok(settings)
}

/// Returns the format of new SST files. While the release is unknown, it is the one that every ceph-mon can read.
pub fn table_format(settings: &Settings, cluster: Option<ReleaseNumber>) -> TableFormat {
    match settings.core.follows_release {
        true => TableFormat::for_release(cluster.unwrap_or_default().0),
        false => TableFormat::for_release(settings.release.number().0),
    }
}

/// Returns the release of the last monitor that ran on a data directory. ceph-mon writes a number, and reads names too.
pub fn read_file(data: &Path) -> Option<ReleaseNumber> {
    let text = std::fs::read_to_string(data.join(FILE)).ok()?;
    text.trim().parse().map(ReleaseNumber).or_else(|_| text.trim().parse().map(Release::number)).ok()
}

/// Writes the cluster's release to the data directory whenever it changes, until the monitor stops. It is never
/// below `floor`.
pub async fn keep_file_current(
    data: PathBuf,
    floor: ReleaseNumber,
    mut status: watch::Receiver<Arc<Status>>,
) {
    let mut written = 0;
    loop {
        let changed = status.wait_for(|status| ![0, written].contains(&status.min_mon_release)).await;
        let Ok(release) = changed.map(|status| status.min_mon_release) else { return };
        written = release;
        let (path, name) = (data.join(FILE), ReleaseNumber(release).max(floor).name());
        let write = move || {
            if let Err(error) = write_file(&path, name) {
                let path = path.display();
                tracing::warn!(
                    "cannot write {path}: {error}; write '{name}' into it before starting ceph-mon here"
                );
            }
        };
        let _cancelled = tokio::task::spawn_blocking(write).await;
    }
}

fn write_file(path: &Path, name: &str) -> io::Result<()> {
    if std::fs::read_to_string(path).is_ok_and(|text| text.trim() == name) {
        return Ok(());
    }
    let temporary = path.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    writeln!(file, "{name}")?;
    file.sync_all()?;
    std::fs::rename(&temporary, path)?;
    path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::encode::Encode;
    use mon_types::id::MapEpoch;
    use mon_types::kv::Transaction;

    use super::*;
    use mon_options::{MonName, Options, Source};

    fn presented(configured: &str, epoch: u32, cluster: u8) -> Option<(u8, bool)> {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        options.set("mon_release", configured, Source::CommandLine);
        let monmap =
            MonMap { epoch: MapEpoch(epoch), min_mon_release: ReleaseNumber(cluster), ..MonMap::default() };
        let settings = resolve(&Settings::from_options(&options, true).unwrap(), of_monmap(&monmap)).ok()?;
        Some((settings.release as u8, settings.core.follows_release))
    }

    #[test]
    fn unset_release_follows_the_cluster_or_is_the_newest() {
        assert_eq!(presented("", 3, 16), Some((16, true)));
        assert_eq!(presented("", 3, 19), Some((19, true)));
        assert_eq!(presented("", 0, 0), Some((20, true)));
        assert_eq!(presented("", 0, 15), Some((20, true)), "monmaptool's default");
        assert_eq!(presented("", 3, 15), None);
        assert_eq!((presented("", 3, 21), presented("tentacle", 3, 21)), (None, None));
    }

    #[test]
    fn release_is_at_most_two_ahead_of_the_cluster() {
        assert_eq!(presented("reef", 3, 16), Some((18, false)));
        assert_eq!(presented("squid", 3, 16), None);
        assert_eq!(presented("pacific", 3, 14), Some((16, false)));
        assert_eq!(presented("tentacle", 0, 15), Some((20, false)));
    }

    /// Returns the release of a store with these committed monmaps, this `require_osd_release` and this file.
    fn found(monmaps: &[u8], of_osds: Option<u8>, file: &str) -> Option<u8> {
        let (store, data, mut write) = (MemoryStore::new(), tempfile::tempdir().unwrap(), Transaction::new());
        write.put("mkfs", "monmap", MonMap::default().to_bytes());
        for (epoch, release) in (1..).zip(monmaps) {
            let map = MonMap {
                epoch: MapEpoch(epoch),
                min_mon_release: ReleaseNumber(*release),
                ..MonMap::default()
            };
            write.put("monmap", epoch.to_string(), map.to_bytes());
            write.put_u64("monmap", "last_committed", epoch.into());
        }
        if let Some(release) = of_osds {
            let map = OsdMap { require_osd_release: ReleaseNumber(release), ..OsdMap::default() };
            write.put("osdmap", "full_1", map.to_bytes_for(map.encode_features()));
            write.put_u64("osdmap", "last_committed", 1);
        }
        store.apply(&[write], true).unwrap();
        std::fs::write(data.path().join(FILE), file).unwrap();
        of_cluster(&store, data.path()).unwrap().map(|release| release.0)
    }

    #[test]
    fn the_release_survives_the_recovery_procedures_of_ceph() {
        assert_eq!(found(&[], None, "18\n"), None, "a new store in an old directory");
        assert_eq!(found(&[16, 18], Some(16), "20\n"), Some(18), "an unfinished upgrade");
        assert_eq!(found(&[15], Some(15), "15\n"), Some(15));
        // Rebuilt from the OSDs.
        assert_eq!(found(&[], Some(16), "18\n"), Some(18));
        assert_eq!(found(&[], Some(16), "reef\n"), Some(18));
        assert_eq!(found(&[], Some(18), ""), Some(18));
        assert_eq!(found(&[], Some(14), ""), Some(16));
        // With a map from monmaptool.
        assert_eq!(found(&[16, 0], Some(16), "16\n"), Some(16));
        assert_eq!(found(&[18, 16], Some(16), ""), Some(18));
        assert_eq!(found(&[20, 18], Some(18), "18\n"), Some(18), "ceph-mon was downgraded that way");
    }
}

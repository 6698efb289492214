//! The release that a monitor presents, and the file `min_mon_release` in its data directory.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use mon_core::status::Status;
use mon_options::opt;
use mon_rocksdb::TableFormat;
use mon_types::monmap::MonMap;
use mon_types::release::{Release, ReleaseNumber};
use tokio::sync::watch;

use crate::config::Settings;
use crate::startup::exit::{Exit, Failed};

/// ceph-mon does not start if this file names a release more than two before its own.
const FILE: &str = "min_mon_release";

/// Returns the settings with the release to present: `mon_release`, else the cluster's, else the newest.
pub fn resolve(settings: &Settings, monmap: &MonMap) -> Result<Settings, Failed> {
    let release = match (cluster_release(monmap), settings.core.follows_release) {
        (None, _) => settings.release,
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
    if !settings.core.follows_release {
        return Ok(settings.clone());
    }
    let mut options = settings.options.clone();
    options.set_derived(opt::MON_RELEASE, release.name());
    Ok(settings.reload(&options)?)
}

/// Returns the format of new SST files. While the release is unknown, it is the one that every ceph-mon can read.
pub fn table_format(settings: &Settings, monmap: &MonMap) -> TableFormat {
    match settings.core.follows_release {
        true => TableFormat::for_release(cluster_release(monmap).unwrap_or_default().0),
        false => TableFormat::for_release(settings.release.number().0),
    }
}

/// Returns the cluster's release, if known. A map of epoch 0 comes from mkfs or `monmaptool`, and does not reflect
/// the cluster.
fn cluster_release(monmap: &MonMap) -> Option<ReleaseNumber> {
    Some(monmap.min_mon_release).filter(|release| release.0 > 0 && monmap.epoch.0 > 0)
}

/// Writes the cluster's release to the data directory whenever it changes, until the monitor stops.
pub async fn keep_file_current(data: PathBuf, mut status: watch::Receiver<Arc<Status>>) {
    let mut written = 0;
    loop {
        let changed = status.wait_for(|status| ![0, written].contains(&status.min_mon_release)).await;
        let Ok(release) = changed.map(|status| status.min_mon_release) else { return };
        written = release;
        let (path, name) = (data.join(FILE), ReleaseNumber(release).name());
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
    use mon_types::id::MapEpoch;

    use super::*;
    use mon_options::{MonName, Options, Source};

    fn presented(configured: &str, epoch: u32, cluster: u8) -> Option<(u8, bool)> {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        options.set("mon_release", configured, Source::CommandLine);
        let monmap =
            MonMap { epoch: MapEpoch(epoch), min_mon_release: ReleaseNumber(cluster), ..MonMap::default() };
        let settings = resolve(&Settings::from_options(&options, true).unwrap(), &monmap).ok()?;
        Some((settings.release as u8, settings.core.follows_release))
    }

    #[test]
    fn unset_release_follows_the_cluster_or_is_the_newest() {
        assert_eq!(presented("", 3, 16), Some((16, true)));
        assert_eq!(presented("", 3, 19), Some((19, true)));
        assert_eq!(presented("", 0, 0), Some((20, true)));
        assert_eq!(presented("", 0, 15), Some((20, true)), "monmaptool's default");
        assert_eq!(presented("", 3, 15), None);
    }

    #[test]
    fn release_is_at_most_two_ahead_of_the_cluster() {
        assert_eq!(presented("reef", 3, 16), Some((18, false)));
        assert_eq!(presented("squid", 3, 16), None);
        assert_eq!(presented("pacific", 3, 14), Some((16, false)));
        assert_eq!(presented("tentacle", 0, 15), Some((20, false)));
    }
}

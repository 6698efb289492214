//! Measures the store and its file system.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use mon_core::event::{DiskUse, Event};
use mon_rocksdb::SYNCED_FILE;
use mon_store::DiskSpace;
use tracing::warn;

use crate::engine::queue::EventSender;

const INTERVAL: Duration = Duration::from_secs(10);

/// The directory of the open store.
pub(super) struct StoreDirectory {
    path: PathBuf,
    /// The device and inode of its file `SYNCED`, which is never replaced while the store is open.
    identity: (u64, u64),
    /// Keeps other files from getting that inode.
    _synced: File,
}

/// Sends the usage to the event loop until that ends.
pub(super) async fn report(store: StoreDirectory, events: EventSender) {
    let (store, mut interval) = (Arc::new(store), tokio::time::interval(INTERVAL));
    loop {
        interval.tick().await;
        let measured = store.clone();
        // These calls block on a hung disk.
        match tokio::task::spawn_blocking(move || measured.measure()).await {
            Ok(Ok(disk)) if events.internal(Event::Disk(disk)).is_ok() => {}
            Ok(Err(error)) => warn!("cannot measure the disk usage of {}: {error}", store.path.display()),
            Ok(Ok(_)) | Err(_) => return,
        }
    }
}

impl StoreDirectory {
    pub(super) fn of(data: &Path) -> io::Result<Self> {
        let path = data.join("store.db");
        Ok(Self { identity: identify(&path)?, _synced: File::open(path.join(SYNCED_FILE))?, path })
    }

    fn measure(&self) -> io::Result<DiskUse> {
        let existing = self.path.ancestors().find(|folder| folder.exists()).unwrap_or(&self.path);
        let DiskSpace { bytes_total, bytes_available } = DiskSpace::measure(existing)?;
        Ok(DiskUse { bytes_total, bytes_available, bytes_store: self.bytes()? })
    }

    /// Returns the total size of the files. It is 0 if the store was deleted, moved or replaced by a copy, because the
    /// next start would not find what the monitor writes.
    fn bytes(&self) -> io::Result<u64> {
        match identify(&self.path) {
            Ok(identity) if identity == self.identity => {
                let files = fs::read_dir(&self.path)?.flatten().filter_map(|it| it.metadata().ok());
                Ok(files.map(|it| it.len()).sum())
            }
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            Ok(_) | Err(_) => Ok(0),
        }
    }
}

fn identify(store: &Path) -> io::Result<(u64, u64)> {
    fs::metadata(store.join(SYNCED_FILE)).map(|it| (it.dev(), it.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_store_that_has_left_its_path_has_no_size() {
        let parent = tempfile::tempdir().unwrap();
        let (data, moved) = (parent.path().join("mon"), parent.path().join("moved"));
        let create = || {
            fs::create_dir_all(data.join("store.db")).unwrap();
            fs::write(data.join("store.db").join(SYNCED_FILE), "sequence").unwrap();
        };
        create();
        let store = StoreDirectory::of(&data).unwrap();
        let size = || store.measure().inspect(|it| assert!(it.bytes_total > 0)).ok().map(|it| it.bytes_store);
        assert_eq!(size(), Some(8));
        fs::rename(&data, &moved).unwrap();
        assert_eq!(size(), Some(0));
        std::os::unix::fs::symlink(&moved, &data).unwrap();
        assert_eq!(size(), Some(8), "a link leads to the same files");
        fs::remove_file(&data).unwrap();
        fs::write(&data, "no directory").unwrap();
        assert_eq!(size(), None, "an error says nothing about the store");
        fs::remove_file(&data).unwrap();
        fs::remove_dir_all(&moved).unwrap();
        create();
        assert_eq!(size(), Some(0), "a copy lacks the later writes");
    }
}

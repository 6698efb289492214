//! Measures the store and its file system.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_core::event::{DiskUse, Event};
use mon_store::DiskSpace;
use tracing::warn;

use crate::engine::queue::EventSender;

const INTERVAL: Duration = Duration::from_secs(10);

/// Sends the usage to the event loop until that ends.
pub(super) async fn report(data: PathBuf, events: EventSender) {
    let mut interval = tokio::time::interval(INTERVAL);
    loop {
        interval.tick().await;
        let folder = data.clone();
        // These calls block on a hung disk.
        match tokio::task::spawn_blocking(move || measure(&folder)).await {
            Ok(Ok(disk)) if events.internal(Event::Disk(disk)).is_ok() => {}
            Ok(Err(error)) => warn!("cannot measure the disk usage of {}: {error}", data.display()),
            Ok(Ok(_)) | Err(_) => return,
        }
    }
}

fn measure(data: &Path) -> io::Result<DiskUse> {
    let existing = data.ancestors().find(|folder| folder.exists()).unwrap_or(data);
    let DiskSpace { bytes_total, bytes_available } = DiskSpace::measure(existing)?;
    Ok(DiskUse { bytes_total, bytes_available, bytes_store: store_bytes(&data.join("store.db"))? })
}

/// Returns the total size of the files. A deleted directory, and files that disappear during the scan, count as zero.
fn store_bytes(folder: &Path) -> io::Result<u64> {
    match std::fs::read_dir(folder) {
        Ok(entries) => Ok(entries.flatten().filter_map(|it| it.metadata().ok()).map(|it| it.len()).sum()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(0),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_deleted_store_has_no_size() {
        let parent = tempfile::tempdir().unwrap();
        let data = parent.path().join("mon");
        let store = data.join("store.db");
        std::fs::create_dir_all(&store).unwrap();
        std::fs::write(store.join("CURRENT"), "MANIFEST").unwrap();
        assert_eq!(measure(&data).unwrap().bytes_store, 8);
        std::fs::remove_dir_all(&store).unwrap();
        std::fs::write(&store, "no directory").unwrap();
        assert!(measure(&data).is_err());
        std::fs::remove_dir_all(&data).unwrap();
        let deleted = measure(&data).unwrap();
        assert!(deleted.bytes_store == 0 && deleted.bytes_total > 0);
    }
}

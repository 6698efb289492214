//! Backups in a directory, readable by their owner only.

use std::fs::{DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_store::DiskSpace;
use tempfile::NamedTempFile;

use super::Upload;
use crate::Error;

struct Partial {
    /// Created with mode 0600.
    file: NamedTempFile,
    directory: PathBuf,
    name: String,
    available_percent_min: u8,
    /// How many more bytes the last check of the free space covers.
    bytes_allowed: usize,
}

/// The free space is checked again after this many bytes.
const CHECK_BYTES: usize = 1 << 20;
/// Space above the limit for what the store and other monitors' backups write between two checks.
const HEADROOM_BYTES: usize = 8 << 20;
const PARTIAL_PREFIX: &str = ".partial-backup-";
/// A partial file that was not written to for this long belongs to a process that was killed.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);

pub(super) fn create(
    directory: &Path,
    name: &str,
    available_percent_min: u8,
) -> Result<Box<dyn Upload>, Error> {
    let cannot = |error| failed("write to", directory, &error);
    DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(cannot)?;
    remove_abandoned(directory).map_err(cannot)?;
    check_space(directory, available_percent_min, 0)?;
    let file = NamedTempFile::with_prefix_in(PARTIAL_PREFIX, directory).map_err(cannot)?;
    Ok(Box::new(Partial {
        file,
        directory: directory.into(),
        name: name.into(),
        available_percent_min,
        bytes_allowed: 0,
    }))
}

/// Fails with [`io::ErrorKind::StorageFull`] if `bytes` more would leave too little space.
fn check_space(directory: &Path, percent_min: u8, bytes: usize) -> io::Result<()> {
    if !DiskSpace::measure(directory)?.leaves_less_than(percent_min, (bytes + HEADROOM_BYTES) as u64) {
        return Ok(());
    }
    let why = format!(
        "a backup in {} would leave less than {percent_min}% of its file system free, which mon_backup_min_avail or a \
         monitor's store needs: free up space, or use another disk",
        directory.display()
    );
    Err(io::Error::new(io::ErrorKind::StorageFull, why))
}

/// Warns of a directory in memory, or in the root file system of a container.
pub(super) fn warning(directory: &Path) -> Option<String> {
    const TMPFS_MAGIC: u32 = 0x0102_1994;
    const OVERLAYFS_MAGIC: u32 = 0x794c_7630;
    let kind = u32::try_from(rustix::fs::statfs(directory).ok()?.f_type).ok()?;
    let is_container = ["/run/.containerenv", "/.dockerenv", "/run/secrets/kubernetes.io"]
        .iter()
        .any(|it| Path::new(it).exists());
    let device = |path: &Path| path.metadata().ok().map(|metadata| metadata.dev());
    let place = match kind {
        TMPFS_MAGIC => "in memory (tmpfs), and is lost at the next reboot: use a disk or S3",
        _ if (kind == OVERLAYFS_MAGIC || is_container) && device(directory) == device(Path::new("/")) => {
            "in the container's own file system, and is lost with the container: mount a directory of the host there"
        }
        _ => return None,
    };
    Some(format!("the backup in {} is {place}", directory.display()))
}

fn remove_abandoned(directory: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(directory)?.flatten() {
        let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
        if entry.file_name().to_string_lossy().starts_with(PARTIAL_PREFIX) && age() > Some(ABANDONED_AFTER) {
            // Another monitor that shares the directory may have removed it first.
            let _ = std::fs::remove_file(entry.path());
        }
    }
    Ok(())
}

impl Write for Partial {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes_allowed < bytes.len() {
            check_space(&self.directory, self.available_percent_min, bytes.len())?;
            self.bytes_allowed = bytes.len().max(CHECK_BYTES);
        }
        self.bytes_allowed -= bytes.len();
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Partial {
    fn commit(self: Box<Self>) -> Result<(), Error> {
        let path = self.directory.join(&self.name);
        let cannot = |error| failed("write", &path, &error);
        self.file.as_file().sync_all().map_err(cannot)?;
        self.file.persist(&path).map_err(|error| cannot(error.error))?;
        File::open(&self.directory).and_then(|directory| directory.sync_all()).map_err(cannot)
    }
}

pub(super) fn open(path: &Path) -> Result<Box<dyn Read>, Error> {
    if path.is_dir() {
        let why = format!("{} is a directory: name one backup; `mon backup list` shows them", path.display());
        return Err(Error::Target(why));
    }
    Ok(Box::new(File::open(path).map_err(|error| failed("read", path, &error))?))
}

pub(super) fn list(directory: &Path) -> Result<Vec<(String, u64)>, Error> {
    let entries = std::fs::read_dir(directory).map_err(|error| failed("list", directory, &error))?;
    // Retention may delete a file meanwhile.
    let file = |entry: std::fs::DirEntry| {
        Some((entry.file_name().into_string().ok()?, entry.metadata().ok()?.len()))
    };
    Ok(entries.flatten().filter_map(file).collect())
}

pub(super) fn remove(path: &Path) -> Result<(), Error> {
    std::fs::remove_file(path).map_err(|error| failed("delete", path, &error))
}

fn failed(verb: &str, path: &Path, error: &io::Error) -> Error {
    Error::Target(format!("cannot {verb} {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_directory_in_memory_gets_a_warning() {
        assert!(warning(Path::new("/dev/shm")).unwrap().contains("tmpfs"));
        assert_eq!(warning(Path::new("/proc")), None);
    }

    #[test]
    fn free_space_is_checked_while_writing_and_a_rejected_backup_leaves_nothing() {
        let root = tempfile::tempdir().unwrap();
        let (file, directory) = (NamedTempFile::new_in(&root).unwrap(), root.path().to_owned());
        let mut upload =
            Partial { file, directory, name: "a".into(), available_percent_min: 0, bytes_allowed: 0 };
        upload.write_all(b"abc").unwrap();
        upload.available_percent_min = 100;
        assert_eq!(upload.write_all(&vec![0; CHECK_BYTES]).unwrap_err().kind(), io::ErrorKind::StorageFull);
        drop(upload);
        assert_eq!(list(root.path()).unwrap(), []);
    }

    #[test]
    fn a_backup_appears_when_committed_and_only_its_owner_can_read_it() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("new/backups");
        drop(create(&directory, "dropped", 0).unwrap());
        let mut upload = create(&directory, "kept", 0).unwrap();
        upload.write_all(b"abc").unwrap();
        assert!(!directory.join("kept").exists());
        upload.commit().unwrap();
        assert_eq!(list(&directory).unwrap(), [("kept".to_owned(), 3)]);
        let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&directory), mode(&directory.join("kept"))), (0o700, 0o600));
        assert!(create(&directory, "full", 101).err().unwrap().to_string().contains("mon_backup_min_avail"));
    }
}

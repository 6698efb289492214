//! Creating, inspecting and opening the store of a data directory.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use mon_types::kv::{KvRead, Page, PageLimit, StoreError};
use rocksdb::{DB, Options};
use rustix::fs::{FlockOperation, fcntl_lock};

use crate::in_use::InUse;
use crate::integrity::{Integrity, Tail, log_files};
use crate::mark::{Synced, SyncedMark};
use crate::open_error::OpenError;
use crate::options::{Setup, TableFormat, WalWriter, setup};
use crate::raw;
use crate::store::RocksStore;

const BACKEND_FILE: &str = "kv_backend";
const BACKEND: &str = "rocksdb";
pub(crate) const STORE_FOLDER: &str = "store.db";

/// Returns whether a data directory has a store, complete or not.
#[must_use]
pub fn store_exists(data: &Path) -> bool {
    data.join(STORE_FOLDER).exists()
}

/// Creates the store in an existing data directory. An existing store is opened unchanged.
///
/// # Errors
/// As [`open`].
pub fn create(data: &Path, format: TableFormat) -> Result<RocksStore, OpenError> {
    let folder = data.join(STORE_FOLDER);
    let io = |error| OpenError::from_io(data, &error);
    if !data.join(BACKEND_FILE).exists() {
        write_backend(data).map_err(io)?;
    }
    check_backend(data)?;
    if !folder.exists() {
        DirBuilder::new().mode(0o755).create(&folder).map_err(io)?;
    }
    // Sync the parent: if a power cut lost the directory entry, all synced files inside would be lost too.
    File::open(data).and_then(|names| names.sync_all()).map_err(io)?;
    open_database(data, &folder, format, true, WalWriter::default())
}

/// Opens the store of a data directory for reading and writing, and locks it against other processes.
///
/// # Errors
/// [`OpenError`] gives the cause and the remedy.
pub fn open(data: &Path, format: TableFormat) -> Result<RocksStore, OpenError> {
    open_with(data, format, WalWriter::default())
}

/// Like [`open`], with a choice of who writes the WAL.
///
/// # Errors
/// As [`open`].
pub fn open_with(data: &Path, format: TableFormat, wal: WalWriter) -> Result<RocksStore, OpenError> {
    let folder = existing_folder(data)?;
    open_database(data, &folder, format, false, wal)
}

/// A store opened read-only. Nothing is written, not even by RocksDB's background work.
pub struct ReadOnlyStore {
    db: DB,
    /// Keeps other processes from opening the store.
    _lock: File,
    _in_use: InUse,
}

/// Opens the store of a data directory read-only. The store must not be in use.
///
/// # Errors
/// [`OpenError`] gives the cause and the remedy.
pub fn peek(data: &Path) -> Result<ReadOnlyStore, OpenError> {
    let folder = existing_folder(data)?;
    let in_use = InUse::mark(&folder)?;
    let lock = lock(&folder)?;
    check_integrity(&folder)?;
    Ok(ReadOnlyStore { db: open_read_only(&folder)?, _lock: lock, _in_use: in_use })
}

/// Copies the store of a data directory into another one. The store must not be in use, and is not changed.
///
/// # Errors
/// As [`peek`], or if the copy cannot be written.
pub fn copy(data: &Path, to: &Path) -> Result<(), OpenError> {
    let folder = existing_folder(data)?;
    let (_in_use, _lock) = (InUse::mark(&folder)?, lock(&folder)?);
    let (from_io, to_io) =
        (|error| OpenError::from_io(&folder, &error), |error| OpenError::from_io(to, &error));
    let entries =
        std::fs::read_dir(&folder).and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(from_io)?;
    // Closing any handle of LOCK would release the lock.
    let files = entries.iter().filter(|entry| entry.file_name() != "LOCK" && entry.path().is_file());
    let target = to.join(STORE_FOLDER);
    std::fs::create_dir(&target).and_then(|()| File::create(target.join("LOCK"))).map_err(to_io)?;
    for entry in files {
        std::fs::copy(entry.path(), target.join(entry.file_name())).map_err(from_io)?;
    }
    write_backend(to).map_err(to_io)
}

/// Opens the database read-only, in which case RocksDB writes no info log. Fails if any synced change is missing.
fn open_read_only(folder: &Path) -> Result<DB, OpenError> {
    let mut options = Options::default();
    options.set_max_open_files(-1);
    let db = DB::open_for_read_only(&options, folder, false)
        .map_err(|error| OpenError::from_rocksdb(folder, &error))?;
    let synced = SyncedMark::read(folder).map_err(|error| OpenError::from_io(folder, &error))?;
    let last = db.latest_sequence_number();
    match synced.filter(|synced| synced.sequence > last.max(synced.retired)) {
        Some(Synced { sequence, .. }) => {
            let why = format!("it ends with change {last}, but change {sequence} was on disk already");
            Err(OpenError::Damaged { path: folder.into(), why })
        }
        None => Ok(db),
    }
}

/// Checks the store's files, which must not be in use. Returns the torn tails, or `None` if the format is unknown.
fn check_integrity(folder: &Path) -> Result<Option<Vec<Tail>>, OpenError> {
    let io = |error| OpenError::from_io(folder, &error);
    let synced = SyncedMark::read(folder).map_err(io)?;
    match Integrity::check(folder, synced).map_err(io)? {
        Integrity::Intact { torn } => Ok(Some(torn)),
        Integrity::Broken(why) => Err(OpenError::Damaged { path: folder.into(), why }),
        Integrity::UnknownFormat => Ok(None),
    }
}

impl ReadOnlyStore {
    /// Reads every key, which checks the checksums of the SST files.
    ///
    /// # Errors
    /// At the first corrupt block.
    pub fn verify(&self) -> Result<(), StoreError> {
        let mut cursor = self.db.raw_iterator();
        cursor.seek_to_first();
        while cursor.valid() {
            cursor.next();
        }
        cursor.status().map_err(|error| raw::to_store_error("an SST file", &error))
    }
}

impl KvRead for ReadOnlyStore {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        raw::read(&self.db, prefix, key)
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        raw::scan(&self.db, prefix, start, limit)
    }
}

impl std::fmt::Debug for ReadOnlyStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReadOnlyStore").finish_non_exhaustive()
    }
}

/// Writes `kv_backend` atomically, by renaming. After a power cut, a partial file would look like another backend.
fn write_backend(data: &Path) -> io::Result<()> {
    let unfinished = data.join(format!("{BACKEND_FILE}.new"));
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    writeln!(file, "{BACKEND}")?;
    file.sync_all()?;
    std::fs::rename(unfinished, data.join(BACKEND_FILE))
}

/// Checks `kv_backend`. Very old data directories have no such file; their format is detected on open.
fn check_backend(data: &Path) -> Result<(), OpenError> {
    let content = match std::fs::read(data.join(BACKEND_FILE)) {
        Ok(content) => content,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(OpenError::from_io(&data.join(BACKEND_FILE), &error)),
    };
    match String::from_utf8_lossy(&content).trim() {
        BACKEND => Ok(()),
        found => Err(OpenError::OtherBackend { path: data.into(), found: found.into() }),
    }
}

/// Returns the store's directory if RocksDB has finished creating it.
fn existing_folder(data: &Path) -> Result<PathBuf, OpenError> {
    let folder = data.join(STORE_FOLDER);
    let mut entries = match std::fs::read_dir(&folder) {
        Ok(entries) => entries,
        Err(error) => return Err(OpenError::from_io(&folder, &error)),
    };
    check_backend(data)?;
    let has_content =
        entries.any(|entry| entry.is_ok_and(|entry| !precedes_current(&entry.file_name().to_string_lossy())));
    if !has_content {
        return Err(OpenError::Missing(folder));
    }
    if !folder.join("CURRENT").exists() {
        let why = "the file CURRENT is missing although there are other files".into();
        return Err(OpenError::Damaged { path: folder, why });
    }
    Ok(folder)
}

/// Returns whether RocksDB writes this file before `CURRENT` when it creates a store (`DBImpl::NewDB`). Such a file has no keys.
fn precedes_current(name: &str) -> bool {
    ["LOCK", "IDENTITY", "MANIFEST-000001"].contains(&name)
        || name.starts_with("LOG")
        || name.ends_with(".dbtmp")
}

/// Takes the lock that RocksDB itself uses, so that Ceph's daemons and tools respect it.
/// Copies and file backups often lack the file, so it is created, for the owner of the store.
pub(crate) fn lock(folder: &Path) -> Result<File, OpenError> {
    let path = folder.join("LOCK");
    let is_new = !path.exists();
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path);
    let file = file.map_err(|error| OpenError::from_io(&path, &error))?;
    if is_new && let Ok(owner) = folder.metadata() {
        let _not_root = std::os::unix::fs::fchown(&file, Some(owner.uid()), Some(owner.gid()));
    }
    match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(rustix::io::Errno::AGAIN | rustix::io::Errno::ACCESS) => Err(OpenError::Locked(folder.into())),
        Err(error) => Err(OpenError::from_io(&path, &error.into())),
    }
}

fn open_database(
    data: &Path,
    folder: &Path,
    format: TableFormat,
    create: bool,
    wal: WalWriter,
) -> Result<RocksStore, OpenError> {
    let in_use = InUse::mark(folder)?;
    // RocksDB writes its info log while it opens a store, and must not run out of space there: see options.rs.
    let space = mon_store::DiskSpace::measure(folder).map_err(|error| OpenError::from_io(folder, &error))?;
    if space.bytes_available < crate::free_space::RESERVE_BYTES {
        return Err(OpenError::NoSpace(folder.into()));
    }
    if folder.join("CURRENT").exists() {
        // RocksDB would drop everything after a damaged record. It takes its own lock later, when it opens the
        // store.
        let _lock = lock(folder)?;
        match check_integrity(folder)? {
            Some(torn) => {
                Integrity::truncate_tails(&torn).map_err(|error| OpenError::from_io(folder, &error))?
            }
            None => drop(open_read_only(folder)?),
        }
    }
    let io = |error| OpenError::from_io(folder, &error);
    // After a torn WAL, RocksDB writes a record to its new WAL file, and would later start another with a higher
    // number than moncluster's: see wal.rs.
    for _ in 0..2 {
        let Setup { mut options, families } = setup(format, folder, &data.join("store.db.options"))?;
        options.create_if_missing(create);
        let db = DB::open_cf_descriptors(&options, folder, families)
            .map_err(|error| OpenError::from_rocksdb(folder, &error))?;
        if wal == WalWriter::RocksDb || is_last_log_empty(folder).map_err(io)? {
            return RocksStore::new(db, folder.into(), in_use, wal).map_err(io);
        }
    }
    let why = "this RocksDB writes to its WAL when it opens a store; use another RocksDB version".into();
    Err(OpenError::Failed { path: folder.into(), why })
}

fn is_last_log_empty(folder: &Path) -> io::Result<bool> {
    let (_, last) =
        log_files(folder)?.pop().ok_or_else(|| io::Error::other("RocksDB created no WAL file"))?;
    Ok(last.metadata()?.len() == 0)
}

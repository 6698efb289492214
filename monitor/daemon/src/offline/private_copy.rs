//! A temporary store with the content of a backup, or with the readable part of a damaged store. The source is only read,
//! and no monitor is contacted.

use std::fs::Permissions;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use mon_backup::{Reader, SHARED_DISK_PERCENT, Summary};
use mon_core::restore::ReadableKeys;
use mon_options::{MonName, Options};
use mon_rocksdb::{LostRange, RocksStore, SalvageMethod, TableFormat};
use mon_store::{DiskSpace, KvStore};
use mon_types::kv::Transaction;
use serde_json::json;
use tempfile::TempDir;

use super::rehearsal::Trial;
use super::{monmap_store, restore};
use crate::config::Settings;
use crate::exit::{Exit, Failed};
use crate::startup::{check, release};

/// What a flush or compaction of the copy writes between two checks of the free space.
const HEADROOM_BYTES: u64 = 64 << 20;

/// The copy, in a directory that only its owner can read. It is deleted when it is dropped.
pub struct PrivateCopy {
    store: RocksStore,
    directory: TempDir,
}

/// Returns `TMPDIR`, by default /var/tmp, because /tmp is often in memory.
pub fn temporary_directory() -> PathBuf {
    std::env::var_os("TMPDIR").map_or_else(|| PathBuf::from("/var/tmp"), PathBuf::from)
}

/// Creates a directory that only its owner can read in the [`temporary_directory`].
pub fn private_directory(prefix: &str) -> Result<TempDir, Failed> {
    let parent = temporary_directory();
    let created =
        tempfile::Builder::new().prefix(prefix).permissions(Permissions::from_mode(0o700)).tempdir_in(parent);
    created.map_err(|error| Failed::new(Exit::Failure, format!("{error}; set TMPDIR")))
}

impl PrivateCopy {
    /// Creates an empty store in a [`private_directory`].
    pub fn new() -> Result<Self, Failed> {
        let directory = private_directory("mon-copy-")?;
        Ok(Self { store: mon_rocksdb::create(directory.path(), TableFormat::Pacific)?, directory })
    }

    /// Adds the content of a backup. It stops before a monitor on the same file system would raise `MON_DISK_CRIT`.
    pub fn load_backup(&self, reader: Reader<impl Read>) -> Result<Summary, Failed> {
        let path = self.directory.path();
        reader.read_all(|transaction| {
            if DiskSpace::measure(path)
                .is_ok_and(|space| space.leaves_less_than(SHARED_DISK_PERCENT, HEADROOM_BYTES))
            {
                return Err(Failed::new(
                    Exit::NoSpace,
                    format!("too little space in {}: set TMPDIR", path.display()),
                ));
            }
            Ok(self.store.apply(&[transaction], false)?)
        })
    }

    /// Adds the readable keys of a stopped monitor's store. Returns the unreadable ranges, or `None` if whole files may
    /// be missing.
    pub fn load_store(&self, data: &Path) -> Result<Option<Vec<LostRange>>, Failed> {
        let copy =
            |name, method| mon_rocksdb::salvage(data, &self.directory.path().join(name), method, &self.store);
        let lost = match mon_rocksdb::peek(data).map(drop) {
            Ok(()) => Some(copy("intact.db", SalvageMethod::TruncateWal)?),
            // Unlike a truncation, this also reads the WAL after a corrupt record.
            Err(_) => copy("damaged.db", SalvageMethod::Repair).map(|_| None)?,
        };
        self.store.apply(&[mon_core::restore::replay_log(&self.store)?], false)?;
        Ok(lost)
    }

    /// Returns the cephx and dm-crypt keys.
    pub fn keys(&self) -> Result<ReadableKeys, Failed> {
        let mut keys = mon_core::restore::readable_keys(&self.store)?;
        for (name, auth) in restore::keyring(&self.store)?.into_iter().flat_map(|ring| ring.entities) {
            keys.keyring.entities.entry(name).or_insert(auth);
        }
        Ok(keys)
    }

    /// Restores the loaded backup as a single monitor, ends the pause, and commits a change of each service. Returns the
    /// names of those services.
    pub fn rehearse(&self) -> Result<Vec<&'static str>, Failed> {
        let failed =
            |why: String| Failed::new(Exit::Failure, format!("the restored monitor would fail: {why}"));
        let (store, monmap) = (&self.store, monmap_store::newest(&self.store)?.unwrap_or_default());
        let who = MonName { id: monmap.ranks.first().cloned().unwrap_or_default(), cluster: "ceph".into() };
        let settings = Settings::from_options(&Options::new(who), true)?;
        check::check(store, None, settings.release)?;
        let settings = release::resolve(&settings, release::of_cluster(store, self.directory.path())?)?;
        restore::keyring(store)?;
        let write = mon_core::restore::complete(store, Transaction::new());
        store.apply(&[write.map_err(|halt| failed(halt.to_string()))?], false)?;
        let run = || {
            let mut trial = Trial::start(&settings, store)?;
            let status = super::rehearsal::parse_output(&trial.query("osd restore status")?)?;
            let ids: Vec<_> =
                status["waiting_for"].as_array().into_iter().flatten().map(|it| &it["osd"]).collect();
            trial.run(&json!({"prefix": "osd restore resume", "ids": ids, "yes_i_really_mean_it": true}))?;
            trial.change_each_map()
        };
        run().map_err(failed)
    }
}

//! Backups of the running monitor, on request and on a schedule. A snapshot of the store is read on another thread,
//! so writes continue.

mod content;
mod record;
mod schedule;

use std::io::{ErrorKind, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use mon_backup::{Manifest, Name, Secret, Summary, Target, Writer};
use mon_core::event::DiskUse;
use mon_rocksdb::RocksStore;
use mon_types::crypto_key::CryptoKey;
use mon_types::id::Fsid;
use mon_types::kv::{KvRead, StoreError};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

pub use self::content::KEYRING;
pub use self::record::{Record, RecordView};
use crate::config::Settings;
use crate::config::backup::BackupSettings;
use crate::engine::handle::CoreHandle;

/// The backups of one monitor.
pub struct Backups {
    pub(crate) settings: BackupSettings,
    pub(crate) record: Record,
    name: String,
    data: PathBuf,
    /// `mon_data_avail_crit`
    critical_percent: u64,
    /// Weak, so that an upload never keeps the store of a stopping monitor open.
    store: Weak<RocksStore>,
    mon_key: CryptoKey,
    /// Ensures that only one backup runs at a time.
    running: Arc<Mutex<()>>,
    is_stopping: AtomicBool,
}

/// Cancels a running backup when it is dropped.
pub struct BackupGuard(pub Arc<Backups>);

/// A backup that was written to its target and verified there.
#[derive(Debug, Serialize, Deserialize)]
pub struct Stored {
    pub path: String,
    #[serde(flatten)]
    pub summary: Summary,
    /// Why the backup will not last where it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The exclusive permit to take a backup.
pub(crate) struct BackupPermit {
    in_quorum: bool,
    /// The cluster's digest, from before the snapshot.
    digest: u32,
    fsid: Fsid,
    disk: DiskUse,
    _running: OwnedMutexGuard<()>,
}

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("cannot take a backup now: {0}")]
    Unavailable(&'static str),
    #[error(transparent)]
    Archive(#[from] mon_backup::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
}

const STOPPING: BackupError = BackupError::Unavailable("the monitor is stopping");
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Backups {
    /// Starts the schedule, if there is one.
    pub fn start(
        settings: &Settings,
        store: &Arc<RocksStore>,
        mon_key: &CryptoKey,
        core: &CoreHandle,
    ) -> BackupGuard {
        let backups = Arc::new(Self {
            settings: settings.backup.clone(),
            record: Record::new(settings.backup.interval, core.clone()),
            name: settings.name.clone(),
            data: settings.data.clone(),
            critical_percent: settings.core.services.disk_error_percent,
            store: Arc::downgrade(store),
            mon_key: mon_key.clone(),
            running: Arc::default(),
            is_stopping: AtomicBool::new(false),
        });
        tokio::spawn(schedule::run(backups.clone(), core.clone()));
        tokio::spawn(schedule::watch_age(backups.clone(), core.clone()));
        BackupGuard(backups)
    }

    /// Waits until no other backup runs, and the store has every write that the quorum has acknowledged. A monitor without a
    /// quorum can still be backed up: it may be the last one left.
    pub(crate) async fn acquire_permit(&self, core: &CoreHandle) -> Result<BackupPermit, BackupError> {
        let running = self.running.clone().lock_owned().await;
        let (deadline, mut version) = (Instant::now() + QUORUM_TIMEOUT, None);
        let digest = core.status().backup_digest.value;
        if core.status().ready {
            let reply =
                timeout(QUORUM_TIMEOUT, core.command(json!({"prefix": "mon backup-version"}), Bytes::new()));
            let reply = reply.await.ok().and_then(Result::ok);
            version = reply.and_then(|reply| std::str::from_utf8(&reply.output).ok()?.parse::<u64>().ok());
        }
        let store = self.store.upgrade().ok_or(STOPPING)?;
        content::check(&*store)?;
        // The core reads a commit from memory some milliseconds before the store has it.
        while store.read_u64("paxos", "last_committed")? < version {
            if Instant::now() > deadline {
                return Err(BackupError::Unavailable("the store is behind the quorum"));
            }
            sleep(POLL_INTERVAL).await;
        }
        let (fsid, disk) = (core.status().fsid, core.status().disk);
        Ok(BackupPermit { in_quorum: version.is_some(), digest, fsid, disk, _running: running })
    }

    /// Writes a backup to `mon_backup_path`, verifies it, and applies the retention.
    pub(crate) async fn store(self: Arc<Self>, permit: BackupPermit) -> Result<Stored, BackupError> {
        let work = move || {
            let stored = self.store_blocking(&permit);
            match &stored {
                Ok(Stored { path, summary, warning }) => {
                    warning.iter().for_each(|warning| warn!("{warning}"));
                    info!(path, bytes = summary.bytes, in_quorum = permit.in_quorum, "backup written");
                    // Without a quorum its content may be of any age.
                    if permit.in_quorum {
                        self.record.succeeded(path.clone(), &summary.manifest);
                    }
                }
                Err(error) => self.record.failed(error),
            }
            stored
        };
        tokio::task::spawn_blocking(work).await.map_err(|_| STOPPING)?
    }

    fn store_blocking(&self, permit: &BackupPermit) -> Result<Stored, BackupError> {
        let (target, secret) = (self.settings.target()?, self.settings.secret()?);
        let percent_min = self.available_percent_min(&target, permit.disk);
        let create = |manifest: &Manifest| target.create(&Name::of(manifest), percent_min);
        let (upload, summary) = loop {
            match self.write(permit, secret.as_ref(), create) {
                Err(BackupError::Archive(mon_backup::Error::Io(error)))
                    if error.kind() == ErrorKind::StorageFull
                        && permit.in_quorum
                        && self.delete_oldest(&target, permit.fsid, secret.as_ref())? => {}
                written => break written?,
            }
        };
        target.commit(upload, &summary, secret.as_ref())?;
        let name = Name::of(&summary.manifest);
        if permit.in_quorum
            && let Err(error) = self.delete_expired(&target, &name)
        {
            warn!("cannot delete expired backups: {error}");
        }
        Ok(Stored { path: target.path_of(&name.to_string()), summary, warning: target.warning() })
    }

    /// Returns the free space that a backup must leave. On its own file system, the store needs room for a compaction
    /// above `mon_data_avail_crit`.
    fn available_percent_min(&self, target: &Target, disk: DiskUse) -> u8 {
        let store_percent = disk.bytes_store.saturating_mul(100).checked_div(disk.bytes_total).unwrap_or(0);
        let needed =
            if target.shares_file_system(&self.data) { self.critical_percent + 1 + store_percent } else { 0 };
        self.settings.available_percent_min.max(needed.min(100) as u8)
    }

    /// Makes room for a new backup. Returns false if only the last good one is left.
    fn delete_oldest(
        &self,
        target: &Target,
        fsid: Fsid,
        secret: Option<&Secret>,
    ) -> Result<bool, mon_backup::Error> {
        let Some(oldest) = target.dispensable(&fsid.to_string(), &self.name, secret)?.into_iter().next()
        else {
            return Ok(false);
        };
        warn!(
            "deleting {} before it expires, to make room for a new backup",
            target.path_of(&oldest.to_string())
        );
        target.remove(&oldest).map(|()| true)
    }

    fn delete_expired(&self, target: &Target, new: &Name) -> Result<(), mon_backup::Error> {
        let all = target.list()?.into_iter().map(|entry| entry.name);
        self.settings.retention.expired(all, new).iter().try_for_each(|name| target.remove(name))
    }

    /// Writes a snapshot of the store to the output that `open` returns. This blocks.
    pub(crate) fn write<W: Write>(
        &self,
        permit: &BackupPermit,
        secret: Option<&Secret>,
        open: impl FnOnce(&Manifest) -> Result<W, mon_backup::Error>,
    ) -> Result<(W, Summary), BackupError> {
        let store = self.store.upgrade().ok_or(STOPPING)?;
        let snapshot = store.snapshot()?;
        let manifest = content::manifest(&snapshot, &self.name, permit.in_quorum)?;
        let manifest = Manifest { digest: Some(permit.digest), ..manifest };
        let mut out = open(&manifest)?;
        let mut writer = Writer::new(&mut out, &manifest, secret)?;
        content::each_transaction(&snapshot, &self.mon_key, |transaction| {
            if self.is_stopping.load(Ordering::Relaxed) {
                return Err(STOPPING);
            }
            Ok(writer.write(transaction)?)
        })?;
        let summary = writer.finish()?;
        Ok((out, summary))
    }
}

impl Drop for BackupGuard {
    fn drop(&mut self) {
        self.0.is_stopping.store(true, Ordering::Relaxed);
    }
}

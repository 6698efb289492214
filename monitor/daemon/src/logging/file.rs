//! A log file that can be reopened by its path, and is rotated by size.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::spool::{Flush, Spool};

/// A log file. Only [`LogFile::open`] waits for the file system.
#[derive(Debug)]
pub(crate) struct LogFile {
    target: Arc<Target>,
    spool: Spool<Writer>,
}

#[derive(Debug)]
struct Target {
    path: PathBuf,
    /// Permissions of a new file, before the umask.
    mode: u32,
    /// Size in bytes at which the file is rotated; 0 disables rotation.
    rotate_bytes: u64,
    was_opened: AtomicBool,
}

#[derive(Debug)]
struct Writer {
    target: Arc<Target>,
    /// `None` until the file could be opened.
    file: Option<File>,
}

impl LogFile {
    pub(crate) fn new(path: &Path, mode: u32, rotate_bytes: u64) -> Self {
        let target = Arc::new(Target { path: path.into(), mode, rotate_bytes, was_opened: false.into() });
        let writer = Writer { target: target.clone(), file: None };
        Self { target, spool: Spool::start(path.display().to_string(), writer) }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.target.path
    }

    pub(crate) fn is_open(&self) -> bool {
        self.target.was_opened.load(Ordering::Relaxed)
    }

    /// Opens the file in the caller's thread.
    pub(crate) fn open(&self) -> Result<(), String> {
        let file = self.target.open()?;
        self.spool.run(|writer| writer.file = Some(file));
        Ok(())
    }

    /// Opens the file after the lines that are queued. An error is logged, and the previous handle stays in use.
    pub(crate) fn reopen(&self) {
        self.spool.run(|writer| match writer.target.open() {
            Ok(file) => writer.file = Some(file),
            Err(error) => tracing::warn!("{error}"),
        });
    }

    /// Appends to the file. Does nothing while it cannot be opened.
    pub(crate) fn append(&self, bytes: Vec<u8>) {
        self.spool.write(bytes, Writer::append);
    }

    pub(crate) fn flush(&self) -> Flush {
        self.spool.flush()
    }
}

impl Target {
    fn open(&self) -> Result<File, String> {
        let file = OpenOptions::new().create(true).append(true).mode(self.mode).open(&self.path).map_err(|error| {
            format!(
                "cannot write log file {}: {error}; create its directory and make it writable, then send SIGHUP or \
                 restart; or set log_to_file / mon_cluster_log_to_file to false",
                self.path.display()
            )
        })?;
        self.was_opened.store(true, Ordering::Relaxed);
        Ok(file)
    }
}

impl Writer {
    /// Rotates the file first if it is large enough. If that fails, lines still go to the open file.
    fn append(&mut self, bytes: &[u8]) {
        let Target { path, rotate_bytes, .. } = &*self.target;
        let is_full = |file: &File| file.metadata().is_ok_and(|it| it.is_file() && it.len() >= *rotate_bytes);
        if *rotate_bytes > 0
            && self.file.as_ref().is_some_and(is_full)
            && std::fs::rename(path, path.with_added_extension("1")).is_ok()
            && let Ok(new) = self.target.open()
        {
            self.file = Some(new);
        }
        if let Some(file) = &mut self.file {
            // A full disk has its own warning.
            let _ = file.write_all(bytes);
        }
    }
}

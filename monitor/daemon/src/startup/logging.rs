//! Logging to standard error, to a file that can be rotated (`SIGHUP` reopens it), or to both, as text or JSON.
//!
//! As in Ceph, a log file that cannot be opened is not fatal: after a reboot its directory may be missing on all
//! hosts at once. Lines go to standard error until the file is writable at a `SIGHUP`.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mon_types::log::StoredLog;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

use crate::config::LogSettings;
use crate::engine::cluster_log::Outputs;
use crate::startup::exit::{Exit, Failed};

/// A log file that can be reopened by its path.
#[derive(Debug)]
pub(crate) struct LogFile {
    path: PathBuf,
    /// Permissions of a new file, before the umask.
    mode: u32,
    /// Size in bytes at which the file is rotated; 0 disables rotation.
    rotate_bytes: u64,
    /// `None` while the file cannot be opened.
    file: Mutex<Option<File>>,
}

/// The daemon log, its filter, and the outputs of the cluster log.
#[derive(Debug, Clone, Default)]
pub struct Logs {
    daemon: Arc<DaemonLog>,
    filter: Option<reload::Handle<EnvFilter, Registry>>,
    cluster: Arc<Mutex<Outputs>>,
}

/// Starts logging for the whole process. Call it only once.
///
/// # Errors
/// An invalid filter.
pub(crate) fn start(settings: &LogSettings) -> Result<Logs, Failed> {
    let filter = filter(settings).map_err(|why| Failed::new(Exit::Configuration, why))?;
    let (filter, handle) = reload::Layer::new(filter);
    let logs = Logs {
        daemon: Arc::default(),
        filter: Some(handle),
        cluster: Arc::new(Mutex::new(Outputs::new(&settings.cluster))),
    };
    let mut errors = logs.cluster().open();
    errors.extend(logs.daemon.change(settings).err());
    let layer = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(logs.daemon.clone());
    let layer: BoxedLayer = if settings.json { layer.json().boxed() } else { layer.boxed() };
    let started = tracing_subscriber::registry().with(layer.with_filter(filter)).try_init();
    started.map_err(|error| Failed::new(Exit::Failure, error))?;
    for error in errors {
        tracing::warn!("{error}");
    }
    Ok(logs)
}

fn filter(settings: &LogSettings) -> Result<EnvFilter, String> {
    EnvFilter::try_new(&settings.filter)
        .map_err(|error| format!("mon_log_level '{}': {error}", settings.filter))
}

/// Returns whether debug lines are logged.
pub(crate) fn is_debug_enabled(settings: &LogSettings) -> bool {
    filter(settings).is_ok_and(|filter| filter.max_level_hint().is_none_or(|most| most >= LevelFilter::DEBUG))
}

type BoxedLayer = Box<dyn Layer<Registry> + Send + Sync>;

impl Logs {
    /// Reopens the files, after they were moved away or could not be opened.
    pub fn reopen(&self) {
        for error in self.open() {
            tracing::error!("{error}");
        }
    }

    /// Applies the settings that can change at run time.
    pub fn change(&self, settings: &LogSettings) -> Result<(), String> {
        let filter = filter(settings)?;
        if let Some(path) = settings.file.as_deref().filter(|path| !self.daemon.has_file(Some(path))) {
            LogFile::new(path, FILE_MODE, settings.cluster.rotate_bytes).open()?;
        }
        self.cluster().change(&settings.cluster)?;
        self.daemon.change(settings)?;
        self.reload(filter)
    }

    /// Like [`Logs::change`], but a file that cannot be opened is only reported. Returns the errors.
    pub fn force(&self, settings: &LogSettings) -> Vec<String> {
        let mut errors = self.cluster().force(&settings.cluster);
        errors.extend(self.daemon.change(settings).err());
        errors.extend(filter(settings).and_then(|filter| self.reload(filter)).err());
        errors
    }

    fn reload(&self, filter: EnvFilter) -> Result<(), String> {
        match &self.filter {
            Some(handle) => handle.reload(filter).map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }

    /// Opens all files. A file that cannot be opened is reported, and keeps its previous handle.
    fn open(&self) -> Vec<String> {
        let own = self.daemon.lock().file.as_ref().and_then(|file| file.open().err());
        own.into_iter().chain(self.cluster().open()).collect()
    }

    /// Writes entries of the cluster log.
    pub fn write_cluster_log(&self, versions: &[StoredLog]) {
        self.cluster().write(versions);
    }

    fn cluster(&self) -> MutexGuard<'_, Outputs> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LogFile {
    pub(crate) fn new(path: &Path, mode: u32, rotate_bytes: u64) -> Self {
        Self { path: path.into(), mode, rotate_bytes, file: Mutex::default() }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn open(&self) -> Result<(), String> {
        let file = OpenOptions::new().create(true).append(true).mode(self.mode).open(&self.path).map_err(|error| {
            format!(
                "cannot write log file {}: {error}; create its directory and make it writable, then send SIGHUP or \
                 restart; or set log_to_file / mon_cluster_log_to_file to false",
                self.path.display()
            )
        })?;
        *self.lock() = Some(file);
        Ok(())
    }

    /// Appends to the file. Does nothing while it cannot be opened.
    pub(crate) fn append(&self, bytes: &[u8]) -> io::Result<()> {
        self.lock_for_writing().as_mut().map_or(Ok(()), |file| file.write_all(bytes))
    }

    /// Rotates the file first if it is large enough. If that fails, lines still go to the open file.
    fn lock_for_writing(&self) -> MutexGuard<'_, Option<File>> {
        let mut file = self.lock();
        let is_full =
            |file: &File| file.metadata().is_ok_and(|it| it.is_file() && it.len() >= self.rotate_bytes);
        if self.rotate_bytes > 0
            && file.as_ref().is_some_and(is_full)
            && std::fs::rename(&self.path, self.path.with_added_extension("1")).is_ok()
            && let Ok(new) = OpenOptions::new().create(true).append(true).mode(self.mode).open(&self.path)
        {
            *file = Some(new);
        }
        file
    }

    fn lock(&self) -> MutexGuard<'_, Option<File>> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const FILE_MODE: u32 = 0o666;

/// The writer of the daemon log. Its outputs can change at run time.
#[derive(Debug, Default)]
struct DaemonLog(Mutex<DaemonOutputs>);

#[derive(Debug, Default)]
struct DaemonOutputs {
    file: Option<LogFile>,
    to_stderr: bool,
}

impl DaemonLog {
    /// Switches to the configured outputs, even if the file cannot be opened yet.
    fn change(&self, settings: &LogSettings) -> Result<(), String> {
        self.lock().to_stderr = settings.to_stderr;
        if self.has_file(settings.file.as_deref()) {
            return Ok(());
        }
        let file =
            settings.file.as_deref().map(|path| LogFile::new(path, FILE_MODE, settings.cluster.rotate_bytes));
        let opened = file.as_ref().map_or(Ok(()), LogFile::open);
        self.lock().file = file;
        opened
    }

    fn has_file(&self, path: Option<&Path>) -> bool {
        self.lock().file.as_ref().map(LogFile::path) == path
    }

    fn lock(&self) -> MutexGuard<'_, DaemonOutputs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for &DaemonLog {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let outputs = self.lock();
        let written = outputs.file.as_ref().map_or(Ok(()), |file| file.append(line));
        if outputs.to_stderr || outputs.file.as_ref().is_some_and(|file| file.lock().is_none()) {
            io::stderr().write_all(line)?;
        }
        written.map(|()| line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use mon_types::log::{LogEntry, Priority};

    use super::*;
    use crate::config::Settings;
    use crate::engine::cluster_log::ClusterLogQueue;
    use crate::testing::log_line;
    use mon_options::{MonName, Options, Source};

    fn settings(cluster_file: &Path, level: &str) -> LogSettings {
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        options.set("mon_cluster_log_file", cluster_file.to_str().unwrap(), Source::CommandLine);
        options.set("mon_cluster_log_level", level, Source::CommandLine);
        // The default file is in a directory that only hosts with Ceph have.
        LogSettings { file: None, ..Settings::from_options(&options, true).unwrap().log }
    }

    fn version(entries: Vec<LogEntry>) -> [StoredLog; 1] {
        [entries.into()]
    }

    fn logs(settings: &LogSettings) -> Logs {
        Logs { cluster: Arc::new(Mutex::new(Outputs::new(&settings.cluster))), ..Logs::default() }
    }

    #[test]
    fn cluster_log_lines_match_ceph_mon_and_survive_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ceph.log");
        let logs = logs(&settings(&path, "debug"));
        assert_eq!(logs.open(), Vec::<String>::new());
        let entry = version(vec![log_line("mon.a is new leader")]);
        let line = "2025-11-22T22:59:13.904123+0000 mon.a (mon.0) 12 : cluster [INF] mon.a is new leader\n";
        logs.write_cluster_log(&entry);
        std::fs::rename(&path, folder.path().join("ceph.log.1")).unwrap();
        logs.write_cluster_log(&entry);
        logs.reopen();
        logs.write_cluster_log(&entry);
        assert_eq!(std::fs::read_to_string(folder.path().join("ceph.log.1")).unwrap(), line.repeat(2));
        assert_eq!(std::fs::read_to_string(&path).unwrap(), line);
    }

    #[test]
    fn a_full_file_is_rotated() {
        let folder = tempfile::tempdir().unwrap();
        let file = LogFile::new(&folder.path().join("mon.a.log"), 0o600, 4);
        file.open().unwrap();
        ["1\n", "2\n", "3\n", "4\n", "5\n"].iter().for_each(|line| file.append(line.as_bytes()).unwrap());
        let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!([read("mon.a.log.1"), read("mon.a.log")], ["3\n4\n", "5\n"]);
    }

    #[test]
    fn cluster_log_lines_are_batched_and_flushed_on_drop() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ceph.log");
        let logs = logs(&settings(&path, "debug"));
        logs.reopen();
        let lines = || std::fs::read_to_string(&path).unwrap().lines().count();
        let (mut queue, line) = (ClusterLogQueue::new(logs), log_line("x".repeat(700)));
        queue.add(vec![line.clone()].into());
        assert_eq!((lines(), queue.due().is_some()), (0, true));
        queue.add(vec![line.clone(); 99].into());
        assert_eq!((lines(), queue.due()), (100, None));
        queue.add(vec![line].into());
        drop(queue);
        assert_eq!(lines(), 101);
    }

    #[test]
    fn a_file_that_cannot_be_opened_is_named_and_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("gone/ceph.log");
        let logs = logs(&settings(&path, "debug"));
        let [error] = <[String; 1]>::try_from(logs.open()).unwrap();
        assert!(error.contains("gone/ceph.log") && error.contains("SIGHUP"), "{error}");
        logs.write_cluster_log(&version(vec![log_line("lost")]));
        std::fs::create_dir(folder.path().join("gone")).unwrap();
        logs.reopen();
        logs.write_cluster_log(&version(vec![log_line("kept")]));
        let written = std::fs::read_to_string(&path).unwrap();
        assert!(written.contains("kept") && !written.contains("lost"), "{written}");
    }

    #[test]
    fn file_and_level_of_the_cluster_log_can_change() {
        let folder = tempfile::tempdir().unwrap();
        let (first, second) = (folder.path().join("1"), folder.path().join("2"));
        let logs = logs(&settings(&first, "warn"));
        logs.reopen();
        let entry = |priority, text: &str| LogEntry { priority, ..log_line(text) };
        logs.write_cluster_log(&version(vec![
            entry(Priority::INFO, "info"),
            entry(Priority::ERROR, "error"),
        ]));
        logs.change(&settings(&first, "info")).unwrap();
        logs.write_cluster_log(&version(vec![entry(Priority::INFO, "more")]));
        logs.change(&settings(&second, "info")).unwrap();
        logs.write_cluster_log(&version(vec![entry(Priority::INFO, "elsewhere")]));
        let written = |path| std::fs::read_to_string(path).unwrap();
        let texts: Vec<_> =
            written(&first).lines().map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect();
        assert_eq!(texts, ["error", "more"]);
        assert!(written(&second).contains("elsewhere"));
        assert!(logs.change(&settings(&folder.path().join("none/3"), "info")).is_err());
        logs.write_cluster_log(&version(vec![entry(Priority::INFO, "still here")]));
        assert!(written(&second).contains("still here"));
    }
}

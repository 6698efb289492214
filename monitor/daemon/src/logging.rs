//! Logging to standard error, to a file that can be rotated (`SIGHUP` reopens it), and to journald, as text or JSON.
//!
//! As in Ceph, a log file that cannot be opened is not fatal: after a reboot its directory may be missing on all
//! hosts at once. Lines go to standard error until the file is writable at a `SIGHUP`.
//!
//! No caller waits for an output: each has a [`Spool`].

mod file;
pub(crate) mod spool;

use std::io::{self, Write};
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use mon_types::log::StoredLog;
use tracing::level_filters::LevelFilter;
use tracing::{Level, Metadata};
use tracing_subscriber::filter::{FilterExt, filter_fn};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

pub(crate) use self::file::LogFile;
use self::spool::{Flush, Replaced, Spool};
use crate::config::LogSettings;
use crate::engine::cluster_log::datagrams::DatagramQueue;
use crate::engine::cluster_log::{Outputs, format};
use crate::exit::{Exit, Failed};

/// How long a flush waits for outputs that are blocked.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

static STDERR: LazyLock<Spool<io::Stderr>> = LazyLock::new(|| Spool::start("stderr".into(), io::stderr()));
/// The daemon log of this process, for [`exit`].
static DAEMON_LOG: OnceLock<Arc<DaemonLog>> = OnceLock::new();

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
        daemon: DAEMON_LOG.get_or_init(Arc::default).clone(),
        filter: Some(handle),
        cluster: Arc::new(Mutex::new(Outputs::new(&settings.cluster))),
    };
    let mut errors = logs.cluster().open();
    errors.extend(logs.daemon.change(settings, LogFile::open).err());
    let layer = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(Lines(logs.daemon.clone()));
    let layer: BoxedLayer = if settings.json { layer.json().boxed() } else { layer.boxed() };
    let filter = filter_fn(may_log).with_max_level_hint(LevelFilter::TRACE).and(filter);
    let started = tracing_subscriber::registry().with(layer.with_filter(filter)).try_init();
    started.map_err(|error| Failed::new(Exit::Failure, error))?;
    for error in errors {
        tracing::warn!("{error}");
    }
    Ok(logs)
}

/// Limits dependencies to warnings, whatever the filter says. Their debug output has URLs, headers and bodies.
fn may_log(event: &Metadata<'_>) -> bool {
    let is_own = event.target().split([':', '_']).next() == Some("mon");
    is_own || *event.level() <= Level::WARN
}

/// Queues bytes for standard error.
pub(crate) fn write_stderr(bytes: Vec<u8>) {
    // There is nowhere to report an error.
    STDERR.write(bytes, |stderr, bytes| _ = stderr.write_all(bytes));
}

/// Writes the queued lines of the daemon log, and exits the process.
pub(crate) fn exit(exit: Exit) -> ! {
    wait_for(DAEMON_LOG.get().map_or_else(|| vec![STDERR.flush()], |log| log.flush_all()), FLUSH_TIMEOUT);
    std::process::exit(exit as i32)
}

/// Returns whether all flushes completed within `timeout`.
fn wait_for(flushes: Vec<Flush>, timeout: Duration) -> bool {
    let deadline = Instant::now() + timeout;
    flushes.iter().filter(|flush| flush.wait(deadline)).count() == flushes.len()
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
        self.daemon.lock().file.iter().for_each(LogFile::reopen);
        self.cluster().reopen();
    }

    /// Waits for the queued lines to be written. Returns false if an output is blocked.
    pub fn flush(&self) -> bool {
        self.flush_within(FLUSH_TIMEOUT)
    }

    /// Like [`Logs::flush`], with another timeout.
    pub fn flush_within(&self, timeout: Duration) -> bool {
        let mut flushes = self.cluster().flush();
        flushes.extend(self.daemon.flush_all());
        wait_for(flushes, timeout)
    }

    /// Applies the settings that can change at run time, unless they name a new file that cannot be opened.
    pub fn change(&self, settings: &LogSettings) -> Result<(), String> {
        let filter = filter(settings)?;
        if let Some(path) = settings.file.as_deref().filter(|path| !self.daemon.has_file(Some(path))) {
            LogFile::new(path, FILE_MODE, settings.cluster.rotate_bytes).open()?;
        }
        self.cluster().change(&settings.cluster)?;
        self.daemon.change(settings, LogFile::open)?;
        self.reload(filter)
    }

    /// Like [`Logs::change`], but files are opened in the background, and one that cannot be opened is only logged.
    pub fn force(&self, settings: &LogSettings) -> Result<(), String> {
        self.cluster().force(&settings.cluster);
        self.daemon.change(settings, |file| {
            file.reopen();
            Ok(())
        })?;
        self.reload(filter(settings)?)
    }

    fn reload(&self, filter: EnvFilter) -> Result<(), String> {
        match &self.filter {
            Some(handle) => handle.reload(filter).map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }

    /// Writes entries of the cluster log.
    pub fn write_cluster_log(&self, versions: &[StoredLog]) {
        self.cluster().write(versions);
    }

    fn cluster(&self) -> MutexGuard<'_, Outputs> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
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
    journald: Option<DatagramQueue>,
    replaced: Replaced,
}

/// Gives each line a writer that knows its level.
struct Lines(Arc<DaemonLog>);

struct Line<'a>(&'a DaemonLog, Level);

impl DaemonLog {
    /// Switches to the configured outputs, even if the file cannot be opened yet.
    fn change(&self, settings: &LogSettings, open: fn(&LogFile) -> Result<(), String>) -> Result<(), String> {
        let mut outputs = self.lock();
        outputs.to_stderr = settings.to_stderr;
        if settings.to_journald {
            outputs.journald.get_or_insert_with(|| DatagramQueue::start(&settings.cluster.journald_socket));
        } else if let Some(old) = outputs.journald.take() {
            outputs.replaced.add(old.flush());
        }
        drop(outputs);
        if self.has_file(settings.file.as_deref()) {
            return Ok(());
        }
        let file =
            settings.file.as_deref().map(|path| LogFile::new(path, FILE_MODE, settings.cluster.rotate_bytes));
        let opened = file.as_ref().map_or(Ok(()), open);
        let mut outputs = self.lock();
        if let Some(old) = std::mem::replace(&mut outputs.file, file) {
            outputs.replaced.add(old.flush());
        }
        opened
    }

    fn flush_all(&self) -> Vec<Flush> {
        let mut outputs = self.lock();
        let mut flushes = outputs.replaced.take();
        flushes.extend(outputs.file.iter().map(LogFile::flush));
        flushes.extend(outputs.journald.iter().map(DatagramQueue::flush));
        flushes.push(STDERR.flush());
        flushes
    }

    fn has_file(&self, path: Option<&Path>) -> bool {
        self.lock().file.as_ref().map(LogFile::path) == path
    }

    fn lock(&self) -> MutexGuard<'_, DaemonOutputs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line(&self.0, Level::INFO)
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Line<'a> {
        Line(&self.0, *event.level())
    }
}

impl Write for Line<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let outputs = self.0.lock();
        outputs.journald.iter().for_each(|journald| journald.push(format::journal_line(self.1, line)));
        outputs.file.iter().for_each(|file| file.append(line.to_vec()));
        if outputs.to_stderr || outputs.file.as_ref().is_some_and(|file| !file.is_open()) {
            write_stderr(line.to_vec());
        }
        Ok(line.len())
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

    fn read(logs: &Logs, path: &Path) -> String {
        assert!(logs.flush_within(TIMEOUT));
        std::fs::read_to_string(path).unwrap()
    }

    const TIMEOUT: Duration = Duration::from_secs(60);

    #[test]
    fn cluster_log_lines_match_ceph_mon_and_survive_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ceph.log");
        let logs = logs(&settings(&path, "debug"));
        assert_eq!(logs.cluster().open(), Vec::<String>::new());
        let entry = version(vec![log_line("mon.a is new leader")]);
        let line = "2025-11-22T22:59:13.904123+0000 mon.a (mon.0) 12 : cluster [INF] mon.a is new leader\n";
        logs.write_cluster_log(&entry);
        std::fs::rename(&path, folder.path().join("ceph.log.1")).unwrap();
        logs.write_cluster_log(&entry);
        logs.reopen();
        logs.write_cluster_log(&entry);
        assert_eq!(read(&logs, &folder.path().join("ceph.log.1")), line.repeat(2));
        assert_eq!(read(&logs, &path), line);
    }

    /// podman gives every line on stderr the priority `err`.
    #[test]
    fn with_journald_a_line_has_its_priority_and_stays_off_stderr() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("journal");
        let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
        for (name, value) in [
            ("log_to_journald", "true"),
            ("log_to_file", "false"),
            ("log_to_stderr", "false"),
            ("mon_journald_socket", socket.to_str().unwrap()),
        ] {
            options.set(name, value, Source::CommandLine);
        }
        let settings = || Settings::from_options(&options, true).unwrap().log;
        assert!(settings().to_stderr, "there is no socket");
        let journal = std::os::unix::net::UnixDatagram::bind(&socket).unwrap();
        journal.set_read_timeout(Some(TIMEOUT)).unwrap();
        assert!(!settings().to_stderr);
        let log = DaemonLog::default();
        log.change(&settings(), LogFile::open).unwrap();
        Line(&log, Level::WARN).write_all(b"slow\n").unwrap();
        let mut record = [0; 200];
        let length = journal.recv(&mut record).unwrap();
        assert_eq!(
            &record[..length],
            b"PRIORITY=4\nSYSLOG_IDENTIFIER=ceph-mon\nMESSAGE\n\x04\0\0\0\0\0\0\0slow\n"
        );
    }

    #[test]
    fn a_full_file_is_rotated() {
        let folder = tempfile::tempdir().unwrap();
        let file = LogFile::new(&folder.path().join("mon.a.log"), 0o600, 4);
        file.open().unwrap();
        ["1\n", "2\n", "3\n", "4\n", "5\n"].iter().for_each(|line| file.append((*line).into()));
        assert!(wait_for(vec![file.flush()], TIMEOUT));
        let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!([read("mon.a.log.1"), read("mon.a.log")], ["3\n4\n", "5\n"]);
    }

    #[test]
    fn cluster_log_lines_are_batched_and_flushed_on_drop() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ceph.log");
        let logs = logs(&settings(&path, "debug"));
        logs.reopen();
        let lines = || read(&logs, &path).lines().count();
        let (mut queue, line) = (ClusterLogQueue::new(logs.clone()), log_line("x".repeat(700)));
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
        let [error] = <[String; 1]>::try_from(logs.cluster().open()).unwrap();
        assert!(error.contains("gone/ceph.log") && error.contains("SIGHUP"), "{error}");
        logs.write_cluster_log(&version(vec![log_line("lost")]));
        std::fs::create_dir(folder.path().join("gone")).unwrap();
        logs.reopen();
        logs.write_cluster_log(&version(vec![log_line("kept")]));
        let written = read(&logs, &path);
        assert!(written.contains("kept") && !written.contains("lost"), "{written}");
    }

    #[test]
    fn the_next_flush_waits_for_a_replaced_file() {
        let folder = tempfile::tempdir().unwrap();
        let [cluster, daemon, other] = ["cluster", "daemon", "other"].map(|name| folder.path().join(name));
        // A FIFO blocks its writer until it has a reader.
        assert!(std::process::Command::new("mkfifo").args([&cluster, &daemon]).status().unwrap().success());
        for (fifo, blocked) in [
            (&cluster, settings(&cluster, "info")),
            (&daemon, LogSettings { file: Some(daemon.clone()), ..settings(&other, "info") }),
        ] {
            let logs = logs(&settings(&other, "info"));
            logs.force(&blocked).unwrap();
            logs.write_cluster_log(&version(vec![log_line("queued")]));
            logs.daemon.lock().file.iter().for_each(|file| file.append("queued\n".into()));
            logs.force(&settings(&other, "info")).unwrap();
            logs.force(&settings(&other, "warn")).unwrap();
            assert!(!logs.flush_within(Duration::from_millis(200)), "{}", fifo.display());
            assert!(logs.flush_within(TIMEOUT), "a hung file that was replaced delays only one flush");
            assert!(std::fs::read_to_string(fifo).unwrap().ends_with("queued\n"));
        }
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
        let written = |path: &std::path::PathBuf| read(&logs, path);
        let texts: Vec<_> =
            written(&first).lines().map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect();
        assert_eq!(texts, ["error", "more"]);
        assert!(written(&second).contains("elsewhere"));
        assert!(logs.change(&settings(&folder.path().join("none/3"), "info")).is_err());
        logs.write_cluster_log(&version(vec![entry(Priority::INFO, "still here")]));
        assert!(written(&second).contains("still here"));
    }
}

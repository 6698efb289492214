//! Crash reports in `crash_dir`, which `ceph-crash` posts for `ceph crash ls` (Ceph's `generate_crash_dump`).
//!
//! A signal handler can do no more than write a byte. So SIGABRT marks a file in the data directory, and wakes a thread
//! that writes the report. After `abort()` the process may die before that, and the next start finds the mark.
//! Safe Rust cannot handle SIGSEGV, and the next start could not tell it from SIGKILL. systemd can: see [`report_exit`].

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use jiff::Timestamp;
use serde_json::json;
use signal_hook::consts::SIGABRT;
use signal_hook::iterator::Signals;
use signal_hook::low_level::{emulate_default_handler, pipe};
use tracing::warn;

use crate::config::Settings;
use crate::exit::{Exit, Failed};
use crate::startup::{host, release};

/// The file that is not empty after SIGABRT.
const MARK: &str = "aborted";

/// Ceph's other fatal signals (`install_standard_sighandlers`), as systemd names them.
const UNHANDLED: [&str; 7] = ["SEGV", "BUS", "ILL", "FPE", "XCPU", "XFSZ", "SYS"];

struct Reporter {
    directory: PathBuf,
    entity: String,
    version: &'static str,
}

static REPORTER: OnceLock<Reporter> = OnceLock::new();

/// Enables reports, unless `crash_dir` is empty.
pub(super) fn enable(settings: &Settings) {
    let Some(reporter) = Reporter::new(settings) else { return };
    let _ = REPORTER.set(reporter);
    if let Err(error) = watch_abort(settings.data.join(MARK)) {
        warn!("SIGABRT will leave no crash report: {error}");
    }
}

/// Whether `$EXIT_STATUS` of a unit's `ExecStopPost` is a crash that the monitor could not report itself.
#[must_use]
pub fn is_unreported(exit_status: &str) -> bool {
    UNHANDLED.contains(&exit_status)
}

/// Reports that a signal has ended the monitor's process.
pub fn report_exit(settings: &Settings, signal: &str) -> Result<(), Failed> {
    // The monitor has ignored a `mon_release` that does not fit.
    let resolved = release::resolve(settings, release::read_file(&settings.data));
    let Some(reporter) = Reporter::new(resolved.as_ref().unwrap_or(settings)) else { return Ok(()) };
    let written = reporter.write(Timestamp::now(), &format!("caught signal SIG{signal}"), Vec::new());
    written.map_err(|why| Failed::new(Exit::Failure, why))
}

fn watch_abort(mark: PathBuf) -> io::Result<()> {
    report_abort(&mark);
    pipe::register(SIGABRT, File::create(&mark)?)?;
    let mut signals = Signals::new([SIGABRT])?;
    let wait = move || {
        signals.forever().next();
        report_abort(&mark);
        let _ = emulate_default_handler(SIGABRT);
    };
    std::thread::Builder::new().name("mon-crash".into()).spawn(wait).map(drop)
}

fn report_abort(mark: &Path) {
    let Some(marked) = mark.metadata().ok().filter(|metadata| metadata.len() > 0) else { return };
    let time = marked.modified().ok().and_then(|time| Timestamp::try_from(time).ok());
    report_at(time.unwrap_or_else(Timestamp::now), "caught signal SIGABRT", Vec::new());
    let _ = std::fs::remove_file(mark);
}

/// Reports that the process is about to exit because of a bug or a failed store.
pub(crate) fn report(reason: &str) {
    let backtrace = std::backtrace::Backtrace::force_capture().to_string();
    report_at(Timestamp::now(), reason, backtrace.lines().map(|line| line.trim().to_owned()).collect());
}

fn report_at(time: Timestamp, reason: &str, backtrace: Vec<String>) {
    let Some(reporter) = REPORTER.get() else { return };
    if let Err(why) = reporter.write(time, reason, backtrace) {
        warn!("{why}");
    }
}

impl Reporter {
    fn new(settings: &Settings) -> Option<Self> {
        let directory = settings.options.path(mon_options::opt::CRASH_DIR)?;
        let (entity, version) = (format!("mon.{}", settings.name), host::version_number(settings.release));
        Some(Self { directory, entity, version })
    }

    fn write(&self, time: Timestamp, reason: &str, backtrace: Vec<String>) -> Result<(), String> {
        self.write_files(time, reason, backtrace).map_err(|error| {
            format!("cannot write a crash report to {}: {error}; check crash_dir", self.directory.display())
        })
    }

    fn write_files(&self, time: Timestamp, reason: &str, backtrace: Vec<String>) -> io::Result<()> {
        let timestamp = format!("{time:.6}");
        let id = format!("{timestamp}_{}", uuid::Uuid::new_v4());
        let host = rustix::system::uname();
        // The manager accepts an `assert_msg` only in the form of Ceph's assertions.
        let meta = json!({
            "crash_id": id,
            "timestamp": timestamp,
            "process_name": "ceph-mon",
            "entity_name": self.entity,
            "ceph_version": self.version,
            "moncluster_version": env!("CARGO_PKG_VERSION"),
            "utsname_hostname": host.nodename().to_string_lossy(),
            "utsname_sysname": host.sysname().to_string_lossy(),
            "utsname_release": host.release().to_string_lossy(),
            "utsname_version": host.version().to_string_lossy(),
            "utsname_machine": host.machine().to_string_lossy(),
            "assert_condition": reason,
            "backtrace": backtrace,
        });
        let report = self.directory.join(&id);
        DirBuilder::new().mode(0o700).create(&report)?;
        // `ceph-crash` stops its scan at a `meta` without `done`.
        File::create(report.join("done"))?;
        std::fs::write(report.join("meta.tmp"), format!("{meta:#}\n"))?;
        std::fs::rename(report.join("meta.tmp"), report.join("meta"))
    }
}

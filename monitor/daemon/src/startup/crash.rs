//! Crash reports in `crash_dir`, which `ceph-crash` posts for `ceph crash ls` (Ceph's `generate_crash_dump`).
//!
//! A signal handler can do no more than write a byte. So SIGABRT marks a file in the data directory, and wakes a thread
//! that writes the report. After `abort()` the process may die before that, and the next start finds the mark.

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
use crate::startup::host;

/// The file that is not empty after SIGABRT.
const MARK: &str = "aborted";

struct Reporter {
    directory: PathBuf,
    entity: String,
    version: &'static str,
}

static REPORTER: OnceLock<Reporter> = OnceLock::new();

/// Enables reports, unless `crash_dir` is empty.
pub(super) fn enable(settings: &Settings) {
    let Some(directory) = settings.options.path(mon_options::opt::CRASH_DIR) else { return };
    let (entity, version) = (format!("mon.{}", settings.name), host::version_number(settings.release));
    let _ = REPORTER.set(Reporter { directory, entity, version });
    if let Err(error) = watch_abort(settings.data.join(MARK)) {
        warn!("SIGABRT will leave no crash report: {error}");
    }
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
    if let Err(error) = reporter.write(time, reason, backtrace) {
        warn!("cannot write a crash report to {}: {error}; check crash_dir", reporter.directory.display());
    }
}

impl Reporter {
    fn write(&self, time: Timestamp, reason: &str, backtrace: Vec<String>) -> io::Result<()> {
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

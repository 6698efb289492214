//! Detects reads of the store, and other system calls, that do not return.
//!
//! The core detects hung writes by itself. A hung read blocks the thread that makes it:
//! * A job's thread: the core is notified, and leaves the quorum.
//! * The event loop: the other monitors time it out. Its clients would wait for 30 s, or forever if other threads
//!   answer their keepalives. So the watchdog's own thread shuts their sockets down.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use mon_core::event::Event;
use mon_types::kv::{KvRead, Page, PageLimit, StoreError};
use tracing::{error, info};

use crate::engine::queue::EventSender;
use crate::exit::{Exit, Failed};
use crate::net::NetHandle;

const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// An idle event loop is woken after this many checks, to tell it from a blocked one.
const WAKE_AFTER_CHECKS: u32 = 2;

/// The progress of the watched threads, and the verdict on the event loop.
#[derive(Debug, Default)]
pub struct Progress {
    /// The event loop's turns and reads.
    steps: AtomicU64,
    job_reads_started: AtomicU64,
    job_reads_finished: AtomicU64,
    is_blocked: AtomicBool,
}

/// The watchdog's thread, which stops when this is dropped.
#[derive(Debug)]
pub(crate) struct Watchdog {
    _running: mpsc::Sender<()>,
}

/// The event loop's view of the store. Each read counts as progress, so a slow disk is not taken for a hung one.
pub(crate) struct WatchedReads<'a>(pub(crate) &'a dyn KvRead, pub(crate) &'a Progress);

/// Counts the consecutive checks without progress. Unlike a clock, it does not advance while the process is paused.
#[derive(Debug, Default)]
struct Standstill {
    count: u64,
    checks: u32,
}

impl Progress {
    /// Records a step of the event loop. Only that may call it.
    pub(crate) fn step(&self) {
        self.steps.store(self.steps.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
    }

    /// Runs a job's read.
    pub(crate) fn job_read<T>(&self, read: impl FnOnce() -> T) -> T {
        self.job_reads_started.fetch_add(1, Ordering::Relaxed);
        let result = read();
        self.job_reads_finished.fetch_add(1, Ordering::Relaxed);
        result
    }

    /// Returns whether the event loop is blocked.
    pub(crate) fn is_blocked(&self) -> bool {
        self.is_blocked.load(Ordering::Relaxed)
    }
}

impl Watchdog {
    /// Starts to watch the event loop, which runs in the main thread, and the jobs.
    pub(crate) fn start(
        progress: Arc<Progress>,
        timeout: Duration,
        events: EventSender,
        net: NetHandle,
    ) -> Result<Self, Failed> {
        let (running, stop) = mpsc::channel();
        let checks_max = timeout.div_duration_f64(CHECK_INTERVAL) as u32;
        let run = move || {
            let (mut turns, mut reads, mut were_reads_hung) =
                (Standstill::default(), Standstill::default(), false);
            while stop.recv_timeout(CHECK_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout) {
                let finished = progress.job_reads_finished.load(Ordering::Relaxed);
                let is_reading = progress.job_reads_started.load(Ordering::Relaxed) > finished;
                let are_reads_hung = reads.check(finished, || is_reading) >= checks_max;
                if std::mem::replace(&mut were_reads_hung, are_reads_hung) != are_reads_hung {
                    let _stopping = events.internal(Event::ReadsHung(are_reads_hung));
                }
                // A turn that is busy will end, and its clients would only send the same requests again.
                let is_waiting = || progress.is_blocked() || !is_main_thread_running();
                let checks = turns.check(progress.steps.load(Ordering::Relaxed), is_waiting);
                if checks == WAKE_AFTER_CHECKS {
                    let _stopping = events.internal(Event::Deadline);
                }
                set_blocked(&progress, &net, checks >= checks_max);
            }
        };
        let started = std::thread::Builder::new().name("mon-watchdog".into()).spawn(run);
        started.map_err(|error| Failed::new(Exit::Failure, format!("cannot start threads: {error}")))?;
        Ok(Self { _running: running })
    }
}

fn set_blocked(progress: &Progress, net: &NetHandle, is_blocked: bool) {
    if progress.is_blocked.swap(is_blocked, Ordering::Relaxed) == is_blocked {
        return;
    }
    net.set_loop_blocked(is_blocked);
    match is_blocked {
        true => error!("the event loop is blocked, most likely by a hung disk; closing all client sessions"),
        false => info!("the event loop runs again"),
    }
}

/// Returns whether the main thread uses a CPU, or waits for one.
fn is_main_thread_running() -> bool {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, fields)| fields.starts_with('R'))
}

impl Standstill {
    /// Returns for how many checks a waiting thread has stayed at `count`.
    fn check(&mut self, count: u64, is_waiting: impl FnOnce() -> bool) -> u32 {
        if std::mem::replace(&mut self.count, count) != count {
            self.checks = 0;
        } else if is_waiting() {
            self.checks = self.checks.saturating_add(1);
        }
        self.checks
    }
}

impl KvRead for WatchedReads<'_> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        self.1.step();
        self.0.read(prefix, key)
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        self.1.step();
        self.0.scan_page(prefix, start, limit)
    }
}

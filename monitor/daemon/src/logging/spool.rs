//! A thread for each log output, so that a hung log file, or a full pipe on stderr, never blocks the monitor.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Instant;

/// Writes are dropped while an output is this many bytes behind.
const QUEUE_BYTES_MAX: usize = 8 << 20;

type Task<T> = Box<dyn FnOnce(&mut T) + Send>;

/// The queue of an output of type `T`. Its thread finishes the queue and exits when this is dropped.
#[derive(Debug)]
pub(crate) struct Spool<T> {
    tasks: mpsc::Sender<Task<T>>,
    backlog: Arc<Backlog>,
}

#[derive(Debug, Default)]
struct Backlog {
    bytes: AtomicUsize,
    /// Bytes that were dropped and not yet reported.
    dropped: AtomicU64,
}

/// Completes when an output has finished everything that was queued before it.
#[derive(Debug)]
pub(crate) struct Flush(mpsc::Receiver<()>);

/// Outputs that new settings have replaced, and whose threads may still be writing.
#[derive(Debug, Default)]
pub(crate) struct Replaced(Vec<Flush>);

impl<T: Send + 'static> Spool<T> {
    /// Starts the thread. `name` is for the warning about dropped lines.
    pub(crate) fn start(name: String, mut output: T) -> Self {
        let (tasks, queue) = mpsc::channel::<Task<T>>();
        let backlog = Arc::<Backlog>::default();
        let shared = backlog.clone();
        let run = move || {
            for task in queue {
                task(&mut output);
                if shared.bytes.load(Ordering::Relaxed) < QUEUE_BYTES_MAX / 2
                    && let dropped @ 1.. = shared.dropped.swap(0, Ordering::Relaxed)
                {
                    tracing::warn!(
                        "dropped {dropped} bytes of log lines because {name} was blocked or too slow"
                    );
                }
            }
        };
        if let Err(error) = std::thread::Builder::new().name("mon-log".into()).spawn(run) {
            eprintln!("mon: cannot start a thread for a log: {error}");
        }
        Self { tasks, backlog }
    }

    /// Queues a call of `write` with `bytes`, unless the output is too far behind.
    pub(crate) fn write(&self, bytes: Vec<u8>, write: fn(&mut T, &[u8])) {
        let backlog = self.backlog.clone();
        if backlog.bytes.load(Ordering::Relaxed) >= QUEUE_BYTES_MAX {
            backlog.dropped.fetch_add(bytes.len() as u64, Ordering::Relaxed);
            return;
        }
        backlog.bytes.fetch_add(bytes.len(), Ordering::Relaxed);
        self.run(move |output| {
            write(output, &bytes);
            backlog.bytes.fetch_sub(bytes.len(), Ordering::Relaxed);
        });
    }

    /// Queues a task that is never dropped.
    pub(crate) fn run(&self, task: impl FnOnce(&mut T) + Send + 'static) {
        // A failure to start the thread has been reported.
        let _no_thread = self.tasks.send(Box::new(task));
    }

    pub(crate) fn flush(&self) -> Flush {
        let (done, flush) = mpsc::channel();
        self.run(move |_| _ = done.send(()));
        Flush(flush)
    }
}

impl Flush {
    /// Returns whether the output finished before `deadline`.
    pub(crate) fn wait(&self, deadline: Instant) -> bool {
        self.0.recv_timeout(deadline.saturating_duration_since(Instant::now())).is_ok()
    }
}

impl Replaced {
    pub(crate) fn add(&mut self, last_flush: Flush) {
        self.0.retain(|flush| !flush.wait(Instant::now()));
        self.0.push(last_flush);
    }

    /// Returns each flush only once, because an output may have been replaced for being hung.
    pub(crate) fn take(&mut self) -> Vec<Flush> {
        std::mem::take(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_blocked_output_keeps_a_bounded_backlog_and_continues() {
        let (sizes, written) = mpsc::channel();
        let spool = Spool::start("test".into(), sizes);
        let write = |bytes| spool.write(vec![0; bytes], |sizes, bytes| sizes.send(bytes.len()).unwrap());
        let (unblock, blocked) = mpsc::channel::<()>();
        spool.run(move |_| _ = blocked.recv());
        (0..100).for_each(|_| write(1 << 20));
        assert!(!spool.flush().wait(Instant::now()));
        drop(unblock);
        let in_time = Instant::now() + Duration::from_secs(60);
        assert!(spool.flush().wait(in_time));
        assert_eq!(written.try_iter().sum::<usize>(), QUEUE_BYTES_MAX);
        write(3);
        assert!(spool.flush().wait(in_time));
        assert_eq!(written.try_iter().collect::<Vec<_>>(), [3]);
    }
}

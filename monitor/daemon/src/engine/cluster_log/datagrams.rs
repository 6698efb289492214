//! Sends datagrams to syslog or journald from a dedicated thread, so that a slow reader never stalls the quorum.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

/// Entries are dropped while more than this many bytes are queued. The store still has them.
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// Timeout of one send, and of draining the queue at exit.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);
const WARN_INTERVAL: Duration = Duration::from_secs(300);

/// The queue for one socket.
#[derive(Debug)]
pub(super) struct DatagramQueue {
    path: PathBuf,
    sender: mpsc::Sender<Vec<u8>>,
    queued_bytes: Arc<AtomicUsize>,
    /// Disconnects when the thread exits.
    finished: mpsc::Receiver<()>,
    losses: Losses,
}

/// Rate-limited warnings about entries that were not delivered.
#[derive(Debug, Default)]
struct Losses {
    total: u64,
    warned: Option<Instant>,
}

impl DatagramQueue {
    pub(super) fn start(path: &Path) -> Self {
        let (sender, datagrams) = mpsc::channel::<Vec<u8>>();
        let (running, finished) = mpsc::channel();
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let (queued, target) = (queued_bytes.clone(), path.to_owned());
        let run = move || {
            let _running = running;
            let (mut socket, mut losses) = (None, Losses::default());
            for datagram in datagrams {
                if let Err(error) = send(&mut socket, &target, &datagram) {
                    losses.note(&target, &error);
                }
                queued.fetch_sub(datagram.len(), Ordering::Relaxed);
            }
        };
        if let Err(error) = std::thread::Builder::new().name("mon-log".into()).spawn(run) {
            tracing::error!("cannot start the thread that logs to {}: {error}", path.display());
        }
        Self { path: path.into(), sender, queued_bytes, finished, losses: Losses::default() }
    }

    pub(super) fn push(&mut self, datagram: Vec<u8>) {
        if self.queued_bytes.load(Ordering::Relaxed) >= QUEUE_BYTES_MAX {
            return self.losses.note(&self.path, &"its reader is too slow");
        }
        self.queued_bytes.fetch_add(datagram.len(), Ordering::Relaxed);
        // A failure to start the thread has already been logged.
        let _no_thread = self.sender.send(datagram);
    }
}

impl Drop for DatagramQueue {
    fn drop(&mut self) {
        self.sender = mpsc::channel().0;
        let _timed_out = self.finished.recv_timeout(SEND_TIMEOUT);
    }
}

/// The socket is not connected, so that a restarted reader gets the next datagram.
fn send(socket: &mut Option<UnixDatagram>, path: &Path, datagram: &[u8]) -> io::Result<()> {
    let socket = match socket {
        Some(socket) => socket,
        None => {
            let created = UnixDatagram::unbound()?;
            created.set_write_timeout(Some(SEND_TIMEOUT))?;
            socket.insert(created)
        }
    };
    socket.send_to(datagram, path).map(drop)
}

impl Losses {
    fn note(&mut self, path: &Path, reason: &dyn std::fmt::Display) {
        self.total += 1;
        if self.warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL) {
            self.warned = Some(Instant::now());
            let (path, total) = (path.display(), self.total);
            tracing::warn!("cannot send the cluster log to {path}: {reason}; {total} entries dropped so far");
        }
    }
}

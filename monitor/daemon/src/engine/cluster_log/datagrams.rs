//! Sends datagrams to syslog or journald.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::logging::spool::{Flush, Spool};

const SEND_TIMEOUT: Duration = Duration::from_secs(1);
const WARN_INTERVAL: Duration = Duration::from_secs(300);

/// The queue for one socket.
#[derive(Debug)]
pub(crate) struct DatagramQueue(Spool<Sender>);

#[derive(Debug, Default)]
struct Sender {
    path: PathBuf,
    /// It is not connected, so that a restarted reader gets the next datagram.
    socket: Option<UnixDatagram>,
    /// Entries that were not delivered, and the last warning about them.
    lost: u64,
    warned: Option<Instant>,
}

impl DatagramQueue {
    pub(crate) fn start(path: &Path) -> Self {
        Self(Spool::start(path.display().to_string(), Sender { path: path.into(), ..Sender::default() }))
    }

    pub(crate) fn push(&self, datagram: Vec<u8>) {
        self.0.write(datagram, Sender::send);
    }

    pub(crate) fn flush(&self) -> Flush {
        self.0.flush()
    }
}

impl Sender {
    fn send(&mut self, datagram: &[u8]) {
        let Err(error) = self.try_send(datagram) else { return };
        self.lost += 1;
        if self.warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL) {
            self.warned = Some(Instant::now());
            let (path, lost) = (self.path.display(), self.lost);
            tracing::warn!("cannot send the log to {path}: {error}; {lost} entries dropped so far");
        }
    }

    fn try_send(&mut self, datagram: &[u8]) -> io::Result<()> {
        let socket = match &mut self.socket {
            Some(socket) => socket,
            None => {
                let created = UnixDatagram::unbound()?;
                created.set_write_timeout(Some(SEND_TIMEOUT))?;
                self.socket.insert(created)
            }
        };
        socket.send_to(datagram, &self.path).map(drop)
    }
}

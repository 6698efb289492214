//! Probes whether the kernels of the cluster's hosts answer. Nothing is sent but TCP's own packets.
//!
//! While a host answers, one idle connection to a daemon there carries TCP keepalives. That costs this process nothing,
//! and does not fill the accept queue of a paused daemon, whose kernel would then drop new connections. When the
//! keepalives fail, new connections follow at short intervals, because retransmissions would back off.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use mon_core::event::Event;
use mon_core::host_probe::{HostWatch, Silence};
use rustix::io::Errno;
use rustix::net::sockopt;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use crate::engine::queue::EventSender;

/// The interval of keepalives: the shortest that TCP allows. Shorter silence is not reported.
const KEEPALIVE: Duration = Duration::from_secs(1);
/// New connections take the second half of the timeout, so that a silent host has missed at least 20.
const PROBES_PER_TIMEOUT: u32 = 40;
const PROBE_INTERVAL_MIN: Duration = Duration::from_millis(50);
const PROBE_INTERVAL_MAX: Duration = Duration::from_millis(500);
/// A probe waits for its answer as long as the timeout, so that a slow link is not silent, but no longer than this.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(20);

/// Runs a task for each host of the current watch.
pub(super) async fn run(
    mut wanted: watch::Receiver<Arc<HostWatch>>,
    events: EventSender,
    sockets_max: usize,
) {
    let sockets = Arc::new(Semaphore::new(sockets_max));
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::new());
    while wanted.changed().await.is_ok() {
        let current = wanted.borrow_and_update().clone();
        let removed = running.extract_if(.., |ip, _| !current.ports.contains_key(ip));
        removed.for_each(|(_, task): (IpAddr, tokio::task::AbortHandle)| task.abort());
        while tasks.try_join_next().is_some() {}
        for ip in current.ports.keys() {
            running.entry(*ip).or_insert_with(|| {
                let (wanted, events, sockets) = (wanted.clone(), events.clone(), sockets.clone());
                tasks.spawn(Host { ip: *ip, wanted, events, sockets, turn: 0 }.run())
            });
        }
    }
}

struct Host {
    ip: IpAddr,
    wanted: watch::Receiver<Arc<HostWatch>>,
    events: EventSender,
    /// Limits the file descriptors of all hosts.
    sockets: Arc<Semaphore>,
    /// Counts probes, to spread them over the host's ports.
    turn: usize,
}

type Connection = (TcpStream, OwnedSemaphorePermit);

impl Host {
    async fn run(mut self) {
        let mut silent_for = Duration::ZERO;
        loop {
            let connection = self.probe_until_answered(silent_for).await;
            self.report(None);
            let answered_at = Instant::now();
            silent_for = match connection {
                Some((stream, _permit)) => self.hold(stream).await.unwrap_or_default(),
                None => Duration::ZERO,
            };
            sleep_until(answered_at + KEEPALIVE).await;
        }
    }

    /// Keeps a connection until it ends. Returns for how long its keepalives were unanswered, if that ended it.
    async fn hold(&mut self, mut stream: TcpStream) -> io::Result<Duration> {
        sockopt::set_tcp_keepidle(&stream, KEEPALIVE)?;
        sockopt::set_tcp_keepintvl(&stream, KEEPALIVE)?;
        sockopt::set_socket_keepalive(&stream, true)?;
        let mut banner = [0; 256];
        loop {
            let missed_max = (self.wanted.borrow_and_update().timeout.as_secs() / 2).clamp(1, 100) as u32;
            sockopt::set_tcp_keepcnt(&stream, missed_max)?;
            tokio::select! {
                Ok(()) = self.wanted.changed() => {}
                read = stream.read(&mut banner) => match read {
                    Err(error) if is_unanswered(&error) => return Ok(KEEPALIVE * missed_max),
                    Ok(0) | Err(_) => return Ok(Duration::ZERO),
                    Ok(_) => {}
                },
            }
        }
    }

    /// Opens connections until the host accepts one, or refuses it (`None`). Reports the silence meanwhile.
    async fn probe_until_answered(&mut self, silent_for: Duration) -> Option<Connection> {
        let mut silence = Silence { duration: silent_for, probes: 0 };
        let (mut attempts, mut due) = (JoinSet::new(), Instant::now());
        loop {
            if silence.duration >= KEEPALIVE {
                self.report(Some(silence));
            }
            let wanted = self.wanted.borrow().clone();
            let interval = match silence.duration > wanted.timeout.saturating_mul(3) {
                true => PROBE_INTERVAL_MAX,
                false => (wanted.timeout / PROBES_PER_TIMEOUT).clamp(PROBE_INTERVAL_MIN, PROBE_INTERVAL_MAX),
            };
            let mut is_sent = false;
            if let (Some(to), Ok(permit)) =
                (self.next_address(&wanted), self.sockets.clone().try_acquire_owned())
            {
                let connect = timeout(wanted.timeout.min(ANSWER_WAIT_MAX), TcpStream::connect(to));
                attempts.spawn(async move { Ok((connect.await??, permit)) });
                is_sent = true;
            }
            // After a stall of this process, the probes that it missed are neither sent nor counted.
            due = (due + interval).max(Instant::now() + interval / 2);
            loop {
                let attempt: io::Result<Connection> = tokio::select! {
                    biased;
                    Some(Ok(attempt)) = attempts.join_next() => attempt,
                    () = sleep_until(due) => break,
                };
                match attempt {
                    Ok(connection) => return Some(connection),
                    Err(error) if is_refused(&error) => return None,
                    // Another error is this machine's own, such as a lack of ports.
                    Err(error) => is_sent &= is_unanswered(&error),
                }
            }
            if is_sent {
                silence = Silence {
                    duration: silence.duration + interval,
                    probes: silence.probes.saturating_add(1),
                };
            }
        }
    }

    fn next_address(&mut self, wanted: &HostWatch) -> Option<SocketAddr> {
        let ports = wanted.ports.get(&self.ip)?;
        let port = ports.iter().nth(self.turn.checked_rem(ports.len())?)?;
        self.turn = self.turn.wrapping_add(1);
        Some(SocketAddr::new(self.ip, *port))
    }

    fn report(&self, silence: Option<Silence>) {
        let _stopping = self.events.internal(Event::HostProbed { ip: self.ip, silence });
    }
}

/// "Host unreachable" is the result of ARP requests without an answer. A routed network withdraws the route to a dead host,
/// which leaves none, or one of the types `blackhole` (`EINVAL`) or `prohibit` (`EACCES`).
fn is_unanswered(error: &io::Error) -> bool {
    use ErrorKind::{HostUnreachable, InvalidInput, NetworkUnreachable, TimedOut};
    matches!(error.kind(), TimedOut | HostUnreachable | NetworkUnreachable | InvalidInput)
        || Errno::from_io_error(error) == Some(Errno::ACCESS)
}

fn is_refused(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset)
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;
    use crate::engine::queue::{EventReceiver, channel};

    /// Returns a listener whose accept queue holds one connection. Once that is taken, it drops packets like a dead host.
    fn listen() -> (TcpListener, SocketAddr) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap();
        (socket.listen(0).unwrap(), address)
    }

    fn probe(address: SocketAddr) -> (watch::Sender<Arc<HostWatch>>, EventReceiver) {
        let (wanted, (sender, events)) = (watch::Sender::default(), channel(8, 8));
        tokio::spawn(run(wanted.subscribe(), sender, 100));
        let ports = [(address.ip(), [address.port()].into())].into();
        wanted.send_replace(Arc::new(HostWatch { ports, timeout: Duration::from_secs(2) }));
        (wanted, events)
    }

    async fn next_report(events: &mut EventReceiver) -> Option<Silence> {
        match timeout(Duration::from_secs(60), events.next(None)).await.unwrap() {
            Some(Event::HostProbed { silence, .. }) => silence,
            other => panic!("unexpected {other:?}"),
        }
    }

    #[tokio::test]
    async fn a_paused_daemon_gets_one_connection_which_ends_with_the_watch() {
        let (listener, address) = listen();
        let (wanted, mut events) = probe(address);
        assert_eq!(next_report(&mut events).await, None);
        assert!(timeout(KEEPALIVE * 5 / 2, events.next(None)).await.is_err(), "nothing more is reported");
        wanted.send_replace(Arc::default());
        assert_eq!(listener.accept().await.unwrap().0.read(&mut [0]).await.unwrap(), 0);
    }

    #[tokio::test]
    async fn dropped_probes_are_silence_and_a_refusal_is_an_answer() {
        let (listener, address) = listen();
        let _queued = TcpStream::connect(address).await.unwrap();
        let started = Instant::now();
        let (_wanted, mut events) = probe(address);
        assert_eq!(next_report(&mut events).await, Some(Silence { duration: KEEPALIVE, probes: 20 }));
        assert!(started.elapsed() >= KEEPALIVE);
        drop(listener);
        while next_report(&mut events).await.is_some() {}
    }
}

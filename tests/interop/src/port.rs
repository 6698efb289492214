//! Allocation of unused loopback ports.

use std::net::TcpStream;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU16, Ordering};

/// The first port. The range is below the kernel's ephemeral ports, and below those of `mon`'s own tests, which run
/// at the same time: the port of a monitor that they have killed looks free.
const FIRST: u16 = 15_000;
const COUNT: u16 = 5_000;

/// Returns a free port that this process has not returned recently.
pub(crate) fn free() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    // Two runners on one machine start at different offsets.
    let start = (std::process::id() % 97) as u16 * 50;
    loop {
        let port = FIRST + (start + NEXT.fetch_add(1, Ordering::Relaxed)) % COUNT;
        if is_free(port) {
            return port;
        }
    }
}

/// Returns free ports for one manager or MDS process, which this process has not returned recently.
///
/// Peers keep connecting to the port of a daemon that has died. A manager or MDS that binds that port crashes if one
/// of them logs in before `DaemonServer::init` or `MDSDaemon::init` has set up the messenger's authentication.
pub(crate) fn daemon_range() -> RangeInclusive<u16> {
    const RANGES: u16 = 1_000;
    // One port for each protocol, and two to spare.
    const LENGTH: u16 = 4;
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = (std::process::id() % 97) as u16 * 10;
    loop {
        let index = start.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed)) % RANGES;
        let first = FIRST - (RANGES - index) * LENGTH;
        let range = first..=first + LENGTH - 1;
        if range.clone().all(is_free) {
            return range;
        }
    }
}

/// Returns whether nothing listens on the port. It connects instead of binding: a test listener would live on in a
/// child that another worker is just forking.
pub(crate) fn is_free(port: u16) -> bool {
    TcpStream::connect(("127.0.0.1", port)).is_err()
}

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

/// Returns ports for the OSDs, managers and MDSs of one cluster, which this process has not returned recently.
///
/// In a shared range, a manager may bind the port that another cluster's manager has just closed, and to which that
/// cluster's daemons keep connecting. It then crashes if one of them logs in before `DaemonServer::init` has ended.
pub(crate) fn daemon_range() -> RangeInclusive<u16> {
    const RANGES: u16 = 50;
    const LENGTH: u16 = 100;
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let start = (std::process::id() % u32::from(RANGES)) as u16;
    let index = start.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed)) % RANGES;
    let first = FIRST - (RANGES - index) * LENGTH;
    first..=first + LENGTH - 1
}

/// Returns whether nothing listens on the port. It connects instead of binding: a test listener would live on in a
/// child that another worker is just forking.
pub(crate) fn is_free(port: u16) -> bool {
    TcpStream::connect(("127.0.0.1", port)).is_err()
}

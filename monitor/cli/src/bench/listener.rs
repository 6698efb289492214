//! Lookup of the local process that listens on an address.

use std::fs;
use std::net::{IpAddr, SocketAddr};

use rustix::process::Pid;

/// Finds the process through `/proc/net/tcp` (address to inode) and `/proc/PID/fd` (inode to process).
pub(super) fn find_process(addr: SocketAddr) -> Option<Pid> {
    let (table, address) = match addr.ip() {
        IpAddr::V4(ip) => ("/proc/net/tcp", hex(&ip.octets())),
        IpAddr::V6(ip) => ("/proc/net/tcp6", hex(&ip.octets())),
    };
    let wanted = format!("{address}:{:04X}", addr.port());
    let inode = inode(&fs::read_to_string(table).ok()?, &wanted)?;
    let link = format!("socket:[{inode}]");
    fs::read_dir("/proc")
        .ok()?
        .flatten()
        .find_map(|entry| {
            let pid: i32 = entry.file_name().to_str()?.parse().ok()?;
            let mut files = fs::read_dir(entry.path().join("fd")).ok()?.flatten();
            files
                .any(|file| fs::read_link(file.path()).is_ok_and(|to| to.as_os_str() == link.as_str()))
                .then_some(pid)
        })
        .and_then(Pid::from_raw)
}

/// Formats an address as `/proc/net/tcp` does: four-byte words in native byte order.
fn hex(octets: &[u8]) -> String {
    octets
        .chunks_exact(4)
        .map(|word| format!("{:08X}", u32::from_ne_bytes([word[0], word[1], word[2], word[3]])))
        .collect()
}

/// Finds the inode of the listening socket. The columns are `sl local_address rem_address st tx_queue:rx_queue
/// tr:tm->when retrnsmt uid timeout inode`.
fn inode(table: &str, wanted: &str) -> Option<u64> {
    const LISTEN: &str = "0A";
    table.lines().skip(1).find_map(|line| {
        let mut fields = line.split_whitespace().skip(1);
        let local = fields.next()?;
        let state = fields.nth(1)?;
        let inode = fields.nth(5)?;
        (local == wanted && state == LISTEN).then(|| inode.parse().ok())?
    })
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn finds_this_process() {
        for any in ["127.0.0.1:0", "[::1]:0"] {
            // The host may not have IPv6.
            let Ok(listener) = TcpListener::bind(any) else { continue };
            let found = find_process(listener.local_addr().unwrap());
            assert_eq!(found, Some(rustix::process::getpid()));
        }
    }

    #[test]
    fn finds_no_process_on_a_closed_port() {
        let addr = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        assert_eq!(find_process(addr), None);
    }
}

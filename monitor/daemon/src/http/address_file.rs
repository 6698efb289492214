//! A file with the endpoint's URL, so that local programs can find it even if the port is chosen at run time.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// The file name extension of address files.
pub const EXTENSION: &str = "http";

/// A running monitor's address file. It is removed at exit, unless the process is killed.
#[derive(Debug)]
pub struct AddressFile(PathBuf);

impl AddressFile {
    /// Writes the URL atomically.
    pub fn write(path: &Path, address: SocketAddr, has_tls: bool) -> io::Result<Self> {
        let temporary = path.with_extension(format!("{EXTENSION}.{}", std::process::id()));
        let scheme = if has_tls { "https" } else { "http" };
        std::fs::write(&temporary, format!("{scheme}://{}\n", reachable(address)))?;
        std::fs::rename(&temporary, path).inspect_err(|_| {
            // Report the rename's error, not this one.
            let _ = std::fs::remove_file(&temporary);
        })?;
        Ok(Self(path.into()))
    }
}

impl Drop for AddressFile {
    fn drop(&mut self) {
        // The file may have been removed already.
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Replaces a wildcard address with loopback.
fn reachable(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_contains_the_url_and_is_removed_on_drop() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ceph-mon.a.http");
        let file = AddressFile::write(&path, "0.0.0.0:9283".parse().unwrap(), true).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "https://127.0.0.1:9283\n");
        let again = AddressFile::write(&path, "[::1]:5".parse().unwrap(), false).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "http://[::1]:5\n");
        drop((file, again));
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
        assert!(
            AddressFile::write(&folder.path().join("none/x.http"), ([127, 0, 0, 1], 1).into(), false)
                .is_err()
        );
    }
}

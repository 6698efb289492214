//! One monitor: its process, disk, clock and status.

use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mon_interop::process::Process;
use serde_json::Value;

use crate::cluster::{Kind, new_process};
use crate::disk::{Disk, FileSystem};
use crate::network::Network;

/// A monitor of the cluster.
#[derive(Debug)]
pub(crate) struct Member {
    /// Its name, without `mon.`.
    pub(crate) name: String,
    /// Its program, from its next start on.
    pub(crate) kind: Kind,
    /// Its slot in the network.
    pub(crate) slot: usize,
    pub(crate) process: Process,
    pub(crate) disk: Disk,
    folder: PathBuf,
}

/// The monitors' ports, inside their namespaces.
pub(crate) const PORT: u16 = 3300;
pub(crate) const HTTP_PORT: u16 = 7000;

impl Member {
    /// Creates a member and its disk. The monitor's mkfs creates the data directory.
    pub(crate) fn create(folder: &Path, kind: Kind, slot: usize, file_system: FileSystem) -> Result<Self> {
        let name = ('a'..='z').nth(slot).map_or_else(|| format!("m{slot}"), String::from);
        let disk = Disk::create(&folder.join("disk").join(&name), file_system)?;
        let process = new_process(folder, format!("mon.{name}"));
        let member = Self { name, kind, slot, process, disk, folder: folder.to_owned() };
        member.set_clock(0)?;
        Ok(member)
    }

    /// Returns its address vector.
    pub(crate) fn addrs(&self, network: &Network) -> String {
        format!("[v2:{0}:{PORT},v1:{0}:6789]", network.address(self.slot))
    }

    /// Returns its data directory.
    pub(crate) fn data(&self) -> PathBuf {
        self.folder.join("disk").join(&self.name).join("data")
    }

    /// Returns the libfaketime file that sets its clock.
    pub(crate) fn clock_file(&self) -> PathBuf {
        self.folder.join(format!("{}.clock", self.name))
    }

    /// Offsets its wall clock by `seconds`.
    pub(crate) fn set_clock(&self, seconds: i64) -> Result<()> {
        // Replace the file atomically, because libfaketime may read it at any moment.
        let unfinished = self.clock_file().with_extension("new");
        fs::write(&unfinished, format!("{seconds:+}\n"))?;
        fs::rename(unfinished, self.clock_file()).context("cannot set a clock")
    }

    /// Starts its process inside its namespace.
    pub(crate) fn start(&mut self, network: &Network, command: Command) -> Result<()> {
        network.namespace(self.slot).start(&mut self.process, command)
    }

    /// Fetches `/v1/status` from its HTTP endpoint. Fails if there is no prompt response.
    pub(crate) fn status(&self, network: &Network) -> Result<Value> {
        network.namespace(self.slot).run(fetch_status)?
    }
}

/// Fetches the status from the endpoint in the calling thread's network namespace.
fn fetch_status() -> Result<Value> {
    const TIMEOUT: Duration = Duration::from_millis(1000);
    let endpoint = SocketAddr::from((Ipv4Addr::LOCALHOST, HTTP_PORT));
    let mut stream = TcpStream::connect_timeout(&endpoint, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"GET /v1/status HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    let (head, body) = text.split_once("\r\n\r\n").context("no HTTP answer")?;
    ensure!(head.starts_with("HTTP/1.1 200"), "{head}");
    serde_json::from_str(body).context("invalid JSON")
}

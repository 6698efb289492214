//! One monitor: its process, disk, clock and status.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::disk::Disk;
use crate::network::Network;

/// A monitor of the cluster.
#[derive(Debug)]
pub(crate) struct Member {
    /// Its name, without `mon.`.
    pub(crate) name: String,
    /// Its slot in the network.
    pub(crate) slot: usize,
    pub(crate) disk: Disk,
    folder: PathBuf,
    child: Option<Child>,
}

/// The monitors' ports, inside their namespaces.
pub(crate) const PORT: u16 = 3300;
const HTTP_PORT: u16 = 7000;
/// Timeout for a killed process to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);

impl Member {
    /// Creates a member and its disk. The monitor's mkfs creates the data directory.
    pub(crate) fn create(folder: &Path, name: String, slot: usize) -> Result<Self> {
        let disk = Disk::create(&folder.join("disk").join(&name))?;
        let member = Self { name, slot, disk, folder: folder.to_owned(), child: None };
        member.set_clock(0)?;
        Ok(member)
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
    pub(crate) fn start(&mut self, network: &Network, mut command: Command) -> Result<()> {
        let output = File::options()
            .create(true)
            .append(true)
            .open(self.folder.join("log").join(format!("mon.{}.out", self.name)))?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        let child = network.namespace(self.slot).run(move || command.spawn())?;
        self.child = Some(child.with_context(|| format!("cannot start mon.{}", self.name))?);
        Ok(())
    }

    /// Returns the process ID while it runs.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Sends it a signal.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.pid().with_context(|| format!("mon.{} does not run", self.name))?;
        let pid = Pid::from_raw(i32::try_from(pid)?).context("no process id")?;
        kill_process(pid, signal).with_context(|| format!("cannot signal mon.{}", self.name))
    }

    /// Waits for its process to exit.
    pub(crate) fn reap(&mut self) -> Result<ExitStatus> {
        let child = self.child.as_mut().with_context(|| format!("mon.{} does not run", self.name))?;
        let ended =
            wait::until(&format!("mon.{} to exit", self.name), EXIT_TIMEOUT, || Ok(child.try_wait()?))?;
        self.child = None;
        Ok(ended)
    }

    /// Returns the exit status if its process has exited.
    pub(crate) fn exit_status(&mut self) -> Result<Option<ExitStatus>> {
        let Some(child) = self.child.as_mut() else { return Ok(None) };
        let ended = child.try_wait()?;
        if ended.is_some() {
            self.child = None;
        }
        Ok(ended)
    }

    /// Returns the state letter of its process: `T` while it is stopped.
    pub(crate) fn process_state(&self) -> Option<char> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    }

    /// Fetches `/v1/status` from its HTTP endpoint. Fails if there is no prompt response.
    pub(crate) fn status(&self, network: &Network) -> Result<Value> {
        network.namespace(self.slot).run(fetch_status)?
    }
}

/// Returns whether a process died of SIGKILL.
pub(crate) fn was_killed(ended: ExitStatus) -> bool {
    ended.signal() == Some(Signal::KILL.as_raw())
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // SIGKILL also kills a stopped process.
            let _ = child.kill();
            let _ = child.wait();
        }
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

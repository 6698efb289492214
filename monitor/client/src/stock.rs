//! Three ceph-mon daemons in a temporary folder, for benchmarks and tests.
//!
//! Each Ceph release is installed in its own root file system (`cargo xtask stock RELEASE` creates one). Its
//! programs run there under chroot and share the host's loopback interface.

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// Three running ceph-mon daemons. Dropping this stops them and removes their folder.
#[derive(Debug)]
pub struct StockTrio {
    root: PathBuf,
    folder: tempfile::TempDir,
    mons: Vec<StockMon>,
}

/// One ceph-mon of the trio.
#[derive(Debug)]
pub struct StockMon {
    /// The monitor's name, without `mon.`.
    pub name: &'static str,
    /// The listening address.
    pub addr: SocketAddr,
    child: Option<Child>,
}

/// An error from running ceph-mon.
#[derive(Debug, thiserror::Error)]
pub enum StockError {
    /// The release has no root file system.
    #[error("no Ceph {release} under {folder}; install it with: cargo xtask stock {release}")]
    NoRoot {
        /// The Ceph major version.
        release: u8,
        /// The folder that holds the root file systems.
        folder: PathBuf,
    },
    /// Chroot requires root privileges.
    #[error("Ceph runs in a chroot, which needs root")]
    NotRoot,
    /// A file or process could not be created.
    #[error("{what}: {error}")]
    Io {
        /// The file or program.
        what: String,
        /// The OS error.
        error: io::Error,
    },
    /// A program failed.
    #[error("{program} failed: {stderr}")]
    Failed {
        /// The program's name.
        program: String,
        /// The program's standard error.
        stderr: String,
    },
}

const NAMES: [&str; 3] = ["a", "b", "c"];

impl StockTrio {
    /// Creates and starts three monitors of a release. They form a quorum on their own.
    ///
    /// # Errors
    /// Fails if the release has no root file system, or if one of its programs fails.
    pub fn start(release: u8) -> Result<Self, StockError> {
        let root = root_of(release)?;
        let temporary = root.join("tmp");
        let folder = tempfile::Builder::new()
            .prefix("mon-trio-")
            .tempdir_in(&temporary)
            .map_err(|error| io_error(&temporary, error))?;
        let addrs = free_addrs().map_err(|error| StockError::Io { what: "free ports".into(), error })?;
        let mons = NAMES.iter().zip(addrs).map(|(name, addr)| StockMon { name, addr, child: None }).collect();
        let mut trio = Self { root, folder, mons };
        trio.mkfs()?;
        for index in 0..trio.mons.len() {
            trio.start_mon(index)?;
        }
        Ok(trio)
    }

    /// Returns the path of the configuration file, as seen from outside the chroot. The keyring beside it has
    /// `client.admin`.
    #[must_use]
    pub fn conf(&self) -> PathBuf {
        self.folder.path().join("ceph.conf")
    }

    /// Returns the path of the `client.admin` keyring.
    #[must_use]
    pub fn keyring(&self) -> PathBuf {
        self.folder.path().join("keyring")
    }

    /// Returns the monitors.
    #[must_use]
    pub fn mons(&self) -> &[StockMon] {
        &self.mons
    }

    /// Sends a signal to the monitor at `addr`. A killed monitor is not restarted.
    ///
    /// # Errors
    /// Fails if the signal cannot be sent.
    pub fn signal(&mut self, addr: SocketAddr, signal: Signal) -> io::Result<()> {
        let mon = self.mons.iter_mut().find(|mon| mon.addr == addr);
        let Some(child) = mon.and_then(|mon| mon.child.as_mut()) else { return Ok(()) };
        kill_process(pid(child), signal)?;
        if signal == Signal::KILL {
            child.wait()?;
        }
        Ok(())
    }

    /// Restarts the monitor at `addr` after it was killed, by this process or another.
    ///
    /// # Errors
    /// Fails if no monitor has that address, or if ceph-mon does not start.
    pub fn start_again(&mut self, addr: SocketAddr) -> Result<(), StockError> {
        let nobody =
            || io::Error::new(io::ErrorKind::NotFound, format!("no monitor of the trio is at {addr}"));
        let index = self.mons.iter().position(|mon| mon.addr == addr);
        let index = index.ok_or_else(|| StockError::Io { what: "ceph-mon".into(), error: nobody() })?;
        if let Some(mut dead) = self.mons[index].child.take() {
            // The port and the store are free once the old process has exited.
            dead.wait().map_err(|error| StockError::Io { what: "ceph-mon".into(), error })?;
        }
        self.start_mon(index)
    }

    /// Creates the keys, the monmap and the data directories.
    fn mkfs(&self) -> Result<(), StockError> {
        let hosts: Vec<String> = self.mons.iter().map(|mon| format!("[v2:{}]", mon.addr)).collect();
        let inside = self.chroot_folder();
        let inside = inside.display();
        let fsid = "2f1c38a6-6c1d-4b51-9d5e-0d9f3a6f7c11";
        let conf = format!(
            "[global]\nfsid = {fsid}\nmon_host = {}\nmon_initial_members = {}\n\
             auth_cluster_required = cephx\nauth_service_required = cephx\nauth_client_required = cephx\n\
             keyring = {inside}/keyring\nrun_dir = {inside}\nadmin_socket = {inside}/$name.asok\n\
             log_file = {inside}/$name.log\nmon_cluster_log_file = {inside}/cluster.log\n\
             crash_dir = {inside}\npid_file = {inside}/$name.pid\nmon_data = {inside}/$name\n\
             mon_data_avail_crit = 1\n",
            hosts.join(","),
            NAMES.join(","),
        );
        let path = self.conf();
        fs::write(&path, conf).map_err(|error| io_error(&path, error))?;
        self.run(
            "ceph-authtool",
            &["--create-keyring", "keyring", "--gen-key", "-n", "mon.", "--cap", "mon", "allow *"],
        )?;
        let admin = [
            "keyring",
            "--gen-key",
            "-n",
            "client.admin",
            "--cap",
            "mon",
            "allow *",
            "--cap",
            "mgr",
            "allow *",
        ];
        self.run("ceph-authtool", &admin)?;
        let mut arguments = vec!["--create", "--fsid", fsid];
        for (mon, host) in self.mons.iter().zip(&hosts) {
            arguments.extend(["--addv", mon.name, host]);
        }
        arguments.push("monmap");
        self.run("monmaptool", &arguments)?;
        for mon in &self.mons {
            let data = self.folder.path().join(format!("mon.{}", mon.name));
            fs::create_dir(&data).map_err(|error| io_error(&data, error))?;
            let arguments =
                ["-c", "ceph.conf", "--mkfs", "-i", mon.name, "--monmap", "monmap", "--keyring", "keyring"];
            self.run("ceph-mon", &arguments)?;
        }
        Ok(())
    }

    fn start_mon(&mut self, index: usize) -> Result<(), StockError> {
        let name = self.mons[index].name;
        let path = self.folder.path().join(format!("{name}.out"));
        let output = File::create(&path).map_err(|error| io_error(&path, error))?;
        let mut command = self.command("ceph-mon");
        command.args(["-c", "ceph.conf", "-f", "-i", name]).stdout(Stdio::null()).stderr(output);
        let child = command.spawn().map_err(|error| StockError::Io { what: "ceph-mon".into(), error })?;
        self.mons[index].child = Some(child);
        Ok(())
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Result<(), StockError> {
        let output = self
            .command(program)
            .args(arguments)
            .output()
            .map_err(|error| StockError::Io { what: program.into(), error })?;
        if output.status.success() {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        Err(StockError::Failed { program: program.into(), stderr })
    }

    /// Builds a command that runs in the trio's folder in the chroot. `chroot` and `env` exec the program, so
    /// signals reach it.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new("chroot");
        command
            .arg(&self.root)
            .args(["env", "-C"])
            .arg(self.chroot_folder())
            .arg(program)
            .stdin(Stdio::null());
        command
    }

    /// Returns the trio's folder as seen from inside the chroot.
    fn chroot_folder(&self) -> PathBuf {
        let path = self.folder.path();
        path.strip_prefix(&self.root).map_or_else(|_| path.to_owned(), |rest| Path::new("/").join(rest))
    }
}

impl Drop for StockTrio {
    fn drop(&mut self) {
        for child in self.mons.iter_mut().filter_map(|mon| mon.child.as_mut()) {
            // The process may have exited already. SIGKILL also kills a stopped process.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Returns the root file system of a release.
///
/// # Errors
/// Fails if the release is not installed, or if this process cannot chroot into it.
pub fn root_of(release: u8) -> Result<PathBuf, StockError> {
    let folder = roots_folder();
    let root = folder.join(release.to_string());
    if !root.join("usr/bin/ceph-mon").exists() {
        return Err(StockError::NoRoot { release, folder });
    }
    if !rustix::process::geteuid().is_root() {
        return Err(StockError::NotRoot);
    }
    Ok(root)
}

/// Returns the folder that holds the root file systems of all releases.
fn roots_folder() -> PathBuf {
    let cache = std::env::var_os("XDG_CACHE_HOME")
        .map(PathBuf::from)
        .unwrap_or_else(|| Path::new(&std::env::var_os("HOME").unwrap_or_default()).join(".cache"));
    cache.join("moncluster/stock")
}

fn free_addrs() -> io::Result<[SocketAddr; 3]> {
    let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    // All three are held at once, so that they differ.
    let (a, b, c) = (bind()?, bind()?, bind()?);
    Ok([a.local_addr()?, b.local_addr()?, c.local_addr()?])
}

fn pid(child: &Child) -> Pid {
    Pid::from_child(child)
}

fn io_error(path: &Path, error: io::Error) -> StockError {
    StockError::Io { what: path.display().to_string(), error }
}

//! A cluster of monitors in one scratch directory, in any mix of moncluster and ceph-mon.
//!
//! Ceph's programs run in a chroot of their release and see the directory at another path. So there are two
//! configuration files, which differ only in paths.

mod upgrade;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
pub(crate) use mon_interop::launcher::Kind;
use mon_interop::launcher::Launcher;
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::ceph_root::{CephRoot, release_name};
use crate::outcome::RunOutcome;
use crate::port;
use crate::runner::note;

/// Timeout for a quorum to form. ceph-mon needs 5 s for an election that not all answer, twice at worst.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(60);

/// Timeout in seconds for a list of commands. On a busy machine the parser alone needs a minute.
const COMMANDS_TIMEOUT_S: u32 = 300;

/// Result code, message and output of a command.
pub(crate) type CommandReply = (i32, String, String);

/// The parameters of a new cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan<'a> {
    /// Names and kinds of the monitors.
    pub(crate) mons: &'a [(&'a str, Kind)],
    /// The type of all keys, for tools that support more than one: `aes` or `aes256k`.
    pub(crate) key_type: &'a str,
    /// Additional lines for `[global]`.
    pub(crate) settings: &'a str,
}

/// One monitor.
#[derive(Debug)]
pub(crate) struct Mon {
    pub(crate) name: String,
    /// The program that it runs.
    pub(crate) kind: Kind,
    /// Its msgr2 port on 127.0.0.1.
    pub(crate) port: u16,
    pub(crate) process: Process,
}

impl Mon {
    fn new(folder: &Path, name: &str, kind: Kind, port: u16) -> Self {
        let process = Process::new(format!("mon.{name}"), folder.join(format!("{name}.out")));
        Self { name: name.to_owned(), kind, port, process }
    }

    /// Returns the process ID of a started monitor.
    pub(crate) fn pid(&self) -> Result<u32> {
        self.process.pid().with_context(|| format!("mon.{} does not run", self.name))
    }
}

#[derive(Debug)]
pub(crate) struct Cluster {
    /// The Ceph root whose command line tools are used.
    pub(crate) ceph_root: CephRoot,
    /// The monitors, in the order of their names.
    pub(crate) mons: Vec<Mon>,
    /// The cluster's ID.
    pub(crate) fsid: String,
    binary: PathBuf,
    settings: String,
    /// Whether moncluster gets `mon_release`. As in the guides, only a cluster that it creates or upgrades has it.
    sets_release: bool,
    // Dropped last: the directory must outlive the processes that use it.
    folder: TempDir,
}

impl Cluster {
    /// Creates keys, a monmap and data directories, without starting anything.
    pub(crate) fn create(binary: &Path, ceph_root: &CephRoot, keep: bool, plan: Plan<'_>) -> Result<Self> {
        let folder = ceph_root.scratch(keep)?;
        let fsid = fs::read_to_string("/proc/sys/kernel/random/uuid")?.trim().to_owned();
        let mons = plan
            .mons
            .iter()
            .map(|(name, kind)| Mon::new(folder.path(), name, effective_kind(*kind, binary), port::free()));
        let cluster = Self {
            ceph_root: ceph_root.clone(),
            mons: mons.collect(),
            fsid,
            binary: binary.to_owned(),
            settings: plan.settings.to_owned(),
            sets_release: plan.mons.iter().any(|(_, kind)| *kind == Kind::Moncluster),
            folder,
        };
        cluster.write_configuration()?;
        let members: Vec<_> = cluster
            .mons
            .iter()
            .map(|mon| (mon.name.as_str(), format!("[v2:127.0.0.1:{}]", mon.port)))
            .collect();
        cluster.launcher().bootstrap(&cluster.fsid, &members, plan.key_type)?;
        cluster.mons.iter().try_for_each(|mon| cluster.mkfs(mon))?;
        Ok(cluster)
    }

    /// Creates and starts the cluster.
    pub(crate) fn launch(binary: &Path, ceph_root: &CephRoot, keep: bool, plan: Plan<'_>) -> Result<Self> {
        let mut cluster = Self::create(binary, ceph_root, keep, plan)?;
        plan.mons.iter().try_for_each(|(name, _)| cluster.start(name))?;
        Ok(cluster)
    }

    /// Creates and starts the cluster, and waits until all monitors are in quorum.
    pub(crate) fn up(binary: &Path, ceph_root: &CephRoot, keep: bool, plan: Plan<'_>) -> Result<Self> {
        let cluster = Self::launch(binary, ceph_root, keep, plan)?;
        cluster.wait_for_quorum(&plan.mons.iter().map(|(name, _)| *name).collect::<Vec<_>>())?;
        Ok(cluster)
    }

    /// Returns a path in the cluster's directory, as seen from the host.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns a path in the cluster's directory, as seen from inside the chroot.
    pub(crate) fn chroot_path(&self, name: &str) -> PathBuf {
        self.ceph_root.chroot_path(&self.path(name))
    }

    /// Returns the target for a session of client.admin with moncluster's client.
    pub(crate) fn target(&self) -> Result<mon_client::Target> {
        Ok(mon_client::Target::from_conf(&self.path("moncluster.conf"), "client.admin".parse()?, None)?)
    }

    /// Returns the program under test.
    pub(crate) fn binary(&self) -> &Path {
        &self.binary
    }

    /// Returns a monitor's data directory, as seen from the host.
    pub(crate) fn data(&self, name: &str) -> PathBuf {
        self.path(&format!("mon.{name}"))
    }

    /// Returns a monitor by name.
    pub(crate) fn mon(&self, name: &str) -> Result<&Mon> {
        self.mons.iter().find(|mon| mon.name == name).with_context(|| format!("no mon.{name} here"))
    }

    /// Writes both configuration files from the current list of monitors.
    pub(crate) fn write_configuration(&self) -> Result<()> {
        fs::write(
            self.path("ceph.conf"),
            self.configuration(&self.ceph_root.chroot_path(self.folder.path())),
        )?;
        let mut conf = self.configuration(self.folder.path());
        if self.sets_release {
            conf += &format!("mon release = {}\n", release_name(self.ceph_root.release));
        }
        fs::write(self.path("moncluster.conf"), conf)?;
        Ok(())
    }

    fn configuration(&self, folder: &Path) -> String {
        let hosts: Vec<_> = self.mons.iter().map(|mon| format!("[v2:127.0.0.1:{}]", mon.port)).collect();
        let names: Vec<_> = self.mons.iter().map(|mon| mon.name.as_str()).collect();
        format!(
            "[global]\n\
             fsid = {fsid}\n\
             mon host = {hosts}\n\
             mon initial members = {names}\n\
             auth cluster required = cephx\n\
             auth service required = cephx\n\
             auth client required = cephx\n\
             auth allow insecure global id reclaim = false\n\
             mon data avail warn = 2\n\
             mon data avail crit = 1\n\
             log to stderr = false\n\
             {settings}\n\
             [client]\n\
             keyring = {folder}/admin.keyring\n\
             [mon]\n\
             mon data = {folder}/mon.$id\n\
             log file = {folder}/$id.log\n\
             mon cluster log file = {folder}/$id.cluster.log\n\
             admin socket = {folder}/$id.asok\n\
             pid file = {folder}/$id.pid\n",
            fsid = self.fsid,
            hosts = hosts.join(","),
            names = names.join(","),
            settings = self.settings,
            folder = folder.display(),
        )
    }

    /// Returns the launcher of this cluster's programs.
    pub(crate) fn launcher(&self) -> Launcher {
        Launcher {
            binary: self.binary.clone(),
            ceph_root: Some(self.ceph_root.clone()),
            folder: self.folder.path().to_owned(),
            conf: "moncluster.conf",
        }
    }

    /// Creates a monitor's data directory with its own program.
    pub(crate) fn mkfs(&self, mon: &Mon) -> Result<()> {
        fs::create_dir_all(self.data(&mon.name))?;
        self.launcher().mkfs(mon.kind, &mon.name, &[])
    }

    /// Starts a monitor, without waiting for it. It dies with the thread that started it.
    pub(crate) fn start(&mut self, name: &str) -> Result<()> {
        self.start_with(name, &[])
    }

    /// Like `start`, with additional options.
    pub(crate) fn start_with(&mut self, name: &str, options: &[&str]) -> Result<()> {
        self.start_changed(name, |command| command.args(options))
    }

    /// Like `start`, after a change of the command.
    pub(crate) fn start_changed(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Command) -> &mut Command,
    ) -> Result<()> {
        let mut command = self.launcher().monitor(self.mon(name)?.kind, name)?;
        change(&mut command);
        self.mon_mut(name)?.process.start(command)
    }

    pub(crate) fn mon_mut(&mut self, name: &str) -> Result<&mut Mon> {
        self.mons.iter_mut().find(|mon| mon.name == name).with_context(|| format!("no mon.{name} here"))
    }

    /// Adds a monitor to the list (not to the monmap).
    pub(crate) fn add(&mut self, name: &str, kind: Kind) -> u16 {
        let port = port::free();
        let kind = effective_kind(kind, &self.binary);
        self.mons.push(Mon::new(self.folder.path(), name, kind, port));
        port
    }

    /// Gives a stopped monitor an empty store, created from the cluster's current monmap.
    pub(crate) fn wipe(&self, name: &str) -> Result<()> {
        fs::remove_dir_all(self.data(name))?;
        self.ceph(&["mon", "getmap", "-o", &self.chroot_path("monmap").display().to_string()])?.ok()?;
        self.mkfs(self.mon(name)?)
    }

    /// Changes the program that a monitor runs from its next start on.
    pub(crate) fn set_kind(&mut self, name: &str, kind: Kind) -> Result<()> {
        self.mon_mut(name)?.kind = effective_kind(kind, &self.binary);
        Ok(())
    }

    /// Sends a signal.
    pub(crate) fn signal(&self, name: &str, signal: Signal) -> Result<()> {
        self.mon(name)?.process.signal(signal)
    }

    /// Stops a monitor with a signal and waits until it is gone. Returns its exit code, if it exited.
    pub(crate) fn stop(&mut self, name: &str, signal: Signal) -> Result<Option<i32>> {
        self.signal(name, signal)?;
        self.reap(name)
    }

    /// Waits for a monitor to exit.
    pub(crate) fn reap(&mut self, name: &str) -> Result<Option<i32>> {
        Ok(self.mon_mut(name)?.process.reap()?.code())
    }

    /// Returns whether a monitor's process is running.
    pub(crate) fn is_running(&mut self, name: &str) -> Result<bool> {
        self.mon_mut(name)?.process.is_running()
    }

    /// Runs the `ceph` command as client.admin.
    pub(crate) fn ceph(&self, arguments: &[&str]) -> Result<RunOutcome> {
        self.ceph_with(&[], arguments)
    }

    /// Runs the `ceph` command with options before the arguments (`-n`, `-k`, `--ms-client-mode` ...).
    pub(crate) fn ceph_with(&self, options: &[&str], arguments: &[&str]) -> Result<RunOutcome> {
        RunOutcome::run(self.ceph_command(options).args(arguments), "")
    }

    fn ceph_command(&self, options: &[&str]) -> Command {
        let mut command = self.ceph_root.tool("ceph");
        command.arg("-c").arg(self.chroot_path("ceph.conf")).args(["--connect-timeout", "60"]).args(options);
        command
    }

    /// Builds a `ceph` command for the caller to start and stop.
    pub(crate) fn ceph_running(&self) -> Command {
        let mut command = self.ceph_root.daemon("ceph");
        command.arg("-c").arg(self.chroot_path("ceph.conf"));
        command
    }

    /// Runs commands through Python's `rados` in one process. Returns the result code, message and output of each.
    pub(crate) fn rados(&self, commands: &[Value]) -> Result<Vec<CommandReply>> {
        fs::write(self.path("commands.py"), include_str!("commands.py"))?;
        let mut python = self.ceph_root.tool_within(COMMANDS_TIMEOUT_S, "python3");
        python.arg(self.chroot_path("commands.py")).arg(self.chroot_path("ceph.conf"));
        let replies = RunOutcome::run(&mut python, &Value::from(commands.to_vec()).to_string())?.json()?;
        let replies = replies.as_array().context("not a list")?;
        ensure!(replies.len() == commands.len(), "{} replies to {} commands", replies.len(), commands.len());
        Ok(replies
            .iter()
            .map(|reply| {
                let text = |key: &str| reply[key].as_str().unwrap_or_default().to_owned();
                (reply["code"].as_i64().unwrap_or_default() as i32, text("message"), text("output"))
            })
            .collect())
    }

    /// Waits until `quorum_status` lists exactly these monitors. Returns the leader.
    pub(crate) fn wait_for_quorum(&self, names: &[&str]) -> Result<String> {
        let mut wanted: Vec<_> = names.iter().map(|name| (*name).to_owned()).collect();
        wanted.sort();
        let what = format!("a quorum of {}", names.join(", "));
        let mut last = String::new();
        let start = Instant::now();
        let result = wait::until(&what, QUORUM_TIMEOUT, || {
            let said = self.ceph_with(&["--connect-timeout", "5"], &["quorum_status", "-f", "json"])?;
            if said.code != 0 {
                last = said.err;
                return Ok(None);
            }
            let status = said.json()?;
            let mut found: Vec<_> =
                status["quorum_names"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
            found.sort_unstable();
            last = format!("quorum is {found:?}");
            Ok((found == wanted)
                .then(|| status["quorum_leader_name"].as_str().unwrap_or_default().to_owned()))
        });
        match result {
            Ok(leader) => {
                note(format!("{what} after {:.1} s, led by {leader}", start.elapsed().as_secs_f64()));
                Ok(leader)
            }
            Err(error) => bail!("{error}; last seen: {last}\n{}", self.log_tails()),
        }
    }

    /// Waits until a monitor itself reports that it is in quorum. The others may still list it after it was killed.
    pub(crate) fn wait_until_in_quorum(&self, name: &str) -> Result<()> {
        let socket = self.chroot_path(&format!("{name}.asok")).display().to_string();
        wait::until(&format!("mon.{name} to be in quorum"), QUORUM_TIMEOUT, || {
            let said = self.ceph(&["daemon", &socket, "mon_status"])?;
            if said.code != 0 {
                return Ok(None);
            }
            let state = said.json()?["state"].clone();
            Ok((state == "peon" || state == "leader").then_some(()))
        })
    }

    /// Returns the last lines of all logs, for a failure report.
    pub(crate) fn log_tails(&self) -> String {
        let mut text = String::new();
        for mon in &self.mons {
            for ending in ["out", "log"] {
                let name = format!("{}.{ending}", mon.name);
                let log = fs::read_to_string(self.path(&name)).unwrap_or_default();
                let lines: Vec<_> = log.lines().collect();
                let tail = &lines[lines.len().saturating_sub(12)..];
                if !tail.is_empty() {
                    text.push_str(&format!("--- {name} ({:?})\n{}\n", mon.kind, tail.join("\n")));
                }
            }
        }
        text
    }

    /// Returns everything that a monitor logged.
    pub(crate) fn log(&self, name: &str) -> String {
        let read = |ending: &str| fs::read(self.path(&format!("{name}.{ending}"))).unwrap_or_default();
        String::from_utf8_lossy(&[read("out"), read("log")].concat()).into_owned()
    }
}

/// With `--mon stock` the tests run ceph-mon against itself, which shows whether their expectations are right.
fn effective_kind(kind: Kind, binary: &Path) -> Kind {
    if binary == Path::new("stock") { Kind::CephMon } else { kind }
}

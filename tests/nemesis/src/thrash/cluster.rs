//! The thrashed cluster: its files, its hosts, and its monitors, each of which runs either program.

use std::fmt;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use mon_client::Target;
use mon_interop::ceph_root::{CephRoot, release_name};
use mon_interop::outcome::RunOutcome;
use mon_types::entity::{EntityName, EntityType};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::admin::{self, Admin, items};
use super::daemons::Daemon;
use crate::cluster::Tools;
use crate::disk::FileSystem;
use crate::member::{Member, PORT};
use crate::network::Network;

/// The parameters of a new cluster.
#[derive(Debug, Clone, Copy)]
pub(super) struct Plan<'a> {
    /// The directory for all its files.
    pub(super) folder: &'a Path,
    pub(super) ceph_root: &'a CephRoot,
    pub(super) tools: &'a Tools,
    pub(super) stretch: bool,
    /// Whether all keys have the type `aes`, the only one that the kernel supports.
    pub(super) for_kernel: bool,
}

/// The program that a monitor runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Program {
    Moncluster,
    CephMon,
}

/// A cluster. Each monitor has a host of its own, whose slot is the monitor's index. Then follow one host with OSDs
/// for each of two sites, and one for managers, MDS daemons and clients.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) daemons: Vec<Daemon>,
    pub(super) monitors: Vec<Member>,
    /// The program of each monitor, from its next start on.
    pub(super) programs: Vec<Program>,
    pub(super) network: Network,
    pub(super) admin: Admin,
    pub(super) ceph_root: CephRoot,
    pub(super) stretch: bool,
    /// Its directory, at a path that is the same inside the Ceph root.
    pub(super) folder: PathBuf,
    mon: PathBuf,
}

/// Timeout for the cluster to recover from a fault.
pub(super) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);

impl Cluster {
    /// Creates a cluster whose monitors all run one program, and waits for their quorum. `number` distinguishes
    /// concurrent clusters, and `settings` are further lines for `[global]`.
    pub(super) fn create(plan: Plan<'_>, number: u8, program: Program, settings: &str) -> Result<Self> {
        let folder = PathBuf::from(format!("/run/cluster{number}"));
        fs::create_dir_all(plan.folder.join("log"))?;
        fs::create_dir_all(&folder)?;
        super::mount(&["--bind", &plan.folder.to_string_lossy()], &folder)?;
        let mut network = Network::create(number)?;
        let names = &["a", "b", "c", "d", "e"][..if plan.stretch { 5 } else { 3 }];
        let mut monitors = Vec::new();
        for name in names {
            let monitor = Member::create(&folder, (*name).into(), network.add()?, FileSystem::Journaled)?;
            ensure!(monitor.disk.can_freeze(), "no loop device with ext4 can be mounted");
            monitors.push(monitor);
        }
        (0..3).try_for_each(|_| network.add().map(drop))?;
        let addresses: Vec<SocketAddr> =
            monitors.iter().map(|monitor| (network.address(monitor.slot), PORT).into()).collect();
        write_files(plan, &folder, names, &addresses, settings)?;
        let admin_name = EntityName::new(EntityType::Client, "admin");
        let target = Target::from_conf(&folder.join("ceph.conf"), admin_name, None)?;
        let mut cluster = Self {
            daemons: Vec::new(),
            programs: vec![program; monitors.len()],
            monitors,
            network,
            admin: Admin { target, runtime: plan.tools.runtime.clone() },
            ceph_root: plan.ceph_root.clone(),
            stretch: plan.stretch,
            folder,
            mon: plan.tools.mon.clone(),
        };
        // Only a new cluster must be told its release.
        let release = format!("--mon-release={}", release_name(plan.ceph_root.release));
        let options = if program == Program::Moncluster { vec![release.as_str()] } else { Vec::new() };
        for index in cluster.indexes() {
            cluster.mkfs(index, &options)?;
            cluster.start_with(index, &options)?;
        }
        cluster.wait_for_quorum()?;
        // Before its first commit a store has no release, and moncluster would start a new cluster on it.
        cluster.admin.run(&serde_json::json!({"prefix": "config-key set", "key": "created", "val": "1"}))?;
        Ok(cluster)
    }

    /// Returns the indexes of all monitors.
    pub(super) fn indexes(&self) -> std::ops::Range<usize> {
        0..self.monitors.len()
    }

    /// Returns the slot of the host with the OSDs of site 0 or 1.
    pub(super) fn osd_slot(&self, site: usize) -> usize {
        self.monitors.len() + site
    }

    /// Returns the slot of the host with managers, MDS daemons and clients. It is the last one.
    pub(super) fn client_slot(&self) -> usize {
        self.monitors.len() + 2
    }

    /// Builds the command for a daemon or client of a Ceph root, with this cluster's ceph.conf.
    pub(super) fn ceph_command(&self, root: &CephRoot, program: &str) -> Command {
        // An MDS or manager respawns with the path that it was started with.
        let mut command = root.daemon(format!("/usr/bin/{program}"));
        command.env("CEPH_CONF", self.folder.join("ceph.conf"));
        command
    }

    fn monitor_command(&self, index: usize) -> Command {
        let mut command = match self.programs[index] {
            Program::CephMon => self.ceph_root.daemon("ceph-mon"),
            Program::Moncluster => {
                let mut command = Command::new(&self.mon);
                command.arg("ceph-mon");
                command
            }
        };
        command.args(["-i", &self.monitors[index].name, "-c"]).arg(self.folder.join("ceph.conf"));
        command
    }

    /// Gives a stopped monitor an empty store, from the file `monmap`.
    pub(super) fn mkfs(&self, index: usize, options: &[&str]) -> Result<()> {
        let data = self.monitors[index].data();
        if data.exists() {
            fs::remove_dir_all(&data)?;
        }
        let mut command = self.monitor_command(index);
        command.args(options).arg("--mkfs").arg("--monmap").arg(self.folder.join("monmap"));
        RunOutcome::run(command.arg("--keyring").arg(self.folder.join("mon.keyring")), "")?.ok()?;
        // ceph-mon does not sync all files of a new store.
        Ok(rustix::fs::syncfs(fs::File::open(data)?)?)
    }

    /// Starts a monitor, without waiting for it.
    pub(super) fn start(&mut self, index: usize) -> Result<()> {
        self.start_with(index, &[])
    }

    fn start_with(&mut self, index: usize, options: &[&str]) -> Result<()> {
        let mut command = self.monitor_command(index);
        command.arg("-f").args(options);
        self.monitors[index].start(&self.network, command)
    }

    /// Kills all monitors, starts them with these programs, and waits for their quorum.
    pub(super) fn restart_as(&mut self, programs: Vec<Program>) -> Result<()> {
        self.monitors.iter().try_for_each(|monitor| monitor.process.signal(Signal::KILL))?;
        self.programs = programs;
        for index in self.indexes() {
            self.monitors[index].process.reap()?;
            self.start(index)?;
        }
        self.wait_for_quorum().map(drop)
    }

    /// Runs a command on a monitor's admin socket.
    pub(super) fn ask(&self, index: usize, command: &Value) -> Result<Vec<u8>> {
        admin::ask(&self.folder.join(format!("mon.{}.asok", self.monitors[index].name)), command)
    }

    /// Waits until every monitor reports a quorum of all. Returns the leader's index.
    pub(super) fn wait_for_quorum(&mut self) -> Result<usize> {
        self.wait_for("a quorum of all monitors", |cluster| {
            let mut leader = None;
            for index in cluster.indexes() {
                let name = cluster.describe(index);
                let status = cluster.ask(index, &json!({"prefix": "mon_status", "format": "json"}));
                let status: Value = serde_json::from_slice(&status.context(name.clone())?)?;
                let (state, quorum) = (&status["state"], &status["quorum"]);
                let is_complete = items(quorum).count() == cluster.monitors.len();
                ensure!(
                    is_complete && (state == "leader" || state == "peon"),
                    "{name} is {state} in {quorum}"
                );
                if state == "leader" {
                    leader = Some(index);
                }
            }
            leader.context("no leader")
        })
    }

    /// Waits until `check` succeeds. Fails at once if a daemon exits.
    pub(super) fn wait_for<T>(&mut self, what: &str, mut check: impl FnMut(&Self) -> Result<T>) -> Result<T> {
        let mut last = String::new();
        let result = wait::until(what, RECOVERY_TIMEOUT, || {
            self.check_processes(&[])?;
            Ok(check(self).map_err(|why| last = format!("{why:#}")).ok())
        });
        result.map_err(|error| anyhow::anyhow!("{error:#}; last seen: {last}"))
    }

    /// Fails if a process has exited by itself, except for the monitors with these indexes.
    pub(super) fn check_processes(&mut self, may_exit: &[usize]) -> Result<()> {
        for index in self.indexes().filter(|index| !may_exit.contains(index)) {
            if let Some(ended) = self.monitors[index].process.exit_status()? {
                bail!("{} exited unexpectedly: {ended}", self.describe(index));
            }
        }
        for daemon in &mut self.daemons {
            if let Some(ended) = daemon.process.exit_status()? {
                bail!("{} exited unexpectedly: {ended}", daemon.process.name);
            }
        }
        Ok(())
    }

    /// Returns a monitor's name with its program.
    pub(super) fn describe(&self, index: usize) -> String {
        format!("mon.{} ({})", self.monitors[index].name, self.programs[index])
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Moncluster => "moncluster",
            Self::CephMon => "ceph-mon",
        })
    }
}

/// Writes ceph.conf, and has Ceph's tools create the keys and the monmap.
fn write_files(
    plan: Plan<'_>,
    folder: &Path,
    names: &[&str],
    addresses: &[SocketAddr],
    settings: &str,
) -> Result<()> {
    let (fsid, folder) = (uuid::Uuid::new_v4(), folder.display());
    let hosts: Vec<_> = addresses.iter().map(|at| format!("[v2:{at},v1:{}:6789]", at.ip())).collect();
    let conf = include_str!("ceph.conf")
        .replace("{fsid}", &fsid.to_string())
        .replace("{hosts}", &hosts.join(","))
        .replace("{network}", &format!("{}/24", addresses[0].ip()).replace(".10/", ".0/"))
        .replace("{folder}", &folder.to_string())
        .replace("{settings}", settings);
    fs::write(format!("{folder}/ceph.conf"), conf)?;
    let members: String =
        names.iter().zip(&hosts).map(|(name, host)| format!(" --addv {name} '{host}'")).collect();
    let root = plan.ceph_root;
    let (key_type, ciphers) = match plan.for_kernel && root.release >= 20 {
        true => (
            "--key-type aes",
            "--auth-service-cipher=aes --auth-allowed-ciphers=aes,aes256k --auth-preferred-cipher=aes",
        ),
        false => ("", ""),
    };
    let script = format!(
        "cd {folder}
         ceph-authtool -C admin.keyring -n client.admin --gen-key {key_type} \
             --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *' --cap mds 'allow *'
         ceph-authtool -C mon.keyring -n mon. --gen-key {key_type} --cap mon 'allow *'
         ceph-authtool mon.keyring --import-keyring admin.keyring
         monmaptool --create --fsid {fsid} --set-min-mon-release {} --enable-all-features {ciphers} {members} monmap",
        root.release
    );
    RunOutcome::run(root.tool("sh").args(["-ec", &script]), "")?.ok().map(drop)
}

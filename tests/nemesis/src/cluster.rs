//! The cluster of the nemesis and the thrash: its files, its hosts, and its monitors, each of which runs either program.

mod status;
mod stores;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use mon_client::Target;
use mon_interop::ceph_root::{CephRoot, release_name};
pub(crate) use mon_interop::launcher::Kind;
use mon_interop::launcher::Launcher;
use mon_interop::outcome::RunOutcome;
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use crate::admin::{self, Admin, items};
use crate::daemons::Daemon;
use crate::disk::FileSystem;
use crate::member::{Member, PORT};
use crate::network::Network;

/// The programs and the runtime that a cluster needs.
#[derive(Debug, Clone)]
pub(crate) struct Tools {
    /// Path of the monitor binary.
    pub(crate) mon: PathBuf,
    /// Path of libfaketime, if it is installed.
    pub(crate) faketime: Option<PathBuf>,
    /// Runs the clients.
    pub(crate) runtime: Handle,
}

/// The parameters of a new cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan<'a> {
    /// The directory for all its files.
    pub(crate) folder: &'a Path,
    /// Without a Ceph root, the cluster has only moncluster monitors, with clocks of their own.
    pub(crate) ceph_root: Option<&'a CephRoot>,
    pub(crate) tools: &'a Tools,
    /// The number of monitors.
    pub(crate) size: usize,
    pub(crate) stretch: bool,
    /// Whether all keys have the type `aes`, the only one that the kernel supports.
    pub(crate) for_kernel: bool,
    /// That of each monitor's disk.
    pub(crate) file_system: FileSystem,
}

/// A cluster. Each of its first monitors has a host of its own, whose slot is the monitor's index. With a Ceph root,
/// there follow one host with OSDs for each of two sites, and one for managers, MDS daemons and clients.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) daemons: Vec<Daemon>,
    pub(crate) monitors: Vec<Member>,
    pub(crate) network: Network,
    pub(crate) admin: Admin,
    pub(crate) launcher: Launcher,
    pub(crate) stretch: bool,
    /// Its directory, at a path that is the same inside the Ceph root.
    pub(crate) folder: PathBuf,
    /// The libfaketime that its moncluster monitors load, if any.
    pub(crate) faketime: Option<PathBuf>,
    pub(crate) file_system: FileSystem,
}

/// Timeout for the cluster to recover from a fault.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);

impl Cluster {
    /// Creates a cluster whose monitors all run one program, and waits for their quorum. `number` distinguishes
    /// concurrent clusters, and `settings` are further lines for `[global]`.
    pub(crate) fn create(plan: Plan<'_>, number: u8, kind: Kind, settings: &str) -> Result<Self> {
        let folder = PathBuf::from(format!("/run/cluster{number}"));
        fs::create_dir_all(plan.folder.join("log"))?;
        fs::create_dir_all(&folder)?;
        mount(&["--bind", &plan.folder.to_string_lossy()], &folder)?;
        let has_ceph = plan.ceph_root.is_some();
        let file_system = plan.file_system;
        let mut network = Network::create(number)?;
        let monitors = (0..plan.size).map(|_| Member::create(&folder, kind, network.add()?, file_system));
        let monitors = monitors.collect::<Result<Vec<_>>>()?;
        if has_ceph {
            ensure!(
                monitors.iter().all(|it| it.disk.can_freeze()),
                "no loop device with ext4 can be mounted"
            );
            (0..3).try_for_each(|_| network.add().map(drop))?;
        }

        let (binary, ceph_root) = (plan.tools.mon.clone(), plan.ceph_root.cloned());
        let launcher = Launcher { binary, ceph_root, folder: folder.clone(), conf: "ceph.conf" };
        let fsid = uuid::Uuid::new_v4().to_string();
        let members: Vec<_> = monitors.iter().map(|it| (it.name.as_str(), it.addrs(&network))).collect();
        launcher.bootstrap(&fsid, &members, if plan.for_kernel { "aes" } else { "aes256k" })?;
        let hosts: Vec<_> = members.into_iter().map(|(_, addrs)| addrs).collect();
        let conf = include_str!("cluster/ceph.conf")
            .replace("{fsid}", &fsid)
            .replace("{hosts}", &hosts.join(","))
            .replace("{network}", &format!("10.{number}.0.0/24"))
            .replace("{folder}", &folder.to_string_lossy())
            .replace("{settings}", settings);
        fs::write(folder.join("ceph.conf"), conf)?;

        let target = Target::from_conf(&folder.join("ceph.conf"), "client.admin".parse()?, None)?;
        let mut cluster = Self {
            daemons: Vec::new(),
            monitors,
            network,
            admin: Admin { target, runtime: plan.tools.runtime.clone() },
            launcher,
            stretch: plan.stretch,
            folder,
            faketime: plan.tools.faketime.clone().filter(|_| !has_ceph),
            file_system,
        };
        // Only a new cluster must be told its release.
        let release = plan.ceph_root.map(|root| format!("--mon-release={}", release_name(root.release)));
        let release = release.as_deref().filter(|_| kind == Kind::Moncluster);
        for index in cluster.indexes() {
            cluster.mkfs(&cluster.monitors[index], release.as_slice())?;
            cluster.start_with(index, release.as_slice())?;
        }
        cluster.wait_for_quorum()?;
        // Before its first commit a store has no release, and moncluster would start a new cluster on it.
        cluster.admin.run(&json!({"prefix": "config-key set", "key": "created", "val": "1"}))?;
        Ok(cluster)
    }

    /// Creates a host with an empty disk for a further moncluster monitor.
    pub(crate) fn new_member(&mut self) -> Result<Member> {
        Member::create(&self.folder, Kind::Moncluster, self.network.add()?, self.file_system)
    }

    /// Returns a monitor's msgr2 address.
    pub(crate) fn address(&self, member: &Member) -> SocketAddr {
        (self.network.address(member.slot), PORT).into()
    }

    /// Returns the program of each monitor.
    pub(crate) fn kinds(&self) -> Vec<Kind> {
        self.monitors.iter().map(|monitor| monitor.kind).collect()
    }

    /// Returns the indexes of all monitors.
    pub(crate) fn indexes(&self) -> std::ops::Range<usize> {
        0..self.monitors.len()
    }

    /// Returns the slot of the host with the OSDs of site 0 or 1.
    pub(crate) fn osd_slot(&self, site: usize) -> usize {
        self.monitors.len() + site
    }

    /// Returns the slot of the host with managers, MDS daemons and clients. It is the last one.
    pub(crate) fn client_slot(&self) -> usize {
        self.monitors.len() + 2
    }

    /// Builds the command for a client of a Ceph root, with this cluster's ceph.conf.
    pub(crate) fn ceph_command(&self, root: &CephRoot, program: &str) -> Command {
        let mut command = root.daemon(program);
        command.env("CEPH_CONF", self.folder.join("ceph.conf"));
        command
    }

    /// Writes the current monmap to the file that `mkfs` reads.
    pub(crate) fn save_monmap(&self) -> Result<()> {
        let map = self.admin.run(&json!({"prefix": "mon getmap"}))?;
        fs::write(self.folder.join("monmap"), map).context("cannot write the monmap")
    }

    /// Gives a stopped monitor an empty store, from the file `monmap`.
    pub(crate) fn mkfs(&self, member: &Member, options: &[&str]) -> Result<()> {
        let data = member.data();
        if data.exists() {
            fs::remove_dir_all(&data)?;
        }
        self.launcher.mkfs(member.kind, &member.name, options)?;
        // ceph-mon does not sync all files of a new store.
        Ok(rustix::fs::syncfs(fs::File::open(data)?)?)
    }

    /// Starts a monitor, without waiting for it.
    pub(crate) fn start(&mut self, index: usize) -> Result<()> {
        self.start_with(index, &[])
    }

    /// Like `start`, with additional options.
    pub(crate) fn start_with(&mut self, index: usize, options: &[&str]) -> Result<()> {
        let command = self.monitor_command(&self.monitors[index], options)?;
        self.monitors[index].start(&self.network, command)
    }

    /// Builds the command that runs a monitor, with additional options.
    pub(crate) fn monitor_command(&self, member: &Member, options: &[&str]) -> Result<Command> {
        let mut command = self.launcher.monitor(member.kind, &member.name)?;
        command.args(options);
        if self.launcher.ceph_root.is_none() {
            // Cover both threading modes, whatever this machine's default is.
            command.arg(format!("--mon-threads={}", 1 + member.slot % 2 * 2));
        }
        if let Some(library) = self.faketime.as_ref().filter(|_| member.kind == Kind::Moncluster) {
            command
                .env("LD_PRELOAD", library)
                .env("FAKETIME_TIMESTAMP_FILE", member.clock_file())
                .env("FAKETIME_CACHE_DURATION", "1")
                .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
                .env("DONT_FAKE_MONOTONIC", "1");
        }
        Ok(command)
    }

    /// Kills all monitors, starts them with these programs, and waits for their quorum.
    pub(crate) fn restart_as(&mut self, kinds: Vec<Kind>) -> Result<()> {
        self.monitors.iter().try_for_each(|monitor| monitor.process.signal(Signal::KILL))?;
        for (index, kind) in kinds.into_iter().enumerate() {
            self.monitors[index].process.reap()?;
            self.monitors[index].kind = kind;
            self.start(index)?;
        }
        self.wait_for_quorum().map(drop)
    }

    /// Runs a command on a monitor's admin socket.
    pub(crate) fn ask(&self, index: usize, command: &Value) -> Result<Vec<u8>> {
        admin::ask(&self.folder.join(format!("mon.{}.asok", self.monitors[index].name)), command)
    }

    /// Waits until every monitor reports a quorum of all. Returns the leader's index.
    pub(crate) fn wait_for_quorum(&mut self) -> Result<usize> {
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
    pub(crate) fn wait_for<T>(&mut self, what: &str, check: impl FnMut(&Self) -> Result<T>) -> Result<T> {
        self.wait_within(what, RECOVERY_TIMEOUT, check)
    }

    fn wait_within<T>(
        &mut self,
        what: &str,
        timeout: Duration,
        mut check: impl FnMut(&Self) -> Result<T>,
    ) -> Result<T> {
        let mut last = String::new();
        let result = wait::until(what, timeout, || {
            self.check_processes(&[])?;
            Ok(check(self).map_err(|why| last = format!("{why:#}")).ok())
        });
        result.map_err(|error| anyhow::anyhow!("{error:#}; last seen: {last}"))
    }

    /// Fails if a process has exited by itself, except for the monitors with these indexes.
    pub(crate) fn check_processes(&mut self, may_exit: &[usize]) -> Result<()> {
        self.check_monitors(may_exit)?;
        for daemon in &mut self.daemons {
            if let Some(ended) = daemon.process.exit_status()? {
                bail!("{} exited unexpectedly: {ended}", daemon.process.name);
            }
        }
        Ok(())
    }

    /// Like `check_processes`, for the monitors only.
    pub(crate) fn check_monitors(&mut self, may_exit: &[usize]) -> Result<()> {
        for index in self.indexes().filter(|index| !may_exit.contains(index)) {
            if let Some(ended) = self.monitors[index].process.exit_status()? {
                bail!("{} exited unexpectedly: {ended}", self.describe(index));
            }
        }
        Ok(())
    }

    /// Returns a monitor's name with its program.
    pub(crate) fn describe(&self, index: usize) -> String {
        format!("mon.{} ({})", self.monitors[index].name, self.monitors[index].kind)
    }
}

/// Creates a process that does not run yet. Its output goes to `log/NAME.out` in the cluster's directory.
pub(crate) fn new_process(folder: &Path, name: String) -> Process {
    let output = folder.join(format!("log/{name}.out"));
    Process::new(name, output)
}

/// Returns a path for a run's directory that does not exist yet, so that the files of a failed run are kept.
pub(crate) fn unused_folder(out: &Path, name: &str) -> PathBuf {
    let (mut folder, mut number) = (out.join(name), 1);
    while folder.exists() {
        number += 1;
        folder = out.join(format!("{name}.{number}"));
    }
    folder
}

pub(crate) fn mount(arguments: &[&str], target: &Path) -> Result<()> {
    RunOutcome::run(Command::new("mount").args(arguments).arg(target), "")?.ok().map(drop)
}

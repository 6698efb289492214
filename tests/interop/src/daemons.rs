//! Ceph's OSDs, managers and MDSs beside a cluster's monitors.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use mon_interop::launcher::OSD_CAPS;
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::outcome::RunOutcome;
use crate::port;

/// Timeout for waits on daemons. On a loaded machine, a manager takes more than a minute to start.
pub(crate) const DAEMON_TIMEOUT: Duration = Duration::from_secs(300);

/// Settings for OSDs that keep their data in memory, use only loopback, and recover without throttling.
pub(crate) const SETTINGS: &str = "osd objectstore = memstore\n\
    memstore device bytes = 536870912\n\
    public addr = 127.0.0.1\n\
    cluster addr = 127.0.0.1\n\
    osd crush chooseleaf type = 0\n\
    osd heartbeat grace = 10\n\
    osd recovery sleep hdd = 0\n\
    osd pool default pg autoscale mode = off\n";

/// Running daemons, which are killed on drop.
#[derive(Default)]
pub(crate) struct Daemons {
    running: Vec<Process>,
}

impl Daemons {
    /// Starts a manager and three OSDs, and waits until the OSDs are up.
    pub(crate) fn start_mgr_and_osds(cluster: &Cluster) -> Result<Self> {
        let mut daemons = Self::default();
        daemons.new_manager(cluster, "x")?;
        (0..3).try_for_each(|id| daemons.new_osd(cluster, id))?;
        wait_for(cluster, "three OSDs", up(3))?;
        Ok(daemons)
    }

    /// Creates a daemon's directory with its key.
    fn prepare(cluster: &Cluster, name: &str, caps: &[&str]) -> Result<()> {
        let key = cluster.ceph(&[&["auth", "get-or-create", name], caps].concat())?.ok()?;
        cluster.launcher().create_daemon(name, key.as_bytes())
    }

    /// Starts a manager.
    pub(crate) fn new_manager(&mut self, cluster: &Cluster, id: &str) -> Result<()> {
        let name = format!("mgr.{id}");
        Self::prepare(cluster, &name, &["mon", "allow profile mgr", "osd", "allow *", "mds", "allow *"])?;
        self.start(cluster, &name)
    }

    /// Starts an MDS.
    pub(crate) fn new_mds(&mut self, cluster: &Cluster, id: &str) -> Result<()> {
        let name = format!("mds.{id}");
        Self::prepare(cluster, &name, &["mon", "allow profile mds", "osd", "allow rwx", "mds", "allow *"])?;
        self.start(cluster, &name)
    }

    /// Starts a daemon whose directory already exists.
    pub(crate) fn start(&mut self, cluster: &Cluster, name: &str) -> Result<()> {
        let folder = cluster.chroot_path(name);
        let mut command = cluster.launcher().daemon(name)?;
        command.arg("--admin-socket").arg(folder.join("asok")).arg("--log-file").arg(folder.join("log"));
        if !name.starts_with("osd.") {
            let (first, last) = port::daemon_range().into_inner();
            command.args([format!("--ms-bind-port-min={first}"), format!("--ms-bind-port-max={last}")]);
        }
        let mut process = Process::new(name.to_owned(), cluster.path(&format!("{name}.out")));
        process.start(command)?;
        self.running.push(process);
        Ok(())
    }

    /// Creates an OSD and starts it.
    pub(crate) fn new_osd(&mut self, cluster: &Cluster, id: usize) -> Result<()> {
        let (name, uuid) = (format!("osd.{id}"), format!("0000000{id}-0000-4000-8000-000000000000"));
        cluster.ceph(&["osd", "new", &uuid, &id.to_string()])?.ok()?;
        Self::prepare(cluster, &name, &OSD_CAPS)?;
        cluster.launcher().mkfs_osd(&name, &uuid, &[])?;
        self.start(cluster, &name)
    }

    /// Returns whether a daemon was started and not stopped since.
    pub(crate) fn is_running(&self, name: &str) -> bool {
        self.position(name).is_ok()
    }

    /// Returns the name of a daemon that has exited unexpectedly.
    pub(crate) fn exited(&mut self) -> Result<Option<&str>> {
        for daemon in &mut self.running {
            if !daemon.is_running()? {
                return Ok(Some(&daemon.name));
            }
        }
        Ok(None)
    }

    /// Shuts a daemon down cleanly. Only then does an OSD on memstore keep its data.
    pub(crate) fn stop(&mut self, name: &str) -> Result<()> {
        let mut daemon = self.running.remove(self.position(name)?);
        daemon.signal(Signal::TERM)?;
        wait::until(&format!("{name} to exit"), DAEMON_TIMEOUT, || daemon.exit_status()).map(drop)
    }

    /// Sends a signal to a daemon.
    pub(crate) fn signal(&mut self, name: &str, signal: Signal) -> Result<()> {
        self.running[self.position(name)?].signal(signal)
    }

    fn position(&self, name: &str) -> Result<usize> {
        self.running
            .iter()
            .position(|daemon| daemon.name == name)
            .with_context(|| format!("{name} does not run"))
    }

    /// Sends SIGSTOP to all daemons whose names start with `prefix`.
    pub(crate) fn freeze(&self, prefix: &str) -> Result<()> {
        let mut chosen = self.running.iter().filter(|daemon| daemon.name.starts_with(prefix));
        chosen.try_for_each(|daemon| daemon.signal(Signal::STOP))
    }

    /// Kills a daemon with SIGKILL.
    pub(crate) fn kill(&mut self, name: &str) -> Result<()> {
        self.running.remove(self.position(name)?).kill();
        Ok(())
    }
}

/// Waits until `holds` is true of the output of `ceph -s`.
pub(crate) fn wait_for(cluster: &Cluster, what: &str, holds: impl Fn(&Value) -> bool) -> Result<()> {
    let result = wait::until(what, DAEMON_TIMEOUT, || {
        let status = cluster.ceph(&["status", "-f", "json"])?.json()?;
        Ok(holds(&status).then_some(()))
    });
    match result {
        Ok(()) => Ok(()),
        Err(error) => {
            let shown = cluster.ceph(&["-s"]).map_or_else(|why| why.to_string(), |said| said.out);
            bail!("{error}:\n{shown}")
        }
    }
}

/// Runs `rados` on the pool `data`.
pub(crate) fn rados(cluster: &Cluster, arguments: &[&str], input: &str) -> Result<String> {
    let mut tool = cluster.ceph_root.tool("rados");
    tool.arg("-c").arg(cluster.chroot_path("ceph.conf")).args(["-p", "data"]).args(arguments);
    RunOutcome::run(&mut tool, input)?.ok()
}

/// Returns whether a manager has reported all PGs as clean.
pub(crate) fn is_clean(status: &Value) -> bool {
    let states = &status["pgmap"]["pgs_by_state"];
    // PGs count as clean while they are scrubbed or trimmed, but not while they are remapped.
    let is_clean = |state: &Value| {
        state["state_name"]
            .as_str()
            .is_some_and(|name| name.starts_with("active+clean") && !name.contains("remapped"))
    };
    status["mgrmap"]["available"] == true
        && states.as_array().is_some_and(|all| !all.is_empty() && all.iter().all(is_clean))
}

/// Returns a predicate that is true if `count` OSDs are up.
pub(crate) fn up(count: u64) -> impl Fn(&Value) -> bool {
    move |status| status["osdmap"]["num_up_osds"] == count
}

/// Returns the names of the active MDSs, by rank.
pub(crate) fn active_ranks(status: &Value) -> Vec<&str> {
    let ranks = status["fsmap"]["by_rank"].as_array().into_iter().flatten();
    let mut active: Vec<_> = ranks.filter(|rank| rank["status"] == "up:active").collect();
    active.sort_by_key(|rank| rank["rank"].as_u64());
    active.into_iter().filter_map(|rank| rank["name"].as_str()).collect()
}

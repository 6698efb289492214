//! An owner of a file and an RBD image, and the successor that takes both from it. They run `clients.py`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;

use super::MDS;
use super::round::Blocklisting;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT, new_process};
use crate::daemons::REPLICATED;

/// The names under which `clients.py` reports on the file and on the image.
const KINDS: [&str; 2] = ["CephFS", "RBD"];

/// Dropping this kills both clients.
pub(super) struct Pair {
    /// That of the file's directory, and of the image.
    name: String,
    blocklisting: Blocklisting,
    owner: Client,
    successor: Client,
    /// The id of the owner's CephFS session.
    session: String,
    is_awake: bool,
}

struct Client {
    process: Process,
    output: PathBuf,
}

impl Pair {
    /// Starts an owner, and waits until it has buffered its writes. Then starts a successor, which does not write yet.
    pub(super) fn start(cluster: &Cluster, name: String, blocklisting: Blocklisting) -> Result<Self> {
        let start = |role| {
            let mut client = Client::start(cluster, role, &name, blocklisting)?;
            client.wait_for("ready").map(|_| client)
        };
        let (mut owner, successor) = (start("owner")?, start("successor")?);
        let session = owner.wait_for("session ")?;
        Ok(Self { name, blocklisting, owner, successor, session, is_awake: false })
    }

    pub(super) fn pause_owner(&self) -> Result<()> {
        self.owner.process.signal(Signal::STOP)
    }

    pub(super) fn successor(&self) -> &Process {
        &self.successor.process
    }

    /// Lets the successor write.
    pub(super) fn take_over(&self) -> Result<()> {
        self.successor.process.signal(Signal::USR1)
    }

    /// Returns whether the MDS has begun to evict the owner, and the successor to break its lock.
    pub(super) fn is_fencing(&self, cluster: &Cluster) -> Result<bool> {
        let (eviction, lock_break) = match self.blocklisting {
            Blocklisting::On => ("Evicting (and blocklisting) client", "send_blocklist"),
            Blocklisting::Off => ("Evicting client", "send_break_lock"),
        };
        let mds_log = read(&cluster.folder.join(format!("log/{MDS}.log")))?;
        Ok(mds_log.contains(&format!("{eviction} session {} ", self.session))
            && read(&self.successor.output)?.contains(lock_break))
    }

    /// Returns whether the successor has synced the file and the image.
    pub(super) fn has_written(&mut self) -> Result<bool> {
        let mut has_written = true;
        for kind in KINDS {
            has_written &= self.successor.report(&format!("{kind} written"))?.is_some();
        }
        Ok(has_written)
    }

    /// Wakes the owner once the successor has written. Returns whether the owner has tried to flush its caches.
    pub(super) fn wake_owner(&mut self) -> Result<bool> {
        if !self.is_awake && self.has_written()? {
            self.owner.process.signal(Signal::USR1)?;
            self.owner.process.signal(Signal::CONT)?;
            self.is_awake = true;
        }
        Ok(self.owner.has_finished()? && self.is_awake)
    }

    /// Returns what a new client reads from the file and from the image, with the names in [`KINDS`].
    pub(super) fn read(mut self, cluster: &Cluster) -> Result<Vec<(&'static str, String)>> {
        self.successor.finish()?;
        let mut reader = Client::start(cluster, "reader", &self.name, self.blocklisting)?;
        reader.finish()?;
        KINDS.into_iter().map(|kind| Ok((kind, reader.wait_for(&format!("{kind} holds "))?))).collect()
    }
}

impl Client {
    fn start(cluster: &Cluster, role: &str, name: &str, blocklisting: Blocklisting) -> Result<Self> {
        let mut python = cluster.ceph_command(cluster.launcher.ceph_root()?, "python3");
        python.args(["-c", include_str!("clients.py"), role, REPLICATED, name, blocklisting.option()]);
        let mut process = new_process(&cluster.folder, format!("{name}.{role}"));
        let output = cluster.folder.join(format!("log/{}.out", process.name));
        cluster.network.namespace(cluster.client_slot()).start(&mut process, python)?;
        Ok(Self { process, output })
    }

    /// Returns whether it has exited. Fails if it has done so with an error.
    fn has_finished(&mut self) -> Result<bool> {
        if let Some(ended) = self.process.exit_status()? {
            ensure!(ended.success(), "{0} exited with {ended}: see log/{0}.out", self.process.name);
        }
        Ok(self.process.pid().is_none())
    }

    fn finish(&mut self) -> Result<()> {
        let what = format!("{} to exit", self.process.name);
        wait::until(&what, RECOVERY_TIMEOUT, || Ok(self.has_finished()?.then_some(())))
    }

    /// Returns the rest of the report that begins with `start`, if the client has printed it.
    fn report(&mut self, start: &str) -> Result<Option<String>> {
        self.has_finished()?;
        let output = read(&self.output)?;
        let mut reports = output.lines().filter_map(|line| line.strip_prefix("> "));
        Ok(reports.find_map(|report| report.strip_prefix(start)).map(String::from))
    }

    fn wait_for(&mut self, start: &str) -> Result<String> {
        let what = format!("{} to print '{start}'", self.process.name);
        wait::until(&what, RECOVERY_TIMEOUT, || self.report(start))
    }
}

fn read(log: &Path) -> Result<String> {
    let bytes = fs::read(log).with_context(|| format!("cannot read {}", log.display()))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

//! Ceph's own clients, which write and check data: librados and libcephfs (`clients.py`), and `ceph_test_rados`.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use mon_interop::ceph_root::CephRoot;
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;

use super::probe::lock;
use crate::cluster::{Cluster, RECOVERY_TIMEOUT, new_process};
use crate::daemons::{ERASURE, REPLICATED};

/// The running `clients.py`.
#[derive(Debug)]
pub(super) struct Clients {
    child: Child,
    /// The times at which RADOS writes were acknowledged.
    pub(super) rados: Arc<Mutex<Vec<Instant>>>,
    /// The times at which CephFS writes were acknowledged.
    pub(super) cephfs: Arc<Mutex<Vec<Instant>>>,
}

/// The number of objects that the RADOS client overwrites in turn. They cover the pool's PGs.
const OBJECTS: usize = 24;

impl Clients {
    pub(super) fn start(cluster: &Cluster) -> Result<Self> {
        let mut python = cluster.ceph_command(cluster.launcher.ceph_root()?, "python3");
        python.args(["-c", include_str!("clients.py"), REPLICATED, &OBJECTS.to_string()]);
        python.stdin(Stdio::piped()).stdout(Stdio::piped());
        python.stderr(File::create(cluster.folder.join("log/clients.out"))?);
        let mut child = cluster.network.namespace(cluster.client_slot()).run(move || python.spawn())??;
        let output = BufReader::new(child.stdout.take().context("no output")?);
        let clients = Self { child, rados: Arc::default(), cephfs: Arc::default() };
        let (rados, cephfs) = (Arc::clone(&clients.rados), Arc::clone(&clients.cephfs));
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                lock(if line == "rados" { &rados } else { &cephfs }).push(Instant::now());
            }
        });
        Ok(clients)
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns whether every object, and some files, have been written since `start`. Fails if a check has failed.
    pub(super) fn have_written_since(&mut self, start: Instant) -> Result<bool> {
        if let Some(ended) = self.child.try_wait()? {
            bail!("the RADOS and CephFS clients exited with {ended}: see log/clients.out");
        }
        let count = |times| lock::<Instant>(times).iter().rev().take_while(|time| **time > start).count();
        Ok(count(&self.rados) > OBJECTS && count(&self.cephfs) > 4)
    }

    /// Stops the writes, and checks all data.
    pub(super) fn finish(&mut self) -> Result<()> {
        drop(self.child.stdin.take());
        let ended = wait::until("the clients to check their data", RECOVERY_TIMEOUT, || {
            Ok(self.child.try_wait()?)
        })?;
        ensure!(ended.success(), "the RADOS and CephFS clients exited with {ended}: see log/clients.out");
        Ok(())
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// `ceph_test_rados` on each pool. It checks data, snapshots and rollbacks against a model, and aborts on an error.
#[derive(Debug)]
pub(super) struct Checkers(Vec<Process>);

/// They have no rate limit, so they run for only this part of each period.
const RUN_TIME: Duration = Duration::from_millis(100);
const PAUSE_TIME: Duration = Duration::from_millis(900);

const CHECKER_OPTIONS: &str = "--max-ops 999999999 --objects 30 --max-in-flight 3 --size 60000 \
    --min-stride-size 4000 --max-stride-size 20000 --op read 100 --op delete 40 --op snap_create 12 \
    --op snap_remove 14 --op rollback 20 --op setattr 10";

impl Checkers {
    pub(super) fn start(cluster: &Cluster, root: &CephRoot) -> Result<Self> {
        let start = |pool: &&str| {
            let writes = match *pool {
                // `copy_from` only where objects have no omap: an OSD does not mark the omap dirty when the source has
                // none, so a replica that was down recovers the object with its old omap keys.
                ERASURE => "--no-omap --ec-pool --pool-snaps --op append 100 --op copy_from 20",
                _ => "--op write 100",
            };
            let mut command = cluster.ceph_command(root, "ceph_test_rados");
            command.args(["--pool", pool]).args(writes.split(' ')).args(CHECKER_OPTIONS.split(' '));
            let mut process = new_process(&cluster.folder, format!("ceph_test_rados.{pool}"));
            cluster.network.namespace(cluster.client_slot()).start(&mut process, command)?;
            Ok(process)
        };
        cluster.rados_pools().iter().map(start).collect::<Result<_>>().map(Self)
    }

    /// Lets them run for one period. Fails if one has found an error.
    pub(super) fn run_briefly(&mut self) -> Result<()> {
        for (signal, time) in [(Signal::CONT, RUN_TIME), (Signal::STOP, PAUSE_TIME)] {
            for process in &mut self.0 {
                if let Some(ended) = process.exit_status()? {
                    bail!("{0} exited with {ended}: see log/{0}.out", process.name);
                }
                process.signal(signal)?;
            }
            wait::hold(time);
        }
        Ok(())
    }

    /// Returns the lowest number of operations that one of them has started. Each line of theirs begins with it.
    pub(super) fn operations(&self, cluster: &Cluster) -> Result<u64> {
        let count = |process: &Process| {
            let output = fs::read(cluster.folder.join(format!("log/{}.out", process.name)))?;
            let output = String::from_utf8_lossy(&output);
            Ok(output.lines().rev().find_map(|line| line.split_once(": ")?.0.parse().ok()).unwrap_or(0))
        };
        self.0.iter().map(count).try_fold(u64::MAX, |lowest, count: Result<u64>| Ok(lowest.min(count?)))
    }
}

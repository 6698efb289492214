//! One round: a monitor fault and a daemon fault together, their repair, and how long service stalled.

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use moncluster_wait as wait;
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;

use super::clients::Clients;
use super::daemon_fault::DaemonFault;
use super::probe::{Probes, lock, longest_gap};
use crate::cluster::{Cluster, Kind, RECOVERY_TIMEOUT};
use crate::fault::{Class, Fault};

/// A cluster with its clients.
#[derive(Debug)]
pub(super) struct Lab {
    pub(super) clients: Clients,
    pub(super) probes: Probes,
    pub(super) cluster: Cluster,
}

/// The faults of a round.
#[derive(Debug, Clone, Copy)]
pub(super) struct Round {
    pub(super) monitor: Option<Class>,
    /// The victim's distance from the leader, in ranks.
    pub(super) offset: usize,
    pub(super) daemon: Option<DaemonFault>,
    /// The faults last this long, and then until service has resumed.
    pub(super) duration: Duration,
}

/// The longest times without an acknowledged write, from the faults until the cluster has recovered.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gaps {
    pub(super) monitors: Duration,
    pub(super) rados: Duration,
    pub(super) cephfs: Duration,
}

impl Lab {
    /// Starts the daemons and clients of a cluster, and waits until they write.
    pub(super) fn start(mut cluster: Cluster, probe_interval: Duration) -> Result<Self> {
        cluster.add_daemons()?;
        let mut lab = Self {
            clients: Clients::start(&cluster)?,
            probes: Probes::start(&cluster.admin, probe_interval),
            cluster,
        };
        lab.wait_for_io(&[])?;
        Ok(lab)
    }

    /// Runs a round on a healthy cluster, and leaves it healthy. `restart` starts a monitor that the fault stopped.
    /// Returns the victims' names, and the gaps.
    pub(super) fn run(
        &mut self,
        round: Round,
        rng: &mut ChaCha12Rng,
        mut restart: impl FnMut(&mut Cluster, usize) -> Result<()>,
    ) -> Result<(String, Gaps)> {
        let cluster = &mut self.cluster;
        let aim = |fault: DaemonFault| cluster.wait_for("a victim", |cluster| fault.aim(cluster, rng));
        let daemon = round.daemon.map(aim).transpose()?;
        let victim = (cluster.wait_for_quorum()? + round.offset) % cluster.monitors.len();
        let moncluster: Vec<_> =
            cluster.indexes().filter(|index| cluster.monitors[*index].kind == Kind::Moncluster).collect();
        let has_ceph_mon = moncluster.len() < cluster.monitors.len();
        let mut start = Instant::now();
        let injected =
            round.monitor.map(|fault| Fault::inject(fault, cluster, vec![victim], rng)).transpose()?;
        daemon.iter().try_for_each(|daemon| daemon.inject(cluster))?;
        let victims = injected.as_ref().map(|injected| injected.victims.clone()).unwrap_or_default();
        let names = victims.iter().map(|index| cluster.describe(*index));
        let names =
            names.chain(daemon.iter().map(|daemon| daemon.name.clone())).collect::<Vec<_>>().join(", ");

        wait::hold(round.duration);
        if round.monitor.is_none_or(|fault| fault.must_serve(has_ceph_mon)) {
            let may_exit =
                if round.monitor.is_some_and(Class::may_exit) { victims.clone() } else { Vec::new() };
            let mut serve = || {
                self.wait_for_monitors(&may_exit)?;
                // A ceph-mon with a hung disk still answers keepalives, so its daemons and clients stay with it.
                if round.monitor == Some(Class::DiskHung) && !moncluster.contains(&victim) {
                    return Ok(());
                }
                if let Some(daemon) = &daemon {
                    self.wait_until("the daemon's failover", &may_exit, |lab| {
                        Ok(daemon.check_noticed(&lab.cluster).is_ok())
                    })?;
                }
                self.wait_for_io(&may_exit)
            };
            serve().with_context(|| format!("during the fault of {names}"))?;
        }
        self.probes.check_health(start, &moncluster)?;

        let recover = || {
            let cluster = &mut self.cluster;
            // The victim may be about to exit.
            if round.monitor.is_some_and(Class::may_exit) {
                cluster.monitors[victim].process.kill();
            }
            let mut stopped =
                injected.map(|injected| injected.repair(cluster)).transpose()?.unwrap_or_default();
            // ceph-mon keeps an OSD's last beacon across a full sync, and aborts as the leader if that OSD went down
            // meanwhile (`OSDMonitor::get_min_last_epoch_clean`). A restart drops the beacon.
            if round.daemon.is_some_and(DaemonFault::hits_an_osd) {
                for index in victims.into_iter().filter(|index| !moncluster.contains(index)) {
                    if !stopped.contains(&index) {
                        cluster.monitors[index].process.stop(Signal::KILL)?;
                        stopped.push(index);
                    }
                }
            }
            // No program can shorten the time without power.
            if round.monitor == Some(Class::PowerCut) {
                start = Instant::now();
            }
            stopped.into_iter().try_for_each(|index| restart(cluster, index))?;
            cluster.wait_for_quorum()?;
            self.wait_for_monitors(&[])?;
            daemon.iter().try_for_each(|daemon| daemon.repair(&mut self.cluster))?;
            self.cluster.wait_for_daemons()?;
            if round.monitor.is_some_and(Class::hits_a_site) {
                self.cluster.wait_until_clean()?;
            }
            self.wait_for_io(&[])
        };
        recover().with_context(|| format!("after the fault of {names}"))?;
        let gaps = Gaps {
            monitors: longest_gap(&self.probes.write_times(), start),
            rados: longest_gap(&lock(&self.clients.rados), start),
            cephfs: longest_gap(&lock(&self.clients.cephfs), start),
        };
        Ok((names, gaps))
    }

    /// Waits until the monitors acknowledge a new write.
    pub(super) fn wait_for_monitors(&mut self, may_exit: &[usize]) -> Result<()> {
        let start = Instant::now();
        self.wait_until("a write of the monitors", may_exit, |lab| Ok(lab.probes.has_written_since(start)))
    }

    pub(super) fn wait_for_io(&mut self, may_exit: &[usize]) -> Result<()> {
        let start = Instant::now();
        self.wait_until("RADOS and CephFS writes", may_exit, |lab| lab.clients.have_written_since(start))
    }

    fn wait_until(
        &mut self,
        what: &str,
        may_exit: &[usize],
        mut holds: impl FnMut(&mut Self) -> Result<bool>,
    ) -> Result<()> {
        wait::until(what, RECOVERY_TIMEOUT, || {
            self.cluster.check_processes(may_exit)?;
            Ok(holds(self)?.then_some(()))
        })
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Class::{PowerCut, SiteSplit, Strategy};
        let monitor = self.monitor.map(|fault| match fault {
            PowerCut | SiteSplit | Strategy => fault.to_string(),
            _ => format!("{fault} of {}", if self.offset == 0 { "the leader" } else { "a peon" }),
        });
        let faults: Vec<_> = monitor.into_iter().chain(self.daemon.map(|fault| fault.to_string())).collect();
        f.pad(&faults.join(", "))
    }
}

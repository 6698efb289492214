//! The monitors' part of a drill: the loss of the quorum, and restore, salvage or shrink.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mon_interop::process::Process;
use moncluster_wait as wait;
use rand::RngExt;
use rand::seq::SliceRandom;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::script::{Damage, Disaster, Recovery, Slip};
use super::{Drill, TIMEOUT_S, stores};
use crate::cluster::{Kind, RECOVERY_TIMEOUT};
use crate::daemons::site_of;
use crate::member::Member;

/// How long monitors that must not harm a quorum run beside it. They probe every 2 s.
const EXPOSURE: Duration = Duration::from_secs(8);
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(60);
/// Exit codes from this one on mean a panic or a signal, and so are no refusal.
const CRASHED: i32 = 101;
/// The exit codes of `timeout` when its time is up.
const TIMED_OUT: [i32; 2] = [124, 137];

impl Drill {
    /// Destroys the quorum, and forms a new one. It may lack some monitors.
    pub(super) fn recover(&mut self, disaster: &Disaster) -> Result<()> {
        let Disaster { survivor, recovery, .. } = *disaster;
        let is_restore = matches!(recovery, Recovery::Restore { .. });
        let left_running = (is_restore && disaster.old_monitor_runs).then_some(survivor);
        if recovery == Recovery::Salvage(Damage::WrongByte) {
            // A young store has its data in the WAL until it is opened again.
            self.stop_monitor(survivor)?;
            self.cluster.start(survivor)?;
            self.cluster.wait_for_quorum()?;
        }
        self.kill_monitors(left_running);
        if !disaster.daemons_run {
            self.cluster.daemons.iter_mut().for_each(|daemon| daemon.process.kill());
        }
        // A ceph-mon answers until its lease ends, and the restore would be refused meanwhile.
        wait::until("the quorum to end", RECOVERY_TIMEOUT, || {
            Ok(left_running.is_none_or(|index| !self.is_ready(index)).then_some(()))
        })?;
        if self.cluster.stretch && !is_restore {
            self.lost_osds = self.osds().split_off(2);
            self.lost_osds.iter().try_for_each(|name| self.cluster.daemon(name).map(Process::kill))?;
        }
        if let Recovery::Salvage(damage) = recovery {
            stores::damage(&self.cluster.monitors[survivor], damage, self.rng.random_range(0.2..1.0))?;
            if damage != Damage::LostCurrent {
                self.keys.clear();
            }
        }
        let mut members = self.form_quorum(disaster, left_running)?;
        if disaster.slip == Some(Slip::StartedOver) {
            self.note("the recovery starts over");
            self.kill_monitors(left_running);
            members = self.form_quorum(disaster, left_running)?;
        }
        if disaster.old_monitor_runs && members == [survivor] {
            let lost = (survivor + 1) % self.cluster.monitors.len();
            self.note(&format!("{} returns with its old store", self.cluster.describe(lost)));
            self.cluster.start(lost)?;
            wait::hold(EXPOSURE);
            self.cluster.monitors[lost].process.kill();
        }
        if let Some(index) = left_running.filter(|index| self.cluster.kinds()[*index] == Kind::CephMon) {
            // It waits for the end of the pause, and may abort after its sync. It is recreated instead.
            wait::hold(EXPOSURE);
            self.cluster.monitors[index].process.kill();
        }
        self.wait_until_ready(&members)
    }

    /// Returns the indexes of the new quorum's monitors.
    fn form_quorum(&mut self, disaster: &Disaster, left_running: Option<usize>) -> Result<Vec<usize>> {
        let Disaster { survivor, slip, .. } = *disaster;
        let is_oldest = match disaster.recovery {
            Recovery::Restore { is_oldest } => is_oldest,
            Recovery::Salvage(damage) if !self.run_step(survivor, "salvage", slip)? => {
                ensure!(damage != Damage::LostCurrent, "salvage refused a store whose data is all readable");
                false
            }
            Recovery::Salvage(_) | Recovery::Shrink { .. } => {
                let shrink = format!("shrink-monmap --keep {}", self.cluster.monitors[survivor].name);
                ensure!(self.run_step(survivor, &shrink, slip)?, "the shrink was refused");
                self.start_recovered(survivor)?;
                return self.wait_until_ready(&[survivor]).map(|()| vec![survivor]);
            }
        };
        let backup = self.backups[if is_oldest { 0 } else { self.backups.len() - 1 }].clone();
        // The monitor that was left running may supply its own store instead.
        self.keys =
            backup.keys.into_iter().filter(|key| left_running.is_none() || self.keys.contains(key)).collect();
        let mut members: Vec<_> =
            self.cluster.indexes().filter(|index| Some(*index) != left_running).collect();
        members.shuffle(&mut self.rng);
        // The guide's commands start each monitor before the next is restored.
        let starts_each = left_running.is_none() && self.rng.random();
        let restore = format!("restore {}", backup.path);
        for index in &members {
            stores::remove(&self.cluster.monitors[*index])?;
            if !self.run_step(*index, &restore, slip)? {
                // The interrupted command has left a store, which step 1 moves away.
                ensure!(slip == Some(Slip::Interrupted), "the restore was refused");
                stores::remove(&self.cluster.monitors[*index])?;
                ensure!(self.run_step(*index, &restore, None)?, "the restore was refused");
            }
            if starts_each {
                self.start_recovered(*index)?;
            }
        }
        members.iter().filter(|_| !starts_each).try_for_each(|index| self.start_recovered(*index))?;
        self.wait_until_ready(&members).map(|()| members)
    }

    /// Starts a monitor on a recovered store. If its unit runs ceph-mon, that must refuse the store.
    fn start_recovered(&mut self, index: usize) -> Result<()> {
        if self.cluster.monitors[index].kind == Kind::CephMon {
            self.cluster.start(index)?;
            let monitor = &mut self.cluster.monitors[index];
            wait::until("ceph-mon to refuse the recovered store", REFUSAL_TIMEOUT, || {
                monitor.process.exit_status()
            })?;
            monitor.kind = Kind::Moncluster;
        }
        self.cluster.start(index)
    }

    /// Runs an offline command on a monitor's store, with a mistake. Returns whether it has succeeded.
    fn run_step(&mut self, index: usize, line: &str, slip: Option<Slip>) -> Result<bool> {
        let monitor = &self.cluster.monitors[index];
        if slip == Some(Slip::Interrupted) {
            // The limit grows until the command ends by itself, so it is killed in several phases on any machine.
            let mut seconds = self.rng.random_range(0.01..0.02);
            let ended = loop {
                let ended = self.run_on(monitor.slot, self.mon(&offline(monitor, line), seconds))?;
                if !TIMED_OUT.contains(&ended.code) {
                    break ended;
                }
                seconds *= 1.25;
                ensure!(seconds < 60.0, "mon {line} does not end");
            };
            self.note(&format!(
                "mon {line}, killed until it ended within {seconds:.2} s: exit code {}\n{}{}",
                ended.code, ended.out, ended.err
            ));
            ensure!((0..CRASHED).contains(&ended.code), "{ended}");
            return Ok(ended.code == 0);
        }
        let has_succeeded = self.run_offline(monitor, line)?;
        if slip == Some(Slip::Repeated) {
            self.run_offline(monitor, line)?;
        }
        Ok(has_succeeded)
    }

    /// Returns whether the command has succeeded. If it is refused, it must not have changed the store.
    fn run_offline(&self, monitor: &Member, line: &str) -> Result<bool> {
        let (before, line) = (stores::fingerprint(monitor)?, offline(monitor, line));
        let ended = self.run_on(monitor.slot, self.mon(&line, TIMEOUT_S.into()))?;
        self.note(&format!("mon {line}: exit code {}\n{}{}", ended.code, ended.out, ended.err));
        ensure!((0..CRASHED).contains(&ended.code), "{ended}");
        ensure!(
            ended.code == 0 || stores::fingerprint(monitor)? == before,
            "a refusal changed the store: {ended}"
        );
        Ok(ended.code == 0)
    }

    /// Adds the lost monitors again, one at a time.
    pub(super) fn complete_quorum(&mut self) -> Result<()> {
        for index in self.cluster.indexes() {
            let monitor = &self.cluster.monitors[index];
            if monitor.process.pid().is_none() {
                let addrs = monitor.addrs(&self.cluster.network);
                self.cluster.save_monmap()?;
                self.cluster.mkfs(monitor, &[])?;
                let location = format!("--set-crush-location=datacenter=dc{}", site_of(index));
                let options = ["--public-addrv", &addrs, &location];
                self.cluster.start_with(index, &options[..if self.cluster.stretch { 3 } else { 2 }])?;
                self.wait_until_ready(&[index]).context("a new monitor")?;
            }
        }
        self.cluster.wait_for_quorum().map(drop)
    }

    /// Restores a backup on three spare hosts with the cluster's ceph.conf, and starts them. The cluster must not notice.
    pub(super) fn restore_on_spares(&mut self) -> Result<()> {
        let mut spares = (0..3).map(|_| self.cluster.new_member()).collect::<Result<Vec<_>>>()?;
        let member =
            |spare: &Member| format!(" --member {}={}", spare.name, spare.addrs(&self.cluster.network));
        let restore =
            format!("restore {}{}", self.backups[0].path, spares.iter().map(member).collect::<String>());
        let monmap = self.cluster.admin.json("mon dump")?["mons"].take();
        let is_refused = !self.run_offline(&spares[0], &restore)?;
        // Hosts that cannot reach the cluster at this moment get past the refusal.
        let network = &mut self.cluster.network;
        network.block(network.links(|from, _| from >= spares[0].slot))?;
        for spare in &spares {
            stores::remove(spare)?;
            ensure!(self.run_offline(spare, &restore)?, "the restore was refused on an isolated host");
        }
        self.cluster.network.block(BTreeSet::new())?;
        for spare in &mut spares {
            spare.start(&self.cluster.network, self.cluster.monitor_command(spare, &[])?)?;
        }
        wait::hold(EXPOSURE);
        self.cluster.check_processes(&[])?;
        // A monitor that restarts probes again.
        spares[0].process.kill();
        let command = self.cluster.monitor_command(&spares[0], &[])?;
        spares[0].start(&self.cluster.network, command)?;
        self.stop_monitor(0)?;
        self.cluster.start(0)?;
        wait::hold(EXPOSURE);
        self.cluster.wait_for_quorum()?;
        ensure!(self.cluster.admin.json("mon dump")?["mons"] == monmap, "the cluster's monmap has changed");
        ensure!(is_refused, "the restore was not refused while the quorum answered");
        self.check_keys()
    }

    pub(super) fn stop_monitor(&mut self, index: usize) -> Result<()> {
        self.cluster.monitors[index].process.stop(Signal::TERM).map(drop)
    }

    /// Stops all before it kills the first, so that no daemon reconnects to a monitor that is about to die. If a monitor
    /// dies between authentication and its `ServerIdent`, Ceph's `MonClient` waits for it until it returns: the
    /// connection has no features yet, and `MonClient::tick` then applies no keepalive timeout.
    fn kill_monitors(&mut self, except: Option<usize>) {
        let indexes: Vec<_> = self.cluster.indexes().filter(|index| Some(*index) != except).collect();
        for index in &indexes {
            // It may not run.
            let _ = self.cluster.monitors[*index].process.signal(Signal::STOP);
        }
        for index in indexes {
            self.cluster.monitors[index].process.kill();
        }
    }

    pub(super) fn is_ready(&self, index: usize) -> bool {
        let monitor = &self.cluster.monitors[index];
        match monitor.kind {
            Kind::Moncluster => {
                monitor.status(&self.cluster.network).is_ok_and(|status| status["ready"] == true)
            }
            Kind::CephMon => {
                let status = self.cluster.ask(index, &json!({"prefix": "mon_status", "format": "json"}));
                let status: Value = serde_json::from_slice(&status.unwrap_or_default()).unwrap_or_default();
                status["state"] == "leader" || status["state"] == "peon"
            }
        }
    }

    fn wait_until_ready(&mut self, members: &[usize]) -> Result<()> {
        wait::until("a quorum", RECOVERY_TIMEOUT, || {
            self.cluster.check_monitors(&[])?;
            Ok(members.iter().all(|index| self.is_ready(*index)).then_some(()))
        })
    }
}

fn offline(monitor: &Member, line: &str) -> String {
    format!("{line} --name {} --ceph-conf ceph.conf", monitor.name)
}

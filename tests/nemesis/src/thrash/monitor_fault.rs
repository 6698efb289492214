//! Faults of the monitors, their disks and their network.

use std::collections::BTreeSet;
use std::fmt;
use std::fs;

use anyhow::{Result, ensure};
use clap::ValueEnum;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;
use serde_json::json;

use super::cluster::Cluster;
use super::daemons::site_of;
use crate::disk::Frozen;
use crate::network::Link;

/// A kind of fault. Most hit one monitor, the victim.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum MonitorFault {
    /// The victim is killed with SIGKILL.
    Kill,
    /// The victim is shut down with SIGTERM.
    Stop,
    /// The victim is paused with SIGSTOP.
    Pause,
    /// All monitors are killed, and their disks lose what was not synced.
    PowerCut,
    /// The victim is recreated with an empty store, and does a full sync.
    Wipe,
    /// The victim is killed after `sync_force`, and does a full sync over its store.
    ForceSync,
    /// The victim's disk blocks all writes.
    DiskHung,
    /// The victim's disk is full.
    DiskFull,
    /// The victim's disk fails all I/O with EIO.
    DiskFailed,
    /// The victim loses its links to the other monitors. Daemons and clients still reach it.
    Partition,
    /// The victim loses its links to all monitors, daemons and clients.
    Isolate,
    /// The victim cannot receive from the other monitors.
    Deaf,
    /// The victim cannot send to the other monitors.
    Mute,
    /// The victim loses its link to one other monitor.
    OneLink,
    /// The election strategy changes between classic and connectivity. Not in stretch mode.
    Strategy,
    /// Stretch mode: the monitors and OSDs of the victim's site are killed.
    SiteLoss,
    /// Stretch mode: the two data sites lose each other. Both reach the tiebreaker.
    SiteSplit,
    /// Stretch mode: the victim loses the other data site.
    SiteLink,
}

/// An injected fault.
#[derive(Debug)]
pub(super) struct Injected {
    fault: MonitorFault,
    /// The affected monitors.
    pub(super) victims: Vec<usize>,
    frozen: Option<Frozen>,
    killed_osds: Vec<String>,
}

impl MonitorFault {
    /// Returns the named faults, or all that apply to the cluster.
    pub(super) fn select(named: &[Self], stretch: bool) -> Result<Vec<Self>> {
        let applies = |fault: &Self| if stretch { *fault != Self::Strategy } else { !fault.hits_a_site() };
        for fault in named {
            ensure!(
                applies(fault),
                "the fault {fault} {} --stretch",
                if stretch { "excludes" } else { "needs" }
            );
        }
        let faults = if named.is_empty() { Self::value_variants() } else { named };
        Ok(faults.iter().copied().filter(applies).collect())
    }

    pub(super) fn hits_a_site(self) -> bool {
        matches!(self, Self::SiteLoss | Self::SiteSplit | Self::SiteLink)
    }

    /// Returns whether the other monitors must serve during the fault. Under a one-way or partial netsplit, ceph-mon
    /// can hold elections until the repair.
    pub(super) fn must_serve(self, has_ceph_mon: bool) -> bool {
        let is_partial = matches!(self, Self::Deaf | Self::Mute | Self::OneLink);
        self != Self::PowerCut && !(is_partial && has_ceph_mon)
    }

    /// Returns whether the victim may exit by itself.
    pub(super) fn may_exit(self) -> bool {
        matches!(self, Self::DiskFull | Self::DiskFailed)
    }

    pub(super) fn inject(
        self,
        cluster: &mut Cluster,
        victim: usize,
        rng: &mut ChaCha12Rng,
    ) -> Result<Injected> {
        let mut injected =
            Injected { fault: self, victims: vec![victim], frozen: None, killed_osds: Vec::new() };
        let count = cluster.monitors.len();
        // The tiebreaker is in no data site.
        let site = site_of(victim) % 2;
        let site_of_slot = |slot: usize| if slot < count { site_of(slot) } else { slot - count };
        let between = |one: &dyn Fn(usize) -> bool, other: &dyn Fn(usize) -> bool| {
            links(count, |from, to| one(from) && other(to) || one(to) && other(from))
        };
        let is_victim = |slot| slot == victim;
        let mut cut_links = BTreeSet::new();
        match self {
            Self::Kill => drop(cluster.monitors[victim].process.stop(Signal::KILL)?),
            Self::Stop => {
                let ended = cluster.monitors[victim].process.stop(Signal::TERM)?;
                ensure!(ended.success(), "after SIGTERM it exited with {ended}");
            }
            Self::Pause => cluster.monitors[victim].process.signal(Signal::STOP)?,
            Self::PowerCut => {
                injected.victims = cluster.indexes().collect();
                cluster.monitors.iter().try_for_each(|monitor| monitor.process.signal(Signal::KILL))?;
                for monitor in &mut cluster.monitors {
                    monitor.process.reap()?;
                    monitor.disk.fail()?;
                }
            }
            Self::Wipe => {
                fs::write(
                    cluster.folder.join("monmap"),
                    cluster.admin.run(&json!({"prefix": "mon getmap"}))?,
                )?;
                cluster.monitors[victim].process.stop(Signal::KILL)?;
                cluster.mkfs(victim, &[])?;
            }
            Self::ForceSync => {
                // Releases differ in the name of the confirmation.
                let force = json!({"prefix": "sync_force", "validate": "--yes-i-really-mean-it", "yes_i_really_mean_it": true});
                let output = String::from_utf8(cluster.ask(victim, &force)?)?;
                ensure!(output.contains("forcing store sync"), "sync_force: {output}");
                cluster.monitors[victim].process.stop(Signal::KILL)?;
            }
            Self::DiskHung => injected.frozen = Some(cluster.monitors[victim].disk.freeze()?),
            // The monitor can free space at the same time, so a write may still succeed.
            Self::DiskFull => drop(cluster.monitors[victim].disk.fill()?),
            Self::DiskFailed => cluster.monitors[victim].disk.fail()?,
            Self::Partition => cut_links = between(&is_victim, &|slot| slot < count),
            Self::Isolate => cut_links = between(&is_victim, &|_| true),
            Self::Deaf => cut_links = links(count, |from, to| from < count && to == victim),
            Self::Mute => cut_links = links(count, |from, to| from == victim && to < count),
            Self::OneLink => {
                let other = (victim + rng.random_range(1..count)) % count;
                injected.victims.push(other);
                cut_links = between(&is_victim, &|slot| slot == other);
            }
            Self::Strategy => {
                injected.victims.clear();
                let is_classic = cluster.admin.json("mon dump")?["election_strategy"] == 1;
                let strategy = if is_classic { "connectivity" } else { "classic" };
                cluster.admin.run(&json!({"prefix": "mon set election_strategy", "strategy": strategy}))?;
            }
            Self::SiteLoss => {
                injected.victims = cluster.indexes().filter(|index| site_of(*index) == site).collect();
                for index in &injected.victims {
                    cluster.monitors[*index].process.stop(Signal::KILL)?;
                }
                let slot = cluster.osd_slot(site);
                for osd in cluster.daemons.iter_mut().filter(|daemon| daemon.slot == slot) {
                    osd.process.stop(Signal::KILL)?;
                    injected.killed_osds.push(osd.process.name.clone());
                }
            }
            Self::SiteSplit => {
                injected.victims.clear();
                cut_links = between(&|slot| site_of_slot(slot) == 0, &|slot| site_of_slot(slot) == 1);
            }
            Self::SiteLink => cut_links = between(&is_victim, &|slot| site_of_slot(slot) == 1 - site),
        }
        cut(cluster, cut_links)?;
        Ok(injected)
    }
}

impl Injected {
    /// Undoes the fault. Returns the monitors that do not run, for the caller to start.
    pub(super) fn repair(self, cluster: &mut Cluster) -> Result<Vec<usize>> {
        use MonitorFault::{DiskFailed, DiskFull, Pause, PowerCut};
        drop(self.frozen);
        cut(cluster, BTreeSet::new())?;
        for index in &self.victims {
            let monitor = &mut cluster.monitors[*index];
            if self.fault == Pause {
                monitor.process.signal(Signal::CONT)?;
            }
            // It may be about to exit.
            if self.fault.may_exit() && monitor.process.pid().is_some() {
                monitor.process.stop(Signal::KILL)?;
            }
            if self.fault == DiskFull {
                monitor.disk.free()?;
            }
            if matches!(self.fault, DiskFailed | PowerCut) {
                monitor.disk.remount()?;
            }
        }
        self.killed_osds.iter().try_for_each(|name| cluster.start_daemon(name))?;
        Ok(self
            .victims
            .into_iter()
            .filter(|index| cluster.monitors[*index].process.pid().is_none())
            .collect())
    }
}

impl fmt::Display for MonitorFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// Returns the selected links between the hosts of a cluster with this many monitors.
fn links(monitors: usize, is_selected: impl Fn(usize, usize) -> bool) -> BTreeSet<Link> {
    let slots = || 0..monitors + 3;
    let all = slots().flat_map(|from| slots().map(move |to| (from, to)));
    all.filter(|(from, to)| from != to && is_selected(*from, *to)).collect()
}

/// Blocks exactly these links, and checks that they drop packets.
fn cut(cluster: &mut Cluster, links: BTreeSet<Link>) -> Result<()> {
    cluster.network.block(links.clone())?;
    if !links.is_empty() {
        let slots: Vec<usize> = (0..=cluster.client_slot()).collect();
        ensure!(cluster.network.dead_links(&slots)?.is_superset(&links), "blocked links carry packets");
    }
    Ok(())
}

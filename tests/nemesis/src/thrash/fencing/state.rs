//! The states in which a monitor behaves differently: how each is entered, observed and ended.

use std::fmt;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use mon_interop::process::Process;
use moncluster_wait as wait;
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;
use serde_json::{Value, json};

use super::flood::Flood;
use super::sessions::{self, Sessions};
use super::{Quorum, REPLY_TIMEOUT, ask_monitor, pause};
use crate::admin::{Admin, items};
use crate::cluster::{Cluster, Kind, RECOVERY_TIMEOUT};
use crate::fault::{Class, Fault, clocks};

/// A state of the monitors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum State {
    /// The leader's disk is down to `mon_data_avail_crit`.
    LowDiskLeader,
    /// All disks are down to `mon_data_avail_crit`.
    LowDisk,
    /// All disks are frozen most of the time.
    SlowDisk,
    /// A peon does a full sync.
    Sync,
    /// Every moncluster monitor is at `mon_sessions_max`, and the MDS and the new writers need new sessions.
    SessionLimit,
    /// One election follows another.
    Election,
    /// The clock of a moncluster monitor, if possible the leader, is 8 hours behind. It then jumps 8 hours ahead.
    ClockJump,
    /// Every moncluster monitor is at its limit of pending operations.
    Overload,
    /// The OSD map is paused after a shrink of the monmap. Only in a native quorum.
    Pause,
}

/// A state that has been entered.
pub(super) enum Active {
    LowDisk {
        victims: Vec<usize>,
        /// The victims that `MON_DISK_CRIT` has not named yet.
        unreported: Vec<usize>,
    },
    SlowDisk(Fault),
    /// The slow disk of the monitor that syncs.
    Sync(Fault),
    SessionLimit(Sessions),
    /// The number of elections that were caused.
    Election(usize),
    /// The monitor whose clock is behind.
    ClockJump(usize),
    /// Slow disks keep the flood's commands pending.
    Overload(Flood, Fault),
    Pause,
}

/// Monitors round less free space than this down to 5 %, the default of `mon_data_avail_crit`.
const CRITICAL_PERMILLE: u64 = 60;
const LOW_DISK_PERMILLE: u64 = 55;
/// Longer than the hour that a blocklist entry lasts.
const CLOCK_JUMP_S: i64 = 8 * 3600;
/// How long a clock stays ahead: three ticks, each of which could expire blocklist entries.
const AHEAD_TIME: Duration = Duration::from_secs(3);
/// A sync that copies this many config keys one by one outlasts a round.
const SYNC_KEYS: usize = 4000;
const SYNC_PAYLOAD_KEYS: &str = "mon_sync_max_payload_keys";

impl State {
    /// A ceph-mon joins no quorum that is paused.
    pub(super) fn occurs_in(self, quorum: Quorum) -> bool {
        self != Self::Pause || quorum == Quorum::Native
    }

    /// Stores what the state needs in a new cluster.
    pub(super) fn populate(self, admin: &Admin) -> Result<()> {
        if self == Self::Sync {
            let set = |key| json!({"prefix": "config-key set", "key": format!("sync/{key}"), "val": "1"});
            admin.run_all((0..SYNC_KEYS).map(set), 100)?;
        } else if self == Self::SessionLimit {
            sessions::create_keys(admin)?;
        }
        Ok(())
    }

    /// Does what must precede the start of the round's clients.
    pub(super) fn prepare(self, cluster: &mut Cluster) -> Result<()> {
        if self == Self::Pause { pause::prepare(cluster) } else { Ok(()) }
    }

    /// Enters the state, and waits until it shows. `successors` are the clients that will break the locks.
    pub(super) fn enter(self, cluster: &mut Cluster, successors: &[&Process]) -> Result<Active> {
        let leader = cluster.wait_for_quorum()?;
        let all: Vec<_> = cluster.indexes().collect();
        let mut moncluster = all.clone();
        moncluster.retain(|index| cluster.monitors[*index].kind == Kind::Moncluster);
        let mut active = match self {
            Self::LowDiskLeader => Active::LowDisk { victims: vec![leader], unreported: vec![leader] },
            Self::LowDisk => Active::LowDisk { victims: all.clone(), unreported: all },
            Self::SlowDisk => Active::SlowDisk(inject(Class::DiskSlow, cluster, all)?),
            Self::Sync => Active::Sync(start_slow_sync(cluster, (leader + 2) % all.len())?),
            Self::SessionLimit => Active::SessionLimit(Sessions::take_all(cluster, moncluster, successors)?),
            Self::Election => Active::Election(0),
            Self::ClockJump => {
                let victim = if moncluster.contains(&leader) { leader } else { moncluster[0] };
                cluster.monitors[victim].set_clock(-CLOCK_JUMP_S)?;
                Active::ClockJump(victim)
            }
            Self::Overload => {
                let disks = inject(Class::DiskSlow, cluster, all)?;
                Active::Overload(Flood::start(cluster, &moncluster), disks)
            }
            Self::Pause => pause::enter(cluster).map(|()| Active::Pause)?,
        };
        let mut last = String::new();
        let shown = wait::until("the state to show", RECOVERY_TIMEOUT, || {
            cluster.check_processes(&[])?;
            Ok(active.observe(cluster).map_err(|why| last = format!("{why:#}")).ok())
        });
        shown.with_context(|| format!("last seen: {last}"))?;
        Ok(active)
    }
}

impl Active {
    /// Keeps the state up, and fails unless the monitors show it.
    pub(super) fn observe(&mut self, cluster: &mut Cluster) -> Result<()> {
        match self {
            Self::LowDisk { victims, unreported } => {
                for index in victims.iter() {
                    let free = cluster.monitors[*index].disk.leave_free(LOW_DISK_PERMILLE)?;
                    // ceph-mon frees space whenever it compacts its store, and its disk is then filled again.
                    ensure!(
                        free < CRITICAL_PERMILLE || cluster.monitors[*index].kind == Kind::CephMon,
                        "{} had {free} thousandths free",
                        cluster.describe(*index)
                    );
                }
                // Under a ceph-mon leader, the check can vanish for a moment while a disk stays low.
                if !unreported.is_empty() {
                    let low = low_disks(cluster)?;
                    unreported.retain(|index| !low.contains(index));
                }
                ensure!(unreported.is_empty(), "MON_DISK_CRIT has not named the ranks {unreported:?}");
            }
            Self::SlowDisk(disks) => ensure!(disks.is_active(cluster)?, "a disk is fast"),
            Self::Sync(disk) => ensure_syncing(cluster, disk.victims[0])?,
            Self::SessionLimit(sessions) => sessions.fill(cluster)?,
            Self::Election(count) => {
                cause_election(cluster, *count % cluster.monitors.len())?;
                *count += 1;
            }
            Self::ClockJump(victim) => wait_for_clock(cluster, *victim, -CLOCK_JUMP_S)?,
            Self::Overload(flood, _) => flood.observe(cluster)?,
            Self::Pause => ensure!(pause::is_paused(cluster)?, "the OSD map is not paused"),
        }
        Ok(())
    }

    /// Ends the state, and waits for a quorum of all monitors.
    pub(super) fn end(self, cluster: &mut Cluster) -> Result<()> {
        match self {
            Self::LowDisk { victims, .. } => {
                victims.iter().try_for_each(|index| cluster.monitors[*index].disk.free())?;
                cluster.wait_for("MON_DISK_CRIT to clear", |cluster| {
                    ensure!(low_disks(cluster)?.is_empty(), "it is raised");
                    Ok(())
                })?;
            }
            Self::SlowDisk(disks) => drop(disks.repair(cluster)?),
            Self::Sync(disk) => {
                let unset = json!({"prefix": "config unset", "var": SYNC_PAYLOAD_KEYS});
                ask_others(cluster, disk.victims[0], &unset)?;
                disk.repair(cluster)?;
            }
            Self::SessionLimit(sessions) => drop(sessions),
            Self::Election(_) => {}
            Self::ClockJump(victim) => {
                cluster.monitors[victim].set_clock(CLOCK_JUMP_S)?;
                wait_for_clock(cluster, victim, CLOCK_JUMP_S)?;
                wait::hold(AHEAD_TIME);
                clocks::correct(cluster, &[victim])?;
            }
            Self::Overload(flood, disks) => {
                drop(flood);
                disks.repair(cluster)?;
            }
            Self::Pause => pause::end(cluster)?,
        }
        cluster.wait_for_quorum().map(drop)
    }
}

/// Injects a fault whose class makes no random choice.
fn inject(class: Class, cluster: &mut Cluster, victims: Vec<usize>) -> Result<Fault> {
    Fault::inject(class, cluster, victims, &mut ChaCha12Rng::seed_from_u64(0))
}

/// Returns the indexes of the monitors that `MON_DISK_CRIT` names.
fn low_disks(cluster: &Cluster) -> Result<Vec<usize>> {
    let health = cluster.admin.run(&json!({"prefix": "health", "detail": "detail", "format": "json"}))?;
    let health: Value = serde_json::from_slice(&health)?;
    let is_named = |index: &usize| {
        let start = format!("mon.{} ", cluster.monitors[*index].name);
        let lines = items(&health["checks"]["MON_DISK_CRIT"]["detail"]);
        lines.filter_map(|line| line["message"].as_str()).any(|line| line.starts_with(&start))
    };
    Ok(cluster.indexes().filter(is_named).collect())
}

/// Recreates a monitor with an empty store, and slows its disk down. Its full sync copies one key at a time.
fn start_slow_sync(cluster: &mut Cluster, victim: usize) -> Result<Fault> {
    cluster.wait_for("the Paxos log to be trimmed", |cluster| {
        let paxos = &cluster.admin.json("report")?["paxos"];
        ensure!(paxos["first_committed"].as_u64() > Some(1), "{paxos}");
        Ok(())
    })?;
    ask_others(cluster, victim, &json!({"prefix": "config set", "var": SYNC_PAYLOAD_KEYS, "val": ["1"]}))?;
    let stopped = inject(Class::Wipe, cluster, vec![victim])?.repair(cluster)?;
    // A ceph-mon leader needs 15 s for this, which is most of the sync's time.
    cluster.wait_for("a quorum of the others", |cluster| {
        let quorum = &status(cluster, (victim + 1) % cluster.monitors.len())?["quorum"];
        ensure!(items(quorum).count() == cluster.monitors.len() - 1, "the quorum is {quorum}");
        Ok(())
    })?;
    stopped.into_iter().try_for_each(|index| cluster.start(index))?;
    cluster.wait_for("the sync to start", |cluster| ensure_syncing(cluster, victim))?;
    inject(Class::DiskSlow, cluster, vec![victim])
}

fn ask_others(cluster: &Cluster, except: usize, command: &Value) -> Result<()> {
    cluster
        .indexes()
        .filter(|index| *index != except)
        .try_for_each(|index| ask_monitor(cluster, index, command).map(drop))
}

fn ensure_syncing(cluster: &Cluster, index: usize) -> Result<()> {
    let state = &status(cluster, index)?["state"];
    ensure!(state == "synchronizing", "{} is {state}", cluster.describe(index));
    Ok(())
}

/// Lets a monitor leave the quorum and return, and waits until its election epoch has risen.
fn cause_election(cluster: &mut Cluster, index: usize) -> Result<()> {
    let epoch = |cluster: &Cluster| status(cluster, index)?["election_epoch"].as_u64().context("no epoch");
    let before = epoch(cluster)?;
    // The last monitor may not be back yet, so this one may take the majority with it.
    ask_monitor(cluster, index, &json!({"prefix": "quorum exit", "yes_i_really_mean_it": true}))?;
    cluster.wait_for("a monitor to leave the quorum", |cluster| {
        let state = &status(cluster, index)?["state"];
        ensure!(state != "leader" && state != "peon", "{} is {state}", cluster.describe(index));
        Ok(())
    })?;
    ask_monitor(cluster, index, &json!({"prefix": "quorum enter"}))?;
    cluster.wait_for("an election", |cluster| {
        ensure!(epoch(cluster)? > before, "the epoch is still {before}");
        Ok(())
    })
}

fn wait_for_clock(cluster: &Cluster, index: usize, offset_s: i64) -> Result<()> {
    let what = format!("the clock of {} to be off by {offset_s} s", cluster.describe(index));
    wait::until(&what, REPLY_TIMEOUT, || Ok(clocks::has_offset(cluster, index, offset_s).then_some(())))
}

fn status(cluster: &Cluster, index: usize) -> Result<Value> {
    Ok(serde_json::from_slice(&ask_monitor(
        cluster,
        index,
        &json!({"prefix": "mon_status", "format": "json"}),
    )?)?)
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

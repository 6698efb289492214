//! The faults of monitors, their disks and their network, for the nemesis and the thrash.

mod class;
pub(crate) mod clocks;
mod rejoin;
mod replace;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use mon_interop::process::was_killed;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;
use serde_json::json;

pub(crate) use self::class::Class;
use crate::cluster::Cluster;
use crate::daemons::site_of;
use crate::disk::{FileSystem, Frozen, Slow};
use crate::network::{LINK_DELAY, Link};

/// An injected fault.
#[derive(Debug)]
pub(crate) struct Fault {
    /// A description, with the names of the affected monitors.
    pub(crate) what: String,
    /// The indexes of the affected monitors.
    pub(crate) victims: Vec<usize>,
    state: State,
    /// The election epoch before a peon was restarted during the fault.
    rejoined_after: Option<u64>,
}

/// The state needed to verify a fault and to undo it.
#[derive(Debug)]
enum State {
    /// The victims do not run, and neither do these OSDs.
    Dead(Vec<String>),
    Paused,
    Cut(BTreeSet<Link>),
    Distant,
    Full,
    Failed,
    Slow(Vec<Slow>),
    Hung(Frozen),
    ClockSkew(Vec<(usize, i64)>),
    /// The monmap has changed, and there is nothing to undo.
    Changed,
}

/// A synced write that takes this long counts as delayed.
const SLOW_WRITE: Duration = Duration::from_millis(100);
/// On a slow disk, such a write occurs at least once per period.
const SLOW_PERIOD: Duration = Duration::from_secs(1);
/// An exit code of docs/reference/exit-codes.md.
const NO_SPACE: i32 = 25;

impl Fault {
    /// Injects a fault at one victim, or at several if the class [allows that](Class::hits_a_minority).
    pub(crate) fn inject(
        class: Class,
        cluster: &mut Cluster,
        mut victims: Vec<usize>,
        rng: &mut ChaCha12Rng,
    ) -> Result<Self> {
        let (victim, count, monitors) = (victims[0], cluster.monitors.len(), slots(cluster));
        let chosen: Vec<usize> = victims.iter().map(|index| monitors[*index]).collect();
        let (is_victim, is_monitor) = (|slot| chosen.contains(&slot), |slot| monitors.contains(&slot));
        // The tiebreaker is in no data site.
        let site = site_of(victim) % 2;
        let site_of_slot = |slot: usize| if slot < count { site_of(slot) } else { slot - count };
        let mut what = None;
        let state = match class {
            Class::Kill => kill(cluster, &victims)?,
            Class::Stop => {
                let ended = cluster.monitors[victim].process.stop(Signal::TERM)?;
                ensure!(ended.success(), "after SIGTERM it exited with {ended}");
                State::Dead(Vec::new())
            }
            Class::Pause => signal(cluster, &victims, Signal::STOP).map(|()| State::Paused)?,
            Class::PowerCut => {
                victims = cluster.indexes().map(|index| (victim + index) % count).collect();
                let dead = kill(cluster, &victims)?;
                match cluster.file_system {
                    FileSystem::Small => dead,
                    FileSystem::Journaled | FileSystem::Large => fail_disks(cluster, &victims)?,
                }
            }
            Class::Wipe => {
                cluster.save_monmap()?;
                let dead = kill(cluster, &victims)?;
                cluster.mkfs(&cluster.monitors[victim], &[])?;
                dead
            }
            Class::ForceSync => {
                // Releases differ in the name of the confirmation.
                let force = json!({"prefix": "sync_force", "validate": "--yes-i-really-mean-it", "yes_i_really_mean_it": true});
                let output = String::from_utf8(cluster.ask(victim, &force)?)?;
                ensure!(output.contains("forcing store sync"), "sync_force: {output}");
                kill(cluster, &victims)?
            }
            Class::DiskHung => State::Hung(cluster.monitors[victim].disk.freeze()?),
            Class::DiskFull => {
                // The monitor can free space at the same time, so a write may still succeed.
                victims.iter().try_for_each(|index| cluster.monitors[*index].disk.fill().map(drop))?;
                State::Full
            }
            Class::DiskFailed => fail_disks(cluster, &victims)?,
            Class::DiskSlow => slow_disks(cluster, &victims, Duration::from_millis(250)),
            Class::AllSlow => {
                victims = cluster.indexes().collect();
                slow_disks(cluster, &victims, Duration::from_secs(2))
            }
            Class::Partition => split(cluster, is_victim, |slot| is_monitor(slot) && !is_victim(slot))?,
            Class::Isolate => split(cluster, is_victim, |_| true)?,
            Class::Deaf => cut(cluster, |from, to| is_monitor(from) && is_victim(to))?,
            Class::Mute => cut(cluster, |from, to| is_victim(from) && is_monitor(to))?,
            Class::OneWay => {
                return Self::inject(
                    if rng.random() { Class::Deaf } else { Class::Mute },
                    cluster,
                    victims,
                    rng,
                );
            }
            Class::OneLink => {
                let other = (victim + rng.random_range(1..count)) % count;
                victims.push(other);
                split(cluster, is_victim, |slot| slot == monitors[other])?
            }
            Class::Distant => {
                victims = cluster.indexes().collect();
                cluster.network.delay_links(&monitors)?;
                State::Distant
            }
            Class::Clock => {
                let (offsets, description) = clocks::skew(cluster, rng)?;
                (victims, what) = (offsets.iter().map(|(index, _)| *index).collect(), Some(description));
                State::ClockSkew(offsets)
            }
            Class::Replace => {
                what = Some(replace::replace(cluster, victim, rng.random())?);
                State::Changed
            }
            Class::Strategy => {
                victims.clear();
                let is_classic = cluster.admin.json("mon dump")?["election_strategy"] == 1;
                let strategy = if is_classic { "connectivity" } else { "classic" };
                cluster.admin.run(&json!({"prefix": "mon set election_strategy", "strategy": strategy}))?;
                State::Changed
            }
            Class::SiteLoss => {
                victims = cluster.indexes().filter(|index| site_of(*index) == site).collect();
                kill(cluster, &victims)?;
                let slot = cluster.osd_slot(site);
                let osds = cluster.daemons.iter_mut().filter(|daemon| daemon.slot == slot);
                let names = osds.map(|osd| osd.process.stop(Signal::KILL).map(|_| osd.process.name.clone()));
                State::Dead(names.collect::<Result<_>>()?)
            }
            Class::SiteSplit => {
                victims.clear();
                split(cluster, |slot| site_of_slot(slot) == 0, |slot| site_of_slot(slot) == 1)?
            }
            Class::SiteLink => split(cluster, is_victim, |slot| site_of_slot(slot) == 1 - site)?,
        };
        let names: Vec<_> = victims.iter().map(|index| cluster.monitors[*index].name.as_str()).collect();
        let what = what.unwrap_or_else(|| format!("{class} at {}", names.join(", ")));
        let mut fault = Self { what, victims, state, rejoined_after: None };
        if matches!(class, Class::Distant | Class::AllSlow) {
            let (peon, epoch) = rejoin::restart_peon(cluster, rng)?;
            fault.what += &format!("; {} restarted", cluster.monitors[peon].name);
            fault.rejoined_after = Some(epoch);
        }
        Ok(fault)
    }

    /// Returns whether the fault is observably active. The victims must run moncluster.
    pub(crate) fn is_active(&self, cluster: &mut Cluster) -> Result<bool> {
        let mut victims = self.victims.iter().map(|index| &cluster.monitors[*index]);
        Ok(match &self.state {
            State::Dead(_) => victims.all(|victim| victim.process.pid().is_none()),
            State::Paused => victims.all(|victim| victim.process.state() == Some('T')),
            State::Cut(links) => cluster.network.dead_links(&cluster.network.slots())? == *links,
            State::Distant => {
                let start = Instant::now();
                cluster.network.dead_links(&slots(cluster))?.is_empty() && start.elapsed() >= LINK_DELAY
            }
            // Also fill the space that the monitor has freed meanwhile.
            State::Full => victims.all(|victim| matches!(victim.disk.fill(), Ok(true))),
            State::Failed => victims.all(|victim| victim.disk.write_latency().is_err()),
            State::Slow(_) => {
                for victim in victims {
                    let start = Instant::now();
                    while victim.disk.write_latency()? < SLOW_WRITE {
                        if start.elapsed() > SLOW_PERIOD * 3 {
                            return Ok(false);
                        }
                    }
                }
                true
            }
            State::Hung(_) => victims
                .all(|victim| victim.status(&cluster.network).is_ok_and(|status| status["ready"] == false)),
            State::ClockSkew(offsets) => {
                offsets.iter().all(|(index, offset)| clocks::has_offset(cluster, *index, *offset))
            }
            State::Changed => true,
        })
    }

    /// Undoes the fault. Returns the monitors that do not run, for the caller to start.
    pub(crate) fn repair(self, cluster: &mut Cluster) -> Result<Vec<usize>> {
        let Self { mut victims, state, rejoined_after, .. } = self;
        rejoined_after.into_iter().try_for_each(|epoch| rejoin::check_elections(cluster, epoch))?;
        match state {
            State::Dead(osds) => osds.iter().try_for_each(|name| cluster.start_daemon(name))?,
            State::Paused => signal(cluster, &victims, Signal::CONT)?,
            State::Cut(_) => {
                cluster.network.block(BTreeSet::new())?;
                let dead = cluster.network.dead_links(&slots(cluster))?;
                ensure!(dead.is_empty(), "links are still dead: {dead:?}");
            }
            State::Distant => cluster.network.restore_links(&slots(cluster))?,
            State::Full => {
                for index in &victims {
                    let victim = &mut cluster.monitors[*index];
                    victim.disk.free()?;
                    if let Some(ended) = victim.process.exit_status()? {
                        ensure!(
                            ended.code() == Some(NO_SPACE),
                            "on a full disk mon.{} exited with {ended}",
                            victim.name
                        );
                    }
                }
            }
            State::Failed => {
                for index in &victims {
                    cluster.monitors[*index].process.kill();
                    cluster.monitors[*index].disk.remount()?;
                }
            }
            State::Slow(disks) => {
                for disk in disks {
                    ensure!(disk.end()? > 0, "a slow disk was never frozen");
                }
            }
            State::Hung(frozen) => drop(frozen),
            State::ClockSkew(_) => clocks::correct(cluster, &victims)?,
            State::Changed => {}
        }
        victims.retain(|index| cluster.monitors[*index].process.pid().is_none());
        Ok(victims)
    }
}

fn slots(cluster: &Cluster) -> Vec<usize> {
    cluster.monitors.iter().map(|member| member.slot).collect()
}

fn signal(cluster: &Cluster, victims: &[usize], signal: Signal) -> Result<()> {
    victims.iter().try_for_each(|index| cluster.monitors[*index].process.signal(signal))
}

fn kill(cluster: &mut Cluster, victims: &[usize]) -> Result<State> {
    signal(cluster, victims, Signal::KILL)?;
    for index in victims {
        let ended = cluster.monitors[*index].process.reap()?;
        ensure!(was_killed(ended), "{} was killed, but exited with {ended}", cluster.describe(*index));
    }
    Ok(State::Dead(Vec::new()))
}

fn fail_disks(cluster: &Cluster, victims: &[usize]) -> Result<State> {
    victims.iter().try_for_each(|index| cluster.monitors[*index].disk.fail()).map(|()| State::Failed)
}

fn slow_disks(cluster: &Cluster, victims: &[usize], frozen_time: Duration) -> State {
    State::Slow(victims.iter().map(|index| cluster.monitors[*index].disk.slow(frozen_time)).collect())
}

/// Blocks the links between two groups of slots, in both directions.
fn split(cluster: &mut Cluster, one: impl Fn(usize) -> bool, other: impl Fn(usize) -> bool) -> Result<State> {
    cut(cluster, |from, to| one(from) && other(to) || one(to) && other(from))
}

/// Blocks exactly the selected links, and checks that they drop packets.
fn cut(cluster: &mut Cluster, is_selected: impl Fn(usize, usize) -> bool) -> Result<State> {
    let links = cluster.network.links(is_selected);
    cluster.network.block(links.clone())?;
    ensure!(
        cluster.network.dead_links(&cluster.network.slots())?.is_superset(&links),
        "blocked links carry packets"
    );
    Ok(State::Cut(links))
}

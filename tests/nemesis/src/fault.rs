//! The faults, and the checks that each really took effect.

mod class;

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;
use serde_json::{Value, json};

pub(crate) use self::class::Class;
use crate::cluster::Cluster;
use crate::disk::{Frozen, Slow};
use crate::network::{LINK_DELAY, Link};
use crate::process::was_killed;
use crate::rejoin;

/// An active fault.
#[derive(Debug)]
pub(crate) struct Fault {
    /// A description, with the names of the affected monitors.
    pub(crate) what: String,
    /// Minimum duration.
    pub(crate) duration: Duration,
    /// Whether clients must be served during the fault. If so, it lasts until they are.
    pub(crate) served: bool,
    state: State,
}

/// The state needed to verify the fault and to undo it.
#[derive(Debug)]
enum State {
    Dead(Vec<usize>),
    Stopped(Vec<usize>),
    Cut(BTreeSet<Link>),
    Full(Vec<usize>),
    Slow(Vec<(usize, Slow)>),
    Hung {
        index: usize,
        _frozen: Frozen,
    },
    ClockSkew(Vec<(usize, i64)>),
    Replaced,
    Distant,
    /// A peon was restarted during another fault, after this election epoch.
    Rejoined(Box<Fault>, u64),
}

/// A leader that is paused for less than this is not replaced.
const FAILOVER_TIME: Duration = Duration::from_secs(1);
/// Tolerance in seconds between a clock and the time that it was set to.
const CLOCK_TOLERANCE_S: i64 = 4;
/// A synced write that takes this long counts as delayed.
const SLOW_WRITE: Duration = Duration::from_millis(100);
/// On a slow disk, such a write occurs at least once per period.
const SLOW_PERIOD: Duration = Duration::from_secs(1);
/// Exit codes of docs/reference/exit-codes.md.
const NO_SPACE: i32 = 25;
const REMOVED: i32 = 40;

/// Injects a fault. Returns `None` if it did not take effect; then no fault is active.
pub(crate) fn inject(class: Class, cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<Option<Fault>> {
    match class {
        Class::Kill => {
            let victims = minority(cluster, rng);
            kill(cluster, victims, 800)
        }
        Class::PowerCut => {
            let mut all: Vec<usize> = (0..cluster.members.len()).collect();
            all.shuffle(rng);
            kill(cluster, all, 0)
        }
        Class::Pause => pause(cluster, rng),
        Class::Partition => {
            let few = minority(cluster, rng);
            let what = format!("{} cut off from the others", names(cluster, &few));
            let apart = |from: usize, to: usize| few.contains(&from) != few.contains(&to);
            cut(cluster, what, apart)
        }
        Class::OneWay => {
            let one = victim(cluster, rng);
            let deaf = rng.random();
            let what =
                format!("{} {}", names(cluster, &[one]), if deaf { "cannot receive" } else { "cannot send" });
            cut(cluster, what, |from, to| if deaf { to == one } else { from == one })
        }
        Class::OneLink => {
            let one = victim(cluster, rng);
            let others: Vec<usize> = (0..cluster.members.len()).filter(|index| *index != one).collect();
            let other = *others.choose(rng).context("a cluster of one")?;
            let what = format!("no link between {}", names(cluster, &[one, other]));
            cut(cluster, what, |from, to| [from, to] == [one, other] || [from, to] == [other, one])
        }
        Class::DiskFull => fill(cluster, rng),
        Class::DiskSlow => {
            let victims = minority(cluster, rng);
            slow(cluster, victims, Duration::from_millis(250))
        }
        Class::DiskHung => {
            let one = victim(cluster, rng);
            let what = format!("hung disk at {}", names(cluster, &[one]));
            let state = State::Hung { index: one, _frozen: cluster.members[one].disk.freeze()? };
            let fault = Fault { what, duration: Duration::ZERO, served: true, state };
            let has_left = || Ok(fault.is_active(cluster)?.then_some(()));
            wait::until("the monitor to leave the quorum", Duration::from_secs(30), has_left)?;
            Ok(Some(fault))
        }
        Class::AllSlow => {
            let all = (0..cluster.members.len()).collect();
            let fault = slow(cluster, all, Duration::from_secs(2))?;
            fault.map(|fault| restart_peon(cluster, rng, fault, Duration::from_secs(10))).transpose()
        }
        Class::Distant => {
            let slots = slots(cluster);
            cluster.network.delay_links(&slots)?;
            let what = format!("round trips of {} ms", 2 * LINK_DELAY.as_millis());
            let fault = Fault { what, duration: Duration::ZERO, served: true, state: State::Distant };
            restart_peon(cluster, rng, fault, Duration::from_secs(2)).map(Some)
        }
        Class::Clock => set_clocks(cluster, rng),
        Class::Replace => replace(cluster, rng),
    }
}

impl Fault {
    /// Returns whether the fault is observably still active.
    pub(crate) fn is_active(&self, cluster: &mut Cluster) -> Result<bool> {
        Ok(match &self.state {
            State::Dead(victims) => {
                victims.iter().all(|index| cluster.members[*index].process.pid().is_none())
            }
            State::Stopped(victims) => {
                victims.iter().all(|index| cluster.members[*index].process.state() == Some('T'))
            }
            State::Cut(links) => dead_links(cluster)? == *links,
            State::Full(victims) => {
                // Also fill the space that the monitor has freed meanwhile.
                victims
                    .iter()
                    .map(|index| cluster.members[*index].disk.fill())
                    .all(|full| matches!(full, Ok(true)))
            }
            State::Slow(victims) => {
                for (index, _) in victims {
                    let start = Instant::now();
                    while cluster.members[*index].disk.write_latency()? < SLOW_WRITE {
                        if start.elapsed() > SLOW_PERIOD * 3 {
                            return Ok(false);
                        }
                    }
                }
                true
            }
            State::Hung { index, .. } => {
                cluster.members[*index].status(&cluster.network).is_ok_and(|status| status["ready"] == false)
            }
            State::ClockSkew(victims) => {
                victims.iter().all(|(index, offset)| has_clock_offset(cluster, *index, *offset))
            }
            State::Replaced => true,
            State::Distant => {
                let start = Instant::now();
                dead_links(cluster)?.is_empty() && start.elapsed() >= LINK_DELAY
            }
            State::Rejoined(during, _) => during.is_active(cluster)?,
        })
    }

    /// Undoes the fault, and restarts the processes that exited because of it.
    pub(crate) fn heal(self, cluster: &mut Cluster) -> Result<()> {
        match self.state {
            State::Dead(victims) => victims.into_iter().try_for_each(|index| cluster.start(index)),
            State::Stopped(victims) => {
                victims.into_iter().try_for_each(|index| cluster.members[index].process.signal(Signal::CONT))
            }
            State::Cut(_) => {
                cluster.network.block(BTreeSet::new())?;
                let dead = dead_links(cluster)?;
                ensure!(dead.is_empty(), "links are still dead: {dead:?}");
                Ok(())
            }
            State::Full(victims) => {
                for index in victims {
                    cluster.members[index].disk.free()?;
                    if let Some(ended) = cluster.members[index].process.exit_status()? {
                        let name = &cluster.members[index].name;
                        ensure!(
                            ended.code() == Some(NO_SPACE),
                            "on a full disk mon.{name} exited with {ended}"
                        );
                        cluster.start(index)?;
                    }
                }
                Ok(())
            }
            State::Slow(victims) => {
                for (index, slow) in victims {
                    ensure!(slow.end()? > 0, "the disk of {} was never frozen", names(cluster, &[index]));
                }
                Ok(())
            }
            State::ClockSkew(victims) => {
                victims.iter().try_for_each(|(index, _)| cluster.members[*index].set_clock(0))?;
                for (index, _) in victims {
                    wait::until("a clock to be right again", Duration::from_secs(30), || {
                        Ok(has_clock_offset(cluster, index, 0).then_some(()))
                    })?;
                }
                Ok(())
            }
            State::Hung { .. } | State::Replaced => Ok(()),
            State::Distant => cluster.network.restore_links(&slots(cluster)),
            State::Rejoined(during, epoch) => {
                rejoin::check_elections(cluster, epoch)?;
                during.heal(cluster)
            }
        }
    }
}

/// Picks a random member, with an extra 50% chance for the leader.
fn victim(cluster: &Cluster, rng: &mut ChaCha12Rng) -> usize {
    let any = rng.random_range(0..cluster.members.len());
    if rng.random() { cluster.leader().unwrap_or(any) } else { any }
}

/// Picks at most as many members as the quorum can lose.
fn minority(cluster: &Cluster, rng: &mut ChaCha12Rng) -> Vec<usize> {
    let size = cluster.members.len();
    let count = rng.random_range(1..=(size - 1) / 2);
    let first = victim(cluster, rng);
    let mut others: Vec<usize> = (0..size).filter(|index| *index != first).collect();
    others.shuffle(rng);
    [first].into_iter().chain(others).take(count).collect()
}

fn names(cluster: &Cluster, members: &[usize]) -> String {
    members.iter().map(|index| cluster.members[*index].name.as_str()).collect::<Vec<_>>().join(", ")
}

fn kill(cluster: &mut Cluster, victims: Vec<usize>, lasts_ms: u64) -> Result<Option<Fault>> {
    victims.iter().try_for_each(|index| cluster.members[*index].process.signal(Signal::KILL))?;
    let ended: Vec<ExitStatus> =
        victims.iter().map(|index| cluster.members[*index].process.reap()).collect::<Result<_>>()?;
    if !ended.iter().all(|ended| was_killed(*ended)) {
        bail!("killed, but exited with {ended:?}");
    }
    let served = victims.len() * 2 < cluster.members.len();
    let what = format!("{} died of signal {}", names(cluster, &victims), Signal::KILL.as_raw());
    Ok(Some(Fault { what, duration: Duration::from_millis(lasts_ms), served, state: State::Dead(victims) }))
}

fn pause(cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<Option<Fault>> {
    let victims = minority(cluster, rng);
    victims.iter().try_for_each(|index| cluster.members[*index].process.signal(Signal::STOP))?;
    let lasts = Duration::from_millis(rng.random_range(300..2500));
    let what = format!("{} stopped for {} ms", names(cluster, &victims), lasts.as_millis());
    let fault =
        Fault { what, duration: lasts, served: lasts > FAILOVER_TIME, state: State::Stopped(victims) };
    wait::until("stopped processes", Duration::from_secs(5), || Ok(fault.is_active(cluster)?.then_some(())))?;
    Ok(Some(fault))
}

/// Returns the blocked links between members.
fn dead_links(cluster: &mut Cluster) -> Result<BTreeSet<Link>> {
    let slots = slots(cluster);
    cluster.network.dead_links(&slots)
}

fn slots(cluster: &Cluster) -> Vec<usize> {
    cluster.members.iter().map(|member| member.slot).collect()
}

/// Restarts a peon during a fault. The quorum must then last for `duration`.
fn restart_peon(
    cluster: &mut Cluster,
    rng: &mut ChaCha12Rng,
    during: Fault,
    duration: Duration,
) -> Result<Fault> {
    let (peon, epoch) = rejoin::restart_peon(cluster, rng)?;
    let what = format!("{}, {} restarted", during.what, names(cluster, &[peon]));
    Ok(Fault { what, duration, served: true, state: State::Rejoined(during.into(), epoch) })
}

fn cut(cluster: &mut Cluster, what: String, apart: impl Fn(usize, usize) -> bool) -> Result<Option<Fault>> {
    let all = 0..cluster.members.len();
    let slot = |index: usize| cluster.members[index].slot;
    let links: BTreeSet<Link> = all
        .clone()
        .flat_map(|from| all.clone().map(move |to| (from, to)))
        .filter(|(from, to)| from != to && apart(*from, *to))
        .map(|(from, to)| (slot(from), slot(to)))
        .collect();
    cluster.network.block(links.clone())?;
    if dead_links(cluster)? != links {
        cluster.network.block(BTreeSet::new())?;
        return Ok(None);
    }
    Ok(Some(Fault { what, duration: Duration::from_millis(1800), served: true, state: State::Cut(links) }))
}

fn fill(cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<Option<Fault>> {
    let victims = minority(cluster, rng);
    let what = format!("disk full at {}", names(cluster, &victims));
    let fault =
        Fault { what, duration: Duration::from_millis(1500), served: true, state: State::Full(victims) };
    if fault.is_active(cluster)? {
        return Ok(Some(fault));
    }
    fault.heal(cluster)?;
    Ok(None)
}

fn slow(cluster: &mut Cluster, victims: Vec<usize>, frozen_time: Duration) -> Result<Option<Fault>> {
    let what = format!("slow disk at {}", names(cluster, &victims));
    let slow =
        victims.into_iter().map(|index| (index, cluster.members[index].disk.slow(frozen_time))).collect();
    let fault = Fault { what, duration: Duration::from_millis(1000), served: true, state: State::Slow(slow) };
    if fault.is_active(cluster)? {
        return Ok(Some(fault));
    }
    fault.heal(cluster)?;
    Ok(None)
}

/// Returns whether a monitor's clock is off by `offset` seconds.
fn has_clock_offset(cluster: &Cluster, index: usize, offset: i64) -> bool {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let wanted = now.as_secs() as i64 + offset;
    let status = cluster.members[index].status(&cluster.network).ok();
    let shown = status.and_then(|status| status["wall_clock"].as_i64());
    shown.is_some_and(|shown| (shown - wanted).abs() <= CLOCK_TOLERANCE_S)
}

fn set_clocks(cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<Option<Fault>> {
    let mut all: Vec<usize> = (0..cluster.members.len()).collect();
    all.shuffle(rng);
    let count = rng.random_range(1..=all.len());
    let offsets: Vec<(usize, i64)> = all[..count]
        .iter()
        .map(|index| {
            let far = [20..60, 60..3600, 3600..86_400 * 30].choose(rng).cloned().unwrap_or(20..60);
            let seconds = rng.random_range(far);
            (*index, if rng.random() { seconds } else { -seconds })
        })
        .collect();
    for (index, offset) in &offsets {
        cluster.members[*index].set_clock(*offset)?;
    }
    let mut what: Vec<String> = offsets
        .iter()
        .map(|(index, offset)| format!("clock of {} off by {offset} s", cluster.members[*index].name))
        .collect();
    // Starting with a wrong clock is a different case from seeing it jump.
    let (restarted, _) = offsets[0];
    if rng.random() {
        cluster.members[restarted].process.signal(Signal::KILL)?;
        cluster.members[restarted].process.reap()?;
        cluster.start(restarted)?;
        what.push(format!("{} restarted", cluster.members[restarted].name));
    }
    let fault = Fault {
        what: what.join(", "),
        duration: Duration::from_millis(1000),
        served: true,
        state: State::ClockSkew(offsets),
    };
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(30) {
        if fault.is_active(cluster)? {
            return Ok(Some(fault));
        }
        wait::hold(Duration::from_millis(50));
    }
    fault.heal(cluster)?;
    Ok(None)
}

fn replace(cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<Option<Fault>> {
    let index = victim(cluster, rng);
    let old = cluster.members[index].name.clone();
    let dead = rng.random();
    if dead {
        cluster.members[index].process.signal(Signal::KILL)?;
        cluster.members[index].process.reap()?;
    }
    let mut new = cluster.next_member()?;
    let address = format!("[v2:{}]", cluster.address(&new));
    cluster.command_ok(&json!({"prefix": "mon learner add", "name": new.name, "addr": address}))?;
    cluster.save_monmap()?;
    cluster.mkfs(&new)?;
    let command = cluster.run_command(&new, &["--mon-learner=true"]);
    new.start(&cluster.network, command)?;
    wait::until("the new member to follow", Duration::from_secs(60), || {
        if let Some(ended) = new.process.exit_status()? {
            bail!("mon.{} exited unexpectedly: {ended}", new.name);
        }
        Ok(new.status(&cluster.network).is_ok_and(|status| status["state"] == "learner").then_some(()))
    })?;
    let swap = json!({"prefix": "mon replace", "voter": old, "learner": new.name});
    let mut last = String::new();
    wait::until("the new member to become a voter", Duration::from_secs(60), || {
        let reply = cluster.command(&swap)?;
        last = reply.message;
        Ok((reply.code == 0).then_some(()))
    })
    .with_context(|| last.clone())?;
    if !dead {
        let ended = cluster.members[index].process.reap()?;
        ensure!(
            ended.code() == Some(REMOVED) || ended.signal().is_none() && ended.success(),
            "replaced mon.{old} exited with {ended}"
        );
    }
    let what = format!("{old} ({}) replaced by {}", if dead { "dead" } else { "alive" }, new.name);
    let map: Value =
        serde_json::from_slice(&cluster.command_ok(&json!({"prefix": "mon dump", "format": "json"}))?)?;
    let members: Vec<&str> =
        map["mons"].as_array().into_iter().flatten().filter_map(|mon| mon["name"].as_str()).collect();
    let happened = members.contains(&new.name.as_str()) && !members.contains(&old.as_str());
    cluster.members[index] = new;
    Ok(happened.then_some(Fault {
        what,
        duration: Duration::from_millis(300),
        served: true,
        state: State::Replaced,
    }))
}

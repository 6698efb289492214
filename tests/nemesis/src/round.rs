//! One round: client load, a fault, its healing, and the checks afterwards.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use mon_client::{Mode, Target};
use mon_sim::history::{Action, History, Key, Operation, Outcome, Value};
use moncluster_wait as wait;
use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha12Rng;
use serde_json::json;

use crate::cluster::Cluster;
use crate::fault::{Class, Fault};
use crate::load::{self, KEYS, Load};

/// The result of a round.
#[derive(Debug, Clone)]
pub(crate) struct RoundSummary {
    /// The fault's class.
    pub(crate) class: Class,
    /// Description of the fault. `None` if it did not take effect, so that the round does not count.
    pub(crate) fault: Option<String>,
    /// Number of operations that got a reply.
    pub(crate) answered: usize,
    /// Number of writes whose outcome is unknown.
    pub(crate) unknown: usize,
    /// The longest time without an acknowledged write.
    pub(crate) gap: Duration,
    /// Time from the end of the fault until the cluster had recovered.
    pub(crate) healed: Duration,
}

/// A failed round.
#[derive(Debug)]
pub(crate) struct RoundFailure {
    /// The violation or error.
    pub(crate) why: anyhow::Error,
    /// The clients' history, as far as it was collected.
    pub(crate) history: Vec<Operation>,
}

/// The final values of the registers of earlier rounds.
pub(crate) type Finals = BTreeMap<Key, Option<Value>>;

/// Number of replies required before a fault begins, and after it has ended.
const REPLIES_MIN: u64 = 20;
/// Timeout for `REPLIES_MIN` replies.
const SERVE_TIMEOUT: Duration = Duration::from_secs(40);
/// Timeout for a fault to show, such as for a monitor with a hung disk to leave the quorum.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(30);
/// A leader that is paused for less than this is not replaced.
const FAILOVER_TIME: Duration = Duration::from_secs(1);
/// Clients per round.
const CLIENTS: usize = 5;

/// Runs a round on a healthy cluster.
pub(crate) fn run(
    cluster: &mut Cluster,
    class: Class,
    number: u64,
    finals: &mut Finals,
    rng: &mut ChaCha12Rng,
) -> Result<RoundSummary, RoundFailure> {
    let runtime = cluster.admin.runtime.clone();
    let first_key = number * KEYS;
    let targets = (0..CLIENTS).map(|client| target(cluster, client)).collect();
    let load = Load::start(&runtime, targets, first_key, rng.random());
    let result = run_fault(cluster, class, &load, rng);
    let (mut history, begun) =
        load.finish(&runtime).map_err(|why| RoundFailure { why, history: Vec::new() })?;
    let checked = result.and_then(|(fault, ended)| {
        cluster.wait_until_settled()?;
        let healed = ended.elapsed();
        for member in 0..cluster.monitors.len() {
            let target = target(cluster, member);
            history.extend(runtime.block_on(load::read_all(target, first_key, CLIENTS + member, begun))?);
        }
        check(&history)?;
        for operation in &history {
            if let Outcome::Held(held) = operation.outcome
                && operation.client >= CLIENTS
            {
                finals.insert(operation.key, held);
            }
        }
        check_finals(cluster, finals)?;
        Ok(RoundSummary {
            class,
            fault,
            answered: history.iter().filter(|operation| operation.outcome != Outcome::Unknown).count(),
            unknown: history.iter().filter(|operation| operation.outcome == Outcome::Unknown).count(),
            gap: longest_gap(&history),
            healed,
        })
    });
    checked.map_err(|why| RoundFailure { why, history })
}

/// Injects and heals the fault, and checks that clients are served before and after. Returns the fault's
/// description and the time when it ended.
fn run_fault(
    cluster: &mut Cluster,
    class: Class,
    load: &Load,
    rng: &mut ChaCha12Rng,
) -> Result<(Option<String>, Instant)> {
    let served = |what: &str| {
        let before = load.acknowledged();
        wait::until(what, SERVE_TIMEOUT, || Ok((load.acknowledged() >= before + REPLIES_MIN).then_some(())))
    };
    served("answers before the fault")?;
    let victims = if class.hits_a_minority() { minority(cluster, rng) } else { vec![victim(cluster, rng)] };
    let fault = Fault::inject(class, cluster, victims, rng)?;
    let effect = format!("the effect of {}", fault.what);
    wait::until(&effect, EFFECT_TIMEOUT, || Ok(fault.is_active(cluster)?.then_some(())))?;
    let duration = duration(class, rng);
    wait::hold(duration);
    if class.must_serve(false) && (class != Class::Pause || duration > FAILOVER_TIME) {
        served("answers from the others").with_context(|| format!("during {}", fault.what))?;
    }
    let what = fault.is_active(cluster)?.then(|| fault.what.clone());
    let stopped = fault.repair(cluster).context("after the fault")?;
    stopped.into_iter().try_for_each(|index| cluster.start(index))?;
    let ended = Instant::now();
    served("answers after the fault")?;
    Ok((what, ended))
}

/// Returns the minimum duration of a fault. It then lasts until the clients are served, if they must be.
fn duration(class: Class, rng: &mut ChaCha12Rng) -> Duration {
    Duration::from_millis(match class {
        Class::PowerCut | Class::DiskHung => 0,
        Class::Replace => 300,
        Class::Kill => 800,
        Class::Pause => rng.random_range(300..2500),
        Class::DiskSlow | Class::Clock => 1000,
        Class::DiskFull => 1500,
        Class::AllSlow => 10_000,
        _ => 2000,
    })
}

/// Picks a random member, with an extra 50% chance for the leader.
fn victim(cluster: &Cluster, rng: &mut ChaCha12Rng) -> usize {
    let any = rng.random_range(0..cluster.monitors.len());
    if rng.random() { cluster.leader().unwrap_or(any) } else { any }
}

/// Picks at most as many members as the quorum can lose.
fn minority(cluster: &Cluster, rng: &mut ChaCha12Rng) -> Vec<usize> {
    let size = cluster.monitors.len();
    let count = rng.random_range(1..=(size - 1) / 2);
    let first = victim(cluster, rng);
    let mut others: Vec<usize> = (0..size).filter(|index| *index != first).collect();
    others.shuffle(rng);
    [first].into_iter().chain(others).take(count).collect()
}

/// Returns a client target with all voters, trying the one at index `first` first.
fn target(cluster: &Cluster, first: usize) -> Target {
    Target {
        // Secure mode costs the clients and the monitors most of two cores.
        modes: vec![Mode::Crc],
        first: Some(first % cluster.monitors.len()),
        connect_timeout: Duration::from_secs(1),
        keepalive: (Duration::from_millis(500), Duration::from_millis(1500)),
        open_timeout: Duration::from_secs(1),
        ..cluster.admin.target.clone()
    }
}

/// Checks that the clients' history is linearizable.
fn check(history: &[Operation]) -> Result<()> {
    let all: History = history.iter().copied().collect();
    let undecided = all.check(|_| false).map_err(|(key, found)| {
        anyhow::anyhow!(
            "{} is not linearizable: {} operations can be ordered, then nothing explains {:?}",
            load::name(key),
            found.explained,
            found.stuck
        )
    })?;
    ensure!(
        undecided.is_empty(),
        "too many unknown outcomes to tell whether {:?} are linearizable",
        undecided.into_iter().map(load::name).collect::<Vec<_>>()
    );
    Ok(())
}

/// Checks that the registers of earlier rounds, which are no longer written, still hold their final values.
fn check_finals(cluster: &Cluster, finals: &Finals) -> Result<()> {
    let dump =
        cluster.admin.run(&json!({"prefix": "config-key dump", "key": "nemesis/", "format": "json"}))?;
    let dump: serde_json::Value = serde_json::from_slice(&dump)?;
    for (key, held) in finals {
        let found = dump[load::name(*key)].as_str().and_then(|text| text.parse().ok()).map(Value);
        ensure!(found == *held, "{} held {held:?} and holds {found:?} now", load::name(*key));
    }
    Ok(())
}

fn longest_gap(history: &[Operation]) -> Duration {
    let mut writes: Vec<Duration> = history
        .iter()
        .filter(|operation| operation.action != Action::Read && operation.outcome != Outcome::Unknown)
        .map(|operation| operation.returned)
        .collect();
    writes.sort_unstable();
    writes.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

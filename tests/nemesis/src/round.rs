//! One round: client load, a fault, its healing, and the checks afterwards.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use mon_sim::history::{Action, History, Key, Operation, Outcome, Value};
use moncluster_wait as wait;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use serde_json::json;

use crate::cluster::Cluster;
use crate::fault::{self, Class};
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
    let runtime = cluster.tools.runtime.clone();
    let first_key = number * KEYS;
    let targets = (0..CLIENTS).map(|client| cluster.target(client)).collect();
    let load = Load::start(&runtime, targets, first_key, rng.random());
    let result = run_fault(cluster, class, &load, rng);
    let (mut history, begun) =
        load.finish(&runtime).map_err(|why| RoundFailure { why, history: Vec::new() })?;
    let checked = result.and_then(|(fault, ended)| {
        cluster.wait_until_settled()?;
        let healed = ended.elapsed();
        for member in 0..cluster.members.len() {
            let target = cluster.target(member);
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
    let fault = fault::inject(class, cluster, rng).with_context(|| format!("fault {class}"))?;
    let mut what = None;
    if let Some(fault) = fault {
        wait::hold(fault.duration);
        if fault.served {
            served("answers from the others").with_context(|| format!("while {}", fault.what))?;
        }
        if fault.is_active(cluster)? {
            what = Some(fault.what.clone());
        }
        fault.heal(cluster).with_context(|| format!("after fault {class}"))?;
    }
    let ended = Instant::now();
    served("answers after the fault")?;
    Ok((what, ended))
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
        cluster.command_ok(&json!({"prefix": "config-key dump", "key": "nemesis/", "format": "json"}))?;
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

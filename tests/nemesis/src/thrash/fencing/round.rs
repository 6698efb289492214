//! One round: two owners are paused, and are fenced while the monitors are in a state. The early owner wakes up as soon
//! as its successor has written. The late one wakes up after the state has ended, so its fence must outlast the state.

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use moncluster_wait as wait;
use serde_json::json;

use super::pair::Pair;
use super::state::{Active, State};
use super::{MDS, ask};
use crate::cluster::{Cluster, RECOVERY_TIMEOUT};

/// How long a state lasts after the MDS and librbd have asked for the fences, if it holds them back.
const HOLD_TIME: Duration = Duration::from_secs(8);
/// The MDS evicts a client that has not released its caps after this many seconds. `session_timeout` leads to the same
/// eviction, but is at least 30 s.
const EVICTION_TIMEOUT_S: &str = "2";

/// Whether the MDS and librbd blocklist the client that they evict, as they do by default.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Blocklisting {
    On,
    Off,
}

/// The result of a round.
pub(super) struct Outcome {
    /// Whether both successors had written before the state ended.
    has_written_in_state: bool,
    /// A description of each file and image, with what a new client has read from it.
    contents: Vec<(String, String)>,
}

/// Runs a round on a healthy cluster, and leaves it healthy.
pub(super) fn run(
    cluster: &mut Cluster,
    name: &str,
    state: Option<State>,
    blocklisting: Blocklisting,
) -> Result<Outcome> {
    state.into_iter().try_for_each(|state| state.prepare(cluster))?;
    let start = |owner| Pair::start(cluster, format!("{name}.{owner}"), blocklisting);
    let (mut early, mut late) = (start("early")?, start("late")?);
    early.pause_owner()?;
    late.pause_owner()?;
    let enter = |state: State| state.enter(cluster, &[early.successor(), late.successor()]);
    let mut active = state.map(enter).transpose().context("cannot enter the state")?;

    configure_mds(cluster, "mds_session_blocklist_on_evict", blocklisting.option())?;
    // The timeout is off at other times, because on a busy machine it would evict clients that run.
    configure_mds(cluster, "mds_cap_revoke_eviction_timeout", EVICTION_TIMEOUT_S)?;
    early.take_over()?;
    late.take_over()?;
    let has_written_in_state = wait_for_fences(cluster, &mut early, &mut late, active.as_mut())?;
    configure_mds(cluster, "mds_cap_revoke_eviction_timeout", "0")?;
    active.into_iter().try_for_each(|active| active.end(cluster)).context("cannot end the state")?;

    let mut contents = Vec::new();
    for (owner, mut pair) in [("early", early), ("late", late)] {
        wait::until(
            &format!("the {owner} successor's writes and its owner's flush"),
            RECOVERY_TIMEOUT,
            || {
                cluster.check_processes(&[])?;
                Ok(pair.wake_owner()?.then_some(()))
            },
        )?;
        let read = pair.read(cluster)?;
        contents.extend(read.into_iter().map(|(kind, content)| (format!("{owner} {kind}"), content)));
    }
    Ok(Outcome { has_written_in_state, contents })
}

/// Waits until both successors have written and the early owner has flushed, or until the state has held that back for
/// [`HOLD_TIME`]. Fails as soon as the state does not hold. Returns whether both successors have written.
fn wait_for_fences(
    cluster: &mut Cluster,
    early: &mut Pair,
    late: &mut Pair,
    mut active: Option<&mut Active>,
) -> Result<bool> {
    let mut asked_at = None;
    wait::until("the evictions and the lock breaks", RECOVERY_TIMEOUT, || {
        cluster.check_processes(&[])?;
        if asked_at.is_none() && early.is_fencing(cluster)? && late.is_fencing(cluster)? {
            asked_at = Some(Instant::now());
        }
        let has_written = early.has_written()? && late.has_written()?;
        let is_complete = early.wake_owner()? && has_written;
        // This comes last, so that the state has outlasted all that was seen above.
        active
            .iter_mut()
            .try_for_each(|active| active.observe(cluster))
            .context("the state does not hold")?;
        Ok(asked_at.filter(|at| is_complete || at.elapsed() > HOLD_TIME).map(|_| has_written))
    })
}

fn configure_mds(cluster: &Cluster, option: &str, value: &str) -> Result<()> {
    let set = json!({"prefix": "config set", "var": option, "val": [value]});
    ask(cluster, MDS, &set).map(drop)
}

impl Blocklisting {
    /// Returns the value of the options that switch it.
    pub(super) fn option(self) -> &'static str {
        match self {
            Self::On => "true",
            Self::Off => "false",
        }
    }
}

impl Outcome {
    /// Returns whether every file and image holds its successor's data.
    pub(super) fn is_intact(&self) -> bool {
        self.contents.iter().all(|(_, content)| content == "fresh")
    }

    /// Returns whether every file and image holds what its owner had buffered.
    pub(super) fn is_all_overwritten(&self) -> bool {
        self.contents.iter().all(|(_, content)| content == "stale")
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.has_written_in_state { "written at once" } else { "held back" })?;
        if self.is_intact() {
            return f.write_str("; intact");
        }
        self.contents.iter().try_for_each(|(what, content)| write!(f, "; {what}: {content}"))
    }
}

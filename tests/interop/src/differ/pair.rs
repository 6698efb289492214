//! Runs a step on both clusters and compares the results.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::batched::Batched;
use super::client::Reply;
use super::side::{Failed, Scope, Side};
use super::state::{self, Mismatch, State};
use super::step::{Event, Step};
use super::stores::Store;
use super::{explained, generator, live, masked, rejected, texts};
use crate::ceph_root::CephRoot;
use crate::cluster::Kind;
use crate::daemons::DAEMON_TIMEOUT;
use crate::runner::World;

/// Without daemons, only ceph-mon's health checks may lag behind a reply.
pub(super) const SETTLE_TIMEOUT: Duration = Duration::from_secs(12);
/// Maximum number of characters of a value in a report.
const SHOWN_MAX: usize = 700;

/// The programs and the mode of both clusters.
#[derive(Debug, Clone, Copy)]
pub(super) struct Setup<'a> {
    pub(super) binary: &'a Path,
    pub(super) ceph_root: &'a CephRoot,
    pub(super) is_live: bool,
    /// Whether a cluster has three monitors instead of one.
    pub(super) is_quorum: bool,
    /// Whether a third cluster gets the writes in batches.
    pub(super) is_batched: bool,
    /// The monitor that is a ceph-mon in both clusters.
    pub(super) mixed: Option<&'a str>,
    /// Names of state fields that are not compared.
    pub(super) ignored: &'a [String],
    /// Whether the messages of replies and health checks are compared too.
    pub(super) compares_texts: bool,
}

impl<'a> Setup<'a> {
    /// Returns the setup of a test case: one monitor on each side, and no daemons.
    pub(super) fn of(world: &'a World) -> Self {
        Self {
            binary: &world.binary,
            ceph_root: &world.ceph_root,
            is_live: false,
            is_quorum: false,
            is_batched: false,
            mixed: None,
            ignored: &[],
            compares_texts: false,
        }
    }

    /// Returns the names of a cluster's monitors.
    pub(super) fn mons(self) -> &'static [&'static str] {
        if self.is_quorum { &["a", "b", "c"] } else { &["a"] }
    }
}

pub(super) enum Outcome {
    Same {
        code: i32,
    },
    /// The replies differ on purpose. A step that moncluster rejects on purpose is not sent to ceph-mon.
    Explained,
    /// The states are still equal, so the run can continue.
    RepliesDiffer(Difference),
    Diverged(Difference),
    /// ceph-mon or one of its daemons crashed or hung, and moncluster did not.
    CephMonCrashed(String),
}

#[derive(Debug)]
pub(super) struct Difference {
    step: Step,
    mismatch: Mismatch,
}

impl Difference {
    /// Whether the stores differ at the end of a seed, which no single step shows.
    pub(super) fn is_of_stores(&self) -> bool {
        self.mismatch.path.starts_with("store ")
    }

    /// Returns a key that is equal for differences that probably have the same cause.
    pub(super) fn kind(&self) -> String {
        let path: String = self.mismatch.path.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        let code =
            |shown: &str| shown.split(' ').next().filter(|_| path == "code").unwrap_or_default().to_owned();
        if path.starts_with("health message") || self.is_of_stores() {
            return path;
        }
        format!(
            "{}: {path} {} {}",
            self.step.name(),
            code(&self.mismatch.moncluster),
            code(&self.mismatch.ceph_mon)
        )
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mismatch { path, moncluster, ceph_mon } = &self.mismatch;
        writeln!(f, "DIFFERENCE in {path} after {:.SHOWN_MAX$}", self.step.to_string())?;
        write!(f, "  ceph-mon:   {ceph_mon:.SHOWN_MAX$}\n  moncluster: {moncluster:.SHOWN_MAX$}")
    }
}

pub(super) struct Pair {
    moncluster: Side,
    ceph_mon: Side,
    batched: Option<Batched>,
    /// The ceph-mon in moncluster's cluster.
    mixed: Option<String>,
    /// Whether daemons run and are not frozen.
    is_live: bool,
    has_daemons: bool,
    pub(super) release: u8,
    /// ceph-mon's command table.
    pub(super) descriptions: Value,
    /// The commands that only read.
    queries: BTreeSet<String>,
    ignored: Vec<String>,
    compares_texts: bool,
    /// The health messages that were reported as different. They stay so for many steps.
    reported: BTreeSet<String>,
}

impl Pair {
    /// Starts both clusters, ready for the first step.
    pub(super) fn start(setup: Setup<'_>) -> Result<Self> {
        let mut pair = Self::launch(setup)?;
        pair.prepare()?;
        Ok(pair)
    }

    /// Starts only the monitors. [`Self::prepare`] must follow.
    pub(super) fn launch(setup: Setup<'_>) -> Result<Self> {
        let (mut ceph_mon, moncluster) =
            (Side::start(setup, Kind::CephMon)?, Side::start(setup, Kind::Moncluster)?);
        let descriptions =
            serde_json::from_str(&ceph_mon.command(json!({"prefix": "get_command_descriptions"}))?)?;
        let (is_live, release, queries) =
            (setup.is_live, setup.ceph_root.release, generator::queries(&descriptions));
        Ok(Self {
            moncluster,
            ceph_mon,
            batched: setup.is_batched.then(|| Batched::start(setup)).transpose()?,
            mixed: setup.mixed.map(str::to_owned),
            is_live,
            has_daemons: is_live,
            release,
            descriptions,
            queries,
            ignored: setup.ignored.to_vec(),
            compares_texts: setup.compares_texts,
            reported: BTreeSet::new(),
        })
    }

    /// Starts the daemons of live mode, and waits until both clusters are in the same state.
    pub(super) fn prepare(&mut self) -> Result<()> {
        if self.is_live {
            live::deploy([&mut self.ceph_mon, &mut self.moncluster], self.release)?;
        }
        match self.settle(Scope::All)? {
            None => Ok(()),
            Some(Mismatch { path, moncluster, ceph_mon }) => {
                bail!("new clusters differ in {path}\n  ceph-mon:   {ceph_mon}\n  moncluster: {moncluster}")
            }
        }
    }

    /// Runs the steps on new clusters and returns the first difference.
    pub(super) fn replay(setup: Setup<'_>, steps: &[Step]) -> Result<Option<Difference>> {
        let mut pair = Self::start(setup)?;
        for step in steps {
            match pair.run(step).with_context(|| step.to_string())? {
                Outcome::Same { .. } | Outcome::Explained => {}
                Outcome::RepliesDiffer(found) | Outcome::Diverged(found) => return Ok(Some(found)),
                Outcome::CephMonCrashed(reason) => {
                    bail!("the cluster on ceph-mon failed at {step}: {reason}")
                }
            }
        }
        Ok(None)
    }

    /// Returns the state that both clusters are in.
    pub(super) fn state(&self) -> &State {
        &self.ceph_mon.state
    }

    /// Returns the encoded CRUSH map.
    pub(super) fn crush_map(&mut self) -> Result<String> {
        self.ceph_mon.command(json!({"prefix": "osd getcrushmap"}))
    }

    /// Returns the states of both clusters as JSON.
    pub(super) fn dump_states(&self) -> Value {
        let dump = |side: &Side| -> Value {
            State::COMMANDS.into_iter().map(|command| (command, side.state.of(command).clone())).collect()
        };
        json!({"ceph-mon": dump(&self.ceph_mon), "moncluster": dump(&self.moncluster)})
    }

    /// Stops a monitor of each cluster after the `last` step, and compares their stores.
    pub(super) fn compare_stores(&mut self, last: &Step) -> Result<Option<Difference>> {
        let found =
            Store::read(&mut self.moncluster.cluster)?.mismatch(&Store::read(&mut self.ceph_mon.cluster)?);
        Ok(found.map(|mismatch| Difference { step: last.clone(), mismatch }))
    }

    /// Copies the logs of each cluster into a subdirectory.
    pub(super) fn save_logs(&self, folder: &Path) -> Result<()> {
        self.ceph_mon.save_logs(&folder.join("ceph-mon"))?;
        self.moncluster.save_logs(&folder.join("moncluster"))
    }

    /// Whether a step with this outcome should have left the state as it was.
    pub(super) fn is_inert(&self, step: &Step, outcome: &Outcome) -> bool {
        matches!(outcome, Outcome::Same { code: ..0 } | Outcome::Explained)
            || self.queries.contains(&step.name())
    }

    pub(super) fn run(&mut self, step: &Step) -> Result<Outcome> {
        self.run_and_compare(step).or_else(|error| {
            let Failed { kind, reason } = error.downcast()?;
            Ok(match kind {
                Kind::CephMon => Outcome::CephMonCrashed(reason),
                Kind::Moncluster => {
                    let mismatch =
                        Mismatch { path: "daemons".into(), moncluster: reason, ceph_mon: "running".into() };
                    Outcome::Diverged(Difference { step: step.clone(), mismatch })
                }
            })
        })
    }

    fn run_and_compare(&mut self, step: &Step) -> Result<Outcome> {
        let difference = |mismatch| Difference { step: step.clone(), mismatch };
        if let Step::Event { event: Event::Flush, .. } = step {
            let batched = self.batched.as_mut().context("this step needs --batched")?;
            self.moncluster.observe(Scope::All)?;
            let found = batched.flush(&self.moncluster.state, &self.ignored)?;
            return Ok(found.map_or(Outcome::Same { code: 0 }, |found| Outcome::Diverged(difference(found))));
        }
        let moncluster = match self.moncluster.run(step) {
            Ok(reply) => reply,
            // A daemon may hang with either monitor. If it does, ceph-mon's failure is the one reported.
            Err(error) if self.is_live && error.is::<Failed>() => {
                return self.ceph_mon.run(step).and(Err(error));
            }
            Err(error) => return Err(error),
        };
        if let Some(batched) = self.batched.as_mut().filter(|_| !self.queries.contains(&step.name())) {
            batched.push(step, &moncluster)?;
        }
        self.is_live &= !matches!(step, Step::Event { event: Event::Freeze, .. });
        if rejected::is_on_purpose(step, &moncluster, &self.moncluster.state)
            && !self.has_run_on_ceph_mon(step)?
        {
            return Ok(Outcome::Explained);
        }
        // Most steps only read, or are rejected by both. If one of those changes anything, the next comparison shows it.
        let is_query = !self.is_live && self.queries.contains(&step.name());
        let ceph_mon = self.ceph_mon.run(step)?;
        if matches!(step, Step::Call { .. })
            && [&moncluster, &ceph_mon].iter().all(|reply| reply.output == "false")
        {
            bail!("the wait timed out on both clusters, so the episode did not reach its state");
        }
        if self.has_daemons && explained::is_unreported_quota(&moncluster, &ceph_mon) {
            return Ok(Outcome::Explained);
        }
        let states = if is_query || (ceph_mon.code < 0 && ceph_mon.code == moncluster.code) {
            None
        } else if (moncluster.code == 0) == (ceph_mon.code == 0) {
            self.settle(self.scope_of(step))?
        } else {
            // The step succeeded on only one side, so waiting for equal states is pointless.
            self.compare_states(Scope::All)?
        };
        let is_site_lost = !self.has_daemons
            && explained::is_site_lost_in_election(
                &step.name(),
                &self.moncluster.state,
                &self.ceph_mon.state,
            );
        Ok(match (compare(step, self.release, self.has_daemons, &moncluster, &ceph_mon), states) {
            (_, Some(found)) if explained::is_freed_memory(&found.path, &found.ceph_mon) => {
                Outcome::CephMonCrashed(format!("{} is a heap address", found.path))
            }
            (_, Some(_)) if is_site_lost => {
                Outcome::CephMonCrashed("its election left a site's monitor out".into())
            }
            (None, None) => match self.compare_texts(&moncluster, &ceph_mon)? {
                Some(mismatch) => Outcome::RepliesDiffer(difference(mismatch)),
                None => Outcome::Same { code: moncluster.code },
            },
            (Some(mismatch), None) => Outcome::RepliesDiffer(difference(mismatch)),
            (Some(mismatch), Some(_)) | (None, Some(mismatch)) => Outcome::Diverged(difference(mismatch)),
        })
    }

    /// Whether a ceph-mon that leads moncluster's cluster has rejected the step with moncluster's message. It still
    /// changes a pool then, so the other cluster needs the step too.
    fn has_run_on_ceph_mon(&mut self, step: &Step) -> Result<bool> {
        if self.mixed.is_none() || step.name() != "mon disable_stretch_mode" {
            return Ok(false);
        }
        let status: Value =
            serde_json::from_str(&self.moncluster.command(json!({"prefix": "quorum_status"}))?)?;
        Ok(status["quorum_leader_name"].as_str() == self.mixed.as_deref())
    }

    /// With `--texts`, returns the first message that differs: the reply's, or that of a health check.
    fn compare_texts(&mut self, moncluster: &Reply, ceph_mon: &Reply) -> Result<Option<Mismatch>> {
        if !self.compares_texts {
            return Ok(None);
        }
        let health = |side: &mut Side| -> Result<Value> {
            let output = side.command(json!({"prefix": "health", "detail": "detail", "format": "json"}))?;
            Ok(serde_json::from_str(&output)?)
        };
        let checks = texts::of_health(&health(&mut self.moncluster)?, &health(&mut self.ceph_mon)?);
        let mut all = texts::of_replies(moncluster, ceph_mon).into_iter().chain(checks);
        Ok(all.find(|found| !found.path.starts_with("health") || self.reported.insert(found.path.clone())))
    }

    /// Returns what to compare after a step. A change outside of that shows with the next command of another service.
    fn scope_of(&self, step: &Step) -> Scope {
        let name = step.name();
        let changes_keys =
            ["osd new", "osd purge", "osd destroy"].iter().any(|start| name.starts_with(start));
        if name.starts_with("osd ") && !changes_keys && !self.is_live { Scope::Osd } else { Scope::All }
    }

    fn compare_states(&mut self, scope: Scope) -> Result<Option<Mismatch>> {
        // moncluster first, so that a crash of ceph-mon does not hide one of moncluster.
        self.moncluster.observe(scope)?;
        self.ceph_mon.observe(scope)?;
        let (moncluster, ceph_mon) = (&self.moncluster.state, &self.ceph_mon.state);
        let epochs = || moncluster.epochs.mismatch(&ceph_mon.epochs, &self.ignored);
        Ok(moncluster.mismatch(ceph_mon, &self.ignored).or_else(epochs))
    }

    /// Waits until the states are equal and, in live mode, idle. Returns what still differs at the timeout.
    fn settle(&mut self, scope: Scope) -> Result<Option<Mismatch>> {
        let mismatch = self.wait_until_equal(scope)?;
        self.moncluster.state.epochs.agree();
        self.ceph_mon.state.epochs.agree();
        Ok(mismatch)
    }

    fn wait_until_equal(&mut self, scope: Scope) -> Result<Option<Mismatch>> {
        let is_first = self.ceph_mon.state.of("health").is_null();
        let mut mismatch = self.compare_states(scope)?;
        let may_lag = |found: &Mismatch| self.has_daemons || found.path.starts_with("health") || is_first;
        if !self.is_live && !mismatch.as_ref().is_some_and(may_lag) {
            return Ok(mismatch);
        }
        let (mut failure, timeout) = (None, if self.is_live { DAEMON_TIMEOUT } else { SETTLE_TIMEOUT });
        let settled = wait::until("equal states", timeout, || {
            match self.find_mismatch() {
                Ok(found) => mismatch = found,
                Err(error) => failure = Some(error),
            }
            Ok((mismatch.is_none() || failure.is_some()).then_some(()))
        });
        failure.map_or_else(|| Ok(settled.err().and(mismatch)), Err)
    }

    /// Returns what differs now, or what a live cluster is still busy with.
    fn find_mismatch(&mut self) -> Result<Option<Mismatch>> {
        let mismatch = self.compare_states(Scope::All)?;
        if mismatch.is_some() || !self.is_live {
            return Ok(mismatch);
        }
        Ok(match (live::activity(&mut self.moncluster)?, live::activity(&mut self.ceph_mon)?) {
            (None, None) => None,
            (moncluster, ceph_mon) => {
                let [moncluster, ceph_mon] =
                    [moncluster, ceph_mon].map(|busy| busy.unwrap_or_else(|| "none".into()));
                Some(Mismatch { path: "activity".into(), moncluster, ceph_mon })
            }
        })
    }
}

fn compare(
    step: &Step,
    release: u8,
    has_daemons: bool,
    moncluster: &Reply,
    ceph_mon: &Reply,
) -> Option<Mismatch> {
    if moncluster.code != ceph_mon.code {
        let [moncluster, ceph_mon] =
            [moncluster, ceph_mon].map(|reply| format!("{} {}", reply.code, reply.message));
        return Some(Mismatch { path: "code".into(), moncluster, ceph_mon });
    }
    let name = step.name();
    let is_wrong = explained::is_garbled(step, release) || explained::is_unfiltered(step);
    if moncluster.code != 0 || explained::has_own_output(&name) || is_wrong {
        return None;
    }
    let [moncluster, ceph_mon] = [moncluster, ceph_mon].map(|reply| match state::parse(&reply.output) {
        Some(json) => masked::mask(&name, json, has_daemons),
        None if masked::COMMANDS.contains(&&*name) => Value::Null,
        None if reply.output.starts_with('<') => state::xml_paths(&reply.output),
        None => reply.output.trim_end().lines().collect(),
    });
    state::mismatch("output", &moncluster, &ceph_mon)
}

//! Runs a step on both clusters and compares the results.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::client::Reply;
use super::side::{Failed, Side};
use super::state::{self, Mismatch, State};
use super::step::Step;
use super::{explained, live};
use crate::cluster::Kind;
use crate::daemons::PATIENCE;
use crate::stock::Stock;

/// Without daemons, only ceph-mon's health checks may lag behind a reply.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(8);
/// How many characters of a value a report shows.
const SHOWN_MAX: usize = 700;

/// What clusters are made of.
#[derive(Debug, Clone, Copy)]
pub(super) struct Setup<'a> {
    pub(super) binary: &'a Path,
    pub(super) stock: &'a Stock,
    pub(super) is_live: bool,
}

pub(super) enum Outcome {
    Same {
        code: i32,
    },
    /// Our monitor rejected the step on purpose, so ceph-mon did not get it.
    Explained,
    /// The states are still equal, so the run can go on.
    RepliesDiffer(Difference),
    Diverged(Difference),
    /// ceph-mon or one of its daemons crashed or hung, and ours did not.
    StockCrashed,
}

#[derive(Debug)]
pub(super) struct Difference {
    step: Step,
    mismatch: Mismatch,
}

impl Difference {
    /// Equal for differences that probably have the same cause.
    pub(super) fn kind(&self) -> String {
        let path: String = self.mismatch.path.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        let code =
            |shown: &str| shown.split(' ').next().filter(|_| path == "code").unwrap_or_default().to_owned();
        format!("{}: {path} {} {}", self.step.name(), code(&self.mismatch.ours), code(&self.mismatch.stock))
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mismatch { path, ours, stock } = &self.mismatch;
        writeln!(f, "DIFFERENCE in {path} after {:.SHOWN_MAX$}", self.step.to_string())?;
        write!(f, "  ceph-mon: {stock:.SHOWN_MAX$}\n  ours:     {ours:.SHOWN_MAX$}")
    }
}

pub(super) struct Pair {
    ours: Side,
    stock: Side,
    is_live: bool,
}

impl Pair {
    pub(super) fn start(setup: Setup<'_>) -> Result<Self> {
        let (stock, ours) = (Side::start(setup, Kind::Stock)?, Side::start(setup, Kind::Ours)?);
        let mut pair = Self { ours, stock, is_live: setup.is_live };
        if setup.is_live {
            live::deploy([&mut pair.stock, &mut pair.ours], setup.stock.release)?;
        }
        match pair.settle()? {
            None => Ok(pair),
            Some(Mismatch { path, ours, stock }) => {
                bail!("new clusters differ in {path}\n  ceph-mon: {stock}\n  ours:     {ours}")
            }
        }
    }

    /// The first difference that these steps show on new clusters.
    pub(super) fn replay(setup: Setup<'_>, steps: &[Step]) -> Result<Option<Difference>> {
        let mut pair = Self::start(setup)?;
        for step in steps {
            match pair.run(step).with_context(|| step.to_string())? {
                Outcome::Same { .. } | Outcome::Explained => {}
                Outcome::RepliesDiffer(found) | Outcome::Diverged(found) => return Ok(Some(found)),
                Outcome::StockCrashed => bail!("the cluster on ceph-mon crashed or hung at {step}"),
            }
        }
        Ok(None)
    }

    /// The state that both clusters are in.
    pub(super) fn state(&self) -> &State {
        &self.stock.state
    }

    /// ceph-mon's command table.
    pub(super) fn command_descriptions(&mut self) -> Result<Value> {
        Ok(serde_json::from_str(&self.stock.ask(json!({"prefix": "get_command_descriptions"}))?)?)
    }

    /// The encoded CRUSH map.
    pub(super) fn crush_map(&mut self) -> Result<String> {
        self.stock.ask(json!({"prefix": "osd getcrushmap"}))
    }

    pub(super) fn run(&mut self, step: &Step) -> Result<Outcome> {
        let difference = |mismatch| Difference { step: step.clone(), mismatch };
        let failure = |error: anyhow::Error| match error.downcast_ref::<Failed>() {
            Some(failed) => {
                let (ours, stock) = (failed.to_string(), "running".to_owned());
                Ok(Outcome::Diverged(difference(Mismatch { path: "daemons".into(), ours, stock })))
            }
            None => Err(error),
        };
        let ours = match self.ours.run(step) {
            Ok(reply) => reply,
            Err(error) => return failure(error),
        };
        if explained::is_rejected_on_purpose(step, &ours) {
            return Ok(Outcome::Explained);
        }
        // Many steps are rejected by both. If one of those changes anything, the next comparison shows it.
        let is_rejected = |stock: &Reply| stock.code < 0 && stock.code == ours.code;
        let stock = self.stock.run(step).and_then(|reply| match is_rejected(&reply) {
            true => Ok(reply),
            false => self.stock.observe().map(|()| reply),
        });
        let stock = match stock {
            Ok(reply) if is_rejected(&reply) => return Ok(Outcome::Same { code: reply.code }),
            Ok(reply) => reply,
            Err(error) if error.is::<Failed>() => return Ok(Outcome::StockCrashed),
            Err(error) => return Err(error),
        };
        let replies = compare(step, &ours, &stock);
        // Where only one has done the step, waiting for equal states is pointless.
        let states = match (ours.code == 0) == (stock.code == 0) {
            true => self.settle(),
            false => self.ours.observe().map(|()| self.ours.state.mismatch(&self.stock.state)),
        };
        Ok(match (replies, states) {
            (_, Err(error)) => return failure(error),
            (None, Ok(None)) => Outcome::Same { code: ours.code },
            (Some(mismatch), Ok(None)) => Outcome::RepliesDiffer(difference(mismatch)),
            (Some(mismatch), Ok(Some(_))) | (None, Ok(Some(mismatch))) => {
                Outcome::Diverged(difference(mismatch))
            }
        })
    }

    /// Waits until the states are equal and, in live mode, at rest. Returns what still differs at the timeout.
    fn settle(&mut self) -> Result<Option<Mismatch>> {
        self.ours.observe()?;
        let mut mismatch = self.ours.state.mismatch(&self.stock.state);
        let may_lag =
            |found: &Mismatch| found.path.starts_with("health") || self.stock.state.of("health").is_null();
        if !self.is_live && !mismatch.as_ref().is_some_and(may_lag) {
            return Ok(mismatch);
        }
        let (mut failure, timeout) = (None, if self.is_live { PATIENCE } else { SETTLE_TIMEOUT });
        let settled = wait::until("equal states", timeout, || {
            match self.look() {
                Ok(found) => mismatch = found,
                Err(error) => failure = Some(error),
            }
            Ok((mismatch.is_none() || failure.is_some()).then_some(()))
        });
        failure.map_or_else(|| Ok(settled.err().and(mismatch)), Err)
    }

    /// What differs now, or keeps a live cluster from being at rest.
    fn look(&mut self) -> Result<Option<Mismatch>> {
        // Not a `Failed`, which would be blamed on our monitor.
        self.stock.observe().or_else(|error| bail!("the cluster on ceph-mon: {error:#}"))?;
        self.ours.observe()?;
        let mismatch = self.ours.state.mismatch(&self.stock.state);
        if mismatch.is_some() || !self.is_live {
            return Ok(mismatch);
        }
        Ok(match (live::activity(&mut self.ours)?, live::activity(&mut self.stock)?) {
            (None, None) => None,
            (ours, stock) => {
                let [ours, stock] = [ours, stock].map(|busy| busy.unwrap_or_else(|| "none".into()));
                Some(Mismatch { path: "activity".into(), ours, stock })
            }
        })
    }
}

fn compare(step: &Step, ours: &Reply, stock: &Reply) -> Option<Mismatch> {
    if ours.code != stock.code {
        let [ours, stock] = [ours, stock].map(|reply| format!("{} {}", reply.code, reply.message));
        return Some(Mismatch { path: "code".into(), ours, stock });
    }
    let name = step.name();
    if ours.code != 0 || explained::has_own_output(&name) {
        return None;
    }
    let [ours, stock] = [ours, stock].map(|reply| match state::parse(&reply.output) {
        Some(json) => state::normalise(&name, json),
        None => reply.output.trim_end().into(),
    });
    state::mismatch("output", &ours, &stock)
}

//! The verdict of `mon preview` against live I/O: each random change is previewed and applied, and then clients write to every PG.

mod changes;
mod clients;
mod live;
mod snapshot;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;
use serde_json::Value;

use self::changes::Change;
use self::live::Live;
use crate::case::preview::mon;
use crate::runner::{World, note};

/// The state of the cluster in which changes are made. Each has a replicated pool, and all but the last an erasure-coded one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Situation {
    /// All PGs are clean, and the OSDs are close to their limit of PGs.
    Crowded,
    /// One OSD is down.
    Degraded,
    /// One OSD is out, and no backfill finishes.
    Backfilling,
    /// One OSD has missed writes, and no recovery finishes.
    Recovering,
    NearlyFull,
    Stretched,
}

const CHANGES: usize = 50;
/// After this many harmless changes the cluster returns to its situation.
const SERIES_MAX: usize = 6;
/// A predicted stall is confirmed after this time.
const PREDICTED_STALL: Duration = Duration::from_secs(20);
/// A stall that was not predicted fails the test, so a slow machine gets more time.
const UNPREDICTED_STALL: Duration = Duration::from_secs(90);

#[derive(Default)]
struct Tally {
    harmless: usize,
    stalls: usize,
    other_harm: usize,
    false_alarms: usize,
    missed: usize,
}

struct Verdict {
    /// Whether `--strict` exits with 0.
    is_safe: bool,
    /// Whether the preview says that I/O stops, or that it has not checked.
    may_stall: bool,
    summary: String,
}

/// No harmful change may be called safe. While all PGs are clean, at most 10 % of the harmless ones may get an alarm.
pub(crate) fn run(world: &World, situation: Situation) -> Result<()> {
    let mut rng = ChaCha12Rng::seed_from_u64(u64::from(world.seed) << 8 | situation as u64);
    let (mut live, mut tally) = (Live::start(world, situation)?, Tally::default());
    let mut series = Vec::new();
    let mut before = live.enter(&mut rng)?;
    while tally.harmless + tally.stalls + tally.other_harm < CHANGES {
        let change = changes::random(&mut rng, situation, &before);
        let Some(verdict) = preview(&live, &change)? else { continue };
        live.run(&change.commands)?;
        let timeout = if verdict.may_stall { PREDICTED_STALL } else { UNPREDICTED_STALL };
        let observed = live.observe(timeout).with_context(|| change.commands.clone())?;
        let mut harm =
            observed.as_ref().map_or_else(|stall| Some(stall.clone()), |after| after.harm_since(&before));
        if harm.is_none() && !verdict.is_safe && situation == Situation::Degraded {
            // Only when the OSD has returned does it show whether the PGs can still become clean.
            harm = live.await_all_osds()?.harm_since(&before);
        }
        let is_missed = harm.is_some() && verdict.is_safe || observed.is_err() && !verdict.may_stall;
        let is_false_alarm = harm.is_none() && !verdict.is_safe && before.is_clean();
        let line = format!(
            "{}: {}; previewed: {}",
            change.commands,
            harm.as_deref().unwrap_or("no harm"),
            verdict.summary
        );
        eprintln!("{situation:?}: {line}");
        if is_missed || is_false_alarm {
            note(format!("{}: {line}", if is_missed { "MISSED" } else { "false alarm" }));
        }
        tally.missed += usize::from(is_missed);
        tally.false_alarms += usize::from(is_false_alarm);
        match (&observed, &harm) {
            (Err(_), _) => tally.stalls += 1,
            (Ok(_), Some(_)) => tally.other_harm += 1,
            (Ok(_), None) => tally.harmless += 1,
        }
        series.push(change);
        before = match observed {
            Ok(after) if harm.is_none() && verdict.is_safe && series.len() < SERIES_MAX => after,
            Ok(_) | Err(_) => {
                series.drain(..).rev().try_for_each(|change| live.run(&change.inverse))?;
                live.reset()?;
                live.enter(&mut rng)?
            }
        };
    }
    let Tally { harmless, stalls, other_harm, false_alarms, missed } = tally;
    note(format!(
        "{stalls} changes stopped I/O, {other_harm} did other harm, and {false_alarms} of {harmless} harmless ones got an alarm"
    ));
    ensure!(missed == 0, "the preview missed the harm of {missed} changes");
    ensure!(false_alarms * 10 <= harmless, "too many false alarms");
    ensure!(stalls + other_harm > 0 && harmless > 0, "the changes were all of one kind");
    Ok(())
}

/// Returns `None` if the monitors would reject the change, or if it changes nothing.
fn preview(live: &Live, change: &Change) -> Result<Option<Verdict>> {
    let file = live.cluster.path("commands").display().to_string();
    std::fs::write(&file, change.commands.replace("; ", "\n"))?;
    let outcome =
        mon(&live.cluster, "client.admin", "preview", &["--strict", "-o", "json", "--file", &file])?;
    if outcome.err.contains("would reject") {
        return Ok(None);
    }
    let preview: Value = serde_json::from_str(&outcome.out).with_context(|| outcome.to_string())?;
    let count = |field: &str| items(&preview[field]).count();
    let has_osd = |state: &str| items(&preview["osds"]).any(|osd| osd["state"] == state);
    let stalls = ["inactive", "clients_locked_out", "clients_stopped", "not_checked"];
    let fields = stalls.into_iter().chain(["undersized", "less_redundant", "between_commands", "notes"]);
    let mut summary: Vec<_> =
        fields.filter(|it| count(it) > 0).map(|it| format!("{it} {}", preview[it])).collect();
    summary.extend(["full", "backfillfull"].into_iter().filter(|it| has_osd(it)).map(String::from));
    Ok((count("changes") > 0).then(|| Verdict {
        is_safe: outcome.code == 0,
        may_stall: stalls.iter().any(|field| count(field) > 0) || has_osd("full"),
        summary: if outcome.code == 0 { "safe".into() } else { summary.join(", ") },
    }))
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

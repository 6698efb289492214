//! `mon history`: the changes in the OSD map epochs that the monitors still have.

use std::time::{Duration, UNIX_EPOCH};

use clap::Args;
use mon_daemon::exit::{Exit, Failed};
use mon_osdmap::{Incremental, Part};
use mon_types::encode::Decode;
use serde::Serialize;
use serde_json::json;

use super::audit::{self, Audited};
use super::cluster::Cluster;
use super::show::{self, ChangeView};
use super::{Access, failure};
use crate::ctl::Output;

#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    access: Access,
    /// Number of newest OSD map epochs to read; a healthy cluster keeps 500 to 750
    #[arg(long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    epochs: u32,
    /// Also list OSDs that went up or down, and blocklist entries
    #[arg(long)]
    all: bool,
}

#[derive(Debug, Serialize)]
struct History {
    /// The range of epochs that was read.
    first_epoch: u32,
    last_epoch: u32,
    /// The time of the epoch before the first.
    since: String,
    /// Whether the monitors have trimmed all earlier epochs, or never had any.
    is_oldest: bool,
    /// The epochs with changes, the oldest first.
    epochs: Vec<Epoch>,
    notes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Epoch {
    epoch: u32,
    time: String,
    commands: Vec<Audited>,
    changes: Vec<ChangeView>,
}

/// ceph-mon keeps this many entries of a channel (`mon_log_max`).
const AUDIT_ENTRIES: u32 = 10_000;
/// moncluster logs a command as finished before its epoch is created, by at most the pacing interval.
const EPOCH_DELAY_MAX: Duration = Duration::from_secs(5);

pub(crate) fn history(args: &HistoryArgs) -> Result<Exit, Failed> {
    let history = read(&Cluster::connect(&args.access)?, args)?;
    match args.access.output {
        Output::Json => show::json(&history)?,
        Output::Table => show::text(&format(&history))?,
    }
    Ok(Exit::Success)
}

fn read(cluster: &Cluster, args: &HistoryArgs) -> Result<History, Failed> {
    let last_epoch = cluster.osdmap(None)?.1.epoch.0;
    // The oldest of these only supplies the map that the next one changes.
    let mut incrementals = cluster.incrementals(last_epoch.saturating_sub(args.epochs).max(1), last_epoch)?;
    let base = incrementals.pop_first().map_or(last_epoch, |(epoch, _)| epoch);
    let mut map = cluster.osdmap(Some(base))?.1;
    let since = format!(
        "{:.0}",
        jiff::Timestamp::try_from(UNIX_EPOCH + map.modified.to_duration()).map_err(failure)?
    );
    let is_oldest = base == 1 || last_epoch - base < args.epochs;
    let mut history = History {
        first_epoch: base + 1,
        last_epoch,
        since,
        is_oldest,
        epochs: Vec::new(),
        notes: Vec::new(),
    };
    let log = cluster
        .query(json!({"prefix": "log last", "num": AUDIT_ENTRIES, "level": "info", "channel": "audit"}));
    let mut commands = log.map(|log| audit::parse(&log)).unwrap_or_else(|error| {
        history.notes.push(format!("users and commands are unknown: {error}"));
        Vec::new()
    });
    for (epoch, bytes) in incrementals {
        let invalid =
            |error: &dyn std::fmt::Display| failure(format!("invalid OSD map epoch {epoch}: {error}"));
        // A store from `ceph-monstore-tool rebuild` lacks some incrementals.
        if map.epoch.0 + 1 != epoch {
            history.notes.push(format!(
                "the monitors lack the changes of epochs {} to {}",
                map.epoch.0 + 1,
                epoch - 1
            ));
            map = cluster.osdmap(Some(epoch - 1))?.1;
        }
        let inc = Incremental::from_bytes(&bytes).map_err(|error| invalid(&error))?;
        let next = map.apply(&inc).map_err(|error| invalid(&error))?;
        let (since, time) = (map.modified.to_duration(), next.modified.to_duration());
        let is_cause = |command: &mut Audited| {
            since < command.dispatched
                && command.dispatched <= time
                && time <= command.finished + EPOCH_DELAY_MAX
        };
        let commands = commands.extract_if(.., is_cause).collect();
        let changes = map.changes_to(&next).into_iter();
        let changes =
            changes.filter(|change| args.all || !matches!(change.part, Part::Liveness | Part::Blocklist));
        let changes: Vec<_> = changes.map(ChangeView::from).collect();
        if !changes.is_empty() {
            let time = jiff::Timestamp::try_from(UNIX_EPOCH + time).map_err(|error| invalid(&error))?;
            history.epochs.push(Epoch { epoch, time: format!("{time:.0}"), commands, changes });
        }
        map = next;
    }
    Ok(history)
}

fn format(history: &History) -> String {
    let mut lines = Vec::new();
    for Epoch { epoch, time, commands, changes } in &history.epochs {
        lines.push(format!("epoch {epoch}  {time}"));
        lines.extend(show::shortened(commands.iter().map(|it| format!("{}: {}", it.user, it.command))));
        lines.extend(show::changes(changes));
    }
    let History { first_epoch, last_epoch, since, is_oldest, epochs, notes } = history;
    lines.push(format!("{} of the epochs {first_epoch} to {last_epoch} have changes.", epochs.len()));
    let earlier = if *is_oldest { "The monitors have no older epoch" } else { "--epochs may show more" };
    lines.push(format!("This reaches back to {since}. {earlier}."));
    lines.extend(notes.iter().map(|note| format!("note: {note}")));
    show::join(&lines)
}

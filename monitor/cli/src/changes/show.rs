//! The output of previews and of the history.

use std::io::{ErrorKind, Write};

use mon_daemon::exit::Failed;
use mon_osdmap::{Change, Part};
use serde::Serialize;

use super::impact::Impact;
use super::{Preview, failure};
use crate::ctl::format_size;

/// A changed setting.
#[derive(Debug, Serialize)]
pub(super) struct ChangeView {
    part: &'static str,
    name: String,
    before: Option<String>,
    after: Option<String>,
}

/// The number of entries after which the table shortens a list.
const LISTED_MAX: usize = 8;
const FULLEST_LISTED: usize = 3;

impl From<Change> for ChangeView {
    fn from(Change { part, name, before, after }: Change) -> Self {
        let part = match part {
            Part::Cluster => "cluster",
            Part::Crush => "crush",
            Part::Pools => "pools",
            Part::Osds => "osds",
            Part::Liveness => "liveness",
            Part::Upmaps => "upmaps",
            Part::Blocklist => "blocklist",
        };
        Self { part, name, before, after }
    }
}

pub(super) fn json(value: &impl Serialize) -> Result<(), Failed> {
    text(&(serde_json::to_string_pretty(value).map_err(failure)? + "\n"))
}

pub(super) fn text(text: &str) -> Result<(), Failed> {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(failure(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Joins lines. Names and commands come from users, so their control characters are escaped.
pub(super) fn join(lines: &[String]) -> String {
    let escape = |c: char| if c.is_control() { c.escape_default().to_string() } else { c.into() };
    lines.iter().flat_map(|line| line.chars().map(escape).chain(["\n".into()])).collect()
}

/// Indents the first lines of a list, and counts the others.
pub(super) fn shortened(lines: impl ExactSizeIterator<Item = String>) -> Vec<String> {
    let more = lines.len().saturating_sub(LISTED_MAX);
    let rest = (more > 0).then(|| format!("... and {more} more, which -o json lists"));
    lines.take(LISTED_MAX).chain(rest).map(|line| format!("  {line}")).collect()
}

/// Formats changes. Each part of the map is shortened by itself, so that many upmaps hide nothing else.
pub(super) fn changes(changes: &[ChangeView]) -> Vec<String> {
    let format = |ChangeView { name, before, after, .. }: &ChangeView| match (before, after) {
        (Some(before), Some(after)) => format!("~ {name}: {before} -> {after}"),
        (None, value) => format!("+ {name}: {}", value.as_deref().unwrap_or_default()),
        (Some(value), None) => format!("- {name}: {value}"),
    };
    changes.chunk_by(|a, b| a.part == b.part).flat_map(|part| shortened(part.iter().map(format))).collect()
}

pub(super) fn preview(preview: &Preview) -> String {
    let mut lines = vec![match preview.changes.is_empty() {
        true => format!("No setting of OSD map epoch {} would change.", preview.epoch),
        false => format!("OSD map epoch {} would change:", preview.epoch),
    }];
    if preview.changes.is_empty() {
        lines.extend(shortened(preview.replies.iter().cloned()));
    }
    lines.extend(changes(&preview.changes));
    let none = if preview.is_complete() { "none" } else { "none as far as checked" };
    let stopped = &preview.clients_stopped;
    lines.extend(
        impact(&preview.impact, stopped.len(), none)
            .into_iter()
            .map(|(label, value)| format!("{label:<20}{value}")),
    );
    lines.extend(shortened(stopped.iter().cloned()));
    if !preview.between_commands.is_empty() {
        lines.push("between commands".into());
        lines.extend(shortened(preview.between_commands.iter().cloned()));
    }
    lines.extend(preview.health_checks.iter().map(|check| format!("{:<20}{check}", "new health check")));
    lines.extend(preview.not_checked.iter().map(|what| format!("{:<20}{what}", "not checked")));
    lines.extend(preview.notes.iter().map(|note| format!("note: {note}")));
    join(&lines)
}

fn impact(impact: &Impact, stopped: usize, none: &str) -> Vec<(&'static str, String)> {
    let Impact { pgs, pgs_moved, .. } = impact;
    let bytes =
        impact.bytes_moved.filter(|bytes| *bytes > 0).map(|bytes| format!(", about {}", format_size(bytes)));
    let mut rows = vec![("PGs that move", format!("{pgs_moved} of {pgs}{}", bytes.unwrap_or_default()))];
    let deleted = impact.bytes_deleted.filter(|bytes| *bytes > 0);
    rows.extend(deleted.map(|bytes| ("data deleted", format!("{}, with all replicas", format_size(bytes)))));
    let less_redundant = Some(("less redundant PGs", &impact.less_redundant)).filter(|it| !it.1.is_empty());
    for (label, pgs) in [("undersized PGs", &impact.undersized), ("inactive PGs", &impact.inactive)]
        .into_iter()
        .chain(less_redundant)
    {
        let first =
            pgs.iter().take(LISTED_MAX).map(String::as_str).chain((pgs.len() > LISTED_MAX).then_some("..."));
        let names = format!("{}: {}", pgs.len(), first.collect::<Vec<_>>().join(" "));
        rows.push((label, if pgs.is_empty() { none.into() } else { names }));
    }
    rows.push((
        "upmaps dropped",
        if impact.upmaps_dropped > 0 { impact.upmaps_dropped.to_string() } else { "none".into() },
    ));
    let fullest = impact.osds.iter().take(FULLEST_LISTED).map(|osd| {
        let state = osd.state.map(|state| format!(" ({state})")).unwrap_or_default();
        format!("osd.{} {:.0}% -> {:.0}%{state}", osd.id, osd.before * 100.0, osd.after * 100.0)
    });
    rows.extend((!impact.osds.is_empty()).then(|| ("fullest OSDs", fullest.collect::<Vec<_>>().join(", "))));
    let clients = impact.clients_locked_out.iter();
    let clients: Vec<_> =
        clients.map(|it| format!("{} {} of {}: {}", it.count, it.kind, it.release, it.reason)).collect();
    let otherwise = if stopped > 0 { format!("at least {stopped}") } else { none.into() };
    rows.push(("clients locked out", if clients.is_empty() { otherwise } else { clients.join("; ") }));
    rows
}

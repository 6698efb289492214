//! `ceph -s`.

use std::fmt::Write as _;
use std::time::Duration;

use mon_types::columns::WIDTH_MAX;
use mon_types::fsmap::FsMap;
use mon_types::release::Release;
use mon_types::service_map::ProgressEvent;
use serde_json::{Map, Value, json};

use super::quorum::{leader_name, members};
use crate::command::arguments::Format;
use crate::command::format;
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::health::{self, render};
use crate::service::mgrstat::{self, summary};
use crate::service::request::{Call, Failure};
use crate::service::{Read, View, fs, mgr, osd};

pub(super) fn status(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let fsmap = fs::visible(read, &call.requester);
    Ok(CommandReply::output(format::text_or_json(
        call.arguments.format(),
        || text(read, &fsmap),
        || json(read, &fsmap, read.quorum_age),
    )))
}

/// Whether the output has a service map of so many gateways that it needs a job.
pub(super) fn is_long(read: &Read<'_>, call: &Call) -> bool {
    const DAEMONS_INLINE_MAX: usize = 250;
    let services = read.maps.mgrstat.stat.service_map.services.values();
    call.arguments.format() != Format::Plain
        && services.map(|service| service.daemons.len()).sum::<usize>() > DAEMONS_INLINE_MAX
}

pub(super) fn status_in_job(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let quorum_age = read.quorum_age;
    Ok(read.reply_in_job(call, move |view, call| {
        let value = json(view, &fs::visible(view, &call.requester), quorum_age);
        Ok(CommandReply::output(format::json(call.arguments.format(), &value)))
    }))
}

/// `fsmap` has the file systems that the client may see. As in Ceph, the number of volumes includes the others.
fn text(read: &Read<'_>, fsmap: &FsMap) -> String {
    let map = read.monmap();
    let (_, names) = members(map, read.quorum);
    let checks = health::merged(read);
    let mutes = &read.maps.health.mutes;
    let mut out = String::new();
    let _ = writeln!(out, "  cluster:\n    id:     {}", map.fsid);
    if map.stretch_mode && read.identity.release >= Release::Tentacle {
        out.push_str("    stretch_mode: ENABLED\n");
    }
    let _ = writeln!(out, "    health: {}", render::status(&checks, mutes));
    for (_, check) in render::unmuted(&checks, mutes) {
        let _ = writeln!(out, "            {}", check.summary);
    }
    let note = render::muted_note(mutes, read.now.wall);
    if !note.is_empty() {
        let _ = writeln!(out, "            {note}");
    }
    let age = crate::command::timestamp::age(read.quorum_age.as_secs());
    let stat = &read.maps.mgrstat.stat;
    let services: Vec<(&str, String)> = mgrstat::summaries(&stat.service_map).collect();
    // Align the summaries to the right of the service names.
    let widths = stat.service_map.services.keys().map(String::len).filter(|width| *width <= WIDTH_MAX);
    let width = widths.fold("mon".len(), usize::max);
    let space = " ".repeat(width - "mon".len());
    // "daemons" is plural even for one monitor, as in Ceph.
    let _ = write!(
        out,
        " \n  services:\n    mon: {space}{} daemons, quorum {} (age {age})",
        map.size(),
        names.join(",")
    );
    if read.identity.release >= Release::Tentacle {
        let _ = write!(out, " [leader: {}]", leader_name(map, read.quorum));
    }
    let missing: Vec<_> = map.ranks.iter().filter(|name| !names.contains(name)).map(String::as_str).collect();
    if !missing.is_empty() {
        let _ = write!(out, ", out of quorum: {}", missing.join(", "));
    }
    let managers = mgr::render::summary(&read.maps.mgr.map, read.now.wall);
    let osds = osd::summary(&read.maps.osd.map, read.now.wall, false, &" ".repeat(width + 6));
    let _ = writeln!(out, "\n    mgr: {space}{managers}");
    if let Some(daemons) = fs::render::daemons(fsmap) {
        let _ = writeln!(out, "    mds: {space}{daemons}");
    }
    let _ = writeln!(out, "    osd: {space}{osds}");
    for (name, summary) in services {
        let _ = writeln!(out, "    {:<width$}{summary}", format!("{name}: "), width = width + 2);
    }
    section(&mut out, "task status", &mgrstat::task_status(&stat.service_map));
    let volumes = fs::render::volumes(&read.maps.fs.map);
    let volumes = volumes.map_or_else(String::new, |volumes| format!("    volumes: {volumes}\n"));
    section(&mut out, "data", &(volumes + &summary::data(&stat.digest)));
    section(&mut out, "io", &summary::io(&stat.digest));
    let events = stat.progress_events.values().filter(|event| event.add_to_ceph_s);
    section(
        &mut out,
        "progress",
        &events.map(|event| format!("    {}\n", event.message)).collect::<String>(),
    );
    out.push_str(" \n");
    out
}

/// Appends a heading and its lines; nothing if there are no lines.
fn section(out: &mut String, heading: &str, lines: &str) {
    if !lines.is_empty() {
        let _ = write!(out, " \n  {heading}:\n{lines}");
    }
}

fn json(read: &View<'_>, fsmap: &FsMap, quorum_age: Duration) -> Value {
    let map = read.monmap();
    let (ranks, names) = members(map, read.quorum);
    let checks = health::merged(read);
    let stat = &read.maps.mgrstat.stat;
    let progress: Map<String, Value> = stat
        .progress_events
        .iter()
        .map(|(id, event)| {
            let ProgressEvent { message, progress, add_to_ceph_s } = event;
            let progress = format::number(f64::from(*progress));
            (id.clone(), json!({ "message": message, "progress": progress, "add_to_ceph_s": add_to_ceph_s }))
        })
        .collect();
    json!({
        "fsid": map.fsid.to_string(),
        "health": render::json(&checks, &read.maps.health.mutes, false),
        "election_epoch": read.quorum.map_or(0, |quorum| quorum.epoch.0),
        "quorum": ranks,
        "quorum_names": names,
        "quorum_age": quorum_age.as_secs(),
        "monmap": {
            "epoch": map.epoch,
            "min_mon_release_name": map.min_mon_release.name(),
            "num_mons": map.size(),
        },
        "osdmap": osd::summary_json(&read.maps.osd.map),
        "pgmap": summary::json(&stat.digest),
        "fsmap": fs::render::summary_json(fsmap),
        "mgrmap": mgr::render::summary_json(&read.maps.mgr.map),
        "servicemap": mgrstat::service_map(&stat.service_map),
        "progress_events": progress,
    })
}

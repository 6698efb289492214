//! `ceph report`: a dump of the whole cluster state, for remote diagnosis.

use mon_types::encode::Decode;
use mon_types::id::Fsid;
use serde_json::{Map, Value, json};

use super::quorum::members;
use super::version::git_version;
use crate::command::arguments::Format;
use crate::command::{format, timestamp};
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::health::{merged, render};
use crate::service::request::{Call, Failure};
use crate::service::versions::Versions;
use crate::service::{Read, fs, mgrstat, monmap, osd};

/// Seed of the checksum in the reply: the legacy monitor port.
const CHECKSUM_SEED: u32 = 6789;

pub(super) fn report(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let form = match call.arguments.format() {
        Format::Plain => Format::JsonPretty,
        form => form,
    };
    let rest = build_report(read, call)?;
    Ok(read.reply_in_job(call, move |view, _| {
        let (mut all, map, release) = (rest.clone(), &view.maps.osd.map, view.identity.release);
        all["osd_metadata"] = osd::all_metadata(view)?;
        all["servicemap"] = mgrstat::service_map(&view.maps.mgrstat.stat.service_map);
        all["fsmap"] = fs::render::json(&view.maps.fs.map, release);
        all["osdmap"] = map.dump(release);
        all["crushmap"] = map.crush.dump(release);
        let output = format::json(form, &all);
        // Compact JSON is sent without its newline.
        let sent = if form == Format::Json { output.trim_ascii_end() } else { &output };
        let sum = !crc32c::crc32c_append(!CHECKSUM_SEED, sent);
        Ok(CommandReply::output(output).with_message(format!("report {sum}")))
    }))
}

/// Builds the report, with placeholders for the large parts.
fn build_report(read: &Read<'_>, call: &Call) -> Result<Value, Failure> {
    let (maps, release) = (read.maps, read.identity.release);
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
    let fingerprint = read.store.read("monitor", "cluster_fingerprint")?;
    let fingerprint = fingerprint.and_then(|bytes| Fsid::from_bytes(&bytes).ok()).unwrap_or_default();
    put("cluster_fingerprint", fingerprint.to_string().into());
    put("version", read.identity.metadata.get("ceph_version_short").cloned().unwrap_or_default().into());
    put("commit", git_version(read.identity).into());
    put("timestamp", timestamp::text(read.now.wall).into());
    put("tag", call.arguments.texts("tags").join(" ").into());
    put("health", render::json(&merged(&read.view), &maps.health.mutes, true));
    let (quorum, _) = members(read.monmap(), read.quorum);
    put("monmap_first_committed", maps.monmap.versions.first.0.into());
    put("monmap_last_committed", maps.monmap.versions.last.0.into());
    put("monmap", monmap::render::json(read.monmap(), release).into());
    put("quorum", quorum.into());
    put("osdmap", Value::Null);
    put("osd_metadata", Value::Null);
    put("osdmap_clean_epochs", osd::clean_epochs(read));
    put("osdmap_first_committed", maps.osd.versions.first.0.into());
    put("osdmap_last_committed", maps.osd.versions.last.0.into());
    put("crushmap", Value::Null);
    let pinned = osd::pinned_epochs(&read.view)?;
    if let Some((first, last)) = pinned.first().zip(pinned.last()) {
        put("osdmap_manifest", json!({"first_pinned": first, "last_pinned": last, "pinned_maps": pinned}));
    }
    put("fsmap", Value::Null);
    let mdsmap = Versions::read(read.store, "mdsmap")?;
    put("mdsmap_first_committed", mdsmap.first.0.into());
    put("mdsmap_last_committed", mdsmap.last.0.into());
    let Versions { first, last } = Versions::read(read.store, "auth")?;
    let secrets = maps.auth.keys.secrets.size();
    put("auth", json!({"first_committed": first.0, "last_committed": last.0, "num_secrets": secrets}));
    for (key, value) in mgrstat::digest_json(&maps.mgrstat.stat.digest, release) {
        put(key, value);
    }
    put("servicemap", Value::Null);
    put("mgrstat_first_committed", maps.mgrstat.versions.first.0.into());
    put("mgrstat_last_committed", maps.mgrstat.versions.last.0.into());
    let log = Versions::read(read.store, "logm")?;
    put("logm_first_committed", log.first.0.into());
    put("logm_last_committed", log.last.0.into());
    let mut paxos = Map::new();
    for key in ["first_committed", "last_committed", "last_pn", "accepted_pn"] {
        paxos.insert(key.into(), read.store.read_version("paxos", key)?.0.into());
    }
    put("paxos", paxos.into());
    Ok(json!(out))
}

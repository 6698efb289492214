//! Monitors in this process, with a copy of the cluster's maps and options in memory. They send nothing.

use std::collections::BTreeSet;

use bytes::Bytes;
use mon_daemon::config::Settings;
use mon_daemon::exit::Failed;
use mon_daemon::offline::rehearsal::{Trial, parse_output};
use mon_daemon::startup::release;
use mon_options::{MonName, Options, PREFIX, Source, opt};
use mon_osdmap::OsdMap;
use mon_store::{KvStore, MemoryStore};
use mon_types::encode::{Decode, Encode};
use mon_types::keyring::Keyring;
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;
use serde_json::{Value, json};

use super::cluster::{Cluster, items};
use super::failure;
use super::words::Request;

pub(super) struct Sandbox {
    /// One monitor, or all if a command depends on the monmap.
    members: Vec<(Settings, MemoryStore)>,
    monmap: MonMap,
    /// The cluster's OSD map.
    pub(super) before: OsdMap,
}

/// The result of the commands.
pub(super) struct Outcome {
    /// The monitor's message for each command.
    pub(super) replies: Vec<String>,
    /// The first maps between two commands, each with the index of the command that made it.
    pub(super) steps: Vec<(usize, OsdMap)>,
    /// The number of further such maps.
    pub(super) steps_omitted: usize,
    pub(super) after: OsdMap,
    /// The health checks that the copy has after the commands, and did not have before.
    pub(super) health_checks: BTreeSet<String>,
}

/// Each map between two commands costs a placement of all PGs.
const STEPS_MAX: usize = 200;
const NEVER: &str = "1000000000";

impl Sandbox {
    /// Copies what the commands may read.
    pub(super) fn copy(
        cluster: &Cluster,
        requests: &[Request],
        notes: &mut Vec<String>,
    ) -> Result<Self, Failed> {
        let (mut write, monmap) = (Transaction::new(), &cluster.monmap);
        put_versions(&mut write, "monmap", monmap.epoch.0, monmap.epoch.0);
        write.put("monmap", monmap.epoch.0.to_string(), monmap.to_bytes());
        // This comes first, because missing caps fail a command at once, but a subscription only by its timeout.
        let before = copy_osdmaps(cluster, requests, &mut write)?;
        let (epoch, fsmap) = cluster.fsmap()?;
        put_versions(&mut write, "mdsmap", epoch, epoch);
        write.put("mdsmap", epoch.to_string(), fsmap);
        match cluster.query(json!({"prefix": "config dump"})) {
            Ok(dump) => {
                for entry in items(&dump).filter(|entry| entry["mask"].as_str().is_none_or(str::is_empty)) {
                    let [section, name, value] =
                        ["section", "name", "value"].map(|field| entry[field].as_str().unwrap_or_default());
                    write.put(
                        "mon_config_key",
                        format!("{PREFIX}{section}/{name}"),
                        value.as_bytes().to_vec(),
                    );
                }
            }
            Err(error) => notes.push(format!("the default options were used: {error}")),
        }
        let writes = [mon_core::mkfs::mkfs(monmap, &Keyring::default()), write];
        let create = |name: &String| {
            let store = MemoryStore::new();
            store.apply(&writes, true)?;
            Ok((settings(monmap, &before, name)?, store))
        };
        let count = if requests.iter().any(Request::needs_monmap) { monmap.ranks.len() } else { 1 };
        let members = monmap.ranks.iter().take(count).map(create).collect::<Result<_, Failed>>()?;
        Ok(Self { members, monmap: monmap.clone(), before })
    }

    /// Runs the commands, each in its own epoch as when they are typed.
    pub(super) fn run(&self, requests: &[Request]) -> Result<Outcome, Failed> {
        let (settings, store) = self.members.first().ok_or_else(|| failure("the monmap has no monitor"))?;
        let mut trial = match requests.iter().any(Request::needs_monmap) {
            true => Trial::start_quorum(&self.members, &self.monmap),
            false => Trial::start(settings, store),
        }
        .map_err(failure)?;
        let (mut messages, mut last) = (Vec::new(), u64::from(self.before.epoch.0));
        let own_checks = copy_health(&mut trial)?;
        let (mut steps, mut steps_omitted) = (Vec::new(), 0);
        for (index, Request { command, input, place }) in requests.iter().enumerate() {
            let reply = trial.command(command, input.clone()).map_err(failure)?;
            if reply.code != 0 {
                let has_changed = store.read_version("osdmap", "last_committed")?.0 > last;
                let partly = if has_changed { "; they would still apply its valid part" } else { "" };
                return Err(failure(format!(
                    "{place}the monitors would reject this: {}{partly}",
                    reply.message
                )));
            }
            messages.push(reply.message.trim().to_owned());
            // A file may have thousands of commands, and nothing trims here.
            let (newest, mut write) = (store.read_version("osdmap", "last_committed")?.0, Transaction::new());
            (last..newest).skip_while(|epoch| *epoch == u64::from(self.before.epoch.0)).for_each(|epoch| {
                write.erase("osdmap", format!("full_{epoch}"));
            });
            store.apply(&[write], true)?;
            // An upmap moves one PG within its rule, and scripts have thousands.
            let is_upmap = command["prefix"].as_str().is_some_and(|prefix| prefix.contains("pg-upmap"));
            if newest > last && index + 1 < requests.len() && !is_upmap {
                match steps.len() < STEPS_MAX {
                    true => steps.push((index, newest_map(&mut trial)?)),
                    false => steps_omitted += 1,
                }
            }
            last = newest;
        }
        let health_checks = &copy_health(&mut trial)? - &own_checks;
        Ok(Outcome { replies: messages, steps, steps_omitted, after: newest_map(&mut trial)?, health_checks })
    }
}

fn copy_health(trial: &mut Trial<'_>) -> Result<BTreeSet<String>, Failed> {
    let health = trial.query("health").and_then(|output| parse_output(&output)).map_err(failure)?;
    // The copy has no other monitors, no manager and no keys.
    let is_of_copy = |line: &String| ["MON_", "MGR_", "AUTH_"].iter().any(|start| line.starts_with(start));
    Ok(health_lines(&health).filter(|line| !is_of_copy(line)).collect())
}

/// Returns `CODE: summary` for each check in the output of `ceph health`.
pub(super) fn health_lines(health: &Value) -> impl Iterator<Item = String> {
    let checks = health["checks"].as_object().into_iter().flatten();
    checks
        .map(|(code, check)| format!("{code}: {}", check["summary"]["message"].as_str().unwrap_or_default()))
}

fn newest_map(trial: &mut Trial<'_>) -> Result<OsdMap, Failed> {
    let reply = trial.command(&json!({"prefix": "osd getmap"}), Bytes::new()).map_err(failure)?;
    OsdMap::from_bytes(&reply.output).map_err(failure)
}

/// Copies the newest OSD map, and the older ones that `osd undo` reads. Returns the newest.
fn copy_osdmaps(cluster: &Cluster, requests: &[Request], write: &mut Transaction) -> Result<OsdMap, Failed> {
    let (bytes, map) = cluster.osdmap(None)?;
    let (mut first, last) = (map.epoch.0, map.epoch.0);
    write.put("osdmap", format!("full_{last}"), bytes);
    for request in requests
        .iter()
        .filter(|request| matches!(request.command["prefix"].as_str(), Some("osd undo" | "osd undo-to")))
    {
        let earlier = u32::from(request.command["prefix"] == "osd undo");
        let undone = request.command["epoch"].as_u64().and_then(|epoch| u32::try_from(epoch).ok());
        let undone = undone.filter(|epoch| (1 + earlier..=last).contains(epoch)).ok_or_else(|| {
            failure(format!("cannot undo epoch {}: the newest is {last}", request.command["epoch"]))
        })?;
        for epoch in undone - earlier..=undone {
            let read = cluster.osdmap(Some(epoch));
            let (bytes, _) = read.map_err(|error| failure(format!("cannot undo epoch {undone}: {error}")))?;
            write.put("osdmap", format!("full_{epoch}"), bytes);
            first = first.min(epoch);
        }
    }
    put_versions(write, "osdmap", first, last);
    Ok(map)
}

fn put_versions(write: &mut Transaction, service: &str, first: u32, last: u32) {
    write.put_u64(service, "first_committed", first.into());
    write.put_u64(service, "last_committed", last.into());
}

/// Returns the settings of a monitor that changes no map by itself, although no daemon reports to it.
fn settings(monmap: &MonMap, osdmap: &OsdMap, name: &str) -> Result<Settings, Failed> {
    let mut options = Options::new(MonName { id: name.into(), cluster: "ceph".into() });
    for (name, value) in [
        (opt::MON_OSD_DOWN_OUT_INTERVAL.name(), NEVER),
        (opt::MON_OSD_REPORT_TIMEOUT.name(), NEVER),
        (opt::MDS_BEACON_GRACE.name(), NEVER),
        (opt::MON_OSDMAP_FULL_PRUNE_ENABLED.name(), "false"),
        // These only save time and memory.
        (opt::MON_OSD_PRIME_PG_TEMP.name(), "false"),
        (opt::PAXOS_MIN.name(), "1"),
        (opt::PAXOS_TRIM_MIN.name(), "1"),
    ] {
        options.set(name, value, Source::Override);
    }
    // The database's value does not apply while a ceph-mon is in the quorum, or if the monitors' ceph.conf has one.
    if let Some(timeout) = mon_core::timeout_of_read_leases(osdmap) {
        options.set(
            opt::MON_HOST_FAILURE_TIMEOUT.name(),
            timeout.as_secs_f64().to_string(),
            Source::Override,
        );
    }
    release::resolve(&Settings::from_options(&options, true)?, release::of_monmap(monmap))
}

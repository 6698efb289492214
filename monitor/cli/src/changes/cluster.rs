//! Reads maps, usage and client features from a running cluster. All but the sessions need only `mon 'allow r'`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, CommandReply, Target};
use mon_daemon::exit::{Exit, Failed};
use mon_daemon::offline::rehearsal::parse_output;
use mon_osdmap::{OsdId, OsdMap, PgId, PoolId};
use mon_types::encode::{Decode, Encode};
use mon_types::features::Features;
use mon_types::id::Version;
use mon_types::message::{MMonGetOSDMap, Message};
use mon_types::monmap::MonMap;
use mon_types::release::Release;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::impact::{Facts, Impact, OsdUsage, PeerGroup, raw_bytes, true_features};
use super::{Access, failure};

/// A session with the monitors.
pub(super) struct Cluster {
    client: Client,
    target: Target,
    runtime: Runtime,
    pub(super) monmap: MonMap,
    pub(super) release: Release,
}

/// Monitors without a quorum do not reply.
const TIMEOUT: Duration = Duration::from_secs(60);
/// A monitor holds a command for the manager until one is available.
const MANAGER_TIMEOUT: Duration = Duration::from_secs(10);
/// BlueStore's allocation unit. It also stands in for omap data, which a PG counts only at a deep scrub.
const OBJECT_OVERHEAD_BYTES: f64 = 4096.0;

impl Cluster {
    pub(super) fn connect(access: &Access) -> Result<Self, Failed> {
        let target = Target::from_conf(&access.conf, access.name.clone(), access.keyring.as_deref());
        let target = target.map_err(|error| Failed::new(Exit::Configuration, error))?;
        let runtime = Runtime::new().map_err(failure)?;
        let client = wait(&runtime, TIMEOUT, Client::open(target.clone()))?.map_err(failure)?;
        let monmap = wait(&runtime, TIMEOUT, client.monmap())?.map_err(failure)?;
        let release = Release::from_number(monmap.min_mon_release).ok_or_else(|| {
            failure(format!(
                "the monitors are at release {}, but 16 to 20 are supported",
                monmap.min_mon_release.0
            ))
        })?;
        Ok(Self { client, target, runtime, monmap, release })
    }

    fn send(&self, command: &Value, timeout: Duration) -> Result<CommandReply, Failed> {
        wait(&self.runtime, timeout, self.client.command(command.to_string(), Bytes::new()))?.map_err(failure)
    }

    fn run(&self, command: &Value, timeout: Duration) -> Result<Bytes, Failed> {
        match self.send(command, timeout)? {
            CommandReply { code: 0, output, .. } => Ok(output),
            CommandReply { message, .. } => Err(failure(format!(
                "`ceph {}` failed: {message}",
                command["prefix"].as_str().unwrap_or_default()
            ))),
        }
    }

    /// Runs a command, and returns its output as JSON.
    pub(super) fn query(&self, mut command: Value) -> Result<Value, Failed> {
        command["format"] = "json".into();
        let is_for_manager = ["osd df", "pg dump", "pg ls"].iter().any(|prefix| command["prefix"] == *prefix);
        let timeout = if is_for_manager { MANAGER_TIMEOUT } else { TIMEOUT };
        parse_output(&self.run(&command, timeout)?).map_err(failure)
    }

    /// Runs `sessions` on the monitor with this address.
    pub(super) fn sessions(&self, monitor: SocketAddr) -> Result<Vec<Value>, Failed> {
        let target = Target {
            monitors: vec![monitor],
            resend: false,
            open_timeout: MANAGER_TIMEOUT,
            ..self.target.clone()
        };
        let ask = async {
            let client = Client::open(target).await?;
            client.tell(json!({"prefix": "sessions", "format": "json"}).to_string(), Bytes::new()).await
        };
        match wait(&self.runtime, TIMEOUT, ask)?.map_err(failure)? {
            CommandReply { code: 0, output, .. } => {
                Ok(items(&parse_output(&output).map_err(failure)?).cloned().collect())
            }
            CommandReply { message, .. } => Err(failure(message)),
        }
    }

    /// Sends `osd undo`, and returns the monitor's message.
    pub(super) fn undo(&self, command: &Value) -> Result<String, Failed> {
        match self.send(command, TIMEOUT)? {
            CommandReply { code: 0, message, .. } => Ok(message),
            CommandReply { message, .. } if message.starts_with("cannot undo") => Err(failure(message)),
            CommandReply { message, .. } => Err(failure(format!(
                "nothing was changed: {message}; `mon undo` needs mon 'allow rw', and monitors that run moncluster"
            ))),
        }
    }

    /// Returns the encoded and the decoded map of an epoch, or of the newest.
    pub(super) fn osdmap(&self, epoch: Option<u32>) -> Result<(Bytes, OsdMap), Failed> {
        let mut command = json!({"prefix": "osd getmap"});
        if let Some(epoch) = epoch {
            command["epoch"] = epoch.into();
        }
        let bytes = self.run(&command, TIMEOUT)?;
        let map = OsdMap::from_bytes(&bytes).map_err(|error| failure(format!("invalid OSD map: {error}")))?;
        Ok((bytes, map))
    }

    /// Returns the epoch and the encoding of the FSMap.
    pub(super) fn fsmap(&self) -> Result<(u32, Bytes), Failed> {
        let mut messages = self.client.subscribe(&[("fsmap", Version(0))]);
        let received = wait(&self.runtime, TIMEOUT, async {
            loop {
                if let Message::FsMap(message) = messages.recv().await? {
                    return Some((message.epoch, message.fsmap.to_bytes()));
                }
            }
        });
        received
            .ok()
            .flatten()
            .ok_or_else(|| failure("the monitors sent no FSMap; that needs a quorum, and mon 'allow r'"))
    }

    /// Returns those incremental OSD maps from `first` to `last` that the monitors still have.
    pub(super) fn incrementals(&self, mut first: u32, last: u32) -> Result<BTreeMap<u32, Bytes>, Failed> {
        let (mut messages, mut all) = (self.client.subscribe(&[]), BTreeMap::new());
        while first <= last {
            self.client.send(MMonGetOSDMap { inc_first: first, inc_last: last, ..Default::default() });
            let maps = wait(&self.runtime, TIMEOUT, async {
                loop {
                    if let Message::OsdMap(message) = messages.recv().await? {
                        return Some(message.incremental_maps);
                    }
                }
            })?;
            let maps = maps.ok_or_else(|| failure("the session with the monitors has ended"))?;
            let Some(newest) = maps.keys().next_back().filter(|newest| **newest >= first) else { break };
            first = newest + 1;
            all.extend(maps);
        }
        Ok(all)
    }

    /// Returns the limit of PGs that the running OSD with the most PGs reports to the manager.
    fn osd_pgs_max(&self, [before, after]: [&OsdMap; 2]) -> Result<u32, Failed> {
        let counts =
            after.placement().count_up_pgs().into_iter().filter(|(osd, _)| before.is_up(OsdId(*osd)));
        let Some((osd, _)) = counts.max_by_key(|(_, pgs)| *pgs) else { return Ok(u32::MAX) };
        let option = |name: &str| {
            let command = json!({"prefix": "config show", "who": format!("osd.{osd}"), "key": name});
            let value = String::from_utf8_lossy(&self.run(&command, MANAGER_TIMEOUT)?).into_owned();
            value.trim().parse::<f64>().map_err(|_| failure(format!("invalid {name} of osd.{osd}: {value}")))
        };
        Ok((option("mon_max_pg_per_osd")? * option("osd_max_pg_per_osd_hard_ratio")?) as u32)
    }

    /// Returns a doubt unless the manager reports these PGs as clean. Others may need OSDs that the map does not show.
    pub(super) fn unclean_pgs(&self, impact: &Impact) -> Result<Option<String>, Failed> {
        if self.query(json!({"prefix": "mgr stat"}))?["available"] != true {
            return Ok(Some(
                "the PGs' present states and the OSDs' limit of PGs, because no manager is available".into(),
            ));
        }
        if impact.touched.is_empty() {
            return Ok(None);
        }
        let unclean = match self.query(json!({"prefix": "pg dump", "dumpcontents": ["pgs_brief"]})) {
            Ok(dump) => unclean_in(&dump, impact),
            Err(error) => return Ok(Some(format!("which PGs are not clean: {error}"))),
        };
        Ok(unclean.first().map(|first| {
            format!("{} PGs that it touches are not clean, such as {first}, and may need other OSDs than the map shows", unclean.len())
        }))
    }

    /// Returns the relative sizes of these pools' PGs.
    pub(super) fn pg_sizes(&self, pools: BTreeSet<PoolId>) -> Result<BTreeMap<PgId, f64>, Failed> {
        let mut sizes = BTreeMap::new();
        for pool in pools {
            let list = self.query(json!({"prefix": "pg ls", "pool": pool.0}))?;
            sizes.extend(items(&list["pg_stats"]).filter_map(|pg| {
                let count = |name: &str| pg["stat_sum"][name].as_f64().unwrap_or_default().max(0.0);
                let overhead = (count("num_objects") + 1.0) * OBJECT_OVERHEAD_BYTES;
                Some((pgid(pg)?, count("num_bytes") + count("num_omap_bytes") + overhead))
            }));
        }
        Ok(sizes)
    }

    /// Reads the usage and the connected clients. The usage comes from the manager, so it may be missing.
    pub(super) fn facts(&self, maps: [&OsdMap; 2], notes: &mut Vec<String>) -> Result<Facts, Failed> {
        let mut facts = Facts::new(self.release);
        for (kind, groups) in self.query(json!({"prefix": "features"}))?.as_object().into_iter().flatten() {
            for group in items(groups).filter(|_| ["client", "mds", "mgr"].contains(&kind.as_str())) {
                let bits = group["features"].as_str().and_then(|text| text.strip_prefix("0x"));
                let bits = bits.and_then(|bits| u64::from_str_radix(bits, 16).ok());
                let (bits, count) = bits
                    .zip(group["num"].as_u64())
                    .ok_or_else(|| failure(format!("invalid features: {group}")))?;
                facts.peers.push(PeerGroup {
                    kind: kind.clone(),
                    features: true_features(Features(bits)),
                    count,
                });
            }
        }
        if self.query(json!({"prefix": "mgr stat"}))?["available"] != true {
            notes.push("no manager is available, so bytes and fullness are unknown".into());
            return Ok(facts);
        }
        match self.osd_pgs_max(maps) {
            Ok(limit) => facts.osd_pgs_max = limit,
            Err(error) => notes.push(format!("the OSDs' limit of PGs is unknown: {error}")),
        }
        let pool = |pool: &Value| {
            let (id, stats) = (PoolId(pool["id"].as_i64()?), &pool["stats"]);
            Some((id, raw_bytes(maps[0], id, stats["stored"].as_u64()?, stats["bytes_used"].as_u64()?)?))
        };
        facts.pool_bytes =
            Some(items(&self.query(json!({"prefix": "df"}))?["pools"]).filter_map(pool).collect());
        let osd = |osd: &Value| {
            let (total, used) = (osd["kb"].as_u64().filter(|kb| *kb > 0)?, osd["kb_used"].as_u64()?);
            let usage = OsdUsage { total: total as f64 * 1024.0, used: used as f64 * 1024.0 };
            Some((i32::try_from(osd["id"].as_i64()?).ok()?, usage))
        };
        match self.query(json!({"prefix": "osd df"})) {
            Ok(df) => facts.osds = items(&df["nodes"]).chain(items(&df["stray"])).filter_map(osd).collect(),
            Err(error) => notes.push(format!("the fullness of OSDs is unknown: {error}")),
        }
        Ok(facts)
    }
}

/// Returns the touched PGs that `pg dump` does not show as clean on the map's OSDs. A report with other OSDs is outdated.
fn unclean_in(dump: &Value, impact: &Impact) -> Vec<PgId> {
    let reports: BTreeMap<_, _> = items(&dump["pg_stats"]).filter_map(|pg| Some((pgid(pg)?, pg))).collect();
    let is_clean = |id: &PgId, osds: &Option<Vec<i32>>| {
        let (Some(report), Some(osds)) = (reports.get(id), osds) else { return false };
        let has = |word| report["state"].as_str().is_some_and(|state| state.split('+').any(|it| it == word));
        has("active") && has("clean") && !has("stale") && report["acting"] == json!(osds)
    };
    impact.touched.iter().filter(|(id, osds)| !is_clean(id, osds)).map(|(id, _)| *id).collect()
}

fn pgid(report: &Value) -> Option<PgId> {
    report["pgid"].as_str()?.parse().ok()
}

/// Returns the items of a JSON array.
pub(super) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn wait<T>(runtime: &Runtime, timeout: Duration, future: impl Future<Output = T>) -> Result<T, Failed> {
    runtime.block_on(async { tokio::time::timeout(timeout, future).await }).map_err(|_| {
        let question =
            if timeout == MANAGER_TIMEOUT { "does the manager run" } else { "do the monitors have a quorum" };
        failure(format!("no reply within {} s: {question}?", timeout.as_secs()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pg_is_clean_only_by_a_report_from_its_present_osds() {
        let id = |seed| PgId::new(PoolId(1), seed);
        let touched = (0..5).map(|seed| (id(seed), (seed != 4).then(|| vec![0, 1]))).collect();
        let dump = json!({"pg_stats": [
            {"pgid": "1.0", "state": "active+clean+scrubbing", "acting": [0, 1]},
            {"pgid": "1.1", "state": "active+clean", "acting": [2, 3]},
            {"pgid": "1.2", "state": "active+recovery_wait+degraded", "acting": [0, 1]},
            {"pgid": "1.4", "state": "active+clean", "acting": [0, 1]},
        ]});
        assert_eq!(unclean_in(&dump, &Impact { touched, ..Impact::default() }), [1, 2, 3, 4].map(id));
    }
}

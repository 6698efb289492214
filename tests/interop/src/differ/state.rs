//! The compared state of a cluster: its maps as JSON, without the fields that differ between any two clusters.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use serde_json::{Map, Value, json};

use super::epochs::Epochs;
use super::explained;

/// Fields with times, epochs, addresses, process IDs and secrets.
const VARYING: &[&str] = &[
    "addr",
    "addrs",
    "btime",
    "cluster_addr",
    "cluster_addrs",
    "create_time",
    "created",
    "crush_version",
    "down_at",
    "epoch",
    "fsid",
    "gid",
    "heartbeat_back_addr",
    "heartbeat_back_addrs",
    "heartbeat_front_addr",
    "heartbeat_front_addrs",
    "incarnation",
    "key",
    "laggy_interval",
    "laggy_probability",
    "lost_at",
    "modified",
    "new_purged_snaps",
    "new_removed_snaps",
    "osd_in_since",
    "osd_up_since",
    "pending_key",
    "public_addr",
    "public_addrs",
    "qdb_cluster",
    "qdb_leader",
    "stamp",
    "state_seq",
    "time_added",
    "timestamp",
    "ttl",
    "until",
    "up_from",
    "up_thru",
];

/// The compared fields of the MgrMap, besides the names of the standbys.
const MGR_MAP_COMPARED: &[&str] =
    &["active_name", "always_on_modules", "available", "flags", "force_disabled_modules", "modules"];

#[derive(Debug, Default)]
pub(super) struct State {
    /// The raw and the normalised output of each command.
    parts: BTreeMap<&'static str, (String, Value)>,
    /// The `crush_version` of the last `osd dump`.
    pub(super) crush_version: Option<u64>,
    pub(super) epochs: Epochs,
}

impl State {
    /// The commands whose outputs are the state.
    pub(super) const COMMANDS: [&str; 9] = [
        "osd dump",
        "osd crush dump",
        "mgr dump",
        "fs dump",
        "auth ls",
        "config dump",
        "config-key dump",
        "mon dump",
        "health",
    ];

    pub(super) fn update(&mut self, command: &'static str, output: String) -> Result<()> {
        if self.parts.get(command).is_none_or(|(known, _)| *known != output) {
            let json = parse(&output).with_context(|| format!("{command} printed invalid JSON: {output}"))?;
            self.crush_version = json["crush_version"].as_u64().or(self.crush_version);
            self.epochs.update(command, &json);
            self.parts.insert(command, (output, normalise(command, json)));
        }
        Ok(())
    }

    /// Returns the normalised output of one of [`Self::COMMANDS`].
    pub(super) fn of(&self, command: &str) -> &Value {
        self.parts.get(command).map_or(&Value::Null, |(_, json)| json)
    }

    /// Returns the output of one of [`Self::COMMANDS`] as it was printed.
    pub(super) fn raw(&self, command: &str) -> &str {
        self.parts.get(command).map_or("", |(output, _)| output)
    }

    /// Returns the first field that differs from ceph-mon's state, apart from those with an ignored name.
    pub(super) fn mismatch(&self, ceph_mon: &Self, ignored: &[String]) -> Option<Mismatch> {
        let mut differing =
            Self::COMMANDS.into_iter().filter(|command| self.of(command) != ceph_mon.of(command));
        differing.find_map(|command| {
            mismatch(command, &without(self.of(command), ignored), &without(ceph_mon.of(command), ignored))
        })
    }
}

fn without(json: &Value, names: &[String]) -> Value {
    match json {
        Value::Object(members) => {
            let kept = members.iter().filter(|(key, _)| !names.contains(key));
            kept.map(|(key, value)| (key, without(value, names))).collect()
        }
        Value::Array(items) => items.iter().map(|item| without(item, names)).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => json.clone(),
    }
}

/// Parses JSON. Several values in a row become an array.
pub(super) fn parse(output: &str) -> Option<Value> {
    let values = serde_json::Deserializer::from_str(output).into_iter();
    let mut values = values.collect::<Result<Vec<Value>, _>>().ok()?;
    if values.len() == 1 { values.pop() } else { Some(values.into()) }
}

pub(super) fn normalise(command: &str, mut json: Value) -> Value {
    match command {
        "health" => {
            let checks = json["checks"].as_object().into_iter().flatten();
            let checks = checks.filter(|(code, _)| explained::is_compared_check(code));
            return checks
                .map(|(code, check)| (code.clone(), json!([check["severity"], check["muted"]])))
                .collect();
        }
        // The config database's history has times, and managers keep their own data here.
        "config-key dump" => {
            retain(&mut json, |key| !key.starts_with("config-history/") && !key.starts_with("mgr/"))
        }
        // The size of an MDS's journal and of the manager's database depends on timing.
        "osd pool get-quota" => {
            for key in ["current_num_bytes", "current_num_objects"] {
                json.get_mut(key).into_iter().for_each(|used| *used = used.is_number().into());
            }
        }
        "mon dump" => {
            // The quorum is no part of the map, and ceph-mon may be in an election.
            retain(&mut json, |key| key != "quorum");
            // Before Squid, the names of some fields end with a colon and a space.
            let members = json.as_object().into_iter().flatten();
            json = members.map(|(key, value)| (key.trim_end_matches(": "), value.clone())).collect();
        }
        // The modules' descriptions come from the managers, and are large.
        "mgr dump" => {
            let standbys = json["standbys"].as_array().into_iter().flatten();
            let mut names: Vec<_> = standbys.map(|standby| standby["name"].to_string()).collect();
            names.sort();
            retain(&mut json, |key| MGR_MAP_COMPARED.contains(&key));
            json["standbys"] = names.into();
        }
        "osd dump" => {
            for list in ["blocklist", "range_blocklist"] {
                let entries = json[list].as_object().into_iter().flatten().map(|(addr, _)| addr.clone());
                let mut entries: Vec<String> = entries.filter(|addr| !is_of_a_daemon(addr)).collect();
                entries.sort();
                json[list] = entries.into();
            }
            // A deleted pool's entry stays for good, unless its OSDs happened to purge the snapshots first.
            let pools: Vec<Value> =
                json["pools"].as_array().into_iter().flatten().map(|pool| pool["pool"].clone()).collect();
            if let Some(queue) = json.get_mut("removed_snaps_queue").and_then(Value::as_array_mut) {
                queue.retain(|entry| pools.contains(&entry["pool"]));
            }
        }
        _ => {}
    }
    strip(json)
}

/// Returns the paths of an XML output's elements. The values are compared in JSON, where the varying ones are known.
pub(super) fn xml_paths(output: &str) -> Value {
    let (mut open, mut paths) = (Vec::new(), BTreeSet::new());
    for (tag, _) in output.split('<').filter_map(|rest| rest.split_once('>')) {
        if tag.starts_with('/') {
            open.pop();
            continue;
        }
        // An MDS is listed under its global ID.
        open.push(if tag.starts_with("gid_") { "gid_" } else { tag });
        // The blocklist has the addresses of daemons as names.
        if !matches!(open[..], [_, "blocklist", _]) && !open.iter().any(|name| varies(name)) {
            paths.insert(open.join("/"));
        }
    }
    paths.into_iter().collect()
}

/// Whether a blocklist entry is on loopback, where daemons have ports and nonces of their own. [`Epochs`] compares those by name.
pub(super) fn is_of_a_daemon(addr: &str) -> bool {
    addr.starts_with("127.")
}

fn retain(json: &mut Value, keeps: impl Fn(&str) -> bool) {
    if let Some(members) = json.as_object_mut() {
        members.retain(|key, _| keeps(key));
    }
}

fn varies(key: &str) -> bool {
    VARYING.contains(&key)
        || key.starts_with("last_")
        || ["_committed", "_epoch", "_stamp"].iter().any(|end| key.ends_with(end))
}

fn strip(json: Value) -> Value {
    match json {
        Value::Object(members) => {
            let kept = members.into_iter().filter(|(key, _)| !varies(key));
            // An MDS is listed under its global ID.
            let named = |(key, value): (String, Value)| match key.starts_with("gid_") {
                true => (format!("mds.{}", value["name"].as_str().unwrap_or_default()), strip(value)),
                false if key.starts_with("mds_") && value.is_u64() => (key, json!("gid")),
                false if key == "error_message" => (key, json!("text")),
                false => (key, strip(value)),
            };
            kept.map(named).collect::<Map<_, _>>().into()
        }
        Value::Array(items) => items.into_iter().map(strip).collect(),
        // The two monitors print floats with different numbers of digits, and ceph-mon computes some as f32.
        Value::Number(number) => match number.as_f64().filter(|float| number.is_f64() && float.abs() < 1e9) {
            Some(float) if float.fract() == 0.0 => json!(float as i64),
            Some(float) => json!((f64::from(float as f32) * 1e5).round() / 1e5),
            None => number.into(),
        },
        Value::Null | Value::Bool(_) | Value::String(_) => json,
    }
}

/// A field whose values differ.
#[derive(Debug, Clone)]
pub(super) struct Mismatch {
    pub(super) path: String,
    pub(super) moncluster: String,
    pub(super) ceph_mon: String,
}

pub(super) fn mismatch(path: &str, moncluster: &Value, ceph_mon: &Value) -> Option<Mismatch> {
    if moncluster == ceph_mon {
        return None;
    }
    let inner = match (moncluster, ceph_mon) {
        (Value::Object(left), Value::Object(right)) => {
            let mut keys = left.keys().chain(right.keys());
            keys.find_map(|key| mismatch(&format!("{path}.{key}"), &moncluster[key], &ceph_mon[key]))
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            let mut pairs = left.iter().zip(right).enumerate();
            pairs.find_map(|(at, (left, right))| mismatch(&format!("{path}[{at}]"), left, right))
        }
        (Value::Array(left), Value::Array(right)) => {
            let only = |these: &[Value], others: &[Value]| -> Value {
                these.iter().filter(|item| !others.contains(item)).cloned().collect()
            };
            let (moncluster, ceph_mon) = (only(left, right).to_string(), only(right, left).to_string());
            Some(Mismatch { path: format!("{path}, entries on one side only"), moncluster, ceph_mon })
        }
        _ => None,
    };
    inner.or_else(|| {
        Some(Mismatch {
            path: path.to_owned(),
            moncluster: moncluster.to_string(),
            ceph_mon: ceph_mon.to_string(),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(osd_dump: &Value) -> State {
        let mut state = State::default();
        state.update("osd dump", osd_dump.to_string()).unwrap();
        state
    }

    #[test]
    fn removed_snapshots_count_only_while_their_pool_exists() {
        let queued = |pools: &[u8]| {
            let queue: Vec<Value> = pools.iter().map(|pool| json!({"pool": pool})).collect();
            state(&json!({"pools": [{"pool": 1}], "removed_snaps_queue": queue}))
        };
        assert!(queued(&[1, 2]).mismatch(&queued(&[1]), &[]).is_none());
        assert!(queued(&[1]).mismatch(&queued(&[]), &[]).is_some());
    }

    #[test]
    fn health_checks_are_excluded_by_their_whole_code() {
        let check = json!({"severity": "HEALTH_WARN", "muted": false});
        let checks =
            json!({"MON_DISK_LOW": check, "MON_DOWN": check, "MGR_DOWN": check, "MGR_MODULE_ERROR": check});
        let compared = json!(["HEALTH_WARN", false]);
        assert_eq!(
            normalise("health", json!({"checks": checks})),
            json!({"MGR_MODULE_ERROR": compared, "MON_DOWN": compared})
        );
    }

    #[test]
    fn single_and_double_precision_round_alike() {
        assert_eq!(strip(json!(11.5f64.sqrt())), strip(json!(f64::from(11.5f32.sqrt()))));
    }

    #[test]
    fn xml_is_compared_by_the_paths_that_do_not_vary() {
        let xml = "<map><epoch>3</epoch><pools><pool>1</pool><pool>2</pool></pools><gid_7></gid_7></map>";
        assert_eq!(xml_paths(xml), json!(["map", "map/gid_", "map/pools", "map/pools/pool"]));
    }

    #[test]
    fn epochs_and_digits_do_not_count_but_settings_do() {
        let dump =
            |epoch, ratio, size| json!({"epoch": epoch, "full_ratio": ratio, "pools": [{"size": size}]});
        let ceph_mon = state(&dump(7, 0.949_999_988, 3));
        assert!(state(&dump(9, 0.95, 3)).mismatch(&ceph_mon, &[]).is_none());
        assert!(state(&dump(7, 0.95, 2)).mismatch(&ceph_mon, &["size".into()]).is_none());
        let found = state(&dump(7, 0.95, 2)).mismatch(&ceph_mon, &[]).unwrap();
        assert_eq!(
            (&*found.path, &*found.moncluster, &*found.ceph_mon),
            ("osd dump.pools[0].size", "2", "3")
        );
    }
}

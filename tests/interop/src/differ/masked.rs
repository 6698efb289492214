//! Outputs that mix maps with statistics and with facts about a process. Of the latter only the type is compared.

use serde_json::{Value, json};

use super::state::{is_of_a_daemon, normalise};

/// The commands whose output is compared only as JSON.
pub(super) const COMMANDS: [&str; 5] = ["df", "osd find", "osd metadata", "report", "status"];

/// The parts of `report` that are compared, with the command that prints each alone.
const REPORT: [(&str, &str); 7] = [
    ("auth", ""),
    ("crushmap", "osd crush dump"),
    ("fsmap", "fs dump"),
    ("health", "health"),
    ("monmap", "mon dump"),
    ("osd_metadata", "osd metadata"),
    ("osdmap", "osd dump"),
];

/// Parts of the names of OSD metadata that describes a process, or its directory.
const OF_PROCESS: [&str; 5] = ["_addr", "created_at", "mem_", "osd_data", "osd_journal"];

/// Returns the compared form of an output. With daemons, statistics depend on when the manager last reported them.
pub(super) fn mask(command: &str, mut json: Value, has_daemons: bool) -> Value {
    match command {
        "status" => {
            json["health"] = normalise("health", json["health"].take());
            // ceph-mon may have formed a quorum without a slow monitor.
            mask_members(&mut json, |name| name.starts_with("quorum"));
            if has_daemons {
                mask_members(&mut json, |name| ["pgmap", "progress_events", "servicemap"].contains(&name));
            }
        }
        "df" if has_daemons => {
            mask_members(&mut json, |name| name == "stats_by_class");
            mask_members(&mut json["stats"], |_| true);
            for pool in json["pools"].as_array_mut().into_iter().flatten() {
                mask_members(&mut pool["stats"], |_| true);
            }
        }
        "osd metadata" => match json {
            Value::Array(all) => return all.into_iter().map(|osd| mask(command, osd, has_daemons)).collect(),
            _ => mask_members(&mut json, |name| OF_PROCESS.iter().any(|part| name.contains(part))),
        },
        "osd blocklist ls" | "osd blacklist ls" => drop_loopback_entries(&mut json),
        "report" => {
            mask_members(&mut json, |name| REPORT.iter().all(|(part, _)| *part != name));
            for (part, command) in REPORT {
                json[part] = mask(command, json[part].take(), has_daemons);
            }
        }
        _ => {}
    }
    normalise(command, json)
}

/// Removes the daemons from the blocklist, as for `osd dump`. A manager has more or fewer clients from beacon to beacon.
fn drop_loopback_entries(json: &mut Value) {
    if let Some(items) = json.as_array_mut() {
        items.retain(|item| !item["addr"].as_str().is_some_and(is_of_a_daemon));
        items.iter_mut().for_each(drop_loopback_entries);
    }
}

/// Replaces the selected members of an object with the names of their types.
fn mask_members(object: &mut Value, is_masked: impl Fn(&str) -> bool) {
    for (_, value) in object.as_object_mut().into_iter().flatten().filter(|(name, _)| is_masked(name)) {
        *value = json!(match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_count_only_without_daemons_but_maps_always() {
        let status = |pgs: u32, osds: u32| json!({"pgmap": {"num_pgs": pgs}, "osdmap": {"num_osds": osds}});
        assert_eq!(mask("status", status(1, 3), true), mask("status", status(2, 3), true));
        assert_ne!(mask("status", status(1, 3), false), mask("status", status(2, 3), false));
        assert_ne!(mask("status", status(1, 3), true), mask("status", status(1, 4), true));
    }

    #[test]
    fn the_blocklist_counts_without_the_daemons() {
        let listed = |addr: &str| mask("osd blocklist ls", json!([[{"addr": addr}], []]), true);
        let empty = mask("osd blocklist ls", json!([[], []]), true);
        assert_eq!(listed("127.0.0.1:0/7"), empty);
        assert_ne!(listed("192.0.2.1:0/7"), empty);
    }
}

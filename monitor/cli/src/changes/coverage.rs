//! Which commands a preview checks in full. It examines placement, peering and client features, and nothing else.

use serde_json::Value;

/// The commands whose whole effect is on placement or client features, by the start of their name.
const EXAMINED: [&str; 25] = [
    "osd crush ",
    "osd setcrushmap",
    "osd in",
    "osd out",
    "osd down",
    "osd reweight",
    "osd primary-affinity",
    "osd pg-upmap",
    "osd rm-pg-upmap",
    "osd new",
    "osd create",
    "osd purge",
    "osd destroy",
    "osd rm",
    "osd undo",
    "osd pool create",
    "osd erasure-code-profile",
    "osd set-require-min-compat-client",
    "osd set-full-ratio",
    "osd set-nearfull-ratio",
    "osd set-backfillfull-ratio",
    "osd set-group",
    "osd unset",
    "osd unpause",
    "mon set",
];
const EXAMINED_VARIABLES: [&str; 5] = ["size", "min_size", "crush_rule", "pg_num", "pgp_num"];
const HARMLESS_VARIABLES: [&str; 7] = [
    "noscrub",
    "nodeep-scrub",
    "scrub_priority",
    "recovery_priority",
    "nodelete",
    "nopgchange",
    "nosizechange",
];
const HARMLESS_FLAGS: [&str; 6] = ["noout", "noin", "norebalance", "noscrub", "nodeep-scrub", "nosnaptrim"];

/// Returns what a command may do beyond the lines of the preview.
pub(super) fn unchecked_effect(command: &Value) -> Option<String> {
    let text = |name: &str| command[name].as_str().unwrap_or_default();
    let prefix = text("prefix");
    let effect = match prefix {
        "osd pool set" if EXAMINED_VARIABLES.contains(&text("var")) => return None,
        "osd pool set" if HARMLESS_VARIABLES.contains(&text("var")) => return None,
        "osd set" if HARMLESS_FLAGS.contains(&text("key")) => return None,
        _ if EXAMINED.iter().any(|start| prefix.starts_with(start)) => return None,
        _ if prefix == "osd pause" || text("key") == "pause" => "stops all reads and writes",
        "osd pool set"
            if matches!(text("var"), "pg_autoscale_mode" | "bulk" | "pg_num_min" | "target_size_ratio") =>
        {
            "may make the autoscaler split or merge PGs"
        }
        "osd pool rename" => "locks out the clients whose caps or settings have the old name",
        "osd pool rm" | "osd pool delete" => "stops the clients of that pool",
        "osd blocklist" if text("blocklistop") == "add" => "stops the clients at that address",
        "osd force-create-pg" | "osd lost" => "may discard data",
        "fs fail" | "fs rm" => "stops the clients of that file system",
        _ => "may affect daemons or clients in other ways",
    };
    Some(format!("`ceph {prefix}` {effect}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_changes_of_placement_count_as_examined() {
        for (command, is_examined) in [
            (json!({"prefix": "osd crush move"}), true),
            (json!({"prefix": "osd pool set", "var": "size"}), true),
            (json!({"prefix": "osd set", "key": "noout"}), true),
            (json!({"prefix": "osd set", "key": "pause"}), false),
            (json!({"prefix": "osd pool set", "var": "bulk"}), false),
            (json!({"prefix": "osd pool set-quota"}), false),
            (json!({"prefix": "osd pool rename"}), false),
            (json!({"prefix": "config set"}), false),
        ] {
            assert_eq!(unchecked_effect(&command).is_none(), is_examined, "{command}");
        }
    }
}

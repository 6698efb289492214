//! Which commands a preview checks in full. It examines placement, peering and client features, and nothing else.

use serde_json::Value;

/// The commands that the live test `verdicts` compares with real I/O. A command enters this list with a case there.
const EXAMINED: [&str; 18] = [
    "osd out",
    "osd in",
    "osd down",
    "osd reweight",
    "osd primary-affinity",
    "osd crush reweight",
    "osd crush reweight-subtree",
    "osd crush move",
    "osd crush rm-device-class",
    "osd crush set-device-class",
    "osd crush tunables",
    "osd pg-upmap-items",
    "osd rm-pg-upmap-items",
    "osd pg-upmap-primary",
    "osd pool create",
    "osd set-full-ratio",
    "osd set-nearfull-ratio",
    "osd set-backfillfull-ratio",
];
/// The same for the variables of `osd pool set`, and the flags of `osd set`.
const EXAMINED_VARIABLES: [&str; 7] =
    ["size", "min_size", "crush_rule", "pg_num", "noscrub", "nodelete", "recovery_priority"];
const EXAMINED_FLAGS: [&str; 4] = ["noout", "noscrub", "nodeep-scrub", "nosnaptrim"];

/// Returns what a command may do beyond the lines of the preview.
pub(super) fn unchecked_effect(command: &Value) -> Option<String> {
    let text = |name: &str| command[name].as_str().unwrap_or_default();
    let prefix = text("prefix").trim_end_matches("-actual");
    let effect = match prefix {
        "osd pool set" if EXAMINED_VARIABLES.contains(&text("var")) => return None,
        "osd set" if EXAMINED_FLAGS.contains(&text("key")) => return None,
        "osd set-group" if text("flags") == "noup" => return None,
        _ if EXAMINED.contains(&prefix) => return None,
        "osd unset" if text("key") == "noout" => "lets the monitors mark out the OSDs that are down",
        "osd unset" => "ends what that flag holds back",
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
        "osd purge" | "osd destroy" | "osd rm" => {
            "may discard the last copy of an object: ask `ceph osd safe-to-destroy`"
        }
        "fs fail" | "fs rm" => "stops the clients of that file system",
        _ => "is not among the commands whose whole effect is known",
    };
    Some(format!("`ceph {prefix}` {effect}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_live_test_has_every_examined_command() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/interop/src/case/verdicts/changes.rs");
        let cases = std::fs::read_to_string(path).unwrap();
        let names = EXAMINED
            .iter()
            .map(|name| name.strip_suffix("-ratio").map_or(*name, |it| &it["osd set-".len()..]));
        for name in names.chain(EXAMINED_VARIABLES).chain(EXAMINED_FLAGS) {
            assert!(cases.contains(name), "{name}");
        }
    }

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
            (json!({"prefix": "osd purge-actual"}), false),
            (json!({"prefix": "osd unset", "key": "noout"}), false),
            (json!({"prefix": "osd erasure-code-profile set"}), false),
            (json!({"prefix": "osd crush rename-bucket"}), false),
            (json!({"prefix": "osd reweightn"}), false),
        ] {
            assert_eq!(unchecked_effect(&command).is_none(), is_examined, "{command}");
        }
    }
}

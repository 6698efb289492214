//! The names that XML has and JSON lacks: of the root element, and of the elements of a list.

use serde_json::Value;

use super::arguments::Arguments;

/// Returns the name of the root element for a command whose table entry sets none.
pub(crate) fn root<'a>(command: &'a str, arguments: &Arguments) -> &'a str {
    match command {
        "fs ls" => "filesystems",
        "fs feature ls" => "cephfs_features",
        "fs compat show" | "mds compat show" => "mds_compat",
        "mds versions" => "ceph_version",
        "osd info" if arguments.has("id") => "osd_info",
        "osd info" | "osd ls" | "osd ls-tree" | "osd numa-status" | "osd crush class ls-osd" => "osds",
        "osd tree" | "osd tree-from" => "tree",
        "nvme-gw show" | "nvme-gw listeners" => "common",
        "osd getmaxosd" => "getmaxosd",
        "osd find" => "osd_location",
        "osd utilization" => "utilization",
        "osd lspools" | "osd pool availability-status" | "osd pool ls" => "pools",
        "osd pool get" | "osd pool stretch show" => "pool",
        "osd create" | "osd new" => "created_osd",
        "osd crush get-tunable" => "tunable",
        "osd pool get-quota" => "pool_quotas",
        "osd crush rule dump" if arguments.has("name") => "rule",
        "osd crush rule dump"
        | "osd crush rule list"
        | "osd crush rule ls"
        | "osd crush rule ls-by-class" => "rules",
        "osd crush dump" => "crush_map",
        "osd crush show-tunables" => "crush_map_tunables",
        "osd crush tree" => "crush_tree",
        "osd crush ls" => "items",
        "osd crush class ls" => "crush_classes",
        "osd crush get-device-class" => "osd_device_classes",
        "osd crush weight-set ls" => "weight_sets",
        "osd crush weight-set dump" => "choose_args",
        "osd erasure-code-profile get" => "profile",
        "osd erasure-code-profile ls" => "erasure-code-profiles",
        other => other,
    }
}

/// Returns the name of a list's element. `path` holds the names from the root element to the list.
pub(super) fn element(path: &[&str], item: &Value) -> &'static str {
    match path {
        ["status", "quorum"] => "rank",
        ["status", "quorum_names"] => "id",
        ["features", _] => "group",
        ["auth" | "auth_dump"] | [.., "auth_dump"] => "auth_entities",
        ["common", ..] => "stat",
        ["keys"] => "key",
        ["tail"] => "entry",
        ["sessions"] => "session",
        ["changesets"] => "changeset",
        [.., "changes"] => "change",
        ["config"] => "option",
        // Hosts by name, with the daemons on each.
        ["nodes", "mon", _] | ["mon", _] | ["mon metadata"] => "mon",
        ["nodes", "osd", _] | ["osd", _] | ["osd metadata"] => "osd",
        ["nodes", "mds", _] | ["mds", _] | ["mds metadata"] => "mds",
        ["nodes", "mgr", _] | ["mgr", _] | ["mgr metadata"] => "mgr",
        [.., "quorum" | "quorum_names" | "mons" | "outside_quorum"] => "mon",
        [.., "persistent" | "optional" | "required" | "supported" | "quorum_mon" | "required_mon"] => {
            "bit_flag"
        }
        [.., "auth_allowed_ciphers"] => "key_type",
        [.., "addrvec"] => "addr",
        [.., "extra_probe_peers" | "peer_scores"] => "peer",
        [.., "mutes"] => "mute",
        [.., "detail"] => "detail_item",
        [
            ..,
            "modules" | "available_modules" | "enabled_modules" | "disabled_modules" | "always_on_modules",
        ]
        | [.., "always_on_modules", _] => "module",
        [.., "force_disabled_modules"] => "module",
        [.., "see_also"] => "option",
        [.., "tags"] => "tag",
        [.., "enum_allowed"] => "value",
        [.., "active_clients"] => "client",
        [.., "reports"] => "report",
        [.., "ops" | "Ops"] => "op",
        [.., "events"] => "event",
        [.., "options" | "flags"] => "option",
        [.., "services"] => "service",
        [.., "sig"] => "arg",
        _ => fs_element(path).or_else(|| osd_element(path, item)).unwrap_or("item"),
    }
}

fn fs_element(path: &[&str]) -> Option<&'static str> {
    Some(match path {
        ["filesystems", _, "data_pool_ids"] => "data_pool_id",
        ["filesystems", _, "data_pools"] => "data_pool",
        [.., "filesystems"] => "filesystem",
        [.., "standbys"] if path.contains(&"fsmap") => "info",
        [.., "standbys"] => "standby",
        [.., "by_rank" | "export_targets"] | [.., "mdsmap", "in" | "failed" | "damaged" | "stopped"] => "mds",
        [.., "mdsmap", "data_pools"] => "pool",
        [.., "qdb_cluster"] => "member",
        ["cephfs_features"] => "feature",
        _ => return None,
    })
}

fn osd_element(path: &[&str], item: &Value) -> Option<&'static str> {
    Some(match path {
        ["pg map", "up"] => "up_osd",
        ["pg map", "acting"] => "acting_osd",
        ["osd map", "up" | "acting"] | [.., "osd_metadata" | "osd_epochs"] => "osd",
        ["pools"] if !item.is_object() => "pool_name",
        ["rules"] if !item.is_object() => "name",
        [.., "pools" | "purged_snaps" | "weight_sets"] => "pool",
        [.., "removed_snaps_queue" | "new_removed_snaps" | "new_purged_snaps" | "per_pool"] => "pool",
        [.., "snaps"] => "interval",
        [.., "tiers"] => "pool_id",
        [.., "grade_table"] => "value",
        [.., "pg_upmap" | "pg_upmap_items" | "mappings"] => "mapping",
        [.., "pg_upmap_primaries"] => "primary_mapping",
        [.., "pg_temp"] => "osds",
        [.., "primary_temp"] if item.is_string() => "pgid",
        [.., "primary_temp"] => "osd",
        ["blocklist" | "range_blocklist"] => "entry",
        [.., "crush_node_flags" | "device_class_flags", _] => "flag",
        [.., "ids"] => "id",
        [.., "osds"] if item.get("uuid").is_some() => "osd_info",
        [.., "osds"] => "osd",
        [.., "flags_set"] => "flag",
        [.., "osd_xinfo"] => "xinfo",
        [.., "state"] => "state",
        [.., "pool_snaps"] => "pool_snap_info",
        [.., "pgs_by_state"] => "pgs_by_state_element",
        [.., "pool_stats"] => "pool_stat",
        [.., "osd_stats"] => "osd_stat",
        [.., "num_pg_by_state" | "num_pg_by_osd"] => "count",
        [.., "pool_pg_unavailable_map"] => "pool_pg_unavailable_map",
        [.., "devices"] => "device",
        [.., "types"] => "type",
        [.., "buckets"] => "bucket",
        [.., "rules"] => "rule",
        [.., "steps"] => "step",
        [.., "children"] => "child",
        [.., "weight_set"] => "weights",
        [.., "weights"] | [.., "pool_weights", _] => "weight",
        [.., "choose_args", _] => "choose_args",
        ["crush_classes"] => "class",
        ["osd_device_classes"] => "osd_device_class",
        ["erasure-code-profiles"] => "profile",
        _ => return None,
    })
}

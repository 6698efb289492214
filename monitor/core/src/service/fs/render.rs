//! The FSMap as text and JSON.

mod json;
mod summary;

use std::fmt::Write as _;

use mon_types::compat_set::CompatSet;
use mon_types::fsmap::{Filesystem, FsFlags, FsId, FsMap, MdsInfo};
use mon_types::release::Release;

pub(crate) use self::json::json;
pub(super) use self::json::{compat_json, daemon_json, filesystem_json, flag_states};
pub(super) use self::summary::stat;
pub(crate) use self::summary::{daemons, summary_json, volumes};

use super::commands::client_feature;
use crate::command::timestamp;

fn list<T: ToString>(all: impl IntoIterator<Item = T>) -> String {
    all.into_iter().map(|one| one.to_string()).collect::<Vec<_>>().join(",")
}

/// Formats the plain output of `ceph fs dump`.
pub(super) fn text(map: &FsMap, release: Release) -> String {
    let mut out = format!("e{}\n", map.epoch);
    // Writing to a string cannot fail.
    if let Some(btime) = map.btime {
        let _ = writeln!(out, "btime {}", timestamp::with_colon(btime));
    }
    let (multiple, ever) = (u8::from(map.enable_multiple), u8::from(map.ever_enabled_multiple));
    let _ = writeln!(out, "enable_multiple, ever_enabled_multiple: {multiple},{ever}");
    let _ = writeln!(out, "default compat: {}", map.default_compat);
    let _ = writeln!(out, "legacy client fscid: {}\n ", map.default_fs);
    if map.filesystems.is_empty() {
        out.push_str("No filesystems configured\n");
    }
    for (id, fs) in &map.filesystems {
        out.push_str(&filesystem(*id, fs, release));
        out.push_str(" \n \n");
    }
    if !map.standbys.is_empty() {
        out.push_str("Standby daemons:\n \n");
        map.standbys.values().for_each(|info| out.push_str(&daemon(info)));
    }
    out
}

/// Formats one file system as text.
pub(super) fn filesystem(id: FsId, fs: &Filesystem, release: Release) -> String {
    let Filesystem { mds_map: map, mirror } = fs;
    let mut out = format!("Filesystem '{}' ({id})\n", map.fs_name);
    let mut put = |key: &str, value: String| {
        let _ = writeln!(out, "{key}\t{value}");
    };
    put("fs_name", map.fs_name.clone());
    put("epoch", map.epoch.to_string());
    let names = if release >= Release::Quincy { flag_names(map.flags) } else { String::new() };
    put("flags", format!("{}{names}", map.flags));
    put("created", timestamp::text(map.created));
    put("modified", timestamp::text(map.modified));
    put("tableserver", map.tableserver.to_string());
    put("root", map.root.to_string());
    put("session_timeout", map.session_timeout.to_string());
    put("session_autoclose", map.session_autoclose.to_string());
    put("max_file_size", map.max_file_size.to_string());
    if release >= Release::Reef {
        put("max_xattr_size", map.max_xattr_size.to_string());
    }
    let required = map.required_client_features.iter();
    let required = required.map(|bit| format!("{bit}={}", client_feature(bit).unwrap_or("unknown")));
    put("required_client_features", format!("{{{}}}", list(required)));
    put("last_failure", map.last_failure.to_string());
    put("last_failure_osd_epoch", map.last_failure_osd_epoch.to_string());
    put("compat", map.compat.to_string());
    put("max_mds", map.max_mds.to_string());
    put("in", list(&map.in_ranks));
    put("up", format!("{{{}}}", list(map.up.iter().map(|(rank, gid)| format!("{rank}={gid}")))));
    put("failed", list(&map.failed));
    put("damaged", list(&map.damaged));
    put("stopped", list(&map.stopped));
    put("data_pools", format!("[{}]", list(map.data_pools.iter().map(|pool| pool.0))));
    put("metadata_pool", map.metadata_pool.0.to_string());
    put("inline_data", if map.inline_data { "enabled" } else { "disabled" }.into());
    put("balancer", map.balancer.clone());
    if release >= Release::Reef {
        put("bal_rank_mask", map.balancer_ranks.clone());
    }
    put("standby_count_wanted", map.standby_count_wanted.max(0).to_string());
    if release >= Release::Squid {
        let members = list(&map.quiesce_members);
        put("qdb_cluster", format!("leader: {} members: {members}", map.quiesce_leader));
    }
    let mut daemons: Vec<&MdsInfo> = map.daemons.values().collect();
    daemons.sort_by_key(|info| (info.rank, !info.state.holds_rank(), info.gid));
    daemons.into_iter().for_each(|info| out.push_str(&daemon(info)));
    if mirror.is_enabled {
        let peers = mirror.peers.iter().map(|(uuid, remote)| {
            format!(
                "{{uuid={uuid}, remote_cluster={{client_name={}, cluster_name={}, fs_name={}}}}}",
                remote.client_name, remote.cluster_name, remote.fs_name
            )
        });
        let _ = writeln!(out, "[peers={}]", list(peers));
    }
    out
}

/// Returns the flag names, each preceded by a space.
pub(super) fn flag_names(flags: FsFlags) -> String {
    let joinable = Some("joinable").filter(|_| !flags.contains(FsFlags::NOT_JOINABLE));
    let others = FsFlags::NAMES.iter().filter(|(flag, _)| flags.contains(*flag)).map(|(_, name)| *name);
    joinable.into_iter().chain(others).map(|name| format!(" {name}")).collect()
}

fn daemon(info: &MdsInfo) -> String {
    let mut out = format!(
        "[mds.{}{{{}:{}}} state {} seq {}",
        info.name,
        info.rank,
        info.gid,
        info.state.name(),
        info.state_seq
    );
    if info.is_laggy() {
        let _ = write!(out, " laggy since {}", timestamp::text(info.laggy_since));
    }
    if !info.export_targets.is_empty() {
        let _ = write!(out, " export targets {}", list(&info.export_targets));
    }
    if info.is_frozen() {
        out.push_str(" frozen");
    }
    if info.join_fs != FsId::NONE {
        let _ = write!(out, " join_fscid={}", info.join_fs);
    }
    let CompatSet { compat, ro_compat, incompat } = &info.compat;
    // The lowest bit only marks the encoding of the set.
    let [c, r, i] = [compat, ro_compat, incompat].map(|set| set.mask() | 1);
    let _ = writeln!(out, " addr {} compat {{c=[{c:x}],r=[{r:x}],i=[{i:x}]}}]", info.addrs);
    out
}

#[cfg(test)]
mod tests {
    use mon_types::encode::Decode;
    use serde_json::Value;

    use super::*;

    /// Maps as ceph-mon stored them, each with its `ceph fs dump` output.
    macro_rules! stored {
        ($($release:ident $folder:literal: $($name:literal)*;)*) => {
            [$($((
                Release::$release,
                $name,
                &include_bytes!(concat!("../../../../types/testdata/fsmap/", $folder, "/", $name))[..],
                include_str!(concat!("../../../../types/testdata/fsmap/", $folder, "/", $name, ".txt")),
                include_str!(concat!("../../../../types/testdata/fsmap/", $folder, "/", $name, ".json")),
            ),)*)*]
        };
    }

    #[test]
    fn output_matches_ceph_mon() {
        let all = stored! {
            Pacific "16": "30" "102" "132" "138" "147" "b82" "b109";
            Reef "18": "28" "101" "133" "139" "148" "b95" "b129";
            Tentacle "20": "30" "106" "122" "143" "151" "b94";
        };
        for (release, name, bytes, plain, expected_json) in all {
            let mut map = FsMap::from_bytes(bytes).unwrap();
            map.add_implied_compat();
            assert_eq!(text(&map, release).trim_end(), plain.trim_end(), "{release} {name}");
            let expected_json: Value = serde_json::from_str(expected_json).unwrap();
            assert_eq!(json(&map, release).to_string(), expected_json.to_string(), "{release} {name}");
        }
    }
}

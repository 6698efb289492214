//! The FSMap as JSON.

use mon_types::compat_set::{CompatSet, FeatureSet};
use mon_types::fsmap::{Filesystem, FsFlags, FsId, FsMap, MdsInfo, MdsMap};
use mon_types::release::Release;
use serde_json::{Map, Value, json};

use crate::command::timestamp;
use crate::service::fs::commands::client_feature;
use crate::service::mgr::render::legacy_or_blank;
use crate::service::monmap::render::addrvec;

/// Builds the JSON output of `ceph fs dump`.
pub(crate) fn json(map: &FsMap, release: Release) -> Value {
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
    put("epoch", map.epoch.0.into());
    if let Some(btime) = map.btime {
        put("btime", timestamp::with_colon(btime).into());
    }
    put("default_fscid", map.default_fs.0.into());
    put("compat", compat_json(&map.default_compat));
    put(
        "feature_flags",
        json!({ "enable_multiple": map.enable_multiple, "ever_enabled_multiple": map.ever_enabled_multiple }),
    );
    let standbys = map.standbys.values().map(|info| {
        let mut shown = daemon_json(info);
        shown["epoch"] = map.standby_epochs.get(&info.gid).map_or(0, |epoch| epoch.0).into();
        shown
    });
    put("standbys", standbys.collect());
    put("filesystems", map.filesystems.iter().map(|(id, fs)| filesystem_json(*id, fs, release)).collect());
    out.into()
}

/// Builds the JSON of one file system.
pub(in crate::service::fs) fn filesystem_json(id: FsId, fs: &Filesystem, release: Release) -> Value {
    let mut out = json!({ "mdsmap": mdsmap_json(&fs.mds_map, release), "id": id });
    if fs.mirror.is_enabled {
        let peers = fs.mirror.peers.iter().map(|(uuid, remote)| {
            let remote = json!({
                "client_name": remote.client_name,
                "cluster_name": remote.cluster_name,
                "fs_name": remote.fs_name,
            });
            (uuid.clone(), json!({ "remote": remote }))
        });
        out["mirror_info"] = json!({ "peers": peers.collect::<Map<_, _>>() });
    }
    out
}

fn mdsmap_json(map: &MdsMap, release: Release) -> Value {
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
    put("epoch", map.epoch.0.into());
    put("flags", map.flags.0.into());
    if release >= Release::Quincy {
        put("flags_state", flag_states(map.flags));
    }
    put("ever_allowed_features", map.ever_allowed.into());
    put("explicitly_allowed_features", map.explicitly_allowed.into());
    put("created", timestamp::text(map.created).into());
    put("modified", timestamp::text(map.modified).into());
    put("tableserver", json!(map.tableserver));
    put("root", json!(map.root));
    put("session_timeout", map.session_timeout.into());
    put("session_autoclose", map.session_autoclose.into());
    let required = map.required_client_features.iter();
    let required =
        required.map(|bit| (format!("feature_{bit}"), client_feature(bit).unwrap_or("unknown").into()));
    put("required_client_features", required.collect::<Map<_, _>>().into());
    put("max_file_size", map.max_file_size.into());
    if release >= Release::Reef {
        put("max_xattr_size", map.max_xattr_size.into());
    }
    put("last_failure", map.last_failure.into());
    put("last_failure_osd_epoch", map.last_failure_osd_epoch.into());
    put("compat", compat_json(&map.compat));
    put("max_mds", map.max_mds.into());
    put("in", json!(map.in_ranks));
    let up = map.up.iter().map(|(rank, gid)| (format!("mds_{rank}"), json!(gid)));
    put("up", up.collect::<Map<_, _>>().into());
    put("failed", json!(map.failed));
    put("damaged", json!(map.damaged));
    put("stopped", json!(map.stopped));
    let info = map.daemons.values().map(|info| (format!("gid_{}", info.gid), daemon_json(info)));
    put("info", info.collect::<Map<_, _>>().into());
    put("data_pools", map.data_pools.iter().map(|pool| pool.0).collect());
    put("metadata_pool", map.metadata_pool.0.into());
    put("enabled", map.enabled.into());
    put("fs_name", map.fs_name.as_str().into());
    put("balancer", map.balancer.as_str().into());
    if release >= Release::Reef {
        put("bal_rank_mask", map.balancer_ranks.as_str().into());
    }
    put("standby_count_wanted", map.standby_count_wanted.max(0).into());
    if release >= Release::Squid {
        put("qdb_leader", json!(map.quiesce_leader));
        put("qdb_cluster", json!(map.quiesce_members));
    }
    out.into()
}

/// Builds the JSON of a daemon, for `mds last-seen` and the dumps.
pub(in crate::service::fs) fn daemon_json(info: &MdsInfo) -> Value {
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
    put("gid", json!(info.gid));
    put("name", info.name.as_str().into());
    put("rank", json!(info.rank));
    put("incarnation", info.incarnation.into());
    put("state", info.state.name().into());
    put("state_seq", info.state_seq.into());
    put("addr", legacy_or_blank(&info.addrs).into());
    put("addrs", addrvec(&info.addrs));
    put("join_fscid", json!(info.join_fs));
    if info.is_laggy() {
        put("laggy_since", timestamp::text(info.laggy_since).into());
    }
    put("export_targets", json!(info.export_targets));
    put("features", info.features.into());
    put("flags", info.flags.into());
    put("compat", compat_json(&info.compat));
    out.into()
}

pub(in crate::service::fs) fn compat_json(compat: &CompatSet) -> Value {
    let features = |set: &FeatureSet| -> Map<String, Value> {
        set.iter().map(|(id, name)| (format!("feature_{id}"), name.into())).collect()
    };
    json!({
        "compat": features(&compat.compat),
        "ro_compat": features(&compat.ro_compat),
        "incompat": features(&compat.incompat),
    })
}

/// Returns each flag as a JSON boolean.
pub(in crate::service::fs) fn flag_states(flags: FsFlags) -> Value {
    let joinable = ("joinable".to_owned(), Value::from(!flags.contains(FsFlags::NOT_JOINABLE)));
    let others = FsFlags::NAMES.iter().map(|(flag, name)| ((*name).to_owned(), flags.contains(*flag).into()));
    [joinable].into_iter().chain(others).collect::<Map<_, _>>().into()
}

//! Short summaries of file systems and MDS daemons.

use std::fmt::Write as _;

use mon_types::fsmap::{FsId, FsMap, MdsInfo, MdsMap, MdsState};
use serde_json::{Map, Value, json};

use crate::command::timestamp;

/// Formats the plain output of `ceph mds stat`: `a:1 {0=x=up:active} 1 up:standby`.
pub(in crate::service::fs) fn stat(map: &FsMap) -> String {
    let all = || map.filesystems.values().map(|fs| &fs.mds_map);
    let mut out = rank_counts(map);
    let mut holders: Vec<_> =
        all().flat_map(|fs| fs.holders().map(move |info| (&fs.fs_name, info))).collect();
    if holders.len() > RANKS_LISTED_MAX {
        holders.clear();
    }
    holders.sort_by_key(|(name, info)| (*name, info.rank));
    let entry = |(name, info): &(&String, &MdsInfo)| {
        let prefix = if map.filesystems.len() > 1 { format!("{name}:") } else { String::new() };
        format!("{prefix}{}={}={}", info.rank, info.name, status(info))
    };
    if !holders.is_empty() {
        let _ = write!(out, " {{{}}}", holders.iter().map(entry).collect::<Vec<_>>().join(","));
    }
    let others = map.daemons().filter(|info| !holders.iter().any(|(_, listed)| listed.gid == info.gid));
    let mut states: Vec<MdsState> = others.map(|info| info.state).collect();
    states.sort_by_key(|state| state.0);
    for same in states.chunk_by(PartialEq::eq) {
        let _ = write!(out, " {} {}", same.len(), same[0].name());
    }
    let sum = |count: fn(&MdsMap) -> usize| all().map(count).sum::<usize>();
    for (count, what) in [(sum(|fs| fs.failed.len()), "failed"), (sum(|fs| fs.damaged.len()), "damaged")] {
        if count > 0 {
            let _ = write!(out, ", {count} {what}");
        }
    }
    out
}

/// `mds stat` counts file systems and ranks instead of listing them if there are more.
const FILESYSTEMS_LISTED_MAX: usize = 3;
const RANKS_LISTED_MAX: usize = 4;

/// Formats the number of ranks of each file system, and for a degraded one how many are up: `a:1 b:1/2`.
fn rank_counts(map: &FsMap) -> String {
    let all = || map.filesystems.values().map(|fs| &fs.mds_map);
    let entry = |fs: &MdsMap| match fs.is_degraded() {
        true => format!("{}:{}/{}", fs.fs_name, fs.up.len(), fs.in_ranks.len()),
        false => format!("{}:{}", fs.fs_name, fs.in_ranks.len()),
    };
    let degraded: Vec<String> = all().filter(|fs| fs.is_degraded()).map(entry).collect();
    match (map.filesystems.len(), degraded.len()) {
        (..=FILESYSTEMS_LISTED_MAX, _) => all().map(entry).collect::<Vec<_>>().join(" "),
        (count, 0) => format!("{count} fs"),
        (count, ..=FILESYSTEMS_LISTED_MAX) => format!("{count} fs (degraded: {})", degraded.concat()),
        (count, degraded) => format!("{count} fs (degraded: {degraded} fs)"),
    }
}

fn status(info: &MdsInfo) -> String {
    format!("{}{}", info.state.name(), if info.is_laggy() { "(laggy or crashed)" } else { "" })
}

/// Returns the `mds:` line of `ceph -s`; `None` if there is no file system.
pub(crate) fn daemons(map: &FsMap) -> Option<String> {
    let all = || map.filesystems.values().map(|fs| &fs.mds_map);
    let sum = |count: fn(&MdsMap) -> usize| all().map(count).sum::<usize>();
    let mut out = format!("{}/{} daemons up", sum(|fs| fs.up.len()), sum(|fs| fs.in_ranks.len()));
    let failed = sum(|fs| fs.failed.len());
    if failed > 0 {
        let _ = write!(out, " ({failed} failed)");
    }
    if !map.standbys.is_empty() {
        let _ = write!(out, ", {} standby", map.standbys.len());
    }
    let followers = map.daemons().filter(|info| info.state == MdsState::STANDBY_REPLAY).count();
    if followers > 0 {
        let _ = write!(out, ", {followers} hot standby");
    }
    Some(out).filter(|_| !map.filesystems.is_empty())
}

/// Returns the `volumes:` line of `ceph -s`; `None` if there is no file system.
pub(crate) fn volumes(map: &FsMap) -> Option<String> {
    let (mut healthy, mut damaged, mut failed, mut recovering, mut stopped) = (0, 0, 0, 0, 0);
    for fs in map.filesystems.values().map(|fs| &fs.mds_map) {
        // A damaged file system is also counted as failed or recovering.
        damaged += usize::from(!fs.damaged.is_empty());
        *match () {
            () if !fs.failed.is_empty() => &mut failed,
            () if fs.is_degraded() => &mut recovering,
            () if fs.max_mds == 0 => &mut stopped,
            () => &mut healthy,
        } += 1;
    }
    let mut out = format!("{healthy}/{} healthy", map.filesystems.len());
    for (count, what) in [(recovering, "recovering"), (failed, "failed"), (stopped, "stopped")] {
        if count > 0 {
            let _ = write!(out, ", {count} {what}");
        }
    }
    if damaged > 0 {
        let _ = write!(out, "; {damaged} damaged");
    }
    Some(out).filter(|_| !map.filesystems.is_empty())
}

/// Builds the `fsmap` object of `ceph -s -f json`.
pub(crate) fn summary_json(map: &FsMap) -> Value {
    let mut out = Map::new();
    let mut put = |key: &str, value: Value| drop(out.insert(key.into(), value));
    put("epoch", map.epoch.0.into());
    if let Some(btime) = map.btime {
        put("btime", timestamp::with_colon(btime).into());
    }
    // ceph-mon repeats these keys for each file system, so JSON parsers see the last one.
    if let Some((id, fs)) = map.filesystems.last_key_value() {
        put("id", json!(id));
        put("up", fs.mds_map.up.len().into());
        put("in", fs.mds_map.in_ranks.len().into());
        put("max", fs.mds_map.max_mds.into());
    }
    // Despite its name, the list is ordered by global ID.
    let assigned = map.roles.iter().filter(|(_, id)| **id != FsId::NONE);
    let by_rank = assigned.filter_map(|(gid, id)| {
        let info = map.daemon(*gid)?;
        Some(json!({
            "filesystem_id": id,
            "rank": info.rank,
            "name": info.name,
            "status": status(info),
            "gid": info.gid,
        }))
    });
    put("by_rank", by_rank.collect());
    put("up:standby", map.standbys.len().into());
    let count =
        |count: fn(&MdsMap) -> usize| map.filesystems.values().map(|fs| count(&fs.mds_map)).sum::<usize>();
    for (key, count) in [("failed", count(|fs| fs.failed.len())), ("damaged", count(|fs| fs.damaged.len()))] {
        if count > 0 {
            put(key, count.into());
        }
    }
    out.into()
}

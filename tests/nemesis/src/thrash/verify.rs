//! The checks after the last round.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use serde_json::json;

use super::round::Lab;
use crate::admin::items;
use crate::cluster::{Cluster, Kind};

/// Texts that no log may contain.
const ALARMS: [&str; 4] = ["failed to encode map", "CRC MISMATCH", "scrub mismatch", "panicked"];
/// The monitors keep fewer OSD maps than this once all PGs are clean.
const KEPT_EPOCHS_MAX: u64 = 100;

/// Checks that the cluster converges and has lost nothing, and that both programs start on every store. Returns the
/// last OSD map epoch.
pub(super) fn verify(mut lab: Lab) -> Result<u64> {
    let cluster = &mut lab.cluster;
    cluster.wait_for_quorum()?;
    cluster.wait_for_daemons()?;
    cluster.wait_for("PG splits and merges to end, and removed snapshots to be purged", |cluster| {
        let map = cluster.admin.json("osd dump")?;
        for pool in items(&map["pools"]) {
            ensure!(
                pool["pg_num"] == pool["pg_num_target"],
                "{} has {} PGs",
                pool["pool_name"],
                pool["pg_num"]
            );
        }
        let queue = &map["removed_snaps_queue"];
        ensure!(items(queue).all(|pool| items(&pool["snaps"]).count() == 0), "{queue}");
        Ok(())
    })?;
    cluster.wait_until_clean()?;
    lab.clients.finish()?;
    let epoch = cluster.wait_for("OSD maps to be trimmed", |cluster| {
        let report = cluster.admin.json("report")?;
        let epoch = |name: &str| report[name].as_u64().with_context(|| format!("no {name}"));
        let (first, last) = (epoch("osdmap_first_committed")?, epoch("osdmap_last_committed")?);
        ensure!(last - first < KEPT_EPOCHS_MAX, "epochs {first} to {last} are stored");
        Ok(last)
    })?;
    scrub(cluster)?;
    for program in [Kind::CephMon, Kind::Moncluster] {
        let restart = |lab: &mut Lab| {
            lab.cluster.restart_as(vec![program; lab.cluster.monitors.len()])?;
            lab.wait_for_monitors(&[])?;
            check_keys(lab)
        };
        restart(&mut lab).with_context(|| format!("with {program} on every store"))?;
    }
    check_logs(&lab.cluster)?;
    Ok(epoch)
}

/// Checks that every acknowledged config key exists.
pub(super) fn check_keys(lab: &Lab) -> Result<()> {
    let written = lab.probes.written_keys();
    let stored = lab.cluster.admin.json("config-key ls")?;
    let stored: BTreeSet<_> = items(&stored).filter_map(|key| key.as_str()).collect();
    let lost: Vec<_> = written.iter().filter(|key| !stored.contains(key.as_str())).collect();
    ensure!(lost.is_empty(), "{} acknowledged config keys are lost, first {}", lost.len(), lost[0]);
    Ok(())
}

/// Has the leader compare the stores. `check_logs` finds a mismatch.
fn scrub(cluster: &mut Cluster) -> Result<()> {
    let passed = |cluster: &Cluster| -> Result<usize> {
        let logs = logs(cluster)?.into_iter().filter(|(name, _)| name.starts_with("cluster."));
        Ok(logs.map(|(_, text)| text.matches("scrub ok on").count()).sum())
    };
    let before = passed(cluster)?;
    cluster.wait_for("a scrub", |cluster| {
        let reply = cluster.admin.attempt(&json!({"prefix": "mon scrub"}), &Bytes::new());
        ensure!(reply.as_ref().is_some_and(|reply| reply.code == 0), "{reply:?}");
        Ok(())
    })?;
    cluster.wait_for("the scrub's result", |cluster| {
        check_logs(cluster)?;
        ensure!(passed(cluster)? > before, "none in the cluster log");
        Ok(())
    })
}

/// Checks that no daemon logged a sign of diverged maps or stores.
pub(super) fn check_logs(cluster: &Cluster) -> Result<()> {
    for (name, text) in logs(cluster)? {
        let line = text.lines().find(|line| ALARMS.iter().any(|alarm| line.contains(alarm)));
        ensure!(line.is_none(), "log/{name}: {}", line.unwrap_or_default());
    }
    Ok(())
}

/// Returns the names and contents of the daemons' logs.
fn logs(cluster: &Cluster) -> Result<Vec<(String, String)>> {
    let mut logs = Vec::new();
    for entry in fs::read_dir(cluster.folder.join("log"))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type()?.is_file() && !name.starts_with("ceph_test_rados") {
            logs.push((name, String::from_utf8_lossy(&fs::read(entry.path())?).into_owned()));
        }
    }
    Ok(logs)
}

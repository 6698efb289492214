//! Changes of msgr1, the Ceph release and the key of client.admin.

use std::time::Duration;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::json;

use super::install::ceph_cli;
use crate::cluster::{Cluster, condition};
use crate::kube;
use crate::world::{TIMEOUT, World};

/// A cluster at pacific without msgr1 rejects tentacle, upgrades to reef and enables msgr1 while clients write.
pub(super) fn msgr1_release_and_key(world: &World) -> Result<()> {
    let spec = json!({"replicas": 3, "release": "pacific", "network": {"msgr1": false}});
    world.with_own_cluster(spec, |cluster| {
        ensure!(cluster.status()?["release"]["current"] == "pacific", "{}", cluster.diagnostics());
        let load = world.load(cluster)?;
        cluster.patch(json!({"release": "tentacle", "network": {"msgr1": null}}))?;
        wait_release_rejected(cluster, "upgrade to reef before tentacle")?;
        ensure!(!cluster.run(&["get", "services"])?.contains("6789/TCP"), "msgr1 came without being set");

        let mark = load.now();
        cluster.patch(json!({"release": "pacific", "network": {"msgr1": true}}))?;
        cluster.wait_idle(3, TIMEOUT * 3)?;
        for gap in load.gaps(mark, Duration::from_millis(500)) {
            println!("    no write for {gap}");
        }
        world.timings.time(
            "msgr1 enabled: longest write gap",
            load.longest_gap(mark),
            Duration::from_secs(1),
        );
        serves_msgr1(world, cluster)?;

        cluster.patch(json!({"release": "reef"}))?;
        cluster.wait_idle(3, TIMEOUT * 3)?;
        let map = ceph_cli(world, cluster, &["mon", "dump"])?;
        ensure!(map.contains("min_mon_release 18"), "ceph mon dump says:\n{map}");
        cluster.patch(json!({"release": "pacific"}))?;
        wait_release_rejected(cluster, "cannot be downgraded")?;
        cluster.patch(json!({"release": "reef"}))?;
        cluster.wait_idle(3, TIMEOUT)?;
        world.finish(load)?;
        check_key_rotation(world, cluster)
    })
}

fn wait_release_rejected(cluster: &Cluster, why: &str) -> Result<()> {
    cluster.wait_status("the release to be rejected", TIMEOUT, |status| {
        let ready = condition(status, "Ready");
        (ready["reason"] == "ReleaseRefused" && ready["message"].as_str()?.contains(why)).then_some(())
    })
}

/// Checks that the `ceph` CLI authenticates over msgr1 at each address that ceph-csi is given.
pub(super) fn serves_msgr1(world: &World, cluster: &Cluster) -> Result<()> {
    let exported = kube::ok(cluster.plugin().args(["export", "--for", "csi"]))?;
    for monitor in cluster.target()?.monitors {
        let address = format!("{}:6789", monitor.ip());
        ensure!(exported.contains(&format!("\"{address}\"")), "the export for ceph-csi lacks {address}");
        ceph_cli(world, cluster, &["-m", &format!("v1:{address}"), "fsid"])?;
    }
    Ok(())
}

/// Checks that the Secret follows a key rotation requested in the spec, and one done with the `ceph` CLI.
fn check_key_rotation(world: &World, cluster: &Cluster) -> Result<()> {
    let first = cluster.keyring()?;
    cluster.patch(json!({"auth": {"adminKeyGeneration": 1}}))?;
    cluster.wait_idle(3, TIMEOUT)?;
    let second = cluster.keyring()?;
    ensure!(second != first, "the key was not rotated");
    let get = ["auth", "get-key", "client.admin"];
    ensure!(second.contains(ceph_cli(world, cluster, &get)?.trim()), "the Secret has another key");
    // Ceph 18 has no `auth rotate`: the first key is imported again.
    let file = tempfile::NamedTempFile::new_in(world.ceph_root.join("tmp"))?;
    std::fs::write(&file, &first)?;
    let inside = format!("/tmp/{}", file.path().file_name().unwrap_or_default().to_string_lossy());
    ceph_cli(world, cluster, &["auth", "import", "-i", &inside])?;
    wait::until("the Secret to follow", TIMEOUT, || Ok((cluster.keyring()? == first).then_some(())))?;
    ceph_cli(world, cluster, &get).map(drop)
}

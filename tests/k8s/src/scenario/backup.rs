//! Follows the runbook's "Every store is lost", with data on a real OSD.

mod daemons;

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Member, condition};
use crate::kube;
use crate::world::{TIMEOUT, World};

/// A cluster with objects and files runs for 50 epochs after a backup, loses all monitor PVCs, and is restored at its
/// old addresses.
pub(super) fn restores_with_an_osd(world: &World) -> Result<()> {
    world.with_own_cluster(json!({"replicas": 3, "release": "reef"}), |cluster| {
        let result = lose_and_restore(world, cluster).map_err(|error| cluster.with_diagnostics(&error));
        clean_up(cluster)?;
        result
    })
}

pub(super) fn clean_up(cluster: &Cluster) -> Result<()> {
    cluster.run(&["delete", "pod,pvc,secret", "-l", "scenario=backup"])?;
    cluster.run(&["delete", "monrecovery", "--all"]).map(drop)
}

fn lose_and_restore(world: &World, cluster: &Cluster) -> Result<()> {
    daemons::start_client(world, cluster)?;
    daemons::run_step(cluster, "prepare")?;
    daemons::start(cluster)?;
    daemons::run_step(cluster, "write")?;
    let (backup, before) = (back_up(cluster)?, addresses(cluster)?);
    let last_epoch = daemons::run_step(cluster, "advance")?;

    cluster.run(&["delete", "pod", "daemons"])?;
    wait::until("the operator's report of the MDS pod", TIMEOUT, || {
        let audit = cluster.run(&["exec", "client", "--", "ceph", "log", "last", "100", "debug", "audit"])?;
        Ok(audit.contains("mds gone").then_some(()))
    })?;
    cluster.patch(json!({"paused": true}))?;
    let members = cluster.members()?;
    members[1..].iter().try_for_each(|member| delete_store(cluster, member))?;
    cluster.wait_status("no quorum", TIMEOUT, |status| status["quorum"]["leader"].is_null().then_some(()))?;
    check_status_page(cluster)?;
    delete_store(cluster, &members[0])?;
    cluster.patch(json!({"paused": false}))?;

    reject_damaged_backups(world, cluster, &backup)?;
    let status = recover(cluster, &backup)?;
    ensure!(status["phase"] == "Succeeded", "{status}");
    cluster.wait_idle(3, TIMEOUT * 2)?;
    ensure!(addresses(cluster)? == before, "the addresses were {before:?}");
    let restored_epoch = daemons::run_step(cluster, "epoch")?;
    ensure!(
        restored_epoch + 50 <= last_epoch,
        "epoch {restored_epoch} was restored, and {last_epoch} was the last"
    );
    println!("    {}", import_maps(cluster, daemons::IMAGE, "osd-0")?.lines().next().unwrap_or_default());
    ensure!(daemons::run_step(cluster, "epoch")? >= last_epoch, "the OSD's maps were not imported");
    daemons::start(cluster)?;
    daemons::run_step(cluster, "check").with_context(|| {
        let script = "ceph -s; ceph health detail; ceph fs dump; ceph osd dump; ceph log last 40";
        cluster.run(&["exec", "client", "--", "timeout", "60", "sh", "-c", script]).unwrap_or_default()
    })?;
    let log = cluster.run(&["logs", "daemons", "-c", "osd"])?;
    ensure!(!log.contains("failed to encode map"), "the OSD got a map that does not follow from its own");
    plugin(cluster, &["backup", "--wait"]).map(drop)
}

/// Enables encrypted backups to a ReadWriteOnce PVC, first without the Secret. Returns the name of a backup.
pub(super) fn back_up(cluster: &Cluster) -> Result<String> {
    let pods =
        || cluster.run(&["get", "pods", "-l", "moncluster.io/member", "-o", "jsonpath={..metadata.uid}"]);
    let before = pods()?;
    let rejected =
        cluster.patch(json!({"backup": {"interval": "1h"}})).err().context("no target is accepted")?;
    ensure!(rejected.to_string().contains("either persistentVolumeClaim or s3"), "{rejected}");
    daemons::create_claim(cluster, "backups")?;
    cluster.patch(json!({"backup": {
        "persistentVolumeClaim": {"claimName": "backups"},
        "encryptionKeySecretRef": {"name": "backup-key"},
    }}))?;
    cluster.wait_status("the missing Secret to be reported", TIMEOUT, |status| {
        condition(status, "BackedUp")["message"].as_str()?.contains("backup-key").then_some(())
    })?;
    ensure!(cluster.is_full(3)?, "a failed backup affects Ready");
    let key = json!({"key": "0123456789abcdef".repeat(4)});
    daemons::create(
        cluster,
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "backup-key"}, "stringData": key}),
    )?;
    let name = plugin(cluster, &["backup", "--wait"])?.lines().last().unwrap_or_default().to_owned();
    let list = plugin(cluster, &["backup", "list"])?;
    ensure!(name.ends_with(".backup") && list.contains(&name), "{name} is not in {list}");
    ensure!(pods()? == before, "spec.backup restarted a monitor");
    Ok(name)
}

pub(super) fn delete_store(cluster: &Cluster, member: &Member) -> Result<()> {
    cluster.run(&["delete", "pvc", &member.pvc, "--wait=false"])?;
    cluster.delete_pod(&member.pod)?;
    cluster.run(&["wait", "--for=delete", "--timeout=120s", &format!("pvc/{}", member.pvc)]).map(drop)
}

/// `kubectl moncluster ui` serves the page, with a token that cannot download a backup.
fn check_status_page(cluster: &Cluster) -> Result<()> {
    let mut ui = cluster.plugin().args(["ui", "--no-browser"]).stdout(Stdio::piped()).spawn()?;
    let url = BufReader::new(ui.stdout.take().context("no output")?)
        .lines()
        .nth(1)
        .transpose()?
        .unwrap_or_default();
    let get = |path: &str| -> Result<String> {
        let (address, token) =
            url.trim_start_matches("http://").split_once("/ui#token=").context("no URL")?;
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\r\n")?;
        let line = BufReader::new(stream).lines().next().context("no response")??;
        Ok(line.split(' ').nth(1).unwrap_or_default().to_owned())
    };
    let codes = ["/ui", "/v1/overview", "/v1/snapshot"].into_iter().map(get).collect::<Result<Vec<_>>>();
    kill_process(Pid::from_child(&ui), Signal::TERM)?;
    let (exit, codes) = (ui.wait()?, codes?);
    ensure!(exit.success() && codes == ["200", "200", "403"], "{exit}, {codes:?}");
    Ok(())
}

fn reject_damaged_backups(world: &World, cluster: &Cluster, backup: &str) -> Result<()> {
    let volume = cluster.run(&["get", "pvc", "backups", "-o", "jsonpath={.spec.volumeName}"])?;
    let directory = world.lab()?.disk(&volume)?.join(&cluster.name);
    let whole = fs::read(directory.join(backup))?;
    let mut altered = whole.clone();
    altered[whole.len() / 2] ^= 1;
    let objects =
        || cluster.run(&["get", "statefulset,service,pvc", "-o", "jsonpath={.items[*].metadata.uid}"]);
    let before = objects()?;
    for (kind, bytes) in [("truncated", &whole[..whole.len() - 1]), ("altered", &altered[..])] {
        let name = format!("{backup}.{kind}");
        fs::write(directory.join(&name), bytes)?;
        let status = recover(cluster, &name)?;
        let message = status["message"].as_str().unwrap_or_default();
        println!("    {kind}: {message}");
        ensure!(status["phase"] == "Failed" && message.contains("verifying the backup failed"), "{status}");
        ensure!(objects()? == before, "the {kind} backup changed an object");
    }
    Ok(())
}

/// Creates a MonRecovery, and returns its final status.
pub(super) fn recover(cluster: &Cluster, backup: &str) -> Result<Value> {
    let created = plugin(cluster, &["recover", "--lost", "a,b,c", "--backup", backup])?;
    let name = created.split(' ').next().unwrap_or_default();
    wait::until("the MonRecovery to finish", TIMEOUT * 2, || {
        let object: Value = serde_json::from_str(&cluster.run(&["get", name, "-o", "json"])?)?;
        let status = object["status"].clone();
        Ok((status["phase"] == "Succeeded" || status["phase"] == "Failed").then_some(status))
    })
}

/// Runs the sample pod, and returns its log.
pub(super) fn import_maps(cluster: &Cluster, image: &str, claim: &str) -> Result<String> {
    let sample = "charts/moncluster/samples/restore-maps.yaml";
    let mut pod: Value =
        serde_json::from_str(&cluster.run(&["create", "--dry-run=client", "-o", "json", "-f", sample])?)?;
    pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"] = claim.into();
    let collect = &mut pod["spec"]["initContainers"][0];
    collect["image"] = image.into();
    if cluster.run(&["get", "pvc", claim, "-o", "jsonpath={.spec.volumeMode}"])? == "Block" {
        collect["volumeMounts"].as_array_mut().context("the sample has no mounts")?.pop();
        collect["volumeDevices"] = json!([{"name": "osd", "devicePath": "/dev/osd"}]);
    }
    pod["spec"]["containers"][0]["image"] = cluster.status()?["version"]["target"].clone();
    daemons::create(cluster, pod)?;
    let phase = wait::until("the import", TIMEOUT, || {
        let phase = cluster.pod("restore-maps")?.unwrap_or_default()["status"]["phase"].clone();
        Ok((phase == "Succeeded" || phase == "Failed").then_some(phase))
    })?;
    let log = cluster.run(&["logs", "restore-maps", "-c", "import"]);
    ensure!(phase == "Succeeded", "{log:?}\n{:?}", cluster.run(&["logs", "restore-maps", "-c", "collect"]));
    cluster.delete_pod("restore-maps")?;
    log
}

fn addresses(cluster: &Cluster) -> Result<BTreeSet<String>> {
    let status = cluster.status()?;
    Ok(status["members"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|member| member["address"].to_string())
        .collect())
}

fn plugin(cluster: &Cluster, arguments: &[&str]) -> Result<String> {
    kube::ok(cluster.plugin().args(arguments))
}

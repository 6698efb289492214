//! Exactly three nodes with their own disks, installed as in docs/guides/tutorial.md. The lab has no images of ceph-csi.

mod disks;
mod events;
pub(super) mod previous;
pub(super) mod year;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::node::wait_replaced;
use crate::cluster::{Cluster, Member};
use crate::storage::{Sample, Storage, items, text};
use crate::world::{MON_NAMESPACE, TIMEOUT, World};
use crate::{kube, lab};

const NODES: [usize; 3] = [1, 2, 3];
const NAMESPACE: &str = "default";
const CLASS: &str = "moncluster-monitors";
/// The shortest timeout that a spec may have.
const REPLACE_AFTER: Duration = Duration::from_secs(60);
/// Timeout for a replacement that follows its timeout, a restart of the operator, and a backoff of Kubernetes.
const HEALING_TIMEOUT: Duration = Duration::from_secs(480);

pub(super) fn chart_and_ceph_s(world: &World) -> Result<()> {
    super::install::check_new_cluster(world, &monitors(world)?)
}

/// A member's store is wiped. It is replaced on its own node, and its directory is deleted.
pub(super) fn store_lost(world: &World) -> Result<()> {
    let cluster = monitors(world)?;
    let load = world.load(&cluster)?;
    let victim = cluster.peon()?;
    let directory = wipe(world, &cluster, &victim)?;
    wait_replaced_in_place(&cluster, &victim)?;
    world.finish(load)?;
    wait::until("the old directory to be deleted", TIMEOUT, || Ok((!directory.exists()).then_some(())))
}

/// The directories of all members are deleted while they run. They are replaced, and no write is lost.
pub(super) fn directories_deleted(world: &World) -> Result<()> {
    let cluster = monitors(world)?;
    let load = world.load(&cluster)?;
    let old = cluster.members()?;
    for member in &old {
        std::fs::remove_dir_all(directory_of(world, &cluster, member)?)?;
    }
    wait::until("all members to be replaced", HEALING_TIMEOUT, || {
        let is_old = |member: &Member| old.iter().any(|it| it.name == member.name);
        Ok((!cluster.members()?.iter().any(is_old)).then_some(()))
    })?;
    cluster.wait_idle(3, TIMEOUT)?;
    world.finish(load)
}

/// One node's monitor is replaced six times, for different causes. No volume runs out, and no store is left.
pub(super) fn six_replacements(world: &World) -> Result<()> {
    let cluster = monitors(world)?;
    check_rights(world)?;
    let load = world.load(&cluster)?;
    for cause in ["reinstalled", "wiped", "PVC deleted", "requested", "wiped", "reinstalled"] {
        let victim = member_on(&cluster, 2)?;
        match cause {
            "reinstalled" => reinstall(world, &cluster, 2, || Ok(()))?,
            "wiped" => wipe(world, &cluster, &victim).map(drop)?,
            "PVC deleted" => cluster.run(&["delete", "pvc", &victim.pvc, "--wait=false"]).map(drop)?,
            _ => kube::ok(cluster.plugin().args(["replace", &victim.name])).map(drop)?,
        }
        wait_replaced_in_place(&cluster, &victim)?;
        println!("    {cause}: mon.{} has replaced mon.{}", member_on(&cluster, 2)?.name, victim.name);
    }
    world.finish(load)?;
    wait_for_one_store_per_node(world)
}

/// Returns a healthy cluster without a CephStorage, which the previous scenario may have created.
fn monitors(world: &World) -> Result<Cluster> {
    let cluster = Cluster::new(&world.kube, MON_NAMESPACE, "ceph");
    if !world.kube.get("/apis")?.to_string().contains("moncluster.io") || cluster.object()?.is_none() {
        world.install_with(&[values(world, &[])?])?;
        let mut spec =
            json!({"replicas": 3, "storage": {"volumeClaimTemplate": {"storageClassName": CLASS}}});
        shorten_timeouts(&mut spec);
        cluster.apply(spec)?;
    }
    cluster.wait_idle(3, TIMEOUT)?;
    Ok(cluster)
}

/// Returns the argument of `helm` with the nodes, and the path of a disk for each.
fn values(world: &World, disks: &[PathBuf]) -> Result<String> {
    let node = |number: usize| {
        let disk = disks.get(number - 1).map(|path| json!({"path": path, "size": "10Gi"}));
        json!({"name": lab::node_name(number), "disks": disk.as_slice()})
    };
    let values = json!({"nodes": NODES.map(node), "monitors": {"directory": world.lab()?.stores()}});
    Ok(format!("--set-json=localStorage={values}"))
}

/// Puts a blank disk into each node. Returns their paths.
fn insert_disks(world: &World) -> Result<Vec<PathBuf>> {
    let lab = world.lab()?;
    let insert = |number| {
        let path = lab.disk_path(&format!("slot{number}"));
        lab.insert_disk(&path, &format!("first{number}")).map(|()| path)
    };
    NODES.into_iter().map(insert).collect()
}

/// Applies the tutorial's sample, and waits until it is ready.
fn create_storage(storage: &Storage) -> Result<()> {
    let Sample { mut monitors, storage: mut daemons } =
        storage.read_sample_at("charts/moncluster/samples/bare-metal.yaml")?;
    shorten_timeouts(&mut monitors["spec"]);
    // The OSDs take loop devices for hard disks, and would recover a few objects per second.
    daemons["spec"]["config"]["osd_mclock_max_capacity_iops_hdd"] = "20000".into();
    storage.apply(&[&monitors, &daemons])?;
    storage.wait_ready()?;
    storage.cluster.wait_idle(3, TIMEOUT)
}

fn shorten_timeouts(spec: &mut Value) {
    let timeout = format!("{}s", REPLACE_AFTER.as_secs());
    let after = json!({"podFailing": timeout, "nodeUnreachable": timeout});
    spec["healing"] = json!({"replaceAfter": after, "maxReplacementsPerHour": 10});
    spec["storage"]["retention"] = json!({"failedMember": "0s"});
}

fn member_on(cluster: &Cluster, node: usize) -> Result<Member> {
    let found = cluster.members()?.into_iter().find(|it| it.node == lab::node_name(node));
    found.with_context(|| format!("no member runs on n{node}"))
}

/// Returns where this machine has a member's directory.
fn directory_of(world: &World, cluster: &Cluster, victim: &Member) -> Result<PathBuf> {
    let claim = world
        .kube
        .get(&format!("/api/v1/namespaces/{}/persistentvolumeclaims/{}", cluster.namespace, victim.pvc))?;
    let volume =
        world.kube.get(&format!("/api/v1/persistentvolumes/{}", text(&claim["spec"]["volumeName"])))?;
    let name =
        Path::new(text(&volume["spec"]["local"]["path"])).file_name().context("the volume has no path")?;
    Ok(world.lab()?.stores_of(lab::node_number(&victim.node)?).join(name))
}

/// Empties a member's directory, and kills its container. Returns the directory.
fn wipe(world: &World, cluster: &Cluster, victim: &Member) -> Result<PathBuf> {
    let directory = directory_of(world, cluster, victim)?;
    let pod = cluster.pod(&victim.pod)?.context("the member has no pod")?;
    // The monitor creates no file meanwhile, and does not exit by itself.
    rustix::process::kill_process(world.container_process(&pod)?, rustix::process::Signal::STOP)?;
    lab::empty(&directory)?;
    world.kill_container(&pod)?;
    Ok(directory)
}

/// Kills a node, and starts it without its files. Records the time from its return to three members in quorum.
fn reinstall(
    world: &World,
    cluster: &Cluster,
    node: usize,
    meanwhile: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let (lab, victim) = (world.lab()?, member_on(cluster, node)?);
    lab.kill_node(node)?;
    wait_for_cause(cluster, &victim, "NodeUnreachable")?;
    lab.reinstall_node(node)?;
    let start = Instant::now();
    lab.restart_node(node)?;
    wait_for_doctor(cluster, "does not exist", |shown| {
        let is_named = |line: &str| line.contains(&victim.pod) && line.contains("does not exist");
        Ok(shown.lines().any(is_named))
    })
    .and_then(|shown| {
        ensure!(!shown.contains("cable"), "doctor blames the network:\n{shown}");
        meanwhile()
    })?;
    cluster.wait_status("three members in quorum", HEALING_TIMEOUT, |status| {
        (status["quorum"]["summary"] == "3/3").then_some(())
    })?;
    let target = REPLACE_AFTER + Duration::from_secs(60);
    world.timings.time("reinstalled node returns -> 3/3 (podFailing 60s)", start.elapsed(), target);
    wait_replaced_in_place(cluster, &victim)
}

fn wait_for_cause(cluster: &Cluster, member: &Member, cause: &str) -> Result<()> {
    cluster.wait_status(&format!("mon.{} to be {cause}", member.name), HEALING_TIMEOUT, |status| {
        items(&status["members"])
            .any(|it| it["name"] == *member.name && it["outCause"] == cause)
            .then_some(())
    })
}

/// Runs `doctor` until `check` accepts its output. Returns that.
fn wait_for_doctor(cluster: &Cluster, what: &str, check: impl Fn(&str) -> Result<bool>) -> Result<String> {
    let mut shown = String::new();
    let found = wait::until(&format!("doctor to say '{what}'"), HEALING_TIMEOUT, || {
        shown = String::from_utf8(cluster.plugin().arg("doctor").output()?.stdout)?;
        Ok(check(&shown)?.then_some(()))
    });
    found.with_context(|| format!("doctor says:\n{shown}"))?;
    Ok(shown)
}

fn wait_replaced_in_place(cluster: &Cluster, victim: &Member) -> Result<()> {
    wait_replaced(cluster, victim, HEALING_TIMEOUT)?;
    cluster.wait_idle(3, HEALING_TIMEOUT)?;
    member_on(cluster, lab::node_number(&victim.node)?).map(drop)
}

/// Waits until each node has only its member's volume and a free one, and their two directories.
fn wait_for_one_store_per_node(world: &World) -> Result<()> {
    wait::until("one store and one free volume on each node", TIMEOUT, || {
        let volumes = world.kube.get("/api/v1/persistentvolumes")?;
        let own = || items(&volumes["items"]).filter(|it| it["spec"]["storageClassName"] == CLASS);
        let mut is_tidy =
            own().count() == 6 && own().filter(|it| it["status"]["phase"] == "Available").count() == 3;
        for node in NODES {
            is_tidy &= world.lab()?.directories_of(node)?.len() == 2;
        }
        Ok(is_tidy.then_some(()))
    })
}

/// Neither the operator nor the provisioner can create a volume for another directory of a node.
fn check_rights(world: &World) -> Result<()> {
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "other"}, "spec": {
        "storageClassName": CLASS, "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
        "hostPath": {"path": world.lab()?.disk_path("other")},
    }});
    for (account, why) in [
        ("moncluster:moncluster-operator", "cannot create resource"),
        ("moncluster-system:moncluster-provisioner", "only local volumes under"),
    ] {
        let mut create = world.kube.kubectl();
        create.args([
            "create",
            "--dry-run=server",
            "-f",
            "-",
            &format!("--as=system:serviceaccount:{account}"),
        ]);
        let result = kube::run_with_input(&mut create, volume.to_string().as_bytes());
        ensure!(result.as_ref().is_err_and(|it| it.to_string().contains(why)), "{account}: {result:?}");
    }
    Ok(())
}

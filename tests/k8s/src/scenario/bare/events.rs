//! The events of the year that need no person.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::year::{Draw, Year};
use super::{HEALING_TIMEOUT, NAMESPACE, NODES, member_on, wait_for_cause, wait_replaced_in_place};
use crate::cluster::{Cluster, condition};
use crate::lab::node_name;
use crate::storage::{items, text};
use crate::world::{OPERATOR_NAMESPACE, World};

pub(super) fn reboot(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (lab, cluster) = (year.world.lab()?, &year.storage.cluster);
    let member = member_on(cluster, draw.node)?;
    lab.kill_node(draw.node)?;
    wait_for_cause(cluster, &member, "NodeUnreachable")?;
    if draw.is_long {
        wait_for_reason(cluster, "Healing", "NoSpareNode")?;
    }
    lab.restart_node(draw.node)?;
    year.interrupt(draw)
}

pub(super) fn power_cut(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (lab, cluster) = (year.world.lab()?, &year.storage.cluster);
    NODES.into_iter().try_for_each(|node| lab.kill_node(node))?;
    // The status stays as it is, because the operator has died too.
    let observed = cluster.status()?["quorum"]["observedTime"].take();
    NODES.into_iter().try_for_each(|node| lab.restart_node(node))?;
    year.interrupt(draw)?;
    cluster.wait_status("a new status", HEALING_TIMEOUT, |it| {
        (it["quorum"]["observedTime"] != observed).then_some(())
    })
}

pub(super) fn reinstalled_node(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let cluster = &year.storage.cluster;
    let member = member_on(cluster, draw.node)?;
    super::reinstall(year.world, cluster, draw.node, || year.interrupt_replacement(draw, &member.name))
}

pub(super) fn full_monitor_disk(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (lab, cluster) = (year.world.lab()?, &year.storage.cluster);
    let member = member_on(cluster, draw.node)?;
    let filler = lab.fill_system_disk(draw.node)?;
    // The monitor writes into space that it has reserved, until it starts again. Then it may still make room for itself.
    let pod = || anyhow::Ok(cluster.pod(&member.pod)?.unwrap_or_default());
    let restarts = |pod: &Value| pod["status"]["containerStatuses"][0]["restartCount"].as_u64();
    let before = pod()?;
    year.world.kill_container(&before)?;
    let is_down = wait::until("the monitor to exit or to start", HEALING_TIMEOUT, || {
        lab.fill_system_disk(draw.node)?;
        let (now, status) = (pod()?, cluster.status()?);
        let runs =
            restarts(&now) > restarts(&before) && condition(&now["status"], "Ready")["status"] == "True";
        Ok(match text(&condition(&status, "StorageHealthy")["reason"]) {
            "DiskFull" => Some(true),
            "DiskSpace" if runs => Some(false),
            _ => None,
        })
    })?;
    println!("      the monitor {}", if is_down { "has exited" } else { "still runs" });
    match draw.is_long && is_down {
        true => year.interrupt_replacement(draw, &member.name)?,
        false => year.interrupt(draw)?,
    }
    Ok(fs::remove_file(filler)?)
}

pub(super) fn drain(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (cluster, node) = (&year.storage.cluster, node_name(draw.node));
    let member = member_on(cluster, draw.node)?;
    cluster.run(&["drain", &node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=480s"])?;
    wait_for_cause(cluster, &member, "Drained")?;
    year.interrupt(draw)?;
    cluster.run(&["uncordon", &node]).map(drop)
}

/// No pod of Ceph is preempted, and a monitor's new pod finds room.
pub(super) fn full_nodes(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (world, cluster) = (year.world, &year.storage.cluster);
    let allocatable = world.kube.get("/api/v1/nodes/n1")?["status"]["allocatable"]["cpu"].take();
    let request = format!("{}m", text(&allocatable).parse::<u32>()? * 250);
    let labels = json!({"app": "web"});
    let container =
        json!({"name": "web", "image": "localhost/pause:lab", "resources": {"requests": {"cpu": request}}});
    let before = important_pods(world)?;
    year.storage.apply(&[
        &json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "web"}, "value": 1000}),
        &json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {
            "replicas": 12,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"priorityClassName": "web", "containers": [container]}},
        }}),
    ])?;
    wait::until("the nodes to be full", HEALING_TIMEOUT, || {
        let pods = world.kube.get(&format!("/api/v1/namespaces/{NAMESPACE}/pods?labelSelector=app%3Dweb"))?;
        let is_tried = |pod: &&Value| condition(&pod["status"], "PodScheduled")["status"].is_string();
        Ok((items(&pods["items"]).filter(is_tried).count() == 12).then_some(()))
    })?;
    ensure!(before.is_subset(&important_pods(world)?), "a pod of Ceph or of the operator was preempted");
    year.interrupt(draw)?;
    let member = member_on(cluster, draw.node)?;
    cluster.run(&["delete", "pod", &member.pod])?;
    wait_for_ready_pod(cluster, &member.pod)?;
    cluster.run(&["delete", "deployment", "web", "--cascade=foreground"]).map(drop)
}

pub(super) fn quota(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let cluster = &year.storage.cluster;
    let member = member_on(cluster, draw.node)?;
    cluster.run(&["create", "quota", "none", "--hard=pods=0"])?;
    cluster.run(&["wait", "quota/none", "--for=jsonpath={.status.hard.pods}=0", "--timeout=120s"])?;
    cluster.delete_pod(&member.pod)?;
    wait_for_reason(cluster, "ObjectsApplied", "Refused")?;
    match draw.is_long {
        true => year.interrupt_replacement(draw, &member.name)?,
        false => year.interrupt(draw)?,
    }
    cluster.run(&["delete", "quota", "none"]).map(drop)
}

pub(super) fn deleted_claim(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let cluster = &year.storage.cluster;
    let member = member_on(cluster, draw.node)?;
    cluster.run(&["delete", "pvc", &member.pvc, "--wait=false"])?;
    year.interrupt_replacement(draw, &member.name)?;
    wait_replaced_in_place(cluster, &member)
}

/// A monitor's StatefulSet is deleted meanwhile, so that there is something to heal.
pub(super) fn dead_api_connections(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (world, cluster) = (year.world, &year.storage.cluster);
    let member = member_on(cluster, draw.node)?;
    let set = format!("ceph-mon-{}", member.name);
    world.lab()?.with_dead_api_connections(|| {
        cluster.run(&["delete", "statefulset", &set, "--cascade=foreground"])?;
        let start = Instant::now();
        year.interrupt(draw)?;
        wait::until("the StatefulSet to be recreated", HEALING_TIMEOUT, || {
            world.kube.find(&format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{set}"))
        })?;
        world.timings.time(
            "API connections dead -> healing resumes",
            start.elapsed(),
            Duration::from_secs(60),
        );
        wait_for_ready_pod(cluster, &member.pod)
    })
}

/// The operator and the provisioner get new pods, and Ceph's daemons keep theirs.
pub(super) fn helm_upgrade(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let before = uids(year.world, NAMESPACE, "moncluster.io%2Fcluster")?;
    year.settings = vec![
        format!("--set-string=podAnnotations.event={}", draw.number),
        format!("--set=localStorage.monitors.size={}Gi", 50 + draw.number),
    ];
    year.install()?;
    year.interrupt(draw)?;
    let cluster = &year.storage.cluster;
    let observed = cluster.status()?["quorum"]["observedTime"].take();
    cluster.wait_status("a new status", HEALING_TIMEOUT, |it| {
        (it["quorum"]["observedTime"] != observed).then_some(())
    })?;
    ensure!(
        uids(year.world, NAMESPACE, "moncluster.io%2Fcluster")? == before,
        "the upgrade has restarted a daemon"
    );
    Ok(())
}

fn wait_for_reason(cluster: &Cluster, kind: &str, reason: &str) -> Result<()> {
    cluster.wait_status(&format!("{kind} to be {reason}"), HEALING_TIMEOUT, |status| {
        (condition(status, kind)["reason"] == reason).then_some(())
    })
}

fn wait_for_ready_pod(cluster: &Cluster, name: &str) -> Result<()> {
    wait::until(&format!("{name} to be ready"), HEALING_TIMEOUT, || {
        Ok((condition(&cluster.pod(name)?.unwrap_or_default()["status"], "Ready")["status"] == "True")
            .then_some(()))
    })
}

fn important_pods(world: &World) -> Result<BTreeSet<String>> {
    let operators = uids(world, OPERATOR_NAMESPACE, "app.kubernetes.io%2Fcomponent%3Doperator")?;
    Ok(&uids(world, NAMESPACE, "moncluster.io%2Fcluster")? | &operators)
}

/// Returns the UIDs of the pods that are not terminating.
fn uids(world: &World, namespace: &str, selector: &str) -> Result<BTreeSet<String>> {
    let pods = world.kube.get(&format!("/api/v1/namespaces/{namespace}/pods?labelSelector={selector}"))?;
    let staying = items(&pods["items"]).filter(|it| it["metadata"]["deletionTimestamp"].is_null());
    Ok(staying.map(|it| text(&it["metadata"]["uid"]).to_owned()).collect())
}

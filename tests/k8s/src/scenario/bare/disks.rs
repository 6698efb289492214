//! The events of the year that need a person, who runs exactly the commands that `doctor` prints.

use std::fs;

use anyhow::{Context, Result, ensure};

use super::wait_for_doctor;
use super::year::{Draw, Year};
use crate::kube;
use crate::lab::node_name;
use crate::storage::{Storage, items, text};

/// A disk fails, and a blank one is put at its path.
pub(super) fn dead_disk(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (lab, storage, path) = (year.world.lab()?, year.storage, &year.disks[draw.node - 1]);
    let (id, uuid) = osd_on(storage, draw.node)?;
    lab.break_disk(path)?;
    storage.wait_osd(id, "Down")?;
    lab.insert_disk(path, &format!("spare{}", draw.number))?;
    follow_doctor(year, "put a blank one at the same path")?;
    year.interrupt(draw)?;
    follow_doctor(year, "if its disk was replaced or wiped")?;
    storage.wait_status("a new OSD", |status| {
        let osds = || items(&status["osds"]);
        osds().count() == 3 && osds().all(|it| it["state"] == "Up" && it["uuid"] != *uuid)
    })?;
    Ok(())
}

/// A disk has another path after a reboot. Its OSD comes back with its data.
pub(super) fn renamed_disk(year: &mut Year<'_>, draw: Draw) -> Result<()> {
    let (lab, storage) = (year.world.lab()?, year.storage);
    let (id, uuid) = osd_on(storage, draw.node)?;
    let old = storage.cluster.run(&[
        "get",
        "pvc",
        &format!("ceph-osd-{id}"),
        "-o",
        "jsonpath={.spec.volumeName}",
    ])?;
    let path = lab.disk_path(&format!("renamed{}", draw.number));
    lab.kill_node(draw.node)?;
    fs::rename(&year.disks[draw.node - 1], &path)?;
    lab.restart_node(draw.node)?;
    let advice = "list that in localStorage.nodes and upgrade the release";
    let missing = year.disks[draw.node - 1].display().to_string();
    let shown =
        wait_for_doctor(&storage.cluster, advice, |it| Ok(it.contains(advice) && it.contains(&missing)))?;
    ensure!(!shown.contains("Lost"), "doctor says:\n{shown}");
    year.disks[draw.node - 1] = path;
    year.install()?;
    follow_doctor(year, advice)?;
    year.interrupt(draw)?;
    storage.wait_osd(id, "Up")?;
    ensure!(osd_on(storage, draw.node)? == (id, uuid), "the OSD was replaced");
    // Helm's notes have this command.
    storage.cluster.run(&["delete", "pv", &old]).map(drop)
}

/// Returns the ID and the UUID of a node's OSD.
fn osd_on(storage: &Storage, node: usize) -> Result<(u64, String)> {
    let status = &storage.object()?["status"];
    let osd =
        items(&status["osds"]).find(|it| it["node"] == *node_name(node)).context("the node has no OSD")?;
    Ok((osd["id"].as_u64().context("an OSD without an ID")?, text(&osd["uuid"]).into()))
}

/// Waits until `doctor` prints commands for a case, and runs them.
fn follow_doctor(year: &Year<'_>, case: &str) -> Result<()> {
    let commands = |shown: &str| -> Vec<String> {
        let below = shown.lines().skip_while(|line| !line.contains(case)).skip(1).map(str::trim);
        below.take_while(|line| line.starts_with("kubectl ")).map(String::from).collect()
    };
    let are_complete = |all: &[String]| !all.is_empty() && all.iter().all(|it| !it.contains("NEW_VOLUME"));
    let shown = wait_for_doctor(&year.storage.cluster, case, |shown| Ok(are_complete(&commands(shown))))?;
    for command in commands(&shown) {
        println!("      $ {command}");
        kube::ok(&mut year.world.kube.shell(&command))?;
    }
    Ok(())
}

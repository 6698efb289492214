//! JSON output has the same keys as ceph-mon's, and XML the same elements. The same commands run through Python's
//! `rados` on a moncluster trio and a ceph-mon trio of the same release, and the shapes are compared.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::case::{both_trios, run_on_both};
use crate::cluster::Cluster;
use crate::runner::World;
use crate::shape::Shape;

/// Returns commands that create the state for the compared commands to show.
fn preparation() -> Vec<Value> {
    vec![
        json!({"prefix": "config-key set", "key": "shape/one", "val": "1"}),
        json!({"prefix": "config-key set", "key": "shape/two", "-i": "from input"}),
        json!({"prefix": "auth get-or-create", "entity": "client.shape", "caps": ["mon", "allow r"]}),
        json!({"prefix": "log", "logtext": ["shape"]}),
    ]
}

/// Returns the commands whose output is compared.
fn queries() -> Vec<Value> {
    let mut all: Vec<Value> = [
        "status",
        "health",
        "fsid",
        "versions",
        "quorum_status",
        "features",
        "time-sync-status",
        "node ls",
        "df",
        "mon dump",
        "mon stat",
        "mon metadata",
        "mon versions",
        "mon feature ls",
        "config-key ls",
        "config-key dump",
        "auth ls",
        "auth export",
        "osd dump",
        "osd stat",
        "mgr dump",
        "mgr stat",
        "fs dump",
        "config dump",
    ]
    .iter()
    .map(|prefix| json!({"prefix": prefix}))
    .collect();
    all.extend([
        json!({"prefix": "health", "detail": "detail"}),
        json!({"prefix": "mon metadata", "id": "a"}),
        json!({"prefix": "mon count-metadata", "property": "ceph_version"}),
        json!({"prefix": "mon ok-to-stop", "ids": ["a"]}),
        json!({"prefix": "config-key get", "key": "shape/one"}),
        json!({"prefix": "config-key exists", "key": "shape/one"}),
        json!({"prefix": "auth get", "entity": "client.shape"}),
        json!({"prefix": "auth get-key", "entity": "client.shape"}),
        json!({"prefix": "auth print-key", "entity": "client.shape"}),
        json!({"prefix": "auth get-or-create", "entity": "client.shape"}),
        json!({"prefix": "auth get-or-create-key", "entity": "client.shape"}),
        json!({"prefix": "log last", "num": 5}),
        // ceph-mon filters only the last entries by level, and those may be its debug entries for these queries.
        json!({"prefix": "log last", "num": 5, "level": "debug", "channel": "*"}),
    ]);
    all
}

fn in_format(mut commands: Vec<Value>, format: &str) -> Vec<Value> {
    commands.iter_mut().for_each(|command| command["format"] = json!(format));
    commands
}

/// Returns whether the object at `path` is a map, whose keys are data.
fn is_map(path: &str) -> bool {
    [".checks", ".progress_events", ".services", ".caps", ".mon", ".mgr", ".osd", ".mds", ".overall", ".node"]
        .iter()
        .any(|ending| path.ends_with(ending))
}

/// Compares all shapes and result codes.
pub(crate) fn json(world: &World) -> Result<()> {
    let (moncluster, ceph_mon) = both_trios(world)?;
    let commands = [preparation(), in_format(queries(), "json")].concat();
    let (moncluster, ceph_mon) = run_on_both(&moncluster, &ceph_mon, &commands)?;
    let mut found = Vec::new();
    for (command, (moncluster, ceph_mon)) in commands.iter().zip(moncluster.iter().zip(&ceph_mon)) {
        let what = command.to_string();
        let prefix = command["prefix"].as_str().unwrap_or_default();
        if std::env::var_os("INTEROP_SHOW").is_some() {
            println!("{what}: {}\n  moncluster: {}\n  ceph-mon: {}", ceph_mon.0, moncluster.2, ceph_mon.2);
        }
        if moncluster.0 != ceph_mon.0 {
            found.push(format!(
                "{what}: moncluster returns {} ({}), ceph-mon {} ({})",
                moncluster.0, moncluster.1, ceph_mon.0, ceph_mon.1
            ));
            continue;
        }
        if let Err(difference) = compare(prefix, &moncluster.2, &ceph_mon.2) {
            found.extend(difference.into_iter().map(|text| format!("{what}: {text}")));
        }
    }
    ensure!(
        found.is_empty(),
        "{} differences from ceph-mon {}:\n{}",
        found.len(),
        world.ceph_root.release,
        found.join("\n")
    );
    Ok(())
}

/// Compares one monitor's own status, through `tell` and through its admin socket. Its options and perf counters
/// differ by design and are not compared.
pub(crate) fn of_one_monitor(world: &World) -> Result<()> {
    let (moncluster, ceph_mon) = both_trios(world)?;
    let mut found = Vec::new();
    for words in [
        &["version"][..],
        &["git_version"],
        &["mon_status"],
        &["sessions"],
        &["ops"],
        &["dump_historic_ops"],
        &["dump_historic_slow_ops"],
        &["connection", "scores", "dump"],
    ] {
        let what = words.join(" ");
        for way in ["tell", "daemon"] {
            let ask = |cluster: &Cluster| {
                let socket = cluster.chroot_path("a.asok").display().to_string();
                let target = if way == "tell" { "mon.a" } else { &socket };
                // Require JSON here: `compare` would accept anything else as plain text.
                let said = cluster.ceph(&[&["-f", "json", way, target], words].concat())?.json()?;
                anyhow::Ok(said.to_string())
            };
            if let Err(difference) = compare(&what, &ask(&moncluster)?, &ask(&ceph_mon)?) {
                found.extend(difference.into_iter().map(|text| format!("{way} {what}: {text}")));
            }
        }
    }
    ensure!(found.is_empty(), "differences from ceph-mon {}:\n{}", world.ceph_root.release, found.join("\n"));
    Ok(())
}

/// Compares the elements of all XML output. Any other format name gives plain text.
pub(crate) fn xml(world: &World) -> Result<()> {
    let (moncluster, ceph_mon) = both_trios(world)?;
    let texts = ["yaml", "nonsense"].map(|format| json!({"prefix": "mon stat", "format": format}));
    let pretty = in_format(queries(), "xml-pretty");
    let commands = [preparation(), pretty, texts.to_vec()].concat();
    let (moncluster, ceph_mon) = run_on_both(&moncluster, &ceph_mon, &commands)?;
    let mut found = Vec::new();
    for (command, (moncluster, ceph_mon)) in commands.iter().zip(moncluster.iter().zip(&ceph_mon)) {
        let [moncluster, ceph_mon] = [moncluster, ceph_mon].map(|answer| (answer.0, elements(&answer.2)));
        if moncluster != ceph_mon {
            let only = |one: &BTreeSet<_>, other| one.difference(other).cloned().collect::<Vec<String>>();
            found.push(format!(
                "{command}: moncluster returns {} and has {:?}, ceph-mon {} and {:?}",
                moncluster.0,
                only(&moncluster.1, &ceph_mon.1),
                ceph_mon.0,
                only(&ceph_mon.1, &moncluster.1)
            ));
        }
    }
    ensure!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}

/// Returns the paths of all elements of indented XML that do not depend on the time or the host.
fn elements(xml: &str) -> BTreeSet<String> {
    let mut path: Vec<&str> = Vec::new();
    let mut all = BTreeSet::new();
    for line in xml.lines() {
        let tag = line.trim_start_matches(' ');
        let Some(name) = tag.strip_prefix('<').filter(|name| !name.starts_with('/')) else { continue };
        path.truncate(line.len() - tag.len());
        path.push(name.split_once('>').map_or(name, |(name, _)| name));
        let varies = |name: &&str| {
            ["checks", "detail"].contains(name)
                || ["mem_", "container_", "cpu", "distro_version", "ceph_version_"]
                    .iter()
                    .any(|start| name.starts_with(start))
        };
        if !path.iter().any(varies) {
            all.insert(path.join("/"));
        }
    }
    all
}

fn compare(prefix: &str, moncluster: &str, ceph_mon: &str) -> Result<(), Vec<String>> {
    let (moncluster, ceph_mon) = match (serde_json::from_str(moncluster), serde_json::from_str(ceph_mon)) {
        (Ok(moncluster), Ok(ceph_mon)) => (moncluster, ceph_mon),
        // Not JSON from ceph-mon either: a keyring, a key or a value.
        (_, Err(_)) => return Ok(()),
        (Err(error), Ok(_)) => return Err(vec![format!("not JSON: {error}: {moncluster:.80}")]),
    };
    let whole = |path: &str| {
        is_map(path)
            || path.is_empty() && ["config-key dump", "mon versions", "mon count-metadata"].contains(&prefix)
    };
    let mut found = Vec::new();
    // ceph-mon reads /proc and the environment, which are missing or different in a test root.
    let (moncluster, ceph_mon) = if prefix == "mon metadata" {
        (without_host(moncluster), without_host(ceph_mon))
    } else {
        (moncluster, ceph_mon)
    };
    Shape::differences(
        &Shape::of(&moncluster, "", &whole),
        &Shape::of(&ceph_mon, "", &whole),
        "",
        &mut found,
    );
    if found.is_empty() { Ok(()) } else { Err(found) }
}

/// Removes the host-dependent keys from a monitor's metadata.
fn without_host(mut value: Value) -> Value {
    let drop = |value: &mut Value| {
        if let Value::Object(keys) = value {
            keys.retain(|key, _| {
                !(key.starts_with("mem_")
                    || key.starts_with("container_")
                    || ["cpu", "distro_version"].contains(&key.as_str()))
            });
        }
    };
    match &mut value {
        Value::Array(all) => all.iter_mut().for_each(drop),
        one => drop(one),
    }
    value
}

//! Scenarios with a CephStorage. In each, a pod writes to RBD and CephFS, and another verifies every record.

pub(super) mod changes;
pub(super) mod day_two;
pub(super) mod denied;
pub(super) mod nodes;
pub(super) mod portable;
pub(super) mod previous;
pub(super) mod restore;
mod s3;
pub(super) mod surroundings;
pub(super) mod upgrade;
pub(super) mod volumes;

use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

use crate::cluster::condition;
use crate::storage::{Sample, Storage, TIMEOUT, Writer};
use crate::world::{MON_NAMESPACE, World};

/// Target for the write gap when daemons are stopped in order.
const RESTART_GAP: Duration = Duration::from_secs(15);

/// Runs a scenario on the sample. It reuses the cluster that the previous scenario has left Ready.
fn with_sample(world: &World, run: impl FnOnce(&Storage) -> Result<()>) -> Result<()> {
    with_operator(world, |storage, mut sample| {
        let labels = json!({"sample": "unchanged"});
        let object = storage.object()?;
        if object["metadata"]["labels"] != labels || condition(&object["status"], "Ready")["status"] != "True"
        {
            sample.storage["metadata"]["labels"] = labels;
            world.delete_cluster(&storage.cluster)?;
            create(storage, &sample)?;
        }
        run(storage)
    })
}

/// Runs a scenario that creates its own variant of the sample.
fn with_operator(world: &World, run: impl FnOnce(&Storage, Sample) -> Result<()>) -> Result<()> {
    world.restore_nodes()?;
    world.install()?;
    let storage = Storage::new(&world.kube, MON_NAMESPACE);
    run(&storage, storage.read_sample()?).map_err(|error| storage.with_diagnostics(&error))
}

fn create(storage: &Storage, sample: &Sample) -> Result<()> {
    storage.apply(&[&sample.monitors, &sample.storage])?;
    storage.wait_ready()?;
    storage.cluster.wait_idle(3, TIMEOUT)
}

/// Returns the running MonCluster and CephStorage as manifests for any namespace.
fn read_objects(storage: &Storage) -> Result<Sample> {
    let manifest = |it: Value| {
        let metadata = json!({"name": it["metadata"]["name"], "labels": it["metadata"]["labels"]});
        json!({"apiVersion": it["apiVersion"], "kind": it["kind"], "metadata": metadata, "spec": it["spec"]})
    };
    Ok(Sample {
        monitors: manifest(storage.cluster.object()?.unwrap_or_default()),
        storage: manifest(storage.object()?),
    })
}

/// Waits for further writes, and records the longest gaps since the previous call.
fn record_gaps(world: &World, writer: &mut Writer<'_>, what: &str, target: Duration) -> Result<()> {
    for (kind, gap) in ["RBD", "CephFS"].into_iter().zip(writer.measure_gaps()?) {
        world.timings.time(&format!("{what}: longest {kind} gap"), gap, target);
    }
    Ok(())
}

//! Creation with Ceph 18 and the upgrade to 20, while the operator is killed.

use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use super::{RESTART_GAP, create, record_gaps, with_operator};
use crate::storage::{Storage, TIMEOUT, Writer, items};
use crate::world::World;

/// The operator is killed after each visible step of the creation and of the upgrade.
pub(crate) fn with_operator_killed(world: &World) -> Result<()> {
    with_operator(world, |storage, mut sample| {
        world.delete_cluster(&storage.cluster)?;
        let image = std::mem::replace(&mut sample.storage["spec"]["image"], storage.load_image(18)?);
        let release = std::mem::replace(&mut sample.monitors["spec"]["release"], "reef".into());
        kill_at_each_step(world, storage, || create(storage, &sample))?;
        let osds = storage.ceph(&["osd", "ls"])?;
        ensure!(osds.lines().eq(["0", "1", "2"]), "the OSD map has the OSDs {osds:?}");

        let mut writer = Writer::start(storage, None)?;
        kill_at_each_step(world, storage, || {
            storage.cluster.patch(json!({"release": release}))?;
            storage.patch(json!({"image": image}))?;
            storage.cluster.wait_idle(3, TIMEOUT)?;
            storage.wait_ready()
        })?;
        record_gaps(world, &mut writer, "upgrade from Ceph 18 to 20", RESTART_GAP)?;
        writer.stop()?.verify()?;
        let versions = storage.ceph(&["versions"])?;
        ensure!(!versions.contains("reef"), "ceph versions says:\n{versions}");
        let map = storage.ceph(&["osd", "dump"])?;
        ensure!(map.contains("require_osd_release tentacle"), "ceph osd dump says:\n{map}");
        // The rotating keys are replaced only as they expire, which takes hours.
        let healthy = storage.wait_status("the health checks to clear", |status| {
            items(&status["healthChecks"]).all(|check| check == "AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE")
        });
        healthy.map(drop)
    })
}

/// Runs `work`, and kills the active operator whenever it has made progress.
fn kill_at_each_step(
    world: &World,
    storage: &Storage,
    work: impl FnOnce() -> Result<()> + Send,
) -> Result<()> {
    let (mut last, mut deaths) = (read_progress(storage)?, 0);
    std::thread::scope(|scope| {
        let working = scope.spawn(work);
        // The work has its own timeouts.
        wait::until("the work to end", Duration::MAX, || {
            // There is no operator to kill during a container restart, or until the lease has expired.
            if read_progress(storage)? != last && world.kill_operator().unwrap_or(false) {
                deaths += 1;
                last = read_progress(storage)?;
            }
            Ok(working.is_finished().then_some(()))
        })?;
        working.join().map_err(|_| anyhow!("the scenario panicked"))?
    })?;
    println!("    the operator died {deaths} times");
    ensure!(deaths > 0, "the operator was never killed");
    Ok(())
}

/// Returns values that change when the operator creates or changes a daemon, a key, a pool or the file system.
fn read_progress(storage: &Storage) -> Result<Vec<Value>> {
    let status = &storage.object()?["status"];
    let mut values = Vec::from(["image", "pools", "filesystem"].map(|field| status[field].clone()));
    for (api, plural, field) in [
        ("api/v1", "persistentvolumeclaims", "uid"),
        ("api/v1", "secrets", "resourceVersion"),
        ("apis/apps/v1", "statefulsets", "generation"),
        ("api/v1", "pods", "uid"),
    ] {
        values.extend(storage.list(api, plural)?.iter().map(|object| object["metadata"][field].clone()));
    }
    Ok(values)
}

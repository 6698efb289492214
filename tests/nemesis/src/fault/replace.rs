//! Replaces a monitor by a new one, through a learner.

use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use crate::admin::items;
use crate::cluster::Cluster;

/// An exit code of docs/reference/exit-codes.md.
const REMOVED: i32 = 40;

/// Replaces a monitor, which is killed first if `dead` is set. Returns a description.
pub(super) fn replace(cluster: &mut Cluster, index: usize, dead: bool) -> Result<String> {
    let old = cluster.monitors[index].name.clone();
    if dead {
        cluster.monitors[index].process.signal(Signal::KILL)?;
        cluster.monitors[index].process.reap()?;
    }
    let mut new = cluster.new_member()?;
    let address = format!("[v2:{}]", cluster.address(&new));
    cluster.admin.run(&json!({"prefix": "mon learner add", "name": new.name, "addr": address}))?;
    cluster.save_monmap()?;
    cluster.mkfs(&new, &[])?;
    let command = cluster.monitor_command(&new, &["--mon-learner=true", "--public-addrv", &address])?;
    new.start(&cluster.network, command)?;
    wait::until("the new member to follow", Duration::from_secs(60), || {
        if let Some(ended) = new.process.exit_status()? {
            bail!("mon.{} exited unexpectedly: {ended}", new.name);
        }
        Ok(new.status(&cluster.network).is_ok_and(|status| status["state"] == "learner").then_some(()))
    })?;
    let swap = json!({"prefix": "mon replace", "voter": old, "learner": new.name});
    let mut last = String::new();
    wait::until("the new member to become a voter", Duration::from_secs(60), || {
        let Some(reply) = cluster.admin.attempt(&swap, &Bytes::new()) else { return Ok(None) };
        last = reply.message;
        Ok((reply.code == 0).then_some(()))
    })
    .with_context(|| last.clone())?;
    if !dead {
        let ended = cluster.monitors[index].process.reap()?;
        ensure!(
            ended.code() == Some(REMOVED) || ended.signal().is_none() && ended.success(),
            "replaced mon.{old} exited with {ended}"
        );
    }
    let what = format!("{old} ({}) replaced by {}", if dead { "dead" } else { "alive" }, new.name);
    cluster.admin.target.monitors[index] = cluster.address(&new);
    let map = cluster.admin.json("mon dump")?;
    let has = |name: &str| items(&map["mons"]).any(|mon| mon["name"] == name);
    ensure!(has(&new.name) && !has(&old), "{what}, but the monmap has {}", map["mons"]);
    cluster.monitors[index] = new;
    Ok(what)
}

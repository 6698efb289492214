//! Restarts a peon while all links or all disks are slow, and counts the elections.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;
use rustix::process::Signal;

use crate::cluster::Cluster;

const ELECTIONS_MAX: u64 = 2;
/// Opening a store takes dozens of syncs.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Restarts a peon and waits until it is in the quorum. Returns its index, and the election epoch before.
pub(crate) fn restart_peon(cluster: &mut Cluster, rng: &mut ChaCha12Rng) -> Result<(usize, u64)> {
    let before = wait_for_full_quorum(cluster)?;
    let size = cluster.monitors.len();
    let peon = (cluster.leader().context("no leader")? + rng.random_range(1..size)) % size;
    cluster.monitors[peon].process.signal(Signal::KILL)?;
    cluster.monitors[peon].process.reap()?;
    cluster.start(peon)?;
    wait_for_full_quorum(cluster)?;
    Ok((peon, before))
}

/// Checks that all monitors are in the quorum, at most two elections after the epoch `before`.
pub(crate) fn check_elections(cluster: &Cluster, before: u64) -> Result<()> {
    let epoch = wait_for_full_quorum(cluster)?;
    ensure!(epoch <= before + 2 * ELECTIONS_MAX, "too many elections: epoch {before} became {epoch}");
    Ok(())
}

/// Waits until all monitors are ready in the same election epoch, and returns it.
fn wait_for_full_quorum(cluster: &Cluster) -> Result<u64> {
    wait::until("all monitors to be in the quorum", TIMEOUT, || {
        let epochs = cluster.monitors.iter().map(|member| {
            let status = member.status(&cluster.network).ok().filter(|status| status["ready"] == true)?;
            status["quorum"]["election_epoch"].as_u64()
        });
        Ok(epochs.reduce(|one, other| one.filter(|_| one == other)).flatten())
    })
}

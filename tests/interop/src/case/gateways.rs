//! Simulated NVMe-oF gateways, while the monitors change their program.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use mon_interop::gateways::{Gateways, command};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;
use tokio::runtime::Runtime;

use crate::case::CEPH_MON_TRIO;
use crate::case::mixed::{QUICK, check_logs, check_stores, form_quorum};
use crate::cluster::{Cluster, Kind};
use crate::runner::World;

const TIMEOUT: Duration = Duration::from_secs(90);
const MONS: [&str; 3] = ["a", "b", "c"];

/// Each program completes a failover that the other has begun. Meanwhile the peons of one forward to a leader of the other.
pub(crate) fn survive_takeover_and_rollback(world: &World) -> Result<()> {
    let mut cluster = form_quorum(world, CEPH_MON_TRIO, &MONS, QUICK)?;
    let runtime = Runtime::new()?;
    let mut gateways = Gateways::new(cluster.target()?, runtime.handle().clone());
    cluster.rados(&["x", "y", "z"].map(|id| command("create", json!({"id": id}))))?;
    for id in ["x", "y", "z"] {
        gateways.start(id, id != "y");
    }
    wait_until_served(&gateways, &[("x", &[1]), ("y", &[2]), ("z", &[3])])?;
    for (kind, client) in [(Kind::Moncluster, "192.0.2.3:0/1"), (Kind::CephMon, "192.0.2.3:0/4")] {
        // The successor does not report the OSD map, so the failover stays open.
        gateways.state("y").context("no process")?.is_deaf = true;
        gateways.kill("x");
        wait_for_state(&cluster, "WAIT_BLOCKLIST_CMPL", true)?;
        restart(&mut cluster, "a", kind)?;
        ensure!(shown(&cluster)?.contains("WAIT_BLOCKLIST_CMPL"), "the failover has ended early");
        gateways.state("y").context("no process")?.is_deaf = false;
        wait_for_state(&cluster, "WAIT_BLOCKLIST_CMPL", false)?;
        wait_until_served(&gateways, &[("y", &[1, 2]), ("z", &[3])])?;
        cluster.ceph(&["osd", "blocklist", "ls"])?.prints(client)?.ok()?;
        cluster.ceph(&["health", "detail"])?.prints("NVMeoF Gateway 'x' is unavailable")?.ok()?;

        gateways.start("x", true);
        ["b", "c"].into_iter().try_for_each(|name| restart(&mut cluster, name, kind))?;
        wait_until_served(&gateways, &[("x", &[1]), ("y", &[2]), ("z", &[3])])?;
        check_stores(&cluster)?;
    }
    check_logs(&cluster)
}

fn restart(cluster: &mut Cluster, name: &str, kind: Kind) -> Result<()> {
    cluster.stop(name, Signal::TERM)?;
    cluster.set_kind(name, kind)?;
    cluster.start(name)?;
    cluster.wait_until_in_quorum(name)?;
    cluster.wait_for_quorum(&MONS).map(drop)
}

/// Waits until exactly these gateways run, and serve these ANA groups. None may have aborted.
fn wait_until_served(gateways: &Gateways, wanted: &[(&str, &[u32])]) -> Result<()> {
    let is_served =
        || gateways.served().iter().map(|(id, ana)| (*id, ana.as_slice())).eq(wanted.iter().copied());
    wait::until(&format!("{wanted:?}"), TIMEOUT, || Ok(is_served().then_some(())))
        .with_context(|| format!("{gateways:?}"))
}

fn wait_for_state(cluster: &Cluster, state: &str, is_shown: bool) -> Result<()> {
    wait::until(state, TIMEOUT, || Ok((shown(cluster)?.contains(state) == is_shown).then_some(())))
}

fn shown(cluster: &Cluster) -> Result<String> {
    Ok(cluster.rados(&[command("show", json!({}))])?.remove(0).2)
}

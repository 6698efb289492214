//! Ceph's librados with only a msgr1 address. It authenticates there, receives the monmap, and reclaims its global
//! ID over msgr2. And a manager with only a msgr1 address.

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::Daemons;
use crate::outcome::RunOutcome;
use crate::port;
use crate::runner::World;

const EACCES: i32 = 13;

/// Starts a cluster whose monitors also have a msgr1 address, and returns it with the msgr1 ports.
pub(super) fn cluster(world: &World, plan: Plan<'_>) -> Result<(Cluster, Vec<u16>)> {
    let mut cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
    let ports: Vec<u16> = cluster.mons.iter().map(|_| port::free()).collect();
    for (mon, v1_port) in cluster.mons.iter().zip(&ports) {
        let addrs = format!("[v2:127.0.0.1:{},v1:127.0.0.1:{v1_port}]", mon.port);
        for change in [&["--rm", &mon.name][..], &["--addv", &mon.name, &addrs]] {
            RunOutcome::run(
                cluster.ceph_root.tool("monmaptool").args(change).arg(cluster.chroot_path("monmap")),
                "",
            )?
            .ok()?;
        }
    }
    let names: Vec<&str> = plan.mons.iter().map(|(name, _)| *name).collect();
    for name in &names {
        std::fs::remove_dir_all(cluster.data(name))?;
        cluster.mkfs(cluster.mon(name)?)?;
        cluster.start(name)?;
    }
    cluster.wait_for_quorum(&names)?;
    Ok((cluster, ports))
}

pub(crate) fn serves_librados(world: &World) -> Result<()> {
    let (mut cluster, ports) = cluster(world, plan(&[("a", Kind::Moncluster)], &world.ceph_root))?;
    let v1 = format!("v1:127.0.0.1:{}", ports[0]);
    cluster.ceph_with(&["-m", &v1], &["config-key", "set", "by", "msgr1"])?.ok()?;
    let said = cluster.ceph_with(&["-m", &v1], &["config-key", "get", "by"])?.prints("msgr1")?;
    ensure!(!said.err.contains("v1:"), "librados complains about the connection: {said}");
    cluster
        .ceph_with(
            &["-m", &v1, "-n", "client.nobody", "--key", "AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA=="],
            &["fsid"],
        )?
        .fails_with(EACCES)?;

    cluster.stop("a", Signal::TERM)?;
    cluster.start_with("a", &["--ms-mon-service-mode", "secure"])?;
    cluster.wait_for_quorum(&["a"])?;
    let said = cluster.ceph_with(&["-m", &v1, "--connect-timeout", "3"], &["fsid"])?;
    ensure!(said.code != 0, "msgr1 is served although only secure is allowed: {said}");
    ensure!(cluster.log("a").contains("ms_mon_service_mode allows only secure"), "{}", cluster.log_tails());
    Ok(())
}

/// The monitor proxies commands to a manager without msgr2, with signed messages.
pub(crate) fn reaches_a_manager(world: &World) -> Result<()> {
    let settings = "[mgr]\npublic addr = 127.0.0.1\nms bind msgr2 = false\ncephx require signatures = true";
    let (cluster, _) =
        cluster(world, Plan { settings, ..plan(&[("a", Kind::Moncluster)], &world.ceph_root) })?;
    let mut daemons = Daemons::default();
    daemons.new_manager(&cluster, "x")?;
    let replies = cluster.rados(&[json!({"prefix": "osd df"}), json!({"prefix": "mgr dump"})])?;
    ensure!(replies[0].0 == 0 && replies[0].2.contains("TOTAL"), "{:?}", replies[0]);
    let map: Value = serde_json::from_str(&replies[1].2)?;
    ensure!(!map["active_addrs"].to_string().contains("v2"), "{}", map["active_addrs"]);
    Ok(())
}

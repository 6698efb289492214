//! A monitor's options from every source, before and after a takeover.

use std::fs;

use anyhow::{Result, ensure};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::mixed::QUICK;
use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::runner::World;

const RECLAIM: &str = "auth_allow_insecure_global_id_reclaim";

/// Options that are set in the database, in ceph.conf, on the command line and by `injectargs`.
const SET: [&str; 5] =
    ["mon_session_timeout", "mon_lease", "mon_data_size_warn", "debug_mon", "mon_allow_pool_delete"];

pub(crate) fn survive_a_takeover(world: &World) -> Result<()> {
    let plan = Plan { settings: QUICK, ..plan(&[("a", Kind::CephMon)], &world.ceph_root) };
    let mut cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
    for file in ["ceph.conf", "moncluster.conf"].map(|name| cluster.path(name)) {
        fs::write(
            &file,
            fs::read_to_string(&file)?.replace("auth allow insecure global id reclaim = false\n", ""),
        )?;
    }
    let of_ceph_mon = run(&mut cluster)?;
    cluster.stop("a", Signal::TERM)?;
    cluster.set_kind("a", Kind::Moncluster)?;
    let of_moncluster = run(&mut cluster)?;
    ensure!(of_ceph_mon == of_moncluster, "ceph-mon: {of_ceph_mon:?}\nmoncluster: {of_moncluster:?}");

    cluster.ceph(&["config", "set", "mon", "mon_memory_target", "4G"])?.prints("has no effect")?.ok()?;
    cluster.ceph(&["tell", "mon.a", "config", "get", RECLAIM])?.prints("true")?.ok().map(drop)
}

/// Starts the monitor, sets options, and returns their values and sources.
fn run(cluster: &mut Cluster) -> Result<Vec<String>> {
    cluster.start_with("a", &["--mon-data-size-warn=1G", "--default-mon-session-timeout=100"])?;
    cluster.wait_for_quorum(&["a"])?;
    let stored = [("mon_session_timeout", "200"), ("mon_lease", "4"), ("mon_allow_pool_delete", "false")];
    cluster
        .rados(&stored.map(
            |(name, value)| json!({"prefix": "config set", "who": "mon", "name": name, "value": value}),
        ))?;
    cluster.ceph(&["tell", "mon.a", "injectargs", "--mon-allow-pool-delete --debug-mon 2"])?.ok()?;
    let shown = cluster.ceph(&["tell", "mon.a", "config", "show"])?.json()?;
    let diff = cluster.ceph(&["tell", "mon.a", "config", "diff"])?.json()?;
    let sources = |entry: &Value| entry.as_object().map(|entry| entry.keys().cloned().collect::<Vec<_>>());
    let lines =
        SET.iter().map(|name| format!("{name} = {} from {:?}", shown[name], sources(&diff["diff"][name])));
    Ok(lines.chain([format!("{RECLAIM} = {}", shown[RECLAIM])]).collect())
}

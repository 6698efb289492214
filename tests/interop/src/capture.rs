//! Records a ceph-mon's commands, options and messages into the data files of the workspace.

mod commands;
mod messages;
mod options;
mod proxy;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, anyhow};
use rustix::process::Signal;

use crate::case::{CEPH_MON_TRIO, plan};
use crate::ceph_root::CephRoot;
use crate::cluster::{Cluster, Plan};
use crate::daemons::{Daemons, SETTINGS, active_ranks, rados, wait_for};
use crate::port;
use proxy::Recorder;

const MONS: [&str; 3] = ["a", "b", "c"];

/// Unencrypted frames, and a cluster that works with one OSD.
const RECORDABLE: &str = "ms mon cluster mode = crc\nms mon service mode = crc\nms mon client mode = crc\n\
    osd pool default size = 1\nosd pool default pg num = 2\n";

/// Runs three ceph-mons of `release`, each behind a recording proxy, and updates the files under `workspace`.
pub(crate) fn run(roots: &Path, release: u8, workspace: &Path) -> Result<()> {
    let ceph_root = CephRoot::find(roots, release).map_err(|reason| anyhow!(reason))?;
    let settings = format!("{SETTINGS}{RECORDABLE}");
    let plan = Plan { settings: &settings, ..plan(CEPH_MON_TRIO, &ceph_root) };
    let mut cluster =
        Cluster::create(Path::new("stock"), &ceph_root, std::env::var_os("KEEP").is_some(), plan)?;
    let recorder = Recorder::default();
    let mut bind = String::new();
    for name in MONS {
        let port = port::free();
        recorder.forward(cluster.mon(name)?.port, port)?;
        bind = format!("--public-bind-addr=127.0.0.1:{port}");
        cluster.start_with(name, &[&bind])?;
    }
    cluster.wait_for_quorum(&MONS)?;

    // Before a manager adds the commands and options of its modules.
    commands::record(&cluster, &recorder.messages(), workspace)?;
    options::record(&cluster, workspace)?;

    let _daemons = exercise(&cluster)?;
    // A monitor with an empty store synchronizes.
    cluster.stop("c", Signal::KILL)?;
    cluster.wipe("c")?;
    cluster.start_with("c", &[&bind])?;
    cluster.wait_until_in_quorum("c")?;
    messages::record(
        &recorder.messages(),
        &workspace.join(format!("monitor/types/testdata/messages/{release}")),
    )
}

/// Starts one daemon of each kind and sends what clients send.
fn exercise(cluster: &Cluster) -> Result<Daemons> {
    let mut daemons = Daemons::default();
    daemons.new_manager(cluster, "x")?;
    daemons.new_osd(cluster, 0)?;
    daemons.new_mds(cluster, "a")?;
    for command in
        ["osd pool create meta", "osd pool create data", "fs new vol meta data", "tell mon.b version"]
    {
        cluster.ceph(&command.split(' ').collect::<Vec<_>>())?.ok()?;
    }
    wait_for(cluster, "an active MDS and manager", |status| {
        active_ranks(status).len() == 1 && status["mgrmap"]["available"] == true
    })?;
    cluster.ceph(&["mon", "scrub"])?.ok()?;
    rados(cluster, &["df"], "")?;
    rados(cluster, &["mksnap", "snap"], "").map(drop).or_else(|error| {
        // Newer monitors reject pool snapshots in a file system's pool; request and reply are recorded either way.
        if format!("{error:#}").contains("error creating pool") { Ok(()) } else { Err(error) }
    })?;
    Ok(daemons)
}

/// Writes a file, and prints whether that changed it.
fn update(path: &Path, content: &str) -> Result<()> {
    let is_same = fs::read_to_string(path).is_ok_and(|old| old == content);
    println!("{} {}", if is_same { "unchanged" } else { "written  " }, path.display());
    if is_same {
        return Ok(());
    }
    fs::write(path, content).with_context(|| format!("cannot write {}", path.display()))
}

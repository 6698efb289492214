//! Startup errors: each has its own exit code and a message, and does no damage.

use std::fs;
use std::io::{Seek, SeekFrom, Write};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;

use crate::case::plan;
use crate::cluster::{Cluster, Kind};
use crate::outcome::RunOutcome;
use crate::port;
use crate::runner::World;

const ONE: &[(&str, Kind)] = &[("a", Kind::Moncluster)];

/// Exit codes of docs/reference/exit-codes.md.
const CONFIGURATION: i32 = 10;
const STORE_LOCKED: i32 = 21;
const STORE_DAMAGED: i32 = 22;
const WRONG_FSID: i32 = 23;
const NO_SPACE: i32 = 25;
const READ_ONLY: i32 = 26;
const ADDRESS_IN_USE: i32 = 30;

/// Returns a cluster whose only monitor has run, has data, and is stopped.
fn stopped(world: &World) -> Result<Cluster> {
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(ONE, &world.ceph_root))?;
    cluster.ceph(&["config-key", "set", "kept", "here"])?.ok()?;
    cluster.stop("a", Signal::TERM)?;
    Ok(cluster)
}

/// Starts the monitor with another configuration file and waits for it to exit.
fn start(cluster: &Cluster, conf: &Path) -> Result<RunOutcome> {
    let mut command = Command::new("timeout");
    command.args(["-k", "5", "20"]).arg(cluster.binary()).args(["ceph-mon", "-i", "a", "-f", "-c"]).arg(conf);
    RunOutcome::run(&mut command, "")
}

/// Checks the exit code, and that the message contains `word`.
fn expect(said: RunOutcome, code: i32, word: &str) -> Result<()> {
    ensure!(said.code == code, "must exit with {code}: {said}");
    let text = format!("{}{}", said.out, said.err).to_lowercase();
    ensure!(text.contains(&word.to_lowercase()), "must mention '{word}': {said}");
    ensure!(!text.contains("panicked"), "{said}");
    Ok(())
}

/// Invalid configuration files, another cluster's fsid, a port in use, and a data directory in use.
pub(crate) fn configuration(world: &World) -> Result<()> {
    let mut cluster = stopped(world)?;
    let good = fs::read_to_string(cluster.path("moncluster.conf"))?;
    let conf = cluster.path("bad.conf");
    fs::write(&conf, "[global\nfsid = ")?;
    expect(start(&cluster, &conf)?, CONFIGURATION, "bad.conf")?;
    let run = |flag: &str, file: &Path, arguments: &[&str]| {
        let mut run = Command::new("timeout");
        run.args(["-k", "5", "20"]).arg(cluster.binary()).args(["run", "-n", "a", flag]).arg(file);
        RunOutcome::run(run.args(arguments), "")
    };
    let other_fsid = "00000000-0000-4000-8000-000000000001";
    expect(run("--conf", &cluster.path("moncluster.conf"), &["--fsid", other_fsid])?, WRONG_FSID, "fsid")?;
    let yaml = cluster.path("bad.yaml");
    fs::write(&yaml, "mon_data: [unclosed")?;
    expect(run("-c", &yaml, &[])?, CONFIGURATION, "bad.yaml")?;
    let port = cluster.mon("a")?.port;
    {
        let _taken = TcpListener::bind(("127.0.0.1", port))?;
        fs::write(&conf, format!("{good}ms bind retry count = 1\n"))?;
        expect(start(&cluster, &conf)?, ADDRESS_IN_USE, "127.0.0.1")?;
    }
    // A child that another worker was just forking may hold the port a moment longer.
    wait::until("the port", Duration::from_secs(5), || Ok(port::is_free(port).then_some(())))?;
    // Like ceph-mon, it starts with another fsid in ceph.conf, and keeps that of its store.
    fs::write(cluster.path("moncluster.conf"), good.replace(&cluster.fsid, other_fsid))?;
    cluster.start("a")?;
    cluster.wait_for_quorum(&["a"])?;
    let warning = format!("the store belongs to cluster {}; it is ignored", cluster.fsid);
    ensure!(cluster.log("a").contains(&warning), "no warning about the fsid:\n{}", cluster.log_tails());
    expect(start(&cluster, &cluster.path("moncluster.conf"))?, STORE_LOCKED, "mon.a")?;
    // The running monitor was not disturbed.
    cluster.ceph(&["config-key", "get", "kept"])?.prints("here")?.ok().map(drop)
}

/// A monitor with this cluster's keys and addresses but another fsid, as from a copied configuration, is rejected.
/// The reason is logged once.
pub(crate) fn monitor_of_another_cluster(world: &World) -> Result<()> {
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(ONE, &world.ceph_root))?;
    let address = format!("[v2:127.0.0.1:{}]", cluster.mon("a")?.port);
    for kind in [Kind::Moncluster, Kind::CephMon] {
        let mons = [("x", kind)];
        let mut other =
            Cluster::create(&world.binary, &world.ceph_root, world.keep, plan(&mons, &world.ceph_root))?;
        fs::copy(cluster.path("mon.keyring"), other.path("mon.keyring"))?;
        let mut tool = other.ceph_root.tool("monmaptool");
        RunOutcome::run(tool.args(["--addv", "a", &address]).arg(other.chroot_path("monmap")), "")?.ok()?;
        // Otherwise it would form the initial quorum alone.
        for conf in ["ceph.conf", "moncluster.conf"].map(|name| other.path(name)) {
            let text = fs::read_to_string(&conf)?;
            fs::write(&conf, text.replace("mon initial members = x", "mon initial members = x,a"))?;
        }
        fs::remove_dir_all(other.data("x"))?;
        other.mkfs(other.mon("x")?)?;
        other.start("x")?;
        let message = format!("belongs to cluster {}", other.fsid);
        wait::until("a log line about the foreign monitor", Duration::from_secs(60), || {
            Ok(cluster.log("a").contains(&message).then_some(()))
        })?;
        for number in 0..5 {
            cluster.ceph(&["config-key", "set", "still", &number.to_string()])?.ok()?;
        }
        let count = cluster.log("a").matches(&message).count();
        ensure!(count == 1, "logged {count} times for {kind:?}:\n{}", cluster.log_tails());
        let socket = other.chroot_path("x.asok").display().to_string();
        let status = other.ceph(&["daemon", &socket, "mon_status"])?.json()?;
        ensure!(status["state"] == "probing", "{kind:?}: {status}");
        let map = cluster.ceph(&["mon", "dump", "-f", "json"])?.json()?;
        ensure!(map["mons"].as_array().is_some_and(|mons| mons.len() == 1), "{map}");
    }
    Ok(())
}

/// Corrupt bytes in the middle of the store's files.
pub(crate) fn damaged_store(world: &World) -> Result<()> {
    for kind in ["MANIFEST", ".sst"] {
        let mut cluster = stopped(world)?;
        // A second start flushes the WAL of the first to SST files.
        cluster.start("a")?;
        cluster.wait_for_quorum(&["a"])?;
        cluster.stop("a", Signal::TERM)?;
        let files = files(&cluster.data("a").join("store.db"), kind)?;
        ensure!(!files.is_empty(), "no {kind} in the store");
        for file in files {
            let mut file = fs::File::options().write(true).open(file)?;
            let length = file.metadata()?.len();
            file.seek(SeekFrom::Start(length / 3))?;
            file.write_all(&[0x5a; 64])?;
        }
        expect(start(&cluster, &cluster.path("moncluster.conf"))?, STORE_DAMAGED, "store")?;
    }
    Ok(())
}

fn files(folder: &Path, part: &str) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| folder.display().to_string())?;
    let paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    Ok(paths.into_iter().filter(|path| path.display().to_string().contains(part)).collect())
}

/// A data directory that is mounted read-only, and one on a full disk. Only the monitor sees the mounts.
pub(crate) fn disk(world: &World) -> Result<()> {
    let cluster = stopped(world)?;
    let data = cluster.data("a").display().to_string();
    let conf = cluster.path("moncluster.conf").display().to_string();
    let script = |prepare: &str| {
        let mut command = Command::new("timeout");
        command.args(["-k", "5", "20", "unshare", "-m", "sh", "-ec"]);
        command.arg(format!("{prepare}\nexec \"$0\" ceph-mon -i a -f -c '{conf}'")).arg(cluster.binary());
        command
    };
    let read_only = format!("mount --bind '{data}' '{data}'\nmount -o remount,bind,ro '{data}'");
    expect(RunOutcome::run(&mut script(&read_only), "")?, READ_ONLY, "mon.a")?;
    let full = format!(
        "mkdir -p '{data}.full'\n\
         mount -t tmpfs -o size=24m tmpfs '{data}.full'\n\
         cp -a '{data}/.' '{data}.full'\n\
         mount --bind '{data}.full' '{data}'\n\
         dd if=/dev/zero of='{data}/filler' bs=64k >/dev/null 2>&1 || true"
    );
    expect(RunOutcome::run(&mut script(&full), "")?, NO_SPACE, "space").map(drop)
}

//! Emulates cephadm: its command lines, journald, and the commands of its manager module.

use std::fs;
use std::os::unix::net::UnixDatagram;

use anyhow::{Result, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::json;

use crate::case::mixed::QUICK;
use crate::cluster::{Cluster, Kind};
use crate::containers::Containers;
use crate::daemons::{DAEMON_TIMEOUT, Daemons, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::World;

/// The options of every ceph-mon container.
const COMMON: &str = "--setuser root --setgroup root --default-log-to-file=false --default-log-to-journald=true \
    --default-log-to-stderr=false --default-mon-cluster-log-to-file=false --default-mon-cluster-log-to-journald=true \
    --default-mon-cluster-log-to-stderr=false -c @/ceph.conf";

/// A Ceph cluster is upgraded to the drop-in image, gets a second monitor, and is rolled back.
pub(crate) fn there_and_back(world: &World) -> Result<()> {
    let mut containers = Containers::new(world)?;
    let journal = UnixDatagram::bind(containers.cluster.path("journal"))?;
    bootstrap(&mut containers)?;
    check_metadata(&containers.cluster, "host1")?;
    upgrade(&mut containers, "host1", Kind::Moncluster, &["host1"])?;
    if containers.cluster.mon("host1")?.kind == Kind::Moncluster {
        check_logs(&containers.cluster, &journal)?;
    }
    drop(journal);
    add_monitor(&mut containers)?;
    check_metadata(&containers.cluster, "host2")?;
    check_manager_commands(&containers.cluster)?;
    // cephadm restarts the monitors of such a small cluster without checking `ok-to-stop`.
    containers.cluster.ceph(&["mon", "ok-to-stop", "host2"])?.fails_with(16)?;
    for name in ["host2", "host1"] {
        upgrade(&mut containers, name, Kind::CephMon, &["host1", "host2"])?;
    }
    Ok(())
}

/// Checks that a monitor reports its node and image. cephadm takes a daemon on another host name for a stray one.
fn check_metadata(cluster: &Cluster, name: &str) -> Result<()> {
    let metadata = wait::until("the monitor's metadata", DAEMON_TIMEOUT, || {
        Ok(cluster.ceph(&["mon", "metadata", name])?.json().ok())
    })?;
    ensure!(
        metadata["hostname"] == format!("node-{name}")
            && metadata["container_image"] == "ceph:test"
            && metadata["container_hostname"].is_string(),
        "{metadata}"
    );
    Ok(())
}

fn bootstrap(containers: &mut Containers) -> Result<()> {
    let ip = containers.add("host1", Kind::CephMon)?;
    let (cluster, addrs) = (&containers.cluster, format!("[v2:{ip}:3300,v1:{ip}:6789]"));
    let conf = format!(
        "[global]\nfsid = {}\nmon host = {addrs}\n{QUICK}\nmon data avail crit = 1\n\
         [client]\nkeyring = {}\n[mgr]\npublic addr = 127.0.0.1\n",
        cluster.fsid,
        cluster.chroot_path("admin.keyring").display(),
    );
    fs::write(cluster.path("ceph.conf"), conf)?;
    let mut monmaptool = cluster.ceph_root.tool("monmaptool");
    monmaptool.args(["--create", "--clobber", "--fsid", &cluster.fsid, "--addv", "host1", &addrs]);
    RunOutcome::run(monmaptool.arg(cluster.chroot_path("monmap")), "")?.ok()?;
    let mkfs = format!("--mkfs -i host1 --fsid {} --monmap @/monmap --keyring @/mon.keyring", cluster.fsid);
    containers.run("host1", &format!("{mkfs} {COMMON}"))?;
    start(containers, "host1", "", &["host1"])
}

/// Adds a monitor as cephadm does: with the key of `mon.` and a configuration, but no monmap.
fn add_monitor(containers: &mut Containers) -> Result<()> {
    let addr = format!("--public-addr {}", containers.add("host2", Kind::Moncluster)?);
    let cluster = &containers.cluster;
    fs::write(cluster.path("host2.keyring"), cluster.ceph(&["auth", "get", "mon."])?.ok()?)?;
    let mkfs = format!("--mkfs -i host2 --fsid {} --keyring @/host2.keyring {addr}", cluster.fsid);
    containers.run("host2", &format!("{mkfs} {COMMON}"))?;
    // cephadm keeps its own files in the data directory.
    for file in ["config", "unit.run", "unit.meta", "unit.image"] {
        fs::write(cluster.data("host2").join(file), "")?;
    }
    start(containers, "host2", &addr, &["host1", "host2"])
}

fn start(containers: &mut Containers, name: &str, more: &str, quorum: &[&str]) -> Result<()> {
    containers.start(name, &format!("-n mon.{name} -f {COMMON} {more}"))?;
    containers.cluster.wait_for_quorum(quorum).map(drop)
}

fn upgrade(containers: &mut Containers, name: &str, image: Kind, quorum: &[&str]) -> Result<()> {
    containers.stop(name, Signal::TERM)?;
    containers.cluster.set_kind(name, image)?;
    start(containers, name, "", quorum)
}

/// Both logs go to journald's socket. podman would give each line on stderr the priority `err`.
fn check_logs(cluster: &Cluster, journal: &UnixDatagram) -> Result<()> {
    journal.set_read_timeout(Some(DAEMON_TIMEOUT))?;
    let receive = |field: &str, text: &str| -> Result<()> {
        let mut record = vec![0; 1 << 17];
        loop {
            let length = journal.recv(&mut record)?;
            let record = String::from_utf8_lossy(&record[..length]);
            if record.contains(field) && record.contains(text) {
                return Ok(());
            }
        }
    };
    receive("PRIORITY=6\n", "starting")?;
    // The socket holds few records, so it is read while the command runs.
    std::thread::scope(|scope| {
        let received = scope.spawn(|| receive("CEPH_CHANNEL=cluster", "a line for the journal"));
        cluster.ceph(&["log", "a line for the journal"])?.ok()?;
        received.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    ensure!(
        !cluster.log("host1").contains("starting"),
        "the daemon logs to stderr:\n{}",
        cluster.log_tails()
    );
    Ok(())
}

/// The cephadm module sends everything as monitor commands, also those that the manager serves.
fn check_manager_commands(cluster: &Cluster) -> Result<()> {
    let mut daemons = Daemons::default();
    daemons.new_manager(cluster, "x")?;
    wait_for(cluster, "an active manager", |status| status["mgrmap"]["available"] == true)?;
    let of_manager = [json!({"prefix": "osd df", "format": "json"})];
    wait::until("the monitors to forward commands", DAEMON_TIMEOUT, || {
        Ok(cluster.rados(&of_manager)?.iter().all(|reply| reply.0 == 0).then_some(()))
    })?;
    let commands = [
        (json!({"prefix": "osd new", "uuid": "00000000-0000-4000-8000-000000000001"}), "0"),
        (json!({"prefix": "osd df", "format": "json"}), "\"nodes\""),
        (json!({"prefix": "pg dump", "format": "json"}), "\"pg_map\""),
        (json!({"prefix": "osd ok-to-stop", "ids": ["0"]}), "\"ok_to_stop\":true"),
        (json!({"prefix": "config generate-minimal-conf"}), "mon_host"),
        (
            json!({"prefix": "config set", "who": "mon", "name": "container_image", "value": "ceph:drop-in"}),
            "",
        ),
        (json!({"prefix": "config get", "who": "mon.host1", "key": "container_image"}), "ceph:drop-in"),
        (json!({"prefix": "mon metadata", "id": "host2"}), "ceph_version_short"),
    ];
    let replies = cluster.rados(&commands.clone().map(|(command, _)| command))?;
    for ((command, expected), reply) in commands.iter().zip(replies) {
        ensure!(reply.0 == 0 && reply.2.contains(expected), "{command}: {reply:?}");
    }
    Ok(())
}

//! Backup and restore with real OSDs, and with a real S3 server.

use std::fs;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::case::{MONCLUSTER_TRIO, plan};
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, active_ranks, is_clean, rados, wait_for};
use crate::mount::Mount;
use crate::outcome::RunOutcome;
use crate::port;
use crate::program::Program;
use crate::runner::{World, note};

const OSDS: [&str; 3] = ["osd.0", "osd.1", "osd.2"];
const OBJECTS: usize = 8;
/// The setting that [`http_url`] needs.
pub(super) const HTTP: &str = "mon http address file = $mon_data/http\n";

/// Follows docs/guides/backup.md: a cluster with objects and files gets 50 epochs and a second MDS rank after a
/// backup, loses all monitor stores, and is restored at new addresses.
pub(crate) fn restores_with_osds(world: &World) -> Result<()> {
    let settings = SETTINGS.replace("= memstore", "= bluestore")
        + HTTP
        + "bluestore block size = 2147483648\nosd mclock skip benchmark = true\nosd pool default pg num = 8\n";
    let plan = Plan { settings: &settings, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::start_mgr_and_osds(&cluster)?;
    ["m", "n"].iter().try_for_each(|id| daemons.new_mds(&cluster, id))?;
    let create = |pool: &str| json!({"prefix": "osd pool create", "pool": pool, "pg_num": 8});
    run_all(&cluster, &[create("data"), create("meta"), create("files")])?;
    run_all(&cluster, &[json!({"prefix": "fs new", "fs_name": "vol", "metadata": "meta", "data": "files"})])?;
    run_all(
        &cluster,
        &[json!({"prefix": "config set", "who": "osd", "name": "osd_max_scrubs", "value": "7"})],
    )?;
    wait_for(&cluster, "an active MDS", |status| !active_ranks(status).is_empty())?;
    write(&cluster, "data", "before")?;

    let backup = mon(&cluster, &["backup", "--to", &text(&cluster, "backups"), "-o", "json"])?.json()?;
    let backup_epoch = backup["osdmap_epoch"].as_u64().context("no epoch")?;
    run_all(&cluster, &[create("later")])?;
    let toggle = |n| json!({"prefix": if n % 2 == 0 { "osd set" } else { "osd unset" }, "key": "noscrub"});
    run_all(&cluster, &(0..50).map(toggle).collect::<Vec<_>>())?;
    cluster.ceph(&["fs", "set", "vol", "max_mds", "2"])?.ok()?;
    wait_for(&cluster, "a second rank", |status| active_ranks(status).len() == 2)?;
    write(&cluster, "later", "after")?;
    MONCLUSTER_TRIO.iter().try_for_each(|(name, _)| cluster.stop(name, Signal::KILL).map(drop))?;
    ["mgr.x", "mds.m", "mds.n"].iter().chain(&OSDS).try_for_each(|name| daemons.kill(name))?;

    restore_elsewhere(&mut cluster, backup["path"].as_str().context("no path")?)?;
    // OSDs that start too early must not cause the monitors to commit a new epoch.
    OSDS.iter().try_for_each(|name| daemons.start(&cluster, name))?;
    wait::until("all OSDs to report newer maps", DAEMON_TIMEOUT, || {
        let status = cluster.ceph(&["osd", "restore", "status", "-f", "json"])?.json()?;
        ensure!(status["epoch"] == backup_epoch && status["paused"] == true, "{status}");
        let is_ahead = |osd: &Value| osd["epoch"].as_u64() > Some(backup_epoch + 50);
        Ok(status["waiting_for"]
            .as_array()
            .filter(|all| all.len() == 3 && all.iter().all(is_ahead))
            .map(drop))
    })?;
    note(cluster.ceph(&["health", "detail"])?.prints("OSDMAP_RESTORE_PAUSED")?.out);
    cluster.ceph(&["osd", "set", "noout"])?.fails_with(16)?;
    fs::create_dir(cluster.path("maps"))?;
    for name in OSDS {
        daemons.kill(name)?;
        let mut tool = cluster.ceph_root.tool("ceph-objectstore-tool");
        tool.args(["--no-mon-config", "--op", "update-mon-db", "--data-path"]).arg(cluster.chroot_path(name));
        RunOutcome::run(tool.arg("--mon-store-path").arg(cluster.chroot_path("maps")), "")?.ok()?;
    }
    note(mon(&cluster, &["restore-maps", &text(&cluster, "maps")])?.ok()?);
    OSDS.iter().try_for_each(|name| daemons.start(&cluster, name))?;
    daemons.start(&cluster, "mgr.x")?;
    ["mds.m", "mds.n"].iter().try_for_each(|name| daemons.start(&cluster, name))?;
    let objects = rados(&cluster, &["-p", "meta", "ls"], "")?;
    let ranks = objects.lines().filter(|name| name.ends_with("_inotable")).count().to_string();
    note(cluster.ceph(&["health", "detail"])?.prints("FS_RESTORE_PAUSED")?.out);
    cluster.ceph(&["fs", "restore", "resume", "vol", &ranks, "--yes-i-really-mean-it"])?.ok()?;
    wait_for(&cluster, "the second rank to recover and stop", |status| status["fsmap"]["in"] == 1)?;

    for (pool, when) in [("data", "before"), ("later", "after")] {
        check(&cluster, pool, when)?;
    }
    write(&cluster, "later", "restored")?;
    check(&cluster, "later", "restored")?;
    wait_for(&cluster, "clean PGs", is_clean)?;
    cluster.ceph(&["config", "get", "osd", "osd_max_scrubs"])?.prints("7")?;
    for name in OSDS {
        let log = fs::read_to_string(cluster.path(name).join("log"))?;
        ensure!(!log.contains("failed to encode map"), "{name} got a map that does not follow from its own");
    }
    Ok(())
}

/// Restores at the old addresses without importing maps. The OSD has no newer map, so the cluster resumes
/// automatically. Only then does ceph-mon run the store.
pub(crate) fn resumes_when_no_osd_is_ahead(world: &World) -> Result<()> {
    let settings = format!("{SETTINGS}{HTTP}osd pool default size = 1\nosd fast shutdown = false\n");
    let plan = Plan { settings: &settings, ..plan(&[("a", Kind::Moncluster)], &world.ceph_root) };
    let mut cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::default();
    daemons.new_osd(&cluster, 0)?;
    cluster.ceph(&["osd", "pool", "create", "data", "1"])?.ok()?;
    rados(&cluster, &["put", "greeting", "-"], "hello")?;
    daemons.stop("osd.0")?;
    let backup = mon(&cluster, &["backup", "--to", &text(&cluster, "backups"), "-o", "json"])?.json()?;
    cluster.stop("a", Signal::KILL)?;
    fs::remove_dir_all(cluster.data("a"))?;
    restore(&cluster, "a", &[backup["path"].as_str().context("no path")?])?.ok()?;
    cluster.set_kind("a", Kind::CephMon)?;
    cluster.start("a")?;
    ensure!(cluster.reap("a")? == Some(1), "ceph-mon has not refused the store");
    ensure!(cluster.log("a").contains("recovery in progress"), "{}", cluster.log("a"));
    cluster.set_kind("a", Kind::Moncluster)?;
    cluster.start("a")?;
    cluster.ceph(&["osd", "restore", "status"])?.prints("osd.0 has not reported")?;
    daemons.start(&cluster, "osd.0")?;
    ensure!(rados(&cluster, &["get", "greeting", "-"], "")?.contains("hello"), "the object is lost");
    cluster.stop("a", Signal::TERM)?;
    cluster.set_kind("a", Kind::CephMon)?;
    cluster.start("a")?;
    cluster.wait_for_quorum(&["a"]).map(drop)
}

/// Encrypted multipart backups are uploaded to SeaweedFS, expire there, and are restored from there.
pub(crate) fn to_s3(world: &World) -> Result<()> {
    let plan = Plan { settings: HTTP, ..plan(&[("a", Kind::Moncluster)], &world.ceph_root) };
    let mut cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
    let _server = start_s3(&cluster)?;
    let (key, config, wrong) =
        (text(&cluster, "key"), text(&cluster, "s3.conf"), text(&cluster, "wrong.conf"));
    fs::write(&key, "0123456789abcdef".repeat(4))?;
    fs::write(&wrong, fs::read_to_string(&config)?.replace("= secret", "= other"))?;
    let options = [
        "--mon-backup-path=s3://ceph/mon backups",
        &format!("--mon-backup-key-file={key}"),
        &format!("--mon-backup-s3-config-file={config}"),
        "--mon-backup-keep-last=2",
        "--mon-backup-keep-hourly=0",
        "--mon-backup-keep-daily=0",
    ];
    cluster.start_with("a", &options)?;
    cluster.wait_for_quorum(&["a"])?;
    let noise = || (0..60_000).map(|_| char::from(rand::random_range(b'0'..=b'z'))).collect::<String>();
    let puts: Vec<_> = (0..100)
        .map(|n| json!({"prefix": "config-key set", "key": format!("k{n}"), "val": noise()}))
        .collect();
    run_all(&cluster, &puts)?;
    let taken =
        (0..3).map(|_| mon(&cluster, &["backup", "-o", "json"])?.json()).collect::<Result<Vec<_>>>()?;
    ensure!(taken[2]["bytes"].as_u64() > Some(8 << 20), "only one part: {}", taken[2]);
    let list = |config: &str| {
        mon(
            &cluster,
            &["backup", "list", "s3://ceph/mon backups/", "--backup-s3-config-file", config, "-o", "json"],
        )
    };
    let listed = list(&config)?.json()?;
    let paths = |all: &[Value]| all.iter().map(|it| it["path"].clone()).collect::<Vec<_>>();
    ensure!(paths(listed.as_array().context("no list")?) == paths(&taken[1..]), "{listed}");
    let rejected = list(&wrong)?;
    ensure!(rejected.err.contains("403") && !rejected.err.contains("X-Amz"), "{}", rejected.err);

    cluster.stop("a", Signal::KILL)?;
    fs::remove_dir_all(cluster.data("a"))?;
    let backup = taken[2]["path"].as_str().context("no path")?;
    restore(&cluster, "a", &[backup, "--backup-key-file", &key, "--backup-s3-config-file", &config])?.ok()?;
    cluster.start("a")?;
    let value = cluster.ceph(&["config-key", "get", "k99"])?.ok()?;
    ensure!(puts[99]["val"] == value.trim_end(), "the key has another value");
    Ok(())
}

/// Starts SeaweedFS on loopback with the bucket `ceph`, and writes `s3.conf` for it.
fn start_s3(cluster: &Cluster) -> Result<Program> {
    let credentials = json!([{"accessKey": "backup", "secretKey": "secret"}]);
    let identities =
        json!({"identities": [{"name": "backup", "credentials": credentials, "actions": ["Admin"]}]});
    fs::write(cluster.path("s3.json"), identities.to_string())?;
    fs::create_dir(cluster.path("s3"))?;
    let mut command = Program::command("weed", "SeaweedFS, for example from conda-forge")?;
    command.args(["server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]);
    command.args(["-s3.port.iceberg=0", "-master.volumeSizeLimitMB=64", "-dir=s3", "-s3.config=s3.json"]);
    command.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]);
    let [_, _, filer, s3] = ["master", "volume", "filer", "s3"].map(|service| {
        let port = port::free();
        command.args([format!("-{service}.port={port}"), format!("-{service}.port.grpc={}", port::free())]);
        port
    });
    command
        .current_dir(cluster.path(""))
        .stdout(Stdio::null())
        .stderr(fs::File::create(cluster.path("s3.log"))?);
    let server = Program(command.spawn()?);
    wait::until("the S3 server", DAEMON_TIMEOUT, || Ok((!port::is_free(s3)).then_some(())))?;
    let agent: ureq::Agent = ureq::Agent::config_builder().proxy(None).build().into();
    agent.post(format!("http://127.0.0.1:{filer}/buckets/ceph/")).send_empty()?;
    let config = format!(
        "endpoint_url = http://127.0.0.1:{s3}\naws_access_key_id = backup\naws_secret_access_key = secret\n"
    );
    fs::write(cluster.path("s3.conf"), config)?;
    Ok(server)
}

/// Deletes all stores, and restores the monitors at other ports.
fn restore_elsewhere(cluster: &mut Cluster, backup: &str) -> Result<()> {
    cluster.mons.iter_mut().for_each(|mon| mon.port = port::free());
    cluster.write_configuration()?;
    let members: Vec<_> =
        cluster.mons.iter().map(|it| format!("--member={}=v2:127.0.0.1:{}", it.name, it.port)).collect();
    let arguments: Vec<&str> = members.iter().map(String::as_str).chain([backup]).collect();
    for (name, _) in MONCLUSTER_TRIO {
        fs::remove_dir_all(cluster.data(name))?;
        restore(cluster, name, &arguments)?.ok()?;
        cluster.start(name)?;
    }
    cluster.wait_for_quorum(&["a", "b", "c"]).map(drop)
}

fn restore(cluster: &Cluster, name: &str, arguments: &[&str]) -> Result<RunOutcome> {
    let mut command = Command::new(cluster.binary());
    command.args(["restore", "--name", name, "--ceph-conf"]).arg(cluster.path("moncluster.conf"));
    RunOutcome::run(command.args(arguments), "")
}

/// Runs a client command of `mon` against mon.a.
fn mon(cluster: &Cluster, arguments: &[&str]) -> Result<RunOutcome> {
    RunOutcome::run(
        Command::new(cluster.binary()).args(arguments).arg("--url").arg(http_url(cluster, "a")?),
        "",
    )
}

pub(super) fn http_url(cluster: &Cluster, name: &str) -> Result<String> {
    Ok(fs::read_to_string(cluster.data(name).join("http"))?.trim().into())
}

fn text(cluster: &Cluster, name: &str) -> String {
    cluster.path(name).display().to_string()
}

fn run_all(cluster: &Cluster, commands: &[Value]) -> Result<()> {
    match cluster.rados(commands)?.into_iter().find(|(code, ..)| *code != 0) {
        Some((code, message, _)) => bail!("a command failed with {code}: {message}"),
        None => Ok(()),
    }
}

fn write(cluster: &Cluster, pool: &str, when: &str) -> Result<()> {
    let mut mount = Mount::new(cluster)?;
    for n in 0..OBJECTS {
        rados(cluster, &["-p", pool, "put", &format!("{when}{n}"), "-"], &format!("object {when} {n}"))?;
        mount.run(&format!("put /{when}{n} file-{when}-{n}"))?;
    }
    mount.unmount()
}

fn check(cluster: &Cluster, pool: &str, when: &str) -> Result<()> {
    let mut mount = Mount::new(cluster)?;
    for n in 0..OBJECTS {
        let object = rados(cluster, &["-p", pool, "get", &format!("{when}{n}"), "-"], "")?;
        let file = mount.run(&format!("get /{when}{n}"))?;
        ensure!(
            object == format!("object {when} {n}") && file == format!("file-{when}-{n}"),
            "{object}, {file}"
        );
    }
    mount.unmount()
}

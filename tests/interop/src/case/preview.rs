//! `mon preview`, `mon history` and `mon undo` on a cluster with OSDs, under moncluster and under ceph-mon.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use moncluster_wait as wait;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;
use serde_json::{Value, json};

use crate::case::plan;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, is_clean, rados, up, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::World;

const OSDS: usize = 5;
const STEPS: usize = 24;

/// Runs `mon COMMAND` on the cluster, as client.admin or as client.reader.
pub(crate) fn mon(cluster: &Cluster, user: &str, command: &str, arguments: &[&str]) -> Result<RunOutcome> {
    let (conf, keyring) = (cluster.path("client.conf"), format!("{user}.keyring"));
    if !cluster.path(&keyring).exists() {
        fs::write(cluster.path(&keyring), cluster.ceph(&["auth", "get", user])?.ok()?)?;
    }
    fs::write(
        &conf,
        format!("[global]\nmon host = v2:127.0.0.1:{}\nkeyring = {keyring}\n", cluster.mon("a")?.port),
    )?;
    let mut mon = Command::new(cluster.binary());
    RunOutcome::run(mon.args([command, "--name", user, "--conf"]).arg(conf).args(arguments), "")
}

fn read(cluster: &Cluster, command: &str, arguments: &[&str]) -> Result<RunOutcome> {
    mon(cluster, "client.reader", command, arguments)
}

/// Starts one monitor and the OSDs, with a replicated pool that has upmaps, and a rule `small` for three of the OSDs.
fn start(world: &World, kind: Kind) -> Result<(Cluster, Daemons)> {
    let settings = format!("{SETTINGS}osd crush update on start = false\npaxos propose interval = 0.05");
    let mons = [("a", kind)];
    let plan = Plan { settings: &settings, ..plan(&mons, &world.ceph_root) };
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::default();
    (0..OSDS).try_for_each(|id| daemons.new_osd(&cluster, id))?;
    wait_for(&cluster, "the OSDs", up(OSDS as u64))?;
    let place = |id| json!({"prefix": "osd crush add", "id": id, "weight": 1.0, "args": ["root=default", format!("host=h{}", id / 3)]});
    let mut commands: Vec<_> = (0..OSDS).map(place).collect();
    commands.extend([
        json!({"prefix": "auth add", "entity": "client.reader", "caps": ["mon", "allow r"]}),
        json!({"prefix": "config set", "who": "mon", "name": "mon_allow_pool_delete", "value": "true"}),
        json!({"prefix": "config set", "who": "mgr", "name": "mgr/balancer/active", "value": "false", "force": true}),
        json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"}),
        json!({"prefix": "osd crush rule create-replicated", "name": "small", "root": "h0", "type": "osd"}),
        json!({"prefix": "osd pool create", "pool": "data", "pg_num": 16}),
    ]);
    run_all(&cluster, &commands)?;
    let upmap = |(pg, up): (String, Vec<u64>)| {
        let spare = (0..OSDS as u64).rev().find(|osd| !up.contains(osd));
        json!({"prefix": "osd pg-upmap-items", "pgid": pg, "id": [up.first(), spare]})
    };
    run_all(&cluster, &real_up_sets(&cluster)?.into_iter().map(upmap).collect::<Vec<_>>())?;
    Ok((cluster, daemons))
}

fn run_all(cluster: &Cluster, commands: &[Value]) -> Result<()> {
    let replies = cluster.rados(commands)?;
    ensure!(replies.iter().all(|(code, ..)| *code == 0), "{replies:?}");
    Ok(())
}

type UpSets = BTreeMap<String, Vec<u64>>;

fn real_up_sets(cluster: &Cluster) -> Result<UpSets> {
    cluster.ceph(&["osd", "getmap", "-o", &cluster.chroot_path("real.map").display().to_string()])?.ok()?;
    up_sets(cluster, "real.map")
}

/// Maps the PGs of a saved map with Ceph's own code.
fn up_sets(cluster: &Cluster, file: &str) -> Result<UpSets> {
    let mut tool = cluster.ceph_root.tool("osdmaptool");
    let dump = RunOutcome::run(
        tool.arg(cluster.chroot_path(file)).args(["--clear-temp", "--test-map-pgs-dump"]),
        "",
    )?;
    let parse = |line: &str| {
        let mut columns = line.split('\t');
        Some((columns.next()?.to_owned(), serde_json::from_str::<Vec<u64>>(columns.next()?).ok()?))
    };
    let sets: UpSets = dump.ok()?.lines().filter_map(parse).collect();
    ensure!(sets.len() >= 16, "osdmaptool printed {sets:?}");
    Ok(sets)
}

fn random_command(rng: &mut ChaCha12Rng) -> String {
    let [osd, other] = [(); 2].map(|()| rng.random_range(0..OSDS));
    let (weight, host, pg) =
        (f64::from(rng.random_range(0..9)) / 8.0, rng.random_range(0..3), rng.random_range(0..16));
    let commands = [
        format!("osd out {osd}"),
        format!("osd in osd.{osd} {other}"),
        format!("osd reweight {osd} {weight}"),
        format!("osd primary-affinity osd.{osd} {weight}"),
        format!("osd crush reweight osd.{osd} {weight}"),
        format!("osd crush set osd.{osd} 1.5 root=default host=h{host}"),
        format!("osd crush move h{host} root=default rack=r{osd}"),
        format!("osd crush rm osd.{osd}"),
        format!("osd crush tunables {}", ["firefly", "hammer", "optimal"][host]),
        "osd crush weight-set create-compat".into(),
        format!("osd crush weight-set reweight-compat osd.{osd} {weight}"),
        format!("osd pg-upmap-items 1.{pg:x} {osd} {other}"),
        format!("osd rm-pg-upmap-items 1.{pg:x}"),
        format!("osd pool set data size {}", host + 2),
        format!("osd pool set data pgp_num_actual {}", pg + 1),
        format!("osd pool set data crush_rule {}", ["small", "replicated_rule", "missing"][host]),
        "osd pool create coded 8 8 erasure".into(),
        "osd pool rm coded coded --yes-i-really-really-mean-it".into(),
    ];
    commands.choose(rng).cloned().unwrap_or_default()
}

/// A property test: the preview rejects what the monitor rejects, and predicts every up set.
pub(crate) fn predicts_mappings(world: &World) -> Result<()> {
    for kind in [Kind::CephMon, Kind::Moncluster] {
        let (cluster, _daemons) = start(world, kind)?;
        let mut rng = ChaCha12Rng::seed_from_u64(world.seed.into());
        let saved = cluster.path("preview.map").display().to_string();
        let (original, mut before, mut remapped_pgs) = ("crush.bin", real_up_sets(&cluster)?, 0);
        let input = cluster.chroot_path(original).display().to_string();
        cluster.ceph(&["osd", "getcrushmap", "-o", &input])?.ok()?;
        let last = format!("osd setcrushmap -i {}", cluster.path(original).display());
        let mut has_weight_set = false;
        for line in (0..STEPS).map(|_| random_command(&mut rng)).chain([last]) {
            // ceph-mon asserts when it moves an OSD while a weight-set lacks a bucket.
            has_weight_set |= line.ends_with("create-compat");
            if kind == Kind::CephMon && has_weight_set && line.starts_with("osd crush set ") {
                continue;
            }
            let mut words: Vec<_> = line.split(' ').collect();
            let preview = read(
                &cluster,
                "preview",
                &[&["-o", "json", "--save-map", &saved, "--"], &words[..]].concat(),
            )?;
            if words[1] == "setcrushmap" {
                words[3] = &input;
            }
            let real = cluster.ceph(&words)?;
            ensure!(
                (preview.code == 0) == (real.code == 0),
                "{kind:?}, {line}: the preview exits with {} ({}), but the command with {} ({})",
                preview.code,
                preview.err,
                real.code,
                real.err
            );
            if real.code != 0 {
                continue;
            }
            let after = real_up_sets(&cluster)?;
            ensure!(up_sets(&cluster, "preview.map")? == after, "{kind:?}, {line}: the saved map differs");
            let is_remapped = |(pg, up): &(&String, &Vec<u64>)| before.get(*pg).is_some_and(|old| old != *up);
            let expected: UpSets =
                after.iter().filter(is_remapped).map(|(pg, up)| (pg.clone(), up.clone())).collect();
            let preview = preview.json()?;
            let entry = |pg: &Value| {
                Some((pg["pgid"].as_str()?.into(), serde_json::from_value(pg["to"].clone()).ok()?))
            };
            let predicted: UpSets =
                preview["remapped"].as_array().into_iter().flatten().filter_map(entry).collect();
            ensure!(predicted == expected, "{kind:?}, {line}: predicted {predicted:?}, but got {expected:?}");
            remapped_pgs += expected.len();
            before = after;
        }
        ensure!(remapped_pgs > 16, "the commands remapped only {remapped_pgs} PGs");
    }
    Ok(())
}

/// The commands for stretch mode read and change the monmap too, and cause elections.
pub(crate) fn predicts_stretch_mode(world: &World) -> Result<()> {
    let mons = ["a", "b", "c"].map(|name| (name, Kind::Moncluster));
    let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan(&mons, &world.ceph_root))?;
    let enable = "osd crush add-bucket east datacenter root=default
        osd crush add-bucket west datacenter root=default
        osd crush rule create-replicated sites default datacenter
        osd pool create data 8
        mon set election_strategy connectivity
        mon set_location a datacenter=east
        mon set_location b datacenter=west
        mon set_location c datacenter=north
        mon enable_stretch_mode c sites datacenter";
    let disable = "mon disable_stretch_mode --yes-i-really-mean-it";
    let [file, saved] = ["commands", "preview.map"].map(|name| cluster.path(name).display().to_string());
    cluster.ceph(&["auth", "add", "client.reader", "mon", "allow r"])?.ok()?;
    read(&cluster, "preview", &["--", "mon", "enable_stretch_mode", "c", "replicated_rule", "host"])?
        .prints("must use the connectivity strategy")?
        .fails_with(1)?;
    // Ceph 16 and 18 cannot disable it.
    for lines in [enable, disable].into_iter().take(if world.ceph_root.release >= 20 { 2 } else { 1 }) {
        fs::write(&file, lines)?;
        read(&cluster, "preview", &["--file", &file, "--save-map", &saved])?.ok()?;
        for line in lines.lines() {
            cluster.ceph(&line.split_whitespace().collect::<Vec<_>>())?.ok()?;
        }
        let mut dump = cluster.ceph_root.tool("osdmaptool");
        dump.arg(cluster.chroot_path("preview.map")).args(["--dump", "json"]);
        let maps =
            [RunOutcome::run(&mut dump, "")?.json()?, cluster.ceph(&["osd", "dump", "-f", "json"])?.json()?];
        let [predicted, real] = maps.map(|map| {
            let pool = ["size", "min_size", "crush_rule"].map(|field| map["pools"][0][field].clone());
            (map["stretch_mode"].clone(), pool)
        });
        let is_expected = real.0["stretch_mode_enabled"] == (lines == enable);
        ensure!(predicted == real && is_expected, "{predicted:?}, but {real:?}");
    }
    Ok(())
}

/// Returns the up sets of the pool `data`. The manager creates a pool of its own at any time.
fn data_up_sets(cluster: &Cluster) -> Result<UpSets> {
    Ok(real_up_sets(cluster)?.into_iter().filter(|(pg, _)| pg.starts_with("1.")).collect())
}

/// A wrong rule is previewed with its bytes, applied, found in the history and undone.
pub(crate) fn undoes_a_wrong_rule(world: &World) -> Result<()> {
    const OBJECTS: u64 = 64;
    for kind in [Kind::CephMon, Kind::Moncluster] {
        let (cluster, mut daemons) = start(world, kind)?;
        daemons.new_manager(&cluster, "x")?;
        wait_for(&cluster, "clean PGs", is_clean)?;
        rados(
            &cluster,
            &["bench", "60", "write", "-b", "65536", "--max-objects", &OBJECTS.to_string(), "--no-cleanup"],
            "",
        )?;
        let before = data_up_sets(&cluster)?;
        let wrong = ["osd", "pool", "set", "data", "crush_rule", "small"];
        // The OSDs report their usage every few seconds.
        wait::until("the bytes and OSDs in the preview", DAEMON_TIMEOUT, || {
            let preview = read(&cluster, "preview", &[&["-o", "json", "--"], &wrong[..]].concat())?.json()?;
            let is_known = preview["bytes_moved"].as_u64() > Some(OBJECTS * 65536 / 4)
                && preview["osds"].as_array().is_some_and(|osds| osds.len() == OSDS);
            Ok(is_known.then_some(()))
        })?;
        read(&cluster, "preview", &[&["--"], &wrong[..]].concat())?
            .prints("~ pool data crush_rule: replicated_rule -> small")?
            .prints("- pg 1.")?
            .ok()?;
        ensure!(data_up_sets(&cluster)? == before, "the preview changed the cluster");

        cluster.ceph(&wrong)?.ok()?;
        let epoch = wait::until("the command in the history", DAEMON_TIMEOUT, || {
            let history = read(&cluster, "history", &["-o", "json"])?.json()?;
            let audited = json!([{"user": "client.admin", "command": wrong.join(" ")}]);
            let mut epochs = history["epochs"].as_array().into_iter().flatten();
            Ok(epochs.find(|epoch| epoch["commands"] == audited).cloned())
        })?;
        ensure!(epoch["changes"][0]["after"] == "small", "{epoch}");
        let epoch = epoch["epoch"].as_u64().context("no epoch")?.to_string();
        mon(&cluster, "client.admin", "undo", &[&epoch])?.prints("confirm with --yes")?.fails_with(1)?;
        read(&cluster, "undo", &[&epoch, "--yes"])?.prints("nothing was changed")?.fails_with(1)?;
        ensure!(data_up_sets(&cluster)? != before, "the rule was changed back without confirmation or caps");
        let undone = mon(&cluster, "client.admin", "undo", &[&epoch, "--yes"])?;
        if kind == Kind::CephMon {
            undone.prints("monitors that run moncluster")?.fails_with(1)?;
            continue;
        }
        undone.prints("+ pg 1.")?.prints(&format!("undid epoch {epoch}"))?.ok()?;
        ensure!(data_up_sets(&cluster)? == before, "the PGs map differently after the undo");
        wait_for(&cluster, "clean PGs", is_clean)?;
        rados(&cluster, &["bench", "60", "seq"], "")?;
    }
    Ok(())
}

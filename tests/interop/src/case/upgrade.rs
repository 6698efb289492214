//! Rolling upgrades under a writing client: of the Ceph release, and of moncluster itself.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use serde_json::{Value, json};

use crate::case::mixed::{QUICK, check_stores};
use crate::case::{MONCLUSTER_TRIO, plan};
use crate::ceph_root::release_name;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, is_clean, up, wait_for};
use crate::runner::{Skip, World, note};
use crate::writer::{Writer, Writes};

const MONS: [&str; 3] = ["a", "b", "c"];

/// Upgrades from 16 through 18 to 20 as docs/guides/upgrade.md describes, and then to ceph-mon 20. The client stays
/// at 16.
pub(crate) fn across_releases(world: &World) -> Result<()> {
    let root = |release| {
        world.ceph_root.other_release(release).ok_or_else(|| Skip(format!("no Ceph {release} here")))
    };
    let (root_18, root_20) = (root(18)?, root(20)?);
    let (mut pacific, mut daemons) = begin(world, &world.binary)?;
    daemons.new_manager(&pacific, "x")?;
    let writer = Writer::start(&pacific, Writes::Objects)?;

    let mut reef = pacific.successor(&world.binary, &root_18, world.keep, Kind::Moncluster)?;
    upgrade(&mut pacific, &mut reef, &mut daemons, 2).context("to reef")?;
    let mut tentacle = reef.successor(&world.binary, &root_20, world.keep, Kind::Moncluster)?;
    upgrade(&mut reef, &mut tentacle, &mut daemons, 3).context("to tentacle")?;

    let moncluster = insecure_auth(&tentacle)?;
    ensure!(moncluster.contains_key("AUTH_INSECURE_SERVICE_TICKETS"), "{moncluster:?}");
    let mut ceph_mon = tentacle.successor(&world.binary, &root_20, world.keep, Kind::CephMon)?;
    for name in MONS {
        tentacle.hand_over(name, &mut ceph_mon)?;
    }
    ceph_mon.wait_for_quorum(&MONS)?;
    check_stores(&ceph_mon)?;
    // The health checks in the store are moncluster's until ceph-mon has counted the keys itself.
    ceph_mon.ceph(&["auth", "get-or-create", "client.probe", "mon", "allow r"])?.ok()?;
    wait::until("ceph-mon to count a new key", DAEMON_TIMEOUT, || {
        Ok((insecure_auth(&ceph_mon)? != moncluster).then_some(()))
    })?;
    ceph_mon.ceph(&["auth", "rm", "client.probe"])?.ok()?;
    if wait::until("equal health", DAEMON_TIMEOUT, || {
        Ok((insecure_auth(&ceph_mon)? == moncluster).then_some(()))
    })
    .is_err()
    {
        bail!(
            "health after the upgrade:\nmoncluster {moncluster:?}\nceph-mon   {:?}",
            insecure_auth(&ceph_mon)?
        );
    }
    note(format!("moncluster and ceph-mon raise {:?}", moncluster.keys()));

    daemons.new_osd(&ceph_mon, 4)?;
    wait_for(&ceph_mon, "clean PGs on five OSDs", |status| up(5)(status) && is_clean(status))?;
    let (objects, gap) = writer.finish()?;
    note(format!("{objects} objects written and read back; longest gap {gap} ms"));
    (0..4).try_for_each(|id| check_crcs(&tentacle.path(&format!("osd.{id}/log"))))?;
    MONS.iter().try_for_each(|name| check_crcs(&ceph_mon.path(&format!("{name}.log"))))
}

/// Upgrades from the program in `PREVIOUS_MON` to this one, in an order in which each version leads the other, and back.
pub(crate) fn from_previous_version(world: &World) -> Result<()> {
    let previous = std::env::var_os("PREVIOUS_MON").map(PathBuf::from);
    let previous =
        previous.ok_or_else(|| Skip("PREVIOUS_MON does not name the previous version's mon".into()))?;
    let (mut old, _daemons) = begin(world, &previous)?;
    old.ceph(&["config", "set", "osd", "osd_max_backfills", "3"])?.ok()?;
    let state = |cluster: &Cluster| {
        let read =
            ["auth ls", "config dump", "mon dump"].map(|prefix| json!({"prefix": prefix, "format": "json"}));
        let answers = cluster.rados(&read)?;
        answers.iter().map(|(_, _, output)| Ok(serde_json::from_str(output)?)).collect::<Result<Vec<Value>>>()
    };
    let writers = [Writer::start(&old, Writes::Objects)?, Writer::start(&old, Writes::Keys)?];
    let before = state(&old)?;

    let mut new = old.successor(&world.binary, &world.ceph_root, world.keep, Kind::Moncluster)?;
    for name in ["b", "a", "c"] {
        old.hand_over(name, &mut new)?;
        new.wait_for_quorum(&MONS)?;
        new.ceph(&["osd", "pool", "create", &format!("after-{name}"), "1"])?.ok()?;
    }
    let check = |cluster: &Cluster| {
        let after = state(cluster)?;
        ensure!(before[0] == after[0], "the auth database has changed");
        ensure!(before[1..] == after[1..], "before: {:?}\nafter: {:?}", &before[1..], &after[1..]);
        wait_for(cluster, "both OSDs", up(2)).map(drop)
    };
    check(&new)?;
    for name in ["a", "c", "b"] {
        new.hand_over(name, &mut old)?;
        old.ceph(&["osd", "pool", "create", &format!("back-{name}"), "1"])?.ok()?;
    }
    for (writer, what) in writers.into_iter().zip(["objects", "config keys"]) {
        let (writes, gap) = writer.finish()?;
        note(format!("{writes} {what} written; longest gap {gap} ms"));
    }
    check(&old)?;
    check_stores(&old)?;
    (0..2).try_for_each(|id| check_crcs(&old.path(&format!("osd.{id}/log"))))
}

/// Starts three monitors and two OSDs, and creates the pool `data`.
fn begin(world: &World, binary: &Path) -> Result<(Cluster, Daemons)> {
    // At this log level an OSD logs why it requests a full map. A fast shutdown would lose the data in memstore.
    // With dedup, an OSD of 20 that replays Pacific's epochs keeps the old sizes of CRUSH rules, and gets other checksums.
    let settings = format!(
        "{SETTINGS}debug osd = 2\nosd pool default size = 2\nosd mclock skip benchmark = true\n\
         osd fast shutdown = false\nosd map dedup = false\n{QUICK}"
    );
    let plan = Plan { settings: &settings, ..plan(MONCLUSTER_TRIO, &world.ceph_root) };
    let cluster = Cluster::up(binary, &world.ceph_root, world.keep, plan)?;
    let mut daemons = Daemons::default();
    (0..2).try_for_each(|id| daemons.new_osd(&cluster, id))?;
    wait_for(&cluster, "two OSDs", up(2))?;
    cluster.ceph(&["osd", "pool", "create", "data", "8"])?.ok()?;
    Ok((cluster, daemons))
}

/// Upgrades the monitors, the manager and `osds` OSDs, raises `require_osd_release`, and adds one more OSD.
fn upgrade(old: &mut Cluster, new: &mut Cluster, daemons: &mut Daemons, osds: usize) -> Result<()> {
    let [before, after] = [&*old, &*new].map(|cluster| release_name(cluster.ceph_root.release));
    let is_at = |release| move |status: &Value| status["monmap"]["min_mon_release_name"] == release;
    for name in ["c", "a", "b"] {
        wait_for(old, "the old release while a monitor presents it", is_at(before))?;
        old.hand_over(name, new)?;
        new.wait_for_quorum(&MONS)?;
    }
    wait_for(new, "min_mon_release to rise", is_at(after))?;

    let mut restart = |name: &str| {
        daemons.stop(name)?;
        fs::rename(old.path(name), new.path(name))?;
        daemons.start(new, name)
    };
    restart("mgr.x")?;
    for id in 0..osds {
        restart(&format!("osd.{id}"))?;
        wait::until(&format!("osd.{id} to boot with {after}"), DAEMON_TIMEOUT, || {
            let metadata = new.ceph(&["osd", "metadata", &id.to_string()])?.json()?;
            Ok((metadata["ceph_release"] == after).then_some(()))
        })?;
    }
    let warns = |status: &Value| status["health"]["checks"].get("OSD_UPGRADE_FINISHED").is_some();
    wait_for(new, "OSD_UPGRADE_FINISHED", warns)?;
    new.ceph(&["osd", "require-osd-release", after])?.ok()?;
    daemons.new_osd(new, osds)?;
    wait_for(new, "clean PGs with a new OSD", |status| {
        up(osds as u64 + 1)(status) && is_clean(status) && !warns(status)
    })
}

/// Returns the severity and summary of the `AUTH_INSECURE_*` health checks.
fn insecure_auth(cluster: &Cluster) -> Result<BTreeMap<String, (Value, Value)>> {
    let health = cluster.ceph(&["health", "-f", "json"])?.json()?;
    let checks = health["checks"]
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(code, _)| code.starts_with("AUTH_INSECURE_"));
    Ok(checks
        .map(|(code, check)| (code.clone(), (check["severity"].clone(), check["summary"].clone())))
        .collect())
}

/// Checks a log for CRC mismatches, which a daemon logs when an incremental map does not yield the checksum that it
/// carries.
pub(super) fn check_crcs(path: &Path) -> Result<()> {
    let log = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let log = String::from_utf8_lossy(&log).to_lowercase();
    match log
        .lines()
        .find(|line| ["correct crc", "expected crc", "crc mismatch"].iter().any(|text| line.contains(text)))
    {
        Some(line) => bail!("{}: {line}", path.display()),
        None => Ok(()),
    }
}

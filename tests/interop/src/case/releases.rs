//! Quincy and Squid, for which Debian has no binaries. They are tested with the next release, held at their
//! `require_osd_release`.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::case::plan;
use crate::ceph_root::release_name;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{Daemons, SETTINGS, active_ranks, rados, wait_for};
use crate::outcome::RunOutcome;
use crate::runner::World;

/// moncluster presents the release before the root's. It encodes the OSD map as the root's ceph-mon does for that
/// release, the root's OSD and MDS run against it, and that ceph-mon upgrades its store.
pub(crate) fn one_older(world: &World) -> Result<()> {
    let (newer, older) = (release_name(world.ceph_root.release), release_name(world.ceph_root.release - 1));
    let settings = format!(
        "{SETTINGS}osd pool default size = 1\nosd pool default pg num = 2\ndebug osd = 2\npaxos propose interval = 0.05\n\
         osd pool default erasure code profile = plugin=jerasure technique=reed_sol_van k=2 m=2\n"
    );
    let held = format!("{settings}mon debug no require {newer} = true\n");
    let ceph_mon = Plan { settings: &held, ..plan(&[("a", Kind::CephMon)], &world.ceph_root) };
    let ceph_mon = Cluster::launch(&world.binary, &world.ceph_root, world.keep, ceph_mon)?;
    let moncluster =
        Plan { settings: &settings, key_type: "aes", ..plan(&[("a", Kind::Moncluster)], &world.ceph_root) };
    let mut moncluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, moncluster)?;
    moncluster.create_one_release_older()?;
    moncluster.start("a")?;

    let (wanted, found) = (osdmap(&ceph_mon)?, osdmap(&moncluster)?);
    ensure!(found.1["require_osd_release"] == older, "{}", found.1);
    ensure!(found == wanted, "size and content of the OSD map:\nmoncluster {found:?}\nceph-mon   {wanted:?}");
    drop(ceph_mon);

    let mut daemons = Daemons::default();
    daemons.new_osd(&moncluster, 0)?;
    daemons.new_mds(&moncluster, "a")?;
    moncluster.ceph(&["fs", "new", "vol", "meta", "files"])?.ok()?;
    rados(&moncluster, &["put", "greeting", "-"], "hello")?;
    wait_for(&moncluster, "an active MDS", |status| {
        active_ranks(status).len() == 1 && status["monmap"]["min_mon_release_name"] == older
    })?;
    super::upgrade::check_crcs(&moncluster.path("osd.0/log"))?;

    let mut upgraded = moncluster.successor(&world.binary, &world.ceph_root, world.keep, Kind::CephMon)?;
    moncluster.hand_over("a", &mut upgraded)?;
    wait_for(&upgraded, newer, |status| {
        active_ranks(status).len() == 1 && status["monmap"]["min_mon_release_name"] == newer
    })?;
    upgraded.ceph(&["osd", "require-osd-release", newer])?.ok()?;
    ensure!(rados(&upgraded, &["get", "greeting", "-"], "")? == "hello", "the object is lost");
    super::upgrade::check_crcs(&moncluster.path("osd.0/log"))
}

/// Creates pools, and returns the size of the encoded OSD map and its dump by the root's osdmaptool.
fn osdmap(cluster: &Cluster) -> Result<(u64, Value)> {
    let commands = ["data", "meta", "files"].map(|pool| json!({"prefix": "osd pool create", "pool": pool}));
    for (code, message, _) in cluster.rados(&commands)? {
        ensure!(code == 0, "{message}");
    }
    let file = cluster.chroot_path("osdmap").display().to_string();
    cluster.ceph(&["osd", "getmap", "-o", &file])?.ok()?;
    let mut map =
        RunOutcome::run(cluster.ceph_root.tool("osdmaptool").args([&file, "--dump", "json"]), "")?.json()?;
    for key in ["fsid", "epoch", "created", "modified"] {
        map[key].take();
    }
    for pool in map["pools"].as_array_mut().into_iter().flatten() {
        pool["create_time"].take();
        pool["last_change"].take();
    }
    Ok((cluster.path("osdmap").metadata()?.len(), map))
}

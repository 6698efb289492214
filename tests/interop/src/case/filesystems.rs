//! Ceph's MDS and CephFS client against moncluster.

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use rustix::process::Signal;

use crate::case::{CEPH_MON_TRIO, MONCLUSTER_TRIO, plan};
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{DAEMON_TIMEOUT, Daemons, SETTINGS, active_ranks, wait_for};
use crate::mount::{Filled, Mount};
use crate::runner::{Skip, World, note};

const ALL: [&str; 3] = ["a", "b", "c"];
/// Short beacon intervals and grace periods, so that failover is quick: these tests are not about timeouts.
const TIMES: &str = "mds beacon grace = 8\nmds beacon interval = 1\nmds beacon mon down grace = 12\n\
    mds tick interval = 1\nosd pool default pg num = 8\n";

/// The life cycle of a file system: it is created, survives the death of its MDS and of the leader, gets a snapshot
/// and a second rank, shrinks to one rank, and is removed.
pub(crate) fn keep_files(world: &World) -> Result<()> {
    let mut volume = Volume::create(world, MONCLUSTER_TRIO)?;
    let mut mount = Mount::new(&volume.cluster)?;
    let mut filled = volume.survive_failures(&mut mount)?;

    for order in ["mkdir /book", "put /book/page first", "mkdir /book/.snap/draft", "put /book/page second"] {
        mount.run(order)?;
    }
    filled.push(mount.fill_while("/growing", || volume.set_ranks(2))?);
    mount.run("pin /growing 1")?;
    volume.wait_until_second_rank_has("/growing")?;
    filled.push(mount.fill_while("/growing/shrinking", || volume.set_ranks(1))?);
    mount.unmount()?;

    let mut other = Mount::new(&volume.cluster)?;
    filled.iter().try_for_each(|files| other.check(files))?;
    let pages = [other.run("get /book/.snap/draft/page")?, other.run("get /book/page")?];
    ensure!(pages == ["first", "second"], "the snapshot and the file have {pages:?}");
    other.unmount()?;
    volume.remove()
}

/// Runs the same failures on ceph-mon, to compare the I/O stalls. Then moncluster takes over with the file system
/// mounted: first as a peon, then as the leader of a ceph-mon.
pub(crate) fn come_from_ceph_mon(world: &World) -> Result<()> {
    let mut volume = Volume::create(world, CEPH_MON_TRIO)?;
    let mut mount = Mount::new(&volume.cluster)?;
    let mut filled = volume.survive_failures(&mut mount)?;
    filled.push(mount.fill_while("/takeover", || {
        for name in ["c", "a"] {
            volume.cluster.stop(name, Signal::TERM)?;
            volume.cluster.set_kind(name, Kind::Moncluster)?;
            volume.cluster.start(name)?;
            volume.cluster.wait_until_in_quorum(name)?;
        }
        volume.kill_mds()
    })?);
    mount.unmount()?;
    let mut other = Mount::new(&volume.cluster)?;
    filled.iter().try_for_each(|files| other.check(files))?;
    other.unmount()?;
    volume.cluster.wait_for_quorum(&ALL).map(drop)
}

/// A cluster that serves the file system `vol`.
struct Volume {
    // Dropped first, because the daemons use the cluster's directory.
    daemons: Daemons,
    cluster: Cluster,
}

impl Volume {
    fn create(world: &World, mons: &[(&str, Kind)]) -> Result<Self> {
        if !world.ceph_root.has("ceph-mds") {
            bail!(Skip("no ceph-mds in the Ceph root: rebuild it (cargo xtask stock)".into()));
        }
        let settings = format!("{SETTINGS}{TIMES}");
        let plan = Plan { settings: &settings, ..plan(mons, &world.ceph_root) };
        let cluster = Cluster::up(&world.binary, &world.ceph_root, world.keep, plan)?;
        let mut daemons = Daemons::start_mgr_and_osds(&cluster)?;
        ["m", "n"].iter().try_for_each(|id| daemons.new_mds(&cluster, id))?;
        wait_for(&cluster, "an available manager", |status| status["mgrmap"]["available"] == true)?;
        // The manager is available before its modules have started.
        wait::until("the volumes module", DAEMON_TIMEOUT, || {
            Ok((cluster.ceph(&["fs", "volume", "ls"])?.code == 0).then_some(()))
        })?;
        cluster.ceph(&["fs", "volume", "create", "vol"])?.ok()?;
        let volume = Self { daemons, cluster };
        volume.active_mds(0)?;
        Ok(volume)
    }

    /// Waits until a rank is active, and returns the name of its MDS.
    fn active_mds(&self, rank: usize) -> Result<String> {
        wait::until(&format!("rank {rank} to be active"), DAEMON_TIMEOUT, || {
            let status = self.cluster.ceph(&["status", "-f", "json"])?.json()?;
            Ok(active_ranks(&status).get(rank).map(|name| (*name).to_owned()))
        })
    }

    fn survive_failures(&mut self, mount: &mut Mount) -> Result<Vec<Filled>> {
        let mds = mount.fill_while("/mds", || self.kill_mds())?;
        let leader = mount.fill_while("/leader", || self.kill_leader())?;
        let (kind, mds_ms, leader_ms) = (self.cluster.mon("a")?.kind, mds.gap_ms, leader.gap_ms);
        note(format!(
            "{kind:?} monitors, longest gap: {mds_ms} ms for a dead mds, {leader_ms} ms for a dead leader"
        ));
        Ok(vec![mds, leader])
    }

    /// Kills the active MDS, and restarts it once the standby has taken over.
    fn kill_mds(&mut self) -> Result<()> {
        let first = self.active_mds(0)?;
        self.daemons.kill(&format!("mds.{first}"))?;
        wait_for(&self.cluster, "the standby MDS to take over", |status| {
            active_ranks(status).iter().any(|name| *name != first)
        })?;
        let map = self.cluster.ceph(&["fs", "get", "vol", "-f", "json"])?.json()?;
        let blocklist_epoch = map["mdsmap"]["last_failure_osd_epoch"].as_u64().unwrap_or_default();
        ensure!(blocklist_epoch > 0, "the new MDS did not wait for the old one to be blocklisted: {map}");
        self.daemons.start(&self.cluster, &format!("mds.{first}"))
    }

    /// Kills the leader, and restarts it once another monitor leads.
    fn kill_leader(&mut self) -> Result<()> {
        let leader = self.cluster.wait_for_quorum(&ALL)?;
        self.cluster.stop(&leader, Signal::KILL)?;
        self.cluster.wait_for_quorum(&ALL.into_iter().filter(|name| *name != leader).collect::<Vec<_>>())?;
        self.cluster.start(&leader)?;
        self.cluster.wait_for_quorum(&ALL).map(drop)
    }

    /// Sets `max_mds` and waits until the manager shows `count` active ranks.
    fn set_ranks(&self, count: usize) -> Result<()> {
        self.cluster.ceph(&["fs", "set", "vol", "max_mds", &count.to_string()])?.ok()?;
        wait_for(&self.cluster, "the ranks", |status| {
            status["fsmap"]["in"] == count && active_ranks(status).len() == count
        })?;
        wait::until("the manager to show them", DAEMON_TIMEOUT, || {
            // This fails until the manager has fetched the metadata of a new daemon.
            let Ok(status) = self.cluster.ceph(&["fs", "status", "-f", "json"])?.json() else {
                return Ok(None);
            };
            let daemons = status["mdsmap"].as_array().context("no daemons in fs status")?;
            Ok((daemons.iter().filter(|daemon| daemon["state"] == "active").count() == count).then_some(()))
        })
    }

    fn wait_until_second_rank_has(&self, folder: &str) -> Result<()> {
        wait::until("the second rank to serve a folder", DAEMON_TIMEOUT, || {
            let socket =
                self.cluster.chroot_path(&format!("mds.{}/asok", self.active_mds(1)?)).display().to_string();
            let subtrees = self.cluster.ceph(&["daemon", &socket, "get", "subtrees"])?.json()?;
            let mut subtrees = subtrees.as_array().into_iter().flatten();
            Ok(subtrees.any(|tree| tree["dir"]["path"] == folder && tree["is_auth"] == true).then_some(()))
        })
    }

    fn remove(&self) -> Result<()> {
        self.cluster.ceph(&["config", "set", "mon", "mon_allow_pool_delete", "true"])?.ok()?;
        self.cluster.ceph(&["fs", "volume", "rm", "vol", "--yes-i-really-mean-it"])?.ok()?;
        self.cluster.ceph(&["fs", "ls"])?.prints("No filesystems enabled")?;
        let pools = self.cluster.ceph(&["osd", "pool", "ls"])?.ok()?;
        ensure!(!pools.contains("cephfs.vol"), "its pools are left: {pools}");
        Ok(())
    }
}

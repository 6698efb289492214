//! Emulates Rook: its command lines, probe and commands, a failover, key rotation and image changes.

mod commands;

use std::fs;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::json;

use crate::case::mixed::QUICK;
use crate::cluster::{Cluster, Kind};
use crate::containers::Containers;
use crate::outcome::RunOutcome;
use crate::runner::{World, note};
use crate::writer::{Writer, Writes};

/// A cluster is created on the drop-in image, fails over, changes to Ceph's image and back, and rotates the key of
/// `mon.` under a leader of each kind.
pub(crate) fn there_and_back(world: &World) -> Result<()> {
    let mut rook = Rook::new(world)?;
    for name in ["a", "b", "c"] {
        rook.add(name)?;
    }
    commands::check(rook.cluster())?;
    let writer = Writer::start(rook.cluster(), Writes::Keys)?;
    rook.check_versions()?;

    rook.rotate_key()?;
    rook.containers.stop("a", Signal::KILL)?;
    rook.members.retain(|name| *name != "a");
    rook.add("d")?;
    rook.cluster().ceph(&["mon", "remove", "a"])?.ok()?;

    ensure!(rook.update("d", Kind::CephMon)? == "b", "mon.b does not lead");
    rook.rotate_key()?;
    rook.update("c", Kind::Moncluster)?;
    ensure!(rook.update("b", Kind::CephMon)? == "b", "ceph-mon does not lead");
    rook.check_versions()?;

    // mon.c misses this rotation. Its store has a revoked key, and the Secret the new one.
    rook.containers.stop("c", Signal::TERM)?;
    rook.rotate_key()?;
    rook.start("c")?;
    for (name, image) in
        [("c", Kind::CephMon), ("b", Kind::Moncluster), ("c", Kind::Moncluster), ("d", Kind::Moncluster)]
    {
        rook.update(name, image)?;
    }
    rook.check_versions()?;
    let (writes, gap) = writer.finish()?;
    note(format!("{writes} writes, longest gap {gap} ms"));
    Ok(())
}

struct Rook {
    containers: Containers,
    /// The monitors that should be in quorum.
    members: Vec<&'static str>,
}

impl Rook {
    fn new(world: &World) -> Result<Self> {
        let containers = Containers::new(world)?;
        // The ConfigMap rook-config-override.
        let settings = format!("[global]\n{QUICK}\nmon data avail warn = 2\nmon data avail crit = 1\n");
        fs::write(containers.cluster.path("override.conf"), settings)?;
        Ok(Self { containers, members: Vec::new() })
    }

    fn cluster(&self) -> &Cluster {
        &self.containers.cluster
    }

    fn mon_host(&self) -> Result<String> {
        let addrs = |name: &&str| self.containers.ip(name).map(|ip| format!("[v2:{ip}:3300,v1:{ip}:6789]"));
        Ok(self.members.iter().map(addrs).collect::<Result<Vec<_>>>()?.join(","))
    }

    /// Rook adds monitors one at a time, each to the endpoints first.
    fn add(&mut self, name: &'static str) -> Result<()> {
        self.containers.add(name, Kind::Moncluster)?;
        self.members.push(name);
        let (cluster, mon_host) = (self.cluster(), self.mon_host()?);
        let keyring = cluster.chroot_path("admin.keyring");
        let conf = format!(
            "[global]\nfsid = {}\nmon host = {mon_host}\nkeyring = {}\n",
            cluster.fsid,
            keyring.display()
        );
        fs::write(cluster.path("ceph.conf"), conf)?;
        self.start(name).map(drop)
    }

    /// Starts a pod, whose init container runs mkfs each time. Returns the leader once the probe passes and the
    /// quorum is complete.
    fn start(&mut self, name: &str) -> Result<String> {
        let ip = self.containers.ip(name)?;
        let common = format!(
            "--fsid={} --keyring=@/mon.keyring --default-log-to-stderr=true --default-err-to-stderr=true \
             --default-mon-cluster-log-to-stderr=true --default-log-stderr-prefix=debug --default-log-to-file=false \
             --default-mon-cluster-log-to-file=false --mon-host={} --mon-initial-members={} --id={name} --setuser=root \
             --setgroup=root --conf=@/override.conf --public-addr={ip}",
            self.cluster().fsid,
            self.mon_host()?,
            self.members.join(","),
        );
        self.containers.run(name, &format!("{common} --mkfs"))?;
        let run = format!("--foreground --setuser-match-path=@/mon.{name}/store.db --public-bind-addr={ip}");
        self.containers.start(name, &format!("{common} {run}"))?;
        self.cluster().wait_until_in_quorum(name).with_context(|| self.cluster().log_tails())?;
        self.cluster().wait_for_quorum(&self.members)
    }

    /// Restarts a monitor on an image, as Rook updates a Deployment.
    fn update(&mut self, name: &str, image: Kind) -> Result<String> {
        self.cluster().ceph(&["mon", "ok-to-stop", name])?.ok()?;
        self.containers.stop(name, Signal::TERM)?;
        self.containers.cluster.set_kind(name, image)?;
        self.start(name)
    }

    /// Rotates the key of `mon.`, and puts it into the Secret that the pods mount.
    fn rotate_key(&self) -> Result<()> {
        let cluster = self.cluster();
        let rotated = cluster.ceph(&["auth", "rotate", "mon.", "--format", "json"])?.json()?;
        let key = rotated[0]["key"].as_str().context("no key in the reply")?;
        let admin = fs::read_to_string(cluster.path("admin.keyring"))?;
        let keyring = format!("[mon.]\n\tkey = {key}\n\tcaps mon = \"allow *\"\n\n{admin}");
        Ok(fs::write(cluster.path("mon.keyring"), keyring)?)
    }

    /// Checks that all monitors report one version string. Otherwise Rook treats every reconcile as an upgrade.
    fn check_versions(&self) -> Result<()> {
        let cluster = self.cluster();
        let image = RunOutcome::run(cluster.ceph_root.tool("ceph-mon").arg("--version"), "")?.ok()?;
        let versions = cluster.ceph(&["versions"])?.json()?;
        let expected = json!({image.trim(): self.members.len()});
        ensure!(versions["mon"] == expected && versions["overall"] == expected, "{versions}");
        for metadata in cluster.ceph(&["mon", "metadata"])?.json()?.as_array().into_iter().flatten() {
            let is_moncluster =
                cluster.mon(metadata["name"].as_str().unwrap_or_default())?.kind == Kind::Moncluster;
            ensure!(metadata["moncluster_version"].is_string() == is_moncluster, "{metadata}");
        }
        Ok(())
    }
}

//! Monitors as an orchestrator runs them: `ceph-mon` of an image, each with its own IP and the default ports.
//!
//! Ceph's image is emulated by the Ceph root. The drop-in image is a directory with the programs of its layer. They
//! run on the host, so paths are passed as options where a container would have mounts.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use rustix::process::Signal;

use crate::cluster::{Cluster, Kind, Plan};
use crate::outcome::RunOutcome;
use crate::runner::World;

pub(crate) struct Containers {
    /// The directory, the keys, the processes and the clients.
    pub(crate) cluster: Cluster,
}

impl Containers {
    /// Creates keys and the drop-in image.
    pub(crate) fn new(world: &World) -> Result<Self> {
        let key_type = if world.ceph_root.release >= 20 { "aes256k" } else { "aes" };
        let plan = Plan { mons: &[], key_type, settings: "" };
        let cluster = Cluster::create(&world.binary, &world.ceph_root, world.keep, plan)?;
        if world.binary != Path::new("stock") {
            let image = cluster.path("image");
            fs::create_dir(&image)?;
            if fs::hard_link(&world.binary, image.join("mon")).is_err() {
                fs::copy(&world.binary, image.join("mon"))?;
            }
            symlink("mon", image.join("ceph-mon"))?;
            let ceph_mon = world.ceph_root.tool("ceph-mon");
            let words: Vec<_> = ceph_mon.get_args().map(|word| format!("'{}'", word.display())).collect();
            let script =
                format!("#!/bin/sh\nexec {} {} \"$@\"\n", ceph_mon.get_program().display(), words.join(" "));
            fs::write(image.join("ceph-mon.stock"), script)?;
            fs::set_permissions(image.join("ceph-mon.stock"), fs::Permissions::from_mode(0o755))?;
        }
        Ok(Self { cluster })
    }

    /// Registers a monitor, and returns its IP.
    pub(crate) fn add(&mut self, name: &str, image: Kind) -> Result<Ipv4Addr> {
        self.cluster.add(name, image);
        fs::create_dir_all(self.cluster.data(name))?;
        self.ip(name)
    }

    /// Returns a unique loopback IP, derived from the monitor's port.
    pub(crate) fn ip(&self, name: &str) -> Result<Ipv4Addr> {
        let [high, low] = self.cluster.mon(name)?.port.to_be_bytes();
        Ok(Ipv4Addr::new(127, high, low, 1))
    }

    /// Builds the `ceph-mon` command of the monitor's image. `@` in the arguments stands for the cluster's
    /// directory.
    fn command(&self, name: &str, arguments: &str) -> Result<Command> {
        let (mut command, directory) = match self.cluster.mon(name)?.kind {
            Kind::CephMon => (self.cluster.ceph_root.daemon("ceph-mon"), self.cluster.chroot_path("")),
            Kind::Moncluster => {
                let mut command = Command::new("setpriv");
                command.args(["--pdeathsig", "KILL"]).arg(self.cluster.path("image/ceph-mon"));
                command.env("MON_JOURNALD_SOCKET", self.cluster.path("journal"));
                (command, self.cluster.path(""))
            }
        };
        command.env("CONTAINER_IMAGE", "ceph:test").env("NODE_NAME", format!("node-{name}"));
        let arguments = format!("{arguments} --mon-data=@/mon.{name} --admin-socket=@/{name}.asok");
        let directory = directory.display().to_string();
        command.args(
            arguments.split_whitespace().map(|word| word.replace('@', directory.trim_end_matches('/'))),
        );
        Ok(command)
    }

    /// Runs a container that must succeed, and returns its output.
    pub(crate) fn run(&self, name: &str, arguments: &str) -> Result<String> {
        RunOutcome::run(&mut self.command(name, arguments)?, "")?.ok()
    }

    pub(crate) fn start(&mut self, name: &str, arguments: &str) -> Result<()> {
        let command = self.command(name, arguments)?;
        self.cluster.mon_mut(name)?.process.start(command)
    }

    pub(crate) fn stop(&mut self, name: &str, signal: Signal) -> Result<()> {
        self.cluster.stop(name, signal).map(drop)
    }
}

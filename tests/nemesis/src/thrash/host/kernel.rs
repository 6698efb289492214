//! The kernel's RBD and CephFS clients, in QEMU.

use std::time::Duration;

use anyhow::{Context, Result};
use mon_interop::guest::Guest;
use mon_interop::outcome::RunOutcome;
use serde_json::json;

use crate::cluster::Cluster;
use crate::daemons::REPLICATED;
use crate::member::PORT;

/// The name of each load, and its write. That to the image covers 16 objects, and so every OSD.
const LOADS: [(&str, &str); 2] =
    [("rbd", "dd if=/dev/zero of=/dev/rbd0 bs=64k count=1 oflag=direct"), ("cephfs", "mkdir /mnt/$now")];

/// A guest with a mapped image and a mounted file system.
pub(super) struct Kernel(Guest);

impl Kernel {
    /// Creates a file system for the kernel alone, because a new MDS serves no client before all have reconnected.
    pub(super) fn add_file_system(cluster: &mut Cluster, slot: usize) -> Result<()> {
        cluster.add_manager_or_mds("mds.k", slot)?;
        for pool in ["kernel-metadata", "kernel-files"] {
            cluster.admin.run(&json!({"prefix": "osd pool create", "pool": pool, "pg_num": 4}))?;
        }
        let create = json!({"prefix": "fs new", "fs_name": "kernel", "metadata": "kernel-metadata", "data": "kernel-files"});
        cluster.admin.run(&create).map(drop)
    }

    /// Boots the guest, and connects both clients to the monitor in this slot.
    pub(super) fn attach(cluster: &Cluster, monitor: usize) -> Result<Self> {
        let mut create = cluster.ceph_command(cluster.launcher.ceph_root()?, "rbd");
        create.args([
            "create",
            "--size=64K",
            "--object-size=4K",
            "--image-feature=layering",
            "-p",
            REPLICATED,
            "image",
        ]);
        RunOutcome::run(&mut create, "")?.ok()?;
        let folder = cluster.launcher.ceph_root()?.kernel();
        let mut guest =
            cluster.network.namespace(cluster.client_slot()).run(move || Guest::boot(&folder))??;
        let key = cluster.admin.run(&json!({"prefix": "auth get-key", "entity": "client.admin"}))?;
        let options =
            format!("name=admin,secret={},ms_mode=crc,noshare", String::from_utf8_lossy(&key).trim());
        let monitor = format!("{}:{PORT}", cluster.network.address(monitor));
        guest.run(&format!(
            "echo '{monitor} {options} {REPLICATED} image -' >/sys/bus/rbd/add_single_major"
        ))?;
        guest.run(&format!("mount -t ceph {monitor}:/ /mnt -o {options},mds_namespace=kernel,wsync"))?;
        Ok(Self(guest))
    }

    /// Starts to write. The guest records the time of each write, and pauses for 0.3 s.
    pub(super) fn start_writes(&mut self) -> Result<()> {
        for (name, write) in LOADS {
            let record = format!("read now idle </proc/uptime; echo $now >>/tmp/{name}");
            self.0
                .run(&format!("({record}; while {write}; do {record}; sleep 0.3; done) >/dev/null 2>&1 &"))?;
        }
        self.wait_for_writes()
    }

    fn wait_for_writes(&mut self) -> Result<()> {
        LOADS.iter().try_for_each(|(name, _)| {
            let count = format!("$(cat /tmp/{name} | wc -l)");
            self.0
                .run(&format!("goal=$(({count} + 2)); until [ {count} -ge $goal ]; do sleep 1; done"))
                .map(drop)
        })
    }

    /// Waits for further writes. Returns the longest time between two, for RBD and for CephFS.
    pub(super) fn longest_gaps(mut self) -> Result<[Duration; 2]> {
        self.wait_for_writes()?;
        let [rbd, cephfs] = LOADS.map(|(name, _)| {
            let times = self.0.run(&format!("cat /tmp/{name}"))?;
            let times = times.split_whitespace().map(str::parse).collect::<Result<Vec<f64>, _>>()?;
            times.windows(2).map(|pair| Duration::from_secs_f64(pair[1] - pair[0])).max().context("no writes")
        });
        Ok([rbd?, cephfs?])
    }
}

//! The hardware of bare nodes: the directory of the monitors' stores, disks with stable paths, and their failures.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::{Lab, disk, node, node_name, output, run};

const SYSTEM_DISK_BYTES: u64 = 2 << 30;
const DATA_DISK_BYTES: u64 = 10 << 30;

impl Lab {
    /// Returns the path of the monitors' directories on every node.
    pub(crate) fn stores(&self) -> PathBuf {
        self.path("stores")
    }

    /// Returns where this machine has the monitors' directories of a node.
    pub(crate) fn stores_of(&self, number: usize) -> PathBuf {
        self.system_disk(number).unwrap_or_else(|| self.stores())
    }

    /// Returns the mount point of a node's own file system for the monitors, if it has one.
    pub(super) fn system_disk(&self, number: usize) -> Option<PathBuf> {
        Some(self.path(&format!("system-disk{number}"))).filter(|it| it.exists())
    }

    /// Restarts a node with a small file system of its own for the monitors. Not by default, because that needs a mount
    /// namespace, which has copies of the mounts of other tests that run on this machine.
    pub(crate) fn add_system_disk(&self, number: usize) -> Result<()> {
        let point = self.path(&format!("system-disk{number}"));
        let image = point.with_extension("img");
        File::create_new(&image)?.set_len(SYSTEM_DISK_BYTES)?;
        run(Command::new("mkfs.ext4").args(["-q", "-m0"]).arg(&image))?;
        fs::create_dir_all(self.stores())?;
        fs::create_dir(&point)?;
        run(Command::new("mount").args(["-o", "loop"]).arg(image).arg(point))?;
        self.restart_node(number)
    }

    /// Takes all free space of a node's own file system. Returns the file that has it.
    pub(crate) fn fill_system_disk(&self, number: usize) -> Result<PathBuf> {
        let path = self.system_disk(number).context("the node has no disk of its own")?.join("filler");
        let file = File::options().create(true).append(true).open(&path)?;
        let mut end = file.metadata()?.len();
        for bytes in [16 << 20, 256 << 10, 4 << 10] {
            while rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::empty(), end, bytes).is_ok() {
                end += bytes;
            }
        }
        Ok(path)
    }

    /// Deletes the monitors' directories and the kubelet's state of a dead node.
    pub(crate) fn reinstall_node(&self, number: usize) -> Result<()> {
        node::clear_memory(self, number)?;
        disk::empty(&node::folder(self, number).join("kubelet"))?;
        self.directories_of(number)?.iter().try_for_each(|it| Ok(fs::remove_dir_all(it)?))
    }

    /// Returns the monitors' directories of a node.
    pub(crate) fn directories_of(&self, number: usize) -> Result<Vec<PathBuf>> {
        let prefix = format!("{}-", node_name(number));
        let all = fs::read_dir(self.stores_of(number))?.flatten();
        Ok(all
            .filter(|it| it.file_name().to_string_lossy().starts_with(&prefix))
            .map(|it| it.path())
            .collect())
    }

    /// Returns the stable path of a disk, as udev has them.
    pub(crate) fn disk_path(&self, name: &str) -> PathBuf {
        self.path("by-path").join(name)
    }

    /// Puts a new, blank disk at a stable path.
    pub(crate) fn insert_disk(&self, path: &Path, serial: &str) -> Result<()> {
        let device = self.create_device(serial, DATA_DISK_BYTES)?;
        fs::create_dir_all(self.disk_path(""))?;
        if path.is_symlink() {
            fs::remove_file(path)?;
        }
        Ok(symlink(device, path)?)
    }

    /// Makes all I/O to a disk fail.
    pub(crate) fn break_disk(&self, path: &Path) -> Result<()> {
        let device = fs::read_link(path)?;
        File::options().write(true).open(device.with_extension("img"))?.set_len(0)?;
        run(Command::new("losetup").arg("--set-capacity").arg(device))
    }

    /// Runs `during` while the pods' present connections to the API server are silent. New ones work.
    pub(crate) fn with_dead_api_connections(&self, during: impl FnOnce() -> Result<()>) -> Result<()> {
        let list = ["-Htn", "state", "established", "sport", "=", ":6443"];
        let listed = output(self.inside(Path::new("ss")).args(list))?;
        let peers = listed.lines().filter_map(|line| line.split_whitespace().nth(3)?.rsplit_once(':'));
        let peers = peers.map(|(ip, port)| (ip.trim_start_matches("[::ffff:").trim_end_matches(']'), port));
        let pods: Vec<_> = peers.filter(|(ip, _)| ip.starts_with("10.88.")).collect();
        anyhow::ensure!(!pods.is_empty(), "no pod is connected to the API server:\n{listed}");
        let change = |verb: &str| {
            pods.iter().try_for_each(|(ip, port)| {
                [["INPUT", "-s", ip, "--sport", port], ["OUTPUT", "-d", ip, "--dport", port]]
                    .iter()
                    .try_for_each(|rule| {
                        let mut iptables = self.inside(Path::new("iptables"));
                        run(iptables
                            .args(["-w", verb])
                            .args(&rule[..3])
                            .args(["-p", "tcp"])
                            .args(&rule[3..])
                            .args(["-j", "DROP"]))
                    })
            })
        };
        change("-I")?;
        let result = during();
        change("-D").and(result)
    }
}

//! A container image with Ceph, made from a Ceph root.
//!
//! An archive of the root would take a gigabyte on each node. So the nodes import an image that holds only a marker
//! file, and the root's files are then hard-linked into the unpacked layer, which overlayfs never writes to.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::json;

use super::{Lab, node, output, run};

/// The directory of a node's unpacked layers.
const LAYERS: &str = "containerd/io.containerd.snapshotter.v1.overlayfs/snapshots";
/// Directories that are left out. A manager imports all its modules at each start, also the disabled ones.
const UNUSED: [&str; 17] = [
    "share/doc",
    "share/locale",
    "share/man",
    "mgr/alerts",
    "mgr/influx",
    "mgr/insights",
    "mgr/localpool",
    "mgr/mirroring",
    "mgr/osd_perf_query",
    "mgr/osd_support",
    "mgr/selftest",
    "mgr/smb",
    "mgr/snap_schedule",
    "mgr/stats",
    "mgr/telegraf",
    "mgr/test_orchestrator",
    "mgr/zabbix",
];

impl Lab {
    /// Provides a Ceph root as an image on all nodes.
    pub(crate) fn load_ceph_image(&self, root: &Path, name: &str) -> Result<()> {
        let marker = format!("image-{}", name.replace(['/', ':'], "-"));
        let scratch = tempfile::tempdir_in(&self.folder)?;
        let archive = pack_marker(scratch.path(), &marker, name)?;
        for number in 1..=self.nodes().context("the lab is down")? {
            let find_layer = || {
                let layers = fs::read_dir(node::folder(self, number).join(LAYERS)).ok()?;
                layers
                    .flatten()
                    .map(|layer| layer.path().join("fs"))
                    .find(|layer| layer.join(&marker).exists())
            };
            if find_layer().is_some() {
                continue;
            }
            run(node::ctr(self, number).args(["images", "import"]).arg(&archive))?;
            let layer =
                find_layer().with_context(|| format!("n{number} has not unpacked {name} in {LAYERS}"))?;
            fs::create_dir(layer.join("var"))?;
            for part in ["bin", "etc", "lib", "lib64", "sbin", "usr", "var/run"] {
                link_if_present(&root.join(part), &layer.join(part))
                    .with_context(|| format!("cannot link {part} of {} into {name}", root.display()))?;
            }
        }
        Ok(())
    }
}

/// Writes the archive of an image with one empty file. Returns its path.
fn pack_marker(folder: &Path, marker: &str, name: &str) -> Result<PathBuf> {
    let tar = |words: &[&str]| run(Command::new("tar").current_dir(folder).arg("-cf").args(words));
    fs::write(folder.join(marker), "")?;
    tar(&["layer.tar", marker])?;
    let sum = output(Command::new("sha256sum").arg(folder.join("layer.tar")))?;
    let config = json!({
        "architecture": output(Command::new("dpkg").arg("--print-architecture"))?.trim(),
        "os": "linux",
        "config": {"Env": ["PATH=/usr/sbin:/usr/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sum.split(' ').next().context("no sum")?)]},
    });
    fs::write(folder.join("config.json"), config.to_string())?;
    let manifest = json!([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]);
    fs::write(folder.join("manifest.json"), manifest.to_string())?;
    tar(&["image.tar", "manifest.json", "config.json", "layer.tar"])?;
    Ok(folder.join("image.tar"))
}

/// Like `link`, but skips missing files: other tests run Python in the root, which creates temporary ones.
fn link_if_present(from: &Path, to: &Path) -> io::Result<()> {
    link(from, to).or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// Recreates a tree with hard links, or with copies on another file system.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    let metadata = fs::symlink_metadata(from)?;
    if metadata.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if metadata.is_file() {
        fs::hard_link(from, to).or_else(|_| fs::copy(from, to).map(drop))?;
    } else if metadata.is_dir() && !UNUSED.iter().any(|unused| from.ends_with(unused)) {
        fs::create_dir(to)?;
        fs::set_permissions(to, metadata.permissions())?;
        for entry in fs::read_dir(from)?.flatten() {
            link_if_present(&entry.path(), &to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

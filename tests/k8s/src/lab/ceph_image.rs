//! A container image with Ceph, built from a Ceph root.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::json;

use super::{Lab, node, output, run};

impl Lab {
    /// Packs a Ceph root as an image, and loads it on some nodes.
    pub(crate) fn load_ceph_image(&self, root: &Path, name: &str, nodes: &[usize]) -> Result<()> {
        let has_it = |number: usize| {
            output(node::ctr(self, number).args(["images", "ls", "-q"])).is_ok_and(|all| all.contains(name))
        };
        let nodes: Vec<usize> = nodes.iter().copied().filter(|number| !has_it(*number)).collect();
        if nodes.is_empty() {
            return Ok(());
        }
        let folder = tempfile::tempdir_in(&self.folder)?;
        let (layer, archive) = (folder.path().join("layer.tar"), folder.path().join("image.tar"));
        let unused = ["doc", "man", "locale"].map(|name| format!("--exclude=usr/share/{name}"));
        let mut tar = Command::new("tar");
        run(tar
            .arg("-cf")
            .arg(&layer)
            .arg("-C")
            .arg(root)
            .args(unused)
            .args(["bin", "etc", "lib", "lib64", "sbin", "usr"]))?;
        let sum = output(Command::new("sha256sum").arg(&layer))?;
        let config = json!({
            "architecture": output(Command::new("dpkg").arg("--print-architecture"))?.trim(),
            "os": "linux",
            "config": {"Env": ["PATH=/usr/sbin:/usr/bin"]},
            "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sum.split(' ').next().context("no sum")?)]},
        });
        fs::write(folder.path().join("config.json"), config.to_string())?;
        let manifest = json!([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]);
        fs::write(folder.path().join("manifest.json"), manifest.to_string())?;
        let files = ["manifest.json", "config.json", "layer.tar"];
        run(Command::new("tar").arg("-cf").arg(&archive).arg("-C").arg(folder.path()).args(files))?;
        nodes
            .into_iter()
            .try_for_each(|number| run(node::ctr(self, number).args(["images", "import"]).arg(&archive)))
    }
}

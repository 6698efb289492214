//! Block PVs: loop devices on sparse files.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use rustix::fs::{CWD, FileType, Mode, mknodat};
use serde_json::json;

use super::{Lab, disk, node_name, output, run};

/// The storage class of the block PVs.
pub(crate) const BLOCK_CLASS: &str = "block";
const SIZE_BYTES: u64 = 10 << 30;
/// The group `disk`, to which udev gives block devices.
const DISK_GROUP: u32 = 6;

impl Lab {
    /// Creates a blank block PV on a node. Returns the path of its device, whose content is in the file `PATH.img`.
    pub(crate) fn add_block_volume(&self, node: usize, name: &str) -> Result<PathBuf> {
        fs::create_dir_all(self.path(BLOCK_CLASS))?;
        let device = self.path(BLOCK_CLASS).join(name);
        let file = device.with_extension("img");
        File::create_new(&file)?.set_len(SIZE_BYTES)?;
        let attached = output(Command::new("losetup").args(["--find", "--show"]).arg(&file))?;
        // A device file of the lab's own leaves the permissions in /dev unchanged.
        mknodat(CWD, &device, FileType::BlockDevice, Mode::empty(), fs::metadata(attached.trim())?.rdev())?;
        chown(&device, None, Some(DISK_GROUP))?;
        fs::set_permissions(&device, fs::Permissions::from_mode(0o660))?;
        let class = json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": BLOCK_CLASS},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
        });
        let mut volume = disk::local_volume(name, &node_name(node), &device);
        volume["metadata"]["labels"] = json!({"class": BLOCK_CLASS});
        volume["spec"]["storageClassName"] = BLOCK_CLASS.into();
        volume["spec"]["volumeMode"] = "Block".into();
        disk::apply(self, &[class, volume])?;
        Ok(device)
    }

    /// Removes all block PVs. Their PVCs must have been deleted.
    pub(crate) fn remove_block_volumes(&self) -> Result<()> {
        let folder = self.path(BLOCK_CLASS);
        if folder.exists() {
            run(self.kubectl().args([
                "delete",
                "pv",
                "--timeout=120s",
                "-l",
                &format!("class={BLOCK_CLASS}"),
            ]))?;
            detach(&folder)?;
            fs::remove_dir_all(folder)?;
        }
        Ok(())
    }
}

/// Detaches the loop devices whose files are under a directory. These include the kubelet's, which attaches one to
/// each block volume in use. The kernel defers detaching a device until it is closed.
pub(super) fn detach(folder: &Path) -> Result<()> {
    for device in fs::read_dir("/sys/block").into_iter().flatten().flatten() {
        let file = fs::read_to_string(device.path().join("loop/backing_file")).unwrap_or_default();
        if Path::new(&file).starts_with(folder) {
            // It fails if a deferred detach has just happened.
            Command::new("losetup")
                .arg("--detach")
                .arg(Path::new("/dev").join(device.file_name()))
                .output()?;
        }
    }
    Ok(())
}

//! Block PVs, which are loop devices on sparse files, and portable PVs.

use std::fs::{self, File};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use rustix::fs::{CWD, FileType, Mode, mknodat};
use serde_json::{Value, json};

use super::{Lab, disk, node_name, output, run};

/// The storage class of the block PVs.
pub(crate) const BLOCK_CLASS: &str = "block";
/// The storage class of the PVs that any node can use.
pub(crate) const PORTABLE_CLASS: &str = "portable";
const SIZE_BYTES: u64 = 10 << 30;
/// The group `disk`, to which udev gives block devices.
const DISK_GROUP: u32 = 6;

impl Lab {
    /// Creates a blank block PV on a node. Returns the path of its device, whose content is in the file `PATH.img`.
    pub(crate) fn add_block_volume(&self, node: usize, name: &str) -> Result<PathBuf> {
        let device = self.create_device(name, SIZE_BYTES)?;
        let mut volume = disk::local_volume(name, &node_name(node), &device);
        volume["spec"]["volumeMode"] = "Block".into();
        self.add_volume(BLOCK_CLASS, volume)?;
        Ok(device)
    }

    /// Creates a portable PV: a directory of 10Gi, or a block PV of 5Gi. Its device may be smaller, to fill up sooner.
    pub(crate) fn add_portable_volume(&self, name: &str, device_bytes: Option<u64>) -> Result<()> {
        self.add_volume_for(("kubernetes.io/os", "linux"), name, device_bytes)
    }

    /// Creates a portable PV for the nodes with a label, such as a zone.
    pub(crate) fn add_volume_for(
        &self,
        (key, value): (&str, &str),
        name: &str,
        device_bytes: Option<u64>,
    ) -> Result<()> {
        let mut volume = disk::local_volume(name, "", &self.path(BLOCK_CLASS).join(name));
        let spec = &mut volume["spec"];
        spec["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"] =
            json!([{"key": key, "operator": "In", "values": [value]}]);
        match device_bytes {
            Some(bytes) => {
                self.create_device(name, bytes)?;
                (spec["volumeMode"], spec["capacity"]["storage"]) = ("Block".into(), "5Gi".into());
            }
            None => fs::create_dir_all(self.path(BLOCK_CLASS).join(name))?,
        }
        self.add_volume(PORTABLE_CLASS, volume)
    }

    /// Expands the device and the PV of a block volume to 10Gi, as a CSI driver's resizer does.
    pub(crate) fn expand_volume(&self, name: &str) -> Result<()> {
        let device = self.path(BLOCK_CLASS).join(name);
        File::options().write(true).open(device.with_extension("img"))?.set_len(SIZE_BYTES)?;
        run(Command::new("losetup").arg("--set-capacity").arg(&device))?;
        run(self.kubectl().args([
            "patch",
            "pv",
            name,
            "-p",
            r#"{"spec": {"capacity": {"storage": "10Gi"}}}"#,
        ]))
    }

    fn add_volume(&self, class: &str, mut volume: Value) -> Result<()> {
        volume["metadata"]["labels"] = json!({"class": BLOCK_CLASS});
        volume["spec"]["storageClassName"] = class.into();
        let class = json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": class},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
            "allowVolumeExpansion": class == PORTABLE_CLASS,
        });
        disk::apply(self, &[class, volume])
    }

    /// Creates a blank device without a PV. Returns its path.
    pub(crate) fn create_device(&self, name: &str, bytes: u64) -> Result<PathBuf> {
        fs::create_dir_all(self.path(BLOCK_CLASS))?;
        let device = self.path(BLOCK_CLASS).join(name);
        let file = device.with_extension("img");
        File::create_new(&file)?.set_len(bytes)?;
        let attached = output(Command::new("losetup").args(["--find", "--show"]).arg(&file))?;
        // A device file of the lab's own leaves the permissions in /dev unchanged.
        mknodat(CWD, &device, FileType::BlockDevice, Mode::empty(), fs::metadata(attached.trim())?.rdev())?;
        chown(&device, None, Some(DISK_GROUP))?;
        fs::set_permissions(&device, fs::Permissions::from_mode(0o660))?;
        Ok(device)
    }

    /// Removes all block PVs and portable PVs. Their PVCs must have been deleted.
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
            detach_holders(&self.folder)?;
            detach(&folder)?;
            fs::remove_dir_all(folder)?;
        }
        Ok(())
    }
}

/// Detaches the loop devices that kubelets have attached to the lab's devices. They are found by inode, because the path
/// of their file may be in the mount namespace of a dead node.
pub(super) fn detach_holders(lab_folder: &Path) -> Result<()> {
    let files = fs::read_dir(lab_folder.join(BLOCK_CLASS)).into_iter().flatten().flatten();
    for device in files.filter(|it| it.file_type().is_ok_and(|it| it.is_block_device())) {
        let list = ["--list", "--noheadings", "--output=NAME", "--associated"];
        for holder in output(Command::new("losetup").args(list).arg(device.path()))?.split_whitespace() {
            Command::new("losetup").args(["--detach", holder]).output()?;
        }
    }
    Ok(())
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

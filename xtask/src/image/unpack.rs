//! Unpacks a Ceph image into a root directory for chroot.

use std::fs;
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use rustix::fs::{CWD, FileType, Mode, makedev, mknodat};

use super::base::Base;

/// The character devices that Ceph opens, with their minor numbers.
const DEVICES: [(&str, u32); 4] = [("null", 3), ("zero", 5), ("random", 8), ("urandom", 9)];

/// Returns the root, which is in `scratch`. In a drop-in image, the original ceph-mon gets its name back.
pub(crate) fn unpack(archive: &Path, scratch: &Path) -> Result<PathBuf> {
    let root = scratch.join("root");
    fs::create_dir(&root)?;
    for layer in Base::read(archive, scratch)?.layers {
        layer.visit(|path, _| apply_whiteout(&root, Path::new(path)))?;
        let status = Command::new("tar")
            .args(["--exclude=.wh.*", "-xf"])
            .arg(&layer.path)
            .arg("-C")
            .arg(&root)
            .status()?;
        ensure!(status.success(), "tar fails on layer sha256:{}", layer.digest);
    }
    ["dev", "run", "tmp"].iter().try_for_each(|name| fs::create_dir_all(root.join(name)))?;
    for (name, minor) in DEVICES.into_iter().filter(|(name, _)| !root.join("dev").join(name).exists()) {
        let mode = Mode::from_raw_mode(0o666);
        mknodat(CWD, root.join("dev").join(name), FileType::CharacterDevice, mode, makedev(1, minor))?;
    }
    if root.join("usr/bin/ceph-mon.stock").exists() {
        fs::rename(root.join("usr/bin/ceph-mon.stock"), root.join("usr/bin/ceph-mon"))?;
    }
    Ok(root)
}

/// Removes what an entry named `.wh.NAME` hides, or for `.wh..wh..opq` all of its directory. It follows no link out of the root.
fn apply_whiteout(root: &Path, entry: &Path) -> std::io::Result<()> {
    let Some(hidden) = entry.file_name().and_then(|name| name.to_str()?.strip_prefix(".wh.")) else {
        return Ok(());
    };
    let (Ok(folder), root) = (root.join(entry).with_file_name("").canonicalize(), root.canonicalize()?)
    else {
        return Ok(());
    };
    if !folder.starts_with(root)
        || !matches!(Path::new(hidden).components().next(), Some(Component::Normal(_)))
    {
        return Ok(());
    }
    for found in fs::read_dir(folder)? {
        let found = found?;
        if hidden == ".wh..opq" || found.file_name() == hidden {
            if found.file_type()?.is_dir() {
                fs::remove_dir_all(found.path())
            } else {
                fs::remove_file(found.path())
            }?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whiteout_removes_only_files_of_the_root() {
        let scratch = tempfile::tempdir().unwrap();
        let (root, files) =
            (scratch.path().join("root"), ["root/etc/a", "root/etc/b", "root/opt/c", "outside"]);
        ["etc", "opt"].iter().for_each(|name| fs::create_dir_all(root.join(name)).unwrap());
        files.iter().for_each(|name| fs::write(scratch.path().join(name), "").unwrap());
        std::os::unix::fs::symlink(scratch.path(), root.join("link")).unwrap();
        for entry in ["etc/.wh.a", "opt/.wh..wh..opq", "link/.wh.outside", "missing/.wh.a"] {
            apply_whiteout(&root, Path::new(entry)).unwrap();
        }
        assert_eq!(files.map(|name| scratch.path().join(name).exists()), [false, true, false, true]);
    }
}

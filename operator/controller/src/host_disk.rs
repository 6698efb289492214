//! Checks that a directory outlasts a reboot. This runs in pods on the monitors' nodes.

use std::path::Path;

use anyhow::Context;

/// The exit code for a [`Volatile`] directory.
pub const EXIT_VOLATILE: u8 = 3;

/// The file systems whose content ends with the boot or with a container, by their numbers in `linux/magic.h`.
const VOLATILE_TYPES: [(u32, &str); 3] =
    [(0x0102_1994, "tmpfs"), (0x8584_58f6, "ramfs"), (0x794c_7630, "overlayfs")];

/// A directory whose content a reboot deletes.
#[derive(Debug, thiserror::Error)]
#[error("the volume is on {0}, so a reboot would delete a store there: use a directory on the node's disk")]
pub struct Volatile(&'static str);

/// Checks the file system of a directory.
///
/// # Errors
/// The directory is [`Volatile`], or cannot be read.
pub fn check(directory: &Path) -> anyhow::Result<()> {
    let found =
        rustix::fs::statfs(directory).with_context(|| format!("cannot read {}", directory.display()))?;
    // The field's width and sign depend on the architecture.
    match VOLATILE_TYPES.iter().find(|(number, _)| *number == found.f_type as u32) {
        Some((_, name)) => Err(Volatile(name).into()),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_file_system_is_volatile() {
        assert!(check(Path::new("/dev/shm")).unwrap_err().is::<Volatile>());
        check(Path::new("/proc")).unwrap();
        assert!(!check(Path::new("/proc/missing")).unwrap_err().is::<Volatile>());
    }
}

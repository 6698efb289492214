//! A disk for every monitor: its own file system, which can be filled, frozen and failed.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use moncluster_wait as wait;
use rustix::fs::FallocateFlags;

/// A mounted file system.
#[derive(Debug)]
pub(crate) struct Disk {
    mount: PathBuf,
    /// Whether it can be frozen.
    freezes: bool,
}

/// The kinds of ext4 file systems.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileSystem {
    /// 64 MiB without a journal, which fills quickly.
    Small,
    /// 1 GiB, which is enough for ceph-mon. Its journal lets it survive [`Disk::fail`].
    Journaled,
    /// 10 GiB, for an aged store.
    Large,
}

/// How long a slow disk runs between freezes.
const THAWED_TIME: Duration = Duration::from_millis(50);

impl Disk {
    /// Creates an ext4 file system in a file, or a tmpfs if loop devices are unavailable.
    pub(crate) fn create(mount: &Path, file_system: FileSystem) -> Result<Self> {
        let (size_mb, journal): (u64, _) = match file_system {
            FileSystem::Small => (64, "^has_journal"),
            FileSystem::Journaled => (1024, "has_journal"),
            FileSystem::Large => (10 << 10, "has_journal"),
        };
        fs::create_dir_all(mount)?;
        let image = mount.with_added_extension("img");
        let file = File::create(&image)?;
        file.set_len(size_mb << 20)?;
        let freezes = run(Command::new("mkfs.ext4").args(["-q", "-F", "-m", "0", "-O", journal]).arg(&image))
            .and_then(|()| mount_image(mount))
            .is_ok();
        if !freezes {
            fs::remove_file(&image)?;
            let size = format!("size={size_mb}m");
            run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(mount))?;
        }
        Ok(Self { mount: mount.to_owned(), freezes })
    }

    /// Returns whether the disk can be slowed down.
    pub(crate) fn can_freeze(&self) -> bool {
        self.freezes
    }

    fn filler(&self) -> PathBuf {
        self.mount.join("filler")
    }

    /// Fills the disk completely. Returns `true` if a write then fails for lack of space.
    pub(crate) fn fill(&self) -> Result<bool> {
        let mut filler = File::options().create(true).append(true).open(self.filler())?;
        let mut chunk = 1 << 20;
        while chunk >= 4096 {
            let length = filler.metadata()?.len();
            match rustix::fs::fallocate(&filler, FallocateFlags::empty(), length, chunk) {
                Ok(()) => {}
                Err(rustix::io::Errno::NOSPC) => chunk /= 2,
                Err(error) => return Err(error).context("cannot fill a disk"),
            }
        }
        let refused = filler.write_all(&[0; 8192]).and_then(|()| filler.sync_all());
        Ok(matches!(refused, Err(error) if error.kind() == io::ErrorKind::StorageFull))
    }

    /// Takes or returns space, so that this many thousandths of the disk are free. Returns how many were free before.
    pub(crate) fn leave_free(&self, permille: u64) -> Result<u64> {
        let filler = File::options().create(true).append(true).open(self.filler())?;
        let (space, taken) = (rustix::fs::statvfs(&self.mount)?, filler.metadata()?.len());
        let wanted = space.f_blocks * permille / 1000;
        let length = (taken + space.f_bavail * space.f_frsize).saturating_sub(wanted * space.f_frsize);
        match length > taken {
            true => rustix::fs::fallocate(&filler, FallocateFlags::empty(), taken, length - taken)?,
            false => filler.set_len(length)?,
        }
        Ok(space.f_bavail * 1000 / space.f_blocks)
    }

    /// Frees the space that `fill` or `leave_free` took.
    pub(crate) fn free(&self) -> Result<()> {
        match fs::remove_file(self.filler()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error).context("cannot free a disk"),
            _ => Ok(()),
        }
    }

    /// Makes all I/O fail with EIO. Data that was not synced is lost, as in a power cut.
    pub(crate) fn fail(&self) -> Result<()> {
        run(Command::new("xfs_io").args(["-x", "-c", "shutdown"]).arg(&self.mount))?;
        ensure!(self.write_latency().is_err(), "{} still takes writes", self.mount.display());
        Ok(())
    }

    /// Mounts a failed disk again. No process may be using it.
    pub(crate) fn remount(&self) -> Result<()> {
        run(Command::new("umount").arg(&self.mount))?;
        mount_image(&self.mount)
    }

    /// Blocks all writes until the result is dropped.
    pub(crate) fn freeze(&self) -> Result<Frozen> {
        run(Command::new("fsfreeze").arg("-f").arg(&self.mount))?;
        Ok(Frozen(self.mount.clone()))
    }

    /// Blocks all writes for `frozen_time` again and again, until the result is dropped.
    pub(crate) fn slow(&self, frozen_time: Duration) -> Slow {
        let stop = Arc::new(AtomicBool::new(false));
        let (ended, mount) = (Arc::clone(&stop), self.mount.clone());
        let thread = std::thread::spawn(move || -> Result<u32> {
            let mut times = 0;
            while !ended.load(Ordering::Relaxed) {
                run(Command::new("fsfreeze").arg("-f").arg(&mount))?;
                wait::hold(frozen_time);
                run(Command::new("fsfreeze").arg("-u").arg(&mount))?;
                times += 1;
                wait::hold(THAWED_TIME);
            }
            Ok(times)
        });
        Slow { mount: self.mount.clone(), stop, thread: Some(thread) }
    }

    /// Measures the latency of a small synced write.
    pub(crate) fn write_latency(&self) -> Result<Duration> {
        let start = Instant::now();
        let mut file = File::create(self.mount.join("probe"))?;
        file.write_all(b"x")?;
        file.sync_all()?;
        Ok(start.elapsed())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Its remaining users exit with this process, and the mount goes away with the mount namespace.
        let _ = run(Command::new("umount").arg("-l").arg(&self.mount));
    }
}

/// Guard for a frozen disk.
#[derive(Debug)]
pub(crate) struct Frozen(PathBuf);

impl Drop for Frozen {
    fn drop(&mut self) {
        let _ = run(Command::new("fsfreeze").arg("-u").arg(&self.0));
    }
}

/// Guard for a slowed disk.
#[derive(Debug)]
pub(crate) struct Slow {
    mount: PathBuf,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Result<u32>>>,
}

impl Slow {
    /// Ends the slowdown. Returns how often the disk was frozen.
    pub(crate) fn end(mut self) -> Result<u32> {
        self.stop.store(true, Ordering::Relaxed);
        match self.thread.take().map(JoinHandle::join) {
            Some(Ok(times)) => times,
            Some(Err(_)) => bail!("the thread that freezes a disk panicked"),
            None => Ok(0),
        }
    }
}

impl Drop for Slow {
    fn drop(&mut self) {
        if let Some(thread) = self.thread.take() {
            self.stop.store(true, Ordering::Relaxed);
            let _ = thread.join();
            let _ = run(Command::new("fsfreeze").arg("-u").arg(&self.mount));
        }
    }
}

fn mount_image(mount: &Path) -> Result<()> {
    run(Command::new("mount").args(["-o", "loop,noatime"]).arg(mount.with_added_extension("img")).arg(mount))
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("cannot run {command:?}"))?;
    if !output.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

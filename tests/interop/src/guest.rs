//! Linux in QEMU, with a shell on its serial console. `cargo xtask interop` builds its initramfs.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use anyhow::{Context, Result, bail};

/// Timeout for a command. It is long: the CPU is emulated, so that no KVM is needed, and shared with other tests.
const TIMEOUT: Duration = Duration::from_secs(240);
const QEMU: &str = "qemu-system-x86_64 -accel tcg -m 512 -nodefaults -display none -no-reboot -serial stdio \
    -kernel vmlinuz -initrd initramfs -netdev user,id=net -device virtio-net-pci,netdev=net,romfile= -device virtio-rng-pci";

/// A running guest. It reaches the host's ports at 127.0.0.1.
#[derive(Debug)]
pub struct Guest {
    qemu: Child,
    input: ChildStdin,
    lines: Receiver<String>,
}

impl Guest {
    /// Returns whether QEMU is installed, and `folder` has the kernel.
    pub fn can_boot(folder: &Path) -> bool {
        folder.exists() && Command::new("qemu-system-x86_64").arg("--version").output().is_ok()
    }

    /// Boots the kernel in `folder`. The guest is in the network namespace of this thread, and ends with the thread.
    pub fn boot(folder: &Path) -> Result<Self> {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).args(QEMU.split_whitespace()).current_dir(folder);
        // On a busy host, the guest misses the timer interrupts that Linux checks at boot, and would panic.
        command.args(["-append", "console=ttyS0 loglevel=1 panic=-1 mitigations=off no_timer_check"]);
        let mut qemu =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("cannot start QEMU")?;
        let input = qemu.stdin.take().context("no input")?;
        let output = BufReader::new(qemu.stdout.take().context("no output")?);
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            let mut lines = output.split(b'\n').map_while(Result::ok);
            lines.try_for_each(|line| sender.send(String::from_utf8_lossy(&line).trim_end().to_owned()))
        });
        let guest = Self { qemu, input, lines };
        guest.wait().context("the guest did not boot")?;
        Ok(guest)
    }

    /// Runs one line of shell and returns its output. An error includes the end of the kernel log.
    pub fn run(&mut self, line: &str) -> Result<String> {
        self.run_while(line, || Ok(()))
    }

    /// Like [`Self::run`], and calls `meanwhile` after the line has been sent.
    pub fn run_while(&mut self, line: &str, meanwhile: impl FnOnce() -> Result<()>) -> Result<String> {
        writeln!(self.input, "{line}")?;
        meanwhile()?;
        let (succeeded, output) = self.wait().with_context(|| format!("in the guest: {line}"))?;
        if !succeeded {
            writeln!(self.input, "dmesg | tail")?;
            bail!("in the guest: {line}: {output}\n{}", self.wait()?.1);
        }
        Ok(output)
    }

    /// Waits for the running command. Returns whether it succeeded, and its output.
    fn wait(&self) -> Result<(bool, String)> {
        let mut output = String::new();
        loop {
            let line =
                self.lines.recv_timeout(TIMEOUT).with_context(|| format!("no exit code after '{output}'"))?;
            match line.strip_prefix('@') {
                Some(code) => return Ok((code == "0", output.trim().to_owned())),
                None => output.extend([&line, "\n"]),
            }
        }
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.qemu.kill();
        let _ = self.qemu.wait();
    }
}

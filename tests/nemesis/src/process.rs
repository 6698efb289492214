//! A daemon's process, which runs in a network namespace.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use moncluster_wait as wait;
use rustix::process::{Pid, Signal, kill_process};

use crate::network::Namespace;

/// A daemon that can be started again and again. It is killed on drop.
#[derive(Debug)]
pub(crate) struct Process {
    /// The daemon's name, such as `mon.a`.
    pub(crate) name: String,
    output: PathBuf,
    child: Option<Child>,
}

/// Timeout for a process to exit after a signal.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

impl Process {
    /// Creates a daemon that does not run yet. Its output goes to `log/NAME.out` in the cluster's directory.
    pub(crate) fn new(folder: &Path, name: String) -> Self {
        Self { output: folder.join("log").join(format!("{name}.out")), name, child: None }
    }

    /// Starts the process inside a namespace.
    pub(crate) fn start(&mut self, namespace: &Namespace, mut command: Command) -> Result<()> {
        let output = File::options().create(true).append(true).open(&self.output)?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        let child = namespace.run(move || command.spawn())?;
        self.child = Some(child.with_context(|| format!("cannot start {}", self.name))?);
        Ok(())
    }

    /// Returns the process ID while it runs.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Sends it a signal.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref().with_context(|| format!("{} does not run", self.name))?;
        kill_process(Pid::from_child(child), signal).with_context(|| format!("cannot signal {}", self.name))
    }

    /// Waits for it to exit.
    pub(crate) fn reap(&mut self) -> Result<ExitStatus> {
        let child = self.child.as_mut().with_context(|| format!("{} does not run", self.name))?;
        let ended = wait::until(&format!("{} to exit", self.name), EXIT_TIMEOUT, || Ok(child.try_wait()?))?;
        self.child = None;
        Ok(ended)
    }

    /// Sends it a signal, and waits for it to exit.
    pub(crate) fn stop(&mut self, signal: Signal) -> Result<ExitStatus> {
        self.signal(signal)?;
        self.reap()
    }

    /// Returns the exit status if it has exited.
    pub(crate) fn exit_status(&mut self) -> Result<Option<ExitStatus>> {
        let Some(child) = self.child.as_mut() else { return Ok(None) };
        let ended = child.try_wait()?;
        if ended.is_some() {
            self.child = None;
        }
        Ok(ended)
    }

    /// Returns its state letter: `T` while it is stopped.
    pub(crate) fn state(&self) -> Option<char> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // SIGKILL also kills a stopped process.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Returns whether a process died of SIGKILL.
pub(crate) fn was_killed(ended: ExitStatus) -> bool {
    ended.signal() == Some(Signal::KILL.as_raw())
}

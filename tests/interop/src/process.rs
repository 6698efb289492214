//! A daemon's process.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use moncluster_wait as wait;
use rustix::process::{Pid, Signal, kill_process};

/// A daemon that can be started again and again. It is killed on drop.
#[derive(Debug)]
pub struct Process {
    /// The daemon's name, such as `mon.a`.
    pub name: String,
    output: PathBuf,
    child: Option<Child>,
}

/// Timeout for a process to exit after a signal.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

impl Process {
    /// Creates a daemon that does not run yet. Its output is appended to the file `output`.
    pub fn new(name: String, output: PathBuf) -> Self {
        Self { name, output, child: None }
    }

    /// Starts the process from the calling thread.
    pub fn start(&mut self, command: Command) -> Result<()> {
        self.start_through(command, |mut command| Ok(command.spawn()?))
    }

    /// Starts the process through `spawn`, which may use a thread in another namespace.
    pub fn start_through(
        &mut self,
        mut command: Command,
        spawn: impl FnOnce(Command) -> Result<Child>,
    ) -> Result<()> {
        let output = File::options().create(true).append(true).open(&self.output)?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        self.child = Some(spawn(command).with_context(|| format!("cannot start {}", self.name))?);
        Ok(())
    }

    /// Returns the process ID while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref().with_context(|| format!("{} does not run", self.name))?;
        kill_process(Pid::from_child(child), signal).with_context(|| format!("cannot signal {}", self.name))
    }

    /// Waits for it to exit.
    pub fn reap(&mut self) -> Result<ExitStatus> {
        let child = self.child.as_mut().with_context(|| format!("{} does not run", self.name))?;
        let ended = wait::until(&format!("{} to exit", self.name), EXIT_TIMEOUT, || Ok(child.try_wait()?))?;
        self.child = None;
        Ok(ended)
    }

    /// Sends it a signal, and waits for it to exit.
    pub fn stop(&mut self, signal: Signal) -> Result<ExitStatus> {
        self.signal(signal)?;
        self.reap()
    }

    /// Kills it with SIGKILL, if it runs.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // It may have exited already. SIGKILL also kills a stopped process.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Returns whether it was started and has not exited.
    pub fn is_running(&mut self) -> Result<bool> {
        Ok(self.child.as_mut().map(Child::try_wait).transpose()? == Some(None))
    }

    /// Returns the exit status if it has exited.
    pub fn exit_status(&mut self) -> Result<Option<ExitStatus>> {
        let Some(child) = self.child.as_mut() else { return Ok(None) };
        let ended = child.try_wait()?;
        if ended.is_some() {
            self.child = None;
        }
        Ok(ended)
    }

    /// Returns its state letter: `T` while it is stopped.
    pub fn state(&self) -> Option<char> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns whether a process died of SIGKILL.
pub fn was_killed(ended: ExitStatus) -> bool {
    ended.signal() == Some(Signal::KILL.as_raw())
}

//! A program of the host that only a few cases need.

use std::process::{Child, Command};

use anyhow::{Result, bail};

use crate::runner::Skip;

/// A child process that is killed on drop.
pub(crate) struct Program(pub(crate) Child);

impl Program {
    /// Builds the command, or skips the case if the program is not installed. The process dies with the thread that
    /// starts it.
    pub(crate) fn command(name: &str, package: &str) -> Result<Command> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        if !std::env::split_paths(&path).any(|directory| directory.join(name).exists()) {
            bail!(Skip(format!("no {name} on the PATH: install {package}")));
        }
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", name]);
        Ok(command)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

//! Runs kubectl, for the streaming protocols of `port-forward` and `exec`.

use std::process::{Child, Command, ExitStatus};

use anyhow::{Context, Result};
use tokio::signal::unix::{SignalKind, signal};

/// A kubectl process, which is killed on drop.
pub(crate) struct Kubectl(pub(crate) Child);

impl Kubectl {
    /// Builds a command with the plugin's namespace and context.
    pub(crate) fn command(verb: &str, namespace: &str, context: Option<&str>) -> Command {
        let mut command = Command::new("kubectl");
        command.args([verb, "--namespace", namespace]).args(context.map(|name| format!("--context={name}")));
        command
    }

    pub(crate) fn spawn(command: &mut Command) -> Result<Self> {
        command.spawn().map(Self).context("cannot start kubectl")
    }

    /// Waits for the exit without blocking the runtime.
    pub(crate) async fn wait(mut self) -> Result<ExitStatus> {
        let mut exits = signal(SignalKind::child())?;
        loop {
            if let Some(status) = self.0.try_wait()? {
                return Ok(status);
            }
            exits.recv().await;
        }
    }
}

impl Drop for Kubectl {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

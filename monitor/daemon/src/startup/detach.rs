//! Daemonizing, as `ceph-mon` does without `-f`. The process re-executes itself with the same arguments, and waits
//! until the child is serving, so that the caller's next command finds a monitor. The child then closes the
//! caller's descriptors, so that a shell that reads all output of `ceph-mon`, as in `$(...)`, can continue.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::exit::{Exit, Failed};

/// Environment variable that marks the background process.
const DETACHED_VARIABLE: &str = "MONCLUSTER_DETACHED";
/// The line that the background process writes to stdout once it is serving.
const READY: &str = "ready";

/// Returns whether this is the background process.
pub fn is_detached() -> bool {
    std::env::var_os(DETACHED_VARIABLE).is_some()
}

/// Leaves the caller's session, so that closing the terminal does not stop the monitor.
pub fn leave_session() {
    // Fails if the process already has its own session.
    let _left = rustix::process::setsid();
}

/// Starts the background process, and returns once it is serving. If it exits first, this process exits with its
/// code.
pub fn detach() -> Result<Exit, Failed> {
    let failed = |what: &str, error: std::io::Error| Failed::new(Exit::Failure, format!("{what}: {error}"));
    let program = std::env::current_exe().map_err(|error| failed("cannot find the mon executable", error))?;
    let mut arguments = std::env::args_os();
    let mut command = Command::new(program);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    command.args(arguments).env(DETACHED_VARIABLE, "1").stdin(Stdio::null()).stdout(Stdio::piped());
    let mut child = command.spawn().map_err(|error| failed("cannot start in the background", error))?;
    let mut line = String::new();
    if let Some(stdout) = child.stdout.take() {
        // An unreadable line counts as empty, and the child's exit code is reported instead.
        let _unreadable = BufReader::new(stdout).read_line(&mut line);
    }
    if line.trim() == READY {
        return Ok(Exit::Success);
    }
    let status = child.wait().map_err(|error| failed("cannot wait for the background process", error))?;
    let code = status.code().unwrap_or(Exit::Failure as i32);
    // The child has printed the reason to the shared stderr.
    std::process::exit(code);
}

/// Notifies the parent that this process is serving, and closes the caller's terminal and pipes.
pub fn report_ready() {
    if !is_detached() {
        return;
    }
    // The parent may have exited.
    let _closed = writeln!(std::io::stdout(), "{READY}");
    let dev_null = std::fs::OpenOptions::new().write(true).open("/dev/null");
    let redirected = dev_null.and_then(|dev_null| {
        rustix::stdio::dup2_stderr(&dev_null)?;
        Ok(rustix::stdio::dup2_stdout(&dev_null)?)
    });
    if let Err(error) = redirected {
        tracing::warn!(
            "cannot close the caller's output: {error}; a shell that reads all of it waits until this monitor exits"
        );
    }
}

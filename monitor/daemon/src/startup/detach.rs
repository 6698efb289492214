//! Runs in the background, as `ceph-mon` does without `-f`. The process starts itself again with the same arguments,
//! and waits until the new one serves, so that the caller's next command finds a monitor. The new process then closes
//! everything that it has from the caller. So a shell that reads all output of `ceph-mon`, as in `$(...)`, can
//! continue.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use crate::startup::exit::{Exit, Failed};

/// Environment variable of the process in the background.
const MARK: &str = "MONCLUSTER_DETACHED";
/// The line that it writes to stdout when it serves.
const READY: &str = "ready";

/// Whether this process is the one in the background.
pub fn is_detached() -> bool {
    std::env::var_os(MARK).is_some()
}

/// Leaves the caller's session, so that closing the terminal does not end the monitor.
pub fn leave_session() {
    // Fails where it was left already.
    let _left = rustix::process::setsid();
}

/// Starts the process in the background; returns once it serves, or with the code that it ended with.
pub fn detach() -> Result<Exit, Failed> {
    let failed = |what: &str, error: std::io::Error| Failed::new(Exit::Failure, format!("{what}: {error}"));
    let program = std::env::current_exe().map_err(|error| failed("cannot find my own program", error))?;
    let mut arguments = std::env::args_os();
    let mut command = Command::new(program);
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    command.args(arguments).env(MARK, "1").stdin(Stdio::null()).stdout(Stdio::piped());
    let mut child = command.spawn().map_err(|error| failed("cannot start in the background", error))?;
    let mut line = String::new();
    if let Some(stdout) = child.stdout.take() {
        // An unreadable line is an empty one: the child's exit code says the rest.
        let _unreadable = BufReader::new(stdout).read_line(&mut line);
    }
    if line.trim() == READY {
        return Ok(Exit::Success);
    }
    let status = child.wait().map_err(|error| failed("lost the process in the background", error))?;
    let code = status.code().unwrap_or(Exit::Failure as i32);
    // It has printed the reason on stderr, which both share.
    std::process::exit(code);
}

/// Tells the waiting process that this one serves, and closes the caller's terminal and pipes.
pub fn report_ready() {
    if !is_detached() {
        return;
    }
    // Nobody may be waiting any more.
    let _closed = writeln!(std::io::stdout(), "{READY}");
    let nowhere = std::fs::OpenOptions::new().write(true).open("/dev/null");
    let let_go = nowhere.and_then(|nowhere| {
        rustix::stdio::dup2_stderr(&nowhere)?;
        Ok(rustix::stdio::dup2_stdout(&nowhere)?)
    });
    if let Err(error) = let_go {
        tracing::warn!(
            "cannot close the caller's output: {error}; a shell that reads all of it waits until this monitor ends"
        );
    }
}

//! The processes of a development cluster. They outlive the command that started them, and are found through their
//! PID files.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::str::FromStr;
use std::time::{Duration, Instant};

use rustix::process::{Pid, kill_process};

use crate::dev::cluster::{Cluster, Member};
use crate::dev::files::file_error;
use mon_daemon::exit::{Exit, Failed};

/// The signals that tests send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Signal {
    Kill,
    Stop,
    Cont,
    Term,
}

impl std::fmt::Display for Signal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Kill => "KILL",
            Self::Stop => "STOP",
            Self::Cont => "CONT",
            Self::Term => "TERM",
        })
    }
}

impl FromStr for Signal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let upper = text.to_ascii_uppercase();
        match upper.strip_prefix("SIG").unwrap_or(&upper) {
            "KILL" => Ok(Self::Kill),
            "STOP" => Ok(Self::Stop),
            "CONT" => Ok(Self::Cont),
            "TERM" => Ok(Self::Term),
            _ => Err("use KILL, STOP, CONT or TERM".into()),
        }
    }
}

/// Starts a member in its own process group, so that Ctrl-C in the terminal does not reach it.
pub(crate) fn start(cluster: &Cluster, member: &Member) -> Result<Child, Failed> {
    let stderr_path = cluster.stderr(member);
    let stderr =
        std::fs::File::create(&stderr_path).map_err(|error| file_error("write", &stderr_path, &error))?;
    let program = std::env::current_exe()
        .map_err(|error| Failed::new(Exit::Failure, format!("cannot find the mon executable: {error}")))?;
    let child = Command::new(&program)
        .args(["ceph-mon", "--id", &member.name, "--foreground", "--conf"])
        .arg(cluster.conf())
        .current_dir(&cluster.folder)
        .env_remove("CEPH_ARGS")
        .env_remove("CEPH_KEYRING")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(stderr)
        .process_group(0)
        .spawn()
        .map_err(|error| {
            let message =
                format!("cannot start {}: {error}; stop other processes, then try again", program.display());
            Failed::new(Exit::Failure, message)
        })?;
    let pid_file = cluster.pid_file(member);
    std::fs::write(&pid_file, format!("{}\n", child.id()))
        .map_err(|error| file_error("write", &pid_file, &error))?;
    Ok(child)
}

/// Returns the member's PID if it is running.
pub(crate) fn running_pid(cluster: &Cluster, member: &Member) -> Option<Pid> {
    let text = std::fs::read_to_string(cluster.pid_file(member)).ok()?;
    let number: i32 = text.trim().parse().ok()?;
    let proc = Path::new("/proc").join(number.to_string());
    // The PID may have been reused by another program.
    let line = std::fs::read(proc.join("cmdline")).ok()?;
    let conf = cluster.conf();
    let conf = conf.as_os_str().as_encoded_bytes();
    let arguments: Vec<&[u8]> = line.split(|byte| *byte == 0).collect();
    // A process that has just started has no command line yet.
    let is_member =
        line.is_empty() || arguments.contains(&conf) && arguments.contains(&member.name.as_bytes());
    let stat = std::fs::read_to_string(proc.join("stat")).ok()?;
    let is_zombie = stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with('Z'));
    // The state is that of the main thread. Ports and locks are held until the last thread has exited.
    let dead = is_zombie && std::fs::read_dir(proc.join("task")).ok()?.count() <= 1;
    if is_member && !dead { Pid::from_raw(number) } else { None }
}

/// Sends a signal to a member that must be running.
pub(crate) fn signal(cluster: &Cluster, member: &Member, signal: Signal) -> Result<(), Failed> {
    let Some(pid) = running_pid(cluster, member) else {
        return Err(Failed::new(
            Exit::Failure,
            format!(
                "mon.{} is not running; `mon dev up --dir {}` starts it",
                member.name,
                cluster.folder.display()
            ),
        ));
    };
    let number = match signal {
        Signal::Kill => rustix::process::Signal::KILL,
        Signal::Stop => rustix::process::Signal::STOP,
        Signal::Cont => rustix::process::Signal::CONT,
        Signal::Term => rustix::process::Signal::TERM,
    };
    kill_process(pid, number)
        .map_err(|error| Failed::new(Exit::Failure, format!("cannot signal mon.{}: {error}", member.name)))
}

/// Waits until all `members` have exited, and returns those still running at the timeout.
pub(crate) fn wait_for_exit<'a>(
    cluster: &Cluster,
    members: &'a [Member],
    timeout: Duration,
) -> Vec<&'a Member> {
    let deadline = Instant::now() + timeout;
    loop {
        let left: Vec<_> = members.iter().filter(|member| running_pid(cluster, member).is_some()).collect();
        if left.is_empty() || Instant::now() >= deadline {
            return left;
        }
        std::thread::sleep(POLL_INTERVAL); // allowed: polls another process, with a deadline
    }
}

/// Waits for killed members to exit. A process that hangs in the kernel still holds its ports and its store.
pub(crate) fn expect_exit(cluster: &Cluster, members: &[Member]) -> Result<(), Failed> {
    let Some(member) = wait_for_exit(cluster, members, Duration::from_secs(30)).pop() else {
        return Ok(());
    };
    let message =
        format!("mon.{} was killed and has not exited yet; check its disk, then try again", member.name);
    Err(Failed::new(Exit::Failure, message))
}

/// Interval of process state checks.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

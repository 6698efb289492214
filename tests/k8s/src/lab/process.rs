//! Background processes. Each is identified by its process ID and start time, so that a reused ID is never
//! signalled.

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

/// Starts a program in a network namespace and its own process group, with its output in `log/NAME.log`. Uses
/// `nsenter`, because `ip netns exec` also creates a mount namespace, in which containerd would not see the volumes
/// that the kubelet mounts.
pub(super) fn start(folder: &Path, namespace: &str, name: &str, program: &mut Command) -> Result<()> {
    let log = File::options().create(true).append(true).open(folder.join(format!("log/{name}.log")))?;
    let mut command = Command::new("nsenter");
    command.arg(format!("--net=/run/netns/{namespace}")).arg(program.get_program()).args(program.get_args());
    let child = command
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0)
        .spawn()
        .with_context(|| format!("cannot start {name}"))?;
    let birth = start_time(child.id()).with_context(|| format!("{name} exited immediately"))?;
    fs::write(folder.join(format!("{name}.pid")), format!("{} {birth}", child.id()))?;
    Ok(())
}

/// Returns whether the program that was started under this name is still running.
pub(super) fn is_running(folder: &Path, name: &str) -> bool {
    pid(&folder.join(format!("{name}.pid"))).is_some()
}

/// Kills a program with its process group.
pub(super) fn kill(folder: &Path, name: &str) {
    kill_recorded(&folder.join(format!("{name}.pid")));
}

/// Kills the process group that a PID file names.
pub(super) fn kill_recorded(file: &Path) {
    if let Some(pid) = pid(file) {
        // It may exit at this very moment.
        let _ = kill_process_group(pid, Signal::KILL);
    }
}

/// Kills every process of `program` that has an argument starting with `prefix`.
pub(super) fn kill_by_argument(program: &str, prefix: &str) -> Result<()> {
    for entry in fs::read_dir("/proc")?.flatten() {
        let Some(number) = entry.file_name().to_str().and_then(|name| name.parse::<i32>().ok()) else {
            continue;
        };
        let line = fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let words: Vec<_> = line.split(|byte| *byte == 0).map(String::from_utf8_lossy).collect();
        let matches = words.first().is_some_and(|first| first.contains(program))
            && words.iter().any(|word| word.starts_with(prefix));
        if let (true, Some(pid)) = (matches, Pid::from_raw(number)) {
            let _ = kill_process(pid, Signal::KILL);
        }
    }
    Ok(())
}

/// Returns the process that a PID file names, if it still runs.
pub(super) fn pid(file: &Path) -> Option<Pid> {
    let text = fs::read_to_string(file).ok()?;
    let (number, recorded) = text.split_once(' ')?;
    let number: u32 = number.parse().ok()?;
    (start_time(number)? == recorded).then(|| Pid::from_raw(i32::try_from(number).ok()?)).flatten()
}

/// Returns the start time of a process in kernel ticks, or `None` if it is gone or a zombie.
fn start_time(number: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{number}/stat")).ok()?;
    // The name, in parentheses, may hold anything. The state and 18 more fields come before the start time.
    let mut fields = stat.rsplit_once(") ")?.1.split(' ');
    let state = fields.next()?;
    // The state is that of its first thread; others may still hold ports.
    let has_threads = fs::read_dir(format!("/proc/{number}/task")).ok()?.count() > 1;
    (has_threads || !matches!(state, "Z" | "X")).then(|| fields.nth(18).map(str::to_owned)).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reused_pid_does_not_count_as_running() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a.pid");
        let us = std::process::id();
        fs::write(&file, format!("{us} {}", start_time(us).unwrap())).unwrap();
        assert!(is_running(folder.path(), "a"));
        fs::write(&file, format!("{us} 1")).unwrap();
        assert!(!is_running(folder.path(), "a"));
        assert!(!is_running(folder.path(), "b"));
    }
}

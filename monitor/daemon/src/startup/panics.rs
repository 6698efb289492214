//! Panic handling. A panic usually means a broken invariant.
//!
//! A panic in a network or HTTP task only aborts that task. Without the event loop (the main thread), the store's
//! writer, its flusher or a job, a monitor would look alive but do nothing. A panic there exits the process with a
//! dedicated code.

use std::panic::PanicHookInfo;

use crate::exit::Exit;
use crate::logging;
use crate::startup::crash;

/// Threads without which the monitor cannot work.
const VITAL: [&str; 4] = ["main", "store-writer", "store-flusher", "mon-job"];

/// Installs a hook that exits silently when stdout is a closed pipe (`mon dev status | head`), where `println!`
/// would panic. The exit code is 1, because the command has not finished its work or its checks.
pub fn exit_on_broken_pipe() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let message = info.payload_as_str().unwrap_or_default();
        if message.starts_with("failed printing to stdout") {
            std::process::exit(Exit::Failure as i32);
        }
        before(info);
    }));
}

/// Installs a hook that logs panics, and exits if the process cannot continue.
pub fn install_hook() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        tracing::error!("{}; report it, with this log", in_one_line(info));
        before(info);
        if let Some(exit) = exit_code_for(std::thread::current().name()) {
            crash::report(&in_one_line(info));
            logging::exit(exit);
        }
    }));
}

/// Returns the exit code after a panic in this thread, or `None` if the process continues.
fn exit_code_for(thread: Option<&str>) -> Option<Exit> {
    thread.is_some_and(|name| VITAL.contains(&name)).then_some(Exit::Invariant)
}

/// Formats the panic's location and message as one line.
fn in_one_line(info: &PanicHookInfo<'_>) -> String {
    info.to_string().lines().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Environment variable with the name of the thread in which the child process panics.
    const THREAD: &str = "MON_TEST_PANIC_IN";

    /// The child process of the test below.
    #[test]
    fn panic_in_child_process() {
        let Ok(name) = std::env::var(THREAD) else { return };
        tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr).init();
        install_hook();
        let ended = std::thread::Builder::new().name(name).spawn(|| panic!("two\nlines")).unwrap().join();
        assert!(ended.is_err());
    }

    #[test]
    fn panic_is_logged_and_exits_only_in_vital_threads() {
        for (thread, code) in [("store-writer", 41), ("store-flusher", 41), ("main", 41), ("mon-worker", 0)] {
            let output = Command::new(std::env::current_exe().unwrap())
                .args(["startup::panics::tests::panic_in_child_process", "--exact", "--nocapture"])
                .env(THREAD, thread)
                .output()
                .unwrap();
            let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(code), "{thread}: {stderr}");
            let line = stderr.lines().find(|line| line.contains("ERROR")).unwrap_or_default();
            assert!(line.contains("two lines; report it"), "{thread}: {stderr}");
        }
    }
}

//! Handling of panics: usually an assumption of the program is wrong.
//!
//! A panic in a task of the network or of the HTTP endpoint ends only that task. Without the event loop (the main
//! thread), the store's writer, its flusher or a job, a monitor would look alive and do nothing. So a panic there ends the process, with
//! its own exit code.

use std::panic::PanicHookInfo;

use crate::startup::exit::Exit;

/// Threads that a monitor cannot do without.
const VITAL: [&str; 4] = ["main", "store-writer", "store-flusher", "mon-job"];

/// From now on the process ends silently when the reader of its output has closed it (`mon dev status | head`), where
/// `println!` would panic.
pub fn end_with_the_reader() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let said = info.payload_as_str().unwrap_or_default();
        if said.starts_with("failed printing to stdout") {
            std::process::exit(Exit::Success as i32);
        }
        before(info);
    }));
}

/// From now on panics are logged, and end the process where it cannot continue.
pub fn watch() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        tracing::error!("{}; report it, with this log", in_one_line(info));
        before(info);
        if let Some(exit) = exit_of(std::thread::current().name()) {
            std::process::exit(exit as i32);
        }
    }));
}

/// The exit code after a panic in this thread; none if the process continues.
fn exit_of(thread: Option<&str>) -> Option<Exit> {
    thread.is_some_and(|name| VITAL.contains(&name)).then_some(Exit::Invariant)
}

/// Where, and what was said.
fn in_one_line(info: &PanicHookInfo<'_>) -> String {
    info.to_string().lines().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Set in the process that panics, to the thread that it is to do it in.
    const THREAD: &str = "MON_TEST_PANIC_IN";

    /// The other half of the test below.
    #[test]
    fn panic_if_told_to() {
        let Ok(name) = std::env::var(THREAD) else { return };
        tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr).init();
        watch();
        let ended = std::thread::Builder::new().name(name).spawn(|| panic!("two\nlines")).unwrap().join();
        assert!(ended.is_err());
    }

    #[test]
    fn a_panic_is_logged_and_ends_what_cannot_go_on() {
        for (thread, code) in [("store-writer", 41), ("store-flusher", 41), ("main", 41), ("mon-worker", 0)] {
            let output = Command::new(std::env::current_exe().unwrap())
                .args(["startup::panics::tests::panic_if_told_to", "--exact", "--nocapture"])
                .env(THREAD, thread)
                .output()
                .unwrap();
            let said = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(code), "{thread}: {said}");
            let line = said.lines().find(|line| line.contains("ERROR")).unwrap_or_default();
            assert!(line.contains("two lines; report it"), "{thread}: {said}");
        }
    }
}

//! Waits for a started monitor to join the quorum.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::local::Local;
use super::quorum::{self, Quorum};
use super::systemd::Setup;
use crate::dev::admin_socket;

pub(super) const SOCKET_TIMEOUT: Duration = Duration::from_secs(5);
/// The monitor must stay in the quorum for this long. A ceph-mon notices only after 10 s that its leader has dropped it.
const STABLE_TIME: Duration = Duration::from_secs(12);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// systemd reports a unit as started before it has run the program.
const EXEC_TIME: Duration = Duration::from_secs(5);
/// How long the first store sync may postpone the timeout.
const SYNC_TIME_MAX: Duration = Duration::from_secs(3600);

/// Waits until one process of the setup's program has stayed in the quorum, or without one has kept running.
pub(super) fn wait(
    local: &Local,
    setup: Setup,
    quorum: Option<&Quorum>,
    timeout: Duration,
) -> Result<(), String> {
    let (name, program, start) = (local.name.as_str(), setup.program(), Instant::now());
    let logs = format!("see `journalctl -u {}` and the monitor's log", setup.unit(name));
    let (mut first, mut last_state, mut joined, mut sync) = (None, String::new(), None, FirstSync::default());
    loop {
        match setup.process(name) {
            Some((_, other)) if other != program => {
                return Err(format!("{} runs {other}: see `systemctl cat`", setup.unit(name)));
            }
            Some((pid, _)) if *first.get_or_insert(pid) == pid => {}
            None if first.is_none() && start.elapsed() < EXEC_TIME => {}
            Some(_) | None => return Err(format!("{program} has exited: {logs}")),
        }
        // A monitor also serves without its socket.
        let socket = first.and_then(|pid| local.admin_socket(pid)).filter(|socket| socket.exists());
        let status =
            socket.as_ref().and_then(|it| admin_socket::query(it, "mon_status", SOCKET_TIMEOUT).ok());
        let status = status.unwrap_or_default();
        let state = status["state"].as_str().unwrap_or_default();
        if state != last_state && !state.is_empty() {
            println!("mon.{name} is {state}");
        }
        sync.observe(&status, start.elapsed());
        let is_in = quorum.is_none_or(|quorum| {
            (socket.is_none() || ["leader", "peon"].contains(&state))
                && quorum
                    .query("quorum_status")
                    .is_ok_and(|all| quorum::members(&all).contains(&(name, true)))
        });
        joined = is_in.then(|| joined.unwrap_or_else(Instant::now));
        if joined.is_some_and(|since| since.elapsed() >= STABLE_TIME) {
            return Ok(());
        }
        if !is_in && start.elapsed() >= sync.end + timeout {
            return Err(format!(
                "{program} has not joined the quorum within {} s: {logs}",
                timeout.as_secs()
            ));
        }
        last_state = state.into();
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The first store sync, which the timeout does not count. A monitor that is too slow for its quorum syncs again and again.
#[derive(Debug, Default)]
struct FirstSync {
    /// When it was last seen, since the start. Zero before it has begun.
    end: Duration,
    /// Tells two syncs apart if no other state was seen between them.
    cookie: Option<u64>,
    is_over: bool,
}

impl FirstSync {
    /// Takes the output of `mon_status`, which is null if the monitor has not answered.
    fn observe(&mut self, status: &Value, elapsed: Duration) {
        let Some(state) = status["state"].as_str() else { return };
        let cookie = status["sync"]["sync_cookie"].as_u64().filter(|cookie| *cookie != 0);
        self.cookie = self.cookie.or(cookie);
        if state != "synchronizing" || cookie.is_some() && cookie != self.cookie {
            self.is_over = !self.end.is_zero();
        } else if !self.is_over {
            self.end = elapsed.min(SYNC_TIME_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns by how many seconds the timeout is postponed after these answers, one per second.
    fn postponed(answers: impl IntoIterator<Item = Value>) -> u64 {
        let mut sync = FirstSync::default();
        (1..).zip(answers).for_each(|(secs, status)| sync.observe(&status, Duration::from_secs(secs)));
        sync.end.as_secs()
    }

    #[test]
    fn only_the_first_sync_postpones_the_timeout() {
        let sync = |cookie: u64| json!({"state": "synchronizing", "sync": {"sync_cookie": cookie}});
        let probing = || json!({"state": "probing"});
        assert_eq!(postponed([probing(), probing()]), 0);
        assert_eq!(postponed([probing(), sync(0), sync(7), Value::Null, sync(7), probing()]), 5);
        assert_eq!(postponed([sync(7), probing(), sync(0), sync(8)]), 1);
        assert_eq!(postponed([sync(7), sync(7), sync(8), sync(0), sync(9)]), 2);
        assert_eq!(postponed(vec![sync(7); 4000]), 3600);
    }
}

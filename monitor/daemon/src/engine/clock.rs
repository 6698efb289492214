//! The host's clocks. This is the only place that reads them for the core.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use mon_core::now::Now;
use mon_types::time::UTime;
use tokio::time::Instant;

/// Monotonic time is counted from the creation of the clock.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    start: Instant,
}

impl Clock {
    pub fn new() -> Self {
        Self { start: Instant::now() }
    }

    pub fn now(&self) -> Now {
        // A time before 1970 counts as 1970. Nothing computed from it would be right anyway, and the check for clock
        // skew reports it.
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Now { mono: self.mono(), wall: UTime::from_duration(wall) }
    }

    /// Returns the monotonic time only.
    pub fn mono(&self) -> Duration {
        self.start.elapsed()
    }

    /// Converts a monotonic time to an `Instant`.
    pub fn instant(&self, mono: Duration) -> Instant {
        self.start + mono
    }
}

/// Waits for the deadline, or forever if there is none.
pub(crate) async fn sleep_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

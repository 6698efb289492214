//! The clock: the system's, or that of a simulated cluster.
//!
//! Deadlines are computed from timestamps in the status, which an operator on another node may have written. If
//! this node's clock is skewed against the API server's, the API server's is used, so that no deadline expires
//! early.

use std::sync::atomic::{AtomicI64, Ordering};

use jiff::fmt::rfc2822;
use jiff::{SignedDuration, Timestamp};
use kube::client::Body;
use tokio::time::{Duration, Instant, timeout};

/// Seconds by which the system clock is ahead of the API server's.
static CLOCK_SKEW_S: AtomicI64 = AtomicI64::new(0);

/// A smaller skew is ignored: a response takes time, and its `Date` header has whole seconds.
const TOLERANCE_S: i64 = 10;

/// Timeout of the request. A slower response is useless for measuring skew.
const SKEW_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// Source of the current time.
#[derive(Debug, Clone, Copy)]
pub enum Clock {
    /// The system clock, corrected for skew against the API server.
    System,
    /// Starts at a given time and follows tokio's clock, which a test may have paused.
    Simulated {
        /// Start time on tokio's clock.
        began: Instant,
        /// Wall-clock time at the start.
        at: Timestamp,
    },
}

impl Clock {
    /// Creates a clock that starts at `at` and advances with tokio's.
    pub fn simulated(at: Timestamp) -> Self {
        Self::Simulated { began: Instant::now(), at }
    }

    /// Returns the current time.
    pub fn now(&self) -> Timestamp {
        match self {
            Self::System => {
                let ahead = SignedDuration::from_secs(CLOCK_SKEW_S.load(Ordering::Relaxed));
                Timestamp::now().checked_sub(ahead).unwrap_or(Timestamp::MAX)
            }
            Self::Simulated { began, at } => {
                let passed = SignedDuration::try_from(began.elapsed()).unwrap_or(SignedDuration::MAX);
                at.checked_add(passed).unwrap_or(Timestamp::MAX)
            }
        }
    }
}

/// Measures the skew between the system clock and the API server's. Without a response, the last value is kept.
pub(crate) async fn measure_skew(client: &kube::Client) {
    let Ok(request) = http::Request::get("/version").body(Body::empty()) else { return };
    let Ok(Ok(answer)) = timeout(SKEW_CHECK_TIMEOUT, client.send(request)).await else { return };
    let date = answer.headers().get(http::header::DATE).and_then(|date| date.to_str().ok());
    let Some(ahead) = date.and_then(|date| seconds_ahead(Timestamp::now(), date)) else { return };
    let before = CLOCK_SKEW_S.swap(ahead, Ordering::Relaxed);
    if before == 0 && ahead != 0 {
        tracing::warn!("this node's clock is {ahead} s ahead of the API server's, which is used instead");
    }
}

/// Returns the seconds by which `now` is ahead of a `Date` header, or zero if that is within the tolerance.
fn seconds_ahead(now: Timestamp, date: &str) -> Option<i64> {
    let ahead = now.as_second() - rfc2822::parse(date).ok()?.timestamp().as_second();
    Some(if ahead.abs() < TOLERANCE_S { 0 } else { ahead })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_skew_is_detected() {
        let date = "Thu, 01 Jan 2026 12:00:00 GMT";
        for (now, ahead) in [
            ("2026-01-01T12:00:03Z", 0),
            ("2026-01-01T11:59:55Z", 0),
            ("2026-01-01T12:10:00Z", 600),
            ("2026-01-01T11:00:00Z", -3600),
        ] {
            assert_eq!(seconds_ahead(now.parse().unwrap(), date), Some(ahead), "{now}");
        }
        assert_eq!(seconds_ahead(Timestamp::now(), "yesterday"), None);
    }
}

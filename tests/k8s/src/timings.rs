//! Measured times and their targets.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, ensure};

/// No shorter time fails a scenario. ceph-mon's failover takes 15 s.
const LIMIT_MIN: Duration = Duration::from_secs(10);

/// Measurements of a run. A shared machine may be slow, so a missed target is only marked. A time of more than twice
/// its target fails the scenario.
#[derive(Debug, Default)]
pub(crate) struct Timings {
    lines: Mutex<Vec<Line>>,
    failures: Mutex<Vec<String>>,
}

#[derive(Debug)]
struct Line {
    what: String,
    measured: String,
    target: String,
    is_over: bool,
}

impl Timings {
    /// Records a duration.
    pub(crate) fn time(&self, what: &str, measured: Duration, target: Duration) {
        let text = |time: Duration| {
            if time < Duration::from_secs(10) {
                format!("{:.2} s", time.as_secs_f64())
            } else {
                format!("{} s", time.as_secs())
            }
        };
        self.add(what, text(measured), format!("<= {}", text(target)), measured > target);
        let limit = LIMIT_MIN.max(target * 2);
        if measured > limit {
            let failure = format!("{what}: {}, over the limit of {}", text(measured), text(limit));
            self.failures.lock().unwrap_or_else(PoisonError::into_inner).push(failure);
        }
    }

    /// Fails if a time since the last call was over its limit.
    pub(crate) fn check(&self) -> Result<()> {
        let failures = std::mem::take(&mut *self.failures.lock().unwrap_or_else(PoisonError::into_inner));
        ensure!(failures.is_empty(), "{}", failures.join("; "));
        Ok(())
    }

    /// Records a number.
    pub(crate) fn number(&self, what: &str, measured: f64, target: f64, unit: &str) {
        self.add(what, format!("{measured:.1} {unit}"), format!("<= {target} {unit}"), measured > target);
    }

    fn add(&self, what: &str, measured: String, target: String, is_over: bool) {
        let line = Line { what: what.to_owned(), measured, target, is_over };
        println!("    {}: {} (target {})", line.what, line.measured, line.target);
        self.lines.lock().unwrap_or_else(PoisonError::into_inner).push(line);
    }

    pub(crate) fn print(&self) {
        let lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        if lines.is_empty() {
            return;
        }
        println!("\n{:<58} {:>12} {:>14}", "timing", "measured", "target");
        for line in lines.iter() {
            let mark = if line.is_over { "  over" } else { "" };
            println!("{:<58} {:>12} {:>14}{mark}", line.what, line.measured, line.target);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_far_over_its_target_fails_only_its_own_scenario() {
        let timings = Timings::default();
        for (measured, target, passes) in [(15, 1, false), (3, 1, true), (25, 10, false), (60, 45, true)] {
            timings.time("gap", Duration::from_secs(measured), Duration::from_secs(target));
            assert_eq!(timings.check().is_ok(), passes, "{measured} s of {target} s");
        }
    }
}

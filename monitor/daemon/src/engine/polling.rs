//! Busy polling: keeps the event loop awake between the steps of a write, while writes follow each other closely.
//!
//! A write is handed between threads about ten times. Waking an idle CPU takes as long as the work that it is woken
//! for, especially in a virtual machine.

use std::time::Duration;

use tokio::time::Instant;

/// Uses recent wait times to decide whether to busy-poll during the next wait.
#[derive(Debug)]
pub struct Polling {
    /// Maximum polling time per wait; zero disables polling.
    poll_time: Duration,
    /// Rises with each short wait, and falls with each long one.
    credit: u32,
    last_sync: Option<Instant>,
    /// The end and the length of the last backoff.
    backoff: Option<(Instant, Duration)>,
    /// Number of yields that returned quickly since the last backoff.
    quick_returns: u32,
}

/// Polling is limited to this time after a synced write. Reads and daemon reports are not worth a CPU.
const AFTER_SYNC: Duration = Duration::from_millis(20);
/// Minimum credit for polling. A quorum that writes only occasionally never has this many short waits in a row.
const CREDIT_MIN: u32 = 16;
const CREDIT_MAX: u32 = 64;
const LONG_WAIT_COST: u32 = 4;
/// A yield that takes this long means that another thread used a whole time slice. A sleeping thread would have
/// preempted it.
const SLOW_YIELD: Duration = Duration::from_micros(2500);
const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// After this many quick yields, a slow one counts as an exception and the backoff restarts at its minimum.
const QUICK_RETURNS: u32 = 32;

/// Returns whether a cgroup quota allows fewer CPUs than the process may run on. Polling would use up the quota, and the kernel would
/// then throttle the whole monitor for the rest of the period.
pub(crate) fn has_cpu_quota() -> bool {
    let allowed = std::thread::available_parallelism().map_or(usize::MAX, std::num::NonZero::get);
    rustix::thread::sched_getaffinity(None).is_ok_and(|cpus| allowed < cpus.count() as usize)
}

impl Polling {
    pub fn new(longest: Duration) -> Self {
        Self { poll_time: longest, credit: 0, last_sync: None, backoff: None, quick_returns: 0 }
    }

    /// Records that a synced write was queued.
    pub fn record_sync(&mut self, now: Instant) {
        self.last_sync = Some(now);
    }

    /// Polls until `is_ready` is true, or until sleeping is the better choice. Yields to other tasks and threads.
    pub async fn poll_until(&mut self, start: Instant, is_ready: impl Fn() -> bool) {
        let mut now = start;
        while self.is_worthwhile(start, now) {
            tokio::task::yield_now().await;
            if is_ready() {
                return;
            }
            let before = Instant::now();
            std::thread::yield_now();
            now = Instant::now();
            self.record_yield(now - before, now);
        }
    }

    /// Records how long the event loop was idle.
    pub fn record_wait(&mut self, time: Duration) {
        self.credit = match time < self.poll_time {
            true => CREDIT_MAX.min(self.credit + 1),
            false => self.credit.saturating_sub(LONG_WAIT_COST),
        };
    }

    fn is_worthwhile(&self, start: Instant, now: Instant) -> bool {
        self.credit >= CREDIT_MIN
            && now < start + self.poll_time
            && self.last_sync.is_some_and(|at| now < at + AFTER_SYNC)
            && self.backoff.is_none_or(|(end, _)| end <= now)
    }

    /// Records how long a yield took, and backs off after a slow one. Next to busy programs, polling without
    /// backoff made writes twenty times slower.
    fn record_yield(&mut self, time: Duration, now: Instant) {
        if time < SLOW_YIELD {
            self.quick_returns = self.quick_returns.saturating_add(1);
            return;
        }
        let again = self.backoff.filter(|_| self.quick_returns < QUICK_RETURNS);
        let length = again.map_or(BACKOFF_MIN, |(_, length)| BACKOFF_MAX.min(4 * length));
        (self.backoff, self.quick_returns) = (Some((now + length, length)), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: Duration = Duration::from_micros(600);
    const SHORT: Duration = Duration::from_micros(100);

    fn writing(longest: Duration, now: Instant) -> Polling {
        let mut polling = Polling::new(longest);
        (0..100).for_each(|_| polling.record_wait(SHORT));
        polling.record_sync(now);
        polling
    }

    #[test]
    fn polls_briefly_and_only_after_writes() {
        let now = Instant::now();
        let polling = writing(LONGEST, now);
        assert!(polling.is_worthwhile(now, now + SHORT));
        assert!(!polling.is_worthwhile(now, now + LONGEST));
        assert!(!polling.is_worthwhile(now + AFTER_SYNC, now + AFTER_SYNC));
        assert!(!writing(Duration::ZERO, now).is_worthwhile(now, now));
    }

    #[test]
    fn does_not_poll_with_a_slow_disk_or_an_idle_cluster() {
        let now = Instant::now();
        let mut polling = writing(LONGEST, now);
        for round in 0..200 {
            (0..3).for_each(|_| polling.record_wait(SHORT));
            assert!(round < 50 || !polling.is_worthwhile(now, now), "{round}");
            polling.record_wait(2 * LONGEST);
        }
    }

    #[test]
    fn backoff_grows_under_cpu_contention_and_resets_afterwards() {
        let mut now = Instant::now();
        let mut polling = writing(LONGEST, now);
        for (quick, millis) in
            [(0, 10), (1, 40), (0, 160), (3, 640), (0, 2000), (0, 2000), (QUICK_RETURNS, 10)]
        {
            (0..quick).for_each(|_| polling.record_yield(SHORT, now));
            polling.record_yield(SLOW_YIELD, now);
            now += Duration::from_millis(millis);
            polling.record_sync(now);
            assert!(
                !polling.is_worthwhile(now - SHORT, now - SHORT) && polling.is_worthwhile(now, now),
                "{millis}"
            );
        }
    }
}

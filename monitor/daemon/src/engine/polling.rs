//! Keeps the event loop awake between the steps of a write, while writes follow each other closely.
//!
//! A write passes from thread to thread about ten times. A processor that has gone to sleep meanwhile takes as long to wake
//! as the work that it is woken for, most of all in a virtual machine.

use std::time::Duration;

use tokio::time::Instant;

/// Learns from the last waits whether the next is worth staying awake for.
#[derive(Debug)]
pub struct Polling {
    /// Zero: never.
    longest: Duration,
    /// Rises with each short wait, and falls with each long one.
    credit: u32,
    last_sync: Option<Instant>,
    /// The end and the length of the last pause.
    pause: Option<(Instant, Duration)>,
    /// How often the processor came back quickly since then.
    quick_returns: u32,
}

/// Only so long after a write: reads and the reports of daemons are not worth a processor.
const AFTER_SYNC: Duration = Duration::from_millis(20);
/// A quorum that writes now and then never has so many short waits in a row.
const CREDIT_MIN: u32 = 16;
const CREDIT_MAX: u32 = 64;
const LONG_WAIT_COST: u32 = 4;
/// Who keeps the processor for so long has work for a whole turn. A thread that sleeps would have interrupted it.
const BUSY_TURN: Duration = Duration::from_micros(2500);
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// After so many quick returns a slow one is an exception.
const QUICK_RETURNS: u32 = 32;

/// Whether a cgroup quota allows fewer CPUs than the process may run on. Polling would use up the quota, and the kernel would
/// then throttle the whole monitor for the rest of the period.
pub(crate) fn has_cpu_quota() -> bool {
    let allowed = std::thread::available_parallelism().map_or(usize::MAX, std::num::NonZero::get);
    rustix::thread::sched_getaffinity(None).is_ok_and(|cpus| allowed < cpus.count() as usize)
}

impl Polling {
    pub fn new(longest: Duration) -> Self {
        Self { longest, credit: 0, last_sync: None, pause: None, quick_returns: 0 }
    }

    /// A write is on its way to the disk.
    pub fn syncs(&mut self, now: Instant) {
        self.last_sync = Some(now);
    }

    /// Returns when there is something to do, or when it is better to sleep. Other tasks and threads go first.
    pub async fn until(&mut self, start: Instant, is_ready: impl Fn() -> bool) {
        let mut now = start;
        while self.is_worthwhile(start, now) {
            tokio::task::yield_now().await;
            if is_ready() {
                return;
            }
            let before = Instant::now();
            std::thread::yield_now();
            now = Instant::now();
            self.gave_way(now - before, now);
        }
    }

    /// There was nothing to do for so long.
    pub fn waited(&mut self, time: Duration) {
        self.credit = match time < self.longest {
            true => CREDIT_MAX.min(self.credit + 1),
            false => self.credit.saturating_sub(LONG_WAIT_COST),
        };
    }

    fn is_worthwhile(&self, start: Instant, now: Instant) -> bool {
        self.credit >= CREDIT_MIN
            && now < start + self.longest
            && self.last_sync.is_some_and(|at| now < at + AFTER_SYNC)
            && self.pause.is_none_or(|(end, _)| end <= now)
    }

    /// Beside busy programs, polling without these pauses made writes twenty times as slow.
    fn gave_way(&mut self, time: Duration, now: Instant) {
        if time < BUSY_TURN {
            self.quick_returns = self.quick_returns.saturating_add(1);
            return;
        }
        let again = self.pause.filter(|_| self.quick_returns < QUICK_RETURNS);
        let length = again.map_or(PAUSE_MIN, |(_, length)| PAUSE_MAX.min(4 * length));
        (self.pause, self.quick_returns) = (Some((now + length, length)), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: Duration = Duration::from_micros(600);
    const SHORT: Duration = Duration::from_micros(100);

    fn writing(longest: Duration, now: Instant) -> Polling {
        let mut polling = Polling::new(longest);
        (0..100).for_each(|_| polling.waited(SHORT));
        polling.syncs(now);
        polling
    }

    #[test]
    fn it_polls_for_a_moment_and_only_after_writes() {
        let now = Instant::now();
        let polling = writing(LONGEST, now);
        assert!(polling.is_worthwhile(now, now + SHORT));
        assert!(!polling.is_worthwhile(now, now + LONGEST));
        assert!(!polling.is_worthwhile(now + AFTER_SYNC, now + AFTER_SYNC));
        assert!(!writing(Duration::ZERO, now).is_worthwhile(now, now));
    }

    #[test]
    fn a_slow_disk_or_a_quiet_cluster_is_slept_through() {
        let now = Instant::now();
        let mut polling = writing(LONGEST, now);
        for round in 0..200 {
            (0..3).for_each(|_| polling.waited(SHORT));
            assert!(round < 50 || !polling.is_worthwhile(now, now), "{round}");
            polling.waited(2 * LONGEST);
        }
    }

    #[test]
    fn pauses_grow_beside_a_busy_program_and_shrink_when_it_has_ended() {
        let mut now = Instant::now();
        let mut polling = writing(LONGEST, now);
        for (quick, millis) in
            [(0, 10), (1, 40), (0, 160), (3, 640), (0, 2000), (0, 2000), (QUICK_RETURNS, 10)]
        {
            (0..quick).for_each(|_| polling.gave_way(SHORT, now));
            polling.gave_way(BUSY_TURN, now);
            now += Duration::from_millis(millis);
            polling.syncs(now);
            assert!(
                !polling.is_worthwhile(now - SHORT, now - SHORT) && polling.is_worthwhile(now, now),
                "{millis}"
            );
        }
    }
}

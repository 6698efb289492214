//! Measures the latency of this monitor's fsyncs.

use std::time::Duration;

use crate::effect::WriteId;

/// A disk is slow once every fsync has been slow for this long and this many times.
const SLOW_FOR: Duration = Duration::from_secs(15);
const SLOW_SYNCS: u32 = 3;

#[derive(Debug, Clone, Default)]
pub(super) struct SyncTimes {
    persisted: WriteId,
    /// The synced write that is being timed.
    awaited: Option<WriteId>,
    /// When the disk started this write, or finished the last one.
    since: Duration,
    /// The last two latencies, newest first.
    samples: [Duration; 2],
    /// When the current series of slow fsyncs began, and its length.
    slow: Option<(Duration, u32)>,
}

impl SyncTimes {
    /// Starts timing `last_sync`, the newest fsynced write issued, unless another is being timed.
    pub(super) fn started(&mut self, now: Duration, last_sync: WriteId) {
        if self.awaited.is_none() && last_sync > self.persisted {
            (self.awaited, self.since) = (Some(last_sync), now);
        }
    }

    /// Records a completed write. An fsync of `slow_from` or more is slow. Only one below half of that ends a
    /// series, to avoid flapping.
    pub(super) fn persisted(&mut self, now: Duration, id: WriteId, slow_from: Duration) {
        self.persisted = self.persisted.max(id);
        let Some(awaited) = self.awaited else { return };
        // The time in the queue behind earlier writes does not count.
        let began = std::mem::replace(&mut self.since, now);
        let took = now.saturating_sub(began);
        if id < awaited {
            // Timeouts were extended for that write, and would expire at once without it.
            self.samples[0] = self.samples[0].max(took);
            return;
        }
        (self.awaited, self.samples) = (None, [took, self.samples[0]]);
        if slow_from.is_zero() || took < slow_from / 2 {
            self.slow = None;
        } else if took >= slow_from {
            let (_, count) = self.slow.get_or_insert((began, 0));
            *count = count.saturating_add(1);
        }
    }

    /// Estimates the next fsync's latency from the last two and the one in progress.
    pub(super) fn expected(&self, now: Duration) -> Duration {
        self.samples[0].max(self.samples[1]).max(self.pending(now))
    }

    pub(super) fn is_persisted(&self, write: WriteId) -> bool {
        write <= self.persisted
    }

    pub(super) fn is_slow(&self, now: Duration) -> bool {
        self.pending(now) >= SLOW_FOR
            || self.slow.is_some_and(|(since, count)| count >= SLOW_SYNCS && self.since >= since + SLOW_FOR)
    }

    /// Returns the time since the last fsync, or zero while one is in progress.
    pub(super) fn idle(&self, now: Duration) -> Duration {
        if self.awaited.is_some() { Duration::ZERO } else { now.saturating_sub(self.since) }
    }

    fn pending(&self, now: Duration) -> Duration {
        if self.awaited.is_some() { now.saturating_sub(self.since) } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_stays_when_the_first_of_two_slow_writes_completes() {
        let (mut times, sync) = (SyncTimes::default(), Duration::from_secs(2));
        times.started(Duration::ZERO, WriteId(2));
        for id in 1..=2 {
            times.persisted(sync * id, WriteId(id.into()), Duration::from_millis(500));
            assert_eq!(times.expected(sync * id), sync);
        }
    }

    #[test]
    fn only_a_long_series_makes_a_disk_slow_and_one_fast_sync_ends_it() {
        let (mut times, mut now, mut id) = (SyncTimes::default(), Duration::ZERO, WriteId(0));
        let mut after = |count, ms| {
            for _ in 0..count {
                id.0 += 1;
                times.started(now, id);
                now += Duration::from_millis(ms);
                times.persisted(now, id, Duration::from_millis(500));
            }
            (times.expected(now).as_millis(), times.is_slow(now))
        };
        assert_eq!([after(1, 60_000), after(2, 1)], [(60_000, false), (1, false)], "a pause");
        assert_eq!([after(14, 1000), after(1, 1000)], [(1000, false), (1000, true)]);
        assert_eq!([after(2, 400), after(1, 10)], [(400, true), (400, false)]);
    }
}

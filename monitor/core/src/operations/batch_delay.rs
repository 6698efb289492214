//! Batch delay: the leader waits briefly for writes that are about to arrive.
//!
//! Clients that write continuously send their next write soon after a reply. A leader that always proposes
//! immediately splits them into ever smaller batches, and each batch costs a whole round: three syncs and four
//! messages. A single client never waits, and the delay is suspended after a wait that did not pay off.

use std::time::Duration;

use super::Operations;
use crate::now::Now;

/// The target size and the deadline of the next batch.
#[derive(Debug, Default)]
pub(super) struct BatchDelay {
    target: usize,
    until: Duration,
    /// The number of values still to be proposed without a delay.
    pause: u32,
    /// The time before which no value is proposed, however many writes wait.
    not_before: Option<Duration>,
}

/// Longest wait after a commit.
const WAIT_MAX: Duration = Duration::from_millis(3);
/// Up to this many writers share one value. More writers alternate, so that some are prepared while the others are
/// written to disk.
const SINGLE_BATCH_WRITERS_MAX: usize = 32;
const PAUSE_VALUES: u32 = 4;

impl Operations {
    /// Returns whether the next value should wait for more writes, until [`Operations::next_deadline`] at the
    /// latest.
    pub fn should_delay_batch(&mut self, now: Now) -> bool {
        self.batch_delay.should_wait(now.mono, self.queue.len())
    }

    /// Proposes no value before `time`.
    pub fn delay_batch_until(&mut self, time: Duration) {
        self.batch_delay.not_before = Some(time);
    }
}

impl BatchDelay {
    /// Sets the next target after a commit that answered `answered` commands while `queued` other writes wait.
    pub(super) fn committed(&mut self, now: Duration, answered: usize, queued: usize) {
        let writers = answered + queued;
        self.target =
            if self.pause > 0 { 0 } else { writers.min(SINGLE_BATCH_WRITERS_MAX).max(writers * 2 / 3) };
        self.pause = self.pause.saturating_sub(1);
        self.until = now + WAIT_MAX;
    }

    /// Returns the time until which `queued` writes wait for more, or `None` if they do not wait.
    pub(super) fn deadline(&self, queued: usize) -> Option<Duration> {
        self.not_before.or_else(|| (1..self.target).contains(&queued).then_some(self.until))
    }

    /// Returns whether `queued` writes should still wait.
    pub(super) fn should_wait(&mut self, now: Duration, queued: usize) -> bool {
        self.not_before.take_if(|at| now >= *at);
        let deadline = self.deadline(queued);
        if deadline.is_some_and(|at| now < at) {
            return true;
        }
        if deadline.is_some() && queued * 4 < self.target * 3 {
            self.pause = PAUSE_VALUES;
        }
        if queued > 0 {
            self.target = 0;
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(9);

    fn after(answered: usize, queued: usize) -> BatchDelay {
        let mut delay = BatchDelay::default();
        delay.committed(NOW, answered, queued);
        delay
    }

    #[test]
    fn batch_target_is_all_of_few_writers_and_most_of_many() {
        for (answered, queued, wanted) in [(1, 0, 1), (0, 5, 5), (10, 6, 16), (20, 20, 32), (100, 50, 100)] {
            let mut delay = after(answered, queued);
            assert!(!delay.should_wait(NOW, 0), "upkeep does not wait");
            assert!((1..wanted).all(|queued| delay.should_wait(NOW, queued)), "{wanted}");
            assert!(!delay.should_wait(NOW, wanted));
            assert_eq!(delay.deadline(1), None, "writes left over from a full value do not wait");
        }
    }

    #[test]
    fn delay_expires_and_is_suspended_if_no_write_arrived() {
        let mut delay = after(1, 1);
        assert_eq!(delay.deadline(1), Some(NOW + WAIT_MAX));
        assert!(!delay.should_wait(NOW + WAIT_MAX, 1));
        assert_eq!(delay.deadline(1), None);
        for value in 0..=PAUSE_VALUES {
            delay.committed(NOW, 1, 1);
            assert_eq!(delay.should_wait(NOW, 1), value == PAUSE_VALUES);
        }
    }
}

//! Lets a leader wait a moment for writes that are about to come.
//!
//! Clients that write without pause are back soon after their answer. A leader that proposes whatever waits splits them
//! into ever smaller groups, and each group pays for a whole round: three syncs and four messages. A single client never
//! waits, and neither do several after the wait has not paid.

use std::time::Duration;

/// How many writes the next value should have.
#[derive(Debug, Default)]
pub(super) struct Gather {
    wanted: usize,
    until: Duration,
    /// Values that are still proposed without waiting.
    pause: u32,
}

/// Longest wait after a commit.
const WAIT_MAX: Duration = Duration::from_millis(3);
/// So many writers share one value. More take turns, so that some are prepared while the others are on their way to disk.
const TOGETHER_MAX: usize = 32;
const PAUSE_VALUES: u32 = 4;

impl Gather {
    /// A value has answered so many commands, and so many other writes wait.
    pub(super) fn committed(&mut self, now: Duration, answered: usize, queued: usize) {
        let writers = answered + queued;
        self.wanted = if self.pause > 0 { 0 } else { writers.min(TOGETHER_MAX).max(writers * 2 / 3) };
        self.pause = self.pause.saturating_sub(1);
        self.until = now + WAIT_MAX;
    }

    /// Until when so many writes wait for more.
    pub(super) fn deadline(&self, queued: usize) -> Option<Duration> {
        (1..self.wanted).contains(&queued).then_some(self.until)
    }

    /// Whether they still do.
    pub(super) fn waits(&mut self, now: Duration, queued: usize) -> bool {
        let deadline = self.deadline(queued);
        if deadline.is_some_and(|at| now < at) {
            return true;
        }
        if deadline.is_some() && queued * 4 < self.wanted * 3 {
            self.pause = PAUSE_VALUES;
        }
        if queued > 0 {
            self.wanted = 0;
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(9);

    fn after(answered: usize, queued: usize) -> Gather {
        let mut gather = Gather::default();
        gather.committed(NOW, answered, queued);
        gather
    }

    #[test]
    fn few_writers_wait_for_each_other_and_many_for_most() {
        for (answered, queued, wanted) in [(1, 0, 1), (0, 5, 5), (10, 6, 16), (20, 20, 32), (100, 50, 100)] {
            let mut gather = after(answered, queued);
            assert!(!gather.waits(NOW, 0), "upkeep does not wait");
            assert!((1..wanted).all(|queued| gather.waits(NOW, queued)), "{wanted}");
            assert!(!gather.waits(NOW, wanted));
            assert_eq!(gather.deadline(1), None, "what a full value leaves behind waits for nobody");
        }
    }

    #[test]
    fn a_wait_ends_and_is_not_repeated_at_once_if_nobody_came() {
        let mut gather = after(1, 1);
        assert_eq!(gather.deadline(1), Some(NOW + WAIT_MAX));
        assert!(!gather.waits(NOW + WAIT_MAX, 1));
        assert_eq!(gather.deadline(1), None);
        for value in 0..=PAUSE_VALUES {
            gather.committed(NOW, 1, 1);
            assert_eq!(gather.waits(NOW, 1), value == PAUSE_VALUES);
        }
    }
}

//! How long a peon waits for a silent leader: briefly where heartbeats come on time, longer where they have been late.

use std::time::Duration;

use crate::config::Config;

/// The longest gaps between heartbeats. They outlast a term, so that a false election is not repeated.
#[derive(Debug, Clone, Default)]
pub(super) struct Punctuality {
    /// In the present period, and in the one before it.
    longest: [Duration; 2],
    period_end: Duration,
    last_heartbeat: Option<Duration>,
    /// Counted up to [`HEARTBEATS_MIN`].
    heartbeats_of_term: u8,
}

const PERIOD: Duration = Duration::from_secs(30);
/// A new leader has much to do, and nothing is known of it yet.
const HEARTBEATS_MIN: u8 = 10;
/// A leader may be silent for so many of its longest gaps.
const GAPS_BORNE: u32 = 4;

impl Punctuality {
    pub(super) fn new_term(&mut self) {
        (self.last_heartbeat, self.heartbeats_of_term) = (None, 0);
    }

    pub(super) fn heartbeat(&mut self, now: Duration) {
        self.note_silence(now);
        self.last_heartbeat = Some(now);
        self.heartbeats_of_term = HEARTBEATS_MIN.min(self.heartbeats_of_term + 1);
    }

    /// Counts the time since the last heartbeat as a gap.
    pub(super) fn note_silence(&mut self, now: Duration) {
        if now >= self.period_end {
            (self.longest, self.period_end) = ([Duration::ZERO, self.longest[0]], now + PERIOD);
        }
        self.longest[0] = self.longest[0].max(now.saturating_sub(self.last_heartbeat.unwrap_or(now)));
    }

    pub(super) fn silence_max(&self, config: &Config) -> Duration {
        let most = config.leader_silence_max;
        if self.heartbeats_of_term < HEARTBEATS_MIN {
            return most;
        }
        let gap = self.longest.into_iter().fold(config.heartbeat_interval, Duration::max);
        // The floor rises with the option, which people raise for pauses that no heartbeat announces.
        gap.saturating_mul(GAPS_BORNE).clamp(most / 5 * 2, most)
    }
}

/// Whether these settings leave a choice at all.
pub(super) fn matters(config: &Config) -> bool {
    config.heartbeat_interval.saturating_mul(GAPS_BORNE) < config.leader_silence_max
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_heartbeats_lengthen_the_wait_for_a_while() {
        let (mut punctuality, mut now) = (Punctuality::default(), Duration::ZERO);
        let mut after = |count, gap_ms| {
            for _ in 0..count {
                now += Duration::from_millis(gap_ms);
                punctuality.heartbeat(now);
            }
            punctuality.silence_max(&Config::default()).as_millis()
        };
        assert_eq!([after(9, 100), after(1, 100), after(1, 150), after(1, 500)], [1000, 400, 600, 1000]);
        assert_eq!([after(300, 100), after(300, 100)], [1000, 400]);
        let raised = Config { leader_silence_max: Duration::from_secs(10), ..Config::default() };
        assert_eq!(punctuality.silence_max(&raised), Duration::from_secs(4));
    }
}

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
/// The wait where no heartbeat was late.
const SILENCE_MIN: Duration = Duration::from_millis(400);
/// It grows by so many times the greatest delay.
const DELAYS_BORNE: u32 = 4;
/// A limit above this, the default, is never shortened: people raise it for pauses that no late heartbeat announces.
const SHORTENED_MAX: Duration = Duration::from_secs(1);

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
        if !matters(config) || self.heartbeats_of_term < HEARTBEATS_MIN {
            return config.leader_silence_max;
        }
        let delay = self.longest[0].max(self.longest[1]).saturating_sub(config.heartbeat_interval);
        // One lost heartbeat is no reason to elect.
        let least = SILENCE_MIN.max(config.heartbeat_interval * 5 / 2);
        config.leader_silence_max.min(least + delay * DELAYS_BORNE)
    }
}

/// Whether the wait is ever shortened with these settings.
pub(super) fn matters(config: &Config) -> bool {
    config.leader_silence_max <= SHORTENED_MAX && config.heartbeat_interval < config.leader_silence_max / 4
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
        assert_eq!([after(9, 150), after(1, 150), after(1, 200), after(1, 500)], [1000, 400, 600, 1000]);
        assert_eq!([after(200, 150), after(200, 150)], [1000, 400]);
        let raised = Config { leader_silence_max: Duration::from_secs(10), ..Config::default() };
        assert_eq!(punctuality.silence_max(&raised), raised.leader_silence_max);
    }
}

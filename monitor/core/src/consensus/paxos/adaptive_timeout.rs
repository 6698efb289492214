//! Adaptive leader timeout on a peon: short while heartbeats arrive on time, longer after they have been late.

use std::time::Duration;

use crate::config::Config;

/// The longest gaps between heartbeats. They are kept across terms, so that a spurious election is not repeated.
#[derive(Debug, Clone, Default)]
pub(super) struct HeartbeatJitter {
    /// The longest gap in the current period and in the previous one.
    longest: [Duration; 2],
    period_end: Duration,
    last_heartbeat: Option<Duration>,
    /// Counted up to [`HEARTBEATS_MIN`].
    heartbeats_of_term: u8,
}

const PERIOD: Duration = Duration::from_secs(30);
/// Heartbeats required before the timeout is shortened. A new leader is busy, and its timing is not yet known.
const HEARTBEATS_MIN: u8 = 10;
/// The timeout when no heartbeat was late.
const SILENCE_MIN: Duration = Duration::from_millis(400);
/// The timeout grows by this multiple of the largest delay.
const DELAY_FACTOR: u32 = 4;
/// A timeout above this value, the default, is never shortened: administrators raise it for pauses that come
/// without late heartbeats.
const SHORTENED_MAX: Duration = Duration::from_secs(1);

impl HeartbeatJitter {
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
        if !is_adaptive(config) || self.heartbeats_of_term < HEARTBEATS_MIN {
            return config.leader_timeout;
        }
        let delay = self.longest[0].max(self.longest[1]).saturating_sub(config.heartbeat_interval);
        // One lost heartbeat is no reason to elect.
        let least = SILENCE_MIN.max(config.heartbeat_interval * 5 / 2);
        config.leader_timeout.min(least + delay * DELAY_FACTOR)
    }
}

/// Whether these settings allow the timeout to be shortened.
pub(super) fn is_adaptive(config: &Config) -> bool {
    config.leader_timeout <= SHORTENED_MAX && config.heartbeat_interval < config.leader_timeout / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_heartbeats_lengthen_the_wait_for_a_while() {
        let (mut jitter, mut now) = (HeartbeatJitter::default(), Duration::ZERO);
        let mut after = |count, gap_ms| {
            for _ in 0..count {
                now += Duration::from_millis(gap_ms);
                jitter.heartbeat(now);
            }
            jitter.silence_max(&Config::default()).as_millis()
        };
        assert_eq!([after(9, 150), after(1, 150), after(1, 200), after(1, 500)], [1000, 400, 600, 1000]);
        assert_eq!([after(200, 150), after(200, 150)], [1000, 400]);
        let raised = Config { leader_timeout: Duration::from_secs(10), ..Config::default() };
        assert_eq!(jitter.silence_max(&raised), raised.leader_timeout);
    }
}

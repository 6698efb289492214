//! Measures how late a peer's messages arrive, to extend the timeouts on overloaded hosts.
//!
//! A monitor that gets the CPU only now and then is late in every term. With fixed timeouts no term would last long
//! enough to commit, where ceph-mon's timeouts of 10 s keep the quorum. A pause of either monitor counts.

use std::time::Duration;

use mon_types::addr::AddrVec;

use crate::consensus::Consensus;
use crate::cx::Cx;
use crate::effect::Level;

/// The delays that count as a stall. The shortest leader timeouts adapt to less, and more is an outage.
const STALL: std::ops::Range<Duration> = Duration::from_millis(800)..Duration::from_secs(10);
/// Stalls are forgotten after this time without another one.
const MEMORY: Duration = Duration::from_secs(60);
const STALL_FACTOR: u32 = 2;
/// With this extension the longest default timeout equals ceph-mon's.
const SLACK_MAX: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Stalls {
    /// When the next message should arrive.
    due: Option<Duration>,
    longest: Duration,
    /// A single stall extends nothing: the next silence may well be a failure.
    is_repeated: bool,
    expires: Duration,
}

impl Stalls {
    /// Records a message. The next one should follow within `interval`. Returns whether the extension begins.
    pub(super) fn record_message(&mut self, now: Duration, interval: Duration) -> bool {
        let delay = self.due.replace(now + interval).map(|due| now.saturating_sub(due));
        let Some(delay) = delay.filter(|delay| STALL.contains(delay)) else { return false };
        let was_repeated = std::mem::replace(&mut self.is_repeated, now < self.expires);
        self.longest = if self.is_repeated { self.longest.max(delay) } else { delay };
        self.expires = now + MEMORY;
        self.is_repeated && !was_repeated
    }

    /// Returns the extension of the timeouts for this peer.
    pub(super) fn slack(&self, now: Duration) -> Duration {
        let applies = self.is_repeated && now < self.expires;
        if applies { SLACK_MAX.min(self.longest * STALL_FACTOR) } else { Duration::ZERO }
    }
}

impl Consensus {
    /// Returns the longest extension of a member's timeouts for repeated stalls.
    #[must_use]
    pub fn stall_slack(&self, now: Duration) -> Duration {
        let slacks = self.members.others().map(|(_, info)| self.liveness.stall_slack(&info.addrs, now));
        slacks.max().unwrap_or_default()
    }

    /// Measures the delay of the message that has just arrived from a peer.
    pub(super) fn measure_delay(&mut self, cx: &mut Cx<'_>, from: &AddrVec) {
        let (now, config) = (cx.now.mono, &self.config);
        if config.sync_time_max.is_zero() {
            return;
        }
        let has_heartbeats = self.paxos.exchanges_heartbeats_with(from);
        let interval = if has_heartbeats { config.heartbeat_interval } else { config.ping_interval };
        if self.liveness.record_delay(from, now, interval) && self.members.rank_of(from).is_some() {
            let text = format!(
                "messages from the monitor at {from} are repeatedly late: extending its timeouts; check the CPU \
                 load of both hosts, and the link"
            );
            cx.out.log(Level::Warn, text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_stalls_extend_the_timeouts_until_they_are_forgotten() {
        let (mut stalls, mut now) = (Stalls::default(), Duration::ZERO);
        let slack_ms = [0, 700, 1500, 20_000, 1000, 3000, 9000, 61_000, 1000, 1000].map(|delay_ms| {
            now += Duration::from_millis(delay_ms);
            stalls.record_message(now, Duration::ZERO);
            stalls.slack(now).as_millis()
        });
        assert_eq!(slack_ms, [0, 0, 0, 0, 3000, 6000, 8000, 0, 0, 2000]);
    }
}

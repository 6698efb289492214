//! Measures the round-trip time (RTT) to each peer from its ping replies.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::time::UTime;

/// Number of pings whose replies count. At the default ping interval this limits the RTT to 5 s.
const PINGS_MAX: usize = 5;
/// A shorter RTT needs no timeout extension.
const RTT_MIN: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Default)]
pub(crate) struct RoundTrips {
    /// The stamp and the monotonic time of the last pings, newest first. A stamp is wall-clock time, which may jump.
    pings: VecDeque<(UTime, Duration)>,
    peers: BTreeMap<AddrVec, Samples>,
}

#[derive(Debug, Clone, Copy)]
struct Samples {
    /// The last two RTTs, newest first.
    last: [Duration; 2],
    expires: Duration,
}

impl RoundTrips {
    /// Records a round of pings.
    pub(super) fn ping_sent(&mut self, stamp: UTime, now: Duration) {
        self.pings.push_front((stamp, now));
        self.pings.truncate(PINGS_MAX);
        self.peers.retain(|_, samples| now < samples.expires);
    }

    /// Records a ping reply. The measurement stays valid for `valid_for`.
    pub(super) fn reply_received(
        &mut self,
        peer: &AddrVec,
        stamp: UTime,
        now: Duration,
        valid_for: Duration,
    ) {
        let Some((_, sent)) = self.pings.iter().find(|(sent, _)| *sent == stamp) else { return };
        let rtt = now.saturating_sub(*sent);
        let previous = self.peers.get(peer).map_or(rtt, |samples| samples.last[0]);
        self.peers.insert(peer.clone(), Samples { last: [rtt, previous], expires: now + valid_for });
    }

    /// Returns the RTT of the most distant peer, or zero if it is negligible. A single late reply does not count.
    pub(super) fn longest(&self, now: Duration) -> Duration {
        let valid = self.peers.values().filter(|samples| now < samples.expires);
        let rtts = valid.map(|samples| samples.last[0].min(samples.last[1]));
        rtts.filter(|rtt| *rtt >= RTT_MIN).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sustained_round_trip_time_counts_until_it_expires() {
        let (peer, valid_for) = (AddrVec::msgr2("10.0.0.1:3300".parse().unwrap()), Duration::from_secs(3));
        let (mut trips, mut now) = (RoundTrips::default(), Duration::ZERO);
        let measured = [1, 900, 1, 100, 120, 120].map(|ms| {
            now += Duration::from_secs(1);
            // The wall clock runs backwards.
            let stamp = UTime { sec: 100 - now.as_secs() as u32, nsec: 0 };
            trips.ping_sent(stamp, now);
            trips.reply_received(&peer, stamp, now + Duration::from_millis(ms), valid_for);
            trips.longest(now).as_millis()
        });
        assert_eq!(measured, [0, 0, 0, 0, 100, 120]);
        trips.reply_received(&peer, UTime::default(), now + valid_for, valid_for);
        assert_eq!(trips.longest(now + Duration::from_secs(4)), Duration::ZERO);
    }
}

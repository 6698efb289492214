//! Keepalive acks that make a client give up on this monitor sooner than after its own 30 s.
//!
//! An ack repeats the time of the client's keepalive, and the client reconnects when that time is 30 s old
//! (`MonClient::tick`, and `ceph_con_keepalive_expired` in Linux). So an ack that is dated back by 28 s leaves it 2 s. A
//! client that sends keepalives less often than that gets further acks, with an estimate of its clock.

use std::time::Duration;

use mon_types::time::UTime;

/// The default of `mon_client_ping_timeout`, and a constant in Linux.
const CEPH_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Acks {
    /// The timeout that the client should have. `None` leaves it its own.
    pub(crate) timeout: Option<Duration>,
    /// The client's time in its last keepalive, and the time of its arrival.
    last_keepalive: (Duration, Duration),
    /// When the next ack must be sent, because the last one was backdated.
    due: Option<Duration>,
}

impl Acks {
    /// Returns the time for the ack of a keepalive.
    pub(crate) fn answer(&mut self, now: Duration, stamp: UTime) -> UTime {
        self.last_keepalive = (stamp.to_duration(), now);
        self.backdate(now, stamp)
    }

    pub(crate) fn deadline(&self) -> Option<Duration> {
        self.due
    }

    /// Returns the time for an ack without a keepalive, if one is due.
    pub(crate) fn poll_extra(&mut self, now: Duration) -> Option<UTime> {
        self.due.filter(|due| now >= *due)?;
        let (stamp, at) = self.last_keepalive;
        Some(self.backdate(now, UTime::from_duration(stamp + now.saturating_sub(at))))
    }

    fn backdate(&mut self, now: Duration, stamp: UTime) -> UTime {
        let timeout = self.timeout.filter(|timeout| *timeout < CEPH_TIMEOUT);
        self.due = timeout.map(|timeout| now + timeout * 2 / 5);
        timeout.map_or(stamp, |it| {
            UTime::from_duration(stamp.to_duration().saturating_sub(CEPH_TIMEOUT.saturating_sub(it)))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backdated_acks_are_repeated_and_end_with_a_plain_one() {
        let (secs, stamp) = (Duration::from_secs, |sec| UTime { sec, nsec: 7 });
        let mut acks = Acks::default();
        assert_eq!((acks.answer(secs(1), stamp(1000)), acks.deadline()), (stamp(1000), None));
        acks.timeout = Some(secs(5));
        assert_eq!((acks.answer(secs(11), stamp(1010)), acks.deadline()), (stamp(985), Some(secs(13))));
        assert_eq!([12, 13].map(|now| acks.poll_extra(secs(now))), [None, Some(stamp(987))]);
        acks.timeout = None;
        assert_eq!((acks.poll_extra(secs(15)), acks.deadline()), (Some(stamp(1014)), None));
    }
}

//! The wall-clock time that services use. It stays right when this host's clock jumps, so that a jump expires no blocklist
//! entry and rotates no key.
//!
//! A clock counts as its offset from this monitor's monotonic clock. The trusted offset changes by more than
//! [`TOLERANCE_MS`] only when a majority of the monitors agree on a new one, and none of those has jumped for
//! `mon_clock_jump_hold`. The consensus reads the host's clock, as ceph-mon peers expect.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use crate::bug::{self, Bug};
use crate::now::Now;

/// A smaller step is followed at once.
const TOLERANCE_MS: u64 = 10_000;
/// How long a leader waits after a jump before it steps down. By then pings show whether the other clocks have jumped too.
const STEP_DOWN_DELAY: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct TrustedClock {
    own: Option<Reading>,
    peers: BTreeMap<AddrVec, Reading>,
    /// Whether a peer's clock has appeared or jumped since the last decision.
    has_news: bool,
    /// The trusted offset while the host's clock differs from it.
    replacement_ms: Option<i64>,
    /// Whether a majority of the monitors has the trusted offset.
    is_confirmed: bool,
    /// The jump for which this monitor has stepped down.
    stepped_down_for: Option<Duration>,
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    offset_ms: i64,
    jumped_at: Option<Duration>,
}

impl Reading {
    fn after(last: Option<Self>, now: Now) -> Self {
        let offset_ms = now.wall.to_duration().as_millis() as i64 - now.mono.as_millis() as i64;
        let jumped_at =
            last.and_then(|it| if agree(it.offset_ms, offset_ms) { it.jumped_at } else { Some(now.mono) });
        Self { offset_ms, jumped_at }
    }
}

impl TrustedClock {
    /// Returns the clocks with the trusted wall-clock time.
    pub(crate) fn correct(&self, now: Now) -> Now {
        self.replacement_ms.map_or(now, |offset_ms| now.with_wall_offset(offset_ms))
    }

    /// Returns the trusted offset while the host's clock differs from it.
    pub(crate) fn replacement_ms(&self) -> Option<i64> {
        self.replacement_ms
    }

    /// Records the time at which a member has sent a message.
    pub(crate) fn record_peer(&mut self, peer: &AddrVec, wall: UTime, mono: Duration) {
        let reading = Reading::after(self.peers.get(peer).copied(), Now { mono, wall });
        self.peers.insert(peer.clone(), reading);
        self.has_news |= self.own.is_none_or(|own| !agree(own.offset_ms, reading.offset_ms));
    }

    /// Records the host's clock. Returns a line for the log if it loses or regains the trust.
    pub(crate) fn observe(
        &mut self,
        now: Now,
        monmap: &MonMap,
        hold: impl FnOnce() -> Duration,
    ) -> Option<String> {
        let own = Reading::after(self.own, now);
        let last = self.own.replace(own).unwrap_or(own);
        let trusted = self.replacement_ms.unwrap_or(last.offset_ms);
        let is_calm = self.replacement_ms.is_none() && agree(trusted, own.offset_ms) && !self.has_news;
        if is_calm || bug::is_on(Bug::ClockJumpTrusted) {
            return None;
        }
        self.has_news = false;
        self.peers.retain(|peer, _| monmap.rank_of_addrs(peer).is_some());
        let hold = hold();
        let is_stable = |it: &&Reading| it.jumped_at.is_none_or(|at| now.mono - at >= hold);
        let stable = || self.peers.values().chain([&own]).filter(is_stable).map(|it| it.offset_ms);
        let has_majority =
            |offset: &i64| stable().filter(|it| agree(*it, *offset)).count() >= monmap.majority();
        let confirmed = [own.offset_ms, trusted].into_iter().chain(stable()).find(has_majority);
        self.is_confirmed = confirmed.is_some();
        let replacement = Some(confirmed.unwrap_or(trusted)).filter(|offset| !agree(*offset, own.offset_ms));
        match (std::mem::replace(&mut self.replacement_ms, replacement), replacement) {
            (None, Some(offset)) => Some(format!(
                "does not trust its clock, which is off by {:+} s: check NTP. A majority of the clocks must agree for \
                 {} s (mon_clock_jump_hold)",
                (own.offset_ms - offset) / 1000,
                hold.as_secs()
            )),
            (Some(_), None) => Some("trusts its clock again".into()),
            (None, None) | (Some(_), Some(_)) => None,
        }
    }

    /// Returns true once for each jump after which the host's clock also disagrees with a majority.
    pub(crate) fn take_step_down(&mut self, mono: Duration) -> bool {
        let jump = self.own.and_then(|own| own.jumped_at).filter(|at| mono - *at >= STEP_DOWN_DELAY);
        let is_due = self.replacement_ms.is_some() && self.is_confirmed && jump.is_some();
        is_due && std::mem::replace(&mut self.stepped_down_for, jump) != jump
    }
}

fn agree(one_ms: i64, other_ms: i64) -> bool {
    one_ms.abs_diff(other_ms) <= TOLERANCE_MS
}

#[cfg(test)]
mod tests {
    use mon_types::monmap::MonInfo;

    use super::*;

    const HOURS_8: i64 = 8 * 3600;

    /// Monitor 0 of a cluster, and the seconds since its start.
    #[derive(Default)]
    struct Lab(TrustedClock, u64);

    impl Lab {
        /// Lets seconds pass while the clocks have these errors. Returns the error of the trusted time, and how often the
        /// monitor would step down.
        fn pass(&mut self, secs: u64, errors: &[i64]) -> (i64, usize) {
            let addrs = |index: usize| AddrVec::msgr2(([127, 0, 0, 1], 3300 + index as u16).into());
            let mut monmap = MonMap::default();
            for index in 0..errors.len() {
                monmap.add(MonInfo::new(index.to_string(), addrs(index))).unwrap();
            }
            let (mut error, mut step_downs) = (0, 0);
            for _ in 0..secs {
                self.1 += 1;
                let (mono, right) = (Duration::from_secs(self.1), 1_700_000_000 + self.1 as i64);
                let wall = |error: i64| UTime { sec: (right + error) as u32, nsec: 0 };
                let now = Now { mono, wall: wall(errors[0]) };
                self.0.observe(now, &monmap, || Duration::from_secs(60));
                (1..errors.len())
                    .for_each(|index| self.0.record_peer(&addrs(index), wall(errors[index]), mono));
                self.0.observe(now, &monmap, || Duration::from_secs(60));
                step_downs += usize::from(self.0.take_step_down(mono));
                error = i64::from(self.0.correct(now).wall.sec) - right;
            }
            (error, step_downs)
        }
    }

    #[test]
    fn a_clock_that_jumps_alone_is_never_trusted() {
        for jump in [HOURS_8, -HOURS_8] {
            let mut lab = Lab::default();
            assert_eq!(lab.pass(5, &[0; 3]), (0, 0));
            assert_eq!(lab.pass(600, &[jump, 0, 0]), (0, 1));
            assert_eq!(lab.pass(1, &[3, 0, 0]), (3, 0), "a small error is followed");
        }
    }

    #[test]
    fn a_jump_of_a_majority_counts_once_it_has_lasted() {
        for errors in [&[HOURS_8][..], &[HOURS_8; 3], &[0, HOURS_8, HOURS_8], &[HOURS_8, HOURS_8, 0]] {
            let (mut lab, right) = (Lab::default(), vec![0; errors.len()]);
            for (secs, errors, wanted) in
                [(5, &*right, 0), (50, errors, 0), (5, &right, 0), (61, errors, HOURS_8)]
            {
                assert_eq!(lab.pass(secs, errors), (wanted, 0), "{errors:?}");
            }
        }
    }

    #[test]
    fn a_monitor_that_starts_with_a_wrong_clock_takes_the_time_of_the_others() {
        assert_eq!(Lab::default().pass(1, &[HOURS_8, 0, 0]), (0, 0));
        assert_eq!(Lab::default().pass(100, &[HOURS_8, 0]), (HOURS_8, 0), "neither has a majority");
    }
}

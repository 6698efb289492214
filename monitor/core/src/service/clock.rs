//! The wall-clock time that services use: that of a majority of the monitors. A jump of a minority's clocks expires no
//! blocklist entry and rotates no key.
//!
//! A clock counts as its offset from this monitor's monotonic clock. The trusted offset changes by more than
//! [`TOLERANCE_MS`] as soon as a majority agrees on a new one. The consensus reads the host's clock, as ceph-mon peers expect.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_options::opt;
use mon_types::addr::AddrVec;
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use crate::bug::{self, Bug};
use crate::now::Now;
use crate::service::View;

/// A smaller step is followed at once.
const TOLERANCE_MS: u64 = 10_000;
/// How long peers must have had a new time before it overrules this host's clock. Pings that were delayed, for example
/// while this process was stopped, look like a jump until newer ones arrive.
const PEER_SETTLE_TIME: Duration = Duration::from_secs(2);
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
    /// The last jump of the trusted time, if it went forward.
    jump: Option<Jump>,
}

/// A forward jump of the trusted time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Jump {
    /// The clocks right after it.
    pub(crate) at: Now,
    pub(crate) by: Duration,
}

/// The times that may be right although they are not the trusted one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OtherTimes {
    host: UTime,
    jump: Option<Jump>,
}

impl View<'_> {
    /// Returns the time from which a new blocklist entry lasts. This host's clock may be the first that was corrected.
    pub(crate) fn blocklist_start(&self) -> UTime {
        self.now.wall.max(self.other_times.host)
    }

    /// Returns the forward jump of the trusted time, if there was one within `time`.
    pub(crate) fn clock_jump_within(&self, time: Duration) -> Option<Jump> {
        self.other_times.jump.filter(|jump| self.now.mono.saturating_sub(jump.at.mono) < time)
    }

    /// Whether an expiry time has passed only because of a jump that is younger than `mon_clock_jump_hold`, and may
    /// yet be taken back.
    pub(crate) fn is_expiry_held(&self, expiry: UTime) -> bool {
        self.clock_jump_within(self.option(opt::MON_CLOCK_JUMP_HOLD)).is_some_and(|jump| {
            expiry < jump.at.wall && expiry.to_duration() + jump.by > self.now.wall.to_duration()
        })
    }
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    offset_ms: i64,
    jumped_at: Option<Duration>,
    read_at: Duration,
}

impl Reading {
    fn after(last: Option<Self>, now: Now) -> Self {
        let offset_ms = now.wall.to_duration().as_millis() as i64 - now.mono.as_millis() as i64;
        let jumped_at =
            last.and_then(|it| if agree(it.offset_ms, offset_ms) { it.jumped_at } else { Some(now.mono) });
        Self { offset_ms, jumped_at, read_at: now.mono }
    }

    fn is_settled(&self) -> bool {
        self.jumped_at.is_none_or(|at| self.read_at - at >= PEER_SETTLE_TIME)
    }
}

impl TrustedClock {
    /// Returns the clocks with the trusted wall-clock time.
    pub(crate) fn correct(&self, now: Now) -> Now {
        self.replacement_ms.map_or(now, |offset_ms| now.with_wall_offset(offset_ms))
    }

    pub(crate) fn has_jumped_at(&self, mono: Duration) -> bool {
        self.jump.is_some_and(|jump| jump.at.mono == mono)
    }

    pub(crate) fn other_times(&self, now: Now) -> OtherTimes {
        OtherTimes { host: now.wall, jump: self.jump }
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
    pub(crate) fn observe(&mut self, now: Now, monmap: &MonMap) -> Option<String> {
        let own = Reading::after(self.own, now);
        let last = self.own.replace(own).unwrap_or(own);
        let trusted = self.replacement_ms.unwrap_or(last.offset_ms);
        let is_calm = self.replacement_ms.is_none() && agree(trusted, own.offset_ms) && !self.has_news;
        if is_calm || bug::is_on(Bug::ClockJumpTrusted) {
            return None;
        }
        self.has_news = false;
        self.peers.retain(|peer, _| monmap.rank_of_addrs(peer).is_some());
        let settled = || self.peers.values().filter(|it| it.is_settled()).map(|it| it.offset_ms);
        let with_own = 1 + self.peers.values().filter(|it| agree(it.offset_ms, own.offset_ms)).count();
        let has_majority =
            |offset: &i64| settled().filter(|it| agree(*it, *offset)).count() >= monmap.majority();
        let confirmed = match with_own >= monmap.majority() {
            true => Some(own.offset_ms),
            false => [trusted].into_iter().chain(settled()).find(has_majority),
        };
        self.is_confirmed = confirmed.is_some();
        if let Some(offset) = confirmed.filter(|offset| !agree(*offset, trusted)) {
            let by = u64::try_from(offset - trusted).map(Duration::from_millis);
            self.jump = by.ok().map(|by| Jump { at: now.with_wall_offset(offset), by });
        }
        let replacement = Some(confirmed.unwrap_or(trusted)).filter(|offset| !agree(*offset, own.offset_ms));
        match (std::mem::replace(&mut self.replacement_ms, replacement), replacement) {
            (None, Some(offset)) => Some(format!(
                "does not trust its clock, which is off by {:+} s, until a majority of the monitors agrees: check NTP",
                (own.offset_ms - offset) / 1000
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
                self.0.observe(now, &monmap);
                (1..errors.len())
                    .for_each(|index| self.0.record_peer(&addrs(index), wall(errors[index]), mono));
                self.0.observe(now, &monmap);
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
    fn a_jump_of_a_majority_counts_at_once_in_both_directions() {
        for jump in [HOURS_8, -HOURS_8] {
            for (errors, secs) in
                [(&[jump][..], 1), (&[jump; 3], 1), (&[jump, jump, 0], 1), (&[0, jump, jump], 3)]
            {
                let (mut lab, right) = (Lab::default(), vec![0; errors.len()]);
                for (secs, errors, wanted) in
                    [(5, &*right, 0), (secs, errors, jump), (60, errors, jump), (1, &right, 0)]
                {
                    assert_eq!(lab.pass(secs, errors), (wanted, 0), "{errors:?}");
                }
            }
        }
    }

    #[test]
    fn delayed_pings_are_no_jump() {
        let mut lab = Lab::default();
        for errors in [[0; 3], [0, -600, -600], [0, -300, -300], [0; 3]] {
            assert_eq!(lab.pass(1, &errors), (0, 0));
        }
    }

    /// The monotonic clock stands still, so all wall clocks seem to jump. The pings from before arrive first.
    #[test]
    fn a_suspended_host_has_the_right_time_with_the_first_new_ping() {
        let mut lab = Lab::default();
        lab.pass(5, &[0; 3]);
        lab.pass(1, &[HOURS_8, 0, 0]);
        assert_eq!(lab.pass(1, &[HOURS_8, HOURS_8, 0]), (HOURS_8, 0));
        assert_eq!(lab.pass(100, &[HOURS_8; 3]), (HOURS_8, 0));
    }

    #[test]
    fn a_monitor_that_starts_with_a_wrong_clock_takes_the_time_of_the_others() {
        assert_eq!(Lab::default().pass(1, &[HOURS_8, 0, 0]), (0, 0));
        assert_eq!(Lab::default().pass(100, &[HOURS_8, 0]), (HOURS_8, 0), "neither has a majority");
    }
}

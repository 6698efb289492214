//! The consensus timers. Each must declare when it is due, or it does not compile.

use std::time::Duration;

use crate::consensus::{Consensus, Role};
use crate::cx::Cx;
use crate::effect::Halt;

struct Timer {
    /// Returns when the process must wake up for this timer.
    due: fn(&Consensus) -> Option<Duration>,
    /// Called whenever any timer is due, so it must check the time itself.
    tick: fn(&mut Consensus, &mut Cx<'_>) -> Result<(), Halt>,
}

/// For work that can wait for the next ping.
const NO_DEADLINE: fn(&Consensus) -> Option<Duration> = |_| None;

/// The timer that detects a hung disk. While the disk is hung no timer runs, and the monitor is silent.
const DISK_TIMERS: &[Timer] =
    &[Timer { due: Consensus::hung_disk_deadline, tick: Consensus::tick_hung_disk }];

/// Timers that may end the term.
const TERM_TIMERS: &[Timer] = &[
    Timer { due: Consensus::ping_deadline, tick: Consensus::tick_ping },
    Timer { due: Consensus::reelection_deadline, tick: Consensus::tick_reelection },
    Timer { due: Consensus::step_down_deadline, tick: Consensus::tick_step_down },
    Timer {
        due: NO_DEADLINE,
        tick: |consensus, cx| {
            consensus.tick_learner(cx);
            Ok(())
        },
    },
    Timer {
        due: |consensus| consensus.paxos.next_deadline(),
        tick: |consensus, cx| consensus.paxos.tick(cx),
    },
    Timer {
        due: |consensus| consensus.elector.next_deadline(),
        tick: |consensus, cx| {
            consensus.with_elector(cx, |elector, cx, input| elector.tick(cx, input));
            Ok(())
        },
    },
    Timer {
        due: Consensus::timecheck_deadline,
        tick: |consensus, cx| {
            consensus.tick_timecheck(cx);
            Ok(())
        },
    },
    Timer { due: Consensus::scrub_deadline, tick: Consensus::tick_scrub },
    Timer { due: Consensus::sync_deadline, tick: Consensus::tick_sync },
];

/// Timers that depend on the role, and so run after the term timers.
const ROLE_TIMERS: &[Timer] = &[
    Timer {
        due: NO_DEADLINE,
        tick: |consensus, cx| {
            consensus.tick_forced_sync(cx);
            Ok(())
        },
    },
    Timer { due: Consensus::leaving_deadline, tick: |consensus, cx| consensus.tick_leaving(cx) },
    Timer { due: Consensus::survivor_deadline, tick: Consensus::tick_survivor },
    Timer { due: Consensus::probe_or_election_deadline, tick: Consensus::tick_probe },
    Timer { due: Consensus::first_value_extra_deadline, tick: Consensus::tick_first_value_extra },
    Timer {
        due: NO_DEADLINE,
        tick: |consensus, cx| {
            consensus.tick_old_leases(cx);
            Ok(())
        },
    },
];

impl Consensus {
    /// Runs the timers that are due.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn deadline(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.adapt_timeouts(cx);
        for timers in [DISK_TIMERS, TERM_TIMERS, ROLE_TIMERS] {
            if self.is_disk_hung() {
                break;
            }
            timers.iter().try_for_each(|timer| (timer.tick)(self, cx))?;
            self.run_until_idle(cx)?;
        }
        Ok(())
    }

    /// Returns when [`Consensus::deadline`] is next due.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Duration> {
        let timers = DISK_TIMERS.iter().chain(TERM_TIMERS).chain(ROLE_TIMERS);
        timers.filter_map(|timer| (timer.due)(self)).min().filter(|_| !self.is_disk_hung())
    }

    fn ping_deadline(&self) -> Option<Duration> {
        let has_peers = self.members.others().next().is_some() || !self.extra_peers.is_empty();
        (has_peers || !self.rivals.is_empty() || self.role == Role::Learner).then_some(self.next_ping)
    }

    fn probe_or_election_deadline(&self) -> Option<Duration> {
        let election = self.election_wanted.then(|| self.elector.not_before());
        election.into_iter().chain(self.probe_deadline()).min()
    }
}

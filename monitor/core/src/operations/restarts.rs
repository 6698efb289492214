//! Batches the boots and orderly stops of OSDs into few OSD map epochs.
//!
//! A lone request is proposed at once. Those that follow it closely wait until the requests pause. If they do not pause,
//! as after a power cut, they share one epoch per second with the requests of peering PGs, as with ceph-mon. So do boots
//! that go on after a pause: each of their epochs would restart the peering, and prime `pg_temp` again.

use std::time::Duration;

use mon_options::opt;
use mon_types::message::Message;

use super::Operations;
use super::operation::Operation;
use super::pacing::configured;
use super::peering::INTERVAL_MAX;

/// Boots belong together if they are at most this many intervals apart.
const STORM_INTERVALS: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// Requests that wait, and boots whose OSD had to be marked down first.
    pub(super) held: Vec<Operation>,
    /// The time from which the next request counts as a lone one.
    quiet_at: Duration,
    /// The time at which the last boots are over, and whether they have gone on after a pause.
    boots_end_at: Duration,
    is_scattered: bool,
    /// The time at which the held requests are released if no other follows, and the latest time for that.
    release_at: Duration,
    release_by: Duration,
}

pub(super) fn is_restart(operation: &Operation) -> bool {
    matches!(operation.message, Message::OsdBoot(_) | Message::OsdMarkMeDown(_))
}

impl Operations {
    pub(super) fn hold_restart(&mut self, now: Duration, operation: Operation) {
        let (settings, interval) = (&self.state.settings, self.restart_interval());
        let pause = (settings.restart_wait * self.state.maps.osd.counts().0).min(interval / 2);
        let min_wait = configured(settings, opt::PAXOS_MIN_WAIT).unwrap_or_default();
        let restarts = &mut self.restarts;
        let is_lone = now >= restarts.quiet_at;
        restarts.is_scattered &= now < restarts.boots_end_at;
        if matches!(operation.message, Message::OsdBoot(_)) && !pause.is_zero() {
            restarts.is_scattered |= is_lone && now < restarts.boots_end_at;
            restarts.boots_end_at = now + STORM_INTERVALS * interval;
        }
        if restarts.held.is_empty() && restarts.is_scattered {
            restarts.release_by =
                restarts.release_by.max(self.peering.last_epoch_at + interval).max(now + min_wait);
        } else if restarts.held.is_empty() && is_lone {
            restarts.release_by = now + interval.max(min_wait);
        }
        restarts.quiet_at = now + pause;
        restarts.release_at = match (restarts.is_scattered, is_lone) {
            (true, _) => restarts.boots_end_at,
            (false, true) => now + min_wait,
            (false, false) => now + pause.max(min_wait),
        };
        restarts.held.push(operation);
        self.release_restarts(now);
    }

    /// Returns when the held requests are due. An open round would only reject those that it has deferred again.
    pub(super) fn restarts_deadline(&self) -> Option<Duration> {
        let Restarts { held, release_at, release_by, .. } = &self.restarts;
        (!held.is_empty() && self.open_round.is_none()).then(|| *release_at.min(release_by))
    }

    /// Queues the held requests once they are due.
    pub(super) fn release_restarts(&mut self, now: Duration) {
        if self.restarts_deadline().is_none_or(|at| now < at) {
            return;
        }
        self.restarts.release_by = now + self.restart_interval();
        self.restarts.held.sort_by_key(|operation| operation.sequence);
        self.restarts.held.drain(..).for_each(|operation| self.queue.push(operation));
        if now < self.restarts.release_at {
            self.release_peering_with_restarts();
        }
    }

    fn restart_interval(&self) -> Duration {
        configured(&self.state.settings, opt::PAXOS_PROPOSE_INTERVAL).unwrap_or(INTERVAL_MAX)
    }
}

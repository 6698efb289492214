//! Batches the requests of peering PGs into few OSD map epochs: `up_thru`, `pg_temp` and reports of created PGs.
//! Beacons that change the map share these epochs.
//!
//! After a change every OSD sends some, each when it has processed the map. I/O waits for them, so the first epoch
//! comes soon, after a wait that grows with the number of OSDs. The interval then doubles with each epoch up to
//! ceph-mon's. The next change that makes PGs peer starts again with the short wait, unless OSDs keep restarting
//! (`restarts.rs`).

use std::collections::VecDeque;
use std::time::Duration;

use mon_options::opt;
use mon_osdmap::OsdMap;
use mon_types::message::Message;

use super::Operations;
use super::operation::Operation;
use super::pacing::configured;
use crate::service::osd::beacon_needs_epoch;

/// The longest wait of a request whose interval has passed: the default of `paxos_min_wait`.
const FIRST_WAIT_MAX: Duration = Duration::from_millis(50);
/// The default of `paxos_propose_interval`.
pub(super) const INTERVAL_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Peering {
    /// Requests that wait, oldest first.
    pub(super) held: VecDeque<Operation>,
    release_at: Duration,
    /// Whether requests were released into the queue since the last round.
    is_released: bool,
    /// Whether they were released with the restarts of OSDs, of which more are expected.
    is_storm: bool,
    /// The number of epochs for requests since peering has started, and the time of the last.
    epochs: u32,
    pub(super) last_epoch_at: Duration,
}

impl Peering {
    pub(super) fn deadline(&self) -> Option<Duration> {
        (!self.held.is_empty()).then_some(self.release_at)
    }
}

pub(super) fn is_peering_request(map: &OsdMap, operation: &Operation) -> bool {
    match &operation.message {
        Message::OsdAlive(_) | Message::OsdPgTemp(_) | Message::OsdPgCreated(_) => true,
        Message::OsdBeacon(beacon) => beacon_needs_epoch(map, &operation.requester, beacon),
        _ => false,
    }
}

impl Operations {
    pub(super) fn hold_peering(&mut self, now: Duration, operation: Operation) {
        if self.peering.held.is_empty() {
            self.schedule_peering(now);
        }
        self.peering.held.push_back(operation);
        self.release_peering(now);
    }

    fn schedule_peering(&mut self, now: Duration) {
        let (settings, peering) = (&self.state.settings, &mut self.peering);
        let interval_max = configured(settings, opt::PAXOS_PROPOSE_INTERVAL).unwrap_or(INTERVAL_MAX);
        if now > peering.last_epoch_at + 2 * interval_max {
            peering.epochs = 0;
        }
        let (_, up) = self.state.maps.osd.counts();
        let wait = (settings.peering_wait * up).min(FIRST_WAIT_MAX).min(interval_max);
        let interval = match peering.epochs {
            0 => Duration::ZERO,
            epochs => wait.saturating_mul(2u32.saturating_pow(epochs)).min(interval_max),
        };
        peering.release_at = (now + wait).max(peering.last_epoch_at + interval);
    }

    /// Queues the held requests once their release time is reached.
    pub(super) fn release_peering(&mut self, now: Duration) {
        if self.peering.deadline().is_some_and(|at| at <= now) {
            self.queue_peering();
        }
    }

    /// Queues the held requests for an epoch of restarts, and lets later ones wait for the next such epoch.
    pub(super) fn release_peering_with_restarts(&mut self) {
        self.peering.is_storm = true;
        self.queue_peering();
    }

    fn queue_peering(&mut self) {
        self.peering.is_released = true;
        self.peering.held.drain(..).for_each(|operation| self.queue.push(operation));
    }

    /// Accounts for the round that was just prepared. After a failure, which `is_urgent`, I/O waits for the peering.
    pub(super) fn record_peering_epoch(&mut self, now: Duration, is_urgent: bool) {
        let is_released = std::mem::take(&mut self.peering.is_released);
        // The released requests may need several values.
        let is_storm = self.peering.is_storm && !is_urgent;
        self.peering.is_storm = is_storm && !self.queue.is_empty();
        if !self.state.changes_osdmap() {
            return;
        }
        let peering = &mut self.peering;
        if is_storm {
            (peering.epochs, peering.last_epoch_at) = (u32::MAX, now);
            self.schedule_peering(now);
        } else if self.state.starts_peering() {
            let before = peering.release_at;
            peering.epochs = 0;
            self.schedule_peering(now);
            self.peering.release_at = self.peering.release_at.min(before);
        } else if is_released {
            (peering.epochs, peering.last_epoch_at) = (peering.epochs.saturating_add(1), now);
            self.schedule_peering(now);
        }
    }
}

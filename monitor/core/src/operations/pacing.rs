//! Limits the rate of OSD map epochs, each of which costs every OSD and client work.
//!
//! A single change or a short burst is proposed immediately. Each epoch adds one interval of debt, which decreases
//! with time. When the debt exceeds a burst, changes wait until one interval after the last epoch, and share the
//! next epoch. If that wait collects only one change, a script is sending changes serially: batching cannot help,
//! and the debt is reset.
//!
//! Only commands of the OSD service and pool operations wait. Failure reports and the blocklisting of a replaced manager
//! or MDS do not, and their epochs add no debt. Peering PGs and restarting OSDs have their own pacing (`peering.rs`,
//! `restarts.rs`).

use std::collections::VecDeque;
use std::time::Duration;

use mon_options::{Key, opt};
use mon_types::entity::EntityType;
use mon_types::id::GlobalId;
use mon_types::message::Message;

use super::Operations;
use super::operation::Operation;
use super::peering::is_peering_request;
use super::restarts::is_restart;
use crate::config::Settings;
use crate::service::Service;
use crate::service::osd::{self, Osd};

/// The shortest and longest interval. It grows with the number of OSDs up to Ceph's `paxos_propose_interval`.
const INTERVALS: (Duration, Duration) = (Duration::from_millis(350), Duration::from_secs(1));
const LARGE_CLUSTER_OSDS: u32 = 1000;
/// Up to this size, successive epochs for one client add only a fraction of the debt.
const SMALL_CLUSTER_OSDS: u32 = 100;
const SAME_CLIENT_DISCOUNT: u32 = 8;
/// Upper limit for the configured intervals. Clients time out before that.
const CONFIGURED_MAX: Duration = Duration::from_secs(3600);

#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// Changes that wait, oldest first.
    pub(super) held: VecDeque<Operation>,
    /// The time at which the held changes are released.
    release_at: Duration,
    /// The time at which the debt reaches zero.
    paid_at: Duration,
    /// Set while the debt exceeds a burst: the earliest time for the next epoch.
    throttled_until: Duration,
    /// The clients that requested the changes queued for the next epoch, and those of the last epoch.
    queued: Clients,
    last: Clients,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Clients {
    #[default]
    None,
    One(GlobalId),
    Several,
}

impl Clients {
    fn add(&mut self, client: GlobalId) {
        let is_alone = *self == Self::None || *self == Self::One(client);
        *self = if is_alone { Self::One(client) } else { Self::Several };
    }
}

impl Pacer {
    pub(super) fn deadline(&self) -> Option<Duration> {
        (!self.held.is_empty()).then_some(self.release_at)
    }
}

impl Operations {
    /// On the leader: queues a write for the next value, or holds it for a later OSD map epoch.
    pub(super) fn enqueue(&mut self, now: Duration, operation: Operation) {
        if is_peering_request(self.osdmap(), &operation) {
            return self.hold_peering(now, operation);
        }
        if is_restart(&operation) {
            return self.hold_restart(now, operation);
        }
        // An OSD waits for each reply, so its command overtakes none of its own.
        let repeats_start = |call: &_| {
            operation.requester.entity.kind == EntityType::Osd && osd::repeats_start(self.osdmap(), call)
        };
        if !is_paced(&operation) || operation.call.as_ref().is_some_and(repeats_start) {
            return self.queue.push(operation);
        }
        let pacer = &mut self.pacer;
        if pacer.held.is_empty() {
            let min_wait = configured(&self.state.settings, opt::PAXOS_MIN_WAIT).unwrap_or_default();
            pacer.release_at = pacer.throttled_until.max(now + min_wait);
            if pacer.release_at <= now {
                pacer.queued.add(operation.requester.global_id);
                return self.queue.push(operation);
            }
        }
        pacer.held.push_back(operation);
    }

    /// Queues the held changes once their release time is reached.
    pub(super) fn release_paced(&mut self, now: Duration) {
        let pacer = &mut self.pacer;
        if pacer.deadline().is_none_or(|at| now < at) {
            return;
        }
        if pacer.held.len() == 1 && pacer.release_at == pacer.throttled_until {
            pacer.paid_at = now;
        }
        for operation in pacer.held.drain(..) {
            pacer.queued.add(operation.requester.global_id);
            self.queue.push(operation);
        }
    }

    /// Accounts for the round that was just prepared.
    pub(super) fn charge_epoch(&mut self, now: Duration) {
        if self.pacer.queued == Clients::None {
            return;
        }
        if !self.state.changes_osdmap() {
            if self.queue.is_empty() {
                self.pacer.queued = Clients::None;
            }
            return;
        }
        let (_, up) = self.state.maps.osd.counts();
        let (settings, pacer) = (&self.state.settings, &mut self.pacer);
        let interval =
            configured(settings, opt::PAXOS_PROPOSE_INTERVAL).unwrap_or_else(|| default_interval(up));
        let clients = std::mem::take(&mut pacer.queued);
        let is_script = clients == pacer.last && clients != Clients::Several && up <= SMALL_CLUSTER_OSDS;
        let cost = if is_script { interval / SAME_CLIENT_DISCOUNT } else { interval };
        let burst = interval.saturating_mul(settings.osdmap_burst);
        let debt = pacer.paid_at.saturating_sub(now).min(burst) + cost;
        pacer.last = clients;
        pacer.paid_at = now + debt;
        pacer.throttled_until = if debt >= burst { now + interval } else { Duration::ZERO };
    }
}

pub(super) fn is_paced(operation: &Operation) -> bool {
    match &operation.call {
        Some(call) => {
            let is_named = || Osd::COMMANDS.iter().copied().flatten().any(|known| known.name == call.name());
            // Checking `is_frequent` first skips the search for config-key writes.
            !call.command.is_frequent && is_named()
        }
        None => matches!(operation.message, Message::PoolOp(_) | Message::RemoveSnaps(_)),
    }
}

/// Returns the interval for a cluster size. It is zero while no OSD is up, because epochs then cause no OSD load.
fn default_interval(osds_up: u32) -> Duration {
    let (shortest, longest) = INTERVALS;
    match osds_up {
        0 => Duration::ZERO,
        up => shortest + (longest - shortest) * up.min(LARGE_CLUSTER_OSDS) / LARGE_CLUSTER_OSDS,
    }
}

/// Returns an option only if it is set: Ceph's defaults would delay every change.
pub(super) fn configured(settings: &Settings, key: Key<Duration>) -> Option<Duration> {
    key.find(&settings.options).map(|time| time.min(CONFIGURED_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_clusters_get_fewer_epochs() {
        let intervals = [0, 4, 500, 1000, 10_000].map(|up| default_interval(up).as_millis());
        assert_eq!(intervals, [0, 352, 675, 1000, 1000]);
    }
}

//! Decides when OSDs may be disrupted, and writes that into the PodDisruptionBudgets.

use std::time::Duration;

use moncluster_api::storage::CleanSince;

use super::{Output, Planner};
use crate::manifest::Manifests;
use crate::{ClaimState, Daemon, DaemonKind, ObjectKind, Observation, Query};

/// PG states pass from the OSDs through the manager to the monitors, so they can be about 10 s old. `ok-to-stop`
/// uses the same data.
pub(super) const SETTLE_TIME: Duration = Duration::from_secs(15);

/// Allows no eviction of an OSD, because the state of the PGs is unknown.
pub(super) fn close(seen: &Observation, out: &mut Output<'_>) {
    let used = seen.claims.iter().filter(|(_, claim)| claim.state != ClaimState::Removed);
    let daemons: Vec<_> = used.map(|(id, _)| Daemon::osd(*id)).collect();
    out.maintain(ObjectKind::Budget, Manifests::new(seen).budget(DaemonKind::Osd, &daemons, 0));
}

impl Planner<'_> {
    pub(super) fn track_clean_pgs(&mut self) {
        let ceph = self.ceph;
        let is_clean =
            ceph.mgr_available && ceph.pgs.clean == ceph.pgs.total && self.missing_osds().is_empty();
        // The epoch reveals a restart between two observations.
        let epoch = ceph.osds.values().map(|osd| osd.up_from.max(osd.down_at)).max().unwrap_or(0);
        let known = self.out.status.clean_since.filter(|known| known.epoch == epoch);
        self.out.status.clean_since =
            is_clean.then(|| known.unwrap_or(CleanSince { time: self.seen.now, epoch }));
    }

    pub(super) fn has_been_clean_for(&self, time: Duration) -> bool {
        self.out.status.clean_since.is_some_and(|since| self.seen.now.since(since.time) >= time)
    }

    pub(super) fn plan_budgets(&mut self) {
        let draining = self.draining_osds();
        let protected = self.osds.values().filter(|osd| osd.is_in_service() && !draining.contains(&osd.id));
        let protected: Vec<_> = protected.map(|osd| osd.daemon()).collect();
        // With clean PGs, this is what `ok-to-stop` answers for any single OSD.
        let is_open =
            self.has_been_clean_for(SETTLE_TIME) && self.ceph.pools.values().all(|it| it.size > it.min_size);
        self.out
            .maintain(ObjectKind::Budget, self.manifests.budget(DaemonKind::Osd, &protected, is_open.into()));
        for kind in [DaemonKind::Mgr, DaemonKind::Mds] {
            self.out.maintain(ObjectKind::Budget, self.manifests.budget(kind, &self.wanted(kind), 1));
        }
    }

    /// Returns the OSDs that PGs may depend on, and that are down or stopping.
    fn missing_osds(&self) -> Vec<u32> {
        let is_own = |id: u32| self.osds.get(&id).is_some_and(|osd| osd.map.is_some());
        let all = self.ceph.osds.iter().filter(|(_, osd)| osd.is_in_service());
        all.filter(|(id, osd)| !osd.up || (is_own(**id) && !self.is_up(Daemon::osd(**id))))
            .map(|(id, _)| *id)
            .collect()
    }

    /// Returns the OSDs that a running drain may evict. Its first eviction leaves PGs degraded, so the budget would
    /// otherwise block it at the node's second OSD.
    fn draining_osds(&mut self) -> Vec<u32> {
        let is_cordoned = |id: &u32| self.node(Daemon::osd(*id)).is_some_and(|node| node.is_draining());
        let domain = |id: &u32| self.ceph.osds.get(id).and_then(|osd| osd.domain(self.failure_domain()));
        let missing = self.missing_osds();
        let drained = missing.iter().find(|id| is_cordoned(id)).and_then(domain);
        if drained.is_none() || missing.iter().any(|id| domain(id) != drained) {
            return Vec::new();
        }
        let leaves = |id: &u32| missing.contains(id) || (domain(id) == drained && is_cordoned(id));
        let all: Vec<u32> = self.ceph.osds.keys().copied().filter(leaves).collect();
        if all == missing || self.ask(Query::OsdsOkToStop(all.clone())).is_err() {
            return Vec::new();
        }
        all
    }
}

//! Read access to the consensus state, for the status and the tests.

use std::collections::{BTreeMap, BTreeSet};

use mon_types::addr::AddrVec;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::id::{Epoch, Rank, Version};
use mon_types::monmap::MonMap;

use crate::consensus::sync::Requester;
use crate::consensus::{ClockReport, Consensus, Role};
use crate::quorum::QuorumView;

impl Consensus {
    /// Returns this monitor's role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    /// Returns the current quorum, or `None` outside a quorum.
    #[must_use]
    pub fn view(&self) -> Option<&QuorumView> {
        self.view.as_ref()
    }

    /// Returns the leader of the current quorum.
    #[must_use]
    pub fn leader(&self) -> Option<Rank> {
        self.view.as_ref().map(|view| view.leader)
    }

    /// Returns the election epoch.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        match &self.view {
            Some(view) if view.learner => view.epoch,
            _ => self.elector.epoch(),
        }
    }

    /// Returns this monitor's rank, or `None` if it is not in the monmap.
    #[must_use]
    pub fn rank(&self) -> Option<Rank> {
        self.members.me()
    }

    /// Returns the monmap in use. It may be newer than the store's during catch-up.
    #[must_use]
    pub fn monmap(&self) -> &MonMap {
        self.members.monmap()
    }

    /// Returns the oldest retained Paxos version.
    #[must_use]
    pub fn first_committed(&self) -> Version {
        self.paxos.first_committed()
    }

    /// Returns the newest version known to be chosen. The store view may lag briefly.
    #[must_use]
    pub fn last_committed(&self) -> Version {
        self.paxos.last_committed()
    }

    /// Returns the newest version that the store view shows.
    #[must_use]
    pub fn last_applied(&self) -> Version {
        self.paxos.applied()
    }

    /// Returns the version that this leader has proposed and that is not yet chosen.
    #[must_use]
    pub fn in_flight(&self) -> Option<Version> {
        self.paxos.in_flight()
    }

    /// Returns Ceph's name for the Paxos state.
    #[must_use]
    pub fn paxos_state(&self) -> &'static str {
        self.paxos.state_name()
    }

    /// Returns the monmap members found while probing, including this monitor.
    #[must_use]
    pub fn outside_quorum(&self) -> BTreeSet<String> {
        self.probe.found_names(&self.members)
    }

    /// Returns the connection scores used by the `connectivity` election strategy.
    pub(crate) fn connection_scores(&self) -> &ConnectionTracker {
        self.elector.scores.tracker()
    }

    /// Returns the progress of a running store sync.
    #[must_use]
    pub fn sync_status(&self) -> Option<crate::status::SyncStatus> {
        self.sync.as_ref().map(Requester::status)
    }

    /// Returns the cookie and start version of a running store sync.
    pub(crate) fn sync_session(&self) -> Option<(u64, Version)> {
        self.sync.as_ref().map(Requester::session)
    }

    /// Returns the highest proposal number that this monitor has promised.
    #[must_use]
    pub fn accepted_pn(&self) -> mon_types::id::Pn {
        self.paxos.accepted_pn()
    }

    /// Returns the leader's latest clock check of the quorum.
    #[must_use]
    pub fn clock_report(&self) -> &ClockReport {
        self.timecheck.report()
    }

    /// Returns the learners (non-voting monitors) recorded in the store.
    #[must_use]
    pub fn learners(&self) -> &BTreeMap<String, AddrVec> {
        &self.learners
    }

    /// Returns the reason for the last quorum change.
    pub(crate) fn election_cause(&self) -> &str {
        self.election_cause.text()
    }

    /// Returns how many committed values each member lacked at its last heartbeat. Empty except on a leader without
    /// ceph-mon peons.
    #[must_use]
    pub fn peon_lags(&self) -> BTreeMap<Rank, u64> {
        let Some(view) = self.view.as_ref().filter(|view| view.is_leader && view.all_moncluster) else {
            return BTreeMap::new();
        };
        view.members.iter().map(|rank| (*rank, self.paxos.peon_lag(*rank))).collect()
    }

    /// Returns the learners that follow this leader, each with its last committed version.
    pub fn following_learners(&self) -> impl Iterator<Item = (&str, Version)> {
        self.paxos.learners()
    }

    /// Whether this monitor has left the quorum because of `quorum exit`.
    #[must_use]
    pub fn has_exited(&self) -> bool {
        self.exited
    }

    /// Whether this monitor has ever been in a quorum.
    #[must_use]
    pub fn has_ever_joined(&self) -> bool {
        self.joined
    }
}

//! Whether this monitor may take part in a quorum, and which combinations of its states are legal.

use crate::bug::{self, Bug};
use crate::consensus::{Consensus, Role};

impl Consensus {
    /// Whether this monitor wants to be in a quorum, as a voter or a learner. It may have to sync first.
    pub(super) fn seeks_quorum(&self) -> bool {
        !self.exited && self.leaving.is_none() && !self.is_disk_hung()
    }

    /// Whether the store may be used: no sync is running, interrupted or forced.
    pub(super) fn has_usable_store(&self) -> bool {
        self.role != Role::Synchronizing && !self.marks.must_sync()
    }

    /// Whether this monitor may call elections and vote.
    pub(super) fn may_vote(&self) -> bool {
        self.members.me().is_some() && self.seeks_quorum() && self.has_usable_store()
    }

    /// Whether this monitor handles election messages. One that is no member reads only their monmaps.
    pub(super) fn reads_elections(&self) -> bool {
        self.has_usable_store() && (!self.exited || bug::is_on(Bug::ExitedVotes))
    }

    /// Checks the rules that hold between two events. The simulator and the consensus tests call it after each.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub fn check_invariants(&self) -> Result<(), &'static str> {
        let (role, me) = (self.role, self.members.me());
        let role_of_view = self.view.as_ref().map(|view| match (view.learner, view.is_leader) {
            (true, _) => Role::Learner,
            (false, true) => Role::Leader,
            (false, false) => Role::Peon,
        });
        let is_in_quorum = matches!(role, Role::Leader | Role::Peon | Role::Learner);
        let votes = matches!(role, Role::Leader | Role::Peon | Role::Electing);
        let led = self.view.as_ref().filter(|view| view.is_leader);
        let replaces_log = self.sync.is_some() || self.fence.write.is_some();
        let rules = [
            (role_of_view == is_in_quorum.then_some(role), "the role matches the view of the quorum"),
            (!votes || self.may_vote(), "only a monitor that may vote is in an election or a quorum"),
            (role != Role::Learner || me.is_none(), "a learner has no rank"),
            (role != Role::Learner || self.following.is_some(), "a learner follows a leader"),
            (!is_in_quorum || !self.marks.is_half_filled(), "a half-synced store is in no quorum"),
            (!is_in_quorum || self.out_of_quorum_since.is_none(), "no time out of quorum counts in a quorum"),
            (
                replaces_log == (role == Role::Synchronizing),
                "exactly a sync or a fence has the role synchronizing",
            ),
            (self.leaving.is_none() || me.is_none(), "only a monitor without a rank leaves"),
            (led.is_none_or(|view| Some(view.leader) == me), "a leader has the leader's rank"),
            (led.is_none_or(|view| view.members.len() >= self.members.majority()), "a leader has a majority"),
            (role == Role::Leader || self.paxos.in_flight().is_none(), "only a leader has a value in flight"),
            (
                role == Role::Electing || !self.elector.is_candidate(),
                "only an electing monitor is a candidate",
            ),
            (self.paxos.first_committed() <= self.paxos.last_committed(), "the log starts before it ends"),
        ];
        rules.into_iter().try_for_each(|(holds, rule)| if holds { Ok(()) } else { Err(rule) })
    }
}

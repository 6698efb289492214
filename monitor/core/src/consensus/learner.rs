//! Learners: monitors that sync and follow the leader without voting.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::message::{Follow, Heartbeat};

use crate::consensus::paxos::Rule;
use crate::consensus::{Consensus, Outcome, Role};
use crate::cx::Cx;
use crate::effect::{Effect, Halt};
use crate::quorum::QuorumView;

/// Time until a learner asks a leader again that has not answered. A ceph-mon resets the connection at once.
const FOLLOW_RETRY_INTERVAL: Duration = Duration::from_secs(2);

impl Consensus {
    /// Whether this monitor is a learner, and so follows the leader without being in the monmap.
    pub(crate) fn is_learner(&self) -> bool {
        self.members.me().is_none()
            && (self.config.learner || self.learners.contains_key(&self.identity.name))
    }

    /// Subscribes to a leader's commits, unless that leader has just failed to answer. The next probe tries again.
    pub(crate) fn follow(&mut self, cx: &mut Cx<'_>, leader: &AddrVec) {
        let unanswered = self.probe.unanswered_follow.as_ref();
        if unanswered.is_some_and(|(asked, at)| asked == leader && cx.now.mono < *at + FOLLOW_RETRY_INTERVAL)
        {
            return;
        }
        self.probe.unanswered_follow = Some((leader.clone(), cx.now.mono));
        self.following = Some(leader.clone());
        self.send_follow(cx);
    }

    /// Handles the loss of the connection to the followed leader.
    pub(super) fn followed_leader_lost(&mut self, cx: &mut Cx<'_>, leader: &AddrVec) -> Result<(), Halt> {
        // The session would resend a queued request at every reconnect. The leader may be a ceph-mon, now or after
        // its restart, and would reset the connection each time.
        cx.out.push(Effect::RenewPeer { peer: leader.clone() });
        let why = match self.probe.unanswered_follow {
            Some(_) => {
                "the leader did not answer this learner; if it is a ceph-mon, it does not support learners"
            }
            None => "lost the leader that this learner follows",
        };
        self.bootstrap(cx, why)
    }

    fn send_follow(&self, cx: &mut Cx<'_>) {
        if let Some(leader) = &self.following {
            let (fsid, name) = (self.identity.fsid, self.identity.name.clone());
            cx.out.send(leader, Follow { fsid, name, last_committed: self.paxos.last_committed() }, None);
        }
    }

    pub(super) fn tick_learner(&mut self, cx: &mut Cx<'_>) {
        if cx.now.mono >= self.next_follow() {
            self.probe.followed_at = Some(cx.now.mono);
            self.send_follow(cx);
        }
    }

    fn next_follow(&self) -> Duration {
        match (&self.following, self.probe.followed_at) {
            (None, _) => Duration::MAX,
            (Some(_), None) => Duration::ZERO,
            (Some(_), Some(at)) => at + self.config.ping_interval,
        }
    }

    /// Joins the term announced in a heartbeat from the followed leader.
    pub(super) fn learn_term(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &Heartbeat) {
        if self.following.as_ref() != Some(from) {
            return;
        }
        self.probe.unanswered_follow = None;
        // ceph-mon never sends heartbeats.
        self.liveness.set_is_moncluster(from, true);
        if self.view.as_ref().is_some_and(|view| view.epoch == m.epoch) {
            return;
        }
        let view = QuorumView {
            epoch: m.epoch,
            leader: m.leader,
            leader_addrs: from.clone(),
            is_leader: false,
            learner: true,
            members: m.quorum.clone(),
            features: self.identity.features,
            mon_features: self.identity.mon_features,
            release_min: self.identity.release as u8,
            metadata: BTreeMap::new(),
            all_moncluster: true,
            all_read_packed: false,
        };
        let following = self.following.clone();
        self.leave_quorum(cx);
        self.following = following;
        self.role = Role::Learner;
        let term = self.term(&view, Rule::Majority, m.quorum.clone());
        self.paxos.follow(cx, term);
        self.view = Some(view.clone());
        self.out_of_quorum_since = None;
        self.outcomes.push(Outcome::QuorumFormed(view));
    }
}

//! The leader's tracking of learners, which receive every committed value but do not vote.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::message::Follow;

use super::heartbeats::Lag;
use super::{Paxos, Rule};
use crate::cx::Cx;
use crate::effect::Halt;

/// The learners that follow this leader.
#[derive(Debug, Clone, Default)]
pub(super) struct Followers(BTreeMap<AddrVec, Follower>);

#[derive(Debug, Clone)]
struct Follower {
    name: String,
    last: Version,
    last_seen: Duration,
    lag: Lag,
}

impl Followers {
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn addrs(&self) -> impl Iterator<Item = &AddrVec> {
        self.0.keys()
    }

    /// Records a learner's last committed version. Returns whether it needs to be sent more values.
    pub(super) fn record_ack(
        &mut self,
        from: &AddrVec,
        have: Version,
        last: Version,
        now: Duration,
        timeout: Duration,
    ) -> bool {
        self.0.get_mut(from).is_some_and(|follower| {
            follower.last = have;
            follower.last_seen = now;
            follower.lag.is_stuck(have, last, now, timeout)
        })
    }

    /// Records that values up to `up_to` have been sent to the learner.
    pub(super) fn sent(&mut self, to: &AddrVec, up_to: Version) {
        if let Some(follower) = self.0.get_mut(to) {
            follower.lag.sent(up_to);
        }
    }

    pub(super) fn expire(&mut self, now: Duration, silence_max: Duration) {
        self.0.retain(|_, follower| now < follower.last_seen + silence_max);
    }
}

impl Paxos {
    /// Handles a learner's subscription on the leader.
    pub(crate) fn handle_follow(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &Follow) -> Result<(), Halt> {
        let leads = self.term.as_ref().is_some_and(|term| term.is_leader() && term.rule == Rule::Majority);
        if !leads {
            return Ok(());
        }
        let (heard, last) = (cx.now.mono, m.last_committed);
        let follower = Follower { name: m.name.clone(), last, last_seen: heard, lag: Lag::default() };
        if self.followers.0.insert(from.clone(), follower).is_none() {
            let up_to = self.send_missing_values(cx, from, last)?;
            self.followers.sent(from, up_to);
            self.send_heartbeat(cx);
        }
        Ok(())
    }

    /// Returns the subscribed learners, each with its last committed version.
    pub(crate) fn learners(&self) -> impl Iterator<Item = (&str, Version)> {
        self.followers.0.values().map(|follower| (follower.name.as_str(), follower.last))
    }
}

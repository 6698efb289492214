//! Keeps apart two sets of monitors with one fsid. This file gathers the facts, and `rule.rs` decides.
//!
//! A peer that a monitor ignores is its *rival*: the monitor drops its messages, and sends it only notices. A notice is a
//! probe request with the sender's monmap and quorum, which ceph-mon and earlier versions ignore in a request. Their
//! replies, like the notices, show whether the peer is still a rival, and whether it has a quorum.

mod rule;
mod served;

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::kv::{KvRead, StoreError};
use mon_types::message::{MMonProbe, Message, ProbeOp};
use mon_types::monmap::{MonInfo, MonMap};

use self::rule::Facts;
use self::served::Served;
use crate::bug::{self, Bug};
use crate::consensus::{Consensus, Role, fence};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// A rival that is silent for this long is forgotten.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// A rival's quorum is reported after this long. A monitor that was suspended claims its old quorum for a moment.
const REPORT_DELAY: Duration = Duration::from_secs(2);
/// Maximum number of rivals outside the monmap that get notices.
const RIVALS_MAX: usize = 32;

#[derive(Debug, Clone, Default)]
pub(crate) struct Rivals {
    peers: BTreeMap<AddrVec, Rival>,
    served: Served,
    /// When `served` was last written.
    stored_at: Duration,
    /// The monitor with an empty store that was last logged as ignored.
    newcomer: Option<AddrVec>,
    /// When this process last joined a quorum.
    pub(super) joined_at: Duration,
}

#[derive(Debug, Clone, Default)]
struct Rival {
    /// The facts by which it was first ignored, and logged.
    facts: Option<Facts>,
    heard_at: Duration,
    in_quorum_since: Option<Duration>,
}

/// What a message says about its sender.
struct Claim<'a> {
    map: &'a MonMap,
    has_quorum: bool,
    /// Only a probe reply has it.
    last_committed: Option<Version>,
    is_notice: bool,
}

impl Rivals {
    pub(super) fn load(store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(Self { served: Served::load(store)?, ..Self::default() })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.peers.is_empty()
    }
}

impl Consensus {
    /// Returns the monitors that are in another quorum of this fsid.
    pub fn second_quorum(&self) -> impl Iterator<Item = &AddrVec> {
        let serves = |it: &Rival| it.in_quorum_since.is_some_and(|since| it.heard_at >= since + REPORT_DELAY);
        self.rivals.peers.iter().filter(move |(_, rival)| serves(rival)).map(|(addrs, _)| addrs)
    }

    /// Decides whether the sender of a message is a rival. Returns true if the message needs no further handling.
    pub(super) fn screen_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        message: &Message,
    ) -> Result<bool, Halt> {
        let was_rival = self.rivals.peers.contains_key(from);
        let (encoded, probe) = match message {
            Message::Probe(m) if m.fsid == self.identity.fsid => (&m.monmap, Some(m)),
            Message::Election(m) if m.fsid == self.identity.fsid => (&m.monmap, None),
            _ => return Ok(was_rival),
        };
        let is_notice = probe
            .is_some_and(|m| m.op == ProbeOp::Probe && m.paxos_first_version.0 == 0 && !encoded.is_empty());
        let has_quorum = probe.is_some_and(|m| !m.quorum.is_empty());
        let last_committed = probe.filter(|_| !is_notice).map(|m| m.paxos_last_version);
        let has_joined = probe.is_none_or(|m| m.has_ever_joined);
        if !has_joined && self.ignores_newcomer(cx, from) {
            return Ok(true);
        }
        let has_history = has_joined && self.members.me().is_some();
        let map = self.members.decode_if_different(encoded).ok().flatten();
        let facts = map.as_ref().filter(|_| has_history).and_then(|map| {
            let claim = Claim { map, has_quorum, last_committed, is_notice };
            self.facts_as_recovered(from, &claim).or_else(|| self.facts_as_old(cx.now.mono, from, &claim))
        });
        // A probe request has no monmap, and that of a ceph-mon has no version either. The answer to a notice has both.
        let is_unknown = has_history
            && encoded.is_empty()
            && (was_rival
                || (!self.liveness.lists_this_monitor(from) || self.is_outsider(from))
                    && self.fence.supersedes(last_committed.unwrap_or_default()));
        if is_unknown || facts.is_some_and(rule::ignores) {
            let fenced = map.filter(|map| fence::lies_between(self.members.monmap().epoch, map.epoch));
            if let Some(map) = fenced.filter(|_| self.is_serving(cx.now.mono)) {
                self.record_outlived(cx, map.epoch);
            }
            self.record_rival(cx, from, facts, has_quorum)?;
            return Ok(true);
        }
        self.rivals.peers.remove(from);
        if is_notice || was_rival {
            self.record_peer_monmap(from, encoded);
            self.send_probe_reply(cx, from, false, self.paxos.last_committed())?;
        }
        if is_notice
            && self.joined
            && !matches!(self.role, Role::Synchronizing | Role::Learner)
            && let Some(map) = map.filter(|map| probe.is_some_and(|m| self.should_adopt(map, m)))
        {
            if facts.is_some() {
                let text = format!(
                    "the monitor at {from} was recovered after this one last served: yielding to it, and keeping the \
                     store. If that recovery was a mistake, stop that monitor, and restore this one's monmap with \
                     `mon inject-monmap`"
                );
                cx.out.log(Level::Warn, text);
            }
            self.adopt_monmap(cx, map)?;
            self.bootstrap(cx, "a peer's monmap is newer")?;
        }
        Ok(is_notice)
    }

    /// A newcomer gets no notice either, because that has the monmap.
    fn ignores_newcomer(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> bool {
        let is_old = |rival: &Rival| matches!(rival.facts, Some(Facts::Unfenced | Facts::Fenced { .. }));
        let old = self.rivals.peers.iter().find(|(addrs, rival)| *addrs != peer && is_old(rival));
        if !rule::ignores(Facts::Newcomer { old_monitor_runs: old.is_some() }) {
            return false;
        }
        let old = old.map(|(addrs, _)| addrs.to_string()).unwrap_or_default();
        self.rivals.peers.remove(peer);
        if self.rivals.newcomer.replace(peer.clone()).as_ref() != Some(peer) {
            let text = format!(
                "the new monitor at {peer} cannot join while the old one at {old} runs: stop that one"
            );
            cx.out.log(Level::Warn, text);
        }
        true
    }

    /// After a recovery, probes a peer that has connected. One with a quorum of its own does not probe.
    pub(super) fn probe_for_rival(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), StoreError> {
        if self.fence.is_recovered() { self.send_probe(cx, peer) } else { Ok(()) }
    }

    /// Whether a peer is neither a member nor a learner.
    pub(super) fn is_outsider(&self, peer: &AddrVec) -> bool {
        self.members.rank_of(peer).is_none() && !self.learners.values().any(|learner| learner == peer)
    }

    /// Returns the facts if this store was recovered, and the peer has the history from before.
    fn facts_as_recovered(&self, from: &AddrVec, claim: &Claim<'_>) -> Option<Facts> {
        let (own, theirs) = (self.members.monmap(), claim.map);
        if self.fence.is_due {
            let is_listed = |info: &MonInfo| own.rank_of_addrs(&info.addrs).is_some();
            let has_same_members = theirs.size() == own.size() && theirs.mons.values().all(is_listed);
            let lacks_edit = theirs.epoch < own.epoch && !has_same_members;
            return (lacks_edit || self.is_outsider(from)).then_some(Facts::Unfenced);
        }
        let is_on_this_side = |info: &&MonInfo| {
            self.members.rank_of(&info.addrs).is_some_and(|rank| {
                Some(rank) == self.members.me()
                    || self.view.as_ref().is_some_and(|it| it.members.contains(&rank))
            })
        };
        (theirs.epoch < self.fence.epoch).then(|| Facts::Fenced {
            peer_has_quorum: claim.has_quorum,
            peer_has_nothing_more: claim.last_committed.is_some_and(|last| self.fence.includes(last)),
            old_majority_remains: theirs.size() - theirs.mons.values().filter(is_on_this_side).count()
                >= theirs.majority(),
        })
    }

    /// Returns the facts if the peer is ahead, and its monmap may have been made without this monitor's quorum.
    fn facts_as_old(&self, now: Duration, from: &AddrVec, claim: &Claim<'_>) -> Option<Facts> {
        let (own, theirs) = (self.members.monmap(), claim.map);
        let is_newer = theirs.epoch > own.epoch;
        let is_ahead =
            is_newer || claim.has_quorum || claim.last_committed > Some(self.paxos.last_committed());
        if !self.joined || self.fence.is_due || !is_ahead || bug::is_on(Bug::ServingQuorumYields) {
            return None;
        }
        let lacks = |addrs: &AddrVec| theirs.rank_of_addrs(addrs).is_none();
        let is_fenced = fence::lies_between(own.epoch, theirs.epoch) || is_newer && claim.is_notice;
        // A commit renews the time of the last change, and Ceph's offline tools do not.
        let is_edited = is_newer
            && theirs.changed == own.changed
            && !own.changed.is_zero()
            && own.ranks.iter().any(|name| theirs.rank_of(name).is_none());
        let is_disjoint = lacks(&self.identity.addrs)
            && own.mons.values().filter(|info| lacks(&info.addrs)).count() >= own.majority();
        let made_at = if is_fenced { fence::time_of(theirs) } else { theirs.changed };
        let is_loyal = |info: &&MonInfo| info.addrs != *from && !self.rivals.peers.contains_key(&info.addrs);
        (is_fenced || is_edited || is_disjoint).then(|| Facts::Old {
            is_stranger: lacks(&self.identity.addrs) && self.is_outsider(from),
            has_served_since: self.is_serving(now)
                || self.rivals.served.is_after(theirs.epoch, made_at) && !self.marks.must_sync(),
            old_majority_remains: own.mons.values().filter(is_loyal).count() >= own.majority(),
        })
    }

    /// `facts` is `None` until the peer has answered the notice.
    fn record_rival(
        &mut self,
        cx: &mut Cx<'_>,
        peer: &AddrVec,
        facts: Option<Facts>,
        has_quorum: bool,
    ) -> Result<(), StoreError> {
        let (now, is_new) = (cx.now.mono, !self.rivals.peers.contains_key(peer));
        if is_new && self.rivals.peers.len() >= RIVALS_MAX && self.is_outsider(peer) {
            return Ok(());
        }
        let rival = self.rivals.peers.entry(peer.clone()).or_default();
        rival.heard_at = now;
        rival.in_quorum_since = has_quorum.then(|| rival.in_quorum_since.unwrap_or(now));
        if let Some(facts) = facts.filter(|_| rival.facts.is_none()) {
            rival.facts = Some(facts);
            let why = match matches!(facts, Facts::Old { .. }) {
                true => "its store was restored, shrunk or copied without this monitor",
                false => "this store was restored or shrunk without it",
            };
            let text = format!(
                "ignoring the monitor at {peer}: {why}, and both stores are kept. Compare `mon status` on both hosts, \
                 stop the monitors that the OSDs do not use, and recreate them"
            );
            cx.out.log(Level::Warn, text);
        }
        self.liveness.suspect(peer);
        self.liveness.set_lists_this_monitor(peer, false);
        if is_new { self.send_notice(cx, peer) } else { Ok(()) }
    }

    /// Sends each rival a notice. Runs with every ping.
    pub(super) fn tick_rivals(&mut self, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        if self.is_serving(cx.now.mono) {
            self.record_service(cx);
            if self.role == Role::Peon {
                self.drop_request(cx);
            }
        }
        self.rivals.peers.retain(|_, rival| cx.now.mono < rival.heard_at + SILENCE_MAX);
        self.rivals.peers.keys().try_for_each(|peer| self.send_notice(cx, peer))
    }

    /// A notice has no versions, because a ceph-mon that is behind them would leave its quorum.
    fn send_notice(&self, cx: &mut Cx<'_>, to: &AddrVec) -> Result<(), StoreError> {
        let none = Version(0);
        let reply = self.probe_reply(cx, none)?;
        let notice =
            MMonProbe { op: ProbeOp::Probe, paxos_first_version: none, paxos_last_version: none, ..reply };
        cx.out.send(to, notice, None);
        Ok(())
    }
}

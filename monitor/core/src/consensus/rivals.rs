//! Keeps apart two sets of monitors with one fsid, so that a serving quorum never yields to a recovered or copied store.
//!
//! A recovery assumes that the old quorum is lost. If it is not, Ceph's rules make its members adopt the newer monmap, exit,
//! or copy the other store. So the two sides are *rivals*: each drops the other's messages, and sends only notices. A notice
//! is a probe request with the sender's monmap and quorum, which ceph-mon and earlier versions ignore in a request.
//! Their replies, like the notices, show whether the peer is still a rival, and whether it has a quorum.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::kv::StoreError;
use mon_types::message::{MMonProbe, Message, ProbeOp};
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use crate::bug::{self, Bug};
use crate::consensus::{Consensus, Role, fence};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

/// A rival that is silent for this long is forgotten.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// A rival's quorum is reported after this long. A monitor that was suspended claims its old quorum for a moment.
const REPORT_DELAY: Duration = Duration::from_secs(2);
/// A quorum that has lasted this long protects its members also after they have left it.
const SERVING_AFTER: Duration = Duration::from_secs(5);
/// How long a monitor looks for its own quorum before it yields to a fence. After a restart, an idle cluster log may not
/// show that this quorum has served since.
const REJOIN_TIME: Duration = Duration::from_secs(2);
/// A member with the old history is left alone for this long, in which ceph-mon completes an election. Its first messages
/// may be from before its quorum formed, because ceph-mon queues them for a peer that is down.
const OBSERVATION: Duration = Duration::from_secs(12);
/// The same after the other side was last seen with a quorum. One of its hosts may be rebooting.
const QUORUM_MEMORY: Duration = Duration::from_secs(900);
/// Maximum number of rivals outside the monmap that get notices.
const RIVALS_MAX: usize = 32;

#[derive(Debug, Clone, Default)]
pub(crate) struct Rivals {
    peers: BTreeMap<AddrVec, Rival>,
    /// The last time at which this monitor is known to have been in a serving quorum.
    served_at: UTime,
    /// When this process last joined a quorum.
    pub(super) joined_at: Option<Duration>,
    /// When a rival last claimed a quorum.
    quorum_seen_at: Option<Duration>,
}

#[derive(Debug, Clone)]
struct Rival {
    since: Duration,
    is_logged: bool,
    heard_at: Duration,
    in_quorum_since: Option<Duration>,
}

/// What a message says about its sender.
struct Claim<'a> {
    map: &'a MonMap,
    has_quorum: bool,
    last_committed: Version,
    is_notice: bool,
}

impl Rivals {
    pub(super) fn is_empty(&self) -> bool {
        self.peers.is_empty()
    }
}

impl Consensus {
    /// Records that this monitor was in a quorum at that time. The consensus does not store it.
    pub fn set_served_at(&mut self, wall: UTime) {
        self.rivals.served_at = wall.max(self.rivals.served_at);
    }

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
        let last_committed = probe.map_or(Version(0), |m| m.paxos_last_version);
        let map = self.members.decode_if_different(encoded).ok().flatten();
        let is_rival = match &map {
            _ if probe.is_some_and(|m| !m.has_ever_joined) || self.members.me().is_none() => false,
            Some(map) => {
                let claim = Claim { map, has_quorum, last_committed, is_notice };
                self.would_displace(cx.now.mono, from, &claim)
                    || self.would_be_displaced(cx.now.mono, from, &claim)
            }
            // A probe request has no monmap. That of a ceph-mon has no version either.
            None if encoded.is_empty() => {
                let is_unknown = !self.fence.is_due && !self.liveness.lists_this_monitor(from);
                was_rival || (is_unknown || self.is_outsider(from)) && self.fence.supersedes(last_committed)
            }
            None => false,
        };
        if is_rival {
            // This quorum has outlived that fence, even if the rival's clock is ahead.
            if let Some(map) = map.filter(|map| fence::is_fenced(map.epoch) && self.is_serving(cx.now.mono)) {
                self.set_served_at(fence::time_of(&map));
            }
            self.record_rival(cx, from, (!encoded.is_empty()).then_some(has_quorum))?;
            return Ok(true);
        }
        self.rivals.peers.remove(from);
        if is_notice || was_rival {
            self.record_peer_monmap(from, encoded);
            self.send_probe_reply(cx, from, false, self.paxos.last_committed())?;
        }
        if is_notice
            && !matches!(self.role, Role::Synchronizing | Role::Learner)
            && let Some(map) = map.filter(|map| probe.is_some_and(|m| self.should_adopt(map, m)))
        {
            self.adopt_monmap(cx, map)?;
            self.bootstrap(cx, "a peer's monmap is newer")?;
        }
        Ok(is_notice)
    }

    /// After a recovery, probes a peer that has connected. One with a quorum of its own does not probe.
    pub(super) fn probe_for_rival(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) -> Result<(), StoreError> {
        if self.fence.is_recovered() { self.send_probe(cx, peer) } else { Ok(()) }
    }

    fn is_serving(&self, now: Duration) -> bool {
        self.view.is_some() && self.rivals.joined_at.is_some_and(|at| now >= at + SERVING_AFTER)
    }

    /// Whether a peer is neither a member nor a learner.
    pub(super) fn is_outsider(&self, peer: &AddrVec) -> bool {
        self.members.rank_of(peer).is_none() && !self.learners.values().any(|learner| learner == peer)
    }

    /// On the recovered side: whether the peer has the old history, and may be serving it. A member that stays without a
    /// quorum is no rival: it is meant to copy the recovered store.
    fn would_displace(&self, now: Duration, from: &AddrVec, claim: &Claim<'_>) -> bool {
        if self.fence.is_due {
            let has_served = claim.has_quorum || self.rivals.peers.contains_key(from);
            // A quorum with a ceph-mon leaves the fence due, and commits monmaps that a member may miss.
            let lacks_edit = self.rivals.joined_at.is_none() && claim.map.epoch < self.members.monmap().epoch;
            return self.is_outsider(from) || has_served && lacks_edit;
        }
        let is_in_this_quorum = |addrs: &AddrVec| {
            self.view
                .as_ref()
                .zip(self.members.rank_of(addrs))
                .is_some_and(|(view, rank)| view.members.contains(&rank))
        };
        let others = claim.map.mons.values().filter(|info| !is_in_this_quorum(&info.addrs));
        // A peer that was released has shown its monmap.
        let is_new = || !self.liveness.lists_this_monitor(from);
        let is_observed = self.rivals.peers.get(from).map_or_else(is_new, |it| now < it.since + OBSERVATION)
            || self.rivals.quorum_seen_at.is_some_and(|at| now < at + QUORUM_MEMORY);
        let may_serve = claim.has_quorum || is_observed && others.count() >= claim.map.majority();
        claim.map.epoch < self.fence.epoch && (may_serve || self.is_outsider(from))
    }

    /// On the old side: whether the peer's monmap was made without this monitor's quorum, and that quorum was not lost.
    fn would_be_displaced(&self, now: Duration, from: &AddrVec, claim: &Claim<'_>) -> bool {
        let (own, theirs) = (self.members.monmap(), claim.map);
        let is_newer = theirs.epoch > own.epoch;
        let is_ahead = is_newer || claim.has_quorum || claim.last_committed > self.paxos.last_committed();
        if !self.joined || self.fence.is_due || !is_ahead || bug::is_on(Bug::ServingQuorumYields) {
            return false;
        }
        let lacks = |addrs: &AddrVec| theirs.rank_of_addrs(addrs).is_none();
        let is_fenced = fence::lies_between(own.epoch, theirs.epoch) || is_newer && claim.is_notice;
        // A commit renews the time of the last change.
        let is_edited = is_newer
            && theirs.changed == own.changed
            && !own.changed.is_zero()
            && own.ranks.iter().any(|name| theirs.rank_of(name).is_none());
        let is_disjoint = lacks(&self.identity.addrs)
            && own.mons.values().filter(|info| lacks(&info.addrs)).count() >= own.majority();
        if !is_fenced && !is_edited && !is_disjoint {
            return false;
        }
        let made_at = if is_fenced { fence::time_of(theirs) } else { theirs.changed };
        let has_served_since = !made_at.is_zero() && self.rivals.served_at >= made_at;
        let is_unrelated = is_fenced && lacks(&self.identity.addrs) && self.is_outsider(from);
        let may_rejoin = is_fenced && self.out_of_quorum_since.is_none_or(|since| now < since + REJOIN_TIME);
        // Once a majority of the members has changed sides, the old quorum cannot return.
        let is_loyal = |addrs: &AddrVec| addrs != from && !self.rivals.peers.contains_key(addrs);
        own.mons.values().filter(|info| is_loyal(&info.addrs)).count() >= own.majority()
            && (self.is_serving(now)
                || may_rejoin
                || is_unrelated
                || has_served_since && !self.marks.must_sync())
    }

    /// `has_quorum` is `None` if the peer's message had no monmap, so that its answer to the notice decides.
    fn record_rival(
        &mut self,
        cx: &mut Cx<'_>,
        peer: &AddrVec,
        has_quorum: Option<bool>,
    ) -> Result<(), StoreError> {
        let (now, is_new) = (cx.now.mono, !self.rivals.peers.contains_key(peer));
        if is_new && self.rivals.peers.len() >= RIVALS_MAX && self.is_outsider(peer) {
            return Ok(());
        }
        let new = Rival { since: now, is_logged: false, heard_at: now, in_quorum_since: None };
        let rival = self.rivals.peers.entry(peer.clone()).or_insert(new);
        rival.heard_at = now;
        rival.in_quorum_since = (has_quorum == Some(true)).then(|| rival.in_quorum_since.unwrap_or(now));
        if has_quorum == Some(true) {
            self.rivals.quorum_seen_at = Some(now);
        }
        if has_quorum.is_some() && !std::mem::replace(&mut rival.is_logged, true) {
            let text = format!(
                "ignoring the monitor at {peer}: its store or this one was restored, shrunk or copied, and both are \
                 kept. If this lasts, stop the monitors that the OSDs do not use, and recreate them"
            );
            cx.out.log(Level::Warn, text);
        }
        self.liveness.suspect(peer);
        self.liveness.set_lists_this_monitor(peer, false);
        if is_new { self.send_notice(cx, peer) } else { Ok(()) }
    }

    /// Sends each rival a notice. Runs with every ping.
    pub(super) fn tick_rivals(&mut self, cx: &mut Cx<'_>) -> Result<(), StoreError> {
        // After a suspension the timer is late, and the quorum may have ended long ago.
        if self.is_serving(cx.now.mono) && cx.now.mono < self.next_ping + self.config.ping_interval {
            self.set_served_at(cx.now.wall);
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

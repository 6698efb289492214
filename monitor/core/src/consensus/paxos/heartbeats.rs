//! Leader heartbeats and failure detection in moncluster-only quorums.

use std::collections::BTreeMap;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Epoch, Pn, Rank, Version};
use mon_types::message::{Heartbeat, HeartbeatAck};

use super::adaptive_timeout::{self, HeartbeatJitter};
use super::{Paxos, PaxosEvent, Phase, Rule, Term};
use crate::bug::{self, Bug};
use crate::consensus::reelection::Reelection;
use crate::cx::Cx;
use crate::effect::Halt;

/// Heartbeat state of the leader or a peon.
#[derive(Debug, Clone, Default)]
pub(super) struct Heartbeats {
    /// The round of the last heartbeat sent. It never decreases within a process.
    round: u64,
    next_heartbeat: Duration,
    /// On the leader: the state of each peon.
    peons: BTreeMap<Rank, Peon>,
    /// When the leader's last message arrived, and its last acked heartbeat (on a peon, only if the promise
    /// matched).
    leader_last_seen: Duration,
    answered: Option<Answered>,
    jitter: HeartbeatJitter,
    /// Time of the last tick. A long gap means that the process was paused.
    last_tick: Duration,
    /// When the term began, and the timeout extension for slow disks and links that applies early in the term.
    started: Duration,
    slack: Duration,
    /// The timeout extension for repeated stalls, which applies throughout the term.
    stall_slack: Duration,
    /// The round-trip time to the most distant peer. Nothing is resent before its reply can arrive.
    rtt: Duration,
}

/// Heartbeats and their acks wait for the fsyncs of phase 1, which are assumed to finish within this time.
const PHASE_ONE_MAX: Duration = Duration::from_secs(30);
/// A learner reports after this many commits. With heartbeat acks alone, its lag under many writes would mostly seem
/// too large for a promotion.
const LEARNER_REPORT_VERSIONS: u64 = 4;

#[derive(Debug, Clone, Default)]
struct Peon {
    last_seen: Duration,
    acknowledged: u64,
    /// The number of committed versions that the peon lacked when its last ack arrived.
    lacked: u64,
    lag: Lag,
}

/// A heartbeat that was acknowledged.
#[derive(Debug, Clone, Copy)]
struct Answered {
    round: u64,
    pn: Pn,
    last_committed: Version,
}

/// Distinguishes a lagging member from one whose report merely predates the values sent to it.
#[derive(Debug, Clone, Default)]
pub(super) struct Lag {
    /// The version at which the member is behind, and since when.
    stuck_at: Option<(Version, Duration)>,
    /// The last version of a partial batch sent to the member.
    sent_up_to: Option<Version>,
}

impl Lag {
    /// Whether the member needs more values: it has applied a partial batch, or has been stuck at `have` for
    /// `timeout`. In the latter case the timer restarts.
    pub(super) fn is_stuck(
        &mut self,
        have: Version,
        last: Version,
        now: Duration,
        timeout: Duration,
    ) -> bool {
        if have >= last {
            *self = Self::default();
            return false;
        }
        let took = self.sent_up_to.take_if(|shared| have >= *shared).is_some();
        match self.stuck_at {
            Some((version, since)) if version == have && now < since + timeout => false,
            Some((version, _)) if version == have => {
                self.stuck_at = Some((have, now));
                true
            }
            _ => {
                self.stuck_at = Some((have, now));
                took
            }
        }
    }

    /// Records that values up to `up_to` have been sent.
    pub(super) fn sent(&mut self, up_to: Version) {
        self.sent_up_to = Some(up_to);
    }
}

impl Heartbeats {
    pub(super) fn start(&mut self, now: Duration, peons: impl Iterator<Item = Rank>) {
        self.peons = peons.map(|rank| (rank, Peon { last_seen: now, ..Peon::default() })).collect();
        self.leader_last_seen = now;
        self.answered = None;
        self.started = now;
        self.jitter.new_term();
        self.next_heartbeat = now;
        self.last_tick = now;
    }

    pub(super) fn record_leader_message(&mut self, now: Duration) {
        self.leader_last_seen = self.leader_last_seen.max(now);
    }

    pub(super) fn leader_last_seen_at(&self) -> Duration {
        self.leader_last_seen
    }

    /// Returns when the silence timeout starts for a member whose last message arrived at `heard`.
    fn silent_from(&self, heard: Duration) -> Duration {
        let slack = if heard < self.started + PHASE_ONE_MAX { self.slack } else { Duration::ZERO };
        heard + slack.max(self.stall_slack)
    }

    /// Returns the number of peons that have acked `round`.
    pub(super) fn acknowledged(&self, round: u64) -> usize {
        self.peons.values().filter(|peon| peon.acknowledged >= round).count()
    }

    /// Records that values up to `up_to` have been sent to the peon.
    pub(super) fn sent(&mut self, to: Rank, up_to: Version) {
        if let Some(peon) = self.peons.get_mut(&to) {
            peon.lag.sent(up_to);
        }
    }

    pub(super) fn forget(&mut self, rank: Rank) {
        self.peons.remove(&rank);
    }

    /// Records a tick, and returns the gap since the last one if it was abnormally long.
    fn detect_pause(&mut self, now: Duration, interval: Duration) -> Option<Duration> {
        let gap = now.saturating_sub(std::mem::replace(&mut self.last_tick, now));
        (gap > interval * 3).then_some(gap)
    }
}

impl Paxos {
    /// Leader: the number of committed versions that a peon lacked at its last heartbeat.
    pub(crate) fn peon_lag(&self, rank: Rank) -> u64 {
        self.heartbeats.peons.get(&rank).map_or(0, |peon| peon.lacked)
    }

    fn heartbeat(&self, term: &Term, round: u64) -> Heartbeat {
        Heartbeat {
            epoch: term.epoch,
            round,
            leader: term.leader,
            pn: self.log.accepted_pn(),
            quorum: term.quorum.clone(),
            first_committed: self.log.first(),
            last_committed: self.log.last(),
        }
    }

    /// Returns the heartbeats that may outlast this term, if this monitor leads a moncluster-only quorum.
    pub(crate) fn reelection(&self) -> Option<Reelection> {
        let term = self.term.as_ref().filter(|term| term.is_leader() && term.rule == Rule::Majority)?;
        Some(Reelection {
            heartbeat: self.heartbeat(term, 0),
            peons: term.others().map(|(_, addrs)| addrs.clone()).collect(),
            after: self.promise_write,
            next_heartbeat: self.heartbeats.next_heartbeat,
        })
    }

    /// Sends a heartbeat to peons and learners. Returns its round.
    pub(super) fn send_heartbeat(&mut self, cx: &mut Cx<'_>) -> u64 {
        self.heartbeats.round += 1;
        self.heartbeats.next_heartbeat = cx.now.mono + self.config.heartbeat_interval;
        let Some(term) = &self.term else { return self.heartbeats.round };
        let heartbeat = self.heartbeat(term, self.heartbeats.round);
        // After the promise: a heartbeat must not overtake the victory and the collect of its term.
        for addrs in term.others().map(|(_, addrs)| addrs).chain(self.followers.addrs()) {
            cx.out.send(addrs, heartbeat.clone(), self.promise_write);
        }
        self.heartbeats.round
    }

    /// Handles the leader's heartbeat on a peon or learner.
    pub(crate) fn handle_heartbeat(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &Heartbeat) {
        let Some(term) = &self.term else { return };
        if term.leader_addrs() != Some(from) || term.is_leader() {
            return;
        }
        self.heartbeats.record_leader_message(cx.now.mono);
        if adaptive_timeout::is_adaptive(&self.config) {
            self.heartbeats.jitter.heartbeat(cx.now.mono);
        }
        if term.me.is_some_and(|me| !m.quorum.contains(&me)) {
            self.events.push(PaxosEvent::DroppedFromQuorum);
            return;
        }
        if m.first_committed > self.log.last().next() {
            self.bootstrap("the leader has trimmed versions that this monitor lacks");
            return;
        }
        // Round 0 only signals liveness. A learner's promise has no meaning and is not counted.
        let promised = m.pn == self.log.accepted_pn() || bug::is_on(Bug::AcknowledgeWithoutPromise);
        let (round, pn) = (if promised { m.round } else { 0 }, self.log.accepted_pn());
        let answered = Answered { round, pn, last_committed: m.last_committed };
        self.heartbeats.answered = (promised || term.me.is_none()).then_some(answered);
        self.acknowledge(cx, from, m.epoch, round);
        if self.term.as_ref().is_some_and(|term| term.quorum != m.quorum) {
            self.events.push(PaxosEvent::QuorumChanged(m.quorum.clone()));
        }
    }

    /// Reports a peon's or learner's version after a commit, if the leader needs it before the next heartbeat. `had`
    /// is the version before that commit.
    pub(super) fn report_progress(&self, cx: &mut Cx<'_>, from: &AddrVec, had: Version) {
        let (Some(term), Some(answered)) = (&self.term, &self.heartbeats.answered) else { return };
        let has = self.log.last();
        // A member that is far behind would otherwise get one batch per heartbeat.
        let needs_next_batch = has < answered.last_committed;
        let is_report_due =
            term.me.is_none() && has.0 / LEARNER_REPORT_VERSIONS > had.0 / LEARNER_REPORT_VERSIONS;
        // This repeats the last ack, so it is valid only while the promise is unchanged.
        if answered.pn == self.log.accepted_pn() && (needs_next_batch || is_report_due) {
            self.acknowledge(cx, from, term.epoch, answered.round);
        }
    }

    fn acknowledge(&self, cx: &mut Cx<'_>, leader: &AddrVec, epoch: Epoch, round: u64) {
        let ack = HeartbeatAck { epoch, round, last_committed: self.log.last() };
        // The ack implies a promise, which must be on disk first.
        cx.out.send(leader, ack, self.promise_write);
    }

    /// Handles a heartbeat ack from a peon or learner on the leader.
    pub(crate) fn handle_heartbeat_ack(
        &mut self,
        cx: &mut Cx<'_>,
        from: &AddrVec,
        m: &HeartbeatAck,
    ) -> Result<(), Halt> {
        let (now, last) = (cx.now.mono, self.log.last());
        let timeout =
            self.config.heartbeat_interval.max(self.config.resend_interval / 2) + self.heartbeats.rtt;
        let Some(term) = &self.term else { return Ok(()) };
        let rank = term.rank_of(from);
        let Some(peon) = rank.and_then(|rank| self.heartbeats.peons.get_mut(&rank)) else {
            if self.followers.record_ack(from, m.last_committed, last, now, timeout) {
                let up_to = self.send_missing_values(cx, from, m.last_committed)?;
                self.followers.sent(from, up_to);
            }
            return Ok(());
        };
        peon.last_seen = now;
        peon.acknowledged = peon.acknowledged.max(m.round);
        peon.lacked = last.0.saturating_sub(m.last_committed.0);
        if peon.lag.is_stuck(m.last_committed, last, now, timeout) {
            let up_to = self.send_missing_values(cx, from, m.last_committed)?;
            rank.into_iter().for_each(|rank| self.heartbeats.sent(rank, up_to));
        }
        if m.round == 0 {
            self.request_promise(cx, from);
        }
        self.check_read_round(cx);
        Ok(())
    }

    /// Removes a dead peon from the leader's quorum. The caller has checked that a majority remains.
    pub(crate) fn remove_peon(&mut self, cx: &mut Cx<'_>, rank: Rank) {
        if let Some(term) = &mut self.term {
            term.quorum.remove(&rank);
        }
        self.heartbeats.forget(rank);
        self.send_heartbeat(cx);
    }

    /// Updates the quorum on a peon after it has shrunk.
    pub(crate) fn set_quorum(&mut self, quorum: std::collections::BTreeSet<Rank>) {
        if let Some(term) = &mut self.term {
            term.quorum = quorum;
        }
    }

    /// Whether this peon or learner has received a message from its leader recently.
    pub(crate) fn has_live_leader(&self, now: Duration) -> bool {
        self.term.as_ref().is_some_and(|term| !term.is_leader()) && now < self.leader_deadline()
    }

    fn leader_deadline(&self) -> Duration {
        let heartbeats = &self.heartbeats;
        heartbeats.silent_from(heartbeats.leader_last_seen) + heartbeats.jitter.silence_max(&self.config)
    }

    pub(crate) fn set_slack(&mut self, slack: Duration, stall_slack: Duration, rtt: Duration) {
        (self.heartbeats.slack, self.heartbeats.stall_slack, self.heartbeats.rtt) = (slack, stall_slack, rtt);
    }

    /// Whether one of this monitor and `peer` leads a moncluster-only quorum that has the other.
    pub(crate) fn exchanges_heartbeats_with(&self, peer: &AddrVec) -> bool {
        let Some(term) = self.term.as_ref().filter(|term| term.rule == Rule::Majority) else { return false };
        term.rank_of(peer)
            .is_some_and(|rank| rank == term.leader || self.heartbeats.peons.contains_key(&rank))
    }

    fn resend_interval(&self) -> Duration {
        self.config.resend_interval + self.heartbeats.rtt
    }

    pub(super) fn tick_leading(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        let alone =
            self.heartbeats.peons.is_empty() && self.term.as_ref().is_some_and(|term| term.majority() == 1);
        if let Some(gap) = self.heartbeats.detect_pause(now, self.config.heartbeat_interval)
            && gap >= self.config.leader_timeout + self.heartbeats.stall_slack
            && !alone
        {
            // The peons have timed this leader out by now. Reads were safe regardless; this only saves the clients
            // time.
            self.bootstrap(format!("this leader was paused for {} ms", gap.as_millis()));
            return Ok(());
        }
        if now >= self.heartbeats.next_heartbeat {
            self.send_heartbeat(cx);
        }
        for (rank, peon) in &self.heartbeats.peons {
            if now >= self.heartbeats.silent_from(peon.last_seen) + self.config.peon_timeout {
                self.events.push(PaxosEvent::PeonSilent(*rank));
            }
        }
        self.followers.expire(now, self.config.ping_timeout * 2);
        let again = self.resend_interval();
        match &self.phase {
            Phase::Recovering(collect) if now >= collect.sent + again => self.resend_collect(cx, None),
            Phase::Proposing(proposal) if now >= proposal.sent + again => self.resend_begin(cx, None),
            // A member that phase 1 was waiting for may have left the quorum.
            Phase::Recovering(_) => self.maybe_finish_collect(cx)?,
            Phase::AwaitingLeases(_) => {}
            Phase::Proposing(_) | Phase::Applying | Phase::Active => {}
            Phase::Idle | Phase::Following => {}
        }
        Ok(())
    }

    pub(super) fn tick_following(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let now = cx.now.mono;
        let was_paused = self.heartbeats.detect_pause(now, self.config.heartbeat_interval).is_some();
        let is_silent = !was_paused && now >= self.leader_deadline();
        if (was_paused || is_silent) && adaptive_timeout::is_adaptive(&self.config) {
            self.heartbeats.jitter.note_silence(now);
        }
        if was_paused {
            // Messages that the leader sent during the pause are still unread, so restart the timeout.
            self.heartbeats.record_leader_message(
                now.saturating_sub(self.heartbeats.jitter.silence_max(&self.config) / 2),
            );
        }
        if is_silent {
            self.events.push(PaxosEvent::LeaderSilent);
        } else if self.reads.request_sent_at().is_some_and(|sent| now >= sent + self.resend_interval()) {
            self.resend_index_request(cx);
        }
        Ok(())
    }

    pub(super) fn heartbeat_deadline(&self) -> Option<Duration> {
        let term = self.term.as_ref()?;
        if term.is_leader() && self.heartbeats.peons.is_empty() && self.followers.is_empty() {
            return None;
        }
        let tick = self.heartbeats.last_tick + self.config.heartbeat_interval;
        let next = match term.is_leader() {
            true => Some(self.heartbeats.next_heartbeat),
            false => Some(self.leader_deadline()).filter(|at| *at > self.heartbeats.last_tick),
        };
        Some(next.map_or(tick, |next| next.min(tick)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_member_that_stays_behind_is_stuck() {
        let (mut lag, ms) = (Lag::default(), Duration::from_millis);
        assert!(!lag.is_stuck(Version(5), Version(5), ms(0), ms(100)));
        assert!(!lag.is_stuck(Version(5), Version(6), ms(10), ms(100)), "commit 6 may be on its way");
        assert!(!lag.is_stuck(Version(5), Version(7), ms(50), ms(100)));
        assert!(lag.is_stuck(Version(5), Version(7), ms(110), ms(100)));
        assert!(!lag.is_stuck(Version(5), Version(7), ms(120), ms(100)), "give the answer time");
        assert!(!lag.is_stuck(Version(6), Version(7), ms(900), ms(100)), "the member is making progress");
    }

    #[test]
    fn a_member_that_applied_a_batch_needs_the_next() {
        let (mut lag, ms) = (Lag::default(), Duration::from_millis);
        assert!(!lag.is_stuck(Version(5), Version(9), ms(0), ms(100)));
        assert!(lag.is_stuck(Version(5), Version(9), ms(100), ms(100)));
        lag.sent(Version(7));
        assert!(!lag.is_stuck(Version(6), Version(9), ms(110), ms(100)), "stale report");
        assert!(lag.is_stuck(Version(7), Version(9), ms(120), ms(100)));
        assert!(!lag.is_stuck(Version(7), Version(9), ms(130), ms(100)), "once");
    }
}

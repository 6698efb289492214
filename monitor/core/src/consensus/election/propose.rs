//! Sending and handling election proposals.

use std::collections::BTreeSet;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::encode::{Decode, Encode};
use mon_types::id::{Epoch, Rank};
use mon_types::message::{ElectionOp, MMonElection};
use mon_types::monmap::ElectionStrategy;

use super::connectivity::{Candidate, Compare, candidate_score, has_better_leader, hears};
use super::{
    Candidacy, CandidateStatus, Deferred, ElectionEvent, ElectionInput, Elector, IgnoredProposal, PeerInfo,
    Reaction, Received, classic, may_lead, send,
};
use crate::bug::{self, Bug};
use crate::consensus::timeouts::SYNCS_PER_TIMEOUT;
use crate::cx::Cx;
use crate::effect::WriteId;

impl Elector {
    /// Starts an election. A caller that can wait has already checked [`Elector::not_before`].
    pub(crate) fn start(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>) {
        self.back_off(cx.now.mono);
        self.become_candidate(cx, input);
    }

    fn become_candidate(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>) {
        let Some(me) = input.me() else { return };
        let now = cx.now.mono;
        self.note_leadership(input);
        self.events.push(ElectionEvent::Called);
        self.deferred = None;
        self.successor = None;
        // A vote in this epoch is binding, so run in the next one.
        let bound = self.voted.as_ref().is_some_and(|(epoch, _)| *epoch == self.epoch);
        if !self.epoch.is_electing() {
            self.enter_epoch(cx, self.epoch.next());
        } else if bound {
            self.enter_epoch(cx, self.epoch.next().next());
        } else {
            // On the first start the epoch is not yet on disk. On later starts, writing it again is cheap.
            self.enter_epoch(cx, self.epoch);
        }
        let timeout = self.config.election_timeout.mul_f64(1.0 + 0.25 * f64::from(me.0 % 4));
        self.candidacy = Some(Candidacy {
            voters: [(me, self.own_vote(input))].into(),
            behind: BTreeSet::new(),
            reminded: BTreeSet::new(),
            voted_at: now,
            deadline: now + timeout,
            unsent: self.epoch_write.map(|write| (write, timeout)),
        });
        let m = self.proposal(now, input);
        for (_, info) in input.members.others() {
            if !input.may_be_rival(&info.addrs) && input.liveness.may_enqueue(&info.addrs, now) {
                send(cx, &info.addrs, m.clone(), self.epoch_write);
            }
        }
        self.maybe_declare_victory(cx, input);
    }

    /// Gives the voters their time once the proposal has left. The slack allows for the fsync of the epoch, but not for
    /// the writes that were queued before it.
    pub(crate) fn persisted(&mut self, now: Duration, id: WriteId) {
        if let Some(candidacy) = &mut self.candidacy
            && let Some((_, timeout)) = candidacy.unsent.take_if(|(write, _)| *write <= id)
        {
            let restarted = (now + timeout).saturating_sub(self.slack / SYNCS_PER_TIMEOUT);
            candidacy.deadline = candidacy.deadline.max(restarted);
        }
    }

    /// Resends a message that a member may have missed: the proposal, if this monitor is a candidate that the
    /// member has not acked, or the ack, if the member is the candidate.
    pub(crate) fn resend_to(&mut self, cx: &mut Cx<'_>, input: &ElectionInput<'_>, to: &AddrVec) {
        let Some(rank) = input.members.rank_of(to).filter(|_| !input.may_be_rival(to)) else { return };
        if self.candidacy.as_ref().is_some_and(|candidacy| !candidacy.voters.contains_key(&rank)) {
            send(cx, to, self.proposal(cx.now.mono, input), self.epoch_write);
        }
        let is_acked = self.voted.as_ref().is_some_and(|(epoch, voted)| *epoch == self.epoch && voted == to);
        if is_acked && self.deferred.is_some_and(|deferred| deferred.to == rank) {
            send(cx, to, self.message(cx.now.mono, input, ElectionOp::Ack), self.epoch_write);
        }
    }

    /// Sends the monmap to an electing ceph-mon that has an older one, in an ack that is too old to count.
    ///
    /// ceph-mon cancels its election timer only if an election message brings the monmap (`Elector::dispatch`). After
    /// a probe reply the timer keeps running, and ceph-mon aborts if it fires during a sync.
    pub(crate) fn send_monmap(&self, cx: &mut Cx<'_>, input: &ElectionInput<'_>, to: &AddrVec) {
        let m = MMonElection { epoch: Epoch(0), ..self.message(cx.now.mono, input, ElectionOp::Ack) };
        send(cx, to, m, None);
    }

    fn proposal(&self, now: Duration, input: &ElectionInput<'_>) -> MMonElection {
        let mut m = self.message(now, input, ElectionOp::Propose);
        match input.strategy() {
            ElectionStrategy::Classic | ElectionStrategy::Disallow => {}
            ElectionStrategy::Connectivity => m.sharing = self.scores.stable().to_bytes(),
        }
        m
    }

    /// Enters an odd (election) epoch, abandoning any candidacy or deferral.
    pub(super) fn enter_epoch(&mut self, cx: &mut Cx<'_>, epoch: Epoch) {
        self.disengage();
        self.set_epoch(cx, epoch);
        self.scores.freeze();
        self.events.push(ElectionEvent::Electing);
    }

    /// Handles another monitor's proposal.
    pub(super) fn handle_propose(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        received: Received<'_>,
    ) {
        let Received { from, addrs, peer_info, m } = received;
        if let Some(view) = decode_view(&m.scoring) {
            self.scores.merge(view);
        }
        if !m.epoch.is_electing() || is_ignored_by_tiebreaker(input, from) {
            return;
        }
        if self.should_ignore(input, from, &m, peer_info) {
            let (addrs, at) = (addrs.clone(), cx.now.mono);
            self.ignored_proposal = Some(IgnoredProposal { from, addrs, peer_info, message: m, at });
            return;
        }
        self.evaluate_proposal(cx, input, from, addrs, &m, peer_info);
    }

    /// Records the successor named by the leader. Its proposal may have arrived first and been ignored, like that
    /// of a peon that alone has lost the leader.
    pub(crate) fn expect_successor(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        successor: Rank,
    ) {
        self.successor = Some((self.epoch, successor));
        let oldest = cx.now.mono.saturating_sub(self.config.election_timeout);
        if let Some(IgnoredProposal { from, addrs, peer_info, message, at }) = self.ignored_proposal.take()
            && from == successor
            && at >= oldest
        {
            self.evaluate_proposal(cx, input, from, &addrs, &message, peer_info);
        }
    }

    fn evaluate_proposal(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        from: Rank,
        addrs: &AddrVec,
        m: &MMonElection,
        peer_info: Option<PeerInfo>,
    ) {
        if m.epoch < self.epoch {
            let in_quorum = input.quorum.is_some_and(|quorum| quorum.contains(&from));
            // The proposer has just started. Its epoch is stale, but it still needs a new election to join. Among
            // moncluster monitors only the leader calls that election, unless a netsplit requires another leader.
            let is_responsible = peer_info.is_none()
                || input.leader.is_none_or(|leader| Some(leader) == input.me())
                || self.has_better_leader(input, from);
            if !self.epoch.is_electing() && !in_quorum && is_responsible {
                self.events.push(ElectionEvent::StartWanted);
            }
            return;
        }
        self.note_leadership(input);
        self.suspect_silent_leader(input, from);
        // An ack stays binding across a restart, so the epoch must be on disk.
        let entered = m.epoch > self.epoch || self.unwritten;
        if entered {
            self.enter_epoch(cx, m.epoch);
        }
        if peer_info.is_some_and(|peer_info| peer_info.first > input.last.next() && peer_info.first.0 > 1) {
            // This monitor must sync first.
            self.fail(format!("rank {from} has trimmed versions that this monitor lacks"));
            return;
        }
        if peer_info.is_none_or(|peer_info| input.first <= peer_info.last.next() || input.first.0 <= 1) {
            self.react(cx, input, from, addrs, m, peer_info);
        }
        // Nothing else would end an election in which this monitor is neither a candidate nor awaiting a victory.
        let engaged = self.candidacy.is_some() || self.deferred.is_some();
        let failed = matches!(self.events.last(), Some(ElectionEvent::Failed(_)));
        if entered && !engaged && !failed {
            self.fail(format!("rank {from} is a candidate, but cannot lead this monitor"));
        }
    }

    /// Marks a silent leader as suspect when another peon detected it first. The local leader timeout no longer
    /// fires during the election, which must not wait for the leader's vote.
    fn suspect_silent_leader(&self, input: &mut ElectionInput<'_>, from: Rank) {
        let is_silent = |leader: &Rank| Some(*leader) != input.me() && *leader != from && !input.leader_alive;
        if let Some(addrs) = input.leader.filter(is_silent).and_then(|leader| input.members.addrs_of(leader))
        {
            input.liveness.suspect(addrs);
        }
    }

    /// Whether to ignore a proposal to protect the current quorum.
    fn should_ignore(
        &self,
        input: &ElectionInput<'_>,
        from: Rank,
        m: &MMonElection,
        peer_info: Option<PeerInfo>,
    ) -> bool {
        let Some(quorum) = input.quorum else { return false };
        let we_lead = input.leader == input.me();
        // The proposer must sync first. It finds that out by probing, and the quorum must not wait for it.
        if peer_info.is_some_and(|peer_info| input.has_trimmed_past(peer_info.last))
            && (we_lead || input.leader_alive)
        {
            return true;
        }
        // If only one peon has lost the leader, the leader and the other peons continue. A returning member is
        // admitted by the leader, which stays leader. With rank-based strategies the peons need not react.
        let by_rank = input.all_moncluster && m.strategy != ElectionStrategy::Connectivity as u8;
        if peer_info.is_some()
            && (by_rank || quorum.contains(&from))
            && !we_lead
            && input.leader != Some(from)
        {
            return input.leader_alive && self.successor != Some((self.epoch, from));
        }
        // An outsider under connectivity: not worth an election unless it would lead clearly better.
        if m.strategy == ElectionStrategy::Connectivity as u8 && !we_lead && !quorum.contains(&from) {
            let may = |rank| may_lead(input, rank);
            let tracker = self.scores.tracker();
            if let Some(PeerInfo { status, .. }) = peer_info {
                return input.leader_alive && !self.needs_peons(input, Candidate { rank: from, status });
            }
            let best =
                quorum.iter().map(|rank| candidate_score(tracker, *rank, &may)).fold(f64::MIN, f64::max);
            let leads = input.leader.map_or(f64::MIN, |leader| candidate_score(tracker, leader, &may));
            return input.leader_alive && best - leads < self.config.elector_ignore_propose_margin;
        }
        false
    }

    /// Whether the peons must react to the proposal of an outsider. If they all did for each one, they would split
    /// their votes before the leader's own proposal arrives.
    fn needs_peons(&self, input: &ElectionInput<'_>, outsider: Candidate) -> bool {
        let (Some(leader), tracker) = (input.leader, self.scores.tracker()) else { return true };
        if hears(tracker, outsider.rank, leader) == Some(false) {
            return self.has_better_leader(input, outsider.rank);
        }
        let leader = Candidate { rank: leader, status: CandidateStatus { led: true, abstains: false } };
        !input.all_moncluster || wins_natively(input, tracker, outsider, leader)
    }

    /// Whether a quorum member or `outsider` would lead a larger quorum than the current leader.
    fn has_better_leader(&self, input: &ElectionInput<'_>, outsider: Rank) -> bool {
        input.leader.zip(input.quorum).is_some_and(|(leader, quorum)| {
            let candidates = quorum.iter().copied().chain([outsider]);
            has_better_leader(self.scores.tracker(), input.members.monmap(), leader, candidates)
        })
    }

    fn react(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        from: Rank,
        addrs: &AddrVec,
        m: &MMonElection,
        peer_info: Option<PeerInfo>,
    ) {
        let Some(me) = input.me() else { return };
        // ceph-mon does not know that the last leader goes first: it would answer each of its proposals with a new election.
        if peer_info.is_none() {
            self.led = false;
            if let Some(deferred) = &mut self.deferred {
                deferred.status.led = false;
            }
        }
        let (now, candidate) = (cx.now.mono, self.candidacy.is_some());
        let (mine, theirs) =
            (self.candidate_status(now), peer_info.map(|peer_info| peer_info.status).unwrap_or_default());
        let view = decode_view(&m.sharing);
        let reaction = match input.strategy() {
            ElectionStrategy::Classic | ElectionStrategy::Disallow => {
                let acked = self.deferred.map(|acked| Self::priority(input, acked.to, acked.status));
                let (mine, theirs) = (Self::priority(input, me, mine), Self::priority(input, from, theirs));
                classic::react(mine, theirs, acked, candidate)
            }
            ElectionStrategy::Connectivity => {
                let may = |rank| may_lead(input, rank);
                // All monitors must compare scores the same way, or the preferences can form a cycle and no leader
                // is elected. A monitor that has just started may not yet know which peers take part.
                let peer_sees_ceph_mon = peer_info.is_none_or(|peer_info| !peer_info.all_moncluster);
                let with_ceph_mon =
                    self.config.ceph_mon_rule || peer_sees_ceph_mon || input.has_ceph_mon(now);
                let compare = Compare { with_ceph_mon, may_lead: &may };
                let candidate_of = |rank, status| Candidate { rank, status };
                let acked = self.deferred.map(|acked| candidate_of(acked.to, acked.status));
                let (me, from) = (candidate_of(me, mine), candidate_of(from, theirs));
                self.scores.react(me, from, view.as_ref(), acked, candidate, &compare)
            }
        };
        match reaction {
            // The peer may have missed the proposal: it was not listening yet, or its session was reset. Resend
            // only once, or two candidates that each rank themselves higher would reply to each other forever.
            Reaction::Ignore => {
                if self.candidacy.as_mut().is_none_or(|candidacy| candidacy.reminded.insert(from)) {
                    self.resend_to(cx, input, addrs);
                }
            }
            Reaction::Counter => self.become_candidate(cx, input),
            Reaction::NewRound => {
                if let Some(view) = view {
                    self.scores.merge(view);
                }
                self.back_off(now);
                self.enter_epoch(cx, self.epoch.next().next());
                self.fail(format!("rank {from} and this monitor have different connection scores"));
            }
            Reaction::Defer => {
                self.scores.keep_leader_view(view);
                self.defer(cx, input, from, addrs, peer_info);
            }
        }
    }

    fn defer(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut ElectionInput<'_>,
        to: Rank,
        addrs: &AddrVec,
        peer_info: Option<PeerInfo>,
    ) {
        let (is_moncluster, status) =
            (peer_info.is_some(), peer_info.map(|peer_info| peer_info.status).unwrap_or_default());
        let bound = self.voted.as_ref().is_some_and(|(epoch, voted)| *epoch == self.epoch && voted != addrs);
        let timeout = if is_moncluster {
            self.config.election_timeout * 2
        } else {
            // ceph-mon waits for its full election timeout when a member is missing.
            self.config.election_timeout_ceph_mon + self.config.election_timeout * 2
        };
        let now = cx.now.mono;
        let deferred = Deferred { to, status, deadline: now + timeout, vote_at: None };
        if bound && is_moncluster && !bug::is_on(Bug::VoteTwice) {
            // The vote for this epoch is already cast. Move the better candidate to the next epoch, and the others
            // follow.
            self.enter_epoch(cx, self.epoch.next().next());
            self.deferred = Some(deferred);
            send(cx, addrs, self.proposal(now, input), self.epoch_write);
            return;
        }
        self.candidacy = None;
        // At a cold start all monitors propose at once, and none has measured its disk or its links yet.
        let is_second_election = self.cold_start.is_some_and(|first| first.next().next() == self.epoch);
        let delay_min = if is_second_election { self.config.election_timeout / 2 } else { Duration::ZERO };
        let delay = self.vote_delay.max(delay_min);
        let vote_at = self.deferred.and_then(|earlier| earlier.vote_at).unwrap_or(now + delay);
        if is_moncluster && now < vote_at && self.expects_better_candidate(now, input, deferred) {
            self.deferred = Some(Deferred { vote_at: Some(vote_at), ..deferred });
        } else {
            self.vote(cx, input, deferred, addrs);
        }
    }

    /// Whether a live member is likely to beat this candidate. An early vote would then cost another epoch, which
    /// takes seconds on slow disks. The candidate waits for that member's ack anyway.
    fn expects_better_candidate(
        &self,
        now: Duration,
        input: &ElectionInput<'_>,
        candidate: Deferred,
    ) -> bool {
        let has_voted = self.voted.as_ref().is_some_and(|(epoch, _)| *epoch == self.epoch);
        let is_successor =
            self.successor.is_some_and(|(epoch, rank)| epoch.next() == self.epoch && rank == candidate.to);
        let is_better = |rank| match input.strategy() {
            ElectionStrategy::Classic | ElectionStrategy::Disallow => {
                rank < candidate.to && !candidate.status.led
            }
            ElectionStrategy::Connectivity => {
                let other = Candidate { rank, status: CandidateStatus::default() };
                let candidate = Candidate { rank: candidate.to, status: candidate.status };
                rank != candidate.rank && wins_natively(input, self.scores.stable(), other, candidate)
            }
        };
        !input.has_ceph_mon(now)
            && !has_voted
            && !is_successor
            && input.members.others().any(|(rank, info)| {
                is_better(rank) && may_lead(input, rank) && !input.liveness.is_dead(&info.addrs, now)
            })
    }

    /// Acks a candidate, which binds this monitor for the epoch.
    pub(super) fn vote(
        &mut self,
        cx: &mut Cx<'_>,
        input: &ElectionInput<'_>,
        candidate: Deferred,
        addrs: &AddrVec,
    ) {
        self.deferred = Some(Deferred { vote_at: None, ..candidate });
        self.voted = Some((self.epoch, addrs.clone()));
        let after = self.epoch_write.filter(|_| !bug::is_on(Bug::VoteBeforeSync));
        send(cx, addrs, self.message(cx.now.mono, input, ElectionOp::Ack), after);
    }
}

/// Whether `a` wins against `b` by these scores, in an election without a ceph-mon.
fn wins_natively(input: &ElectionInput<'_>, tracker: &ConnectionTracker, a: Candidate, b: Candidate) -> bool {
    Compare { with_ceph_mon: false, may_lead: &|rank| may_lead(input, rank) }.is_better(tracker, a, b)
}

/// Whether this monitor is the tiebreaker, and the proposer was marked down with its site. Such a monitor cannot
/// lead, and in a netsplit its proposals would interrupt the elections of the surviving site
/// (`ElectionLogic::propose_connectivity_handler`).
fn is_ignored_by_tiebreaker(input: &ElectionInput<'_>, from: Rank) -> bool {
    let map = input.members.monmap();
    map.stretch_mode
        && input.me().and_then(|me| map.name_of(me)) == Some(map.tiebreaker.as_str())
        && map.name_of(from).is_some_and(|name| map.stretch_marked_down.contains(name))
}

fn decode_view(bytes: &[u8]) -> Option<ConnectionTracker> {
    (!bytes.is_empty()).then(|| ConnectionTracker::from_bytes(bytes).ok()).flatten()
}

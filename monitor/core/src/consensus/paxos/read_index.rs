//! Read index: linearizable reads without leases.
//!
//! ```text
//! peon    read --> Request ----.                                   .--> reach the index, then answer
//!                               v                                 /
//! leader  read --> index = last_committed, Heartbeat(round) ... majority acknowledged --> Index
//! ```
//!
//! A peon acks a heartbeat only while it has promised the heartbeat's proposal number. Suppose a majority has acked
//! a round that started after the read arrived. Then no later leader had finished phase 1 when the read arrived,
//! and every value that the read must see is at or below the index. No clocks are involved: a leader that was
//! paused receives no acks and serves no reads.

use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::id::{Rank, Version};
use mon_types::message::{ReadIndex, ReadIndexOp};

use super::{Paxos, PaxosEvent, Rule};
use crate::bug::{self, Bug};
use crate::cx::Cx;
use crate::quorum::ReadId;

/// Pending reads.
#[derive(Debug, Clone, Default)]
pub(super) struct Reads {
    /// Reads not yet assigned to a round.
    waiting: Vec<Reader>,
    /// On the leader: the round in progress.
    running: Option<Round>,
    /// On a peon: the outstanding read index request.
    request: Option<IndexRequest>,
    request_count: u64,
    /// Confirmed reads, each waiting for the store to reach its version.
    confirmed: Vec<(Version, ReadId)>,
}

/// The origin of a read.
#[derive(Debug, Clone)]
enum Reader {
    Local(ReadId),
    Peer { addrs: AddrVec, round: u64 },
}

#[derive(Debug, Clone)]
struct Round {
    round: u64,
    index: Version,
    readers: Vec<Reader>,
}

#[derive(Debug, Clone)]
struct IndexRequest {
    round: u64,
    reads: Vec<ReadId>,
    sent: Duration,
}

impl Reads {
    pub(super) fn clear(&mut self) {
        *self = Self { request_count: self.request_count, ..Self::default() };
    }

    pub(super) fn request_sent_at(&self) -> Option<Duration> {
        self.request.as_ref().map(|asked| asked.sent)
    }
}

impl Paxos {
    /// Requests an up-to-date view. [`PaxosEvent::ReadReady`] follows, unless the term ends first.
    pub(crate) fn request_read(&mut self, cx: &mut Cx<'_>, id: ReadId) {
        let Some(term) = &self.term else { return };
        let (rule, leader) = (term.rule, term.is_leader());
        self.reads.waiting.push(Reader::Local(id));
        match (rule, leader) {
            (Rule::CephMon, _) => self.release_reads(cx),
            (Rule::Majority, true) => self.start_read_round(cx),
            (Rule::Majority, false) => self.request_index(cx),
        }
    }

    /// Starts a round for the waiting reads on the leader. If one is in progress, they join the next.
    pub(super) fn start_read_round(&mut self, cx: &mut Cx<'_>) {
        if let Some(running) = self.reads.running.as_mut().filter(|_| bug::is_on(Bug::ReadJoinsRound)) {
            running.readers.append(&mut self.reads.waiting);
        }
        if !self.recovered && !bug::is_on(Bug::ReadBeforeSettled)
            || self.reads.running.is_some()
            || self.reads.waiting.is_empty()
        {
            return;
        }
        let readers = std::mem::take(&mut self.reads.waiting);
        let index = self.log.last();
        let round = self.send_heartbeat(cx);
        self.reads.running = Some(Round { round, index, readers });
        self.check_read_round(cx);
    }

    /// Finishes the round once a majority, including the leader, has acked it.
    pub(super) fn check_read_round(&mut self, cx: &mut Cx<'_>) {
        let (Some(term), Some(running)) = (&self.term, &self.reads.running) else { return };
        let acknowledged = self.heartbeats.acknowledged(running.round) + 1;
        if acknowledged < term.majority() && !bug::is_on(Bug::ReadWithoutRound) {
            return;
        }
        let epoch = term.epoch;
        let Some(Round { index, readers, .. }) = self.reads.running.take() else { return };
        for reader in readers {
            match reader {
                Reader::Local(id) => self.reads.confirmed.push((index, id)),
                Reader::Peer { addrs, round } => {
                    cx.out.send(&addrs, ReadIndex { epoch, op: ReadIndexOp::Index, round, index }, None);
                }
            }
        }
        self.release_reads(cx);
        self.start_read_round(cx);
    }

    /// Requests a read index from the leader for the waiting reads, unless a request is outstanding.
    fn request_index(&mut self, cx: &mut Cx<'_>) {
        if self.reads.request.is_some() || self.reads.waiting.is_empty() {
            return;
        }
        let local = |reader| match reader {
            Reader::Local(id) => Some(id),
            Reader::Peer { .. } => None,
        };
        let reads = std::mem::take(&mut self.reads.waiting).into_iter().filter_map(local).collect();
        self.reads.request_count += 1;
        self.reads.request = Some(IndexRequest { round: self.reads.request_count, reads, sent: cx.now.mono });
        self.resend_index_request(cx);
    }

    /// Sends or resends the outstanding read index request.
    pub(super) fn resend_index_request(&mut self, cx: &mut Cx<'_>) {
        let (Some(term), Some(asked)) = (&self.term, &mut self.reads.request) else { return };
        let Some(leader) = term.leader_addrs() else { return };
        asked.sent = cx.now.mono;
        let (epoch, round) = (term.epoch, asked.round);
        cx.out.send(leader, ReadIndex { epoch, op: ReadIndexOp::Request, round, index: Version(0) }, None);
    }

    /// Handles a read index message of this term.
    pub(crate) fn handle_read_index(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: &ReadIndex) {
        let Some(term) = &self.term else { return };
        match m.op {
            ReadIndexOp::Request if term.is_leader() => {
                self.reads.waiting.push(Reader::Peer { addrs: from.clone(), round: m.round });
                self.start_read_round(cx);
            }
            ReadIndexOp::Index if term.leader_addrs() == Some(from) => {
                match self.reads.request.take_if(|asked| asked.round == m.round) {
                    Some(asked) => {
                        self.reads.confirmed.extend(asked.reads.into_iter().map(|id| (m.index, id)))
                    }
                    None => return,
                }
                self.release_reads(cx);
                self.request_index(cx);
            }
            ReadIndexOp::Request | ReadIndexOp::Index => {}
        }
    }

    /// Releases the confirmed reads whose version the store has reached.
    pub(super) fn release_reads(&mut self, cx: &mut Cx<'_>) {
        self.confirm_leased_reads(cx);
        let unawaited = bug::is_on(Bug::ReadNotAwaitingIndex);
        let applied = if unawaited { Version(u64::MAX) } else { self.log.applied() };
        for (_, id) in self.reads.confirmed.extract_if(.., |(version, _)| *version <= applied) {
            self.events.push(PaxosEvent::ReadReady(id));
        }
    }

    /// Confirms all waiting reads if the lease is valid. It need not last until the store has applied the last commit:
    /// under write load, the next BEGIN revokes it before that.
    fn confirm_leased_reads(&mut self, cx: &Cx<'_>) {
        if self.term.as_ref().is_none_or(|term| term.rule != Rule::CephMon) || !self.is_leased(cx) {
            return;
        }
        for reader in std::mem::take(&mut self.reads.waiting) {
            match reader {
                Reader::Local(id) => self.reads.confirmed.push((self.log.last(), id)),
                Reader::Peer { .. } => {}
            }
        }
    }

    /// Resends pending messages to a peer that has reconnected, because they may have been lost.
    pub(crate) fn peer_connected(&mut self, cx: &mut Cx<'_>, peer: &AddrVec) {
        let Some(term) = &self.term else { return };
        if term.rule == Rule::CephMon {
            return;
        }
        let rank: Option<Rank> = term.rank_of(peer);
        match (term.is_leader(), rank) {
            (true, Some(rank)) if term.quorum.contains(&rank) => {
                // It may have missed a value.
                self.short_commit_peons.remove(&rank);
                self.resend_collect(cx, Some(rank));
                self.resend_begin(cx, Some(rank));
                self.send_heartbeat(cx);
            }
            (false, Some(rank)) if rank == term.leader => self.resend_index_request(cx),
            _ => {}
        }
    }
}

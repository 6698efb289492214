//! Paxos: one sequence of values, one value in flight.
//!
//! ```text
//! leader  collect --------> begin v ----------------> commit v ---> begin v+1 ...
//!             \      ^         | \        ^             ^   \
//!              v    /          |  v      /              |    v
//! peon       promise, last     | sync, accept           |   commit v (not synced)
//!                              v                        |
//! leader's own disk            sync ---- counts as -----+
//!                                        one accept
//! ```
//!
//! The leader sends BEGIN before the value is on its own disk. Its own accept counts once the value is durable.
//! [`requirement`] defines when a value is chosen. [`read_index`] (moncluster-only quorums) and [`lease`] (quorums
//! with a ceph-mon) keep reads up to date. See docs/internals/paxos.md for the proof.

mod adaptive_timeout;
mod begin;
mod collect;
mod commit;
mod follower;
mod heartbeats;
mod lease;
mod lease_wait;
pub(crate) mod log;
mod read_index;
mod requirement;
mod term;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::encode::Decode;
use mon_types::id::{Pn, Rank, Version};
use mon_types::kv::{KvRead, Op, StoreError, Transaction};
use mon_types::message::{MMonPaxos, PaxosOp};

use crate::bug::{self, Bug};
use crate::config::Config;
use crate::cx::Cx;
use crate::effect::{Halt, Level, WriteId};
use crate::quorum::ReadId;
pub(crate) use term::{Rule, Term};

use collect::Collect;
use follower::Followers;
use heartbeats::Heartbeats;
use lease::Lease;
pub(crate) use lease_wait::LeaseHolders;
use lease_wait::Phase1Result;
use log::Log;
use read_index::Reads;
use requirement::Requirement;

/// An event from Paxos to `Consensus`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PaxosEvent {
    /// The store view shows everything up to this version.
    Committed(Version),
    /// The store view is up to date for this read request.
    ReadReady(ReadId),
    /// The term cannot continue: go back to probing.
    Bootstrap(String),
    /// The leader has been silent for too long.
    LeaderSilent,
    /// A moncluster peon has been silent for too long.
    PeonSilent(Rank),
    /// The leader has dropped this monitor from the quorum.
    DroppedFromQuorum,
    /// The leader announced a new set of quorum members.
    QuorumChanged(BTreeSet<Rank>),
}

/// The state of Paxos at one member.
#[derive(Debug, Clone)]
pub(crate) struct Paxos {
    config: Config,
    log: Log,
    term: Option<Term>,
    phase: Phase,
    writes: VecDeque<(WriteId, Write)>,
    /// The write of the last promise or accept. Replies must wait for it.
    last_sync: Option<WriteId>,
    /// The write of the last promise alone.
    promise_write: Option<WriteId>,
    /// The election epoch in which `accepted_pn` was promised, to distinguish a repeated collect from another
    /// leader's.
    promised_in: Option<(mon_types::id::Epoch, Pn)>,
    lease: Lease,
    lease_holders: LeaseHolders,
    /// The last leader that this monitor followed under leases, and the time of its last message.
    last_lease_leader: Option<(AddrVec, Duration)>,
    /// The encoded `FeatureMap` of this monitor's sessions, for lease acknowledgements.
    pub(super) feature_map: Bytes,
    reads: Reads,
    heartbeats: Heartbeats,
    followers: Followers,
    /// Peons that have requested commits without the value since they last may have missed a message.
    short_commit_peons: BTreeSet<Rank>,
    /// Changes to add to the first value of the term.
    first_value_extra: Option<Transaction>,
    /// Whether this leader has finished recovering the values of earlier terms, and so may serve reads.
    recovered: bool,
    events: Vec<PaxosEvent>,
}

/// The current protocol phase.
#[derive(Debug, Clone)]
enum Phase {
    /// In no quorum.
    Idle,
    /// Leader, phase 1.
    Recovering(Collect),
    /// Leader, phase 1 is done, waiting for old leases to expire.
    AwaitingLeases(Phase1Result),
    /// Leader, phase 2.
    Proposing(Proposal),
    /// Leader, committed values are being written to the store.
    Applying,
    /// Leader, nothing in flight.
    Active,
    /// Peon or learner.
    Following,
}

/// A proposed value that is not yet chosen.
#[derive(Debug, Clone)]
struct Proposal {
    version: Version,
    pn: Pn,
    value: Bytes,
    accepted: BTreeSet<Rank>,
    requirement: Requirement,
    /// When BEGIN was first and last sent.
    since: Duration,
    sent: Duration,
}

/// The purpose of a store write.
#[derive(Debug, Clone, Copy)]
enum Write {
    Promise(Pn),
    Accept(Version, Pn),
    Commit(Version),
}

impl Paxos {
    pub(crate) fn load(config: Config, store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(Self::new(config, Log::load(store)?))
    }

    /// Loads only the promises, for a store left incomplete by a sync. They are still binding.
    pub(crate) fn load_promises_only(config: Config, store: &dyn KvRead) -> Result<Self, StoreError> {
        Ok(Self::new(config, Log::load_promises(store)?))
    }

    pub(crate) fn set_config(&mut self, config: Config) {
        self.config = config;
    }

    fn new(config: Config, log: Log) -> Self {
        Self {
            log,
            config,
            term: None,
            phase: Phase::Idle,
            writes: VecDeque::new(),
            last_sync: None,
            promise_write: None,
            promised_in: None,
            lease: Lease::default(),
            lease_holders: LeaseHolders::default(),
            last_lease_leader: None,
            feature_map: Bytes::new(),
            reads: Reads::default(),
            heartbeats: Heartbeats::default(),
            followers: Followers::default(),
            short_commit_peons: BTreeSet::new(),
            first_value_extra: None,
            recovered: false,
            events: Vec::new(),
        }
    }

    /// Reloads the log after a sync has replaced the store.
    pub(crate) fn reload(&mut self, store: &dyn KvRead) -> Result<(), StoreError> {
        self.log = Log::load(store)?;
        self.writes.clear();
        Ok(())
    }

    /// Returns the accepted value that is not known to be chosen.
    pub(crate) fn uncommitted(&self) -> Option<log::Uncommitted> {
        self.log.uncommitted().cloned()
    }

    /// Returns the monmap in the uncommitted value, if it contains one.
    pub(crate) fn accepted_map(&self) -> Option<mon_types::monmap::MonMap> {
        begin::find_monmap(&Transaction::from_bytes(&self.log.uncommitted()?.value).ok()?)
    }

    /// Whether all promises and accepts are on disk.
    pub(crate) fn is_on_disk(&self) -> bool {
        self.writes.iter().all(|(_, what)| matches!(what, Write::Commit(_)))
    }

    /// Clears the log, and returns the transaction that restores the promises after the store is wiped.
    pub(crate) fn wipe(&mut self) -> Transaction {
        self.writes.clear();
        self.log.wipe()
    }

    /// Returns the committed values starting at `from`, for a peer that lacks them.
    pub(crate) fn values(
        &self,
        store: &dyn KvRead,
        from: Version,
        bytes_max: usize,
    ) -> Result<BTreeMap<Version, Bytes>, StoreError> {
        self.log.values(store, from, bytes_max)
    }

    /// Returns the first version at which a peer's committed value differs from the local one.
    pub(crate) fn first_divergence(
        &self,
        store: &dyn KvRead,
        theirs: &BTreeMap<Version, Bytes>,
    ) -> Result<Option<Version>, StoreError> {
        self.log.first_divergence(store, theirs)
    }

    /// Stores committed values received from a peer.
    pub(crate) fn learn(&mut self, cx: &mut Cx<'_>, values: &BTreeMap<Version, Bytes>) -> Result<(), Halt> {
        self.store_values(cx, values)
    }

    pub(crate) fn accepted_pn(&self) -> Pn {
        self.log.accepted_pn()
    }

    pub(crate) fn first_committed(&self) -> Version {
        self.log.first()
    }

    pub(crate) fn last_committed(&self) -> Version {
        self.log.last()
    }

    /// Returns the newest version known to be visible in the store view.
    pub(crate) fn applied(&self) -> Version {
        self.log.applied()
    }

    /// Returns Ceph's name for the state, as `mon_status` and `sync status` show it.
    pub(crate) fn state_name(&self) -> &'static str {
        match &self.phase {
            Phase::Idle => "shutdown",
            Phase::Recovering(_) | Phase::AwaitingLeases(_) => "recovering",
            Phase::Proposing(_) if !self.recovered => "updating-previous",
            Phase::Proposing(_) => "updating",
            Phase::Applying => "refresh",
            Phase::Active | Phase::Following => "active",
        }
    }

    pub(crate) fn take_events(&mut self) -> Vec<PaxosEvent> {
        std::mem::take(&mut self.events)
    }

    /// Whether a value may be proposed now.
    pub(crate) fn can_propose(&self) -> bool {
        matches!(self.phase, Phase::Active)
    }

    /// Returns the version that the leader has proposed, until a majority has accepted it.
    pub(crate) fn in_flight(&self) -> Option<Version> {
        match &self.phase {
            Phase::Proposing(proposal) => Some(proposal.version),
            Phase::Recovering(_) | Phase::AwaitingLeases(_) | Phase::Applying | Phase::Active => None,
            Phase::Idle | Phase::Following => None,
        }
    }

    /// Whether a value is in flight.
    pub(crate) fn is_busy(&self) -> bool {
        matches!(
            self.phase,
            Phase::Recovering(_) | Phase::AwaitingLeases(_) | Phase::Proposing(_) | Phase::Applying
        )
    }

    /// Starts a term as the leader. `first_value_extra` is added to the first value. `readers` are the monitors
    /// that may still hold a lease.
    pub(crate) fn lead(
        &mut self,
        cx: &mut Cx<'_>,
        term: Term,
        first_value_extra: Option<Transaction>,
        readers: LeaseHolders,
    ) -> Result<(), Halt> {
        self.stop();
        self.lease_holders = readers;
        self.heartbeats.start(cx.now.mono, term.others().map(|(rank, _)| rank));
        self.term = Some(term);
        self.first_value_extra = first_value_extra;
        self.collect(cx, Pn(0))
    }

    /// Starts a term as a peon or learner.
    pub(crate) fn follow(&mut self, cx: &mut Cx<'_>, term: Term) {
        self.stop();
        self.heartbeats.start(cx.now.mono, std::iter::empty());
        self.lease.follow(cx.now.mono, &self.config);
        self.term = Some(term);
        self.phase = Phase::Following;
    }

    /// Ends the term. Pending reads are dropped, and pending writes still reach the store.
    pub(crate) fn stop(&mut self) {
        self.term = None;
        self.phase = Phase::Idle;
        self.recovered = false;
        self.first_value_extra = None;
        self.lease = Lease::default();
        self.lease_holders = LeaseHolders::default();
        self.reads.clear();
        self.followers.clear();
        self.short_commit_peons.clear();
    }

    /// Handles a Paxos message of the current epoch.
    pub(crate) fn handle(&mut self, cx: &mut Cx<'_>, from: &AddrVec, m: MMonPaxos) -> Result<(), Halt> {
        let Some(term) = &self.term else { return Ok(()) };
        let rank = term.rank_of(from);
        let leading = term.is_leader();
        let from_leader = rank == Some(term.leader) && !leading;
        if from_leader {
            self.heartbeats.record_leader_message(cx.now.mono);
            if term.rule == Rule::CephMon {
                self.last_lease_leader = Some((from.clone(), cx.now.mono));
            }
        }
        match (m.op, rank) {
            (PaxosOp::Collect, _) if from_leader => self.handle_collect(cx, from, &m),
            (PaxosOp::Begin, _) if from_leader => self.handle_begin(cx, from, &m),
            (PaxosOp::Commit, _) if from_leader => self.handle_commit(cx, from, &m),
            (PaxosOp::Lease, _) if from_leader => self.handle_lease(cx, from, &m),
            (PaxosOp::Last, Some(rank)) if leading => self.handle_last(cx, rank, m),
            (PaxosOp::Accept, Some(rank)) if leading => self.handle_accept(cx, rank, &m),
            (PaxosOp::LeaseAck, Some(rank)) if leading => {
                self.handle_lease_ack(cx, rank, &m);
                Ok(())
            }
            _ => {
                cx.out.log(Level::Debug, format!("paxos {:?} from {from} is unexpected in this term", m.op));
                Ok(())
            }
        }
    }

    /// Handles the completion of all store writes up to `id`.
    pub(crate) fn persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), Halt> {
        while let Some((write, what)) = self.writes.front().copied() {
            if write > id {
                break;
            }
            self.writes.pop_front();
            match what {
                Write::Promise(pn) => self.self_promised(cx, pn)?,
                Write::Accept(version, pn) => self.self_accepted(cx, version, pn)?,
                Write::Commit(version) => self.note_applied(cx, version)?,
            }
        }
        Ok(())
    }

    /// Handles timeouts and periodic work.
    pub(crate) fn tick(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.tick_lease_wait(cx)?;
        match self.term.as_ref().map(|term| (term.rule, term.is_leader())) {
            None => Ok(()),
            Some((Rule::Majority, true)) => self.tick_leading(cx),
            Some((Rule::Majority, false)) => self.tick_following(cx),
            Some((Rule::CephMon, true)) => self.tick_lease_leading(cx),
            Some((Rule::CephMon, false)) => self.tick_lease_following(cx),
        }
    }

    /// Returns when `tick` is next due.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        match self.term.as_ref()?.rule {
            Rule::Majority => self.heartbeat_deadline(),
            Rule::CephMon => self.lease_deadline(),
        }
        .into_iter()
        .chain(self.lease_wait_deadline())
        .min()
    }

    /// Builds a message of this term with the common fields set.
    fn message(&self, cx: &Cx<'_>, op: PaxosOp) -> Option<MMonPaxos> {
        let mut m = MMonPaxos::new(self.term.as_ref()?.epoch, op);
        m.first_committed = self.log.first();
        m.last_committed = self.log.last();
        m.pn = self.log.accepted_pn();
        m.sent_timestamp = cx.now.wall;
        Some(m)
    }

    /// Sends to the rest of the quorum.
    fn broadcast(&self, cx: &mut Cx<'_>, m: &MMonPaxos, after: Option<WriteId>) {
        for (_, addrs) in self.term.iter().flat_map(Term::others) {
            cx.out.send(addrs, m.clone(), after);
        }
    }

    fn persist(&mut self, cx: &mut Cx<'_>, write: Transaction, what: Write) -> WriteId {
        // Fsync monmap commits: a removed member exits soon and cannot send the commit to the remaining members
        // again.
        let is_monmap_change = changes_monmap(&write) && !bug::is_on(Bug::MonmapNotSynced);
        // And those of a monitor that is alone: a ceph-mon that takes over its store skips phase 1 (`Paxos::leader_init`).
        let is_alone = self.term.as_ref().is_some_and(|term| term.addrs.len() == 1);
        let sync = !matches!(what, Write::Commit(_)) || is_monmap_change || is_alone;
        let id = cx.out.persist(write, sync);
        if sync {
            self.last_sync = Some(id);
        }
        if matches!(what, Write::Promise(_)) {
            self.promise_write = Some(id);
        }
        self.writes.push_back((id, what));
        id
    }

    fn bootstrap(&mut self, why: impl Into<String>) {
        self.events.push(PaxosEvent::Bootstrap(why.into()));
    }
}

fn changes_monmap(write: &Transaction) -> bool {
    write.ops().iter().any(|op| matches!(op, Op::Put { prefix, .. } if prefix == "monmap"))
}

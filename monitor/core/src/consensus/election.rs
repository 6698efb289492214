//! Elections: choose the leader and the quorum.
//!
//! ```text
//!            start                      PROPOSE of a better one
//!  stable ----------> candidate ----------------------------> deferred
//!  (even)             (odd)   \  acks settle it                 |  VICTORY
//!    ^                         `--> won: epoch + 1, VICTORY     |
//!    `------------------------------------'---------------------'
//! ```
//!
//! The epoch is odd during an election and even while there is a quorum. It is persisted before any message of that
//! epoch is sent. moncluster acks one candidate per epoch. If a better candidate appears, it moves the election to
//! the next epoch instead, so no epoch has two moncluster leaders.
//!
//! An election finishes when its result can no longer change: every member has acked or is known to be dead. Three
//! rules prevent election storms. Each start by a member is followed by a random backoff, which doubles until a
//! quorum has been stable for a while. Members that are too far behind do not run. Peons in contact with their
//! leader ignore proposals from other peons.

pub(crate) mod classic;
pub(crate) mod connectivity;
mod finish;
mod peer_info;
mod propose;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::features::{Features, MonFeatures};
use mon_types::id::{Epoch, Rank, Version};
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::message::{ElectionOp, MMonElection};
use mon_types::monmap::ElectionStrategy;
use rand::RngExt;
use rand_chacha::ChaCha12Rng;

use crate::bug::{self, Bug};
use crate::config::{Config, Identity};
use crate::consensus::members::Members;
use crate::consensus::peer_liveness::Liveness;
use crate::cx::Cx;
use crate::effect::WriteId;

use classic::Priority;
use connectivity::Scores;
use peer_info::Received;
pub(crate) use peer_info::{CandidateStatus, PeerInfo};

/// Store prefix of the epoch and the scores.
const PREFIX: &str = "monitor";
const EPOCH_KEY: &str = "election_epoch";
const SCORES_KEY: &str = "connectivity_scores";

/// The reaction to an election proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaction {
    /// Ignore the proposal.
    Ignore,
    /// Ack the proposal.
    Defer,
    /// Run for election, because this monitor is the better candidate.
    Counter,
    /// The connection scores disagree: retry in a new epoch.
    NewRound,
}

/// An event from the elector to `Consensus`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ElectionEvent {
    /// This monitor called an election.
    Called,
    /// An election is in progress, so any previous quorum is gone.
    Electing,
    /// A member has returned, or the scores require it: a quorum member must start an election.
    StartWanted,
    /// The election failed: go back to probing.
    Failed(String),
    /// A quorum has formed.
    Elected(Elected),
    /// The peer requires features that this monitor lacks.
    FeaturesRejected,
    /// This member acked after this monitor withdrew, and is waiting for a victory that will not come.
    LateAck(AddrVec),
}

/// The outcome of an election.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Elected {
    pub(crate) epoch: Epoch,
    pub(crate) leader: Rank,
    pub(crate) quorum: BTreeSet<Rank>,
    pub(crate) features: Features,
    pub(crate) mon_features: MonFeatures,
    /// The oldest release in the quorum, or 0 if unknown.
    pub(crate) release_min: u8,
    /// Metadata of each member. Set only on the leader.
    pub(crate) metadata: BTreeMap<Rank, BTreeMap<String, String>>,
    pub(crate) all_moncluster: bool,
    /// As in [`QuorumView`](crate::quorum::QuorumView).
    pub(crate) all_read_packed: bool,
    /// Whether a monitor may still serve reads under a lease of an earlier quorum. Set only on the leader.
    pub(crate) leases: bool,
    /// When the last vote arrived. Set only on the leader.
    pub(crate) voted_at: Duration,
    /// Last committed version of each moncluster member. Set only on the leader.
    pub(crate) last_committed_by_rank: BTreeMap<Rank, Version>,
}

/// State that an election reads but does not own.
pub(crate) struct ElectionInput<'a> {
    pub(crate) identity: &'a Identity,
    pub(crate) members: &'a Members,
    pub(crate) liveness: &'a mut Liveness,
    /// First and last committed version of the local log.
    pub(crate) first: Version,
    pub(crate) last: Version,
    /// The current quorum, if any, its leader, and whether the leader has sent a message recently.
    pub(crate) quorum: Option<&'a BTreeSet<Rank>>,
    pub(crate) leader: Option<Rank>,
    pub(crate) leader_alive: bool,
    /// Whether every quorum member is a moncluster monitor.
    pub(crate) all_moncluster: bool,
    /// Whether this monitor knows of leases from earlier quorums.
    pub(crate) leases: bool,
    /// Whether the store was restored, salvaged or shrunk at some time.
    pub(crate) is_recovered: bool,
    /// The known ceph-mons, while a recovery lasts.
    pub(crate) held_back: Option<&'a BTreeSet<AddrVec>>,
}

impl ElectionInput<'_> {
    /// Whether a member may be a ceph-mon in a quorum with the old history. It would adopt the monmap of a proposal.
    /// A rival's messages are dropped, so it never shows its monmap. A ceph-mon that is held back counts too.
    fn may_be_rival(&self, peer: &AddrVec) -> bool {
        self.is_recovered
            && (!self.liveness.lists_this_monitor(peer)
                || self.held_back.is_some_and(|all| all.contains(peer)))
            && !self.liveness.is_confirmed_moncluster(peer)
    }

    fn me(&self) -> Option<Rank> {
        self.members.me()
    }

    fn strategy(&self) -> ElectionStrategy {
        self.members.monmap().strategy
    }

    /// Whether a live ceph-mon is known to take part.
    fn has_ceph_mon(&self, now: Duration) -> bool {
        let is_there = |addrs| self.liveness.is_ceph_mon(addrs) && !self.liveness.is_dead(addrs, now);
        self.members.others().any(|(_, info)| is_there(&info.addrs))
    }

    /// Whether the version after `last` has been trimmed from the local log.
    fn has_trimmed_past(&self, last: Version) -> bool {
        self.first.0 > 1 && self.first > last.next()
    }
}

/// The state of elections at one member.
#[derive(Debug, Clone)]
pub(crate) struct Elector {
    config: Config,
    rng: ChaCha12Rng,
    epoch: Epoch,
    /// Whether the epoch has yet to be persisted: a fresh store has none, and a stored odd epoch is advanced in
    /// memory only.
    unwritten: bool,
    /// The write of the current epoch. Messages of that epoch wait for it.
    epoch_write: Option<WriteId>,
    /// This monitor's candidacy, with the acks so far.
    candidacy: Option<Candidacy>,
    /// The candidate that this monitor acked and whose victory it awaits.
    deferred: Option<Deferred>,
    /// Whether this monitor led the quorum that preceded the current election.
    led: bool,
    /// This monitor's ack, binding until the next epoch. It is recorded by address, because a monmap change can
    /// reassign ranks during an election.
    voted: Option<(Epoch, AddrVec)>,
    /// Election backoff: starts since the last stable quorum, the earliest next start, and when the quorum formed.
    starts: u32,
    not_before: Duration,
    elected_at: Option<Duration>,
    abstain_until: Duration,
    /// The successor named by a leader that steps down: the proposal that peons expect.
    successor: Option<(Epoch, Rank)>,
    /// The last proposal that was ignored to protect the current leader.
    ignored_proposal: Option<IgnoredProposal>,
    /// Timeout extension for slow disks and links.
    pub(crate) slack: Duration,
    /// How long a vote waits for a better candidate. Zero unless the local disk is slow or a peer is distant.
    pub(crate) vote_delay: Duration,
    /// The first election epoch of this process, until it has been in a quorum.
    cold_start: Option<Epoch>,
    pub(crate) scores: Scores,
    events: Vec<ElectionEvent>,
}

#[derive(Debug, Clone)]
struct Candidacy {
    voters: BTreeMap<Rank, Voter>,
    /// Members that must sync first, and do not vote.
    behind: BTreeSet<Rank>,
    /// Members to which this candidate has resent its proposal in reply to theirs.
    reminded: BTreeSet<Rank>,
    voted_at: Duration,
    deadline: Duration,
    /// The write that the proposal still waits for, and the timeout that the voters get from then on.
    unsent: Option<(WriteId, Duration)>,
}

#[derive(Debug, Clone)]
struct IgnoredProposal {
    from: Rank,
    addrs: AddrVec,
    peer_info: Option<PeerInfo>,
    message: MMonElection,
    at: Duration,
}

#[derive(Debug, Clone, Copy)]
struct Deferred {
    to: Rank,
    status: CandidateStatus,
    deadline: Duration,
    /// When the ack is sent, if it is delayed for a better candidate.
    vote_at: Option<Duration>,
}

/// The contents of an election ack.
#[derive(Debug, Clone)]
struct Voter {
    features: Features,
    mon_features: MonFeatures,
    release: u8,
    metadata: BTreeMap<String, String>,
    is_moncluster: bool,
    reads_packed: bool,
    /// Whether the voter knows of leases from earlier quorums. A ceph-mon does not report this.
    leases: bool,
    /// The voter's last committed version, if reported.
    last: Version,
}

impl Elector {
    pub(crate) fn set_config(&mut self, config: Config) {
        self.config = config;
    }

    /// Loads the epoch. An odd epoch means that the monitor stopped during an election. It must not vote
    /// differently in that epoch, so it moves on to the next.
    pub(crate) fn load(config: Config, rng: ChaCha12Rng, store: &dyn KvRead) -> Result<Self, StoreError> {
        let epoch = match store.read_u64(PREFIX, EPOCH_KEY)? {
            None => Epoch(1),
            Some(stored) => {
                let epoch = Epoch(u32::try_from(stored).unwrap_or(u32::MAX - 1));
                if epoch.is_electing() { epoch.next() } else { epoch }
            }
        };
        let scores = store.read(PREFIX, SCORES_KEY)?;
        // Scores are only a hint, so undecodable ones are reset.
        let scores = scores.and_then(|bytes| Decode::from_bytes(&bytes).ok());
        let half_life_s = config.connection_score_halflife;
        Ok(Self {
            config,
            rng,
            epoch,
            unwritten: true,
            epoch_write: None,
            candidacy: None,
            deferred: None,
            led: false,
            voted: None,
            starts: 0,
            not_before: Duration::ZERO,
            elected_at: None,
            abstain_until: Duration::ZERO,
            successor: None,
            ignored_proposal: None,
            slack: Duration::ZERO,
            vote_delay: Duration::ZERO,
            cold_start: Some(if epoch.is_electing() { epoch } else { epoch.next() }),
            scores: Scores::new(scores, half_life_s),
            events: Vec::new(),
        })
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    pub(crate) fn is_candidate(&self) -> bool {
        self.candidacy.is_some()
    }

    pub(crate) fn take_events(&mut self) -> Vec<ElectionEvent> {
        std::mem::take(&mut self.events)
    }

    /// Whether this monitor has acked `rank` and awaits its victory.
    pub(crate) fn awaits(&self, rank: Rank) -> bool {
        self.deferred.is_some_and(|deferred| deferred.to == rank)
    }

    /// Returns the earliest time at which another election may be started.
    pub(crate) fn not_before(&self) -> Duration {
        self.not_before
    }

    /// Lets other candidates go first for a while.
    pub(crate) fn abstain(&mut self, now: Duration) {
        self.abstain_until = now + self.config.step_down_abstain;
    }

    /// Returns the write of the current epoch. The victory waits for it, and so must the messages that follow the
    /// victory.
    pub(crate) fn epoch_write(&self) -> Option<WriteId> {
        self.epoch_write
    }

    /// Withdraws from the current election. A vote already cast stays binding.
    pub(crate) fn withdraw(&mut self) {
        self.disengage();
        self.led = false;
    }

    /// Stops being a candidate or waiting for a victory, until the next proposal.
    fn disengage(&mut self) {
        self.candidacy = None;
        self.deferred = None;
    }

    /// Wins a new epoch as the only member of the monmap.
    pub(crate) fn win_alone(&mut self, cx: &mut Cx<'_>, input: &ElectionInput<'_>) {
        // This monitor must not vote for itself in an epoch in which it voted for another.
        let bound = self.voted.as_ref().is_some_and(|(epoch, _)| *epoch == self.epoch);
        let from = if bound { self.epoch.next() } else { self.epoch };
        self.set_epoch(cx, if from.is_electing() { from.next() } else { from.next().next() });
        let Some(me) = input.me() else { return };
        self.candidacy = Some(Candidacy {
            voters: [(me, self.own_vote(input))].into(),
            behind: BTreeSet::new(),
            reminded: BTreeSet::new(),
            voted_at: cx.now.mono,
            deadline: cx.now.mono,
            unsent: None,
        });
        self.declare_victory(cx, input);
    }

    /// Handles timeouts and dead peers.
    pub(crate) fn tick(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>) {
        let now = cx.now.mono;
        if self.candidacy.is_some() {
            self.maybe_declare_victory(cx, input);
        }
        if let Some(candidacy) = &self.candidacy
            && now >= candidacy.deadline + self.slack
        {
            let count = candidacy.voters.len();
            self.fail(format!("{count} of {} monitors acknowledged this candidate", input.members.size()));
        }
        if let Some(deferred) = self.deferred {
            let dead =
                input.members.addrs_of(deferred.to).is_none_or(|addrs| input.liveness.is_dead(addrs, now));
            if dead || now >= deferred.deadline + self.slack * 2 {
                self.fail(format!("timed out waiting for a victory from rank {}", deferred.to));
            } else if deferred.vote_at.is_some_and(|at| now >= at)
                && let Some(addrs) = input.members.addrs_of(deferred.to)
            {
                self.vote(cx, input, deferred, addrs);
            }
        }
    }

    /// Returns when `tick` is next due.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        let candidacy = self.candidacy.as_ref().map(|c| c.deadline + self.slack);
        let vote = self.deferred.and_then(|d| d.vote_at);
        candidacy.into_iter().chain(vote).chain(self.deferred.map(|d| d.deadline + self.slack * 2)).min()
    }

    /// Persists the scores if they have changed enough.
    pub(crate) fn store_scores(&mut self, cx: &mut Cx<'_>) {
        if self.scores.take_unstored(self.config.connection_score_persist_interval * 10) {
            self.write_scores(cx, false);
        }
    }

    pub(crate) fn write_scores(&self, cx: &mut Cx<'_>, sync: bool) {
        let mut write = Transaction::new();
        write.put(PREFIX, SCORES_KEY, self.scores.tracker().to_bytes());
        cx.out.persist(write, sync);
    }

    fn fail(&mut self, why: String) {
        self.withdraw();
        self.events.push(ElectionEvent::Failed(why));
    }

    fn set_epoch(&mut self, cx: &mut Cx<'_>, epoch: Epoch) {
        self.ignored_proposal = None;
        self.epoch = epoch;
        self.unwritten = false;
        self.cold_start.take_if(|_| !epoch.is_electing());
        self.scores.set_epoch(epoch);
        let mut write = Transaction::new();
        if !bug::is_on(Bug::EpochNotStored) {
            write.put_u64(PREFIX, EPOCH_KEY, u64::from(epoch.0));
        }
        self.epoch_write = Some(cx.out.persist(write, true));
    }

    /// Sets the randomized exponential backoff before the next election start.
    fn back_off(&mut self, now: Duration) {
        let (shortest, longest) = self.config.election_backoff;
        if self.elected_at.take().is_some_and(|since| now >= since + BACKOFF_RESET_AFTER) {
            self.starts = 0;
        }
        let doubled = shortest.saturating_mul(1 << self.starts.min(16)).min(longest);
        let pause = doubled.mul_f64(self.rng.random_range(0.5..1.0));
        self.starts += 1;
        self.not_before = now + pause;
    }

    fn message(&self, now: Duration, input: &ElectionInput<'_>, op: ElectionOp) -> MMonElection {
        let mut m = MMonElection::new(input.identity.fsid, op, self.epoch);
        m.monmap = input.members.encoded().clone();
        m.quorum_features = input.identity.features.0;
        m.mon_features = input.identity.mon_features;
        m.mon_release = input.identity.release as u8;
        m.scoring = self.scores.tracker().to_bytes();
        m.strategy = input.strategy() as u8;
        m.metadata = input.identity.metadata.clone();
        self.put_peer_info(now, input, &mut m, !input.has_ceph_mon(now));
        m
    }

    fn put_peer_info(
        &self,
        now: Duration,
        input: &ElectionInput<'_>,
        m: &mut MMonElection,
        all_moncluster: bool,
    ) {
        if !self.config.ceph_mon_rule {
            let status = self.candidate_status(now);
            let (first, last, leases) = (input.first, input.last, input.leases);
            PeerInfo { first, last, all_moncluster, status, leases, reads_packed: true }.put(&mut m.metadata);
        }
    }

    /// Returns the status that this monitor advertises as a candidate.
    fn candidate_status(&self, now: Duration) -> CandidateStatus {
        CandidateStatus { led: self.led, abstains: now < self.abstain_until }
    }

    fn priority(input: &ElectionInput<'_>, rank: Rank, status: CandidateStatus) -> Priority {
        let CandidateStatus { led, abstains } = status;
        Priority { barred: !may_lead(input, rank), abstains, not_previous_leader: !led, rank }
    }

    /// Records, for the election that is starting, whether this monitor leads a moncluster-only quorum.
    fn note_leadership(&mut self, input: &ElectionInput<'_>) {
        self.led |= input.all_moncluster && input.leader.is_some() && input.leader == input.me();
    }

    fn own_vote(&self, input: &ElectionInput<'_>) -> Voter {
        Voter {
            features: input.identity.features,
            mon_features: input.identity.mon_features,
            release: input.identity.release as u8,
            metadata: input.identity.metadata.clone(),
            is_moncluster: !self.config.ceph_mon_rule,
            reads_packed: true,
            leases: input.leases,
            last: input.last,
        }
    }
}

/// How long a quorum must last for the election backoff to reset.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(5);

fn may_lead(input: &ElectionInput<'_>, rank: Rank) -> bool {
    let map = input.members.monmap();
    match map.strategy {
        ElectionStrategy::Classic => true,
        ElectionStrategy::Disallow | ElectionStrategy::Connectivity => {
            map.name_of(rank).is_some_and(|name| !map.is_barred(name))
        }
    }
}

fn send(cx: &mut Cx<'_>, to: &AddrVec, m: MMonElection, after: Option<WriteId>) {
    cx.out.send(to, m, after);
}

//! Elections: who leads, and who is in the quorum.
//!
//! ```text
//!            start                      PROPOSE of a better one
//!  stable ----------> candidate ----------------------------> deferred
//!  (even)             (odd)   \  acks settle it                 |  VICTORY
//!    ^                         `--> won: epoch + 1, VICTORY     |
//!    `------------------------------------'---------------------'
//! ```
//!
//! The epoch is odd while an election runs and even while a quorum stands; it is on disk before anything that
//! was said in it leaves. A member of ours acknowledges one candidate per epoch: when a better one comes, it
//! moves the election to the next epoch instead, so that no epoch has two leaders among our own.
//!
//! An election ends when nothing can change it: every member acknowledged or is known to be dead. Against
//! storms: each start by the same member waits for a random time that doubles until a quorum has stood for
//! a while; members that are too far behind do not stand; peons that hear their leader ignore other peons'
//! proposals.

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
use crate::config::Config;
use crate::config::Identity;
use crate::consensus::members::Members;
use crate::consensus::peer_liveness::Liveness;
use crate::cx::Cx;
use crate::effect::WriteId;

use classic::Claim;
use connectivity::Scores;
use peer_info::Received;
pub(crate) use peer_info::{PeerInfo, Standing};

/// Where the epoch and the scores are stored.
const PREFIX: &str = "monitor";
const EPOCH_KEY: &str = "election_epoch";
const SCORES_KEY: &str = "connectivity_scores";

/// What a proposal makes us do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaction {
    /// Nothing.
    Ignore,
    /// Acknowledge it.
    Defer,
    /// Stand ourselves, as the better one.
    Counter,
    /// Our views differ: try again in a new epoch.
    NewRound,
}

/// What the elector tells the consensus around it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ElectionEvent {
    /// We call one.
    Called,
    /// An election runs: whatever quorum there was has ended.
    Electing,
    /// Somebody is back, or the scores demand it: a member of the quorum must start an election.
    StartWanted,
    /// It led to nothing: find out who is there.
    Failed(String),
    /// A quorum stands.
    Elected(Elected),
    /// The other side demands features that we lack.
    Refused,
    /// This member acknowledged us when we stood no longer, and waits for a victory that does not come.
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
    /// The oldest release in it, 0 when unknown.
    pub(crate) release_min: u8,
    /// What each member told of itself; only the leader knows.
    pub(crate) metadata: BTreeMap<Rank, BTreeMap<String, String>>,
    pub(crate) all_ours: bool,
    /// As in [`QuorumView`](crate::quorum::QuorumView).
    pub(crate) all_read_packed: bool,
    /// Whether somebody may read by a lease of an earlier quorum; only the leader knows.
    pub(crate) leases: bool,
    /// The newest value that each of ours has committed; only the leader knows.
    pub(crate) lasts: BTreeMap<Rank, Version>,
}

/// What an election depends on but does not own.
pub(crate) struct ElectionInput<'a> {
    pub(crate) identity: &'a Identity,
    pub(crate) members: &'a Members,
    pub(crate) liveness: &'a mut Liveness,
    /// Our log.
    pub(crate) first: Version,
    pub(crate) last: Version,
    /// The quorum that stands, if one does, its leader, and whether that was heard lately.
    pub(crate) quorum: Option<&'a BTreeSet<Rank>>,
    pub(crate) leader: Option<Rank>,
    pub(crate) leader_lives: bool,
    /// Whether everybody in it is one of ours.
    pub(crate) all_ours: bool,
    /// Whether we know of leases of earlier quorums.
    pub(crate) leases: bool,
}

impl ElectionInput<'_> {
    fn me(&self) -> Option<Rank> {
        self.members.me()
    }

    fn strategy(&self) -> ElectionStrategy {
        self.members.monmap().strategy
    }

    /// Whether we know of a stock monitor that takes part.
    fn has_stock(&self, now: Duration) -> bool {
        let is_there = |addrs| self.liveness.is_stock(addrs) && !self.liveness.is_dead(addrs, now);
        self.members.others().any(|(_, info)| is_there(&info.addrs))
    }

    /// Whether we no longer keep what comes after this.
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
    /// Whether the epoch was never written: a fresh store has none, and an odd one that is left behind is not.
    unwritten: bool,
    /// The write of the current epoch: what is said in it waits for this.
    epoch_write: Option<WriteId>,
    /// We stand, with who acknowledged so far.
    candidacy: Option<Candidacy>,
    /// We acknowledged this one and wait for its victory.
    deferred: Option<Deferred>,
    /// We led the quorum that the running election ends.
    led: bool,
    /// Our acknowledgement in this epoch; it binds us until the next. By address: a rank can change hands with the
    /// monmap in the midst of an election.
    voted: Option<(Epoch, AddrVec)>,
    /// Starts since a quorum last stood for a while, when the next may be, and since when one stands.
    starts: u32,
    not_before: Duration,
    elected_at: Option<Duration>,
    abstain_until: Duration,
    /// The successor named by a leader that steps down: the proposal that peons expect.
    successor: Option<(Epoch, Rank)>,
    /// The last proposal that was ignored for the leader's sake.
    ignored_proposal: Option<IgnoredProposal>,
    /// What slow disks add to the timeouts.
    pub(crate) slack: Duration,
    pub(crate) scores: Scores,
    events: Vec<ElectionEvent>,
}

#[derive(Debug, Clone)]
struct Candidacy {
    voters: BTreeMap<Rank, Voter>,
    /// Members that must sync first, and do not vote.
    behind: BTreeSet<Rank>,
    /// Members whose proposal we have answered by our own.
    reminded: BTreeSet<Rank>,
    until: Duration,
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
    standing: Standing,
    until: Duration,
}

/// What an acknowledgement told.
#[derive(Debug, Clone)]
struct Voter {
    features: Features,
    mon_features: MonFeatures,
    release: u8,
    metadata: BTreeMap<String, String>,
    ours: bool,
    reads_packed: bool,
    /// Whether it knows of leases of earlier quorums; one that is not ours does not say.
    leases: bool,
    /// The newest value that it knows to be committed, if it says so.
    last: Version,
}

impl Elector {
    pub(crate) fn set_config(&mut self, config: Config) {
        self.config = config;
    }

    /// Reads the epoch. One that is odd belongs to an election that we left by stopping: what we said in it
    /// must not be said differently, so it is over for us.
    pub(crate) fn load(config: Config, rng: ChaCha12Rng, store: &dyn KvRead) -> Result<Self, StoreError> {
        let epoch = match store.read_u64(PREFIX, EPOCH_KEY)? {
            None => Epoch(1),
            Some(stored) => {
                let epoch = Epoch(u32::try_from(stored).unwrap_or(u32::MAX - 1));
                if epoch.is_electing() { epoch.next() } else { epoch }
            }
        };
        let scores = store.read(PREFIX, SCORES_KEY)?;
        // Scores are a hint: unreadable ones are begun anew.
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
            scores: Scores::new(scores, half_life_s),
            events: Vec::new(),
        })
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.epoch
    }

    pub(crate) fn take_events(&mut self) -> Vec<ElectionEvent> {
        std::mem::take(&mut self.events)
    }

    /// Whether we acknowledged this one and wait for its victory.
    pub(crate) fn awaits(&self, rank: Rank) -> bool {
        self.deferred.is_some_and(|deferred| deferred.to == rank)
    }

    /// When a start is allowed again.
    pub(crate) fn not_before(&self) -> Duration {
        self.not_before
    }

    /// Leaves the place to others for a while.
    pub(crate) fn abstain(&mut self, now: Duration) {
        self.abstain_until = now + self.config.step_down_abstain;
    }

    /// The write of our epoch. What follows a victory in its term must not overtake it, and waits for the same.
    pub(crate) fn epoch_write(&self) -> Option<WriteId> {
        self.epoch_write
    }

    /// Gives up whatever we did in the running election; what was said stays binding.
    pub(crate) fn withdraw(&mut self) {
        self.disengage();
        self.led = false;
    }

    /// Neither stands nor waits for a victory, until the next proposal.
    fn disengage(&mut self) {
        self.candidacy = None;
        self.deferred = None;
    }

    /// Moves a monitor that is alone to an epoch of its own.
    pub(crate) fn win_alone(&mut self, cx: &mut Cx<'_>, input: &ElectionInput<'_>) {
        // In an epoch in which we have voted for somebody else we must not vote for ourselves.
        let bound = self.voted.as_ref().is_some_and(|(epoch, _)| *epoch == self.epoch);
        let from = if bound { self.epoch.next() } else { self.epoch };
        self.set_epoch(cx, if from.is_electing() { from.next() } else { from.next().next() });
        let Some(me) = input.me() else { return };
        self.candidacy = Some(Candidacy {
            voters: [(me, self.own_vote(input))].into(),
            behind: BTreeSet::new(),
            reminded: BTreeSet::new(),
            until: cx.now.mono,
        });
        self.declare_victory(cx, input);
    }

    /// Does what time and the death of peers demand.
    pub(crate) fn tick(&mut self, cx: &mut Cx<'_>, input: &mut ElectionInput<'_>) {
        let now = cx.now.mono;
        if self.candidacy.is_some() {
            self.maybe_won(cx, input);
        }
        if let Some(candidacy) = &self.candidacy
            && now >= candidacy.until + self.slack
        {
            let count = candidacy.voters.len();
            self.fail(format!("{count} of {} monitors acknowledged us", input.members.size()));
        }
        if let Some(deferred) = self.deferred {
            let dead =
                input.members.addrs_of(deferred.to).is_none_or(|addrs| input.liveness.is_dead(addrs, now));
            if dead || now >= deferred.until + self.slack * 2 {
                self.fail(format!("no victory came from rank {}", deferred.to));
            }
        }
    }

    /// When `tick` is due.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        let candidacy = self.candidacy.as_ref().map(|c| c.until + self.slack);
        candidacy.into_iter().chain(self.deferred.map(|d| d.until + self.slack * 2)).min()
    }

    /// The scores have changed enough to be stored, or the process ends.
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
        self.scores.set_epoch(epoch);
        let mut write = Transaction::new();
        if !bug::is_on(Bug::EpochNotStored) {
            write.put_u64(PREFIX, EPOCH_KEY, u64::from(epoch.0));
        }
        self.epoch_write = Some(cx.out.persist(write, true));
    }

    /// A random pause before the next start of ours, longer with each.
    fn back_off(&mut self, now: Duration) {
        let (shortest, longest) = self.config.election_backoff;
        if self.elected_at.take().is_some_and(|since| now >= since + STANDS) {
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
        self.put_peer_info(now, input, &mut m, !input.has_stock(now));
        m
    }

    fn put_peer_info(&self, now: Duration, input: &ElectionInput<'_>, m: &mut MMonElection, all_ours: bool) {
        if !self.config.stock_rule {
            let standing = self.standing(now);
            let (first, last, leases) = (input.first, input.last, input.leases);
            PeerInfo { first, last, all_ours, standing, leases, reads_packed: true }.put(&mut m.metadata);
        }
    }

    /// What we say of ourselves as a candidate.
    fn standing(&self, now: Duration) -> Standing {
        Standing { led: self.led, abstains: now < self.abstain_until }
    }

    fn claim(input: &ElectionInput<'_>, rank: Rank, standing: Standing) -> Claim {
        let Standing { led, abstains } = standing;
        Claim { barred: !may_lead(input, rank), abstains, new: !led, rank }
    }

    /// Remembers for the election that begins whether we lead a quorum of our own.
    fn note_leadership(&mut self, input: &ElectionInput<'_>) {
        self.led |= input.all_ours && input.leader.is_some() && input.leader == input.me();
    }

    fn own_vote(&self, input: &ElectionInput<'_>) -> Voter {
        Voter {
            features: input.identity.features,
            mon_features: input.identity.mon_features,
            release: input.identity.release as u8,
            metadata: input.identity.metadata.clone(),
            ours: !self.config.stock_rule,
            reads_packed: true,
            leases: input.leases,
            last: input.last,
        }
    }
}

/// How long a quorum must have stood for the pauses to start over.
const STANDS: Duration = Duration::from_secs(5);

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

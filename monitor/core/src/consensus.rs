//! Consensus: finds the other monitors, elects a leader, and agrees on a sequence of store transactions. The
//! transactions are opaque to it, except for the monmap.
//!
//! ```text
//!              +-----------> synchronizing --.
//!  start --> probing <----------------------'
//!              |  ^
//!     majority |  | election failed, leader or majority lost, monmap changed
//!              v  |
//!           electing ---> leader | peon            (learner: probing ---> learner)
//! ```

mod accessors;
mod bootstrap;
mod disks;
mod divergence;
mod election;
mod election_cause;
pub(crate) mod feature_set;
pub(crate) mod fence;
mod hung_disk;
mod learner;
mod leaving;
mod members;
mod membership;
mod netsplit;
mod old_leases;
mod participation;
pub(crate) mod paxos;
mod peer_liveness;
mod ping;
mod probe;
mod quorum;
mod reelection;
mod rivals;
mod round_trips;
mod route;
mod scrub;
mod settings;
mod stalls;
mod step_down;
pub(crate) mod sync;
mod sync_times;
mod timecheck;
mod timeouts;
mod timers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::features::MonFeatures;
use mon_types::id::Fsid;
use mon_types::kv::{KvRead, Transaction};
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;

use self::old_leases::OldLeases;
use crate::config::{Config, Identity};
use crate::consensus::divergence::Histories;
use crate::consensus::election::Elector;
use crate::consensus::members::Members;
use crate::consensus::paxos::{Paxos, PaxosEvent};
use crate::consensus::peer_liveness::Liveness;
use crate::consensus::probe::Probe;
use crate::consensus::scrub::Scrub;
use crate::consensus::sync::{ForcedSync, Provider, Requester, SyncMarks};
use crate::consensus::timecheck::Timecheck;
use crate::cx::Cx;
use crate::effect::{Halt, WriteId};
use crate::quorum::{ConsensusCommand, QuorumView, ReadId};

pub use self::fence::{is_fenced, request_fence};
pub use self::timecheck::ClockReport;
pub use crate::quorum::Outcome;
pub use crate::role::Role;
pub(crate) use leaving::{Leaving, MapHandover};
pub(crate) use step_down::{AfterStepDown, Stepping};

/// The consensus state of a monitor.
#[derive(Debug, Clone)]
pub struct Consensus {
    pub(crate) config: Config,
    pub(crate) identity: Identity,
    pub(crate) members: Members,
    /// Whether the map came from the cluster rather than from mkfs.
    pub(crate) map_from_cluster: bool,
    pub(crate) learners: BTreeMap<String, AddrVec>,
    /// Whether this monitor has ever been in a quorum.
    pub(crate) joined: bool,
    pub(crate) old_leases: OldLeases,
    pub(crate) role: Role,
    pub(crate) paxos: Paxos,
    pub(crate) elector: Elector,
    pub(crate) liveness: Liveness,
    pub(crate) disks: disks::Disks,
    pub(crate) hung_disk: hung_disk::HungDisk,
    pub(crate) netsplit: netsplit::Netsplit,
    pub(crate) round_trips: round_trips::RoundTrips,
    pub(crate) reelection: Option<reelection::Reelection>,
    pub(crate) probe: Probe,
    pub(crate) sync: Option<Requester>,
    pub(crate) provider: Provider,
    pub(crate) marks: SyncMarks,
    pub(crate) forced_sync: ForcedSync,
    pub(crate) histories: Histories,
    pub(crate) fence: fence::Fence,
    pub(crate) rivals: rivals::Rivals,
    /// The monmap's features and the mark of a recovery, as this process has last stored them.
    pub(crate) stored_features: Option<(MonFeatures, bool)>,
    pub(crate) timecheck: Timecheck,
    pub(crate) scrub: Scrub,
    pub(crate) view: Option<QuorumView>,
    /// On a learner: the leader that it follows.
    pub(crate) following: Option<AddrVec>,
    /// Peers outside the monmap: bootstrap hints and joining monitors.
    pub(crate) extra_peers: BTreeSet<AddrVec>,
    /// Monitors of other clusters that have already been logged.
    pub(crate) foreign_monitors: BTreeSet<(AddrVec, Fsid)>,
    /// Whether to start an election as soon as the election backoff allows.
    pub(crate) election_wanted: bool,
    /// Peers that voted for this monitor after it withdrew, and are not yet notified.
    pub(crate) late_acks: BTreeSet<AddrVec>,
    pub(crate) stepping: Option<Stepping>,
    /// Set once this monitor has been removed from the monmap.
    pub(crate) leaving: Option<Leaving>,
    /// State for sending the monmap to other monitors that are being removed.
    pub(crate) handover: MapHandover,
    /// Whether clients of this monitor are waiting for replies from the leader.
    pub(crate) replies_pending: bool,
    /// When this monitor left the quorum; `None` while it is in one.
    pub(crate) out_of_quorum_since: Option<Duration>,
    /// Whether `quorum exit` is keeping this monitor out of the quorum.
    pub(crate) exited: bool,
    pub(crate) next_ping: Duration,
    pub(crate) active_since: Option<Duration>,
    pub(crate) reads: u64,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) election_cause: election_cause::ElectionCause,
}

impl Consensus {
    /// Loads the consensus state from the store.
    ///
    /// # Errors
    /// When the store is inconsistent, or the monmap requires a newer release or assigns this address to another
    /// monitor.
    pub fn new(identity: Identity, config: Config, seed: [u8; 32], store: &dyn KvRead) -> Result<Self, Halt> {
        let marks = SyncMarks::load(store)?;
        let (monmap, known) = membership::load_monmap(&identity, &marks, store)?;
        // A store left incomplete by a sync has no usable log.
        let paxos = if marks.in_sync {
            Paxos::load_promises_only(config.clone(), store)?
        } else {
            Paxos::load(config.clone(), store)?
        };
        let mut elector = Elector::load(config.clone(), ChaCha12Rng::from_seed(seed), store)?;
        let members = Members::new(monmap, &identity);
        elector.scores.set_ranks(members.me(), members.size(), false);
        let consensus = Self {
            extra_peers: identity.extra_probe_peers.iter().cloned().collect(),
            foreign_monitors: BTreeSet::new(),
            liveness: Liveness::new(config.ping_timeout),
            disks: disks::Disks::default(),
            hung_disk: hung_disk::HungDisk::default(),
            netsplit: netsplit::Netsplit::default(),
            round_trips: round_trips::RoundTrips::default(),
            reelection: None,
            probe: Probe::default(),
            sync: None,
            provider: Provider::default(),
            forced_sync: ForcedSync::default(),
            histories: Histories::default(),
            fence: fence::Fence::load(store)?,
            rivals: rivals::Rivals::load(store)?,
            stored_features: None,
            timecheck: Timecheck::default(),
            scrub: Scrub::default(),
            map_from_cluster: known,
            learners: BTreeMap::new(),
            joined: store.read("monitor", "joined")?.is_some(),
            old_leases: OldLeases::load(store)?,
            role: Role::Probing,
            view: None,
            following: None,
            election_wanted: false,
            late_acks: BTreeSet::new(),
            stepping: None,
            leaving: None,
            handover: MapHandover::default(),
            replies_pending: false,
            out_of_quorum_since: None,
            exited: false,
            next_ping: Duration::ZERO,
            active_since: None,
            reads: 0,
            outcomes: Vec::new(),
            election_cause: election_cause::ElectionCause::default(),
            config,
            identity,
            members,
            marks,
            paxos,
            elector,
        };
        membership::check_release(&consensus.identity, consensus.members.monmap())?;
        membership::check_name(&consensus.identity, consensus.joined, consensus.members.monmap())?;
        Ok(consensus)
    }

    /// Starts probing. The daemon must already be listening.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn start(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.out_of_quorum_since = Some(cx.now.mono);
        let is_learner = self.learners.contains_key(&self.identity.name);
        if self.joined && self.map_from_cluster && self.members.me().is_none() && !is_learner {
            self.start_leaving(cx, "the newest monmap in the local store");
        }
        self.drop_seeds();
        self.publish_peers(cx);
        self.bootstrap(cx, "started")
    }

    /// Returns the outcomes since the last call, in order.
    pub fn take_outcomes(&mut self) -> Vec<Outcome> {
        std::mem::take(&mut self.outcomes)
    }

    /// Whether the services may propose a value now: this monitor leads and nothing is in flight.
    #[must_use]
    pub fn can_propose(&self) -> bool {
        self.role == Role::Leader && self.stepping.is_none() && self.paxos.can_propose()
    }

    /// Proposes changes as the next value; [`Outcome::Committed`] follows, or [`Outcome::QuorumLost`].
    ///
    /// # Errors
    /// When called while [`Consensus::can_propose`] is false.
    pub fn propose(&mut self, cx: &mut Cx<'_>, changes: Transaction) -> Result<(), Halt> {
        self.paxos.propose(cx, changes)?;
        self.run_until_idle(cx)
    }

    /// Requests an up-to-date view of the store. [`Outcome::ReadReady`] follows, possibly at once. The read is
    /// dropped on [`Outcome::QuorumLost`], and is never served without a quorum.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn request_read(&mut self, cx: &mut Cx<'_>) -> Result<ReadId, Halt> {
        self.reads += 1;
        let id = ReadId(self.reads);
        self.paxos.request_read(cx, id);
        self.run_until_idle(cx)?;
        Ok(id)
    }

    /// Handles the completion of all store writes up to `id`.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), Halt> {
        self.sync_done(cx, id);
        self.elector.persisted(cx.now.mono, id);
        self.paxos.persisted(cx, id)?;
        self.sync_persisted(cx, id)?;
        self.fence_persisted(cx, id)?;
        self.handover_persisted(cx, id)?;
        self.write_completed(cx, id)?;
        self.run_until_idle(cx)
    }

    /// Executes a consensus command.
    ///
    /// # Errors
    /// When the monitor must halt.
    pub fn execute(&mut self, cx: &mut Cx<'_>, command: ConsensusCommand) -> Result<(), Halt> {
        match command {
            ConsensusCommand::StepDown => self.step_down(cx, AfterStepDown::TakePart)?,
            ConsensusCommand::StepDownIfReplaceable => self.step_down_if_replaceable(cx)?,
            ConsensusCommand::QuorumExit => self.step_down(cx, AfterStepDown::StayOut)?,
            ConsensusCommand::QuorumEnter => {
                self.cancel_quorum_exit();
                // If this monitor never exited, a bootstrap would only break its current quorum.
                if std::mem::take(&mut self.exited) {
                    self.bootstrap(cx, "quorum enter requested")?;
                }
            }
            ConsensusCommand::SyncForce => {
                let write = sync::force_sync();
                cx.out.persist(write, true);
            }
            ConsensusCommand::AddPeerHint(addrs) => {
                if addrs != self.identity.addrs && self.extra_peers.insert(addrs) {
                    self.publish_peers(cx);
                }
            }
            ConsensusCommand::ResetConnectionScores => self.elector.scores.reset(),
            ConsensusCommand::Scrub => self.start_scrub(cx)?,
        }
        self.run_until_idle(cx)
    }

    /// Hands over leadership if this monitor leads, then stops.
    ///
    /// # Errors
    /// [`Halt::Terminated`], now or from a later call.
    pub fn terminate(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.step_down(cx, AfterStepDown::Terminate)?;
        self.run_until_idle(cx)
    }

    /// Dispatches Paxos and election events until none are left.
    fn run_until_idle(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        loop {
            let paxos = self.paxos.take_events();
            let election = self.elector.take_events();
            if paxos.is_empty() && election.is_empty() {
                self.adapt_timeouts(cx);
                self.watch_writes(cx);
                return Ok(());
            }
            for event in paxos {
                self.apply_paxos(cx, event)?;
            }
            for event in election {
                self.apply_election(cx, event)?;
            }
        }
    }

    fn apply_paxos(&mut self, cx: &mut Cx<'_>, event: PaxosEvent) -> Result<(), Halt> {
        match event {
            PaxosEvent::Committed(version) => {
                self.outcomes.push(Outcome::Committed { version });
                self.advance_scrub_after_commit(cx)?;
                self.continue_step_down(cx)
            }
            PaxosEvent::ReadReady(id) => {
                self.outcomes.push(Outcome::ReadReady(id));
                Ok(())
            }
            // More events of a term may follow the event that ended it.
            PaxosEvent::Bootstrap(_) | PaxosEvent::LeaderSilent | PaxosEvent::DroppedFromQuorum
                if self.view.is_none() =>
            {
                Ok(())
            }
            PaxosEvent::Bootstrap(why) => self.bootstrap(cx, &why),
            PaxosEvent::DroppedFromQuorum => {
                self.bootstrap(cx, "the leader dropped this monitor from the quorum")
            }
            PaxosEvent::LeaderSilent => self.leader_lost(cx, "the leader is silent"),
            PaxosEvent::PeonSilent(rank) => self.peon_lost(cx, rank),
            PaxosEvent::QuorumChanged(quorum) => {
                self.paxos.set_quorum(quorum.clone());
                self.change_view(cx, quorum);
                Ok(())
            }
        }
    }
}

//! The half of the core that agrees: it finds the other monitors, elects a leader with them, and agrees on a
//! sequence of store transactions. What the transactions mean it does not know, but for the monmap.
//!
//! ```text
//!              +-----------> synchronizing --.
//!  start --> probing <----------------------'
//!              |  ^
//!     majority |  | election failed, leader or majority lost, monmap changed
//!              v  |
//!           electing ---> leader | peon            (learner: probing ---> learner)
//! ```

mod bootstrap;
mod cause;
mod disks;
mod election;
mod history;
mod learner;
mod leaving;
mod members;
mod membership;
mod old_leases;
mod paxos;
mod peer_liveness;
mod ping;
mod probe;
mod quorum;
mod route;
mod scrub;
mod settings;
mod step_down;
pub(crate) mod sync;
mod sync_times;
mod timecheck;
mod timers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::id::{Epoch, Fsid, Rank, Version};
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;
use rand::SeedableRng;
use rand_chacha::ChaCha12Rng;

use self::old_leases::OldLeases;
use crate::config::{Config, Identity};
use crate::consensus::election::Elector;
use crate::consensus::history::Histories;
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

pub use self::timecheck::ClockReport;
pub use crate::quorum::Outcome;
pub use crate::role::Role;
pub(crate) use leaving::{Leaving, MapHandover};
pub(crate) use step_down::{Stepping, Then};

/// The agreeing half of a monitor.
#[derive(Debug, Clone)]
pub struct Consensus {
    pub(crate) config: Config,
    pub(crate) identity: Identity,
    pub(crate) members: Members,
    /// Whether the map came from the cluster rather than from mkfs.
    pub(crate) map_from_cluster: bool,
    pub(crate) learners: BTreeMap<String, AddrVec>,
    /// Whether we have ever been in a quorum.
    pub(crate) joined: bool,
    pub(crate) old_leases: OldLeases,
    pub(crate) role: Role,
    pub(crate) paxos: Paxos,
    pub(crate) elector: Elector,
    pub(crate) liveness: Liveness,
    pub(crate) disks: disks::Disks,
    pub(crate) probe: Probe,
    pub(crate) sync: Option<Requester>,
    pub(crate) provider: Provider,
    pub(crate) marks: SyncMarks,
    pub(crate) forced_sync: ForcedSync,
    pub(crate) histories: Histories,
    pub(crate) timecheck: Timecheck,
    pub(crate) scrub: Scrub,
    pub(crate) view: Option<QuorumView>,
    /// Learner: whom we follow.
    pub(crate) following: Option<AddrVec>,
    /// Peers outside of the map: hints, joiners.
    pub(crate) extra_peers: BTreeSet<AddrVec>,
    /// Monitors of other clusters that were told of.
    pub(crate) foreign_monitors: BTreeSet<(AddrVec, Fsid)>,
    /// An election that we want to start as soon as the pause after the last one allows.
    pub(crate) election_wanted: bool,
    /// Peers that voted for us after we withdrew; not yet notified.
    pub(crate) late_acks: BTreeSet<AddrVec>,
    pub(crate) stepping: Option<Stepping>,
    /// The map holds us no more.
    pub(crate) leaving: Option<Leaving>,
    /// Others that leave are shown our map.
    pub(crate) handover: MapHandover,
    /// Clients of ours wait for answers of the leader.
    pub(crate) answers_owed: bool,
    /// Since when we are in no quorum, none while we are in one.
    pub(crate) outside_since: Option<Duration>,
    /// Told to stay out.
    pub(crate) exited: bool,
    pub(crate) next_ping: Duration,
    pub(crate) active_since: Option<Duration>,
    pub(crate) reads: u64,
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) cause: cause::Cause,
}

impl Consensus {
    /// A monitor's consensus over what its store holds.
    ///
    /// # Errors
    /// When the store contradicts itself, or the map demands a newer release or has our address as another's.
    pub fn new(identity: Identity, config: Config, seed: [u8; 32], store: &dyn KvRead) -> Result<Self, Halt> {
        let marks = SyncMarks::load(store)?;
        let (monmap, known) = membership::load_monmap(&identity, &marks, store)?;
        // A store that a sync left half filled has nothing to say.
        let paxos = if marks.in_sync {
            Paxos::blank(config.clone(), store)?
        } else {
            Paxos::load(config.clone(), store)?
        };
        let mut elector = Elector::load(config.clone(), ChaCha12Rng::from_seed(seed), store)?;
        let members = Members::new(monmap, &identity);
        elector.scores.set_ranks(members.me(), members.size(), false);
        let consensus = Self {
            extra_peers: identity.extra_probe_peers.iter().cloned().collect(),
            foreign_monitors: BTreeSet::new(),
            liveness: Liveness::new(config.ping_silence_max),
            disks: disks::Disks::default(),
            probe: Probe::default(),
            sync: None,
            provider: Provider::default(),
            forced_sync: ForcedSync::default(),
            histories: Histories::default(),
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
            answers_owed: false,
            outside_since: None,
            exited: false,
            next_ping: Duration::ZERO,
            active_since: None,
            reads: 0,
            outcomes: Vec::new(),
            cause: cause::Cause::default(),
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

    /// Begins; the daemon is listening.
    ///
    /// # Errors
    /// When we must stop.
    pub fn start(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.outside_since = Some(cx.now.mono);
        let is_learner = self.learners.contains_key(&self.identity.name);
        if self.joined && self.map_from_cluster && self.members.me().is_none() && !is_learner {
            self.begin_to_leave(cx, "the newest monmap in our store");
        }
        self.publish_peers(cx);
        self.bootstrap(cx, "started")
    }

    /// What has happened since it was last asked, in order.
    pub fn take_outcomes(&mut self) -> Vec<Outcome> {
        std::mem::take(&mut self.outcomes)
    }

    /// Whether the services may propose a value now: we lead and nothing is in flight.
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

    /// Asks for a current view of the store. [`Outcome::ReadReady`] follows, perhaps at once; the read is
    /// dropped with [`Outcome::QuorumLost`], and never answered while there is no quorum.
    ///
    /// # Errors
    /// When we must stop.
    pub fn request_read(&mut self, cx: &mut Cx<'_>) -> Result<ReadId, Halt> {
        self.reads += 1;
        let id = ReadId(self.reads);
        self.paxos.request_read(cx, id);
        self.run_until_idle(cx)?;
        Ok(id)
    }

    /// Writes up to `id` are in the store.
    ///
    /// # Errors
    /// When we must stop.
    pub fn persisted(&mut self, cx: &mut Cx<'_>, id: WriteId) -> Result<(), Halt> {
        self.sync_done(cx, id);
        self.paxos.persisted(cx, id)?;
        self.sync_persisted(cx, id)?;
        self.handover_persisted(cx, id)?;
        self.run_until_idle(cx)
    }

    /// Carries out what a command asked for.
    ///
    /// # Errors
    /// When we must stop.
    pub fn execute(&mut self, cx: &mut Cx<'_>, command: ConsensusCommand) -> Result<(), Halt> {
        match command {
            ConsensusCommand::StepDown => self.step_down(cx, Then::TakePart)?,
            ConsensusCommand::QuorumExit => self.step_down(cx, Then::StayOut)?,
            ConsensusCommand::QuorumEnter => {
                self.forget_exit();
                // Whoever is not out would only lose the quorum that it is in.
                if std::mem::take(&mut self.exited) {
                    self.bootstrap(cx, "told to enter the quorum")?;
                }
            }
            ConsensusCommand::SyncForce => {
                let mut write = Transaction::new();
                SyncMarks::put_force(&mut write);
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

    /// Hands leadership over if we have it, then stops.
    ///
    /// # Errors
    /// [`Halt::Terminated`], now or from a later call.
    pub fn terminate(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        self.step_down(cx, Then::Terminate)?;
        self.run_until_idle(cx)
    }

    /// What we are to the quorum.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    /// The quorum as it stands; none when we are in none.
    #[must_use]
    pub fn view(&self) -> Option<&QuorumView> {
        self.view.as_ref()
    }

    /// The leader of our quorum.
    #[must_use]
    pub fn leader(&self) -> Option<Rank> {
        self.view.as_ref().map(|view| view.leader)
    }

    /// The election epoch.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        match &self.view {
            Some(view) if view.learner => view.epoch,
            _ => self.elector.epoch(),
        }
    }

    /// Our rank; none when the monmap does not hold us.
    #[must_use]
    pub fn rank(&self) -> Option<Rank> {
        self.members.me()
    }

    /// The monmap that we go by; may be newer than the store's while we are catching up.
    #[must_use]
    pub fn monmap(&self) -> &MonMap {
        self.members.monmap()
    }

    /// The oldest value that we keep.
    #[must_use]
    pub fn first_committed(&self) -> Version {
        self.paxos.first_committed()
    }

    /// The newest value that we know to be chosen; the store view may lag a moment behind.
    #[must_use]
    pub fn last_committed(&self) -> Version {
        self.paxos.last_committed()
    }

    /// The version that we offer to the quorum as its leader and that is not chosen yet.
    #[must_use]
    pub fn in_flight(&self) -> Option<Version> {
        self.paxos.in_flight()
    }

    /// Ceph's word for what Paxos is doing.
    #[must_use]
    pub fn paxos_state(&self) -> &'static str {
        self.paxos.state_name()
    }

    /// While probing: the members of the monmap that were found, us included.
    #[must_use]
    pub fn outside_quorum(&self) -> BTreeSet<String> {
        self.probe.found_names(&self.members)
    }

    /// How well the members reach each other, by which elections may go.
    pub(crate) fn connection_scores(&self) -> &ConnectionTracker {
        self.elector.scores.tracker()
    }

    /// While synchronizing: where from, and how far it is (versions reached and known).
    #[must_use]
    pub fn sync_progress(&self) -> Option<(&AddrVec, Version)> {
        self.sync.as_ref().map(|sync| (sync.provider(), sync.reached()))
    }

    /// The clocks of the quorum, as the leader last compared them.
    #[must_use]
    pub fn clock_report(&self) -> &ClockReport {
        self.timecheck.report()
    }

    /// Monitors that follow without a vote, by the store.
    #[must_use]
    pub fn learners(&self) -> &BTreeMap<String, AddrVec> {
        &self.learners
    }

    /// Why the quorum last changed.
    pub(crate) fn election_cause(&self) -> &str {
        self.cause.text()
    }

    /// On a leader without ceph-mon peons: how many committed values each member lacked at its last heartbeat.
    pub(crate) fn peon_lags(&self) -> BTreeMap<Rank, u64> {
        let Some(view) = self.view.as_ref().filter(|view| view.we_lead && view.all_ours) else {
            return BTreeMap::new();
        };
        let last = self.last_committed();
        let lag = |rank| self.paxos.peon_behind_at(rank).map_or(0, |has| last.0.saturating_sub(has.0));
        view.members.iter().map(|rank| (*rank, lag(*rank))).collect()
    }

    /// Learners that follow us (when we lead), with what they have.
    pub fn following_learners(&self) -> impl Iterator<Item = (&str, Version)> {
        self.paxos.learners()
    }

    /// Whether we were told to stay out of the quorum, and left it.
    #[must_use]
    pub fn has_exited(&self) -> bool {
        self.exited
    }

    /// Whether we have ever been in a quorum.
    #[must_use]
    pub fn has_ever_joined(&self) -> bool {
        self.joined
    }

    /// Carries events between the parts until none has more.
    fn run_until_idle(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        loop {
            let paxos = self.paxos.take_events();
            let election = self.elector.take_events();
            if paxos.is_empty() && election.is_empty() {
                self.adapt_timeouts(cx);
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
                self.committed_while_scrubbing(cx)?;
                self.continue_step_down(cx)
            }
            PaxosEvent::ReadReady(id) => {
                self.outcomes.push(Outcome::ReadReady(id));
                Ok(())
            }
            // What ended a term may be followed by more of the same term's events.
            PaxosEvent::Bootstrap(_) | PaxosEvent::LeaderSilent | PaxosEvent::CountedOut
                if self.view.is_none() =>
            {
                Ok(())
            }
            PaxosEvent::Bootstrap(why) => self.bootstrap(cx, &why),
            PaxosEvent::CountedOut => self.bootstrap(cx, "the leader goes on without us"),
            PaxosEvent::LeaderSilent => self.leader_lost(cx, "the leader is silent"),
            PaxosEvent::PeonSilent(rank) => self.peon_lost(cx, rank),
            PaxosEvent::QuorumIs(quorum) => {
                self.paxos.set_quorum(quorum.clone());
                self.change_view(quorum);
                Ok(())
            }
        }
    }
}

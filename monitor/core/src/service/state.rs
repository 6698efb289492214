//! The state of all services at one monitor.

use std::time::Duration;

use mon_options::Stored;
use mon_options::{Key, Value};
use mon_types::addr::AddrVec;
use mon_types::kv::Transaction;
use mon_types::message::Message;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;

use super::clock::TrustedClock;
use super::config::{self, ConfigDb, Origin};
use super::handler::{Handle, find_handler};
use super::monmap::{self, Monmap};
use super::osd::{conflicts_with_pending, drop_empty_epoch, restore};
use super::request::{Answer, Call, Failure, Prepared, Requester, rejection_to_reply};
use super::session::Sessions;
use super::{Changed, Live, LocalContext, Maps, Next, Read, Round, Service, View, auth, hosts, log};
use crate::bug::{self, Bug};
use crate::config::{Identity, Settings};
use crate::consensus::sync::SyncMarks;
use crate::cx::Cx;
use crate::effect::Halt;
use crate::job::Job;
use crate::quorum::QuorumView;

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) identity: Identity,
    /// The effective settings: the startup settings merged with the configuration database.
    pub(crate) settings: Settings,
    startup_settings: Settings,
    /// The store's contribution to the settings.
    pub(crate) stored: Stored,
    pub(crate) origin: Origin,
    pub(crate) rng: ChaCha20Rng,
    pub(crate) clock: TrustedClock,
    pub(crate) quorum: Option<QuorumView>,
    /// When the quorum was formed or lost.
    pub(crate) quorum_changed: Duration,
    pub(crate) maps: Maps,
    next: Next,
    pub(crate) live: Live,
    pub(crate) sessions: Sessions,
    /// Whether the leader should run `upkeep`.
    pub(crate) upkeep_due: bool,
}

/// Builds a [`View`]. A macro, so that only these fields are borrowed.
macro_rules! view {
    ($state:ident, $cx:ident) => {
        View {
            now: $state.clock.correct($cx.now),
            other_times: $state.clock.other_times($cx.now),
            store: $cx.store,
            identity: &$state.identity,
            settings: &$state.settings,
            quorum: $state.quorum.as_ref(),
            maps: &$state.maps,
        }
    };
}

impl State {
    pub(crate) fn new(identity: Identity, settings: Settings, seed: [u8; 32]) -> Self {
        Self {
            settings: config::settings(&settings, &Stored::default(), identity.release),
            startup_settings: settings,
            stored: Stored::default(),
            origin: Origin::default(),
            identity,
            rng: ChaCha20Rng::from_seed(seed),
            clock: TrustedClock::default(),
            quorum: None,
            quorum_changed: Duration::ZERO,
            maps: Maps::default(),
            next: Next::default(),
            live: Live::default(),
            sessions: Sessions::default(),
            upkeep_due: false,
        }
    }

    /// Changes the settings that the monitor was started with. The configuration database still applies on top.
    pub(crate) fn set_settings(&mut self, settings: Settings) {
        self.startup_settings = settings;
        self.settings = config::settings(&self.startup_settings, &self.stored, self.identity.release);
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.quorum.as_ref().is_some_and(|quorum| quorum.is_leader)
    }

    /// Returns this monitor's value of an option, like [`View::option`].
    pub(crate) fn option<T: Value>(&self, key: Key<T>) -> T {
        key.find(&self.settings.options).unwrap_or_else(|| key.default(self.identity.release))
    }

    /// Records the host's clock, before any other use of it in a turn.
    pub(crate) fn observe_clock(&mut self, cx: &mut Cx<'_>) {
        let Self { clock, identity, maps, .. } = self;
        let change = clock.observe(cx.now, &maps.monmap.map);
        // The rotating secrets must follow before tickets are issued with the new time.
        self.upkeep_due |= clock.has_jumped_at(cx.now.mono);
        if let Some(change) = change {
            let text = format!("mon.{} {change}", identity.name);
            log::report_clock(&mut self.local_context(cx), text);
        }
    }

    /// Whether this round creates an OSD map epoch so far.
    pub(crate) fn changes_osdmap(&self) -> bool {
        self.next.osd.needs_epoch
    }

    /// Whether this round holds a whole map that [`State::prepare_command`] copies for each rollback.
    pub(crate) fn is_rollback_costly(&self) -> bool {
        let next = &self.next;
        next.mgr.map.is_some() || next.fs.map.is_some() || next.mgrstat.is_some() || next.health.is_some()
    }

    /// Whether this round makes PGs peer.
    pub(crate) fn starts_peering(&self) -> bool {
        self.next.osd.starts_peering()
    }

    /// Whether the cluster has its first maps. The leader creates them in its first value, and prepares no request
    /// before that.
    pub(crate) fn has_initial_maps(&self) -> bool {
        self.maps.osd.versions.last.0 > 0
    }

    pub(crate) fn read<'a>(&'a self, cx: &'a Cx<'_>) -> Read<'a> {
        Read {
            view: view!(self, cx),
            live: &self.live,
            sessions: &self.sessions,
            quorum_age: cx.now.mono.saturating_sub(self.quorum_changed),
        }
    }

    pub(crate) fn round<'a>(&'a mut self, cx: &'a Cx<'_>) -> Round<'a> {
        let view = view!(self, cx);
        Round {
            view,
            next: &mut self.next,
            live: &mut self.live,
            sessions: &self.sessions,
            rng: &mut self.rng,
        }
    }

    pub(crate) fn local_context<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> LocalContext<'a> {
        let view = view!(self, cx);
        LocalContext {
            view,
            live: &mut self.live,
            sessions: &self.sessions,
            quorum_age: cx.now.mono.saturating_sub(self.quorum_changed),
            out: cx.out,
            upkeep_due: &mut self.upkeep_due,
        }
    }

    /// Loads committed or synced state.
    pub(crate) fn load(&mut self, cx: &mut Cx<'_>) -> Result<Changed, Halt> {
        if SyncMarks::is_half_synced(cx.store)? && !bug::is_on(Bug::HalfSyncedLoaded) {
            // A partially synced store is only used to find the other monitors. The sync continues from there.
            let changed = monmap::load_uncommitted(&mut self.maps.monmap, cx.store)?;
            return Ok(if changed { vec![Monmap::NAME] } else { Vec::new() });
        }
        let changed = self.maps.refresh(&mut self.live, cx)?;
        let has_moved = self.live.config.crush.update(&self.maps.osd.map.crush);
        if has_moved {
            self.sessions.relocate(&self.live.config.crush);
        }
        self.origin.refresh(cx.store)?;
        let is_taken_over = self.origin.is_taken_over();
        if has_moved || changed.contains(&ConfigDb::NAME) || is_taken_over != self.stored.is_taken_over {
            let values = config::own_values(&self.identity, &self.maps, &self.live.config.crush);
            self.stored = Stored { values, is_taken_over };
            self.settings = config::settings(&self.startup_settings, &self.stored, self.identity.release);
        }
        Ok(changed)
    }

    /// Resets the maps after a full sync. Maps built from incrementals must be rebuilt, because the copied store
    /// may have a different history. The key and log versions are kept so that watchers see no gap, unless `anew`
    /// says that what they saw is invalid.
    pub(crate) fn reset_maps(&mut self, anew: bool) {
        self.origin = Origin::default();
        let before = std::mem::take(&mut self.maps);
        if anew {
            // The other history has reserved other global IDs, maybe far lower ones.
            auth::forget_global_ids(&mut self.live);
        } else {
            (self.maps.kv, self.maps.log) = (before.kv, before.log);
        }
    }

    /// Loads committed or synced state, and notifies the services.
    pub(crate) fn refresh(&mut self, cx: &mut Cx<'_>) -> Result<Changed, Halt> {
        let changed = self.load(cx)?;
        self.local_context(cx).after_refresh(&changed)?;
        Ok(changed)
    }

    pub(crate) fn quorum_formed(&mut self, cx: &mut Cx<'_>, quorum: &QuorumView) {
        self.quorum = Some(quorum.clone());
        self.quorum_changed = cx.now.mono;
        self.drop_changes();
        self.upkeep_due = true;
        self.local_context(cx).quorum_formed(quorum);
    }

    pub(crate) fn tick(&mut self, cx: &mut Cx<'_>) {
        self.local_context(cx).tick();
    }

    /// Handles a message from another monitor. Returns false if no service handles it.
    pub(crate) fn handle_peer_message(&mut self, cx: &mut Cx<'_>, from: &AddrVec, message: &Message) -> bool {
        self.local_context(cx).handle_peer_message(from, message)
    }

    /// Answers a query from committed state.
    pub(crate) fn handle_query(
        &self,
        cx: &mut Cx<'_>,
        requester: &Requester,
        message: &Message,
    ) -> Result<Option<Message>, Halt> {
        let Some(Handle::Query(run)) = find_handler(message) else { return Ok(None) };
        let reply = run(&self.read(cx), requester, message)?;
        if let Some(Message::GetPurgedSnapsReply(reply)) = &reply {
            super::osd::log_lost_purged_snaps(reply, cx.out);
        }
        Ok(reply)
    }

    /// Discards the changes of a round whose value will not be proposed.
    pub(crate) fn drop_changes(&mut self) {
        self.next = Next::default();
    }

    /// On the leader: prepares a message that may change state.
    pub(crate) fn prepare(
        &mut self,
        cx: &Cx<'_>,
        requester: &Requester,
        message: &Message,
    ) -> Result<Prepared, Halt> {
        if matches!(message, Message::MdsBeacon(_) | Message::MgrBeacon(_)) {
            hosts::record_source(&mut self.round(cx), requester);
        }
        restore::prepare(&mut self.round(cx), requester, message, |round| match find_handler(message) {
            Some(Handle::Update(run)) => run(round, requester, message),
            Some(Handle::Query(_)) | None => Ok(Prepared::Unchanged(Answer::Nothing)),
        })
    }

    /// On the leader: prepares a command that may change state. A rejected command is rolled back, however far it
    /// got.
    pub(crate) fn prepare_command(
        &mut self,
        cx: &Cx<'_>,
        run: fn(&mut Round<'_>, &Call) -> Result<Prepared, Failure>,
        call: &Call,
    ) -> Result<Prepared, Halt> {
        if conflicts_with_pending(&self.round(cx), call) {
            return Ok(Prepared::NextRound);
        }
        // Frequent commands need no rollback copy: they validate everything before they change anything.
        let before = (!call.command.is_frequent).then(|| self.next.clone());
        let keeps_epoch = self.changes_osdmap();
        let result = restore::prepare_command(&mut self.round(cx), run, call);
        let prepared = rejection_to_reply(result, Prepared::unchanged)?;
        if let (Prepared::Unchanged(_), Some(before)) = (&prepared, before) {
            self.next = before;
        } else if !keeps_epoch && matches!(prepared, Prepared::Changed(_)) {
            drop_empty_epoch(&mut self.round(cx), call);
        }
        Ok(prepared)
    }

    /// Returns this round's changes so far.
    #[cfg(test)]
    pub(crate) fn changes(&self) -> &Next {
        &self.next
    }

    /// On the leader: runs the upkeep of all services.
    pub(crate) fn upkeep(&mut self, cx: &Cx<'_>) -> Result<(), Halt> {
        self.upkeep_due = false;
        self.round(cx).upkeep()
    }

    /// On the leader: encodes this round's changes into the value. Returns a job if part of that is left to one.
    pub(crate) fn encode(&mut self, cx: &Cx<'_>, value: &mut Transaction) -> Result<Option<Job>, Halt> {
        self.round(cx).encode(value)?;
        Ok(std::mem::take(&mut self.next).rest)
    }
}

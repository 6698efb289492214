//! Request handling common to all services: sessions, forwarding, group commit, retries and audit.
//!
//! ```text
//!  client ---> parse/auth --- read ----> wait for ReadReady ---> reply
//!                        \-- write --> leader: queue ---> take_proposal ---> committed ---> reply
//!                                      peon:   Forward ---> Route ---> reply
//! ```
//!
//! Writes that arrive while a value is in flight wait in the queue, and are prepared together for the
//! next value (`batch_delay.rs`). A write that turns out to change nothing waits for a confirmed read, like every
//! read.
//!
//! An operation is applied at most once, however often a client sends it: the leader stores its result in the same
//! value (`reply_cache.rs`). When the quorum is lost while a value is in flight, a counter in the store later shows
//! whether that value was committed (`propose.rs`).

mod admin;
mod audit;
mod batch_delay;
mod client;
mod client_timeouts;
mod clock;
mod command_trace;
mod digest;
mod failure_maps;
mod failure_reports;
mod fair_queue;
mod forward;
mod held_replies;
mod mgr_client;
mod mgr_proxy;
mod mon_status;
mod notify;
mod old_maps;
mod op_history;
mod operation;
mod overview;
mod pacing;
mod parse_and_authorize;
mod pause;
mod peer;
mod peering;
mod pending_bytes;
mod prepare;
mod probes;
mod propose;
mod publish;
mod quorum_timeout;
mod read;
mod reply;
mod reply_cache;
mod restarts;
mod scan;
mod scores;
mod shutdown;
mod submit;
mod subscribe;
mod tell;
mod write_queue;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use mon_types::addr::AddrVec;
use mon_types::connection_tracker::ConnectionTracker;
use mon_types::id::Version;
use mon_types::kv::KvRead;
use mon_types::monmap::MonMap;

pub(crate) use self::digest::SUBSCRIPTION as DIGEST_SUBSCRIPTION;
pub use self::held_replies::LogPosition;
use self::operation::{Operation, Origin};
use self::pending_bytes::PendingBytes;
use crate::bug::{self, Bug};
use crate::command::table::Table;
use crate::config::{Config, Identity, Settings};
use crate::cx::Cx;
use crate::effect::{Effect, Effects, Halt, Level, ReplyTarget};
use crate::event::RequestId;
use crate::now::Now;
use crate::quorum::{ConsensusCommand, QuorumView, ScrubReport};
use crate::service::config::ConfigDb;
use crate::service::health::Health;
use crate::service::mgr::Mgr;
use crate::service::osd::Osd;
use crate::service::{Service, State, auth, hosts, log, monmap};
use crate::status::Status;

/// Counters that are exported from startup, even while they are zero.
const COUNTERS: [&str; 7] = [
    "election_call",
    "election_win",
    "election_lose",
    "session_add",
    "session_rm",
    "session_trim",
    client::UNHANDLED,
];

/// The services of a monitor, its sessions, and its pending operations.
#[derive(Debug)]
pub struct Operations {
    state: State,
    table: &'static Table,
    queue: write_queue::WriteQueue,
    /// On the leader: messages with log entries that are not in the queue yet, so that a burst delays no other write.
    log_backlog: write_queue::WriteQueue,
    batch_delay: batch_delay::BatchDelay,
    pacer: pacing::Pacer,
    peering: peering::Peering,
    restarts: restarts::Restarts,
    client_timeouts: client_timeouts::ClientTimeouts,
    /// When a delayed shutdown begins.
    shutdown_at: Option<Duration>,
    failure_reports: failure_reports::FailureReports,
    last_failure: failure_maps::LastFailure,
    /// The time at which lagging subscribers are sent their next OSD maps.
    next_backlog: Option<Duration>,
    /// Set while work is left that did not fit into the budget of its turn.
    resume_at: Option<Duration>,
    outdated: notify::Outdated,
    scans: scan::Scans,
    /// The `sessions` commands that wait for a job, with their formats. It runs for the first.
    session_listings: VecDeque<(ReplyTarget, Option<serde_json::Value>)>,
    old_maps: old_maps::OldMaps,
    open_round: Option<prepare::OpenRound>,
    in_flight: Option<propose::InFlight>,
    unproposed: Option<propose::Unproposed>,
    /// Values that were in flight when the quorum was lost. Whether they were committed is not known yet.
    uncertain: Vec<propose::InFlight>,
    highest_tids: reply_cache::HighestTids,
    reads: read::Reads,
    /// The pending operations of this monitor's own clients.
    pending_bytes: PendingBytes,
    history: op_history::OpHistory,
    /// On a peon: operations that were forwarded to the leader, by their forward tid.
    forwarded: BTreeMap<u64, Box<Operation>>,
    forward_counter: u64,
    /// On a peon: replies of the leader that wait for its commits, in order.
    held_replies: Vec<held_replies::HeldReply>,
    log_position: LogPosition,
    /// Whether this monitor has left the quorum because its disk is hung.
    is_disk_hung: bool,
    /// Operations that wait for a quorum, and after an election for a turn with budget left.
    waiting: VecDeque<Operation>,
    /// The number of operations submitted so far.
    submitted: u64,
    mgr: mgr_client::MgrClient,
    mgr_proxy: mgr_proxy::MgrProxy,
    /// Counts of elections and dropped messages since the process started, for the metrics.
    counters: BTreeMap<&'static str, u64>,
    /// Message types without a handler for which a warning was logged.
    unhandled: BTreeSet<u16>,
    /// The earliest time for the next warning about a session that a monitor-wide limit closes.
    next_overload_warning: Duration,
    consensus_commands: Vec<ConsensusCommand>,
    /// On the leader: whether a scrub is in progress.
    is_scrubbing: bool,
    /// A larger clock skew is a health warning.
    clock_drift_allowed: Duration,
    bootstrap: mon_status::Bootstrap,
    connection_scores: ConnectionTracker,
    next_tick: Duration,
    started: Option<Duration>,
    published: Arc<Status>,
    published_at: Duration,
}

impl Operations {
    /// Starts from the content of `store`. `seed` must be unpredictable: keys are generated from it. Warnings about
    /// that content go to `out`.
    ///
    /// # Errors
    /// If the store is damaged.
    pub fn new(
        identity: &Identity,
        config: &Config,
        seed: [u8; 32],
        store: &dyn KvRead,
        out: &mut Effects,
    ) -> Result<Self, Halt> {
        let mut state = State::new(identity.clone(), settings(config), seed);
        let mut loaded = Effects::default();
        state.load(&mut Cx { now: Now::default(), store, out: &mut loaded })?;
        // The other effects announce changes, and what the store held at startup is not new.
        for warning in
            loaded.drain().filter(|effect| matches!(effect, Effect::Log(Level::Warn | Level::Error, _)))
        {
            out.push(warning);
        }
        Ok(Self {
            state,
            table: Table::for_release(identity.release),
            queue: write_queue::WriteQueue::default(),
            log_backlog: write_queue::WriteQueue::default(),
            batch_delay: batch_delay::BatchDelay::default(),
            pacer: pacing::Pacer::default(),
            client_timeouts: client_timeouts::ClientTimeouts::default(),
            shutdown_at: None,
            failure_reports: failure_reports::FailureReports::default(),
            last_failure: failure_maps::LastFailure::default(),
            next_backlog: None,
            peering: peering::Peering::default(),
            restarts: restarts::Restarts::default(),
            resume_at: None,
            outdated: notify::Outdated::default(),
            scans: scan::Scans::default(),
            session_listings: VecDeque::new(),
            old_maps: old_maps::OldMaps::default(),
            open_round: None,
            in_flight: None,
            unproposed: None,
            uncertain: Vec::new(),
            highest_tids: reply_cache::HighestTids::default(),
            reads: read::Reads::default(),
            pending_bytes: PendingBytes::default(),
            history: op_history::OpHistory::default(),
            forwarded: BTreeMap::new(),
            forward_counter: 0,
            held_replies: Vec::new(),
            log_position: LogPosition::default(),
            is_disk_hung: false,
            waiting: VecDeque::new(),
            submitted: 0,
            mgr: mgr_client::MgrClient::default(),
            mgr_proxy: mgr_proxy::MgrProxy::default(),
            counters: COUNTERS.map(|name| (name, 0)).into(),
            unhandled: BTreeSet::new(),
            next_overload_warning: Duration::ZERO,
            consensus_commands: Vec::new(),
            is_scrubbing: false,
            clock_drift_allowed: config.clock_drift_allowed,
            bootstrap: mon_status::Bootstrap::default(),
            connection_scores: ConnectionTracker::default(),
            next_tick: Duration::ZERO,
            started: None,
            published: Arc::default(),
            published_at: Duration::ZERO,
        })
    }

    pub fn set_config(&mut self, cx: &mut Cx<'_>, config: &Config) {
        self.clock_drift_allowed = config.clock_drift_allowed;
        self.state.live.health.skews.allowed = config.clock_drift_allowed.as_secs_f64();
        self.state.set_settings(settings(config));
        log::report_bad_lease_factors(&mut self.state.local_context(cx), config);
        auth::force_publish(&mut self.state.local_context(cx));
        self.next_tick = cx.now.mono;
    }

    /// Drops the cached maps after a sync has refilled the store, from a different history if `anew`.
    /// [`Operations::refresh`] must follow.
    pub fn forget_maps(&mut self, anew: bool) {
        self.state.reset_maps(anew);
        if anew {
            self.discard_held_replies();
        }
    }

    /// Loads committed or synced state, and notifies subscribers.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn refresh(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        let is_first = self.started.is_none();
        self.started.get_or_insert(cx.now.mono);
        let was_paused = self.is_paused();
        let was_taken_over = self.state.stored.is_taken_over;
        let was_stretched = self.is_stretched();
        let changed = self.state.refresh(cx)?;
        self.close_sessions_after_pause(cx, was_paused);
        if self.is_stretched() && !was_stretched {
            self.close_misplaced_osd_sessions(cx);
        }
        if is_first || changed.contains(&ConfigDb::NAME) || was_taken_over != self.state.stored.is_taken_over
        {
            cx.out.push(Effect::PublishOptions(self.state.stored.clone()));
        }
        if self.in_flight.is_none() || self.unproposed.is_some() {
            // The value was not proposed by these operations.
            self.highest_tids.clear();
        }
        self.abandon_overtaken_value(cx);
        if changed.contains(&Health::NAME) {
            self.send_digests(cx);
        }
        if is_first || changed.contains(&Mgr::NAME) || changed.contains(&monmap::Monmap::NAME) {
            self.follow_mgr(cx);
        }
        if is_first || changed.contains(&Osd::NAME) {
            cx.out.push(Effect::RequireFeatures(self.osdmap().required_features()));
            self.queue_failure_maps(cx, is_first);
        }
        // Config masks depend on the CRUSH map.
        let follows_crush = |service: &str| service == ConfigDb::NAME && changed.contains(&Osd::NAME);
        self.notify_subscribers(cx, |service| changed.contains(&service) || follows_crush(service))?;
        if changed.contains(&Osd::NAME) { self.share_map_with_one_osd(cx) } else { Ok(()) }
    }

    /// Records which learners follow this leader, and how many committed values each lacks.
    pub fn set_follower_lags(&mut self, followers: BTreeMap<String, u64>) {
        self.state.live.monmap.followers = followers;
    }

    /// On the leader: records whether a scrub is in progress.
    pub(crate) fn set_scrubbing(&mut self, is_scrubbing: bool) {
        self.is_scrubbing = is_scrubbing;
    }

    /// Before the first quorum: records the members that probing has found, for the first monmap.
    pub fn learn_members(&mut self, map: &MonMap) {
        monmap::adopt_probed_map(&mut self.state.maps.monmap, &mut self.state.live.monmap, map);
    }

    /// Returns the committed monmap or, before the first commit, the one from mkfs.
    #[must_use]
    pub fn monmap(&self) -> &MonMap {
        &self.state.maps.monmap.map
    }

    /// Returns the committed OSD map.
    #[must_use]
    pub fn osdmap(&self) -> &mon_osdmap::OsdMap {
        &self.state.maps.osd.map
    }

    /// Returns the non-voting monitors, with their addresses.
    #[must_use]
    pub fn learners(&self) -> &BTreeMap<String, AddrVec> {
        &self.state.maps.monmap.learners
    }

    pub fn election_called(&mut self, cx: &mut Cx<'_>) {
        let text = format!("mon.{} calling monitor election", self.state.identity.name);
        log::report_election(&mut self.state.local_context(cx), text);
    }

    pub fn scrubbed(&mut self, cx: &mut Cx<'_>, report: &ScrubReport) {
        log::report_scrub(&mut self.state.local_context(cx), report);
        monmap::repair_after_scrub(&mut self.state.local_context(cx), report);
    }

    /// Handles joining a quorum, and resumes the operations that waited for one.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn quorum_formed(&mut self, cx: &mut Cx<'_>, view: &QuorumView) -> Result<(), Halt> {
        self.count(if view.is_leader { "election_win" } else { "election_lose" });
        self.state.quorum_formed(cx, view);
        self.highest_tids.clear();
        if !self.uncertain.is_empty() || auth::needs_read(&self.state.live) {
            self.reads.check_uncertain();
        }
        self.resubmit_pending(cx);
        self.resend_failure_reports(cx);
        self.restart_client_timeouts(cx);
        self.read_old_maps(cx);
        self.notify_subscribers(cx, |_| true)
    }

    /// Handles a quorum that continues without a failed member. Operations in flight are not affected.
    pub fn quorum_changed(&mut self, cx: &mut Cx<'_>, view: &QuorumView) {
        self.state.quorum = Some(view.clone());
        hosts::count_refusals(&mut self.state.local_context(cx));
        self.state.upkeep_due = true;
    }

    /// Handles the loss of the quorum, or this monitor's exit from it. All operations wait for the next quorum.
    pub fn quorum_lost(&mut self, cx: &mut Cx<'_>) {
        if self.state.quorum.take().is_some() {
            self.state.quorum_changed = cx.now.mono;
            self.next_tick = self.next_tick.min(cx.now.mono + self.tick_interval());
        }
        self.state.drop_changes();
        self.abandon_value();
        if bug::is_on(Bug::UncertainTakenForDone) {
            self.committed(cx);
        }
        self.uncertain.extend(self.in_flight.take());
        self.old_maps.quorum_lost();
        for operation in self.reads.take_all() {
            self.waiting.push_back(operation);
        }
        self.waiting.extend(self.scans.cancel());
        self.waiting.extend(self.queue.take_all().chain(self.log_backlog.take_all()));
        self.waiting.extend(self.pacer.held.drain(..).chain(self.peering.held.drain(..)));
        self.waiting.extend(self.restarts.held.drain(..));
        // The peons that forwarded these send them again to the next leader.
        self.waiting.retain(|operation| !matches!(operation.origin, Origin::Peer { .. }));
    }

    /// Runs the timers that are due at [`Operations::next_deadline`].
    pub fn tick(&mut self, cx: &mut Cx<'_>) {
        self.release_paced(cx.now.mono);
        self.release_restarts(cx.now.mono);
        self.release_peering(cx.now.mono);
        // The batch delay must expire even when nothing can be proposed.
        self.should_delay_batch(cx.now);
        self.tick_mgr(cx);
        if cx.now.mono < self.next_tick {
            return;
        }
        self.next_tick = cx.now.mono + self.tick_interval();
        for session in self.state.sessions.timed_out(cx.now.mono, self.state.settings.session_timeout) {
            self.count("session_trim");
            self.close_session(cx, session);
        }
        self.drop_abandoned_mgr_commands(cx);
        self.expire_ignored_forwards(cx);
        match self.state.quorum {
            Some(_) => self.state.upkeep_due = true,
            None => self.expire_waiting_operations(cx),
        }
        self.trim_failure_reports();
        self.update_client_timeouts(cx);
        self.state.tick(cx);
        self.send_digests(cx);
    }

    /// Returns the tick interval. It is shorter without a quorum, so that clients are soon disconnected and try
    /// another monitor.
    fn tick_interval(&self) -> Duration {
        let settings = &self.state.settings;
        match self.state.quorum {
            Some(_) => settings.tick_interval,
            None => (settings.quorum_timeout / 5).min(settings.tick_interval),
        }
    }

    /// Returns the time at which [`Operations::tick`] is due, on the monotonic clock.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Duration> {
        [
            Some(self.next_tick),
            self.batch_delay.deadline(self.queue.len()),
            self.pacer.deadline(),
            self.peering.deadline(),
            self.restarts_deadline(),
            self.next_backlog,
            self.resume_at,
            self.shutdown_at,
            self.mgr.deadline(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    pub fn request_global_id(&mut self, cx: &mut Cx<'_>, request: RequestId) {
        auth::request_global_id(&mut self.state.local_context(cx), request);
    }

    #[must_use]
    pub fn has_consensus_commands(&self) -> bool {
        !self.consensus_commands.is_empty()
    }

    /// Takes the commands that are queued for the consensus.
    pub fn take_consensus_commands(&mut self) -> Vec<ConsensusCommand> {
        std::mem::take(&mut self.consensus_commands)
    }

    fn is_leader(&self) -> bool {
        self.state.is_leader()
    }

    fn count(&mut self, what: &'static str) {
        *self.counters.entry(what).or_default() += 1;
    }

    /// Returns the versions of the services, by name.
    #[must_use]
    pub fn versions(&self) -> BTreeMap<&'static str, Version> {
        self.state.maps.versions()
    }
}

fn settings(config: &Config) -> Settings {
    let mut settings = config.services.clone();
    if settings.mon_key.caps.is_empty() {
        // Only monitors have this key.
        settings.mon_key.set_caps("mon", "allow *");
    }
    settings
}

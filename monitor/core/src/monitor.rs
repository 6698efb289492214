//! The complete monitor, which connects consensus and operations. No other file depends on both.
//!
//! ```text
//!            Event                                          Effect
//!              |                                              ^
//!   handle ----+--> route --> Consensus --> Outcome --+       |
//!              |              propose <-- value --+   |       |
//!              +--> route --> Operations <--------+---+ ------+
//! ```
//!
//! After every event the two halves exchange pending work until both are idle: the operations receive the outcomes
//! of the consensus, and the consensus receives reads to confirm and values to propose.

use std::time::Duration;

use bytes::Bytes;
use mon_types::addr::AddrVec;
use mon_types::id::Version;
use mon_types::kv::KvRead;
use mon_types::message::Envelope;
use mon_types::release::Release;

use crate::command::parsed::Parsed;
use crate::command::table::Table;
use crate::config::Config;
use crate::config::Identity;
use crate::consensus::{Consensus, Outcome};
use crate::cx::Cx;
use crate::effect::{Effect, Effects, Halt, Level};
use crate::event::Event;
use crate::now::Now;
use crate::operations::{LogPosition, Operations};
use crate::service::command::help;

/// Returns the command table of a release as a leader shares it with its quorum, with moncluster's help texts.
#[must_use]
pub fn command_table(release: Release) -> Bytes {
    Table::for_release(release).encode_for_victory(help)
}

/// A monitor's whole state. The same events, clock readings and seed produce the same effects.
#[derive(Debug)]
pub struct Monitor {
    consensus: Consensus,
    operations: Operations,
    effects: Effects,
    /// Whether the value in flight came from the operations, which wait for it.
    proposed: bool,
    halted: bool,
}

impl Monitor {
    /// Starts from the content of `store`. `seed` is the only source of randomness, also for keys: a daemon must take
    /// it from the operating system.
    ///
    /// # Errors
    /// If the store is damaged, needs a newer release, or belongs to another monitor.
    pub fn new(identity: Identity, config: Config, seed: [u8; 32], store: &dyn KvRead) -> Result<Self, Halt> {
        let mut effects = Effects::default();
        Ok(Self {
            operations: Operations::new(&identity, &config, seed, store, &mut effects)?,
            consensus: Consensus::new(identity, config, seed, store)?,
            effects,
            proposed: false,
            halted: false,
        })
    }

    /// Handles one event. `store` contains all writes that were reported persisted. Take the results from
    /// [`Monitor::effects`].
    pub fn handle(&mut self, now: Now, store: &dyn KvRead, event: Event) {
        if self.halted {
            return;
        }
        let Self { consensus, operations, effects, proposed, .. } = self;
        let cx = &mut Cx { now, store, out: effects };
        operations.observe_clock(cx);
        let result = route(cx, consensus, operations, event)
            .and_then(|()| run_until_idle(cx, consensus, operations, proposed));
        if let Err(halt) = result {
            self.halted = true;
            self.effects.push(Effect::Halt(halt));
        }
    }

    /// Returns the time at which [`Event::Deadline`] is due, on the monotonic clock.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Duration> {
        match (self.consensus.next_deadline(), self.operations.next_deadline()) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        }
    }

    /// Drains the accumulated effects, in order.
    pub fn effects(&mut self) -> std::vec::Drain<'_, Effect> {
        self.effects.drain()
    }

    /// Returns the consensus state, for status and tests.
    #[must_use]
    pub fn consensus(&self) -> &Consensus {
        &self.consensus
    }

    /// Returns the operations state, for status and tests.
    #[must_use]
    pub fn operations(&self) -> &Operations {
        &self.operations
    }
}

fn route(
    cx: &mut Cx<'_>,
    consensus: &mut Consensus,
    operations: &mut Operations,
    event: Event,
) -> Result<(), Halt> {
    match event {
        Event::Started => {
            operations.refresh(cx)?;
            consensus.set_paused(cx, operations.is_paused())?;
            consensus.set_monmap(cx, operations.monmap(), operations.learners())?;
            consensus.set_served_at(crate::restore::last_activity(cx.store).unwrap_or_default());
            consensus.start(cx)
        }
        Event::Deadline => {
            consensus.deadline(cx)?;
            operations.tick(cx);
            if operations.take_due_shutdown(cx) {
                consensus.terminate(cx)?;
            }
            operations.send_backlogs(cx)
        }
        Event::Persisted(id) => consensus.persisted(cx, id),
        Event::Computed(result) => operations.computed(cx, result),
        Event::PeerConnected { peer, features } => {
            consensus.peer_connected(cx, &peer, features)?;
            operations.peer_connected(cx, &peer);
            Ok(())
        }
        Event::PeerDown { peer, refused } => consensus.peer_down(cx, &peer, refused),
        Event::PeerMessage { peer, message } => route_peer(cx, consensus, operations, &peer, *message, None),
        Event::PeerCommand { peer, message, parsed } => {
            route_peer(cx, consensus, operations, &peer, *message, Some(parsed))
        }
        Event::ClientOpened { session, client } => {
            operations.client_opened(cx, session, *client);
            Ok(())
        }
        Event::ClientMessage { session, message } => operations.client_message(cx, session, *message, None),
        Event::ClientCommand { session, message, parsed } => {
            operations.client_message(cx, session, *message, Some(parsed))
        }
        Event::ClientAlive { session } => {
            operations.client_alive(cx, session);
            Ok(())
        }
        Event::ClientClosed { session } => {
            operations.client_closed(cx, session);
            Ok(())
        }
        Event::Mgr { connection, event } => {
            operations.mgr_event(cx, connection, event);
            Ok(())
        }
        Event::DaemonProbed { gid, addrs, result } => {
            operations.daemon_probed(cx, gid, &addrs, result);
            Ok(())
        }
        Event::LeasesProbed(replies) => {
            operations.leases_probed(cx, &replies);
            Ok(())
        }
        Event::HostProbed { ip, silence } => {
            operations.host_probed(cx, ip, silence);
            Ok(())
        }
        Event::GlobalIdRequested { request } => {
            operations.request_global_id(cx, request);
            Ok(())
        }
        Event::Admin { request, command } => operations.admin(cx, request, command),
        Event::Disk(disk) => {
            operations.set_disk_usage(cx, disk);
            consensus.set_disk_full(cx, operations.is_disk_full())
        }
        Event::LocalCheck { code, check } => {
            operations.set_local_check(cx, code, check);
            Ok(())
        }
        Event::ReadsHung(is_hung) => consensus.set_reads_hung(cx, is_hung),
        Event::Settings(config) => {
            consensus.set_config(cx, &config);
            operations.set_config(cx, &config);
            Ok(())
        }
        Event::Terminate if operations.delay_shutdown(cx) => Ok(()),
        Event::Terminate => consensus.terminate(cx),
    }
}

fn route_peer(
    cx: &mut Cx<'_>,
    consensus: &mut Consensus,
    operations: &mut Operations,
    peer: &AddrVec,
    message: Envelope,
    parsed: Option<Box<Parsed>>,
) -> Result<(), Halt> {
    operations.record_lease_ack_features(cx, peer, &message.message);
    operations.record_peer_clock(cx, peer, &message.message);
    let Some(message) = consensus.handle_peer(cx, peer, message)? else { return Ok(()) };
    if let Some(message) = operations.peer_message(cx, peer, message, parsed)? {
        cx.out.log(
            Level::Debug,
            format!("ignored message {} from the monitor at {peer}", message.message.kind()),
        );
    }
    Ok(())
}

/// Passes pending work between consensus and operations until both are idle.
fn run_until_idle(
    cx: &mut Cx<'_>,
    consensus: &mut Consensus,
    operations: &mut Operations,
    proposed: &mut bool,
) -> Result<(), Halt> {
    loop {
        let outcomes = consensus.take_outcomes();
        // The outcomes make the services load everything that the store has.
        let (committed, applied) = (consensus.last_committed(), consensus.last_applied());
        operations.set_log_position(LogPosition { committed, applied });
        let mut busy = !outcomes.is_empty();
        for outcome in outcomes {
            apply(cx, consensus, operations, proposed, outcome)?;
        }
        if operations.needs_read() {
            let id = consensus.request_read(cx)?;
            operations.read_requested(id);
            busy = true;
        }
        if let Some(features) = operations.take_feature_map() {
            consensus.set_feature_map(features);
        }
        for command in operations.take_consensus_commands() {
            consensus.execute(cx, command)?;
            busy = true;
        }
        busy |= consensus.propose_fence(cx, crate::restore::finish)?;
        if consensus.can_propose() {
            let last = consensus.last_committed().0;
            let lag = |(name, has): (&str, Version)| (name.to_owned(), last.saturating_sub(has.0));
            operations.set_follower_lags(consensus.following_learners().map(lag).collect());
            operations.set_scrubbing(consensus.is_scrubbing());
        }
        if consensus.can_propose()
            && !operations.should_delay_batch(cx.now)
            && let Some(value) = operations.take_proposal(cx)?
        {
            *proposed = true;
            consensus.propose(cx, value)?;
            busy = true;
        }
        // A prepared operation may need a confirmed read or a consensus command instead of a value.
        busy |= operations.needs_read() || operations.has_consensus_commands();
        if !busy {
            consensus.store_features(cx, operations.monmap())?;
            operations.release_replies(cx);
            operations.set_disk_hung(cx, consensus.is_disk_hung());
            operations.publish(cx, consensus);
            if consensus.is_leaving() {
                consensus.set_replies_pending(operations.has_pending_forwards())?;
            }
            return Ok(());
        }
    }
}

fn apply(
    cx: &mut Cx<'_>,
    consensus: &mut Consensus,
    operations: &mut Operations,
    proposed: &mut bool,
    outcome: Outcome,
) -> Result<(), Halt> {
    match outcome {
        Outcome::QuorumFormed(view) => {
            *proposed = false;
            operations.learn_members(consensus.monmap());
            operations.quorum_formed(cx, &view)
        }
        Outcome::ElectionCalled => {
            operations.election_called(cx);
            Ok(())
        }
        Outcome::QuorumChanged(view) => {
            operations.quorum_changed(cx, &view);
            Ok(())
        }
        Outcome::QuorumLost => {
            *proposed = false;
            operations.quorum_lost(cx);
            Ok(())
        }
        Outcome::Committed { .. } => {
            operations.refresh(cx)?;
            if std::mem::take(proposed) {
                operations.committed(cx);
                if let Some(interval) = consensus.value_interval() {
                    operations.delay_batch_until(cx.now.mono + interval);
                }
            }
            consensus.set_paused(cx, operations.is_paused())?;
            consensus.set_monmap(cx, operations.monmap(), operations.learners())
        }
        Outcome::StoreReplaced { anew } => {
            operations.forget_maps(anew);
            operations.refresh(cx)?;
            consensus.set_paused(cx, operations.is_paused())?;
            consensus.set_monmap(cx, operations.monmap(), operations.learners())
        }
        Outcome::ReadReady(id) => operations.read_ready(cx, id),
        Outcome::Scrubbed(report) => {
            operations.scrubbed(cx, &report);
            Ok(())
        }
    }
}

//! The event loop: passes events to the core and executes its effects. It makes no decisions.
//!
//! ```text
//!  inbox --> Monitor::handle --> effects --> DurabilityQueue --> network, store writer, replies, snapshots
//!    ^                                         ^
//!    +-- Persisted <-- store writer            +-- opens when a write is persisted
//! ```

pub(crate) mod clock;
pub(crate) mod cluster_log;
pub(crate) mod damage;
pub(crate) mod fairness;
pub(crate) mod feed;
pub mod handle;
pub(crate) mod jobs;
pub(crate) mod latency;
pub(crate) mod polling;
pub(crate) mod queue;
pub(crate) mod requests;
pub(crate) mod storage;
pub(crate) mod watchdog;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use mon_cephx::server::AuthView;
use mon_core::consensus::Role;
use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::{CommandReply, Effect, Halt, KvVersion, Level, ReplyTarget};
use mon_core::event::Event;
use mon_core::mgr_client::MgrEffect;
use mon_core::monitor::Monitor;
use mon_core::status::Status;
use mon_types::log::LogEntry;
use mon_types::message::{MCommandReply, MMgrReport, Message};
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::{debug, error, info, warn};

use crate::admin::counters::Readings;
use crate::admin::process::{self, Process};
use crate::engine::clock::Clock;
use crate::engine::cluster_log::ClusterLogQueue;
use crate::engine::fairness::Fairness;
use crate::engine::feed::Feed;
use crate::engine::jobs::Jobs;
use crate::engine::latency::Latencies;
use crate::engine::polling::Polling;
use crate::engine::queue::EventReceiver;
use crate::engine::requests::Requests;
use crate::engine::storage::Storage;
use crate::engine::watchdog::{Progress, WatchedReads};
use crate::net::NetHandle;

/// How long `log flush` and `log reopen` wait for the log outputs.
const LOG_FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// The core, and the components that execute its effects.
pub struct Engine {
    pub monitor: Monitor,
    pub storage: Storage,
    pub jobs: Jobs,
    pub net: NetHandle,
    pub requests: Requests,
    pub clock: Clock,
    pub publishers: Publishers,
    pub latencies: Latencies,
    pub polling: Polling,
    pub fairness: Fairness,
    pub process: Process,
    pub durability: DurabilityQueue,
    pub progress: Arc<Progress>,
    pub halt: Option<Halt>,
}

/// Snapshots and streams that the core publishes for the rest of the process.
pub struct Publishers {
    pub auth: Arc<ArcSwap<AuthView>>,
    pub status: watch::Sender<Arc<Status>>,
    pub kv: Arc<Feed<KvVersion>>,
    pub log: Arc<Feed<LogEntry>>,
    pub history: Arc<crate::http::history::History>,
    pub log_file: ClusterLogQueue,
}

impl Engine {
    /// Runs until the core halts. When this returns, all earlier effects have been executed and written.
    pub async fn run(mut self, mut events: EventReceiver) -> Halt {
        let halt = self.run_until_halt(&mut events).await;
        drop(self.storage);
        halt
    }

    async fn run_until_halt(&mut self, events: &mut EventReceiver) -> Halt {
        self.feed(Event::Started);
        loop {
            if let Some(halt) = self.halt.take() {
                return halt;
            }
            self.fairness.rest().await;
            if self.fairness.take_deadline_check() && self.is_leader_overdue() {
                self.feed(Event::Deadline);
                continue;
            }
            if self.storage.can_show_next() {
                // A commit usually arrives with the next proposal. The disk writes that while the services read the
                // commit.
                if let Some(event) = events.try_peer() {
                    self.feed(event);
                }
                if let Some(id) = self.storage.show_next() {
                    self.feed(Event::Persisted(id));
                }
                continue;
            }
            // Yield to the connection tasks even while events keep arriving.
            tokio::task::consume_budget().await;
            // These events need no deadline check, and they are the majority on a leader.
            if let Some(event) = events.try_urgent() {
                self.dispatch(event);
                continue;
            }
            let core_deadline = self.monitor.next_deadline().map(|at| self.clock.instant(at));
            let deadline = [core_deadline, self.storage.wake_at(), self.publishers.log_file.due()]
                .into_iter()
                .flatten()
                .min();
            match self.next_event(events, deadline).await {
                Some(event) => self.dispatch(event),
                None if deadline == core_deadline => self.feed(Event::Deadline),
                None => {
                    self.storage.wake_writer();
                    self.publishers.log_file.flush();
                }
            }
        }
    }

    /// A peon's deadline always waits for queued events, because one of them may be the heartbeat that cancels it.
    fn is_leader_overdue(&self) -> bool {
        self.monitor.consensus().role() == Role::Leader
            && self.monitor.next_deadline().is_some_and(|at| at <= self.clock.mono())
    }

    fn dispatch(&mut self, event: Event) {
        match event {
            Event::Persisted(id) if !self.storage.advance(id) => {}
            event => self.feed(event),
        }
    }

    async fn next_event(&mut self, events: &mut EventReceiver, deadline: Option<Instant>) -> Option<Event> {
        let start = Instant::now();
        if let Some(event) = events.try_client(start, deadline.filter(|_| !self.fairness.are_clients_first()))
        {
            return Some(event);
        }
        if !events.is_empty() {
            return events.next(deadline).await;
        }
        self.polling.poll_until(start, || !events.is_empty()).await;
        let event = events.next(deadline).await;
        self.polling.record_wait(start.elapsed());
        event
    }

    fn readings(&self) -> Readings {
        let (commit, sync) = self.latencies.metrics().averages();
        Readings {
            status: self.publishers.status.borrow().clone(),
            connections: self.net.counts(),
            commit,
            sync,
        }
    }

    fn apply_mgr_effect(&mut self, effect: MgrEffect) {
        match effect {
            MgrEffect::Connect { connection, addrs } => self.net.set_mgr(Some((connection, addrs))),
            MgrEffect::Disconnect => self.net.set_mgr(None),
            MgrEffect::Send(message) => self.net.send_mgr(message),
            MgrEffect::Open { name } => self.net.send_mgr(self.process.mgr_open(name)),
            MgrEffect::Report { name, priority_min, slow_ops } => {
                let readings = self.readings();
                let report = self.process.mgr_report(name, priority_min, &readings);
                self.net.send_mgr(MMgrReport { health_metrics: vec![slow_ops], ..report });
            }
        }
    }

    /// Replies once the logs have written their queued lines.
    fn reply_after_flush(&self, asker: ReplyTarget, reply: CommandReply) {
        let (requests, net, logs) = (self.requests.clone(), self.net.clone(), self.process.logs().clone());
        tokio::task::spawn_blocking(move || {
            let code = -rustix::io::Errno::TIMEDOUT.raw_os_error();
            let reply = match logs.flush_within(LOG_FLUSH_TIMEOUT) {
                true => reply,
                false => {
                    process::error_reply(code, "a log file, stderr, syslog or journald is blocked".into())
                }
            };
            send_reply(&requests, &net, asker, reply);
        });
    }

    /// Compacts the store in the background, and replies when it is done.
    fn compact(&self, asker: ReplyTarget) {
        let (requests, net, start) = (self.requests.clone(), self.net.clone(), Instant::now());
        info!("compacting the store on request");
        self.storage.compact(Box::new(move |compacted| {
            if let Err(error) = compacted {
                let reply = CommandReply {
                    code: -rustix::io::Errno::IO.raw_os_error(),
                    message: format!("compaction failed: {error}"),
                    ..CommandReply::default()
                };
                return send_reply(&requests, &net, asker, reply);
            }
            let took = start.elapsed();
            info!(?took, "compacted the store");
            // Same text as Ceph's, because programs parse the number.
            let output = format!("compacted rocksdb in {:.3} seconds", took.as_secs_f64()).into();
            send_reply(&requests, &net, asker, CommandReply { output, ..CommandReply::default() });
        }));
    }
}

impl Driver for Engine {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        self.halt.is_none().then_some(&mut self.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        let now = self.clock.now();
        let (start, is_deadline) = (self.clock.instant(now.mono), matches!(event, Event::Deadline));
        self.latencies.on_event(start, &event);
        self.progress.step();
        self.monitor.handle(now, &WatchedReads(self.storage.view(), &self.progress), event);
        let end = Instant::now();
        self.latencies.on_turn_end(end);
        self.fairness.record_turn(start, end, is_deadline);

        let consensus = self.monitor.consensus();
        self.latencies.on_paxos_progress(consensus.in_flight(), consensus.last_committed());
        self.monitor.effects().collect()
    }

    fn execute_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Persist { id, transaction, sync } => {
                self.storage.write(id, transaction, sync);
                if sync {
                    self.polling.record_sync(Instant::now());
                }
            }
            Effect::Compute(job) => self.jobs.submit(job),
            Effect::Send { to, message, linger, .. } => self.net.send(&to, message, linger),
            Effect::Reply { session, message, .. } => {
                self.latencies.on_reply(session, &message);
                self.net.reply(session, message);
            }
            Effect::CloseSession { session } => self.net.close(session),
            Effect::ClientTimeout { session, timeout } => self.net.set_client_timeout(session, timeout),
            Effect::Peers { rank, peers } => self.net.set_peers(rank, &peers),
            Effect::RenewPeer { peer } => self.net.renew_peer(&peer),
            Effect::Mgr(effect) => self.apply_mgr_effect(*effect),
            Effect::WatchDaemons(watch) => self.net.watch_daemons(watch),
            Effect::ProbeLeases(probes) => self.net.probe_leases(probes),
            Effect::WatchHosts(watch) => self.net.watch_hosts(watch),
            Effect::GlobalId { request, id } => self.requests.complete_global_id(request, id),
            Effect::AdminReply { request, reply } => self.requests.complete_command(request, reply),
            Effect::ProcessCommand { reply_target: asker, command: process::COMPACT, .. } => {
                self.compact(asker)
            }
            Effect::ProcessCommand { reply_target: asker, command, arguments } => {
                // `log flush` and `log reopen` rely on this flush.
                self.publishers.log_file.flush();
                let (readings, start) = (self.readings(), Instant::now());
                let reply = self.process.handle_command(command, &arguments, &readings);
                self.fairness.record_turn(start, Instant::now(), false);
                match command {
                    "log flush" | "log reopen" => self.reply_after_flush(asker, reply),
                    _ => send_reply(&self.requests, &self.net, asker, reply),
                }
            }
            Effect::PublishAuth(view) => self.publishers.auth.store(view),
            Effect::RequireFeatures(features) => self.net.require_features(features),
            Effect::PublishStatus(status) => {
                self.net.set_status(status.clone());
                self.publishers.status.send_replace(status);
            }
            Effect::PublishOptions(options) => {
                self.publishers.log_file.flush();
                self.process.apply_database(options);
            }
            Effect::ClusterLog(entries) => {
                self.publishers.log.push_lines(&entries);
                self.publishers.history.add_log(&entries);
                self.publishers.log_file.add(entries);
            }
            Effect::KvChanged(versions) => self.publishers.kv.push_versions(versions),
            Effect::Log(Level::Debug, text) => debug!("{text}"),
            Effect::Log(Level::Info, text) => info!("{text}"),
            Effect::Log(Level::Warn, text) => warn!("{text}"),
            Effect::Log(Level::Error, text) => error!("{text}"),
            Effect::KeepCopy => match self.storage.keep_copy() {
                Ok(path) => warn!(
                    "a copy of the previous store is kept as {path}; remove it when it is no longer needed"
                ),
                Err(error) => self.halt = Some(Halt::StoreDamaged(error)),
            },
            Effect::Halt(halt) => self.halt = Some(halt),
        }
    }
}

fn send_reply(requests: &Requests, net: &NetHandle, asker: ReplyTarget, reply: CommandReply) {
    match asker {
        ReplyTarget::Request(request) => requests.complete_command(request, reply),
        ReplyTarget::Client { session, tid } => {
            net.reply(session, Message::from(MCommandReply::from(reply)).with_tid(tid));
        }
    }
}

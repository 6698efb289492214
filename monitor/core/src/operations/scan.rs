//! Reads of any number of store keys, such as `config-key dump` and `log last`.
//!
//! Each is first tried in the event loop, because most are small. One that exceeds the budget of a turn is repeated in
//! a job, one job at a time. The job starts after a synced write, so its store has every commit that the core has seen.

use std::collections::BTreeSet;

use mon_types::id::Version;
use mon_types::kv::KvRead;

use super::Operations;
use super::fair_queue::{FairQueue, Lane};
use super::operation::{Operation, Origin};
use crate::budget::{MeteredStore, TURN_WORK};
use crate::consensus::sync::make_durable;
use crate::cx::Cx;
use crate::effect::{CommandReply, Effect, Halt};
use crate::event::SessionId;
use crate::job::{Computed, Job, Scanned};
use crate::service::owned_view::OwnedView;
use crate::service::request::{Answer, Call, Failure, rejection_to_reply};
use crate::service::{View, topic};

/// A job reads again if a trim has overtaken it.
const ATTEMPTS: usize = 5;

#[derive(Debug, Default)]
pub(super) struct Scans {
    queue: FairQueue<Scan>,
    /// The subscriptions in the queue.
    subscriptions: BTreeSet<(SessionId, String)>,
    is_job_running: bool,
    /// The scan of that job, unless it was canceled.
    running: Option<Scan>,
}

#[derive(Debug)]
enum Scan {
    Command(Box<Operation>, RunScan),
    /// A subscription that needs all config keys with a prefix.
    Subscription(SessionId, String),
}

type RunScan = fn(&View<'_>, &Call) -> Result<CommandReply, Failure>;
type Reader = Box<dyn Fn(&View<'_>) -> Result<Scanned, Halt> + Send + Sync>;

impl Scans {
    pub(super) fn has_subscriber(&self, id: SessionId) -> bool {
        self.subscriptions.range((id, String::new())..).next().is_some_and(|(next, _)| *next == id)
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.running.iter().chain(self.queue.iter()).filter_map(|scan| match scan {
            Scan::Command(operation, _) => Some(&**operation),
            Scan::Subscription(..) => None,
        })
    }

    /// Cancels all scans, because a sync may replace the store. Returns the commands, to be submitted again.
    pub(super) fn cancel(&mut self) -> impl Iterator<Item = Operation> {
        self.subscriptions.clear();
        self.running.take().into_iter().chain(self.queue.take_all()).filter_map(|scan| match scan {
            Scan::Command(operation, _) => Some(*operation),
            Scan::Subscription(..) => None,
        })
    }
}

impl Operations {
    pub(super) fn scan_command(
        &mut self,
        cx: &mut Cx<'_>,
        operation: Operation,
        run: RunScan,
    ) -> Result<(), Halt> {
        let (lane, is_local) = (Lane::of(&operation.requester), matches!(operation.origin, Origin::Admin(_)));
        let scan = Scan::Command(operation.into(), run);
        // A client with a backlog of large scans would waste a turn on each attempt.
        if self.scans.queue.has(lane) && !is_local {
            self.scans.queue.push(lane, scan);
            return Ok(());
        }
        self.scan(cx, lane, scan)
    }

    pub(super) fn scan_subscription(
        &mut self,
        cx: &mut Cx<'_>,
        id: SessionId,
        name: &str,
    ) -> Result<(), Halt> {
        let lane = self.state.sessions.find(id).map_or(Lane::OWN, |session| Lane::of(&session.requester));
        match self.scans.subscriptions.insert((id, name.into())) {
            true => self.scan(cx, lane, Scan::Subscription(id, name.into())),
            false => Ok(()),
        }
    }

    fn scan(&mut self, cx: &mut Cx<'_>, lane: Lane, scan: Scan) -> Result<(), Halt> {
        // Otherwise each of many sessions with a large scan would waste a turn on its attempt.
        let work_max = if self.scans.is_job_running { TURN_WORK / 16 } else { TURN_WORK };
        let store = MeteredStore::with_limit(cx.store, work_max);
        let result = self.read_inline(cx, &store, &scan);
        if store.is_exceeded() {
            self.scans.queue.push(lane, scan);
            self.start_scan(cx);
        } else {
            self.complete_scan(cx, scan, result?);
        }
        Ok(())
    }

    /// Handles the result of the job, and starts the next one.
    pub(super) fn finish_scan(&mut self, cx: &mut Cx<'_>, result: Option<Scanned>) -> Result<(), Halt> {
        self.scans.is_job_running = false;
        if let Some(scan) = self.scans.running.take() {
            // Only a read in the event loop can prove damage.
            let result = if result.is_some() { result } else { self.read_inline(cx, cx.store, &scan)? };
            let is_subscription = matches!(scan, Scan::Subscription(..));
            self.complete_scan(cx, scan, result);
            if is_subscription {
                self.send_digests(cx);
            }
        }
        self.start_scan(cx);
        Ok(())
    }

    fn start_scan(&mut self, cx: &mut Cx<'_>) {
        while !self.scans.is_job_running
            && let Some(scan) = self.scans.queue.pop()
        {
            let Some(read) = self.reader(&scan) else {
                self.complete_scan(cx, scan, None);
                continue;
            };
            let view = OwnedView::new(&self.state.read(cx).view);
            let mut job = Job::store_read(move |store| {
                Computed::Scanned((0..ATTEMPTS).find_map(|_| read(&view.with_store(store)).ok()))
            });
            job.after = make_durable(cx);
            cx.out.push(Effect::Compute(job));
            self.scans.running = Some(scan);
            self.scans.is_job_running = true;
        }
    }

    fn read_inline(&self, cx: &Cx<'_>, store: &dyn KvRead, scan: &Scan) -> Result<Option<Scanned>, Halt> {
        self.reader(scan).map(|read| read(&View { store, ..self.state.read(cx).view })).transpose()
    }

    /// Returns the function that does a scan, or `None` if its session is closed.
    fn reader(&self, scan: &Scan) -> Option<Reader> {
        Some(match scan {
            Scan::Command(operation, run) => {
                let (call, run) =
                    (operation.call.clone().filter(|_| self.has_waiting_requester(operation))?, *run);
                Box::new(move |view| {
                    let reply = rejection_to_reply(run(view, &call), |rejection| rejection)?;
                    Ok(Scanned::Reply(call.formatted(reply)))
                })
            }
            Scan::Subscription(id, name) => {
                let (session, name) = (self.state.sessions.find(*id)?.clone(), name.clone());
                let update = topic(&name)?.1.update;
                Box::new(move |view| update(view, &session, &name, Version(0)).map(Scanned::Update))
            }
        })
    }

    fn complete_scan(&mut self, cx: &mut Cx<'_>, scan: Scan, result: Option<Scanned>) {
        match (scan, result) {
            (Scan::Command(operation, _), Some(Scanned::Reply(reply))) => {
                self.deliver_formatted(cx, *operation, reply);
            }
            (Scan::Command(..), _) => {}
            (Scan::Subscription(id, name), result) => {
                if let Some(Scanned::Update(messages)) = result {
                    self.send_update(cx, id, &name, messages);
                }
                self.scans.subscriptions.remove(&(id, name));
            }
        }
    }

    /// Delivers a reply that already has the requested format.
    pub(super) fn deliver_formatted(&mut self, cx: &mut Cx<'_>, operation: Operation, reply: CommandReply) {
        let answer = Answer::Command(reply);
        self.record_completion(cx, &operation, &answer);
        self.send_reply(cx, &Operation { call: None, ..operation }, answer);
    }
}

//! Reads, which are served from committed state as soon as it is confirmed to be current.

use std::collections::{BTreeMap, VecDeque};

use mon_types::message::Message;

use super::Operations;
use super::fair_queue::{FairQueue, Lane};
use super::operation::Operation;
use crate::budget::{ITEM_WORK, MeteredStore, TURN_WORK, Task, message_bytes};
use crate::cx::Cx;
use crate::effect::{Effect, Halt};
use crate::quorum::ReadId;
use crate::service::auth;
use crate::service::request::Answer;

/// The operations that wait for a confirmed read.
#[derive(Debug, Default)]
pub(super) struct Reads {
    unrequested: Vec<Waiting>,
    requested: BTreeMap<ReadId, Vec<Waiting>>,
    /// Confirmed reads that wait for a turn with budget left.
    confirmed: FairQueue<Waiting>,
    /// The read whose reply a job is computing. Only one runs at a time, as each may take many megabytes.
    pub(super) computing: Option<Operation>,
    /// Confirmed reads that wait for the running job.
    pub(super) long: FairQueue<Operation>,
    /// Confirmed `MMonGetOSDMap` requests that wait for a job to read their maps.
    pub(super) osdmaps: VecDeque<Operation>,
    /// Further such requests, which wait for their turn.
    pub(super) later_osdmaps: FairQueue<Operation>,
}

#[derive(Debug)]
enum Waiting {
    /// A read, answered from the state when the read is confirmed.
    Query(Box<Operation>),
    /// A write that changes nothing. Its reply is valid if this monitor is still the leader.
    Answered(Box<Operation>, Answer),
    /// A check whether the values that were in flight when the quorum was lost are in the store.
    Uncertain,
}

impl Waiting {
    fn operation(&self) -> Option<&Operation> {
        match self {
            Self::Query(operation) | Self::Answered(operation, _) => Some(operation),
            Self::Uncertain => None,
        }
    }
}

impl Reads {
    pub(super) fn query(&mut self, operation: Operation) {
        self.unrequested.push(Waiting::Query(Box::new(operation)));
    }

    pub(super) fn answered(&mut self, operation: Operation, answer: Answer) {
        self.unrequested.push(Waiting::Answered(Box::new(operation), answer));
    }

    pub(super) fn check_uncertain(&mut self) {
        self.unrequested.push(Waiting::Uncertain);
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        let unconfirmed = self
            .confirmed
            .iter()
            .chain(self.requested.values().flatten())
            .chain(&self.unrequested)
            .filter_map(Waiting::operation);
        self.computing
            .iter()
            .chain(self.long.iter())
            .chain(&self.osdmaps)
            .chain(self.later_osdmaps.iter())
            .chain(unconfirmed)
    }

    /// Removes all operations that have not read the state yet, to be submitted again.
    pub(super) fn take_all(&mut self) -> Vec<Operation> {
        let requested = std::mem::take(&mut self.requested).into_values().flatten();
        self.confirmed
            .take_all()
            .chain(requested)
            .chain(std::mem::take(&mut self.unrequested))
            .filter_map(|waiting| match waiting {
                Waiting::Query(operation) | Waiting::Answered(operation, _) => Some(*operation),
                Waiting::Uncertain => None,
            })
            .chain(self.long.take_all())
            .chain(self.osdmaps.drain(..))
            .chain(self.later_osdmaps.take_all())
            .collect()
    }
}

impl Operations {
    /// Returns whether an operation waits for a read that was not requested yet. Before the first value there is no
    /// state to read, as in Ceph (`PaxosService::is_readable`).
    #[must_use]
    pub fn needs_read(&self) -> bool {
        self.state.quorum.is_some()
            && !self.reads.unrequested.is_empty()
            && self.state.maps.monmap.versions.last.0 > 0
    }

    /// Records that a read was requested. It serves all operations that have arrived so far.
    pub fn read_requested(&mut self, id: ReadId) {
        let fresh = std::mem::take(&mut self.reads.unrequested);
        self.reads.requested.entry(id).or_default().extend(fresh);
    }

    /// Serves the operations that waited for this confirmed read or an earlier one.
    ///
    /// # Errors
    /// When the store is damaged.
    pub fn read_ready(&mut self, cx: &mut Cx<'_>, id: ReadId) -> Result<(), Halt> {
        let later = self.reads.requested.split_off(&ReadId(id.0 + 1));
        let ready = std::mem::replace(&mut self.reads.requested, later);
        auth::read_confirmed(&mut self.state.local_context(cx));
        for waiting in ready.into_values().flatten() {
            let lane = waiting.operation().map_or(Lane::OWN, |operation| Lane::of(&operation.requester));
            self.reads.confirmed.push(lane, waiting);
        }
        self.serve_reads(cx)
    }

    /// Serves confirmed reads, one of each requester in turn, as far as the budget of the turn allows.
    pub(super) fn serve_reads(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        while !cx.out.budget.is_spent(Task::Read)
            && let Some(waiting) = self.reads.confirmed.pop()
        {
            let (store, before) = (MeteredStore::new(cx.store), cx.out.pending().len());
            let cx = &mut Cx { now: cx.now, store: &store, out: cx.out };
            let mut work = ITEM_WORK;
            match waiting {
                Waiting::Query(operation) if !self.has_waiting_requester(&operation) => {}
                Waiting::Query(operation) => {
                    work += self.read_work(&operation);
                    self.audit_read(cx, &operation);
                    self.query(cx, *operation)?;
                }
                Waiting::Answered(operation, answer) => self.deliver_after_updates(cx, *operation, answer),
                Waiting::Uncertain => self.resolve_uncertain(cx)?,
            }
            let output: usize = cx.out.pending()[before..].iter().map(reply_bytes).sum();
            cx.out.budget.charge(Task::Read, work + store.work() + 8 * output);
        }
        if self.reads.confirmed.len() > 0 {
            self.resume_at = Some(cx.now.mono);
        }
        Ok(())
    }

    /// Estimates the work of a read, besides that for its keys and its output.
    fn read_work(&self, operation: &Operation) -> usize {
        let maps = &self.state.maps;
        let work = match (&operation.call, &operation.message) {
            // Most commands summarize a map, with far more work than output.
            (Some(call), _) if !call.name().starts_with("config-key") => {
                let services = maps.mgrstat.stat.service_map.services.values();
                let gateways: usize = services.map(|service| service.daemons.len()).sum();
                32 * (ITEM_WORK + maps.osd.map.osds.len() + 4 * gateways)
            }
            // The store keeps these keys next to the OSD maps, and may have to load a block with one.
            (None, Message::GetPurgedSnaps(_)) => TURN_WORK / 32,
            _ => 0,
        };
        work + operation.reserved_bytes()
    }
}

fn reply_bytes(effect: &Effect) -> usize {
    match effect {
        Effect::Reply { message, .. } | Effect::Send { message, .. } => message_bytes(&message.message),
        Effect::AdminReply { reply, .. } => reply.output.len(),
        _ => 0,
    }
}

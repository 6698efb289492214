//! Reads, which are served from committed state as soon as it is confirmed to be current.

use std::collections::{BTreeMap, VecDeque};

use super::Operations;
use super::operation::Operation;
use crate::cx::Cx;
use crate::effect::Halt;
use crate::quorum::ReadId;
use crate::service::auth;
use crate::service::request::Answer;

/// The operations that wait for a confirmed read.
#[derive(Debug, Default)]
pub(super) struct Reads {
    unrequested: Vec<Waiting>,
    requested: BTreeMap<ReadId, Vec<Waiting>>,
    /// The read whose reply a job is computing. Only one runs at a time, as each may take many megabytes.
    pub(super) computing: Option<Operation>,
    /// Confirmed reads that wait for the running job.
    pub(super) long: VecDeque<Operation>,
    /// Confirmed `MMonGetOSDMap` requests that wait for a job to read their maps.
    pub(super) osdmaps: VecDeque<Operation>,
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

    pub(super) fn count(&self) -> usize {
        self.unrequested.len()
            + self.long.len()
            + self.osdmaps.len()
            + self.requested.values().map(Vec::len).sum::<usize>()
    }

    pub(super) fn operations(&self) -> impl Iterator<Item = &Operation> {
        let unconfirmed =
            self.requested.values().flatten().chain(&self.unrequested).filter_map(|waiting| match waiting {
                Waiting::Query(operation) | Waiting::Answered(operation, _) => Some(&**operation),
                Waiting::Uncertain => None,
            });
        self.computing.iter().chain(&self.long).chain(&self.osdmaps).chain(unconfirmed)
    }

    /// Removes all operations that have not read the state yet, to be submitted again.
    pub(super) fn take_all(&mut self) -> Vec<Operation> {
        let requested = std::mem::take(&mut self.requested).into_values().flatten();
        requested
            .chain(std::mem::take(&mut self.unrequested))
            .filter_map(|waiting| match waiting {
                Waiting::Query(operation) | Waiting::Answered(operation, _) => Some(*operation),
                Waiting::Uncertain => None,
            })
            .chain(self.long.drain(..))
            .chain(self.osdmaps.drain(..))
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
            match waiting {
                Waiting::Query(operation) => {
                    self.audit_read(cx, &operation);
                    self.query(cx, *operation)?;
                }
                Waiting::Answered(operation, answer) => self.deliver(cx, &operation, answer),
                Waiting::Uncertain => self.resolve_uncertain(cx)?,
            }
        }
        Ok(())
    }
}

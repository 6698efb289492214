//! The interface between the simulated world and the core. There are two implementations: the whole monitor, and the
//! consensus with registers instead of services.

use std::time::Duration;

use mon_core::config::Config;
use mon_core::config::Identity;
use mon_core::consensus::Consensus;
use mon_core::effect::{CommandReply, Effect, Halt};
use mon_core::event::{Event, RequestId};
use mon_core::now::Now;
use mon_core::operations::Operations;
use mon_core::quorum::ConsensusCommand;
use mon_types::addr::AddrVec;
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;

use crate::history::{Action, Key, Outcome};

/// A request to a process from the simulator itself.
#[derive(Debug, Clone)]
pub enum Request {
    /// A client's operation.
    Client(Key, Action),
    /// A change of the monmap.
    Members(Change),
    /// A consensus command.
    Consensus(ConsensusCommand),
    /// Any other command, for processes with services.
    Command(serde_json::Value),
}

/// A membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Add(String, AddrVec),
    Remove(String),
    Replace(String, (String, AddrVec)),
    Follow(String, AddrVec),
    Unfollow(String),
}

/// A monitor's process.
pub trait Process: Sized {
    /// Whether there are services. Then clients have sessions, values are checked, only learners replace members, and
    /// swaps use revisions instead of values.
    const SERVICES: bool = false;

    /// Returns the initial content of a store, as `mkfs` writes it.
    fn mkfs(monmap: &MonMap) -> Transaction;

    /// Starts from the content of a store.
    ///
    /// # Errors
    /// If the store cannot be used.
    fn boot(identity: Identity, config: Config, seed: [u8; 32], store: &dyn KvRead) -> Result<Self, Halt>;

    /// Handles an event.
    fn handle(&mut self, now: Now, store: &dyn KvRead, event: Event);

    /// Handles a request. The reply is an [`Effect::AdminReply`].
    fn handle_request(&mut self, now: Now, store: &dyn KvRead, id: RequestId, request: Request);

    /// Returns the outcome that a reply implies, or `None` if the operation certainly never happens.
    fn outcome(action: Action, reply: &CommandReply) -> Option<Outcome>;

    /// Returns the effects since the last call, in order.
    fn effects(&mut self) -> Vec<Effect>;

    /// Returns when the next timer is due.
    fn next_deadline(&self) -> Option<Duration>;

    fn consensus(&self) -> &Consensus;

    /// Returns the services, if there are any.
    fn services(&self) -> Option<&Operations> {
        None
    }
}

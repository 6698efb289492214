//! Sessionless clients. Each sends one request at a time, to any member, and records the reply.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::history::{Action, History, Key, Operation, Outcome, Value};

#[derive(Debug)]
pub struct Clients {
    clients: Vec<Client>,
    /// The client that waits for each request.
    waiting: BTreeMap<u64, usize>,
    next_value: u64,
    keys: u64,
    /// Whether they may compare-and-swap by value.
    swaps: bool,
    /// Finished operations.
    pub history: History,
}

#[derive(Debug, Default)]
struct Client {
    open: Option<(u64, Operation)>,
    /// The last value seen in each register, for compare-and-swap.
    seen: BTreeMap<Key, Option<Value>>,
    /// The monitor that this client uses.
    node: usize,
}

impl Clients {
    #[must_use]
    pub fn new(count: usize, keys: u64, swaps: bool) -> Self {
        let clients = (0..count).map(|_| Client::default()).collect();
        Self { clients, waiting: BTreeMap::new(), next_value: 0, keys, swaps, history: History::default() }
    }

    /// Returns a value that was never written before.
    pub fn fresh_value(&mut self) -> Value {
        self.next_value += 1;
        Value(self.next_value)
    }

    /// Picks a client's next operation and its target node. The client abandons any earlier request.
    pub fn begin(
        &mut self,
        client: usize,
        request: u64,
        now: Duration,
        nodes: usize,
        leader: Option<usize>,
        rng: &mut ChaCha8Rng,
    ) -> (usize, Key, Action) {
        self.abandon(client);
        let key = Key(rng.random_range(0..self.keys));
        let value = self.fresh_value();
        let this = &mut self.clients[client];
        // Most writes go to the leader, reads to any member.
        let action = match rng.random_range(0..10) {
            0..4 => Action::Write(value),
            4..6 if self.swaps => Action::Swap(this.seen.get(&key).copied().flatten(), value),
            _ => Action::Read,
        };
        let anywhere = rng.random_range(0..nodes);
        this.node = match (action, leader) {
            (Action::Read, Some(leader)) if rng.random_bool(0.3) => leader,
            (Action::Write(_) | Action::Swap(..), Some(leader)) if rng.random_bool(0.9) => leader,
            _ => anywhere,
        };
        let operation = Operation {
            client,
            key,
            action,
            invoked: now,
            returned: Duration::MAX,
            outcome: Outcome::Unknown,
        };
        this.open = Some((request, operation));
        self.waiting.insert(request, client);
        (this.node, key, action)
    }

    /// Makes a client wait for a request that was sent elsewhere.
    pub fn expect(&mut self, client: usize, request: u64, now: Duration, key: Key, action: Action) {
        self.abandon(client);
        let outcome = Outcome::Unknown;
        let operation = Operation { client, key, action, invoked: now, returned: Duration::MAX, outcome };
        self.clients[client].open = Some((request, operation));
        self.waiting.insert(request, client);
    }

    #[must_use]
    pub fn open(&self, request: u64) -> Option<&Operation> {
        let client = *self.waiting.get(&request)?;
        self.clients[client].open.as_ref().map(|(_, operation)| operation)
    }

    /// Handles a reply. `outcome` is `None` if the operation certainly never happened. Returns the client.
    pub fn handle_reply(&mut self, request: u64, now: Duration, outcome: Option<Outcome>) -> Option<usize> {
        let client = self.waiting.remove(&request)?;
        let (_, mut operation) = self.clients[client].open.take()?;
        let Some(outcome) = outcome else { return Some(client) };
        operation.returned = now;
        operation.outcome = outcome;
        let seen = match (operation.action, outcome) {
            (Action::Write(value), Outcome::Written) => Some(Some(value)),
            (Action::Swap(expected, value), Outcome::Held(held)) if expected == held => Some(Some(value)),
            (_, Outcome::Held(held)) => Some(held),
            _ => None,
        };
        if let Some(seen) = seen {
            self.clients[client].seen.insert(operation.key, seen);
        }
        self.history.push(operation);
        Some(client)
    }

    /// Abandons a client's request. The operation may still have happened.
    pub fn abandon(&mut self, client: usize) {
        if let Some((request, operation)) = self.clients[client].open.take() {
            self.waiting.remove(&request);
            self.history.push(operation);
        }
    }

    /// Abandons the requests of all clients.
    pub fn abandon_all(&mut self) {
        (0..self.clients.len()).for_each(|client| self.abandon(client));
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.clients.len()
    }

    /// Whether there are no clients.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }
}

//! Interns all member states, messages and ledgers seen so far, and caches the outcome of each event at each member
//! state. A state is a handful of these IDs. A member's behavior does not depend on the others, so the core runs
//! once per member state and event, however many states contain them.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasherDefault, DefaultHasher, Hash, Hasher};
use std::time::Duration;

use mon_core::event::{Event, RequestId};
use mon_types::message::Envelope;

use super::facts::{self, Disk, Facts};
use super::ledger::{Ledger, Values};
use super::member::{Member, StepEffects};
use super::messages;
use super::queues::Queues;
use super::state::MEMBERS_MAX;
use crate::hash::{FastHasher, Map};
use crate::history::{Action, Key, Value};
use crate::node::{addrs, index_of_addrs};
use crate::process::{Change, Request};

/// The ID of an interned member state, message or ledger.
pub(super) type Id = u32;

/// An item in flight on a link.
#[derive(Debug, Clone)]
pub(super) enum Item {
    Message(Box<Envelope>),
    Down,
    Up,
}

/// An event at one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum ModelEvent {
    Arrival(u8, Id),
    Write,
    Timer,
    /// Advances the clock to this time in milliseconds.
    Pass(u32),
    Cut,
    Boot,
    Propose(u8),
    Change(u8, u8),
}

/// The result of an event.
#[derive(Debug, Clone)]
pub(super) struct Outcome {
    pub(super) member: Id,
    pub(super) sends: Box<[(u8, Id)]>,
    pub(super) votes: Box<[(u32, usize)]>,
    /// Whether the ledger must be updated.
    pub(super) updates_ledger: bool,
    pub(super) broken: Option<Box<str>>,
}

/// See the module documentation.
#[derive(Debug)]
pub(super) struct Catalogue {
    /// Member states, each with its facts and the ID of its durable disk state.
    members: Vec<(Member, Facts, Id)>,
    member_ids: HashMap<u128, Id>,
    disks: HashMap<Disk, Id>,
    /// Link items, each with the term that it belongs to.
    items: Vec<(Item, Option<u32>)>,
    item_ids: HashMap<u128, Id>,
    queues: Queues,
    ledgers: Vec<Ledger>,
    ledger_ids: HashMap<u128, Id>,
    outcomes: Vec<Outcome>,
    outcome_ids: Map<(Id, ModelEvent), Id>,
    /// The ledger that follows each ledger and outcome, and the ledgers and disks already checked together.
    next_ledgers: Map<(Id, Id), Id>,
    sound: HashSet<(Id, [Id; MEMBERS_MAX]), BuildHasherDefault<FastHasher>>,
    values: Values,
    pub(super) changes: Vec<Change>,
}

impl Catalogue {
    pub(super) fn new() -> Self {
        let mut catalogue = Self {
            members: Vec::new(),
            member_ids: HashMap::new(),
            disks: HashMap::new(),
            items: Vec::new(),
            item_ids: HashMap::new(),
            queues: Queues::new(),
            ledgers: Vec::new(),
            ledger_ids: HashMap::new(),
            outcomes: Vec::new(),
            outcome_ids: Map::default(),
            next_ledgers: Map::default(),
            sound: HashSet::default(),
            values: Values::new(),
            changes: Vec::new(),
        };
        for item in [Item::Down, Item::Up] {
            catalogue.item(item);
        }
        catalogue
    }

    /// An empty link.
    pub(super) const EMPTY_LINK: Id = Queues::EMPTY;
    pub(super) const DOWN: Id = 0;
    pub(super) const UP: Id = 1;

    /// Clears the cached outcomes, because the core may behave differently from here on.
    pub(super) fn forget_outcomes(&mut self) {
        self.outcomes.clear();
        self.outcome_ids.clear();
        self.next_ledgers.clear();
    }

    /// Returns the number of distinct member states and outcomes.
    pub(super) fn sizes(&self) -> (usize, usize) {
        (self.members.len(), self.outcomes.len())
    }

    pub(super) fn member_of(&self, id: Id) -> &Member {
        &self.members[id as usize].0
    }

    pub(super) fn facts(&self, id: Id) -> &Facts {
        &self.members[id as usize].1
    }

    pub(super) fn member(&mut self, member: Member) -> Id {
        let hash = member.fingerprint();
        if let Some(id) = self.member_ids.get(&hash) {
            return *id;
        }
        let id = self.members.len() as Id;
        let facts = member.facts();
        self.note_values(&member);
        let known = self.disks.len() as Id;
        let disk = *self.disks.entry(facts.durable.clone()).or_insert(known);
        self.members.push((member, facts, disk));
        self.member_ids.insert(hash, id);
        id
    }

    pub(super) fn intern_ledger(&mut self, book: Ledger) -> Id {
        let hash = hash_of(&book);
        if let Some(id) = self.ledger_ids.get(&hash) {
            return *id;
        }
        let id = self.ledgers.len() as Id;
        self.ledgers.push(book);
        self.ledger_ids.insert(hash, id);
        id
    }

    fn item(&mut self, item: Item) -> Id {
        let hash = hash_of(&format!("{item:?}"));
        if let Some(id) = self.item_ids.get(&hash) {
            return *id;
        }
        let id = self.items.len() as Id;
        let term = match &item {
            Item::Message(message) => messages::term(message),
            Item::Down | Item::Up => None,
        };
        self.items.push((item, term));
        self.item_ids.insert(hash, id);
        id
    }

    pub(super) fn queues(&self) -> &Queues {
        &self.queues
    }

    /// Returns the queue with `item` appended.
    pub(super) fn queue_with(&mut self, queue: Id, item: Id) -> Id {
        // An item without a term counts as later than any term.
        let term = self.items[item as usize].1.unwrap_or(u32::MAX);
        self.queues.with(queue, item, term)
    }

    /// Returns the outcome of an event at a member state.
    pub(super) fn outcome(&mut self, member: Id, event: ModelEvent) -> Id {
        if let Some(id) = self.outcome_ids.get(&(member, event)) {
            return *id;
        }
        let outcome = self.compute_outcome(member, event);
        let id = self.outcomes.len() as Id;
        self.outcomes.push(outcome);
        self.outcome_ids.insert((member, event), id);
        id
    }

    pub(super) fn outcome_of(&self, id: Id) -> &Outcome {
        &self.outcomes[id as usize]
    }

    fn compute_outcome(&mut self, id: Id, event: ModelEvent) -> Outcome {
        let mut member = self.member_of(id).clone();
        let done = self.apply_event(&mut member, event);
        let mut votes = Vec::new();
        let mut sends = Vec::new();
        for (to, message) in done.sends {
            let Some(to) = index_of_addrs(&to) else { continue };
            votes.extend(messages::vote(&message).map(|epoch| (epoch, to)));
            sends.push((to as u8, self.item(Item::Message(message))));
        }
        let next = self.member(member);
        let (before, after) = (self.facts(id), self.facts(next));
        let is_news = !votes.is_empty()
            || before.leads != after.leads
            || before.map != after.map
            || before.seen != after.seen
            || before.durable != after.durable;
        let broken = done.broken.or_else(|| after.broken.clone());
        Outcome {
            member: next,
            sends: sends.into(),
            votes: votes.into(),
            updates_ledger: is_news,
            broken: broken.map(String::into_boxed_str),
        }
    }

    fn apply_event(&self, member: &mut Member, event: ModelEvent) -> StepEffects {
        match event {
            ModelEvent::Arrival(from, item) => {
                let peer = addrs(usize::from(from));
                member.handle(match &self.items[item as usize].0 {
                    Item::Message(message) => Event::PeerMessage { peer, message: message.clone() },
                    Item::Down => Event::PeerDown { peer, refused: true },
                    Item::Up => Event::PeerConnected { peer, features: u64::MAX },
                })
            }
            ModelEvent::Write => member.write(),
            ModelEvent::Timer => member.wake(),
            ModelEvent::Pass(until_ms) => member.pass(Duration::from_millis(until_ms.into())),
            ModelEvent::Cut => member.cut(),
            ModelEvent::Boot => member.boot(),
            ModelEvent::Propose(number) => {
                let number = u64::from(number);
                let write = Request::Client(Key(0), Action::Write(Value(number)));
                member.request(RequestId(number), write)
            }
            ModelEvent::Change(number, which) => {
                let change = self.changes[usize::from(which)].clone();
                member.request(RequestId(number.into()), Request::Members(change))
            }
        }
    }

    /// Returns the ledger updated with a step's outcome.
    pub(super) fn update_ledger(&mut self, book: Id, index: usize, outcome: Id) -> Result<Id, String> {
        if let Some(next) = self.next_ledgers.get(&(book, outcome)) {
            return Ok(*next);
        }
        let mut next = self.ledgers[book as usize].clone();
        let Outcome { member, votes, .. } = &self.outcomes[outcome as usize];
        next.record(index, &self.members[*member as usize].1, votes, &self.values)?;
        let next = self.intern_ledger(next);
        self.next_ledgers.insert((book, outcome), next);
        Ok(next)
    }

    /// Checks that every committed value is on enough disks.
    pub(super) fn check_durability(&mut self, book: Id, members: [Id; MEMBERS_MAX]) -> Result<(), String> {
        let disks = members.map(|member| self.members[member as usize].2);
        if !self.sound.contains(&(book, disks)) {
            self.ledgers[book as usize].check_durability(|index| &self.facts(members[index]).durable)?;
            self.sound.insert((book, disks));
        }
        Ok(())
    }

    fn note_values(&mut self, member: &Member) {
        use mon_types::kv::KvRead;
        for (key, value) in member.store().scan("paxos", "", 1000).unwrap_or_default() {
            if key.parse::<u64>().is_ok() {
                self.values.entry(facts::hash(&value)).or_insert(value);
            }
        }
    }
}

/// Returns a 128-bit hash of a value.
pub(super) fn hash_of(thing: &impl Hash) -> u128 {
    let part = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        (salt, thing).hash(&mut hasher);
        u128::from(hasher.finish())
    };
    part(1) << 64 | part(2)
}

//! One member of the model: a process, its disk, its clock.

use std::collections::VecDeque;
use std::fmt::Write;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use mon_core::config::Config;
use mon_core::consensus::Consensus;
use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::{Effect, Halt, WriteId};
use mon_core::event::{Event, RequestId};
use mon_core::now::Now;
use mon_store::{KvStore, MemoryStore};
use mon_types::addr::AddrVec;
use mon_types::kv::{Op, Transaction};
use mon_types::message::Envelope;
use mon_types::monmap::MonMap;
use mon_types::time::UTime;

use super::facts::{Disk, Facts};
use super::messages;
use crate::node::{Clock, Node};
use crate::process::{Process, Request};
use crate::register::Registers;

/// See the module documentation.
#[derive(Debug, Clone)]
pub(super) struct Member {
    index: usize,
    config: Config,
    store: MemoryStore,
    /// `None` once the process has halted or died.
    process: Option<Registers>,
    durability: DurabilityQueue,
    /// Pending writes, and the last completed one.
    writes: VecDeque<(WriteId, Transaction, bool)>,
    persisted: WriteId,
    clock: Duration,
}

/// The effects of a step on other members.
#[derive(Debug, Default)]
pub(super) struct StepEffects {
    /// Messages sent, in order.
    pub(super) sends: Vec<(AddrVec, Box<Envelope>)>,
    /// The violation, if any.
    pub(super) broken: Option<String>,
}

impl Member {
    pub(super) fn new(index: usize, map: &MonMap, config: Config) -> Self {
        let store = MemoryStore::new();
        // A memory store fails only on an injected error.
        let _made = store.apply(&[Registers::mkfs(map)], true);
        Self {
            index,
            config,
            store,
            process: None,
            durability: DurabilityQueue::default(),
            writes: VecDeque::new(),
            persisted: WriteId(0),
            clock: Duration::from_secs(1),
        }
    }

    /// Starts the process from the disk's contents.
    pub(super) fn boot(&mut self) -> StepEffects {
        let identity = Node::<Registers>::new(self.index, Clock::default()).identity;
        let seed = [self.index as u8; 32];
        match Registers::boot(identity, self.config.clone(), seed, &self.store) {
            Ok(process) => {
                self.process = Some(process);
                self.handle(Event::Started)
            }
            Err(halt) => self.stopped(&halt),
        }
    }

    /// Simulates a power loss, which drops writes that were not fsynced.
    pub(super) fn cut(&mut self) -> StepEffects {
        self.process = None;
        self.durability = DurabilityQueue::default();
        self.persisted = WriteId(0);
        self.writes.clear();
        self.store.crash();
        StepEffects::default()
    }

    pub(super) fn handle(&mut self, event: Event) -> StepEffects {
        let mut turn = Turn { member: self, done: StepEffects::default() };
        turn.feed(event);
        turn.done
    }

    pub(super) fn request(&mut self, id: RequestId, request: Request) -> StepEffects {
        let now = self.now();
        let Some(process) = &mut self.process else { return StepEffects::default() };
        process.handle_request(now, &self.store, id, request);
        let effects = process.effects();
        let mut turn = Turn { member: self, done: StepEffects::default() };
        turn.dispatch(effects);
        turn.done
    }

    /// Completes the oldest pending write.
    pub(super) fn write(&mut self) -> StepEffects {
        let Some((id, transaction, sync)) = self.writes.pop_front() else { return StepEffects::default() };
        let _applied = self.store.apply(&[transaction], sync);
        self.persisted = id;
        self.handle(Event::Persisted(id))
    }

    /// Advances the clock to the next timer and fires it.
    pub(super) fn wake(&mut self) -> StepEffects {
        if let Some(due) = self.process.as_ref().and_then(Process::next_deadline) {
            self.clock = self.clock.max(due);
        }
        self.handle(Event::Deadline)
    }

    /// Advances the clock to `until` without firing timers.
    pub(super) fn pass(&mut self, until: Duration) -> StepEffects {
        self.clock = self.clock.max(until);
        StepEffects::default()
    }

    /// Whether a timer is due.
    pub(super) fn is_due(&self) -> bool {
        self.process.as_ref().and_then(Process::next_deadline).is_some_and(|due| due <= self.clock)
    }

    pub(super) fn clock(&self) -> Duration {
        self.clock
    }

    pub(super) fn consensus(&self) -> Option<&Consensus> {
        self.process.as_ref().map(Process::consensus)
    }

    pub(super) fn store(&self) -> &MemoryStore {
        &self.store
    }

    pub(super) fn facts(&self) -> Facts {
        let mut facts = Facts::read(self.index, self.consensus(), &self.store);
        facts.writes = !self.writes.is_empty();
        facts.holds_termless_message = self.durability.waiting().any(
            |effect| matches!(effect, Effect::Send { message, .. } if messages::term(message).is_none()),
        );
        facts
    }

    /// Returns a hash that is equal for members with the same future behavior. Write IDs are renumbered relative to
    /// the last completed write, and all earlier ones count as equal.
    pub(super) fn fingerprint(&self) -> u128 {
        let mut text = String::with_capacity(16 << 10);
        // Writing to a string cannot fail. The backoff's random generator is not in the text, but the backoffs it
        // produced are.
        let _written =
            write!(text, "{:?} {:?} {:?} {:?}", self.process, self.durability, self.writes, self.clock);
        let text = renumbered(&text, self.persisted.0);
        let disk = self.store.dump();
        let left = (self.store.unsynced_batches() > 0).then(|| {
            let store = self.store.clone();
            store.crash();
            store.dump()
        });
        let part = |salt: u8| {
            let mut hasher = DefaultHasher::new();
            (salt, self.index, &text, &disk, &left).hash(&mut hasher);
            u128::from(hasher.finish())
        };
        part(1) << 64 | part(2)
    }

    fn now(&self) -> Now {
        Now { mono: self.clock, wall: UTime { sec: 1_790_000_000, nsec: 0 } }
    }

    fn record_send(&self, effect: Effect, done: &mut StepEffects) {
        let Effect::Send { to, message, .. } = effect else { return };
        if messages::implies_durable_state(&message)
            && let Some(why) = messages::durability_violation(
                &Disk::after_cut(&self.store),
                self.pending_promise(),
                &message,
            )
        {
            done.broken.get_or_insert_with(|| format!("member {} {why}", self.index));
        }
        done.sends.push((to, message));
    }

    /// Returns the highest proposal number in a pending promise write.
    fn pending_promise(&self) -> u64 {
        let ops = self.writes.iter().flat_map(|(_, transaction, _)| transaction.ops());
        let numbers = ops.filter_map(|op| match op {
            Op::Put { prefix, key, value } if prefix == "paxos" && key == "accepted_pn" => {
                Some(u64::from_le_bytes(value.as_ref().try_into().ok()?))
            }
            Op::Put { .. } | Op::Erase { .. } | Op::EraseRange { .. } | Op::Compact { .. } => None,
        });
        numbers.max().unwrap_or(0)
    }

    fn stopped(&mut self, halt: &Halt) -> StepEffects {
        self.process = None;
        self.writes.clear();
        let fine = matches!(halt, Halt::Terminated | Halt::Removed);
        StepEffects {
            broken: (!fine).then(|| format!("member {} stopped: {halt}", self.index)),
            ..StepEffects::default()
        }
    }
}

struct Turn<'a> {
    member: &'a mut Member,
    done: StepEffects,
}

impl Driver for Turn<'_> {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        self.member.process.is_some().then_some(&mut self.member.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        let now = self.member.now();
        let Some(process) = &mut self.member.process else { return Vec::new() };
        process.handle(now, &self.member.store, event);
        process.effects()
    }

    fn execute_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Persist { id, transaction, sync } => {
                self.member.writes.push_back((id, transaction, sync))
            }
            Effect::Halt(halt) => {
                let stopped = self.member.stopped(&halt);
                self.done.broken = self.done.broken.take().or(stopped.broken);
            }
            effect => self.member.record_send(effect, &mut self.done),
        }
    }
}

/// Returns `text` with write IDs renumbered relative to `done`.
fn renumbered(text: &str, done: u64) -> String {
    const MARK: &str = "WriteId(";
    let mut parts = text.split(MARK);
    let mut all = parts.next().unwrap_or_default().to_owned();
    all.reserve(text.len());
    for part in parts {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        let number: u64 = part[..digits].parse().unwrap_or_default();
        let _written = write!(all, "{MARK}{}{}", number.saturating_sub(done), &part[digits..]);
    }
    all
}

//! A minimal service on top of consensus: registers, the monmap and learners. The simulator uses it to test
//! consensus alone, at full speed.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use mon_core::config::Config;
use mon_core::config::Identity;
use mon_core::consensus::{Consensus, Outcome as Agreed};
use mon_core::cx::Cx;
use mon_core::effect::{CommandReply, Effect, Effects, Halt, Level};
use mon_core::event::{Event, RequestId};
use mon_core::now::Now;
use mon_core::quorum::ReadId;
use mon_types::addr::AddrVec;
use mon_types::encode::{Decode, Encode};
use mon_types::id::{MapEpoch, Version};
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::monmap::{MonInfo, MonMap};

use crate::history::{Action, Key, Outcome, Value};
use crate::process::{Change, Process, Request};

/// Store prefix of registers and learners.
const PREFIX: &str = "kv";
const LEARNER: &str = "learner/";

/// `CommandReply::code` of a request that was certainly not applied.
const REJECTED: i32 = -11;

/// `CommandReply::code` of a request that was in flight when the quorum was lost.
const UNCERTAIN: i32 = -110;

/// Consensus with a register service.
#[derive(Debug, Clone)]
pub struct Registers {
    consensus: Consensus,
    effects: Effects,
    /// Writes waiting for the next value, and the writes in the value in flight with their replies.
    waiting: VecDeque<(RequestId, Request)>,
    in_flight: Vec<(RequestId, CommandReply)>,
    proposed: bool,
    reads: BTreeMap<ReadId, Vec<(RequestId, Key)>>,
    /// Cache of the committed monmap and its bytes. It is read after every commit and rarely changes.
    map: Option<(Bytes, MonMap)>,
    halted: bool,
}

impl Process for Registers {
    fn mkfs(monmap: &MonMap) -> Transaction {
        mon_core::mkfs::mkfs(monmap, &Default::default())
    }

    fn boot(identity: Identity, config: Config, seed: [u8; 32], store: &dyn KvRead) -> Result<Self, Halt> {
        Ok(Self {
            consensus: Consensus::new(identity, config, seed, store)?,
            effects: Effects::default(),
            waiting: VecDeque::new(),
            in_flight: Vec::new(),
            proposed: false,
            reads: BTreeMap::new(),
            map: None,
            halted: false,
        })
    }

    fn handle(&mut self, now: Now, store: &dyn KvRead, event: Event) {
        self.with_cx(now, store, |this, cx| {
            match event {
                Event::Started => {
                    this.refresh(cx)?;
                    this.consensus.start(cx)?;
                }
                Event::Deadline => this.consensus.deadline(cx)?,
                Event::Persisted(id) => this.consensus.persisted(cx, id)?,
                Event::PeerConnected { peer, features } => {
                    this.consensus.peer_connected(cx, &peer, features)?
                }
                Event::PeerDown { peer, refused } => this.consensus.peer_down(cx, &peer, refused)?,
                Event::PeerMessage { peer, message } | Event::PeerCommand { peer, message, .. } => {
                    this.consensus.handle_peer(cx, &peer, *message)?;
                }
                Event::Terminate => this.consensus.terminate(cx)?,
                Event::ClientOpened { .. }
                | Event::ClientMessage { .. }
                | Event::ClientCommand { .. }
                | Event::ClientAlive { .. }
                | Event::ClientClosed { .. }
                | Event::GlobalIdRequested { .. }
                | Event::Admin { .. }
                | Event::Computed(_)
                | Event::Disk(_)
                | Event::LocalCheck { .. }
                | Event::DaemonProbed { .. }
                | Event::HostProbed { .. }
                | Event::LeasesProbed(_)
                | Event::Mgr { .. }
                | Event::ReadsHung(_)
                | Event::Settings(_) => {}
            }
            this.settle(cx)
        });
    }

    fn handle_request(&mut self, now: Now, store: &dyn KvRead, id: RequestId, request: Request) {
        self.with_cx(now, store, |this, cx| {
            let in_quorum = this.consensus.view().is_some();
            let leads = this.consensus.view().is_some_and(|view| view.is_leader);
            match request {
                Request::Client(key, Action::Read) if in_quorum => {
                    let read = this.consensus.request_read(cx)?;
                    this.reads.entry(read).or_default().push((id, key));
                }
                Request::Client(_, Action::Write(_) | Action::Remove | Action::Swap(..))
                | Request::Members(_)
                    if leads =>
                {
                    this.waiting.push_back((id, request));
                }
                Request::Consensus(order) => {
                    this.consensus.execute(cx, order)?;
                    reply(cx, id, CommandReply::default());
                }
                Request::Client(..) | Request::Members(_) | Request::Command(_) => reject(cx, id),
            }
            this.settle(cx)
        });
    }

    fn outcome(action: Action, reply: &CommandReply) -> Option<Outcome> {
        match reply.code {
            0 => {}
            UNCERTAIN => return Some(Outcome::Unknown),
            _ => return None,
        }
        Some(match action {
            Action::Write(_) | Action::Remove => Outcome::Written,
            Action::Read | Action::Swap(..) => Outcome::Held(decode(&reply.output)),
        })
    }

    fn effects(&mut self) -> Vec<Effect> {
        self.effects.drain().collect()
    }

    fn next_deadline(&self) -> Option<Duration> {
        self.consensus.next_deadline()
    }

    fn consensus(&self) -> &Consensus {
        &self.consensus
    }
}

impl Registers {
    fn with_cx(
        &mut self,
        now: Now,
        store: &dyn KvRead,
        run: impl FnOnce(&mut Self, &mut Cx<'_>) -> Result<(), Halt>,
    ) {
        if self.halted {
            return;
        }
        let mut effects = std::mem::take(&mut self.effects);
        let result = run(self, &mut Cx { now, store, out: &mut effects });
        self.effects = effects;
        if let Err(halt) = result {
            self.halted = true;
            self.effects.push(Effect::Halt(halt));
        }
    }

    fn settle(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        loop {
            let outcomes = self.consensus.take_outcomes();
            let mut busy = !outcomes.is_empty();
            for outcome in outcomes {
                self.handle_outcome(cx, outcome)?;
            }
            if self.consensus.can_propose()
                && (!self.waiting.is_empty() || self.consensus.last_committed() == Version(0))
            {
                let value = self.prepare(cx.store)?;
                self.proposed = true;
                self.consensus.propose(cx, value)?;
                busy = true;
            }
            if !busy {
                return Ok(());
            }
        }
    }

    fn handle_outcome(&mut self, cx: &mut Cx<'_>, outcome: Agreed) -> Result<(), Halt> {
        match outcome {
            Agreed::QuorumFormed(_) | Agreed::QuorumLost => {
                // Writes in flight may be chosen later or never. Waiting writes were not applied.
                self.proposed = false;
                for (id, _) in self.in_flight.drain(..) {
                    reply(cx, id, CommandReply { code: UNCERTAIN, ..CommandReply::default() });
                }
                for (id, _) in self.waiting.drain(..) {
                    reject(cx, id);
                }
                for (id, _) in std::mem::take(&mut self.reads).into_values().flatten() {
                    reject(cx, id);
                }
            }
            Agreed::QuorumChanged(_) | Agreed::ElectionCalled | Agreed::Scrubbed(_) => {}
            Agreed::Committed { .. } => {
                if std::mem::take(&mut self.proposed) {
                    for (id, answer) in std::mem::take(&mut self.in_flight) {
                        reply(cx, id, answer);
                    }
                }
                self.refresh(cx)?;
            }
            Agreed::StoreReplaced { .. } => self.refresh(cx)?,
            Agreed::ReadReady(read) => {
                for (id, key) in self.reads.remove(&read).unwrap_or_default() {
                    let output = cx.store.read(PREFIX, &name(key))?.unwrap_or_default();
                    reply(cx, id, CommandReply { output, ..CommandReply::default() });
                }
            }
        }
        Ok(())
    }

    /// Batches all waiting writes into one value. A swap sees earlier writes in the same value.
    fn prepare(&mut self, store: &dyn KvRead) -> Result<Transaction, Halt> {
        let mut value = Transaction::new();
        let mut written: BTreeMap<Key, Bytes> = BTreeMap::new();
        let mut map_changed = false;
        if store.read_u64("monmap", "last_committed")?.is_none_or(|last| last == 0) {
            // The first value of a cluster commits the monmap from mkfs.
            put_map(&mut value, &MonMap { epoch: MapEpoch(1), ..self.consensus.monmap().clone() });
        }
        for (id, request) in std::mem::take(&mut self.waiting) {
            let mut answer = CommandReply::default();
            match request {
                Request::Client(key, Action::Write(new)) => {
                    written.insert(key, encode(new));
                }
                Request::Client(key, Action::Remove) => {
                    written.insert(key, Bytes::new());
                }
                Request::Client(key, Action::Swap(expected, new)) => {
                    let held = match written.get(&key) {
                        Some(held) => held.clone(),
                        None => store.read(PREFIX, &name(key))?.unwrap_or_default(),
                    };
                    if decode(&held) == expected {
                        written.insert(key, encode(new));
                    }
                    answer.output = held;
                }
                Request::Members(change) if !map_changed => {
                    map_changed = change_members(&mut value, store, change)?;
                }
                Request::Client(_, Action::Read)
                | Request::Members(_)
                | Request::Consensus(_)
                | Request::Command(_) => {}
            }
            self.in_flight.push((id, answer));
        }
        for (key, bytes) in written {
            value.put(PREFIX, name(key), bytes);
        }
        Ok(value)
    }

    fn refresh(&mut self, cx: &mut Cx<'_>) -> Result<(), Halt> {
        if cx.store.read("mon_sync", "in_sync")?.is_some() {
            // A half-synced store may refer to a monmap that has not been copied yet.
            return Ok(());
        }
        let Some((key, bytes)) = stored_bytes(cx.store)? else { return Ok(()) };
        let known = match self.map.take().filter(|(of, _)| *of == bytes) {
            Some(known) => known,
            None => (bytes.clone(), decode_map(&key, &bytes)?),
        };
        let (_, map) = self.map.insert(known);
        let mut learners = BTreeMap::new();
        for (key, bytes) in cx.store.scan(PREFIX, LEARNER, 64)? {
            let (Some(name), Ok(addrs)) = (key.strip_prefix(LEARNER), AddrVec::from_bytes(&bytes)) else {
                continue;
            };
            learners.insert(name.to_owned(), addrs);
        }
        self.consensus.set_monmap(cx, map, &learners)
    }
}

/// Adds a membership change to the value if it is valid. Returns whether the monmap changed.
fn change_members(value: &mut Transaction, store: &dyn KvRead, change: Change) -> Result<bool, StoreError> {
    let Some(mut map) = stored_map(store)? else { return Ok(false) };
    let changed = match change {
        Change::Add(name, addrs) => map.size() < 7 && map.add(MonInfo::new(name, addrs)).is_ok(),
        Change::Remove(name) => map.size() > 1 && map.remove(&name).is_some(),
        Change::Replace(old, (name, addrs)) => {
            map.size() > 1 && map.remove(&old).is_some() && map.add(MonInfo::new(name, addrs)).is_ok()
        }
        Change::Follow(name, addrs) => {
            if map.rank_of(&name).is_none() {
                value.put(PREFIX, format!("{LEARNER}{name}"), addrs.to_bytes());
            }
            return Ok(false);
        }
        Change::Unfollow(name) => {
            value.erase(PREFIX, format!("{LEARNER}{name}"));
            return Ok(false);
        }
    };
    if changed {
        map.epoch = map.epoch.next();
        put_map(value, &map);
        for name in map.ranks {
            value.erase(PREFIX, format!("{LEARNER}{name}"));
        }
    }
    Ok(changed)
}

/// Adds a monmap to a value.
pub(crate) fn put_map(value: &mut Transaction, map: &MonMap) {
    value.put("monmap", map.epoch.to_string(), map.to_bytes());
    value.put_u64("monmap", "last_committed", u64::from(map.epoch.0));
    value.put_u64("monmap", "first_committed", 1);
}

/// Returns the committed monmap.
///
/// # Errors
/// When the store is damaged.
pub(crate) fn stored_map(store: &dyn KvRead) -> Result<Option<MonMap>, StoreError> {
    stored_bytes(store)?.map(|(key, bytes)| decode_map(&key, &bytes)).transpose()
}

fn stored_bytes(store: &dyn KvRead) -> Result<Option<(String, Bytes)>, StoreError> {
    let Some(last) = store.read_u64("monmap", "last_committed")?.filter(|last| *last > 0) else {
        return Ok(None);
    };
    let key = last.to_string();
    let bytes = store.read("monmap", &key)?.unwrap_or_default();
    Ok(Some((key, bytes)))
}

fn decode_map(key: &str, bytes: &Bytes) -> Result<MonMap, StoreError> {
    MonMap::from_bytes(bytes).map_err(|error| StoreError::undecodable("monmap", key, &error))
}

fn name(key: Key) -> String {
    format!("r{}", key.0)
}

fn encode(value: Value) -> Bytes {
    Bytes::copy_from_slice(&value.0.to_le_bytes())
}

fn decode(bytes: &[u8]) -> Option<Value> {
    Some(Value(u64::from_le_bytes(bytes.try_into().ok()?)))
}

fn reply(cx: &mut Cx<'_>, request: RequestId, reply: CommandReply) {
    cx.out.push(Effect::AdminReply { request, reply });
}

fn reject(cx: &mut Cx<'_>, request: RequestId) {
    cx.out.log(Level::Debug, "rejected a request: no quorum, or not its leader");
    reply(cx, request, CommandReply { code: REJECTED, ..CommandReply::default() });
}

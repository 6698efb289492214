//! Three monitors in one thread, on RocksDB. Time passes only while they are idle, so no turn causes an election.

use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use mon_core::config::{Config, Identity};
use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::Effect;
use mon_core::event::{ClientInfo, Event, IdOrigin, SessionId};
use mon_core::intake;
use mon_core::monitor::{Monitor, command_table};
use mon_core::now::Now;
use mon_osdmap::OsdMap;
use mon_rocksdb::{RocksStore, TableFormat};
use mon_store::{KvStore, View};
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::auth::EntityAuth;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::features::{Features, MonFeatures};
use mon_types::id::{Fsid, GlobalId};
use mon_types::keyring::Keyring;
use mon_types::message::{MMonCommand, Message};
use mon_types::monmap::{MonInfo, MonMap};
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::Value;
use tempfile::TempDir;

pub(super) const RELEASE: Release = Release::Tentacle;
const NAMES: [&str; 3] = ["a", "b", "c"];

pub(super) struct Cluster {
    nodes: Vec<Node>,
    /// Events in the order of their delivery, with the index of their monitor.
    events: VecDeque<(usize, Event)>,
    now: Duration,
    pub(super) fsid: Fsid,
    /// The scheduler's statistics of this thread, which begin with its CPU time in nanoseconds.
    statistics: File,
    longest_turn: Duration,
}

struct Node {
    monitor: Monitor,
    store: Arc<RocksStore>,
    view: View<RocksStore>,
    durability: DurabilityQueue,
    /// The effects of the last turn that need not wait for a write.
    ready: Vec<Effect>,
    now: Now,
    is_connected: bool,
    _data: TempDir,
}

/// Returns the address of a monitor, or with a nonce of a session. Nothing connects to it.
pub(super) fn addrs(number: usize, nonce: u32) -> AddrVec {
    AddrVec([EntityAddr { nonce, ..EntityAddr::msgr2(([127, 0, 0, 1 + number as u8], 3300).into()) }].into())
}

pub(super) fn key() -> CryptoKey {
    CryptoKey::aes(UTime::default(), [7; 16])
}

impl Cluster {
    pub(super) fn start() -> Result<Self> {
        let fsid = uuid::Uuid::new_v4().to_string().parse()?;
        let mut cluster = Self {
            nodes: (0..NAMES.len()).map(|index| Node::new(index, fsid)).collect::<Result<_>>()?,
            events: (0..NAMES.len()).map(|index| (index, Event::Started)).collect(),
            now: Duration::ZERO,
            fsid,
            statistics: File::open("/proc/thread-self/schedstat").context("/proc/thread-self/schedstat")?,
            longest_turn: Duration::ZERO,
        };
        (0..NAMES.len()).for_each(|index| cluster.connect(index, true));
        cluster.run(5)?;
        Ok(cluster)
    }

    /// Connects a monitor to the others, or disconnects it.
    pub(super) fn connect(&mut self, index: usize, is_connected: bool) {
        self.nodes[index].is_connected = is_connected;
        for other in (0..NAMES.len()).filter(|other| *other != index && self.nodes[*other].is_connected) {
            for (to, peer) in [(index, addrs(other, 0)), (other, addrs(index, 0))] {
                self.events.push_back(match is_connected {
                    true => (to, Event::PeerConnected { peer, features: Features::all(RELEASE).0 }),
                    false => (to, Event::PeerDown { peer, refused: false }),
                });
            }
        }
    }

    /// Gives a monitor an empty store.
    pub(super) fn replace(&mut self, index: usize) -> Result<()> {
        self.nodes[index] = Node::new(index, self.fsid)?;
        self.events.push_back((index, Event::Started));
        self.connect(index, true);
        Ok(())
    }

    pub(super) fn osdmap(&self) -> OsdMap {
        self.nodes[0].monitor.operations().osdmap().clone()
    }

    /// Opens a session with full caps. Even sessions are at the leader, and odd ones at a peon.
    pub(super) fn open(&mut self, session: u32, entity: &str) -> Result<()> {
        let entity: EntityName = entity.parse()?;
        let client = ClientInfo {
            con_type: entity.kind,
            entity,
            global_id: GlobalId(5000 + u64::from(session)),
            id_origin: IdOrigin::New,
            caps: "allow *".parse()?,
            addrs: addrs(9, session),
            socket: None,
            features: Features::all(RELEASE).0,
            used_pending_key: None,
            challenge: 0,
        };
        let opened = Event::ClientOpened { session: SessionId(session.into()), client: client.into() };
        self.events.push_back((session as usize % 2, opened));
        Ok(())
    }

    /// Queues a message. All that are queued arrive before the first is answered.
    pub(super) fn send(&mut self, session: u32, message: impl Into<Message>) -> Result<()> {
        let message = message.into();
        intake::check_size(&message.to_raw()).context(message.name())?;
        for part in intake::split(message.with_tid(0)) {
            let event = Event::from_client(SessionId(session.into()), part.into(), RELEASE);
            self.events.push_back((session as usize % 2, event));
        }
        Ok(())
    }

    pub(super) fn command(
        &mut self,
        session: u32,
        command: &Value,
        input: impl Into<bytes::Bytes>,
    ) -> Result<()> {
        let (cmd, input) = (vec![command.to_string()], input.into());
        self.send(session, MMonCommand { fsid: self.fsid, cmd, input, ..MMonCommand::default() })
    }

    /// Runs the monitors for a time.
    pub(super) fn run(&mut self, seconds: u64) -> Result<()> {
        let end = self.now + Duration::from_secs(seconds);
        loop {
            while let Some((index, event)) = self.events.pop_front() {
                self.turn(index, event)?;
            }
            let deadlines = self.nodes.iter().enumerate();
            let deadlines =
                deadlines.filter_map(|(index, node)| Some((node.monitor.next_deadline()?, index)));
            let Some((at, index)) = deadlines.min().filter(|(at, _)| *at <= end) else { break };
            self.now = self.now.max(at);
            self.events.push_back((index, Event::Deadline));
        }
        self.now = end;
        let last = |node: &Node| node.monitor.consensus().last_committed();
        let is_current = |node: &Node| !node.is_connected || last(node) == last(&self.nodes[0]);
        ensure!(self.nodes.iter().all(is_current), "a monitor has not caught up");
        Ok(())
    }

    /// Returns the CPU time of the longest turn since the last call.
    pub(super) fn take_longest_turn(&mut self) -> Duration {
        std::mem::take(&mut self.longest_turn)
    }

    fn turn(&mut self, index: usize, event: Event) -> Result<()> {
        let (start, node) = (self.cpu_time()?, &mut self.nodes[index]);
        node.now =
            Now { mono: self.now, wall: UTime::from_duration(self.now + Duration::from_secs(1 << 30)) };
        if let Event::Persisted(id) = event {
            node.view.advance(id.0);
        }
        node.feed(event);
        self.longest_turn = self.longest_turn.max(self.cpu_time()? - start);
        for effect in std::mem::take(&mut self.nodes[index].ready) {
            self.execute(index, effect)?;
        }
        Ok(())
    }

    /// Does what the daemon leaves to other threads and tasks.
    fn execute(&mut self, index: usize, effect: Effect) -> Result<()> {
        let node = &mut self.nodes[index];
        match effect {
            Effect::Persist { id, transaction, .. } => {
                let write = Arc::new(transaction);
                node.store.record(vec![write.clone()], false)?;
                node.view.register_write(id.0, write, true);
                self.events.push_back((index, Event::Persisted(id)));
            }
            Effect::Compute(job) => self.events.push_back((index, Event::Computed(job.run(&*node.store)))),
            Effect::Send { to, message, .. } if node.is_connected => {
                let to =
                    (0..NAMES.len()).find(|other| addrs(*other, 0) == to && self.nodes[*other].is_connected);
                self.events.extend(to.map(|to| (to, Event::from_peer(addrs(index, 0), message, RELEASE))));
            }
            Effect::Reply { message, .. } => match message.message {
                Message::MonCommandAck(ack) if ack.code < 0 => bail!("a command failed: {}", ack.message),
                _ => {}
            },
            Effect::CloseSession { session } => bail!("session {} was closed", session.0),
            Effect::Halt(halt) => bail!("a monitor has exited: {halt}"),
            _ => {}
        }
        Ok(())
    }

    fn cpu_time(&self) -> Result<Duration> {
        let mut text = [0; 24];
        self.statistics.read_at(&mut text, 0)?;
        let digits = text.iter().take_while(|byte| byte.is_ascii_digit());
        Ok(Duration::from_nanos(digits.fold(0, |sum, digit| 10 * sum + u64::from(digit - b'0'))))
    }
}

impl Node {
    fn new(index: usize, fsid: Fsid) -> Result<Self> {
        let mut map = MonMap { fsid, min_mon_release: RELEASE.number(), ..MonMap::default() };
        for (index, name) in NAMES.into_iter().enumerate() {
            map.add(MonInfo::new(name, addrs(index, 0)))?;
        }
        let mut auth = EntityAuth::new(key(), RELEASE);
        auth.set_caps("mon", "allow *");
        let data = tempfile::tempdir()?;
        let store = Arc::new(mon_rocksdb::create(data.path(), TableFormat::Reef)?);
        store.apply(
            &[mon_core::mkfs::mkfs(&map, &Keyring::single("client.admin".parse()?, auth.clone()))],
            true,
        )?;
        let identity = Identity {
            name: NAMES[index].into(),
            addrs: addrs(index, 0),
            fsid,
            release: RELEASE,
            features: Features::all(RELEASE),
            mon_features: MonFeatures::all(RELEASE),
            enables_point_release_features: false,
            crush_location: Default::default(),
            metadata: Default::default(),
            command_table: command_table(RELEASE),
            extra_probe_peers: Vec::new(),
        };
        let mut config = Config::default();
        config.services.mon_key = auth;
        config.services.session_timeout = Duration::from_secs(86_400);
        Ok(Self {
            monitor: Monitor::new(identity, config, rand::random(), &*store)?,
            view: View::new(store.clone()),
            store,
            durability: DurabilityQueue::default(),
            ready: Vec::new(),
            now: Now::default(),
            is_connected: false,
            _data: data,
        })
    }
}

impl Driver for Node {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        Some(&mut self.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        self.monitor.handle(self.now, &self.view, event);
        self.monitor.effects().collect()
    }

    fn execute_effect(&mut self, effect: Effect) {
        self.ready.push(effect);
    }
}

//! Test harness: a leader or peon whose values are committed immediately, or when the test decides.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use mon_store::{KvStore, MemoryStore};
use mon_types::addr::AddrVec;
use mon_types::auth::EntityAuth;
use mon_types::caps::MonCap;
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::{EntityName, EntityType};
use mon_types::features::{Features, MonFeatures};
use mon_types::id::{Epoch, Fsid, GlobalId, Rank};
use mon_types::key_server::KeyServerData;
use mon_types::keyring::Keyring;
use mon_types::kv::Transaction;
use mon_types::message::{Envelope, MMonCommand, MMonCommandAck, Message};
use mon_types::monmap::{MonInfo, MonMap};
use mon_types::release::Release;
use mon_types::time::UTime;
use serde_json::{Value, json};

use crate::config::Config;
use crate::config::Identity;
use crate::cx::Cx;
use crate::effect::{CommandReply, Effect, Effects, Halt};
use crate::event::{AdminCommand, ClientInfo, IdOrigin, RequestId, SessionId};
use crate::now::Now;
use crate::operations::Operations;
use crate::quorum::{QuorumView, ReadId};

pub(super) struct World {
    pub(super) services: Operations,
    pub(super) store: MemoryStore,
    pub(super) out: Effects,
    pub(super) now: Now,
    pub(super) view: QuorumView,
    reads: u64,
    requests: u64,
    /// Effects that the test has not consumed yet.
    pub(super) effects: Vec<Effect>,
    /// Whether values are committed as soon as they are proposed.
    pub(super) commits: bool,
    /// Whether jobs are run.
    pub(super) computes: bool,
    pub(super) in_flight: Option<Transaction>,
    /// The number of committed values.
    pub(super) values: usize,
    /// The pending key that the next session logs in with instead of its current key.
    pub(super) used_pending_key: Option<CryptoKey>,
    /// How the next session obtains its global ID.
    pub(super) id_origin: IdOrigin,
    /// The connection type of the next session, if it is not the type of its key.
    pub(super) con_type: Option<EntityType>,
    /// The server's challenge in the handshake of the next session.
    pub(super) challenge: u64,
}

pub(super) fn addrs(port: u16) -> AddrVec {
    AddrVec::msgr2(([127, 0, 0, 1], port).into())
}

pub(super) fn fsid() -> Fsid {
    "11111111-2222-3333-4444-555555555555".parse().unwrap()
}

pub(super) fn identity(name: &str, release: Release) -> Identity {
    let version = "ceph version 20.2.4 (0123456789abcdef) tentacle (stable)";
    let metadata = [("ceph_version", version), ("ceph_version_short", "20.2.4"), ("hostname", "host1")];
    Identity {
        name: name.into(),
        addrs: addrs(3300),
        fsid: fsid(),
        release,
        features: Features::all(release),
        mon_features: MonFeatures::all(release),
        enables_point_release_features: false,
        crush_location: BTreeMap::new(),
        metadata: metadata.into_iter().map(|(k, v)| (k.into(), v.into())).collect(),
        command_table: Bytes::new(),
        extra_probe_peers: Vec::new(),
    }
}

fn mkfs(store: &MemoryStore, release: Release) {
    let mut map = MonMap {
        fsid: fsid(),
        created: UTime { sec: 1_000_000, nsec: 0 },
        min_mon_release: release.number(),
        persistent_features: MonFeatures::all(release).without(MonFeatures::OF_POINT_RELEASES),
        ..MonMap::default()
    };
    for (name, port) in [("a", 3300), ("b", 3301), ("c", 3302)] {
        map.add(MonInfo::new(name, addrs(port))).unwrap();
    }
    let mut admin = EntityAuth::new(CryptoKey::aes(UTime::default(), [7; 16]), release);
    for service in ["mds", "mgr", "mon", "osd"] {
        admin.set_caps(service, "allow *");
    }
    let keyring = Keyring::single(EntityName::new(EntityType::Client, "admin"), admin);
    store.apply(&[crate::mkfs::mkfs(&map, &keyring)], true).unwrap();
}

impl World {
    /// Creates the leader of three moncluster monitors, with its first values committed.
    pub(super) fn new() -> Self {
        Self::of_release(Release::Tentacle)
    }

    pub(super) fn of_release(release: Release) -> Self {
        Self::seeded(release, [9; 32])
    }

    pub(super) fn seeded(release: Release, seed: [u8; 32]) -> Self {
        let mut world = Self::start(release, seed, &[]);
        world.form_quorum();
        world
    }

    /// Creates a cluster with a realistic wall-clock time, whose monitors were started with some of Ceph's options.
    pub(super) fn with_options(release: Release, options: &[(&str, &str)]) -> Self {
        let mut world = Self::start(release, [9; 32], options);
        world.now.wall.sec += 1_700_000_000;
        world.form_quorum();
        world
    }

    /// Creates the leader of a quorum whose first value is in flight.
    pub(super) fn before_the_first_value() -> Self {
        let mut world = Self::start(Release::Tentacle, [9; 32], &[]);
        world.commits = false;
        world.form_quorum();
        world
    }

    /// Creates a monitor that has just started.
    fn start(release: Release, seed: [u8; 32], options: &[(&str, &str)]) -> Self {
        let store = MemoryStore::new();
        mkfs(&store, release);
        let mut config = Config::default();
        // Time stands still in most tests.
        config.services.osdmap_burst = u32::MAX;
        config.services.peering_wait = Duration::ZERO;
        config.services.restart_wait = Duration::ZERO;
        config.services.mon_key = EntityAuth::new(CryptoKey::aes(UTime::default(), [3; 16]), release);
        config.services.mon_key.set_caps("mon", "allow *");
        let options = options.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        config.services.options = options.collect();
        let identity = identity("a", release);
        let services = Operations::new(&identity, &config, seed, &store, &mut Effects::default()).unwrap();
        let metadata: BTreeMap<_, _> = (0..3).map(|rank| (Rank(rank), identity.metadata.clone())).collect();
        let view = QuorumView {
            epoch: Epoch(4),
            leader: Rank(0),
            leader_addrs: addrs(3300),
            is_leader: true,
            learner: false,
            members: BTreeSet::from([Rank(0), Rank(1), Rank(2)]),
            features: identity.features,
            mon_features: identity.mon_features,
            release_min: release as u8,
            metadata,
            all_moncluster: true,
            all_read_packed: true,
        };
        let mut world = Self {
            services,
            store,
            out: Effects::default(),
            now: Now { mono: Duration::from_secs(100), wall: UTime { sec: 2_000_000, nsec: 5000 } },
            view,
            reads: 0,
            requests: 0,
            effects: Vec::new(),
            commits: true,
            computes: true,
            in_flight: None,
            values: 0,
            used_pending_key: None,
            id_origin: IdOrigin::New,
            con_type: None,
            challenge: 0,
        };
        world.with(|services, cx| services.refresh(cx).unwrap());
        world
    }

    /// Returns the committed keys.
    pub(super) fn keys(&self) -> &KeyServerData {
        &self.services.state.maps.auth.keys
    }

    /// Returns the services of a new process on the same store.
    pub(super) fn restarted(&self) -> Result<Operations, Halt> {
        self.restarted_with(&mut Effects::default())
    }

    /// Like [`Self::restarted`], and collects the warnings in `out`.
    pub(super) fn restarted_with(&self, out: &mut Effects) -> Result<Operations, Halt> {
        let mut config = Config::default();
        config.services.restart_wait = Duration::ZERO;
        Operations::new(&identity("a", Release::Tentacle), &config, [8; 32], &self.store, out)
    }

    /// Calls into the services and applies their writes.
    pub(super) fn with<T>(&mut self, call: impl FnOnce(&mut Operations, &mut Cx<'_>) -> T) -> T {
        let mut cx = Cx { now: self.now, store: &self.store, out: &mut self.out };
        let result = call(&mut self.services, &mut cx);
        for effect in self.out.drain() {
            match effect {
                Effect::Persist { transaction, .. } => self.store.apply(&[transaction], true).unwrap(),
                other => self.effects.push(other),
            }
        }
        result
    }

    /// Runs jobs, reads and proposals until the monitor is idle.
    pub(super) fn settle(&mut self) {
        loop {
            if let Some(Effect::Compute(job)) = self.next_job().map(|at| self.effects.remove(at)) {
                self.with(|services, cx| services.computed(cx, job.run(cx.store)).unwrap());
                continue;
            }
            if self.services.resume_at.is_some() {
                self.with(|services, cx| services.send_backlogs(cx).unwrap());
            }
            self.with(|services, cx| services.release_replies(cx));
            if self.services.needs_read() {
                self.reads += 1;
                let id = ReadId(self.reads);
                self.services.read_requested(id);
                self.with(|services, cx| services.read_ready(cx, id).unwrap());
                continue;
            }
            if self.in_flight.is_none() {
                self.in_flight = self.with(|services, cx| services.take_proposal(cx).unwrap());
            }
            if self.in_flight.is_some() && self.commits {
                self.commit();
            } else if !self.services.needs_read()
                && self.next_job().is_none()
                && self.services.resume_at.is_none()
            {
                return;
            }
        }
    }

    /// Runs the one job that waits while `computes` is off.
    pub(super) fn run_job(&mut self, store: Option<&MemoryStore>) {
        let jobs: Vec<Effect> =
            self.effects.extract_if(.., |effect| matches!(effect, Effect::Compute(_))).collect();
        let [Effect::Compute(job)] = &jobs[..] else { panic!("{} jobs", jobs.len()) };
        let result = job.run(store.unwrap_or(&self.store));
        self.with(|services, cx| services.computed(cx, result).unwrap());
    }

    fn next_job(&self) -> Option<usize> {
        self.effects.iter().position(|effect| self.computes && matches!(effect, Effect::Compute(_)))
    }

    /// Commits the value in flight.
    pub(super) fn commit(&mut self) {
        let value = self.in_flight.take().expect("a value is in flight");
        self.values += 1;
        self.store.apply(&[value], true).unwrap();
        self.with(|services, cx| {
            services.refresh(cx).unwrap();
            services.committed(cx);
        });
    }

    pub(super) fn form_quorum(&mut self) {
        let view = self.view.clone();
        self.with(|services, cx| services.quorum_formed(cx, &view).unwrap());
        self.settle();
    }

    pub(super) fn lose_quorum(&mut self) {
        self.with(|services, cx| services.quorum_lost(cx));
    }

    pub(super) fn advance_secs(&mut self, seconds: u64) {
        self.now.mono += Duration::from_secs(seconds);
        self.now.wall.sec += seconds as u32;
        self.with(|services, cx| services.tick(cx));
        self.with(|services, cx| services.send_backlogs(cx).unwrap());
        self.settle();
    }

    /// Creates an OSD map epoch that changes nothing.
    pub(super) fn create_epoch(&mut self) {
        self.with(|services, cx| crate::service::osd::request_epoch(&mut services.state.round(cx)));
        self.send(&json!({"prefix": "osd unset", "key": "notieragent"}), &[]);
        self.settle();
    }

    /// Runs a command with full caps.
    pub(super) fn run(&mut self, command: &Value) -> CommandReply {
        self.run_with_input(command, &[])
    }

    pub(super) fn run_with_input(&mut self, command: &Value, input: &[u8]) -> CommandReply {
        let request = self.send(command, input);
        self.settle();
        self.reply_to(request).unwrap_or_else(|| panic!("no reply to {command}"))
    }

    /// Sends a command without waiting for its reply.
    pub(super) fn send(&mut self, command: &Value, input: &[u8]) -> RequestId {
        self.requests += 1;
        let request = RequestId(self.requests);
        let input = Bytes::copy_from_slice(input);
        let command = AdminCommand::Monitor { command: command.to_string(), input, caller: None };
        self.with(|services, cx| services.admin(cx, request, command).unwrap());
        request
    }

    pub(super) fn reply_to(&mut self, wanted: RequestId) -> Option<CommandReply> {
        let found = self
            .effects
            .iter()
            .position(|effect| matches!(effect, Effect::AdminReply { request, .. } if *request == wanted))?;
        match self.effects.remove(found) {
            Effect::AdminReply { reply, .. } => Some(reply),
            _ => None,
        }
    }

    /// Runs a command whose output is JSON.
    pub(super) fn json(&mut self, mut command: Value) -> Value {
        command["format"] = json!("json");
        let reply = self.run(&command);
        assert_eq!(reply.code, 0, "{command}: {}", reply.message);
        serde_json::from_slice(&reply.output).unwrap_or_else(|error| panic!("{command}: {error}: {reply:?}"))
    }

    /// Runs a command whose output is text.
    pub(super) fn text(&mut self, command: &Value) -> String {
        let reply = self.run(command);
        assert_eq!(reply.code, 0, "{command}: {}", reply.message);
        String::from_utf8(reply.output.to_vec()).unwrap()
    }

    pub(super) fn open_session(&mut self, id: u64, entity: &str, caps: &str) -> SessionId {
        let entity: EntityName = entity.parse().unwrap();
        let client = ClientInfo {
            con_type: self.con_type.take().unwrap_or(entity.kind),
            entity,
            global_id: GlobalId(4100 + id),
            id_origin: self.id_origin,
            caps: caps.parse::<MonCap>().unwrap(),
            addrs: addrs(0),
            socket: Some(([127, 0, 0, 1], 4000).into()),
            features: Features::all(Release::Tentacle).0,
            used_pending_key: self.used_pending_key.take(),
            challenge: self.challenge,
        };
        let session = SessionId(id);
        self.with(|services, cx| services.client_opened(cx, session, client));
        session
    }

    /// Opens the session of a daemon with these addresses.
    pub(super) fn open_session_at(&mut self, entity: &str, caps: &str, addrs: &str) -> SessionId {
        let session = self.open_session(500, entity, caps);
        if let Some(found) = self.services.state.sessions.find_mut(session) {
            std::sync::Arc::make_mut(&mut found.requester).addrs = addrs.parse().unwrap();
        }
        session
    }

    /// Opens the session of an MDS, which the monitors know by its address.
    pub(super) fn open_mds(&mut self, gid: u64, name: &str) -> SessionId {
        let client = ClientInfo {
            entity: format!("mds.{name}").parse().unwrap(),
            con_type: EntityType::Mds,
            global_id: GlobalId(gid),
            id_origin: self.id_origin,
            caps: "allow profile mds".parse::<MonCap>().unwrap(),
            addrs: addrs(6800 + gid as u16),
            socket: Some(([127, 0, 0, 1], 4000).into()),
            features: Features::all(Release::Tentacle).0,
            used_pending_key: None,
            challenge: 0,
        };
        let session = SessionId(1000 + gid);
        self.with(|services, cx| services.client_opened(cx, session, client));
        session
    }

    pub(super) fn client_send(&mut self, session: SessionId, tid: u64, message: impl Into<Message>) {
        let envelope = Envelope { tid, message: message.into() };
        self.with(|services, cx| services.client_message(cx, session, envelope, None).unwrap());
        self.settle();
    }

    /// Removes and returns the messages that were sent to a session.
    pub(super) fn take_replies(&mut self, wanted: SessionId) -> Vec<Envelope> {
        let mut replies = Vec::new();
        self.effects.retain(|effect| match effect {
            Effect::Reply { session, message, .. } if *session == wanted => {
                replies.push(Envelope::clone(message));
                false
            }
            _ => true,
        });
        replies
    }

    /// Removes and returns the messages that were sent to a monitor.
    pub(super) fn sent_to(&mut self, wanted: &AddrVec) -> Vec<Message> {
        let mut sent = Vec::new();
        self.effects.retain(|effect| match effect {
            Effect::Send { to, message, .. } if to == wanted => {
                sent.push(message.message.clone());
                false
            }
            _ => true,
        });
        sent
    }

    pub(super) fn peer_send(&mut self, from: &AddrVec, message: impl Into<Message>) {
        let envelope = message.into().with_tid(0);
        self.with(|services, cx| assert_eq!(services.peer_message(cx, from, envelope, None).unwrap(), None));
        self.settle();
    }

    /// Runs a command over a session, and returns its reply.
    pub(super) fn run_as(&mut self, session: SessionId, command: &Value) -> MMonCommandAck {
        self.requests += 1;
        let sent_tid = self.requests;
        self.client_send(session, sent_tid, command_message(command));
        match self.take_replies(session).pop() {
            Some(Envelope { tid, message: Message::MonCommandAck(ack) }) if tid == sent_tid => ack,
            other => panic!("no reply to {command}: {other:?}"),
        }
    }
}

pub(super) fn command_message(command: &Value) -> MMonCommand {
    MMonCommand { fsid: fsid(), cmd: vec![command.to_string()], ..Default::default() }
}

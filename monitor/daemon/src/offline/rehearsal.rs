//! A monitor's start and its first commits, on a store that is thrown away. Nothing is sent or received: the cores of
//! all members run in this thread, on a clock that jumps to each deadline.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_core::driver::{Driver, DurabilityQueue};
use mon_core::effect::{CommandReply, Effect, Halt};
use mon_core::event::{AdminCommand, Event, RequestId};
use mon_core::monitor::Monitor;
use mon_core::now::Now;
use mon_options::{Source, opt};
use mon_rocksdb::RocksStore;
use mon_store::{KvStore, MemoryStore};
use mon_types::addr::AddrVec;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::message::Envelope;
use mon_types::monmap::{MonInfo, MonMap};
use serde_json::{Value, json};

use crate::config::{AddressSettings, Settings};
use crate::engine::clock::Clock;
use crate::exit::{Exit, Failed};
use crate::offline::monmap_store;
use crate::startup::{own_address, release, run, start};

/// How long a command may take on the simulated clock.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
/// The name of everything that a trial creates.
const NAME: &str = "moncluster-rehearsal";

/// Copies a stopped monitor's data directory, as far as startup reads it.
pub fn copy_data(data: &Path, to: &Path) -> Result<(), Failed> {
    mon_rocksdb::copy(data, to)?;
    for name in ["keyring", release::FILE].into_iter().filter(|name| data.join(name).exists()) {
        let failed =
            |error| Failed::new(Exit::Failure, format!("cannot copy {}: {error}", data.join(name).display()));
        std::fs::copy(data.join(name), to.join(name)).map_err(failed)?;
    }
    Ok(())
}

/// Opens the copy in `data` as startup does. Returns the settings that the monitor would run with, and the store.
pub fn open(settings: &Settings, data: &Path) -> Result<(Settings, Arc<RocksStore>), Failed> {
    let mut options = settings.options.clone();
    options.set(opt::MON_DATA.name(), data.display().to_string(), Source::Override);
    let prepared = start::open(&settings.reload(&options)?, |_| Vec::new())?;
    Ok((prepared.settings, prepared.store))
}

/// Returns the addresses on which a member would have to listen, and which this host does not have.
pub fn foreign_addresses(settings: &Settings, addrs: &AddrVec) -> Vec<SocketAddr> {
    let config = AddressSettings::read(&settings.options, &|_| Vec::new());
    let (msgr2, legacy) = start::bind_addresses(addrs, &config).unwrap_or_default();
    let mut foreign: Vec<_> =
        msgr2.into_iter().chain(legacy).filter(|it| !own_address::is_local(*it)).collect();
    foreign.sort();
    foreign.dedup_by_key(|socket| socket.ip());
    foreign
}

/// A monitor, with the other members of its quorum.
pub struct Trial<'a> {
    peers: Vec<Self>,
    addrs: AddrVec,
    /// Messages for other members.
    outbox: Vec<(AddrVec, Box<Envelope>)>,
    monitor: Monitor,
    store: &'a dyn KvStore,
    name: String,
    now: Now,
    events: VecDeque<Event>,
    durability: DurabilityQueue,
    requests: u64,
    reply: Option<CommandReply>,
    halt: Option<Halt>,
}

impl<'a> Trial<'a> {
    /// Drops the other members from the store's monmap, and loads every service.
    pub fn start(settings: &Settings, store: &'a dyn KvStore) -> Result<Self, String> {
        let monmap = monmap_store::newest(store).map_err(|error| error.to_string())?.unwrap_or_default();
        let addrs = AddrVec::msgr2(([127, 0, 0, 1], 3300).into());
        let own = monmap
            .mons
            .get(&settings.name)
            .cloned()
            .unwrap_or_else(|| MonInfo::new(&settings.name, addrs.clone()));
        let alone = MonMap {
            mons: [(own.name.clone(), MonInfo { addrs, ..own })].into(),
            ranks: vec![settings.name.clone()],
            removed_ranks: Default::default(),
            disallowed_leaders: Default::default(),
            stretch_marked_down: Default::default(),
            stretch_mode: false,
            tiebreaker: Default::default(),
            ..monmap
        };
        let leftovers = mon_core::restore::drop_leftovers(store).map_err(|halt| halt.to_string())?;
        let mut write = leftovers.unwrap_or_default();
        write.put("monmap", alone.epoch.0.to_string(), alone.to_bytes());
        write.put_u64("monmap", "last_committed", alone.epoch.0.into());
        write.erase("mon_sync", "latest_monmap");
        store.apply(&[write], false).map_err(|error| error.to_string())?;
        Self::load(settings, store, &alone)
    }

    /// Starts every member of the monmap, each with its settings and its copy of the store.
    pub fn start_quorum(members: &'a [(Settings, MemoryStore)], monmap: &MonMap) -> Result<Self, String> {
        let load = |(settings, store): &'a (Settings, MemoryStore)| Self::load(settings, store, monmap);
        let mut peers = members.iter().map(load).collect::<Result<Vec<_>, _>>()?;
        if peers.is_empty() {
            return Err("the monmap has no monitor".into());
        }
        let first = peers.remove(0);
        peers.iter_mut().for_each(|peer| peer.now = first.now);
        Ok(Self { peers, ..first })
    }

    fn load(settings: &Settings, store: &'a dyn KvStore, monmap: &MonMap) -> Result<Self, String> {
        let addrs = monmap.mons.get(&settings.name).map(|info| info.addrs.clone()).unwrap_or_default();
        let (identity, config) =
            (run::identity(settings, monmap.fsid, &addrs), run::core_config(settings, &CryptoKey::default()));
        let features = Features::all(identity.release).0;
        let others = monmap.mons.values().filter(|info| info.addrs != addrs);
        let connected = others.map(|info| Event::PeerConnected { peer: info.addrs.clone(), features });
        Ok(Self {
            peers: Vec::new(),
            outbox: Vec::new(),
            events: [Event::Started].into_iter().chain(connected).collect(),
            addrs,
            monitor: Monitor::new(identity, config, rand::random(), store)
                .map_err(|halt| halt.to_string())?,
            store,
            name: settings.name.clone(),
            now: Clock::new().now(),
            durability: DurabilityQueue::default(),
            requests: 0,
            reply: None,
            halt: None,
        })
    }

    /// Runs a command without arguments, and returns its output as JSON.
    pub fn query(&mut self, prefix: &str) -> Result<Vec<u8>, String> {
        self.run(&json!({"prefix": prefix, "format": "json"})).map(|reply| reply.output.into())
    }

    /// Prints every map, and commits a change of each. Returns the store prefixes of the services that changed.
    pub fn change_each_map(&mut self) -> Result<Vec<&'static str>, String> {
        for prefix in
            ["mon dump", "osd dump", "osd tree", "df", "mgr dump", "fs dump", "auth ls", "health", "log last"]
        {
            self.query(prefix)?;
        }
        let weight = self.monitor.consensus().monmap().mons.get(&self.name).map_or(0, |info| info.weight ^ 1);
        let changes = [
            ("monmap", json!({"prefix": "mon set-weight", "name": self.name, "weight": weight})),
            ("osdmap", json!({"prefix": "osd crush add-bucket", "name": NAME, "type": self.bucket_type()?})),
            ("mgr", json!({"prefix": "mgr module enable", "module": NAME, "force": true})),
            (
                "mdsmap",
                json!({"prefix": "fs flag set", "flag_name": "enable_multiple", "val": self.is_single_fs()?.to_string(), "yes_i_really_mean_it": true}),
            ),
            ("auth", json!({"prefix": "auth get-or-create", "entity": format!("client.{NAME}")})),
            (
                "config",
                json!({"prefix": "config set", "who": format!("client.{NAME}"), "name": "debug_ms", "value": "1"}),
            ),
            ("kv", json!({"prefix": "config-key set", "key": NAME, "val": "1"})),
            ("health", json!({"prefix": "health mute", "code": NAME, "sticky": true})),
            ("logm", json!({"prefix": "log", "logtext": [NAME]})),
        ];
        let has_gateways = self.store.read_version("nvmeofgw", "last_committed").is_ok_and(|last| last.0 > 0);
        let gateway =
            ("nvmeofgw", json!({"prefix": "nvme-gw create", "id": NAME, "pool": NAME, "group": NAME}));
        let mut changed = Vec::new();
        for (service, command) in changes.into_iter().chain(has_gateways.then_some(gateway)) {
            let store = self.store;
            let version = || store.read_version(service, "last_committed").map_err(|error| error.to_string());
            let before = version()?;
            self.run(&command)?;
            if version()? <= before {
                return Err(format!("`ceph {}` did not change {service}", words(&command)));
            }
            changed.push(service);
        }
        Ok(changed)
    }

    /// A cluster may have its own types of buckets. The first is that of devices.
    fn bucket_type(&mut self) -> Result<Value, String> {
        Ok(parse_output(&self.query("osd crush dump")?)?["types"][1]["name"].take())
    }

    fn is_single_fs(&mut self) -> Result<bool, String> {
        Ok(parse_output(&self.query("fs dump")?)?["feature_flags"]["enable_multiple"] != true)
    }

    pub(super) fn run(&mut self, command: &Value) -> Result<CommandReply, String> {
        match self.command(command, Bytes::new())? {
            reply if reply.code == 0 => Ok(reply),
            reply => Err(format!("`ceph {}` failed: {}", words(command), reply.message)),
        }
    }

    /// Runs a command until its changes are committed. Returns the reply, which may be a rejection.
    pub fn command(&mut self, command: &Value, input: Bytes) -> Result<CommandReply, String> {
        self.requests += 1;
        let admin = AdminCommand::Monitor { command: command.to_string(), input, caller: None };
        self.events.push_back(Event::Admin { request: RequestId(self.requests), command: admin });
        let deadline = self.now.mono + COMMAND_TIMEOUT;
        loop {
            self.settle();
            let next = self.peers.iter().chain([&*self]).filter_map(|it| it.monitor.next_deadline()).min();
            match (&self.halt, self.reply.take(), next) {
                (Some(halt), ..) => return Err(halt.to_string()),
                (_, Some(reply), _) => return Ok(reply),
                (_, _, Some(next)) if self.now.mono < deadline => {
                    let mono = next.max(self.now.mono + Duration::from_millis(1));
                    self.for_each_member(|member| {
                        member.now.mono = mono;
                        member.events.push_back(Event::Deadline);
                    });
                }
                _ => return Err(format!("`ceph {}` got no reply", words(command))),
            }
        }
    }

    /// Handles all events, and delivers the messages that they cause.
    fn settle(&mut self) {
        loop {
            let mut sent = Vec::new();
            self.for_each_member(|member| {
                while let Some(event) = member.events.pop_front() {
                    member.feed(event);
                }
                sent.extend(member.outbox.drain(..).map(|(to, message)| (member.addrs.clone(), to, message)));
            });
            if sent.is_empty() {
                return;
            }
            self.for_each_member(|member| {
                let received = sent.extract_if(.., |(_, to, _)| *to == member.addrs);
                member.events.extend(received.map(|(peer, _, message)| Event::PeerMessage { peer, message }));
            });
        }
    }

    fn for_each_member(&mut self, mut action: impl FnMut(&mut Self)) {
        action(self);
        self.peers.iter_mut().for_each(action);
    }
}

/// Parses the JSON output of a command. ceph-mon prints names and values that are not UTF-8 as they are.
pub fn parse_output(output: &[u8]) -> Result<Value, String> {
    serde_json::from_str(&String::from_utf8_lossy(output)).map_err(|error| error.to_string())
}

fn words(command: &Value) -> &str {
    command["prefix"].as_str().unwrap_or_default()
}

impl Driver for Trial<'_> {
    fn durability(&mut self) -> Option<&mut DurabilityQueue> {
        self.halt.is_none().then_some(&mut self.durability)
    }

    fn handle(&mut self, event: Event) -> Vec<Effect> {
        self.monitor.handle(self.now, self.store, event);
        self.monitor.effects().collect()
    }

    fn execute_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Persist { id, transaction, .. } => match self.store.apply(&[transaction], false) {
                Ok(()) => self.events.push_back(Event::Persisted(id)),
                Err(error) => self.halt = Some(error.into()),
            },
            Effect::Compute(job) => self.events.push_back(Event::Computed(job.run(self.store))),
            Effect::Send { to, message, .. } => self.outbox.push((to, message)),
            Effect::AdminReply { reply, .. } => self.reply = Some(reply),
            Effect::Halt(halt) => self.halt = Some(halt),
            // All others leave the process.
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_that_is_not_utf8_is_parsed() {
        let dump = parse_output(b"{\"name\": \"caf\xe9\", \"require_osd_release\": \"reef\"}").unwrap();
        assert_eq!(dump, json!({"name": "caf\u{fffd}", "require_osd_release": "reef"}));
        assert!(parse_output(b"{\"name\": \"caf\xe9").is_err());
    }
}

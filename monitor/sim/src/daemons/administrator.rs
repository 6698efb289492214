//! The simulated administrator: sets up the cluster, keeps changing it, and finally repairs what keeps it from
//! serving.

use std::collections::{BTreeMap, VecDeque};

use mon_core::event::ClientInfo;
use mon_osdmap::OsdId;
use mon_osdmap::pool::PoolFlags;
use mon_types::fsmap::MdsState;
use mon_types::message::{Envelope, MMonCommand, Message};
use rand::RngExt;
use serde_json::{Value, json};

use super::{GATEWAYS, OSDS, Program, Turn, gateway_id, osd_uuid};
use crate::invariant::CheckResult;
use crate::invariant::daemon_maps::DaemonMaps;
use crate::node::fsid;

const FILE_SYSTEMS: [&str; 2] = ["f", "g"];

#[derive(Debug)]
pub(super) struct Administrator {
    /// Steps that must succeed. A step's commands are sent together, once those of the previous step have replies.
    setup: VecDeque<Vec<Value>>,
    /// Commands without a reply, by tid. They are resent in each new session.
    open: BTreeMap<u64, Value>,
    last_tid: u64,
    /// Pools created and not yet deleted, excluding those of file systems. No name is reused.
    pools: VecDeque<String>,
}

impl Program for Administrator {
    fn connected(&mut self, turn: &mut Turn<'_>) {
        for (tid, command) in &self.open {
            let cmd = vec![command.to_string()];
            let command =
                MMonCommand { paxos: Default::default(), fsid: fsid(), cmd, input: Default::default() };
            turn.outbox.push(Message::from(command).with_tid(*tid));
        }
    }

    fn tick(&mut self, turn: &mut Turn<'_>) {
        if !self.open.is_empty() {
            return;
        }
        let commands = match self.setup.front() {
            Some(step) => step.clone(),
            None if turn.faults_ended => repairs(turn.maps),
            None => self.change(turn),
        };
        for command in commands {
            self.last_tid += 1;
            self.open.insert(self.last_tid, command);
        }
        self.connected(turn);
    }

    fn handle_message(&mut self, turn: &mut Turn<'_>, envelope: Envelope) -> CheckResult {
        let Message::MonCommandAck(ack) = envelope.message else {
            return Err(format!("{} was not requested", envelope.message.name()));
        };
        let Some(command) = self.open.remove(&envelope.tid) else { return Ok(()) };
        if ack.code != 0 && !self.setup.is_empty() {
            return Err(format!("{command} was rejected: {}", ack.message));
        }
        if self.open.is_empty() && self.setup.pop_front().is_some() {
            self.tick(turn);
        }
        Ok(())
    }

    fn waiting_for(&self, _: &ClientInfo, maps: &DaemonMaps) -> Option<String> {
        if let Some(command) = self.open.values().chain(self.setup.iter().flatten()).next() {
            return Some(format!("has no answer to {command}"));
        }
        let mut pools = maps.osdmap().into_iter().flat_map(|map| map.pools.iter());
        if let Some((id, _)) = pools.find(|(_, pool)| pool.flags.contains(PoolFlags::CREATING)) {
            return Some(format!("waits for the PGs of pool {id}"));
        }
        maps.fsmap().into_iter().flat_map(|map| map.filesystems.values()).find_map(|fs| {
            let fs = &fs.mds_map;
            let active = fs.holders().filter(|info| info.state == MdsState::ACTIVE).count();
            let is_served = i32::try_from(active) == Ok(fs.max_mds) && active == fs.in_ranks.len();
            (!is_served).then(|| format!("sees {active} active ranks in {}, not {}", fs.fs_name, fs.max_mds))
        })
    }
}

impl Administrator {
    pub(super) fn new() -> Self {
        let new = |id| json!({"prefix": "osd new", "uuid": osd_uuid(OsdId(id)).to_string(), "id": id});
        let place = |id| {
            let place = [format!("host=h{id}"), "root=default".into()];
            json!({"prefix": "osd crush create-or-move", "id": id, "weight": 1.0, "args": place})
        };
        let pools = FILE_SYSTEMS.iter().flat_map(|fs| [format!("{fs}-meta"), format!("{fs}-data")]);
        let file_system = |fs| {
            let (metadata, data) = (format!("{fs}-meta"), format!("{fs}-data"));
            json!({"prefix": "fs new", "fs_name": fs, "metadata": metadata, "data": data})
        };
        let setup = [
            (0..OSDS).map(new).chain((0..GATEWAYS).map(|id| on_gateway("create", &gateway_id(id)))).collect(),
            (0..OSDS).map(place).chain(pools.map(|name| create_pool(&name))).collect(),
            FILE_SYSTEMS.map(file_system).into(),
        ];
        Self { setup: setup.into(), open: BTreeMap::new(), last_tid: 0, pools: VecDeque::new() }
    }

    fn change(&mut self, turn: &mut Turn<'_>) -> Vec<Value> {
        let fs = FILE_SYSTEMS[turn.rng.random_range(0..FILE_SYSTEMS.len())];
        let (osd, rank) = (turn.rng.random_range(0..OSDS), turn.rng.random_range(0..2));
        let command = match turn.rng.random_range(0..24) {
            0..3 => {
                let name = format!("p{}", self.last_tid);
                self.pools.push_back(name.clone());
                // Sent twice, as by two scripts that need the same pool.
                return vec![create_pool(&name); 2];
            }
            3..6 => return self.pools.pop_front().iter().map(|name| delete_pool(name)).collect(),
            6..9 => set(fs, "max_mds", rank + 1),
            9 | 10 => set(fs, "allow_standby_replay", turn.rng.random::<bool>()),
            11 => json!({"prefix": "mds fail", "role_or_gid": format!("{fs}:{rank}")}),
            12 => json!({"prefix": "fs fail", "fs_name": fs}),
            13 => json!({"prefix": "mgr fail"}),
            14 => json!({"prefix": "osd out", "ids": [osd.to_string()]}),
            15 => on_gateway("disable", &gateway_id(turn.rng.random_range(0..GATEWAYS))),
            _ => return repairs(turn.maps),
        };
        vec![command]
    }
}

/// Returns the commands that repair what only an administrator can repair.
fn repairs(maps: &DaemonMaps) -> Vec<Value> {
    let out = maps.osdmap().into_iter().flat_map(|map| map.existing()).filter(|(_, osd)| !osd.is_in());
    let mut commands: Vec<_> =
        out.map(|(id, _)| json!({"prefix": "osd in", "ids": [id.to_string()]})).collect();
    for fs in maps.fsmap().into_iter().flat_map(|map| map.filesystems.values()).map(|fs| &fs.mds_map) {
        let name = &fs.fs_name;
        let repaired = |rank| json!({"prefix": "mds repaired", "role": format!("{name}:{rank}")});
        commands.extend(fs.damaged.iter().map(repaired));
        commands.extend((!fs.is_joinable()).then(|| set(name, "joinable", true)));
        // A standby-replay daemon takes no other rank, and all daemons may be needed.
        let is_followed = fs.up.keys().any(|rank| fs.follower(*rank).is_some());
        commands.extend(is_followed.then(|| set(name, "allow_standby_replay", false)));
    }
    let gateways = maps.gateways.iter().flat_map(|map| map.groups.values()).flat_map(|group| &group.gateways);
    commands.extend(gateways.filter(|(_, it)| it.is_disabled).map(|(id, _)| on_gateway("enable", id)));
    commands
}

fn on_gateway(verb: &str, id: &str) -> Value {
    let group = moncluster_gateway::group();
    json!({"prefix": format!("nvme-gw {verb}"), "id": id, "pool": group.pool, "group": group.name})
}

fn create_pool(name: &str) -> Value {
    json!({"prefix": "osd pool create", "pool": name, "pg_num": 2})
}

fn delete_pool(name: &str) -> Value {
    json!({"prefix": "osd pool rm", "pool": name, "pool2": name, "yes_i_really_really_mean_it": true})
}

fn set(fs: &str, variable: &str, value: impl ToString) -> Value {
    let value = value.to_string();
    json!({"prefix": "fs set", "fs_name": fs, "var": variable, "val": value, "yes_i_really_mean_it": true})
}

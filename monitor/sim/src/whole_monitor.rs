//! The whole monitor as a process of the world: consensus and services as the daemon runs them.
//!
//! Requests of the simulator become commands, as over the admin socket. Sessions of clients come in as events
//! ([`crate::users`]).

use std::time::Duration;

use bytes::Bytes;
use mon_core::config::Config;
use mon_core::config::Identity;
use mon_core::consensus::Consensus;
use mon_core::effect::{CommandReply, Effect, Halt};
use mon_core::event::{AdminCommand, Event, RequestId};
use mon_core::monitor::Monitor;
use mon_core::now::Now;
use mon_core::operations::Operations;
use mon_core::quorum::ConsensusCommand;
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;
use serde_json::{Value as Json, json};

use crate::history::{Action, Key, Outcome, Value};
use crate::process::{Change, Process, Request};

impl Process for Monitor {
    const SERVICES: bool = true;

    fn mkfs(monmap: &MonMap) -> Transaction {
        mon_core::mkfs::mkfs(monmap, &Default::default())
    }

    fn boot(identity: Identity, config: Config, seed: [u8; 32], store: &dyn KvRead) -> Result<Self, Halt> {
        Self::new(identity, config, seed, store)
    }

    fn handle(&mut self, now: Now, store: &dyn KvRead, event: Event) {
        self.handle(now, store, event);
    }

    fn handle_request(&mut self, now: Now, store: &dyn KvRead, id: RequestId, request: Request) {
        for command in commands(&request) {
            self.handle(now, store, Event::Admin { request: id, command });
        }
    }

    fn outcome(action: Action, reply: &CommandReply) -> Option<Outcome> {
        match (action, reply.code) {
            (Action::Read, 0) => parse_stat(&reply.output).map(|(held, _)| Outcome::Held(held)),
            // A failed read does not affect the history.
            (Action::Read, _) => None,
            (Action::Write(_) | Action::Remove, 0) => Some(Outcome::Written),
            // A write that failed or timed out may still have happened.
            (Action::Write(_) | Action::Remove | Action::Swap(..), _) => Some(Outcome::Unknown),
        }
    }

    fn effects(&mut self) -> Vec<Effect> {
        self.effects().collect()
    }

    fn next_deadline(&self) -> Option<Duration> {
        self.next_deadline()
    }

    fn consensus(&self) -> &Consensus {
        self.consensus()
    }

    fn services(&self) -> Option<&Operations> {
        Some(self.operations())
    }
}

/// Returns the commands for a request.
fn commands(request: &Request) -> Vec<AdminCommand> {
    let monitor = |command: Json| AdminCommand::Monitor {
        command: command.to_string(),
        input: Bytes::new(),
        caller: None,
    };
    match request {
        Request::Client(key, action) => vec![monitor(kv_command(*key, *action, 0))],
        Request::Command(command) => vec![monitor(command.clone())],
        Request::Members(change) => match change {
            Change::Add(name, addrs) => {
                vec![monitor(json!({"prefix": "mon add", "name": name, "addr": addrs.to_string()}))]
            }
            Change::Remove(name) => vec![monitor(json!({"prefix": "mon rm", "name": name}))],
            // Only a learner that follows can replace a voter: the simulator repeats the request until one does.
            Change::Replace(old, (new, addrs)) => vec![
                monitor(json!({"prefix": "mon learner add", "name": new, "addr": addrs.to_string()})),
                monitor(json!({"prefix": "mon replace", "voter": old, "learner": new})),
            ],
            Change::Follow(name, addrs) => {
                vec![monitor(json!({"prefix": "mon learner add", "name": name, "addr": addrs.to_string()}))]
            }
            Change::Unfollow(name) => vec![monitor(json!({"prefix": "mon learner rm", "name": name}))],
        },
        Request::Consensus(order) => {
            let socket = |prefix: &str| AdminCommand::Socket {
                prefix: prefix.into(),
                arguments: [("yes_i_really_mean_it".to_owned(), Json::Bool(true))].into(),
            };
            vec![match order {
                ConsensusCommand::StepDown | ConsensusCommand::StepDownIfReplaceable => {
                    monitor(json!({"prefix": "mon step-down"}))
                }
                ConsensusCommand::Scrub => monitor(json!({"prefix": "mon scrub"})),
                ConsensusCommand::QuorumExit => socket("quorum exit"),
                ConsensusCommand::QuorumEnter => socket("quorum enter"),
                ConsensusCommand::SyncForce => socket("sync_force"),
                ConsensusCommand::ResetConnectionScores => socket("connection scores reset"),
                ConsensusCommand::AddPeerHint(addrs) => AdminCommand::Socket {
                    prefix: "add_bootstrap_peer_hintv".into(),
                    arguments: [("addrv".to_owned(), Json::String(addrs.to_string()))].into(),
                },
            }]
        }
    }
}

/// Returns the key of a register. One key is a prefix of all others, to distinguish key matches from prefix
/// matches.
#[must_use]
pub fn register(key: Key) -> String {
    match key.0 {
        0 => "r".into(),
        number => format!("r/{number}"),
    }
}

/// Returns the command for a register operation. A swap carries the expected revision.
#[must_use]
pub fn kv_command(key: Key, action: Action, revision: u64) -> Json {
    let key = register(key);
    match action {
        Action::Read => json!({"prefix": "config-key stat", "key": key, "format": "json"}),
        Action::Write(value) => json!({"prefix": "config-key set", "key": key, "val": text(value)}),
        Action::Remove => json!({"prefix": "config-key rm", "key": key}),
        Action::Swap(_, value) => json!({
            "prefix": "config-key cas", "key": key, "val": text(value), "expected_version": revision,
            "format": "json",
        }),
    }
}

/// Returns a register's value as it is stored.
#[must_use]
pub fn text(value: Value) -> String {
    value.0.to_string()
}

/// Parses `config-key stat`: the value and its revision.
#[must_use]
pub fn parse_stat(output: &[u8]) -> Option<(Option<Value>, u64)> {
    let stat: Json = serde_json::from_slice(output).ok()?;
    let value = match stat["exists"].as_bool()? {
        true => Some(Value(stat["text"].as_str()?.parse().ok()?)),
        false => None,
    };
    Some((value, stat["revision"].as_u64()?))
}

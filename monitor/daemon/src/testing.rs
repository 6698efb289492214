//! A scripted core, for tests of its callers.
#![allow(clippy::unwrap_used, reason = "only tests call this")]

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mon_core::effect::CommandReply;
use mon_core::effect::{KvChange, KvVersion};
use mon_core::event::{AdminCommand, Event};
use mon_core::status::Status;
use mon_types::addr::AddrVec;
use mon_types::entity::{EntityInstanceName, EntityName, EntityType};
use mon_types::kv_delta::KvDelta;
use mon_types::log::{LogEntry, Priority};
use mon_types::tail::Tail;
use mon_types::time::UTime;
use tokio::sync::watch;

use crate::engine::feed::Feed;
use crate::engine::handle::{CoreHandle, Published};
use crate::engine::queue::{self, EventReceiver};
use crate::engine::requests::Requests;
use crate::http::HttpConfig;

/// A core that replies by command prefix, and records each command with its input.
pub struct ScriptedCore {
    script: BTreeMap<String, CommandReply>,
    status: Status,
}

/// Returns a cluster log entry.
pub fn log_line(message: impl Into<String>) -> LogEntry {
    LogEntry {
        name: EntityName::new(EntityType::Mon, "a"),
        rank: EntityInstanceName { kind: 1, number: 0 },
        addrs: AddrVec::default(),
        stamp: UTime { sec: 1_763_852_353, nsec: 904_123_456 },
        seq: 12,
        priority: Priority::INFO,
        message: message.into(),
        channel: "cluster".into(),
        tail: Tail::default(),
    }
}

/// Returns a handle, and the receiver of its requests.
pub fn handle() -> (CoreHandle, EventReceiver) {
    let (handle, _, _, receiver) = parts(Status::default());
    (handle, receiver)
}

fn parts(status: Status) -> (CoreHandle, Requests, watch::Sender<Arc<Status>>, EventReceiver) {
    let (sender, receiver) = queue::channel(8, 8);
    let requests = Requests::new(sender);
    let (status_sender, status) = watch::channel(Arc::new(status));
    let published =
        Published { status, kv: Arc::new(Feed::new(100, 10_000)), log: Arc::new(Feed::new(1000, 16 << 20)) };
    (CoreHandle::new(requests.clone(), published), requests, status_sender, receiver)
}

impl ScriptedCore {
    pub fn new() -> Self {
        Self { script: BTreeMap::new(), status: Status::default() }
    }

    /// Sets the reply to a command.
    pub fn on(mut self, prefix: &str, code: i32, message: &str, output: &str) -> Self {
        let output = Bytes::copy_from_slice(output.as_bytes());
        self.script.insert(prefix.into(), CommandReply { code, message: message.into(), output });
        self
    }

    /// Sets the published status.
    pub fn with_status(mut self, status: Status) -> Self {
        self.status = status;
        self
    }

    /// Starts the core, and returns its handle.
    pub fn handle(self) -> CoreHandle {
        self.start().0
    }

    /// Like `handle`, but also returns the feed of the cluster log.
    pub fn with_log(self) -> (CoreHandle, Arc<Feed<LogEntry>>) {
        let handle = self.handle();
        let log = handle.published().log.clone();
        (handle, log)
    }

    /// Like `handle`, but also returns the received commands as text: the JSON, a space, and the input.
    pub fn start(self) -> (CoreHandle, watch::Receiver<Vec<String>>) {
        let (handle, requests, status, mut events) = parts(self.status);
        let (asked, receiver) = watch::channel(Vec::new());
        let script = self.script;
        tokio::spawn(async move {
            let _status = status;
            while let Some(event) = events.next(None).await {
                let Event::Admin { request, command } = event else { continue };
                let (prefix, text) = match command {
                    AdminCommand::Monitor { command, input, .. } => {
                        let json: serde_json::Value = serde_json::from_str(&command).unwrap();
                        let input = String::from_utf8_lossy(&input).into_owned();
                        (json["prefix"].as_str().unwrap().to_owned(), format!("{command} {input}"))
                    }
                    AdminCommand::AuditWatch { key_prefix, .. } => {
                        ("watch".into(), format!("watch {key_prefix}"))
                    }
                    AdminCommand::Socket { prefix, arguments } => {
                        let text = format!("{prefix} {}", serde_json::to_string(&arguments).unwrap());
                        (prefix, text)
                    }
                };
                asked.send_modify(|all| all.push(text));
                let unknown =
                    CommandReply { code: -22, message: "not in the script".into(), ..Default::default() };
                requests.complete_command(request, script.get(&prefix).cloned().unwrap_or(unknown));
            }
        });
        (handle, receiver)
    }
}

impl Feed<KvVersion> {
    /// Adds changes, which must be sorted by version.
    pub fn push_changes(&self, changes: Vec<KvChange>) {
        let version = |changes: &[KvChange]| {
            let delta =
                KvDelta(changes.iter().map(|change| (change.key.clone(), change.value.clone())).collect());
            KvVersion { version: changes[0].version, delta: (&delta).into() }
        };
        self.push_versions(changes.chunk_by(|a, b| a.version == b.version).map(version).collect());
    }
}

/// Returns the configuration of an endpoint on a free loopback port, without TLS or token.
pub fn plain_http_config() -> HttpConfig {
    HttpConfig {
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        tls: None,
        token_file: None,
        local_status: false,
        read_token_file: None,
        connections_max: 256,
        timeout: Duration::from_secs(10),
    }
}

/// Writes a self-signed certificate and its key to `cert.pem` and `key.pem`.
pub fn certificate(dir: &std::path::Path, name: &str) -> String {
    let pair = rcgen::generate_simple_self_signed(vec![name.to_owned(), "localhost".to_owned()]).unwrap();
    std::fs::write(dir.join("cert.pem"), pair.cert.pem()).unwrap();
    std::fs::write(dir.join("key.pem"), pair.signing_key.serialize_pem()).unwrap();
    pair.cert.pem()
}

impl Default for ScriptedCore {
    fn default() -> Self {
        Self::new()
    }
}

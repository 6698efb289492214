//! Keeps monitors at `mon_sessions_max`. Each session has a key of its own, because a monitor keeps its last sessions
//! for keys that have few.

use std::net::Shutdown;
use std::time::Duration;

use anyhow::{Context, Result};
use mon_client::{Client, Target};
use mon_interop::process::Process;
use moncluster_wait as wait;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{MDS, REPLY_TIMEOUT, ask_monitor};
use crate::admin::{Admin, items};
use crate::cluster::Cluster;
use crate::member::PORT;
use crate::thrash::attach::sockets;

/// The value of `mon_sessions_max`. It leaves room for the clients of all other states.
const SESSIONS_MAX: usize = 48;
const KEY_PREFIX: &str = "client.filler";

/// Dropping this closes the sessions.
pub(super) struct Sessions {
    monitors: Vec<usize>,
    /// One for each key.
    targets: Vec<Target>,
    clients: Vec<Client>,
}

/// Returns the lines of ceph.conf that bring the limit within reach.
pub(super) fn settings() -> String {
    format!("mon sessions max = {SESSIONS_MAX}\n")
}

pub(super) fn create_keys(admin: &Admin) -> Result<()> {
    let create = |number| {
        let entity = format!("{KEY_PREFIX}{number}");
        json!({"prefix": "auth get-or-create", "entity": entity, "caps": ["mon", "allow r"]})
    };
    admin.run_all((0..SESSIONS_MAX).map(create), SESSIONS_MAX)
}

impl Sessions {
    /// Takes all sessions of these monitors. The MDS and these clients lose theirs first, because the limit affects
    /// only those who log in.
    pub(super) fn take_all(cluster: &Cluster, monitors: Vec<usize>, clients: &[&Process]) -> Result<Self> {
        let mut targets = Vec::new();
        for entry in items(&cluster.admin.json("auth ls")?["auth_dump"]) {
            if let Some(entity) = entry["entity"].as_str().filter(|name| name.starts_with(KEY_PREFIX)) {
                targets.push(Target {
                    entity: entity.parse()?,
                    key: entry["key"].as_str().context("no key")?.parse()?,
                    keepalive: (Duration::from_secs(10), Duration::from_secs(30)),
                    open_timeout: Duration::ZERO,
                    ..cluster.admin.target.clone()
                });
            }
        }
        let mds = cluster.daemons.iter().map(|daemon| &daemon.process).filter(|process| process.name == MDS);
        let processes: Vec<_> = mds.chain(clients.iter().copied()).collect();
        for process in &processes {
            process.signal(Signal::STOP)?;
            sockets(process.pid().context("no process id")?)?
                .filter(|socket| socket.peer_addr().is_ok_and(|peer| peer.port() == PORT))
                .try_for_each(|socket| socket.shutdown(Shutdown::Both))?;
        }
        let mut sessions = Self { monitors, targets, clients: Vec::new() };
        sessions.fill(cluster)?;
        processes.iter().try_for_each(|process| process.signal(Signal::CONT))?;
        Ok(sessions)
    }

    /// Takes the sessions that are free, until each monitor lists as many as it may have.
    pub(super) fn fill(&mut self, cluster: &Cluster) -> Result<()> {
        for index in &self.monitors {
            let address = cluster.address(&cluster.monitors[*index]);
            wait::until(&format!("{} to be full", cluster.describe(*index)), REPLY_TIMEOUT, || {
                let listed = ask_monitor(cluster, *index, &json!({"prefix": "sessions", "format": "json"}))?;
                let listed: Value = serde_json::from_slice(&listed)?;
                let sessions = items(&listed).filter(|session| session["con_type"] != "mon");
                let names: Vec<_> = sessions.filter_map(|session| session["entity_name"].as_str()).collect();
                let unused =
                    self.targets.iter().filter(|it| !names.contains(&it.entity.to_string().as_str()));
                for target in unused.take(SESSIONS_MAX.saturating_sub(names.len())) {
                    let open = Client::open(Target { monitors: vec![address], ..target.clone() });
                    // Another client may have taken the session.
                    self.clients.extend(cluster.admin.runtime.block_on(open));
                }
                Ok((names.len() >= SESSIONS_MAX).then_some(()))
            })?;
        }
        Ok(())
    }
}

//! Fuzz targets: functions that take bytes from a peer, a client, a file or an administrator, and must never panic.
//! `fuzz/fuzz_targets` runs them under libFuzzer. `tests/corpus.rs` runs them on the corpus and on mutations of it.
//!
//! A decoder must return a value or an error, and a decoded value must survive a round trip.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a target fails by panicking")]

mod cephx;
mod command;
mod conf;
mod message;
mod msgr1;
mod osdmap;
mod session;
mod text;
mod value;
mod wire;

/// A fuzz target.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// The name of the target and of its corpus folder.
    pub name: &'static str,
    /// The function under test.
    pub run: fn(&[u8]),
    /// The relative run time of one input. The number of inputs is divided by it.
    pub cost: usize,
}

pub const TARGETS: &[Target] = &[
    Target { name: "message", run: message::message, cost: 1 },
    Target { name: "monmap", run: value::monmap, cost: 1 },
    Target { name: "transaction", run: value::transaction, cost: 1 },
    Target { name: "store_value", run: value::store_value, cost: 1 },
    Target { name: "auth_value", run: value::auth_value, cost: 1 },
    Target { name: "osdmap", run: osdmap::osdmap, cost: 4 },
    Target { name: "osdmap_incremental", run: osdmap::incremental, cost: 4 },
    Target { name: "crush", run: osdmap::crush, cost: 4 },
    Target { name: "keyring", run: text::keyring, cost: 1 },
    Target { name: "caps", run: text::caps, cost: 1 },
    Target { name: "name", run: text::name, cost: 1 },
    Target { name: "ceph_conf", run: conf::ceph_conf, cost: 4 },
    Target { name: "yaml", run: conf::yaml, cost: 8 },
    Target { name: "command_line", run: conf::command_line, cost: 8 },
    Target { name: "command", run: command::command, cost: 4 },
    Target { name: "signature", run: command::signature, cost: 1 },
    Target { name: "cephx", run: cephx::cephx, cost: 4 },
    Target { name: "handshake", run: wire::handshake, cost: 1 },
    Target { name: "msgr1", run: msgr1::msgr1, cost: 1 },
    Target { name: "session", run: session::session, cost: 20 },
];

/// Runs one target by its name.
///
/// # Panics
/// Panics if the target finds a bug or does not exist.
pub fn run(name: &str, input: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name);
    (target.expect("no such target").run)(input);
}

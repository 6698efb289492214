//! What is fuzzed: bytes of a peer, a client, a file or a person, each as a function that must not panic whatever it is
//! given. `fuzz/fuzz_targets` hands them what libFuzzer thinks of, `tests/corpus.rs` the corpus and what it makes of
//! it.
//!
//! Decoders have to give a value or an error, and a value must survive being encoded and decoded again.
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

/// Something that takes any bytes.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// Its name, and that of its corpus.
    pub name: &'static str,
    /// What an input goes through.
    pub run: fn(&[u8]),
    /// How much longer than others an input takes: how many fewer are tried.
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
/// When it finds something, or there is no such target.
pub fn run(name: &str, input: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name);
    (target.expect("no such target").run)(input);
}

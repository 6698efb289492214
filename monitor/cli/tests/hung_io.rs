//! Real monitors whose syncs, reads or log outputs do not return.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use mon_client::{Client, Target};
use serde_json::{Value, json};
use support::Dev;
use support::http::Endpoint;
use ureq::http::Method;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Three monitors with `hang.c` preloaded.
struct Cluster {
    dev: Dev,
    runtime: tokio::runtime::Runtime,
}

/// A kind of call hangs in one monitor, until this is dropped.
struct Hang(PathBuf);

impl Cluster {
    /// Restarts the monitors of `dev`, with this many threads each.
    fn restart(dev: Dev, threads: &str) -> Self {
        dev.run(&["down"]);
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/hang.c");
        let built =
            Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(dev.path("hang.so")).status();
        assert!(built.unwrap().success());
        let mut up = Command::new(env!("CARGO_BIN_EXE_mon"));
        up.args(["dev", "up", "--dir"]).arg(dev.folder.path());
        up.env("LD_PRELOAD", dev.path("hang.so")).env("HANG_DIR", dev.folder.path());
        up.envs([("MON_THREADS", threads), ("MON_LOG_TO_STDERR", "true")]);
        let output = up.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        dev.wait_for_quorum(&["a", "b", "c"]);
        Self { dev, runtime: tokio::runtime::Runtime::new().unwrap() }
    }

    /// Returns the leader's index.
    fn leader(&self) -> usize {
        let leader = || Ok(self.dev.status_over_http()["quorum"]["leader"].as_str().map(str::to_owned));
        usize::from(moncluster_wait::until("a leader", TIMEOUT, leader).unwrap().as_bytes()[0] - b'a')
    }

    fn hang(&self, index: usize, kind: &str) -> Hang {
        let pid_file = self.dev.path(&format!("run/mon.{}.pid", ["a", "b", "c"][index]));
        let path = self.dev.path(&format!("{kind}-{}", std::fs::read_to_string(pid_file).unwrap().trim()));
        std::fs::write(&path, "").unwrap();
        Hang(path)
    }

    /// Opens a session with one monitor. It has no keepalive timeout, so it moves only if that monitor closes it.
    fn client(&self, index: usize) -> Client {
        let target = Target::from_conf(&self.dev.path("ceph.conf"), "client.admin".parse().unwrap(), None);
        let target =
            Target { first: Some(index), keepalive: (TIMEOUT * 10, TIMEOUT * 20), ..target.unwrap() };
        let open = || {
            let client = self.runtime.block_on(Client::open(target.clone()))?;
            Ok(Some(client).filter(|client| self.is_at(client, index)))
        };
        moncluster_wait::until("a session", TIMEOUT, open).unwrap()
    }

    fn is_at(&self, client: &Client, index: usize) -> bool {
        client.monitor().is_some_and(|monitor| monitor.port() == self.dev.port + index as u16)
    }

    #[track_caller]
    fn run(&self, client: &Client, command: &Value) {
        let reply = client.command(command.to_string(), bytes::Bytes::new());
        let reply = self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, reply).await });
        let reply = reply.unwrap_or_else(|_| panic!("no reply to {command}\n{}", self.dev.logs())).unwrap();
        assert!(reply.code >= 0, "{}", reply.message);
    }

    #[track_caller]
    fn assert_reports_hung_disk(&self, index: usize) {
        let reply = Endpoint::at(self.dev.port + 100 + index as u16).request(Method::GET, "/readyz", &[], "");
        assert!(reply.status == 503 && reply.text.contains("the disk is hung"), "{reply:?}");
    }
}

impl Drop for Hang {
    fn drop(&mut self) {
        std::fs::remove_file(&self.0).unwrap();
    }
}

fn set(value: usize) -> Value {
    json!({"prefix": "config-key set", "key": "k", "val": value.to_string()})
}

#[test]
fn a_leader_whose_sync_hangs_leaves_with_its_clients_and_returns() {
    let cluster = Cluster::restart(Dev::up("3", &[]), "1");
    let leader = cluster.leader();
    let client = cluster.client(leader);
    let hang = cluster.hang(leader, "sync");
    cluster.run(&client, &set(1));
    assert!(!cluster.is_at(&client, leader));
    cluster.assert_reports_hung_disk(leader);
    let [hung, other] = [leader, (leader + 1) % 3].map(|index| ["a", "b", "c"][index]);
    for name in [hung, other] {
        cluster.dev.wait_for_findings(name, &[(hung, "disk_hung")]);
    }
    drop(hang);
    cluster.dev.wait_for_quorum(&["a", "b", "c"]);
    cluster.run(&cluster.client(leader), &set(2));
}

#[test]
fn a_leader_whose_read_hangs_loses_its_clients_and_returns() {
    let mut dev = Dev::up("3", &[]);
    let value = "x".repeat(20_000);
    let large = |key| json!({"prefix": "config-key set", "key": format!("big/{key}"), "val": value});
    dev.commands(&(0..50).map(|key| large(key).to_string()).collect::<Vec<_>>());
    // With one thread, the read blocks the network tasks and the HTTP endpoint too.
    for threads in ["1", "2"] {
        // After a restart only the keys from `config/` on are cached.
        let cluster = Cluster::restart(dev, threads);
        let leader = cluster.leader();
        let client = cluster.client(leader);
        let hang = cluster.hang(leader, "read");
        cluster.run(&client, &json!({"prefix": "config-key dump"}));
        assert!(!cluster.is_at(&client, leader));
        cluster.run(&client, &set(1));
        if threads != "1" {
            cluster.assert_reports_hung_disk(leader);
        }
        drop(hang);
        cluster.dev.wait_for_quorum(&["a", "b", "c"]);
        cluster.run(&cluster.client(leader), &set(2));
        dev = cluster.dev;
    }
}

#[test]
fn monitors_serve_while_their_log_files_and_stderr_are_blocked() {
    let cluster = Cluster::restart(Dev::up("3", &[]), "1");
    let client = cluster.client(cluster.leader());
    let hangs = [0, 1, 2].map(|index| cluster.hang(index, "log"));
    // An election is logged by every monitor.
    cluster.run(&client, &json!({"prefix": "mon set election_strategy", "strategy": "disallow"}));
    cluster.run(&client, &json!({"prefix": "log", "logtext": ["while blocked"]}));
    (0..200).for_each(|value| cluster.run(&client, &set(value)));
    let is_logged = || {
        let log = std::fs::read_to_string(cluster.dev.path("log/cluster.a.log"))?;
        Ok(log.contains("while blocked").then_some(()))
    };
    assert_eq!(is_logged().unwrap(), None);
    drop(hangs);
    moncluster_wait::until("the queued line", TIMEOUT, is_logged).unwrap();
}

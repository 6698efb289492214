//! Real clusters on loopback for tests.
#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    reason = "each test uses only a part of this module, and none re-exports it"
)]

pub mod http;

use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use mon_client::{Client, Target};
use serde_json::Value;

/// Returns the command `mon`, which finds none of the host's Ceph programs, units and configuration.
pub fn mon() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    command.envs([
        ("PATH", "/nonexistent"),
        ("SYSTEMD_UNIT_PATH", "/nonexistent"),
        ("CEPH_CONF", "/dev/null"),
    ]);
    command.env_remove("CEPH_ARGS").env_remove("CEPH_KEYRING");
    command
}

/// A development cluster that is stopped and deleted on drop.
pub struct Dev {
    pub folder: tempfile::TempDir,
    /// Port of the first monitor. The others use the next ports, and HTTP ports are 100 higher.
    pub port: u16,
}

impl Dev {
    /// Returns a cluster that is not started yet.
    pub fn with_port(port: u16) -> Self {
        Self { folder: tempfile::tempdir().unwrap(), port }
    }

    /// Returns a path in the cluster's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn up(mons: &str, more: &[&str]) -> Self {
        let dev = Self::with_port(free_ports());
        let port = dev.port.to_string();
        let mut arguments = vec!["up", "--mons", mons, "--base-port", &port];
        arguments.extend(more);
        dev.run(&arguments);
        dev
    }

    pub fn try_run(&self, arguments: &[&str]) -> (i32, String, String) {
        let mut command = mon();
        command.arg("dev").arg(arguments[0]).arg("--dir").arg(self.folder.path()).args(&arguments[1..]);
        let output = command.output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.code().unwrap(), text(&output.stdout), text(&output.stderr))
    }

    #[track_caller]
    pub fn run(&self, arguments: &[&str]) -> String {
        let (code, out, err) = self.try_run(arguments);
        if code != 0 {
            let logs = self.logs();
            panic!("mon dev {arguments:?}: exit {code}\n{out}\n{err}\n{logs}");
        }
        out
    }

    /// Returns the tail of every log, for failure messages.
    pub fn logs(&self) -> String {
        let mut text = String::new();
        for entry in std::fs::read_dir(self.folder.path().join("log")).into_iter().flatten().flatten() {
            let content = std::fs::read_to_string(entry.path()).unwrap_or_default();
            let tail: Vec<&str> = content.lines().rev().take(15).collect();
            let tail: Vec<&str> = tail.into_iter().rev().collect();
            text.push_str(&format!("== {}\n{}\n", entry.path().display(), tail.join("\n")));
        }
        text
    }

    pub fn status(&self) -> Value {
        let (_, out, err) = self.try_run(&["status", "-o", "json"]);
        serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {out}\n{err}"))
    }

    /// Returns the first monitor's `/v1/status`.
    pub fn status_over_http(&self) -> Value {
        http::Endpoint::at(self.port + 100).get("/v1/status")
    }

    pub fn quorum(&self) -> Vec<String> {
        serde_json::from_value(self.status()["quorum"].clone()).unwrap()
    }

    #[track_caller]
    pub fn wait_for_quorum(&self, names: &[&str]) {
        let formed = || Ok((self.quorum() == names).then_some(()));
        if let Err(error) = moncluster_wait::until("the quorum", Duration::from_secs(30), formed) {
            panic!("{error}: {:?}, wanted {names:?}\n{}", self.quorum(), self.logs());
        }
    }

    /// Waits until `mon doctor` on a monitor has exactly these findings, by monitor and cause. Returns its report.
    #[track_caller]
    pub fn wait_for_findings(&self, name: &str, wanted: &[(&str, &str)]) -> Value {
        let mut last = String::new();
        let report = moncluster_wait::until("the findings", Duration::from_secs(60), || {
            let mut doctor = mon();
            let output = doctor
                .args(["doctor", "-o", "json", "--mon", name, "--run-dir"])
                .arg(self.path("run"))
                .output()?;
            last = format!("{output:?}");
            let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            let has_all = report["findings"].as_array().is_some_and(|found| {
                found.len() == wanted.len()
                    && found
                        .iter()
                        .zip(wanted)
                        .all(|(it, (name, cause))| it["monitor"] == *name && it["cause"] == *cause)
            });
            Ok((has_all && output.status.success() == wanted.is_empty()).then_some(report))
        });
        report.unwrap_or_else(|error| panic!("{error}: wanted {wanted:?}, got {last}\n{}", self.logs()))
    }

    /// Runs CLI commands as client.admin in one session, and returns their outputs.
    #[track_caller]
    pub fn commands(&self, commands: &[String]) -> Vec<String> {
        let conf = self.folder.path().join("ceph.conf");
        let target = Target::from_conf(&conf, "client.admin".parse().unwrap(), None).unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let all = async {
            let client = Client::open(target).await.unwrap();
            let mut outputs = Vec::new();
            for command in commands {
                let reply = client.command(command.clone(), bytes::Bytes::new()).await.unwrap();
                assert!(reply.code >= 0, "{command}: {} {}", reply.code, reply.message);
                outputs.push(String::from_utf8_lossy(&reply.output).into_owned());
            }
            outputs
        };
        let limited = runtime.block_on(async { tokio::time::timeout(Duration::from_secs(60), all).await });
        limited.unwrap_or_else(|_| panic!("no answer\n{}", self.logs()))
    }

    pub fn put(&self, keys: std::ops::Range<u32>) {
        let put = |i| format!(r#"{{"prefix":"config-key set","key":"key/{i}","val":"value {i}"}}"#);
        self.commands(&keys.map(put).collect::<Vec<_>>());
    }

    #[track_caller]
    pub fn expect(&self, keys: std::ops::Range<u32>) {
        let get = |i| format!(r#"{{"prefix":"config-key get","key":"key/{i}"}}"#);
        let values = self.commands(&keys.clone().map(get).collect::<Vec<_>>());
        assert_eq!(values, keys.map(|i| format!("value {i}")).collect::<Vec<_>>());
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.try_run(&["down", "--delete"]);
    }
}

/// A monitor outside `mon dev`, killed on drop.
pub struct Monitor(pub Child);

impl Drop for Monitor {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the first port of a free range, far from those of concurrent tests.
pub fn free_ports() -> u16 {
    static NEXT: std::sync::atomic::AtomicU16 = std::sync::atomic::AtomicU16::new(0);
    let slot = NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    let own = (std::process::id() % 60) as u16;
    // Probe by connecting: a probing listener would survive in a child that another test is just forking.
    let is_free = |port: &u16| std::net::TcpStream::connect(("127.0.0.1", *port)).is_err();
    let candidates = (0..20).map(|i| 20_000 + own * 200 + slot * 10 + i * 600);
    candidates
        .into_iter()
        .find(|base| (0..8).all(|i| is_free(&(base + i)) && is_free(&(base + 100 + i))))
        .unwrap()
}

//! `mon backup`, scheduled backups, `mon restore`, and what the read-only token allows.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use support::Dev;
use support::http::Endpoint;
use ureq::http::Method;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `mon` in the cluster's directory. Returns stdout on success, and stderr on failure.
fn mon(dev: &Dev, line: &str) -> Result<String, String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    command.current_dir(dev.path("")).env("MON_URL", format!("http://127.0.0.1:{}", dev.port + 101));
    let output = command.args(line.split(' ')).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

fn json(dev: &Dev, line: &str) -> Value {
    serde_json::from_str(&mon(dev, &format!("{line} -o json")).unwrap()).unwrap()
}

#[test]
fn a_backup_taken_during_writes_restores_a_quorum() {
    let dev = Dev::up("3", &[]);
    fs::write(dev.path("key"), "0123456789abcdef".repeat(4)).unwrap();
    dev.put(0..10);
    let backup = std::thread::scope(|scope| {
        scope.spawn(|| dev.put(10..60));
        json(&dev, "backup --to copies --backup-key-file key")
    });
    let path = backup["path"].as_str().unwrap();
    assert_eq!((&backup["monitor"], &backup["in_quorum"]), (&json!("b"), &json!(true)));
    assert_eq!(dev.path(path).metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(json(&dev, &format!("backup verify {path} --backup-key-file key")), backup);
    assert!(mon(&dev, "backup list copies").unwrap().contains("encrypted"));
    assert!(mon(&dev, &format!("backup verify {path}")).unwrap_err().contains("is encrypted"));

    dev.run(&["down"]);
    let restore = |name: &str, rest: &str| {
        mon(&dev, &format!("restore --name {name} --ceph-conf ceph.conf --backup-key-file key {rest}"))
    };
    assert!(restore("a", path).unwrap_err().contains("already has a store"));
    ["a", "b", "c"].iter().for_each(|name| fs::remove_dir_all(dev.path(&format!("mon.{name}"))).unwrap());
    let mut bytes = fs::read(dev.path(path)).unwrap();
    fs::write(dev.path("truncated"), &bytes[..bytes.len() - 1]).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(dev.path("altered"), bytes).unwrap();
    for (rest, error) in [
        ("truncated", "truncated"),
        ("altered", "altered"),
        (&format!("{path} --fsid 11111111-2222-3333-4444-555555555555"), "belongs to cluster"),
        (&format!("{path} --member b=127.0.0.1"), "mon.a is not among"),
        (&format!("{path} --member a=127.0.0.1 --member b=127.0.0.1"), "--member b"),
    ] {
        let stderr = restore("a", rest).unwrap_err();
        assert!(stderr.contains(error) && !dev.path("mon.a").exists(), "{rest}: {stderr}");
    }
    for name in ["a", "b", "c"] {
        restore(name, path).unwrap();
        // Otherwise `mon dev up` would run mkfs.
        fs::write(dev.path(&format!("mon.{name}/made")), "").unwrap();
    }
    dev.run(&["up"]);
    dev.expect(0..10);
    let status = &dev.commands(&[json!({"prefix": "osd restore status"}).to_string()])[0];
    assert!(status.starts_with("paused"), "{status}");
}

#[test]
fn scheduled_backups_expire_and_the_read_only_token_gets_no_secrets() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    fs::write(dev.path("token"), "admin-0123456789abcdef").unwrap();
    fs::write(dev.path("read"), "read-0123456789abcdef").unwrap();
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", env!("CARGO_BIN_EXE_mon")]).current_dir(dev.path(""));
    let line = "run --name a --ceph-conf ceph.conf --http-token-file token --http-read-token-file read \
                --backup-interval 0.2 --backup-keep-last 2 --backup-keep-hourly 0 --backup-keep-daily 0 --backup-min-avail 0";
    let mut monitor = command.args(line.split(' ')).spawn().unwrap();

    let list = || serde_json::from_str::<Value>(&mon(&dev, "backup list backups/mon.a -o json").ok()?).ok();
    let first =
        moncluster_wait::until("a backup", TIMEOUT, || Ok(list().and_then(|all| all.get(0).cloned())))
            .unwrap();
    let has_expired =
        |all: Value| all.as_array().is_some_and(|all| all.len() == 2 && all[0]["path"] != first["path"]);
    moncluster_wait::until("it to expire", TIMEOUT, || Ok(list().is_some_and(has_expired).then_some(())))
        .unwrap();

    let endpoint = Endpoint::at(dev.port + 100);
    let metrics = endpoint.request(Method::GET, "/metrics", &[], "").text;
    let age = metrics.lines().find_map(|line| line.strip_prefix("moncluster_backup_age_seconds ")).unwrap();
    assert!(
        age.parse::<f64>().unwrap() < 60.0 && metrics.contains("moncluster_backup_failures_total 0"),
        "{metrics}"
    );
    let status = |method, path, who: &str| {
        endpoint
            .request(method, path, &[("authorization", &format!("Bearer {who}-0123456789abcdef"))], "")
            .status
    };
    assert_eq!(
        ["read", "admin", "other"].map(|who| status(Method::GET, "/v1/overview", who)),
        [200, 200, 401]
    );
    assert_eq!(status(Method::GET, "/ui", "other"), 200);
    for path in ["/v1/snapshot", "/v1/kv", "/v1/kv/key", "/v1/watch", "/v1/log", "/v1/events"] {
        assert_eq!(status(Method::GET, path, "read"), 403, "{path}");
    }
    assert_eq!(["read", "admin"].map(|who| status(Method::POST, "/v1/backups", who)), [403, 200]);
    monitor.kill().unwrap();
    monitor.wait().unwrap();
}

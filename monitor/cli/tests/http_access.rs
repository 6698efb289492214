//! Access to `/v1` of a real monitor with and without a token, and the resulting audit log entries.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

use rustix::process::{Uid, geteuid};
use serde_json::json;
use support::http::Endpoint;
use support::{Dev, Monitor};
use ureq::http::Method;

#[test]
fn changes_are_in_the_audit_log_without_values() {
    let dev = Dev::up("3", &[]);
    let [leader, peon] = [100, 101].map(|offset| Endpoint::at(dev.port + offset));
    assert_eq!(leader.request(Method::PUT, "/v1/kv/one", &[], "top-secret").status, 204);
    assert_eq!(peon.request(Method::PUT, "/v1/kv/two", &[("if-none-match", "*")], "top-secret").status, 200);
    assert_eq!(peon.request(Method::DELETE, "/v1/kv/one", &[], "").status, 204);
    assert_eq!(peon.request(Method::POST, "/v1/leader/step-down", &[], "").status, 200);
    let from = format!("127.0.0.1:0/0' entity='client.http-uid-{}'", geteuid().as_raw());
    let last = json!({"prefix": "log last", "num": 100, "channel": "audit"}).to_string();
    let mut audit = String::new();
    let complete = moncluster_wait::until("the audit lines", Duration::from_secs(60), || {
        audit = dev.commands(std::slice::from_ref(&last)).concat();
        let has = |command: &&str| audit.lines().any(|line| line.contains(&from) && line.contains(command));
        Ok(["config-key set", "config-key cas", "config-key rm", "mon step-down"]
            .iter()
            .all(has)
            .then_some(()))
    });
    assert!(complete.is_ok() && !audit.contains("top-secret"), "{audit}");
}

/// Runs `mon` in the cluster's directory, and returns its output if it succeeds.
fn mon(dev: &Dev, line: &str) -> Option<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    let output =
        command.current_dir(dev.path("")).env("MON_RUN_DIR", "run").args(line.split(' ')).output().unwrap();
    output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
}

fn start(dev: &Dev, auth: &str) -> Monitor {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    command.current_dir(dev.path("")).args([
        "run",
        "--name",
        "a",
        "--ceph-conf",
        "ceph.conf",
        "--http-auth",
        auth,
    ]);
    let monitor = Monitor(command.spawn().unwrap());
    moncluster_wait::until("a local command", Duration::from_secs(60), || Ok(mon(dev, "kv put k v")))
        .unwrap();
    monitor
}

#[test]
fn after_a_takeover_keys_need_a_token_that_local_commands_find() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    let mut tokens = std::collections::BTreeSet::new();
    for (auth, is_takeover, needs_token) in [
        ("token", false, true),
        ("auto", false, false),
        ("auto", true, true),
        ("uid", false, false),
        ("auto", false, true),
    ] {
        if is_takeover {
            fs::remove_file(dev.path("mon.a/store.db/SYNCED")).unwrap();
        }
        let (_monitor, endpoint) = (start(&dev, auth), Endpoint::at(dev.port + 100));
        let status = |path| endpoint.request(Method::GET, path, &[], "").status;
        assert_eq!(["/v1/kv/k", "/v1/log"].map(status), [if needs_token { 401 } else { 200 }; 2], "{auth}");
        assert_eq!(["/readyz", "/metrics", "/ui", "/v1/overview"].map(status), [200; 4]);
        assert_ne!(endpoint.request(Method::GET, "/v1/overview", &[("origin", "null")], "").status, 200);
        assert_eq!(mon(&dev, &format!("kv get k --url http://127.0.0.1:{}/", dev.port + 100)).unwrap(), "v");
        assert_eq!(mon(&dev, "doctor").unwrap().contains("can read all keys"), !needs_token);
        if needs_token {
            assert_eq!([status("/v1/snapshot"), endpoint.post("/v1/backups", &json!({})).status], [401; 2]);
            let file = dev.path("mon.a/http_token");
            assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
            assert!(tokens.insert(fs::read(file).unwrap()), "each start has a new token");
        }
    }
}

#[test]
fn a_monitor_that_the_drop_in_image_creates_needs_a_token() {
    let image = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    fs::hard_link(env!("CARGO_BIN_EXE_mon"), image.path().join("ceph-mon")).unwrap();
    // A shell writes the script, because a fork of this process could keep it open for writing.
    let script = r"printf '#!/bin/sh\necho ceph version 20.2.4\n' >ceph-mon.stock && chmod +x ceph-mon.stock &&
        ./ceph-mon --mkfs -i a -c /dev/null --mon-data data --public-addr 127.0.0.1 --mon-host 127.0.0.1 \
        --auth-supported none --fsid 11111111-2222-3333-4444-555555555555";
    let output = Command::new("sh").args(["-c", script]).current_dir(&image).output().unwrap();
    assert!(output.status.success() && image.path().join("data/http_token_required").exists(), "{output:?}");
}

#[test]
fn a_watch_is_audited_and_ends_with_its_token() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    let _monitor = start(&dev, "token");
    let token = fs::read_to_string(dev.path("mon.a/http_token")).unwrap();
    let mut stream = std::net::TcpStream::connect(("127.0.0.1", dev.port + 100)).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let headers = format!("Host: localhost\r\nConnection: close\r\nAuthorization: Bearer {}", token.trim());
    write!(stream, "GET /v1/watch?prefix=key/ HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
    let (mut stream, mut rest) = (BufReader::new(stream), String::new());
    stream.read_line(&mut rest).unwrap();
    dev.put(0..1);
    assert!(stream.by_ref().lines().any(|line| line.unwrap().contains("value 0")));
    fs::write(dev.path("mon.a/http_token"), "").unwrap();
    dev.put(1..2);
    stream.read_to_string(&mut rest).unwrap();
    assert!(rest.contains("the token was revoked") && !rest.contains("value 1"), "{rest}");
    let audit = dev.commands(&[json!({"prefix": "log last", "channel": "audit"}).to_string()]).concat();
    assert!(
        audit.contains(r#"'client.http-token' cmd={"prefix": "config-key watch", "key": "key/"}"#),
        "{audit}"
    );
}

mod system_tier {
    use super::*;

    #[test]
    fn another_local_user_gets_only_probes_and_metrics() {
        assert!(geteuid().is_root(), "run this test as root");
        let dev = Dev::up("1", &[]);
        dev.put(0..1);
        let port = dev.port + 100;
        // Linux changes the user of the calling thread only.
        let as_another_user = std::thread::spawn(move || {
            let uid = Uid::from_raw(1234);
            rustix::thread::set_thread_res_uid(uid, uid, uid).unwrap();
            let endpoint = Endpoint::at(port);
            for (method, path) in [
                (Method::GET, "/v1/kv/key/0"),
                (Method::PUT, "/v1/kv/planted"),
                (Method::DELETE, "/v1/kv/key/0"),
                (Method::GET, "/v1/watch"),
                (Method::GET, "/v1/events"),
                (Method::GET, "/v1/status"),
                (Method::POST, "/v1/leader/step-down"),
            ] {
                let answer = endpoint.request(method, path, &[], "");
                assert!(answer.status == 403 && answer.text.contains("uid 1234"), "{path}: {answer:?}");
            }
            for path in ["/livez", "/metrics"] {
                assert_eq!(endpoint.request(Method::GET, path, &[], "").status, 200, "{path}");
            }
        });
        as_another_user.join().unwrap();
        assert_eq!(Endpoint::at(port).get("/v1/kv?prefix=planted")["keys"], json!([]));
        dev.expect(0..1);
    }
}

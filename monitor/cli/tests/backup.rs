//! `mon backup`, scheduled backups, `mon restore`, `mon salvage`, crash reports, and what the read-only token allows.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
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

    let rehearsed = json(&dev, &format!("backup verify {path} --rehearse --backup-key-file key"));
    assert!(rehearsed["rehearsed"].as_array().unwrap().contains(&json!("osdmap")), "{rehearsed}");
    let spare = format!("restore --name x --data mon.x --member x=127.0.0.1 --backup-key-file key {path}");
    assert!(mon(&dev, &spare).unwrap_err().contains("still has a quorum") && !dev.path("mon.x").exists());
    dev.run(&["kill", "--mon", "c"]);
    dev.wait_for_quorum(&["a", "b"]);
    let shrink = mon(&dev, "shrink-monmap --name c --ceph-conf ceph.conf --keep c");
    assert!(shrink.unwrap_err().contains("still has a quorum"));

    dev.run(&["down"]);
    fs::rename(dev.path("mon.c/store.db"), dev.path("old.db")).unwrap();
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
    // The restored quorum does not count as the old one.
    assert!(restore("c", &format!("{path} --data late.c")).unwrap().contains("the backup is from 20"));

    // The old store of mon.c returns, and is replaced.
    dev.put(100..101);
    dev.run(&["down"]);
    fs::remove_dir_all(dev.path("mon.c/store.db")).unwrap();
    fs::rename(dev.path("old.db"), dev.path("mon.c/store.db")).unwrap();
    dev.run(&["up"]);
    dev.expect(100..101);
    assert!(dev.status_over_http()["paxos"]["first_committed"].as_u64() > Some(1 << 32));
    assert!(dev.path("mon.c/store.db.old-1").exists());
}

/// Starts mon.a of a stopped cluster with further options.
fn start(dev: &Dev, options: &str) -> Child {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", env!("CARGO_BIN_EXE_mon")]).current_dir(dev.path(""));
    command.args(format!("run --name a --ceph-conf ceph.conf {options}").split_whitespace()).spawn().unwrap()
}

#[test]
fn a_restore_is_refused_beside_a_quorum_without_cephx() {
    let dev = Dev::up("1", &[]);
    let backup: Value = serde_json::from_str(&mon_a(&dev, "backup --to copies -o json").unwrap()).unwrap();
    dev.run(&["down"]);
    let mut monitor = start(&dev, "--auth-cluster-required none --auth-service-required none");
    wait_for_check(&dev, "AUTH_NOT_REQUIRED", true);
    let spare =
        format!("restore --name x --data mon.x --member x=127.0.0.1 {}", backup["path"].as_str().unwrap());
    assert!(mon(&dev, &spare).unwrap_err().contains("still has a quorum"));
    monitor.kill().unwrap();
    monitor.wait().unwrap();
}

fn wait_for_check(dev: &Dev, code: &str, is_raised: bool) {
    let has = || {
        mon_a(dev, "status -o json")
            .is_ok_and(|status| status.contains("HEALTH_") && status.contains(code) == is_raised)
    };
    moncluster_wait::until(code, TIMEOUT, || Ok(has().then_some(()))).unwrap();
}

fn mon_a(dev: &Dev, line: &str) -> Result<String, String> {
    mon(dev, &format!("{line} --url http://127.0.0.1:{}", dev.port + 100))
}

fn largest(dev: &Dev, extension: &str) -> PathBuf {
    let files = fs::read_dir(dev.path("mon.a/store.db")).unwrap().map(|entry| entry.unwrap().path());
    let files = files.filter(|path| path.extension().is_some_and(|it| it == extension));
    files.max_by_key(|path| path.metadata().unwrap().len()).unwrap()
}

#[test]
fn a_failing_backup_is_a_health_check_and_an_osd_key_causes_a_backup() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    let mut monitor = start(&dev, "--backup-interval 3600 --backup-min-avail 0 --backup-key-file key");
    wait_for_check(&dev, "MON_BACKUP_FAILED", true);
    fs::write(dev.path("key"), "0123456789abcdef".repeat(4)).unwrap();
    mon_a(&dev, "backup").unwrap();
    wait_for_check(&dev, "MON_BACKUP_FAILED", false);
    monitor.kill().unwrap();
    monitor.wait().unwrap();

    let mut monitor = start(&dev, "--backup-interval 3600 --backup-min-avail 0");
    wait_for_check(&dev, "MON_BACKUP_FAILED", false);
    dev.commands(&[json!({"prefix": "auth add", "entity": "osd.0"}).to_string()]);
    let has_two = || json(&dev, "backup list backups/mon.a").get(1).map(drop);
    moncluster_wait::until("a second backup", TIMEOUT, || Ok(has_two())).unwrap();

    kill_process(Pid::from_child(&monitor), Signal::ABORT).unwrap();
    assert_eq!(monitor.wait().unwrap().signal(), Some(Signal::ABORT.as_raw()));
    let reports = fs::read_dir(dev.path("run")).unwrap().map(|entry| entry.unwrap().path());
    let reports: Vec<_> = reports.filter(|path| path.join("done").exists()).collect();
    let meta: Value = serde_json::from_slice(&fs::read(reports[0].join("meta")).unwrap()).unwrap();
    assert_eq!((reports.len(), &meta["entity_name"]), (1, &json!("mon.a")));
}

/// `mon backup --to` reads nothing while S3 is slow.
#[test]
fn a_download_may_pause_for_longer_than_the_http_timeout() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    let mut monitor = start(&dev, "--http-timeout 1");
    wait_for_check(&dev, "MON_STORE_CORRUPT", false);
    let connect = || TcpStream::connect(("127.0.0.1", dev.port + 100)).unwrap();
    let mut download = connect();
    download.write_all(b"GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    // Each of these ends after the timeout.
    (0..2).for_each(|_| _ = connect().read(&mut [0]));
    download.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
    let mut replies = Vec::new();
    download.read_to_end(&mut replies).unwrap();
    assert_eq!(String::from_utf8_lossy(&replies).matches("HTTP/1.1 200").count(), 2);
    monitor.kill().unwrap();
    monitor.wait().unwrap();
}

#[test]
fn the_last_store_is_salvaged_from_each_kind_of_damage() {
    let dev = Dev::up("1", &[]);
    let salvage = || mon(&dev, "salvage --name a --ceph-conf ceph.conf").unwrap();
    let noise = |n: u32| {
        (0..3000).map(|at| format!("{:08x}", (n * 3000 + at).wrapping_mul(0x9e37_79b1))).collect::<String>()
    };
    let put =
        |n| json!({"prefix": "config-key set", "key": format!("noise/{n}"), "val": noise(n)}).to_string();
    dev.put(0..10);
    dev.commands(&(0..30).map(put).collect::<Vec<_>>());
    dev.run(&["down"]);
    assert!(salvage().contains("intact"));
    // A start moves the WAL into an SST file.
    dev.run(&["up"]);
    dev.run(&["down"]);
    let mut bytes = fs::read(largest(&dev, "sst")).unwrap();
    let at = bytes.len() / 4;
    bytes[at] ^= 0xff;
    fs::write(largest(&dev, "sst"), &bytes).unwrap();
    dev.run(&["up"]);
    assert!(mon_a(&dev, "backup --to copies").unwrap_err().contains("did not complete"));
    wait_for_check(&dev, "MON_STORE_CORRUPT", true);
    dev.run(&["down"]);
    assert!(salvage().contains("unreadable: the keys between"));
    dev.run(&["up"]);
    wait_for_check(&dev, "MON_STORE_CORRUPT", false);
    let get = |n| json!({"prefix": "config-key get", "key": format!("noise/{n}")}).to_string();
    assert!(dev.commands(&(0..30).map(get).collect::<Vec<_>>()) == (0..30).map(noise).collect::<Vec<_>>());

    for file in ["log", "CURRENT"] {
        dev.commands(&(0..5).map(put).collect::<Vec<_>>());
        dev.run(&["down"]);
        match file {
            "log" => {
                fs::File::options().write(true).open(largest(&dev, file)).unwrap().set_len(60_000).unwrap()
            }
            _ => fs::remove_file(dev.path("mon.a/store.db").join(file)).unwrap(),
        }
        let error = mon(&dev, "extract-monmap --name a --ceph-conf ceph.conf monmap").unwrap_err();
        assert!(error.contains("`mon salvage`"), "{error}");
        assert!(salvage().contains("any later change is lost"));
        dev.run(&["up"]);
        dev.expect(0..10);
        wait_for_check(&dev, "OSDMAP_RESTORE_PAUSED", true);
    }
    assert!(dev.path("mon.a/store.db.damaged-3").exists() && !dev.path("mon.a/salvage.tmp").exists());
}

#[test]
fn scheduled_backups_expire_and_the_read_only_token_gets_no_secrets() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    fs::write(dev.path("token"), "admin-0123456789abcdef").unwrap();
    fs::write(dev.path("read"), "read-0123456789abcdef").unwrap();
    let options = "--http-token-file token --http-read-token-file read --backup-interval 0.2 --backup-keep-last 2 \
                   --backup-keep-hourly 0 --backup-keep-daily 0 --backup-min-avail 0";
    let mut monitor = start(&dev, options);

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

#[test]
fn keys_are_exported_from_a_backup_and_from_a_damaged_store() {
    let dev = Dev::up("1", &[]);
    let set = |key| json!({"prefix": "config-key set", "key": key, "val": "passphrase"}).to_string();
    let create = json!({"prefix": "auth get-or-create-key", "entity": "osd.7"}).to_string();
    let key = dev.commands(&[create, set("dm-crypt/osd/1/luks")]).remove(0);
    let backup = mon_a(&dev, "backup --to copies").unwrap().lines().next().unwrap().to_owned();
    dev.commands(&[set("dm-crypt/../../escaped")]);
    assert!(mon(&dev, "export-keys mon.a --to running").is_err() && !dev.path("running").exists());
    dev.run(&["down"]);
    fs::remove_file(dev.path("mon.a/store.db/CURRENT")).unwrap();
    assert!(mon(&dev, &format!("export-keys {backup} --to one")).unwrap().contains("1 dm-crypt keys"));
    assert!(mon(&dev, "export-keys mon.a --to two").unwrap_err().contains("not a plain path"));
    for to in ["one", "two"].map(|name| dev.path(name)) {
        assert!(fs::read_to_string(to.join("keyring")).unwrap().contains(key.trim()));
        assert_eq!(fs::read(to.join("dm-crypt/osd/1/luks")).unwrap(), b"passphrase");
        assert_eq!(to.metadata().unwrap().permissions().mode() & 0o777, 0o700);
    }
    assert!(!dev.path("escaped").exists() && !dev.path("mon.a/store.db/CURRENT").exists());
}

#[test]
fn a_full_target_keeps_the_last_good_backup_and_becomes_overdue() {
    let dev = Dev::up("1", &[]);
    let take = |_| dev.path(mon_a(&dev, "backup --to backups/mon.a").unwrap().lines().next().unwrap());
    let files: [PathBuf; 3] = std::array::from_fn(take);
    dev.run(&["down"]);
    fs::write(&files[2], "damaged").unwrap();
    let mut monitor = start(&dev, "--backup-interval 0.2 --backup-min-avail 100");
    wait_for_check(&dev, "MON_BACKUP_FAILED", true);
    wait_for_check(&dev, "MON_BACKUP_OVERDUE", true);
    assert_eq!(files.map(|file| file.exists()), [false, true, true]);
    monitor.kill().unwrap();
    monitor.wait().unwrap();
}

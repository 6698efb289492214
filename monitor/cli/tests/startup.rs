//! A monitor starts wherever ceph-mon starts, and `check-takeover` says beforehand whether it will.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

use mon_store::KvStore;
use mon_types::encode::{Decode, Encode};
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;
use serde_json::{Value, json};
use support::{Dev, Monitor};

/// Returns a Reef cluster that has run, with a ceph.conf that has no `mon_release`, like that of a packaged monitor.
fn stopped(mons: &str) -> Dev {
    let dev = Dev::up(mons, &["--release", "reef"]);
    dev.put(0..1);
    dev.run(&["down"]);
    let conf = std::fs::read_to_string(dev.path("ceph.conf")).unwrap();
    std::fs::write(dev.path("ceph.conf"), conf.replace("mon release = reef\n", "")).unwrap();
    dev
}

fn mon(dev: &Dev, line: &str) -> Command {
    let mut command = support::mon();
    command
        .args(line.split_whitespace())
        .current_dir(dev.folder.path())
        .env("CEPH_CONF", dev.path("ceph.conf"));
    command.env("TMPDIR", dev.folder.path()).stdin(Stdio::null());
    command
}

#[track_caller]
fn output(command: &mut Command, code: i32) -> String {
    let output = command.output().unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed
}

fn start(dev: &Dev, name: &str, more: &str) -> Monitor {
    Monitor(mon(dev, &format!("ceph-mon -f -i {name} {more}")).spawn().unwrap())
}

fn inject(dev: &Dev, name: &str, change: impl FnOnce(&mut MonMap)) {
    output(&mut mon(dev, &format!("ceph-mon -i {name} --extract-monmap map")), 0);
    let mut map = MonMap::from_bytes(&std::fs::read(dev.path("map")).unwrap()).unwrap();
    change(&mut map);
    std::fs::write(dev.path("map"), map.to_bytes()).unwrap();
    output(&mut mon(dev, &format!("ceph-mon -i {name} --inject-monmap map")), 0);
}

#[track_caller]
fn wait(dev: &Dev, what: &str, mut condition: impl FnMut() -> bool) {
    let waited = moncluster_wait::until(what, Duration::from_secs(60), || Ok(condition().then_some(())));
    assert!(waited.is_ok(), "{what}\n{}", dev.logs());
}

fn query(dev: &Dev, prefix: &str) -> Value {
    serde_json::from_str(&dev.commands(&[json!({"prefix": prefix, "format": "json"}).to_string()])[0])
        .unwrap()
}

fn has_check(dev: &Dev, code: &str) -> bool {
    query(dev, "health")["checks"].get(code).is_some()
}

#[test]
fn settings_that_the_quorum_does_not_need_keep_no_monitor_down() {
    let dev = stopped("1");
    let invalid = "--cluster= --mon-host=1.2.3.4:x --public-network=eth0 --mon-http-token-file=token \
        --fsid=x --key=x --mon-backup-interval=soon";
    let _monitor = start(&dev, "a", invalid);
    wait(&dev, "the health checks", || {
        has_check(&dev, "MON_HTTP_CLOSED") && has_check(&dev, "MON_BACKUP_FAILED")
    });
    for name in ["fsid", "key"] {
        let mkfs = format!("ceph-mon -i a --mkfs --mon-data new --{name}=x");
        assert!(output(&mut mon(&dev, &mkfs), 10).contains(&format!("mon: {name} = ")));
    }
    assert!(TcpStream::connect(("127.0.0.1", dev.port + 100)).is_err());

    std::fs::write(dev.path("token"), "# Ansible managed\n0123456789abcdef\n").unwrap();
    wait(&dev, "the endpoint", || !has_check(&dev, "MON_HTTP_CLOSED"));
    dev.commands(&[json!({"prefix": "osd set", "key": "noout"}).to_string()]);
    wait(&dev, "a check to mute", || has_check(&dev, "OSDMAP_FLAGS"));
    dev.commands(&[json!({"prefix": "health mute", "code": "OSDMAP_FLAGS"}).to_string()]);
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut status =
        mon(&dev, &format!("status --url http://127.0.0.1:{} --token-file token", dev.port + 100));
    status
        .env("all_proxy", format!("http://{}", proxy.local_addr().unwrap()))
        .env_remove("no_proxy")
        .env_remove("NO_PROXY");
    wait(&dev, "the mute", || output(&mut status, 0).contains("OSDMAP_FLAGS (muted): "));
}

#[test]
fn a_monitor_starts_without_a_temporary_directory() {
    let dev = stopped("1");
    let _monitor = Monitor(mon(&dev, "ceph-mon -f -i a").env("TMPDIR", "/nonexistent").spawn().unwrap());
    dev.expect(0..1);
}

#[test]
fn values_that_ceph_mon_does_not_read_keep_no_monitor_down() {
    let dev = stopped("1");
    let conf = std::fs::read_to_string(dev.path("ceph.conf")).unwrap();
    for line in ["mon_release = quincy", "mon_release = reeef", "fsid = ffffffff-1a0f-4a3c-9d8e-3b6d2a1c5e7f"]
    {
        std::fs::write(dev.path("own.conf"), format!("{conf}[mon.a]\n{line}\n")).unwrap();
        // The drop-in image passes such a default, which must not upgrade the cluster in place of an ignored value.
        let default = if line.contains("release") { "tentacle" } else { "reef" };
        let mut command = mon(&dev, &format!("ceph-mon -f -i a -c own.conf --default-mon-release={default}"));
        let _monitor = Monitor(command.env("MON_THREADS", "many").spawn().unwrap());
        dev.put(0..2);
        assert_eq!(query(&dev, "mon dump")["min_mon_release_name"], "reef", "{line}");
    }
}

#[test]
fn only_a_signal_that_the_monitor_cannot_handle_is_reported_by_its_unit() {
    let dev = stopped("1");
    std::fs::create_dir(dev.path("crashes")).unwrap();
    for status in ["0", "41", "TERM", "KILL", "ABRT", "SEGV"] {
        output(mon(&dev, "ceph-mon -i a --report-crash --crash-dir crashes").env("EXIT_STATUS", status), 0);
    }
    let reports = std::fs::read_dir(dev.path("crashes")).unwrap();
    let reports: Vec<_> = reports.map(|it| std::fs::read(it.unwrap().path().join("meta")).unwrap()).collect();
    let meta: Value = serde_json::from_slice(&reports[0]).unwrap();
    assert_eq!((reports.len(), &meta["assert_condition"]), (1, &json!("caught signal SIGSEGV")));
    assert!(meta["ceph_version"].as_str().unwrap().starts_with("18."), "{meta}");

    std::fs::write(dev.path("mon.a/min_mon_release"), "pacific\n").unwrap();
    let mut report = mon(&dev, "ceph-mon -i a --report-crash --crash-dir crashes");
    output(report.envs([("EXIT_STATUS", "SEGV"), ("MON_RELEASE", "tentacle")]), 0);
    assert_eq!(std::fs::read_dir(dev.path("crashes")).unwrap().count(), 2);
}

/// Rook runs it before every container of a monitor's pod.
#[test]
fn mkfs_accepts_a_damaged_store_and_leaves_it_unchanged() {
    let dev = stopped("1");
    let current = dev.path("mon.a/store.db/CURRENT");
    std::fs::write(&current, "damaged").unwrap();
    assert!(output(&mut mon(&dev, "ceph-mon -i a --mkfs"), 0).contains("left unchanged"));
    assert_eq!(std::fs::read(&current).unwrap(), b"damaged");
    output(&mut mon(&dev, "ceph-mon -f -i a"), 22);
}

#[test]
fn every_address_is_served_once_it_is_free() {
    let dev = stopped("1");
    let (first, second) = (("127.0.0.1", dev.port), ("127.0.0.2", dev.port));
    let addrs = format!("[v2:127.0.0.1:{0},v2:127.0.0.2:{0},v1:127.0.0.2:{1}]", dev.port, dev.port + 1);
    inject(&dev, "a", |map| map.mons.get_mut("a").unwrap().addrs = addrs.parse().unwrap());
    let [first_taken, second_taken] = [first, second].map(|address| TcpListener::bind(address).unwrap());
    let _monitor = start(&dev, "a", "--ms-bind-retry-count=30");
    wait(&dev, "a retry", || dev.logs().contains("retrying for"));
    drop(first_taken);
    wait(&dev, "the health check", || has_check(&dev, "MON_ADDRESS_UNAVAILABLE"));
    drop(second_taken);
    wait(&dev, "the second address", || !has_check(&dev, "MON_ADDRESS_UNAVAILABLE"));
    assert!(TcpStream::connect(second).is_ok() && TcpStream::connect(("127.0.0.2", dev.port + 1)).is_ok());
}

#[test]
fn injections_keep_the_release_and_end_in_one_monmap() {
    let dev = stopped("3");
    for (name, release) in [("a", 0), ("b", 20), ("b", 16), ("c", 16), ("c", 16), ("c", 16)] {
        inject(&dev, name, |map| map.min_mon_release.0 = release);
    }
    let _monitors = ["a", "b", "c"].map(|name| start(&dev, name, ""));
    dev.commands(&[json!({"prefix": "mon set-weight", "name": "a", "weight": 5}).to_string()]);
    let epoch = query(&dev, "mon dump")["epoch"].take();
    wait(&dev, "one monmap", || {
        (100..103).all(|offset| {
            let status = mon(&dev, &format!("quorum -o json --url http://127.0.0.1:{}", dev.port + offset))
                .output()
                .unwrap();
            serde_json::from_slice::<Value>(&status.stdout)
                .is_ok_and(|quorum| quorum["monmap_epoch"] == epoch)
        })
    });
    assert_eq!(query(&dev, "mon dump")["min_mon_release_name"], "reef");
}

/// ceph-mon's own `--inject-monmap` stores a map from `monmaptool` as it is.
#[test]
fn the_release_returns_after_ceph_mon_has_injected_a_monmap() {
    let dev = stopped("1");
    let store = mon_rocksdb::open(&dev.path("mon.a"), mon_rocksdb::TableFormat::Reef).unwrap();
    let mut map = mon_daemon::offline::monmap_store::newest(&store).unwrap().unwrap();
    map.min_mon_release.0 = 15;
    store
        .apply(&[mon_daemon::offline::monmap_store::inject_transaction(&store, map).unwrap().1], true)
        .unwrap();
    drop(store);
    let _monitor = start(&dev, "a", "");
    wait(&dev, "reef", || query(&dev, "mon dump")["min_mon_release_name"] == "reef");
}

#[test]
fn a_rehearsal_changes_nothing_and_finds_what_would_fail() {
    let dev = stopped("1");
    let rehearse = |code| output(&mut mon(&dev, "check-takeover --rehearse mon.a"), code);
    let files = || {
        let entries = ["", "mon.a", "mon.a/store.db"].map(|name| std::fs::read_dir(dev.path(name)).unwrap());
        let entries = entries.into_iter().flatten().map(|entry| entry.unwrap().path());
        entries.map(|path| (std::fs::read(&path).ok(), path)).collect::<std::collections::BTreeSet<_>>()
    };
    let before = files();
    let printed = rehearse(0);
    assert!(printed.contains("a trial commit as reef in each of monmap, osdmap, mgr, mdsmap"), "{printed}");
    assert!(before == files(), "the store is unchanged, and the copy is gone");

    let monitor = start(&dev, "a", "");
    let printed = output(&mut mon(&dev, "check-takeover"), 0);
    assert!(
        printed.contains("a trial commit as reef") && printed.contains("mon.a: its options"),
        "{printed}"
    );
    assert!(rehearse(1).contains("a monitor runs on this store"));
    drop(monitor);

    inject(&dev, "a", |map| map.mons.get_mut("a").unwrap().addrs = "v2:192.0.2.1:3300".parse().unwrap());
    let store = mon_rocksdb::open(&dev.path("mon.a"), mon_rocksdb::TableFormat::Reef).unwrap();
    let mut write = Transaction::new();
    write.put("osdmap", "full_1", store.read("osdmap", "full_1").unwrap().unwrap().slice(..100));
    store.apply(&[write], true).unwrap();
    drop(store);
    let printed = rehearse(1);
    assert!(printed.contains("192.0.2.1, which is not an address of this host"), "{printed}");
    assert!(printed.contains("the OSD map of epoch 1 does not decode"), "{printed}");
    std::fs::remove_file(dev.path("mon.a/keyring")).unwrap();
    assert!(rehearse(1).contains("would not start: keyring"));
}

#[test]
fn a_takeover_may_not_change_the_release() {
    let dev = stopped("1");
    let check = |line: &str| {
        for (release, code, expected) in [
            ("reef", 0, "ready for takeover"),
            ("tentacle", 1, "would upgrade the cluster irreversibly"),
            ("pacific", 1, "would not start"),
        ] {
            let printed = output(mon(&dev, line).env("CEPH_ARGS", format!("--mon-release={release}")), code);
            assert!(printed.contains(expected), "{printed}");
        }
    };
    check("check-takeover --rehearse mon.a");
    let _monitor = start(&dev, "a", "");
    check("check-takeover");
}

#[test]
fn a_unit_does_not_read_the_ceph_conf_of_the_current_directory() {
    let dev = stopped("1");
    std::fs::create_dir(dev.path("units")).unwrap();
    std::fs::write(dev.path("default"), "CLUSTER=unit-test\n").unwrap();
    let rehearse = |more: &str| {
        let start = "ExecStart=/usr/bin/ceph-mon -f --cluster ${CLUSTER} --id %i";
        let unit = format!("[Service]\nEnvironmentFile=default\n{start} {more}\n");
        std::fs::write(dev.path("units/ceph-mon@.service"), unit).unwrap();
        let output = mon(&dev, "check-takeover --rehearse mon.a").env("SYSTEMD_UNIT_PATH", "units").output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    std::fs::copy(dev.path("ceph.conf"), dev.path("unit-test.conf")).unwrap();
    assert!(rehearse("").contains("no ceph-mon@a.service runs this directory"));
    assert!(rehearse("-c unit-test.conf").contains("the drop-in would change"));
}

#[test]
fn a_rehearsal_needs_the_space_with_which_ceph_mon_starts() {
    let dev = stopped("1");
    let mut command = mon(&dev, "check-takeover --rehearse mon.a");
    let printed = output(command.env("CEPH_ARGS", "--mon-data-avail-crit=100"), 1);
    assert!(printed.contains("mon_data_avail_crit") && !printed.contains("copied"), "{printed}");
}

#[test]
fn a_rehearsal_names_what_it_lacks() {
    let dev = stopped("1");
    let printed = output(&mut mon(&dev, "check-takeover --rehearse mon.a"), 0);
    assert!(printed.lines().any(|it| it.starts_with("ready") && it.contains("the way back")), "{printed}");
    let printed = output(&mut mon(&dev, "check-takeover --rehearse mon.x"), 1);
    assert!(printed.contains("mon.x has no store") && !printed.contains("mkfs"), "{printed}");
}

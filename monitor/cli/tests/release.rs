//! A cluster's release is only raised through `mon_release`.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use mon_store::KvStore;
use mon_types::encode::{Decode, Encode};
use mon_types::kv::{KvRead, Transaction};
use mon_types::monmap::MonMap;
use mon_types::release::ReleaseNumber;
use serde_json::{Value, json};
use support::{Dev, Monitor};

/// Starts `ceph-mon` with the cluster's ceph.conf, in which `mon_release` is replaced.
fn start(dev: &Dev, name: &str, release: &str, more: &[&str]) -> Monitor {
    let conf = std::fs::read_to_string(dev.path("ceph.conf")).unwrap();
    let lines: Vec<&str> = conf.lines().filter(|line| !line.starts_with("mon release")).collect();
    std::fs::write(dev.path("unset.conf"), lines.join("\n") + "\n").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    command.args(["ceph-mon", "-f", "-i", name, "-c"]).arg(dev.path("unset.conf")).args(more);
    command.args((!release.is_empty()).then(|| format!("--mon-release={release}")));
    Monitor(command.env_remove("MON_RELEASE").stdin(Stdio::null()).spawn().unwrap())
}

fn json_command(dev: &Dev, mut command: Value) -> Value {
    command["format"] = "json".into();
    serde_json::from_str(&dev.commands(&[command.to_string()])[0]).unwrap()
}

fn cluster_release(dev: &Dev) -> Value {
    // The leader checks the release before it commits a second write.
    dev.put(0..2);
    json_command(dev, json!({"prefix": "mon dump"}))["min_mon_release_name"].take()
}

#[track_caller]
fn wait_for_file(dev: &Dev, name: &str, release: &str) {
    let path = dev.path(&format!("mon.{name}/min_mon_release"));
    let is_current =
        || Ok(std::fs::read_to_string(&path).is_ok_and(|text| text == format!("{release}\n")).then_some(()));
    let waited = moncluster_wait::until("min_mon_release", Duration::from_secs(60), is_current);
    assert!(waited.is_ok(), "mon.{name} is not at {release}\n{}", dev.logs());
}

#[test]
fn the_release_rises_when_it_is_set_and_the_osds_allow_it() {
    let dev = Dev::up("1", &["--release", "pacific"]);
    dev.commands(&[json!({"prefix": "osd create"}).to_string()]);
    dev.run(&["down"]);
    let unset = start(&dev, "a", "", &[]);
    assert_eq!(cluster_release(&dev), "pacific");
    wait_for_file(&dev, "a", "pacific");
    drop(unset);

    assert_eq!(start(&dev, "a", "squid", &[]).0.wait().unwrap().code(), Some(24));
    let reef = start(&dev, "a", "reef", &[]);
    wait_for_file(&dev, "a", "reef");
    drop(reef);

    let _tentacle = start(&dev, "a", "tentacle", &[]);
    assert_eq!(cluster_release(&dev), "reef");
    let log =
        dev.commands(&[json!({"prefix": "log last", "num": 1000, "level": "warn"}).to_string()]).concat();
    assert_eq!(log.matches("ceph osd require-osd-release reef").count(), 1, "{log}");
    let require =
        json!({"prefix": "osd require-osd-release", "release": "reef", "yes_i_really_mean_it": true});
    dev.commands(&[require.to_string()]);
    wait_for_file(&dev, "a", "tentacle");
}

#[test]
fn a_monitor_that_joins_takes_the_release_of_the_quorum() {
    let dev = Dev::up("1", &["--release", "pacific"]);
    let join = |name: &str, release: &str, port: u16| {
        let keyring = format!("--keyring={}", dev.path("mon.keyring").display());
        let address = format!("--public-addrv=[v2:127.0.0.1:{port}]");
        start(&dev, name, release, &["--mon-mkfs-if-empty=true", &keyring, &address])
    };
    assert_eq!(join("x", "tentacle", dev.port + 2).0.wait().unwrap().code(), Some(24), "{}", dev.logs());
    let _joined = join("b", "", dev.port + 1);
    let presented = moncluster_wait::until("mon.b's metadata", Duration::from_secs(60), || {
        let all = json_command(&dev, json!({"prefix": "mon metadata"}));
        let b = all.as_array().unwrap().iter().find(|mon| mon["name"] == "b");
        Ok(b.and_then(|mon| mon["ceph_release"].as_str().map(str::to_owned)))
    });
    assert_eq!(presented.ok().as_deref(), Some("pacific"), "{}", dev.logs());
    wait_for_file(&dev, "b", "pacific");
    assert_eq!(cluster_release(&dev), "pacific");
}

#[test]
fn dev_up_takes_the_release_of_the_ceph_on_the_path() {
    let programs = tempfile::tempdir().unwrap();
    let up = || {
        let dev = Dev::with_port(support::free_ports());
        let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
        command.args(["dev", "up", "--mons", "1", "--base-port", &dev.port.to_string(), "--dir"]);
        assert!(
            command.arg(dev.folder.path()).env("PATH", programs.path()).output().unwrap().status.success()
        );
        cluster_release(&dev)
    };
    let ceph = programs.path().join("ceph.off");
    std::fs::write(&ceph, "#!/bin/sh\necho 'ceph version 18.2.7 (0) reef (stable)'\n").unwrap();
    std::fs::set_permissions(&ceph, std::fs::Permissions::from_mode(0o755)).unwrap();
    assert_eq!(up(), "tentacle");
    std::fs::rename(&ceph, programs.path().join("ceph")).unwrap();
    assert_eq!(up(), "reef");
}

#[test]
fn a_store_of_a_later_release_is_rejected_and_left_unchanged() {
    let dev = Dev::up("1", &[]);
    dev.put(0..2);
    dev.run(&["down"]);
    let data = dev.path("mon.a");
    let store = mon_rocksdb::open(&data, mon_rocksdb::TableFormat::for_release(20)).unwrap();
    let epoch = store.read_version("monmap", "last_committed").unwrap();
    let mut monmap = MonMap::from_bytes(&store.read("monmap", &epoch.to_string()).unwrap().unwrap()).unwrap();
    monmap.min_mon_release = ReleaseNumber(21);
    let mut write = Transaction::new();
    write.put_version("monmap", epoch, monmap.to_bytes());
    store.apply(&[write], true).unwrap();
    drop(store);
    let files = || {
        let entries = std::fs::read_dir(data.join("store.db")).unwrap().map(|entry| entry.unwrap().path());
        entries.map(|path| (path.clone(), std::fs::read(path).ok())).collect::<BTreeMap<_, _>>()
    };
    let before = files();
    for release in ["--mon-release=", "--mon-release=tentacle"] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
        let output = command
            .args(["ceph-mon", "-f", "-i", "a", release, "-c"])
            .arg(dev.path("ceph.conf"))
            .output()
            .unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(24), "{errors}");
        assert!(errors.contains("at release 21") && errors.contains("run its ceph-mon"), "{errors}");
    }
    assert!(files() == before);
}

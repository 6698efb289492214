//! `mon dev` from creating a cluster to deleting it, with typical operations in between.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::process::{Command, Stdio};

use support::Dev;

#[test]
fn cluster_lifecycle() {
    let dev = Dev::up("3", &[]);
    assert_eq!(dev.quorum(), ["a", "b", "c"]);
    // Health is the first thing that users check.
    let health = dev.commands(&[r#"{"prefix":"health"}"#.to_owned()]);
    assert!(health[0].starts_with("HEALTH_OK"), "{health:?}");
    let again = dev.run(&["up", "--mons", "3"]);
    assert!(again.contains("The cluster is up"), "{again}");
    dev.put(0..20);

    dev.run(&["kill", "--mon", "a"]);
    dev.wait_for_quorum(&["b", "c"]);
    dev.put(20..40);
    dev.run(&["up"]);
    dev.wait_for_quorum(&["a", "b", "c"]);
    dev.expect(0..40);

    dev.run(&["add"]);
    dev.wait_for_quorum(&["a", "b", "c", "d"]);
    dev.run(&["remove", "--mon", "b"]);
    dev.wait_for_quorum(&["a", "c", "d"]);
    dev.run(&["replace", "--mon", "c"]);
    let quorum = dev.quorum();
    assert!(
        quorum.len() == 3 && quorum.contains(&"e".to_owned()) && !quorum.contains(&"c".to_owned()),
        "{quorum:?}"
    );
    dev.expect(0..40);
    let (code, _, err) = dev.try_run(&["kill", "--mon", "z"]);
    assert!(code == 2 && err.contains("there is no mon.z"), "{err}");
    dev.run(&["down"]);
    assert_eq!(dev.quorum(), Vec::<String>::new());
    let (code, _, err) = dev.try_run(&["kill", "--mon", "a"]);
    assert!(code == 1 && err.contains("mon.a is not running; `mon dev up --dir "), "{err}");
    // Stdout is a closed pipe.
    let mut unread = Command::new(env!("CARGO_BIN_EXE_mon"))
        .args(["dev", "status", "--dir"])
        .arg(dev.folder.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(unread.stdout.take());
    let output = unread.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    assert!(output.status.code().is_some_and(|code| code < 2), "{output:?}");
}

#[test]
fn a_power_cut_loses_nothing_that_was_acknowledged() {
    let dev = Dev::up("3", &[]);
    for round in 0..3 {
        dev.put(round * 50..(round + 1) * 50);
        for mon in ["a", "b", "c"] {
            dev.run(&["kill", "--mon", mon, "--signal", "KILL"]);
        }
        dev.run(&["up"]);
        dev.expect(0..(round + 1) * 50);
    }
}

/// Recovery of the survivors after a majority is permanently lost.
#[test]
fn two_of_five_form_a_quorum_after_shrink_monmap() {
    let dev = Dev::up("5", &[]);
    dev.put(0..20);
    dev.run(&["down"]);
    let mon = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
        command.args(arguments);
        command
    };
    let is_marked = |name: &str| {
        mon_core::restore::is_marked(&mon_rocksdb::peek(&dev.path(&format!("mon.{name}"))).unwrap()).unwrap()
    };
    for name in ["a", "d"] {
        let data = dev.path(&format!("mon.{name}"));
        let mut shrink = mon(&["shrink-monmap", "--name", name, "--keep", "a,d", "--data"]);
        let output = shrink.arg(&data).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success() && text.ends_with(", with a, d\n"), "{output:?}");
        assert!(text.contains("no quorum answers at 127.0.0.1:") && is_marked(name), "{output:?}");
        // A second run, as after an interrupted job, changes nothing.
        let again = shrink.output().unwrap();
        assert!(String::from_utf8_lossy(&again.stdout).contains("left unchanged"), "{again:?}");
    }
    let survivors = ["a", "d"].map(|name| {
        // Start it as `up` does; `up` itself would also start the other monitors.
        let mut run = mon(&["ceph-mon", "--id", name, "--foreground", "--conf"]);
        let child = run.arg(dev.path("ceph.conf")).stderr(Stdio::null()).spawn().unwrap();
        std::fs::write(dev.path(&format!("run/mon.{name}.pid")), format!("{}\n", child.id())).unwrap();
        child
    });
    dev.wait_for_quorum(&["a", "d"]);
    dev.expect(0..20);
    dev.put(20..40);
    dev.expect(0..40);
    dev.run(&["down"]);
    for mut survivor in survivors {
        assert!(survivor.wait().unwrap().success());
    }
    assert!(!is_marked("a") && !is_marked("d"));

    // A second recovery is given up, so that ceph-mon can run the store.
    let succeeds = |words: &[&str]| {
        mon(words).args(["--name", "a", "--data"]).arg(dev.path("mon.a")).output().unwrap().status.success()
    };
    assert!(succeeds(&["shrink-monmap", "--keep", "a"]));
    assert!(!succeeds(&["abandon-recovery"]) && is_marked("a"));
    assert!(succeeds(&["abandon-recovery", "--yes-i-really-mean-it"]) && !is_marked("a"));
}

#[test]
fn other_releases_and_strict_keys() {
    for more in [["--release", "pacific"], ["--release", "reef"], ["--ciphers", "strict"]] {
        let dev = Dev::up("1", &more);
        dev.put(0..3);
        dev.expect(0..3);
    }
}

#[test]
fn non_empty_directory_is_left_unchanged() {
    let dev = Dev::with_port(support::free_ports());
    for name in ["ceph.conf", "keyring"] {
        std::fs::write(dev.path(name), "in use").unwrap();
    }
    let (code, _, err) = dev.try_run(&["up", "--mons", "1"]);
    assert!(code == 2 && err.contains("choose another --dir"), "{code} {err}");
    let (code, _, err) = dev.try_run(&["down", "--delete"]);
    assert!(code == 2 && err.contains("no cluster in"), "{code} {err}");
    for name in ["ceph.conf", "keyring"] {
        assert_eq!(std::fs::read_to_string(dev.path(name)).unwrap(), "in use");
    }
    assert_eq!(std::fs::read_dir(dev.folder.path()).unwrap().count(), 2);
}

#[test]
fn port_in_use_error_names_the_port() {
    let taken = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let base = taken.local_addr().unwrap().port();
    let dev = Dev::with_port(base);
    let (code, _, err) = dev.try_run(&["up", "--mons", "1", "--base-port", &base.to_string()]);
    assert!(code == 30 && err.contains(&format!("127.0.0.1:{base}")), "{code} {err}");
    let (code, _, err) = dev.try_run(&["status"]);
    assert!(code == 1, "a stopped cluster has no quorum: {err}");
    // A partly created cluster keeps its ports, and the error says so.
    let other = (base - 1).to_string();
    let (code, _, err) = dev.try_run(&["up", "--mons", "1", "--base-port", &other]);
    let text = format!("created with --base-port {base}, not {other}: delete it first");
    assert!(code == 2 && err.contains(&text), "{code} {err}");
    let (code, _, err) = dev.try_run(&["up", "--mons", "1"]);
    assert!(code == 30 && err.contains(&format!("127.0.0.1:{base}")), "{code} {err}");
}

/// Removing a member with Ceph's own command used to leave a cluster that no longer started.
#[test]
fn externally_removed_member_is_reported_with_a_hint() {
    let dev = Dev::up("3", &[]);
    let removed = Command::new(env!("CARGO_BIN_EXE_mon"))
        .args(["member", "remove", "c", "--run-dir"])
        .arg(dev.path("run"))
        .output()
        .unwrap();
    assert!(removed.status.success(), "{removed:?}");
    dev.wait_for_quorum(&["a", "b"]);
    let (code, _, err) = dev.try_run(&["up"]);
    assert!(code == 40 && err.contains("mon dev remove --mon c --dir "), "{code} {err}");
    dev.run(&["remove", "--mon", "c"]);
    dev.run(&["up"]);
    assert_eq!(dev.quorum(), ["a", "b"]);
}

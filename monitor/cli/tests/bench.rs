//! `mon bench` against moncluster: the report has the right shape and is accurate. Speed is never asserted.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::process::Command;

use serde_json::{Value, json};
use support::Dev;

fn bench(dev: &Dev, arguments: &[&str]) -> Value {
    let output = Command::new(env!("CARGO_BIN_EXE_mon"))
        .arg("bench")
        .args(arguments)
        .arg("--conf")
        .arg(dev.path("ceph.conf"))
        .args(["-o", "json"])
        .output()
        .unwrap();
    let out = String::from_utf8_lossy(&output.stdout).into_owned();
    let err = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {out}\n{err}\n{}", dev.logs());
    serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {out}\n{err}"))
}

#[test]
fn puts_and_gets_are_counted_and_cleaned_up() {
    let dev = Dev::up("3", &[]);
    dev.put(0..2);
    let count = || -> u64 { dev.status_over_http()["paxos"]["last_committed"].as_u64().unwrap() };
    let before = count();
    let report = bench(&dev, &["put", "--clients", "1,3", "--seconds", "1", "--value-size", "100"]);
    assert_eq!((&report["operation"], &report["value_bytes"]), (&json!("put"), &json!(100)));
    let steps = report["clusters"][0]["steps"].as_array().unwrap();
    assert_eq!(steps.iter().map(|step| step["clients"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 3]);
    for step in steps {
        assert!(step["operations"].as_u64().unwrap() > 0 && step["errors"] == 0, "{step}");
        let latency = |name: &str| step["latency_ms"][name].as_f64().unwrap();
        let ordered = ["p50", "p90", "p99", "p999", "max"].map(latency);
        assert!(ordered.is_sorted() && ordered[0] > 0.0, "{step}");
    }
    // A single client's writes are never batched, so each one is a commit.
    assert!(count() - before >= steps[0]["operations"].as_u64().unwrap(), "the writes are real");
    let report = bench(&dev, &["get", "--clients", "2", "--seconds", "1", "--mode", "crc"]);
    let step = &report["clusters"][0]["steps"][0];
    assert!(step["operations"].as_u64().unwrap() > 0 && step["errors"] == 0, "{step}");

    let left = dev.commands(&[r#"{"prefix":"config-key ls","format":"json"}"#.to_owned()]);
    let keys: Vec<String> = serde_json::from_str(&left[0]).unwrap();
    assert_eq!(keys, ["key/0", "key/1"]);
    dev.expect(0..2);
}

#[test]
fn failover_kills_and_restarts_the_chosen_monitor() {
    let dev = Dev::up("3", &[]);
    let leader =
        support::http::Endpoint::at(dev.port + 100).get("/v1/quorum")["leader"].as_str().unwrap().to_owned();
    let report = bench(&dev, &["failover", "--clients", "3", "--kill", "leader"]);
    let measured = &report["clusters"][0];
    assert_eq!((&report["signal"], &measured["monitor"]), (&json!("KILL"), &json!(leader)));
    assert!(measured["writes"].as_u64().unwrap() > 0, "{report}");
    for number in ["longest_gap_ms", "steady_gap_ms", "slowest_write_ms", "return_gap_ms"] {
        assert!(measured[number].as_f64().unwrap() > 0.0, "{number}: {report}");
    }
    for number in ["longest_gap_ms", "return_gap_ms"] {
        assert_eq!(report[number], measured[number]);
    }
    assert_eq!(dev.quorum(), ["a", "b", "c"]);
    dev.put(0..3);
    // `mon dev` manages the restarted process.
    dev.run(&["kill", "--mon", &leader]);
    let others: Vec<&str> = ["a", "b", "c"].into_iter().filter(|name| *name != leader).collect();
    dev.wait_for_quorum(&others);
    dev.expect(0..3);
}

#[test]
fn failover_asks_at_a_terminal_outside_a_development_cluster() {
    let dev = Dev::up("1", &[]);
    std::fs::copy(dev.path("ceph.conf"), dev.path("other.conf")).unwrap();
    // The cluster has no peon, so a benchmark that starts ends at once.
    for (line, is_asked, starts) in [
        (r#"echo | script -qec "$BENCH other.conf" /dev/null"#, true, false),
        (r#"echo y | script -qec "$BENCH other.conf" /dev/null"#, true, true),
        (r#"script -qec "$BENCH other.conf --yes" /dev/null"#, false, true),
        (r#"script -qec "$BENCH ceph.conf" /dev/null"#, false, true),
        ("$BENCH other.conf 2>&1", false, true),
    ] {
        let bench = concat!(env!("CARGO_BIN_EXE_mon"), " bench failover --kill peon --conf");
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).env("BENCH", bench).env("SHELL", "/bin/sh").current_dir(dev.path(""));
        let out = String::from_utf8(shell.output().unwrap().stdout).unwrap();
        let seen = ["Continue? [y/N]", "has no such monitor", "cancelled"].map(|text| out.contains(text));
        assert_eq!(seen, [is_asked, starts, !starts], "{line}: {out}");
    }
}

#[test]
fn fake_osds_boot_create_a_pool_and_lose_a_rack() {
    let dev = Dev::up("3", &[]);
    let report = bench(&dev, &["osds", "--count", "100", "--kernel-clients", "20", "--seconds", "1"]);
    for figure in [
        "boot_epochs",
        "pools_epochs",
        "power_cut_epochs",
        "planned_start_sent_mb",
        "rack_restart_epochs",
        "osd_death_longest_wait_ms",
        "kernel_clients_sent_mb",
        "rack_epochs",
        "changes_epochs",
        "changes_cpu_ms",
        "serial_epochs",
        "resident_mib",
    ] {
        assert!(report["clusters"][0]["figures"][figure].as_f64().unwrap() > 0.0, "{figure}: {report}");
    }
    let dump = dev.commands(&[r#"{"prefix":"osd dump","format":"json"}"#.to_owned()]);
    let map: Value = serde_json::from_str(&dump[0]).unwrap();
    let up = map["osds"].as_array().unwrap().iter().filter(|osd| osd["up"] == 1).count();
    let blocklisted =
        |ip| map["blocklist"].as_object().unwrap().keys().filter(|addr| addr.contains(ip)).count();
    assert_eq!((up, blocklisted("192.0.2.1:")), (60, 100));
    assert!(blocklisted("192.0.2.2:") > 0);
    assert_eq!(map["pools"][0]["flags_names"], "hashpspool");

    let mut again = Command::new(env!("CARGO_BIN_EXE_mon"));
    let again = again.args(["bench", "osds", "--conf"]).arg(dev.path("ceph.conf")).output().unwrap();
    assert!(
        !again.status.success() && String::from_utf8_lossy(&again.stderr).contains("needs a new cluster")
    );
}

#[test]
fn every_case_of_turns_runs() {
    let output = Command::new(env!("CARGO_BIN_EXE_mon"))
        .args(["bench", "turns", "--osds", "40", "-o", "json"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(report["clusters"][0]["figures"]["full sync"].is_number(), "{report}");
}

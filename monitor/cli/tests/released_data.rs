//! The stores and backups of released versions (`testdata/released/`) give the replies that those versions gave.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use mon_types::encode::{Decode, Encode};
use mon_types::monmap::MonMap;
use serde_json::{Value, json};
use support::{Dev, free_ports};

/// The commands whose replies an archive may have, by the name of the file.
const COMMANDS: [(&str, &str); 7] = [
    ("auth-ls", r#"{"prefix": "auth ls", "format": "json"}"#),
    ("config-dump", r#"{"prefix": "config dump", "format": "json"}"#),
    ("config-key-dump-app", r#"{"prefix": "config-key dump", "key": "app/", "format": "json"}"#),
    ("config-key-ls", r#"{"prefix": "config-key ls", "format": "json"}"#),
    ("fs-dump", r#"{"prefix": "fs dump", "format": "json"}"#),
    ("osd-crush-dump", r#"{"prefix": "osd crush dump", "format": "json"}"#),
    ("osd-dump", r#"{"prefix": "osd dump", "format": "json"}"#),
];

/// Blocklist entries have expired since, and their removal is a new epoch.
const EXPIRED: [&str; 3] = ["osd-dump/blocklist", "osd-dump/epoch", "osd-dump/modified"];
/// A restore also pauses the OSD map, skips FSMap epochs, and marks file systems not joinable.
const RESTORED: [&str; 6] = [
    "osd-dump/flags",
    "osd-dump/flags_num",
    "osd-dump/flags_set",
    "fs-dump/epoch",
    "fs-dump/filesystems/0/mdsmap/epoch",
    "fs-dump/filesystems/0/mdsmap/flags",
];

/// Each store runs alone, so that no peer can supply what it has lost.
#[test]
fn every_released_store_keeps_its_content() {
    let folder = fs::read_dir(testdata()).unwrap().map(|entry| entry.unwrap().path());
    let archives: Vec<_> = folder.filter(|path| path.extension().is_some_and(|it| it == "xz")).collect();
    assert!(archives.len() >= 5, "{archives:?}");
    let port = free_ports();
    for archive in archives {
        for name in ["a", "b", "c"] {
            println!("mon.{name} of {}", archive.display());
            let dev = unpack(&archive, name, port);
            mon(&dev, &format!("extract-monmap --name {name} --data mon.{name} monmap"));
            let mut monmap = MonMap::from_bytes(&fs::read(dev.path("monmap")).unwrap()).unwrap();
            assert_eq!(monmap.ranks, ["a", "b", "c"]);
            for other in ["a", "b", "c"].into_iter().filter(|other| *other != name) {
                monmap.remove(other).unwrap();
            }
            monmap.mons.get_mut(name).unwrap().addrs = format!("v2:127.0.0.1:{port}").parse().unwrap();
            fs::write(dev.path("monmap"), monmap.to_bytes()).unwrap();
            mon(&dev, &format!("inject-monmap --name {name} --data mon.{name} monmap"));
            // Dropping the peers is a recovery, which skips FSMap epochs.
            start_and_compare(&dev, &[EXPIRED.as_slice(), &["fs-dump/epoch"]].concat());
        }
    }
}

#[test]
fn every_released_backup_is_restored() {
    let port = free_ports();
    for (archive, backup) in [
        ("67f8868.tar.xz", "plain.backup"),
        ("67f8868.tar.xz", "encrypted.backup --backup-key-file key"),
        ("ee28a2c.tar.xz", "plain.backup"),
        ("e50fe91.tar.xz", "plain.backup"),
    ] {
        println!("{backup} of {archive}");
        let dev = unpack(&testdata().join(archive), "a", port);
        fs::remove_dir_all(dev.path("mon.a")).unwrap();
        fs::write(dev.path("key"), format!("{:064}\n", 7)).unwrap();
        mon(&dev, &format!("restore --name a --data mon.a --member a=v2:127.0.0.1:{port} {backup}"));
        // Otherwise `mon dev up` would run mkfs.
        fs::write(dev.path("mon.a/made"), "").unwrap();
        start_and_compare(&dev, &[EXPIRED.as_slice(), &RESTORED].concat());
        let dump: Value = serde_json::from_str(&dev.commands(&[COMMANDS[4].1.to_owned()])[0]).unwrap();
        assert_eq!(dump["filesystems"][0]["mdsmap"]["flags"], 18 | 1, "the recorded flags, and not joinable");
    }
}

fn testdata() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/released")
}

/// Unpacks an archive as a development cluster whose only member is `name`, at `port`.
fn unpack(archive: &Path, name: &str, port: u16) -> Dev {
    let dev = Dev::with_port(port);
    let mut tar = Command::new("tar");
    tar.args(["--transform=s,^cluster,.,", "-xJf"]).arg(archive).arg("-C").arg(dev.path(""));
    assert!(tar.status().unwrap().success(), "cannot unpack it: run `apt-get install xz-utils`");
    let mut cluster: Value = serde_json::from_slice(&fs::read(dev.path("dev.json")).unwrap()).unwrap();
    cluster["base_port"] = json!(port);
    cluster["members"] = json!([{"name": name, "port": port, "http_port": port + 100}]);
    fs::write(dev.path("dev.json"), cluster.to_string()).unwrap();
    dev
}

/// Runs `mon` in the cluster's directory.
#[track_caller]
fn mon(dev: &Dev, line: &str) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    let output = command.current_dir(dev.path("")).args(line.split(' ')).output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
}

fn start_and_compare(dev: &Dev, ignored: &[&str]) {
    dev.run(&["up"]);
    let files: Vec<_> = fs::read_dir(dev.path("replies")).unwrap().map(|it| it.unwrap().path()).collect();
    assert!(!files.is_empty());
    let mut differences = Vec::new();
    for file in files {
        let (name, command) =
            COMMANDS.into_iter().find(|(name, _)| file.file_stem().unwrap() == *name).unwrap();
        let recorded = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        let reply = serde_json::from_str(&dev.commands(&[command.to_owned()])[0]).unwrap();
        compare(name, &recorded, &reply, &mut differences);
    }
    differences
        .retain(|(path, _)| !ignored.iter().any(|it| format!("{path}/").starts_with(&format!("{it}/"))));
    assert!(differences.is_empty(), "{differences:#?}");
}

/// Lists the recorded values that the reply lacks, with their paths. A reply may have new fields.
fn compare(path: &str, recorded: &Value, reply: &Value, differences: &mut Vec<(String, String)>) {
    match (recorded, reply) {
        (Value::Object(recorded), Value::Object(_)) => {
            for (key, value) in recorded {
                compare(&format!("{path}/{key}"), value, &reply[key], differences);
            }
        }
        (Value::Array(recorded), Value::Array(reply)) if recorded.len() == reply.len() => {
            for (index, (value, other)) in recorded.iter().zip(reply).enumerate() {
                compare(&format!("{path}/{index}"), value, other, differences);
            }
        }
        _ if recorded == reply => {}
        _ => differences.push((path.to_owned(), format!("{recorded} became {reply}"))),
    }
}

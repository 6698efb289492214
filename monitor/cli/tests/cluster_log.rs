//! The cluster log of a real monitor, routed through the config database as in cephadm's manual.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use serde_json::json;
use support::Dev;

#[test]
fn the_database_switches_journald_on_also_after_a_restart() {
    let dev = Dev::up("1", &[]);
    dev.run(&["down"]);
    let journal = UnixDatagram::bind(dev.path("journal")).unwrap();
    journal.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let start = || {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_mon"));
        command.args(["dev", "up", "--mons", "1", "--dir"]).arg(dev.folder.path());
        assert!(command.env("MON_JOURNALD_SOCKET", dev.path("journal")).output().unwrap().status.success());
    };
    let expect_in_journal = |text: &str| {
        dev.commands(&[json!({"prefix": "log", "logtext": [text]}).to_string()]);
        let mut buffer = vec![0; 1 << 17];
        loop {
            let length = journal.recv(&mut buffer).unwrap();
            let record = String::from_utf8_lossy(&buffer[..length]);
            assert!(record.contains("CEPH_CHANNEL=cluster\n"), "{record}");
            if record.ends_with(&format!("{text}\n")) {
                return;
            }
        }
    };
    start();
    let set = json!({"prefix": "config set", "who": "mon", "name": "mon_cluster_log_to_journald", "value": "cluster=true"});
    dev.commands(&[set.to_string()]);
    expect_in_journal("at once");
    dev.run(&["down"]);
    start();
    expect_in_journal("after a restart");
}

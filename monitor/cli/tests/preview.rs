//! `mon preview` against a running monitor. The interop tests compare its placements with Ceph's.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::process::{Command, Stdio};

use serde_json::json;
use support::{Dev, Monitor};

#[test]
fn a_preview_keeps_the_read_leases_whatever_the_database_says() {
    for (in_effect, in_database) in [("0", "5"), ("2.5", "0"), ("3", "5")] {
        let dev = Dev::up("1", &[]);
        dev.run(&["down"]);
        let mon = |line: &str| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
            command.args(line.split(' ')).env("CEPH_CONF", dev.path("ceph.conf")).stdin(Stdio::null());
            command
        };
        let _monitor = Monitor(
            mon(&format!("ceph-mon -f -i a --mon-host-failure-timeout={in_effect}")).spawn().unwrap(),
        );
        dev.commands(&[
            json!({"prefix": "config set", "who": "mon", "name": "mon_host_failure_timeout", "value": in_database}).to_string(),
            json!({"prefix": "osd pool create", "pool": "data"}).to_string(),
        ]);
        let output = mon("preview -- osd pool set data size 2").output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(!printed.contains("new health check"), "{printed}");
        assert!(printed.contains("3 -> 2") && !printed.contains("read_lease"), "{in_effect}: {output:?}");
    }
}

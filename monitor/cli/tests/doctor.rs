//! `mon doctor` names each cause, on real monitors that have it. `hung_io.rs` has the hung disk.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

mod support;

use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use support::{Dev, Monitor};

fn mon() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    command.stdin(Stdio::null());
    command
}

/// Returns the command that runs a monitor of `dev` with `mon ceph-mon`.
fn ceph_mon(dev: &Dev, name: &str) -> Command {
    let mut command = mon();
    command.args(["ceph-mon", "-i", name, "-c"]).arg(dev.path("ceph.conf"));
    command
}

/// Returns three monitors, of which only mon.a runs.
fn without_quorum() -> Dev {
    let dev = Dev::up("3", &[]);
    dev.run(&["kill", "--mon", "b"]);
    dev.run(&["kill", "--mon", "c"]);
    dev
}

#[test]
fn a_healthy_cluster_has_no_finding_and_logs_no_warning() {
    let dev = Dev::up("3", &[]);
    dev.put(0..7);
    let report = dev.wait_for_findings("a", &[]);
    assert!(report["store"]["mon_config_key"]["keys"].as_u64() >= Some(7), "{report}");
    assert!(!dev.logs().contains("refused:"), "{}", dev.logs());
    let output = mon().args(["doctor", "--mon", "b", "--run-dir"]).arg(dev.path("run")).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("mon.c: ok") && text.contains("osdmap"), "{output:?}");
}

#[test]
fn dead_and_stopped_monitors() {
    let dev = Dev::up("3", &[]);
    dev.run(&["kill", "--mon", "c"]);
    let pid = std::fs::read_to_string(dev.path("run/mon.b.pid")).unwrap();
    let pid = Pid::from_raw(pid.trim().parse().unwrap()).unwrap();
    kill_process(pid, Signal::STOP).unwrap();
    dev.wait_for_findings("a", &[("b", "unresponsive"), ("c", "refused")]);
    for (name, wanted) in [("b", "its process is stopped"), ("c", "If the monitor does not run")] {
        let output =
            mon().args(["doctor", "--mon", name, "--run-dir"]).arg(dev.path("run")).output().unwrap();
        assert!(
            !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(wanted),
            "{output:?}"
        );
    }
    kill_process(pid, Signal::CONT).unwrap();
}

#[test]
fn a_store_that_is_moved_under_a_running_peer() {
    let dev = Dev::up("3", &[]);
    std::fs::rename(dev.path("mon.c"), dev.path("moved")).unwrap();
    let output = moncluster_wait::until("the health check", Duration::from_secs(60), || {
        let output = mon().args(["doctor", "--mon", "a", "--run-dir"]).arg(dev.path("run")).output()?;
        Ok(String::from_utf8_lossy(&output.stdout).contains("MON_STORE_DELETED: mon c is").then_some(output))
    })
    .unwrap();
    let is_called_ok = String::from_utf8_lossy(&output.stdout).contains("mon.c: ok");
    assert!(output.status.code() == Some(1) && !is_called_ok, "{output:?}");
    std::fs::rename(dev.path("moved"), dev.path("mon.c")).unwrap();
    dev.wait_for_findings("a", &[]);
}

#[test]
fn another_key_cluster_or_monmap() {
    let (dev, other) = (without_quorum(), Dev::up("1", &[]));
    let fsid = dev.status_over_http()["fsid"].as_str().unwrap().to_owned();
    let other_fsid = other.status_over_http()["fsid"].as_str().unwrap().to_owned();
    for (owner, fsid, cause) in
        [(&other, &fsid, "wrong_key"), (&dev, &other_fsid, "wrong_fsid"), (&dev, &fsid, "wrong_monmap")]
    {
        // A cluster of one monitor, at the address of mon.b.
        let (data, address) = (dev.path(cause), format!("[v2:127.0.0.1:{}]", dev.port + 1));
        let mut command = mon();
        command.args([
            "run",
            "--name",
            "x",
            "--fsid",
            fsid,
            "--mon-host",
            &address,
            "--public-addrv",
            &address,
        ]);
        command.args(["--mon-initial-members", "x", "--mon-mkfs-if-empty", "--mon-data"]).arg(data);
        command.arg("--run-dir").arg(other.path("run")).arg("--log-file").arg(dev.path("log/x.log"));
        command.args(["--cluster-log-to-file", "false"]);
        let _stranger = Monitor(command.arg("--keyring").arg(owner.path("mon.keyring")).spawn().unwrap());
        dev.wait_for_findings("a", &[("b", cause), ("c", "refused")]);
    }
}

#[test]
fn osd_maps_that_a_pool_holds() {
    let dev = Dev::up("3", &[]);
    let set = |name: &str| json!({"prefix": "config set", "who": "mon", "name": name, "value": "2"});
    let flags =
        (0..10).map(|number| json!({"prefix": (["osd set", "osd unset"][number % 2]), "key": "noout"}));
    let pool = json!({"prefix": "osd pool create", "pool": "p", "pg_num": 1});
    let commands =
        [set("mon_min_osdmap_epochs"), set("paxos_service_trim_min"), pool].into_iter().chain(flags);
    dev.commands(&commands.map(|command| command.to_string()).collect::<Vec<_>>());
    for name in ["a", "b"] {
        let report = dev.wait_for_findings(name, &[(name, "untrimmed")]);
        assert!(report["findings"][0]["detail"].as_str().unwrap().contains("pool 'p' has a PG"), "{report}");
    }
}

mod system_tier {
    use super::*;

    /// Returns whether this process has network and mount namespaces of its own. If not, it runs the test in one that has.
    fn is_isolated(test: &str) -> bool {
        let is_isolated = std::env::var_os("MON_TEST_ISOLATED").is_some();
        if is_isolated {
            run("ip link set lo up");
        } else {
            let mut again = Command::new("unshare");
            again.args(["--net", "--mount"]).arg(std::env::current_exe().unwrap()).args(["--exact", test]);
            let output = again.env("MON_TEST_ISOLATED", "1").output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(text.contains("1 passed"), "{text}{}", String::from_utf8_lossy(&output.stderr));
        }
        is_isolated
    }

    fn run(script: &str) {
        assert!(Command::new("sh").args(["-c", script]).status().unwrap().success(), "{script}");
    }

    #[test]
    fn lost_packets() {
        if is_isolated("system_tier::lost_packets") {
            let dev = Dev::up("3", &[]);
            run(&format!(
                "iptables -A INPUT -p tcp --dport {} -m length --length 1501: -j DROP",
                dev.port + 1
            ));
            run(&format!("iptables -A INPUT -p tcp --dport {} -j DROP", dev.port + 2));
            dev.wait_for_findings("a", &[("b", "mtu"), ("c", "timeout")]);
            run("iptables -F");
            for (peer, blamed) in [(1, "b"), (2, "a")] {
                let every_fifth = "-m statistic --mode nth --every 5 --packet 0";
                run(&format!(
                    "iptables -A INPUT -p tcp --syn --dport {} {every_fifth} -j DROP",
                    dev.port + peer
                ));
                dev.wait_for_findings("a", &[(blamed, "packet_loss")]);
            }
            run("iptables -F");
        }
    }

    #[test]
    fn a_wrong_clock_and_a_full_disk() {
        if !is_isolated("system_tier::a_wrong_clock_and_a_full_disk") {
            return;
        }
        let dev = without_quorum();
        let (data, copy) = (dev.path("mon.c").display().to_string(), dev.path("copy").display().to_string());
        run(&format!(
            "mv {data} {copy} && mkdir {data} && mount -t tmpfs -o size=400m none {data} && cp -a {copy}/. {data}"
        ));
        let library = format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
        let faked = [("LD_PRELOAD", &*library), ("FAKETIME", "+1h"), ("DONT_FAKE_MONOTONIC", "1")];
        let _b = Monitor(ceph_mon(&dev, "b").arg("-f").envs(faked).spawn().unwrap());
        // The store may release some space after the disk was filled, so the threshold is higher than usual.
        let c = Monitor(ceph_mon(&dev, "c").args(["-f", "--mon-data-avail-crit=30"]).spawn().unwrap());
        dev.wait_for_quorum(&["a", "b", "c"]);
        run(&format!(
            "fallocate -l $(( $(df --output=avail -B1 {data} | tail -1) - 12000000 )) {data}/filler"
        ));
        let report = dev.wait_for_findings("a", &[("b", "clock_skew"), ("c", "disk_full")]);
        assert!(report["findings"][0]["detail"].as_str().unwrap().contains("by +3"), "{report}");
        dev.wait_for_findings("c", &[("c", "disk_full"), ("b", "clock_skew")]);
        drop(c);
        run(&format!("umount {data}"));
    }
}

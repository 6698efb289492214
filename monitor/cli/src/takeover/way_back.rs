//! The rehearsal of a rollback: this host's ceph-mon runs on a private copy that moncluster has written to, in a network
//! namespace of its own.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use mon_daemon::offline::monmap_store;
use mon_types::monmap::MonMap;

use super::systemd::output;
use crate::dev::admin_socket;

/// The drop-in image keeps Ceph's program under the first name.
const PROGRAMS: [&str; 2] = ["/usr/bin/ceph-mon.stock", "/usr/bin/ceph-mon"];
/// The namespace ends by itself after this many seconds, even if this process is killed.
const TIMEOUT_SECS: &str = "300";
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// These override the copy's config database, so that nothing is written outside the copy. The free space that counts is
/// that of the real data directory, which `space.rs` checks.
const OPTIONS: &str = "-f --conf=/dev/null --no-mon-config --pid-file= --log-to-file=false --log-to-syslog=false \
    --log-to-stderr=false --err-to-stderr=true --mon-cluster-log-to-file=false --mon-cluster-log-to-syslog=false \
    --mon-data-avail-crit=0 --mon-compact-on-start=false --auth-cluster-required=none --auth-service-required=none";

/// This host's ceph-mon.
pub(super) struct CephMon {
    path: &'static str,
    pub(super) version: String,
    pub(super) release: u8,
}

impl CephMon {
    /// Finds a ceph-mon of at least this release.
    pub(super) fn find(release: u8) -> Result<Self, String> {
        let path =
            PROGRAMS.into_iter().find(|path| Path::new(path).exists()).ok_or("this host has no ceph-mon")?;
        let text = output(Command::new(path).arg("--version").env_remove("CEPH_ARGS"))?;
        let version = text.split(' ').nth(2).unwrap_or_default().to_owned();
        let major = version.split('.').next().and_then(|major| major.parse::<u8>().ok());
        if text.contains("moncluster") {
            Err(format!("{path} is moncluster"))
        } else if major.is_none_or(|major| major < release) {
            Err(format!("this host's ceph-mon {version} is older than the monitor's release {release}"))
        } else {
            Ok(Self { path, version, release: major.unwrap_or_default() })
        }
    }

    /// Runs it on a closed copy whose monmap has one monitor, until it leads and has the newest monmap.
    pub(super) fn run_on(&self, copy: &Path) -> Result<String, String> {
        let store = mon_rocksdb::peek(copy).map_err(|error| error.to_string())?;
        let monmap = monmap_store::newest(&store).map_err(|error| error.to_string())?.unwrap_or_default();
        drop(store);
        let (socket, log) = (copy.join("asok"), copy.join("errors"));
        let mut command = isolated();
        command.args([self.path, "--id"]).args(monmap.ranks.first()).args(OPTIONS.split(' '));
        for (option, path) in
            [("--mon-data", copy), ("--run-dir", copy), ("--crash-dir", copy), ("--admin-socket", &socket)]
        {
            command.arg(option).arg(path);
        }
        let started = File::create(&log).and_then(|log| command.stdout(Stdio::null()).stderr(log).spawn());
        let mut child = started.map_err(|error| format!("cannot start {}: {error}", self.path))?;
        let leads = wait_until_leader(&mut child, &socket, &monmap);
        let _has_exited = child.kill().and_then(|()| child.wait());
        if leads {
            return Ok(format!(
                "the way back: ceph-mon {} serves the copy after moncluster has written to it; it ran without ceph.conf",
                self.version
            ));
        }
        // An abort goes on with a dump of recent messages, which may have keys.
        let errors = String::from_utf8_lossy(&std::fs::read(log).unwrap_or_default()).into_owned();
        let errors: Vec<_> = errors.lines().take(2).collect();
        Err(format!(
            "ceph-mon {} does not serve the copy after moncluster has written to it: {}",
            self.version,
            errors.join("; ")
        ))
    }
}

/// Fails if this user cannot create the namespace.
pub(super) fn check_isolation() -> Result<(), String> {
    Command::new("ip")
        .output()
        .map_err(|_| "`ip` from the package iproute2 or iproute is not on the PATH")?;
    output(isolated().arg("true"))
        .map(drop)
        .map_err(|why| format!("no network namespace can be created ({why})"))
}

fn isolated() -> Command {
    let mut command = Command::new("unshare");
    command.args((!rustix::process::geteuid().is_root()).then_some("--map-root-user"));
    command.args(["--net", "--pid", "--fork", "--kill-child"]);
    // The shell stays process 1, as which newer versions of `timeout` fail.
    command
        .args(["sh", "-c", "ip link set lo up && timeout --signal=KILL \"$@\"; exit $?", "sh", TIMEOUT_SECS])
        .env_remove("CEPH_ARGS")
        .stdin(Stdio::null());
    command
}

fn wait_until_leader(child: &mut Child, socket: &Path, monmap: &MonMap) -> bool {
    while matches!(child.try_wait(), Ok(None)) {
        let status = admin_socket::query(socket, "mon_status", Duration::from_secs(5)).unwrap_or_default();
        if status["state"] == "leader" {
            return status["monmap"]["epoch"].as_u64() >= Some(monmap.epoch.0.into());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    false
}

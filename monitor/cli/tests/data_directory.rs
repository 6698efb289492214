//! The commands on a stopped monitor's data directory: exit codes, messages, and that unmodified Ceph can read the
//! result.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

const FSID: &str = "0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f";
const KEYRING: &str = "[mon.]\n\tkey = AQAAAAAAAAAAABAAAAECAwQFBgcICQoLDA0ODw==\n\tcaps mon = \"allow *\"\n\
    [client.admin]\n\tkey = AQAAAAAAAAAAABAAAAECAwQFBgcICQoLDA0ODw==\n\tcaps mon = \"allow *\"\n";

/// Runs `mon`, and returns its exit code and all output.
fn mon(arguments: &[&str]) -> (i32, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_mon")).args(arguments).output().unwrap();
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8_lossy(&printed).into_owned())
}

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("keyring.in"), KEYRING).unwrap();
        Self(folder)
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().unwrap().to_owned()
    }

    fn mkfs(&self, more: &[&str]) -> (i32, String) {
        let (data, keyring) = (self.path("a"), self.path("keyring.in"));
        let mut arguments = vec![
            "mkfs",
            "-n",
            "a",
            "--fsid",
            FSID,
            "--data",
            &data,
            "--keyring",
            &keyring,
            "--public-addr",
            "10.0.0.1",
            "--dns-srv-name=",
        ];
        arguments.extend(more);
        mon(&arguments)
    }

    fn extract(&self, more: &[&str]) -> (i32, String) {
        let (data, file) = (self.path("a"), self.path("monmap"));
        let mut arguments = vec!["extract-monmap", "-n", "a", "--data", &data];
        arguments.extend(more);
        arguments.push(&file);
        mon(&arguments)
    }
}

#[track_caller]
fn expect((code, printed): (i32, String), wanted: i32, part: &str) {
    assert!(
        code == wanted && printed.contains(part),
        "exit {code}, wanted {wanted} with '{part}':\n{printed}"
    );
}

#[test]
fn mkfs_can_be_repeated() {
    let folder = Folder::new();
    expect(folder.mkfs(&[]), 0, "created mon.a");
    expect(folder.mkfs(&[]), 0, "already holds a monitor");
    expect(folder.extract(&[]), 0, "epoch 0");
    let kept = std::fs::read_to_string(folder.path("a/keyring")).unwrap();
    assert!(kept.contains("[mon.]") && !kept.contains("client.admin"), "{kept}");
    expect(
        folder.mkfs(&["--fsid", "ffffffff-1a0f-4a3c-9d8e-3b6d2a1c5e7f"]),
        2,
        "cannot be used multiple times",
    );
}

#[test]
fn interrupted_mkfs_can_be_completed() {
    let folder = Folder::new();
    std::fs::create_dir_all(folder.path("a/store.db")).unwrap();
    std::fs::create_dir_all(folder.path("a/lost+found")).unwrap();
    expect(folder.extract(&[]), 20, "run mkfs first");
    expect(folder.mkfs(&[]), 0, "created mon.a");
    expect(folder.extract(&[]), 0, "epoch 0");
}

/// These are the files of a power cut just before RocksDB has written `CURRENT`.
#[test]
fn mkfs_can_be_repeated_after_a_cut_inside_rocksdb() {
    let folder = Folder::new();
    std::fs::create_dir_all(folder.path("a/store.db")).unwrap();
    for name in ["LOCK", "LOG", "IDENTITY", "MANIFEST-000001", "000000.dbtmp", "000001.dbtmp"] {
        std::fs::write(folder.path(&format!("a/store.db/{name}")), "torn").unwrap();
    }
    expect(folder.extract(&[]), 20, "run mkfs first");
    expect(folder.mkfs(&[]), 0, "created mon.a");
    expect(folder.extract(&[]), 0, "epoch 0");
    std::fs::remove_file(folder.path("a/store.db/CURRENT")).unwrap();
    expect(folder.mkfs(&[]), 22, "CURRENT is missing");
}

/// A pod's first start and all later ones have the same command line. Each start fails at its port, which is in
/// use, after the store has been checked.
#[test]
fn run_creates_the_data_directory_only_with_mkfs_if_empty() {
    let folder = Folder::new();
    let taken = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let start = |more: &[&str]| {
        let (data, keyring) = (folder.path("a"), folder.path("keyring.in"));
        let mut arguments = vec!["run", "-n", "a", "--data", &data, "--keyring", &keyring];
        arguments.extend([
            "--public-addr",
            &address,
            "--dns-srv-name=",
            "--ms-bind-retry-count=1",
            "--admin-socket=",
        ]);
        arguments.extend([
            "--log-to-file",
            "false",
            "--cluster-log-to-file",
            "false",
            "--http-address-file=",
        ]);
        arguments.extend(more);
        mon(&arguments)
    };
    expect(start(&["--fsid", FSID]), 20, "no monitor store");
    expect(start(&["--mkfs-if-empty"]), 10, "missing fsid");
    for _ in 0..2 {
        expect(start(&["--fsid", FSID, "--mkfs-if-empty"]), 30, "cannot listen");
    }
    expect(folder.extract(&[]), 0, "epoch");
    expect(start(&["--fsid", FSID]), 30, "cannot listen");
    let other = "ffffffff-1a0f-4a3c-9d8e-3b6d2a1c5e7f";
    expect(start(&["--fsid", other, "--mkfs-if-empty"]), 23, "belongs to cluster");
}

/// Builds `mon run` for a single monitor, with a PID file and an HTTP address file.
fn run_alone(folder: &Folder, address: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mon"));
    let (data, keyring) = (folder.path("a"), folder.path("keyring.in"));
    command.args(["run", "-n", "a", "--fsid", FSID, "--data", &data, "--keyring", &keyring]);
    command.args(["--mkfs-if-empty", "--public-addr", address, "--admin-socket", ""]);
    command.args(["--dns-srv-name=", "--ms-bind-retry-count=1"]);
    command.args(["--pid-file", &folder.path("pid"), "--http-address-file", &folder.path("http")]);
    command.args(["--log-to-file", "false", "--cluster-log-to-file", "false"]);
    command
}

#[test]
fn port_in_use_error_includes_a_hint() {
    let folder = Folder::new();
    let taken = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let output = run_alone(&folder, &address).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(30), "{printed}");
    let wanted = format!("cannot listen on {address}: ");
    assert!(
        printed.contains(&wanted) && printed.contains("; stop the process that has the port, or"),
        "{printed}"
    );
    assert!(!Path::new(&folder.path("pid")).exists(), "a monitor that exited has no pid file");
}

#[test]
fn pid_file_is_removed_on_exit() {
    let folder = Folder::new();
    // No other test uses this address, so the port is free.
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let address = format!("127.77.{high}.{low}:3300");
    let mut child = run_alone(&folder, &address).stderr(Stdio::null()).spawn().unwrap();
    let (pid_file, serves) = (folder.path("pid"), folder.path("http"));
    let serving = || {
        anyhow::ensure!(child.try_wait()?.is_none(), "the monitor exited");
        Ok(Path::new(&serves).exists().then_some(()))
    };
    moncluster_wait::until("the monitor to serve", Duration::from_secs(60), serving).unwrap();
    let pid = rustix::process::Pid::from_child(&child);
    assert_eq!(std::fs::read_to_string(&pid_file).unwrap(), format!("{}\n", child.id()));
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(0));
    assert!(!Path::new(&pid_file).exists());
}

#[test]
fn injection_increments_the_epoch() {
    let folder = Folder::new();
    folder.mkfs(&[]);
    folder.extract(&[]);
    let (data, file) = (folder.path("a"), folder.path("monmap"));
    for epoch in ["1", "2"] {
        let printed =
            mon(&["ceph-mon", "-i", "a", "-c", "/dev/null", "--mon-data", &data, "--inject-monmap", &file]);
        expect(printed, 0, &format!("monmap epoch {epoch}"));
    }
    std::fs::write(&file, "no monmap").unwrap();
    expect(mon(&["inject-monmap", "-n", "a", "--data", &data, &file]), 10, "monmap");
}

#[test]
fn a_store_that_has_never_synced_is_not_shrunk() {
    let folder = Folder::new();
    assert_eq!(folder.mkfs(&["--mon-host", "10.0.0.1,10.0.0.2"]).0, 0);
    let data = folder.path("a");
    let shrink = ["shrink-monmap", "-n", "a", "--data", &data, "--keep", "a", "--dns-srv-name="];
    expect(mon(&shrink), 1, "never completed a sync");
}

#[test]
fn invalid_input_has_specific_exit_codes() {
    let folder = Folder::new();
    expect(mon(&["mkfs"]), 2, "--name");
    expect(folder.mkfs(&["--cluster="]), 2, "the cluster name is empty");
    expect(mon(&["frobnicate"]), 2, "unrecognized");
    expect(folder.mkfs(&["--lease", "soon"]), 10, "mon_lease = 'soon' (command line)");
    expect(folder.mkfs(&["--lease", "0"]), 10, "mon_lease = '0' (command line): must be at least 0.1");
    let data = folder.path("a");
    for name in ["../b", "b/c", ".."] {
        for job in [&["mkfs"][..], &["run", "--mkfs-if-empty"]] {
            let arguments = [job, &["-n", name, "--fsid", FSID, "--data", &data]].concat();
            expect(mon(&arguments), 10, "choose one without '/'");
        }
    }
    let (yaml, conf) = (folder.path("c.yaml"), folder.path("ceph.conf"));
    std::fs::write(&yaml, "mon: [").unwrap();
    expect(folder.mkfs(&["-c", &yaml]), 10, "c.yaml");
    std::fs::write(&yaml, "mon_leese: 3").unwrap();
    expect(folder.mkfs(&["-c", &yaml]), 10, "no option 'mon_leese'");
    std::fs::write(&conf, "[global]\nmon lease = 5\nmon ho").unwrap();
    expect(folder.mkfs(&["--ceph-conf", &conf]), 10, "ceph.conf, line 3");
    std::fs::write(folder.path("keyring.in"), "[client.admin]\n").unwrap();
    expect(folder.mkfs(&[]), 11, "no key of mon.");
    std::fs::remove_file(folder.path("keyring.in")).unwrap();
    expect(folder.mkfs(&[]), 11, "No such file");
    assert!(!Path::new(&folder.path("a")).exists(), "nothing was created");
}

#[test]
fn unusable_stores_are_rejected() {
    let folder = Folder::new();
    expect(folder.extract(&[]), 20, "no monitor store");
    folder.mkfs(&[]);
    expect(folder.extract(&["--fsid", "ffffffff-1a0f-4a3c-9d8e-3b6d2a1c5e7f"]), 23, "belongs to cluster");
    let held = mon_rocksdb::open(Path::new(&folder.path("a")), mon_rocksdb::TableFormat::Reef).unwrap();
    expect(folder.extract(&[]), 21, "already running");
    drop(held);
    std::fs::write(folder.path("a/store.db/CURRENT"), "MANIFEST-424242\n").unwrap();
    expect(folder.extract(&[]), 22, "if the other monitors have a quorum, recreate");
    std::fs::write(folder.path("a/kv_backend"), "leveldb").unwrap();
    expect(folder.extract(&[]), 1, "leveldb");
}

mod system_tier {
    use super::*;

    /// Returns a chroot of unmodified Ceph, and a temporary directory in its `/tmp`.
    fn ceph_chroot(release: u8) -> (PathBuf, tempfile::TempDir) {
        let root = mon_client::stock::root_of(release).unwrap_or_else(|error| panic!("{error}"));
        let folder = tempfile::Builder::new().prefix("mon-daemon-").tempdir_in(root.join("tmp")).unwrap();
        (root, folder)
    }

    fn run_in_chroot(root: &Path, folder: &Path, script: &str) -> String {
        let inside = Path::new("/").join(folder.strip_prefix(root).unwrap());
        let script = format!("cd {} && {script}", inside.display());
        let output = Command::new("chroot").arg(root).args(["bash", "-ec", &script]).output().unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "{script}: {printed}");
        printed
    }

    #[test]
    fn ceph_mon_reads_a_store_created_by_moncluster() {
        for (release, name) in [(16, "pacific"), (18, "reef"), (20, "tentacle")] {
            let (root, ceph_folder) = ceph_chroot(release);
            let folder = Folder(ceph_folder);
            std::fs::write(folder.path("keyring.in"), KEYRING).unwrap();
            expect(folder.mkfs(&["--release", name]), 0, "created");
            let run = |script: &str| run_in_chroot(&root, folder.0.path(), script);
            let keys = run("ceph-monstore-tool a dump-keys");
            for key in [
                "mkfs / keyring",
                "mkfs / monmap",
                "monitor / cluster_uuid",
                "monitor / feature_set",
                "monitor / magic",
            ] {
                assert!(keys.contains(key), "{key} in {keys}");
            }
            let map = run(
                "ceph-mon -i a --mon-data $PWD/a -c /dev/null --extract-monmap m && monmaptool --print m",
            );
            assert!(map.contains("10.0.0.1:3300/0") && map.contains("mon.a") && map.contains(FSID), "{map}");
            expect(folder.extract(&[]), 0, "epoch 0");
            let extracted = run("monmaptool --print monmap");
            assert!(extracted.contains("mon.a"), "{extracted}");
        }
    }

    #[test]
    fn moncluster_reads_a_store_created_by_ceph_mon() {
        for release in [16, 18, 20] {
            let (root, folder) = ceph_chroot(release);
            let folder = Folder(folder);
            std::fs::write(folder.path("keyring.in"), KEYRING).unwrap();
            run_in_chroot(
                &root,
                folder.0.path(),
                &format!(
                    "monmaptool --create --fsid {FSID} --addv a [v2:127.0.0.1:3300] --addv b [v2:127.0.0.1:3301] mm && \
                     ceph-mon --mkfs -i a --fsid {FSID} --monmap mm --keyring keyring.in --mon-data $PWD/a -c /dev/null"
                ),
            );
            expect(folder.mkfs(&[]), 0, "already holds a monitor");
            expect(folder.extract(&[]), 0, "epoch 0");
            let map = run_in_chroot(&root, folder.0.path(), "monmaptool --print monmap");
            assert!(map.contains("mon.a") && map.contains("mon.b"), "{map}");
        }
    }
}

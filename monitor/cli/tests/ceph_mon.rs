//! Runs `ceph-mon` with the command lines that Rook and cephadm generate.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::monmap::MonMap;

const FSID: &str = "0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f";
const KEYRING: &str = "[mon.]\n\tkey = AQAAAAAAAAAAABAAAAECAwQFBgcICQoLDA0ODw==\n\tcaps mon = \"allow *\"\n";
/// The uid that Debian's packages create. The user need not exist, because it is given by ID.
const CEPH: u32 = 64045;

/// A directory with a keyring, owned by the user that the monitor runs as.
struct Folder {
    folder: tempfile::TempDir,
    user: u32,
}

impl Folder {
    fn new() -> Self {
        let root = rustix::process::geteuid().is_root();
        let user = if root { CEPH } else { rustix::process::geteuid().as_raw() };
        let folder = Self { folder: tempfile::tempdir().unwrap(), user };
        std::fs::write(folder.path("keyring"), KEYRING).unwrap();
        if root {
            chown(folder.folder.path(), Some(user), Some(user)).unwrap();
        }
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn map(&self, name: &str) -> MonMap {
        MonMap::from_bytes(&std::fs::read(self.path(name)).unwrap()).unwrap()
    }

    fn owner(&self, name: &str) -> u32 {
        std::fs::metadata(self.path(name)).unwrap().uid()
    }

    /// Runs `ceph-mon` with `words`, in which `@` stands for the directory and `#` for the user.
    #[track_caller]
    fn ceph_mon(&self, code: i32, words: &str) -> String {
        let folder = self.folder.path().to_str().unwrap();
        let words = words.replace('@', folder).replace('#', &self.user.to_string());
        let output = Command::new(env!("CARGO_BIN_EXE_mon"))
            .arg("ceph-mon")
            .args(words.split_whitespace())
            .current_dir(folder)
            .env_remove("CEPH_ARGS")
            .env_remove("CEPH_CONF")
            .env_remove("CEPH_KEYRING")
            .output()
            .unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(code), "{words}\n{printed}");
        printed
    }
}

/// The arguments common to all containers of a Rook monitor.
const ROOK: &str = "--fsid=0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f --keyring=@/keyring \
    --default-log-to-stderr=true --default-err-to-stderr=true --default-mon-cluster-log-to-stderr=true \
    --default-log-to-file=false --default-mon-cluster-log-to-file=false \
    --mon-host=[v2:10.0.0.1:3300,v1:10.0.0.1:6789],[v2:10.0.0.2:3300,v1:10.0.0.2:6789] \
    --mon-initial-members=a,b --id=a --setuser=# --setgroup=# -c /dev/null --mon-data=@/data \
    --public-addr=10.0.0.1";

/// Covers how Rook creates a monitor, and how its plugin restores quorum from a single one.
#[test]
fn rook_creates_a_monitor_and_shrinks_its_monmap() {
    let folder = Folder::new();
    folder.ceph_mon(0, &format!("{ROOK} --mkfs"));
    folder.ceph_mon(0, &format!("{ROOK} --extract-monmap=@/monmap"));
    let mut map = folder.map("monmap");
    assert_eq!((map.fsid.to_string().as_str(), map.epoch), (FSID, MapEpoch(0)));
    let address = |map: &MonMap, name: &str| map.mons.get(name).map(|info| info.addrs.to_string());
    assert_eq!(address(&map, "a").unwrap(), "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]");
    assert_eq!(map.size(), 2);

    let other = map.mons.keys().find(|name| *name != "a").unwrap().clone();
    map.remove(&other);
    std::fs::write(folder.path("cut"), map.to_bytes()).unwrap();
    folder.ceph_mon(0, &format!("{ROOK} --inject-monmap=@/cut"));
    folder.ceph_mon(0, &format!("{ROOK} --extract-monmap @/again"));
    let again = folder.map("again");
    assert_eq!((again.size(), again.epoch), (1, MapEpoch(1)));

    std::fs::write(folder.path("cut"), MonMap { fsid: Default::default(), ..again }.to_bytes()).unwrap();
    let printed = folder.ceph_mon(23, &format!("{ROOK} --inject-monmap=@/cut"));
    assert!(printed.contains("the monmap belongs to cluster 00000000-"), "{printed}");
    let printed = folder.ceph_mon(10, &format!("{ROOK} --inject-monmap=@/nowhere"));
    assert!(printed.contains("nowhere: No such file"), "{printed}");
    let printed = folder.ceph_mon(1, &format!("{ROOK} --extract-monmap=@/nowhere/monmap"));
    assert!(printed.contains("cannot write") && printed.contains("nowhere/monmap"), "{printed}");
}

/// The monitor could not open files that belong to root.
#[test]
fn cephadm_mkfs_creates_files_owned_by_the_monitor_user() {
    let folder = Folder::new();
    let mut map = MonMap { fsid: FSID.parse().unwrap(), ..MonMap::default() };
    let addrs = mon_types::addr::AddrVec::msgr2("10.0.0.1:3300".parse().unwrap());
    map.add(mon_types::monmap::MonInfo::new("host1", addrs)).unwrap();
    std::fs::write(folder.path("map"), map.to_bytes()).unwrap();
    std::fs::write(folder.path("conf"), format!("[global]\nfsid = {FSID}\nmon host = 10.0.0.1\n")).unwrap();
    folder.ceph_mon(
        0,
        "--mkfs -i host1 --fsid 0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f -c @/conf --monmap @/map --keyring @/keyring \
         --mon-data @/data --setuser # --setgroup # --default-log-to-file=false \
         --default-log-to-journald=true --default-log-to-stderr=false --default-mon-cluster-log-to-file=false \
         --default-mon-cluster-log-to-journald=true --default-mon-cluster-log-to-stderr=false",
    );
    for made in ["data", "data/keyring", "data/store.db", "data/store.db/CURRENT"] {
        assert_eq!(folder.owner(made), folder.user, "{made}");
    }
    folder
        .ceph_mon(0, "-i host1 -c @/conf --mon-data @/data --setuser # --setgroup # --extract-monmap @/out");
    assert_eq!((folder.owner("out"), folder.owner("data/store.db/CURRENT")), (folder.user, folder.user));
    assert_eq!(folder.map("out").mons.keys().collect::<Vec<_>>(), ["host1"]);
}

/// The arguments of a manually deployed first monitor.
const BY_HAND: &str = "-i a -c @/conf --mon-data @/data";

fn by_hand(more: &str) -> Folder {
    let folder = Folder::new();
    std::fs::write(folder.path("conf"), format!("[global]\nfsid = {FSID}\n{more}\n")).unwrap();
    folder
}

/// `monmaptool --create --add NAME IP`, as in Ceph's manual, creates a msgr1-only address.
#[test]
fn a_monmap_with_msgr1_alone_gets_its_msgr2_address() {
    let folder = by_hand("");
    let write = |name: &str, addrs: &str| {
        let mut map = MonMap { fsid: FSID.parse().unwrap(), ..MonMap::default() };
        map.add(mon_types::monmap::MonInfo::new(name, "v2:10.0.0.9:3300".parse().unwrap())).unwrap();
        map.mons.get_mut(name).unwrap().addrs = addrs.parse().unwrap();
        std::fs::write(folder.path("map"), map.to_bytes()).unwrap();
    };
    let mkfs = format!("--mkfs {BY_HAND} --monmap @/map --keyring @/keyring");
    write("a", "v1:10.0.0.1:6790");
    let printed = folder.ceph_mon(10, &mkfs);
    assert!(printed.contains("monmaptool --addv a [v2:10.0.0.1:3300,v1:10.0.0.1:6789]"), "{printed}");
    assert!(!folder.path("data").exists());
    write("a", "v1:10.0.0.1:6789");
    folder.ceph_mon(0, &mkfs);
    folder.ceph_mon(0, &format!("{BY_HAND} --extract-monmap @/out"));
    let made = folder.map("out").mons["a"].addrs.to_string();
    assert_eq!(made, "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]");
}

#[test]
fn mkfs_accepts_a_literal_key_and_creates_no_parent_directories() {
    let folder = by_hand("mon host = 10.0.0.1\nkeyring = /nowhere/keyring");
    let printed = folder.ceph_mon(11, &format!("--mkfs {BY_HAND}"));
    assert!(printed.contains("/nowhere/keyring"), "{printed}");
    // The parent directory may be on a disk that is not mounted.
    let key = "--key AQAAAAAAAAAAABAAAAECAwQFBgcICQoLDA0ODw==";
    let printed = folder.ceph_mon(26, &format!("--mkfs -i a -c @/conf --mon-data @/disk/data {key}"));
    assert!(printed.contains("not mounted") && !folder.path("disk").exists(), "{printed}");
    let printed = folder.ceph_mon(10, &format!("--mkfs {BY_HAND} --key AQverysecret"));
    assert!(printed.contains("key = ") && !printed.contains("AQverysecret"), "{printed}");
    folder.ceph_mon(0, &format!("--mkfs {BY_HAND} {key}"));
    let kept = std::fs::read_to_string(folder.path("data/keyring")).unwrap();
    assert!(
        kept.contains(key.split(' ').next_back().unwrap()) && kept.contains("allow *"),
        "the key of mon."
    );
}

/// `$(ceph-mon -i a 2>&1)` in a script returns, because the monitor keeps none of its caller's descriptors. It runs
/// without its log directory, which may be gone after a reboot, and without keys if authentication is off.
#[test]
fn background_monitor_does_not_block_its_caller() {
    let folder = by_hand(
        "auth supported = none\nkeyring = /nowhere/keyring\nlog file = /nowhere/log\nmon cluster log file = /nowhere/log\n\
         crash dir =\nmon data avail crit = 0\nmon lease = soon\nms bind msgr1 = false\nmon dns srv name =",
    );
    let address = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap().local_addr().unwrap();
    let start = format!(
        "{BY_HAND} --public-addr {address} --run-dir @/run --pid-file @/pid --mon-http-listen= --mon-mkfs-if-empty"
    );
    let (ended, end) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        scope.spawn(|| ended.send(folder.ceph_mon(0, &start)).unwrap());
        let printed = end.recv_timeout(std::time::Duration::from_secs(60));
        let pid = std::fs::read_to_string(folder.path("pid")).unwrap().trim().parse().unwrap();
        let pid = rustix::process::Pid::from_raw(pid).unwrap();
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
        let printed = printed.expect("the caller blocks until the monitor exits");
        assert!(
            printed.contains("mon_lease = 'soon'") && printed.contains("auth_supported is none"),
            "{printed}"
        );
    });
}

#[test]
fn ceph_conf_overrides_default_flags_and_flags_override_ceph_conf() {
    let folder = Folder::new();
    // Occupy the port, so that every start exits after opening its log.
    let taken = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let address = taken.local_addr().unwrap();
    let conf = format!(
        "[global]\nfsid = {FSID}\nmon data = @/data\nkeyring = @/keyring\nrun dir = @\nadmin socket =\n"
    );
    let conf = conf.replace('@', folder.folder.path().to_str().unwrap());
    let start = |conf: &str, more: &str| {
        std::fs::write(folder.path("conf"), conf).unwrap();
        let common = format!(
            "-f -i a -c @/conf --public-addr {address} --mon-mkfs-if-empty --log-file=@/log --mon-http-listen= \
             --default-mon-cluster-log-to-file=false --mon-dns-srv-name= --ms-bind-retry-count=1"
        );
        folder.ceph_mon(30, &format!("{common} {more}"));
        let path: &Path = &folder.path("log");
        let Ok(log) = std::fs::read_to_string(path) else { return false };
        std::fs::remove_file(path).unwrap();
        // The log alone must show why the monitor exited.
        assert!(log.contains("ERROR") && log.contains(&format!("cannot listen on {address}: ")), "{log}");
        true
    };
    assert!(start(&conf, ""), "the built-in default");
    assert!(!start(&conf, "--default-log-to-file=false"), "the flag overrides it");
    let in_file = format!("{conf}log to file = true\n");
    assert!(start(&in_file, "--default-log-to-file=false"), "the file overrides that");
    assert!(!start(&in_file, "--default-log-to-file=true --no-log-to-file"), "an option overrides the file");
    assert!(!start(&in_file, "--log_to_file=false"), "in its other spelling, too");
}

/// Deployment scripts ask for the data directory this way.
#[test]
fn show_config_prints_options_and_starts_no_monitor() {
    let folder = Folder::new();
    std::fs::write(folder.path("ceph.conf"), "[mon.a]\nmon data = /srv/$cluster-$id\n").unwrap();
    assert_eq!(folder.ceph_mon(0, "-i a -c ceph.conf --show-config-value mon-data"), "/srv/ceph-a\n");
    let default = folder.ceph_mon(0, "-i a --no-config-file --show-config-value mon_data");
    assert_eq!(default, "/var/lib/ceph/mon/ceph-a\n");
    let all = folder.ceph_mon(0, "-i a -c ceph.conf --show-config");
    assert!(
        all.starts_with("name = mon.a\ncluster = ceph\n") && all.contains("\nmon_data = /srv/ceph-a\n"),
        "{all}"
    );
    assert!(folder.ceph_mon(1, "-c ceph.conf --show-config-value nothing").contains("option not found"));
}

mod system_tier {
    use super::*;

    #[test]
    fn setuser_works_where_the_groups_cannot_be_changed() {
        let folder = Folder::new();
        let line = ROOK.replace('@', folder.folder.path().to_str().unwrap()).replace('#', &CEPH.to_string());
        let mut command = Command::new("setpriv");
        command.args([
            "--regid",
            &CEPH.to_string(),
            "--keep-groups",
            "--bounding-set=-setgid",
            "--inh-caps=-setgid",
        ]);
        command.args([env!("CARGO_BIN_EXE_mon"), "ceph-mon", "--mkfs"]).args(line.split_whitespace());
        let output = command.output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains("supplementary groups"), "{output:?}");
        assert_eq!(folder.owner("data/store.db/CURRENT"), CEPH);
    }

    #[test]
    fn setuser_applies_only_if_the_user_owns_the_match_path() {
        assert!(rustix::process::geteuid().is_root(), "run this test as root");
        let folder = Folder::new();
        folder.ceph_mon(0, &format!("{ROOK} --mkfs"));
        let extract = "-i a -c /dev/null --mon-data @/data --setuser # --setgroup # --extract-monmap";
        folder.ceph_mon(0, &format!("{extract} @/his --setuser-match-path=@/data/store.db"));
        assert_eq!(folder.owner("his"), folder.user);
        let printed = folder.ceph_mon(10, &format!("{extract} @/none --setuser-match-path=@/nowhere"));
        assert!(printed.contains("setuser_match_path") && printed.contains("nowhere"), "{printed}");
        for (user, group) in [(0, CEPH), (CEPH, 0)] {
            chown(folder.path("data/store.db"), Some(user), Some(group)).unwrap();
            let printed =
                folder.ceph_mon(0, &format!("{extract} @/ours --setuser-match-path=@/data/store.db"));
            assert!(
                printed.contains(&format!("belongs to user {user}, group {group}: staying user 0")),
                "{printed}"
            );
            assert_eq!(folder.owner("ours"), 0);
        }
    }
}

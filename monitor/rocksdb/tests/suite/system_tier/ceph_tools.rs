//! Ceph's tools read what moncluster writes, and moncluster reads what `ceph-mon --mkfs` wrote.

use std::path::{Path, PathBuf};
use std::process::Command;

use mon_rocksdb::{TableFormat, create, open, peek};
use mon_store::{KvStore, MemoryStore};
use mon_types::kv::{KvRead, Op, Transaction};

use crate::wal;

/// A chroot with unmodified Ceph, and a temporary directory in its `/tmp`.
struct CephRoot {
    root: PathBuf,
    folder: tempfile::TempDir,
}

impl CephRoot {
    fn of(release: u8) -> Self {
        let root = mon_client::stock::root_of(release).unwrap_or_else(|error| panic!("{error}"));
        let folder = tempfile::Builder::new().prefix("mon-rocksdb-").tempdir_in(root.join("tmp")).unwrap();
        Self { root, folder }
    }

    fn inside(&self) -> PathBuf {
        Path::new("/").join(self.folder.path().strip_prefix(&self.root).unwrap())
    }

    /// Runs a command in the chroot, in the temporary directory, and returns its standard output.
    fn run(&self, command: &str) -> String {
        let script = format!("cd {} && {command}", self.inside().display());
        let output = Command::new("chroot").arg(&self.root).args(["bash", "-ec", &script]).output().unwrap();
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{command}: {}\n{out}\n{err}", output.status);
        out.into_owned()
    }
}

#[test]
fn ceph_tools_read_a_moncluster_store() {
    for release in [16, 18, 20] {
        let ceph = CephRoot::of(release);
        let data = ceph.folder.path();
        let format = TableFormat::for_release(release);
        let store = create(data, format).unwrap();
        for version in 1..=600 {
            let mut transaction = Transaction::new();
            transaction.put("paxos", version.to_string(), format!("value {version} ").repeat(100));
            transaction.put_u64("paxos", "last_committed", version);
            store.apply(&[transaction], false).unwrap();
        }
        let mut trim = Transaction::new();
        trim.erase_range("paxos", "1", "3");
        trim.push(Op::Compact { prefix: "paxos".into(), range: None });
        store.apply(&[trim], true).unwrap();
        drop(store);
        // Open twice, so that there are SST files in this format as well as a WAL.
        drop(open(data, format).unwrap());
        let store = open(data, format).unwrap();
        let mut late = Transaction::new();
        late.put("mon_config_key", "late", "in the log");
        store.apply(&[late], true).unwrap();
        drop(store);

        let listed = ceph.run("ceph-kvstore-tool rocksdb store.db list");
        let mut keys: Vec<&str> = listed.lines().collect();
        keys.sort_unstable();
        let store = open(data, format).unwrap();
        let mut expected = vec!["mon_config_key\tlate".to_owned()];
        expected.extend(
            store.scan("paxos", "", usize::MAX).unwrap().into_iter().map(|(key, _)| format!("paxos\t{key}")),
        );
        drop(store);
        expected.sort_unstable();
        assert_eq!(keys, expected, "release {release}");
        ceph.run("ceph-kvstore-tool rocksdb store.db get paxos 543 out v");
        assert_eq!(std::fs::read_to_string(data.join("v")).unwrap(), "value 543 ".repeat(100));
        let last = ceph.run("ceph-kvstore-tool rocksdb store.db get mon_config_key late");
        assert!(last.contains("in the log"), "{last}");

        // moncluster also reads what Ceph's tool wrote in its own format.
        ceph.run("ceph-kvstore-tool rocksdb store.db set paxos copy in v");
        ceph.run("ceph-kvstore-tool rocksdb store.db compact");
        let store = open(data, format).unwrap();
        assert_eq!(store.read("paxos", "copy").unwrap().unwrap(), "value 543 ".repeat(100));
    }
}

/// WAL files as a killed monitor leaves them: old records after the last one, and a finished file that is not
/// flushed. The first writes take several pages, so their records end with a trailer.
#[test]
fn ceph_tools_replay_reused_wal_files() {
    for release in [16, 18, 20] {
        let ceph = CephRoot::of(release);
        let store = create(ceph.folder.path(), TableFormat::for_release(release)).unwrap().with_log_pages(16);
        let model = MemoryStore::new();
        wal::apply_and_compare(&store, &model, 0..200);
        for n in 200..216 {
            store.record(vec![wal::write(n).into()], true).unwrap();
            model.apply(&[wal::write(n)], true).unwrap();
            if !n.is_multiple_of(3) {
                continue;
            }
            let copy = store.keep_copy().unwrap();
            let name = copy.rsplit('/').next().unwrap();
            ceph.run(&format!("ceph-kvstore-tool rocksdb {name} compact"));
            let other = tempfile::tempdir_in(ceph.folder.path()).unwrap();
            std::fs::rename(&copy, other.path().join("store.db")).unwrap();
            let replayed = open(other.path(), TableFormat::for_release(release)).unwrap();
            assert!(wal::content(&replayed) == wal::content(&model), "release {release}, write {n}");
        }
    }
}

#[test]
fn store_from_ceph_mon_mkfs_opens() {
    for release in [16, 18, 20] {
        let ceph = CephRoot::of(release);
        let fsid = "0f6b4a3e-1a0f-4a3c-9d8e-3b6d2a1c5e7f";
        ceph.run(&format!(
            "ceph-authtool --create-keyring k --gen-key -n mon. --cap mon 'allow *' && \
             monmaptool --create --fsid {fsid} --addv a [v2:127.0.0.1:3300] mm && \
             ceph-mon --mkfs -i a --fsid {fsid} --monmap mm --keyring k --mon-data \"$PWD/d\" -c /dev/null"
        ));
        let data = ceph.folder.path().join("d");
        let seen = peek(&data).unwrap();
        assert_eq!(seen.read("monitor", "magic").unwrap().unwrap(), "ceph mon volume v012\n");
        drop(seen);
        let store = open(&data, TableFormat::for_release(release)).unwrap();
        assert_eq!(store.read("monitor", "cluster_uuid").unwrap().unwrap(), format!("{fsid}\n"));
        assert_eq!(store.scan("mkfs", "", 10).unwrap().len(), 2);
    }
}

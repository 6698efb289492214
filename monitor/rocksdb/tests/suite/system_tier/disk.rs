//! A full disk and a read-only one: clear errors, and nothing that was acknowledged is lost.

use std::path::Path;
use std::process::Command;

use mon_rocksdb::{OpenError, TableFormat, create, open};
use mon_store::KvStore;
use mon_types::kv::{KvRead, StoreError, Transaction};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A mounted tmpfs of 40 MB, unmounted at the end.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    fn mounted() -> Self {
        let disk = Self(tempfile::tempdir().unwrap());
        let mounted = mount(&["-t", "tmpfs", "-o", "size=40m", "tmpfs"], disk.path());
        assert!(mounted, "cannot mount a tmpfs: run this test as root");
        disk
    }

    fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg(self.path()).output();
    }
}

fn mount(arguments: &[&str], on: &Path) -> bool {
    let output = Command::new("mount").args(arguments).arg(on).output();
    output.is_ok_and(|output| output.status.success())
}

fn put(key: u64) -> [Transaction; 1] {
    let mut transaction = Transaction::new();
    // Incompressible data.
    let mut value = vec![0; 100_000];
    ChaCha8Rng::seed_from_u64(key).fill_bytes(&mut value);
    transaction.put("p", key.to_string(), value);
    [transaction]
}

#[test]
fn full_then_read_only() {
    let disk = SmallDisk::mounted();
    let store = create(disk.path(), TableFormat::Reef).unwrap();
    let mut acknowledged = 0;
    let error = loop {
        match store.apply(&put(acknowledged + 1), true) {
            Ok(()) => acknowledged += 1,
            Err(error) => break error,
        }
    };
    // The error comes before the disk is completely full, where RocksDB may abort the process (found by the
    // nemesis).
    assert!(matches!(&error, StoreError::NoSpace(_)), "{error:?}");
    assert!(store.apply(&put(acknowledged + 2), true).is_err(), "a store that failed takes no more writes");
    drop(store);

    // RocksDB's preallocated space is free again now; fill that too.
    assert!(std::fs::write(disk.path().join("filler"), vec![0; 40 << 20]).is_err());
    let error = open(disk.path(), TableFormat::Reef).unwrap_err();
    assert_eq!(error, OpenError::NoSpace(disk.path().join("store.db")));
    assert!(mount(&["-o", "remount,size=80m"], disk.path()));
    let store = open(disk.path(), TableFormat::Reef).unwrap();
    let values = store.scan("p", "", usize::MAX).unwrap();
    assert!(values.len() as u64 >= acknowledged, "{acknowledged} acknowledged, {} there", values.len());
    drop((store, values));

    assert!(mount(&["-o", "remount,ro"], disk.path()));
    let error = open(disk.path(), TableFormat::Reef).unwrap_err();
    assert!(matches!(error, OpenError::ReadOnly { .. }), "{error:?}");
}

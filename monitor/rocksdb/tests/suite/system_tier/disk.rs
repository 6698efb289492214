//! A full disk and a read-only one: clear errors, and nothing that was acknowledged is lost.

use std::path::Path;
use std::process::Command;

use mon_rocksdb::{OpenError, TableFormat, WalWriter, create, open, open_with};
use mon_store::KvStore;
use mon_types::kv::{KvRead, StoreError, Transaction};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A mounted tmpfs, unmounted at the end.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    fn mounted(megabytes: u32) -> Self {
        let disk = Self(tempfile::tempdir().unwrap());
        let mounted = mount(&["-t", "tmpfs", "-o", &format!("size={megabytes}m"), "tmpfs"], disk.path());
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
    let disk = SmallDisk::mounted(40);
    let store = create(disk.path(), TableFormat::Reef).unwrap();
    let mut acknowledged = 0;
    let error = loop {
        match store.apply(&put(acknowledged + 1), true) {
            Ok(()) => acknowledged += 1,
            Err(error) => break error,
        }
    };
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

/// Another program fills the disk, early and late in a WAL file.
#[test]
fn writes_continue_on_a_full_disk_and_flushes_resume_afterwards() {
    let own = WalWriter::default();
    for (wal, before) in [(own, 1), (own, 75), (own, 90), (WalWriter::RocksDb, 1)] {
        let disk = SmallDisk::mounted(128);
        drop(create(disk.path(), TableFormat::Reef).unwrap());
        let store = open_with(disk.path(), TableFormat::Reef, wal).unwrap();
        let write = |mut keys: std::ops::Range<u64>| keys.try_for_each(|key| store.apply(&put(key), true));
        let compact = || {
            let (done, outcome) = std::sync::mpsc::channel();
            store.compact(Box::new(move |result| done.send(result).unwrap()));
            outcome.recv().unwrap()
        };
        write(0..before).unwrap();
        if before > 80 {
            // The first WAL file is finished, and its flush must not meet the filler halfway.
            compact().unwrap();
        }
        let filler = disk.path().join("filler");
        assert!(std::fs::write(&filler, vec![0; 128 << 20]).is_err());
        assert_eq!(write(before..before + 60), Ok(()), "{wal:?} after {before} writes");
        assert!(matches!(compact(), Err(StoreError::NoSpace(_))));
        std::fs::remove_file(filler).unwrap();
        write(before + 60..200).unwrap();
        compact().unwrap();
        drop(store);
        let store = open(disk.path(), TableFormat::Reef).unwrap();
        assert_eq!(store.scan("p", "", usize::MAX).unwrap().len(), 200);
    }
}

#[test]
fn writes_continue_without_free_inodes() {
    let disk = SmallDisk::mounted(128);
    assert!(mount(&["-o", "remount,nr_inodes=100"], disk.path()));
    let store = create(disk.path(), TableFormat::Reef).unwrap();
    assert!((0..100).any(|name| std::fs::write(disk.path().join(name.to_string()), "").is_err()));
    assert_eq!((0..120).try_for_each(|key| store.apply(&put(key), true)), Ok(()));
}

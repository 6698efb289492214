//! A read-only, point-in-time view of a store, while writes continue.

use std::sync::Arc;

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::{KvRead, Op, PageLimit, StoreError};
use rocksdb::{DB, ReadOptions};

use crate::parked::Parked;
use crate::wal::Appended;
use crate::{batch, raw};

/// A snapshot of the store. It keeps SST files from being deleted, and holds the content of the WAL in memory.
pub struct Snapshot<'a> {
    /// The store's database, which must stay open.
    db: &'a DB,
    tables: Arc<DbSnapshot>,
    /// Changes that are not in the SST files yet.
    newer: Changes,
}

type BorrowedSnapshot<'a> = rocksdb::Snapshot<'a>;

self_cell::self_cell!(
    /// A RocksDB snapshot that owns a reference to its database.
    pub(crate) struct DbSnapshot {
        owner: Arc<DB>,
        #[covariant]
        dependent: BorrowedSnapshot,
    }
);

impl DbSnapshot {
    pub(crate) fn take(db: &Arc<DB>) -> Self {
        Self::new(db.clone(), |db| db.snapshot())
    }

    fn read_options(&self) -> ReadOptions {
        let mut options = ReadOptions::default();
        options.set_snapshot(self.borrow_dependent());
        options
    }
}

impl KvRead for DbSnapshot {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        raw::read_with(self.borrow_owner(), &self.read_options(), prefix, key)
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        raw::scan_with(self.borrow_owner(), self.read_options(), prefix, start, limit)
    }
}

impl<'a> Snapshot<'a> {
    /// Wraps a RocksDB snapshot that has all changes.
    pub(crate) fn of_db(db: &'a DB, tables: Arc<DbSnapshot>) -> Self {
        Self { db, tables, newer: Changes::default() }
    }

    /// Takes the snapshot. No SST file may be written, and no WAL file retired, while this runs.
    pub(crate) fn new(db: &'a Arc<DB>, parked: &Parked, records: &[Appended]) -> Result<Self, StoreError> {
        let mut newer = Changes::default();
        for read in parked.values() {
            let (prefix, key, value) = read?;
            newer.apply(Op::Put { prefix: prefix.into(), key: key.into(), value });
        }
        records.iter().flat_map(|record| batch::ops(&record.entries)).for_each(|op| newer.apply(op));
        Ok(Self { db, tables: Arc::new(DbSnapshot::take(db)), newer })
    }
}

impl KvRead for Snapshot<'_> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        Ok(self.scan(prefix, key, 1)?.pop().filter(|(found, _)| found == key).map(|(_, value)| value))
    }

    fn scan_page(&self, prefix: &str, start: &str, limit: PageLimit) -> Result<Page, StoreError> {
        self.newer.scan(prefix, start, limit, |from| {
            let mut options = self.tables.read_options();
            options.fill_cache(false);
            raw::scan_with(self.db, options, prefix, from, limit)
        })
    }
}

#[cfg(test)]
mod tests {
    use mon_store::KvStore;
    use mon_types::kv::Transaction;

    use super::*;
    use crate::TableFormat;

    #[test]
    fn a_snapshot_is_consistent_and_does_not_change() {
        let data = tempfile::tempdir().unwrap();
        let store = crate::create(data.path(), TableFormat::Reef).unwrap().with_log_pages(4);
        let mut snapshots = Vec::new();
        for version in 0..120_u64 {
            let mut write = Transaction::new();
            write.put("p", format!("{:02}", version % 37), vec![version as u8; 1000]);
            write.erase_range(
                "p",
                format!("{:02}", version * 7 % 37),
                format!("{:02}", version * 7 % 37 + 2),
            );
            write.put_u64("p", "version", version);
            store.apply(&[write], false).unwrap();
            snapshots.push((version, store.snapshot().unwrap(), store.scan("p", "", 100).unwrap()));
        }
        for (version, snapshot, content) in snapshots {
            assert_eq!(snapshot.scan("p", "", 100).unwrap(), content);
            assert_eq!(snapshot.read_u64("p", "version"), Ok(Some(version)));
            assert_eq!(snapshot.read("p", "v"), Ok(None));
        }
    }
}

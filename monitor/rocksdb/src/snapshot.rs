//! A read-only, point-in-time view of a store, while writes continue.

use bytes::Bytes;
use mon_store::{Changes, Page};
use mon_types::kv::{KvRead, Op, StoreError};
use rocksdb::{DB, ReadOptions};

use crate::parked::Parked;
use crate::wal::Appended;
use crate::{batch, raw};

/// A snapshot of the store. It keeps SST files from being deleted, and holds the content of the WAL in memory.
pub struct Snapshot<'a> {
    db: &'a DB,
    tables: rocksdb::Snapshot<'a>,
    /// Changes that are not in the SST files yet.
    newer: Changes,
}

impl<'a> Snapshot<'a> {
    /// Takes the snapshot. No SST file may be written, and no WAL file retired, while this runs.
    pub(crate) fn new(db: &'a DB, parked: &Parked, records: &[Appended]) -> Result<Self, StoreError> {
        let mut newer = Changes::default();
        for read in parked.values() {
            let (prefix, key, value) = read?;
            newer.apply(Op::Put { prefix: prefix.into(), key: key.into(), value });
        }
        records.iter().flat_map(|record| batch::ops(&record.entries)).for_each(|op| newer.apply(op));
        Ok(Self { db, tables: db.snapshot(), newer })
    }
}

impl KvRead for Snapshot<'_> {
    fn read(&self, prefix: &str, key: &str) -> Result<Option<Bytes>, StoreError> {
        Ok(self.scan(prefix, key, 1)?.pop().filter(|(found, _)| found == key).map(|(_, value)| value))
    }

    fn scan(&self, prefix: &str, start: &str, limit: usize) -> Result<Page, StoreError> {
        self.newer.scan(prefix, start, limit, |from| {
            let mut options = ReadOptions::default();
            options.set_snapshot(&self.tables);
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

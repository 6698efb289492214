//! The store changes that a committed value causes.

use mon_types::id::Version;
use mon_types::kv::{Op, Transaction};

use super::LAST_COMMITTED;

/// Adds the changes of committed values, and the local key `osdmap/full_latest`. That key must not be in a value: a
/// ceph-mon peon would skip the incrementals, and later abort on the state that they clear
/// (`OSDMonitor::update_from_paxos`). A scrub compares it, so it is written together with its epoch.
pub(crate) fn append_changes(write: &mut Transaction, changes: Transaction) {
    let epoch = last_put(&changes, "osdmap", LAST_COMMITTED);
    write.append(changes);
    if let Some(epoch) = epoch {
        write.put_u64("osdmap", "full_latest", epoch.0);
    }
}

/// Returns the version that a transaction stores under a key.
pub(super) fn last_put(ops: &Transaction, wanted_prefix: &str, wanted_key: &str) -> Option<Version> {
    ops.ops().iter().rev().find_map(|op| match op {
        Op::Put { prefix, key, value } if prefix == wanted_prefix && key == wanted_key => {
            Some(Version(u64::from_le_bytes(value.as_ref().try_into().ok()?)))
        }
        Op::Put { .. } | Op::Erase { .. } | Op::Compact { .. } | Op::EraseRange { .. } => None,
    })
}

#[cfg(test)]
mod tests {
    use mon_store::MemoryStore;
    use mon_types::encode::Encode;

    use super::super::Log;
    use super::*;

    #[test]
    fn a_commit_records_the_newest_full_osdmap() {
        let values = [7, 8].map(|epoch| {
            let mut value = Transaction::new();
            value.put_u64("osdmap", LAST_COMMITTED, epoch);
            (Version(epoch - 6), value.to_bytes())
        });
        let write = Log::load(&MemoryStore::new()).unwrap().commit(&values.into()).unwrap().unwrap();
        assert_eq!(last_put(&write, "osdmap", "full_latest"), Some(Version(8)));
    }
}

//! Checks that moncluster reads and writes the maps in a store as the ceph-mon that wrote them.

use std::fmt::Display;

use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::{Decode, DecodeError, Encode};
use mon_types::fsmap::FsMap;
use mon_types::kv::{KvRead, StoreError};
use mon_types::mgrmap::MgrMap;
use mon_types::monmap::MonMap;
use mon_types::release::ReleaseNumber;
use mon_types::time::UTime;

use super::Report;

/// The oldest release whose encoding of the OSD map moncluster writes.
const NAUTILUS: ReleaseNumber = ReleaseNumber(14);

/// Checks the newest `count` epochs of each map. Reports the first problem of each.
pub(super) fn check(store: &dyn KvRead, count: u64, report: &mut Report) {
    let results = [
        ("monmap", round_trips::<MonMap>(store, "monmap", count)),
        ("MgrMap", round_trips::<MgrMap>(store, "mgr", count)),
        ("FSMap", round_trips::<FsMap>(store, "mdsmap", count)),
        ("OSD map", osdmaps(store, count)),
    ];
    for (name, result) in results {
        match result {
            Ok(0) => {}
            Ok(epochs) => report.checked(format!(
                "{epochs} epoch(s) of the {name} decode, and encode again as Ceph wrote them"
            )),
            Err(Fault(why)) => report.problem(format!("the {name} {why}: keep ceph-mon, and report this")),
        }
    }
}

struct Fault(String);

impl Fault {
    fn at(epoch: u64, why: impl Display) -> Self {
        Self(format!("of epoch {epoch} {why}"))
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self(format!("cannot be read ({error})"))
    }
}

/// Returns `None` for an old epoch from a release whose encoding no monitor needs any more.
fn decode<T: Decode>(bytes: &[u8], epoch: u64, last: u64) -> Result<Option<T>, Fault> {
    match T::from_bytes(bytes) {
        Ok(map) => Ok(Some(map)),
        Err(DecodeError::Invalid { what, .. }) if what.ends_with("version") && epoch < last => Ok(None),
        Err(error) => Err(Fault::at(epoch, format!("does not decode ({error})"))),
    }
}

fn range(store: &dyn KvRead, prefix: &str, count: u64) -> Result<(u64, u64), StoreError> {
    let (first, last) =
        (store.read_version(prefix, "first_committed")?, store.read_version(prefix, "last_committed")?);
    Ok((first.0.max(last.0.saturating_sub(count) + 1), last.0))
}

/// Checks maps that are stored whole in each epoch. Returns how many there were.
fn round_trips<T: Decode + Encode + PartialEq>(
    store: &dyn KvRead,
    prefix: &str,
    count: u64,
) -> Result<u64, Fault> {
    let (first, last) = range(store, prefix, count)?;
    let mut checked = 0;
    // An injected monmap may skip epochs.
    for epoch in (first..=last).rev() {
        let Some(stored) = store.read(prefix, &epoch.to_string())? else { break };
        let Some(map) = decode::<T>(&stored, epoch, last)? else { continue };
        // The encodings of early point releases are written with the fields that came later.
        let again = map.to_bytes();
        // A monmap from before Nautilus has longer addresses. The first byte is the version of the encoding.
        let is_older = again.len() > stored.len() || again.first() > stored.first();
        if again != stored && (!is_older || T::from_bytes(&again).ok() != Some(map)) {
            return Err(Fault::at(epoch, "changes when moncluster encodes it"));
        }
        checked += 1;
    }
    Ok(checked)
}

/// Daemons apply each incremental, and compare the checksum of their own encoding with the monitor's. So every stored
/// full map, and every map built from the incrementals, must encode to Ceph's checksum.
fn osdmaps(store: &dyn KvRead, count: u64) -> Result<u64, Fault> {
    let (first, last) = range(store, "osdmap", count)?;
    let (mut previous, mut checked) = (None::<OsdMap>, 0);
    for epoch in first..=last {
        let full = store.read("osdmap", &format!("full_{epoch}"))?;
        let inc = match store.read("osdmap", &epoch.to_string())? {
            Some(bytes) => decode::<Incremental>(&bytes, epoch, last)?,
            // `ceph-monstore-tool rebuild` stores only the full map of some epochs.
            None if epoch == first || full.is_some() => None,
            None => return Err(Fault::at(epoch, "has no incremental")),
        };
        // `ceph-monstore-tool rewrite-crush` changes full maps without their incrementals, and adds one without a time.
        let is_rewritten = inc.as_ref().is_some_and(|inc| {
            inc.modified == UTime::default() && epoch > first
                || full.as_ref().is_some_and(|full| OsdMap::full_crc(full) != Some(inc.full_crc))
        });
        let mut map = None;
        if let Some((previous, inc)) = previous.zip(inc).filter(|_| !is_rewritten) {
            let next = previous
                .apply(&inc)
                .map_err(|error| Fault::at(epoch, format!("cannot be built ({error})")))?;
            if next.require_osd_release >= NAUTILUS && !next.matches_stored(&inc.full_crc.to_le_bytes()) {
                return Err(Fault::at(epoch, "has another checksum when moncluster applies its incremental"));
            }
            map = Some(next);
        }
        if let Some(full) = full {
            map = decode::<OsdMap>(&full, epoch, last)?;
            let differs = |map: &OsdMap| map.require_osd_release >= NAUTILUS && !map.matches_stored(&full);
            if !is_rewritten && map.as_ref().is_some_and(differs) {
                return Err(Fault::at(epoch, "has another checksum when moncluster encodes it"));
            }
        }
        checked += u64::from(map.is_some());
        previous = map.filter(|_| !is_rewritten);
    }
    Ok(checked)
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};
    use mon_types::id::MapEpoch;
    use mon_types::kv::Transaction;

    use super::*;

    /// Returns the problems of a store with two OSD maps, the second only as an incremental, and one FSMap.
    fn problems_after(change: impl FnOnce(&mut Incremental, &mut Vec<u8>, &mut Vec<u8>)) -> String {
        let first =
            OsdMap { epoch: MapEpoch(1), require_osd_release: ReleaseNumber(18), ..OsdMap::default() };
        let (encode_features, modified) = (first.encode_features(), UTime { sec: 7, nsec: 0 });
        let mut inc = Incremental { epoch: MapEpoch(2), encode_features, modified, ..Incremental::default() };
        inc.full_crc = OsdMap::full_crc(&first.apply(&inc).unwrap().to_bytes_for(encode_features)).unwrap();
        let (mut full, mut fsmap) =
            (first.to_bytes_for(encode_features), FsMap::default().to_bytes().to_vec());
        change(&mut inc, &mut full, &mut fsmap);
        let (store, mut write, mut report) = (MemoryStore::new(), Transaction::new(), Report::default());
        write.put("osdmap", "full_1", full);
        write.put("osdmap", "2", inc.to_bytes());
        write.put_u64("osdmap", "last_committed", 2);
        write.put("mdsmap", "1", fsmap);
        write.put_u64("mdsmap", "last_committed", 1);
        store.apply(&[write], false).unwrap();
        check(&store, u64::MAX, &mut report);
        report.problems.join("\n")
    }

    #[test]
    fn an_epoch_of_a_rebuilt_store_needs_no_incremental() {
        let (store, mut write) = (MemoryStore::new(), Transaction::new());
        for epoch in [1, 2] {
            let map = OsdMap {
                epoch: MapEpoch(epoch),
                require_osd_release: ReleaseNumber(18),
                ..OsdMap::default()
            };
            write.put("osdmap", format!("full_{epoch}"), map.to_bytes());
        }
        write.put_u64("osdmap", "last_committed", 2);
        store.apply(&[write], false).unwrap();
        assert_eq!(osdmaps(&store, u64::MAX).map_err(|fault| fault.0), Ok(2));
    }

    #[test]
    fn a_map_that_would_change_or_does_not_decode_is_a_problem() {
        assert_eq!(problems_after(|_, _, _| ()), "");
        for (found, expected) in [
            (problems_after(|inc, _, _| inc.full_crc ^= 1), "OSD map of epoch 2 has another checksum"),
            (problems_after(|_, full, _| full.truncate(9)), "OSD map of epoch 1 does not decode"),
            (problems_after(|_, full, _| *full.last_mut().unwrap() ^= 1), "OSD map of epoch 1 "),
            (problems_after(|_, _, fsmap| fsmap.truncate(9)), "FSMap of epoch 1 does not decode"),
            // The oldest version that can read it.
            (problems_after(|_, _, fsmap| fsmap[1] = 7), "FSMap of epoch 1 changes"),
        ] {
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }
}

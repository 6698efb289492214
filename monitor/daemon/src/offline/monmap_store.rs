//! The monmap in a stopped monitor's store: finding the newest one, extracting it, and injecting another.
//!
//! ```text
//! monmap/last_committed, monmap/<version>   committed by the quorum
//! mon_sync/latest_monmap                    stashed while the store was catching up, or is half synced
//! mkfs/monmap                               the monitor has never been in a quorum
//! monmap/latest                             u64 version | bl map: a copy that Ceph's tools read
//! ```

use std::collections::BTreeSet;
use std::net::SocketAddr;

use bytes::Bytes;
use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::encode::{Decode, Encode};
use mon_types::id::MapEpoch;
use mon_types::kv::{KvRead, StoreError, Transaction};
use mon_types::monmap::{MonInfo, MonMap};

/// Returns the newest monmap, if the store has any.
pub fn newest(store: &dyn KvRead) -> Result<Option<MonMap>, StoreError> {
    let Some((prefix, key, bytes)) = newest_bytes(store)? else { return Ok(None) };
    MonMap::from_stored(&bytes).map(Some).map_err(|error| StoreError::undecodable(prefix, &key, &error))
}

fn newest_bytes(store: &dyn KvRead) -> Result<Option<(&'static str, String, Bytes)>, StoreError> {
    let version = store.read_version("monmap", "last_committed")?;
    let committed = (version.0 > 0).then(|| ("monmap", version.to_string()));
    let stashed = Some(("mon_sync", "latest_monmap".to_owned()));
    let initial = Some(("mkfs", "monmap".to_owned()));
    for (prefix, key) in [stashed, committed, initial].into_iter().flatten() {
        let Some(bytes) = store.read(prefix, &key)? else { continue };
        let is_newer =
            |bytes: &Bytes| MonMap::from_bytes(bytes).is_ok_and(|map| u64::from(map.epoch.0) > version.0);
        if prefix != "mon_sync" || is_newer(&bytes) {
            return Ok(Some((prefix, key, bytes)));
        }
    }
    Ok(None)
}

/// Returns the monmap with only the survivors, at their new addresses if they moved, or `None` if nothing changes.
/// The result is deterministic, because survivors must not end up with different maps of the same epoch.
pub fn shrink(
    monmap: &MonMap,
    own: &str,
    survivors: &[String],
    moved: &[(String, SocketAddr)],
) -> Result<Option<MonMap>, String> {
    let members = || monmap.ranks.join(", ");
    if let Some(unknown) = survivors.iter().find(|name| !monmap.mons.contains_key(*name)) {
        return Err(format!("mon.{unknown} is not in the monmap, which has {}", members()));
    }
    if !survivors.iter().any(|name| name == own) {
        return Err(format!(
            "this is the store of mon.{own}: add it to the survivors, or do not shrink this store"
        ));
    }
    let mut smaller = monmap.clone();
    smaller.removed_ranks.clear();
    for lost in monmap.ranks.iter().filter(|name| !survivors.contains(name)) {
        smaller.remove(lost);
    }
    for (name, socket) in moved {
        let Some(info) = smaller.mons.get_mut(name) else {
            return Err(format!(
                "mon.{name} has a new address but is not among the survivors: add it to them"
            ));
        };
        if info.addrs.msgr2_socket() != Some(*socket) {
            // A v1 address moves to the new IP too, and keeps its port.
            let legacy = info.addrs.0.iter().filter(|addr| addr.kind == AddrType::Legacy).map(|addr| {
                EntityAddr { socket: addr.socket.map(|old| (socket.ip(), old.port()).into()), ..*addr }
            });
            info.addrs = AddrVec(std::iter::once(EntityAddr::msgr2(*socket)).chain(legacy).collect());
        }
    }
    let sockets: BTreeSet<_> = smaller.mons.values().filter_map(|info| info.addrs.msgr2_socket()).collect();
    if !moved.is_empty() && sockets.len() < smaller.size() {
        return Err("two survivors would have the same address: give each its own".to_owned());
    }
    Ok((smaller.mons != monmap.mons).then_some(smaller))
}

/// Returns a member that has no msgr2 address, if there is one.
pub fn without_msgr2(monmap: &MonMap) -> Option<&MonInfo> {
    monmap.mons.values().find(|info| !info.addrs.is_blank() && info.addrs.msgr2_socket().is_none())
}

/// Returns the transaction that replaces the newest monmap: in place if it is the uncommitted one from mkfs,
/// otherwise as the next version.
pub fn replace_transaction(store: &dyn KvRead, monmap: MonMap) -> Result<Transaction, StoreError> {
    match newest_bytes(store)? {
        Some((prefix @ "mkfs", key, _)) => {
            let mut transaction = Transaction::new();
            transaction.put(prefix, key, monmap.to_bytes());
            Ok(transaction)
        }
        Some(_) | None => Ok(inject_transaction(store, monmap)?.1),
    }
}

/// Returns the transaction that makes `monmap` the newest. Its epoch becomes the next version. If it drops a monitor,
/// the next quorum fences that one off.
pub fn inject_transaction(
    store: &dyn KvRead,
    mut monmap: MonMap,
) -> Result<(MonMap, Transaction), StoreError> {
    let version = store.read_version("monmap", "last_committed")?.next();
    // Monmap versions are epochs, which never exhaust a u32.
    monmap.epoch = MapEpoch(version.0 as u32);
    let bytes = monmap.to_bytes();
    let mut latest = version.0.to_bytes().to_vec();
    bytes.encode(&mut latest);
    let mut transaction = Transaction::new();
    if version.0 == 1 {
        transaction.put_u64("monmap", "first_committed", 1);
    }
    if version.0 > 1
        && newest(store)?.is_some_and(|old| old.mons.keys().any(|name| !monmap.mons.contains_key(name)))
    {
        mon_core::request_fence(&mut transaction);
    }
    if store.read("mon_sync", "latest_monmap")?.is_some() {
        // Otherwise the monitor would use the stashed monmap that it got from a peer.
        transaction.put("mon_sync", "latest_monmap", bytes.clone());
    }
    transaction.put_version("monmap", version, bytes);
    transaction.put("monmap", "latest", latest);
    transaction.put_u64("monmap", "last_committed", version.0);
    Ok((monmap, transaction))
}

#[cfg(test)]
mod tests {
    use mon_store::{KvStore, MemoryStore};

    use super::*;

    fn map(created: u32) -> MonMap {
        let mut map = MonMap { epoch: MapEpoch(created), ..MonMap::default() };
        map.created.sec = created;
        map
    }

    #[test]
    fn only_survivors_are_left() {
        let mut map = map(7);
        for (name, host) in [("a", 1), ("b", 2), ("c", 3)] {
            let addrs = AddrVec::msgr2(([10, 0, 0, host], 3300).into());
            map.add(MonInfo::new(name, addrs)).unwrap();
        }
        let shrunk = |own: &str, survivors: &[&str]| {
            let survivors: Vec<_> = survivors.iter().map(ToString::to_string).collect();
            shrink(&map, own, &survivors, &[])
        };
        let left = shrunk("c", &["c"]).unwrap().unwrap();
        assert_eq!((left.ranks.as_slice(), left.is_consistent()), (&["c".to_owned()][..], true));
        assert_eq!(shrunk("a", &["c", "a"]), shrunk("c", &["a", "c"]));
        assert_eq!(shrunk("a", &["a", "b", "c"]), Ok(None));
        assert!(
            shrunk("a", &["a", "d"]).unwrap_err().contains("mon.d is not in the monmap, which has a, b, c")
        );
        assert!(shrunk("a", &["b"]).unwrap_err().contains("the store of mon.a"));
    }

    #[test]
    fn survivors_move_to_other_addresses() {
        let mut map = map(7);
        for (name, host) in [("a", 1), ("b", 2), ("c", 3)] {
            map.add(MonInfo::new(name, AddrVec::msgr2(([10, 0, 0, host], 3300).into()))).unwrap();
        }
        let survivors = ["a", "b", "c"].map(str::to_owned);
        let to = |moves: &[(&str, u8)]| {
            let moves: Vec<_> = moves
                .iter()
                .map(|(name, host)| ((*name).to_owned(), ([10, 0, 0, *host], 3300).into()))
                .collect();
            shrink(&map, "a", &survivors, &moves)
        };
        // A survivor may take over another's old address.
        let moved = to(&[("a", 2), ("b", 9)]).unwrap().unwrap();
        let at = |name: &str| moved.mons[name].addrs.to_string();
        assert_eq!(
            ["a", "b", "c"].map(at),
            ["v2:10.0.0.2:3300/0", "v2:10.0.0.9:3300/0", "v2:10.0.0.3:3300/0"]
        );
        assert!(moved.is_consistent());
        assert_eq!(to(&[("a", 1), ("c", 3)]), Ok(None), "they are there already");
        assert!(to(&[("a", 3)]).unwrap_err().contains("the same address"));
        assert!(to(&[("d", 4)]).unwrap_err().contains("mon.d has a new address"));
    }

    #[test]
    fn a_v1_address_moves_along() {
        let mut map = map(7);
        map.add(MonInfo::new("a", AddrVec::at_default_ports([10, 0, 0, 1].into()))).unwrap();
        let moves = [("a".to_owned(), ([10, 0, 0, 2], 3300).into())];
        let moved = shrink(&map, "a", &["a".to_owned()], &moves).unwrap().unwrap();
        assert_eq!(moved.mons["a"].addrs.to_string(), "[v2:10.0.0.2:3300/0,v1:10.0.0.2:6789/0]");
    }

    /// Such members come from Ceph's `monmaptool --create --add NAME IP`, and from pre-Nautilus clusters.
    #[test]
    fn members_with_msgr1_alone_get_their_msgr2_address() {
        let mut map = map(0);
        for (name, addrs) in [("a", "v1:10.0.0.1:6789"), ("b", "v2:10.0.0.2:3300"), ("c", "v1:10.0.0.3:6790")]
        {
            map.add(MonInfo::new(name, AddrVec::msgr2("10.0.0.9:3300".parse().unwrap()))).unwrap();
            map.mons.get_mut(name).unwrap().addrs = addrs.parse().unwrap();
        }
        let store = MemoryStore::new();
        let mut made = Transaction::new();
        made.put("mkfs", "monmap", map.to_bytes());
        store.apply(&[made], true).unwrap();
        assert_eq!(map.enable_msgr2(), ["a"]);
        assert_eq!(map.mons["a"].addrs.to_string(), "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0]");
        assert_eq!(map.mons["c"].addrs.to_string(), "v1:10.0.0.3:6790/0");
        assert_eq!(without_msgr2(&map).map(|info| info.name.as_str()), Some("c"));
        store.apply(&[replace_transaction(&store, map.clone()).unwrap()], true).unwrap();
        assert_eq!(newest(&store), Ok(Some(map.clone())));
        assert_eq!(store.read_version("monmap", "last_committed").unwrap().0, 0, "it is not committed");
        store.apply(&[inject_transaction(&store, map.clone()).unwrap().1], true).unwrap();
        store.apply(&[replace_transaction(&store, map).unwrap()], true).unwrap();
        assert_eq!(newest(&store).unwrap().unwrap().epoch, MapEpoch(2));
    }

    #[test]
    fn newest_monmap_wins_and_an_injected_one_is_newest() {
        let store = MemoryStore::new();
        let put = |prefix: &str, key: &str, value: Bytes| {
            let mut transaction = Transaction::new();
            transaction.put(prefix, key, value);
            store.apply(&[transaction], true).unwrap();
            newest(&store).unwrap().map(|map| map.created.sec)
        };
        assert_eq!(newest(&store), Ok(None));
        assert_eq!(put("mkfs", "monmap", map(1).to_bytes()), Some(1));
        assert_eq!(put("mon_sync", "latest_monmap", map(2).to_bytes()), Some(2));
        let (injected, transaction) = inject_transaction(&store, map(3)).unwrap();
        store.apply(&[transaction], true).unwrap();
        assert_eq!(injected.epoch, MapEpoch(1));
        assert_eq!(newest(&store), Ok(Some(injected)));
        let (again, transaction) = inject_transaction(&store, map(4)).unwrap();
        store.apply(&[transaction], true).unwrap();
        assert_eq!(again.epoch, MapEpoch(2));
        assert_eq!(newest(&store), Ok(Some(again)));
    }
}

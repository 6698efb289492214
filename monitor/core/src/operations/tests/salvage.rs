//! The OSD maps and keys of a store that has lost some of its keys.

use mon_store::{KvStore, MemoryStore};
use mon_types::kv::{KvRead, Transaction};
use serde_json::json;

use super::harness::{World, fsid};
use super::prime_pg_temp::with_data;
use super::stretch::run_all;
use crate::restore::{readable_keys, rebuild_osdmaps, trim_to_gaps};

/// Returns a cluster that keeps the full maps of epochs 1, 11, 21, 31 and of its newest ones.
fn pruned() -> World {
    let mut world = with_data();
    for (name, value) in [("mon_min_osdmap_epochs", "5"), ("mon_osdmap_full_prune_min", "20")] {
        run_all(&mut world, &[json!({"prefix": "config set", "who": "mon", "name": name, "value": value})]);
    }
    for verb in ["osd set", "osd unset"].repeat(20) {
        run_all(&mut world, &[json!({"prefix": verb, "key": "noout"})]);
    }
    world.advance_secs(5);
    assert_eq!(
        ["full_11", "full_25"].map(|key| world.store.read("osdmap", key).unwrap().is_some()),
        [true, false]
    );
    world
}

fn without(store: &MemoryStore, prefix: &str, keys: &[&str]) -> MemoryStore {
    let (store, mut write) = (store.clone(), Transaction::new());
    keys.iter().for_each(|key| write.erase(prefix, *key));
    store.apply(&[write], true).unwrap();
    store
}

#[test]
fn every_epoch_that_can_be_rebuilt_or_imported_is_kept() {
    let mut world = pruned();
    let (intact, last) = (world.store.clone(), world.services.osdmap().epoch.0);
    let dump = |world: &mut World, epoch| world.json(json!({"prefix": "osd dump", "epoch": epoch}));
    let maps: Vec<_> = (1..=last).map(|epoch| dump(&mut world, epoch)).collect();
    let cases: [(&[&str], bool, u32); 7] = [
        (&[], false, 1),
        (&["full_11", "full_21", &format!("full_{last}")], false, 1),
        (&["osdmap_manifest"], false, 1),
        (&["11", "21"], false, 1),
        (&["15", "full_1"], true, 1),
        (&["15"], false, 21),
        (&["15", "full_21"], false, 31),
    ];
    for (lost, has_osd_maps, first) in cases {
        let (store, collected) =
            (without(&intact, "osdmap", lost), has_osd_maps.then_some(&intact as &dyn KvRead));
        let dropped = rebuild_osdmaps(&store, (fsid(), collected), |it| store.apply(&[it], false)).unwrap();
        let expected = (first > 1).then(|| (1..=u64::from(first) - 1, true));
        assert_eq!(dropped.map(|it| (it.epochs, it.may_be_needed)), expected, "{lost:?}");
        assert_eq!(store.read_u64("osdmap", "first_committed"), Ok(Some(first.into())));
        world.store = store;
        assert!((first..=last).all(|epoch| dump(&mut world, epoch) == maps[epoch as usize - 1]), "{lost:?}");
    }
}

#[test]
fn a_lost_version_of_the_auth_database_costs_only_its_own_key() {
    let mut world = World::new();
    for name in ["osd.1", "osd.2", "osd.3"] {
        run_all(&mut world, &[json!({"prefix": "auth add", "entity": name})]);
    }
    let last = world.store.read_version("auth", "last_committed").unwrap();
    let store = without(&world.store, "auth", &["last_committed", &last.previous().to_string()]);
    let keys = readable_keys(&store).unwrap();
    let has = ["osd.1", "osd.2", "osd.3"].map(|name| keys.keyring.key_of(&name.parse().unwrap()).is_some());
    assert_eq!((has, keys.versions_lost), ([true, false, true], 1));
}

#[test]
fn the_auth_database_survives_the_loss_of_its_version_numbers() {
    let mut world = World::new();
    run_all(&mut world, &[json!({"prefix": "auth add", "entity": "osd.1"})]);
    world.store = without(&world.store, "auth", &["first_committed", "last_committed", "full_latest"]);
    world.store.apply(&[trim_to_gaps(&world.store).unwrap().0], true).unwrap();
    world.services = world.restarted().unwrap();
    assert!(world.keys().secrets.iter().any(|(name, _)| name.to_string() == "osd.1"));
}

#[test]
fn a_map_survives_the_loss_of_its_version_numbers_and_a_lost_one_is_named() {
    let world = World::new();
    for service in ["monmap", "mdsmap"] {
        let store = without(&world.store, service, &["first_committed", "last_committed"]);
        store.apply(&[trim_to_gaps(&store).unwrap().0], true).unwrap();
        let last = world.store.read_version(service, "last_committed").unwrap();
        assert_eq!(store.read_version(service, "last_committed"), Ok(last));
        let error = trim_to_gaps(&without(&store, service, &[&last.to_string()])).unwrap_err().to_string();
        assert!(error.contains(service) && error.contains("is lost"), "{error}");
    }
}

//! Compares `osd crush dump` and `osd crush tree` with ceph-mon's JSON for a map with weight-sets.

use std::path::PathBuf;

use mon_osdmap::crush::CrushMap;
use mon_types::encode::Decode;
use mon_types::release::Release;
use serde_json::{Value, json};

fn file(release: Release, name: &str) -> Vec<u8> {
    let file = format!("tests/crush/dumps/{}.{name}", release as u8);
    std::fs::read(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap()
}

fn load_golden(release: Release, name: &str) -> (CrushMap, Value) {
    let map = CrushMap::from_bytes(&file(release, "bin")).unwrap();
    (map, serde_json::from_slice(&file(release, name)).unwrap())
}

#[test]
fn dumps_match_ceph_mon() {
    for release in [Release::Pacific, Release::Tentacle] {
        let (map, expected) = load_golden(release, "dump.json");
        let dump = map.dump(release);
        // Compare as text, because the key order matters too.
        assert_eq!(dump.to_string(), expected.to_string(), "{release}");
    }
}

#[test]
fn trees_match_ceph_mon() {
    for release in [Release::Pacific, Release::Tentacle] {
        let (map, expected) = load_golden(release, "tree.json");
        let pool_name = |pool| if pool == 1 { "rep".to_owned() } else { "rep1".to_owned() };
        let nodes = map.tree(None, false);
        let shown: Vec<_> = nodes.iter().map(|node| map.dump_tree_node(node, pool_name)).collect();
        let tree = json!({ "nodes": shown, "stray": expected["stray"] });
        assert_eq!(tree.to_string(), expected.to_string(), "{release}");
        assert_eq!(map.strays(&nodes), [5]);
    }
}

use serde_json::Value;

use super::*;

fn crush_types() -> BTreeMap<i32, String> {
    let names = "osd host chassis rack row pdu pod room datacenter zone region root";
    (0..).zip(names.split(' ').map(Into::into)).collect()
}

fn map(value: &Value) -> BTreeMap<String, String> {
    serde_json::from_value(value.clone()).unwrap()
}

#[test]
fn effective_values_match_ceph_mon() {
    let options = Schema::new(Release::Reef);
    let vectors = include_str!("../../testdata/maps.jsonl");
    for line in vectors.lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let database = Database::load(map(&case["db"]), &options);
        let entity = Entity {
            name: case["who"].as_str().unwrap(),
            location: &map(&case["location"]),
            device_class: case["class"].as_str().unwrap(),
            crush_types: &crush_types(),
        };
        assert_eq!(database.values(&entity), map(&case["map"]), "{line}");
    }
    assert_eq!(vectors.lines().count(), 160);
}

fn load(release: Release, stored: &[(&str, &str)]) -> Database {
    let stored = stored.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    Database::load(stored.collect(), &Schema::new(release))
}

#[test]
fn invalid_and_renamed_keys_are_repaired() {
    let stored = [
        ("bogus/debug_ms", "1/1"),
        ("debug_ms", "2/2"),
        ("global/fsid", "x"),
        ("mon/mon_osd_blacklist_default_expire", "5"),
        ("osd/mon_mds_blacklist_interval", "old"),
        ("osd/mon_mds_blocklist_interval", "new"),
        ("osd/nope", "1"),
    ];
    let repairs = |release| {
        let database = load(release, &stored);
        let shown = |(key, value): (&String, &Option<String>)| match value {
            Some(value) => format!("{key}={value}"),
            None => format!("-{key}"),
        };
        database.repairs().iter().map(shown).collect::<Vec<_>>()
    };
    let common = [
        "-global/fsid",
        "mon/mon_osd_blocklist_default_expire=5",
        "-mon/mon_osd_blacklist_default_expire",
        "-osd/mon_mds_blacklist_interval",
    ];
    for release in Release::ALL {
        let mut expected = vec!["-bogus/debug_ms"];
        if release < Release::Squid {
            expected.extend(["-debug_ms", "global/debug_ms=2/2"]);
        }
        expected.extend(common);
        let (mut found, mut expected) = (repairs(release), expected);
        found.sort_unstable();
        expected.sort_unstable();
        assert_eq!(found, expected, "{release}");
    }
}

#[test]
fn old_names_apply_until_they_are_repaired() {
    let database = load(Release::Reef, &[("mon/mon_osd_blacklist_default_expire", "5"), ("debug_ms", "3")]);
    let nowhere = BTreeMap::new();
    let mon = Entity { name: "mon.a", location: &nowhere, device_class: "", crush_types: &BTreeMap::new() };
    let expected = [("debug_ms", "3/3"), ("mon_osd_blocklist_default_expire", "5")];
    let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(database.values(&mon), BTreeMap::from(expected));
}

//! Compares dumps with the output of each release's `osdmaptool`.

use mon_osdmap::{Incremental, OsdMap};
use mon_types::encode::Decode;
use mon_types::release::Release;
use serde_json::{Map, Value};

use crate::record::{chain, records};

const CHAINS: [(&str, Release); 6] = [
    ("16", Release::Pacific),
    ("16-stretch", Release::Pacific),
    ("18", Release::Reef),
    ("18-stretch", Release::Reef),
    ("20", Release::Tentacle),
    ("20-stretch", Release::Tentacle),
];

/// Calls `check` for each map that has a recorded dump.
fn for_each_dump(mut check: impl FnMut(&str, Release, &OsdMap, Value, String)) {
    for (name, release) in CHAINS {
        let mut dumps = records(&format!("{name}.dump.z")).into_iter().peekable();
        let mut map = OsdMap::default();
        for record in chain(name) {
            map = map.apply(&Incremental::from_bytes(&record.bytes).unwrap()).unwrap();
            if dumps.peek().is_some_and(|dump| dump.epoch == record.epoch) {
                let (json, text) = (dumps.next().unwrap(), dumps.next().unwrap());
                let json = serde_json::from_slice(&json.bytes).unwrap();
                let label = format!("{name} {}", record.epoch);
                check(&label, release, &map, json, String::from_utf8(text.bytes).unwrap());
            }
        }
        assert!(dumps.next().is_none(), "{name}: a dump without its map");
    }
}

/// Rounds floats, which Ceph prints with more digits than the JSON parser keeps.
fn round(value: &mut Value) {
    match value {
        Value::Number(number) if number.is_f64() => *value = (number.as_f64().unwrap() as f32).into(),
        Value::Array(values) => values.iter_mut().for_each(round),
        Value::Object(entries) => entries.values_mut().for_each(round),
        _ => {}
    }
}

/// Normalizes a dump. Ceph prints blocklists in hash table order.
fn comparable(mut dump: Value) -> Value {
    round(&mut dump);
    for key in ["blocklist", "range_blocklist"] {
        let mut entries: Vec<_> = dump[key].as_object().unwrap().clone().into_iter().collect();
        entries.sort_by(|a, b| a.0.cmp(&b.0));
        dump[key] = entries.into_iter().collect::<Map<_, _>>().into();
    }
    dump
}

#[test]
fn json_matches_ceph() {
    for_each_dump(|label, release, map, expected, _| {
        let (actual, expected) = (comparable(map.dump(release)), comparable(expected));
        for (key, value) in expected.as_object().unwrap() {
            assert_eq!(actual[key].to_string(), value.to_string(), "{label}: {key}");
        }
        assert_eq!(actual.to_string(), expected.to_string(), "{label}: keys in a different order");
    });
}

#[test]
fn text_matches_ceph() {
    let comparable = |text: &str| {
        // `osdmaptool` prints empty lines between its sections, and monitors do not.
        let mut lines: Vec<_> = text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect();
        lines.sort_by_key(|line| if line.contains("blocklist") { line.clone() } else { String::new() });
        lines
    };
    for_each_dump(|label, release, map, _, expected| {
        let (actual, expected) = (comparable(&map.to_text(release)), comparable(&expected));
        for (actual, expected) in actual.iter().zip(&expected) {
            assert_eq!(actual, expected, "{label}");
        }
        assert_eq!(actual.len(), expected.len(), "{label}");
    });
}

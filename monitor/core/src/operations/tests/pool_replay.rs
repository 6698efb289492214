//! Commands on erasure-code profiles, pools and tiers, compared with recordings of ceph-mon 16, 18 and 20.
//!
//! A recording is zlib-compressed JSON, a line for each command: `cmd`, the result `rc`, the status `st`, the output `out`,
//! and `changes`: the fields that changed in `osd dump` and `osd crush rule dump`, by pool, profile and rule.

use mon_types::release::Release;
use serde_json::{Map, Value, json};

use super::harness::World;
use super::osd_replay::is_reworded;

macro_rules! recordings {
    ($part:literal) => {
        [
            (
                Release::Pacific,
                &include_bytes!(concat!("../../../testdata/pools/", $part, "-16.jsonl.z"))[..],
            ),
            (Release::Reef, &include_bytes!(concat!("../../../testdata/pools/", $part, "-18.jsonl.z"))[..]),
            (
                Release::Tentacle,
                &include_bytes!(concat!("../../../testdata/pools/", $part, "-20.jsonl.z"))[..],
            ),
        ]
    };
}

/// Fields of a pool that the recordings leave out: epochs, sequence numbers, times and scores.
const NOT_RECORDED: [&str; 6] =
    ["last_", "create_time", "snap_epoch", "snap_seq", "read_balance", "pool_snaps"];

/// About 500 generated profiles of all plugins, each with the pool and the rule that are created from it.
#[test]
fn erasure_code_profiles_are_completed_and_validated_like_the_plugins() {
    replay(recordings!("erasure"));
}

#[test]
fn new_pools_follow_arguments_and_options() {
    replay(recordings!("defaults"));
}

#[test]
fn every_pool_variable_accepts_and_rejects_the_same_values() {
    replay(recordings!("variables"));
}

#[test]
fn tiers_change_modes_under_the_same_conditions() {
    replay(recordings!("tiers"));
}

#[test]
fn file_systems_accept_the_same_pools() {
    replay(recordings!("cephfs"));
}

fn replay(recordings: [(Release, &[u8]); 3]) {
    let mut differences = Vec::new();
    for (release, packed) in recordings {
        let lines = String::from_utf8(miniz_oxide::inflate::decompress_to_vec_zlib(packed).unwrap()).unwrap();
        let mut world = World::of_release(release);
        let mut before = state(&mut world);
        for (number, line) in lines.lines().enumerate() {
            let step: Value = serde_json::from_str(line).unwrap();
            let epoch = world.services.state.maps.osd.map.epoch;
            let reply = world.run(&step["cmd"]);
            let mut actual = json!({"rc": reply.code, "changes": null});
            if world.services.state.maps.osd.map.epoch != epoch {
                let after = state(&mut world);
                actual["changes"] = changes(&before, &after, true);
                before = after;
            }
            let prefix = step["cmd"]["prefix"].as_str().unwrap();
            if prefix == "osd pool get" && release == Release::Tentacle {
                let output = std::str::from_utf8(&reply.output).unwrap();
                actual["out"] = Some(output).filter(|output| !output.is_empty()).into();
            }
            // Replies have the wording of the newest release. moncluster words the errors of plugins differently.
            if release == Release::Tentacle
                && !reply.message.contains("must be a JSON object")
                && ["osd pool", "osd tier", "fs new", "fs add"].iter().any(|words| prefix.starts_with(words))
            {
                actual["st"] = Some(reply.message.trim_end()).filter(|text| !text.is_empty()).into();
            }
            for (field, actual) in actual.as_object().unwrap() {
                let expected = &step[field];
                if !same(actual, expected) && (field != "st" || !is_reworded(&reply.message, expected)) {
                    let command = &step["cmd"];
                    let (actual, expected) = (only(actual, expected), only(expected, actual));
                    differences.push(format!(
                        "{release:?} #{number} {command} {field}: {actual}, ceph-mon: {expected}"
                    ));
                }
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

/// Returns pools, profiles and rules, by kind and name.
fn state(world: &mut World) -> Map<String, Value> {
    let mut dump = world.json(json!({"prefix": "osd dump"}));
    let mut state = Map::new();
    for pool in dump["pools"].as_array_mut().unwrap() {
        let fields = pool.as_object_mut().unwrap();
        fields.retain(|name, _| !NOT_RECORDED.iter().any(|start| name.starts_with(start)));
        state.insert(format!("pool {}", pool["pool_name"].as_str().unwrap()), pool.take());
    }
    for (name, profile) in dump["erasure_code_profiles"].as_object_mut().unwrap() {
        state.insert(format!("profile {name}"), profile.take());
    }
    for rule in world.json(json!({"prefix": "osd crush rule dump"})).as_array_mut().unwrap() {
        state.insert(format!("rule {}", rule["rule_name"].as_str().unwrap()), rule.take());
    }
    state
}

/// Returns the entries that differ, with null for removed ones. With `by_field`, a changed entry has only its
/// changed fields.
fn changes(before: &Map<String, Value>, after: &Map<String, Value>, by_field: bool) -> Value {
    let keys = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
    let changed = keys.map(|key| match (before.get(key), after.get(key)) {
        (Some(Value::Object(old)), Some(Value::Object(new))) if by_field => {
            (key.clone(), changes(old, new, false))
        }
        (_, new) => (key.clone(), new.cloned().into()),
    });
    Some(changed.collect::<Map<_, _>>()).filter(|changed| !changed.is_empty()).into()
}

/// Compares two values, ignoring trailing white space and the last digits of fractions, also inside JSON output.
fn same(actual: &Value, expected: &Value) -> bool {
    match (actual, expected) {
        (Value::Object(actual), Value::Object(expected)) => {
            actual.len() == expected.len()
                && actual.iter().all(|(key, value)| expected.get(key).is_some_and(|other| same(value, other)))
        }
        (Value::Number(actual), Value::Number(expected)) if actual.is_f64() || expected.is_f64() => {
            (actual.as_f64().unwrap() - expected.as_f64().unwrap()).abs() < 1e-12
        }
        (Value::String(actual), Value::String(expected)) => {
            match (serde_json::from_str(actual), serde_json::from_str(expected)) {
                (Ok(actual @ Value::Object(_)), Ok(expected)) => same(&actual, &expected),
                _ => actual.trim_end() == expected.trim_end(),
            }
        }
        _ => actual == expected,
    }
}

/// Returns the parts of `value` that `other` does not have.
fn only(value: &Value, other: &Value) -> Value {
    let (Value::Object(fields), Value::Object(others)) = (value, other) else { return value.clone() };
    let differing =
        fields.iter().filter(|(key, field)| !others.get(*key).is_some_and(|other| same(field, other)));
    differing.map(|(key, field)| (key.clone(), only(field, &other[key]))).collect::<Map<_, _>>().into()
}

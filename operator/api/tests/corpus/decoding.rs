//! Whatever spec the schemas accept, the operator decodes and validates. The CEL rules only narrow the schemas.

use moncluster_api::storage::CephStorageSpec;
use moncluster_api::{MonCluster, MonRecoverySpec, ValidatedCluster, crds};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::string::string_regex;
use proptest::test_runner::{TestRng, TestRunner};
use serde_json::{Value, from_value, json};

use crate::schema;

#[test]
fn every_accepted_spec_is_decoded() {
    type Decode = fn(Value) -> serde_json::Result<()>;
    let decoders: [Decode; 3] = [
        |spec| from_value(spec).map(|spec| drop(ValidatedCluster::try_from(&MonCluster::new("a", spec)))),
        |spec| from_value::<MonRecoverySpec>(spec).map(drop),
        |spec| from_value::<CephStorageSpec>(spec).map(|spec| drop(spec.validate())),
    ];
    for (crd, decode) in crds().iter().zip(decoders) {
        let specs = values(&schema::of(crd)["properties"]["spec"]);
        let config = ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() };
        let random = TestRng::deterministic_rng(config.rng_algorithm);
        TestRunner::new_with_rng(config, random).run(&specs, |spec| Ok(decode(spec)?)).unwrap();
    }
}

/// Generates the values that a schema accepts. Integers are often at their limits.
fn values(schema: &Value) -> BoxedStrategy<Value> {
    let limit = |name: &str, otherwise: i64| schema[name].as_f64().map_or(otherwise, |it| it as i64);
    let present = match schema["type"].as_str() {
        _ if schema["enum"].is_array() => select(schema["enum"].as_array().unwrap().clone()).boxed(),
        _ if schema["x-kubernetes-int-or-string"] == true => {
            prop_oneof![values(&json!({"type": "integer"})), values(&json!({"type": "string"}))].boxed()
        }
        Some("boolean") => any::<bool>().prop_map_into().boxed(),
        Some("integer") => {
            let (least, most) = (limit("minimum", i64::MIN), limit("maximum", i64::MAX));
            prop_oneof![Just(least), Just(most), least..=most].prop_map_into().boxed()
        }
        Some("string") => {
            let (least, most) = (limit("minLength", 0), limit("maxLength", 64));
            let any = format!("[ -~\né]{{{least},{}}}", most.min(least + 4));
            let texts =
                string_regex(schema["pattern"].as_str().unwrap_or(&any).trim_matches(['^', '$'])).unwrap();
            texts
                .prop_filter("length", move |it| (least..=most).contains(&(it.chars().count() as i64)))
                .prop_map_into()
                .boxed()
        }
        Some("array") => {
            vec(values(&schema["items"]), limit("minItems", 0) as usize..3).prop_map_into().boxed()
        }
        Some("object") if schema["additionalProperties"].is_object() => {
            btree_map("memory|[ -~]{0,4}", values(&schema["additionalProperties"]), 0..3)
                .prop_map(Value::from_iter)
                .boxed()
        }
        Some("object") => {
            let field = |(name, inner): (&String, &Value)| {
                let entry = (Just(name.clone()), values(inner));
                match schema["required"].as_array().is_some_and(|all| all.contains(&json!(name))) {
                    true => entry.prop_map(Some).boxed(),
                    false => proptest::option::weighted(0.8, entry).boxed(),
                }
            };
            let fields: Vec<_> = schema["properties"].as_object().unwrap().iter().map(field).collect();
            fields.prop_map(|all| all.into_iter().flatten().collect()).boxed()
        }
        _ => panic!("cannot generate values for {schema}"),
    };
    if schema["nullable"] == true {
        prop_oneof![1 => Just(Value::Null), 9 => present].boxed()
    } else {
        present
    }
}

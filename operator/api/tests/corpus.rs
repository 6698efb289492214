//! Checks the corpus of valid and invalid objects as far as possible without an API server. A small validator
//! checks the structural schema, and `ValidatedCluster` checks the rules that need no old object. For every rule,
//! the schema must contain the message that the corpus expects. tests/k8s applies the same files to a real API
//! server.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::or_fun_call,
    reason = "helpers of tests are tests"
)]

#[path = "corpus/decoding.rs"]
mod decoding;
#[path = "corpus/schema.rs"]
mod schema;

use std::path::{Path, PathBuf};

use moncluster_api::{MonCluster, ValidatedCluster, crds};
use serde_json::Value;

struct Case {
    path: PathBuf,
    expect: Option<String>,
    documents: Vec<Value>,
}

fn cases(kind: &str) -> Vec<Case> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata").join(kind);
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let case = |path: PathBuf| {
        let text = std::fs::read_to_string(&path).unwrap();
        let expect = text.lines().next().and_then(|line| line.strip_prefix("# expect: ")).map(String::from);
        let documents = text.split("---\n").map(|text| serde_yaml::from_str(text).unwrap()).collect();
        Case { path, expect, documents }
    };
    paths.into_iter().map(case).collect()
}

/// Returns the validation errors of an object, without transition rules.
fn validation_errors(object: &Value) -> Vec<String> {
    let mut wrong = schema::validation_errors(&schema::of(&crds()[0]), object);
    if wrong.is_empty() {
        let mut cluster: MonCluster = serde_json::from_value(object.clone()).unwrap();
        cluster.metadata.namespace = Some("default".into());
        wrong.extend(ValidatedCluster::try_from(&cluster).err().into_iter().flat_map(|invalid| invalid.0));
    }
    wrong
}

#[test]
fn good_objects_are_accepted() {
    let cases = cases("good");
    assert!(cases.len() >= 10);
    for case in cases {
        for object in &case.documents {
            assert_eq!(validation_errors(object), Vec::<String>::new(), "{}", case.path.display());
        }
    }
}

#[test]
fn bad_objects_are_rejected_with_the_expected_message() {
    let crd = serde_json::to_string(&crds()[0]).unwrap();
    let cases = cases("bad");
    assert!(cases.len() >= 30);
    for Case { path, expect, documents } in cases {
        let path = path.display();
        let expect = expect.unwrap_or_else(|| panic!("{path} does not say what to expect"));
        let by_rule = crd.contains(&expect.replace('"', "\\\""));
        let wrong = validation_errors(documents.last().unwrap());
        match documents.len() {
            // A forbidden transition: both objects are valid, and the rule is in the schema.
            2 if wrong.is_empty() => assert!(by_rule, "{path}: no rule says: {expect}"),
            _ => {
                let by_schema = wrong.iter().any(|wrong| wrong.contains(&expect));
                assert!(
                    by_rule && !wrong.is_empty() || by_schema,
                    "{path}: wanted {expect}, found {wrong:?}"
                );
            }
        }
        for object in &documents[..documents.len() - 1] {
            assert!(validation_errors(object).is_empty(), "{path}: the first document is bad already");
        }
    }
}

#[test]
fn every_rule_has_a_message_and_a_bad_object() {
    let crd = serde_json::to_value(&crds()[0]).unwrap();
    let mut messages = Vec::new();
    schema::rules(&crd, &mut messages);
    let expected: Vec<_> = cases("bad").into_iter().filter_map(|case| case.expect).collect();
    assert!(messages.len() >= 15);
    for message in messages {
        assert!(
            expected.iter().any(|expect| message.contains(expect.as_str())),
            "no bad object for: {message}"
        );
    }
}

#[test]
fn strings_and_lists_of_the_spec_are_bounded() {
    let schema = schema::of(&crds()[0]);
    let mut loose = Vec::new();
    schema::unbounded("spec", &schema["properties"]["spec"], &mut loose);
    // Built-in Kubernetes types are unbounded; no rule inspects them.
    let foreign = ["affinity", "tolerations", "topologySpreadConstraints", "resources", "securityContext"];
    loose.retain(|path| !foreign.iter().any(|name| path.split('.').any(|part| part == *name)));
    assert_eq!(loose, Vec::<String>::new());
}

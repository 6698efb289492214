//! Tests the decision table row by row: `testdata/rows/*.yaml` holds observations and the expected decisions.
//!
//! A file describes how it differs from a healthy cluster: `base` (`empty`, `three`, `five`), `spec`, `out`
//! (members
//! that do not answer), `members` (changes of their status entries) and `observation` (a merge patch).
//! With `BLESS=1` the expectations are written; commit them only if you understand what changed them.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::or_fun_call,
    reason = "helpers of tests are tests"
)]

#[path = "common/base.rs"]
mod base;

use std::collections::BTreeMap;
use std::path::Path;

use moncluster_api::{MemberName, MonClusterSpec, QuorumState, ValidatedCluster};
use moncluster_plan::{
    Action, Decision, MonState, MonitorCall, Observation, Reason, Requeue, Row, Verb, plan,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    about: String,
    base: Base,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    spec: Value,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    out: Vec<MemberName>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    members: BTreeMap<String, Value>,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    observation: Value,
    #[serde(default)]
    expect: Option<Expect>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Base {
    Empty,
    Three,
    Five,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Expect {
    row: Row,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    action: Option<Value>,
    /// Kind, target, replacement, reason, step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    operation: Option<String>,
    /// Conditions that differ from a healthy cluster's, as `STATUS REASON`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    conditions: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    events: Vec<Reason>,
    /// The status written to a MonRecovery: phase and message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    recovery: Option<String>,
    requeue: String,
}

#[test]
fn every_row_decides_as_its_files_say() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/rows");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let mut rows = std::collections::BTreeSet::new();
    let mut wrong = Vec::new();
    for path in &paths {
        let text = std::fs::read_to_string(path).unwrap();
        let mut case: Case =
            serde_yaml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let decision = decide(&case);
        rows.insert(decision.row);
        let made = expect(&decision);
        if std::env::var_os("BLESS").is_some() {
            case.expect = Some(made);
            std::fs::write(path, serde_yaml::to_string(&case).unwrap()).unwrap();
        } else if case.expect.as_ref() != Some(&made) {
            wrong.push(format!("{}\n  wanted {:?}\n  made   {made:?}", path.display(), case.expect));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let missing: Vec<_> = ALL.iter().filter(|row| !rows.contains(row)).collect();
    assert!(missing.is_empty(), "rows without a file: {missing:?}");
    println!("{} files, {} rows", paths.len(), rows.len());
}

/// The monitors remember a removal by its ID, even if it found nothing. A learner that was registered after that
/// removal used to be removed under the same ID again, which never had any effect.
#[test]
fn a_learner_that_is_back_is_removed_under_another_id() {
    for file in ["21-orphan-learner", "10-replace-back"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/rows/{file}.yaml"));
        let mut case: Case = serde_yaml::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
        let id = |case: &Case| {
            let Some(Action::Monitor(MonitorCall { verb: Verb::RemoveLearner { .. }, operation_id, .. })) =
                decide(case).action
            else {
                panic!("{file} removes a learner");
            };
            operation_id
        };
        let first = id(&case);
        assert_eq!(first, id(&case), "one decision, one request");
        merge(&mut case.observation, &json!({ "now": "2026-01-01T12:00:05Z" }));
        assert_ne!(first, id(&case), "{file}");
    }
}

/// An operation that is aborted for a replacement is followed by it: the next decision starts it without delay.
#[test]
fn healing_starts_after_preempting_an_operation() {
    let gone = json!({
        "services": {"d": null}, "claims": {"d": null}, "pods": {"d": null}, "statefulSets": {"d": null},
        "committed": {"learners": []},
    });
    for file in ["10-add-gives-way", "10-replace-gives-way", "19-restart-gives-way", "19-restart-node-lost"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/rows/{file}.yaml"));
        let mut case: Case = serde_yaml::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
        let has_newcomer = case.observation["committed"].is_object();
        let begun = decide(&case).status;
        if has_newcomer {
            merge(&mut case.observation, &gone);
        }
        let (cluster, mut seen) = build_inputs(&case);
        if has_newcomer {
            // The operation was aborted, and its objects are deleted.
            seen.status = begun;
        }
        let ended = plan(&cluster, &seen);
        assert_eq!(ended.status.operation, None, "{file}");
        seen.status = ended.status;
        let next = plan(&cluster, &seen);
        assert_eq!(next.row, Row::Replace, "{file}: {:?}", next.events);
        assert_eq!(next.status.operation.unwrap().target, base::name(1), "{file}");
    }
}

/// An election among four may be won before the fourth vote arrives; another election follows soon.
#[test]
fn voter_late_for_an_election_counts_temporarily() {
    [MonState::Electing, MonState::Synchronizing, MonState::Leader].into_iter().for_each(late_voter_counts);
}

fn late_voter_counts(state: MonState) {
    let late = base::name(3);
    let mut seen = base::steady(4);
    let mut answer = seen.probes[&late].answer.clone().unwrap();
    base::take_out(&mut seen, std::slice::from_ref(&late));
    answer.state = state;
    answer.election_epoch -= 2;
    answer.ready = false;
    seen.probes.get_mut(&late).unwrap().answer = Some(answer);
    let spec = MonClusterSpec { replicas: 4, allow_even_replicas: true, ..MonClusterSpec::default() };
    let cluster = base::cluster(spec);
    let now = plan(&cluster, &seen).status;
    assert_eq!((now.quorum.state, now.quorum.in_quorum.len()), (QuorumState::Degraded, 3));
    let member = seen.status.members.iter_mut().find(|member| member.name == late).unwrap();
    member.out_since = "2026-01-01T11:59:30Z".parse().ok();
    assert_eq!(plan(&cluster, &seen).status.quorum.state, QuorumState::AtRisk, "something keeps it out");
}

fn decide(case: &Case) -> Decision {
    let (cluster, seen) = build_inputs(case);
    plan(&cluster, &seen)
}

fn build_inputs(case: &Case) -> (ValidatedCluster, Observation) {
    let (mut seen, replicas) = match case.base {
        Base::Empty => (base::empty(), 3),
        Base::Three => (base::steady(3), 3),
        Base::Five => (base::steady(5), 5),
    };
    base::take_out(&mut seen, &case.out);
    let mut value = serde_json::to_value(&seen).unwrap();
    for (name, patch) in &case.members {
        let members = value["status"]["members"].as_array_mut().unwrap();
        let member = members.iter_mut().find(|member| member["name"] == *name).unwrap();
        merge(member, patch);
    }
    merge(&mut value, &case.observation);
    let seen: Observation = serde_json::from_value(value).unwrap();
    let mut spec = json!({ "replicas": replicas });
    merge(&mut spec, &case.spec);
    let spec: MonClusterSpec = serde_json::from_value(spec).unwrap();
    (base::cluster(spec), seen)
}

/// Applies an RFC 7386 merge patch. A null patch at the top level changes nothing.
fn merge(value: &mut Value, patch: &Value) {
    let Value::Object(fields) = patch else { return };
    for (name, patch) in fields {
        match patch {
            Value::Null => {
                if let Some(object) = value.as_object_mut() {
                    object.remove(name);
                }
            }
            Value::Object(_) if value[name].is_object() => merge(&mut value[name], patch),
            other => value[name] = other.clone(),
        }
    }
}

fn expect(decision: &Decision) -> Expect {
    let healthy = |kind: &str| if matches!(kind, "Progressing" | "Degraded") { "False" } else { "True" };
    let operation = decision.status.operation.as_ref().map(|operation| {
        let by = operation.replacement.as_ref().map_or(String::new(), |name| format!(" by {name}"));
        let abort = if operation.abort.is_some() { ", aborting" } else { "" };
        format!(
            "{} {}{by}: {}, {}{abort}",
            operation.kind, operation.target, operation.reason, operation.step
        )
    });
    let conditions = decision
        .status
        .conditions
        .iter()
        .filter(|condition| condition.status.to_string() != healthy(&condition.kind))
        .map(|condition| (condition.kind.clone(), format!("{} {}", condition.status, condition.reason)));
    Expect {
        row: decision.row,
        action: decision.action.as_ref().map(|action| serde_json::to_value(action).unwrap()),
        operation,
        conditions: if decision.row == Row::NotInCharge { BTreeMap::new() } else { conditions.collect() },
        events: decision.events.iter().chain(&decision.action_event).map(|event| event.reason).collect(),
        recovery: decision.recovery.as_ref().map(|(_, it)| format!("{:?}: {}", it.phase, it.message)),
        requeue: match decision.requeue {
            Requeue::Now => "now".into(),
            Requeue::After(pause) => format!("{}s", pause.as_secs()),
        },
    }
}

const ALL: [Row; 36] = [
    Row::DeletedClaim,
    Row::Deletion,
    Row::NotInCharge,
    Row::Fence,
    Row::SplitBrain,
    Row::Paused,
    Row::Recover,
    Row::Prepare,
    Row::Bootstrap,
    Row::Adopt,
    Row::QuorumUnknown,
    Row::QuorumLost,
    Row::Operation,
    Row::Recreate,
    Row::UnknownMember,
    Row::Request,
    Row::Replace,
    Row::NoSpareNode,
    Row::Grow,
    Row::Shrink,
    Row::Readdress,
    Row::Spread,
    Row::Drain,
    Row::Expose,
    Row::Restart,
    Row::Hibernate,
    Row::Rollback,
    Row::Repair,
    Row::Migrate,
    Row::Msgr1,
    Row::RotateKey,
    Row::Resize,
    Row::Sweep,
    Row::FenceNode,
    Row::Backup,
    Row::Idle,
];

#[test]
fn a_change_of_file_systems_or_osd_keys_moves_the_next_backup_forward() {
    let spec = json!({"backup": {"persistentVolumeClaim": {"claimName": "backups"}}});
    let backup = json!({"settings": spec["backup"], "nextTime": "2026-01-01T13:00:00Z", "digest": 1});
    let next_time = |digest: u32| {
        let probe = json!({"answer": {"backupDigest": digest}});
        let observation =
            json!({"status": {"backup": backup}, "probes": {"a": probe, "b": probe, "c": probe}});
        let case = json!({"about": "", "base": "three", "spec": spec, "observation": observation});
        json!(decide(&serde_json::from_value(case).unwrap()).status)["backup"]["nextTime"].clone()
    };
    assert_eq!([next_time(1), next_time(2)], ["2026-01-01T13:00:00Z", "2026-01-01T12:01:00Z"]);
}

//! The StatefulSet controller, for one replica and the OnDelete strategy: it recreates the pod when it is gone.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::{Value, json};

use crate::kind::{EVENTS, PODS, STATEFUL_SETS};
use crate::object::{Key, Lookup, condition, is_deleted, label, set, text, uid};
use crate::store::Store;
use crate::world::State;

pub(super) fn step(state: &mut State) {
    let sets: Vec<_> = state.store.list(STATEFUL_SETS).map(|(key, set)| (key.clone(), set.clone())).collect();
    for (key, owner) in sets {
        if is_deleted(&owner) {
            continue;
        }
        let pod_key = Store::key(PODS, &key.namespace, &format!("{}-0", key.name));
        let replicas = owner.lookup("/spec/replicas").and_then(Value::as_u64).unwrap_or(1);
        match state.store.get(&pod_key) {
            None if replicas > 0 => {
                match state.refused.get(PODS.plural).cloned().or_else(|| missing_reference(&owner)) {
                    Some(why) => record_failed_create(state, &owner, &why),
                    None => create_pod(state, &owner, &pod_key),
                }
            }
            Some(pod) if replicas == 0 && !is_deleted(pod) => {
                // Cannot fail: the pod exists.
                let _ = state.store.delete(PODS, &pod_key, &Value::Null);
            }
            Some(_) | None => {}
        }
        update_status(state, &key, &pod_key);
    }
}

/// Admission rejects a pod whose priority class or service account does not exist: those called `missing`.
fn missing_reference(owner: &Value) -> Option<String> {
    let is_missing = |field: &&str| text(owner, &format!("/spec/template/spec/{field}")) == "missing";
    ["priorityClassName", "serviceAccountName"]
        .into_iter()
        .find(is_missing)
        .map(|field| format!("{field} not found"))
}

/// Records a `FailedCreate` event, once.
fn record_failed_create(state: &mut State, owner: &Value, why: &str) {
    let (name, namespace) = (text(owner, "/metadata/name"), text(owner, "/metadata/namespace"));
    let key = Store::key(EVENTS, namespace, &format!("{name}.{}", uid(owner)));
    let event = json!({
        "eventTime": null, "reason": "FailedCreate", "type": "Warning", "note": format!("create Pod {name}-0 failed: {why}"),
        "regarding": {"kind": "StatefulSet", "name": name, "namespace": namespace, "uid": uid(owner)},
    });
    // Fails if the event already exists.
    let _ = state.store.create(EVENTS, &key, event);
}

fn create_pod(state: &mut State, owner: &Value, key: &Key) {
    let template = owner.lookup("/spec/template").cloned().unwrap_or_default();
    let mut pod = json!({"metadata": template.get("metadata"), "spec": template.get("spec")});
    set(&mut pod, &["metadata", "labels", "controller-revision-hash"], revision(owner));
    set(&mut pod, &["metadata", "labels", "statefulset.kubernetes.io/pod-name"], key.name.as_str());
    let reference = json!([{
        "apiVersion": "apps/v1", "kind": "StatefulSet", "name": text(owner, "/metadata/name"), "uid": uid(owner),
        "controller": true, "blockOwnerDeletion": true,
    }]);
    set(&mut pod, &["metadata", "ownerReferences"], reference);
    set(&mut pod, &["status", "phase"], "Pending");
    state.store.create(PODS, key, pod).unwrap();
}

fn update_status(state: &mut State, key: &Key, pod_key: &Key) {
    let (Some(owner), pod) = (state.store.get(key).cloned(), state.store.get(pod_key).cloned()) else {
        return;
    };
    let generation = owner.lookup("/metadata/generation").cloned().unwrap_or_default();
    let is_known = owner.lookup("/status/observedGeneration") == Some(&generation);
    let newest = if is_known { text(&owner, "/status/updateRevision").to_owned() } else { revision(&owner) };
    let ready = pod.as_ref().is_some_and(|pod| condition(pod, "Ready") == "True");
    let is_new = pod.as_ref().is_some_and(|pod| label(pod, "controller-revision-hash") == newest);
    let counts = [("replicas", pod.is_some()), ("readyReplicas", ready), ("updatedReplicas", is_new)];
    let status = owner.get("status").cloned().unwrap_or_default();
    let same =
        |(field, holds): &(&str, bool)| status.get(*field).and_then(Value::as_u64) == Some(u64::from(*holds));
    if is_known && counts.iter().all(same) {
        return;
    }
    state.store.update(STATEFUL_SETS, key, |owner| {
        set(owner, &["status", "observedGeneration"], generation);
        set(owner, &["status", "updateRevision"], newest);
        for (field, holds) in counts {
            set(owner, &["status", field], u64::from(holds));
        }
    });
}

fn revision(owner: &Value) -> String {
    let mut hasher = DefaultHasher::new();
    owner.lookup("/spec/template").map(Value::to_string).hash(&mut hasher);
    format!("{}-{:010x}", text(owner, "/metadata/name"), hasher.finish() & 0xff_ffff_ffff)
}

//! Kubelets: they start and stop the monitors in their pods, and report readiness.

use serde_json::{Value, json};

use crate::kind::{CONFIG_MAPS, PODS, PVCS, SECRETS};
use crate::object::{Key, Lookup, array, is_deleted, set, set_condition, text, uid};
use crate::quorum::{EXTERNAL, MonmapEdit, Started};
use crate::store::Store;
use crate::world::{State, millis};

/// Time from the start of a pod until its monitor responds.
const START_MS: u64 = 1000;
/// Backoff before an exited container is restarted.
const BACKOFF_MS: u64 = 10_000;

pub(super) fn step(state: &mut State) {
    let pods: Vec<_> = state.store.list(PODS).map(|(key, pod)| (key.clone(), pod.clone())).collect();
    let present: Vec<String> = pods.iter().map(|(_, pod)| uid(pod).to_owned()).collect();
    state.quorum.processes.retain(|pod, _| present.contains(pod) || pod == EXTERNAL);
    for (key, pod) in pods {
        let node = text(&pod, "/spec/nodeName").to_owned();
        if node.is_empty() || state.store.get(&key).is_none() {
            continue;
        }
        if !state.node_is_up(&node) {
            state.quorum.processes.remove(uid(&pod));
        } else if state.cut_off.contains(&node) {
            // The node is partitioned: its pods keep running, and their status is not updated.
        } else if is_deleted(&pod) {
            state.quorum.processes.remove(uid(&pod));
            state.store.remove(PODS, &key);
        } else if text(&pod, "/spec/restartPolicy") == "Never" {
            crate::backups::run(state, &key, &pod);
        } else {
            run(state, &key, &pod);
            check_store(state, &key, &pod);
        }
    }
}

/// Runs the pod's ephemeral container, which checks the store.
fn check_store(state: &mut State, key: &Key, pod: &Value) {
    let name = text(pod, "/spec/ephemeralContainers/0/name");
    if name.is_empty() || !array(pod, "/status/ephemeralContainerStatuses").is_empty() {
        return;
    }
    let claim = text(pod, "/spec/volumes/0/persistentVolumeClaim/claimName");
    let code = if state.is_in_memory(&key.namespace, claim) { 3 } else { 0 };
    let status = json!([{
        "name": name, "ready": false, "restartCount": 0, "image": "", "imageID": "",
        "state": {"terminated": {"exitCode": code}},
    }]);
    state.store.update(PODS, key, |pod| set(pod, &["status", "ephemeralContainerStatuses"], status));
}

fn run(state: &mut State, key: &Key, pod: &Value) {
    let now = state.store.now.clone();
    let pod_uid = uid(pod).to_owned();
    if let Some(process) = state.quorum.processes.get(&pod_uid) {
        let ready = state.quorum.is_in_quorum(&process.name, &pod_uid);
        if text(pod, "/status/phase") == "Running"
            && (crate::object::condition(pod, "Ready") == "True") == ready
        {
            return;
        }
        state.store.update(PODS, key, |pod| {
            set(pod, &["status", "phase"], "Running");
            set_condition(pod, "Ready", if ready { "True" } else { "False" }, &now);
            let count = pod.lookup("/status/containerStatuses/0/restartCount").cloned().unwrap_or_else(|| json!(0));
            let last = pod.lookup("/status/containerStatuses/0/lastState").cloned().unwrap_or_else(|| json!({}));
            set(pod, &["status", "containerStatuses"], json!([{
                "name": "mon", "ready": ready, "started": true, "restartCount": count, "image": "", "imageID": "",
                "state": {"running": {"startedAt": now}}, "lastState": last,
            }]));
        });
        return;
    }
    let last_end = millis(text(pod, "/status/containerStatuses/0/lastState/terminated/finishedAt"));
    if last_end > 0 && state.store.now_ms < last_end + BACKOFF_MS {
        return;
    }
    if text(pod, "/status/podIP").is_empty() {
        let address = state.allocate_address("10.244");
        state.store.update(PODS, key, |pod| {
            set(pod, &["status", "podIP"], address.as_str());
            set(pod, &["status", "podIPs"], json!([{"ip": address}]));
            set(pod, &["status", "startTime"], now.as_str());
        });
        return;
    }
    if state.store.now_ms < millis(text(pod, "/status/startTime")) + START_MS {
        return;
    }
    // The registry has no such image, and the kubelet keeps retrying the pull.
    if text(pod, "/spec/containers/0/image").ends_with(":missing") {
        return state.store.update(PODS, key, |pod| {
            set(
                pod,
                &["status", "containerStatuses"],
                json!([{
                    "name": "mon", "ready": false, "restartCount": 0, "image": "", "imageID": "",
                    "state": {"waiting": {"reason": "ImagePullBackOff"}},
                }]),
            );
        });
    }
    let Some((config, claim)) = mounts(state, pod) else { return };
    let address = text(pod, "/status/podIP").to_owned();
    let node = text(pod, "/spec/nodeName").to_owned();
    let now_ms = state.store.now_ms;
    let started = match monmap_edit(pod) {
        Some(left) => state.quorum.shrink(&claim, left),
        None if has_invalid_option(state, pod) => Started::Exits(10),
        None if is_disk_full(state, pod) => Started::Exits(25),
        None => state.quorum.start(&pod_uid, &config, &claim, &address, &node, now_ms),
    };
    match started {
        Started::Runs(violations) => state.violations.extend(violations),
        Started::Exits(code) => state.store.update(PODS, key, |pod| {
            set(pod, &["status", "phase"], "Running");
            set_condition(pod, "Ready", "False", &now);
            let count = pod.lookup("/status/containerStatuses/0/restartCount").and_then(Value::as_u64).unwrap_or(0);
            set(pod, &["status", "containerStatuses"], json!([{
                "name": "mon", "ready": false, "started": false, "restartCount": count + 1, "image": "", "imageID": "",
                "state": {"waiting": {"reason": "CrashLoopBackOff", "message": ""}},
                "lastState": {"terminated": {"exitCode": code, "reason": "Error", "finishedAt": now, "startedAt": now}},
            }]));
        }),
    }
}

/// Monitors reject the value `invalid` for any option.
fn has_invalid_option(state: &State, pod: &Value) -> bool {
    let maps = array(pod, "/spec/volumes").iter().filter_map(|volume| {
        state.store.get(&Store::key(
            CONFIG_MAPS,
            text(pod, "/metadata/namespace"),
            text(volume, "/configMap/name"),
        ))
    });
    maps.into_iter().any(|map| text(map, "/data/ceph.conf").contains("= invalid"))
}

/// Returns whether the pod's disk is full. It stays full until its volume is expanded.
fn is_disk_full(state: &State, pod: &Value) -> bool {
    let name = text(pod, "/spec/volumes/0/persistentVolumeClaim/claimName");
    let claim = state.store.get(&Store::key(PVCS, text(pod, "/metadata/namespace"), name));
    claim.is_some_and(|claim| {
        state.full.get(uid(claim)).is_some_and(|at| at == text(claim, "/status/capacity/storage"))
    })
}

/// Returns the monmap edit if the pod runs `shrink-monmap` instead of a monitor.
fn monmap_edit(pod: &Value) -> Option<MonmapEdit> {
    let arguments = array(pod, "/spec/containers/0/args");
    let of = |flag: &str| {
        let values = arguments.iter().filter_map(Value::as_str).find_map(|it| it.strip_prefix(flag));
        values.into_iter().flat_map(|values| values.split(',')).map(str::to_owned).collect::<Vec<_>>()
    };
    let moved = of("--moved=");
    let moved = moved.iter().filter_map(|it| it.split_once('=')).map(|(name, at)| (name.into(), at.into()));
    (text(pod, "/spec/containers/0/args/0") == "shrink-monmap")
        .then(|| MonmapEdit { keep: of("--keep="), moved: moved.collect() })
}

/// Returns the monitor's configuration and the UID of its PVC, or `None` while a volume is missing.
fn mounts(state: &State, pod: &Value) -> Option<(Value, String)> {
    let namespace = text(pod, "/metadata/namespace");
    let (mut config, mut claim_uid) = (None, None);
    for volume in array(pod, "/spec/volumes") {
        let claim = text(volume, "/persistentVolumeClaim/claimName");
        let map = text(volume, "/configMap/name");
        let secret = text(volume, "/secret/secretName");
        if !claim.is_empty() {
            let found = state.store.get(&Store::key(PVCS, namespace, claim))?;
            if text(found, "/status/phase") != "Bound" {
                return None;
            }
            claim_uid = Some(uid(found).to_owned());
        } else if !map.is_empty() {
            let found = state.store.get(&Store::key(CONFIG_MAPS, namespace, map))?;
            let yaml = text(found, "/data/mon.yaml");
            if !yaml.is_empty() {
                config = Some(serde_yaml::from_str(yaml).unwrap_or_default());
            }
        } else if !secret.is_empty() {
            state.store.get(&Store::key(SECRETS, namespace, secret))?;
        }
        for source in array(volume, "/projected/sources") {
            let secret = text(source, "/secret/name");
            if !secret.is_empty() {
                state.store.get(&Store::key(SECRETS, namespace, secret))?;
            }
        }
    }
    Some((config?, claim_uid?))
}

//! The scheduler. It picks a node that is schedulable, has the pod's volume, and runs no other monitor.

use serde_json::Value;

use super::volumes;
use crate::kind::{NODES, PODS, PVCS, PVS};
use crate::object::{Lookup, array, is_deleted, label, set, text};
use crate::store::Store;
use crate::world::State;

pub(super) fn step(state: &mut State) {
    let is_mine = |pod: &Value| matches!(text(pod, "/spec/schedulerName"), "" | "default-scheduler");
    let waiting = |pod: &Value| text(pod, "/spec/nodeName").is_empty() && !is_deleted(pod) && is_mine(pod);
    let keys: Vec<_> =
        state.store.list(PODS).filter(|(_, pod)| waiting(pod)).map(|(key, _)| key.clone()).collect();
    for key in keys {
        let pod = state.store.get(&key).unwrap().clone();
        let now = state.store.now.clone();
        match choose(state, &pod) {
            Some(node) => state.store.update(PODS, &key, |pod| {
                set(pod, &["spec", "nodeName"], node.as_str());
                crate::object::set_condition(pod, "PodScheduled", "True", &now);
            }),
            None => state.store.update(PODS, &key, |pod| {
                crate::object::set_condition(pod, "PodScheduled", "False", &now);
                if let Some(conditions) = pod.pointer_mut("/status/conditions").and_then(Value::as_array_mut)
                {
                    for condition in conditions.iter_mut().filter(|it| text(it, "/type") == "PodScheduled") {
                        set(condition, &["reason"], "Unschedulable");
                    }
                }
            }),
        }
        // An unscheduled pod is removed as soon as it is deleted.
    }
    let gone = |pod: &Value| text(pod, "/spec/nodeName").is_empty() && is_deleted(pod);
    let gone: Vec<_> =
        state.store.list(PODS).filter(|(_, pod)| gone(pod)).map(|(key, _)| key.clone()).collect();
    for key in gone {
        state.store.remove(PODS, &key);
    }
}

fn choose(state: &State, pod: &Value) -> Option<String> {
    // No node has terabytes of memory.
    if text(pod, "/spec/containers/0/resources/requests/memory").ends_with("Ti") {
        return None;
    }
    let home = match volume_node(state, pod) {
        Volumes::Missing => return None,
        Volumes::Anywhere => None,
        Volumes::On(node) => Some(node),
    };
    let mut fitting: Vec<_> = state
        .store
        .list(NODES)
        .filter(|(key, node)| {
            let closed = node.lookup("/spec/unschedulable").and_then(Value::as_bool) == Some(true);
            let tainted =
                array(node, "/spec/taints").iter().any(|taint| text(taint, "/effect").starts_with("No"));
            let home_fits = home.as_ref().is_none_or(|home| *home == key.name);
            !closed
                && !tainted
                && home_fits
                && matches_node_selector(pod, node)
                && has_volumes(state, pod, &key.name)
        })
        .map(|(key, _)| (neighbours(state, pod, &key.name), key.name.clone()))
        .collect();
    if has_required_anti_affinity(pod) {
        fitting.retain(|(count, _)| *count == 0);
    }
    fitting.sort();
    fitting.into_iter().next().map(|(_, name)| name)
}

enum Volumes {
    Missing,
    Anywhere,
    On(String),
}

fn volume_node(state: &State, pod: &Value) -> Volumes {
    let mut home = Volumes::Anywhere;
    for volume in array(pod, "/spec/volumes") {
        let claim = text(volume, "/persistentVolumeClaim/claimName");
        if claim.is_empty() {
            continue;
        }
        let claim = state.store.get(&Store::key(PVCS, text(pod, "/metadata/namespace"), claim));
        let Some(claim) = claim.filter(|claim| !is_deleted(claim)) else { return Volumes::Missing };
        let name = text(claim, "/spec/volumeName");
        if name.is_empty() {
            continue;
        }
        // A PVC whose PV is gone can no longer be used.
        let Some(volume) = state.store.get(&Store::key(PVS, "", name)) else { return Volumes::Missing };
        home = Volumes::On(label(volume, "kubernetes.io/hostname").to_owned());
    }
    home
}

/// Returns whether the pod's unbound PVCs can get a volume on `node`.
fn has_volumes(state: &State, pod: &Value, node: &str) -> bool {
    let claims = array(pod, "/spec/volumes").iter().filter_map(|volume| {
        let name = text(volume, "/persistentVolumeClaim/claimName");
        state.store.get(&Store::key(PVCS, text(pod, "/metadata/namespace"), name))
    });
    let mut waiting = claims
        .filter(|claim| text(claim, "/spec/volumeName").is_empty() && !volumes::can_provision(state, claim));
    waiting.all(|claim| volumes::find_available(state, claim, node).is_some())
}

fn matches_node_selector(pod: &Value, node: &Value) -> bool {
    let wanted = pod.lookup("/spec/nodeSelector").and_then(Value::as_object);
    wanted.is_none_or(|wanted| wanted.iter().all(|(key, value)| value.as_str() == Some(label(node, key))))
}

fn has_required_anti_affinity(pod: &Value) -> bool {
    !array(pod, "/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution").is_empty()
}

/// Counts the other monitor pods of the same cluster on `node`.
fn neighbours(state: &State, pod: &Value, node: &str) -> usize {
    let cluster = label(pod, "moncluster.io/cluster");
    let same = |other: &Value| {
        text(other, "/spec/nodeName") == node
            && label(other, "moncluster.io/cluster") == cluster
            && label(other, "app.kubernetes.io/component") == "monitor"
            && text(other, "/metadata/name") != text(pod, "/metadata/name")
    };
    state.store.list(PODS).filter(|(_, other)| same(other)).count()
}

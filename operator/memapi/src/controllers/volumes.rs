//! Volume provisioning. A PV is created on the node of the first pod that uses a PVC, and deleted with the PVC.

use serde_json::{Value, json};

use crate::kind::{CLASSES, PODS, PVCS, PVS};
use crate::object::{Key, Lookup, array, finalizers, is_deleted, label, set, text, uid, unset};
use crate::store::Store;
use crate::world::State;

const PROTECTION: &str = "kubernetes.io/pvc-protection";

pub(super) fn step(state: &mut State) {
    bind(state);
    release(state);
}

impl State {
    /// Returns whether a PVC has a local volume under `/run`, which is in memory.
    pub(crate) fn is_in_memory(&self, namespace: &str, claim: &str) -> bool {
        let claim = self.store.get(&Store::key(PVCS, namespace, claim));
        let volume = claim.and_then(|it| self.store.get(&Store::key(PVS, "", text(it, "/spec/volumeName"))));
        volume.is_some_and(|it| text(it, "/spec/local/path").starts_with("/run/"))
    }
}

fn bind(state: &mut State) {
    let claims: Vec<_> = state.store.list(PVCS).map(|(key, claim)| (key.clone(), claim.clone())).collect();
    for (key, claim) in claims {
        if text(&claim, "/status/phase") == "Bound" {
            let volume = text(&claim, "/spec/volumeName").to_owned();
            if state.store.get(&Store::key(PVS, "", &volume)).is_none() {
                state.store.update(PVCS, &key, |claim| set(claim, &["status", "phase"], "Lost"));
            }
            let asked = text(&claim, "/spec/resources/requests/storage");
            if can_provision(state, &claim) && bytes(asked) > bytes(text(&claim, "/status/capacity/storage"))
            {
                state.store.update(PVCS, &key, |claim| set(claim, &["status", "capacity", "storage"], asked));
            }
            continue;
        }
        if text(&claim, "/status/phase") == "Lost" {
            continue;
        }
        let user = state.store.list(PODS).map(|(_, pod)| pod).find(|pod| uses(pod, &claim)).cloned();
        let Some(node) =
            user.map(|pod| text(&pod, "/spec/nodeName").to_owned()).filter(|node| !node.is_empty())
        else {
            continue;
        };
        if is_static(state, &claim) {
            if let Some(volume) = find_available(state, &claim, &node) {
                bind_static(state, &key, &claim, &volume);
            }
            continue;
        }
        let name = format!("pv-{}", uid(&claim));
        let affinity = json!({"required": {"nodeSelectorTerms": [{"matchExpressions": [
            {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]},
        ]}]}});
        let volume = json!({
            "metadata": {"labels": {"kubernetes.io/hostname": node}},
            "spec": {
                "claimRef": {"namespace": key.namespace, "name": key.name, "uid": uid(&claim)},
                "nodeAffinity": affinity,
                "persistentVolumeReclaimPolicy": "Delete",
            },
            "status": {"phase": "Bound"},
        });
        state.store.create(PVS, &Store::key(PVS, "", &name), volume).unwrap();
        state.store.update(PVCS, &key, |claim| {
            set(claim, &["spec", "volumeName"], name.as_str());
            set(claim, &["status", "phase"], "Bound");
            let asked = claim.lookup("/spec/resources/requests").cloned().unwrap_or_default();
            set(claim, &["status", "capacity"], asked);
        });
    }
}

/// Removes terminating PVCs that no pod uses, and releases their PVs.
fn release(state: &mut State) {
    let claims: Vec<_> = state
        .store
        .list(PVCS)
        .filter(|(_, claim)| is_deleted(claim) && finalizers(claim).contains(&PROTECTION))
        .map(|(key, claim)| (key.clone(), claim.clone()))
        .collect();
    for (key, claim) in claims {
        if state.store.list(PODS).any(|(_, pod)| uses(pod, &claim)) {
            continue;
        }
        state.store.update(PVCS, &key, |claim| {
            if let Some(list) = claim.pointer_mut("/metadata/finalizers").and_then(Value::as_array_mut) {
                list.retain(|it| it.as_str() != Some(PROTECTION));
            }
        });
        let volume = text(&claim, "/spec/volumeName").to_owned();
        if !volume.is_empty() && state.store.get(&key).is_none() {
            let volume = Store::key(PVS, "", &volume);
            match is_static(state, &claim) {
                // The PV is wiped and made available again, as local disk provisioners do.
                true => state.store.update(PVS, &volume, |volume| {
                    unset(volume, &["spec", "claimRef"]);
                    set(volume, &["status", "phase"], "Available");
                }),
                false => drop(state.store.remove(PVS, &volume)),
            }
            state.quorum.forget_disk(uid(&claim));
        }
    }
}

/// Returns whether a provisioner would create or expand this PVC's volume: its class exists, and it requests at
/// most 1Ti.
pub(super) fn can_provision(state: &State, claim: &Value) -> bool {
    let class = text(claim, "/spec/storageClassName");
    (class.is_empty() || state.store.get(&Store::key(CLASSES, "", class)).is_some())
        && !is_static(state, claim)
        && bytes(text(claim, "/spec/resources/requests/storage")) <= 1 << 40
}

fn bytes(quantity: &str) -> u64 {
    let scaled = [("Gi", 30), ("Ti", 40), ("", 0)]
        .into_iter()
        .find_map(|(unit, shift)| Some(quantity.strip_suffix(unit)?.parse::<u64>().ok()? << shift));
    scaled.unwrap_or(0)
}

/// Returns whether a PVC's storage class has only statically provisioned PVs.
pub(super) fn is_static(state: &State, claim: &Value) -> bool {
    let class = state.store.get(&Store::key(CLASSES, "", text(claim, "/spec/storageClassName")));
    class.is_some_and(|class| text(class, "/provisioner") == "kubernetes.io/no-provisioner")
}

/// Finds an available static PV on `node` that fits the PVC.
pub(super) fn find_available(state: &State, claim: &Value, node: &str) -> Option<Key> {
    let class = text(claim, "/spec/storageClassName");
    let mut all = state.store.list(PVS);
    let fits = |volume: &Value| {
        text(volume, "/spec/storageClassName") == class
            && text(volume, "/status/phase") == "Available"
            && bytes(text(volume, "/spec/capacity/storage"))
                >= bytes(text(claim, "/spec/resources/requests/storage"))
            && label(volume, "kubernetes.io/hostname") == node
    };
    all.find(|(_, volume)| fits(volume)).map(|(key, _)| key.clone())
}

fn bind_static(state: &mut State, key: &Key, claim: &Value, volume: &Key) {
    let owner = json!({"namespace": key.namespace, "name": key.name, "uid": uid(claim)});
    state.store.update(PVS, volume, |volume| {
        set(volume, &["spec", "claimRef"], owner);
        set(volume, &["status", "phase"], "Bound");
    });
    state.store.update(PVCS, key, |claim| {
        set(claim, &["spec", "volumeName"], volume.name.as_str());
        set(claim, &["status", "phase"], "Bound");
    });
}

fn uses(pod: &Value, claim: &Value) -> bool {
    text(pod, "/metadata/namespace") == text(claim, "/metadata/namespace")
        && array(pod, "/spec/volumes")
            .iter()
            .any(|volume| text(volume, "/persistentVolumeClaim/claimName") == text(claim, "/metadata/name"))
}

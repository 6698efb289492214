//! Which objects outlive a CephStorage or a MonCluster.

use moncluster_memapi::World;
use serde_json::{Value, json};

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{wait_until, wait_until_settled};

pub(crate) const OWNERSHIP: &[Scenario] = &[
    Scenario {
        name: "egress_is_allowed_before_the_first_pod_and_after_the_storage",
        from: Origin::Retained,
        act: |world| {
            Box::pin(async move {
                let count = || {
                    world
                        .list("networkpolicies", NAMESPACE)
                        .iter()
                        .filter(|it| it.to_string().contains("-egress"))
                        .count()
                };
                let mut object = cluster(3);
                object["spec"]["network"] = json!({"policies": true});
                world.put("monclusters", NAMESPACE, CLUSTER, object);
                wait_until("a pod", 600, || !world.list("statefulsets", NAMESPACE).is_empty()).await;
                assert_eq!(count(), 3);
                put_storage(&world, false);
                patch_spec(&world, json!({"network": {"policies": null}}));
                wait_until("no policy", 300, || count() == 0).await;
                put_storage(&world, true);
                wait_until("the policies", 300, || count() == 3).await;
                world.delete("cephstorages", NAMESPACE, "s");
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.list("networkpolicies", NAMESPACE).len() == 4, || "a policy is missing".into())
        },
    },
    Scenario {
        name: "a_held_deletion_is_taken_back",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let before = uids(&world);
                let metadata =
                    |it: Value| world.put("monclusters", NAMESPACE, CLUSTER, json!({"metadata": it}));
                // An invalid CephStorage holds the deletion too, and does not release it.
                world.put("cephstorages", NAMESPACE, "s", json!({"spec": {"cluster": CLUSTER}}));
                metadata(json!({"finalizers": ["moncluster.io/cleanup", "moncluster.io/volumes-in-use"]}));
                let wait_for_reconciles = async |policies: bool, count: usize| {
                    patch_spec(&world, json!({"network": {"policies": policies}}));
                    wait_until("reconciles", 300, || world.list("networkpolicies", NAMESPACE).len() == count)
                        .await;
                };
                world.delete("monclusters", NAMESPACE, CLUSTER);
                wait_for_reconciles(true, 4).await;
                orphan_dependents(&world);
                wait_for_reconciles(false, 1).await;
                metadata(json!({"finalizers": ["moncluster.io/cleanup"]}));
                wait_until("the deletion", 300, || status(&world).is_null()).await;
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                wait_until_settled(&world).await;
                assert_eq!(uids(&world), before);
            })
        },
        done: |world| {
            let sets = world.list("statefulsets", NAMESPACE);
            ensure(sets.iter().all(|it| it["metadata"]["ownerReferences"][0].is_object()), || {
                "a StatefulSet has no owner".into()
            })
        },
    },
];

fn put_storage(world: &World, policies: bool) {
    let spec =
        json!({"cluster": CLUSTER, "image": {"repository": "ceph"}, "network": {"policies": policies}});
    world.put("cephstorages", NAMESPACE, "s", json!({"spec": spec}));
}

fn uids(world: &World) -> Vec<Value> {
    ["pods", "secrets", "configmaps"]
        .iter()
        .flat_map(|kind| world.list(kind, NAMESPACE))
        .map(|it| it["metadata"]["uid"].clone())
        .collect()
}

/// Does what the garbage collector does for `kubectl delete --cascade=orphan`.
fn orphan_dependents(world: &World) {
    for kind in ["statefulsets", "secrets", "configmaps"] {
        for meta in world.list(kind, NAMESPACE).iter().map(|it| &it["metadata"]) {
            if meta["ownerReferences"][0]["kind"] == "MonCluster" {
                world.put(
                    kind,
                    NAMESPACE,
                    meta["name"].as_str().unwrap(),
                    json!({"metadata": {"ownerReferences": null}}),
                );
            }
        }
    }
}

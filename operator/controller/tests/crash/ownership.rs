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
                let api = kube::Api::<moncluster_api::MonCluster>::namespaced(world.client(), NAMESPACE);
                api.delete(CLUSTER, &kube::api::DeleteParams::orphan()).await.unwrap();
                patch_spec(&world, json!({"network": {"policies": true}}));
                wait_until("reconciles", 300, || world.list("networkpolicies", NAMESPACE).len() == 4).await;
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

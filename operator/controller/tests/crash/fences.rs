//! The blocklist entries for nodes that are out of service.

use moncluster_memapi::World;
use serde_json::json;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::wait_until;

const ADDRESS: &str = "192.0.2.9";

pub(crate) const FENCES: &[Scenario] = &[
    Scenario {
        name: "a_new_moncluster_lifts_the_fence_of_the_old_one",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                fence_node(&world, "old").await;
                world.delete("monclusters", NAMESPACE, CLUSTER);
                wait_until("the deletion", 300, || is_gone(&world).is_ok()).await;
                world.put("nodes", "", "old", json!({"spec": {"taints": null}}));
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
            })
        },
        done: is_unfenced,
    },
    Scenario {
        name: "a_reused_address_is_fenced_only_for_a_new_taint",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                fence_node(&world, "old").await;
                add_node(&world, "new");
                wait_until("the reuse", 300, || status(&world)["fencedNodes"][0]["addressReused"] == true)
                    .await;
                assert!(!world.is_blocklisted(ADDRESS));
                world.delete("nodes", "", "new");
                fence_node(&world, "third").await;
                world.delete("nodes", "", "third");
            })
        },
        done: is_unfenced,
    },
];

fn add_node(world: &World, name: &str) {
    world.add_node(name);
    world.set(
        "nodes",
        "",
        name,
        &["status", "addresses"],
        json!([{"type": "InternalIP", "address": ADDRESS}]),
    );
}

async fn fence_node(world: &World, name: &str) {
    patch_spec(world, json!({"hostFailure": {"fenceOutOfService": true}}));
    add_node(world, name);
    world.kill_node(name);
    let taint = json!({"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"});
    world.put("nodes", "", name, json!({"spec": {"taints": [taint]}}));
    wait_until("the fence", 300, || world.is_blocklisted(ADDRESS)).await;
}

fn is_unfenced(world: &World) -> Result<(), String> {
    ensure(!world.is_blocklisted(ADDRESS), || "the address is blocklisted".into())?;
    is_settled(world, 3)
}

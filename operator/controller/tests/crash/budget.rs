//! The PodDisruptionBudget and evictions.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::json;
use tokio::time::interval;

use crate::invalid::with_operator;
use crate::lab::NAMESPACE;
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until, wait_until_settled};

#[test]
fn no_member_is_evicted_while_the_pod_of_another_is_missing() {
    with_operator(async |world, _| {
        world.reject_creation("pods", Some("exceeded quota"));
        world.delete("pods", NAMESPACE, &pod_of("c"));
        wait_until("the pod is gone", 60, || !members_of(world, "pods").contains("c")).await;
        assert!(!world.evict(NAMESPACE, &pod_of("b")));
        world.reject_creation("pods", None);
        wait_until_settled(world).await;
        assert!(world.evict(NAMESPACE, &pod_of("b")));
    });
}

#[test]
fn the_budget_lets_the_spec_decide_among_five() {
    with_operator(async |world, _| {
        patch_spec(world, json!({"replicas": 5, "disruption": {"maxUnavailable": 4}}));
        let is_full = || status(world)["operation"].is_null() && status(world)["readyReplicas"] == 5;
        wait_until("five members", 600, || is_full() && min_available(world) == 3).await;
        patch_spec(world, json!({"disruption": {"maxUnavailable": 1}}));
        wait_until("a smaller budget", 60, || min_available(world) == 4).await;
    });
}

/// The operator may stop at any moment, so the budget must fit each monmap from its first moment.
#[test]
fn the_budget_is_raised_before_the_monmap_changes() {
    with_operator(async |world, _| {
        patch_spec(world, json!({"replicas": 5}));
        wait_for_next_monmap(world).await;
        assert_eq!((world.voters().len(), min_available(world)), (4, 3));
        patch_spec(world, json!({"replicas": 3}));
        wait_until_settled(world).await;
        request(world, "replace:b");
        wait_for_next_monmap(world).await;
        assert_eq!(min_available(world), 3, "the pod of mon.b is still Ready");
        wait_until_settled(world).await;
    });
}

#[test]
fn a_refused_eviction_blocks_nothing_else() {
    with_operator(async |world, _| {
        let selector = json!({"matchLabels": {"moncluster.io/member": "b"}});
        let spec = json!({"minAvailable": 1, "selector": selector});
        world.put("poddisruptionbudgets", NAMESPACE, "foreign", json!({"spec": spec}));
        patch_spec(world, json!({"logLevel": "Debug"}));
        wait_for_message(world, "ObjectsApplied", "disruption budget").await;
        for (kind, name) in [
            ("statefulsets", object_of("c")),
            ("services", object_of("a")),
            ("configmaps", "test-client".into()),
        ] {
            world.destroy(kind, NAMESPACE, &name);
            wait_until(&name, 20, || world.get(kind, NAMESPACE, &name).is_some()).await;
        }
        wait_until("a full quorum", 60, || {
            world.in_quorum().len() == 3 && status(world)["readyReplicas"] == 3
        })
        .await;
        request(world, "replace:a");
        wait_until("the replacement", 120, || !world.voters().contains(&"a".into())).await;
        world.destroy("poddisruptionbudgets", NAMESPACE, "foreign");
        wait_until_settled(world).await;
    });
}

/// Returns before the operator's next reconcile.
async fn wait_for_next_monmap(world: &World) {
    let (before, mut ticks) = (world.voters(), interval(Duration::from_millis(10)));
    for _ in 0..60_000 {
        if world.voters() != before {
            return;
        }
        ticks.tick().await;
    }
    panic!("the monmap has not changed");
}

fn min_available(world: &World) -> u64 {
    world.list("poddisruptionbudgets", NAMESPACE)[0]["spec"]["minAvailable"].as_u64().unwrap()
}

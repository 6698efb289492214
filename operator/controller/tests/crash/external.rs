//! Scenarios with a voter outside Kubernetes, listed in `spec.externalMembers`.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::json;
use tokio::time::sleep;

use crate::lab::{NAMESPACE, Origin};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until};

pub(crate) const EXTERNAL: &[Scenario] = &[
    Scenario {
        name: "members_are_restarted_and_healed_under_an_external_leader",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                join(&world, 2).await;
                patch_spec(&world, json!({"logLevel": "Debug"}));
                wait_until("the restarts are done", 600, || is_full(&world, 2).is_ok()).await;
                delete_node_of(&world, "a");
                wait_until("mon.a is replaced", 600, || !world.voters().contains(&"a".to_owned())).await;
            })
        },
        done: |world| is_full(world, 2),
    },
    Scenario {
        name: "an_external_voter_that_is_down_closes_the_budget",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                join(&world, 2).await;
                world.kill_node("external");
                wait_for_message(&world, "Ready", "mon.d (external)").await;
                patch_spec(&world, json!({"logLevel": "Debug"}));
                sleep(Duration::from_secs(200)).await;
                assert!(!world.evict(NAMESPACE, &pod_of("a")));
                world.revive_node("external");
            })
        },
        done: |world| is_full(world, 2),
    },
    Scenario {
        name: "a_typo_in_the_list_removes_no_voter",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                join(&world, 4).await;
                patch_spec(&world, json!({"externalMembers": ["dd"]}));
                wait_for_message(&world, "Healing", "dd there may be a typo").await;
                sleep(Duration::from_secs(60)).await;
                patch_spec(&world, json!({"externalMembers": ["d"]}));
            })
        },
        done: |world| is_full(world, 4),
    },
    Scenario {
        name: "an_external_voter_is_removed_with_its_entry",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                join(&world, 2).await;
                patch_spec(&world, json!({"replicas": 3, "externalMembers": null}));
            })
        },
        done: |world| is_settled(world, 3),
    },
];

/// Adds an external monitor with the name that the next member would get.
async fn join(world: &World, replicas: usize) {
    patch_spec(world, json!({"externalMembers": ["d"]}));
    wait_for_message(world, "Ready", "no external monitor of that name").await;
    world.add_external_voter("d");
    patch_spec(world, json!({"replicas": replicas}));
    wait_until("the cluster has its size", 600, || is_full(world, replicas).is_ok()).await;
}

fn is_full(world: &World, replicas: usize) -> Result<(), String> {
    let cluster = world.list("monclusters", NAMESPACE).remove(0);
    let ready = condition(world, "Ready");
    let is_current = ready["observedGeneration"] == cluster["metadata"]["generation"];
    ensure(ready["status"] == "True" && is_current && cluster["status"]["operation"].is_null(), || {
        ready.to_string()
    })?;
    let names = world.in_quorum();
    ensure(names.len() == replicas + 1 && names.contains(&"d".to_owned()), || {
        format!("in quorum: {names:?}")
    })?;
    let budget = world.list("poddisruptionbudgets", NAMESPACE).remove(0);
    ensure(budget["status"]["disruptionsAllowed"] == 1, || budget.to_string())
}

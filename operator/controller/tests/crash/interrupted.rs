//! Scenarios in which healing must preempt the current operation.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::json;
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin};
use crate::scenario::*;

/// A node is deleted during another operation.
pub(crate) const INTERRUPTED: &[Scenario] = &[
    Scenario {
        name: "a_node_is_deleted_during_growth",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                patch_spec(&world, json!({"replicas": 5}));
                let _ = wait_for_operation(&world, "Add").await;
                delete_node_of(&world, &peon(&world));
            })
        },
        done: |world| is_settled(world, 5),
    },
    Scenario {
        name: "a_node_is_deleted_during_a_restart",
        from: Origin::Five,
        act: |world| {
            Box::pin(async move {
                patch_spec(&world, json!({"image": {"repository": "moncluster", "tag": "next"}}));
                let restarted = wait_for_operation(&world, "Restart").await;
                let other = world.in_quorum().into_iter().rfind(|name| *name != restarted).unwrap();
                delete_node_of(&world, &other);
            })
        },
        done: |world| is_settled(world, 5),
    },
    Scenario {
        name: "a_node_is_deleted_during_a_replacement",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                request(&world, "replace:a");
                let _ = wait_for_operation(&world, "Replace").await;
                let other = world.in_quorum().into_iter().rfind(|name| name != "a").unwrap();
                delete_node_of(&world, &other);
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "the_newcomers_node_is_deleted",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                delete_node_of(&world, &peon(&world));
                let _ = wait_for_operation(&world, "Replace").await;
                let voters = world.voters();
                let newcomer = members_of(&world, "pods").into_iter().find(|name| !voters.contains(name));
                if let Some(newcomer) = newcomer {
                    delete_node_of(&world, &newcomer);
                }
            })
        },
        done: |world| is_settled(world, 3),
    },
];

/// Waits until an operation of this kind is in progress, and returns its target. If operators crash, the operation
/// may be missed; the next fault then hits an idle cluster.
async fn wait_for_operation(world: &World, kind: &str) -> String {
    for _ in 0..600 {
        let object = world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default();
        let operation = &object["status"]["operation"];
        let is_in_the_middle = ["Sync", "Evict"].iter().any(|step| operation["step"] == *step);
        if operation["type"] == kind && is_in_the_middle {
            return operation["target"].as_str().unwrap_or_default().to_owned();
        }
        sleep(Duration::from_millis(200)).await;
    }
    String::new()
}

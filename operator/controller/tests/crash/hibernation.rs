//! Stopping a cluster with `spec.hibernate`, and starting it again.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::json;
use tokio::time::sleep;

use crate::lab::{NAMESPACE, Origin};
use crate::scenario::*;
use crate::typos::is_settled_with_original_members;
use crate::waiting::{wait_for_message, wait_until};

pub(crate) const HIBERNATION: &[Scenario] = &[
    Scenario {
        name: "a_cluster_hibernates_for_longer_than_any_timeout",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                hibernate(&world).await;
                let node = "node-1";
                world.kill_node(node);
                sleep(Duration::from_secs(400)).await;
                world.revive_node(node);
                assert!(world.list("pods", NAMESPACE).is_empty());
                assert_eq!(condition(&world, "Ready")["reason"], "Hibernated");
                patch_spec(&world, json!({"hibernate": false}));
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "hibernation_waits_for_a_replacement",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                delete_node_of(&world, "b");
                wait_until("the replacement begins", 600, || members_of(&world, "services").len() > 3).await;
                hibernate(&world).await;
                assert!(!world.voters().contains(&"b".to_owned()));
                patch_spec(&world, json!({"hibernate": false}));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_typo_during_hibernation_does_not_prevent_waking",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                hibernate(&world).await;
                patch_spec(
                    &world,
                    json!({"hibernate": false, "placement": {"nodeSelector": {"disk": "sdd"}}}),
                );
                wait_for_message(&world, "Healing", "keeps running until it can be replaced").await;
                assert_eq!(world.in_quorum().len(), 3);
                patch_spec(&world, json!({"placement": null}));
            })
        },
        done: is_settled_with_original_members,
    },
];

async fn hibernate(world: &World) {
    patch_spec(world, json!({"hibernate": true}));
    wait_until("all monitors have stopped", 600, || condition(world, "Hibernated")["status"] == "True").await;
}

//! Scenarios with a typo in each spec field that affects members. A member is lost before the typo is corrected.

use std::time::Duration;

use moncluster_memapi::World;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until, wait_until_settled, wait_with_min_running};

macro_rules! typo {
    ($name:literal, $check:ident, $typo:tt, $correction:tt) => {
        Scenario {
            name: $name,
            from: Origin::Three,
            act: |world| Box::pin($check(world, json!($typo), json!($correction))),
            done: |world| is_settled(world, 3),
        }
    };
}

/// Typos that show only when a pod starts.
pub(crate) const ROLLED_BACK: &[Scenario] = &[
    typo!("typo_in_image", is_rolled_back, {"image": {"repository": "moncluster", "tag": "missing"}}, {"image": null}),
    typo!("typo_in_config", is_rolled_back, {"config": {"mon_lease": "invalid"}}, {"config": {"mon_lease": "3"}}),
    typo!("typo_in_resources", is_rolled_back, {"resources": {"requests": {"memory": "1Ti"}}}, {"resources": null}),
    typo!(
        "typo_in_priority_class",
        is_rolled_back,
        {"placement": {"priorityClassName": "missing"}},
        {"placement": null}
    ),
    typo!(
        "typo_in_service_account",
        is_rolled_back,
        {"podTemplate": {"serviceAccountName": "missing"}},
        {"podTemplate": null}
    ),
];

/// Typos for which no member is ever stopped.
pub(crate) const HARMLESS: &[Scenario] = &[
    typo!(
        "typo_in_size",
        costs_nothing,
        {"storage": {"volumeClaimTemplate": {"resources": {"requests": {"storage": "10Ti"}}}}},
        {"storage": null}
    ),
    typo!(
        "typo_in_storage_class",
        costs_nothing,
        {"storage": {"volumeClaimTemplate": {"storageClassName": "fsat"}}},
        {"storage": null}
    ),
    typo!("typo_in_node_selector", costs_nothing, {"placement": {"nodeSelector": {"disk": "sdd"}}}, {"placement": null}),
    typo!("typo_in_topology_key", costs_nothing, {"placement": {"topologyKey": "znoe"}}, {"placement": null}),
    typo!(
        "typo_in_affinity",
        costs_nothing,
        {"placement": {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{"matchExpressions": [{"key": "znoe", "operator": "Exists"}]}],
        }}}}},
        {"placement": null}
    ),
    typo!(
        "typo_in_load_balancer_class",
        costs_nothing,
        {"network": {"expose": {"type": "LoadBalancer", "loadBalancerClass": "example.org/none"}}},
        {"network": null}
    ),
];

pub(crate) const CHANGES: &[Scenario] = &[
    Scenario {
        name: "a_bad_image_is_reverted_at_once",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                patch_spec(&world, json!({"image": {"repository": "moncluster", "tag": "missing"}}));
                wait_until("a member is out", 600, || world.in_quorum().len() == 2).await;
                sleep(Duration::from_secs(5)).await;
                patch_spec(&world, json!({"image": null}));
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "a_rollback_is_retried",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                world.reject_creation("pods", Some("the webhook is down"));
                patch_spec(&world, json!({"logLevel": "Debug"}));
                wait_for_message(&world, "UpToDate", "is rolled back").await;
                world.reject_creation("pods", None);
                wait_for_message(&world, "Ready", "kubectl moncluster retry").await;
                request(&world, "retry");
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "a_node_selector_moves_members_make_before_break",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let excluded = [node_of(&world, "a"), node_of(&world, "b"), node_of(&world, "c")];
                for node in (1..=6).map(|number| format!("node-{number}")).filter(|it| !excluded.contains(it))
                {
                    world.set("nodes", "", &node, &["metadata", "labels", "disk"], json!("ssd"));
                }
                patch_spec(&world, json!({"placement": {"nodeSelector": {"disk": "ssd"}}}));
                wait_with_min_running(&world, 3, "all have moved", || has_no_original_members(&world)).await;
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_storage_class_moves_members_make_before_break",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                world.put("storageclasses", "", "fast", json!({"provisioner": "example.org/csi"}));
                patch_spec(&world, class("fast"));
                wait_with_min_running(&world, 3, "all have moved", || has_no_original_members(&world)).await;
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "an_upgraded_operator_leaves_members_that_differ",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                // State left by an older operator: no rollout status, PVCs of another class, and a node that was
                // tainted later.
                world.put("storageclasses", "", "fast", json!({"provisioner": "example.org/csi"}));
                world.set("monclusters", NAMESPACE, CLUSTER, &["status", "rollout"], json!({}));
                patch_spec(&world, class("fast"));
                let taints = json!([{"key": "dedicated", "effect": "NoSchedule"}]);
                world.set("nodes", "", &node_of(&world, "b"), &["spec", "taints"], taints);
                let pods = every_pod(&world, "/metadata/uid");
                sleep(Duration::from_secs(180)).await;
                assert_eq!(pods, every_pod(&world, "/metadata/uid"));
                assert_eq!(condition(&world, "StorageHealthy")["reason"], "OtherClass");
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "healing_uses_the_spec_when_the_last_good_class_is_broken",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                begin_with_class(&world, json!({"provisioner": "example.org/csi"})).await;
                world.put("storageclasses", "", "new", json!({"provisioner": "example.org/csi"}));
                world.delete("storageclasses", "", "first");
                delete_node_of(&world, "b");
                patch_spec(&world, class("new"));
                wait_until("all have moved", 1200, || has_no_original_members(&world)).await;
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "the_admin_port_changes",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"admin": {"port": 7481}}))),
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "deleted_pods_follow_the_spec_with_on_delete",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                patch_spec(&world, json!({"update": {"strategy": "OnDelete"}, "logLevel": "Debug"}));
                sleep(Duration::from_secs(180)).await;
                wait_for_message(&world, "UpToDate", "0 of 3").await;
                for name in ["a", "b", "c"] {
                    world.delete("pods", NAMESPACE, &pod_of(name));
                    sleep(Duration::from_secs(20)).await;
                }
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "a_new_cluster_has_a_typo_in_its_storage_class",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                world.put("storageclasses", "", "fast", json!({"provisioner": "example.org/csi"}));
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                patch_spec(&world, class("fsat"));
                wait_until("the first pod exists", 600, || !world.list("pods", NAMESPACE).is_empty()).await;
                patch_spec(&world, class("fast"));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "an_impossible_size_reaches_one_volume",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                begin_with_class(&world, expandable()).await;
                patch_spec(&world, size("20Ti"));
                wait_for_message(&world, "StorageHealthy", "is being expanded to 20Ti").await;
                sleep(Duration::from_secs(60)).await;
                let claims = world.list("persistentvolumeclaims", NAMESPACE);
                let is_untouched =
                    |claim: &&Value| claim["spec"]["resources"]["requests"]["storage"] == "10Gi";
                assert_eq!(claims.iter().filter(is_untouched).count(), 2);
                patch_spec(&world, size("20Gi"));
            })
        },
        done: is_settled_with_original_members,
    },
    Scenario {
        name: "full_disks_are_named_and_expanded_without_a_quorum",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                begin_with_class(&world, expandable()).await;
                for name in ["b", "c"] {
                    world.fill_claim(NAMESPACE, &format!("{}-data", object_of(name)));
                }
                let node = node_of(&world, "b");
                wait_for_message(
                    &world,
                    "StorageHealthy",
                    &format!("no space left on PVC test-mon-b-data of mon.b on node {node}"),
                )
                .await;
                patch_spec(&world, size("20Gi"));
            })
        },
        done: is_settled_with_original_members,
    },
];

/// Checks that one member is out until the operator rolls back, and that the typo has no further effect.
async fn is_rolled_back(world: World, typo: Value, correction: Value) {
    patch_spec(&world, typo);
    wait_with_min_running(&world, 2, "the rollback", || condition(&world, "Ready")["reason"] == "RolledBack")
        .await;
    lose_member_then_correct(&world, correction).await;
}

async fn costs_nothing(world: World, typo: Value, correction: Value) {
    patch_spec(&world, typo);
    lose_member_then_correct(&world, correction).await;
}

async fn lose_member_then_correct(world: &World, correction: Value) {
    let end = world.now() + Duration::from_secs(150);
    wait_with_min_running(world, 3, "time has passed", || world.now() > end).await;
    assert_eq!(world.voters(), ["a", "b", "c"]);
    assert_eq!(condition(world, "Ready")["status"], "False", "the typo is not reported");
    delete_node_of(world, "c");
    wait_until("mon.c is replaced", 60, || is_healed(world).is_ok() && world.in_quorum().len() == 3).await;
    patch_spec(world, correction);
}

async fn begin_with_class(world: &World, first: Value) {
    world.put("storageclasses", "", "first", first);
    world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
    patch_spec(world, class("first"));
    wait_until_settled(world).await;
    sleep(Duration::from_secs(15)).await;
}

fn expandable() -> Value {
    json!({"provisioner": "example.org/csi", "allowVolumeExpansion": true})
}

fn class(name: &str) -> Value {
    json!({"storage": {"volumeClaimTemplate": {"storageClassName": name}}})
}

fn size(size: &str) -> Value {
    json!({"storage": {"volumeClaimTemplate": {"resources": {"requests": {"storage": size}}}}})
}

fn has_no_original_members(world: &World) -> bool {
    world.voters().iter().all(|name| !["a", "b", "c"].contains(&name.as_str()))
}

pub(crate) fn is_settled_with_original_members(world: &World) -> Result<(), String> {
    is_settled(world, 3)?;
    ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
}

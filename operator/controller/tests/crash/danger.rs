//! Stores that work, and that a routine event would destroy.

use moncluster_memapi::World;
use serde_json::json;

use crate::invalid::with_operator;
use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until, wait_until_settled, wait_with_min_running};

pub(crate) const DANGER: &[Scenario] = &[
    Scenario {
        name: "deleted_pvcs_are_replaced_before_hibernation",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                delete_claims(&world, &["a", "b", "c"]);
                wait_for_message(&world, "StorageHealthy", "its PVC was deleted").await;
                patch_spec(&world, json!({"hibernate": true}));
                wait_with_min_running(&world, 3, "all are replaced", || has_new_members(&world).is_ok())
                    .await;
                wait_until("hibernation", 600, || condition(&world, "Hibernated")["status"] == "True").await;
                patch_spec(&world, json!({"hibernate": false}));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "deleted_pvcs_are_replaced_on_three_nodes",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                remove_spare_nodes(&world);
                delete_claims(&world, &["a", "b", "c"]);
                wait_with_min_running(&world, 2, "all are replaced", || has_new_members(&world).is_ok())
                    .await;
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "stores_in_memory_are_moved_on_three_nodes",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                remove_spare_nodes(&world);
                ["a", "b", "c"].into_iter().for_each(|member| move_to_memory(&world, member));
                wait_for_message(&world, "Ready", "a reboot would delete the store of mon.a, mon.b, mon.c")
                    .await;
                for member in ["a", "b", "c"] {
                    // A request is rejected while the previous newcomer is not in quorum.
                    let is_idle = || {
                        status(&world)["operation"].is_null() && status(&world)["quorum"]["state"] == "Full"
                    };
                    wait_until("the previous replacement", 600, is_idle).await;
                    request(&world, &format!("replace:{member}"));
                    wait_with_min_running(&world, 2, member, || !world.voters().contains(&member.into()))
                        .await;
                }
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "no_cluster_is_created_on_a_store_in_memory",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                world.put(
                    "storageclasses",
                    "",
                    "memory",
                    json!({"provisioner": "kubernetes.io/no-provisioner"}),
                );
                let volume = json!({
                    "metadata": {"labels": {"kubernetes.io/hostname": "node-1"}},
                    "spec": {"storageClassName": "memory", "capacity": {"storage": "10Gi"}, "local": {"path": "/run/store"}},
                    "status": {"phase": "Available"},
                });
                world.put("persistentvolumes", "", "memory", volume);
                let mut cluster = cluster(3);
                cluster["spec"]["storage"] = json!({"volumeClaimTemplate": {"storageClassName": "memory"}});
                world.put("monclusters", NAMESPACE, CLUSTER, cluster);
                wait_for_message(&world, "Ready", "delete the MonCluster and its PVC").await;
            })
        },
        done: |world| ensure(status(world)["bootstrapped"] != true, || "it is bootstrapped".into()),
    },
];

#[test]
fn a_member_whose_store_is_in_memory_keeps_running() {
    with_operator(async |world, _| {
        move_to_memory(world, "b");
        let uid = || world.get("pods", NAMESPACE, &pod_of("b")).unwrap()["metadata"]["uid"].take();
        let before = uid();
        patch_spec(world, json!({"logLevel": "Debug", "hibernate": true}));
        wait_for_message(world, "Ready", "the rollout waits").await;
        wait_for_message(world, "Hibernated", "hibernation waits for mon.b").await;
        wait_until("the others' restarts", 300, || status(world)["updatedReplicas"] == 2).await;
        let_operator_work(world).await;
        assert_eq!(uid(), before);
    });
}

#[test]
fn a_new_member_gets_no_vote_with_a_store_in_memory() {
    with_operator(async |world, _| {
        request(world, "replace:b");
        wait_until("a volume", 60, || volume_of(world, "d").is_some()).await;
        move_to_memory(world, "d");
        wait_until("the end of the request", 120, || status(world)["request"]["result"] == "Refused").await;
        assert!(status(world)["request"]["message"].to_string().contains("a reboot would delete"));
        assert_eq!(world.voters(), ["a", "b", "c"]);
    });
}

#[test]
fn a_forbidden_check_is_reported_and_holds_nothing_up() {
    with_operator(async |world, _| {
        world.reject_creation("ephemeralcontainers", Some("denied by a policy"));
        move_to_memory(world, "b");
        patch_spec(world, json!({"logLevel": "Debug"}));
        wait_until_settled(world).await;
        let is_reported =
            || condition(world, "StorageHealthy")["message"].to_string().contains("by a policy");
        wait_until("the remark", 60, is_reported).await;
    });
}

/// No member can be replaced, because a node is cordoned and none is spare.
#[test]
fn a_deleted_pvc_holds_up_the_rollout_and_hibernation() {
    with_operator(async |world, metrics| {
        remove_spare_nodes(world);
        world.set("nodes", "", &node_of(world, "c"), &["spec", "unschedulable"], true.into());
        delete_claims(world, &["a", "b"]);
        let pods = every_pod(world, "/metadata/uid");
        patch_spec(world, json!({"logLevel": "Debug", "hibernate": true}));
        wait_for_message(world, "Ready", "the rollout waits").await;
        wait_for_message(world, "Hibernated", "hibernation waits for mon.a").await;
        wait_for_message(world, "Healing", "keeps running").await;
        assert!(metrics.text().contains(r#"reason="ClaimDeleted"} 1"#));
        let_operator_work(world).await;
        assert_eq!(every_pod(world, "/metadata/uid"), pods);
    });
}

#[test]
fn hibernation_stops_no_pod_whose_deleted_pvc_the_watch_has_not_reported() {
    with_operator(async |world, _| {
        let_operator_work(world).await;
        world.hide_from_watches(|| delete_claims(world, &["b"]));
        patch_spec(world, json!({"hibernate": true}));
        wait_for_message(world, "Hibernated", "unset spec.hibernate, because").await;
        let_operator_work(world).await;
        assert!(world.is_running("b"));
        patch_spec(world, json!({"hibernate": false}));
        wait_until("the replacement", 600, || !world.voters().contains(&"b".into())).await;
    });
}

#[test]
fn hibernation_waits_for_the_deleted_pvc_of_an_osd() {
    with_operator(async |world, _| {
        let labels = json!({"moncluster.io/cluster": CLUSTER, "moncluster.io/storage": "s"});
        world.put("persistentvolumeclaims", NAMESPACE, "s-osd-0", json!({"metadata": {"labels": labels}}));
        let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "s-osd-0"}}]);
        let spec = json!({"nodeName": "node-6", "containers": [], "volumes": volumes});
        world.put("pods", NAMESPACE, "s-osd-0-0", json!({"metadata": {"labels": labels}, "spec": spec}));
        world.delete("persistentvolumeclaims", NAMESPACE, "s-osd-0");
        patch_spec(world, json!({"hibernate": true}));
        wait_for_message(world, "Hibernated", "hibernation waits for PVC s-osd-0").await;
        assert_eq!(world.in_quorum().len(), 3);
        world.destroy("pods", NAMESPACE, "s-osd-0-0");
        wait_until("hibernation", 60, || condition(world, "Hibernated")["status"] == "True").await;
    });
}

/// Waits until the operator has refreshed the status twice, which takes it many reconciles.
pub(crate) async fn let_operator_work(world: &World) {
    let observed = || status(world)["quorum"]["observedTime"].take();
    for _ in 0..2 {
        let before = observed();
        wait_until("a new status", 120, || observed() != before).await;
    }
}

fn volume_of(world: &World, member: &str) -> Option<String> {
    let claim = world.get("persistentvolumeclaims", NAMESPACE, &format!("{}-data", object_of(member)))?;
    claim["spec"]["volumeName"].as_str().map(str::to_owned)
}

fn move_to_memory(world: &World, member: &str) {
    let local = json!({"spec": {"local": {"path": "/run/store"}}});
    world.put("persistentvolumes", "", &volume_of(world, member).unwrap(), local);
}

fn delete_claims(world: &World, members: &[&str]) {
    for member in members {
        world.delete("persistentvolumeclaims", NAMESPACE, &format!("{}-data", object_of(member)));
    }
}

pub(crate) fn remove_spare_nodes(world: &World) {
    let used: Vec<_> = world.voters().iter().map(|member| node_of(world, member)).collect();
    for node in (1..=6).map(|number| format!("node-{number}")).filter(|node| !used.contains(node)) {
        world.destroy("nodes", "", &node);
    }
}

fn has_new_members(world: &World) -> Result<(), String> {
    let voters = world.voters();
    ensure(voters.iter().all(|name| name.as_str() > "c"), || format!("voters {voters:?}"))
}

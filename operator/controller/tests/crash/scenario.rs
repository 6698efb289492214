//! The main scenarios: actions on a cluster, and the expected final state.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::time::Duration;

use moncluster_memapi::World;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
pub(crate) use crate::lookups::*;

#[derive(Clone, Copy)]
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) from: Origin,
    /// The scenario's actions.
    pub(crate) act: fn(World) -> Act,
    /// Checks the expected final state.
    pub(crate) done: fn(&World) -> Result<(), String>,
}

pub(crate) type Act = Pin<Box<dyn Future<Output = ()>>>;

pub(crate) fn now(act: impl FnOnce()) -> Act {
    act();
    Box::pin(std::future::ready(()))
}

pub(crate) fn patch_spec(world: &World, change: Value) {
    world.put("monclusters", NAMESPACE, CLUSTER, json!({"spec": change}));
}

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_new_cluster",
        from: Origin::Empty,
        act: |world| now(|| world.put("monclusters", NAMESPACE, CLUSTER, cluster(3))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "one_becomes_three",
        from: Origin::One,
        act: |world| now(|| patch_spec(&world, json!({"replicas": 3}))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "three_become_five",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"replicas": 5}))),
        done: |world| is_settled(world, 5),
    },
    Scenario {
        name: "five_become_three",
        from: Origin::Five,
        act: |world| now(|| patch_spec(&world, json!({"replicas": 3}))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "three_become_one",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"replicas": 1, "allowSingle": true}))),
        done: |world| is_settled(world, 1),
    },
    Scenario {
        name: "an_even_number_is_refused",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"replicas": 2}))),
        done: |world| {
            let ready = condition(world, "Ready");
            ensure(ready["reason"] == "InvalidSpec", || format!("Ready is {ready}"))?;
            ensure(world.voters().len() == 3 && world.in_quorum().len() == 3, || "voters changed".into())
        },
    },
    Scenario {
        name: "another_image",
        from: Origin::Three,
        act: |world| {
            now(|| patch_spec(&world, json!({"image": {"repository": "moncluster", "tag": "next"}})))
        },
        done: |world| {
            is_settled(world, 3)?;
            let images = every_pod(world, "/spec/containers/0/image");
            ensure(images.iter().all(|image| image == "moncluster:next"), || format!("images {images:?}"))
        },
    },
    Scenario {
        name: "another_option",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"config": {"mon_lease": "3"}}))),
        done: |world| {
            is_settled(world, 3)?;
            let conf = world.get("configmaps", NAMESPACE, "test-mon-config").unwrap_or_default();
            let text = conf["data"]["ceph.conf"].as_str().unwrap_or_default().to_owned();
            ensure(text.contains("mon lease = 3"), || format!("configuration {text}"))?;
            same_revision(world)
        },
    },
    Scenario {
        name: "the_disruption_budget_is_not_wanted",
        from: Origin::Three,
        act: |world| now(|| patch_spec(&world, json!({"disruption": {"pdb": "Disabled"}}))),
        done: |world| {
            is_settled(world, 3)?;
            let left = world.list("poddisruptionbudgets", NAMESPACE).len();
            ensure(left == 0, || format!("{left} budgets are left"))
        },
    },
    Scenario {
        name: "a_pod_is_deleted",
        from: Origin::Three,
        act: |world| now(|| world.delete("pods", NAMESPACE, &pod_of(&peon(&world)))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "the_leaders_pod_is_deleted",
        from: Origin::Three,
        act: |world| now(|| world.delete("pods", NAMESPACE, &pod_of(&leader(&world)))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_stateful_set_is_deleted",
        from: Origin::Three,
        act: |world| now(|| world.destroy("statefulsets", NAMESPACE, &object_of(&peon(&world)))),
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_service_is_deleted",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let member = peon(&world);
                world.destroy("services", NAMESPACE, &object_of(&member));
                sleep(Duration::from_secs(10)).await;
                // The next pod needs any object that may have been garbage-collected with the Service.
                world.delete("pods", NAMESPACE, &pod_of(&member));
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_member_is_scaled_to_nothing",
        from: Origin::Three,
        act: |world| {
            now(|| {
                let object = object_of(&peon(&world));
                world.put("statefulsets", NAMESPACE, &object, json!({"spec": {"replicas": 0}}));
                world.delete("configmaps", NAMESPACE, &object);
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_wrong_image_is_corrected",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(1));
                patch_spec(&world, json!({"image": {"repository": "moncluster", "tag": "missing"}}));
                sleep(Duration::from_secs(60)).await;
                // The first monitor can start now, and the second cannot.
                patch_spec(&world, json!({"image": {"tag": "next"}}));
                for _ in 0..600 {
                    if !world.in_quorum().is_empty() {
                        break;
                    }
                    sleep(Duration::from_secs(1)).await;
                }
                patch_spec(&world, json!({"replicas": 3, "image": {"tag": "missing"}}));
                sleep(Duration::from_secs(60)).await;
                patch_spec(&world, json!({"image": {"tag": "next"}}));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_node_is_deleted",
        from: Origin::Three,
        act: |world| now(|| delete_node_of(&world, &leader(&world))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_node_dies",
        from: Origin::Three,
        act: |world| now(|| world.kill_node(&node_of(&world, &peon(&world)))),
        done: |world| is_settled_without_dead(world, 3),
    },
    Scenario {
        name: "a_node_is_cut_off",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let node = node_of(&world, &peon(&world));
                world.cut_off_node(&node, true);
                sleep(Duration::from_secs(30)).await;
                world.cut_off_node(&node, false);
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("replaced too soon: {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_volume_is_lost",
        from: Origin::Three,
        act: |world| {
            now(|| {
                let lost = peon(&world);
                world.destroy("persistentvolumeclaims", NAMESPACE, &format!("{}-data", object_of(&lost)));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_disk_is_wiped",
        from: Origin::Three,
        act: |world| now(|| world.wipe_claim(NAMESPACE, &format!("{}-data", object_of(&leader(&world))))),
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "nodes_are_drained_in_turn",
        from: Origin::Three,
        act: |world| Box::pin(drain_all(world)),
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("replaced: {:?}", world.voters()))
        },
    },
    Scenario {
        name: "the_leader_is_replaced_on_request",
        from: Origin::Three,
        act: |world| now(|| request(&world, "replace:a")),
        done: |world| {
            is_settled(world, 3)?;
            ensure(!world.voters().contains(&"a".to_owned()), || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "two_members_are_lost_and_one_comes_back",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let names = world.voters();
                let nodes: Vec<_> = names.iter().map(|name| node_of(&world, name)).collect();
                world.kill_node(&nodes[1]);
                world.kill_node(&nodes[2]);
                sleep(Duration::from_secs(300)).await;
                assert_eq!(world.voters(), names, "membership was changed without a quorum");
                world.revive_node(&nodes[1]);
            })
        },
        done: |world| is_settled_without_dead(world, 3),
    },
    Scenario {
        name: "a_majority_is_given_up",
        from: Origin::Five,
        act: |world| {
            Box::pin(async move {
                for name in ["a", "c", "d"] {
                    world.kill_node(&node_of(&world, name));
                }
                sleep(Duration::from_secs(20)).await;
                world.put("monrecoveries", NAMESPACE, "lost", recovery(&["a", "c", "d"]));
            })
        },
        done: |world| {
            // Six nodes, of which three are dead.
            is_recovered(world, 3)?;
            let recovery = world.get("monrecoveries", NAMESPACE, "lost").unwrap_or_default();
            ensure(recovery["status"]["phase"] == "Succeeded", || format!("{}", recovery["status"]))
        },
    },
    Scenario {
        name: "a_cluster_is_deleted_and_kept",
        from: Origin::Three,
        act: |world| now(|| world.delete("monclusters", NAMESPACE, CLUSTER)),
        done: |world| {
            is_gone(world)?;
            let (claims, secret) = (world.list("persistentvolumeclaims", NAMESPACE), "test-mon-keyring");
            ensure(
                claims.len() == 3 && claims.iter().all(|it| it["metadata"]["deletionTimestamp"].is_null()),
                || format!("{} PVCs are left", claims.len()),
            )?;
            ensure(world.get("secrets", NAMESPACE, secret).is_some(), || "the keyring is gone".into())
        },
    },
    Scenario {
        name: "a_cluster_is_deleted_for_good",
        from: Origin::Three,
        act: |world| {
            now(|| {
                patch_spec(&world, json!({"deletionPolicy": "Delete"}));
                world.delete("monclusters", NAMESPACE, CLUSTER);
            })
        },
        done: |world| {
            is_gone(world)?;
            for kind in ["persistentvolumeclaims", "secrets", "services", "configmaps"] {
                let left = world.list(kind, NAMESPACE);
                ensure(left.is_empty(), || format!("{} {kind} are left", left.len()))?;
            }
            Ok(())
        },
    },
    Scenario {
        name: "a_kept_cluster_is_adopted",
        from: Origin::Retained,
        act: |world| now(|| world.put("monclusters", NAMESPACE, CLUSTER, cluster(3))),
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("not the old ones: {:?}", world.voters()))
        },
    },
    Scenario {
        name: "volumes_come_to_another_kubernetes",
        from: Origin::Retained,
        act: |world| {
            Box::pin(async move {
                for name in ["a", "b"] {
                    world.destroy("services", NAMESPACE, &object_of(name));
                }
                // The operator's cache keeps this one, with its old address.
                world.hide_from_watches(|| world.destroy("services", NAMESPACE, &object_of("c")));
                world.move_services("10.97");
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                sleep(Duration::from_secs(20)).await;
                let confirmed = json!({"cluster": CLUSTER, "newAddresses": true});
                world.put("monrecoveries", NAMESPACE, "moved", json!({ "spec": confirmed }));
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("not the old ones: {:?}", world.voters()))?;
            let recovery = world.get("monrecoveries", NAMESPACE, "moved").unwrap_or_default();
            ensure(recovery["status"]["phase"] == "Succeeded", || format!("{}", recovery["status"]))?;
            // The PVCs must record the new addresses, in case the MonCluster is lost again.
            let claims = world.list("persistentvolumeclaims", NAMESPACE);
            let at = |claim: &Value| claim["metadata"]["annotations"]["moncluster.io/address"].to_string();
            let old = claims.iter().map(at).find(|address| !address.starts_with("\"10.97."));
            ensure(old.is_none(), || format!("a PVC still has the address {old:?}"))
        },
    },
];

pub(crate) fn request(world: &World, what: &str) {
    let request = format!("{what}:{}", moncluster_api::Moment::from(world.now()));
    let annotations = json!({"annotations": {"moncluster.io/request": request}});
    world.put("monclusters", NAMESPACE, CLUSTER, json!({"metadata": annotations}));
}

pub(crate) fn delete_node_of(world: &World, member: &str) {
    let node = node_of(world, member);
    world.kill_node(&node);
    world.delete("nodes", "", &node);
}

/// Checks that no voter's volume is on a deleted node.
pub(crate) fn is_healed(world: &World) -> Result<(), String> {
    let is_lost = |name: &String| {
        let claim = world.get("persistentvolumeclaims", NAMESPACE, &format!("{}-data", object_of(name)));
        let volume = claim.as_ref().and_then(|claim| claim["spec"]["volumeName"].as_str());
        let volume = volume.and_then(|name| world.get("persistentvolumes", "", name)).unwrap_or_default();
        let node = volume["metadata"]["labels"]["kubernetes.io/hostname"].as_str().unwrap_or_default();
        world.get("nodes", "", node).is_none()
    };
    let lost: Vec<String> = world.voters().into_iter().filter(is_lost).collect();
    ensure(lost.is_empty(), || format!("not replaced: {lost:?}"))
}

/// Returns the MonRecovery for these permanently lost members.
pub(crate) fn recovery(lost: &[&str]) -> Value {
    json!({"metadata": {}, "spec": {"cluster": CLUSTER, "lost": lost}})
}

/// Checks that `count` voters are in quorum, and that only objects stuck on dead nodes remain of the lost members.
fn is_recovered(world: &World, count: usize) -> Result<(), String> {
    let voters: BTreeSet<String> = world.voters().into_iter().collect();
    ensure(voters.len() == count && world.in_quorum().len() == count, || format!("voters {voters:?}"))?;
    for kind in ["statefulsets", "services"] {
        let left = members_of(world, kind);
        ensure(left == voters, || format!("{kind} of {left:?}, voters {voters:?}"))?;
    }
    ensure(["b", "e"].iter().all(|name| voters.contains(*name)), || format!("voters {voters:?}"))
}

/// Checks that the cluster matches the spec, and that the status reports it.
pub(crate) fn is_settled(world: &World, replicas: u32) -> Result<(), String> {
    settled(world, replicas, false)
}

/// Like `is_settled`, but allows pods that are stuck terminating on dead nodes.
pub(crate) fn is_settled_without_dead(world: &World, replicas: u32) -> Result<(), String> {
    settled(world, replicas, true)
}

fn settled(world: &World, replicas: u32, dead: bool) -> Result<(), String> {
    let object = world.get("monclusters", NAMESPACE, CLUSTER).ok_or("there is no MonCluster")?;
    let status = &object["status"];
    let count = replicas as usize;
    ensure(status["operation"].is_null(), || format!("operation {}", status["operation"]))?;
    let ready = condition(world, "Ready");
    ensure(ready["status"] == "True", || format!("Ready is {ready}"))?;
    ensure(ready["observedGeneration"] == object["metadata"]["generation"], || {
        "the status is of an older spec".into()
    })?;
    let voters: BTreeSet<String> = world.voters().into_iter().collect();
    ensure(voters.len() == count, || format!("voters {voters:?}"))?;
    ensure(world.in_quorum().len() == count, || format!("in quorum {:?}", world.in_quorum()))?;
    let sets = members_of(world, "statefulsets");
    ensure(sets == voters, || format!("StatefulSets of {sets:?}, voters {voters:?}"))?;
    let services = members_of(world, "services");
    ensure(services == voters, || format!("Services of {services:?}, voters {voters:?}"))?;
    let pods = members_of(world, "pods");
    ensure(if dead { pods.is_superset(&voters) } else { pods == voters }, || format!("pods of {pods:?}"))?;
    let claims = members_of(world, "persistentvolumeclaims");
    ensure(claims.is_superset(&voters), || format!("PVCs of {claims:?}"))?;
    let named: BTreeSet<String> = status["members"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|member| member["name"].as_str().map(str::to_owned))
        .collect();
    ensure(named == voters, || format!("the status names {named:?}"))?;
    for budget in world.list("poddisruptionbudgets", NAMESPACE) {
        let (allowed, most) = (&budget["status"]["disruptionsAllowed"], u64::from(replicas >= 3));
        ensure(*allowed == most, || format!("{allowed} of {most} disruptions are allowed"))?;
    }
    for kind in ["services", "persistentvolumeclaims", "secrets", "configmaps"] {
        let all = world.list(kind, NAMESPACE);
        let is_owned = |object: &&Value| !object["metadata"]["labels"]["moncluster.io/cluster"].is_null();
        let pruned = all.iter().filter(is_owned).find(|object| {
            let meta = &object["metadata"];
            !meta["labels"]["app.kubernetes.io/instance"].is_null() && meta["ownerReferences"].is_null()
        });
        ensure(pruned.is_none(), || format!("Argo CD may prune {pruned:?}"))?;
    }
    let config = world.get("configmaps", NAMESPACE, "test-client").unwrap_or_default();
    let hosts = config["data"]["mon_host"].as_str().unwrap_or_default().matches("v2:").count();
    ensure(hosts == count, || format!("the client config lists {hosts} monitors"))
}

pub(crate) fn is_gone(world: &World) -> Result<(), String> {
    ensure(world.get("monclusters", NAMESPACE, CLUSTER).is_none(), || "the MonCluster still exists".into())?;
    for kind in ["statefulsets", "pods", "poddisruptionbudgets", "networkpolicies"] {
        let left = world.list(kind, NAMESPACE).len();
        ensure(left == 0, || format!("{left} {kind} are left"))?;
    }
    Ok(())
}

pub(crate) fn ensure(holds: bool, why: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(why()) }
}

pub(crate) fn condition(world: &World, kind: &str) -> Value {
    let object = world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default();
    let conditions = object["status"]["conditions"].as_array().cloned().unwrap_or_default();
    conditions.into_iter().find(|condition| condition["type"] == kind).unwrap_or_default()
}

fn same_revision(world: &World) -> Result<(), String> {
    let pods: BTreeSet<String> = every_pod(world, "/metadata/labels/controller-revision-hash")
        .iter()
        .filter_map(|it| it.as_str().map(str::to_owned))
        .collect();
    let sets: BTreeSet<String> = world
        .list("statefulsets", NAMESPACE)
        .iter()
        .filter_map(|set| set["status"]["updateRevision"].as_str().map(str::to_owned))
        .collect();
    ensure(pods == sets, || format!("pods {pods:?}, StatefulSets {sets:?}"))
}

/// Drains the nodes one by one like `kubectl drain`: cordon, retry the eviction until allowed, wait, uncordon.
async fn drain_all(world: World) {
    for member in world.voters() {
        let node = node_of(&world, &member);
        world.set("nodes", "", &node, &["spec", "unschedulable"], true.into());
        let pod = pod_of(&member);
        while !world.evict(NAMESPACE, &pod) {
            sleep(Duration::from_secs(1)).await;
        }
        sleep(Duration::from_secs(20)).await;
        world.set("nodes", "", &node, &["spec", "unschedulable"], false.into());
    }
}

//! Scenarios with the rest of a Kubernetes cluster: quotas, policies, foreign objects, backups and GitOps.

use std::time::Duration;

use moncluster_api::label;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{restart_without_watch, wait_for_message, wait_until_settled};

pub(crate) const NEIGHBOURS: &[Scenario] = &[
    Scenario {
        name: "a_quota_is_told_of_and_lifted",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                for kind in ["networkpolicies", "persistentvolumeclaims", "pods"] {
                    let why = format!("exceeded quota: small, requested: {kind}=1");
                    world.reject_creation(kind, Some(&why));
                    if world.get("monclusters", NAMESPACE, CLUSTER).is_none() {
                        world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                    }
                    wait_for_message(&world, "Ready", &why).await;
                    wait_for_message(&world, "ObjectsApplied", &why).await;
                    world.reject_creation(kind, None);
                }
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "objects_of_others_stay_as_they_are",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                let spec = json!({"clusterIP": "10.96.250.1", "selector": {"app": "other"}, "ports": [{"port": 80}]});
                world.put("services", NAMESPACE, "test-mon-a", json!({"spec": spec}));
                world.put("configmaps", NAMESPACE, "test-mon-config", json!({"data": {"theirs": "yes"}}));
                world.put("configmaps", NAMESPACE, "test-client", json!({"data": {"theirs": "yes"}}));
                let token = json!({"data": {"token": "dGhlaXJzLWFuZC1sb25nLWVub3VnaA=="}});
                world.put("secrets", NAMESPACE, "test-mon-token", token);
                world.put("secrets", NAMESPACE, "test-admin-keyring", json!({"data": {"theirs": "eWVz"}}));
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                // In the order in which they block the operator; their owner then deletes them.
                for (kind, name) in [
                    ("secrets", "test-mon-token"),
                    ("configmaps", "test-mon-config"),
                    ("secrets", "test-admin-keyring"),
                    ("services", "test-mon-a"),
                    ("configmaps", "test-client"),
                ] {
                    let theirs = world.get(kind, NAMESPACE, name);
                    wait_for_message(
                        &world,
                        "ObjectsApplied",
                        &format!("{name} exists and does not belong to"),
                    )
                    .await;
                    assert_eq!(condition(&world, "ObjectsApplied")["reason"], "NameTaken");
                    assert_eq!(world.get(kind, NAMESPACE, name), theirs, "{kind} {name} was changed");
                    world.delete(kind, NAMESPACE, name);
                }
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "a_claim_of_others_is_not_used",
        from: Origin::Empty,
        act: |world| {
            now(|| {
                world.put("persistentvolumeclaims", NAMESPACE, "test-mon-a-data", json!({"spec": {}}));
                world.put("persistentvolumeclaims", NAMESPACE, "test-mon-c-data", json!({"spec": {}}));
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            let used = world.voters().iter().any(|name| name == "a" || name == "c");
            ensure(!used, || format!("voters {:?}", world.voters()))?;
            let theirs =
                world.get("persistentvolumeclaims", NAMESPACE, "test-mon-a-data").unwrap_or_default();
            ensure(theirs["status"]["phase"] == "Pending", || format!("it was taken over: {theirs}"))
        },
    },
    Scenario {
        name: "objects_of_an_older_operator_are_carried_over",
        from: Origin::Three,
        act: |world| {
            now(|| {
                // Objects as an older operator created them: with the instance label, and without the Argo CD
                // annotation.
                let change = json!({"metadata": {
                    "labels": {"app.kubernetes.io/instance": CLUSTER},
                    "annotations": {"argocd.argoproj.io/sync-options": null},
                }});
                for kind in ["services", "persistentvolumeclaims", "secrets", "configmaps", "statefulsets"] {
                    for object in world.list(kind, NAMESPACE) {
                        let name = object["metadata"]["name"].as_str().unwrap();
                        world.put(kind, NAMESPACE, name, change.clone());
                    }
                }
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))?;
            let kept = world.list("persistentvolumeclaims", NAMESPACE);
            let is_marked = |claim: &Value| {
                claim["metadata"]["annotations"]["argocd.argoproj.io/sync-options"]
                    == "Prune=false,Delete=false"
            };
            ensure(kept.iter().all(is_marked), || "the PVCs lack the Argo CD no-prune annotation".into())
        },
    },
    Scenario {
        name: "a_backup_brings_services_back_with_other_addresses",
        from: Origin::Three,
        act: |world| {
            now(|| {
                let address = |service: &Value| service["spec"]["clusterIP"].clone();
                let services = ["a", "b", "c"].map(|name| {
                    let service = world.get("services", NAMESPACE, &object_of(name)).unwrap();
                    world.destroy("services", NAMESPACE, &object_of(name));
                    (name, service)
                });
                // Services get each other's addresses, which must not prevent restoring them.
                let others = [address(&services[1].1), address(&services[0].1), json!("10.96.240.1")];
                for ((name, mut service), address) in services.into_iter().zip(others) {
                    service["spec"]["clusterIP"] = address;
                    world.put("services", NAMESPACE, &object_of(name), service);
                }
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "entries_of_others_in_our_objects_stop_nothing",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                for name in ["test-mon-config", "test-client"] {
                    world.put("configmaps", NAMESPACE, name, json!({"data": {"adminID": "them"}}));
                }
                world.reject_creation("networkpolicies", Some("policies are not wanted here"));
                world.destroy("networkpolicies", NAMESPACE, "test-mon");
                sleep(Duration::from_secs(5)).await;
                let before = world.calls().len();
                sleep(Duration::from_secs(60)).await;
                let calls = world.calls().split_off(before);
                let again = calls.iter().filter(|call| call.contains("configmaps")).count();
                assert!(again <= 2, "{again} times in a minute: {calls:#?}");
                // The client config gets the new member, even though an earlier action is rejected.
                delete_node_of(&world, &peon(&world));
                for _ in 0..300 {
                    let config = world.get("configmaps", NAMESPACE, "test-client").unwrap();
                    if config["data"]["data"].as_str().is_some_and(|text| text.contains("d=")) {
                        break;
                    }
                    sleep(Duration::from_secs(1)).await;
                }
                let config = world.get("configmaps", NAMESPACE, "test-client").unwrap();
                assert!(config["data"]["data"].as_str().unwrap().contains("d="), "{config}");
                assert_eq!(config["data"]["adminID"], "them");
                world.reject_creation("networkpolicies", None);
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "parallel_drains_in_a_moment_without_a_quorum_take_nobody",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let evict = |name: &&str| world.evict(NAMESPACE, &pod_of(name));
                // If only one member is out, it may be evicted, so that its node can be drained.
                world.mute("c", 10_000);
                sleep(Duration::from_secs(4)).await;
                assert!(evict(&"c"), "a member that is out blocks the drain");
                while world.in_quorum().len() < 3 {
                    sleep(Duration::from_secs(1)).await;
                }
                world.mute("b", 10_000);
                world.mute("c", 10_000);
                sleep(Duration::from_secs(4)).await;
                assert!(world.in_quorum().is_empty());
                let gone: Vec<_> = ["a", "b", "c"].into_iter().filter(|name| evict(name)).collect();
                assert!(gone.is_empty(), "{gone:?} were evicted");
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(world.voters() == ["a", "b", "c"], || format!("voters {:?}", world.voters()))
        },
    },
    Scenario {
        name: "a_node_comes_back_whose_only_disk_is_kept_for_another",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                let class = json!({"provisioner": "kubernetes.io/no-provisioner"});
                world.put("storageclasses", "", "local", class);
                for number in 5..=6 {
                    world.delete("nodes", "", &format!("node-{number}"));
                }
                for node in (1..=4).map(|number| format!("node-{number}")) {
                    let terms = json!([{"matchExpressions": [
                        {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]},
                    ]}]);
                    let disk = json!({
                        "metadata": {"labels": {"kubernetes.io/hostname": node}},
                        "spec": {
                            "storageClassName": "local", "capacity": {"storage": "20Gi"},
                            "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
                        },
                        "status": {"phase": "Available"},
                    });
                    world.put("persistentvolumes", "", &format!("disk-of-{node}"), disk);
                }
                let mut wanted = cluster(3);
                wanted["spec"]["storage"] = json!({"volumeClaimTemplate": {"storageClassName": "local"}});
                world.put("monclusters", NAMESPACE, CLUSTER, wanted);
                wait_until_settled(&world).await;
                let node = node_of(&world, &peon(&world));
                delete_node_of(&world, &peon(&world));
                sleep(Duration::from_secs(5)).await;
                wait_until_settled(&world).await;
                world.add_node(&node);
                sleep(Duration::from_secs(30)).await;
                delete_node_of(&world, &peon(&world));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "an_operator_that_has_not_listed_the_storages_keeps_a_guarded_cluster",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                restart_without_watch(&world, "cephstorages").await;
                let spec = json!({"cluster": CLUSTER, "image": {"repository": "ceph", "tag": "v20"}});
                world.put("cephstorages", NAMESPACE, "storage", json!({"spec": spec}));
                let finalizers = json!({"finalizers": [label::FINALIZER, label::VOLUMES_FINALIZER]});
                world.put("monclusters", NAMESPACE, CLUSTER, json!({"metadata": finalizers}));
                world.delete("monclusters", NAMESPACE, CLUSTER);
                sleep(Duration::from_secs(60)).await;
                assert_eq!(world.in_quorum().len(), 3, "the monitors were stopped");
                world.destroy("cephstorages", NAMESPACE, "storage");
            })
        },
        done: is_gone,
    },
];

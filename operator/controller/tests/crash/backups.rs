//! Backups, mistakes in `spec.backup`, and restoring a backup after every store is lost.

use std::collections::BTreeSet;
use std::time::Duration;

use moncluster_memapi::World;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{restart_without_watch, wait_for_message, wait_until, wait_until_settled};

/// The operator crashes at every call of this scenario.
pub(crate) const RESTORE: &[Scenario] = &[Scenario {
    name: "a_backup_is_restored",
    from: Origin::Three,
    act: |world| {
        Box::pin(async move {
            let backup = back_up(&world).await;
            lose_all_stores(&world);
            restore(&world, "restore", &backup);
        })
    },
    done: is_restored,
}];

pub(crate) const BACKUPS: &[Scenario] = &[
    Scenario {
        name: "backups_are_scheduled_and_requested_and_restart_no_monitor",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let pods = every_pod(&world, "/metadata/uid");
                back_up(&world).await;
                patch_spec(&world, json!({"backup": {"interval": "1m"}}));
                wait_until("three backups", 900, || backups(&world).len() >= 3).await;
                patch_spec(&world, json!({"backup": {"interval": "0s", "retention": {"keepLast": 1}}}));
                wait_until("the schedule ends", 300, || status(&world)["nextTime"].is_null()).await;
                sleep(Duration::from_secs(90)).await;
                assert!(backups(&world).len() >= 3);
                let annotations = json!({"annotations": {"moncluster.io/backup-request": "now"}});
                world.put("monclusters", NAMESPACE, CLUSTER, json!({"metadata": annotations}));
                wait_until("the request is answered", 300, || status(&world)["request"] == "now").await;
                assert_eq!(backups(&world).len(), 1, "{}", status(&world));
                patch_spec(&world, json!({"backup": null}));
                wait_until("only the old pods are left", 300, || every_pod(&world, "/metadata/uid") == pods)
                    .await;
            })
        },
        done: |world| {
            is_settled(world, 3)?;
            ensure(status(world).is_null() && condition(world, "BackedUp").is_null(), || {
                "the status remains".into()
            })
        },
    },
    Scenario {
        name: "mistakes_in_backup_settings_do_not_stop_healing",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let claim = |name: &str| json!({"backup": {"interval": "1m", "persistentVolumeClaim": {"claimName": name}}});
                patch_spec(&world, claim("test-mon-a-data"));
                wait_for_message(&world, "BackedUp", "a monitor's PVC").await;
                patch_spec(&world, claim("typo"));
                wait_until("a backup pod waits", 400, || world.list("pods", NAMESPACE).len() == 4).await;
                delete_node_of(&world, "b");
                wait_until("mon.b is replaced", 400, || !world.voters().contains(&"b".to_owned())).await;
                world.reject_creation("pods", Some("exceeded quota"));
                patch_spec(&world, json!({"backup": {"encryptionKeySecretRef": {"name": "typo"}}}));
                wait_for_message(&world, "BackedUp", "exceeded quota").await;
                world.reject_creation("pods", None);
                world.put("persistentvolumeclaims", NAMESPACE, "typo", json!({"spec": {}}));
                wait_for_message(&world, "BackedUp", "/secrets/typo").await;
                patch_spec(&world, json!({"backup": {"encryptionKeySecretRef": null}}));
            })
        },
        done: |world| {
            ensure(condition(world, "BackedUp")["status"] == "True", || status(world).to_string())?;
            is_settled(world, 3)
        },
    },
    Scenario {
        name: "a_damaged_backup_changes_nothing_and_another_is_restored",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let good = back_up(&world).await;
                patch_spec(&world, json!({"backup": {"interval": "2h"}}));
                wait_until("another backup", 900, || backups(&world).len() == 2).await;
                let damaged = backups(&world).pop().unwrap();
                world.damage_backup(&damaged);
                // The lost members' pods and PVCs stay stuck on these nodes.
                ["a", "b", "c"].iter().for_each(|name| world.kill_node(&node_of(&world, name)));
                world.destroy("persistentvolumeclaims", NAMESPACE, "backups");
                world.put("persistentvolumeclaims", NAMESPACE, "backups", json!({"spec": {}}));
                let objects = || {
                    ["statefulsets", "services", "persistentvolumeclaims"].map(|it| members_of(&world, it))
                };
                let before = objects();
                restore(&world, "damaged", &damaged);
                wait_until("the backup is rejected", 900, || {
                    recovery_status(&world, "damaged")["phase"] == "Failed"
                })
                .await;
                assert!(
                    recovery_status(&world, "damaged")["message"]
                        .as_str()
                        .unwrap()
                        .contains("invalid backup")
                );
                assert_eq!(objects(), before);
                restore(&world, "restore", &good);
            })
        },
        done: |world| {
            ensure(world.in_quorum() == ["e", "f", "g"], || format!("in quorum {:?}", world.in_quorum()))?;
            has_old_addresses(world)
        },
    },
    Scenario {
        name: "an_operator_that_has_not_listed_the_recoveries_continues_a_restore",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let backup = back_up(&world).await;
                lose_all_stores(&world);
                restore(&world, "restore", &backup);
                // The restore cannot end while its pods are rejected.
                world.reject_creation("pods", Some("exceeded quota"));
                wait_until("it runs", 300, || recovery_status(&world, "restore")["phase"] == "Running").await;
                restart_without_watch(&world, "monrecoveries").await;
                world.reject_creation("pods", None);
            })
        },
        done: is_restored,
    },
    Scenario {
        name: "a_restore_that_is_applied_again_does_nothing",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let backup = back_up(&world).await;
                lose_all_stores(&world);
                restore(&world, "restore", &backup);
                wait_until("the restore", 1200, || is_restored(&world).is_ok()).await;
                let nodes: Vec<_> = world.voters().iter().map(|name| node_of(&world, name)).collect();
                nodes.iter().for_each(|node| world.kill_node(node));
                restore(&world, "again", &backup);
                wait_until("it is rejected", 300, || recovery_status(&world, "again")["phase"] == "Failed")
                    .await;
                nodes.iter().for_each(|node| world.revive_node(node));
            })
        },
        done: is_restored,
    },
    Scenario {
        name: "a_new_cluster_starts_from_a_backup_after_a_typo",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let backup = back_up(&world).await;
                patch_spec(&world, json!({"deletionPolicy": "Delete"}));
                world.delete("monclusters", NAMESPACE, CLUSTER);
                wait_until("only the backups are left", 300, || {
                    world.list("pods", NAMESPACE).is_empty()
                        && world.list("monclusters", NAMESPACE).is_empty()
                })
                .await;
                world.forget_member_names();
                let mut new = cluster(3);
                new["spec"]["backup"] =
                    json!({"persistentVolumeClaim": {"claimName": "backups"}, "restoreFrom": "typo"});
                world.put("monclusters", NAMESPACE, CLUSTER, new);
                wait_for_message(&world, "Ready", "not the file name of a backup").await;
                patch_spec(&world, json!({"backup": {"restoreFrom": format!("typo{backup}")}}));
                wait_for_message(&world, "Ready", "invalid backup").await;
                assert!(world.list("statefulsets", NAMESPACE).is_empty());
                patch_spec(&world, json!({"backup": {"restoreFrom": backup}}));
            })
        },
        done: |world| {
            let cluster = world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default();
            let (backup, fsid) = (&cluster["spec"]["backup"]["restoreFrom"], &cluster["status"]["fsid"]);
            let is_same =
                backup.as_str().zip(fsid.as_str()).is_some_and(|(backup, fsid)| backup.contains(fsid));
            ensure(is_same, || format!("{backup} is not of cluster {fsid}"))?;
            is_settled(world, 3)
        },
    },
    Scenario {
        name: "a_backup_pod_gets_a_token_for_web_identity",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                let s3 = json!({"url": "s3://bucket", "configSecretRef": {"name": "s3"}, "webIdentityAudience": "sts"});
                patch_spec(&world, json!({"backup": {"s3": s3}}));
                let token = json!({"serviceAccountToken": {"audience": "sts", "path": "token"}}).to_string();
                let has_token =
                    || world.list("pods", NAMESPACE).iter().any(|pod| pod.to_string().contains(&token));
                while !has_token() {
                    assert!(condition(&world, "BackedUp")["status"] != "False", "the pod had no token");
                    sleep(Duration::from_millis(10)).await;
                }
                patch_spec(&world, json!({"backup": null}));
            })
        },
        done: |world| is_settled(world, 3),
    },
    Scenario {
        name: "the_secret_follows_the_key_of_mon",
        from: Origin::Three,
        act: |world| now(|| world.rotate_mon_key("ROTATED==")),
        done: |world| {
            let secret = world.get("secrets", NAMESPACE, "test-mon-keyring").unwrap_or_default();
            let keyring: k8s_openapi::ByteString =
                serde_json::from_value(secret["data"]["keyring"].clone()).unwrap();
            let text = String::from_utf8(keyring.0).unwrap();
            ensure(
                text.starts_with("[mon.]\n\tkey = ROTATED==\n") && text.contains("[client.admin]"),
                || text,
            )?;
            is_settled(world, 3)
        },
    },
];

/// Enables backups to a ReadWriteOnce PVC, and returns the name of the first one.
async fn back_up(world: &World) -> String {
    world.put("persistentvolumeclaims", NAMESPACE, "backups", json!({"spec": {}}));
    let hosts = world.get("configmaps", NAMESPACE, "test-client").unwrap()["data"]["mon_host"].clone();
    world.put("configmaps", NAMESPACE, "before", json!({"data": {"mon_host": hosts}}));
    patch_spec(world, json!({"backup": {"persistentVolumeClaim": {"claimName": "backups"}}}));
    wait_until("a backup", 900, || !backups(world).is_empty()).await;
    wait_until_settled(world).await;
    backups(world).remove(0)
}

fn lose_all_stores(world: &World) {
    world.wipe_claim(NAMESPACE, "test-mon-a-data");
    world.destroy("persistentvolumeclaims", NAMESPACE, "test-mon-b-data");
    world.destroy("persistentvolumeclaims", NAMESPACE, "test-mon-c-data");
}

fn restore(world: &World, name: &str, backup: &str) {
    let mut recovery = recovery(&["a", "b", "c"]);
    recovery["spec"]["backup"] = backup.into();
    world.put("monrecoveries", NAMESPACE, name, recovery);
}

fn is_restored(world: &World) -> Result<(), String> {
    is_settled(world, 3)?;
    ensure(world.voters() == ["d", "e", "f"], || format!("voters {:?}", world.voters()))?;
    ensure(world.list("pods", NAMESPACE).len() == 3, || "a backup pod is left".into())?;
    has_old_addresses(world)
}

fn has_old_addresses(world: &World) -> Result<(), String> {
    let status = recovery_status(world, "restore");
    ensure(status["phase"] == "Succeeded", || status.to_string())?;
    let [before, after] = ["before", "test-client"].map(|name| {
        let config = world.get("configmaps", NAMESPACE, name).unwrap_or_default();
        config["data"]["mon_host"]
            .as_str()
            .unwrap_or_default()
            .split(',')
            .map(str::to_owned)
            .collect::<BTreeSet<_>>()
    });
    ensure(before == after, || format!("addresses {after:?} instead of {before:?}"))
}

fn recovery_status(world: &World, name: &str) -> Value {
    world.get("monrecoveries", NAMESPACE, name).unwrap_or_default()["status"].clone()
}

fn status(world: &World) -> Value {
    world.get("monclusters", NAMESPACE, CLUSTER).unwrap_or_default()["status"]["backup"].clone()
}

fn backups(world: &World) -> Vec<String> {
    let status = status(world);
    status["backups"].as_array().into_iter().flatten().map(|it| it["name"].as_str().unwrap().into()).collect()
}

//! Storage classes and volumes of the Ceph cluster that the monitors serve.

use moncluster_memapi::World;
use serde_json::{Value, json};

use crate::lab::{CLUSTER, NAMESPACE, Origin, cluster};
use crate::scenario::*;
use crate::waiting::{wait_for_message, wait_until, wait_until_settled};

pub(crate) const CIRCULAR: &[Scenario] = &[
    Scenario {
        name: "healing_ignores_a_class_of_ceph_as_the_default_and_in_the_spec",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                put_class(&world, "disks", true, &json!("another cluster"));
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                wait_until_settled(&world).await;
                put_class(&world, "disks", false, &json!("another cluster"));
                put_class(&world, "rbd", true, &status(&world)["fsid"]);
                delete_node_of(&world, "b");
                wait_until("the first replacement", 600, || is_healed(&world).is_ok()).await;
                name_class(&world, Some("rbd"));
                wait_for_message(&world, "Ready", "StorageClass rbd is provided by this Ceph cluster").await;
                delete_node_of(&world, "c");
                wait_until("the second replacement", 600, || is_healed(&world).is_ok()).await;
                name_class(&world, None);
            })
        },
        done: |world| {
            ensure(world.voters().contains(&"a".into()), || "mon.a was replaced".into())?;
            is_on_disks(world)
        },
    },
    Scenario {
        name: "a_new_member_does_not_start_on_ceph",
        from: Origin::Three,
        act: |world| {
            Box::pin(async move {
                put_class(&world, "rbd", true, &status(&world)["fsid"]);
                delete_node_of(&world, "b");
                wait_for_message(&world, "StorageHealthy", "PVC of mon.d would be stored on").await;
                put_class(&world, "disks", false, &json!(""));
                name_class(&world, Some("disks"));
            })
        },
        done: |world| {
            let has_started = world.calls().iter().any(|it| it.contains("statefulsets/test-mon-d"));
            ensure(!has_started, || "mon.d was started".into())?;
            is_on_disks(world)
        },
    },
    Scenario {
        name: "a_member_on_ceph_is_reported_and_moved",
        from: Origin::Empty,
        act: |world| {
            Box::pin(async move {
                put_class(&world, "disks", true, &json!(""));
                world.put("monclusters", NAMESPACE, CLUSTER, cluster(3));
                wait_until_settled(&world).await;
                patch_spec(&world, json!({"paused": true}));
                let csi = json!({"volumeAttributes": {"clusterID": status(&world)["fsid"]}});
                let volume = &claim(&world, "c")["volumeName"];
                world.put("persistentvolumes", "", volume.as_str().unwrap(), json!({"spec": {"csi": csi}}));
                wait_for_message(&world, "Ready", "store of mon.c is on the Ceph cluster").await;
                assert_eq!(status(&world)["quorum"]["faultTolerance"], 0);
                patch_spec(&world, json!({"paused": false}));
            })
        },
        done: |world| {
            ensure(world.voters() == ["a", "b", "d"], || format!("voters {:?}", world.voters()))?;
            is_on_disks(world)
        },
    },
    Scenario {
        name: "backups_on_ceph_are_reported",
        from: Origin::Three,
        act: |world| {
            now(|| {
                put_class(&world, "rbd", false, &status(&world)["fsid"]);
                let spec = json!({"storageClassName": "rbd", "claimRef": {"namespace": NAMESPACE, "name": "backups"}});
                world.put(
                    "persistentvolumes",
                    "",
                    "backups",
                    json!({"spec": spec, "status": {"phase": "Bound"}}),
                );
                let backup = json!({"interval": "0s", "persistentVolumeClaim": {"claimName": "backups"}});
                patch_spec(&world, json!({"backup": backup}));
            })
        },
        done: |world| {
            let found = condition(world, "BackedUp");
            ensure(found["reason"] == "CircularStorage", || found.to_string())
        },
    },
];

fn put_class(world: &World, name: &str, is_default: bool, cluster_id: &Value) {
    let annotations = json!({"storageclass.kubernetes.io/is-default-class": is_default.to_string()});
    let class = json!({"metadata": {"annotations": annotations}, "provisioner": name, "parameters": {"clusterID": cluster_id}});
    world.put("storageclasses", "", name, class);
}

fn name_class(world: &World, name: Option<&str>) {
    patch_spec(world, json!({"storage": {"volumeClaimTemplate": {"storageClassName": name}}}));
}

fn claim(world: &World, member: &str) -> Value {
    world.get("persistentvolumeclaims", NAMESPACE, &format!("{}-data", object_of(member))).unwrap()["spec"]
        .take()
}

fn is_on_disks(world: &World) -> Result<(), String> {
    is_settled_without_dead(world, 3)?;
    let classes: Vec<_> =
        world.voters().iter().map(|it| claim(world, it)["storageClassName"].take()).collect();
    ensure(classes == ["disks"; 3], || format!("classes {classes:?}"))
}

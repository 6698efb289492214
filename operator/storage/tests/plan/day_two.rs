//! Growth, maintenance, deletion, adoption, and what the status says.

use moncluster_api::storage::OsdState;
use moncluster_api::{ConditionStatus, label};
use moncluster_storage::{ClassPolicy, ClientVolume, Daemon, DaemonKind, ObjectKind};
use serde_json::{Value, json};

use crate::with_every_crash;
use crate::world::World;

fn template<'a>(world: &'a World, name: &str) -> &'a Value {
    &world.objects[&(ObjectKind::StatefulSet, name.into())]["spec"]["template"]
}

fn reason<'a>(world: &'a World, kind: &str) -> Option<&'a str> {
    world.status().condition(kind).map(|it| it.reason.as_str())
}

#[test]
fn osds_grow_one_failure_domain_at_a_time_and_get_their_weights_last() {
    let mut world = World::ready();
    let before = world.ceph.osds[&0].crush_weight;
    world.edit().osds.size = "20Gi".into();
    with_every_crash(&world, |world| {
        assert!(world.ceph.osds.values().all(|osd| osd.crush_weight == 2.0 * before));
        assert!((0..4).all(|id| world.seen.pods[&Daemon::osd(id)].osd_bytes == 20 << 30));
        let first_weight = world.log.iter().position(|it| it == "osd crush reweight").unwrap();
        assert!(!world.log[first_weight..].iter().any(|it| it.starts_with("evict")));
    });
}

#[test]
fn a_full_cluster_grows_although_its_pgs_are_not_clean() {
    let mut world = World::ready();
    world.ceph.checks.insert("OSD_FULL".into());
    world.run_until("Full");
    world.edit().osds.size = "20Gi".into();
    world.run_until("Full");
    assert!(world.seen.claims.values().all(|claim| claim.adjusted_bytes == Some(20 << 30)));
}

#[test]
fn a_size_that_cannot_be_applied_is_reported() {
    let mut world = World::ready();
    world.seen.claims.values_mut().for_each(|claim| claim.is_expandable = false);
    world.edit().osds.size = "20Gi".into();
    world.run_until("NotExpandable");
    world.edit().osds.size = "8Gi".into();
    world.run_until("Ready");
    assert!(
        world.log.is_empty()
            && world.status().condition("UpToDate").unwrap().message.contains("osd.0 and 3 more")
    );
}

#[test]
fn maintenance_stops_osds_only_while_that_is_safe() {
    let mut world = World::ready();
    world.edit().osds.stopped = vec![0, 1];
    world.run_until("Stopping");
    assert!(world.log.is_empty());
    world.edit().osds.stopped = vec![0, 3];
    world.run_until("OsdDown");
    assert!(!world.seen.sets.contains_key(&Daemon::osd(0)) && !world.seen.sets.contains_key(&Daemon::osd(3)));
    assert!(world.seen.claims.len() == 4 && !world.evict(Daemon::osd(1)));
    world.edit().osds.stopped.clear();
    with_every_crash(&world, |world| assert_eq!(world.status().osd(0).unwrap().state, OsdState::Up));
}

#[test]
fn an_osd_whose_node_is_gone_names_the_remedy() {
    let mut world = World::ready();
    world.seen.nodes.remove("n1");
    world.kill(Daemon::osd(1));
    world.run_until("OsdDown");
    assert!(world.status().osd(1).unwrap().message.ends_with("kubectl moncluster remove-osd 1"));
}

#[test]
fn the_storage_is_unavailable_while_clients_cannot_write() {
    type Fault = fn(&mut World);
    let faults: [(&str, Fault); 4] = [
        ("OsdsPaused", |world| world.ceph.flags = ["pausewr".into()].into()),
        ("Full", |world| world.ceph.checks = ["OSD_FULL".into()].into()),
        ("PoolFull", |world| world.ceph.pools.get_mut("rbd").unwrap().is_full = true),
        // Ceph still lists the OSDs of two dead nodes as up.
        ("TooFewOsds", |world| {
            (1..3).for_each(|id| world.seen.pods.get_mut(&Daemon::osd(id)).unwrap().ips.clear())
        }),
    ];
    let start = World::ready();
    for (wanted, fault) in faults {
        let mut world = start.clone();
        fault(&mut world);
        world.step();
        let available = world.status().condition("Available").unwrap();
        assert_eq!((available.status, available.reason.as_str()), (ConditionStatus::False, wanted));
    }
}

#[test]
fn a_deletion_waits_for_the_volumes_of_this_cluster() {
    let mut start = World::ready();
    let volume = |name: &str, class: &str, id: Option<&str>| ClientVolume {
        name: name.into(),
        claim: None,
        class: class.into(),
        cluster_id: id.map(String::from),
    };
    start.seen.cluster.fsid = Some("f".into());
    start.seen.client_volumes = vec![
        volume("foreign", "x", Some("g")),
        volume("by-class", "-s-rbd", None),
        volume("by-id", "x", Some("f")),
    ];
    start.edit().paused = true;
    start.step();
    assert_eq!(start.log, ["guard Cluster true", "guard Storage true"]);
    start.seen.storage.metadata.deletion_timestamp =
        serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
    start.step();
    let message = &start.status().condition("Deletable").unwrap().message;
    assert!(message.contains("PersistentVolumes by-class, by-id:") && start.log.len() == 2, "{message}");

    type Release = fn(&mut World);
    let releases: [Release; 3] = [
        |world| world.seen.client_volumes.truncate(1),
        |world| {
            world.seen.storage.metadata.annotations =
                Some([(label::FORCE_DELETE.into(), "true".into())].into())
        },
        // The namespace is deleted.
        |world| world.seen.claims.values_mut().for_each(|claim| claim.deleting = true),
    ];
    for release in releases {
        let mut world = start.clone();
        release(&mut world);
        world.step();
        assert!(world.log[2..].starts_with(&["guard Cluster false".into(), "guard Storage false".into()]));
        assert_eq!(reason(&world, "Deletable"), None);
    }
}

#[test]
fn adopted_volumes_and_pools_that_left_the_spec_are_found_without_a_status() {
    let mut world = World::ready();
    (0..4).for_each(|id| world.kill(Daemon::osd(id)));
    world.seen.sets.clear();
    world.seen.pods.clear();
    world.objects.clear();
    world.seen.storage.status = None;
    (world.edit().pools, world.edit().filesystem) = (Vec::new(), None);
    for claim in world.seen.claims.values_mut() {
        (claim.adopt, claim.osd_uuid, claim.fsid) = (true, String::new(), String::new());
    }
    with_every_crash(&world, |world| {
        assert!(world.seen.claims.iter().all(|(id, claim)| claim.osd_uuid == world.ceph.osds[id].uuid));
        assert_eq!((world.ceph.osds.len(), world.status().storage_classes.len()), (4, 2));
    });
}

#[test]
fn no_file_system_is_created_in_pools_that_hold_one() {
    let mut world = World::ready();
    world.ceph.filesystems.clear();
    world.ceph.pools.get_mut("fs-metadata").unwrap().has_filesystem = true;
    world.run_until("FilesystemMissing");
    assert!(!world.log.contains(&"fs new".into()));
}

#[test]
fn memory_targets_follow_the_resources() {
    for (resources, osd_mib, mds_mib) in [
        (Value::Null, 896, 409),
        (json!({"requests": {"memory": "5Gi"}}), 5120, 4096),
        (json!({"limits": {"memory": "5Gi"}}), 4096, 2560),
        (json!({"requests": {"memory": "5Gi"}, "limits": {"memory": "5Gi"}}), 4096, 2560),
    ] {
        let mut world = World::new();
        world.edit().osds.resources = serde_json::from_value(resources.clone()).unwrap();
        world.edit().mds.resources = serde_json::from_value(resources).unwrap();
        world.run_until("Ready");
        let mib = |name: &str| {
            let last = template(&world, name)["spec"]["containers"][0]["args"].as_array()?.last()?;
            Some(last.as_str()?.split_once('=')?.1.parse::<u64>().ok()? >> 20)
        };
        assert_eq!((mib("s-osd-0"), mib("s-mds-a")), (Some(osd_mib), Some(mds_mib)));
    }
}

#[test]
fn a_pod_template_restarts_only_its_kind() {
    let mut world = World::ready();
    let additions = json!({"labels": {"a": "b", label::INSTANCE: "x"}, "annotations": {"c": "d"}, "placement": {"priorityClassName": "high"}});
    world.edit().mds.pod_template = serde_json::from_value(additions).unwrap();
    world.run_until("Ready");
    assert!(world.log.iter().all(|it| it.contains("mds")), "{:?}", world.log);
    let (metadata, spec) = (&template(&world, "s-mds-a")["metadata"], &template(&world, "s-mds-a")["spec"]);
    let found = [
        &metadata["labels"]["a"],
        &metadata["labels"][label::INSTANCE],
        &metadata["annotations"]["c"],
        &spec["priorityClassName"],
    ];
    assert_eq!(found, ["b", "mds-a", "d", "high"]);
}

#[test]
fn the_spec_overrides_the_defaults_of_the_storage_classes() {
    let mut world = World::ready();
    world.edit().csi =
        serde_json::from_value(json!({"retainVolumes": true, "rbdParameters": {"imageFeatures": "x"}}))
            .unwrap();
    world.run_until("Ready");
    let class = &world.objects[&(ObjectKind::StorageClass, "-s-rbd".into())];
    assert_eq!([&class["reclaimPolicy"], &class["parameters"]["imageFeatures"]], ["Retain", "x"]);
    world.edit().csi.rbd_parameters.insert("pool".into(), "other".into());
    world.run_until("InvalidSpec");
}

#[test]
fn only_unchanged_caps_of_earlier_operators_are_extended() {
    let mut world = World::ready();
    for (entity, mon) in [("client.csi-rbd-rbd", "profile rbd"), ("client.csi-cephfs-fs", "allow r")] {
        world.ceph.keys.get_mut(entity).unwrap().caps.insert("mon".into(), mon.into());
    }
    world.run_until("Ready");
    assert_eq!(world.log, ["auth caps"]);
    assert_eq!(
        world.ceph.keys["client.csi-rbd-rbd"].caps["mon"],
        r#"profile rbd, allow command "osd blocklist""#
    );
}

/// If this fails, an upgrade of the operator restarts these daemons. The hashes are those that the first released
/// operator computes if its start script is `old`.
#[test]
fn pods_of_earlier_operators_keep_running() {
    let mut world = World::ready();
    world.seen.claims.get_mut(&0).unwrap().osd_uuid = "u".into();
    world.ceph.osds.get_mut(&0).unwrap().uuid = "u".into();
    for (kind, revision) in [
        (DaemonKind::Mgr, "0ea123431e07"),
        (DaemonKind::Osd, "3623d18a57c4"),
        (DaemonKind::Mds, "201eb8bcfba8"),
    ] {
        let daemon = Daemon { kind, index: 0 };
        let pod = world.seen.pods.get_mut(&daemon).unwrap();
        (pod.script, pod.revision) = ("old".into(), revision.into());
        world.seen.sets.get_mut(&daemon).unwrap().revision = revision.into();
        world.objects.remove(&(ObjectKind::StatefulSet, daemon.object_name("s")));
    }
    world.run_until("Ready");
    assert_eq!(world.log, ["mgr-a", "osd-0", "mds-a"].map(|it| format!("apply StatefulSet s-{it}")));
}

fn names(world: &World, kind: ObjectKind) -> Vec<&str> {
    world.objects.keys().filter(|it| it.0 == kind).map(|it| it.1.as_str()).collect()
}

#[test]
fn metrics_policies_and_snapshot_classes_come_and_go_without_a_restart_of_osds() {
    let mut world = World::ready();
    for is_on in [true, false] {
        let spec = world.edit();
        (spec.metrics, spec.network.policies, spec.csi.snapshot_classes) = (is_on, is_on, is_on);
        with_every_crash(&world, |world| {
            assert_eq!(world.ceph.modules.contains("prometheus"), is_on);
            assert_eq!(template(world, "s-mgr-a")["spec"]["containers"][0]["ports"].is_array(), is_on);
            for kind in [ObjectKind::NetworkPolicy, ObjectKind::SnapshotClass] {
                assert_eq!(names(world, kind).len(), if is_on { 2 } else { 0 }, "{kind:?}");
            }
            assert!(!world.log.iter().any(|it| it.starts_with("evict s-osd")), "{:?}", world.log);
        });
        world.run_until("Ready");
        world.log.clear();
    }
    world.ceph.modules.insert("prometheus".into());
    world.run_until("Ready");
    assert!(world.log.is_empty(), "an administrator's module stays: {:?}", world.log);
}

#[test]
fn a_deleted_pool_loses_its_key_secret_and_class() {
    let mut world = World::ready();
    world.edit().pools.clear();
    world.run_until("Ready");
    assert!(world.log.is_empty(), "the pool still exists: {:?}", world.log);
    world.ceph.pools.remove("rbd");
    with_every_crash(&world, |world| {
        assert!(!world.ceph.keys.contains_key("client.csi-rbd-rbd"));
        assert!(!names(world, ObjectKind::Secret).contains(&"s-csi-rbd"));
        assert_eq!(names(world, ObjectKind::StorageClass), ["-s-fs"]);
    });
}

#[test]
fn no_osd_is_stored_on_its_own_cluster() {
    let mut world = World::ready();
    let claim = world.seen.claims.get_mut(&0).unwrap();
    (claim.class, claim.has_usable_class) = (Some("disks".into()), true);
    world.edit().osds.count = 5;
    world.step();
    assert_eq!(world.objects[&(ObjectKind::Claim, "s-osd-4".into())]["spec"]["storageClassName"], "disks");
    for (is_circular, reason, osds) in
        [(true, "VolumeRefused", 4), (false, "Ready", 5), (true, "CircularStorage", 5)]
    {
        world.seen.claims.get_mut(&4).unwrap().is_circular = is_circular;
        world.run_until(reason);
        assert_eq!(world.ceph.osds.values().filter(|it| it.up).count(), osds);
    }
}

#[test]
fn a_class_names_other_drivers_and_namespaces_only_if_the_chart_allows_it() {
    let mut start = World::ready();
    start.edit().csi.rbd_driver = "rook-ceph.rbd.csi.ceph.com".into();
    start.run_until("Ready");
    for csi in [
        json!({"rbdDriver": "other"}),
        json!({"cephfsDriver": "other", "snapshotClasses": true, "storageClasses": false}),
        json!({"rbdParameters": {"csi.storage.k8s.io/node-publish-secret-namespace": "other"}}),
        json!({"cephfsParameters": {"csiProvisionerSecretNamespace": "other"}}),
    ] {
        let mut world = start.clone();
        let is_named =
            |world: &World| world.objects.values().any(|it| it.to_string().contains(r#":"other""#));
        world.edit().csi = serde_json::from_value(csi).unwrap();
        world.run_until("ClassForbidden");
        assert!(!is_named(&world));
        assert_eq!(world.seen.storage_classes.len(), if world.edit().csi.storage_classes { 2 } else { 0 });
        world.seen.class_policy =
            ClassPolicy { drivers: vec!["other".into()], secret_namespaces: vec!["other".into()] };
        world.run_until("Ready");
        // An existing class stays, also for a new CephStorage, but cannot be changed.
        (world.seen.class_policy, world.seen.storage.status) = (ClassPolicy::default(), None);
        world.run_until("Ready");
        world.edit().csi.retain_volumes = true;
        world.run_until("ClassForbidden");
        assert!(is_named(&world));
    }
}

#[test]
fn causes_outside_of_the_spec_are_named() {
    let mut world = World::ready();
    let pool = world.ceph.pools.get_mut("fs-data").unwrap();
    (pool.rule, pool.is_full) = ("ssd".into(), true);
    world.seen.pods.get_mut(&Daemon::osd(0)).unwrap().memory_limit_bytes = Some(512 << 20);
    world.ceph.flags.insert("noup".into());
    world.ceph.osds.get_mut(&1).unwrap().up = false;
    world.run_until("PoolFull");
    let osds = &world.status().osds;
    assert!(osds[0].message.contains("LimitRange") && osds[1].message.contains("noup"), "{osds:?}");
}

#[test]
fn a_new_storage_owns_orphaned_daemons_without_a_restart() {
    let mut world = World::ready();
    (world.seen.storage.metadata.uid, world.seen.storage.status) = (Some("new".into()), None);
    world.seen.sets.values_mut().for_each(|set| set.needs_owner = true);
    let before = format!("{:?}", world.seen.pods);
    world.run_until("Ready");
    assert!(world.seen.sets.values().all(|set| !set.needs_owner));
    assert_eq!(format!("{:?}", world.seen.pods), before);
}

#[test]
fn hibernation_leaves_the_pod_that_keeps_a_deleted_pvc() {
    let mut world = World::ready();
    world.seen.claims.get_mut(&2).unwrap().deleting = true;
    world.seen.cluster.hibernated = true;
    (0..3).for_each(|_| world.step());
    assert_eq!(Vec::from_iter(world.seen.sets.keys()), [&Daemon::osd(2)]);
    assert!(world.status().condition("Ready").unwrap().message.contains("osd.2 is not stopped"));
}

#[test]
fn the_default_priority_class_comes_and_goes_without_a_restart() {
    let mut world = World::ready();
    for class in ["high", ""] {
        world.seen.default_priority_class = Some(class.to_owned()).filter(|it| !it.is_empty());
        world.run_until("Ready");
        assert!(world.seen.sets.values().all(|set| set.priority_class == class));
        assert!(world.log.iter().all(|it| it.starts_with("apply StatefulSet")), "{:?}", world.log);
    }
    world.seen.default_priority_class = Some("high".into());
    world.edit().placement.priority_class_name = Some("own".into());
    world.run_until("Ready");
    assert!(world.seen.sets.values().all(|set| set.priority_class == "own"));
}

//! Runs the planner against a model. `tests/k8s` has the same scenarios with real Ceph daemons.
#![cfg(test)]

mod day_two;
mod disks;
mod driver;
mod portable;
mod scheduler;
mod topology;
mod world;

use std::collections::BTreeMap;

use moncluster_api::Moment;
use moncluster_api::storage::{CephStorageSpec, FailureDomain, OsdState, PgStatus};
use moncluster_storage::{Action, Ceph, Daemon, ObjectKind, plan};
use serde_json::Value;

use crate::world::World;

/// Runs to Ready without a crash, and then with a crash before each change.
fn with_every_crash(start: &World, check: impl Fn(&World)) -> World {
    let run = |crash_at| {
        let mut world = start.clone();
        world.crash_at = crash_at;
        world.run_until("Ready");
        check(&world);
        world
    };
    let plain = run(None);
    for at in 0..plain.log.len() {
        run(Some(at));
    }
    plain
}

#[test]
fn creation_survives_a_crash_at_every_step() {
    with_every_crash(&World::new(), |world| {
        assert_eq!((world.ceph.osds.len(), world.seen.claims.len(), world.ceph.pools.len()), (4, 4, 3));
        assert_eq!(world.status().storage_classes.len(), 2);
        assert_eq!(world.objects[&(ObjectKind::Secret, "s-osd-0".into())]["stringData"]["mkfs"], "never");
    });
}

#[test]
fn an_upgrade_follows_the_order_of_ceph() {
    let mut world = World::ready();
    world.edit().image.tag = Some("20.2.4".into());
    world.run_until("ImageRefused");
    (world.ceph.mon_release, world.ceph.ciphers.allows_aes256k) = (20, true);
    world.log.clear();
    let world = with_every_crash(&world, |world| {
        assert!(world.ceph.ciphers.service_aes256k);
        assert!(world.ceph.keys.iter().all(|(name, key)| key.is_aes256k != name.starts_with("client.")));
    });
    let steps =
        world.log.iter().filter_map(|it| it.strip_prefix("evict s-").or_else(|| it.strip_prefix("osd ")));
    let order = "mgr-b-0 mgr-a-0 osd-0-0 osd-1-0 osd-2-0 mds-b-0 mds-a-0";
    assert_eq!(steps.collect::<Vec<_>>().join(" "), format!("{order} {order} require-osd-release"));
    // Ceph 18 cannot authenticate a peer with a new key, so the keys get a second round.
    let first = |entry: &str| world.log.iter().position(|it| it == entry).unwrap();
    assert!(first("evict s-mds-a-0") < first("auth rotate"));
}

#[test]
fn a_removed_osd_is_replaced_first_and_keeps_its_volume() {
    let mut world = World::ready();
    world.request_removal(1);
    with_every_crash(&world, |world| {
        assert_eq!(world.ceph.osds.keys().copied().collect::<Vec<_>>(), [0, 2, 3, 4]);
        assert_eq!(world.status().osd(1).unwrap().state, OsdState::Removed);
    });
}

#[test]
fn a_removal_waits_for_enough_failure_domains_and_can_be_cancelled() {
    let mut world = World::ready();
    world.edit().osds.count = 3;
    world.request_removal(1);
    world.run_until("RemovalBlocked");
    assert!(world.log.is_empty());
    world.request_removal(3);
    world.step();
    assert_eq!(world.ceph.osds[&3].crush_weight, 0.0);
    world.seen.storage.metadata.annotations = None;
    world.edit().osds.count = 4;
    with_every_crash(&world, |world| assert!(world.ceph.osds[&3].crush_weight > 0.0));
}

#[test]
fn every_typo_keeps_the_daemons_up_and_can_be_taken_back() {
    type Typo = fn(&mut CephStorageSpec);
    let typos: [(&str, Typo); 13] = [
        ("InvalidSpec", |spec| spec.osds.resources = serde_yaml::from_str("limits: {memory: 1Gi}").unwrap()),
        ("UnknownOsd", |spec| spec.osds.stopped = vec![9]),
        ("ImageRefused", |spec| spec.image.tag = Some("typo".into())),
        ("ImageRefused", |spec| spec.image.tag = Some("16.2.15".into())),
        ("RolledBack", |spec| spec.placement.priority_class_name = Some("typo".into())),
        ("RolledBack", |spec| spec.osds.resources = serde_yaml::from_str("limits: {typo: '1'}").unwrap()),
        ("InvalidSpec", |spec| spec.config = [("mkfs".into(), "1".into())].into()),
        ("TooManyOsds", |spec| spec.osds.count = 2),
        ("Creating", |spec| (spec.osds.count, spec.osds.storage_class_name) = (6, Some("typo".into()))),
        ("TooFewFailureDomains", |spec| spec.pools[0].replicas = 4),
        ("TooFewFailureDomains", |spec| spec.failure_domain = FailureDomain::Zone),
        ("FilesystemExists", |spec| spec.filesystem.as_mut().unwrap().name = "typo".into()),
        ("Ready", |spec| (spec.pools, spec.filesystem) = (Vec::new(), None)),
    ];
    let start = World::ready();
    for (reason, typo) in typos {
        let mut world = start.clone();
        typo(world.edit());
        world.run_until(reason);
        assert!(start.seen.pods.keys().all(|daemon| world.seen.pods[daemon].ready), "{reason}");
        assert_eq!(world.ceph.pools, start.ceph.pools);
        let is_final = ["InvalidSpec", "RolledBack", "FilesystemExists"].contains(&reason);
        assert_eq!(world.status().condition("Stalled").is_some(), is_final, "{reason}");
        *world.edit() = start.seen.storage.spec.clone();
        world.run_until("Ready");
        assert!(world.objects.keys().eq(start.objects.keys()), "{reason}");
    }
}

#[test]
fn a_drain_takes_one_failure_domain_and_the_next_waits_for_clean_pgs() {
    let mut world = World::ready();
    world.seen.nodes.values_mut().for_each(|node| node.cordoned = true);
    assert!(world.evict(Daemon::osd(0)) && !world.evict(Daemon::osd(3)));
    world.step();
    assert!(!world.evict(Daemon::osd(1)) && world.evict(Daemon::osd(3)));
    world.step();
    world.seen.nodes.get_mut("n0").unwrap().cordoned = false;
    world.step();
    assert!(world.ceph.osds.values().all(|osd| osd.up) && !world.evict(Daemon::osd(1)));
    world.run_until("Ready");
    assert!(world.evict(Daemon::osd(1)));
}

#[test]
fn a_lost_osd_is_replaced_but_not_purged() {
    let mut world = World::ready();
    world.seen.claims.remove(&1);
    world.seen.sets.remove(&Daemon::osd(1));
    world.kill(Daemon::osd(1));
    world.run_until("OsdLost");
    assert!(world.ceph.osds.contains_key(&1) && world.ceph.osds[&4].up);
    world.request_removal(1);
    world.run_until("Ready");
    assert_eq!(world.status().osd(1), None);
}

#[test]
fn the_status_advises_nothing_that_destroys_intact_data() {
    let mut world = World::ready();
    world.seen.claims.get_mut(&2).unwrap().deleting = true;
    let owner = world.ceph.osds[&0].uuid.clone();
    for (uuid, advice) in
        [("foreign", "zap it (PVC s-osd-1 on node"), (&owner, "of osd.0, so do not wipe it")]
    {
        let pod = world.seen.pods.get_mut(&Daemon::osd(1)).unwrap();
        (pod.ready, pod.exit) = (false, Some((78, format!("another OSD, {uuid}: zap it"))));
        let status = plan(&world.seen).status;
        let message = |id| status.osd(id).unwrap().message.clone();
        assert!(message(1).contains(advice), "{}", message(1));
        assert!(message(2).contains("Retain") && !message(2).contains("remove"), "{}", message(2));
    }
}

#[test]
fn a_removal_request_with_another_uuid_is_reported_and_changes_nothing() {
    let mut world = World::ready();
    world.request_removal(1);
    let requests = world.seen.storage.metadata.annotations.as_mut().unwrap();
    requests.values_mut().for_each(|uuid| uuid.clone_from(&world.ceph.osds[&2].uuid));
    world.run_until("Ready");
    assert!(world.log.is_empty() && world.status().osd(1).unwrap().message.contains("another UUID"));
}

#[test]
fn a_finished_removal_is_not_reported_for_the_next_osd_with_that_id() {
    let mut world = World::ready();
    world.request_removal(1);
    world.run_until("Ready");
    world.seen.claims.remove(&1);
    world.run_until("Ready");
    world.edit().osds.count += 1;
    world.run_until("Ready");
    let osd = world.status().osd(1).unwrap();
    assert_eq!((osd.state, osd.message.as_str()), (OsdState::Up, ""));
}

#[test]
fn an_osd_keeps_running_while_its_pvc_lacks_the_uuid() {
    let mut world = World::ready();
    let uuid = std::mem::take(&mut world.seen.claims.get_mut(&1).unwrap().osd_uuid);
    world.run_until("VolumeRefused");
    world.seen.claims.get_mut(&1).unwrap().osd_uuid = uuid;
    world.run_until("Ready");
    assert_eq!(world.log, [""; 0]);
}

#[test]
fn only_the_oldest_storage_of_a_cluster_acts() {
    let mut world = World::new();
    let created = |seconds, name: &str| (Moment::from_unix_seconds(seconds), name.to_owned());
    world.seen.storages = vec![created(3, "a"), created(2, "s"), created(1, "z")];
    world.run_until("Conflict");
    assert!(world.log.is_empty());
    world.seen.storages.pop();
    world.run_until("Ready");
}

#[test]
fn after_a_restore_the_maps_of_each_osd_are_imported_once_before_the_daemons_start() {
    let mut start = World::ready();
    start.ceph.checks = ["OSDMAP_RESTORE_PAUSED".into()].into();
    for crash_at in (0..24).step_by(3) {
        let mut world = start.clone();
        world.crash_at = Some(crash_at);
        world.run_until("RestorePaused");
        let imports = |log: &[String]| log.iter().filter(|it| *it == "apply Pod s-import-maps").count();
        let first_start = world.log.iter().position(|it| it.starts_with("apply StatefulSet")).unwrap();
        // The import from osd.1 fails.
        assert_eq!((imports(&world.log[..first_start]), imports(&world.log)), (4, 4));
        assert!(world.ceph.osds.values().all(|osd| osd.up));
        world.ceph.checks.clear();
        world.run_until("Ready");
        assert!(world.status().imported_osds.is_empty());
    }
}

#[test]
fn without_monitors_only_the_budget_is_closed() {
    let mut world = World::ready();
    world.seen.ceph = Err("no quorum".into());
    let actions: Vec<_> = plan(&world.seen).tasks.into_iter().flat_map(|task| task.actions).collect();
    let [Action::Apply { kind: ObjectKind::Budget, manifest }] = &actions[..] else { panic!("{actions:?}") };
    assert_eq!(manifest["spec"]["minAvailable"], 4);
}

#[test]
fn recorded_outputs_parse_and_a_missing_one_is_an_error() {
    let recorded: Value = serde_json::from_str(include_str!("../../testdata/outputs.json")).unwrap();
    let outputs = Ceph::COMMANDS.map(|command| recorded[command].clone());
    let ceph = Ceph::parse(&outputs, BTreeMap::new()).unwrap();
    assert_eq!(ceph.pgs, PgStatus { total: 16, active: 16, clean: 16 });
    assert!(ceph.osds[&1].location.iter().map(|it| &it.name).eq(["n1", "z1", "default"]));
    assert!(ceph.daemons.iter().filter(|(_, it)| it.active).map(|(name, _)| name).eq(["mds.a", "mgr.b"]));
    assert!(ceph.pools.values().all(|pool| pool.has_filesystem && !pool.is_full));
    let mut remapped = outputs.clone();
    remapped[0]["pgmap"]["pgs_by_state"][0]["state_name"] = "active+clean+remapped".into();
    assert_eq!(Ceph::parse(&remapped, BTreeMap::new()).unwrap().pgs.clean, 0);
    for index in 0..outputs.len() {
        let mut broken = outputs.clone();
        broken[index] = Value::Null;
        assert!(Ceph::parse(&broken, BTreeMap::new()).is_err(), "{}", Ceph::COMMANDS[index]);
    }
}

/// The compiler does not check the pod specs, which are JSON.
#[test]
fn stateful_sets_have_only_fields_of_the_api() {
    let world = World::ready();
    let sets: Vec<_> =
        world.objects.iter().filter(|((kind, _), _)| *kind == ObjectKind::StatefulSet).collect();
    assert!(sets.len() >= 5);
    for (_, set) in sets {
        let typed: k8s_openapi::api::apps::v1::StatefulSet = serde_json::from_value(set.clone()).unwrap();
        assert_eq!(serde_json::json!(typed), *set);
    }
}

#[test]
fn an_osd_of_a_drained_node_has_noout_until_it_is_up_or_for_half_an_hour() {
    let mut drained = World::ready();
    drained.seen.nodes.values_mut().for_each(|node| node.cordoned = true);
    drained.ceph.osds.get_mut(&3).unwrap().noout = true;
    [0, 3].into_iter().for_each(|id| drained.kill(Daemon::osd(id)));
    let flagged =
        |world: &World| Vec::from_iter(world.ceph.osds.iter().filter(|it| it.1.noout).map(|it| *it.0));
    (0..170).for_each(|_| drained.step());
    assert_eq!(flagged(&drained), [0, 3]);
    let mut lost = drained.clone();
    (0..20).for_each(|_| lost.step());
    drained.seen.nodes.values_mut().for_each(|node| node.cordoned = false);
    drained.run_until("Ready");
    assert_eq!([flagged(&lost), flagged(&drained)], [[3], [3]], "the administrator's flag stays");
    assert_eq!(drained.status().osd(0).unwrap().noout_since, None);
}

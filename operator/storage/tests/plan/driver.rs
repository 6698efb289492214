//! The condition CsiReady.

use std::time::Duration;

use moncluster_storage::{ClientVolume, CsiFacts, PendingClaim};

use crate::world::World;

fn report(world: &mut World, facts: Option<Result<CsiFacts, String>>) -> String {
    world.seen.csi = facts;
    world.step();
    assert_eq!(world.status().condition("Ready").unwrap().reason, "Ready");
    let it = world.status().condition("CsiReady").unwrap();
    format!("{} {}: {}", it.status, it.reason, it.message)
}

#[test]
fn the_status_says_why_a_pvc_gets_no_volume() {
    let (world, mut facts) = (&mut World::ready(), CsiFacts::default());
    facts.drivers.insert("cephfs.csi.ceph.com".into());
    assert!(report(world, Some(Ok(facts.clone()))).starts_with("False DriverNotNeeded: no node runs rbd"));
    let classes = world.status().storage_classes.clone();
    for (part, reason) in [("cephfs", "DriverNotNeeded"), ("rbd", "DriverMissing")] {
        let has_driver =
            |name: &&String| world.seen.storage_classes[*name]["provisioner"].to_string().contains(part);
        let class = classes.iter().find(has_driver).unwrap().clone();
        world.seen.client_volumes = vec![ClientVolume { class, ..ClientVolume::default() }];
        assert!(report(world, Some(Ok(facts.clone()))).contains(reason), "{part}");
    }
    let missing = report(world, Some(Ok(facts.clone())));
    assert!(missing.starts_with("False DriverMissing: no node runs rbd.csi.ceph.com: set"), "{missing}");
    assert_eq!(report(world, None), missing, "a new operator has not looked yet");

    facts.drivers.insert("rbd.csi.ceph.com".into());
    let claim = PendingClaim {
        namespace: "app".into(),
        name: "data".into(),
        uid: String::new(),
        created: world.seen.now,
        warning: Some("quota".into()),
    };
    facts.pending =
        [(world.status().storage_classes[0].clone(), claim.clone()), ("other".into(), claim)].into();
    assert!(report(world, Some(Ok(facts.clone()))).starts_with("True"), "the PVC is new");
    world.seen.now = world.seen.now.after(Duration::from_secs(30));
    assert_eq!(report(world, Some(Ok(facts.clone()))), "False ClaimPending: PVC app/data is Pending: quota");
    world.seen.cluster.monitor_list_error = Some("why".into());
    assert!(report(world, Some(Ok(facts))).starts_with("False MonitorListOutdated: why; PVC"));
    assert_eq!(report(world, Some(Err("forbidden".into()))), "Unknown NotChecked: forbidden");

    world.edit().csi.storage_classes = false;
    world.step();
    world.step();
    assert!(world.status().condition("CsiReady").is_none());
}

#[test]
fn a_driver_whose_monitor_list_nobody_updates_is_reported() {
    let (world, mut facts) = (&mut World::ready(), CsiFacts::default());
    let (namespace, name) = ("ceph".to_owned(), world.seen.storage.metadata.name.clone().unwrap());
    world.seen.storage.metadata.namespace = Some(namespace.clone());
    world.run_until("Ready");
    facts.mounted_config_maps.insert(namespace.clone(), ["other".into()].into());
    assert!(report(world, Some(Ok(facts.clone()))).starts_with("False DriverNotNeeded"));
    facts.drivers = ["cephfs.csi.ceph.com".into(), "rbd.csi.ceph.com".into()].into();
    assert!(report(world, Some(Ok(facts.clone()))).starts_with("False MonitorListUnmanaged"));
    facts.mounted_config_maps.insert(namespace, [format!("{name}-csi-config")].into());
    assert!(report(world, Some(Ok(facts))).starts_with("True"));
}

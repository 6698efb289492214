//! A model of the CRUSH hierarchy, and node labels that do not form a tree.

use moncluster_api::storage::FailureDomain;
use moncluster_storage::{Bucket, Ceph, VolumeFact};
use serde_json::{Value, json};

use crate::with_every_crash;
use crate::world::World;

/// Creates the buckets of a location up to the first that exists, as Ceph does. Returns the resulting location.
pub(crate) fn create_buckets(ceph: &mut Ceph, args: &Value) -> Option<Vec<Bucket>> {
    let (lowest, above) = args.as_array()?.split_first()?;
    let (kind, name) = lowest.as_str()?.split_once('=')?;
    if !ceph.buckets.contains_key(name) {
        let mut location = create_buckets(ceph, &json!(above)).unwrap_or_default();
        location.insert(0, Bucket { kind: kind.into(), name: name.into() });
        ceph.buckets.insert(name.into(), location);
    }
    assert_eq!(ceph.buckets[name][0].kind, kind, "the type of {name}");
    ceph.buckets.get(name).cloned()
}

pub(crate) fn move_bucket(ceph: &mut Ceph, name: &str, args: &Value) {
    let above = create_buckets(ceph, args).unwrap();
    for location in ceph.buckets.values_mut().chain(ceph.osds.values_mut().map(|it| &mut it.location)) {
        if let Some(index) = location.iter().position(|it| it.name == name) {
            location.splice(index + 1.., above.clone());
        }
    }
}

/// Creates four nodes with an OSD each. Rack 01 is in two zones, and racks are named like zones.
fn labelled(is_portable: bool) -> World {
    let mut world = World::new();
    for (number, (zone, rack)) in
        [("default", "02"), ("01", "01"), ("02", "01"), ("02", "r2")].into_iter().enumerate()
    {
        let mut node = world.seen.nodes["n0"].clone();
        node.labels = [
            ("topology.kubernetes.io/zone".into(), zone.into()),
            ("topology.rook.io/rack".into(), rack.into()),
        ]
        .into();
        world.seen.nodes.insert(format!("n{number}"), node);
    }
    world.volume = Some(match is_portable {
        true => |id| VolumeFact {
            is_portable: true,
            nodes: Some(vec![format!("n{id}")]),
            ..VolumeFact::default()
        },
        false => |id| VolumeFact {
            is_portable: false,
            nodes: Some(vec![format!("n{id}")]),
            ..VolumeFact::default()
        },
    });
    world
}

fn check_zones(world: &World) {
    let zones = world.ceph.osds.values().map(|osd| osd.location.iter().find(|it| it.kind == "zone").unwrap());
    assert_eq!(
        zones.map(|it| it.name.trim_start_matches("zone-")).collect::<Vec<_>>(),
        ["default", "01", "02", "02"]
    );
}

#[test]
fn a_rack_name_in_two_zones_puts_no_osd_into_the_wrong_zone() {
    for is_portable in [false, true] {
        let mut world = labelled(is_portable);
        world.run_until("Ready");
        check_zones(&world);
        // An earlier operator has placed the host like this. That matters only once zones are the failure domain.
        let host = world.ceph.osds[&2].location[0].name.clone();
        move_bucket(&mut world.ceph, &host, &json!(["rack=01"]));
        world.log.clear();
        world.run_until("Ready");
        assert_eq!(world.log, [""; 0]);
        world.ceph.pools.values_mut().for_each(|pool| pool.rule = "moncluster-zone".into());
        world.edit().failure_domain = FailureDomain::Zone;
        let mut world = with_every_crash(&world, check_zones);

        world.edit().paused = true;
        move_bucket(&mut world.ceph, &host, &json!(["rack=01"]));
        world.step();
        assert_eq!(world.status().condition("Degraded").unwrap().reason, "SharedFailureDomain");
    }
}

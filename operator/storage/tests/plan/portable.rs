//! OSDs on volumes that move between nodes.

use std::collections::BTreeMap;

use moncluster_api::storage::FailureDomain;
use moncluster_storage::{Bucket, Daemon, DaemonKind, NodeFact, VolumeFact};
use serde_json::{Value, json};

use crate::with_every_crash;
use crate::world::World;

const ZONE: &str = "topology.kubernetes.io/zone";

fn portable(_: u32) -> VolumeFact {
    VolumeFact { is_portable: true, nodes: None, ..VolumeFact::default() }
}

/// Node N is in zone N % 3.
fn zonal(id: u32) -> VolumeFact {
    VolumeFact {
        is_portable: true,
        nodes: Some((id % 3..300).step_by(3).map(|number| format!("n{number}")).collect()),
        ..VolumeFact::default()
    }
}

fn mixed(id: u32) -> VolumeFact {
    if id < 2 {
        VolumeFact { is_portable: false, nodes: Some(vec![format!("n{id}")]), ..VolumeFact::default() }
    } else {
        portable(id)
    }
}

fn add_node(world: &mut World, number: usize) {
    let labels = [(ZONE.into(), format!("z{}", number % 3))].into();
    world.seen.nodes.insert(
        format!("n{number}"),
        NodeFact { ready: true, fits_osds: true, labels, ..NodeFact::default() },
    );
}

fn create(
    volume: fn(u32) -> VolumeFact,
    kind: FailureDomain,
    (nodes, osds): (usize, u32),
    seed: u64,
) -> World {
    let mut world = World::new();
    (0..nodes).for_each(|number| add_node(&mut world, number));
    (world.volume, world.seed, world.edit().osds.count) = (Some(volume), seed, osds);
    (world.edit().failure_domain, world.edit().filesystem) = (kind, None);
    world.run_until("Ready");
    world.log.clear();
    world
}

fn osds_on(world: &World, node: &str) -> Vec<Daemon> {
    let on_node = world
        .seen
        .pods
        .iter()
        .filter(|(it, pod)| it.kind == DaemonKind::Osd && pod.node.as_deref() == Some(node));
    on_node.map(|(daemon, _)| *daemon).collect()
}

/// Returns whether each node or zone has the OSDs of at most one CRUSH bucket of that type.
fn is_spread(world: &World) -> bool {
    let kind = world.seen.storage.spec.failure_domain;
    let mut buckets = BTreeMap::new();
    world.seen.nodes.iter().all(|(name, node)| {
        osds_on(world, name).iter().all(|osd| {
            let bucket = world.ceph.osds[&osd.index].location.iter().find(|it| it.kind == kind.as_str());
            let place = if kind == FailureDomain::Zone { &node.labels[ZONE] } else { name };
            bucket.is_none() || *buckets.entry(place).or_insert(bucket) == bucket
        })
    })
}

/// Steps until the condition holds, and checks the spread after each step.
#[track_caller]
fn step_until(world: &mut World, mut is_done: impl FnMut(&mut World) -> bool) {
    for _ in 0..100 {
        world.step();
        assert!(is_spread(world), "two replicas share a failure domain: {:?}", world.log);
        if is_done(world) {
            return;
        }
    }
    panic!("stuck: {:?}\n{:?}", world.status().condition("Ready"), world.log);
}

fn wait_ready(world: &mut World) {
    step_until(world, |world| world.status().condition("Ready").unwrap().reason == "Ready");
}

fn drain(world: &mut World, node: &str) {
    world.seen.nodes.get_mut(node).unwrap().cordoned = true;
    step_until(world, |world| osds_on(world, node).into_iter().filter(|osd| !world.evict(*osd)).count() == 0);
}

fn hibernate_and_wake(world: &mut World) {
    world.seen.cluster.hibernated = true;
    step_until(world, |world| world.seen.pods.is_empty());
    world.seen.cluster.hibernated = false;
}

fn has_moved_data(world: &World) -> bool {
    world.log.iter().any(|it| it.starts_with("osd crush"))
}

/// Drains, node replacements with and without a spare node, dead nodes and hibernations, in any order.
#[test]
fn no_change_of_nodes_moves_data_or_joins_two_replicas() {
    type Volume = fn(u32) -> VolumeFact;
    let (host, zone) = (FailureDomain::Host, FailureDomain::Zone);
    let kinds: [(Volume, _); 5] =
        [(portable, host), (zonal, host), (mixed, host), (portable, zone), (zonal, zone)];
    for seed in 0..15 {
        let (volume, kind) = kinds[seed % kinds.len()];
        let sizes = if kind == zone { [(3, 3), (6, 3), (5, 3)] } else { [(3, 3), (3, 6), (6, 5)] };
        let mut world = create(volume, kind, sizes[seed % sizes.len()], seed as u64);
        for _ in 0..6 {
            let index = world.choose(world.seen.nodes.len());
            let node = world.seen.nodes.keys().nth(index).unwrap().clone();
            let successor = node[1..].parse::<usize>().unwrap() + 6;
            let is_replaceable = volume(0).is_portable || successor >= 8;
            match world.choose(5) {
                0 => hibernate_and_wake(&mut world),
                event @ 1..=3 if is_replaceable => {
                    if event == 1 {
                        add_node(&mut world, successor);
                    }
                    match event {
                        3 => osds_on(&world, &node).into_iter().for_each(|osd| world.kill(osd)),
                        _ => drain(&mut world, &node),
                    }
                    world.seen.nodes.remove(&node);
                    world.step();
                    add_node(&mut world, successor);
                }
                _ => {
                    drain(&mut world, &node);
                    world.step();
                    world.step();
                    world.seen.nodes.get_mut(&node).unwrap().cordoned = false;
                }
            }
            wait_ready(&mut world);
            assert!(!has_moved_data(&world), "seed {seed}: {:?}", world.log);
        }
    }
}

/// Gives the running pods and the CRUSH map the form that earlier operators left: hosts named after nodes.
fn make_legacy(world: &mut World, nodes: [&str; 3]) {
    for (id, node) in (0..).zip(nodes) {
        let (daemon, bucket) =
            (Daemon::osd(id), |kind: &str, name: &str| Bucket { kind: kind.into(), name: name.into() });
        world.ceph.osds.get_mut(&id).unwrap().location =
            vec![bucket("host", node), bucket("root", "default")];
        let pod = world.seen.pods.get_mut(&daemon).unwrap();
        (pod.node, pod.crush_host, pod.spread, pod.osd_bytes) =
            (Some(node.into()), String::new(), String::new(), 0);
        world.seen.claims.get_mut(&id).unwrap().adjusted_bytes = None;
        world.seen.sets.get_mut(&daemon).unwrap().spread.clear();
        world.objects.retain(|(kind, name), _| {
            *name != daemon.object_name("s") || *kind != moncluster_storage::ObjectKind::StatefulSet
        });
        world.affinities.insert(daemon, Value::Null);
    }
}

#[test]
fn a_cluster_of_an_earlier_operator_is_protected_without_a_restart_or_data_movement() {
    let mut world = create(portable, FailureDomain::Host, (3, 3), 0);
    make_legacy(&mut world, ["n0", "n1", "n2"]);
    let mut world = with_every_crash(&world, |world| {
        assert!(
            !has_moved_data(world)
                && !world.log.iter().any(|it| it.starts_with("evict") || it.starts_with("delete"))
        );
    });
    drain(&mut world, "n0");
    world.run_until("OsdDown");
    assert!(is_spread(&world) && !has_moved_data(&world));
}

#[test]
fn osds_that_an_earlier_operator_joined_are_degraded_until_a_node_is_free() {
    let mut world = create(portable, FailureDomain::Host, (3, 3), 0);
    make_legacy(&mut world, ["n1", "n1", "n2"]);
    world.seen.nodes.get_mut("n0").unwrap().cordoned = true;
    world.run_until("TooFewFailureDomains");
    assert!(!has_moved_data(&world) && !world.evict(Daemon::osd(2)));
    world.seen.nodes.get_mut("n0").unwrap().cordoned = false;
    with_every_crash(&world, |world| assert!(is_spread(world) && osds_on(world, "n0").len() == 1));
}

#[test]
fn new_osds_that_start_on_one_node_are_spread_when_nodes_arrive() {
    for kind in [FailureDomain::Host, FailureDomain::Zone] {
        let mut world = World::new();
        world.seen.nodes.clear();
        add_node(&mut world, 0);
        world.volume = Some(portable);
        (world.edit().failure_domain, world.edit().osds.count) = (kind, 3);
        world.run_until("TooFewFailureDomains");
        (1..3).for_each(|number| add_node(&mut world, number));
        world.run_until("Ready");
        assert!(world.seen.nodes.keys().all(|node| osds_on(&world, node).len() == 1));
    }
}

#[test]
fn hosts_that_share_a_node_are_degraded_and_separated() {
    let mut world = create(portable, FailureDomain::Host, (3, 3), 0);
    let shared = world.seen.pods[&Daemon::osd(1)].node.clone();
    let free =
        std::mem::replace(&mut world.seen.pods.get_mut(&Daemon::osd(0)).unwrap().node, shared).unwrap();
    world.seen.nodes.get_mut(&free).unwrap().fits_osds = false;
    world.run_until("SharedFailureDomain");
    world.seen.nodes.get_mut(&free).unwrap().fits_osds = true;
    with_every_crash(&world, |world| assert!(is_spread(world) && !has_moved_data(world)));
}

#[test]
fn a_new_osd_joins_the_host_that_is_on_its_node_now() {
    let mut world = create(portable, FailureDomain::Host, (3, 3), 0);
    make_legacy(&mut world, ["n0", "n1", "n2"]);
    world.run_until("Ready");
    add_node(&mut world, 3);
    drain(&mut world, "n0");
    wait_ready(&mut world);
    world.seen.nodes.get_mut("n0").unwrap().cordoned = false;
    world.volume = Some(|id| VolumeFact {
        is_portable: false,
        nodes: Some(vec![format!("n{}", id % 2 * 3)]),
        ..VolumeFact::default()
    });
    world.edit().osds.count = 5;
    wait_ready(&mut world);
    let host = |id| &world.ceph.osds[&id].location[0].name;
    assert!(host(3) == "n0" && host(4) != "n0", "osd.3 is on n3 beside osd.0, and osd.4 on n0");
}

#[test]
fn a_local_disk_in_another_node_moves_no_data() {
    for (id, node, reason) in [
        (3, "n1", "SharedFailureDomain"),
        (2, "n1", "SharedFailureDomain"),
        (3, "n3", "Ready"),
        (2, "n3", "Ready"),
    ] {
        let mut world = World::ready();
        add_node(&mut world, 3);
        world.seen.nodes.get_mut("n3").unwrap().labels.clear();
        world.seen.claims.get_mut(&id).unwrap().volume.as_mut().unwrap().nodes = Some(vec![node.into()]);
        world.kill(Daemon::osd(id));
        world.run_until(reason);
        assert!(!has_moved_data(&world), "{:?}", world.log);
        let message = &world.status().condition("Ready").unwrap().message;
        assert_eq!(message.contains("ceph osd crush move"), reason != "Ready", "{message}");
    }
}

/// Six OSDs run on three of four nodes, and a drain of n0 ends after its first OSD.
fn interrupt_drain() -> World {
    let mut world = create(portable, FailureDomain::Host, (3, 6), 0);
    add_node(&mut world, 3);
    world.seen.nodes.get_mut("n0").unwrap().cordoned = true;
    assert!(world.evict(osds_on(&world, "n0")[0]));
    step_until(&mut world, |world| osds_on(world, "n3").len() == 1);
    world.seen.nodes.get_mut("n0").unwrap().cordoned = false;
    world.log.clear();
    world
}

#[test]
fn a_host_that_an_interrupted_drain_has_split_is_rejoined() {
    let mut world = with_every_crash(&interrupt_drain(), |world| assert_ne!(osds_on(world, "n3").len(), 1));
    drain(&mut world, "n1");
    wait_ready(&mut world);
    assert!(!has_moved_data(&world));
}

#[test]
fn a_host_that_fits_on_no_single_node_is_not_restarted_forever() {
    let mut world = interrupt_drain();
    let nodes: Vec<_> = world.seen.pods.iter().map(|(daemon, pod)| (*daemon, pod.node.clone())).collect();
    for _ in 0..60 {
        for (daemon, node) in &nodes {
            let term = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
            let required =
                json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}});
            world.affinities.insert(*daemon, json!({"nodeAffinity": required}));
        }
        world.step();
    }
    assert_eq!(world.log.iter().filter(|it| it.starts_with("evict")).count(), 2);
}

#[test]
fn a_split_from_before_an_upgrade_is_only_reported() {
    let mut world = interrupt_drain();
    world.seen.storage.status.as_mut().unwrap().osds.iter_mut().for_each(|it| it.rejoin_pod_uid = None);
    world.run_until("Ready");
    assert_eq!(world.status().osds.iter().filter(|it| it.message.contains("several nodes")).count(), 2);
}

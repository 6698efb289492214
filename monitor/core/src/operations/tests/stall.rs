//! The culprit of stalled I/O, among four hosts with an OSD each.

use mon_osdmap::{OsdId, OsdMap, PoolId};
use serde_json::{Value, json};

use super::stretch::{run_all, two_sites};
use crate::stall::{Diagnosis, Fault, Poll, Sample, diagnose, is_quiet};

fn op(description: &str, age: f64, state: &str, events: &[String]) -> Value {
    let events: Vec<_> = events.iter().map(|event| json!({"event": event})).collect();
    json!({"description": description, "age": age, "type_data": {"flag_point": state, "events": events}})
}

/// Returns a poll in which each PG has a write of 5 s that waits for the `lost` OSDs, and each OSD a replica write of this age.
fn poll(map: &OsdMap, lost: &[i32], replica_write_ages: [f64; 4], is_erasure: bool) -> Poll {
    let mut ops =
        replica_write_ages.map(|age| vec![op("osd_repop(client.4.0:1 1.0 e9/7)", age, "started", &[])]);
    for (seed, mapping) in map.placement().place_pool(PoolId(1)).into_iter().enumerate() {
        let (primary, replicas) = mapping.acting.split_first().unwrap();
        let replied = replicas.iter().filter(|id| lost.contains(id) == lost.contains(primary)).count();
        let mut events = vec![format!("waiting for subops from {},{}", replicas[0], replicas[1])];
        events.extend(vec!["sub_op_commit_rec".to_owned(); replied]);
        let write = match is_erasure {
            true => op(&format!("osd_op(client.4.0:2 1.{seed:x}s0 1:a:::o:head)"), 5.0, "started", &[]),
            false => op(
                &format!("osd_op(client.4.0:2 1.{seed:x} 1:a:::o:head)"),
                5.0,
                "waiting for sub ops",
                &events,
            ),
        };
        ops[*primary as usize].extend((replied < replicas.len()).then_some(write));
    }
    (0..).map(OsdId).zip(ops.map(|ops| Sample::parse(json!({"ops": ops}).to_string().as_bytes()))).collect()
}

fn culprit(map: &OsdMap, polls: &[Poll]) -> Option<(Fault, Vec<i32>)> {
    match diagnose(map, polls) {
        Diagnosis::Culprit(found) => Some((found.fault, found.osds.iter().map(|id| id.0).collect())),
        Diagnosis::NotStalled | Diagnosis::Unclear(_) => None,
    }
}

const QUICK: [f64; 4] = [0.01; 4];

#[test]
fn a_disk_is_blamed_only_if_it_alone_is_slow_in_all_polls_but_one() {
    let map = two_sites().services.osdmap().clone();
    let (slow, quick) = ([0.01, 0.1, 1.5, 0.0], QUICK);
    for (ages, is_blamed) in [
        (&[slow, slow, quick, slow][..], true),
        (&[slow, slow, slow], false),
        (&[slow, quick, quick, slow], false),
        (&[[0.01, 0.2, 1.5, 0.0]; 4], false),
        (&[[0.0, 0.0, 0.6, 0.0]; 4], false),
        (&[[0.0, 0.0, 4e9, 0.0]; 4], false),
        (&[[5.0; 4]; 4], false),
    ] {
        let polls: Vec<_> = ages.iter().map(|ages| poll(&map, &[], *ages, false)).collect();
        assert_eq!(culprit(&map, &polls), is_blamed.then(|| (Fault::Disk, vec![2])), "{ages:?}");
    }
}

#[test]
fn a_network_is_blamed_only_if_one_host_explains_every_stalled_request() {
    let map = two_sites().services.osdmap().clone();
    let blamed = |lost: &[i32], ages, is_erasure| culprit(&map, &vec![poll(&map, lost, ages, is_erasure); 4]);
    let primaries: Vec<_> = map.placement().place_pool(PoolId(1)).iter().map(|it| it.acting[0]).collect();
    for osd in 0..4 {
        let expected = primaries.contains(&osd).then(|| (Fault::ClusterNetwork, vec![osd]));
        assert_eq!(blamed(&[osd], QUICK, false), expected);
        assert!([None, expected].contains(&blamed(&[osd], QUICK, true)));
        assert_eq!(blamed(&[osd], [2.0; 4], false), None, "all disks are slow");
    }
    assert!((0..4).any(|osd| blamed(&[osd], QUICK, true).is_some()));
    assert!(matches!(diagnose(&map, &vec![poll(&map, &[0, 1], QUICK, false); 4]), Diagnosis::Unclear(_)));
}

#[test]
fn an_osd_that_only_the_monitor_does_not_reach_is_not_blamed() {
    let map = two_sites().services.osdmap().clone();
    for (sample, silent, lost, is_blamed) in [
        (Sample::NoHandshake, &[1][..], &[][..], true),
        (Sample::NoAnswer, &[1], &[1], true),
        (Sample::NoAnswer, &[1], &[], false),
        (Sample::NoHandshake, &[1, 2], &[1, 2], false),
    ] {
        let mut one = poll(&map, lost, QUICK, false);
        one.extend(silent.iter().map(|id| (OsdId(*id), sample.clone())));
        assert!(!is_quiet(&one));
        assert_eq!(
            culprit(&map, &vec![one; 4]),
            is_blamed.then(|| (Fault::Unresponsive, vec![1])),
            "{sample:?} {lost:?}"
        );
    }
    assert_eq!(diagnose(&map, &[poll(&map, &[], QUICK, false)]), Diagnosis::NotStalled);
    assert!(matches!(diagnose(&map, &[[(OsdId(0), Sample::parse(b""))].into()]), Diagnosis::Unclear(_)));
}

#[test]
fn an_osd_cannot_be_spared_at_min_size() {
    let mut world = two_sites();
    for (min_size, expected) in [("2", true), ("3", false)] {
        run_all(
            &mut world,
            &[json!({"prefix": "osd pool set", "pool": "data", "var": "min_size", "val": min_size})],
        );
        let map = world.services.osdmap();
        let found = diagnose(map, &vec![poll(map, &[2], [0.0, 0.0, 5.0, 0.0], false); 4]);
        assert!(matches!(found, Diagnosis::Culprit(it) if it.can_be_spared == expected));
    }
}

#[test]
fn an_unreachable_osd_is_not_blamed_if_another_replica_explains_the_stall() {
    let map = two_sites().services.osdmap().clone();
    let acting = map.placement().place_pool(PoolId(1))[0].acting.clone();
    let events = [format!("waiting for subops from {},{}", acting[1], acting[2]), "sub_op_commit_rec".into()];
    let write = op("osd_op(client.4.0:2 1.0 1:a:::o:head)", 5.0, "waiting for sub ops", &events);
    let mut one = poll(&map, &[], QUICK, false);
    one.insert(OsdId(acting[0]), Sample::parse(json!({"ops": [write]}).to_string().as_bytes()));
    one.insert(OsdId(acting[1]), Sample::NoAnswer);
    assert!(matches!(diagnose(&map, &vec![one; 4]), Diagnosis::Unclear(_)));
}

#[test]
fn a_stall_that_reaches_no_osd_is_reported() {
    for (command, expected) in [
        (json!({"prefix": "osd pause"}), "ceph osd unpause"),
        (json!({"prefix": "osd down", "ids": ["0", "1", "2"]}), "fewer than min_size"),
    ] {
        let mut world = two_sites();
        let quiet = poll(world.services.osdmap(), &[], QUICK, false);
        run_all(&mut world, &[command]);
        let found = diagnose(world.services.osdmap(), &[quiet]);
        assert!(matches!(&found, Diagnosis::Unclear(facts) if facts.contains(expected)), "{found:?}");
    }
}

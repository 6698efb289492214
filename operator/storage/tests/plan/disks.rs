//! Disks that were replaced, or that have another path.

use moncluster_api::storage::OsdState;
use moncluster_storage::{ClaimState, Daemon, UnboundVolume, plan};

use crate::with_every_crash;
use crate::world::World;

/// Makes the pod of an OSD exit at each start.
fn fail(world: &mut World, id: u32, code: i32, line: &str) {
    let pod = world.seen.pods.get_mut(&Daemon::osd(id)).unwrap();
    (pod.ready, pod.exit) = (false, Some((code, line.into())));
    world.ceph.osds.get_mut(&id).unwrap().up = false;
}

fn reserve(world: &mut World, name: &str, id: u32) {
    let volume = UnboundVolume { name: name.into(), reserved_for: Some(id), ..UnboundVolume::default() };
    world.seen.unbound_volumes.push(UnboundVolume { capacity_bytes: 10 << 30, ..volume });
}

fn commands(world: &World, id: u32) -> Vec<String> {
    world.status().osd(id).unwrap().remedies.last().unwrap().commands.clone()
}

/// No volume is free for a replacement, and the request for the removal of osd.1 is pending.
fn with_blocked_removal(code: i32) -> World {
    let mut world = World::ready();
    world.edit().osds.count = 3;
    fail(&mut world, 1, code, "no store");
    world.step();
    world.request_removal(1);
    world
}

#[test]
fn an_osd_on_a_blank_disk_is_purged_although_no_other_host_can_take_its_pgs() {
    let mut world = with_blocked_removal(79);
    let commands = commands(&world, 1);
    assert!(commands[0].ends_with("remove-osd 1 --wait") && commands[1].ends_with("delete pvc s-osd-1"));
    assert_eq!(commands[2], r#"kubectl patch pv pv1 -p '{"spec":{"claimRef":null}}'"#);
    (0..5).for_each(|_| world.step());
    assert_eq!(world.status().osd(1).unwrap().state, OsdState::Removed);
}

#[test]
fn an_osd_is_not_purged_while_its_disk_may_be_needed() {
    for code in [1, 78] {
        let mut world = with_blocked_removal(code);
        (0..5).for_each(|_| world.step());
        assert!(world.ceph.osds.contains_key(&1), "exit code {code}");
    }
    let doubts: [fn(&mut moncluster_storage::Ceph); 3] = [
        |ceph| ceph.pgs.active = 0,
        |ceph| ceph.mgr_available = false,
        |ceph| assert!(ceph.checks.insert("OBJECT_UNFOUND".into())),
    ];
    for doubt in doubts {
        let mut seen = with_blocked_removal(79).seen;
        doubt(seen.ceph.as_mut().unwrap());
        assert!(!format!("{:?}", plan(&seen).tasks).contains("purge"));
    }
}

#[test]
fn swapped_disks_are_recognized_and_given_back() {
    let mut world = World::ready();
    for (id, owner) in [(0, 3), (3, 0)] {
        let line = format!("the volume holds another OSD, {}", world.ceph.osds[&owner].uuid);
        fail(&mut world, id, 78, &line);
    }
    world.step();
    for (id, owner) in [(0, 3), (3, 0)] {
        assert!(world.status().osd(id).unwrap().message.contains("nothing is lost"));
        let [command] = &commands(&world, id)[..] else { panic!("{:?}", commands(&world, id)) };
        assert!(command.contains(&format!("pv pv{id} ")) && command.contains(&format!("s-osd-{owner}")));
        reserve(&mut world, &format!("pv{id}"), owner);
    }
    let before = world.ceph.osds.clone();
    with_every_crash(&world, |world| {
        assert!(world.ceph.osds.keys().eq(before.keys()), "an OSD was added");
        for (id, volume) in [(0, "pv3"), (3, "pv0")] {
            let claim = &world.seen.claims[&id];
            assert_eq!((claim.state, &claim.osd_uuid), (ClaimState::Booted, &before[&id].uuid));
            assert_eq!(claim.volume.as_ref().unwrap().name, volume);
        }
    });
}

#[test]
fn a_reserved_volume_stops_no_osd_and_deletes_no_volume() {
    let mut world = World::ready();
    reserve(&mut world, "other", 1);
    world.run_until("Ready");
    world.seen.claims.get_mut(&1).unwrap().volume.as_mut().unwrap().is_retained = false;
    fail(&mut world, 1, 1, "no device");
    world.run_until("VolumeRefused");
    assert!(world.log.iter().all(|it| !it.starts_with("delete")), "{:?}", world.log);
}

#[test]
fn a_refusal_by_an_earlier_start_script_is_checked_again() {
    let mut world = World::ready();
    fail(&mut world, 1, 78, "the volume has lost the OSD's store");
    world.seen.pods.get_mut(&Daemon::osd(1)).unwrap().script = "old".into();
    world.run_until("Ready");
    assert!(world.log.contains(&"delete Pod s-osd-1-0".into()));
}

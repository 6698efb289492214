//! Failure reports that mark an OSD down, and the maps that OSDs receive in response.

use mon_osdmap::OsdId;
use mon_types::id::{MapEpoch, Version};
use mon_types::message::osd::FailureFlags;
use mon_types::message::{
    MOSDAlive, MOSDBeacon, MOSDBoot, MOSDFailure, MRoute, Message, PaxosServiceMessage,
};
use serde_json::json;

use super::failover::{become_peon, forwards};
use super::harness::{World, addrs, fsid};
use super::health_checks::set;
use super::stretch::{boot, boot_message, two_sites};
use crate::event::SessionId;

const REFUSED: FailureFlags = FailureFlags(FailureFlags::FAILED.0 | FailureFlags::IMMEDIATE.0);

fn session(world: &mut World, osd: u64) -> SessionId {
    world.open_session(100 + osd, &format!("osd.{osd}"), "allow profile osd")
}

fn report(world: &World, target: i32, flags: FailureFlags) -> MOSDFailure {
    let (map, target) = (world.services.osdmap(), OsdId(target));
    let target_addrs = map.addrs(target).unwrap().client.clone();
    MOSDFailure {
        fsid: fsid(),
        target,
        target_addrs,
        epoch: map.epoch,
        flags,
        failed_for_secs: 30,
        ..Default::default()
    }
}

fn send_report(world: &mut World, by: u64, target: i32, flags: FailureFlags) {
    let session = session(world, by);
    world.client_send(session, 0, report(world, target, flags));
}

fn up(world: &World) -> Vec<i32> {
    (0..4).filter(|osd| world.services.osdmap().is_up(OsdId(*osd))).collect()
}

fn received_epochs(world: &mut World, session: SessionId) -> Vec<u32> {
    let epochs = world.take_replies(session).into_iter().flat_map(|envelope| match envelope.message {
        Message::OsdMap(maps) => maps.incremental_maps.into_keys(),
        other => panic!("unexpected {other:?}"),
    });
    epochs.collect()
}

#[test]
fn a_report_from_before_the_last_boot_does_not_count() {
    let mut world = two_sites();
    let late = report(&world, 3, REFUSED);
    send_report(&mut world, 0, 3, REFUSED);
    assert_eq!(up(&world), [0, 1, 2]);
    boot(&mut world, 3);
    let reporter = session(&mut world, 1);
    world.client_send(reporter, 0, late);
    assert_eq!(up(&world), [0, 1, 2, 3]);
}

#[test]
fn uncanceled_report_expires() {
    let mut world = two_sites();
    world.advance_secs(60);
    send_report(&mut world, 0, 3, FailureFlags::FAILED);
    world.advance_secs(700);
    send_report(&mut world, 1, 3, FailureFlags::FAILED);
    assert_eq!(up(&world), [0, 1, 2, 3]);
    send_report(&mut world, 2, 3, FailureFlags::FAILED);
    assert_eq!(up(&world), [0, 1, 2]);
}

#[test]
fn a_failure_from_before_the_monitor_started_counts_in_full() {
    let mut world = two_sites();
    set(&mut world, "osd_heartbeat_grace", "150");
    assert!(world.now.mono.as_secs() < 150);
    for by in [0, 1] {
        let reporter = session(&mut world, by);
        let old = MOSDFailure { failed_for_secs: 200, ..report(&world, 3, FailureFlags::FAILED) };
        world.client_send(reporter, 0, old);
    }
    assert_eq!(up(&world), [0, 1, 2]);
}

/// The OSD was laggy for 100 s. After a failure of 30 s, that adds 99 s or 1.6 s to the grace period of 20 s.
#[test]
fn the_grace_of_a_laggy_osd_decays_with_the_half_life() {
    for (half_life, stays_up) in [("3600", true), ("5", false)] {
        let mut world = two_sites();
        set(&mut world, "mon_osd_laggy_weight", "1");
        set(&mut world, "mon_osd_laggy_halflife", half_life);
        assert_eq!(world.run(&json!({"prefix": "osd down", "ids": ["3"]})).code, 0);
        world.advance_secs(100);
        let osd = session(&mut world, 3);
        let again = MOSDBoot { boot_epoch: MapEpoch(1), ..boot_message(&world, 3) };
        world.client_send(osd, 1, again);
        assert_eq!(world.services.osdmap().osd(OsdId(3)).unwrap().xinfo.laggy_interval, 100);
        world.advance_secs(60);
        for by in [0, 1] {
            send_report(&mut world, by, 3, FailureFlags::FAILED);
        }
        assert_eq!(up(&world).contains(&3), stays_up, "{half_life}");
    }
}

#[test]
fn a_leader_that_is_elected_again_still_knows_the_reports() {
    let mut world = two_sites();
    send_report(&mut world, 0, 3, FailureFlags::FAILED);
    world.lose_quorum();
    world.form_quorum();
    send_report(&mut world, 1, 3, FailureFlags::FAILED);
    assert_eq!(up(&world), [0, 1, 2]);
}

/// After a netsplit, the OSDs of the site that was marked down report the other site before they learn that.
#[test]
fn reports_of_osds_that_have_booted_since_do_not_count_after_an_election() {
    let mut world = two_sites();
    let late = [0, 1].map(|by| (world.open_session(by + 1, &format!("osd.{by}"), "allow profile osd"), by));
    let report = report(&world, 3, FailureFlags::FAILED);
    assert_eq!(world.run(&json!({"prefix": "osd down", "ids": ["0", "1"]})).code, 0);
    for (session, by) in late {
        world.client_send(session, 0, report.clone());
        boot(&mut world, by as i32);
    }
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(up(&world), [0, 1, 2, 3]);
}

#[test]
fn a_new_leader_is_sent_the_reports_that_were_not_canceled() {
    let mut world = two_sites();
    let reporter = session(&mut world, 0);
    for (target, flags) in [(2, FailureFlags::FAILED), (3, FailureFlags::FAILED), (2, FailureFlags(0))] {
        world.client_send(reporter, 0, report(&world, target, flags));
    }
    world.advance_secs(7);
    become_peon(&mut world);
    world.form_quorum();
    let again = forwards(&mut world).pop().unwrap().message.envelope().unwrap().message;
    assert_eq!(again, MOSDFailure { failed_for_secs: 37, ..report(&world, 3, FailureFlags::FAILED) }.into());
    // As a peon it has dropped the reports that it counted as the leader.
    world.view.is_leader = true;
    world.form_quorum();
    send_report(&mut world, 1, 2, FailureFlags::FAILED);
    send_report(&mut world, 1, 3, FailureFlags::FAILED);
    assert_eq!(up(&world), [0, 1, 2]);
}

/// When the monitors themselves are partitioned, all OSDs are overdue in the same round.
#[test]
fn one_round_marks_no_more_down_than_the_ratio_allows() {
    let mut world = two_sites();
    // The leader begins to wait for beacons at its next tick.
    world.advance_secs(5);
    world.advance_secs(1_000);
    assert_eq!(up(&world), [3]);
}

/// OSDs send a beacon every 300 s, and only a beacon tells the leader so.
#[test]
fn a_new_leader_waits_twice_the_timeout_for_the_first_beacon() {
    let mut world = two_sites();
    set(&mut world, "mon_osd_report_timeout", "200");
    world.lose_quorum();
    world.form_quorum();
    world.advance_secs(300);
    assert_eq!(up(&world), [0, 1, 2, 3]);
    world.advance_secs(105);
    assert_eq!(up(&world), [3]);
}

#[test]
fn message_from_a_down_osd_is_answered_with_the_map() {
    let mut world = two_sites();
    let (has, report) = (world.services.osdmap().epoch.0, report(&world, 0, REFUSED));
    let beacon = MOSDBeacon { paxos: PaxosServiceMessage::at(Version(has.into())), ..Default::default() };
    assert_eq!(world.run(&json!({"prefix": "osd down", "ids": ["3"]})).code, 0);
    let osd = session(&mut world, 3);
    world.take_replies(osd);
    for message in [Message::from(beacon), report.into()] {
        world.client_send(osd, 0, message);
        assert_eq!(received_epochs(&mut world, osd), [has + 1]);
    }
    assert_eq!(up(&world), [0, 1, 2]);
}

#[test]
fn peon_sends_the_maps_that_a_ceph_mon_leader_requests() {
    let mut world = two_sites();
    become_peon(&mut world);
    let (osd, last) = (session(&mut world, 0), world.services.osdmap().epoch.0);
    world.client_send(osd, 0, MOSDAlive::default());
    let [forward] = forwards(&mut world).try_into().unwrap();
    let route = MRoute { session_mon_tid: forward.tid, send_osdmap_first: last - 1, ..Default::default() };
    world.peer_send(&addrs(3301), route);
    assert_eq!(received_epochs(&mut world, osd), [last - 1, last]);
}

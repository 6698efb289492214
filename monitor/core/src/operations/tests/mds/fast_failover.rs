//! Fast failover of managers and MDS daemons whose death is proven or reported.

use std::sync::Arc;

use mon_types::fsmap::{Gid, MdsState};
use mon_types::id::GlobalId;
use mon_types::message::{DaemonProbe, DaemonProbeOp, MMgrBeacon};
use serde_json::json;

use super::super::harness::{World, addrs};
use super::super::manager::available;
use super::super::stretch::{boot_message, two_sites};
use super::{active_and_standby, blocklisted, map, ok};
use crate::effect::Effect;
use crate::event::{ProbeResult, SessionId};
use crate::host_probe::DaemonWatch;

/// Returns the daemons that the monitor holds a connection to.
pub(super) fn watched(world: &World) -> DaemonWatch {
    let last = world.effects.iter().rev().find_map(|effect| match effect {
        Effect::WatchDaemons(watch) => Some(DaemonWatch::clone(watch)),
        _ => None,
    });
    last.unwrap_or_default()
}

fn probe(world: &mut World, gid: u64, result: ProbeResult) {
    let addrs = watched(world)[&GlobalId(gid)].clone();
    world.with(|services, cx| services.daemon_probed(cx, GlobalId(gid), &addrs, result));
    world.settle();
}

fn peons_are_refused(world: &mut World, gid: u64, peons: &[u16]) {
    let (gid, epoch) = (GlobalId(gid), world.view.epoch);
    let gone = DaemonProbe { epoch, op: DaemonProbeOp::Gone, gid, addrs: watched(world)[&gid].clone() };
    peons.iter().for_each(|port| world.peer_send(&addrs(*port), gone.clone()));
}

fn close(world: &mut World, session: SessionId) {
    world.with(|services, cx| services.client_closed(cx, session));
    world.settle();
}

fn enable(world: &mut World, is_on: bool) {
    ok(
        world,
        json!({"prefix": "config set", "who": "mon", "name": "mon_fast_failover", "value": is_on.to_string()}),
    );
}

const BOTH: &[u16] = &[3301, 3302];

fn is_replaced(world: &World) -> bool {
    map(world).daemon(Gid(11)).is_none() && map(world).daemon(Gid(12)).unwrap().state == MdsState::REPLAY
}

#[test]
fn an_mds_is_replaced_only_if_every_member_is_refused_where_it_connected_before() {
    use ProbeResult::{Alive, Gone, Unknown};
    for (before, after, peons, expected) in [
        (Alive, Gone, BOTH, true),
        (Alive, Gone, &[3301][..], false),
        (Alive, Alive, BOTH, false),
        (Alive, Unknown, BOTH, false),
        (Gone, Gone, BOTH, false),
    ] {
        let (mut world, a, _) = active_and_standby();
        assert_eq!(watched(&world).len(), 2);
        probe(&mut world, 11, before);
        probe(&mut world, 11, after);
        peons_are_refused(&mut world, 11, peons);
        assert!(!is_replaced(&world), "it has a session");
        close(&mut world, a.session);
        let outcome = (is_replaced(&world), blocklisted(&world));
        assert_eq!(outcome, (expected, usize::from(expected)), "{before:?} {after:?} {peons:?}");
    }
}

#[test]
fn an_mds_that_dies_with_its_monitor_is_replaced_after_the_election() {
    let (mut world, a, _) = active_and_standby();
    close(&mut world, a.session);
    probe(&mut world, 11, ProbeResult::Alive);
    world.lose_quorum();
    probe(&mut world, 11, ProbeResult::Gone);
    world.view.members.pop_last();
    world.form_quorum();
    assert!(!is_replaced(&world));
    peons_are_refused(&mut world, 11, &[3301]);
    assert!(is_replaced(&world));
}

#[test]
fn a_restarted_monitor_connects_before_it_has_a_quorum_or_a_session() {
    let (mut world, ..) = active_and_standby();
    world.services = world.restarted().unwrap();
    world.effects.clear();
    world.with(|services, cx| services.refresh(cx).map(|()| services.tick(cx))).unwrap();
    assert_eq!(watched(&world).len(), 2);
}

#[test]
fn a_firewall_that_has_rejected_the_monitors_for_long_proves_nothing() {
    let (mut world, mut a, mut b) = active_and_standby();
    probe(&mut world, 11, ProbeResult::Alive);
    for _ in 0..10 {
        probe(&mut world, 11, ProbeResult::Gone);
        world.advance_secs(5);
        a.send_beacon(&mut world, MdsState::ACTIVE);
        b.send_beacon(&mut world, MdsState::STANDBY);
    }
    peons_are_refused(&mut world, 11, BOTH);
    close(&mut world, a.session);
    assert!(!is_replaced(&world));
}

#[test]
fn nothing_is_probed_when_the_option_is_off_or_beside_ceph_mon() {
    for is_off in [true, false] {
        let (mut world, ..) = active_and_standby();
        enable(&mut world, !is_off);
        world.view.all_moncluster = is_off;
        world.form_quorum();
        assert_eq!(watched(&world).len(), 0);
    }
}

/// Creates a cluster in which x (gid 4101) is active at this address, and y is a standby.
fn managers(server_addrs: &str) -> (World, SessionId) {
    let mut world = World::new();
    let [x, y] =
        [(1, "mgr.x"), (2, "mgr.y")].map(|(id, name)| world.open_session(id, name, "allow profile mgr"));
    let beacon = MMgrBeacon { server_addrs: server_addrs.parse().unwrap(), ..available("x", 4101) };
    world.client_send(x, 0, MMgrBeacon { available: false, ..beacon.clone() });
    world.client_send(x, 0, beacon);
    world.client_send(y, 0, MMgrBeacon { available: false, ..available("y", 4102) });
    (world, x)
}

fn active(world: &World) -> &str {
    &world.services.state.maps.mgr.map.active_name
}

#[test]
fn a_dead_manager_is_replaced_unless_it_respawns_for_its_modules_or_the_standby_is_silent() {
    for (case, expected) in [("killed", "y"), ("respawns", "x"), ("silent standby", "x")] {
        let (mut world, x) = managers("v2:127.0.0.1:6800/1");
        probe(&mut world, 4101, ProbeResult::Alive);
        match case {
            "respawns" => ok(&mut world, json!({"prefix": "mgr module disable", "module": "iostat"})),
            "silent standby" => world.advance_secs(6),
            _ => {}
        }
        close(&mut world, x);
        probe(&mut world, 4101, ProbeResult::Gone);
        peons_are_refused(&mut world, 4101, BOTH);
        assert_eq!((active(&world), blocklisted(&world) > 0), (expected, expected == "y"), "{case}");
    }
}

#[test]
fn only_an_address_on_the_host_of_the_session_is_probed() {
    const OSD: &str = "[2001:db8::1]";
    for (source, own, is_probed) in [
        ("192.0.2.1", "192.0.2.1", true),
        ("192.0.2.2", "192.0.2.1", false),
        ("[2001:db8::2]", OSD, true),
        ("[2001:db8:1::2]", OSD, false),
        ("[2001:db8::2]", "[2001:db8::3]", false),
    ] {
        let mut world = two_sites();
        ok(&mut world, json!({"prefix": "osd down", "ids": ["0"]}));
        let [osd, manager] = [(300, "osd.0", OSD), (1, "mgr.x", source)].map(|(id, name, ip)| {
            let session = world.open_session(id, name, "allow *");
            let requester =
                Arc::make_mut(&mut world.services.state.sessions.find_mut(session).unwrap().requester);
            requester.addrs = format!("v2:{ip}:6801/1").parse().unwrap();
            requester.socket = requester.addrs.msgr2_socket();
            session
        });
        world.client_send(osd, 1, boot_message(&world, 0));
        let beacon =
            MMgrBeacon { server_addrs: format!("v2:{own}:6800/1").parse().unwrap(), ..available("x", 4101) };
        world.client_send(manager, 0, MMgrBeacon { available: false, ..beacon.clone() });
        world.client_send(manager, 0, beacon);
        let status = world.text(&json!({"prefix": "node status"}));
        let is_named = status.contains("warning: mgr.x is replaced only after its beacon grace");
        assert_eq!((watched(&world).len() == 1, is_named), (is_probed, !is_probed), "{source} {own}");
    }
}

#[test]
fn a_report_must_name_the_process() {
    let (mut world, _, _) = active_and_standby();
    assert_eq!(world.run(&json!({"prefix": "mds gone", "who": "a"})).code, -22);
    assert_eq!(world.run(&json!({"prefix": "mds gone", "who": "a", "ip": "pod"})).code, -22);
    ok(&mut world, json!({"prefix": "mds gone", "who": "a", "ip": "192.0.2.1"}));
    ok(&mut world, json!({"prefix": "mds gone", "who": "a", "ip": "127.0.0.1", "gid": 10}));
    assert!(!is_replaced(&world));
    for _ in 0..2 {
        ok(&mut world, json!({"prefix": "mds gone", "who": "a", "ip": "127.0.0.1"}));
        assert_eq!((is_replaced(&world), blocklisted(&world)), (true, 1));
    }

    let (mut world, _) = managers("v2:192.0.2.1:6800/1");
    let report = json!({"prefix": "mgr gone", "who": "x", "ip": "192.0.2.1"});
    enable(&mut world, false);
    assert_eq!((world.run(&report).code, active(&world)), (-1, "x"));
    enable(&mut world, true);
    assert_eq!((world.run(&report).code, active(&world)), (0, "y"));
}

#[test]
fn a_shutdown_waits_a_second_for_the_last_beacon_of_a_local_mds() {
    assert!(!World::new().with(|services, cx| services.delay_shutdown(cx)));
    let (mut world, ..) = active_and_standby();
    assert!(world.with(|services, cx| services.delay_shutdown(cx) && !services.take_due_shutdown(cx)));
    world.advance_secs(1);
    assert!(world.with(|services, cx| services.take_due_shutdown(cx)));
}

#[test]
fn an_mds_on_a_fenced_host_is_no_standby() {
    let mut world = World::new();
    ok(&mut world, json!({"prefix": "node fence", "ip": "127.0.0.1", "yes_i_really_mean_it": true}));
    super::Mds::connect(&mut world, 11, "a").send_beacon(&mut world, MdsState::BOOT);
    assert_eq!(map(&world).daemons().count(), 0);
}

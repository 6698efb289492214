//! Fast failover of managers and MDS daemons whose death is proven or reported.

use mon_types::fsmap::{Gid, MdsState};
use mon_types::message::{DaemonProbe, DaemonProbeOp, MMgrBeacon};
use serde_json::json;

use super::super::harness::{World, addrs};
use super::super::manager::available;
use super::{active_and_standby, blocklisted, map, ok};
use crate::effect::Effect;
use crate::event::{ProbeResult, SessionId};

/// Completes this monitor's pending probes with `result`, and returns them.
pub(super) fn complete_probes(world: &mut World, result: ProbeResult) -> Vec<DaemonProbe> {
    let probes = world.effects.extract_if(.., |effect| matches!(effect, Effect::ProbeDaemon(_)));
    let probes: Vec<_> = probes
        .filter_map(|effect| if let Effect::ProbeDaemon(probe) = effect { Some(probe) } else { None })
        .collect();
    for probe in &probes {
        world.with(|services, cx| services.daemon_probed(cx, probe.clone(), result));
    }
    world.settle();
    probes
}

/// Closes the session. This monitor's probes get `result`, and `peons` report refused connections.
fn lose_session(world: &mut World, session: SessionId, result: ProbeResult, peons: &[u16]) {
    world.with(|services, cx| services.client_closed(cx, session));
    for probe in complete_probes(world, result) {
        for port in peons {
            world.peer_send(&addrs(*port), DaemonProbe { op: DaemonProbeOp::Gone, ..probe.clone() });
        }
    }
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
        assert_eq!(complete_probes(&mut world, before).len(), 2);
        lose_session(&mut world, a.session, after, peons);
        let outcome = (is_replaced(&world), blocklisted(&world));
        assert_eq!(outcome, (expected, usize::from(expected)), "{before:?} {after:?} {peons:?}");
    }
}

#[test]
fn a_death_during_an_election_is_proven_after_it() {
    let (mut world, a, _) = active_and_standby();
    complete_probes(&mut world, ProbeResult::Alive);
    world.lose_quorum();
    world.with(|services, cx| services.client_closed(cx, a.session));
    world.view.members.pop_last();
    world.form_quorum();
    let lost = complete_probes(&mut world, ProbeResult::Gone).pop().unwrap();
    assert!(!is_replaced(&world));
    world.peer_send(&addrs(3301), DaemonProbe { op: DaemonProbeOp::Gone, ..lost });
    assert!(is_replaced(&world));
}

#[test]
fn announcements_that_overtake_the_victory_are_not_lost() {
    let (mut world, _, _) = active_and_standby();
    let watch = complete_probes(&mut world, ProbeResult::Unknown).remove(0);
    world.lose_quorum();
    world.peer_send(&addrs(3301), watch.clone());
    world.peer_send(&addrs(3301), DaemonProbe { op: DaemonProbeOp::Lost, ..watch.clone() });
    assert_eq!(complete_probes(&mut world, ProbeResult::Alive), std::slice::from_ref(&watch));
    world.form_quorum();
    let last = complete_probes(&mut world, ProbeResult::Unknown).pop();
    assert_eq!(last, Some(DaemonProbe { op: DaemonProbeOp::Lost, ..watch }));
}

#[test]
fn nothing_is_probed_when_the_option_is_off_or_beside_ceph_mon() {
    for is_off in [true, false] {
        let (mut world, a, _) = active_and_standby();
        complete_probes(&mut world, ProbeResult::Alive);
        enable(&mut world, !is_off);
        world.view.all_moncluster = is_off;
        world.form_quorum();
        world.with(|services, cx| services.client_closed(cx, a.session));
        assert_eq!(complete_probes(&mut world, ProbeResult::Gone), []);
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
        complete_probes(&mut world, ProbeResult::Alive);
        match case {
            "respawns" => ok(&mut world, json!({"prefix": "mgr module disable", "module": "iostat"})),
            "silent standby" => world.advance_secs(6),
            _ => {}
        }
        lose_session(&mut world, x, ProbeResult::Gone, BOTH);
        assert_eq!((active(&world), blocklisted(&world) > 0), (expected, expected == "y"), "{case}");
    }
}

#[test]
fn an_address_on_another_host_is_not_probed() {
    let (mut world, x) = managers("v2:192.0.2.1:6800/1");
    world.with(|services, cx| services.client_closed(cx, x));
    assert_eq!(complete_probes(&mut world, ProbeResult::Alive), []);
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
fn an_mds_that_exits_some_seconds_after_its_session_has_closed_is_probed_again() {
    let (mut world, a, _) = active_and_standby();
    complete_probes(&mut world, ProbeResult::Alive);
    lose_session(&mut world, a.session, ProbeResult::Alive, &[]);
    let probed = [(); 3].map(|()| {
        world.advance_secs(5);
        complete_probes(&mut world, ProbeResult::Alive).iter().any(|it| it.op == DaemonProbeOp::Lost)
    });
    assert_eq!(probed, [true, true, false]);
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

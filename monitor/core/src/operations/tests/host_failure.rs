//! `mon_host_failure_timeout`: verdicts on silent hosts and their guards, read leases, the clients' timeouts, fencing.

mod domains;
mod obstacles;
mod random_outages;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use mon_osdmap::OsdId;
use mon_types::id::Version;
use mon_types::message::{HostReport, HostSilence, MMgrBeacon, MMonSubscribe, Message, SubscribeItem};
use serde_json::json;

use super::failover::become_peon;
use super::harness::{World, addrs};
use super::health_checks::{check, logged, run, set};
use super::manager::available;
use super::stretch::{boot_message, two_sites};
use crate::effect::Effect;
use crate::event::{IdOrigin, SessionId};
use crate::host_probe::{FirstReply, Silence};

const OPTION: &str = "mon_host_failure_timeout";
const CHECK: &str = "MON_HOST_FAILURE_TIMEOUT";

fn host(number: i32) -> IpAddr {
    [192, 0, 2, 10 + number as u8].into()
}

fn open_on(world: &mut World, id: u64, entity: &str, on: i32) -> SessionId {
    let session = world.open_session(id, entity, "allow *");
    let requester = Arc::make_mut(&mut world.services.state.sessions.find_mut(session).unwrap().requester);
    requester.addrs = format!("v2:{}:{}/1", host(on), 6800 + id).parse().unwrap();
    session
}

/// Opens a session whose messages count as signs of life of its host.
fn connect_from(world: &mut World, id: u64, entity: &str, on: i32) -> SessionId {
    let session = open_on(world, id, entity, on);
    Arc::make_mut(&mut world.services.state.sessions.find_mut(session).unwrap().requester).socket =
        Some((host(on), 1).into());
    session
}

fn boot(world: &mut World, osd: i32) {
    let session = open_on(world, 200 + osd as u64, &format!("osd.{osd}"), osd);
    world.client_send(session, 1, boot_message(world, osd));
    world.with(|services, cx| services.client_closed(cx, session));
}

fn answer_all(world: &mut World) {
    world.advance_secs(5);
    (0..4).for_each(|number| world.with(|services, cx| services.host_probed(cx, host(number), None)));
}

/// Creates four hosts with an OSD each, at the moment when the timeout has been set to 2 s.
fn just_enabled() -> World {
    let mut world = two_sites();
    for osd in 0..4 {
        run(&mut world, json!({"prefix": "osd down", "ids": [osd.to_string()]}));
        boot(&mut world, osd);
    }
    world.advance_secs(5);
    set(&mut world, OPTION, "2");
    answer_all(&mut world);
    world.advance_secs(5);
    world
}

fn enabled() -> World {
    let mut world = just_enabled();
    BOTH.iter().for_each(|port| world.peer_send(&addrs(*port), HostReport::default()));
    shorten_leases(&mut world);
    world
}

/// Waits until the leases have shrunk step by step, and the old ones have ended.
fn shorten_leases(world: &mut World) {
    (0..14).for_each(|_| world.advance_secs(5));
}

/// What an OSD replies if the lease is valid, if it has expired, and if the OSD does not answer.
const RENEWED: &[FirstReply] = &[FirstReply::Leased(-11), FirstReply::Leased(-22)];
const EXPIRED: &[FirstReply] = &[FirstReply::Leased(-11), FirstReply::Unleased];
const UNKNOWN: &[FirstReply] = &[];

/// The leader and these peons find the hosts silent.
fn silence(world: &mut World, hosts: &[i32], secs: u64, peons: &[u16]) {
    let silence = Silence { duration: Duration::from_secs(secs), probes: 20 };
    for _ in 0..2 {
        world.now.mono += Duration::from_millis(50);
        for ip in hosts.iter().map(|number| host(*number)) {
            world.with(|services, cx| services.host_probed(cx, ip, Some(silence)));
        }
        for (number, port) in hosts.iter().flat_map(|number| peons.iter().map(move |port| (*number, *port))) {
            let (epoch, ip, silent_ms) = (world.view.epoch, host(number).to_string(), secs as u32 * 1000);
            world.peer_send(&addrs(port), HostSilence { epoch, ip, silent_ms, probes: 20, may_fail: true });
        }
        world.settle();
    }
}

const BOTH: &[u16] = &[3301, 3302];

fn down(world: &World) -> Vec<i32> {
    (0..4).filter(|osd| !world.services.osdmap().is_up(OsdId(*osd))).collect()
}

fn lease(world: &mut World) -> Option<f64> {
    world.json(json!({"prefix": "osd dump"}))["pools"][0]["options"]["read_lease_interval"].as_f64()
}

#[test]
fn a_host_fails_when_every_member_finds_it_silent_but_is_not_dead() {
    let mut world = enabled();
    silence(&mut world, &[3], 1, BOTH);
    silence(&mut world, &[3], 2, &[3301]);
    world.now.mono += Duration::from_secs(2);
    silence(&mut world, &[3], 4, &[3302]);
    assert_eq!(down(&world), [0; 0], "the first vote has expired");
    silence(&mut world, &[3], 4, BOTH);
    assert_eq!(down(&world), [3]);
    assert_eq!(world.services.osdmap().osd(OsdId(3)).unwrap().xinfo.dead_epoch.0, 0);
    let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
    assert!(line.contains("mon.c: 20 probes unanswered, 4.0 s); its daemons are failed"), "{line}");
}

#[test]
fn guards_leave_a_silent_host_to_the_timeouts_of_ceph() {
    for (command, hosts, reason) in [
        (json!({"prefix": "osd set", "key": "nodown"}), &[3][..], "nodown"),
        (
            json!({"prefix": "osd pool set", "pool": "data", "var": "min_size", "val": "1"}),
            &[2, 3],
            "one failure domain",
        ),
        (
            json!({"prefix": "osd pool set", "pool": "data", "var": "read_lease_interval", "val": "9"}),
            &[3],
            "read lease of 9.0 s",
        ),
    ] {
        let mut world = enabled();
        run(&mut world, command);
        silence(&mut world, hosts, 5, BOTH);
        assert_eq!(down(&world), [0; 0], "{reason}");
        let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
        assert!(line.contains(reason), "{line}");
    }
}

#[test]
fn the_old_lease_is_waited_out_after_the_timeout_shrinks_also_across_an_election() {
    let mut world = just_enabled();
    assert!(lease(&mut world).is_some_and(|lease| lease <= 9.0));
    world.lose_quorum();
    world.form_quorum();
    silence(&mut world, &[3], 15, BOTH);
    assert_eq!(down(&world), [0; 0]);
    silence(&mut world, &[3], 16, BOTH);
    assert_eq!(down(&world), [3]);
}

#[test]
fn a_host_that_came_back_does_not_fail_early_for_ten_minutes() {
    let mut world = enabled();
    set(&mut world, "mon_osd_report_timeout", "86400");
    silence(&mut world, &[3], 2, BOTH);
    boot(&mut world, 3);
    answer_all(&mut world);
    world.form_quorum();
    world.advance_secs(590);
    silence(&mut world, &[3], 3, BOTH);
    assert_eq!(down(&world), [0; 0]);
    answer_all(&mut world);
    world.advance_secs(10);
    silence(&mut world, &[3], 3, BOTH);
    assert_eq!(down(&world), [3]);
}

#[test]
fn the_manager_goes_to_a_standby_that_is_known_to_be_on_another_host() {
    let mut world = enabled();
    let beacon = |world: &mut World, name: &str, id: u64, on: i32| {
        let session = connect_from(world, id, &format!("mgr.{name}"), on);
        let gid = world.services.state.sessions.find(session).unwrap().requester.global_id.0;
        let server_addrs = format!("v2:{}:6800/1", host(on)).parse().unwrap();
        world.client_send(session, 0, MMgrBeacon { available: false, server_addrs, ..available(name, gid) });
        world.with(|services, cx| services.client_closed(cx, session));
    };
    for (name, id, on) in [("x", 11, 3), ("y", 12, 3), ("z", 13, 1), ("x", 11, 3)] {
        beacon(&mut world, name, id, on);
    }
    world.form_quorum();
    silence(&mut world, &[3], 2, BOTH);
    assert_eq!((down(&world), &*world.services.state.maps.mgr.map.active_name), (vec![3], "x"));
    beacon(&mut world, "z", 13, 1);
    silence(&mut world, &[3], 3, BOTH);
    assert_eq!(world.services.state.maps.mgr.map.active_name, "z");
}

/// Subscribes to the configuration, and returns the session.
fn client(world: &mut World, id: u64) -> SessionId {
    let session = world.open_session(id, "client.a", "allow r");
    let what = [("config".to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
    world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
    session
}

/// Returns the last ping interval and timeout that a session was given, in seconds.
fn ping(world: &World, wanted: SessionId) -> (Option<f64>, Option<f64>) {
    let (mut interval, mut given) = (None, None);
    for effect in &world.effects {
        match effect {
            Effect::Reply { session, message, .. } if *session == wanted => {
                if let Message::Config(sent) = &message.message {
                    interval = sent.config.get("mon_client_ping_interval").map(|text| text.parse().unwrap());
                }
            }
            Effect::ClientTimeout { session, timeout } if *session == wanted => given = *timeout,
            _ => {}
        }
    }
    (interval, given.map(|timeout| timeout.as_secs_f64()))
}

#[test]
fn nothing_is_left_behind_when_the_option_is_unset_or_a_ceph_mon_joins() {
    for is_unset in [true, false] {
        let mut world = enabled();
        let session = client(&mut world, 1);
        assert_eq!(ping(&world, session), (Some(0.5), Some(1.8)));
        assert_eq!(check(&mut world, CHECK), [""; 0]);
        if is_unset {
            run(&mut world, json!({"prefix": "config rm", "who": "mon", "name": OPTION}));
        } else {
            world.view.all_moncluster = false;
            world.form_quorum();
        }
        assert_eq!(check(&mut world, CHECK).is_empty(), is_unset);
        assert_eq!((ping(&world, session), lease(&mut world)), ((None, None), None));
        silence(&mut world, &[3], 30, BOTH);
        assert_eq!(down(&world), [0; 0]);
    }
}

#[test]
fn a_peon_asks_a_ceph_mon_leader_to_remove_the_short_leases() {
    let mut world = enabled();
    world.view.all_moncluster = false;
    become_peon(&mut world);
    world.advance_secs(5);
    let sent = world.sent_to(&addrs(3301)).into_iter();
    let mut commands =
        sent.filter_map(|it| if let Message::MonCommand(it) = it { Some(it.cmd) } else { None });
    let command = serde_json::from_str(&commands.next().unwrap()[0]).unwrap();
    let mut leader = enabled();
    leader.commits = false;
    leader.send(&command, &[]);
    leader.settle();
    leader.commit();
    assert!(leader.services.osdmap().pools.iter().all(|(_, pool)| pool.options.0.is_empty()), "{command}");
}

#[test]
fn the_values_of_the_administrator_win_and_health_names_them() {
    let mut world = enabled();
    let session = client(&mut world, 1);
    for (who, name, value) in [
        ("client", "mon_client_ping_interval", "7"),
        ("osd.1", "osd_pool_default_read_lease_ratio", "0.9"),
        ("mds", "mon_client_ping_timeout", "20"),
    ] {
        run(&mut world, json!({"prefix": "config set", "who": who, "name": name, "value": value}));
        assert!(check(&mut world, CHECK).iter().any(|line| line.starts_with(name)), "{name}");
    }
    assert_eq!((ping(&world, session), lease(&mut world)), ((Some(7.0), None), None));
    silence(&mut world, &[3], 17, BOTH);
    assert_eq!(down(&world), [0; 0], "osd.1 has a lease of 18 s");
}

#[test]
fn a_client_that_keeps_reconnecting_gets_its_own_timeout_for_a_while() {
    let mut world = enabled();
    world.id_origin = IdOrigin::Reclaimed;
    let timeouts = [(); 3].map(|()| {
        world.effects.clear();
        let session = client(&mut world, 1);
        ping(&world, session).1
    });
    assert_eq!(timeouts, [Some(1.8), Some(1.8), None]);
    world.advance_secs(600);
    assert_eq!(ping(&world, SessionId(1)).1, Some(1.8));
}

#[test]
fn fencing_blocklists_a_host_that_is_down_until_it_is_lifted() {
    let mut world = enabled();
    let fence = |ip: &str| json!({"prefix": "node fence", "ip": ip});
    let listed = |world: &mut World| world.text(&json!({"prefix": "osd blocklist ls"}));
    assert_eq!(
        ["h9", "0.0.0.0", "192.0.2.13", "127.0.0.1"].map(|ip| world.run(&fence(ip)).code),
        [-22, -22, -1, -1]
    );
    silence(&mut world, &[3], 2, BOTH);
    assert_eq!(listed(&mut world), "", "silence fences no client");
    run(&mut world, json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": "192.0.2.13"}));
    assert_eq!(world.run(&fence("192.0.2.13")).code, -17, "the entry would expire in an hour");
    run(&mut world, json!({"prefix": "node unfence", "ip": "192.0.2.13"}));
    run(&mut world, fence("192.0.2.13"));
    world.advance_secs(86_400);
    run(&mut world, fence("192.0.2.13"));
    assert!(listed(&mut world).starts_with("192.0.2.13:0/0 "));
    run(&mut world, json!({"prefix": "node unfence", "ip": "192.0.2.13"}));
    run(&mut world, json!({"prefix": "node fence", "ip": "127.0.0.1", "yes_i_really_mean_it": true}));
    assert!(listed(&mut world).starts_with("127.0.0.1:0/0 "));
}

#[test]
fn a_client_that_stays_between_its_reconnects_keeps_the_short_timeout() {
    let mut world = enabled();
    world.id_origin = IdOrigin::Reclaimed;
    for _ in 0..5 {
        world.effects.clear();
        let session = client(&mut world, 1);
        assert_eq!(ping(&world, session).1, Some(1.8));
        (0..4).for_each(|_| world.with(|services, cx| services.client_alive(cx, session)));
    }
}

#[test]
fn a_client_of_a_peon_is_a_sign_of_life() {
    let (mut leader, mut peon) = (enabled(), World::new());
    become_peon(&mut peon);
    let mut relay_and_fence = |peon: &mut World| {
        peon.advance_secs(5);
        let reports =
            peon.sent_to(&addrs(3301)).into_iter().filter(|it| matches!(it, Message::HostReport(_)));
        reports.for_each(|report| leader.peer_send(&addrs(3302), report));
        leader.run(&json!({"prefix": "node fence", "ip": host(7)}))
    };
    connect_from(&mut peon, 1, "client.vm", 7);
    assert!(relay_and_fence(&mut peon).message.contains("has just sent mon.c a message"));
    peon.advance_secs(10);
    assert_eq!(relay_and_fence(&mut peon).code, 0);
}

#[test]
fn a_fenced_host_that_returns_is_a_health_warning_and_provides_a_manager_only_if_there_is_no_other() {
    let mut world = enabled();
    run(&mut world, json!({"prefix": "node fence", "ip": host(7)}));
    assert_eq!(check(&mut world, "HOST_FENCED"), [""; 0]);
    let session = connect_from(&mut world, 11, "mgr.x", 7);
    let run_manager = |world: &mut World| {
        for _ in 0..2 {
            world.advance_secs(5);
            let server_addrs = mon_types::addr::AddrVec::msgr2((host(7), 6800).into());
            world.client_send(
                session,
                0,
                MMgrBeacon { available: false, server_addrs, ..available("x", 11) },
            );
        }
        (check(world, "HOST_FENCED").len(), world.services.state.maps.mgr.map.active_gid)
    };
    assert_eq!(run_manager(&mut world), (2, 11));
    let healthy = connect_from(&mut world, 12, "mgr.y", 8);
    world.client_send(healthy, 0, MMgrBeacon { available: false, ..available("y", 12) });
    assert_eq!(run_manager(&mut world), (2, 12));
    assert!(world.services.state.maps.mgr.map.standbys.is_empty());
    run(&mut world, json!({"prefix": "node unfence", "ip": host(7)}));
    assert_eq!(run_manager(&mut world), (0, 12));
    assert_eq!(world.services.state.maps.mgr.map.standbys.len(), 1);
}

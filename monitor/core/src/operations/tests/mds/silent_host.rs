//! An MDS on a silent host does not get `mds_beacon_mon_down_grace`, but its clients are not evicted before their
//! caps expire.

use std::net::IpAddr;
use std::time::Duration;

use mon_types::fsmap::{Gid, MdsState};
use mon_types::id::Version;
use mon_types::message::{HostSilence, MMonSubscribe, Message, SubscribeItem};
use serde_json::json;

use super::super::harness::{World, addrs};
use super::super::health_checks::{check, logged, run, set};
use super::{Mds, active_and_standby, create_fs, map};
use crate::effect::Effect;
use crate::host_probe::Silence;

const HOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn watched_hosts(world: &World) -> usize {
    let last = world.effects.iter().rev().find_map(|effect| match effect {
        Effect::WatchHosts(watch) => Some(watch.ports.len()),
        _ => None,
    });
    last.unwrap_or_default()
}

#[test]
fn an_mds_whose_host_every_member_finds_silent_gets_a_shorter_grace() {
    // Whether the leader reached the host, its probes, the peon's silence, and whether a session from there is active.
    for (case, expected) in [
        ((true, 20, 20_000, false), true),
        ((false, 20, 20_000, false), false),
        ((true, 3, 20_000, false), false),
        ((true, 20, 19_000, false), false),
        ((true, 20, 20_000, true), false),
    ] {
        let (was_reached, probes, silent_ms, has_message) = case;
        let (mut world, a, b) = active_and_standby();
        if was_reached {
            world.with(|services, cx| services.host_probed(cx, HOST, None));
        }
        world.view.members.pop_last();
        world.form_quorum();
        (0..6).for_each(|_| world.advance_secs(5));
        if has_message {
            world.client_send(b.session, 0, MMonSubscribe::default());
        }
        let silence = Silence { duration: Duration::from_secs(20), probes };
        world.with(|services, cx| services.host_probed(cx, HOST, Some(silence)));
        world.now.mono += Duration::from_millis(500);
        let vote = HostSilence {
            epoch: world.view.epoch,
            ip: HOST.to_string(),
            silent_ms,
            probes: 20,
            may_fail: false,
        };
        world.peer_send(&addrs(3301), vote);
        assert_eq!(map(&world).daemon(Gid(a.gid)).unwrap().is_laggy(), expected, "{case:?}");
        let evidence = "Host 127.0.0.1 is silent (mon.a: 20 probes unanswered, 20.0 s; mon.b: 20 probes unanswered, 20.0 s)";
        assert_eq!(logged(&mut world, evidence).len(), usize::from(expected));
    }
}

#[test]
fn no_host_is_probed_beside_a_ceph_mon() {
    let (mut world, _, _) = active_and_standby();
    assert_eq!(watched_hosts(&world), 1);
    world.view.all_moncluster = false;
    world.form_quorum();
    assert_eq!(watched_hosts(&world), 0);
}

/// Sets an option of the MDS daemons, of the monitors, or of the file system.
fn configure(world: &mut World, setting: &str) {
    let (name, value) = setting.split_once('=').unwrap();
    match name.split_once('/') {
        Some((who, name)) => {
            run(world, json!({"prefix": "config set", "who": who, "name": name, "value": value}))
        }
        None => run(world, json!({"prefix": "fs set", "fs_name": "f", "var": name, "val": value})),
    };
}

#[test]
fn the_reconnect_timeout_covers_the_lifetime_of_caps_only_after_a_failover_on_a_silent_host() {
    for (settings, is_silent, expected) in [
        ("", false, None),
        ("", true, Some(75.0)),
        ("session_timeout=120", true, Some(135.0)),
        ("session_timeout=120 mds.a/mds_beacon_grace=40", true, Some(160.0)),
    ] {
        let (mut world, _, mut b) = active_and_standby();
        let what = [("config".to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
        world.client_send(b.session, 0, MMonSubscribe { what, hostname: String::new() });
        configure(&mut world, "mon/mon_host_failure_timeout=2");
        settings.split_whitespace().for_each(|setting| configure(&mut world, setting));
        let silence = Silence { duration: Duration::from_secs(1), probes: 1 };
        for report in [None, is_silent.then_some(silence)] {
            world.with(|services, cx| services.host_probed(cx, HOST, report));
        }
        run(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a"}));
        let mut sent = None;
        let mut pass = |world: &mut World| {
            world.advance_secs(5);
            for reply in world.take_replies(b.session) {
                if let Message::Config(it) = reply.message {
                    sent = it.config.get("mds_reconnect_timeout").map(|text| text.parse::<f64>().unwrap());
                }
            }
            b.send_beacon(world, MdsState::REPLAY);
            sent
        };
        assert_eq!(pass(&mut world), expected, "{settings}");
        let restarted = world.restarted().unwrap();
        assert_eq!(restarted.state.maps.hosts.caps_valid_until.len(), usize::from(is_silent));
        let lasted = 5 + 5 * (1..100).find(|_| pass(&mut world).is_none()).unwrap();
        assert_eq!(f64::from(lasted), expected.unwrap_or(10.0), "{settings}");
    }
}

#[test]
fn health_names_a_reconnect_timeout_that_delays_the_failover() {
    let (mut world, ..) = active_and_standby();
    for setting in ["mon/mon_host_failure_timeout=2", "session_timeout=120", "mds/mds_reconnect_timeout=100"]
    {
        assert_eq!(check(&mut world, "MON_HOST_FAILURE_TIMEOUT"), [""; 0]);
        configure(&mut world, setting);
    }
    assert!(check(&mut world, "MON_HOST_FAILURE_TIMEOUT")[1].ends_with("is replaced only after 35.0 s"));
}

#[test]
fn a_silent_mds_keeps_its_rank_for_the_time_that_the_reconnect_timeout_lacks() {
    for (timeout, settings, expected_secs) in [
        ("2", "", 2),
        ("2", "session_timeout=200 mds/mds_beacon_grace=60", 2),
        ("2", "mds/mds_reconnect_timeout=70", 5),
        ("2", "mds.b/mds_reconnect_timeout=10 session_timeout=90", 95),
        ("2", "mds/mds_reconnect_timeout=45 mon/mds_beacon_grace=9", 30),
        ("0", "", 30),
        // Without the option, no MDS is replaced later than by ceph-mon.
        ("0", "session_timeout=200", 60),
    ] {
        let mut world = World::new();
        set(&mut world, "mon_host_failure_timeout", timeout);
        (0..10).for_each(|_| world.advance_secs(5));
        let mut a = Mds::boot(&mut world, 11, "a");
        create_fs(&mut world, "f");
        a.receive(&mut world);
        a.become_active(&mut world);
        let b = Mds::connect(&mut world, 12, "b");
        let session = world.services.state.sessions.find_mut(b.session).unwrap();
        let elsewhere = std::sync::Arc::make_mut(&mut session.requester);
        elsewhere.addrs = "v2:192.0.2.1:6800/1".parse().unwrap();
        elsewhere.socket = elsewhere.addrs.msgr2_socket();
        let mut b = b.start(&mut world);
        settings.split_whitespace().for_each(|setting| configure(&mut world, setting));
        world.with(|services, cx| services.host_probed(cx, HOST, None));
        world.view.members.pop_last();
        world.form_quorum();
        let replaced = (1..200_u32).find(|secs| {
            world.advance_secs(1);
            b.send_beacon(&mut world, MdsState::STANDBY);
            let silence = Silence { duration: Duration::from_secs(u64::from(*secs)), probes: 20 };
            world.with(|services, cx| services.host_probed(cx, HOST, Some(silence)));
            let (epoch, ip, silent_ms) = (world.view.epoch, HOST.to_string(), secs * 1000);
            world.peer_send(&addrs(3301), HostSilence { epoch, ip, silent_ms, probes: 20, may_fail: true });
            map(&world).daemon(Gid(a.gid)).is_none()
        });
        assert_eq!(replaced, Some(expected_secs), "{timeout} {settings}");
    }
}

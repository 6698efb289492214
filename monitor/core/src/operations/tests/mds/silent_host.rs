//! An MDS on a silent host does not get `mds_beacon_mon_down_grace`.

use std::net::IpAddr;
use std::time::Duration;

use mon_types::fsmap::Gid;
use mon_types::message::{HostSilence, MMonSubscribe};

use super::super::harness::{World, addrs};
use super::super::health_checks::logged;
use super::fast_failover::complete_probes;
use super::{active_and_standby, map};
use crate::effect::Effect;
use crate::event::ProbeResult;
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
fn an_mds_whose_host_every_member_finds_silent_gets_the_plain_beacon_grace() {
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
        complete_probes(&mut world, ProbeResult::Alive);
        if was_reached {
            world.with(|services, cx| services.host_probed(cx, HOST, None));
        }
        world.view.members.pop_last();
        world.form_quorum();
        (0..5).for_each(|_| world.advance_secs(5));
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
fn only_verified_addresses_are_probed_and_none_beside_a_ceph_mon() {
    let (mut world, _, _) = active_and_standby();
    world.advance_secs(5);
    assert_eq!(watched_hosts(&world), 0);
    complete_probes(&mut world, ProbeResult::Alive);
    assert_eq!(watched_hosts(&world), 1);
    world.view.all_moncluster = false;
    world.form_quorum();
    assert_eq!(watched_hosts(&world), 0);
}

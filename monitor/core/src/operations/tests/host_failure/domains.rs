//! Verdicts that fail several hosts, or leave a PG below `min_size`.

use mon_types::id::Rank;
use mon_types::message::HostReport;
use serde_json::json;

use super::{
    BOTH, EXPIRED, RENEWED, UNKNOWN, World, addrs, answer_all, boot_message, down, enabled, host, logged,
    open_on, run, silence,
};
use crate::effect::Effect;
use crate::host_probe::FirstReply;

/// Adds a pool with a replica in each site: hosts 0 and 1, and hosts 2 and 3.
fn with_sites() -> World {
    let mut world = enabled();
    run(
        &mut world,
        json!({"prefix": "osd crush rule create-replicated", "name": "sites", "root": "default", "type": "datacenter"}),
    );
    run(
        &mut world,
        json!({"prefix": "osd pool create", "pool": "wide", "pg_num": 8, "pool_type": "replicated", "rule": "sites", "size": 2}),
    );
    answer_all(&mut world);
    world.advance_secs(40);
    world
}

/// Answers the leader's question about these silent hosts. Returns whether it has asked.
fn witness(world: &mut World, hosts: &[i32], answer: &[FirstReply]) -> bool {
    (0..8).for_each(|_| silence(world, hosts, 3, BOTH));
    assert_eq!(down(world), [0; 0]);
    let asked = world.effects.extract_if(.., |effect| matches!(effect, Effect::ProbeLeases(_))).last();
    let Some(Effect::ProbeLeases(probes)) = asked else { return false };
    assert!(!probes.is_empty());
    for (member, others) in probes.iter().map(|probe| (probe.member, probe.others.len())) {
        let acting =
            &world.services.osdmap().placement().place_pool(member.pg.pool)[member.pg.seed as usize].acting;
        assert!(acting.contains(&member.osd.0) && !hosts.contains(&member.osd.0));
        assert!(hosts.iter().any(|lost| acting.contains(lost)));
        assert_eq!(acting.iter().filter(|osd| !hosts.contains(osd)).count(), others + 1);
    }
    world.with(|services, cx| services.leases_probed(cx, &[vec![], answer.to_vec()]));
    silence(world, hosts, 3, BOTH);
    true
}

#[test]
fn a_wide_verdict_needs_the_osds_to_have_lost_the_hosts_too() {
    let mut at_min_size = enabled();
    run(&mut at_min_size, json!({"prefix": "osd pool set", "pool": "data", "var": "min_size", "val": "3"}));
    for (mut world, hosts) in [(at_min_size, &[3][..]), (with_sites(), &[2, 3])] {
        assert!(witness(&mut world, hosts, RENEWED));
        assert!(!witness(&mut world, hosts, EXPIRED), "the answer holds for one lease");
        let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
        assert!(line.ends_with("other OSDs still reach it"), "{line}");
        answer_all(&mut world);
        assert!(witness(&mut world, hosts, UNKNOWN));
        assert!(witness(&mut world, hosts, EXPIRED));
        assert_eq!(down(&world), hosts);
    }
}

#[test]
fn a_valid_lease_is_checked_once_more_when_it_has_ended() {
    for answer in [EXPIRED, RENEWED, UNKNOWN] {
        let mut world = with_sites();
        assert!(witness(&mut world, &[2], RENEWED));
        assert!((0..3).any(|_| witness(&mut world, &[2], answer)));
        match answer == EXPIRED {
            true => assert_eq!(down(&world), [2]),
            false => assert!(!(0..6).any(|_| witness(&mut world, &[2], EXPIRED))),
        }
    }
}

#[test]
fn hosts_of_two_domains_do_not_fail_while_their_ports_return_one_by_one() {
    let mut world = with_sites();
    assert!(!witness(&mut world, &[1, 2], EXPIRED));
    world.with(|services, cx| services.host_probed(cx, host(1), None));
    world.advance_secs(5);
    assert!(!witness(&mut world, &[2], EXPIRED));
    answer_all(&mut world);
    assert!(witness(&mut world, &[2], EXPIRED));
    assert_eq!(down(&world), [2]);
}

#[test]
fn the_first_host_of_a_domain_is_not_failed_while_other_osds_reach_it() {
    let mut world = with_sites();
    assert!(witness(&mut world, &[2], RENEWED));
    let status = world.text(&json!({"prefix": "node status"}));
    assert!(status.contains("(h0)  slow: 192.0.2.12 is silent, but its OSDs are still up"), "{status}");
    answer_all(&mut world);
    assert!(witness(&mut world, &[2], UNKNOWN));
    assert_eq!(down(&world), [2]);
}

#[test]
fn two_crush_hosts_with_one_address_are_one_host() {
    let mut world = enabled();
    run(&mut world, json!({"prefix": "osd pool set", "pool": "data", "var": "min_size", "val": "1"}));
    run(&mut world, json!({"prefix": "osd down", "ids": ["0"]}));
    let session = open_on(&mut world, 300, "osd.0", 3);
    world.client_send(session, 1, boot_message(&world, 0));
    answer_all(&mut world);
    world.advance_secs(40);
    assert_eq!(down(&world), [0; 0]);
    silence(&mut world, &[3], 2, BOTH);
    assert_eq!(down(&world), [0, 3]);
}

#[test]
fn a_fence_waits_for_the_clients_of_a_monitor_that_has_left() {
    let (mut world, ip) = (enabled(), host(9).to_string());
    world.peer_send(&addrs(3302), HostReport { active: [ip.clone()].into(), ..HostReport::default() });
    world.view.members.remove(&Rank(2));
    world.lose_quorum();
    world.form_quorum();
    world.advance_secs(35);
    let fence = json!({"prefix": "node fence", "ip": ip});
    assert!(world.run(&fence).message.contains("may be waiting for mon.c"));
    world.advance_secs(20);
    run(&mut world, fence);
}

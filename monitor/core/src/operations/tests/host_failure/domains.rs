//! Verdicts that fail several hosts, or leave a PG below `min_size`.

use serde_json::json;

use super::{BOTH, World, answer_all, down, enabled, host, logged, run, silence};
use crate::effect::Effect;
use crate::host_probe::LeaseState;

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
fn witness(world: &mut World, hosts: &[i32], answer: LeaseState) -> bool {
    (0..8).for_each(|_| silence(world, hosts, 3, BOTH));
    assert_eq!(down(world), [0; 0]);
    let asked = world.effects.extract_if(.., |effect| matches!(effect, Effect::ProbeLeases(_))).last();
    let Some(Effect::ProbeLeases(probes)) = asked else { return false };
    assert!(!probes.is_empty());
    for member in probes.iter().map(|probe| probe.member) {
        let acting =
            &world.services.osdmap().placement().place_pool(member.pg.pool)[member.pg.seed as usize].acting;
        assert!(acting.contains(&member.osd.0) && !hosts.contains(&member.osd.0));
        assert!(hosts.iter().any(|lost| acting.contains(lost)));
    }
    world.with(|services, cx| services.leases_probed(cx, answer));
    silence(world, hosts, 3, BOTH);
    true
}

#[test]
fn a_wide_verdict_needs_the_osds_to_have_lost_the_hosts_too() {
    let mut at_min_size = enabled();
    run(&mut at_min_size, json!({"prefix": "osd pool set", "pool": "data", "var": "min_size", "val": "3"}));
    for (mut world, hosts) in [(at_min_size, &[3][..]), (with_sites(), &[2, 3])] {
        assert!(witness(&mut world, hosts, LeaseState::Renewed));
        assert!(!witness(&mut world, hosts, LeaseState::Expired), "the answer holds for this outage");
        let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
        assert!(line.ends_with("other OSDs still reach it"), "{line}");
        answer_all(&mut world);
        assert!(witness(&mut world, hosts, LeaseState::Unknown));
        assert!(witness(&mut world, hosts, LeaseState::Expired));
        assert_eq!(down(&world), hosts);
    }
}

#[test]
fn hosts_of_two_domains_do_not_fail_while_their_ports_return_one_by_one() {
    let mut world = with_sites();
    assert!(!witness(&mut world, &[1, 2], LeaseState::Expired));
    world.with(|services, cx| services.host_probed(cx, host(1), None));
    world.advance_secs(5);
    assert!(!witness(&mut world, &[2], LeaseState::Expired));
    answer_all(&mut world);
    silence(&mut world, &[2], 2, BOTH);
    assert_eq!(down(&world), [2]);
}

//! The rate of OSD map epochs, and their delivery to OSDs that are far behind.

use std::time::Duration;

use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, PgId};
use mon_types::id::{MapEpoch, Version};
use mon_types::message::osd::FailureFlags;
use mon_types::message::{
    MMonGetOSDMap, MMonSubscribe, MOSDAlive, MOSDFailure, MOSDPGCreated, Message, PaxosServiceMessage,
    SubscribeItem,
};
use serde_json::json;

use super::harness::{World, command_message, fsid};
use super::stretch::two_sites;
use crate::config::Config;
use crate::event::SessionId;

fn paced(options: &[(&str, &str)]) -> World {
    let mut world = two_sites();
    let mut config = Config::default();
    config.services.mon_key = world.services.state.settings.mon_key.clone();
    world.with(|services, cx| services.set_config(cx, &config));
    for (name, value) in options {
        assert_eq!(
            world.run(&json!({"prefix": "config set", "who": "mon", "name": name, "value": value})).code,
            0
        );
    }
    world.advance_secs(60);
    world
}

fn epoch(world: &World) -> u32 {
    world.services.osdmap().epoch.0
}

fn pass_ms(world: &mut World, ms: u64) {
    world.now.mono += Duration::from_millis(ms);
    world.advance_secs(0);
}

fn client(world: &mut World, number: u64) -> SessionId {
    world.open_session(200 + number, "client.admin", "allow *")
}

fn change(world: &mut World, session: SessionId, number: u64) {
    let addr = format!("192.0.2.1:0/{}", number + 1);
    let command = json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": addr});
    world.client_send(session, number + 1, command_message(&command));
}

/// Forty clients change the map 100 times a second. Returns the number of epochs.
fn churn(world: &mut World, changes: u64) -> u32 {
    let (before, clients) = (epoch(world), (0..40).map(|n| client(world, n)).collect::<Vec<_>>());
    for (number, session) in (0..changes).zip(clients.iter().cycle()) {
        change(world, *session, number);
        pass_ms(world, 10);
    }
    epoch(world) - before
}

#[test]
fn a_burst_commits_at_once_and_churn_is_batched() {
    assert_eq!(churn(&mut paced(&[]), 12), 12);
    let mut world = paced(&[]);
    let epochs = churn(&mut world, 600);
    assert!((25..=31).contains(&epochs), "{epochs}");
    pass_ms(&mut world, 360);
    assert_eq!(world.services.osdmap().blocklist.len(), 600);
}

#[test]
fn reports_of_created_pgs_share_an_epoch() {
    for max_osd in [100, 1001] {
        let mut world = paced(&[]);
        assert_eq!(world.run(&json!({"prefix": "osd setmaxosd", "newmax": max_osd})).code, 0);
        assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "new", "pg_num": 32})).code, 0);
        let (pool, before) = (*world.services.osdmap().pools.iter().last().unwrap().0, epoch(&world));
        for seed in 0..32 {
            let osd = world.open_session(300 + u64::from(seed), "osd.0", "allow profile osd");
            world.client_send(osd, 0, MOSDPGCreated { pg: PgId::new(pool, seed), ..Default::default() });
        }
        pass_ms(&mut world, 12);
        assert_eq!(epoch(&world), before + 1);
        assert!(!world.services.osdmap().pool(pool).unwrap().flags.contains(PoolFlags::CREATING));
    }
}

/// Every millisecond osd.0 requests `up_thru` for the newest map. Returns the times of the epochs in milliseconds.
fn peer(world: &mut World, ms: u64) -> Vec<u64> {
    let osd = world.open_session(100, "osd.0", "allow profile osd");
    let has_new_epoch = |_: &u64| {
        let before = epoch(world);
        let paxos = PaxosServiceMessage::at(Version(before.into()));
        world.client_send(osd, 0, MOSDAlive { paxos, want: MapEpoch(before) });
        pass_ms(world, 1);
        epoch(world) > before
    };
    (1..=ms).filter(has_new_epoch).collect()
}

#[test]
fn the_interval_of_peering_doubles_until_an_osd_fails_or_peering_ends() {
    let mut world = paced(&[]);
    assert_eq!(peer(&mut world, 4000), [12, 36, 84, 180, 372, 756, 1524, 2524, 3524]);
    assert_eq!(world.run(&json!({"prefix": "osd down", "ids": ["3"]})).code, 0);
    assert_eq!(peer(&mut world, 40), [12, 30]);
    pass_ms(&mut world, 100);
    pass_ms(&mut world, 2100);
    assert_eq!(peer(&mut world, 40), [9, 27]);
    assert_eq!(peer(&mut paced(&[("paxos_propose_interval", "0")]), 3), [1, 2, 3]);
}

#[test]
fn requests_of_peering_pgs_survive_an_election() {
    let mut world = paced(&[]);
    let before = epoch(&world);
    assert_eq!(peer(&mut world, 1), [0; 0]);
    world.lose_quorum();
    world.form_quorum();
    pass_ms(&mut world, 12);
    assert_eq!(world.services.osdmap().osd(OsdId(0)).unwrap().info.up_thru.0, before);
}

#[test]
fn a_script_seldom_waits() {
    for (clients, waits_max) in [(1, 3), (300, 25)] {
        let (mut world, mut waits) = (paced(&[]), 0);
        for number in 0..300 {
            let session = client(&mut world, number % clients);
            change(&mut world, session, number);
            if world.take_replies(session).is_empty() {
                waits += 1;
                pass_ms(&mut world, 360);
                assert_eq!(world.take_replies(session).len(), 1);
            }
        }
        assert!((1..=waits_max).contains(&waits), "{waits}");
    }
}

#[test]
fn failures_up_thru_fencing_and_other_services_do_not_wait_for_churn() {
    let mut world = paced(&[]);
    let manager = world.open_session(1, "mgr.x", "allow profile mgr");
    let available = super::manager::available("x", 11);
    world.client_send(manager, 0, mon_types::message::MMgrBeacon { available: false, ..available.clone() });
    world.client_send(manager, 0, available);
    churn(&mut world, 20);
    let (held, before) = (world.services.pacer.held.len(), epoch(&world));
    assert!(held > 0);
    let osd = world.open_session(100, "osd.0", "allow profile osd");
    let paxos = PaxosServiceMessage::at(Version(before.into()));
    world.client_send(osd, 0, MOSDAlive { paxos, want: MapEpoch(before) });
    pass_ms(&mut world, 12);
    let (target, flags) = (OsdId(3), FailureFlags(FailureFlags::FAILED.0 | FailureFlags::IMMEDIATE.0));
    let target_addrs = world.services.osdmap().addrs(target).unwrap().client.clone();
    let (fsid, at) = (fsid(), MapEpoch(before));
    world.client_send(
        osd,
        0,
        MOSDFailure { fsid, target, target_addrs, epoch: at, flags, ..Default::default() },
    );
    assert_eq!(world.run(&json!({"prefix": "mgr fail"})).code, 0);
    assert_eq!(world.run(&json!({"prefix": "config-key set", "key": "k", "val": "v"})).code, 0);
    assert_eq!((epoch(&world), world.services.pacer.held.len()), (before + 3, held));
}

#[test]
fn held_changes_survive_an_election() {
    let mut world = paced(&[]);
    churn(&mut world, 20);
    world.lose_quorum();
    world.form_quorum();
    pass_ms(&mut world, 360);
    assert_eq!(world.services.osdmap().blocklist.len(), 20);
}

#[test]
fn the_options_of_ceph_apply_where_they_are_set() {
    assert_eq!(churn(&mut paced(&[("paxos_propose_interval", "0")]), 100), 100);
    assert_eq!(churn(&mut paced(&[("paxos_propose_interval", "2")]), 300), 14);
    let mut world = paced(&[("paxos_min_wait", "0.05")]);
    assert_eq!(churn(&mut world, 4), 0);
    pass_ms(&mut world, 10);
    assert_eq!(world.services.osdmap().blocklist.len(), 4);
}

fn received_epochs(world: &mut World, session: SessionId) -> Vec<u32> {
    let maps = world.take_replies(session).into_iter().filter_map(|envelope| match envelope.message {
        Message::OsdMap(maps) => Some(maps.incremental_maps.into_keys()),
        _ => None,
    });
    maps.flatten().collect()
}

#[test]
fn a_backlog_of_maps_is_sent_once_and_in_pieces() {
    let mut world = two_sites();
    churn(&mut world, 400);
    let subscribe = |world: &mut World, session, flags| {
        let what = [("osdmap".to_owned(), SubscribeItem { start: Version(2), flags })].into();
        world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
        received_epochs(world, session)
    };
    let session = client(&mut world, 50);
    let mut received = subscribe(&mut world, session, 0);
    assert_eq!(received.len(), 160);
    for _ in 0..2 {
        assert!(world.services.next_deadline() <= Some(world.now.mono + Duration::from_millis(10)));
        pass_ms(&mut world, 10);
        received.extend(received_epochs(&mut world, session));
    }
    assert_eq!(received, (2..=epoch(&world)).collect::<Vec<_>>());

    let osd = world.open_session(100, "osd.0", "allow profile osd");
    world.take_replies(osd);
    assert_eq!(subscribe(&mut world, osd, 1).len(), 40);
    world.client_send(osd, 0, MOSDAlive { paxos: PaxosServiceMessage::at(Version(1)), want: MapEpoch(0) });
    assert_eq!(received_epochs(&mut world, osd), [0u32; 0], "these were already sent");
    assert_eq!(subscribe(&mut world, osd, 1).len(), 40, "an explicit subscription is served");

    // The OSD was sent all maps but a new one, and has not processed them yet. It has no subscription left.
    let newest = epoch(&world);
    world.services.state.sessions.find_mut(osd).unwrap().osdmap_sent = MapEpoch(newest - 1);
    world.take_replies(osd);
    world.client_send(osd, 0, MOSDAlive { paxos: PaxosServiceMessage::at(Version(1)), want: MapEpoch(0) });
    assert_eq!(received_epochs(&mut world, osd), [newest]);
}

/// Returns a new process, which has no incrementals in memory, with clients. The test runs its jobs.
fn restarted_with_clients(count: u64) -> (World, Vec<SessionId>) {
    let mut world = two_sites();
    churn(&mut world, 100);
    world.services = world.restarted().unwrap();
    world.form_quorum();
    let sessions = (0..count).map(|n| client(&mut world, 50 + n)).collect();
    pass_ms(&mut world, 1);
    world.computes = false;
    (world, sessions)
}

fn subscribe_from(world: &mut World, session: SessionId, epoch: u64) {
    let what = [("osdmap".to_owned(), SubscribeItem { start: Version(epoch), flags: 0 })].into();
    world.client_send(session, 0, MMonSubscribe { what, hostname: String::new() });
}

#[test]
fn old_maps_are_read_in_bounded_jobs_however_many_osds_are_behind() {
    let (mut world, sessions) = restarted_with_clients(30);
    for session in &sessions {
        subscribe_from(&mut world, *session, 2);
        assert!(received_epochs(&mut world, *session).is_empty());
    }
    let osd = world.open_session(100, "osd.0", "allow profile osd");
    world.take_replies(osd);
    for _ in 0..3 {
        world.client_send(
            osd,
            0,
            MOSDAlive { paxos: PaxosServiceMessage::at(Version(1)), want: MapEpoch(0) },
        );
    }
    assert!(received_epochs(&mut world, osd).is_empty(), "a reply does not bypass the jobs");

    let mut received = vec![Vec::new(); sessions.len()];
    while received != vec![(2..=epoch(&world)).collect::<Vec<_>>(); sessions.len()] {
        world.run_job(None);
        let before: usize = received.iter().map(Vec::len).sum();
        for (session, epochs) in sessions.iter().zip(&mut received) {
            epochs.extend(received_epochs(&mut world, *session));
        }
        assert!(received.iter().map(Vec::len).sum::<usize>() - before < 200);
        pass_ms(&mut world, 10);
    }
    assert_eq!(received_epochs(&mut world, osd).len(), 40);
}

#[test]
fn a_subscription_that_changes_during_a_job_gets_only_its_new_maps() {
    let (mut world, sessions) = restarted_with_clients(1);
    subscribe_from(&mut world, sessions[0], 2);
    subscribe_from(&mut world, sessions[0], 50);
    world.run_job(None);
    world.run_job(None);
    assert_eq!(received_epochs(&mut world, sessions[0]), (50..90).collect::<Vec<_>>());
}

#[test]
fn maps_that_a_job_does_not_find_are_read_again() {
    let (mut world, sessions) = restarted_with_clients(1);
    subscribe_from(&mut world, sessions[0], 2);
    world.run_job(Some(&mon_store::MemoryStore::new()));
    assert_eq!(received_epochs(&mut world, sessions[0]), (2..42).collect::<Vec<_>>());
}

#[test]
fn requests_for_ranges_of_maps_are_served_in_order_and_survive_an_election() {
    let (mut world, sessions) = restarted_with_clients(9);
    for session in &sessions {
        world.client_send(
            *session,
            0,
            MMonGetOSDMap { inc_first: 2, inc_last: 41, ..MMonGetOSDMap::default() },
        );
    }
    let served = |world: &mut World| -> Vec<usize> {
        (0..sessions.len()).filter(|n| received_epochs(world, sessions[*n]).len() == 40).collect()
    };
    world.run_job(None);
    assert_eq!(served(&mut world), [0]);
    world.run_job(None);
    assert_eq!(served(&mut world), [1, 2, 3, 4]);
    world.lose_quorum();
    world.run_job(None);
    assert!(served(&mut world).is_empty());
    world.computes = true;
    world.form_quorum();
    assert_eq!(served(&mut world), [5, 6, 7, 8]);
}

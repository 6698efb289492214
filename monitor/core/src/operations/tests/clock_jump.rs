//! The clocks of a majority are corrected.

use mon_types::entity::EntityType;
use mon_types::message::{MMonPing, MonPingOp};
use mon_types::release::Release;
use serde_json::json;

use super::harness::World;
use super::stretch::run_all;

const HOURS_8: i32 = 8 * 3600;

fn step_own_clock(world: &mut World, secs: i32) {
    world.now.wall.sec = world.now.wall.sec.saturating_add_signed(secs);
    world.with(|services, cx| services.observe_clock(cx));
}

fn receive_pings(world: &mut World) {
    let ping = MMonPing { op: MonPingOp::Ping, stamp: world.now.wall, tracker: Default::default() }.into();
    for (_, info) in world.services.monmap().clone().by_rank().skip(1) {
        world.with(|services, cx| services.record_peer_clock(cx, &info.addrs, &ping));
    }
    world.settle();
}

fn with_hold(hold: &str) -> World {
    let mut world = World::with_options(Release::Reef, &[("mon_clock_jump_hold", hold)]);
    world.advance_secs(5);
    receive_pings(&mut world);
    world
}

fn blocklist(world: &mut World, addr: &str) {
    run_all(world, &[json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": addr})]);
}

fn entries_after(world: &mut World, secs: u64) -> usize {
    world.advance_secs(secs);
    world.services.osdmap().blocklist.iter().count()
}

#[test]
fn an_entry_from_after_a_correction_lasts_its_hour_with_any_hold() {
    for (hold, step) in ["0", "60", "100000"].into_iter().flat_map(|it| [(it, HOURS_8), (it, -HOURS_8)]) {
        let mut world = with_hold(hold);
        step_own_clock(&mut world, step);
        if step < 0 {
            receive_pings(&mut world);
        }
        blocklist(&mut world, "192.0.2.1:0/1");
        receive_pings(&mut world);
        blocklist(&mut world, "192.0.2.1:0/2");
        assert_eq!([entries_after(&mut world, 3590), entries_after(&mut world, 30)], [2, 0], "{hold} {step}");
    }
}

#[test]
fn an_entry_that_a_jump_has_passed_is_kept_for_the_hold_but_not_beyond_its_hour() {
    for (hold, kept) in [("60", 50), ("100000", 3590)] {
        let mut world = with_hold(hold);
        blocklist(&mut world, "192.0.2.1:0/1");
        step_own_clock(&mut world, HOURS_8);
        receive_pings(&mut world);
        assert_eq!([entries_after(&mut world, kept), entries_after(&mut world, 30)], [1, 0], "{hold}");
    }
}

#[test]
fn tickets_keep_their_secret_across_a_correction_and_rotation_continues() {
    let current = |world: &World| {
        let (id, secret) = world.keys().rotating[&EntityType::Osd].current(world.now.wall).unwrap();
        assert!(secret.expires > world.now.wall);
        id
    };
    for hold in ["0", "60", "100000"] {
        let mut world = with_hold(hold);
        let before = current(&world);
        step_own_clock(&mut world, HOURS_8);
        receive_pings(&mut world);
        assert_eq!(current(&world), before);
        world.advance_secs(100);
        assert_eq!(current(&world), before);
        world.advance_secs(7200);
        assert_eq!(current(&world), before + 1);
    }
}

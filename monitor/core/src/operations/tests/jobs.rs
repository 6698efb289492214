//! Replies and OSD map epochs that background jobs compute.

use mon_store::KvStore;
use serde_json::json;

use super::harness::World;
use super::manager::available;
use crate::effect::Effect;

#[test]
fn long_reads_run_serially_block_no_write_and_survive_an_election() {
    let mut world = World::new();
    world.computes = false;
    let [first, rejected, last] =
        [0, 99, 0].map(|epoch| world.send(&json!({"prefix": "osd dump", "epoch": epoch}), &[]));
    world.settle();
    assert_eq!(world.run(&json!({"prefix": "osd set", "key": "noout"})).code, 0);
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(world.effects.iter().filter(|effect| matches!(effect, Effect::Compute(_))).count(), 1);
    assert_eq!(world.reply_to(first), None);

    world.computes = true;
    world.settle();
    let replies = [first, rejected, last].map(|request| world.reply_to(request).unwrap());
    let seen = replies.map(|reply| (reply.code, String::from_utf8_lossy(&reply.output).contains("noout")));
    assert_eq!(seen, [(0, false), (-2, false), (0, true)]);
}

fn large(osds: u32) -> World {
    let mut world = World::new();
    assert_eq!(world.run(&json!({"prefix": "osd setmaxosd", "newmax": osds})).code, 0);
    world
}

#[test]
fn epoch_from_before_an_election_is_rebuilt() {
    let mut world = large(200);
    let before = world.services.osdmap().epoch;
    world.computes = false;
    let first = world.send(&json!({"prefix": "osd set", "key": "noout"}), &[]);
    assert_eq!(world.json(json!({"prefix": "osd stat"}))["epoch"], before.0, "reads are still served");
    world.lose_quorum();
    let second = world.send(&json!({"prefix": "osd set", "key": "noin"}), &[]);
    world.form_quorum();
    assert_eq!(world.reply_to(first), None);

    world.computes = true;
    world.settle();
    assert_eq!([first, second].map(|request| world.reply_to(request).unwrap().code), [0, 0]);
    assert_eq!(world.services.osdmap().epoch, before.next());
    assert!(world.text(&json!({"prefix": "osd stat"})).contains("noout,noin"));
}

#[test]
fn epoch_overtaken_by_another_value_is_rebuilt() {
    let (mut world, mut earlier_leader) = (large(200), large(200));
    let before = world.services.osdmap().epoch.0;
    earlier_leader.commits = false;
    earlier_leader.send(&json!({"prefix": "osd set", "key": "noin"}), &[]);
    earlier_leader.settle();
    world.computes = false;
    let request = world.send(&json!({"prefix": "osd set", "key": "noout"}), &[]);
    world.settle();
    world.store.apply(&[earlier_leader.in_flight.unwrap()], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());

    world.computes = true;
    world.settle();
    assert_eq!(world.reply_to(request).unwrap().code, 0);
    assert_eq!(world.services.osdmap().epoch.0, before + 2);
    assert!(world.text(&json!({"prefix": "osd stat"})).contains("noout,noin"));
}

#[test]
fn beacons_stay_in_order_and_ahead_of_the_commands_of_an_abandoned_value() {
    let mut world = large(200);
    let manager = world.open_session(1, "mgr.x", "allow profile mgr");
    world.computes = false;
    world.send(&json!({"prefix": "osd set", "key": "noout"}), &[]);
    world.settle();
    world.client_send(manager, 1, available("x", 11));
    world.with(|services, cx| services.abandon_overtaken_value(cx));
    world.client_send(manager, 2, available("x", 11));
    let tids: Vec<u64> = world.services.queue.iter().map(|operation| operation.tid).collect();
    assert_eq!(tids, [1, 2, 0]);
}

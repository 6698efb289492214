//! One session's backlog of reads does not delay other sessions.

use mon_types::message::Message;
use serde_json::{Value, json};

use super::harness::{World, command_message};
use crate::effect::Effect;
use crate::event::SessionId;
use crate::quorum::ReadId;

/// Opens a session, and sends commands without serving them.
fn send_many(world: &mut World, id: u64, command: &Value, count: u64) -> SessionId {
    let session = world.open_session(id, "client.x", "allow *");
    for tid in 1..=count {
        let envelope = Message::from(command_message(command)).with_tid(tid);
        world.with(|services, cx| services.client_message(cx, session, envelope, None).unwrap());
    }
    session
}

#[test]
fn a_read_overtakes_the_backlog_of_another_session() {
    let mut world = World::new();
    for key in 0..80 {
        world.run_with_input(&json!({"prefix": "config-key set", "key": key.to_string()}), &[b'x'; 60_000]);
    }
    for prefix in ["osd stat", "osd dump", "config-key ls"] {
        world.effects.clear();
        let greedy = send_many(&mut world, 1, &json!({"prefix": prefix}), 50);
        world.computes = false;
        if prefix == "config-key ls" {
            world.settle();
            assert_eq!(world.services.scans.count(), 50);
        }
        let other = send_many(&mut world, 2, &json!({"prefix": prefix}), 1);
        world.settle();
        world.computes = true;
        world.settle();
        let mut replies = world.effects.iter().filter(|effect| matches!(effect, Effect::Reply { .. }));
        let place =
            replies.position(|effect| matches!(effect, Effect::Reply { session, .. } if *session == other));
        assert!(place.unwrap() <= 2, "{prefix}: {place:?}");
        assert!(world.take_replies(greedy).iter().map(|reply| reply.tid).eq(1..=50));
    }
}

#[test]
fn the_reads_of_a_closed_session_are_dropped_in_one_turn() {
    let mut world = World::new();
    let session = send_many(&mut world, 1, &json!({"prefix": "status"}), 1000);
    world.with(|services, cx| services.client_closed(cx, session));
    world.services.read_requested(ReadId(1000));
    world.with(|services, cx| services.read_ready(cx, ReadId(1000)).unwrap());
    assert_eq!(world.services.reads.count(), 0);
}

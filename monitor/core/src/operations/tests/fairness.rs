//! One session's backlog does not delay other sessions.

use mon_types::message::{MMonGetOSDMap, Message};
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

/// Returns the number of replies before the first one to a session.
fn place_of(world: &World, wanted: SessionId) -> usize {
    let mut replies = world.effects.iter().filter(|effect| matches!(effect, Effect::Reply { .. }));
    replies.position(|effect| matches!(effect, Effect::Reply { session, .. } if *session == wanted)).unwrap()
}

#[test]
fn a_write_overtakes_the_backlog_of_another_session() {
    let mut world = World::new();
    let write = json!({"prefix": "log", "logtext": ["x"]});
    let [greedy, other] = [(1, 2000), (2, 1)].map(|(id, count)| send_many(&mut world, id, &write, count));
    world.settle();
    assert_eq!(place_of(&world, other), 1);
    assert!(world.take_replies(greedy).iter().map(|reply| reply.tid).eq(1..=2000));
}

#[test]
fn a_request_of_old_maps_overtakes_the_backlog_of_another_session() {
    let mut world = World::new();
    world.computes = false;
    let [greedy, other] = [1, 2].map(|id| world.open_session(id, "client.x", "allow *"));
    for session in [greedy; 100].into_iter().chain([other]) {
        world.client_send(session, 0, MMonGetOSDMap::default());
    }
    world.computes = true;
    world.settle();
    assert!(place_of(&world, other) <= 5);
    assert_eq!(world.take_replies(greedy).len(), 100);
}

#[test]
fn a_client_with_a_backlog_is_closed_before_the_others() {
    let mut world = World::new();
    world.services.state.settings.backlog_operations_max = 75;
    let read = json!({"prefix": "osd stat"});
    let [greedy, other] = [(1, 100), (2, 10)].map(|(id, count)| send_many(&mut world, id, &read, count));
    world.settle();
    assert!(world.services.state.sessions.find(greedy).is_none());
    assert_eq!(world.take_replies(other).len(), 10);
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
            assert_eq!(world.services.scans.operations().count(), 50);
        }
        let other = send_many(&mut world, 2, &json!({"prefix": prefix}), 1);
        world.settle();
        world.computes = true;
        world.settle();
        assert!(place_of(&world, other) <= 2, "{prefix}");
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
    assert_eq!(world.services.reads.operations().count(), 0);
}

//! Reads whose answers are made by jobs.

use serde_json::json;

use super::harness::World;
use crate::effect::Effect;

#[test]
fn they_take_turns_hold_up_no_write_and_outlive_an_election() {
    let mut world = World::new();
    world.computes = false;
    let [first, refused, last] =
        [0, 99, 0].map(|epoch| world.send(&json!({"prefix": "osd dump", "epoch": epoch}), &[]));
    world.settle();
    assert_eq!(world.run(&json!({"prefix": "osd set", "key": "noout"})).code, 0);
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(world.effects.iter().filter(|effect| matches!(effect, Effect::Compute(_))).count(), 1);
    assert_eq!(world.reply_to(first), None);

    world.computes = true;
    world.settle();
    let replies = [first, refused, last].map(|request| world.reply_to(request).unwrap());
    let seen = replies.map(|reply| (reply.code, String::from_utf8_lossy(&reply.output).contains("noout")));
    assert_eq!(seen, [(0, false), (-2, false), (0, true)]);
}

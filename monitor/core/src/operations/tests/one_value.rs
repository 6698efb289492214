//! Operations of one value see what the others of it have changed, whichever service that was.

use mon_types::message::MMonJoin;
use serde_json::{Value, json};

use super::harness::{World, addrs, fsid};

/// Prepares commands together; their result codes.
fn together(world: &mut World, commands: &[Value]) -> Vec<i32> {
    world.commits = false;
    world.send(&json!({"prefix": "config-key set", "key": "first", "val": "0"}), b"");
    world.settle();
    let asked: Vec<_> = commands.iter().map(|command| world.send(command, b"")).collect();
    world.commits = true;
    world.commit();
    world.settle();
    asked.into_iter().map(|request| world.reply_to(request).unwrap().code).collect()
}

/// Both answered 0, and only a key type was allowed that the administrator's key no longer had.
#[test]
fn a_new_key_and_new_key_types_do_not_lock_the_administrator_out() {
    let rotate = json!({"prefix": "auth rotate", "entity": "client.admin", "key_type": "aes256k"});
    let allow = json!({"prefix": "mon set", "name": "auth_allowed_ciphers", "value": "aes"});
    assert_eq!(together(&mut World::new(), &[rotate.clone(), allow.clone()]), [0, -1]);
    assert_eq!(together(&mut World::new(), &[allow, rotate]), [0, -22]);
}

/// The core asks to be woken for the end of the wait, and for nothing once that is over.
#[test]
fn a_write_waits_for_those_that_were_just_answered() {
    let mut world = World::new();
    let set = |key: &str| json!({"prefix": "config-key set", "key": key, "val": "1"});
    world.pass(0);
    assert_eq!(together(&mut world, &[set("a"), set("b")]), [0, 0]);
    let tick = world.services.next_deadline();
    world.send(&set("a"), b"");
    assert!(world.services.gathers(world.now));
    world.now.mono = world.services.next_deadline().filter(|end| Some(*end) < tick).unwrap();
    world.with(|services, cx| services.tick(cx));
    assert_eq!(world.services.next_deadline(), tick);
    assert!(!world.services.gathers(world.now));
}

/// Members change one at a time, whoever asks.
#[test]
fn a_second_change_of_members_has_a_value_of_its_own() {
    let mut world = World::new();
    let add = |name: &str, addr: &str| json!({"prefix": "mon add", "name": name, "addr": addr});
    let before = world.services.monmap().epoch.0;
    assert_eq!(together(&mut world, &[add("d", "10.0.0.4"), add("e", "10.0.0.5")]), [0, 0]);
    assert_eq!(world.services.monmap().epoch.0, before + 2);
    let join = MMonJoin { fsid: fsid(), name: "f".into(), addrs: addrs(3306), ..Default::default() };
    world.peer_says(&addrs(3306), join);
    assert_eq!(world.services.monmap().size(), 6);
}

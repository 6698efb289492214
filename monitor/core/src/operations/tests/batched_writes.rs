//! Operations that are batched into one value see each other's changes, across services.

use mon_types::message::MMonJoin;
use serde_json::{Value, json};

use super::harness::{World, addrs, fsid};
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::request::Prepared;

/// Runs commands as one batch, and returns their result codes.
pub(super) fn run_batch(world: &mut World, commands: &[Value]) -> Vec<i32> {
    world.commits = false;
    world.send(&json!({"prefix": "config-key set", "key": "first", "val": "0"}), b"");
    world.settle();
    let requests: Vec<_> = commands.iter().map(|command| world.send(command, b"")).collect();
    world.commits = true;
    world.commit();
    world.settle();
    requests.into_iter().map(|request| world.reply_to(request).unwrap().code).collect()
}

/// Both commands succeeded, and left only a key type allowed that the administrator's key no longer had.
#[test]
fn a_new_key_and_new_key_types_do_not_lock_the_administrator_out() {
    let rotate = json!({"prefix": "auth rotate", "entity": "client.admin", "key_type": "aes256k"});
    let allow = json!({"prefix": "mon set", "name": "auth_allowed_ciphers", "value": "aes"});
    assert_eq!(run_batch(&mut World::new(), &[rotate.clone(), allow.clone()]), [0, -1]);
    assert_eq!(run_batch(&mut World::new(), &[allow, rotate]), [0, -22]);
}

/// The core sets a deadline for the end of the batch delay, and clears it afterwards.
#[test]
fn write_waits_for_the_writers_that_were_just_answered() {
    let mut world = World::new();
    let set = |key: &str| json!({"prefix": "config-key set", "key": key, "val": "1"});
    world.advance_secs(0);
    assert_eq!(run_batch(&mut world, &[set("a"), set("b")]), [0, 0]);
    let tick = world.services.next_deadline();
    world.send(&set("a"), b"");
    assert!(world.services.should_delay_batch(world.now));
    world.now.mono = world.services.next_deadline().filter(|end| Some(*end) < tick).unwrap();
    world.with(|services, cx| services.tick(cx));
    assert_eq!(world.services.next_deadline(), tick);
    assert!(!world.services.should_delay_batch(world.now));
}

/// Members change one at a time, whatever the source of the request.
#[test]
fn a_second_change_of_members_has_a_value_of_its_own() {
    let mut world = World::new();
    let add = |name: &str, addr: &str| json!({"prefix": "mon add", "name": name, "addr": addr});
    let before = world.services.monmap().epoch.0;
    assert_eq!(run_batch(&mut world, &[add("d", "10.0.0.4"), add("e", "10.0.0.5")]), [0, 0]);
    assert_eq!(world.services.monmap().epoch.0, before + 2);
    let join = MMonJoin { fsid: fsid(), name: "f".into(), addrs: addrs(3306), ..Default::default() };
    world.peer_send(&addrs(3306), join);
    assert_eq!(world.services.monmap().size(), 6);
}

#[test]
fn a_change_that_leaves_the_value_empty_is_answered() {
    const STORES_NOTHING: Command =
        write("config-key set", "", |_, _| Ok(Prepared::changed(CommandReply::done("done"))));
    let mut world = World::new();
    let values = world.values;
    let request = world.send(&json!({"prefix": "config-key set", "key": "k", "val": "v"}), b"");
    let mut operation = world.services.queue.pop().unwrap();
    operation.call.as_mut().unwrap().command = &STORES_NOTHING;
    world.services.queue.put_back(operation);
    world.settle();
    assert_eq!((world.reply_to(request), world.values), (Some(CommandReply::done("done")), values));
}

#[test]
fn a_value_waits_for_the_interval_that_the_consensus_asks_for() {
    let mut world = World::new();
    world.advance_secs(0);
    let (tick, end) =
        (world.services.next_deadline(), world.now.mono + std::time::Duration::from_millis(100));
    world.services.delay_batch_until(end);
    world.send(&json!({"prefix": "config-key set", "key": "k", "val": "1"}), b"");
    assert!(world.services.should_delay_batch(world.now));
    assert_eq!(world.services.next_deadline(), Some(end));
    world.now.mono = end;
    assert!(!world.services.should_delay_batch(world.now));
    assert_eq!(world.services.next_deadline(), tick);
}

//! A rejected command on an OSD ID changes nothing, whatever else is in its round.

use mon_osdmap::OsdId;
use mon_types::features::Features;
use mon_types::message::MOSDBoot;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::{World, fsid};
use crate::event::SessionId;

const UUIDS: [&str; 2] = ["7d5b1b1e-5f0e-4c55-8d2c-0c2f5a1f3e10", "7d5b1b1e-5f0e-4c55-8d2c-0c2f5a1f3e11"];

/// Runs a command in one round with another that changes the map.
fn run_batched_with_a_change(world: &mut World, command: &Value, input: &[u8]) -> i32 {
    let before = world.services.versions()["osdmap"].0;
    let rejected = world.send(command, input);
    let other = world.send(&json!({"prefix": "osd set", "key": "noout"}), &[]);
    world.settle();
    assert_eq!(world.reply_to(other).map(|reply| reply.code), Some(0));
    assert_eq!(world.services.versions()["osdmap"].0, before + 1);
    world.reply_to(rejected).expect("a reply").code
}

pub(super) fn with_osds() -> World {
    let mut world = World::new();
    for uuid in UUIDS {
        assert_eq!(world.run(&json!({"prefix": "osd new", "uuid": uuid})).code, 0);
    }
    world
}

/// Boots one of the two OSDs.
pub(super) fn boot(world: &mut World, id: i32) -> SessionId {
    let session = world.open_session(1 + id as u64, &format!("osd.{id}"), "allow profile osd");
    let mut boot = MOSDBoot { osd_features: Features::all(Release::Tentacle).0, ..Default::default() };
    boot.superblock.cluster = fsid();
    boot.superblock.whoami = OsdId(id);
    boot.superblock.osd = UUIDS[id as usize].parse().unwrap();
    world.client_send(session, 1, boot);
    session
}

#[test]
fn osd_rm_removes_none_if_one_is_up() {
    let mut world = with_osds();
    boot(&mut world, 1);
    assert_eq!(world.json(json!({"prefix": "osd stat"}))["num_up_osds"], 1);

    let remove = json!({"prefix": "osd rm", "ids": ["0", "1"]});
    assert_eq!(run_batched_with_a_change(&mut world, &remove, &[]), -16);
    assert_eq!(world.text(&json!({"prefix": "osd ls"})), "0\n1\n");
}

#[test]
fn a_dm_crypt_key_that_does_not_match_leaves_no_cephx_key() {
    let mut world = with_osds();
    let destroy = json!({"prefix": "osd destroy-actual", "id": 0, "yes_i_really_mean_it": true});
    assert_eq!(world.run(&destroy).code, 0);
    let stored =
        json!({"prefix": "config-key set", "key": format!("dm-crypt/osd/{}/luks", UUIDS[0]), "val": "old"});
    assert_eq!(world.run(&stored).code, 0);

    let new = json!({"prefix": "osd new", "uuid": UUIDS[0], "id": 0});
    let key = "AQBCp+VnAAAAABAAVmZ2bXl0ZXN0a2V5MDAwMQ==";
    let input = json!({"cephx_secret": key, "cephx_lockbox_secret": key, "dmcrypt_key": "new"}).to_string();
    assert_eq!(run_batched_with_a_change(&mut world, &new, input.as_bytes()), -17);
    assert_eq!(world.run(&json!({"prefix": "auth get", "entity": "osd.0"})).code, -2);
}

#[test]
fn a_replacement_disk_of_another_class_is_accepted_with_a_remark() {
    let mut world = with_osds();
    let class = json!({"prefix": "osd crush set-device-class", "class": "ssd", "ids": ["0"]});
    assert_eq!(world.run(&class).code, 0);
    let destroy = json!({"prefix": "osd destroy-actual", "id": 0, "yes_i_really_mean_it": true});
    assert_eq!(world.run(&destroy).code, 0);

    let new = json!({"prefix": "osd new", "uuid": UUIDS[0], "id": 0});
    let reply = world.run_with_input(&new, br#"{"crush_device_class": "hdd"}"#);
    assert!(reply.code == 0 && reply.message.contains("rm-device-class"), "{reply:?}");
    assert_eq!(world.services.osdmap().crush.class_of(0), Some("ssd"));
}

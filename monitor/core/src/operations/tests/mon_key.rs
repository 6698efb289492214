//! `auth rotate mon.`, with the results of Ceph 20.2.4.

use std::sync::Arc;

use mon_cephx::view::AuthView;
use mon_types::entity::EntityName;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::World;
use super::restore::restore;
use crate::effect::Effect;

fn published(world: &World) -> Arc<AuthView> {
    let views = world.effects.iter().rev().find_map(|effect| match effect {
        Effect::PublishAuth(view) => Some(view.clone()),
        _ => None,
    });
    views.unwrap()
}

fn of_mon(prefix: &str) -> Value {
    json!({"prefix": prefix, "entity": "mon."})
}

#[test]
fn rotation_stores_the_key_and_revokes_that_of_the_file() {
    let mut world = World::new();
    let of_file = published(&world).mon.key.clone();
    assert!(!world.text(&json!({"prefix": "auth ls"})).contains("mon.\n"));

    let rotated = world.json(of_mon("auth rotate"));
    assert_eq!(rotated[0]["caps"], json!({"mon": "allow *"}));
    assert_eq!(world.json(of_mon("auth get")), rotated);
    assert!(world.text(&json!({"prefix": "auth ls"})).contains("mon.\n"));
    let view = published(&world);
    assert_ne!(view.mon.key, of_file);
    assert_eq!(rotated[0]["key"], view.mon.key.to_base64().as_str());
    assert_eq!(view.entity(&EntityName::mon()).unwrap().key, view.mon.key);
    assert_eq!(view.mon_fallback, None);

    world.lose_quorum();
    world.advance_secs(5);
    let outside = published(&world);
    assert_eq!((&outside.mon.key, &outside.mon_fallback), (&view.mon.key, &Some(of_file)));
    world.form_quorum();
    assert_eq!(published(&world).mon_fallback, None);
}

#[test]
fn the_stored_key_cannot_be_removed() {
    let mut world = World::new();
    let rotated = world.json(of_mon("auth rotate"));
    assert_eq!(world.run(&of_mon("auth rm")).code, -22);
    assert_eq!(world.json(of_mon("auth get")), rotated);
}

#[test]
fn the_old_key_type_can_be_disallowed_after_a_rotation() {
    let mut world = World::new();
    let only_new = json!({"prefix": "mon set", "name": "auth_allowed_ciphers", "value": "aes256k"});
    for entity in ["client.admin", "mon."] {
        assert_eq!(world.run(&only_new).code, -1, "{entity} has an aes key");
        world.text(&json!({"prefix": "auth rotate", "entity": entity, "key_type": "aes256k"}));
    }
    assert_eq!(world.run(&only_new).code, 0);
}

#[test]
fn older_releases_keep_the_key_in_the_file() {
    let mut world = World::of_release(Release::Reef);
    let reply = world.run(&json!({"prefix": "auth caps", "entity": "mon.", "caps": ["mon", "allow r"]}));
    assert!(reply.code == -22 && reply.message.contains("keyring file"), "{reply:?}");
}

/// A backup has the keyring file, which a rotation does not change.
#[test]
fn a_restored_monitor_uses_the_rotated_key() {
    let mut world = World::new();
    let of_file = published(&world).mon.key.clone();
    let rotated = world.json(of_mon("auth rotate"));
    world.effects.clear();
    let mut world = restore(world);
    let view = published(&world);
    assert_ne!(view.mon.key, of_file);
    assert_eq!(rotated[0]["key"], view.mon.key.to_base64().as_str());
    assert_eq!(view.mon_fallback, None);
    assert_eq!(world.json(of_mon("auth get")), rotated);
}

#[test]
fn use_mon_keyring_prefers_the_file_to_the_rotated_key() {
    let mut world = World::with_options(Release::Tentacle, &[("mon_use_keyring", "true")]);
    let of_file = published(&world).mon.key.clone();
    assert_ne!(world.json(of_mon("auth rotate"))[0]["key"], of_file.to_base64().as_str());
    assert_eq!(published(&world).mon.key, of_file);
}

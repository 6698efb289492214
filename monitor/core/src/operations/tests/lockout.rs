//! Lockout protection: no change of keys, caps or key types removes the last administrator's caps, and an input
//! mistake removes no entity's caps.

use mon_types::features::MonFeatures;
use mon_types::id::Rank;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::World;

fn caps_of(world: &mut World, entity: &str) -> Value {
    world.json(json!({"prefix": "auth get", "entity": entity}))[0]["caps"].clone()
}

fn keyring_of(world: &mut World, entity: &str) -> String {
    world.text(&json!({"prefix": "auth get", "entity": entity}))
}

/// Returns a keyring without its caps lines, as clients have it in /etc/ceph.
fn without_caps(keyring: &str) -> String {
    keyring.lines().filter(|line| !line.contains("caps")).map(|line| format!("{line}\n")).collect()
}

#[test]
fn a_keyring_without_caps_is_not_imported() {
    for release in [Release::Pacific, Release::Reef, Release::Tentacle] {
        let mut world = World::of_release(release);
        world.run(&json!({"prefix": "auth add", "entity": "client.x", "caps": ["mon", "allow r"]}));
        let (admin, x) = (keyring_of(&mut world, "client.admin"), keyring_of(&mut world, "client.x"));
        let version = world.services.versions()["auth"];
        // The first entity has caps and the second does not, so nothing is imported.
        let mixed = x.replace("allow r", "allow rw") + &without_caps(&admin);
        for file in [without_caps(&admin), without_caps(&x), mixed] {
            let reply = world.run_with_input(&json!({"prefix": "auth import"}), file.as_bytes());
            assert_eq!(reply.code, -22, "{}", reply.message);
            assert!(reply.message.contains("no caps supplied"), "{}", reply.message);
        }
        assert_eq!((world.services.versions()["auth"], keyring_of(&mut world, "client.x")), (version, x));
        assert_eq!(caps_of(&mut world, "client.admin")["mon"], "allow *");
    }
}

/// An export from a Ceph cluster may contain caps that its own commands would reject today.
#[test]
fn unparsable_caps_are_imported_and_reported() {
    let mut world = World::new();
    let old = keyring_of(&mut world, "client.bootstrap-osd").replace("client.bootstrap-osd", "client.old");
    let old = old.replace("caps mon = \"allow profile bootstrap-osd\"", "caps osd = \"allow rwx auid 4\"");
    assert!(old.contains("auid"), "{old}");
    assert_eq!(world.run_with_input(&json!({"prefix": "auth import"}), old.as_bytes()).code, 0);
    assert_eq!(caps_of(&mut world, "client.old")["osd"], "allow rwx auid 4");
    assert!(world.text(&json!({"prefix": "health", "detail": "detail"})).contains("AUTH_BAD_CAPS"));
}

/// As in Ceph 16.2.15, only caps on the command line are checked.
#[test]
fn a_key_is_added_with_the_caps_of_its_file() {
    let mut world = World::new();
    let file = keyring_of(&mut world, "client.bootstrap-osd").replace("client.bootstrap-osd", "client.old");
    let file = file.replace("caps mon = \"allow profile bootstrap-osd\"", "caps osd = \"allow rwx auid 4\"");
    let add = json!({"prefix": "auth add", "entity": "client.old"});
    assert_eq!(world.run_with_input(&add, file.as_bytes()).code, 0);
    assert_eq!(world.run_with_input(&add, file.as_bytes()).code, 0);
    let other = keyring_of(&mut world, "client.admin").replace("client.admin", "client.old");
    let rekeyed = without_caps(&other) + "caps osd = \"allow rwx auid 4\"\n";
    assert_eq!(world.run_with_input(&add, rekeyed.as_bytes()).code, -17);
}

#[test]
fn last_administrator_cannot_lose_its_caps() {
    let mut world = World::new();
    let keyring = keyring_of(&mut world, "client.admin");
    let less = keyring.replace("caps mon = \"allow *\"", "caps mon = \"allow r\"");
    let without_mon: String =
        keyring.lines().filter(|line| !line.contains("caps mon")).map(|line| format!("{line}\n")).collect();
    let attempts = [
        (json!({"prefix": "auth rm", "entity": "client.admin"}), String::new()),
        (json!({"prefix": "auth del", "entity": "client.admin"}), String::new()),
        (json!({"prefix": "auth caps", "entity": "client.admin", "caps": ["osd", "allow *"]}), String::new()),
        (
            json!({"prefix": "auth caps", "entity": "client.admin", "caps": ["mon", "allow rw"]}),
            String::new(),
        ),
        (
            json!({"prefix": "auth caps", "entity": "client.admin", "caps": ["mon", "allow * network 10.0.0.0/8"]}),
            String::new(),
        ),
        (json!({"prefix": "auth caps", "entity": "client.admin", "caps": []}), String::new()),
        (json!({"prefix": "auth import"}), less),
        (json!({"prefix": "auth import"}), without_mon),
    ];
    let version = world.services.versions()["auth"];
    for (command, input) in &attempts {
        let reply = world.run_with_input(command, input.as_bytes());
        assert_eq!(reply.code, -1, "{command}: {}", reply.message);
        assert!(reply.message.contains("client.admin is the last"), "{}", reply.message);
    }
    assert_eq!(
        (world.services.versions()["auth"], keyring_of(&mut world, "client.admin")),
        (version, keyring)
    );

    // With a second administrator, all of these commands are allowed.
    world.run(&json!({"prefix": "auth add", "entity": "client.root", "caps": ["mon", "allow *"]}));
    let whole = keyring_of(&mut world, "client.admin");
    for (command, input) in &attempts {
        assert_eq!(world.run_with_input(command, input.as_bytes()).code, 0, "{command}");
        assert_eq!(world.run_with_input(&json!({"prefix": "auth import"}), whole.as_bytes()).code, 0);
    }
    assert_eq!(world.run(&json!({"prefix": "auth rm", "entity": "client.admin"})).code, 0);
    assert_eq!(world.run(&json!({"prefix": "auth rm", "entity": "client.root"})).code, -1);
}

#[test]
fn one_import_may_move_admin_caps_to_another_entity() {
    let mut world = World::new();
    let keyring = keyring_of(&mut world, "client.admin");
    let other = keyring.replace("client.admin", "client.zoe");
    let file = keyring.replace("caps mon = \"allow *\"", "caps mon = \"allow r\"") + &other;
    assert_eq!(world.run_with_input(&json!({"prefix": "auth import"}), file.as_bytes()).code, 0);
    assert_eq!(caps_of(&mut world, "client.admin")["mon"], "allow r");
}

#[test]
fn administrator_with_a_disallowed_key_type_does_not_count() {
    let mut world = World::new();
    // client.root has full caps, but only a key of the newer type.
    let add = json!({"prefix": "auth add", "entity": "client.root", "caps": ["mon", "allow *"], "key_type": "aes256k"});
    assert_eq!(world.run(&add).code, 0);
    let only = |cipher: &str| json!({"prefix": "mon set", "name": "auth_allowed_ciphers", "value": cipher});
    assert_eq!(world.run(&only("aes256k")).code, -1, "mon. and client.admin have keys of type aes");
    assert_eq!(world.run(&only("aes")).code, 0);
    assert_eq!(world.run(&json!({"prefix": "auth rm", "entity": "client.admin"})).code, -1);
    assert_eq!(world.run(&only("aes,aes256k")).code, 0);
    assert_eq!(world.run(&json!({"prefix": "auth rm", "entity": "client.admin"})).code, 0);
    assert_eq!(world.run(&only("aes")).code, -1, "client.root is the last");
}

/// ceph-mon before 20.2.4 does not support keys of the newer type.
#[test]
fn key_types_that_a_member_cannot_read_are_rejected() {
    let mut world = World::new();
    let new = json!({"prefix": "auth get-or-create", "entity": "client.new", "key_type": "aes256k"});
    world.run(&new);
    let file = keyring_of(&mut world, "client.new") + "caps mon = \"allow r\"\n";
    world.view.all_moncluster = false;
    world.view.mon_features = MonFeatures::all(Release::Reef);
    world.view.metadata.remove(&Rank(2));
    world.form_quorum();
    let other = json!({"prefix": "auth get-or-create", "entity": "client.other", "key_type": "aes256k"});
    let rotate = json!({"prefix": "auth rotate", "entity": "client.admin", "key_type": "aes256k"});
    let import = json!({"prefix": "auth import"});
    let service = json!({"prefix": "mon set", "name": "auth_service_cipher", "value": "aes256k"});
    for command in [other, rotate, import, service] {
        let reply = world.run_with_input(&command, file.as_bytes());
        assert_eq!(reply.code, -95, "{command}: {}", reply.message);
    }
    let old = json!({"prefix": "auth get-or-create", "entity": "client.other", "key_type": "aes"});
    assert_eq!(world.run(&old).code, 0);
}

/// Only `get-or-create` accepts a subset of the existing caps.
#[test]
fn adding_an_entity_again_with_other_caps_is_rejected() {
    let mut world = World::new();
    let caps = json!(["mon", "allow r", "osd", "allow rw"]);
    let with = |prefix: &str, caps: &Value| json!({"prefix": prefix, "entity": "client.x", "caps": caps});
    assert_eq!(world.run(&with("auth add", &caps)).code, 0);
    assert_eq!(world.run(&with("auth add", &caps)).code, 0);
    for other in [json!([]), json!(["mon", "allow r"]), json!(["mon", "allow r", "osd", "allow r"])] {
        assert_eq!(world.run(&with("auth add", &other)).code, -22, "{other}");
    }
    let more = json!(["mon", "allow r", "osd", "allow rw", "mds", "allow"]);
    assert_eq!(world.run(&with("auth add", &more)).code, -22);
    assert_eq!(world.run(&json!({"prefix": "auth add", "entity": "client.x"})).code, -22);
    for part in [json!([]), json!(["mon", "allow r"]), caps] {
        assert_eq!(world.run(&with("auth get-or-create", &part)).code, 0, "{part}");
    }
    assert_eq!(world.run(&with("auth get-or-create", &more)).code, -22);
}

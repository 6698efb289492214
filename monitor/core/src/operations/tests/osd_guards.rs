//! Commands on OSDs and the CRUSH map that must be rejected, or must not lose anything.

use mon_osdmap::OsdId;
use mon_osdmap::crush::RuleType;
use serde_json::{Value, json};

use super::harness::World;
use super::stretch::{run_all, two_sites};

const UUID: &str = "00000009-0000-4000-8000-000000000009";
const KEY: &str = "AQAAAAAAAAAAABAAAAAAAAAAAAAAAAAAAAAAAA==";

fn osd_new(world: &mut World, input: &str) -> (i32, String) {
    let reply = world.run_with_input(&json!({"prefix": "osd new", "uuid": UUID}), input.as_bytes());
    (reply.code, reply.message)
}

fn secrets(dmcrypt_key: &str, end: &str) -> String {
    format!(
        r#"{{"cephx_secret": "{KEY}", "cephx_lockbox_secret": "{KEY}", "dmcrypt_key": "{dmcrypt_key}"{end}"#
    )
}

fn config_keys(world: &mut World) -> Vec<String> {
    let keys = world.json(json!({"prefix": "config-key ls"}));
    let keys = keys.as_array().unwrap().iter().map(|key| key.as_str().unwrap().to_owned());
    keys.filter(|key| !key.starts_with("config")).collect()
}

#[test]
fn osd_new_keeps_every_key_or_creates_nothing() {
    let mut world = World::new();
    for input in [secrets("phrase", ""), secrets("phrase", r#", "cephx_secret": 1}"#), format!("[\"{KEY}\"]")]
    {
        let (code, message) = osd_new(&mut world, &input);
        assert!(code == -22 && !message.contains(KEY) && !message.contains("phrase"), "{code} {message}");
    }
    assert!(!world.services.osdmap().exists(OsdId(0)));

    assert_eq!(osd_new(&mut world, &secrets("phrase", ",}")), (0, String::new()));
    assert_eq!(osd_new(&mut world, &secrets("other", "}")).0, -17);
    let stored = json!({"prefix": "config-key get", "key": format!("dm-crypt/osd/{UUID}/luks")});
    assert_eq!(world.text(&stored), "phrase");
    assert!(osd_new(&mut world, &secrets("phrase", r#", "typo": ""}"#)).1.contains("typo"));
}

#[test]
fn destroying_an_osd_removes_its_private_config_keys_alone() {
    let mut world = World::new();
    assert_eq!(osd_new(&mut world, &secrets("phrase", "}")).0, 0);
    let keys = ["daemon-private/osd.0/a", "daemon-private/osd.0/b", "daemon-private/osd.01/a"];
    run_all(&mut world, &keys.map(|key| json!({"prefix": "config-key set", "key": key, "val": "v"})));
    run_all(&mut world, &[json!({"prefix": "osd destroy-actual", "id": 0, "yes_i_really_mean_it": true})]);
    assert_eq!(config_keys(&mut world), keys[2..]);
}

#[test]
fn a_huge_osd_id_is_rejected() {
    let mut world = World::new();
    for prefix in ["osd new", "osd create"] {
        assert_eq!(world.run(&json!({"prefix": prefix, "uuid": UUID, "id": 2_000_000_000})).code, -34);
    }
}

#[test]
fn all_means_every_osd_only_as_the_first_word() {
    let mut world = two_sites();
    assert_eq!(world.run(&json!({"prefix": "osd out", "ids": ["3", "all"]})).code, -22);
    assert!((0..3).all(|osd| world.services.osdmap().is_in(OsdId(osd))));
}

#[test]
fn the_managers_reweights_are_accepted() {
    let mut world = two_sites();
    run_all(&mut world, &[json!({"prefix": "osd reweightn", "weights": "{'0':'32768','1':'16384'}"})]);
    assert_eq!([0, 1].map(|osd| world.services.osdmap().weight(OsdId(osd)).0), [32768, 16384]);
}

#[test]
fn a_moved_or_linked_host_keeps_its_weight_in_the_weight_set() {
    for verb in ["move", "link"] {
        let mut world = two_sites();
        run_all(
            &mut world,
            &[
                json!({"prefix": "osd crush weight-set create-compat"}),
                json!({"prefix": "osd crush weight-set reweight-compat", "item": "osd.0", "weight": [0.5]}),
                json!({"prefix": format!("osd crush {verb}"), "name": "h0", "args": ["rack=r", "root=other"]}),
            ],
        );
        let crush = world.services.osdmap().crush.clone();
        let sets = world.json(json!({"prefix": "osd crush weight-set dump"}));
        for name in ["r", "other"] {
            let is_it = |entry: &&Value| entry["bucket_id"] == crush.item_named(name).unwrap();
            let entry = sets["-1"].as_array().unwrap().iter().find(is_it).unwrap();
            assert_eq!(entry["weight_set"][0][0].as_f64(), Some(0.5), "{verb}: {name}");
        }
    }
}

#[test]
fn a_crush_map_must_keep_the_type_of_each_pools_rule() {
    let mut world = two_sites();
    let mut crush = (*world.services.osdmap().crush).clone();
    crush.rules.iter_mut().flatten().for_each(|rule| rule.rule_type = RuleType::ERASURE);
    let reply =
        world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &crush.to_bytes(world.view.features));
    assert_eq!((reply.code, &*reply.message), (-22, "pool 1 type does not match rule 0"));
}

#[test]
fn prior_version_sees_an_edit_of_the_same_round() {
    let mut world = two_sites();
    let map = world.services.osdmap();
    let (version, encoded) = (map.crush_version, map.crush.to_bytes(world.view.features));
    world.send(&json!({"prefix": "osd crush add-bucket", "name": "r", "type": "rack"}), &[]);
    let stale = world.send(&json!({"prefix": "osd setcrushmap", "prior_version": version}), &encoded);
    world.settle();
    assert_eq!(world.reply_to(stale).map(|reply| reply.code), Some(-1));
    assert!(world.services.osdmap().crush.item_named("r").is_some());
}

#[test]
fn current_clients_do_not_keep_require_min_compat_client_from_rising() {
    let mut world = World::of_release(mon_types::release::Release::Pacific);
    world.open_session(1, "client.admin", "allow *");
    run_all(&mut world, &[json!({"prefix": "osd set-require-min-compat-client", "version": "octopus"})]);
}

#[test]
fn a_blocklist_range_cannot_cover_every_address() {
    let mut world = World::new();
    let add = |addr| json!({"prefix": "osd blocklist", "range": "range", "blocklistop": "add", "addr": addr});
    assert_eq!(["0.0.0.0/0", "192.0.2.0:0/24"].map(|addr| world.run(&add(addr)).code), [-22, 0]);
}

#[test]
fn a_bucket_is_not_swapped_with_any_of_its_parents() {
    let mut world = two_sites();
    run_all(&mut world, &[json!({"prefix": "osd crush link", "name": "h0", "args": ["datacenter=dc2"]})]);
    for site in ["dc1", "dc2"] {
        let swap = json!({"prefix": "osd crush swap-bucket", "source": site, "dest": "h0", "yes_i_really_mean_it": true});
        assert_eq!(world.run(&swap).code, -22, "{site}");
    }
}

#[test]
fn the_primary_of_an_erasure_coded_pg_cannot_be_upmapped() {
    let mut world = two_sites();
    run_all(
        &mut world,
        &[
            json!({"prefix": "osd set-require-min-compat-client", "version": "reef", "yes_i_really_mean_it": true}),
            json!({"prefix": "osd pool create", "pool": "coded", "pool_type": "erasure"}),
        ],
    );
    for id in 0..4 {
        let reply = world.run(&json!({"prefix": "osd pg-upmap-primary", "pgid": "2.0", "id": id}));
        assert!(reply.code == -22 && reply.message.contains("replicated pools"), "{}", reply.message);
    }
}

#[test]
fn a_stretch_pool_needs_enough_buckets_of_a_bucket_type() {
    let mut world = two_sites();
    for (count, barrier, code) in
        [(0, "datacenter", -22), (2, "osd", -22), (3, "datacenter", -1), (2, "datacenter", 0)]
    {
        let command = json!({
            "prefix": "osd pool stretch set", "pool": "data", "crush_rule": "spread", "size": 4, "min_size": 2,
            "peering_crush_bucket_count": count, "peering_crush_bucket_target": 2, "peering_crush_bucket_barrier": barrier,
        });
        assert_eq!(world.run(&command).code, code, "{count} {barrier}");
    }
}

#[test]
fn a_new_leader_scales_recovery_priorities_into_their_range() {
    let mut world = World::new();
    world.advance_secs(10);
    let allow = json!({"prefix": "config set", "who": "mon", "name": "debug_allow_any_pool_priority", "value": "true"});
    run_all(&mut world, &[allow]);
    let pools = ["100", "55", "-3"];
    for pool in pools {
        let set = json!({"prefix": "osd pool set", "pool": pool, "var": "recovery_priority", "val": pool});
        run_all(&mut world, &[json!({"prefix": "osd pool create", "pool": pool}), set]);
    }
    world.lose_quorum();
    world.form_quorum();
    world.advance_secs(10);
    let get = |pool| json!({"prefix": "osd pool get", "pool": pool, "var": "recovery_priority"});
    assert_eq!(pools.map(|pool| world.json(get(pool))["recovery_priority"].clone()), [10, 5, -3]);
}

//! Concurrent OSD commands have the same result as one after another, and share an epoch unless they conflict.

use serde_json::{Value, json};

use super::batched_writes::run_batch;
use super::harness::World;
use super::stretch::two_sites;

fn on_osd(prefix: &str, id: &str) -> Value {
    json!({"prefix": prefix, "ids": [id]})
}

/// The incremental changed an OSD beyond `max_osd`, and the leader exited.
#[test]
fn max_osd_is_lowered_below_an_osd_of_the_same_batch() {
    let mut world = World::new();
    let lower = json!({"prefix": "osd setmaxosd", "newmax": 0});
    let commands = [json!({"prefix": "osd create"}), on_osd("osd out", "0"), on_osd("osd rm", "0"), lower];
    assert_eq!(run_batch(&mut world, &commands), [0; 4]);
    assert_eq!(world.json(json!({"prefix": "osd getmaxosd"}))["max_osd"], 0);
}

#[test]
fn a_new_osd_is_reweighted_and_counts_for_all() {
    for (command, state) in [
        (json!({"prefix": "osd reweight", "id": 0, "weight": 0.5}), json!(["exists"])),
        (on_osd("osd add-noout", "all"), json!(["exists", "new", "noout"])),
    ] {
        let mut world = World::new();
        assert_eq!(run_batch(&mut world, &[json!({"prefix": "osd create"}), command]), [0, 0]);
        assert_eq!(world.json(json!({"prefix": "osd info", "id": 0}))["state"], state);
    }
}

#[test]
fn the_pgs_of_a_new_pool_exist() {
    let commands =
        [json!({"prefix": "osd pool create", "pool": "p"}), json!({"prefix": "osd pg-temp", "pgid": "2.0"})];
    assert_eq!(run_batch(&mut two_sites(), &commands), [0, 0]);
}

#[test]
fn a_client_that_is_blocklisted_again_gets_the_new_expiry_time() {
    let mut world = World::new();
    let blocklist = |operation: &str, secs: f64| json!({"prefix": "osd blocklist", "blocklistop": operation, "addr": "192.0.2.1", "expire": secs});
    world.run(&blocklist("add", 10.0));
    assert_eq!(run_batch(&mut world, &[blocklist("rm", 0.0), blocklist("add", 3600.0)]), [0, 0]);
    world.advance_secs(60);
    assert!(world.text(&json!({"prefix": "osd blocklist ls"})).contains("192.0.2.1"));
}

/// The balancer sends hundreds of upmaps at once.
#[test]
fn commands_for_different_osds_and_pgs_share_an_epoch() {
    let mut world = two_sites();
    world.run(&json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"}));
    world.advance_secs(10);
    let upmap = |pgid: &str| json!({"prefix": "osd pg-upmap-items", "pgid": pgid, "id": [0, 1]});
    let before = world.services.state.maps.osd.map.epoch;
    let commands = [on_osd("osd out", "2"), on_osd("osd out", "3"), upmap("1.0"), upmap("1.1")];
    assert_eq!(run_batch(&mut world, &commands), [0; 4]);
    assert_eq!(world.services.state.maps.osd.map.epoch, before.next());
}

#[test]
fn weight_sets_beside_straw_buckets_do_not_depend_on_batching() {
    let commands = [
        json!({"prefix": "osd crush weight-set create-compat"}),
        json!({"prefix": "osd crush tunables", "profile": "legacy"}),
        json!({"prefix": "osd crush add", "id": 0, "weight": 2.5, "args": ["rack=r", "root=default"]}),
        json!({"prefix": "osd crush reweight-all"}),
    ];
    let [mut serial, mut batched] = [World::new(), World::new()].map(|mut world| {
        world.run(&json!({"prefix": "osd create"}));
        world
    });
    assert_eq!(commands.each_ref().map(|command| serial.run(command).code), [0; 4]);
    assert_eq!(run_batch(&mut batched, &commands), [0; 4]);
    let dump = |world: &mut World| world.json(json!({"prefix": "osd crush weight-set dump"}));
    assert_eq!(dump(&mut batched), dump(&mut serial));
}

#[test]
fn a_new_tier_has_the_snapshots_of_its_base_pool() {
    let commands = [
        json!({"prefix": "osd pool create", "pool": "base"}),
        json!({"prefix": "osd pool create", "pool": "cache"}),
        json!({"prefix": "osd pool mksnap", "pool": "base", "snap": "s"}),
        json!({"prefix": "osd tier add", "pool": "base", "tierpool": "cache"}),
        json!({"prefix": "osd pool force-remove-snap", "pool": "cache"}),
    ];
    assert_eq!(run_batch(&mut World::new(), &commands), [0; 5]);
}

//! `osd undo`, and the differences between maps that `mon preview` and `mon history` print.

use mon_osdmap::{OsdMap, PoolId};
use serde_json::{Value, json};

use super::harness::World;
use super::stretch::two_sites;

fn map(world: &World) -> OsdMap {
    world.services.state.maps.osd.map.clone()
}

/// Runs a command that must succeed, and returns the newest epoch.
fn run(world: &mut World, command: &Value) -> u32 {
    let reply = world.run(command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
    map(world).epoch.0
}

fn undo(epoch: u32) -> Value {
    json!({"prefix": "osd undo", "epoch": epoch})
}

fn set(var: &str, val: &str) -> Value {
    json!({"prefix": "osd pool set", "pool": "data", "var": var, "val": val, "yes_i_really_mean_it": true})
}

fn reweight(weight: f64) -> Value {
    json!({"prefix": "osd crush reweight", "name": "osd.0", "weight": weight})
}

fn up_sets(map: &OsdMap) -> Vec<Vec<i32>> {
    map.placement().place_pool(PoolId(1)).into_iter().map(|pg| pg.up).collect()
}

fn changes(before: &OsdMap, after: &OsdMap) -> Vec<String> {
    let shown = |value: Option<String>| value.unwrap_or_else(|| "none".into());
    let changes = before.changes_to(after).into_iter();
    changes
        .map(|change| format!("{}: {} -> {}", change.name, shown(change.before), shown(change.after)))
        .collect()
}

/// Returns a cluster with an upmap for every PG, and a rule `one_site` that allows none of them.
fn upmapped() -> World {
    let mut world = two_sites();
    run(&mut world, &json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"}));
    let rule = json!({"prefix": "osd crush rule create-replicated", "name": "one_site", "root": "dc1", "type": "host"});
    run(&mut world, &rule);
    for (seed, up) in up_sets(&map(&world)).iter().enumerate() {
        let spare = (0..4).find(|osd| !up.contains(osd));
        run(
            &mut world,
            &json!({"prefix": "osd pg-upmap-items", "pgid": format!("1.{seed}"), "id": [up[0], spare]}),
        );
    }
    assert_eq!(map(&world).pg_upmap_items.len(), 8);
    world
}

#[test]
fn an_undo_restores_every_mapping_in_one_epoch() {
    for (command, shown) in [
        (set("crush_rule", "one_site"), "pool data crush_rule: replicated_rule -> one_site"),
        (set("size", "2"), "pool data size: 3 -> 2"),
        (set("hashpspool", "false"), "pool data flag hashpspool: set -> none"),
        (set("pgp_num_actual", "2"), "pool data pgp_num: 8 -> 2"),
        (set("pg_num", "16"), "pool data pg_num_target: 8 -> 16"),
        (reweight(0.0), "crush item osd.0 weight: 1 -> 0"),
        (json!({"prefix": "osd crush rm", "name": "osd.0"}), "crush item osd.0: parent h0, weight 1 -> none"),
        (
            json!({"prefix": "osd crush move", "name": "h0", "args": ["datacenter=dc2"]}),
            "crush item h0 parent: dc1 -> dc2",
        ),
        (
            json!({"prefix": "osd crush tunables", "profile": "firefly"}),
            "crush tunable profile: jewel -> firefly",
        ),
        (json!({"prefix": "osd out", "ids": ["1"]}), "osd.1 reweight: 1 -> 0"),
        (
            json!({"prefix": "osd primary-affinity", "id": 1, "weight": 0.25}),
            "osd.1 primary_affinity: 1 -> 0.25",
        ),
        (
            json!({"prefix": "osd pg-upmap", "pgid": "1.0", "id": [3, 2, 1]}),
            "pg 1.0 pg_upmap: none -> [3,2,1]",
        ),
    ] {
        let mut world = upmapped();
        let before = map(&world);
        let epoch = run(&mut world, &command);
        let changed = changes(&before, &map(&world));
        assert!(changed.iter().any(|line| line == shown), "{changed:?}");
        // Other changes in between stay.
        let last = run(&mut world, &json!({"prefix": "osd set", "key": "noout"}));
        assert_eq!(run(&mut world, &undo(epoch)), last + 1, "{command}");
        assert_eq!(changes(&before, &map(&world)), ["flag noout: none -> set"], "{command}");
        assert_eq!(up_sets(&map(&world)), up_sets(&before), "{command}");
        assert_eq!(run(&mut world, &undo(epoch)), last + 1, "a resent undo changes nothing");
    }
}

#[test]
fn changing_a_rule_back_loses_the_upmaps_that_an_undo_restores() {
    let mut world = upmapped();
    let before = map(&world);
    let epoch = run(&mut world, &set("crush_rule", "one_site"));
    run(&mut world, &set("crush_rule", "replicated_rule"));
    assert!(map(&world).pg_upmap_items.len() < 8);
    run(&mut world, &undo(epoch));
    assert_eq!(map(&world).pg_upmap_items, before.pg_upmap_items);
}

#[test]
fn an_osd_keeps_the_weight_to_which_it_returns() {
    let mut world = two_sites();
    let mark = |prefix: &str| json!({"prefix": prefix, "ids": ["1"]});
    run(&mut world, &json!({"prefix": "osd reweight", "id": 1, "weight": 0.5}));
    let before = map(&world);
    run(&mut world, &mark("osd out"));
    let epoch = run(&mut world, &mark("osd in"));
    run(&mut world, &undo(epoch));
    run(&mut world, &mark("osd in"));
    assert_eq!(changes(&before, &map(&world)), [""; 0]);
}

#[test]
fn what_cannot_be_undone_is_rejected_with_the_reason() {
    let delete = json!({"prefix": "osd pool rm", "pool": "data", "pool2": "data", "yes_i_really_really_mean_it": true});
    let allow = |name: &str| json!({"prefix": "config set", "who": "mon", "name": name, "value": "true"});
    let rule = |prefix: &str| json!({"prefix": prefix, "name": "other", "root": "default", "type": "host"});
    let upmap = |osds: [i32; 3]| json!({"prefix": "osd pg-upmap", "pgid": "1.0", "id": osds});
    // The commands before the one to undo, that one, and the later ones.
    for (earlier, command, later, reason) in [
        (vec![], json!({"prefix": "osd set", "key": "noout"}), vec![], "it changed no CRUSH map"),
        (vec![], delete.clone(), vec![], "it deleted pool 'data'"),
        (vec![], json!({"prefix": "osd pool create", "pool": "new"}), vec![], "it created pool 'new'"),
        (vec![], json!({"prefix": "osd create"}), vec![], "it created osd.4"),
        (vec![], set("size", "2"), vec![delete], "size of pool 'data' has changed again"),
        (vec![], reweight(2.0), vec![reweight(3.0)], "CRUSH item osd.0 has changed again"),
        (
            vec![set("crush_rule", "one_site")],
            set("crush_rule", "spread"),
            vec![
                json!({"prefix": "osd crush rule rm", "name": "one_site"}),
                rule("osd crush rule create-replicated"),
            ],
            "would get another CRUSH rule",
        ),
        (vec![], upmap([3, 2, 1]), vec![upmap([3, 2, 0])], "the upmap of PG 1.0 has changed again"),
        (vec![], set("size", "2"), vec![set("nosizechange", "true")], "has the flag nosizechange"),
        (vec![], set("pg_num", "16"), vec![set("nopgchange", "true")], "has the flag nopgchange"),
        (vec![], set("size", "4"), vec![set("min_size", "4")], "min_size above its size"),
        (vec![allow("mon_allow_pool_size_one"), set("size", "1")], set("size", "3"), vec![], "one replica"),
        (
            vec![],
            rule("osd crush rule create-replicated"),
            vec![set("crush_rule", "other")],
            "is not present",
        ),
        (
            vec![set("crush_rule", "spread")],
            set("crush_rule", "one_site"),
            vec![json!({"prefix": "osd crush rule rm", "name": "spread"})],
            "is not present",
        ),
    ] {
        let mut world = upmapped();
        for command in earlier.iter().chain([&allow("mon_allow_pool_delete")]) {
            run(&mut world, command);
        }
        let epoch = run(&mut world, &command);
        let last = later.iter().map(|command| run(&mut world, command)).last().unwrap_or(epoch);
        let reply = world.run(&undo(epoch));
        assert!(reply.code < 0 && reply.message.contains(reason), "{command}: {}", reply.message);
        assert_eq!(map(&world).epoch.0, last, "{command}");
    }
    let reply = two_sites().run(&undo(1000));
    assert!(reply.message.starts_with("cannot undo epoch 1000: only epochs 2 to"), "{}", reply.message);
}

#[test]
fn a_split_cannot_be_undone() {
    let mut world = two_sites();
    let before = map(&world);
    run(&mut world, &set("pg_num", "16"));
    let (targeted, mut split) = (map(&world), map(&world));
    std::sync::Arc::make_mut(split.pools.get_mut(&PoolId(1)).unwrap()).pg_num = 9;
    for (before, after) in [(&before, &targeted), (&targeted, &split)] {
        let error = split.undo(before, after).unwrap_err().to_string();
        assert!(error.starts_with("PGs of pool 'data' have split"), "{error}");
    }
}

/// Adds an OSD on a new host. With weight 0 it moves no PG.
fn add_empty_osd(world: &mut World) {
    run(world, &json!({"prefix": "osd create"}));
    run(
        world,
        &json!({"prefix": "osd crush add", "id": 4, "weight": 0.0, "args": ["host=new", "datacenter=dc2"]}),
    );
}

fn crush_changes() -> [Value; 7] {
    [
        reweight(0.0),
        json!({"prefix": "osd crush rm", "name": "osd.1"}),
        json!({"prefix": "osd crush move", "name": "h2", "args": ["rack=r", "datacenter=dc1"]}),
        json!({"prefix": "osd crush rename-bucket", "srcname": "h3", "dstname": "other"}),
        json!({"prefix": "osd crush set-device-class", "class": "ssd", "ids": ["2"]}),
        json!({"prefix": "osd crush rule rm", "name": "spread"}),
        json!({"prefix": "osd crush tunables", "profile": "hammer"}),
    ]
}

#[test]
fn a_change_of_crush_is_undone_after_an_osd_was_added() {
    for (command, has_weight_set) in crush_changes().iter().flat_map(|it| [(it, false), (it, true)]) {
        let [mut world, mut unchanged] = [upmapped(), upmapped()];
        for world in [&mut world, &mut unchanged].into_iter().filter(|_| has_weight_set) {
            run(world, &json!({"prefix": "osd crush weight-set create-compat"}));
            run(
                world,
                &json!({"prefix": "osd crush weight-set reweight-compat", "item": "osd.0", "weight": [0.9]}),
            );
        }
        let epoch = run(&mut world, command);
        [&mut world, &mut unchanged].into_iter().for_each(add_empty_osd);
        let last = run(&mut world, &undo(epoch));
        let mut left = changes(&map(&unchanged), &map(&world));
        // A bucket that moves back is the last item of its parent.
        left.retain(|line| line != "crush weight-set compat dc2: 1 1 0 -> 1 0 1");
        // The new host keeps its ID, which came after those that the change had taken.
        left.retain(|line| !line.starts_with("crush item new id: "));
        assert_eq!(left, [""; 0], "{command}");
        assert_eq!(up_sets(&map(&world)), up_sets(&map(&unchanged)), "{command}");
        assert_eq!(run(&mut world, &undo(epoch)), last, "{command}");
    }
}

#[test]
fn a_series_is_undone_in_one_epoch_and_new_osds_and_pools_stay() {
    let mut world = upmapped();
    let before = map(&world);
    for command in crush_changes().iter().chain(&[set("size", "2"), reweight(2.0)]) {
        run(&mut world, command);
    }
    add_empty_osd(&mut world);
    run(&mut world, &json!({"prefix": "osd crush rm", "name": "h1"}));
    run(&mut world, &json!({"prefix": "osd pg-upmap", "pgid": "1.0", "id": [3, 2]}));
    let last = run(&mut world, &json!({"prefix": "osd pool create", "pool": "new"}));
    for _ in 0..2 {
        let reply = world.run(&json!({"prefix": "osd undo-to", "epoch": before.epoch.0}));
        assert!(
            reply.message.ends_with("not undone: osd.4 was added, removed or replaced"),
            "{}",
            reply.message
        );
        assert_eq!((map(&world).epoch.0, up_sets(&map(&world))), (last + 1, up_sets(&before)));
    }
    let crush = map(&world).crush;
    assert!(
        crush.parent(4).is_some() && crush.item_named("r").is_none() && map(&world).pool(PoolId(2)).is_some()
    );
}

#[test]
fn a_new_pool_keeps_its_own_rule() {
    let mut world = two_sites();
    let before = map(&world);
    run(&mut world, &reweight(0.0));
    run(
        &mut world,
        &json!({"prefix": "osd pool create", "pool": "new", "pg_num": 4, "pool_type": "erasure"}),
    );
    run(&mut world, &json!({"prefix": "osd undo-to", "epoch": before.epoch.0}));
    assert_eq!(up_sets(&map(&world)), up_sets(&before));
    assert!(
        map(&world)
            .crush
            .rule_named("new")
            .or_else(|| map(&world).crush.rule_named("erasure-code"))
            .is_some()
    );
}

#[test]
fn upmap_primaries_are_removed_from_the_named_pool_only() {
    let mut world = two_sites();
    run(
        &mut world,
        &json!({"prefix": "osd set-require-min-compat-client", "version": "reef", "yes_i_really_mean_it": true}),
    );
    run(&mut world, &json!({"prefix": "osd pool create", "pool": "other", "pg_num": 1}));
    let replica = up_sets(&map(&world))[0][1];
    run(&mut world, &json!({"prefix": "osd pg-upmap-primary", "pgid": "1.0", "id": replica}));
    for (pool, code, left) in [("typo", -2, 1), ("other", 0, 1), ("data", 0, 0)] {
        let reply = world.run(&json!({"prefix": "osd rm-pg-upmap-primary-all", "pool": pool}));
        assert_eq!((reply.code, map(&world).pg_upmap_primaries.keys().count()), (code, left), "{pool}");
    }
}

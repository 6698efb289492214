//! Upmaps and bucket flags, set by administrators or the balancer, are removed when their target changes or
//! disappears.

use mon_osdmap::crush::CrushMap;
use mon_osdmap::{OsdId, PgId, PoolId};
use mon_types::features::Features;
use mon_types::release::Release;
use serde_json::{Value, json};

use super::harness::World;
use super::stretch::two_sites;

fn run(world: &mut World, command: &Value) {
    let reply = world.run(command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
}

/// Returns the upmap pairs of the first PG of the only pool.
fn pairs(world: &World) -> Vec<(OsdId, OsdId)> {
    let items = world.services.state.maps.osd.map.pg_upmap_items.get(&PgId::new(PoolId(1), 0));
    items.map(|items| items.to_vec()).unwrap_or_default()
}

#[test]
fn upmaps_are_removed_by_the_change_that_invalidates_them() {
    let mut world = two_sites();
    let placed = world.services.state.maps.osd.map.placement().place(PgId::new(PoolId(1), 0)).unwrap().up;
    let from = placed[2];
    let to = (0..4).find(|osd| !placed.contains(osd)).unwrap();
    let upmap = |to: i32| json!({"prefix": "osd pg-upmap-items", "pgid": "1.0", "id": [from, to]});
    let wanted = vec![(OsdId(from), OsdId(to))];
    run(&mut world, &json!({"prefix": "osd set-require-min-compat-client", "version": "luminous"}));

    run(&mut world, &upmap(placed[0]));
    assert_eq!(pairs(&world), [(OsdId(from), OsdId(placed[0]))], "it has no effect, and does no harm");
    run(&mut world, &upmap(to));
    assert_eq!(pairs(&world), wanted);
    run(&mut world, &json!({"prefix": "osd pool set", "pool": "data", "var": "nodelete", "val": "true"}));
    assert_eq!(pairs(&world), wanted, "an unrelated change keeps it");
    run(&mut world, &json!({"prefix": "osd out", "ids": [to.to_string()]}));
    assert_eq!(pairs(&world), []);

    run(&mut world, &json!({"prefix": "osd in", "ids": [to.to_string()]}));
    run(&mut world, &upmap(to));
    assert_eq!(pairs(&world), wanted);
    run(&mut world, &json!({"prefix": "osd crush reweight", "name": format!("osd.{to}"), "weight": 0.0}));
    assert_eq!(pairs(&world), []);
}

#[test]
fn removing_a_bucket_removes_its_flags() {
    let mut world = two_sites();
    let add = json!({"prefix": "osd crush add-bucket", "name": "spare", "type": "host"});
    run(&mut world, &add);
    run(&mut world, &json!({"prefix": "osd set-group", "flags": "noout", "who": ["spare"]}));
    assert_eq!(world.services.state.maps.osd.map.crush_node_flags.len(), 1);
    run(&mut world, &json!({"prefix": "osd crush rm", "name": "spare"}));
    run(&mut world, &add);
    assert!(world.services.state.maps.osd.map.crush_node_flags.is_empty(), "the new bucket reuses its id");
}

/// Such a map would hang every monitor at the next pool creation. ceph-mon detects it with a trial run that has a
/// timeout.
#[test]
fn crush_map_with_unbounded_tries_is_rejected() {
    let mut world = two_sites();
    let mut crush = (*world.services.state.maps.osd.map.crush).clone();
    assert!((1..=10_000).contains(&crush.tries_max()), "{}", crush.tries_max());
    let set = |world: &mut World, crush: &CrushMap| {
        let bytes = crush.to_bytes(Features::all(Release::Tentacle));
        world.run_with_input(&json!({"prefix": "osd setcrushmap"}), &bytes).code
    };
    assert_eq!(set(&mut world, &crush), 0);
    crush.tunables.choose_total_tries = u32::MAX;
    assert_eq!(set(&mut world, &crush), -22);
}

#[test]
fn an_ignored_location_word_is_logged() {
    let mut world = World::new();
    run(
        &mut world,
        &json!({"prefix": "osd crush add-bucket", "name": "h", "type": "host", "args": ["rack1"]}),
    );
    assert!(world.text(&json!({"prefix": "log last"})).contains("ignored the location from \"rack1\" on"));
}

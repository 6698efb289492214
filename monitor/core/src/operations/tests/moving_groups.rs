//! The OSDs that serve groups while their data moves.

use mon_osdmap::{PgId, PoolId};
use mon_types::message::MOSDPGCreated;
use serde_json::{Value, json};

use super::harness::World;
use super::stretch::two_sites;

const GROUPS: u32 = 8;

fn run(world: &mut World, command: &Value) {
    let reply = world.run(command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
}

/// Where the groups belong, and who serves them.
fn places(world: &World) -> (Vec<Vec<i32>>, Vec<Vec<i32>>) {
    let placement = world.services.state.maps.osd.map.placement();
    let place = |seed| placement.place(PgId::new(PoolId(1), seed)).unwrap();
    (0..GROUPS).map(place).map(|placed| (placed.up, placed.acting)).unzip()
}

fn with_data() -> World {
    let mut world = two_sites();
    let session = world.open_session(200, "osd.0", "allow profile osd");
    for seed in 0..GROUPS {
        world.say(session, 1, MOSDPGCreated { pg: PgId::new(PoolId(1), seed), ..Default::default() });
    }
    world
}

/// The first leader of a group that moves was asked for again one map later, and dropped what it was writing.
#[test]
fn groups_stay_with_who_has_their_data_when_osds_come_and_go() {
    let mut world = with_data();
    let (up, acting) = places(&world);
    assert_eq!(up, acting);
    run(&mut world, &json!({"prefix": "osd out", "ids": ["3"]}));
    assert_ne!(places(&world).0, up, "groups are to move");
    assert_eq!(places(&world).1, acting);
    run(&mut world, &json!({"prefix": "osd in", "ids": ["3"]}));
    assert_eq!(places(&world), (up, acting.clone()));
    assert!(world.services.state.maps.osd.map.pg_temp.is_empty(), "they are where they belong");

    run(&mut world, &json!({"prefix": "osd down", "ids": ["3"]}));
    let left = |served: &Vec<i32>| served.iter().copied().filter(|osd| *osd != 3).collect::<Vec<_>>();
    assert_eq!(places(&world).1, acting.iter().map(left).collect::<Vec<_>>(), "the dead serve nobody");
}

#[test]
fn it_can_be_switched_off() {
    let mut world = with_data();
    run(
        &mut world,
        &json!({"prefix": "config set", "who": "mon", "name": "mon_osd_prime_pg_temp", "value": "false"}),
    );
    run(&mut world, &json!({"prefix": "osd out", "ids": ["3"]}));
    let (up, acting) = places(&world);
    assert_eq!(up, acting);
}

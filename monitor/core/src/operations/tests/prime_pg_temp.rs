//! Priming of `pg_temp`: the acting sets of PGs while their data moves.

use mon_osdmap::{PgId, PoolId};
use mon_types::message::MOSDPGCreated;
use serde_json::{Value, json};

use super::harness::World;
use super::stretch::two_sites;

const PG_COUNT: u32 = 8;

fn run(world: &mut World, command: &Value) {
    let reply = world.run(command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
}

/// Returns the up sets and the acting sets of the PGs.
fn up_and_acting(world: &World) -> (Vec<Vec<i32>>, Vec<Vec<i32>>) {
    let placement = world.services.state.maps.osd.map.placement();
    let place = |seed| placement.place(PgId::new(PoolId(1), seed)).unwrap();
    (0..PG_COUNT).map(place).map(|placed| (placed.up, placed.acting)).unzip()
}

pub(super) fn with_data() -> World {
    let mut world = two_sites();
    let session = world.open_session(200, "osd.0", "allow profile osd");
    for seed in 0..PG_COUNT {
        world.client_send(session, 1, MOSDPGCreated { pg: PgId::new(PoolId(1), seed), ..Default::default() });
    }
    world
}

/// The old primary of a moving PG was requested again one map later, and dropped its writes in flight.
#[test]
fn acting_sets_are_preserved_when_osds_go_out_and_in() {
    let mut world = with_data();
    let (up, acting) = up_and_acting(&world);
    assert_eq!(up, acting);
    run(&mut world, &json!({"prefix": "osd out", "ids": ["3"]}));
    assert_ne!(up_and_acting(&world).0, up, "the up sets change");
    assert_eq!(up_and_acting(&world).1, acting);
    run(&mut world, &json!({"prefix": "osd in", "ids": ["3"]}));
    assert_eq!(up_and_acting(&world), (up, acting.clone()));
    assert!(world.services.state.maps.osd.map.pg_temp.is_empty(), "acting equals up again");

    run(&mut world, &json!({"prefix": "osd down", "ids": ["3"]}));
    let left = |served: &Vec<i32>| served.iter().copied().filter(|osd| *osd != 3).collect::<Vec<_>>();
    assert_eq!(
        up_and_acting(&world).1,
        acting.iter().map(left).collect::<Vec<_>>(),
        "a down OSD is in no acting set"
    );
}

#[test]
fn priming_can_be_disabled() {
    let mut world = with_data();
    run(
        &mut world,
        &json!({"prefix": "config set", "who": "mon", "name": "mon_osd_prime_pg_temp", "value": "false"}),
    );
    run(&mut world, &json!({"prefix": "osd out", "ids": ["3"]}));
    let (up, acting) = up_and_acting(&world);
    assert_eq!(up, acting);
}

#[test]
fn pgs_of_the_changed_osd_are_found_in_a_large_pool() {
    const MANY: u32 = 8_192;
    let mut world = with_data();
    for name in ["mon_max_pg_per_osd", "mon_osd_max_initial_pgs"] {
        run(&mut world, &json!({"prefix": "config set", "who": "mon", "name": name, "value": "100000"}));
    }
    run(&mut world, &json!({"prefix": "osd crush reweight", "name": "osd.3", "weight": 0.1}));
    run(&mut world, &json!({"prefix": "osd pool create", "pool": "many", "pg_num": MANY, "size": 2}));
    let pgs = || (0..MANY).map(|seed| PgId::new(PoolId(2), seed));
    world.commits = false;
    for pg in pgs() {
        // Half of the PGs are listed at a time.
        world.commits = pg.seed == MANY / 2;
        world.settle();
        let session = world.open_session(1_000 + u64::from(pg.seed / 64), "osd.0", "allow profile osd");
        world.client_send(session, 1, MOSDPGCreated { pg, ..Default::default() });
    }
    world.commits = true;
    world.advance_secs(10);
    let placed = |world: &World| -> (Vec<_>, Vec<_>) {
        let placement = world.services.osdmap().placement();
        pgs().map(|pg| placement.place(pg).unwrap()).map(|placed| (placed.up, placed.acting)).unzip()
    };
    let (up, acting) = placed(&world);
    run(&mut world, &json!({"prefix": "osd out", "ids": ["3"]}));
    assert!(placed(&world).0[5_000..] != up[5_000..], "the up sets of late PGs change");
    assert!(placed(&world).1 == acting, "the acting sets do not change");
}

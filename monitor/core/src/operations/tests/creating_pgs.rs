//! PGs that OSDs still have to create.

use mon_osdmap::{PgId, PoolId};
use mon_types::message::MOSDPGCreated;
use serde_json::json;

use super::harness::World;

fn is_creating(world: &mut World) -> bool {
    let pools = world.text(&json!({"prefix": "osd pool ls", "detail": "detail"}));
    pools.contains("creating")
}

#[test]
fn force_create_pg_recreates_a_lost_pg() {
    let mut world = World::new();
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 1})).code, 0);
    let osd = world.open_session(1, "osd.0", "allow profile osd");
    let created = MOSDPGCreated { pg: PgId::new(PoolId(1), 0), ..Default::default() };
    assert!(is_creating(&mut world));
    world.client_send(osd, 1, created.clone());
    assert!(!is_creating(&mut world));

    let lost = json!({"prefix": "osd force-create-pg", "pgid": "1.0", "yes_i_really_mean_it": true});
    for expected in ["pg 1.0 now creating, ok", "pg 1.0 already creating"] {
        let reply = world.run(&lost);
        assert_eq!((reply.code, reply.message.as_str()), (0, expected));
        assert!(is_creating(&mut world));
    }
    world.client_send(osd, 2, created);
    assert!(!is_creating(&mut world));
}

#[test]
fn reports_of_created_pgs_share_few_epochs() {
    let mut world = World::new();
    assert_eq!(world.run(&json!({"prefix": "osd pool create", "pool": "data", "pg_num": 32})).code, 0);
    let osd = world.open_session(1, "osd.0", "allow profile osd");
    world.services.state.settings.value_operations_max = 4;
    let before = world.services.osdmap().epoch.0;
    world.commits = false;
    for seed in 0..32 {
        world.client_send(osd, 0, MOSDPGCreated { pg: PgId::new(PoolId(1), seed), ..Default::default() });
    }
    world.commits = true;
    world.settle();
    assert!(!is_creating(&mut world));
    assert_eq!(
        world.services.osdmap().epoch.0 - before,
        2,
        "the first report, and all that queued behind it"
    );
}

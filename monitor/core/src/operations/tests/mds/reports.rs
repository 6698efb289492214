//! What daemons, clients and administrators are told about MDS daemons.

use super::*;
use crate::operations::tests::health_checks::logged;

#[test]
fn last_seen_counts_from_the_removal() {
    let mut world = World::new();
    let mut a = Mds::boot(&mut world, 11, "a");
    for _ in 0..10 {
        a.send_periodic_beacon(&mut world);
        world.advance_secs(5);
    }
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a"}));
    world.advance_secs(3);
    let last_seen = json!({"prefix": "mds last-seen", "id": "a"});
    assert_eq!(world.text(&last_seen), "3s\n");
    world.advance_secs(300);
    assert_eq!(world.run(&last_seen).code, -2);
}

#[test]
fn a_waiting_client_gets_the_new_default_file_system() {
    let mut world = World::new();
    create_fs(&mut world, "f");
    create_fs(&mut world, "g");
    ok(&mut world, json!({"prefix": "fs rm", "fs_name": "f", "yes_i_really_mean_it": true}));
    let client = world.open_session(1, "client.x", "allow r");
    let what = [("mdsmap".to_owned(), SubscribeItem::default())].into();
    world.client_send(client, 0, MMonSubscribe { what, hostname: String::new() });
    assert_eq!(world.take_replies(client), []);
    ok(&mut world, json!({"prefix": "fs set-default", "fs_name": "g"}));
    assert_eq!(world.take_replies(client).len(), 1);
}

#[test]
fn a_boot_beacon_is_acknowledged_until_the_mds_has_its_map() {
    let mut world = World::new();
    let mut a = Mds::boot(&mut world, 11, "a");
    a.epoch = 0;
    assert_eq!(a.send_beacon(&mut world, MdsState::BOOT), [Answer(MdsState::BOOT)]);
}

#[test]
fn a_long_tick_interval_does_not_prevent_failover() {
    let (mut world, _a, mut b) = active_and_standby();
    ok(
        &mut world,
        json!({"prefix": "config set", "who": "global", "name": "mds_beacon_grace", "value": "60"}),
    );
    for _ in 0..6 {
        b.send_periodic_beacon(&mut world);
        world.advance_secs(15);
    }
    assert_eq!(fs(&world).up.values().next(), Some(&Gid(b.gid)));
}

#[test]
fn the_dummy_metric_raises_no_check() {
    let (mut world, mut a, _b) = active_and_standby();
    let (kind, message) = (MdsMetricKind(17), "dummy".into());
    a.metrics = vec![MdsMetric { kind, severity: 0, message, metadata: Default::default() }];
    a.receive(&mut world);
    a.send_beacon(&mut world, MdsState::ACTIVE);
    assert_eq!(world.json(json!({"prefix": "health"}))["checks"]["MDS_OTHER"], Value::Null);
}

#[test]
fn a_damaged_file_system_also_counts_as_recovering() {
    let (mut world, mut a, _b) = active_and_standby();
    a.receive(&mut world);
    a.send_beacon(&mut world, MdsState::DAMAGED);
    let status = world.text(&json!({"prefix": "status"}));
    assert!(status.contains("volumes: 0/1 healthy, 1 recovering; 1 damaged\n"), "{status}");
}

#[test]
fn added_ranks_are_logged_and_listed_by_global_id() {
    let mut world = World::new();
    let mut daemons = [Mds::boot(&mut world, 11, "a"), Mds::boot(&mut world, 12, "b")];
    create_fs(&mut world, "f");
    daemons[1].become_active(&mut world);
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "2"}));
    assert_eq!(
        logged(&mut world, "daemon mds.a"),
        ["daemon mds.a assigned to filesystem f as rank 1 (now has 2 ranks)"]
    );
    assert_eq!(world.json(json!({"prefix": "status"}))["fsmap"]["by_rank"][0]["name"], "a");
    assert_eq!(world.run(&json!({"prefix": "mds rm", "gid": 12})).code, -16);
    ok(&mut world, json!({"prefix": "mds rm", "gid": 11}));
    assert_eq!(blocklisted(&world), 1, "it was creating its rank");
}

#[test]
fn a_new_file_system_gets_all_ranks_at_once() {
    let mut world = World::new();
    Mds::boot(&mut world, 11, "a");
    Mds::boot(&mut world, 12, "b");
    for pool in ["m", "d"] {
        ok(&mut world, json!({"prefix": "osd pool create", "pool": pool, "pg_num": 4}));
    }
    let set = ["set", "max_mds", "3"];
    ok(&mut world, json!({"prefix": "fs new", "fs_name": "f", "metadata": "m", "data": "d", "set": set}));
    assert_eq!(fs(&world).up.len(), 2);
}

#[test]
fn a_standby_learns_that_its_file_system_was_removed() {
    let mut world = World::new();
    create_fs(&mut world, "f");
    ok(&mut world, json!({"prefix": "fs fail", "fs_name": "f"}));
    let mut a = Mds::joining(&mut world, 11, "a", "f");
    ok(&mut world, json!({"prefix": "fs rm", "fs_name": "f", "yes_i_really_mean_it": true}));
    assert_eq!(a.receive(&mut world), [Map(Some(MdsState::STANDBY))]);
}

#[test]
fn a_subscriber_gets_the_newer_map_of_a_new_default_file_system() {
    let (mut world, ..) = active_and_standby();
    create_fs(&mut world, "g");
    let client = world.open_session(31, "client.x", "allow r");
    let what = [("mdsmap".to_owned(), SubscribeItem::default())].into();
    world.client_send(client, 0, MMonSubscribe { what, hostname: String::new() });
    for name in ["f", "g", "g"] {
        ok(&mut world, json!({"prefix": "fs set-default", "fs_name": name}));
    }
    let names = world.take_replies(client).into_iter().map(|envelope| {
        let Message::MdsMap(sent) = envelope.message else { panic!("not an MDS map") };
        MdsMap::from_bytes(&sent.encoded).unwrap().fs_name
    });
    assert_eq!(names.collect::<Vec<_>>(), ["f", "g"]);
}

#[test]
fn stored_metrics_that_are_empty_or_do_not_decode_stop_no_monitor() {
    for stored in [vec![], vec![1]] {
        let (world, ..) = active_and_standby();
        let mut write = mon_types::kv::Transaction::new();
        write.put("mds_health", "11", stored);
        mon_store::KvStore::apply(&world.store, &[write], true).unwrap();
        assert!(world.restarted().is_ok());
    }
}

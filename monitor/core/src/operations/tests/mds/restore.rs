//! File systems after a restore from a backup.

use mon_osdmap::PoolId;
use mon_types::fsmap::{Gid, MdsRank, MdsState};
use mon_types::kv::KvRead;
use serde_json::{Value, json};

use super::super::harness::World;
use super::super::prime_pg_temp::with_data;
use super::super::restore::{FENCE, fence, report, restore};
use super::{Mds, active_and_standby, create_fs, fs, map, ok};

const EPERM: i32 = -1;
const EBUSY: i32 = -16;
const EINVAL: i32 = -22;

/// Restores a cluster with the file system `f`, and imports the OSD maps that `later` has caused after the backup.
fn restored(later: impl FnOnce(&mut World)) -> World {
    let (mut lost, mut world) = (active_and_standby().0, restore(active_and_standby().0));
    later(&mut lost);
    for epoch in world.services.osdmap().epoch.0..=lost.services.osdmap().epoch.0 {
        let input = lost.store.read("osdmap", &epoch.to_string()).unwrap().unwrap();
        assert_eq!(world.run_with_input(&json!({"prefix": "osd restore import"}), &input).code, 0);
    }
    assert_eq!(resume(&mut world, "f", 1), EBUSY);
    ok(&mut world, json!({"prefix": "osd restore resume", "yes_i_really_mean_it": true}));
    world
}

fn resume(world: &mut World, name: &str, ranks: u32) -> i32 {
    let command =
        json!({"prefix": "fs restore resume", "fs_name": name, "ranks": ranks, "yes_i_really_mean_it": true});
    world.run(&command).code
}

fn advice(world: &mut World) -> String {
    super::super::health_checks::check(world, "FS_RESTORE_PAUSED").join("\n")
}

fn on_f(prefix: &str) -> Value {
    json!({"prefix": prefix, "fs_name": "f", "yes_i_really_mean_it": true})
}

fn is_released(world: &mut World) -> bool {
    advice(world).is_empty() && world.store.read("moncluster", "fsmap_held").unwrap().is_none()
}

#[test]
fn no_mds_joins_before_the_ranks_are_declared_and_then_each_rank_is_replayed() {
    let mut world = restored(|lost| {
        ok(lost, json!({"prefix": "osd pool create", "pool": "more", "pg_num": 4}));
        ok(lost, json!({"prefix": "fs add_data_pool", "fs_name": "f", "pool": "more"}));
    });
    let _daemons = [Mds::boot(&mut world, 31, "a"), Mds::boot(&mut world, 32, "b")];
    assert!(advice(&mut world).contains("`ceph fs restore resume f COUNT"));
    for (variable, value) in [("max_mds", "2"), ("joinable", "true"), ("cluster_down", "false")] {
        let set = json!({"prefix": "fs set", "fs_name": "f", "var": variable, "val": value});
        assert_eq!(world.run(&set).code, EBUSY, "{variable}");
    }
    assert_eq!(world.run(&on_f("fs reset")).code, EBUSY);
    assert_eq!(world.run(&json!({"prefix": "fs restore resume", "fs_name": "f", "ranks": 2})).code, EPERM);
    assert!(fs(&world).up.is_empty());

    assert_eq!([resume(&mut world, "f", 0), resume(&mut world, "f", 2)], [EINVAL, 0]);
    let states = [0, 1].map(|rank| fs(&world).holder(MdsRank(rank)).map(|info| info.state));
    assert_eq!(states, [Some(MdsState::REPLAY); 2]);
    assert_eq!(fs(&world).data_pools, [PoolId(2), PoolId(3)]);
    assert!(is_released(&mut world));
}

/// Rank 0 would not notice the stop, and the first snapshot would hang.
#[test]
fn a_rank_that_was_stopped_stops_again_only_after_rank_0_has_recovered() {
    let mut world = restored(|_| ());
    let mut daemons = [Mds::boot(&mut world, 31, "a"), Mds::boot(&mut world, 32, "b")];
    assert_eq!(resume(&mut world, "f", 2), 0);
    daemons.sort_by_key(|mds| map(&world).daemon(Gid(mds.gid)).unwrap().rank);
    let mut enter = |world: &mut World, rank: usize, state| {
        daemons[rank].receive(world);
        daemons[rank].send_beacon(world, state);
        fs(world).holder(MdsRank(rank as i32)).map(|info| info.state)
    };
    for state in [MdsState::RESOLVE, MdsState::RECONNECT, MdsState::REJOIN] {
        (0..2).for_each(|rank| assert_eq!(enter(&mut world, rank, state), Some(state)));
    }
    assert_eq!(enter(&mut world, 1, MdsState::STOPPED), Some(MdsState::REJOIN));
    assert_eq!(enter(&mut world, 0, MdsState::ACTIVE), Some(MdsState::ACTIVE));
    assert_eq!(enter(&mut world, 1, MdsState::STOPPED), None);
}

#[test]
fn daemons_of_a_newer_release_recover_a_file_system_with_standby_replay() {
    let mut world = restored(|_| ());
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "allow_standby_replay", "val": "true"}));
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "b"}));
    Mds { is_newer: true, ..Mds::connect(&mut world, 31, "a") }.start(&mut world);
    assert_eq!(resume(&mut world, "f", 1), 0);
    assert_eq!(fs(&world).holder(MdsRank(0)).map(|info| info.gid), Some(Gid(31)));
}

#[test]
fn a_removed_file_system_stays_not_joinable_and_a_new_one_is_only_recovered() {
    let mut world = restored(|lost| {
        ok(
            lost,
            json!({"prefix": "config set", "who": "mon", "name": "mon_allow_pool_delete", "value": "true"}),
        );
        ["fs fail", "fs rm"].into_iter().for_each(|prefix| ok(lost, on_f(prefix)));
        let sure = "yes_i_really_really_mean_it";
        ok(lost, json!({"prefix": "osd pool rm", "pool": "f.data", "pool2": "f.data", sure: true}));
        ok(lost, json!({"prefix": "osd pool rm", "pool": "f.meta", "pool2": "f.meta", sure: true}));
        create_fs(lost, "g");
    });
    let text = advice(&mut world);
    assert!(
        text.contains("`ceph fs rm f ") && text.contains("`ceph fs new g g.meta g.data --force --recover`"),
        "{text}"
    );
    assert_eq!(resume(&mut world, "f", 1), EINVAL);
    ["fs fail", "fs rm"].into_iter().for_each(|prefix| ok(&mut world, on_f(prefix)));

    let mut new =
        json!({"prefix": "fs new", "fs_name": "g", "metadata": "g.meta", "data": "g.data", "force": true});
    assert_eq!(world.run(&new).code, EPERM);
    assert!(map(&world).filesystems.is_empty());
    new["recover"] = true.into();
    ok(&mut world, new);
    assert!(advice(&mut world).contains("`ceph fs restore resume g COUNT"));
    assert_eq!(resume(&mut world, "g", 1), 0);
    assert!(fs(&world).is_joinable() && is_released(&mut world));
}

#[test]
fn the_backup_digest_follows_ranks_and_osd_keys_but_not_failovers() {
    let (mut world, ..) = active_and_standby();
    let mut known = Default::default();
    let mut changes = |command: Value| {
        let before = crate::restore::backup_digest(&world.services.state.maps, known);
        ok(&mut world, command);
        known = crate::restore::backup_digest(&world.services.state.maps, before);
        known.value != before.value
    };
    assert!(!changes(json!({"prefix": "mds fail", "role_or_gid": "a"})));
    assert!(!changes(json!({"prefix": "auth add", "entity": "client.x"})));
    assert!(changes(json!({"prefix": "auth add", "entity": "osd.7"})));
    assert!(changes(json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "2"})));
}

#[test]
fn after_a_shrink_file_systems_are_held_only_if_a_daemon_is_ahead() {
    for (osd_lead, mds_lead) in [(0, 0), (1, 0), (0, 1)] {
        let mut world = with_data();
        let mut mds = Mds::boot(&mut world, 11, "a");
        create_fs(&mut world, "f");
        mds.receive(&mut world);
        mds.become_active(&mut world);
        let mut world = fence(world, FENCE);
        mds.epoch += mds_lead;
        mds.send_beacon(&mut world, MdsState::ACTIVE);
        let newest = world.services.osdmap().epoch.0 + osd_lead;
        (0..4).for_each(|osd| _ = report(&mut world, osd, newest));
        world.advance_secs(5);
        let is_current = osd_lead + mds_lead == 0;
        assert_eq!((fs(&world).is_joinable(), is_released(&mut world)), (is_current, is_current));
        assert!(fs(&world).holder(MdsRank(0)).is_some());
    }
}

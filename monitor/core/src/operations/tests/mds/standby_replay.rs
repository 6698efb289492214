//! Standby-replay, affinity, frozen daemons and `mds ok-to-stop`.

use mon_types::fsmap::{Gid, MdsRank, MdsState};
use serde_json::json;

use super::{Mds, World, active_and_standby, blocklisted, create_fs, fs, map, ok};

const EBUSY: i32 = -16;

fn state(world: &World, mds: &Mds) -> Option<MdsState> {
    map(world).daemon(Gid(mds.gid)).map(|info| info.state)
}

/// Creates the file system `f`, with the active MDS a and the standby-replay MDS b.
fn with_standby_replay() -> (World, Mds, Mds) {
    let (mut world, mut a, mut b) = active_and_standby();
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "allow_standby_replay", "val": "true"}));
    world.advance_secs(5);
    assert_eq!(state(&world, &b), Some(MdsState::STANDBY_REPLAY));
    a.send_periodic_beacon(&mut world);
    b.send_periodic_beacon(&mut world);
    (world, a, b)
}

fn ok_to_stop(world: &mut World, names: &[&str]) -> i32 {
    world.run(&json!({"prefix": "mds ok-to-stop", "ids": names})).code
}

#[test]
fn ok_to_stop_counts_standby_replay_and_waits_for_recovery() {
    let (mut world, _, mut b) = with_standby_replay();
    assert_eq!([ok_to_stop(&mut world, &["a"]), ok_to_stop(&mut world, &["b"])], [0, 0]);
    assert_eq!(ok_to_stop(&mut world, &["a", "b"]), EBUSY);
    Mds::boot(&mut world, 13, "c");
    assert_eq!(ok_to_stop(&mut world, &["a", "b"]), 0);
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a"}));
    assert_eq!(state(&world, &b), Some(MdsState::REPLAY));
    assert_eq!([ok_to_stop(&mut world, &["b"]), ok_to_stop(&mut world, &["c"])], [EBUSY, EBUSY]);
    b.receive(&mut world);
    for state in [MdsState::RECONNECT, MdsState::REJOIN, MdsState::ACTIVE] {
        b.send_beacon(&mut world, state);
    }
    assert_eq!(ok_to_stop(&mut world, &["b"]), 0);
}

#[test]
fn an_offline_file_system_does_not_stop_standby_replay_of_others() {
    let (mut world, _, _) = with_standby_replay();
    create_fs(&mut world, "old");
    Mds::boot(&mut world, 13, "c").become_active(&mut world);
    ok(&mut world, json!({"prefix": "fs fail", "fs_name": "old"}));
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "b"}));
    let d = Mds::boot(&mut world, 14, "d");
    world.advance_secs(5);
    assert_eq!(state(&world, &d), Some(MdsState::STANDBY_REPLAY));
}

#[test]
fn an_mds_with_affinity_replaces_the_standby_replay_and_then_the_active_one() {
    let (mut world, a, b) = with_standby_replay();
    let own = Mds::joining(&mut world, 13, "own", "f");
    world.advance_secs(5);
    world.advance_secs(5);
    assert_eq!(
        [state(&world, &a), state(&world, &b), state(&world, &own)],
        [None, None, Some(MdsState::REPLAY)]
    );
}

#[test]
fn affinity_is_not_enforced_past_an_mds_without_a_replacement() {
    let mut world = World::new();
    let mut a = Mds::boot(&mut world, 12, "a");
    create_fs(&mut world, "f");
    a.become_active(&mut world);
    let mut b = Mds::boot(&mut world, 11, "b");
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "2"}));
    b.become_active(&mut world);
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "allow_standby_replay", "val": "true"}));
    // c follows a. b is checked first, and has no replacement.
    let mut c = Mds::boot(&mut world, 13, "c");
    c.join_fs = "f";
    c.send_beacon(&mut world, MdsState::STANDBY_REPLAY);
    assert_eq!(state(&world, &a), Some(MdsState::ACTIVE));
    Mds::boot(&mut world, 14, "d");
    assert_eq!([state(&world, &a), state(&world, &c)], [None, Some(MdsState::REPLAY)]);
}

#[test]
fn damage_that_either_mds_of_a_rank_reports_stops_both() {
    for reporter in 0..2 {
        let (mut world, a, b) = with_standby_replay();
        [a, b][reporter].send_beacon(&mut world, MdsState::DAMAGED);
        assert_eq!(fs(&world).damaged, [MdsRank(0)].into());
        assert!(fs(&world).daemons.is_empty() && fs(&world).failed.is_empty());
        assert_eq!(blocklisted(&world), 1, "only the active MDS can write");
    }
}

#[test]
fn a_frozen_standby_stays_when_it_is_silent() {
    let (mut world, mut a, b) = active_and_standby();
    ok(&mut world, json!({"prefix": "mds freeze", "role_or_gid": "b", "val": "true"}));
    for _ in 0..20 {
        a.send_periodic_beacon(&mut world);
        world.advance_secs(5);
    }
    assert!(map(&world).daemon(Gid(b.gid)).is_some_and(|info| info.is_laggy()));
}

#[test]
fn caps_for_one_file_system_do_not_reach_the_daemons_of_others() {
    let (mut world, a, b) = active_and_standby();
    let tenant = world.open_session(1, "client.x", "allow r fsname=f, allow rw fsname=g");
    for who in ["a", "b"] {
        world.run_as(tenant, &json!({"prefix": "mds fail", "role_or_gid": who}));
    }
    assert_eq!([state(&world, &a), state(&world, &b)], [Some(MdsState::ACTIVE), Some(MdsState::STANDBY)]);
}

#[test]
fn a_remaining_standby_replay_daemon_does_not_prevent_teardown() {
    for prefix in ["fs rm", "fs reset"] {
        let (mut world, ..) = with_standby_replay();
        ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "joinable", "val": "false"}));
        ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a"}));
        ok(&mut world, json!({"prefix": prefix, "fs_name": "f", "yes_i_really_mean_it": true}));
        assert!(map(&world).roles.is_empty(), "{prefix}");
    }
}

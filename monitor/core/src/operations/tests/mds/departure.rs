//! An MDS leaves the map: it exits, stops its rank, or times out.

use super::*;
use crate::operations::tests::health_checks::logged;

#[test]
fn an_mds_that_exits_with_an_outdated_map_is_replaced_at_once() {
    let (mut world, mut a, _b) = active_and_standby();
    (a.epoch, a.seq) = (1, 0);
    a.send_beacon(&mut world, MdsState::DNE);
    assert!(map(&world).daemon(Gid(11)).is_none());
    assert_eq!(map(&world).daemon(Gid(12)).unwrap().state, MdsState::REPLAY);
    assert_eq!(blocklisted(&world), 1);
}

#[test]
fn a_stopped_rank_is_logged_with_the_ranks_that_remain() {
    let (mut world, mut a, _b) = active_and_standby();
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "down", "val": "true"}));
    a.receive(&mut world);
    a.send_beacon(&mut world, MdsState::STOPPED);
    assert_eq!(
        logged(&mut world, "daemon mds.a finished"),
        ["daemon mds.a finished stopping rank 0 in filesystem f (now has 0 ranks)"]
    );
}

#[test]
fn a_replaced_mds_is_logged_as_removed() {
    let (mut world, _a, mut b) = active_and_standby();
    while map(&world).daemon(Gid(11)).is_some() {
        b.send_periodic_beacon(&mut world);
        world.advance_secs(4);
    }
    assert_eq!(logged(&mut world, "MDS daemon mds.a is removed because").len(), 1);
}

#[test]
fn an_mds_whose_features_change_is_failed_with_a_warning() {
    let (mut world, mut a, _b) = active_and_standby();
    // The simulated MDS reports the default features.
    ok(&mut world, json!({"prefix": "mds compat rm_incompat", "feature": 8}));
    a.receive(&mut world);
    a.send_beacon(&mut world, MdsState::STOPPING);
    assert!(map(&world).daemon(Gid(11)).is_none());
    assert_eq!(logged(&mut world, "daemon mds.a compat changed unexpectedly").len(), 1);
}

#[test]
fn a_standby_that_times_out_with_the_active_mds_does_not_replace_it() {
    let (mut world, a, mut b) = active_and_standby();
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "2"}));
    b.become_active(&mut world);
    let c = Mds::boot(&mut world, 13, "c");
    for _ in 0..20 {
        b.send_periodic_beacon(&mut world);
        world.advance_secs(5);
    }
    assert!(map(&world).daemon(Gid(a.gid)).is_some_and(|info| info.is_laggy()));
    assert!(map(&world).daemon(Gid(c.gid)).is_none());
    assert_eq!((fs(&world).failed.len(), blocklisted(&world)), (0, 0));
}

#[test]
fn a_silent_mds_is_replaced_while_every_round_changes_the_map() {
    let (mut world, a, mut b) = active_and_standby();
    let change = json!({"prefix": "fs flag set", "flag_name": "enable_multiple", "val": "true"});
    world.commits = false;
    world.send(&change, &[]);
    world.settle();
    let mut passed_secs = 0;
    while map(&world).daemon(Gid(a.gid)).is_some() {
        assert!(passed_secs < 100);
        world.send(&change, &[]);
        b.send_beacon(&mut world, MdsState::STANDBY);
        world.commit();
        world.advance_secs(4);
        passed_secs += 4;
    }
}

#[test]
fn running_ranks_see_a_creating_mds_leave_before_its_successor_joins() {
    let (mut world, a, _b) = active_and_standby();
    ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": "2"}));
    Mds::boot(&mut world, 13, "c");
    world.take_replies(a.session);
    ok(&mut world, json!({"prefix": "mds gone", "who": "b", "ip": "127.0.0.1"}));
    let seen = world.take_replies(a.session).into_iter().map(|envelope| {
        let Message::MdsMap(sent) = envelope.message else { panic!("not an MDS map") };
        MdsMap::from_bytes(&sent.encoded).unwrap().up.into_values().collect::<Vec<_>>()
    });
    assert_eq!(seen.collect::<Vec<_>>(), [vec![Gid(11)], vec![Gid(11), Gid(13)]]);
}

#[test]
fn an_mds_is_stopped_only_after_it_has_seen_itself_active() {
    let (mut world, _a, mut b) = active_and_standby();
    let state = |world: &World| map(world).daemon(Gid(12)).unwrap().state;
    for count in ["2", "1"] {
        ok(&mut world, json!({"prefix": "fs set", "fs_name": "f", "var": "max_mds", "val": count}));
    }
    b.receive(&mut world);
    let creating = b.epoch;
    b.send_beacon(&mut world, MdsState::ACTIVE);
    assert_eq!(state(&world), MdsState::ACTIVE);

    // The MDS has missed that map, and repeats its request to a new leader.
    world.lose_quorum();
    world.form_quorum();
    let active = std::mem::replace(&mut b.epoch, creating);
    b.send_beacon(&mut world, MdsState::ACTIVE);
    world.advance_secs(5);
    assert_eq!(state(&world), MdsState::ACTIVE);

    b.epoch = active;
    b.send_periodic_beacon(&mut world);
    world.advance_secs(5);
    assert_eq!(state(&world), MdsState::STOPPING);
}

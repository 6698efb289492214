//! MDS daemons of different releases, and maps that ceph-mon or an MDS would abort on.

use mon_types::encode::Encode;
use mon_types::fsmap::MdsRank;
use mon_types::kv::Transaction;
use mon_types::osd::PoolId;
use mon_types::release::Release;

use super::*;

fn boot_newer(world: &mut World, gid: u64, name: &'static str) -> Mds {
    Mds { is_newer: true, ..Mds::connect(world, gid, name) }.start(world)
}

fn set(world: &mut World, variable: &str, value: &str) {
    ok(world, json!({"prefix": "fs set", "fs_name": "f", "var": variable, "val": value}));
}

fn state(world: &World, gid: u64) -> Option<MdsState> {
    map(world).daemon(Gid(gid)).map(|info| info.state)
}

/// Creates the file system `f` with the active MDS a, and no standby.
fn one_active(release: Release) -> (World, Mds) {
    let mut world = World::of_release(release);
    let mut a = Mds::boot(&mut world, 11, "a");
    create_fs(&mut world, "f");
    a.become_active(&mut world);
    (world, a)
}

/// Commits a map that another leader wrote.
fn commit_map(world: &mut World, written: &FsMap) {
    let (mut value, version) = (Transaction::default(), u64::from(written.epoch.0));
    value.put_version("mdsmap", Version(version), written.to_bytes());
    value.put_u64("mdsmap", "last_committed", version);
    mon_store::KvStore::apply(&world.store, &[value], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());
}

/// This is how cephadm upgrades with `fail_fs`.
#[test]
fn newer_daemons_take_all_ranks_after_fs_fail() {
    let (mut world, _a, mut b) = active_and_standby();
    set(&mut world, "max_mds", "2");
    b.become_active(&mut world);
    ok(&mut world, json!({"prefix": "fs fail", "fs_name": "f"}));
    boot_newer(&mut world, 13, "a");
    boot_newer(&mut world, 14, "b");
    set(&mut world, "joinable", "true");
    assert_eq!([state(&world, 13), state(&world, 14)], [Some(MdsState::REPLAY); 2]);
    assert_eq!(fs(&world).compat.incompat.name(40), Some("newer"));
}

#[test]
fn a_newer_daemon_never_joins_an_older_one() {
    for (variable, on, off) in [("max_mds", "2", "1"), ("allow_standby_replay", "true", "false")] {
        let (mut world, _a) = one_active(Release::Tentacle);
        set(&mut world, variable, on);
        boot_newer(&mut world, 12, "b");
        world.advance_secs(5);
        assert_eq!(state(&world, 12), Some(MdsState::STANDBY), "{variable}");
        set(&mut world, variable, off);
        ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a"}));
        assert_eq!(state(&world, 12), Some(MdsState::REPLAY), "{variable}");
    }
}

#[test]
fn an_mds_that_boots_without_features_has_those_of_pacific() {
    for (release, wanted) in [(Release::Reef, MdsState::CREATING), (Release::Tentacle, MdsState::STANDBY)] {
        let mut world = World::of_release(release);
        create_fs(&mut world, "f");
        Mds { is_old: true, ..Mds::connect(&mut world, 11, "a") }.start(&mut world);
        let info = map(&world).daemon(Gid(11)).unwrap();
        assert_eq!((info.state, info.compat.incompat.mask()), (wanted, 0b111_1111_1110));
    }
}

#[test]
fn the_map_of_a_standby_requires_no_features() {
    let mut world = World::new();
    let mds = Mds::connect(&mut world, 11, "a");
    let what = [("mdsmap".to_owned(), SubscribeItem::default())].into();
    world.client_send(mds.session, 0, MMonSubscribe { what, hostname: String::new() });
    let Message::MdsMap(sent) = world.take_replies(mds.session).remove(0).message else { panic!() };
    assert_eq!(MdsMap::from_bytes(&sent.encoded).unwrap().compat, CompatSet::default());
}

#[test]
fn a_rank_that_fails_while_starting_is_started_again() {
    for last_words in [MdsState::DNE, MdsState::DAMAGED] {
        let (mut world, mut a) = one_active(Release::Tentacle);
        a.send_beacon(&mut world, MdsState::STOPPING);
        a.send_beacon(&mut world, MdsState::STOPPED);
        let mut b = Mds::boot(&mut world, 12, "b");
        assert_eq!(state(&world, 12), Some(MdsState::STARTING));
        b.send_beacon(&mut world, last_words);
        Mds::boot(&mut world, 13, "c");
        let wanted = if last_words == MdsState::DNE { MdsState::STARTING } else { MdsState::STANDBY };
        assert_eq!(state(&world, 13), Some(wanted));
        assert!(fs(&world).stopped.is_empty() && fs(&world).in_ranks == [MdsRank(0)].into());
    }
}

#[test]
fn the_state_of_a_standby_cannot_be_set() {
    let (mut world, _a, b) = active_and_standby();
    assert_eq!(world.run(&json!({"prefix": "mds set_state", "gid": b.gid, "state": 13})).code, -22);
    assert_eq!(state(&world, b.gid), Some(MdsState::STANDBY));
}

#[test]
fn an_older_leader_maintains_the_quiesce_members_of_a_newer_map() {
    let (mut world, a) = one_active(Release::Reef);
    let mut newer = map(&world).clone();
    newer.epoch = newer.epoch.next();
    for fs in newer.filesystems.values_mut().map(|fs| &mut fs.mds_map) {
        fs.version = MdsMap::version_of(Release::Tentacle);
        (fs.quiesce_leader, fs.quiesce_members) = (Gid(a.gid), vec![Gid(a.gid)]);
    }
    commit_map(&mut world, &newer);
    ok(&mut world, json!({"prefix": "mds fail", "role_or_gid": "a"}));
    assert_eq!((fs(&world).quiesce_leader, fs(&world).quiesce_members.len()), (Gid(0), 0));
}

#[test]
fn reef_wants_confirmation_for_the_warning_of_another_daemon() {
    for (release, code) in [(Release::Reef, -1), (Release::Tentacle, 0)] {
        let (mut world, mut a) = one_active(release);
        Mds::boot(&mut world, 12, "b");
        let (kind, message) = (MdsMetricKind::TRIM, "slow".into());
        a.metrics = vec![MdsMetric { kind, severity: 1, message, metadata: Default::default() }];
        a.receive(&mut world);
        a.send_beacon(&mut world, MdsState::ACTIVE);
        assert_eq!(fs(&world).daemons[&Gid(a.gid)].state_seq, a.seq);
        assert_eq!(world.run(&json!({"prefix": "mds fail", "role_or_gid": "b"})).code, code);
    }
}

#[test]
fn a_missing_data_pool_leaves_the_map_with_the_next_epoch() {
    let (mut world, _a) = one_active(Release::Tentacle);
    let (existing, mut stale) = (fs(&world).data_pools.clone(), map(&world).clone());
    stale.epoch = stale.epoch.next();
    stale.filesystems.values_mut().for_each(|fs| fs.mds_map.data_pools.push(PoolId(99)));
    commit_map(&mut world, &stale);
    Mds::boot(&mut world, 12, "b");
    assert_eq!(fs(&world).data_pools, existing);
}

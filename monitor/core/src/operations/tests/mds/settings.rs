//! `fs set`, with the return codes of ceph-mon 20.2.4.

use serde_json::json;

use super::{World, create_fs, fs, ok};

fn set(world: &mut World, variable: &str, value: &str) -> i32 {
    let confirm = "--yes-i-am-really-a-mds";
    world
        .run(&json!({"prefix": "fs set", "fs_name": "f", "var": variable, "val": value, "confirm": confirm}))
        .code
}

#[test]
fn invalid_values_are_rejected() {
    let mut world = World::new();
    create_fs(&mut world, "f");
    for (variable, value, code) in [
        ("max_file_size", "-1", -34),
        ("max_file_size", "9223372036854775808", -22),
        ("session_timeout", "-1", -34),
        ("bal_rank_mask", &"f".repeat(70), -22),
        ("bal_rank_mask", "0x00", -22),
        ("bal_rank_mask", "0x0", 0),
        ("allow_new_snaps", "true", 0),
        ("allow_multimds_snaps", "false", 0),
        ("max_mds", "2", -22),
    ] {
        assert_eq!(set(&mut world, variable, value), code, "{variable} {value}");
    }
}

#[test]
fn a_failed_file_system_stays_offline_until_it_is_joinable() {
    let mut world = World::new();
    create_fs(&mut world, "f");
    ok(&mut world, json!({"prefix": "fs fail", "fs_name": "f"}));
    let epoch = fs(&world).epoch;
    assert_eq!(set(&mut world, "down", "false"), 0);
    assert_eq!(fs(&world).epoch, epoch, "it was not down");
    assert!(!fs(&world).is_joinable());
}

#[test]
fn an_active_file_system_is_not_renamed() {
    let (mut world, ..) = super::active_and_standby();
    assert_eq!(set(&mut world, "refuse_client_session", "true"), 0);
    let rename =
        json!({"prefix": "fs rename", "fs_name": "f", "new_fs_name": "g", "yes_i_really_mean_it": true});
    let reply = world.run(&rename);
    let text =
        "CephFS 'f' is not offline. Before renaming a CephFS, it must be marked as down. See `ceph fs fail`.";
    assert_eq!((reply.code, reply.message.as_str()), (-1, text));
    ok(&mut world, json!({"prefix": "fs fail", "fs_name": "f"}));
    ok(&mut world, rename);
}

#[test]
fn a_swap_is_rejected_with_the_texts_that_cephs_tests_match() {
    let (mut world, ..) = super::active_and_standby();
    create_fs(&mut world, "g");
    let swap = json!({
        "prefix": "fs swap", "fs1_name": "f", "fs1_id": 1, "fs2_name": "g", "fs2_id": 2,
        "swap_fscids": "no", "yes_i_really_mean_it": true,
    });
    let fail = "Before swapping CephFS names, both CephFSs should be marked as failed. See `ceph fs fail`.";
    let set = "Before swapping CephFS names, flag 'refuse_client_session' must be set. See `ceph fs set`.";
    let retry = "after ensuring it's OK to do so, and then re-try swapping.";
    assert_eq!(world.run(&swap).message, format!("CephFSs 'f' and 'g' are not offline. {fail}"));
    for (prefix, name, fault, remedy) in [
        ("fs fail", "g", "CephFS 'f' is not offline.", fail),
        ("fs fail", "f", "CephFSs 'f' and 'g' do not refuse clients.", set),
        (
            "fs mirror enable",
            "g",
            "Mirroring is enabled on file system 'g'. Disable mirroring on the file system",
            retry,
        ),
        (
            "fs mirror enable",
            "f",
            "Mirroring is enabled on file systems 'f' and 'g'. Disable mirroring on both the file systems",
            retry,
        ),
    ] {
        ok(&mut world, json!({"prefix": prefix, "fs_name": name}));
        let reply = world.run(&swap);
        assert_eq!((reply.code, reply.message), (-1, format!("{fault} {remedy}")));
    }
}

#[test]
fn status_lists_a_standby_replay_daemon_under_its_rank() {
    let (mut world, ..) = super::active_and_standby();
    assert_eq!(set(&mut world, "allow_standby_replay", "true"), 0);
    world.advance_secs(5);
    assert_eq!(world.json(json!({"prefix": "status"}))["fsmap"]["by_rank"][1]["status"], "up:standby-replay");
}

#[test]
fn old_epochs_are_trimmed_in_batches_of_paxos_service_trim_min() {
    let mut world = World::new();
    for (name, value) in [("mon_max_mdsmap_epochs", "2"), ("paxos_service_trim_min", "5")] {
        ok(&mut world, json!({"prefix": "config set", "who": "mon", "name": name, "value": value}));
    }
    create_fs(&mut world, "f");
    let dump = json!({"prefix": "fs dump", "epoch": fs(&world).epoch.0});
    assert_eq!(world.run(&dump).code, 0);
    for _ in 0..10 {
        assert_eq!(set(&mut world, "joinable", "true"), 0);
    }
    assert_eq!(world.run(&dump).code, -2);
}

/// Sets an option of the monitors, and returns the first and last stored epoch after the next tick.
fn epochs_with(world: &mut World, name: &str, value: u64) -> [u64; 2] {
    ok(world, json!({"prefix": "config set", "who": "mon", "name": name, "value": value.to_string()}));
    world.advance_secs(5);
    let stat = world.json(json!({"prefix": "mds stat"}));
    ["mdsmap_first_committed", "mdsmap_last_committed"].map(|key| stat[key].as_u64().unwrap())
}

fn world_with_old_epochs() -> World {
    let mut world = World::new();
    create_fs(&mut world, "f");
    for _ in 0..10 {
        assert_eq!(set(&mut world, "joinable", "true"), 0);
    }
    world
}

#[test]
fn exactly_paxos_service_trim_min_epochs_are_trimmed_without_a_new_epoch() {
    let mut world = world_with_old_epochs();
    let [_, last] = epochs_with(&mut world, "paxos_service_trim_min", 6);
    assert_eq!(epochs_with(&mut world, "mon_max_mdsmap_epochs", last - 6), [1, last]);
    assert_eq!(epochs_with(&mut world, "mon_max_mdsmap_epochs", last - 7), [7, last]);
    assert_eq!(world.run(&json!({"prefix": "fs dump", "epoch": 6})).code, -2);
    assert_eq!(world.run(&json!({"prefix": "fs dump", "epoch": 7})).code, 0);
}

#[test]
fn mon_mds_force_trim_to_trims_up_to_the_newest_epoch() {
    let mut world = world_with_old_epochs();
    let [_, last] = epochs_with(&mut world, "paxos_service_trim_min", 2);
    for (forced, first) in [(2, 1), (5, 5), (last + 1, 5), (last, last)] {
        assert_eq!(epochs_with(&mut world, "mon_mds_force_trim_to", forced), [first, last], "{forced}");
    }
    assert_eq!(set(&mut world, "joinable", "true"), 0);
}

//! `ceph node status`, the reasons against a verdict, and what the option must not make worse.

use std::time::Duration;

use mon_types::message::{Appended, HostReport, HostSilence};
use serde_json::json;

use super::{
    BOTH, CHECK, OPTION, World, addrs, answer_all, check, client, connect_from, down, enabled, host,
    just_enabled, lease, logged, ping, run, set, shorten_leases, silence,
};

#[test]
fn node_status_names_each_obstacle_and_health_warns_when_it_lasts() {
    let mut world = enabled();
    run(&mut world, json!({"prefix": "osd set-group", "flags": "nodown", "who": ["h1"]}));
    let obstacles = [(host(2).to_string(), "mon.b has not reached it yet".to_owned())].into();
    world.peer_send(&addrs(3301), HostReport { obstacles, ..HostReport::default() });
    assert_eq!(
        world.text(&json!({"prefix": "node status"})),
        "127.0.0.1        slow: the quorum needs its monitor\n\
         192.0.2.10 (h0)  fast: fails after 2 s\n\
         192.0.2.11 (h1)  slow: nodown is set\n\
         192.0.2.12 (h2)  slow: mon.b has not reached it yet\n\
         192.0.2.13 (h3)  fast: fails after 2 s\n"
    );
    assert_eq!(check(&mut world, CHECK), [""; 0]);
    world.advance_secs(120);
    assert_eq!(check(&mut world, CHECK)[2], "host 192.0.2.11 would not fail quickly: nodown is set");
}

#[test]
fn no_host_is_called_fast_before_it_is_probed() {
    let mut world = enabled();
    set(&mut world, OPTION, "0");
    world.advance_secs(10);
    set(&mut world, OPTION, "2");
    assert!(!world.text(&json!({"prefix": "node status"})).contains("fast"));
}

fn status_of_last_host(world: &mut World) -> String {
    world.json(json!({"prefix": "node status"}))["hosts"][4]["obstacles"].to_string()
}

fn report_timeout(world: &mut World, ms: u32) {
    world.peer_send(&addrs(3301), HostReport { timeout_ms: Appended(Some(ms)), ..HostReport::default() });
    world.advance_secs(5);
}

#[test]
fn the_status_and_the_log_give_the_same_reason() {
    let commands = [
        (json!({"prefix": "osd set", "key": "noup"}), "noup is set"),
        (json!({"prefix": "osd set-group", "flags": "noup", "who": ["h3"]}), "noup is set"),
        (json!({"prefix": "osd set-group", "flags": "nodown", "who": ["osd.3"]}), "nodown is set"),
        (
            json!({"prefix": "config set", "who": "mon", "name": "mon_osd_min_up_ratio", "value": "1.1"}),
            "mon_osd_min_up_ratio",
        ),
    ];
    for (command, reason) in commands {
        let mut world = enabled();
        run(&mut world, command);
        assert!(status_of_last_host(&mut world).contains(reason), "{reason}");
        silence(&mut world, &[3], 18, BOTH);
        let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
        assert!(line.contains(reason) && down(&world).is_empty(), "{line}");
    }
}

#[test]
fn a_silence_without_a_verdict_is_logged_once_it_is_overdue() {
    let mut world = enabled();
    silence(&mut world, &[3], 4, &[3301]);
    assert_eq!(logged(&mut world, "is silent"), [""; 0]);
    for secs in 5..9 {
        world.now.mono += Duration::from_secs(1);
        silence(&mut world, &[3], secs, &[3301]);
    }
    let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
    assert!(line.ends_with("because mon.c has not reported it as silent"), "{line}");
}

#[test]
fn monitors_that_disagree_about_the_option_say_so_and_keep_the_long_leases() {
    let mut world = enabled();
    report_timeout(&mut world, 7000);
    assert_eq!(lease(&mut world).map(f64::round), Some(7.0));
    assert!(world.text(&json!({"prefix": "node status"})).contains("fails after 7 s"));
    report_timeout(&mut world, 0);
    assert_eq!(lease(&mut world), None);
    assert!(status_of_last_host(&mut world).contains("mon_host_failure_timeout is not set on mon.b"));

    set(&mut world, OPTION, "0");
    report_timeout(&mut world, 2000);
    let vote = HostSilence {
        epoch: world.view.epoch,
        ip: host(3).to_string(),
        silent_ms: 20_000,
        probes: 99,
        may_fail: true,
    };
    for _ in 0..4 {
        world.now.mono += Duration::from_secs(1);
        world.peer_send(&addrs(3301), vote.clone());
    }
    let [line] = logged(&mut world, "Host 192.0.2.13 is silent").try_into().unwrap();
    assert!(line.contains("mon_host_failure_timeout is not set on mon.a"), "{line}");
}

#[test]
fn a_lease_shrinks_by_less_than_half_and_one_old_lease_apart() {
    let mut world = just_enabled();
    run(&mut world, json!({"prefix": "osd set", "key": "noup"}));
    world.advance_secs(20);
    assert_eq!(lease(&mut world), None, "no host can be failed");
    run(&mut world, json!({"prefix": "osd unset", "key": "noup"}));
    let (mut current, mut earliest) = (16.0, Duration::ZERO);
    for second in 0..70 {
        if second % 7 == 0 {
            world.lose_quorum();
            world.form_quorum();
        }
        let next = lease(&mut world).unwrap_or(16.0);
        if next < current {
            assert!(
                next > current / 2.0 && world.now.mono >= earliest,
                "{current} to {next} after {second} s"
            );
            (earliest, current) = (world.now.mono + Duration::from_secs_f64(current - 1.0), next);
        }
        world.advance_secs(1);
    }
    assert!(current <= 2.0);
}

#[test]
fn clients_ping_twice_per_timeout_if_that_leaves_the_monitor_time_to_answer() {
    let mut world = enabled();
    let session = client(&mut world, 1);
    set(&mut world, OPTION, "5");
    world.advance_secs(5);
    assert_eq!(ping(&world, session), (Some(2.5), Some(4.5)));
}

#[test]
fn a_fence_takes_a_crush_host_and_warns_of_an_address_that_was_never_seen() {
    let mut world = enabled();
    let session = connect_from(&mut world, 1, "client.vm", 7);
    answer_all(&mut world);
    world.with(|services, cx| services.client_closed(cx, session));
    shorten_leases(&mut world);
    silence(&mut world, &[3], 2, BOTH);
    for (name, ip, is_new) in
        [("h3", host(3), false), ("192.0.2.17", host(7), false), ("192.0.2.18", host(8), true)]
    {
        let reply = world.run(&json!({"prefix": "node fence", "ip": name}));
        assert_eq!((reply.code, reply.message.contains("check it for a typo")), (0, is_new), "{name}");
        assert!(world.text(&json!({"prefix": "osd blocklist ls"})).starts_with(&format!("{ip}:0/0 ")));
        run(&mut world, json!({"prefix": "node unfence", "ip": name}));
    }
    assert_eq!(world.text(&json!({"prefix": "osd blocklist ls"})), "");
}

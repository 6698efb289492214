//! No monmap change may break the quorum: members must have reachable addresses, and enough of them must be up.

use std::sync::Arc;

use mon_types::addr::AddrVec;
use mon_types::id::Rank;
use mon_types::message::MMonJoin;
use serde_json::{Value, json};

use super::harness::{World, addrs, fsid};

fn listed(world: &World, name: &str) -> String {
    world.services.monmap().mons[name].addrs.to_string()
}

fn add(name: &str, addr: &str) -> Value {
    json!({"prefix": "mon add", "name": name, "addr": addr})
}

/// Old guides use `IP:6789`. Taken as a msgr1-only address, it created a member that could never start.
#[test]
fn a_new_monitor_is_listed_with_msgr2_whatever_port_is_typed() {
    let both = "[v2:10.0.0.4:3300/0,v1:10.0.0.4:6789/0]";
    for (typed, expected) in [
        ("10.0.0.4", both),
        ("10.0.0.4:6789", both),
        ("v1:10.0.0.4:6789", both),
        ("10.0.0.4:0", both),
        ("v2:10.0.0.4:0", both),
        ("10.0.0.4:3300", "v2:10.0.0.4:3300/0"),
        ("v1:10.0.0.4:3300", "v2:10.0.0.4:3300/0"),
        ("any:10.0.0.4:3300", "v2:10.0.0.4:3300/0"),
        ("10.0.0.4:5000/7", "v2:10.0.0.4:5000/0"),
        ("v2:10.0.0.4:6789", "v2:10.0.0.4:6789/0"),
        ("[v2:10.0.0.4:3300/1,v1:10.0.0.4:6789/1]", both),
    ] {
        let mut world = World::new();
        let reply = world.run(&add("d", typed));
        assert_eq!((reply.code, listed(&world, "d").as_str()), (0, expected), "{typed}: {}", reply.message);
        assert_eq!(world.run(&add("d", typed)).code, 0, "{typed} again");
        assert_eq!(world.services.monmap().epoch.0, 2);
        assert_eq!(world.run(&json!({"prefix": "mon learner add", "name": "l", "addr": typed})).code, -17);
    }
}

const UNREACHABLE_ADDRS: [&str; 8] = [
    "v1:10.0.0.4:5000",
    "[v1:10.0.0.4:6789]",
    "[v2:10.0.0.4:0,v1:10.0.0.4:6789]",
    "0.0.0.0",
    "v2:0.0.0.0:3300",
    "v2:224.0.0.1:3300",
    "[v2:10.0.0.4:3300,v1:10.0.0.4:0]",
    "any:10.0.0.4:5000",
];

#[test]
fn unreachable_addresses_are_rejected() {
    let mut world = World::new();
    let before = world.services.monmap().clone();
    for typed in UNREACHABLE_ADDRS.iter().filter(|typed| **typed != "[v1:10.0.0.4:6789]") {
        for command in [
            add("d", typed),
            json!({"prefix": "mon learner add", "name": "d", "addr": typed}),
            json!({"prefix": "mon set-addrs", "name": "b", "addrs": typed}),
        ] {
            let reply = world.run(&command);
            assert_eq!(reply.code, -22, "{command}: {}", reply.message);
        }
    }
    for typed in ["v2:127.0.0.1:0", "v1:127.0.0.1:6789", "127.0.0.1:0"] {
        let set = json!({"prefix": "mon set-addrs", "name": "a", "addrs": typed});
        assert_eq!(world.run(&set).code, -22, "{typed}");
    }
    for typed in UNREACHABLE_ADDRS {
        let addrs: AddrVec = typed.parse().unwrap();
        let join = MMonJoin { fsid: fsid(), name: "d".into(), addrs: addrs.clone(), ..Default::default() };
        world.peer_send(&addrs, join);
    }
    assert_eq!(*world.services.monmap(), before);
    assert!(world.services.learners().is_empty());
}

#[test]
fn addresses_are_listed_without_nonces() {
    let mut world = World::new();
    let set =
        json!({"prefix": "mon set-addrs", "name": "b", "addrs": "[v2:127.0.0.1:3301/9,v1:127.0.0.1:6789/9]"});
    assert_eq!(world.run(&set).code, 0);
    assert_eq!(listed(&world, "b"), "[v2:127.0.0.1:3301/0,v1:127.0.0.1:6789/0]");
    world.run(&json!({"prefix": "mon set-addrs", "name": "c", "addrs": "127.0.0.1:6789"}));
    assert_eq!(listed(&world, "c"), "v2:127.0.0.1:6789/0", "as ceph-mon parses it");
    let join = MMonJoin {
        fsid: fsid(),
        name: "d".into(),
        addrs: "v2:10.0.0.4:3300/77".parse().unwrap(),
        ..Default::default()
    };
    world.peer_send(&addrs(3303), join);
    assert_eq!(listed(&world, "d"), "v2:10.0.0.4:3300/0");
}

#[test]
fn a_monitor_is_not_added_where_a_learner_is() {
    let mut world = World::new();
    world.run(&json!({"prefix": "mon learner add", "name": "l", "addr": "10.0.0.4"}));
    assert_eq!(world.run(&add("d", "v2:10.0.0.4:3300")).code, -17);
    assert_eq!(world.run(&add("l", "v2:10.0.0.4:3300")).code, 0, "the learner becomes a voter");
}

/// Creates a quorum of these ranks.
fn with_quorum(members: &[u32]) -> World {
    let mut world = World::new();
    world.view.members = members.iter().copied().map(Rank).collect();
    world.form_quorum();
    world
}

/// With one of three monitors down, a live one was removed, and the remaining one waited forever for the dead one.
#[test]
fn live_monitors_are_not_removed_while_others_are_down() {
    let mut world = with_quorum(&[0, 1]);
    for name in ["a", "b"] {
        let reply = world.run(&json!({"prefix": "mon rm", "name": name}));
        assert_eq!(reply.code, -16, "{}", reply.message);
        assert!(reply.message.contains("mon.c"), "{}", reply.message);
    }
    assert_eq!(world.services.monmap().size(), 3);
    assert_eq!(world.run(&json!({"prefix": "mon rm", "name": "c"})).code, 0);
    assert_eq!(world.run(&json!({"prefix": "mon rm", "name": "b"})).code, 0);
    assert_eq!(world.run(&json!({"prefix": "mon rm", "name": "a"})).code, -22, "the last one");
}

#[test]
fn a_monitor_moves_to_another_host_only_while_enough_others_are_up() {
    let set = |name: &str, addrs: &str| json!({"prefix": "mon set-addrs", "name": name, "addrs": addrs});
    let mut world = with_quorum(&[0, 1]);
    assert_eq!(world.run(&set("a", "v2:10.0.0.1:3300")).code, -16);
    assert_eq!(
        world.run(&set("c", "v2:10.0.0.3:3300")).code,
        0,
        "moving a down monitor cannot break the quorum"
    );
    let mut world = with_quorum(&[0, 1, 2]);
    assert_eq!(world.run(&set("b", "v2:10.0.0.1:3300")).code, 0);
}

/// A monitor is reachable on another port of the same host after a restart.
#[test]
fn a_monitor_that_is_needed_moves_to_another_port_only_by_force() {
    let set = |name: &str, port: u16| json!({"prefix": "mon set-addrs", "name": name, "addrs": format!("v2:127.0.0.1:{port}")});
    let mut world = with_quorum(&[0, 1]);
    let reply = world.run(&set("a", 3310));
    assert_eq!(
        (reply.code, reply.message.contains("until mon.a is started")),
        (-1, true),
        "{}",
        reply.message
    );
    assert_eq!(listed(&world, "a"), addrs(3300).to_string());
    let mut forced = set("a", 3310);
    forced["yes_i_really_mean_it"] = true.into();
    assert_eq!(world.run(&forced).code, 0);
    let mut world = with_quorum(&[0, 1, 2]);
    let moved = world.run(&set("a", 3310));
    assert_eq!((moved.code, moved.message.contains("started again")), (0, true), "{}", moved.message);
}

#[test]
fn monitors_are_added_only_if_they_form_a_quorum_with_the_live_ones() {
    let mut world = with_quorum(&[0, 1]);
    world.services.set_follower_lags(["d", "e", "f"].map(|name| (name.to_owned(), 0)).into());
    assert_eq!(world.run(&add("d", "10.0.0.4")).code, 0, "a, b and d are three of four");
    assert_eq!(world.services.monmap().size(), 4);
    assert_eq!(world.run(&add("e", "10.0.0.5")).code, 0);
    let reply = world.run(&add("f", "10.0.0.6"));
    assert_eq!(reply.code, -16, "a, b and f are three of six: {}", reply.message);
}

#[test]
fn one_live_monitor_must_remain_an_allowed_leader() {
    let mut world = with_quorum(&[0, 1]);
    world.run(&json!({"prefix": "mon set election_strategy", "strategy": "disallow"}));
    let disallow = |name: &str| json!({"prefix": "mon add disallowed_leader", "name": name});
    assert_eq!(world.run(&disallow("a")).code, 0);
    assert_eq!(world.run(&disallow("b")).code, -22, "c is down");
    let mut world = with_quorum(&[0, 1, 2]);
    world.run(&json!({"prefix": "mon set election_strategy", "strategy": "disallow"}));
    assert_eq!(world.run(&disallow("a")).code, 0);
    assert_eq!(world.run(&disallow("b")).code, 0);
    assert_eq!(world.run(&json!({"prefix": "mon rm", "name": "c"})).code, -22);
}

#[test]
fn the_classic_strategy_clears_the_disallowed_leaders_and_says_so() {
    let mut world = with_quorum(&[0, 1, 2]);
    let strategy = |name: &str| json!({"prefix": "mon set election_strategy", "strategy": name});
    world.run(&strategy("disallow"));
    world.run(&json!({"prefix": "mon add disallowed_leader", "name": "a"}));
    assert!(world.run(&strategy("classic")).message.contains("cleared the disallowed leaders"));
    assert!(world.services.monmap().disallowed_leaders.is_empty());
}

/// With a mistyped address, the quorum would wait forever for a monitor that does not exist.
#[test]
fn monitor_that_never_connected_does_not_count_toward_the_quorum() {
    let mut alone = with_quorum(&[0, 1, 2]);
    for name in ["b", "c"] {
        assert_eq!(alone.run(&json!({"prefix": "mon rm", "name": name})).code, 0);
    }
    alone.view.members = [Rank(0)].into();
    alone.form_quorum();
    for (mut world, size) in [(alone, 1), (with_quorum(&[0, 1]), 3)] {
        let reply = world.run(&add("d", "10.0.0.44"));
        assert_eq!((reply.code, world.services.monmap().size()), (0, size), "{}", reply.message);
        assert!(reply.message.contains("start it"), "{}", reply.message);
        // The monitor joins from its real address.
        let at = "v2:10.0.0.4:3300/0".parse::<AddrVec>().unwrap();
        let join = MMonJoin { fsid: fsid(), name: "d".into(), addrs: at.clone(), ..Default::default() };
        world.peer_send(&at, join);
        assert_eq!((world.services.monmap().size(), listed(&world, "d")), (size + 1, at.to_string()));
    }
}

/// The result codes are those of ceph-mon 16 and 20.
#[test]
fn stretch_mode_keeps_its_tiebreaker_and_the_locations() {
    let mut world = with_quorum(&[0, 1, 2]);
    for (name, site) in [("a", "dc1"), ("b", "dc2"), ("c", "dc3")] {
        let set = json!({"prefix": "mon set_location", "name": name, "args": [format!("datacenter={site}")]});
        assert_eq!(world.run(&set).code, 0);
    }
    let committed = Arc::make_mut(&mut world.services.state.maps.monmap);
    (committed.map.stretch_mode, committed.map.tiebreaker) = (true, "c".into());
    let mut codes = |command: Value| world.run(&command).code;
    for prefix in ["mon rm", "mon remove"] {
        assert_eq!(codes(json!({"prefix": prefix, "name": "c"})), -22);
    }
    assert_eq!(codes(add("d", "10.0.0.4")), -22);
    let mut placed = add("d", "10.0.0.4");
    placed["location"] = json!(["datacenter=dc1"]);
    assert_eq!(codes(placed), 0);
    assert_eq!(codes(json!({"prefix": "mon rm", "name": "d"})), 0);
}

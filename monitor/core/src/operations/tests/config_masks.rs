//! Config masks match the CRUSH location and the device class.

use mon_types::id::Version;
use mon_types::message::{MGetConfig, MMonSubscribe, Message, SubscribeItem};
use serde_json::{Value, json};

use super::harness::World;
use crate::event::SessionId;

fn run(world: &mut World, command: Value) {
    let reply = world.run(&command);
    assert_eq!(reply.code, 0, "{command}: {}", reply.message);
}

fn set(world: &mut World, who: &str, name: &str, value: &str) {
    run(world, json!({"prefix": "config set", "who": who, "name": name, "value": value}));
}

/// osd.0 is in host h0 of rack r0. The monitor's host, host1, is in rack r1.
fn cluster() -> World {
    let mut world = World::new();
    run(&mut world, json!({"prefix": "osd create"}));
    let place = ["host=h0", "rack=r0", "root=default"];
    run(&mut world, json!({"prefix": "osd crush add", "id": 0, "weight": 1.0, "args": place}));
    let place = ["rack=r1", "root=default"];
    run(
        &mut world,
        json!({"prefix": "osd crush add-bucket", "name": "host1", "type": "host", "args": place}),
    );
    world
}

fn subscribe(world: &mut World, id: u64, entity: &str) -> SessionId {
    let session = world.open_session(id, entity, "allow r");
    let what = [("config".to_owned(), SubscribeItem { start: Version(0), flags: 0 })].into();
    world.client_send(session, 0, MMonSubscribe { what, hostname: "host1".into() });
    session
}

/// Returns the configurations that a session was sent, each as `name=value ...`.
fn sent(world: &mut World, session: SessionId) -> Vec<String> {
    let configs = world.take_replies(session).into_iter().filter_map(|envelope| match envelope.message {
        Message::Config(config) => Some(config.config),
        _ => None,
    });
    configs
        .map(|all| all.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" "))
        .collect()
}

/// The values are those of ceph-mon 18.2.7 and 20.2.4.
#[test]
fn an_osd_is_at_its_own_item_and_others_are_above_their_host() {
    let mut world = cluster();
    for (mask, name) in [
        ("host:host1", "debug_rbd"),
        ("rack:r1", "debug_rados"),
        ("host:h0", "debug_timer"),
        ("rack:r0", "debug_throttle"),
        ("root:default", "debug_tp"),
    ] {
        set(&mut world, &format!("global/{mask}"), name, "3/3");
    }
    let (osd, client) = (subscribe(&mut world, 1, "osd.0"), subscribe(&mut world, 2, "client.x"));
    assert_eq!(sent(&mut world, osd), ["debug_throttle=3/3 debug_timer=3/3 debug_tp=3/3"]);
    assert_eq!(sent(&mut world, client), ["debug_rados=3/3 debug_tp=3/3"]);
    let request =
        MGetConfig { name: "mds.a".parse().unwrap(), host: "host1".into(), device_class: String::new() };
    world.client_send(client, 1, request);
    assert_eq!(sent(&mut world, client), ["debug_rados=3/3 debug_tp=3/3"]);
    let mut get = |who: &str| world.text(&json!({"prefix": "config get", "who": who, "key": "debug_timer"}));
    assert_eq!([get("osd.0"), get("osd.1"), get("client.x")], ["3/3\n", "0/1\n", "0/1\n"]);
    let own: Vec<_> = world.services.state.stored.values.keys().collect();
    assert_eq!(own, ["debug_rados", "debug_tp"]);
}

#[test]
fn the_nearest_mask_wins_and_follows_the_crush_map() {
    let mut world = cluster();
    for (who, value) in [("osd", "1"), ("osd/class:ssd", "2"), ("osd/rack:r1", "3"), ("osd/host:host1", "4")]
    {
        set(&mut world, who, "osd_max_scrubs", value);
    }
    let osd = subscribe(&mut world, 1, "osd.0");
    assert_eq!(sent(&mut world, osd), ["osd_max_scrubs=1"]);
    run(&mut world, json!({"prefix": "osd crush set-device-class", "class": "ssd", "ids": ["0"]}));
    assert_eq!(sent(&mut world, osd), ["osd_max_scrubs=2"]);
    run(&mut world, json!({"prefix": "osd crush move", "name": "h0", "args": ["rack=r1"]}));
    assert_eq!(sent(&mut world, osd), ["osd_max_scrubs=3"]);
    run(&mut world, json!({"prefix": "osd crush move", "name": "osd.0", "args": ["host=host1"]}));
    assert_eq!(sent(&mut world, osd), ["osd_max_scrubs=4"]);
    run(&mut world, json!({"prefix": "osd crush reweight", "name": "osd.0", "weight": 2.0}));
    assert_eq!(sent(&mut world, osd), [""; 0]);
}

#[test]
fn a_monitor_with_a_fully_qualified_host_name_is_found_in_crush() {
    let mut world = cluster();
    world.services.state.identity.metadata.insert("hostname".into(), "host1.example.com".into());
    run(
        &mut world,
        json!({"prefix": "config set", "who": "mon/rack:r1", "name": "mon_max_osd", "value": "7"}),
    );
    assert_eq!(world.run(&json!({"prefix": "osd setmaxosd", "newmax": 8})).code, -34);
}

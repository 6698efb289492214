//! The first update of a subscription contains every write that was acknowledged before it.

use mon_types::id::Version;
use mon_types::message::{MGetConfig, MMonGetMap, MMonSubscribe, Message, SubscribeItem};
use serde_json::json;

use super::harness::World;
use crate::event::SessionId;

/// Subscribes, but does not confirm the read.
fn subscribe(world: &mut World, session: SessionId, name: &str) {
    let what = [(name.to_owned(), SubscribeItem { start: Version(0), flags: SubscribeItem::ONETIME })].into();
    let message = Message::from(MMonSubscribe { what, hostname: String::new() }).with_tid(0);
    world.with(|services, cx| services.client_message(cx, session, message, None).unwrap());
}

#[test]
fn a_commit_that_arrives_before_the_read_index_is_in_the_first_answer() {
    let mut world = World::new();
    world.run(&json!({"prefix": "config-key set", "key": "earlier", "val": "v"}));
    let session = world.open_session(1, "client.admin", "allow *");
    world.commits = false;
    world.send(&json!({"prefix": "config-key set", "key": "late", "val": "v"}), &[]);
    world.settle();
    subscribe(&mut world, session, "kv:");
    world.commit();
    world.settle();
    let [answer] = world.take_replies(session).try_into().unwrap();
    assert!(matches!(&answer.message, Message::KvData(all) if all.data.contains_key("late")), "{answer:?}");
}

#[test]
fn every_topic_waits_for_a_confirmed_read() {
    let mut world = World::new();
    world.run(&json!({"prefix": "config-key set", "key": "k", "val": "v"}));
    let topics = ["kv:", "config", "monmap", "osdmap", "mgrmap", "fsmap", "log-debug", "mgrdigest"];
    for (id, name) in (1..).zip(topics) {
        let session = world.open_session(id, "client.admin", "allow *");
        subscribe(&mut world, session, name);
        assert_eq!(world.take_replies(session), [], "{name}");
        world.settle();
        assert_ne!(world.take_replies(session), [], "{name}");
    }
}

#[test]
fn requests_for_the_monmap_and_the_config_wait_for_a_confirmed_read_if_there_is_a_quorum() {
    let config =
        MGetConfig { name: "osd.0".parse().unwrap(), host: String::new(), device_class: String::new() };
    for message in [Message::from(MMonGetMap {}), config.into()] {
        let mut world = World::new();
        let session = world.open_session(1, "client.nobody", "allow command fsid");
        let ask = |world: &mut World| {
            world.with(|services, cx| {
                services.client_message(cx, session, message.clone().into(), None).unwrap()
            });
            world.take_replies(session)
        };
        assert_eq!(ask(&mut world), []);
        world.settle();
        let confirmed = world.take_replies(session);
        assert_eq!(confirmed.len(), 1);
        world.lose_quorum();
        assert_eq!(ask(&mut world), confirmed);
    }
}

#[test]
fn a_subscription_outlasts_an_election() {
    let mut world = World::new();
    let session = world.open_session(1, "client.admin", "allow *");
    subscribe(&mut world, session, "osdmap");
    world.lose_quorum();
    world.form_quorum();
    assert_eq!(world.take_replies(session).len(), 1);
}

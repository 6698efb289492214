//! Gaps in the cluster log: for a monitor that catches up by a full sync, and for a subscriber.

use mon_store::KvStore;
use mon_types::id::Version;
use mon_types::kv::Transaction;
use mon_types::message::{MMonSubscribe, Message, SubscribeItem};
use serde_json::json;

use super::harness::World;
use crate::effect::{Effect, Level};

#[test]
fn retained_entries_are_written_once_and_the_gap_is_logged() {
    let (mut behind, mut ahead) = (World::new(), World::new());
    let mut versions = Vec::new();
    for text in ["line 1", "line 2", "line 3"] {
        assert_eq!(ahead.run(&json!({"prefix": "log", "logtext": [text]})).code, 0);
        versions.push(ahead.services.versions()["logm"].0);
    }
    let mut trim = Transaction::default();
    trim.put_u64("logm", "first_committed", versions[1]);
    ahead.store.apply(&[trim], true).unwrap();

    behind.store = ahead.store;
    behind.effects.clear();
    behind.services.forget_maps(false);
    behind.with(|services, cx| services.refresh(cx).and_then(|()| services.refresh(cx)).unwrap());
    let mut written = Vec::new();
    for effect in &behind.effects {
        if let Effect::ClusterLog(log) = effect {
            written.extend(
                log.iter().map(|entry| entry.to_entry().message).filter(|text| text.starts_with("line")),
            );
        }
    }
    assert_eq!(written, ["line 2", "line 3"]);
    let gap = format!("to {}", versions[0]);
    assert!(
        behind.effects.iter().any(|it| matches!(it, Effect::Log(Level::Warn, text) if text.ends_with(&gap)))
    );
}

#[test]
fn a_subscriber_is_told_of_trimmed_versions() {
    let mut world = World::new();
    for text in ["line 1", "line 2"] {
        assert_eq!(world.run(&json!({"prefix": "log", "logtext": [text]})).code, 0);
    }
    let first = world.services.versions()["logm"].0;
    let mut trim = Transaction::default();
    trim.put_u64("logm", "first_committed", first);
    world.store.apply(&[trim], true).unwrap();
    world.with(|services, cx| services.refresh(cx).unwrap());

    let session = world.open_session(1, "client.admin", "allow *");
    let what = [("log-info".to_owned(), SubscribeItem { start: Version(1), flags: 0 })].into();
    world.client_send(session, 0, MMonSubscribe { what, hostname: "h".into() });
    let reply = world.take_replies(session).pop().map(|envelope| envelope.message);
    let Some(Message::Log(log)) = reply else { panic!("no log entries were sent") };
    assert_eq!(log.entries[0].message, format!("skipped log messages from 1 to {first}"));
    assert!(log.entries.iter().any(|entry| entry.message == "line 2"));
}

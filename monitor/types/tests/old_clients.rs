//! Messages from the oldest clients that ceph-mon serves: Linux, whose structures these bytes follow field by field
//! (`include/linux/ceph/ceph_fs.h`, `net/ceph/mon_client.c`), and old versions of librados.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

use bytes::Bytes;
use mon_types::encode::DecodeError;
use mon_types::message::{Envelope, Message, RawMessage};

/// Decodes a hex string, in which spaces separate fields.
fn hex(text: &str) -> Bytes {
    hex::decode(text.split_whitespace().collect::<String>()).unwrap().into()
}

fn read(kind: u16, version: u16, front: &str) -> Result<Message, DecodeError> {
    let raw = RawMessage { kind, version, front: hex(front), ..RawMessage::default() };
    Envelope::decode(&raw).map(|envelope| envelope.message)
}

/// `struct ceph_mon_request_header`, and an fsid.
const HEADER: &str = "0000000000000000 ffff 0000000000000000";
const FSID: &str = "11111111222233334444555555555555";

fn subscriptions(message: Message) -> (Vec<String>, String) {
    let Message::Subscribe(subscribe) = message else { panic!("{message:?}") };
    let what = subscribe.what.iter().map(|(name, item)| format!("{name} {} {}", item.start.0, item.flags));
    (what.collect(), subscribe.hostname)
}

#[test]
fn linux_subscribes_without_a_host() {
    let front =
        "02000000 06000000 6d6f6e6d6170 0000000000000000 00 06000000 6f73646d6170 0000000000000000 01";
    let expected = vec!["monmap 0 0".to_owned(), "osdmap 0 1".to_owned()];
    assert_eq!(subscriptions(read(15, 2, front).unwrap()), (expected, String::new()));
    assert!(read(15, 3, front).is_err(), "version 3 has one");
    let with_host = format!("{front} 02000000 6831");
    assert_eq!(subscriptions(read(15, 3, &with_host).unwrap()).1, "h1");
}

/// `struct ceph_mon_subscribe_item` of Linux before 4.6.
#[test]
fn subscribe_v1_carries_the_version_a_client_has() {
    let front = "02000000 06000000 6d6f6e6d6170 0000000000000000 0700000000000000 00
        06000000 6f73646d6170 0000000000000000 0000000000000000 01";
    let expected = vec!["monmap 8 0".to_owned(), "osdmap 0 1".to_owned()];
    for version in [0, 1] {
        assert_eq!(subscriptions(read(15, version, front).unwrap()).0, expected);
    }
}

#[test]
fn usage_of_a_pool_is_asked_for_since_version_2() {
    let pool = |message| match message {
        Ok(Message::Statfs(statfs)) => statfs.data_pool,
        other => panic!("{other:?}"),
    };
    let whole = format!("{HEADER} {FSID}");
    assert_eq!(pool(read(13, 1, &whole)), None);
    assert_eq!(pool(read(13, 0, &whole)), None);
    assert!(read(13, 2, &whole).is_err());
    // Linux sends the pool field even when it requests no pool.
    assert_eq!(pool(read(13, 2, &format!("{whole} 00 ffffffffffffffff"))), None);
    assert_eq!(pool(read(13, 2, &format!("{whole} 01 0300000000000000"))), Some(3));
}

#[test]
fn linux_gives_most_messages_version_0() {
    let version = read(19, 0, "0300000000000000 06000000 6f73646d6170").unwrap();
    assert!(matches!(version, Message::MonGetVersion(asked) if asked.what == "osdmap" && asked.handle == 3));
    // Its commands travel in a buffer of fixed size.
    let command = format!("{HEADER} {FSID} 01000000 02000000 7b7d {}", "00".repeat(100));
    assert!(matches!(read(50, 0, &command).unwrap(), Message::MonCommand(command) if command.cmd == ["{}"]));
    let auth = read(17, 0, &format!("{HEADER} 02000000 02000000 0004")).unwrap();
    assert!(matches!(auth, Message::Auth(auth) if auth.protocol == 2 && auth.monmap_epoch == 0));
}

#[test]
fn pool_operations_of_every_version_are_understood() {
    let name = "01000000 70";
    let rest = "01000000 0000000000000000 0500000000000000";
    for (version, front, rule) in [
        (1, format!("{HEADER} {FSID} 03000000 {name} {rest}"), -1),
        (2, format!("{HEADER} {FSID} 03000000 {rest} {name}"), -1),
        (3, format!("{HEADER} {FSID} 03000000 {rest} {name} 07"), 7),
        (4, format!("{HEADER} {FSID} 03000000 {rest} {name} 00 ffff"), -1),
    ] {
        let Message::PoolOp(asked) = read(49, version, &front).unwrap() else { panic!("{version}") };
        assert_eq!((asked.pool, asked.op, asked.snapid, asked.name.as_str()), (3, 1, 5, "p"), "{version}");
        assert_eq!(asked.crush_rule, rule, "{version}");
    }
}

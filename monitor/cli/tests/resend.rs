//! Clients that lose their connection send again what has no answer yet, as stock clients do.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod support;

use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use support::Dev;

/// How soon the client leaves a monitor that says nothing. The quorum must not have noticed by then.
const KEEPALIVE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(200));
const PATIENCE: Duration = Duration::from_secs(60);

async fn run(client: &Client, command: &str, key: &str, value: &str) -> String {
    let command = format!(r#"{{"prefix":"config-key {command}","key":"{key}","val":"{value}"}}"#);
    let answer = tokio::time::timeout(PATIENCE, client.command(command, Bytes::new())).await;
    let reply = answer.unwrap().unwrap();
    assert_eq!(reply.code, 0, "{}", reply.message);
    String::from_utf8_lossy(&reply.output).into_owned()
}

/// A write was sent to a peon that was stalled, then to another monitor, and done. Another client wrote the same key, and was
/// told so. Then the peon went on, and had the first copy done: what had been acknowledged was gone.
#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_peon_does_not_undo_what_was_written_since() {
    let dev = Dev::up("3", &[]);
    let peon = 2;
    let at = async |first| {
        let conf = dev.path("ceph.conf");
        let target = Target::from_conf(&conf, "client.admin".parse().unwrap(), None).unwrap();
        Client::open(Target { first: Some(first), keepalive: KEEPALIVE, ..target }).await.unwrap()
    };
    for round in 0..10 {
        let (hasty, other) = (at(peon).await, at(0).await);
        run(&other, "set", "k", "before").await;
        dev.run(&["kill", "--mon", "c", "--signal", "STOP"]);
        run(&hasty, "set", "k", "hasty").await;
        run(&other, "set", "k", "other").await;
        dev.run(&["kill", "--mon", "c", "--signal", "CONT"]);
        // The peon forwards in order: this write comes after what it had when it woke.
        run(&at(peon).await, "set", "through the peon", "").await;
        assert_eq!(run(&other, "get", "k", "").await, "other", "round {round}");
    }
}

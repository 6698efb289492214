//! Clients that lose their connection resend unanswered requests, as Ceph's clients do.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod support;

use std::time::Duration;

use bytes::Bytes;
use mon_client::{Client, Target};
use support::Dev;

/// Keepalive interval and timeout of the client. It must give up on a silent monitor before the quorum does.
const KEEPALIVE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(200));
const TIMEOUT: Duration = Duration::from_secs(60);

async fn run(client: &Client, command: &str, key: &str, value: &str) -> String {
    let command = format!(r#"{{"prefix":"config-key {command}","key":"{key}","val":"{value}"}}"#);
    let answer = tokio::time::timeout(TIMEOUT, client.command(command, Bytes::new())).await;
    let reply = answer.unwrap().unwrap();
    assert_eq!(reply.code, 0, "{}", reply.message);
    String::from_utf8_lossy(&reply.output).into_owned()
}

/// Regression test. A write went to a stalled peon, was resent to another monitor, and committed. Another client's
/// write to the same key was then acknowledged. When the peon resumed, it forwarded the first copy, which overwrote
/// the acknowledged write.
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
        // The peon forwards in order, so this write follows those that were queued while it was stopped.
        run(&at(peon).await, "set", "through the peon", "").await;
        assert_eq!(run(&other, "get", "k", "").await, "other", "round {round}");
    }
}

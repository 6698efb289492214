//! Another process takes over a peer's address.
#![allow(clippy::unwrap_used, reason = "tests")]

#[allow(dead_code, reason = "shared with other test programs")]
mod pair;

use std::time::Duration;

use mon_wire::auth::Mode;
use pair::{Pair, message};

#[test]
fn restarted_peer_learns_current_rank() {
    for caller in 0..2 {
        let mut pair = Pair::new(Mode::Crc);
        pair.nodes[0].session.send(pair.now, message(1)).unwrap();
        pair.finish();
        assert_eq!(pair.nodes[1].peer_rank, 0);
        pair.nodes[0].session.set_number(Some(7));
        pair.restart(1);
        pair.finish();
        pair.nodes[caller].session.send(pair.now, message(2)).unwrap();
        pair.finish();
        assert_eq!(pair.nodes[1].peer_rank, 7, "node {caller} connects");
    }
}

#[test]
fn a_process_that_counts_from_one_is_not_stale() {
    let mut pair = Pair::new(Mode::Crc);
    pair.nodes[1].session.send(pair.now, message(1)).unwrap();
    pair.finish();
    pair.now += Duration::from_millis(500);
    pair.replace(1);
    pair.finish();
    let started = pair.now;
    pair.nodes[1].session.send(pair.now, message(2)).unwrap();
    pair.settle();
    let link = *pair.links_open().last().unwrap();
    for step in 0..40 {
        pair.deliver(link, step % 2, usize::MAX);
    }
    assert_eq!((pair.nodes[0].received.as_slice(), pair.now), (&[1, 2][..], started), "at the first attempt");
}

//! Another process takes over a peer's address, or another connection an attempt's place.
#![allow(clippy::unwrap_used, reason = "tests")]

#[allow(dead_code, reason = "shared with other test programs")]
mod pair;

use std::time::Duration;

use mon_wire::SessionError;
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

#[test]
fn the_late_ident_of_a_lost_race_is_replaced_and_not_stale() {
    let mut rejected = Vec::new();
    // The loser's ident is in flight after one of these numbers of steps.
    for steps in 0..16 {
        let mut pair = Pair::new(Mode::Crc);
        for node in 0..2 {
            pair.nodes[node].session.send(pair.now, message(1)).unwrap();
        }
        pair.settle();
        let [winner, loser] = pair.links_open()[..] else { panic!("both nodes must dial") };
        for (link, steps) in [(loser, steps), (winner, 40)] {
            (0..steps).for_each(|step| pair.deliver(link, step % 2, usize::MAX));
        }
        pair.finish();
        assert!(pair.nodes.iter().all(|node| node.received == [1]));
        rejected.extend(pair.nodes.iter().flat_map(|node| node.rejected.clone()));
    }
    rejected.dedup();
    assert_eq!(rejected, [SessionError::Replaced]);
}

//! Refused peers, and what the log says of them.

use std::mem::discriminant;
use std::sync::Arc;

use mon_cephx::refusal::Refusal;
use mon_wire::auth::Mode;

use super::{CUT_OFF, Client, Mon, entity, key, mon, view};
use crate::net::complaints::Reason;

fn lines(mon: &Mon) -> Vec<(Reason, String)> {
    mon.net.shared.complaints.written()
}

#[tokio::test]
async fn a_wrong_key_is_refused() {
    let mut mon = mon().await;
    let addrs = mon.addrs.clone();
    tokio::select! {
        refused = Client::connect(&addrs, key(2), &[Mode::Secure]) => assert_eq!(refused.err(), Some(-13)),
        _ = mon.next() => panic!("nothing may reach the core"),
    }
}

/// Stock clients took a refusal for the last word: "permission denied", where they would have waited for a quorum.
#[tokio::test]
async fn who_comes_before_the_first_quorum_is_not_refused_but_cut_off() {
    let mon = mon().await;
    mon.net.shared.auth.store(Arc::new(mon_cephx::view::AuthView { ready: false, ..view() }));
    assert_eq!(Client::connect(&mon.addrs, key(1), &[Mode::Crc]).await.err(), Some(CUT_OFF));
    assert_eq!(lines(&mon), [], "that is nothing to complain about");
}

#[tokio::test]
async fn refusals_do_not_fill_the_log() {
    let mon = mon().await;
    for _ in 0..50 {
        let refused = Client::connect(&mon.addrs, key(2), &[Mode::Crc]).await;
        assert_eq!(refused.err(), Some(-13));
    }
    let told = lines(&mon);
    let wrong_key = Reason::Login(discriminant(&Refusal::WrongKey));
    // One, and perhaps another if these took longer than the silence after it.
    assert!((1..=3).contains(&told.len()) && told.iter().all(|(why, _)| *why == wrong_key), "{told:#?}");
    assert!(told[0].1.starts_with("client.admin from v2:127.0.0.1:"), "{told:?}");
    assert!(told[0].1.ends_with(" refused: the peer does not have the key"), "{told:?}");

    // For another reason there is another line.
    let nobody = mon_cephx::view::AuthView { entities: Default::default(), ..view() };
    mon.net.shared.auth.store(Arc::new(nobody));
    let refused = Client::connect(&mon.addrs, key(2), &[Mode::Crc]).await;
    assert_eq!(refused.err(), Some(-13));
    let last = lines(&mon).pop().unwrap();
    assert_eq!(last.0, Reason::Login(discriminant(&Refusal::UnknownEntity)), "{last:?}");
}

/// It would probe for ever without a word.
#[tokio::test]
async fn a_monitor_that_others_do_not_let_in_says_so() {
    let (mut a, b) = (mon().await, mon().await);
    let stranger = mon_cephx::view::AuthView { mon: entity(8), ..view() };
    a.net.shared.auth.store(Arc::new(stranger));
    a.net.set_peers(None, std::slice::from_ref(&b.addrs));
    assert_eq!(a.peer_down().await, b.addrs);
    let [(Reason::RefusedUs, told)] = &lines(&a)[..] else { panic!("{:?}", lines(&a)) };
    assert!(told.contains("check that the mon. keys are the same"), "{told}");
    // So does the other.
    let [(Reason::Login(_), told)] = &lines(&b)[..] else { panic!("{:?}", lines(&b)) };
    assert!(told.starts_with("mon. from v2:127.0.0.1:"), "{told}");
}

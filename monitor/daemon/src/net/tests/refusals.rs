//! Tests of rejected peers and their log lines.

use std::mem::discriminant;
use std::sync::Arc;

use mon_cephx::rejection::Rejection;
use mon_core::event::Event;
use mon_types::addr::AddrVec;
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::release::Release;
use mon_wire::Limits;
use mon_wire::auth::Mode;

use super::{CUT_OFF, Client, Mon, entity, free_address, key, limits, mon, start_mon, view};
use crate::net::NetConfig;
use crate::net::throttled_log::Reason;

fn lines(mon: &Mon) -> Vec<(Reason, String)> {
    mon.net.shared.throttled_log.written()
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

#[tokio::test]
async fn client_without_a_feature_of_the_osd_map_is_refused_while_the_map_needs_it() {
    let mut mon = mon().await;
    let addrs = mon.addrs.clone();
    // The test client has the features of Pacific.
    let lacking = Features::CRUSH_MSR.without(Features::all(Release::Pacific));
    mon.net.require_features(Features::CRUSH_MSR);
    tokio::select! {
        refused = Client::connect(&addrs, key(1), &[Mode::Crc]) => assert_eq!(refused.err(), Some(CUT_OFF)),
        _ = mon.next() => panic!("nothing may reach the core"),
    }
    let [(Reason::Session, logged)] = &lines(&mon)[..] else { panic!("{:?}", lines(&mon)) };
    let reason = format!("peer lacks required features {:#x}; upgrade the client", lacking.0);
    assert!(logged.ends_with(&reason), "{logged}");

    mon.net.require_features(Features::default());
    let (client, _) = tokio::join!(Client::connect(&addrs, key(1), &[Mode::Crc]), mon.next());
    assert!(client.is_ok());
}

/// Ceph's clients treated a rejection as final and reported "permission denied", instead of waiting for a quorum.
#[tokio::test]
async fn client_before_the_first_quorum_is_disconnected_not_rejected() {
    let mon = mon().await;
    mon.net.shared.auth.store(Arc::new(mon_cephx::view::AuthView { ready: false, ..view() }));
    assert_eq!(Client::connect(&mon.addrs, key(1), &[Mode::Crc]).await.err(), Some(CUT_OFF));
    assert_eq!(lines(&mon), [], "nothing should be logged");
}

#[tokio::test]
async fn refusals_do_not_fill_the_log() {
    let mon = mon().await;
    for _ in 0..50 {
        let refused = Client::connect(&mon.addrs, key(2), &[Mode::Crc]).await;
        assert_eq!(refused.err(), Some(-13));
    }
    let logged = lines(&mon);
    let wrong_key = Reason::Login(discriminant(&Rejection::WrongKey));
    // One line, or more if the logins took longer than the suppression interval.
    assert!(
        (1..=3).contains(&logged.len()) && logged.iter().all(|(why, _)| *why == wrong_key),
        "{logged:#?}"
    );
    assert!(logged[0].1.starts_with("client.admin from v2:127.0.0.1:"), "{logged:?}");
    assert!(logged[0].1.ends_with(" refused: the peer does not have the key"), "{logged:?}");

    // A different reason gets its own line.
    let nobody = mon_cephx::view::AuthView { entities: Default::default(), ..view() };
    mon.net.shared.auth.store(Arc::new(nobody));
    let refused = Client::connect(&mon.addrs, key(2), &[Mode::Crc]).await;
    assert_eq!(refused.err(), Some(-13));
    let last = lines(&mon).pop().unwrap();
    assert_eq!(last.0, Reason::Login(discriminant(&Rejection::UnknownEntity)), "{last:?}");
}

/// Otherwise the monitor would probe forever without logging anything.
#[tokio::test]
async fn rejected_monitor_logs_the_reason() {
    let (mut a, b) = (mon().await, mon().await);
    let stranger = mon_cephx::view::AuthView { mon: entity(8), ..view() };
    a.net.shared.auth.store(Arc::new(stranger));
    a.net.set_peers(None, std::slice::from_ref(&b.addrs));
    assert_eq!(a.peer_down().await, b.addrs);
    let [(Reason::RejectedByPeer, logged)] = &lines(&a)[..] else { panic!("{:?}", lines(&a)) };
    assert!(logged.contains("check that the mon. keys are the same"), "{logged}");
    // The rejecting monitor logs it too.
    let [(Reason::Login(_), logged)] = &lines(&b)[..] else { panic!("{:?}", lines(&b)) };
    assert!(logged.starts_with("mon. from v2:127.0.0.1:"), "{logged}");
}

#[tokio::test]
async fn a_change_of_the_modes_applies_to_the_next_connection() {
    let mut mon = mon().await;
    let addrs = mon.addrs.clone();
    for (allowed, other) in [(Mode::Secure, Mode::Crc), (Mode::Crc, Mode::Secure)] {
        mon.net.set_modes(crate::config::ModeSettings { cluster: vec![other], service: vec![allowed] });
        assert_eq!(Client::connect(&addrs, key(1), &[other]).await.err(), Some(-95));
        let opened = mon.until(|event| matches!(event, Event::ClientOpened { .. }).then_some(()));
        let both = [other, allowed];
        assert!(tokio::join!(Client::connect(&addrs, key(1), &both), opened).0.is_ok());
    }
}

#[tokio::test]
async fn a_client_beyond_the_session_limit_is_refused_with_a_warning() {
    let address = free_address();
    let config = NetConfig {
        client_limits: Arc::new(Limits { sessions_max: 1, ..limits() }),
        ..NetConfig::new(AddrVec::msgr2(address), vec![address], Features::all(Release::Tentacle))
    };
    let mut mon = start_mon(config, view()).await;
    let addrs = mon.addrs.clone();
    let (first, _) = tokio::join!(Client::connect(&addrs, key(1), &[Mode::Crc]), mon.next());
    assert!(first.is_ok());
    let (second, event) = tokio::join!(Client::connect(&addrs, key(1), &[Mode::Crc]), mon.next());
    assert!(second.is_err());
    assert!(matches!(event, Event::LocalCheck { code: "MON_SESSIONS_FULL", check: Some(_) }), "{event:?}");
    drop(first);
    mon.until(|event| matches!(event, Event::LocalCheck { check: None, .. }).then_some(())).await;
    let logged = mon.net.shared.throttled_log.written();
    let [(_, warning)] = &logged[..] else { panic!("{logged:?}") };
    assert!(warning.ends_with("limit of 1 reached; raise mon_sessions_max and restart"), "{warning}");
}

#[tokio::test]
async fn a_manager_must_use_the_modes_of_the_cluster() {
    let address = free_address();
    let config = NetConfig {
        cluster_modes: vec![Mode::Secure],
        ..NetConfig::new(AddrVec::msgr2(address), vec![address], Features::all(Release::Tentacle))
    };
    let mut mon = start_mon(config, view()).await;
    let addrs = mon.addrs.clone();
    // With a wrong key, EACCES shows that the mode was accepted.
    for (kind, code) in [(EntityType::Mgr, -95), (EntityType::Osd, -13), (EntityType::Client, -13)] {
        tokio::select! {
            refused = Client::connect_as(kind, &addrs, key(2), &[Mode::Crc]) => assert_eq!(refused.err(), Some(code)),
            _ = mon.next() => panic!("nothing may reach the core"),
        }
    }
}

//! Tests of monitors whose `mon.` keys differ after a rotation.

use std::sync::Arc;

use mon_cephx::view::AuthView;

use super::{entity, key, mon, view};

#[tokio::test]
async fn a_monitor_that_missed_a_rotation_connects_with_the_key_of_its_file() {
    let (mut stale, current) = (mon().await, mon().await);
    stale.net.shared.auth.store(Arc::new(AuthView { mon: entity(8), mon_fallback: Some(key(9)), ..view() }));
    stale.net.set_peers(None, std::slice::from_ref(&current.addrs));
    assert_eq!(stale.peer_connected().await, current.addrs);
}

#[tokio::test]
async fn the_fallback_key_is_not_accepted() {
    let (mut revoked, current) = (mon().await, mon().await);
    current.net.shared.auth.store(Arc::new(AuthView {
        mon: entity(8),
        mon_fallback: Some(key(9)),
        ..view()
    }));
    revoked.net.set_peers(None, std::slice::from_ref(&current.addrs));
    assert_eq!(revoked.peer_down().await, current.addrs);
}

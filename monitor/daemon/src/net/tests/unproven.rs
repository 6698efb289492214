//! Monitors that prove nothing to each other, as in clusters without cephx.

use super::*;

async fn unproven(name: &str) -> Mon {
    let address = free_address();
    let features = Features::all(Release::Tentacle);
    let config = NetConfig {
        unproven: Some(name.parse().unwrap()),
        ..NetConfig::new(AddrVec::msgr2(address), vec![address], features)
    };
    // No keyring, no key.
    start_mon(config, AuthView { mon: EntityAuth::default(), allow_none: true, ..view() }).await
}

#[tokio::test]
async fn they_talk_to_each_other_and_not_to_one_that_wants_a_proof() {
    let (a, mut b, mut c) = (unproven("mon.a").await, unproven("mon.b").await, mon().await);
    a.net.send(&b.addrs, ping("hello"), Duration::ZERO);
    assert_eq!(b.peer_message().await, (a.addrs.clone(), "hello".into()));
    c.net.set_peers(None, std::slice::from_ref(&a.addrs));
    assert_eq!(c.peer_down().await, a.addrs);
    let told = c.net.shared.complaints.written();
    assert!(told[0].1.contains("auth_cluster_required"), "{told:?}");
}

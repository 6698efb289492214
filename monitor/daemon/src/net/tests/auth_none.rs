//! Tests of monitors that do not authenticate each other, as in clusters without cephx.

use super::*;

async fn auth_none_mon(name: &str) -> Mon {
    let address = free_address();
    let features = Features::all(Release::Tentacle);
    let config = NetConfig {
        methods: RequiredMethods { cluster: AuthMethods::NONE, service: AuthMethods::NONE },
        auth_none_name: Some(name.parse().unwrap()),
        ..NetConfig::new(AddrVec::msgr2(address), vec![address], features)
    };
    // No keyring, no key.
    start_mon(config, AuthView { mon: EntityAuth::default(), ..view() }).await
}

#[tokio::test]
async fn auth_none_monitors_connect_to_each_other_but_not_to_cephx_ones() {
    let (a, mut b, mut c) = (auth_none_mon("mon.a").await, auth_none_mon("mon.b").await, mon().await);
    a.net.send(&b.addrs, ping("hello"), Duration::ZERO);
    assert_eq!(b.peer_message().await, (a.addrs.clone(), "hello".into()));
    c.net.set_peers(None, std::slice::from_ref(&a.addrs));
    assert_eq!(c.peer_down().await, a.addrs);
    let logged = c.net.shared.throttled_log.written();
    assert!(logged[0].1.contains("auth_cluster_required"), "{logged:?}");
}

/// Anyone could pose as such a monitor, and would be sent the secrets in the client's commands.
#[tokio::test]
async fn a_client_with_a_key_does_not_fall_back_to_the_method_none() {
    let mut mon = auth_none_mon("mon.a").await;
    let address = mon.addrs.msgr2_socket().unwrap();
    let target = mon_client::Target::new(vec![address], "client.admin".parse().unwrap(), key(1));
    tokio::select! {
        opened = mon_client::Client::open(target) => {
            let error = opened.err().unwrap().to_string();
            assert!(error.contains("auth_client_required"), "{error}");
        }
        event = mon.next() => panic!("{event:?}"),
    }
}

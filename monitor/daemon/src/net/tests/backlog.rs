//! Clients that request more than they read, or that keep the runtime busy.

use super::*;

#[tokio::test]
async fn replies_count_against_the_limit_while_requests_are_still_queued() {
    let address = free_address();
    let config = NetConfig::new(AddrVec::msgr2(address), vec![address], Features::all(Release::Tentacle));
    let mut mon = start_mon(config, view()).await;
    let addrs = mon.addrs.clone();
    let (client, ()) = tokio::join!(
        Client::connect(&addrs, key(1), &[Mode::Crc]),
        mon.until(|event| matches!(event, Event::ClientOpened { .. }).then_some(()))
    );
    let (mut client, now) = (client.ok().unwrap(), Duration::ZERO);
    for _ in 0..500 {
        client.session.send(now, Message::from(MMonGetMap::default()).to_raw()).unwrap();
    }
    let burst: Vec<u8> = std::iter::from_fn(|| client.session.poll_transmit(now)).flatten().collect();
    client.socket.write_last(&burst);
    let (monmap, mut served) = (Bytes::from(vec![7; 1 << 20]), 0);
    while let Event::ClientMessage { session, .. } = mon.until(Some).await {
        mon.net.reply(session, MMonMap { monmap: monmap.clone() });
        served += 1;
    }
    assert!((16..200).contains(&served), "{served}");
}

#[tokio::test]
async fn a_message_between_monitors_overtakes_the_tasks_of_clients() {
    const CLIENTS: u64 = 50_000;
    let start = async |address| {
        let features = Features::all(Release::Tentacle);
        start_without_peers(NetConfig::new(AddrVec::msgr2(address), vec![address], features), view()).await
    };
    let ((mut a, of_a), (mut b, of_b)) = (start(free_address()).await, start(free_address()).await);
    let exchange = async {
        a.net.set_peers(Some(Rank(0)), std::slice::from_ref(&b.addrs));
        tokio::join!(a.peer_connected(), b.peer_connected());
        let served = Arc::new(AtomicU64::new(0));
        for served in (0..CLIENTS).map(|_| served.clone()) {
            tokio::spawn(async move { served.fetch_add(1, Ordering::Relaxed) });
        }
        a.net.send(&b.addrs, ping("heartbeat"), Duration::ZERO);
        assert_eq!(b.peer_message().await.1, "heartbeat");
        served.load(Ordering::Relaxed)
    };
    let served = of_a.run_beside(of_b.run_beside(exchange)).await;
    assert!(served < CLIENTS, "it waited for {served} tasks");
}

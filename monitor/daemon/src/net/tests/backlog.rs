//! A client that requests more than it reads.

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

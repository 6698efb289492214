//! Tests of the network layer as the third monitor next to two ceph-mon daemons, for each release.

use mon_client::stock::StockTrio;
use mon_types::keyring::Keyring;
use mon_types::message::{MMonProbe, ProbeOp};
use rustix::process::Signal;

use super::*;

mod system_tier {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn pacific() {
        run_as_third_monitor(16, Release::Pacific).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn reef() {
        run_as_third_monitor(18, Release::Reef).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn tentacle() {
        run_as_third_monitor(20, Release::Tentacle).await;
    }
}

async fn run_as_third_monitor(number: u8, release: Release) {
    let mut trio = StockTrio::start(number).unwrap_or_else(|error| panic!("{error}"));
    let [a, b, c] = [0, 1, 2].map(|index| trio.mons()[index].addr);
    trio.signal(c, Signal::KILL).unwrap();
    let keyring: Keyring = std::fs::read_to_string(trio.keyring()).unwrap().parse().unwrap();
    let mon_key = keyring.key_of(&EntityName::mon()).unwrap().clone();
    let rank = Rank([a, b, c].iter().filter(|other| order(other) < order(&c)).count() as u32);
    let peers = [a, b].map(AddrVec::msgr2);

    for mode in [Mode::Secure, Mode::Crc] {
        let mut mon = mon_with(c, release, mon_key.clone(), mode).await;
        mon.net.set_peers(Some(rank), &peers);
        for peer in &peers {
            probe(&mut mon, peer).await;
            // ceph-mon closes the connection at a type that it does not know. Later messages must still arrive.
            mon.net.send(peer, private_message(), Duration::ZERO);
            probe(&mut mon, peer).await;
        }
        mon.net.stop().await;
    }

    // A killed ceph-mon is detected by the closed connection, and the other one stays reachable.
    let mut mon = mon_with(c, release, mon_key, Mode::Secure).await;
    mon.net.set_peers(Some(rank), &peers);
    probe(&mut mon, &peers[0]).await;
    trio.signal(a, Signal::KILL).unwrap();
    while mon.peer_down().await != peers[0] {}
    probe(&mut mon, &peers[1]).await;
}

/// Returns the sort key for ranks in an unchanged monmap, which is ordered by address bytes.
fn order(address: &SocketAddr) -> [u8; 2] {
    address.port().to_be_bytes()
}

async fn mon_with(address: SocketAddr, release: Release, key: CryptoKey, mode: Mode) -> Mon {
    let mut view = view();
    view.mon.key = key;
    let config = NetConfig {
        cluster_modes: vec![mode],
        ..NetConfig::new(AddrVec::msgr2(address), vec![address], Features::all(release))
    };
    start_mon(config, view).await
}

/// Sends a probe and waits for the reply. Messages queued before a reset are discarded.
async fn probe(mon: &mut Mon, peer: &AddrVec) {
    let fsid = "2f1c38a6-6c1d-4b51-9d5e-0d9f3a6f7c11".parse().unwrap();
    mon.net.send(peer, MMonProbe::new(fsid, ProbeOp::Probe, "c"), Duration::ZERO);
    let wanted = peer.clone();
    let reply = mon
        .until(|event| match event {
            Event::PeerMessage { peer, message } if peer == wanted => match message.message {
                Message::Probe(probe) if probe.op == ProbeOp::Reply => Some(probe),
                _ => None,
            },
            _ => None,
        })
        .await;
    assert!(!reply.monmap.is_empty());
}

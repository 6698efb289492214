mod auth_none;
mod backlog;
mod ceph_mon;
mod mon_key;
mod msgr1;
mod refusals;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use mon_cephx::client::ClientHandshake;
use mon_cephx::methods::{AuthMethods, RequiredMethods};
use mon_cephx::rotating::rotate;
use mon_cephx::server::TicketTtl;
use mon_core::event::Event;
use mon_types::auth::{EntityAuth, RotatingSecrets};
use mon_types::crypto_key::{CryptoKey, CryptoKind};
use mon_types::encode::Encode;
use mon_types::entity::EntityName;
use mon_types::features::Features;
use mon_types::id::GlobalId;
use mon_types::message::{MMonGetMap, MMonGetVersion, MMonMap, Message, StepDown};
use mon_types::release::Release;
use mon_types::time::UTime;
use mon_wire::auth::{AuthMethod, Mode};
use mon_wire::{Connection, ConnectionError, Limits, Policy, Secret, Session, SessionEvent, Side};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::*;
use crate::engine::queue::{EventReceiver, channel};
use socket::Socket;

const TIMEOUT: Duration = Duration::from_secs(20);
/// The test client's result for a connection that closes without a rejection.
const CUT_OFF: i32 = 0;

/// A monitor without a core. The test inspects the events that would reach the core.
struct Mon {
    net: NetHandle,
    addrs: AddrVec,
    events: EventReceiver,
    requests: Requests,
}

fn key(fill: u8) -> CryptoKey {
    CryptoKey::aes(UTime::default(), [fill; 16])
}

fn entity(fill: u8) -> EntityAuth {
    let caps = BTreeMap::from([("mon".to_owned(), "allow *".to_bytes())]);
    EntityAuth { key: key(fill), caps, pending_key: None }
}

fn view() -> AuthView {
    let wall = Clock::new().now().wall;
    let services = [EntityType::Auth, EntityType::Mon, EntityType::Osd, EntityType::Mgr, EntityType::Mds];
    let rotating = services.map(|service| {
        let mut secrets = RotatingSecrets::default();
        rotate(&mut secrets, CryptoKind::Aes, Duration::from_secs(3600), wall, &mut rand::rng());
        (service, secrets)
    });
    AuthView {
        ready: true,
        entities: [("client.admin".parse().unwrap(), entity(1))].into_iter().collect(),
        rotating: Arc::new(BTreeMap::from(rotating)),
        mon: entity(9),
        mon_fallback: None,
        allowed_ciphers: BTreeSet::from([CryptoKind::Aes, CryptoKind::Aes256k]),
        service_cipher: CryptoKind::Aes,
        allow_insecure_reclaim: false,
        ttl: TicketTtl::default(),
    }
}

fn free_address() -> SocketAddr {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap()
}

fn limits() -> Limits {
    Limits { unauthenticated_max: 20, ..Limits::client() }
}

async fn mon_at(address: SocketAddr) -> Mon {
    let features = Features::all(Release::Tentacle);
    let addrs = AddrVec::msgr2(address);
    let config = NetConfig {
        client_limits: Arc::new(limits()),
        ..NetConfig::new(addrs.clone(), vec![address], features)
    };
    start_mon(config, view()).await
}

async fn start_mon(config: NetConfig, view: AuthView) -> Mon {
    let (mon, mut peers) = start_without_peers(config, view).await;
    tokio::spawn(async move {
        while let Some(session) = peers.0.recv().await {
            tokio::spawn(session);
        }
    });
    mon
}

async fn start_without_peers(config: NetConfig, view: AuthView) -> (Mon, PeerTasks) {
    let addrs = config.addrs.clone();
    let (sender, events) = channel(64, 64);
    let requests = Requests::new(sender.clone());
    let auth = Arc::new(ArcSwap::from_pointee(view));
    let (net, peers) = start(config, auth, sender, requests.clone(), Clock::new()).await.unwrap();
    (Mon { net, addrs, events, requests }, peers)
}

async fn mon() -> Mon {
    mon_at(free_address()).await
}

impl Mon {
    /// Returns the next event. Global ID requests are served and skipped.
    async fn next(&mut self) -> Event {
        loop {
            let event =
                tokio::time::timeout(TIMEOUT, self.events.next(None)).await.expect("an event in time");
            match event.unwrap() {
                Event::GlobalIdRequested { request } => {
                    self.requests.complete_global_id(request, Some(GlobalId(4100)))
                }
                event => return event,
            }
        }
    }

    /// Returns the next event that `wanted` accepts, skipping others.
    async fn until<T>(&mut self, wanted: impl Fn(Event) -> Option<T>) -> T {
        loop {
            if let Some(found) = wanted(self.next().await) {
                return found;
            }
        }
    }

    async fn peer_message(&mut self) -> (AddrVec, String) {
        self.until(|event| match event {
            Event::PeerMessage { peer, message } => match message.message {
                Message::MonGetVersion(request) => Some((peer, request.what)),
                _ => None,
            },
            _ => None,
        })
        .await
    }

    async fn peer_connected(&mut self) -> AddrVec {
        self.until(|event| match event {
            Event::PeerConnected { peer, .. } => Some(peer),
            _ => None,
        })
        .await
    }

    async fn peer_down(&mut self) -> AddrVec {
        self.until(|event| match event {
            Event::PeerDown { peer, .. } => Some(peer),
            _ => None,
        })
        .await
    }
}

fn ping(text: &str) -> Envelope {
    MMonGetVersion { handle: 0, what: text.into() }.into()
}

fn private_message() -> Envelope {
    StepDown { epoch: mon_types::id::Epoch(2), successor: Rank(1) }.into()
}

/// A client that behaves like librados.
struct Client {
    session: Session,
    socket: Socket,
    clock: Clock,
}

impl Client {
    async fn connect(to: &AddrVec, key: CryptoKey, modes: &[Mode]) -> Result<Self, i32> {
        Self::connect_as(EntityType::Client, to, key, modes).await
    }

    async fn connect_as(kind: EntityType, to: &AddrVec, key: CryptoKey, modes: &[Mode]) -> Result<Self, i32> {
        let address = to.msgr2_socket().unwrap();
        let clock = Clock::new();
        let mut socket = Socket::new(TcpStream::connect(address).await.unwrap()).unwrap();
        let limits = Arc::new(Limits::client());
        let remote = mon_types::addr::EntityAddr::msgr2(address);
        let mut connection = Connection::new(Side::Connector, kind, remote, limits.clone(), clock.now().mono);
        let handshake = ClientHandshake::new("client.admin".parse().unwrap(), key);
        loop {
            while let Some(event) = connection.poll_event().unwrap() {
                use mon_wire::Event as E;
                match event {
                    E::Hello(_) => {
                        connection.auth_request(AuthMethod::CEPHX, modes, handshake.request()).unwrap()
                    }
                    E::AuthReplyMore(payload) => {
                        let answer = handshake.respond_to_challenge(&payload, &mut rand::rng()).unwrap();
                        connection.auth_request_more(&answer).unwrap();
                    }
                    E::AuthBadMethod(refusal) => return Err(refusal.result),
                    E::AuthDone(done) => {
                        let session = handshake.finish(GlobalId(done.global_id), &done.payload).unwrap();
                        let session_key = Secret::from(session.auth.session_key.secret());
                        let secret = Secret::from(session.connection_secret.as_slice());
                        connection.auth_complete(&session_key, &secret).unwrap();
                    }
                    E::Authenticated => {
                        let identity = Identity {
                            kind: EntityType::Client,
                            addrs: AddrVec::default(),
                            number: None,
                            features_supported: Features::all(Release::Pacific).0,
                            features_required: 0,
                        };
                        let seq = GlobalSeq::starting_at(1);
                        let mut session =
                            Session::new(Policy::Client, identity.into(), to.clone(), limits, seq);
                        assert!(session.attach_outgoing(connection, 5));
                        let mut client = Self { session, socket, clock };
                        let is_open = matches!(client.next().await, SessionEvent::Opened(_));
                        return is_open.then_some(client).ok_or(CUT_OFF);
                    }
                    other => panic!("unexpected {other:?}"),
                }
            }
            while !socket.is_written() {
                socket.read_or_write(|_| ()).await.unwrap();
            }
            match connection.poll_transmit() {
                Some(bytes) => socket.write(bytes),
                None => {
                    let turn = socket
                        .read_or_write(|bytes| connection.handle_bytes(clock.now().mono, bytes).unwrap());
                    turn.await.map_err(|_| CUT_OFF)?;
                }
            }
        }
    }

    async fn next(&mut self) -> SessionEvent {
        loop {
            let now = self.clock.now().mono;
            if let Some(event) = self.session.poll_event(now) {
                return event;
            }
            if self.socket.is_written()
                && let Some(bytes) = self.session.poll_transmit(now)
            {
                self.socket.write(bytes);
            }
            let turn = self.socket.read_or_write(|bytes| self.session.handle_bytes(now, bytes));
            if let Err(error) = tokio::time::timeout(TIMEOUT, turn).await.expect("bytes in time") {
                self.session.handle_lost(now, error.to_string());
            }
        }
    }
}

#[tokio::test]
async fn monitors_connect_exchange_messages_and_detect_disconnects() {
    let (mut a, mut b) = (mon().await, mon().await);
    a.net.set_peers(Some(Rank(0)), std::slice::from_ref(&b.addrs));
    b.net.set_peers(Some(Rank(1)), std::slice::from_ref(&a.addrs));
    assert_eq!(a.peer_connected().await, b.addrs);
    assert_eq!(b.peer_connected().await, a.addrs);
    for number in 0..50 {
        a.net.send(&b.addrs, ping(&format!("a{number}")), Duration::ZERO);
        b.net.send(&a.addrs, ping(&format!("b{number}")), Duration::ZERO);
    }
    for number in 0..50 {
        assert_eq!(b.peer_message().await, (a.addrs.clone(), format!("a{number}")));
        assert_eq!(a.peer_message().await, (b.addrs.clone(), format!("b{number}")));
    }
    b.net.set_peers(Some(Rank(1)), &[]);
    assert_eq!(a.peer_down().await, b.addrs);
}

#[tokio::test]
async fn private_messages_do_not_reach_the_next_process_at_an_address() {
    let address = free_address();
    let (mut a, mut b) = (mon().await, mon_at(address).await);
    let is_private = |event| match event {
        Event::PeerMessage { message, .. } => Some(message.to_raw().is_private()),
        _ => None,
    };
    a.net.send(&b.addrs, private_message(), Duration::ZERO);
    b.net.send(&a.addrs, private_message(), Duration::ZERO);
    assert!(a.until(is_private).await && b.until(is_private).await);
    b.net.stop().await;
    assert_eq!(a.peer_down().await, b.addrs);
    a.net.send(&b.addrs, private_message(), Duration::ZERO);
    a.net.send(&b.addrs, ping("for any monitor"), Duration::ZERO);
    let mut next = mon_at(address).await;
    assert!(!next.until(is_private).await);
}

#[tokio::test]
async fn stopping_monitor_finishes_a_running_handshake() {
    let Mon { net, addrs, mut events, requests } = mon().await;
    let stop = async {
        let Some(Event::GlobalIdRequested { request }) = events.next(None).await else {
            panic!("no request")
        };
        requests.complete_global_id(request, Some(GlobalId(4100)));
        drop(events);
        // A slow machine must not reach the timeout of `stop`.
        net.stop_listening().await;
        net.shared.registry.wait_for_handshakes().await;
    };
    let (client, ()) = tokio::join!(Client::connect(&addrs, key(1), &[Mode::Secure]), stop);
    assert!(client.is_ok());
}

#[tokio::test]
async fn lingering_message_is_sent_with_the_next_or_at_its_deadline() {
    let (mut a, mut b) = (mon().await, mon().await);
    a.net.send(&b.addrs, ping("alone"), Duration::from_millis(2));
    assert_eq!(b.peer_message().await.1, "alone");
    a.net.send(&b.addrs, ping("lingering"), Duration::from_secs(3600));
    b.net.send(&a.addrs, ping("meanwhile"), Duration::ZERO);
    assert_eq!(a.peer_message().await.1, "meanwhile");
    assert!(b.events.is_empty());
    a.net.send(&b.addrs, ping("next"), Duration::ZERO);
    assert_eq!([b.peer_message().await.1, b.peer_message().await.1], ["lingering", "next"]);
}

#[tokio::test]
async fn message_is_queued_until_the_peer_starts() {
    let address = free_address();
    let mut a = mon().await;
    let addrs = AddrVec::msgr2(address);
    a.net.set_peers(Some(Rank(0)), std::slice::from_ref(&addrs));
    a.net.send(&addrs, ping("early"), Duration::ZERO);
    assert_eq!(a.peer_down().await, addrs, "a refused connection is reported");
    let mut b = mon_at(address).await;
    assert_eq!(b.peer_message().await, (a.addrs.clone(), "early".into()));
}

#[tokio::test]
async fn renewed_session_uses_the_current_rank() {
    let (mut a, mut b) = (mon().await, mon().await);
    a.net.set_peers(Some(Rank(0)), std::slice::from_ref(&b.addrs));
    b.peer_connected().await;
    b.net.send(&a.addrs, ping("before"), Duration::ZERO);
    a.peer_message().await;
    a.net.set_peers(Some(Rank(1)), std::slice::from_ref(&b.addrs));
    a.net.renew_peer(&b.addrs);
    assert_eq!(b.peer_connected().await, a.addrs);
    b.net.send(&a.addrs, ping("after"), Duration::ZERO);
    assert_eq!(a.peer_message().await.1, "after");
}

#[tokio::test]
async fn client_request_and_reply_work_in_both_modes() {
    let mut mon = mon().await;
    for mode in [Mode::Crc, Mode::Secure] {
        let addrs = mon.addrs.clone();
        let served = async {
            let Event::ClientOpened { session, client } = mon.next().await else { panic!("opened first") };
            assert_eq!(client.entity, "client.admin".parse::<EntityName>().unwrap());
            assert_eq!(client.global_id, GlobalId(4100));
            assert_eq!(Features(client.features).release(), Some(Release::Pacific));
            let Event::ClientMessage { session: from, message } = mon.next().await else {
                panic!("then asked")
            };
            assert_eq!((from, &message.message), (session, &Message::MonGetMap(MMonGetMap {})));
            mon.net.reply(session, MMonMap { monmap: Bytes::from_static(b"map") });
            let Event::ClientClosed { session: closed } = mon.next().await else { panic!("then closed") };
            assert_eq!(closed, session);
        };
        let asking = async {
            let mut client = Client::connect(&addrs, key(1), &[mode]).await.ok().unwrap();
            let now = client.clock.now().mono;
            client.session.send(now, Envelope::from(MMonGetMap {}).to_raw()).unwrap();
            let SessionEvent::Message(answer) = client.next().await else { panic!("an answer") };
            let expected = Message::MonMap(MMonMap { monmap: Bytes::from_static(b"map") });
            assert_eq!(Envelope::decode(&answer).unwrap().message, expected);
        };
        tokio::join!(served, asking);
    }
}

#[tokio::test]
async fn a_closed_session_ends_the_client_s_connection() {
    let mut mon = mon().await;
    let addrs = mon.addrs.clone();
    let (mut client, session) = tokio::join!(
        async { Client::connect(&addrs, key(1), &[Mode::Secure]).await.ok().unwrap() },
        mon.until(|event| match event {
            Event::ClientOpened { session, .. } => Some(session),
            _ => None,
        })
    );
    mon.net.close(session);
    while !matches!(client.next().await, SessionEvent::Closed(ConnectionError::Socket(_))) {}
    assert_eq!(mon.net.counts().clients, 0);
}

#[tokio::test]
async fn idle_unauthenticated_connections_do_not_block_clients() {
    let mut mon = mon().await;
    let address = mon.addrs.msgr2_socket().unwrap();
    let mut strangers = Vec::new();
    for _ in 0..100 {
        strangers.push(TcpStream::connect(address).await.unwrap());
    }
    let addrs = mon.addrs.clone();
    let (client, _) = tokio::join!(Client::connect(&addrs, key(1), &[Mode::Crc]), mon.next());
    assert!(client.is_ok());
    assert!(mon.net.counts().handshakes <= limits().unauthenticated_max);
    let logged = mon.net.shared.throttled_log.written();
    let [(_, warning)] = &logged[..] else { panic!("{logged:?}") };
    assert!(warning.ends_with("see mon_unauthenticated_max"), "{warning}");
}

#[test]
fn sessions_leave_file_descriptors_to_the_store() {
    assert_eq!([Some(1024), Some(65_536)].map(sessions_within), [768, 61_440]);
    assert!(sessions_within(None) > Limits::client().sessions_max);
}

#[tokio::test]
async fn garbage_closes_only_its_own_connection() {
    let mut mon = mon().await;
    let address = mon.addrs.msgr2_socket().unwrap();
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], b"ceph v2\n\xff\xff", b"ceph v027"] {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(garbage).await.unwrap();
        let mut rest = Vec::new();
        // The monitor sends its banner, then resets or closes the connection.
        let _end =
            tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.expect("closed in time");
    }
    let addrs = mon.addrs.clone();
    let (client, _) = tokio::join!(Client::connect(&addrs, key(1), &[Mode::Crc]), mon.next());
    assert!(client.is_ok());
}

/// Three clients request more than they read. Each stays below its own limit, but together they exceed the global
/// one.
#[tokio::test]
async fn non_reading_clients_are_closed_when_the_budget_is_exceeded() {
    let address = free_address();
    let config = NetConfig {
        client_limits: Arc::new(Limits { sessions_max: 64, ..limits() }),
        client_bytes_max: 8 << 20,
        ..NetConfig::new(AddrVec::msgr2(address), vec![address], Features::all(Release::Tentacle))
    };
    let mut mon = start_mon(config, view()).await;
    let addrs = mon.addrs.clone();
    let mut clients = Vec::new();
    for _ in 0..4 {
        let (client, session) = tokio::join!(
            async { Client::connect(&addrs, key(1), &[Mode::Crc]).await.ok().unwrap() },
            mon.until(|event| match event {
                Event::ClientOpened { session, .. } => Some(session),
                _ => None,
            })
        );
        clients.push((client, session));
    }
    let (mut reader, reading) = clients.pop().unwrap();
    // Send more than the kernel's buffers hold, too.
    let map = Bytes::from(vec![7; 1 << 20]);
    for _ in 0..12 {
        for (_, session) in &clients {
            mon.net.reply(*session, MMonMap { monmap: map.clone() });
        }
    }
    let closed = mon
        .until(|event| match event {
            Event::ClientClosed { session } => Some(session),
            _ => None,
        })
        .await;
    assert_ne!(closed, reading);
    mon.net.reply(reading, MMonMap { monmap: Bytes::from_static(b"map") });
    let SessionEvent::Message(_) = reader.next().await else { panic!("the reading client is served") };
}

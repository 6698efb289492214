//! Tests of clients on the msgr1 port.

use bytes::BytesMut;
use mon_cephx::msgr1::Hello;
use mon_cephx::server::IdOrigin;
use mon_core::event::ClientInfo;
use mon_types::addr::EntityAddr;
use mon_types::encode::Reader;
use mon_types::message::{MAuth, MAuthReply};
use mon_wire::msgr1::{BANNER, Connect, Frame, PROTOCOL};

use super::*;

const LINUX: Features = Features(0x2f01_8fb8_7aa4_aafe);
const LIBRADOS: Features = Features(0x3f01_cfbd_fffd_ffff);

struct Msgr1Client {
    stream: TcpStream,
    input: BytesMut,
    sent: u64,
}

impl Msgr1Client {
    /// Returns the tag of the connect reply too.
    async fn connect(to: SocketAddr, features: Features) -> (Self, u8) {
        let mut stream = TcpStream::connect(to).await.unwrap();
        let mut bytes = BANNER.to_vec();
        EntityAddr { nonce: 77, ..EntityAddr::default() }.encode_legacy(&mut bytes);
        Connect { features: features.0, host_type: 8, protocol: PROTOCOL, ..Connect::default() }
            .encode(&mut bytes);
        stream.write_all(&bytes).await.unwrap();
        let mut reply = [0; 281 + 26];
        stream.read_exact(&mut reply).await.unwrap();
        (Self { stream, input: BytesMut::new(), sent: 0 }, reply[281])
    }

    async fn send(&mut self, message: impl Into<Envelope>) {
        self.sent += 1;
        let mut bytes = Vec::new();
        Frame::Keepalive2(1).encode(LINUX, &mut bytes);
        Frame::Message { seq: self.sent, source: (8, 0), message: message.into().to_raw() }
            .encode(LINUX, &mut bytes);
        self.stream.write_all(&bytes).await.unwrap();
    }

    /// Returns `None` when the connection closes.
    async fn receive(&mut self) -> Option<Message> {
        loop {
            match Frame::decode(&mut self.input, LINUX, 1 << 20).unwrap() {
                Some(Frame::Message { message, .. }) => {
                    return Some(Envelope::decode(&message).unwrap().message);
                }
                Some(_) => {}
                None => _ = self.stream.read_buf(&mut self.input).await.ok().filter(|read| *read > 0)?,
            }
        }
    }

    async fn auth(&mut self, protocol: u32, auth_payload: Bytes) -> Option<MAuthReply> {
        self.send(MAuth { protocol, auth_payload, ..MAuth::default() }).await;
        match self.receive().await? {
            Message::AuthReply(reply) => Some(reply),
            other => panic!("{other:?}"),
        }
    }

    async fn hello(&mut self, name: &str, global_id: GlobalId) -> Option<MAuthReply> {
        let hello = Hello { version: 2, methods: vec![1, 2], entity: name.parse().unwrap(), global_id };
        self.auth(0, hello.to_bytes()).await
    }

    /// Performs a cephx login, and returns its last reply.
    async fn log_in(&mut self, name: &str, id: GlobalId, cephx: &ClientHandshake) -> Option<MAuthReply> {
        let challenge = self.hello(name, id).await?;
        if challenge.result != 0 {
            return Some(challenge);
        }
        let proof = cephx.respond_to_challenge(&challenge.result_bl, &mut rand::rng()).unwrap();
        let done = self.auth(2, proof).await?;
        assert_eq!((challenge.protocol, challenge.global_id), (2, done.global_id));
        Some(done)
    }
}

/// Starts a monitor with a msgr1 address in the monmap, and also returns that address.
async fn mon_with(view: AuthView, change: impl FnOnce(&mut NetConfig)) -> (Mon, SocketAddr) {
    let (v2, v1) = (free_address(), free_address());
    let addrs = format!("[v2:{v2},v1:{v1}]").parse().unwrap();
    let mut config =
        NetConfig { legacy: vec![v1], ..NetConfig::new(addrs, vec![v2], Features::all(Release::Tentacle)) };
    change(&mut config);
    (start_mon(config, view).await, v1)
}

fn cephx(name: &str, fill: u8) -> ClientHandshake {
    ClientHandshake::new(name.parse().unwrap(), key(fill))
}

/// Returns the result of a login that must not reach the core, or `None` if the connection closes without one.
async fn rejection(mon: &mut Mon, at: SocketAddr, features: Features, name: &str, fill: u8) -> Option<i32> {
    let (mut client, _) = Msgr1Client::connect(at, features).await;
    let cephx = cephx(name, fill);
    tokio::select! {
        reply = client.log_in(name, GlobalId(0), &cephx) => reply.map(|reply| reply.result),
        event = mon.next() => panic!("{event:?} reached the core"),
    }
}

async fn opened(mon: &mut Mon) -> (SessionId, ClientInfo) {
    mon.until(|event| match event {
        Event::ClientOpened { session, client } => Some((session, ClientInfo::clone(&client))),
        _ => None,
    })
    .await
}

fn last_line(mon: &Mon) -> String {
    mon.net.shared.throttled_log.written().pop().unwrap().1
}

#[tokio::test]
async fn a_client_logs_in_exchanges_messages_and_reclaims_its_id() {
    let (mut mon, at) = mon_with(view(), |_| ()).await;
    let (mut client, _) = Msgr1Client::connect(at, LINUX).await;
    // Dropped: the first event of the core must be the login.
    client.send(MMonGetMap {}).await;
    let first = cephx("client.admin", 1);
    let (reply, event) = tokio::join!(client.log_in("client.admin", GlobalId(0), &first), mon.next());
    let Event::ClientOpened { session, client: info } = event else { panic!("{event:?}") };
    assert_eq!((info.addrs.to_string().as_str(), info.features), ("v1:127.0.0.1:0/77", LINUX.0));
    let reply = reply.unwrap();
    let tickets = first.finish(reply.global_id, &reply.result_bl).unwrap();
    assert_eq!((reply.result, tickets.global_id, tickets.tickets.len()), (0, GlobalId(4100), 3));

    client.send(MMonGetMap {}).await;
    mon.until(|event| matches!(event, Event::ClientMessage { .. }).then_some(())).await;
    let map = MMonMap { monmap: Bytes::from_static(b"map") };
    mon.net.reply(session, map.clone());
    assert_eq!(client.receive().await, Some(map.into()));
    mon.net.close(session);
    assert_eq!(client.receive().await, None);

    let again = ClientHandshake::reclaim(info.entity.clone(), key(1), &tickets);
    let (mut client, _) = Msgr1Client::connect(at, LINUX).await;
    let reply = client.log_in("client.admin", GlobalId(4100), &again).await.unwrap();
    again.finish(reply.global_id, &reply.result_bl).unwrap();
    let (_, info) = opened(&mut mon).await;
    assert_eq!((info.global_id, info.id_origin), (GlobalId(4100), IdOrigin::Reclaimed));

    let (mut without_ticket, _) = Msgr1Client::connect(at, LINUX).await;
    assert_eq!(without_ticket.log_in("client.admin", GlobalId(4100), &first).await.unwrap().result, -13);
}

/// librados connects as a client with any key, and `ceph features` counts it as one.
#[tokio::test]
async fn a_session_has_the_type_of_its_connection() {
    let entities = [("mgr.x".parse().unwrap(), entity(1))].into_iter().collect();
    let (mut mon, at) = mon_with(AuthView { entities, ..view() }, |_| ()).await;
    let ((mut client, _), cephx) = (Msgr1Client::connect(at, LIBRADOS).await, cephx("mgr.x", 1));
    let (_, (_, info)) = tokio::join!(client.log_in("mgr.x", GlobalId(0), &cephx), opened(&mut mon));
    assert_eq!((info.entity.kind, info.con_type), (EntityType::Mgr, EntityType::Client));
}

/// Clients disconnect unless the banner has the address that they dialled.
#[tokio::test]
async fn behind_a_service_the_banner_has_the_public_address() {
    let public = "[v2:10.96.0.5:3300,v1:10.96.0.5:6789]";
    let (_mon, at) = mon_with(view(), |config| config.addrs = public.parse().unwrap()).await;
    let mut banner = [0; 281];
    TcpStream::connect(at).await.unwrap().read_exact(&mut banner).await.unwrap();
    let shown = EntityAddr::decode_legacy(&mut Reader::new(&banner[BANNER.len()..])).unwrap();
    assert_eq!(shown.to_string(), "v1:10.96.0.5:6789/0");
}

#[tokio::test]
async fn with_several_addresses_the_banner_has_the_dialled_one() {
    let second = |config: &mut NetConfig| {
        config.addrs =
            format!("[v2:10.0.0.1:3300,v1:10.0.0.1:6789,v1:{}]", config.legacy[0]).parse().unwrap();
    };
    let (_mon, at) = mon_with(view(), second).await;
    let mut banner = [0; 281];
    TcpStream::connect(at).await.unwrap().read_exact(&mut banner).await.unwrap();
    assert_eq!(
        EntityAddr::decode_legacy(&mut Reader::new(&banner[BANNER.len()..])).unwrap().socket,
        Some(at)
    );
}

#[tokio::test]
async fn where_both_methods_are_allowed_cephx_is_chosen() {
    let (mut mon, at) = mon_with(view(), |config| config.methods.service = AuthMethods::BOTH).await;
    let (mut client, _) = Msgr1Client::connect(at, LINUX).await;
    let cephx = client.hello("client.admin", GlobalId(0));
    tokio::select! {
        reply = cephx => assert_eq!(reply.unwrap().protocol, 2),
        event = mon.next() => panic!("{event:?} reached the core"),
    }
}

#[tokio::test]
async fn without_cephx_the_method_none_is_chosen() {
    let (mut mon, at) = mon_with(view(), |config| config.methods.service = AuthMethods::NONE).await;
    let (mut client, _) = Msgr1Client::connect(at, LINUX).await;
    let (reply, _) = tokio::join!(client.hello("client.guest", GlobalId(0)), opened(&mut mon));
    assert_eq!(reply, Some(MAuthReply { protocol: 1, global_id: GlobalId(4100), ..MAuthReply::default() }));
}

/// librados waits for both ports: without this one a client that msgr2 has rejected waits for 300 s.
#[tokio::test]
async fn bad_credentials_are_rejected_whether_or_not_msgr1_is_served() {
    for modes in [vec![Mode::Crc], vec![Mode::Secure]] {
        let mut view = view();
        let no_caps = EntityAuth { caps: BTreeMap::new(), ..entity(3) };
        view.entities.insert_mut("client.idle".parse().unwrap(), no_caps);
        let (mut mon, at) = mon_with(view, |config| config.client_modes = modes).await;
        for (name, fill) in [("client.admin", 2), ("client.nobody", 2), ("client.idle", 3)] {
            assert_eq!(rejection(&mut mon, at, LIBRADOS, name, fill).await, Some(-13), "{name}");
        }
        mon.net.stop().await;
        assert!(TcpStream::connect(at).await.is_err());
    }
}

#[tokio::test]
async fn msgr1_is_not_served_in_secure_mode_or_without_a_v1_address() {
    let secure: fn(&mut NetConfig) = |config| config.client_modes = vec![Mode::Secure];
    let v2_only: fn(&mut NetConfig) = |config| config.addrs = AddrVec::msgr2(config.bind[0]);
    for (change, remedy) in [(secure, "ms_mode=secure"), (v2_only, "ceph mon set-addrs")] {
        let (mut mon, at) = mon_with(view(), change).await;
        assert_eq!(rejection(&mut mon, at, LINUX, "client.admin", 1).await, Some(-95));
        let line = last_line(&mon);
        assert!(line.starts_with("client.admin from v1:127.0.0.1:") && line.contains(remedy), "{line}");
        // An error on this port could be final for librados, although msgr2 serves it.
        assert_eq!(rejection(&mut mon, at, LIBRADOS, "client.admin", 1).await, None);
    }
}

#[tokio::test]
async fn clients_that_are_too_old_are_rejected_and_logged() {
    let (mut mon, at) = mon_with(view(), |_| ()).await;
    assert_eq!(
        rejection(&mut mon, at, LINUX.without(Features::CEPHX_V2), "client.admin", 1).await,
        Some(-95)
    );
    assert!(last_line(&mon).contains("lacks cephx version 2; upgrade"), "{}", last_line(&mon));
    assert_eq!(Msgr1Client::connect(at, LINUX.without(Features(1 << 21))).await.1, 12);
    assert!(last_line(&mon).contains("lack 0x200000; upgrade"), "{}", last_line(&mon));
}

#[tokio::test]
async fn msgr1_on_the_msgr2_port_is_logged() {
    let mon = mon().await;
    let mut stream = TcpStream::connect(mon.addrs.msgr2_socket().unwrap()).await.unwrap();
    stream.write_all(BANNER).await.unwrap();
    let logged = async {
        while mon.net.shared.throttled_log.written().is_empty() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, logged).await.unwrap();
    assert!(last_line(&mon).contains("kernel clients need the option ms_mode"), "{}", last_line(&mon));
}

#[tokio::test]
async fn before_the_first_quorum_the_connection_is_closed_without_an_error() {
    let (mut mon, at) = mon_with(AuthView { ready: false, ..view() }, |_| ()).await;
    assert_eq!(rejection(&mut mon, at, LINUX, "client.admin", 1).await, None);
}

#[tokio::test]
async fn idle_connections_do_not_keep_a_client_out() {
    let (mut mon, at) = mon_with(view(), |config| config.client_limits = Arc::new(limits())).await;
    let mut idle = Vec::new();
    for _ in 0..=limits().unauthenticated_max {
        idle.push(Msgr1Client::connect(at, LINUX).await.0);
    }
    assert_eq!(idle[0].receive().await, None);
    assert!(mon.net.counts().handshakes <= limits().unauthenticated_max);
    let ((mut client, _), cephx) = (Msgr1Client::connect(at, LINUX).await, cephx("client.admin", 1));
    let (reply, _) = tokio::join!(client.log_in("client.admin", GlobalId(0), &cephx), opened(&mut mon));
    assert_eq!(reply.unwrap().result, 0);
}

#[tokio::test]
async fn msgr1_port_in_use_is_not_fatal() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let (mon, _) = mon_with(view(), |config| config.legacy = vec![taken.local_addr().unwrap()]).await;
    assert!(Client::connect(&mon.addrs, key(2), &[Mode::Crc]).await.is_err());
}

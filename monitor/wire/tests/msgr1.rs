//! The monitor's side of msgr1 against clients that follow the protocol and clients that do not.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use mon_types::addr::{AddrVec, EntityAddr};
use mon_types::encode::{Encode, Reader};
use mon_types::entity::EntityType;
use mon_types::features::Features;
use mon_types::message::RawMessage;
use mon_types::release::Release;
use mon_wire::msgr1::{BANNER, Connect, Frame, Msgr1Error, PROTOCOL, Session};
use mon_wire::{ConnectionError, Identity, Limits, SessionError, SessionEvent};
use proptest::prelude::*;

const NOW: Duration = Duration::from_secs(100);
const LINUX_6_1: Features = Features(0x2f01_8fb8_7aa4_aafe);

fn accept(remote: &str) -> Session {
    let identity = Identity {
        kind: EntityType::Mon,
        addrs: AddrVec::default(),
        number: Some(2),
        features_supported: Features::all(Release::Reef).0,
        features_required: Features::REQUIRED_OF_MSGR1_CLIENTS.0,
    };
    let public = ([10, 0, 0, 1], 6789).into();
    Session::new(Arc::new(identity), public, remote.parse().unwrap(), Arc::new(Limits::client()), NOW)
}

fn connect(features: Features) -> Connect {
    Connect { features: features.0, host_type: 8, global_seq: 1, protocol: PROTOCOL, ..Connect::default() }
}

/// Returns the bytes that Linux sends on its first connection: no address, only a nonce.
fn opening(connect: Connect) -> Vec<u8> {
    let mut out = BANNER.to_vec();
    EntityAddr { nonce: 77, ..EntityAddr::default() }.encode_legacy(&mut out);
    connect.encode(&mut out);
    out
}

fn feed(session: &mut Session, bytes: &[u8]) -> Vec<SessionEvent> {
    session.handle_bytes(NOW, bytes);
    std::iter::from_fn(|| session.poll_event()).collect()
}

/// Returns a session whose client has not logged in.
fn connected(features: Features) -> Session {
    let mut session = accept("10.0.0.9:40000");
    assert_eq!(feed(&mut session, &opening(connect(features))), []);
    session.poll_transmit().unwrap();
    session
}

fn open() -> Session {
    let mut session = connected(LINUX_6_1);
    session.set_authenticated(4100);
    assert!(matches!(session.poll_event(), Some(SessionEvent::Opened(_))));
    session
}

fn message(front_len: usize) -> RawMessage {
    let (front, middle, data) = (vec![1; front_len].into(), Bytes::from("middle"), Bytes::from("data"));
    RawMessage { tid: 7, kind: 50, priority: 127, version: 0, compat: 0, front, middle, data }
}

fn framed(seq: u64, message: RawMessage, features: Features) -> Vec<u8> {
    let mut out = Vec::new();
    Frame::Message { seq, source: (8, 0), message }.encode(features, &mut out);
    out
}

fn closed(error: impl Into<ConnectionError>) -> [SessionEvent; 1] {
    [SessionEvent::Closed(error.into())]
}

#[test]
fn the_client_learns_its_address_from_the_banner() {
    for (remote, seen, client) in [
        ("10.0.0.9:40000", "v1:10.0.0.9:40000/0", "v1:10.0.0.9:0/77"),
        ("[::ffff:10.0.0.9]:40000", "v1:10.0.0.9:40000/0", "v1:10.0.0.9:0/77"),
        ("[fd00::9]:40000", "v1:[fd00::9]:40000/0", "v1:[fd00::9]:0/77"),
    ] {
        let mut session = accept(remote);
        let banner = session.poll_transmit().unwrap();
        let mut addrs = Reader::new(banner.strip_prefix(BANNER).unwrap());
        let addrs = [(); 2].map(|()| EntityAddr::decode_legacy(&mut addrs).unwrap().to_string());
        assert_eq!((banner.len(), addrs), (281, ["v1:10.0.0.1:6789/0", seen].map(String::from)));
        feed(&mut session, &opening(connect(LINUX_6_1)));
        session.set_authenticated(4100);
        let Some(SessionEvent::Opened(peer)) = session.poll_event() else { panic!("{session:?}") };
        assert_eq!((peer.addrs.to_string().as_str(), peer.features), (client, LINUX_6_1.0));
    }
}

/// The replies are those of ceph-mon 18.2.7, but for READY in place of SEQ and the global_seq.
#[test]
fn connect_replies_byte_by_byte() {
    let linux = connect(LINUX_6_1);
    let old = Features(LINUX_6_1.0 & !(1 << 58));
    for (connect, reply, error) in [
        (linux, "01fffffdffbfcf013f01000000010000000f0000000000000001", None),
        (
            connect(old),
            "0cfeaaa47ab88f012f00000000000000000f0000000000000000",
            Some(Msgr1Error::Features { has: old.0, missing: 1 << 58 }),
        ),
        (
            Connect { protocol: 14, ..linux },
            "0afeaaa47ab88f012f00000000000000000f0000000000000000",
            Some(Msgr1Error::Protocol(14)),
        ),
    ] {
        let mut session = accept("10.0.0.9:40000");
        let events = feed(&mut session, &opening(connect));
        assert_eq!(events, error.map(closed).into_iter().flatten().collect::<Vec<_>>());
        let sent = session.poll_transmit().unwrap();
        assert_eq!(hex::encode(&sent[281..]), reply);
    }
}

#[test]
fn kernels_with_the_encodings_of_luminous_connect() {
    for features in [0x2f01_8fb8_6aa4_2ada, 0x2701_8fb8_6aa4_2ada] {
        assert!(!connected(Features(features)).is_closed());
    }
}

#[test]
fn other_protocols_and_monitors_are_rejected() {
    let linux = connect(LINUX_6_1);
    for (bytes, error) in [
        (b"ceph v2\n".to_vec(), Msgr1Error::Msgr2Banner),
        (b"G".to_vec(), Msgr1Error::Banner),
        (opening(Connect { host_type: 1, protocol: 13, ..linux }), Msgr1Error::Monitor),
        (opening(Connect { authorizer_len: u32::MAX, ..linux }), Msgr1Error::Authorizer(u32::MAX)),
    ] {
        assert_eq!(feed(&mut accept("10.0.0.9:40000"), &bytes), closed(error));
    }
    assert_eq!(feed(&mut open(), &[99]), closed(Msgr1Error::Tag(99)));
    assert_eq!(feed(&mut open(), &[6]), closed(Msgr1Error::Closed));
}

#[test]
fn messages_pass_byte_by_byte_with_either_footer() {
    for (features, footer_len) in [(LINUX_6_1, 21), (LINUX_6_1.without(Features::MSG_AUTH), 13)] {
        let mut session = accept("10.0.0.9:40000");
        let frame = framed(1, message(5), features);
        assert_eq!(frame.len(), 1 + 53 + 15 + footer_len);
        let bytes = [opening(connect(features)), frame].concat();
        let events: Vec<_> = bytes.iter().flat_map(|byte| feed(&mut session, &[*byte])).collect();
        assert_eq!(events, [SessionEvent::Message(message(5))]);
        session.poll_transmit().unwrap();
        for seq in [1, 2] {
            session.send(message(9)).unwrap();
            let mut sent = BytesMut::from(&session.poll_transmit().unwrap()[..]);
            let expected = Frame::Message { seq, source: (1, 2), message: message(9) };
            assert_eq!(Frame::decode(&mut sent, features, 100), Ok(Some(expected)));
        }
        assert_eq!(session.buffered_bytes(), 0);
    }
}

#[test]
fn repeated_seq_is_dropped_and_gap_accepted() {
    let bytes = [(1, 1), (1, 2), (5, 3)].map(|(seq, len)| framed(seq, message(len), LINUX_6_1)).concat();
    assert_eq!(feed(&mut open(), &bytes), [message(1), message(3)].map(SessionEvent::Message));
}

#[test]
fn no_damaged_byte_goes_unnoticed() {
    let frame = framed(1, message(5), LINUX_6_1);
    let signature = frame.len() - 9..frame.len() - 1;
    for at in (0..frame.len()).filter(|at| !signature.contains(at)) {
        let mut damaged = frame.clone();
        damaged[at] ^= 1;
        assert!(matches!(feed(&mut open(), &damaged)[..], [SessionEvent::Closed(_)]), "byte {at}");
    }
}

/// Linux with `nocrc`.
#[test]
fn data_may_come_without_a_checksum() {
    let mut frame = framed(1, message(5), LINUX_6_1);
    let end = frame.len();
    frame[end - 13..end - 9].fill(0);
    frame[end - 1] = 3;
    assert_eq!(feed(&mut open(), &frame), [SessionEvent::Message(message(5))]);
}

#[test]
fn a_header_above_the_limit_closes_the_session_at_once() {
    let Limits { handshake_frame_bytes_max, message_bytes_max, .. } = Limits::client();
    for (mut session, max) in [(connected(LINUX_6_1), handshake_frame_bytes_max), (open(), message_bytes_max)]
    {
        let header = &framed(1, message(max), LINUX_6_1)[..54];
        assert_eq!(feed(&mut session, header), closed(Msgr1Error::TooLarge { bytes: max as u64 + 10, max }));
    }
    let mut session = open();
    assert_eq!(feed(&mut session, &framed(1, message(1 << 20), LINUX_6_1)[..54]), []);
    assert_eq!(session.buffered_bytes(), 54, "nothing is allocated for an announced length");
}

#[test]
fn a_login_is_limited_in_bytes_and_time() {
    let Limits { handshake_bytes_max, handshake_timeout: handshake_age_max, .. } = Limits::client();
    let flood = vec![9; handshake_bytes_max];
    assert_eq!(
        feed(&mut connected(LINUX_6_1), &flood),
        closed(ConnectionError::HandshakeTooLong(flood.len()))
    );
    let mut session = connected(LINUX_6_1);
    session.handle_bytes(NOW + handshake_age_max / 2, &[9]);
    assert_eq!(session.poll_timeout(), Some(NOW + handshake_age_max));
    session.handle_timeout(NOW + handshake_age_max);
    assert_eq!(feed(&mut session, &[]), closed(ConnectionError::HandshakeTooSlow(handshake_age_max)));
}

#[test]
fn keepalives_are_answered_and_silence_closes_the_session() {
    let (mut session, silence_max) = (open(), Limits::client().idle_timeout.unwrap());
    let later = NOW + Duration::from_secs(10);
    session.handle_bytes(later, b"\x0e12345678\x09\x08\x01\0\0\0\0\0\0\0");
    assert_eq!(
        [(); 3].map(|()| session.poll_event()),
        [Some(SessionEvent::Alive), Some(SessionEvent::Alive), None]
    );
    assert_eq!(session.poll_transmit().unwrap(), &b"\x0f12345678"[..]);
    session.handle_timeout(NOW + silence_max);
    assert!(!session.is_closed());
    session.handle_timeout(later + silence_max);
    assert_eq!(feed(&mut session, &[]), closed(ConnectionError::Silent(silence_max)));
}

#[test]
fn a_client_that_does_not_read_is_limited() {
    let Limits { control_bytes_max, queue_bytes_max, queue_messages_max, .. } = Limits::client();
    let events = feed(&mut open(), &b"\x0e12345678".repeat(control_bytes_max / 8));
    assert!(events.ends_with(&closed(ConnectionError::NotReading(control_bytes_max))));
    for (front_len, accepted) in [(0, queue_messages_max), (queue_bytes_max, 1)] {
        let mut session = open();
        (0..accepted).for_each(|_| session.send(message(front_len)).unwrap());
        assert!(matches!(session.send(message(0)), Err(SessionError::QueueFull { .. })));
    }
}

proptest! {
    #[test]
    fn random_bytes_deliver_no_message(bytes in prop::collection::vec(prop_oneof![6..16u8, any::<u8>()], 0..400)) {
        for mut session in [accept("10.0.0.9:40000"), connected(LINUX_6_1), open()] {
            let events = feed(&mut session, &bytes);
            prop_assert!(!events.iter().any(|event| matches!(event, SessionEvent::Message(_))));
        }
    }
}

//! Values that ceph-mon accepts and stores without a check. An error would stop every member of the quorum.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use bytes::Bytes;
use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::compat_set::CompatSet;
use mon_types::crypto_key::CryptoKey;
use mon_types::encode::{Decode, Encode, Reader, envelope};
use mon_types::features::Features;
use mon_types::health::Severity;
use mon_types::log::StoredLog;

fn addr(kind: u32, sockaddr: &[u8]) -> Vec<u8> {
    let mut out = vec![1];
    envelope(&mut out, 1, 1, |out| ((kind, 7_u32), sockaddr).encode(out));
    out
}

/// Returns a `logm/N` value with one entry.
fn log(name_type: u32, addr: &[u8]) -> Vec<u8> {
    let mut out = vec![2, 1, 0, 0, 0];
    envelope(&mut out, 5, 5, |out| {
        ((name_type, "x"), (8_u8, 1_i64)).encode(out);
        out.extend([&[2, 1, 0, 0, 0], addr, &[0; 8 + 8 + 2]].concat());
        ("hello", "cluster").encode(out);
    });
    0_u32.encode(&mut out);
    out
}

fn author(value: Vec<u8>) -> String {
    let entry = StoredLog::new(&value.into()).unwrap().iter().next().unwrap().to_entry();
    assert_eq!(entry.message, "hello");
    format!("{} {}", entry.name, entry.addrs)
}

#[test]
fn a_log_entry_may_have_any_type_of_name_and_address() {
    let ipv4 = [2, 0, 0, 9, 10, 0, 0, 1];
    let ipv6_of_freebsd = [&[28, 0][..], &[1; 26]].concat();
    for (name_type, kind, sockaddr, shown) in [
        (0xff, 2, &ipv4[..], "client.x v2:10.0.0.1:9/7"),
        (4, 9, &ipv4, "osd.x none:10.0.0.1:9/7"),
        (4, 2, &ipv4[..5], "osd.x v2:10.0.0.0:9/7"),
        (4, 2, &[0, 0], "osd.x -"),
        (4, 2, &ipv6_of_freebsd, "osd.x -"),
    ] {
        assert_eq!(author(log(name_type, &addr(kind, sockaddr))), shown);
    }
}

#[test]
fn bytes_after_a_value_are_ignored() {
    assert_eq!(author([log(4, &addr(2, &[])), vec![1]].concat()), "osd.x -");
    let part = Bytes::from_static(&[5, 6]).to_bytes();
    assert_eq!(Reader::new(&part).contained::<u8>(), Ok(5));
}

#[test]
fn an_address_may_have_the_encoding_from_before_msgr2() {
    for addr in ["v1:10.0.0.1:6789/7".parse().unwrap(), EntityAddr::default()] {
        let mut bytes = Vec::new();
        addr.encode_for(Features(0), &mut bytes);
        assert_eq!(EntityAddr::from_bytes(&bytes), Ok(addr));
        assert_eq!(AddrVec::from_bytes(&bytes), Ok(AddrVec([addr].into())));
        assert_eq!(addr.kind == AddrType::None, addr.socket.is_none());
    }
}

/// ceph-mon 18 imports this key.
#[test]
fn an_empty_key_may_have_any_type() {
    assert!(CryptoKey::from_bytes(&[9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]).unwrap().is_empty());
    assert!(CryptoKey::from_bytes(&[9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 5]).is_err());
}

#[test]
fn an_unknown_severity_does_not_change_the_status() {
    assert_eq!(Severity::from_bytes(&[3]), Ok(Severity::Ok));
}

#[test]
fn the_wrong_feature_mask_of_early_releases_is_replaced() {
    let mut bytes = CompatSet::initial().to_bytes().to_vec();
    // After two empty sets: the IDs 1 and 3 themselves, not their bits.
    bytes[24] = 1 | 3;
    assert_eq!(CompatSet::from_bytes(&bytes), Ok(CompatSet::initial()));
}

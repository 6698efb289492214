//! Fuzz targets for text parsers: keyrings, caps, names and addresses.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::str::FromStr;

use mon_types::addr::{AddrType, AddrVec, EntityAddr};
use mon_types::caps::{Access, MonCap, Request};
use mon_types::crypto_key::CryptoKey;
use mon_types::entity::EntityName;
use mon_types::id::Fsid;
use mon_types::keyring::Keyring;
use mon_types::release::Release;

pub(crate) fn keyring(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let Ok(keyring) = text.parse::<Keyring>() else { return };
    let again = keyring.to_text();
    match again.parse::<Keyring>() {
        Ok(decoded) => assert!(decoded == keyring, "the keyring changed in a round trip"),
        Err(error) => panic!("a printed keyring must parse: {error}"),
    }
}

/// The first line of the input is a request, and the rest is the caps to check it against.
pub(crate) fn caps(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let (question, text) = text.split_once('\n').unwrap_or(("", text));
    let Ok(cap) = text.parse::<MonCap>() else { return };
    assert_eq!(cap.text().parse::<MonCap>().as_ref(), Ok(&cap), "the caps changed in a round trip");
    let mut words = question.split(' ');
    let (service, command) = (words.next().unwrap_or(""), words.next().unwrap_or(""));
    let args: BTreeMap<String, String> = words
        .filter_map(|word| word.split_once('='))
        .map(|(name, value)| (name.into(), value.into()))
        .collect();
    let (entity, all) = (EntityName::mon(), MonCap::allow_all());
    for need in [Access::READ, Access::WRITE, Access::EXECUTE, Access::ALL] {
        for addr in [None, Some(IpAddr::from([10, 0, 0, 1]))] {
            let request = Request {
                entity: &entity,
                service,
                command,
                args: &args,
                need,
                addr,
                release: Release::Tentacle,
            };
            assert!(cap != all || cap.allows(&request));
        }
    }
}

pub(crate) fn name(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    assert_round_trip::<EntityName>(text);
    assert_round_trip::<Fsid>(text);
    // As in Ceph, a client's address is printed without its type, so it parses back as a monitor's.
    let is_client = |addr: &EntityAddr| addr.kind == AddrType::Any;
    if !text.parse().is_ok_and(|addr: EntityAddr| is_client(&addr)) {
        assert_round_trip::<EntityAddr>(text);
    }
    if !text.parse().is_ok_and(|addrs: AddrVec| addrs.0.iter().any(is_client)) {
        assert_round_trip::<AddrVec>(text);
    }
    // These two have no text round trip. They only must not panic.
    let _ = text.parse::<CryptoKey>();
    let _ = text.parse::<Release>();
}

fn assert_round_trip<T: FromStr + Display + PartialEq>(text: &str) {
    let Ok(value) = text.parse::<T>() else { return };
    let again = value.to_string();
    assert!(
        again.parse::<T>().is_ok_and(|decoded| decoded == value),
        "'{text}' prints as '{again}', which differs"
    );
}

//! Tests of the basic encodings.

use super::*;

#[derive(Debug, PartialEq, Encode, Decode)]
#[denc(version = 3, compat = 2)]
struct Enveloped {
    count: u16,
    name: String,
}

#[test]
fn envelope_skips_what_a_newer_writer_appended() {
    let newer = [4, 2, 9, 0, 0, 0, 7, 0, 1, 0, 0, 0, b'x', 0xaa, 0xbb];
    let value = Enveloped { count: 7, name: "x".into() };
    assert_eq!(Enveloped::from_bytes(&newer), Ok(value));
}

#[test]
fn envelope_rejects_newer_compat() {
    let error = Enveloped::from_bytes(&[9, 4, 0, 0, 0, 0]);
    assert_eq!(error, Err(DecodeError::Incompatible { what: "Enveloped", compat: 4, known: 3 }));
}

#[test]
fn round_trip_and_truncation_at_every_byte() {
    let value = Enveloped { count: 700, name: "mon.a".into() };
    let bytes = value.to_bytes();
    assert_eq!(Enveloped::from_bytes(&bytes), Ok(value));
    for cut in 0..bytes.len() {
        assert!(Enveloped::from_bytes(&bytes[..cut]).is_err(), "cut at {cut}");
    }
}

#[test]
fn counts_are_checked_before_allocation() {
    let error = Vec::<u64>::from_bytes(&[0xff, 0xff, 0xff, 0xff, 1, 2, 3]);
    assert_eq!(error, Err(DecodeError::TooMany { count: 0xffff_ffff, left: 3 }));
}

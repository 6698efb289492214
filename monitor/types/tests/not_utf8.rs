//! Text from daemons that is not UTF-8. ceph-mon accepts and stores any bytes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fmt::Debug;

use mon_types::encode::{Decode, DecodeError, Encode, Lossy};
use mon_types::fsmap::{Gid, MdsHealth, MdsMetric, MdsMetricKind, MdsState};
use mon_types::health::{HealthCheckMap, Severity};
use mon_types::message::{MCommandReply, MMDSBeacon, MMgrBeacon, MMgrCommandReply, MOSDBoot};
use mon_types::metadata::{LastMetadata, Metadata};
use mon_types::service_map::ServiceDaemon;

/// Returns the encoding with a Latin-1 letter in place of the `?` in each `caf?`.
fn in_latin1(value: &impl Encode) -> Vec<u8> {
    let mut bytes = value.to_bytes().to_vec();
    while let Some(at) = bytes.windows(4).position(|word| word == b"caf?") {
        bytes[at + 3] = 0xe9;
    }
    bytes
}

fn assert_is_replaced<T: Encode + Decode + PartialEq + Debug>(with_text: impl Fn(&str) -> T) {
    assert_eq!(T::from_bytes(&in_latin1(&with_text("caf?"))), Ok(with_text("caf\u{fffd}")));
}

fn metadata(text: &str) -> Metadata {
    [("hostname".to_owned(), text.to_owned())].into()
}

#[test]
fn metadata_may_have_any_bytes() {
    assert_is_replaced(|text| MOSDBoot { metadata: metadata(text), ..Default::default() });
    assert_is_replaced(|text| MMgrBeacon { metadata: metadata(text), ..Default::default() });
    assert_is_replaced(|text| MMDSBeacon {
        state: MdsState::BOOT,
        metadata: metadata(text),
        paxos: Default::default(),
        fsid: Default::default(),
        gid: Gid(1),
        seq: 1,
        name: "a".into(),
        compat: Default::default(),
        health: MdsHealth::default(),
        features: 0,
        join_fs: String::new(),
    });
    assert_is_replaced(|text| LastMetadata([(0, metadata(text))].into()));
    assert_is_replaced(|text| ServiceDaemon {
        metadata: metadata(text),
        task_status: metadata(text),
        ..Default::default()
    });
}

#[test]
fn health_texts_may_have_any_bytes() {
    assert_is_replaced(|text| {
        let metric = MdsMetric {
            kind: MdsMetricKind::TRIM,
            severity: 1,
            message: text.into(),
            metadata: metadata(text),
        };
        MdsHealth { metrics: vec![metric] }
    });
    assert_is_replaced(|text| {
        let mut checks = HealthCheckMap::default();
        checks.add("MDS_TRIM", Severity::Warning, text).detail.push(text.into());
        checks
    });
}

#[test]
fn the_status_of_a_command_may_have_any_bytes() {
    let reply = |text: &str| MCommandReply { code: -2, message: text.into(), ..Default::default() };
    assert_is_replaced(reply);
    assert_is_replaced(|text| MMgrCommandReply(reply(text)));
}

#[test]
fn a_string_after_a_lossy_one_must_be_utf8() {
    let bytes = in_latin1(&("caf?".to_owned(), "caf?".to_owned()));
    assert_eq!(<(Lossy<String>, String)>::from_bytes(&bytes), Err(DecodeError::NotUtf8));
}

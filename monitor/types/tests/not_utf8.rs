//! Text from daemons that is not UTF-8. ceph-mon accepts and stores any bytes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fmt::Debug;

use mon_types::encode::{Decode, Encode};
use mon_types::fsmap::{Gid, MdsHealth, MdsMetric, MdsMetricKind, MdsState};
use mon_types::health::{HealthCheckMap, HealthMute, HealthMutes, Severity};
use mon_types::message::{
    MCommand, MCommandReply, MGetConfig, MGetPoolStats, MMDSBeacon, MMgrBeacon, MMgrCommandReply,
    MMonCommand, MMonCommandAck, MMonSubscribe, MOSDBoot,
};
use mon_types::metadata::{LastMetadata, Metadata};
use mon_types::mgrstat::PoolAvailability;
use mon_types::service_map::{Service, ServiceDaemon, ServiceMap};

const ESCAPED: &str = "caf\u{10ffe9}";

/// Returns the encoding with a Latin-1 letter in place of the `?` in each `caf?`.
fn in_latin1(value: &impl Encode) -> Vec<u8> {
    let mut bytes = value.to_bytes().to_vec();
    while let Some(at) = bytes.windows(4).position(|word| word == b"caf?") {
        bytes[at + 3] = 0xe9;
    }
    bytes
}

fn assert_is_kept<T: Encode + Decode + PartialEq + Debug>(with_text: impl Fn(&str) -> T) {
    let sent = in_latin1(&with_text("caf?"));
    assert_eq!(T::from_bytes(&sent), Ok(with_text(ESCAPED)));
    assert_eq!(with_text(ESCAPED).to_bytes(), sent);
}

fn metadata(text: &str) -> Metadata {
    [("hostname".to_owned(), text.to_owned())].into()
}

#[test]
fn metadata_may_have_any_bytes() {
    assert_is_kept(|text| MOSDBoot { metadata: metadata(text), ..Default::default() });
    assert_is_kept(|text| MMgrBeacon { metadata: metadata(text), ..Default::default() });
    assert_is_kept(|text| MMDSBeacon {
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
    assert_is_kept(|text| LastMetadata([(0, metadata(text))].into()));
    assert_is_kept(|text| ServiceDaemon {
        metadata: metadata(text),
        task_status: metadata(text),
        ..Default::default()
    });
}

#[test]
fn a_host_name_may_have_any_bytes() {
    assert_is_kept(|text| MMonSubscribe { hostname: text.into(), ..Default::default() });
    assert_is_kept(|text| MGetConfig {
        name: "osd.0".parse().unwrap(),
        host: text.into(),
        device_class: text.into(),
    });
}

#[test]
fn names_in_the_managers_report_may_have_any_bytes() {
    assert_is_kept(|text| {
        let daemons = [(text.to_owned(), ServiceDaemon::default())].into();
        let services = [(text.to_owned(), Service { daemons, summary: text.into() })].into();
        ServiceMap { services, ..Default::default() }
    });
    assert_is_kept(|text| PoolAvailability { pool_name: text.into(), ..Default::default() });
}

#[test]
fn a_request_for_pool_statistics_keeps_the_bytes_of_a_name() {
    assert_is_kept(|text| MGetPoolStats { pools: vec![text.into()], ..Default::default() });
}

#[test]
fn health_texts_may_have_any_bytes() {
    assert_is_kept(|text| {
        let metric = MdsMetric {
            kind: MdsMetricKind::TRIM,
            severity: 1,
            message: text.into(),
            metadata: metadata(text),
        };
        MdsHealth { metrics: vec![metric] }
    });
    assert_is_kept(|text| {
        let mut checks = HealthCheckMap::default();
        checks.add("MDS_TRIM", Severity::Warning, text).detail.push(text.into());
        checks
    });
    assert_is_kept(|text| {
        let mute = HealthMute { code: text.into(), summary: text.into(), ..Default::default() };
        HealthMutes([(text.to_owned(), mute)].into())
    });
}

#[test]
fn a_command_may_have_any_bytes() {
    assert_is_kept(|text| MMonCommand { cmd: vec![text.into()], ..Default::default() });
    assert_is_kept(|text| MCommand { cmd: vec![text.into()], ..Default::default() });
}

#[test]
fn the_status_of_a_command_may_have_any_bytes_and_is_sent_as_utf8() {
    fn check<T: Encode + Decode + PartialEq + Debug>(with_text: impl Fn(&str) -> T) {
        assert_eq!(T::from_bytes(&in_latin1(&with_text("caf?"))), Ok(with_text(ESCAPED)));
        let sent = with_text(ESCAPED).to_bytes();
        assert!(sent.windows(ESCAPED.len()).any(|word| word == ESCAPED.as_bytes()));
        assert_eq!(T::from_bytes(&sent), Ok(with_text(ESCAPED)));
    }
    let reply = |text: &str| MCommandReply { code: -2, message: text.into(), ..Default::default() };
    check(reply);
    check(|text| MMgrCommandReply(reply(text)));
    check(|text| MMonCommandAck { message: text.into(), ..Default::default() });
}

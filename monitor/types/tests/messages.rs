//! Round trips of messages captured from Ceph monitors and clients of releases 16, 18 and 20. Some types are also
//! checked field by field against Ceph's layout.
//!
//! `testdata/messages/<release>/t<type>[_op<n>]_<k>.json` holds the header, and `.front`, `.middle` and `.data`
//! beside it hold the segments. They were captured in CRC mode between unmodified Ceph daemons.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use mon_types::compat_set::CompatSet;
use mon_types::encode::{Decode, DecodeError, Encode};
use mon_types::fsmap::{Gid, MdsHealth, MdsMetric, MdsMetricKind, MdsState};
use mon_types::id::{Epoch, Fsid, GlobalId, Rank, Version};
use mon_types::message::mgr_client::DaemonConfig;
use mon_types::message::opaque::Rest;
use mon_types::message::{
    Envelope, MAuth, MAuthReply, MGetConfig, MLogAck, MMDSBeacon, MMDSLoadTargets, MMgrMap, MMonGetOSDMap,
    MMonGetVersion, MMonGetVersionReply, MMonSubscribeAck, Message, PaxosServiceMessage, RawMessage,
    ReadIndex, ReadIndexOp, StepDown,
};
use proptest::prelude::*;

/// Types without a sample in a release's folder.
const WITHOUT_SAMPLE: [&str; 3] = [
    // No program of Ceph sends it. monitor/options/tests/messages.rs has a request and ceph-mon's reply.
    "MGetConfig",
    // These two are in `reports/`.
    "MMgrOpen",
    "MMgrReport",
];

fn samples() -> Vec<(PathBuf, RawMessage)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/messages");
    let mut files: Vec<PathBuf> = Vec::new();
    for release in ["16", "18", "20"] {
        let entries = std::fs::read_dir(root.join(release)).unwrap();
        files.extend(
            entries.map(|entry| entry.unwrap().path()).filter(|path| path.extension().unwrap() == "json"),
        );
    }
    files.sort();
    files.into_iter().map(|path| (path.clone(), sample(&path))).collect()
}

fn sample(path: &Path) -> RawMessage {
    let header: serde_json::Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let number = |name: &str| header[name].as_u64().unwrap();
    let segment = |name: &str| Bytes::from(std::fs::read(path.with_extension(name)).unwrap_or_default());
    RawMessage {
        tid: number("tid"),
        kind: number("kind") as u16,
        priority: number("priority") as u16,
        version: number("version") as u16,
        compat: number("compat") as u16,
        front: segment("front"),
        middle: segment("middle"),
        data: segment("data"),
    }
}

/// Returns whether the type's last field takes all remaining bytes, so that a truncated message is still valid.
fn is_open_ended(message: &Message) -> bool {
    matches!(
        message,
        Message::Unknown(_)
            | Message::MgrMap(_)
            | Message::MgrConfigure(_)
            | Message::ServiceMap(_)
            | Message::FsMap(_)
            | Message::FsMapUser(_)
            | Message::Auth(_)
            | Message::Ping(_)
    )
}

#[test]
fn ceph_messages_decode_and_encode_to_the_same_bytes() {
    let mut kinds = BTreeSet::new();
    for (path, raw) in samples() {
        let envelope = Envelope::decode(&raw).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert!(!matches!(envelope.message, Message::Unknown(_)), "{}", path.display());
        assert_eq!(envelope.to_raw(), raw, "{}: {envelope:?}", path.display());
        kinds.insert(raw.kind);
    }
    let missing = Message::TYPES
        .iter()
        .filter(|(.., kind)| *kind < RawMessage::FIRST_PRIVATE_KIND && !kinds.contains(kind));
    let missing: BTreeSet<&str> = missing.map(|(_, name, _)| *name).collect();
    assert_eq!(missing, BTreeSet::from(WITHOUT_SAMPLE), "every type needs a sample from Ceph");
}

/// Decodes a hex string, in which spaces separate fields.
fn hex(text: &str) -> Bytes {
    hex::decode(text.split_whitespace().collect::<String>()).unwrap().into()
}

/// Checks a message's type number, header version, compat and front segment.
#[track_caller]
fn check_layout(message: impl Into<Message>, kind: u16, version: (u16, u16), front: &str) {
    let envelope = message.into().with_tid(7);
    let raw = envelope.to_raw();
    assert_eq!((raw.tid, raw.kind, raw.version, raw.compat), (7, kind, version.0, version.1));
    assert_eq!(raw.front, hex(front));
    assert_eq!(Envelope::decode(&raw), Ok(envelope.clone()));
    if !is_open_ended(&envelope.message) {
        for cut in 0..raw.front.len() {
            let short = RawMessage { front: raw.front.slice(..cut), ..raw.clone() };
            assert!(Envelope::decode(&short).is_err(), "cut at {cut}");
        }
    }
}

const PREFIX: &str = "0900000000000000 ffff 0000000000000000";
const FSID: &str = "11111111222233334444555555555555";

fn prefix() -> PaxosServiceMessage {
    PaxosServiceMessage::at(Version(9))
}

fn fsid() -> Fsid {
    "11111111-2222-3333-4444-555555555555".parse().unwrap()
}

fn captured(name: &str) -> Message {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/messages/{name}.json"));
    let raw = sample(&path);
    let envelope = Envelope::decode(&raw).unwrap();
    assert_eq!(envelope.to_raw(), raw, "{name}");
    envelope.message
}

/// Sent by OSDs whose own encoding of the first epochs had a wrong checksum.
#[test]
fn an_osd_asks_for_full_maps() {
    for release in [16, 18, 20] {
        let Message::MonGetOsdMap(asked) = captured(&format!("{release}/t6_0")) else { panic!() };
        let MMonGetOSDMap { full_first, full_last, inc_first, inc_last, .. } = asked;
        assert!(full_first == 1 && (1..10).contains(&full_last), "{asked:?}");
        assert_eq!((inc_first, inc_last), (0, 0));
    }
}

/// These samples are kept separately, because they are too long to truncate at every byte.
#[test]
fn ceph_mon_reports_options_counters_and_slow_ops() {
    let Message::MgrOpen(open) = captured("reports/open-20") else { panic!() };
    let config = DaemonConfig::from_bytes(&open.config).unwrap();
    let in_file = DaemonConfig::SOURCES.iter().position(|source| *source == "file").unwrap() as i32;
    assert_eq!(
        (config.values["mon_op_complaint_time"][&in_file].as_str(), config.to_bytes()),
        ("2", open.config)
    );
    let defaults = BTreeMap::<String, String>::from_bytes(&open.config_defaults).unwrap();
    assert_eq!(defaults["mon_op_complaint_time"], "30");
    for release in [16, 18, 20] {
        let Message::MgrReport(report) = captured(&format!("reports/report-{release}")) else { panic!() };
        // 8 bytes for a counter, 24 for an average.
        let sizes = report.declare_types.iter().map(|counter| if counter.kind & 4 == 0 { 8 } else { 24 });
        assert_eq!(report.packed.len(), 6 + sizes.sum::<usize>());
        assert!(report.declare_types.is_sorted_by_key(|counter| &counter.path));
        let sessions =
            report.declare_types.iter().find(|counter| counter.path == "mon.num_sessions").unwrap();
        assert_eq!((sessions.kind, sessions.priority, sessions.unit), (2, 5, 1));
    }
}

#[test]
fn layouts_of_short_messages() {
    let ack = MMonSubscribeAck { interval: 60, fsid: fsid() };
    check_layout(ack, 16, (1, 1), &format!("3c000000 {FSID}"));
    let auth =
        MAuth { paxos: prefix(), protocol: 2, auth_payload: Bytes::from_static(b"\0\x04"), monmap_epoch: 5 };
    check_layout(auth, 17, (1, 1), &format!("{PREFIX} 02000000 02000000 0004 05000000"));
    let reply = MAuthReply {
        protocol: 2,
        result: -13,
        global_id: GlobalId(4097),
        result_bl: Bytes::from_static(b"x"),
        result_msg: "no".into(),
    };
    check_layout(reply, 18, (1, 1), "02000000 f3ffffff 0110000000000000 01000000 78 02000000 6e6f");
    let version = MMonGetVersion { handle: 3, what: "osdmap".into() };
    check_layout(version, 19, (1, 1), "0300000000000000 06000000 6f73646d6170");
    let reply = MMonGetVersionReply { handle: 3, version: Version(8), oldest_version: Version(2) };
    check_layout(reply, 20, (2, 2), "0300000000000000 0800000000000000 0200000000000000");
    let ack = MLogAck { fsid: fsid(), last: Version(4), channel: "audit".into() };
    check_layout(ack, 53, (1, 1), &format!("{FSID} 0400000000000000 05000000 6175646974"));
    let config = MGetConfig { name: "mon.a".parse().unwrap(), host: "h".into(), device_class: "".into() };
    check_layout(config, 63, (1, 1), "01000000 01000000 61 01000000 68 00000000");
    let map = MMgrMap { map: Rest(Bytes::from_static(b"map")) };
    check_layout(map, 0x704, (1, 1), "6d6170");
}

#[test]
fn layouts_of_mds_messages() {
    let text = |text: &str| format!("{:02x}000000 {}", text.len(), hex::encode(text));
    let health = MdsHealth {
        metrics: vec![MdsMetric {
            kind: MdsMetricKind::TRIM,
            severity: 1,
            message: "slow".into(),
            metadata: BTreeMap::new(),
        }],
    };
    let beacon = MMDSBeacon {
        paxos: prefix(),
        fsid: fsid(),
        gid: Gid(4100),
        state: MdsState::BOOT,
        seq: 1,
        name: "a".into(),
        compat: CompatSet { incompat: [(2, "x".to_owned())].into_iter().collect(), ..Default::default() },
        health,
        metadata: [("arch".to_owned(), "x".to_owned())].into(),
        features: 7,
        join_fs: "vol".into(),
    };
    let before = format!("{PREFIX} {FSID} 0410000000000000");
    let nothing = "000000000000000000000000";
    let compat = format!("{nothing} {nothing} 0400000000000000 01000000 0200000000000000 {}", text("x"));
    let health = format!("01 01 19000000 01000000 01 01 0f000000 0100 01 {} 00000000", text("slow"));
    let metadata = format!("01000000 {} {}", text("arch"), text("x"));
    let after = format!("0700000000000000 ffffffff 00 {}", text("vol"));
    let boots = format!(
        "{before} fcffffff 0100000000000000 {} ffffffff 00000000 {compat} {health} {metadata} {after}",
        text("a")
    );
    check_layout(beacon.clone(), 100, (8, 6), &boots);
    let active = MMDSBeacon { state: MdsState::ACTIVE, metadata: BTreeMap::new(), ..beacon };
    let alive = boots.replace("fcffffff", "0d000000").replace(&metadata, "");
    check_layout(active, 100, (8, 6), &alive);
    let targets = MMDSLoadTargets { paxos: prefix(), gid: Gid(4100), targets: [1, 2].into() };
    check_layout(targets, 0x20a, (1, 1), &format!("{PREFIX} 0410000000000000 02000000 01000000 02000000"));
}

#[test]
fn layouts_of_moncluster_messages() {
    let envelope = |len: &str| format!("01 01 {len}000000");
    let read = ReadIndex { epoch: Epoch(6), op: ReadIndexOp::Index, round: 2, index: Version(9) };
    let front = format!("{} 06000000 02 0200000000000000 0900000000000000", envelope("15"));
    check_layout(read, 0x6d01, (1, 1), &front);
    let step_down = StepDown { epoch: Epoch(6), successor: Rank(2) };
    check_layout(step_down, 0x6d02, (1, 1), &format!("{} 06000000 02000000", envelope("08")));
}

#[test]
fn messages_inside_forwards_and_routes_decode_too() {
    let mut inner_kinds = BTreeSet::new();
    for (path, raw) in samples() {
        let inner = match Envelope::decode(&raw).unwrap().message {
            Message::Forward(forward) => Some(forward.message),
            Message::Route(route) => route.message,
            _ => None,
        };
        let Some(inner) = inner else { continue };
        let envelope = inner.envelope().unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let RawMessage { front, data, .. } = envelope.to_raw();
        assert_eq!((front, data), (inner.raw.front, inner.raw.data), "{}", path.display());
        inner_kinds.insert(inner.raw.kind);
    }
    assert!(
        [50, 51, 52, 53].iter().all(|kind| inner_kinds.contains(kind)),
        "captured types: {inner_kinds:?}"
    );
}

#[test]
fn truncation_at_every_byte_is_an_error() {
    for (path, raw) in samples() {
        if is_open_ended(&Envelope::decode(&raw).unwrap().message) {
            continue;
        }
        for cut in 0..raw.front.len() {
            let short = RawMessage { front: raw.front.slice(..cut), ..raw.clone() };
            // As for ceph-mon, a gateway's beacon may end before its sequence number and its one change: 8 and 10 bytes.
            let is_valid = raw.kind == 0x801 && cut == raw.front.len() - 18;
            assert_eq!(Envelope::decode(&short).is_ok(), is_valid, "{} cut at {cut}", path.display());
        }
    }
}

#[test]
fn bytes_appended_by_a_newer_release_are_skipped() {
    for (path, raw) in samples() {
        let message = Envelope::decode(&raw).unwrap().message;
        if is_open_ended(&message) {
            continue;
        }
        let front: Bytes = [&raw.front[..], b"newer fields"].concat().into();
        let newer = RawMessage { front, version: raw.version + 1, ..raw };
        assert_eq!(Envelope::decode(&newer).unwrap().message, message, "{}", path.display());
    }
}

#[test]
fn message_with_newer_compat_is_rejected() {
    let (_, raw) = samples().swap_remove(0);
    let refused = Envelope::decode(&RawMessage { compat: 400, version: 401, ..raw });
    assert!(matches!(refused, Err(DecodeError::Incompatible { compat: 255, .. })), "{refused:?}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    /// Corruption turns captured messages into a wide range of valid and invalid values.
    #[test]
    fn damaged_messages_never_panic_and_what_decodes_round_trips(
        index in any::<prop::sample::Index>(),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
    ) {
        let samples = small_samples();
        let mut raw = index.get(samples).clone();
        let mut front = raw.front.to_vec();
        for (at, byte) in damage.iter().filter(|_| !raw.front.is_empty()) {
            let at = at.index(front.len());
            front[at] = *byte;
        }
        raw.front = front.into();
        check_round_trip(&raw)?;
    }

    #[test]
    fn arbitrary_bytes_never_panic_and_what_decodes_round_trips(
        kind in prop::sample::select(kinds()),
        front in prop::collection::vec(prop_oneof![Just(0u8), Just(1u8), any::<u8>()], 0..160),
    ) {
        check_round_trip(&RawMessage { kind, front: front.into(), ..RawMessage::default() })?;
    }
}

/// Returns the number of every message type.
fn kinds() -> Vec<u16> {
    Message::TYPES.iter().map(|(_, _, kind)| *kind).collect()
}

fn small_samples() -> &'static Vec<RawMessage> {
    static SAMPLES: std::sync::OnceLock<Vec<RawMessage>> = std::sync::OnceLock::new();
    SAMPLES.get_or_init(|| {
        samples().into_iter().map(|(_, raw)| raw).filter(|raw| raw.front.len() < 4096).collect()
    })
}

/// The first encoding may differ from damaged input (skipped tails, a bool of 7), the second may not differ
/// from the first; compared as bytes because NaN is not equal to itself.
fn check_round_trip(raw: &RawMessage) -> Result<(), TestCaseError> {
    if let Ok(envelope) = Envelope::decode(raw) {
        let encoded = envelope.to_raw();
        let again = Envelope::decode(&encoded).map_err(|error| TestCaseError::fail(error.to_string()))?;
        prop_assert_eq!(again.to_raw(), encoded);
    }
    Ok(())
}

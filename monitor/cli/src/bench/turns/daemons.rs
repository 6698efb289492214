//! The cases for the messages of OSDs, managers and MDS daemons.

use anyhow::Result;
use mon_osdmap::crush::{CrushMap, Location};
use mon_osdmap::{OsdId, OsdMap, PgId, PoolId};
use mon_types::encode::Encode;
use mon_types::features::Features;
use mon_types::fsmap::{Gid, MdsState};
use mon_types::health::Severity;
use mon_types::id::Version;
use mon_types::message::osd::{FailureFlags, Superblock};
use mon_types::message::{
    MMDSBeacon, MMDSLoadTargets, MMgrBeacon, MMonMgrReport, MNVMeofGwBeacon, MOSDAlive, MOSDBeacon, MOSDBoot,
    MOSDFailure, MOSDFull, MOSDMarkMeDead, MOSDMarkMeDown, MOSDPGCreated, MOSDPGReadyToMerge, MOSDPGTemp,
    MPoolOp, MRemoveSnaps, PaxosServiceMessage,
};
use mon_types::metadata::Metadata;
use mon_types::mgrmap::ModuleInfo;
use mon_types::nvmeof::{Availability, GroupKey, Listener, Namespace, Subsystem};
use mon_types::pgmap::PgMapDigest;
use mon_types::service_map::{ServiceDaemon, ServiceMap};
use serde_json::json;

use super::Bench;
use super::cluster::{RELEASE, addrs};

/// `POOL_OP_CREATE_UNMANAGED_SNAP`.
const CREATE_SNAPSHOT: u32 = 0x21;

fn header(map: &OsdMap) -> PaxosServiceMessage {
    PaxosServiceMessage::at(Version(map.epoch.0.into()))
}

fn osd(number: u32) -> OsdId {
    OsdId(number.cast_signed())
}

fn metadata(fields: u32) -> Metadata {
    (0..fields).map(|field| (format!("metadata_field_{field}"), "v".repeat(20))).collect()
}

pub(super) fn osds(bench: &mut Bench) -> Result<()> {
    let (osds, fsid) = (bench.osds, bench.cluster.fsid);
    bench.commands(
        "osd new",
        10_000,
        |id| json!({"prefix": "osd new", "uuid": uuid::Uuid::new_v4(), "id": id}),
    )?;
    let map = bench.cluster.osdmap();
    let mut crush = CrushMap::clone(&map.crush);
    for id in 0..osds {
        let place = [
            ("host", format!("host{}", id / 10)),
            ("rack", format!("rack{}", id / 200)),
            ("root", "default".into()),
        ];
        let place = Location(place.map(|(kind, name)| (kind.to_owned(), name)).into());
        crush.set_item(osd(id).0, 0x1_0000, &format!("osd.{id}"), &place)?;
    }
    bench.import("osd setcrushmap", crush.to_bytes(map.encode_features()))?;
    bench.messages("MOSDBoot", 0..osds, 10_000, |id| MOSDBoot {
        paxos: header(&map),
        superblock: Superblock {
            cluster: fsid,
            whoami: osd(id),
            osd: map.osd(osd(id)).map(|osd| osd.fsid).unwrap_or_default(),
            current_epoch: map.epoch,
            ..Superblock::default()
        },
        heartbeat_back: addrs(9, id),
        heartbeat_front: addrs(9, id),
        cluster: addrs(9, id),
        metadata: metadata(70),
        osd_features: Features::all(RELEASE).0,
        ..MOSDBoot::default()
    })?;
    let pgs = bench.scaled(32_768).next_power_of_two();
    bench.commands(
        "osd pool create",
        1,
        |_| json!({"prefix": "osd pool create", "pool": "data", "pg_num": pgs}),
    )?;
    let pg = |seed: u32| PgId::new(PoolId(1), seed % pgs);
    let map = bench.cluster.osdmap();
    let (paxos, epoch) = (header(&map), map.epoch);
    anyhow::ensure!(map.is_up(osd(osds - 1)), "the OSDs did not boot");
    bench.messages("MOSDPGCreated", 0..osds, 32_768, |n| MOSDPGCreated { paxos, pg: pg(n) })?;
    bench.messages("MOSDAlive", 0..osds, 10_000, |_| MOSDAlive { paxos, want: epoch })?;
    let beacon = |n| MOSDBeacon { paxos, pgs: (n..n + 100).map(pg).collect(), ..MOSDBeacon::default() };
    bench.messages("MOSDBeacon", 0..osds, 40_000, beacon)?;
    let pg_temp = |forced| MOSDPGTemp {
        paxos,
        map_epoch: epoch,
        pg_temp: (0..pgs).map(|seed| (pg(seed), (1..4).map(|n| osd((seed + n) % osds)).collect())).collect(),
        forced,
    };
    bench.messages("MOSDPGTemp for all PGs", 0..osds, 2, |n| pg_temp(n == 1))?;
    bench.messages("MOSDFull", 0..osds, 10_000, |_| MOSDFull { paxos, map_epoch: epoch, state: 1 << 5 })?;
    let merge = |n| MOSDPGReadyToMerge { paxos, pg: pg(n), ..Default::default() };
    bench.messages("MOSDPGReadyToMerge", 0..osds, 10_000, merge)?;
    let snapshot = MPoolOp { fsid, pool: 1, op: CREATE_SNAPSHOT, ..Default::default() };
    bench.messages("MPoolOp", bench.clients(), 2000, |_| snapshot.clone())?;
    let snaps = [(1, (2..2 + u64::from(bench.scaled(250_000))).collect())].into();
    let remove = MRemoveSnaps { paxos, snaps };
    bench.messages("MRemoveSnaps", bench.clients(), 2, |_| remove.clone())?;
    let block = |n: u32| json!({"prefix": "osd blocklist", "blocklistop": "add", "addr": format!("127.0.0.9:0/{}", n + 1)});
    bench.commands("osd blocklist add", 5000, block)?;
    let reweight = |id| json!({"prefix": "osd crush reweight", "name": format!("osd.{id}"), "weight": 2.0});
    bench.commands("osd crush reweight", 10, reweight)?;
    let all: Vec<String> = (0..osds).map(|id| id.to_string()).collect();
    bench.commands(
        "osd out and in for all",
        2,
        |n| json!({"prefix": if n == 0 { "osd out" } else { "osd in" }, "ids": all}),
    )?;
    bench.commands(
        "osd set-group",
        1,
        |_| json!({"prefix": "osd set-group", "flags": "noout", "who": ["host1"]}),
    )
}

pub(super) fn failures(bench: &mut Bench) -> Result<()> {
    let (osds, fsid, map) = (bench.osds, bench.cluster.fsid, bench.cluster.osdmap());
    let (paxos, epoch) = (header(&map), map.epoch);
    let report = |target: u32, flags: u8| MOSDFailure {
        paxos,
        fsid,
        target: osd(target),
        target_addrs: addrs(9, target),
        epoch,
        flags: FailureFlags(FailureFlags::FAILED.0 | flags),
        failed_for_secs: 12,
    };
    let (tenth, reporters) = (osds / 10, osds / 2..osds);
    for (number, reporter) in (0..bench.scaled(45_000)).zip(reporters.clone().cycle()) {
        bench.cluster.send(reporter, report(number / 45 % tenth, 0))?;
    }
    bench.cluster.run(10)?;
    bench.finish("MOSDFailure")?;
    bench.messages("MOSDFailure, immediate", reporters, 1000, |n| {
        report(tenth + n, FailureFlags::IMMEDIATE.0)
    })?;
    let down = |id| MOSDMarkMeDown {
        paxos,
        fsid,
        target: osd(id),
        target_addrs: addrs(9, id),
        epoch,
        ..Default::default()
    };
    bench.messages("MOSDMarkMeDown", 2 * tenth..osds, 1000, |n| down(2 * tenth + n))?;
    bench.messages("MOSDMarkMeDead", 0..osds, 3000, |id| MOSDMarkMeDead {
        paxos,
        fsid,
        target: osd(id),
        epoch,
    })?;
    anyhow::ensure!(!bench.cluster.osdmap().is_up(osd(0)), "the reported OSDs are still up");
    let timeout =
        json!({"prefix": "config set", "who": "mon", "name": "mon_osd_report_timeout", "value": "1"});
    bench.cluster.command(osds, &timeout, "")?;
    bench.finish("all OSDs time out")
}

pub(super) fn managers(bench: &mut Bench) -> Result<()> {
    let (fsid, clients) = (bench.cluster.fsid, bench.clients());
    let module = |n| ModuleInfo { name: format!("module{n}"), error: "e".repeat(1000), ..Default::default() };
    let beacon = |n: u32| MMgrBeacon {
        gid: u64::from(1 + n % 10),
        name: format!("mgr{}", n % 10),
        fsid,
        available_modules: (0..100).map(module).collect(),
        ..Default::default()
    };
    bench.messages("MMgrBeacon", clients.clone(), 500, beacon)?;
    let (mut services, mut digest) = (ServiceMap { epoch: 2, ..Default::default() }, PgMapDigest::default());
    let daemon = ServiceDaemon { metadata: metadata(20), ..Default::default() };
    let daemons = (0..bench.scaled(5000)).map(|n| (n.to_string(), daemon.clone()));
    services.services.entry("rgw".into()).or_default().daemons = daemons.collect();
    digest.osd_last_seq = vec![0; bench.osds as usize];
    let mut report =
        MMonMgrReport { service_map: services.to_bytes(), digest: digest.to_bytes(), ..Default::default() };
    for number in 0..bench.scaled(1000) {
        report.health_checks.add(&format!("CHECK_{number}"), Severity::Warning, "summary").detail =
            vec!["d".repeat(60); 10];
    }
    bench.messages("MMonMgrReport", clients, 10, |_| report.clone())
}

/// Each gateway has 128 subsystems of 32 namespaces, and every beacon changes them.
pub(super) fn gateways(bench: &mut Bench) -> Result<()> {
    let create =
        |n: u32| json!({"prefix": "nvme-gw create", "id": (n % 16).to_string(), "pool": "p", "group": "g"});
    bench.commands("nvme-gw create", 1000, create)?;
    let subsystem = |n: u32, nqn: u32| Subsystem {
        nqn: format!("nqn.2016-06.io.spdk:cnode{nqn}"),
        listeners: vec![Listener::default()],
        namespaces: vec![Namespace { ana_number: 1 + nqn % 16, client: format!("192.0.2.1:0/{n}") }; 32],
        ..Default::default()
    };
    let beacon = |n: u32| MNVMeofGwBeacon {
        id: (n % 16).to_string(),
        group: GroupKey { pool: "p".into(), name: "g".into() },
        subsystems: (0..128).map(|nqn| subsystem(n, nqn)).collect(),
        availability: Availability::Available,
        ..Default::default()
    };
    bench.messages("MNVMeofGwBeacon", bench.clients(), 100, beacon)
}

pub(super) fn file_systems(bench: &mut Bench) -> Result<()> {
    let (fsid, clients) = (bench.cluster.fsid, bench.clients());
    let beacon = |n: u32| MMDSBeacon {
        paxos: Default::default(),
        fsid,
        gid: Gid(u64::from(1 + n % 500)),
        state: MdsState::BOOT,
        seq: n.into(),
        name: format!("mds{}", n % 500),
        compat: Default::default(),
        health: Default::default(),
        metadata: metadata(20),
        features: Features::all(RELEASE).0,
        join_fs: String::new(),
    };
    bench.messages("MMDSBeacon", clients.clone(), 10_000, beacon)?;
    let targets = |n: u32| MMDSLoadTargets {
        paxos: Default::default(),
        gid: Gid(u64::from(1 + n % 500)),
        targets: [0].into(),
    };
    bench.messages("MMDSLoadTargets", clients, 10_000, targets)
}

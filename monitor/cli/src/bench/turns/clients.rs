//! The cases for the cluster log, commands, queries and subscriptions.

use anyhow::Result;
use mon_types::entity::{EntityInstanceName, EntityName};
use mon_types::id::Version;
use mon_types::log::{LogEntry, Priority};
use mon_types::message::{
    MAuth, MCommand, MGetConfig, MGetPoolStats, MLog, MMonGetMap, MMonGetOSDMap, MMonGetPurgedSnaps,
    MMonGetVersion, MMonSubscribe, MPing, MStatfs, SubscribeItem,
};
use mon_types::time::UTime;
use serde_json::json;

use super::Bench;
use super::cluster::{addrs, key};

fn subscription(name: &str, start: u64) -> MMonSubscribe {
    MMonSubscribe {
        what: [(name.into(), SubscribeItem { start: Version(start), flags: 0 })].into(),
        ..Default::default()
    }
}

pub(super) fn log(bench: &mut Bench) -> Result<()> {
    let (fsid, clients) = (bench.cluster.fsid, bench.clients());
    let log = |sender: u32, count: u32, bytes: usize| {
        let entry = |seq: u32| LogEntry {
            name: EntityName::mon(),
            rank: EntityInstanceName { kind: 4, number: sender.into() },
            addrs: addrs(9, sender),
            stamp: UTime { sec: count, nsec: seq },
            seq: seq.into(),
            priority: Priority::WARN,
            message: "m".repeat(bytes),
            channel: "cluster".into(),
            tail: Default::default(),
        };
        MLog { fsid, entries: (0..count).map(entry).collect(), ..MLog::default() }
    };
    let longest = bench.scaled(2000);
    bench.messages("MLog of 128 MB", clients.start + 1..clients.end, 1, |n| log(n, longest, 64 << 10))?;
    bench.messages("MLog of 1 entry", clients.clone(), 40_000, |n| log(n, 1, 130))?;
    bench.messages("MLog of 1,000 entries", clients.clone(), 300, |n| log(n, 1000, 130))?;
    bench.commands(
        "log last",
        10,
        |_| json!({"prefix": "log last", "num": 99_999, "channel": "*", "format": "xml"}),
    )?;
    bench.messages("subscription to the whole log", clients, 4, |_| subscription("log-info", 1))
}

pub(super) fn stores(bench: &mut Bench) -> Result<()> {
    let set =
        |key: String, bytes: usize| json!({"prefix": "config-key set", "key": key, "val": "v".repeat(bytes)});
    bench.commands("config-key set", 45_000, |n| set(format!("small/{n}"), 64))?;
    bench.commands("config-key set of 64 KiB", 2000, |n| set(format!("large/{n}"), 64 << 10))?;
    for prefix in ["config-key dump", "config-key ls"] {
        bench.commands(prefix, 2, |_| json!({"prefix": prefix}))?;
    }
    bench.messages("subscription to all keys", bench.clients(), 2, |_| subscription("kv:", 0))?;
    bench.commands(
        "config-key rm",
        20_000,
        |n| json!({"prefix": "config-key rm", "key": format!("small/{n}")}),
    )?;

    let conf = (0..bench.osds).map(|id| format!("[osd.{id}]\ndebug_osd = 1\n"));
    bench.import("config assimilate-conf", conf.collect::<String>())?;
    bench.messages("subscription to config", 0..2 * bench.osds, 20_000, |_| subscription("config", 0))?;
    let set = |n| json!({"prefix": "config set", "who": "global", "name": "osd_max_backfills", "value": format!("{n}")});
    bench.commands("config set", 2000, set)?;
    for prefix in ["config dump", "config log"] {
        bench.commands(prefix, 10, |_| json!({"prefix": prefix}))?;
    }

    let key = key().to_base64();
    let entity = |n| {
        format!(
            "[client.{n}]\nkey = {}\ncaps mon = \"profile rbd\"\ncaps osd = \"profile rbd pool=volumes, profile rbd pool=images\"\n",
            key.as_str()
        )
    };
    bench.import("auth import", (0..bench.scaled(55_000)).map(entity).collect::<String>())?;
    let create = |n| json!({"prefix": "auth get-or-create", "entity": format!("client.n{n}"), "caps": ["mon", "allow r"]});
    bench.commands("auth get-or-create", 20_000, create)?;
    bench.commands("auth ls", 2, |_| json!({"prefix": "auth ls"}))
}

pub(super) fn queries(bench: &mut Bench) -> Result<()> {
    let (fsid, clients, epoch) = (bench.cluster.fsid, bench.clients(), bench.cluster.osdmap().epoch);
    for prefix in
        ["status", "health", "df", "osd stat", "config ls", "mgr dump", "fs dump", "osd blocklist ls"]
    {
        bench.commands(prefix, 300, |_| json!({"prefix": prefix, "format": "json"}))?;
    }
    for prefix in [
        "osd dump",
        "osd tree",
        "osd metadata",
        "osd getmap",
        "osd getcrushmap",
        "osd crush tree",
        "versions",
        "node ls",
        "service dump",
        "report",
    ] {
        bench.commands(prefix, 2, |_| json!({"prefix": prefix, "format": "json"}))?;
    }
    for topic in ["monmap", "mgrmap", "fsmap"] {
        bench.messages(&format!("subscription to {topic}"), clients.clone(), 10_000, |_| {
            subscription(topic, 0)
        })?;
    }
    for topic in ["mgrdigest", "servicemap"] {
        bench
            .messages(&format!("subscription to {topic}"), clients.clone(), 20, |_| subscription(topic, 0))?;
    }
    bench.messages("subscription to old OSD maps", clients.clone(), 100, |_| subscription("osdmap", 1))?;
    bench.messages("subscription to osdmap", clients.clone(), 10_000, |_| subscription("osdmap", 0))?;
    let maps = MMonGetOSDMap { full_first: 1, full_last: epoch.0, ..Default::default() };
    bench.messages("MMonGetOSDMap", clients.clone(), 100, |_| maps.clone())?;
    let snaps = MMonGetPurgedSnaps { last: epoch, ..Default::default() };
    bench.messages("MMonGetPurgedSnaps", clients.clone(), 10_000, |_| snaps.clone())?;
    let version = MMonGetVersion { handle: 1, what: "osdmap".into() };
    bench.messages("MMonGetVersion", clients.clone(), 40_000, |_| version.clone())?;
    bench.messages("MMonGetMap", clients.clone(), 40_000, |_| MMonGetMap {})?;
    bench.messages("MStatfs", clients.clone(), 40_000, |_| MStatfs { fsid, ..Default::default() })?;
    let stats = MGetPoolStats { fsid, pools: vec!["data".into(); 10], ..Default::default() };
    bench.messages("MGetPoolStats", clients.clone(), 40_000, |_| stats.clone())?;
    let config = MGetConfig { name: "osd.1".parse()?, host: "host0".into(), device_class: String::new() };
    bench.messages("MGetConfig", clients.clone(), 40_000, |_| config.clone())?;
    bench.messages("MAuth", clients.clone(), 10_000, |_| MAuth::default())?;
    bench.messages("MPing", clients.clone(), 100, |_| MPing::default())?;
    let tell = MCommand { fsid, cmd: vec![json!({"prefix": "sessions"}).to_string()], ..Default::default() };
    bench.messages("tell sessions", clients, 2, |_| tell.clone())
}

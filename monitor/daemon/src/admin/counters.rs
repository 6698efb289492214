//! Perf counters, for `perf dump` and for the manager. Those that ceph-mon has keep its names, nicks and priorities.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mon_core::status::Status;
use serde_json::{Map, Value, json};

use crate::net::Counts;

/// State that counters are read from.
#[derive(Default)]
pub struct Readings {
    pub status: Arc<Status>,
    pub connections: Counts,
    /// From a proposal to its commit, on the leader.
    pub commit: Average,
    /// Synchronous writes to the store.
    pub sync: Average,
}

/// A sum of durations and their number.
#[derive(Debug, Clone, Copy, Default)]
pub struct Average {
    pub nanoseconds: u64,
    pub count: u64,
}

/// Counter types. The values are Ceph's type bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Gauge = 2,
    Latency = 5,
    Monotonic = 10,
}

/// Counter units. The values are Ceph's `unit_t`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Bytes = 0,
    None = 1,
}

#[derive(Debug, Clone)]
pub(crate) struct Counter {
    pub logger: &'static str,
    pub name: &'static str,
    pub help: &'static str,
    pub kind: Kind,
    pub unit: Unit,
    /// The column's name in `ceph daemonperf`.
    pub nick: &'static str,
    pub priority: u8,
    /// Nanoseconds for a latency.
    pub value: u64,
    /// The number of samples of a latency.
    pub count: u64,
}

/// Ceph's priorities. The manager and ceph-exporter take `USEFUL` and above, `ceph daemonperf` shows `INTERESTING`.
const DEBUG_ONLY: u8 = 0;
const USEFUL: u8 = 5;
const INTERESTING: u8 = 8;

impl Counter {
    pub(crate) fn path(&self) -> String {
        format!("{}.{}", self.logger, self.name)
    }

    pub(crate) fn dump(&self) -> Value {
        if self.kind != Kind::Latency {
            return json!(self.value);
        }
        let seconds = |nanoseconds| Duration::from_nanos(nanoseconds).as_secs_f64();
        let mean = self.value.checked_div(self.count).unwrap_or(0);
        json!({ "avgcount": self.count, "sum": seconds(self.value), "avgtime": seconds(mean) })
    }

    pub(crate) fn schema(&self) -> Value {
        json!({
            "type": self.kind as u8,
            "metric_type": if self.kind == Kind::Monotonic { "counter" } else { "gauge" },
            "value_type": if self.kind == Kind::Latency { "real-integer-pair" } else { "integer" },
            "description": self.help,
            "nick": self.nick,
            "priority": self.priority,
            "units": if self.unit == Unit::Bytes { "bytes" } else { "none" },
        })
    }

    fn with_nick(self, nick: &'static str, priority: u8) -> Self {
        Self { nick, priority, ..self }
    }
}

/// The counters, relative to the last `perf reset`.
#[derive(Default)]
pub(crate) struct Counters {
    /// Value and count at the last reset, by path.
    resets: BTreeMap<String, (u64, u64)>,
}

impl Counters {
    pub(crate) fn read(&self, readings: &Readings) -> Vec<Counter> {
        let mut all = since_start(readings);
        for counter in &mut all {
            let (value, count) = self.resets.get(&counter.path()).copied().unwrap_or_default();
            counter.value = counter.value.saturating_sub(value);
            counter.count = counter.count.saturating_sub(count);
        }
        all
    }

    /// Zeroes the counters of one logger, or of `all`, except gauges. Returns whether the logger exists.
    pub(crate) fn reset(&mut self, readings: &Readings, logger: &str) -> bool {
        let mut chosen = since_start(readings);
        chosen.retain(|counter| logger == "all" || counter.logger == logger);
        let growing = chosen.iter().filter(|counter| counter.kind != Kind::Gauge);
        self.resets.extend(growing.map(|counter| (counter.path(), (counter.value, counter.count))));
        !chosen.is_empty()
    }
}

fn since_start(readings: &Readings) -> Vec<Counter> {
    let Readings { status, connections, commit, sync } = readings;
    let new = |kind, logger, name, help, value| Counter {
        logger,
        name,
        help,
        kind,
        unit: Unit::None,
        nick: "",
        priority: USEFUL,
        value,
        count: 0,
    };
    let gauge = |logger, name, help, value| new(Kind::Gauge, logger, name, help, value);
    let size =
        |logger, name, help, size: usize| gauge(logger, name, help, u64::try_from(size).unwrap_or(u64::MAX));
    let count = |logger, name, source: &str, help| {
        new(Kind::Monotonic, logger, name, help, status.counters.get(source).copied().unwrap_or(0))
    };
    let latency = |logger, name, help, of: &Average| Counter {
        count: of.count,
        ..new(Kind::Latency, logger, name, help, of.nanoseconds)
    };
    let (paxos, disk) = (&status.paxos, &status.disk);
    let mut all = cluster(status);
    all.extend([
        size("messenger", "connections_clients", "authenticated clients", connections.clients),
        size("messenger", "connections_peers", "other monitors", connections.peers),
        size("messenger", "connections_unauthenticated", "not authenticated yet", connections.handshakes),
        gauge("mon", "num_sessions", "open client sessions", status.sessions).with_nick("sess", USEFUL),
        count("mon", "session_add", "session_add", "client sessions opened").with_nick("sadd", INTERESTING),
        count("mon", "session_rm", "session_rm", "client sessions closed").with_nick("srm", INTERESTING),
        count("mon", "session_trim", "session_trim", "client sessions that timed out")
            .with_nick("strm", USEFUL),
        count("mon", "num_elections", "election_call", "elections participated in").with_nick("ecnt", USEFUL),
        count("mon", "election_call", "election_call", "elections participated in")
            .with_nick("estt", INTERESTING),
        count("mon", "election_win", "election_win", "elections won").with_nick("ewon", INTERESTING),
        count("mon", "election_lose", "election_lose", "elections lost").with_nick("elst", INTERESTING),
        count("paxos", "start_leader", "election_win", "terms as the leader"),
        count("paxos", "start_peon", "election_lose", "terms as a peon"),
        gauge("paxos", "first_committed", "oldest retained Paxos version", paxos.first_committed.0),
        new(
            Kind::Monotonic,
            "paxos",
            "commit",
            "Paxos commits since the cluster was created",
            paxos.last_committed.0,
        )
        .with_nick("cmt", USEFUL),
        latency("paxos", "commit_latency", "latency from proposal to commit, on the leader", commit)
            .with_nick("clat", USEFUL),
        latency("rocksdb", "submit_sync_latency", "latency of synchronous writes", sync),
        gauge("store", "bytes", "store size in bytes", disk.bytes_store),
        gauge("store", "disk_bytes_available", "free bytes on the store's file system", disk.bytes_available),
        gauge("store", "disk_bytes_total", "total bytes of the store's file system", disk.bytes_total),
    ]);
    all
}

/// Returns the `cluster` counters in ceph-mon's order (`Monitor::preinit`).
fn cluster(status: &Status) -> Vec<Counter> {
    let gauge = |name, help, value: u64| Counter {
        logger: "cluster",
        name,
        help,
        kind: Kind::Gauge,
        unit: Unit::None,
        nick: "",
        priority: DEBUG_ONLY,
        value,
        count: 0,
    };
    let bytes = |name, help, value| Counter { unit: Unit::Bytes, ..gauge(name, help, value) };
    let voters = status.members.iter().filter(|member| member.rank.is_some()).count();
    let (osds, pgmap) = (&status.overview.osds, &status.pgmap);
    vec![
        gauge("num_mon", "monitors in the monmap", voters as u64),
        gauge("num_mon_quorum", "monitors in quorum", status.quorum.len() as u64),
        gauge("num_osd", "OSDs in the OSD map", u64::from(osds.total)),
        gauge("num_osd_up", "OSDs marked up", u64::from(osds.up)),
        gauge("num_osd_in", "OSDs marked in", u64::from(osds.in_count)),
        gauge("osd_epoch", "the OSD map's epoch", u64::from(status.overview.osdmap_epoch.0)),
        bytes("osd_bytes", "raw bytes of all OSDs", pgmap.bytes_total),
        bytes("osd_bytes_used", "used raw bytes of all OSDs", pgmap.bytes_used),
        bytes("osd_bytes_avail", "free raw bytes of all OSDs", pgmap.bytes_available),
        gauge("num_pool", "pools that the manager reported", pgmap.pools),
        gauge("num_pg", "PGs of all pools", pgmap.pgs),
        gauge("num_pg_active_clean", "PGs that are active and clean", pgmap.pgs_active_clean),
        gauge("num_pg_active", "PGs that are active", pgmap.pgs_active),
        gauge("num_pg_peering", "PGs that are peering", pgmap.pgs_peering),
        gauge("num_object", "objects in all pools", pgmap.objects),
        gauge("num_object_degraded", "degraded object copies", pgmap.objects_degraded),
        gauge("num_object_misplaced", "misplaced object copies", pgmap.objects_misplaced),
        gauge("num_object_unfound", "objects that are unfound", pgmap.objects_unfound),
        bytes("num_bytes", "bytes of all objects, before replication", pgmap.bytes_data),
    ]
}

/// Groups counters by logger, and keeps their order, as ceph-mon does. Arguments may select one logger or one counter.
pub(crate) fn select(
    counters: &[Counter],
    arguments: &BTreeMap<String, Value>,
    show: fn(&Counter) -> Value,
) -> Value {
    let is = |argument: &str, name: &str| {
        arguments.get(argument).and_then(Value::as_str).is_none_or(|wanted| wanted == name)
    };
    let mut out: BTreeMap<&str, Map<String, Value>> = BTreeMap::new();
    for counter in
        counters.iter().filter(|counter| is("logger", counter.logger) && is("counter", counter.name))
    {
        out.entry(counter.logger).or_default().insert(counter.name.to_owned(), show(counter));
    }
    json!(out)
}

/// Formats counters in the layout for labelled counters. moncluster has no labels.
pub(crate) fn labelled(counters: &[Counter], show: fn(&Counter) -> Value) -> Value {
    let Value::Object(all) = select(counters, &BTreeMap::new(), show) else { return json!({}) };
    let wrapped =
        all.into_iter().map(|(logger, counters)| (logger, json!([{ "labels": {}, "counters": counters }])));
    Value::Object(wrapped.collect())
}

/// Like ceph-mon, this monitor has no histogram counters: each logger is empty.
pub(crate) fn histograms(counters: &[Counter], arguments: &BTreeMap<String, Value>) -> Value {
    let wanted = arguments.get("logger").and_then(Value::as_str);
    let loggers =
        counters.iter().map(|counter| counter.logger).filter(|logger| wanted.is_none_or(|it| it == *logger));
    Value::Object(loggers.map(|logger| (logger.to_owned(), json!({}))).collect())
}

#[cfg(test)]
mod tests {
    use mon_core::status::{Member, OsdCounts, Overview, PgMapTotals};
    use mon_types::id::{MapEpoch, Rank};

    use super::*;

    fn cluster_section(show: fn(&Counter) -> Value) -> Value {
        let member = |rank| Member { rank, ..Member::default() };
        let status = Status {
            members: vec![member(Some(Rank(0))), member(Some(Rank(1))), member(None)],
            quorum: vec!["a".into()],
            overview: Overview {
                osdmap_epoch: MapEpoch(77),
                osds: OsdCounts { total: 9, up: 7, in_count: 8 },
                ..Overview::default()
            },
            pgmap: PgMapTotals {
                bytes_total: 9000,
                bytes_used: 3000,
                bytes_available: 6000,
                pools: 3,
                pgs: 64,
                pgs_active_clean: 50,
                pgs_active: 55,
                pgs_peering: 6,
                objects: 100,
                objects_degraded: 20,
                objects_misplaced: 30,
                objects_unfound: 4,
                bytes_data: 1000,
            },
            ..Status::default()
        };
        let readings = Readings { status: Arc::new(status), ..Readings::default() };
        select(&Counters::default().read(&readings), &BTreeMap::new(), show)["cluster"].take()
    }

    #[test]
    fn cluster_counters_have_ceph_mons_names_and_order() {
        let wanted = json!({
            "num_mon": 2,
            "num_mon_quorum": 1,
            "num_osd": 9,
            "num_osd_up": 7,
            "num_osd_in": 8,
            "osd_epoch": 77,
            "osd_bytes": 9000,
            "osd_bytes_used": 3000,
            "osd_bytes_avail": 6000,
            "num_pool": 3,
            "num_pg": 64,
            "num_pg_active_clean": 50,
            "num_pg_active": 55,
            "num_pg_peering": 6,
            "num_object": 100,
            "num_object_degraded": 20,
            "num_object_misplaced": 30,
            "num_object_unfound": 4,
            "num_bytes": 1000,
        });
        // JSON objects compare equal in any order, their texts do not.
        assert_eq!(cluster_section(Counter::dump).to_string(), wanted.to_string());
    }

    #[test]
    fn cluster_counters_have_ceph_mons_schema() {
        let section = cluster_section(Counter::schema);
        let mut in_bytes = Vec::new();
        for (name, schema) in section.as_object().unwrap() {
            assert_eq!([&schema["type"], &schema["priority"]], [2, 0], "{name}");
            if schema["units"] != "none" {
                assert_eq!(schema["units"], "bytes", "{name}");
                in_bytes.push(name.as_str());
            }
        }
        assert_eq!(in_bytes, ["osd_bytes", "osd_bytes_used", "osd_bytes_avail", "num_bytes"]);
    }
}

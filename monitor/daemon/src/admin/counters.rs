//! Perf counters, for `perf dump` and for the manager. Those that ceph-mon has keep its names, nicks and priorities.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mon_core::status::Status;
use serde_json::{Value, json};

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

#[derive(Debug, Clone)]
pub(crate) struct Counter {
    pub logger: &'static str,
    pub name: &'static str,
    pub help: &'static str,
    pub kind: Kind,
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
            "units": "none",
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
    let voters = status.members.iter().filter(|member| member.rank.is_some()).count();
    let (paxos, disk) = (&status.paxos, &status.disk);
    vec![
        size("cluster", "num_mon", "monitors in the monmap", voters).with_nick("", DEBUG_ONLY),
        size("cluster", "num_mon_quorum", "monitors in quorum", status.quorum.len())
            .with_nick("", DEBUG_ONLY),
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
    ]
}

/// Groups counters by logger and name. Arguments may select one logger or one counter.
pub(crate) fn select(
    counters: &[Counter],
    arguments: &BTreeMap<String, Value>,
    show: fn(&Counter) -> Value,
) -> Value {
    let is = |argument: &str, name: &str| {
        arguments.get(argument).and_then(Value::as_str).is_none_or(|wanted| wanted == name)
    };
    let mut out: BTreeMap<&str, BTreeMap<&str, Value>> = BTreeMap::new();
    for counter in
        counters.iter().filter(|counter| is("logger", counter.logger) && is("counter", counter.name))
    {
        out.entry(counter.logger).or_default().insert(counter.name, show(counter));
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

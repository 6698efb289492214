//! `/metrics`, in the OpenMetrics text format.
//!
//! There are two families: `moncluster_*`, which is complete and has units, and the names that the ceph-mixin
//! dashboards and alerts use (`ceph_mon_*`, `ceph_health_*`), as far as a monitor knows them. ceph-mgr exports
//! counters without the `_total` suffix that OpenMetrics requires, so counters under its names have the type
//! `unknown`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use mon_core::consensus::Role;
use mon_core::status::Status;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric, text::encode};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};

use super::AppState;
use crate::admin::counters::Average;

/// Metrics that are recorded as events happen. All others are read from the status at scrape time.
#[derive(Debug)]
pub struct Metrics {
    /// Latency from submitting a write to the store until it is durable.
    fsync: Histogram,
    /// Latency from the arrival of a client's command to its reply.
    command: Histogram,
    /// Latency from a proposal to its commit, on the leader.
    commit: Histogram,
    /// Time that the core spends on one event.
    turn: Histogram,
    /// The longest of those times, in seconds.
    turn_max: Gauge<f64, AtomicU64>,
    /// Expiry of the endpoint's certificate in Unix seconds; 0 without a certificate.
    certificate: Gauge,
    /// `commit` and `fsync` again, for the perf counters, because a histogram cannot be read back.
    commit_total: Total,
    fsync_total: Total,
}

#[derive(Debug, Default)]
struct Total {
    nanoseconds: AtomicU64,
    count: AtomicU64,
}

impl Total {
    fn add(&self, took: Duration) {
        self.nanoseconds.fetch_add(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
        self.count.fetch_add(1, Ordering::Relaxed);
    }

    fn average(&self) -> Average {
        Average {
            nanoseconds: self.nanoseconds.load(Ordering::Relaxed),
            count: self.count.load(Ordering::Relaxed),
        }
    }
}

impl Default for Metrics {
    /// Buckets from 0.1 ms to 13 s, each twice the one before.
    fn default() -> Self {
        let histogram = || Histogram::new(exponential_buckets(0.0001, 2.0, 18));
        Self {
            fsync: histogram(),
            command: histogram(),
            commit: histogram(),
            turn: histogram(),
            turn_max: Gauge::default(),
            certificate: Gauge::default(),
            commit_total: Total::default(),
            fsync_total: Total::default(),
        }
    }
}

impl Metrics {
    /// Records the latency of a synced write.
    pub fn observe_fsync(&self, took: Duration) {
        self.fsync.observe(took.as_secs_f64());
        self.fsync_total.add(took);
    }

    /// Records the latency of a client's command, from arrival to reply.
    pub fn observe_command(&self, took: Duration) {
        self.command.observe(took.as_secs_f64());
    }

    /// Records the latency from a proposal to its commit.
    pub fn observe_commit(&self, took: Duration) {
        self.commit.observe(took.as_secs_f64());
        self.commit_total.add(took);
    }

    /// Returns the latency totals of commits and of synced writes.
    pub fn averages(&self) -> (Average, Average) {
        (self.commit_total.average(), self.fsync_total.average())
    }

    /// Records the time that the core spent on one event.
    pub fn observe_turn(&self, took: Duration) {
        self.turn.observe(took.as_secs_f64());
        self.turn_max.set(self.turn_max.get().max(took.as_secs_f64()));
    }

    /// Sets the expiry time of the endpoint's certificate.
    pub(super) fn set_certificate_expiry(&self, end: Option<i64>) {
        self.certificate.set(end.unwrap_or(0));
    }

    /// Renders all metrics as text.
    pub fn render(&self, status: &Status) -> String {
        self.render_with(Registry::default(), status)
    }

    fn render_with(&self, mut registry: Registry, status: &Status) -> String {
        let seconds = Unit::Seconds;
        registry.register_with_unit(
            "moncluster_turn",
            "Time the event loop spends on one event, during which all others wait",
            seconds.clone(),
            self.turn.clone(),
        );
        registry.register_with_unit(
            "moncluster_turn_max",
            "Longest time the event loop has spent on one event since the monitor started",
            seconds.clone(),
            self.turn_max.clone(),
        );
        registry.register_with_unit(
            "moncluster_store_sync",
            "Time until a synced write is durable",
            seconds.clone(),
            self.fsync.clone(),
        );
        registry.register_with_unit(
            "moncluster_command",
            "Time from a client's command to its reply",
            seconds.clone(),
            self.command.clone(),
        );
        registry.register_with_unit(
            "moncluster_commit",
            "Time from a proposal to its commit, on the leader",
            seconds,
            self.commit.clone(),
        );
        if self.certificate.get() != 0 {
            registry.register(
                "moncluster_certificate_expiry_timestamp_seconds",
                "Expiry time of this endpoint's certificate",
                self.certificate.clone(),
            );
        }
        registry.register_collector(Box::new(Snapshot(status.clone())));
        let mut text = String::new();
        match encode(&mut text, &registry) {
            Ok(()) => text,
            // Writing to a string cannot fail. If one metric fails to encode, the others are lost too.
            Err(error) => format!("# {error}\n# EOF\n"),
        }
    }
}

/// Handles a scrape.
pub(super) async fn scrape(State(state): State<AppState>) -> Response {
    let mut registry = Registry::default();
    if let Some(backups) = &state.backups {
        backups.record.view().register(&mut registry);
    }
    let text = state.metrics.render_with(registry, &state.core.status());
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], text).into_response()
}

/// Exports a status snapshot as metrics.
#[derive(Debug)]
struct Snapshot(Status);

#[derive(Debug, Clone, Hash, PartialEq, Eq, EncodeLabelSet)]
struct DaemonLabel {
    ceph_daemon: String,
}

#[derive(Debug, Clone, Hash, PartialEq, Eq, EncodeLabelSet)]
struct Metadata {
    ceph_daemon: String,
    public_addr: String,
    rank: String,
    ceph_version: String,
}

#[derive(Debug, Clone, Hash, PartialEq, Eq, EncodeLabelSet)]
struct Check {
    name: String,
    severity: &'static str,
}

#[derive(Debug, Clone, Hash, PartialEq, Eq, EncodeLabelSet)]
struct StateLabel {
    state: &'static str,
}

impl Collector for Snapshot {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let status = &self.0;
        let mut out = MetricWriter { encoder: &mut encoder };
        out.gauge(
            "moncluster_ready",
            "Whether the monitor is in quorum and serving",
            u64::from(status.ready),
        )?;
        out.gauge("moncluster_quorum_size", "Monitors in quorum", status.quorum.len() as u64)?;
        let voters = status.members.iter().filter(|member| member.rank.is_some()).count();
        out.gauge("moncluster_voters", "Monitors in the monmap", voters as u64)?;
        out.gauge("moncluster_learners", "Learners", (status.members.len() - voters) as u64)?;
        out.gauge("moncluster_election_epoch", "Election epoch", status.election_epoch.0.into())?;
        out.gauge("moncluster_monmap_epoch", "Monmap epoch", status.monmap_epoch.0.into())?;
        out.gauge(
            "moncluster_paxos_first_committed",
            "Oldest retained Paxos version",
            status.paxos.first_committed.0,
        )?;
        out.gauge(
            "moncluster_paxos_last_committed",
            "Newest committed Paxos version",
            status.paxos.last_committed.0,
        )?;
        out.gauge("moncluster_sessions", "Open client sessions", status.sessions)?;
        out.gauge("moncluster_sessions_msgr1", "Open client sessions over msgr1", status.sessions_msgr1)?;
        out.gauge("moncluster_store_size_bytes", "Size of the store", status.disk.bytes_store)?;
        out.gauge("moncluster_disk_size_bytes", "Size of the store's file system", status.disk.bytes_total)?;
        out.gauge(
            "moncluster_disk_available_bytes",
            "Free space for the store",
            status.disk.bytes_available,
        )?;
        let state = StateLabel { state: status.state.as_str() };
        out.family("moncluster_state", "State of the monitor", MetricType::Gauge, &[(state, 1)])?;
        for (name, count) in &status.counters {
            out.counter(&format!("moncluster_{name}"), "Count since the process started", *count)?;
        }

        // Only the leader exports cluster-wide metrics, as ceph-mgr would, because alerts count and join these
        // series.
        if status.state == Role::Leader {
            encode_cluster_metrics(status, &mut out)?;
        }
        let own = || DaemonLabel { ceph_daemon: format!("mon.{}", status.name) };
        out.family("ceph_mon_num_sessions", "Open sessions", MetricType::Gauge, &[(own(), status.sessions)])?;
        out.family(
            "ceph_mon_election_epoch",
            "Election epoch",
            MetricType::Gauge,
            &[(own(), status.election_epoch.0.into())],
        )?;
        let commits = [(own(), status.paxos.last_committed.0)];
        out.family("ceph_paxos_commit", "Same as the ceph-mon perf counter", MetricType::Unknown, &commits)?;
        for (ceph_name, counter) in [
            ("ceph_mon_num_elections", "election_call"),
            ("ceph_mon_election_win", "election_win"),
            ("ceph_mon_election_lose", "election_lose"),
        ] {
            let count = status.counters.get(counter).copied().unwrap_or(0);
            out.family(
                ceph_name,
                "Same as the ceph-mon perf counter",
                MetricType::Unknown,
                &[(own(), count)],
            )?;
        }
        Ok(())
    }
}

/// Encodes the cluster-wide metrics that ceph-mgr exports.
fn encode_cluster_metrics(status: &Status, out: &mut MetricWriter<'_, '_>) -> std::fmt::Result {
    let in_quorum: Vec<_> = status
        .members
        .iter()
        .filter(|member| member.rank.is_some())
        .map(|member| {
            (DaemonLabel { ceph_daemon: format!("mon.{}", member.name) }, u64::from(member.in_quorum))
        })
        .collect();
    out.family("ceph_mon_quorum_status", "Monitors in quorum", MetricType::Gauge, &in_quorum)?;
    let metadata: Vec<_> = status
        .members
        .iter()
        .filter_map(|member| {
            let labels = Metadata {
                ceph_daemon: format!("mon.{}", member.name),
                public_addr: member.addrs.clone(),
                rank: member.rank?.to_string(),
                ceph_version: format!("moncluster {} release {}", env!("CARGO_PKG_VERSION"), status.release),
            };
            Some((labels, 1))
        })
        .collect();
    out.family("ceph_mon_metadata", "Monitor metadata", MetricType::Gauge, &metadata)?;
    let health = match status.health.status.as_str() {
        "HEALTH_OK" => 0,
        "HEALTH_WARN" => 1,
        _ => 2,
    };
    out.gauge("ceph_health_status", "0 ok, 1 warning, 2 error", health)?;
    let checks: Vec<_> = (status.health.severities.iter())
        .map(|(name, severity)| (Check { name: name.clone(), severity }, 1))
        .collect();
    out.family("ceph_health_detail", "Failing health checks", MetricType::Gauge, &checks)
}

struct MetricWriter<'a, 'e> {
    encoder: &'a mut DescriptorEncoder<'e>,
}

impl MetricWriter<'_, '_> {
    fn gauge(&mut self, name: &str, help: &str, value: u64) -> std::fmt::Result {
        let value = ConstGauge::<u64>::new(value);
        value.encode(self.encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) -> std::fmt::Result {
        let value = ConstCounter::<u64>::new(value);
        value.encode(self.encoder.encode_descriptor(name, help, None, MetricType::Counter)?)
    }

    fn family<L: EncodeLabelSet>(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        values: &[(L, u64)],
    ) -> std::fmt::Result {
        let mut family = self.encoder.encode_descriptor(name, help, None, kind)?;
        for (labels, value) in values {
            let encoder = family.encode_family(labels)?;
            ConstGauge::<u64>::new(*value).encode(encoder)?;
        }
        Ok(())
    }
}

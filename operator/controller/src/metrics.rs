//! OpenMetrics metrics of the operator and its clusters.

mod clusters;
mod storages;

use std::sync::Arc;
use std::time::Duration;

use kube::api::ObjectMeta;
use moncluster_api::storage::{CephStorageSpec, CephStorageStatus};
use moncluster_api::{FinishedOperation, MonClusterStatus};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use self::clusters::Clusters;
use self::storages::Storages;
use crate::clock::Clock;
use crate::object_cache::Key;

pub struct Metrics {
    registry: Registry,
    leader: Gauge,
    synced: Gauge,
    ready: Gauge,
    undecodable: Family<Labels, Gauge>,
    reconcile_durations: Histogram,
    errors: Family<Labels, Counter>,
    operations: Family<Labels, Counter>,
    durations: Family<Labels, Histogram>,
    clusters: Arc<Clusters>,
    storages: Storages,
}

type Labels = Vec<(&'static str, String)>;

impl Metrics {
    pub fn new(clock: Clock) -> Self {
        let mut registry = Registry::default();
        let clusters = Arc::new(Clusters::new(clock));
        registry.register_collector(Box::new(ClusterCollector(clusters.clone())));
        let storages = Storages::default();
        registry.register_collector(Box::new(storages.clone()));
        let metrics = Self {
            leader: Gauge::default(),
            synced: Gauge::default(),
            ready: Gauge::default(),
            undecodable: Family::default(),
            reconcile_durations: Histogram::new(exponential_buckets(0.001, 4.0, 8)),
            errors: Family::default(),
            operations: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(exponential_buckets(1.0, 3.0, 8))),
            clusters,
            storages,
            registry: Registry::default(),
        };
        registry.register(
            "moncluster_operator_leader",
            "1 while this operator holds the lease",
            metrics.leader.clone(),
        );
        registry.register("moncluster_operator_synced", "1 while all watches work", metrics.synced.clone());
        registry.register(
            "moncluster_operator_ready",
            "1 while this operator reconciles, or stands by for another",
            metrics.ready.clone(),
        );
        registry.register(
            "moncluster_operator_invalid_object",
            "1 for each object that cannot be decoded",
            metrics.undecodable.clone(),
        );
        registry.register(
            "moncluster_operator_reconcile_seconds",
            "duration of reconciles",
            metrics.reconcile_durations.clone(),
        );
        registry.register(
            "moncluster_operator_reconcile_errors",
            "failed reconciles, by error",
            metrics.errors.clone(),
        );
        registry.register(
            "moncluster_cluster_operations",
            "finished operations, by type and result",
            metrics.operations.clone(),
        );
        registry.register(
            "moncluster_cluster_operation_duration_seconds",
            "duration of finished operations",
            metrics.durations.clone(),
        );
        Self { registry, ..metrics }
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        let _ = prometheus_client::encoding::text::encode(&mut text, &self.registry);
        text
    }

    /// Records whether this operator holds the lease.
    pub fn set_leader(&self, leads: bool) {
        self.leader.set(i64::from(leads));
    }

    /// Returns whether this operator reconciles, or stands by for another.
    pub fn is_ready(&self) -> bool {
        self.ready.get() == 1
    }

    pub(crate) fn set_ready(&self, is_ready: bool) {
        self.ready.set(i64::from(is_ready));
    }

    pub(crate) fn set_undecodable<'a>(&self, objects: impl Iterator<Item = (&'a str, &'a ObjectMeta)>) {
        self.undecodable.clear();
        for (kind, meta) in objects {
            let [namespace, name] = [&meta.namespace, &meta.name].map(|it| it.clone().unwrap_or_default());
            self.undecodable
                .get_or_create(&vec![("kind", kind.into()), ("namespace", namespace), ("name", name)])
                .set(1);
        }
    }

    pub(crate) fn set_synced(&self, synced: bool) {
        self.synced.set(i64::from(synced));
    }

    pub(crate) fn record_reconcile(&self, took: Duration) {
        self.reconcile_durations.observe(took.as_secs_f64());
    }

    pub(crate) fn record_error(&self, key: &Key, what: &str) {
        let mut labels = cluster_labels(key);
        labels.push(("error", what.to_owned()));
        self.errors.get_or_create(&labels).inc();
    }

    pub(crate) fn record_operation(&self, key: &Key, finished: &FinishedOperation) {
        let mut labels = cluster_labels(key);
        labels.push(("type", finished.kind.to_string()));
        // The cast is exact for any realistic duration.
        self.durations.get_or_create(&labels).observe(finished.duration_seconds as f64);
        labels.push(("result", finished.result.to_string()));
        self.operations.get_or_create(&labels).inc();
    }

    pub(crate) fn set_cluster_status(&self, key: &Key, status: &MonClusterStatus, replicas: u32) {
        self.clusters.set_status(key, status, replicas);
    }

    pub(crate) fn set_storage_status(&self, key: &Key, spec: &CephStorageSpec, status: &CephStorageStatus) {
        self.storages.set_status(key, spec, status);
    }

    pub(crate) fn remove_storage(&self, key: &Key) {
        self.storages.remove(key);
    }

    pub(crate) fn remove_cluster(&self, key: &Key) {
        self.clusters.remove(key);
    }
}

/// The collector that the registry owns.
#[derive(Debug)]
struct ClusterCollector(Arc<Clusters>);

impl Collector for ClusterCollector {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        self.0.encode(encoder)
    }
}

fn cluster_labels((namespace, name): &Key) -> Labels {
    vec![("namespace", namespace.clone()), ("cluster", name.clone())]
}

#[cfg(test)]
mod tests {
    use moncluster_api::{MemberName, MemberStatus};

    use super::*;

    #[test]
    fn cluster_metrics_are_added_and_removed() {
        let metrics = Metrics::new(Clock::System);
        let key = ("ceph".to_owned(), "main".to_owned());
        let mut status = MonClusterStatus::default();
        status.quorum.required = 2;
        status.members.push(MemberStatus {
            in_quorum: true,
            rank: Some(0),
            ..MemberStatus::new(MemberName::from_index(0))
        });
        metrics.set_cluster_status(&key, &status, 3);
        metrics.record_error(&key, "api");
        let text = metrics.text();
        for line in [
            "moncluster_cluster_quorum_required{namespace=\"ceph\",cluster=\"main\"} 2",
            "moncluster_cluster_member_in_quorum{namespace=\"ceph\",cluster=\"main\",member=\"a\"} 1",
            "moncluster_operator_reconcile_errors_total{namespace=\"ceph\",cluster=\"main\",error=\"api\"} 1",
        ] {
            assert!(text.lines().any(|it| it == line), "{line} in\n{text}");
        }
        metrics.remove_cluster(&key);
        assert!(!metrics.text().contains("moncluster_cluster_quorum_required{"));
    }
}

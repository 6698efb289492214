//! Per-cluster metrics, derived from the last planned status.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use moncluster_api::{ConditionStatus, MonClusterStatus};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;

use super::{Labels, cluster_labels};
use crate::clock::Clock;
use crate::object_cache::Key;

#[derive(Debug)]
pub(super) struct Clusters {
    clock: Clock,
    statuses: Mutex<BTreeMap<Key, (MonClusterStatus, u32)>>,
}

impl Clusters {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, statuses: Mutex::default() }
    }

    pub(super) fn set_status(&self, key: &Key, status: &MonClusterStatus, replicas: u32) {
        let mut shown = self.statuses.lock().unwrap_or_else(PoisonError::into_inner);
        shown.insert(key.clone(), (status.clone(), replicas));
    }

    pub(super) fn remove(&self, key: &Key) {
        self.statuses.lock().unwrap_or_else(PoisonError::into_inner).remove(key);
    }

    fn samples(&self) -> Samples {
        let mut samples = Samples::default();
        let now = self.clock.now().as_second();
        let shown = self.statuses.lock().unwrap_or_else(PoisonError::into_inner);
        for (key, (status, replicas)) in &*shown {
            let labels = cluster_labels(key);
            let with = |more: &[(&'static str, String)]| {
                let mut labels = labels.clone();
                labels.extend_from_slice(more);
                labels
            };
            let quorum = &status.quorum;
            samples.put("replicas", with(&[]), (*replicas).into());
            samples.put("hibernated", with(&[]), status.hibernated_since.is_some().into());
            if let Some(danger) = status.store_danger() {
                samples.put("store_in_danger", with(&[("reason", danger.reason.clone())]), 1);
            }
            // Alerts must not mistake a hibernated cluster for a lost quorum.
            if status.hibernated_since.is_some() {
                continue;
            }
            // Nine at most.
            samples.put("quorum_members", with(&[]), quorum.in_quorum.len() as i64);
            samples.put("quorum_size", with(&[]), quorum.size.into());
            samples.put("quorum_required", with(&[]), quorum.required.into());
            samples.put("fault_tolerance", with(&[]), quorum.fault_tolerance.into());
            samples.put("quorum_state", with(&[("state", quorum.state.to_string())]), 1);
            for member in &status.members {
                let labels = with(&[("member", member.name.to_string())]);
                // A learner is expected to be out of quorum.
                if member.rank.is_some() {
                    samples.put("member_in_quorum", labels.clone(), member.in_quorum.into());
                }
                if let Some(since) = member.out_since {
                    samples.put("member_out_seconds", labels, (now - since.unix_seconds()).max(0));
                }
            }
            if let Some(operation) = &status.operation {
                let labels =
                    with(&[("type", operation.kind.to_string()), ("step", operation.step.to_string())]);
                samples.put("operation_active", labels.clone(), 1);
                samples.put(
                    "operation_seconds",
                    labels,
                    (now - operation.started_time.unix_seconds()).max(0),
                );
            }
            if let Some(backup) = &status.backup {
                let since =
                    backup.last_success_time.or(backup.enabled_time).map_or(now, |it| it.unix_seconds());
                let interval = i64::try_from(backup.settings.interval.0.as_secs()).unwrap_or(i64::MAX);
                samples.put("backup_age_seconds", with(&[]), (now - since).max(0));
                samples.put("backup_interval_seconds", with(&[]), interval);
            }
            for condition in &status.conditions {
                let labels =
                    with(&[("condition", condition.kind.clone()), ("status", condition.status.to_string())]);
                samples.put("condition", labels, 1);
            }
            let healing = status.condition("Healing").filter(|it| it.status == ConditionStatus::False);
            if let Some(blocked) = healing {
                samples.put("healing_blocked", with(&[("reason", blocked.reason.clone())]), 1);
            }
        }
        samples
    }
}

#[derive(Default)]
struct Samples(BTreeMap<&'static str, Vec<(Labels, i64)>>);

impl Samples {
    fn put(&mut self, name: &'static str, labels: Labels, value: i64) {
        self.0.entry(name).or_default().push((labels, value));
    }
}

fn help(name: &str) -> &'static str {
    match name {
        "replicas" => "desired number of monitors: spec.replicas",
        "hibernated" => "1 while the monitors are stopped by spec.hibernate",
        "store_in_danger" => "1 while a running member is about to lose its store",
        "quorum_members" => "members in quorum",
        "quorum_size" => "voters in the monmap",
        "quorum_required" => "voters required for a quorum",
        "fault_tolerance" => "additional member failures that the quorum tolerates",
        "quorum_state" => "1 for the current state of the quorum",
        "member_in_quorum" => "whether a voter is in quorum",
        "member_out_seconds" => "seconds since a member left the quorum",
        "operation_active" => "1 for the operation in progress",
        "operation_seconds" => "seconds since the current operation started",
        "backup_age_seconds" => "seconds since the last successful backup, or since spec.backup was set",
        "backup_interval_seconds" => "spec.backup.interval; 0 without a schedule",
        "condition" => "1 for the current status of a condition",
        _ => "1 while healing is not possible or not allowed",
    }
}

impl Collector for Clusters {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        for (name, values) in self.samples().0 {
            let full = format!("moncluster_cluster_{name}");
            let mut family = encoder.encode_descriptor(&full, help(name), None, MetricType::Gauge)?;
            for (labels, value) in values {
                family.encode_family(&labels)?.encode_gauge(&value)?;
            }
        }
        Ok(())
    }
}

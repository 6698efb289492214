//! Metrics of each CephStorage, derived from the last planned status.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use moncluster_api::storage::{CephStorageSpec, CephStorageStatus, DaemonState, OsdState};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;

use super::Labels;
use crate::object_cache::Key;

const FAMILIES: [(&str, &str); 8] = [
    ("condition", "1 for the current status and reason of a condition"),
    ("health", "Ceph's health: 0 for HEALTH_OK, 1 for HEALTH_WARN, 2 for HEALTH_ERR"),
    ("osds_desired", "desired number of OSDs: spec.osds.count"),
    ("osd_state", "1 for the current state of an OSD"),
    ("daemon_up", "whether a manager or MDS is up"),
    ("pgs", "number of PGs: total, active and clean"),
    ("capacity_bytes", "raw capacity of all OSDs"),
    ("used_percent", "used raw capacity in percent"),
];

/// A family's name, the labels and the value.
type Sample = (&'static str, Labels, i64);

#[derive(Debug, Clone, Default)]
pub(super) struct Storages(Arc<Mutex<BTreeMap<Key, Vec<Sample>>>>);

impl Storages {
    pub(super) fn set_status(&self, key: &Key, spec: &CephStorageSpec, status: &CephStorageStatus) {
        let mut samples = Vec::new();
        let mut put = |name, more: &[(&'static str, &str)], value: i64| {
            let common = [("namespace", key.0.as_str()), ("cluster", &spec.cluster), ("storage", &key.1)];
            let labels = common.iter().chain(more).map(|(name, value)| (*name, (*value).to_owned()));
            samples.push((name, labels.collect(), value));
        };
        put("osds_desired", &[], spec.osds.count.into());
        for it in &status.conditions {
            put(
                "condition",
                &[("condition", &it.kind), ("status", &it.status.to_string()), ("reason", &it.reason)],
                1,
            );
        }
        // Without the monitors the other values are outdated.
        if let Some(health) = &status.health {
            put("health", &[], i64::from(health != "HEALTH_OK") + i64::from(health == "HEALTH_ERR"));
            for osd in status.osds.iter().filter(|osd| osd.state != OsdState::Removed) {
                put("osd_state", &[("osd", &osd.id.to_string()), ("state", &format!("{:?}", osd.state))], 1);
            }
            for daemon in &status.daemons {
                put("daemon_up", &[("daemon", &daemon.name)], (daemon.state != DaemonState::Down).into());
            }
            for (state, count) in
                [("total", status.pgs.total), ("active", status.pgs.active), ("clean", status.pgs.clean)]
            {
                put("pgs", &[("state", state)], count.into());
            }
            put("capacity_bytes", &[], i64::try_from(status.capacity_bytes).unwrap_or(i64::MAX));
            put("used_percent", &[], status.used_percent.into());
        }
        self.lock().insert(key.clone(), samples);
    }

    pub(super) fn remove(&self, key: &Key) {
        self.lock().remove(key);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Vec<Sample>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Collector for Storages {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let all = self.lock();
        for (name, help) in FAMILIES.into_iter().filter(|_| !all.is_empty()) {
            let full = format!("moncluster_storage_{name}");
            let mut family = encoder.encode_descriptor(&full, help, None, MetricType::Gauge)?;
            for (_, labels, value) in all.values().flatten().filter(|(of, ..)| *of == name) {
                family.encode_family(labels)?.encode_gauge(value)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::registry::Registry;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_values_of_ceph_are_exported_only_while_the_monitors_answer() {
        let (storages, mut registry) = (Storages::default(), Registry::default());
        registry.register_collector(Box::new(storages.clone()));
        let samples = || {
            let mut text = String::new();
            encode(&mut text, &registry).unwrap();
            let lines = text.lines().filter_map(|line| line.strip_prefix("moncluster_storage_"));
            lines.map(|line| line.replace(r#"namespace="n",cluster="c",storage="s""#, "")).collect::<Vec<_>>()
        };
        let spec = json!({"cluster": "c", "image": {"repository": "ceph"}, "osds": {"count": 4}});
        let (key, spec) = (("n".into(), "s".into()), serde_json::from_value(spec).unwrap());
        let mut status = CephStorageStatus { health: Some("HEALTH_ERR".into()), ..Default::default() };
        status.pgs.clean = 7;
        storages.set_status(&key, &spec, &status);
        for wanted in ["health{} 2", r#"pgs{,state="clean"} 7"#] {
            assert!(samples().iter().any(|line| line == wanted), "{:?}", samples());
        }
        status.health = None;
        storages.set_status(&key, &spec, &status);
        assert_eq!(samples(), ["osds_desired{} 4"]);
        storages.remove(&key);
        assert!(samples().is_empty());
    }
}

//! Results of this monitor's backups, for metrics, the status page and `ceph health`.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mon_backup::Manifest;
use mon_core::event::LocalCheck;
use mon_types::health::Severity;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use serde::Serialize;

use super::BackupError;
use crate::engine::handle::CoreHandle;

pub struct Record(Mutex<RecordView>, CoreHandle);

const CHECK: &str = "MON_BACKUP_FAILED";

#[derive(Debug, Clone, Default, Serialize)]
pub struct RecordView {
    /// Interval of scheduled backups; 0 if there is no schedule.
    pub interval_seconds: f64,
    /// The path or URL of the last good backup.
    pub path: Option<String>,
    /// Time of the last good backup, in Unix seconds.
    pub time: Option<f64>,
    /// The error of the last attempt, if it failed.
    pub error: Option<String>,
    pub failures: u64,
    /// The digest in the manifest of the last good backup.
    #[serde(skip)]
    pub(super) digest: Option<u32>,
}

impl Record {
    pub(super) fn new(interval: Duration, core: CoreHandle) -> Self {
        Self(RecordView { interval_seconds: interval.as_secs_f64(), ..RecordView::default() }.into(), core)
    }

    pub fn view(&self) -> RecordView {
        self.lock().clone()
    }

    /// Records an existing backup found in the target, unless a newer one is already recorded.
    pub(super) fn found(&self, path: String, manifest: &Manifest) {
        let mut view = self.lock();
        if view.time.is_none() {
            view.set_last(path, manifest);
        }
    }

    pub(super) fn succeeded(&self, path: String, manifest: &Manifest) {
        let mut view = self.lock();
        view.set_last(path, manifest);
        view.error = None;
        self.1.set_local_check(CHECK, None);
    }

    pub(super) fn failed(&self, error: &BackupError) {
        tracing::warn!("backup failed: {error}");
        let mut view = self.lock();
        view.error = Some(error.to_string());
        view.failures += 1;
        // Without a schedule no later backup would clear the check. A lost quorum has checks of its own.
        if view.interval_seconds > 0.0 && !matches!(error, BackupError::Unavailable(_)) {
            self.raise_check(error);
        }
    }

    pub(super) fn raise_check(&self, error: &BackupError) {
        let summary = "backups of mon%plurals% %names% are failing";
        let check = LocalCheck { severity: Severity::Warning, summary, detail: error.to_string() };
        self.1.set_local_check(CHECK, Some(check));
    }

    fn lock(&self) -> MutexGuard<'_, RecordView> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RecordView {
    fn set_last(&mut self, path: String, manifest: &Manifest) {
        (self.path, self.time) = (Some(path), Some(manifest.created_ms as f64 / 1e3));
        self.digest = manifest.digest;
    }

    /// Returns the seconds since the last good backup. Negative if the clock was set back.
    pub fn age(&self) -> Option<f64> {
        Some(jiff::Timestamp::now().as_millisecond() as f64 / 1e3 - self.time?)
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        let mut gauge = |name, help, value: f64| registry.register(name, help, ConstGauge::new(value));
        gauge(
            "moncluster_backup_interval_seconds",
            "Interval of scheduled backups; 0 if disabled",
            self.interval_seconds,
        );
        // With a schedule and no backup the age is that of the Unix epoch, so one alert rule covers both cases.
        if self.time.is_some() || self.interval_seconds > 0.0 {
            let time = self.time.unwrap_or(0.0);
            gauge("moncluster_backup_last_success_timestamp_seconds", "Time of the last good backup", time);
            let age = Self { time: Some(time), ..Self::default() }.age().unwrap_or_default();
            gauge("moncluster_backup_age_seconds", "Age of the last good backup", age);
        }
        registry.register("moncluster_backup_failures", "Failed backups", ConstCounter::new(self.failures));
    }
}

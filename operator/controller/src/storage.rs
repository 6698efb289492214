//! The reconcile loop of one CephStorage. `moncluster_storage` makes all decisions.

mod ceph;
mod classes;
mod execute;
mod observe;
mod snapshot_classes;

use std::collections::BTreeMap;

use kube::Resource;
use kube::api::PostParams;
use moncluster_api::storage::CephStorage;
use moncluster_api::{ConditionStatus, label};
use moncluster_storage::{Event, plan};
use serde_json::Value;
use tokio::time::{Duration, Instant, sleep};

use self::ceph::CephClient;
use crate::error::{Error, api_error};
use crate::object_cache::Key;
use crate::watches::storage_key;
use crate::worker::{Worker, WorkerContext};

/// Ceph's state is polled: this often while the storage is ready, and while it is not.
const READY_INTERVAL: Duration = Duration::from_secs(5);
const BUSY_INTERVAL: Duration = Duration::from_secs(2);
/// Delay after a change, to batch further ones.
const STEP_DELAY: Duration = Duration::from_millis(300);

pub(crate) struct StorageWorker {
    /// Namespace and name of the CephStorage.
    key: Key,
    /// Reads and writes objects with the MonCluster's label. It does not reconcile the MonCluster.
    objects: Worker,
    ceph: CephClient,
    /// The errors of the last reconcile's tasks.
    errors: Vec<String>,
    /// VolumeSnapshotClasses by name, and when they were read. A missing one is null.
    snapshot_classes: BTreeMap<String, (Instant, Value)>,
}

impl StorageWorker {
    pub(crate) fn new(context: WorkerContext, key: Key, cluster: String) -> Self {
        let ceph = CephClient::new(context.monitors.clone());
        Self {
            objects: Worker::new(context, (key.0.clone(), cluster)),
            key,
            ceph,
            errors: Vec::new(),
            snapshot_classes: BTreeMap::new(),
        }
    }

    /// Reconciles until the CephStorage is deleted.
    pub(crate) async fn run(mut self) {
        let context = self.objects.context.clone();
        let waker = context.watches.wakers().for_cluster(&storage_key(&self.key));
        loop {
            let pause = match self.reconcile().await {
                Ok(Some(pause)) => pause,
                Ok(None) => break,
                Err(error) => {
                    self.log_error(&error);
                    BUSY_INTERVAL
                }
            };
            sleep(STEP_DELAY).await;
            tokio::select! {
                () = waker.notified() => {}
                () = sleep(pause) => {}
            }
        }
        context.metrics.remove_storage(&self.key);
        context.watches.wakers().remove(&storage_key(&self.key));
        // The cache may still have the object, for which a new worker would start at once.
        sleep(BUSY_INTERVAL).await;
    }

    /// Returns the delay until the next reconcile, or `None` if the CephStorage is deleted.
    async fn reconcile(&mut self) -> Result<Option<Duration>, Error> {
        let live = self.objects.get_live::<CephStorage>(&self.key.1).await?;
        let exists = |it: &CephStorage| is_running(it) && it.spec.cluster == self.objects.name();
        let Some(storage) = live.filter(exists) else { return Ok(None) };
        let mut seen = self.observe(storage).await?;
        let mut decision = plan(&seen);
        if !decision.queries.is_empty() {
            seen.answers = self.ceph.answer(decision.queries).await;
            decision = plan(&seen);
        }
        let mut storage = seen.storage;
        let is_ready =
            decision.status.condition("Ready").is_some_and(|it| it.status == ConditionStatus::True);
        self.objects.context.metrics.set_storage_status(&self.key, &storage.spec, &decision.status);
        if storage.status.as_ref() != Some(&decision.status) {
            storage.status = Some(decision.status);
            let (api, name) = (self.objects.api::<CephStorage>(), &self.key.1);
            let written = api.replace_status(name, &PostParams::default(), &storage).await;
            written.map_err(api_error(format!("cannot write the status of CephStorage {name}")))?;
        }
        let (mut events, mut errors) = (decision.events, Vec::new());
        let mut pause = if is_ready { READY_INTERVAL } else { BUSY_INTERVAL };
        for task in decision.tasks {
            match self.execute(&task.actions).await {
                Ok(()) if task.event.is_some() => {
                    events.extend(task.event);
                    pause = Duration::ZERO;
                }
                Ok(()) => {}
                Err(error) => {
                    self.log_error(&error);
                    errors.extend((!error.is_race()).then(|| error.message()));
                }
            }
        }
        self.errors = errors;
        for Event { is_warning, reason, message } in events {
            self.objects.publish_event(storage.object_ref(&()), is_warning, &reason, message).await;
        }
        Ok(Some(pause))
    }

    fn log_error(&self, error: &Error) {
        let (namespace, storage) = &self.key;
        self.objects.context.metrics.record_error(&self.objects.key, error.label());
        if error.is_race() || self.errors.contains(&error.message()) {
            tracing::debug!(namespace, storage, %error, "reconcile failed, will retry");
        } else {
            tracing::warn!(namespace, storage, %error, "reconcile failed, will retry");
        }
    }
}

/// Returns whether a CephStorage is not being deleted, or its deletion waits for volumes.
pub(crate) fn is_running(storage: &CephStorage) -> bool {
    let meta = &storage.metadata;
    meta.deletion_timestamp.is_none()
        || meta.finalizers.iter().flatten().any(|it| it == label::VOLUMES_FINALIZER)
}

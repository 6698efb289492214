//! The reconcile loop of one cluster: observe, plan, write the status, act, publish events.
//!
//! ```text
//!  live MonCluster --> observe --> plan --> status, if it differs --> action, if there is one --> events
//!                                           (written ahead)          (under its preconditions)
//! ```

use std::time::Duration;

use kube::api::PostParams;
use moncluster_api::{Condition, Invalid, MonCluster, MonClusterSpec, MonClusterStatus, ValidatedCluster};
use moncluster_plan::{Requeue, plan};
use tokio::time::{Instant, sleep};

use crate::build::BuildContext;
use crate::error::{Error, api_error};
use crate::worker::Worker;

/// The result of a reconcile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// Reconcile again after this delay, or earlier on a change.
    After(Duration),
    Gone,
}

/// Delay between a change and the next reconcile, to batch further changes.
const DEBOUNCE_DELAY: Duration = Duration::from_millis(100);
/// Delay between two steps of an operation.
const STEP_DELAY: Duration = Duration::from_millis(20);
const RACE_RETRY_DELAY: Duration = Duration::from_millis(250);
const ERROR_BACKOFF_MIN: Duration = Duration::from_secs(1);
const ERROR_BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Delay before an invalid spec is checked again.
const INVALID_SPEC_RETRY_DELAY: Duration = Duration::from_secs(60);

impl Worker {
    /// Reconciles until the MonCluster is deleted.
    pub async fn run(mut self) {
        let waker = self.context.watches.wakers().for_cluster(&self.key);
        let mut failures = 0u32;
        loop {
            let began = Instant::now();
            let outcome = self.reconcile().await;
            let pause = match outcome {
                Ok(Next::Gone) => break,
                Ok(Next::After(pause)) => {
                    failures = 0;
                    pause
                }
                Err(error) => {
                    self.context.metrics.record_error(&self.key, error.label());
                    if error.is_race() {
                        tracing::debug!(namespace = self.namespace(), cluster = self.name(), %error, "stale observation, will retry");
                        RACE_RETRY_DELAY
                    } else {
                        tracing::warn!(namespace = self.namespace(), cluster = self.name(), %error, "reconcile failed, will retry");
                        failures = failures.saturating_add(1);
                        (ERROR_BACKOFF_MIN * 2u32.pow(failures.min(6) - 1)).min(ERROR_BACKOFF_MAX)
                    }
                }
            };
            self.context.metrics.record_reconcile(began.elapsed());
            tokio::select! {
                biased;
                () = waker.notified() => sleep(DEBOUNCE_DELAY.min(pause)).await,
                () = sleep(pause) => {}
            }
        }
        self.context.metrics.remove_cluster(&self.key);
        self.context.watches.wakers().remove(&self.key);
    }

    /// Runs one reconcile.
    async fn reconcile(&mut self) -> Result<Next, Error> {
        // Bypasses the cache: with a stale status an operation could start twice.
        let Some(object) = self.read_cluster().await? else {
            // The deletion is certain even if the watch lags: another operator would read the same.
            let clusters = &self.context.watches.clusters;
            if let Some(uid) =
                clusters.get(self.namespace(), self.name()).and_then(|known| known.metadata.uid.clone())
            {
                clusters.record_deletion(&uid);
            }
            return Ok(Next::Gone);
        };
        let cluster = match ValidatedCluster::try_from(&object) {
            Ok(cluster) => cluster,
            Err(invalid) => match default_spec_for_deletion(&object) {
                Some(cluster) => cluster,
                None => return self.reject_spec(object, &invalid).await,
            },
        };
        let cluster = match &object.status {
            Some(status) => cluster.effective(status),
            None => cluster,
        };
        let observation = match self.observe(&object, &cluster).await {
            Ok(observation) => observation,
            Err(error) => {
                // An incomplete observation allows no decision, but the error is reported in the status.
                if let Some((text, true)) = error.refusal() {
                    self.set_not_ready(object, "Refused", text).await?;
                }
                return Err(error);
            }
        };
        let decision = plan(&cluster, &observation);
        tracing::debug!(
            namespace = self.namespace(), cluster = self.name(),
            row = ?decision.row, action = ?decision.action, requeue = ?decision.requeue, "decided"
        );
        self.context.metrics.set_cluster_status(&self.key, &decision.status, cluster.replicas());
        self.report_gone_daemons(&cluster, &decision.status).await;
        let mut object = object;
        if decision.status != observation.status {
            self.record_finished_operations(&observation.status, &decision.status);
            object = self.write_status(object, &decision.status).await?;
        }
        if let Some((name, status)) = &decision.recovery {
            self.write_recovery_status(name, status).await?;
        }
        let mut done = Ok(());
        if let Some(action) = &decision.action {
            let voters = self.voters(&decision.status);
            let msgr1 = self.msgr1_members(&decision.status);
            let defaults = self.context.defaults.clone();
            let priority_class = self.default_priority_class().await?;
            let scene = BuildContext {
                default_priority_class: priority_class.as_deref(),
                cluster: &cluster,
                object: &object,
                defaults: &defaults,
                fsid: decision.status.fsid.as_deref(),
                voters: &voters,
                msgr1: &msgr1,
                pods_on_ipv6: self.are_pods_on_ipv6(),
            };
            done = self.execute(&scene, action).await;
            self.state.refusals.record(action, &done);
        }
        // These events describe the status, which is already written, so they are published even if the action
        // failed.
        self.publish(&object, &decision.events).await;
        done?;
        self.publish(&object, decision.action_event.as_slice()).await;
        Ok(Next::After(match decision.requeue {
            Requeue::Now => STEP_DELAY,
            Requeue::After(pause) => pause.max(STEP_DELAY),
        }))
    }

    async fn write_status(&self, object: MonCluster, status: &MonClusterStatus) -> Result<MonCluster, Error> {
        let what = format!("cannot write the status of MonCluster {}", self.name());
        let object = MonCluster { status: Some(status.clone()), ..object };
        let written =
            self.api::<MonCluster>().replace_status(self.name(), &PostParams::default(), &object).await;
        written.map_err(api_error(what))
    }

    fn record_finished_operations(&self, before: &MonClusterStatus, after: &MonClusterStatus) {
        for ended in after.history.iter().filter(|it| before.history.iter().all(|known| known.id != it.id)) {
            self.context.metrics.record_operation(&self.key, ended);
        }
    }

    /// Reports an invalid spec in the status, and changes nothing else.
    async fn reject_spec(&self, object: MonCluster, Invalid(lines): &Invalid) -> Result<Next, Error> {
        self.set_not_ready(object, "InvalidSpec", lines.join("; ")).await?;
        Ok(Next::After(INVALID_SPEC_RETRY_DELAY))
    }

    /// Sets the Ready condition to False with this reason. The rest of the status is kept.
    async fn set_not_ready(&self, object: MonCluster, reason: &str, message: String) -> Result<(), Error> {
        let before = object.status.clone().unwrap_or_default();
        let mut status = before.clone();
        let generation = object.metadata.generation.unwrap_or(0);
        status.observed_generation = generation;
        Condition::set_not_ready(&mut status.conditions, generation, self.now(), reason, &message);
        if status != before {
            self.write_status(object, &status).await?;
        }
        Ok(())
    }
}

/// Substitutes the default spec, so that a cluster with an invalid spec can still be deleted. All data is then
/// retained.
fn default_spec_for_deletion(object: &MonCluster) -> Option<ValidatedCluster> {
    object.metadata.deletion_timestamp.as_ref()?;
    let plain = MonCluster { spec: MonClusterSpec::default(), ..object.clone() };
    ValidatedCluster::try_from(&plain).ok()
}

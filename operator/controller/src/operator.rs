//! The operator's main loop: acquires the lease, runs the watches, and starts a worker for each resource.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::future::{BoxFuture, FutureExt};
use futures::stream::{FuturesUnordered, StreamExt};
use kube::{Client, ResourceExt};
use tokio::time::{Duration, sleep};

use crate::clock::{self, Clock};
use crate::csi::{self, CsiState};
use crate::defaults::Defaults;
use crate::lease::Election;
use crate::metrics::Metrics;
use crate::monitors::Monitors;
use crate::object_cache::Key;
use crate::storage::{StorageWorker, is_running};
use crate::undecodable;
use crate::watches::{Watches, storage_key};
use crate::worker::{Worker, WorkerContext};

/// Settings of an operator.
#[derive(Debug, Clone)]
pub struct Config {
    /// Namespaces to watch; empty for all.
    pub namespaces: Vec<String>,
    pub lease_namespace: String,
    /// Name of the Lease.
    pub lease: String,
    /// Name of the operator's pod. Two processes with the same name never run concurrently.
    pub identity: String,
    /// Defaults for monitors.
    pub defaults: Defaults,
}

/// The reason why an operator exits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitReason {
    StopRequested,
    /// Another operator holds the lease, or it could not be renewed.
    LeaseLost,
}

/// Interval of the scan for new clusters, in case a notification was lost.
const RESYNC_INTERVAL: Duration = Duration::from_secs(10);
/// The active operator is not ready once a watch has failed for this long.
const READY_LAG_MAX: Duration = Duration::from_secs(30);
/// Delay before a worker that has panicked is started again.
const PANIC_BACKOFF: Duration = Duration::from_secs(30);

/// Runs until `stop` completes or the lease is lost.
pub async fn run(
    client: Client,
    monitors: Arc<dyn Monitors>,
    clock: Clock,
    config: Config,
    metrics: Arc<Metrics>,
    stop: impl Future<Output = ()>,
) -> ExitReason {
    let mut election =
        Election::new(client.clone(), &config.lease_namespace, &config.lease, &config.identity, clock);
    tokio::pin!(stop);
    tracing::info!(identity = config.identity, "waiting for the lease");
    tokio::select! {
        () = election.acquire(|is_standby| metrics.set_ready(is_standby)) => {}
        () = &mut stop => return ExitReason::StopRequested,
    }
    tracing::info!(identity = config.identity, "holding the lease");
    clock::measure_skew(&client).await;
    metrics.set_leader(true);
    metrics.set_ready(false);
    let tools = WorkerContext {
        client,
        monitors,
        watches: Watches::default(),
        clock,
        metrics: metrics.clone(),
        defaults: config.defaults.into(),
        identity: config.identity.as_str().into(),
        csi: CsiState::default(),
    };
    let ended = tokio::select! {
        () = boxed_leader(tools, &config.namespaces) => ExitReason::StopRequested,
        () = election.renew_until_lost() => ExitReason::LeaseLost,
        () = &mut stop => ExitReason::StopRequested,
    };
    metrics.set_leader(false);
    if ended == ExitReason::StopRequested {
        election.release().await;
    }
    ended
}

/// Boxes the future, so that it is compiled once in this crate, and not again in each program that awaits [`run`].
fn boxed_leader(tools: WorkerContext, namespaces: &[String]) -> BoxFuture<'_, ()> {
    Box::pin(run_as_leader(tools, namespaces))
}

/// Runs the watches and a worker for every cluster. Never returns.
async fn run_as_leader(tools: WorkerContext, namespaces: &[String]) {
    let follow = tools.watches.run(&tools.client, namespaces);

    let watches = tools.watches.clone();
    let report = async {
        loop {
            sleep(RESYNC_INTERVAL).await;
            clock::measure_skew(&tools.client).await;
            for error in watches.errors() {
                tracing::warn!("{error}; check the operator's role, and that the CRD is installed");
            }
            undecodable::report(&tools).await;
        }
    };
    tokio::join!(follow, run_workers(&tools), report, csi::run(&tools, namespaces));
}

async fn run_workers(tools: &WorkerContext) {
    let mut workers: FuturesUnordered<BoxFuture<'static, Key>> = FuturesUnordered::new();
    let mut busy: BTreeSet<Key> = BTreeSet::new();
    let another = tools.watches.wakers().clusters();
    loop {
        let lag = tools.watches.lag();
        tools.metrics.set_synced(lag.is_some() && tools.watches.errors().is_empty());
        tools.metrics.set_ready(lag.is_some_and(|lag| lag < READY_LAG_MAX));
        // Until all initial lists are complete, decisions would be based on partial state.
        if lag.is_some() {
            for cluster in tools.watches.clusters.filter(|_| true) {
                let meta = &cluster.metadata;
                let key = (meta.namespace.clone().unwrap_or_default(), meta.name.clone().unwrap_or_default());
                if busy.insert(key.clone()) {
                    let worker = Worker::new(tools.clone(), key.clone());
                    workers.push(Box::pin(isolate(Box::pin(worker.run()), key, tools.metrics.clone())));
                }
            }
            for storage in tools.watches.storages.filter(is_running) {
                let key = (storage.namespace().unwrap_or_default(), storage.name_any());
                if busy.insert(storage_key(&key)) {
                    let worker = StorageWorker::new(tools.clone(), key.clone(), storage.spec.cluster.clone());
                    workers.push(Box::pin(isolate(
                        Box::pin(worker.run()),
                        storage_key(&key),
                        tools.metrics.clone(),
                    )));
                }
            }
        }
        let pause = if tools.watches.lag().is_some() { RESYNC_INTERVAL } else { Duration::from_millis(100) };
        tokio::select! {
            biased;
            Some(gone) = workers.next(), if !workers.is_empty() => {
                busy.remove(&gone);
            }
            () = another.notified() => {}
            () = sleep(pause) => {}
        }
    }
}

/// Runs a worker, and returns its key. A panic would otherwise end the workers of all other objects.
async fn isolate(worker: BoxFuture<'static, ()>, key: Key, metrics: Arc<Metrics>) -> Key {
    if AssertUnwindSafe(worker).catch_unwind().await.is_err() {
        tracing::error!(namespace = key.0, name = key.1, "reconcile panicked, will retry: report this bug");
        metrics.record_error(&key, "panic");
        sleep(PANIC_BACKOFF).await;
    }
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_panic_ends_only_its_worker() {
        let metrics = Arc::new(Metrics::new(Clock::System));
        isolate(Box::pin(async { panic!("a bug") }), Key::default(), metrics.clone()).await;
        assert!(metrics.text().contains(r#"error="panic"} 1"#));
    }
}

//! Leader election among operator replicas. The holder of a Lease is active; the others stand by.
//!
//! Another holder's lease has expired if it has not changed for its duration, measured on this node's clock. Clock
//! skew therefore does not matter.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use crate::clock::Clock;

pub(crate) struct Election {
    api: Api<Lease>,
    name: String,
    identity: String,
    clock: Clock,
    /// The Lease's last seen resourceVersion, and when it was first seen.
    seen: Option<(String, Instant)>,
    /// The Lease as this operator last wrote it, so that a renewal takes only one request.
    written: Option<Lease>,
    /// When the last successful write was sent. No other operator has seen it earlier.
    renewed: Instant,
}

// These are the defaults of Kubernetes' own controllers.
/// Duration of a lease without renewal.
const LEASE_DURATION: Duration = Duration::from_secs(15);
/// An operator that fails to renew for this long stops, well before another may take over.
const RENEW_TIMEOUT: Duration = Duration::from_secs(10);
/// Leaves time for a retry within [`RENEW_TIMEOUT`].
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval of renewals, and of attempts to acquire the lease.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

impl Election {
    /// Creates an election on the named Lease.
    pub(crate) fn new(client: Client, namespace: &str, name: &str, identity: &str, clock: Clock) -> Self {
        Self {
            api: Api::namespaced(client, namespace),
            name: name.into(),
            identity: identity.into(),
            clock,
            seen: None,
            written: None,
            renewed: Instant::now(),
        }
    }

    /// Waits until this operator holds the lease. `report` learns after each attempt whether another one does.
    pub(crate) async fn acquire(&mut self, report: impl Fn(bool)) {
        loop {
            let holder = self.try_acquire_or_renew().await;
            report(matches!(holder, Ok(LeaseHolder::OtherOperator | LeaseHolder::Unknown)));
            match holder {
                Ok(LeaseHolder::ThisOperator) => return,
                Ok(LeaseHolder::OtherOperator | LeaseHolder::Unknown) => {}
                Err(error) => tracing::warn!(%error, "cannot acquire the lease, will retry"),
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Renews the lease, and returns when it is lost.
    pub(crate) async fn renew_until_lost(&mut self) {
        let mut next = self.renewed + RETRY_INTERVAL;
        loop {
            let deadline = self.renewed + RENEW_TIMEOUT;
            let attempt = async {
                sleep_until(next).await;
                next = Instant::now() + RETRY_INTERVAL;
                self.try_acquire_or_renew().await
            };
            match timeout_at(deadline, attempt).await {
                Ok(Ok(LeaseHolder::ThisOperator | LeaseHolder::Unknown)) => {}
                Ok(Ok(LeaseHolder::OtherOperator)) => return,
                Ok(Err(error)) => tracing::warn!(%error, "cannot renew the lease, will retry"),
                Err(_) => {
                    tracing::error!(
                        "the lease was not renewed within {RENEW_TIMEOUT:?}: check the API server"
                    );
                    return;
                }
            }
        }
    }

    /// Releases the lease, so that a standby can take over immediately.
    pub(crate) async fn release(&mut self) {
        if let Ok(Some(mut lease)) = request(self.api.get_opt(&self.name)).await
            && self.is_held_by_self(&lease)
        {
            if let Some(spec) = &mut lease.spec {
                spec.holder_identity = None;
            }
            // If this fails, the others wait until the lease expires.
            let _ = request(self.api.replace(&self.name, &PostParams::default(), &lease)).await;
        }
    }

    async fn try_acquire_or_renew(&mut self) -> Result<LeaseHolder, RequestError> {
        if let Some(written) = self.written.take()
            && self.write(Some(written)).await? == LeaseHolder::ThisOperator
        {
            return Ok(LeaseHolder::ThisOperator);
        }
        let present = request(self.api.get_opt(&self.name)).await?;
        if present.as_ref().is_some_and(|lease| !self.is_held_by_self(lease) && !self.has_expired(lease)) {
            return Ok(LeaseHolder::OtherOperator);
        }
        self.write(present).await
    }

    /// Makes this operator the holder, unless the Lease is no longer `present`.
    async fn write(&mut self, present: Option<Lease>) -> Result<LeaseHolder, RequestError> {
        let (sent, params) = (Instant::now(), PostParams::default());
        let spec = Some(self.spec(present.as_ref().and_then(|lease| lease.spec.as_ref())));
        let reply = match present {
            Some(present) => request(self.api.replace(&self.name, &params, &Lease { spec, ..present })).await,
            None => {
                let metadata = ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() };
                request(self.api.create(&params, &Lease { metadata, spec })).await
            }
        };
        match reply {
            Ok(lease) => {
                (self.written, self.renewed) = (Some(lease), sent);
                Ok(LeaseHolder::ThisOperator)
            }
            Err(RequestError::Kube(kube::Error::Api(status))) if status.code == 409 => {
                Ok(LeaseHolder::Unknown)
            }
            Err(error) => Err(error),
        }
    }

    fn is_held_by_self(&self, lease: &Lease) -> bool {
        holder(lease) == Some(&self.identity)
    }

    fn has_expired(&mut self, lease: &Lease) -> bool {
        if holder(lease).is_none_or(|holder| holder.is_empty()) {
            return true;
        }
        let version = lease.metadata.resource_version.clone().unwrap_or_default();
        match &self.seen {
            Some((known, since)) if *known == version => since.elapsed() >= LEASE_DURATION,
            _ => {
                self.seen = Some((version, Instant::now()));
                false
            }
        }
    }

    fn spec(&self, present: Option<&LeaseSpec>) -> LeaseSpec {
        let now: Timestamp = self.clock.now();
        let is_holder = present.is_some_and(|spec| spec.holder_identity.as_ref() == Some(&self.identity));
        let transitions = present.and_then(|spec| spec.lease_transitions).unwrap_or(0);
        let acquired = present.and_then(|spec| spec.acquire_time.clone()).filter(|_| is_holder);
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(LEASE_DURATION.as_secs()).ok(),
            acquire_time: Some(acquired.unwrap_or(MicroTime(now))),
            renew_time: Some(MicroTime(now)),
            lease_transitions: Some(if is_holder { transitions } else { transitions.saturating_add(1) }),
            ..LeaseSpec::default()
        }
    }
}

fn holder(lease: &Lease) -> Option<&String> {
    lease.spec.as_ref()?.holder_identity.as_ref()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaseHolder {
    ThisOperator,
    OtherOperator,
    /// The Lease was modified concurrently.
    Unknown,
}

#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error("the API server did not reply within {REQUEST_TIMEOUT:?}")]
    TimedOut,
    #[error(transparent)]
    Kube(#[from] kube::Error),
}

/// Waits for a reply of the API server, with a timeout.
async fn request<T>(reply: impl Future<Output = kube::Result<T>>) -> Result<T, RequestError> {
    Ok(timeout(REQUEST_TIMEOUT, reply).await.map_err(|_| RequestError::TimedOut)??)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use axum::body::{Body, to_bytes};
    use axum::extract::Request;
    use moncluster_memapi::World;
    use serde_json::json;

    use super::*;

    const HOUR_MS: u64 = 3_600_000;
    const LONG_RUN: Duration = Duration::from_secs(300);

    /// Returns the election of one operator, and the latency of its API server's replies in milliseconds.
    fn election(world: &World, identity: &str) -> (Election, Arc<AtomicU64>) {
        let latency_ms = Arc::new(AtomicU64::new(0));
        let (server, latency) = (world.client(), latency_ms.clone());
        let proxy = axum::Router::new().fallback(async move |request: Request| {
            let delay = Duration::from_millis(latency.load(Ordering::Relaxed));
            let (head, body) = request.into_parts();
            let body = to_bytes(body, usize::MAX).await.unwrap();
            let reply = server.send(Request::from_parts(head, body.into())).await.unwrap();
            sleep(delay).await;
            reply.map(Body::new)
        });
        let clock = Clock::simulated(world.now());
        (Election::new(Client::new(proxy, "operator"), "operator", "lease", identity, clock), latency_ms)
    }

    #[tokio::test(start_paused = true)]
    async fn the_lease_is_kept_while_the_api_server_is_slow() {
        for ms in [0, 1100, 2500, 4900] {
            let (mut holder, latency_ms) = election(&World::new(), "a");
            latency_ms.store(ms, Ordering::Relaxed);
            timeout(LEASE_DURATION, holder.acquire(drop)).await.unwrap();
            assert!(timeout(LONG_RUN, holder.renew_until_lost()).await.is_err(), "lost at {ms} ms");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_without_a_reply_is_retried() {
        let (mut holder, latency_ms) = election(&World::new(), "a");
        let hang_requests = async |duration| {
            latency_ms.store(HOUR_MS, Ordering::Relaxed);
            sleep(duration).await;
            latency_ms.store(0, Ordering::Relaxed);
        };
        let acquire = timeout(LEASE_DURATION, holder.acquire(drop));
        tokio::join!(biased; hang_requests(Duration::from_secs(1)), acquire).1.unwrap();
        let renew = timeout(LONG_RUN, holder.renew_until_lost());
        assert!(tokio::join!(biased; hang_requests(Duration::from_secs(6)), renew).1.is_err());
    }

    /// The lease ages from its write, however late the reply was.
    #[tokio::test(start_paused = true)]
    async fn a_holder_without_replies_stops_within_the_renew_timeout() {
        let (mut holder, latency_ms) = election(&World::new(), "a");
        let reply_delay = Duration::from_secs(4);
        latency_ms.store(4000, Ordering::Relaxed);
        holder.acquire(drop).await;
        let written = Instant::now() - reply_delay;
        latency_ms.store(HOUR_MS, Ordering::Relaxed);
        holder.renew_until_lost().await;
        assert_eq!(written.elapsed(), RENEW_TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn a_holder_stops_if_its_lease_is_taken_but_not_if_it_is_edited_or_deleted() {
        let world = World::new();
        let (mut holder, _) = election(&world, "a");
        holder.acquire(drop).await;
        world.set("leases", "operator", "lease", &["metadata", "labels"], json!({"edited": "true"}));
        assert!(timeout(LONG_RUN, holder.renew_until_lost()).await.is_err());
        world.destroy("leases", "operator", "lease");
        assert!(timeout(LONG_RUN, holder.renew_until_lost()).await.is_err());
        world.set("leases", "operator", "lease", &["spec", "holderIdentity"], json!("b"));
        timeout(RENEW_TIMEOUT / 2, holder.renew_until_lost()).await.unwrap();
    }
}

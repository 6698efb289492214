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
use tokio::time::{Instant, sleep, timeout};

use crate::clock::Clock;

pub(crate) struct Election {
    api: Api<Lease>,
    name: String,
    identity: String,
    clock: Clock,
    /// The Lease's last seen resourceVersion, and when it was first seen.
    seen: Option<(String, Instant)>,
}

/// Duration of a lease without renewal.
const LEASE_DURATION: Duration = Duration::from_secs(15);
/// An operator that fails to renew for this long stops, well before another may take over.
const RENEW_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
const RENEW_INTERVAL: Duration = Duration::from_secs(5);

impl Election {
    /// Creates an election on the named Lease.
    pub(crate) fn new(client: Client, namespace: &str, name: &str, identity: &str, clock: Clock) -> Self {
        let api = Api::namespaced(client, namespace);
        Self { api, name: name.into(), identity: identity.into(), clock, seen: None }
    }

    /// Waits until this operator holds the lease.
    pub(crate) async fn acquire(&mut self) {
        loop {
            match self.try_acquire_or_renew().await {
                Ok(LeaseHolder::ThisOperator) => return,
                Ok(LeaseHolder::OtherOperator | LeaseHolder::Unknown) => {}
                Err(error) => tracing::warn!(%error, "cannot acquire the lease, will retry"),
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Renews the lease, and returns when it is lost.
    pub(crate) async fn renew_until_lost(&mut self) {
        let mut renewed = Instant::now();
        let mut pause = RENEW_INTERVAL;
        loop {
            sleep(pause).await;
            // The attempt needs a timeout: an unresponsive API server must not keep the operator running without
            // the lease.
            let attempt = match timeout(RETRY_INTERVAL, self.try_acquire_or_renew()).await {
                Ok(attempt) => attempt,
                Err(_) => Ok(LeaseHolder::Unknown),
            };
            match attempt {
                Ok(LeaseHolder::ThisOperator) => {
                    renewed = Instant::now();
                    pause = RENEW_INTERVAL;
                    continue;
                }
                Ok(LeaseHolder::OtherOperator) => return,
                Ok(LeaseHolder::Unknown) if renewed.elapsed() < RENEW_TIMEOUT => {}
                Ok(LeaseHolder::Unknown) => return,
                Err(error) if renewed.elapsed() >= RENEW_TIMEOUT => {
                    tracing::error!(%error, "the lease could not be renewed");
                    return;
                }
                Err(error) => tracing::warn!(%error, "cannot renew the lease, will retry"),
            }
            pause = RETRY_INTERVAL;
        }
    }

    /// Releases the lease, so that a standby can take over immediately.
    pub(crate) async fn release(&mut self) {
        if let Ok(Some(mut lease)) = self.api.get_opt(&self.name).await
            && self.is_held_by_self(&lease)
        {
            if let Some(spec) = &mut lease.spec {
                spec.holder_identity = None;
            }
            // If this fails, the others wait until the lease expires.
            let _ = self.api.replace(&self.name, &PostParams::default(), &lease).await;
        }
    }

    async fn try_acquire_or_renew(&mut self) -> Result<LeaseHolder, kube::Error> {
        let present = self.api.get_opt(&self.name).await?;
        let Some(present) = present else {
            let lease = Lease {
                metadata: ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() },
                spec: Some(self.spec(None)),
            };
            return holder_after_write(self.api.create(&PostParams::default(), &lease).await);
        };
        if !self.is_held_by_self(&present) && !self.has_expired(&present) {
            return Ok(LeaseHolder::OtherOperator);
        }
        let spec = self.spec(present.spec.as_ref());
        let lease = Lease { spec: Some(spec), ..present };
        holder_after_write(self.api.replace(&self.name, &PostParams::default(), &lease).await)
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
    /// The Lease was modified concurrently, or the request timed out.
    Unknown,
}

fn holder_after_write(result: Result<Lease, kube::Error>) -> Result<LeaseHolder, kube::Error> {
    match result {
        Ok(_) => Ok(LeaseHolder::ThisOperator),
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(LeaseHolder::Unknown),
        Err(error) => Err(error),
    }
}

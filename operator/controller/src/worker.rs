//! The worker of one cluster, and its state between reconciles. Another operator could rebuild all of that state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::storage::v1::StorageClass;
use kube::api::Api;
use kube::{Client, Resource};
use moncluster_api::{CephRelease, MemberName, MonCluster, MonClusterStatus, ObjectNames};
use moncluster_plan::{CommittedMonmap, Daemons, Probe};
use tokio::time::{Duration, Instant};

use crate::clock::Clock;
use crate::csi::CsiState;
use crate::defaults::Defaults;
use crate::error::{Error, api_error};
use crate::metrics::Metrics;
use crate::monitors::Monitors;
use crate::object_cache::Key;
use crate::observe::{AdminKey, Fences, MissingPod};
use crate::refusals::Refusals;
use crate::watches::Watches;
use crate::write::Applied;

/// Dependencies shared by all workers.
#[derive(Clone)]
pub struct WorkerContext {
    /// Client for the API server.
    pub client: Client,
    pub monitors: Arc<dyn Monitors>,
    pub watches: Watches,
    pub clock: Clock,
    pub metrics: Arc<Metrics>,
    /// Defaults for monitors.
    pub defaults: Arc<Defaults>,
    /// This operator's name in events.
    pub identity: Arc<str>,
    pub(crate) csi: CsiState,
}

pub struct Worker {
    pub(crate) context: WorkerContext,
    pub(crate) key: Key,
    pub(crate) state: WorkerState,
}

/// State cached between reconciles.
#[derive(Default)]
pub(crate) struct WorkerState {
    /// Secrets by name, with the time they were read. Secrets are not watched, because a watch would have to
    /// include all of them.
    pub(crate) secrets: BTreeMap<String, (Instant, Option<Secret>)>,
    /// The last probe of each member, and the time until which a monitor that timed out is skipped.
    pub(crate) probes: BTreeMap<MemberName, (Probe, Option<Instant>)>,
    pub(crate) committed: Option<CommittedMonmap>,
    /// Members whose address the API server rejected, and when.
    pub(crate) rejected_addresses: BTreeMap<MemberName, Instant>,
    /// Members whose PVC name is taken by a foreign PVC.
    pub(crate) claims_taken: BTreeSet<MemberName>,
    /// Names of the PVCs that were not Terminating when the last observation began.
    pub(crate) intact_claims: BTreeSet<String>,
    /// Revisions of members' pods, with the input that they were computed from.
    pub(crate) revisions: BTreeMap<MemberName, (RevisionInputs, String)>,
    /// The generation of the spec in the last reconcile, whether `lastGood` was in effect instead, and the release
    /// of the pods.
    pub(crate) settings: Option<(i64, bool, Option<CephRelease>)>,
    pub(crate) admin_key: AdminKey,
    /// The key of `mon.`, only in the reconcile that has read it: an older one must never overwrite the Secret.
    pub(crate) mon_key: Option<zeroize::Zeroizing<String>>,
    /// The last backup pod that the API server rejected, and its message.
    pub(crate) rejected_backup: Option<(String, String)>,
    /// When and why the API server rejected the check of a store, by the UID of the pod.
    pub(crate) rejected_checks: BTreeMap<String, (Instant, String)>,
    pub(crate) fences: Fences,
    /// Whether the MonCluster or CephStorage of this worker is being deleted.
    pub(crate) is_terminating: bool,
    /// The managers and MDS daemons whose pods were seen.
    pub(crate) daemons: Daemons,
    /// Published events, with their time.
    pub(crate) published_events: BTreeMap<String, Instant>,
    /// Storage classes with the time they were read; `None` if a class does not exist.
    pub(crate) classes: BTreeMap<String, (Instant, Option<StorageClass>)>,
    /// When the default PriorityClass was looked up, and whether it existed.
    pub(crate) has_priority_class: Option<(Instant, bool)>,
    /// Results of server-side applies.
    pub(crate) applied: Applied,
    /// Actions that the API server rejected.
    pub(crate) refusals: Refusals,
    /// Members whose pod is not created.
    pub(crate) missing_pods: BTreeMap<MemberName, MissingPod>,
}

/// Generation of the spec, image, fsid, address and msgr1: everything that a revision depends on.
pub(crate) type RevisionInputs = (i64, String, String, String, bool);

/// Cache lifetime of a Secret.
const SECRET_CACHE_TTL: Duration = Duration::from_secs(30);

impl Worker {
    pub fn new(tools: WorkerContext, key: Key) -> Self {
        Self { context: tools, key, state: WorkerState::default() }
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.key.0
    }

    pub(crate) fn name(&self) -> &str {
        &self.key.1
    }

    pub(crate) fn names(&self) -> ObjectNames<'_> {
        ObjectNames { cluster: &self.key.1 }
    }

    /// Returns the API of a kind in the cluster's namespace.
    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>,
    {
        Api::namespaced(self.context.client.clone(), self.namespace())
    }

    /// Returns a Secret of this cluster, cached for up to 30 s. A foreign Secret counts as missing.
    pub(crate) async fn own_secret(&mut self, name: &str) -> Result<Option<Secret>, Error> {
        let secret = self.secret(name).await?;
        Ok(secret.filter(|secret| self.owns(&secret.metadata)))
    }

    /// Returns a Secret, cached for up to 30 s.
    pub(crate) async fn secret(&mut self, name: &str) -> Result<Option<Secret>, Error> {
        if let Some((at, secret)) = self.state.secrets.get(name)
            && at.elapsed() < SECRET_CACHE_TTL
        {
            return Ok(secret.clone());
        }
        let secret = self
            .api::<Secret>()
            .get_opt(name)
            .await
            .map_err(api_error(format!("cannot read Secret {name}")))?;
        // A missing Secret may be created at any moment, so its absence is not cached.
        if secret.is_some() {
            self.state.secrets.insert(name.to_owned(), (Instant::now(), secret.clone()));
        }
        Ok(secret)
    }

    /// Returns the known voters and their addresses.
    pub(crate) fn voters(&self, status: &MonClusterStatus) -> BTreeMap<MemberName, String> {
        match &self.state.committed {
            Some(map) => map.voters.iter().map(|voter| (voter.name.clone(), voter.address.clone())).collect(),
            None => status
                .members
                .iter()
                .filter(|member| member.rank.is_some())
                .filter_map(|member| Some((member.name.clone(), member.address.clone()?)))
                .collect(),
        }
    }

    /// Returns the monitors with a msgr1 address, according to the monmap or, for those not in it, the status.
    pub(crate) fn msgr1_members(&self, status: &MonClusterStatus) -> BTreeSet<MemberName> {
        let listed = self.state.committed.iter().flat_map(|map| map.voters.iter().chain(&map.learners));
        let mut all: BTreeMap<_, _> = status.members.iter().map(|it| (&it.name, it.msgr1)).collect();
        all.extend(listed.map(|it| (&it.name, it.msgr1)));
        all.into_iter().filter(|(_, msgr1)| *msgr1).map(|(name, _)| name.clone()).collect()
    }

    /// Reads the live MonCluster. Returns `None` if it was deleted.
    pub(crate) async fn read_cluster(&self) -> Result<Option<MonCluster>, Error> {
        let what = format!("cannot read MonCluster {}", self.name());
        self.api::<MonCluster>().get_opt(self.name()).await.map_err(api_error(what))
    }
}

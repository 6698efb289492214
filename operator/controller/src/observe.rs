//! Collects an observation from Kubernetes, from each monitor, and from the quorum.

mod ceph;
mod circular;
mod fences;
mod free_volumes;
mod missing_pods;
pub(crate) mod node;
mod objects;
mod pod_range;
mod probe;
mod recoveries;
mod support;

pub(crate) use self::ceph::AdminKey;
pub(crate) use self::fences::{FENCES_KEY, Fences};
pub(crate) use self::missing_pods::MissingPod;
pub(crate) use self::objects::{START_ERRORS, pod_fact, pod_fact_of_container, priority_class_of};

use std::collections::{BTreeMap, BTreeSet};

use moncluster_api::storage::CephStorage;
use moncluster_api::{MemberName, Moment, MonCluster, ValidatedCluster, label};
use moncluster_plan::{Action, Caches, ClusterFacts, Observation, RandomIds, class_for_new_members};
use tokio::time::Duration;

use crate::build::{self, BuildContext};
use crate::error::Error;
use crate::refusals::Refusals;
use crate::worker::Worker;

/// Delay before retrying an address that another Service held.
const ADDRESS_RETRY_INTERVAL: Duration = Duration::from_secs(60);

impl Worker {
    /// Observes the cluster.
    ///
    /// # Errors
    /// Fails if a required API server request fails.
    pub(crate) async fn observe(
        &mut self,
        object: &MonCluster,
        cluster: &ValidatedCluster,
    ) -> Result<Observation, Error> {
        let status = object.status.clone().unwrap_or_default();
        self.state.is_terminating = object.metadata.deletion_timestamp.is_some();
        self.record_intact_claims();
        let stateful_sets = self.stateful_sets();
        let mut pods = self.pods();
        self.confirm_running_recovery(&status).await?;
        self.confirm_services_for_recovery().await?;
        let mut services = self.services();
        let claims = self.claims(cluster, &status, &pods).await?;
        self.add_store_checks(&mut pods);
        let mut nodes = self.nodes(cluster, &pods).await?;
        let classes = self.class_states(cluster, &status, &claims).await?;
        let class_for = |settings| class_for_new_members(settings, &status, &claims, &classes);
        let are_backups_circular = self.are_backups_circular(cluster, &status).await?;
        self.mark_nodes_without_volume(cluster, class_for(cluster), &mut nodes).await?;
        let mut alternative_nodes = BTreeMap::new();
        if let Some(alternative) = cluster.alternative() {
            alternative_nodes = self.nodes(alternative, &pods).await?;
            self.mark_nodes_without_volume(alternative, class_for(alternative), &mut alternative_nodes)
                .await?;
        }
        let settings = (cluster.generation(), cluster.is_fallback(), cluster.target_release());
        if self.state.settings.replace(settings).is_some_and(|before| before != settings) {
            // These were derived from the previous settings.
            self.state.revisions.clear();
            self.state.refusals = Refusals::default();
            self.state.missing_pods.clear();
        }
        let to_probe =
            status.members.iter().map(|member| member.name.clone()).chain(services.keys().cloned());
        self.probe(cluster, to_probe.collect()).await?;
        let ceph = self.ceph_facts(cluster, &status, &nodes).await?;
        let voters = self.voters(&status);
        let msgr1 = self.msgr1_members(&status);
        let defaults = self.context.defaults.clone();
        let priority_class = self.default_priority_class().await?;
        let scene = BuildContext {
            default_priority_class: priority_class.as_deref(),
            cluster,
            object,
            defaults: &defaults,
            fsid: status.fsid.as_deref(),
            voters: &voters,
            msgr1: &msgr1,
            pods_on_ipv6: self.are_pods_on_ipv6(),
        };
        let support = self.support(&scene).await?;
        for (name, service) in &mut services {
            let (member, expose, fenced) = (name.clone(), service.expose, service.fenced);
            let again = Action::ApplyService { member, ip: None, expose, fenced };
            service.outdated =
                self.is_outdated(&scene, name, service) && !self.state.refusals.is_recent(&again);
        }
        let image = scene.image();
        let fsid = status.fsid.clone().unwrap_or_default();
        let address_of = |name: &MemberName| {
            let known = status.member(name).and_then(|member| member.address.clone());
            known.or_else(|| {
                claims.get(name).and_then(|claim: &moncluster_plan::ClaimFact| claim.address.clone())
            })
        };
        let mut sets = BTreeMap::new();
        for (name, mut fact) in stateful_sets {
            if let Some(address) = address_of(&name) {
                let of = (cluster.generation(), image.clone(), fsid.clone(), address, msgr1.contains(&name));
                let known = self.state.revisions.get(&name).filter(|(known, _)| *known == of);
                fact.revision_wanted = match known {
                    Some((_, revision)) => revision.clone(),
                    None => build::revision(&scene, &name, &of.2, &of.3),
                };
                fact.configured &= self.is_configured(&scene, &name, &fact, &of.3, claims.get(&name));
                self.state.revisions.insert(name.clone(), (of, fact.revision_wanted.clone()));
            }
            sets.insert(name, fact);
        }
        self.state.revisions.retain(|name, _| sets.contains_key(name));
        let mut refusals: Vec<_> = self.state.refusals.reportable().collect();
        refusals.extend(self.refused_pods(&sets, &pods).await);
        self.state.rejected_addresses.retain(|_, since| since.elapsed() < ADDRESS_RETRY_INTERVAL);
        let refused: BTreeSet<_> = self
            .state
            .rejected_addresses
            .keys()
            .cloned()
            .chain(self.members_with_wrong_balancer_ip())
            .collect();
        let evictions_refused =
            pods.keys().filter(|name| self.state.refusals.is_eviction_refused(name)).cloned().collect();
        let now = self.now();
        let behind = self.context.watches.lag();
        Ok(Observation {
            now,
            fresh: RandomIds {
                fsid: uuid::Uuid::new_v4().to_string(),
                operation: uuid::Uuid::new_v4().simple().to_string(),
            },
            lease_held: true,
            caches: Caches {
                synced_at: behind.map(|behind| {
                    let seconds = i64::try_from(behind.as_secs()).unwrap_or(i64::MAX);
                    Moment::from_unix_seconds(now.unix_seconds().saturating_sub(seconds))
                }),
                errors: Vec::new(),
            },
            cluster: ClusterFacts {
                resource_version: object.metadata.resource_version.clone().unwrap_or_default(),
                deleting: object.metadata.deletion_timestamp.is_some() && !self.is_guarded(object).await?,
                finalizer: object.metadata.finalizers.iter().flatten().any(|it| it == label::FINALIZER),
                request: object
                    .metadata
                    .annotations
                    .as_ref()
                    .and_then(|all| all.get(label::REQUEST).cloned()),
                selector: build::selector(cluster.name()),
                image,
            },
            status,
            support,
            probes: self
                .state
                .probes
                .iter()
                .map(|(name, (probe, _))| (name.clone(), probe.clone()))
                .collect(),
            committed: self.state.committed.clone(),
            ceph,
            services,
            claims,
            classes,
            stateful_sets: sets,
            pods,
            nodes,
            alternative_nodes,
            addresses_refused: refused.into_iter().collect(),
            claims_taken: self.state.claims_taken.iter().cloned().collect(),
            deleted_osd_claims: self.deleted_osd_claims(),
            evictions_refused,
            recoveries: self.recoveries(),
            backup: self.backup_facts(object, are_backups_circular),
            refusals,
        })
    }

    /// Returns whether a CephStorage holds the MonCluster's deletion. Until it lets go, the monitors run as usual.
    async fn is_guarded(&self, object: &MonCluster) -> Result<bool, Error> {
        if !object.metadata.finalizers.iter().flatten().any(|it| it == label::VOLUMES_FINALIZER) {
            return Ok(false);
        }
        let is_for_cluster = |it: &CephStorage| {
            it.metadata.namespace == object.metadata.namespace && it.spec.cluster == self.name()
        };
        // The cache may still be empty: startup does not wait for this watch.
        Ok(!self.context.watches.storages.filter(is_for_cluster).is_empty()
            || self.list_live().await?.iter().any(|it| {
                it.0.as_ref().map_or_else(|it| it.json["spec"]["cluster"] == self.name(), is_for_cluster)
            }))
    }

    pub(crate) fn now(&self) -> Moment {
        self.context.clock.now().into()
    }
}

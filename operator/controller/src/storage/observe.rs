//! Converts the Kubernetes objects of a CephStorage into facts for its planner.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use moncluster_api::storage::{CephStorage, StorageNames, VolumeMode};
use moncluster_api::{MemberName, Moment, MonClusterStatus, label};
use moncluster_storage::{
    Ceph, ClaimFact, ClaimState, ClusterFacts, Daemon, NodeFact, Observation, PodFact, SecretFact, SetFact,
};

use super::StorageWorker;
use crate::error::Error;
use crate::execute::Object;
use crate::monitors::Endpoint;
use crate::object_cache::ObjectCache;
use crate::{keyring, observe};

/// Maximum number of OSDs that one reconcile creates.
const NEW_OSDS_MAX: usize = 8;
/// Maximum length of a pod's message in the status, in characters.
const MESSAGE_MAX: usize = 400;

impl StorageWorker {
    pub(super) async fn observe(&mut self, storage: CephStorage) -> Result<Observation, Error> {
        let (watches, (namespace, name)) = (self.objects.context.watches.clone(), self.key.clone());
        if watches.lag().is_none_or(|lag| !lag.is_zero()) {
            return Err(Error::Stale("the cache".into()));
        }
        let cluster = watches.clusters.get(&namespace, &storage.spec.cluster);
        let status = cluster.as_ref().and_then(|it| it.status.clone()).unwrap_or_default();
        let sets = self.by_daemon(&watches.stateful_sets, "", set_fact);
        let mut secrets = BTreeMap::new();
        for daemon in sets.keys() {
            let Some(secret) = self.objects.own_secret(&daemon.object_name(&name)).await? else { continue };
            let keyring = secret
                .data
                .as_ref()
                .and_then(|it| str::from_utf8(&it.get("keyring")?.0).ok())
                .unwrap_or_default();
            let fingerprint = keyring::fingerprint(keyring.split_whitespace().last().unwrap_or_default());
            secrets.insert(
                *daemon,
                SecretFact { fingerprint, stale_pod: text(secret.annotations(), label::STALE_POD) },
            );
        }
        let mut storage_classes = Vec::new();
        for class in storage.status.iter().flat_map(|status| &status.storage_classes) {
            storage_classes.extend(self.own_class(class).await?.map(|_| class.clone()));
        }
        let ceph = match cluster {
            Some(_) => self.read_ceph(&status).await?,
            None => Err(format!("the MonCluster {} does not exist", storage.spec.cluster)),
        };
        let config = watches.config_maps.get(&namespace, &self.objects.names().client_config());
        let version_pod = watches
            .pods
            .get(&namespace, &StorageNames { namespace: &namespace, storage: &name }.version_pod());
        let storages = watches
            .storages
            .filter(|it| it.namespace() == storage.namespace() && it.spec.cluster == storage.spec.cluster);
        Ok(Observation {
            now: self.objects.now(),
            storages: storages
                .iter()
                .filter_map(|it| Some((moment(&it.creation_timestamp()?), it.name_any())))
                .collect(),
            storage,
            any_user: self.objects.context.defaults.any_user,
            cluster: ClusterFacts {
                hibernated: status.hibernated_since.is_some(),
                msgr1: status.endpoints.msgr1,
                csi_config: config.and_then(|it| it.data.as_ref()?.get("config.json").cloned()),
            },
            ceph,
            sets,
            pods: self.by_daemon(&watches.pods, "-0", pod_fact),
            secrets,
            claims: self
                .by_daemon(&watches.claims, "", claim_fact)
                .into_iter()
                .map(|(osd, it)| (osd.index, it))
                .collect(),
            version_pod: version_pod.filter(|pod| self.owns(&**pod)).map(|pod| pod_fact(&pod)),
            nodes: watches
                .nodes
                .filter(|_| true)
                .iter()
                .map(|node| (node.name_any(), node_fact(node)))
                .collect(),
            storage_classes,
            answers: BTreeMap::new(),
            errors: self.errors.clone(),
            uuids: (0..NEW_OSDS_MAX).map(|_| uuid::Uuid::new_v4().to_string()).collect(),
        })
    }

    async fn read_ceph(&mut self, status: &MonClusterStatus) -> Result<Result<Ceph, String>, Error> {
        let access = self.objects.credentials().await?;
        let endpoint = |member: &MemberName| {
            let pod =
                self.objects.context.watches.pods.get(&self.key.0, &self.objects.names().pod(member))?;
            let ip = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
            Some((
                member.clone(),
                Endpoint { ip, port: moncluster_api::admin_port(&pod)?, access: access.clone()? },
            ))
        };
        let monitors = status.quorum.in_quorum.iter().filter_map(endpoint).collect();
        Ok(self.ceph.observe(monitors, status.fsid.as_deref().unwrap_or_default()).await)
    }

    fn owns<K: Object>(&self, object: &K) -> bool {
        self.objects.owns(object.meta()) && object.labels().get(label::STORAGE) == Some(&self.key.1)
    }

    /// Returns the facts of the daemons' objects. A copy with the same labels and another name is ignored.
    fn by_daemon<K: Object, F>(
        &self,
        cache: &ObjectCache<K>,
        suffix: &str,
        fact: fn(&K) -> F,
    ) -> BTreeMap<Daemon, F> {
        let found = cache.filter(|object| self.owns(object));
        let facts = found.iter().filter_map(|object| {
            let daemon = Daemon::from_instance(object.labels().get(label::INSTANCE)?)?;
            (object.name_any() == daemon.object_name(&self.key.1) + suffix).then(|| (daemon, fact(object)))
        });
        facts.collect()
    }
}

fn set_fact(set: &StatefulSet) -> SetFact {
    let spec = set.spec.as_ref();
    let labels = spec.and_then(|it| it.template.metadata.as_ref()?.labels.as_ref());
    SetFact {
        uid: set.uid().unwrap_or_default(),
        revision: labels.map(|labels| text(labels, label::REVISION)).unwrap_or_default(),
        image: spec
            .and_then(|it| it.template.spec.as_ref()?.containers.first()?.image.clone())
            .unwrap_or_default(),
        replicas: spec.and_then(|it| it.replicas).unwrap_or(1),
    }
}

fn pod_fact(pod: &Pod) -> PodFact {
    // The container is named after the component. Others may be injected sidecars.
    let name = text(pod.labels(), "app.kubernetes.io/component");
    let common = observe::pod_fact_of_container(pod, &name);
    let status = pod.status.as_ref();
    let container = status.and_then(|it| it.container_statuses.as_ref()?.iter().find(|it| it.name == name));
    let ended = container.and_then(|it| {
        [&it.state, &it.last_state].into_iter().flatten().find_map(|it| it.terminated.as_ref())
    });
    let shorten = |text: &str| text.chars().take(MESSAGE_MAX).collect::<String>();
    PodFact {
        uid: common.uid,
        revision: common.revision,
        created: pod.metadata.creation_timestamp.as_ref().map(moment),
        deleted: pod.metadata.deletion_timestamp.as_ref().map(moment),
        node: common.node,
        ips: status.iter().flat_map(|it| it.pod_ips.iter().flatten()).map(|it| it.ip.clone()).collect(),
        ready: common.ready,
        start_error: common.unschedulable_why.or(common.start_error).as_deref().map(shorten),
        exit: ended.map(|it| {
            let reason = it.reason.as_deref().unwrap_or_default();
            let line = it.message.as_ref().and_then(|it| it.trim().lines().last());
            (it.exit_code, shorten(line.filter(|_| reason != "OOMKilled").unwrap_or(reason)))
        }),
    }
}

fn claim_fact(claim: &PersistentVolumeClaim) -> ClaimFact {
    let (annotations, spec) = (claim.annotations(), claim.spec.clone().unwrap_or_default());
    let bytes = |sizes: Option<&BTreeMap<String, Quantity>>| {
        sizes.and_then(|it| observe::parse_quantity(&it.get("storage")?.0)).unwrap_or(0)
    };
    ClaimFact {
        uid: claim.uid().unwrap_or_default(),
        resource_version: claim.resource_version().unwrap_or_default(),
        fsid: text(annotations, label::FSID),
        osd_uuid: text(annotations, label::OSD_UUID),
        state: ClaimState::parse(&text(annotations, label::OSD_STATE)),
        bound: spec.volume_name.is_some_and(|name| !name.is_empty()),
        deleting: claim.metadata.deletion_timestamp.is_some(),
        overwrite: text(annotations, label::OVERWRITE) == "true",
        revision: text(annotations, label::REVISION),
        mode: if spec.volume_mode.as_deref() == Some("Block") {
            VolumeMode::Block
        } else {
            VolumeMode::Filesystem
        },
        requested_bytes: bytes(spec.resources.as_ref().and_then(|it| it.requests.as_ref())),
        capacity_bytes: bytes(claim.status.as_ref().and_then(|it| it.capacity.as_ref())),
    }
}

fn node_fact(node: &Node) -> NodeFact {
    let mut conditions = node.status.iter().flat_map(|it| it.conditions.iter().flatten());
    NodeFact {
        ready: conditions.any(|it| it.type_ == "Ready" && it.status == "True"),
        cordoned: node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true)),
        taints: node
            .spec
            .iter()
            .flat_map(|spec| spec.taints.iter().flatten())
            .map(|it| it.key.clone())
            .collect(),
        labels: node.labels().clone(),
    }
}

fn moment(time: &Time) -> Moment {
    Moment::from_unix_seconds(time.0.as_second())
}

fn text(map: &BTreeMap<String, String>, key: &str) -> String {
    map.get(key).cloned().unwrap_or_default()
}

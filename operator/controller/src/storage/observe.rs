//! Converts the Kubernetes objects of a CephStorage into facts for its planner.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use moncluster_api::storage::{CephStorage, Memory, StorageNames, VolumeMode};
use moncluster_api::{MemberName, Moment, MonClusterStatus, PlacementSpec, label};
use moncluster_plan::ClassState;
use moncluster_storage::{
    Ceph, ClaimFact, ClaimState, ClientVolume, ClusterFacts, Daemon, Guard, MonitorPod, NodeFact,
    Observation, PodFact, SecretFact, SetFact, UnboundVolume, VolumeFact,
};

use super::StorageWorker;
use crate::error::Error;
use crate::execute::Object;
use crate::monitors::Endpoint;
use crate::object_cache::ObjectCache;
use crate::observe::node;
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
        self.objects.record_intact_claims();
        self.objects.state.is_terminating = storage.metadata.deletion_timestamp.is_some();
        let sets = self
            .by_daemon(&watches.stateful_sets, "", |it| set_fact(it, self.objects.needs_owner(&it.metadata)));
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
        let names = StorageNames { namespace: &namespace, storage: &name };
        let [storage_classes, snapshot_classes] = self.own_classes(&storage, names).await?;
        let nodes = watches.nodes.filter(|_| true);
        let mut claims = BTreeMap::new();
        let volume = |claim: &PersistentVolumeClaim| {
            watches.volumes.get("", claim.spec.as_ref()?.volume_name.as_ref()?)
        };
        for (osd, (mut claim, volume)) in
            self.by_daemon(&watches.claims, "", |it| (claim_fact(it), volume(it)))
        {
            claim.volume = volume.as_ref().map(|it| VolumeFact {
                name: it.name_any(),
                is_retained: it.spec.as_ref().and_then(|it| it.persistent_volume_reclaim_policy.as_deref())
                    == Some("Retain"),
                is_portable: node::is_portable(it),
                nodes: node::nodes_of_volume(it, &nodes),
            });
            let class = claim.class.as_deref().unwrap_or_default();
            claim.is_circular = self.objects.is_circular(class, volume.as_deref(), &status).await?;
            claim.has_usable_class = self.objects.class_state(class, &status).await? == ClassState::Usable;
            if let Some(class) = &claim.class {
                claim.is_expandable =
                    self.class(class).await?.is_some_and(|it| it.allow_volume_expansion == Some(true));
            }
            claims.insert(osd.index, claim);
        }
        let placement = storage
            .spec
            .osds
            .pod_template
            .as_ref()
            .and_then(|it| it.placement.as_ref())
            .unwrap_or(&storage.spec.placement);
        let mut placement = PlacementSpec {
            node_selector: placement.node_selector.clone(),
            tolerations: placement.tolerations.clone(),
            ..PlacementSpec::default()
        };
        placement.node_selector.entry("kubernetes.io/os".into()).or_insert_with(|| "linux".into());
        let classes = storage.status.as_ref().map_or(&[][..], |it| &it.storage_classes);
        let volumes = watches.volumes.filter(|_| true);
        let client_volumes = volumes.iter().filter_map(|it| client_volume(it, classes)).collect();
        let unbound_volumes = volumes.iter().filter_map(|it| unbound_volume(it, names)).collect();
        let default_priority_class = self.objects.default_priority_class().await?;
        let ceph = match &cluster {
            Some(_) => self.read_ceph(&status).await?,
            None => Err(format!("the MonCluster {} does not exist", storage.spec.cluster)),
        };
        let config = watches.config_maps.get(&namespace, &self.objects.names().client_config());

        let own_pod = |name: String| {
            watches.pods.get(&namespace, &name).filter(|pod| self.owns(&**pod)).map(|pod| pod_fact(&pod))
        };
        let monitor = |member: &MemberName| {
            monitor_pod(&*watches.pods.get(&namespace, &self.objects.names().pod(member))?)
        };
        let storages = watches
            .storages
            .filter(|it| it.namespace() == storage.namespace() && it.spec.cluster == storage.spec.cluster);
        let csi = self.objects.context.csi.lock();
        let monitor_list_error =
            csi.list_errors.get(&format!("{namespace}/{}", storage.spec.cluster)).cloned();
        Ok(Observation {
            now: self.objects.now(),
            storages: storages
                .iter()
                .filter_map(|it| Some((moment(&it.creation_timestamp()?), it.name_any())))
                .collect(),
            storage,
            any_user: self.objects.context.defaults.any_user,
            default_priority_class,
            unbound_volumes,
            cluster: ClusterFacts {
                hibernated: status.hibernated_since.is_some(),
                msgr1: status.endpoints.msgr1,
                ports: cluster
                    .iter()
                    .flat_map(|it| [it.spec.network.msgr2_port, it.spec.admin.port])
                    .collect(),
                csi_config: config.and_then(|it| it.data.as_ref()?.get("config.json").cloned()),
                monitor_list_error,
                fsid: status.fsid.clone(),
                guard: cluster.as_ref().map(|it| &it.metadata).map(|it| {
                    Guard::of(
                        it.finalizers.as_ref(),
                        it.annotations.as_ref(),
                        it.deletion_timestamp.is_some(),
                    )
                }),
                monitor: status.quorum.in_quorum.iter().find_map(monitor),
            },
            ceph,
            sets,
            pods: self.by_daemon(&watches.pods, "-0", pod_fact),
            secrets,
            claims,
            version_pod: own_pod(names.version_pod()),
            import_pod: own_pod(names.import_pod()),
            nodes: nodes.iter().map(|node| (node.name_any(), node_fact(node, &placement))).collect(),
            client_volumes,
            storage_classes,
            snapshot_classes,
            class_policy: self.objects.context.defaults.class_policy.clone(),
            csi: csi.facts.clone(),
            policies: watches.policies.filter(|it| self.owns(it)).iter().map(|it| it.name_any()).collect(),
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
        // Until then the first monitor's store may still be rejected.
        let monitors =
            status.quorum.in_quorum.iter().filter(|_| status.bootstrapped).filter_map(endpoint).collect();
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
        fact: impl Fn(&K) -> F,
    ) -> BTreeMap<Daemon, F> {
        let found = cache.filter(|object| self.owns(object));
        let facts = found.iter().filter_map(|object| {
            let daemon = Daemon::from_instance(object.labels().get(label::INSTANCE)?)?;
            (object.name_any() == daemon.object_name(&self.key.1) + suffix).then(|| (daemon, fact(object)))
        });
        facts.collect()
    }
}

fn set_fact(set: &StatefulSet, needs_owner: bool) -> SetFact {
    let spec = set.spec.as_ref();
    let labels = spec.and_then(|it| it.template.metadata.as_ref()?.labels.as_ref());
    let container = spec.and_then(|it| it.template.spec.as_ref()?.containers.first());
    SetFact {
        needs_owner,
        uid: set.uid().unwrap_or_default(),
        revision: labels.map(|labels| text(labels, label::REVISION)).unwrap_or_default(),
        spread: labels.map(|labels| text(labels, label::SPREAD)).unwrap_or_default(),
        image: container.and_then(|it| it.image.clone()).unwrap_or_default(),
        script: container.and_then(|it| it.command.as_ref()?.last().cloned()).unwrap_or_default(),
        priority_class: observe::priority_class_of(set).unwrap_or_default().into(),
        replicas: spec.and_then(|it| it.replicas).unwrap_or(1),
    }
}

fn pod_fact(pod: &Pod) -> PodFact {
    // The container is named after the component. Others may be injected sidecars.
    let name = text(pod.labels(), "app.kubernetes.io/component");
    let common = observe::pod_fact_of_container(pod, &name);
    let status = pod.status.as_ref();
    let container = status.and_then(|it| it.container_statuses.as_ref()?.iter().find(|it| it.name == name));
    let failed_init = status.and_then(|it| {
        it.init_container_statuses
            .iter()
            .flatten()
            .find_map(|it| it.state.as_ref()?.terminated.as_ref().filter(|it| it.exit_code != 0))
    });
    let spec = pod.spec.as_ref().and_then(|spec| spec.containers.iter().find(|it| it.name == name));
    let ended = container.and_then(|it| {
        let has_recovered = it.ready || (it.started == Some(true) && spec?.startup_probe.is_some());
        [it.state.as_ref(), it.last_state.as_ref().filter(|_| !has_recovered)]
            .into_iter()
            .flatten()
            .find_map(|it| it.terminated.as_ref())
            // The kubelet reports this for a container from before a reboot, with a log line that explains nothing.
            .filter(|it| it.reason.as_deref() != Some("Unknown"))
    });
    let shorten = |text: &str| text.chars().take(MESSAGE_MAX).collect::<String>();
    PodFact {
        uid: common.uid,
        revision: common.revision,
        memory_limit_bytes: Memory::of(spec.and_then(|it| it.resources.as_ref())).limit_bytes,
        script: spec.and_then(|it| it.command.as_ref()?.last().cloned()).unwrap_or_default(),
        spread: text(pod.labels(), label::SPREAD),
        crush_host: text(pod.labels(), label::CRUSH_HOST),
        osd_bytes: text(pod.annotations(), label::OSD_BYTES).parse().unwrap_or(0),
        has_failed: status.is_some_and(|it| it.phase.as_deref() == Some("Failed")),
        created: pod.metadata.creation_timestamp.as_ref().map(moment),
        deleted: pod.metadata.deletion_timestamp.as_ref().map(moment),
        node: common.node,
        ips: status.iter().flat_map(|it| it.pod_ips.iter().flatten()).map(|it| it.ip.clone()).collect(),
        ready: common.ready,
        start_error: common.unschedulable_why.or(common.start_error).as_deref().map(shorten),
        exit: ended.or(failed_init).map(|it| {
            let reason = it.reason.as_deref().unwrap_or_default();
            let line = it.message.as_ref().and_then(|it| it.trim().lines().last());
            (it.exit_code, shorten(line.filter(|_| reason != "OOMKilled").unwrap_or(reason)))
        }),
    }
}

fn claim_fact(claim: &PersistentVolumeClaim) -> ClaimFact {
    let (annotations, spec) = (claim.annotations(), claim.spec.clone().unwrap_or_default());
    let mut conditions = claim.status.iter().flat_map(|it| it.conditions.iter().flatten());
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
        mode: volume_mode(spec.volume_mode.as_deref()),
        requested_bytes: bytes(spec.resources.as_ref().and_then(|it| it.requests.as_ref())),
        capacity_bytes: bytes(claim.status.as_ref().and_then(|it| it.capacity.as_ref())),
        class: spec.storage_class_name.filter(|name| !name.is_empty()),
        awaits_node_expansion: conditions
            .any(|it| it.type_ == "FileSystemResizePending" && it.status == "True"),
        adjusted_bytes: text(annotations, label::OSD_BYTES).parse().ok(),
        adopt: text(annotations, label::ADOPT) == "true",
        is_lost: claim.status.as_ref().is_some_and(|it| it.phase.as_deref() == Some("Lost")),
        is_expandable: false,
        is_circular: false,
        has_usable_class: false,
        volume: None,
    }
}

/// A `claimRef` has a UID once a PVC has bound the volume.
fn unbound_volume(volume: &PersistentVolume, names: StorageNames<'_>) -> Option<UnboundVolume> {
    let spec = volume.spec.as_ref().filter(|_| volume.metadata.deletion_timestamp.is_none())?;
    let reserved_for = match &spec.claim_ref {
        None => None,
        Some(claim) => {
            let is_near = claim.uid.is_none() && claim.namespace.as_deref() == Some(names.namespace);
            let name = claim.name.as_ref().filter(|_| is_near)?;
            Some(name.strip_prefix(&names.daemon("osd", ""))?.parse().ok()?)
        }
    };
    Some(UnboundVolume {
        name: volume.name_any(),
        class: spec.storage_class_name.clone().unwrap_or_default(),
        mode: volume_mode(spec.volume_mode.as_deref()),
        capacity_bytes: bytes(spec.capacity.as_ref()),
        reserved_for,
    })
}

fn volume_mode(text: Option<&str>) -> VolumeMode {
    if text == Some("Block") { VolumeMode::Block } else { VolumeMode::Filesystem }
}

fn bytes(sizes: Option<&BTreeMap<String, Quantity>>) -> u64 {
    sizes.and_then(|it| moncluster_api::parse_quantity(&it.get("storage")?.0)).unwrap_or(0)
}

fn client_volume(volume: &PersistentVolume, classes: &[String]) -> Option<ClientVolume> {
    let spec = volume.spec.as_ref()?;
    let class = spec.storage_class_name.clone().unwrap_or_default();
    let cluster_id =
        spec.csi.as_ref().and_then(|it| it.volume_attributes.as_ref()?.get(node::CLUSTER_ID).cloned());
    let claim = spec
        .claim_ref
        .as_ref()
        .and_then(|it| Some(format!("{}/{}", it.namespace.as_ref()?, it.name.as_ref()?)));
    (cluster_id.is_some() || classes.contains(&class)).then(|| ClientVolume {
        name: volume.name_any(),
        claim,
        class,
        cluster_id,
    })
}

fn monitor_pod(pod: &Pod) -> Option<MonitorPod> {
    let spec = pod.spec.as_ref()?;
    let container = spec.containers.iter().find(|it| it.name == "mon")?;
    Some(MonitorPod {
        image: container.image.clone()?,
        pull_policy: container.image_pull_policy.clone(),
        pull_secrets: spec.image_pull_secrets.iter().flatten().map(|it| it.name.clone()).collect(),
        admin_port: moncluster_api::admin_port(pod)?,
    })
}

fn node_fact(node: &Node, placement: &PlacementSpec) -> NodeFact {
    let mut conditions = node.status.iter().flat_map(|it| it.conditions.iter().flatten());
    NodeFact {
        ready: conditions.any(|it| it.type_ == "Ready" && it.status == "True"),
        cordoned: node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true)),
        fits_osds: node::fact(node, placement).fits,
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_exit_before_a_successful_start_explains_no_later_outage() {
        for (started, exit) in [(false, Some((1, "not blank".into()))), (true, None)] {
            let pod = json!({
                "metadata": {"labels": {"app.kubernetes.io/component": "osd"}},
                "spec": {"containers": [{"name": "osd", "startupProbe": {}}]},
                "status": {"containerStatuses": [{
                    "name": "osd", "started": started, "state": {"running": {}},
                    "lastState": {"terminated": {"exitCode": 1, "message": "not blank"}},
                }]},
            });
            assert_eq!(pod_fact(&serde_json::from_value(pod).unwrap()).exit, exit);
        }
    }
}

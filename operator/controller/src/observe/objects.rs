//! Converts the members' Kubernetes objects into facts for the planner.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{Api, ObjectMeta};
use moncluster_api::{
    ExposeType, MemberName, Moment, MonClusterStatus, Portability, ValidatedCluster, label, parse_quantity,
};
use moncluster_plan::{
    ClaimFact, ClaimPhase, ClassState, ContainerState, PodFact, PodPhase, Role, ServiceFact, StatefulSetFact,
    StoreCheck, SupportState,
};

use super::node;
use crate::build::{self, BuildContext};
use crate::error::{Error, api_error};
use crate::worker::Worker;

impl Worker {
    pub(super) fn stateful_sets(&self) -> BTreeMap<MemberName, StatefulSetFact> {
        let found = self.context.watches.stateful_sets.filter(|set| self.owns(&set.metadata));
        let facts = found.iter().filter_map(|set| {
            let member = member_of(&set.metadata)?;
            (set.metadata.name.as_deref() == Some(&self.names().member(&member))).then_some(())?;
            let role = match label_of(&set.metadata, label::ROLE)? {
                "bootstrap" => Role::Bootstrap,
                "learner" => Role::Learner,
                _ => Role::Voter,
            };
            let replicas = set.spec.as_ref().and_then(|spec| spec.replicas);
            let fact = StatefulSetFact {
                uid: uid(&set.metadata),
                resource_version: version(&set.metadata),
                role,
                revision: annotation(&set.metadata, label::REVISION).unwrap_or_default().to_owned(),
                revision_wanted: String::new(),
                replicas: replicas.and_then(|replicas| u32::try_from(replicas).ok()).unwrap_or(1),
                configured: !self.needs_owner(&set.metadata),
                deleting: set.metadata.deletion_timestamp.is_some(),
            };
            Some((member, fact))
        });
        facts.collect()
    }

    /// Returns whether the member's ConfigMap and PriorityClass are up to date. Spec changes that are not rolled out yet
    /// are ignored: they are applied with the next pod template.
    pub(super) fn is_configured(
        &self,
        scene: &BuildContext<'_>,
        member: &MemberName,
        set: &StatefulSetFact,
        address: &str,
        claim: Option<&ClaimFact>,
    ) -> bool {
        let fsid = scene.fsid.unwrap_or_default();
        let claim_uid = claim.map(|claim| claim.uid.as_str());
        let mut wanted = build::member_config(scene, member, set.role, fsid, address, claim_uid);
        if set.revision != set.revision_wanted {
            wanted.data = None;
        } else if let Some(live) =
            self.context.watches.stateful_sets.get(self.namespace(), &self.names().member(member))
            && priority_class_of(&live) != scene.priority_class()
        {
            return false;
        }
        let present = self.context.watches.config_maps.get(self.namespace(), &self.names().member(member));
        self.compare_with_desired(&wanted, present.as_deref()) == SupportState::Current
    }

    /// Returns the HTTP ports of the members' pods. They differ from `admin.port` while a change of it is rolled
    /// out.
    pub(crate) fn admin_ports(&self) -> BTreeSet<u16> {
        let pods = self.context.watches.pods.filter(|pod| self.owns(&pod.metadata));
        pods.iter().filter_map(|pod| moncluster_api::admin_port(pod)).collect()
    }

    /// Returns the desired PodDisruptionBudget.
    pub(crate) fn disruption_budget(&self, scene: &BuildContext<'_>) -> Option<PodDisruptionBudget> {
        let ready =
            self.pods().into_iter().filter(|(_, pod)| pod.ready && !pod.deleting).map(|(name, _)| name);
        let answering = self.state.probes.iter().filter(|(_, (probe, _))| probe.answer.is_some());
        build::disruption_budget(scene, &ready.collect(), &answering.map(|(name, _)| name.clone()).collect())
    }

    pub(super) fn services(&self) -> BTreeMap<MemberName, ServiceFact> {
        let found = self.context.watches.services.filter(|service| self.owns(&service.metadata));
        let facts = found.iter().filter_map(|service| {
            let member = member_of(&service.metadata)?;
            (service.metadata.name.as_deref() == Some(&self.names().member(&member))).then_some(())?;
            let spec = service.spec.as_ref();
            let balancer = balancer_of(service);
            let cluster_ip =
                spec.and_then(|spec| spec.cluster_ip.clone()).filter(|ip| !ip.is_empty() && ip != "None");
            let fact = ServiceFact {
                uid: uid(&service.metadata),
                resource_version: version(&service.metadata),
                ip: match &balancer {
                    None => cluster_ip,
                    Some(balancer) => balancer.ip.clone(),
                },
                expose: balancer.as_ref().map(|_| ExposeType::LoadBalancer),
                only_named: balancer.is_some_and(|balancer| balancer.ip.is_none() && balancer.has_hostname),
                msgr1: spec
                    .and_then(|spec| spec.ports.as_ref())
                    .is_some_and(|ports| ports.iter().any(|port| port.name.as_deref() == Some("msgr1"))),
                fenced: spec
                    .and_then(|spec| spec.selector.as_ref())
                    .is_some_and(|selector| selector.contains_key("moncluster.io/fenced")),
                outdated: false,
                deleting: service.metadata.deletion_timestamp.is_some(),
            };
            Some((member, fact))
        });
        facts.collect()
    }

    /// Returns whether a member's Service differs from the desired one at its current address.
    pub(super) fn is_outdated(
        &self,
        scene: &BuildContext<'_>,
        member: &MemberName,
        service: &ServiceFact,
    ) -> bool {
        let present = self.context.watches.services.get(self.namespace(), &self.names().member(member));
        let asked = present.as_deref().and_then(balancer_of).and_then(|balancer| balancer.requested_ip);
        let ip = asked.as_ref().or(service.ip.as_ref()).map(String::as_str);
        let wanted = build::service(scene, member, ip, service.expose, service.fenced);
        let prunable = |service: &Service| build::can_be_pruned(&service.metadata, self.name());
        present.as_deref().is_some_and(prunable)
            || self.compare_with_desired(&wanted, present.as_deref()) == SupportState::Differs
    }

    /// Returns the members whose load balancer IP differs from the requested one.
    pub(super) fn members_with_wrong_balancer_ip(&self) -> impl Iterator<Item = MemberName> {
        let found = self.context.watches.services.filter(|service| self.owns(&service.metadata));
        found.into_iter().filter_map(|service| {
            let balancer = balancer_of(&service)?;
            (balancer.requested_ip? != balancer.ip?).then(|| member_of(&service.metadata))?
        })
    }

    pub(super) fn pods(&self) -> BTreeMap<MemberName, PodFact> {
        let found = self.context.watches.pods.filter(|pod| self.owns(&pod.metadata));
        let facts = found.iter().filter_map(|pod| {
            let member = member_of(&pod.metadata)?;
            (pod.metadata.name.as_deref() == Some(&self.names().pod(&member))).then_some(())?;
            Some((member, pod_fact(pod)))
        });
        facts.collect()
    }

    /// Returns the PVCs. A member's PVC that is missing from the cache is read from the API server, because its
    /// absence triggers a replacement.
    pub(super) async fn claims(
        &mut self,
        cluster: &ValidatedCluster,
        status: &MonClusterStatus,
        pods: &BTreeMap<MemberName, PodFact>,
    ) -> Result<BTreeMap<MemberName, ClaimFact>, Error> {
        for member in status.members.iter().filter(|member| member.pvc_uid.is_some()) {
            let name = self.names().claim(&member.name);
            if self.context.watches.claims.get(self.namespace(), &name).is_none()
                && let Some(claim) = self
                    .api::<PersistentVolumeClaim>()
                    .get_opt(&name)
                    .await
                    .map_err(api_error(format!("cannot read PVC {name}")))?
            {
                self.context.watches.claims.record_write(claim);
            }
        }
        let found = self.context.watches.claims.filter(|claim| self.owns(&claim.metadata));
        let mut facts = BTreeMap::new();
        for claim in &found {
            let Some(member) = member_of(&claim.metadata) else { continue };
            if claim.metadata.name.as_deref() == Some(&self.names().claim(&member)) {
                let fact = self.claim_fact(cluster, status, claim, pods.get(&member)).await?;
                facts.insert(member, fact);
            }
        }
        Ok(facts)
    }

    /// Returns the names of the Terminating PVCs that pods of OSDs use.
    pub(super) fn deleted_osd_claims(&self) -> Vec<String> {
        let watches = &self.context.watches;
        let deleted = watches.claims.filter(|PersistentVolumeClaim { metadata, .. }| {
            self.owns(metadata)
                && label_of(metadata, label::STORAGE).is_some()
                && metadata.deletion_timestamp.is_some()
        });
        let is_used = |name: &String| {
            let pod = watches.pods.get(self.namespace(), &format!("{name}-0"));
            pod.is_some_and(|pod| pod_fact(&pod).node.is_some())
        };
        deleted.iter().filter_map(|claim| claim.metadata.name.clone()).filter(is_used).collect()
    }

    async fn claim_fact(
        &mut self,
        cluster: &ValidatedCluster,
        status: &MonClusterStatus,
        claim: &PersistentVolumeClaim,
        pod: Option<&PodFact>,
    ) -> Result<ClaimFact, Error> {
        let spec = claim.spec.as_ref();
        let phase = match claim.status.as_ref().and_then(|status| status.phase.as_deref()) {
            Some("Bound") => ClaimPhase::Bound,
            Some("Lost") => ClaimPhase::Lost,
            _ => ClaimPhase::Pending,
        };
        let volume_name = spec.and_then(|spec| spec.volume_name.clone()).filter(|name| !name.is_empty());
        let volume = match &volume_name {
            Some(name) => self.volume(name).await?,
            None => None,
        };
        let failed = volume.as_ref().is_some_and(|volume| {
            volume.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Failed")
        });
        let nodes = match cluster.spec().storage.portability {
            Portability::Auto => {
                let nodes = self.context.watches.nodes.filter(|_| true);
                volume.as_ref().and_then(|volume| node::nodes_of_volume(volume, &nodes))
            }
            Portability::Portable => None,
            Portability::NodeLocal => pod.and_then(|pod| pod.node.clone()).map(|node| vec![node]),
        };
        let requested = spec
            .and_then(|spec| spec.resources.as_ref())
            .and_then(|resources| resources.requests.as_ref())
            .and_then(|requests| requests.get("storage"))
            .and_then(|quantity| parse_quantity(&quantity.0))
            .unwrap_or(0);
        let class = spec.and_then(|spec| spec.storage_class_name.clone());
        let template = &cluster.spec().storage.volume_claim_template;
        let modes = spec.and_then(|spec| spec.access_modes.as_ref());
        let circular =
            self.is_circular(class.as_deref().unwrap_or_default(), volume.as_ref(), status).await?;
        let has_other_class = match &template.storage_class_name {
            Some(wanted) => {
                Some(wanted) != class.as_ref()
                    && self.class_state(wanted, status).await? != ClassState::Circular
            }
            None => false,
        };
        let outdated = has_other_class
            || modes.is_some_and(|modes| {
                BTreeSet::from_iter(modes) != BTreeSet::from_iter(&template.access_modes)
            });
        let status = claim.status.as_ref();
        let capacity = status.and_then(|status| parse_quantity(&status.capacity.as_ref()?.get("storage")?.0));
        // This condition means that the volume is expanded, and only the file system resize waits for the kubelet.
        let mut conditions = status.into_iter().flat_map(|status| status.conditions.iter().flatten());
        let has_grown = conditions.any(|it| it.type_ == "FileSystemResizePending" && it.status == "True");
        let expandable = match &class {
            Some(class) if requested < cluster.requested().storage_bytes() => {
                let class = self.storage_class(class).await?;
                class.and_then(|class| class.allow_volume_expansion).unwrap_or(false)
            }
            Some(_) | None => false,
        };
        Ok(ClaimFact {
            uid: uid(&claim.metadata),
            resource_version: version(&claim.metadata),
            phase,
            deleting: claim.metadata.deletion_timestamp.is_some(),
            fsid: annotation(&claim.metadata, label::FSID).map(str::to_owned),
            address: annotation(&claim.metadata, label::ADDRESS).map(str::to_owned),
            expose: annotation(&claim.metadata, label::EXPOSE)
                .and_then(|text| serde_json::from_value(text.into()).ok()),
            retired_until: annotation(&claim.metadata, label::RETIRED_UNTIL)
                .and_then(|text| text.parse::<Moment>().ok()),
            prunable: build::can_be_pruned(&claim.metadata, self.name()),
            bytes: requested,
            capacity,
            expanding: capacity.is_some_and(|capacity| capacity < requested) && !has_grown,
            outdated,
            class: class.unwrap_or_default(),
            circular,
            expandable,
            volume_missing: volume_name.is_some()
                && phase != ClaimPhase::Pending
                && (volume.is_none() || failed),
            nodes,
        })
    }

    /// Returns a PersistentVolume. One that is missing from the cache is read from the API server, because its
    /// absence triggers a replacement.
    async fn volume(&self, name: &str) -> Result<Option<PersistentVolume>, Error> {
        if let Some(volume) = self.context.watches.volumes.get("", name) {
            return Ok(Some((*volume).clone()));
        }
        let api: Api<PersistentVolume> = Api::all(self.context.client.clone());
        let volume = api.get_opt(name).await.map_err(api_error(format!("cannot read volume {name}")))?;
        if let Some(volume) = &volume {
            self.context.watches.volumes.record_write(volume.clone());
        }
        Ok(volume)
    }
}

/// Returns the PriorityClass of a StatefulSet's next pod.
pub(crate) fn priority_class_of(set: &StatefulSet) -> Option<&str> {
    set.spec.as_ref()?.template.spec.as_ref()?.priority_class_name.as_deref().filter(|it| !it.is_empty())
}

/// A Service's load balancer.
struct Balancer {
    /// The IP that the Service requests.
    requested_ip: Option<String>,
    /// The assigned IP.
    ip: Option<String>,
    /// Whether the load balancer has a hostname.
    has_hostname: bool,
}

fn balancer_of(service: &Service) -> Option<Balancer> {
    let spec = service.spec.as_ref().filter(|spec| spec.type_.as_deref() == Some("LoadBalancer"))?;
    let status = service.status.as_ref().and_then(|status| status.load_balancer.as_ref());
    let points: Vec<_> = status.into_iter().flat_map(|balancer| balancer.ingress.iter().flatten()).collect();
    Some(Balancer {
        requested_ip: spec.load_balancer_ip.clone().filter(|ip| !ip.is_empty()),
        ip: points.iter().find_map(|point| point.ip.clone()).filter(|ip| !ip.is_empty()),
        has_hostname: points.iter().any(|point| point.hostname.is_some()),
    })
}

/// The kubelet's reasons for a container that it cannot start. One that crashes has an exit code instead.
pub(crate) const START_ERRORS: [&str; 7] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
];

pub(crate) fn pod_fact(pod: &Pod) -> PodFact {
    pod_fact_of_container(pod, "mon")
}

pub(crate) fn pod_fact_of_container(pod: &Pod, name: &str) -> PodFact {
    let status = pod.status.as_ref();
    let phase = match status.and_then(|status| status.phase.as_deref()) {
        Some("Running") => PodPhase::Running,
        Some("Succeeded") => PodPhase::Succeeded,
        Some("Failed") => PodPhase::Failed,
        Some("Unknown") => PodPhase::Unknown,
        _ => PodPhase::Pending,
    };
    let condition = |kind: &str| {
        status.and_then(|status| status.conditions.as_ref()?.iter().find(|condition| condition.type_ == kind))
    };
    let unschedulable = condition("PodScheduled").filter(|condition| {
        condition.status == "False" && condition.reason.as_deref() == Some("Unschedulable")
    });
    let container =
        status.and_then(|status| status.container_statuses.as_ref()?.iter().find(|it| it.name == name));
    let state = container.and_then(|container| container.state.as_ref());
    let ended = state
        .and_then(|state| state.terminated.as_ref())
        .or_else(|| container.and_then(|container| container.last_state.as_ref()?.terminated.as_ref()));
    PodFact {
        uid: uid(&pod.metadata),
        resource_version: version(&pod.metadata),
        phase,
        ready: condition("Ready").is_some_and(|condition| condition.status == "True"),
        deleting: pod.metadata.deletion_timestamp.is_some(),
        node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()).filter(|node| !node.is_empty()),
        unschedulable: unschedulable.is_some(),
        unschedulable_why: unschedulable.and_then(|condition| condition.message.clone()),
        container: match state {
            Some(state) if state.running.is_some() => ContainerState::Running,
            Some(state) if state.terminated.is_some() => ContainerState::Terminated,
            Some(_) | None => ContainerState::Waiting,
        },
        start_error: state.and_then(|state| {
            let waiting = state.waiting.as_ref()?;
            let reason = waiting.reason.as_deref().filter(|reason| START_ERRORS.contains(reason))?;
            Some(
                waiting
                    .message
                    .as_ref()
                    .map_or_else(|| reason.to_owned(), |text| format!("{reason}: {text}")),
            )
        }),
        exit_code: ended.map(|ended| ended.exit_code),
        revision: label_of(&pod.metadata, label::REVISION).unwrap_or_default().to_owned(),
        store_check: StoreCheck::default(),
    }
}

pub(super) fn uid(meta: &ObjectMeta) -> String {
    meta.uid.clone().unwrap_or_default()
}

fn version(meta: &ObjectMeta) -> String {
    meta.resource_version.clone().unwrap_or_default()
}

fn label_of<'a>(meta: &'a ObjectMeta, label: &str) -> Option<&'a str> {
    meta.labels.as_ref()?.get(label).map(String::as_str)
}

fn annotation<'a>(meta: &'a ObjectMeta, name: &str) -> Option<&'a str> {
    meta.annotations.as_ref()?.get(name).map(String::as_str)
}

fn member_of(meta: &ObjectMeta) -> Option<MemberName> {
    label_of(meta, label::MEMBER)?.parse().ok()
}

//! The objects of one member: Service, PVC and StatefulSet.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, Service, ServicePort, ServiceSpec,
    VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use moncluster_api::{ExposeType, IpFamily, MSGR1_PORT, MemberName, TrafficPolicy, label};
use moncluster_plan::Role;
use serde_json::{Value, json};

use super::{BuildContext, labels, pod};

/// Builds a member's Service. Its address is the member's identity, so it outlives the MonCluster.
///
/// It also routes to a pod that is not ready: monitors must reach each other to become ready. A fenced member's
/// Service selects no pod.
pub fn service(
    scene: &BuildContext<'_>,
    member: &MemberName,
    ip: Option<&str>,
    expose: Option<ExposeType>,
    fenced: bool,
) -> Service {
    let mut selector = labels::match_labels(scene, Some(member));
    if fenced {
        selector.insert("moncluster.io/fenced".into(), "true".into());
    }
    let mut spec = ServiceSpec {
        type_: Some("ClusterIP".into()),
        publish_not_ready_addresses: Some(true),
        selector: Some(selector),
        ports: Some(ports(scene, Some(member))),
        ip_families: match scene.cluster.network().ip_family {
            IpFamily::Auto => None,
            IpFamily::IPv4 => Some(vec!["IPv4".into()]),
            IpFamily::IPv6 => Some(vec!["IPv6".into()]),
        },
        ..ServiceSpec::default()
    };
    let mut metadata = labels::metadata(scene, &scene.cluster.names().member(member), Some(member), false);
    match expose {
        None => spec.cluster_ip = ip.map(str::to_owned),
        Some(ExposeType::LoadBalancer) => set_load_balancer(scene, member, ip, &mut metadata, &mut spec),
    }
    Service { metadata, spec: Some(spec), status: None }
}

/// Turns a Service into a LoadBalancer Service. Its external IP is also the member's address inside the Kubernetes
/// cluster: nodes route it directly, without the load balancer.
fn set_load_balancer(
    scene: &BuildContext<'_>,
    member: &MemberName,
    ip: Option<&str>,
    metadata: &mut ObjectMeta,
    spec: &mut ServiceSpec,
) {
    spec.type_ = Some("LoadBalancer".into());
    // The HTTP endpoint is not exposed: the operator and Prometheus connect to pods directly.
    spec.ports = Some(ceph_ports(scene, Some(member)));
    spec.load_balancer_ip = ip.map(str::to_owned);
    // A member keeps its address type until it is replaced, even after the spec has changed.
    let Some(expose) = &scene.cluster.network().expose else { return };
    for (key, value) in &expose.annotations {
        // The operator's own annotations take precedence.
        metadata.annotations.get_or_insert_default().entry(key.clone()).or_insert_with(|| value.clone());
    }
    spec.load_balancer_class.clone_from(&expose.load_balancer_class);
    spec.external_traffic_policy = Some(match expose.external_traffic_policy {
        TrafficPolicy::Cluster => "Cluster".into(),
        TrafficPolicy::Local => "Local".into(),
    });
}

/// Returns the ports of a monitor Service. Service meshes use `appProtocol` and fall back to the port name, and the
/// name `http` predates TLS on that endpoint.
pub(super) fn ports(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Vec<ServicePort> {
    let mut ports = ceph_ports(scene, member);
    ports.push(port("http", scene.cluster.spec().admin.port, "https"));
    ports
}

fn ceph_ports(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Vec<ServicePort> {
    let mut ports = vec![port("msgr2", scene.cluster.network().msgr2_port, "tcp")];
    if scene.opens_msgr1(member) {
        // Targets the port by number: adding a named port to the pod would need another restart.
        ports.push(ServicePort {
            target_port: Some(IntOrString::Int(MSGR1_PORT.into())),
            ..port("msgr1", MSGR1_PORT, "tcp")
        });
    }
    ports
}

fn port(name: &str, port: u16, app_protocol: &str) -> ServicePort {
    ServicePort {
        name: Some(name.into()),
        port: port.into(),
        target_port: Some(IntOrString::String(name.into())),
        protocol: Some("TCP".into()),
        app_protocol: Some(app_protocol.into()),
        node_port: None,
    }
}

/// Builds a member's PVC. Its annotations hold what is needed to adopt it if the MonCluster is lost.
pub fn claim(
    scene: &BuildContext<'_>,
    member: &MemberName,
    class: Option<&str>,
    fsid: &str,
    address: &str,
    expose: Option<ExposeType>,
) -> PersistentVolumeClaim {
    let template = &scene.cluster.spec().storage.volume_claim_template;
    let mut metadata = labels::metadata(scene, &scene.cluster.names().claim(member), Some(member), false);
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.extend(labels::map([(label::FSID, fsid), (label::ADDRESS, address)]));
    annotations.extend(expose.map(|ExposeType::LoadBalancer| (label::EXPOSE.into(), "LoadBalancer".into())));
    let requests = [("storage".into(), Quantity(template.resources.requests.storage.clone()))];
    let spec = PersistentVolumeClaimSpec {
        access_modes: Some(template.access_modes.clone()),
        resources: Some(VolumeResourceRequirements { requests: Some(requests.into()), limits: None }),
        storage_class_name: class.map(String::from),
        ..PersistentVolumeClaimSpec::default()
    };
    PersistentVolumeClaim { metadata, spec: Some(spec), status: None }
}

/// Builds a member's single-replica StatefulSet. It guarantees at most one pod per identity and recreates the pod
/// without the operator. Changes apply to the next pod.
pub fn stateful_set(
    scene: &BuildContext<'_>,
    member: &MemberName,
    role: Role,
    fsid: &str,
    address: &str,
) -> Value {
    let revision = super::revision(scene, member, fsid, address);
    let names = scene.cluster.names();
    let mut head = json!(labels::metadata(scene, &names.member(member), Some(member), true));
    head["labels"][label::ROLE] = role.as_str().into();
    head["annotations"] = json!({ label::REVISION: revision });
    json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": head,
        "spec": {
            "replicas": 1,
            "serviceName": names.client_service(),
            "podManagementPolicy": "Parallel",
            "updateStrategy": {"type": "OnDelete"},
            "revisionHistoryLimit": 2,
            "selector": {"matchLabels": labels::match_labels(scene, Some(member))},
            "template": pod::template(scene, member, role, &revision),
        },
    })
}

/// Builds a member's StatefulSet with pods that run `shrink-monmap` on the store. `kept` holds the members to keep
/// and their new addresses. The container exits when done and is restarted; repeating the command changes nothing.
pub fn shrink_monmap_stateful_set(
    scene: &BuildContext<'_>,
    member: &MemberName,
    kept: (&[MemberName], &BTreeMap<MemberName, String>),
    revision: &str,
    fsid: &str,
    address: &str,
) -> Value {
    let mut set = stateful_set(scene, member, Role::Voter, fsid, address);
    set["metadata"]["annotations"][label::REVISION] = revision.into();
    let template = &mut set["spec"]["template"];
    template["metadata"]["labels"][label::REVISION] = revision.into();
    pod::set_shrink_monmap_command(&mut template["spec"]["containers"][0], member, kept);
    set
}

//! The objects of one member: Service, PVC and StatefulSet.

use std::collections::BTreeMap;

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
) -> Value {
    let mut selector = labels::match_labels(scene, Some(member));
    if fenced {
        selector["moncluster.io/fenced"] = "true".into();
    }
    let network = scene.cluster.network();
    let mut spec = json!({
        "type": "ClusterIP",
        "publishNotReadyAddresses": true,
        "selector": selector,
        "ports": ports(scene, Some(member)),
    });
    match network.ip_family {
        IpFamily::Auto => {}
        IpFamily::IPv4 => spec["ipFamilies"] = json!(["IPv4"]),
        IpFamily::IPv6 => spec["ipFamilies"] = json!(["IPv6"]),
    }
    let name = scene.cluster.names().member(member);
    let mut head = labels::metadata(scene, &name, Some(member), false);
    match expose {
        None => {
            if let Some(ip) = ip {
                spec["clusterIP"] = ip.into();
            }
        }
        Some(ExposeType::LoadBalancer) => set_load_balancer(scene, member, ip, &mut head, &mut spec),
    }
    json!({"apiVersion": "v1", "kind": "Service", "metadata": head, "spec": spec})
}

/// Turns a Service into a LoadBalancer Service. Its external IP is also the member's address inside the Kubernetes
/// cluster: nodes route it directly, without the load balancer.
fn set_load_balancer(
    scene: &BuildContext<'_>,
    member: &MemberName,
    ip: Option<&str>,
    head: &mut Value,
    spec: &mut Value,
) {
    spec["type"] = "LoadBalancer".into();
    // The HTTP endpoint is not exposed: the operator and Prometheus connect to pods directly.
    spec["ports"] = ceph_ports(scene, Some(member)).into();
    if let Some(ip) = ip {
        spec["loadBalancerIP"] = ip.into();
    }
    // A member keeps its address type until it is replaced, even after the spec has changed.
    let Some(expose) = &scene.cluster.network().expose else { return };
    for (key, value) in &expose.annotations {
        // The operator's own annotations take precedence.
        if head["annotations"].get(key).is_none() {
            head["annotations"][key] = value.as_str().into();
        }
    }
    if let Some(class) = &expose.load_balancer_class {
        spec["loadBalancerClass"] = class.as_str().into();
    }
    spec["externalTrafficPolicy"] = match expose.external_traffic_policy {
        TrafficPolicy::Cluster => "Cluster".into(),
        TrafficPolicy::Local => "Local".into(),
    };
}

/// Returns the ports of a monitor Service. Service meshes use `appProtocol` and fall back to the port name, and the
/// name `http` predates TLS on that endpoint.
pub(super) fn ports(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Value {
    let mut ports = ceph_ports(scene, member);
    ports.push(port("http", scene.cluster.spec().admin.port, "https"));
    ports.into()
}

fn ceph_ports(scene: &BuildContext<'_>, member: Option<&MemberName>) -> Vec<Value> {
    let mut ports = vec![port("msgr2", scene.cluster.network().msgr2_port, "tcp")];
    if scene.opens_msgr1(member) {
        // Targets the port by number: adding a named port to the pod would need another restart.
        let mut msgr1 = port("msgr1", MSGR1_PORT, "tcp");
        msgr1["targetPort"] = MSGR1_PORT.into();
        ports.push(msgr1);
    }
    ports
}

fn port(name: &str, port: u16, app_protocol: &str) -> Value {
    json!({"name": name, "port": port, "targetPort": name, "protocol": "TCP", "appProtocol": app_protocol})
}

/// Builds a member's PVC. Its annotations hold what is needed to adopt it if the MonCluster is lost.
pub fn claim(
    scene: &BuildContext<'_>,
    member: &MemberName,
    fsid: &str,
    address: &str,
    expose: Option<ExposeType>,
) -> Value {
    let template = &scene.cluster.spec().storage.volume_claim_template;
    let name = scene.cluster.names().claim(member);
    let mut head = labels::metadata(scene, &name, Some(member), false);
    head["annotations"][label::FSID] = fsid.into();
    head["annotations"][label::ADDRESS] = address.into();
    if let Some(expose) = expose {
        head["annotations"][label::EXPOSE] = json!(expose);
    }
    let mut spec = json!({
        "accessModes": template.access_modes,
        "resources": {"requests": {"storage": template.resources.requests.storage}},
    });
    if let Some(class) = &template.storage_class_name {
        spec["storageClassName"] = class.as_str().into();
    }
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": head, "spec": spec})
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
    let mut head = labels::metadata(scene, &names.member(member), Some(member), true);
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

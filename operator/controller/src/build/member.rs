//! The objects of one member: Service, claim, StatefulSet.

use std::collections::BTreeMap;

use moncluster_api::{ExposeType, IpFamily, MSGR1_PORT, MemberName, TrafficPolicy, label};
use moncluster_plan::Role;
use serde_json::{Value, json};

use super::{Scene, labels, pod};

/// A member's Service. Its address is the member's identity, so it outlives the MonCluster.
///
/// It leads to the pod whether that is ready or not: monitors must find each other before they can be. A fenced
/// member's Service selects nothing.
pub fn service(
    scene: &Scene<'_>,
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
    let mut head = labels::head(scene, &name, Some(member), false);
    match expose {
        None => {
            if let Some(ip) = ip {
                spec["clusterIP"] = ip.into();
            }
        }
        Some(ExposeType::LoadBalancer) => balance(scene, member, ip, &mut head, &mut spec),
    }
    json!({"apiVersion": "v1", "kind": "Service", "metadata": head, "spec": spec})
}

/// Makes a Service one with a load balancer, whose IP is the member's inside of the Kubernetes cluster as well: nodes know it
/// and need not go through the load balancer.
fn balance(scene: &Scene<'_>, member: &MemberName, ip: Option<&str>, head: &mut Value, spec: &mut Value) {
    spec["type"] = "LoadBalancer".into();
    // The HTTP endpoint is for the operator and for Prometheus, who ask pods.
    spec["ports"] = ceph_ports(scene, Some(member)).into();
    if let Some(ip) = ip {
        spec["loadBalancerIP"] = ip.into();
    }
    // Members keep their kind of address until they are replaced, also after the spec has changed.
    let Some(expose) = &scene.cluster.network().expose else { return };
    for (key, value) in &expose.annotations {
        // Ours are for all Services.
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

/// Ports of a Service that leads to monitors. Meshes go by `appProtocol`, and without it by the name, which is older than that
/// the endpoint speaks TLS.
pub(super) fn ports(scene: &Scene<'_>, member: Option<&MemberName>) -> Value {
    let mut ports = ceph_ports(scene, member);
    ports.push(port("http", scene.cluster.spec().admin.port, "https"));
    ports.into()
}

fn ceph_ports(scene: &Scene<'_>, member: Option<&MemberName>) -> Vec<Value> {
    let mut ports = vec![port("msgr2", scene.cluster.network().msgr2_port, "tcp")];
    if scene.opens_msgr1(member) {
        // By number: a named port in the pod would cost another restart.
        let mut msgr1 = port("msgr1", MSGR1_PORT, "tcp");
        msgr1["targetPort"] = MSGR1_PORT.into();
        ports.push(msgr1);
    }
    ports
}

fn port(name: &str, port: u16, speaks: &str) -> Value {
    json!({"name": name, "port": port, "targetPort": name, "protocol": "TCP", "appProtocol": speaks})
}

/// A member's claim. It says what it takes to adopt it, should the MonCluster be lost.
pub fn claim(
    scene: &Scene<'_>,
    member: &MemberName,
    fsid: &str,
    address: &str,
    expose: Option<ExposeType>,
) -> Value {
    let template = &scene.cluster.spec().storage.volume_claim_template;
    let name = scene.cluster.names().claim(member);
    let mut head = labels::head(scene, &name, Some(member), false);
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

/// A member's StatefulSet of one replica: at most one pod of an identity, made again without us. What it says is for
/// the next pod.
pub fn stateful_set(scene: &Scene<'_>, member: &MemberName, role: Role, fsid: &str, address: &str) -> Value {
    let revision = super::revision(scene, member, fsid, address);
    let names = scene.cluster.names();
    let mut head = labels::head(scene, &names.member(member), Some(member), true);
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

/// The same StatefulSet while its pods change the monmap in the member's store: who is kept, and at which new addresses. Their
/// container ends when that is done, and is started again, which changes nothing more.
pub fn shrinking(
    scene: &Scene<'_>,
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
    pod::shrink_instead(&mut template["spec"]["containers"][0], member, kept);
    set
}

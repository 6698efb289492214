//! The Service and the ConfigMap through which clients find the monitors.

use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceSpec};
use moncluster_api::{addrvec, msgr1_address};
use serde_json::json;

use super::{BuildContext, labels, member};

/// Builds the Service that selects the members in quorum.
pub fn client_service(scene: &BuildContext<'_>) -> Service {
    Service {
        metadata: labels::metadata(scene, &scene.cluster.names().client_service(), None, true),
        spec: Some(ServiceSpec {
            type_: Some("ClusterIP".into()),
            cluster_ip: Some("None".into()),
            selector: Some(labels::match_labels(scene, None)),
            ports: Some(member::ports(scene, None)),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// Builds the ConfigMap for clients, or returns `None` until there is a voter. Consumers of Rook's
/// `rook-ceph-mon-endpoints` read `data`, `maxMonId`, `mapping` and `csi-cluster-config-json`; ceph-csi reads
/// `config.json`.
pub fn client_config(scene: &BuildContext<'_>) -> Option<ConfigMap> {
    let fsid = scene.fsid.filter(|_| !scene.voters.is_empty())?;
    let msgr1 = scene.object.status.as_ref().is_some_and(|status| status.endpoints.msgr1);
    let hosts =
        scene.voters.iter().map(|(name, address)| addrvec(address, msgr1 && scene.msgr1.contains(name)));
    let mon_host = hosts.collect::<Vec<_>>().join(",");
    // Kernel clients use one protocol for all addresses, so an external monitor without msgr1 is omitted.
    let (endpoints, monitors): (Vec<_>, Vec<_>) = scene
        .voters
        .iter()
        .filter(|(name, _)| !msgr1 || scene.msgr1.contains(name))
        .map(|(name, address)| (name, if msgr1 { msgr1_address(address) } else { address.clone() }))
        .map(|(name, address)| (format!("{name}={address}"), address))
        .unzip();
    let last = scene.voters.keys().filter_map(moncluster_api::MemberName::index).max().unwrap_or(0);
    let csi = json!([{
        "clusterID": scene.cluster.namespace(),
        "monitors": monitors,
        "namespace": scene.cluster.namespace(),
    }]);
    // For ceph-csi. Its cluster IDs are limited to 36 characters and must differ between clusters in one namespace.
    let mut ceph_csi = json!([{"clusterID": fsid, "monitors": monitors}]);
    if !msgr1 {
        // Kernel clients would speak msgr1 to the msgr2 port.
        ceph_csi[0]["cephFS"] = json!({"kernelMountOptions": "ms_mode=prefer-crc"});
    }
    Some(ConfigMap {
        metadata: labels::metadata(scene, &scene.cluster.names().client_config(), None, true),
        data: Some(labels::map([
            ("fsid", fsid),
            ("mon_host", &mon_host),
            ("ceph.conf", &format!("[global]\nfsid = {fsid}\nmon host = {mon_host}\n")),
            ("data", &endpoints.join(",")),
            ("maxMonId", &last.to_string()),
            ("mapping", "{\"node\":{}}"),
            ("csi-cluster-config-json", &csi.to_string()),
            ("config.json", &ceph_csi.to_string()),
        ])),
        ..ConfigMap::default()
    })
}

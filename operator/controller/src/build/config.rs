//! The monitors' configuration: one shared file, and one file per member.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use moncluster_api::{LogLevel, MemberName, addrvec};
use moncluster_plan::Role;
use serde_json::json;

use super::pod::{RUN_DIR, SECRETS_DIR, STATE_DIR};
use super::{BuildContext, labels};

/// Builds the shared ConfigMap: the options from the spec, and the voters' addresses.
pub fn mon_config(scene: &BuildContext<'_>) -> ConfigMap {
    ConfigMap {
        metadata: labels::metadata(scene, &scene.cluster.names().mon_config(), None, true),
        data: Some(labels::map([("ceph.conf", &ceph_conf(scene))])),
        ..ConfigMap::default()
    }
}

fn ceph_conf(scene: &BuildContext<'_>) -> String {
    let mut text = String::from("[global]\n");
    if !scene.voters.is_empty() {
        text.push_str(&format!("mon host = {}\n", scene.mon_host()));
    }
    text.push_str("\n[mon]\n");
    text.push_str(&options(scene));
    text
}

/// Renders the options from the spec. Monitors read them at startup, so changing them changes the revision.
pub(super) fn options(scene: &BuildContext<'_>) -> String {
    let level = match scene.cluster.spec().log_level {
        LogLevel::Error => "error",
        LogLevel::Warn => "warn",
        LogLevel::Info => "info",
        LogLevel::Debug => "debug",
        LogLevel::Trace => "trace",
    };
    let mut text = format!("mon log level = {level}\n");
    let release = scene.cluster.target_release();
    if let Some(release) = release {
        text.push_str(&format!("mon release = {release}\n"));
    }
    // The last good settings may be from before `spec.release` was set.
    let config = scene.cluster.spec().config.iter();
    for (name, value) in config.filter(|(name, _)| release.is_none() || *name != "mon_release") {
        // A newline would start another option.
        let value = value.replace(['\n', '\r'], " ");
        text.push_str(&format!("{} = {value}\n", name.replace('_', " ")));
    }
    text
}

/// Builds one member's ConfigMap. Its owner is the PVC, which exists as long as the member does. (A Service can be
/// recreated, which would garbage-collect the ConfigMap.) Running pods see its updates: that is how a monitor that
/// became a voter loses permission to start with an empty store.
pub fn member_config(
    scene: &BuildContext<'_>,
    member: &MemberName,
    role: Role,
    fsid: &str,
    address: &str,
    claim_uid: Option<&str>,
) -> ConfigMap {
    let names = scene.cluster.names();
    // A member without its PVC is replaced soon. Until then the MonCluster owns the ConfigMap.
    let mut metadata = labels::metadata(scene, &names.member(member), Some(member), claim_uid.is_none());
    if let Some(uid) = claim_uid {
        metadata.owner_references = Some(vec![OwnerReference {
            api_version: "v1".into(),
            kind: "PersistentVolumeClaim".into(),
            name: names.claim(member),
            uid: uid.into(),
            ..OwnerReference::default()
        }]);
    }
    let data = labels::map([("mon.yaml", &mon_yaml(scene, member, role, fsid, address))]);
    ConfigMap { metadata, data: Some(data), ..ConfigMap::default() }
}

fn mon_yaml(scene: &BuildContext<'_>, member: &MemberName, role: Role, fsid: &str, address: &str) -> String {
    let is_v6 = address
        .rsplit_once(':')
        .is_some_and(|(ip, _)| ip.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_ipv6()));
    let any = |is_v6| if is_v6 { "[::]" } else { "0.0.0.0" };
    let mut mon = json!({
        "data": format!("{STATE_DIR}/mon"),
        // Only the monmap decides membership: a removed monitor must not request to rejoin.
        "learner": role != Role::Bootstrap,
        "mkfs_if_empty": role != Role::Voter,
        // Kubelets and the operator connect to the primary pod IP, which may be of the other family. `[::]` serves
        // both.
        "http_listen": format!("{}:{}", any(is_v6 || scene.pods_on_ipv6), scene.cluster.spec().admin.port),
        "http_tls_cert": format!("{SECRETS_DIR}/tls.crt"),
        "http_tls_key": format!("{SECRETS_DIR}/tls.key"),
        "http_token_file": format!("{SECRETS_DIR}/token"),
        "cluster_log_to_file": false,
        "cluster_log_to_stderr": false,
        "log_format": "json",
    });
    match role {
        Role::Bootstrap => mon["host"] = "".into(),
        Role::Learner => mon["host"] = scene.mon_host().into(),
        Role::Voter => {}
    }
    let config = json!({
        "name": member,
        "fsid": fsid,
        "public_addrv": addrvec(address, scene.msgr1.contains(member)),
        // The public address is the Service's, which no process can bind.
        "public_bind_addr": format!("v2:{}:{}", any(is_v6), scene.cluster.network().msgr2_port),
        "keyring": format!("{SECRETS_DIR}/keyring"),
        "run_dir": RUN_DIR,
        "log_to_file": false,
        "log_to_stderr": true,
        "mon": mon,
    });
    // Serialization cannot fail.
    serde_yaml::to_string(&config).unwrap_or_default()
}

//! Exports manifests for Rook and ceph-csi, under the names that they expect.
//!
//! The manifests are copies: Rook modifies both objects, so the operator must not own them. After a member is
//! replaced, Rook updates its endpoints from the monitors; for ceph-csi the manifests must be exported again.

use anyhow::{Context, Result};
use clap::ValueEnum;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use moncluster_api::ObjectNames;
use serde_json::{Value, json};

use crate::cluster::ClusterClient;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Consumer {
    /// Rook, with `external.enable: true`.
    Rook,
    /// ceph-csi, installed without an operator.
    Csi,
    /// ceph-csi-operator: a CephConnection, and a ClientProfile whose name is the `clusterID`.
    CsiOperator,
}

/// Returns the manifests for a namespace as YAML.
pub(crate) async fn export(access: &ClusterClient, consumer: Consumer, namespace: &str) -> Result<String> {
    let names = ObjectNames { cluster: &access.name };
    let missing = "the client ConfigMap and Secret exist only once the first monitor leads: see kubectl moncluster status";
    let config: ConfigMap = access.object(&names.client_config()).await?.context(missing)?;
    let secret: Secret = access.object(&names.client_keyring()).await?.context(missing)?;
    let documents = manifests(consumer, namespace, &config, &secret)?;
    if consumer == Consumer::Csi {
        eprintln!(
            "warning: this copy has the key of client.admin, and is outdated once a monitor is replaced: \
             prefer the chart value csi.configMaps (docs/guides/csi.md)"
        );
    }
    let documents: Vec<String> = documents.iter().map(serde_yaml::to_string).collect::<Result<_, _>>()?;
    Ok(documents.join("---\n"))
}

fn manifests(consumer: Consumer, namespace: &str, config: &ConfigMap, secret: &Secret) -> Result<Vec<Value>> {
    let object = |kind: &str, name: &str, content: Vec<(&str, Value)>| {
        let mut object = json!({
            "apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": namespace},
        });
        let content = content.into_iter().map(|(key, value)| (key.to_owned(), value));
        object["data"] = Value::Object(content.collect());
        object
    };
    let from_config = |key: &'static str| {
        let value = config.data.as_ref().and_then(|data| data.get(key));
        value.map(|value| (key, json!(value))).with_context(|| missing_key_message(key))
    };
    let from_secret = |key: &'static str| {
        let value = secret.data.as_ref().and_then(|data| data.get(key));
        value.map(|value| (key, json!(value))).with_context(|| missing_key_message(key))
    };
    Ok(match consumer {
        Consumer::Rook => {
            let keys = ["fsid", "mon-secret", "ceph-username", "ceph-secret", "cluster-name", "admin-secret"];
            let endpoints = ["data", "mapping", "maxMonId", "csi-cluster-config-json"];
            let mut secret =
                object("Secret", "rook-ceph-mon", keys.map(from_secret).into_iter().collect::<Result<_>>()?);
            secret["type"] = "kubernetes.io/rook".into();
            let endpoints = endpoints.map(from_config).into_iter().collect::<Result<_>>()?;
            vec![secret, object("ConfigMap", "rook-ceph-mon-endpoints", endpoints)]
        }
        Consumer::Csi => {
            let keys = ["userID", "userKey", "adminID", "adminKey"];
            vec![
                object("ConfigMap", "ceph-csi-config", vec![from_config("config.json")?]),
                object("ConfigMap", "ceph-config", vec![from_config("ceph.conf")?, ("keyring", json!(""))]),
                object("Secret", "ceph-csi", keys.map(from_secret).into_iter().collect::<Result<_>>()?),
            ]
        }
        Consumer::CsiOperator => {
            let (_, text) = from_config("config.json")?;
            let [cluster]: [Value; 1] = serde_json::from_str(text.as_str().unwrap_or_default())?;
            let name = &cluster["clusterID"];
            let resource = |kind: &str, spec: Value| json!({"apiVersion": "csi.ceph.io/v1", "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec});
            let mut cephfs = json!({"subVolumeGroup": "csi"});
            if let Some((option, value)) =
                cluster["cephFS"]["kernelMountOptions"].as_str().and_then(|it| it.split_once('='))
            {
                cephfs["kernelMountOptions"] = json!({option: value});
            }
            vec![
                resource("CephConnection", json!({"monitors": cluster["monitors"]})),
                resource("ClientProfile", json!({"cephConnectionRef": {"name": name}, "cephFs": cephfs})),
            ]
        }
    })
}

fn missing_key_message(key: &str) -> String {
    format!("the cluster's objects have no {key}: an older operator created them, upgrade it")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifests_have_the_expected_names() {
        let config = json!({"data": {
            "data": "a=10.0.0.1:3300", "mapping": "{}", "maxMonId": "0", "csi-cluster-config-json": "[]",
            "config.json": r#"[{"clusterID": "f", "monitors": ["m"], "cephFS": {"kernelMountOptions": "ms_mode=crc"}}]"#, "ceph.conf": "[global]\n",
        }});
        let secret = json!({"data": {
            "fsid": "Zg==", "mon-secret": "bQ==", "ceph-username": "dQ==", "ceph-secret": "cw==",
            "cluster-name": "Yw==", "admin-secret": "YQ==",
            "userID": "dQ==", "userKey": "aw==", "adminID": "dQ==", "adminKey": "aw==",
        }});
        let config: ConfigMap = serde_json::from_value(config).unwrap();
        let secret: Secret = serde_json::from_value(secret).unwrap();
        let named = |consumer| {
            let made = manifests(consumer, "target", &config, &secret).unwrap();
            assert!(made.iter().all(|object| object["metadata"]["namespace"] == "target"));
            made.iter()
                .map(|object| object["metadata"]["name"].as_str().unwrap().to_owned())
                .collect::<Vec<_>>()
        };
        assert_eq!(named(Consumer::Rook), ["rook-ceph-mon", "rook-ceph-mon-endpoints"]);
        assert_eq!(named(Consumer::Csi), ["ceph-csi-config", "ceph-config", "ceph-csi"]);
        let [connection, profile] =
            &manifests(Consumer::CsiOperator, "target", &config, &secret).unwrap()[..]
        else {
            panic!()
        };
        assert_eq!(named(Consumer::CsiOperator), ["f", "f"]);
        assert_eq!(connection["spec"]["monitors"], json!(["m"]));
        assert_eq!(profile["spec"]["cephFs"]["kernelMountOptions"], json!({"ms_mode": "crc"}));
        let rook = manifests(Consumer::Rook, "target", &config, &secret).unwrap();
        assert_eq!(rook[0]["data"]["ceph-secret"], "cw==", "copied from the Secret");
        let bare = Secret::default();
        assert!(
            manifests(Consumer::Csi, "target", &config, &bare).unwrap_err().to_string().contains("upgrade")
        );
    }
}

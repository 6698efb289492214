//! The ConfigMap, Secrets, StorageClasses and VolumeSnapshotClasses for ceph-csi.

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use moncluster_api::label;
use serde_json::{Value, json};

use super::{Manifests, map};

/// What a StorageClass provisions.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Volumes {
    Rbd,
    CephFs,
}

impl Manifests<'_> {
    pub(crate) fn csi_config(self, config: &str) -> Value {
        let metadata = self.metadata(&self.names.csi_config(), self.labels("csi"));
        json!(ConfigMap { metadata, data: Some(map([("config.json", config)])), ..ConfigMap::default() })
    }

    /// Builds the Secret of a pool or file system, without the key.
    pub(crate) fn csi_secret(self, name: &str, user: &str) -> Value {
        let metadata = self.metadata(&self.names.csi_secret(name), self.labels("csi"));
        // Older CephFS drivers read `adminID`.
        let string_data = Some(map([("userID", user), ("adminID", user)]));
        json!(Secret { metadata, string_data, ..Secret::default() })
    }

    pub(crate) fn storage_class(self, volumes: Volumes, name: &str, fsid: &str, msgr1: bool) -> Value {
        let csi = &self.storage.spec.csi;
        let (driver, mut parameters, given) = match volumes {
            Volumes::Rbd => {
                let mut parameters = map([
                    ("pool", name),
                    ("imageFeatures", "layering"),
                    ("csi.storage.k8s.io/fstype", "ext4"),
                ]);
                if !msgr1 {
                    parameters.extend(map([("mapOptions", "krbd:ms_mode=prefer-crc")]));
                }
                (&csi.rbd_driver, parameters, &csi.rbd_parameters)
            }
            Volumes::CephFs => {
                let mounter = json!(csi.cephfs_mounter);
                let parameters = map([("fsName", name), ("mounter", mounter.as_str().unwrap_or_default())]);
                (&csi.cephfs_driver, parameters, &csi.cephfs_parameters)
            }
        };
        parameters.insert("clusterID".into(), fsid.into());
        for step in ["provisioner", "controller-expand", "controller-publish", "node-stage"] {
            parameters.insert(format!("csi.storage.k8s.io/{step}-secret-name"), self.names.csi_secret(name));
            parameters
                .insert(format!("csi.storage.k8s.io/{step}-secret-namespace"), self.names.namespace.into());
        }
        parameters.extend(given.clone());
        json!(StorageClass {
            metadata: self.class_metadata(name),
            provisioner: driver.clone(),
            parameters: Some(parameters),
            reclaim_policy: Some(if csi.retain_volumes { "Retain" } else { "Delete" }.into()),
            allow_volume_expansion: Some(true),
            ..StorageClass::default()
        })
    }

    pub(crate) fn snapshot_class(self, volumes: Volumes, name: &str, fsid: &str) -> Value {
        let csi = &self.storage.spec.csi;
        json!({
            "apiVersion": "snapshot.storage.k8s.io/v1",
            "kind": "VolumeSnapshotClass",
            "metadata": self.class_metadata(name),
            "driver": match volumes {
                Volumes::Rbd => &csi.rbd_driver,
                Volumes::CephFs => &csi.cephfs_driver,
            },
            "parameters": {
                "clusterID": fsid,
                "csi.storage.k8s.io/snapshotter-secret-name": self.names.csi_secret(name),
                "csi.storage.k8s.io/snapshotter-secret-namespace": self.names.namespace,
            },
            "deletionPolicy": if csi.retain_volumes { "Retain" } else { "Delete" },
        })
    }

    /// A class has no namespace and so no owner. Its labels name the CephStorage.
    fn class_metadata(self, name: &str) -> ObjectMeta {
        let mut labels = self.labels("csi");
        labels.insert(label::NAMESPACE.into(), self.names.namespace.into());
        ObjectMeta {
            name: Some(self.names.storage_class(name)),
            labels: Some(labels),
            ..ObjectMeta::default()
        }
    }
}

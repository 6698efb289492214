//! The ConfigMap, Secrets, StorageClasses and VolumeSnapshotClasses for ceph-csi.

use moncluster_api::label;
use serde_json::{Value, json};

use super::Manifests;

/// What a StorageClass provisions.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Volumes {
    Rbd,
    CephFs,
}

impl Manifests<'_> {
    pub(crate) fn csi_config(self, config: &str) -> Value {
        let metadata = self.metadata(&self.names.csi_config(), &self.labels("csi"));
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"config.json": config}})
    }

    /// Builds the Secret of a pool or file system, without the key.
    pub(crate) fn csi_secret(self, name: &str, user: &str) -> Value {
        let metadata = self.metadata(&self.names.csi_secret(name), &self.labels("csi"));
        // Older CephFS drivers read `adminID`.
        let data = json!({"userID": user, "adminID": user});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data})
    }

    pub(crate) fn storage_class(self, volumes: Volumes, name: &str, fsid: &str, msgr1: bool) -> Value {
        let csi = &self.storage.spec.csi;
        let (driver, mut parameters) = match volumes {
            Volumes::Rbd => {
                let mut parameters =
                    json!({"pool": name, "imageFeatures": "layering", "csi.storage.k8s.io/fstype": "ext4"});
                if !msgr1 {
                    parameters["mapOptions"] = "krbd:ms_mode=prefer-crc".into();
                }
                (&csi.rbd_driver, parameters)
            }
            Volumes::CephFs => (&csi.cephfs_driver, json!({"fsName": name, "mounter": csi.cephfs_mounter})),
        };
        parameters["clusterID"] = fsid.into();
        for step in ["provisioner", "controller-expand", "controller-publish", "node-stage"] {
            parameters[format!("csi.storage.k8s.io/{step}-secret-name")] = self.names.csi_secret(name).into();
            parameters[format!("csi.storage.k8s.io/{step}-secret-namespace")] = self.names.namespace.into();
        }
        let given = match volumes {
            Volumes::Rbd => &csi.rbd_parameters,
            Volumes::CephFs => &csi.cephfs_parameters,
        };
        given.iter().for_each(|(name, value)| parameters[name] = value.as_str().into());
        json!({
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": self.class_metadata(name),
            "provisioner": driver,
            "parameters": parameters,
            "reclaimPolicy": if csi.retain_volumes { "Retain" } else { "Delete" },
            "allowVolumeExpansion": true,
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
    fn class_metadata(self, name: &str) -> Value {
        let mut labels = self.labels("csi");
        labels[label::NAMESPACE] = self.names.namespace.into();
        json!({"name": self.names.storage_class(name), "labels": labels})
    }
}

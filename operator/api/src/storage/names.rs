//! Names of the objects of a CephStorage.

/// Derives object names from a CephStorage's namespace and name.
#[derive(Debug, Clone, Copy)]
pub struct StorageNames<'a> {
    pub namespace: &'a str,
    /// Name of the CephStorage.
    pub storage: &'a str,
}

impl StorageNames<'_> {
    /// Returns the name of a daemon's StatefulSet and Secret, and of an OSD's PVC: `ceph-osd-3`, `ceph-mgr-a`.
    pub fn daemon(self, kind: &str, id: &str) -> String {
        format!("{}-{kind}-{id}", self.storage)
    }

    /// Returns the name of the PodDisruptionBudget of `mgr`, `osd` or `mds`.
    pub fn budget(self, kind: &str) -> String {
        format!("{}-{kind}", self.storage)
    }

    /// Returns the names of the NetworkPolicies of the daemons, and of the plugin's pods.
    pub fn network_policies(self) -> [String; 2] {
        ["daemons", "cli"].map(|pods| format!("{}-{pods}", self.storage))
    }

    /// Returns the name of the pod that reads the version of a new image.
    pub fn version_pod(self) -> String {
        format!("{}-version", self.storage)
    }

    /// Returns the name of the pod that imports an OSD's maps after a restore.
    pub fn import_pod(self) -> String {
        format!("{}-import-maps", self.storage)
    }

    /// Returns the name of ceph-csi's ConfigMap.
    pub fn csi_config(self) -> String {
        format!("{}-csi-config", self.storage)
    }

    /// Returns the name of ceph-csi's Secret for a pool or file system.
    pub fn csi_secret(self, pool: &str) -> String {
        format!("{}-csi-{pool}", self.storage)
    }

    /// Returns the name of the StorageClass and VolumeSnapshotClass of a pool or file system.
    pub fn storage_class(self, pool: &str) -> String {
        format!("{}-{}-{pool}", self.namespace, self.storage)
    }
}

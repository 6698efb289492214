//! Limits what a CephStorage may write into classes. They are cluster-wide, and a CSI driver reads any Secret that they
//! name, so the author of a spec would otherwise gain the rights of the operator and of the driver.

use serde_json::Value;

/// ceph-csi's drivers. Rook and ceph-csi-operator put a prefix before these names.
const CEPH_DRIVERS: [&str; 2] = [".rbd.csi.ceph.com", ".cephfs.csi.ceph.com"];

/// What classes may name beside ceph-csi's drivers and the Secrets of their CephStorage's namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClassPolicy {
    pub drivers: Vec<String>,
    pub secret_namespaces: Vec<String>,
}

impl ClassPolicy {
    /// Returns what a StorageClass or VolumeSnapshotClass must not name, and the chart value that would allow it.
    pub(crate) fn violation(&self, class: &Value, namespace: &str) -> Option<(String, &'static str)> {
        let driver = class["provisioner"].as_str().or_else(|| class["driver"].as_str()).unwrap_or_default();
        let is_ceph = CEPH_DRIVERS.iter().any(|it| format!(".{driver}").ends_with(it));
        if !is_ceph && self.drivers.iter().all(|it| it != driver) {
            return Some((format!("the driver {driver}"), "rbac.extraCsiDrivers"));
        }
        let (key, value) = class["parameters"].as_object()?.iter().find(|&(key, value)| {
            // The provisioner also reads deprecated keys, such as `csiProvisionerSecretNamespace`.
            key.to_lowercase().replace('-', "").ends_with("secretnamespace")
                && value != namespace
                && self.secret_namespaces.iter().all(|it| it != value)
        })?;
        Some((format!("the namespace {value} in {key}"), "rbac.extraSecretNamespaces"))
    }
}

/// Returns whether two classes provision in the same way.
pub(crate) fn has_same_settings(one: &Value, other: &Value) -> bool {
    ["provisioner", "driver", "parameters", "reclaimPolicy", "deletionPolicy"]
        .iter()
        .all(|it| one[it] == other[it])
}

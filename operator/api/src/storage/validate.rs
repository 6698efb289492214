//! The rules for a CephStorage spec that its schema does not express.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::{CephStorageSpec, OsdsSpec, PoolSpec};
use crate::Invalid;
use crate::parse_quantity;

/// ceph-volume's minimum size of a device.
const OSD_BYTES_MIN: u64 = 5 << 30;
/// Ceph's minimum of `osd_memory_target`, in bytes.
pub const OSD_MEMORY_TARGET_MIN: u64 = 896 << 20;
/// Options that the operator sets.
const RESERVED_OPTIONS: [&str; 10] = [
    "admin_socket",
    "bluestore_block_path",
    "crush_location",
    "keyring",
    "mon_host",
    "osd_crush_update_on_start",
    "osd_data",
    "osd_objectstore",
    "osd_uuid",
    "public_addr",
];

impl CephStorageSpec {
    /// Checks the spec.
    ///
    /// # Errors
    /// Returns a line for each invalid field.
    pub fn validate(&self) -> Result<(), Invalid> {
        let mut errors = Vec::new();
        if self.osds.size_bytes() < OSD_BYTES_MIN {
            errors.push(format!("osds.size is {}: an OSD needs at least 5Gi", self.osds.size));
        }
        // An OSD aborts at its start if 80 % of its limit are below that minimum.
        if Memory::of(self.osds.resources.as_ref())
            .limit_bytes
            .is_some_and(|it| it / 5 * 4 < OSD_MEMORY_TARGET_MIN)
        {
            errors.push("osds.resources.limits.memory is too low: an OSD needs at least 1120Mi".into());
        }
        let of_filesystem =
            self.filesystem.iter().flat_map(|it| [it.name.clone(), it.metadata_pool(), it.data_pool()]);
        let mut seen = BTreeSet::new();
        for name in self.pools.iter().map(|pool| pool.name.clone()).chain(of_filesystem) {
            if !seen.insert(name.clone()) {
                errors.push(format!("pools and filesystem use the name {name} twice: rename one"));
            }
        }
        let parameters = self.csi.rbd_parameters.keys().chain(self.csi.cephfs_parameters.keys());
        for name in parameters.filter(|name| ["clusterID", "pool", "fsName"].contains(&name.as_str())) {
            errors.push(format!(
                "the operator sets the parameter {name} of each StorageClass: remove it from csi"
            ));
        }
        for name in self.config.keys() {
            let is_word = name.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'_');
            // Names without an underscore are the daemons' own arguments, such as `mkfs`, `id` and `key`.
            if !is_word || !name.contains('_') || RESERVED_OPTIONS.contains(&name.as_str()) {
                errors
                    .push(format!("config.{name} is invalid or reserved: use a name such as osd_max_scrubs"));
            }
        }
        for (name, port) in self.config.iter().filter(|(name, _)| name.starts_with("ms_bind_port_")) {
            if port.parse::<u16>().is_err() {
                errors.push(format!("config.{name} is not a port number"));
            }
        }
        if errors.is_empty() { Ok(()) } else { Err(Invalid(errors)) }
    }
}

/// The memory of a container.
#[derive(Debug, Clone, Copy)]
pub struct Memory {
    pub request_bytes: Option<u64>,
    pub limit_bytes: Option<u64>,
}

impl Memory {
    /// Reads the request and the limit.
    pub fn of(resources: Option<&ResourceRequirements>) -> Self {
        let bytes = |all: Option<&BTreeMap<String, Quantity>>| parse_quantity(&all?.get("memory")?.0);
        Self {
            request_bytes: resources.and_then(|it| bytes(it.requests.as_ref())),
            limit_bytes: resources.and_then(|it| bytes(it.limits.as_ref())),
        }
    }
}

impl OsdsSpec {
    /// Returns `size` in bytes, or 0 if it is invalid.
    pub fn size_bytes(&self) -> u64 {
        parse_quantity(&self.size).unwrap_or(0)
    }
}

impl PoolSpec {
    /// Returns the name of a file system's metadata pool.
    pub fn metadata_pool(&self) -> String {
        format!("{}-metadata", self.name)
    }

    /// Returns the name of a file system's data pool.
    pub fn data_pool(&self) -> String {
        format!("{}-data", self.name)
    }
}

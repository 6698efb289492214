//! The rules for a CephStorage spec that its schema does not express.

use std::collections::BTreeSet;

use super::{CephStorageSpec, OsdsSpec, PoolSpec};
use crate::Invalid;
use crate::validated::parse_quantity;

/// ceph-volume's minimum size of a device.
const OSD_BYTES_MIN: u64 = 5 << 30;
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
        let of_filesystem =
            self.filesystem.iter().flat_map(|it| [it.name.clone(), it.metadata_pool(), it.data_pool()]);
        let mut seen = BTreeSet::new();
        for name in self.pools.iter().map(|pool| pool.name.clone()).chain(of_filesystem) {
            if !seen.insert(name.clone()) {
                errors.push(format!("pools and filesystem use the name {name} twice: rename one"));
            }
        }
        for name in self.config.keys() {
            let is_word = name.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'_');
            // Names without an underscore are the daemons' own arguments, such as `mkfs`, `id` and `key`.
            if !is_word || !name.contains('_') || RESERVED_OPTIONS.contains(&name.as_str()) {
                errors
                    .push(format!("config.{name} is invalid or reserved: use a name such as osd_max_scrubs"));
            }
        }
        if errors.is_empty() { Ok(()) } else { Err(Invalid(errors)) }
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

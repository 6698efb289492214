//! The metadata that OSDs report about themselves and their hosts, stored outside the map.

use std::collections::BTreeMap;

use mon_osdmap::OsdId;
use mon_types::encode::Encode;
use mon_types::kv::Transaction;
use mon_types::metadata::Metadata;

use crate::effect::Halt;
use crate::service::View;
use crate::service::versions::read_optional;

const PREFIX: &str = "osd_metadata";

/// Returns the metadata from an OSD's last boot, or `None` if it has never booted.
pub(in crate::service::osd) fn load(view: &View<'_>, id: OsdId) -> Result<Option<Metadata>, Halt> {
    read_optional(view.store, PREFIX, &id.to_string())
}

/// Writes new metadata to a transaction, and erases that of removed OSDs.
pub(in crate::service::osd) fn store(changes: &BTreeMap<OsdId, Option<Metadata>>, value: &mut Transaction) {
    for (id, metadata) in changes {
        match metadata {
            Some(metadata) => value.put(PREFIX, id.to_string(), metadata.to_bytes()),
            None => value.erase(PREFIX, id.to_string()),
        }
    }
}

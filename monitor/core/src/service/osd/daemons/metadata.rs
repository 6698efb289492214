//! The metadata that OSDs report about themselves and their hosts, stored outside the map.

use std::collections::BTreeMap;

use mon_osdmap::OsdId;
use mon_types::encode::{DecodeError, Encode, Reader};
use mon_types::kv::Transaction;
use mon_types::metadata::Metadata;

use crate::effect::Halt;
use crate::service::View;
use crate::service::request::Failure;
use crate::service::versions::{read_metadata, require_metadata};

const PREFIX: &str = "osd_metadata";

/// Returns the metadata from an OSD's last boot, or `None` if it has never booted.
pub(in crate::service::osd) fn load(view: &View<'_>, id: OsdId) -> Result<Option<Metadata>, Halt> {
    read_metadata(view.store, PREFIX, &id.to_string())
}

/// Returns the metadata of the OSD that a command names.
pub(in crate::service::osd) fn require(view: &View<'_>, id: OsdId) -> Result<Metadata, Failure> {
    require_metadata(view.store, PREFIX, "osd", &id.to_string())
}

/// Returns one field of an OSD's metadata. The others are not decoded, which would take ten times as long.
pub(crate) fn metadata_field(view: &View<'_>, id: OsdId, name: &str) -> Result<Option<String>, Halt> {
    let Some(bytes) = view.store.read(PREFIX, &id.to_string())? else { return Ok(None) };
    let find = |mut input: Reader<'_>| -> Result<_, DecodeError> {
        let wanted = mon_types::text::to_bytes(name);
        for _ in 0..input.count(8)? {
            if input.slice()? == &*wanted {
                return Ok(Some(input.text()?.into_owned()));
            }
            input.slice()?;
        }
        Ok(None)
    };
    Ok(find(Reader::new(&bytes)).unwrap_or_default())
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

//! Read-only commands on the OSD map.

mod maps;
mod metadata;
mod overview;
mod placement;
mod tree;

pub(super) use self::maps::COMMANDS as MAPS;
pub(super) use self::metadata::COMMANDS as METADATA;
pub(super) use self::overview::COMMANDS as OVERVIEW;
pub(super) use self::placement::COMMANDS as PLACEMENT;
pub(super) use self::tree::{COMMANDS as TREE, begin_row, format_weight, label};

pub(crate) use self::metadata::{all_metadata, count_by_property, osds_by_host};
pub(crate) use self::overview::{summary, summary_json};

use mon_osdmap::{OsdId, OsdMap};
use mon_types::id::Version;

use crate::service::osd::epoch::share;
use crate::service::request::{Call, Errno, Failure};
use crate::service::{Read, View};

/// Returns the map of the `epoch` argument, or the newest map.
fn requested_map(read: &Read<'_>, call: &Call) -> Result<OsdMap, Failure> {
    let Some(epoch) = call.arguments.int("epoch").filter(|epoch| *epoch != 0) else {
        return Ok(read.maps.osd.map.clone());
    };
    let found = match u64::try_from(epoch) {
        Ok(epoch) => share::map_at(&read.view, Version(epoch))?,
        Err(_) => None,
    };
    found.ok_or_else(|| Failure::refused(Errno::ENOENT, format!("there is no map for epoch {epoch}")))
}

/// Returns the OSD of the `id` argument, if given. Rejects an OSD that does not exist.
fn requested_osd(read: &View<'_>, call: &Call, errno: Errno) -> Result<Option<OsdId>, Failure> {
    let Some(number) = call.arguments.int("id") else { return Ok(None) };
    let id = i32::try_from(number).map(OsdId).unwrap_or(OsdId(-1));
    match read.maps.osd.map.exists(id) {
        true => Ok(Some(id)),
        false => Err(Failure::refused(errno, format!("osd.{number} does not exist"))),
    }
}

//! Authorization for creating and removing self-managed snapshots, as RBD clients do.

use std::collections::BTreeMap;

use mon_osdmap::PoolId;
use mon_types::caps::{Access, OsdGrant};
use mon_types::entity::EntityType;

use crate::service::Round;
use crate::service::request::Requester;

/// The command name by which a monitor cap grants this: `allow command "..." with poolname=NAME`.
const COMMAND: &str = "osd pool op unmanaged-snap";

/// Whether the requester's monitor caps or its entity's OSD caps allow self-managed snapshots in a pool.
pub(super) fn may_snapshot(round: &mut Round<'_>, requester: &Requester, id: PoolId) -> bool {
    let name = round.next_osdmap().pool_name(id).map(|name| name.to_string());
    let args: BTreeMap<_, _> = name.iter().map(|name| ("poolname".to_owned(), name.clone())).collect();
    if requester.may_run(round.identity.release, "osd", COMMAND, &args, Access::WRITE) {
        return true;
    }
    let known = round.maps.auth.keys.secrets.get(&requester.entity);
    let caps = known.and_then(|auth| auth.caps_for(EntityType::Osd));
    // Caps that do not parse grant nothing.
    let grants = caps.and_then(|caps| OsdGrant::parse_all(&caps).ok()).unwrap_or_default();
    grants.iter().any(|grant| grant.allows_snapshots(name.as_deref(), round.identity.release))
}

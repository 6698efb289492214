//! In stretch mode, OSDs connect only to monitors of their own site. Otherwise, in a netsplit where both sites
//! still reach the tiebreaker, OSDs of the site without a quorum would keep reporting those of the other as failed.

use std::collections::BTreeSet;

use mon_osdmap::OsdId;

use crate::service::View;

/// Returns the OSDs in the sites of other monitors. The set is empty outside stretch mode. The OSDs of a site without
/// monitors, as after a rename of its bucket, may connect to any.
pub(crate) fn osds_in_other_sites(view: &View<'_>) -> BTreeSet<OsdId> {
    let (map, monmap) = (&view.maps.osd.map, view.monmap());
    let (true, Some(kind)) = (monmap.stretch_mode, map.crush.types.get(&map.stretch.bucket)) else {
        return BTreeSet::new();
    };
    let own_site = monmap.mons.get(&view.identity.name).and_then(|info| info.crush_location.get(kind));
    let sites = map.crush.all_buckets().filter(|bucket| i32::from(bucket.type_id) == map.stretch.bucket);
    let has_monitor = |name| monmap.mons.values().any(|info| info.crush_location.get(kind) == Some(name));
    let others = sites.filter(|site| {
        map.crush.names.get(&site.id).is_some_and(|name| Some(name) != own_site && has_monitor(name))
    });
    others.flat_map(|site| map.crush.devices_under(site.id)).map(OsdId).collect()
}

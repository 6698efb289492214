//! Exceptions from placement that say nothing any more are taken back with the change that made them pointless.

use mon_osdmap::{Incremental, OsdId, OsdMap, PgId};

/// Removes `pg_temp` entries that are over: the pool or group is gone, none of them is up, or it is
/// what the map says anyway.
pub(super) fn temps(next: &OsdMap, inc: &mut Incremental) {
    if next.pg_temp.is_empty() && next.primary_temp.is_empty() {
        return;
    }
    let placement = next.placement();
    for (pg, osds) in next.pg_temp.iter() {
        if !inc.may_move(*pg) {
            continue;
        }
        let is_over = !next.has_pg(*pg) || !osds.iter().any(|osd| next.is_up(*osd)) || {
            let up = placement.place(*pg).map(|placed| placed.up).unwrap_or_default();
            let is_same = up.iter().copied().eq(osds.iter().map(|osd| osd.0));
            is_same || next.pool(pg.pool).is_some_and(|pool| osds.len() > pool.size.into())
        };
        if !is_over {
            continue;
        }
        inc.new_pg_temp.insert(*pg, Vec::new());
    }
    for (pg, osd) in next.primary_temp.iter() {
        let is_over = !next.has_pg(*pg) || !next.is_up(*osd) || is_primary_anyway(&placement, *pg);
        if !is_over {
            continue;
        }
        inc.new_primary_temp.insert(*pg, NOBODY);
    }
}

fn is_primary_anyway(placement: &mon_osdmap::placement::Placement<'_>, pg: PgId) -> bool {
    placement.place(pg).is_none_or(|placed| placed.acting_primary == placed.up_primary)
}

/// Ends the wish for a primary.
const NOBODY: OsdId = OsdId(-1);

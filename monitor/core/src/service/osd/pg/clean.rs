//! Removes obsolete `pg_temp` and `primary_temp` entries, in the same epoch that makes them obsolete.

use mon_osdmap::placement::{PgMapping, Placement};
use mon_osdmap::pool::Pool;
use mon_osdmap::{Incremental, OsdId, OsdMap, PgId};

/// Removes obsolete entries: the pool or PG is gone, none of the entry's OSDs is up, or the entry equals the
/// regular mapping.
pub(in crate::service::osd) fn remove_obsolete_temps(next: &OsdMap, inc: &mut Incremental) {
    if next.pg_temp.is_empty() && next.primary_temp.is_empty() {
        return;
    }
    let placement = next.placement();
    for (pg, osds) in next.pg_temp.iter() {
        if !inc.may_remap(*pg) {
            continue;
        }
        let is_obsolete = !next.has_pg(*pg)
            || !osds.iter().any(|osd| next.is_up(*osd))
            || next.pool(pg.pool).zip(placement.place(*pg)).is_some_and(|(pool, placed)| {
                osds.len() > pool.size.into()
                    || is_redundant(pool, &placed, osds, || raw_primary(&placement, *pg))
            });
        if !is_obsolete {
            continue;
        }
        inc.new_pg_temp.insert(*pg, Vec::new());
    }
    for (pg, osd) in next.primary_temp.iter() {
        let is_obsolete =
            !next.has_pg(*pg) || !next.is_up(*osd) || raw_primary(&placement, *pg) == Some(osd.0);
        if !is_obsolete {
            continue;
        }
        inc.new_primary_temp.insert(*pg, NO_PRIMARY);
    }
}

/// Whether a `pg_temp` entry equals the up set. It is still needed where the up primary is a shard that cannot be primary.
fn is_redundant(
    pool: &Pool,
    placed: &PgMapping,
    pg_temp: &[OsdId],
    primary: impl Fn() -> Option<i32>,
) -> bool {
    let up: Vec<OsdId> = placed.up.iter().copied().map(OsdId).collect();
    let primary_shard = || primary().and_then(|primary| placed.up.iter().position(|osd| *osd == primary));
    pool.to_pg_temp_order(&up) == pg_temp
        && (pool.nonprimary_shards == 0 || primary_shard().is_some_and(|shard| pool.can_be_primary(shard)))
}

fn raw_primary(placement: &Placement<'_>, pg: PgId) -> Option<i32> {
    placement.pool(pg.pool)?.raw_primary(pg.seed)
}

/// The value that removes a `primary_temp` entry.
const NO_PRIMARY: OsdId = OsdId(-1);

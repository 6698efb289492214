//! `pg_temp` priming: a PG keeps its previous acting set until the new OSDs have its data.
//!
//! An OSD that comes up or gains weight becomes the primary of PGs whose data it lacks. It would request the
//! previous acting set one epoch later, but writes in flight would be dropped, and clients resend those only after
//! ten seconds. So the same epoch sets `pg_temp` to the previous OSDs (`mon_osd_prime_pg_temp`). ceph-mon does so
//! only for a PG that has a `pg_temp` already (`OSDMonitor::prime_pg_temp`).

use std::collections::BTreeSet;
use std::sync::Arc;

use mon_options::opt;
use mon_osdmap::placement::PgsByOsd;
use mon_osdmap::{Incremental, OsdId, OsdMap, PgId};

use crate::effect::Effect;
use crate::job::{Computed, Job};
use crate::service::osd::pg::creating::Creating;
use crate::service::{Live, LocalContext};

/// The maximum number of PGs checked per epoch, because writes wait meanwhile. For the rest, OSDs request `pg_temp`
/// themselves.
const PGS_MAX: usize = 4_096;

/// An index of PGs by OSD, from which the leader of a large cluster picks the PGs to check. A missing or stale
/// index is harmless.
#[derive(Debug, Default, Clone)]
pub(in crate::service::osd) struct Index {
    pgs: Option<Arc<PgsByOsd>>,
    is_computing: bool,
}

/// Starts a job that rebuilds the index, if the mappings have changed since it was built.
pub(in crate::service::osd) fn refresh_index(here: &mut LocalContext<'_>) {
    let (map, index) = (&here.view.maps.osd.map, &mut here.live.osd.index);
    if !here.view.is_leader()
        || !here.view.option(opt::MON_OSD_PRIME_PG_TEMP)
        || all_pgs(map).nth(PGS_MAX).is_none()
    {
        index.pgs = None;
    } else if !index.is_computing && !index.pgs.as_ref().is_some_and(|pgs| pgs.is_valid_for(map)) {
        index.is_computing = true;
        let map = map.clone();
        here.out.push(Effect::Compute(Job::new(move || Computed::PgIndex(PgsByOsd::build(&map).into()))));
    }
}

pub(crate) fn install_index(live: &mut Live, pgs: Arc<PgsByOsd>) {
    live.osd.index = Index { pgs: Some(pgs), is_computing: false };
}

/// Adds `pg_temp` entries for PGs that `inc` remaps. `next` is `base` with the changes so far applied.
pub(in crate::service::osd) fn prime_pg_temps(
    base: &OsdMap,
    next: &OsdMap,
    creating: &Creating,
    index: &Index,
    inc: &mut Incremental,
) {
    if inc.crush.is_empty() && inc.new_up_client.is_empty() && inc.new_weight.is_empty() {
        return;
    }
    let (before, after) = (base.placement(), next.placement());
    for pg in candidates(base, index, inc) {
        if !base.has_pg(pg) || !next.has_pg(pg) || creating.contains(pg) || inc.new_pg_temp.contains_key(&pg)
        {
            continue;
        }
        let (Some(was), Some(placed), Some(pool)) = (before.place(pg), after.place(pg), next.pool(pg.pool))
        else {
            continue;
        };
        let previous = was.acting;
        // If a previous acting OSD is down, the others must peer again anyway.
        let is_usable = previous.iter().all(|osd| next.is_up(OsdId(*osd)))
            && (usize::from(pool.min_size.max(1))..=usize::from(pool.size)).contains(&previous.len());
        if is_usable && previous != placed.acting && previous != placed.up {
            let previous: Vec<OsdId> = previous.into_iter().map(OsdId).collect();
            inc.new_pg_temp.insert(pg, pool.to_pg_temp_order(&previous));
        }
    }
}

/// Returns the PGs to check. An OSD that comes up or loses weight moves only its own PGs. Other changes may move
/// any.
fn candidates(base: &OsdMap, index: &Index, inc: &Incremental) -> BTreeSet<PgId> {
    let osds = || inc.new_up_client.keys().chain(inc.new_weight.keys());
    let own = index.pgs.iter().flat_map(|pgs| osds().flat_map(|osd| pgs.pgs_of(*osd)));
    let gains = inc.new_weight.iter().any(|(osd, weight)| weight.0 > base.weight(*osd).0);
    let moves_any = index.pgs.is_none() || gains || !inc.crush.is_empty();
    own.chain(all_pgs(base).take_while(|_| moves_any)).take(PGS_MAX).collect()
}

fn all_pgs(map: &OsdMap) -> impl Iterator<Item = PgId> {
    map.pools.iter().flat_map(|(id, pool)| (0..pool.pg_num).map(|seed| PgId::new(*id, seed)))
}

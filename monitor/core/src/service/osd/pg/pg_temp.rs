//! Requests from primary OSDs about their PGs: `pg_temp` and merges.

use mon_osdmap::{Incremental, OsdId, OsdMap, PgId};
use mon_types::caps::Access;
use mon_types::message::{MOSDPGReadyToMerge, MOSDPGTemp};

use crate::service::Round;
use crate::service::osd::daemons::beacon::sender_if_up;
use crate::service::osd::epoch::pending::changed_sending_maps;
use crate::service::request::{Answer, Prepared, Requester};

/// Handles `MOSDPGTemp`: a request for a temporary acting set until the up set has the data.
pub(in crate::service::osd) fn handle_pg_temp(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDPGTemp,
) -> Prepared {
    let Some(id) = sender_if_up(round.osdmap(), requester) else {
        return Prepared::Unchanged(Answer::Nothing);
    };
    let from = message.map_epoch.next();
    let map = round.osdmap();
    let placement = round.view.maps.osd.placement();
    // The request of a former primary belongs to a past interval, and could undo a newer one.
    let is_primary = |pg: PgId| placement.place(pg).is_some_and(|placed| placed.acting_primary == Some(id.0));
    let next = round.next_osdmap();
    let wanted: Vec<(PgId, Vec<OsdId>)> = message
        .pg_temp
        .iter()
        .filter(|(pg, _)| map.has_pg(**pg) && (message.forced || is_primary(**pg)))
        .filter_map(|(pg, osds)| Some((*pg, next.pool(pg.pool)?.to_pg_temp_order(osds))))
        .filter(|(pg, osds)| message.forced || next.pg_temp(*pg) != osds || map.primary_temp.contains_key(pg))
        .collect();
    if wanted.is_empty() {
        return Prepared::Unchanged(Answer::OsdMaps(from));
    }
    let next = round.next_osdmap().next;
    for (pg, osds) in wanted {
        next.new_pg_temp.insert(pg, osds);
        if map.primary_temp.contains_key(&pg) || next.new_primary_temp.contains_key(&pg) {
            next.new_primary_temp.insert(pg, OsdId(-1));
        }
    }
    // The new primary's `up_thru` must cover this epoch.
    let up_thru = next.new_up_thru.get(&id).copied().or_else(|| map.osd(id).map(|osd| osd.info.up_thru));
    if up_thru.is_some_and(|up_thru| up_thru < message.map_epoch) {
        next.new_up_thru.insert(id, message.map_epoch.min(map.epoch));
    }
    changed_sending_maps(round, from)
}

/// Handles `MOSDPGReadyToMerge`: the source PG has quiesced for a merge, or could not, which cancels the merge.
pub(in crate::service::osd) fn handle_ready_to_merge(
    round: &mut Round<'_>,
    requester: &Requester,
    message: &MOSDPGReadyToMerge,
) -> Prepared {
    let nothing = Prepared::Unchanged(Answer::Nothing);
    if sender_if_up(round.osdmap(), requester).is_none() || !requester.may("osd", Access::EXECUTE) {
        return nothing;
    }
    let mut map = round.next_osdmap();
    let epoch = map.next.epoch;
    let Some(pool) = map.pool(message.pg.pool) else { return nothing };
    // Only the last PG can be merged, and only once.
    if pool.pg_num_pending >= pool.pg_num || message.pg.seed != pool.pg_num_pending {
        return nothing;
    }
    let Some(pool) = map.pool_mut(message.pg.pool) else { return nothing };
    if message.is_ready {
        pool.pg_num -= 1;
        pool.pgp_num = pool.pgp_num.min(pool.pg_num);
        pool.last_pg_merge_meta = mon_osdmap::pool::PgMergeMeta {
            source: message.pg,
            ready_epoch: epoch,
            last_epoch_started: message.last_epoch_started,
            last_epoch_clean: message.last_epoch_clean,
            source_version: mon_osdmap::pool::EVersion {
                version: message.source_version.0,
                epoch: message.source_version.1,
            },
            target_version: mon_osdmap::pool::EVersion {
                version: message.target_version.0,
                epoch: message.target_version.1,
            },
        };
    } else {
        pool.pg_num_pending = pool.pg_num;
    }
    pool.last_force_op_resend_prenautilus = epoch;
    changed_sending_maps(round, epoch)
}

/// Reorders the `pg_temp` entries of pools for which this epoch enables `allow_ec_optimizations`: see
/// [`Pool::to_pg_temp_order`](mon_osdmap::pool::Pool::to_pg_temp_order).
pub(in crate::service::osd) fn reorder(base: &OsdMap, inc: &mut Incremental) {
    for (id, pool) in inc.new_pools.iter().filter(|(_, pool)| pool.nonprimary_shards != 0) {
        if base.pool(*id).is_some_and(|before| before.nonprimary_shards == 0) {
            for (pg, osds) in base.pg_temp.iter().filter(|(pg, _)| pg.pool == *id) {
                inc.new_pg_temp.entry(*pg).or_insert_with(|| pool.to_pg_temp_order(osds));
            }
        }
    }
}

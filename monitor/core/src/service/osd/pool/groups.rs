//! How many placement groups a pool may have.

use std::collections::{BTreeMap, BTreeSet};

use mon_osdmap::pool::Pool;
use mon_osdmap::{OsdId, PoolId};
use mon_types::release::Release;

use super::refused;
use crate::service::Round;
use crate::service::request::{Errno, Failure};

/// A number of groups that is possible at all.
pub(super) fn check_count(round: &Round<'_>, count: i64) -> Result<u32, Failure> {
    let most = round.number("mon_max_pool_pg_num");
    u32::try_from(count).ok().filter(|_| (1..=most).contains(&count)).ok_or_else(|| {
        let text = format!(
            "'pg_num' must be greater than 0 and less than or equal to {most} (you may adjust 'mon max pool pg num' for higher \
             values)"
        );
        refused(Errno::ERANGE, text)
    })
}

/// Refuses a pool whose groups would be too many for the OSDs that hold them.
pub(super) fn check_density(
    round: &mut Round<'_>,
    pool: &Pool,
    known: Option<PoolId>,
) -> Result<(), Failure> {
    let most = round.number("mon_max_pg_per_osd").max(1) as u64;
    let release = round.identity.release;
    let crush = round.next_crush().clone();
    let devices = |rule: u8| -> BTreeSet<i32> {
        let taken = crush.rule(rule.into()).into_iter().flat_map(|rule| rule.taken());
        taken.flat_map(|item| crush.devices_under(item)).collect()
    };
    let map = round.next_osdmap();
    let ours = devices(pool.crush_rule);
    let copies = |pool: &Pool| u64::from(pool.pg_num_target) * u64::from(pool.size);
    let others = map.pools().filter(|(id, _)| Some(*id) != known);
    let new = copies(pool);
    if release == Release::Pacific {
        let inside = (0..map.max_osd() as i32).filter(|id| map.is_in(OsdId(*id))).count() as u64;
        let total = new + others.map(|(_, pool)| copies(pool)).sum::<u64>();
        let allowed = most * inside.max(OSDS_ASSUMED);
        if total <= allowed {
            return Ok(());
        }
        let text = format!(
            " pg_num {} size {} would mean {total} total pgs, which exceeds max {allowed} (mon_max_pg_per_osd {most} * \
             num_in_osds {inside})",
            pool.pg_num_target, pool.size
        );
        return Err(refused(Errno::ERANGE, text));
    }
    let inside = ours.iter().filter(|id| map.is_in(OsdId(**id))).count() as u64;
    // Once for each rule: there may be hundreds of pools on thousands of devices.
    let mut shares = BTreeMap::new();
    let sharing = others.filter(|(_, pool)| {
        *shares.entry(pool.crush_rule).or_insert_with(|| !devices(pool.crush_rule).is_disjoint(&ours))
    });
    let total = new + sharing.map(|(_, pool)| copies(pool)).sum::<u64>();
    let each = total / inside.max(OSDS_ASSUMED);
    if each <= most {
        return Ok(());
    }
    let text = format!(
        " pg_num {} size {} for this pool would result in {each} cumulative PGs per OSD ({total} total PG replicas on {inside} \
         'in' root OSDs by crush rule) which exceeds the mon_max_pg_per_osd value of {most}",
        pool.pg_num_target, pool.size
    );
    Err(refused(Errno::ERANGE, text))
}

/// A cluster that is being built gets pools before its OSDs.
const OSDS_ASSUMED: u64 = 3;

//! Limits on the number of PGs.

use std::collections::BTreeSet;

use mon_options::opt;
use mon_osdmap::pool::Pool;
use mon_osdmap::{OsdId, PoolId};
use mon_types::release::Release;

use super::refused;
use crate::service::Round;
use crate::service::request::{Errno, Failure};

/// Pools may be created before OSDs, so the per-OSD limit assumes at least this many OSDs.
const OSDS_ASSUMED: u64 = 3;

/// Checks a `pg_num` against `mon_max_pool_pg_num`.
pub(super) fn check_pg_num(round: &Round<'_>, count: i64) -> Result<u32, Failure> {
    let most = round.option(opt::MON_MAX_POOL_PG_NUM);
    u32::try_from(count).ok().filter(|_| (1..=most).contains(&count)).ok_or_else(|| {
        let text = format!(
            "'pg_num' must be greater than 0 and less than or equal to {most} (you may adjust 'mon max pool pg num' for higher \
             values)"
        );
        refused(Errno::ERANGE, text)
    })
}

/// Checks that a pool with `pg_num` PGs stays within `mon_max_pg_per_osd`. `id` is `None` for a new pool.
///
/// Pacific counts all pools and the OSDs that are in. Later releases count the pools with the same CRUSH rule, and all
/// OSDs under that rule.
pub(super) fn check_pgs_per_osd(
    round: &mut Round<'_>,
    id: Option<PoolId>,
    pool: &Pool,
    pg_num: u32,
) -> Result<(), Failure> {
    let most = round.option(opt::MON_MAX_PG_PER_OSD).max(1) as u64;
    let is_pacific = round.identity.release == Release::Pacific;
    let osds = if is_pacific {
        let map = round.next_osdmap();
        (0..map.max_osd() as i32).filter(|id| map.is_in(OsdId(*id))).count()
    } else {
        let crush = round.next_crush();
        let roots = crush.rule(pool.crush_rule.into()).into_iter().flat_map(|rule| rule.take_roots());
        roots.flat_map(|root| crush.devices_under(root)).collect::<BTreeSet<_>>().len()
    };
    let osds = (osds as u64).max(OSDS_ASSUMED);
    let map = round.next_osdmap();
    let others = map
        .pools()
        .filter(|(other_id, other)| {
            Some(*other_id) != id && (is_pacific || other.crush_rule == pool.crush_rule)
        })
        .map(|(_, other)| u64::from(other.pg_num_target) * u64::from(other.size));
    let total = u64::from(pg_num) * u64::from(pool.size) + others.sum::<u64>();
    let (allowed, each) = (most.saturating_mul(osds), total / osds);
    let excess = match is_pacific {
        true if total > allowed => format!(
            "would mean {total} total pgs, which exceeds max {allowed} (mon_max_pg_per_osd {most} * num_in_osds {osds})"
        ),
        false if each > most => format!(
            "for this pool would result in {each} cumulative PGs per OSD ({total} total PG replicas on {osds} 'in' root \
             OSDs by crush rule) which exceeds the mon_max_pg_per_osd value of {most}"
        ),
        true | false => return Ok(()),
    };
    let subject = id.map(|id| format!("pool id {id}")).unwrap_or_default();
    Err(refused(Errno::ERANGE, format!("{subject} pg_num {pg_num} size {} {excess}", pool.size)))
}

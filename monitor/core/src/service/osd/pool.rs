//! Pool commands.

mod application;
mod create;
mod erasure_coded;
mod operation;
mod options;
mod permission;
mod pg_num;
mod query;
mod quota;
pub(super) mod read_lease;
mod remove;
mod set;
mod snapshots;
mod tier;
mod variables;

pub(super) use self::application::COMMANDS as APPLICATION;
pub(super) use self::create::{COMMANDS as CREATE, check_rule, default_min_size, default_rule};
pub(super) use self::operation::handle_pool_op;
pub(super) use self::options::rescale_priorities;
pub(super) use self::query::COMMANDS as QUERY;
pub(super) use self::quota::COMMANDS as QUOTA;
pub(super) use self::remove::COMMANDS as REMOVE;
pub(super) use self::set::{COMMANDS as SET, least_min_size};
pub(super) use self::snapshots::COMMANDS as SNAPSHOTS;
pub(super) use self::tier::COMMANDS as TIER;

use mon_osdmap::PoolId;
use mon_osdmap::pool::Pool;

use crate::service::Round;
use crate::service::osd::epoch::pending::changed;
use crate::service::request::{Call, Errno, Failure, Prepared};

fn refused(errno: Errno, text: impl Into<String>) -> Failure {
    Failure::refused(errno, text)
}

pub(super) fn unrecognized_pool(name: &str) -> Failure {
    refused(Errno::ENOENT, format!("unrecognized pool '{name}'"))
}

/// Returns the pool that an argument names, with this round's pending changes.
pub(super) fn pool_arg(
    round: &mut Round<'_>,
    call: &Call,
    argument: &str,
) -> Result<(PoolId, Pool), Failure> {
    let name = call.arguments.text(argument).unwrap_or_default();
    let mut map = round.next_osdmap();
    // A tier must show what earlier commands of the batch have done to its base pool.
    super::snaps::propagate_to_tiers(&mut map);
    let found = map.pool_named(name).and_then(|id| Some((id, map.pool(id)?.clone())));
    found.ok_or_else(|| unrecognized_pool(name))
}

/// Stores a changed pool in the pending map.
fn store(round: &mut Round<'_>, id: PoolId, pool: Pool) {
    round.next_osdmap().next.new_pools.insert(id, pool);
}

/// Stores a changed pool, and builds the command's reply.
fn store_and_reply(
    round: &mut Round<'_>,
    id: PoolId,
    pool: Pool,
    text: impl Into<String>,
) -> Result<Prepared, Failure> {
    store(round, id, pool);
    Ok(changed(round, text))
}

/// Like `store_and_reply`, but also sets `last_change`, for commands where ceph-mon sets it in the incremental.
/// Applying the incremental would set it anyway.
pub(super) fn store_with_last_change(
    round: &mut Round<'_>,
    id: PoolId,
    mut pool: Pool,
    text: impl Into<String>,
) -> Result<Prepared, Failure> {
    pool.last_change = round.next_osdmap().next.epoch;
    store_and_reply(round, id, pool, text)
}

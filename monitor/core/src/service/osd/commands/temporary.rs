//! Commands for `pg_temp` and `primary_temp` mappings, repeering, and recreating lost PGs.

use mon_osdmap::pool::PoolFlags;
use mon_osdmap::{OsdId, PgId};
use mon_types::release::Release;

use super::{existing_osd, existing_pg, no_such_osd, require_firefly};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::changed;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd pg-temp", "set the temporary acting set of a PG", pg_temp),
    write("osd primary-temp", "set the temporary primary of a PG", primary_temp),
    write("osd rm-primary-temp", "remove the temporary primary of a PG", |round, call| {
        let pg = existing_pg(&round.view, call)?;
        require_firefly(round, "primary-temp")?;
        round.next_osdmap().next.new_primary_temp.insert(pg, NO_PRIMARY);
        Ok(changed(round, format!("set {pg} primary_temp mapping to -1")))
    }),
    write("osd force-create-pg", "recreate a lost PG as an empty one", force_create),
    write("pg repeer", "make a PG peer again", repeer),
];

const NO_PRIMARY: OsdId = OsdId(-1);

/// Returns the OSD IDs that a command lists.
pub(super) fn osd_id_args(call: &Call) -> Vec<OsdId> {
    call.arguments.ints("id").into_iter().map(|id| OsdId(i32::try_from(id).unwrap_or(-1))).collect()
}

/// Rejects the ID of an OSD that does not exist.
pub(super) fn check_exists(round: &mut Round<'_>, id: OsdId) -> Result<(), Failure> {
    if round.next_osdmap().exists(id) { Ok(()) } else { Err(no_such_osd(id)) }
}

/// Rejects a set of OSDs that is below the pool's `min_size` or above its `size`.
pub(super) fn check_count(round: &Round<'_>, pg: PgId, count: usize) -> Result<(), Failure> {
    let Some(pool) = round.osdmap().pool(pg.pool) else { return Ok(()) };
    let text = if count < pool.min_size.into() {
        format!("num of osds ({count}) < pool min size ({})", pool.min_size)
    } else if count > pool.size.into() {
        format!("num of osds ({count}) > pool size ({})", pool.size)
    } else {
        return Ok(());
    };
    Err(Failure::refused(Errno::EINVAL, text))
}

pub(super) fn format_osds(osds: &[OsdId]) -> String {
    let osds: Vec<_> = osds.iter().map(ToString::to_string).collect();
    format!("[{}]", osds.join(","))
}

fn pg_temp(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = existing_pg(&round.view, call)?;
    let mut osds = osd_id_args(call);
    osds.iter().try_for_each(|id| check_exists(round, *id))?;
    if !osds.is_empty() {
        check_count(round, pg, osds.len())?;
    }
    let text = match osds.is_empty() {
        true => format!("done cleaning up pg_temp of {pg}"),
        false => format!("set {pg} pg_temp mapping to {}", format_osds(&osds)),
    };
    // Daemons read an entry for each shard of a pool with EC optimizations.
    if let Some(pool) = round
        .next_osdmap()
        .pool(pg.pool)
        .filter(|pool| pool.flags.contains(PoolFlags::EC_OPTIMIZATIONS) && !osds.is_empty())
    {
        osds.resize(pool.size.into(), OsdId::NONE);
    }
    round.next_osdmap().next.new_pg_temp.insert(pg, osds);
    Ok(changed(round, text))
}

fn primary_temp(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = existing_pg(&round.view, call)?;
    // Up to Quincy (17), an ID of -1 removes the mapping.
    let removes = round.identity.release < Release::Reef && call.arguments.int("id") == Some(-1);
    let osd = if removes { NO_PRIMARY } else { existing_osd(round, call, "id")? };
    require_firefly(round, "primary-temp")?;
    round.next_osdmap().next.new_primary_temp.insert(pg, osd);
    Ok(changed(round, format!("set {pg} primary_temp mapping to {osd}")))
}

fn force_create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = existing_pg(&round.view, call)?;
    if !call.arguments.switch("yes_i_really_mean_it") {
        return Err(Failure::refused(
            Errno::EPERM,
            "This creates the PG again, empty. Its objects are lost for good, even if an OSD with a \
             copy returns. If no copy is left, pass --yes-i-really-mean-it",
        ));
    }
    if round.maps.osd.creating.contains(pg) || round.next.osd.recreated.contains(&pg) {
        return Ok(Prepared::unchanged(CommandReply::done(format!("pg {pg} already creating"))));
    }
    round.next.osd.recreated.push(pg);
    if let Some(pool) = round.next_osdmap().pool_mut(pg.pool) {
        pool.flags = pool.flags.with(PoolFlags::CREATING);
    }
    Ok(changed(round, format!("pg {pg} now creating, ok")))
}

/// Starts a new interval with a `pg_temp` that differs from the acting set. The primary stays the same, and
/// requests its previous acting set again.
fn repeer(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = existing_pg(&round.view, call)?;
    let placed = round.maps.osd.placement().place(pg).unwrap_or_default();
    let Some(primary) = placed.acting_primary.map(OsdId) else {
        return Err(Failure::refused(Errno::EAGAIN, "pg currently has no primary"));
    };
    let mut osds = vec![primary];
    if placed.acting.len() <= 1 {
        let other = round.osdmap().existing().find(|(id, osd)| *id != primary && osd.is_up());
        let alone = || Failure::refused(Errno::EAGAIN, "not enough up OSDs in the cluster to force repeer");
        osds.push(other.ok_or_else(alone)?.0);
    }
    // Pools with EC optimizations reorder a `pg_temp` by shard, so it needs an entry for each.
    if let Some(pool) = round.osdmap().pool(pg.pool).filter(|_| round.identity.release >= Release::Tentacle) {
        osds.resize(pool.size.into(), OsdId::NONE);
    }
    round.next_osdmap().next.new_pg_temp.insert(pg, osds);
    Ok(changed(round, ""))
}

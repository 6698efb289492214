//! Temporary OSDs of groups, and groups that are lost.

use mon_osdmap::OsdId;
use mon_osdmap::pool::PoolFlags;
use mon_types::release::Release;

use super::{existing_osd, group, no_such_osd};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::pending::changed;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd pg-temp", "have other OSDs serve a placement group until those that should can", pg_temp),
    write("osd primary-temp", "have another OSD lead a placement group for the time being", primary_temp),
    write("osd rm-primary-temp", "end osd primary-temp", |round, call| {
        let pg = group(&round.view, call)?;
        round.next_osdmap().next.new_primary_temp.insert(pg, NOBODY);
        Ok(changed(round, format!("set {pg} primary_temp mapping to -1")))
    }),
    write("osd force-create-pg", "make a placement group anew whose data is lost", force_create),
    write("pg repeer", "have the OSDs of a placement group agree anew", repeer),
];

const NOBODY: OsdId = OsdId(-1);

/// The OSDs that a command lists.
pub(super) fn members(round: &mut Round<'_>, call: &Call) -> Result<Vec<OsdId>, Failure> {
    let ids = call.arguments.ints("id").into_iter().map(|id| OsdId(i32::try_from(id).unwrap_or(-1)));
    let ids: Vec<OsdId> = ids.collect();
    let map = round.next_osdmap();
    match ids.iter().find(|id| !map.exists(**id)) {
        Some(id) => Err(no_such_osd(*id)),
        None => Ok(ids),
    }
}

pub(super) fn shown(osds: &[OsdId]) -> String {
    let osds: Vec<_> = osds.iter().map(ToString::to_string).collect();
    format!("[{}]", osds.join(","))
}

fn pg_temp(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = group(&round.view, call)?;
    let osds = members(round, call)?;
    let size = round.osdmap().pool(pg.pool).map_or(0, |pool| usize::from(pool.size));
    if osds.len() > size {
        let text = format!("num of osds ({}) > pool size ({size})", osds.len());
        return Err(Failure::refused(Errno::EINVAL, text));
    }
    let text = match osds.is_empty() {
        true => format!("done cleaning up pg_temp of {pg}"),
        false => format!("set {pg} pg_temp mapping to {}", shown(&osds)),
    };
    round.next_osdmap().next.new_pg_temp.insert(pg, osds);
    Ok(changed(round, text))
}

fn primary_temp(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = group(&round.view, call)?;
    // Until 17 this command ended it, too.
    let ends = round.identity.release == Release::Pacific && call.arguments.int("id") == Some(-1);
    let osd = if ends { NOBODY } else { existing_osd(round, call, "id")? };
    round.next_osdmap().next.new_primary_temp.insert(pg, osd);
    Ok(changed(round, format!("set {pg} primary_temp mapping to {osd}")))
}

fn force_create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = group(&round.view, call)?;
    if !call.arguments.switch("yes_i_really_mean_it") {
        return Err(Failure::refused(
            Errno::EPERM,
            "This command will recreate a lost (as in data lost) PG with data in it, such that the cluster will give up ever \
             trying to recover the lost data.  Do this only if you are certain that all copies of the PG are in fact lost and \
             you are willing to accept that the data is permanently destroyed.  Pass --yes-i-really-mean-it to proceed.",
        ));
    }
    if round.maps.osd.creating.has(pg) || round.next.osd.recreated.contains(&pg) {
        return Ok(Prepared::unchanged(CommandReply::done(format!("pg {pg} already creating"))));
    }
    round.next.osd.recreated.push(pg);
    if let Some(pool) = round.next_osdmap().pool_mut(pg.pool) {
        pool.flags = pool.flags.with(PoolFlags::CREATING);
    }
    Ok(changed(round, format!("pg {pg} now creating, ok")))
}

/// A wish that says what holds anyway begins a new interval, and is taken back with the next epoch.
fn repeer(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = group(&round.view, call)?;
    let placed = round.osdmap().placement().place(pg).unwrap_or_default();
    let Some(primary) = placed.acting_primary else {
        return Err(Failure::refused(Errno::EAGAIN, "pg currently has no primary"));
    };
    let next = round.next_osdmap().next;
    match placed.acting.len() {
        // Alone it cannot be led by another: serve it by nobody for a moment.
        1 => {
            next.new_pg_temp.insert(pg, vec![OsdId(primary)]);
        }
        _ => {
            let other = placed.acting.iter().copied().find(|osd| *osd != primary && *osd != OsdId::NONE.0);
            next.new_primary_temp.insert(pg, OsdId(other.unwrap_or(primary)));
        }
    }
    Ok(changed(round, ""))
}

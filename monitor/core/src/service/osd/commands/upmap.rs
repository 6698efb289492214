//! The `pg-upmap` commands: explicit PG mappings, mostly set by the balancer.

use mon_osdmap::pool::PoolType;
use mon_osdmap::{OsdId, PgId};
use mon_types::features::Features;
use mon_types::release::ReleaseNumber;

use super::temporary::{check_count, check_exists, format_osds, osd_id_args};
use super::{existing_osd, existing_pg};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::changed;
use crate::service::osd::pool::pool_arg;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd pg-upmap", "map a PG to a list of OSDs, overriding CRUSH", set_upmap),
    write("osd rm-pg-upmap", "remove the pg-upmap entry of a PG", |round, call| {
        require_client_release(round, LUMINOUS, "pg-upmap")?;
        let pg = existing_pg(&round.view, call)?;
        let next = round.next_osdmap().next;
        next.new_pg_upmap.remove(&pg);
        next.old_pg_upmap.insert(pg);
        Ok(changed(round, format!("clear {pg} pg_upmap mapping")))
    }),
    write(
        "osd pg-upmap-items",
        "replace OSDs in the mapping of a PG, given as from-to pairs",
        set_upmap_items,
    ),
    write("osd rm-pg-upmap-items", "remove the pg-upmap-items entry of a PG", |round, call| {
        require_client_release(round, LUMINOUS, "pg-upmap")?;
        let pg = existing_pg(&round.view, call)?;
        let next = round.next_osdmap().next;
        next.new_pg_upmap_items.remove(&pg);
        next.old_pg_upmap_items.insert(pg);
        Ok(changed(round, format!("clear {pg} pg_upmap_items mapping")))
    }),
    write("osd pg-upmap-primary", "choose the primary OSD of a PG", set_upmap_primary),
    write("osd rm-pg-upmap-primary", "remove the pg-upmap-primary entry of a PG", |round, call| {
        let pg = replicated_pg(round, call)?;
        let next = round.next_osdmap().next;
        next.new_pg_upmap_primary.remove(&pg);
        next.old_pg_upmap_primary.insert(pg);
        Ok(changed(round, format!("clear {pg} pg_upmap_primary mapping")))
    }),
    write(
        "osd rm-pg-upmap-primary-all",
        "remove the pg-upmap-primary entries of all PGs, or of one pool",
        remove_upmap_primaries,
    ),
];

pub(in crate::service::osd) const LUMINOUS: ReleaseNumber = ReleaseNumber(12);
const REEF: ReleaseNumber = ReleaseNumber(18);

/// Rejects a feature that clients allowed by `require_min_compat_client` would not support.
fn require_client_release(round: &mut Round<'_>, release: ReleaseNumber, what: &str) -> Result<(), Failure> {
    let now = round.next_osdmap().require_min_compat_client();
    if now >= release {
        return Ok(());
    }
    let text = format!(
        "min_compat_client {now} < {release}, which is required for {what}. Try 'ceph osd set-require-min-compat-client \
         {release}' before using the new interface"
    );
    Err(Failure::refused(Errno::EPERM, text))
}

fn remove_upmap_primaries(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    require_upmap_primary(round)?;
    let name = call.arguments.text("pool");
    let pool = name.map(|_| pool_arg(round, call, "pool")).transpose()?.map(|(id, _)| id);
    let (map, is_meant) = (round.next_osdmap(), |pg: &PgId| pool.is_none_or(|id| id == pg.pool));
    map.next.new_pg_upmap_primary.retain(|pg, _| !is_meant(pg));
    map.next.old_pg_upmap_primary.extend(map.base.pg_upmap_primaries.keys().copied().filter(is_meant));
    let scope = name.map(|name| format!(" for pool '{name}'")).unwrap_or_default();
    Ok(changed(round, format!("cleared all pg_upmap_primary mappings{scope}")))
}

fn set_upmap(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    require_client_release(round, LUMINOUS, "pg-upmap")?;
    let pg = existing_pg(&round.view, call)?;
    let wanted = osd_id_args(call);
    check_count(round, pg, wanted.len())?;
    let (mut osds, mut text) = (Vec::new(), String::new());
    for osd in wanted {
        if osd != OsdId::NONE {
            check_exists(round, osd)?;
        }
        match osds.contains(&osd) {
            true => text += &format!("osd.{osd} already exists, "),
            false => osds.push(osd),
        }
    }
    text += &format!("set {pg} pg_upmap mapping to {}", format_osds(&osds));
    let next = round.next_osdmap().next;
    next.new_pg_upmap.insert(pg, osds);
    next.old_pg_upmap.remove(&pg);
    Ok(changed(round, text))
}

fn set_upmap_items(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    require_client_release(round, LUMINOUS, "pg-upmap")?;
    let pg = existing_pg(&round.view, call)?;
    let max = round.osdmap().pool(pg.pool).map_or(0, |pool| usize::from(pool.size));
    let refused = |text| Err(Failure::refused(Errno::EINVAL, text));
    let count = call.arguments.ints("id").len();
    if !count.is_multiple_of(2) {
        return refused("you must specify pairs of osd ids to be remapped".to_owned());
    }
    if count / 2 > max {
        return refused(format!("num of osd pairs ({}) > pool size ({max})", count / 2));
    }
    let osds = osd_id_args(call);
    let (mut pairs, mut text) = (Vec::new(), String::new());
    for pair in osds.chunks_exact(2) {
        let (from, to) = (pair[0], pair[1]);
        if from == to {
            text += &format!("from osd.{from} == to osd.{to}, ");
            continue;
        }
        check_exists(round, from)?;
        if to != OsdId::NONE {
            check_exists(round, to)?;
        }
        if pairs.contains(&(from, to)) {
            text += &format!("osd.{from} -> osd.{to} already exists, ");
        } else {
            pairs.push((from, to));
        }
    }
    if pairs.is_empty() {
        return refused(format!("{text}no valid upmap items(pairs) is specified"));
    }
    let shown: Vec<_> = pairs.iter().map(|(from, to)| format!("{from}->{to}")).collect();
    text += &format!("set {pg} pg_upmap_items mapping to [{}]", shown.join(","));
    let next = round.next_osdmap().next;
    next.new_pg_upmap_items.insert(pg, pairs);
    next.old_pg_upmap_items.remove(&pg);
    Ok(changed(round, text))
}

fn require_upmap_primary(round: &mut Round<'_>) -> Result<(), Failure> {
    require_client_release(round, REEF, "pg-upmap-primary")?;
    super::require_cluster_features(round, Features::PG_UPMAP_PRIMARY)
}

/// Parses the PG of a `pg-upmap-primary` command. Reordering the OSDs of an erasure-coded PG would swap their shards.
fn replicated_pg(round: &mut Round<'_>, call: &Call) -> Result<PgId, Failure> {
    require_upmap_primary(round)?;
    let pg = existing_pg(&round.view, call)?;
    if round.osdmap().pool(pg.pool).is_some_and(|pool| pool.kind != PoolType::Replicated) {
        return Err(Failure::refused(
            Errno::EINVAL,
            "pg-upmap-primary is only supported for replicated pools",
        ));
    }
    Ok(pg)
}

fn set_upmap_primary(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let pg = replicated_pg(round, call)?;
    let id = existing_osd(round, call, "id")?;
    let placed = round.osdmap().placement().place(pg).unwrap_or_default();
    let refused = |text| Err(Failure::refused(Errno::EINVAL, text));
    if placed.acting_primary == Some(id.0) {
        return refused(format!("osd.{id} is already primary for pg {pg}"));
    }
    let mut acting = placed.acting;
    let Some(position) = (1..acting.len()).find(|position| acting[*position] == id.0) else {
        return refused(format!("osd.{id} is not in acting set for pg {pg}"));
    };
    acting.swap(0, position);
    let map = round.osdmap();
    let rule = map
        .pool(pg.pool)
        .and_then(|pool| map.crush.rule_constraints(pool.crush_rule.into(), pool.size.into()));
    if !rule.is_some_and(|rule| rule.allows(&acting)) {
        return refused(format!(
            "can't change primary for pg {pg} to osd.{id} - illegal pg after the change"
        ));
    }
    let next = round.next_osdmap().next;
    next.new_pg_upmap_primary.insert(pg, id);
    next.old_pg_upmap_primary.remove(&pg);
    Ok(changed(round, format!("change primary for pg {pg} to osd.{id}")))
}

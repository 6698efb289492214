//! Pool deletion and renaming.

use mon_options::opt;
use mon_osdmap::PoolId;
use mon_osdmap::pool::{PoolFlags, PoolType};
use mon_types::release::Release;

use super::create::{check_name, is_name_being_freed, reject_reserved_name};
use super::{refused, unrecognized_pool};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::{changed, set_crush};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd pool rm", "delete a pool and all its data; the name must be given twice", remove),
    write("osd pool delete", "deprecated alias of osd pool rm", remove),
    write("osd pool rename", "rename a pool", rename),
];

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let name = text("pool");
    let Some(id) = round.next_osdmap().pool_named(name) else {
        return Ok(Prepared::unchanged(CommandReply::done(format!("pool '{name}' does not exist"))));
    };
    // In ceph-mon this switch overrides `mon_fake_pool_delete`, not the one whose name says so.
    let is_final = call.arguments.switch("yes_i_really_really_mean_it");
    let confirmed = is_final || call.arguments.switch("yes_i_really_really_mean_it_not_faking");
    if text("pool2") != name || !confirmed {
        let text = format!(
            "WARNING: this will *PERMANENTLY DESTROY* all data stored in pool {name}. To confirm, \
             give its name twice, and pass --yes-i-really-really-mean-it"
        );
        return Err(refused(Errno::EPERM, text));
    }
    check_removable(round, id, name)?;
    if is_final {
        delete(round, id)
    } else {
        delete_or_fake_delete(round, id)
    }
    Ok(changed(round, format!("pool '{name}' removed")))
}

/// Checks that a pool may be deleted.
pub(super) fn check_removable(round: &mut Round<'_>, id: PoolId, name: &str) -> Result<(), Failure> {
    let may_delete = round.option(opt::MON_ALLOW_POOL_DELETE);
    let is_used = round.is_cephfs_pool(id);
    let map = round.next_osdmap();
    let pool = map.pool(id).ok_or_else(|| unrecognized_pool(name))?;
    if is_used {
        return Err(refused(Errno::EBUSY, format!("pool '{name}' is in use by CephFS")));
    }
    if pool.is_tier() {
        let text = format!("pool '{name}' is a tier of '{}'", map.pool_name_or_empty(pool.tier_of));
        return Err(refused(Errno::EBUSY, text));
    }
    if !pool.tiers.is_empty() {
        let tiers: Vec<_> = pool.tiers.iter().map(|tier| map.pool_name_or_empty(*tier)).collect();
        return Err(refused(Errno::EBUSY, format!("pool '{name}' has tiers {}", tiers.join(" "))));
    }
    if !may_delete {
        let text = "pool deletion is disabled; you must first set the mon_allow_pool_delete config option to true before you \
                    can destroy a pool";
        return Err(refused(Errno::EPERM, text));
    }
    if pool.flags.contains(PoolFlags::NODELETE) {
        let text = "pool deletion is disabled; you must unset nodelete flag for the pool first";
        return Err(refused(Errno::EPERM, text));
    }
    Ok(())
}

/// Deletes a pool, or with `mon_fake_pool_delete` only renames it.
pub(super) fn delete_or_fake_delete(round: &mut Round<'_>, id: PoolId) {
    if !round.option(opt::MON_FAKE_POOL_DELETE) {
        return delete(round, id);
    }
    let map = round.next_osdmap();
    let name = format!("{}.{id}.DELETED", map.pool_name_or_empty(id));
    map.next.new_pool_names.insert(id, name.as_str().into());
}

/// Removes a pool and its PGs' explicit mappings from the pending map.
fn delete(round: &mut Round<'_>, id: PoolId) {
    let release = round.identity.release;
    let map = round.next_osdmap();
    let rule = map.pool(id).map(|pool| pool.crush_rule);
    let is_erasure = map.pool(id).is_some_and(|pool| pool.kind == PoolType::Erasure);
    let is_shared = map.pools().any(|(other, pool)| other != id && Some(pool.crush_rule) == rule);
    map.next.new_pools.remove(&id);
    map.next.new_pool_names.remove(&id);
    map.next.old_pools.insert(id);
    let base = map.base;
    map.next.new_pg_temp.retain(|pg, _| pg.pool != id);
    map.next.new_pg_temp.extend(base.pg_temp.keys().filter(|pg| pg.pool == id).map(|pg| (*pg, Vec::new())));
    map.next.new_primary_temp.retain(|pg, _| pg.pool != id);
    let primary_temps = base.primary_temp.keys().filter(|pg| pg.pool == id);
    map.next.new_primary_temp.extend(primary_temps.map(|pg| (*pg, mon_osdmap::OsdId(-1))));
    map.next.new_pg_upmap.retain(|pg, _| pg.pool != id);
    map.next.old_pg_upmap.extend(base.pg_upmap.keys().filter(|pg| pg.pool == id));
    map.next.new_pg_upmap_items.retain(|pg, _| pg.pool != id);
    map.next.old_pg_upmap_items.extend(base.pg_upmap_items.keys().filter(|pg| pg.pool == id));
    map.next.new_pg_upmap_primary.retain(|pg, _| pg.pool != id);
    map.next.old_pg_upmap_primary.extend(base.pg_upmap_primaries.keys().filter(|pg| pg.pool == id));
    let mut crush = round.next_crush().clone();
    let mut is_changed = crush.choose_args.remove(&id.0).is_some();
    // The rule of an erasure-coded pool was created for it alone. Reef (18) and older keep it.
    if is_erasure && !is_shared && release >= Release::Tentacle {
        let rule = rule.and_then(|rule| crush.rule_names.get(&rule.into()).cloned());
        is_changed |= rule.is_some_and(|rule| crush.remove_rule(&rule).is_ok());
    }
    if is_changed {
        set_crush(round, crush);
    }
}

fn rename(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (from, to) = (text("srcpool"), text("destpool"));
    if let Some(answer) = reject_reserved_name(round, call, to) {
        return Ok(answer);
    }
    let (source, dest) = {
        let map = round.next_osdmap();
        (map.pool_named(from), map.pool_named(to))
    };
    match (source, dest) {
        (None, Some(_)) => {
            let text =
                format!("pool '{from}' does not exist; pool '{to}' does -- assuming successful rename");
            Ok(Prepared::unchanged(CommandReply::done(text)))
        }
        (None, None) => Err(unrecognized_pool(from)),
        (Some(_), Some(_)) => Err(refused(Errno::EEXIST, format!("pool '{to}' already exists"))),
        (Some(_), None) if is_name_being_freed(round, to) => Ok(Prepared::NextRound),
        (Some(id), None) => {
            check_name(to)?;
            round.next_osdmap().next.new_pool_names.insert(id, to.into());
            Ok(changed(round, format!("pool '{from}' renamed to '{to}'")))
        }
    }
}

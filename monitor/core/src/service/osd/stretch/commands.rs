//! Commands that enable and disable stretch mode, and force its transitions.

use std::collections::BTreeSet;

use mon_options::opt;
use mon_osdmap::crush::CrushMap;
use mon_osdmap::pool::{Pool, PoolType};
use mon_osdmap::stretch::StretchedPools;
use mon_types::features::Features;
use mon_types::monmap::ElectionStrategy;
use mon_types::release::Release;

use super::{enter_healthy_mode, enter_recovery_mode};
use crate::command::format::six_digits;
use crate::effect::CommandReply;
use crate::service::command::{Command, write};
use crate::service::osd::commands::require_cluster_features;
use crate::service::osd::epoch::pending::changed;
use crate::service::osd::pool::{check_rule, default_min_size, default_rule};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Round, monmap};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("mon enable_stretch_mode", "enable stretch mode over two sites, with a tiebreaker monitor", enable),
    write("mon disable_stretch_mode", "disable stretch mode", disable),
    write("mon set_new_tiebreaker", "set the tiebreaker monitor of stretch mode", set_tiebreaker),
    write(
        "osd force_healthy_stretch_mode",
        "force healthy stretch mode, even if PGs have not recovered",
        |round, call| {
            confirm(
                call,
                "PGs will need OSDs of both sites to peer, and those without a current copy at each stay \
                 inactive until backfill ends. Pass --yes-i-really-mean-it to proceed",
            )?;
            // Before recovery has begun, the failed site has no OSDs to peer with.
            let is_due = round.next_osdmap().stretch().recovering > 0;
            if is_due {
                enter_healthy_mode(round);
            }
            Ok(trigger_reply(is_due, "Triggering healthy stretch mode"))
        },
    ),
    write(
        "osd force_recovery_stretch_mode",
        "force recovery stretch mode, so that a returned site catches up",
        |round, call| {
            confirm(
                call,
                "Recovery of stretch mode starts by itself when the lost site's monitors and OSDs are \
                 back. Pass --yes-i-really-mean-it to start it now",
            )?;
            let mode = round.next_osdmap().stretch();
            let is_due = mode.degraded > 0 && mode.recovering == 0;
            if is_due {
                enter_recovery_mode(round);
            }
            Ok(trigger_reply(is_due, "Triggering recovery stretch mode"))
        },
    ),
];

fn refused(errno: Errno, text: impl Into<String>) -> Failure {
    Failure::refused(errno, text)
}

fn invalid(text: impl Into<String>) -> Failure {
    refused(Errno::EINVAL, text)
}

fn confirm(call: &Call, text: &str) -> Result<(), Failure> {
    let is_confirmed = call.arguments.switch("yes_i_really_mean_it");
    if is_confirmed { Ok(()) } else { Err(refused(Errno::EPERM, text)) }
}

/// Builds the reply. ceph-mon sends the same text whether or not anything changes.
fn trigger_reply(is_due: bool, text: &str) -> Prepared {
    let reply = CommandReply::done(text);
    if is_due { Prepared::changed(reply) } else { Prepared::unchanged(reply) }
}

fn enable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (tiebreaker, kind) = (text("tiebreaker_mon"), text("dividing_bucket"));
    if monmap::current(round).stretch_mode {
        return Err(invalid("stretch mode is already engaged"));
    }
    require_cluster_features(round, Features::STRETCH_MODE)?;
    let rule = round.next_crush().rule_named(text("new_crush_rule")).and_then(|id| u8::try_from(id).ok());
    let crush_rule = rule.ok_or_else(|| refused(Errno::ENOENT, "unrecognized crush rule -2"))?;
    check_pools(round, crush_rule)?;
    let places = check_monitors(round, tiebreaker, kind)?;
    let site_type = check_sites(round, kind, &places)?;
    let number = |key, usual: u8| u8::try_from(round.option::<i64>(key)).unwrap_or(usual);
    let (size, min_size) = (number(opt::MON_STRETCH_POOL_SIZE, 4), number(opt::MON_STRETCH_POOL_MIN_SIZE, 2));
    round.next_osdmap().enable_stretch_mode(site_type, 2, StretchedPools { crush_rule, size, min_size });
    let map = monmap::edit(round);
    map.stretch_mode = true;
    map.tiebreaker = tiebreaker.into();
    map.disallowed_leaders.insert(tiebreaker.into());
    monmap::check(round)?;
    Ok(changed(round, ""))
}

/// Returns the default `size` and `min_size` of replicated pools outside stretch mode.
fn default_sizes(round: &Round<'_>) -> (u8, u8) {
    let size = u8::try_from(round.option(opt::OSD_POOL_DEFAULT_SIZE)).unwrap_or(3);
    (size, default_min_size(round, size))
}

/// Rejects pools with non-default sizes, which the administrator must review first. Pools that already use the stretch
/// rule may have any size: Rook creates them with 4 replicas before it enables stretch mode.
fn check_pools(round: &mut Round<'_>, stretch_rule: u8) -> Result<(), Failure> {
    let (size, min_size) = default_sizes(round);
    let map = round.next_osdmap();
    for (id, pool) in map.pools() {
        let name = map.pool_name_or_empty(id);
        if pool.kind == PoolType::Erasure {
            return Err(invalid(format!("stretched pools must be replicated; '{name}' is erasure-coded")));
        }
        if (pool.size, pool.min_size) != (size, min_size) && pool.crush_rule != stretch_rule {
            let text = format!(
                "pools must have the default size ({size}) and min_size ({min_size}) before stretch mode is enabled; \
                 '{name}' has size {} and min_size {}",
                pool.size, pool.min_size
            );
            return Err(invalid(text));
        }
    }
    Ok(())
}

/// Returns the sites of the monitors. There must be two, and the tiebreaker must be in neither.
fn check_monitors(round: &Round<'_>, tiebreaker: &str, kind: &str) -> Result<BTreeSet<String>, Failure> {
    let map = monmap::current(round);
    if map.strategy != ElectionStrategy::Connectivity {
        return Err(invalid("Monitors must use the connectivity strategy to enable stretch mode"));
    }
    if !map.mons.contains_key(tiebreaker) {
        return Err(refused(Errno::ENOENT, format!("mon {tiebreaker}does not seem to exist")));
    }
    let place = |name: &str| map.mons.get(name).and_then(|info| info.crush_location.get(kind));
    if let Some(name) = map.mons.keys().find(|name| place(name).is_none()) {
        return Err(invalid(format!("Could not find location entry for {kind} on monitor {name}")));
    }
    let others = map.mons.keys().filter(|name| *name != tiebreaker);
    let places: BTreeSet<String> = others.filter_map(|name| place(name)).cloned().collect();
    if let Some(place) = place(tiebreaker).filter(|place| places.contains(*place)) {
        let text = format!(
            "The named tiebreaker monitor {tiebreaker} is in the same CRUSH bucket {place} as other monitors"
        );
        return Err(invalid(text));
    }
    if places.len() != 2 {
        let text = format!(
            "monitors other than the tiebreaker must be in exactly two sites, but are in {}: {}",
            places.len(),
            places.into_iter().collect::<Vec<_>>().join(", ")
        );
        return Err(invalid(text));
    }
    Ok(places)
}

/// Returns the CRUSH type of the sites. There must be two of similar weight, named as in the monitors' locations.
fn check_sites(round: &Round<'_>, kind: &str, places: &BTreeSet<String>) -> Result<i32, Failure> {
    let crush: &CrushMap = round.next_crush();
    let site_type = crush.type_named(kind).filter(|kind| *kind > 0);
    let site_type =
        site_type.ok_or_else(|| refused(Errno::ENOENT, format!("unrecognized crush bucket type {kind}")))?;
    let sites = crush.subtrees_of_type(site_type);
    let [first, second] = sites[..] else {
        let text = format!(
            "there are {} {kind}'s in the cluster but stretch mode currently only works with 2!",
            sites.len()
        );
        return Err(invalid(text));
    };
    let names: BTreeSet<String> =
        sites.iter().filter_map(|site| crush.names.get(&site.id)).cloned().collect();
    if names != *places {
        let list = |names: &BTreeSet<String>| names.iter().cloned().collect::<Vec<_>>().join(" and ");
        let text = format!(
            "monitors are in {}, OSDs in {}: the site names must match, or a site failure cannot be detected",
            list(places),
            list(&names)
        );
        return Err(invalid(text));
    }
    let (light, heavy) = (first.weight.min(second.weight), first.weight.max(second.weight));
    let delta = match round.identity.release >= Release::Tentacle {
        true => round.option(opt::MON_STRETCH_MAX_BUCKET_WEIGHT_DELTA),
        false => 0.0,
    };
    if f64::from(heavy - light) > f64::from(light) * delta {
        let text = format!(
            "the {kind}s have differing weights {} and {}, but stretch mode allows a difference of {}%",
            f64::from(first.weight) / 65536.0,
            f64::from(second.weight) / 65536.0,
            six_digits(delta * 100.0)
        );
        return Err(invalid(text));
    }
    Ok(site_type)
}

fn disable(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    if !monmap::current(round).stretch_mode {
        return Err(invalid("stretch mode is already disabled"));
    }
    confirm(
        call,
        "this converts all stretch pools to regular pools, which moves data: pass --yes-i-really-mean-it to proceed",
    )?;
    if round.next_osdmap().stretch().recovering > 0 {
        return Err(refused(Errno::EBUSY, "stretch mode is currently recovering and cannot be disabled"));
    }
    let crush_rule = match call.arguments.text("crush_rule").filter(|name| !name.is_empty()) {
        Some(name) => rule_after_stretch_mode(round, name)?,
        None => default_rule(round)?,
    };
    let (size, min_size) = default_sizes(round);
    round.next_osdmap().disable_stretch_mode(StretchedPools { crush_rule, size, min_size });
    let map = monmap::edit(round);
    map.stretch_mode = false;
    map.tiebreaker.clear();
    map.disallowed_leaders.clear();
    map.stretch_marked_down.clear();
    Ok(changed(round, ""))
}

/// Looks up the rule that all pools get when stretch mode is disabled. It must be replicated, and not yet in use.
fn rule_after_stretch_mode(round: &mut Round<'_>, name: &str) -> Result<u8, Failure> {
    let id = round.next_crush().rule_named(name).and_then(|id| u8::try_from(id).ok());
    let crush_rule = id.ok_or_else(|| invalid(format!("unrecognized crush rule {name}")))?;
    check_rule(round, &Pool { crush_rule, size: default_sizes(round).0, ..Pool::default() })?;
    if round.next_osdmap().pools().any(|(_, pool)| pool.crush_rule == crush_rule) {
        return Err(invalid(
            "stretch pools already use this crush rule: specify the rule to use without stretch mode",
        ));
    }
    Ok(crush_rule)
}

fn set_tiebreaker(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("name").unwrap_or_default();
    let map = monmap::current(round);
    if !map.stretch_mode {
        return Err(invalid("Stretch mode is not enabled, so there is no tiebreaker"));
    }
    let missing = || refused(Errno::ENOENT, format!("mon.{name} does not exist"));
    let info = map.mons.get(name).ok_or_else(missing)?;
    let osdmap = round.osdmap();
    let kind = osdmap.crush.types.get(&osdmap.stretch.bucket).cloned().unwrap_or_default();
    let Some(place) = info.crush_location.get(&kind) else {
        return Err(invalid(format!("mon.{name} has no {kind} in its location: run mon set_location first")));
    };
    // The new tiebreaker may share the location of the one that it replaces. As in ceph-mon, --yes-i-really-mean-it
    // overrides nothing.
    let mut others = map.mons.values().filter(|other| other.name != name && other.name != map.tiebreaker);
    if let Some(other) = others.find(|other| other.crush_location.get(&kind) == Some(place)) {
        return Err(invalid(format!(
            "mon.{name} is in the same {kind} as mon.{}, and would go down with it: choose a monitor in a third {kind}",
            other.name
        )));
    }
    if map.tiebreaker == name && map.disallowed_leaders.contains(name) {
        return Ok(Prepared::unchanged(CommandReply::done(format!("mon.{name} is already the tiebreaker"))));
    }
    let map = monmap::edit(round);
    // The previous tiebreaker is still outside the data sites, and stays a disallowed leader.
    map.tiebreaker = name.into();
    map.disallowed_leaders.insert(name.into());
    monmap::check(round)?;
    Ok(Prepared::changed(CommandReply::done("")))
}

//! Individual stretch pools, which span sites without stretch mode.

use mon_osdmap::OsdId;
use mon_osdmap::pool::{PeeringCrush, Pool, PoolType};
use mon_types::release::Release;
use serde_json::json;

use crate::command::format::text_or_json;
use crate::effect::CommandReply;
use crate::service::command::{Command, read, write};
use crate::service::osd::pool::{
    check_rule, least_min_size, pool_arg, store_with_last_change, unrecognized_pool,
};
use crate::service::request::{Call, Errno, Failure, Prepared};
use crate::service::{Read, Round};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    read("osd pool stretch show", "print the stretch settings of a pool", show),
    write(
        "osd pool stretch set",
        "require OSDs from several CRUSH buckets for the PGs of a pool to peer",
        set,
    ),
    write("osd pool stretch unset", "clear the stretch settings of a pool", unset),
];

fn invalid(text: impl Into<String>) -> Failure {
    Failure::refused(Errno::EINVAL, text)
}

fn show(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let name = call.arguments.text("pool").unwrap_or_default();
    let map = &read.maps.osd.map;
    let id = map.pool_named(name).ok_or_else(|| unrecognized_pool(name))?;
    let pool = map.pool(id).ok_or_else(|| unrecognized_pool(name))?;
    let Some(peering) = pool.peering_crush.filter(|_| pool.is_stretched()) else {
        return Err(Failure::refused(Errno::ENOENT, format!("{name}  is not a stretch pool.")));
    };
    let barrier = map.crush.types.get(&(peering.bucket_barrier as i32)).cloned().unwrap_or_default();
    let rule = map.crush.rule_names.get(&pool.crush_rule.into()).cloned().unwrap_or_default();
    let text = || {
        format!(
            "pool: {name}\npool_id: {id}\nis_stretch_pool: 1\npeering_crush_bucket_count: {}\npeering_crush_bucket_target: \
             {}\npeering_crush_bucket_barrier: {barrier}\ncrush_rule: {rule}\nsize: {}\nmin_size: {}\n",
            peering.bucket_count, peering.bucket_target, pool.size, pool.min_size
        )
    };
    let json = || {
        json!({
            "pool": name,
            "pool_id": id.0,
            "is_stretch_pool": true,
            "peering_crush_bucket_count": peering.bucket_count,
            "peering_crush_bucket_target": peering.bucket_target,
            "peering_crush_bucket_barrier": barrier,
            "crush_rule": rule,
            "size": pool.size,
            "min_size": pool.min_size,
        })
    };
    Ok(CommandReply::output(text_or_json(call.arguments.format(), text, json)))
}

/// Sets the rule, `size` and `min_size`, which both commands take.
fn set_rule_and_sizes(round: &mut Round<'_>, call: &Call, pool: &mut Pool) -> Result<(), Failure> {
    let name = call.arguments.text("crush_rule").unwrap_or_default();
    let rule = round.next_crush().rule_named(name).and_then(|id| u8::try_from(id).ok());
    let missing = || Failure::refused(Errno::ENOENT, format!("crush rule {name} does not exist"));
    pool.crush_rule = rule.ok_or_else(missing)?;
    let number = |name: &str, least: i64, most: u8| {
        let number = call.arguments.int(name).filter(|number| (least..=most.into()).contains(number));
        number
            .and_then(|number| u8::try_from(number).ok())
            .ok_or_else(|| invalid(format!("{name} must be from {least} to {most}")))
    };
    let (least, most) = if pool.kind == PoolType::Erasure { (pool.size.into(), pool.size) } else { (1, 10) };
    pool.size = number("size", least, most)?;
    pool.min_size = number("min_size", least_min_size(round, pool)?, pool.size)?;
    check_rule(round, pool)
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("pool").unwrap_or_default();
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    let crush = round.next_crush();
    let kind = call.arguments.text("peering_crush_bucket_barrier").unwrap_or_default();
    let missing = || invalid(format!("peering_crush_bucket_barrier {kind} does not exist"));
    let barrier = crush.type_named(kind).ok_or_else(missing)?;
    if barrier == 0 {
        return Err(invalid(format!("peering_crush_bucket_barrier {kind} is not a bucket type")));
    }
    let there = crush.subtrees_of_type(barrier).len();
    let count = |name: &str| {
        let count = call.arguments.int(name).and_then(|count| u32::try_from(count).ok());
        count.filter(|count| *count > 0).ok_or_else(|| invalid(format!("{name} must be a positive integer")))
    };
    let (needed, target) = (count("peering_crush_bucket_count")?, count("peering_crush_bucket_target")?);
    let most = needed.max(target);
    if most as usize > there && !call.arguments.switch("yes_i_really_mean_it") {
        let text = format!(
            "there are {there} buckets of type {kind}, and the pool would be spread over {most}: pass --yes-i-really-mean-it to \
             proceed before the other buckets exist"
        );
        return Err(Failure::refused(Errno::EPERM, text));
    }
    set_rule_and_sizes(round, call, &mut pool)?;
    pool.peering_crush = Some(PeeringCrush {
        bucket_count: needed,
        bucket_target: target,
        bucket_barrier: barrier as u32,
        // In degraded stretch mode, this keeps PGs from peering with the stale site alone.
        mandatory_member: pool.peering_crush.map_or(OsdId::NONE.0, |before| before.mandatory_member),
    });
    store_with_last_change(round, id, pool, format!("pool {name} stretch values are set successfully"))
}

fn unset(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let name = call.arguments.text("pool").unwrap_or_default();
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    if !pool.is_stretched() {
        return Err(Failure::refused(Errno::ENOENT, format!("pool {name} is not a stretch pool")));
    }
    // Squid's command takes the pool alone, which keeps its rule and size.
    if round.identity.release > Release::Squid {
        set_rule_and_sizes(round, call, &mut pool)?;
    }
    pool.peering_crush = None;
    let text = format!("pool {name} is no longer a stretch pool, all stretch values are unset successfully");
    store_with_last_change(round, id, pool, text)
}

//! `osd pool set`.

use mon_options::opt;
use mon_options::value::number::{count, float, integer, size};
use mon_osdmap::PoolId;
use mon_osdmap::pool::{CacheMode, HitSet, Pool, PoolFlags, PoolType};
use mon_types::release::Release;

use super::create::{check_rule, default_min_size, parse_autoscale_mode};
use super::options::{self, int_value, map_parse_error, parse_bool, parse_float, parse_int};
use super::pg_num::{check_pg_num, check_pgs_per_osd};
use super::tier::hit_set;
use super::variables::{CACHE_TIER_ONLY, FLAGS};
use super::{erasure_coded, pool_arg, refused, store_with_last_change};
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::changed;
use crate::service::osd::erasure::load_code;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] =
    &[write("osd pool set", "set a variable of a pool, such as size or pg_num", set)];

fn invalid(text: impl Into<String>) -> Failure {
    refused(Errno::EINVAL, text)
}

fn set(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (var, val) = (text("var"), text("val"));
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    let confirmed = call.arguments.switch("yes_i_really_mean_it");
    let release = round.identity.release;
    if (CACHE_TIER_ONLY.contains(&var) || var == "hit_set_search_last_n") && !pool.is_tier() {
        return Err(refused(Errno::EACCES, "(13) Permission denied"));
    }
    let is_flag = FLAGS.iter().find(|(name, _)| *name == var && (var != "eio" || release > Release::Pacific));
    if let Some((_, flag)) = is_flag {
        let on = parse_bool(val)?;
        if !on && *flag == PoolFlags::NOPGCHANGE && pool.flags.contains(PoolFlags::CRIMSON) {
            return Err(invalid("cannot clear FLAG_NOPGCHANGE on a crimson pool"));
        }
        pool.flags = if on { pool.flags.with(*flag) } else { pool.flags.without(*flag) };
        return store_with_last_change(round, id, pool, format!("set pool {id} {var} to {val}"));
    }
    match var {
        "size" => resize(round, id, &mut pool, val, confirmed)?,
        "min_size" => set_min_size(round, &mut pool, val)?,
        "pg_num" => {
            if set_pg_num(round, id, &mut pool, val, confirmed)? {
                // Already at that value: ceph-mon still commits an empty epoch.
                return Ok(changed(round, ""));
            }
        }
        "pg_num_actual" => {
            if set_pg_num_actual(round, &mut pool, val)? {
                return Ok(changed(round, ""));
            }
        }
        "pgp_num" | "pgp_num_actual" => set_pgp_num(&mut pool, val, var == "pgp_num_actual")?,
        "crush_rule" => {
            let rule = round.next_crush().rule_named(val).and_then(|rule| u8::try_from(rule).ok());
            pool.crush_rule =
                rule.ok_or_else(|| refused(Errno::ENOENT, format!("crush rule {val} does not exist")))?;
            check_rule(round, &pool)?;
        }
        "hashpspool" => {
            if !confirmed {
                let text = "are you SURE? Every PG of the pool gets other OSDs, so nearly all of its data moves. \
                    Pass --yes-i-really-mean-it to proceed";
                return Err(refused(Errno::EPERM, text));
            }
            let (on, flag) = (parse_bool(val)?, PoolFlags::HASHPSPOOL);
            pool.flags = if on { pool.flags.with(flag) } else { pool.flags.without(flag) };
        }
        "pg_autoscale_mode" => {
            pool.pg_autoscale_mode =
                parse_autoscale_mode(val).ok_or_else(|| invalid(format!("specified invalid mode {val}")))?;
        }
        "fast_read" => {
            if pool.kind != PoolType::Erasure {
                return Err(invalid("fast read is not supported in replication pool"));
            }
            pool.fast_read = parse_bool(val)?;
        }
        "allow_ec_overwrites" => erasure_coded::set_overwrites(round, id, &mut pool, val)?,
        "allow_ec_optimizations" if release >= Release::Tentacle => {
            erasure_coded::set_optimizations(round, id, &mut pool, val)?;
        }
        _ if pool.is_tier() && set_cache(round, &mut pool, var, val)? => {}
        _ => options::set(round, text("pool"), &mut pool, var, val)?,
    }
    let done = match val {
        "unset" => format!("unset pool {id} {var}"),
        _ => format!("set pool {id} {var} to {val}"),
    };
    store_with_last_change(round, id, pool, done)
}

fn resize(
    round: &mut Round<'_>,
    id: PoolId,
    pool: &mut Pool,
    val: &str,
    confirmed: bool,
) -> Result<(), Failure> {
    if pool.flags.contains(PoolFlags::NOSIZECHANGE) {
        let text = "pool size change is disabled; you must unset nosizechange flag for the pool first";
        return Err(refused(Errno::EPERM, text));
    }
    if pool.kind == PoolType::Erasure {
        return Err(refused(Errno::EOPNOTSUPP, "can not change the size of an erasure-coded pool"));
    }
    let size = parse_int(val)?;
    if !(1..=10).contains(&size) {
        return Err(invalid("pool size must be between 1 and 10"));
    }
    if size == 1 {
        if !round.option(opt::MON_ALLOW_POOL_SIZE_ONE) {
            return Err(refused(Errno::EPERM, "configuring pool size as 1 is disabled by default."));
        }
        if !confirmed {
            let text = "WARNING: setting pool size 1 could lead to data loss: one failed OSD destroys its \
                objects. Pass --yes-i-really-mean-it to proceed";
            return Err(refused(Errno::EPERM, text));
        }
    }
    // From Quincy on, a pool on crowded OSDs may shrink.
    let is_limited = size > pool.size.into() || round.identity.release == Release::Pacific;
    pool.size = size as u8;
    pool.min_size = default_min_size(round, pool.size);
    check_rule(round, pool)?;
    if is_limited { check_pgs_per_osd(round, Some(id), pool, pool.pg_num) } else { Ok(()) }
}

/// Returns the number of shards without which a pool's data cannot be read.
pub(in crate::service::osd) fn least_min_size(round: &mut Round<'_>, pool: &Pool) -> Result<i64, Failure> {
    Ok(match pool.kind {
        PoolType::Replicated => 1,
        PoolType::Erasure => load_code(round, &pool.erasure_code_profile.to_string())?.data_chunks.into(),
    })
}

fn set_min_size(round: &mut Round<'_>, pool: &mut Pool, val: &str) -> Result<(), Failure> {
    if pool.flags.contains(PoolFlags::NOSIZECHANGE) {
        let text = "pool min size change is disabled; you must unset nosizechange flag for the pool first";
        return Err(refused(Errno::EPERM, text));
    }
    let least = least_min_size(round, pool)?;
    let (number, size) = (parse_int(val)?, i64::from(pool.size));
    if !(least..=size).contains(&number) {
        let text = format!("pool min_size must be between {least} and size, which is set to {size}");
        return Err(invalid(text));
    }
    pool.min_size = number as u8;
    Ok(())
}

fn check_pg_change(pool: &Pool, var: &str) -> Result<(), Failure> {
    if pool.flags.contains(PoolFlags::NOPGCHANGE) {
        let text =
            format!("pool {var} change is disabled; you must unset nopgchange flag for the pool first");
        return Err(refused(Errno::EPERM, text));
    }
    Ok(())
}

/// Sets the target for the number of PGs. Returns whether it had that value already.
fn set_pg_num(
    round: &mut Round<'_>,
    id: PoolId,
    pool: &mut Pool,
    val: &str,
    confirmed: bool,
) -> Result<bool, Failure> {
    check_pg_change(pool, "pg_num")?;
    let number = parse_int(val)?;
    if number == i64::from(pool.pg_num_target) {
        return Ok(true);
    }
    let target = check_pg_num(round, number)?;
    if target > pool.pg_num_target {
        check_pgs_per_osd(round, Some(id), pool, target)?;
        if pool.cache_mode != CacheMode::None && !confirmed {
            let text = "splits in cache pools must be followed by scrubs and leave sufficient free space to avoid \
                        overfilling.  use --yes-i-really-mean-it to force.";
            return Err(refused(Errno::EPERM, text));
        }
    }
    let (least, most) = (int_value(pool, "pg_num_min"), int_value(pool, "pg_num_max"));
    if number < least {
        return Err(invalid(format!("specified pg_num {number} < pg_num_min {least}")));
    }
    if most != 0 && number > most {
        // The wrong comparison sign is Ceph's.
        return Err(invalid(format!("specified pg_num {number} < pg_num_max {most}")));
    }
    // A `pgp_num` that was set to a different value stays under the administrator's control.
    if pool.pgp_num_target == pool.pg_num_target {
        pool.pgp_num_target = target;
    }
    pool.pg_num_target = target;
    Ok(false)
}

/// Sets the current number of PGs, which the manager moves towards the target. Returns whether it had that value already.
fn set_pg_num_actual(round: &mut Round<'_>, pool: &mut Pool, val: &str) -> Result<bool, Failure> {
    if round.identity.release >= Release::Reef {
        check_pg_change(pool, "pg_num")?;
    }
    let number = parse_int(val)?;
    if number == i64::from(pool.pg_num) {
        return Ok(true);
    }
    // 0 is rejected below, for being less than pgp_num.
    let number = if number == 0 { 0 } else { check_pg_num(round, number)? };
    let epoch = round.next_osdmap().next.epoch;
    if pool.flags.contains(PoolFlags::CREATING) {
        return Err(refused(Errno::EBUSY, "cannot adjust pg_num while initial PGs are being created"));
    }
    if number > pool.pg_num {
        if pool.pg_num != pool.pg_num_pending {
            pool.last_force_op_resend_prenautilus = epoch;
        }
        (pool.pg_num, pool.pg_num_pending) = (number, number);
    } else {
        if number < pool.pgp_num {
            return Err(invalid(format!("specified pg_num {number} < pgp_num {}", pool.pgp_num)));
        }
        if number < pool.pg_num - 1 {
            let text = format!(
                "specified pg_num {number} < pg_num ({}) - 1; only single pg decrease is currently supported",
                pool.pg_num
            );
            return Err(invalid(text));
        }
        pool.pg_num_pending = number;
        pool.last_force_op_resend_prenautilus = epoch;
    }
    pool.last_force_op_resend_preluminous = epoch;
    Ok(false)
}

fn set_pgp_num(pool: &mut Pool, val: &str, is_actual: bool) -> Result<(), Failure> {
    check_pg_change(pool, "pgp_num")?;
    let number = parse_int(val)?;
    if number <= 0 {
        return Err(invalid(format!("specified pgp_num must > 0, but you set to {number}")));
    }
    let most = if is_actual { pool.pg_num } else { pool.pg_num_target };
    let fitting = u32::try_from(number).ok().filter(|number| *number <= most);
    let number = fitting.ok_or_else(|| invalid(format!("specified pgp_num {number} > pg_num {most}")))?;
    if is_actual {
        // The two PGs of a pending merge must stay on the same OSDs.
        if number > pool.pg_num_pending {
            return Err(invalid(format!(
                "specified pgp_num {number} > pg_num_pending {}",
                pool.pg_num_pending
            )));
        }
        pool.pgp_num = number;
    } else {
        pool.pgp_num_target = number;
    }
    Ok(())
}

/// Sets a variable of a cache tier. Returns false if `var` is not one.
fn set_cache(round: &Round<'_>, pool: &mut Pool, var: &str, val: &str) -> Result<bool, Failure> {
    let int = |val: &str| map_parse_error("int", val, integer::<i64>(val));
    let ratio = |val: &str| match map_parse_error("float", val, float(val))? {
        number if (0.0..=1.0).contains(&number) => Ok((number * 1e6).round() as u32),
        _ => Err(refused(Errno::ERANGE, "value must be in the range 0..1")),
    };
    match var {
        "hit_set_type" => pool.hit_set = hit_set(round, val)?,
        "hit_set_period" | "hit_set_count" => {
            let number = u32::try_from(parse_int(val)?)
                .map_err(|_| invalid(format!("{var} should be non-negative")))?;
            match var {
                "hit_set_period" => pool.hit_set_period = number,
                _ => pool.hit_set_count = number,
            }
        }
        "hit_set_fpp" => {
            let number = parse_float(val)?;
            if !(0.0..=1.0).contains(&number) {
                return Err(invalid("hit_set_fpp should be in the range 0..1"));
            }
            let HitSet::Bloom(bloom) = &mut pool.hit_set else {
                return Err(invalid("hit set is not of type Bloom; invalid to set a false positive rate!"));
            };
            bloom.false_positives_micro = (number * 1e6).round() as u32;
        }
        "use_gmt_hitset" => match parse_bool(val) {
            Ok(true) => pool.use_gmt_hitset = true,
            Ok(false) | Err(_) => return Err(invalid("expecting value 'true' or '1'")),
        },
        "target_max_objects" => {
            pool.target_max_objects = map_parse_error("int", val, count::<i64>(val))? as u64
        }
        "target_max_bytes" => {
            pool.target_max_bytes =
                map_parse_error("int", val, size::<i64>(round.identity.release, val))? as u64;
        }
        "cache_target_dirty_ratio" => pool.cache_target_dirty_ratio = ratio(val)?,
        "cache_target_dirty_high_ratio" => pool.cache_target_dirty_high_ratio = ratio(val)?,
        "cache_target_full_ratio" => pool.cache_target_full_ratio = ratio(val)?,
        // Negative values wrap around, as in ceph-mon.
        "cache_min_flush_age" => pool.cache_min_flush_age = int(val)? as u32,
        "cache_min_evict_age" => pool.cache_min_evict_age = int(val)? as u32,
        "min_read_recency_for_promote" => pool.min_read_recency_for_promote = parse_int(val)? as u32,
        "min_write_recency_for_promote" => pool.min_write_recency_for_promote = parse_int(val)? as u32,
        "hit_set_grade_decay_rate" => {
            let number = u32::try_from(parse_int(val)?).ok().filter(|rate| *rate <= 100);
            pool.hit_set_grade_decay_rate =
                number.ok_or_else(|| invalid("value out of range,valid range is 0 - 100"))?;
        }
        "hit_set_search_last_n" => {
            let number = u32::try_from(parse_int(val)?).ok().filter(|last| *last <= pool.hit_set_count);
            pool.hit_set_search_last_n =
                number.ok_or_else(|| invalid("value out of range,valid range is 0 - hit_set_count"))?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}

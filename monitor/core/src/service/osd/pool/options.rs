//! Pool variables that are stored as pool options, and the parsers of values.

use mon_options::opt;
use mon_options::value::number::{float, integer, size};
use mon_osdmap::pool::{OptionValue, Pool, PoolOption, PoolType};
use mon_types::release::Release;

use super::{refused, unrecognized_pool};
use crate::service::Round;
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::request::{Errno, Failure};

/// The limit on the magnitude of `recovery_priority`.
const PRIORITY_MAX: i64 = 10;

const COMPRESSION_MODES: [&str; 4] = ["none", "passive", "aggressive", "force"];
const COMPRESSION_ALGORITHMS: [&str; 5] = ["none", "snappy", "zlib", "zstd", "lz4"];

/// The checksum types in the order of their `Checksummer` codes.
const CHECKSUMS: [&str; 6] = ["none", "xxhash32", "xxhash64", "crc32c", "crc32c_16", "crc32c_8"];

/// Returns the name of a checksum type.
pub(super) fn checksum_name(number: i64) -> Option<&'static str> {
    CHECKSUMS.get(usize::try_from(number).ok()?.checked_sub(1)?).copied()
}

fn invalid(text: impl Into<String>) -> Failure {
    refused(Errno::EINVAL, text)
}

/// Converts a parse error into the reply. `what` is Ceph's name for the type, which differs between variables.
pub(super) fn map_parse_error<T>(what: &str, text: &str, result: Result<T, String>) -> Result<T, Failure> {
    result.map_err(|why| invalid(format!("error parsing {what} '{text}': {why}")))
}

pub(super) fn parse_int(text: &str) -> Result<i64, Failure> {
    map_parse_error("integer value", text, integer(text))
}

pub(super) fn parse_float(text: &str) -> Result<f64, Failure> {
    map_parse_error("floating point value", text, float(text))
}

pub(super) fn parse_bool(text: &str) -> Result<bool, Failure> {
    match (text, integer::<i64>(text)) {
        ("true", _) | (_, Ok(1)) => Ok(true),
        ("false", _) | (_, Ok(0)) => Ok(false),
        _ => Err(invalid("expecting value 'true', 'false', '0', or '1'")),
    }
}

/// Sets a pool option. The value 0, or `unset` for a string option, removes it.
pub(super) fn set(
    round: &mut Round<'_>,
    pool_name: &str,
    pool: &mut Pool,
    name: &str,
    text: &str,
) -> Result<(), Failure> {
    let since = match name {
        "read_ratio" => Release::Squid,
        "pct_update_delay" => Release::Tentacle,
        _ => Release::Pacific,
    };
    let option = PoolOption::from_name(name).filter(|_| round.identity.release >= since);
    let option = option.ok_or_else(|| invalid(format!("unrecognized variable '{name}'")))?;
    let value = match name {
        "compression_mode" | "compression_algorithm" | "fingerprint_algorithm" | "dedup_chunk_algorithm" => {
            parse_string_option(name, text)?
        }
        "scrub_min_interval"
        | "scrub_max_interval"
        | "deep_scrub_interval"
        | "read_lease_interval"
        | "compression_required_ratio"
        | "target_size_ratio"
        | "pg_autoscale_bias" => {
            Some(parse_float_option(name, text)?).filter(|number| *number != 0.0).map(OptionValue::Float)
        }
        "dedup_tier" => Some(OptionValue::Int(dedup_tier(round, pool_name, pool, text)?)),
        _ => Some(parse_int_option(round, pool, name, text)?)
            .filter(|number| *number != 0)
            .map(OptionValue::Int),
    };
    match value {
        Some(value) => pool.options.0.insert(option, value),
        None => pool.options.0.remove(&option),
    };
    Ok(())
}

fn parse_string_option(name: &str, text: &str) -> Result<Option<OptionValue>, Failure> {
    let unknown = match name {
        _ if text == "unset" => return Ok(None),
        "compression_mode" if !COMPRESSION_MODES.contains(&text) => "compression mode",
        "compression_algorithm" if !COMPRESSION_ALGORITHMS.contains(&text) => "compression_algorithm",
        "fingerprint_algorithm" | "dedup_chunk_algorithm" if text == "none" => "fingerprint_algorithm",
        _ => return Ok(Some(OptionValue::Text(text.into()))),
    };
    Err(invalid(format!("unrecognized {unknown} '{text}'")))
}

fn parse_float_option(name: &str, text: &str) -> Result<f64, Failure> {
    let is_ratio = name == "compression_required_ratio";
    let number =
        if is_ratio { map_parse_error("float value", text, float(text))? } else { parse_float(text)? };
    match name {
        _ if is_ratio && !(0.0..=1.0).contains(&number) => {
            Err(invalid(format!("compression_required_ratio is out of range (0-1): '{text}'")))
        }
        "target_size_ratio" if number < 0.0 => Err(invalid("target_size_ratio cannot be negative")),
        "pg_autoscale_bias" if !(0.0..=1000.0).contains(&number) => {
            Err(invalid("pg_autoscale_bias must be between 0 and 1000"))
        }
        _ => Ok(number),
    }
}

fn parse_int_option(round: &Round<'_>, pool: &Pool, name: &str, text: &str) -> Result<i64, Failure> {
    let (release, pg_num) = (round.identity.release, i64::from(pool.pg_num_target));
    let number = match name {
        "read_ratio" if pool.kind != PoolType::Replicated => {
            return Err(refused(Errno::EACCES, "(13) Permission denied"));
        }
        "csum_type" if text == "unset" => 0,
        "csum_type" => (1..=CHECKSUMS.len() as i64)
            .find(|number| checksum_name(*number) == Some(text))
            .ok_or_else(|| invalid(format!("unrecognized csum_type '{text}'")))?,
        "compression_max_blob_size" | "compression_min_blob_size" | "csum_max_block" | "csum_min_block" => {
            map_parse_error("int value", text, size(release, text))?
        }
        "target_size_bytes" => map_parse_error("unit value", text, size(release, text))?,
        "pg_num_min" | "pg_num_max" | "recovery_priority" | "dedup_cdc_chunk_size" | "read_ratio" => {
            map_parse_error("int value", text, integer(text))?
        }
        _ => parse_int(text)?,
    };
    match name {
        "pg_num_min" if number > pg_num => {
            Err(invalid(format!("specified pg_num_min {number} > pg_num {pg_num}")))
        }
        "pg_num_max" if number != 0 && number < pg_num => {
            Err(invalid(format!("specified pg_num_max {number} < pg_num {pg_num}")))
        }
        "recovery_priority"
            if !(-PRIORITY_MAX..=PRIORITY_MAX).contains(&number)
                && !round.option(opt::DEBUG_ALLOW_ANY_POOL_PRIORITY) =>
        {
            Err(invalid("pool recovery_priority must be between -10 and 10"))
        }
        "read_ratio" if !(0..=100).contains(&number) => {
            Err(refused(Errno::ERANGE, "read_ratio must be between 0 and 100"))
        }
        _ => Ok(number),
    }
}

/// Resolves the ID of the pool that will hold deduplicated chunks.
fn dedup_tier(round: &mut Round<'_>, pool_name: &str, pool: &Pool, text: &str) -> Result<i64, Failure> {
    if integer::<i64>(text).is_ok() {
        return Err(invalid("expecting value 'pool name'"));
    }
    if pool.kind == PoolType::Erasure {
        let text = format!("pool '{pool_name}' is an ec pool, which cannot be a base tier");
        return Err(refused(Errno::EOPNOTSUPP, text));
    }
    round.next_osdmap().pool_named(text).map(|id| id.0).ok_or_else(|| unrecognized_pool(text))
}

/// Scales the pools' recovery priorities into the valid range, each sign separately. Before Nautilus (14) there was no
/// limit, and OSDs treat all priorities beyond it as equal.
pub(in crate::service::osd) fn rescale_priorities(round: &mut Round<'_>) {
    const NAME: &str = "recovery_priority";
    let all: Vec<_> = round.osdmap().pools.iter().map(|(id, pool)| (*id, int_value(pool, NAME))).collect();
    let (lowest, highest) =
        all.iter().fold((0, 0), |(low, high), (_, one)| (*one.min(&low), *one.max(&high)));
    for (id, priority) in all {
        let extreme = if priority < 0 { lowest.saturating_neg() } else { highest };
        if priority == 0 || extreme <= PRIORITY_MAX {
            continue;
        }
        let mut map = round.next_osdmap();
        let epoch = map.next.epoch;
        let Some((pool, option)) = map.pool_mut(id).zip(PoolOption::from_name(NAME)) else { continue };
        match priority.saturating_mul(PRIORITY_MAX) / extreme {
            0 => pool.options.0.remove(&option),
            scaled => pool.options.0.insert(option, OptionValue::Int(scaled)),
        };
        pool.last_change = epoch;
        request_epoch(round);
    }
}

/// Returns the value of an integer option, or 0 if it is not set.
pub(super) fn int_value(pool: &Pool, name: &str) -> i64 {
    match PoolOption::from_name(name).and_then(|option| pool.options.0.get(&option)) {
        Some(OptionValue::Int(number)) => *number,
        Some(OptionValue::Text(_) | OptionValue::Float(_)) | None => 0,
    }
}

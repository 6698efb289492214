//! `osd pool ls` and `osd pool get`.

use mon_osdmap::OsdMap;
use mon_osdmap::pool::{HitSet, OptionValue, Pool, PoolFlags, PoolOption, PoolType};
use serde_json::{Map, Value, json};

use super::options::checksum_name;
use super::variables::{ALL, FLAGS, is_known};
use super::{refused, unrecognized_pool};
use crate::command::arguments::Format;
use crate::command::format::{json as to_json, six_digits, text_or_json};
use crate::effect::CommandReply;
use crate::job::Job;
use crate::service::Read;
use crate::service::command::{Command, long_read, read};
use crate::service::request::{Call, Errno, Failure};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    long_read("osd pool ls", "list pools; 'detail' adds their settings", ls),
    read("osd pool get", "print a variable of a pool, or all", get),
];

fn ls(read: &Read<'_>, call: &Call) -> Result<Job, Failure> {
    let (map, release, format) = (read.maps.osd.map.clone(), read.identity.release, call.arguments.format());
    let is_detailed = call.arguments.text("detail") == Some("detail");
    Ok(Job::reply(move || {
        let text = || match is_detailed {
            true => map.pools_to_text(release) + "\n",
            false => map.pools.keys().map(|id| map.pool_name_or_empty(*id) + "\n").collect(),
        };
        let json = || -> Value {
            match is_detailed {
                true => map.dump_pools("pool_id", release),
                false => map.pools.keys().map(|id| map.pool_name_or_empty(*id)).collect(),
            }
        };
        CommandReply::output(text_or_json(format, text, json))
    }))
}

/// The reason why a pool has no value for a variable.
enum NoValue {
    NotTier,
    NotErasure,
    NotReplicated,
    NotBloom,
    Unset,
}

/// Returns a variable as JSON entries: one for most variables, two for cache ratios.
fn variable_entries(map: &OsdMap, pool: &Pool, name: &str) -> Result<Vec<(String, Value)>, NoValue> {
    let one = |value: Value| Ok(vec![(name.to_owned(), value)]);
    let flag = |flag: PoolFlags| one(pool.flags.contains(flag).into());
    let tier = |value: Value| if pool.is_tier() { one(value) } else { Err(NoValue::NotTier) };
    let ratio = |micro: u32| match pool.is_tier() {
        true => Ok(vec![
            (format!("{name}_micro"), micro.into()),
            (name.to_owned(), f64::from(micro as f32 / 1e6).into()),
        ]),
        false => Err(NoValue::NotTier),
    };
    let erasure =
        |value: Value| if pool.kind == PoolType::Erasure { one(value) } else { Err(NoValue::NotErasure) };
    if let Some((_, bit)) = FLAGS.iter().find(|(known, _)| *known == name) {
        return flag(*bit);
    }
    match name {
        "size" => one(pool.size.into()),
        "min_size" => one(pool.min_size.into()),
        "pg_num" => one(pool.pg_num.into()),
        "pgp_num" => one(pool.pgp_num.into()),
        "crush_rule" => {
            let rule = map.crush.rule_names.get(&pool.crush_rule.into());
            one(rule.cloned().unwrap_or_else(|| pool.crush_rule.to_string()).into())
        }
        "hashpspool" => flag(PoolFlags::HASHPSPOOL),
        "allow_ec_overwrites" => erasure(pool.flags.contains(PoolFlags::EC_OVERWRITES).into()),
        "hit_set_type" => tier(
            match pool.hit_set {
                HitSet::None => "none",
                HitSet::ExplicitHash => "explicit_hash",
                HitSet::ExplicitObject => "explicit_object",
                HitSet::Bloom(_) => "bloom",
            }
            .into(),
        ),
        "hit_set_period" => tier(pool.hit_set_period.into()),
        "hit_set_count" => tier(pool.hit_set_count.into()),
        "hit_set_fpp" => match pool.hit_set {
            HitSet::Bloom(bloom) => tier((f64::from(bloom.false_positives_micro) / 1e6).into()),
            HitSet::None | HitSet::ExplicitHash | HitSet::ExplicitObject => {
                Err(if pool.is_tier() { NoValue::NotBloom } else { NoValue::NotTier })
            }
        },
        "use_gmt_hitset" => one(pool.use_gmt_hitset.into()),
        "target_max_objects" => tier(pool.target_max_objects.into()),
        "target_max_bytes" => tier(pool.target_max_bytes.into()),
        "cache_target_dirty_ratio" => ratio(pool.cache_target_dirty_ratio),
        "cache_target_dirty_high_ratio" => ratio(pool.cache_target_dirty_high_ratio),
        "cache_target_full_ratio" => ratio(pool.cache_target_full_ratio),
        "cache_min_flush_age" => tier(pool.cache_min_flush_age.into()),
        "cache_min_evict_age" => tier(pool.cache_min_evict_age.into()),
        "erasure_code_profile" => erasure(pool.erasure_code_profile.to_string().into()),
        "min_read_recency_for_promote" => tier(pool.min_read_recency_for_promote.into()),
        "min_write_recency_for_promote" => tier(pool.min_write_recency_for_promote.into()),
        "fast_read" => one(u8::from(pool.fast_read).into()),
        "hit_set_grade_decay_rate" => tier(pool.hit_set_grade_decay_rate.into()),
        "hit_set_search_last_n" => tier(pool.hit_set_search_last_n.into()),
        "pg_autoscale_mode" => one(pool.pg_autoscale_mode.name().into()),
        "allow_ec_optimizations" => erasure(pool.flags.contains(PoolFlags::EC_OPTIMIZATIONS).into()),
        "read_ratio" if pool.kind != PoolType::Replicated => Err(NoValue::NotReplicated),
        _ => {
            let set = PoolOption::from_name(name).and_then(|option| pool.options.0.get(&option));
            match set.ok_or(NoValue::Unset)? {
                OptionValue::Text(text) => one(text.to_string().into()),
                OptionValue::Int(number) if name == "csum_type" => {
                    one(checksum_name(*number).map_or_else(|| (*number).into(), Value::from))
                }
                OptionValue::Int(number) => one((*number).into()),
                OptionValue::Float(number) if number.fract() == 0.0 => one((*number as i64).into()),
                OptionValue::Float(number) => one((*number).into()),
            }
        }
    }
}

/// Formats a value for plain output.
fn format_plain(name: &str, value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(on) if name == "use_gmt_hitset" => u8::from(*on).to_string(),
        Value::Number(number) if number.is_f64() || name.ends_with("_interval") => {
            format_g(number.as_f64().unwrap_or_default())
        }
        other => other.to_string(),
    }
}

/// Formats a number like `%g`: six significant digits, with an exponent if it is very large or small.
fn format_g(number: f64) -> String {
    let rounded = six_digits(number);
    let scientific = format!("{rounded:e}");
    match scientific.split_once('e').and_then(|(digits, power)| Some((digits, power.parse::<i32>().ok()?))) {
        Some((digits, power)) if !(-4..6).contains(&power) => format!("{digits}e{power:+03}"),
        Some(_) | None => rounded.to_string(),
    }
}

fn get(read: &Read<'_>, call: &Call) -> Result<CommandReply, Failure> {
    let map = &read.maps.osd.map;
    let text = |name: &str| call.arguments.text(name).unwrap_or_default();
    let (name, var) = (text("pool"), text("var"));
    let found = map.pool_named(name).and_then(|id| Some((id, map.pool(id)?)));
    let (id, pool) = found.ok_or_else(|| unrecognized_pool(name))?;
    let release = read.identity.release;
    let variables: Vec<&str> = match var {
        "all" => ALL.iter().copied().filter(|known| is_known(release, known)).collect(),
        _ if is_known(release, var) => vec![var],
        _ => return Err(refused(Errno::EINVAL, format!("pool '{name}': invalid variable: '{var}'"))),
    };
    let (mut lines, mut all) = (String::new(), Map::from_iter([("pool".to_owned(), json!(name))]));
    all.insert("pool_id".into(), id.0.into());
    for variable in variables {
        match variable_entries(map, pool, variable) {
            Ok(entries) => {
                if let Some((_, value)) = entries.last() {
                    lines += &format!("{variable}: {}\n", format_plain(variable, value));
                }
                all.extend(entries);
            }
            Err(_) if var == "all" => {}
            Err(reason) => {
                let (errno, why) = match reason {
                    NoValue::NotTier => {
                        (Errno::EACCES, format!("pool '{name}' is not a tier pool: variable not applicable"))
                    }
                    NoValue::NotErasure => (
                        Errno::EACCES,
                        format!("pool '{name}' is not a erasure pool: variable not applicable"),
                    ),
                    NoValue::NotReplicated => (
                        Errno::EACCES,
                        format!("pool '{name}' is not a replicated pool: variable not applicable"),
                    ),
                    NoValue::NotBloom => (
                        Errno::EINVAL,
                        "hit set is not of type Bloom; invalid to get a false positive rate!".to_owned(),
                    ),
                    NoValue::Unset => (Errno::ENOENT, format!("option '{var}' is not set on pool '{name}'")),
                };
                return Err(refused(errno, why));
            }
        }
    }
    Ok(CommandReply::output(match call.arguments.format() {
        Format::Plain => lines.into(),
        form => to_json(form, &all.into()),
    }))
}

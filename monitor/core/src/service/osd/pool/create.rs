//! New pools.

use mon_osdmap::pool::{AutoscaleMode, OptionValue, Pool, PoolFlags, PoolOption, PoolType};
use mon_osdmap::{PoolId, Text};
use mon_types::release::Release;

use super::groups::{check_count, check_density};
use super::refused;
use crate::bug::{self, Bug};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::crush::add_erasure_rule;
use crate::service::osd::erasure::{settings, shape};
use crate::service::osd::first::default_profile;
use crate::service::osd::pending::{changed, set_crush};
use crate::service::osd::stretch;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] =
    &[write("osd pool create", "make a pool: whole copies, or erasure-coded with a profile", create)];

fn create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).filter(|text| !text.is_empty());
    let name = text("pool").ok_or_else(|| refused(Errno::EINVAL, "(22) Invalid argument"))?;
    if let Some(answer) = refuse_hidden(round, call, name) {
        return Ok(answer);
    }
    let kind = match text("pool_type") {
        None if round.text_option("osd_pool_default_type") == "erasure" => PoolType::Erasure,
        None | Some("replicated") => PoolType::Replicated,
        Some("erasure") => PoolType::Erasure,
        Some(other) => return Err(refused(Errno::EINVAL, format!("unknown pool type '{other}'"))),
    };
    let known = {
        let map = round.next_osdmap();
        map.pool_named(name).and_then(|id| map.pool(id)).map(|pool| pool.kind)
    };
    let is_unseen = bug::is_on(Bug::PendingPoolUnseen) && round.osdmap().pool_named(name).is_none();
    if let Some(known) = known.filter(|_| !is_unseen) {
        if known != kind {
            let kind = if kind == PoolType::Erasure { "erasure" } else { "replicated" };
            return Err(refused(Errno::EINVAL, format!("pool '{name}' cannot change to type {kind}")));
        }
        return Ok(Prepared::unchanged(CommandReply::done(format!("pool '{name}' already exists"))));
    }
    if call.arguments.int("expected_num_objects").is_some_and(|count| count < 0) {
        return Err(refused(Errno::EINVAL, "'expected_num_objects' must be non-negative"));
    }
    let wanted = Wanted {
        name,
        kind,
        // Of a replicated pool the words in the places of an erasure code's are its rule.
        profile: text("erasure_code_profile").filter(|_| kind == PoolType::Erasure),
        rule: match kind {
            PoolType::Replicated => text("rule").or_else(|| text("erasure_code_profile")),
            PoolType::Erasure => text("rule"),
        },
        size: call.arguments.int("size"),
        pg_num: call.arguments.int("pg_num"),
        pgp_num: call.arguments.int("pgp_num"),
        is_bulk: call.arguments.switch("bulk"),
    };
    let Some((id, mut pool)) = make(round, &wanted)? else { return Ok(Prepared::NextRound) };
    set_options(&mut pool, call);
    add(round, id, name, pool);
    Ok(changed(round, format!("pool '{name}' created")))
}

/// Names with a dot in front belong to Ceph itself. That is said with success, as scripts know it.
pub(super) fn refuse_hidden(round: &Round<'_>, call: &Call, name: &str) -> Option<Prepared> {
    let is_hidden = name.starts_with('.') && round.identity.release > Release::Pacific;
    (is_hidden && !call.arguments.switch("yes_i_really_mean_it"))
        .then(|| Prepared::unchanged(CommandReply::done("pool names beginning with . are not allowed")))
}

/// What a new pool is to be.
pub(super) struct Wanted<'a> {
    pub(super) name: &'a str,
    pub(super) kind: PoolType,
    pub(super) profile: Option<&'a str>,
    pub(super) rule: Option<&'a str>,
    pub(super) size: Option<i64>,
    pub(super) pg_num: Option<i64>,
    pub(super) pgp_num: Option<i64>,
    pub(super) is_bulk: bool,
}

/// A new pool with its number. None when the rule that it needs was made, which is an epoch of its own.
pub(super) fn make(round: &mut Round<'_>, wanted: &Wanted<'_>) -> Result<Option<(PoolId, Pool)>, Failure> {
    stretch::check_kind(round, wanted.kind)?;
    let view = round.view;
    let default = |name: &str| view.number(name);
    let pg_num =
        wanted.pg_num.filter(|count| *count != 0).unwrap_or_else(|| default("osd_pool_default_pg_num"));
    let pg_num = check_count(round, pg_num)?;
    let pgp_num = wanted.pgp_num.filter(|count| *count != 0).unwrap_or_else(|| {
        let default = default("osd_pool_default_pgp_num");
        if default > 0 { default.min(pg_num.into()) } else { pg_num.into() }
    });
    let pgp_num = u32::try_from(pgp_num).ok().filter(|count| (1..=pg_num).contains(count)).ok_or_else(|| {
        let text = format!(
            "'pgp_num' must be greater than 0 and lower or equal than 'pg_num', which in this case is {pg_num}"
        );
        refused(Errno::ERANGE, text)
    })?;
    let release = round.identity.release;
    let epoch = round.next_osdmap().next.epoch;
    let mut pool = Pool {
        kind: wanted.kind,
        pg_num,
        pgp_num,
        pg_num_target: pg_num,
        pgp_num_target: pgp_num,
        pg_num_pending: pg_num,
        last_change: epoch,
        create_time: round.now.wall,
        flags: default_flags(round, wanted.is_bulk),
        pg_autoscale_mode: autoscale(&round.text_option("osd_pool_default_pg_autoscale_mode"))
            .unwrap_or_default(),
        ..Pool::default()
    };
    match wanted.kind {
        PoolType::Replicated => {
            let size =
                wanted.size.filter(|size| *size > 0).unwrap_or_else(|| default("osd_pool_default_size"));
            pool.size = u8::try_from(size)
                .map_err(|_| refused(Errno::EINVAL, "pool size must be between 1 and 10"))?;
            let min = round.number("osd_pool_default_min_size");
            let least = pool.size - pool.size / 2;
            pool.min_size = if min > 0 { u8::try_from(min).unwrap_or(least).min(pool.size) } else { least };
            pool.crush_rule = match wanted.rule {
                Some(name) => rule(round, name)?,
                None => default_rule(round)?,
            };
        }
        PoolType::Erasure => {
            let name = wanted.profile.unwrap_or("default");
            let known = round.next_osdmap().erasure_code_profile(name).cloned();
            let profile =
                known.or_else(|| (name == "default").then(|| default_profile(release))).unwrap_or_default();
            // Pools of the default profile share one.
            let own_rule = if name == "default" { "erasure-code" } else { wanted.name };
            let rule_name = wanted.rule.unwrap_or(own_rule);
            if wanted.rule.is_none() && round.next_crush().rule_named(rule_name).is_none() {
                let mut crush = round.next_crush().clone();
                add_erasure_rule(&mut crush, rule_name, &profile, release == Release::Pacific)?;
                set_crush(round, crush);
                return Ok(None);
            }
            let settings = settings(&profile);
            let shape = shape(&settings)?;
            pool.size = shape.all as u8;
            pool.min_size =
                (shape.data + 1).min(shape.all).min(shape.data + u32::from(shape.all > shape.data + 1)) as u8;
            pool.erasure_code_profile = Text::from(name);
            let unit = settings
                .get("stripe_unit")
                .and_then(|unit| crate::service::osd::number::size(release, unit).ok());
            let unit = unit.unwrap_or_else(|| round.number("osd_pool_erasure_code_stripe_unit"));
            pool.stripe_width = u32::try_from(unit).unwrap_or(4096).saturating_mul(shape.data);
            pool.crush_rule = rule(round, rule_name)?;
        }
    }
    stretch::shape(round, &mut pool, wanted.size, wanted.rule.is_some())?;
    check_rule(round, &pool)?;
    check_density(round, &pool, None)?;
    let id = PoolId(
        round.osdmap().pool_max.0.max(round.next_osdmap().next.new_pool_max.unwrap_or(PoolId(0)).0) + 1,
    );
    Ok(Some((id, pool)))
}

/// Puts a new pool into the next map.
pub(super) fn add(round: &mut Round<'_>, id: PoolId, name: &str, pool: Pool) {
    let next = round.next_osdmap().next;
    next.new_pool_max = Some(id);
    next.new_pools.insert(id, pool);
    next.new_pool_names.insert(id, name.into());
}

fn default_flags(round: &Round<'_>, is_bulk: bool) -> PoolFlags {
    let mut flags = PoolFlags::CREATING;
    for (option, flag) in [
        ("osd_pool_default_flag_hashpspool", PoolFlags::HASHPSPOOL),
        ("osd_pool_default_flag_nodelete", PoolFlags::NODELETE),
        ("osd_pool_default_flag_nopgchange", PoolFlags::NOPGCHANGE),
        ("osd_pool_default_flag_nosizechange", PoolFlags::NOSIZECHANGE),
        ("osd_pool_default_flag_bulk", PoolFlags::BULK),
    ] {
        if round.is_on(option) {
            flags = flags.with(flag);
        }
    }
    if is_bulk { flags.with(PoolFlags::BULK) } else { flags }
}

pub(super) fn autoscale(word: &str) -> Option<AutoscaleMode> {
    [AutoscaleMode::Off, AutoscaleMode::Warn, AutoscaleMode::On].into_iter().find(|mode| mode.name() == word)
}

/// What comes with the command and has no field of its own.
fn set_options(pool: &mut Pool, call: &Call) {
    let mut put = |name: &str, value: Option<OptionValue>| {
        if let (Some(option), Some(value)) = (PoolOption::from_name(name), value) {
            pool.options.0.insert(option, value);
        }
    };
    for name in ["pg_num_min", "pg_num_max", "target_size_bytes"] {
        put(name, call.arguments.int(name).filter(|number| *number > 0).map(OptionValue::Int));
    }
    let ratio = call.arguments.float("target_size_ratio").filter(|ratio| *ratio > 0.0);
    put("target_size_ratio", ratio.map(OptionValue::Float));
    if let Some(mode) = call.arguments.text("autoscale_mode").and_then(autoscale) {
        pool.pg_autoscale_mode = mode;
    }
    pool.expected_num_objects = call
        .arguments
        .int("expected_num_objects")
        .and_then(|count| u64::try_from(count).ok())
        .unwrap_or_default();
}

fn rule(round: &Round<'_>, name: &str) -> Result<u8, Failure> {
    let id = round.next_crush().rule_named(name).and_then(|id| u8::try_from(id).ok());
    id.ok_or_else(|| refused(Errno::ENOENT, format!("specified rule {name} doesn't exist")))
}

/// The rule of pools that name none: as configured, or the first that keeps whole copies.
pub(in crate::service::osd) fn default_rule(round: &Round<'_>) -> Result<u8, Failure> {
    let crush = round.next_crush();
    let configured = i32::try_from(round.number("osd_pool_default_crush_rule")).unwrap_or(-1);
    let is_replicated = |id: &i32| {
        crush.rule(*id).is_some_and(|rule| rule.rule_type == mon_osdmap::crush::RuleType::REPLICATED)
    };
    let first = (0..crush.rules.len() as i32).find(is_replicated);
    let id = Some(configured).filter(|id| crush.rule(*id).is_some()).or(first);
    id.and_then(|id| u8::try_from(id).ok())
        .ok_or_else(|| refused(Errno::ENOENT, "there is no crush rule for replicated pools: make one first"))
}

/// Whether a pool's rule is one for its kind.
pub(in crate::service::osd) fn check_rule(round: &Round<'_>, pool: &Pool) -> Result<(), Failure> {
    use mon_osdmap::crush::RuleType;
    let crush = round.next_crush();
    let kinds: &[RuleType] = match pool.kind {
        PoolType::Replicated => &[RuleType::REPLICATED, RuleType::MSR_FIRSTN],
        PoolType::Erasure => &[RuleType::ERASURE, RuleType::MSR_INDEP],
    };
    let rule = crush.rule(pool.crush_rule.into());
    let is_pacific = round.identity.release == Release::Pacific;
    if !rule.is_some_and(|rule| kinds.contains(&rule.rule_type)) {
        let text = match is_pacific {
            true => "(22) Invalid argument".to_owned(),
            false => format!("crush rule {} type does not match pool", pool.crush_rule),
        };
        return Err(refused(Errno::EINVAL, text));
    }
    if is_pacific && rule.is_some_and(|rule| pool.size > rule.max_size) {
        return Err(refused(Errno::EINVAL, "pool size is bigger than the crush rule max size"));
    }
    Ok(())
}

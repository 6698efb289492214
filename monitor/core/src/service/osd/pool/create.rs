//! Pool creation.

use mon_options::opt;
use mon_osdmap::PoolId;
use mon_osdmap::crush::RuleType;
use mon_osdmap::pool::{AutoscaleMode, OptionValue, Pool, PoolFlags, PoolOption, PoolType};
use mon_types::release::Release;

use super::options::parse_int;
use super::pg_num::{check_pg_num, check_pgs_per_osd};
use super::{erasure_coded, refused};
use crate::bug::{self, Bug};
use crate::command::limits::{NAME_BYTES_MAX, check_length, check_utf8};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::crush::add_erasure_rule;
use crate::service::osd::epoch::pending::changed;
use crate::service::osd::{erasure, stretch};
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] =
    &[write("osd pool create", "create a replicated or erasure-coded pool", create)];

/// The parameters of a new pool. Missing ones are taken from the configuration.
pub(super) struct PoolSpec<'a> {
    pub(super) name: &'a str,
    pub(super) kind: PoolType,
    pub(super) profile: Option<&'a str>,
    pub(super) rule: Option<&'a str>,
    pub(super) size: Option<i64>,
    pub(super) pg_num: Option<i64>,
    pub(super) pgp_num: Option<i64>,
    pub(super) is_bulk: bool,
    pub(super) is_crimson: bool,
}

/// Additional parameters that only `osd pool create` has, not `MPoolOp`.
#[derive(Default)]
struct ExtraParams<'a> {
    autoscale: Option<&'a str>,
    fast_read: Option<bool>,
}

fn create(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let text = |name: &str| call.arguments.text(name).filter(|text| !text.is_empty());
    let name = text("pool").unwrap_or_default();
    if let Some(answer) = reject_reserved_name(round, call, name) {
        return Ok(answer);
    }
    let kind_name = text("pool_type").map_or_else(|| round.option(opt::OSD_POOL_DEFAULT_TYPE), str::to_owned);
    let kind = match kind_name.as_str() {
        "replicated" => Some(PoolType::Replicated),
        "erasure" => Some(PoolType::Erasure),
        _ => None,
    };
    let known = {
        let map = round.next_osdmap();
        map.pool_named(name).and_then(|id| map.pool(id)).map(|pool| pool.kind)
    };
    let is_unseen = bug::is_on(Bug::PendingPoolUnseen) && round.osdmap().pool_named(name).is_none();
    if known.is_some() && !is_unseen {
        if known != kind {
            return Err(refused(Errno::EINVAL, format!("pool '{name}' cannot change to type {kind_name}")));
        }
        return Ok(Prepared::unchanged(CommandReply::done(format!("pool '{name}' already exists"))));
    }
    let kind = kind.ok_or_else(|| refused(Errno::EINVAL, format!("unknown pool type '{kind_name}'")))?;
    let (profile, rule, expected_objects) = match (kind, text("erasure_code_profile")) {
        // The CLI fills arguments by position, and a replicated pool has no profile: the next two are shifted.
        (PoolType::Replicated, Some(rule)) => (None, Some(rule), text("rule").map(parse_int).transpose()?),
        (_, profile) => (profile, text("rule"), call.arguments.int("expected_num_objects")),
    };
    let expected_objects = u64::try_from(expected_objects.unwrap_or_default())
        .map_err(|_| refused(Errno::EINVAL, "'expected_num_objects' must be non-negative"))?;
    let pg_num = call.arguments.int("pg_num");
    let wanted = PoolSpec {
        name,
        kind,
        profile,
        rule,
        size: call.arguments.int("size"),
        pg_num,
        pgp_num: call.arguments.int("pgp_num").or(pg_num),
        is_bulk: call.arguments.switch("bulk"),
        is_crimson: call.arguments.switch("crimson"),
    };
    let modes = ExtraParams {
        autoscale: text("autoscale_mode"),
        fast_read: call.arguments.int("fast_read").filter(|on| *on >= 0).map(|on| on > 0),
    };
    let Some((id, mut pool)) = build_pool_with(round, &wanted, &modes)? else {
        return Ok(Prepared::NextRound);
    };
    pool.expected_num_objects = expected_objects;
    set_options(&mut pool, call);
    add_pool(round, id, name, pool);
    Ok(changed(round, format!("pool '{name}' created")))
}

/// Rejects names with a leading dot, which are reserved for Ceph itself. ceph-mon rejects them with result code 0.
pub(super) fn reject_reserved_name(round: &Round<'_>, call: &Call, name: &str) -> Option<Prepared> {
    let is_hidden = name.starts_with('.') && round.identity.release >= Release::Reef;
    (is_hidden && !call.arguments.switch("yes_i_really_mean_it"))
        .then(|| Prepared::unchanged(CommandReply::done("pool names beginning with . are not allowed")))
}

pub(super) fn check_name(name: &str) -> Result<(), Failure> {
    if name.is_empty() {
        return Err(refused(Errno::EINVAL, "(22) Invalid argument"));
    }
    check_utf8("pool name", name)?;
    Ok(check_length("pool name", name.len(), NAME_BYTES_MAX)?)
}

/// Whether a name that is free in the pending map is still taken in the committed one. Another pool must then wait
/// for the next epoch: if one incremental frees and assigns a name, Ceph's daemons and clients drop it from their
/// index (`OSDMap::apply_incremental`), and cannot open the pool.
pub(super) fn is_name_being_freed(round: &Round<'_>, name: &str) -> bool {
    round.osdmap().pool_named(name).is_some()
}

/// Builds a pool and chooses its ID. Returns `None` if the pool must wait for an epoch that creates its profile or its
/// rule, or that frees its name. The request is then prepared again in the next round.
pub(super) fn build_pool(
    round: &mut Round<'_>,
    wanted: &PoolSpec<'_>,
) -> Result<Option<(PoolId, Pool)>, Failure> {
    build_pool_with(round, wanted, &ExtraParams::default())
}

fn build_pool_with(
    round: &mut Round<'_>,
    wanted: &PoolSpec<'_>,
    modes: &ExtraParams<'_>,
) -> Result<Option<(PoolId, Pool)>, Failure> {
    check_name(wanted.name)?;
    if is_name_being_freed(round, wanted.name) {
        return Ok(None);
    }
    stretch::check_pool_type(round, wanted.kind)?;
    let profile = wanted.profile.unwrap_or(erasure::DEFAULT);
    if wanted.kind == PoolType::Erasure && erasure::restore_default(round, profile, false)? {
        return Ok(None);
    }
    let named_rule = wanted.rule.map(|name| lookup_rule(round, name)).transpose()?;
    let mut pool = with_defaults(round, wanted);
    let is_crimson = round.identity.release >= Release::Reef
        && (wanted.is_crimson || round.option(opt::OSD_POOL_DEFAULT_CRIMSON));
    let autoscale_mode = modes.autoscale.or_else(|| is_crimson.then_some("off"));
    pool.pg_autoscale_mode = autoscale_mode.and_then(parse_autoscale_mode).unwrap_or(pool.pg_autoscale_mode);
    set_pg_counts(round, &mut pool, wanted)?;
    if is_crimson {
        set_crimson(round, &mut pool)?;
    }
    match wanted.kind {
        PoolType::Replicated => {
            if modes.fast_read == Some(true) {
                return Err(refused(Errno::EINVAL, "'fast_read' can only apply to erasure coding pool"));
            }
            pool.crush_rule = match named_rule {
                Some(rule) => rule,
                None if round.next_osdmap().stretch().enabled => {
                    stretch::usual_rule(round).ok_or_else(no_suitable_rule)?
                }
                None => default_rule(round)?,
            };
            let size = wanted.size.filter(|size| *size != 0);
            pool.size = u8::try_from(size.unwrap_or_else(|| round.option(opt::OSD_POOL_DEFAULT_SIZE)))
                .map_err(|_| refused(Errno::EINVAL, "pool size must be between 1 and 10"))?;
            pool.min_size = default_min_size(round, pool.size);
        }
        PoolType::Erasure => {
            erasure_coded::apply_profile(round, &mut pool, profile)?;
            // Pools with the default profile share a rule.
            let own_rule = if profile == erasure::DEFAULT { "erasure-code" } else { wanted.name };
            let Some(rule) = named_rule.or_else(|| lookup_rule(round, own_rule).ok()) else {
                add_erasure_rule(round, own_rule, profile)?;
                return Ok(None);
            };
            pool.crush_rule = rule;
            pool.fast_read =
                modes.fast_read.unwrap_or_else(|| round.option(opt::OSD_POOL_DEFAULT_EC_FAST_READ));
        }
    }
    stretch::configure_new_pool(round, &mut pool, wanted.size)?;
    check_pgs_per_osd(round, None, &pool, pool.pg_num_target)?;
    check_rule(round, &pool)?;
    let last = round.osdmap().pool_max.max(round.next_osdmap().next.new_pool_max.unwrap_or(PoolId(0)));
    Ok(Some((PoolId(last.0 + 1), pool)))
}

/// Adds a new pool to the pending map.
pub(super) fn add_pool(round: &mut Round<'_>, id: PoolId, name: &str, mut pool: Pool) {
    super::read_lease::init(&round.view, round.live, &mut pool);
    let next = round.next_osdmap().next;
    next.new_pool_max = Some(id);
    next.new_pools.insert(id, pool);
    next.new_pool_names.insert(id, name.into());
}

/// Builds a pool with the configured defaults.
fn with_defaults(round: &mut Round<'_>, wanted: &PoolSpec<'_>) -> Pool {
    let last_change = round.next_osdmap().next.epoch;
    let mut flags = PoolFlags(round.option(opt::OSD_POOL_DEFAULT_FLAGS) as u64).with(PoolFlags::CREATING);
    for (is_set, flag) in [
        (round.option(opt::OSD_POOL_DEFAULT_FLAG_HASHPSPOOL), PoolFlags::HASHPSPOOL),
        (round.option(opt::OSD_POOL_DEFAULT_FLAG_NODELETE), PoolFlags::NODELETE),
        (round.option(opt::OSD_POOL_DEFAULT_FLAG_NOPGCHANGE), PoolFlags::NOPGCHANGE),
        (round.option(opt::OSD_POOL_DEFAULT_FLAG_NOSIZECHANGE), PoolFlags::NOSIZECHANGE),
        (round.option(opt::OSD_POOL_DEFAULT_FLAG_BULK) || wanted.is_bulk, PoolFlags::BULK),
    ] {
        if is_set {
            flags = flags.with(flag);
        }
    }
    let millionths = |key| (round.option::<f64>(key) * 1e6) as u32;
    Pool {
        kind: wanted.kind,
        last_change,
        create_time: round.now.wall,
        flags,
        pg_autoscale_mode: parse_autoscale_mode(&round.option(opt::OSD_POOL_DEFAULT_PG_AUTOSCALE_MODE))
            .unwrap_or_default(),
        use_gmt_hitset: round.option(opt::OSD_POOL_USE_GMT_HITSET),
        cache_target_dirty_ratio: millionths(opt::OSD_POOL_DEFAULT_CACHE_TARGET_DIRTY_RATIO),
        cache_target_dirty_high_ratio: millionths(opt::OSD_POOL_DEFAULT_CACHE_TARGET_DIRTY_HIGH_RATIO),
        cache_target_full_ratio: millionths(opt::OSD_POOL_DEFAULT_CACHE_TARGET_FULL_RATIO),
        cache_min_flush_age: round.option(opt::OSD_POOL_DEFAULT_CACHE_MIN_FLUSH_AGE) as u32,
        cache_min_evict_age: round.option(opt::OSD_POOL_DEFAULT_CACHE_MIN_EVICT_AGE) as u32,
        ..Pool::default()
    }
}

fn set_pg_counts(round: &Round<'_>, pool: &mut Pool, wanted: &PoolSpec<'_>) -> Result<(), Failure> {
    let given = |count: Option<i64>| count.filter(|count| *count != 0);
    // From Quincy on, the autoscaler chooses the initial number too.
    let is_autoscaled =
        pool.pg_autoscale_mode == AutoscaleMode::On && round.identity.release > Release::Pacific;
    let default = if is_autoscaled { 1 } else { round.option(opt::OSD_POOL_DEFAULT_PG_NUM) };
    let pg_num = check_pg_num(round, given(wanted.pg_num).unwrap_or(default))?;
    let pgp_num = given(wanted.pgp_num).or_else(|| given(Some(round.option(opt::OSD_POOL_DEFAULT_PGP_NUM))));
    let pgp_num = pgp_num.map_or(Ok(pg_num), u32::try_from).ok().filter(|count| *count <= pg_num);
    pool.pg_num_target = pg_num;
    pool.pgp_num_target = pgp_num.ok_or_else(|| {
        let text = format!(
            "'pgp_num' must be greater than 0 and lower or equal than 'pg_num', which in this case is {pg_num}"
        );
        refused(Errno::ERANGE, text)
    })?;
    // The manager splits these PGs until the pool reaches its targets.
    let most = u32::try_from(round.option(opt::MON_OSD_MAX_INITIAL_PGS)).ok().filter(|most| *most > 0);
    let initial = most.map_or(pg_num, |most| most.min(pg_num));
    (pool.pg_num, pool.pg_num_pending, pool.pgp_num) = (initial, initial, initial);
    Ok(())
}

fn set_crimson(round: &Round<'_>, pool: &mut Pool) -> Result<(), Failure> {
    let problem = if pool.kind == PoolType::Erasure && round.identity.release < Release::Squid {
        "crimson-osd only supports replicated pools"
    } else if pool.pg_autoscale_mode != AutoscaleMode::Off {
        "crimson-osd does not support changing pg_num or pgp_num, pg_autoscale_mode must be set to 'off'"
    } else if !round.osdmap().allow_crimson {
        "set-allow-crimson must be set to create a pool with the crimson flag"
    } else {
        pool.flags = pool.flags.with(PoolFlags::CRIMSON).with(PoolFlags::NOPGCHANGE);
        return Ok(());
    };
    Err(refused(Errno::EINVAL, format!("{problem} (--crimson specified or osd_pool_default_crimson set)")))
}

/// Returns the default `min_size` of a replicated pool of this size.
pub(in crate::service::osd) fn default_min_size(round: &Round<'_>, size: u8) -> u8 {
    match u8::try_from(round.option(opt::OSD_POOL_DEFAULT_MIN_SIZE)) {
        Ok(0) | Err(_) => size - size / 2,
        Ok(configured) => configured.min(size),
    }
}

pub(super) fn parse_autoscale_mode(word: &str) -> Option<AutoscaleMode> {
    [AutoscaleMode::Off, AutoscaleMode::Warn, AutoscaleMode::On].into_iter().find(|mode| mode.name() == word)
}

/// Sets the pool options that are arguments of the command.
fn set_options(pool: &mut Pool, call: &Call) {
    let mut put = |name: &str, value: Option<OptionValue>| {
        if let (Some(option), Some(value)) = (PoolOption::from_name(name), value) {
            pool.options.0.insert(option, value);
        }
    };
    for name in ["pg_num_min", "pg_num_max", "target_size_bytes"] {
        put(name, call.arguments.int(name).filter(|number| *number > 0).map(OptionValue::Int));
    }
    // Ceph passes this one through a 32-bit float.
    let ratio = call.arguments.float("target_size_ratio").filter(|ratio| *ratio > 0.0);
    put("target_size_ratio", ratio.map(|ratio| OptionValue::Float((ratio as f32).min(f32::MAX).into())));
}

fn lookup_rule(round: &Round<'_>, name: &str) -> Result<u8, Failure> {
    let id = round.next_crush().rule_named(name).and_then(|id| u8::try_from(id).ok());
    id.ok_or_else(|| refused(Errno::ENOENT, format!("specified rule {name} doesn't exist")))
}

/// Returns the default rule of replicated pools: `osd_pool_default_crush_rule`, or else the first replicated rule.
pub(in crate::service::osd) fn default_rule(round: &Round<'_>) -> Result<u8, Failure> {
    let crush = round.next_crush();
    let kind = |id: u8| crush.rule(id.into()).map(|rule| rule.rule_type);
    let id = match round.option(opt::OSD_POOL_DEFAULT_CRUSH_RULE) {
        ..0 => (0..=u8::MAX).find(|id| kind(*id) == Some(RuleType::REPLICATED)),
        configured => u8::try_from(configured).ok().filter(|id| kind(*id).is_some()),
    };
    id.ok_or_else(no_suitable_rule)
}

fn no_suitable_rule() -> Failure {
    refused(Errno::ENOENT, "No suitable CRUSH rule exists, check 'osd pool default crush *' config options")
}

/// Checks that a pool's rule fits its type and, in Pacific, its size.
pub(in crate::service::osd) fn check_rule(round: &Round<'_>, pool: &Pool) -> Result<(), Failure> {
    let kinds = match pool.kind {
        PoolType::Replicated => [RuleType::REPLICATED, RuleType::MSR_FIRSTN],
        PoolType::Erasure => [RuleType::ERASURE, RuleType::MSR_INDEP],
    };
    let rule = round.next_crush().rule(pool.crush_rule.into()).filter(|rule| kinds.contains(&rule.rule_type));
    let text = match (rule, round.identity.release == Release::Pacific) {
        (None, true) => "(22) Invalid argument".to_owned(),
        (None, false) => format!("crush rule {} type does not match pool", pool.crush_rule),
        (Some(rule), true) if pool.size < rule.min_size => {
            "pool size is smaller than the crush rule min size".into()
        }
        (Some(rule), true) if pool.size > rule.max_size => {
            "pool size is bigger than the crush rule max size".into()
        }
        (Some(_), _) => return Ok(()),
    };
    Err(refused(Errno::EINVAL, text))
}

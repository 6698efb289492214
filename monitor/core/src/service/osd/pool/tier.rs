//! Cache tiering commands.

use mon_options::opt;
use mon_osdmap::pool::{Bloom, CacheMode, HitSet, Pool, PoolFlags, PoolType};
use mon_osdmap::{PoolId, SnapSet};
use mon_types::pgmap::ObjectSum;

use super::{pool_arg, refused, store};
use crate::effect::CommandReply;
use crate::service::Round;
use crate::service::command::{Command, write};
use crate::service::osd::epoch::pending::changed;
use crate::service::request::{Call, Errno, Failure, Prepared};

pub(in crate::service::osd) const COMMANDS: &[Command] = &[
    write("osd tier add", "add a pool as a cache tier of a base pool", add),
    write("osd tier add-cache", "add a pool as a writeback cache tier with a target size", add_cache),
    write("osd tier rm", "remove a cache tier from its base pool", remove),
    write("osd tier remove", "deprecated alias of osd tier rm", remove),
    write(
        "osd tier cache-mode",
        "set the mode of a cache tier: writeback, proxy, readproxy or none",
        set_mode,
    ),
    write("osd tier set-overlay", "redirect the clients of a base pool to its cache tier", set_overlay),
    write(
        "osd tier rm-overlay",
        "stop redirecting the clients of a base pool to its cache tier",
        remove_overlay,
    ),
    write("osd tier remove-overlay", "deprecated alias of osd tier rm-overlay", remove_overlay),
];

fn text_arg<'a>(call: &'a Call, name: &str) -> &'a str {
    call.arguments.text(name).unwrap_or_default()
}

fn unchanged(text: String) -> Result<Prepared, Failure> {
    Ok(Prepared::unchanged(CommandReply::done(text)))
}

fn name_of(round: &mut Round<'_>, id: PoolId) -> String {
    round.next_osdmap().pool_name_or_empty(id)
}

type PoolEntry = (PoolId, Pool);

/// Returns the manager's latest statistics of a pool, or zeros before its first report.
fn usage(round: &Round<'_>, id: PoolId) -> ObjectSum {
    round.maps.mgrstat.stat.digest.pool(id.0).map(|usage| usage.stats.sum).unwrap_or_default()
}

/// Checks that a pool can become a tier of another. Returns whether it already is one.
fn check_become_tier(
    round: &mut Round<'_>,
    call: &Call,
    base: &PoolEntry,
    tier: &PoolEntry,
) -> Result<bool, Failure> {
    let (name, tier_name) = (text_arg(call, "pool"), text_arg(call, "tierpool"));
    let invalid = |text: String| Err(refused(Errno::EINVAL, text));
    for (name, (_, pool)) in [(tier_name, tier), (name, base)] {
        if pool.flags.contains(PoolFlags::CRIMSON) {
            return invalid(format!("pool '{name}' is a crimson pool, tiering features are not supported"));
        }
    }
    if round.is_cephfs_pool(tier.0) {
        return Err(refused(Errno::EBUSY, format!("pool '{tier_name}' is in use by CephFS")));
    }
    if base.1.tiers.contains(&tier.0) {
        return Ok(true);
    }
    if base.1.is_tier() {
        let of = name_of(round, base.1.tier_of);
        return invalid(format!(
            "pool '{name}' is already a tier of '{of}', multiple tiers are not yet supported."
        ));
    }
    if !tier.1.tiers.is_empty() {
        let has: String = tier.1.tiers.iter().map(|id| format!("'{}',", name_of(round, *id))).collect();
        return invalid(format!(
            "pool '{tier_name}' has following tier(s) already:{has} multiple tiers are not yet supported."
        ));
    }
    if tier.1.is_tier() {
        let of = name_of(round, tier.1.tier_of);
        return invalid(format!("tier pool '{tier_name}' is already a tier of '{of}'"));
    }
    if base.0 == tier.0 {
        return invalid(format!("pool '{name}' cannot be a tier of itself"));
    }
    Ok(false)
}

/// Checks that a pool can hold a cache: it is replicated, and has no snapshots for the base pool's to overwrite.
fn check_content(round: &Round<'_>, call: &Call, tier: &Pool) -> Result<(), Failure> {
    let name = text_arg(call, "tierpool");
    if tier.kind == PoolType::Erasure {
        let text = format!("tier pool '{name}' is an ec pool, which cannot be a tier");
        return Err(refused(Errno::EOPNOTSUPP, text));
    }
    let is_forced = call.arguments.switch("force_nonempty")
        && round.option(opt::MON_DEBUG_UNSAFE_ALLOW_TIER_WITH_NONEMPTY_SNAPS);
    if (!tier.snaps.is_empty() || tier.removed_snaps != SnapSet::default()) && !is_forced {
        let text = format!(
            "tier pool '{name}' has snapshot state; it cannot be added as a tier without breaking the pool"
        );
        return Err(refused(Errno::ENOTEMPTY, text));
    }
    Ok(())
}

/// Checks that CephFS does not depend on a tier or an overlay of its pool.
fn check_remove_tier(
    round: &Round<'_>,
    name: &str,
    base: &PoolEntry,
    tier: Option<&Pool>,
) -> Result<(), Failure> {
    if !round.is_cephfs_pool(base.0) {
        return Ok(());
    }
    if base.1.kind == PoolType::Erasure && !base.1.flags.contains(PoolFlags::EC_OVERWRITES) {
        let text = format!("pool '{name}' does not allow EC overwrites and is in use by CephFS via its tier");
        return Err(refused(Errno::EBUSY, text));
    }
    if tier.is_some_and(|tier| tier.cache_mode == CacheMode::Writeback) {
        let text = format!(
            "pool '{name}' is in use by CephFS, and this tier is still in use as a writeback cache.  Change the cache \
             mode and flush the cache before removing it"
        );
        return Err(refused(Errno::EBUSY, text));
    }
    Ok(())
}

/// Builds the parameters of a new hit set of this type.
pub(super) fn hit_set(round: &Round<'_>, kind: &str) -> Result<HitSet, Failure> {
    let false_positives_micro = (round.option(opt::OSD_POOL_DEFAULT_HIT_SET_BLOOM_FPP) * 1e6).round() as u32;
    match kind {
        "none" => Ok(HitSet::None),
        "explicit_hash" => Ok(HitSet::ExplicitHash),
        "explicit_object" => Ok(HitSet::ExplicitObject),
        "bloom" => Ok(HitSet::Bloom(Bloom { false_positives_micro, target_size: 0, seed: 0 })),
        _ => Err(refused(Errno::EINVAL, format!("unrecognized hit_set type '{kind}'"))),
    }
}

/// Makes one pool a tier of the other.
fn attach_tier(round: &mut Round<'_>, (id, base): &mut PoolEntry, (tier_id, tier): &mut PoolEntry) {
    let epoch = round.next_osdmap().next.epoch;
    base.tiers.insert(*tier_id);
    tier.tier_of = *id;
    (base.snap_epoch, tier.snap_epoch) = (epoch, epoch);
}

fn add(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (mut base, mut tier) = (pool_arg(round, call, "pool")?, pool_arg(round, call, "tierpool")?);
    let done = format!(
        "pool '{}' is now (or already was) a tier of '{}'",
        text_arg(call, "tierpool"),
        text_arg(call, "pool")
    );
    if check_become_tier(round, call, &base, &tier)? {
        return unchanged(done);
    }
    if usage(round, tier.0).objects != 0 && !call.arguments.switch("force_nonempty") {
        let text =
            format!("tier pool '{}' is not empty; --force-nonempty to force", text_arg(call, "tierpool"));
        return Err(refused(Errno::ENOTEMPTY, text));
    }
    check_content(round, call, &tier.1)?;
    attach_tier(round, &mut base, &mut tier);
    store(round, base.0, base.1);
    store(round, tier.0, tier.1);
    Ok(changed(round, done))
}

fn add_cache(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (mut base, mut tier) = (pool_arg(round, call, "pool")?, pool_arg(round, call, "tierpool")?);
    let (name, tier_name) = (text_arg(call, "pool"), text_arg(call, "tierpool"));
    if check_become_tier(round, call, &base, &tier)? {
        return unchanged(format!("pool '{tier_name}' is now (or already was) a tier of '{name}'"));
    }
    if usage(round, tier.0).objects != 0 {
        return Err(refused(Errno::ENOTEMPTY, format!("tier pool '{tier_name}' is not empty")));
    }
    check_content(round, call, &tier.1)?;
    let size = call.arguments.int("size").and_then(|size| u64::try_from(size).ok());
    let size = size.ok_or_else(|| refused(Errno::EINVAL, "'size' must not be negative"))?;
    attach_tier(round, &mut base, &mut tier);
    let number = |key| u32::try_from(round.option::<i64>(key)).unwrap_or_default();
    let cache = &mut tier.1;
    cache.cache_mode = parse_cache_mode(&round.option(opt::OSD_TIER_DEFAULT_CACHE_MODE))?;
    cache.hit_set = hit_set(round, &round.option(opt::OSD_TIER_DEFAULT_CACHE_HIT_SET_TYPE))?;
    cache.hit_set_period = number(opt::OSD_TIER_DEFAULT_CACHE_HIT_SET_PERIOD);
    cache.hit_set_count = number(opt::OSD_TIER_DEFAULT_CACHE_HIT_SET_COUNT);
    cache.hit_set_grade_decay_rate = number(opt::OSD_TIER_DEFAULT_CACHE_HIT_SET_GRADE_DECAY_RATE);
    cache.hit_set_search_last_n = number(opt::OSD_TIER_DEFAULT_CACHE_HIT_SET_SEARCH_LAST_N);
    cache.min_read_recency_for_promote = number(opt::OSD_TIER_DEFAULT_CACHE_MIN_READ_RECENCY_FOR_PROMOTE);
    cache.min_write_recency_for_promote = number(opt::OSD_TIER_DEFAULT_CACHE_MIN_WRITE_RECENCY_FOR_PROMOTE);
    cache.target_max_bytes = size;
    (base.1.read_tier, base.1.write_tier) = (tier.0, tier.0);
    force_op_resend(round, &mut base.1);
    force_op_resend(round, &mut tier.1);
    store(round, base.0, base.1);
    store(round, tier.0, tier.1);
    Ok(changed(round, format!("pool '{tier_name}' is now (or already was) a cache tier of '{name}'")))
}

/// Forces clients to resend their in-flight operations, which now go to another pool.
fn force_op_resend(round: &mut Round<'_>, pool: &mut Pool) {
    let epoch = round.next_osdmap().next.epoch;
    pool.last_force_op_resend = epoch;
    pool.last_force_op_resend_prenautilus = epoch;
    pool.last_force_op_resend_preluminous = epoch;
}

fn remove(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (mut base, mut tier) = (pool_arg(round, call, "pool")?, pool_arg(round, call, "tierpool")?);
    let (name, tier_name) = (text_arg(call, "pool"), text_arg(call, "tierpool"));
    let done = format!("pool '{tier_name}' is now (or already was) not a tier of '{name}'");
    check_remove_tier(round, name, &base, Some(&tier.1))?;
    if !base.1.tiers.contains(&tier.0) {
        return unchanged(done);
    }
    if base.1.read_tier == tier.0 {
        let text =
            format!("tier pool '{tier_name}' is the overlay for '{name}'; please remove-overlay first");
        return Err(refused(Errno::EBUSY, text));
    }
    base.1.tiers.remove(&tier.0);
    let cache = &mut tier.1;
    // ceph-mon lets a pool be its own tier. This copy of it then replaces the base pool's.
    cache.tiers.remove(&tier.0);
    (cache.tier_of, cache.read_tier, cache.write_tier) = (PoolId::NONE, PoolId::NONE, PoolId::NONE);
    if std::mem::take(&mut cache.cache_mode) != CacheMode::None {
        cache.flags = cache.flags.with(PoolFlags::INCOMPLETE_CLONES);
    }
    (cache.target_max_bytes, cache.target_max_objects) = (0, 0);
    (cache.cache_target_dirty_ratio, cache.cache_target_dirty_high_ratio, cache.cache_target_full_ratio) =
        (0, 0, 0);
    cache.hit_set = HitSet::None;
    (cache.hit_set_period, cache.hit_set_count) = (0, 0);
    (cache.hit_set_grade_decay_rate, cache.hit_set_search_last_n) = (0, 0);
    store(round, base.0, base.1);
    store(round, tier.0, tier.1);
    Ok(changed(round, done))
}

fn set_overlay(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (mut base, mut tier) = (pool_arg(round, call, "pool")?, pool_arg(round, call, "overlaypool")?);
    let (name, tier_name) = (text_arg(call, "pool"), text_arg(call, "overlaypool"));
    if !base.1.tiers.contains(&tier.0) {
        return Err(refused(Errno::EINVAL, format!("tier pool '{tier_name}' is not a tier of '{name}'")));
    }
    let mut done = format!("overlay for '{name}' is now (or already was) '{tier_name}'");
    if base.1.read_tier == tier.0 {
        return unchanged(done);
    }
    if base.1.read_tier != PoolId::NONE {
        let has = name_of(round, base.1.read_tier);
        let text = format!("pool '{name}' has overlay '{has}'; please remove-overlay first");
        return Err(refused(Errno::EINVAL, text));
    }
    (base.1.read_tier, base.1.write_tier) = (tier.0, tier.0);
    force_op_resend(round, &mut base.1);
    force_op_resend(round, &mut tier.1);
    if tier.1.cache_mode == CacheMode::None {
        done += " (WARNING: overlay pool cache_mode is still NONE)";
    }
    // The base pool comes last, because it may be its own tier.
    store(round, tier.0, tier.1);
    store(round, base.0, base.1);
    Ok(changed(round, done))
}

fn remove_overlay(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, mut base) = pool_arg(round, call, "pool")?;
    let done = format!("there is now (or already was) no overlay for '{}'", text_arg(call, "pool"));
    if base.read_tier == PoolId::NONE {
        return unchanged(done);
    }
    check_remove_tier(round, text_arg(call, "pool"), &(id, base.clone()), None)?;
    let tier = base.read_tier;
    let cache = round.next_osdmap().pool(tier).cloned();
    (base.read_tier, base.write_tier) = (PoolId::NONE, PoolId::NONE);
    force_op_resend(round, &mut base);
    if let Some(mut cache) = cache {
        force_op_resend(round, &mut cache);
        store(round, tier, cache);
    }
    store(round, id, base);
    Ok(changed(round, done))
}

fn parse_cache_mode(word: &str) -> Result<CacheMode, Failure> {
    use CacheMode::{Forward, None, Proxy, Readforward, Readonly, Readproxy, Writeback};
    [None, Writeback, Forward, Readonly, Readforward, Readproxy, Proxy]
        .into_iter()
        .find(|mode| mode.name() == word)
        .ok_or_else(|| refused(Errno::EINVAL, format!("'{word}' is not a valid cache mode")))
}

/// Whether a cache in this mode can hold objects that are newer than the base pool's, and serves them to clients.
fn serves_dirty_objects(mode: CacheMode) -> bool {
    !matches!(mode, CacheMode::None | CacheMode::Readonly)
}

fn set_mode(round: &mut Round<'_>, call: &Call) -> Result<Prepared, Failure> {
    let (id, mut pool) = pool_arg(round, call, "pool")?;
    let (name, word) = (text_arg(call, "pool"), text_arg(call, "mode"));
    if !pool.is_tier() {
        return Err(refused(Errno::EINVAL, format!("pool '{name}' is not a tier")));
    }
    let mode = parse_cache_mode(word)?;
    if [CacheMode::Forward, CacheMode::Readforward].contains(&mode) {
        return Err(refused(Errno::EPERM, format!("'{word}' is no longer a supported cache mode")));
    }
    if mode == CacheMode::Readonly && !call.arguments.switch("yes_i_really_mean_it") {
        let text = format!(
            "'{word}' is not a well-supported cache mode and may corrupt your data.  pass --yes-i-really-mean-it to force."
        );
        return Err(refused(Errno::EPERM, text));
    }
    let mut done = format!("set cache-mode for pool '{name}' to {word}");
    if pool.cache_mode == mode {
        return unchanged(done);
    }
    if pool.cache_mode == CacheMode::Writeback && !serves_dirty_objects(mode) {
        let text = format!(
            "unable to set cache-mode '{word}' on a '{}' pool; only 'proxy','readproxy' allowed.",
            pool.cache_mode.name()
        );
        return Err(refused(Errno::EINVAL, text));
    }
    if serves_dirty_objects(pool.cache_mode) && !serves_dirty_objects(mode) && usage(round, id).dirty > 0 {
        let text = format!("unable to set cache-mode '{word}' on pool '{name}': dirty objects found");
        return Err(refused(Errno::EBUSY, text));
    }
    pool.cache_mode = mode;
    // A pool that was a cache may lack clones that its base pool has.
    pool.flags = pool.flags.with(PoolFlags::INCOMPLETE_CLONES);
    let is_overlay = |base: &Pool| base.read_tier == id || base.write_tier == id;
    if mode == CacheMode::None && round.next_osdmap().pool(pool.tier_of).is_some_and(is_overlay) {
        done += " (WARNING: pool is still configured as read or write tier)";
    }
    store(round, id, pool);
    Ok(changed(round, done))
}

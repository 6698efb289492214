//! CephFS pools: suitability checks and application tags. OSDs authorize clients by these tags (`allow rw tag
//! cephfs data=NAME`).

use mon_osdmap::Text;
use mon_osdmap::pool::{AutoscaleMode, CacheMode, OptionValue, Pool, PoolFlags, PoolOption, PoolType};
use mon_osdmap::{OsdMap, PoolId};
use mon_types::release::Release;

use crate::service::Round;
use crate::service::osd::epoch::pending::request_epoch;
use crate::service::request::{Errno, Failure};

/// The role of a pool in a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PoolRole {
    /// Directories, inodes and journals.
    Metadata,
    /// The first data pool: file data, and metadata about the files in all other data pools.
    DefaultData,
    /// File data.
    Data,
}

const APPLICATION: &str = "cephfs";

/// Looks up a pool by name.
pub(crate) fn lookup_pool(round: &mut Round<'_>, name: &str) -> Result<PoolId, Failure> {
    let id = round.next_osdmap().pool_named(name);
    id.ok_or_else(|| Failure::refused(Errno::ENOENT, format!("pool '{name}' does not exist")))
}

/// Looks up a pool by name, or else parses the text as a pool ID, whether or not that pool exists.
pub(crate) fn lookup_pool_or_id(round: &mut Round<'_>, name: &str) -> Result<PoolId, Failure> {
    lookup_pool(round, name).or_else(|missing| name.parse().map(PoolId).map_err(|_| missing))
}

/// Checks that a pool is suitable for a role. Returns advice for the command reply.
pub(crate) fn check_pool(
    round: &mut Round<'_>,
    id: PoolId,
    wanted: PoolRole,
    force: bool,
    overlay: bool,
) -> Result<String, Failure> {
    let release = round.identity.release;
    let map = round.next_osdmap();
    let name = map.pool_name(id).map(ToString::to_string).unwrap_or_default();
    let Some(pool) = map.pool(id) else {
        return Err(Failure::refused(Errno::ENOENT, format!("pool id '{id}' does not exist")));
    };
    let invalid = |text: String| Err(Failure::refused(Errno::EINVAL, text));
    if !pool.snaps.is_empty() {
        let text = format!("pool({id}) already has mon-managed snaps; can't attach pool to fs");
        return Err(Failure::refused(Errno::EOPNOTSUPP, text));
    }
    if let Some(text) = describe_owner(&name, pool).filter(|_| release >= Release::Reef && !force && !overlay)
    {
        return invalid(text);
    }
    if pool.kind == PoolType::Erasure {
        let whose = format!("pool '{name}' (id '{id}') is an erasure-coded pool");
        if wanted == PoolRole::Metadata {
            return invalid(format!(
                "{whose}.  Use of erasure-coded pools for CephFS metadata is not permitted"
            ));
        }
        if wanted == PoolRole::DefaultData && !force {
            return invalid(format!(
                "{whose}. Use of an EC pool for the default data pool is discouraged; see the online CephFS documentation \
                 for more information. Use --force to override."
            ));
        }
        if !pool.flags.contains(PoolFlags::EC_OVERWRITES) {
            // A cache tier can take the overwrites instead.
            let Some(tier) = map.pool(pool.write_tier).filter(|_| pool.read_tier != PoolId::NONE) else {
                return invalid(format!("{whose}, with no overwrite support"));
            };
            if matches!(tier.cache_mode, CacheMode::Forward | CacheMode::Readonly) {
                return invalid(format!(
                    "EC pool '{name}' has a write tier ({}) that is configured to forward writes.  Use a cache mode such \
                     as 'writeback' for CephFS",
                    map.pool_name_or_empty(pool.write_tier)
                ));
            }
        }
    }
    if pool.is_tier() {
        return invalid(format!(" pool '{name}' (id '{id}') is already in use as a cache tier."));
    }
    let applications = &pool.application_metadata;
    if !force && !applications.is_empty() && !applications.contains_key(&Text::from(APPLICATION)) {
        return invalid(format!(" pool '{name}' (id '{id}') has a non-CephFS application enabled."));
    }
    let grows = pool.pg_autoscale_mode == AutoscaleMode::On && !pool.flags.contains(PoolFlags::BULK);
    Ok(match wanted {
        PoolRole::DefaultData | PoolRole::Data if grows => format!(
            "  Pool '{name}' (id '{id}') has pg autoscale mode 'on' but is not marked as bulk.\n  Consider setting the flag \
             by running\n    # ceph osd pool set {name} bulk true\n"
        ),
        PoolRole::DefaultData | PoolRole::Data | PoolRole::Metadata => String::new(),
    })
}

/// Describes the application or file system that a pool is tagged for, if any.
fn describe_owner(name: &str, pool: &Pool) -> Option<String> {
    let applications = &pool.application_metadata;
    let Some(tags) = applications.get(&Text::from(APPLICATION)) else {
        return (!applications.is_empty())
            .then(|| format!("RADOS pool '{name}' has another non-CephFS application enabled."));
    };
    let (role, fs) =
        ["data", "metadata"].into_iter().find_map(|role| Some((role, tags.get(&Text::from(role))?)))?;
    Some(format!(
        "RADOS pool '{name}' is already used by filesystem '{fs}' as a '{role}' pool for application '{APPLICATION}'"
    ))
}

/// Prepends advice to the message of a rejection.
pub(crate) fn prepend_advice(advice: &str, failure: Failure) -> Failure {
    match failure {
        Failure::Refused(errno, text) => Failure::Refused(errno, format!("{advice}{text}")),
        halt @ Failure::Halt(_) => halt,
    }
}

/// Returns the pools that are tagged for a role, `metadata` or `data`, each with the name of its file system.
pub(crate) fn tagged_pools<'a>(
    map: &'a OsdMap,
    role: &'a str,
) -> impl Iterator<Item = (PoolId, String)> + 'a {
    map.pools.iter().filter_map(move |(id, pool)| {
        let name = pool.application_metadata.get(&Text::from(APPLICATION))?.get(&Text::from(role))?;
        Some((*id, name.to_string()))
    })
}

/// Tags the metadata and data pools with the name of their file system.
pub(crate) fn tag_pools(round: &mut Round<'_>, fs: &str, metadata: PoolId, data: &[PoolId]) {
    let data = data.iter().map(|id| (*id, "data"));
    for (id, what) in data.chain([(metadata, "metadata")]) {
        let mut map = round.next_osdmap();
        let Some(pool) = map.pool_mut(id) else { continue };
        let tags = pool.application_metadata.entry(APPLICATION.into()).or_default();
        tags.insert(what.into(), fs.into());
    }
    // Also if the tags were there already: the epoch copies the state of these pools to their tiers.
    request_epoch(round);
}

/// Sets the options of a metadata pool: a higher recovery priority, and more PGs than its size alone would get.
pub(crate) fn set_metadata_pool_options(round: &mut Round<'_>, id: PoolId) {
    let options = [
        ("recovery_priority", OptionValue::Int(5)),
        ("pg_num_min", OptionValue::Int(16)),
        ("pg_autoscale_bias", OptionValue::Float(4.0)),
    ];
    let mut map = round.next_osdmap();
    if let Some(pool) = map.pool_mut(id) {
        let named =
            options.into_iter().filter_map(|(name, value)| Some((PoolOption::from_name(name)?, value)));
        pool.options.0.extend(named);
    }
    request_epoch(round);
}

//! The settings that only erasure-coded pools have.

use mon_options::opt;
use mon_osdmap::pool::{Pool, PoolFlags, PoolType};
use mon_osdmap::{OsdId, PgId, PoolId};
use mon_types::release::Release;

use super::options::parse_bool;
use super::refused;
use crate::service::Round;
use crate::service::osd::daemons::metadata;
use crate::service::osd::erasure::load_code;
use crate::service::request::{Errno, Failure};

/// The number of PGs whose OSDs are checked for BlueStore, as in Ceph. Other OSDs can join the pool later anyway.
const PGS_SAMPLED: u32 = 8;

fn invalid(text: impl Into<String>) -> Failure {
    refused(Errno::EINVAL, text)
}

/// Derives the sizes and the stripe width of a new pool from its profile.
pub(super) fn apply_profile(round: &mut Round<'_>, pool: &mut Pool, profile: &str) -> Result<(), Failure> {
    let code = load_code(round, profile)?;
    let unit = u64::try_from(round.option(opt::OSD_POOL_ERASURE_CODE_STRIPE_UNIT)).unwrap_or_default();
    pool.erasure_code_profile = profile.into();
    (pool.size, pool.min_size, pool.stripe_width) = (code.chunks, code.min_size(), code.stripe_width(unit)?);
    if round.identity.release >= Release::Tentacle
        && round.option(opt::OSD_POOL_DEFAULT_FLAG_EC_OPTIMIZATIONS)
    {
        // The default applies to the pools that support it.
        let _ = require_tentacle(round).and_then(|()| enable_optimizations(round, pool));
    }
    Ok(())
}

/// Handles `osd pool set POOL allow_ec_overwrites`.
pub(super) fn set_overwrites(
    round: &Round<'_>,
    id: PoolId,
    pool: &mut Pool,
    val: &str,
) -> Result<(), Failure> {
    if pool.kind != PoolType::Erasure {
        return Err(invalid("ec overwrites can only be enabled for an erasure coded pool"));
    }
    if !round.option(opt::MON_DEBUG_NO_REQUIRE_BLUESTORE_FOR_EC_OVERWRITES) {
        check_bluestore(round, id, pool)?;
    }
    if parse_bool(val)? {
        pool.flags = pool.flags.with(PoolFlags::EC_OVERWRITES);
    } else if pool.flags.contains(PoolFlags::EC_OVERWRITES) || round.identity.release < Release::Tentacle {
        return Err(invalid("ec overwrites cannot be disabled once enabled"));
    }
    Ok(())
}

/// Checks that the pool's OSDs use BlueStore. Overwritten chunks have no checksum of their own, so scrubbing
/// depends on BlueStore's.
fn check_bluestore(round: &Round<'_>, id: PoolId, pool: &Pool) -> Result<(), Failure> {
    let placement = round.osdmap().placement();
    let placed = (0..pool.pg_num.min(PGS_SAMPLED)).filter_map(|seed| placement.place(PgId::new(id, seed)));
    for osd in placed.flat_map(|placed| placed.up) {
        let metadata = metadata::load(&round.view, OsdId(osd))?;
        let store = metadata.as_ref().and_then(|metadata| metadata.get("osd_objectstore"));
        if let Some(store) = store.filter(|store| *store != "bluestore") {
            return Err(invalid(format!(
                "pool must only be stored on bluestore for scrubbing to work: osd.{osd} uses {store}"
            )));
        }
    }
    Ok(())
}

/// Handles `osd pool set POOL allow_ec_optimizations`.
pub(super) fn set_optimizations(
    round: &mut Round<'_>,
    id: PoolId,
    pool: &mut Pool,
    val: &str,
) -> Result<(), Failure> {
    let (enable, is_enabled) = (parse_bool(val)?, pool.flags.contains(PoolFlags::EC_OPTIMIZATIONS));
    if pool.kind != PoolType::Erasure {
        return Err(invalid("allow_ec_optimizations can only be enabled for an erasure coded pool"));
    }
    require_tentacle(round)?;
    match (enable, is_enabled) {
        (false, true) => return Err(invalid("allow_ec_optimizations cannot be disabled once enabled")),
        (true, false) => {
            enable_optimizations(round, pool)?;
            reorder_pg_temp(round, id, pool);
        }
        (false, false) | (true, true) => {}
    }
    Ok(())
}

fn require_tentacle(round: &mut Round<'_>) -> Result<(), Failure> {
    if round.next_osdmap().require_osd_release() < Release::Tentacle.number() {
        return Err(invalid(
            "All OSDs must be upgraded to tentacle or later before setting allow_ec_optimizations",
        ));
    }
    Ok(())
}

fn enable_optimizations(round: &mut Round<'_>, pool: &mut Pool) -> Result<(), Failure> {
    let code = load_code(round, &pool.erasure_code_profile.to_string())?;
    if !code.supports_optimizations {
        return Err(invalid("ec optimizations not currently supported for pool profile."));
    }
    if !code.chunk_size(pool.stripe_width.into()).is_multiple_of(4096) {
        return Err(invalid("stripe_unit must be divisible by 4096 to enable ec optimizations"));
    }
    pool.nonprimary_shards = code.nonprimary_shards();
    pool.flags = pool.flags.with(PoolFlags::EC_OPTIMIZATIONS);
    Ok(())
}

/// Reorders `pg_temp` for an optimized pool, which stores the primary-capable shards first. Entries in the old
/// order would assign shards to the wrong OSDs.
fn reorder_pg_temp(round: &mut Round<'_>, id: PoolId, pool: &Pool) {
    let map = round.next_osdmap();
    let mut shards: Vec<u8> = (0..pool.size).collect();
    shards.sort_by_key(|shard| pool.nonprimary_shards >> (shard % 128) & 1);
    let pgs = map.base.pg_temp.keys().chain(map.next.new_pg_temp.keys()).filter(|pg| pg.pool == id);
    let reordered: Vec<(PgId, Vec<OsdId>)> = pgs
        .map(|pg| (*pg, map.pg_temp(*pg)))
        .filter(|(_, osds)| !osds.is_empty())
        .map(|(pg, osds)| {
            let osd = |shard: &u8| osds.get(usize::from(*shard)).copied().unwrap_or(OsdId::NONE);
            (pg, shards.iter().map(osd).collect())
        })
        .collect();
    map.next.new_pg_temp.extend(reordered);
}
